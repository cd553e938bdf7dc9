# %% part=one_view

# %% [markdown]
# # Lab 11a: PBFT, the normal case
# > Three servers answer every request promptly and politely. One of them is lying.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 08, for quorum intersection |
# | You will be able to | work out how many replicas it takes to tolerate f Byzantine faults; implement PBFT's three phases; use quorums to defeat equivocation |
# | Notes | The notes on PBFT's normal case state the rules and explain why they work. Try each exercise first. |

# %% setup
from labkit import check, exercise, hint, predict, reveal
from labkit import replay, show_source, simulate, solution, spacetime
from labkit import hand_in
from given import *
from given_liars import *

# %% [markdown]
# ## 1. Byzantine faults
# Three desks record who holds seat 12 on the night train.
# Each desk reserves the seat for the first passenger it hears about, and a ticket office sells the seat once two desks confirm the reservation.
# This looks safe: any two majorities share a desk, and that desk confirms only one passenger.
#
# But last night someone tampered with desk `d2`.
# It now tells every office whatever that office wants to hear.

# %% predict
predict("11.1", "How many desks does it take to tolerate one that lies?",
        key="desks_needed", options=["3", "4", "5"])

# %% run
from diagram_notes import confirmations, nearest_desks

desks = {"d1": "Desk", "d2": "PoliteDesk", "d3": "Desk"}
run = simulate(PoliteDesk, desks, client=Office, workload=SEAT_12,
               script=far_offices, until_ms=100)
spacetime(run, title="Two correct desks, and one that lies",
          notes=confirmations, show=nearest_desks,
          nodes=("d1", "c1", "d2", "c2", "d3"))

# %% claim
assert "confirms Ana" in output
assert "confirms Ben" in output

# %% run
print(*run.history, sep="\n")

# %% [markdown]
# Both Ana and Ben were sold seat 12, each with confirmations from two of the three desks.
# The two majorities do intersect, but only in the desk that lies.
#
# The desks are replicas, the offices are clients, and `d2` has a **Byzantine fault**.
# So far, our nodes have failed only by crashing.
# In the **Byzantine failure model**, a faulty node may do anything: stay silent, send false messages or collude with other faulty nodes.
# In particular, it may **equivocate**, as `d2` did, by sending conflicting messages to different nodes.
# The cause may be an attacker, a software bug or corrupted memory.
#
# A replica that is not faulty is called **correct**.
# We assume that at most f of the n replicas are faulty, and that a faulty replica cannot impersonate a correct one.

# %% claim
assert sorted(op.result for op in run.history) == ["Ana has seat 12", "Ben has seat 12"]
confirmed = [e for e in run.trace.of_kind("send") if isinstance(e.data, Sold)]
ana, ben = ({e.node for e in confirmed if (e.peer, e.data.name) == sale} for sale in (("c1", "Ana"), ("c2", "Ben")))
assert len(ana) == len(ben) == 2 and ana & ben == {"d2"}

# %% [markdown]
# ## 2. Byzantine quorums
# A majority is no longer enough.
# A quorum must now meet two conditions.
#
# - **Quorum intersection**, for safety: any two quorums share at least one *correct* replica.
# - **Availability**, for liveness: the correct replicas can form a quorum on their own, because the faulty ones may never respond.
#
# ### Exercise 11.1: choose the quorum size
# **A case to think through.** Two of seven replicas are faulty. How few replicas can two sets of four share? Can you afford to wait for six?

# %% exercise=11.1
@exercise("11.1", into=Replica)                 # about 2 lines
def quorum(replicas: int) -> int:
    """Return the quorum size for a cluster of n = `replicas` replicas.

    - Any two quorums must share at least one correct replica.
    - The correct replicas alone must be able to form a quorum.
    - If several sizes meet both conditions, you may return any of them.

    `faulty(replicas)` returns f, the maximum number of Byzantine replicas.
    """
    # STUB: how must two quorums overlap?
    # BEGIN SOLUTION
    return (replicas + faulty(replicas)) // 2 + 1
    # END SOLUTION

# %% check=11.1
check("11.1")

# %% hints=11.1
# - Take two sets of q replicas out of n. What is the smallest possible size of their intersection?
# - They share at least 2q - n replicas. That number must exceed f, or all the shared replicas could be faulty. Also, q can be at most n - f.
# - The smallest q with 2q - n > f is `(replicas + faulty(replicas)) // 2 + 1`.

# %% [markdown]
# The next cell returns to the desks, and tests every quorum size against one faulty desk by brute force.

# %% run
from itertools import combinations, product

def is_safe_and_live(n, size):
    f = 1
    quorums = [set(members) for members in combinations(range(n), size)]
    is_safe = all(len(a & b) > f for a, b in product(quorums, repeat=2))
    is_live = size <= n - f
    return is_safe and is_live

sizes = {n: [q for q in range(1, n + 1) if is_safe_and_live(n, q)]
         for n in (3, 4, 5)}
for n, working in sizes.items():
    print(f"{n} desks, quorum sizes that work: {working or 'none'}")
reveal("desks_needed", str(min(n for n in sizes if sizes[n])))

# %% [markdown]
# No quorum size works for three desks, while four desks work with quorums of three.
#
# In general, two quorums of size q share at least 2q − n replicas, so safety requires 2q − n ≥ f + 1.
# Liveness requires q ≤ n − f.
# Together, these give **n ≥ 3f+1**.
# With exactly 3f+1 replicas, a quorum has **2f+1** members.
# Compare Paxos and Raft, which tolerate f crashes with 2f+1 replicas and quorums of f+1.

# %% claim
assert sizes == {3: [], 4: [3], 5: [4]} and "Outcome:    4" in output

# %% [markdown]
# ## 3. The three phases of PBFT
# **Practical Byzantine Fault Tolerance (PBFT)** is a protocol for state-machine replication: all correct replicas execute the same requests in the same order.
# Our state machine is an append-only log, and the result of a request is its position in that log.
#
# The replicas move through numbered **views**.
# In each view, one replica is the **primary** and the others are **backups**.
# This part stays in view 0, where the primary is `n1`.
# The diagram shows how one request is processed when nothing fails.

# %% run
from diagrams import normal_case

normal_case()

# %% [markdown]
# 1. **Pre-prepare.** The primary assigns the request a **sequence number** and sends the assignment to the backups. The primary may be faulty and equivocate, so no backup acts on its word alone.
# 2. **Prepare.** Each backup that accepts the pre-prepare says so to all other replicas. A replica has **prepared** the request once a quorum agrees. The pre-prepare counts as the primary's vote, so this takes matching prepares from 2f backups, which may include the replica itself. Two different requests cannot be prepared with the same view and sequence number, because a correct replica would have had to vote for both.
# 3. **Commit.** A replica that has prepared the request tells all the others. The request is **committed** at a replica that has prepared it and holds matching commits from a quorum. Replicas execute committed requests in sequence-number order and reply to the client.
#
# Why is there a third phase?
# A replica that has prepared a request may be the only one that has, and a new primary might never hear from it.
# A quorum of commits shows that at least f+1 correct replicas have prepared the request, so every later quorum includes one of them.
# Part b relies on this to replace a faulty primary.

# %% run
show_source(Request, PrePrepare, Prepare, Commit)

# %% [markdown]
# Prepares and commits identify a request by its **digest**, a hash of its contents.
# Links are authenticated, so the `source` of a message cannot be faked.
# A message that may later be forwarded as evidence also carries a **signature**, which the code calls a `Seal`.
# Our pre-prepares and commits are never used as evidence, so they are unsigned.
# (The PBFT paper first presents a version that signs every message. Signatures are slow, so its final protocol signs only the messages that replace a primary. The rest carry **message authentication codes**, which convince the receiver but no third party.)
#
# You will add methods to the class `Replica`.
# Its given code dispatches messages, verifies signatures and sends the primary's pre-prepares.
# You need only this part of its state:
#
# | attribute | meaning |
# |---|---|
# | `self.view` | the current view; `self.primary(self.view)` is its primary |
# | `self.enough` | the quorum size, from exercise 11.1 |
# | `self.orders` | the accepted pre-prepares of this view: sequence number → request |
# | `self.votes` | the prepares and commits received so far |
# | `self.prepared` | sequence number → certificate, the proof that its request was prepared |
# | `self.done` | the last sequence number that is finished in this view |
# | `self.book` | the log of executed requests |
# | `self.stable.number` | the last sequence number that was garbage-collected; 0 until part c |

# %% [markdown]
# ### Exercise 11.2: accept a pre-prepare
#
# A backup accepts only `WINDOW` (40) sequence numbers at a time. Part c explains why.

# %% exercise=11.2
@exercise("11.2", into=Replica)                 # about 8 lines
def on_pre_prepare(self, source: NodeId, order: PrePrepare) -> None:
    """Accept the pre-prepare `order` and broadcast a Prepare, or ignore it.

    Accept it only if all of the following hold:
    - It is for the current view, and `source` is the primary of that view.
    - Its sequence number is one of the WINDOW numbers after
      `self.stable.number`.
    - No pre-prepare has been accepted for that sequence number in this view.

    When you accept it:
    - Record its request in `self.orders`, under its sequence number.
    - Send every peer one signed Prepare with the view, sequence number and
      digest.
    - Count this replica's own Prepare, by calling
      `self.on_vote(self.id, prepare)`.

    `digest(request)` returns a request's digest.
    `self.seal(view, number, request_digest)` returns the signature for a
    Prepare.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: validate, record, then vote
    # BEGIN SOLUTION
    if order.view != self.view or source != self.primary(self.view):
        return
    low = self.stable.number
    if order.number in self.orders or not low < order.number <= low + WINDOW:
        return
    self.orders[order.number] = order.request
    fields = self.view, order.number, digest(order.request)
    prepare = Prepare(*fields, self.seal(*fields))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 11.2</summary>
#
# - For an exact duplicate of an accepted pre-prepare, you may send your Prepare again.
#
# </details>

# %% check=11.2
check("11.2")

# %% hints=11.2
# - There are four reasons to ignore a pre-prepare. Test for each of them first, and return early.
# - After those tests, set `self.orders[order.number] = order.request` and build a `Prepare` with `digest(order.request)`.
# - Use `fields = self.view, order.number, digest(order.request)` and `prepare = Prepare(*fields, self.seal(*fields))`. Then call `self.broadcast(prepare)` and `self.on_vote(self.id, prepare)`.

# %% [markdown]
# Now try your handler in a cluster of seven, whose primary assigns sequence number 1 to both x and y.
# Every backup gets both pre-prepares: three get x first, and three get y first.
# `Talker` is a scripted faulty primary, and `Listener` is a `Replica` that does not count votes yet.

# %% predict
predict("11.2", "How many of the two requests get the votes of a quorum?",
        key="split_backups",
        options={"0": "neither",
                 "1": "one",
                 "2": "both"})

# %% run
x, y = asked("c1", 1, "x"), asked("c2", 1, "y")   # signed client requests

class FicklePrimary(Talker):
    def on_start(self):
        for index, peer in enumerate(self.peers):
            for request in (x, y) if index < 3 else (y, x):
                self.send(peer, PrePrepare(0, 1, request))

nodes = {"n1": "FicklePrimary"} | {f"n{n}": "Listener" for n in range(2, 8)}
run = simulate(FicklePrimary, nodes, delay_ms=(5, 5), until_ms=20)

# %% chart
sent = [e for e in run.trace.of_kind("send") if isinstance(e.data, Prepare)]
votes = [len({"n1"} | {e.node for e in sent if e.data.digest == digest(one)})
         for one in (x, y)]
reveal("split_backups", str(sum(count > 2 * faulty(7) for count in votes)),
       f"Counting the primary, x has {votes[0]} votes and y has {votes[1]}.")

# %% [markdown]
# Each request has a majority, but a quorum is five of seven.
# The primary has stalled this sequence number, without making anyone disagree.

# %% claim solved
assert votes == [4, 4] and "Outcome:    neither" in output and WINDOW == 40

# %% [markdown]
# ### Exercise 11.3: prepare, commit and execute
# This exercise gives you the requirements and leaves the design to you.
# If you would rather follow a recipe, see the hints, unless your instructor has withheld them.
#
# **A case to think through.** A backup has everything that it needs for sequence number 2. For number 1, it has the pre-prepare and commits from all three peers, but only its own prepare. What may it execute? What must happen when another prepare for number 1 arrives?

# %% exercise=11.3
@exercise("11.3", into=Replica)                 # about 12 lines
def on_vote(self, source: NodeId, vote: Prepare | Commit) -> None:
    """Handle a Prepare or a Commit from `source`, which may be this replica.

    - Votes may be duplicated, or arrive before their pre-prepare or their
      view. Count each replica once, and do not lose early votes.
    - A request is prepared once a quorum agrees with its pre-prepare in this
      view. The primary counts exactly once, whether or not it also sends a
      Prepare.
    - When a request becomes prepared, its certificate goes into
      `self.prepared`, and every peer gets a Commit. This happens once per view
      and sequence number.
    - Execute a request as soon as it is prepared in this view, a quorum has
      sent matching Commits (yours counts too), and all earlier sequence
      numbers are done.

    Other methods read and prune `self.votes`, so keep the votes there. It maps
    `(type(vote), vote.view, vote.number, vote.digest)` to a set of senders.

    Helpers:
    - `self.heard(kind, number)`, where `kind` is Prepare or Commit, returns
      the senders whose votes match this view's pre-prepare. The set is empty
      if there is no pre-prepare yet.
    - `self.certificate(number)` returns a certificate built from the matching
      Prepares, and removes those Prepares from `self.votes`.
    - `self.is_prepared(number)` returns whether `self.prepared` holds a
      certificate from this view.
    - `self.execute()` executes sequence number `self.done + 1`, advances
      `self.done` and replies to the client.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: what does this vote complete?
    # BEGIN SOLUTION
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) >= self.enough):
        self.execute()
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 11.3</summary>
#
# - You may drop votes outside the window of exercise 11.2.
#
# </details>

# %% check=11.3
check("11.3")

# %% hints=11.3
# - Which thresholds can one vote cross? Can it make more than one request ready to execute?
# - Record every vote first, whether or not you can use it yet. Then derive what has become possible from the recorded votes, so that their order does not matter.
# - If the vote's sequence number has a pre-prepare and is not yet prepared, count the senders of matching Prepares together with the primary. On a quorum, store the certificate, broadcast a Commit, and record your own Commit as a vote. Finally, keep executing while the next sequence number is prepared and has a quorum of Commits.

# %% [markdown]
# ### Exercise 11.4: the client
# Every replica that executes a request sends the client a `Reply`, and a faulty replica may report a false result.
# The client class is called `Asker`.

# %% run
show_source(Reply)

# %% [markdown]
# Two replies match if they have the same `number` and the same `line`.
#
# **A case to think through.** There are seven replicas. `n1` reports position 9 twice, `n2` also reports 9, and `n3` reports 4. Could 9 be a lie? Which further reply would settle it?

# %% exercise=11.4
@exercise("11.4", into=Asker)                   # about 5 lines
def on_reply(self, source: NodeId, reply: Reply) -> None:
    """Count a reply, and accept its result once it can be trusted.

    - Accept a result as soon as its senders must include a correct replica.
    - Ignore the reply if no request is in flight, that is, if `self.pending`
      is None.
    - Ignore replies to any request other than the current one, `self.number`.
    - Count each replica once. Accept a result by calling
      `self.believe(reply.line)`.

    `self.peers` lists the replicas, of which `faulty(len(self.peers))` may be
    faulty.
    Keep the results in `self.answers`, a dict from replica to result. The
    given code clears it when a new request starts.
    """
    # STUB: record, then count matches
    # BEGIN SOLUTION
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)
    # END SOLUTION

# %% check=11.4
check("11.4")

# %% hints=11.4
# - Up to f replicas may lie. How many matching replies guarantee that one comes from a correct replica?
# - You need f+1. Store each result in `self.answers` under its sender, and count the equal ones.
# - Test `list(self.answers.values()).count(reply.line) > faulty(len(self.peers))`.

# %% [markdown]
# The client needs f+1 matching replies, because at most f can be lies.
# That completes the protocol, which [the notes on the normal case](../notes/11_byzantine.md#The-normal-case) state in one place.
#
# ## 4. An equivocating primary
# Now let the primary `n1` be Byzantine.
# We do not need any malicious code for this: we run two copies of *your* replica under the same identity.
# One copy talks to client `c1` and to `n2` and `n3`, while the other talks to client `c2` and to `n4`.
# Each copy follows the protocol, but together they equivocate.
# This testing technique is called **Twins** (Bano et al. 2021).
# The diagram leaves out the prepares and commits; "Explore this run" has them.

# %% run
from diagram_notes import no_votes, requests

nodes = {"n1": "Twins", "n2": "Replica", "n3": "Replica", "n4": "Replica"}
work = {"c1": [("write", None, "x")], "c2": [("write", None, "y")]}
run = simulate(Twins, nodes, client=Asker, workload=work, delay_ms=(4, 8),
               until_ms=60)
spacetime(run, title="Two copies of the primary share one identity",
          notes=requests, show=no_votes,
          nodes=("c1", "n2", "n3", "n1", "n4", "c2"))

# %% claim solved
assert [note for note in sorted(filter(None, map(requests, run.trace))) if note.endswith("y")] == ["gets y"]
assert "gets x" in output

# %% claim solved
from diagrams import normal_case
normal = simulate(Replica, 4, client=Asker, workload={"c1": work["c1"]}, delay_ms=(5, 5), until_ms=60)
assert {(type(e.data).__name__, e.node, e.peer) for e in normal.trace.of_kind("send")} == normal_case().messages()

# %% run
votes_table(run)

# %% [markdown]
# The table shows the messages for sequence number 1, with a row for each sender and a column for each receiver.
# The primary proposed x to `n2` and `n3`, and y to `n4`, but each correct replica told everyone the same thing.
# Request x has a quorum (`n1`, `n2` and `n3`) and is executed.
# Request y has only two votes, so `n4` executes nothing: it falls behind, but it does not diverge.

# %% claim solved
table = votes_table(run)
assert list(table.loc["n1"]) == ["", "PrePrepare x", "PrePrepare x", "PrePrepare y"]
assert [set(table.loc[id]) - {""} for id in ("n2", "n3", "n4")] == [{"Prepare x"}, {"Prepare x"}, {"Prepare y"}]
assert [[r.text for r in run.observe(id)["book"]] for id in ("n2", "n3", "n4")] == [["x"], ["x"], []]

# %% [markdown]
# ### Model checking
# That was only one schedule.
# The next check explores the possible delivery orders of an equivocating primary's messages, looking for two correct replicas whose logs disagree.
# It then runs clients against a backup that lies, equivocates or stays silent.

# %% check=11.N
check("11.N")

# %% [markdown]
# ## 5. Break it: smaller quorums
# Waiting for three of four replicas takes time.
# Why not wait for just the fastest two?

# %% run
class SmallQuorum(Replica):
    """A replica with a quorum size of two."""

    enough = 2

class SmallQuorumTwins(Twins, SmallQuorum):
    """Two copies of that replica, with one identity."""

# %% predict
predict("11.N", "With the same twins and quorums of two, how many other "
                "backups must agree with n4 before it executes a request?",
        key="agreeing_backups",
        options={"0": "none",
                 "1": "one",
                 "2": "both"})

# %% run
backups = ("n2", "n3", "n4")
nodes = {"n1": "SmallQuorumTwins", **dict.fromkeys(backups, "SmallQuorum")}
run = simulate(SmallQuorum, nodes, client=Asker, workload=work,
               delay_ms=(4, 8), until_ms=60)
logs = {id: [request.text for request in run.observe(id)["book"]]
        for id in backups}
print("logs:", logs)
prepares = {e.node: e.data.digest for e in run.trace.of_kind("send")
            if isinstance(e.data, Prepare)}
agreeing = sum(prepares.get(id) == prepares.get("n4") for id in ("n2", "n3"))
display(reveal("agreeing_backups", str(agreeing)))

# %% [markdown]
# A backup and the primary form a quorum on their own, so nobody cross-checks the primary.
# Two correct replicas now disagree about the first log entry, which violates safety.
# The quorums {`n1`, `n2`} and {`n1`, `n4`} intersect only in the faulty primary, just as the two majorities of desks intersected only in `d2`.

# %% claim solved
assert (logs["n2"], logs["n4"]) == (["x"], ["y"]) and "log entry 1" in run.violation.what
assert "Outcome:    none" in output

# %% [markdown]
# ## 6. Summary
# Tolerating f Byzantine faults takes 3f+1 replicas, so that any two quorums of 2f+1 share a correct one.
# PBFT's pre-prepare and prepare phases order requests within a view, and its commit phase preserves that order across views.
# A client accepts a result after f+1 matching replies.
#
# | term | meaning |
# |---|---|
# | Byzantine fault | A node behaves arbitrarily, and possibly maliciously. |
# | equivocation | A node sends conflicting messages to different nodes. |
# | primary, backup | The primary of a view assigns sequence numbers, and the backups cross-check them. |
# | prepared | A replica knows that a quorum has accepted the same pre-prepare. |
# | committed | A replica has prepared a request and knows that a quorum has done so. |

# %% [markdown]
# ### Questions
# 1. One of five replicas is Byzantine. Why is a majority not a safe quorum?
# 2. Could PBFT drop its third phase, commit, if the view never changed?
# 3. A client receives matching replies from two of four replicas. Can it accept the result?
#
# <details><summary>Answers</summary>
#
# 1. Two sets of three out of five may share just one replica, and that one may be faulty.
# 2. Yes. Within one view, the prepare phase already ensures that at most one request is prepared for each sequence number. The commit phase ensures that the next view learns about every request that any correct replica has executed.
# 3. Yes. At least one of the two is correct, and a correct replica replies only after it has executed a committed request.
#
# </details>
#
# ### In production
# Until 2019, the Celo blockchain used quorums of 2f+1 for any number of validators ([celo-blockchain issue 253](https://github.com/celo-org/celo-blockchain/issues/253)).
# That is safe only when n is exactly 3f+1.
# With five validators it gives quorums of three, which is the mistake in question 1.
#
# ### Going further
# - 15 min: in section 4, make both `n1` and `n2` `Twins`, so that more than f replicas are faulty. That alone only leaves `n4` behind. Which message must the second copy of `n2` receive for `n4` to execute y?
# - An evening: count the messages per request for 4, 7 and 10 replicas. Then have the backups send their votes to one collector instead of to everyone.
#
# ### Reading
# - Lamport, Shostak and Pease, *The Byzantine Generals Problem* (1982), sections 1 to 3, for the failure model.
# - Castro and Liskov, *Practical Byzantine Fault Tolerance* (1999), section 4.2, for the three phases.
# - Bano et al., *Twins: BFT Systems Made Robust* (2021), for testing with duplicated replicas.
#
# A faulty primary can no longer make the logs diverge, but it can still halt the system by staying silent.
# In part b, you replace it.
