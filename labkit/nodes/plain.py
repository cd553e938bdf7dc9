"""The definition of *plain data*: the immutable values that nodes may send, save, or use as timer names.

These are None, bool, int (up to 4,096 bits), finite float, str, bytes, Enum, tuple, frozenset and messages.
Any other value could let simulated nodes share mutable state, which real nodes cannot do. The grader's
sandbox and real clusters can transfer every value that this module accepts. See ``docs/own_protocol.md``.
"""

from __future__ import annotations

import math
import sys
import types
import typing
from collections.abc import Callable, Collection, Iterable
from dataclasses import is_dataclass
from enum import Enum
from functools import cache
from typing import Any

from labkit.nodes import running
from labkit.nodes.classes import CLASSES_MAX, FIELDS_MAX, SCALARS, is_found, is_missed, is_value_class

INT_BITS_MAX = 4096
DEPTH_MAX = 50
"""The limit for nested tuples. With messages and frozensets, ``nesting`` may be twice as much."""
DECODED_NESTING_MAX = 3 * DEPTH_MAX + 10
"""The ``nesting`` that decoders accept. The margin covers what is not counted when a value is validated: the
levels that field annotations spell out, and a few tuples around a message."""
BYTES_MAX = 8 << 20
"""The limit for the ``size_estimate`` of everything that one call of a handler sends and saves."""
SHALLOW = 8
"""The number of nested tuples and frozensets below which their total ``nesting`` need not be computed."""

SENDABLE: set[type] = set()
"""The message and Enum classes that are already known to be able to cross a process boundary."""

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
    "deque": "a tuple",
    "range": "a tuple",
    "generator": "a tuple",
}
_BUILT_IN = (str, bytes, int, float, tuple, frozenset)


class Validated:
    """The annotation of a field that needs no check, because a decoder has already validated its values."""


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
            if depth >= SHALLOW or not surely_plain(value, depth + 1):
                return False
        elif not (kind in SENDABLE or (math.isfinite(value) if kind is float else is_viewable(kind))):
            return False
    return True


def is_sendable(kind: type) -> bool:
    """Whether `kind` is a message or Enum class whose instances can cross a process boundary."""
    if kind in SENDABLE:
        return True
    if not is_value_class(kind) or _obstacle(kind):
        return False
    if is_found(kind) or not (_is_from_python(kind) or kind.__module__.startswith("labkit_program")):
        SENDABLE.add(kind)  # otherwise the program is still loading, and the answer can change
    return True


def _obstacle(cls: Any) -> str:
    """Return why another process could not rebuild a message or Enum class, with the remedy, or else ""."""
    if is_missed(cls):
        return (
            "but other processes cannot find that class. Define it at the top level of your program, "
            f"not in a handler. The limits are {CLASSES_MAX} classes, and {FIELDS_MAX} fields in each."
        )
    if running.node is not None and _is_from_python(cls) and not is_found(cls):
        return (
            "but other processes cannot find that class. "
            f"Add `from {cls.__module__} import {cls.__name__}` at the top level of your program."
        )
    return ""


def _is_from_python(cls: type) -> bool:
    return cls.__module__.partition(".")[0] in sys.stdlib_module_names


def is_viewable(kind: type) -> bool:
    """Like ``is_sendable``, but also exclude Python's own Enum classes that no program has imported."""
    return kind in SENDABLE or (is_sendable(kind) and (is_found(kind) or not _is_from_python(kind)))


def nesting(value: Any, limit: int = 2 * DEPTH_MAX) -> int:
    """Return the depth of plain data, or some larger number than `limit` if it is deeper than that.

    A tuple counts as one level, and a message or frozenset as two, as in their encodings. Fields whose
    annotations bound their depth are skipped.
    """
    kind: Any = type(value)
    if kind is tuple or kind is frozenset:
        own, parts = (1 if kind is tuple else 2), value
        if SCALARS.issuperset(map(type, value)):
            return own
    elif hasattr(kind, "__message_fields__"):
        own, parts = 2, [getattr(value, name) for name in _unbounded_fields(kind)]
    else:
        return 0
    deepest = 0
    for part in parts:
        if type(part) not in SCALARS:
            deepest = max(deepest, nesting(part, limit - own) if own <= limit else 1)
            if own + deepest > limit:
                break
    return own + deepest


@cache
def _unbounded_fields(cls: Any) -> tuple[str, ...]:
    """Return the fields of a message class that can hold values of any depth."""
    hints = field_types(cls)
    return tuple(name for name in cls.__message_fields__ if not _is_bounded(hints[name], (cls,)))


def _is_bounded(wanted: Any, enclosing: tuple[type, ...]) -> bool:
    """Whether an annotation limits the depth of its values. It is in a field of the `enclosing` classes."""
    if typing.get_origin(wanted) is typing.Literal or wanted is Ellipsis or wanted is None:
        return True
    if typing.get_origin(wanted) in (*_UNIONS, tuple, frozenset):
        return _lists_items(wanted) and all(_is_bounded(part, enclosing) for part in typing.get_args(wanted))
    if not is_value_class(wanted):
        return isinstance(wanted, type) and wanted in SCALARS
    if issubclass(wanted, Enum):
        return True
    if wanted in enclosing or wanted.__subclasses__():  # a subclass can add any fields
        return False
    return all(_is_bounded(hint, (*enclosing, wanted)) for hint in field_types(wanted).values())


def _is_recursive(cls: Any) -> bool:
    """Whether the annotations of a message class lead back to it, as those of a linked list do."""
    waiting, seen = [*field_types(cls).values()], set()
    while waiting:
        wanted = waiting.pop()
        if not isinstance(wanted, type):
            waiting += typing.get_args(wanted)
        elif hasattr(wanted, "__message_fields__") and wanted not in seen:
            seen.add(wanted)
            waiting += field_types(wanted).values()
    return cls in seen


def field_types(cls: Any) -> dict[str, Any]:
    """Return the annotation of each field of a message class. One that cannot be resolved counts as Any."""
    try:
        hints = typing.get_type_hints(cls)
    except Exception:  # an annotation can be any expression, or any text
        hints = {}
    return {name: hints.get(name, Any) for name in cls.__message_fields__}


def size_estimate(value: Any) -> int:
    """Return at least half of a value's encoded size in bytes. Stop counting above ``BYTES_MAX``."""
    size, waiting = 0, [value]
    while waiting and size <= BYTES_MAX:
        part = waiting.pop()
        kind = type(part)
        size += 8
        if kind is int:
            size += part.bit_length() >> 2
        elif kind is str or kind is bytes:
            size += len(part) if kind is bytes or part.isascii() else 2 * len(part)
        elif kind is tuple or kind is frozenset or kind is list:
            waiting += part
        elif kind is dict:
            waiting += part.items()
        elif kind not in SCALARS:
            size += len(kind.__name__)
            waiting += [getattr(part, name) for name in getattr(kind, "__message_fields__", ())]
    return size


def words(value: Any) -> str:
    """Format a value deterministically. ``repr`` would order a set's items by the process's hash seed."""
    kind = type(value)
    if kind is int or kind in _LEAVES:
        return repr(value)
    if kind is not tuple and isinstance(value, Enum):
        # An empty flag has no name.
        return value._value_ if isinstance(value._value_, str) else value._name_ or str(value._value_)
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
        elif option in (str, bool, bytes) or _needs_no_test(option):
            leaves.add(option)
        else:
            tests.append(_test_of(option))
    if bases := tuple(leaves - {type(None), bool}):
        tests.append(_test_of_instances(bases))
    if not tests:
        return frozenset(leaves), None, wanted
    return frozenset(leaves), tests[0] if len(tests) == 1 else lambda v: any(t(v) for t in tests), wanted


def _needs_no_test(wanted: Any) -> bool:
    """Whether `wanted` is a message or Enum class whose instances need no depth check in a field."""
    is_class = isinstance(wanted, type) and is_sendable(wanted)
    return is_class and (issubclass(wanted, Enum) or not _is_recursive(wanted))


def _test_of(wanted: Any) -> Fits:
    if wanted is Validated:
        return lambda _value: True
    if is_value_class(wanted) or wanted in (tuple, frozenset):
        return _test_of_instances((wanted,))
    if wanted is int:
        is_subclass = _test_of_instances((int,))
        return lambda value: -_INT_LIMIT < value < _INT_LIMIT if type(value) is int else is_subclass(value)
    if wanted is float:
        return _test_of_instances((int, float))
    kind, parts = typing.get_origin(wanted), typing.get_args(wanted)
    if kind is typing.Literal:
        return lambda value: any(type(value) is type(part) and value == part for part in parts)
    if kind in (tuple, frozenset):
        return _test_of_items(kind, parts) if _lists_items(wanted) else _test_of_instances((kind,))
    return _is_plain  # Any, an abstract type, an alias or an unsupported annotation accepts all plain data


def _test_of_instances(classes: tuple[type, ...]) -> Fits:
    """Accept plain instances of `classes` and their subclasses. A bool for a number is usually a mistake."""
    return lambda value: isinstance(value, classes) and type(value) is not bool and _is_plain(value)


def _lists_items(wanted: Any) -> bool:
    """Whether a generic annotation has a type for each item, unlike ``Tuple`` and ``tuple[int, *Rest]``."""
    origins: list[Any] = [typing.get_origin(part) for part in typing.get_args(wanted)]
    return hasattr(wanted, "__args__") and typing.Unpack not in origins


def _test_of_items(kind: type[tuple[Any, ...] | frozenset[Any]], wanted: tuple[Any, ...]) -> Fits:
    if kind is frozenset or (len(wanted) == 2 and wanted[1] is Ellipsis):
        leaves, fits, _ = compile_annotation(wanted[0])

        def fit_all(value: Any) -> bool:
            if type(value) is not kind:
                return False
            if leaves.issuperset(map(type, value)):
                return True
            others = [item for item in value if type(item) not in leaves] if leaves else value
            return fits is not None and all(map(fits, others))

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


def _is_plain(value: Any) -> bool:
    """Whether a message can have `value` in a field."""
    kind = type(value)
    if kind in _LEAVES or (kind is int and -WORD < value < WORD):
        return True
    try:
        check_field(value, "")
    except NotPlainData:
        return False
    return True


def check_field(value: Any, what: str) -> None:
    """Raise NotPlainData unless `value` is plain data that is shallow enough for a field of a message."""
    if not surely_plain((value,)):
        check_plain(value, what, 0)
    if nesting(value) + 2 > 2 * DEPTH_MAX:
        raise NotPlainData(_too_deep(what))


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
        raise NotPlainData(_too_deep(what))
    if kind is tuple or kind is frozenset:
        for item in value:
            check_plain(item, what, depth + 1)
        if depth == SHALLOW and nesting(value) + depth > 2 * DEPTH_MAX:
            raise NotPlainData(_too_deep(what))
        return value
    if is_sendable(kind):
        return value  # a message's fields were checked when it was made
    raise NotPlainData(refusal(value, what))


def _too_deep(what: str) -> str:
    return f"{what} is nested too deeply: more than {DEPTH_MAX} levels. Flatten it, for example into a tuple."


def refusal(value: Any, what: str) -> str:
    """Return the error message for a value that is not plain data, with a suggested replacement."""
    kind = type(value)
    if is_value_class(kind):
        return f"{what} holds a {kind.__name__}, {_obstacle(kind)}"
    return (
        f"{what} holds a {kind.__name__}, but nodes can only send and save plain data "
        f"(None, bool, int, float, str, bytes, Enum, tuple, frozenset, message). Use {_replacement(kind)}."
    )


def _replacement(kind: type) -> str:
    if is_dataclass(kind) or hasattr(kind, "_fields"):
        return f"@message to define {kind.__name__}, in place of a dataclass or named tuple"
    for base in kind.__mro__:
        if base.__name__ in _INSTEAD:
            return _INSTEAD[base.__name__]
        if base in _BUILT_IN:
            return f"{base.__name__}(...) to convert it, because a subclass cannot be rebuilt"
    return "a tuple of plain values, or a message"


def differences(got: Collection[object], wanted: Collection[object]) -> str:
    """Describe the missing and extra items of a collection, for a failure message.

    >>> differences([1, 2, 5], [1, 2, 3]), differences([1, 2], [2, 1])
    ('is missing 3, and should not contain 5', 'is in the wrong order, or has duplicates')
    """
    missing = ", ".join(str(one) for one in wanted if one not in got)
    more = ", ".join(str(one) for one in got if one not in wanted)
    found = [f"is missing {missing}"] * bool(missing) + [f"should not contain {more}"] * bool(more)
    return ", and ".join(found) or "is in the wrong order, or has duplicates"
