"""Create the frozen dataclass behind a message without compiling its methods each time.

Every check reloads a program with dozens of message classes, and ``dataclass`` compiles five methods for
each one. Those methods depend only on the field names, so they are copied from a cached template.
"""

from __future__ import annotations

import inspect
from dataclasses import MISSING, Field, FrozenInstanceError, dataclass, fields, make_dataclass
from functools import lru_cache
from types import FunctionType
from typing import Any

COPIED = ("__eq__", "__hash__", "__getstate__", "__setstate__")
GENERATED = frozenset({*COPIED, "__setattr__", "__delattr__"})


def frozen_dataclass(cls: type) -> Any:
    """Like ``dataclass(frozen=True, slots=True)``, but the caller adds ``__init__`` and ``__repr__``."""
    if not _is_simple(cls):
        return dataclass(frozen=True, slots=True, repr=False)(cls)
    # Set a placeholder docstring. Otherwise ``dataclass`` generates one, which is slow.
    doc, cls.__doc__ = cls.__doc__, cls.__name__
    made: Any = dataclass(slots=True, init=False, repr=False, eq=False)(cls)
    declared = fields(made)
    template = _template(tuple((field.name, field.default is not MISSING) for field in declared))
    for name in COPIED:
        method = vars(template)[name]
        # Copy the code object: CPython's inline caches are faster if only one class uses the bytecode.
        setattr(made, name, FunctionType(method.__code__.replace(), method.__globals__))
    made.__setattr__, made.__delattr__ = _refuse_assignment, _refuse_deletion
    made.__dataclass_params__ = template.__dataclass_params__
    made.__doc__ = doc or f"{cls.__name__}({', '.join(map(_as_parameter, declared))})"
    return made


def _is_simple(cls: type) -> bool:
    """Whether `cls` has no base class, no ``field(...)`` options, and none of the generated methods."""
    has_options = any(isinstance(value, Field) for value in vars(cls).values())
    return cls.__bases__ == (object,) and not has_options and GENERATED.isdisjoint(vars(cls))


@lru_cache(maxsize=1024)
def _template(shape: tuple[tuple[str, bool], ...]) -> Any:
    """Return a frozen dataclass with the fields in `shape`, which contains (name, has default) pairs."""
    declared: list[Any] = [(name, object, None) if default else (name, object) for name, default in shape]
    namespace = {"__doc__": "A template."}
    return make_dataclass("Template", declared, namespace=namespace, frozen=True, slots=True, repr=False)


def _as_parameter(field: Field[Any]) -> str:
    default = "" if field.default is MISSING else f" = {field.default!r}"
    return f"{field.name}: {inspect.formatannotation(field.type)}{default}"


def _refuse_assignment(_self: object, name: str, _value: object) -> None:
    raise FrozenInstanceError(f"cannot assign to field {name!r}")


def _refuse_deletion(_self: object, name: str) -> None:
    raise FrozenInstanceError(f"cannot delete field {name!r}")
