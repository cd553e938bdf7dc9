# %% part=tunable

# %% [markdown]
# # Lab 07b: Tunable consistency and session guarantees
# > Kim raises the price of tea and reloads the page. It still shows the old price. The store is working as designed: she asked for the fastest response, and got it from a replica that had not seen her write. What should she have asked for?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of lab 05, parts a and b: quorums, tags and write-back; no earlier code |
# | You will be able to | implement per-operation consistency levels; tell a failed operation from one with an unknown outcome; provide read-your-writes and monotonic reads in the client |

# %% setup
from labkit import Register, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, reveal, show_source, simulate
from labkit import hand_in
from labkit.consistency import check_bounded_staleness, check_sessions
from labkit.figures import charts
from given import *

# %% [markdown]
# ## 1. Consistency levels
# In part a, each store made one trade-off for all operations.
# But an account balance needs stronger guarantees than a product recommendation.
# With **tunable consistency**, as in Cassandra, each operation names a **consistency level** that says how many replicas it waits for.
#
# | level | waits for | guarantee |
# |---|---|---|
# | ONE | the first reply | The operation succeeds as long as one replica is reachable. |
# | QUORUM | a majority | A QUORUM read sees every completed QUORUM write. |
# | ALL | every replica | A completed write is visible to every read, even at ONE. |
# | LINEARIZABLE | a majority, and reads write back | Operations at this level are linearizable. |
#
# The replicas are given.
# Each stores the value with the highest **tag**, a version of the form (number, writer id), and periodically sends it to the other replicas.
# You write the client, which works in up to two phases:
#
# 1. In the **query phase**, it sends `Look` to all replicas, and each replies with its tag and value in `Found`.
# 2. In the **update phase**, it sends a tag and value to all replicas in `Keep`, and each acknowledges with `Kept`.
#
# These four messages correspond to `Query`, `QueryReply`, `Update` and `UpdateReply` in lab 05.

# %% run
show_source(Look, Found, Keep, Kept, TunableClient)

# %% [markdown]
# ### Exercise 7.4: quorum sizes

# %% exercise=7.4
@exercise("7.4", into=TunableClient)            # about 3 lines
def needed(self, level: str, count: int) -> int:
    """Return how many of `count` replicas must reply to complete a phase at
    this level.

    - "ONE" needs one reply.
    - "QUORUM" and "LINEARIZABLE" need a majority, so that any two quorums
      overlap.
    - "ALL" needs every replica.

    You may use `majority(count)`.
    """
    # STUB: map each level to a number
    # BEGIN SOLUTION
    return {"ONE": 1, "ALL": count}.get(level, majority(count))
    # END SOLUTION

# %% check=7.4
check("7.4")

# %% hints=7.4
# - Two of the four levels need the same number of replies.
# - Build a dict from level to number, and look up `level` in it.
# - `return {"ONE": 1, "QUORUM": majority(count), "LINEARIZABLE": majority(count), "ALL": count}[level]`.

# %% [markdown]
# ## 2. Completing an operation
# The client calls `on_enough` when the current phase has a quorum of replies.
# A write always needs both phases: the first to find the highest tag, and the second to store its value under a higher one.
# A LINEARIZABLE read must ensure that no later read can return an older value.
# It can do so by **writing back** the value that it found.
#
# ### Exercise 7.5: handle a quorum of replies
# This exercise gives you the requirements and leaves the design to you.
#
# A query finds €4 with the tag (7, "c2") on one replica, and €3 with (6, "c1") on two others.
# What happens next if the operation is a QUORUM read, a LINEARIZABLE read, or a write of €5?

# %% exercise=7.5
@exercise("7.5", into=TunableClient)            # about 9 lines
def on_enough(self) -> None:
    """Start the next phase of the pending operation, or complete it.

    Enough replicas have replied to `self.request`.

    - A write completes once enough replicas have stored `self.pending.value`.
      Its tag exceeds every tag that its query found or that this client has
      used before for this key.
    - A read returns the newest value that its query found.
    - A LINEARIZABLE read completes only when a majority is known to have that
      write or a newer one. Any other read takes a single round trip.
    - A read never creates a new version.

    Attributes: `self.is_read`, `self.level`, `self.request`, `self.replies`.
    Helpers: `self.newest()` and `self.new_tag()`; `self.keep(tag, value)`
    starts the update phase; `self.end(tag, value)` completes the operation
    with the tag and value that it wrote or read.
    """
    # STUB: is another phase needed?
    # BEGIN SOLUTION
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)
    # END SOLUTION

# %% check=7.5
check("7.5")

# %% hints=7.5
# - `self.request` tells you which phase has ended. Which operations need an update phase, and what do they send in it?
# - After a Keep, complete the operation with that Keep's tag and value. After a Look, a write starts the update phase with its own value and a new tag, a LINEARIZABLE read starts it with the newest tag and value, and any other read completes with them.
# - A write calls `self.keep(self.new_tag(), self.pending.value)`. A read takes `newest = self.newest()`, then calls `self.keep(newest.tag, newest.value)` or `self.end(newest.tag, newest.value)`.

# %% [markdown]
# ## 3. Timeouts and partial writes
# On the minority side of a partition, a QUORUM operation never gets enough replies.
# Each phase therefore times out after 400 ms (`PATIENCE_MS`), and the client reports one of two outcomes.
#
# - **Failed**: the operation did not take effect and never will, so the caller can safely retry it.
# - **Unknown**: the operation may have taken effect, or may still do so.
#
# "Failed" is more useful to the caller, but the client may report it only when it is certain.
#
# ### Exercise 7.6: handle a timeout

# %% exercise=7.6
@exercise("7.6", into=TunableClient)            # about 5 lines
def on_timer(self, name: str) -> None:
    """End the pending operation, because its current phase has timed out.

    - A read has failed in either phase, because it writes no new value.
    - A write in the query phase has failed, because its value was never sent.
    - A write in the update phase has an unknown outcome.
    - In every case, set `self.pending` to None afterwards.

    Attributes: `self.is_read`, `self.request` (a Look or a Keep).
    Helpers: `self.fail(operation)` reports a failure, and
    `self.give_up(operation)` reports an unknown outcome.
    """
    # STUB: could a replica have the value?
    # BEGIN SOLUTION
    if self.is_read or isinstance(self.request, Look):
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None
    # END SOLUTION

# %% check=7.6
check("7.6")

# %% hints=7.6
# - Can a replica have the value of a write that is still in the query phase? What about the update phase?
# - `self.request` tells you the phase: it is a Look or a Keep.
# - Use `if self.is_read or isinstance(self.request, Look): self.fail(self.pending)`, otherwise `self.give_up(self.pending)`. Then set `self.pending = None`.

# %% [markdown]
# ### Reading after a partial write
# The experiments in this notebook use the five regions of part a.
# They are *live runs* of your client once you have written it, and *recorded runs of the reference solution* until then.
#
# Part a showed that overlapping quorums are not enough for linearizability, and the same holds for your client.
# The price is €3, and a client in Amsterdam writes €4 at QUORUM.
# A partition starts between the two phases, so the new value reaches only two replicas, Amsterdam and Virginia.
# Ana's own links are not affected, so she can still reach all five replicas. She reads at QUORUM.
# After her read has completed, Ben reads at QUORUM on the majority side.

# %% run
from experiments import *

quorum = run_scenario("QUORUM", scenarios.PARTIAL_WRITE)
_, write, ana, ben = quorum.history
show_history(quorum, inversions(quorum))

# %% [markdown]
# The outcome of the write is unknown.
# Reporting "failed" would have been wrong, because Ana read its value.
#
# Ana read €4 and then Ben read €3, so the history is not linearizable, although R + W = 6 > N = 5.
# This is the new-old inversion of part a.
# Ben's quorum overlaps every *completed* write, but this write never completed.
# Now we run the same schedule at LINEARIZABLE.

# %% claim
assert (write.outcome, ana.result, ben.result) == ("info", "€4", "€3") and ana.returned < ben.invoked
assert linearizability(quorum) == "not linearizable" and list(inversions(quorum)) == [ben.id]

# %% run
atomic = run_scenario("LINEARIZABLE", scenarios.PARTIAL_WRITE)
show_history(atomic)

# %% [markdown]
# Ana's read writes €4 back to a majority before it returns, so Ben sees €4 as well.
# The write-back doubles the latency of both reads.

# %% claim
from experiments.metrics import latency_ms
reads = [op for op in atomic.history if op.f == "read"]
assert [op.result for op in reads] == ["€4", "€4"] and linearizability(atomic) == "linearizable"
assert all(1.9 < latency_ms(slow) / latency_ms(fast) < 2.1 for slow, fast in zip(reads, (ana, ben)))

# %% [markdown]
# ### Break it
# A colleague finds LINEARIZABLE reads too slow.
# Their client still writes to a majority, but it completes every read with the first reply.
# We test it twice: once without a partition and once with one.

# %% predict
predict("7.5", "In which test does the checker find a violation of "
        "linearizability?", key="first_reply",
        options={"connected": "only without a partition",
                 "partitioned": "only with a partition", "both": "in both",
                 "neither": "in neither"})

# %% run
tests = {
    "connected": run_scenario("first reply", scenarios.READS_DURING_WRITE),
    "partitioned": run_scenario("first reply", scenarios.ONE_WRITER)}
failed = [name for name, run in tests.items()
          if linearizability(run) == "not linearizable"]
display(show_history(tests["connected"], inversions(tests["connected"])))
display(reveal(
    "first_reply",
    "both" if len(failed) == 2 else failed[0] if failed else "neither"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The figure shows the test without a partition.
# The write reaches the replica in Virginia before the one in Tokyo, so Virginia reads €4 and then Tokyo reads €3.
# A partition makes it worse: the minority side keeps reading values that were overwritten seconds ago.
#
# </details>

# %% claim
assert failed == ["connected", "partitioned"]
assert [(op.client, op.result) for op in tests["connected"].history if op.f == "read"] == [("c2", "€4"), ("c4", "€3")]
assert max(staleness_ms(tests["partitioned"]).values()) > 3_000

# %% [markdown]
# ## 4. The levels during a partition
# As in part a, Amsterdam writes, Singapore reads, and Tokyo and Singapore are cut off for four seconds.
# This time, all four pairs of strips come from one store.

# %% chart
levels = run_stores(scenarios.ONE_WRITER,
                    ["ONE", "QUORUM", "LINEARIZABLE", "read ONE, write ALL"])
strips(levels)

# %% [markdown]
# - At ONE, the store is AP: both regions are fast and available, and reads in Singapore become stale.
# - At QUORUM and LINEARIZABLE, no read is stale, and Singapore is unavailable during the partition. LINEARIZABLE reads take twice as long.
# - Reading at ONE and writing at ALL moves the cost to the writer. Reads stay fast and fresh, but no write succeeds during the partition, even on the majority side.
#
# A QUORUM write takes two round trips, because it first queries the tags. Without ABD, the explorer in part a needed only one, because it used timestamps.
#
# The last three histories all happen to be linearizable, but only LINEARIZABLE guarantees that.
# The other two settings allow new-old inversions, which did not occur in this run.

# %% claim
from experiments.metrics import median_latency_ms
available = [(availability(run, "c1"), availability(run, "c5")) for run in levels.values()]
assert available == [(100, 100), (100, 0), (100, 0), (0, 100)]
assert [linearizability(run) for run in levels.values()] == ["not linearizable"] + ["linearizable"] * 3
assert [max(staleness_ms(run).values()) > 0 for run in levels.values()] == [True, False, False, False]
one, once, twice, local = (median_latency_ms(run, "c5") for run in levels.values())
assert max(one, local, median_latency_ms(levels["ONE"], "c1")) < 5 and 1.9 < twice / once < 2.1

# %% [markdown]
# ## 5. Session guarantees
# Back to Kim, who reads and writes at ONE.
# She changes the price from €3 to €4 through Tokyo, and a load balancer routes her next request through Amsterdam.

# %% run
no_session = run_scenario("ONE", scenarios.SWITCHING_REPLICAS)
show_history(no_session)

# %% [markdown]
# Her read reaches the replica in Amsterdam before her write does, so it returns €3.
#
# Kim does not need linearizability to avoid this.
# She needs guarantees about her own **session**, the sequence of operations of one client:
#
# - **Read-your-writes** (RYW): a read never returns anything older than the session's last write to that key.
# - **Monotonic reads** (MR): a read never returns anything older than an earlier read of that key in the session.
#
# These are two of the four **session guarantees** of Terry et al. (1994).
# The client can provide them without any change to the replicas: it remembers the tags that it has seen, and rejects older ones.
#
# ### Exercise 7.7: track the session's tags
# `Remembering` extends your client with this bookkeeping, and `SessionClient` uses it in the next exercise.
# A key that has never been written has the tag `NO_TAG`, which is `(0, "")`.

# %% claim
assert [op.value or op.result for op in no_session.history] == ["€3", "€4", "€3"] and "[stale]" in output

# %% exercise=7.7
@exercise("7.7", into=Remembering)              # about 1 line
def note(self, key: str, tag: Tag) -> None:
    """Record that the session has written or read `tag` for `key`.

    The given `end` method calls this after every successful operation.

    - Keep the highest tag of each key in `self.seen`. An older tag changes
      nothing.
    - Track each key separately.

    `self.seen` is a dict from key to tag, and starts empty.
    `NO_TAG` is lower than every other tag.
    """
    # STUB: keep the higher of the two tags
    # BEGIN SOLUTION
    self.seen[key] = max(tag, self.seen.get(key, NO_TAG))
    # END SOLUTION

# %% check=7.7
check("7.7")

# %% hints=7.7
# - What should happen if the session has seen (8, "c1") and now reads (7, "c2")?
# - `self.seen.get(key, NO_TAG)` is the tag recorded so far. Keep the higher of the two tags.
# - `self.seen[key] = max(tag, self.seen.get(key, NO_TAG))`.

# %% [markdown]
# ### Exercise 7.8: reject stale replies
# `on_message` calls `on_enough` when a phase has its quorum, and again for every further reply until the phase ends.
# The request went to all replicas, so a client that has only stale replies can simply wait for the next one.
# If no reply is new enough before the timeout, your `on_timer` from exercise 7.6 fails the read.

# %% exercise=7.8
@exercise("7.8", into=SessionClient)            # about 4 lines
def on_enough(self) -> None:
    """Continue the pending operation, unless that would break a session
    guarantee.

    - In the query phase (Look) of a read, do nothing if the newest reply has a
      lower tag than the session has seen for this key. The client then waits
      for more replies.
    - An equal tag is new enough.
    - In every other case, including all writes, continue at once.

    Attributes: `self.is_read`, `self.request`, `self.seen`,
    `self.pending.key`.
    Helpers: `self.newest()`, and `self.go_on()`, which continues as in
    exercise 7.5.
    """
    # STUB: are all of the replies stale?
    # BEGIN SOLUTION
    looks = self.is_read and isinstance(self.request, Look)
    if looks and self.newest().tag < self.seen.get(self.pending.key, NO_TAG):
        return  # wait for a newer reply, or for the timeout
    self.go_on()
    # END SOLUTION

# %% check=7.8
check("7.8")

# %% hints=7.8
# - In which phase, and for which type of operation, does the client choose the value that it returns?
# - Write one guard that returns early, then call `self.go_on()`. Do not call `self.newest()` in the update phase, because acknowledgements carry no tags.
# - `if self.is_read and isinstance(self.request, Look) and self.newest().tag < self.seen.get(self.pending.key, NO_TAG): return`.

# %% [markdown]
# Here is Kim's session again, with the session client.

# %% run
with_session = run_scenario("ONE with a session", scenarios.SWITCHING_REPLICAS)
show_history(with_session)

# %% [markdown]
# Her read now returns €4, but it takes about 190 ms instead of 2 ms.
# The client rejected the stale reply from Amsterdam and waited for a distant replica that had her write.
# All the rules of the store are in [the notes on tunable consistency](../notes/07_cap_trade_offs.md#Tunable-consistency).

# %% claim
from experiments.metrics import latency_ms
before, after = (run.history.operations[-1] for run in (no_session, with_session))
assert after.result == "€4" and 180 < latency_ms(after) < 200 and round(latency_ms(before)) in (1, 2)

# %% [markdown]
# ### All together
# This check runs your clients through partitions, crashes and changing link latencies.
# LINEARIZABLE must be linearizable, QUORUM reads must never be stale, ONE must stay available on both sides, and sessions must keep both guarantees.

# %% check=7.T
check("7.T")

# %% [markdown]
# ## 6. Parameter sweeps
# How does the cost of each level depend on the length of the partition?
# Once more, Amsterdam writes and Singapore reads, through partitions of zero to four seconds.
# The simulations are independent, so a live sweep runs them as Ray tasks.
# Without Ray it runs them one after another, with the same results.

# %% chart
lengths = run_sweep("partition length")
partition_length_chart(lengths)

# %% [markdown]
# With this writer and this reader, each setting shows one cost, which grows with the length of the partition.
# At ONE, reads are stale. At QUORUM, Singapore cannot read (and could not write either). With writes at ALL, writes are unavailable.

# %% claim
cost = {"ONE": "staleness", "QUORUM": "reads", "read ONE, write ALL": "writes"}
assert len(lengths.rows) == 15
for row in lengths.rows:
    assert row["length"] - 0.2 <= row[cost[row["levels"]]] < row["length"] + 1
    assert all(row[name] == 0 for name in cost.values() if name != cost[row["levels"]])

# %% [markdown]
# ### Every choice of N, R and W
# ONE, QUORUM and ALL are just names for quorum sizes, so we can try every size.
# A read waits for R of the N replicas, and a write waits for W in each of its phases.
# Part a drew these grids for five replicas; now they measure your client, with three, four and five.
# Each side of the partition writes a key that the other side reads.

# %% predict
predict("7.4", "A partition splits four replicas into two and two. Which "
        "sides can write at QUORUM?", key="even_split",
        options=["both", "one", "neither"])

# %% chart
sizes = run_sweep("quorum sizes")
display(quorum_size_chart(sizes))
even = next(row for row in sizes.rows
            if (row["n"], row["r"], row["w"]) == (4, 3, 3))
writing = bool(even["writes"]) + bool(even["asia_writes"])
reveal("even_split", ["neither", "one", "both"][writing],
       "Choose N = 4, and look at the column W = 3.")

# %% [markdown]
# Each cell is one simulation, and a dash means that no read succeeded during the partition.
# Try each N with the controls, and look for a cell above the black steps in which one side writes and the other reads.
#
# <details><summary>Explanation (open it after you predict)</summary>
#
# There is no such cell, for any N.
# A side with k replicas reads if R ≤ k, and writes if W ≤ k.
# If one side writes and the other reads, then R + W ≤ N, and the third grid shows stale reads.
# A longer partition increases their staleness, but does not change which cells are available.
#
# A majority of four is three, so an even split stops QUORUM on both sides.
# With an odd N, one of the two sides always has a majority.
#
# </details>

# %% claim
assert len(sizes.rows) == 2 * (9 + 16 + 25) and writing == 0
shorter = {(row["n"], row["r"], row["w"]): row["staleness"] for row in sizes.rows if row["length"] == 1}
for row in sizes.rows:
    minority = 1 if row["n"] == 3 else 2
    assert (row["reads"], row["writes"]) == (100 * (row["r"] <= minority), 100 * (row["w"] <= row["n"] - minority))
    assert (row["west_reads"], row["asia_writes"]) == (100 * (row["r"] <= row["n"] - minority), 100 * (row["w"] <= minority))
    assert row["r"] + row["w"] <= row["n"] or row["staleness"] == 0
    if (row["reads"] and row["writes"]) or (row["west_reads"] and row["asia_writes"]):
        assert row["r"] + row["w"] <= row["n"] and row["staleness"] > row["length"] / 2
        assert row["length"] == 1 or row["staleness"] > shorter[row["n"], row["r"], row["w"]]

# %% [markdown]
# ## 7. Summary
# A consistency level sets how many replicas an operation waits for, so each operation can make its own trade-off.
# Overlapping quorums prevent stale reads, but linearizability also needs reads to write back.
# A write that times out after sending its value has an unknown outcome.
# A client can provide session guarantees on its own, by remembering tags and waiting for a replica that is new enough.
#
# | term | meaning |
# |---|---|
# | tunable consistency | Each operation chooses how many replicas it waits for. |
# | new-old inversion | A read returns an older value than a read that completed before it started. |
# | session | The sequence of operations of one client. |
# | read-your-writes | A read returns nothing older than the session's own writes. |
# | monotonic reads | A read returns nothing older than the session's earlier reads. |

# %% [markdown]
# ### Questions
# 1. With writes at ALL and reads at ONE, why is no read stale? Why is the store still not linearizable?
# 2. A session has read a value with the tag (9, "c2"). Now it can reach only one replica, which has (7, "c1"). What does its next read at ONE return, and what would a client without a session get?
# 3. Why does the session client compare tags rather than values or wall-clock times?
# 4. What happens to Kim's guarantees if she continues on another device?
#
# <details><summary>Answers</summary>
#
# 1. A completed write is on every replica, so any replica returns it. While a write is in flight, only some replicas have it, so a new-old inversion is possible.
# 2. The read fails after the timeout. A client without a session gets the older value at once.
# 3. Tags order the writes to a key. Values have no such order, and clocks on different machines disagree (lab 02).
# 4. They are lost, because the new client has not seen her tags. Real systems pass the tags along in a session token.
#
# </details>
#
# ### In production
# - Cassandra has the levels ONE, QUORUM and ALL. Unlike ours, its QUORUM reads use [blocking read repair](https://cassandra.apache.org/doc/latest/operating/read_repair.html), a write-back, so that successive quorum reads are monotonic. Its linearizable operations, called lightweight transactions, use Paxos (lab 08).
# - Azure Cosmos DB offers five consistency levels. The default is session consistency, which uses [session tokens](https://learn.microsoft.com/en-us/azure/cosmos-db/how-to-manage-consistency).
# - MongoDB's [causally consistent sessions](https://www.mongodb.com/docs/manual/core/causal-consistency-read-write-concerns/) provide all four session guarantees when reads and writes use majorities.
#
# ### Going further
# - 15 min: the other two session guarantees are monotonic writes and writes-follow-reads. Does your client provide them? Test it with `check_sessions`, and explain the result from `new_tag`.
# - 1 h: let a session read retry once before it fails. Does availability improve for a client that switches replicas?
# - An evening: let each read state a staleness bound, and have the client choose the level (Terry et al., *Consistency-Based Service Level Agreements for Cloud Storage*, 2013).
#
# ### Reading
# - Terry et al., *Session Guarantees for Weakly Consistent Replicated Data* (1994), for the four guarantees.
# - Lakshman and Malik, *Cassandra: A Decentralized Structured Storage System* (2010), for the original design.
# - Bailis et al., *Probabilistically Bounded Staleness for Practical Partial Quorums* (2012), for how stale reads are in practice.
#
# None of these levels supports an atomic read-modify-write, such as selling the last packet of tea exactly once. That takes consensus, the subject of lab 08.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("07")
