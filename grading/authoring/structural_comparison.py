"""Compare a value from a wrong program with one from the right program, for ``faulty_steps``.

Each program defines its own classes, so the wrong program's ``Vote(term=3)`` is not ``==`` to the right
program's. Here they count as the same, because their class names and attributes match.
"""

from __future__ import annotations

from collections import deque
from enum import Enum
from types import FunctionType, MethodType
from typing import Any

COMPARED_BY_NAME = (type, Enum, FunctionType, MethodType)


def differ_structurally(wrong: Any, right: Any, ignored: frozenset[str]) -> bool:
    """Whether two values differ. Attributes whose names are in `ignored` are skipped at every depth."""
    return _StructuralComparison(ignored).differ(wrong, right)


class _StructuralComparison:
    """One recursive comparison. It remembers the ids of the objects that it has visited, to detect cycles."""

    def __init__(self, ignored: frozenset[str]) -> None:
        self._ignored = ignored
        self._visited_pairs: dict[tuple[int, int], tuple[Any, Any]] = {}

    def differ(self, wrong: Any, right: Any) -> bool:
        if type(wrong).__name__ != type(right).__name__:
            return True
        if isinstance(wrong, COMPARED_BY_NAME):
            return _name(wrong) != _name(right)
        if isinstance(wrong, set | frozenset):
            return sorted(map(repr, wrong)) != sorted(map(repr, right))
        if isinstance(wrong, dict | list | deque) and not self._visit(wrong, right):
            return False
        if isinstance(wrong, dict):
            return self.differ(_sorted_items(wrong), _sorted_items(right))
        if isinstance(wrong, list | tuple | deque):
            if len(wrong) != len(right):
                return True
            pairs = zip(wrong, right, strict=False)
            return any(self.differ(wrong_item, right_item) for wrong_item, right_item in pairs)
        return self._objects_differ(wrong, right)

    def _objects_differ(self, wrong: Any, right: Any) -> bool:
        """Compare two objects' common attributes. Objects without attributes are compared by repr."""
        wrong_attributes = _attributes(wrong)
        right_attributes = _attributes(right)
        if not wrong_attributes and not right_attributes:
            repr_method: object = type(wrong).__repr__
            repr_shows_value = repr_method is not object.__repr__  # the default shows only an address
            return repr_shows_value and repr(wrong) != repr(right)

        if not self._visit(wrong, right):
            return False
        names = (wrong_attributes.keys() & right_attributes.keys()) - self._ignored
        return any(self.differ(wrong_attributes[name], right_attributes[name]) for name in names)

    def _visit(self, wrong: Any, right: Any) -> bool:
        """Record a pair, and return whether it is new. It recurs if, say, a log refers to its node."""
        ids = (id(wrong), id(right))
        is_new = ids not in self._visited_pairs
        self._visited_pairs[ids] = (wrong, right)  # keeps temporary lists alive, so that no id is reused
        return is_new


def _sorted_items(mapping: dict[Any, Any]) -> list[tuple[Any, Any]]:
    return sorted(mapping.items(), key=lambda item: repr(item[0]))


def _name(value: Any) -> str:
    return str(value.name if isinstance(value, Enum) else value.__name__)


def _attributes(value: Any) -> dict[str, Any]:
    """Return an object's attributes, whether they are in its ``__dict__`` or in slots."""
    slots = (name for kind in type(value).__mro__ for name in getattr(kind, "__slots__", ()))
    names = [*getattr(value, "__dict__", ()), *slots]
    return {name: getattr(value, name) for name in names if hasattr(value, name)}
