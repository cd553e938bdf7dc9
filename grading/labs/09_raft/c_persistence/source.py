# %% part=persistence

# %% [markdown]
# # Lab 09c: Raft persistence and crash recovery
# > Somebody needs a power outlet for the vacuum cleaner, and unplugs the shop's server rack. A moment later, the power is back and every machine restarts. What must each one still know?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | parts a and b; crash recovery (lab 01) |
# | You will be able to | explain why each of Raft's variables is persistent or volatile; decide what must be on disk before a message is sent; measure the cost of durability |
# | Notes | The notes on persistence state all the rules. Try exercise 9.11 before you read them. |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import compare_replicas, panel, simulate, spacetime
from labkit import start_cluster, use_answers
from labkit import hand_in
from labkit.figures import availability, log_table, sweep
from given import *

use_answers("9.1", "9.2", "9.3", "9.4", "9.5", "9.6", "9.7", "9.8", "9.9")

# %% [markdown]
# ## 1. A log in memory is not enough
# A power cut is a **correlated failure**: all nodes crash at once, and each keeps only what it wrote to **stable storage**.
# Your nodes from part b persist their term and their vote, but not their log.
#
# In this run, one client submits twelve commands to three nodes.
# All three crash at 400 ms and restart 100 ms later.

# %% predict
predict("9.10", "Which log index does the first command after the outage get?",
        key="index_after_outage",
        options={"first": "1",
                 "next": "the one after the last acknowledged command",
                 "none": "none"})

# %% run
def power_cut(run):
    for id in run.system.node_ids:
        run.at(400, run.crash, id).at(500, run.restart, id)

tea = {"till": [("submit", None, f"tea {n}") for n in range(1, 13)]}
run = simulate(LogRaft, nodes=3, client=ShopClient, workload=tea, seed=4,
               script=power_cut, until_ms=3_000)

# %% chart
acknowledged = {op.result: op.value for op in run.history
                if op.outcome == "ok"}
print("Acknowledged:",
      ", ".join(f"{c} at {i}" for i, c in acknowledged.items()))
print(run.violation.what if run.violation else "No invariant was violated.")
indexes = [index for id in run.system.node_ids
           for index, entry in enumerate(run.observe(id)["log"], 1)
           if entry.command not in acknowledged.values()]
reveal("index_after_outage",
       "none" if not indexes else "first" if min(indexes) == 1 else "next")

# %% [markdown]
# Seven acknowledged commands are gone, and index 1 is committed a second time with a different command.
# The elections were correct, but the election restriction compares logs, and every log was empty.
#
# It does not take a total outage to lose data.
# A model-checking search finds a counterexample in which only one follower crashes.

# %% claim solved
assert len(acknowledged) == 7 and min(indexes) == 1 and run.violation.rule == "there is one command at index"

# %% run
from diagram_notes import VOTES, decisive, lost_log

run = find_loss(LogRaft, one_crash)
spacetime(run, title="One crash loses a committed entry", notes=lost_log,
          show=decisive(run), labels=VOTES)

# %% claim solved
assert output.index("commits tea") < output.index("wins term 2") < output.index("commits jam")

# %% [markdown]
# n2 acknowledges the entry `tea`, so n1 commits it and replies to the client.
# Then n2 crashes and restarts with an empty log.
# It now sees no reason to deny its vote to n3, which never had the entry, and Leader Completeness is violated.
#
# An acknowledgement is a promise, and it must outlive a crash.
# So a node has to write an entry to disk before it tells anybody about it.

# %% claim solved
assert [e.node for e in run.trace.of_kind("crash")] == ["n2"]
assert run.violation.rule == "there is one command at index" and list(run.observe("n3")["book"]) == ["jam"]
replies = [(e.node, e.data.index) for e in run.trace.of_kind("send") if isinstance(e.data, SubmitReply)]
assert replies == [("n1", 1), ("n3", 1)]

# %% run
from diagram_notes import CLIENT_FIRST, between, disk_writes
from examples import recorded_result, recorded_run

durable = recorded_run("persistence")
spacetime(durable,
          title="Write, then send (recorded run of the reference solution)",
          notes=disk_writes, show=between(300, 320), nodes=CLIENT_FIRST)

# %% [markdown]
# Each node writes to disk exactly once: the leader before it sends the entry, and each follower before it replies.
# The heartbeat that follows changes no persistent state, so it causes no write.

# %% claim
saves = {e.node: at for at, e in enumerate(durable) if e.kind == "save"}
assert len(durable.of_kind("save")) == 3 and set(saves) == {"n1", "n2", "n3"}
assert all(saves[e.node] < at for at, e in enumerate(durable) if e.kind == "send" and e.node != "c1")

# %% [markdown]
# ## 2. Recovering after a crash
# Raft divides a node's state in two.
# **Persistent** state is what other nodes rely on: `current_term`, `voted_for` and `log`.
# Everything else is **volatile**, because a node can safely start from a default value and learn it again.

# %% predict
predict("9.10",
        "A follower has applied 7 entries, all of which are on its disk. It "
        "crashes and restarts. When does its state machine hold the 7 "
        "commands again?",
        key="state_machine_rebuilt",
        options={"restart": "as soon as it has restarted",
                 "heartbeat": "after the next heartbeat",
                 "later": "after the leader has resent the entries"})

# %% run
reveal("state_machine_rebuilt", *recorded_result("state_machine_rebuilt"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Our state machine, `book`, is volatile too.
# It starts empty, and the node replays its log as soon as a leader tells it the commit index.
# A state machine on disk would have to persist `last_applied` atomically with its own updates (dissertation, section 3.8).
#
# </details>

# %% [markdown]
# `DurableRaft` extends `LogRaft`, which extends `Raft`.
# The next cell shows `Raft.on_start` and then `LogRaft.on_start`, which always starts with an empty log.

# %% claim
assert recorded_result("state_machine_rebuilt")[0] == "heartbeat" and "0 after it" in output

# %% run
show_source(Raft.on_start, LogRaft.on_start)

# %% [markdown]
# ### Exercise 9.10: recover the persistent state

# %% exercise=9.10
@exercise("9.10", into=DurableRaft)             # about 2 lines
def on_start(self) -> None:
    """Initialize the node, on its first start or after a crash.

    - Read `current_term`, `voted_for` and `log` from `self.storage`, under
      those names. Their defaults are 0, None and the empty tuple.
    - Reset all volatile state: `role` is Role.FOLLOWER, `leader_id` is None,
      `votes` is an empty set, `commit_index` and `last_applied` are 0, `book`
      is an empty list, and `next_index`, `match_index` and `waiting` are empty
      dicts.
    - Start the timer "election", and no other timer. Do not send anything.

    Use `self.storage.get(name, default)` and `self.restart_election_timer()`.
    You may also call `LogRaft.on_start(self)`.
    """
    # STUB: build on LogRaft.on_start
    # BEGIN SOLUTION
    LogRaft.on_start(self)  # reads the term and the vote, and resets the rest
    self.log = self.storage.get("log", ())
    # END SOLUTION

# %% check=9.10
check("9.10")

# %% hints=9.10
# - Three attributes come from disk. For each of the others, ask yourself why it is safe to forget it.
# - `LogRaft.on_start(self)` recovers two of the three persistent attributes. Which one does it reset?
# - Call `LogRaft.on_start(self)`, then set `self.log = self.storage.get("log", ())`.

# %% [markdown]
# ## 3. Persisting before sending
# When should a node write its log?
# It could write after every change, but the log changes in several places, and later parts add more.
# A change that no other node has heard about can be lost without harm.
# Every message goes through `send`, including those from `broadcast`, so that is the only method you need to override.
# The leader's own copy must be durable too, because it counts toward a majority.
#
# Production systems often go one step further: the leader writes an entry to its own disk *in parallel* with replicating it.
# This is safe as long as the leader does not count itself toward the majority until its write completes (dissertation, section 10.2.1).
# We keep the simpler rule.

# %% [markdown]
# ### Exercise 9.11: persist, then send
#
# **A case to think through.** A follower has three entries on disk. A new leader replaces the third, and the follower replies. It then replies to ten heartbeats.
# Which of these eleven messages need a write first, and how can `send` tell?

# %% exercise=9.11
@exercise("9.11", into=DurableRaft)             # about 4 lines
def send(self, peer: NodeId, message: Any) -> None:
    """Send `message` to `peer` once, so that the receiver can rely on it.

    Other methods change the persistent state: the term, the vote and the log.
    Some of them save their changes, and others do not.

    - Durability: if this node crashes at any time after the message has left,
      it loses none of the persistent state that it has now. This holds for
      every role, message type and receiver.
    - Atomicity: a crash during this call leaves the disk either as it was or
      fully up to date.
    - Cost: writes are slow, so every write must change something on disk.

    Exercise 9.10 reads each persistent attribute under its own name. Use
    `self.storage.get(name)`, `self.storage.save(name=value, ...)`, which is
    atomic, and `LogRaft.send(self, peer, message)`.
    """
    # STUB: what would a crash lose now?
    # BEGIN SOLUTION
    state = dict(current_term=self.current_term, voted_for=self.voted_for,
                 log=self.log)
    if any(self.storage.get(name) != value for name, value in state.items()):
        self.storage.save(**state)
    LogRaft.send(self, peer, message)
    # END SOLUTION

# %% check=9.11
check("9.11")

# %% hints=9.11
# - How can you tell whether the disk is current, when other methods write to it too? Can a log change without changing its length?
# - The disk itself is the only reliable record of what has been saved. Compare it with memory before the message leaves.
# - Compare `current_term`, `voted_for` and `log` with their stored values. If any of them differs, write them in one save. Then send the message, whether or not you saved.

# %% [markdown]
# Before each message, a node saves its term, vote and log together if any of them differs from the disk.
# [The notes on persistence](../notes/09_raft.md#Persistence) show what goes wrong if it forgets any of the three.

# %% [markdown]
# ### The same power cut, with a persistent log

# %% run
run = simulate(DurableRaft, nodes=3, client=ShopClient, workload=tea, seed=4,
               script=power_cut, until_ms=3_000)
log_table({id: run.observe(id) for id in ("n1", "n2", "n3")},
          title="All twelve commands survive the power cut")

# %% [markdown]
# The colours show terms, so the change of colour marks the outage.
# The new leader continues the log where the old one stopped.

# %% claim solved
(log,) = {run.observe(id)["log"] for id in ("n1", "n2", "n3")}
assert run.violation is None and len({entry.term for entry in log}) == 2
assert [log[op.result - 1].command for op in run.history] == [f"tea {n}" for n in range(1, 13)]

# %% [markdown]
# ## 4. Testing with crashes
# Check 9.P crashes your nodes in many ways: all at once, in turn, just after a command is accepted, and in the middle of a handler.
# Most scenarios are named after tests in MIT's 6.5840 Raft lab.
# The last two use random schedules and model checking within bounds.
#
# Once it passes, you can run `check("9.P", on="ray")` in a new cell, to test your Raft on real processes under SIGKILL, pauses and partitions. That takes a minute or two, and earns no points.

# %% check=9.P
check("9.P")

# %% [markdown]
# ## 5. Break it: only the leader persists
# The leader writes every entry to disk before sending it.
# Do the followers really need to write it as well?

# %% run
class OnlyLeaderPersists(DurableRaft):
    """Followers persist their term and their vote, but not their log."""

    def send(self, peer, message):
        base = DurableRaft if self.role is Role.LEADER else LogRaft
        base.send(self, peer, message)

# %% predict
predict("9.11",
        "We repeat the power cut of section 1 with this class and 20 seeds. "
        "How many of the runs lose an acknowledged command?",
        key="power_cuts_with_loss",
        options={"none": "none",
                 "some": "some, but not all",
                 "all": "all of them"})

# %% run
runs = [simulate(OnlyLeaderPersists, nodes=3, client=ShopClient, workload=tea,
                 seed=seed, script=power_cut, until_ms=2_000)
        for seed in range(20)]
failed = sum(run.violation is not None for run in runs)
display(reveal(
    "power_cuts_with_loss", {0: "none", 20: "all"}.get(failed, "some"),
    f"{failed} of 20 runs violate State Machine Safety."))

# %% claim solved
assert 0 < failed < 20
assert {run.violation.rule for run in runs if run.violation} == {"there is one command at index"}

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The log survives only if the old leader happens to win the next election, since the other two can elect each other.
#
# </details>

# %% [markdown]
# The model checker needs just one crash.

# %% run
from diagram_notes import VOTES, decisive, lost_log

run = find_loss(OnlyLeaderPersists, one_crash)
print(run.violation.what)
spacetime(run, title="A follower forgets an entry that it acknowledged",
          notes=lost_log, show=decisive(run), labels=VOTES)

# %% claim solved
assert output.index("commits tea") < output.index("wins term 2") < output.index("commits jam")

# %% [markdown]
# This is the counterexample of section 1 again.
# The entry is still on n1's disk, but n3 wins the election without n1, so that copy does not help.
# A committed entry must be *durable* on a majority.
#
# Now break your own code: in exercise 9.11, call `LogRaft.send` before the save, run the cell, and run `check("9.11")`.
# Then undo the change.

# %% claim solved
assert [e.node for e in run.trace.of_kind("crash")] == ["n2"]
assert run.observe("n1")["log"][0].command == "tea" and list(run.observe("n3")["book"]) == ["jam"]

# %% [markdown]
# ## 6. On real processes
# Three clients submit commands to five processes.
# We kill the leader with SIGKILL and restart it one second later.

# %% predict
predict("9.P", "For how long does no client get a reply?",
        key="outage_after_kill",
        options={"none": "there is no noticeable pause",
                 "election": "until a new leader is elected",
                 "restart": "until the old leader is back"})

# %% cluster recorded=killed_while_selling
work = {f"till{c}": [("submit", None, f"{c}.{n}") for n in range(1, 13)]
        for c in (1, 2, 3)}
cluster = start_cluster(DurableRaft, nodes=5, client=ShopClient, workload=work,
                        gap_ms=80, delay_ms=(1, 10),
                        recorded="killed_while_selling")
nodes = cluster.system.node_ids
book = lambda id: cluster.observe(id).get("book", ())
leaders = lambda: [id for id in nodes
                   if (state := cluster.observe(id))
                   and state["role"].value == "leader"]
await cluster.until(lambda: any(len(book(id)) > 8 for id in leaders()),
                    timeout_s=60)
old = next(iter(leaders()), "n1")
cluster.crash(old)
await cluster.run(cluster.now_ms + 1_000)
cluster.restart(old)
await cluster.until(lambda: cluster.finished, timeout_s=90)
await cluster.until(lambda: all(len(set(book(id))) == 36 for id in nodes))
cluster.close()

# %% run
display(availability(cluster, within_ms=100))
killed_ms = max((e.time_us for e in cluster.trace.of_kind("crash")),
                default=0) / 1000
gap_ms = longest_gap(cluster, killed_ms)
display(reveal(
    "outage_after_kill",
    "none" if gap_ms < 100 else "election" if gap_ms < 1_000 else "restart",
    f"The longest time without a reply was {gap_ms:,.0f} ms."))

# %% [markdown]
# The chart shows the share of requests that succeed within 100 ms.
# It drops to zero while clients wait for an election: at startup, and again after the kill.
# The cluster does not need the old leader, but a client that sent it a request waits for its 300 ms timeout before it tries another node.
#
# Was anything lost?
# The next cell checks each node's state machine for every acknowledged command, at the index that the client was told.

# %% chart
acknowledged = {op.result: op.value for op in cluster.history
                if op.outcome == "ok"}
for id in nodes:
    applied = dict(enumerate(book(id), 1))
    found = sum(applied.get(i) == command
                for i, command in acknowledged.items())
    print(f"{id} has {found} of {len(acknowledged)} acknowledged commands")

# %% claim solved
assert cluster.violation is None and len(acknowledged) == 36
assert all(set(acknowledged.values()) <= set(book(id)) for id in nodes)

# %% [markdown]
# ### Logs that diverge and converge
# A node's disk can also hold entries that were never committed.
# The next cell cuts off the leader together with the client tea, waits until the other nodes have committed jam's commands, and then kills the leader.
# Beside the cluster, the panel compares the nodes' logs.

# %% cluster recorded=diverged
work = {client: [("submit", None, f"{client} 1")] for client in ("tea", "jam")}
cluster = start_cluster(DurableRaft, nodes=3, client=ShopClient, workload=work,
                        delay_ms=(1, 10), recorded="diverged")
nodes = cluster.system.node_ids
completed = lambda: sum(op.outcome == "ok" for op in cluster.history)
await cluster.until(lambda: completed() >= 2 and leaders())
old = next(iter(leaders()), "n1")
cluster.partition((old, "tea"), [id for id in (*nodes, "jam") if id != old])
for command in ("tea 2", "jam 2", "jam 3"):
    cluster.invoke(command[:3], "submit", old, command)
await cluster.until(lambda: completed() >= 4)
cluster.crash(old)
cluster.heal()
panel(cluster)

# %% [markdown]
# The old leader's log ends with tea's command in the old term, at an index where the others have an entry of the new term.
# Watch that entry while the next cell restarts the node: the new leader overwrites it.
# `compare_replicas` draws the same picture for any cluster or simulated run.

# %% run
saved_logs = lambda: {cluster.storage(id).get("log") for id in nodes}
cluster.restart(old)
await cluster.until(lambda: completed() >= 5 and len(saved_logs()) == 1)
cluster.close()
compare_replicas(cluster, "log")

# %% claim solved
final_log = max(saved_logs(), key=len)
assert {entry.command for entry in final_log} == {"tea 1", "tea 2", "jam 1", "jam 2", "jam 3"}
assert cluster.violation is None

# %% [markdown]
# ## 7. Measure: the cost of durability
# How many disk writes does a command cost, summed over five nodes?
# We count the writes of your class, and also its messages: a node that wrote before every message, even if nothing had changed, would need a write for each.

# %% chart
from measurements import writes_per_command

records = [record for clients in (1, 4, 8, 16, 32) for seed in range(3)
           for record in writes_per_command(clients, seed)]
sweep(records, "clients", "writes per command", by="policy",
      title="Group commit")

# %% chart
import pandas as pd

writes = pd.DataFrame(records).pivot_table(
    index="clients", columns="policy", values="writes per command",
    aggfunc="median")
writes.round(1)

# %% [markdown]
# With one client, a command costs about five writes, one on each node.
# With 32 clients, it costs less than one, because the entries in a batch share a write.
# Databases call this **group commit**.
# Writing before every message is more than twice as expensive at every load.

# %% claim solved
assert 4.5 < writes["your class"][1] < 5.5 and writes["your class"][32] < 1
assert (writes["one write per message"] > 2 * writes["your class"]).all()

# %% [markdown]
# ## 8. Summary
# A node persists its term, its vote and its log before it sends any message that depends on them.
# After a crash, it reads these back and learns everything else from the other nodes.
#
# | concept | meaning |
# |---|---|
# | stable storage | Storage whose contents survive a crash. |
# | persistent state | `current_term`, `voted_for` and `log`, which are kept in stable storage. |
# | volatile state | State that is reset at every restart. |
# | group commit | Making several commands durable with one write. |
#
# ### Questions
# 1. In section 1, all three nodes remembered their terms and votes. Which of Raft's properties did that preserve, and why was it not enough?
# 2. Raft makes `commit_index` volatile. What would you gain by persisting it, and what would you have to ensure?
# 3. A node has already persisted its current term. It writes its vote and its log in two separate saves, and crashes between them. Does the order matter?
# 4. A node's disk is replaced with an empty one. Why must the node not rejoin under its old identity?
# 5. A disk reports a write as complete while the data is still in a volatile cache. Which of your exercises are now unsafe?
# 6. After a power cut, a node with a stale log times out first. The others deny it their votes. What would happen if they reset their election timers anyway?
#
# <details><summary>Answers</summary>
#
# 1. It preserved Election Safety: each term still had one leader. Leader Completeness also needs the logs, because voters use them to reject candidates that lack committed entries.
# 2. A restarted node could rebuild its state machine without waiting for a leader. The index must never reach the disk before the entries that it covers.
# 3. No, provided that it sends no message between the two saves. Until then, no other node can rely on either one.
# 4. It has forgotten its vote and its entries, and a majority may have included it for either. That could produce two leaders in a term or lose a committed entry. It must join as a new member (part f).
# 5. Exercises 9.2, 9.4 and 9.11, and the given code that saves a vote. A write is durable only once it has been flushed, which takes `fsync` on a real system. In this lab, every `save` is durable.
# 6. Raft would still be safe, but failover would be slower. A node that cannot win would delay the nodes that can, possibly several times.
#
# </details>
#
# ### In production
# - etcd appends the term, the vote, the commit index and new entries to a write-ahead log, and calls `fsync` once per batch. The latency of that call is one of its key metrics.
# - In 2018, PostgreSQL's developers found that Linux may drop dirty pages after a failed `fsync`, and report success on the retry. PostgreSQL now treats such a failure as fatal.
# - The TigerBeetle database includes disk corruption in its fault model, and repairs damaged entries from other replicas.
#
# ### Going further
# - 15 min: persist `commit_index` as well. Which check fails, and is it right to?
# - 1 h: let the leader replicate an entry in parallel with its own write. How much latency does that save if a write takes 10 ms?
# - An evening: write only the new entries, each under its own key. After the log has been truncated, how does recovery recognize the stale ones?
#
# ### Reading
# - Ongaro's dissertation (2014), section 3.8, for Raft's persistent state.
# - Pillai et al., *All File Systems Are Not Created Equal* (2014), for what a crash really leaves on disk.
# - Rebello et al., *Can Applications Recover from fsync Failures?* (2020).
# - Alagappan et al., *Protocol-Aware Recovery for Consensus-Based Storage* (2018), for recovering from corrupted log entries.
#
# The log now survives crashes, but it grows without bound. In part d, you compact it.
