"""The figure of lab 27c that shows the replicas of a chunk side by side."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from given_c_api import CHUNK_SIZE, RECORD_HEADER_SIZE, ChunkReplica

from labkit.figures import BAND, INK, NODE_COLOURS, WIDTH, enable, finished, instead
from support.file_system_demos import letters


def replica_figure(replicas: Mapping[str, ChunkReplica], title: str) -> Any:
    """Draw one row per replica, for a chunk whose records have one letter each."""
    alt, size = enable(), RECORD_HEADER_SIZE + 1
    rows = [
        {
            "replica": f"{server}, version {replica.version}",
            "start": index * size,
            "end": (index + 1) * size,
            "record": letter.replace("-", "zeros"),
        }
        for server, replica in replicas.items()
        for index, letter in enumerate(letters(replica.data))
    ]
    if not rows:
        return instead(title, "Nothing to draw yet.")
    axis = {
        "title": "offset in the chunk (bytes)",
        "scale": alt.Scale(domain=[0, CHUNK_SIZE], nice=False),
        "axis": alt.Axis(values=list(range(0, CHUNK_SIZE, size))),
    }
    colours = alt.Scale(domain=["zeros", *"ABC"], range=[BAND, *NODE_COLOURS[:3]])
    base = alt.Chart(alt.Data(values=rows)).encode(y=alt.Y("replica:N", title=None))
    bars = base.mark_bar(stroke=INK).encode(
        x=alt.X("start:Q", **axis), x2="end:Q", color=alt.Color("record:N", scale=colours, legend=None)
    )
    labels = base.transform_calculate(middle="(datum.start + datum.end) / 2").mark_text(
        color=INK, fontSize=13
    )
    labels = labels.encode(x=alt.X("middle:Q", **axis), text="record:N")
    return finished(alt.layer(bars, labels), rows, title, width=WIDTH - 80, height=40 * len(replicas))
