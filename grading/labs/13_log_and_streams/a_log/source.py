# %% part=log

# %% [markdown]
# # Lab 13a: Log replication in Kafka
# > A parcel is registered, two clerks write it down, and the sender gets a receipt. Then one clerk takes over from the other, and the parcel is on neither list. Where did it go?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 04: epochs, and why an old leader must be fenced off |
# | You will be able to | compute the high watermark of a replicated log; reconcile logs after a leader change using leader epochs; change the set of in-sync replicas safely; explain what `acks` and `min_isr` guarantee |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, spacetime, start_cluster
from labkit import hand_in
from labkit.figures import sweep
from given import *

# %% [markdown]
# ## 1. An acknowledged record is lost
# At a parcel service, senders register parcels, clerks record them in a list, and every department reads that list.
# In Apache Kafka's terms, the list is a **log** of **records**, the clerks are **brokers**, a sender is a **producer**, and a department is a **consumer**.
# One broker, b1, is the **leader**, and b2 is a **follower** that copies its log.
# A **controller** elects a new leader when the old one fails.
#
# In the run below, parcel 2 is acknowledged once both brokers have it.
# Then b2 crashes, and shortly afterwards so does b1.
# When b2 restarts, it becomes the leader.
# The diagram follows parcel 2; "Explore this run" also has parcel 1, the heartbeats and the other fetches.

# %% predict
predict("13.3", "Both brokers had parcel 2, but a consumer does not find it. "
                "Where was it lost?", key="lost_record",
        options={"network": "in the network", "b1": "at b1, when it crashed",
                 "b2": "at b2, when it restarted"})

# %% run
from diagram_notes import parcel_2, parcel_2_messages

def two_crashes(run):
    run.at(76, run.crash, "b2").at(90, run.crash, "b1")
    run.at(95, run.restart, "b2")
    run.at(200, run.invoke, "billing", "read")

old_brokers = {"b1": "OldBroker", "b2": "OldBroker", CONTROLLER: "Controller"}
parcels = [("produce", None, f"parcel {number}") for number in range(1, 11)]
run = simulate(OldBroker, old_brokers, client=Producer, script=two_crashes,
               workload={"c1": parcels[:2], "billing": []}, until_ms=220,
               delay_ms=(5, 5))
spacetime(run, title="A follower restarts and becomes the leader",
          notes=parcel_2, show=parcel_2_messages(run.trace),
          nodes=("c1", "b1", "b2", "ctrl", "billing"))

# %% claim
assert [*filter(None, map(parcel_2, run.trace))] == [
    "gets parcel 2", "commits offset 1", "restarts and\ntruncates its log", "reads only parcel 1"]

# %% run
print(*run.history, sep="\n")
most = max(len(save.data["log"]) for save in run.trace.of_kind("save")
           if save.node == "b2")
left = len(run.observe("b2")["log"])
display(reveal(
    "lost_record", "b2" if left < most else "b1" if most < 2 else "network",
    f"b2 had saved {most} records, and now has {left}."))

# %% [markdown]
# At 76 ms, b2 had parcel 2, but it had not yet learned that the leader considered the record *committed*, that is, safely replicated.
# On restart, it truncated every record that it did not know to be committed, expecting to fetch them again from b1.
# But b1 was down, so b2 became the leader without parcel 2.
#
# Kafka's replication protocol had this flaw until 2017, when KIP-101, a Kafka Improvement Proposal, changed how followers truncate their logs.

# %% claim
assert [op.result for op in run.history] == [0, 1, ("parcel 1",)] and (most, left) == (2, 1)
before_crash = [save.data for save in run.trace.of_kind("save") if save.node == "b2" and save.time_us <= 76_000][-1]
assert (len(before_crash["log"]), before_crash["watermark"]) == (2, 1) and run.observe("b2")["leader"] == "b2"

# %% predict
predict("13.1", "The leader b1 has 9 records, b2 has 7 and b3 has 4. All "
                "three are healthy. How many records do you expect Kafka to "
                "treat as committed?",
        key="high_watermark",
        options={"leader": "9",
                 "majority": "7",
                 "all": "4"})

# %% [markdown]
# ## 2. The high watermark
# A record's position in the log, counted from 0, is its **offset**.
# A broker's **log end offset** is the offset that its next record will get, which is also the length of its log.
#
# Followers pull records from the leader.
# Each `Fetch` carries the follower's log end offset, so it also acknowledges all earlier records.
# Here is one record in normal operation: b2 fetches it, and b2's *next* fetch lets b1 acknowledge it to the producer.
# (For simplicity, our producer sends its request to every broker, and followers ignore it. Kafka's producers look up the leader first.)

# %% run
from diagram_notes import records

def one_record(run):
    run.at(8, run.invoke, "c1", "produce", None, "p1")

normal = simulate(OldBroker, {"b1": "OldBroker", "b2": "OldBroker"},
                  client=Producer, workload={"c1": []}, delay_ms=(5, 5),
                  until_ms=41, script=one_record)
spacetime(normal, title="Replicating one record", notes=records,
          show=lambda send: 8_000 <= send.time_us < 40_000,
          nodes=("c1", "b1", "b2"))

# %% claim
assert output.index("gets p1") < output.index("commits offset 0")

# %% [markdown]
# The leader tracks the **in-sync replicas (ISR)**: itself and the followers that are keeping up.
# The controller may elect any member of the ISR, so a record is **committed** only when every member has it.
# Each election starts a new **leader epoch**, which plays the role of a term in Raft.
#
# In the messages below, a record's `command` is (producer, producer's epoch, sequence number, value).
# The field `parting` is for logs that have diverged, which is the subject of section 3.

# %% claim
sent = [event.data for event in normal.trace.of_kind("send")]
assert sent.index(Fetch(1, 1, 1)) < sent.index(Produced(1, 0, 0)) and [op.outcome for op in normal.history] == ["ok"]

# %% run
show_source(Record, Produce, Produced, Fetch, Fetched)

# %% [markdown]
# Most of `Broker` is message handling, which is given.
# These two handlers of the leader call your code.

# %% run
import demos

show_source(Broker.on_produce, Broker.on_fetch)

# %% [markdown]
# Your first task is to decide, at the leader, how much of the log is committed.
# That boundary is the **high watermark**.
# Records at lower offsets are committed, and consumers can read only those.
#
# ### Exercise 13.1: advance the high watermark
#
# Suppose that a leader restarts with six records and a high watermark of 3, and all three brokers are in the ISR.
# b2 fetches from offset 6, and then b3 fetches from offset 5.
# Where is the high watermark after each fetch, and is the record at offset 5 committed?

# %% exercise=13.1
@exercise("13.1", into=Broker)                  # about 7 lines
def advance(self) -> None:
    """Update the high watermark, and acknowledge committed records.

    - `self.watermark` is the number of committed records. A record is
      committed when every broker in `self.waits_for()` has it.
    - Do not advance while `self.isr` has fewer than `self.min_isr` members.
    - Never decrease the high watermark, even though a leader that has just
      restarted knows nothing about its followers.
    - Persist it with `self.keep()` before you send any acknowledgement.
    - Acknowledge each pending record below the high watermark once, and remove
      it from `self.pending`. Do this even if the high watermark did not move,
      because a producer may have retried.

    `self.waits_for()` is the ISR, plus any broker that is about to join it.
    The leader, `self.id`, has all of `self.log`. `self.offsets` maps a
    follower to its log end offset; one that is missing has not fetched in this
    epoch and counts as 0. `self.pending` maps an offset to
    (producer, message), ready for `self.send`.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: advance, persist, acknowledge
    # BEGIN SOLUTION
    ends = [len(self.log) if broker == self.id else self.offsets.get(broker, 0)
            for broker in self.waits_for()]
    if len(self.isr) >= self.min_isr and min(ends) > self.watermark:
        self.watermark = min(ends)
        self.keep()
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 13.1</summary>
#
# - You may skip the acknowledgements while the ISR is too small, because the leader then accepts no request with
#   `acks="all"`.
#
# </details>

# %% check=13.1
check("13.1")

# %% hints=13.1
# - List the log end offset of each broker in `self.waits_for()`. Which of these numbers is the high watermark?
# - Take the minimum, provided that the ISR is large enough and the minimum exceeds the current high watermark. Then look in `self.pending` for offsets below it.
# - Compute `ends = [len(self.log) if broker == self.id else self.offsets.get(broker, 0) for broker in self.waits_for()]`. To advance, set `self.watermark = min(ends)` and call `self.keep()`. For each offset in `sorted(self.pending)` below it, call `self.send(*self.pending.pop(offset))`.

# %% [markdown]
# To check your prediction from section 1, the next cell gives your leader the log end offsets 9, 7 and 4.

# %% run
demos.reveal_from("high_watermark", demos.high_watermark)

# %% claim solved
assert demos.high_watermark()[0] == "all" and "high watermark is 4" in output

# %% [markdown]
# ## 3. Divergent logs
# Now the leader b1 is partitioned away and does not notice.
# It appends parcel 2 for a producer that does not wait for the commit.
# The controller stops hearing from b1 and elects b2, which appends parcel 3.
# Then the partition heals.
# The brokers in this run, of class `TrustingBroker`, compare only the lengths of their logs.

# %% predict
predict("13.2", "With correct brokers, two logs both have a record of "
                "epoch 3 at offset 8. What about their earlier records?",
        key="log_matching",
        options={"nothing": "they may differ in any way",
                 "may_differ": "their epochs match, but their values may not",
                 "identical": "they are identical"})

# %% run
def isolate_b1(run):
    run.at(100, run.partition, ("b1", "c1"), ("b2", "b3", "c2", CONTROLLER))
    run.at(110, run.invoke, "c1", "produce", "1", "parcel 2")
    run.at(300, run.invoke, "c2", "produce", "1", "parcel 3").at(450, run.heal)

def three(role):
    brokers = dict.fromkeys(("b1", "b2", "b3"), role.__name__)
    return brokers | {CONTROLLER: "Controller"}

first = {"c1": parcels[:1], "c2": []}
run = simulate(TrustingBroker, three(TrustingBroker), client=Producer,
               workload=first, script=isolate_b1, until_ms=900)
disks(logs(run, "b1", "b2", "b3"), title="The logs after the partition heals")

# %% [markdown]
# A record's colour shows its leader epoch, and an outline means that the broker considers it committed.
# b1 reported that it had two records, so b2 advanced the high watermark.
# But the logs have diverged: b1 and b2 now hold different committed records at offset 1.
#
# Parcel 2 was not committed in its epoch, so b1 may discard it.
# How can b2 detect the divergence without reading b1's whole log?

# %% claim solved
views = [run.observe(broker) for broker in ("b1", "b2")]
assert [(view["log"][1].command[3], view["watermark"]) for view in views] == [("parcel 2", 2), ("parcel 3", 2)]

# %% [markdown]
# ### Exercise 13.2: find the divergence point
# Each epoch has one leader, which writes one record at each offset, and a follower appends records only if its log is a prefix of the leader's.
# Two logs with the same epoch at the same offset are therefore identical up to that offset, just as in Raft's log matching property.
# This is why a `Fetch` includes the epoch of the follower's last record.
# The first offset at which two logs differ is their **divergence point**, `parting` in our code.
#
# Suppose that the leader's records have the epochs 1, 1, 3, 3.
# Three followers each have three records, and their last records are from epochs 1, 2 and 3.
# Which of them must truncate, and which records might they still share with the leader?

# %% exercise=13.2
@exercise("13.2", into=Broker)                  # about 5 lines
def parting(self, fetch: Fetch) -> int | None:
    """Return the offset to which the follower must truncate, or None.

    The follower has `fetch.offset` records, and the last is from epoch
    `fetch.last`. Both are 0 if its log is empty.

    - Return None if the follower's log is a prefix of this leader's log.
    - Otherwise, return an offset below `fetch.offset`.
    - Never truncate part of the common prefix: those records may be committed.
    - You may truncate too little, because the follower will fetch again.

    `self.log[offset].term` is a record's epoch. `self.end_of(epoch)` returns
    the number of records in the leader's log from that epoch or earlier ones.
    """
    # STUB: do the logs match?
    # BEGIN SOLUTION
    if fetch.offset == 0:
        return None
    last = fetch.offset - 1
    if last < len(self.log) and self.log[last].term == fetch.last:
        return None
    return min(last, self.end_of(fetch.last))
    # END SOLUTION

# %% check=13.2
check("13.2")

# %% hints=13.2
# - The follower's last record is at offset `fetch.offset - 1`. What does the leader have there?
# - If the leader has a record of the same epoch there, the logs match. If not, the follower's last record must go, but all the others might be needed.
# - An empty log always matches. Any other matches if the leader's log is at least as long, and has the epoch `fetch.last` at the follower's last offset. Otherwise, dropping one record is correct, though slow. If the leader's records up to epoch `fetch.last` end earlier than that, you can go straight there.

# %% [markdown]
# A follower's log is a prefix of the leader's if it is empty, or if the leader has the same epoch at its last offset.
# Otherwise, it must drop at least its last record and fetch again.
#
# ### Exercise 13.3: handle a fetch response
# The network can delay, duplicate and reorder messages.
# A response may therefore belong to an old request, which the follower sent when its log was different.
# To make this detectable, `Fetched` repeats all three fields of the request.

# %% exercise=13.3
@exercise("13.3", into=Broker)                  # about 7 lines
def on_fetched(self, fetched: Fetched) -> None:
    """Apply the leader's response to this follower's log.

    - Ignore the response unless it matches the request that the follower would
      send now, which is `Fetch(self.epoch, len(self.log), self.last())`.
    - If `fetched.parting` is an offset, truncate the log to that many records.
      Do not take the high watermark from such a response.
    - If it is None, append `fetched.records`, and adopt `fetched.watermark`.
    - Persist your changes with `self.keep()`. The follower's next fetch tells
      the leader that it has these records.

    `self.log` is a tuple of records, and `self.watermark` is the high
    watermark.
    """
    # STUB: ignore, truncate or append
    # BEGIN SOLUTION
    current = self.epoch, len(self.log), self.last()
    if (fetched.epoch, fetched.offset, fetched.last) != current:
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, fetched.watermark)
    else:
        self.log = self.log[: fetched.parting]
    self.keep()
    # END SOLUTION

# %% check=13.3
check("13.3")

# %% hints=13.3
# - When is a response stale? Compare all three fields, because a log can be truncated and then grow back to the same length.
# - There are three cases: a stale response, a truncation, and new records. `fetched.parting` can be 0, so test it with `is None`.
# - Return early if `(fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last())`. Then either do `self.log += fetched.records` and update the high watermark, or do `self.log = self.log[: fetched.parting]`. In both cases, call `self.keep()`.

# %% [markdown]
# Here is the same partition with `SteadyBroker`, which runs your code with a fixed ISR.
# This time, b1 truncates parcel 2 and fetches parcel 3.
# The cell also tests the log matching property on every version of every log in the run.

# %% run
run = simulate(SteadyBroker, three(SteadyBroker), client=Producer,
               workload=first, script=isolate_b1, until_ms=900)
display(disks(logs(run, "b1", "b2", "b3"),
              title="The logs with leader epochs"))
reveal("log_matching", *demos.log_matching(run))

# %% claim solved
for broker in ("b1", "b2", "b3"):
    assert [record.command[3] for record in run.observe(broker)["log"]] == ["parcel 1", "parcel 3"]
assert demos.log_matching(run)[0] == "identical" and "In 0 cases" not in output

# %% [markdown]
# ## 4. Changing the ISR
# A record is not committed until the slowest member of the ISR has it.
# If that broker has crashed, the record waits forever.
# The leader must therefore be able to remove a follower from the ISR, and to add it back later.
#
# It requests each change from the controller, whose id is `CONTROLLER` ("ctrl").

# %% predict
predict("13.4", "b1 has asked to remove b3 from the ISR, with no response "
                "yet. Who must have a record to commit it?",
        key="pending_shrink",
        options={"new": "b1 and b2", "both": "b1, b2 and b3",
                 "any": "any two brokers"})

# %% run
demos.reveal_from("pending_shrink", demos.pending_shrink)

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The controller elects the next leader from *its own* copy of the ISR.
# If that copy differs from the leader's, it could elect a broker that lacks a committed record.
# The controller may have accepted the change already, or the request may have been lost.
# During an ISR change, the leader therefore waits for the union of the old and new sets, which is what `waits_for` returns.
#
# </details>

# %% claim solved
assert demos.pending_shrink()[0] == "both"

# %% run
show_source(Lead, Alter, Broker.waits_for, Controller.on_alter,
            Controller.elect)

# %% [markdown]
# ### Exercise 13.4: propose ISR changes
# Until the controller responds, it may elect a leader from either the old ISR or the proposed one, so commits wait for both.
# For `propose`, you get the requirements, and the design is up to you.
#
# Our leader removes only followers that have stopped fetching.
# Kafka also removes a follower that keeps fetching but *lags*: one that has not caught up with the leader's log end offset within `replica.lag.time.max.ms`.
# Otherwise, one slow follower would slow down every producer.
#
# Suppose that the ISR is b1 and b2, and b1 commits five records and crashes.
# b2 becomes the leader with all five, but its high watermark is still 3.
# b3 now fetches from offset 3.
# What could happen if it joined the ISR?

# %% exercise=13.4
@exercise("13.4", into=Broker)                  # about 10 lines
def propose(self) -> None:
    """Request an ISR change if needed. Called once per fetch interval.

    - Safety: a follower joins only if it has every record that was ever
      committed. This leader had those of earlier epochs when its epoch
      started, but it does not know which ones they are.
    - One change at a time: from before a request is sent until `on_isr` is
      called, `self.proposed` holds its set, even across crashes.
    - Progress: within 5 intervals, a silent follower is out of the ISR, one
      that is fetching and has the whole log is in it, and a lost request is
      sent again. No change is required that would leave fewer than
      `self.min_isr` members.
    - Stability: a member that has fetched since the last call stays. If no
      change is needed, nothing is sent.

    A request is `Alter(self.version, self.epoch, isr)`, sent to CONTROLLER.
    `isr` is the whole new set, including the leader. `self.isr` is a
    frozenset. `self.silent` maps each follower to the number of intervals
    since its last fetch. `self.keep()` also persists `self.proposed`. You may
    use `self.offsets`, `self.watermark` and `self.end_of(epoch)` as before.
    """
    # STUB: who leaves, and who joins?
    # BEGIN SOLUTION
    if self.proposed is None:
        start = max(self.watermark, self.end_of(self.epoch - 1))
        live = {one for one, count in self.silent.items() if count < 3}
        caught_up = {one for one in live if self.offsets.get(one, -1) >= start}
        wanted = frozenset({self.id} | (self.isr & live) | caught_up)
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))
    # END SOLUTION

@exercise("13.4", into=Broker)                  # about 2 lines
def on_isr(self, lead: Lead) -> None:
    """Handle the controller's response. Stale ones are filtered out.

    - Adopt `lead.isr`, which may differ from your proposal, and
      `lead.version`.
    - Reset `self.proposed` to None. Persisting these changes is optional.
    """
    # STUB: adopt the new ISR
    # BEGIN SOLUTION
    self.version, self.isr, self.proposed = lead.version, lead.isr, None
    self.keep()
    # END SOLUTION

# %% check=13.4
check("13.4")

# %% hints=13.4
# - A new leader's high watermark can lag behind the old leader's. Does a follower that has reached it have every committed record?
# - A follower is safe to add once it has reached both the high watermark and the offset at which this epoch started. An unanswered request may have been accepted, so it can be repeated but not replaced.
# - Only if nothing is proposed, compute the new set: the leader, the members that are still fetching, and the other followers that are fetching and have caught up. If it differs from the ISR, record and persist it. Then send the proposal if there is one, new or old.

# %% [markdown]
# A follower may join only when it has reached both the high watermark and the offset at which the leader's epoch started.
# The first covers the commits of this epoch, and the second covers all earlier ones.
# The complete protocol and its proof are in [the notes on log replication](../notes/13_log_and_streams.md#Log-replication-with-in-sync-replicas).
#
# ## 5. Model checking
# The next check starts from a committed record and explores every order of the events that can follow, within small bounds: a restart, elections, and delayed or duplicate messages.
# It then runs simulations in which brokers fail while three producers write.

# %% check=13.R
check("13.R")

# %% [markdown]
# We can run the same model checker on the old broker.
# It finds a counterexample of twelve steps.

# %% run
from diagram_notes import lost_record

loss = shortest_loss("OldBroker")
spacetime(loss, title="Counterexample: a committed record is lost",
          notes=lost_record, nodes=("c1", "b1", "b2", "ctrl", "c2"))

# %% [markdown]
# Read it from left to right: b2 fetches the record, b1 commits it, b2 restarts and truncates its log, and b2 is elected.
# The remaining steps only expose the damage: a different parcel is committed at offset 0.

# %% claim
assert len(loss.steps) == 12 and "parcel 1" in loss.what and "parcel 2" in loss.what
assert [told.step.node for told in loss.steps if told.step.kind == "start"] == ["b2"]

# %% [markdown]
# ## 6. Break it, then run your broker on real processes
# The counterexample tells us which of the old brokers to crash, and when.
# We slow down the link from b1 to b2, so that b2 learns of each commit 100 ms late.
# Both brokers crash just after the third parcel is acknowledged, and b2 restarts first and becomes the leader.

# %% predict
predict("13.R", "At the end, both of the old brokers are running again. How "
                "many of their logs contain parcel 3?",
        key="surviving_copies",
        options={"0": "neither",
                 "1": "one",
                 "2": "both"})

# %% run
work = {"c1": parcels[:3], "billing": []}
run = simulate(OldBroker, old_brokers, client=Producer, workload=work,
               delay_ms=(2, 5), script=crashes_after_three, until_ms=2_000)

# %% chart
old_logs = logs(run, "b1", "b2")
print(*run.history, sep="\n")
display(disks(old_logs, title="The logs of the old brokers"))
copies = sum(any(record.command == "parcel 3" for record in view["log"])
             for view in old_logs.values())
reveal("surviving_copies", str(copies))

# %% claim
assert [op.result for op in run.history] == [0, 1, 2, ("parcel 1", "parcel 2")]
assert [len(view["log"]) for view in old_logs.values()] == [3, 2] and old_logs["b1"]["leader"] == "b2"

# %% [markdown]
# The producer has an acknowledgement for parcel 3, but the consumer does not find it.
# The record is still in b1's log, which does not help, because b2 is the leader.
#
# Your `Broker` truncates only records that are not in its leader's log.
# In this tour, it runs in three processes, and you make their logs diverge.

# %% cluster recorded=isr_tour
from tours import replication
tour = await replication.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# ## 7. Durability, latency and availability
# A producer's `acks` setting says what it waits for: nothing ("0"), the leader's append ("1"), or the commit ("all").
# The brokers' `min_isr` setting, `min.insync.replicas` in Kafka, is the smallest ISR with which records can be committed.
# It is 2 for `Broker`, and 1 for `LenientBroker`.
# Three producers each send 40 records, first without any faults.

# %% chart
from measurements import median_latency_ms

def produce(role, acks, **options):
    load = {f"c{c}": [("produce", acks, f"{c}.{n}") for n in range(40)]
            for c in (1, 2, 3)}
    return simulate(role, three(role), client=Producer, workload=load,
                    until_ms=3_500, delay_ms=(2, 12), **options)

medians = {}
for acks in ("0", "1", "all"):
    run = produce(Broker, acks)
    medians[acks] = median_latency_ms(run)
    print(f"acks={acks:3} ", run.violation.what if run.violation
          else f"median latency {medians[acks]:2.0f} ms")

# %% [markdown]
# `acks=1` costs one round trip to the leader.
# `acks=all` takes more than twice as long, because every follower in the ISR must also fetch the record and report it in its next fetch.
#
# In each of the following runs, the leader crashes once and stays down for 600 ms.

# %% claim solved
assert medians["0"] == 0 and 12 < medians["1"] < 16 and 2 * medians["1"] < medians["all"] < 50

# %% predict
predict("13.1", "What share of the 120 records is lost with acks=1?",
        key="leader_acks_loss",
        options={"none": "none",
                 "few": "under 5%",
                 "many": "5% or more"})

# %% run
class StrictBroker(Broker):
    """Commits records only while all three brokers are in the ISR."""
    min_isr = 3

def leader_crashes(run):
    run.at(100, run.crash, "b1").at(700, run.restart, "b1")

# %% chart
rows = []
for acks in ("0", "1", "all"):
    for role in (LenientBroker, Broker, StrictBroker):
        for seed in range(5):
            run = produce(role, acks, seed=seed, script=leader_crashes)
            row = {"acks": acks, "min_isr": role.min_isr, **outcome(run)}
            row["maximum latency (ms)"] = row.pop("longest wait in ms")
            rows.append(row)
sweep(rows, "min_isr", "maximum latency (ms)", by="acks",
      title="The slowest request during a failover")

# %% [markdown]
# The next cell counts the records that were lost in those runs.

# %% run
from statistics import mean

lost = {}
for acks in ("0", "1", "all"):
    lost[acks], sent = (mean(row[name] for row in rows if row["acks"] == acks)
                        for name in ("lost", "sent"))
    print(f"acks={acks:3}  {lost[acks]:4.1f} records lost per failover")
wait_ms = min(row["maximum latency (ms)"] for row in rows
              if (row["acks"], row["min_isr"]) == ("all", 3))
print(f"acks=all, min_isr=3: some producer always waits {int(wait_ms)}+ ms")
share = lost["1"] / max(1, sent)
display(reveal(
    "leader_acks_loss",
    "many" if share >= 0.05 else "few" if share else "none"))

# %% [markdown]
# Only `acks=all` loses nothing.
# With `acks=1`, the few records that the leader had not yet replicated are lost.
# With `acks=0`, so is every record that is sent while there is no leader.
# These losses occur once per failover, so a longer run would lose a smaller share.
#
# With `min_isr=3`, a producer that uses `acks=all` must wait until the crashed broker is back.
# With a smaller value, it waits only for the election and for the ISR to shrink.

# %% claim solved
assert (LenientBroker.min_isr, Broker.min_isr) == (1, 2) and CONTROLLER == "ctrl" and "Outcome:    under 5%" in output
assert lost["all"] == 0 and 0 < lost["1"] < 2 and 54 < lost["0"] < 66 and sent == 120 and wait_ms > 600
assert all(row["maximum latency (ms)"] < 600 for row in rows if row["min_isr"] < 3)

# %% [markdown]
# ### The last replica standing
# With `min_isr=1`, b2 and b3 can crash and b1 still commits records on its own.
#
# So far, everything saved with `self.keep()` has survived every crash.
# But `keep` does not call `fsync`, so a write may still be in the operating system's page cache, which survives a process crash but not a power failure.
# By default, Kafka does not `fsync` before acknowledging either: it relies on replication for durability.
# In the next run, b1 loses power after running alone for half a second.

# %% run
def power_failure(run):
    run.at(200, run.crash, "b2").at(200, run.crash, "b3")
    run.at(700, lambda: run.crash("b1", disk="lost"))
    run.at(750, run.restart, "b2").at(750, run.restart, "b3")
    run.at(1_000, run.restart, "b1")

run = simulate(LenientBroker, three(LenientBroker), client=Producer, seed=2,
               workload={"c1": parcels}, script=power_failure, until_ms=3_000)
title = f"The logs after {acknowledged(run)} parcels were acknowledged"
disks(logs(run, "b1", "b2", "b3"), title=title)

# %% [markdown]
# Ten parcels were acknowledged, but all three logs contain only seven.
# (How many writes a power failure takes depends on the seed.)
# b1 was the only member of the ISR, so the controller had to wait for it, and the followers then copied its shortened log.
# This is the **last replica standing** problem: when the ISR shrinks to one broker, durability depends on a single machine.
# Had b2 and b3 stayed in the ISR, b2 would have taken over with all ten parcels.
#
# Even a full ISR helps only if the broker that lost data stops leading.
# Ours does not report the loss, so if it restarts before the controller suspects it, its followers truncate committed records to match its log.
# A real system must detect such an unclean shutdown, and remove the broker from the ISR.

# %% claim solved
assert acknowledged(run) == 10 and [len(run.observe(broker)["log"]) for broker in ("b1", "b2", "b3")] == [7] * 3
assert (run.observe(CONTROLLER)["leader"], run.observe(CONTROLLER)["epoch"]) == ("b1", 1)
def with_full_isr(restart_ms):
    def script(run):
        run.at(700, lambda: run.crash("b1", disk="lost")).at(restart_ms, run.restart, "b1")
    full = simulate(LenientBroker, three(LenientBroker), client=Producer, seed=2,
                    workload={"c1": parcels}, script=script, until_ms=3_000)
    assert acknowledged(full) == 10
    return full.observe(CONTROLLER)["leader"], len(full.observe("b2")["log"])
assert with_full_isr(1_000) == ("b2", 10) and with_full_isr(750) == ("b1", 7)

# %% [markdown]
# ## 8. Summary
# A record is committed when every broker that could become the next leader has it.
# The ISR therefore determines both who can be elected and whom a commit waits for.
# During an ISR change, the leader waits for the union of the old and new sets.
# A follower finds its divergence point from leader epochs; neither the length of its log nor its high watermark is enough.
#
# | term | meaning |
# |---|---|
# | offset | A record's position in the log, counted from 0. |
# | log end offset | The offset that a broker's next record will get. |
# | in-sync replicas (ISR) | The brokers that a commit waits for. The next leader is one of them. |
# | high watermark | The offset below which all records are committed. |
# | leader epoch | A number that increases with each election. Every record carries the epoch in which it was appended. |
# | `acks` | What a producer waits for: nothing, the leader's append, or the commit. |

# %% [markdown]
# ### Questions
# 1. Raft waits for a majority, and Kafka waits for the whole ISR. With five replicas, how many crashes can each tolerate without losing committed records or blocking writes?
# 2. A new leader's high watermark can be lower than the old leader's. Has anything been lost?
# 3. A producer uses `acks=all` and gets no response. Was its record written?
# 4. Why must our follower save a record before it sends its next fetch?
#
# <details><summary>Answers</summary>
#
# 1. Raft tolerates two, since three are a majority. Kafka with `min_isr=2` tolerates three, provided that the controller is available to shrink the ISR. New records are then stored on only two brokers.
# 2. No. The new leader has every committed record. It does not know yet that they are all committed, and finds out when its followers fetch.
# 3. The producer cannot know. The record may be in the leader's log and be committed a second later. If the producer retries, the record may be stored twice. Part b fixes that.
# 4. The next fetch is its acknowledgement. If it crashed without saving, it would still be in the ISR and could be elected without a committed record. Kafka's followers also write first, but by default only to the page cache, so a broker that has lost power must catch up before it can safely lead.
#
# </details>
#
# ### In production
# - Before KIP-101 (2017), Kafka's followers truncated their logs to their own high watermark, so a restart followed by a leader change could lose acknowledged records.
# - Producers have used `acks=all` by default since Kafka 3.0. With `acks=1`, records can be lost even in a *planned* leader change (KAFKA-20554).
# - Kafka 4.0 added *eligible leader replicas* (KIP-966), and 4.1 enables them by default on new clusters. A broker that left the ISR but is known to have every committed record can be elected. This tolerates `min.insync.replicas` − 1 brokers that lose unflushed data, so it needs a setting of at least 2, and would not have helped in our last run.
#
# ### Going further
# - 15 min: in section 1, restart b2 at 80 ms, before b1 crashes. What does the consumer read, and why?
# - 1 h: let followers serve consumers too. Which records may they return, and what can a consumer observe when it switches brokers?
# - An evening: add eligible leader replicas to the controller, as in KIP-966. Test them with `min_isr=2`: let the ISR shrink to b1, and then let b1 lose committed records in a power failure. b1 must report its unclean shutdown, so that the controller elects an eligible follower instead.
#
# ### Reading
# - KIP-101, *Alter Replication Protocol to use Leader Epoch rather than High Watermark for Truncation*, for two scenarios in which the old protocol fails.
# - Vanlightly, *The Kafka Replication Protocol* (in the kafka-tlaplus repository), in the version for KIP-966: chapter 3 for the ways in which logs can diverge, section 2.9 for the ISR, and section 5.2 for recovery with eligible leader replicas. The problem that they solve, the last replica standing, is in section 5.2 of the version for Kafka 3.5.
# - Kreps, Narkhede and Rao, *Kafka: a Distributed Messaging System for Log Processing* (2011), section 3, for what the log is used for.
#
# #### Reading guide
# Vanlightly, *The Kafka Replication Protocol*.
# Use the version for KIP-966, in the folder `kafka_data_replication/kraft/kip-966/description` of the GitHub repository `Vanlightly/kafka-tlaplus`.
# Read sections 2.4, 2.6 to 2.9, and 3.2, and the examples in section 3.3 (about 45 minutes).
# Skip the fetch sessions, the replica transitions in section 2.10, and the other chapters.
#
# 1. What are Kafka's replication quorum and election quorum (section 2.4.1), and how does the required relation between them differ from Raft's? Section 2.4.2 lets the controller elect some replicas that have left the ISR. Which requirement of exercise 13.1 makes that safe, and when must those replicas lose their eligibility?
# 2. A leader's records have the epochs 1, 1, 1, 3, 3, and a follower's have 1, 1, 2, 2, 2. Follow section 3.2: what does the follower send, what does the leader reply, and to which offset does the follower truncate? Why can the leader in exercise 13.2 not safely name that offset in its first response?
# 3. Section 2.9 names two offsets that a follower must reach before it joins the ISR. Give a run with three brokers and `min_isr=2` in which a committed record is lost if exercise 13.4 tests only the high watermark. Why does the second offset prevent this?
#
# The log no longer loses committed records in a leader change, but retries can still duplicate them.
# In part b, each parcel is stored once and billed once.
