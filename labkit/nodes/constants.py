"""Find the objects that a node's code has a name for, such as ``FREE`` in ``self.owner is FREE``.

A copy of the node must hold these very objects, because a test may compare them by identity.
"""

from __future__ import annotations

import gc
from collections.abc import Collection, Iterable
from contextlib import suppress
from types import FunctionType, ModuleType, SimpleNamespace
from typing import Any

from labkit.interpreter.code_objects import names_in
from labkit.interpreter.frozen_dataclass import functions_in
from labkit.interpreter.lazy_imports import resolved
from labkit.interpreter.namespaces import namespaces_of
from labkit.nodes.node import Node
from labkit.nodes.tracebacks import NON_LEARNER_PREFIXES, is_library

_SCALARS = frozenset({type(None), bool, int, float, str, bytes})


class Constants(dict[type, dict[int, Any]]):
    """For each node class, the objects that its code can reach, by id. They are found on first use."""

    def __missing__(self, role: type) -> dict[int, Any]:
        found = self[role] = {}
        pending: list[Any] = [role]
        while pending:
            value = pending.pop()
            if type(value) not in _SCALARS and id(value) not in found and not isinstance(value, Node):
                found[id(value)] = value
                pending += _parts_of(value)
        return found


def _parts_of(value: Any) -> Iterable[Any]:
    """Return what a learner's code or data refers to. Of a library's objects, only containers are opened."""
    kind = type(value)
    if kind is FunctionType and not value.__code__.co_filename.startswith(NON_LEARNER_PREFIXES):
        return references_of(value)
    if issubclass(kind, type):
        return () if is_library(value.__module__) else (*value.__bases__, *vars(value).values())
    if kind is ModuleType:
        return () if is_library(value.__name__) else vars(value).values()
    if kind is SimpleNamespace or issubclass(kind, Collection) or not is_library(kind.__module__):
        return gc.get_referents(value)
    inner = value.__func__ if isinstance(value, classmethod | staticmethod) else value
    return functions_in(inner)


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
