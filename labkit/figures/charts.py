"""Altair charts for the labs' measurements, such as availability, latency and staleness.

Each chart function takes `records` (dicts or a pandas DataFrame) or a `source` (a run or its history of
client operations), and returns an ordinary Altair chart::

    sweep([{"nodes": 3, "ms": 12}, {"nodes": 5, "ms": 19}], x="nodes", y="ms", title="Commit latency")

They share one pattern. ``enable()`` imports and returns Altair with labkit's theme, which also suits your own
charts. ``instead`` returns a message if there is nothing to plot. Otherwise, ``chart_of`` starts a chart, and
``finished`` adds its title and text alternative. In a field, ":Q", ":O" and ":N" are Altair's codes for
quantitative, ordinal and nominal data.
"""

from __future__ import annotations

import math
import statistics
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from labkit.figures.display import nothing_yet
from labkit.figures.history import faults_of
from labkit.figures.theme import BAND, CHARACTER_WIDTH, INK, NODE_COLOURS, stacked
from labkit.figures.vega import HEIGHT, LINES, WIDTH, Record, chart_of, enable, finished, tooltip
from labkit.nodes.formatting import cut
from labkit.nodes.history import History, Operation
from labkit.nodes.message import canonical, encode

__all__ = [
    "LINES",
    "Sides",
    "Views",
    "availability",
    "enable",
    "finished",
    "instead",
    "latency",
    "log_table",
    "message_counts",
    "pacelc",
    "percentile",
    "quorum_grid",
    "staleness",
    "sweep",
]

Sides = Mapping[str, str] | None
"""The name of each client's side of a partition."""
Views = Mapping[str, Mapping[str, Any]]
"""The attributes of each node, as ``observe`` returns them."""


# -- client-side measurements -----------------------------------------------------------------


def availability(
    source: Any, *, bin_ms: float = 100, within_ms: float = math.inf, sides: Sides = None
) -> Any:
    """Plot the fraction of operations that succeed within `within_ms`, by invocation time.

    Faults are shaded. `sides` maps each client to its side of a partition, and each side gets its own line.
    """
    rows = [
        {"time_ms": start, "answered": _success_rate(group, within_ms), "side": side}
        for (start, side), group in _by_time_bin_and_side(source, bin_ms, sides)
    ]
    return _over_time(rows, "answered", "availability", source, "Availability over time", top=1)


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
    return _over_time(rows, "latency_ms", "latency (ms)", source, "Latency over time")


def staleness(records: Any, source: Any = None, *, title: str = "Staleness over time") -> Any:
    """Plot staleness over time.

    Each record contains ``time_ms``, ``staleness_ms`` (0 for a fresh read) and optionally ``side``.
    """
    rows = [{"side": "all", **row} for row in _rows(records)]
    return _over_time(rows, "staleness_ms", "staleness (ms)", source, title)


def _over_time(
    rows: Sequence[Record], y: str, label: str, source: Any, title: str, top: float | None = None
) -> Any:
    """Plot the field `y` with a line per side, over the faults of `source`.

    With `top`, the y axis ends at that value, and the lines are drawn as steps.
    """
    alt = enable()
    if notice := nothing_yet(source):
        return instead(title, notice)
    if not rows:  # an empty legend would hang the browser
        return instead(title, "Nothing to draw: no operation succeeded.")

    scale = alt.Scale(domain=[0, top]) if top else alt.Scale(zero=True)
    marks = chart_of(rows).mark_line(point=True, interpolate="step-after" if top else "linear")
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
    label_rows = stacked((span["from"] / ms_per_pixel, span["fault"]) for span in spans)
    line_height = 12
    for span, row in zip(spans, label_rows, strict=True):
        span["up"] = -line_height * row

    base = chart_of(spans)
    bands = base.mark_rect(color=BAND, opacity=0.8).encode(x="from:Q", x2="to:Q")
    labels = base.mark_text(align="left", baseline="bottom", fontSize=11, color=INK, dy=alt.expr("datum.up"))
    labels = labels.encode(x="from:Q", y=alt.value(-2), text="fault:N")
    return [bands, labels], line_height * max(label_rows)


def instead(title: str, said: str, rows: Iterable[Record] = ({},)) -> Any:
    """Return a placeholder chart that shows the message `said`.

    If a filter will be applied to the chart, pass the data as `rows`. Otherwise, the filter hides the
    message.
    """
    alt = enable()
    message = chart_of(rows).mark_text(align="left", fontSize=12, color=INK)
    message = message.encode(x=alt.value(0), y=alt.value(8), text=alt.value(said), order="count()")
    frameless = {"strokeOpacity": 0}
    return message.properties(title=title, description=f"{title}\n{said}", height=20, view=frameless)


# -- trade-offs -------------------------------------------------------------------------------


def quorum_grid(records: Any, value: str, *, title: str) -> Any:
    """Plot a heat map of `value` by ``r`` and ``w``, outlining cells with R + W > N (``n``, default 3)."""
    alt = enable()
    rows = [{**row, "overlap": row["r"] + row["w"] > row.get("n", 3)} for row in _rows(records)]
    if _is_all_zero(rows, value):
        return instead(title, f"Nothing to draw yet: {value} is 0 everywhere.", rows)

    x = alt.X("w:O", title="W (write quorum size)", axis=alt.Axis(labelAngle=0))
    y = alt.Y("r:O", title="R (read quorum size)", sort="descending")
    base = chart_of(rows).encode(x=x, y=y, tooltip=tooltip(rows))

    colour = alt.Color(f"{value}:Q", scale=alt.Scale(scheme="blues"))
    middle = (max(row[value] for row in rows) + min(row[value] for row in rows)) / 2
    text_colour = alt.condition(f"datum['{value}'] > {middle}", alt.value("white"), alt.value(INK))
    cells = base.mark_rect(strokeWidth=3).encode(color=colour, stroke=_outline_if("overlap"))
    numbers = base.mark_text(fontSize=13).encode(
        text=alt.Text(f"{value}:Q", format=".3~g"), color=text_colour
    )
    return finished(alt.layer(cells, numbers), rows, f"{title} (outlined: R + W > N)", width=260, height=220)


def pacelc(records: Any, *, theory: Any = (), title: str = "Latency and availability") -> Any:
    """Plot each ``store`` as a point by ``latency_ms`` and ``availability``, coloured by ``consistency``.

    This is the PACELC trade-off: consistency costs availability during a partition, and latency otherwise.
    Each record in `theory` adds a vertical reference line at ``latency_ms``, labelled with its ``line``.
    """
    alt = enable()
    rows = _rows(records)
    theory_rows = _rows(theory)
    x = alt.X("latency_ms:Q", title="median latency without faults (ms)")
    y = alt.Y("availability:Q", title="availability during a partition", scale=alt.Scale(domain=[0, 1]))
    base = chart_of(rows).encode(x=x, y=y)
    points = base.mark_point(size=140, filled=True)
    points = points.encode(color="consistency:N", shape="consistency:N", tooltip=tooltip(rows))

    # Label each point on its side towards the middle. `base` shares these rows, so it sees the new field.
    for rank, row in enumerate(sorted(rows, key=lambda row: row["latency_ms"])):
        row["below"] = _label_offset(row["availability"], rank)
    middle = max((row["latency_ms"] for row in [*rows, *theory_rows]), default=0) / 2
    align = alt.expr(f"datum.latency_ms > {middle} ? 'right' : 'left'")
    style = {"align": align, "dy": alt.expr("datum.below"), "fontSize": 12}
    names = base.encode(text="store:N")
    halos = names.mark_text(**style, stroke="white", strokeWidth=5)  # these hide the lines behind labels
    labels = names.mark_text(**style, color=INK)

    return finished(alt.layer(*_reference_lines(theory_rows), points, halos, labels), rows, title)


def _label_offset(availability: float, rank: int) -> int:
    """Return how many pixels below its point a label goes. Neighbours alternate, and stay in the chart."""
    if availability > 0.9:
        offsets = (14, 28)
    elif availability < 0.1:
        offsets = (-14, -28)
    else:
        offsets = (14, -14)
    return offsets[rank % 2]


def _reference_lines(lines: Sequence[Record]) -> list[Any]:
    """Return the layers that draw and label a vertical line for each record."""
    if not lines:
        return []
    alt = enable()
    rules = chart_of(lines).mark_rule(strokeDash=[4, 4], color=INK).encode(x="latency_ms:Q")
    labels = chart_of(lines).mark_text(angle=270, align="left", baseline="bottom", dx=4, dy=-2, color=INK)
    return [rules, labels.encode(x="latency_ms:Q", y=alt.value(HEIGHT), text="line:N")]


def sweep(records: Any, x: str, y: str, *, by: str = "", theory: Any = (), title: str) -> Any:
    """Plot the median of `y` for each `x`, with a band from the minimum to the maximum across seeds.

    `by` names a field that splits the records into series. `theory` holds predicted values, drawn dashed.
    """
    alt = enable()
    rows = [{**row, "series": str(row[by]) if by else y} for row in _rows(records)]
    rows.sort(key=lambda row: row["series"])  # draw the solid line first, under the dashed ones
    if zero_fields := [field for field in (x, y) if _is_all_zero(rows, field)]:
        return instead(title, f"Nothing to draw yet: {zero_fields[0]} is 0 everywhere.")

    has_integer_x = all(row[x] % 1 == 0 for row in rows)
    min_tick_step = 1.0001 if has_integer_x else 0.0  # a step of 1 still gives half ticks
    x_axis = alt.X(f"{x}:Q", axis=alt.Axis(tickMinStep=min_tick_step))
    base = chart_of(rows).encode(x=x_axis, **_series_encodings(rows, by))

    band = base.mark_area(opacity=0.2).encode(y=f"min({y}):Q", y2=f"max({y}):Q")
    line = base.mark_line(point=True).encode(y=alt.Y(f"median({y}):Q", title=y))
    expected = chart_of(_rows(theory)).mark_line(strokeDash=[2, 3], color=INK).encode(x=x_axis, y=f"{y}:Q")
    layers = [band, line]
    if theory:
        layers.append(expected)
    return finished(alt.layer(*layers), rows, title)


def _is_all_zero(rows: Sequence[Record], field: str) -> bool:
    return not any(row[field] for row in rows)


def _series_encodings(rows: Sequence[Record], legend_title: str) -> dict[str, Any]:
    """Give each series a colour and a dash pattern. Without a title, there is no legend."""
    alt = enable()
    options = {
        "title": legend_title or None,
        "legend": LINES if legend_title else None,
        "scale": alt.Scale(domain=sorted({row["series"] for row in rows})),
    }
    return {"color": alt.Color("series:N", **options), "strokeDash": alt.StrokeDash("series:N", **options)}


def message_counts(run: Any, *, title: str = "Messages and bytes per operation") -> Any:
    """Plot a run's messages and bytes per operation, by message type."""
    alt = enable()
    if notice := nothing_yet(run):
        return instead(title, notice)

    operation_count = max(1, len(_operations(run)))
    sizes: dict[str, list[int]] = {}  # by message type
    for event in run.trace.of_kind("send"):
        size = len(canonical(encode(event.data)))
        sizes.setdefault(type(event.data).__name__, []).append(size)
    rows = []
    for name, message_sizes in sizes.items():
        rows.append({"type": name, "measure": "messages", "each": len(message_sizes) / operation_count})
        rows.append({"type": name, "measure": "bytes", "each": sum(message_sizes) / operation_count})

    x = alt.X("each:Q", title="per operation")
    y = alt.Y("type:N", title=None)
    bars = chart_of(rows).mark_bar(color=NODE_COLOURS[1]).encode(x=x, y=y, tooltip=tooltip(rows))
    bars = bars.properties(width=WIDTH / 2 - 60, height=24 * max(1, len(sizes)))
    split = bars.facet(alt.Column("measure:N", title=None)).resolve_scale(x="independent")
    return finished(split, rows, title)


def log_table(
    views: Views, *, title: str = "Replica logs", first: int = 1, names: tuple[str, str] = ("index", "term")
) -> Any:
    """Draw each node's log as a row of cells, from ``observe`` results. Committed entries are outlined.

    Indexes start at `first`. `names` holds the labels for the index and the term. If only some entries have a
    term, the others (such as those in a snapshot) are grey.
    """
    alt = enable()
    longest = max((len(view.get("log") or ()) for view in views.values()), default=0)
    if not longest:
        return instead(title, "Nothing to draw yet: all logs are empty.")

    index_field, term_field = names
    cell_width = min(70, max(6, 620 // longest))  # shrink the cells to fit the page
    rows = []
    for node, view in views.items():
        for offset, entry in enumerate(view.get("log") or ()):
            row = {
                "node": node,
                index_field: first + offset,
                "entry": _command_text(entry, cell_width),
                term_field: str(getattr(entry, "term", "")),
                "committed": offset < (view.get("commit_index") or 0),
            }
            rows.append(row)

    x = alt.X(f"{index_field}:O", axis=alt.Axis(labelAngle=0, labelOverlap=True))
    base = chart_of(rows).encode(x=x, y=alt.Y("node:N", title=None), tooltip=tooltip(rows))
    cells = base.mark_rect(strokeWidth=min(2, cell_width / 10), opacity=0.55)
    terms = {str(row[term_field]) for row in rows}
    cells = cells.encode(color=_colour_by_term(term_field, terms), stroke=_outline_if("committed"))
    chart = alt.layer(cells, base.mark_text(fontSize=11, color=INK).encode(text="entry:N"))
    return finished(chart, rows, title, width=alt.Step(cell_width), height=34 * max(1, len(views)))


def _command_text(entry: Any, cell_width: int) -> str:
    """Format a log entry's command to fit its cell. A very narrow cell stays empty."""
    if cell_width <= 24:
        return ""
    command = getattr(entry, "command", entry)
    text = " ".join(map(str, command)) if isinstance(command, tuple) else str(command)
    return cut(text, round(cell_width / CHARACTER_WIDTH))


def _colour_by_term(name: str, terms: set[str]) -> Any:
    """Colour entries by term. If no entry has a term, as in Paxos, use one colour and no legend."""
    alt = enable()
    known = sorted(terms - {""}, key=lambda term: (len(term), term))  # "9" before "10"
    if not known:
        return alt.Color(f"{name}:N", legend=None)
    has_term = f"datum.{name}"  # a Vega expression, false for ""
    return alt.condition(has_term, alt.Color(f"{name}:N", scale={"domain": known}), alt.value(BAND))


def _outline_if(flag: str) -> Any:
    """Return a stroke encoding that outlines the rows whose field `flag` is true."""
    alt = enable()
    return alt.condition(f"datum.{flag}", alt.value(INK), alt.value("transparent"))


def _rows(records: Any) -> list[dict[str, Any]]:
    return records.to_dict("records") if hasattr(records, "to_dict") else [dict(row) for row in records]


def _operations(source: Any) -> Sequence[Operation]:
    return (source if isinstance(source, History) else source.history).operations


def _by_time_bin_and_side(
    source: Any, bin_ms: float, sides: Sides
) -> list[tuple[tuple[float, str], list[Operation]]]:
    """Group operations by (start of their time bin in ms, side), and return the groups sorted."""
    groups: dict[tuple[float, str], list[Operation]] = {}
    for op in _operations(source):
        start = (op.invoked_us or 0) / 1000 // bin_ms * bin_ms
        side = sides.get(op.client, "") if sides else "all"
        groups.setdefault((start, side), []).append(op)
    return sorted(groups.items())


def _latency_ms(op: Operation) -> float:
    return ((op.returned_us or 0) - (op.invoked_us or 0)) / 1000


def _success_rate(group: Sequence[Operation], within_ms: float) -> float:
    return statistics.fmean(op.outcome == "ok" and _latency_ms(op) <= within_ms for op in group)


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
