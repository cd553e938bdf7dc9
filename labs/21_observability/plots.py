"""Charts for lab 21. Each function takes a small DataFrame, and returns an Altair chart."""

from __future__ import annotations

from typing import Any

import numpy as np
import pandas as pd
import triage

from labkit.figures import FAINT, INK, NODE_COLOURS, VIOLATION, chart_of, enable, finished

alt = enable()


def _chart(table: pd.DataFrame) -> Any:
    return chart_of(table.to_dict("records"))


def titled(chart: Any, table: pd.DataFrame, title: str, **size: int) -> Any:
    """Give `chart` its title, and the first rows of `table` as its text alternative."""
    return finished(chart, table.to_dict("records"), title, **size)


def lines(table: pd.DataFrame, y: str, title: str) -> Any:
    """Draw a line for each column, against the table's named index."""
    x = table.index.name
    long = table.reset_index().melt(x, var_name="series", value_name="value")
    chart = (
        _chart(long)
        .mark_line()
        .encode(
            x=alt.X(f"{x}:Q", scale=alt.Scale(nice=False)),
            y=alt.Y("value:Q", title=y),
            color=alt.Color("series:N", title=None),
            strokeDash=alt.StrokeDash("series:N", title=None),
        )
    )
    return titled(chart, table.reset_index(), title)


def success_rates(result: dict[str, Any]) -> Any:
    """Draw the success rates in a result of `fault_tolerance`."""
    table = pd.Series(result["success_rate"], name="rate").rename_axis("down").reset_index()
    base = _chart(table).encode(
        x=alt.X("down:O", title="nodes down", axis=alt.Axis(labelAngle=0)),
        y=alt.Y("rate:Q", title="success rate", axis=alt.Axis(format="%")),
    )
    labels = base.mark_text(dy=-7, color=INK).encode(text=alt.Text("rate:Q", format=".2%"))
    return titled(base.mark_bar() + labels, table, "Success rate by number of nodes down", width=320)


def late_heat_map(edge: pd.DataFrame) -> Any:
    """Draw the fraction of late decisions by site and local hour of the day."""
    sums = edge.assign(hour=edge["local_hour"] % 24).groupby(["site", "hour"]).sum()
    table = (sums["late_decisions"] / sums["readings"]).rename("late").reset_index()
    chart = (
        _chart(table)
        .mark_rect()
        .encode(
            x=alt.X("hour:O", title="local hour of the day", axis=alt.Axis(labelAngle=0)),
            y="site:N",
            color=alt.Color("late:Q", scale=alt.Scale(scheme="blues"), legend=alt.Legend(format=".0%")),
        )
    )
    return titled(chart, table, "Late decisions by site and hour", width=540, height=220)


def leadership(nodes: pd.DataFrame, interval_s: int, unit: str = "day") -> Any:
    """Draw a mark wherever a node's election counter changed, over bars for the time that it led."""
    unit_s = {"day": 86_400, "second": 1}[unit]
    rows = nodes.sort_values(["node", "time_s"]).assign(start=lambda table: table["time_s"] / unit_s)
    led = rows[rows["leader_s"] > 0]
    spell = (led.groupby("node")["time_s"].diff() != interval_s).cumsum()
    bars = led.groupby(spell).agg(node=("node", "first"), start=("start", "min"), end=("start", "max"))
    bars["end"] += interval_s / unit_s
    changes = rows.loc[rows.groupby("node")["elections_total"].diff().fillna(0) != 0, ["node", "start"]]
    changes["start"] += interval_s / unit_s / 2
    place = {"x": alt.X("start:Q", title=unit), "y": alt.Y("node:N", title=None)}
    spells = _chart(bars).mark_bar(height=10).encode(x2="end:Q", **place)
    ticks = _chart(changes).mark_tick(color=INK, size=22, thickness=1).encode(**place)
    title = "Leaders (bars), and changes of the election counter (ticks)"
    return titled(spells + ticks, bars, title, width=540, height=30 * nodes["node"].nunique())


def intervals(results: pd.DataFrame, title: str) -> Any:
    """Draw the result of `demos.backtest`: each prediction interval, and the actual downtime."""
    table = results.assign(outcome=results["covered"].map({True: "inside", False: "outside"}))
    base = _chart(table).encode(x=alt.X("month:Q", title="generated month"))
    bars = base.mark_rule(color=FAINT, strokeWidth=3, opacity=0.5)
    bars = bars.encode(y=alt.Y("low:Q", title="downtime (minutes)"), y2="high:Q")
    outcomes = ["inside", "outside"]
    dots = base.mark_point(filled=True, opacity=1).encode(
        y="actual:Q",
        color=alt.Color("outcome:N", title=None, scale={"domain": outcomes, "range": [FAINT, VIOLATION]}),
        shape=alt.Shape("outcome:N", title=None, scale={"domain": outcomes}),
    )
    return titled(bars + dots, results, f"{title}: {results['covered'].mean():.0%} coverage")


def accounts(accesses: pd.DataFrame, incidents: pd.DataFrame) -> Any:
    """Draw each account's total failures and mean locations, labelled from the incident list."""
    table = accesses.groupby("account").agg({"failures": "sum", "distinct_locations": "mean"}).reset_index()
    kinds = table["account"].astype(str).map(incidents.set_index("location")["type"])
    table["truth"] = "harmless anomaly"
    table.loc[kinds.isna(), "truth"] = "ordinary"
    table.loc[kinds.isin(["stolen_credentials", "password_guessing", "replay"]), "truth"] = "attacked"
    chart = (
        _chart(table)
        .mark_point(size=70)
        .encode(
            x=alt.X("failures:Q", title="failures in six weeks"),
            y=alt.Y("distinct_locations:Q", title="mean locations per day", scale=alt.Scale(zero=False)),
            color=alt.Color("truth:N", title=None),
            shape=alt.Shape("truth:N", title=None),
        )
    )
    return titled(
        chart, table, f"{len(table)} accounts, of which {(table['truth'] == 'attacked').sum()} are attacked"
    )


def episodes(labelled: pd.DataFrame) -> Any:
    """Draw the strength and the duration of each attack and each roaming episode, by symptom."""
    situations = ["overt attack", "stealthy attack", "roaming"]
    groups = labelled[labelled["situation"].isin(situations)].groupby(["account", "situation"])
    means = groups[[column for column, _ in triage.SYMPTOMS.values()]].mean()
    table = pd.DataFrame({"symptom": means.idxmax(axis=1), "count": means.max(axis=1), "days": groups.size()})
    table = table.reset_index()
    colours = {"domain": situations, "range": [INK, VIOLATION, NODE_COLOURS[1]]}
    panels = [
        _chart(table[table["symptom"] == column])
        .mark_point(size=35)
        .encode(
            x=alt.X("count:Q", title=f"{column} per day"),
            y=alt.Y("days:Q", title="duration (days)", scale={"domain": [0, 11]}),
            color=alt.Color("situation:N", title=None, scale=colours),
            shape=alt.Shape("situation:N", title=None, scale={"domain": situations}),
        )
        .properties(width=138, height=170)
        for column in means
    ]
    return titled(alt.hconcat(*panels), table, "Attacks and roaming, one point per account")


def precision_and_recall(own: triage.Score) -> Any:
    """Draw your detector among the best threshold rules."""
    names = {triage.best_for(operator): operator for operator in triage.MISS_COSTS}
    scores = [("yours", own), *((names.get(one, ""), one) for one in triage.benchmarks())]
    table = pd.DataFrame([{"name": name, "recall": s.recall, "precision": s.precision} for name, s in scores])
    look = {"scale": {"domain": [0, 1], "padding": 22, "nice": False}, "axis": {"format": "%"}}
    axes = alt.X("recall:Q", **look), alt.Y("precision:Q", **look)
    yours, rules = _chart(table[:1]).encode(*axes), _chart(table[1:]).encode(*axes)
    chart = alt.layer(
        rules.mark_line(color=FAINT, point={"color": FAINT}),
        rules.mark_text(dx=6, dy=-11, color=INK).encode(text="name:N"),
        yours.mark_point(shape="diamond", color=VIOLATION, size=140, filled=True, opacity=1),
        yours.mark_text(dy=15, color=INK).encode(text="name:N"),
    )
    return titled(chart, table, "Precision against recall, with each operator's best rule", height=260)


def _curve_with_peak(capacity: pd.DataFrame, peak: float) -> pd.DataFrame:
    """Return the USL curve that is closest to the saturated hours, among those that peak at `peak`."""
    saturated = capacity[capacity["dropped"] > 0]

    def shape(size: Any, contention: float) -> Any:
        return size / (1 + (contention + (1 - contention) / peak**2 * size) * (size - 1))

    def single(contention: float) -> Any:
        return np.log(saturated["succeeded"] / shape(saturated["servers"], contention))

    contention = min((step / 500 for step in range(250)), key=lambda value: single(value).var())
    sizes = np.arange(1, capacity["servers"].max() + 1)
    limits = np.exp(single(contention).mean()) * shape(sizes, contention)
    return pd.DataFrame({"servers": sizes, "succeeded": limits.round()})


def throughput(capacity: pd.DataFrame, best_servers: float | None = None) -> Any:
    """Draw throughput against cluster size, and the USL curve that peaks at `best_servers`."""
    table = capacity[["servers", "succeeded"]].assign(
        hours=(capacity["dropped"] > 0).map({True: "saturated", False: "not saturated"})
    )
    chart = (
        _chart(table)
        .mark_point(size=25)
        .encode(
            x=alt.X("servers:Q", title="servers"),
            y=alt.Y("succeeded:Q", title="throughput (requests per hour)"),
            color=alt.Color("hours:N", title=None),
            shape=alt.Shape("hours:N", title=None),
        )
    )
    if best_servers is not None:
        rule = _chart(pd.DataFrame({"servers": [float(best_servers)]})).mark_rule(
            color=INK, strokeDash=[4, 4]
        )
        chart += rule.encode(x="servers:Q")
        if best_servers >= 1:
            curve = _chart(_curve_with_peak(capacity, best_servers)).mark_line(color=INK, strokeWidth=1)
            chart += curve.encode(x="servers:Q", y="succeeded:Q")
    return titled(chart, table, "Throughput by cluster size, one point per hour")
