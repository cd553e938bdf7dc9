"""Find the unfinished work that is left in the servers' state when a run stops making progress.

Suppose that entries usually leave ``self.locks`` within 10 ms, but one has been there for 800 ms. That is a
*leftover*, which ``stall`` may report:

    n1: locks['b'] = 'c1', since step 9

A *container* of entries is a dict, set or list, or an attribute that is None when it is not in use.
Statistics are kept by ``PathPattern``, so n1's ``shards[1].locks`` and n2's ``shards[7].locks`` share theirs.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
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
"""A larger container holds data, not unfinished work."""
STALE_FACTOR = 4
"""An entry is left over once it has stayed this many times as long as the median entry that was removed."""
SHOWN_MAX = 110
"""The number of characters that are shown of a value."""

ANY_KEY = ""
PathPattern = tuple[str, ...]
"""``self.shards[7].locks`` in class Server has the pattern ``("Server", "shards", ANY_KEY, "locks")``."""


class StateEntry(NamedTuple):
    """A dict's item, a member of a set or a list, or the value of an attribute.

    `name` is the container's path, such as ``shards[7].locks``. A member has only a `key`, and an attribute
    has only a `value`; the other field is MISSING.
    """

    pattern: PathPattern
    name: str
    key: Any
    value: Any

    @property
    def identity(self) -> tuple[str, Any]:
        """What stays the same while the entry is in its container."""
        return self.name, self.key

    @property
    def attribute(self) -> str:
        """The innermost attribute on the entry's path."""
        return next(part for part in reversed(self.pattern) if part != ANY_KEY)

    def overlaps(self, other: StateEntry) -> bool:
        """Whether the two entries' containers are the same, or one is inside the other."""
        return all(ours == theirs for ours, theirs in zip(self.pattern, other.pattern, strict=False))

    def __str__(self) -> str:
        if self.key is MISSING:
            return f"{self.name} = {readable(self.value, SHOWN_MAX)}"
        if self.value is MISSING:
            return f"{self.name} contains {readable(self.key, SHOWN_MAX)}"
        return f"{self.name}[{readable(self.key, VALUE_MAX)}] = {readable(self.value, SHOWN_MAX)}"


@dataclass(frozen=True)
class HeldEntry:
    """An entry that is in a server's state."""

    entry: StateEntry
    added_in: RunStep
    last_changed_in: RunStep


@dataclass(frozen=True)
class Leftover(HeldEntry):
    """An entry that has been held for too long when the run ends."""

    is_unusual: bool
    """Whether the program has emptied such a container, and has removed at least a third of its entries."""

    @property
    def node(self) -> NodeId:
        """The server that holds the entry."""
        return self.added_in.node

    def __str__(self) -> str:
        return f"{self.node}: {self.entry}, since step {self.last_changed_in.number}"


def leftovers_in(steps: Sequence[RunStep], end_us: int) -> list[Leftover]:
    """Return the entries that are still there after these steps of the servers, and are not recent."""
    tracker = _EntryTracker()
    for step in steps:
        if not step.keeps_state:
            tracker.update(step)
    return list(tracker.leftovers(end_us))


class _EntryTracker:
    """Tracks the servers' entries from step to step, and how long the removed entries had stayed."""

    def __init__(self) -> None:
        self._held: dict[NodeId, dict[Any, HeldEntry]] = defaultdict(dict)
        """Each server's current entries, by ``StateEntry.identity``."""
        self._lifetimes_us: dict[PathPattern, list[int]] = defaultdict(list)
        """How long each removed entry had stayed."""
        self._emptied: set[PathPattern] = set()
        """The containers from which a server has ever removed its last entry."""

    def update(self, step: RunStep) -> None:
        """Record the entries that `step` adds, changes and removes."""
        before = self._held[step.node]
        after = {}
        node_class = getattr(step.attributes_after, "class_name", "")
        for entry in _object_entries(step.attributes_after, pattern=(node_class,), prefix=""):
            held = before.get(entry.identity) or HeldEntry(entry, added_in=step, last_changed_in=step)
            is_same = is_unchanged(held.entry.value, entry.value)
            after[entry.identity] = (
                held if is_same else HeldEntry(entry, added_in=held.added_in, last_changed_in=step)
            )
        self._held[step.node] = after
        if step.is_restart:  # a crash removed what is missing now
            return
        in_use = {held.entry.pattern for held in after.values()}
        for identity in before.keys() - after.keys():
            gone = before[identity]
            self._lifetimes_us[gone.entry.pattern].append(step.time_us - gone.added_in.time_us)
            if gone.entry.pattern not in in_use:
                self._emptied.add(gone.entry.pattern)

    def leftovers(self, end_us: int) -> Iterator[Leftover]:
        """Yield the entries that have stayed too long by the end of the run."""
        remaining = list(chain.from_iterable(held.values() for held in self._held.values()))
        remaining_counts = Counter(held.entry.pattern for held in remaining)
        for held in remaining:
            if self._is_stale(held, end_us) and not self._is_initial(held):
                pattern = held.entry.pattern
                removed_count = len(self._lifetimes_us[pattern])
                total_count = removed_count + remaining_counts[pattern]
                is_often_removed = 3 * removed_count >= total_count
                is_unusual = pattern in self._emptied and is_often_removed
                yield Leftover(held.entry, held.added_in, held.last_changed_in, is_unusual)

    def _is_stale(self, held: HeldEntry, end_us: int) -> bool:
        usual_lifetime_us = median(self._lifetimes_us[held.entry.pattern] or [0])
        return end_us - held.added_in.time_us > STALE_FACTOR * usual_lifetime_us

    def _is_initial(self, held: HeldEntry) -> bool:
        """Whether the entry dates from the first boot, or is a constant that a restart set."""
        if held.added_in.is_first_boot:
            return True
        is_attribute = held.entry.key is MISSING
        was_ever_cleared = bool(self._lifetimes_us[held.entry.pattern])
        return held.added_in.visible_event.kind == "start" and is_attribute and not was_ever_cleared


def _object_entries(fields: Mapping[str, Any], pattern: PathPattern, prefix: str) -> Iterator[StateEntry]:
    """Yield the entries in an object's public `fields`. Their names begin with `prefix`."""
    for field, value in public(fields).items():
        field_pattern = (*pattern, field)
        is_container = isinstance(value, dict | set | list) and not isinstance(value, Instance)
        if not is_container and _is_in_use(value):
            yield StateEntry(field_pattern, prefix + field, key=MISSING, value=value)
        yield from _nested_entries(value, field_pattern, prefix + field)


def _is_in_use(value: Any) -> bool:
    if isinstance(value, tuple | frozenset):
        return bool(value)
    return value is not None and value is not False


def _nested_entries(value: Any, pattern: PathPattern, name: str) -> Iterator[StateEntry]:
    """Yield the entries of a container or an object, and of those that are nested in it."""
    depth = len(pattern)
    if depth > DEPTH_MAX or not isinstance(value, dict | set | list) or len(value) > ENTRIES_MAX:
        return
    if isinstance(value, Instance):  # the snapshot of an object, which is a dict of its fields
        if not value.is_supplied_by_lab:
            yield from _object_entries(value, pattern, f"{name}.")
        return
    yield from _direct_entries(value, pattern, name)
    for key, item in entries(value).items():
        if isinstance(item, dict | set | list):
            yield from _nested_entries(item, (*pattern, ANY_KEY), name + subscript(value, key))


def _direct_entries(value: Any, pattern: PathPattern, name: str) -> list[StateEntry]:
    if isinstance(value, dict):
        return [StateEntry(pattern, name, key, item) for key, item in value.items()]
    members = ordered(value) if isinstance(value, set) else value
    return [StateEntry(pattern, name, Text(readable(member, SHOWN_MAX)), value=MISSING) for member in members]
