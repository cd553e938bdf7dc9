"""Altair charts of availability, latency and staleness over time, with the faults shaded.

`source` is a run, or its history of client operations::

    availability(run, bin_ms=200, sides={"c1": "majority", "c2": "minority"})
"""

import math
import statistics
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Any

from labkit.figures.diagrams.fault_intervals import faults_of
from labkit.figures.display import nothing_yet
from labkit.figures.plots.chart_parts import chart_title, instead, is_missing, number_of, rows_of
from labkit.figures.plots.measurement import (
    Interval,
    checked_bin,
    has_ended,
    measured_interval,
    requested_ms,
    requests_of,
    returned_ms,
    waited_ms,
)
from labkit.figures.theme import BAND, FAINT, INK, NODE_COLOURS, assign_label_rows
from labkit.figures.vega import LINES, WIDTH, Record, chart_of, enable, finished, tooltip
from labkit.nodes.plain_data.plain_text import counted

Sides = Mapping[str, str] | None
"""The name of each client's side of a partition."""
ALL_TIME = Interval(0, math.inf)


def availability(source: Any, *, bin_ms: float = 100, within_ms: float = 1_000, sides: Sides = None) -> Any:
    """Plot the fraction of requests that succeed within `within_ms`, averaged over clients, for each bin.

    A slower success counts as a failure, and ``within_ms=math.inf`` means no deadline. A request counts in
    the interval in which it ends, and in each interval that it spends entirely waiting. A request that is in
    flight at the end counts only if it has already missed the deadline.

    Each client has the same weight, or a blocked client would vanish among the many requests of a fast one.
    An interval without requests has no point. Pass the run if possible: a history does not record its faults,
    or how long its last requests waited.

    Faults are shaded. `sides` maps each client to its side of a partition, and each side gets its own line.
    """
    rates: dict[tuple[int, str], list[float]] = {}
    for (index, client), successes in _successes_by_bin_and_client(source, bin_ms, within_ms).items():
        rates.setdefault((index, _side_of(client, sides)), []).append(statistics.fmean(successes))
    rows = _binned_rows(
        {key: statistics.fmean(clients) for key, clients in rates.items()}, "answered", bin_ms
    )
    deadline = "no deadline" if within_ms == math.inf else f"a deadline of {within_ms:,.10g} ms"
    title = f"Availability over time, with {deadline}"
    label = "availability (mean of clients)"
    return over_time(
        rows, "answered", label, {"": source}, title, y_max=1, interpolate="step-after", bin_ms=bin_ms
    )


def latency(
    source: Any, *, bin_ms: float = 100, quantiles: Sequence[float] = (0.5, 0.99), sides: Sides = None
) -> Any:
    """Plot latency quantiles of successful operations by request time. A bin without one is a gap.

    Latency includes the time that a request waited for its client. The title counts the other requests.

    Faults are shaded. `sides` maps each client to its side of a partition, and each side gets its own lines.
    """
    bin_ms, requests = checked_bin(bin_ms), requests_of(source)
    groups: dict[tuple[int, str], list[float]] = {}
    for op in requests:
        latencies = groups.setdefault((int(requested_ms(op) // bin_ms), _side_of(op.client, sides)), [])
        latencies += [waited_ms(op)] if op.outcome == "ok" else []
    values = {
        (index, _line_name(side, quantile)): percentile(latencies, 100 * quantile) if latencies else None
        for (index, side), latencies in groups.items()
        for quantile in quantiles
    }
    title = "Latency over time"
    if unsuccessful := sum(has_ended(op) and op.outcome != "ok" for op in requests):
        title += f", without {counted(unsuccessful, 'unsuccessful request')}"
    if pending := sum(not has_ended(op) for op in requests):
        title += f" ({pending:,} still pending at the end)"
    rows = _binned_rows(values, "latency_ms", bin_ms)
    return over_time(rows, "latency_ms", "latency (ms)", {"": source}, title)


def operations_over_time(source: Any, title: str) -> Any:
    """Draw a row with each client's operations, and below them a row for each fault."""
    alt = enable()
    end_ms = measured_interval(source).end_ms
    outcomes = {"ok": "succeeded", "fail": "failed", "info": "outcome unknown"}
    rows = [
        {
            "row": op.client,
            "from": requested_ms(op),
            "to": requested_ms(op) + waited_ms(op, end_ms),
            "kind": outcomes[op.outcome] if has_ended(op) else "in flight at the end",
        }
        for op in sorted(requests_of(source), key=lambda op: op.client)
    ]
    for span in sorted(_fault_spans({"": source}, ALL_TIME), key=lambda span: "|" in span["fault"]):
        for fault in span["fault"].split(", "):
            rows.append({"row": fault, "from": span["from"], "to": span["to"], "kind": "fault"})

    kinds = [*outcomes.values(), "in flight at the end", "fault"]
    orange, blue, green, *_ = NODE_COLOURS
    scale = alt.Scale(domain=kinds, range=[green, orange, blue, FAINT, INK])
    bars = chart_of(rows).mark_bar(minBandSize=1, height=10)
    bars = bars.encode(
        x=alt.X("from:Q", title="time (ms)", scale=alt.Scale(nice=False)),
        x2="to:Q",
        y=alt.Y("row:N", title=None, sort=list(dict.fromkeys(row["row"] for row in rows))),
        color=alt.Color("kind:N", title=None, scale=scale),
        tooltip=tooltip(rows),
    )
    subtitle = "a | b is a partition, and a ✗ b a link that is cut in one direction"
    chart = finished(bars, rows, title)
    return chart.properties(title=alt.Title(title, subtitle=subtitle), height=alt.Step(16))


def staleness(records: Any, source: Any = None, *, title: str = "Staleness over time") -> Any:
    """Plot the staleness of each read as a point over time.

    Each record contains ``time_ms``, ``staleness_ms`` (0 for a fresh read) and optionally ``side``.
    `records` may also be the result of ``labkit.consistency.staleness(run)``.
    """
    if hasattr(records, "history") or hasattr(records, "operations"):
        raise TypeError("measure the reads first: charts.staleness(labkit.consistency.staleness(run), run)")
    if isinstance(records, list) and all(hasattr(record, "read") for record in records):
        records = [{"time_ms": (one.read.invoked_us or 0) / 1000, "staleness_ms": one.ms} for one in records]
    rows = [
        {"side": "all", **row, **{name: number_of(row, name) for name in ("time_ms", "staleness_ms")}}
        for row in rows_of(records)
    ]
    runs = {} if source is None else {"": source}
    return over_time(rows, "staleness_ms", "staleness (ms)", runs, title, interpolate=None)


def _binned_rows(values: Mapping[tuple[int, str], float | None], y: str, bin_ms: float) -> list[Record]:
    """Return a row for each value by (bin index, line). An empty bin gets None, which breaks the line."""
    last = {side: index for index, side in sorted(values)}
    gaps = {(index + 1, side): None for index, side in values if index < last[side]}
    return [
        {"time_ms": index * float(bin_ms), y: value, "side": side}
        for (index, side), value in sorted({**gaps, **values}.items())
    ]


def _side_of(client: str, sides: Sides) -> str:
    return sides.get(client, "") if sides else "all"


def _successes_by_bin_and_client(
    source: Any, bin_ms: float, within_ms: float
) -> dict[tuple[int, str], list[bool]]:
    """Return whether each request counts as a success, by (index of a bin, client)."""
    if not within_ms >= 0:
        raise ValueError(f"within_ms must be zero or more, not {within_ms}")
    bin_ms, end_ms = checked_bin(bin_ms), measured_interval(source).end_ms
    final_bin = max(0, math.ceil(end_ms / bin_ms) - 1)  # it may be partial
    successes: dict[tuple[int, str], list[bool]] = {}
    for op in requests_of(source):
        is_late = waited_ms(op, end_ms) > within_ms
        if not has_ended(op) and not is_late:
            continue
        last_bin = min(int(returned_ms(op) // bin_ms), final_bin) if has_ended(op) else final_bin
        for index in (*range(math.ceil(requested_ms(op) / bin_ms), last_bin), last_bin):
            successes.setdefault((index, op.client), []).append(op.outcome == "ok" and not is_late)
    return successes


def percentile(values: Iterable[float], percent: float) -> float:
    """Return the nearest-rank percentile: the smallest value that `percent`% of the values do not exceed.

    Missing values (None and NaN) are skipped, as in pandas. Raises ValueError if there are no others, or if
    `percent` is not between 0 and 100.
    """
    ordered = sorted(value for value in values if not is_missing(value))
    if not ordered:
        raise ValueError("a percentile needs at least one value")
    if not 0 <= percent <= 100:
        raise ValueError(f"percent must be between 0 and 100, not {percent}")
    rank = math.ceil(round(percent * len(ordered) / 100, 9))  # ignore floating-point error
    return ordered[max(rank, 1) - 1]


def _line_name(side: str, quantile: float) -> str:
    return f"p{100 * quantile:g}" if side == "all" else f"{side}, p{100 * quantile:g}"


def over_time(
    rows: Sequence[Record],
    y: str,
    label: str,
    runs: Mapping[str, Any],
    title: str,
    window: Interval = ALL_TIME,
    *,
    y_max: float | None = None,
    interpolate: str | None = "linear",
    bin_ms: float = 0,
) -> Any:
    """Plot `y` for each side, over the faults of `runs`. Without `interpolate`, draw only points.

    With `bin_ms`, a line continues to the end of its last bin.
    """
    alt = enable()
    if notice := next(filter(None, map(nothing_yet, runs.values())), ""):  # an unwritten exercise
        return instead(title, notice)
    title = chart_title(title, *runs.values())
    if all(row[y] is None for row in rows):  # an empty legend would hang the browser
        return instead(title, "Nothing to draw: no operation succeeded.")

    spans = _fault_spans(runs, window)
    times_ms = [row["time_ms"] for row in rows if row["time_ms"] is not None]
    times_ms += [measured_interval(run, *window).end_ms for run in runs.values()]
    times_ms += [span[edge] for span in spans for edge in ("from", "to")]
    domain = [min(times_ms), max(times_ms)]

    side = {"field": "side", "type": "nominal", "title": None}
    if interpolate:
        marks = chart_of(rows).mark_line(point=True, interpolate=interpolate)
        marks = marks.encode(color={**side, "legend": LINES}, strokeDash={**side, "legend": LINES})
    else:
        marks = chart_of(rows).mark_point(filled=True).encode(color=side, shape=side)
    marks = marks.encode(
        x=alt.X("time_ms:Q", title="time (ms)", scale=alt.Scale(domain=domain, nice=False, zero=False)),
        y=alt.Y(f"{y}:Q", title=label, scale=alt.Scale(domain=[0, y_max]) if y_max else alt.Scale(zero=True)),
        tooltip=tooltip(rows),
    )

    fault_layers, labels_height = _fault_layers(spans, ms_per_pixel=(domain[1] - domain[0] or 1) / WIDTH)
    line_ends = []
    if bin_ms:
        last_bins = chart_of(_last_bins(rows, y, bin_ms, end_ms=domain[1])).mark_rule(
            strokeWidth=2, aria=False
        )
        encoding = {name: marks.encoding[name] for name in ("x", "y", "color", "strokeDash")}
        line_ends = [last_bins.encode(**encoding, x2="end_ms:Q")]
    chart = finished(alt.layer(*fault_layers, *line_ends, marks), rows, title)
    return chart.properties(title=alt.Title(title, offset=16 + labels_height))


def _last_bins(rows: Sequence[Record], y: str, bin_ms: float, end_ms: float) -> list[Record]:
    """Return the rows at which a line ends or is interrupted, each with the end of its bin."""
    last_bins: list[Record] = []
    for side in dict.fromkeys(row["side"] for row in rows):
        line = [row for row in rows if row["side"] == side]
        for row, following in pairwise([*line, {y: None}]):
            if row[y] is not None and following[y] is None:
                last_bins.append({"end_ms": min(row["time_ms"] + bin_ms, end_ms), **row})
    return last_bins


def _fault_spans(runs: Mapping[str, Any], window: Interval) -> list[dict[str, Any]]:
    """Return the faults within `window`. A fault that only some of the runs have is labelled with them."""
    names_by_fault: dict[tuple[float, float, str], list[str]] = {}
    for name, run in runs.items():
        for fault in faults_of(run):
            end_ms = measured_interval(run).end_ms if fault.end_us is None else fault.end_us / 1000
            start_ms, end_ms = max(fault.start_us / 1000, window.start_ms), min(end_ms, window.end_ms)
            if start_ms <= end_ms:
                names_by_fault.setdefault((start_ms, end_ms, fault.text), []).append(str(name))
    return [
        {
            "from": start,
            "to": end,
            "fault": text if len(names) == len(runs) else f"{', '.join(names)}: {text}",
        }
        for (start, end, text), names in sorted(names_by_fault.items())
    ]


def _fault_layers(spans: list[dict[str, Any]], ms_per_pixel: float) -> tuple[list[Any], int]:
    """Return the layers that shade and label the faults, and the extra height that the labels need."""
    alt = enable()
    if not spans:
        return [], 0

    # Labels that would overlap move up. "up" is a vertical offset in pixels, so it is zero or negative.
    label_rows = assign_label_rows((span["from"] / ms_per_pixel, span["fault"]) for span in spans)
    line_height = 12
    for span, row in zip(spans, label_rows, strict=True):
        span["up"] = -line_height * row

    base = chart_of(spans)
    bands = base.mark_rect(color=BAND, opacity=0.8).encode(x="from:Q", x2="to:Q")
    labels = base.mark_text(align="left", baseline="bottom", fontSize=11, color=INK, dy=alt.expr("datum.up"))
    labels = labels.encode(x="from:Q", y=alt.value(-2), text="fault:N")
    return [bands, labels], line_height * max(label_rows)
