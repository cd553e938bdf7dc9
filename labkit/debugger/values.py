"""Take snapshots of a node's state, compare them, and format them as text."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from enum import Enum
from functools import lru_cache
from itertools import islice
from operator import is_
from random import Random
from typing import Any, NamedTuple

from labkit.nodes.handle import view
from labkit.nodes.history import Operation
from labkit.nodes.node import Node, Storage
from labkit.nodes.plain import is_message, words
from labkit.nodes.state_layout import private_names
from labkit.nodes.value_text import cut, readable

Path = tuple[Any, ...]
"""A field name, followed by keys or indexes into its value."""

MAX_DEPTH, MAX_DIFF_DEPTH = 30, 4
SUMMARY_MAX, DISPLAY_MAX = 200, 100_000
"""A message is summarized up to the first limit. Above the second, it is complete, even with its defaults."""
_SCALARS = frozenset({type(None), bool, int, float, str, bytes})
_CONTAINERS = frozenset({dict, list, tuple, set})
_IMMUTABLE = (Enum, Operation, frozenset)


class _Missing:
    def __repr__(self) -> str:
        return "(not set)"


MISSING: Any = _Missing()


class Instance(dict[str, Any]):
    """A snapshot of an instance of a student-defined class. It maps attribute names to values."""

    class_name = ""
    private: frozenset[str] = frozenset()
    """The names of the private fields of given code, which ``text`` omits."""

    def __repr__(self) -> str:
        return text(self, 10_000)


def snapshot(value: Any, previous: Any = MISSING, parents: tuple[int, ...] = ()) -> Any:
    """Return a deep copy of `value` that shares its unchanged parts with the `previous` snapshot."""
    if type(value) not in _CONTAINERS and (
        type(value) in _SCALARS or is_message(value) or isinstance(value, _IMMUTABLE)
    ):
        return value
    # Handle the top-level dict item by item. Comparing it as a whole first would compare each item twice.
    if not parents and type(value) is type(previous) is dict:
        fields = _snapshot_items(value, previous, (id(value),))
        is_same = list(fields) == list(previous) and all(map(is_, fields.values(), previous.values()))
        return previous if is_same else fields
    is_equal = type(previous) in _CONTAINERS and _equal(value, previous)
    if is_equal and (type(previous) is not dict or list(value) == list(previous)):
        return previous
    if id(value) in parents or len(parents) > MAX_DEPTH:
        return "…"
    parents = (*parents, id(value))
    if isinstance(value, Mapping):
        return _snapshot_items(value, previous, parents)
    if isinstance(value, set):
        return set(value)
    if isinstance(value, list | tuple | deque):
        items = _snapshot_sequence(value if type(value) is list else list(value), previous, parents)
        return tuple(items) if isinstance(value, tuple) else items
    return _snapshot_object(value, previous, parents)


def _equal(one: Any, other: Any) -> bool:
    try:
        return (one == other) is True
    except Exception:  # == may raise for an array, or if a student's __eq__ gets an unexpected type
        return False


def _snapshot_items(value: Mapping[Any, Any], previous: Any, parents: tuple[int, ...]) -> dict[Any, Any]:
    old = previous if isinstance(previous, dict) else {}
    items = dict(value)
    for key, item in items.items():
        # A snapshot shares only immutable values with the node, so an identical one needs no copy.
        if type(item) not in _SCALARS and item is not (before := old.get(key, MISSING)):
            items[key] = snapshot(item, before, parents)
    return items


def _snapshot_sequence(items: list[Any], previous: Any, parents: tuple[int, ...]) -> list[Any]:
    old = previous if type(previous) is list else list(previous) if type(previous) is tuple else []
    if _equal(items[: len(old)], old):  # fast path: items were only appended
        return old + [snapshot(item, MISSING, parents) for item in items[len(old) :]]
    old = old + [MISSING] * (len(items) - len(old))
    return [snapshot(item, before, parents) for item, before in zip(items, old, strict=False)]


def _snapshot_object(value: Any, previous: Any, parents: tuple[int, ...]) -> Any:
    name = type(value).__name__
    if isinstance(value, bytearray):
        return bytes(value)
    if callable(value) or isinstance(value, Node | Storage | Random | Iterator):
        return f"<{getattr(value, '__name__', name)}>"
    if type(value).__module__ in ("builtins", "fractions", "decimal", "datetime", "numpy"):
        return f"<{name}>" if type(value) is object else repr(value)
    kind: type = type(value)
    fields = {slot: getattr(value, slot) for slot in _slots(kind) if hasattr(value, slot)}
    made = Instance(_snapshot_items(fields | getattr(value, "__dict__", {}), previous, parents))
    made.class_name, made.private = name, private_names(type(value))
    return previous if isinstance(previous, Instance) and made == previous else made


@lru_cache(maxsize=256)
def _slots(kind: type) -> tuple[str, ...]:
    return tuple(slot for cls in kind.__mro__ for slot in vars(cls).get("__slots__", ()) if slot[:2] != "__")


def entries(value: Any) -> Mapping[Any, Any] | None:
    """Return the items or fields of a dict, sequence, message or ``Instance`` as a mapping.

    Return None for a value of any other type.
    """
    if isinstance(value, dict):
        return value
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    if is_message(value):
        return {name: getattr(value, name) for name in value.__message_fields__}
    return None


def lookup(value: Any, path: Path) -> Any:
    """Return the part of `value` at `path`, or MISSING. Looking up a set's member returns that member."""
    for key in path:
        if isinstance(value, list | tuple):
            value = value[key] if isinstance(key, int) and -len(value) <= key < len(value) else MISSING
        elif isinstance(value, set | frozenset):
            value = key if key in value else MISSING
        else:
            value = (entries(value) or {}).get(key, MISSING)
    return value


def is_private(state: Any, path: Path, private: frozenset[str]) -> bool:
    """Whether `path` leads through a private field of given code. `private` names those of the node."""
    pairs = zip((lookup(state, path[:end]) for end in range(len(path))), path, strict=True)
    return path[0] in private or any(isinstance(one, Instance) and key in one.private for one, key in pairs)


def subscript(container: Any, key: Any) -> str:
    """Return the Python syntax that accesses `key` in `container`: ``[3]`` or ``.term``."""
    return f".{key}" if isinstance(container, Instance) or is_message(container) else f"[{text(key, 60)}]"


def text(value: Any, limit: int = 200) -> str:
    """Format `value` in about `limit` characters. A long container ends with a count of omitted items.

    >>> text({"a": [1, 2]}), text(list(range(100)), 12)
    ("{'a': [1, 2]}", '[0, 1, 2, 3, … 96 more]')
    """
    if type(value) is str:
        return cut(repr(value), limit)
    if isinstance(value, Instance):
        names = [name for name in value if name not in value.private]
        fields = (f"{name}={text(value[name], limit)}" for name in names)
        return f"{value.class_name}({_joined(fields, len(names), limit) or '…' * bool(value)})"
    if isinstance(value, dict):
        pairs = (f"{text(key, limit)}: {text(item, limit)}" for key, item in value.items())
        return f"{{{_joined(pairs, len(value), limit)}}}"
    if isinstance(value, set | frozenset):
        return f"{{{_listed(_ordered(value), limit)}}}" if value else "set()"
    if isinstance(value, list):
        return f"[{_listed(value, limit)}]"
    if isinstance(value, tuple):
        return f"({_listed(value, limit)}{',' * (len(value) == 1)})"
    if is_message(value) and limit <= DISPLAY_MAX:
        return readable(value, limit, is_exact=limit > SUMMARY_MAX)
    if isinstance(value, Operation):
        return cut(view(value), limit)  # does not call an operation in flight "unknown"
    if isinstance(value, int) and value.bit_length() > 10_000:  # repr has a limit on digits
        return cut(hex(value), limit)
    return cut(_words(value), limit)


def _words(value: Any) -> str:
    """Format a single value, even an object whose class has a missing or broken ``__repr__``."""
    repr_method: object = type(value).__repr__
    if repr_method is object.__repr__:  # the default repr contains an address that varies between runs
        return f"<{type(value).__name__}>"
    try:
        return words(value)
    except Exception as error:
        return f"<{type(value).__name__}: repr raised {type(error).__name__}>"


def _ordered(members: Iterable[Any]) -> list[Any]:
    members = list(members)
    return sorted(members) if set(map(type, members)) in ({int}, {str}) else sorted(members, key=_words)


def _listed(items: Any, limit: int) -> str:
    return _joined((text(item, limit) for item in items), len(items), limit)


def _joined(parts: Iterable[str], count: int, limit: int) -> str:
    shown: list[str] = []
    for part in parts:
        if shown and len(part) > limit:
            return f"{', '.join(shown)}, … {count - len(shown):,} more"
        shown.append(part)
        limit -= len(part) + 2
    return ", ".join(shown)


class Change(NamedTuple):
    """A difference between two snapshots at `path`.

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
            return f"{self.name}: " + "; ".join(f"{verb} {_listed(xs, limit)}" for verb, xs in parts if xs)
        if self.old is MISSING:
            return f"{self.name} = {text(self.new, limit)}"
        if self.new is MISSING:
            return f"{self.name}: removed (was {text(self.old, limit)})"
        return f"{self.name}: {text(self.old, limit)} → {text(self.new, limit)}"

    def __str__(self) -> str:
        return self.describe()


def differences(before: Mapping[str, Any], after: Mapping[str, Any]) -> list[Change]:
    """Diff two snapshots recursively, and return a ``Change`` for each innermost value that differs.

    >>> [str(change) for change in differences({"log": [1], "v": {"a": 1}}, {"log": [1, 2], "v": {"a": 2}})]
    ['log: added 2', "v['a']: 1 → 2"]
    """
    return [
        change
        for name in ({**after, **before} if before is not after else ())
        for change in _compare((name,), name, before.get(name, MISSING), after.get(name, MISSING))
    ]


def _compare(path: Path, name: str, old: Any, new: Any) -> Iterator[Change]:
    if old is new or old == new:
        return
    if type(old) is not type(new) or len(path) > MAX_DIFF_DEPTH:
        yield Change(path, name, old, new)
    elif isinstance(new, set | frozenset):
        yield Change(path, name, _ordered(old - new), _ordered(new - old), is_items=True)
    elif isinstance(new, list | tuple):
        yield from _compare_sequences(path, name, old, new)
    elif (parts := entries(new)) is not None and (earlier := entries(old)) is not None:
        for key in {**parts, **earlier}:
            one, other = earlier.get(key, MISSING), parts.get(key, MISSING)
            if one is not other:
                yield from _compare((*path, key), name + subscript(new, key), one, other)
    else:
        yield Change(path, name, old, new)


def _compare_sequences(path: Path, name: str, old: Any, new: Any) -> Iterator[Change]:
    if isinstance(new, tuple) and len(old) == len(new) <= 4 and _SCALARS.issuperset(map(type, old + new)):
        yield Change(path, name, old, new)  # show a short tuple, such as a ballot, as a whole
        return
    shorter = min(len(old), len(new))
    first = shorter if old[:shorter] == new[:shorter] else _common(old, new, shorter)
    last = _common(reversed(old), reversed(new), shorter - first)
    removed, added = old[first : len(old) - last], new[first : len(new) - last]
    if len(removed) == len(added) == 1:
        yield from _compare((*path, first), f"{name}[{first}]", removed[0], added[0])
    else:
        yield Change(path, name, removed, added, is_items=True)


def _common(one: Iterable[Any], other: Iterable[Any], most: int) -> int:
    pairs = enumerate(islice(zip(one, other, strict=False), most))
    return next((index for index, (a, b) in pairs if a is not b and a != b), most)
