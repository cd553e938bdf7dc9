"""Compare the state of replicas: logs are aligned by index, dicts by key, and scalars side by side."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain
from os.path import commonprefix
from typing import Any, NamedTuple

from labkit.nodes.formatting import brief, cut, short_form_of
from labkit.nodes.handle import view
from labkit.nodes.message import NodeId, is_message
from labkit.nodes.replica_fields import (
    ERAS,
    INDEXES,
    LOG,
    Items,
    commit_index,
    entry_fields,
    fields_of,
    is_placeholder,
    resolve_pairs,
    sorted_fields,
)
from labkit.nodes.replica_tables import GAP, Cell, Comparison, Table
from labkit.nodes.value_text import readable

TABLES_MAX, ROWS_MAX, COLUMNS_MAX = 12, 9, 10
TABLE_WIDTH, STRIP_WIDTH, SCALAR_MAX, DETAIL_MAX = 120, 132, 44, 400
"""Limits in characters, which make a table fit a notebook in a window of 1,280 pixels."""
LEGIBLE_WIDTH, COLUMNS_MIN = 18, 6
"""A strip shows fewer columns, down to COLUMNS_MIN, rather than cut its cells below this width."""
SAVED = "saved "
UNALIGNED = "the log may be compacted, so these positions are not indexes"
_FIRST = re.compile(r"role|^state$|term$|view$|ballot$|promised|voted|commit|applied|executed|config$")
"""Matches the names of the scalars that are listed first."""
_MENTIONED = re.compile(r"(?:index|slot|shard|entry) (\d{1,9})")
_EMPTY = Items({}, "key")

ProtocolView = Callable[[Any, Sequence[tuple[Any, ...]], str], Sequence[Table]]
"""A lab's own tables, computed from a run's ``System``, the rows of its trace so far, and its failure."""


class Replica(NamedTuple):
    """A node's state. If it is down, `attributes` are its last ones, or empty.

    `before` holds its attributes before the current step, if it took that step. The caller leaves out the
    private fields of given code.
    """

    attributes: Mapping[str, Any]
    storage: Mapping[str, Any] = {}
    status: str = "up"
    before: Mapping[str, Any] | None = None


class _Row(NamedTuple):
    id: NodeId
    label: str
    fields: dict[str, Any]
    before: dict[str, Any]
    commit: int | None


def compare(
    replicas: Mapping[NodeId, Replica], *, about: str = "", around: Any = None, names: Sequence[str] = ()
) -> list[Table]:
    """Return the scalars and a table for each collection that several replicas have, logs first.

    If not everything fits, the nodes, keys and indexes that the text `about` mentions are preferred, and the
    entries near the index `around`. `names` selects fields.
    """
    words = re.findall(r"[\w./-]*\w", about)
    groups = [_group(word) for word in words if word in replicas]
    ids = sorted(replicas, key=lambda id: ([*groups, _group(id)].index(_group(id)), id not in words))
    rows = _rows({id: one for id, one in replicas.items() if id in ids[:ROWS_MAX]})
    wanted = [*re.findall(r"'([^']+)'", about), *map(int, _MENTIONED.findall(about))]
    scalars, collections = [], []
    for name in dict.fromkeys(name for row in rows for name in row.fields):
        having = [row for row in rows if name in row.fields]
        values = [fields[name] for row in having for fields in (row.fields, row.before) if name in fields]
        if len(having) < min(2, len(rows)) and not name.startswith(SAVED):
            continue
        path = name.removeprefix(SAVED)
        if names and path not in names and path.partition(".")[0] not in names:
            continue
        if all(is_placeholder(value) and value == values[0] for value in values):
            continue
        if not all(isinstance(value, Items) or value is None for value in values) or not any(values):
            scalars.append(name)
        elif keys := {key for value in values if value for key in value.entries}:
            is_per_peer = keys <= replicas.keys()  # like match_index, which is not replicated
            collections.append(_collection(name, having, wanted, around, is_per_peer=is_per_peer))
    collections.sort(key=lambda table: _importance(table, wanted))
    scalar_tables = list(_scalars(sorted(scalars, key=lambda name: not _FIRST.search(name)), rows))
    tables = [*scalar_tables[:1], *collections[:3], *scalar_tables[1:], *collections[3:]]
    if tables and ids[ROWS_MAX:]:
        tables[0] = tables[0]._replace(note=f"{ROWS_MAX} of {len(ids)} nodes are shown {tables[0].note}")
    return tables


def comparison(
    title: str, replicas: Mapping[NodeId, Replica], about: str = "", own: Callable[[], Sequence[Table]] = list
) -> Comparison | None:
    """Compare replicas for display, after a lab's `own` tables. Return None if there is nothing to show."""
    try:
        first, tables = own(), compare(replicas, about=about)
    except Exception:  # a value that cannot be compared must not change a verdict
        return None
    shown = [table.tags for table in first]
    tables.sort(
        key=lambda table: any(table.note == UNALIGNED or _repeats(table.tags, tags) for tags in shown)
    )
    return Comparison(title, [*first, *tables][:TABLES_MAX]) if first or tables else None


def _repeats(tags: Mapping[Any, str], shown: Mapping[Any, str]) -> bool:
    """Whether a log has the same terms as one that is already shown, in the columns that both have."""
    common = tags.keys() & shown.keys()
    return any(tags[place] for place in common) and all(tags[place] == shown[place] for place in common)


def _group(id: NodeId) -> str:
    """Return "g1" for an id such as "g1a". Nodes with ids of any other form are in one group."""
    return id[:-1] if re.fullmatch(r".*\d[a-z]", id) else ""


def _rows(replicas: Mapping[NodeId, Replica]) -> list[_Row]:
    """Merge each node's attributes and storage. A saved value is listed separately only if it differs."""
    rows, saved = [], {}
    for id, (attributes, storage, status, before) in replicas.items():
        fields = sorted_fields(attributes, storage)
        earlier = sorted_fields(before, storage) if before else {}
        status = "before its crash" if status == "down" and attributes else status
        label = id if status == "up" else f"{id} ({status})"
        rows.append(_Row(id, label, fields, earlier, commit_index(attributes)))
        saved[id] = sorted_fields(storage, {})
    for name in dict.fromkeys(name for fields in saved.values() for name in fields):
        live = [row for row in rows if name in row.fields]
        is_same = live and all(_is_saved(row.fields[name], saved[row.id].get(name)) for row in live)
        for row in rows:
            if name in saved[row.id] and not is_same:
                row.fields[SAVED + name] = saved[row.id][name]
            if name in saved[row.id] and live and not replicas[row.id].attributes:
                row.fields[name] = saved[row.id][name]  # a node that is down has only its storage
    resolve_pairs([fields for row in rows for fields in (row.fields, row.before)])
    return rows


def _is_saved(value: Any, saved: Any) -> bool:
    if isinstance(value, Items):
        value, saved = value.entries, saved.entries if isinstance(saved, Items) else {}
    return bool(saved is None or value == saved or view(value) == view(saved))


def _importance(table: Table, wanted: Sequence[Any]) -> tuple[bool, ...]:
    is_log = LOG.search(table.title) or (table.columns[0] == "index" and any(c.tag for c in table.cells))
    is_at_issue = any(table.columns[place + 1].strip("'") in wanted for place in table.differing)
    return not is_log, not is_at_issue, not table.differing, not any(cell.is_changed for cell in table.cells)


def _scalars(names: Sequence[str], rows: Sequence[_Row]) -> Iterator[Table]:
    """Yield the scalars in as many tables as it takes to fit the width of a page."""
    chunks, room = list[dict[str, list[Cell]]](), 0
    for name in names:
        cells = [_scalar(name, row) for row in rows]
        width = max(len(name), *(len(cell.text) for cell in cells)) + 3
        if width > room:
            chunks, room = [*chunks, {}], TABLE_WIDTH
        chunks[-1][name], room = cells, room - width
    for chunk in chunks:
        lines = zip(rows, zip(*chunk.values(), strict=True), strict=True)
        shown = [
            (row.label, cells) for row, cells in lines if any(c.text for c in cells) or row.label != row.id
        ]
        yield Table("", ["node", *chunk], shown)


def _scalar(name: str, row: _Row) -> Cell:
    if name not in row.fields:
        return Cell()
    new, old = (_whole(fields.get(name, row.fields[name])) for fields in (row.fields, row.before))
    text, detail = _shown(new, SCALAR_MAX), _shown(new, DETAIL_MAX, is_exact=True)
    if not _differ(new, old):
        return Cell(text, "", detail)
    change = f"{_shown(old, SCALAR_MAX)} → {text}"
    detail += f"; was {_shown(old, DETAIL_MAX)}"
    return Cell(change if len(change) <= SCALAR_MAX else text, "", detail, is_changed=True)


def _whole(value: Any) -> Any:
    if isinstance(value, Items):
        return value.entries if value.keys == "key" else tuple(value.entries.values())
    return value


def _collection(
    name: str, rows: Sequence[_Row], wanted: list[Any], around: Any, *, is_per_peer: bool
) -> Table:
    if is_per_peer or len({_group(row.id) for row in rows}) > 1:
        rows = [
            row for row in rows if any((one.get(name) or _EMPTY).entries for one in (row.fields, row.before))
        ]
    now = {row.id: (row.fields[name] or _EMPTY).entries for row in rows}
    before = {row.id: (row.before.get(name) or row.fields[name] or _EMPTY).entries for row in rows}
    kinds = {row.fields[name].keys for row in rows if now[row.id]}
    is_aligned = "unknown" not in kinds
    keys = [*dict.fromkeys(chain(*now.values(), *before.values()))]
    is_numbered = set(map(type, keys)) <= {int}
    keys.sort(key=None if is_numbered else _natural_order)
    if is_numbered and type(around) is int:
        around = min(keys, key=lambda key: abs(key - around))
    is_log = is_aligned and is_numbered and bool(LOG.search(name))
    commits = {row.id: row.commit for row in rows if is_log and row.commit}

    differing = _disagreements(now) if is_aligned and not is_per_peer else set()
    lacking = [] if is_numbered or is_per_peer else [key for key in wanted if _is_lacking(key, now)]
    differing.update(lacking)
    disputed = [*lacking, *(key for key in keys if key in differing)]
    changed = [key for id in now for key in _changed(before[id], now[id])]
    if is_numbered:
        ends = [max(entries) for entries in now.values() if entries]
    else:  # the keys that some node lacks
        ends = [key for key in keys if any(entries and key not in entries for entries in now.values())][:3]
    # With many nodes, not all commit points and ends fit, so the highest and the lowest come first.
    points = [list(commits.values()), ends] if is_numbered else []
    extremes = [pick(some) for pick in (max, min) for some in points if some]
    important = [*disputed[:1], *wanted * is_aligned, *changed[:1], *extremes]
    important += [*commits.values(), *ends, *disputed[1:3]]

    shown = _columns(keys, important, around, COLUMNS_MAX)
    types = {type(entries.get(key)) for entries in now.values() for key in shown} - {type(None)}
    has_terms = all(row.fields[name].has_terms for row in rows if now[row.id]) and bool(kinds)
    describe = partial(_entry, is_mixed=len(types) > 1, has_term=has_terms)
    cells = {key: _column(key, now, before, commits, describe) for key in shown}
    cells[GAP] = [Cell()] * len(now)
    for key in lacking:
        cells[key] = [cell if cell.text else Cell("(missing)") for cell in cells.get(key, ())]
    for most in range(COLUMNS_MAX - 1, COLUMNS_MIN - 1, -1):
        if _width([cells[key] for key in shown], LEGIBLE_WIDTH) > STRIP_WIDTH:
            shown = _columns(keys, important, around, most)
    columns = [cells[key] for key in shown]
    lines = list(zip((row.label for row in rows), zip(*_fitted(columns), strict=True), strict=True))
    heading = "position" if kinds & {"position", "unknown"} else "index" if is_numbered else "key"
    heading = "index" if is_log else heading
    is_exact = len({_shown(key, 24) for key in shown if key is not GAP}) < len(shown) - shown.count(GAP)
    first = _shown(disputed[0], 40, is_exact=is_exact) if disputed else ""
    note = first and f"{'first ' * (not lacking)}disagreement at {heading} {first}"
    headings = [heading, *(GAP if key is GAP else _shown(key, 24, is_exact=is_exact) for key in shown)]
    marked = [shown.index(key) for key in dict.fromkeys(disputed) if key in shown]
    return Table(name, headings, lines, marked, note if is_aligned else UNALIGNED)


def _changed(old: Mapping[Any, Any], new: Mapping[Any, Any]) -> list[Any]:
    if old is new or old == new:
        return []
    return [key for key in {**new, **old} if _differ(old.get(key, GAP), new.get(key, GAP))]


def _differ(one: Any, other: Any) -> bool:
    """Like ``!=``, except that NaN equals NaN."""
    return bool(one is not other and one != other and not (type(one) is float and repr(one) == repr(other)))


def _natural_order(key: Any) -> list[str]:
    """Return a sort key that puts "k2" before "k10"."""
    return [part.zfill(20) if part.isdecimal() else part for part in re.split(r"(\d+)", str(key))]


def _disagreements(collections: Mapping[NodeId, Mapping[Any, Any]]) -> set[Any]:
    """Return the keys for which two nodes of one group have different values. A missing entry is no value."""
    seen: dict[str, dict[Any, Any]] = {}
    differing = set()
    for id, entries in collections.items():
        known = seen.setdefault(_group(id), {})
        for key, value in entries.items():
            if (other := known.setdefault(key, value)) is not value and _differ(other, value):
                differing.add(key)
    return differing


def _is_lacking(key: Any, collections: Mapping[NodeId, Mapping[Any, Any]]) -> bool:
    """Whether a node lacks a key that another node of its group has."""
    having = {_group(id) for id, entries in collections.items() if key in entries}
    return any(key not in entries and _group(id) in having for id, entries in collections.items())


def _columns(keys: list[Any], important: Sequence[Any], around: Any, most: int) -> list[Any]:
    """Choose the `important` keys, then their neighbours. ``GAP`` replaces each run of other keys."""
    places = {key: place for place, key in enumerate(keys)}
    centres = [places[around]] if around in places else [places[key] for key in important if key in places]
    near = (centre + step for far in range(COLUMNS_MAX) for centre in centres or [0] for step in (-far, far))
    chosen = sorted([place for place in dict.fromkeys(near) if 0 <= place < len(keys)][:most])
    columns = []
    for previous, place in zip([-1, *chosen], [*chosen, len(keys)], strict=True):
        columns += [GAP] * (place > previous + 1) + keys[place : place + 1]
    return columns


def _column(
    key: Any,
    now: Mapping[NodeId, Mapping[Any, Any]],
    before: Mapping[NodeId, Mapping[Any, Any]],
    commits: Mapping[NodeId, int],
    describe: Callable[[Any], Cell],
) -> list[Cell]:
    """Return each node's cell for one key. Replicas mostly agree, so each value is formatted only once."""
    described: list[tuple[Any, Cell]] = []
    cells = []
    for id, entries in now.items():
        cell = Cell()
        if key in entries:
            entry = entries[key]
            equal = (
                one for value, one in described if type(value) is type(entry) and not _differ(value, entry)
            )
            if (known := next(equal, None)) is None:
                described.append((entry, known := describe(entry)))
            cell = known._replace(is_committed=id in commits and key <= commits[id])
        cells.append(cell)
    if len({(one.tag, one.text) for _, one in described}) < len(described):  # a label hides the difference
        cells = [cell._replace(text=cell.detail) for cell in cells]
    return [_with_change(cell, key, now[id], before[id]) for id, cell in zip(now, cells, strict=True)]


def _entry(entry: Any, *, is_mixed: bool, has_term: bool) -> Cell:
    """Describe one entry. If the entries are of mixed types, each names its own."""
    parts = entry_fields(entry, has_term=has_term)
    fields = {name: part for name, part in parts.items() if name not in INDEXES}
    era = next((name for name in ERAS if name in fields), "")
    tag = f"{era} {_label(fields.pop(era)).replace(' ', '.')}" if era else ""
    text = _label(tuple(fields.values()) if era else entry)
    if is_mixed and is_message(entry) and not short_form_of(entry):
        text = f"{type(entry).__name__} {text}"
    return Cell(text, cut(tag, 24), _shown(entry, DETAIL_MAX, is_exact=True))


def _with_change(cell: Cell, key: Any, entries: Mapping[Any, Any], before: Mapping[Any, Any]) -> Cell:
    """Mark the cell for `key` if the current step added, replaced or removed its entry."""
    if key not in before:
        return cell._replace(is_changed=key in entries)
    if key in entries and not _differ(before[key], entries[key]):
        return cell
    was = f"was {_shown(before[key], DETAIL_MAX)}"
    if key not in entries:
        return Cell("(removed)", "", was, is_changed=True)
    change = f"{_label(before[key])} → {cell.text}"
    text = change if not cell.tag and len(change) <= LEGIBLE_WIDTH else cell.text
    return cell._replace(text=text, detail=f"{cell.detail}; {was}", is_changed=True)


def _label(value: Any) -> str:
    """List the values in an entry without names or brackets, as in "c1 3 put x"."""
    parts = value if isinstance(value, tuple) else fields_of(value).values()
    if short_form_of(value) or not parts:
        return _shown(value, DETAIL_MAX)
    return " ".join(_label(part) for part in list(parts)[:8] if part is not None) or "None"


def _width(columns: Sequence[Sequence[Cell]], limit: int) -> int:
    """Return the width of a strip whose cells are cut to `limit` characters."""
    return sum(min(limit, max(len(cell.text) for cell in cells)) + 2 for cells in columns)


def _fitted(columns: Sequence[Sequence[Cell]]) -> Iterator[list[Cell]]:
    """Shorten the widest columns to fit the page. If long texts differ, show the part where they begin to."""
    width = next((w for w in range(SCALAR_MAX, 10, -1) if _width(columns, w) <= STRIP_WIDTH), 10)
    for cells in columns:
        texts = list({cell.text for cell in cells if cell.text})
        is_cut = len(texts) > 1 and max(map(len, texts)) > width
        shared = len(commonprefix(texts)) if is_cut else 0  # noqa: RUF071 - not paths
        start = shared - width // 4 if shared >= width // 2 - 1 else 0
        rests = ["…" + cell.text[start:] if start and cell.text else cell.text for cell in cells]
        yield [cell._replace(text=cut(rest, width)) for cell, rest in zip(cells, rests, strict=True)]


def _shown(value: Any, limit: int, *, is_exact: bool = False) -> str:
    try:
        return readable(value, limit, is_exact=True) if is_exact else str(brief(value, limit))
    except Exception:  # a student's __repr__ may raise
        return f"<{type(value).__name__}>"
