"""Right answers for lab 21a: plain loops, other pandas idioms, and other estimators."""

from collections import Counter, defaultdict
from itertools import groupby
from statistics import median

from grading.authoring.answers import answer


@answer("21.1", variant="plain loops")
def fault_tolerance(nodes, requests):
    size = len(set(nodes["node"]))
    running = Counter(row.time_s for row in nodes.itertuples() if row.up)
    sent, succeeded, bound = Counter(), Counter(), Counter()
    for row in requests.itertuples():
        down = size - running[row.time_s]
        sent[down] += row.requests
        succeeded[down] += row.succeeded
        bound[down] = max(bound[down], row.p99_ms)
    rates = {down: succeeded[down] / sent[down] for down in sent}
    good = [down for down in rates if all(rates[other] >= 0.99 for other in rates if other <= down)]
    return {"success_rate": rates, "p99_bound_ms": bound, "tolerated": max(good, default=0)}


@answer("21.2", variant="plain loops")
def replication_health(nodes):
    costs = []
    for _, rows in nodes.groupby(nodes["time_s"] // DAY_S):
        small, large = np.linalg.lstsq(rows[["small_writes", "large_writes"]], rows["messages"])[0]
        costs.append(small + large / 4)

    def deviation(values):
        return sum(abs(value - median(values)) for value in values)

    split = min(range(3, len(costs) - 2), key=lambda day: deviation(costs[:day]) + deviation(costs[day:]))
    has_changed = median(costs[split:]) > 1.1 * median(costs[:split])
    groups, diverged = defaultdict(dict), set()
    for row in nodes.itertuples():
        groups[row.time_s, row.applied_index][row.node] = row.state_hash
    for hashes in groups.values():
        common, votes = Counter(hashes.values()).most_common(1)[0]
        if votes > len(hashes) / 2:
            diverged |= {node for node, digest in hashes.items() if digest != common}
    return {"change_day": split if has_changed else None, "diverged": sorted(diverged)}


@answer("21.3", variant="plain loops")
def deadline_misses(edge):
    names = {"link": "link_latency_ms", "load": "cpu_percent", "gateway": "queue_length"}
    fractions, causes, lost, late = {}, {}, {}, Counter()
    for site in edge["site"].unique():
        rows = edge[edge["site"] == site]
        fractions[site] = sum(rows["late_decisions"]) / sum(rows["readings"])
        lost[site] = max(rows["last_sequence_number"]) - sum(rows["readings"])
        causes[site] = None
        if fractions[site] > 0.01:
            is_bad = rows["late_decisions"] > 0.01 * rows["readings"]
            ratios = {
                cause: rows[name][is_bad].median() / rows[name][~is_bad].median()
                for cause, name in names.items()
            }
            causes[site] = max(ratios, key=ratios.get)
    for row in edge.itertuples():
        late[row.local_hour - row.utc_offset_h] += row.late_decisions
    return {"late_fraction": fractions, "cause": causes, "lost": lost, "worst_hour": max(late, key=late.get)}


@answer("21.4", variant="plain loops")
def leader_churn(nodes, interval_s):
    previous, elections, configs = {}, Counter(), {}
    for row in sorted(nodes.itertuples(), key=lambda row: row.time_s):
        before = previous.get(row.node, row.elections_total)
        elections[row.time_s] += row.elections_total - (before if row.elections_total >= before else 0)
        previous[row.node], configs[row.time_s] = row.elections_total, row.config
    periods = []
    times = range(min(configs), max(configs) + 1, interval_s)
    for is_busy, group in groupby(times, lambda time_s: elections[time_s] > 1):
        run = list(group)
        if is_busy and len(run) > 2:
            periods.append([run[0], run[-1] + interval_s])
    return {
        "elections": elections.total(),
        "periods": periods[::-1],
        "leaderless_minutes": (len(configs) * interval_s - nodes["leader_s"].sum()) / 60,
        "trigger": configs[periods[0][0]] if periods else None,
    }


@answer("21.1", variant="wide tables and Series")
def fault_tolerance(nodes, requests):
    wide = nodes.pivot(index="time_s", columns="node", values="up").reindex(requests["time_s"].unique())
    down = (1 - wide.fillna(0)).sum(axis=1).rename("down")
    groups = requests.merge(down, left_on="time_s", right_index=True).groupby("down")
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    good = rates.index[rates.cummin() >= 0.99]
    return {"success_rate": rates, "p99_bound_ms": groups["p99_ms"].max(), "tolerated": max(good, default=0)}


@answer("21.2", variant="wide tables and Series")
def replication_health(nodes):
    nodes["day"] = nodes["time_s"] // DAY_S
    first = nodes[nodes["day"] < 3]
    small, large = (
        np.linalg.pinv(first[["small_writes", "large_writes"]].to_numpy()) @ first["messages"].to_numpy()
    )
    daily = nodes.groupby("day").sum(numeric_only=True)
    ratio = daily["messages"] / (small * daily["small_writes"] + large * daily["large_writes"])
    lasting = ratio[::-1].cummin()
    counts = nodes.value_counts(["time_s", "applied_index", "state_hash"])
    majority = counts[counts > counts.groupby(level=[0, 1]).transform("sum") / 2].reset_index()
    both = nodes.merge(majority, on=["time_s", "applied_index"])
    return {
        "change_day": lasting.index[lasting > 1.12].min(),
        "diverged": both.query("state_hash_x != state_hash_y")["node"].unique(),
    }


@answer("21.3", variant="wide tables and Series")
def deadline_misses(edge):
    edge = edge.rename(columns={"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"})
    edge["time"] = pd.to_datetime(edge["local_hour"] - edge["utc_offset_h"], unit="h", utc=True)
    sites, metrics = edge.groupby("site"), ["link", "load", "gateway"]
    fraction = sites["late_decisions"].sum() / sites["readings"].sum()
    scores = (edge[metrics] - sites[metrics].transform("mean")) / sites[metrics].transform("std")
    cause = scores.mul(edge["late_decisions"], axis=0).groupby(edge["site"]).sum().idxmax(axis=1)
    return {
        "late_fraction": fraction,
        "cause": cause.where(fraction > 0.01),
        "lost": sites["last_sequence_number"].max() - sites["readings"].sum(),
        "worst_hour": edge.groupby("time")["late_decisions"].sum().idxmax().timestamp() / 3600,
    }


@answer("21.4", variant="wide tables and Series")
def leader_churn(nodes, interval_s):
    totals = nodes.pivot_table(index="time_s", columns="node", values="elections_total").ffill()
    elections = totals.diff().mask(totals.diff() < 0, totals).sum(axis=1)
    busy = elections.index[elections >= 2].to_series()
    runs = busy.groupby((busy.diff() != interval_s).cumsum()).agg(["min", "max", "size"])
    runs = runs[runs["size"] >= 3]
    return {
        "elections": elections.sum(),
        "periods": set(zip(runs["min"], runs["max"] + interval_s, strict=True)),
        "leaderless_minutes": (len(totals) * interval_s - nodes["leader_s"].sum()) / 60,
        "trigger": nodes["config"][nodes["time_s"] == runs["min"].min()].iloc[0] if len(runs) else None,
    }


@answer("21.3", variant="rank correlation")
def deadline_misses(edge):
    names = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    frac, cause, lost = {}, {}, {}
    for site, s in edge.groupby("site"):
        frac[site] = s["late_decisions"].sum() / s["readings"].sum()
        lost[site] = s["last_sequence_number"].max() - s["readings"].sum()
        score = s[list(names)].rank().corrwith((s["late_decisions"] / s["readings"].clip(lower=1)).rank())
        cause[site] = None if frac[site] <= 0.01 else names[score.fillna(0).idxmax()]
    utc = edge["local_hour"] - edge["utc_offset_h"]
    worst = edge.groupby(utc)["late_decisions"].sum().idxmax()
    return {"late_fraction": frac, "cause": cause, "lost": lost, "worst_hour": worst}
