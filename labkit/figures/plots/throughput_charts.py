"""Altair charts that evaluate protocols: throughput over time, and latency against throughput."""

import math
from collections.abc import Mapping, Sequence
from typing import Any

from labkit.figures.display import nothing_yet
from labkit.figures.plots.chart_parts import chart_title, instead
from labkit.figures.plots.measurement import (
    LATENCY_MIN_MS,
    Interval,
    has_ended,
    measured_interval,
    requests_of,
    returned_ms,
    waited_ms,
)
from labkit.figures.plots.time_charts import over_time, percentile
from labkit.figures.vega import LINES, chart_of, enable, finished, tooltip


def throughput(source: Any, *, start_ms: float = 0, end_ms: float | None = None, bin_ms: float = 100) -> Any:
    """Plot successful operations per second over time, for a run or a dictionary of named runs.
    The measured interval is that of `throughput_latency`. It is divided into whole bins from `start_ms` on,
    and each point counts the successes with ``time < returned_ms <= time + bin_ms``.

    Faults are shaded. Pass runs if possible: a history does not record its faults, or when its run ended.
    """
    runs = dict(source) if isinstance(source, Mapping) else {"all": source}
    title = "Throughput over time"
    if notice := next(filter(None, map(nothing_yet, runs.values())), ""):
        return instead(title, notice)
    rows = []
    for name, run in runs.items():
        interval = _interval(run, start_ms, end_ms, f"the run {name!r}" if run is not source else "the run")
        times_ms = map(returned_ms, interval.successes(requests_of(run)))
        rows += [{**row, "side": str(name)} for row in interval.rates(times_ms, bin_ms)]
    window = Interval(float(start_ms), float(end_ms or math.inf))
    return over_time(
        rows,
        "per_second",
        "operations per second",
        runs,
        title,
        window,
        interpolate="step-after",
        bin_ms=bin_ms,
    )


def throughput_latency(
    runs: Mapping[str, Sequence[Any]],
    *,
    start_ms: float = 0,
    end_ms: float | None = None,
    quantiles: Sequence[float] = (0.5, 0.99),
) -> Any:
    """Plot latency against throughput for ``{"name": [run, ...]}``, with a point for each run.
    The measured interval is ``start_ms < returned_ms <= end``, where ``end`` is the earliest of `end_ms`, the
    end of the run, and the end of the last request if the whole workload has ended. Throughput is the number
    of successes in it per second, and latency is the nearest-rank `percentile` of their ``latency_ms``.
    A request that timed out or failed in the interval, or was pending at its end, is *overdue* if it had
    waited longer than each of those successes. It then joins the percentiles with the time that it had
    waited, and the run's points are hollow, because they are lower bounds.

    A name's points are joined in the given order. A run without a success is drawn at a throughput of 0.
    """
    alt = enable()
    if not isinstance(runs, Mapping) or not all(isinstance(one, Sequence) for one in runs.values()):
        raise TypeError('pass a list of runs for each name, as in throughput_latency({"chain": [run, run]})')
    every_run = [run for series in runs.values() for run in series]
    title = chart_title("Latency against throughput", *every_run)
    if notice := next(filter(None, map(nothing_yet, every_run)), "" if every_run else "There are no runs."):
        return instead(title, notice)

    rows = []
    for name, series in runs.items():
        for number, run in enumerate(series, 1):
            interval = _interval(run, start_ms, end_ms, f"run {number} of {name!r}")
            rows += [{"name": str(name), "run": number, **row} for row in _points(run, interval, quantiles)]

    by_name = {"field": "name", "type": "nominal", "title": None, "scale": {"domain": list(map(str, runs))}}
    ticks = alt.Axis(values=[step * 10**power for power in range(-3, 7) for step in (1, 2, 5)], format=",~f")
    points = chart_of(rows).encode(
        x=alt.X("per_second:Q", title="throughput (operations per second)"),
        y=alt.Y("latency_ms:Q", title="latency (ms, log scale)", scale=alt.Scale(type="log"), axis=ticks),
        color=by_name,
        tooltip=tooltip(rows),
    )
    dashes = alt.StrokeDash("quantile:N", title=None, legend=LINES)
    lines = points.mark_line().encode(strokeDash=dashes, order="run:Q")
    points = points.encode(shape=by_name)
    hollow = points.mark_point(size=60, opacity=1, fill="white").transform_filter("datum.overdue")
    solid = points.mark_point(size=60, opacity=1, filled=True).transform_filter("!datum.overdue")
    if any(row["overdue"] for row in rows):
        title += " (hollow: a lower bound, with overdue requests)"
    return finished(alt.layer(lines, solid, hollow), rows, title)


def _interval(run: Any, start_ms: float, end_ms: float | None, name: str) -> Interval:
    """Return the measured interval. Raise ValueError if it is empty."""
    interval = measured_interval(run, start_ms, end_ms)
    if interval.end_ms <= start_ms:
        raise ValueError(
            f"There is nothing to measure after start_ms={start_ms}: {name} or its workload ended at "
            f"{interval.end_ms:,.10g} ms. Lower start_ms, or use a longer run with more operations."
        )
    return interval


def _points(run: Any, interval: Interval, quantiles: Sequence[float]) -> list[dict[str, Any]]:
    """Return a run's throughput and latency, in a row for each quantile."""
    requests = requests_of(run)
    latencies = [waited_ms(op) for op in interval.successes(requests)]
    slowest_ms = max(latencies, default=0)
    not_ended_before = [op for op in requests if not has_ended(op) or returned_ms(op) > interval.start_ms]
    overdue = [ms for op in not_ended_before if (ms := waited_ms(op, interval.end_ms)) > slowest_ms]
    if not latencies and not overdue:
        raise ValueError(f"A run has no request in {interval}. Choose an interval in which it is under load.")
    return [
        {
            "per_second": len(latencies) * 1000 / (interval.end_ms - interval.start_ms),
            "quantile": f"p{100 * quantile:g}",
            "latency_ms": max(percentile(latencies + overdue, 100 * quantile), LATENCY_MIN_MS),
            "overdue": len(overdue),
        }
        for quantile in quantiles
    ]
