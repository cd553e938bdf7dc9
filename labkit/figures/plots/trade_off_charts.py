"""Altair charts that compare configurations: quorum sizes, stores, or the values of one parameter.

`records` has a dict, or a row of a pandas DataFrame, for each measurement::

    sweep([{"nodes": 3, "ms": 12}, {"nodes": 5, "ms": 19}], x="nodes", y="ms", title="Commit latency")

``instead`` returns a placeholder chart with a message, and ``finished`` adds a title and a text alternative.
"""

import statistics
from collections.abc import Sequence
from typing import Any

from labkit.figures.plots.chart_parts import instead, number_of, outline_if, rows_of, value_of
from labkit.figures.theme import INK
from labkit.figures.vega import HEIGHT, LINES, WIDTH, Record, chart_of, enable, finished, tooltip


def quorum_grid(records: Any, value: str, *, title: str) -> Any:
    """Plot a heat map of `value` by ``r`` and ``w``, outlining cells with R + W > N (``n``, default 3)."""
    alt = enable()
    rows = [{**row, "overlap": row["r"] + row["w"] > row.get("n", 3)} for row in rows_of(records)]
    if notice := _nothing_in(rows, value):
        return instead(title, notice, rows or [{}])
    measured = [{**row, "_value": number} for row in rows if (number := number_of(row, value)) is not None]

    x = alt.X("w:O", title="W (write quorum size)", axis=alt.Axis(labelAngle=0))
    y = alt.Y("r:O", title="R (read quorum size)", sort="descending")
    base = chart_of(measured).encode(x=x, y=y, tooltip=tooltip(rows))

    colour = alt.Color("_value:Q", title=value, scale=alt.Scale(scheme="blues"))
    middle = (max(row["_value"] for row in measured) + min(row["_value"] for row in measured)) / 2
    text_colour = alt.condition(f"datum._value > {middle}", alt.value("white"), alt.value(INK))
    cells = base.mark_rect(strokeWidth=3).encode(color=colour, stroke=outline_if("overlap"))
    numbers = base.mark_text(fontSize=13).encode(text=alt.Text("_value:Q", format=".3~g"), color=text_colour)
    return finished(alt.layer(cells, numbers), rows, f"{title} (outlined: R + W > N)", width=260, height=220)


def pacelc(records: Any, *, theory: Any = (), title: str = "Latency and availability") -> Any:
    """Plot each ``store`` as a point by ``latency_ms`` and ``availability``, coloured by ``consistency``.

    This is the PACELC trade-off: consistency costs availability during a partition, and latency otherwise.
    Each record in `theory` adds a vertical reference line at ``latency_ms``, labelled with its ``line``.
    """
    alt = enable()
    rows = rows_of(records)
    unmeasured = [
        row for row in rows if None in (number_of(row, "latency_ms"), number_of(row, "availability"))
    ]
    if unmeasured:
        title += f" (not measured: {', '.join(str(row['store']) for row in unmeasured)})"
    rows = [row for row in rows if row not in unmeasured]
    if not rows:
        return instead(title, "Nothing to draw yet: there is no measurement.")
    theory_rows = [row for row in rows_of(theory) if number_of(row, "latency_ms") is not None]
    record_fields = tooltip(rows)
    for rank, row in enumerate(sorted(rows, key=lambda row: row["latency_ms"])):
        row["below"] = _label_offset(row["availability"], rank)

    x = alt.X("latency_ms:Q", title="median latency without faults (ms)")
    y = alt.Y("availability:Q", title="availability during a partition", scale=alt.Scale(domain=[0, 1]))
    base = chart_of(rows).encode(x=x, y=y)
    points = base.mark_point(size=140, filled=True)
    points = points.encode(color="consistency:N", shape="consistency:N", tooltip=record_fields)

    # Label each point on its side towards the middle.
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

    `by` names a field that splits the records into series. `theory` holds predicted values, drawn dashed, and
    may have that field too. If `x` has names instead of numbers, the points are not joined. Missing values
    (None and NaN) are skipped, and an `x` that has only those is a gap. Raises ValueError for infinity.
    """
    alt = enable()
    rows = [{**row, "series": str(value_of(row, by)) if by else y} for row in rows_of(records)]
    rows.sort(key=lambda row: row["series"])  # draw the solid line first, under the dashed ones
    names = [row[x] for row in rows if isinstance(value_of(row, x), str | bool | tuple)]
    if notice := (not names and _nothing_in(rows, x)) or _nothing_in(rows, y):
        return instead(title, notice)

    points = _medians(rows, x, y, is_named=bool(names))
    encodings = _series_encodings(rows, by)
    if names:
        x_axis = alt.X("x:N", title=x, sort=None, axis=alt.Axis(labelAngle=0))
        base = chart_of(points).encode(x=x_axis, xOffset="series:N", color=encodings["color"])
        band = base.mark_rule(strokeWidth=8, opacity=0.2)
        line = base.mark_point(filled=True, size=70, opacity=1)
    else:
        has_integer_x = all(point["x"] % 1 == 0 for point in points)
        min_tick_step = 1.0001 if has_integer_x else 0.0  # a step of 1 still gives half ticks
        x_axis = alt.X("x:Q", title=x, axis=alt.Axis(tickMinStep=min_tick_step))
        base = chart_of(points).encode(x=x_axis, **encodings)
        band, line = base.mark_area(opacity=0.2), base.mark_line(point=True)
    y_axis = alt.Y("y:Q", title=y)
    layers = [band.encode(y=alt.Y("min:Q", title=y), y2="max:Q"), line.encode(y=y_axis)]

    if predictions := [{**row, "series": str(row.get(by, ""))} for row in rows_of(theory)]:
        expected = chart_of(_medians(predictions, x, y, is_named=bool(names)))
        mark = expected.mark_tick if names else expected.mark_line
        layers.append(mark(strokeDash=[2, 3], color=INK).encode(x=x_axis, y=y_axis, detail="series:N"))
    return finished(alt.layer(*layers), rows, title, **({"width": WIDTH} if names else {}))


def _medians(rows: Sequence[Record], x: str, y: str, *, is_named: bool) -> list[Record]:
    """Return the median and range of `y` by series and `x`. Vega-Lite would misread many a column's name."""
    groups: dict[tuple[str, Any], list[float]] = {}
    for row in rows:
        if (place := str(value_of(row, x)) if is_named else number_of(row, x)) is not None:
            values = groups.setdefault((row["series"], place), [])
            values += [] if (value := number_of(row, y)) is None else [value]
    return [
        {
            "series": series,
            "x": place,
            "y": statistics.median(values) if values else None,
            "min": min(values, default=None),
            "max": max(values, default=None),
        }
        for (series, place), values in groups.items()
    ]


def _nothing_in(rows: Sequence[Record], column: str) -> str:
    """Return a message in place of a chart if `column` has only zeros and missing values, or else ""."""
    numbers = {number_of(row, column) for row in rows} - {None}
    if any(numbers):
        return ""
    return f"Nothing to draw yet: {column} {'is 0 everywhere' if numbers else 'has no values'}."


def _series_encodings(rows: Sequence[Record], legend_title: str) -> dict[str, Any]:
    """Give each series a colour and a dash pattern. Without a title, there is no legend."""
    alt = enable()
    options = {
        "title": legend_title or None,
        "legend": LINES if legend_title else None,
        "scale": alt.Scale(domain=sorted({row["series"] for row in rows})),
    }
    return {"color": alt.Color("series:N", **options), "strokeDash": alt.StrokeDash("series:N", **options)}
