"""Lay out the values of one field on several nodes as the cells of a table."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from os.path import commonprefix
from typing import Any, NamedTuple

from labkit.state.declaration import LOG, Field
from labkit.state.diff import changed_keys
from labkit.state.tables import GAP, Cell, Table
from labkit.state.text import brief, cut, readable, short_form_of
from labkit.state.values import MISSING, entries, fields_of, is_same

TABLE_WIDTH, VALUE_WIDTH, KEY_WIDTH, DETAIL_MAX = 108, 40, 24, 400
"""Limits in characters, which make a table fit a notebook in a window of 1,280 pixels."""
NARROW_COLUMNS, WIDE_COLUMNS, NARROW_WIDTH = 10, 6, 8
"""A strip has up to NARROW_COLUMNS if no entry is longer than NARROW_WIDTH, and else up to WIDE_COLUMNS."""


class Row(NamedTuple):
    """One node's `value` of a `field`, and both before the current step. `before` may be MISSING.

    `conflicts` maps keys to the values that violate an invariant. The key None stands for the whole value.
    """

    id: str
    label: str
    field: Field
    value: Any
    field_before: Field
    before: Any
    conflicts: Mapping[Any, Any]

    def is_conflict(self, key: Any, value: Any) -> bool:
        """Whether the cell for `key` still holds the value that violates the invariant."""
        return key in self.conflicts and is_same(self.conflicts[key], value)


# -- single values ------------------------------------------------------------------------------


def value_tables(columns: Sequence[tuple[Field, Sequence[Row]]], ids: Sequence[str]) -> Iterator[Table]:
    """Yield a column for each field, in as many tables as it takes to fit the width of a page."""
    chunk: list[tuple[Field, Sequence[Row]]] = []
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


def _value_table(columns: Sequence[tuple[Field, Sequence[Row]]], ids: Sequence[str]) -> Table:
    labels = {row.id: row.label for _, rows in columns for row in rows}
    cells = [{row.id: _value_cell(row) for row in rows} for _, rows in columns]
    lines = [(labels[id], [column.get(id, Cell()) for column in cells]) for id in ids if id in labels]
    differing = [
        place
        for place, (field, rows) in enumerate(columns)
        if field.agrees and _differ(row.value for row in rows)
    ]
    return Table("", ["node", *(field.label for field, _ in columns)], lines, differing)


def _value_cell(row: Row) -> Cell:
    cell = Cell(
        brief(row.value, VALUE_WIDTH), "", _detail(row.value), is_conflict=row.is_conflict(None, row.value)
    )
    if row.before is MISSING or is_same(row.before, row.value):
        return cell
    return cell._replace(detail=f"{cell.detail}; was {_detail(row.before)}", is_changed=True)


def _differ(values: Iterable[Any]) -> bool:
    first, *others = list(values) or [None]
    return not all(is_same(first, other) for other in others)


def _detail(value: Any) -> str:
    return readable(value, DETAIL_MAX, is_exact=True)


# -- logs and dicts -----------------------------------------------------------------------------


class _Line(NamedTuple):
    """A row with its entries by key, after and before the current step."""

    row: Row
    now: Mapping[Any, Any]
    before: Mapping[Any, Any]


def strip(field: Field, rows: Sequence[Row], mentioned: Collection[str], around: Any) -> Table:
    """Return a table with a column for each of the most important keys of a log or a dict."""
    lines = [_line(row) for row in rows]
    keys = _sorted_keys(chain.from_iterable((*line.now, *line.before, *line.row.conflicts) for line in lines))
    differing = [key for key in keys if field.agrees and _differ(_entries_at(key, lines))]
    important = (
        _important_keys(lines, keys, differing, mentioned) if around is None else _nearest(keys, around)
    )
    shown = _with_neighbours(keys, important, NARROW_COLUMNS)
    columns = {key: _column(key, lines) for key in shown}
    if any(len(cell.text) > NARROW_WIDTH for cells in columns.values() for cell in cells):
        shown = _with_neighbours(keys, important, WIDE_COLUMNS)
    width = min(VALUE_WIDTH, TABLE_WIDTH // max(1, len(shown)))
    places = _with_gaps(keys, shown)
    grid = [[Cell()] * len(lines) if key is GAP else _fitted(columns[key], width) for key in places]
    is_keyed = any(isinstance(row.value, dict) for row in rows)
    heading = "index" if field.kind == LOG else "key" if is_keyed else "position"
    return Table(
        field.label,
        [heading, *_headings(places)],
        [(row.label, [cells[number] for cells in grid]) for number, row in enumerate(rows)],
        [place for place, key in enumerate(places) if key is not GAP and key in differing],
        f"first difference at {heading} {brief(differing[0], KEY_WIDTH)}" if differing else "",
    )


def _line(row: Row) -> _Line:
    now = row.field.entries(row.value)
    return _Line(row, now, now if row.before is MISSING else row.field_before.entries(row.before))


def _entries_at(key: Any, lines: Sequence[_Line]) -> Iterator[Any]:
    return (line.now[key] for line in lines if key in line.now)


def _sorted_keys(keys: Iterable[Any]) -> list[Any]:
    """Remove duplicates, and sort in natural order, which puts "k2" before "k10"."""

    def natural(key: Any) -> list[str]:
        return [part.zfill(20) if part.isdecimal() else part for part in re.split(r"(\d+)", brief(key))]

    unique = list(dict.fromkeys(keys))
    return sorted(unique, key=None if all(type(key) is int for key in unique) else natural)


def _important_keys(
    lines: Sequence[_Line], keys: Sequence[Any], differing: Sequence[Any], mentioned: Collection[str]
) -> list[Any]:
    """Return the keys that should get a column, the most important first."""
    conflicts = [key for line in lines for key in line.row.conflicts]
    named = [key for key in keys if type(key) in (int, str) and brief(key) in mentioned]
    changed = [key for line in lines for key in changed_keys(line.before, line.now)]
    commits = [line.row.field.commit_index for line in lines if line.row.field.commit_index]
    ends = [max(line.now) for line in lines if line.now and all(type(key) is int for key in line.now)]
    extremes = [pick(points) for pick in (max, min) for points in (commits, ends) if points]
    return [
        *conflicts,
        *differing[:1],
        *changed[:1],
        *named[-3:],
        *extremes,
        *commits,
        *ends,
        *differing[1:3],
    ]


def _nearest(keys: Sequence[Any], around: Any) -> list[Any]:
    indexes = [key for key in keys if type(key) is type(around) is int]
    return [min(indexes, key=lambda index: abs(index - around), default=around)]


def _with_neighbours(keys: Sequence[Any], important: Sequence[Any], most: int) -> list[Any]:
    """Choose up to `most` keys: the `important` ones, and then those beside them."""
    places = {key: place for place, key in enumerate(keys)}
    centres = [places[key] for key in important if key in places] or [0]
    near = (centre + step for distance in range(most) for centre in centres for step in (-distance, distance))
    chosen = [place for place in dict.fromkeys(near) if 0 <= place < len(keys)][:most]
    return [keys[place] for place in sorted(chosen)]


def _with_gaps(keys: Sequence[Any], shown: Sequence[Any]) -> list[Any]:
    """Replace each run of keys that are not shown with one ``GAP``."""
    places: list[Any] = []
    for key in keys:
        if key in shown:
            places.append(key)
        elif not places or places[-1] is not GAP:
            places.append(GAP)
    return places


def _headings(places: Sequence[Any]) -> list[str]:
    """Format the keys, with quotes if 1 and "1" would otherwise look the same."""
    keys = [key for key in places if key is not GAP]
    are_distinct = len({brief(key, KEY_WIDTH) for key in keys}) == len(keys)
    formatted = brief if are_distinct else readable
    return [GAP if key is GAP else formatted(key, KEY_WIDTH) for key in places]


def _column(key: Any, lines: Sequence[_Line]) -> list[Cell]:
    """Return each node's cell for one key. If a label hides a difference, the entries are shown in full."""
    cells = [_entry_cell(key, line) for line in lines]
    present = [(cell, line.now[key]) for cell, line in zip(cells, lines, strict=True) if key in line.now]
    labels = {(cell.tag, cell.text) for cell, _ in present}
    if len(labels) == 1 and _differ(entry for _, entry in present):
        return [
            cell._replace(text=_detail(line.now[key])) if key in line.now else cell
            for cell, line in zip(cells, lines, strict=True)
        ]
    return cells


def _entry_cell(key: Any, line: _Line) -> Cell:
    entry, old, field = line.now.get(key, MISSING), line.before.get(key, MISSING), line.row.field
    flags = Cell(is_changed=not is_same(entry, old), is_conflict=line.row.is_conflict(key, entry))
    was = f"was {_detail(old)}" if flags.is_changed and old is not MISSING else ""
    if entry is MISSING:
        return flags._replace(
            text="(removed)" if was else "(missing)" if flags.is_conflict else "", detail=was
        )
    tag, rest = _without_term(entry, field.term)
    return flags._replace(
        text=_label(rest),
        tag=tag,
        detail="; ".join(filter(None, [_detail(entry), was])),
        is_committed=field.commit_index is not None and type(key) is int and key <= field.commit_index,
    )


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
    return " ".join(_label(part, depth + 1) for part in parts[:8] if part is not None) or "None"


def _fitted(cells: Sequence[Cell], width: int) -> list[Cell]:
    """Cut a column's texts to `width`. If long texts differ, show the part where they begin to differ."""
    texts = list({cell.text for cell in cells if cell.text})
    is_cut = len(texts) > 1 and max(map(len, texts)) > width
    shared = len(commonprefix(texts)) if is_cut else 0  # noqa: RUF071 - not paths
    start = shared - width // 4 if shared >= width // 2 - 1 else 0
    rests = ["…" + cell.text[start:] if start and cell.text else cell.text for cell in cells]
    return [cell._replace(text=cut(rest, width)) for cell, rest in zip(cells, rests, strict=True)]
