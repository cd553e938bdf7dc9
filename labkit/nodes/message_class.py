"""The constructor, field checks and ``repr`` of message classes.

A message class has these attributes, which the rest of the kit uses:

- ``__message_fields__``: the names of its fields.
- ``__message_checks__``: the compiled annotation of each field. Its presence identifies a message class.
- ``__message_restore__(*values)``: rebuilds a message from the values of all its fields. Decoders must use
  this, because the constructor may take other arguments or change them.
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

from labkit.nodes.frozen_dataclass import OPTIONS, Frozen, frozen_dataclass, is_generated, standard_init
from labkit.nodes.plain import (
    WORD,
    Fits,
    NotPlainData,
    check_field,
    compile_annotation,
    field_types,
    options_of,
    words,
)

_set_attributes = vars(Frozen)["__dict__"].__set__


class _OnFirstUse:
    """A class attribute that is computed when it is first read, which is after all decorators have run."""

    def __init__(self, name: str, compute: Callable[[Any], Any]) -> None:
        self._name, self._compute = name, compute

    def __get__(self, _instance: object, cls: type) -> Any:
        setattr(cls, self._name, self._compute(cls))
        return getattr(cls, self._name)


class Message(Frozen):
    """The base class of all messages."""

    __message_checks__: ClassVar[tuple[tuple[str, frozenset[type], Fits | None, Any], ...]] = ()
    __message_fields__: ClassVar[tuple[str, ...]]

    def __init_subclass__(cls, **options: Any) -> None:
        """Prepare every subclass, since a plain ``@dataclass`` may add fields to a message class too."""
        super().__init_subclass__(**options)
        for name, compute in (("__message_fields__", _field_names), ("__message_restore__", _restorer)):
            setattr(cls, name, _OnFirstUse(name, compute))
        own = vars(cls).get("__init__")
        own = getattr(own, "own_init", own)

        def __init__(self: Any, /, *given: Any, **named: Any) -> None:  # noqa: N807 - replaced on first use
            # Annotations are resolved on first use, because they may name classes that are defined later.
            _compile(cls)
            cls.__init__(self, *given, **named)

        vars(__init__).update(own_init=own, is_pending=True)
        cls.__init__ = __init__  # type: ignore[assignment]


def message_class(cls: type, options: Mapping[str, bool]) -> type:
    """Return the message class that the class `cls` declares. `options` are those of ``dataclass``."""
    _refuse_impossible(cls, options)
    for base in cls.__mro__[1:]:
        _restore_declaration(base)
    made = frozen_dataclass(cls, Message, options)
    if "__message_fields__" in vars(cls) and "__message_declaration__" not in vars(cls):
        del cls.__message_fields__  # type: ignore[attr-defined]  # only the copy is a message class
    made.__message_declaration__ = made.__dataclass_fields__, made.__dataclass_params__
    if "__repr__" not in vars(made) and (options.get("repr", True) or made.__repr__ is object.__repr__):
        made.__repr__ = _repr_of(tuple(field.name for field in fields(made) if field.repr))
    return typing.cast(type, made)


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


def _repr_of(shown: tuple[str, ...]) -> Callable[[Any], str]:
    def __repr__(self: Any) -> str:  # noqa: N807 - becomes a method
        named = ", ".join(f"{name}={words(getattr(self, name))}" for name in shown)
        return f"{type(self).__name__}({named})"

    return __repr__


def _compile(cls: Any) -> None:
    """Replace the placeholder ``__init__`` of a class, unless that has been done."""
    placeholder = vars(cls)["__init__"]
    if not hasattr(placeholder, "is_pending"):
        return
    _restore_declaration(cls)
    cls.__message_checks__ = _field_checks(cls)
    if placeholder.own_init:
        init = _checked_init(cls, placeholder.own_init)
    elif "__dataclass_fields__" not in vars(cls):  # an undecorated subclass inherits its constructor
        init = _checked_init(cls, lambda self, /, *given, **named: super(cls, self).__init__(*given, **named))
    else:
        init = _inline_init(cls) if _is_simple(cls) else _checked_init(cls, standard_init(cls))
    init.own_init, init.__qualname__ = placeholder.own_init, f"{cls.__name__}.__init__"
    cls.__init__ = init


def _is_simple(cls: Any) -> bool:
    """Whether the generated constructor only stores one positional argument in each field."""
    own = fields(cls)
    return (
        not (hasattr(cls, "__post_init__") or getattr(cls.__init__, "own_init", True))
        and "__dataclass_fields__" in vars(cls)
        and len(own) == len(cls.__dataclass_fields__)
        and all(field.init and not field.kw_only and field.default_factory is MISSING for field in own)
        and not any(isinstance(getattr(cls, field.name, None), MemberDescriptorType) for field in own)
    )


def _inline_init(cls: Any) -> Any:
    """Generate an ``__init__`` with inline type checks, because creating messages is a hot path."""
    scope: dict[str, Any] = {"__check": _check_fields, "__set": _set_attributes}
    heads, items, tests = ["__self"], [], []
    for field, (name, leaves, fits, wanted) in zip(fields(cls), cls.__message_checks__, strict=True):
        scope |= {f"__leaves_{name}": leaves, f"__fits_{name}": fits, f"__default_{name}": field.default}
        heads.append(name if field.default is MISSING else f"{name}=__default_{name}")
        items.append(f"{name!r}: {name}")
        takes_int = int in options_of(wanted)
        whole = f"{name}.__class__ is int and {-WORD} < {name} < {WORD} or " if takes_int else ""
        tests.append(
            f"({whole}{name}.__class__ in __leaves_{name}{f' or __fits_{name}({name})' if fits else ''})"
        )
    lines = [
        f"__set(__self, {{{', '.join(items)}}})",
        f"if not ({' and '.join(tests) or True}): __check(__self)",
    ]
    exec(_compiled(f"def __init__({', '.join(heads)}):\n " + "\n ".join(lines)), scope)
    init = scope["__init__"]
    # Copy the code object: CPython's inline caches are faster if only one class uses the bytecode.
    init.__code__ = init.__code__.replace()
    return init


@lru_cache(maxsize=1024)
def _compiled(source: str) -> CodeType:
    return compile(source, "<string>", "exec")


def _checked_init(cls: Any, init: Callable[..., None]) -> Any:
    """Return a constructor that calls `init`, and then checks the fields."""

    def __init__(self: Any, /, *given: Any, **named: Any) -> None:  # noqa: N807 - becomes a method
        init(self, *given, **named)
        if type(self) is cls:  # the constructor of a subclass may still have fields to set
            _check_fields(self)
            _check_other_attributes(self)

    return __init__


def _restorer(cls: Any) -> Callable[..., Any]:
    """Return the ``__message_restore__`` of a class."""
    _restore_declaration(cls)
    if _is_simple(cls):
        return typing.cast(Callable[..., Any], cls)
    _compile(cls)

    def restore(*values: Any) -> Any:
        if len(values) != len(cls.__message_fields__):
            raise TypeError(f"{cls.__name__} has {len(cls.__message_fields__)} fields, not {len(values)}")
        made = object.__new__(cls)
        _set_fields(made, values)
        _check_fields(made)
        if hasattr(cls, "__post_init__"):
            # It may derive attributes that are not fields. The fields already have their final values.
            with suppress(Exception):
                made.__post_init__()
            _set_fields(made, values)
        return made

    return staticmethod(restore)


def restore_unchecked(cls: Any, values: tuple[Any, ...]) -> Any:
    """Like ``__message_restore__``, but faster, for the fields of a message that is known to be valid."""
    if cls.__message_restore__ is not cls or cls.__new__ is not object.__new__:
        return cls.__message_restore__(*values)
    made = object.__new__(cls)
    _set_attributes(made, dict(zip(cls.__message_fields__, values)))  # noqa: B905 - strict=True is slower
    return made


def _set_fields(message: Any, values: tuple[Any, ...]) -> None:
    for name, value in zip(message.__message_fields__, values, strict=True):
        object.__setattr__(message, name, value)


def _check_other_attributes(message: Any) -> None:
    """Refuse an attribute that is not a field, unless a receiver in another process would have it too."""
    cls, names = type(message), message.__message_fields__
    if others := [name for name in vars(message) if name not in names]:
        received = cls.__message_restore__(*(getattr(message, name) for name in names))
        for name in others:
            is_cached = isinstance(getattr(cls, name, None), cached_property)
            if not is_cached and getattr(received, name, MISSING) != getattr(message, name):
                raise NotPlainData(
                    f"{cls.__name__}.{name} is not a field, so it would be lost when the message is sent. "
                    f"Declare it in the class, as in `{name}: int = field(init=False)`."
                )


def _check_fields(self: Any) -> None:
    for name, leaves, fits, wanted in type(self).__message_checks__:
        value = getattr(self, name)
        if type(value) not in leaves and not (fits and fits(value)):
            _refuse_field(self, name, value, wanted)


def _field_checks(cls: type) -> tuple[tuple[str, frozenset[type], Fits | None, Any], ...]:
    return tuple((name, *compile_annotation(wanted)) for name, wanted in field_types(cls).items())


def _refuse_field(message: Any, name: str, value: Any, wanted: Any) -> None:
    what = f"{type(message).__name__}.{name}"
    check_field(value, what)
    declared = wanted.__name__ if isinstance(wanted, type) else wanted
    fits = compile_annotation(wanted)[1]
    if fits and fits(_with_ints_for_bools(value)):
        advice = "In a message, a bool does not count as a number: convert it with int(), or declare a bool."
    else:
        advice = "Pass a value of that type."
    raise NotPlainData(f"{what} is {value!r}, but it is declared as {declared}. {advice}")


def _with_ints_for_bools(value: Any) -> Any:
    if type(value) in (tuple, frozenset):
        return type(value)(map(_with_ints_for_bools, value))
    return int(value) if type(value) is bool else value


def ignores_fields(cls: Any) -> bool:
    """Whether `cls` is a message class whose ``==`` may hold for messages with different contents."""
    if not hasattr(cls, "__message_checks__"):
        return False
    return not (is_generated(cls.__eq__) and all(field.compare for field in fields(cls)))
