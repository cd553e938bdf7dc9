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
from itertools import chain
from types import FunctionType, MemberDescriptorType
from typing import Any

TEMPLATE_METHODS = ("__eq__", "__hash__")
"""The methods that a simple class gets from its template."""
RECREATED_MEMBERS = ("__dict__", "__weakref__", "__slots__", "__dataclass_fields__", "__dataclass_params__")
"""The members of a class that must not be carried over to its copy."""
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
        parts = state if isinstance(state, tuple) else [state]  # a tuple is (__dict__, slots)
        for attributes in parts:
            for name, value in (attributes or {}).items():
                object.__setattr__(self, name, value)


def frozen_dataclass(cls: type, base: type[Frozen], options: Mapping[str, bool]) -> Any:
    """Like ``dataclass(frozen=True, **options)``, but return a copy of `cls` that inherits from `base`.

    The caller adds ``__init__`` and ``__repr__``. `cls` may be a dataclass already.
    """
    forwarded_options = _forwarded_options(cls, options)
    members = _undecorated(cls)
    declared_bases = tuple(parent for parent in cls.__bases__ if parent is not object)
    bases = declared_bases if issubclass(cls, base) else (*declared_bases, base)
    new_class: Any = type(cls)(cls.__name__, bases, members)
    _rebind_super(members, cls, new_class)

    # Set a placeholder docstring. Otherwise ``dataclass`` generates one, which is slow.
    new_class.__doc__ = cls.__name__
    field_specifiers = {name: value for name, value in members.items() if isinstance(value, Field)}
    defines_equality = not members.keys().isdisjoint(TEMPLATE_METHODS)
    if declared_bases or forwarded_options or field_specifiers or defines_equality:
        _generate_methods(new_class, forwarded_options, field_specifiers)
    else:
        _copy_template(dataclass(init=False, repr=False, eq=False)(new_class))

    new_class.__doc__ = cls.__doc__ or _signature(new_class)
    return new_class


def _forwarded_options(cls: type, options: Mapping[str, bool]) -> dict[str, bool]:
    """Return the options to pass on to ``dataclass``. A dataclass that is already ordered stays so."""
    forwarded = {name: options[name] for name in ("order", "match_args", "kw_only") if name in options}
    earlier_options = vars(cls).get("__dataclass_params__")
    if getattr(earlier_options, "order", False):
        forwarded["order"] = True
    return forwarded


def _generate_methods(
    cls: Any, options: Mapping[str, bool], field_specifiers: Mapping[str, Field[Any]]
) -> None:
    """Let ``dataclass`` compile the methods of a class that no template fits."""
    dataclass(frozen=True, init=False, repr=False, **options)(cls)
    del cls.__setattr__, cls.__delattr__  # it inherits those of Frozen
    for name, field in field_specifiers.items():
        if name not in vars(cls):  # let a second ``dataclass`` see the default factory
            setattr(cls, name, copy(field))


def standard_init(cls: Any) -> Any:
    """Return the ``__init__`` that ``dataclass(frozen=True)`` would generate for the dataclass `cls`."""
    inherited = {
        "__dataclass_fields__": cls.__dataclass_fields__,
        "__dataclass_params__": _template(()).__dataclass_params__,
    }
    if hasattr(cls, "__post_init__"):
        inherited["__post_init__"] = None

    # Decorate an empty class that inherits the same fields, so that `cls` itself is not changed.
    parent = type("Fields", (), inherited)
    twin = type(cls.__name__, (parent,), {"__doc__": "A template."})
    # With ``slots``, the method also assigns the defaults of fields that are not parameters.
    return vars(dataclass(frozen=True, repr=False, eq=False, slots=True)(twin))["__init__"]


def _undecorated(cls: type) -> dict[str, Any]:
    """Return the members of a class without its slots, and without anything that ``dataclass`` generated."""
    members = {
        name: value
        for name, value in vars(cls).items()
        if not (name in RECREATED_MEMBERS or isinstance(value, MemberDescriptorType) or is_generated(value))
    }
    if members.get("__hash__", MISSING) is None:
        del members["__hash__"]
    if "__dataclass_fields__" in vars(cls):
        _restore_field_specifiers(cls, members)
    return members | {"__qualname__": cls.__qualname__}


def _restore_field_specifiers(cls: type, members: dict[str, Any]) -> None:
    """Put the ``field(...)`` objects back into `members`, where ``dataclass`` left only their defaults."""
    declared = vars(cls)["__dataclass_fields__"]
    for name in inspect.get_annotations(cls, **FORWARD_REFERENCES):
        if name not in declared:
            continue
        is_class_variable_with_value = declared[name] not in fields(cls) and name in members
        if not is_class_variable_with_value:
            members[name] = copy(declared[name])


def is_generated(member: Any) -> bool:
    """Whether a member of a class is a method that ``dataclass`` added."""
    if not isinstance(member, FunctionType):
        return False
    code = getattr(inspect.unwrap(member), "__code__", member.__code__)
    return code.co_qualname.startswith(("__create_fn__", "_dataclass_"))


def _rebind_super(members: Mapping[str, Any], old: type, new: type) -> None:
    """Make ``super()`` in the methods of `old` refer to its copy, `new`."""
    for function in chain.from_iterable(map(functions_in, members.values())):
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            with suppress(ValueError):  # the cell is empty
                if name == "__class__" and cell.cell_contents is old:
                    cell.cell_contents = new


def functions_in(member: Any) -> Iterator[FunctionType]:
    """Yield the functions behind a member of a class, which may be a property or have decorators."""
    if isinstance(member, FunctionType):
        yield member
    may_wrap_function = callable(member) or hasattr(type(member), "__get__")
    if may_wrap_function and not isinstance(member, type):
        for name in ("__wrapped__", "fget", "fset", "func"):
            yield from functions_in(getattr(member, name, None))


def _copy_template(new_class: Any) -> None:
    """Give a simple class the methods and options of the template that has the same fields."""
    shape = tuple((field.name, field.default is not MISSING) for field in fields(new_class))
    template = _template(shape)
    for name in TEMPLATE_METHODS:
        method = vars(template)[name]
        # Copy the code object: CPython's inline caches are faster if only one class uses the bytecode.
        setattr(new_class, name, FunctionType(method.__code__.replace(), method.__globals__))
    new_class.__dataclass_params__ = template.__dataclass_params__


@lru_cache(maxsize=1024)
def _template(shape: tuple[tuple[str, bool], ...]) -> Any:
    """Return a frozen dataclass with the fields in `shape`, which contains (name, has default) pairs."""
    declared: list[Any] = [(name, object, None) if default else (name, object) for name, default in shape]
    return make_dataclass("Template", declared, namespace={"__doc__": "A template."}, frozen=True, repr=False)


def _signature(cls: type) -> str:
    parameters = ", ".join(map(_as_parameter, fields(cls)))
    return f"{cls.__name__}({parameters})"


def _as_parameter(field: Field[Any]) -> str:
    default = "" if field.default is MISSING else f" = {field.default!r}"
    return f"{field.name}: {inspect.formatannotation(field.type)}{default}"
