"""Flatten a node's state into entries, each of which may stand for unfinished work.

When a run stops making progress, ``leftovers`` looks for entries that have stayed unusually long.

>>> state = {"locks": {"b": "c1"}, "waiting": ["c2"], "transfer": 7, "pending": None}
>>> for entry in state_entries(state):
...     print(entry)
locks['b'] = 'c1'
waiting contains 'c2'
transfer = 7

A *container* of entries is a dict, set or list, or an attribute that is None when it is not in use.
"""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from labkit.support.state.diff import subscript
from labkit.support.state.text import VALUE_MAX, ordered, readable
from labkit.support.state.values import MISSING, Instance, Text, entries, public

DEPTH_MAX = 5
"""Containers that are nested more deeply are not searched."""
ENTRIES_MAX = 200
"""A larger container holds data, not unfinished work."""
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
    def is_attribute(self) -> bool:
        """Whether the entry is the whole value of an attribute."""
        return self.key is MISSING

    @property
    def identity(self) -> tuple[str, Any]:
        """The parts that stay the same while the entry is in its container."""
        return self.name, self.key

    @property
    def attribute(self) -> str:
        """The innermost attribute on the entry's path."""
        return next(part for part in reversed(self.pattern) if part != ANY_KEY)

    def overlaps(self, other: StateEntry) -> bool:
        """Whether the two entries' containers are the same, or one is inside the other."""
        return all(ours == theirs for ours, theirs in zip(self.pattern, other.pattern, strict=False))

    def __str__(self) -> str:
        if self.is_attribute:
            return f"{self.name} = {readable(self.value, SHOWN_MAX)}"
        if self.value is MISSING:
            return f"{self.name} contains {readable(self.key, SHOWN_MAX)}"
        return f"{self.name}[{readable(self.key, VALUE_MAX)}] = {readable(self.value, SHOWN_MAX)}"


def state_entries(attributes: Mapping[str, Any]) -> Iterator[StateEntry]:
    """Yield the entries in a snapshot of a node's attributes."""
    node_class = getattr(attributes, "class_name", "")
    return _object_entries(attributes, pattern=(node_class,), prefix="")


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
