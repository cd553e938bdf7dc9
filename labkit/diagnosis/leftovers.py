"""Find the unfinished work that is left in the servers' state when a run stops making progress.

Suppose that entries usually leave ``self.locks`` within 10 ms, but one has been there for 800 ms. That is a
*leftover*, which ``stall`` may report:

    n1: locks['b'] = 'c1', since step 9

Entries live in *tables*. A table is a dict, set or list, or an attribute that is None when it is not in use.
Tables at the same path share their statistics: n1's ``shards[1].locks`` and n2's ``shards[7].locks`` are one.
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
"""Containers that are nested more deeply are not searched."""
ENTRIES_MAX = 200
"""A larger table holds data, not unfinished work."""
STALE_FACTOR = 4
"""An entry is left over once it has stayed this many times as long as the median entry that was removed."""
SHOWN_MAX = 110
"""The number of characters that are shown of a value."""

Table = tuple[str, ...]
"""Identifies a table by the node's class and the attribute names that lead to it, with "" for each key.

``self.shards[7].locks`` in class Server is ``("Server", "shards", "", "locks")``.
"""


class StateEntry(NamedTuple):
    """A dict's item, a member of a set or a list, or the value of an attribute.

    `name` is the table's path as the student would write it. A member has only a `key`, and an attribute has
    only a `value`; the other field is MISSING.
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

    def overlaps(self, other: StateEntry) -> bool:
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

    entry: StateEntry
    added: RunStep
    changed: RunStep
    is_unusual: bool = False
    """Whether the program has emptied such a table, and has removed at least a third of its entries."""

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
    """Tracks the servers' entries from step to step, and how long the removed entries had stayed."""

    def __init__(self) -> None:
        self._held: dict[NodeId, dict[Any, Leftover]] = defaultdict(dict)
        """Each server's current entries, by ``StateEntry.identity``. Any of them may end up as a leftover."""
        self._lifetimes_us: dict[Table, list[int]] = defaultdict(list)
        """How long each removed entry had stayed."""
        self._emptied: set[Table] = set()
        """The tables from which a server has ever removed its last entry."""

    def update(self, step: RunStep) -> None:
        """Record the entries that `step` adds, changes and removes."""
        before = self._held[step.node]
        after = {}
        node_class = getattr(step.after, "class_name", "")
        for entry in _object_entries(step.after, table=(node_class,), prefix=""):
            held = before.get(entry.identity) or Leftover(entry, added=step, changed=step)
            is_same = is_unchanged(held.entry.value, entry.value)
            after[entry.identity] = held if is_same else Leftover(entry, added=held.added, changed=step)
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
        """Yield the entries that have stayed too long by the end of the run."""
        remaining = list(chain.from_iterable(held.values() for held in self._held.values()))
        remaining_counts = Counter(held.entry.table for held in remaining)
        for held in remaining:
            if self._is_stale(held, end_us) and not self._is_initial(held):
                table = held.entry.table
                removed_count = len(self._lifetimes_us[table])
                total_count = removed_count + remaining_counts[table]
                is_often_removed = 3 * removed_count >= total_count
                yield held._replace(is_unusual=table in self._emptied and is_often_removed)

    def _is_stale(self, held: Leftover, end_us: int) -> bool:
        usual_lifetime_us = median(self._lifetimes_us[held.entry.table] or [0])
        return end_us - held.added.time_us > STALE_FACTOR * usual_lifetime_us

    def _is_initial(self, held: Leftover) -> bool:
        """Whether the entry dates from the first boot, or is a constant that a restart set."""
        if held.added.is_first_boot:
            return True
        is_attribute = held.entry.key is MISSING
        was_ever_cleared = bool(self._lifetimes_us[held.entry.table])
        return held.added.input.kind == "start" and is_attribute and not was_ever_cleared


def _object_entries(fields: Mapping[str, Any], table: Table, prefix: str) -> Iterator[StateEntry]:
    """Yield the entries in an object's public `fields`. Their names begin with `prefix`."""
    for field, value in public(fields).items():
        path = (*table, field)
        is_container = isinstance(value, dict | set | list) and not isinstance(value, Instance)
        if not is_container and _is_in_use(value):
            yield StateEntry(path, prefix + field, key=MISSING, value=value)
        yield from _nested_entries(value, path, prefix + field)


def _is_in_use(value: Any) -> bool:
    if isinstance(value, tuple | frozenset):
        return bool(value)
    return value is not None and value is not False


def _nested_entries(value: Any, table: Table, name: str) -> Iterator[StateEntry]:
    """Yield the entries of a container or an object, and of those that are nested in it."""
    depth = len(table)
    if depth > DEPTH_MAX or not isinstance(value, dict | set | list) or len(value) > ENTRIES_MAX:
        return
    if isinstance(value, Instance):  # the snapshot of an object, which is a dict of its fields
        is_supplied_by_lab = bool(value.private)
        if not is_supplied_by_lab:
            yield from _object_entries(value, table, f"{name}.")
        return
    yield from _direct_entries(value, table, name)
    for key, item in entries(value).items():
        if isinstance(item, dict | set | list):
            yield from _nested_entries(item, (*table, ""), name + subscript(value, key))


def _direct_entries(value: Any, table: Table, name: str) -> list[StateEntry]:
    if isinstance(value, dict):
        return [StateEntry(table, name, key, item) for key, item in value.items()]
    members = ordered(value) if isinstance(value, set) else value
    return [StateEntry(table, name, Text(readable(member, SHOWN_MAX)), value=MISSING) for member in members]
