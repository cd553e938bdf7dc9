"""Altair charts of measurements, such as availability, latency and staleness.

Each function takes records (dicts or a pandas DataFrame), a history or a run, and returns an ordinary Altair
chart. Altair is imported on first use. Call ``enable()`` to use the same theme in your own charts.
"""

from __future__ import annotations

import math
import statistics
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from labkit.figures.display import nothing_yet
from labkit.figures.history import faults_of
from labkit.figures.theme import BAND, INK, NODE_COLOURS, stacked
from labkit.figures.vega import HEIGHT, LINES, WIDTH, Record, chart_of, enable, finished, tooltip
from labkit.nodes.formatting import cut
from labkit.nodes.history import History, Operation
from labkit.nodes.message import canonical, encode

Sides = Mapping[str, str] | None
Views = Mapping[str, Mapping[str, Any]]


# -- client-side measurements -----------------------------------------------------------------


def availability(
    source: Any, *, bin_ms: float = 100, within_ms: float = math.inf, sides: Sides = None
) -> Any:
    """Plot the fraction of operations that succeed within `within_ms`, by invocation time.

    Faults are shaded. `sides` maps each client to its side of a partition, and each side gets its own line.
    """
    rows = [
        {"time_ms": start, "answered": _answered(group, within_ms), "side": side}
        for (start, side), group in _binned(source, bin_ms, sides)
    ]
    return _over_time(rows, "answered", "availability", source, "Availability over time", top=1)


def latency(
    source: Any, *, bin_ms: float = 100, quantiles: Sequence[float] = (0.5, 0.99), sides: Sides = None
) -> Any:
    """Plot latency quantiles of successful operations by invocation time.

    Faults are shaded. `sides` maps each client to its side of a partition, and each side gets its own lines.
    """
    rows = [
        {"time_ms": start, "latency_ms": percentile(waits, 100 * q), "side": _named(side, f"p{q * 100:g}")}
        for (start, side), group in _binned(source, bin_ms, sides)
        if (waits := [_latency_ms(op) for op in group if op.outcome == "ok"])
        for q in quantiles
    ]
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
    alt = enable()
    if notice := nothing_yet(source) or ("" if rows else "Nothing to draw: no operation succeeded."):
        return instead(title, notice)  # an empty legend would hang the browser
    scale = alt.Scale(domain=[0, top]) if top else alt.Scale(zero=True)
    marks = chart_of(rows).mark_line(point=True, interpolate="step-after" if top else "linear")
    look = {"title": None, "legend": LINES}
    side = {"color": alt.Color("side:N", **look), "strokeDash": alt.StrokeDash("side:N", **look)}
    x = alt.X("time_ms:Q", title="time (ms)", scale=alt.Scale(zero=False))
    what = alt.Y(f"{y}:Q", title=label, scale=scale)
    lines = marks.encode(x=x, y=what, tooltip=tooltip(rows), **side)
    shades, up = _shades(source, max(row["time_ms"] for row in rows))
    return finished(alt.layer(*shades, lines), rows, title).properties(title=alt.Title(title, offset=16 + up))


def _shades(source: Any, last_ms: float) -> tuple[list[Any], int]:
    """Return the layers that shade and label the faults, and the extra height that the labels need."""
    alt, faults = enable(), faults_of(source) if source is not None else []
    if not faults:
        return [], 0
    spans = [(f.start_us / 1000, (f.end_us or last_ms * 1000) / 1000, f.text) for f in faults]
    width = max(last_ms, *(end for _, end, _ in spans)) / WIDTH
    rows = [-12 * row for row in stacked([(start / width, text) for start, _, text in spans])]
    names = "from", "to", "fault", "up"
    base = chart_of(dict(zip(names, (*span, up), strict=True)) for span, up in zip(spans, rows, strict=True))
    words = base.mark_text(align="left", baseline="bottom", fontSize=11, color=INK, dy=alt.expr("datum.up"))
    bands = base.mark_rect(color=BAND, opacity=0.8).encode(x="from:Q", x2="to:Q")
    return [bands, words.encode(x="from:Q", y=alt.value(-2), text="fault:N")], -min(rows)


def instead(title: str, said: str, rows: Iterable[Record] = ({},)) -> Any:
    """Return a placeholder chart that shows the message `said`.

    If a filter will be applied to the chart, pass the data as `rows`. Otherwise, the filter hides the
    message.
    """
    alt = enable()
    words = chart_of(rows).mark_text(align="left", fontSize=12, color=INK)
    words = words.encode(x=alt.value(0), y=alt.value(8), text=alt.value(said), order="count()")
    frameless = {"strokeOpacity": 0}
    return words.properties(title=title, description=f"{title}\n{said}", height=20, view=frameless)


# -- trade-offs -------------------------------------------------------------------------------


def quorum_grid(records: Any, value: str, *, title: str) -> Any:
    """Plot a heat map of `value` by ``r`` and ``w``, outlining cells with R + W > N (``n``, default 3)."""
    alt = enable()
    rows = [{**row, "overlap": row["r"] + row["w"] > row.get("n", 3)} for row in _rows(records)]
    if not any(row[value] for row in rows):
        return instead(title, f"Nothing to draw yet: {value} is 0 everywhere.", rows)
    x = alt.X("w:O", title="W (write quorum size)", axis=alt.Axis(labelAngle=0))
    y = alt.Y("r:O", title="R (read quorum size)", sort="descending")
    base = chart_of(rows).encode(x=x, y=y, tooltip=tooltip(rows))
    colour = alt.Color(f"{value}:Q", scale=alt.Scale(scheme="blues"))
    middle = (max(row[value] for row in rows) + min(row[value] for row in rows)) / 2
    ink = alt.condition(f"datum['{value}'] > {middle}", alt.value("white"), alt.value(INK))
    cells = base.mark_rect(strokeWidth=3).encode(color=colour, stroke=_framed("overlap"))
    numbers = base.mark_text(fontSize=13).encode(text=alt.Text(f"{value}:Q", format=".3~g"), color=ink)
    return finished(alt.layer(cells, numbers), rows, f"{title} (outlined: R + W > N)", width=260, height=220)


def pacelc(records: Any, *, theory: Any = (), title: str = "Latency and availability") -> Any:
    """Plot each ``store`` as a point by ``latency_ms`` and ``availability``, coloured by ``consistency``.

    Each record in `theory` adds a vertical reference line at ``latency_ms``, labelled with its ``line``.
    """
    alt = enable()
    rows, lines = _rows(records), _rows(theory)
    x = alt.X("latency_ms:Q", title="median latency without faults (ms)")
    y = alt.Y("availability:Q", title="availability during a partition", scale=alt.Scale(domain=[0, 1]))
    base = chart_of(rows).encode(x=x, y=y)
    points = base.mark_point(size=140, filled=True)
    points = points.encode(color="consistency:N", shape="consistency:N", tooltip=tooltip(rows))
    middle = max((row["latency_ms"] for row in [*rows, *lines]), default=0) / 2
    for place, row in enumerate(sorted(rows, key=lambda row: row["latency_ms"])):
        share, odd = row["availability"], place % 2  # stagger the labels, and keep them off the axis
        row["below"] = 14 * (1 + odd if share > 0.9 else -1 - odd if share < 0.1 else 1 - 2 * odd)
    align = alt.expr(f"datum.latency_ms > {middle} ? 'right' : 'left'")
    look, names = {"align": align, "dy": alt.expr("datum.below"), "fontSize": 12}, base.encode(text="store:N")
    room = names.mark_text(**look, stroke="white", strokeWidth=5)  # a white halo hides lines behind labels
    rule = chart_of(lines).mark_rule(strokeDash=[4, 4], color=INK).encode(x="latency_ms:Q")
    labels = chart_of(lines).mark_text(angle=270, align="left", baseline="bottom", dx=4, dy=-2, color=INK)
    labels = labels.encode(x="latency_ms:Q", y=alt.value(HEIGHT), text="line:N")
    marks = [*([rule, labels] if lines else []), points, room, names.mark_text(**look, color=INK)]
    return finished(alt.layer(*marks), rows, title)


def sweep(records: Any, x: str, y: str, *, by: str = "", theory: Any = (), title: str) -> Any:
    """Plot the median of `y` for each `x`, with a band from the minimum to the maximum across seeds.

    `by` names a field that splits the records into series. `theory` holds predicted values, drawn dashed.
    """
    alt = enable()
    rows = [{**row, "series": str(row[by]) if by else y} for row in _rows(records)]
    rows.sort(key=lambda row: row["series"])  # draw the solid line first, under the dashed ones
    if flat := [name for name in (x, y) if not any(row[name] for row in rows)]:
        return instead(title, f"Nothing to draw yet: {flat[0]} is 0 everywhere.")
    scale = alt.Scale(domain=sorted({row["series"] for row in rows}))
    look = {"title": by or None, "legend": LINES if by else None, "scale": scale}
    series = {"color": alt.Color("series:N", **look), "strokeDash": alt.StrokeDash("series:N", **look)}
    whole = all(row[x] % 1 == 0 for row in rows)
    across = alt.X(f"{x}:Q", axis=alt.Axis(tickMinStep=1.0001 * whole))  # a step of 1 still gives half ticks
    base = chart_of(rows).encode(x=across, **series)
    band = base.mark_area(opacity=0.2).encode(y=f"min({y}):Q", y2=f"max({y}):Q")
    line = base.mark_line(point=True).encode(y=alt.Y(f"median({y}):Q", title=y))
    expected = chart_of(_rows(theory)).mark_line(strokeDash=[2, 3], color=INK).encode(x=across, y=f"{y}:Q")
    return finished(alt.layer(band, line, *([expected] if theory else [])), rows, title)


def message_counts(run: Any, *, title: str = "Messages and bytes per operation") -> Any:
    """Plot a run's messages and bytes per operation, by message type."""
    alt = enable()
    if notice := nothing_yet(run):
        return instead(title, notice)
    operations = max(1, len(_operations(run)))
    sizes: dict[str, list[int]] = {}
    for event in run.trace.of_kind("send"):
        sizes.setdefault(type(event.data).__name__, []).append(len(canonical(encode(event.data))))
    rows = [
        {"type": name, "measure": measure, "each": total / operations}
        for name, counts in sizes.items()
        for measure, total in (("messages", len(counts)), ("bytes", sum(counts)))
    ]
    each, kind = alt.X("each:Q", title="per operation"), alt.Y("type:N", title=None)
    bars = chart_of(rows).mark_bar(color=NODE_COLOURS[1]).encode(x=each, y=kind, tooltip=tooltip(rows))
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
    index, term = names
    cell = min(70, max(6, 620 // longest))  # shrink the cells to fit the page
    room = round(cell / 6.5) if cell > 24 else 0
    rows = [
        {
            "node": node,
            index: place,
            "entry": cut(_command_text(entry), room) if room else "",
            term: str(getattr(entry, "term", "")),
            "committed": place - first < (view.get("commit_index") or 0),
        }
        for node, view in views.items()
        for place, entry in enumerate(view.get("log") or (), first)
    ]
    x = alt.X(f"{index}:O", axis=alt.Axis(labelAngle=0, labelOverlap=True))
    base = chart_of(rows).encode(x=x, y=alt.Y("node:N", title=None), tooltip=tooltip(rows))
    cells = base.mark_rect(strokeWidth=min(2, cell / 10), opacity=0.55)
    cells = cells.encode(color=_by_term(term, {str(row[term]) for row in rows}), stroke=_framed("committed"))
    chart = alt.layer(cells, base.mark_text(fontSize=11, color=INK).encode(text="entry:N"))
    return finished(chart, rows, title, width=alt.Step(cell), height=34 * max(1, len(views)))


def _command_text(entry: Any) -> str:
    """Format a log entry's command."""
    command = getattr(entry, "command", entry)
    return " ".join(map(str, command)) if isinstance(command, tuple) else str(command)


def _by_term(name: str, terms: set[str]) -> Any:
    """Colour entries by term. If no entry has a term, as in Paxos, use one colour and no legend."""
    alt = enable()
    known = sorted(terms - {""}, key=lambda term: (len(term), term))
    if not known:
        return alt.Color(f"{name}:N", legend=None)
    return alt.condition(f"datum.{name}", alt.Color(f"{name}:N", scale={"domain": known}), alt.value(BAND))


def _framed(flag: str) -> Any:
    """Return a stroke encoding that outlines the rows whose field `flag` is true."""
    alt = enable()
    return alt.condition(f"datum.{flag}", alt.value(INK), alt.value("transparent"))


def _rows(records: Any) -> list[dict[str, Any]]:
    return records.to_dict("records") if hasattr(records, "to_dict") else [dict(row) for row in records]


def _operations(source: Any) -> Sequence[Operation]:
    return (source if isinstance(source, History) else source.history).operations


def _binned(source: Any, bin_ms: float, sides: Sides) -> Iterable[Any]:
    """Group operations by (start of their time bin in ms, side), and return the groups sorted."""
    groups: dict[tuple[float, str], list[Operation]] = {}
    for op in _operations(source):
        start = (op.invoked_us or 0) / 1000 // bin_ms * bin_ms
        groups.setdefault((start, sides.get(op.client, "") if sides else "all"), []).append(op)
    return sorted(groups.items())


def _latency_ms(op: Operation) -> float:
    return ((op.returned_us or 0) - (op.invoked_us or 0)) / 1000


def _answered(group: Sequence[Operation], within_ms: float) -> float:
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


def _named(side: str, quantile: str) -> str:
    return quantile if side == "all" else f"{side}, {quantile}"
