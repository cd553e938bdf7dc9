"""Find the node classes that checks can start, by static inspection of the checks' code objects."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from types import CodeType, FunctionType, ModuleType
from typing import Any

from labkit.judging.verdict import Check
from labkit.nodes.node import Node
from labkit.nodes.system import System


def roles_in(checks: Iterable[Check], given: ModuleType | None) -> set[type]:
    """Return the node classes that these checks refer to, directly or through a helper or a ``System``.

    Class names in strings are looked up in `given`, the module with the code that the lab provides.
    """
    roles: set[type] = set()
    seen: dict[int, Any] = {}
    waiting: list[Any] = [check.function for check in checks]
    while waiting:
        value = waiting.pop()
        value = getattr(given, value, None) if isinstance(value, str) and value[:1].isupper() else value
        if isinstance(value, type) and issubclass(value, Node):
            roles.add(value)
        elif id(value) not in seen:
            seen[id(value)] = value
            waiting += _mentioned_by(value)
    return roles


def _mentioned_by(value: Any) -> Iterator[Any]:
    if isinstance(value, FunctionType) and value.__module__.startswith("labkit_"):  # defined by a lab
        yield from (value.__defaults__, value.__kwdefaults__)
        for code in _codes(value.__code__):
            yield from (code.co_consts, *map(value.__globals__.get, code.co_names))
    elif isinstance(value, System):
        yield value.members
    elif isinstance(value, dict):
        yield from value.values()
    elif isinstance(value, tuple | list | frozenset):
        yield from value


def _codes(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _codes(constant)
