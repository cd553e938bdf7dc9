"""Find what a stalled run has left over: entries that stay in a table from which others were removed.

A *table* is a dict, set or list in a server's state, or an attribute that is None when it is not in use.
Tables at the same path count as one, on all servers and under all keys of an enclosing dict.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from statistics import median
from typing import Any, NamedTuple

from labkit.diagnosis.run_step import RunStep
from labkit.nodes.message import NodeId
from labkit.state.diff import subscript
from labkit.state.text import VALUE_MAX, ordered, readable
from labkit.state.values import MISSING, Instance, Text, entries, is_unchanged, public

DEPTH_MAX = 5
ENTRIES_MAX = 200
"""A larger table holds data, not unfinished work."""
STALE_FACTOR = 4
"""An entry is left over once it has stayed this many times as long as the median entry that was removed."""
SHOWN_MAX = 110

Table = tuple[str, ...]


class Entry(NamedTuple):
    """A dict's item, a member of a set or a list, or the value of an attribute.

    `table` has the node's class and the attribute names that lead to it, with "" for each key.
    `name` is its path as the student would write it.
    """

    table: Table
    name: str
    key: Any
    value: Any

    @property
    def identity(self) -> tuple[str, Any]:
        """What stays the same while the entry is in its table."""
        return self.name, self.key

    @property
    def attribute(self) -> str:
        """The innermost attribute on the entry's path."""
        return next(filter(None, reversed(self.table)))

    def overlaps(self, other: Entry) -> bool:
        """Whether the two entries' tables are the same, or one is inside the other."""
        return all(ours == theirs for ours, theirs in zip(self.table, other.table, strict=False))

    def __str__(self) -> str:
        if self.key is MISSING:
            return f"{self.name} = {readable(self.value, SHOWN_MAX)}"
        if self.value is MISSING:
            return f"{self.name} contains {readable(self.key, SHOWN_MAX)}"
        return f"{self.name}[{readable(self.key, VALUE_MAX)}] = {readable(self.value, SHOWN_MAX)}"


class Leftover(NamedTuple):
    """An `entry` that a server holds, with the steps that `added` it and that last `changed` it."""

    entry: Entry
    added: RunStep
    changed: RunStep
    is_unusual: bool = False
    """Whether the program has emptied such a table before, and has removed a good part of all its entries."""

    @property
    def node(self) -> NodeId:
        """The server that holds the entry."""
        return self.added.node

    def __str__(self) -> str:
        return f"{self.node}: {self.entry}, since step {self.changed.number}"


def leftovers_in(steps: Sequence[RunStep], end_us: int) -> list[Leftover]:
    """Return the entries that are still there after these steps of the servers, and are not recent."""
    tables = _Tables()
    for step in steps:
        if not step.keeps_state:
            tables.update(step)
    return list(tables.leftovers(end_us))


class _Tables:
    def __init__(self) -> None:
        self._held: dict[NodeId, dict[Any, Leftover]] = defaultdict(dict)
        self._lifetimes_us: dict[Table, list[int]] = defaultdict(list)
        self._emptied: set[Table] = set()

    def update(self, step: RunStep) -> None:
        before = self._held[step.node]
        after = {}
        for entry in _in_object(step.after, (getattr(step.after, "class_name", ""),), ""):
            held = before.get(entry.identity) or Leftover(entry, step, step)
            is_same = is_unchanged(held.entry.value, entry.value)
            after[entry.identity] = held if is_same else Leftover(entry, held.added, step)
        self._held[step.node] = after
        if step.is_restart:  # a crash removed what is missing now
            return
        in_use = {held.entry.table for held in after.values()}
        for identity in before.keys() - after.keys():
            gone = before[identity]
            self._lifetimes_us[gone.entry.table].append(step.time_us - gone.added.time_us)
            if gone.entry.table not in in_use:
                self._emptied.add(gone.entry.table)

    def leftovers(self, end_us: int) -> Iterator[Leftover]:
        every = list(chain.from_iterable(held.values() for held in self._held.values()))
        left = Counter(held.entry.table for held in every)
        for held in every:
            table = held.entry.table
            lifetimes = self._lifetimes_us[table]
            is_stale = end_us - held.added.time_us > STALE_FACTOR * median(lifetimes or [0])
            is_constant = held.added.input.kind == "start" and held.entry.key is MISSING and not lifetimes
            if is_stale and held.added.previous and not is_constant:
                yield held._replace(is_unusual=table in self._emptied and 2 * len(lifetimes) >= left[table])


def _in_object(fields: Mapping[str, Any], table: Table, prefix: str) -> Iterator[Entry]:
    for field, value in public(fields).items():
        path = (*table, field)
        is_container = isinstance(value, dict | set | list) and not isinstance(value, Instance)
        if not is_container and _is_in_use(value):
            yield Entry(path, prefix + field, MISSING, value)
        yield from _within(value, path, prefix + field)


def _is_in_use(value: Any) -> bool:
    return not (value is None or value is False or (isinstance(value, tuple | frozenset) and not value))


def _within(value: Any, table: Table, name: str) -> Iterator[Entry]:
    if len(table) > DEPTH_MAX or not isinstance(value, dict | set | list) or len(value) > ENTRIES_MAX:
        return
    if isinstance(value, Instance):
        is_given = bool(value.private)
        yield from () if is_given else _in_object(value, table, f"{name}.")
        return
    yield from _items(value, table, name)
    for key, item in entries(value).items():
        if isinstance(item, dict | set | list):
            yield from _within(item, (*table, ""), name + subscript(value, key))


def _items(value: Any, table: Table, name: str) -> list[Entry]:
    if isinstance(value, dict):
        return [Entry(table, name, key, item) for key, item in value.items()]
    members = ordered(value) if isinstance(value, set) else value
    return [Entry(table, name, Text(readable(member, SHOWN_MAX)), MISSING) for member in members]
