"""Format an entry of a log or a dict as a narrow cell of a ``keyed_table``, which compares replicas.

The log entry ``Entry(term=3, command=("put", "x"))`` becomes the text "put x" with the tag "term 3".

A ``ReplicaRow`` has one node's entries, now and before the current step (`old_entries`). An entry is a
*conflict* if it violates an invariant.
"""

from __future__ import annotations

from collections.abc import Sequence
from os.path import commonprefix
from typing import Any

from labkit.state.cell_notation import Cell
from labkit.state.cells import DETAIL_MAX, KEY_WIDTH, ReplicaRow, cell_for
from labkit.state.text import brief, cut, short_form_of
from labkit.state.values import MISSING, entries, fields_of

PARTS_MAX = 8
PARTS_DEPTH_MAX = 2
"""A cell lists up to PARTS_MAX parts of an entry, and flattens the parts down to this depth."""


def entry_cell(key: Any, row: ReplicaRow) -> Cell:
    """Return the cell for one node's entry at `key`. The node may have no such entry."""
    entry = row.entries.get(key, MISSING)
    old = row.old_entries.get(key, MISSING)
    is_conflict = row.is_conflict(key, entry)
    commit_index = row.field.commit_index
    if entry is MISSING:
        return cell_for(_absence_text(old, is_conflict), entry, old, is_conflict)

    tag, rest = _split_off_term(entry, row.field.term)
    is_committed = commit_index is not None and type(key) is int and key <= commit_index
    return cell_for(_entry_text(rest), entry, old, is_conflict)._replace(tag=tag, is_committed=is_committed)


def _absence_text(old: Any, is_conflict: bool) -> str:
    if old is not MISSING:
        return "(removed)"
    return "(missing)" if is_conflict else ""


def _split_off_term(entry: Any, term: str | int) -> tuple[str, Any]:
    """Split a log entry into a tag, such as "term 3", and its other parts.

    `term` is the name or the position of the entry's term, or "" if it has none.
    """
    is_named = isinstance(term, str)
    parts = dict(fields_of(entry) if is_named and isinstance(entry, tuple) else entries(entry))
    if term == "" or term not in parts:
        return "", entry

    name = term if is_named else "term"
    number = _entry_text(parts.pop(term)).replace(" ", ".")  # a ballot such as (3, "n1") becomes "3.n1"
    return cut(f"{name} {number}", KEY_WIDTH), tuple(parts.values())


def _entry_text(value: Any, depth: int = 0) -> str:
    """List the values in an entry without names or brackets, as in "c1 3 put x"."""
    parts = list(value if isinstance(value, tuple) else fields_of(value).values())
    if not parts or depth > PARTS_DEPTH_MAX or short_form_of(value):
        return brief(value, DETAIL_MAX)
    text = " ".join(_entry_text(part, depth + 1) for part in parts[:PARTS_MAX])
    return f"{text} …" if len(parts) > PARTS_MAX else text


def shorten_cells(cells: Sequence[Cell], width: int) -> list[Cell]:
    """Cut a column's texts to `width`. If long texts differ, show the part where they begin to differ."""
    texts = list({cell.text for cell in cells if cell.text})
    are_long_and_different = len(texts) > 1 and max(map(len, texts)) > width
    prefix_length = len(commonprefix(texts)) if are_long_and_different else 0  # noqa: RUF071 - not paths

    # ``cut`` keeps half of the width from each end of a text. If the common prefix would fill the first half,
    # start shortly before the difference instead.
    may_hide_difference = prefix_length >= width // 2 - 1
    context_length = width // 4
    start = prefix_length - context_length if may_hide_difference else 0

    fitted = []
    for cell in cells:
        text = "…" + cell.text[start:] if start and cell.text else cell.text
        fitted.append(cell._replace(text=cut(text, width)))
    return fitted
