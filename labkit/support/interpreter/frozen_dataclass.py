"""A faster ``dataclass(frozen=True)`` that also adds a base class. The ``@message`` decorator is built on it.

Every check reloads a learner's program, with dozens of message classes, and ``dataclass`` would compile five
methods for each one. A simple class copies them from a cached *template* with the same field names instead::

    class Vote:           # fits a template
        term: int = 0

    class LateVote(Vote): # is compiled, like a class with options, a field(...) or its own equality
        delay: int = 0

A template supplies ``__eq__`` and ``__hash__``, which depend only on the field names.

Adding a base means copying the class, which may already be decorated with ``@dataclass``. The copy must start
from what the author wrote:

>>> from dataclasses import dataclass
>>> @dataclass
... class Vote:
...     term: int
>>> "__eq__" in vars(Vote), "__eq__" in members_as_written(Vote)
(True, False)
"""

import annotationlib
import inspect
from collections.abc import Iterator, Mapping
from contextlib import suppress
from copy import copy
from dataclasses import MISSING, Field, FrozenInstanceError, dataclass, fields, make_dataclass
from functools import lru_cache
from itertools import chain
from types import FunctionType, MemberDescriptorType
from typing import Any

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
    if "__orig_bases__" in members and not issubclass(cls, base):
        members["__orig_bases__"] += (base,)  # a generic class, which cloudpickle rebuilds from these bases
    new_class: Any = type(cls)(cls.__name__, bases, members)
    rebind_super(members, cls, new_class)

    # Set a placeholder docstring. Otherwise ``dataclass`` generates one, which is slow.
    new_class.__doc__ = cls.__name__
    field_specifiers = {name: value for name, value in members.items() if isinstance(value, Field)}
    defines_equality = not members.keys().isdisjoint(TEMPLATE_METHODS)
    fits_template = not (declared_bases or forwarded_options or field_specifiers or defines_equality)
    if fits_template:
        dataclass(init=False, repr=False, eq=False)(new_class)  # collects the fields, and compiles nothing
        copy_template(new_class)
    else:
        _generate_methods(new_class, forwarded_options, field_specifiers)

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


def _signature(cls: type) -> str:
    """Return a default docstring, such as ``Vote(term: int, weight: int = 1)``."""
    parameters = ", ".join(map(_as_parameter, fields(cls)))
    return f"{cls.__name__}({parameters})"


def _as_parameter(field: Field[Any]) -> str:
    default = "" if field.default is MISSING else f" = {field.default!r}"
    return f"{field.name}: {inspect.formatannotation(field.type)}{default}"


# -- Copying the members of a class --------------------------------------------------------------------------

RECREATED_MEMBERS = ("__dict__", "__weakref__", "__slots__", "__dataclass_fields__", "__dataclass_params__")
"""The members of a class that must not be carried over to its copy."""


def members_as_written(cls: type) -> dict[str, Any]:
    """Return the members of a class without its slots, and without anything that ``dataclass`` generated."""
    members = {
        name: value
        for name, value in vars(cls).items()
        if name not in RECREATED_MEMBERS
        and not isinstance(value, MemberDescriptorType)
        and not is_generated(value)
    }
    if members.get("__hash__", MISSING) is None:  # defining `__eq__` made the class unhashable
        del members["__hash__"]
    if "__dataclass_fields__" in vars(cls):
        _restore_field_specifiers(cls, members)
    return members | {"__qualname__": cls.__qualname__}


def _restore_field_specifiers(cls: type, members: dict[str, Any]) -> None:
    """Put the ``field(...)`` objects back into `members`, where ``dataclass`` left only their defaults."""
    declared = vars(cls)["__dataclass_fields__"]
    for name in annotationlib.get_annotations(cls, format=annotationlib.Format.FORWARDREF):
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
    # `dataclasses` compiles its methods inside `__create_fn__`. Those for pickling are named `_dataclass_*`.
    return code.co_qualname.startswith(("__create_fn__", "_dataclass_"))


def rebind_super(members: Mapping[str, Any], old: type, new: type) -> None:
    """Make ``super()`` in the methods of `old` refer to its copy, `new`.

    A method that uses ``super()`` finds its class in a closure variable named ``__class__``.
    """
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


# -- Templates -----------------------------------------------------------------------------------------------

TEMPLATE_METHODS = ("__eq__", "__hash__")
"""The methods that a class copies from its template."""


def copy_template(new_class: Any) -> None:
    """Give a class the methods and options of the template that has the same fields."""
    shape = tuple((field.name, field.default is not MISSING) for field in fields(new_class))
    template = template_for(shape)
    for name in TEMPLATE_METHODS:
        method = vars(template)[name]
        # Copy the code object: CPython's inline caches are faster if only one class uses the bytecode.
        setattr(new_class, name, FunctionType(method.__code__.replace(), method.__globals__))
    new_class.__dataclass_params__ = template.__dataclass_params__


@lru_cache(maxsize=1024)
def template_for(shape: tuple[tuple[str, bool], ...]) -> Any:
    """Return a frozen dataclass with the fields in `shape`, which contains (name, has default) pairs."""
    field_specs: list[Any] = []
    for name, has_default in shape:  # each is (name, type) or (name, type, default)
        field_specs.append((name, object, None) if has_default else (name, object))
    return make_dataclass(
        "Template", field_specs, namespace={"__doc__": "A template."}, frozen=True, repr=False
    )
