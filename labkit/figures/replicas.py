"""Draw the nodes' state side by side as HTML tables, for notebooks, reports, the panel and the debugger.

``compare_replicas({"n1": {"log": ["a", "b"]}, "n2": {"log": ["a", "c"]}})`` shows a table "log" with a row
per node, and marks the second entry as different. state/replicas.py computes the tables (a ``Comparison``),
and this module draws them. The HTML needs no script, so it also works on a feedback page.

A node's ``__display__`` method may *declare* the fields that matter. Their tables are ``is_essential``, and
the other tables are *folded* into a ``<details>`` element.

A cell's *tag* is the term or ballot of its log entry. A *conflict* is a cell that violates an invariant.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from labkit.figures.assets import NO_MATH, stylesheet
from labkit.figures.html_tree import Element, element, markup
from labkit.figures.replica_sources import replicas_in
from labkit.nodes.message import NodeId
from labkit.support.state.cell_notation import Cell
from labkit.support.state.node_table import Table
from labkit.support.state.replica_fields import unknown_declarations
from labkit.support.state.replica_rows import Replica
from labkit.support.state.replicas import compare
from labkit.support.state.tables import Comparison

COLOURS = ("#E6B800", "#56B4E9", "#009E73", "#A080FF", "#A0C060", "#0072B2", "#8C96A0")
"""The colours of successive terms. None is close to red, which marks a violation."""
TAG_ALPHA = "40"
"""The suffix that makes such a colour 25% opaque."""
NAMES_MAX = 8
"""The heading of the folded state names at most this many fields."""


class Replicas:
    """A replica comparison that displays as HTML in a notebook, and as text in a terminal."""

    def __init__(self, comparison: Comparison) -> None:
        self.comparison = comparison

    def __repr__(self) -> str:
        return self.comparison.text() if self.comparison.tables else "The nodes have no state to compare."

    def _repr_html_(self) -> str | None:
        if not self.comparison.tables:
            return None
        style = f"<style>{stylesheet('base')}{stylesheet('replicas')}</style>"
        return f'{style}<div class="{NO_MATH}">{html(self.comparison)}</div>'


def compare_replicas(source: Any, *names: str, around: Any = None) -> Replicas:
    """Show the servers' state side by side, with logs and dicts aligned and their differences marked.

    `source` is a simulated run, a cluster, a recording, a debugger, or a dict from node ids to dicts of
    values. `names` selects attributes or saved values. Of a long log, only the most important entries are
    shown, or those near the index `around`.
    """
    replicas = replicas_in(source)
    _require_known_names(replicas, names)
    tables = compare(replicas, around=around, names=names)
    if names:  # with no essential table, nothing is folded
        tables = [table._replace(is_essential=False) for table in tables]

    errors = _display_errors(replicas)
    title = f"Replicas: {errors[0]}" if errors else "Replicas"
    return Replicas(Comparison(title, tables))


def _require_known_names(replicas: Mapping[NodeId, Replica], names: Sequence[str]) -> None:
    """Raise ValueError for a name that no node has, unless the nodes have no state at all."""
    known: set[str] = set()
    for replica in replicas.values():
        known.update(replica.attributes, replica.storage)
    if not known:
        return
    # A dotted name, such as "raft.log", is checked only up to the first dot.
    unknown = [name for name in names if name.partition(".")[0] not in known]
    if unknown:
        raise ValueError(f"no node has {unknown[0]!r}; they have {', '.join(sorted(known))}")


def _display_errors(replicas: Mapping[NodeId, Replica]) -> list[str]:
    """Describe the mistakes in the nodes' ``__display__`` methods."""
    errors = []
    for node_id, replica in replicas.items():
        if replica.display.error:
            errors.append(f"{node_id}'s __display__ raised {replica.display.error}")
    if missing := unknown_declarations(replicas):
        names = ", ".join(map(repr, missing))
        errors.append(f"__display__ declares {names}, which no node's state contains")
    return errors


def html(comparison: Comparison) -> str:
    """Return the markup of ``elements``, which base.css and replicas.css style."""
    return markup(elements(comparison))


def tables_html(comparison: Comparison) -> str:
    """Return the markup of all the comparison's tables and their legend, without a title."""
    return markup(_root(*_tables(comparison.tables)))


def _root(*children: Element) -> Element:
    return element("div", *children, kind="lk lk-plain lk-replicas")


def elements(comparison: Comparison) -> Element:
    """Return the comparison as a tree of elements. A widget builds these, and never parses markup.

    The declared fields are open, even if they are empty, so that they keep their place. Other state is
    folded, unless the replicas declare nothing.
    """
    declared = [table for table in comparison.tables if table.is_essential]
    others = [table for table in comparison.tables if not table.is_essential and table.cells]
    # A single node that declares its state must not hide the replicas that declare none.
    has_undeclared_replicas = _most_rows(declared) <= 1 and _most_rows(others) > 1  # a row is a node

    title, colon, step = comparison.title.partition(":")
    heading = element("p", element("b", title), colon + step)
    if declared and others and not has_undeclared_replicas:
        return _root(heading, *_tables(declared), _folded(others))
    return _root(heading, *_tables(declared + others))


def _folded(tables: list[Table]) -> Element:
    names = Comparison("", tables).field_names
    summary = "Other state: " + ", ".join(names[:NAMES_MAX])
    if len(names) > NAMES_MAX:
        summary += ", …"
    return element("details", element("summary", summary), *_tables(tables))


def _most_rows(tables: Sequence[Table]) -> int:
    return max((len(table.rows) for table in tables), default=0)


def _tables(tables: Sequence[Table]) -> list[Element]:
    colours = _colours({cell.tag for table in tables for cell in table.cells if cell.tag})
    return [element("div", *(_table(table, colours) for table in tables), kind="lk-tables"), _legend(tables)]


def _legend(tables: Sequence[Table]) -> Element:
    """Explain the signs that occur in the tables."""
    cells = [cell for table in tables for cell in table.cells]
    conflicts = sum(cell.is_conflict for cell in cells)
    tagged = next((cell for cell in cells if cell.short_tag), Cell())
    signs = {
        "✗ violates the rule": conflicts == 1,
        "✗ these values together violate the rule": conflicts > 1,
        "≠ replicas differ": any(table.differing for table in tables),
        f"{tagged.short_tag} is {tagged.tag}": bool(tagged.tag),
        "underlined: committed": any(cell.is_committed for cell in cells),
        "* changed in this step": any(cell.is_changed for cell in cells),
        "click a value to see all of it": any("…" in cell.text for cell in cells),
    }
    return element("div", " · ".join(sign for sign, is_used in signs.items() if is_used), kind="lk-legend")


def _table(table: Table, colours: Mapping[str, str]) -> Element:
    # ``table.differing`` does not count the first column, which holds the rows' labels.
    head = (
        element("th", name, scope="col", kind="lk-differs" if column in table.differing else "")
        for column, name in enumerate(table.headings, start=-1)
    )
    rows = [element("tr", *head)]
    for label, cells in table.rows:
        locations = (f"{label}, {table.title} {name}" for name in table.columns[1:])
        fills = (colours.get(cell.tag, "") for cell in cells)
        rows.append(element("tr", element("th", label, scope="row"), *map(_cell, cells, locations, fills)))

    caption = element("div", element("b", table.title), " ", table.note, kind="lk-table-title")
    body = element("table", element("tbody", *rows))
    # A table that is too wide scrolls, so the keyboard must be able to reach it.
    return element("div", caption, body, kind="lk-strip" if table.title else "lk-values", tabindex="0")


def _cell(cell: Cell, location: str, colour: str) -> Element:
    """Draw a value after its tag. `location` names the cell in its tooltip."""
    if not cell.text:
        return element("td")
    return element(
        "td",
        "✗ " if cell.is_conflict else "",
        element("b", f"{cell.short_tag} ") if cell.short_tag else "",
        f"{cell.text}*" if cell.is_changed else cell.text,
        kind=_cell_classes(cell),
        style=f"background-color: {colour}{TAG_ALPHA}" if cell.tag and not cell.is_conflict else "",
        tabindex="0" if cell.is_conflict else "-1",
        title=f"{location}: {cell.detail or cell.text}",
    )


def _cell_classes(cell: Cell) -> str:
    classes = ["lk-cell"]
    if cell.is_conflict:
        classes.append("lk-conflict")
    if cell.is_committed:
        classes.append("lk-committed")
    if cell.is_changed:
        classes.append("lk-new")
    return " ".join(classes)


def _colours(tags: set[str]) -> dict[str, str]:
    """Give each term its usual colour or, if a lower term has that, an unused one while they last."""
    usual = {number: COLOURS[(number - 1) % len(COLOURS)] for number in sorted(map(_number, tags))}
    unused = (colour for colour in COLOURS if colour not in usual.values())
    chosen: dict[int, str] = {}
    for number, colour in usual.items():
        chosen[number] = next(unused, colour) if colour in chosen.values() else colour
    return {tag: chosen[_number(tag)] for tag in tags}


def _number(tag: str) -> int:
    """Combine the numbers in a tag: one, as in "term 3", or several, as in "ballot 2.n1"."""
    number = 0
    for digits in re.findall(r"\d{1,9}", tag):
        number = 3 * number + int(digits)
    return number
