"""Validate the replies of a student's node, before the judge uses them.

A node answers each event with its effects. The ``read_`` functions validate such untrusted input, or raise
ValueError:

>>> from grading.untrusted.codec import Codec
>>> expected = Expected(system={"n1", "n2"}, invoked={7}, checked=Codec({}).checked)
>>> read_effects([["ok", 7, "done"]], expected)  # client operation 7 has succeeded
[('ok', 7, 'done')]

A reply must have exactly the expected structure, stay within the size limits, and refer only to known nodes
and operations. Its values must be plain data.

The error messages have no subject, because the caller prefixes the node's id: "n1 gave an invalid name".
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Any, NoReturn

from grading.untrusted.enum_stand_ins import printable
from labkit.nodes.events import Effect
from labkit.nodes.node import TIMER_MS_MAX
from labkit.nodes.plain_data.classes import NAME_MAX
from labkit.nodes.plain_data.message_class import Message

TEXT_MAX = 4_000
"""The number of characters after which a text, such as an error message, is truncated."""
TEXTS_MAX = 50
"""The number of strings after which a list of texts is truncated."""
_SEQUENCES = (list, tuple)
_ARGUMENT_COUNTS = {
    "send": 2, "save": 1, "append": 2, "sync": 0, "set_timer": 3, "cancel_timer": 1, "ok": 2, "fail": 1,
    "info": 1, "fact": 2, "print": 1, "error": 1, "unwritten": 1,
}  # fmt: skip
"""The number of arguments of each effect that ``_read_effect`` accepts. Only error messages use it."""


@dataclass(frozen=True, slots=True)
class Expected:
    """The nodes and operations that a node's effects may refer to, and how to validate their values."""

    system: Collection[str]
    """The ids of all nodes."""
    invoked: Collection[int]
    """The ids of the client operations that the node was asked to perform."""
    checked: Callable[[Any], Any]
    """A function that returns its argument if that is plain data, and otherwise raises ValueError."""


def read_effects(raw: Any, expected: Expected) -> list[Effect]:
    """Validate and return a reply's effects, each of the form [kind, *arguments]."""
    if type(raw) not in _SEQUENCES:
        raise ValueError("answered without a list of effects")
    read_value = expected.checked
    effects = []
    for item in raw:
        try:
            effect = _read_effect(item, expected, read_value)
        except ValueError as error:
            raise ValueError(f"answered with a {item[0]} that is invalid: {error}") from error
        if effect is None:
            _raise_wrong_kind_or_count(item)
        effects.append(effect)
    return effects


def _read_effect(raw: Any, expected: Expected, read_value: Callable[[Any], Any]) -> Any:
    """Validate an effect's arguments. Return None if its kind or its number of arguments is wrong."""
    match raw:
        case "send", peer, body:
            if type(peer) is not str or peer not in expected.system:
                raise ValueError(f"there is no {read_name(peer)!r} to send to")
            # A ``Message`` object comes from the msgpack decoder, which has already validated it.
            message = body if isinstance(body, Message) else _as_message(read_value(body))
            return "send", peer, message
        case "set_timer", name, min_delay_us, max_delay_us:
            _check_delay(min_delay_us, max_delay_us)
            return "set_timer", read_value(name), min_delay_us, max_delay_us
        case "cancel_timer", name:
            return "cancel_timer", read_value(name)
        case "fact", key, claim:  # the node reports a value for the judge's invariant checks
            return "fact", read_value(key), read_value(claim)
        case "save", fields:  # persist [name, value] pairs
            return "save", read_pairs(fields, read_value)
        # Like "save", but with only a log's new entries, and the number of old entries that precede them.
        case "append", fields, prefix_lengths:
            saved = read_pairs(fields, read_value)
            return "append", saved, read_pairs(prefix_lengths, read_value)
        # A client operation has succeeded ("ok"), has failed, or has an unknown outcome ("info").
        case "ok", operation, result:
            return "ok", _read_operation_id(operation, expected), read_value(result)
        case ("fail" | "info") as kind, operation if type(kind) is str:
            return kind, _read_operation_id(operation, expected)
        # The handler has printed, has raised, or has reached an exercise without an answer ("unwritten").
        case ("print" | "error" | "unwritten") as kind, text if type(kind) is str:
            return kind, read_text(text)
        case ["sync"]:  # flush earlier saves to disk
            return ("sync",)
    return None


def _raise_wrong_kind_or_count(raw: Any) -> NoReturn:
    """Raise ValueError for an effect whose kind is unknown, or whose number of arguments is wrong."""
    has_kind = type(raw) in _SEQUENCES and len(raw) > 0 and type(raw[0]) is str
    if not has_kind or raw[0] not in _ARGUMENT_COUNTS:
        raise ValueError("answered with an unknown effect")
    kind, *arguments = raw
    raise ValueError(
        f"answered with the wrong number of arguments for {kind!r}: "
        f"{len(arguments)}, not {_ARGUMENT_COUNTS[kind]}"
    )


def _as_message(value: Any) -> Message:
    if not isinstance(value, Message):
        raise ValueError(f"{repr(value)[:NAME_MAX]} is not a message")
    return value


def _check_delay(min_delay_us: Any, max_delay_us: Any) -> None:
    if type(min_delay_us) is not int or type(max_delay_us) is not int:
        raise ValueError("a timer's time is a whole number of microseconds")
    if not 0 <= min_delay_us <= max_delay_us <= TIMER_MS_MAX * 1000:
        raise ValueError(
            f"the timer's delay is {min_delay_us} to {max_delay_us} microseconds; "
            f"use a range with 0 <= minimum <= maximum <= {TIMER_MS_MAX * 1000}"
        )


def _read_operation_id(raw: Any, expected: Expected) -> int:
    if type(raw) is not int or raw not in expected.invoked:
        raise ValueError(f"it was never asked for operation {str(raw)[:NAME_MAX]}")
    return raw


def read_pairs(raw: Any, read_value: Callable[[Any], Any]) -> dict[str, Any]:
    """Validate [name, value] pairs, and return a dict. `read_value` is like ``Expected.checked``."""
    if type(raw) not in _SEQUENCES:
        raise ValueError("gave malformed named values")
    values = {}
    for pair in raw:
        if type(pair) not in _SEQUENCES or len(pair) != 2:
            raise ValueError("gave malformed named values")
        name, value = pair
        if type(name) is not str:
            raise ValueError("gave an invalid name")
        values[name] = read_value(value)
    return values


def read_text(raw: Any) -> str:
    """Validate a string for display: truncate it and escape control characters."""
    if type(raw) is not str:
        raise ValueError("gave something other than a string")
    truncated = raw if len(raw) <= TEXT_MAX else raw[:TEXT_MAX] + " ..."
    return printable(truncated)


def read_texts(raw: Any) -> list[str]:
    """Validate a list of strings for display, keeping at most ``TEXTS_MAX``."""
    if type(raw) is not list:
        raise ValueError("gave something other than a list")
    return [read_text(text) for text in raw[:TEXTS_MAX]]


def read_name(raw: Any) -> str:
    """Validate a name: a string of at most ``NAME_MAX`` characters."""
    if type(raw) is not str or len(raw) > NAME_MAX:
        raise ValueError("gave an invalid name")
    return raw
