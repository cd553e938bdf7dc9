# %% part=isolation

# %% [markdown]
# # Lab 12c: Isolation levels
# > Two doctors each followed the rules, and now no one is on call.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part b |
# | You will be able to | name the SQL isolation levels and their anomalies; implement snapshot isolation with MVCC, and strengthen it to serializability; find anomalies as cycles in a dependency graph; order transactions in real time despite clock skew |
# | Notes | The notes on isolation levels, locking and validation state the rules and explain why they work. Try each exercise first. |

# %% setup
from labkit import check, check_isolation, exercise, hint, predict, reveal
from labkit import replay, show_source, simulate, solution, spacetime
from labkit import use_answers
from labkit import hand_in
from given import *
from given_b_two_phase_commit import *
from given_c_isolation import *

use_answers("12.4", "12.5", "12.6")

# %% [markdown]
# ## 1. Write skew
# Ana and Ben are the two doctors on call tonight, and the hospital requires at least one.
# Both feel unwell.
# Each checks the roster, sees that the other is still on call, and signs off.
#
# Each doctor's check and update form one transaction.
# As in part b, every key holds a list: a doctor whose list is empty is on call, and signs off by appending a number to it.
# Each line of the history below shows a transaction's steps and then, after the arrow, the same steps with their results.
# A step `('r', key, None)` is a read, and its result replaces the `None`.
# The head nurse reads both keys at the end.

# %% run
history = doctors()
print(*history, sep="\n")

# %% predict
predict("12.10", "Suppose that Ben had signed off without reading the "
                 "roster, and Ana had seen the same as above. Could that "
                 "happen if transactions ran one at a time?",
        key="blind_write",
        options={"ana": "yes (Ana first)",
                 "ben": "yes (Ben first)",
                 "no": "no"})

# %% run
for level in ("snapshot isolation", "serializable"):
    print(f"{level}: {check_isolation(history, level).verdict}")
graph_of(history, "Dependencies between the three transactions")

# %% claim
assert "snapshot isolation: ok" in output and "serializable: violation" in output
assert "T1 did not see T2" in output and "T2 did not see T1" in output

# %% [markdown]
# Now leave out Ben's reads.

# %% chart
ana, ben, nurse = history
steps = {"ana": ana.result, "ben": ben.result[2:]}
first = [one for one, other in (("ana", "ben"), ("ben", "ana"))
         if ("r", one, ()) not in steps[other]]
reveal("blind_write", first[0] if first else "no")

# %% [markdown]
# In the graph, T1 is Ana's transaction, T2 is Ben's, and T3 is the head nurse's.
# An arrow means "must come before in any serial order", and section 3 explains the labels.
# Ana did not see Ben's write (the value 2 in the key `ben`), so T1 must come before T2.
# Ben did not see Ana's write, so T2 must come before T1.
# The dependencies form a **cycle**, so no serial order explains the history.
# Without Ben's reads, only the first arrow would remain: nobody would be on call, but the database would not be to blame.
#
# An outcome that no serial order could produce is called an *anomaly*, and an **isolation level** says which anomalies may occur.
# **Serializability** allows none: transactions must behave as if they had run one at a time, in some order.
# Many databases offer the weaker **snapshot isolation**, which allows the doctors' anomaly, known as **write skew**.
# You will implement both levels.
#
# ### The SQL isolation levels
# Isolation is the I in ACID: part b gave us atomicity and durability, and consistency means invariants such as "one doctor is on call".
# The SQL standard describes four isolation levels by three anomalies:
#
# - A **dirty read** sees a write that has not committed, and may still abort.
# - In a **non-repeatable read**, a transaction reads a row twice and gets different values, because another has committed in between.
# - A **phantom** is a row that appears or disappears when a transaction repeats a search, such as "all doctors on call".
#
# | level | dirty read | non-repeatable read | phantom |
# |---|---|---|---|
# | **read uncommitted** | possible | possible | possible |
# | **read committed** | no | possible | possible |
# | **repeatable read** | no | no | possible |
# | **serializable** | no | no | no |
#
# Avoiding these three is not enough for serializability. Snapshot isolation, which is not in the standard, shows none of them, and still allows write skew.

# %% claim
assert first == ["ana"]
assert [op.client for op in history] == ["ana", "ben", "head nurse"]

# %% [markdown]
# ## 2. Snapshot isolation with MVCC
# The classic way to isolate transactions is **two-phase locking (2PL)**, which is not the same thing as two-phase commit.
# A transaction takes a shared lock on each key that it reads and an exclusive lock on each key that it writes, and in the usual strict form it holds them until it ends.
# Its two phases are acquiring locks and releasing them: after the first release, it acquires no more.
# So at some moment it holds all its locks, and the order of these moments is a serial order.
# The price is that readers and writers block each other.
# Our doctors would each wait for the other's shared lock, a **deadlock** that ends only when one of them is aborted.
#
# **Multi-version concurrency control (MVCC)** avoids read locks by keeping old versions.
# Your participants already store a commit timestamp with every append, so they can reconstruct any key as of any timestamp.
# Our client, `Clerk`, runs a transaction in three steps:
#
# 1. It gets a **start timestamp** from the coordinator.
# 2. It reads each key as of that timestamp. All its reads therefore come from one **snapshot**, even across shards.
# 3. If it has writes, it commits them with 2PC, and the coordinator assigns a later **commit timestamp**.

# %% run
show_source(Read, Prepare)

# %% [markdown]
# ### Exercise 12.7: read from a snapshot
# `SnapshotShard` extends your `Participant` from part b.
# It responds to each `Read` with a `Value` message that carries the result of `read_at`.
# If that result is `None`, the client retries.
#
# **A case to think through.** T started at timestamp 10, writes x, and is prepared here with no decision. Which commit timestamps could it have? Can you answer a read of x at 8? At 15?

# %% exercise=12.7
@exercise("12.7", into=SnapshotShard)           # about 4 lines
def read_at(self, key: str, time: int) -> tuple[int, ...] | None:
    """Return the value of `key` as of `time`, or None for "retry".

    - The value is a tuple of all appends committed at or before `time`, in
      order. For a key that has never been written, it is ().
    - Safety: two reads of one key at one timestamp never return different
      values. A prepared transaction may abort, or commit with any timestamp
      above its start timestamp. One that is not yet prepared here can only
      commit after `time`.
    - Progress: return None only if the value is still uncertain.

    `self.versions` maps a key to its (commit timestamp, value) pairs.
    `self.locks` maps a key to the prepared transaction that writes it.
    `self.prepared[transaction].start` is that transaction's start timestamp.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: could the snapshot change?
    # BEGIN SOLUTION
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 12.7</summary>
#
# - You may also return None for a prepared writer that started at `time` or later.
#
# </details>

# %% check=12.7
check("12.7")

# %% hints=12.7
# - There are two questions: which appends are committed, and could another one still appear in this snapshot?
# - `self.locks.get(key)` is the prepared transaction that writes this key, and `self.prepared` has its Prepare. When did it start?
# - If `key in self.locks and self.prepared[self.locks[key]].start < time`, return None. Otherwise return `tuple(value for at, value in self.versions.get(key, ()) if at <= time)`.

# %% [markdown]
# A read must retry if a prepared writer of its key started before the snapshot, because that writer may already have committed within it.
#
# ### Exercise 12.8: first committer wins
# Suppose that two transactions read the same balance from their snapshots, and both withdraw from it.
# Each computes the new balance without seeing the other's withdrawal.
# If both then overwrite the balance, one withdrawal disappears: a **lost update**.
# Snapshot isolation prevents this with the **first-committer-wins** rule: of two concurrent transactions that write the same key, at most one commits.
# The rule belongs in `may_prepare`, the hook that your `on_prepare` calls before it votes yes.

# %% exercise=12.8
@exercise("12.8", into=SnapshotShard)           # about 3 lines
def may_prepare(self, prepare: Prepare) -> bool:
    """Return whether the transaction passes the first-committer-wins rule.

    - Return False if any key in `prepare.writes` has a version that was
      committed after the start timestamp, `prepare.start`. Otherwise return
      True.
    - Keys that the transaction has only read do not matter.

    `on_prepare` has already checked the locks.
    """
    # STUB: any commit since the start?
    # BEGIN SOLUTION
    return all(at <= prepare.start
               for key, _ in prepare.writes for at, _ in self.versions.get(key, ()))
    # END SOLUTION

# %% check=12.8
check("12.8")

# %% hints=12.8
# - Has anything been committed to these keys since `prepare.start`?
# - `self.versions.get(key, ())` has the commit timestamp of every append. A single one after `prepare.start` is a conflict.
# - Return `all(at <= prepare.start for key, _ in prepare.writes for at, _ in self.versions.get(key, ()))`.

# %% [markdown]
# In the next run, a write is prepared at 20 ms and commits at 25 ms.
# The shard misses the decision, because its link from the coordinator is down until 60 ms.
# Another transaction starts at 35 ms, and reads the key.

# %% predict
predict("12.7", "When does the reading transaction finish?",
        key="blocked_read",
        options={"early": "before 60 ms",
                 "healed": "between 60 and 100 ms",
                 "late": "after 100 ms"})

# %% run
def lose_decision(run):
    run.at(22, run.cut, "k1", "s1").at(60, run.heal)
    run.at(35, run.invoke, "c2", "txn", None, (("r", "x", None),))

work = {"c1": [("txn", None, (("append", "x", 1),))], "c2": []}
nodes = {"s1": "SnapshotShard", "k1": "Coordinator"}
run = simulate(SnapshotShard, nodes, client=Clerk, workload=work,
               script=lose_decision, delay_ms=(5, 5), until_ms=250)

# %% chart
sent = [event.data for event in run.trace.of_kind("send")]
responses = [message.value for message in sent if isinstance(message, Value)]
end_ms = max((op.returned_us or 0 for op in run.history), default=0) / 1000
outcome = "early" if end_ms < 60 else "healed" if end_ms <= 100 else "late"
reveal("blocked_read", outcome,
       f"It finished at {end_ms:g} ms, after the responses {responses}.")

# %% [markdown]
# The shard makes the reader retry until it has learned the decision.
# Healing the link is not enough: the shard first asks for the decision 80 ms after its vote.
# Omitting the write would have been wrong here, because it had already committed.
# Including it would have been wrong in a run where the transaction aborted.
#
# Now we run the opening story on your shards, with Ana's key on one shard and Ben's on the other.
# The doctors are T1 and T2 again, and the other transactions only read.

# %% claim solved
writer, reader = run.history
assert outcome == "late" and ASK_MS == 80 and writer.returned_us == 30_000
assert responses[0] is None and responses[-1] == (1,) and writer.outcome == "ok" and writer.returned < reader.invoked

# %% run
def on_call(shard, seed=1):
    read_both = (("r", "ana", None), ("r", "ben", None))
    work = {"c1": [("txn", None, (*read_both, ("append", "ana", 1)))],
            "c2": [("txn", None, (*read_both, ("append", "ben", 2)))],
            "c3": [("txn", None, read_both)] * 3}
    nodes = {"s1": shard.__name__, "s2": shard.__name__, "k1": "Coordinator"}
    return simulate(shard, nodes, client=Clerk, workload=work, seed=seed,
                    delay_ms=(4, 6), until_ms=300)

run = on_call(SnapshotShard)
graph_of(run.history, "The doctors under snapshot isolation")

# %% [markdown]
# Both doctors commit, and the cycle is back.
# They write different keys, so the first-committer-wins rule does not stop either of them.

# %% claim solved
assert [(op.client, op.outcome) for op in run.history][:2] == [("c1", "ok"), ("c2", "ok")]
assert server_of("ana", ("s1", "s2")) != server_of("ben", ("s1", "s2"))
assert check_isolation(run.history, "snapshot isolation") and "T1 did not see T2" in output and "T2 did not see T1" in output

# %% [markdown]
# ## 3. Dependency graphs
# How did the checker find that cycle, using only what the clients saw?
# Adya (1999) defines three kinds of dependency from a transaction A to a transaction B.
#
# | edge | name | meaning |
# |---|---|---|
# | `ww` | write dependency | B writes the version that follows A's. |
# | `wr` | read dependency | B reads a version that A wrote. |
# | `rw` | anti-dependency | A reads a version, and B writes the next one. |
#
# Clients usually cannot see the order of versions, but lists reveal it, provided that every appended value is unique.
# A read of `[1, 7, 3]` shows that 1 was appended before 7, and 7 before 3.
# A transaction that read `[1]` must come after the writer of 1 and before the writer of 7.
# This is the idea behind Elle, the checker that Jepsen uses to test databases.
#
# A history is serializable if the dependency graph of its committed transactions has no cycle, and none of them has read an aborted or intermediate write.
# Weaker isolation levels forbid only some of these anomalies.
#
# | read, or edges in the cycle | anomaly | weakest of our checker's levels that forbids it |
# |---|---|---|
# | only `ww` | G0 (dirty write) | read uncommitted |
# | a read of an aborted transaction's write | G1a (aborted read) | read committed |
# | a read of a version that was not its writer's last | G1b (intermediate read) | read committed |
# | `ww` and `wr` | G1c (circular information flow) | read committed |
# | exactly one `rw` | G-single (read skew, lost update) | snapshot isolation |
# | several `rw`, none consecutive | G-nonadjacent | snapshot isolation |
# | two consecutive `rw` | G2 (write skew) | serializable |
#
# Adya defines more levels than our checker has. For example, *cursor stability* already forbids lost updates, *consistent view* forbids G-single, and his *repeatable read* forbids write skew that involves no search, such as the doctors'.
#
# ### Exercise 12.9: build the dependency graph
# This exercise specifies only the result, and leaves the design to you.
#
# **A case to think through.** A appends 1 to x, and B appends 7. C reads `[1]`, and D reads `[1, 7]`. Which four edges are required, and which read tells you who comes after C?

# %% claim
from labkit import History
for anomaly, appends in (("G1a", (("append", "x", 1),)), ("G1b", (("append", "x", 1), ("append", "x", 2)))):
    dirty = History()
    write = dirty.invoke("c1", "txn", None, appends)
    dirty.ok(dirty.invoke("c2", "txn", None, (("r", "x", None),)).id, (("r", "x", (1,)),))
    if anomaly == "G1a":
        dirty.fail(write.id)
    else:
        dirty.ok(write.id, appends)
    assert check_isolation(dirty, "read uncommitted") and anomaly in str(check_isolation(dirty, "read committed").violation)

# %% exercise=12.9
@exercise("12.9")                               # about 12 lines
def edges(transactions: tuple) -> list:
    """Return the dependency graph, as a list of edges (a, b, kind).

    `a` and `b` are two different indexes into `transactions`, and `kind` is:
    - "ww" if both appended to the same key, and a's value comes before b's;
    - "wr" if b read a value that a appended;
    - "rw" if a read a key without seeing a value that b appended to it.

    Duplicates are allowed. Only these edges are required:
    - "ww" between the writers of two consecutive values of a key;
    - "wr" to a reader, from the writer of the last value that it saw;
    - "rw" from a reader, to the writer of the first value that it missed.

    A transaction is a tuple of steps, each ("append", key, value) or
    ("r", key, values). You may assume that:
    - all transactions committed, and no value is appended to the same key
      twice;
    - every read is a prefix of the key's final list, and some read has the
      whole list.
    """
    # STUB: what order do the reads show?
    # BEGIN SOLUTION
    steps = [(t, *step) for t, steps in enumerate(transactions) for step in steps]
    writer = {(key, value): t for t, f, key, value in steps if f == "append"}
    reads = [(t, key, values) for t, f, key, values in steps if f == "r"]
    final = {key: values for _, key, values in sorted(reads, key=lambda r: len(r[2]))}
    found = [(writer[key, one], writer[key, two], "ww")
             for key, values in final.items() for one, two in zip(values, values[1:])]
    for reader, key, values in reads:
        if values:
            found.append((writer[key, values[-1]], reader, "wr"))
        if len(values) < len(final[key]):
            found.append((reader, writer[key, final[key][len(values)]], "rw"))
    return [edge for edge in found if edge[0] != edge[1]]
    # END SOLUTION

# %% check=12.9
check("12.9")

# %% hints=12.9
# - One design starts with two dicts: the writer of each (key, value), and the final list of each key, which is its longest read.
# - Adjacent values in a final list give the "ww" edges. Each read gives up to two more: a "wr" edge from the writer of its last value, and an "rw" edge to the writer of the next value.
# - `writer[key, values[-1]]` comes before the reader. The reader comes before `writer[key, final[key][len(values)]]`, if the final list is longer than the read. At the end, drop edges from a transaction to itself.

# %% [markdown]
# The anomalies overlap: in Adya's definition, G2 covers every cycle with an `rw` edge.
# Our checker reports the most specific name in the table above.
#
# ### The read-only anomaly
# Can a transaction that only reads a snapshot be part of a cycle?
# Below, T1 reads x and y, and pauses. T2 appends to y, and then T3 reads both keys. Finally, T1 appends to x.

# %% run
def late_commit(run):
    read_both = (("r", "x", None), ("r", "y", None))
    run.invoke("c1", "txn", None, (*read_both, ("append", "x", 1)))
    run.at(18, run.pause, "c1").at(100, run.resume, "c1")
    run.at(20, run.invoke, "c2", "txn", None, (("append", "y", 2),))
    run.at(60, run.invoke, "c3", "txn", None, read_both)

run = simulate(SnapshotShard, {"s1": "SnapshotShard", "k1": "Coordinator"},
               client=Clerk, workload={"c1": [], "c2": [], "c3": []},
               script=late_commit, delay_ms=(5, 5), until_ms=200)
graph_of(run.history, "A read-only transaction closes a cycle")

# %% [markdown]
# T1 and T2 alone are serializable: T1 missed T2's write, so T1 comes first, although it committed last.
# But T3 saw T2's write without T1's, a state that never exists in that order.
# This is the **read-only anomaly**: under snapshot isolation, even a transaction that only reads may fit into no serial order.

# %% claim solved
assert [op.outcome for op in run.history] == ["ok"] * 3
assert "T1 did not see T2" in output and "T3 did not see T1" in output
assert check_isolation(run.history, "snapshot isolation")
assert check_isolation(run.history, "serializable").verdict == "violation"
assert check_isolation(list(run.history)[:2], "serializable")

# %% [markdown]
# ## 4. Serializability
# To rule out write skew, we must protect a transaction's reads as well as its writes.
# The coordinator already sends a `Prepare` to every shard that the transaction read from, with those keys in `prepare.reads`.
# Each shard can therefore **validate** the transaction before it votes.
# The goal is that each transaction appears to run in an instant, at its commit timestamp, although it read an earlier snapshot.
# The shard has to vote before that timestamp is chosen, and cannot take a yes vote back.
#
# This is **optimistic concurrency control**: a transaction takes no locks until it tries to commit, and only then are conflicts detected.
# Where 2PL would make a transaction wait, we abort it.
#
# ### Exercise 12.10: validate reads
# **A case to think through.** T read x, writes a key on another shard, and is prepared here. Now U, which writes x, asks for this shard's vote. What if U gets the earlier commit timestamp? Does it help if the two arrive in the opposite order?

# %% exercise=12.10
@exercise("12.10", into=SerializableShard)      # about 7 lines
def may_prepare(self, prepare: Prepare) -> bool:
    """Return whether preparing the transaction preserves serializability.

    - Safety: between the snapshot and the commit of any transaction that this
      shard prepares, no other transaction commits a write to a key that it
      reads or writes. Prepared transactions may commit in any order.
    - Progress: refuse only if a yes vote could violate safety.

    The snapshot includes the commits up to and including `prepare.start`.
    `prepare.reads` holds keys, and `prepare.writes` holds (key, value) pairs.
    Either may be empty, because the transaction also uses other shards.
    You may read `self.versions`, `self.prepared` and `self.locks`.
    `on_prepare` itself refuses a transaction that writes a locked key.
    """
    # STUB: what could a yes vote break?
    # BEGIN SOLUTION
    written = {key for key, _ in prepare.writes}
    for key in written | set(prepare.reads):
        if any(at > prepare.start for at, _ in self.versions.get(key, ())):
            return False
    if any(key in self.locks for key in prepare.reads):
        return False
    return not any(written & set(other.reads) for other in self.prepared.values())
    # END SOLUTION

# %% check=12.10
check("12.10")

# %% hints=12.10
# - Ana's shard gets both doctors' Prepares before either decision. What must it answer to the second if Ana's comes first? And if Ben's does?
# - Look at the future as well as the past. A prepared transaction may commit before this one and invalidate its reads, or after it and have its own reads invalidated.
# - Refuse in three cases: a key that the transaction reads or writes has a version later than its start; a key that it read is locked; or it writes a key that some prepared transaction has read. Accept everything else, including two readers of one key.

# %% [markdown]
# Validation refuses a transaction for any of **three conflicts**:
#
# 1. A key that it reads or writes has a version newer than its snapshot, so it is already out of date.
# 2. A prepared transaction writes one of those keys, and might commit first.
# 3. It writes a key that a prepared transaction has read. It might commit first, and the shard cannot take back its vote for the other.
#
# Everything that a writer has read is then still current when it commits, so the commit timestamps give a serial order. [The notes on validation](../notes/12_transactions.md#Snapshot-isolation-and-validation) have the proof.
# The first conflict also stops T1 in the read-only anomaly.
# Validating keys is enough only because our transactions cannot search a range: a phantom would be a key that they never read.
#
# Here are the two doctors again, on your serializable shards.

# %% run
run = on_call(SerializableShard)
print(*run.history, sep="\n")

# %% [markdown]
# This time Ana's transaction (client `c1`) aborts, so she stays on call.
# With other timing, Ben's aborts instead. With `seed=0`, both abort, because each is prepared first on one of the two shards.
# That is also safe, but the clients should retry after a random backoff, so that they do not collide again.

# %% claim solved
assert [op.outcome for op in run.history][:2] == ["fail", "ok"] and check_isolation(run.history, "serializable")
validated = simulate(SerializableShard, {"s1": "SerializableShard", "k1": "Coordinator"}, client=Clerk,
                     workload={"c1": [], "c2": [], "c3": []}, script=late_commit, delay_ms=(5, 5), until_ms=200)
assert [op.outcome for op in validated.history] == ["fail", "ok", "ok"]
both = on_call(SerializableShard, seed=0)
assert [op.outcome for op in both.history][:2] == ["fail", "fail"]
yes = {(e.node, e.data.transaction) for e in both.trace.of_kind("send") if isinstance(e.data, Vote) and e.data.is_yes}
assert len(yes) == len(dict(yes)) == len(set(dict(yes).values())) == 2

# %% [markdown]
# ### All together
# The next check runs four clients through many random schedules, with delays, duplicates and crashes.
# It builds the dependency graph of each history, as you did in exercise 12.9, and looks for forbidden cycles.

# %% check=12.I
check("12.I")

# %% [markdown]
# ## 5. Timestamps and real time
# So far, one coordinator has issued every timestamp, which makes it a bottleneck.
# With several coordinators, each could use its own clock, but clocks are never perfectly synchronized.
#
# Suppose that you send your sister some money.
# A coordinator with a fast clock commits the transfer with timestamp 107 ms, and confirms it when the true time is 100 ms.
# Your sister then checks her balance through a coordinator with a slow clock, and gets a snapshot at 99 ms.
# She does not see the transfer, although it completed before she looked.
# We want timestamps to respect real time: a transaction that starts after another has completed must be ordered after it.
# Serializability with this extra guarantee is called **strict serializability**, or **external consistency**.
#
# **Serializability is not linearizability.**
# Serializability is about transactions on many keys, and accepts *any* serial order: your sister's stale read is serializable, with her transaction first.
# Linearizability (lab 04) respects real time, and so forbids that read, but it covers only single operations: both doctors could sign off in a store whose every read and write is linearizable.
# Strict serializability gives both guarantees.
#
# ### Exercise 12.11: wait out the uncertainty
# Google's Spanner makes clock uncertainty explicit with its TrueTime API.
# Our `self.now()` works the same way: it returns an interval `(earliest, latest)`, in milliseconds, that contains the true time.
# The clock's maximum error, ε, is `EPSILON_MS` (7 ms).
# Like Spanner, you will delay the announcement of each commit until its timestamp is certainly in the past.
# This is called **commit wait**.
# We order only commits in this way. For your sister's read, Spanner also takes snapshot timestamps from TrueTime.
#
# **A case to think through.** `self.now()` returns (93, 107). What is the lowest timestamp that cannot be in the past? How long does it take until that timestamp certainly is?

# %% exercise=12.11
@exercise("12.11", into=ClockCoordinator)       # 1 line
def commit_time(self) -> int:
    """Return the timestamp, in ms, for a transaction that commits now.

    - It must not be earlier than the true time.
    - It must be higher than `self.clock`, the last timestamp issued here.
    """
    # STUB: which end of self.now()?
    # BEGIN SOLUTION
    return max(self.now()[1], self.clock + 1)
    # END SOLUTION

@exercise("12.11", into=ClockCoordinator)       # about 5 lines
def wait(self, transaction: str) -> None:
    """Announce a commit as soon as its timestamp is certainly in the past.

    - Call `self.tell(transaction)` only when `earliest` is strictly greater
      than the commit timestamp, `self.decided[transaction]`.
    - Until then, set the timer ("wait", transaction), which calls this method
      again.
    - Wait no longer than necessary: normally 2 * EPSILON_MS, plus a few ms at
      most.
    - This method is also called when a node asks for the decision later. In
      that case, repeat the announcement.
    """
    # STUB: is the timestamp in the past?
    # BEGIN SOLUTION
    time, earliest = self.decided[transaction], self.now()[0]
    if earliest > time:
        self.tell(transaction)
    else:
        self.set_timer(("wait", transaction), time - earliest + 1)
    # END SOLUTION

# %% check=12.11
check("12.11")

# %% hints=12.11
# - Which end of the interval is certainly not in the past? Which is certainly not in the future?
# - Use `latest` as the timestamp, so that it is above every timestamp already announced. Announce it once `earliest` has passed it, so that every transaction that starts afterwards gets a higher one.
# - Return `max(self.now()[1], self.clock + 1)`. In `wait`, call `self.tell` if `self.now()[0] > self.decided[transaction]`. Otherwise set the timer to the difference plus 1 ms.

# %% [markdown]
# A commit timestamp is at least `latest`, and is announced once `earliest` has passed it. Any transaction that starts afterwards therefore gets a higher one, as [the notes on commit wait](../notes/12_transactions.md#Commit-wait) show.
#
# ## 6. What the guarantees cost
# To measure the cost of commit wait, we give one coordinator a clock that is ε ms fast and another a clock that is ε ms slow, and run them with and without the wait.

# %% predict
predict("12.11", "Messages take 1 to 2 ms. Without commit wait, what is the "
                 "smallest ε at which timestamps contradict real time?",
        key="first_inversion",
        options={"tiny": "1 ms or less",
                 "small": "a few ms",
                 "large": "tens of ms or more"})

# %% run
class NoWait(ClockCoordinator):
    """Announces every commit immediately."""

    def wait(self, transaction):
        self.tell(transaction)

# %% [markdown]
# The chart shows the latency, and the table after it shows how often timestamps contradict real time.

# %% chart
from labkit.figures import charts
from measurements import measure_commits

policies = {"commit wait": ClockCoordinator, "no wait": NoWait}
rows = [measure_commits(policy, base, epsilon, seed)
        for policy, base in policies.items()
        for epsilon in (0, 1, 4, 7, 50, 250) for seed in range(4)]
charts.sweep(rows, "ε (ms)", "latency (ms)", by="policy",
             title="Median commit latency")

# %% run
import pandas as pd

groups = pd.DataFrame(rows).groupby(["ε (ms)", "policy"])
inversions = groups.inversions.sum().unstack()
display(inversions)
least = min(inversions.index[inversions["no wait"] > 0], default=250)
display(reveal("first_inversion",
               "tiny" if least <= 1 else "small" if least < 10 else "large"))

# %% [markdown]
# The table counts **inversions**: pairs in which one transaction completed before another started, and yet has the higher timestamp.
# They appear once the clocks differ by more than the few message delays between two such commits.
# Commit wait eliminates them, and adds about 2ε to every commit.
# Better clocks therefore mean lower latency, which is why Spanner uses GPS receivers and atomic clocks to keep ε to a few milliseconds.

# %% claim solved
assert 1 < least < 10 and EPSILON_MS == 7
assert not inversions["commit wait"].any() and inversions.loc[7:, "no wait"].all()
latency = pd.DataFrame(rows).groupby(["ε (ms)", "policy"])["latency (ms)"].median().unstack()
assert all(0 <= row["commit wait"] - row["no wait"] - 2 * epsilon < 4 for epsilon, row in latency.iterrows())

# %% [markdown]
# What does serializability cost?
# Six clients each run transactions that read one account and append to one account.
# The fewer accounts there are, the higher the contention.

# %% chart
from measurements import abort_rate

levels = {"snapshot isolation": SnapshotShard,
          "serializable": SerializableShard}
rows = [abort_rate(level, shard, accounts, seed)
        for level, shard in levels.items()
        for accounts in (2, 4, 8, 16, 32, 64) for seed in range(4)]
charts.sweep(rows, "accounts", "abort rate", by="level",
             title="Cost of contention")

# %% [markdown]
# Both levels abort more transactions under high contention.
# The serializable shards abort more, because read-write conflicts now count as well as write-write conflicts.

# %% claim solved
rates = pd.DataFrame(rows).groupby(["accounts", "level"])["abort rate"].mean().unstack()
assert (rates["serializable"] > rates["snapshot isolation"]).all() and (rates.loc[2] > 2 * rates.loc[64]).all()

# %% [markdown]
# ## 7. Summary
# MVCC lets a transaction read a consistent snapshot of many shards without taking locks.
# Snapshot isolation checks only for write-write conflicts, and so allows write skew.
# Validating reads as well gives serializability, at the cost of more aborts.
# Cycles in the dependency graph reveal which level a history violates, and commit wait makes timestamps respect real time despite clock error.
#
# | term | meaning |
# |---|---|
# | serializability | Transactions behave as if they had run one at a time, in some order. |
# | strict serializability | That order also respects real time, as in linearizability. |
# | snapshot isolation | Each transaction reads from one snapshot, and the first committer wins. |
# | write skew | Two concurrent transactions write different keys, each of which the other has read, and both commit. |
# | two-phase locking | A transaction locks each key before using it, and acquires no lock after releasing one. |
# | MVCC | The store keeps timestamped versions, so that reads can use a snapshot. |
# | commit wait | A commit is announced only once its timestamp is certainly in the past. |

# %% [markdown]
# ### Questions
# 1. How could you keep one doctor on call with only snapshot isolation?
# 2. Why does a read-only transaction not need two-phase commit?
# 3. A read is told to retry for a whole second. What has happened, and which node can resolve it?
# 4. You assume that clocks are off by at most 7 ms, but one is off by 300 ms. What breaks, and what does not?
#
# <details><summary>Answers</summary>
#
# 1. Make both transactions write a common key, such as one for the shift, so that the first-committer-wins rule applies. In SQL, locking the rows that were read with `SELECT ... FOR UPDATE` has a similar effect.
# 2. It has nothing to commit, and its snapshot cannot change. On serializable shards, the writers are serialized by commit timestamp, so it fits into that order at its start timestamp. Under snapshot isolation it may fit nowhere, as the read-only anomaly shows.
# 3. A transaction that writes the key is in doubt on that shard, because its coordinator is down or unreachable. As in part b, the shard has to wait for that coordinator.
# 4. Timestamps no longer respect real time, so a snapshot may miss a transaction that has already completed. Atomic commit still holds, because the safety of 2PC does not depend on clocks.
#
# </details>
#
# ### In production
# - Oracle's "serializable" level is really snapshot isolation, so it allows write skew. TiDB calls its snapshot isolation "repeatable read".
# - PostgreSQL has offered true serializability since version 9.1. In 2020, Elle found a bug that let G2 cycles through even on a single healthy node (Jepsen, *PostgreSQL 12.3*).
# - CockroachDB works without special clock hardware. By default it assumes a maximum clock offset of 500 ms, and a node that finds itself too far from the others shuts down.
#
# ### Going further
# - 15 min: run `check_isolation(run.history, "strict serializable")` after section 4. What does it require beyond serializability?
# - 1 h: make the client retry an aborted transaction after a random backoff. How do the abort rates in section 6 change?
# - An evening: replace validation with two-phase locking, and prevent deadlocks with *wound-wait*: an older transaction aborts a younger lock holder that is not yet prepared, and a younger one waits. Compare the abort rates.
#
# ### Reading
# - Berenson et al., *A Critique of ANSI SQL Isolation Levels* (1995), sections 2 to 4, for the anomalies and snapshot isolation.
# - Adya, *Weak Consistency* (PhD thesis, 1999), chapter 3, for dependency graphs.
# - Fekete, O'Neil and O'Neil, *A Read-Only Transaction Anomaly Under Snapshot Isolation* (2004).
# - Kingsbury and Alvaro, *Elle: Inferring Isolation Anomalies from Experimental Observations* (2020), sections 1 to 3.
# - Peng and Dabek, *Large-scale Incremental Processing Using Distributed Transactions and Notifications* (2010), section 2, for Percolator, the model for exercises 12.7 and 12.8.
# - Corbett et al., *Spanner: Google's Globally-Distributed Database* (2012), sections 3 and 4.1, for TrueTime and commit wait.
#
# #### Reading guide
# Peng and Dabek, *Large-scale Incremental Processing Using Distributed Transactions and Notifications* (2010).
# This paper describes Percolator, which combines the two-phase commit of part b with snapshot isolation.
# Read sections 2.1 to 2.3, and trace Figure 4 through the pseudocode in Figure 6 (about 40 minutes).
# Skip everything from the notifications in section 2.4 onwards.
#
# 1. In exercise 12.5, the commit point is a write to the coordinator's disk. Which node coordinates a Percolator transaction, and what is its commit point? In Figure 4, suppose that this node crashes after step 3, or else after step 4. In each case, what does a later reader of Joe's balance do, and what does it read?
# 2. In part b, a participant that aborted on a timeout created €100. Percolator also aborts transactions whose coordinator only seems to be dead. Why is that safe? What takes the place of the `Ask` in exercise 12.6, and what must be available for it to succeed?
# 3. Section 2.3 argues that a read sees every write that commits below its start timestamp. Which order of events does the argument rely on, and where do exercises 12.5 and 12.7 enforce it? Give a run that goes wrong if a writer obtains its commit timestamp before it takes its locks.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("12")
