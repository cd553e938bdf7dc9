"""The definition of *plain data*: the immutable values that nodes may send, save, or use as timer names.

These are None, bool, int (up to 4,096 bits), finite float, str, bytes, Enum, tuple, frozenset and messages.
Any other value could let simulated nodes share mutable state, which real nodes cannot do. The grader's
sandbox and real clusters can transfer every value that this module accepts. See ``docs/own_protocol.md``.

``plain`` is the entry point. It runs for most effects of a simulation, so it tries the quick test
``surely_plain`` first, and the functions here test each type inline instead of calling helpers.
"""

from __future__ import annotations

import math
import sys
import types
import typing
from collections.abc import Iterable
from dataclasses import is_dataclass
from enum import Enum
from functools import cache
from typing import Any

from labkit.nodes import running
from labkit.nodes.classes import CLASSES_MAX, FIELDS_MAX, SCALARS, is_found, is_missed, is_value_class
from labkit.nodes.plain_text import counted as counted
from labkit.nodes.plain_text import differences as differences
from labkit.nodes.plain_text import words as words

INT_BITS_MAX = 4096
DEPTH_MAX = 50
"""The limit for nested tuples. With messages and frozensets, ``nesting`` may be twice as much."""
TAGGED_LEVELS = 2
"""The ``nesting`` that a message or frozenset adds, because it is encoded as ``{tag: [items]}``."""
NESTING_MAX = TAGGED_LEVELS * DEPTH_MAX
DECODED_NESTING_MAX = 3 * DEPTH_MAX + 10
"""The ``nesting`` that decoders accept. The margin covers what is not counted when a value is validated: the
levels that field annotations spell out, and a few tuples around a message."""
BYTES_MAX = 8 << 20
"""The limit for the ``size_estimate`` of everything that one call of a handler sends and saves."""
SHALLOW = 8
"""The number of nested tuples and frozensets below which their total ``nesting`` need not be computed."""

SENDABLE: set[type] = set()
"""The message and Enum classes that are already known to be able to cross a process boundary."""

ALWAYS_PLAIN = frozenset({type(None), bool, str, bytes})
"""The types of which every value is plain data."""
UNIONS = (typing.Union, types.UnionType)

_REPLACEMENTS = {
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
"""What an error message suggests in place of a type that is not plain data, by the type's name."""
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
        if kind in ALWAYS_PLAIN:
            continue
        if kind is int:
            if value.bit_length() > INT_BITS_MAX:
                return False
        elif kind is tuple or kind is frozenset:
            if depth >= SHALLOW or not surely_plain(value, depth + 1):
                return False
        elif kind in SENDABLE:
            continue
        elif kind is float:
            if not math.isfinite(value):
                return False
        elif not is_viewable(kind):
            return False
    return True


def is_sendable(kind: type) -> bool:
    """Whether `kind` is a message or Enum class whose instances can cross a process boundary."""
    if kind in SENDABLE:
        return True
    if not is_value_class(kind) or _why_not_sendable(kind):
        return False
    if is_found(kind) or not (_is_from_stdlib(kind) or kind.__module__.startswith("labkit_program")):
        SENDABLE.add(kind)  # otherwise the program is still loading, and the answer can change
    return True


def _why_not_sendable(cls: Any) -> str:
    """Return why another process could not rebuild a message or Enum class, with the remedy, or else ""."""
    if is_missed(cls):
        return (
            "but other processes cannot find that class. Define it at the top level of your program, "
            f"not in a handler. The limits are {CLASSES_MAX} classes, and {FIELDS_MAX} fields in each."
        )
    if running.node is not None and _is_from_stdlib(cls) and not is_found(cls):
        return (
            "but other processes cannot find that class. "
            f"Add `from {cls.__module__} import {cls.__name__}` at the top level of your program."
        )
    return ""


def _is_from_stdlib(cls: type) -> bool:
    return cls.__module__.partition(".")[0] in sys.stdlib_module_names


def is_viewable(kind: type) -> bool:
    """Like ``is_sendable``, but also exclude Python's own Enum classes that no program has imported."""
    if kind in SENDABLE:
        return True
    return is_sendable(kind) and (is_found(kind) or not _is_from_stdlib(kind))


def nesting(value: Any, limit: int = NESTING_MAX) -> int:
    """Return the depth of plain data, or some larger number than `limit` if it is deeper than that.

    A tuple counts as one level, and a message or frozenset as two, as in their encodings. Fields whose
    annotations bound their depth are skipped.
    """
    kind: Any = type(value)
    if kind is tuple or kind is frozenset:
        outer_levels = 1 if kind is tuple else TAGGED_LEVELS
        if SCALARS.issuperset(map(type, value)):
            return outer_levels
        parts = value
    elif hasattr(kind, "__message_fields__"):
        outer_levels = TAGGED_LEVELS
        parts = [getattr(value, name) for name in _unbounded_fields(kind)]
    else:
        return 0

    inner_levels = 0
    for part in parts:
        if type(part) in SCALARS:
            continue
        if outer_levels > limit:
            return outer_levels + 1
        inner_levels = max(inner_levels, nesting(part, limit - outer_levels))
        if outer_levels + inner_levels > limit:
            break
    return outer_levels + inner_levels


@cache
def _unbounded_fields(cls: Any) -> tuple[str, ...]:
    """Return the fields of a message class that can hold values of any depth."""
    hints = field_types(cls)
    return tuple(name for name in cls.__message_fields__ if not _is_bounded(hints[name], (cls,)))


def _is_bounded(annotation: Any, enclosing: tuple[type, ...]) -> bool:
    """Whether an annotation limits the depth of its values. It is in a field of the `enclosing` classes."""
    origin = typing.get_origin(annotation)
    if origin is typing.Literal or annotation is Ellipsis or annotation is None:
        return True
    if origin in (*UNIONS, tuple, frozenset):
        arguments = typing.get_args(annotation)
        return has_item_types(annotation) and all(_is_bounded(argument, enclosing) for argument in arguments)
    if is_value_class(annotation):
        return _is_bounded_class(annotation, enclosing)
    return isinstance(annotation, type) and annotation in SCALARS


def _is_bounded_class(cls: type, enclosing: tuple[type, ...]) -> bool:
    """Like ``_is_bounded``, for a message or Enum class."""
    if issubclass(cls, Enum):
        return True
    if cls in enclosing or cls.__subclasses__():  # a subclass can add any fields
        return False
    return all(_is_bounded(hint, (*enclosing, cls)) for hint in field_types(cls).values())


def field_types(cls: Any) -> dict[str, Any]:
    """Return the annotation of each field of a message class. One that cannot be resolved counts as Any."""
    try:
        hints = typing.get_type_hints(cls)
    except Exception:  # an annotation can be any expression, or any text
        hints = {}
    return {name: hints.get(name, Any) for name in cls.__message_fields__}


def size_estimate(value: Any) -> int:
    """Return at least half of a value's encoded size in bytes. Stop counting above ``BYTES_MAX``."""
    size = 0
    waiting = [value]
    while waiting and size <= BYTES_MAX:
        part = waiting.pop()
        kind = type(part)
        size += 8  # the overhead of any value
        if kind is int:
            size += part.bit_length() // 4  # its hex digits
        elif kind is str:
            size += len(part) if part.isascii() else 2 * len(part)
        elif kind is bytes:
            size += len(part)
        elif kind is tuple or kind is frozenset or kind is list:
            waiting += part
        elif kind is dict:
            waiting += part.items()
        elif kind not in SCALARS:
            size += len(kind.__name__)
            waiting += [getattr(part, name) for name in getattr(kind, "__message_fields__", ())]
    return size


def has_item_types(annotation: Any) -> bool:
    """Whether a generic annotation has a type for each item, unlike ``Tuple`` and ``tuple[int, *Rest]``."""
    origins: list[Any] = [typing.get_origin(part) for part in typing.get_args(annotation)]
    return hasattr(annotation, "__args__") and typing.Unpack not in origins


def check_plain(value: Any, what: str, depth: int) -> Any:
    """Validate `value` recursively and return it, or raise NotPlainData. `depth` is its nesting level."""
    kind = type(value)
    if kind in ALWAYS_PLAIN:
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
        raise NotPlainData(too_deep_message(what))
    if kind is tuple or kind is frozenset:
        for item in value:
            check_plain(item, what, depth + 1)
        if depth == SHALLOW and nesting(value) + depth > NESTING_MAX:
            raise NotPlainData(too_deep_message(what))
        return value
    if is_sendable(kind):
        return value  # a message's fields were checked when it was made
    raise NotPlainData(refusal(value, what))


def too_deep_message(what: str) -> str:
    """Return the error message for a value that exceeds the depth limit. `what` names the value."""
    return f"{what} is nested too deeply: more than {DEPTH_MAX} levels. Flatten it, for example into a tuple."


def refusal(value: Any, what: str) -> str:
    """Return the error message for a value that is not plain data, with a suggested replacement."""
    kind = type(value)
    if is_value_class(kind):
        return f"{what} holds a {kind.__name__}, {_why_not_sendable(kind)}"
    return (
        f"{what} holds a {kind.__name__}, but nodes can only send and save plain data "
        f"(None, bool, int, float, str, bytes, Enum, tuple, frozenset, message). Use {_replacement(kind)}."
    )


def _replacement(kind: type) -> str:
    if is_dataclass(kind) or hasattr(kind, "_fields"):
        return f"@message to define {kind.__name__}, in place of a dataclass or named tuple"
    for base in kind.__mro__:
        if base.__name__ in _REPLACEMENTS:
            return _REPLACEMENTS[base.__name__]
        if base in _BUILT_IN:
            return f"{base.__name__}(...) to convert it, because a subclass cannot be rebuilt"
    return "a tuple of plain values, or a message"
