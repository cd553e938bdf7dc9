"""An Altair chart of the replicas' logs, with a row for each node and a colour for each term.

For example::

    log_table({"n1": {"log": ["a", "b"], "commit_index": 1}, "n2": {"log": ["a"]}})
"""

from collections.abc import Mapping
from typing import Any

from labkit.figures.plots.chart_parts import instead, outline_if
from labkit.figures.theme import BAND, CHARACTER_WIDTH, INK
from labkit.figures.vega import chart_of, enable, finished, tooltip
from labkit.support.state.text import cut

Views = Mapping[str, Mapping[str, Any]]
"""The attributes of each node, as ``observe`` returns them."""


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

    cell_width = min(70, max(6, 620 // longest))  # shrink the cells to fit the page
    rows = []
    for node, view in views.items():
        for offset, entry in enumerate(view.get("log") or ()):
            row = {
                "node": node,
                "index": first + offset,
                "entry": _command_text(entry, cell_width),
                "term": str(getattr(entry, "term", "")),
                "committed": offset < (view.get("commit_index") or 0),
            }
            rows.append(row)

    x = alt.X("index:O", title=names[0], axis=alt.Axis(labelAngle=0, labelOverlap=True))
    labels = {"index": names[0], "term": names[1]}
    fields = [{**field, "title": labels.get(field["title"], field["title"])} for field in tooltip(rows)]
    base = chart_of(rows).encode(x=x, y=alt.Y("node:N", title=None), tooltip=fields)
    cells = base.mark_rect(strokeWidth=min(2, cell_width / 10), opacity=0.55)
    terms = {str(row["term"]) for row in rows}
    cells = cells.encode(color=_colour_by_term(names[1], terms), stroke=outline_if("committed"))
    chart = alt.layer(cells, base.mark_text(fontSize=11, color=INK).encode(text="entry:N"))
    table = [{labels.get(field, field): value for field, value in row.items()} for row in rows]
    return finished(chart, table, title, width=alt.Step(cell_width), height=34 * max(1, len(views)))


def _command_text(entry: Any, cell_width: int) -> str:
    """Format a log entry's command to fit its cell. A very narrow cell stays empty."""
    if cell_width <= 24:
        return ""
    command = getattr(entry, "command", entry)
    text = " ".join(map(str, command)) if isinstance(command, tuple) else str(command)
    return cut(text, round(cell_width / CHARACTER_WIDTH))


def _colour_by_term(name: str, terms: set[str]) -> Any:
    """Colour entries by term. If no entry has a term, as in Paxos, use one colour and no legend."""
    alt = enable()
    known = sorted(terms - {""}, key=lambda term: (len(term), term))  # "9" before "10"
    if not known:
        return alt.Color("term:N", legend=None)
    has_term = "datum.term"  # a Vega expression, false for ""
    return alt.condition(has_term, alt.Color("term:N", title=name, scale={"domain": known}), alt.value(BAND))
