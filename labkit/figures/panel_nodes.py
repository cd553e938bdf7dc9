"""How the cluster panel shows its nodes: a summary for each circle, and tables of their state.

A ``Replica`` is a snapshot of one node's state. With a ``__display__`` method, a node *declares* which fields
matter; their tables are *essential*, and start unfolded. `members` are the ids of all nodes and clients.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.figures.replicas import Element, elements
from labkit.state.conflicts import Conflict, ConflictEvidence
from labkit.state.declaration import VALUE
from labkit.state.replicas import Replica, comparison
from labkit.state.text import brief
from labkit.state.values import Text

TERM_ATTRIBUTES = ("current_term", "term", "view", "ballot")
"""The attributes whose number is shown in a node's circle."""
LEADERS = ("leader", "primary", "captain")
"""The roles that count as leading, for a node without a ``__display__``."""
ROLE_MAX = 10
"""A role of more characters than this is not shown."""


def node_summary(name: str, replica: Replica) -> dict[str, Any]:
    """Return what a node's circle and its line in the text form show."""
    attributes = replica.attributes
    display = replica.display
    role = _role(attributes)
    declares_fields = bool(display.fields)
    leads = display.leads or (not declares_fields and role in LEADERS)
    log = attributes.get("log")
    return {
        "name": name,
        "status": replica.status,
        "role": role if len(role) <= ROLE_MAX else "",
        "era": _term_text(attributes),
        "leads": leads and replica.status == "up",
        "entries": len(log) if isinstance(log, tuple | list) else None,
        "committed": attributes.get("commit_index"),
    }


def _role(attributes: Mapping[str, Any]) -> str:
    for name in ("role", "state"):
        if name in attributes:
            return _role_name(attributes[name])
    return ""


def _term_text(attributes: Mapping[str, Any]) -> str:
    """Return the node's term, view or ballot, such as "term 3", or ""."""
    for name in TERM_ATTRIBUTES:
        if isinstance(attributes.get(name), int):
            label = name.removeprefix("current_")
            return f"{label} {attributes[name]}"
    return ""


def state_tables(
    replicas: dict[str, Replica],
    members: Sequence[str],
    heading: str = "Replicas",
    marked: Sequence[Conflict] = (),
) -> Element | None:
    """Return tables that compare the replicas, or None. The cells in `marked` are highlighted as wrong."""
    readable = {node_id: _readable(replica, members) for node_id, replica in replicas.items()}
    conflicts = [_readable_conflict(cell, members) for cell in marked]
    compared = comparison(heading, readable, evidence=ConflictEvidence(conflicts))
    if compared is None:
        return None
    if any(table.is_essential for table in compared.tables):
        return elements(compared)

    # No node declares its fields, so unfold a single table: the log, if there is one.
    log_first = sorted(compared.tables, key=lambda table: "log" not in table.title.split("."))
    tables = [table._replace(is_essential=index == 0) for index, table in enumerate(log_first)]
    return elements(compared._replace(tables=tables))


def _readable(replica: Replica, members: Sequence[str]) -> Replica:
    """Rewrite collections of node ids, since a real process reports its sets and dicts as tuples."""
    # Logs and tables are compared entry by entry, and stored attributes with their saved values.
    tabular = {name for name, field in replica.display.fields.items() if field.kind != VALUE}
    unchanged = {"log", *tabular, *replica.storage}
    attributes = {
        name: value if name in unchanged else _readable_value(value, members)
        for name, value in replica.attributes.items()
    }
    return replica._replace(attributes=attributes)


def _readable_conflict(cell: Conflict, members: Sequence[str]) -> Conflict:
    """Rewrite a highlighted cell's value as ``_readable`` rewrites the attribute."""
    is_log_or_table_entry = cell.key is not None
    if is_log_or_table_entry:
        return cell
    return cell._replace(value=_readable_value(cell.value, members))


def _readable_value(value: Any, members: Sequence[str]) -> Any:
    """Format ids as "n1, n2", and (id, value) pairs as "n1: 4, n2: 7". Return other values as they are."""
    if type(value) not in (tuple, list, frozenset) or not value:
        return value
    if all(item in members for item in value):
        return Text(", ".join(sorted(value) if isinstance(value, frozenset) else value))
    if all(_is_member_pair(item, members) for item in value):
        return Text(", ".join(f"{node_id}:\N{NO-BREAK SPACE}{brief(item)}" for node_id, item in value))
    return value


def _is_member_pair(item: object, members: Sequence[str]) -> bool:
    return type(item) is tuple and len(item) == 2 and item[0] in members


def _role_name(value: Any) -> str:
    name = getattr(value, "name", None)  # an Enum member
    return name.lower() if isinstance(name, str) else brief(value)
