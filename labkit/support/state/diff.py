"""Compare two snapshots of a node. Each change is named by its path, such as ``books[6].locks['x']``.

Reports and the debugger use ``differences`` to show what a step did, as in "term: 2 → 3".

The functions for lists and logs take the `path` from the node to the sequence, and its versions `old` and
`new`.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import groupby
from typing import Any

from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.declaration import LOG, Field, Snapshot
from labkit.support.state.state_change import StateChange, changed_keys
from labkit.support.state.text import MESSAGE_MAX, SHORT_MAX, VALUE_MAX, fits, ordered, readable
from labkit.support.state.values import (
    MISSING,
    Attribute,
    Extended,
    Instance,
    LastChange,
    Path,
    contents,
    entries,
    is_message,
    is_named_tuple,
    is_same_type,
    is_unchanged,
)

DEPTH_MAX = 8
"""Values that are nested more deeply are shown whole."""
IN_PLACE_MAX = 3
"""If more items of a sequence are replaced, they are listed as removed and added, not by position."""
SHORT_PAIR_MAX = 2 * SHORT_MAX + len("(, )")
"""The length of two short values, formatted as a pair."""


def differences(before: Snapshot, after: Snapshot) -> list[StateChange]:
    """Return a ``StateChange`` for each innermost value that differs.

    If a node's ``__display__`` method declares a replicated log, its entries are named by their log indexes.

    >>> list(map(str, differences(Snapshot({"v": {"a": 1}}), Snapshot({"v": {"a": 2}, "log": [1]}))))
    ["v['a']: 1 → 2", 'log = [1]']
    """
    old = before.attributes
    new = after.attributes
    differ = _Differ(before, after)
    changes: list[StateChange] = []
    for name in changed_keys(old, new):
        old_value = old.get(name, MISSING)
        new_value = new.get(name, MISSING)
        if isinstance(new_value, LastChange):
            # All nodes share this value. The snapshot records this node's own change, without the others'.
            changes += differ.compare((name,), name, new_value.before, new_value.after)
        else:
            changes += differ.compare((name,), name, old_value, new_value)
    return changes


class _Differ:
    """Compares values recursively. In each method, `path` leads to the values, and `name` is its text."""

    def __init__(self, before: Snapshot, after: Snapshot) -> None:
        self._logs: dict[str, tuple[Field, Field]] = {}
        """For each attribute that the node declares as a replicated log, its indexing before and after."""
        for field in after.display.fields.values():
            if field.kind == LOG:
                self._logs[field.name] = (before.display.fields.get(field.name, field), field)

    def compare(self, path: Path, name: str, old: Any, new: Any) -> Iterable[StateChange]:
        """Return the changes of the values' parts or, if there are none to show, one change of the whole."""
        if is_unchanged(old, new):
            return []
        inner: list[StateChange] = []
        if is_same_type(old, new) and len(path) <= DEPTH_MAX:
            with suppress(Exception):  # a key or a set's member may have an __eq__ or a __hash__ that raises
                inner = list(self._compare_inside(path, name, old, new) or ())
        return inner or [StateChange(path, name, old, new)]

    def _compare_inside(self, path: Path, name: str, old: Any, new: Any) -> Iterable[StateChange] | None:
        """Compare the parts of two values of the same type. Return None if they are clearer whole."""
        if isinstance(new, Extended):
            return self._compare_extended(path, name, old, new)
        if name in self._logs and isinstance(new, list | tuple):
            old_log, new_log = self._logs[name]
            return log_changes(path, old_log, new_log, old, new)
        if isinstance(new, set | frozenset) and old != new:
            return [StateChange.of_items(path, name, removed=ordered(old - new), added=ordered(new - old))]
        if _is_clearer_whole(old, new):
            return None
        if isinstance(new, list | tuple) and not is_named_tuple(new):
            return self._compare_sequences(path, name, old, new)
        return self._compare_parts(path, name, old, new, changed_keys(entries(old), entries(new)))

    def _compare_extended(self, path: Path, name: str, old: Extended, new: Extended) -> Iterator[StateChange]:
        yield from self.compare(path, name, contents(old), contents(new))
        for key in changed_keys(old.attributes, new.attributes):
            old_part = old.attributes.get(key, MISSING)
            new_part = new.attributes.get(key, MISSING)
            yield from self.compare((*path, Attribute(key)), f"{name}.{key}", old_part, new_part)

    def _compare_parts(
        self, path: Path, name: str, old: Any, new: Any, keys: Iterable[Any]
    ) -> Iterator[StateChange]:
        before = entries(old)
        after = entries(new)
        for key in keys:
            old_part = before.get(key, MISSING)
            new_part = after.get(key, MISSING)
            yield from self.compare((*path, key), name + subscript(new, key), old_part, new_part)

    def _compare_sequences(self, path: Path, name: str, old: Any, new: Any) -> Iterable[StateChange]:
        if len(old) == len(new):
            replaced = changed_keys(entries(old), entries(new))
            if len(replaced) <= IN_PLACE_MAX:
                return self._compare_parts(path, name, old, new, replaced)
        return [spliced_items(path, name, old, new)]


def _is_clearer_whole(old: Any, new: Any) -> bool:
    """Whether to show two values of the same type whole, rather than the parts in which they differ.

    For example, "ballot: (1, 'n1') → (2, 'n3')" is clearer than one change for each position.
    """
    if isinstance(new, Instance):
        return bool(old.class_name != new.class_name)
    if isinstance(new, dict | FrozenDict | list):
        return False
    if not isinstance(new, tuple) and not is_message(new):
        return True
    if readable(old, MESSAGE_MAX) == readable(new, MESSAGE_MAX):  # their texts would hide the difference
        return False
    if fits((old, new), SHORT_PAIR_MAX):
        return True
    is_short_message = is_message(new) and fits(new, MESSAGE_MAX)
    return is_short_message and len(changed_keys(entries(old), entries(new))) > 1


def subscript(container: Any, key: Any) -> str:
    """Return the Python syntax that accesses `key` in `container`: ``[3]`` or ``.term``."""
    if isinstance(key, Attribute):
        return f".{key.name}"
    if is_named_tuple(container):
        return f".{container._fields[key]}"
    has_fields = isinstance(container, Instance) or is_message(container)
    return f".{key}" if has_fields else f"[{readable(key, VALUE_MAX)}]"


# -- Changes to lists and logs -------------------------------------------------------------------------------


def spliced_items(path: Path, name: str, old: Any, new: Any) -> StateChange:
    """Return the change between the common beginning and the common end of two sequences.

    >>> print(spliced_items(("queue",), "queue", ["a", "c"], ["a", "b", "c"]))
    queue[1:1]: added 'b'
    """
    prefix_length = _common_prefix(old, new)
    suffix_length = _common_prefix(old[prefix_length:][::-1], new[prefix_length:][::-1])
    removed = old[prefix_length : len(old) - suffix_length]
    added = new[prefix_length : len(new) - suffix_length]
    if added and suffix_length and not removed:  # name an insertion as a slice, unlike an append
        name += f"[{prefix_length}:{prefix_length}]"
    return StateChange.of_items(path, name, removed, added)


def _common_prefix(old: Any, new: Any) -> int:
    """Return the number of items at the start of two sequences that are unchanged."""
    shorter = min(len(old), len(new))
    if is_unchanged(old[:shorter], new[:shorter]):
        return shorter
    return next((index for index in range(shorter) if not is_unchanged(old[index], new[index])), shorter)


def log_changes(path: Path, old_log: Field, log: Field, old: Any, new: Any) -> Iterator[StateChange]:
    """Compare a log by index. Consecutive entries that were all added, or all removed, are one change.

    `old_log` and `log` give the index of the first entry before and after. Compaction raises it:

    >>> whole = Field("log", "log", first_index=1)
    >>> compacted = Field("log", "log", first_index=3)
    >>> for change in log_changes(("log",), whole, compacted, ["a", "b", "c"], ["c", "d"]):
    ...     print(change)
    log[1..2]: removed 'a', 'b'
    log[4] = 'd'
    """
    before = old_log.entries(old)
    after = log.entries(new)
    changed = sorted(changed_keys(before, after))
    for (was_there, is_there), run in groupby(changed, key=lambda index: (index in before, index in after)):
        indexes = list(run)
        range_name = f"{log.name}[{indexes[0]}..{indexes[-1]}]"
        if len(indexes) == 1 or (was_there and is_there):
            for index in indexes:
                position = index - (log.first_index or 0)
                entry_path = (*path, position) if is_there else path
                old_entry = before.get(index, MISSING)
                new_entry = after.get(index, MISSING)
                yield StateChange(entry_path, f"{log.name}[{index}]", old_entry, new_entry)
        elif was_there:
            removed = [before[index] for index in indexes]
            yield StateChange.of_items(path, range_name, removed, added=[])
        else:
            added = [after[index] for index in indexes]
            yield StateChange.of_items(path, range_name, removed=[], added=added)
