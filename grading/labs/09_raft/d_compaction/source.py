# %% part=compaction

# %% [markdown]
# # Lab 09d: Raft log compaction and snapshots
# > When a page of the account book was full, a shopkeeper used to add it up, write the totals at the top of the next page as "carried forward", and put the old page in the cellar. Our shop sells three products, and its log has a million entries. How many of those entries does it still need?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | parts a to c |
# | You will be able to | compact a log so that a crash cannot corrupt it; decide when a leader must send a snapshot; install a snapshot without losing acknowledged entries |
# | Notes | The notes on snapshots state all the rules. Try exercise 9.14 before you read them. |

# %% setup
from labkit import check, exercise, hint, panel, predict, replay, reveal
from labkit import show_source, simulate, spacetime, start_cluster, use_answers
from labkit import hand_in
from labkit.figures import log_table, sweep
from given import *

use_answers("9.1", "9.2", "9.3", "9.4", "9.5", "9.6", "9.7", "9.8", "9.9",
            "9.10", "9.11")

# %% [markdown]
# ## 1. Discarding applied entries
# The totals that the shopkeeper carries forward are a **snapshot**, and putting the old page away is **log compaction**.
# Without compaction, the log fills the disk, and every restart has more entries to replay.
#
# In this part, a command is a pair such as `("tea", 2)`, and the state machine, `book`, is a dict of totals per product.
# The state stays small however long the log grows.
#
# First we try compaction without snapshots: each node simply discards the entries that it has applied.
# One client submits 30 commands, and n3 is partitioned for one second.
# The helper `sales` generates the commands, and `pages` prepares a compacted log for drawing.

# %% predict
predict("9.12", "What is n3's state 1.5 s after the partition heals?",
        key="lagging_follower",
        options={"current": "the same as on the other nodes",
                 "stuck": "unchanged since the partition began",
                 "partial": "only the latest commands"})

# %% run
def partition_n3(run):
    run.at(500, run.isolate, "n3").at(1_500, run.heal)

till = {"till": sales(30)}
run = simulate(NaiveCutting, nodes=3, client=ShopClient, workload=till, seed=4,
               delay_ms=(5, 15), script=partition_n3, until_ms=1_500)
before_healing = dict(run.observe("n3").get("book", ()))
run.run(3_000)
states = {id: run.observe(id) for id in ("n1", "n2", "n3")}
log_table({id: pages(state, "discarded") for id, state in states.items()},
          title="The logs after compaction without snapshots")

# %% run
books = {id: dict(state.get("book", ())) for id, state in states.items()}
for id, book in books.items():
    print(id, book)
advanced, current = books["n3"] != before_healing, books["n3"] == books["n1"]
display(reveal(
    "lagging_follower",
    "current" if current else "partial" if advanced else "stuck"))

# %% [markdown]
# The grey entries have been discarded, and n3 needs some of them.
# The leader sends the entries that it still has, but they fail the consistency check, so n3 can never catch up.
# n1 and n2 are in danger too: their state machines are in memory, and after a crash they would have no log to rebuild them from.
#
# A snapshot solves both problems.
# It must be on disk before the entries that it replaces are discarded, and the leader must send it to any follower that needs those entries.

# %% claim solved
assert [state["last_applied"] for state in states.values()] == [30, 30, 7] and not advanced
assert states["n3"]["last_applied"] < min(states[id]["snapshot"].last_included_index for id in ("n1", "n2"))

# %% [markdown]
# ## 2. Snapshots
# In the run below, n3 has just restarted after missing nine commands, and the leader has compacted the first eight.

# %% run
from diagram_notes import snapshot_steps
from examples import recorded_result, recorded_run, sent

catch_up = recorded_run("snapshot")
spacetime(catch_up,
          title="n3 catches up (recorded run of the reference solution)",
          notes=snapshot_steps, nodes=("n1", "n3"))

# %% [markdown]
# The leader sends **InstallSnapshot** instead of AppendEntries.
# n3 persists the snapshot and replies, and ordinary replication resumes with entry 9.

# %% claim
install, append = (e.data for e in catch_up.of_kind("send") if e.peer == "n3")
assert install.snapshot.last_included_index == append.prev_log_index == 8 and len(append.entries) == 1

# %% run
show_source(Snapshot, InstallSnapshot)

# %% [markdown]
# `CompactingRaft` extends `DurableRaft` with the attribute `snapshot`.
# `self.log` now holds only the entries after the snapshot, but **indexes do not change**: entry 9 is still entry 9.
#
# The helpers `last_log_index`, `term_at`, `entries_from` and `replace_from` use `self.snapshot` to convert a log index into a position in `self.log`.
# If one of your earlier answers uses `len(self.log)` or `self.log[index - 1]`, go back and use the helpers instead.

# %% run
show_source(CompactingRaft.term_at, CompactingRaft.learn_commit,
            CompactingRaft.open_book)

# %% [markdown]
# ## 3. Taking a snapshot
# Each node takes a snapshot on its own, once it has applied `SNAPSHOT_EVERY` (8) entries since the last one.
# The snapshot records the index and term of the last entry that it replaces, because the consistency check for the next entry needs them.
# The node then has two things to persist: the snapshot and the shortened log.

# %% predict
predict("9.12", "A node writes the shortened log, and crashes before it "
                "writes the snapshot. What is lost?",
        key="crash_between_writes",
        options={"nothing": "nothing",
                 "entries": "the compacted entries",
                 "snapshot": "only the snapshot, which it can take again"})

# %% run
reveal("crash_between_writes", *recorded_result("crash_between_writes"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The disk holds the new log, which starts at index 9, and the old snapshot, which ends at index 0.
# The node has lost eight entries, and it mistakes entry 9 for entry 1.
# The opposite order also fails: with the new snapshot and the old log, the node mistakes entry 1 for entry 9.
# Since our log does not store its own starting index, the two must be written **atomically**.
#
# </details>
#
# ### Exercise 9.12: take a snapshot

# %% claim
assert recorded_result("crash_between_writes")[0] == "entries" and "1 of its 9 entries" in output

# %% exercise=9.12
@exercise("9.12", into=CompactingRaft)          # about 6 lines
def take_snapshot(self) -> None:
    """Replace all applied entries with a snapshot (section 7).

    - Set `self.snapshot` to a Snapshot whose last included entry is the one at
      `self.last_applied`. Its `book` is a tuple of the (key, value) pairs of
      `self.book`, in any order.
    - Keep exactly the entries after `self.last_applied` in `self.log`.
    - Persist `snapshot` and `log`, under those names, in a single save.
    - Change nothing else: not the state machine, `commit_index`,
      `last_applied`, `next_index`, `match_index` or `waiting`.

    Use `self.term_at`, `self.entries_from` and `self.storage.save(...)`.
    """
    # STUB: replace self.snapshot last
    # BEGIN SOLUTION
    index = self.last_applied
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, self.term_at(index),
                             tuple(self.book.items()))
    self.log = rest
    self.storage.save(snapshot=self.snapshot, log=self.log)
    # END SOLUTION

# %% check=9.12
check("9.12")

# %% hints=9.12
# - Build the snapshot, shorten the log, and save both. `term_at` and `entries_from` depend on `self.snapshot`, so when is it safe to replace it?
# - `self.book.items()` gives the pairs. While the old snapshot is still in place, `self.entries_from(index + 1)` gives the rest of the log.
# - With `index = self.last_applied`, compute `rest = self.entries_from(index + 1)` and `Snapshot(index, self.term_at(index), tuple(self.book.items()))`. Assign both, then call `self.storage.save(snapshot=..., log=...)`.

# %% [markdown]
# ## 4. Sending a snapshot
# A snapshot can be large, so the leader sends entries whenever it can.

# %% predict
predict("9.13", "The leader's snapshot includes entries 1 to 8. Can it "
                "still send entries if next_index is 8? What if it is 9?",
        key="snapshot_boundary",
        options={"both": "in both cases",
                 "only_9": "only if it is 9",
                 "neither": "in neither case"})

# %% run
reveal("snapshot_boundary", *recorded_result("snapshot_boundary"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Entry 8 is gone, but entry 9 is in the log, and the snapshot supplies the `prev_log_term` that goes with it.
#
# </details>
#
# ### Exercise 9.13: choose between entries and the snapshot

# %% claim
assert recorded_result("snapshot_boundary")[0] == "only_9"

# %% exercise=9.13
@exercise("9.13", into=CompactingRaft)          # about 3 lines
def news_for(self, peer: NodeId) -> AppendEntries | InstallSnapshot:
    """Return the leader's next request for `peer`.

    - If the entry at `self.next_index[peer]` is covered by `self.snapshot`,
      return an InstallSnapshot with the current term, this node's id and that
      snapshot.
    - Otherwise, return the usual AppendEntries.
    - Do not change any state, since the request may be lost.

    `LogRaft.news_for(self, peer)` calls your answer to exercise 9.6.
    """
    # STUB: is the next entry in the log?
    # BEGIN SOLUTION
    if self.next_index[peer] <= self.snapshot.last_included_index:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)
    # END SOLUTION

# %% check=9.13
check("9.13")

# %% hints=9.13
# - One comparison chooses between the two message types.
# - The snapshot also covers the entry at `last_included_index`. Is that entry still in the log?
# - Start with `if self.next_index[peer] <= self.snapshot.last_included_index: return InstallSnapshot(self.current_term, self.id, self.snapshot)`.

# %% [markdown]
# ## 5. Installing a snapshot
# A snapshot can be delayed or duplicated like any other message.
# By the time it arrives, the follower's log may be shorter or longer than the snapshot, and may hold entries from other leaders.

# %% predict
predict("9.14", "A follower has entries 1 to 9, all of term 3, and has "
                "applied five. It receives a snapshot up to index 8, term 3. "
                "What stays in its log?", key="log_after_snapshot",
        options={"0": "nothing", "1": "entry 9", "4": "entries 6 to 9"})

# %% run
reveal("log_after_snapshot", *recorded_result("log_after_snapshot"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The follower must keep entry 9, because the leader may already have counted that copy toward a majority.
#
# </details>
#
# ### Exercise 9.14: install a snapshot
# Not every entry after a snapshot is safe to keep. The exercise states the properties, and you work out the rule.
#
# **A case to think through.** The leader's snapshot ends at index 3, with term 2. Two followers have each committed only entry 1.
# The entries of one have the terms 1, 2, 2, 2, and those of the other 1, 1, 1, 1.
# Whose entry 4 can also be in the leader's log? What can a follower compare to find out?

# %% claim
assert recorded_result("log_after_snapshot")[0] == "1"

# %% exercise=9.14
@exercise("9.14", into=CompactingRaft)          # about 8 lines
def install(self, snapshot: Snapshot) -> None:
    """Catch up from the leader's snapshot (section 7).

    - No rollback: a snapshot that covers only entries which this node knows to
      be committed has no effect.
    - Progress: any other snapshot becomes `self.snapshot`, and the node ends
      up as if it had committed, applied and compacted exactly those entries.
    - Log Matching: the remaining log continues the snapshot. It holds no entry
      that came after a conflict with the entries in the snapshot.
    - No loss: every entry that may match the leader's log survives, in the log
      or in the snapshot.
    - Crash safety: Log Matching and No loss also hold on disk at every moment,
      and the result is durable on return.

    A restart reads `snapshot` and `log` under those names. You may use the log
    helpers, `self.storage.save(...)` and `self.open_book()`. The caller
    replies to the leader. Clients in `self.waiting` will retry, so you may
    ignore or forget them, but never acknowledge a command that may be lost.
    """
    # STUB: which entries can still be trusted?
    # BEGIN SOLUTION
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return  # a stale snapshot
    matches = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if matches else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()
    # END SOLUTION

# %% check=9.14
check("9.14")

# %% hints=9.14
# - The follower has entries beyond the snapshot. How can it tell whether they continue the snapshot's history or a different one?
# - Use the snapshot's last included index and term as a consistency check. If it fails, no later entry can match the leader's log. Remember that the log helpers depend on `self.snapshot`.
# - Return if the last included index is at most `self.commit_index`. If the log has an entry with that index and term, keep the entries after it, and otherwise keep none. Only then replace the snapshot. Write both in one save, and reset the state machine from the snapshot.

# %% [markdown]
# The snapshot's last included index and term act as a consistency check.
# A follower that has this entry keeps the entries after it, and any other follower discards its whole log.
# [The notes on snapshots](../notes/09_raft.md#Snapshots) work through four cases.

# %% [markdown]
# ### The same partition, with snapshots

# %% run
run = simulate(CompactingRaft, nodes=3, client=ShopClient, workload=till,
               seed=4, delay_ms=(5, 15), script=partition_n3, until_ms=3_000)
states = {id: run.observe(id) for id in ("n1", "n2", "n3")}
log_table({id: pages(state) for id, state in states.items()},
          title="n3 catches up from a snapshot")

# %% run
for event in sent(run.trace, InstallSnapshot):
    if event.time_us > 1_500_000:  # after the partition
        print(f"{event.node} sends {event.peer} {event.data.snapshot}")

# %% [markdown]
# The grey entries are now in each node's snapshot.
# A single snapshot replaces all the discarded entries that n3 missed, and the three nodes end in the same state.
#
# The given code handles one more corner case for you.
# A follower may accept entries, compact them, and then receive them again because its reply was lost.
# It can no longer look up `prev_log_index`, and if it rejected the request, the leader would retry forever.
# So `CompactingRaft.beyond_snapshot` assumes that the logs match up to the snapshot.
# This is safe because those entries are committed, and by Leader Completeness the leader has them too.

# %% claim solved
assert output.count("sends n3") == 1
assert all(dict(state["book"]) == {"tea": 10, "jam": 10, "tar": 10} for state in states.values())

# %% [markdown]
# ## 6. Testing with snapshots
# In check 9.C, nodes crash or are partitioned, on reliable and unreliable networks, and return to a leader that has compacted its log.
# The main invariant is State Machine Safety in a new form: two nodes that have applied the same number of entries must be in the same state.

# %% check=9.C
check("9.C")

# %% [markdown]
# ## 7. Break it: two separate writes
# The class below takes a snapshot as yours does, but it writes the log and the snapshot one after the other.

# %% run
from labkit import Storage

class TwoWrites(CompactingRaft):
    """Saves the log first and the snapshot second."""

    def take_snapshot(self):
        disk = self.storage
        self.storage = Storage({}, [])  # a scratch disk for your method
        CompactingRaft.take_snapshot(self)
        self.storage = disk
        disk.save(log=self.log)
        disk.save(snapshot=self.snapshot)

# %% [markdown]
# We inject faults where they are most likely to hurt.
# Six clients keep the cluster busy, and whenever the leader is about to take a snapshot, we crash it partway through a handler and restart it within 6 ms.
# Only a crash exactly between the two writes does any damage.

# %% predict
predict("9.C", "In 20 such runs, what share of the crashes leads to a "
               "violated invariant?", key="corrupting_crashes",
        options={"rare": "under 5%", "some": "5% to 50%", "most": "over 50%"})

# %% run
from measurements import with_crashes

runs = [with_crashes(TwoWrites, seed) for seed in range(20)]
failed = [run for run in runs if run.violation]
crashes = sum(len(run.trace.of_kind("crash")) for run in runs)
share = len(failed) / max(1, crashes)
display(reveal(
    "corrupting_crashes",
    "rare" if share < 0.05 else "some" if share <= 0.5 else "most",
    f"{len(failed)} of 20 runs fail, with {crashes} crashes in total."))

# %% [markdown]
# Even with targeted crashes, only about one in two hundred hits the window between the writes.
# With other seeds, all 20 runs can pass, so ordinary testing would probably miss this bug.
# The damage is also silent: the shifted log looks valid, and the node simply computes a different state from its peers.
# Check 9.12 does not rely on luck, because it inspects the disk after *every* save.

# %% claim solved
assert 0 < len(failed) < 10 and 0.005 < len(failed) / crashes < 0.02
assert {run.violation.rule for run in failed} == {"there is one book after entry"}

# %% [markdown]
# ## 8. On real processes
# One client submits 100 commands to three processes.
# We kill n3 after 20 commands, and restart it with its old disk after 80.

# %% predict
predict("9.C",
        "The leader takes about seven snapshots while n3 is down, and the "
        "client keeps submitting while n3 catches up. How many different "
        "snapshots does n3 receive?",
        key="snapshots_received",
        options={"none": "none",
                 "few": "one to three",
                 "many": "four or more"})

# %% cluster recorded=carried_forward
cluster = start_cluster(CompactingRaft, nodes=3, client=ShopClient,
                        workload={"till": sales(100)}, gap_ms=20,
                        delay_ms=(1, 10), recorded="carried_forward")
acknowledged = lambda: sum(op.outcome == "ok" for op in cluster.history)
await cluster.until(lambda: acknowledged() >= 20)
cluster.crash("n3")
await cluster.until(lambda: acknowledged() >= 80)
cluster.restart("n3")
panel(cluster)

# %% [markdown]
# n3 recovers its own snapshot and log from disk, and needs the rest from the leader.
# The next cell waits until it has caught up.

# %% run
applied = lambda id: cluster.observe(id).get("last_applied", 0)
await cluster.until(lambda: cluster.finished and applied("n3") >= 100)
cluster.close()
log_table({id: pages(cluster.observe(id)) for id in ("n1", "n2", "n3")},
          title="The logs after 100 commands")

# %% run
restart_us = max(e.time_us for e in cluster.trace.of_kind("start")
                 if e.node == "n3")
received = [e.data for e in cluster.trace.of_kind("deliver")
            if e.node == "n3" and e.time_us >= restart_us]
snapshots = len({message.snapshot.last_included_index
                 for message in received if hasattr(message, "snapshot")})
entries = sum(len(getattr(message, "entries", ())) for message in received)
display(reveal(
    "snapshots_received",
    "many" if snapshots > 3 else "few" if snapshots else "none",
    f"n3 has received {snapshots} snapshot(s) and {entries} entries."))

# %% [markdown]
# Each snapshot includes all earlier ones, so the latest is enough. n3 needs another only if the leader compacts its log again during the transfer.
# A new node with an empty disk would catch up in the same way: it receives the current state, not the whole history.

# %% claim solved
assert snapshots >= 1 and cluster.violation is None

# %% [markdown]
# ## 9. Measure: disk usage
# How much does a node store at its peak, with and without compaction?

# %% chart
from measurements import disk_bytes

rows = [{"commands": n, "class": node.__name__,
         "bytes": disk_bytes(node, n, seed)}
        for node in (DurableRaft, CompactingRaft)
        for n in range(20, 161, 20) for seed in range(3)]
sweep(rows, "commands", "bytes", by="class", title="Peak disk usage per node")

# %% chart
import pandas as pd

usage = pd.DataFrame(rows).pivot_table(index="commands", columns="class",
                                       values="bytes", aggfunc="median")
usage.round()

# %% [markdown]
# Without compaction, disk usage grows linearly with the number of commands.
# With it, usage is bounded by the size of the state plus a few entries.
#
# Snapshots have a cost too, since a real state machine may hold gigabytes.
# Frequent snapshots waste disk bandwidth, while rare ones leave a long log to store and to replay after a restart.
# Ongaro suggests taking a snapshot when the log exceeds some multiple of the previous snapshot's size (dissertation, section 5.1.2).

# %% claim solved
assert 1.9 < usage["DurableRaft"][160] / usage["DurableRaft"][80] < 2.1 and usage["CompactingRaft"].max() < 500

# %% [markdown]
# ## 10. Summary
# A snapshot replaces a prefix of the log with the state that it produced.
# Each node takes snapshots independently, and writes the snapshot and the shortened log atomically.
# The leader sends its snapshot only to a follower that needs discarded entries.
# That follower ignores a stale snapshot, and keeps any later entries if the snapshot matches its log.
#
# | concept | meaning |
# |---|---|
# | snapshot | The state of the state machine after a given log entry. |
# | last included index and term | The position of the last entry that a snapshot replaces. |
# | log compaction | Discarding the entries that a snapshot covers. |
# | InstallSnapshot | The request that sends a snapshot to a lagging follower. |

# %% [markdown]
# ### Questions
# 1. In Raft, almost everything is driven by the leader. Why may a follower take a snapshot on its own?
# 2. A snapshot up to index 8 arrives at a node that has applied 11 entries. What would go wrong if the node installed it? What if it also kept entries 9 to 11?
# 3. The state machine never uses `last_included_term`. What does?
# 4. Should the leader take all snapshots and send them to the followers, to save them the work?
#
# <details><summary>Answers</summary>
#
# 1. A snapshot contains only committed entries, on which consensus has already been reached. Taking one changes how a node stores them, but makes no new decision.
# 2. If it discarded its log, it would lose entries that it had acknowledged. If it kept them, it could apply them again later, but its state machine and `commit_index` would move backwards in the meantime.
# 3. The consistency check needs it for the first entry after the snapshot. The election restriction also needs it when the log is empty.
# 4. No. Each follower already has the data, and producing a snapshot locally is much cheaper than receiving one over the network. Section 7 of the paper adds that the leader would become more complex.
#
# </details>
#
# ### In production
# - etcd takes a snapshot after a configurable number of entries (`--snapshot-count`). It retains some entries from before the snapshot, so that a slightly slow follower does not need a full one.
# - A large snapshot does not fit in one message, so the Raft paper sends it in chunks. Our version omits this.
# - To keep serving requests during a snapshot, Redis and LogCabin call `fork` and rely on copy-on-write. CockroachDB and TiKV read from a consistent snapshot of their LSM-tree storage engine.
# - Kafka's log compaction needs no snapshot: it keeps the latest record for each key.
#
# ### Going further
# - 15 min: make `take_snapshot` retain the last four applied entries. Which followers benefit, and what else has to change?
# - 1 h: send the snapshot in chunks, with one key per chunk. What happens if the leader changes halfway through?
# - An evening: suppose that writing a snapshot takes a second. Make the state machine copy-on-write, so that it can keep applying commands meanwhile.
#
# ### Reading
# - The Raft paper, section 7, with Figures 12 and 13.
# - Ongaro's dissertation (2014), chapter 5, for when and how to compact.
# - Chandra, Griesemer and Redstone, *Paxos Made Live* (2007), section 5.5, for snapshots in a production system.
#
# In part e, you stop a node with a bad network link from disrupting the cluster.
