"""Take, read and compare *snapshots*: deep copies of a node's state, for reports and the debugger.

A node is copied after each step, so a snapshot shares its unchanged parts with the previous one:

>>> state = {"term": 1, "log": ["a"]}
>>> first = snapshot(state)
>>> state["term"] = 2
>>> second = snapshot(state, previous=first)
>>> first["term"], second["term"], second["log"] is first["log"]
(1, 2, True)

A snapshot is made of dicts, lists, tuples, sets and immutable values, such as messages. An object becomes an
``Instance``, a container with attributes becomes ``Extended``, and anything else becomes ``Text``.
"""

from __future__ import annotations

import re
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum
from functools import lru_cache
from itertools import chain, compress, count
from operator import is_not
from random import Random
from types import MemberDescriptorType, ModuleType
from typing import Any, NamedTuple

Path = tuple[Any, ...]
"""A field name, followed by keys, positions or further field names."""

DEPTH_MAX = 30
"""A snapshot omits the values that are nested more deeply."""
BATCH_MIN = 8
"""This many containers, such as a log's entries, are compared as one flat list, which is faster."""
SCALARS = frozenset({type(None), bool, int, float, str, bytes})
_CONTAINERS = frozenset({dict, list, tuple, set})
_LIBRARIES = frozenset({"builtins", "fractions", "decimal", "datetime", "pathlib", "uuid", "numpy"})
"""The packages whose objects are shown by their ``repr``, rather than by their fields."""
_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")
"""Matches the memory address in a ``repr`` such as "<Lock object at 0x7f3a>"."""


class Text(str):
    """A value that is known only as text, such as a function. It is displayed without quotes."""

    def __repr__(self) -> str:
        return str(self)


class _Missing:
    def __repr__(self) -> str:
        return "(not set)"


MISSING: Any = _Missing()
"""Stands for a field, key or index that does not exist."""
OMITTED = Text("…")
"""Stands for a value that is nested too deeply, or that contains itself."""


class Instance(dict[str, Any]):
    """A snapshot of an object: its fields by name.

    `private` names the fields that are internal to code that the lab provides. They are copied, but hidden.
    """

    def __init__(self, fields: Any = (), class_name: str = "", private: frozenset[str] = frozenset()) -> None:
        super().__init__(fields)
        self.class_name = class_name
        self.private = private

    @property
    def is_supplied_by_lab(self) -> bool:
        """Whether the object has fields that are internal to code that the lab provides."""
        return bool(self.private)

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in public(self).items())
        return f"{self.class_name}({fields})"


class LastChange(NamedTuple):
    """A node's latest change to a value that all nodes share. `number` counts that node's changes to it.

    ``nodes.node_state`` puts it in a snapshot, and ``diff`` reads it.
    """

    number: int
    before: Any
    after: Any


class Extended:
    """A snapshot of a container that also has `attributes`, such as a list subclass with an offset."""

    attributes: Instance


class _ExtendedList(Extended, list[Any]):
    pass


class _ExtendedDict(Extended, dict[Any, Any]):
    pass


class _ExtendedSet(Extended, set[Any]):
    pass


_EXTENDED: dict[type, type] = {list: _ExtendedList, dict: _ExtendedDict, set: _ExtendedSet}


@dataclass(frozen=True)
class Attribute:
    """In a path, an attribute of an ``Extended`` container, which may have a key of the same name."""

    name: str


def extended(items: Any, attributes: Instance) -> Any:
    """Return a copy of a list, a dict or a set that also has `attributes`."""
    container = _EXTENDED[type(items)](items)
    container.attributes = attributes
    return container


def contents(container: Extended) -> Any:
    """Return a container without its attributes."""
    return next(kind(container) for kind in _EXTENDED if isinstance(container, kind))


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


# -- reading a snapshot -------------------------------------------------------------------------


def is_message(value: object) -> bool:
    """Whether `value` is an instance of a class decorated with ``@message``."""
    return hasattr(type(value), "__message_fields__")


def is_named_tuple(value: object) -> bool:
    """Whether `value` is a tuple whose items have names."""
    return isinstance(value, tuple) and hasattr(value, "_fields")


def public(fields: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the fields of an ``Instance`` without the private ones, and any other mapping unchanged."""
    if isinstance(fields, Instance) and fields.private:
        return {name: value for name, value in fields.items() if name not in fields.private}
    return fields


def fields_of(value: Any) -> Mapping[str, Any]:
    """Return the fields of a message, a named tuple or an ``Instance``. Other values have none."""
    if isinstance(value, Instance):
        return public(value)
    if is_message(value):
        return {name: getattr(value, name) for name in value.__message_fields__}
    if is_named_tuple(value):
        return dict(zip(value._fields, value, strict=True))
    return {}


def entries(value: Any, first: int = 0) -> Mapping[Any, Any]:
    """Return the parts of a value by key, by field name, or by position, counted from `first`."""
    if isinstance(value, dict):
        return value
    if isinstance(value, list | tuple):
        return dict(enumerate(value, first))
    return fields_of(value)


def parts_of(value: Any) -> Mapping[Any, Any]:
    """Like ``entries``, but include the attributes of a container."""
    if not isinstance(value, Extended):
        return entries(value)
    attributes = {Attribute(name): part for name, part in value.attributes.items()}
    return {**entries(value), **attributes}


def lookup(value: Any, path: Path) -> Any:
    """Return the part of `value` at `path`, or MISSING. Looking up a set's member returns that member."""
    for key in path:
        part = _part(value, key)
        if part is MISSING and isinstance(value, Extended):
            part = value.attributes.get(key.name if isinstance(key, Attribute) else key, MISSING)
        value = part
    return value


def _part(value: Any, key: Any) -> Any:
    if isinstance(value, list | tuple):
        if not isinstance(key, int):
            return fields_of(value).get(key, MISSING)
        return value[key] if -len(value) <= key < len(value) else MISSING
    if isinstance(value, set | frozenset):
        return key if key in value else MISSING
    return entries(value).get(key, MISSING)


def is_private(value: Any, path: Path) -> bool:
    """Whether `path` leads through a field that ``Instance.private`` lists."""
    for key in path:
        if isinstance(value, Instance) and key in value.private:
            return True
        value = lookup(value, (key,))
    return False


# -- comparing snapshots ------------------------------------------------------------------------


def is_same(one: Any, other: Any) -> bool:
    """Like ``==``, but NaN equals NaN, and an ``__eq__`` that raises means "different"."""
    if one is other or (type(one) is type(other) is float and repr(one) == repr(other)):
        return True
    try:
        return (one == other) is True
    except Exception:
        return False


def is_unchanged(new: Any, old: Any) -> bool:
    """Like ``is_same``, but types count at every level (1 is not True), and so does the order of a dict."""
    try:
        return _is_unchanged(new, old)
    except Exception:  # a key's __hash__ may raise
        return False


def _is_unchanged(new: Any, old: Any) -> bool:
    if new is old:
        return True
    if not is_same_type(new, old):
        return False
    if isinstance(new, Extended) and not _is_unchanged(new.attributes, old.attributes):
        return False
    if isinstance(new, list | tuple):
        return _are_unchanged(new, old)
    if isinstance(new, dict):
        return _has_same_items(new, old)
    if isinstance(new, set | frozenset):
        return _has_same_members(new, old)
    if is_message(new):
        return _are_unchanged(fields_of(new).values(), fields_of(old).values())
    return is_same(new, old)


def is_same_type(new: Any, old: Any) -> bool:
    """Whether two values have the same type. A named tuple's class may have been loaded twice."""
    if type(new) is type(old):
        return True
    return is_named_tuple(new) and is_named_tuple(old) and type(new).__name__ == type(old).__name__


def _are_unchanged(new: Collection[Any], old: Collection[Any]) -> bool:
    """Compare two collections item by item, in their order."""
    if len(new) != len(old):
        return False
    # Snapshots share most items. Drop the identical pairs, with built-ins because a Python loop is slower.
    is_distinct = list(map(is_not, new, old))
    if not any(is_distinct):
        return True
    new = list(compress(new, is_distinct))
    old = list(compress(old, is_distinct))

    if len(new) >= BATCH_MIN and _are_containers_of_one_type(new, old):
        have_same_lengths = list(map(len, new)) == list(map(len, old))
        return have_same_lengths and _are_unchanged(_flattened(new), _flattened(old))
    return all(map(_is_unchanged, new, old))


def _are_containers_of_one_type(new: Collection[Any], old: Collection[Any]) -> bool:
    types = {*map(type, new), *map(type, old)}
    return types in ({dict}, {list}, {tuple})


def _flattened(containers: list[Any]) -> list[Any]:
    """Return the items, or the keys and values, of containers that have the same type."""
    values = map(dict.values, containers) if type(containers[0]) is dict else ()
    return list(chain.from_iterable(chain(containers, values)))


def _has_same_items(new: dict[Any, Any], old: Any) -> bool:
    if isinstance(new, Instance):  # the order of attributes means nothing
        is_alike = new.class_name == old.class_name and new.keys() == old.keys()
        return is_alike and _are_unchanged(new.values(), [old[name] for name in new])
    return _are_unchanged(new, old) and _are_unchanged(new.values(), old.values())


def _has_same_members(new: Collection[Any], old: Collection[Any]) -> bool:
    if new != old:
        return False
    # Equal members may still differ in type, so compare each one with its counterpart.
    earlier = dict(zip(old, old, strict=True))
    return _are_unchanged(new, list(map(earlier.get, new)))


# -- taking a snapshot --------------------------------------------------------------------------


def as_text(value: Any) -> Text:
    """Return an object's ``repr`` without memory addresses, or its class name if it has no usable one."""
    if isinstance(value, type):  # its repr names its module, whose name differs each time that it loads
        return Text(value.__name__)
    repr_method: object = type(value).__repr__
    try:
        if repr_method is not object.__repr__:
            return Text(_ADDRESS.sub("", repr(value)))
    except Exception as error:
        return Text(f"<{type(value).__name__}: repr raised {type(error).__name__}>")
    return Text(f"<{type(value).__name__}>")


def snapshot(value: Any, previous: Any = MISSING, rules: Rules | None = None) -> Any:
    """Return a deep copy of `value` that shares its unchanged parts with the `previous` snapshot."""
    return _Copier(rules or Rules()).copy(value, previous, depth=0)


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
        if isinstance(value, Instance):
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
        attributes = value.attributes if isinstance(value, Extended) else self._attributes(value)
        if not attributes:
            return items
        previous_attributes = getattr(previous, "attributes", MISSING)
        copied = extended(items, self._new_copy(attributes, previous_attributes, depth))
        return previous if is_unchanged(copied, previous) else copied

    def _copy_set(self, value: Collection[Any], previous: Any, depth: int) -> set[Any]:
        """Copy a set. A mutable member's copy has no hash, so it becomes text, numbered if it is repeated."""
        members = set(value)
        texts = Counter[str]()
        old_members = previous if isinstance(previous, set | frozenset) else ()
        for member in members.difference(old_members):
            copied = member if _is_frozen(member) else self.copy(member, MISSING, depth)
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
        items = _plain_dict(value)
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
        attributes = self._attributes(value)
        if not attributes or kind.__module__.partition(".")[0] in _LIBRARIES:
            return as_text(value)
        return self._new_copy(attributes, previous, depth)

    def _attributes(self, value: Any) -> Instance:
        """Return an object's attributes, which are not copied yet."""
        kind: type = type(value)
        slots = {name: getattr(value, name) for name in _slots(kind) if hasattr(value, name)}
        fields = slots | getattr(value, "__dict__", {})
        fields.pop("__orig_class__", None)  # set by a call such as Counter[str]()
        return Instance(fields, kind.__name__, self._rules.private_names(kind) if fields else frozenset())


def _has_instance(copied: Any) -> bool:
    """Whether a snapshot is that of an object, or of a tuple with an object in it."""
    return isinstance(copied, Instance) or (isinstance(copied, tuple) and any(map(_has_instance, copied)))


def _is_frozen(value: Any) -> bool:
    """Whether `value` is an instance of a frozen dataclass."""
    parameters = getattr(type(value), "__dataclass_params__", None)
    return getattr(parameters, "frozen", False)


def _plain_dict(value: dict[Any, Any]) -> dict[Any, Any]:
    """Copy a dict without calling the methods of a subclass. Reading a cache, for example, may change it."""
    if isinstance(value, OrderedDict):
        return {key: dict.__getitem__(value, key) for key in OrderedDict.__iter__(value)}
    return dict(value if type(value) is dict else dict.items(value))


@lru_cache(maxsize=256)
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
