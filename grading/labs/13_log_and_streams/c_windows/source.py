# %% part=windows

# %% [markdown]
# # Lab 13c: Event time, watermarks and windows
# > The scanner in a delivery van was offline for twenty minutes. Which hour do its parcels belong to?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 02: consistent snapshots |
# | You will be able to | track the progress of an out-of-order stream with a watermark; aggregate by event time and correct results for late events; recover a stream processor from a checkpoint |

# %% setup
from labkit import check, dataset, exercise, hint, predict, replay, reveal
from labkit import show_source, solution, start_cluster
from labkit import hand_in
from given_c_windows import *

# %% [markdown]
# ## 1. Event time and processing time
# The parcel service counts how many parcels it delivers per hour.
# A van's scanner records the time of each delivery and reports it to the north or the south depot.
# In stream-processing terms, each scan is an **event**, each depot is a partition of the log, and the node that computes the totals is a **stream processor**.
#
# This morning, a van in the north loses its connection.
# It delivers 5 parcels at 7:52 and 3 at 7:57, but the depot receives those reports only at 8:15.
# Another parcel, delivered at 7:20, is reported at 9:05.

# %% run
# (time received, depot, time delivered, parcels); times are minutes after 7:00
reports = [(11, "north", 10, 4), (16, "south", 15, 3), (26, "north", 25, 2),
           (41, "south", 40, 4), (70, "north", 69, 6), (72, "south", 71, 2),
           (75, "north", 52, 5), (75, "north", 57, 3), (101, "south", 100, 5),
           (111, "north", 110, 2), (125, "north", 20, 1),
           (136, "south", 135, 2)]

# %% [markdown]
# We count in **sliding windows** that are an hour long and start every half hour.
# Each event therefore belongs to two windows: a delivery at 7:40 is in the windows that end at 8:00 and 8:30.
# Our first processor assigns each event to windows by the time at which it arrives.

# %% predict
predict("13.8", "How many of the six windows will get the wrong total?",
        key="wrong_windows",
        options={"none": "none", "few": "one or two",
                 "several": "three or four", "most": "five or six"})

# %% run
run = day(NaiveTally, reports)
table = hours(run.observe("t1"), reports)
display(table)
wrong = sum(table["published"] != table["batch"].astype(str))
reveal("wrong_windows", ("none", "few", "several", "most")[(wrong + 1) // 2],
       f"{wrong} of {len(table)} totals are wrong.")

# %% [markdown]
# The column "batch" is what a batch job computes in the evening, when all reports are in.
# It is our standard of correctness in this notebook: **the streaming result must account for the whole batch result**.
#
# The processor has confused two notions of time.
# **Event time** is when an event happened, and **processing time** is when the system observes it.
# In the chart below, events that arrive promptly lie on the dashed diagonal, and delayed events lie above it.

# %% claim
assert (wrong, len(table)) == (5, 6)

# %% run
two_times(reports)

# %% claim
diagonal = two_times(reports).layer[1]
assert diagonal.mark.strokeDash and all(end["event time"] == end["processing time"] for end in diagonal.data.values)

# %% [markdown]
# ## 2. Watermarks
# So we should count by event time.
# But when is the window that ends at 8:00 complete?
# Not at 8:00, because reports take time to arrive, and we can never be certain that no more will come.
#
# A **watermark** is an estimate of progress in event time: a watermark of 8:00 says that we expect no more events from before 8:00.
# (It is unrelated to the high watermark of part a.)
# We compute it from the event times seen so far, assuming that each partition is out of order by at most 5 minutes.
# This **out-of-orderness bound** is `self.patience` in the code.
# A partition that has had no new events for `IDLE_MS` (150 ms, or 15 minutes of our simulated morning) is **idle**, and we stop waiting for it.
#
# You build the processor in three steps, each a subclass of the one before: `Listener` maintains the watermark, `Tally` adds windows, and `SafeTally` adds checkpoints.
# `Listener` pulls batches of scans from the depots, and calls your code after each batch.

# %% run
import demos

show_source(Scan, Listener.on_batch_of, Listener.advance)

# %% [markdown]
# ### Exercise 13.8: compute the watermark
#
# Suppose that both depots are active, and their latest event times are 7:50 in the north and 7:30 in the south.
# Should you still expect an event from 7:40? From 7:27? From 7:20?

# %% exercise=13.8
@exercise("13.8", into=Listener)                # about 4 lines
def watermark(self) -> int:
    """Return the event time before which no more events are expected.

    - Assume that a depot has reported all events up to `self.patience` minutes
      before the latest event time seen from it.
    - Take every depot into account, except those that are idle.
    - Never go below the previous watermark, whatever a depot reports when it
      becomes active again. While all depots are idle, the watermark may stay
      where it is.

    `self.peers` lists the depots, and `self.idle` is the set of idle ones.
    `self.newest` maps each depot to its latest event time, in minutes.
    `self.mark` is the previous watermark.
    """
    # STUB: which depot is the slowest?
    # BEGIN SOLUTION
    active = [self.newest[depot]
              for depot in self.peers if depot not in self.idle]
    if not active:
        return self.mark
    return max(self.mark, min(active) - self.patience)
    # END SOLUTION

# %% check=13.8
check("13.8")

# %% hints=13.8
# - If one depot has reported everything up to 8:40 and another everything up to 8:10, what do you know about 8:30?
# - Take the minimum of the latest event times of the active depots, and subtract `self.patience`. Handle two special cases: the result may be below the previous watermark, and there may be no active depot.
# - Compute `active = [self.newest[depot] for depot in self.peers if depot not in self.idle]`. Return `self.mark` if it is empty, and `max(self.mark, min(active) - self.patience)` otherwise.

# %% [markdown]
# We try your watermark on a depot that pauses, and then add it to the chart from section 1.

# %% predict
predict("13.8", "The north has reported 8:40. The south reports 8:10, "
                "becomes idle, and then reports 8:38. Where is the "
                "watermark?",
        key="idle_depot",
        options={"earlier": "before 8:35",
                 "same": "at 8:35",
                 "later": "after 8:35"})

# %% run
display(demos.reveal_from("idle_depot", demos.idle_depot))
two_times(reports, Listener)

# %% [markdown]
# The watermark follows the slowest active partition, minus the bound, and never moves back.
# Follow the line upwards, as processing time passes.
# The watermark stays put while nothing new arrives, and then jumps to the right.
# Shortly after minute 40, it advances although the north is behind, because the north has become idle.
# Three events lie above the line: the van's two reports, which are only just above it, and the parcel from 7:20.
# They are **late**: the watermark had already passed their event time when they arrived.

# %% claim solved
marks = {}
def watch(run):
    for minute in range(140):
        run.at(minute * MINUTE_MS, lambda minute=minute: marks.update({minute: run.observe("t1")["mark"]}))
day(Listener, reports, script=watch)
assert demos.idle_depot()[0] == "same" and IDLE_MS == 150 == 15 * MINUTE_MS
assert demos.two_depots()[0] == "before" and marks[40] <= 20 and marks[45] == 35
assert [minute for at, _, minute, _ in reports if minute < marks[at]] == [52, 57, 20]

# %% [markdown]
# ## 3. Windows and late events
# With a larger bound, the watermark would have waited for the van, but it would also delay every other result.
# Instead, we trust the watermark for a first result, and accept that it may need a **correction** later.
#
# Corrections must stop eventually, because the processor has to keep the state of every window that can still change.
# Ours stop when the watermark is more than 20 minutes past the end of the window.
# This limit is the **allowed lateness**, `self.lateness`.
# Events beyond it are counted separately, so that users can see how much is missing.

# %% run
show_source(windows_of, Tally.publish)

# %% predict
predict("13.9", "The watermark is 8:40 when an event from 7:50 arrives. "
                "For how many of its windows is it too late?", key="late_scan",
        options={"none": "neither", "one": "one", "both": "both"})

# %% [markdown]
# ### Exercise 13.9: publish and correct results
#
# The properties must hold whenever `on_watermark` returns, which is after every batch.
# You decide which method publishes what, and how long to keep a window.
#
# Suppose that the window that ends at 8:00 has no events yet.
# Three events from 7:45 arrive, when the watermark is 8:05, 8:20 and 8:21.
# Which results does that window publish?

# %% exercise=13.9
@exercise("13.9", into=Tally)                   # about 8 lines
def on_event(self, scan: Scan) -> None:
    """Account for the `scan.amount` parcels delivered at `scan.minute`.

    - Completeness: for each window, its total plus its entry in
      `self.too_late` equals the batch result for the events so far.
    - Finality: a window's total includes exactly the events that arrived
      before the watermark was more than `self.lateness` past its end.

    `self.mark` is the watermark. `windows_of(minute)` returns an event's
    windows, each identified by its end. Keep the totals in `self.windows`.
    Both dicts map a window to a number, and start out empty. Keep no state of
    your own, because section 4 restores only the given attributes.
    """
    # STUB: which totals may still change?
    # BEGIN SOLUTION
    for window in windows_of(scan.minute):
        if self.mark - window > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
            continue
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])
    # END SOLUTION

@exercise("13.9", into=Tally)                   # about 3 lines
def on_watermark(self) -> None:
    """Bring the published results up to date.

    - Safety: a window has no result before the watermark reaches its end.
    - Freshness: from then on, its latest result is its total. A window needs
      no result if it has never had an entry in `self.windows`.
    - Economy: after its first result, a window gets at most one correction
      for each further event.

    `self.publish(window, total)` appends a result to the tuple
    `self.published[window]`. Either method may call it.
    """
    # STUB: which results are due?
    # BEGIN SOLUTION
    for window, total in self.windows.items():
        if window <= self.mark and window not in self.published:
            self.publish(window, total)
    # END SOLUTION

# %% check=13.9
check("13.9")

# %% hints=13.9
# - Can one event be on time for one of its windows, and late or too late for the other? What if a window's very first event is late?
# - A window passes through three stages: not yet published, published but correctable, and final. The watermark determines the stage. You can publish corrections for each event, or once per batch.
# - For each window of an event, add the amount to `too_late` if the watermark is more than the allowed lateness past its end. Otherwise add it to the total, and publish the new total if the window already has a result. In `on_watermark`, publish every window whose end has been reached and that has no result yet.

# %% [markdown]
# The next cell checks your prediction, and then runs the same morning with your `Tally`.

# %% run
display(demos.reveal_from("late_scan", demos.late_scan))
run = day(Tally, reports)
hours(run.observe("t1"), reports)

# %% [markdown]
# The window that ends at 8:00 was published with 13 parcels, and corrected to 21 when the van reconnected.
# The parcel from 7:20 was too late for both of its windows.
# In every row, the latest result plus the "too late" column equals the batch total.

# %% claim solved
view = run.observe("t1")
assert demos.late_scan()[0] == "one" and dict(view["published"])[60] == (13, 18, 21)
assert dict(view["too_late"]) == {30: 1, 60: 1}
assert result(view) == batch_result(report[2:] for report in reports)

# %% [markdown]
# ## 4. Checkpoints
# The processor keeps its state in memory, so a crash wipes it out.
# It could rebuild the state by reading the depots' logs from the start, but with a year of events that would take days.
#
# Instead, it saves a **checkpoint**, a snapshot of its input offsets and its state.
# In lab 02, a snapshot was consistent if it recorded no payment as received without also recording it as sent.
# Here, a checkpoint is consistent if its state reflects exactly the events before its offsets.
#
# ### Exercise 13.10: checkpoint and recover
# You get the requirements, and the format of the checkpoint is up to you.
#
# Suppose that a batch moves the north's offset from 4 to 6, and a window's total from 10 to 13.
# Which combinations of offset and total may be on disk after a crash?
# What would the total become after recovery from each of the others?

# %% exercise=13.10
@exercise("13.10", into=SafeTally)              # about 3 lines
def snapshot(self) -> None:
    """Save a checkpoint. Called after each batch and when a depot goes idle.

    - Save everything that `restore` needs.
    - The node may crash between any two writes, including inside this method.

    One call to `self.storage.save(name=value, ...)` is atomic. It cannot store
    a dict: convert one with `flat(d)`, and convert it back with `dict(...)`.
    """
    # STUB: self.storage.save(...)
    # BEGIN SOLUTION
    names = ("positions", "newest", "windows", "published", "too_late")
    dicts = {name: flat(getattr(self, name)) for name in names}
    self.storage.save(mark=self.mark, **dicts)
    # END SOLUTION

@exercise("13.10", into=SafeTally)              # about 3 lines
def restore(self) -> None:
    """Restore the state of the latest checkpoint. Called on every start.

    - The state consists of `mark` and the dicts `positions`
      (the next offset for each depot), `newest`, `windows`, `published` and
      `too_late`. You need not restore `idle`, which timers rebuild.
    - After a crash inside `snapshot`, the previous checkpoint is also
      acceptable.
    - No event may be counted twice or skipped.
    - On the first start, there is no checkpoint: leave the state as it is.

    `self.storage.get(name, default)` returns a saved value.
    """
    # STUB: self.storage.get(...)
    # BEGIN SOLUTION
    self.mark = self.storage.get("mark", 0)
    for name in ("positions", "newest", "windows", "published", "too_late"):
        getattr(self, name).update(self.storage.get(name, ()))
    # END SOLUTION

# %% check=13.10
check("13.10")

# %% hints=13.10
# - The offsets and the totals must describe the same moment. What can be on disk after a crash if you save them separately?
# - Make one call to `self.storage.save(...)` with all six values: `mark`, `positions`, `newest`, `windows`, `published` and `too_late`. A crash then leaves either the new checkpoint or the old one.
# - Save with `self.storage.save(mark=self.mark, positions=flat(self.positions), ...)`. Restore with `self.mark = self.storage.get("mark", 0)` and `self.positions.update(self.storage.get("positions", ()))`, which changes nothing if there is no checkpoint.

# %% [markdown]
# Saving the offsets and the state in one atomic write keeps them consistent.
# All the rules of the processor are in [the notes on watermarks and checkpoints](../notes/13_log_and_streams.md#Watermarks-and-checkpoints).
#
# For comparison, the next cell crashes a processor that has saved its offsets, but not yet its totals.

# %% run
from labkit import your_code

with your_code():
    print(demos.offsets_first()[1])

# %% claim solved
assert demos.offsets_first()[0] == "never"

# %% [markdown]
# ## 5. Stream versus batch
# The next check first model-checks three scans, with a crash at any point.
# It then simulates mornings with delayed events and frequent crashes.
# One run uses a different data set, the orders of the café from lab 01, and adds up their prices in cents.
# In every run, each window's latest result plus its too-late events must equal the batch total.

# %% check=13.W
check("13.W")

# %% [markdown]
# ## 6. On real processes
# Now we process the café's orders on real processes: two producers, two depots, and the stream processor, which we kill five times.
# `heard` assigns each order a depot and a delay; here, one order in ten is delayed by 10 to 60 minutes.

# %% run
orders = dataset("cafe_orders")[["minute", "price_cents"]].values.tolist()
late_orders = heard(orders, "one in ten is offline")

# %% cluster recorded=cafe
cluster = start_cluster(SafeTally, office(SafeTally), client=Van, gap_ms=60,
                        workload=work_of(late_orders), delay_ms=(2, 6),
                        recorded="cafe")

def events_read():
    return sum(dict(cluster.observe("t1").get("positions", ())).values())

for kill in range(1, 6):
    await cluster.until(lambda: events_read() >= kill * len(orders) // 8,
                        timeout_s=60)
    cluster.crash("t1")
    cluster.restart("t1")
# Each producer ends with an extra event that closes all windows.
total = len(orders) + 2
await cluster.until(lambda: events_read() == total, timeout_s=60)
at_the_end = cluster.observe("t1")
cluster.close()

# %% run
hours(at_the_end, late_orders)

# %% [markdown]
# Despite five crashes, not a cent is missing: in every row, the latest result plus the "too late" column equals the batch total.

# %% claim solved
assert result(at_the_end) == batch_result(orders) and len(list(cluster.trace.of_kind("crash"))) == 5

# %% [markdown]
# ## 7. Break it
# `TwoSaves` is the processor that lost a batch in section 4.
# It saves all of its state, but in two writes.

# %% run
for number, names in enumerate(TwoSaves.parts, 1):
    print(f"write {number}: mark, {', '.join(names)}")

# %% [markdown]
# Would the opposite order work?
# The next run crashes each processor repeatedly, just after a handler's first write or message.
# All reports arrive promptly (the delay model named "all have radio").

# %% run
def crashes(run):
    for time_ms in range(100, 1_800, 100):
        run.at(time_ms, run.crash_within, "t1", 1)
        run.at(time_ms + 50, run.restart, "t1")

class TotalsFirst(TwoSaves):
    """Saves its totals first and its offsets second."""
    parts = TwoSaves.parts[::-1]

# %% predict
predict("13.W", "Each morning has up to 17 such crashes, and not every "
                "handler saves a checkpoint. On how many of eight mornings "
                "is the total of TotalsFirst right?",
        key="right_mornings",
        options={"none": "none",
                 "some": "one to four",
                 "most": "five or more"})

# %% run
print("streaming total minus batch total, on eight mornings")
errors = {}
for tally in (SafeTally, TwoSaves, TotalsFirst):
    errors[tally] = []
    for seed in range(8):
        scans = morning(seed)
        run = day(tally, heard(scans, "all have radio", seed), seed=seed,
                  script=crashes)
        streamed = sum(result(run.observe("t1")).values())
        errors[tally].append(streamed - sum(batch_result(scans).values()))
    print(f"{tally.__name__:12}",
          getattr(run.violation, "what", errors[tally]))
right = errors[TotalsFirst].count(0)
display(reveal(
    "right_mornings", "most" if right > 4 else "some" if right else "none"))

# %% [markdown]
# `TwoSaves` skips events, so it processes them at most once.
# `TotalsFirst` counts events again, so it processes them at least once.
# As with the consumer in part b, neither order gives exactly-once processing: the offsets and the state must be saved atomically.

# %% claim solved
assert set(errors[SafeTally]) == {0} and max(errors[TwoSaves]) < 0 < min(errors[TotalsFirst])

# %% [markdown]
# ## 8. Completeness versus latency
# How large should the out-of-orderness bound be?
# We compare three kinds of morning (`DELAYS`): all reports arrive within 3 minutes; one report in ten is delayed by 10 to 60 minutes; and every report is delayed by up to 20 minutes.
# The upper chart shows the percentage of parcels that are missing from a window's first result.
# The lower chart shows how long after the end of the window that result is published.
# Each line is the median of three mornings, and its band shows their range.

# %% predict
predict("13.W", "One report in ten is very late. If the bound grows from 5 "
                "to 10 minutes, what happens to the percentage missing?",
        key="doubled_bound",
        options={"gone": "it falls to zero",
                 "halved": "it at least halves, but stays above zero",
                 "stays": "more than half of it remains"})

# %% chart
from itertools import product
from labkit.figures import charts

BOUND, MISSING, DELAY = "bound (min)", "missing (%)", "result delay (min)"
LABELS = dict(zip(DELAYS, ("all prompt", "10% very late", "all delayed")))

rows = []
for delays, bound, seed in product(DELAYS, (0, 5, 10, 20, 40), range(3)):
    scans, ends = morning(seed, 300), (60, 90, 120)
    watch = type("Stopwatch", (Stopwatch,), {"patience": bound})
    view = day(watch, heard(scans, delays, seed), seed=seed).observe("t1")
    results = dict(view.get("published", ()))
    at = dict(view.get("said_at", ()))
    first = sum(results.get(end, (0,))[0] for end in ends)
    total = sum(batch_result(scans)[end] for end in ends)
    delay = sum(at.get(end, end) - end for end in ends) / len(ends)
    rows.append({BOUND: bound, "reports": LABELS[delays],
                 MISSING: 100 - 100 * first / total, DELAY: delay})
display(charts.sweep(rows, BOUND, MISSING, by="reports", title="Missing data")
        & charts.sweep(rows, BOUND, DELAY, by="reports", title="Latency"))

# %% run
late = {"reports": "10% very late"}
at_5, at_10 = (demos.median_of(rows, MISSING, late | {BOUND: b})
               for b in (5, 10))
change = "stays" if at_10 > at_5 / 2 else "halved" if at_10 else "gone"
display(reveal(
    "doubled_bound", change, f"It goes from {at_5:.1f}% to {at_10:.1f}%."))

# %% [markdown]
# When all reports are moderately delayed, a bound of 20 minutes makes the first result complete.
# When a few reports are very late, a small increase helps only a little, and even 20 minutes leaves parcels missing.
# Every extra minute also delays every result, even on mornings when all reports are prompt.
#
# No single bound suits every user.
# Someone who plans tomorrow's routes can wait, but a dispatcher cannot.
# Early results followed by corrections let one stream serve both.

# %% claim solved
assert change == "stays" and demos.median_of(rows, MISSING, late | {BOUND: 20}) > 0
assert demos.median_of(rows, MISSING, {BOUND: 20, "reports": "all delayed"}) == 0
for label in LABELS.values():
    delays = [demos.median_of(rows, DELAY, {BOUND: bound, "reports": label}) for bound in (0, 20, 40)]
    assert delays[0] + 15 < delays[1] < delays[2] - 15

# %% [markdown]
# ## 9. Summary
# A stream never ends, so a processor has to estimate when a window is complete.
# The watermark is that estimate.
# Late events trigger corrections, and events beyond the allowed lateness are counted separately.
# After a crash, the processor resumes from a checkpoint in which its offsets and its state agree.
#
# | term | meaning |
# |---|---|
# | event time | When an event happened. |
# | processing time | When the system observes the event. |
# | watermark | An estimate that all events before a given event time have arrived. |
# | window | An interval of event time over which a result is computed. |
# | late event | An event that arrives after the watermark has passed its event time. |
# | allowed lateness | How far the watermark may pass the end of a window before corrections stop. |
# | checkpoint | An atomic snapshot of a processor's input offsets and state. |

# %% [markdown]
# ### Questions
# 1. One scanner in the north has a clock that is an hour fast. What happens to the watermark, and to the other events?
# 2. Why does the watermark tend to lag further behind with ten depots than with two?
# 3. Each correction is also emailed to a customer. The processor crashes after sending an email and before its next checkpoint. What does the customer see?
# 4. The depots delete events that are older than a week. Which part of the processor does that affect?
#
# <details><summary>Answers</summary>
#
# 1. The north's latest event time jumps ahead by an hour. While the south is active, it holds the watermark back. Once the south is idle, windows close too early, and correctly stamped events become late or too late. They are still accounted for, as corrections or in `too_late`.
# 2. The watermark follows the slowest depot, and with more depots it is more likely that one of them is behind.
# 3. The same email twice, or two different ones if the depots are read in another order after the restart. In this lab, published results are part of the checkpoint. External output must either wait for the checkpoint or be deduplicated by its receiver, as in part b.
# 4. Recovery, which resumes reading at the saved offsets. If the processor is down for more than a week, those events are gone, and no checkpoint can bring them back.
#
# </details>

# %% [markdown]
# ### In production
# - Flink drops events for a window that has already closed, because its allowed lateness is 0 by default (Flink documentation, "Windows").
# - Kafka Streams used to have a default grace period of 24 hours. Users who wanted only final results saw no output for a day and assumed that their program was broken. Version 3.0 deprecated that default in favour of an explicit choice (KIP-633), and version 4.0 removed it for windowed aggregations.
# - Idleness is hard to detect. Flink could mark a partition as idle when Flink itself had paused reading, for example under backpressure, and then drop that partition's events as late (FLIP-471).

# %% [markdown]
# ### Going further
# - 15 min: run the morning of section 1 with a subclass of `Tally` that sets `patience = 30`. Which windows still need a correction?
# - 1 h: discard a window's state as soon as it can no longer be corrected. How large is the checkpoint after a year, with and without this change?
# - An evening: give each depot its own bound, learned from the delays of its reports so far. Redraw the charts of section 8.
#
# ### Reading
# - Akidau et al., *The Dataflow Model* (2015), sections 1 and 2, for event time, windows and corrections.
# - Carbone et al., *Lightweight Asynchronous Snapshots for Distributed Dataflows* (2015), for checkpoints across many machines, using markers like those of lab 02.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("13")
