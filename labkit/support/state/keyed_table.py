"""Show one log or dict of several nodes, with a column for each of its most important indexes or keys:

    index  ⋯  7         ≠ 8
    n1        t2 put x  t3 put y
    n2        t2 put x  t2 put z

Here "t2" is an entry's term, and ⋯ stands for omitted entries. Differences get a ≠ only if the field is
expected to be equal on all replicas (``Field.agrees``).

In a long log or dict, only some keys get a column. If replicas with 20 log entries begin to differ at index
8, the important keys are 8 and the last index. Their neighbours get the remaining columns:

>>> keys = range(1, 21)
>>> shown = with_neighbours(keys, important=[8, 20], limit=5)
>>> ["gap" if key is MISSING else key for key in with_gaps(keys, shown)]
['gap', 7, 8, 9, 'gap', 19, 20]
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby, takewhile
from typing import Any

from labkit.support.state.cell_notation import Cell
from labkit.support.state.cells import (
    DETAIL_MAX,
    KEY_WIDTH,
    TABLE_WIDTH,
    VALUE_WIDTH,
    ReplicaRow,
    cell_for,
    values_differ,
)
from labkit.support.state.declaration import LOG, Field
from labkit.support.state.node_table import GAP, Table
from labkit.support.state.state_change import changed_keys
from labkit.support.state.text import brief, cut, short_form_of
from labkit.support.state.values import MISSING, entries, fields_of

NARROW_COLUMNS = 10
WIDE_COLUMNS = 6
NARROW_WIDTH = 8
"""A table has up to NARROW_COLUMNS if no entry is longer than NARROW_WIDTH, and else up to WIDE_COLUMNS."""
UNCUT_TABLE_WIDTH = 80
"""The total width of columns whose entries are shown whole. It fits a terminal beside the nodes' names."""
COLUMNS_MIN = 3
"""This many columns are kept even if they exceed UNCUT_TABLE_WIDTH."""
ENTRY_PADDING = 2
"""The space between two columns."""


def table_by_key(field: Field, rows: Sequence[ReplicaRow], mentioned: Collection[str], around: Any) -> Table:
    """Return a table with a column for each of the most important keys of a log or a dict.

    These are the keys near the index `around`. If that is None, ``important_keys`` chooses them, with the
    help of `mentioned`, the words in the failure's description.

    Each of `rows` has one node's entries by key: now, before this step, and those that violate an invariant.
    """
    keys = sorted_keys(chain.from_iterable((*row.entries, *row.old_entries, *row.conflicts) for row in rows))
    differing = [key for key in keys if field.agrees and values_differ(_entries_at(key, rows))]
    if around is None:
        important = important_keys(rows, keys, differing, mentioned)
    else:
        important = [nearest_key(keys, around)]
    columns = _cells_by_key(rows, keys, important)
    column_keys = with_gaps(keys, columns)

    key_name = _key_heading(field, rows)
    headings = [GAP if key is MISSING else brief(key, KEY_WIDTH) for key in column_keys]
    note = f"first difference at {key_name} {brief(differing[0], KEY_WIDTH)}" if differing else ""
    return Table(
        title=field.label,
        columns=[key_name, *headings],
        rows=_labelled_rows(rows, column_keys, columns),
        differing=[index for index, key in enumerate(column_keys) if key in differing],
        note=note,
    )


def _labelled_rows(
    rows: Sequence[ReplicaRow], column_keys: Sequence[Any], columns: Mapping[Any, Sequence[Cell]]
) -> list[tuple[str, list[Cell]]]:
    """Turn columns of cells into labelled rows. A gap gets an empty cell."""
    lines = []
    for index, row in enumerate(rows):
        cells = [columns[key][index] if key in columns else Cell() for key in column_keys]
        lines.append((row.label, cells))
    return lines


def _key_heading(field: Field, rows: Sequence[ReplicaRow]) -> str:
    if field.kind == LOG:
        return "index"
    return "key" if any(isinstance(row.value, dict) for row in rows) else "position"


def _entries_at(key: Any, rows: Sequence[ReplicaRow]) -> Iterator[Any]:
    return (row.entries[key] for row in rows if key in row.entries)


def _cells_by_key(
    rows: Sequence[ReplicaRow], keys: Sequence[Any], important: Sequence[Any]
) -> dict[Any, list[Cell]]:
    """Return each node's cell for the keys that fit. Long entries get fewer and wider columns."""
    shown = with_neighbours(keys, important, NARROW_COLUMNS)  # the most important first
    columns = {}
    for key in shown:
        columns[key] = [entry_cell(key, row) for row in rows]

    all_cells = chain.from_iterable(columns.values())
    if any(len(cell.text) > NARROW_WIDTH for cell in all_cells):
        shown = with_neighbours(keys, important, WIDE_COLUMNS)

    # A shortened entry is still useful if it shows its term. Without terms, prefer fewer, whole entries.
    has_terms = any(row.field.term != "" for row in rows)  # ``term`` says where an entry stores its term
    if not has_terms:
        shown = _keys_that_fit(shown, columns)
    if not shown:
        return {}

    # The remaining columns share TABLE_WIDTH equally, and none gets more than VALUE_WIDTH.
    width = min(VALUE_WIDTH, TABLE_WIDTH // len(shown))
    return {key: shorten_cells(columns[key], width) for key in shown}


def _keys_that_fit(keys: Sequence[Any], columns: Mapping[Any, Sequence[Cell]]) -> list[Any]:
    """Drop keys from the end, where the least important are, until the columns fit UNCUT_TABLE_WIDTH."""
    room = UNCUT_TABLE_WIDTH
    for count, key in enumerate(keys):
        texts = [brief(key, KEY_WIDTH), *(cell.text for cell in columns[key])]
        room -= ENTRY_PADDING + min(VALUE_WIDTH, max(map(len, texts)))
        if room < 0 and count >= COLUMNS_MIN:
            return list(keys[:count])
    return list(keys)


# -- The cell for one entry ----------------------------------------------------------------------------------

PARTS_MAX = 8
PARTS_DEPTH_MAX = 2
"""A cell lists up to PARTS_MAX parts of an entry, and flattens the parts down to this depth."""


def entry_cell(key: Any, row: ReplicaRow) -> Cell:
    """Return the cell for one node's entry at `key`. The node may have no such entry.

    The log entry ``Entry(term=3, command=("put", "x"))`` becomes the text "put x" with the tag "term 3".
    """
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
    common = takewhile(lambda characters: len(set(characters)) == 1, zip(*texts, strict=False))
    prefix_length = len(list(common)) if are_long_and_different else 0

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


# -- Choosing the keys that get a column ---------------------------------------------------------------------

DIGITS_MAX = 20
"""For sorting, the numbers in a key are padded to this length."""


def important_keys(
    rows: Sequence[ReplicaRow], keys: Sequence[Any], differing: Sequence[Any], mentioned: Collection[str]
) -> list[Any]:
    """Return the keys that should get a column, the most important first.

    The replicas disagree at the `differing` keys. `mentioned` has the words of the failure's description.
    """
    conflicts: list[Any] = []
    changed: list[Any] = []
    for row in rows:
        conflicts += row.conflicts
        changed += changed_keys(row.old_entries, row.entries)
    named = [key for key in keys if type(key) in (int, str) and brief(key).strip("'") in mentioned]

    return [
        *conflicts,
        *differing[:1],  # where the replicas begin to differ
        *changed[:1],  # the first change of the current step
        *named[-3:],  # the last keys that the failure's description mentions
        *_extreme_indexes(rows),
        *differing[1:3],  # the next two differences
    ]


def _extreme_indexes(rows: Sequence[ReplicaRow]) -> list[int]:
    """Return the highest commit index and last index among the nodes, and then the lowest of each."""
    commit_indexes = [row.field.commit_index for row in rows if row.field.commit_index]
    last_indexes = [max(row.entries) for row in rows if set(map(type, row.entries)) == {int}]
    groups = [indexes for indexes in (commit_indexes, last_indexes) if indexes]
    return [*map(max, groups), *map(min, groups)]


def nearest_key(keys: Sequence[Any], around: Any) -> Any:
    """Return the index closest to `around`, or else `around` itself."""
    indexes = [key for key in keys if type(key) is type(around) is int]
    return min(indexes, key=lambda index: abs(index - around), default=around)


def with_neighbours(keys: Sequence[Any], important: Sequence[Any], limit: int) -> list[Any]:
    """Choose up to `limit` keys: the `important` ones (or else the first), and then those beside them."""
    index_of = {key: index for index, key in enumerate(keys)}
    centres = [index_of[key] for key in important if key in index_of] or [0]

    nearby = []
    for distance in range(limit):
        for centre in centres:
            nearby += [centre - distance, centre + distance]
    chosen = [keys[index] for index in dict.fromkeys(nearby) if 0 <= index < len(keys)]
    return chosen[:limit]


def with_gaps(keys: Sequence[Any], shown: Collection[Any]) -> list[Any]:
    """Replace each run of keys that are not shown with one MISSING."""
    masked = [key if key in shown else MISSING for key in keys]
    return [key for key, _ in groupby(masked)]


def sorted_keys(keys: Iterable[Any]) -> list[Any]:
    """Remove duplicates, and sort in natural order, which puts "k2" before "k10"."""

    def natural(key: Any) -> list[str]:
        parts = re.split(r"(\d+)", brief(key))  # "k10" becomes ["k", "10", ""]
        return [part.zfill(DIGITS_MAX) if part.isdecimal() else part for part in parts]

    unique = list(dict.fromkeys(keys))
    if all(type(key) is int for key in unique):
        return sorted(unique)
    return sorted(unique, key=natural)
