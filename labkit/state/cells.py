"""Lay out the state of several nodes as table cells. ``replicas`` chooses the fields, and calls this module.

There are two layouts. A *value table* (left) has a column for each simple field. A *strip* (right) shows one
log or dict, with a column for each of its most important indexes or keys::

    node  term  role              index  ⋯  7         ≠ 8
    n1    3     leader            n1        t2 put x  t3 put y
    n2    3     follower          n2        t2 put x  t2 put z

Here "t2" is an entry's term, and ⋯ stands for omitted entries. Differences get a ≠ only if the field is
expected to be equal on all replicas (``Field.agrees``). MISSING stands for an absent value.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby
from os.path import commonprefix
from typing import Any, NamedTuple

from labkit.state.declaration import LOG, Field
from labkit.state.diff import changed_keys
from labkit.state.tables import GAP, Cell, Table
from labkit.state.text import brief, cut, readable, short_form_of
from labkit.state.values import MISSING, entries, fields_of, is_same, is_unchanged

# Widths in characters, which make a table fit a notebook in a window of 1,280 pixels
TABLE_WIDTH = 108
VALUE_WIDTH = 40
KEY_WIDTH = 24

DETAIL_MAX = 400
"""The length of a value in ``Cell.detail``, the longer text behind a cell."""

NARROW_COLUMNS = 10
WIDE_COLUMNS = 6
NARROW_WIDTH = 8
"""A strip has up to NARROW_COLUMNS if no entry is longer than NARROW_WIDTH, and else up to WIDE_COLUMNS."""
ENTRIES_WIDTH = 80
"""The room for entries without a term, which fits a terminal beside the nodes' names."""
COLUMNS_MIN = 3
"""This many columns are kept even if they exceed ENTRIES_WIDTH."""

VALUE_PADDING = 3
ENTRY_PADDING = 2
"""The space between the columns of a value table, and between those of a strip."""
PARTS_MAX = 8
PARTS_DEPTH_MAX = 2
"""A cell lists up to PARTS_MAX parts of an entry, and flattens the parts down to this depth."""
DIGITS_MAX = 20
"""For sorting, the numbers in a key are padded to this length."""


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


Column = tuple[Field, Sequence[ReplicaRow]]
"""A field, and its row for each node that has it."""


# -- single values ------------------------------------------------------------------------------


def value_tables(columns: Sequence[Column], ids: Sequence[str]) -> Iterator[Table]:
    """Yield a column for each field, in as many tables as it takes to fit the width of a page."""
    chunk: list[Column] = []
    room = TABLE_WIDTH
    for field, rows in columns:
        width = VALUE_PADDING + max(len(field.label), *(len(brief(row.value, VALUE_WIDTH)) for row in rows))
        if chunk and width > room:
            yield _value_table(chunk, ids)
            chunk = []
            room = TABLE_WIDTH
        chunk.append((field, rows))
        room -= width
    if chunk:
        yield _value_table(chunk, ids)


def _value_table(columns: Sequence[Column], ids: Sequence[str]) -> Table:
    labels: dict[str, str] = {}
    cells = {node: [Cell()] * len(columns) for node in ids}
    headings = ["node"]
    differing = []
    for index, (field, rows) in enumerate(columns):
        headings.append(field.label)
        for row in rows:
            labels[row.id] = row.label
            cells[row.id][index] = _value_cell(row)
        if field.agrees and _differ(row.value for row in rows):
            differing.append(index)

    lines = [(labels[node], cells[node]) for node in ids if node in labels]
    return Table("", headings, lines, differing)


def _cell(text: str, value: Any, old: Any, is_conflict: bool) -> Cell:
    is_changed = not is_unchanged(value, old)
    details = [] if value is MISSING else [_detail(value)]
    if is_changed and old is not MISSING:
        details.append(f"was {_detail(old)}")
    return Cell(text, detail="; ".join(details), is_changed=is_changed, is_conflict=is_conflict)


def _value_cell(row: ReplicaRow) -> Cell:
    text = brief(row.value, VALUE_WIDTH)
    return _cell(text, row.value, row.old_value, row.is_conflict(key=None, value=row.value))


def _differ(values: Iterable[Any]) -> bool:
    first, *others = list(values) or [None]
    return not all(is_same(first, other) for other in others)


def _detail(value: Any) -> str:
    return readable(value, DETAIL_MAX, is_exact=True)


# -- logs and dicts -----------------------------------------------------------------------------


def strip(field: Field, rows: Sequence[ReplicaRow], mentioned: Collection[str], around: Any) -> Table:
    """Return a table with a column for each of the most important keys of a log or a dict.

    These are the keys near the index `around`. If that is None, ``_important_keys`` chooses them, with the
    help of `mentioned`, the words in the failure's description.
    """
    keys = _sorted_keys(chain.from_iterable((*row.entries, *row.old_entries, *row.conflicts) for row in rows))
    differing = [key for key in keys if field.agrees and _differ(_entries_at(key, rows))]
    if around is None:
        important = _important_keys(rows, keys, differing, mentioned)
    else:
        important = _nearest(keys, around)
    columns = _cells_by_key(rows, keys, important)
    column_keys = _with_gaps(keys, columns)

    key_name = _key_heading(field, rows)
    headings = [GAP if key is MISSING else brief(key, KEY_WIDTH) for key in column_keys]
    note = f"first difference at {key_name} {brief(differing[0], KEY_WIDTH)}" if differing else ""
    return Table(
        title=field.label,
        columns=[key_name, *headings],
        rows=_strip_rows(rows, column_keys, columns),
        differing=[index for index, key in enumerate(column_keys) if key in differing],
        note=note,
    )


def _strip_rows(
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


def _sorted_keys(keys: Iterable[Any]) -> list[Any]:
    """Remove duplicates, and sort in natural order, which puts "k2" before "k10"."""

    def natural(key: Any) -> list[str]:
        parts = re.split(r"(\d+)", brief(key))  # "k10" becomes ["k", "10", ""]
        return [part.zfill(DIGITS_MAX) if part.isdecimal() else part for part in parts]

    unique = list(dict.fromkeys(keys))
    if all(type(key) is int for key in unique):
        return sorted(unique)
    return sorted(unique, key=natural)


def _important_keys(
    rows: Sequence[ReplicaRow], keys: Sequence[Any], differing: Sequence[Any], mentioned: Collection[str]
) -> list[Any]:
    """Return the keys that should get a column, the most important first."""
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


def _nearest(keys: Sequence[Any], around: Any) -> list[Any]:
    """Return a list of one key: the index closest to `around`, or else `around` itself."""
    indexes = [key for key in keys if type(key) is type(around) is int]
    return [min(indexes, key=lambda index: abs(index - around), default=around)]


def _cells_by_key(
    rows: Sequence[ReplicaRow], keys: Sequence[Any], important: Sequence[Any]
) -> dict[Any, list[Cell]]:
    """Return each node's cell for the keys that fit. Long entries get fewer and wider columns."""
    shown = _with_neighbours(keys, important, NARROW_COLUMNS)
    columns = {}
    for key in shown:
        columns[key] = [_entry_cell(key, row) for row in rows]

    all_cells = chain.from_iterable(columns.values())
    if any(len(cell.text) > NARROW_WIDTH for cell in all_cells):
        shown = _with_neighbours(keys, important, WIDE_COLUMNS)
    has_terms = any(row.field.term != "" for row in rows)
    if not has_terms:  # with a term, even a shortened entry is informative
        shown = _keys_that_fit(shown, columns)
    if not shown:
        return {}

    width = min(VALUE_WIDTH, TABLE_WIDTH // len(shown))
    return {key: _shorten_cells(columns[key], width) for key in shown}


def _keys_that_fit(keys: Sequence[Any], columns: Mapping[Any, Sequence[Cell]]) -> list[Any]:
    """Keep the first keys whose columns fit uncut, because a fragment of an entry says nothing."""
    room = ENTRIES_WIDTH
    for count, key in enumerate(keys):
        texts = [brief(key, KEY_WIDTH), *(cell.text for cell in columns[key])]
        room -= ENTRY_PADDING + min(VALUE_WIDTH, max(map(len, texts)))
        if room < 0 and count >= COLUMNS_MIN:
            return list(keys[:count])
    return list(keys)


def _with_neighbours(keys: Sequence[Any], important: Sequence[Any], limit: int) -> list[Any]:
    """Choose up to `limit` keys: the `important` ones (or else the first), and then those beside them."""
    index_of = {key: index for index, key in enumerate(keys)}
    centres = [index_of[key] for key in important if key in index_of] or [0]

    nearby = []
    for distance in range(limit):
        for centre in centres:
            nearby += [centre - distance, centre + distance]
    chosen = [keys[index] for index in dict.fromkeys(nearby) if 0 <= index < len(keys)]
    return chosen[:limit]


def _with_gaps(keys: Sequence[Any], shown: Collection[Any]) -> list[Any]:
    """Replace each run of keys that are not shown with one MISSING."""
    masked = [key if key in shown else MISSING for key in keys]
    return [key for key, _ in groupby(masked)]


def _entry_cell(key: Any, row: ReplicaRow) -> Cell:
    entry = row.entries.get(key, MISSING)
    old = row.old_entries.get(key, MISSING)
    is_conflict = row.is_conflict(key, entry)
    commit_index = row.field.commit_index
    if entry is MISSING:
        return _cell(_absence_text(old, is_conflict), entry, old, is_conflict)

    tag, rest = _split_off_term(entry, row.field.term)
    is_committed = commit_index is not None and type(key) is int and key <= commit_index
    return _cell(_entry_text(rest), entry, old, is_conflict)._replace(tag=tag, is_committed=is_committed)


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


def _shorten_cells(cells: Sequence[Cell], width: int) -> list[Cell]:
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
