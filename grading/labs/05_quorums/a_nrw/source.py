# %% part=nrw

# %% [markdown]
# # Lab 05a: Read and write quorums
# > The box office in Amsterdam announces that tickets are on sale. In Tokyo, Kim keeps reloading the page. What does she see?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: timeouts and unknown outcomes |
# | You will be able to | choose R and W to trade off freshness, availability and latency; write a quorum client with read repair; find stale reads and new-old inversions in a history |

# %% setup
from labkit import Register, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, replay, reveal, show_source
from labkit import simulate, spacetime
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Replication without a primary
# A ticket shop stores its offer on three replicas: n1 in Amsterdam, n2 in Virginia and n3 in Tokyo.
# The offer is a **register**: a single value that clients can read and write.
# There is no primary.
# A client sends each request to all three replicas and accepts the first reply.
#
# The box office (`box`) is in Amsterdam and Kim is in Tokyo, so each gets a reply from the local replica in about a millisecond.
# The other link latencies come from real measurements (`datasets/region_round_trips`).

# %% predict
predict("5.2", "The box office's write has completed. What can Kim's later "
        "reads return?", key="first_reply",
        options={"new": "only 'on sale'", "old": "only the old value",
                 "either": "either value"})

# %% run
from diagram_notes import updates_and, values

places = {**REGIONS, "box": "West Europe", "kim": "Japan East"}
three = dict(nodes=3, script=across(places), delay_ms=(0.5, 0.5), seed=5)
run = simulate(Shelf, client=FirstAnswer, workload=SALE, until_ms=127, **three)
spacetime(run, title="Each client accepts the first reply", notes=values,
          nodes=("n1", "box", "n2", "n3", "kim"),
          show=updates_and(box=("n1",), kim=("n3",)))

# %% claim
assert output.count("reads None") == 2 and output.count("stores on sale") == 3

# %% [markdown]
# Follow the two long arrows from `box`: its update reaches n2 after 45 ms and n3 after 125 ms.
# By then, n3 has already replied to both of Kim's reads.
#
# The next figure shows the clients' view of this run, with one bar for each operation, from request to response.
# To test your prediction, the cell also repeats the run with 30 reads.

# %% claim
arrivals = {e.node: round(e.time_us / 1000) for e in run.trace.of_kind("deliver") if isinstance(e.data, Update)}
assert (arrivals["n2"], arrivals["n3"]) == (45, 125)
assert all(op.returned_us - op.invoked_us <= 1_100 for op in run.history)

# %% run
from demos import freshness, reads_after

verdict = check_linearizable(run.history, Register())
display(history_figure(run, verdict, title="Kim's second read is stale"))
longer = simulate(Shelf, client=FirstAnswer,
                  workload={**SALE, "kim": [("read",)] * 30}, **three).history
values = reads_after("box", longer, "kim")
display(reveal(
    "first_reply", freshness(values, "on sale"),
    f"{values.count(None)} of her {len(values)} later reads "
    "returned the old value."))

# %% [markdown]
# Kim's second read starts after the write has completed, yet it returns the initial value, None.
# This is a **stale read**.
# The history is therefore not **linearizable**: no single copy of the register could have produced it.
#
# Suppose instead that the box office waited for two replicas, and so did Kim.
# There are only three, so at least one of Kim's replicas would have the write.
# In general (Gifford 1979):
#
# - **N** replicas store the value.
# - A write completes when **W** replicas have acknowledged it. They form a **write quorum**.
# - A read waits for **R** replicas, a **read quorum**, and returns the newest of their values.
#
# Two disjoint quorums would need R + W different replicas.
# So if **R + W > N**, every read quorum shares a replica with every write quorum.
# This property is called **quorum intersection**.
# (Many textbooks also require any two write quorums to intersect. We will order concurrent writes by their versions instead.)

# %% claim
assert verdict.verdict == "violation" and freshness(values, "on sale") == "either"
write, second = next(op for op in run.history if op.f == "write"), list(run.history)[-1]
assert second.result is None and second.invoked_us > write.returned_us

# %% [markdown]
# ## 2. A quorum client
# To identify the newest value, every write carries a version called a **tag**: a pair (number, writer id).
# Python compares tuples from left to right, so `(4, "c2") > (4, "c1") > (3, "c9")`.
# The given replica, `Shelf`, keeps the value with the highest tag.
#
# You write the client, `QuorumStore`.
# It exchanges the same messages as in the diagram above, but waits for a quorum of replies.

# %% run
show_source(Query, QueryReply, Update, UpdateReply)

# %% [markdown]
# The given code sends the requests, clears `self.replies` for each new phase, and discards replies to earlier phases.
# It does not filter out duplicates.
# It passes each `UpdateReply` to your `on_confirmed`, and each `QueryReply` to your `on_answer`.
#
# ### Exercise 5.1: wait for a write quorum

# %% exercise=5.1
@exercise("5.1", into=QuorumStore)              # about 3 lines
def on_confirmed(self, source: NodeId, reply: UpdateReply) -> None:
    """Handle replica `source`'s acknowledgement of the pending write.

    - Store the reply in `self.replies[source]`.
    - Call `self.end()` as soon as W different replicas have acknowledged the
      write.

    W is `self.w`. After `self.end()`, this method is not called again for this
    write.
    """
    # STUB: store the reply, then count
    # BEGIN SOLUTION
    self.replies[source] = reply
    if len(self.replies) == self.w:
        self.end()
    # END SOLUTION

# %% check=5.1
check("5.1")

# %% hints=5.1
# - The network can duplicate a reply. Should you count messages or replicas?
# - A dict holds each key once, so its length is the number of replicas that have replied.
# - Write `self.replies[source] = reply`, then `if len(self.replies) == self.w: self.end()`.

# %% [markdown]
# ### Exercise 5.2: wait for a read quorum

# %% exercise=5.2
@exercise("5.2", into=QuorumStore)              # about 4 lines
def on_answer(self, source: NodeId, reply: QueryReply) -> None:
    """Handle replica `source`'s reply to the pending query.

    - Store the reply in `self.replies[source]`.
    - As soon as R different replicas have replied, call `self.go_on(newest)`
      once, where `newest` is the reply with the highest tag.

    R is `self.r`. For a read, `self.go_on` completes the operation with that
    value.
    """
    # STUB: as in 5.1, then pick the newest
    # BEGIN SOLUTION
    self.replies[source] = reply
    if len(self.replies) == self.r:
        self.go_on(max(self.replies.values(), key=lambda reply: reply.tag))
    # END SOLUTION

# %% check=5.2
check("5.2")

# %% hints=5.2
# - Count the replicas as in exercise 5.1. Which of their replies do you pass on?
# - `max(..., key=...)` over `self.replies.values()` finds the reply with the highest tag.
# - When `len(self.replies) == self.r`, call `self.go_on(max(self.replies.values(), key=lambda reply: reply.tag))`.

# %% [markdown]
# Here is the ticket sale again.
# `OneR2W2` is your client, for one writer, with R = 2 and W = 2.
# There are similar classes for every R and W from 1 to 5.

# %% run
run = simulate(Shelf, client=OneR2W2, workload=SALE, until_ms=900, **three)
history_figure(run, check_linearizable(run.history, Register()))

# %% [markdown]
# Kim now sees the sale.
# The cost is latency: every operation waits for a replica on another continent, which takes between 90 and 170 ms.

# %% claim solved
assert [op.result for op in run.history if op.client == "kim"] == ["on sale"] * 2
assert all(89_000 < op.returned_us - op.invoked_us < 171_000 for op in run.history)

# %% [markdown]
# ## 3. Multiple writers
# A single writer can simply number its writes 1, 2, 3.
# With several writers, a new write could get a lower number than an earlier one, and the replicas would ignore it.
# So in `SharedStore`, a write first queries R replicas and then chooses a number above all those that it sees.
#
# Two concurrent writers can still choose the same number.

# %% predict
predict("5.3", "c1 and c2 write concurrently and choose the same number. "
        "Which value do the replicas keep?", key="tie",
        options={"c1": "c1's", "c2": "c2's",
                 "depends": "it depends on the replica"})

# %% [markdown]
# ### Exercise 5.3: choose a tag

# %% exercise=5.3
@exercise("5.3", into=SharedStore)              # about 2 lines
def choose_tag(self, known: list[Tag]) -> Tag:
    """Return the tag for a new write.

    - The tag is (number, self.id).
    - Its number is higher than the number of every tag in `known`.

    `known` is never empty. It holds the tags from R replicas and this client's
    own last tag, which may belong to a write that timed out.
    """
    # STUB: find the highest number in known
    # BEGIN SOLUTION
    return max(number for number, _ in known) + 1, self.id
    # END SOLUTION

# %% check=5.3
check("5.3")

# %% hints=5.3
# - A tag has two elements. Which one orders successive writes, and which one breaks ties?
# - Add one to the highest number in `known`, and pair it with your own id.
# - Use `return max(number for number, _ in known) + 1, self.id`.

# %% [markdown]
# In the next run, two clients start writing at the same moment.
# `ManyR2W2` is your `SharedStore` with R = W = 2.

# %% run
race = {client: [("write", None, client)] for client in ("c1", "c2")}
run = simulate(Shelf, client=ManyR2W2, workload=race, delay_ms=(8, 12))
kept = {run.observe(replica)["value"] for replica in run.system.node_ids}
reveal("tie",
       "c1" if kept == {"c1"} else "c2" if kept == {"c2"} else "depends",
       "The replicas' tags are "
       f"{[run.observe(n)['tag'] for n in ('n1', 'n2', 'n3')]}.")

# %% [markdown]
# Every replica keeps c2's value, whichever update arrives first, because the writer id in the tag breaks the tie.
# The rule is arbitrary, but all replicas apply the same one, so they converge.

# %% claim solved
assert kept == {"c2"}
assert {e.data.tag for e in run.trace.of_kind("send") if isinstance(e.data, Update)} == {(1, "c1"), (1, "c2")}

# %% [markdown]
# ## 4. Read repair
# A replica that misses a write stays stale until the next write.
# But a reader that hears from it can notice the problem and send it the newest value.
# Dynamo calls this **read repair**.
# It happens in the background, after the read has returned.
# A repair carries the phase number `REPAIR` (0), which no operation uses.
#
# ### Exercise 5.4: repair stale replicas
# This exercise gives you the requirements and leaves the design to you.
#
# Suppose that n1 replies with the tag (5, "c1") and n2 with (3, "c1"), and the read returns.
# Then n3's reply arrives, with (6, "c2").
# Which replicas need which update, before and after that late reply?

# %% exercise=5.4
@exercise("5.4", into=RepairingStore)           # about 4 lines
def repair(self) -> None:
    """Bring the replicas that replied to the latest read up to date.

    - When this method returns, every replica that replied with an outdated tag
      has been sent the newest write among the replies.
    - A repair repeats an existing write. It never creates a new version.
    - Replicas that are up to date, or have not replied, are sent nothing.

    This method is called when a read completes, and again after each late
    reply to that read. `self.replies` maps each replica to its QueryReply so
    far. Use REPAIR as the phase of an Update, so that its acknowledgement is
    ignored.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: who needs which update?
    # BEGIN SOLUTION
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    for replica, reply in self.replies.items():
        if reply.tag < newest.tag:
            self.send(replica, Update(REPAIR, newest.tag, newest.value))
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 5.4</summary>
#
# - If an earlier call already sent a replica the newest write, you may send it again or skip it.
#
# </details>

# %% check=5.4
check("5.4")

# %% hints=5.4
# - A late reply can be older or newer than all earlier ones. Which replicas are stale in each case?
# - The simplest design keeps no state. On every call, find the reply with the highest tag, and send its tag and value to every replica in `self.replies` that has a lower tag.
# - Find `newest` with `max`, as in exercise 5.2. Then loop over `self.replies.items()` with `if reply.tag < newest.tag: self.send(replica, Update(REPAIR, newest.tag, newest.value))`.

# %% [markdown]
# Read repair sends the newest value, with its original tag, to every replica that replied with a lower tag.
# All the rules of this client are in [the notes on read and write quorums](../notes/05_quorums.md#Read-and-write-quorums).
#
# ## 5. Choosing R and W
# Larger quorums tolerate fewer failures.
# A read needs R reachable replicas, and a write needs W.
#
# ### Exercise 5.5: size the quorums
#
# With five replicas, can reads tolerate three failures while writes tolerate one?
# What if writes must tolerate two?

# %% exercise=5.5
@exercise("5.5")                                # about 4 lines
def choose_quorums(n: int, reads_survive: int,
                   writes_survive: int) -> tuple[int, int] | None:
    """Return quorum sizes (r, w) for n replicas, or None if no sizes work.

    - No read is stale.
    - Reads complete when any `reads_survive` replicas are down.
    - Writes complete when any `writes_survive` replicas are down. Assume a
      single writer, so a write needs w replicas and no query.
    - Both r and w are between 1 and n. If several pairs work, return any of
      them.

    `reads_survive` and `writes_survive` are between 0 and n - 1.
    """
    # STUB: how large can each quorum be?
    # BEGIN SOLUTION
    r, w = n - reads_survive, n - writes_survive
    return (r, w) if r + w > n else None
    # END SOLUTION

# %% check=5.5
check("5.5")

# %% hints=5.5
# - What is the largest r for which reads still complete with that many replicas down?
# - Take the largest allowed r and the largest allowed w. If these quorums do not intersect, smaller ones do not either.
# - Compute `r, w = n - reads_survive, n - writes_survive`, and return `(r, w) if r + w > n else None`.

# %% [markdown]
# For example, with five replicas, reads that tolerate four failures need R = 1.
# That forces W = 5, so writes tolerate no failure at all.
#
# ### All together
# A register is **regular** (Lamport 1986) if every read returns the value of the latest completed write, or of a write that is concurrent with the read.
# Lamport assumed a single writer. With several, we accept the value of any completed write that was not followed by another one before the read started.
# This check runs your client with several values of N, R and W.
# With R + W > N, your register must be regular.
# With smaller quorums, the check expects some stale reads: if there are none, your client is waiting for too many replies.

# %% check=5.Q
check("5.Q")

# %% [markdown]
# ## 6. Reads during a write
# Does a regular register behave like a single copy?
# The next run uses made-up latencies instead of the world map.
# The box office raises the price from €40 to €60 while its links to n2 and n3 are slow (the script `slow_cables`).
# Ana is close to n1 and n2, and Ben is close to n2 and n3.

# %% predict
predict("5.2", "N = 3 and R = W = 2. Ana has read the new price. "
        "What can Ben's later reads return?", key="inversion",
        options={"new": "only the new price", "old": "only the old price",
                 "either": "either price"})

# %% run
prices = {"box": [("write", None, "€40"), ("write", None, "€60")],
          "ana": [("read",)], "ben": [("read",)] * 4}
slow = dict(client=OneR2W2, script=slow_cables(6), delay_ms=(2, 2))
run = simulate(Shelf, workload=prices, **slow)
history_figure(run, check_linearizable(run.history, Register()))

# %% claim solved
assert "not linearizable" in output

# %% chart
longer = simulate(Shelf, workload={**prices, "ben": [("read",)] * 20},
                  **slow).history
values = reads_after("ana", longer, "ben")
reveal(
    "inversion", freshness(values, "€60"),
    f"In a longer run, {values.count('€40')} of his {len(values)} later reads "
    "returned €40.")

# %% [markdown]
# Ana's read returns €60.
# Ben's last two reads start after that, and return €40.
# They are not stale, because the write of €60 is still in progress, so a regular register may return either price.
# But a single copy could never go back from €60 to €40.
# This anomaly is a **new-old inversion**.
# Regularity constrains each read separately and says nothing about how two reads relate, so it is weaker than linearizability.
#
# Does read repair prevent it?
# The next run uses `R2W2`, your client with read repair.
# Ana's client sends €60 to n2 as soon as her read returns, but her link to n2 is slow.

# %% claim solved
ana = next(op for op in run.history if op.client == "ana")
assert ana.result == "€60" and reads_after("ana", run.history, "ben") == ["€40"] * 2
assert max(run.history, key=lambda op: op.returned_us).value == "€60"
assert freshness(values, "€60") == "either"

# %% run
def far_from_n2(run):
    slow_cables(16)(run)
    run.network.set_link("ana", "n2", delay_ms=(60, 60))

run = simulate(Shelf, client=R2W2, workload=prices, script=far_from_n2,
               delay_ms=(2, 2))
history_figure(run, check_linearizable(run.history, Register()))

# %% [markdown]
# The inversion remains: Ben's last read starts after Ana has read €60, and reaches n2 before her repair does.
# To prevent this, Ana would have to wait for the repair *before* she returns.
# Part b adds exactly that round trip.

# %% claim solved
ana = next(op for op in run.history if op.client == "ana")
assert ana.result == "€60" and reads_after("ana", run.history, "ben") == ["€40"]
assert "read() = '€40' by ben" in output
repair = next(e for e in run.trace.of_kind("deliver") if (e.peer, e.node) == ("ana", "n2") and isinstance(e.data, Update))
assert repair.time_us > list(run.history)[-1].returned_us

# %% [markdown]
# ### Break it
# The client below waits for R replies, as yours does, but returns the first one instead of the newest.
# In this run, the link from Amsterdam to Tokyo is congested and takes 400 ms.

# %% run
class IgnoresTags(OneR2W2):
    def go_on(self, newest):
        first = next(iter(self.replies.values()))
        OneR2W2.go_on(self, first)

def congested(run):
    across(places)(run)
    run.network.set_link("box", "n3", delay_ms=(400, 400))

run = simulate(Shelf, client=IgnoresTags, workload=SALE, script=congested,
               delay_ms=(0.5, 0.5), until_ms=900)
history_figure(run, check_linearizable(run.history, Register()))

# %% [markdown]
# Kim's second read is stale again, because her local replica replies first and receives the write last.
# Quorum intersection guarantees that *some* reply is up to date.
# The reader still has to find that reply by comparing tags.

# %% claim solved
assert reads_after("box", run.history, "kim") == [None] and "not linearizable" in output

# %% [markdown]
# ## 7. Measure the trade-offs
# We now compare all nine combinations of R and W on three replicas.
# For two seconds, the box office in Amsterdam keeps writing, and Kim in Tokyo keeps reading.
# A read counts as stale if it missed at least one completed write.
# In all these heat maps, a darker cell is worse.

# %% chart
from itertools import product
from demos import trade_offs
from labkit.figures import quorum_grid

cells = [{"r": r, "w": w, **trade_offs(globals()[f"OneR{r}W{w}"])}
         for r, w in product((1, 2, 3), repeat=2)]
quorum_grid(cells, "stale %", title="Stale reads")

# %% chart
reads = quorum_grid(cells, "read ms", title="Median read latency")
writes = quorum_grid(cells, "write ms", title="Median write latency")
(reads | writes).resolve_scale(color="independent")

# %% [markdown]
# The outlined cells have R + W > N.
# None of them has a stale read, but in each one, reads or writes wait for another continent.
# R = 2 with W = 1 has no stale reads either, but only because of these particular link latencies.
#
# To measure availability, we repeat each run with Tokyo's replica isolated. Kim can still reach the other two.

# %% chart
reads = quorum_grid(cells, "reads timed out %", title="Unavailable reads")
writes = quorum_grid(cells, "writes timed out %", title="Unavailable writes")
(reads | writes).resolve_scale(color="independent")

# %% [markdown]
# With R = 3, every read times out, and with W = 3, every write does.
# That leaves R = W = 2 as the only outlined cell in which both are available.

# %% claim solved
grid = {(cell["r"], cell["w"]): cell for cell in cells}
overlapping = {size: cell for size, cell in grid.items() if sum(size) > 3}
assert all(c["stale %"] == 0 and max(c["read ms"], c["write ms"]) > 80 for c in overlapping.values())
assert grid[2, 1]["stale %"] == 0 < grid[1, 2]["stale %"] < grid[1, 1]["stale %"]
for (r, w), cell in grid.items():
    assert (cell["reads completed %"], cell["writes completed %"]) == (100 * (r < 3), 100 * (w < 3))
    assert (cell["reads timed out %"], cell["writes timed out %"]) == (100 * (r == 3), 100 * (w == 3))

# %% [markdown]
# ### Tail latency and throughput
# The median hides the slowest requests.
# **Tail latency** describes them, usually with the 99th percentile, **p99**: the time within which 99% of requests complete.
# **Throughput** is the number of operations completed per second.
#
# In the next experiment, five replicas share a datacenter, and 1% of all messages are delayed by up to 100 ms.
# One client reads 500 times, and pauses for 5 ms after each read.

# %% chart
for client in (OneR1W1, OneR3W1, OneR5W1):
    run = simulate(Shelf, nodes=5, client=client,
                   workload={"c1": [("read",)] * 500}, delay_ms=(1, 3),
                   tail=0.01, tail_ms=100, until_ms=60_000)
    frame = run.history.to_frame()
    p50, p99 = (frame.returned_ms - frame.invoked_ms).quantile([0.5, 0.99])
    throughput = 1000 * len(frame) / frame.returned_ms.max()
    print(f"R = {client.r}: median {p50:4.1f} ms, p99 {p99:5.1f} ms, "
          f"throughput {throughput:3.0f} reads/s")

# %% [markdown]
# The medians are similar, but the tails are not.
# With R = 5, a read depends on ten messages, so about one read in ten hits a delay.
# With R = 3, the client simply ignores the two slowest replicas, and p99 stays low.
# Quorums mask slow replicas as well as failed ones.
#
# This client waits for each read, so higher latency also lowers its throughput.
# In a real system, more clients raise the total throughput until the servers saturate, which our simulator does not model.

# %% claim solved
import re
rows = [tuple(map(float, row)) for row in re.findall(r"median +([\d.]+) ms, p99 +([\d.]+) ms, throughput +(\d+)", output)]
one, quorum, everyone = rows
assert everyone[0] - one[0] < 3 and quorum[1] < 7 and everyone[1] > 50
assert one[2] > quorum[2] > everyone[2]
assert 0.06 < (frame.returned_ms - frame.invoked_ms > 6.1).mean() < 0.14

# %% [markdown]
# ## 8. Summary
# If R + W > N, every read quorum intersects every write quorum, so a read sees every completed write.
# Larger quorums cost latency and tolerate fewer failures.
# Tags order the writes, and the writer id breaks ties in the same way on every replica.
# Read repair helps replicas converge, but it does not prevent new-old inversions.
#
# | term | meaning |
# |---|---|
# | quorum intersection | Every read quorum shares a replica with every write quorum. |
# | stale read | A read returns a value that a completed write had already replaced. |
# | regular register | A read returns the latest completed write or a concurrent one. |
# | tag | A version (number, writer id) that orders the writes. |
# | read repair | A reader sends the newest value to stale replicas. |
# | new-old inversion | One read returns a new value, and a later read returns an older one. |
# | tail latency | The latency of the slowest requests, such as p99. |

# %% [markdown]
# ### Questions
# 1. N = 3, R = 1 and W = 3 gives fast reads that are never stale. Why is this setting rarely used?
# 2. With several writers, why must a write query R replicas rather than just one?
# 3. A team runs N = 5, R = 2 and W = 3 for a month and sees no stale read. What have they shown?
# 4. If clients read often enough, does read repair make R = W = 1 regular?
# 5. A replica loses its data in a crash and rejoins. Why does R + W > N no longer prevent stale reads?
#
# <details><summary>Answers</summary>
#
# 1. A single failed replica blocks every write, so writes fail about three times as often as they would on one server.
# 2. The query must intersect the quorum of the latest completed write. Otherwise the new tag could be lower than that write's tag, and reads would never return the new value.
# 3. Only that, so far, writes have spread faster than reads arrived. R + W = N, so the quorums need not intersect, and one slow link can cause a stale read.
# 4. No. A read can always reach a stale replica after the write has completed and before the repair arrives.
# 5. The one replica that a read quorum shares with a write quorum may be the one that forgot the write. That is why the replicas in part b persist an update before they acknowledge it.
#
# </details>
#
# ### In production
# - Cassandra lets each request choose a consistency level, such as ONE, QUORUM or ALL, and uses timestamps as tags.
# - Riak calls the three parameters `n_val`, `r` and `w`.
# - DynamoDB does not expose quorums, but its prices reflect a similar trade-off: an eventually consistent read costs half as much as a strongly consistent one.
#
# ### Going further
# - 15 min: move the replicas to other regions (see `datasets/region_round_trips/README.md`). Find a placement in which a client next to any replica can read with R = 2 in under 30 ms.
# - 1 h: give the replicas different numbers of votes, as Gifford did. What condition replaces R + W > N?
# - An evening: change R and W while the store is running. What must happen before a client can use the new sizes?
#
# ### Reading
# - Gifford, *Weighted Voting for Replicated Data* (1979), sections 1 to 3.
# - DeCandia et al., *Dynamo: Amazon's Highly Available Key-value Store* (2007), sections 4.5 and 5.
# - Lamport, *On Interprocess Communication* (1986), for regular and atomic registers.
# - Bailis et al., *Probabilistically Bounded Staleness for Practical Partial Quorums* (2012), for staleness when R + W ≤ N.
# - Dean and Barroso, *The Tail at Scale* (2013), for tail latency.
#
# In part b, you eliminate new-old inversions and make the register linearizable.
