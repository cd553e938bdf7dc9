"""The charts of lab 27b."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.figures import INK, LINES, enable, finished, tooltip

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
    """Draw both halves of the PACELC trade-off, for reads and for writes."""
    alt = enable()
    designs = alt.Chart(alt.Data(values=list(rows)), width=170, height=100)
    designs = designs.encode(y=alt.Y("store:N", title=None, sort=None), tooltip=tooltip(rows))
    slowest_ms = max(row[field] for row in rows for field in ("read_ms", "write_ms"))

    def panel(field: str, title: str, largest: float, number_format: str) -> Any:
        axis = alt.Axis(format=number_format, tickCount=3)
        base = designs.encode(x=alt.X(f"{field}:Q", title=title, scale={"domain": [0, largest]}, axis=axis))
        text = alt.Text(f"{field}:Q", format=number_format)
        labels = base.mark_text(align="left", dx=3, color=INK).encode(text=text)
        return base.mark_bar().encode(color="consistency:N") + labels

    panels = []
    for kind in ("read", "write"):
        panels.append(panel(f"{kind}_availability", f"{kind} availability, partition", 1, ".0%"))
        panels.append(panel(f"{kind}_ms", f"mean {kind} latency, no faults (ms)", slowest_ms, ".0f"))
    return finished(alt.concat(*panels, columns=2), rows, "The PACELC trade-off of four designs")
