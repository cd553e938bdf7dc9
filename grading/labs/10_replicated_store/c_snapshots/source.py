# %% part=snapshots

# %% [markdown]
# # Lab 10c: Snapshots of a replicated state machine
# > A car park counts the cars at its two gates. Why does it take a million log entries to store two numbers?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a; log compaction from lab 09, part d |
# | You will be able to | decide what belongs in a snapshot; choose when to take one; reply to a client whose log entry was replaced by a snapshot |
# | Notes | The notes on snapshots of the store state all the rules. Try exercise 10.12 before you read them. |

# %% setup
from labkit import KeyValue, check, check_linearizable, exercise, hint, predict
from labkit import replay, reveal, show_source, simulate, start_cluster
from labkit import use_answers
from labkit import hand_in
from labkit.figures import sweep
from given import *

use_answers("10.1", "10.2", "10.3")

# %% [markdown]
# ## 1. A small state with a long log
# Each gate of the car park is a client that writes its count to its own key.
# Here the two gates count 120 cars each, using your store from part a.

# %% run
gates = {gate: [("put", gate, f"{n} cars") for n in range(1, 121)]
         for gate in ("north", "south")}
run = simulate(Store, nodes=3, client=Clerk, workload=gates, seed=1,
               until_ms=6_000)
view = run.observe("n1")
log = view.get("log", ())
data_bytes = size_of(tuple(view["data"].items()))
print(f"data: {view['data']}, {data_bytes} bytes")
print(f"log:  {len(log)} entries, {size_of(log):,} bytes")

# %% [markdown]
# The log is hundreds of times larger than the data, and it grows with every car.
# After a crash, a node must replay all of it to rebuild its state.
#
# You know the remedy from lab 09: take a **snapshot** of the state machine, and discard the log entries that it covers.
# There, the state was a shop's sales totals.
# What is the state of this store?

# %% claim solved
assert len(log) == 240 and 200 < size_of(log) / data_bytes < 1_000

# %% predict
predict("10.9", "A snapshot holds every key and its value, and nothing else. "
                "What goes wrong?", key="data_only",
        options={"nothing": "nothing, that is the whole state",
                 "lost": "a crash loses a write",
                 "twice": "a write is executed twice"})

# %% [markdown]
# ## 2. A snapshot of the data alone
# Ana and Ben order six items each, as in part a.
# One message in five is lost, and n3 has a loose power cable: it is down for half of every second.
# `ForgetfulStore` takes a snapshot of its data every eight entries.

# %% run
items = ("tea", "jam", "tar", "oil", "rye", "fig")
orders = {who: [("append", who, f"{item};") for item in items]
          for who in ("ana", "ben")}

def loose_cable(run):
    for time_ms in range(1_000, 9_000, 1_000):
        run.at(time_ms, run.crash, "n3").at(time_ms + 500, run.restart, "n3")

run = simulate(ForgetfulStore, nodes=3, client=Clerk, workload=orders, seed=0,
               loss=0.2, script=loose_cable, until_ms=9_000)

# %% chart
data = {node: dict(run.observe(node).get("data", ()))
        for node in ("n1", "n2", "n3")}
for node, values in data.items():
    print(node, values)
twice = any(value.count(item) > 1 for value in data["n3"].values()
            for item in items)
reveal("data_only",
       "twice" if twice else "lost" if run.violation else "nothing")

# %% [markdown]
# On n3, Ben's order for oil was executed twice.
# He had retried it, so it is in the log twice, and n1 and n2 recognized the duplicate.
# But n3 took a snapshot between the two entries and then crashed.
# It restarted with all the data and an empty session table, so it executed the duplicate.
#
# This is worse than the bug in part a, where the replicas at least agreed.
# Now they have the same log but *different states*, and the result of a read depends on which node is the leader.
# The simulator compares the replicas after every entry, so it stops the run at this point, before Ben's last two orders.
#
# A snapshot must contain everything that can affect a later command, including the session table.

# %% claim solved
assert [values["ben"].count("oil") for values in data.values()] == [1, 1, 2]
assert "data after entry" in run.violation.what
copies = [index for index, entry in enumerate(run.observe("n3")["log"]) if entry.command[3:] == ("ben", "oil;")]
assert len(copies) == 1 and "ben" in dict(dict(run.observe("n3")["snapshot"].book)["data"])
assert "oil" in dict(dict(run.observe("n3")["snapshot"].book)["data"])["ben"]

# %% [markdown]
# ## 3. Taking a snapshot
# Your code from lab 09 already truncates the log, sends snapshots and installs them.
# `SnapshotStore` connects it to the key-value store.
# The Raft layer does not interpret a snapshot: it saves whatever is in `self.book`, which is lab 09's name for the state of the state machine.

# %% run
import demos

show_source(SnapshotStore)

# %% [markdown]
# ### Exercise 10.9: serialize the state

# %% exercise=10.9
@exercise("10.9", into=SnapshotStore)                     # about 2 lines
def state(self) -> dict[str, tuple]:
    """Return the replicated state as plain data (dissertation, 5.1, 6.3).

    - Return a dict with exactly two keys, "data" and "sessions".
    - "data" is a tuple with a pair (key, value) for each key in `self.data`.
    - "sessions" is a tuple with a triple (client, number, result) for each
      client in `self.sessions`, which maps a client to (number, result).
    - Both tuples may be in any order. Do not modify the store.
    """
    # STUB: build two tuples
    # BEGIN SOLUTION
    sessions = tuple((client, *pair) for client, pair in self.sessions.items())
    return {"data": tuple(self.data.items()), "sessions": sessions}
    # END SOLUTION

# %% check=10.9
check("10.9")

# %% hints=10.9
# - Turn two dicts into two tuples. Keep the results too: a client may still retry its latest request.
# - The first tuple is `tuple(self.data.items())`. For the second, iterate over `self.sessions.items()`, which yields (client, (number, result)).
# - Use `tuple((client, number, result) for client, (number, result) in self.sessions.items())`.

# %% [markdown]
# ## 4. Restoring a snapshot
# A node restores a snapshot in two situations: it loads its own after a restart, and it installs the leader's when it has fallen too far behind.

# %% predict
predict("10.10",
        "Ben's latest command, a get, returned a. Ana then wrote b, and a "
        "node took a snapshot. It restarts and applies a duplicate of Ben's "
        "get. What is the result?",
        key="restored_get",
        options={"a": "a",
                 "b": "b",
                 "none": "None"})

# %% [markdown]
# ### Exercise 10.10: restore the state

# %% exercise=10.10
@exercise("10.10", into=SnapshotStore)                     # about 2 lines
def restore(self, state: dict[str, tuple]) -> None:
    """Load the replicated state from a snapshot.

    `state` was returned by `state()` from exercise 10.9, on this node or
    another.

    - Afterwards, `self.data` is a dict with the snapshot's keys and values.
    - `self.sessions` is a dict that maps each of the snapshot's clients to the
      pair (number, result), as in exercise 10.1.
    - Change nothing else. In particular, waiting clients keep waiting.
    """
    # STUB: build two dicts
    # BEGIN SOLUTION
    self.data = dict(state["data"])
    self.sessions = {client: (number, result)
                     for client, number, result in state["sessions"]}
    # END SOLUTION

# %% check=10.10
check("10.10")

# %% hints=10.10
# - This is the inverse of exercise 10.9.
# - `dict(pairs)` builds a dict from pairs. Each triple must first be split into a client and a pair.
# - Use `self.sessions = {client: (number, result) for client, number, result in state["sessions"]}`.

# %% [markdown]
# The next cell restarts your store from a snapshot and gives it a duplicate.

# %% run
demos.reveal_from("restored_get", demos.get_after_restore)

# %% claim solved
assert demos.get_after_restore()[0] == "a"

# %% [markdown]
# ## 5. When to take a snapshot
# In lab 09, a node took a snapshot every eight entries, which was fine for a tiny state.
# A store of ten gigabytes would write ten gigabytes for every eight small commands.
#
# Ongaro's dissertation compares sizes instead: take a snapshot when the log has grown to a multiple of the previous snapshot's size.
# This multiple is the **expansion factor**, `GROWTH` = 4 in our code.
# A store that is ten times as large then takes snapshots a tenth as often.
# A minimum log size, `LOG_BYTES` = 1,000, keeps a nearly empty store from taking snapshots all the time.

# %% claim
assert (GROWTH, LOG_BYTES) == (4, 1_000)

# %% predict
predict("10.11",
        "An empty store applies 1,000 puts, each to a new key. Lab 09's "
        "rule would take 125 snapshots. How many does this rule take?",
        key="snapshot_count",
        options={"few": "fewer than 15",
                 "some": "15 to 50",
                 "many": "more than 50"})

# %% [markdown]
# ### Exercise 10.11: decide when a snapshot is due

# %% exercise=10.11
@exercise("10.11", into=SnapshotStore)                     # about 2 lines
def is_due(self) -> bool:
    """Return whether to take a snapshot now (dissertation, section 5.1.2).

    A new snapshot would discard the entries up to index `self.last_applied`.
    Return True if and only if their total size exceeds both thresholds:

    - LOG_BYTES bytes;
    - GROWTH times the size of the current snapshot, `self.snapshot`.

    `self.log` holds the entries after index
    `self.snapshot.last_included_index`. `size_of(value)` returns the size in
    bytes of a snapshot or a tuple of entries.
    """
    # STUB: what could be discarded?
    # BEGIN SOLUTION
    applied = self.last_applied - self.snapshot.last_included_index
    threshold = max(LOG_BYTES, GROWTH * size_of(self.snapshot))
    return size_of(self.log[:applied]) > threshold
    # END SOLUTION

# %% check=10.11
check("10.11")

# %% hints=10.11
# - Compare the size of part of the log with a constant and with the size of the snapshot.
# - The first entry of `self.log` has index `self.snapshot.last_included_index + 1`. How many entries of `self.log` have been applied?
# - The entries are `self.log[: self.last_applied - self.snapshot.last_included_index]`. Their size must exceed the larger of the two thresholds.

# %% [markdown]
# Here is what your node does with those 1,000 puts, applied eight at a time.

# %% run
demos.reveal_from("snapshot_count", demos.growing_store)

# %% claim solved
assert demos.growing_store()[0] == "few"

# %% [markdown]
# ## 6. Clients that are still waiting
# A leader appends Ana's order at index 50 and is then partitioned away.
# By the time it rejoins, it is so far behind that the new leader sends it a snapshot up to index 90.
# The old leader will never apply entry 50, because the snapshot covers it, but Ana is still waiting for a reply.

# %% predict
predict("10.12",
        "Entry 50 held Ana's request 7. The snapshot shows that her request "
        "8 has been executed. What can the old leader reply to request 7?",
        key="overtaken_request",
        options={"done": "success",
                 "retry": "only a refusal"})

# %% [markdown]
# ### Exercise 10.12: reply to requests that a snapshot covers
#
# **A case to think through.** The snapshot ends at index 90. Ana's request 7 waits at index 50, Ben's request 3 at index 51, and Kim's request 1 at index 95.
# In the snapshot, Ana's session is at 7 and Ben's is at 2. Who gets a reply now, and what does it say?

# %% exercise=10.12
@exercise("10.12", into=SnapshotStore)                     # about 7 lines
def answer_skipped(self) -> None:
    """Reply to clients whose entries the newly installed snapshot covers.

    The store has just been restored from the snapshot, which ends at
    `self.last_applied`. `self.waiting` maps a log index to the (client,
    number) of a request that this node appended there as leader.

    - Progress: nothing stays in `self.waiting` for an entry that this node
      will never apply. Each such index gets exactly one Reply, and all others
      are left to exercise 10.2.
    - Safety: a Reply reports success only if that very request has provably
      been executed, and it then carries the original result.
    - No needless retry: a request is refused only if safety requires it.

    You may read the replicated state, but not change it. Every Reply has
    `self.leader_id` as its hint. `self.refuse(client, number)` sends a
    refusal.
    """
    # STUB: what does the snapshot prove?
    # BEGIN SOLUTION
    for index in [i for i in self.waiting if i <= self.last_applied]:
        client, number = self.waiting.pop(index)
        last, result = self.sessions.get(client, (0, None))
        if last == number:
            self.send(client, Reply(number, True, result, self.leader_id))
        else:
            self.refuse(client, number)
    # END SOLUTION

# %% check=10.12
check("10.12")

# %% hints=10.12
# - The entries are gone, and another leader may have replaced them first. Which part of the snapshot still says something about a particular request?
# - The session table takes the place of the log entry in exercise 10.2. It proves the execution, and holds the result, of exactly one request per client.
# - List the waiting indexes up to `self.last_applied`, and remove each one. If the client's session has exactly the request's number, reply with the stored result. If it has another number, or there is no session, refuse the request.

# %% [markdown]
# The next cell sends your old leader snapshots in which Ana's latest request is 6, 7 or 8.

# %% run
demos.reveal_from("overtaken_request", demos.overtaken_request)

# %% claim solved
assert demos.overtaken_request()[0] == "retry" and demos.skipped_entry()[0] == "depends"

# %% [markdown]
# Some command was committed at index 50, but it need not be Ana's.
# Only the session table in the snapshot shows whether her order was executed, at that index or any other.
# A session at 8 proves nothing about request 7: Ana may have given up on it, and any result has been overwritten.
# So the node reports success only if the session has exactly the request's number.
# [The notes on snapshots of the store](../notes/10_replicated_store.md#Snapshots-of-the-store) collect the four rules of this notebook.
#
# ### The same crashes, with sessions in the snapshot
# We repeat the run from section 2 with your `SnapshotStore`.
# This time, all three replicas store every item once.

# %% run
run = simulate(SnapshotStore, nodes=3, client=Clerk, workload=orders, seed=0,
               loss=0.2, script=loose_cable, until_ms=9_000)
for node in ("n1", "n2", "n3"):
    print(node, dict(run.observe(node).get("data", ())))

# %% claim solved
assert run.violation is None and output.count("'tea;jam;tar;oil;rye;fig;'") == 6

# %% [markdown]
# ## 7. Test the whole store
# The next check runs scenarios modelled on the snapshot tests of MIT's 6.5840, with lagging nodes, crashes, partitions, lossy links and up to twenty clients.
# The replicas must agree after every entry, every history must be linearizable, and every log must be short at the end.

# %% check=10.C
check("10.C")

# %% [markdown]
# ## 8. Break it
# "The snapshot covers the entry, so the request must have succeeded."
# This sounds plausible, and it would save a lookup in the session table.
# The class below shows your method a table in which every waiting request has been executed.

# %% run
class Hopeful(SnapshotStore):
    """Reports success for every request whose index the snapshot covers."""

    def answer_skipped(self):
        real_sessions = self.sessions
        self.sessions = {client: (number, None)
                         for client, number in self.waiting.values()}
        SnapshotStore.answer_skipped(self)
        self.sessions = real_sessions

# %% [markdown]
# Ana and Ben are booking seats.
# For one second, the leader and Ana are partitioned away, while Ben continues with the other nodes.

# %% predict
predict("10.12", "All 15 of Ana's bookings are acknowledged. How many are "
                 "stored?", key="seats",
        options={"all": "15", "fewer": "fewer", "more": "more"})

# %% run
seats = {"ana": [("append", "seats", f"ana {n};") for n in range(1, 16)],
         "ben": [("append", "seats", f"ben {n};") for n in range(1, 101)]}

def isolate_leader_with_ana(run):
    def split():
        old = leader_of(run)
        others = [node for node in run.system.node_ids if node != old]
        run.partition((old, "ana"), (*others, "ben"))
    run.at(400, split).at(1_400, run.heal)

def booked(store, seed):
    """Count Ana's acknowledged bookings and her stored bookings."""
    run = simulate(store, nodes=3, client=Clerk, workload=seats, seed=seed,
                   script=isolate_leader_with_ana, until_ms=3_000)
    acked = sum(op.client == "ana" and op.outcome == "ok"
                for op in run.history)
    data = dict(run.observe("n1").get("data", ()))
    return acked, data.get("seats", "").count("ana")

# %% chart
hopeful, yours = ([booked(store, seed) for seed in range(6)]
                  for store in (Hopeful, SnapshotStore))
print("(acknowledged, stored) in six runs")
print(f"Hopeful {hopeful}\nyours   {yours}")
gap = sum(stored - acked for acked, stored in hopeful)
reveal("seats", "fewer" if gap < 0 else "more" if gap else "all")

# %% [markdown]
# In most runs, `Hopeful` acknowledges a booking that was never stored.
# That command was only ever in the old leader's log, and the new leader committed another one at its index.
# None of Raft's invariants is violated, and the replicas agree with each other.
# The bug is visible only to the client, as a lost write.

# %% claim solved
assert hopeful.count((15, 14)) >= 4 and set(hopeful) <= {(15, 14), (15, 15)} and set(yours) == {(15, 15)}

# %% [markdown]
# ## 9. On real processes
# Now each of three replicas is a process.
# We kill n3 early with SIGKILL, and restart it sixty operations later.
# Once it has caught up, we permanently kill the leader (or n1, if n3 has been elected), so that every majority must include n3.

# %% predict
predict("10.C",
        "Three clients each append to the same key and read it, 25 times in "
        "turn. Which part of n3's replicated state is larger at the end?",
        key="larger_part",
        options={"data": "the data",
                 "sessions": "the session table"})

# %% cluster recorded=from_a_snapshot
work = {f"c{c}": [("append", "x", f"{c}.{n};") if n % 2 else ("get", "x")
                  for n in range(1, 51)] for c in (1, 2, 3)}
cluster = start_cluster(SnapshotStore, nodes=3, client=Clerk, workload=work,
                        gap_ms=40, delay_ms=(1, 10),
                        recorded="from_a_snapshot")
await demos.progress(cluster, 15)
cluster.crash("n3")
await demos.progress(cluster, 60)
cluster.restart("n3")
await cluster.until(lambda: cluster.observe("n3").get("last_applied", 0) >= 75)
cluster.crash("n2" if demos.current_leader(cluster) == "n2" else "n1")
await cluster.until(lambda: cluster.finished, timeout_s=90)
cluster.close()

# %% run
for node in ("n1", "n2", "n3"):
    view = cluster.observe(node)
    if "log" in view:
        latest = {client: pair[0]
                  for client, pair in dict(view["sessions"]).items()}
        index = view["snapshot"].last_included_index
        print(f"{node}: snapshot up to {index},",
              f"{len(view['log'])} more entries, sessions {latest}")
judgement = check_linearizable(cluster.history, KeyValue())
print(f"Verdict on {len(cluster.history)} operations: {judgement.verdict}.")
view = cluster.observe("n3")
sizes = {name: size_of(tuple(dict(view.get(name, ())).items()))
         for name in ("data", "sessions")}
display(reveal(
    "larger_part", max(sizes, key=sizes.get), f"Sizes in bytes: {sizes}."))

# %% [markdown]
# The history is linearizable.
# A node that is missing entries which the leader has discarded catches up from a snapshot, and gets the sessions along with the data.
# Timing does not affect safety here: had n3 been slower, the store would only have been unavailable for longer.
#
# A session that ends with a get holds a copy of the value that was read, so the session table can outgrow the data.
# Reads that bypass the log, as in part b, avoid this cost.

# %% claim solved
assert judgement.verdict == "ok" and len(cluster.history) == 150

# %% [markdown]
# ## 10. The cost of snapshots
# First, how much disk space does a node need, with and without snapshots?

# %% chart
from measurements import disk_usage

usage = [disk_usage(store, cars, seed) for store in (Store, SnapshotStore)
         for cars in range(40, 281, 40) for seed in range(2)]
sweep(usage, "cars", "bytes on disk", by="store", title="Peak disk usage")

# %% [markdown]
# Without snapshots, disk usage grows with every car; with them, it stays bounded.
# But snapshots have to be written too, and this extra I/O is a form of **write amplification**.
# The next chart shows the snapshot bytes written per operation as the store grows.
# `CountingStore` is your store with the rule from lab 09, a snapshot every eight entries.

# %% claim solved
plain = [row["bytes on disk"] for row in usage if row["store"] == "Store"][::2]
assert plain == sorted(plain) and plain[-1] > 15_000
assert max(row["bytes on disk"] for row in usage if row["store"] == "SnapshotStore") < 1_500

# %% chart
from measurements import snapshot_cost

costs = [snapshot_cost(store, keys, seed)
         for store in (CountingStore, SnapshotStore)
         for keys in (5, 40, 80, 120) for seed in range(2)]
sweep(costs, "keys", "bytes per operation", by="store",
      title="Snapshot writes")

# %% [markdown]
# With a snapshot every eight entries, the cost per operation grows with the store, because a few small changes cause the whole state to be rewritten.
# With the size-based rule, it stays low however large the store becomes.
# In return, the log can grow to `GROWTH` times the size of the snapshot, and all of it must be replayed after a crash.

# %% claim solved
counting, by_size = ([row["bytes per operation"] for row in costs if row["store"] == name][::2] for name in ("CountingStore", "SnapshotStore"))
assert counting == sorted(counting) and counting[-1] > 8 * counting[0] and max(by_size) < 30

# %% [markdown]
# ## 11. Serve your store
# Your store can serve real Redis clients. Save your work, open a terminal in this lab's folder (File > New > Terminal), and run `labkit serve 10`.
# If the terminal cannot find `labkit`, run `import sys; print(sys.executable)` in a cell, and use that path followed by `-m labkit serve 10`.
#
# The command prints how to connect with `redis-cli`, and has a prompt with the same commands. There, each reply names the server that gave it.
#
# 1. `SET door 7`, then `INFO` to find the leader.
# 2. If that is n1, `CRASH n1`. `GET door` must still return `7`.
# 3. `RESTART n1`, and crash another server. `GET door` now needs n1 for its majority.
#
# `SHUTDOWN` checks the whole history for linearizability. The data ends with the command, and none of this is graded.

# %% [markdown]
# ## 12. Summary
# A snapshot must contain all the replicated state: the data and the session table.
# Without the table, replicas with the same log can diverge.
# A snapshot is worthwhile when it discards much more than it writes.
# When a snapshot covers the entry that a client is waiting for, the session table determines the reply.
#
# | term | meaning |
# |---|---|
# | replicated state | Everything that can affect the result of a later command. |
# | snapshot | The replicated state after a given log index. It replaces the log up to that index. |
# | expansion factor | How many times larger than the last snapshot the log may grow. |
# | write amplification | The bytes written to disk per byte that clients write. |

# %% [markdown]
# ### Questions
# 1. Why is `self.waiting` not part of a snapshot?
# 2. Two nodes take their snapshots at different indexes. Is that a problem?
# 3. The session table keeps the *result* of each client's latest command. When is that needed after a snapshot?
# 4. The snapshots in lab 09 had no sessions. Was that a bug?
# 5. A client was last seen a year ago, and its session is in every snapshot. May a node drop that session when it takes a snapshot?
#
# <details><summary>Answers</summary>
#
# 1. It is local state: it records who sent a request to *this* node. Another node that restored it would reply to clients that never contacted it. After a crash, clients retry anyway.
# 2. No. Each snapshot is the state after its own index, and the log continues from there. Replicas only have to agree on the state at the same index.
# 3. When a duplicate of that command is applied after the snapshot. The client may not have received the first reply.
# 4. Not in the snapshots, because that state machine had no session table. It offered only at-least-once semantics: a retried sale could be counted twice, with or without snapshots.
# 5. Not on its own. The other replicas would still recognize a duplicate and this node would not, so they could diverge. A session must expire at the same log index on every replica.
#
# </details>
#
# ### In production
# - LogCabin, Ongaro's implementation of Raft, uses a rule like that of exercise 10.11, with a minimum of 64 MB and an expansion factor of four. It measures the whole log, however, and also waits until the applied index reaches three quarters of the last index. Its snapshots include the client sessions.
# - etcd takes a snapshot after a fixed number of entries. It does not deduplicate requests, so a retried put can take effect twice, with or without snapshots.
# - Most Raft libraries leave sessions to the application. It is easy to leave them out of the snapshot, and tests on a reliable network will not notice.
#
# ### Going further
# - 15 min: how large can the log of a 10 GB store grow under your rule? With entries of 100 bytes, how long does it take to replay at 100,000 entries per second?
# - 1 h: `CompleteStore` combines leases and snapshots. Call `use_answers("10.4", "10.5", "10.6", "10.7", "10.8")`, add a client that only reads, and run section 9 with it. Does any of your code look up an entry that has been discarded?
# - An evening: expire sessions. The leader writes its time into each command, and all replicas drop a session that has been idle for a minute by that time. What should a client be told when it returns too late?
#
# ### Reading
# - Ongaro's dissertation (2014), section 5.1 for snapshots and section 6.3 for sessions.
# - Chandra, Griesemer and Redstone, *Paxos Made Live* (2007), section 5.5, for snapshots in a production system.
#
# Your store is now complete.
# A large system runs many such replica groups, each responsible for a shard of the keys, as in lab 12.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("10")
