"""The definition of *plain data*: the immutable values that nodes may send, save, or use as timer names.

These are None, bool, int (up to 4,096 bits), finite float, str, bytes, Enum, tuple, frozenset and messages.
Any other value could let simulated nodes share mutable state, which real nodes cannot do. The grader's
sandbox and real clusters can transfer every value that this module accepts. See ``docs/own_protocol.md``.

``plain`` is the entry point: ``plain((1, "a"))`` returns its argument, and ``plain([1])`` raises NotPlainData
with the advice "Use a tuple." It runs very often in a simulation, so it tries the quick test ``surely_plain``
first. Only if that fails does ``check_plain`` look for the reason.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import is_dataclass
from typing import Any

from labkit.nodes.classes import is_value_class
from labkit.nodes.plain_limits import (
    BYTES_MAX,
    DECODED_NESTING_MAX,
    DEPTH_MAX,
    INT_BITS_MAX,
    NESTING_MAX,
    SHALLOW,
    TAGGED_LEVELS,
    UNIONS,
    field_types,
    has_item_types,
    nesting,
    size_estimate,
)
from labkit.nodes.plain_text import counted, differences, words
from labkit.nodes.sendable import SENDABLE, is_sendable, is_viewable, why_not_sendable

__all__ = [
    "ALWAYS_PLAIN", "BYTES_MAX", "DECODED_NESTING_MAX", "DEPTH_MAX", "INT_BITS_MAX", "NESTING_MAX",
    "SENDABLE", "SHALLOW", "TAGGED_LEVELS", "UNIONS", "NotPlainData", "Validated", "check_plain", "counted",
    "differences", "field_types", "has_item_types", "is_message", "is_sendable", "is_viewable", "nesting",
    "plain", "refusal", "size_estimate", "surely_plain", "too_deep_message", "words",
]  # fmt: skip

ALWAYS_PLAIN = frozenset({type(None), bool, str, bytes})
"""The types of which every value is plain data."""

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
_PLAIN_BASE_TYPES = (str, bytes, int, float, tuple, frozenset)


class Validated:
    """The annotation of a field that needs no check, because a decoder has already validated its values."""


class NotPlainData(TypeError):
    """A node tried to send or persist a value that has the wrong type or is not plain data."""


def is_message(value: object) -> bool:
    """Whether `value` is an instance of a class decorated with ``@message``."""
    return hasattr(type(value), "__message_checks__")


def plain(value: Any, what: str = "this value") -> Any:
    """Return `value` if it is plain data, or raise NotPlainData. `what` names the value in the error."""
    return value if surely_plain((value,)) else check_plain(value, what, depth=0)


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
        elif kind in SENDABLE:  # a message or Enum class that has been accepted before
            continue
        elif kind is float:
            if not math.isfinite(value):
                return False
        elif not is_viewable(kind):  # the slower test for a message or Enum class
            return False
    return True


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
        # `depth` ignores what is inside messages. `nesting` counts that too, but is slow, so it runs only
        # in a value that is already SHALLOW levels deep.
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
        return f"{what} holds a {kind.__name__}, {why_not_sendable(kind)}"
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
        if base in _PLAIN_BASE_TYPES:
            return f"{base.__name__}(...) to convert it, because a subclass cannot be rebuilt"
    return "a tuple of plain values, or a message"
