"""The tables in which the cluster panel compares its nodes' state.

The tables of the fields that a node's ``__display__`` method declares start unfolded.
"""

from collections.abc import Sequence
from typing import Any

from labkit.figures.html_tree import Element
from labkit.figures.replicas import elements
from labkit.support.state.conflicts import Conflict, ConflictEvidence
from labkit.support.state.declaration import VALUE
from labkit.support.state.node_table import Table
from labkit.support.state.replica_rows import Replica
from labkit.support.state.replicas import titled_comparison
from labkit.support.state.text import brief
from labkit.support.state.values import Text


def state_tables(
    replicas: dict[str, Replica],
    members: Sequence[str],
    heading: str = "Replicas",
    marked: Sequence[Conflict] = (),
) -> Element | None:
    """Return tables that compare the replicas, or None. The cells in `marked` are highlighted as wrong."""
    readable = {node_id: _with_node_ids_joined(replica, members) for node_id, replica in replicas.items()}
    conflicts = [_conflict_with_node_ids_joined(cell, members) for cell in marked]
    compared = titled_comparison(heading, readable, evidence=ConflictEvidence(conflicts))
    if compared is None:
        return None
    if not any(table.is_essential for table in compared.tables):
        compared = compared._replace(tables=_with_one_unfolded(compared.tables))
    return elements(compared)


def _with_one_unfolded(tables: Sequence[Table]) -> list[Table]:
    """Unfold a single table, for nodes that declare no fields. If there is a log, it goes first."""
    log_first = sorted(tables, key=lambda table: "log" not in table.title.split("."))
    return [table._replace(is_essential=index == 0) for index, table in enumerate(log_first)]


def _with_node_ids_joined(replica: Replica, members: Sequence[str]) -> Replica:
    """Rewrite collections of node ids, since a real process reports its sets and dicts as tuples."""
    # Joining would break two comparisons: of logs and tables by entry, and of attributes with saved values.
    tabular = {name for name, field in replica.display.fields.items() if field.kind != VALUE}
    compared_as_is = {"log", *tabular, *replica.storage}
    attributes = {
        name: value if name in compared_as_is else _join_node_ids(value, members)
        for name, value in replica.attributes.items()
    }
    return replica._replace(attributes=attributes)


def _conflict_with_node_ids_joined(cell: Conflict, members: Sequence[str]) -> Conflict:
    """Rewrite a highlighted cell's value like its attribute, so that the two still match."""
    is_log_or_table_entry = cell.key is not None
    if is_log_or_table_entry:
        return cell
    return cell._replace(value=_join_node_ids(cell.value, members))


def _join_node_ids(value: Any, members: Sequence[str]) -> Any:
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
