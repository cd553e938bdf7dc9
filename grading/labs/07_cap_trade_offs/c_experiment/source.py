# %% part=experiment optional

# %% [markdown]
# # Lab 07c: Your own CAP experiment
# > A replica has lost contact with its primary. For how long should it keep answering reads? Everybody on the team has an opinion, and nobody has a chart.
#
# | | |
# |---|---|
# | Time | about {estimate}, and 15 more for the things to try; optional, and without points |
# | You need | the ideas of lab 07a: availability, stale reads and linearizability; none of your answers |
# | You will be able to | sweep a parameter of a protocol, and chart the trade-off with pandas and Altair; repeat a simulation on real processes; explain what a lease costs and what it assumes |

# %% setup
from labkit import Client, Node, Register, linearizable, message, predict, reveal
from labkit import model_check, simulate, start_cluster
from labkit import hand_in
from labkit.consistency import staleness

# %% [markdown]
# ## 1. A register with one backup
# This notebook uses no given code, so you can copy its code into a blank notebook and study a protocol of your own.
#
# The primary, n1, takes the writes and confirms each one at once.
# It sends its value to the backup, n2, after each write, and every 50 ms as a heartbeat.

# %% run
@message
class Packet:
    kind: str
    value: int | None = None


class Primary(Node):
    def on_start(self):
        self.value = None
        self.on_timer("heartbeat")

    def on_timer(self, name):
        self.send("n2", Packet("update", self.value))
        self.set_timer("heartbeat", 50)

    def on_message(self, source, packet):
        if packet.kind == "write":
            self.value = packet.value
            self.send("n2", Packet("update", self.value))
            self.send(source, Packet("ok"))

# %% [markdown]
# The backup answers the reads, but only for `SERVE_MS` after the latest update.
# After that, it assumes that it is cut off, and refuses them. This one number is the design decision that you will measure.

# %% run
class Backup(Node):
    SERVE_MS = 300

    def on_start(self):
        self.value = None
        self.is_serving = False

    def on_timer(self, name):
        self.is_serving = False

    def on_message(self, source, packet):
        if packet.kind == "update":
            self.value = packet.value
            self.is_serving = True
            self.set_timer("expiry", self.SERVE_MS)
            self.send(source, Packet("ack", self.value))  # unused until section 4
        elif self.is_serving:
            self.send(source, Packet("ok", self.value))
        else:
            self.send(source, Packet("refused"))

# %% [markdown]
# A client sends each write to the primary and each read to the backup.
# We use FIFO links, which deliver in order and at most once, so requests need no ids and updates no version numbers.

# %% run
class User(Client):
    def on_invoke(self, operation):
        self.operation = operation
        server = "n1" if operation.f == "write" else "n2"
        self.send(server, Packet(operation.f, operation.value))

    def on_message(self, source, packet):
        if packet.kind == "ok":
            self.complete(self.operation, packet.value)
        else:
            self.fail(self.operation)

# %% [markdown]
# ## 2. Measure one run
# One client writes 1, 2, 3 and so on, and another one reads.
# From 500 to 1,500 ms, a partition separates the primary and the writer from the backup and the reader.
# We schedule it with `script=`, because `partition_ms=` would also cut the primary off from its client.
#
# `measure` turns a run into one row of a table:
#
# - `availability` is the fraction of the reads during the partition that got a value.
# - `stale_reads` counts the reads that missed a write which had completed before they began.
# - `slowest_write_ms` is the highest latency of a completed write.

# %% run
import pandas as pd

def partition(run):
    run.at(500, run.partition, ["n1", "writer"], ["n2", "reader"])
    run.at(1_500, run.heal)


def measure(primary, serve_ms, runtime=simulate, **options):
    Backup.SERVE_MS = serve_ms
    workload = {"writer": [("write", "x", n) for n in range(1, 101)],
                "reader": [("read", "x")] * 100}
    run = runtime(primary, {"n1": primary, "n2": Backup}, client=User,
                  workload=workload, gap_ms=20, until_ms=2_000, script=partition,
                  fifo=True, delay_ms=(1, 5), **options)
    operations = run.history.to_frame()
    reads = operations.query("f == 'read' and 500 <= invoked_ms < 1500")
    return {
        "runtime": runtime.__name__,
        "serve_ms": serve_ms,
        "availability": (reads.outcome == "ok").mean(),
        "stale_reads": sum(read.versions > 0 for read in staleness(run)),
        "slowest_write_ms": operations.query("f == 'write'").latency_ms.max(),
    }

pd.DataFrame([measure(Primary, serve_ms=300)]).round(2)

# %% claim
row = measure(Primary, serve_ms=300)
assert 0.25 < row["availability"] < 0.35 and row["stale_reads"] == 12 and row["slowest_write_ms"] <= 10
work = {"writer": [("write", "x", n) for n in range(1, 101)], "reader": [("read", "x")] * 100}
before = simulate(Primary, {"n1": Primary, "n2": Backup}, client=User, workload=work, gap_ms=20,
                  until_ms=500, script=partition, fifo=True, delay_ms=(1, 5))
assert sum(read.versions > 0 for read in staleness(before)) == 1

# %% [markdown]
# The backup answered for 300 ms of the 1,000 ms partition, so about 30% of those reads got a value. Twelve reads were stale.
# One of those came before the partition: even then, a read can reach the backup before the latest update does.
#
# ## 3. Sweep the parameter, and draw the curve
# A **parameter sweep** repeats the experiment for several values of one parameter.

# %% predict
predict("7.1", "As the backup serves for longer, what happens to the number of stale reads?",
        key="sweep_shape",
        options={"rises": "it rises steadily", "stops": "it soon stops rising"})

# %% run
import altair as alt

SERVE_TIMES = (100, 200, 400, 600, 800, 1_100)
at_once = pd.DataFrame([measure(Primary, serve_ms) for serve_ms in SERVE_TIMES])

curve = alt.Chart(at_once, width=480, height=260).mark_line(point=True).encode(
    x=alt.X("availability", title="reads answered during the partition").axis(format="%", grid=False),
    y=alt.Y("stale_reads", title="stale reads").axis(grid=False),
    tooltip=["serve_ms", "stale_reads"],
)
labels = curve.mark_text(dx=-6, dy=-10, color="#888").encode(text="serve_ms")
(curve + labels).properties(title="Stale reads and availability, labelled with SERVE_MS")

# %% run
reveal("sweep_shape", "rises" if at_once.stale_reads.diff().min() > 0 else "stops")

# %% claim
assert at_once.availability.is_monotonic_increasing and at_once.stale_reads.is_monotonic_increasing
assert at_once.availability.iloc[-1] == 1 and at_once.stale_reads.iloc[-1] >= 35
assert ((at_once.stale_reads - 38 * at_once.availability).abs() <= 4).all()

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Each point is labelled with its `SERVE_MS`, and the curve is nearly a straight line.
# The primary keeps confirming writes that the backup cannot see, so almost every read that the backup answers during the partition is stale.
# This is the CAP trade-off: availability costs consistency.
#
# </details>

# %% [markdown]
# The simulator's time is virtual. Does the curve hold on real processes?
# `start_cluster` takes the same arguments as `simulate`, and runs the two servers and the two clients as Ray actors, or as plain processes without Ray.
# `recorded=` only names a recording for platforms that cannot start processes; leave it out in your own experiments.

# %% cluster recorded=serve_200
real = pd.DataFrame([measure(Primary, serve_ms, start_cluster, recorded=f"serve_{serve_ms}")
                     for serve_ms in (200, 800)])

points = curve.properties(data=real).mark_point(size=150, filled=True)
(curve + points).encode(color="runtime:N").properties(title="Simulated and real runs")

# %% claim
assert list(real.runtime) == ["start_cluster"] * 2 and real.stale_reads.sum() > 0

# %% [markdown]
# The two large points are the real runs, and they differ each time.
# They show the same trade-off, but usually lie below the curve: real processes take time to handle a message, especially on a busy machine, so fewer reads fit into the partition.
#
# ## 4. Make the primary wait
# A read is stale only if a write *completes* while the backup still serves the old value.
# So let the primary confirm a write only when the backup has acknowledged it, or else after `WAIT_MS`.

# %% run
class WaitingPrimary(Primary):
    WAIT_MS = 500
    writer = None  # the client that is waiting for a confirmation

    def on_message(self, source, packet):
        if packet.kind == "write":
            self.value, self.writer = packet.value, source
            self.send("n2", Packet("update", self.value))
            self.set_timer("give up", self.WAIT_MS)
        elif self.writer and packet == Packet("ack", self.value):
            self.cancel_timer("give up")
            self.confirm()

    def on_timer(self, name):
        if name == "give up":
            self.confirm()
        else:
            super().on_timer(name)

    def confirm(self):
        self.send(self.writer, Packet("ok"))
        self.writer = None

# %% [markdown]
# We repeat the sweep with waits of 500 and 1,200 ms, and compare it with the first primary, which did not wait.

# %% predict
predict("7.1", "Can a setting answer every read during the partition, with no stale read?",
        key="sweep_beats_cap", options=["yes", "no"])

# %% run
rows = at_once.assign(wait_ms=0).to_dict("records")
for wait_ms in (500, 1_200):
    WaitingPrimary.WAIT_MS = wait_ms
    for serve_ms in SERVE_TIMES:
        rows.append(measure(WaitingPrimary, serve_ms) | {"wait_ms": wait_ms})
results = pd.DataFrame(rows)

panels = alt.layer(*(part.properties(data=results, height=110) for part in (curve, labels)))
panels.facet(row=alt.Row("wait_ms:N", title="WAIT_MS"),
             title="Stale reads for each wait, labelled with SERVE_MS")

# %% run
reveal("sweep_beats_cap", "no" if results.query("availability == 1 and stale_reads == 0").empty else "yes")

# %% claim
assert list(results.query("availability == 1 and stale_reads == 0").wait_ms) == [1_200]
assert panels.data is results and all(part.data is alt.Undefined for part in panels.layer)
waiting = results.query("wait_ms > 0")
assert ((waiting.stale_reads == 0) == (waiting.serve_ms < waiting.wait_ms)).all()

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Yes. The stale reads vanish wherever `WAIT_MS` is longer than `SERVE_MS`: by the time the primary gives up, the backup has stopped serving.
# With a wait of 1,200 ms, that is true of the whole sweep, and the curve stays at zero up to 100% availability.
#
# </details>

# %% [markdown]
# You have discovered the **lease**: each update gives the backup the right to serve reads for a limited time, and the primary waits until that right has expired before it continues alone.
#
# But our chart shows only the reads. Always chart the cost too.

# %% run
alt.Chart(results, width=480, height=180, title="The cost of waiting").mark_bar().encode(
    x=alt.X("max(slowest_write_ms)", title="latency of the slowest write (ms)"),
    y=alt.Y("wait_ms:N", title="WAIT_MS"),
)

# %% claim
slowest = results.groupby("wait_ms").slowest_write_ms.max()
assert slowest[0] <= 10 and 500 <= slowest[500] <= 510 and 950 <= slowest[1_200] <= 1_100

# %% [markdown]
# The slowest write takes at most 10 ms without a wait, about 500 ms with the shorter wait, and about 1,000 ms with the longer one.
# There, the write waits until the partition heals, so the cost has moved from the reads to the writes.
# This does not beat the [CAP theorem](../notes/07_cap_trade_offs.md#The-CAP-theorem), which covers partitions of any length. This one was shorter than the lease.
#
# **Try it.** In `partition`, let the partition heal at 1,900 ms, change the 1500 in `measure` to match, and run that cell.
# In a new cell, set `WaitingPrimary.WAIT_MS = 1_200`, and call `measure(WaitingPrimary, serve_ms=1_100)`. Is every read still answered? Undo your change afterwards.
#
# <details><summary>Answer</summary>
#
# No. The partition now outlasts the lease, so only about 80% of its reads are answered.
# A lease that covers every partition would have to be infinite, and so would the primary's wait.
#
# </details>
#
# ## 5. Ask the model checker
# The sweep found no stale read with `SERVE_MS = 200` and `WAIT_MS = 500`, but it tried only one run.
# The model checker tries every order of events, here for one write and one read.

# %% predict
predict("7.1", "Is this setting linearizable in every order of events?",
        key="lease_search", options=["yes", "no"])

# %% run
def search(primary):
    workload = {"writer": [("write", "x", 1)], "reader": [("read", "x")]}
    return model_check(primary, {"n1": primary, "n2": Backup}, client=User, workload=workload,
                       fifo=True, judge=linearizable(Register()))


Backup.SERVE_MS, WaitingPrimary.WAIT_MS = 200, 500
with_lease = search(WaitingPrimary)
reveal("lease_search", "yes" if with_lease else "no")

# %% claim
assert not with_lease and output.index("n1's timer 'give up' fires") < output.index("n1 → n2  Packet('update')")

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# No. In the counterexample, the first heartbeat, which carries the initial value `None`, is still in flight when n1's timer "give up" fires.
# The write completes. Then that heartbeat reaches the backup, which starts serving the old value.
#
# The model checker has no clock: a message may take arbitrarily long, and any pending timer may fire next. So it refutes every pair of durations.
# Our argument made two assumptions that the sweep never violated: an update arrives within 5 ms, and both timers run at the same rate.
# Real leases avoid the first, because the holder starts its timer when it *asks* for the lease.
# No lease can avoid the second: **a lease relies on clocks**.
#
# </details>

# %% [markdown]
# If the backup answers reads on its own, the only safe design without clocks is a primary that waits indefinitely.

# %% run
class PatientPrimary(WaitingPrimary):
    def on_timer(self, name):
        if name != "give up":
            super().on_timer(name)


without_clocks = search(PatientPrimary)

# %% claim
assert without_clocks

# %% [markdown]
# This search finds no violation within its bounds. The price is that no write completes during a partition, however long it lasts: this is a CP system.
#
# **Try it.** Break the lease's assumption in the simulator. Add `run.set_clock("n2", drift_ppm=-500_000)` to `partition`, which makes the backup's clock run at half speed, and run that cell.
# In a new cell, set `WaitingPrimary.WAIT_MS = 500`, and call `measure(WaitingPrimary, serve_ms=400)`. That setting had no stale reads. Does it have any now? Undo your change afterwards.
#
# <details><summary>Answer</summary>
#
# Yes. The backup's 400 ms now last for 800 ms, but the primary continues after 500.
# Real clocks drift far less, so a real system waits only slightly longer than its lease.
#
# </details>
#
# ### Reading
# - Gray and Cheriton, *Leases: An Efficient Fault-Tolerant Mechanism for Distributed File Cache Consistency* (1989). Labs 10 and 27 build leases for a Raft leader and for caches.
