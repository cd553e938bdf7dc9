"""Implement ``@message``: turn a class into a frozen dataclass whose constructor checks its fields.

For example, with this class, ``Vote(3)`` works and ``Vote("3")`` raises an error::

    @message
    class Vote:
        term: int

An annotation may name a class that is defined later, so the work has two stages:

1. When the class is defined, ``message_class`` returns a copy of it that inherits from ``Message``. The copy
   has only a placeholder ``__init__``.
2. When the first instance is created, the placeholder calls ``_install_init``, which reads the annotations
   and replaces it with the real constructor.

Both constructors have the attribute ``custom_init``: the ``__init__`` that the class's author wrote, or None.
"""

from __future__ import annotations

import typing
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import fields
from enum import Enum
from typing import Any, ClassVar

from labkit.nodes.frozen_dataclass import OPTIONS, Frozen, frozen_dataclass, is_generated, standard_init
from labkit.nodes.message_init import checked_init, inline_init, only_stores_arguments, replace_attributes
from labkit.nodes.message_validation import FieldCheck, check_fields, compile_field_checks
from labkit.nodes.plain import words


class _OnFirstUse:
    """A class attribute that is computed when it is first read, which is after all decorators have run."""

    def __init__(self, name: str, compute: Callable[[Any], Any]) -> None:
        self._name = name
        self._compute = compute

    def __get__(self, _instance: object, cls: type) -> Any:
        setattr(cls, self._name, self._compute(cls))
        return getattr(cls, self._name)


def _set_lazily(cls: type, name: str, compute: Callable[[Any], Any]) -> None:
    setattr(cls, name, _OnFirstUse(name, compute))


class Message(Frozen):
    """The base class of all messages. Encoders and decoders use its class attributes.

    Each subclass also has ``__message_restore__(*values)``, which rebuilds a message from the values of all
    its fields. Decoders must use that, because the constructor may take other arguments or change them.
    """

    __message_checks__: ClassVar[tuple[FieldCheck, ...]] = ()
    """The type check for each field. The kit recognizes a message class by this attribute."""
    __message_fields__: ClassVar[tuple[str, ...]]
    """The names of the fields."""

    def __init_subclass__(cls, **options: Any) -> None:
        """Prepare every subclass, since a plain ``@dataclass`` may add fields to a message class too."""
        super().__init_subclass__(**options)
        _set_lazily(cls, "__message_fields__", _field_names)
        _set_lazily(cls, "__message_restore__", _make_restore)
        _install_placeholder_init(cls)


def message_class(cls: type, options: Mapping[str, bool]) -> type:
    """Return the message class that the class `cls` declares. `options` are those of ``dataclass``."""
    _check_decorator_arguments(cls, options)
    for base in cls.__mro__[1:]:
        _undo_outer_dataclass(base)

    new_class = frozen_dataclass(cls, Message, options)

    # If `cls` extends a message class, `__init_subclass__` has prepared it too, but only the copy is used.
    is_discarded_original = "__message_fields__" in vars(cls) and "__message_declaration__" not in vars(cls)
    if is_discarded_original:
        del cls.__message_fields__  # type: ignore[attr-defined]

    # Mark the copy as decorated, and remember its fields and options for `_undo_outer_dataclass`.
    new_class.__message_declaration__ = new_class.__dataclass_fields__, new_class.__dataclass_params__

    needs_repr = options.get("repr", True) or new_class.__repr__ is object.__repr__
    if needs_repr and "__repr__" not in vars(new_class):
        new_class.__repr__ = _make_repr(tuple(field.name for field in fields(new_class) if field.repr))
    return typing.cast(type, new_class)


def _check_decorator_arguments(cls: type, options: Mapping[str, bool]) -> None:
    if not isinstance(cls, type) or issubclass(cls, tuple | Enum):
        raise TypeError(f"@message must decorate an ordinary class with annotated fields, not {cls!r}.")
    if unknown := sorted(options.keys() - OPTIONS):
        raise TypeError(f"@message has no option {unknown[0]!r}. It takes the options of @dataclass.")
    if not options.get("frozen", True):
        raise TypeError(f"message {cls.__name__} must be immutable. Remove frozen=False.")
    if not options.get("eq", True) and "__eq__" not in vars(cls):
        raise TypeError(f"message {cls.__name__} must be compared by value. Remove eq=False.")


def _undo_outer_dataclass(cls: Any) -> None:
    """Reset a class's dataclass fields and options to those that ``@message`` recorded.

    An author may write ``@dataclass`` above ``@message``. It then runs second, when it can no longer see the
    options of the fields, and overwrites them.
    """
    if "__message_declaration__" in vars(cls):
        cls.__dataclass_fields__, cls.__dataclass_params__ = cls.__message_declaration__


def _field_names(cls: Any) -> tuple[str, ...]:
    return tuple(field.name for field in fields(cls))


def _make_repr(field_names: tuple[str, ...]) -> Callable[[Any], str]:
    def __repr__(self: Any) -> str:  # noqa: N807 - becomes a method
        arguments = ", ".join(f"{name}={words(getattr(self, name))}" for name in field_names)
        return f"{type(self).__name__}({arguments})"

    return __repr__


def _install_placeholder_init(cls: Any) -> None:
    """Give a class an ``__init__`` that replaces itself with the real one when it is first called."""
    # If `cls` is a copy of another message class, the author's `__init__` is already wrapped in one of ours.
    current_init = vars(cls).get("__init__")
    custom_init = getattr(current_init, "custom_init", current_init)

    def __init__(self: Any, /, *args: Any, **kwargs: Any) -> None:  # noqa: N807 - becomes a method
        _install_init(cls)
        cls.__init__(self, *args, **kwargs)

    vars(__init__).update(custom_init=custom_init, is_placeholder=True)
    cls.__init__ = __init__


def _install_init(cls: Any) -> None:
    """Replace the placeholder ``__init__`` of a class, unless that has been done."""
    placeholder = vars(cls)["__init__"]
    if not hasattr(placeholder, "is_placeholder"):
        return
    _undo_outer_dataclass(cls)
    cls.__message_checks__ = compile_field_checks(cls)

    def inherited_init(self: Any, /, *args: Any, **kwargs: Any) -> None:
        super(cls, self).__init__(*args, **kwargs)

    if placeholder.custom_init:
        init = checked_init(cls, placeholder.custom_init)
    elif "__dataclass_fields__" not in vars(cls):  # an undecorated subclass
        init = checked_init(cls, inherited_init)
    elif only_stores_arguments(cls):
        init = inline_init(cls)
    else:
        init = checked_init(cls, standard_init(cls))

    init.custom_init = placeholder.custom_init
    init.__qualname__ = f"{cls.__name__}.__init__"
    cls.__init__ = init


def _make_restore(cls: Any) -> Callable[..., Any]:
    """Return the ``__message_restore__`` of a class. Usually, the class's own constructor will do."""
    _undo_outer_dataclass(cls)
    if only_stores_arguments(cls):
        return typing.cast(Callable[..., Any], cls)
    _install_init(cls)

    def restore(*values: Any) -> Any:
        if len(values) != len(cls.__message_fields__):
            raise TypeError(f"{cls.__name__} has {len(cls.__message_fields__)} fields, not {len(values)}")
        message = object.__new__(cls)
        _set_fields(message, values)
        check_fields(message)
        if hasattr(cls, "__post_init__"):
            # It may derive attributes that are not fields. The fields already have their final values.
            with suppress(Exception):
                message.__post_init__()
            _set_fields(message, values)
        return message

    return staticmethod(restore)


def restore_unchecked(cls: Any, values: tuple[Any, ...]) -> Any:
    """Like ``__message_restore__``, but faster, for the fields of a message that is known to be valid."""
    may_run_custom_code = cls.__message_restore__ is not cls or cls.__new__ is not object.__new__
    if may_run_custom_code:
        return cls.__message_restore__(*values)
    message = object.__new__(cls)
    replace_attributes(message, dict(zip(cls.__message_fields__, values)))  # noqa: B905 - strict=True is slower
    return message


def _set_fields(message: Any, values: tuple[Any, ...]) -> None:
    for name, value in zip(message.__message_fields__, values, strict=True):
        object.__setattr__(message, name, value)


def ignores_fields(cls: Any) -> bool:
    """Whether `cls` is a message class whose ``==`` may hold for messages with different contents.

    That is so if it has a handwritten ``__eq__``, or a ``field(compare=False)``.
    """
    if not hasattr(cls, "__message_checks__"):
        return False
    return not is_generated(cls.__eq__) or any(not field.compare for field in fields(cls))
