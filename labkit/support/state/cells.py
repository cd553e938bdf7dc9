"""Turn a node's value into a cell of a table that compares replicas.

>>> cell = cell_for("3", value=3, old=2, is_conflict=False)
>>> cell.is_changed, cell.detail
(True, '3; was 2')

``replicas`` and ``keyed_table`` arrange such cells.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from labkit.support.state.cell_notation import Cell
from labkit.support.state.declaration import Field
from labkit.support.state.text import readable
from labkit.support.state.values import MISSING, is_same, is_unchanged

# Widths in characters, which make a table fit a notebook in a window of 1,280 pixels
TABLE_WIDTH = 108
VALUE_WIDTH = 40
KEY_WIDTH = 24

DETAIL_MAX = 400
"""The length of a value in ``Cell.detail``, the longer text behind a cell."""


class ReplicaRow(NamedTuple):
    """One node's `value` of a `field` and its `entries` by key, and both before the current step.

    `conflicts` maps keys to the values that violate an invariant. The key None stands for the whole value.
    """

    id: str
    label: str
    field: Field
    value: Any
    entries: Mapping[Any, Any]
    old_value: Any
    old_entries: Mapping[Any, Any]
    conflicts: Mapping[Any, Any]

    def is_conflict(self, key: Any, value: Any) -> bool:
        """Whether the cell for `key` still holds the value that violates the invariant."""
        return key in self.conflicts and is_same(self.conflicts[key], value)


class FieldRows(NamedTuple):
    """A field, and its row for each node that has it."""

    field: Field
    rows: Sequence[ReplicaRow]


def cell_for(text: str, value: Any, old: Any, is_conflict: bool) -> Cell:
    """Return a cell that shows `text` for a `value`, which was `old` before the current step."""
    is_changed = not is_unchanged(value, old)
    details = [] if value is MISSING else [_detail(value)]
    if is_changed and old is not MISSING:
        details.append(f"was {_detail(old)}")
    return Cell(text, detail="; ".join(details), is_changed=is_changed, is_conflict=is_conflict)


def _detail(value: Any) -> str:
    return readable(value, DETAIL_MAX, is_exact=True)


def values_differ(values: Iterable[Any]) -> bool:
    """Whether any two of the values are unequal."""
    first, *others = list(values) or [None]
    return not all(is_same(first, other) for other in others)
