"""The Altair theme and renderer that all charts share.

JupyterLab can render Vega-Lite offline only up to version 5, and exported pages cannot render it at all. Each
chart's output therefore also includes an SVG image and a text table.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

from labkit.figures.theme import BAND, FAINT, INK, NODE_COLOURS

WIDTH, HEIGHT, TABLE_ROWS = 540, 200, 12
"""A chart's size in pixels, and the number of rows in its text alternative."""
V5 = "application/vnd.vegalite.v5+json"
Record = Mapping[str, Any]
LINES = {"symbolType": "stroke", "symbolSize": 600, "symbolStrokeWidth": 2, "symbolOpacity": 1}
"""Legend options that draw line samples long enough to show their dash patterns."""
STYLE = Path(__file__).with_name("vega.css").read_text(encoding="utf-8")
EMBEDDED = {V5: {"embed_options": {"renderer": "svg", "actions": False, "defaultStyle": STYLE}}}
"""Embedding options for JupyterLab. The actions menu is hidden because it links to an external site."""


@cache
def enable() -> Any:
    """Import Altair, enable labkit's theme and renderer, and return the ``altair`` module."""
    import altair

    altair.theme.register("labkit", enable=True)(_theme)
    altair.renderers.register("labkit", rendered)
    altair.renderers.enable("labkit")
    return altair


def rendered(spec: dict[str, Any], **_: Any) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a chart's MIME bundle and metadata: Vega-Lite 5, SVG (if vl-convert is installed) and text.

    JupyterLab hangs on the legend of an empty data set, so Vega-Lite is omitted for such a chart.
    """
    drawn = {**spec, "$schema": "https://vega.github.io/schema/vega-lite/v5.json"}
    bundle: dict[str, Any] = {} if re.search(r"'(values|data-\w+)': \[\]", str(spec)) else {V5: drawn}
    with suppress(ImportError):  # vl-convert is unavailable when Python runs in the browser
        import vl_convert

        picture = vl_convert.vegalite_to_svg(spec)
        # An empty legend puts near-infinite numbers into the SVG, so such an image is left out.
        bundle |= {} if "e+308" in picture else {"image/svg+xml": picture}
    bundle["text/plain"] = _description(spec)
    return bundle, EMBEDDED


def _description(spec: Mapping[str, Any]) -> str:
    """Return the chart's text description, or the joined descriptions of a concatenated chart's parts."""
    several = spec.get("hconcat") or spec.get("vconcat") or ()
    return spec.get("description") or "\n".join(map(_description, several)) or "<Altair chart>"


def _theme() -> Any:
    words = {"labelFontSize": 11, "titleFontSize": 12, "titleFontWeight": "normal"}
    ink = {"labelColor": INK, "titleColor": INK}  # JupyterLab's dark theme would make the text white
    return {
        "config": {
            "background": "white",
            "view": {"continuousWidth": WIDTH, "continuousHeight": HEIGHT},
            "title": {"anchor": "start", "fontSize": 13, "offset": 16, "color": INK},
            "axis": {**words, **ink, "gridColor": BAND, "domainColor": FAINT, "tickColor": FAINT},
            "axisQuantitative": {"labelFlush": False, "labelOverlap": True, "labelSeparation": 8},
            "scale": {"rectBandPaddingInner": 0.06},  # leaves a gap between the cells of a heat map
            "header": ink,
            "legend": {**words, **ink, "orient": "bottom"},
            "range": {"category": list(NODE_COLOURS)},
        }
    }


def chart_of(rows: Iterable[Record]) -> Any:
    """Return an Altair chart of `rows`. The chart uses labkit's theme and has no marks yet."""
    alt = enable()
    return alt.Chart(alt.Data(values=list(rows)))


def finished(chart: Any, rows: Sequence[Record], title: str, **size: Any) -> Any:
    """Set the chart's title and size, and add its first rows as a text table for accessibility."""
    return chart.properties(title=title, description=f"{title}\n{_table(rows)}", **size)


def _table(rows: Sequence[Record]) -> str:
    names = list(rows[0]) if rows else []
    cells = [names, *([_cell(row[name]) for name in names] for row in rows[:TABLE_ROWS])]
    widths = [max(len(line[column]) for line in cells) for column in range(len(names))]
    lines = ["  ".join(map(str.ljust, line, widths)).rstrip() for line in cells]
    more = len(rows) - TABLE_ROWS
    return "\n".join([*lines, *([f"... {more} more rows"] if more > 0 else [])])


def _cell(value: Any) -> str:
    return f"{value:.4g}" if isinstance(value, float) else str(value)


def tooltip(rows: Sequence[Record]) -> list[str]:
    """Return a tooltip encoding that lists every field of the rows."""
    first = rows[0] if rows else {}
    return [f"{name}:{'Q' if isinstance(first[name], int | float) else 'N'}" for name in first]
