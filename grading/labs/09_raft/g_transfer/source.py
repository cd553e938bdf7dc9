# %% part=transfer

# %% [markdown]
# # Lab 09g: Raft leadership transfer
# > Tonight, the head office wants to replace a disk in one of the shop's machines. That machine happens to be in charge. Do the tills have to stop while the others notice that it is gone?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | parts a to c |
# | You will be able to | move leadership to a chosen node; measure the resulting pause; explain why the chosen node must still win an election |
# | Notes | The notes on leadership transfer state all the rules. Try exercise 9.21 before you read them. |

# %% setup
from labkit import History, check, exercise, hint, predict, replay, reveal
from labkit import show_source, simulate, spacetime, start_cluster, use_answers
from labkit import hand_in
from labkit.figures import availability, sweep
from given import *

use_answers("9.1", "9.2", "9.3", "9.4", "9.5", "9.6", "9.7", "9.8", "9.9",
            "9.10", "9.11")

# %% [markdown]
# ## 1. The cost of stopping the leader
# The head office is an **administrator** doing planned maintenance on the leader.
# Operators also move leaders to balance load, or to bring a leader closer to its clients.
#
# The simplest method is to stop the leader and let Raft treat that as a crash.
# In the next cell, four clients submit commands continuously, and we stop the leader at 800 ms.

# %% predict
predict("9.20", "For how long does no client get a reply?",
        key="pause_after_stop",
        options={"short": "under 50 ms",
                 "timeout": "a few hundred ms",
                 "long": "a second or more"})

# %% run
def stop_leader(run):
    leader = lambda: next((id for id in run.system.node_ids
                           if run.observe(id)["role"] is Role.LEADER), "n1")
    run.at(800, lambda: run.crash(leader()))

clients = {f"till{c}": [("submit", None, f"{c}.{n}") for n in range(400)]
           for c in range(1, 5)}
runs = [simulate(DurableRaft, nodes=5, client=ShopClient, workload=clients,
                 seed=seed, script=stop_leader) for seed in range(5)]
pauses = [round(longest_gap(run, 600)) for run in runs]
reveal("pause_after_stop",
       "short" if max(pauses) < 50 else
       "timeout" if max(pauses) < 1_000 else "long",
       f"In five runs, the pause lasts {min(pauses)} to {max(pauses)} ms.")

# %% [markdown]
# Nothing is lost, but the service is unavailable for about 300 ms, or longer if the election is slow.
# The followers must wait for an election timeout, and the clients must wait for their own timeout of 300 ms before they try another node.
# For a planned change, neither wait is necessary.

# %% claim solved
assert all(290 < pause < 350 for pause in pauses) and not any(run.violation for run in runs)
assert PATIENCE_MS == 300

# %% [markdown]
# ## 2. The transfer protocol
# In a **leadership transfer**, the leader hands over to a **target** in three steps.
#
# 1. It stops accepting client commands.
# 2. It brings the target's log fully up to date, using ordinary replication.
# 3. It sends the target **TimeoutNow**, which makes the target start an election immediately.

# %% run
from diagram_notes import CLIENT_FIRST, handover, no_heartbeats
from examples import elections, recorded_result, recorded_run, sent

transfer = recorded_run("transfer")
spacetime(transfer,
          title="From n1 to n2 (recorded run of the reference solution)",
          notes=handover, show=no_heartbeats, nodes=CLIENT_FIRST)

# %% claim
assert "wins term 2" in output

# %% [markdown]
# The administrator, c1, sends TransferLeadership to every node, and only the leader acts on it.
# n2 is already up to date, so n1 sends TimeoutNow at once, and n2 wins an ordinary election.

# %% claim
assert [(e.node, e.peer) for e in sent(transfer, TimeoutNow)] == [("n1", "n2")]
assert len(sent(transfer, TransferLeadership)) == 3 and [e.node for e in elections(transfer)] == ["n2"]

# %% run
show_source(TransferLeadership, TimeoutNow,
            TransferRaft.on_transfer_leadership, TransferRaft.on_submit)

# %% [markdown]
# `TransferRaft` extends `DurableRaft` with `transfer_to`, the target of the current transfer or None.
# While it is set, the leader redirects clients to the target.
# In the code and in the runs below, the administrator is called `office`.
# You will write two methods for the old leader and one for the target.

# %% [markdown]
# ## 3. Starting a transfer
# The target may have crashed, and the leader must not reject commands forever.
# It therefore sets a timer, and aborts the transfer if it has not finished within the maximum election timeout, `ELECTION_MS[1]` (300 ms).
#
# A repeated request for the same target must not reset that timer.
# Otherwise, an administrator who retried every 200 ms would keep a 300 ms timer from ever firing.

# %% [markdown]
# ### Exercise 9.20: start a transfer

# %% exercise=9.20
@exercise("9.20", into=TransferRaft)            # about 7 lines
def start_transfer(self, target: NodeId) -> None:
    """Handle a request to transfer leadership from this node to `target`.

    - If `target` is a peer other than the current target, store it in
      `self.transfer_to`, and set or reset the timer "transfer" to
      ELECTION_MS[1] ms.
    - If `target` is already the current target, change nothing, not even the
      timer.
    - If `target` is this node, abort any transfer: `self.transfer_to` becomes
      None, and the timer is no longer needed. This node remains the leader.
    - Ignore any other target. Do not send anything.

    Use `self.peers`, `self.set_timer(name, ms)` and `self.cancel_timer(name)`.
    """
    # STUB: handle the four cases
    # BEGIN SOLUTION
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])
    # END SOLUTION

# %% check=9.20
check("9.20")

# %% hints=9.20
# - Only two of the four cases need any code. Which two?
# - The target can be any string, such as the id of a client or of an unknown node, so test `target in self.peers`.
# - `if target == self.id:` clear the target and cancel the timer. `elif target in self.peers and target != self.transfer_to:` store the target and call `self.set_timer("transfer", ELECTION_MS[1])`.

# %% [markdown]
# ## 4. Waiting for the target to catch up
# Why not send TimeoutNow right away?
# If the target lacks some entries, the election restriction may make it lose.
# That would be safe, but its higher term would still depose the leader, and the cluster would wait for an election timeout after all.
#
# The leader cannot see the target's log, so it must decide from its own state when the moment has come.

# %% [markdown]
# ### Exercise 9.21: send TimeoutNow
#
# **A case to think through.** A new leader has 9 entries, of which 7 are committed. For the target, `next_index` is 10 and `match_index` is 0.
# Which entries is the target certain to have? If it has exactly the committed ones, would the leader vote for it?

# %% exercise=9.21
@exercise("9.21", into=TransferRaft)            # about 3 lines
def hand_over(self) -> None:
    """Ask `self.transfer_to` to start an election when it is ready to win.

    During a transfer, this method is called after the administrator's request,
    every heartbeat and every reply from the target. Any message may be lost.

    - No futile election: TimeoutNow is sent only when this leader is certain
      that the target's log would win the leader's own vote.
    - Progress: from then on, each call is one more attempt to make the target
      start its election.
    - Availability: if the target never reacts, this node stays the leader, and
      the transfer is aborted at its original deadline.

    A TimeoutNow carries the sender's term and id. Leave all other messages,
    and all changes of state, to the given code. You may read the attributes of
    parts a and b.
    """
    # STUB: what does the leader know for sure?
    # BEGIN SOLUTION
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))
    # END SOLUTION

# %% check=9.21
check("9.21")

# %% hints=9.21
# - Which of `next_index`, `match_index` and `commit_index` proves something about this particular follower? How much of the log does it need?
# - The target needs the whole log, including uncommitted entries. `next_index` is only an optimistic guess, and `commit_index` describes some majority, which need not include the target.
# - If the target's match index has reached the last index of this log, send it a TimeoutNow. Do so on every call, and leave the role, the target and the timers alone.

# %% [markdown]
# The leader waits until the target's match index reaches the end of its log, because voters compare whole logs, including uncommitted entries.
# [The notes on leadership transfer](../notes/09_raft.md#Leadership-transfer) state the whole protocol.

# %% [markdown]
# ## 5. The target takes over
# The target has a complete log and the leader's approval.
# But the election timers of the other nodes are still running.

# %% predict
predict("9.22",
        "The leader n1 sends TimeoutNow to n2 just as n3 times out. All "
        "three logs are equal, and n3's RequestVote reaches n1 first. Who "
        "gets n1's vote?",
        key="race_with_target",
        options={"n2": "n2, its chosen target",
                 "n3": "n3",
                 "nobody": "nobody"})

# %% run
reveal("race_with_target", *recorded_result("race_with_target"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The target has no special claim to the next term, so n3 wins it.
# Had the target skipped the election and declared itself leader, that term would have two.
# Election Safety holds only if every leader is elected, so TimeoutNow does nothing more than fire the election timer early.
#
# </details>
#
# ### Exercise 9.22: handle TimeoutNow

# %% claim
assert recorded_result("race_with_target")[0] == "n3"

# %% exercise=9.22
@exercise("9.22", into=TransferRaft)            # about 2 lines
def on_timeout_now(self, request: TimeoutNow) -> None:
    """Handle the leader's request to start an election immediately.

    - If `request.term` is the current term, act as if the election timer had
      fired.
    - Ignore a request from an older term.

    `request.term` is never newer than the current term, because the node
    adopts a newer term before this is called.
    """
    # STUB: check the term first
    # BEGIN SOLUTION
    if request.term == self.current_term:
        self.stand_for_election()
    # END SOLUTION

# %% check=9.22
check("9.22")

# %% hints=9.22
# - Your answer to exercise 9.2 does most of the work.
# - A duplicate TimeoutNow can arrive after the target has become leader of a higher term. It must not start another election.
# - Write `if request.term == self.current_term: self.stand_for_election()`.

# %% [markdown]
# ### A transfer, message by message
# Here are your nodes in an idle cluster.
# The administrator, `office`, retries once a second, and we block its messages until a leader has been elected.

# %% run
def connect_office_later(run):
    run.at(0, lambda: [run.network.cut("office", id)
                       for id in run.system.node_ids])
    run.at(600, run.heal)

office = {"office": [("transfer", None, "n2")]}
run = simulate(TransferRaft, nodes=3, client=TransferClient, workload=office,
               seed=3, script=connect_office_later, until_ms=1_500)

# %% chart
kinds = TransferLeadership, TimeoutNow, RequestVote, RequestVoteReply
for event in run.trace.of_kind("send"):
    if isinstance(event.data, kinds) and event.time_us > 600_000:
        name = type(event.data).__name__
        print(f"{event.time_us / 1000:7.1f} ms  "
              f"{event.node} to {event.peer}: {name}")

# %% [markdown]
# Once the target is up to date, the transfer takes three message delays: TimeoutNow, RequestVote and its reply.

# %% claim solved
assert [e.node for e in elections(run.trace)] == ["n1", "n2"]
assert 0 < elections(run.trace)[1].time_us - sent(run.trace, TimeoutNow)[0].time_us <= 30_000

# %% [markdown]
# ## 6. Testing transfers
# Check 9.T tries targets that are up to date, lagging, crashed or unknown, as well as the leader itself.
# Clients submit commands throughout, and administrators change their minds.
# The names in parentheses are those of the corresponding tests in TinyKV.

# %% check=9.T
check("9.T")

# %% [markdown]
# ## 7. Break it: accepting commands during a transfer
# Does the leader really have to stop accepting commands?

# %% run
class KeepsAccepting(TransferRaft):
    """Accepts client commands during a transfer."""

    on_submit = DurableRaft.on_submit

# %% [markdown]
# This cannot violate safety, since the rules for voting and committing are unchanged.
# To see the effect on liveness, we time a transfer under load from twelve clients, on links with a delay of 10 to 20 ms.

# %% predict
predict("9.T",
        "Compared with your class, how many times as long does a transfer "
        "take with KeepsAccepting?",
        key="transfer_slowdown",
        options={"same": "less than 2",
                 "longer": "2 to 10",
                 "much_longer": "more than 10"})

# %% chart
from measurements import transfer_time_ms

times = {node: [transfer_time_ms(node, seed) for seed in range(5)]
         for node in (TransferRaft, KeepsAccepting)}
for node, results in times.items():
    cells = [f"{ms:.0f} ms" if ms < 2_000 else "unfinished" for ms in results]
    print(f"{node.__name__:15}", *(f"{cell:>11}" for cell in cells))
yours, theirs = (sorted(results)[2] for results in times.values())
reveal("transfer_slowdown",
       "much_longer" if theirs > 10 * yours else
       "longer" if theirs >= 2 * yours else "same")

# %% [markdown]
# Each column is one seed, and "unfinished" means that two requests, a second apart, both failed.
# Your class finishes on the first request, in a few message delays.
# With `KeepsAccepting`, there is almost always a new entry in flight, so the target rarely catches up before the transfer is aborted.
# A transfer succeeds only if the load happens to pause.

# %% claim solved
assert all(0 < ms < 150 for ms in times[TransferRaft])
assert theirs > 10 * yours and "unfinished" in output

# %% [markdown]
# ## 8. On real processes
# Four clients submit commands to five processes.
# Once the first commands have succeeded, the administrator transfers leadership to n2, and then to n4.
# It waits for one transfer before it asks for the next, because two overlapping requests could keep undoing each other.

# %% predict
predict("9.T", "How do the transfers affect the clients?",
        key="pause_on_processes",
        options={"none": "no pause is longer than 50 ms",
                 "short": "the longest pause is 50 to 300 ms",
                 "long": "a pause of 300 ms or more, as after a crash"})

# %% cluster recorded=handed_over
work = {f"till{c}": [("submit", None, f"{c}.{n}") for n in range(1, 41)]
        for c in (1, 2, 3, 4)}
moves = {"office": [("transfer", None, "n2"), ("transfer", None, "n4")]}
cluster = start_cluster(TransferRaft, nodes=5, client=TransferClient,
                        workload=work | moves, gap_ms=40, delay_ms=(1, 10),
                        recorded="handed_over")
cluster.partition(("office",), (*cluster.system.node_ids, *work))
done = lambda: [op for op in cluster.history
                if op.f == "submit" and op.outcome == "ok"]
await cluster.until(lambda: len(done()) >= 4)
cluster.heal("office")
await cluster.until(lambda: cluster.finished, timeout_s=90)
cluster.close()

# %% [markdown]
# The next cells list the elections, find the longest pause, and chart the share of commands that succeed within 100 ms.
# If n2 happens to win the first election, the first transfer has nothing to do.

# %% run
for event in elections(cluster.trace):
    (_, term), winner = event.data
    print(f"{event.time_us / 1000:6,.0f} ms: {winner} wins term {term}")
first_ms = min((op.returned_us for op in done()), default=0) / 1000
pause_ms = longest_gap(cluster, first_ms)
display(reveal(
    "pause_on_processes",
    "none" if pause_ms <= 50 else "short" if pause_ms < 300 else "long",
    f"In {len(done())} replies, the longest pause was {pause_ms:,.0f} ms."))

# %% claim solved
assert len(done()) == 160 and cluster.violation is None
assert {"n2", "n4"} <= {event.node for event in elections(cluster.trace)}
first, second = (op for op in cluster.history if op.f == "transfer")
assert first.returned_us <= second.invoked_us

# %% run
availability(History([op for op in cluster.history if op.f == "submit"]),
             within_ms=100)

# %% [markdown]
# Availability is zero until the first election ends.
# After that, on an otherwise idle machine, a transfer causes at most a brief dip.
# A redirected client retries at the target after 20 ms, so it never waits for a timeout.
# The old leader still replies to the commands that it had accepted, once it learns that they are committed.

# %% [markdown]
# ## 9. Measure: transfer or stop?
# We compare the longest pause that clients see with each method, as the network gets slower.

# %% chart
from itertools import product
from measurements import transfer_under_load

records = []
for method, delay_ms, seed in product(("transfer", "stop the leader"),
                                      (5, 20, 40), range(5)):
    if method == "transfer":
        run = transfer_under_load(TransferRaft, seed, (1, delay_ms)).run(1_900)
    else:
        run = simulate(TransferRaft, nodes=5, client=TransferClient,
                       workload=clients, seed=seed, script=stop_leader,
                       delay_ms=(1, delay_ms), until_ms=1_900)
    records.append({"method": method, "maximum delay (ms)": delay_ms,
                    "pause (ms)": longest_gap(run, 650)})
sweep(records, "maximum delay (ms)", "pause (ms)", by="method",
      title="Unavailability during a change of leader")

# %% chart
import pandas as pd

medians = pd.DataFrame(records).pivot_table(
    index="maximum delay (ms)", columns="method", values="pause (ms)",
    aggfunc="median")
medians.round()

# %% [markdown]
# A transfer costs a few message delays, so its pause grows with the network delay.
# Stopping the leader costs at least a timeout, however fast the network is.
# This is why operators move leadership away from a node before they restart it.

# %% claim solved
assert medians["transfer"].is_monotonic_increasing and medians["transfer"].max() < 150
assert medians["stop the leader"].min() > 300

# %% [markdown]
# ## 10. Summary
# To transfer leadership, the leader stops accepting commands, brings the target up to date, and sends it TimeoutNow.
# The target then runs an ordinary election, so all of Raft's safety properties still hold.
# If the transfer does not finish within an election timeout, the leader aborts it and resumes.
#
# | concept | meaning |
# |---|---|
# | leadership transfer | A planned change of leader. |
# | target | The node that should become the next leader. |
# | TimeoutNow | A request to start an election immediately. |
#
# ### Questions
# 1. The leader sends TimeoutNow to n2, and n3's election timer fires at the same moment. What are the possible outcomes?
# 2. Why does the old leader not step down as soon as it has sent TimeoutNow?
# 3. With Pre-Vote (part e), followers reject a would-be candidate while they hear from a leader. What must change for transfers to work?
# 4. The leader aborts a transfer and accepts new commands. Then its delayed TimeoutNow arrives. What happens?
#
# <details><summary>Answers</summary>
#
# 1. n2 or n3 wins the next term, or the vote splits and somebody wins a later term. No term can have two leaders.
# 2. The message may be lost, which would leave the cluster without a leader. The old leader steps down as usual, when it sees the higher term.
# 3. The target must skip the Pre-Vote phase. If followers also ignore RequestVote while they hear from a leader, its requests need a flag that overrides this (dissertation, section 4.2.3).
# 4. The target starts an election, which deposes the leader. It wins if its log is at least as up-to-date as those of a majority, and otherwise another election follows. This hurts availability but not safety.
#
# </details>
#
# ### In production
# - etcd offers `etcdctl move-leader`, and a leader that shuts down gracefully transfers leadership first.
# - CockroachDB and TiKV move leaders continually to balance load. TiKV's *evict-leader* scheduler drains a node before maintenance.
# - MongoDB's `replSetStepDown` waits for a secondary to catch up, and then asks it to start an election.
#
# ### Going further
# - 15 min: let the leader choose a target when the request names none. Which follower should it pick?
# - 1 h: on the real cluster, make the leader transfer leadership when it receives SIGTERM.
# - An evening: keep accepting commands until the target has nearly caught up. How short can you make the pause?
#
# ### Reading
# - Ongaro's dissertation (2014), sections 3.10 and 4.2.3, and chapter 9 for how long elections take.
#
# This completes your Raft implementation.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("09")
