"""The constructor, field checks and ``repr`` of message classes.

A message class has these attributes, which the rest of the kit uses:

- ``__message_fields__``: the names of its fields.
- ``__message_checks__``: the compiled annotation of each field. Its presence identifies a message class.
- ``__message_restore__(*values)``: rebuilds a message from the values of all its fields. Decoders must use
  this, because the constructor may take other arguments or change them.
- ``__message_declaration__``: its dataclass fields and options, as ``@message`` found them.

A class starts with a placeholder ``__init__``, which is marked ``is_placeholder``. The first call replaces it
with a constructor that checks the fields. Both have the attribute ``custom_init``: the ``__init__`` that the
class's author wrote, or None.
"""

from __future__ import annotations

import typing
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import MISSING, fields
from enum import Enum
from functools import cached_property, lru_cache
from types import CodeType, MemberDescriptorType
from typing import Any, ClassVar

from labkit.nodes.field_checks import SMALL_INT_LIMIT, Fits, check_field, compile_annotation, options_of
from labkit.nodes.frozen_dataclass import OPTIONS, Frozen, frozen_dataclass, is_generated, standard_init
from labkit.nodes.plain import NotPlainData, field_types, words

FieldCheck = tuple[str, frozenset[type], Fits | None, Any]
"""A field's (name, exact_types, fits, annotation): see ``CompiledAnnotation``. Plain tuples unpack faster."""

_set_attributes = vars(Frozen)["__dict__"].__set__
"""Replaces the whole ``__dict__`` of a message, although it is frozen."""


class _OnFirstUse:
    """A class attribute that is computed when it is first read, which is after all decorators have run."""

    def __init__(self, name: str, compute: Callable[[Any], Any]) -> None:
        self._name = name
        self._compute = compute

    def __get__(self, _instance: object, cls: type) -> Any:
        setattr(cls, self._name, self._compute(cls))
        return getattr(cls, self._name)


class Message(Frozen):
    """The base class of all messages."""

    __message_checks__: ClassVar[tuple[FieldCheck, ...]] = ()
    __message_fields__: ClassVar[tuple[str, ...]]

    def __init_subclass__(cls, **options: Any) -> None:
        """Prepare every subclass, since a plain ``@dataclass`` may add fields to a message class too."""
        super().__init_subclass__(**options)
        for name, compute in (("__message_fields__", _field_names), ("__message_restore__", _make_restore)):
            setattr(cls, name, _OnFirstUse(name, compute))

        # If `cls` is a copy of another class, its `__init__` is already one of ours.
        current_init = vars(cls).get("__init__")
        custom_init = getattr(current_init, "custom_init", current_init)

        def __init__(self: Any, /, *args: Any, **kwargs: Any) -> None:  # noqa: N807 - replaced on first use
            # Annotations are resolved on first use, because they may name classes that are defined later.
            _install_init(cls)
            cls.__init__(self, *args, **kwargs)

        vars(__init__).update(custom_init=custom_init, is_placeholder=True)
        cls.__init__ = __init__  # type: ignore[assignment]


def message_class(cls: type, options: Mapping[str, bool]) -> type:
    """Return the message class that the class `cls` declares. `options` are those of ``dataclass``."""
    _refuse_impossible(cls, options)
    for base in cls.__mro__[1:]:
        _restore_declaration(base)

    new_class = frozen_dataclass(cls, Message, options)
    if "__message_fields__" in vars(cls) and "__message_declaration__" not in vars(cls):
        del cls.__message_fields__  # type: ignore[attr-defined]  # only the copy is a message class
    new_class.__message_declaration__ = new_class.__dataclass_fields__, new_class.__dataclass_params__

    needs_repr = options.get("repr", True) or new_class.__repr__ is object.__repr__
    if needs_repr and "__repr__" not in vars(new_class):
        new_class.__repr__ = _make_repr(tuple(field.name for field in fields(new_class) if field.repr))
    return typing.cast(type, new_class)


def _refuse_impossible(cls: type, options: Mapping[str, bool]) -> None:
    if not isinstance(cls, type) or issubclass(cls, tuple | Enum):
        raise TypeError(f"@message must decorate an ordinary class with annotated fields, not {cls!r}.")
    if unknown := sorted(options.keys() - OPTIONS):
        raise TypeError(f"@message has no option {unknown[0]!r}. It takes the options of @dataclass.")
    if not options.get("frozen", True):
        raise TypeError(f"message {cls.__name__} must be immutable. Remove frozen=False.")
    if not options.get("eq", True) and "__eq__" not in vars(cls):
        raise TypeError(f"message {cls.__name__} must be compared by value. Remove eq=False.")


def _restore_declaration(cls: Any) -> None:
    """Undo the effect of a ``@dataclass`` above ``@message``, which cannot see the options of the fields."""
    if "__message_declaration__" in vars(cls):
        cls.__dataclass_fields__, cls.__dataclass_params__ = cls.__message_declaration__


def _field_names(cls: Any) -> tuple[str, ...]:
    return tuple(field.name for field in fields(cls))


def _make_repr(field_names: tuple[str, ...]) -> Callable[[Any], str]:
    def __repr__(self: Any) -> str:  # noqa: N807 - becomes a method
        arguments = ", ".join(f"{name}={words(getattr(self, name))}" for name in field_names)
        return f"{type(self).__name__}({arguments})"

    return __repr__


def _install_init(cls: Any) -> None:
    """Replace the placeholder ``__init__`` of a class, unless that has been done."""
    placeholder = vars(cls)["__init__"]
    if not hasattr(placeholder, "is_placeholder"):
        return
    _restore_declaration(cls)
    cls.__message_checks__ = _field_checks(cls)

    def inherited_init(self: Any, /, *args: Any, **kwargs: Any) -> None:
        super(cls, self).__init__(*args, **kwargs)

    if placeholder.custom_init:
        init = _checked_init(cls, placeholder.custom_init)
    elif "__dataclass_fields__" not in vars(cls):  # an undecorated subclass
        init = _checked_init(cls, inherited_init)
    elif _is_simple(cls):
        init = _inline_init(cls)
    else:
        init = _checked_init(cls, standard_init(cls))

    init.custom_init = placeholder.custom_init
    init.__qualname__ = f"{cls.__name__}.__init__"
    cls.__init__ = init


def _is_simple(cls: Any) -> bool:
    """Whether the generated constructor only stores one positional argument in each field."""
    stored_fields = fields(cls)
    runs_custom_code = hasattr(cls, "__post_init__") or getattr(cls.__init__, "custom_init", True)
    if runs_custom_code or "__dataclass_fields__" not in vars(cls):
        return False
    if len(stored_fields) != len(cls.__dataclass_fields__):  # it declares an InitVar or a ClassVar
        return False
    if not all(
        field.init and not field.kw_only and field.default_factory is MISSING for field in stored_fields
    ):
        return False
    has_slots = any(
        isinstance(getattr(cls, field.name, None), MemberDescriptorType) for field in stored_fields
    )
    return not has_slots


def _inline_init(cls: Any) -> Any:
    """Generate an ``__init__`` with inline type checks, because creating messages is a hot path.

    For a class with the one field ``key: str``, the result is::

        def __init__(__self, key):
            __set(__self, {'key': key})
            if not ((key.__class__ in __types_key or __fits_key(key))): __check(__self)
    """
    scope: dict[str, Any] = {"__check": _check_fields, "__set": _set_attributes}
    parameters = ["__self"]
    dict_items = []
    conditions = []
    for field, check in zip(fields(cls), cls.__message_checks__, strict=True):
        name, exact_types, fits, annotation = check
        scope[f"__types_{name}"] = exact_types
        scope[f"__fits_{name}"] = fits
        scope[f"__default_{name}"] = field.default
        parameters.append(name if field.default is MISSING else f"{name}=__default_{name}")
        dict_items.append(f"{name!r}: {name}")
        conditions.append(_inline_condition(name, fits, annotation))

    attributes = "{" + ", ".join(dict_items) + "}"
    all_fields_fit = " and ".join(conditions) or "True"
    source = (
        f"def __init__({', '.join(parameters)}):\n"
        f"    __set(__self, {attributes})\n"
        f"    if not ({all_fields_fit}): __check(__self)"
    )
    exec(_compile_cached(source), scope)

    init = scope["__init__"]
    # Copy the code object: CPython's inline caches are faster if only one class uses the bytecode.
    init.__code__ = init.__code__.replace()
    return init


def _inline_condition(name: str, fits: Fits | None, annotation: Any) -> str:
    """Return the source of an expression that is true if the parameter `name` fits its annotation."""
    alternatives = []
    if int in options_of(annotation):
        alternatives.append(f"{name}.__class__ is int and -{SMALL_INT_LIMIT} < {name} < {SMALL_INT_LIMIT}")
    alternatives.append(f"{name}.__class__ in __types_{name}")
    if fits:
        alternatives.append(f"__fits_{name}({name})")
    return f"({' or '.join(alternatives)})"


@lru_cache(maxsize=1024)
def _compile_cached(source: str) -> CodeType:
    return compile(source, "<string>", "exec")


def _checked_init(cls: Any, init: Callable[..., None]) -> Any:
    """Return a constructor that calls `init`, and then checks the fields."""

    def __init__(self: Any, /, *args: Any, **kwargs: Any) -> None:  # noqa: N807 - becomes a method
        init(self, *args, **kwargs)
        if type(self) is cls:  # the constructor of a subclass may still have fields to set
            _check_fields(self)
            _check_other_attributes(self)

    return __init__


def _make_restore(cls: Any) -> Callable[..., Any]:
    """Return the ``__message_restore__`` of a class."""
    _restore_declaration(cls)
    if _is_simple(cls):
        return typing.cast(Callable[..., Any], cls)
    _install_init(cls)

    def restore(*values: Any) -> Any:
        if len(values) != len(cls.__message_fields__):
            raise TypeError(f"{cls.__name__} has {len(cls.__message_fields__)} fields, not {len(values)}")
        message = object.__new__(cls)
        _set_fields(message, values)
        _check_fields(message)
        if hasattr(cls, "__post_init__"):
            # It may derive attributes that are not fields. The fields already have their final values.
            with suppress(Exception):
                message.__post_init__()
            _set_fields(message, values)
        return message

    return staticmethod(restore)


def restore_unchecked(cls: Any, values: tuple[Any, ...]) -> Any:
    """Like ``__message_restore__``, but faster, for the fields of a message that is known to be valid."""
    if cls.__message_restore__ is not cls or cls.__new__ is not object.__new__:
        return cls.__message_restore__(*values)
    message = object.__new__(cls)
    _set_attributes(message, dict(zip(cls.__message_fields__, values)))  # noqa: B905 - strict=True is slower
    return message


def _set_fields(message: Any, values: tuple[Any, ...]) -> None:
    for name, value in zip(message.__message_fields__, values, strict=True):
        object.__setattr__(message, name, value)


def _check_other_attributes(message: Any) -> None:
    """Refuse an attribute that is not a field, unless a receiver in another process would have it too."""
    cls = type(message)
    field_names = message.__message_fields__
    other_names = [name for name in vars(message) if name not in field_names]
    if not other_names:
        return

    received = cls.__message_restore__(*(getattr(message, name) for name in field_names))
    for name in other_names:
        is_cached = isinstance(getattr(cls, name, None), cached_property)
        if not is_cached and getattr(received, name, MISSING) != getattr(message, name):
            raise NotPlainData(
                f"{cls.__name__}.{name} is not a field, so it would be lost when the message is sent. "
                f"Declare it in the class, as in `{name}: int = field(init=False)`."
            )


def _check_fields(message: Any) -> None:
    for name, exact_types, fits, annotation in type(message).__message_checks__:
        value = getattr(message, name)
        if type(value) not in exact_types and not (fits and fits(value)):
            _refuse_field(message, name, value, annotation)


def _field_checks(cls: type) -> tuple[FieldCheck, ...]:
    checks = []
    for name, annotation in field_types(cls).items():
        exact_types, fits = compile_annotation(annotation)
        checks.append((name, exact_types, fits, annotation))
    return tuple(checks)


def _refuse_field(message: Any, name: str, value: Any, annotation: Any) -> None:
    """Raise NotPlainData with the reason why `value` does not fit the field `name`."""
    field_label = f"{type(message).__name__}.{name}"
    check_field(value, field_label)
    declared = annotation.__name__ if isinstance(annotation, type) else annotation
    fits = compile_annotation(annotation).fits
    if fits and fits(_with_ints_for_bools(value)):
        advice = "In a message, a bool does not count as a number: convert it with int(), or declare a bool."
    else:
        advice = "Pass a value of that type."
    raise NotPlainData(f"{field_label} is {value!r}, but it is declared as {declared}. {advice}")


def _with_ints_for_bools(value: Any) -> Any:
    if type(value) in (tuple, frozenset):
        return type(value)(map(_with_ints_for_bools, value))
    return int(value) if type(value) is bool else value


def ignores_fields(cls: Any) -> bool:
    """Whether `cls` is a message class whose ``==`` may hold for messages with different contents."""
    if not hasattr(cls, "__message_checks__"):
        return False
    return not (is_generated(cls.__eq__) and all(field.compare for field in fields(cls)))
