"""The charts of lab 27b."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.figures import charts
from labkit.figures.vega import LINES, enable, finished, tooltip

MEASURES = {
    "hit_rate": "hit rate (%)",
    "staleness_ms": "maximum staleness (ms)",
    "write_ms": "mean write latency (ms)",
    "blocked_write_ms": "write latency, reader cut off (ms)",
}


def term_trade_off(rows: Sequence[Mapping[str, Any]]) -> Any:
    """Draw one panel for each measure, against the TTL or lease term."""
    alt = enable()
    look = {"title": None, "legend": LINES}
    lines = alt.Chart(alt.Data(values=list(rows)), width=240, height=190).mark_line(point=True)
    lines = lines.encode(
        x=alt.X("term_ms:Q", title="TTL or lease term (ms)"),
        color=alt.Color("design:N", **look),
        strokeDash=alt.StrokeDash("design:N", **look),
        tooltip=tooltip(rows),
    )
    panels = [lines.encode(y=alt.Y(f"{name}:Q", title=title)) for name, title in MEASURES.items()]
    return finished(alt.concat(*panels, columns=2), rows, "The benefit and the cost of a longer term")


def pacelc(rows: Sequence[Mapping[str, Any]]) -> Any:
    """Draw lab 07's chart with mean latency, since the median is 0 once most reads are local."""
    chart = charts.pacelc(rows, title="Four designs on the PACELC chart")
    for layer in chart.layer:
        layer.encoding.x = enable().X("latency_ms:Q", title="mean latency without faults (ms)")
    return chart
