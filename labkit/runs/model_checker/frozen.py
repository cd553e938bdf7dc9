"""Hashable snapshots of a node's attributes, which the model checker compares, stores and restores.

``freeze`` converts lists, dicts, sets and ordinary objects to immutable values, and ``thaw`` rebuilds them:

>>> snapshot = freeze({"term": 3, "log": ["a"]}, owner=None)
>>> snapshot
(('log', _Flat(kind=<class 'list'>, parts=('a',), kinds=())), ('term', 3))
>>> thaw(snapshot)
{'log': ['a'], 'term': 3}

A restored node must behave like the original, and two nodes that behave differently need different snapshots:

- Plain data is kept as it is, together with what ``==`` ignores about it. Dict order is part of the state.
- A *constant* is an object that is not the node's own, such as a sentinel in a global. It is kept by
  reference. The caller finds the constants; see ``Freezer.may_have_met_constant``.
- Any other object is rebuilt from its parts, and two references to it lead to one object again.
- References to the node itself, its storage and its random number generator lead to those of the new node.

The model checker does this for every handler call, so the common types have inline fast paths.
"""

import builtins
import gc
import math
from collections.abc import Iterable, Mapping
from enum import Enum
from sys import getrefcount
from types import CellType, FunctionType, MappingProxyType, MethodType
from typing import Any, NamedTuple, Self

from labkit.nodes.inspection.recipes import Recipe, create, fill, recipe_for
from labkit.nodes.node import NodeRandom, Storage
from labkit.runs.model_checker.equal_values import UNAMBIGUOUS, KindFinder

_new_record = tuple.__new__
"""A function that creates a named tuple twice as fast as the normal constructor."""
_ADVICE = "which a search cannot copy. Use numbers, strings, tuples, lists, sets, dicts or dataclasses."
_SENTINEL = getattr(builtins, "sentinel", None)  # new in Python 3.15
_REFERENCES_TO_OWN_OBJECT = 3
"""One from the object that holds it, one from ``Freezer.objects``, and the argument of ``getrefcount``."""


class NotComparable(TypeError):
    """Raised if a node holds a value that the model checker cannot snapshot."""


class _Plain(NamedTuple):
    """The snapshot of plain data that equals other data, as True equals 1."""

    value: Any
    kind: Any


class _Flat(NamedTuple):
    """The snapshot of a list, set or dict of plain data. ``kind(parts)`` rebuilds it."""

    kind: Any
    parts: Any
    kinds: Any


class _Nested(NamedTuple):
    """The snapshot of any other list or dict. Its `parts` are snapshots: a dict's keys, then its values."""

    kind: Any
    parts: tuple[Any, ...]


class _Object(NamedTuple):
    """The snapshot of any other object: a ``Recipe`` whose parts are snapshots."""

    base: Any
    arguments: tuple[Any, ...]
    contents: tuple[Any, ...]


class _Alias(NamedTuple):
    """A further reference to the object with this `number` in ``Freezer.objects``."""

    kind: type  # it makes this differ from any plain tuple
    number: int


class _Reference(int):
    """The snapshot of an object that is not copied. As its address, it is compared by identity."""

    value: Any

    def __new__(cls, value: Any) -> Self:
        reference = super().__new__(cls, id(value))
        reference.value = value
        return reference


class _NodePart(Enum):
    """The snapshot of a reference to the node, or to an attribute that the runtime restores."""

    NODE = ""
    STORAGE = "storage"
    RANDOM = "random"

    def of(self, node: object) -> Any:
        return getattr(node, self.value, None) if self.value else node


_PART_OF_TYPE = {Storage: _NodePart.STORAGE, NodeRandom: _NodePart.RANDOM}
_RECORDS = frozenset({_Plain, _Flat, _Nested, _Object, _Alias, _Reference, _NodePart})
_BOOLS = {value: _Plain(value, bool) for value in (False, True)}
_NAN = _Reference(math.nan)


def freeze(attributes: dict[str, Any], owner: object, constants: Mapping[int, Any] = {}) -> tuple[Any, ...]:
    """Return a snapshot of the `attributes` of `owner`. Raise NotComparable for an unsupported value.

    The `constants`, by id, are kept by reference, as are classes and built-in functions.
    """
    freezer = Freezer(owner, constants, KindFinder())
    snapshot = freezer.freeze(attributes)
    for value, problem in freezer.uncopied:
        if not callable(value):
            raise NotComparable(problem)
    return snapshot


class Freezer:
    """Takes one snapshot of the attributes of `owner`. The `constants`, by id, are kept by reference."""

    __slots__ = ("_attributes", "_constants", "_finder", "_name", "_numbers", "_owner", "objects", "uncopied")

    def __init__(self, owner: object, constants: Mapping[int, Any], finder: KindFinder) -> None:
        self._finder = finder
        self._owner = owner
        self._constants = constants
        self._attributes: dict[str, Any] = {}
        self._name = ""  # of the current attribute
        self._numbers: dict[int, int] = {}  # the positions in ``objects``, by id
        self.objects: list[Any] = []
        """The copied objects, in the order in which ``thaw`` creates them."""
        self.uncopied: list[tuple[Any, str]] = []
        """The objects that cannot be copied, each with an error message. They are kept by reference."""

    def may_have_met_constant(self) -> bool:
        """Whether the snapshot may have copied a constant. An object with a single holder is none."""
        if self.uncopied:
            return True
        return bool(self.objects) and max(map(getrefcount, self.objects)) > _REFERENCES_TO_OWN_OBJECT

    def met(self) -> dict[int, Any]:
        """Return the objects that the snapshot has taken for the node's own, by id."""
        return {id(value): value for value in (*self.objects, *(value for value, _ in self.uncopied))}

    def freeze(self, attributes: dict[str, Any]) -> tuple[Any, ...]:
        """Return the snapshot. It is only valid if ``uncopied`` is empty afterwards."""
        self._attributes = attributes
        frozen = []
        for name in sorted(attributes):
            value = attributes[name]
            if type(value) is bool:
                value = _BOOLS[value]
            elif type(value) not in UNAMBIGUOUS:
                self._name = name
                try:
                    value = self._freeze(value)
                except RecursionError:
                    value = self._refuse(value, "objects that are nested too deeply")
            frozen.append((name, value))
        self._attributes = {}  # it may be a copy, whose references would look like further holders
        return tuple(frozen)

    def _freeze_all(self, values: Iterable[Any]) -> tuple[Any, ...]:
        return tuple([value if type(value) in UNAMBIGUOUS else self._freeze(value) for value in values])

    def _freeze(self, value: Any) -> Any:
        kind = type(value)
        is_container = kind is list or kind is dict or kind is set
        if not is_container and (kinds := self._finder.kind_of(value)) is not None:
            return _new_record(_Plain, (value, kinds)) if kinds else value

        address = id(value)
        if address in self._constants:
            return _Reference(value)
        if address in self._numbers:
            return _Alias(_Alias, self._numbers[address])
        if not is_container:
            return self._freeze_object(value)

        parts: Any
        if kind is set:
            parts = frozenset(value)
            kinds = self._finder.kinds_in_set(parts)
            if kinds is None:
                return self._freeze_object(value)
        else:
            parts = tuple(value) if kind is list else (*value, *value.values())
            kinds = self._finder.kinds_of(parts) if parts else ()
        self._numbers[address] = len(self.objects)
        self.objects.append(value)
        if kinds is None:
            return _new_record(_Nested, (kind, self._freeze_all(parts)))
        return _new_record(_Flat, (kind, tuple(value.items()) if kind is dict else parts, kinds))

    def _freeze_object(self, value: Any) -> Any:
        if type(value) is _Reference:
            return value
        if type(value) is float:
            return _NAN
        if value is self._owner:
            return _NodePart.NODE
        if (part := _PART_OF_TYPE.get(type(value))) and value is part.of(self._owner):
            return part
        try:
            base, arguments, contents = self._recipe_for(value)
        except RecursionError:
            raise
        except Exception:  # a class decides how it is pickled, so it may raise anything
            return self._refuse(value, _description(value))

        arguments = self._freeze_all(arguments)
        if id(value) in self._numbers:  # an argument refers back to it, so ``thaw`` has built it by now
            base, arguments, contents = None, (_Reference(_last), *arguments, self._freeze(value)), (None,)
        self._numbers.setdefault(id(value), len(self.objects))
        self.objects.append(value)
        return _new_record(_Object, (base, arguments, self._freeze_all(contents)))

    def _recipe_for(self, value: Any) -> Recipe:
        """Add the types that ``copy`` shares, but that a node may create and that may hold its state."""
        kind = type(value)
        if kind is FunctionType:
            fixed = map(_Reference, (_function, value.__code__, value.__globals__))
            state = {"__defaults__": value.__defaults__, "__kwdefaults__": value.__kwdefaults__}
            state["__name__"] = value.__name__
            return None, (*fixed, *(value.__closure__ or ())), ((vars(value), state),)
        if kind is CellType:
            try:
                return None, (CellType,), ((None, {"cell_contents": value.cell_contents}),)
            except ValueError:  # the variable is unassigned
                return None, (CellType,), (None,)
        if kind is MethodType:
            return None, (MethodType, value.__func__, value.__self__), (None,)
        if kind is MappingProxyType:
            return None, (kind, *gc.get_referents(value)), (None,)
        if kind is _SENTINEL:
            return None, (kind, value.__name__), (None,)
        if isinstance(value, type):
            raise TypeError("cannot copy a class")
        return recipe_for(value, self._in_fixed_order)

    def _in_fixed_order(self, elements: Iterable[Any]) -> list[Any]:
        """Sort a set's elements by their snapshots, since their own order may depend on their addresses."""
        by_snapshot: dict[Any, Any] = {}
        copied, uncopied = len(self.objects), len(self.uncopied)
        for element in elements:
            (snapshot,) = self._freeze_all((element,))
            while len(self.objects) > copied:  # forget it, so that no element's snapshot depends on another's
                self._numbers.pop(id(self.objects.pop()), None)
            del self.uncopied[uncopied:]
            if snapshot in by_snapshot:
                for alike in by_snapshot[snapshot], element:
                    self._refuse(alike, "a set of objects that differ only in identity")
                uncopied += 2
            by_snapshot[snapshot] = element
        return [by_snapshot[snapshot] for snapshot in sorted(by_snapshot, key=hash)]

    def _refuse(self, value: Any, description: str) -> _Reference:
        attribute = self._attributes[self._name]
        place = "" if attribute is value else f" in its {type(attribute).__name__}"
        self.uncopied.append((value, f"{self._name} holds {description}{place}, {_ADVICE}"))
        return _Reference(value)


def _description(value: Any) -> str:
    return "a class that a handler has defined" if isinstance(value, type) else f"a {type(value).__name__}"


def _function(code: Any, namespace: dict[str, Any], *closure: CellType) -> FunctionType:
    return FunctionType(code, namespace, closure=closure)


def _last(*values: Any) -> Any:
    return values[-1]


def thaw(frozen: Iterable[tuple[str, Any]], owner: object = None) -> dict[str, Any]:
    """Rebuild the attributes of `owner` from a snapshot made by ``freeze``."""
    attributes = {}
    objects: list[Any] = []
    for name, value in frozen:
        kind = type(value)
        if kind is _Flat:
            value = value.kind(value.parts)
            objects.append(value)
        elif kind is _Plain:
            value = value.value
        elif kind in _RECORDS:
            try:
                value = _thaw(value, owner, objects)
            except Exception as error:  # a constructor or a ``__hash__`` may raise anything
                raise NotComparable(f"{name} holds an object {_ADVICE} ({error!r})") from error
        attributes[name] = value
    return attributes


def _thaw_all(values: Iterable[Any], owner: object, objects: list[Any]) -> list[Any]:
    return [_thaw(value, owner, objects) if type(value) in _RECORDS else value for value in values]


def _thaw(record: Any, owner: object, objects: list[Any]) -> Any:
    kind = type(record)
    if kind is _Flat:
        objects.append(value := record.kind(record.parts))
    elif kind is _Nested:
        objects.append(value := record.kind())
        parts = _thaw_all(record.parts, owner, objects)
        if record.kind is list:
            value += parts
        else:
            value.update(zip(parts, parts[len(parts) // 2 :], strict=False))
    elif kind is _Object:
        objects.append(value := create(record.base, _thaw_all(record.arguments, owner, objects)))
        fill(record.base, value, _thaw_all(record.contents, owner, objects))
    elif kind is _Alias:
        value = objects[record.number]
    else:
        value = record.of(owner) if kind is _NodePart else record.value
    return value
