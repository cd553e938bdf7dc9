"""Draw a replica comparison as HTML. It needs no script, so it also works on a feedback page."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from labkit.figures.assets import stylesheet
from labkit.figures.theme import NODE_COLOURS, clean
from labkit.nodes.handle import view
from labkit.nodes.message import NodeId
from labkit.nodes.replica_tables import Cell, Comparison, Table
from labkit.nodes.replicas import Replica, compare
from labkit.nodes.reprs import as_source
from labkit.nodes.state_layout import DEPTH_MAX, layout_of

SCREEN_COLUMNS, SCREEN_LINES = 156, 22
"""The room for tables, in characters. Further tables are collapsed."""
COLOURS = [NODE_COLOURS[place] for place in (0, 1, 2, 4, 5, 7, 6, 3)]
"""The palette in an order that keeps similar colours apart."""


class Element(NamedTuple):
    """An HTML element. Its attribute values and its strings are plain text."""

    name: str
    attributes: dict[str, str]
    children: tuple[Element | str, ...]


class Replicas:
    """A replica comparison that displays as HTML in a notebook, and as text in a terminal."""

    def __init__(self, comparison: Comparison) -> None:
        self.comparison = comparison

    def __repr__(self) -> str:
        return self.comparison.text() if self.comparison.tables else "The nodes have no state to compare."

    def _repr_html_(self) -> str | None:
        return (
            f"<style>{stylesheet('replicas')}</style>{html(self.comparison)}"
            if self.comparison.tables
            else None
        )


def compare_replicas(source: Any, *names: str, around: Any = None) -> Replicas:
    """Show the servers' state side by side, with logs and dicts aligned and their disagreements marked.

    `source` is a simulated run, a cluster, a recording, a debugger, or a dict from node ids to dicts of
    values. `names` selects attributes or saved values. Of a long log, only the most important entries are
    shown, or those near the index `around`.
    """
    if hasattr(source, "replicas"):  # a debugger
        replicas = source.replicas()
    elif isinstance(source, Mapping) and all(isinstance(state, Mapping) for state in source.values()):
        replicas = {
            str(id): Replica({str(name): _frozen(value) for name, value in state.items()})
            for id, state in source.items()
        }
    elif hasattr(source, "observe") and hasattr(source, "system"):
        replicas = {id: _replica(source, id) for id in source.system.node_ids}
    else:
        raise TypeError(
            f"cannot compare the replicas of a {type(source).__name__}; pass a run, a cluster, a debugger, "
            'or a dict such as {"n1": {"log": [...]}, "n2": {"log": [...]}}'
        )
    known = {name for one in replicas.values() for name in (*one.attributes, *one.storage)}
    if unknown := [name for name in names if known and name.partition(".")[0] not in known]:
        raise ValueError(f"no node has {unknown[0]!r}; they have {', '.join(sorted(known))}")
    return Replicas(Comparison("Replicas", compare(replicas, around=around, names=names)))


def _replica(run: Any, id: NodeId) -> Replica:
    is_up = run.is_up(id) if hasattr(run, "is_up") else True
    state = run.observe(id) if is_up else {}
    if is_up and hasattr(run, "handle"):  # a simulation also knows its dicts, and the fields of its objects
        handle = run.handle(id)
        state = layout_of(handle).displayed(state | handle.attributes())
    return Replica(state, run.storage(id), "up" if is_up else "down")


def _frozen(value: Any, depth: int = 0) -> Any:
    """Copy a live value, and replace each object with a text that lists its fields."""
    if depth < DEPTH_MAX and isinstance(value, Mapping):
        return {key: _frozen(item, depth + 1) for key, item in value.items()}
    if depth < DEPTH_MAX and isinstance(value, list | tuple | deque):
        make = getattr(value, "_make", tuple) if isinstance(value, tuple) else list  # keep a tuple's names
        return make(_frozen(item, depth + 1) for item in value)
    return as_source(view(value, set()))


def html(comparison: Comparison) -> str:
    """Return the comparison's markup, which replicas.css styles."""
    return _markup(elements(comparison))


def _markup(part: Element | str) -> str:
    if isinstance(part, str):
        return clean(part)
    given = "".join(f' {name}="{clean(value)}"' for name, value in part.attributes.items())
    return f"<{part.name}{given}>{''.join(map(_markup, part.children))}</{part.name}>"


def _element(name: str, *children: Element | str, kind: str = "", **attributes: str) -> Element:
    attributes["class"] = kind
    return Element(name, {key: value for key, value in attributes.items() if value}, children)


def elements(comparison: Comparison) -> Element:
    """Return the comparison as a tree of elements. A widget builds these, and never parses markup."""
    tables, count = comparison.tables, _fitting(comparison.tables)
    if not tables:
        return _element("div")
    cells = [cell for table in tables for cell in table.cells]
    signs = ["thick underline: committed"] * any(cell.is_committed for cell in cells)
    signs += ["*: changed in this step"] * any(cell.is_changed for cell in cells)
    footer = _element("small", " · ".join([*signs, "click a value to see all of it"]))
    if rest := tables[count:]:
        names = ", ".join(one.title or ", ".join(one.columns[1:]) for one in rest)
        summary = _element("summary", f"More: {names}", footer)
        footer = _element("details", summary, _element("div", *map(_table, rest)))
    title, colon, step = comparison.title.partition(":")
    heading = _element("p", _element("b", title), colon + step)
    return _element("div", heading, _element("div", *map(_table, tables[:count])), footer, kind="lk-replicas")


def _fitting(tables: Sequence[Table]) -> int:
    """Estimate how many tables fit on the first screen, if they flow like words. At least two are shown."""
    top = bottom = right = 0
    for count, table in enumerate(tables):
        rows = [
            table.headings,
            *([label, *(max(c.text, c.tag, key=len) for c in cells)] for label, cells in table.rows),
        ]
        width = sum(max(map(len, column)) + 2 for column in zip(*rows, strict=False))
        width = max(width, len(table.title + table.note)) + 3
        height = 2 + len(table.rows) * (2 if any(" " in cell.tag for cell in table.cells) else 1)
        if right + width > SCREEN_COLUMNS:
            top, right = bottom, 0
        bottom, right = max(bottom, top + height), right + width
        if bottom > SCREEN_LINES and count >= 2:
            return count
    return len(tables)


def _table(table: Table) -> Element:
    head = (
        _element("th", name, scope="col", kind="lk-differs" * (place in table.differing))
        for place, name in enumerate(table.headings, -1)
    )
    rows = [_element("tr", *head)]
    for label, cells in table.rows:
        row = (
            _cell(cell, f"{label}, {table.title} {name}", place in table.differing[:1])
            for place, (name, cell) in enumerate(zip(table.columns[1:], cells, strict=False))
        )
        rows.append(_element("tr", _element("th", label, scope="row"), *row))
    note = _element("span", table.note, kind="lk-differs" * bool(table.differing))
    body = _element("table", _element("tbody", *rows))
    return _element("div", _element("b", table.title), " ", note, body, kind="lk-strip" * bool(table.title))


def _cell(cell: Cell, place: str, is_first_disagreement: bool) -> Element:
    if not cell.text:
        return _element("td")
    states = {"lk-first": is_first_disagreement, "lk-committed": cell.is_committed, "lk-new": cell.is_changed}
    return _element(
        "td",
        _element("b", cell.tag) if " " in cell.tag else "",
        cell.text + "*" * cell.is_changed,
        kind=" ".join(["lk-cell", *(name for name, is_on in states.items() if is_on)]),
        style=cell.tag and f"background: {_colour(cell.tag)}55",
        tabindex="0" if is_first_disagreement else "-1",
        title=f"{place}: {cell.detail or cell.text}",
    )


def _colour(tag: str) -> str:
    """Choose a colour from the numbers in a tag, so that a term keeps its colour from step to step."""
    number = 0
    for digits in re.findall(r"\d{1,9}", tag):
        number = 3 * number + int(digits)
    return COLOURS[(number - 1) % len(COLOURS)]
