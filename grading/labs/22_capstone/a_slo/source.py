# %% part=slo

# %% [markdown]
# # Lab 22a: Capstone: meeting an SLO
# > "We take orders from five regions. No customer waits longer than a second. We never lose a confirmed order, even if a whole continent is cut off." Everyone has signed off on the requirements. Now you have to build the system.
#
# | | |
# |---|---|
# | Time | about {estimate}, and more if you want to lead the leaderboard |
# | You need | your answers to labs 09a to 09c, 09e, 09g and 10a, or the reference solutions |
# | You will be able to | evaluate an SLO from a client history; place replicas and choose timeouts for a wide-area network; move leadership without flapping; serve follower reads with bounded staleness |
# | Read first | Beyer et al. 2016, *Site Reliability Engineering*, chapter 4 |
#
# **If you have not solved those labs:** the store in this notebook runs your Raft, so its simulations stop with a notice such as "waits for 9.10".
# Either pass the checks of those six notebooks, starting with 09a, or install the reference solutions as [the course overview](../README.md) describes; in a class, ask your instructor to release them.
# Then restart this kernel.
# Without them you can still do exercise 22.1, tune your replica placement, pass all but the last check of exercises 22.2 to 22.4, and do all of part b.

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution, your_code
from labkit import hand_in
from given import *
from given_a_store import *
from given_a_world import *

# %% [markdown]
# ## 1. From a promise to an SLO
# A **service level indicator (SLI)** is a measurement of what clients experience, such as the fraction of operations that succeed in time.
# A **service level objective (SLO)** is a target for one or more SLIs.
#
# Our shop stores orders under the keys `order:*` and its menu under `menu:*`.
# Its clients run in West Europe, East US, Brazil South, Japan East and Southeast Asia (`CLIENT_REGIONS`), and this is its SLO:
#
# | objective | target |
# |---|---|
# | `availability` | In each region, at least 95% of all operations succeed within 2 s. |
# | `order_latency` | In each region, while there is no incident, gets and puts of `order:*` have a median (**p50**) of at most 350 ms and a 99th percentile (**p99**) of at most 1 s. |
# | `menu_latency` | In each region, while there is no incident, gets of `menu:*` have a p50 of at most 100 ms. |
# | `order_consistency` | `order:*` is linearizable. This includes **durability**: a read that misses an acknowledged write is a violation. |
# | `menu_staleness` | No read of `menu:*` is more than 5 s stale. |
# | `cost` | Servers and clients together send at most 15 messages per operation. |
#
# The SLO must hold when any one continent is cut off.
# The regions on that continent are then excused from availability, but never from consistency.
#
# 95% may look modest, but each test packs two major faults into one minute.
# The other 5% is the **error budget**, the fraction of operations that may fail or be late.
# It allows about 3 s of total outage per test.
#
# Our first design is a single server in West Europe.
# We cut Europe off for 8 s.

# %% predict
predict("22.1", "Each region starts two operations per second. How many of "
                "East US's will miss the 2 s deadline?", key="single_server",
        options={"few": "at most 4", "some": "5 to 20", "many": "over 20"})

# %% run
import figures_a

single = DeploymentConfig(
    replicas=("West Europe",), preferred_leader="West Europe",
    heartbeat_ms=1_000, election_timeout_ms=(1_000, 2_000),  # not used
    client_timeout_ms=1_000, backoff_ms=100, max_attempts=10)
outage = [Outage("partition", "Europe", 20_000, 28_000)]

def late_in_east_us(report):
    return sum((op.end_ms or report.now_ms) - op.start_ms > SLO.deadline_ms
               for op in report.history if op.region == "East US")

first_try = simulate_deployment(SingleServer, single, outage)
late = late_in_east_us(first_try)
display(figures_a.latency_timeline(first_try, "One server in West Europe"))
reveal("single_server", "few" if late < 5 else "some" if late < 21 else "many",
       f"{late} operations missed the deadline.")

# %% [markdown]
# Each horizontal band is one region's round trip to the server, taken from published measurements (`datasets/region_round_trips`).
# Three regions are too far away for a 100 ms menu, and four are down during the partition.
# Clients give up after 4 s.
# The shaded **incident** lasts 4 s longer than the fault itself, to allow for recovery.
#
# ### How a benchmark can hide an outage
# Our load is **open-loop**: operations arrive on schedule, whether or not earlier ones have finished, as real customers do.
# Many benchmarks, and the clients of the earlier labs, use a **closed-loop client**, which starts an operation only after the previous one has ended.
# Here is the same outage, measured both ways.

# %% claim
assert late == 14
fastest = {region: min(op.end_ms - op.start_ms for op in first_try.history if op.region == region and op.outcome == "ok") for region in CLIENT_REGIONS}
assert sum(ms > 100 for ms in fastest.values()) == 3
assert len({op.region for op in first_try.history if op.outcome != "ok" and op.end_ms}) == 4

# %% run
for closed_loop in (False, True):
    report = simulate_deployment(SingleServer, single, outage,
                                 closed_loop=closed_loop)
    total = sum(op.region == "East US" for op in report.history)
    print(f"closed_loop={closed_loop}: availability in East US is",
          f"{1 - late_in_east_us(report) / total:.1%} of {total} operations")

# %% [markdown]
# The closed-loop client reports that the availability objective was met.
# While it waited, it did not start the operations that would have failed.
# This measurement error is called **coordinated omission**.

# %% claim
import re
open_loop, closed = map(float, re.findall(r"([\d.]+)%", output))
assert open_loop < 95 <= closed

# %% [markdown]
# ## 2. Evaluate the SLO
# Before you improve a system, you need to measure it.
# A report has a history of `Op`s and a list of `Incident`s.
# Your function evaluates five objectives; the sixth, cost, is not visible to clients.

# %% run
show_source(Op, Incident, ServiceLevelObjective)
print(SLO)
print("OBJECTIVES =", OBJECTIVES)

# %% [markdown]
# ### Exercise 22.1: evaluate the SLO

# %% exercise=22.1
@exercise("22.1")                               # about 20 lines
def evaluate_slo(history: tuple[Op, ...], incidents: tuple[Incident, ...],
                 now_ms: float) -> dict[str, bool]:
    """Return, for each name in OBJECTIVES, whether that objective was met.

    Availability and latency (the targets are in section 1 and in `SLO`):
    - They must hold in each of CLIENT_REGIONS separately. An objective is met
      in a region that has no operations to measure it on.
    - Ignore an operation that is still pending and started less than
      `SLO.deadline_ms` before `now_ms`. Any other operation whose outcome is
      not "ok" has infinite latency.
    - For availability, ignore an operation if it overlaps an incident that
      partitioned its own region.
    - For latency, ignore an operation if it overlaps any incident. Puts of
      menu:* have no latency objective.
    - A measurement that equals its threshold meets it.

    Consistency:
    - Check the whole history, ignoring nothing.
    - The objective is met only if the checker's verdict is "ok". It can also
      be "violation" or "unknown".

    Use `incident.overlaps(op)`, `percentile(values, 99)` (which is 0 for no
    values), `check_orders(history).verdict` and `check_menu(history).verdict`.
    """
    # BEGIN SOLUTION
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    return met | {"order_consistency": check_orders(history).verdict == "ok",
                  "menu_staleness": check_menu(history).verdict == "ok"}
    # END SOLUTION

# %% check=22.1
check("22.1")

# %% hints=22.1
# - Start with every objective met. Then look at one region at a time, and let any region turn an objective to False.
# - For each region, build three lists: whether each operation was on time, the latencies of orders, and the latencies of menu reads. Use `math.inf` as the latency of an operation that did not succeed.
# - Compute `during = [one for one in incidents if one.overlaps(op)]`. The operation counts for availability unless its region is in the `partitioned` of one of those, and for latency only if `during` is empty.

# %% [markdown]
# Now apply your function to the single server.

# %% run
with your_code():
    display(evaluate_slo(first_try.history, first_try.incidents,
                         first_try.now_ms))

# %% [markdown]
# A single server is consistent, and fast enough for orders, but it misses the objectives for availability and menu latency.

# %% claim solved
met = evaluate_slo(first_try.history, first_try.incidents, first_try.now_ms)
assert [name for name in OBJECTIVES if not met[name]] == ["availability", "menu_latency"]

# %% [markdown]
# ## 3. Place the replicas and set the timeouts
# We replace the server with five replicas of lab 10's store, each named after its region.
# The given class `GeoRaft` adds your Pre-Vote, pipelines AppendEntries, and reads its timeouts from a configuration.
# It also has a **preferred leader**: after a failover, your **leadership transfer** hands leadership back to that replica as soon as it has caught up.
#
# An order takes a round trip to the leader, plus the leader's round trip to its second-nearest follower, which completes a majority.
# A menu read goes to the client's nearest replica.

# %% run
figures_a.normal_case()

# %% claim
assert "3 of 5 have it" in output
assert "leader to follower 2: append order:7" in figures_a.normal_case().alt()

# %% [markdown]
# A **failure domain** is a set of machines that one fault can take out together; ours are continents.
# **Replica placement** has to spread the replicas over failure domains, but keep a majority close to the leader and a replica close to every client.
#
# The table has the round-trip times in ms from all 24 regions to the clients.
# For the times between candidate replicas, call `figures_a.round_trip_table(candidates, to=candidates)`.

# %% run
display(figures_a.round_trip_table(list(CONTINENT_OF)))
show_source(DeploymentConfig)

# %% [markdown]
# The timing parameters pull in opposite directions.
#
# | parameter | too small | too large |
# |---|---|---|
# | heartbeat interval | Each heartbeat costs 8 messages, and there are only 10 operations per second. | Followers time out although the leader is alive. |
# | election timeout | A slow link looks like a crash, and elections time out before the votes arrive. | There is no leader for seconds after a crash. |
# | range of the election timeout | Several followers time out within one round trip, and split the vote. | The first follower times out late. |
# | client timeout | Clients repeat requests that were about to succeed. | A client spends its deadline waiting for a dead replica. |
# | backoff | While there is no leader, clients retry as fast as the network allows: a **retry storm**. | Clients are still waiting when the new leader is ready. |
#
# The faults are partitions of a continent, an extra 150 ms on every link into and out of a continent, and crashes, some of them permanent.
# The check uses these three schedules:

# %% run
for number, schedule in enumerate(PUBLIC_SCHEDULES):
    print(f"PUBLIC_SCHEDULES[{number}]", *schedule, sep="\n  ")

# %% [markdown]
# ### Exercise 22.2: design the deployment
# Many placements meet the SLO, and only the SLO is graded.
# But they favour different customers, and none reaches two of the following goals.
# Choose one, and find out what it costs in the other two.
#
# | goal | choose it if | latency without faults |
# |---|---|---|
# | `slowest_order` | No region should be left behind. | Orders take at most 300 ms in every region. |
# | `mean_order` | Total waiting time matters most. | Orders take at most 210 ms, averaged over the regions. |
# | `slowest_menu` | Customers leave if browsing is slow. | Menu reads take at most 40 ms in every region. |

# %% exercise=22.2
@exercise("22.2")                               # about 9 lines
def deployment_config() -> DeploymentConfig:
    """Return your design. Justify each value in a one-line comment.

    - Place five replicas in five different regions, so that a majority
      remains when any one continent is lost.
    - Under each of PUBLIC_SCHEDULES, BasicStore must meet every objective
      except menu_staleness. (It serves menu reads from the nearest replica,
      however stale that is. Exercise 22.4 fixes this.)
    - Not graded: reach the goal that you chose, and say in a comment what you
      gave up for it.

    Leave a margin: section 6 tests your design under other schedules.
    CONTINENTS lists the regions of each continent, as in the table above.
    """
    # STUB: choose a goal, and then a leader
    # BEGIN SOLUTION
    return DeploymentConfig(
        # Goal: slowest_order, at the price of slower orders in East US.
        # Every client has a replica within 75 ms; no continent has three.
        replicas=("West US", "East US", "Japan East", "Brazil South",
                  "West Europe"),
        preferred_leader="West US",  # minimizes the slowest client's latency
        heartbeat_ms=250,  # about 3 messages per operation
        election_timeout_ms=(500, 1_300),  # a wide range avoids split votes
        client_timeout_ms=500,  # above the slowest normal order
        backoff_ms=100,  # a few retries per election
        max_attempts=20)  # enough to outlast an election
    # END SOLUTION

# %% check=22.2
check("22.2")

# %% hints=22.2
# - Start with the menu: which regions are within 100 ms of Brazil South? Which single region can serve both Asian clients?
# - A leader in North America is within 250 ms of every client. Give it two followers that are close enough to stay under 350 ms. A failover takes an election timeout plus two round trips, and should fit into the 2 s deadline.
# - Try replicas in Brazil, Asia and Europe, and two in North America. Moving the leader west helps the slowest region, and moving it east helps the mean; a faster menu needs a second replica in Asia instead. Start with a heartbeat of 250 ms, an election timeout between two and five heartbeats, a client timeout of twice a typical order's latency, and a backoff of 100 ms.

# %% [markdown]
# First tune the placement.
# This chart is computed from the round-trip times, so it works without labs 09 and 10.

# %% chart
import trade_offs

with your_code():
    display(trade_offs.placement_chart(deployment_config()))
    print(trade_offs.verdict(deployment_config()))

# %% claim
assert trade_offs.GOALS == (300, 210, 40)
assert {tuple(trade_offs.goals_reached(one)) for one in trade_offs.alternatives()} == {(), ("slowest_order",), ("mean_order",), ("slowest_menu",)}

# %% claim solved
from dataclasses import replace
assert "Goal reached: slowest_order" in output
assert "must stay below" in trade_offs.verdict(replace(deployment_config(), preferred_leader="Brazil South"))
assert "keep a majority" in trade_offs.verdict(replace(deployment_config(), replicas=CONTINENTS["North America"]))

# %% [markdown]
# Then tune the timeouts in the simulator, whose jitter adds a few ms to those estimates.
# The first public schedule cuts off the leader's continent, and later crashes the leader.

# %% run
with your_code():
    report = simulate_deployment(BasicStore, deployment_config(),
                                 PUBLIC_SCHEDULES[0], seed=0)
    display(figures_a.latency_timeline(report, "Your deployment"))
    display(figures_a.scorecard(report))
    print(check_menu(report.history).reason)

# %% [markdown]
# With a design that passes, each failover delays a few operations, and the scorecard is within its limits.
# Orders from the partitioned continent time out, but are excused.
# Its menu reads still succeed, however, and return older and older data.
# In a partition of 8 s, that violates the staleness bound in some runs and not in others.
# We return to that in section 5.

# %% claim solved
assert check_menu(report.history).verdict == "violation"
card = figures_a.scorecard(report)
estimate = trade_offs.estimate(deployment_config())
assert 0 < card["value"]["order p50 (ms)"] - estimate.slowest_order < 5
assert 0 < card["value"]["menu p50 (ms)"] - estimate.slowest_menu < 5
assert (card["value"] <= card["limit"]).all()

# %% [markdown]
# ### The price of a fast failover
# We now compare your design with five variants of it, each labelled with its minimum election timeout.
# Their maximum is 2.5 times the minimum, and their heartbeat interval is half the minimum.
# Each point shows the worse result of two random seeds.

# %% chart
from dataclasses import replace
from itertools import product

with your_code():
    designs = {f"{ms} ms": replace(deployment_config(), heartbeat_ms=ms / 2,
                                   election_timeout_ms=(ms, 2.5 * ms))
               for ms in (200, 500, 1_000, 2_000, 4_000)}
    designs["yours"] = deployment_config()
    records = []
    for name, seed in product(designs, (0, 1)):
        card = figures_a.scorecard(simulate_deployment(
            BasicStore, designs[name], PUBLIC_SCHEDULES[0], seed=seed))
        records.append({"design": name, **card["value"].to_dict()})
    display(trade_offs.timeout_chart(records))

# %% [markdown]
# Detecting a failure quickly takes frequent heartbeats, which cost messages.
# With the reference placement, the shortest timeout exceeds the cost limit of 15, and the longest exceeds the error budget of 5%.
# Unused error budget can buy a lower cost, but a design near the top of the shaded area is likely to fail under other schedules.

# %% claim solved
assert all(row["messages per operation"] > 15 for row in records[:2])
assert all(row["messages per operation"] < 15 and row["missed deadlines (%)"] < 5 for row in records[2:4])
assert all(row["missed deadlines (%)"] > 5 for row in records[8:10])

# %% [markdown]
# ## 4. Follow the load
# At lunchtime in Tokyo, most orders come from Japan, and a leader there would save each of them a trip across the Pacific.
# But a transfer blocks orders for a few round trips, and the new leader is farther from other clients.
# A policy that reacts to every change moves leadership back and forth, which is called **flapping**.
# The remedy is **hysteresis**: demand more evidence for a change than for staying put.
#
# The leader attributes each order to the replica that is nearest to its client, and consults your policy at the end of every 5 s window.
# If you return another replica, the given code makes it the preferred leader through the log, and then transfers leadership to it.
#
# ### Exercise 22.3: decide when to move the leader

# %% exercise=22.3
@exercise("22.3", into=Store)                   # about 7 lines
def maybe_transfer_leadership(self) -> NodeId | None:
    """Return the replica that should lead. None or `self.id` means no change.

    - If one replica gets at least 60% of the requests in each of 12
      consecutive windows, it must be the leader after the last of them.
    - A burst of up to 3 windows at one replica must not move leadership,
      however large it is. That includes a new leader's first windows,
      consecutive bursts at different replicas, and a burst that recurs at the
      same replica after 12 or more other windows.
    - If the load keeps alternating between two replicas, in any mix of turns
      of 2 and 3 windows, there may be at most 2 transfers per hour.
    - Move leadership only to a replica that had more than half of the requests
      in at least one of the last 12 windows. A window can have no requests.

    `self.load` lists up to 12 windows, oldest first. Each maps every replica
    to its number of requests. You may keep anything in the dict
    `self.policy_state`. Both are emptied whenever this node becomes leader.
    `self.peers` lists the other replicas.
    """
    # STUB: how much evidence is enough?
    # BEGIN SOLUTION
    recent = self.load[-6:]
    if len(recent) < 6:
        return None
    for peer in self.peers:
        if all(2 * window[peer] > sum(window.values()) for window in recent):
            return peer
    return None
    # END SOLUTION

# %% check=22.3
check("22.3")

# %% hints=22.3
# - One huge window can dominate a sum or an average of counts. Look at each window separately.
# - Require the same replica to dominate several consecutive windows: more than the longest burst, and at most 12. A new leader has fewer windows than that.
# - Take `recent = self.load[-6:]`, and return None if it is too short. Return a peer for which `2 * window[peer] > sum(window.values())` in all of them.

# %% [markdown]
# In this run, Japan East sends most of the orders.

# %% run
with your_code():
    report = simulate_deployment(UnboundedReadStore, deployment_config(),
                                 until_ms=80_000, rush_hour="Japan East")
    for at_ms, leader in report.leaders:
        print(f"{at_ms / 1000:4.1f} s: {leader} becomes the leader")
    display(figures_a.order_latency_by_leader(report, "Rush hour in Japan"))

# %% [markdown]
# Leadership moves once, to the replica nearest to Japan.
# With the reference design, Asia's orders get faster, and those of Europe and Brazil get slower, beyond the 350 ms of the SLO.
# The SLO is tested under even load, but a real one would have to say who has priority in a rush hour.

# %% claim solved
assert [leader for _, leader in report.leaders] == ["West US", "Japan East"]
moved_ms = report.leaders[1][0]
def median(region, is_after):
    return percentile([op.end_ms - op.start_ms for op in report.history if op.region == region and op.key.startswith("order:") and op.outcome == "ok" and (op.start_ms > moved_ms) == is_after], 50)
assert median("Japan East", True) < median("Japan East", False)
assert median("Brazil South", False) < 350 < median("Brazil South", True)
assert median("West Europe", False) < 350 < median("West Europe", True)

# %% [markdown]
# ## 5. Follower reads
# A **follower read** is answered from a replica's own state, without contacting the leader.
# It offers **bounded staleness** if the replica can prove that its state is recent enough.
#
# Hearing from the leader is no proof, because the replica may be far behind in the log, or that leader may have been deposed.
# Instead, the leader appends its clock reading to the log once per second.
# A replica that has *applied* the timestamp T has also applied every write that was acknowledged before T.
# Following Spanner, we call the latest such T the replica's **safe time**.
#
# The safe time comes from the leader's clock, but the replica has to compare it with its own.
# The **clock skew** between any two replicas is at most 100 ms, in either direction.

# %% run
show_source(GeoRaft.append_timestamp, Store.reply_locally, Store.ask_leader)

# %% [markdown]
# ### Exercise 22.4: serve reads with bounded staleness

# %% exercise=22.4
@exercise("22.4", into=Store)                   # about 7 lines
def follower_read(self, client: NodeId, request: Request) -> None:
    """Handle a get of `request.key`, at a follower or at the leader.

    Call exactly one of `self.reply_locally(client, request)` and
    `self.ask_leader(client, request)`.

    - Reply locally only if the key starts with "menu:", and the data is
      certain to be at most `self.max_staleness_ms` old.
    - Do reply locally to such a key if, by this replica's clock, the safe time
      is at most half of `self.max_staleness_ms` old.

    `self.safe_time_ms` is the safe time, or None if the replica has applied no
    timestamp since it started. `self.now_ms` is its own clock. Any two clocks
    differ by at most `self.max_skew_ms`, which is under a quarter of the
    bound. The checks vary both limits.
    """
    # STUB: how old could the data be?
    # BEGIN SOLUTION
    if request.key.startswith("menu:") and self.safe_time_ms is not None:
        worst_age_ms = self.now_ms - self.safe_time_ms + self.max_skew_ms
        if worst_age_ms <= self.max_staleness_ms:
            self.reply_locally(client, request)
            return
    self.ask_leader(client, request)
    # END SOLUTION

# %% check=22.4
check("22.4")

# %% hints=22.4
# - Suppose that this replica's clock is behind the leader's. Does its data look older or younger than it is?
# - Add the maximum skew to the apparent age. Handle a safe time of None separately, and remember that 0 is a valid time.
# - Reply locally if the key is a menu key, the safe time is not None, and `self.now_ms - self.safe_time_ms + self.max_skew_ms <= self.max_staleness_ms`.

# %% [markdown]
# ### Break it
# Suppose that the leader answers every menu read locally, and only followers use your test.
# We try three faults of 15 s each: the leader crashes and restarts, its continent is slow, or its continent is cut off.

# %% predict
predict("22.4", "Under how many of the three faults is a menu read more than "
                "5 s stale?", key="trusting_leader_faults",
        options={"0": "none", "1": "one", "2": "two", "3": "all three"})

# %% run
class TrustingLeader(Store):
    """Assumes that a leader is always up to date."""

    def follower_read(self, client, request):
        if self.role is Role.LEADER and request.key.startswith("menu:"):
            self.reply_locally(client, request)
        else:
            super().follower_read(client, request)

with your_code():
    violated = []
    faults = [(TrustingLeader, kind) for kind in ("crash", "slow", "partition")]
    for store, kind in (*faults, (Store, "partition")):
        report = simulate_deployment(
            store, deployment_config(),
            [Outage(kind, "leader", 10_000, 25_000)], until_ms=30_000)
        judgement = check_menu(report.history)
        print(f"{kind}, {store.__name__}: {judgement.reason}")
        if store is TrustingLeader and not judgement:
            violated.append(kind)
    display(reveal("trusting_leader_faults", str(len(violated))))

# %% [markdown]
# A crashed leader restarts as a follower, and a slow one is at most a few round trips behind.
# But a partitioned leader still believes that it leads, while the majority elects another one and changes the menu.
# It cannot commit any more timestamps, so its safe time stops advancing, and `Store` stops serving.
# `TrustingLeader` keeps answering any client that reaches it; whether one does so late enough in this run depends on your design.

# %% claim solved
assert violated == ["partition"]
assert "Store: within the staleness bound" in output

# %% [markdown]
# ## 6. Unseen faults
# The final check runs your whole store under twelve random one-minute schedules.
# Each partitions one continent, and later crashes a replica, slows a continent down, or loses a machine permanently.
# The grader draws its schedules from the same distribution, with a secret seed.
#
# Both consistency objectives must hold in every schedule, for 50% of the points.
# Availability and latency together are worth 35%, and cost is worth 15%.
# You keep each of these two scores if you miss its objectives in at most one schedule.
# A store that violates consistency earns no points for performance.
#
# To look at a failing schedule `n`, call `simulate_deployment(Store, deployment_config(), random_schedule("public", n), seed=f"public/{n}")` and plot the report as above.

# %% check=22.L
check("22.L")

# %% [markdown]
# ## 7. The leaderboard
# The leaderboard uses twelve fixed schedules, so entries are comparable.
# "safe" means that both consistency objectives held in every schedule, and "met" counts the objectives met, out of six.
# The other columns are margins: the percentage of each limit that was left unused in the second-worst schedule.
# Entries are ranked by safety, then by objectives met, and then by their smallest margin.

# %% run
import leaderboard

with your_code():
    leaderboard.submit("my design", Store, deployment_config())
    display(leaderboard.table())

# %% [markdown]
# The reference design meets every objective with a margin of at least 10%, and each of the four flawed designs misses at least one.
# Can you beat the reference?
# Your entries are appended to `.labkit/leaderboard.jsonl` in the course folder.
# To compare a class, collect those files and call `leaderboard.table("ada.jsonl", "ben.jsonl")`.

# %% claim solved
board = leaderboard.table()
assert board.loc["my design"].equals(board.loc["reference"])
assert board.loc["reference", list(leaderboard.PERFORMANCE)].min() >= 10
assert sorted(board["met"])[-3:] == [5, 6, 6]
assert len(board) == 6

# %% [markdown]
# ## 8. Summary
# An SLO turns a promise into something that you can test.
# Measure it at the clients, per region and under open-loop load, and count the operations that never finished.
# Placement sets the latency, timeouts trade availability against cost, and data that may be slightly stale can be served close to its readers.
#
# | term | meaning |
# |---|---|
# | SLI, SLO | A measurement of the service, and a target for it. |
# | error budget | The fraction of operations that may fail without violating the SLO. |
# | coordinated omission | Underestimating an outage because the load generator waited during it. |
# | failure domain | Machines that a single fault can take out together. |
# | hysteresis | Requiring more evidence to change a decision than to keep it. |
# | safe time | A time before which a replica has applied every acknowledged write. |

# %% [markdown]
# ### Questions
# 1. Five replicas in Europe give Europe a much lower latency. Which objectives do they miss?
# 2. Why does the latency of an order depend on the leader's second-nearest follower, and not on its nearest?
# 3. A replica's clock is 3 s slow, although you assumed 100 ms. Which objective is at risk? Are orders affected?
# 4. A customer changes the menu, and immediately reads the old one. Is the SLO violated? How could the client avoid this?
# 5. A real SLO might demand 99.99% per month. How many 2 s outages does that allow?
#
# <details><summary>Answers</summary>
#
# 1. Menu latency, because three client regions are more than 100 ms away, and availability, because the store is unreachable when Europe is cut off.
# 2. A majority of five is the leader and two followers, so the leader waits for the second-nearest.
# 3. Menu staleness: during a partition, the replica may serve data that is almost 8 s old. Orders go through the log, whose safety does not depend on clocks.
# 4. No, the read may be 5 s stale. For read-your-writes, the client could send the log index of its last write, and a replica would answer only after applying that index.
# 5. 0.01% of 30 days is about 260 s, or 130 such outages. A single incident that a person has to fix will usually cost more than that.
#
# </details>
#
# ### In production
# - Each Spanner replica tracks a safe time, and can serve a read at any timestamp up to it (Corbett et al. 2012, section 4.1.3).
# - CockroachDB's follower reads rely on a *closed timestamp*, which the leaseholder advances and sends to its followers. No new write can appear at or below it (CockroachDB documentation, "Follower Reads").
#
# ### Going further
# - 15 min: submit a design for each goal of exercise 22.2. Which one does the leaderboard favour, and why?
# - 1 h: replace the periodic timestamp entries with a timestamp in every entry. What happens to the cost, and to an idle store?
# - An evening: serve gets of `order:*` with ReadIndex or leases from lab 10b. Which margins improve?
#
# ### Reading
# - Beyer et al., *Site Reliability Engineering* (2016), chapters 3 and 4, for error budgets and SLOs.
# - Corbett et al., *Spanner: Google's Globally-Distributed Database* (2012), section 4.
# - Ongaro's dissertation (2014), section 3.10, for leadership transfer.
# - Brooker et al., *Millions of Tiny Databases* (2020), for a design that starts from its failure domains.
#
# In part b, you point the same checker at databases that other people built.
