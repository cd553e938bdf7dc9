# %% part=testing_real_databases

# %% [markdown]
# # Lab 22b: Capstone: testing real databases
# > The database replied "OK". Three seconds later, the order is gone. Is that a bug, or is it in the manual?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | histories and linearizability from lab 07; no answers from any other notebook |
# | You will be able to | test a real database by fault injection; classify errors as definite or indeterminate; reproduce write skew, stale reads and lost writes; choose a Redis durability setting and state its cost |
# | Read first | Kingsbury 2020, *Jepsen: etcd 3.4.3*, section 1 |

# %% setup
from labkit import check, check_isolation, exercise, hint, predict, replay
from labkit import reveal, show_source, solution, your_code
from labkit import hand_in
from given import *
from given_b_faults import *
from given_b_redis_model import simulate_redis

# %% [markdown]
# ## 1. The method
# **Fault injection** tests a system by causing its faults on purpose.
# We follow the method of Jepsen, a project that has tested more than two dozen databases, queues and coordination services this way.
# Clients run a workload and record a history, while a **nemesis** partitions and kills the servers.
# A checker then decides whether the history is one that the database promised.
# (**Chaos engineering** applies the same idea to a production system, and watches its SLIs instead.)
#
# This notebook tests real PostgreSQL, etcd and Redis servers.
# It starts them itself, on free loopback ports and with temporary data, and never connects to any other server.
# They stop when the cell ends, even if you interrupt it.
#
# **You do not have to install anything.**
# If a database is missing, its cells analyse a recorded run and say so, and the checks never need a server.
# To run the experiments yourself, on Linux, macOS or WSL:
#
# | | |
# |---|---|
# | servers | `conda install -c conda-forge etcd redis-server postgresql`, or any other way that puts `etcd`, `redis-server`, `initdb` and `postgres` on your `PATH` |
# | client libraries | `%pip install redis "psycopg[binary]"` in a cell; then restart the kernel |
#
# Real runs are not deterministic.
# The text describes the recorded runs, and your numbers will differ.
#
# ## 2. PostgreSQL: two concurrent transactions
# A hospital needs at least one doctor on call.
# Alice and Bob each start a transaction, see that nobody is on leave, and record their own leave.
# We run this at two isolation levels, and give the histories to lab 12's isolation checker.

# %% predict
predict("22.5", "At PostgreSQL's Repeatable Read level, how many doctors "
                "remain on call?", key="doctors",
        options={"0": "none", "1": "one", "2": "both"})

# %% run
# NBVAL_IGNORE_OUTPUT
import figures_b
import stores

postgres = stores.postgresql_experiment()
on_call = {}
for level, observed in postgres.details.items():
    final = observed["final"]
    on_call[level] = [name for name in final if not final[name]]
    history = figures_b.doctors_history(observed)
    print(f"\n{level}\n  errors at COMMIT: {observed['errors']}")
    print("  on call:", ", ".join(on_call[level]) or "nobody")
    print("  checker:", check_isolation(history, "serializable").reason)
reveal("doctors", str(len(on_call["REPEATABLE READ"])))

# %% [markdown]
# At Repeatable Read, both transactions commit and nobody is on call.
# This is **write skew**, and it is not a bug: that level provides snapshot isolation, which allows it.
# The checker reports it as G2, a dependency cycle: each transaction missed the other's write, so neither can come first in a serial order.
# At Serializable, PostgreSQL aborts Bob's transaction with SQLSTATE 40001, a **serialization failure**.
# If Bob retries, he sees Alice's leave.

# %% claim
assert on_call == {"REPEATABLE READ": [], "SERIALIZABLE": ["bob"]}
assert postgres.details["SERIALIZABLE"]["errors"] == {"alice": None, "bob": "40001"}
skew, serial = map(figures_b.doctors_history, postgres.details.values())
assert check_isolation(skew).verdict == "violation"
assert check_isolation(skew, "snapshot isolation")
assert check_isolation(serial)

# %% [markdown]
# ## 3. What does an error mean?
# Bob's error is definite: his transaction will never take effect.
# A timeout is different, because the request may have been executed, may be executed later, or may be lost.
# That is an **indeterminate outcome**.
# A history therefore records one of three outcomes for each operation.
#
# | outcome | meaning | if you record it by mistake |
# |---|---|---|
# | `ok` | It took effect. | The checker reports a lost write that was never promised. |
# | `fail` | It did not take effect, and never will. | A later read sees the write, and the checker rejects a correct database. |
# | `info` | It may take effect at any time after it started, or never. | The checker has to accept more histories, and can miss a real bug. |
#
# Our clients never retry.
# A hidden retry could apply a write twice, or report "refused" for a write whose first attempt succeeded.
# They pass what they saw to your function as a `Response`.

# %% run
show_source(Response)

# %% [markdown]
# You can rely on the following facts about the protocols, and on no others.
#
# - **Network.** "refused" means that no connection could be opened. "reset" means that an open connection broke, and "timeout" that no reply arrived in time.
# - **PostgreSQL.** The client sends a transaction's statements one by one, and then COMMIT. It stops at the first error, which is the one in the `Response`. The server rolls back any transaction that it is not asked to commit. For the other stores, `commit_sent` is always False.
# - **Redis.** After a write has been applied, the client can send `WAIT n timeout`. This blocks until `n` replicas have received the write or the timeout expires, and returns how many have. It changes no data.
#
# | store | error code | meaning |
# |---|---|---|
# | etcd | `"400"` | The request was invalid, and was not proposed. |
# | etcd | `"503"` | The member is unavailable, for example because it gave up waiting for a proposal to commit. |
# | Redis | `"READONLY"` | The server is a replica, and accepts no writes. |
# | Redis | `"NOREPLICAS"` | The primary accepts no writes while it has too few replicas. |
# | PostgreSQL | `"40001"`, `"40P01"` | The transaction was rolled back after a serialization failure or a deadlock. |
# | PostgreSQL | `"57P01"` | The server is shutting down, and ends the session wherever it is. |
# | any | any other | Unknown. |
#
# ### Exercise 22.5: classify a response

# %% exercise=22.5
@exercise("22.5")                               # about 12 lines
def classify_outcome(response: Response) -> str:
    """Return "ok", "fail" or "info".

    - No false alarms: the checker must never blame a correct database. "ok"
      claims that the database confirmed everything that the client asked for.
      "fail" claims that the request has changed no data, and never will.
    - No missed bugs: make the strongest claim that the facts above justify.
      "ok" is the strongest, and "info" claims nothing.

    Both apply to reads and writes, in all three stores.
    """
    # STUB: could it still take effect?
    # BEGIN SOLUTION
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= response.replicas_wanted
        return "ok" if is_replicated else "info"
    if not response.is_write or response.network_error == "refused":
        return "fail"
    if response.code in ("400", "READONLY", "NOREPLICAS", "40001", "40P01"):
        return "fail"
    if response.store == "postgresql" and not response.commit_sent:
        return "fail"
    return "info"
    # END SOLUTION

# %% check=22.5
check("22.5")

# %% hints=22.5
# - For each kind of response, can you describe a run in which the data changes anyway? How far could the request have got?
# - Make "info" the default, and return "fail" only when you can name the fact that proves it. There are four such proofs. A response without an error can still confirm less than the client asked for.
# - Without a network error or an error code, the outcome is "ok" if enough replicas acknowledged, and otherwise "info". With an error, it is "fail" for a read, a refused connection, one of the five codes that mean a rejection or a rollback, or a PostgreSQL transaction whose COMMIT was not sent. Everything else is "info".

# %% [markdown]
# After the doctors, the PostgreSQL experiment ran the order workload of part a: gets and puts of four keys.
# Halfway through, it stopped the server without a clean shutdown, and restarted it.
# Now that you can classify the responses, we can run the same linearizability checker as in part a.

# %% run
with your_code():
    display(figures_b.response_table(postgres, classify_outcome))
    print(check_orders(postgres.history(classify_outcome)).reason)

# %% [markdown]
# The table can list a reset write under two outcomes: it is `info` if COMMIT had been sent, and `fail` otherwise.
# The history is linearizable: PostgreSQL recovered from its write-ahead log, and no read missed a committed write.
# A test like this can find bugs, but it cannot prove that there are none.

# %% claim solved
assert check_orders(postgres.history(classify_outcome))
assert any(attempt.response.network_error == "refused" for attempt in postgres.attempts)

# %% [markdown]
# ## 4. etcd: two kinds of read
# etcd is a key-value store built on Raft.
# A client can read from any member, either with the default settings or with the option `serializable`.
#
# We start three members, each with a writer and one reader of each kind.
# The members talk to each other through TCP proxies, so that the nemesis can drop their traffic.
# It partitions the leader from its peers, heals the partition, and then kills and restarts a leader.
# The run takes about 12 s.

# %% predict
predict("22.5", "Which reads, together with the writes, will be linearizable?",
        key="etcd_reads",
        options={"both": "both kinds", "default": "only the default reads",
                 "serializable": "only the serializable reads",
                 "neither": "neither"})

# %% run
# NBVAL_IGNORE_OUTPUT
etcd = stores.etcd_experiment()
for fault, start_ms, end_ms in etcd.faults:
    print(f"{start_ms / 1000:.1f} s to {end_ms / 1000:.1f} s: {fault}")

# %% run
with your_code():
    display(figures_b.response_table(etcd, classify_outcome))
    default = etcd.history(classify_outcome, without="serializable")
    local = etcd.history(classify_outcome, without="default")
    outcome = {(True, True): "both", (True, False): "default",
               (False, True): "serializable", (False, False): "neither"}[
        bool(check_orders(default)), bool(check_orders(local))]
    display(reveal("etcd_reads", outcome,
                   f"Default reads: {check_orders(default).reason}."))
    display(figures_b.counterexample(local, "Serializable reads in etcd"))

# %% [markdown]
# By default, a member confirms with a majority that it is up to date before it answers a read.
# With the option `serializable`, it answers from its own state.
# Despite the name, this is etcd's weaker option, whereas Serializable is PostgreSQL's strongest level: serializability alone does not require a read to be recent.
#
# The default reads are linearizable, at the price of timing out on the partitioned member.
# The serializable reads keep succeeding there, and that allows a **stale read**.
# Out of hundreds of operations, the checker has picked the few that prove it: the last read returns a value that had already been overwritten.
#
# This is documented behaviour, and it is your follower read from part a without the staleness bound.
# A serializable read can also be stale without any fault, at a follower that has not yet applied the latest entry.

# %% claim solved
assert outcome == "default"
assert len(local) > 200
assert len(check_orders(local).violation.core) <= 4
_, start_ms, end_ms = etcd.faults[0]
def outcomes(role):
    return {op.outcome for op in default + local if op.client == f"{etcd.details['isolated']} {role}" and start_ms + 50 < op.start_ms < end_ms - 1_000}
assert (outcomes("default"), outcomes("serializable")) == ({"fail"}, {"ok"})

# %% [markdown]
# ## 5. Redis: be the nemesis
# Redis uses **asynchronous replication**: the primary acknowledges a write without waiting for a replica.
# Our deployment has a primary, r1, and one replica, r2.
# Four clients each write a new key every 40 ms, and all start at r1.
#
# A **failover** works as follows.
#
# 1. `promote` makes r2 a primary. Clients c3 and c4 switch to it at once.
# 2. As soon as r1 is running and not partitioned, it becomes a replica of r2 and replaces its data with r2's. Only then do c1 and c2 switch.
#
# Half a second after the last fault, the clients stop, and any partition or pause ends.
# We then read every key from the final primary: r2 if it was promoted, and otherwise r1.
# A key that is missing although its write was `ok` is a **lost acknowledged write**.

# %% run
show_source(partition, heal, promote, kill, pause, resume)

# %% [markdown]
# ### Exercise 22.6: make Redis lose writes

# %% exercise=22.6
@exercise("22.6")                               # 1 to 4 lines
def fault_schedule() -> list[Fault]:
    """Return faults under which Redis loses at least 20 acknowledged writes.

    - Use at most 10 faults, in time order, at times from 0 to 4,000 ms.
    - Do not kill the final primary.

    Build the list from partition, heal, promote, kill, pause and resume, as in
    `[pause(500, "r2"), resume(900, "r2")]`. The check runs a simulated model
    of Redis. Try it with `lost_writes(simulate_redis(schedule))`.
    """
    # STUB: what does r2 never receive?
    # BEGIN SOLUTION
    return [partition(500), promote(1_500), heal(3_500)]
    # END SOLUTION

# %% check=22.6
check("22.6")

# %% hints=22.6
# - A write is lost if r1 acknowledges it, r2 never receives it, and r2 ends up as the primary.
# - Killing r1 loses only the writes that are in flight. Keep r1 acknowledging writes for a while, with replication blocked.
# - Partition the servers, promote r2 while they are partitioned, and heal a second or two later.

# %% [markdown]
# Now we run your schedule against real Redis, and compare the result with the model's.

# %% run
# NBVAL_IGNORE_OUTPUT
with your_code():
    schedule = fault_schedule()
    redis_run = stores.redis_experiment(schedule)
    history = redis_run.history(classify_outcome)
    print(len(lost_writes(history)), "acknowledged writes were lost;",
          "for your schedule, the model predicts",
          len(lost_writes(simulate_redis(schedule))))
    display(figures_b.write_timeline(redis_run, classify_outcome))
    display(figures_b.counterexample(history, "A lost write in Redis"))

# %% [markdown]
# In the recorded run, Redis lost about half of the writes that it had acknowledged, and no client saw an error for them.
# They fall into two groups.
# Before the promotion, all four clients wrote to r1, which could no longer replicate.
# After it, there were two primaries, which is **split brain**, and r1 discarded the writes of c1 and c2 when it rejoined.

# %% claim solved
lost = lost_writes(history)
assert 0.45 < len(lost) / sum(op.f == "put" and op.outcome == "ok" for op in history) < 0.55
assert {op.client for op in lost if op.start_ms < 1_450} == set(REDIS_CLIENTS)
assert {op.client for op in lost if op.start_ms > 1_550} == {"c1", "c2"}
assert check_orders(history).verdict == "violation"

# %% [markdown]
# ## 6. Choose a durability setting
# Redis has three settings (`SETTINGS`) that sound as if they might help.
#
# | setting | what it does |
# |---|---|
# | `appendfsync always` | The server flushes each write to its disk before acknowledging it. |
# | `min-replicas-to-write 1` | The primary rejects writes unless it has heard from a replica recently; we set that limit to 1 s. |
# | `WAIT 1` | The client follows each write with `WAIT 1 200`, and treats the write as acknowledged only if that returns 1. |
#
# ### Exercise 22.7: choose a setting, and predict its cost

# %% exercise=22.7
@exercise("22.7")                               # about 4 lines
def durability_setting() -> Prediction:
    """Return the setting that stops your schedule from losing writes.

    Return a Prediction with these fields:
    - `setting`: one of the strings in SETTINGS.
    - `slower_without_faults`: does a write take longer than by default?
    - `acknowledges_without_replica`: can a write be acknowledged while the
      primary is cut off from its replica?
    - `unacknowledged_writes_can_survive`: can a write that was not
      acknowledged be found by the final reads?
    """
    # STUB: who has an acknowledged write?
    # BEGIN SOLUTION
    return Prediction("WAIT 1", slower_without_faults=True,
                      acknowledges_without_replica=False,
                      unacknowledged_writes_can_survive=True)
    # END SOLUTION

# %% check=22.7
check("22.7")

# %% hints=22.7
# - The lost writes were on r1 all along. Would it have helped if they had been on its disk?
# - One setting tests whether the replica *was* reachable a moment ago. Another tests whether it has *this* write.
# - Waiting for the replica takes a round trip, and cannot succeed during a partition. Section 3 says what happens to the write in that case.

# %% [markdown]
# The next cell runs your schedule on real Redis with each setting, which takes about 15 s.

# %% chart
with your_code():
    schedule, prediction = fault_schedule(), durability_setting()
    print("You chose", prediction.setting)
    runs = {None: redis_run}
    for setting in SETTINGS:
        runs[setting] = stores.redis_experiment(schedule, setting)
    display(figures_b.settings_table(runs, classify_outcome))
    display(figures_b.trade_off(runs, classify_outcome))

# %% [markdown]
# `appendfsync always` does not help, because r1 discards its data when it rejoins, wherever that data is stored.
# `min-replicas-to-write` limits the loss to the writes that r1 accepts before it notices the partition.
# Only `WAIT 1` loses nothing.
# It adds a round trip to every write, and it reduces availability: nothing is acknowledged during the partition, not even by r2, which has no replica of its own.
# Its bar is short because our closed-loop clients spend their time waiting, so the chart understates that cost: coordinated omission again.

# %% claim solved
lost = figures_b.settings_table(runs, classify_outcome)["acknowledged, lost"]
assert lost["WAIT 1"] == 0 < lost["min-replicas-to-write 1"] < 0.7 * lost["defaults"]
assert lost["appendfsync always"] > 0.9 * lost["defaults"]
assert not [op for op in runs["WAIT 1"].history(classify_outcome) if op.f == "put" and op.outcome == "ok" and 550 < op.start_ms < 3_200]
assert len(runs["WAIT 1"].attempts) < len(redis_run.attempts) / 2

# %% [markdown]
# ### Break it
# A careless tester records every write that was not acknowledged as `fail`.
# Here is the same `WAIT 1` run, classified both ways.

# %% run
def careless(response):
    outcome = classify_outcome(response)
    return "fail" if outcome == "info" else outcome

with your_code():
    fault_schedule(), durability_setting()  # the runs above need both
    for classify in (classify_outcome, careless):
        judgement = check_orders(runs["WAIT 1"].history(classify))
        print(f"{classify.__name__}: {judgement.reason}")

# %% [markdown]
# The careless history contains a read of a write that "never happened", so the checker rejects it.
# That bug is in the test: r2 applied those writes, and only `WAIT` timed out.
# Before you report a violation, check how each operation in the counterexample was classified.

# %% claim solved
assert check_orders(runs["WAIT 1"].history(classify_outcome))
assert judgement.verdict == "violation"

# %% [markdown]
# ## 7. Summary
# The method that tested your own protocols also works on a black box: run clients, inject faults, and check the history.
# None of these anomalies is a bug.
# Each is a documented trade-off that a default or an option makes for you.
#
# | database | anomaly | prevented here by | cost |
# |---|---|---|---|
# | PostgreSQL at Repeatable Read | write skew | Serializable | aborted transactions |
# | etcd with serializable reads | stale read | the default reads | a round trip to a majority; no reads in a minority |
# | Redis with failover | lost acknowledged write | `WAIT 1` with one replica | a round trip to the replica; no acknowledgements without it |

# %% [markdown]
# ### Questions
# 1. With two replicas, find a schedule that loses an acknowledged write despite `WAIT 1`.
# 2. Why is it safe to record a read that timed out as `fail`, but not a write?
# 3. A tester records every error as `info`. Can the checker now reject a correct database? What can it miss?
# 4. Our PostgreSQL test kills the server's processes. Would it notice if the server never called `fsync`?
# 5. The `WAIT 1` history was linearizable. Does that make Redis with `WAIT` a linearizable store?
#
# <details><summary>Answers</summary>
#
# 1. Partition one replica, so that only the other one acknowledges the writes. Then kill the primary and promote the partitioned replica. Raft prevents this with its election restriction.
# 2. A read has no effect, so leaving it out cannot make any other operation look wrong. A write may still take effect and be read.
# 3. No, `info` permits everything that `fail` permits. It misses a database that applies a write after rejecting it, and the checker has more orders to search.
# 4. No. The data survives in the operating system's page cache. That test needs a power failure, or a file system that simulates one.
# 5. No. Our workload reads only at the end. During the split brain, a read at r1 could return a write that is later discarded, or miss one that r2 has applied.
#
# </details>
#
# ### In production
# - Jepsen (2020) found that key-value operations in etcd 3.4.3 appeared strictly serializable, but that its locks did not guarantee mutual exclusion. In 2022, the etcd team published a postmortem on version 3.5, in which a crash could leave committed transactions missing on one member.
# - Jepsen (2020) found 21 issues in development builds of Redis-Raft, including total data loss on any failover.
# - From 2011 to 2020, PostgreSQL's Serializable level allowed some non-serializable executions on a single healthy server. Jepsen's randomly generated transactions exposed the bug in version 12.3.
# - The Redis documentation says that `WAIT` improves data safety, but does not make Redis a strongly consistent store.
#
# ### Going further
# - 15 min: write `to_history(local).to_lines()` to a file, and check it from a terminal with `labkit check-history FILE --model kv`.
# - 1 h: add reads to the Redis workload in `stores.py`, and confirm the answer to question 5.
# - An evening: write an adapter for a database that you use, and find out from its manual which errors are definite.
#
# ### Reading
# - Kingsbury's Jepsen analyses of *etcd 3.4.3*, *Redis-Raft 1b3fbf6* and *PostgreSQL 12.3* (all 2020).
# - Kingsbury and Alvaro, *Elle: Inferring Isolation Anomalies from Experimental Observations* (2020).
# - Basiri et al., *Chaos Engineering* (2016).
