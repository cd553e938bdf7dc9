"""Take a *snapshot*: a deep copy of a node's state, for reports and the debugger.

A node is copied after each step, so a snapshot shares its unchanged parts with the previous one:

>>> state = {"term": 1, "log": ["a"]}
>>> first = snapshot(state)
>>> state["term"] = 2
>>> second = snapshot(state, previous=first)
>>> first["term"], second["term"], second["log"] is first["log"]
(1, 2, True)

A snapshot is made of dicts, lists, tuples, sets and immutable values, such as messages. An object becomes an
``Instance``, which is a dict of its attributes. A container with attributes becomes ``Extended``, and
anything else becomes ``Text``. These types can also occur in the input, since the debugger copies snapshots.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Collection, Iterator
from enum import Enum
from itertools import count
from operator import is_not
from random import Random
from types import ModuleType
from typing import Any, NamedTuple

from labkit.state.values.equality import is_unchanged
from labkit.state.values.introspection import attributes_of, is_frozen, plain_dict
from labkit.state.values.reading import is_message, is_named_tuple
from labkit.state.values.snapshot_types import MISSING, OMITTED, Extended, Instance, Text, as_text, extended

DEPTH_MAX = 30
"""A snapshot omits the values that are nested more deeply."""
SCALARS = frozenset({type(None), bool, int, float, str, bytes})
_CONTAINERS = frozenset({dict, list, tuple, set})
_LIBRARIES = frozenset({"builtins", "fractions", "decimal", "datetime", "pathlib", "uuid", "numpy"})
"""The packages whose objects are shown by their ``repr``, rather than by their fields."""


def snapshot(value: Any, previous: Any = MISSING, rules: Rules | None = None) -> Any:
    """Return a deep copy of `value` that shares its unchanged parts with the `previous` snapshot."""
    return _Copier(rules or Rules()).copy(value, previous, depth=0)


class Rules(NamedTuple):
    """How ``snapshot`` treats particular classes."""

    opaque: tuple[type, ...] = ()
    """The classes whose objects are shown only by name."""
    immutable: tuple[type, ...] = ()
    """The classes whose objects need no copy."""
    private_names: Callable[[type], frozenset[str]] = lambda _cls: frozenset()
    """Returns the fields of a class that are hidden."""
    member_text: Callable[[Any], str] = repr
    """Formats the snapshot of a mutable object in a set."""


class _Copier:
    """Takes one snapshot. Each object is copied once, and a reference to an enclosing one is omitted.

    In each method, `previous` is the part of the previous snapshot that corresponds to `value`, or MISSING.
    """

    def __init__(self, rules: Rules) -> None:
        self._rules = rules
        self._immutable = (Enum, Text, *rules.immutable)
        self._copies: dict[int, Any] = {}  # by the id of the original
        self._originals: list[Any] = []  # holding an original keeps its id unique

    def copy(self, value: Any, previous: Any, depth: int) -> Any:
        kind: type = type(value)
        if kind in SCALARS or is_message(value) or issubclass(kind, self._immutable):
            return value
        if kind in _CONTAINERS and is_unchanged(value, previous):
            return previous
        if depth > DEPTH_MAX:
            return OMITTED

        address = id(value)
        if address not in self._copies:
            self._originals.append(value)
            self._copies[address] = OMITTED  # what a cyclic reference finds while the copy is being made
            try:
                self._copies[address] = self._new_copy(value, previous, depth + 1)
            except Exception:  # a learner's container or property may raise
                self._copies[address] = Text(f"<{kind.__name__} that cannot be shown>")
        return self._copies[address]

    def _new_copy(self, value: Any, previous: Any, depth: int) -> Any:
        if isinstance(value, Instance):  # an object's attributes, usually from ``_live_attributes``
            copied = Instance(self._copy_dict(value, previous, depth), value.class_name, value.private)
            return previous if is_unchanged(copied, previous) else copied
        if isinstance(value, dict | list | deque | set):
            return self._copy_container(value, previous, depth)
        if isinstance(value, frozenset):
            members = self._copy_set(value, previous, depth)
            return value if members == value else frozenset(members)
        if isinstance(value, tuple):
            return self._copy_tuple(value, previous, depth)
        if isinstance(value, bytearray):
            return bytes(value)
        return self._copy_object(value, previous, depth)

    def _copy_container(self, value: Any, previous: Any, depth: int) -> Any:
        items: Any
        if isinstance(value, dict):
            items = self._copy_dict(value, previous, depth)
        elif isinstance(value, set):
            items = self._copy_set(value, previous, depth)
        else:
            items = self._copy_sequence(list(value), previous, depth)
        if type(value) in _CONTAINERS:
            return items

        # A subclass of a container may also have attributes.
        attributes = value.attributes if isinstance(value, Extended) else self._live_attributes(value)
        if not attributes:
            return items
        previous_attributes = getattr(previous, "attributes", MISSING)
        copied = extended(items, self._new_copy(attributes, previous_attributes, depth))
        return previous if is_unchanged(copied, previous) else copied

    def _copy_set(self, value: Collection[Any], previous: Any, depth: int) -> set[Any]:
        """Copy a set. Its members are kept as they are, except for mutable objects.

        Such an object's copy is an ``Instance``, which a set cannot hold, so its text takes its place.
        Equal texts are numbered to keep them apart: "Peer(id=1)", "Peer(id=1) #2".
        """
        members = set(value)
        texts = Counter[str]()
        old_members = previous if isinstance(previous, set | frozenset) else ()
        for member in members.difference(old_members):  # the previous snapshot has checked the others
            copied = member if is_frozen(member) else self.copy(member, MISSING, depth)
            if _has_instance(copied):
                text = self._rules.member_text(copied)
                texts[text] += 1
                members.discard(member)
                members.add(Text(text if texts[text] == 1 else f"{text} #{texts[text]}"))
        return members

    def _copy_tuple(self, value: tuple[Any, ...], previous: Any, depth: int) -> Any:
        items = self._copy_sequence(list(value), previous, depth)
        is_standard = type(value) is tuple or is_named_tuple(value)
        if is_standard and not any(map(is_not, items, value)):
            return value  # it is immutable throughout
        constructor = getattr(value, "_make", tuple)  # a named tuple keeps its class
        return constructor(items)

    def _copy_dict(self, value: dict[Any, Any], previous: Any, depth: int) -> dict[Any, Any]:
        old = previous if isinstance(previous, dict) else {}
        items = plain_dict(value)
        for key, item in items.items():
            if type(item) in SCALARS:
                continue
            # A snapshot shares only immutable values with the original, so an identical one needs no copy.
            before = old.get(key, MISSING)
            if item is not before:
                items[key] = self.copy(item, before, depth)
        return items

    def _copy_sequence(self, items: list[Any], previous: Any, depth: int) -> list[Any]:
        old = list(previous) if isinstance(previous, list | tuple) else []
        if is_unchanged(items[: len(old)], old):  # fast path: items were only appended
            return old + [self.copy(item, MISSING, depth) for item in items[len(old) :]]
        old += [MISSING] * (len(items) - len(old))
        return [self.copy(item, before, depth) for item, before in zip(items, old, strict=False)]

    def _copy_object(self, value: Any, previous: Any, depth: int) -> Any:
        kind: type = type(value)
        if isinstance(value, count):  # the only iterator whose repr shows its position
            return as_text(value)
        if callable(value) or isinstance(value, (Random, Iterator, ModuleType, *self._rules.opaque)):
            name = getattr(value, "__name__", kind.__name__)
            return Text(f"<{name}>")
        attributes = self._live_attributes(value)
        if not attributes or kind.__module__.partition(".")[0] in _LIBRARIES:
            return as_text(value)
        return self._new_copy(attributes, previous, depth)  # takes the ``Instance`` branch

    def _live_attributes(self, value: Any) -> Instance:
        """Wrap an object's attributes in an ``Instance``. The values are still the originals."""
        kind: type = type(value)
        fields = attributes_of(value)
        return Instance(fields, kind.__name__, self._rules.private_names(kind) if fields else frozenset())


def _has_instance(copied: Any) -> bool:
    """Whether a snapshot is that of an object, or of a tuple with an object in it."""
    return isinstance(copied, Instance) or (isinstance(copied, tuple) and any(map(_has_instance, copied)))
