"""Create the frozen dataclass behind a message.

Every check reloads a program with dozens of message classes, and ``dataclass`` compiles five methods for
each one. For a simple class, those methods depend only on the field names, so they are copied from a cached
template.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from copy import copy
from dataclasses import MISSING, Field, FrozenInstanceError, dataclass, fields, make_dataclass
from functools import lru_cache
from types import FunctionType, MemberDescriptorType
from typing import Any

COPIED = ("__eq__", "__hash__")
NOT_COPIED = ("__dict__", "__weakref__", "__slots__", "__dataclass_fields__", "__dataclass_params__")
OPTIONS = frozenset({
    "init", "repr", "eq", "order", "unsafe_hash", "frozen", "match_args", "kw_only", "slots", "weakref_slot",
})  # fmt: skip
"""The options of ``dataclass``."""
FORWARD_REFERENCES: dict[str, Any] = {"format": 3} if sys.version_info >= (3, 14) else {}
"""Selects ``annotationlib.Format.FORWARDREF``, which tolerates annotations that cannot be evaluated yet."""


class Frozen:
    """A base class that forbids assignment.

    ``dataclass(frozen=True)`` refuses a class that has these methods itself, but accepts inherited ones. A
    message class can therefore be decorated with it again.
    """

    def __setattr__(self, name: str, value: object) -> None:
        raise FrozenInstanceError(f"cannot assign to field {name!r}")

    def __delattr__(self, name: str) -> None:
        raise FrozenInstanceError(f"cannot delete field {name!r}")

    def __setstate__(self, state: Any) -> None:
        """Support ``copy`` and ``pickle``, also if a second ``dataclass`` has added slots."""
        for attributes in state if isinstance(state, tuple) else [state]:
            for name, value in (attributes or {}).items():
                object.__setattr__(self, name, value)


def frozen_dataclass(cls: type, base: type[Frozen], options: Mapping[str, bool]) -> Any:
    """Like ``dataclass(frozen=True, **options)``, but return a copy of `cls` that inherits from `base`.

    The caller adds ``__init__`` and ``__repr__``. `cls` may be a dataclass already.
    """
    passed = {name: options[name] for name in ("order", "match_args", "kw_only") if name in options}
    if getattr(vars(cls).get("__dataclass_params__"), "order", False):
        passed["order"] = True
    members = _undecorated(cls)
    bases = [one for one in cls.__bases__ if one is not object]
    made: Any = type(cls)(cls.__name__, (*bases, *[base] * (not issubclass(cls, base))), members)
    _rebind_super(members, cls, made)
    # Set a placeholder docstring. Otherwise ``dataclass`` generates one, which is slow.
    doc, made.__doc__ = cls.__doc__, cls.__name__
    with_options = {name: value for name, value in members.items() if isinstance(value, Field)}
    if bases or passed or with_options or not members.keys().isdisjoint(COPIED):
        dataclass(frozen=True, init=False, repr=False, **passed)(made)
        del made.__setattr__, made.__delattr__
        for name, field in with_options.items():
            if name not in vars(made):  # let a second ``dataclass`` see the default factory
                setattr(made, name, copy(field))
    else:
        _copy_template(dataclass(init=False, repr=False, eq=False)(made))
    made.__doc__ = doc or f"{cls.__name__}({', '.join(map(_as_parameter, fields(made)))})"
    return made


def standard_init(cls: Any) -> Any:
    """Return the ``__init__`` that ``dataclass(frozen=True)`` would generate for the dataclass `cls`."""
    inherited = {
        "__dataclass_fields__": cls.__dataclass_fields__,
        "__dataclass_params__": _template(()).__dataclass_params__,
        **({"__post_init__": None} if hasattr(cls, "__post_init__") else {}),
    }
    twin = type(cls.__name__, (type("Fields", (), inherited),), {"__doc__": "A template."})
    # With ``slots``, the method also assigns the defaults of fields that are not parameters.
    return vars(dataclass(frozen=True, repr=False, eq=False, slots=True)(twin))["__init__"]


def _undecorated(cls: type) -> dict[str, Any]:
    """Return the members of a class without its slots, and without anything that ``dataclass`` generated."""
    members = {
        name: value
        for name, value in vars(cls).items()
        if not (name in NOT_COPIED or isinstance(value, MemberDescriptorType) or is_generated(value))
    }
    if members.get("__hash__", MISSING) is None:
        del members["__hash__"]
    if "__dataclass_fields__" in vars(cls):
        declared = vars(cls)["__dataclass_fields__"]
        for name in filter(declared.__contains__, inspect.get_annotations(cls, **FORWARD_REFERENCES)):
            if declared[name] in fields(cls) or name not in members:  # not a class variable with a value
                members[name] = copy(declared[name])
    return members | {"__qualname__": cls.__qualname__}


def is_generated(member: Any) -> bool:
    """Whether a member of a class is a method that ``dataclass`` added."""
    if not isinstance(member, FunctionType):
        return False
    code = getattr(inspect.unwrap(member), "__code__", member.__code__)
    return code.co_qualname.startswith(("__create_fn__", "_dataclass_"))


def _rebind_super(members: Mapping[str, Any], old: type, new: type) -> None:
    """Make ``super()`` in the methods of `old` refer to its copy, `new`."""
    for function in (one for member in members.values() for one in functions_in(member)):
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            with suppress(ValueError):  # the cell is empty
                if name == "__class__" and cell.cell_contents is old:
                    cell.cell_contents = new


def functions_in(member: Any) -> Iterator[FunctionType]:
    """Yield the functions behind a member of a class, which may be a property or have decorators."""
    if isinstance(member, FunctionType):
        yield member
    if callable(member) or hasattr(type(member), "__get__"):
        for name in () if isinstance(member, type) else ("__wrapped__", "fget", "fset", "func"):
            yield from functions_in(getattr(member, name, None))


def _copy_template(made: Any) -> None:
    template = _template(tuple((field.name, field.default is not MISSING) for field in fields(made)))
    for name in COPIED:
        method = vars(template)[name]
        # Copy the code object: CPython's inline caches are faster if only one class uses the bytecode.
        setattr(made, name, FunctionType(method.__code__.replace(), method.__globals__))
    made.__dataclass_params__ = template.__dataclass_params__


@lru_cache(maxsize=1024)
def _template(shape: tuple[tuple[str, bool], ...]) -> Any:
    """Return a frozen dataclass with the fields in `shape`, which contains (name, has default) pairs."""
    declared: list[Any] = [(name, object, None) if default else (name, object) for name, default in shape]
    return make_dataclass("Template", declared, namespace={"__doc__": "A template."}, frozen=True, repr=False)


def _as_parameter(field: Field[Any]) -> str:
    default = "" if field.default is MISSING else f" = {field.default!r}"
    return f"{field.name}: {inspect.formatannotation(field.type)}{default}"
