# %% part=log

# %% [markdown]
# # Lab 08b: Multi-Paxos
# > Seat 12 is sold. Now there is a whole train to sell, and nobody wants to ask three desks twice for every seat.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a: ballots, promises, and why a proposer adopts the value of the highest ballot |
# | You will be able to | explain state-machine replication; recover the log as a new leader, and fill its gaps with no-ops; garbage-collect the log safely; choose safe quorum sizes other than majorities |

# %% setup
from labkit import KeyValue, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster
from labkit import hand_in
from labkit.figures import charts
from given import *

# %% [markdown]
# ## 1. State-machine replication
# Each sale is now a **command**, and three replicas store the commands in a **log** with numbered **slots**.
# Every replica applies the commands in slot order to its own copy of a key-value store.
# The store is a deterministic state machine, so replicas that apply the same commands in the same order go through the same states.
# This is **state-machine replication**.
# It makes any deterministic service fault-tolerant, provided that the replicas agree on the command in each slot.
#
# Here is a first attempt without Paxos.
# The leader, n1, puts each command in the next free slot, sends it to the other replicas, its *followers*, and replies once two of the three replicas have it.
# If n2 hears nothing from n1 for 200 ms, it takes over and continues at the first free slot of its *own* log.
#
# In the run below, one client sells tickets to Ana, Ben, Cem and Dee (the workload `SALES`).
# The link from n1 to n2 fails before the third sale.
# n3 stores that sale, so Cem gets his ticket, and then n1 crashes.

# %% predict
predict("8.6", "Ana, Ben, Cem and Dee all get their tickets. "
               "What is in slot 3 of n3's log at the end?",
        key="naive_log", options=["Cem", "Dee", "nothing"])

# %% run
run = simulate(NaiveLog, client=LogClient, workload=SALES,
               script=loses_its_leader(48, 74), delay_ms=(5, 5), until_ms=600)
views = {id: run.observe(id) for id in ("n2", "n3")}
display(
    charts.log_table(views, names=("slot", "ballot"),
                     title="The logs after four acknowledged sales"))
reveal("naive_log", "".join(views["n3"]["log"][2:3]).strip() or "nothing")

# %% claim
assert [op.outcome for op in run.history] == ["ok"] * 4
assert all(list(view["log"]) == ["Ana ", "Ben ", "Dee "] for view in views.values())
proposed = [(e.peer, e.data.command.value) for e in run.trace.of_kind("deliver")
            if e.node == "n3" and isinstance(e.data, AcceptSlot) and e.data.slot == 3]
assert proposed == [("n1", "Cem "), ("n2", "Dee ")]

# %% [markdown]
# Cem's acknowledged sale is lost: n2 had never received it, and overwrote it with Dee's.
# n3 had the sale and was reachable, so n2 only needed to ask before it wrote.
# That is the purpose of phase 1.
#
# We could run single-decree Paxos separately for each slot.
# That would be safe, but every command would cost two round trips and risk dueling proposers.
# In **Multi-Paxos**, a leader instead runs phase 1 *once*, for all the slots that it has not yet applied.
# Each command then needs only phase 2, until another replica prepares a higher ballot.
#
# In this scripted run, n1 becomes leader and handles two commands.
# It is also an acceptor itself, so one reply from a follower completes a majority.
# The diagram leaves out n3, which gets the same messages as n2.

# %% run
from demos import scripted_multi_paxos, standalone, your_code
from diagram_notes import majorities

scripted = scripted_multi_paxos()
spacetime(scripted, title="Multi-Paxos (scripted, without heartbeats)",
          notes=majorities, nodes=("c1", "n1", "n2"))

# %% [markdown]
# ## 2. Leader recovery
# Each **replica** is an acceptor, a proposer and a learner at once.
# The acceptor is the one from part a with slot numbers added, and it is given.
# We call an accepted proposal a **vote**.
# These are the messages of the two phases.

# %% run
show_source(Command, Vote, PrepareAll, PromiseAll, AcceptSlot, AcceptedSlot,
            Chosen)

# %% [markdown]
# You will write five methods of `Replica`, which use these attributes.
#
# | attribute | meaning | persisted |
# |---|---|---|
# | `promised` | the highest ballot seen; for a leader, its own ballot | yes |
# | `accepted` | slot → this replica's last `Vote` | yes |
# | `chosen` | slot → the command that is known to be chosen | yes |
# | `applied` | the last slot that has been applied | yes |
# | `data`, `answers` | the key-value store, and the last reply to each client | yes |
# | `peers`, `everyone` | the ids of the other replicas, and of all replicas; neither includes clients | no |
# | `role` | `Role.FOLLOWER`, `Role.CANDIDATE` or `Role.LEADER` | no |
# | `leader_id` | the replica believed to be the leader, or None | no |
# | `promises` | replica → its `PromiseAll` for this replica's ballot | no |
# | `proposals` | slot → a command that is proposed but not yet chosen | no |
# | `next_slot` | the leader's first free slot | no |
#
# A leader sends a heartbeat every `HEARTBEAT_MS` (40 ms).
# A follower that hears none before its election timeout, a random time in the range `ELECTION_MS` (150 to 300 ms), becomes a candidate and calls `campaign`.
# With a majority of promises, it becomes leader and calls your `recover`.
# The helper `tell` works like `send`, except that a replica handles a message to itself immediately.

# %% run
show_source(Replica.campaign, Replica.on_promise_all, Replica.lead,
            Replica.propose)

# %% predict
predict("8.6", "A new leader's promises report votes in slots 4 and 6, but "
        "none in slot 5. Could a command already be chosen in slot 5?",
        key="gap_chosen",
        options={"yes": "yes", "no": "no",
                 "unknown": "the leader cannot tell"})

# %% [markdown]
# ### Exercise 8.6: recover the log
# This exercise gives you the requirements, and leaves the algorithm to you.
# `NO_OP` is a **no-op**, a command that has no effect.
#
# Suppose that the leader has applied slots 1 to 3.
# One promise reports Ben in slot 4, from ballot 1.
# The other reports Cem in slot 4 and Dee in slot 6, both from ballot 2.
# What must the leader propose so that Dee's sale can be applied, and which slot does the next request get?

# %% exercise=8.6
@exercise("8.6", into=Replica)                  # about 9 lines
def recover(self) -> None:
    """Take over the log after phase 1, before the leader accepts new commands.

    - Preserve every command that may already be chosen. Each slot is an
      instance of Paxos, and must follow the rule of exercise 8.3 for picking a
      value.
    - Leave no gaps: once your proposals are chosen, replicas must be able to
      apply every slot that has a vote. The only new command that you may
      propose is NO_OP.
    - Do not propose in an applied slot (`self.applied` or lower), even if it
      has votes.
    - Do not propose beyond the last slot with a vote.
    - Propose at most once per slot, in increasing slot order.
    - Set `self.next_slot` to the first slot that is free for a new command.

    `self.promises` maps each replica in the quorum to its PromiseAll.
    `self.propose(slot, command)` runs phase 2 for one slot.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: choose your own algorithm
    # BEGIN SOLUTION
    best: dict[int, Vote] = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 8.6</summary>
#
# - You may skip slots that are in `self.chosen`.
#
# </details>

# %% check=8.6
check("8.6")

# %% hints=8.6
# - This is exercise 8.3 for many slots at once. What takes the place of the proposer's own value in a slot that has no votes?
# - In each slot, only the vote with the highest ballot can have been chosen. A slot without votes is free, but it blocks all later slots until it is filled.
# - Find the highest vote for each slot. Go from the first unapplied slot to the last slot with a vote, and propose that slot's command, or NO_OP if it has none. The first free slot comes after both the applied slots and the votes. Compute the range before you propose, because in a one-replica cluster `propose` applies the command immediately.

# %% [markdown]
# In the next cell, your replica becomes leader in the situation from the prediction.

# %% run
cem, dee = (Command("c1", n, "append", "sold", name)
            for n, name in ((3, "Cem"), (4, "Dee")))
votes = (Vote(4, (1, "n2"), cem), Vote(6, (1, "n2"), dee))
with your_code():
    n1 = standalone(Replica, "n1", ["n2", "n3"], promised=(1, "n2"), applied=3)
    n1.fire("election")
    n1.deliver("n2", PromiseAll((2, "n1"), votes))
    proposed = {m.slot: m.command.value or m.command.f
                for m in n1.all_sent_to("n2", AcceptSlot)}
    unheard = {"n1", "n2", "n3"} - set(dict(n1.observe()["promises"]))
    display(
        reveal(
            "gap_chosen", "no" if len(unheard) < majority(3) else "unknown",
            f"Only {', '.join(unheard)} could have voted in slot 5. "
            f"n1 proposes {proposed}."))

# %% claim solved
assert unheard == {"n3"} and proposed == {4: "Cem", 5: "no-op", 6: "Dee"}

# %% [markdown]
# If a command had been chosen in slot 5, a majority would have voted for it, and at least one of the promises would report that vote.
# So nothing is chosen there, and the promises prevent any lower ballot from choosing something later.
# Slot 6, however, may already be chosen, and no replica can apply it while slot 5 is empty.
# The leader therefore fills the gap with a no-op.
# In each slot that has votes, it proposes the command with the highest ballot, and new requests go after the last such slot.

# %% [markdown]
# ## 3. Applying commands in order
# Slots can be chosen in any order, and `Chosen` messages can be reordered or duplicated.
# Every replica must still apply the commands in slot order.

# %% predict
predict("8.7",
        "A replica has applied slots 1 to 4. Chosen messages arrive for "
        "slots 7, 5, 10, 8, 5 and 6. What is the largest number of slots "
        "that one of these messages makes it apply?",
        key="largest_batch",
        options={"few": "one or two",
                 "three": "three",
                 "more": "four or more"})

# %% [markdown]
# ### Exercise 8.7: apply chosen commands
# The given method `execute` applies a command, persists the result, and replies to the client if this replica is the leader.
# A retried command can be chosen in two slots, so `execute` uses the client's request number to skip duplicates, as in lab 01.

# %% exercise=8.7
@exercise("8.7", into=Replica)                  # about 5 lines
def on_chosen(self, slot: int, command: Command) -> None:
    """Record that `command` is chosen in `slot`, and apply all ready slots.

    - Ignore a slot up to `self.applied`: it has already been applied.
    - Otherwise, store the command in `self.chosen[slot]`.
    - Apply each slot exactly once, in order, and stop at the first gap.
    - To apply a slot, increment `self.applied` first, and then call
      `self.execute(command)` with that slot's command.
    - Leave applied commands in `self.chosen`.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: store it, then apply in a loop
    # BEGIN SOLUTION
    if slot <= self.applied:
        return  # a duplicate
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 8.7</summary>
#
# - You may ignore a duplicate of a slot that is in `self.chosen`.
#
# </details>

# %% check=8.7
check("8.7")

# %% hints=8.7
# - One message can make no slots ready, or one, or several. What kind of loop handles that?
# - Store the command even if earlier slots are missing. Then continue for as long as the very next slot is in `self.chosen`.
# - Loop `while self.applied + 1 in self.chosen`. In the body, do `self.applied += 1` and then `self.execute(self.chosen[self.applied])`.

# %% [markdown]
# Here are the six messages from the prediction.

# %% run
with your_code():
    n1 = standalone(Replica, "n1", ["n2", "n3"], applied=4)
    progress = []
    for slot in (7, 5, 10, 8, 5, 6):
        n1.deliver("n2", Chosen(slot, NO_OP))
        progress.append(n1.observe()["applied"])
    most = max(new - old for old, new in zip([4, *progress], progress))
    display(reveal("largest_batch",
                   "few" if most < 3 else "three" if most == 3 else "more",
                   f"The last applied slot after each message: {progress}."))

# %% claim solved
assert progress == [4, 5, 5, 5, 5, 8] and most == 3

# %% [markdown]
# ## 4. Client requests
# A client does not know which replica is the leader, so it may send its request to any of them.
# A follower forwards the request to the leader, and the leader replies directly to the client.
#
# Two followers may each believe that the other is the leader.
# They could then forward a request back and forth indefinitely, and every client retry would add another one to the loop.
# We prevent this by forwarding a request at most once.

# %% run
show_source(Request, Reply)

# %% run
show_source(Replica.answer_again)

# %% [markdown]
# ### Exercise 8.8: handle a request

# %% exercise=8.8
@exercise("8.8", into=Replica)                  # about 7 lines
def on_request(self, source: NodeId, request: Request) -> None:
    """Handle a request that a client sent, or that a peer forwarded.

    Use the first rule that applies:
    - If the command was already executed, `self.answer_again(request.command)`
      resends the cached reply and returns True. Do nothing else.
    - A leader (Role.LEADER) proposes the command in `self.next_slot`, and
      increments `self.next_slot`.
    - Any other replica forwards the request unchanged to `self.leader_id`, but
      only if it knows a leader and `source` is a client (not in `self.peers`).
    - Otherwise, send nothing. The client will retry.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: executed? leader? can forward?
    # BEGIN SOLUTION
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 8.8</summary>
#
# - A leader may skip a retry of a command that is still in `self.proposals`.
#
# </details>

# %% check=8.8
check("8.8")

# %% hints=8.8
# - There are three cases: the command was already executed, this replica is the leader, or it follows a known leader.
# - A request was forwarded if `source in self.peers`. A candidate's `leader_id` is None.
# - As leader, do `self.next_slot += 1` and then `self.propose(self.next_slot - 1, request.command)`.

# %% [markdown]
# ## 5. Stepping down
# A leader stays in charge until another replica prepares a higher ballot, which **preempts** it.
# As soon as it sees a higher ballot in any message, it steps down and becomes a follower.
# It can safely drop its pending proposals, because the next leader recovers every command that may have been chosen.

# %% predict
predict("8.9",
        "n1 leads ballot (3, 'n1') of five replicas. While n1 and n5 are "
        "partitioned away, n2 becomes leader with (4, 'n2'). Then a new "
        "proposal from n1 reaches all four. How many of them vote for it?",
        key="votes_for_old_leader",
        options=["0", "1", "3", "4"])

# %% run
stale = Command("c1", 1, "append", "sold", "Ana")
promised = dict.fromkeys(["n2", "n3", "n4"], (4, "n2")) | {"n5": (3, "n1")}
sent = {}
for id, ballot in promised.items():
    peers = sorted({"n1", *promised} - {id})
    replica = standalone(Replica, id, peers, promised=ballot)
    (reply,) = replica.deliver("n1", AcceptSlot((3, "n1"), 1, stale))
    sent[id] = type(reply).__name__
display(reveal(
    "votes_for_old_leader", str(list(sent.values()).count("AcceptedSlot")),
    f"The replies are {sent}."))

# %% claim
assert sent == {"n2": "Nack", "n3": "Nack", "n4": "Nack", "n5": "AcceptedSlot"}

# %% [markdown]
# Two replicas can believe that they are the leader at the same time, and Paxos is still safe.
# The old leader can still collect votes, but never a majority, because a majority has promised the new ballot.
# Their `Nack`s tell it about the new leader.
#
# ### Exercise 8.9: step down
# Before it handles a message, `on_message` calls this method if the message contains a ballot above `self.promised`.

# %% exercise=8.9
@exercise("8.9", into=Replica)                  # about 6 lines
def step_down(self, ballot: Ballot) -> None:
    """Become a follower of `ballot`, which is higher than `self.promised`.

    - Set `self.promised` to `ballot`, and persist it under the name
      "promised". The caller may send a promise for this ballot as soon as you
      return.
    - Set `self.role` to Role.FOLLOWER, and `self.leader_id` to the replica id
      in `ballot`.
    - Stop leading: empty `self.proposals`, and cancel the timer "heartbeat".
    - Restart the timer "election" with a random time in the range ELECTION_MS.
    - Keep all votes and chosen commands, because the next leader needs them.
    - Send nothing.
    """
    # STUB: save the ballot, then reset
    # BEGIN SOLUTION
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)
    # END SOLUTION

# %% check=8.9
check("8.9")

# %% hints=8.9
# - Go through the docstring in order: what is persisted, what the replica becomes, what it stops doing, and what it waits for.
# - A ballot is a pair of a number and a replica id, so its owner is `ballot[1]`.
# - Set and save `self.promised`. Then use `self.role, self.leader_id = Role.FOLLOWER, ballot[1]`, `self.proposals = {}`, `self.cancel_timer("heartbeat")` and `self.set_timer("election", *ELECTION_MS)`.

# %% [markdown]
# ## 6. Garbage collection
# The log cannot grow forever.
# A replica keeps old votes and commands only for the benefit of others: a new leader needs the votes, and a lagging replica needs the commands.
# It can discard a slot once no replica will ever need it again.

# %% [markdown]
# A majority is not enough.
# Suppose that four of five replicas apply slot 7 and discard it, and then the fifth restarts and becomes leader.
# No promise reports a vote in slot 7, so it proposes a different command there, and the replicas diverge.
# The leader therefore computes the highest slot that **all** replicas have applied, and sends it in its heartbeats.
#
# This means that one failed replica stops garbage collection.
# Production systems avoid that by sending a lagging replica a snapshot of the state machine.

# %% run
show_source(Heartbeat, HeartbeatReply)

# %% run
show_source(Replica.send_heartbeats, Replica.votes_from)

# %% [markdown]
# ### Exercise 8.10: discard old slots

# %% exercise=8.10
@exercise("8.10", into=Replica)                 # about 4 lines
def forget(self, slot: int) -> None:
    """Discard `slot` and all earlier slots; every replica has applied them.

    - Remove exactly these slots from `self.accepted` and from `self.chosen`.
    - Persist both in a single save: "accepted" as `self.votes_from(0)`, and
      "chosen" as a tuple of (slot, command) pairs.
    - Do not change `self.data`, `self.answers` or `self.applied`.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: keep later slots, then save
    # BEGIN SOLUTION
    self.accepted = {
        at: vote for at, vote in self.accepted.items() if at > slot}
    self.chosen = {
        at: command for at, command in self.chosen.items() if at > slot}
    chosen = tuple(sorted(self.chosen.items()))
    self.storage.save(accepted=self.votes_from(0), chosen=chosen)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 8.10</summary>
#
# - If nothing is removed, you need not save.
#
# </details>

# %% check=8.10
check("8.10")

# %% hints=8.10
# - Both dicts lose the same slots. Which slots remain?
# - Rebuild each dict from the slots above `slot`, then save the two together.
# - Use `self.chosen = {at: command for at, command in self.chosen.items() if at > slot}`, and the same for `self.accepted`. Then call `self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())))`.

# %% [markdown]
# What does a change of leader do to garbage collection? We try it with your replica as n1.

# %% predict
predict("8.10",
        "All five replicas hold slots 1 to 7. n5 applies slot 6 and "
        "crashes, and the others apply slot 7. Then n1 becomes the new "
        "leader. Which slots does it discard while n5 is down?",
        key="discard_after_election",
        options={"none": "none",
                 "some": "slots 1 to 6",
                 "all": "slots 1 to 7"})

# %% run
with your_code():
    n1 = standalone(Replica, "n1", ["n2", "n3", "n4", "n5"], applied=7,
                    chosen=tuple((slot, NO_OP) for slot in range(1, 8)))
    n1.fire("election")
    for peer in ("n2", "n3"):
        n1.deliver(peer, PromiseAll((1, "n1"), ()))
    for peer in ("n2", "n3", "n4"):
        n1.deliver(peer, HeartbeatReply((1, "n1"), 7))
    heartbeat = n1.fire("heartbeat")[-1]
    kept = sorted(dict(n1.observe()["chosen"]))
    display(reveal("discard_after_election",
                   "none" if 1 in kept else "some" if kept else "all",
                   f"n1 sends {heartbeat} and keeps the slots {kept}."))

# %% claim solved
assert (heartbeat.forget, kept) == (0, [1, 2, 3, 4, 5, 6, 7])

# %% claim solved
# The scripted figure above shows the same messages as the real implementation.
n1 = standalone(Replica, "n1", ["n2", "n3"])
n1.fire("election")
for event in scripted.trace.of_kind("deliver"):
    if event.node == "n1":
        n1.deliver(event.peer, event.data)
drawn = [(e.peer, e.data) for e in scripted.trace.of_kind("send") if e.node == "n1"]
assert drawn == [(to, m) for to, m in n1.sent if not isinstance(m, Heartbeat)]

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Discarding slots 1 to 6 would be safe, but n1 cannot know that: it has had no reply from n5 since it became leader.
#
# </details>

# %% [markdown]
# ## 7. Flexible quorums
# The safety argument uses majorities in only one way: every phase 1 quorum intersects every phase 2 quorum.
# Two quorums of the *same* phase need not intersect.
# This observation is called **Flexible Paxos** (Howard, Malkhi and Spiegelman 2016).
#
# Phase 2 runs for every command, and phase 1 runs only when the leader changes.
# So it can pay to use a small phase 2 quorum and a large phase 1 quorum.
# The class `Flexible` always uses a phase 2 quorum of two, so a chosen command survives the loss of one disk.

# %% run
show_source(Flexible)

# %% predict
predict("8.11", "With six acceptors and a phase 2 quorum of three, what is "
        "the smallest safe phase 1 quorum?", key="phase1_size",
        options=["3", "4", "5", "6"])

# %% [markdown]
# ### Exercise 8.11: check a pair of quorum sizes

# %% exercise=8.11
@exercise("8.11", into=Flexible)                # about 1 line
def is_safe(self, phase1: int, phase2: int) -> bool:
    """Return whether quorums of these two sizes always intersect.

    - Return True if and only if every set of `phase1` replicas shares a member
      with every set of `phase2` replicas.
    - Both sizes are between 1 and the number of replicas,
      `len(self.everyone)`.
    """
    # STUB: how large can disjoint sets be?
    # BEGIN SOLUTION
    return phase1 + phase2 > len(self.everyone)
    # END SOLUTION

# %% check=8.11
check("8.11")

# %% hints=8.11
# - If two sets of replicas are disjoint, what do you know about the sum of their sizes?
# - The sets must intersect if and only if their sizes add up to more than the number of replicas, like R + W > N in lab 05.
# - Return `phase1 + phase2 > len(self.everyone)`.

# %% [markdown]
# `Flexible` uses your `is_safe` to list all safe pairs of sizes, so we can look up the answer to the prediction.

# %% run
with your_code():
    n1 = standalone(Flexible, "n1", ["n2", "n3", "n4", "n5", "n6"])
    sizes = [
        phase1 for phase1, phase2 in n1.observe()["safe_pairs"] if phase2 == 3]
    display(
        reveal("phase1_size", str(min(sizes)), f"The safe sizes are {sizes}."))

# %% claim solved
assert sizes == [4, 5, 6]

# %% [markdown]
# ## 8. All together
# The rules of the whole replica, including the given code, are in [the notes on Multi-Paxos](../notes/08_paxos.md#Multi-Paxos).
#
# This check searches for a schedule in which your replicas disagree or lose a chosen command.
# It then runs them with repeated leader crashes, changing partitions and lost messages, and verifies that the log is garbage-collected.
# It tests both the clients' histories and the command in each slot, and takes about ten seconds.

# %% check=8.L
check("8.L")

# %% claim solved
assert "search incomplete" in output

# %% [markdown]
# Multi-Paxos has far too many states for a complete search like the one in part a.
# The model checker is steered towards dangerous situations, such as a leader change just after a command is chosen, and explores a limited number of states from there.
# "Search incomplete" means that it found no violation before it reached that limit, which is evidence but not a proof.
#
# ### A leader crash
# One client sells thirty tickets, and reads the list after every third sale.
# Each sale appends the number of its operation, so the multiples of 4, which are the reads, do not appear in the list.
# The leader crashes after 450 ms and restarts later.

# %% run
def leader(run):
    """Return a replica that currently considers itself the leader, or n1."""
    roles = {id: run.observe(id).get("role") for id in run.system.node_ids}
    leaders = [
        id for id, role in roles.items() if role and role.value == "leader"]
    return leaders[0] if leaders else "n1"

def crash_leader(run):
    run.run(400)  # long enough to elect a leader
    first = leader(run)
    run.at(450, run.crash, first).at(1_200, run.restart, first)

work = {"c1": [("get", "sold") if n % 4 == 0 else ("append", "sold", f"{n} ")
               for n in range(1, 41)]}
run = simulate(Replica, client=LogClient, workload=work, script=crash_leader,
               seed=4, delay_ms=(5, 5), until_ms=2_500)
history_figure(run, check_linearizable(run.history, KeyValue()), to_scale=True,
               title="Thirty sales, with a leader crash")

# %% [markdown]
# Two operations are much slower than the rest.
# The first one waits for the initial election.
# The other is in progress when the leader crashes: a follower must time out and complete phase 1, and the client must retry.
# The history is linearizable, and every replica has each of the thirty sales exactly once.

# %% claim solved
slow = [op for op in run.history if op.returned_us - op.invoked_us > 100_000]
assert len(slow) == 2 and slow[0] is run.history.operations[0]
assert slow[1].invoked_us <= 450_000 < slow[1].returned_us
assert check_linearizable(run.history, KeyValue())
sold = "".join(f"{n} " for n in range(1, 41) if n % 4)
assert all(dict(run.observe(id)["data"]) == {"sold": sold} for id in ("n1", "n2", "n3"))

# %% run
for id in ("n1", "n2", "n3"):
    print(id, dict(run.observe(id).get("data", ())).get("sold"))

# %% [markdown]
# ## 9. Break it
# What if a new leader skips recovery?
# This one collects promises but ignores their votes, and continues after the last slot that it has applied itself.

# %% run
class NoRecovery(Replica):
    """Ignores the votes that the promises report."""

    def recover(self):
        self.next_slot = self.applied + 1

def lagging_successor(run):
    run.run(400)
    old = leader(run)
    successor = next(id for id in run.system.node_ids if id != old)
    run.cut(old, successor)
    for ms in range(400, 800):  # until the successor times out
        if run.run(ms).observe(successor).get("role") is not Role.FOLLOWER:
            break
    run.crash(old)

# %% [markdown]
# The scenario is like the one in section 1.
# One follower stops receiving messages from the leader, so it misses some commands and times out. At that moment, the leader crashes.

# %% predict
predict("8.L", "The client reads the list after every third append. Does it "
        "notice a problem?", key="no_recovery",
        options={"no": "no, all sales are there",
                 "missing": "yes, sales disappear",
                 "stuck": "it gets no more responses"})

# %% run
run = simulate(NoRecovery, client=LogClient, workload=work,
               script=lagging_successor, seed=1, delay_ms=(5, 5),
               until_ms=2_500)

# %% chart
print("linearizability:", check_linearizable(run.history, KeyValue()).verdict)
reads = [op for op in run.history if op.f == "get" and op.outcome == "ok"]
for op in reads[:5]:
    print(f"{op.invoked_us / 1000:5.0f} ms  get returns {op.result!r}")
appended = {op.value.strip() for op in run.history if op.f == "append"}
missing = (sorted(appended - set(reads[-1].result.split()), key=int)
           if reads else [])
reveal("no_recovery",
       "stuck" if len(reads) < 10 else "missing" if missing else "no",
       f"Acknowledged sales that are missing from the last read: {missing}.")

# %% [markdown]
# Sale 7 appears in the third read and is gone in the fourth, so the history is not linearizable.
# Now compare the two surviving replicas.

# %% claim solved
assert "7" in reads[2].result.split() and "7" not in reads[3].result.split()
assert "7" in missing and "linearizability: violation" in output

# %% run
sold = {
    id: dict(run.observe(id).get("data", ())).get("sold")
    for id in run.system.node_ids if run.is_up(id)}
for id in sold:
    print(id, sold[id])

# %% [markdown]
# The replicas have diverged, and each is missing different sales.
# The new leader, n2, reused slots that were already chosen, while n3 had applied the original commands in those slots.
# A client that only appends would never notice, which is why the checks compare the slots as well as the responses.

# %% claim solved
at_n2, at_n3 = (set(sold[id].split()) for id in ("n2", "n3"))
assert at_n2 - at_n3 and at_n3 - at_n2 and leader(run) == "n2" and not run.is_up("n1")

# %% [markdown]
# ## 10. On real processes
# In this tour, five processes run your `Replica`, and you kill some of them with SIGKILL.
# Watch the votes when the leader dies in the middle of a sale.

# %% cluster recorded=recovery_tour
from tours import recovery
tour = await recovery.start()
tour

# %% claim solved
assert tour.passed, tour
assert ELECTION_MS == (150, 300) and HEARTBEAT_MS == 40

# %% [markdown]
# A new leader cannot tell whether a vote that it finds was part of a majority, so it proposes the command again.
# A request without a reply can therefore still take effect later.

# %% [markdown]
# ## 11. Latency and message cost
# What does a small phase 2 quorum gain?
# We run five replicas, and slow down the links of more and more followers to a delay of 60 to 80 ms.
# `Replica` waits for a majority in phase 2, and `Flexible` waits for two votes.

# %% predict
predict("8.11", "Three of the four followers are slow. Which leader has to "
        "wait for a slow follower?", key="slow_peers",
        options={"both": "both",
                 "majority": "only the one with majority quorums",
                 "flexible": "only the one with flexible quorums",
                 "neither": "neither"})

# %% chart
puts = {"c1": [("put", "seat", f"{n}") for n in range(60)]}

def with_slow_followers(replica, slow, seed):
    def slow_down(run):
        run.run(400)
        first = leader(run)
        for id in [id for id in run.system.node_ids if id != first][:slow]:
            run.slow(id, (60, 80))
    return simulate(replica, 5, client=LogClient, workload=puts,
                    script=slow_down, seed=seed, delay_ms=(2, 4),
                    until_ms=1_000)

# %% chart
from itertools import product
from demos import command_latency

replicas = {"majority": Replica, "flexible": Flexible}
rows = []
for quorums, slow, seed in product(replicas, range(5), range(3)):
    run = with_slow_followers(replicas[quorums], slow, seed)
    result = command_latency(run, len(puts["c1"]), after_ms=400,
                             until_ms=10_000)
    rows.append({"slow followers": slow, "quorums": quorums, **result})
charts.sweep(rows, "slow followers", "latency (ms)", by="quorums",
             title="Mean latency of a command")

# %% [markdown]
# The table lists the same latencies, and how many of the 60 commands completed within ten seconds.
# Time spent waiting for a command that never completes counts toward the latency.

# %% run
import pandas as pd

groups = pd.DataFrame(rows).groupby(["slow followers", "quorums"])
medians = groups["latency (ms)"].median().unstack()
display(groups.median().unstack().round(1))
waits = [quorums for quorums in medians if medians[quorums][3] > 60]
display(reveal(
    "slow_peers",
    "both" if len(waits) == 2 else waits[0] if waits else "neither"))

# %% [markdown]
# Latency stays at about 12 ms as long as the leader can form a phase 2 quorum from fast replicas.
# Majority quorums tolerate two slow followers, and flexible quorums tolerate three.
#
# The cost appears when the leader fails.
# `Flexible` needs four of the five replicas for phase 1.
# An established leader keeps working with three replicas down, but no new leader can be elected with two down.
#
# Finally, how many messages does a command take without faults?

# %% claim solved
assert waits == ["majority"] and {row["completed"] for row in rows} == {60}
for quorums, tolerated in (("majority", 2), ("flexible", 3)):
    assert all(10 < ms < 14 if slow <= tolerated else ms > 120 for slow, ms in medians[quorums].items())

# %% run
stable = simulate(Replica, 5, client=LogClient, workload=puts, seed=1,
                  delay_ms=(2, 4), until_ms=1_300)
charts.message_counts(stable,
                      title="Messages per command with a stable leader")

# %% [markdown]
# Each command takes one `AcceptSlot`, one `AcceptedSlot` and one `Chosen` message for each of the four followers, plus occasional retransmissions.
# The leader replies to the client after a single round trip to a majority.
# The few phase 1 messages and `Nack`s come from the initial election, and heartbeats add a constant rate of messages, whatever the load.

# %% claim solved
kinds = [type(event.data) for event in stable.trace.of_kind("send")]
each = {kind: kinds.count(kind) / len(stable.history) for kind in set(kinds)}
assert all(4 <= each[kind] < 5.5 for kind in (AcceptSlot, AcceptedSlot, Chosen))
assert each[PrepareAll] + each[PromiseAll] < 0.3

# %% [markdown]
# ## 12. Summary
# State-machine replication reduces a fault-tolerant service to consensus on a log of commands.
# In Multi-Paxos, a leader runs phase 1 once for all slots, and then needs one round trip per command until it is preempted.
# A new leader first proposes again every command that may have been chosen, and fills the gaps with no-ops.
# Replicas apply commands in slot order, and discard a slot once all of them have applied it.
#
# | term | meaning |
# |---|---|
# | state-machine replication | Replicas of a deterministic service apply the same commands in the same order. |
# | slot | A position in the log, decided by one instance of Paxos. |
# | stable leader | A leader that is not preempted, and so does not repeat phase 1. |
# | no-op | A command with no effect, which fills a gap so that later slots can be applied. |
# | Flexible Paxos | Quorums may have any sizes, as long as those of phase 1 intersect those of phase 2. |

# %% [markdown]
# ### Questions
# 1. A leader proposes commands in slots 8 and 9, and crashes when only slot 9 is chosen. What can the next leader put in slot 8?
# 2. Why can a leader not simply answer a `get` from its own copy of the store?
# 3. A client retries, and its command is chosen in both slot 5 and slot 8. Why is that harmless?
# 4. With ten replicas and a phase 2 quorum of three, how many replicas can fail without stopping a stable leader? How many without preventing an election?
# 5. Raft has no step like exercise 8.6. Why does it not need one?
#
# <details><summary>Answers</summary>
#
# 1. The original command, if one of its promises reports a vote for it, and otherwise a no-op. Without a reported vote, a new command would be safe too, but our leader fills the gap before it accepts requests.
# 2. It may have been preempted without knowing it, and a new leader may have completed later writes, so the read could be stale. Here, reads go through the log. Lab 10 shows cheaper ways.
# 3. A replica uses the client's request number to execute each request only once. All replicas have the same log, so they all execute it in slot 5 and skip it in slot 8.
# 4. Seven can fail, as long as the leader is among the remaining three. An election needs eight promises, so it tolerates only two failures.
# 5. Raft elects only a candidate whose log already contains every committed entry, so a new leader has nothing to collect. In return, not every replica is eligible to lead.
#
# </details>
#
# ### In production
# - Chandra, Griesemer and Redstone (2007) replaced Chubby's database with one built on Paxos. They describe what a real system needs beyond the algorithm, including snapshots, membership changes and handling of disk corruption.
# - Spanner runs one Paxos log for each shard, with long-lived leaders that hold leases.
# - Facebook built LogDevice on flexible quorums, to keep steady-state replication fast. Its public repository was archived in 2022.
#
# ### Going further
# - 3 h: in lab 29, write a whole consensus protocol from its specification, with your own messages.
# - 15 min: in section 11, crash two followers permanently, and then crash the leader. What happens with each kind of quorum? What if you crash only one follower before the leader?
# - 1 h: forwarding adds a message delay. Make a follower redirect the client to the leader instead. What must the client do if the redirect is out of date?
# - An evening: add batching. Have the leader put all requests that arrive within 5 ms into one slot, and measure the effect on message count and latency.
#
# ### Reading
# - Lamport, *Paxos Made Simple* (2001), section 3, for Multi-Paxos.
# - Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach* (1990).
# - van Renesse and Altinbuken, *Paxos Made Moderately Complex* (2015), for a complete implementation.
# - Howard, Malkhi and Spiegelman, *Flexible Paxos: Quorum Intersection Revisited* (2016), sections 1 to 3.
# - Chandra, Griesemer and Redstone, *Paxos Made Live* (2007), for the engineering.
#
# #### Reading guide
# Lamport, *Paxos Made Simple* (2001).
# Read sections 2 and 3 (about 45 minutes), and work through the steps from P1 to P2c with a pencil.
# Skip only the introduction.
#
# 1. Section 2.2 strengthens P2 to P2a, then to P2b, and then to P2c. Give a run with three acceptors that shows why P1 and P2a force the step to P2b. Which parts of exercises 8.1 to 8.3 maintain P2c, and why is a report of past acceptances not enough?
# 2. Section 2.3 describes three ways to inform learners. With five acceptors and five separate learners, how many messages do the first two take? Which does our Multi-Paxos use? If its leader crashes just after a command is chosen, why may asking the surviving acceptors not reveal whether it was, and what does the paper suggest?
# 3. Apply exercise 8.6 to the example in section 3, in which the new leader knows commands 1 to 134, 138 and 139. What does it propose in each slot, and which slot does the next client command get? How can such a gap arise, and what are the paper's two uses for the parameter α?
#
# In Multi-Paxos, any replica can become leader and then recover the log. Raft instead elects a leader that already has it.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("08")
