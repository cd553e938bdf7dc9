"""Compare two snapshots of a node. Each change is named by its path, such as ``books[6].locks['x']``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import groupby
from typing import Any, NamedTuple

from labkit.state.declaration import LOG, Field, Snapshot
from labkit.state.text import MESSAGE_MAX, SHORT_MAX, VALUE_MAX, fits, listed, ordered, readable, text
from labkit.state.values import (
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
IN_PLACE_MAX = 3
"""If more items of a sequence are replaced, they are listed as removed and added, not by position."""


class Change(NamedTuple):
    """A difference between two snapshots at `path`, which is displayed as `name`.

    If `is_items` is true, `old` lists the removed items and `new` lists the added items.
    """

    path: Path
    name: str
    old: Any
    new: Any
    is_items: bool = False

    def describe(self, limit: int = 200) -> str:
        """Describe the change in one line, truncating each value to about `limit` characters."""
        if self.is_items:
            parts = (("removed", self.old), ("added", self.new))
            return f"{self.name}: " + "; ".join(f"{verb} {listed(xs, limit)}" for verb, xs in parts if xs)
        if self.old is MISSING:
            return f"{self.name} = {text(self.new, limit)}"
        if self.new is MISSING:
            return f"{self.name}: removed (was {text(self.old, limit)})"
        return f"{self.name}: {text(self.old, limit)} → {text(self.new, limit)}"

    def __str__(self) -> str:
        return self.describe()


def subscript(container: Any, key: Any) -> str:
    """Return the Python syntax that accesses `key` in `container`: ``[3]`` or ``.term``."""
    if isinstance(key, Attribute):
        return f".{key.name}"
    if is_named_tuple(container):
        return f".{container._fields[key]}"
    has_fields = isinstance(container, Instance) or is_message(container)
    return f".{key}" if has_fields else f"[{readable(key, VALUE_MAX)}]"


def differences(before: Snapshot, after: Snapshot) -> list[Change]:
    """Return a ``Change`` for each innermost value that differs. A declared log is named by its indexes.

    >>> list(map(str, differences(Snapshot({"v": {"a": 1}}), Snapshot({"v": {"a": 2}, "log": [1]}))))
    ["v['a']: 1 → 2", 'log = [1]']
    """
    old, new, differ = before.attributes, after.attributes, _Differ(before, after)
    changes: list[Change] = []
    for name in changed_keys(old, new):
        values = old.get(name, MISSING), new.get(name, MISSING)
        if isinstance(last := new.get(name), LastChange):  # other nodes may have changed it in between
            values = last.before, last.after
        changes += differ.compare((name,), name, *values)
    return changes


def changed_keys(old: Mapping[Any, Any], new: Mapping[Any, Any]) -> list[Any]:
    """Return the keys that were added, changed or removed."""
    keys = {**new, **old} if old is not new else ()
    return [key for key in keys if not is_unchanged(old.get(key, MISSING), new.get(key, MISSING))]


class _Differ:
    def __init__(self, before: Snapshot, after: Snapshot) -> None:
        logs = (field for field in after.display.fields.values() if field.kind == LOG)
        self._logs = {log.name: (before.display.fields.get(log.name, log), log) for log in logs}

    def compare(self, path: Path, name: str, old: Any, new: Any) -> Iterable[Change]:
        if is_unchanged(old, new):
            return []
        inner: list[Change] = []
        if is_same_type(old, new) and len(path) <= DEPTH_MAX:
            with suppress(Exception):  # a key or a set's member may have an __eq__ or a __hash__ that raises
                inner = list(self._inside(path, name, old, new))
        return inner or [Change(path, name, old, new)]

    def _inside(self, path: Path, name: str, old: Any, new: Any) -> Iterable[Change]:
        """Compare the parts of two values. If this finds nothing, the values are shown whole."""
        if isinstance(new, Extended):
            return self._extended(path, name, old, new)
        if name in self._logs and isinstance(new, list | tuple):
            return _log_changes(path, *self._logs[name], old, new)
        if isinstance(new, set | frozenset) and old != new:
            return [Change(path, name, ordered(old - new), ordered(new - old), is_items=True)]
        if _is_clearer_whole(old, new):
            return []
        if isinstance(new, list | tuple) and not is_named_tuple(new):
            return self._sequences(path, name, old, new)
        return self._parts(path, name, old, new, changed_keys(entries(old), entries(new)))

    def _extended(self, path: Path, name: str, old: Extended, new: Extended) -> Iterator[Change]:
        yield from self.compare(path, name, contents(old), contents(new))
        for key in changed_keys(old.attributes, new.attributes):
            values = old.attributes.get(key, MISSING), new.attributes.get(key, MISSING)
            yield from self.compare((*path, Attribute(key)), f"{name}.{key}", *values)

    def _parts(self, path: Path, name: str, old: Any, new: Any, keys: Iterable[Any]) -> Iterator[Change]:
        before, after = entries(old), entries(new)
        for key in keys:
            one, other = before.get(key, MISSING), after.get(key, MISSING)
            yield from self.compare((*path, key), name + subscript(new, key), one, other)

    def _sequences(self, path: Path, name: str, old: Any, new: Any) -> Iterable[Change]:
        if len(old) == len(new):
            replaced = changed_keys(entries(old), entries(new))
            if len(replaced) <= IN_PLACE_MAX:
                return self._parts(path, name, old, new, replaced)
        first = _common_prefix(old, new)
        last = _common_prefix(old[first:][::-1], new[first:][::-1])
        removed = old[first : len(old) - last]
        added = new[first : len(new) - last]
        if added and last and not removed:  # an insertion must not look like an append
            name += f"[{first}:{first}]"
        return [Change(path, name, removed, added, is_items=True)]


def _is_clearer_whole(old: Any, new: Any) -> bool:
    """Whether to show two values of the same type whole, rather than the parts in which they differ."""
    if isinstance(new, Instance):
        return bool(old.class_name != new.class_name)
    if isinstance(new, dict | list):
        return False
    if not isinstance(new, tuple) and not is_message(new):
        return True
    if readable(old, MESSAGE_MAX) == readable(new, MESSAGE_MAX):  # a short form may hide the difference
        return False
    if fits((old, new), 2 * SHORT_MAX + 4):
        return True
    return is_message(new) and fits(new, MESSAGE_MAX) and len(changed_keys(entries(old), entries(new))) > 1


def _log_changes(path: Path, earlier: Field, log: Field, old: Any, new: Any) -> Iterator[Change]:
    """Compare a log by index. Consecutive entries that were all added, or all removed, are one change."""
    before, after = earlier.entries(old), log.entries(new)
    changed = sorted(changed_keys(before, after))
    for (was_there, is_there), run in groupby(changed, key=lambda index: (index in before, index in after)):
        indexes = list(run)
        if len(indexes) == 1 or (was_there and is_there):
            for index in indexes:
                place = (*path, index - (log.first_index or 0)) if is_there else path
                values = before.get(index, MISSING), after.get(index, MISSING)
                yield Change(place, f"{log.name}[{index}]", *values)
        else:
            removed, added = ([some[index] for index in indexes if index in some] for some in (before, after))
            yield Change(path, f"{log.name}[{indexes[0]}..{indexes[-1]}]", removed, added, is_items=True)


def _common_prefix(one: Any, other: Any) -> int:
    shorter = min(len(one), len(other))
    if is_unchanged(one[:shorter], other[:shorter]):
        return shorter
    return next((place for place in range(shorter) if not is_unchanged(one[place], other[place])), shorter)
