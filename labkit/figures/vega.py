"""The Altair theme and renderer that all charts share.

JupyterLab can render Vega-Lite offline only up to version 5, and exported pages cannot render it at all. Each
chart's output therefore also includes an SVG image and a text table.
"""

import json
import re
import sys
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

from labkit.figures.theme import BAND, FAINT, INK, NODE_COLOURS

WIDTH = 540
HEIGHT = 200
"""A chart's size in pixels."""
TABLE_ROWS = 12
"""The number of rows in a chart's text alternative."""
V5 = "application/vnd.vegalite.v5+json"
Record = Mapping[str, Any]
LINES = {"symbolType": "stroke", "symbolSize": 600, "symbolStrokeWidth": 2, "symbolOpacity": 1}
"""Legend options that draw line samples long enough to show their dash patterns."""
STYLE = Path(__file__).with_name("vega.css").read_text(encoding="utf-8")
EMBEDDED = {V5: {"embed_options": {"renderer": "svg", "actions": False, "defaultStyle": STYLE}}}
"""Embedding options for JupyterLab. The actions menu is hidden because it links to an external site."""


@cache
def enable() -> Any:
    """Return the ``altair`` module, with labkit's theme and renderer unless you have chosen others."""
    import altair

    altair.theme.register("labkit", enable=altair.theme.active == "default")(_theme)
    altair.renderers.register("labkit", rendered)
    if altair.renderers.active == "default":
        altair.renderers.enable("labkit", **altair.renderers.options)
    return altair


class _Themed:
    """A mix-in for a chart that keeps labkit's theme while another one is enabled.

    A chart's own ``config`` cannot do this, because Altair refuses to combine such a chart with others.
    """

    def to_dict(self, *arguments: Any, **options: Any) -> Any:
        with enable().theme.enable("labkit"):
            return super().to_dict(*arguments, **options)  # type: ignore[misc]


@cache
def _themed_class(cls: type) -> type:
    return type(cls.__name__, (_Themed, cls), {})


def themed(chart: Any) -> Any:
    """Return `chart`, or a copy that keeps labkit's theme if the student has chosen another."""
    if enable().theme.active == "labkit" or isinstance(chart, _Themed):
        return chart
    chart = chart.copy(deep=False)
    cls: type = type(chart)
    object.__setattr__(chart, "__class__", _themed_class(cls))
    return chart


def _has_themed_part(chart: Any) -> bool:
    parts = [part for key in ("layer", "concat", "hconcat", "vconcat") for part in chart._get(key, ())]
    parts += filter(None, [chart._get("spec", None)])
    return isinstance(chart, _Themed) or any(map(_has_themed_part, parts))


def offline_bundle(chart: Any) -> Any:
    """Return any chart's MIME bundle, avoiding Altair's default renderer, which loads scripts from a CDN."""
    from altair import renderers

    if _has_themed_part(chart):
        chart = themed(chart)
    if renderers.active != "default":
        return chart._repr_mimebundle_()
    renderers.register("labkit", rendered)
    with renderers.enable("labkit", **renderers.options):
        return chart._repr_mimebundle_()


def rendered(
    spec: dict[str, Any], *, embed_options: Record | None = None, **_: Any
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a chart's MIME bundle and metadata: Vega-Lite 5, SVG (if vl-convert is installed) and text.

    JupyterLab hangs on the legend of an empty data set, so Vega-Lite is omitted for such a chart.
    """
    # A run's frames hold messages and sets. JSON has neither those nor NaN.
    spec = json.loads(json.dumps(spec, default=str), parse_constant=lambda _: None)
    bundle: dict[str, Any] = {}
    # Matches inline data, 'values': [], and a named data set, such as 'data-4f53': [].
    has_empty_data = re.search(r"'(values|data-\w+)': \[\]", str(spec))
    if not has_empty_data:
        bundle[V5] = {**spec, "$schema": "https://vega.github.io/schema/vega-lite/v5.json"}

    if picture := _svg(spec):
        bundle["image/svg+xml"] = picture

    bundle["text/plain"] = _description(spec)
    return bundle, {V5: {"embed_options": {**EMBEDDED[V5]["embed_options"], **(embed_options or {})}}}


def _svg(spec: dict[str, Any]) -> str:
    """Return the chart as an SVG image, or "" if it cannot be drawn here."""
    if sys.platform == "linux":
        import resource

        if resource.getrlimit(resource.RLIMIT_AS)[0] != resource.RLIM_INFINITY:
            return ""  # vl-convert reserves over 32 GB of address space, and aborts the process if it cannot
    try:
        import vl_convert

        picture: str = vl_convert.vegalite_to_svg(spec, allowed_base_urls=[])
    except ImportError:  # vl-convert is unavailable when Python runs in the browser
        return ""
    except ValueError:
        has_external_data = "'url': " in str(spec)  # a file or URL, which JupyterLab loads itself
        if has_external_data:
            return ""
        raise
    # An empty legend puts near-infinite numbers into the SVG, so such an image is left out.
    return "" if "e+308" in picture else picture


def _description(spec: Mapping[str, Any]) -> str:
    """Return the chart's text description, or the joined descriptions of a concatenated chart's parts."""
    parts = spec.get("hconcat") or spec.get("vconcat") or ()
    return spec.get("description") or "\n".join(map(_description, parts)) or "<Altair chart>"


def _theme() -> Any:
    fonts = {"labelFontSize": 11, "titleFontSize": 12, "titleFontWeight": "normal"}
    ink = {"labelColor": INK, "titleColor": INK}  # JupyterLab's dark theme would make the text white
    return {
        "config": {
            "background": "white",
            "view": {"continuousWidth": WIDTH, "continuousHeight": HEIGHT},
            "title": {"anchor": "start", "fontSize": 13, "offset": 16, "color": INK},
            "axis": {**fonts, **ink, "gridColor": BAND, "domainColor": FAINT, "tickColor": FAINT},
            "axisQuantitative": {"labelFlush": False, "labelOverlap": True, "labelSeparation": 8},
            "scale": {"rectBandPaddingInner": 0.06},  # leaves a gap between the cells of a heat map
            "header": ink,
            "legend": {**fonts, **ink, "orient": "bottom"},
            "range": {"category": list(NODE_COLOURS)},
        }
    }


def chart_of(rows: Iterable[Record]) -> Any:
    """Return an Altair chart of `rows`. The chart uses labkit's theme and has no marks yet."""
    alt = enable()
    return themed(alt.Chart(alt.Data(values=list(rows))))


def finished(chart: Any, rows: Sequence[Record], title: str, **size: Any) -> Any:
    """Set the chart's title and size, and add its first rows as a text table for accessibility."""
    return themed(chart).properties(title=title, description=f"{title}\n{_table(rows)}", **size)


def _table(rows: Sequence[Record]) -> str:
    """Format the first rows as aligned columns, below the fields' names."""
    names = list(rows[0]) if rows else []
    cells = [list(map(str, names))]
    for row in rows[:TABLE_ROWS]:
        cells.append([_cell(row.get(name)) for name in names])

    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    lines = ["  ".join(map(str.ljust, line, widths)).rstrip() for line in cells]
    if len(rows) > TABLE_ROWS:
        lines.append(f"... {len(rows) - TABLE_ROWS} more rows")
    return "\n".join(lines)


def _cell(value: Any) -> str:
    return f"{value:.4g}" if isinstance(value, float) else str(value)


def tooltip(rows: Sequence[Record]) -> list[dict[str, str]]:
    """Return a tooltip encoding that lists every field of the rows."""
    return [
        {
            "field": re.sub(r"""[.\[\]'"\\]""", r"\\\g<0>", str(name)),  # these would mean nested fields
            "type": "quantitative" if isinstance(value, int | float) else "nominal",
            "title": re.sub(r'["\\]', "'", str(name)),  # Vega-Lite does not escape it in its expression
        }
        for name, value in (rows[0] if rows else {}).items()
    ]
