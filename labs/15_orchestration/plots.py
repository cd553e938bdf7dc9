"""The charts of lab 15."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from demos import DAY_MS, goodput, states, updated
from given import Pod, count_ready

from labkit import Simulation
from labkit.figures import (
    BAND,
    FAINT,
    INK,
    LINES,
    NODE_COLOURS,
    WIDTH,
    chart_of,
    enable,
    finished,
    instead,
    tooltip,
)

Points = Sequence[tuple[float, float]]
Spans = Sequence[tuple[float, float, str]]
"""Intervals of the x axis to shade, each with a label."""


def steps(series: Mapping[str, Points], x: str, y: str, title: str, spans: Spans = ()) -> Any:
    """Draw named series of (x, y) points as step lines."""
    alt = enable()
    rows = [{"series": name, x: at, y: value} for name, points in series.items() for at, value in points]
    if not rows:
        return instead(title, "Nothing to draw yet.")
    look = {"title": None, "legend": LINES, "scale": alt.Scale(domain=list(series))}
    top = max(value for points in series.values() for _, value in points)
    lines = chart_of(rows).mark_line(interpolate="step-after")
    lines = lines.encode(
        x=alt.X(f"{x}:Q", title=x, scale=alt.Scale(nice=False, zero=False)),
        y=alt.Y(
            f"{y}:Q", scale=alt.Scale(domain=[0, top * 1.1], nice=False), axis=alt.Axis(tickMinStep=1.0001)
        ),
        color=alt.Color("series:N", **look),
        strokeDash=alt.StrokeDash("series:N", **look),
    )
    faults = chart_of([{"from": start, "to": end, "fault": label} for start, end, label in spans])
    bands = faults.mark_rect(color=BAND, opacity=0.8).encode(x=alt.X("from:Q", title=x), x2="to:Q")
    labels = faults.mark_text(align="left", baseline="bottom", fontSize=11, color=INK)
    labels = labels.encode(x=alt.X("from:Q", title=x), y=alt.value(-2), text="fault:N")
    return finished(alt.layer(*([bands, labels] if spans else []), lines), rows, title)


def week(run: Simulation, title: str) -> Any:
    """Draw the desired and the ready replicas during the three incidents."""
    end = run.now_ms / DAY_MS
    ready = [(time_ms / DAY_MS, count_ready(state.pods)) for time_ms, state in states(run)]
    series: dict[str, Points] = {
        "ready": [*ready, (end, ready[-1][1] if ready else 0)],
        "desired": [(0, 3), (end, 3)],
    }
    spans = [(1, 1.35, "Mon: machine fails"), (2, 2.35, "Tue: crash"), (3, 3.35, "Wed: stale read")]
    return steps(series, "day", "replicas", title, spans)


def rollout(run: Any, title: str, spans: Spans = (), *, show_limits: bool = True) -> Any:
    """Draw the pods of a simulation or cluster over time, with the limits of its rollout."""
    saved = [(time_ms / 1000, state) for time_ms, state in states(run)]
    saved = [(time_s - 0.4, state) for time_s, state in saved[:1]] + saved
    saved += [(time_s + 0.4, state) for time_s, state in saved[-1:]]
    series = {
        "ready": [(time_s, count_ready(state.pods)) for time_s, state in saved],
        "all pods": [(time_s, len(state.pods)) for time_s, state in saved],
        "ready v2": [(time_s, updated(state.pods)) for time_s, state in saved],
    }
    chart = steps(series, "time (s)", "pods", title, spans)
    if not saved or not show_limits:
        return chart
    alt, desired = enable(), saved[-1][1].desired
    limits = chart_of(
        [{"pods": getattr(desired, name), "limit": name} for name in ("min_available", "max_pods")]
    )
    rules = limits.mark_rule(color=INK, strokeDash=[1, 3]).encode(y="pods:Q")
    labels = limits.mark_text(align="left", dx=4, fontSize=11, color=INK)
    chart.layer += [rules, labels.encode(x=alt.value(WIDTH), y="pods:Q", text="limit:N")]
    return chart


def placement(placements: Mapping[str, Sequence[Pod]]) -> Any:
    """Draw one column of pods per machine, for each placement."""
    alt = enable()
    rows = [
        {"scheduler": name, "machine": pod.machine, "service": pod.service, "CPU": pod.cpu, "pod": pod.name}
        for name, pods in placements.items()
        for pod in pods
    ]
    machines = alt.X(
        "machine:N", scale=alt.Scale(domain=["m1", "m2", "m3", "m4"]), axis=alt.Axis(labelAngle=0)
    )
    base = chart_of(rows).encode(x=machines, detail="pod:N", order="pod:N")
    bars = base.mark_bar(stroke="white").encode(
        y=alt.Y("CPU:Q", stack="zero"), color=alt.Color("service:N", legend=None)
    )
    names = base.mark_text(dy=22, fontSize=11, color=INK).encode(
        y=alt.Y("CPU:Q", stack="zero"), text="service:N"
    )
    chart = (
        alt.layer(bars, names).properties(width=280, height=180).facet(alt.Column("scheduler:N", title=None))
    )
    return finished(chart, rows, "Pod placement (m1 and m3 are in the east zone, m2 and m4 in the west)")


def scaling(loads: Sequence[int], counts: Mapping[str, Sequence[int]]) -> Any:
    """Draw the load and the capacity that each autoscaler provides, sampled every 15 s."""
    values = {"load": loads} | {name: [100 * count for count in chosen] for name, chosen in counts.items()}
    series = {name: [(place / 4, value) for place, value in enumerate(line)] for name, line in values.items()}
    return steps(series, "time (min)", "requests per second", "Load, and the target capacity of the replicas")


def goodputs(runs: Mapping[str, Simulation], fault: tuple[float, float, str]) -> Any:
    """Draw the goodput of each run, and shade the fault."""
    series = {name: goodput(run) for name, run in runs.items()}
    return steps(series, "time (s)", "successful requests per second", "Goodput", [fault])


def timeline(coordinator: Mapping[str, Any], title: str, until_ms: float = 0) -> Any:
    """Draw one row per worker and one bar per attempt, given the coordinator's observed state."""
    alt, attempts = enable(), coordinator.get("attempts", ())
    if not attempts:
        return instead(title, "Nothing to draw yet: no task has been assigned.")
    last_ms = coordinator["finished_ms"] or max(
        until_ms, *(end or one.started_ms for one, end, _ in attempts)
    )
    first_ms = min(attempt.started_ms for attempt, _, _ in attempts)
    span_ms = max(until_ms, last_ms - first_ms)
    rows = [
        {
            "worker": attempt.worker,
            "task": attempt.kind[0].upper() + attempt.task.partition("-")[2],
            "start": round(attempt.started_ms - first_ms),
            "end": round((last_ms if end_ms is None else end_ms) - first_ms),
            "outcome": outcome,
        }
        for attempt, end_ms, outcome in attempts
    ]
    colours = alt.Scale(
        domain=["committed", "lost", "discarded", "running"],
        range=[NODE_COLOURS[1], NODE_COLOURS[0], FAINT, BAND],
    )
    time = alt.X("start:Q", title="time (ms)", scale=alt.Scale(domain=[0, span_ms], nice=False))
    base = chart_of(rows).encode(x=time, y=alt.Y("worker:N", title=None), tooltip=tooltip(rows))
    bars = base.mark_bar(stroke="white").encode(
        x2="end:Q", color=alt.Color("outcome:N", scale=colours, title=None)
    )
    names = base.mark_text(align="left", dx=2, fontSize=10, color=INK).encode(text="task:N")
    names = names.transform_filter(f"datum.end - datum.start > {span_ms / 30}")
    return finished(alt.layer(bars, names), rows, title, width=WIDTH, height=alt.Step(28))
