"""Implement ``@message``: turn a class into a frozen dataclass whose constructor checks its fields.

For example, with this class, ``Vote(3)`` works and ``Vote("3")`` raises an error::

    @message
    class Vote:
        term: int

``message_class`` returns a copy of the class that inherits from ``Message``. That base class supplies the
constructor, and the attributes that encoders and decoders use. Both are built on first use, because further
decorators may still change the class, and an annotation may name a class that is defined later.

The constructor sets the fields and then checks their types. It has two builders:

- ``checked_init`` adds the checks to any existing constructor.
- ``inline_init`` generates faster code for the usual class, whose constructor only stores its arguments.
"""

import copyreg
import inspect
import typing
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import MISSING, Field, dataclass, fields
from enum import Enum
from functools import lru_cache
from types import CodeType, MemberDescriptorType, MethodType, MethodWrapperType
from typing import Any, ClassVar

from labkit.nodes.plain_data.field_validators import (
    SMALL_INT_LIMIT,
    FieldCheck,
    Fits,
    check_fields,
    check_other_attributes,
    compile_field_checks,
    options_of,
)
from labkit.nodes.plain_data.plain_text import words
from labkit.support.interpreter.frozen_dataclass import (
    OPTIONS,
    Frozen,
    frozen_dataclass,
    is_generated,
    template_for,
)
from labkit.support.interpreter.signatures import signature


def message_class(cls: type, options: Mapping[str, bool]) -> type:
    """Return the message class that the class `cls` declares. `options` are those of ``dataclass``."""
    _check_decorator_arguments(cls, options)
    for base in cls.__mro__[1:]:
        undo_outer_dataclass(base)

    new_class = frozen_dataclass(cls, Message, options)
    _unmark_original(cls)
    record_declaration(new_class)
    _add_repr(new_class, options)
    return typing.cast(type, new_class)


class _ConstructorSignature:
    """A class's ``__signature__``, for Shift+Tab and ``help``. Its ``__init__`` may only show ``*args``."""

    def __get__(self, instance: object, cls: type) -> inspect.Signature | None:
        if instance is not None:
            return None
        for owner in cls.__mro__:
            custom_init = getattr(vars(owner).get("__init__"), "custom_init", None)
            if custom_init or "__dataclass_fields__" in vars(owner):
                declared = signature(MethodType(custom_init or _standard_init(owner), cls))
                return declared.replace(return_annotation=declared.empty)
        return None


class Message(Frozen):
    """The base class of all messages. Encoders and decoders use its class attributes.

    Each subclass also has ``__message_restore__(*values)``, which rebuilds a message from the values of all
    its fields. Decoders must use that, because the constructor may take other arguments or change them.
    """

    __message_checks__: ClassVar[tuple[FieldCheck, ...]] = ()
    """The type check for each field. The kit recognizes a message class by this attribute."""
    __message_fields__: ClassVar[tuple[str, ...]]
    """The names of the fields."""
    __signature__ = _ConstructorSignature()

    def __init_subclass__(cls, **options: Any) -> None:
        """Prepare every subclass, since a plain ``@dataclass`` may add fields to a message class too."""
        super().__init_subclass__(**options)
        _set_lazily(cls, "__message_fields__", _field_names)
        _set_lazily(cls, "__message_restore__", make_restore)
        install_placeholder_init(cls)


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


def _field_names(cls: Any) -> tuple[str, ...]:
    return tuple(field.name for field in fields(cls))


def _check_decorator_arguments(cls: type, options: Mapping[str, bool]) -> None:
    if not isinstance(cls, type) or issubclass(cls, tuple | Enum):
        raise TypeError(f"@message must decorate an ordinary class with annotated fields, not {cls!r}.")
    if unknown := sorted(options.keys() - OPTIONS):
        raise TypeError(f"@message has no option {unknown[0]!r}. It takes the options of @dataclass.")
    if not options.get("frozen", True):
        raise TypeError(f"message {cls.__name__} must be immutable. Remove frozen=False.")
    if not options.get("eq", True) and "__eq__" not in vars(cls):
        raise TypeError(f"message {cls.__name__} must be compared by value. Remove eq=False.")


def _unmark_original(cls: Any) -> None:
    """Keep the undecorated class from being taken for a message, since only its copy is used.

    If it extends a message class, ``Message.__init_subclass__`` has given it ``__message_fields__``.
    """
    if "__message_fields__" in vars(cls) and not has_declaration(cls):
        del cls.__message_fields__


def _add_repr(cls: Any, options: Mapping[str, bool]) -> None:
    needs_repr = options.get("repr", True) or cls.__repr__ is object.__repr__
    if needs_repr and "__repr__" not in vars(cls):
        cls.__repr__ = _make_repr(tuple(field.name for field in fields(cls) if field.repr))


def _make_repr(field_names: tuple[str, ...]) -> Callable[[Any], str]:
    def __repr__(self: Any) -> str:  # noqa: N807 - becomes a method
        arguments = ", ".join(f"{name}={words(getattr(self, name))}" for name in field_names)
        return f"{type(self).__name__}({arguments})"

    return __repr__


def ignores_fields(cls: Any) -> bool:
    """Whether `cls` is a message class whose ``==`` may hold for messages with different contents.

    That is so if it has a handwritten ``__eq__``, or a ``field(compare=False)``.
    """
    if not hasattr(cls, "__message_checks__"):
        return False
    return not is_generated(cls.__eq__) or any(not field.compare for field in fields(cls))


# -- Rebuilding a decoded message ----------------------------------------------------------------------------


def make_restore(cls: Any) -> Callable[..., Any]:
    """Return the ``__message_restore__`` of a class. Usually, the class's own constructor will do.

    Decoders call it to rebuild a message from the values of its fields. If ``Price(euros=2)`` stores
    ``cents=200``, the constructor will not do, because ``Price(200)`` gives another message.
    """
    undo_outer_dataclass(cls)  # in case the author wrote @dataclass above @message
    if only_stores_arguments(cls):
        return typing.cast(Callable[..., Any], cls)
    install_real_init(cls)  # a class compiles its ``__init__`` and its field checks only on first use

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


# -- Building the constructor on first use -------------------------------------------------------------------


def install_placeholder_init(cls: Any) -> None:
    """Give a class an ``__init__`` that replaces itself with the real one when it is first called.

    The constructor checks each field against its annotation, which may name a class that is defined later::

        @message
        class Append:      # gets a placeholder __init__, since Entry does not exist yet
            entry: "Entry"

        Append(Entry(1))   # the placeholder installs the real __init__, and calls it

    Both constructors have the attribute ``custom_init``: the ``__init__`` that the class's author wrote, or
    None.
    """
    # Decorators such as ``@dataclass(slots=True)`` rebuild a class from its members, so `cls` may already
    # have one of our constructors. In that case, take the author's from it.
    current_init = vars(cls).get("__init__")
    custom_init = getattr(current_init, "custom_init", current_init)

    def __init__(self: Any, /, *args: Any, **kwargs: Any) -> None:  # noqa: N807 - becomes a method
        install_real_init(cls)
        cls.__init__(self, *args, **kwargs)

    vars(__init__).update(custom_init=custom_init, is_placeholder=True)
    cls.__init__ = __init__


def install_real_init(cls: Any) -> None:
    """Replace the placeholder ``__init__`` of a class, unless that has been done."""
    placeholder = vars(cls)["__init__"]
    if not hasattr(placeholder, "is_placeholder"):
        return
    undo_outer_dataclass(cls)  # in case the author wrote @dataclass above @message
    cls.__message_checks__ = compile_field_checks(cls)

    init = _build_init(cls, placeholder.custom_init)
    init.custom_init = placeholder.custom_init
    init.__qualname__ = f"{cls.__name__}.__init__"
    cls.__init__ = init


def _build_init(cls: Any, custom_init: Callable[..., None] | None) -> Any:
    """Return a constructor that sets the fields and then checks them."""

    def inherited_init(self: Any, /, *args: Any, **kwargs: Any) -> None:
        super(cls, self).__init__(*args, **kwargs)

    if custom_init:
        return checked_init(cls, custom_init)
    if "__dataclass_fields__" not in vars(cls):  # an undecorated subclass
        return checked_init(cls, inherited_init)
    if only_stores_arguments(cls):
        return inline_init(cls)
    return checked_init(cls, _standard_init(cls))


def _standard_init(cls: Any) -> Any:
    """Return the ``__init__`` that ``dataclass(frozen=True)`` would generate for the dataclass `cls`.

    ``dataclass`` modifies the class that it decorates, so this takes the method from a scratch class::

        @dataclass(frozen=True)
        class Append(Fields): pass   # inherits all its fields
    """
    parent = _class_with_fields_of(cls)
    scratch_class = type(cls.__name__, (parent,), {"__doc__": "Generating a docstring would be slow."})

    # `slots` makes ``__init__`` assign ``x = field(default=0, init=False)``, not rely on a class attribute.
    decorate = dataclass(frozen=True, repr=False, eq=False, slots=True)
    return vars(decorate(scratch_class))["__init__"]


def _class_with_fields_of(cls: Any) -> type:
    """Return a class ``Fields`` that looks to ``dataclass`` like a frozen parent with the fields of `cls`."""
    empty_frozen_dataclass = template_for(shape=())
    members = {
        "__annotations__": {name: field.type for name, field in cls.__dataclass_fields__.items()},
        "__dataclass_fields__": cls.__dataclass_fields__,
        "__dataclass_params__": empty_frozen_dataclass.__dataclass_params__,  # says frozen=True
    }
    if hasattr(cls, "__post_init__"):
        members["__post_init__"] = None  # any value makes `dataclass` generate the call
    return type("Fields", (), members)


# -- Undoing an outer @dataclass -----------------------------------------------------------------------------


def record_declaration(cls: Any) -> None:
    """Remember the dataclass fields and options of a class that ``@message`` is about to return.

    This protects the fields from a ``@dataclass`` that an author writes above ``@message``::

        @dataclass(frozen=True)  # runs second, cannot see the field's options, and overwrites them
        @message                 # runs first, and calls record_declaration
        class Vote:
            term: int = field(default=0, kw_only=True)

    No hook runs after the outer decorator. Each first use of the class therefore calls
    ``undo_outer_dataclass``: creating an instance, decoding one, or defining a subclass.
    """
    cls.__message_declaration__ = cls.__dataclass_fields__, cls.__dataclass_params__


def has_declaration(cls: type) -> bool:
    """Whether ``@message`` has produced this class, and not only one of its bases."""
    return "__message_declaration__" in vars(cls)


def undo_outer_dataclass(cls: Any) -> None:
    """Reset a class's dataclass fields and options to the recorded ones, if it has any."""
    if has_declaration(cls):
        cls.__dataclass_fields__, cls.__dataclass_params__ = cls.__message_declaration__


# -- Constructors that check the fields ----------------------------------------------------------------------

replace_attributes = vars(Frozen)["__dict__"].__set__
"""Replaces the whole ``__dict__`` of a message, although it is frozen."""


def checked_init(cls: Any, init: Callable[..., None]) -> Any:
    """Return a constructor that calls `init`, and then checks the fields."""

    def __init__(self: Any, /, *args: Any, **kwargs: Any) -> None:  # noqa: N807 - becomes a method
        init(self, *args, **kwargs)
        if type(self) is cls:  # the constructor of a subclass may still have fields to set
            check_fields(self)
            check_other_attributes(self)

    return __init__


def only_stores_arguments(cls: Any) -> bool:
    """Whether the generated constructor only stores one positional argument in each field."""
    stored_fields = fields(cls)
    # The kit's constructors have the attribute `custom_init`: the `__init__` that the author wrote, or None.
    # A constructor without that attribute is not the kit's, so it counts as custom code too.
    runs_custom_code = hasattr(cls, "__post_init__") or getattr(cls.__init__, "custom_init", True)
    is_undecorated_subclass = "__dataclass_fields__" not in vars(cls)
    if runs_custom_code or is_undecorated_subclass:
        return False
    if len(stored_fields) != len(cls.__dataclass_fields__):  # it declares an InitVar or a ClassVar
        return False
    if not all(map(_is_ordinary_parameter, stored_fields)):
        return False
    has_slots = any(
        isinstance(getattr(cls, field.name, None), MemberDescriptorType) for field in stored_fields
    )
    return not has_slots


def _is_ordinary_parameter(field: Field[Any]) -> bool:
    return field.init and not field.kw_only and field.default_factory is MISSING


def inline_init(cls: Any) -> Any:
    """Generate an ``__init__`` with inline type checks, because creating messages is a hot path.

    For a class with the one field ``key: str``, the result is::

        def __init__(__self, key):
            __set(__self, {'key': key})
            if not ((key.__class__ in __types_key or __fits_key(key))): __check(__self)

    A value is valid if its class is in ``__types_key``, or if the predicate ``__fits_key`` accepts it.
    Otherwise ``__check`` raises the error. The underscores keep these names apart from those of the fields.
    """
    scope: dict[str, Any] = {"__check": check_fields, "__set": replace_attributes}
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
    if int in options_of(annotation):  # `int`, or a union with it; a small int needs no count of its bits
        alternatives.append(f"{name}.__class__ is int and -{SMALL_INT_LIMIT} < {name} < {SMALL_INT_LIMIT}")
    alternatives.append(f"{name}.__class__ in __types_{name}")
    if fits:
        alternatives.append(f"__fits_{name}({name})")
    return f"({' or '.join(alternatives)})"


@lru_cache(maxsize=1024)
def _compile_cached(source: str) -> CodeType:
    return compile(source, "<string>", "exec")


# -- Pickling ------------------------------------------------------------------------------------------------


def _global_named(name: str) -> Any:
    return globals()[name]


def _reduce_method(method: Any) -> Any:
    return (_global_named, ("replace_attributes",)) if method is replace_attributes else method.__reduce__()


# Ray pickles a notebook's classes by value, with their fields and the globals of their constructors. These
# refer to two objects that must be pickled by name: one cannot be copied, and one is compared by identity.
copyreg.pickle(MethodWrapperType, _reduce_method)
copyreg.pickle(type(MISSING), lambda _: (_global_named, ("MISSING",)))
