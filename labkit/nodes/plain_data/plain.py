"""Check that a value is plain data, and explain why if it is not.

The accepted types are None, bool, int (up to 4,096 bits), finite float, str, bytes, Enum, tuple, frozenset,
frozendict and messages. Any other value could let simulated nodes share mutable state, which real nodes
cannot do. The grader's sandbox and real clusters can transfer every value that this module accepts. See
``docs/own_protocol.md``. Below, a frozendict counts as a frozenset of its keys and values.

``plain`` is the entry point: ``plain((1, "a"))`` returns its argument, and ``plain([1])`` raises NotPlainData
with the advice "Use a tuple." It runs very often in a simulation, so it tries the quick test ``surely_plain``
first. Only if that fails does ``check_plain`` look for the reason.

The limits on size and depth ensure that a value which works in the simulator can also be sent to another
process. A learner is told of one depth limit, ``DEPTH_MAX``. It applies to the tuples and frozensets inside
each other, which are cheap to count. ``NESTING_MAX`` restates it in terms of ``nesting``, the depth of the
value's JSON encoding, including the levels inside messages. There a tuple is ``[items]``, and a message or
frozenset is ``{tag: [items]}``:

>>> nesting(7), nesting((1, (2, 3))), nesting(frozenset({1}))
(0, 2, 2)
"""

import math
import sys
from collections.abc import Iterable
from dataclasses import is_dataclass
from typing import Any

from labkit.nodes.plain_data.classes import (
    CLASSES_MAX,
    FIELDS_MAX,
    SCALARS,
    has_encoded_name,
    is_unregistered_program_class,
    is_value_class,
)
from labkit.nodes.plain_data.field_annotations import unbounded_fields
from labkit.nodes.plain_data.plain_text import counted as counted
from labkit.nodes.plain_data.plain_text import differences as differences
from labkit.nodes.plain_data.plain_text import words as words
from labkit.support.interpreter import running
from labkit.support.interpreter.class_caches import class_set
from labkit.support.interpreter.frozen_dict import IS_BUILT_IN, FrozenDict, keys_and_values

ALWAYS_PLAIN = frozenset({type(None), bool, str, bytes})
"""The types of which every value is plain data."""
SHALLOW = 8
"""A value with at most this many nested tuples and frozensets is not measured against ``NESTING_MAX``.

A message inside it was checked when it was made, and decoders allow for these few extra levels around it.
"""

INT_BITS_MAX = 4096
BYTES_MAX = 8 << 20
"""The limit for the ``size_estimate`` of everything that one call of a handler sends and saves."""

DEPTH_MAX = 50
"""How many tuples, frozensets or messages may be inside each other."""
TAGGED_LEVELS = 2
"""The ``nesting`` that a message or frozenset adds, because it is encoded as ``{tag: [items]}``."""
NESTING_MAX = TAGGED_LEVELS * DEPTH_MAX
"""The ``nesting`` that a sender accepts: enough for ``DEPTH_MAX`` messages inside each other."""
DECODED_NESTING_MAX = 3 * DEPTH_MAX + 10
"""The ``nesting`` that decoders accept. The margin covers what is not counted when a value is validated: the
levels that field annotations spell out, and a few tuples around a message."""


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
    if depth > DEPTH_MAX:  # the limit on tuples and frozensets inside each other
        raise NotPlainData(too_deep_message(what))
    if kind is tuple or kind is frozenset or kind is FrozenDict:
        for item in keys_and_values(value) if kind is FrozenDict else value:
            check_plain(item, what, depth + 1)
        if depth == SHALLOW:  # one measurement here covers all deeper levels
            _check_encoded_depth(value, what, depth)
        return value
    if is_sendable(kind):
        return value  # a message's fields were checked when it was made
    raise NotPlainData(refusal(value, what))


def _check_encoded_depth(value: Any, what: str, depth: int) -> None:
    """Refuse a value whose JSON would be too deep. This is slow: unlike `depth`, it looks inside messages."""
    if nesting(value) + depth > NESTING_MAX:
        raise NotPlainData(too_deep_message(what))


def surely_plain(values: Iterable[Any], depth: int = 0) -> bool:
    """Quickly test whether all `values` are plain data. If this returns False, ``check_plain`` decides."""
    for value in values:
        kind = type(value)
        if kind in ALWAYS_PLAIN:
            continue
        if kind is int:
            if value.bit_length() > INT_BITS_MAX:
                return False
        elif kind is tuple or kind is frozenset or kind is FrozenDict:
            parts = keys_and_values(value) if kind is FrozenDict else value
            if depth >= SHALLOW or not surely_plain(parts, depth + 1):
                return False
        elif kind in SENDABLE:  # a message or Enum class that has been accepted before
            continue
        elif kind is float:
            if not math.isfinite(value):
                return False
        elif not is_viewable(kind):  # like ``is_sendable``, but stricter about the standard library's Enums
            return False
    return True


# -- Error messages ------------------------------------------------------------------------------------------

_REPLACEMENTS = {
    "list": "a tuple",
    "set": "a frozenset",
    "dict": "a sorted tuple of (key, value) pairs" + (", or a frozendict" if IS_BUILT_IN else ""),
    "bytearray": "bytes",
    "type": "a string",
    "function": "a string that names it",
    "deque": "a tuple",
    "range": "a tuple",
    "generator": "a tuple",
}
"""The suggested replacement for a type that is not plain data, by the type's name."""
_PLAIN_BASE_TYPES = (str, bytes, int, float, tuple, frozenset, FrozenDict)


def too_deep_message(what: str) -> str:
    """Return the error message for a value that exceeds the depth limit. `what` names the value."""
    return f"{what} is nested too deeply: more than {DEPTH_MAX} levels. Flatten it, for example into a tuple."


def refusal(value: Any, what: str) -> str:
    """Return the error message for a value that is not plain data, with a suggested replacement.

    >>> refusal([1], "the log").endswith("Use a tuple.")
    True
    """
    kind = type(value)
    if is_value_class(kind):  # a message or Enum class
        return f"{what} holds a {kind.__name__}, {why_not_sendable(kind)}"
    containers = "tuple, frozenset, frozendict" if IS_BUILT_IN else "tuple, frozenset"
    return (
        f"{what} holds a {kind.__name__}, but nodes can only send and save plain data "
        f"(None, bool, int, float, str, bytes, Enum, {containers}, message). Use {_replacement(kind)}."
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


# -- Measuring size and depth --------------------------------------------------------------------------------


def size_estimate(value: Any) -> int:
    """Estimate a value's encoded size in bytes. Stop counting above ``BYTES_MAX``.

    The estimate can be several times too low for control characters and long floats.
    """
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
        elif kind is dict or kind is FrozenDict:
            waiting += part.items()
        elif kind not in SCALARS:
            size += len(kind.__name__)
            waiting += [getattr(part, name) for name in getattr(kind, "__message_fields__", ())]
    return size


def nesting(value: Any, limit: int = NESTING_MAX) -> int:
    """Return the depth of a value's encoding, or some larger number than `limit` if it is deeper than that.

    To save time, this skips a message's fields whose annotations bound their depth, such as
    ``tuple[int, ...]``.
    """
    kind: Any = type(value)
    if kind is tuple or kind is frozenset:
        outer_levels = 1 if kind is tuple else TAGGED_LEVELS
        if SCALARS.issuperset(map(type, value)):
            return outer_levels
        parts = value
    elif kind is FrozenDict:
        outer_levels = TAGGED_LEVELS
        parts = keys_and_values(value)
    elif hasattr(kind, "__message_fields__"):
        outer_levels = TAGGED_LEVELS
        parts = [getattr(value, name) for name in unbounded_fields(kind)]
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


# -- Classes that can be sent to another process -------------------------------------------------------------

SENDABLE = class_set()
"""A cache of the classes that have been found to be always sendable."""


def is_sendable(kind: type) -> bool:
    """Whether `kind` is a message or Enum class whose instances can cross a process boundary.

    A value is encoded with the name of its class, and the receiver looks that name up in its own copy of the
    learner's program. The last step of loading a program *registers* the classes that its globals can reach.
    A registered class (``has_encoded_name``) is always sendable. For any other, it depends on its origin:

    - The program: the class is accepted while the program is still loading, since it may yet be registered.
      After that it is refused. An example is a class that is defined inside a handler.
    - The standard library, such as ``http.HTTPStatus``: the class is refused while a node's handler runs,
      since the receiver could not find it. Other code, such as the top level of a program, may use it.
    - Anywhere else, such as labkit: the class is always sendable.
    """
    if kind in SENDABLE:
        return True
    if not is_value_class(kind) or why_not_sendable(kind):
        return False

    if _stays_sendable(kind):
        SENDABLE.add(kind)
    return True


def is_viewable(kind: type) -> bool:
    """Whether a snapshot of a node's attributes can hold instances of `kind`, without converting them.

    This is like ``is_sendable``, but excludes Python's own Enum classes that no program has imported.
    """
    if kind in SENDABLE:
        return True
    return is_sendable(kind) and (has_encoded_name(kind) or not _is_from_stdlib(kind))


def why_not_sendable(cls: Any) -> str:
    """Return why another process could not rebuild a message or Enum class, with the remedy, or else ""."""
    was_missed_by_registration = is_unregistered_program_class(cls)  # False until its program has loaded
    if was_missed_by_registration:
        return (
            "but other processes cannot find that class. Define it at the top level of your program, "
            f"not in a handler. The limits are {CLASSES_MAX} classes, and {FIELDS_MAX} fields in each."
        )
    is_handler_running = running.node is not None
    if is_handler_running and _is_from_stdlib(cls) and not has_encoded_name(cls):
        return (
            "but other processes cannot find that class. "
            f"Add `from {cls.__module__} import {cls.__name__}` at the top level of your program."
        )
    return ""


def _stays_sendable(cls: type) -> bool:
    """Whether a sendable class will still be so when the program has loaded and a handler runs."""
    return has_encoded_name(cls) or not (_is_from_stdlib(cls) or _is_from_program(cls))


def _is_from_program(cls: type) -> bool:
    return cls.__module__.startswith("labkit_program")


def _is_from_stdlib(cls: type) -> bool:
    return cls.__module__.partition(".")[0] in sys.stdlib_module_names
