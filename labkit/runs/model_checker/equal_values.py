"""Tell apart immutable values that are equal but behave differently, such as 1, 1.0 and True.

>>> kinds_of = KindFinder().kinds_of
>>> kinds_of([1, "a", (2,)])
()
>>> kinds_of([1, True])
((), <class 'bool'>)
>>> kinds_of([1, []]) is None
True
"""

from collections.abc import Collection
from enum import Enum
from typing import Any

from labkit.nodes.history import Operation
from labkit.support.interpreter.frozen_dict import FrozenDict, keys_and_values

UNAMBIGUOUS = frozenset({type(None), int, str, bytes, Operation})
"""Two equal values of these types are interchangeable."""

REMEMBERED_MAX = 5_000
"""The most messages and tuples that a ``KindFinder`` keeps alive."""

type Kinds = tuple[Any, ...]


class KindFinder:
    """Finds what ``==`` ignores about plain data. It remembers the entries of a log, which seldom change."""

    __slots__ = ("_unambiguous",)

    def __init__(self) -> None:
        self._unambiguous: dict[int, Any] = {}  # messages, tuples and frozensets without kinds, by id

    def kinds_of(self, values: Collection[Any]) -> Kinds | None:
        """Return the kind of each value, or () if none has one. Return None unless all are plain data."""
        unambiguous = self._unambiguous
        for value in values:  # a fast path, since this runs for every container in every step
            if type(value) not in UNAMBIGUOUS and id(value) not in unambiguous:
                break
        else:
            return ()
        kinds = []
        for value in values:
            kind = () if type(value) in UNAMBIGUOUS or id(value) in unambiguous else self.kind_of(value)
            if kind is None:
                return None
            kinds.append(kind)
        return tuple(kinds) if any(kinds) else ()

    def kind_of(self, value: Any) -> Any:
        """Return what ``==`` ignores about `value`: () if there is nothing, and None unless it is plain."""
        cls = type(value)
        if cls in UNAMBIGUOUS or id(value) in self._unambiguous:
            return ()
        if cls is bool:
            return bool
        if cls is list or cls is dict or cls is set:
            return None
        if cls is tuple:
            kinds = self.kinds_of(value)
        elif hasattr(cls, "__message_checks__"):
            kinds = self.kinds_of([getattr(value, name) for name in cls.__message_fields__])
        elif cls is frozenset:
            kinds = self.kinds_in_set(value)
        elif cls is FrozenDict:
            kinds = self.kinds_of(keys_and_values(value))
            return None if kinds is None else (tuple(value), kinds)  # ``==`` ignores the order of its keys
        elif cls is float:
            return repr(value) if value == value else None  # 0.0 equals -0.0, and NaN does not equal itself
        else:
            return (cls,) if issubclass(cls, Enum) else None  # an IntEnum equals an int

        if kinds == ():
            if len(self._unambiguous) == REMEMBERED_MAX:
                self._unambiguous.clear()
            self._unambiguous[id(value)] = value
        return kinds

    def kinds_in_set(self, elements: frozenset[Any]) -> Kinds | None:
        """Like ``kinds_of``, for a set.

        ``{0, 8}`` and ``{8, 0}`` are equal, but iterate in different orders. The order is recorded for ints.
        For strings it changes with each Python process, so a search that recorded it could not be repeated.
        """
        kinds = self.kinds_of(elements)
        if kinds:
            return (frozenset(zip(elements, kinds, strict=True)),)
        if kinds is None or len(elements) < 2:
            return kinds
        for element in elements:
            if type(element) is not int:
                return ()
        return tuple(elements)
