"""Altair building blocks that the charts of both notebooks share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.figures import INK, charts

Row = Mapping[str, Any]


def chart_of(rows: Sequence[Row]) -> Any:
    """A chart of these rows, without marks."""
    alt = charts.enable()
    return alt.Chart(alt.Data(values=list(rows)))


def titled(chart: Any, title: str, captions: Sequence[str], text: str = "") -> Any:
    """Add a title and the captions; `text` is shown where the chart cannot be."""
    heading = charts.enable().Title(title, subtitle=list(captions), subtitleColor=INK, subtitleFontSize=11)
    return chart.properties(title=heading, description="\n".join([title, text or "\n".join(captions)]))


def heatmap(base: Any, field: str, *, top: float, scheme: str, title: str, empty: str = "") -> Any:
    """Cells shaded by `field` from 0 to `top`, each with its number, or with `empty` where it is None."""
    alt = charts.enable()
    scale = alt.Scale(domain=[0, top], scheme=scheme)
    cells = base.mark_rect().encode(color=alt.Color(f"{field}:Q", scale=scale, legend=None))
    ink = alt.condition(f"datum.{field} > {0.6 * top}", alt.value("white"), alt.value(INK))
    labelled = base.transform_calculate(label=f"isValid(datum.{field}) ? datum.{field} : '{empty}'")
    numbers = labelled.mark_text(fontSize=12).encode(text="label:N", color=ink)
    return alt.layer(cells, numbers).properties(title=alt.Title(title, fontSize=12, offset=6))
