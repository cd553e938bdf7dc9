"""Compile a message class's annotations into run-time checks, and apply them to each new message.

A value *fits* a field if it matches the annotation and is plain data.

>>> check = compile_annotation(tuple[int, ...] | None)
>>> type(None) in check.exact_types, check.fits((1, 2)), check.fits((1, "a"))
(True, True, False)

The checks run whenever a message is created, so the common cases are tested inline, without further calls.

The constructor of a ``@message`` class says which field is wrong. For example, ``Vote(term="3")`` raises::

    NotPlainData: Vote.term is '3', but it is declared as int. Pass a value of that type.
"""

import typing
from collections.abc import Callable
from dataclasses import MISSING
from enum import Enum
from functools import cached_property
from types import GenericAlias
from typing import Any, NamedTuple

from labkit.nodes.plain_data.classes import is_value_class
from labkit.nodes.plain_data.field_annotations import UNIONS, field_types, has_item_types
from labkit.nodes.plain_data.plain import (
    ALWAYS_PLAIN,
    INT_BITS_MAX,
    NESTING_MAX,
    TAGGED_LEVELS,
    NotPlainData,
    Validated,
    check_plain,
    is_sendable,
    nesting,
    surely_plain,
    too_deep_message,
)
from labkit.support.interpreter.frozen_dict import FrozenDict

SMALL_INT_LIMIT = 1 << 62
"""An int of a smaller magnitude is accepted without counting its bits."""
_INT_LIMIT = 1 << INT_BITS_MAX

Fits = Callable[[Any], bool]
"""A predicate that tests whether a value fits an annotation."""


class CompiledAnnotation(NamedTuple):
    """The run-time check for one annotation."""

    exact_types: frozenset[type]
    """A value of exactly one of these types fits, without a further test."""
    fits: Fits | None
    """The test for all other values, or None if no other value fits."""


def options_of(annotation: Any) -> tuple[Any, ...]:
    """Return the members of a union type, or ``(annotation,)`` for any other annotation."""
    return typing.get_args(annotation) if typing.get_origin(annotation) in UNIONS else (annotation,)


def compile_annotation(annotation: Any) -> CompiledAnnotation:
    """Return the check for an annotation. A value fits a union if it fits any of its members."""
    exact_types: set[type] = set()
    tests: list[Fits] = []
    for option in options_of(annotation):
        if option is None or option is type(None):
            exact_types.add(type(None))
        elif option in (str, bool, bytes) or _needs_no_test(option):
            exact_types.add(option)
        else:
            tests.append(_test_of(option))

    subclassable = tuple(exact_types - {type(None), bool})
    if subclassable:
        tests.append(_test_of_instances(subclassable))
    return CompiledAnnotation(frozenset(exact_types), _any_of(tests))


def _any_of(tests: list[Fits]) -> Fits | None:
    if not tests:
        return None
    if len(tests) == 1:
        return tests[0]
    return lambda value: any(test(value) for test in tests)


def _needs_no_test(annotation: Any) -> bool:
    """Whether `annotation` is a message or Enum class whose instances need no depth check in a field."""
    is_class = isinstance(annotation, type) and is_sendable(annotation)
    return is_class and (issubclass(annotation, Enum) or not _is_recursive(annotation))


def _is_recursive(cls: Any) -> bool:
    """Whether the annotations of a message class lead back to it, as those of a linked list do."""
    waiting = list(field_types(cls).values())
    seen = set()
    while waiting:
        annotation = waiting.pop()
        if not isinstance(annotation, type):
            waiting += typing.get_args(annotation)
        elif hasattr(annotation, "__message_fields__") and annotation not in seen:
            seen.add(annotation)
            waiting += field_types(annotation).values()
    return cls in seen


def _test_of(annotation: Any) -> Fits:
    """Return the test for an annotation that is not a union."""
    if annotation is Validated:  # a decoder has already checked the value
        return lambda _value: True
    if is_value_class(annotation) or annotation in (tuple, frozenset, FrozenDict):
        return _test_of_instances((annotation,))
    if annotation is int:
        return _test_of_int()
    if annotation is float:
        return _test_of_instances((int, float))

    origin = typing.get_origin(annotation)
    arguments = typing.get_args(annotation)
    if origin is typing.Literal:
        return _test_of_literals(arguments)
    if origin in (tuple, frozenset):
        if has_item_types(annotation):
            return _test_of_items(origin, arguments)
        return _test_of_instances((origin,))
    if origin is FrozenDict:
        fit_pairs = _test_of_uniform_items(tuple, GenericAlias(tuple, arguments))
        return lambda value: type(value) is FrozenDict and fit_pairs(tuple(value.items()))
    return _is_plain  # Any, an abstract type, an alias or an unsupported annotation accepts all plain data


def _test_of_int() -> Fits:
    fits_subclass = _test_of_instances((int,))

    def fits_int(value: Any) -> bool:
        if type(value) is int:
            return -_INT_LIMIT < value < _INT_LIMIT
        return fits_subclass(value)

    return fits_int


def _test_of_literals(literals: tuple[Any, ...]) -> Fits:
    """Accept only these values. Their types are compared too, because True == 1."""
    return lambda value: any(type(value) is type(literal) and value == literal for literal in literals)


def _test_of_instances(classes: tuple[type, ...]) -> Fits:
    """Accept plain instances of `classes` and their subclasses. A bool for a number is usually a mistake."""
    return lambda value: isinstance(value, classes) and type(value) is not bool and _is_plain(value)


def _test_of_items(container: type[tuple[Any, ...] | frozenset[Any]], arguments: tuple[Any, ...]) -> Fits:
    """Return the test for the annotation ``container[arguments]``."""
    has_any_length = container is frozenset or (len(arguments) == 2 and arguments[1] is Ellipsis)
    if has_any_length:
        return _test_of_uniform_items(container, arguments[0])
    return _test_of_fixed_tuple(arguments)


def _test_of_uniform_items(container: type[tuple[Any, ...] | frozenset[Any]], item_annotation: Any) -> Fits:
    """Return the test for ``tuple[X, ...]`` or ``frozenset[X]``."""
    exact_types, fits = compile_annotation(item_annotation)

    def fit_all(value: Any) -> bool:
        if type(value) is not container:
            return False
        if exact_types.issuperset(map(type, value)):
            return True
        others = [item for item in value if type(item) not in exact_types] if exact_types else value
        return fits is not None and all(map(fits, others))

    return fit_all


def _test_of_fixed_tuple(item_annotations: tuple[Any, ...]) -> Fits:
    """Return the test for a tuple with one annotation for each position, such as ``tuple[int, str]``."""
    item_checks = []
    for index, annotation in enumerate(item_annotations):
        exact_types, fits = compile_annotation(annotation)
        item_checks.append((index, exact_types, fits, annotation))

    def fit_each(value: Any) -> bool:
        if type(value) is not tuple or len(value) != len(item_checks):
            return False
        for index, exact_types, fits, annotation in item_checks:
            item = value[index]
            if type(item) in exact_types:
                continue
            if annotation is int and type(item) is int and item.bit_length() <= INT_BITS_MAX:
                continue
            if not (fits and fits(item)):
                return False
        return True

    return fit_each


def _is_plain(value: Any) -> bool:
    """Whether a message can have `value` in a field."""
    kind = type(value)
    if kind in ALWAYS_PLAIN or (kind is int and -SMALL_INT_LIMIT < value < SMALL_INT_LIMIT):
        return True
    try:
        check_field(value, what="")
    except NotPlainData:
        return False
    return True


def check_field(value: Any, what: str) -> None:
    """Raise NotPlainData unless `value` is plain data that is shallow enough for a field of a message.

    `what` names the value in the error message.
    """
    if not surely_plain((value,)):  # a quick test, which may miss plain values
        check_plain(value, what, depth=0)
    if nesting(value) + TAGGED_LEVELS > NESTING_MAX:  # the message itself adds levels
        raise NotPlainData(too_deep_message(what))


# -- Checking a new message ----------------------------------------------------------------------------------

FieldCheck = tuple[str, frozenset[type], Fits | None, Any]
"""A field's (name, exact_types, fits, annotation), in a plain tuple because that unpacks faster.

A value is valid if its type is one of `exact_types`, or else if the predicate `fits` accepts it.
"""


def compile_field_checks(cls: type) -> tuple[FieldCheck, ...]:
    """Return a check for each field. The caller stores them in the class, as ``__message_checks__``."""
    checks = []
    for name, annotation in field_types(cls).items():
        exact_types, fits = compile_annotation(annotation)
        checks.append((name, exact_types, fits, annotation))
    return tuple(checks)


def check_fields(message: Any) -> None:
    """Raise NotPlainData for the first field whose value is invalid."""
    for name, exact_types, fits, annotation in type(message).__message_checks__:
        value = getattr(message, name)
        if type(value) not in exact_types and not (fits and fits(value)):
            _refuse_field(message, name, value, annotation)


def _refuse_field(message: Any, name: str, value: Any, annotation: Any) -> None:
    """Raise NotPlainData with the reason why `value` does not fit the field `name`."""
    field_label = f"{type(message).__name__}.{name}"
    check_field(value, field_label)  # raises if the value is not plain data, whatever the annotation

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
    if type(value) is FrozenDict:
        return FrozenDict(map(_with_ints_for_bools, value.items()))
    return int(value) if type(value) is bool else value


def check_other_attributes(message: Any) -> None:
    """Refuse an attribute that is not a field, unless a receiver in another process would have it too."""
    cls = type(message)
    field_names = message.__message_fields__
    other_names = [name for name in vars(message) if name not in field_names]
    if not other_names:
        return

    # Only the fields are sent. Rebuild the message from them, as a receiver does, and compare.
    received = cls.__message_restore__(*(getattr(message, name) for name in field_names))
    for name in other_names:
        is_cached = isinstance(getattr(cls, name, None), cached_property)
        if not is_cached and getattr(received, name, MISSING) != getattr(message, name):
            raise NotPlainData(
                f"{cls.__name__}.{name} is not a field, so it would be lost when the message is sent. "
                f"Declare it in the class, as in `{name}: int = field(init=False)`."
            )
