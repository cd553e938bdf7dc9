"""Draw a replica comparison as HTML. It needs no script, so it also works on a feedback page."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from labkit.figures.assets import NO_MATH, stylesheet
from labkit.figures.theme import clean
from labkit.nodes.message import NodeId
from labkit.nodes.node_state import RULES, observed_snapshot, snapshot_of
from labkit.state.replicas import Replica, compare, unknown_declarations
from labkit.state.tables import Cell, Comparison, Table
from labkit.state.values import snapshot

COLOURS = ("#E6B800", "#56B4E9", "#009E73", "#A080FF", "#A0C060", "#0072B2", "#8C96A0")
"""The colours of successive terms. None is close to red, which marks a violation."""
NAMES_MAX = 8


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
    replicas = _replicas_in(source)
    known = {name for one in replicas.values() for name in (*one.attributes, *one.storage)}
    if unknown := [name for name in names if known and name.partition(".")[0] not in known]:
        raise ValueError(f"no node has {unknown[0]!r}; they have {', '.join(sorted(known))}")
    tables = compare(replicas, around=around, names=names)
    if names:  # nothing that was asked for is folded
        tables = [table._replace(is_essential=False) for table in tables]
    errors = [
        f"{id}'s __display__ raised {one.display.error}" for id, one in replicas.items() if one.display.error
    ]
    if missing := unknown_declarations(replicas):
        errors.append(f"__display__ declares {', '.join(map(repr, missing))}, which no node's state contains")
    return Replicas(Comparison(": ".join(["Replicas", *errors[:1]]), tables))


def _replicas_in(source: Any) -> Mapping[NodeId, Replica]:
    if hasattr(source, "replicas"):  # a debugger
        return dict(source.replicas())
    if isinstance(source, Mapping) and all(isinstance(state, Mapping) for state in source.values()):
        named = {str(id): {str(name): value for name, value in state.items()} for id, state in source.items()}
        return {id: Replica(snapshot(state, rules=RULES)) for id, state in named.items()}
    if hasattr(source, "observe") and hasattr(source, "system"):
        up = {id: not hasattr(source, "is_up") or source.is_up(id) for id in source.system.node_ids}
        return {
            id: replica_of(source, id, source.observe(id)) if is_up else replica_of(source, id, {}, "down")
            for id, is_up in up.items()
        }
    raise TypeError(
        f"cannot compare the replicas of a {type(source).__name__}; pass a run, a cluster, a debugger, "
        'or a dict such as {"n1": {"log": [...]}, "n2": {"log": [...]}}'
    )


def replica_of(source: Any, id: NodeId, observed: Mapping[str, Any], status: str = "up") -> Replica:
    """Return a node's state in a simulation, a cluster or a recording. `observed` is from ``observe``."""
    storage = source.storage(id) if hasattr(source, "storage") else {}
    if status != "down" and hasattr(source, "handle"):
        return Replica.of(snapshot_of(source.handle(id)), storage, status)
    state = observed_snapshot(source, id, {} if status == "down" else observed, storage)
    return Replica.of(state, storage, status)


def html(comparison: Comparison) -> str:
    """Return the markup of ``elements``, which base.css and replicas.css style."""
    return markup(elements(comparison))


def tables_html(comparison: Comparison) -> str:
    """Return the markup of all the comparison's tables and their legend, without a title."""
    return markup(_root(*_tables(comparison.tables)))


def markup(part: Element | str) -> str:
    """Return the HTML of an element or a text."""
    if isinstance(part, str):
        return clean(part)
    given = "".join(f' {name}="{clean(value)}"' for name, value in part.attributes.items())
    return f"<{part.name}{given}>{''.join(map(markup, part.children))}</{part.name}>"


def element(name: str, *children: Element | str, kind: str = "", **attributes: str) -> Element:
    """Return an element whose class is `kind`. Empty attributes are left out."""
    attributes["class"] = kind
    return Element(name, {key: value for key, value in attributes.items() if value}, children)


def _root(*children: Element) -> Element:
    return element("div", *children, kind="lk lk-plain lk-replicas")


def elements(comparison: Comparison) -> Element:
    """Return the comparison as a tree of elements. A widget builds these, and never parses markup.

    The declared fields are open, even if they are empty, so that they keep their place. Other state is
    folded, unless the replicas declare nothing.
    """
    declared = [table for table in comparison.tables if table.is_essential]
    others = [table for table in comparison.tables if not table.is_essential and table.cells]
    has_undeclared_replicas = _most_rows(declared) <= 1 < _most_rows(others)
    is_folded = bool(declared and others) and not has_undeclared_replicas
    title, colon, step = comparison.title.partition(":")
    parts = [
        element("p", element("b", title), colon + step),
        *_tables(declared if is_folded else declared + others),
    ]
    if is_folded:
        names = Comparison("", others).field_names
        listed = ", ".join(names[:NAMES_MAX]) + (", …" if names[NAMES_MAX:] else "")
        parts.append(element("details", element("summary", f"Other state: {listed}"), *_tables(others)))
    return _root(*parts)


def _most_rows(tables: Sequence[Table]) -> int:
    return max((len(table.rows) for table in tables), default=0)


def _tables(tables: Sequence[Table]) -> list[Element]:
    return [element("div", *map(_table, tables), kind="lk-tables"), _legend(tables)]


def _legend(tables: Sequence[Table]) -> Element:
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


def _table(table: Table) -> Element:
    head = (
        element("th", name, scope="col", kind="lk-differs" if place in table.differing else "")
        for place, name in enumerate(table.headings, -1)
    )
    rows = [element("tr", *head)]
    for label, cells in table.rows:
        places = (f"{label}, {table.title} {name}" for name in table.columns[1:])
        rows.append(element("tr", element("th", label, scope="row"), *map(_cell, cells, places)))
    caption = element("div", element("b", table.title), " ", table.note, kind="lk-table-title")
    body = element("table", element("tbody", *rows))
    # A table that is too wide scrolls, so the keyboard must be able to reach it.
    return element("div", caption, body, kind="lk-strip" if table.title else "lk-values", tabindex="0")


def _cell(cell: Cell, place: str) -> Element:
    if not cell.text:
        return element("td")
    states = {"lk-conflict": cell.is_conflict, "lk-committed": cell.is_committed, "lk-new": cell.is_changed}
    return element(
        "td",
        "✗ " if cell.is_conflict else "",
        element("b", f"{cell.short_tag} ") if cell.short_tag else "",
        f"{cell.text}*" if cell.is_changed else cell.text,
        kind=" ".join(["lk-cell", *(name for name, is_on in states.items() if is_on)]),
        style=f"background: {_colour(cell.tag)}40" if cell.tag and not cell.is_conflict else "",
        tabindex="0" if cell.is_conflict else "-1",
        title=f"{place}: {cell.detail or cell.text}",
    )


def _colour(tag: str) -> str:
    """Choose a colour from the numbers in a tag, so that a term keeps its colour from step to step."""
    number = 0
    for digits in re.findall(r"\d{1,9}", tag):
        number = 3 * number + int(digits)
    return COLOURS[(number - 1) % len(COLOURS)]
