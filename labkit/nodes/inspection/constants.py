"""Find the objects that a node's code has a name for, such as ``FREE`` in ``self.owner is FREE``.

A copy of the node must hold these very objects, because a test may compare them by identity.
"""

import gc
from collections.abc import Collection, Iterable
from contextlib import suppress
from itertools import chain
from types import FunctionType, ModuleType, SimpleNamespace
from typing import Any

from labkit.nodes.inspection.tracebacks import NON_LEARNER_PREFIXES, is_library
from labkit.nodes.node import Node
from labkit.nodes.plain_data.classes import SCALARS
from labkit.support.interpreter.code_objects import names_in
from labkit.support.interpreter.frozen_dataclass import functions_in
from labkit.support.interpreter.lazy_imports import resolved
from labkit.support.interpreter.namespaces import namespaces_of
from labkit.support.interpreter.object_groups import by_type


class Constants(dict[type, dict[int, Any]]):
    """For each node class, the objects that its code can reach, by id. They are found on first use."""

    def __missing__(self, role: type) -> dict[int, Any]:
        found = self[role] = {}
        level: list[Any] = [role]
        while level:  # in groups, because a table may have thousands of entries
            groups, level = by_type(level, without=SCALARS), []
            for kind, values in groups.items():
                if not issubclass(kind, Node):
                    new = {id(value): value for value in values if id(value) not in found}
                    found |= new
                    level += _parts_of(kind, new.values())
        return found


def _parts_of(kind: type, values: Iterable[Any]) -> Iterable[Any]:
    """Return what these objects of one type refer to. Of a library's objects, only containers are opened."""
    is_data = kind is SimpleNamespace or issubclass(kind, Collection) or not is_library(kind.__module__)
    if is_data and not issubclass(kind, type):
        return gc.get_referents(*values)
    return chain.from_iterable(map(_parts_of_code, values))


def _parts_of_code(value: Any) -> Iterable[Any]:
    if isinstance(value, FunctionType) and not value.__code__.co_filename.startswith(NON_LEARNER_PREFIXES):
        return references_of(value)
    if isinstance(value, type):
        return () if is_library(value.__module__) else (*value.__bases__, *vars(value).values())
    if isinstance(value, ModuleType):
        return () if is_library(value.__name__) else vars(value).values()
    return functions_in(value.__func__ if isinstance(value, classmethod | staticmethod) else value)


def references_of(function: FunctionType) -> list[Any]:
    """Return the globals that a function names, its defaults, the function that it wraps, and its closure."""
    names = names_in(function.__code__)
    references = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
    for scope in namespaces_of(function.__globals__):
        references += [resolved(scope, name) for name in names]
    references.append(getattr(function, "__wrapped__", None))
    for cell in function.__closure__ or ():  # a decorator keeps the wrapped function in its closure
        with suppress(ValueError):  # the variable is unassigned
            references.append(cell.cell_contents)
    return references
