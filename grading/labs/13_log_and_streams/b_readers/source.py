# %% part=readers

# %% [markdown]
# # Lab 13b: Consumer groups and exactly-once processing
# > Every parcel was recorded, and every record was read. So why has Ana been billed twice?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a, or its main idea: a replicated log in which nothing below the high watermark changes |
# | You will be able to | deduplicate a producer's retries; assign partitions so that few of them move; distinguish at-most-once, at-least-once and exactly-once processing; fence off a zombie consumer |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, spacetime, start_cluster, use_answers
from labkit import hand_in
from labkit.figures import sweep
from given import *
from given_b_readers import *

use_answers("13.1", "13.2", "13.3", "13.4")

# %% [markdown]
# ## 1. Idempotent producers
# Thanks to part a, the parcel service has a log that keeps every committed record.
# The Lima office is a producer: it sends ten parcels, one at a time, and retries each until it is acknowledged.
# The network loses one message in ten.

# %% predict
predict("13.5", "On average, how many records does the log hold at the end?",
        key="mean_records",
        options={"few": "at most 10",
                 "some": "more than 10, and up to 13",
                 "many": "more than 13"})

# %% run
def produce_ten(role, seed=4):
    """Send ten parcels over a lossy network; return the values in the log."""
    nodes = dict.fromkeys(("b1", "b2", "b3"), role.__name__)
    nodes["ctrl"] = "Controller"
    parcels = [("produce", None, f"parcel {number}")
               for number in range(1, 11)]
    run = simulate(role, nodes, client=Producer, workload={"lima": parcels},
                   seed=seed, loss=0.1, delay_ms=(1, 8))
    if run.violation:
        print(run.violation.what)
    return [record.command[3] for record in run.observe("b1").get("log", ())]

values = produce_ten(Broker)
print(*values, sep="\n")

# %% chart
mean = sum(len(produce_ten(Broker, seed)) for seed in range(10)) / 10
reveal("mean_records", "many" if mean > 13 else "some" if mean > 10 else "few",
       f"Over ten runs, the log holds {mean} records on average.")

# %% [markdown]
# In the run that is printed, parcel 8 is in the log twice, and parcel 5 three times.
# The producer did nothing wrong: without a response, it cannot tell whether its request or the acknowledgement was lost.
# If it never retries, it gets **at-most-once** delivery and may lose a record.
# If it retries, it gets **at-least-once** delivery and may duplicate one.
#
# The broker can discard duplicates if it can recognize them, so an **idempotent producer** gives each record a sequence number.
# A producer forgets its counter when it restarts.
# It then starts a new **producer epoch** and counts from 0 again.
# This epoch is unrelated to the leader epoch of part a.

# %% claim solved
assert (len(values), values.count("parcel 8"), values.count("parcel 5")) == (13, 2, 3) and 10 < mean <= 13

# %% run
import demos

show_source(Produce, Produced, Record, Broker.on_produce)

# %% [markdown]
# ### Exercise 13.5: deduplicate records
# `LastingBroker` is the broker of part a, with your `on_produce` in place of the one above.
# You get the requirements, and the design is up to you.
#
# Suppose that a new leader's log has a producer's records (epoch 1, sequence 0) and (1, 1), and only the first is committed.
# Requests then arrive for (1, 1), (1, 3), (2, 0) and (1, 2), in that order.
# Which are appended, and which are acknowledged, and when?

# %% exercise=13.5
@exercise("13.5", into=LastingBroker)           # about 12 lines
def on_produce(self, source: NodeId, produce: Produce) -> None:
    """Append a record at most once, and acknowledge it with its offset.

    A producer numbers its records 0, 1, 2, ... and retries each until it is
    acknowledged. After a restart, it has a higher epoch and starts again at 0.

    - Append only the producer's next record. Do not append a duplicate, a
      record that has overtaken an earlier one, or one from an epoch older than
      the producer's latest epoch in the log.
    - With acks="1", acknowledge immediately. With acks="all", acknowledge once
      the record is committed.
    - Acknowledge a duplicate of the producer's latest record like the
      original.
    - Do not acknowledge a record that is not in the log.
    - All of this must hold across crashes and leader changes.

    A record's `command` is (producer, epoch, sequence, value).
    `self.append(command)` adds one to `self.log` and returns its offset.
    Offsets below `self.watermark` are committed.
    `self.pending[offset] = source, message` sends `message` on commit.
    """
    # STUB: is this the next record?
    # BEGIN SOLUTION
    offsets = {record.command[1:3]: offset
               for offset, record in enumerate(self.log)
               if record.command[0] == produce.producer}
    this = produce.epoch, produce.sequence
    epoch, sequence = max(offsets, default=(0, -1))
    if this not in offsets:
        starts_epoch = produce.epoch > epoch and produce.sequence == 0
        if this != (epoch, sequence + 1) and not starts_epoch:
            return
        offsets[this] = self.append((produce.producer, *this, produce.value))
    ack = Produced(*this, offsets[this])
    if produce.acks == "all" and offsets[this] >= self.watermark:
        self.pending[offsets[this]] = source, ack
    else:
        self.send(source, ack)
    # END SOLUTION

# %% check=13.5
check("13.5")

# %% hints=13.5
# - The next leader will know nothing but the log. Whatever you know about a producer must therefore be derived from the log.
# - Collect the (epoch, sequence) pairs of this producer's records in `self.log`, with their offsets. The largest pair is the latest record. The next record has either the following sequence number in the same epoch, or sequence number 0 in a higher epoch.
# - Build `offsets = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}`; the latest pair is `max(offsets, default=(0, -1))`. If the new pair is neither in `offsets` nor next, return. If it is next, call `self.append((producer, epoch, sequence, value))`. Then send a `Produced`, or put it in `self.pending`.

# %% [markdown]
# Here are the same ten parcels on the same lossy network.

# %% run
values = produce_ten(LastingBroker)
print(len(values), "records for ten parcels")

# %% [markdown]
# Each parcel is now in the log once.
# The leader finds the producer's latest record in the log, and appends only the next sequence number, or number 0 of a higher epoch.
# This covers only retries within one producer epoch: a parcel that the office submits again after a restart is a new record.
#
# This producer uses `acks=all`.
# With `acks=1`, an acknowledged record could be lost along with its leader.
# The new leader would then reject all later records of that producer's epoch, because accepting them would hide the gap.

# %% claim solved
assert values == [f"parcel {number}" for number in range(1, 11)]
from labkit import node_harness
from labkit.testing import LocalProgram
broker = node_harness(LocalProgram.of(LastingBroker), "LastingBroker", "b1", peers=["b2"], clients=["lima"])
for epoch in (1, 1, 2):
    broker.deliver("lima", Produce("lima", epoch, 0, "parcel 1", "all"))
assert [record.command[1] for record in broker.observe()["log"]] == [1, 2]

# %% [markdown]
# ## 2. Partitions and consumer groups
# The service grows, and Oslo and Pune get logs of their own.
# In Kafka, a named stream of records is a *topic*, and these three logs are its **partitions** (`TOWNS`: "lima", "oslo" and "pune").
# Records are ordered within a partition, but not across partitions.
#
# The accounts department reads all partitions and adds each parcel to a bill.
# Its consumers form a **consumer group**, in which each partition has one owner, chosen by the group's **coordinator**.
# When a consumer joins or leaves, the coordinator reassigns the partitions, which is called a **rebalance**.
# Each rebalance starts a new **generation** of the group.
# A new owner needs 300 ms to load the partition's customer data, so a rebalance should move as few partitions as possible.

# %% predict
predict("13.6", "A fourth consumer joins, and 12 partitions are reassigned "
                "round-robin. How many move?", key="round_robin",
        options={"3": "3", "6": "6", "9": "9"})

# %% run
consumers = ["A", "B", "C", "D"]
before = [consumers[partition % 3] for partition in range(12)]
after = [consumers[partition % 4] for partition in range(12)]
moved = sum(old != new for old, new in zip(before, after))
reveal("round_robin", str(moved), f"D gets {after.count('D')} partitions.")

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The new consumer needs only three partitions, but nine move.
# The other six just move between existing consumers.
#
# </details>

# %% claim
assert (moved, after.count("D"), LOOK_UP_MS) == (9, 3, 300)

# %% [markdown]
# ### Exercise 13.6: a sticky assignment
# A **sticky** assignment is balanced, and leaves as many partitions as possible with their previous owners.
#
# Suppose that A has two partitions, B has five, and C joins.
# One of them will end up with three.
# How many partitions move if that is A, and how many if it is B?

# %% exercise=13.6
@exercise("13.6", into=Coordinator)             # about 9 lines
def assign(partitions: list[str], members: list[str],
           before: dict[str, str]) -> dict[str, str]:
    """Return a dict that maps every partition to one of the members.

    `before` is the previous assignment. It may name partitions and members
    that no longer exist, and it may lack new ones. There is at least one
    member.

    - Balanced: the members' numbers of partitions differ by at most one.
    - Sticky: among all balanced assignments, yours leaves as many partitions
      as possible with their previous owner.
    - Deterministic: the result does not depend on the order of `partitions`,
      `members` or `before`.
    """
    # STUB: how many does each one get?
    # BEGIN SOLUTION
    least, extra = divmod(len(partitions), len(members))
    had = {member: [p for p in sorted(partitions) if before.get(p) == member]
           for member in sorted(members)}
    stays, free = {}, []
    most_first = sorted(had, key=lambda member: -len(had[member]))
    for rank, member in enumerate(most_first):
        quota = least + (rank < extra)
        stays |= dict.fromkeys(had[member][:quota], member)
        free += [member] * (quota - len(had[member]))
    moving = [p for p in sorted(partitions) if p not in stays]
    return stays | dict(zip(moving, free))
    # END SOLUTION

# %% check=13.6
check("13.6")

# %% hints=13.6
# - With twelve partitions and five members, some members get one more than the others. Which ones should that be, if few partitions are to move?
# - First compute quotas: `len(partitions) // len(members)` for everyone, plus one for the members that had the most. Each member keeps its old partitions up to its quota, and the remaining partitions fill the gaps.
# - Use `least, extra = divmod(len(partitions), len(members))`. Sort the members by how many partitions they had, most first, breaking ties by name; the first `extra` of them get `least + 1`. Let each keep `had[member][:quota]`, and give the other partitions, in sorted order, to members below their quota.

# %% [markdown]
# ## 3. Exactly-once processing
# A consumer reads a record, adds it to the bill, and **commits its offset**, so that it can resume from there after a crash.
# The consumer below reads only Lima's partition, which holds a parcel, a letter and another parcel.
# (Letters are prepaid, so they are not billed. `Shelf` is a stand-in for the brokers.)
# The consumer crashes between saving the bill and saving the offset.

# %% run
def crash_between_writes(run):
    run.at(2, run.crash_within, "accounts1", 1)
    run.at(50, run.restart, "accounts1")

run = simulate(NaiveReader, {"b1": "Shelf", "accounts1": "NaiveReader"},
               script=crash_between_writes, delay_ms=(2, 2), until_ms=400)
print("the bill:", *run.observe("accounts1")["bill"], sep="\n  ")

# %% [markdown]
# After the restart, the consumer read parcel 1 again and billed it twice.
# Reversing the two writes would be no better, because a crash between them would skip the parcel.
#
# | order of the writes | after a crash between them | semantics |
# |---|---|---|
# | offset, then output | the record is skipped | at most once |
# | output, then offset | the record is processed again | at least once |
# | both atomically | there is no state in between | exactly once |
#
# **Exactly-once processing** does not mean that a record is delivered or read only once.
# It means that the record affects the output once.
# To achieve it, our consumer sends its output and its offset to the coordinator in one **transaction**, and the coordinator saves both in a single write.
# (Kafka stores them on different brokers, so it needs two-phase commit, as in lab 12.)
#
# In this scripted run, the consumer `accounts1` sends a heartbeat (`Present`) to the coordinator `accounts` and gets its assignment (`Turn`).
# It then reads a batch from the broker (`Consume` and `Consumed`, wrapped in `On` to name the partition), and commits its output.
# The second `Turn` carries the new offset, which our code calls a *position*, and serves as the acknowledgement.

# %% claim
assert run.observe("accounts1")["bill"] == ("parcel 1", "parcel 1", "parcel 3")

# %% run
from diagram_notes import consumer_steps

display(spacetime(demos.normal_transaction(), title="Read, process, commit",
                  notes=consumer_steps))
show_source(Present, Turn, On, Consume, Consumed, Transaction, Member.work)

# %% claim
assert output.index("the batch") < output.index("commits the output")

# %% [markdown]
# One problem remains.
# A consumer can pause for so long that its partitions are reassigned, and then resume as if nothing had happened.
# Such a consumer is called a **zombie**.

# %% run
show_source(Coordinator.rebalance, Coordinator.tell)

# %% [markdown]
# ### Exercise 13.7: commit output and offset atomically
# You write both sides: the consumer (`Member`) builds a transaction, and the coordinator decides whether to commit it.
# A record may be read any number of times, but it must be billed once.
# Any message can be lost, duplicated or delayed, and two batches from the same offset can have different lengths.
# Each side must also work with any other correct implementation of the other side.
#
# Suppose that the committed offset is 5, and the consumer has sent a transaction for records 5 and 6, but has no response yet.
# A batch with records 5 to 7 arrives.
# What would be on the bill if the consumer sent a transaction for that batch too, and which side can prevent this?

# %% exercise=13.7
@exercise("13.7", into=Member)                  # about 4 lines
def on_batch(self, partition: str, offset: int, records: tuple[Record, ...]) -> None:
    """Process a non-empty batch of `partition` that starts at `offset`.

    - Safety: if the coordinator commits each distinct transaction of this
      generation once, no record is covered twice and none is skipped. A
      consumer processes only its own partitions.
    - Progress: a batch that starts at the committed offset is processed at
      once and in full, unless that would be unsafe.

    `self.positions` maps each owned partition to its committed offset, as last
    reported in `self.generation`; the given code maintains both.
    `self.work(record)` returns a record's lines, which must stay in order.
    The given code sends the Transaction in `self.open[partition]` until it is
    acknowledged or the generation ends, and then removes it.
    """
    # STUB: what may already be in flight?
    # BEGIN SOLUTION
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        end = offset + len(records)
        self.open[partition] = Transaction(self.generation, partition, end,
                                           lines)
    # END SOLUTION

@exercise("13.7", into=Coordinator)             # about 5 lines
def on_transaction(self, source: NodeId, transaction: Transaction) -> None:
    """Decide whether to commit a consumer's transaction.

    - Exactly once: the tuple `self.bill[partition]` is always the output of
      the records before `self.positions[partition]`, even after a crash
      inside this method.
    - Fencing: a rebalance voids all work that is not yet committed.
    - Progress: a transaction that no rebalance has voided is durably committed
      by the time this method returns.

    `self.generation` is the current generation. `self.keep()` persists all
    state atomically. The given code responds to the consumer.
    """
    # STUB: may this transaction commit?
    # BEGIN SOLUTION
    partition, position = transaction.partition, transaction.position
    is_current = transaction.generation == self.generation
    if is_current and position > self.positions[partition]:
        self.bill[partition] += transaction.lines
        self.positions[partition] = position
        self.keep()
    # END SOLUTION

# %% check=13.7
check("13.7")

# %% hints=13.7
# - A transaction says where it ends, but not where it starts. What if the consumer sends one for records 5 and 6, hears nothing, and then sends one for records 5 to 7?
# - The coordinator cannot detect an overlap, so the consumer must prevent it, with one transaction at a time in each partition. Positions then only grow within a generation, which lets the coordinator recognize duplicates.
# - The consumer ignores a batch unless it owns the partition, the batch starts at its position, and no transaction is open there. Otherwise it opens one with the offset after the batch, even if there are no lines. The coordinator requires the current generation and a position beyond the committed one. It then updates the bill and the position, and persists once.

# %% [markdown]
# A consumer has one open transaction per partition, which starts at the committed offset.
# The coordinator commits it only if it is from the current generation and advances that offset.
# See [the notes on exactly-once processing](../notes/13_log_and_streams.md#Consumer-groups-and-exactly-once-processing) for all the rules, and why they are enough.
#
# The next cell sends a zombie's transaction to your coordinator.
# The zombie cannot tell that it has been replaced, but its generation gives it away.
# Rejecting requests from an old generation is a form of **fencing**.

# %% run
from labkit import your_code

with your_code():
    print(demos.zombie_commit()[1])

# %% claim solved
assert demos.zombie_commit()[0] == "coordinator"

# %% [markdown]
# ### The cost of a rebalance
# Each partition now receives a parcel every 10 ms.
# One of the three consumers, `accounts1`, is down at first.
# At 1,000 ms, it joins the group and triggers a rebalance.
# The charts show the **consumer lag**, the number of records that have not been processed yet, first with round-robin assignment and then with your `assign`.

# %% run
class RoundRobin(Coordinator):
    """Ignores the previous assignment."""

    def assign(partitions, members, before):
        return {partition: sorted(members)[index % len(members)]
                for index, partition in enumerate(sorted(partitions))}

# %% chart
round_robin = demos.consumer_lag(RoundRobin)
sweep(round_robin, "time (ms)", "lag (records)", by="partition",
      title="Round-robin")

# %% chart
sticky = demos.consumer_lag(Coordinator)
sweep(sticky, "time (ms)", "lag (records)", by="partition",
      title="Sticky assignment")

# %% [markdown]
# With round-robin assignment, every partition gets a new owner, and about 30 records pile up in each while the owner loads its data.
# This is its worst case: `accounts1` sorts first, so it shifts every other member. If `accounts3` joined instead, only one partition would move.
# With your sticky assignment, only the partition that moves to `accounts1` falls behind.

# %% claim solved
def peaks(rows):
    return sorted(max(row["lag (records)"] for row in rows if row["partition"] == town) for town in TOWNS)
assert all(28 <= peak <= 36 for peak in peaks(round_robin))
members = ["accounts1", "accounts2", "accounts3"]
after = RoundRobin.assign(TOWNS, members, {}).items()
assert [len(after - RoundRobin.assign(TOWNS, old, {}).items()) for old in (members[1:], members[:2])] == [3, 1]
assert peaks(sticky)[1] < 10 and peaks(sticky)[2] >= 28

# %% [markdown]
# ## 4. Test the whole pipeline
# The next check runs three brokers, three partitions and a group of three consumers.
# Leaders crash, consumers pause and return as zombies, and the coordinator crashes in the middle of a handler.
# At the end, every parcel must be on the bill exactly once.

# %% check=13.G
check("13.G")

# %% [markdown]
# ## 5. On real processes
# This cluster has thirteen processes: three brokers, their controller, three producers, and two consumer groups with a coordinator and two consumers each.
# The accounts group bills parcels, and the tracking group records every item, including letters.
# (`Machine` is a broker and `Board` a controller for all three partitions, and `Counter` is a producer.)
# Once the first parcels from Lima are billed, we kill the leader of Lima's partition and pause a consumer.
# We resume the consumer only after its coordinator has removed it from the group.

# %% cluster recorded=parcels
nodes = dict.fromkeys(("b1", "b2", "b3"), "Machine") | {"ctrl": "Board"}
nodes |= {"accounts": "Coordinator", "accounts1": "Member",
          "accounts2": "Member", "tracking": "Coordinator",
          "tracking1": "Tracker", "tracking2": "Tracker"}
post = {town: [("produce", None,
                f"{'parcel' if n % 5 else 'letter'} {town} {n}")
               for n in range(1, 16)] for town in TOWNS}
cluster = start_cluster(Member, nodes, client=Counter, workload=post,
                        gap_ms=15, delay_ms=(1, 4), recorded="parcels")

def seen(group, name):
    return dict(cluster.observe(group).get(name, ()))

await cluster.until(lambda: seen("accounts", "bill").get("lima"), timeout_s=90)
cluster.crash("b1")
cluster.pause("accounts1")
await cluster.until(lambda: "accounts1" not in seen("accounts", "members"))
cluster.resume("accounts1")
cluster.restart("b1")
await cluster.until(lambda: "accounts1" in seen("accounts", "members"))
groups = ("accounts", "tracking")
await cluster.until(lambda: all(sum(seen(group, "positions").values()) >= 45
                                for group in groups), timeout_s=90)
at_the_end = {group: cluster.observe(group) for group in groups}
cluster.close()

# %% run
for group, view in at_the_end.items():
    lines = [line for billed in dict(view["bill"]).values() for line in billed]
    print(f"{group}: {len(lines)} lines, {len(set(lines))} distinct,",
          f"generation {view['generation']}")

# %% [markdown]
# The producers sent 36 parcels and 9 letters.
# The accounts group billed each parcel once, and the tracking group recorded all 45 items once.
# The two groups are independent, because each has its own offsets.
# The accounts group rebalanced when the paused consumer timed out, and again when it rejoined.

# %% claim solved
assert "accounts: 36 lines, 36 distinct" in output and "tracking: 45 lines, 45 distinct" in output
assert at_the_end["accounts"]["generation"] >= 3

# %% [markdown]
# ## 6. Break it
# Is the generation really needed?
# The coordinator already rejects any transaction that does not advance the committed offset.
# The coordinator below checks nothing else: it relabels each transaction with the current generation before your method sees it.

# %% run
from dataclasses import replace

class Trusting(SmallCoordinator):
    """Commits every transaction that advances the offset."""

    def on_transaction(self, source, transaction):
        current = replace(transaction, generation=self.generation)
        SmallCoordinator.on_transaction(self, source, current)

# %% predict
predict("13.G", "Can this coordinator bill a parcel twice?", key="no_fencing",
        options={"no": "no, because the offset only moves forward",
                 "two": "yes, but only if two consumers commit",
                 "one": "yes, even if only one consumer commits"})

# %% run
from diagram_notes import batches, bills

found, senders = find_wrong_bill(Trusting), set()
if isinstance(found, str):
    print(found)
else:
    display(spacetime(found, title="What the model checker found",
                      notes=bills, show=batches))
    senders = {step.source for step in found.schedule
               if isinstance(step.data, Transaction)}
display(reveal(
    "no_fencing", ("no", "one", "two")[len(senders)]))

# %% [markdown]
# The model checker found this counterexample.
# In step 8, the consumer's transaction commits and parcel 1 is billed.
# In step 9, the consumer receives the assignment for a new generation, which was sent before step 8 and therefore still says offset 0.
# It processes parcel 1 again, this time in a batch that also contains a letter.
# In step 11, that transaction advances the offset, so parcel 1 is billed a second time.
# Your coordinator would have rejected the transaction in step 8, because it came from an old generation.

# %% claim solved
steps = found.schedule
assert senders == {"accounts1"} and len(steps) == 11
assert steps[7].data == Transaction(1, "lima", 1, ("parcel 1",)) and steps[8].data == Turn(1, 2, (("lima", 0),))
assert steps[10].data == Transaction(2, "lima", 2, ("parcel 1",))

# %% [markdown]
# ## 7. Summary
# On an unreliable network, a message may have to be sent, and a record read, more than once.
# What a system can guarantee is that the *effect* happens once.
# Sequence numbers let a broker discard duplicate records, and a transaction commits a consumer's output together with its offset.
# Producer epochs and group generations fence off zombies.
#
# | term | meaning |
# |---|---|
# | idempotent producer | A producer whose retries do not create duplicate records. |
# | partition | One of a topic's logs. Records are ordered only within a partition. |
# | consumer group | Consumers that share the partitions, with one owner for each. |
# | rebalance | A reassignment of partitions. It starts a new generation. |
# | committed offset | The offset at which a group resumes reading a partition. |
# | exactly-once processing | Each record affects the output once, however often it is read. |

# %% [markdown]
# ### Questions
# 1. A producer gets no acknowledgement because the ISR is too small. Is its record lost?
# 2. Could a broker simply keep each producer's latest sequence number in a separate table on its own disk?
# 3. A consumer emails the customer for each parcel that it reads. Does the customer get exactly one email?
# 4. A group has four consumers for three partitions. What does the fourth one do?
# 5. A producer uses `acks=1`. Its record 7 is acknowledged and then lost with the leader. What happens to record 8?
#
# <details><summary>Answers</summary>
#
# 1. The producer cannot know. If the ISR shrank after the record was appended, the record may still be committed. The outcome is unknown, so the producer retries with the same sequence number.
# 2. Only as a cache. The next leader does not have that table, and the table must match the log even after a truncation. State that is derived from the log cannot disagree with it.
# 3. Not necessarily: the customer may get two. The email is not part of the transaction, and only output that is committed with the offset happens exactly once.
# 4. It stays idle until another consumer leaves. Extra consumers serve only as standbys.
# 5. It is neither appended nor acknowledged, and nor is any later record, because the leader is still expecting record 7. The producer can continue only in a new epoch. Kafka avoids this by requiring `acks=all` for idempotent producers.
#
# </details>
#
# ### In production
# - Kafka's producers have been idempotent by default since version 3.0, although a bug kept this default from taking effect in 3.0.0 and 3.1.0 (KAFKA-13598).
# - Kafka's transactions could lose writes and expose aborted ones, because a delayed message could be applied to the *next* transaction (Jepsen, *Bufstream 0.1.0*, 2024). With brokers and clients of version 4.0 or later, each transaction gets a new producer epoch (KIP-890).
# - In Kafka's classic protocol, one of the consumers computes the assignment. Since version 4.0, the coordinator can do it, as ours does (KIP-848). Consumers opt in with `group.protocol=consumer`.
#
# ### Going further
# - 15 min: in section 5, kill and restart the coordinator of the accounts group instead of a broker. What keeps working while it is down?
# - 1 h: let a consumer announce that it is leaving, and measure how much sooner its partitions are read again.
# - An evening: store the bill and the offsets on different machines, and commit them atomically with two-phase commit from lab 12.
#
# ### Reading
# - Kreps, Narkhede and Rao, *Kafka: a Distributed Messaging System for Log Processing* (2011), section 3, for why consumers track their own offsets.
# - KIP-98, for idempotent producers and transactions, and KIP-54, for sticky assignment.
#
# Each parcel is now counted once.
# Part c asks *when* it should be counted if its report arrives late.
