# %% part=reads

# %% [markdown]
# # Lab 10b: Linearizable reads with ReadIndex and leases
# > Nine out of ten requests are reads. Does each of them really have to be written to five disks?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a; Raft's commit rule from lab 09 |
# | You will be able to | serve linearizable reads without the log; derive the length of a lease from a bound on clock drift; show how a bad clock causes a stale read; compare protocols by throughput and tail latency |
# | Notes | The notes on ReadIndex and leases state all the rules. Try exercises 10.5 to 10.7 before you read them. |

# %% setup
from labkit import KeyValue, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster, use_answers
from labkit import hand_in
from labkit.figures import sweep
from given import *

use_answers("10.1", "10.2", "10.3")

# %% [markdown]
# ## 1. A stale read
# One client keeps changing the entry code for a door, and another keeps reading it.
# In part a, a read is a command like any other: the leader appends it to the log, replicates it, and replies after applying it.
# That is correct, but it seems wasteful, since the leader already has all the data.
#
# `BlindStore` therefore lets the leader reply immediately from its local state.
# In the next run, a partition leaves the leader and the reader on one side, and the writer and the other nodes on the other.

# %% predict
predict("10.5",
        "The partition never heals. When does the old leader stop serving "
        "stale values?",
        key="end_of_stale_reads",
        options={"stops": "after about an election timeout",
                 "never": "never"})

# %% run
import demos

found = find_stale_read(BlindStore, Clerk)
if found:
    display(history_figure(*stale_moment(found[0]),
                           title="A deposed leader's read"))
gets = [op for op in found[0].history
        if op.f == "get" and op.outcome == "ok"] if found else []
stale = demos.stale_reads(found[0]) if found else []
span_ms = (stale[-1].returned_us - stale[0].returned_us) / 1000 if stale else 0
display(reveal(
    "end_of_stale_reads",
    "never" if span_ms > 300 and stale[-1] is gets[-1] else "stops",
    f"{len(stale)} reads were stale, over {span_ms:.0f} ms."))

# %% [markdown]
# The marked read started after a newer code had been acknowledged, but it returned the old one.
# The other nodes had elected a new leader, and the partition kept the old leader from finding out.
# A leader has no election timer, so the stale reads continue for as long as the reader asks.
# A node that believes it is the leader may already have been deposed.

# %% claim solved
from demos import stale_reads
assert span_ms > 300 and stale[-1] is gets[-1]
assert stale_reads(found[0]) and stale_moment(found[0])[1].verdict == "violation"
assert sum(found[0].observe(node)["role"] is Role.LEADER for node in ("n1", "n2", "n3")) == 2

# %% [markdown]
# ## 2. The ReadIndex protocol
# Before it serves a read, a leader must know two things.
#
# **Which entries are committed.** A new leader has every committed entry in its log, but its `commit_index` may lag behind.
# It catches up only when it commits an entry from its own term (recall the commit rule of lab 09, part b).
# If no client writes, that never happens, so the leader appends an empty entry of its own, a **no-op**.
#
# **That it has not been deposed.** The leader sends a `Ping` to its peers, and each peer that is still in the leader's term confirms with a `Pong`.
# We call this exchange a *round*.
# A new leader needs a majority of votes, so a round that a majority confirms is evidence that there was none.
#
# Together, these steps form the **ReadIndex** protocol.
# The leader picks a **read index**, the log position that the read must reflect. It confirms its leadership, and replies once it has applied that index.
# Here is a scripted run.

# %% run
spacetime(demos.normal_read(), title="A ReadIndex read in normal operation",
          notes=demos.read_notes)

# %% predict
predict("10.6",
        "All the pings for Ana's read are lost. Then Ben's read arrives, "
        "and a majority confirms his round. Who gets a reply? (Section 5 "
        "has the answer.)",
        key="lost_round",
        options={"ben": "only Ben",
                 "both": "both",
                 "other": "nobody, until Ana retries"})

# %% [markdown]
# `IndexStore` provides the rounds, and keeps each pending get as a `Read`.
# `Request` and `Reply` are the same as in part a.

# %% run
show_source(Request, Reply, Ping, Pong, Read, IndexStore.start_round,
            IndexStore.on_pong, IndexStore.confirmed_round)

# %% [markdown]
# ## 3. The no-op entry
# ### Exercise 10.4: append a no-op after an election

# %% exercise=10.4
@exercise("10.4", into=IndexStore)                     # about 2 lines
def become_leader(self) -> None:
    """Take over as leader, and append a no-op (Raft paper, section 8).

    - Do everything that `Store.become_leader(self)` does.
    - Append one entry, the command NOOP in the current term. No client waits
      for it.
    - Send that entry to every peer before you return.

    `self.take(command)` appends a command and sends it to the peers.
    """
    # STUB: initialize, then append
    # BEGIN SOLUTION
    Store.become_leader(self)
    self.take(NOOP)
    # END SOLUTION

# %% check=10.4
check("10.4")

# %% hints=10.4
# - You need two lines, and their order matters. What state does `take` rely on?
# - `take` uses `next_index` to decide which peers get the new entry, and `Store.become_leader` initializes `next_index`.
# - Call `Store.become_leader(self)`, then `self.take(NOOP)`.

# %% [markdown]
# ## 4. Starting a read
# When a read arrives, the leader records two numbers and continues with other work: the read index, and the round that must be confirmed.

# %% predict
predict("10.5", "A round of pings is in flight when a read arrives. "
                "May the read rely on that round?", key="round_in_flight",
        options={"yes": "yes", "no": "no",
                 "quick": "only if the round is confirmed quickly"})

# %% [markdown]
# ### Exercise 10.5: start a read
#
# **A case to think through.** The previous leader committed a put at index 5, acknowledged it and crashed. The new leader has that entry, and its no-op at index 6, but its `commit_index` is still 4.
# A get arrives. What could it return with a read index of 4? From when on can the leader trust its commit index?

# %% exercise=10.5
@exercise("10.5", into=IndexStore)                     # about 5 lines
def begin_read(self, client: NodeId, request: Request) -> None:
    """Start a get at the leader, without the log (dissertation, 6.4).

    To accept the get, append one Read to the list `self.reads`. Exercise 10.6
    replies once its `round` is confirmed and its `index` is applied. Treat a
    retried or delayed get like any other, and leave earlier Reads alone.

    - Freshness: the reply reflects every entry that was committed before the
      get arrived, whether by this leader, an earlier one or a later one.
    - Progress: the read needs no further request to complete, and never waits
      for an uncommitted write of the current term.
    - Availability: a leader may refuse a get instead of accepting it, but only
      until it has committed its no-op.
    - Cost: an accepted get starts at most one round, and a refused one none.

    `self.start_round()` pings the peers and returns the round's number.
    `self.refuse(client, request.number)` makes the client retry. From lab 09,
    you have `self.commit_index`, `self.last_log_index`, `self.current_term`
    and `self.term_at(index)`. Committed entries may not be applied yet.
    """
    # STUB: which index, and which round?
    # BEGIN SOLUTION
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    index, number = self.commit_index, self.start_round()
    self.reads.append(Read(client, request.number, request.key, index, number))
    # END SOLUTION

# %% check=10.5
check("10.5")

# %% hints=10.5
# - When can `self.commit_index` be lower than an index that some leader has committed? And at which moment does a Pong show that its sender still followed this leader?
# - Only a round that starts after the get arrives rules out a later leader. The commit index covers the entries of earlier leaders only once the no-op is committed. Until then, either refuse the get or make it wait for the no-op.
# - If the entry at the commit index is not from the current term, refuse the get. Otherwise, start a round, and append a Read with the client, the request's number and key, the commit index and the new round.

# %% [markdown]
# ## 5. Serving a read
# The given code calls `serve_reads` whenever a `Pong` arrives or entries are applied.

# %% [markdown]
# ### Exercise 10.6: serve pending reads
# This exercise states the properties. Work out when a read is ready.
#
# **A case to think through.** The latest confirmed round is 4, `commit_index` is 9 and `last_applied` is 8.
# Three reads are pending, with (round, read index) equal to (3, 8), (4, 9) and (5, 9).
# Which of them can the leader answer now, and what is each of the others waiting for?

# %% exercise=10.6
@exercise("10.6", into=IndexStore)                     # about 6 lines
def serve_reads(self) -> None:
    """Reply to the pending reads that are ready (dissertation, 6.4).

    - Leadership: a reply needs proof that a majority followed this node at
      some time since the read's round started.
    - Freshness: the value reflects every entry up to the read's index.
    - Progress: a read is ready as soon as both hold. Every ready read gets
      exactly one Reply now, and no other read gets one.
    - The Reply has done=True, the key's current value (None if it has none),
      and this node's id as `leader_id`.
    - Afterwards, the list `self.reads` holds exactly the reads that are not
      ready.
    - A read never changes the replicated state.

    You may use `self.confirmed_round()`, `self.last_applied` and `self.data`.
    """
    # STUB: which reads are ready?
    # BEGIN SOLUTION
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            reply = Reply(read.number, True, self.data.get(read.key), self.id)
            self.send(read.client, reply)
        else:
            later.append(read)
    self.reads = later
    # END SOLUTION

# %% check=10.6
check("10.6")

# %% hints=10.6
# - What does a confirmed round prove about the rounds before it? When does a committed entry become visible in `self.data`?
# - A read is ready when a majority has confirmed its round or a later one, and this node has applied its read index. Collect the other reads in a new list, instead of removing items while you iterate.
# - If `read.round <= self.confirmed_round() and read.index <= self.last_applied`, send `Reply(read.number, True, self.data.get(read.key), self.id)` to `read.client`. Otherwise, append the read to `later`. Finish with `self.reads = later`.

# %% [markdown]
# The next cell runs the situations from the last two predictions on your store.

# %% run
display(demos.reveal_from("round_in_flight", demos.round_in_flight))
display(demos.reveal_from("lost_round", demos.lost_round))

# %% [markdown]
# A read cannot rely on a round that started before it arrived.
# A peer may have confirmed that round and then, while its `Pong` was delayed, helped to elect a new leader that has already committed a write.
# Any later round will do, however, even one that another read started.
# The read must also wait for its read index, because a committed write is not visible until it has been applied.
# That index is the leader's commit index, which it can trust only once it has committed its no-op.
# [The notes on ReadIndex](../notes/10_replicated_store.md#Reads-with-ReadIndex) prove that such a read is linearizable.
#
# Now we repeat the partition from section 1 with 20 seeds.
# A leader that is cut off cannot get a round confirmed, so it serves no stale reads.

# %% claim solved
assert (demos.round_in_flight()[0], demos.lost_round()[0]) == ("no", "both")

# %% run
found = find_stale_read(IndexStore, Clerk, seeds=20)
print("found a stale read" if found else "no stale read in 20 runs")

# %% claim solved
assert found is None and "no stale read" in output

# %% [markdown]
# ## 6. Leases
# A round needs no disk write, but it costs two messages per peer and a round trip.
# The leader can skip it if its peers make a promise: after receiving a ping, a node grants no votes for 150 ms, the minimum election timeout (`ELECTION_MS[0]`).
# For a while after a confirmed round, no other leader can then be elected.
# During this time, the leader holds a **lease** and can serve reads locally.
#
# `LeaseStore` starts a round with every heartbeat, so the lease is normally in place before a read arrives, as in this scripted run.

# %% run
display(spacetime(demos.lease_read(), title="A read under a lease",
                  notes=demos.lease_notes, to_scale=True))
show_source(LeaseStore.on_ping, LeaseStore.promise)

# %% [markdown]
# How long does the lease last?
# A peer's promise starts when the ping *arrives*.
# The leader does not know that time; it knows only when it sent the ping and when the `Pong` came back.
#
# Clocks also run at slightly different rates, which is called **clock drift**.
# If a peer's clock is fast, its 150 ms are over sooner than the leader expects.
# We assume that no clock runs more than `CLOCK_RATIO` = 1.1 times as fast as another.
#
# We also assume that the clock is **monotonic**: nobody sets it back during a lease.
# Our nodes read `self.now_ms`, a wall clock that does not guarantee this (lab 02, part a).
# A real implementation must time its lease with a monotonic clock, and section 8 shows why.

# %% claim
assert (ELECTION_MS[0], CLOCK_RATIO, int(ELECTION_MS[0] / CLOCK_RATIO)) == (150, 1.1, 136)

# %% predict
predict("10.7", "From which moment must the leader measure its lease?",
        key="lease_start", options={"sent": "when it sent the pings",
                                    "confirmed": "when a majority had replied",
                                    "midway": "halfway between the two"})

# %% [markdown]
# ### Exercise 10.7: compute when the lease expires
#
# **A case to think through.** The leader sends a ping at 1,000 ms on its clock, and the `Pong` arrives at 1,060 ms.
# How early can the peer's promise have started? If the peer's clock could run twice as fast as the leader's, how early could the promise end on the leader's clock?

# %% exercise=10.7
@exercise("10.7", into=LeaseStore)                     # about 3 lines
def lease_end(self) -> float:
    """Return when the lease expires, on this node's clock.

    - Safety: until that time, the promises of a majority are certain to hold,
      for any message delays and any drift within CLOCK_RATIO. A promise lasts
      ELECTION_MS[0] on the peer's clock.
    - The lease is as long as safety allows.
    - Return 0 if the confirmed round is 0 or is missing from `self.sent_ms`.
      In both cases, no round of this term is confirmed yet.

    `self.confirmed_round()` returns the latest round that a majority has
    confirmed. `self.now_ms` reads this node's clock, and `self.sent_ms` maps a
    round to the time at which its pings were sent. See the dissertation,
    section 6.4.1.
    """
    # STUB: a start plus a duration
    # BEGIN SOLUTION
    sent_ms = self.sent_ms.get(self.confirmed_round())
    return 0 if sent_ms is None else sent_ms + ELECTION_MS[0] / CLOCK_RATIO
    # END SOLUTION

# %% check=10.7
check("10.7")

# %% hints=10.7
# - What is the earliest moment at which a peer's promise can have started? How short can the promise be on the leader's clock?
# - Assume the worst case for both: the ping arrived instantly, and the peer's clock is as fast as the bound allows.
# - Look up when the latest confirmed round was sent, and return 0 if there is no such time. Otherwise, add the length of a promise divided by the drift bound.

# %% [markdown]
# Here is your lease after a round that takes 60 ms.

# %% run
demos.reveal_from("lease_start", demos.lease_start)

# %% claim solved
assert demos.lease_start()[0] == "sent" and "1136 ms" in output

# %% [markdown]
# The leader must assume the worst twice.
# The ping may have arrived instantly, so the promise may have started when the ping was *sent*.
# The peer's clock may run 1.1 times as fast, so its 150 ms may take only 150 / 1.1 ≈ 136 ms on the leader's clock.
#
# > **end of the lease = send time + length of a promise / drift bound**
#
# Here that is 1,136 ms, and the round trip has already used up 60 ms of the lease.
# [The notes on leader leases](../notes/10_replicated_store.md#Leader-leases) show why no other leader can be elected before then.
#
# ### Exercise 10.8: serve reads under the lease

# %% exercise=10.8
@exercise("10.8", into=LeaseStore)                     # about 6 lines
def begin_read(self, client: NodeId, request: Request) -> None:
    """Serve a get locally if the lease allows it (dissertation, 6.4.1).

    - If `self.now_ms` is before `self.lease_end()`, and an entry of the
      current term is committed, reply immediately. The Reply has done=True,
      the key's value in `self.data` (None if it has none), and `self.id` as
      `leader_id`.
    - In that case, send nothing else and add nothing to `self.reads`. You may
      assume that all committed entries have been applied.
    - Otherwise, fall back to `IndexStore.begin_read(self, client, request)`.
    """
    # STUB: test both conditions
    # BEGIN SOLUTION
    has_lease = self.now_ms < self.lease_end()
    if has_lease and self.term_at(self.commit_index) == self.current_term:
        value = self.data.get(request.key)
        self.send(client, Reply(request.number, True, value, self.id))
    else:
        IndexStore.begin_read(self, client, request)
    # END SOLUTION

# %% check=10.8
check("10.8")

# %% hints=10.8
# - The lease shows that there is no newer leader. What else did the leader need to know in exercise 10.5?
# - Without a valid lease, ReadIndex is slower but still correct.
# - Reply if `self.now_ms < self.lease_end() and self.term_at(self.commit_index) == self.current_term`. Otherwise, call `IndexStore.begin_read(self, client, request)`.

# %% [markdown]
# ## 7. Test both protocols
# The next check runs ReadIndex and lease reads under partitions, crashes and lossy links.
# It lets clocks drift almost as far as `CLOCK_RATIO` allows, and it also measures what a read costs.

# %% check=10.R
check("10.R")

# %% [markdown]
# ## 8. Break it
# This time we break the assumptions rather than the code.
# With `slow_ppm=800_000`, the old leader's clock loses 800,000 parts per million, so it runs at a fifth of its normal rate.

# %% predict
predict("10.7", "The old leader is partitioned away and its clock is slow. "
                "What does its reader get?", key="slow_clock",
        options={"nothing": "no reply",
                 "temporary": "stale values for a while",
                 "forever": "stale values forever"})

# %% run
accurate = find_stale_read(LeaseStore, Clerk, seeds=20)
print("accurate clocks:", "a stale read" if accurate else "no stale read")
found = find_stale_read(LeaseStore, Clerk, slow_ppm=800_000)

# %% chart
outcome = "nothing", ""
if found:
    display(history_figure(*stale_moment(found[0]),
                           title="A lease on a slow clock"))
    last_ms = demos.stale_reads(found[0])[-1].returned_us / 1000
    end_ms = found[0].now_ms
    outcome = ("temporary" if last_ms < end_ms - 500 else "forever",
               f"Stale reads ended {last_ms:.0f} ms into a "
               f"{end_ms:.0f} ms run.")
reveal("slow_clock", *outcome)

# %% [markdown]
# The marked read started after the new code had been acknowledged, but it returned the old one.
# The stale reads stop when the lease finally expires on the slow clock, after five times its proper length.
# No node crashed and the implementation is correct, yet one bad clock was enough to violate linearizability.
#
# How slow does the clock have to be?

# %% claim solved
assert accurate is None and outcome[0] == "temporary"
assert stale_moment(found[0])[1].verdict == "violation" and not list(found[0].trace.of_kind("crash"))

# %% run
is_stale = {ppm: bool(find_stale_read(LeaseStore, Clerk, slow_ppm=ppm,
                                      seeds=25))
            for ppm in (0, 90_000, 300_000, 600_000, 800_000)}
for ppm, stale in is_stale.items():
    print(f"clock {ppm / 1e6:4.0%} slow:",
          "stale read" if stale else "none found")

# %% [markdown]
# The lease is provably safe on a monotonic clock within the drift bound, which allows it to be about 9% slow.
# At 30% and 60%, these runs are merely lucky: the election and the writer's 300 ms timeout take long enough to hide the error.
# A test that finds no violation does not show that the assumption holds.

# %% claim solved
assert list(is_stale.values()) == [False, False, False, False, True] and PATIENCE_MS == 300

# %% [markdown]
# ### A clock that is set back
# Now every clock runs at the correct rate.
# But when the partition starts, the leader's wall clock is set back by one second, as NTP or an administrator might do.
# The workload, `NEWS`, is the writer and the reader of section 1.

# %% run
def partition_and_set_back(run):
    old_leader(800)(run)  # the partition of section 1
    run.at(800, lambda: run.set_clock(leader_of(run), skew_ms=-1_000))

run = simulate(LeaseStore, client=Clerk, workload=NEWS, seed=0,
               script=partition_and_set_back, until_ms=2_500)
print("Stale reads:", len(demos.stale_reads(run)))
print("Linearizability:", check_linearizable(run.history, KeyValue()).verdict)

# %% [markdown]
# The leader's clock needs an extra second to reach the end of the lease, but the peers' promises expire on time.
# They elect a new leader, which commits writes while the old one still serves reads.
# A constant offset between clocks is harmless, but a step during a lease is not.
# ReadIndex reads no clock: replace `LeaseStore` with `IndexStore`, and the stale reads disappear.

# %% claim solved
assert "Linearizability: violation" in output
assert 1_800 < demos.stale_reads(run)[-1].returned_us / 1000 < 1_950
def constant_offsets(run):
    old_leader(800)(run)
    for hours, node in enumerate(run.system.node_ids):
        run.set_clock(node, skew_ms=3_600_000 * hours)
for store, script in ((LeaseStore, old_leader(800)), (LeaseStore, constant_offsets), (IndexStore, partition_and_set_back)):
    control = simulate(store, client=Clerk, workload=NEWS, seed=0, script=script, until_ms=2_500)
    assert check_linearizable(control.history, KeyValue()).verdict == "ok"

# %% [markdown]
# ## 9. On real processes
# Now five processes serve one writer and two readers. `WRITER` and `READER` are the client ids `"writer"` and `"reader"`.
# We partition the leader and one reader from the rest, wait until the writer has made progress with a new leader, and heal the partition.
# All processes share one machine's clock, so there is no drift.

# %% predict
predict("10.R", "What does the reader on the old leader's side get?",
        key="cluster_lease",
        options={"stale": "stale values, then a long wait",
                 "waits": "a long wait, but never a stale value",
                 "fresh": "the latest value throughout, without a wait"})

# %% cluster recorded=leased
work = {WRITER: [("put", "door", f"code {n}") for n in range(1, 31)],
        READER: [("get", "door")] * 30, "guard": [("get", "door")] * 30}
cluster = start_cluster(LeaseStore, nodes=5, client=Clerk, workload=work,
                        gap_ms=60, delay_ms=(1, 10), recorded="leased")
await demos.progress(cluster, 6, WRITER)
old = demos.current_leader(cluster)
others = [node for node in cluster.system.node_ids if node != old]
cluster.partition((old, READER), (*others, WRITER, "guard"))
await demos.progress(cluster, 8, WRITER)
cluster.heal()
await cluster.until(lambda: cluster.finished, timeout_s=90)
cluster.close()

# %% run
judgement = check_linearizable(cluster.history, KeyValue())
display(history_figure(cluster, judgement,
                       title="Leases with accurate clocks"))
reveal("cluster_lease", *demos.partitioned_reader(cluster))

# %% [markdown]
# For up to 136 ms after the partition starts, the old leader may still serve reads.
# They are correct, because no other leader can be elected that soon.
# Once its lease expires, it falls back to ReadIndex, and no majority confirms its round.
# Its reader waits until the partition heals, and never sees a stale value.

# %% claim solved
assert judgement.verdict == "ok" and len(cluster.history) == 90 and not demos.stale_reads(cluster)

# %% [markdown]
# ## 10. Throughput and latency
# **Throughput** is the number of operations that complete per second, and **latency** is the time that one operation takes.
# We measure both for five nodes whose links have a delay of 5 to 15 ms.
# We also count messages per read, leaving out those that an idle store sends anyway: heartbeats, and the pings that renew a lease.

# %% [markdown]
# The charts compare the three protocols with one to eight readers, and three seeds each.

# %% chart
from measurements import PROTOCOLS, cost_of_reads, measure

records = [cost_of_reads(protocol, readers, seed) for protocol in PROTOCOLS
           for readers in (1, 2, 4, 8) for seed in range(3)]
sweep(records, "readers", "reads per second", by="protocol",
      title="Read throughput")

# %% chart
sweep(records, "readers", "median latency (ms)", by="protocol",
      title="Read latency")

# %% chart
import pandas as pd

costs = pd.DataFrame(records).groupby(["protocol", "readers"]).median()
costs.round(1)

# %% [markdown]
# Log reads and ReadIndex reads take about 40 ms, or two round trips: one from the client to the leader, and one from the leader to a majority.
# With several readers, a log read takes a little longer, because its entry waits for the batch that is in flight.
# A lease read needs only the first round trip.
#
# A lease read costs two messages, the request and the reply.
# ReadIndex adds four pings and four pongs.
# A log read costs about as many messages with one reader, and *fewer* with many: Raft batches their entries, whereas our ReadIndex starts a round for every read.
# Production systems let concurrent reads share a round, too.
# The real gain of ReadIndex is in the last column: it writes nothing to disk, and the log does not grow.
#
# Each reader waits for a reply before it sends its next request, so throughput grows roughly in proportion to the number of readers.
# The simulator charges nothing for CPU time or disk writes.
# On real servers, throughput levels off when one of those resources is saturated, and latency then rises as requests queue up.

# %% claim solved
for (protocol, readers), row in costs.iterrows():
    extra_ms = row["median latency (ms)"] - (20 if protocol == "lease" else 40)
    assert -4 < extra_ms < (12 if protocol == "log" and readers > 1 else 4)
    assert (row["disk writes per read"] > 0) == (protocol == "log")
    assert 0.75 < row["reads per second"] / readers / costs.loc[protocol, 1]["reads per second"] < 1.15
messages = costs["messages per read"]
assert all(abs(messages["lease"] - 2) < 0.2) and all(abs(messages["ReadIndex"] - 10) < 1)
assert abs(messages["log"][1] - 10) < 1 and messages["log"][8] < 0.6 * messages["ReadIndex"][8]
assert costs["median latency (ms)"]["log"][8] > costs["median latency (ms)"]["ReadIndex"][8]

# %% [markdown]
# ### Tail latency
# The median says nothing about the slowest operations.
# The 99th **percentile**, or **p99**, is the latency that 99% of operations do not exceed, and the median is p50.
# High percentiles are called **tail latency**.
# The next cell compares p50 and p99 for eight readers, with and without 1% message loss.

# %% chart
rows = []
for protocol in ("ReadIndex", "lease"):
    for loss in (0, 0.01):
        latencies, _ = measure(PROTOCOLS[protocol], 8, seed=0, seconds=4,
                               loss=loss)
        rows.append({"protocol": protocol, "loss rate": loss,
                     "p50 (ms)": demos.percentile(latencies, 50),
                     "p99 (ms)": demos.percentile(latencies, 99)})
pd.DataFrame(rows).set_index(["protocol", "loss rate"]).round()

# %% [markdown]
# The loss barely changes the median, but p99 jumps to more than 300 ms.
# About 2% of the reads lose their request or their reply, and have to wait for the client's timeout.
# The tail matters more than it seems: if a web page needs 100 independent reads, then 63% of page loads include one that is slower than p99.

# %% claim solved
for reliable, lossy in (rows[:2], rows[2:]):
    assert abs(reliable["p50 (ms)"] - lossy["p50 (ms)"]) < 2
    assert reliable["p99 (ms)"] < 60 and lossy["p99 (ms)"] > PATIENCE_MS

# %% [markdown]
# ## 11. Summary
# Linearizability requires a read to return the value that was current at some instant between its request and its response.
# A log read gets that instant from its position in the log.
# With ReadIndex, a majority confirms the leader after the read has arrived.
# With a lease, the majority promises this in advance, and safety depends on a monotonic clock with bounded drift.
#
# | term | meaning |
# |---|---|
# | no-op | An empty entry that a new leader commits to bring its commit index up to date. |
# | read index | The log position that a read must reflect: normally the leader's commit index when the read arrives. |
# | lease | A right that is granted for a limited time. While a leader holds one, no other leader can be elected. |
# | clock drift | A difference between the rates of two clocks. |
# | clock skew | A difference between the readings of two clocks. A constant skew does not affect these leases, but setting the leader's clock back does. |
# | throughput | The number of operations completed per second. |
# | tail latency | The latency of the slowest operations, usually reported as p99. |

# %% [markdown]
# ### Questions
# 1. ReadIndex records the commit index before the round is confirmed. Could it record the index afterwards instead?
# 2. A follower wants to serve reads. What must it ask the leader for, and what must it wait for?
# 3. Two clocks are an hour apart but run at the same rate. Is the lease safe?
# 4. A virtual machine can be paused for a second and then resume with a clock that has missed the pause. Which of the three protocols remain safe?
# 5. A `LeaseStore` node also withholds its vote for 150 ms after every restart. What could happen otherwise?
#
# <details><summary>Answers</summary>
#
# 1. Yes, but the earlier index is enough: a read only has to reflect writes that completed before it started. A later index could make it wait longer.
# 2. It asks for a read index, which the leader returns after a round of pings. The follower waits until it has applied that index, and then reads its own state.
# 3. Yes, as long as they stay an hour apart: each duration is measured on a single clock. If somebody corrects the leader's clock by setting it back, a lease that is timed on that clock lasts an hour too long.
# 4. Log reads and ReadIndex, because their safety does not depend on clocks. A paused leader would resume with a lease that it considers valid, although a new leader may have committed writes in the meantime.
# 5. It may have confirmed a round just before it crashed. By voting right after the restart, it could help to elect a new leader while the old lease is still valid.
#
# </details>
#
# ### In production
# - etcd uses ReadIndex. Its Raft library also offers lease reads (`ReadOnlyLeaseBased`), with a warning about unbounded clock drift.
# - TiKV, CockroachDB and Spanner serve reads under leases. A CockroachDB node shuts itself down if its clock is too far from those of the other nodes.
# - In 2014, Kingsbury's Jepsen tests found stale reads in etcd and Consul: like `BlindStore`, any node that believed it was the leader served reads locally.
#
# ### Going further
# - 15 min: let all reads that arrive during a round share the next round. Which measurement changes?
# - 1 h: serve reads at followers, using a read index from the leader.
# - An evening: batch reads and writes, and find out when log reads become as cheap as ReadIndex.
#
# ### Reading
# - Ongaro's dissertation (2014), section 6.4, for both protocols.
# - Gray and Cheriton, *Leases* (1989), for the original idea.
# - Kingsbury, *Jepsen: etcd and Consul* (2014), for the stale reads.
# - Moraru et al., *Paxos Quorum Leases* (2014), for leases that several replicas hold.
# - Dean and Barroso, *The Tail at Scale* (2013), for tail latency.
#
# #### Reading guide
# Ongaro, *Consensus: Bridging Theory and Practice* (dissertation, 2014).
# Read sections 6.3 and 6.4, including 6.4.1 (about 30 minutes).
# Skip sections 6.1 and 6.2, on finding the cluster and its leader.
#
# 1. Exercise 10.1 treats a client without a session as new. Suppose that you add session expiry, and that all replicas expire a session at the same log index. Give a run in which a command is still executed twice. How does section 6.3 prevent this, and what does the client then know about its command?
# 2. In a leadership transfer (lab 09g), the leader tells a follower to start an election at once, and the other nodes vote without waiting for a timeout. Give a run in which this makes exercise 10.8 return a stale value, even with perfect clocks. What does section 6.4.1 require, and why does ReadIndex need no such rule?
# 3. The end of section 6.4.1 describes an extension that helps even if clocks misbehave. What would you add to `Request`, `Reply` and exercise 10.8 to implement it? Which guarantee does it give? Would it prevent the stale reads in "Break it", where one client writes and another reads?
#
# The store's log still grows without bound.
# In part c, you compact it with snapshots.
