# %% part=traitor

# %% [markdown]
# # Lab 11c: PBFT checkpoints and the 3f+1 bound
# > This time, you are the traitor.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | parts a and b |
# | You will be able to | garbage-collect protocol state with stable checkpoints; demonstrate with an attack why three replicas cannot tolerate one Byzantine fault; measure PBFT's message complexity |
# | Notes | The notes on checkpoints and Byzantine quorums state the rules and explain why they work. Try each exercise first. |

# %% setup
from labkit import check, exercise, hint, predict, reveal
from labkit import replay, show_source, simulate, solution, spacetime
from labkit import use_answers
from labkit import hand_in
from given import *
from given_liars import *

use_answers("11.1", "11.2", "11.3", "11.4", "11.5", "11.6", "11.7")

# %% [markdown]
# ## 1. Checkpoints
# A faulty primary could assign sequence number one billion, and force the next view to fill the gap with null requests.
# To prevent this, your backups accept only sequence numbers between a **low watermark**, `self.stable.number`, and a **high watermark** that is `WINDOW` = 40 higher.
# So far nothing advances the watermarks, so the system stalls after 40 requests.
#
# PBFT advances them with **checkpoints**.
# After every 10 sequence numbers, each replica broadcasts a signed digest of its state.
# Once a checkpoint is **stable**, a replica discards all protocol messages up to it and moves the low watermark there.
#
# Checkpoints from other replicas can overtake the last commits that a replica needs.
# If it collected garbage at that moment, it would discard requests that it has not executed yet, so it waits for its own checkpoint too.
# A replica that has really missed messages catches up by **state transfer**: it copies the state from another replica, and compares it with the digest that a quorum has signed.

# %% run
show_source(Checkpoint, Stable)

# %% [markdown]
# ### Exercise 11.8: garbage collection
# `TidyReplica` is a `Replica` that also handles checkpoints.
# Its given code does the state transfer, and holds back messages that arrive before the watermarks have advanced.
# It also has the two liveness rules that part b lacks: a replica does not give up on a new view until a quorum has asked for it, and it joins a view change as soon as f+1 others have.

# %% exercise=11.8
@exercise("11.8", into=TidyReplica)             # about 12 lines
def on_checkpoint(self, source: NodeId, checkpoint: Checkpoint) -> None:
    """Record a Checkpoint; once it is stable, collect garbage.

    - Ignore a Checkpoint at or below `self.stable.number`. Do not even record
      it.
    - Record any other in `self.marks`, which maps (sequence number, digest) to
      a dict from sender to signature.
    - Once at least `self.enough` replicas agree on both, and this replica is
      one of them, set `self.stable` to a Stable with that sequence number,
      that digest and a tuple of their signatures.
    - Then remove every entry at or below that sequence number from
      `self.orders`, `self.prepared`, `self.votes` and `self.marks`. Keep all
      later entries.

    The keys of `self.votes` are (message type, view, sequence number, digest).
    This replica's own Checkpoint arrives here too, with `source == self.id`,
    as soon as it has executed that sequence number.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: record; prune on a quorum
    # BEGIN SOLUTION
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough and self.id in marks:
        low = checkpoint.number
        signatures = tuple(marks[sender] for sender in sorted(marks))
        self.stable = Stable(low, checkpoint.digest, signatures)
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 11.8</summary>
#
# - Instead of looking for this replica's own Checkpoint, you may test whether `self.executed` has reached the sequence number.
# - You may accept a quorum without this replica, as the paper does. It then needs a state transfer whenever the Checkpoints overtake a Commit.
#
# </details>

# %% check=11.8
check("11.8")

# %% hints=11.8
# - This is vote counting again. Which fields must match, whose vote must be among them, and what happens when a quorum agrees?
# - Use `marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})`, and then `marks[source] = checkpoint.seal`.
# - Prune with `self.orders = {n: r for n, r in self.orders.items() if n > low}`, and likewise for `self.prepared`. The sequence number is `key[2]` in `self.votes` and `key[0]` in `self.marks`.

# %% [markdown]
# Here a client sends 57 requests to four replicas, first without garbage collection and then with it.

# %% predict
predict("11.8", "With garbage collection, how many certificates does a "
                "replica hold at the end?",
        key="certificates_kept",
        options={"none": "none",
                 "few": "1 to 9",
                 "some": "10 to 39",
                 "window": "40 or more"})

# %% run
work = {"c1": [("write", None, f"{n}") for n in range(57)]}
for replica in (Replica, TidyReplica):
    run = simulate(replica, 4, client=Asker, workload=work, delay_ms=(1, 3))
    state = run.observe("n2")
    print(f"{replica.__name__}: {len(state['book'])} requests executed, "
          f"{len(state['prepared'])} certificates kept")
kept = len(state["prepared"])
size = "window" if kept >= 40 else "some" if kept >= 10 else "few"
display(reveal("certificates_kept", size if kept else "none",
               f"The last stable checkpoint is at {state['stable'].number}."))

# %% [markdown]
# Without checkpoints, the replicas stop at the high watermark.
# With them, the window slides forward and old certificates are discarded.
# The last seven remain although their requests were executed, because a view change would still need them.

# %% claim solved
assert "Replica: 40 requests executed, 40 certificates kept" in output
assert "TidyReplica: 57 requests executed, 7 certificates kept" in output
assert len(state["stable"].seals) == 3 and (WINDOW, CHECKPOINT) == (40, 10)

# %% [markdown]
# ## 2. Three replicas are not enough
# Part a showed that no *quorum size* works for three replicas and one Byzantine fault.
# No other protocol can do better: under partial synchrony, Byzantine consensus requires 3f+1 replicas, even with signatures (Dwork, Lynch and Stockmeyer 1988, theorem 4.4).
# You will now carry out the attack behind their proof.
#
# You are `n1`, the primary of view 0.
# The other two replicas, `n2` and `n3`, are correct.
# They use a quorum size of two, because they must be able to make progress if one replica crashes.
#
# Two clients each send you a `Request`.
# Clients sign their requests, so you cannot invent any others.
# Here are the messages that you may want to use.

# %% run
show_source(Request, PrePrepare, Prepare, Commit)

# %% [markdown]
# ### Exercise 11.9: equivocate
# **A case to think through.** Suppose that you were correct, and `n3` had crashed. Which messages would `n2` need from you to execute a request? Could it tell that run from one in which `n3` is only slow?

# %% exercise=11.9
@exercise("11.9", into=Traitor)                 # 10 to 20 lines
def attack(self, source: NodeId | None, message: Any) -> None:
    """Attack the protocol as the Byzantine primary n1.

    - Make two correct replicas execute different requests at the same sequence
      number.
    - This is called once at startup, with `source` and `message` both None,
      and then for every message that arrives.
    - You may send any message, but you cannot forge a signature: a message may
      contain only your own signatures and those that you have received.
    - The same code will later run as one of four replicas, where your PBFT
      code must withstand it.

    `self.peers` lists the other replicas, and `self.send(peer, message)` sends
    to one.
    `self.seal(...)` signs as n1. Keep any state that you need in attributes of
    `self`, but leave `self.seen` alone: the given code records the received
    signatures there.
    """
    # STUB: what does each victim need?
    # BEGIN SOLUTION
    if source is None and message is None:
        self.requests = []
    if isinstance(message, Request) and message not in self.requests:
        self.requests.append(message)
        if len(self.requests) == 2:
            for peer, request in zip(self.peers, self.requests):
                self.send(peer, PrePrepare(0, 1, request))
                self.send(peer, Commit(0, 1, digest(request)))
    # END SOLUTION

# %% check=11.9
check("11.9")

# %% hints=11.9
# - With a quorum size of two, your pre-prepare and a backup's own Prepare make a request prepared. What else does that backup need before it executes?
# - Wait for two different requests. Pre-prepare one at the first peer and the other at the second, both with view 0 and sequence number 1. Then send each peer a matching Commit.
# - Call `self.send(peer, PrePrepare(0, 1, request))` and `self.send(peer, Commit(0, 1, digest(request)))`, with a different `request` for each peer.

# %% [markdown]
# The attack works because neither victim can wait for the other.
# From `n2`'s point of view, `n1` may be correct and `n3` faulty, so `n2` has to proceed with `n1` alone.
# The same holds for `n3`.
# [The notes on Byzantine quorums](../notes/11_byzantine.md#Byzantine-quorums) extend this argument to every f.
#
# Now run the same attack against *four* replicas, where the other three run your PBFT code.

# %% check=11.T
check("11.T")

# %% run
nodes = {"n1": "Traitor", **dict.fromkeys(("n2", "n3", "n4"), "TidyReplica")}
work = {c: [("write", None, f"{c}.{n}") for n in range(4)]
        for c in ("c1", "c2")}
run = simulate(TidyReplica, nodes, client=Asker, workload=work,
               delay_ms=(2, 8), until_ms=4_000)
print(*run.history, sep="\n")
print("views:", {id: run.observe(id).get("view") for id in ("n2", "n3", "n4")})

# %% [markdown]
# All eight requests complete, each at its own log position.
# The attack only slows the clients down: the backups time out and move to view 1, where you are no longer the primary.

# %% claim solved
assert sorted(op.result for op in run.history) == list(range(1, 9)) and not run.violation
assert [run.observe(id)["view"] for id in ("n2", "n3", "n4")] == [1, 1, 1]

# %% [markdown]
# ## 3. Message complexity
# What does it cost to tolerate one, two, three or four Byzantine replicas?

# %% chart
from labkit.figures import charts

work = {"c1": [("write", None, f"{n}") for n in range(10)]}
rows = []
for replicas in (4, 7, 10, 13):
    for seed in range(2):
        run = simulate(TidyReplica, replicas, client=Asker, workload=work,
                       seed=seed, delay_ms=(1, 3), until_ms=1_500)
        completed = sum(op.outcome == "ok" for op in run.history)
        messages = len(run.trace.of_kind("send")) / max(1, completed)
        rows.append({"replicas": replicas, "messages": messages})
charts.sweep(rows, "replicas", "messages", title="Messages per request")

# %% [markdown]
# The prepare and commit phases are both all-to-all, so each request costs about 2n² messages: roughly 30 for four replicas and 340 for thirteen.
# Raft, which tolerates only crashes, needs about two messages per follower.
# Later BFT protocols such as HotStuff have the leader collect the votes and forward a certificate.
# This makes the number of messages linear in n, at the cost of extra round trips.

# %% claim solved
assert all(abs(row["messages"] / (2 * row["replicas"] ** 2) - 1) < 0.1 for row in rows)
assert round(rows[0]["messages"], -1) == 30 and round(rows[-1]["messages"], -1) == 340

# %% [markdown]
# ## 4. Summary
# A checkpoint is stable once a quorum has signed the same state digest, and replicas can then discard all earlier protocol messages.
# Under partial synchrony, three replicas cannot tolerate one Byzantine fault.
# Four can, and PBFT does so with O(n²) messages per request.
#
# | term | meaning |
# |---|---|
# | checkpoint | A replica's signed digest of its state at a given sequence number. |
# | stable checkpoint | A checkpoint with matching signatures from a quorum. |
# | state transfer | A replica that has fallen behind copies the state at a stable checkpoint. |
# | low and high watermarks | The bounds on the sequence numbers that a replica accepts. |

# %% [markdown]
# ### Questions
# 1. Why does PBFT wait for 2f+1 matching checkpoints, rather than f+1, before it discards messages?
# 2. Your attack used two clients. Could it work with only one?
# 3. Our pre-prepares are unsigned. If they were signed, would three replicas be enough?
#
# <details><summary>Answers</summary>
#
# 1. Matching checkpoints from f+1 replicas prove that the digest is right, but as few as one correct replica may have that state. Once the messages are gone, all the others would depend on that one replica for state transfer. With 2f+1, at least f+1 correct replicas have the state, so every quorum includes one of them.
# 2. Yes. Have `n2` execute the client's first request at sequence number 1, and keep `n3` uninformed. When the client sends its second request, assign it sequence number 1 at `n3`.
# 3. No. By comparing two signed pre-prepares, `n2` and `n3` could prove that you equivocated. But neither can wait for the other, which might have crashed, so both may execute before the proof arrives. Signatures do beat the 3f+1 bound in a *synchronous* system, where a replica can wait for a known maximum delay.
#
# </details>
#
# ### In production
# - Twins was built to test DiemBFT, the consensus protocol of the Diem blockchain, and could run 44 million scenarios a day (Bano et al. 2021).
# - QBFT, a consensus protocol that the Ethereum client Besu offers for private networks, stops producing blocks when more than a third of the validators stop participating, because the rest cannot form a quorum.
#
# ### Going further
# - 15 min: can your attacker do any harm among four replicas if it is not the first primary?
# - An evening: let two of seven replicas be attackers that collude.
#
# ### Reading
# - Dwork, Lynch and Stockmeyer, *Consensus in the Presence of Partial Synchrony* (1988), theorem 4.4, for the proof behind your attack.
# - Lamport, Shostak and Pease, *The Byzantine Generals Problem* (1982), for the synchronous case: 3f+1 nodes are necessary without signatures, while signatures allow any number of traitors.
# - Castro and Liskov, *Practical Byzantine Fault Tolerance* (1999), section 4.3, for garbage collection.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("11")
