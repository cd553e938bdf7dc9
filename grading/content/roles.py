"""Find the node classes ("roles") that a lab's checks can start, without running the checks.

The search begins at each check's function, and follows the constants and globals that its code refers to.
For example, if a check calls a helper that mentions ``Server`` or the string "Server", that class is a role.
The grader uses the roles to decide which reference solutions complete the classes under test.
"""

from collections.abc import Iterable, Iterator
from types import FunctionType, ModuleType
from typing import Any

from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.support.interpreter.code_objects import nested_code
from labkit.testing.verdicts.check_types import Check


def roles_in(checks: Iterable[Check], given: ModuleType | None) -> set[type]:
    """Return the node classes that these checks refer to, directly or through a helper or a ``System``.

    Class names in strings are looked up in `given`, the module with the code that the lab provides.
    """
    roles: set[type] = set()
    seen: dict[int, Any] = {}  # holds the values too, so that Python cannot reuse their ids
    to_visit: list[Any] = [check.function for check in checks]
    while to_visit:
        value = to_visit.pop()
        may_be_class_name = isinstance(value, str) and value[:1].isupper()
        if may_be_class_name:
            value = getattr(given, value, None)
        if isinstance(value, type) and issubclass(value, Node):
            roles.add(value)
        elif id(value) not in seen:
            seen[id(value)] = value
            to_visit += _mentioned_by(value)
    return roles


def _mentioned_by(value: Any) -> Iterator[Any]:
    """Yield the values that a function or a container refers to directly."""
    if isinstance(value, FunctionType) and value.__module__.startswith("labkit_"):  # defined by a lab
        yield from (value.__defaults__, value.__kwdefaults__)
        for code in nested_code(value.__code__):
            yield code.co_consts
            for name in code.co_names:
                yield value.__globals__.get(name)
    elif isinstance(value, System):
        yield value.members
    elif isinstance(value, dict):
        yield from value.values()
    elif isinstance(value, tuple | list | frozenset):
        yield from value
