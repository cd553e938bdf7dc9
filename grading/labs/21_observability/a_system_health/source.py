# %% part=system_health

# %% [markdown]
# # Lab 21a: Telemetry and system health
# > The dashboard says that the nodes were up 99.6% of the time. Should you believe it?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | basic pandas; the terms leader, election and majority from lab 09, but none of its code |
# | You will be able to | measure fault tolerance from telemetry; tell a change point from a mix shift; find the cause of missed deadlines; count elections across counter resets |
# | Read first | Beyer et al. 2016, *Site Reliability Engineering*, chapter 6, "Monitoring Distributed Systems" |

# %% setup
import numpy as np
import pandas as pd

from labkit import check, dataset, exercise, hint, predict, reveal, simulate
from labkit import solution, spacetime, start_cluster, your_code
from labkit import hand_in
from given import *
from given_store import Prober, Replica

Analyses.DataFrame = pd.DataFrame       # the checks build their tables with it

# %% [markdown]
# ## 1. Telemetry and ground truth
# You operate a replicated store, some edge sites and a ledger, and your director has eight questions about them.
# This notebook answers the first four.
# You cannot inspect last month's processes, so you have only their **telemetry**: the measurements that a running system reports about itself.
# **Observability** is how well you can infer a system's behaviour from such reports.
#
# The diagram shows a small replicated service in normal operation.
# A client keeps sending a write to all three nodes until one of them is elected leader, and the leader replies once a majority has the write.

# %% run
import demos
import plots
from diagram_notes import election_and_write, is_not_heartbeat

run = simulate(Replica, client=Prober, workload={"c1": [("write",)]},
               until_ms=480)
spacetime(run, title="An election, then one write (without heartbeats)",
          notes=election_and_write(run), show=is_not_heartbeat)

# %% claim
assert "elected" in output
assert "a majority has the write" in output
assert [operation.outcome for operation in run.history] == ["ok"]

# %% [markdown]
# Telemetry reduces all such messages to a few numbers per node and interval.
# We have 30 days of it for a store with five nodes, in intervals of half an hour.
# The data is synthetic: a statistical model generated it from a list of incidents, so the **ground truth**, the record of what really happened, is known.
# Each dataset has a card in `datasets/` that describes its model.
#
# | column of `nodes` | meaning |
# |---|---|
# | `time_s`, `node` | the start of the interval, in seconds since the start of day 0, and the node's name |
# | `up` | 0 if the host's monitoring agent finds the store process down, otherwise 1 |
# | `config` | the deployed configuration, which is the same on all nodes |
# | `elections_total`, `leader_s` | a counter of the elections that this node has started; its seconds as leader in this interval |
# | `applied_index`, `state_hash` | the last log entry that it has applied, and a hash of the resulting state |
# | `small_writes`, `large_writes`, `messages` | the writes committed in this interval and the messages sent to replicate them, reported by one node on behalf of the cluster |
#
# The table `requests` has the clients' view, with one row per interval and region: the number of `requests`, how many `succeeded`, and two latency percentiles, `p50_ms` and `p99_ms`.

# %% run
nodes, requests = dataset("store_nodes"), dataset("store_requests")
display(nodes.head(5), requests.head(3))

# %% [markdown]
# ### A pandas refresher
# | to | write |
# |---|---|
# | select rows | `nodes[nodes["up"] == 1]` |
# | add a column to a copy | `nodes.assign(day=nodes["time_s"] // DAY_S)`, where `DAY_S` is 86,400 |
# | aggregate by a key | `nodes.groupby("node")["messages"].sum()`, or `max`, `median`, `size`, `nunique` |
# | give each row its group's aggregate | `nodes.groupby("time_s")["up"].transform("sum")` |
# | look up each value in a Series | `requests["time_s"].map(series)`, which gives NaN for a missing key; `.fillna(0)` replaces it |
# | subtract a group's previous row | `nodes.sort_values("time_s").groupby("node")["applied_index"].diff()` |
# | find the label of the largest value | `series.idxmax()` |
# | solve a least-squares problem | `np.linalg.lstsq(matrix, values)[0]` |
#
# ### How your analyses are checked
# Each exercise is a function from DataFrames to an answer.
# The checks call it on handwritten tables with one pitfall each, and on three newly generated months.
# The grader adds twelve more.
# These are **held-out data**: you have not seen them, so a function that is tuned to one month's incidents will fail.
#
# - Rows can arrive in any order, and the number and names of nodes and sites can differ.
# - You may return a Series instead of a dict, a list instead of a set, and NumPy numbers instead of Python's. Do not round results.
# - Each call may use up to 2 seconds of CPU time. Use only pandas, NumPy and the standard library.
#
# ## 2. How many node failures can we tolerate?
# The dashboard computes the nodes' uptime as the mean of the column `up`.

# %% predict
predict("21.1", "This month, processes crashed, hosts lost power and a disk "
                "was replaced. How much of that downtime does the dashboard "
                "count?", key="downtime_seen",
        options={"all": "all of it", "most": "at least half",
                 "little": "less than half"})

# %% run
reported = nodes["up"].mean()
actual = nodes["up"].sum() / (30 * 48 * 5)      # days x half-hours x nodes
outages = demos.incidents("store_nodes").query(
    "type in ('host_down', 'process_down', 'disk_replacement')")
display(outages)
seen = (1 - reported) / (1 - actual)
reveal("downtime_seen",
       "all" if seen > 0.999 else "most" if seen >= 0.5 else "little",
       f"The dashboard shows {reported:.1%}, but the truth is {actual:.1%}.")

# %% claim
assert f"{reported:.1%}" == "99.6%"
assert outages["type"].nunique() == 3
assert 1 - actual > 2 * (1 - reported)

# %% [markdown]
# A host without power reports nothing, so the dashboard misses more than half of the downtime.
# The evidence of such a failure is a missing row.
#
# Two more aggregation mistakes are common.
# The mean of several success rates gives a quiet night as much weight as a busy afternoon, so add up the requests first and divide afterwards.
# And percentiles cannot be averaged at all.
# The p99, the latency that 99% of requests stay within, measures **tail latency**, and the p99 values of several intervals do not determine their combined p99.
# Their maximum is an upper bound, though: if 99% of every interval's requests stay within it, so do 99% of all requests.
#
# ### Exercise 21.1: measure fault tolerance

# %% exercise=21.1
@exercise("21.1", into=Analyses)                # about 12 lines
def fault_tolerance(nodes: pd.DataFrame, requests: pd.DataFrame) -> dict:
    """Relate the clients' experience to the number of nodes that are down.

    The cluster consists of all nodes that appear anywhere in `nodes`. A node
    is down in an interval if it has `up` = 0 or no row, even if no node has a
    row. Group the rows of `requests` by the number of nodes down, and return:

    - "success_rate": {nodes down: fraction of those requests that succeeded}
    - "p99_bound_ms": {nodes down: largest `p99_ms`}
    - "tolerated": the largest key of "success_rate" such that its rate and
      those of all smaller keys are at least 0.99; 0 if there is no such key.

    The two dicts have keys only for the numbers that occur. Of `nodes`, use
    only the columns `time_s`, `node` and `up`.
    """
    # STUB: count the nodes that are up
    # BEGIN SOLUTION
    up = nodes.groupby("time_s")["up"].sum()
    down = nodes["node"].nunique() - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {"success_rate": rates.to_dict(),
            "p99_bound_ms": groups["p99_ms"].max().to_dict(),
            "tolerated": tolerated}
    # END SOLUTION

# %% check=21.1
check("21.1")

# %% hints=21.1
# - You cannot count rows that are missing. Can you count the nodes that are up, and subtract?
# - Sum `up` for each `time_s`, and look up that sum for each row of `requests`, with 0 for an interval without node rows. Then group the requests by the number of nodes down.
# - Use `down = nodes["node"].nunique() - requests["time_s"].map(up).fillna(0)` and `groups = requests.groupby(down)`. Divide the sums of `succeeded` by the sums of `requests`, and go through the rates in order until one is below 0.99.

# %% [markdown]
# After each exercise, you write a one-sentence finding for the director, and compare it with a sentence built from your function's results.
# Your sentence is saved like a prediction, and is not graded.

# %% chart
with your_code():
    display(plots.success_rates(fault_tolerance(nodes, requests)))

# %% predict
predict("21.1", "Your finding: how many failures can we tolerate?",
        key="tolerance_finding")

# %% run
with your_code():
    demos.compare("tolerance_finding", 1)

# %% claim solved
result = fault_tolerance(nodes, requests)
assert result["tolerated"] == 2
assert result["success_rate"][3] == 0

# %% [markdown]
# With a correct function, the data agrees with the theory: five nodes keep a majority after two failures, and serve nothing after three.
#
# ## 3. Is replication getting more expensive?
# A **change point** is a time at which the level of a series changes and stays changed.
# The charts show the number of messages per write, and the share of writes that are large.
# They use Altair directly: `Chart` takes a DataFrame, `mark_line` chooses the mark, and `encode` maps columns to axes.
# Change the cell, or a copy of it, whenever you want to explore a table.

# %% predict
predict("21.2", "On how many days does the number of messages per write jump "
                "by more than 20%?", key="jumps",
        options={"0": "none", "1": "one", "2": "two", "3": "three or more"})

# %% chart
daily = nodes.groupby((nodes["time_s"] // DAY_S).rename("day"))[
    ["small_writes", "large_writes", "messages"]].sum()
writes = daily["small_writes"] + daily["large_writes"]
cost = daily["messages"] / writes
table = pd.DataFrame({"cost": cost, "large": daily["large_writes"] / writes})

alt = plots.alt                         # Altair, with the course's theme
line = alt.Chart(table.reset_index(), height=120).mark_line(point=True)
top = line.encode(x="day", y=alt.Y("cost", title="messages per write"))
bottom = line.encode(x="day", y=alt.Y("large", title="share of large writes"))
title = "Messages per write, and the workload mix"
display(plots.titled(top & bottom, table.reset_index(), title))
jumps = cost.index[cost.pct_change() > 0.2].tolist()
reveal("jumps", str(min(len(jumps), 3)), f"It jumps on days {jumps}.")

# %% claim
truth = demos.incidents("store_nodes").set_index("type")["start"] // DAY_S
assert jumps == [15, 21, 25] == [truth[kind] for kind in ("packet_loss", "mix_shift", "cost_increase")]

# %% [markdown]
# Only one of the three jumps is a lasting rise in cost.
# On day 15, packet loss causes retransmissions for one day.
# On day 21, clients begin to send more large writes, which need several messages each.
# This is a **mix shift**: the overall mean changes although each type of write costs the same as before.
#
# Healthy replication also means that the replicas agree.
# A follower with replication lag has a different state hash merely because it has applied fewer entries.
# **Replica divergence** means that replicas have applied the same entries and still hold different state, which indicates a bug or data corruption.
#
# ### Exercise 21.2: find the change point and the diverged replicas
# You get the requirements, and the method of detecting the change is up to you.

# %% exercise=21.2
@exercise("21.2", into=Analyses)                # about 18 lines
def replication_health(nodes: pd.DataFrame) -> dict:
    """Return {"change_day": a day or None, "diverged": a set of nodes}.

    An interval's `messages` are a * `small_writes` + b * `large_writes`, give
    or take 2%, for unknown costs a and b. The mix varies within each day.
    The table begins on day 0, and has rows for every day.

    - "change_day" is the day (`time_s // DAY_S`), give or take one, from which
      both costs are at least 20% higher until the end. It is None if there is
      no such day. There is at most one, with four or more days at each level.
    - A mix shift is not a change. Nor is a single day with up to 60% higher
      costs, which never occurs in the first or last four days. The costs
      change in no other way.
    - A node has diverged if, in any interval, more than half of the nodes at
      its `applied_index` (counting itself) share a `state_hash` that differs
      from its own. Compare only rows of the same interval. Rows with `up` = 0
      count like all others.
    """
    # STUB: estimate the two costs
    # BEGIN SOLUTION
    day = nodes["time_s"] // DAY_S
    writes = nodes[["small_writes", "large_writes"]]
    early = day < day.min() + 4
    costs = np.linalg.lstsq(writes[early], nodes["messages"][early])[0]
    expected = (writes @ costs).groupby(day).sum()
    is_high = nodes["messages"].groupby(day).sum() / expected > 1.1
    change_day = None
    if is_high.iloc[-1]:
        change_day = int(is_high.index[~is_high].max()) + 1

    keys = ["time_s", "applied_index"]
    peers = nodes.groupby(keys)["node"].transform("size")
    votes = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    most = nodes.assign(votes=votes).groupby(keys)["votes"].transform("max")
    outvoted = (2 * most > peers) & (votes < most)
    return {"change_day": change_day,
            "diverged": set(nodes["node"][outvoted])}
    # END SOLUTION

# %% check=21.2
check("21.2")

# %% hints=21.2
# - If you knew a and b for the first days, how many messages would you expect on each later day? For divergence, which rows may be compared with each other?
# - Fit a and b to the first four days by least squares. Divide each day's actual messages by the expected ones: the ratio ignores the mix. A change is a run of high ratios that lasts until the end. Compare hashes within groups of equal `time_s` and `applied_index`.
# - Call a day high if its ratio exceeds 1.1. If the last day is high, the change is on the day after the last normal one. For divergence, give each row the size of its group and the votes for its own hash, and select the rows that lose to a majority. Use `transform`: a Python loop over all the groups may be too slow.

# %% [markdown]
# Write your finding, and then compare it with your function's result and with the incident list.

# %% predict
predict("21.2", "Your finding: is replication healthy?",
        key="replication_finding")

# %% run
with your_code():
    demos.compare("replication_finding", 2)
    display(demos.incidents("store_nodes")
            .query("type in ('cost_increase', 'divergence')")
            .assign(day=lambda table: table["start"] // DAY_S))

# %% claim solved
assert replication_health(nodes) == {"change_day": 25, "diverged": {"n4"}}

# %% [markdown]
# ## 4. Do the edge sites meet their deadlines?
# Each of twelve edge sites receives numbered sensor readings, and must make one decision per reading before a deadline.
# The table `edge` has one row per site and hour.
#
# | column of `edge` | meaning |
# |---|---|
# | `site`, `local_hour`, `utc_offset_h` | the hour on the site's own clock, counted from the start of the month; local time is UTC plus the offset |
# | `readings`, `late_decisions` | the readings received in this hour, and how many of their decisions were late |
# | `last_sequence_number` | the highest sequence number seen so far |
# | `link_latency_ms`, `cpu_percent`, `queue_length` | the state of the site's link, its processor and its gateway's queue |

# %% chart
edge = dataset("edge_sites")
display(plots.late_heat_map(edge))
edge.query("site == 's03' and 577 <= local_hour <= 579").iloc[:, :6]

# %% claim
assert edge.query("site == 's03' and 577 <= local_hour <= 579")["local_hour"].tolist() == [577, 578, 578, 579]
sums = edge.groupby("site").sum()
assert (sums["late_decisions"] / sums["readings"] > 0.01).sum() == 8

# %% [markdown]
# Eight sites are late for a few hours every day.
# To find out why, compare each site with itself: a site with a satellite link always has high latency, but that does not explain why it is late only at certain hours.
#
# The rows below the chart show another problem.
# Hour 578 occurs twice at s03, because daylight saving time ends and its clock is set back.
# Convert to UTC before you compare sites, and do not treat the repeated hour as a duplicate.
#
# ### Your chart: why is s03 late?
# The next cell plots the late decisions of site s03 against its processor load, which does not explain them.
# Change it so that it draws one panel for each of the three metrics, and find the cause by eye.
# In Altair, `left | right` puts two charts side by side.
# This task is not graded.

# %% chart
site = edge[edge["site"] == "s03"]  # change this chart
points = alt.Chart(site, width=170, height=170).mark_point(size=15)
chart = points.encode(x="cpu_percent", y="late_decisions")
title = "Late decisions at s03, one point per hour"
plots.titled(chart, site, title)

# %% claim
metrics = ["link_latency_ms", "cpu_percent", "queue_length"]
panels = [points.encode(x=name, y="late_decisions") for name in metrics]
assert len((panels[0] | panels[1] | panels[2]).to_dict()["hconcat"]) == 3
correlations = site[metrics].corrwith(site["late_decisions"])
assert correlations["link_latency_ms"] > 0.7
assert abs(correlations["cpu_percent"]) < 0.1

# %% [markdown]
# <details><summary>One solution</summary>
#
# ```python
# metrics = ["link_latency_ms", "cpu_percent", "queue_length"]
# panels = [points.encode(x=name, y="late_decisions") for name in metrics]
# chart = panels[0] | panels[1] | panels[2]
# ```
#
# Only `link_latency_ms` separates the late hours from the others.
#
# </details>
#
# ### Exercise 21.3: explain the missed deadlines

# %% exercise=21.3
@exercise("21.3", into=Analyses)                # about 15 lines
def deadline_misses(edge: pd.DataFrame) -> dict:
    """Summarize the late decisions and lost readings of all sites.

    - "late_fraction": {site: its late decisions divided by its readings}
    - "cause": {site: None if that fraction is at most 0.01, otherwise "link",
      "load" or "gateway"}, according to whether `link_latency_ms`,
      `cpu_percent` or `queue_length` is regularly higher in the site's late
      hours than in its other hours. Metrics also have rare harmless spikes.
      In a generated month, at least 10 of the 12 causes must be right.
    - "lost": {site: number of readings that never arrived}. Each site's
      readings are numbered from 1. None arrives twice, and delayed ones arrive
      before the table ends.
    - "worst_hour": the UTC hour with the most late decisions over all sites,
      counted from the start of the month, like `local_hour`.
    """
    # STUB: analyse each site separately
    # BEGIN SOLUTION
    causes = {"link_latency_ms": "link", "cpu_percent": "load",
              "queue_length": "gateway"}
    result = {"late_fraction": {}, "cause": {}, "lost": {}}
    for site, rows in edge.groupby("site"):
        received = rows["readings"].sum()
        fraction = rows["late_decisions"].sum() / received
        result["late_fraction"][site] = fraction
        result["lost"][site] = rows["last_sequence_number"].max() - received
        result["cause"][site] = None
        if fraction > 0.01:
            correlations = rows[list(causes)].corrwith(rows["late_decisions"])
            result["cause"][site] = causes[correlations.idxmax()]
    utc_hour = edge["local_hour"] - edge["utc_offset_h"]
    late = edge["late_decisions"].groupby(utc_hour).sum()
    return result | {"worst_hour": late.idxmax()}
    # END SOLUTION

# %% check=21.3
check("21.3")

# %% hints=21.3
# - A gap in one hour may be filled in a later hour. Which two numbers tell you how many gaps remain at the end?
# - For each site, subtract the sum of `readings` from the highest sequence number. The three metrics have different units, so compare their correlations with `late_decisions`, not their sizes.
# - Loop over `edge.groupby("site")`, and use `rows[metrics].corrwith(rows["late_decisions"]).idxmax()`. For the worst hour, group by `edge["local_hour"] - edge["utc_offset_h"]`.

# %% [markdown]
# A bad deployment hit all sites in the same hour.
# After your finding, we compare your worst hour with the incident list, and with an analysis that ignores time zones.

# %% predict
predict("21.3", "Your finding: do the sites meet their deadlines?",
        key="deadline_finding")

# %% run
with your_code():
    demos.compare("deadline_finding", 3)
    deployed = demos.incidents("edge_sites").query("type == 'deployment'")
    by_local_hour = edge.groupby("local_hour")["late_decisions"].sum()
    print("the deployment:", deployed["start"].item())
    print("your worst hour:", deadline_misses(edge)["worst_hour"])
    print("ignoring time zones:", by_local_hour.idxmax())

# %% claim solved
assert deployed["start"].item() == deadline_misses(edge)["worst_hour"] != by_local_hour.idxmax()

# %% [markdown]
# ## 5. Is consensus stable?
# An election after a crash is normal.
# **Leader churn** is a sustained run of elections, for example because a new configuration has made the election timeout too short.
#
# `elections_total` is a **counter**: a running total that only increases, so that no events are lost when a report goes missing.
# The exception is a **counter reset**, when a node loses its state and starts again from zero.

# %% chart
display(plots.leadership(nodes, interval_s=1800))
steps = nodes.groupby("node")["elections_total"].diff()
print("elections, as the sum of all differences:", int(steps.sum()))
print("the smallest difference:", int(steps.min()),
      "at", nodes["node"][steps.idxmin()])

# %% claim
assert (steps < 0).sum() == 1
assert nodes["node"][steps.idxmin()] == "n3"
assert outages.query("type == 'disk_replacement'")["location"].item() == "n3"
assert len(demos.incidents("store_nodes").query("type == 'churn'")) == 2

# %% [markdown]
# The two dense groups of ticks are periods of churn.
# The sum of the differences is far too low, because n3's counter was reset when its disk was replaced.
#
# ### Exercise 21.4: detect leader churn

# %% exercise=21.4
@exercise("21.4", into=Analyses)                # about 18 lines
def leader_churn(nodes: pd.DataFrame, interval_s: int) -> dict:
    """Summarize the elections in a table with intervals of `interval_s`.

    A row's elections are the increase of `elections_total` since that node's
    previous row, and 0 in its first row. If the counter fell, it has restarted
    from 0. An interval's elections are the sum over its rows. Return:

    - "elections": the total over all intervals.
    - "periods": a list of (start, end) in seconds, for each maximal run of 3
      or more consecutive intervals with 2 or more elections each. `end` is the
      end of the last interval. An interval without rows ends a run.
    - "leaderless_minutes": the time that no node's `leader_s` accounts for,
      over the intervals that have rows. Leaders never overlap.
    - "trigger": the `config` in the first interval of the earliest period, or
      None if there is no period.

    Use only `time_s`, `node` and the three columns named above.
    """
    # STUB: compute the increases
    # BEGIN SOLUTION
    rows = nodes.sort_values("time_s")
    step = rows.groupby("node")["elections_total"].diff().fillna(0)
    increase = step.where(step >= 0, rows["elections_total"])
    intervals = rows.assign(elections=increase).groupby("time_s")
    elections = intervals["elections"].sum()
    runs = []
    for start in elections.index[elections >= 2]:
        if runs and runs[-1][1] == start:
            runs[-1] = (runs[-1][0], start + interval_s)
        else:
            runs.append((start, start + interval_s))
    periods = [run for run in runs if run[1] - run[0] >= 3 * interval_s]
    leaderless_s = (interval_s - intervals["leader_s"].sum()).sum()
    trigger = intervals["config"].first()[periods[0][0]] if periods else None
    return {"elections": int(elections.sum()), "periods": periods,
            "leaderless_minutes": float(leaderless_s / 60), "trigger": trigger}
    # END SOLUTION

# %% check=21.4
check("21.4")

# %% hints=21.4
# - A node's counter goes from 41 to 2. How many elections must it have started in between?
# - Sort by time, and take differences within each node. Replace a negative difference with the counter's new value. Then sum by interval, and merge the intervals with two or more elections into runs.
# - Use `step = rows.groupby("node")["elections_total"].diff().fillna(0)` and `step.where(step >= 0, rows["elections_total"])`. Extend the latest run if it ends exactly where the next busy interval starts.

# %% [markdown]
# The director will want to know when the churn began, and which deployment to suspect.

# %% predict
predict("21.4", "Your finding: is consensus stable?", key="churn_finding")

# %% run
with your_code():
    demos.compare("churn_finding", 4)

# %% claim solved
result = leader_churn(nodes, 1800)
assert len(result["periods"]) == 2
assert result["trigger"] == "v6"
assert result["elections"] > 1.5 * steps.sum()

# %% [markdown]
# ## 6. Break it: lose a day of telemetry
# The monitoring system can fail, too.
# We delete the node rows of day 18, which had the first period of churn, and keep the clients' rows.

# %% predict
predict("21.4", "Which result reveals that a day is missing?", key="gap",
        options={"tolerance": "fault_tolerance", "churn": "leader_churn",
                 "both": "both", "neither": "neither"})

# %% run
damaged = nodes[nodes["time_s"] // DAY_S != 18]
with your_code():
    rates = pd.Series(fault_tolerance(damaged, requests)["success_rate"])
    print("success rate by nodes down:", rates.round(3).to_dict())
    for name, table in (("complete", nodes), ("damaged", damaged)):
        churn = leader_churn(table, 1800)
        print(f"{name}: churn periods {len(churn['periods'])}, "
              f"leaderless minutes {churn['leaderless_minutes']:.0f}, "
              f"trigger {churn['trigger']}")
    display(reveal("gap", "tolerance" if rates.get(5, 0) > 0 else "neither"))

# %% claim solved
assert rates[5] > 0.99
assert len(churn["periods"]) == 1
assert churn["trigger"] != "v6"
assert churn["leaderless_minutes"] < leader_churn(nodes, 1800)["leaderless_minutes"]

# %% [markdown]
# A correct `fault_tolerance` reports that requests succeeded while all five nodes were down.
# That is impossible, so you notice the gap.
# `leader_churn` returns a plausible but wrong result: one period fewer, less time without a leader, and another trigger.
# Only the analysis with two independent sources could expose the problem, which is one reason to probe a service from outside as well.
#
# ## 7. Telemetry from real processes
# Your functions should also work on measurements that no model has produced.
# The next cell runs the service from section 1 as three real processes for about 20 seconds, and each node reports its metrics once a second.
# It kills the leader, kills the next leader six seconds later, and then restarts both.

# %% cluster recorded=two_crashes
cluster = start_cluster(Replica, nodes=3, client=Prober, gap_ms=150,
                        workload={"c1": [("write",)] * 300},
                        recorded="two_crashes")
await cluster.until(lambda: any(op.outcome == "ok" for op in cluster.history))
await cluster.run(demos.two_crashes(cluster))
cluster.close()

# %% chart
live_nodes, live_requests = demos.telemetry(cluster)
plots.leadership(live_nodes, interval_s=1, unit="second")

# %% run
with your_code():
    display(fault_tolerance(live_nodes, live_requests))
    display(leader_churn(live_nodes, interval_s=1))

# %% claim solved
rates = fault_tolerance(live_nodes, live_requests)["success_rate"]
assert rates[2] < rates[0]
assert leader_churn(live_nodes, 1)["elections"] >= 3

# %% [markdown]
# The numbers differ from run to run.
# While two nodes are down, the survivor keeps starting elections that it cannot win, which usually appears as a period of churn.
# The success rate with two nodes down need not be zero, because a node counts as down for the whole second in which it crashes or restarts.
# The client also sends fewer requests during the outage, since it waits for each one, so its overall success rate understates the outage.
#
# ## 8. Summary
# | pitfall | remedy |
# |---|---|
# | A failed host reports nothing. | Count what is present, and compare it with what should be. |
# | Rates and percentiles are averaged. | Add up the counts before dividing. Keep histograms, or report a bound. |
# | A mix shift looks like a change point. | Compare each type of request with its own earlier cost. |
# | Local times repeat and differ between sites. | Convert to UTC first. |
# | Counters are reset. | Treat a decrease as a restart from zero. |
#
# ### Questions
# 1. A month contains no interval with two nodes down, and `fault_tolerance` returns 1 for a five-node cluster. What have you learned?
# 2. A counter goes from 3 to 5 between two reports. Can you be sure that there were two elections?
# 3. What would each region have to report so that you could compute the overall p99?
# 4. Churn began an hour after a deployment. Does that prove that the deployment caused it?
#
# <details><summary>Answers</summary>
#
# 1. Only that it tolerates at least one failure. Telemetry says nothing about conditions that did not occur, which is why operators inject faults on purpose.
# 2. No. The node may have been reset and then started five elections. A reset is visible only if the counter is still below its old value at the next report, unless the node also reports its start time.
# 3. A histogram: the number of requests in each latency bucket. Counts can be added across regions and intervals, and they give any percentile to within one bucket.
# 4. No, it makes the deployment the first suspect. If the churn stops after a rollback and returns after another deployment, the evidence is much stronger.
#
# </details>
#
# ### In production
# - Prometheus counters are named `..._total` by convention, and the query function `rate()` treats any decrease as a reset, as you did in exercise 21.4.
# - Labels are a weakness of public telemetry. Wu and Keogh (2020) argue that most series in popular anomaly detection benchmarks are trivial, have unrealistically many anomalies, are mislabelled, or have their anomaly at the end. This lab's labels are exact because its data is generated, but real incidents are less tidy than these.
#
# ### Going further
# - 15 min: repeat section 6 with `replication_health`. Which missing days change its answer?
# - 1 h: make `leader_churn` also return the intervals without data, so that a gap cannot go unnoticed.
#
# ### Reading
# - Beyer et al., *Site Reliability Engineering* (2016), chapter 4, "Service Level Objectives", and chapter 6.
# - Wu and Keogh, *Current Time Series Anomaly Detection Benchmarks are Flawed and are Creating the Illusion of Progress* (2020), arXiv:2009.13807.
