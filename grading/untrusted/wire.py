"""The wire format between a student's node and the judge, and the judge's validation of replies.

The *judge* is the trusted process that runs the checks. A node answers each event with its *effects*, the
actions that its handler took. The ``read_`` functions validate such untrusted input, or raise ValueError:

>>> expected = Expected(classes={}, system={"n1", "n2"}, invoked={7})
>>> read_effects([["ok", 7, "done"]], expected)  # client operation 7 has succeeded
[('ok', 7, 'done')]

A reply must have exactly the expected structure, stay within the size limits, and refer only to known nodes
and operations. Its values must be *plain data*: scalars, Enum members, and tuples, frozensets and messages
of those. They come decoded from msgpack (``codec.py``), or in the JSON form of ``wire_json.py``.
"""

from __future__ import annotations

import json
import struct
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, NoReturn

from grading.untrusted.stand_ins import printable, read_classes, write_classes
from grading.untrusted.wire_json import read_operation, write_effect, write_operation, write_pairs
from labkit.nodes.classes import CLASSES_MAX, FIELDS_MAX, NAME_MAX
from labkit.nodes.message import decode
from labkit.nodes.message_class import Message
from labkit.nodes.node import TIMER_MS_MAX, Effect
from labkit.nodes.plain import BYTES_MAX

# Names that are defined elsewhere, and can also be imported from here.
__all__ = [
    "CLASSES_MAX",
    "NAME_MAX",
    "read_classes",
    "read_operation",
    "write_classes",
    "write_effect",
    "write_operation",
    "write_pairs",
]

LINE_BYTES_MAX = 2 * BYTES_MAX
"""The size limit for a reply. It is twice labkit's limit for one handler, which uses estimated sizes."""
TEXT_MAX = 4_000
"""The number of characters after which a text, such as an error message, is truncated."""
TEXTS_MAX = 50
MEMBERS_MAX = FIELDS_MAX
READ_BYTES = 1 << 14
"""The size of a read. No write to a node's socket may be larger, because a read would truncate it."""
HEADER = struct.Struct("<IIq")
"""The header of each request and reply: body size, request number, and the node's clock in microseconds."""
NO_TIME = -(1 << 63)
"""The clock in a header if the check only orders events, and does not simulate time."""

# Commands for the fork server (``host.py``). Each is sent with a socket, and acknowledged with a pid.
FORK = b"f"
LOAD_GIVEN = b"g"  # load the code that the lab provides
PID_BYTES = 4

_SEQUENCES = (list, tuple)


# -- lines ------------------------------------------------------------------------------------


def to_line(value: Any) -> bytes:
    """Encode a value as one line of JSON."""
    return _to_json(value).encode() + b"\n"


def from_line(line: bytes) -> dict[str, Any]:
    """Parse an untrusted line as a JSON object. Raises ValueError for anything else."""
    try:
        value = _from_json(line.decode())
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    if type(value) is not dict:
        raise ValueError("it is not a JSON object")
    has_unicode_escape = b"\\u" in line
    if has_unicode_escape:
        json.dumps(value, ensure_ascii=False).encode()  # raises on lone surrogates
    return value


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not a JSON number")


_to_json = json.JSONEncoder(separators=(",", ":")).encode
_from_json = json.JSONDecoder(parse_constant=_refuse_constant).decode
"""The encoder and decoder are reused. With options, ``json.dumps`` and ``json.loads`` build one per call."""


# -- encoding, on the student's side ----------------------------------------------------------


def encodable(text: str) -> str:
    """Truncate `text` to ``TEXT_MAX + 1`` characters, and escape lone surrogates.

    The extra character makes ``read_text`` append an ellipsis.
    """
    return text[: TEXT_MAX + 1].encode(errors="backslashreplace").decode()


# -- validation, on the judge's side ----------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Expected:
    """The classes, node ids (`system`) and invoked operation ids that a node's effects may refer to."""

    classes: Mapping[str, type]
    system: Collection[str]
    invoked: Collection[int]
    checked: Callable[[Any], Any] | None = None
    """A function that validates an already decoded value, or None to decode values from JSON."""

    def value(self, raw: Any) -> Any:
        """Return the plain data in `raw`. Raises ValueError for anything else."""
        return self.checked(raw) if self.checked else decode(raw, self.classes)


def read_effects(raw: Any, expected: Expected) -> list[Effect]:
    """Validate and return a reply's effects.

    Raises ValueError for an invalid effect. Callers prefix the error message with the node's id.
    """
    if type(raw) not in _SEQUENCES:
        raise ValueError("answered without a list of effects")
    read_value = expected.checked or expected.value  # using ``checked`` directly saves a call per value
    effects = []
    for item in raw:
        try:
            effect = _read_effect(item, expected, read_value)
        except ValueError as error:
            raise ValueError(f"answered with a {item[0]} that is invalid: {error}") from error
        if effect is None:
            _refuse_effect(item)
        effects.append(effect)
    return effects


def read_pairs(
    raw: Any, classes: Mapping[str, type], checked: Callable[[Any], Any] | None = None
) -> dict[str, Any]:
    """Validate [name, value] pairs of plain data, and return them as a dict."""
    if type(raw) not in _SEQUENCES:
        raise ValueError("gave malformed named values")
    values = {}
    for pair in raw:
        if type(pair) not in _SEQUENCES or len(pair) != 2:
            raise ValueError("gave malformed named values")
        name, value = pair
        if type(name) is not str:
            raise ValueError("gave an invalid name")
        values[name] = checked(value) if checked else decode(value, classes)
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


def _read_effect(raw: Any, expected: Expected, read_value: Callable[[Any], Any]) -> Any:
    """Validate an effect's arguments. Return None if its kind or its number of arguments is wrong."""
    match raw:
        case "send", peer, body:
            if type(peer) is not str or peer not in expected.system:
                raise ValueError(f"there is no {read_name(peer)!r} to send to")
            # The codec validates a message when it builds it.
            message = body if isinstance(body, Message) else _as_message(read_value(body))
            return "send", peer, message
        case "set_timer", name, min_delay_us, max_delay_us:
            _check_delay(min_delay_us, max_delay_us)
            return "set_timer", read_value(name), min_delay_us, max_delay_us
        case "cancel_timer", name:
            return "cancel_timer", read_value(name)
        case "fact", key, claim:  # input for invariant checking
            return "fact", read_value(key), read_value(claim)
        case "save", fields:
            return "save", read_pairs(fields, expected.classes, read_value)
        case "append", fields, prefix_lengths:  # a save with only the new entries of a log (``log_deltas``)
            saved = read_pairs(fields, expected.classes, read_value)
            return "append", saved, read_pairs(prefix_lengths, {}, read_value)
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


def _refuse_effect(raw: Any) -> NoReturn:
    """Raise ValueError for an effect whose kind is unknown, or whose number of arguments is wrong."""
    has_kind = type(raw) in _SEQUENCES and len(raw) > 0 and type(raw[0]) is str
    if not has_kind or raw[0] not in _ARGUMENT_COUNTS:
        raise ValueError("answered with an unknown effect")
    kind, *arguments = raw
    raise ValueError(
        f"answered with the wrong number of arguments for {kind!r}: "
        f"{len(arguments)}, not {_ARGUMENT_COUNTS[kind]}"
    )


_ARGUMENT_COUNTS = {
    "send": 2, "save": 1, "append": 2, "sync": 0, "set_timer": 3, "cancel_timer": 1, "ok": 2, "fail": 1,
    "info": 1, "fact": 2, "print": 1, "error": 1, "unwritten": 1,
}  # fmt: skip
