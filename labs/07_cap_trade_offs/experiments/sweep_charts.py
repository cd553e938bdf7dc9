"""Charts of the two parameter sweeps."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from explorer import grids
from explorer.availability import DEFINITION

from experiments.drawing import Row, chart_of, titled
from experiments.sweeps import Sweep
from labkit.figures import NODE_COLOURS, charts


def partition_length_chart(sweep: Sweep) -> Any:
    """One row per pair of levels: how long reads and writes are unavailable, and how stale reads get."""
    alt = charts.enable()
    measures = {
        "reads": "Singapore cannot read (s)",
        "writes": "Amsterdam cannot write (s)",
        "staleness": "max. staleness (s)",
    }
    top = max(row[field] for row in sweep.rows for field in ("length", *measures))
    x = alt.X("length:Q", title="partition length (s)", axis=alt.Axis(tickCount=4))
    scale = alt.Scale(domain=[0, top], padding=6, nice=False)
    rows = []
    for levels in dict.fromkeys(row["levels"] for row in sweep.rows):
        line = chart_of([row for row in sweep.rows if row["levels"] == levels]).mark_line(point=True)
        line = line.encode(x=x, color=alt.value(NODE_COLOURS[3])).properties(width=190, height=160)
        panels = [
            line.encode(y=alt.Y(f"{field}:Q", title=title, scale=scale)) for field, title in measures.items()
        ]
        rows.append(alt.hconcat(*panels, title=alt.Title(levels, fontSize=12, offset=2)))
    title = "The cost of a partition grows with its length"
    table = _as_text(sweep.rows, {"levels": "levels", "length": "partition (s)", **measures}, sweep.captions)
    return titled(alt.vconcat(*rows, spacing=8), title, sweep.captions, table)


def quorum_size_chart(sweep: Sweep) -> Any:
    """Three grids over R and W, with controls for N and the partition length."""
    alt = charts.enable()
    counts, lengths = (sorted({row[field] for row in sweep.rows}) for field in ("n", "length"))
    n = alt.param("replicas", value=counts[-1], bind=alt.binding_radio(options=counts, name="Replicas (N): "))
    seconds = alt.param(
        "seconds", value=lengths[-1], bind=alt.binding_radio(options=lengths, name="Partition length (s): ")
    )
    rows = [_grid_row(row) for row in sweep.rows]
    base = chart_of(rows).transform_filter((alt.datum.n == n) & (alt.datum["length"] == seconds))
    shade = grids.shade(f"datum.staleness / {lengths[-1]}", hue=35)
    staleness = grids.cells(base, shade, "isValid(datum.staleness) ? datum.staleness : '–'")
    chart = alt.hconcat(
        grids.availability_grid(base, "west", "Amsterdam's side", "2 of 3, 2 of 4, or 3 of 5 replicas"),
        grids.availability_grid(base, "asia", "Singapore's side", "1 of 3, 2 of 4, or 2 of 5 replicas"),
        grids.grid(base, [staleness], "Maximum staleness (s)", "seen in this run only"),
    )
    title = "Availability and staleness during a partition, for every R and W"
    captions = [
        f"{grids.OVERLAP_LEGEND} {grids.CAP_LEGEND}",
        f"{DEFINITION} {grids.SHARE_LEGEND}",
        *sweep.captions,
    ]
    shown = [row for row in rows if (row["n"], row["length"]) == (counts[-1], lengths[-1])]
    columns = {
        "n": "N",
        "r": "R",
        "w": "W",
        "length": "partition (s)",
        "west_reads": "Virginia reads (%)",
        "west_writes": "Amsterdam writes (%)",
        "asia_reads": "Singapore reads (%)",
        "asia_writes": "Tokyo writes (%)",
        "staleness": "max. staleness (s)",
    }
    return titled(chart.add_params(n, seconds), title, captions, _as_text(shown, columns, sweep.captions))


def _grid_row(row: Row) -> Row:
    """A row with the fields that the grids expect. Staleness needs a successful read."""
    fields = {**dict.fromkeys(grids.SHARES), **row, "asia_reads": row["reads"], "west_writes": row["writes"]}
    return fields if fields["asia_reads"] or fields["west_reads"] else {**fields, "staleness": None}


def _as_text(rows: Sequence[Row], columns: Mapping[str, str], captions: Sequence[str]) -> str:
    """Return a chart's text alternative: its captions, and a table whose headings are `columns`' values."""
    import pandas  # slow to import, and needed only for a chart

    table = pandas.DataFrame(rows)[list(columns)].rename(columns=columns)
    return "\n".join([*captions, table.to_string(index=False, na_rep="–", float_format="{:.3g}".format)])
