"""Wrong answers for lab 21a, each with its misconception and the check that rejects it."""

from grading.authoring.answers import answer


@answer(
    "21.1", misconception="counts only rows with up = 0 as down", rejected_by="missing_rows_count_as_down"
)
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = requests["time_s"].map(nodes.groupby("time_s").size() - up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="counts every row as a running node", rejected_by="missing_rows_count_as_down")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s").size()
    down = nodes["node"].nunique() - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="skips intervals without node rows", rejected_by="missing_rows_count_as_down")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = nodes["node"].nunique() - requests["time_s"].map(up)
    groups = requests.groupby(down)
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer(
    "21.1",
    misconception="takes the most nodes ever up as the cluster size",
    rejected_by="missing_rows_count_as_down",
)
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = up.max() - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="averages the success rates of rows", rejected_by="rates_are_over_requests")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = nodes["node"].nunique() - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = (requests["succeeded"] / requests["requests"]).groupby(down.astype(int)).mean()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="averages the p99 values", rejected_by="rates_are_over_requests")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = nodes["node"].nunique() - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].mean().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="requires more than 99%", rejected_by="tolerated_failures")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = nodes["node"].nunique() - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate <= 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="looks past the first failing count", rejected_by="tolerated_failures")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = nodes["node"].nunique() - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            continue
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="answers from theory instead of data", rejected_by="tolerated_failures")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = nodes["node"].nunique() - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = max(count, nodes["node"].nunique() // 2)
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="assumes three nodes", rejected_by="tolerance_in_generated_months")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = 3 - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.1", misconception="assumes at most five nodes", rejected_by="tolerance_in_held_out_months")
def fault_tolerance(nodes, requests):
    up = nodes.groupby("time_s")["up"].sum()
    down = min(5, nodes["node"].nunique()) - requests["time_s"].map(up).fillna(0)
    groups = requests.groupby(down.astype(int))
    rates = groups["succeeded"].sum() / groups["requests"].sum()
    tolerated = 0
    for count, rate in rates.items():
        if rate < 0.99:
            break
        tolerated = count
    return {
        "success_rate": rates.to_dict(),
        "p99_bound_ms": groups["p99_ms"].max().to_dict(),
        "tolerated": tolerated,
    }


@answer("21.2", misconception="fits one cost to all writes", rejected_by="mix_shift_is_no_change")
def replication_health(nodes):
    day = nodes["time_s"] // DAY_S
    writes = (nodes["small_writes"] + nodes["large_writes"]).to_frame()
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
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer("21.2", misconception="reports the first expensive day", rejected_by="one_bad_day_is_no_change")
def replication_health(nodes):
    day = nodes["time_s"] // DAY_S
    writes = nodes[["small_writes", "large_writes"]]
    early = day < day.min() + 4
    costs = np.linalg.lstsq(writes[early], nodes["messages"][early])[0]
    expected = (writes @ costs).groupby(day).sum()
    is_high = nodes["messages"].groupby(day).sum() / expected > 1.1
    change_day = None
    if is_high.any():
        change_day = int(is_high.idxmax())

    keys = ["time_s", "applied_index"]
    peers = nodes.groupby(keys)["node"].transform("size")
    votes = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    most = nodes.assign(votes=votes).groupby(keys)["votes"].transform("max")
    outvoted = (2 * most > peers) & (votes < most)
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer("21.2", misconception="reports the worst day of every month", rejected_by="one_bad_day_is_no_change")
def replication_health(nodes):
    day = nodes["time_s"] // DAY_S
    writes = nodes[["small_writes", "large_writes"]]
    early = day < day.min() + 4
    costs = np.linalg.lstsq(writes[early], nodes["messages"][early])[0]
    expected = (writes @ costs).groupby(day).sum()
    change_day = (nodes["messages"].groupby(day).sum() / expected).idxmax()

    keys = ["time_s", "applied_index"]
    peers = nodes.groupby(keys)["node"].transform("size")
    votes = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    most = nodes.assign(votes=votes).groupby(keys)["votes"].transform("max")
    outvoted = (2 * most > peers) & (votes < most)
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer("21.2", misconception="misses a rise of exactly 20%", rejected_by="cost_increase_is_found")
def replication_health(nodes):
    day = nodes["time_s"] // DAY_S
    writes = nodes[["small_writes", "large_writes"]]
    early = day < day.min() + 4
    costs = np.linalg.lstsq(writes[early], nodes["messages"][early])[0]
    expected = (writes @ costs).groupby(day).sum()
    is_high = nodes["messages"].groupby(day).sum() / expected > 1.22
    change_day = None
    if is_high.iloc[-1]:
        change_day = int(is_high.index[~is_high].max()) + 1

    keys = ["time_s", "applied_index"]
    peers = nodes.groupby(keys)["node"].transform("size")
    votes = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    most = nodes.assign(votes=votes).groupby(keys)["votes"].transform("max")
    outvoted = (2 * most > peers) & (votes < most)
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer(
    "21.2", misconception="treats a lagging replica as diverged", rejected_by="divergence_needs_equal_index"
)
def replication_health(nodes):
    day = nodes["time_s"] // DAY_S
    writes = nodes[["small_writes", "large_writes"]]
    early = day < day.min() + 4
    costs = np.linalg.lstsq(writes[early], nodes["messages"][early])[0]
    expected = (writes @ costs).groupby(day).sum()
    is_high = nodes["messages"].groupby(day).sum() / expected > 1.1
    change_day = None
    if is_high.iloc[-1]:
        change_day = int(is_high.index[~is_high].max()) + 1

    keys = ["time_s"]
    peers = nodes.groupby(keys)["node"].transform("size")
    votes = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    most = nodes.assign(votes=votes).groupby(keys)["votes"].transform("max")
    outvoted = (2 * most > peers) & (votes < most)
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer(
    "21.2", misconception="reports every node in a disagreement", rejected_by="divergence_needs_equal_index"
)
def replication_health(nodes):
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
    outvoted = most < peers
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer(
    "21.2", misconception="takes half of the nodes for a majority", rejected_by="divergence_needs_equal_index"
)
def replication_health(nodes):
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
    outvoted = (2 * most >= peers) & (votes < most)
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer(
    "21.2",
    misconception="looks for divergence only at the end",
    rejected_by="replication_in_generated_months",
)
def replication_health(nodes):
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
    outvoted = (2 * most > peers) & (votes < most) & (day == day.max())
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer("21.2", misconception="has no margin for noise", rejected_by="replication_in_held_out_months")
def replication_health(nodes):
    day = nodes["time_s"] // DAY_S
    writes = nodes[["small_writes", "large_writes"]]
    early = day < day.min() + 4
    costs = np.linalg.lstsq(writes[early], nodes["messages"][early])[0]
    expected = (writes @ costs).groupby(day).sum()
    is_high = nodes["messages"].groupby(day).sum() / expected > 1.0
    change_day = None
    if is_high.iloc[-1]:
        change_day = int(is_high.index[~is_high].max()) + 1

    keys = ["time_s", "applied_index"]
    peers = nodes.groupby(keys)["node"].transform("size")
    votes = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    most = nodes.assign(votes=votes).groupby(keys)["votes"].transform("max")
    outvoted = (2 * most > peers) & (votes < most)
    return {"change_day": change_day, "diverged": set(nodes["node"][outvoted])}


@answer("21.3", misconception="counts delayed readings as lost", rejected_by="delayed_is_not_lost")
def deadline_misses(edge):
    causes = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    result = {"late_fraction": {}, "cause": {}, "lost": {}}
    for site, rows in edge.groupby("site"):
        received = rows["readings"].sum()
        fraction = rows["late_decisions"].sum() / received
        result["late_fraction"][site] = fraction
        result["lost"][site] = (
            (rows.sort_values("local_hour")["last_sequence_number"].diff() - rows["readings"])
            .clip(lower=0)
            .sum()
        )
        result["cause"][site] = None
        if fraction > 0.01:
            correlations = rows[list(causes)].corrwith(rows["late_decisions"])
            result["cause"][site] = causes[correlations.idxmax()]
    utc_hour = edge["local_hour"] - edge["utc_offset_h"]
    late = edge["late_decisions"].groupby(utc_hour).sum()
    return result | {"worst_hour": late.idxmax()}


@answer("21.3", misconception="averages the hourly fractions", rejected_by="delayed_is_not_lost")
def deadline_misses(edge):
    causes = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    result = {"late_fraction": {}, "cause": {}, "lost": {}}
    for site, rows in edge.groupby("site"):
        received = rows["readings"].sum()
        fraction = (rows["late_decisions"] / rows["readings"]).mean()
        result["late_fraction"][site] = fraction
        result["lost"][site] = rows["last_sequence_number"].max() - received
        result["cause"][site] = None
        if fraction > 0.01:
            correlations = rows[list(causes)].corrwith(rows["late_decisions"])
            result["cause"][site] = causes[correlations.idxmax()]
    utc_hour = edge["local_hour"] - edge["utc_offset_h"]
    late = edge["late_decisions"].groupby(utc_hour).sum()
    return result | {"worst_hour": late.idxmax()}


@answer(
    "21.3",
    misconception="blames the metric with the largest values",
    rejected_by="cause_is_relative_to_the_site",
)
def deadline_misses(edge):
    causes = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    result = {"late_fraction": {}, "cause": {}, "lost": {}}
    for site, rows in edge.groupby("site"):
        received = rows["readings"].sum()
        fraction = rows["late_decisions"].sum() / received
        result["late_fraction"][site] = fraction
        result["lost"][site] = rows["last_sequence_number"].max() - received
        result["cause"][site] = None
        if fraction > 0.01:
            correlations = rows[list(causes)].mean()
            result["cause"][site] = causes[correlations.idxmax()]
    utc_hour = edge["local_hour"] - edge["utc_offset_h"]
    late = edge["late_decisions"].groupby(utc_hour).sum()
    return result | {"worst_hour": late.idxmax()}


@answer("21.3", misconception="names a cause at exactly 1%", rejected_by="cause_is_relative_to_the_site")
def deadline_misses(edge):
    causes = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    result = {"late_fraction": {}, "cause": {}, "lost": {}}
    for site, rows in edge.groupby("site"):
        received = rows["readings"].sum()
        fraction = rows["late_decisions"].sum() / received
        result["late_fraction"][site] = fraction
        result["lost"][site] = rows["last_sequence_number"].max() - received
        result["cause"][site] = None
        if fraction >= 0.01:
            correlations = rows[list(causes)].corrwith(rows["late_decisions"])
            result["cause"][site] = causes[correlations.idxmax()]
    utc_hour = edge["local_hour"] - edge["utc_offset_h"]
    late = edge["late_decisions"].groupby(utc_hour).sum()
    return result | {"worst_hour": late.idxmax()}


@answer("21.3", misconception="treats local time as UTC", rejected_by="hours_are_in_utc")
def deadline_misses(edge):
    causes = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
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
    utc_hour = edge["local_hour"]
    late = edge["late_decisions"].groupby(utc_hour).sum()
    return result | {"worst_hour": late.idxmax()}


@answer("21.3", misconception="uses one offset per site", rejected_by="hours_are_in_utc")
def deadline_misses(edge):
    causes = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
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
    utc_hour = edge["local_hour"] - edge.groupby("site")["utc_offset_h"].transform("max")
    late = edge["late_decisions"].groupby(utc_hour).sum()
    return result | {"worst_hour": late.idxmax()}


@answer(
    "21.3",
    misconception="drops the repeated hour as a duplicate",
    rejected_by="deadlines_in_generated_months",
)
def deadline_misses(edge):
    causes = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    result = {"late_fraction": {}, "cause": {}, "lost": {}}
    for site, rows in edge.drop_duplicates(["site", "local_hour"]).groupby("site"):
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


@answer(
    "21.3",
    misconception="blames the metric with the largest spike",
    rejected_by="deadlines_in_held_out_months",
)
def deadline_misses(edge):
    causes = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    result = {"late_fraction": {}, "cause": {}, "lost": {}}
    for site, rows in edge.groupby("site"):
        received = rows["readings"].sum()
        fraction = rows["late_decisions"].sum() / received
        result["late_fraction"][site] = fraction
        result["lost"][site] = rows["last_sequence_number"].max() - received
        result["cause"][site] = None
        if fraction > 0.01:
            correlations = rows[list(causes)].max() / rows[list(causes)].median()
            result["cause"][site] = causes[correlations.idxmax()]
    utc_hour = edge["local_hour"] - edge["utc_offset_h"]
    late = edge["late_decisions"].groupby(utc_hour).sum()
    return result | {"worst_hour": late.idxmax()}


@answer("21.4", misconception="ignores counter resets", rejected_by="counter_resets")
def leader_churn(nodes, interval_s):
    rows = nodes.sort_values("time_s")
    step = rows.groupby("node")["elections_total"].diff().fillna(0)
    increase = step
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
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="loses the elections after a reset", rejected_by="counter_resets")
def leader_churn(nodes, interval_s):
    rows = nodes.sort_values("time_s")
    step = rows.groupby("node")["elections_total"].diff().fillna(0)
    increase = step.clip(lower=0)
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
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="counts the first value as an increase", rejected_by="counter_resets")
def leader_churn(nodes, interval_s):
    rows = nodes.sort_values("time_s")
    step = rows.groupby("node")["elections_total"].diff().fillna(rows["elections_total"])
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
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="reports a short burst as churn", rejected_by="churn_periods")
def leader_churn(nodes, interval_s):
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
    periods = [run for run in runs if run[1] - run[0] >= 2 * interval_s]
    leaderless_s = (interval_s - intervals["leader_s"].sum()).sum()
    trigger = intervals["config"].first()[periods[0][0]] if periods else None
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="assumes half-hour intervals", rejected_by="churn_periods")
def leader_churn(nodes, interval_s):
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
    periods = [run for run in runs if run[1] - run[0] >= 5400]
    leaderless_s = (interval_s - intervals["leader_s"].sum()).sum()
    trigger = intervals["config"].first()[periods[0][0]] if periods else None
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="continues a period across a gap", rejected_by="churn_periods")
def leader_churn(nodes, interval_s):
    rows = nodes.sort_values("time_s")
    step = rows.groupby("node")["elections_total"].diff().fillna(0)
    increase = step.where(step >= 0, rows["elections_total"])
    intervals = rows.assign(elections=increase).groupby("time_s")
    elections = intervals["elections"].sum()
    runs = []
    for start in elections.index[elections >= 2]:
        if runs and elections.index[elections.index < start].max() + interval_s == runs[-1][1]:
            runs[-1] = (runs[-1][0], start + interval_s)
        else:
            runs.append((start, start + interval_s))
    periods = [run for run in runs if run[1] - run[0] >= 3 * interval_s]
    leaderless_s = (interval_s - intervals["leader_s"].sum()).sum()
    trigger = intervals["config"].first()[periods[0][0]] if periods else None
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="counts only intervals with no leader at all", rejected_by="leaderless_time")
def leader_churn(nodes, interval_s):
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
    leaderless_s = interval_s * (intervals["leader_s"].sum() == 0).sum()
    trigger = intervals["config"].first()[periods[0][0]] if periods else None
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="counts only one leader per interval", rejected_by="leaderless_time")
def leader_churn(nodes, interval_s):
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
    leaderless_s = (interval_s - intervals["leader_s"].max()).sum()
    trigger = intervals["config"].first()[periods[0][0]] if periods else None
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="blames the latest period's configuration", rejected_by="churn_trigger")
def leader_churn(nodes, interval_s):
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
    trigger = intervals["config"].first()[periods[-1][0]] if periods else None
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="assumes that the rows are sorted", rejected_by="churn_in_generated_months")
def leader_churn(nodes, interval_s):
    rows = nodes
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
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.4", misconception="subtracts rows of different nodes", rejected_by="churn_in_held_out_months")
def leader_churn(nodes, interval_s):
    rows = nodes.sort_values("time_s")
    step = rows["elections_total"].diff().fillna(0)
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
    return {
        "elections": int(elections.sum()),
        "periods": periods,
        "leaderless_minutes": float(leaderless_s / 60),
        "trigger": trigger,
    }


@answer("21.1", misconception="caps the tolerance at a minority", rejected_by="tolerated_failures")
def fault_tolerance(nodes, requests):
    n = nodes["node"].nunique()
    up = nodes.groupby("time_s")["up"].sum()
    r = requests.assign(down=(n - requests["time_s"].map(up).fillna(0)).astype(int))
    g = r.groupby("down")
    rate = g["succeeded"].sum() / g["requests"].sum()
    tolerated = 0
    for k, v in rate.items():
        if v < 0.99:
            break
        tolerated = k
    return {
        "success_rate": rate,
        "p99_bound_ms": g["p99_ms"].max(),
        "tolerated": min(tolerated, (n - 1) // 2),
    }


@answer(
    "21.2",
    misconception="ignores the hashes of nodes that are down",
    rejected_by="divergence_needs_equal_index",
)
def replication_health(nodes):
    t = nodes.groupby("time_s")[["small_writes", "large_writes", "messages"]].sum()
    t = t[t["messages"] > 0]
    day = t.index // DAY_S
    writes = t[["small_writes", "large_writes"]].to_numpy(float)
    y = t["messages"].to_numpy(float)
    first = day < day.min() + 4
    w = np.linalg.lstsq(writes[first], y[first], rcond=None)[0]
    ratio = pd.Series(y / (writes @ w)).groupby(np.asarray(day)).median()
    high = ratio > 1.1
    change = None
    if high.iloc[-1]:
        change = int(high.index[~high].max()) + 1
    nodes = nodes[nodes["up"] == 1]
    keys = ["time_s", "applied_index"]
    size = nodes.groupby(keys)["node"].transform("size")
    same = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    top = nodes.assign(s=same).groupby(keys)["s"].transform("max")
    bad = (2 * top > size) & (same < top)
    return {"change_day": change, "diverged": set(nodes["node"][bad])}


@answer(
    "21.3", misconception="compares absolute differences of metrics", rejected_by="noise_is_not_the_cause"
)
def deadline_misses(edge):
    names = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    frac, cause, lost = {}, {}, {}
    for site, s in edge.groupby("site"):
        frac[site] = s["late_decisions"].sum() / s["readings"].sum()
        lost[site] = s["last_sequence_number"].max() - s["readings"].sum()
        late = s["late_decisions"] > 0.05 * s["readings"]
        score = s[late][list(names)].median() - s[~late][list(names)].median()
        cause[site] = None if frac[site] <= 0.01 else names[score.fillna(0).idxmax()]
    utc = edge["local_hour"] - edge["utc_offset_h"]
    worst = edge.groupby(utc)["late_decisions"].sum().idxmax()
    return {"late_fraction": frac, "cause": cause, "lost": lost, "worst_hour": worst}


@answer(
    "21.3", misconception="takes the sequence number of the last local hour", rejected_by="hours_are_in_utc"
)
def deadline_misses(edge):
    names = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    frac, cause, lost = {}, {}, {}
    for site, s in edge.groupby("site"):
        frac[site] = s["late_decisions"].sum() / s["readings"].sum()
        lost[site] = s.loc[s["local_hour"].idxmax(), "last_sequence_number"] - s["readings"].sum()
        late = s["late_decisions"] > 0.05 * s["readings"]
        score = s[late][list(names)].median() / s[~late][list(names)].median()
        cause[site] = None if frac[site] <= 0.01 else names[score.fillna(0).idxmax()]
    utc = edge["local_hour"] - edge["utc_offset_h"]
    worst = edge.groupby(utc)["late_decisions"].sum().idxmax()
    return {"late_fraction": frac, "cause": cause, "lost": lost, "worst_hour": worst}


@answer("21.4", misconception="takes the smallest config of the period", rejected_by="random_elections")
def leader_churn(nodes, interval_s):
    t = nodes.sort_values("time_s").reset_index(drop=True)
    d = t.groupby("node")["elections_total"].diff()
    e = d.where(~(d < 0), t["elections_total"]).fillna(0)
    per = e.groupby(t["time_s"]).sum()
    runs = []
    for time in per.index[per >= 2]:
        if runs and runs[-1][1] == time:
            runs[-1][1] = time + interval_s
        else:
            runs.append([time, time + interval_s])
    periods = [(a, b) for a, b in runs if b - a >= 3 * interval_s]
    leaderless = (len(per) * interval_s - t["leader_s"].sum()) / 60
    trigger = t[t["time_s"].between(periods[0][0], periods[0][1] - 1)]["config"].min() if periods else None
    return {"elections": per.sum(), "periods": periods, "leaderless_minutes": leaderless, "trigger": trigger}


@answer(
    "21.3", misconception="lets one spike dominate a ratio of means", rejected_by="noise_is_not_the_cause"
)
def deadline_misses(edge):
    names = {"link_latency_ms": "link", "cpu_percent": "load", "queue_length": "gateway"}
    frac, cause, lost = {}, {}, {}
    for site, s in edge.groupby("site"):
        frac[site] = s["late_decisions"].sum() / s["readings"].sum()
        lost[site] = s["last_sequence_number"].max() - s["readings"].sum()
        late = s["late_decisions"] > 0.05 * s["readings"]
        score = s[late][list(names)].mean() / s[~late][list(names)].mean()
        cause[site] = None if frac[site] <= 0.01 else names[score.fillna(0).idxmax()]
    utc = edge["local_hour"] - edge["utc_offset_h"]
    worst = edge.groupby(utc)["late_decisions"].sum().idxmax()
    return {"late_fraction": frac, "cause": cause, "lost": lost, "worst_hour": worst}


@answer(
    "21.1",
    misconception="returns one less than the first key with a low rate",
    rejected_by="tolerance_in_generated_months",
)
def fault_tolerance(nodes, requests):
    n = nodes["node"].nunique()
    up = nodes.groupby("time_s")["up"].sum()
    r = requests.assign(down=(n - requests["time_s"].map(up).fillna(0)).astype(int))
    g = r.groupby("down")
    rate = g["succeeded"].sum() / g["requests"].sum()
    tolerated = 0
    for k, v in rate.items():
        if v < 0.99:
            tolerated = max(0, k - 1)
            break
        tolerated = k
    return {"success_rate": rate, "p99_bound_ms": g["p99_ms"].max(), "tolerated": tolerated}


@answer(
    "21.2",
    misconception="pools the hashes of an index over all intervals",
    rejected_by="divergence_needs_equal_index",
)
def replication_health(nodes):
    t = nodes.groupby("time_s")[["small_writes", "large_writes", "messages"]].sum()
    t = t[t["messages"] > 0]
    day = t.index // DAY_S
    x, y = t[["small_writes", "large_writes"]].to_numpy(float), t["messages"].to_numpy(float)
    costs = np.linalg.lstsq(x[day < 4], y[day < 4])[0]
    level = pd.Series(y / (x @ costs)).groupby(np.asarray(day)).median()
    change = None
    if level.iloc[-4:].median() > 1.1:
        change = int(level.index[level < 1.1].max()) + 1
    keys = ["applied_index"]
    peers = nodes.groupby(keys)["node"].transform("size")
    same = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    top = nodes.assign(same=same).groupby(keys)["same"].transform("max")
    bad = (2 * top > peers) & (same < top)
    return {"change_day": change, "diverged": set(nodes["node"][bad])}


@answer("21.2", misconception="fits the baseline to the first week", rejected_by="cost_increase_is_found")
def replication_health(nodes):
    t = nodes.groupby("time_s")[["small_writes", "large_writes", "messages"]].sum()
    t = t[t["messages"] > 0]
    day = t.index // DAY_S
    x, y = t[["small_writes", "large_writes"]].to_numpy(float), t["messages"].to_numpy(float)
    costs = np.linalg.lstsq(x[day < 7], y[day < 7])[0]
    level = pd.Series(y / (x @ costs)).groupby(np.asarray(day)).median()
    change = None
    if level.iloc[-4:].median() > 1.1:
        change = int(level.index[level < 1.1].max()) + 1
    keys = ["time_s", "applied_index"]
    peers = nodes.groupby(keys)["node"].transform("size")
    same = nodes.groupby([*keys, "state_hash"])["node"].transform("size")
    top = nodes.assign(same=same).groupby(keys)["same"].transform("max")
    bad = (2 * top > peers) & (same < top)
    return {"change_day": change, "diverged": set(nodes["node"][bad])}
