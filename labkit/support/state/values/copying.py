"""Take a snapshot of a node's state, for reports and the debugger.

A node is copied after each step, so a snapshot shares its unchanged parts with the previous one:

>>> state = {"term": 1, "log": ["a"]}
>>> first = snapshot(state)
>>> state["term"] = 2
>>> second = snapshot(state, previous=first)
>>> first["term"], second["term"], second["log"] is first["log"]
(1, 2, True)

A snapshot is for display, so it does not always keep a value's type::

    original                                in the snapshot
    a scalar, an enum member, a message     the same object
    a dict, list, tuple or set              a copy (a deque becomes a list, and a frozendict a dict)
    an object with attributes               ``Instance``: a dict of the attributes, with the class's name
    a container subclass with attributes    ``Extended``: a dict, list or set that also has ``.attributes``
    anything else, such as a function       ``Text``: a string that describes it
    a cyclic reference                      ``OMITTED``

The types on the right can also occur in the input, since the debugger takes snapshots of snapshots.
"""

import itertools
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Collection, ItemsView, Iterator, KeysView, ValuesView
from enum import Enum
from operator import is_not
from random import Random
from types import MemberDescriptorType, ModuleType
from typing import Any, NamedTuple

from labkit.support.interpreter.class_caches import class_cache
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.values.equality import is_unchanged
from labkit.support.state.values.reading import is_message, is_named_tuple
from labkit.support.state.values.snapshot_types import (
    MISSING,
    OMITTED,
    Extended,
    Instance,
    Text,
    as_text,
    extended,
)

DEPTH_MAX = 30
"""A snapshot omits the values that are nested more deeply."""
REPEATED_MAX = 20_000
"""How many containers and objects a snapshot shows again in a second place. In a graph of objects, their
number can grow exponentially, and every comparison would visit them all."""
SMALL = 10
"""A value with at most this many containers and objects is shown in every place."""
SCALARS = frozenset({type(None), bool, int, float, str, bytes})
_PLAIN_CONTAINERS = frozenset({dict, list, tuple, set})
_LIBRARIES = frozenset({"builtins", "fractions", "decimal", "datetime", "pathlib", "uuid", "numpy"})
"""The packages whose objects are shown by their ``repr``, rather than by their attributes."""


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
    """Given a class, returns the names of the attributes that are copied but not displayed."""
    member_text: Callable[[Any], str] = repr
    """Returns the text that stands for a mutable object in a set, given that object's snapshot."""


class _Copier:
    """Takes one snapshot. Each object is copied once, and a reference to an enclosing one is omitted.

    In each method, `previous` is the part of the previous snapshot that corresponds to `value`. It is
    MISSING if `value` is new.
    """

    def __init__(self, rules: Rules) -> None:
        self._rules = rules
        self._immutable = (Enum, Text, *rules.immutable)
        self._copies: dict[int, Any] = {}  # by the id of the original
        self._originals: list[Any] = []  # holding an original keeps its id unique
        self._sizes: dict[int, int] = {}  # the containers and objects that each copy shows
        self._shown = 0
        self._repeated = 0

    def copy(self, value: Any, previous: Any, depth: int) -> Any:
        cls: type = type(value)
        if cls in SCALARS or is_message(value) or issubclass(cls, self._immutable):
            return value
        if cls in _PLAIN_CONTAINERS and is_unchanged(value, previous):
            return previous
        if depth > DEPTH_MAX:
            return OMITTED

        address = id(value)
        if address in self._copies:
            return self._repeat(address)
        self._originals.append(value)
        self._copies[address] = OMITTED  # what a cyclic reference finds while the copy is being made
        shown_before = self._shown
        self._shown += 1
        try:
            self._copies[address] = self._copy_by_type(value, previous, depth + 1)
        except Exception:  # a learner's container or property may raise
            self._copies[address] = Text(f"<{cls.__name__} that cannot be shown>")
        self._sizes[address] = self._shown - shown_before
        return self._copies[address]

    def _repeat(self, address: int) -> Any:
        """Return the copy of an object that has been reached before."""
        size = self._sizes.get(address, 0)
        if size > SMALL and self._repeated + size > REPEATED_MAX:
            return OMITTED
        self._shown += size
        self._repeated += size
        return self._copies[address]

    def _copy_by_type(self, value: Any, previous: Any, depth: int) -> Any:
        if isinstance(value, Instance):  # the input is itself a snapshot
            return self._copy_attributes(value, previous, depth)
        if isinstance(value, dict | list | deque | set):
            return self._copy_container(value, previous, depth)
        if isinstance(value, FrozenDict):
            return self._copy_dict(dict(value), previous, depth)
        if isinstance(value, frozenset):
            members = self._copy_set(value, previous, depth)
            return value if members == value else frozenset(members)
        if isinstance(value, tuple):
            return self._copy_tuple(value, previous, depth)
        if isinstance(value, KeysView | ValuesView | ItemsView):
            return self._copy_sequence(list(value), previous, depth)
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
        if type(value) in _PLAIN_CONTAINERS:
            return items

        # A subclass of a container may also have attributes.
        attributes = value.attributes if isinstance(value, Extended) else self._uncopied_attributes(value)
        if not attributes:
            return items
        previous_attributes = getattr(previous, "attributes", MISSING)
        copied = extended(items, self._copy_attributes(attributes, previous_attributes, depth))
        return previous if is_unchanged(copied, previous) else copied

    def _copy_set(self, value: Collection[Any], previous: Any, depth: int) -> set[Any]:
        """Copy a set. Its members are kept as they are, except for mutable objects.

        Such an object's copy is an ``Instance``, which a set cannot hold, so its text takes its place.
        Equal texts are numbered to keep them apart: "Peer(id=1)", "Peer(id=1) #2".
        """
        members = set(value)
        text_counts = Counter[str]()
        previous_members = previous if isinstance(previous, set | frozenset) else ()
        # A member that the previous snapshot kept as it is needs no replacement now either.
        for member in members.difference(previous_members):
            copied = member if is_frozen(member) else self.copy(member, MISSING, depth)
            if _has_instance(copied):
                text = self._rules.member_text(copied)
                text_counts[text] += 1
                members.discard(member)
                members.add(Text(text if text_counts[text] == 1 else f"{text} #{text_counts[text]}"))
        return members

    def _copy_tuple(self, value: tuple[Any, ...], previous: Any, depth: int) -> Any:
        items = self._copy_sequence(list(value), previous, depth)
        is_plain_or_named = type(value) is tuple or is_named_tuple(value)
        if is_plain_or_named and not any(map(is_not, items, value)):
            return value  # no item needed a copy, so the tuple needs none
        constructor = getattr(value, "_make", tuple)  # a named tuple keeps its class
        return constructor(items)

    def _copy_dict(self, value: dict[Any, Any], previous: Any, depth: int) -> dict[Any, Any]:
        previous_items = previous if isinstance(previous, dict) else {}
        items = plain_dict(value)  # a shallow copy
        for key, item in items.items():
            if type(item) in SCALARS:
                continue
            # If the previous snapshot holds this very object, the object is immutable and needs no copy.
            previous_item = previous_items.get(key, MISSING)
            if item is not previous_item:
                items[key] = self.copy(item, previous_item, depth)
        return items

    def _copy_sequence(self, items: list[Any], previous: Any, depth: int) -> list[Any]:
        previous_items = list(previous) if isinstance(previous, list | tuple) else []
        if is_unchanged(items[: len(previous_items)], previous_items):  # fast path: items were only appended
            return previous_items + [self.copy(item, MISSING, depth) for item in items[len(previous_items) :]]
        previous_items += [MISSING] * (len(items) - len(previous_items))
        return [
            self.copy(item, previous_item, depth)
            for item, previous_item in zip(items, previous_items, strict=False)
        ]

    def _copy_object(self, value: Any, previous: Any, depth: int) -> Any:
        cls: type = type(value)
        if isinstance(value, itertools.count):  # the only iterator whose repr shows its position
            return as_text(value)
        if callable(value) or isinstance(value, (Random, Iterator, ModuleType, *self._rules.opaque)):
            name = getattr(value, "__name__", cls.__name__)
            return Text(f"<{name}>")
        attributes = self._uncopied_attributes(value)
        if not attributes or cls.__module__.partition(".")[0] in _LIBRARIES:
            return as_text(value)
        return self._copy_attributes(attributes, previous, depth)

    def _copy_attributes(self, value: Instance, previous: Any, depth: int) -> Any:
        copied = Instance(self._copy_dict(value, previous, depth), value.class_name, value.private)
        return previous if is_unchanged(copied, previous) else copied

    def _uncopied_attributes(self, value: Any) -> Instance:
        """Collect an object's attributes, as the input for ``_copy_attributes``."""
        cls: type = type(value)
        fields = attributes_of(value)
        return Instance(fields, cls.__name__, self._rules.private_names(cls) if fields else frozenset())


def _has_instance(copied: Any) -> bool:
    """Whether a snapshot is that of an object, or of a tuple with an object in it."""
    return isinstance(copied, Instance) or (isinstance(copied, tuple) and any(map(_has_instance, copied)))


# -- Reading an object's contents ----------------------------------------------------------------------------


def attributes_of(value: Any) -> dict[str, Any]:
    """Return the attributes in an object's ``__slots__`` and ``__dict__``."""
    kind: type = type(value)
    slots = {name: getattr(value, name) for name in _slots(kind) if hasattr(value, name)}
    fields: dict[str, Any] = slots | getattr(value, "__dict__", {})
    fields.pop("__orig_class__", None)  # set by a call such as Counter[str]()
    return fields


@class_cache
def _slots(kind: type) -> tuple[str, ...]:
    """Return the names in the ``__slots__`` of a class and of its bases."""
    names = []
    for base in kind.__mro__:
        if base is defaultdict:  # its default_factory is not state
            continue
        for name, attribute in vars(base).items():
            if isinstance(attribute, MemberDescriptorType) and not name.startswith("__"):
                names.append(name)
    return tuple(names)


def is_frozen(value: Any) -> bool:
    """Whether `value` is an instance of a frozen dataclass."""
    parameters = getattr(type(value), "__dataclass_params__", None)
    return getattr(parameters, "frozen", False)


def plain_dict(value: dict[Any, Any]) -> dict[Any, Any]:
    """Copy a dict without calling the methods of a subclass. Reading a cache, for example, may change it."""
    if isinstance(value, OrderedDict):
        return {key: dict.__getitem__(value, key) for key in OrderedDict.__iter__(value)}
    return dict(value if type(value) is dict else dict.items(value))
