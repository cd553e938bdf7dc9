"""Lay out the values of one field on several nodes as the cells of a table."""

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

TABLE_WIDTH, VALUE_WIDTH, KEY_WIDTH, DETAIL_MAX = 108, 40, 24, 400
"""Limits in characters, which make a table fit a notebook in a window of 1,280 pixels."""
NARROW_COLUMNS, WIDE_COLUMNS, NARROW_WIDTH = 10, 6, 8
"""A strip has up to NARROW_COLUMNS if no entry is longer than NARROW_WIDTH, and else up to WIDE_COLUMNS."""
ENTRIES_WIDTH = 80
"""The room for entries without a term, which fits a terminal beside the nodes' names."""
COLUMNS_MIN = 3
PARTS_MAX = 8


class Row(NamedTuple):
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


Column = tuple[Field, Sequence[Row]]


# -- single values ------------------------------------------------------------------------------


def value_tables(columns: Sequence[Column], ids: Sequence[str]) -> Iterator[Table]:
    """Yield a column for each field, in as many tables as it takes to fit the width of a page."""
    chunk: list[Column] = []
    room = TABLE_WIDTH
    for field, rows in columns:
        width = 3 + max(len(field.label), *(len(brief(row.value, VALUE_WIDTH)) for row in rows))
        if chunk and width > room:
            yield _value_table(chunk, ids)
            chunk, room = [], TABLE_WIDTH
        chunk.append((field, rows))
        room -= width
    if chunk:
        yield _value_table(chunk, ids)


def _value_table(columns: Sequence[Column], ids: Sequence[str]) -> Table:
    labels = {row.id: row.label for _, rows in columns for row in rows}
    cells = [{row.id: _value_cell(row) for row in rows} for _, rows in columns]
    lines = [(labels[id], [column.get(id, Cell()) for column in cells]) for id in ids if id in labels]
    differs = (field.agrees and _differ(row.value for row in rows) for field, rows in columns)
    differing = [place for place, is_different in enumerate(differs) if is_different]
    return Table("", ["node", *(field.label for field, _ in columns)], lines, differing)


def _cell(text: str, value: Any, old: Any, is_conflict: bool) -> Cell:
    is_changed = not is_unchanged(value, old)
    details = [] if value is MISSING else [_detail(value)]
    if is_changed and old is not MISSING:
        details.append(f"was {_detail(old)}")
    return Cell(text, detail="; ".join(details), is_changed=is_changed, is_conflict=is_conflict)


def _value_cell(row: Row) -> Cell:
    return _cell(brief(row.value, VALUE_WIDTH), row.value, row.old_value, row.is_conflict(None, row.value))


def _differ(values: Iterable[Any]) -> bool:
    first, *others = list(values) or [None]
    return not all(is_same(first, other) for other in others)


def _detail(value: Any) -> str:
    return readable(value, DETAIL_MAX, is_exact=True)


# -- logs and dicts -----------------------------------------------------------------------------


def strip(field: Field, rows: Sequence[Row], mentioned: Collection[str], around: Any) -> Table:
    """Return a table with a column for each of the most important keys of a log or a dict."""
    keys = _sorted_keys(chain.from_iterable((*row.entries, *row.old_entries, *row.conflicts) for row in rows))
    differing = [key for key in keys if field.agrees and _differ(_entries_at(key, rows))]
    important = (
        _important_keys(rows, keys, differing, mentioned) if around is None else _nearest(keys, around)
    )
    columns = _columns(rows, keys, important)
    places = _with_gaps(keys, columns)
    grid = [columns.get(key, [Cell()] * len(rows)) for key in places]
    heading = _heading(field, rows)
    return Table(
        field.label,
        [heading, *(GAP if key is MISSING else brief(key, KEY_WIDTH) for key in places)],
        [(row.label, [cells[number] for cells in grid]) for number, row in enumerate(rows)],
        [place for place, key in enumerate(places) if key in differing],
        f"first difference at {heading} {brief(differing[0], KEY_WIDTH)}" if differing else "",
    )


def _heading(field: Field, rows: Sequence[Row]) -> str:
    if field.kind == LOG:
        return "index"
    return "key" if any(isinstance(row.value, dict) for row in rows) else "position"


def _entries_at(key: Any, rows: Sequence[Row]) -> Iterator[Any]:
    return (row.entries[key] for row in rows if key in row.entries)


def _sorted_keys(keys: Iterable[Any]) -> list[Any]:
    """Remove duplicates, and sort in natural order, which puts "k2" before "k10"."""

    def natural(key: Any) -> list[str]:
        return [part.zfill(20) if part.isdecimal() else part for part in re.split(r"(\d+)", brief(key))]

    unique = list(dict.fromkeys(keys))
    return sorted(unique, key=None if all(type(key) is int for key in unique) else natural)


def _important_keys(
    rows: Sequence[Row], keys: Sequence[Any], differing: Sequence[Any], mentioned: Collection[str]
) -> list[Any]:
    """Return the keys that should get a column, the most important first."""
    conflicts = [key for row in rows for key in row.conflicts]
    named = [key for key in keys if type(key) in (int, str) and brief(key).strip("'") in mentioned]
    changed = [key for row in rows for key in changed_keys(row.old_entries, row.entries)]
    commits = [row.field.commit_index for row in rows if row.field.commit_index]
    ends = [max(row.entries) for row in rows if set(map(type, row.entries)) == {int}]
    extremes = [pick(points) for pick in (max, min) for points in (commits, ends) if points]
    return [*conflicts, *differing[:1], *changed[:1], *named[-3:], *extremes, *differing[1:3]]


def _nearest(keys: Sequence[Any], around: Any) -> list[Any]:
    indexes = [key for key in keys if type(key) is type(around) is int]
    return [min(indexes, key=lambda index: abs(index - around), default=around)]


def _columns(rows: Sequence[Row], keys: Sequence[Any], important: Sequence[Any]) -> dict[Any, list[Cell]]:
    """Return each node's cell for the keys that fit. Long entries get fewer and wider columns."""
    shown = _with_neighbours(keys, important, NARROW_COLUMNS)
    columns = {key: [_entry_cell(key, row) for row in rows] for key in shown}
    if any(len(cell.text) > NARROW_WIDTH for cells in columns.values() for cell in cells):
        shown = _with_neighbours(keys, important, WIDE_COLUMNS)
    if all(row.field.term == "" for row in rows):
        shown = _legible(shown, columns)
    return {key: _fitted(columns[key], min(VALUE_WIDTH, TABLE_WIDTH // len(shown))) for key in shown}


def _legible(keys: Sequence[Any], columns: Mapping[Any, Sequence[Cell]]) -> list[Any]:
    """Keep the first keys whose columns fit uncut, because a fragment of an entry says nothing."""
    room = ENTRIES_WIDTH
    for count, key in enumerate(keys):
        texts = [brief(key, KEY_WIDTH), *(cell.text for cell in columns[key])]
        room -= 2 + min(VALUE_WIDTH, max(map(len, texts)))
        if room < 0 and count >= COLUMNS_MIN:
            return list(keys[:count])
    return list(keys)


def _with_neighbours(keys: Sequence[Any], important: Sequence[Any], most: int) -> list[Any]:
    """Choose up to `most` keys: the `important` ones, and then those beside them."""
    places = {key: place for place, key in enumerate(keys)}
    centres = [places[key] for key in important if key in places] or [0]
    near = (centre + step for distance in range(most) for centre in centres for step in (-distance, distance))
    return [keys[place] for place in dict.fromkeys(near) if 0 <= place < len(keys)][:most]


def _with_gaps(keys: Sequence[Any], shown: Collection[Any]) -> list[Any]:
    """Replace each run of keys that are not shown with one MISSING."""
    return [key for key, _ in groupby(key if key in shown else MISSING for key in keys)]


def _entry_cell(key: Any, row: Row) -> Cell:
    entry, old = row.entries.get(key, MISSING), row.old_entries.get(key, MISSING)
    is_conflict, commit_index = row.is_conflict(key, entry), row.field.commit_index
    if entry is MISSING:
        text = "(removed)" if old is not MISSING else "(missing)" if is_conflict else ""
        return _cell(text, entry, old, is_conflict)
    tag, rest = _without_term(entry, row.field.term)
    is_committed = commit_index is not None and type(key) is int and key <= commit_index
    return _cell(_label(rest), entry, old, is_conflict)._replace(tag=tag, is_committed=is_committed)


def _without_term(entry: Any, term: str | int) -> tuple[str, Any]:
    """Split a log entry into a tag, such as "term 3", and its other parts."""
    parts = dict(fields_of(entry) if isinstance(term, str) and isinstance(entry, tuple) else entries(entry))
    if term == "" or term not in parts:
        return "", entry
    number = _label(parts.pop(term)).replace(" ", ".")
    return cut(f"{term if isinstance(term, str) else 'term'} {number}", KEY_WIDTH), tuple(parts.values())


def _label(value: Any, depth: int = 0) -> str:
    """List the values in an entry without names or brackets, as in "c1 3 put x"."""
    parts = list(value if isinstance(value, tuple) else fields_of(value).values())
    if not parts or depth > 2 or short_form_of(value):
        return brief(value, DETAIL_MAX)
    text = " ".join(_label(part, depth + 1) for part in parts[:PARTS_MAX])
    return f"{text} …" if len(parts) > PARTS_MAX else text


def _fitted(cells: Sequence[Cell], width: int) -> list[Cell]:
    """Cut a column's texts to `width`. If long texts differ, show the part where they begin to differ."""
    texts = list({cell.text for cell in cells if cell.text})
    is_cut = len(texts) > 1 and max(map(len, texts)) > width
    shared = len(commonprefix(texts)) if is_cut else 0  # noqa: RUF071 - not paths
    start = shared - width // 4 if shared >= width // 2 - 1 else 0
    rests = ["…" + cell.text[start:] if start and cell.text else cell.text for cell in cells]
    return [cell._replace(text=cut(rest, width)) for cell, rest in zip(cells, rests, strict=True)]
