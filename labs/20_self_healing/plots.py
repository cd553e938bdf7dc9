"""Charts and diagrams for lab 20."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from given_b_chunks import ChunkData, CloneChunk, Heartbeat
from given_b_retries import SERVER_CAPACITY, SLOWDOWN_END_S, SLOWDOWN_START_S, RetryResult
from given_c_scaling import REPLICA_CAPACITY, STEPS_PER_DAY
from given_c_tuner import DAYS
from given_month import DAILY_BUDGET_S, Cost

from labkit import spacetime
from labkit.figures import BAND, INK, LINES, enable, finished
from labkit.testing import Event, scripted

Points = Sequence[tuple[float, float]]


def lines(
    series: Mapping[str, Points],
    x: str,
    y: str,
    title: str,
    *,
    limit: float | None = None,
    steps: bool = False,
    log: bool = False,
    x_axis: Mapping[str, Any] | None = None,
) -> Any:
    """Draw one line for each named list of (x, y) points, and a dotted rule at y = `limit`."""
    alt = enable()
    rows = [{x: at, y: value, "series": name} for name, points in series.items() for at, value in points]
    look = {"title": None, "legend": {**LINES, "labelLimit": 250}, "scale": {"domain": list(series)}}
    chart = alt.Chart({"values": rows}).mark_line(interpolate="step-after" if steps else "linear")
    logarithmic = {
        "scale": {"type": "log", "nice": False, "padding": 12},
        "axis": {"values": [digit * 10**power for power in range(4) for digit in (1, 2, 5)]},
    }
    layers = [
        chart.encode(
            x=alt.X(f"{x}:Q", scale={"zero": False, "nice": False}, axis=dict(x_axis or {})),
            y=alt.Y(f"{y}:Q", **(logarithmic if log else {})),
            color=alt.Color("series:N", **look),
            strokeDash=alt.StrokeDash("series:N", **look),
        )
    ]
    if limit is not None:
        rule = alt.Chart({"values": [{y: limit}]}).mark_rule(strokeDash=[2, 3], color=INK)
        layers.append(rule.encode(y=f"{y}:Q"))
    return finished(alt.layer(*layers), rows, title)


def traffic_chart(week: Any) -> Any:
    """Draw a week of `service_metrics` at 15-minute resolution, and mark the start of each incident."""
    alt, start = enable(), int(week["minute"].min())
    points = [((row.minute - start) / 1440, row.requests, row.incident) for row in week.itertuples()]
    x, y = "days since the start of Monday", "requests per 5 min"
    rows = [{x: day, y: count} for day, count, _ in points[::3]]
    starts = [
        {x: day, y: count, "incident": kind}
        for (day, count, kind), (_, _, previous) in zip(points[1:], points, strict=False)
        if kind != "none" and previous == "none"
    ]
    axes = {"x": alt.X(f"{x}:Q", axis={"tickMinStep": 1}), "y": f"{y}:Q"}
    marks = alt.Chart({"values": starts}).encode(**axes)
    chart = alt.layer(
        alt.Chart({"values": rows}).mark_line(strokeWidth=1).encode(**axes),
        marks.mark_point(color=INK, size=70),
        marks.mark_text(color=INK, align="right", dx=-6, dy=10).encode(text="incident:N"),
    )
    return finished(chart, starts, "One week of traffic, with its incidents")


def repair_diagram() -> Any:
    """Draw one re-replication, from a script."""
    messages: list[tuple[int, str, str, Any]] = [
        (0, "s2", "m", Heartbeat(((7, 0),))),
        (10, "m", "s2", CloneChunk(7, "s4", 1)),
        (15, "s2", "s4", ChunkData(7, 1)),
        (30, "s4", "m", Heartbeat(((7, 1),))),
    ]
    return spacetime(
        scripted(("m", "s2", "s4"), messages), title="Re-replicating chunk 7", notes=_repair_note
    )


def _repair_note(event: Event) -> str | None:
    match event.kind, event.data:
        case "send", CloneChunk(chunk):
            return f"chunk {chunk} has\ntoo few replicas"
        case "deliver", ChunkData():
            return "stored, but\nnot yet counted"
        case "deliver", Heartbeat() if event.peer == "s4":
            return "counts the\nnew replica"
    return None


def storm_chart(result: RetryResult, title: str) -> Any:
    """Draw the offered load, the goodput and the capacity of a run, with its slowdown shaded."""
    starts = range(0, max(result.requests), 2)
    counts = {"offered load, including retries": result.attempts, "goodput": result.successes}
    series = {name: [(s, (count[s] + count[s + 1]) / 2) for s in starts] for name, count in counts.items()}
    start, end, full = SLOWDOWN_START_S, SLOWDOWN_END_S, SERVER_CAPACITY
    phases = ((0, start, full), (start, end, full / 2), (end, starts[-1], full))
    series["capacity"] = [(second, rate) for first, last, rate in phases for second in (first, last)]
    alt, chart = enable(), lines(series, "time (s)", "requests per second", title)
    span = alt.Chart({"values": [{"time (s)": start, "end": end}]}).encode(
        alt.X("time (s):Q", title="time (s)")
    )
    shade = span.mark_rect(color=BAND, opacity=0.7).encode(x2="end:Q")
    label = span.mark_text(text="slowdown", align="left", dx=3, color=INK).encode(y=alt.value(-7))
    return alt.layer(shade, label, chart.properties(title="")).properties(
        title=title, description=chart.description
    )


def scaling_chart(loads: Sequence[float], replicas: Sequence[int]) -> Any:
    """Draw the load and the capacity from Tuesday to Thursday of the second week."""
    steps = range(8 * STEPS_PER_DAY, 11 * STEPS_PER_DAY, 2)
    series: dict[str, Points] = {
        "load": [(s / STEPS_PER_DAY - 8, loads[s]) for s in steps],
        "capacity": [(s / STEPS_PER_DAY - 8, REPLICA_CAPACITY * replicas[s]) for s in steps],
    }
    label = "['Tuesday', 'Wednesday', 'Thursday'][floor(datum.value)] + ' noon'"
    axis = {"values": [0.5, 1.5, 2.5], "labelExpr": label}
    return lines(series, "second week", "requests per second", "Scaling on the forecast alone", x_axis=axis)


def budget_chart(costs: Sequence[Cost]) -> Any:
    """Draw the error budget consumed up to each day, with and without the controllers."""
    series: dict[str, list[tuple[float, float]]] = {
        "static baseline (lower bound)": [],
        "your controllers": [],
    }
    for day in range(DAYS + 1):
        so_far = [cost for cost in costs if cost.day <= day]
        totals = sum(cost.static_s for cost in so_far), sum(cost.controlled_s for cost in so_far)
        for points, seconds in zip(series.values(), totals, strict=True):
            points.append((day, 100 * seconds / (DAYS * DAILY_BUDGET_S)))
    return lines(series, "day", "budget consumed (%)", "The month's error budget", limit=100, steps=True)


def print_costs(costs: Sequence[Cost], by: str) -> None:
    """Print the seconds of outage for each value of the field `by`, and in total."""
    groups: dict[str, list[Cost]] = {}
    for cost in costs:
        groups.setdefault(getattr(cost, by), []).append(cost)
    print(f"{'seconds of outage':28}{'static':>8}{'yours':>8}")
    for name, group in {**groups, "total": list(costs)}.items():
        static, own = sum(cost.static_s for cost in group), sum(cost.controlled_s for cost in group)
        print(f"{name:28}{static:8.1f}{own:8.1f}")
    print("A retry storm is cut off after 100 s of simulation, and a failed election after 30 s.")
