"""A faster ``dataclass(frozen=True)`` that also adds a base class. The ``@message`` decorator is built on it.

Every check reloads a learner's program, with dozens of message classes, and ``dataclass`` would compile five
methods for each one. But ``__eq__`` and ``__hash__`` usually depend only on the field names. So a class such
as ``Vote(term, voter)`` copies them from a *template*: a cached dataclass with the fields ``term`` and
``voter``. Only a class with bases, options, ``field(...)`` or its own equality has its methods compiled.
"""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from copy import copy
from dataclasses import MISSING, Field, FrozenInstanceError, dataclass, fields, make_dataclass
from functools import lru_cache
from types import FunctionType
from typing import Any

from labkit.nodes.class_members import functions_in as functions_in
from labkit.nodes.class_members import is_generated as is_generated
from labkit.nodes.class_members import members_as_written, rebind_super

TEMPLATE_METHODS = ("__eq__", "__hash__")
"""The methods that a class copies from its template."""
OPTIONS = frozenset({
    "init", "repr", "eq", "order", "unsafe_hash", "frozen", "match_args", "kw_only", "slots", "weakref_slot",
})  # fmt: skip
"""The options of ``dataclass``."""


class Frozen:
    """A base class that forbids assignment.

    These methods are inherited, because an author may also put ``@dataclass(frozen=True)`` above
    ``@message``. That decorator refuses a class that defines them itself.
    """

    def __setattr__(self, name: str, value: object) -> None:
        raise FrozenInstanceError(f"cannot assign to field {name!r}")

    def __delattr__(self, name: str) -> None:
        raise FrozenInstanceError(f"cannot delete field {name!r}")

    def __setstate__(self, state: Any) -> None:
        """Support ``copy`` and ``pickle``, also if a ``@dataclass`` above ``@message`` has added slots."""
        parts = state if isinstance(state, tuple) else [state]  # a tuple is (__dict__, slots)
        for attributes in parts:
            for name, value in (attributes or {}).items():
                object.__setattr__(self, name, value)


def frozen_dataclass(cls: type, base: type[Frozen], options: Mapping[str, bool]) -> Any:
    """Like ``dataclass(frozen=True, **options)``, but return a copy of `cls` that inherits from `base`.

    The caller adds ``__init__`` and ``__repr__``. `cls` may be a dataclass already.
    """
    forwarded_options = _forwarded_options(cls, options)
    members = members_as_written(cls)
    declared_bases = tuple(parent for parent in cls.__bases__ if parent is not object)
    bases = declared_bases if issubclass(cls, base) else (*declared_bases, base)
    new_class: Any = type(cls)(cls.__name__, bases, members)
    rebind_super(members, cls, new_class)

    # Set a placeholder docstring. Otherwise ``dataclass`` generates one, which is slow.
    new_class.__doc__ = cls.__name__
    field_specifiers = {name: value for name, value in members.items() if isinstance(value, Field)}
    defines_equality = not members.keys().isdisjoint(TEMPLATE_METHODS)
    needs_compiling = declared_bases or forwarded_options or field_specifiers or defines_equality
    if needs_compiling:
        _generate_methods(new_class, forwarded_options, field_specifiers)
    else:
        dataclass(init=False, repr=False, eq=False)(new_class)  # collects the fields, and compiles nothing
        _copy_template(new_class)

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

    # `dataclass` deletes a `field(default_factory=...)` from the class. Put it back, because a `@dataclass`
    # above `@message` would otherwise conclude that the field has no default.
    for name, field in field_specifiers.items():
        if name not in vars(cls):
            setattr(cls, name, copy(field))


def standard_init(cls: Any) -> Any:
    """Return the ``__init__`` that ``dataclass(frozen=True)`` would generate for the dataclass `cls`.

    To leave `cls` unchanged, this decorates an empty scratch class that inherits the same fields.
    """
    frozen_options = _template(shape=()).__dataclass_params__  # a frozen dataclass needs a frozen parent
    parent_members = {
        "__dataclass_fields__": cls.__dataclass_fields__,
        "__dataclass_params__": frozen_options,
    }
    if hasattr(cls, "__post_init__"):
        parent_members["__post_init__"] = None  # any value makes `dataclass` generate the call
    parent = type("Fields", (), parent_members)
    scratch_class = type(cls.__name__, (parent,), {"__doc__": "A template."})

    # With `slots`, the method also assigns the defaults of fields that are not parameters.
    decorate = dataclass(frozen=True, repr=False, eq=False, slots=True)
    return vars(decorate(scratch_class))["__init__"]


def _copy_template(new_class: Any) -> None:
    """Give a class the methods and options of the template that has the same fields."""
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
    field_specs: list[Any] = []
    for name, has_default in shape:  # each is (name, type) or (name, type, default)
        field_specs.append((name, object, None) if has_default else (name, object))
    return make_dataclass(
        "Template", field_specs, namespace={"__doc__": "A template."}, frozen=True, repr=False
    )


def _signature(cls: type) -> str:
    """Return a default docstring, such as ``Vote(term: int, weight: int = 1)``."""
    parameters = ", ".join(map(_as_parameter, fields(cls)))
    return f"{cls.__name__}({parameters})"


def _as_parameter(field: Field[Any]) -> str:
    default = "" if field.default is MISSING else f" = {field.default!r}"
    return f"{field.name}: {inspect.formatannotation(field.type)}{default}"
