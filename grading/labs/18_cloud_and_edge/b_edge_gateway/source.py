# %% part=edge_gateway

# %% [markdown]
# # Lab 18b: Edge gateways and disconnected operation
# > A greenhouse near Oslo closes its roof when it hails. The controller runs in Virginia, a round trip of 108 ms away, which is fast enough. Then an excavator cuts the cable, and the roof stays open.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: retries and duplicates; lab 02: clock skew |
# | You will be able to | forward data through an outage with a bounded buffer; report by exception with a bounded error; control a device safely while the cloud is unreachable |
# | Read first | nothing; afterwards, Satyanarayanan 2017, *The Emergence of Edge Computing* |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal
from labkit import show_source, solution, spacetime, start_cluster
from labkit import hand_in
from given_b_gateway import *
from given_b_scenarios import *

# %% [markdown]
# ## 1. The cloud is not always there
# The greenhouse is an **edge site**: a place where data is produced and used, far from any datacenter.
# The cut cable is a network partition.
#
# Three sensors (`SENSORS`: hail, temperature and wind) each take a reading every 10 s.
# A reading that signals danger is an **alarm**, and the roof must be closed within 200 ms of it.
# In the **cloud-only** design, a small computer in the greenhouse relays every reading over the wide-area network (WAN), and the cloud decides.
# In the **edge-only** design, that computer decides by itself and sends nothing.
#
# We simulate two hours of generated weather, with three hail showers of six alarms each.
# The cable is cut from minute 40 to minute 100, and the computer briefly loses power in minute 55.
# It hails in minutes 20, 70 and 110.
# Besides missed deadlines, we measure coverage: a reading is covered if the cloud eventually stores it, or stores a reading that the same sensor took at most 10 minutes earlier.

# %% predict
predict("18.3", "What share of the readings does cloud-only cover?",
        key="cloud_coverage",
        options={"less": "less than 45%", "half": "45% to 55%",
                 "more": "55% to 65%", "most": "more than 65%"})

# %% run
import plots

morning = weather(120, hail_at=(20, 70, 110))
faults = {"outage": (40, 100), "power_failures": [55]}
baselines = {
    design: site_metrics(simulate_site(design, morning, **faults).trace,
                         morning)
    for design in ("cloud-only", "edge-only")}
display(plots.metrics_table(baselines))
covered = baselines["cloud-only"].coverage_percent
reveal("cloud_coverage", "less" if covered < 45 else "half" if covered < 55
       else "more" if covered < 65 else "most")

# %% claim
assert baselines["cloud-only"].missed_deadlines == 6
assert sum(r.alarm for r in morning) == 18
assert 55 < baselines["cloud-only"].coverage_percent < 60
assert baselines["edge-only"].missed_deadlines == baselines["edge-only"].coverage_percent == 0

# %% [markdown]
# Latency is not the problem: cloud-only meets every deadline while the link is up.
# It misses the whole shower in minute 70, and the readings of that hour are lost.
# The last readings before the cut cover the first ten minutes of that hour, which leaves a gap of 50 minutes in 120.
# WAN traffic counts every message that is sent, including those that the outage loses.
# Edge-only misses no deadline, but the grower has no data and cannot change the rules remotely.
#
# You will build a **hybrid** of the two.
# An **edge gateway** is a computer at the site that sits between the devices and the cloud.
# It makes urgent decisions locally and synchronizes with the cloud when it can, so it supports **disconnected operation**.
# In the normal case, an alarm closes the roof first and is uploaded afterwards (the times in the diagram are only illustrative):

# %% run
from diagram_notes import UPLOAD_LABELS, upload_notes

spacetime(plots.normal_upload(), notes=upload_notes, labels=UPLOAD_LABELS,
          title="The roof closes first, and the alarm is uploaded afterwards")

# %% claim
assert "decides locally" in output

# %% [markdown]
# ## 2. Store-and-forward
# With **store-and-forward**, the gateway writes each reading to its disk, and deletes it only when the cloud has acknowledged it.
# Retransmitting until then gives **at-least-once delivery**.
# The cloud performs **deduplication**: it stores only the first record with each of a gateway's sequence numbers, so the gateway must never use a number twice.

# %% run
show_source(Reading, Record, Batch, Ack, BufferingGateway.on_start,
            BufferingGateway.upload, Cloud.on_message)

# %% [markdown]
# A timer in the given code calls `upload` every 10 s, and backs off to once a minute while no acknowledgement arrives.
#
# Our disk holds only 100 records, and an outage of 40 minutes produces 720.
# Dropping the oldest records would lose the start of the outage, and dropping the newest would lose its end.
# **Downsampling** keeps the whole period at a lower resolution, here with gaps of at most `MAX_GAP_MS`, ten minutes.
#
# ### Exercise 18.3: buffer and forward readings
# The requirements say which records you must keep.
# Which of the others you discard, and how many at a time, is your decision.

# %% exercise=18.3
@exercise("18.3", into=BufferingGateway)        # about 18 lines
def enqueue(self, reading: Reading) -> None:
    """Add a reading to the buffer, and persist it.

    - Append `Record(self.next_seq, reading)` to the list `self.buffer`, and
      advance `self.next_seq`. Send nothing.
    - Only if the buffer then has more than `self.capacity` records, discard
      one or more. Do not change or reorder the rest. You may discard a record
      if all of these hold:
      - it is not an alarm;
      - an older and a newer record of the same sensor stay in the buffer;
      - the nearest such records (which may be alarms) are at most MAX_GAP_MS
        apart, by their `reading.time_ms`.
    - If no record qualifies, discard just the oldest record that is not an
      alarm. You may assume that alarms alone never fill the disk.
    - Persist `buffer`, as a tuple, and `next_seq`. The disk may never hold
      more than `self.capacity` records. A crash between two writes must not
      lose earlier records or cause a sequence number to be reused.

    One call to `self.storage.save(name=value, ...)` is atomic.
    """
    # STUB: append, make room, save
    # BEGIN SOLUTION
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        gaps_ms = {}  # the gap that discarding each record would leave
        for sensor in SENSORS:
            own = [r for r in self.buffer if r.reading.sensor == sensor]
            for i in range(1, len(own) - 1):
                gap = own[i + 1].reading.time_ms - own[i - 1].reading.time_ms
                if gap <= MAX_GAP_MS and not own[i].reading.alarm:
                    gaps_ms[own[i].seq] = gap
        oldest = next(r.seq for r in self.buffer if not r.reading.alarm)
        victim = min(gaps_ms, key=gaps_ms.get, default=oldest)
        self.buffer = [r for r in self.buffer if r.seq != victim]
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)
    # END SOLUTION

@exercise("18.3", into=BufferingGateway)        # about 6 lines
def on_ack(self, ack: Ack) -> None:
    """Delete the records that the cloud has stored, and send the next batch.

    - Remove exactly the records whose numbers are in `ack.seqs`, and persist
      the buffer. An Ack may be late or duplicated, so some of its records may
      be gone already.
    - If this removed a record and others remain, call `self.upload()` once,
      so that a backlog drains quickly. Otherwise, send nothing.
    """
    # STUB: remove, save, upload
    # BEGIN SOLUTION
    remaining = [r for r in self.buffer if r.seq not in ack.seqs]
    if len(remaining) < len(self.buffer):
        self.buffer = remaining
        self.storage.save(buffer=tuple(remaining))
        if remaining:
            self.upload()
    # END SOLUTION

# %% check=18.3
check("18.3")

# %% hints=18.3
# - Get the case with enough room working first: append, increment, and save both values in one call. For a full disk, look at one sensor's records at a time. What gap would remain if you removed one of them?
# - For each sensor, list its records and consider all but the first and the last. A record is a candidate if it is not an alarm and its two neighbours in that list are at most `MAX_GAP_MS` apart. Discarding the candidate with the smallest gap keeps the samples evenly spaced.
# - When the buffer overflows, compute for each candidate the time between its two neighbours of the same sensor. Discard the one with the smallest gap or, without candidates, the oldest record that is not an alarm. Then save. In `on_ack`, filter the buffer, and save and upload only if it became shorter.

# %% [markdown]
# The chart shows which wind readings reach the cloud when the link is down from minute 5 to minute 45 (shaded).

# %% chart
readings = weather(50)
run = simulate_site("buffering", readings, outage=(5, 45))
plots.stored_readings(run.trace, readings, "wind",
                      "Wind (line) and readings stored in the cloud (points)",
                      outage=(5, 45))

# %% claim solved
times = sorted(r.time_ms for r in readings_in_cloud(run.trace) if r.sensor == "wind")
assert 10 < len([t for t in times if 5 * MINUTE_MS <= t < 45 * MINUTE_MS]) < 50
from itertools import pairwise
assert max(b - a for a, b in pairwise(times)) <= MAX_GAP_MS

# %% [markdown]
# With a correct buffer, the outage shows up as a stretch of lower resolution, whose pattern depends on your policy.
#
# ## 3. Report by exception
# Most readings tell the cloud nothing new, and the link may be billed by the byte.
# With **report by exception**, the gateway sends a reading only if the cloud could not have predicted it.
# The simplest predictor repeats the last reported value (a zero-order hold), and the range around that value in which nothing is sent is the **deadband**.
#
# Silence now means "no change", but a failed sensor is silent too.
# So each sensor is reported at least every five minutes (`HEARTBEAT_MS`), as a **heartbeat**.

# %% run
print("TOLERANCE =", TOLERANCE)
show_source(FilteringGateway.on_reading)

# %% [markdown]
# ### Exercise 18.4: report by exception
# You write both sides: the cloud's predictor and the gateway's filter.
# Any predictor is acceptable, as long as the two agree.

# %% exercise=18.4
@exercise("18.4")                               # 1 line or more
def reconstruct(reports: tuple[Reading, ...], time_ms: int) -> float:
    """Return the cloud's estimate of a sensor's value at `time_ms`.

    `reports` has that sensor's last one to three reports up to and including
    `time_ms`, oldest first. Use nothing but the arguments.
    """
    # STUB: predict the value from the reports
    # BEGIN SOLUTION
    return reports[-1].value
    # END SOLUTION

@exercise("18.4", into=FilteringGateway)        # about 7 lines
def should_report(self, reading: Reading) -> bool:
    """Return whether to send `reading` to the cloud.

    - Report every alarm, and the first reading of each sensor.
    - Report a reading whose `time_ms` is HEARTBEAT_MS or more after that of
      the last report of its sensor.
    - For every reading, reported or not, `reconstruct` must give its value to
      within `TOLERANCE[reading.sensor]`. Assume that no report is lost and
      that the gateway does not restart.
    - In calm weather, such as `weather(45)`, report at most 15% of all
      readings.

    `self.reports[sensor]` has the sensor's last three reports, oldest first.
    It starts out empty, and the caller updates it.
    """
    # STUB: could the cloud predict this reading?
    # BEGIN SOLUTION
    reports = self.reports[reading.sensor]
    if reading.alarm or not reports:
        return True
    if reading.time_ms - reports[-1].time_ms >= HEARTBEAT_MS:
        return True
    error = reading.value - reconstruct(reports, reading.time_ms)
    return abs(error) > TOLERANCE[reading.sensor]
    # END SOLUTION

# %% check=18.4
check("18.4")

# %% hints=18.4
# - The temperature rises by 0.1 °C with every reading. If you compare each reading with the one before it, when does the cloud find out?
# - Let the gateway run the cloud's predictor on the reports that the cloud has. Report when the prediction is off by more than the tolerance, in either direction. Handle alarms, the first reading and the heartbeat before that.
# - `reconstruct` can return `reports[-1].value`. The last test in `should_report` is then `abs(reading.value - reconstruct(reports, reading.time_ms)) > TOLERANCE[reading.sensor]`.

# %% [markdown]
# ## 4. Local control
# The cloud still sets the policy, but the gateway applies it.
# Every 15 minutes, the cloud publishes a new version of the configuration, split into chunks that may be lost, duplicated or reordered.
# Half of a configuration is dangerous: the temperature rule without the wind rule would open the roof in a storm.

# %% run
print("SUMMER_RULES =", *SUMMER_RULES, sep="\n  ")
show_source(Rule, Config, ConfigChunk, Gateway.on_reading)

# %% [markdown]
# A disconnected gateway must not follow summer rules into January, so each configuration expires after 90 minutes, like a lease.
# Without a valid one, the gateway uses a **fail-safe default**, the action that does the least harm if it is wrong.
# Here, that is a closed roof.
#
# The expiry time refers to the cloud's clock, which the gateway cannot read.
# We assume that the **clock skew** between the two is at most `MAX_SKEW_MS`, two minutes in either direction.
#
# ### Exercise 18.5: apply configurations and control the roof

# %% exercise=18.5
@exercise("18.5", into=Gateway)                 # about 9 lines
def on_config(self, chunk: ConfigChunk) -> None:
    """Collect chunks, and apply each complete configuration atomically.

    - As soon as all `chunk.count` chunks of a version have arrived, set
      `self.config` to a Config with their rules, in the order of `index`.
      Persist it with `self.storage.save(config=...)`.
    - Chunks may arrive in any order, more than once, and interleaved with
      those of other versions. Any of these versions may complete first.
    - Only a higher version may replace `self.config`. Expiry plays no part
      in this.
    - Incomplete versions need not survive a crash.

    `self.config` is None at first, and is reloaded after a crash.
    `self.chunks` is a dict for your own use, and is empty after each start.
    """
    # STUB: collect, then apply
    # BEGIN SOLUTION
    if self.config and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)
        self.chunks = {version: parts for version, parts in self.chunks.items()
                       if version > chunk.version}
    # END SOLUTION

@exercise("18.5", into=Gateway)                 # about 9 lines
def decide(self) -> bool:
    """Return True to open the roof or False to close it, without waiting.

    Called after every reading. Open the roof if and only if:

    - Every sensor in SENSORS has reported since the gateway started, and no
      sensor's latest reading is an alarm.
    - There is a configuration, and the cloud's clock is certainly still
      before its `valid_until_ms`. The gateway's clock, `self.now_ms`, differs
      from the cloud's by at most MAX_SKEW_MS, in either direction.
    - Every rule of the configuration holds for the latest reading of its
      sensor. A sensor may have any number of rules, or none.

    `self.latest` maps each sensor that has reported to its latest reading.
    """
    # STUB: is it certainly safe to open?
    # BEGIN SOLUTION
    if any(sensor not in self.latest or self.latest[sensor].alarm
           for sensor in SENSORS):
        return False
    if self.config is None:
        return False
    if self.now_ms + MAX_SKEW_MS >= self.config.valid_until_ms:
        return False
    return all(rule.low <= self.latest[rule.sensor].value <= rule.high
               for rule in self.config.rules)
    # END SOLUTION

# %% check=18.5
check("18.5")

# %% hints=18.5
# - How do you know that a version is complete if one of its chunks arrived twice? And if the gateway's clock shows 10:00, what is the latest time that the cloud's clock could show?
# - Store the chunks by version and then by index, so that a duplicate overwrites itself. In `decide`, return False for each reason to close: a missing sensor, an alarm, no configuration, possible expiry, a violated rule.
# - Use `parts = self.chunks.setdefault(chunk.version, {})` and `parts[chunk.index] = chunk.rules`; the version is complete when `len(parts) == chunk.count`. The configuration may have expired when `self.now_ms + MAX_SKEW_MS >= self.config.valid_until_ms`.

# %% [markdown]
# ## 5. Cloud-only, edge-only and hybrid
# The next check runs your whole gateway through a long outage with a skewed clock, and then compares it with the two baselines from section 1.
# It must miss no more deadlines than either of them, keep the roof open at least 90% as long as edge-only, use no more bytes than cloud-only (the check counts only delivered messages), and reach a coverage of 95%.

# %% check=18.G
check("18.G")

# %% [markdown]
# One workload is not enough to compare designs, so we add a second.
# It also lasts two hours, but has a reliable link, and gusty weather in which temperature and wind often jump by more than their tolerance.

# %% predict
predict("18.G", "With a reliable link and gusty weather, which design sends "
                "fewer bytes?", key="gusty_weather",
        options={"hybrid": "hybrid", "cloud": "cloud-only"})

# %% chart
hybrid = simulate_site("hybrid", morning, **faults)
calm = baselines | {"hybrid": site_metrics(hybrid.trace, morning)}
gusts = weather(120, hail_at=(20, 70, 110), gusty=True)
gusty = {design: site_metrics(simulate_site(design, gusts).trace, gusts)
         for design in calm}
display(plots.design_chart(calm, "Calm weather, one hour without the link")
        & plots.design_chart(gusty, "Gusty weather, reliable link"))
hybrid_kb, cloud_kb = gusty["hybrid"].wan_kb, gusty["cloud-only"].wan_kb
reveal("gusty_weather", "hybrid" if hybrid_kb < cloud_kb else "cloud",
       f"Hybrid sends {hybrid_kb} kB, and cloud-only {cloud_kb} kB.")

# %% claim solved
assert calm["hybrid"].missed_deadlines == 0
assert calm["hybrid"].coverage_percent == 100
assert 0.65 < calm["hybrid"].wan_kb / calm["cloud-only"].wan_kb < 0.85
assert site_metrics(hybrid.trace, morning, delivered_only=True).wan_kb < calm["hybrid"].wan_kb / 5
assert cloud_kb < hybrid_kb
assert gusty["cloud-only"].missed_deadlines == 0

# %% [markdown]
# In calm weather, a hybrid with a zero-order hold misses no deadline and covers the whole outage with about three quarters of cloud-only's traffic.
# Most of its bytes are retransmissions during the outage, which never arrive.
# In gusty weather on a reliable link, cloud-only wins.
# The deadband filters out too little to pay for the sequence numbers, acknowledgements and configurations, and cloud-only is also the simpler system to operate.
#
# ## 6. Break it: a clock outside its bound
# Your gateway is safe only while its clock is within `MAX_SKEW_MS` of the cloud's.
# Many small computers have no battery-backed clock, and lose time in a power failure.
# Below, the link is cut just after the first configuration, which expires in minute 90 (`MINUTE_MS` is 60,000).

# %% predict
predict("18.G", "The gateway's clock is 20 minutes slow. In which minute does "
                "the roof close?", key="closing_minute")

# %% run
from labkit import simulate

readings, closes_at = weather(120), {}
for skew in (2, 0, -2, -20):
    def script(run, skew=skew):
        schedule_faults(run, outage=(1, 120))
        run.set_clock("gateway", skew_ms=skew * MINUTE_MS)

    run = simulate(Gateway, dict(DESIGNS["hybrid"]), client=Greenhouse,
                   workload={"greenhouse": [("replay", "gateway", readings)]},
                   script=script, until_ms=120 * MINUTE_MS)
    open_readings = sum(roof_positions(run.trace, readings))
    closes_at[skew] = round(120 * open_readings / len(readings))
    print(f"skew {skew:+3} min: the roof closes in minute {closes_at[skew]}")
reveal("closing_minute", closes_at[-20])

# %% claim solved
assert closes_at == {2: 86, 0: 88, -2: 90, -20: 108}

# %% [markdown]
# Within the bound, a correct gateway gives up at most four minutes of validity and never follows an expired configuration.
# Outside it, the same code follows expired rules for 18 minutes, and nothing tells it so.
# The bound is an assumption, and something else must enforce it: for example, the gateway can distrust its clock after a power failure until it has synchronized again.
#
# ## 7. On real processes
# Two greenhouses, their gateways and the cloud now run as five processes, at 100 times real speed, in gusty weather.
# We cut the cloud's links from minute 2 to minute 6.
# In minute 4, we kill one gateway with SIGKILL and restart it.

# %% cluster recorded=outage
nodes = {"gateway1": "Gateway", "gateway2": "Gateway",
         CLOUD: "ConfiguringCloud"}
workload = {
    f"greenhouse{n}": [("replay", f"gateway{n}",
                        weather(8, hail_at=(2,), gusty=True, seed=n))]
    for n in (1, 2)}

def past(minute):
    latest = dict(cluster.observe("gateway1").get("latest", ())).values()
    return cluster.finished or any(r.time_ms >= minute * MINUTE_MS
                                   for r in latest)

cluster = start_cluster(Gateway, nodes, client=Greenhouse, workload=workload,
                        time_scale=0.01, recorded="outage")
await cluster.until(lambda: past(2))
cluster.isolate(CLOUD)
await cluster.until(lambda: past(4))
cluster.crash("gateway1")
cluster.restart("gateway1")
await cluster.until(lambda: past(6))
cluster.heal()
await cluster.until(lambda: cluster.finished and all(
    cluster.observe(f"gateway{n}").get("buffer") == [] for n in (1, 2)))
cluster.close()

# %% chart
alarms = sum(reading.alarm for reading in readings_in_cloud(cluster.trace))
print(f"The cloud has stored {alarms} of 12 alarms.")
plots.buffer_chart(cluster.trace, time_scale=0.01)

# %% claim solved
assert alarms == 12
assert len(cluster.trace.of_kind("crash")) == 1

# %% [markdown]
# The buffers fill during the outage, and drain after the first retransmission that gets through.
# The restarted gateway continues from its disk, and every alarm is stored exactly once.
# Readings that are taken while a gateway is down are lost, because our sensors have no buffer of their own.
#
# ## 8. Summary
# An edge gateway keeps the cloud off the critical path of urgent decisions.
# Data goes up by store-and-forward, with deduplication at the receiver and an explicit policy for a full disk.
# Policy comes down as versioned configurations that are applied atomically and expire into a fail-safe default.
#
# ### Questions
# 1. Why must a duplicate Ack not trigger another upload?
# 2. The cloud has heard nothing about the temperature for four minutes. What does it know? What does it know after twenty?
# 3. Suppose that `reconstruct` extrapolates from the last two reports. What goes wrong when the gateway restarts or downsamples?
# 4. The gateway itself can fail, and then the roof stays where it is. Which replication scheme from labs 04 to 06 suits two gateways in one greenhouse?
#
# <details><summary>Answers</summary>
#
# 1. The extra batch gets its own Ack, which triggers another extra batch. Every duplicate would add one more copy of all the remaining traffic.
# 2. After four minutes, it knows nothing for certain. The value may be within the tolerance, a report may be in flight, or something may have failed since the last report: no heartbeat is due yet. After twenty, heartbeats are missing: the sensor, the gateway or the link has failed, and the cloud cannot tell which. The error bound holds only in retrospect, once all reports have arrived.
# 3. The two sides no longer predict from the same reports, so the error bound is lost until they agree again. A zero-order hold recovers with the next report. Downsampling breaks the bound for any predictor, because it discards reports that were needed.
# 4. Not a majority quorum, because a majority of two is both. Primary-backup needs a view service at the site, since the cloud may be unreachable. Multi-primary replication fits well: each gateway uploads under its own sequence numbers, the higher configuration version wins, and the motor closes the roof if either gateway says so. The motor should also close it when it hears from neither.
#
# </details>
#
# ### In production
# - Chick-fil-A runs a Kubernetes cluster in every restaurant, so that its applications do not depend on the internet connection. Existing tools were designed for datacenters, or licensed for a few hundred clusters rather than thousands, so the team built many components itself (Chick-fil-A's engineering blog, "Edge Computing at Chick-fil-A" and "Enterprise Restaurant Compute").
# - The stream manager of AWS IoT Greengrass offers the decisions of exercise 18.3 as settings: a stream's maximum size, what happens when it is full, and which streams are exported first (Greengrass documentation, "Manage data streams").
# - The original TFTP resent data on every duplicate acknowledgement, as in question 1. RFC 1123, section 4.2.3.1, calls the result the Sorcerer's Apprentice Syndrome.
#
# ### Going further
# - 20 min: let `reconstruct` extrapolate linearly. Does it send fewer reports in calm weather? In gusty weather?
# - 30 min: after an outage, an alarm waits behind older readings. Override `upload` to send alarms first.
# - 1 h: `decide` trusts the latest reading however old it is. Close the roof when a sensor has been silent for a minute, even if all of them are.
#
# ### Reading
# - Satyanarayanan, *The Emergence of Edge Computing* (2017), for the motivation.
# - Bailis and Kingsbury, *The Network is Reliable* (2014), for reports of real partitions.
# - *MQTT Version 5.0* (OASIS), section 4.3, for the delivery guarantees of a protocol that many gateways use.
