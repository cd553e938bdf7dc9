"""Validation and formatting of *plain data*: the immutable values that nodes may send or persist.

These are None, bool, int (up to 4,096 bits), finite float, str, bytes, Enum, tuple, frozenset and messages.
Any other value could let simulated nodes share mutable state, which real nodes cannot do.
"""

from __future__ import annotations

import math
import types
import typing
from collections.abc import Callable, Collection, Iterable
from enum import Enum
from typing import Any

INT_BITS_MAX = 4096
DEPTH_MAX = 50

_INT_LIMIT = 1 << INT_BITS_MAX
WORD = 1 << 62
_LEAVES = frozenset({type(None), bool, str, bytes})
_UNIONS = (typing.Union, types.UnionType)
Fits = Callable[[Any], bool]

_INSTEAD = {
    "list": "a tuple",
    "set": "a frozenset",
    "dict": "a sorted tuple of (key, value) pairs",
    "bytearray": "bytes",
    "type": "a string",
    "function": "a string that names it",
}


class NotPlainData(TypeError):
    """A node tried to send or persist a value that has the wrong type or is not plain data."""


def is_message(value: object) -> bool:
    """Whether `value` is an instance of a class decorated with ``@message``."""
    return hasattr(type(value), "__message_checks__")


def plain(value: Any, what: str = "this value") -> Any:
    """Return `value` if it is plain data, or raise NotPlainData. `what` names the value in the error."""
    return value if surely_plain((value,)) else check_plain(value, what, 0)


def surely_plain(values: Iterable[Any], depth: int = 0) -> bool:
    """Quickly test whether all `values` are plain data. If this returns False, ``check_plain`` decides."""
    for value in values:
        kind = type(value)
        if kind in _LEAVES:
            continue
        if kind is int:
            if value.bit_length() > INT_BITS_MAX:
                return False
        elif kind is tuple or kind is frozenset:
            if depth >= DEPTH_MAX or not surely_plain(value, depth + 1):
                return False
        elif not (math.isfinite(value) if kind is float else hasattr(kind, "__message_checks__")):
            return False
    return True


def words(value: Any) -> str:
    """Format a value deterministically. ``repr`` would order a set's items by the process's hash seed."""
    kind = type(value)
    if kind is int or kind in _LEAVES:
        return repr(value)
    if kind is not tuple and isinstance(value, Enum):
        return value.value if isinstance(value.value, str) else value.name
    if isinstance(value, (frozenset, set)):
        return "{" + ", ".join(sorted(map(words, value))) + "}"
    if isinstance(value, tuple):
        return f"({', '.join(map(words, value))}{',' if len(value) == 1 else ''})"
    return repr(value)


def counted(number: int, noun: str) -> str:
    """Format a count with its noun: ``1 message``, ``2 messages``, ``3 crashes``."""
    return f"{number} {noun}{'' if number == 1 else 'es' if noun[-1] in 'hs' else 's'}"


def options_of(wanted: Any) -> tuple[Any, ...]:
    """Return the members of a union type, or ``(wanted,)`` for any other annotation."""
    return typing.get_args(wanted) if typing.get_origin(wanted) in _UNIONS else (wanted,)


def compile_annotation(wanted: Any) -> tuple[frozenset[type], Fits | None, Any]:
    """Compile an annotation to (types accepted outright, a predicate for other values, the annotation)."""
    options = options_of(wanted)
    leaves: set[type] = set()
    tests: list[Fits] = []
    for option in options:
        if option is None or option is type(None):
            leaves.add(type(None))
        elif option in (str, bool, bytes) or _is_frozen_class(option):
            leaves.add(option)
        else:
            tests.append(_test_of(option))
    if not tests:
        return frozenset(leaves), None, wanted
    return frozenset(leaves), tests[0] if len(tests) == 1 else lambda v: any(t(v) for t in tests), wanted


def _test_of(wanted: Any) -> Fits:
    if wanted is int:
        return lambda value: type(value) is int and -_INT_LIMIT < value < _INT_LIMIT
    if wanted is float:
        return lambda value: type(value) in (int, float) and _is_plain(value)
    if typing.get_origin(wanted) is typing.Literal:
        return lambda value: any(type(value) is type(a) and value == a for a in typing.get_args(wanted))
    if typing.get_origin(wanted) in (tuple, frozenset):
        return _test_of_items(typing.get_origin(wanted), typing.get_args(wanted))
    if wanted in (tuple, frozenset):
        return lambda value: type(value) is wanted and _is_plain(value)
    return _is_plain  # Any, a type variable or an unsupported annotation accepts all plain data


def _test_of_items(kind: type[tuple[Any, ...] | frozenset[Any]], wanted: tuple[Any, ...]) -> Fits:
    if kind is frozenset or (len(wanted) == 2 and wanted[1] is Ellipsis):
        leaves, fits, _ = compile_annotation(wanted[0])

        def fit_all(value: Any) -> bool:
            if type(value) is not kind:
                return False
            if fits is None:
                return not value or leaves.issuperset(map(type, value))
            return all(map(fits, [v for v in value if type(v) not in leaves] if leaves else value))

        return fit_all
    tests = [(place, *compile_annotation(item)) for place, item in enumerate(wanted)]

    def fit_each(value: Any) -> bool:
        if type(value) is not tuple or len(value) != len(tests):
            return False
        for place, leaves, fits, wanted in tests:
            item = value[place]
            if type(item) in leaves or (
                wanted is int and type(item) is int and item.bit_length() <= INT_BITS_MAX
            ):
                continue
            if not (fits and fits(item)):
                return False
        return True

    return fit_each


def _is_frozen_class(wanted: Any) -> bool:
    return isinstance(wanted, type) and (hasattr(wanted, "__message_checks__") or issubclass(wanted, Enum))


def _is_plain(value: Any) -> bool:
    if surely_plain((value,)):
        return True
    try:
        check_plain(value, "", 0)
    except NotPlainData:
        return False
    return True


def check_plain(value: Any, what: str, depth: int) -> Any:
    """Validate `value` recursively and return it, or raise NotPlainData. `depth` is its nesting level."""
    kind = type(value)
    if kind in _LEAVES:
        return value
    if kind is int:
        if value.bit_length() > INT_BITS_MAX:
            raise NotPlainData(f"{what} is an int of {value.bit_length()} bits; the limit is {INT_BITS_MAX}.")
        return value
    if kind is float:
        if not math.isfinite(value):
            raise NotPlainData(f"{what} is {value!r}, which is not a finite number. Use None, or a number.")
        return value
    if depth > DEPTH_MAX:
        raise NotPlainData(f"{what} is nested more than {DEPTH_MAX} levels deep. Flatten it.")
    if kind is tuple or kind is frozenset:
        if len(value) > 8 and all(map(_is_frozen_class, set(map(type, value)) - _LEAVES)):
            return value  # fast path for long message logs; the loop below is faster for short logs
        for item in value:
            kind = type(item)
            if kind not in _LEAVES and not (kind is int and -WORD < item < WORD):
                check_plain(item, what, depth + 1)
        return value
    if isinstance(value, Enum) or is_message(value):
        return value  # a message's fields were checked when it was made
    raise NotPlainData(refusal(value, what))


def refusal(value: Any, what: str) -> str:
    """Return the error message for a value that is not plain data, with a suggested replacement."""
    kind = type(value).__name__
    instead = _INSTEAD.get(kind, "a tuple of plain values, or a message")
    return (
        f"{what} holds a {kind}, but nodes can only send and save plain data "
        f"(None, bool, int, float, str, bytes, Enum, tuple, frozenset, message). Use {instead}."
    )


def differences(got: Collection[object], wanted: Collection[object]) -> str:
    """Describe the missing and extra items of a collection, for a failure message.

    >>> differences([1, 2, 5], [1, 2, 3]), differences([1, 2], [2, 1])
    ('is missing 3, and should not contain 5', 'is in the wrong order, or has duplicates')
    """
    missing = ", ".join(str(one) for one in wanted if one not in got)
    more = ", ".join(str(one) for one in got if one not in wanted)
    found = [f"is missing {missing}"] * bool(missing) + [f"should not contain {more}"] * bool(more)
    return ", and ".join(found) or "is in the wrong order, or has duplicates"
