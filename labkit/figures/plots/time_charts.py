"""Altair charts of availability, latency and staleness over time, with the faults shaded.

`source` is a run, or its history of client operations::

    availability(run, bin_ms=200, sides={"c1": "majority", "c2": "minority"})
"""

from __future__ import annotations

import math
import statistics
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from labkit.figures.diagrams.fault_intervals import faults_of
from labkit.figures.display import nothing_yet
from labkit.figures.plots.chart_parts import chart_title, instead, operations_of, rows_of
from labkit.figures.theme import BAND, INK, assign_label_rows
from labkit.figures.vega import LINES, WIDTH, Record, chart_of, enable, finished, tooltip
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain_text import counted

Sides = Mapping[str, str] | None
"""The name of each client's side of a partition."""


def availability(source: Any, *, bin_ms: float = 100, within_ms: float = 1_000, sides: Sides = None) -> Any:
    """Plot the fraction of requests that succeed within `within_ms`, for each interval of `bin_ms`.

    A slower success counts as a failure, and ``within_ms=math.inf`` means no deadline. A request counts in
    the interval in which it ends, and in each interval that it spends entirely waiting. A request that is in
    flight at the end counts only if it has already missed the deadline.

    Each client has the same weight, or a blocked client would vanish among the many requests of a fast one.
    An interval without requests has no point. Pass the run if possible: a history does not record its faults,
    or how long its last requests waited.

    Faults are shaded. `sides` maps each client to its side of a partition, and each side gets its own line.
    """
    rates: dict[tuple[float, str], list[float]] = {}
    for (start, client), successes in _successes_by_time_bin_and_client(source, bin_ms, within_ms).items():
        rates.setdefault((start, _side_of(client, sides)), []).append(statistics.fmean(successes))
    rows = [
        {"time_ms": start, "answered": statistics.fmean(clients), "side": side}
        for (start, side), clients in sorted(rates.items())
    ]
    deadline = "no deadline" if within_ms == math.inf else f"a deadline of {within_ms:,.10g} ms"
    title = f"Availability over time, with {deadline}"
    return _over_time(rows, "answered", "availability", source, title, y_max=1, interpolate="step-after")


def latency(
    source: Any, *, bin_ms: float = 100, quantiles: Sequence[float] = (0.5, 0.99), sides: Sides = None
) -> Any:
    """Plot latency quantiles of successful operations by invocation time.

    Faults are shaded. `sides` maps each client to its side of a partition, and each side gets its own lines.
    """
    rows = []
    for (start, side), group in _by_time_bin_and_side(source, bin_ms, sides):
        latencies = [_latency_ms(op) for op in group if op.outcome == "ok"]
        if not latencies:
            continue
        for quantile in quantiles:
            percent = 100 * quantile
            latency_ms = percentile(latencies, percent)
            rows.append(
                {"time_ms": start, "latency_ms": latency_ms, "side": _line_name(side, f"p{percent:g}")}
            )
    omitted = sum(op.outcome != "ok" for op in operations_of(source))
    title = "Latency over time"
    if omitted:
        title += f", without {counted(omitted, 'unsuccessful request')}"
    return _over_time(rows, "latency_ms", "latency (ms)", source, title)


def staleness(records: Any, source: Any = None, *, title: str = "Staleness over time") -> Any:
    """Plot staleness over time.

    Each record contains ``time_ms``, ``staleness_ms`` (0 for a fresh read) and optionally ``side``.
    `records` may also be the result of ``labkit.consistency.staleness(run)``.
    """
    if hasattr(records, "history") or hasattr(records, "operations"):
        raise TypeError("measure the reads first: charts.staleness(labkit.consistency.staleness(run), run)")
    if isinstance(records, list) and all(hasattr(record, "read") for record in records):
        records = [{"time_ms": (one.read.invoked_us or 0) / 1000, "staleness_ms": one.ms} for one in records]
    rows = [{"side": "all", **row} for row in rows_of(records)]
    return _over_time(rows, "staleness_ms", "staleness (ms)", source, title)


def _by_time_bin_and_side(
    source: Any, bin_ms: float, sides: Sides
) -> list[tuple[tuple[float, str], list[Operation]]]:
    """Group operations by (start of their time bin in ms, side), and return the groups sorted."""
    groups: dict[tuple[float, str], list[Operation]] = {}
    for op in operations_of(source):
        start = (op.invoked_us or 0) / 1000 // bin_ms * bin_ms
        groups.setdefault((start, _side_of(op.client, sides)), []).append(op)
    return sorted(groups.items())


def _side_of(client: str, sides: Sides) -> str:
    return sides.get(client, "") if sides else "all"


def _successes_by_time_bin_and_client(
    source: Any, bin_ms: float, within_ms: float
) -> dict[tuple[float, str], list[bool]]:
    """Return whether each request counts as a success, by (start of a time bin in ms, client)."""
    if not bin_ms > 0:
        raise ValueError(f"bin_ms must be positive, not {bin_ms}")
    if not within_ms >= 0:
        raise ValueError(f"within_ms must be zero or more, not {within_ms}")
    run_end_ms = _end_ms(source)
    successes: dict[tuple[float, str], list[bool]] = {}
    for op in operations_of(source):
        has_ended = op.returned_us is not None or op.returned is not None
        start_ms = (op.invoked_us or 0) / 1000
        end_ms = (op.returned_us or 0) / 1000 if has_ended else run_end_ms
        waited_ms = _latency_ms(op) if has_ended else end_ms - start_ms
        is_late = waited_ms > within_ms
        if not has_ended and not is_late:
            continue

        is_success = op.outcome == "ok" and not is_late
        last_bin = math.floor(end_ms / bin_ms)
        for waiting_bin in range(math.ceil(start_ms / bin_ms), last_bin):
            successes.setdefault((waiting_bin * bin_ms, op.client), []).append(is_success)
        if has_ended:
            successes.setdefault((last_bin * bin_ms, op.client), []).append(is_success)
    return successes


def _end_ms(source: Any) -> float:
    """Return a simulation's current time. For a cluster or a history, return the latest recorded time."""
    times_us = [getattr(source, "now_us", None)]
    times_us += [event.time_us for event in getattr(source, "trace", ())]
    times_us += [op.returned_us or op.invoked_us for op in operations_of(source)]
    return max(time_us or 0 for time_us in times_us) / 1000


def _latency_ms(op: Operation) -> float:
    return ((op.returned_us or 0) - (op.invoked_us or 0)) / 1000


def percentile(values: Iterable[float], percent: float) -> float:
    """Return the nearest-rank percentile: the smallest value that `percent`% of the values do not exceed.

    Raises ValueError if there are no values, or if `percent` is not between 0 and 100.
    """
    ordered = sorted(values)
    if not ordered:
        raise ValueError("a percentile needs at least one value")
    if not 0 <= percent <= 100:
        raise ValueError(f"percent must be between 0 and 100, not {percent}")
    rank = math.ceil(round(percent * len(ordered) / 100, 9))  # ignore floating-point error
    return ordered[max(rank, 1) - 1]


def _line_name(side: str, quantile: str) -> str:
    return quantile if side == "all" else f"{side}, {quantile}"


def _over_time(
    rows: Sequence[Record],
    y: str,
    label: str,
    source: Any,
    title: str,
    *,
    y_max: float | None = None,
    interpolate: str = "linear",
) -> Any:
    """Plot the field `y` with a line per side, over the faults of `source`."""
    alt = enable()
    if notice := nothing_yet(source):  # an unwritten exercise stopped the run
        return instead(title, notice)
    title = chart_title(title, source)
    if not rows:  # an empty legend would hang the browser
        return instead(title, "Nothing to draw: no operation succeeded.")

    scale = alt.Scale(domain=[0, y_max]) if y_max else alt.Scale(zero=True)
    marks = chart_of(rows).mark_line(point=True, interpolate=interpolate)
    lines = marks.encode(
        x=alt.X("time_ms:Q", title="time (ms)", scale=alt.Scale(zero=False)),
        y=alt.Y(f"{y}:Q", title=label, scale=scale),
        tooltip=tooltip(rows),
        color=alt.Color("side:N", title=None, legend=LINES),
        strokeDash=alt.StrokeDash("side:N", title=None, legend=LINES),
    )

    fault_layers, labels_height = _fault_layers(source, max(row["time_ms"] for row in rows))
    chart = finished(alt.layer(*fault_layers, lines), rows, title)
    return chart.properties(title=alt.Title(title, offset=16 + labels_height))


def _fault_layers(source: Any, last_ms: float) -> tuple[list[Any], int]:
    """Return the layers that shade and label the faults, and the extra height that the labels need."""
    alt = enable()
    faults = faults_of(source) if source is not None else []
    if not faults:
        return [], 0

    spans: list[dict[str, Any]] = []
    for fault in faults:
        end_us = fault.end_us or last_ms * 1000
        spans.append({"from": fault.start_us / 1000, "to": end_us / 1000, "fault": fault.text})

    # Labels that would overlap move up. "up" is a vertical offset in pixels, so it is zero or negative.
    ms_per_pixel = max(last_ms, *(span["to"] for span in spans)) / WIDTH
    label_rows = assign_label_rows((span["from"] / ms_per_pixel, span["fault"]) for span in spans)
    line_height = 12
    for span, row in zip(spans, label_rows, strict=True):
        span["up"] = -line_height * row

    base = chart_of(spans)
    bands = base.mark_rect(color=BAND, opacity=0.8).encode(x="from:Q", x2="to:Q")
    labels = base.mark_text(align="left", baseline="bottom", fontSize=11, color=INK, dy=alt.expr("datum.up"))
    labels = labels.encode(x="from:Q", y=alt.value(-2), text="fault:N")
    return [bands, labels], line_height * max(label_rows)
