"""An Altair bar chart of a protocol's cost: its messages and bytes per client operation."""

from typing import Any

from labkit.figures.display import nothing_yet
from labkit.figures.plots.chart_parts import chart_title, instead
from labkit.figures.theme import NODE_COLOURS
from labkit.figures.vega import WIDTH, chart_of, enable, finished, tooltip
from labkit.nodes.message import canonical, encode


def message_counts(run: Any, *, title: str = "Messages and bytes per operation") -> Any:
    """Plot a run's messages and bytes per operation, by message type."""
    alt = enable()
    if notice := nothing_yet(run):  # an unwritten exercise stopped the run
        return instead(title, notice)

    operation_count = max(1, len(run.history))
    sizes: dict[str, list[int]] = {}  # by message type
    for event in run.trace.of_kind("send"):
        size = len(canonical(encode(event.data)))
        sizes.setdefault(type(event.data).__name__, []).append(size)
    rows = []
    for name, message_sizes in sizes.items():
        rows.append({"type": name, "measure": "messages", "each": len(message_sizes) / operation_count})
        rows.append({"type": name, "measure": "bytes", "each": sum(message_sizes) / operation_count})

    x = alt.X("each:Q", title="per operation" if run.history.operations else "in total (no operations)")
    y = alt.Y("type:N", title=None)
    bars = chart_of(rows).mark_bar(color=NODE_COLOURS[1]).encode(x=x, y=y, tooltip=tooltip(rows))
    bars = bars.properties(width=WIDTH / 2 - 60, height=24 * max(1, len(sizes)))
    side_by_side = bars.facet(alt.Column("measure:N", title=None)).resolve_scale(x="independent")
    return finished(side_by_side, rows, chart_title(title, run))
