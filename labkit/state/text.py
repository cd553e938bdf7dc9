"""Format a value for display, in reports, diagrams, the debugger and the cluster panel.

``readable`` does the work, and ``brief``, ``text`` and ``listed`` are variants of it. A value that is too
long loses whole items, and only a single long string is cut in the middle:

>>> print(readable(list(range(100)), 26))
[0, 1, … 96 more, 98, 99]
>>> print(readable("abcdefghijklmnop", 9))
'abc…nop'

Unlike ``repr``, which checks measure and compare, this text is only for reading. A message with more than two
fields names them and omits those that have their defaults. A message may also define a *short form*: a method
``short_form()`` whose text replaces the list of its fields.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import fields
from enum import Enum
from typing import Any, NamedTuple

from labkit.state.values import Extended, Instance, as_text, contents, fields_of, is_message, is_named_tuple

# Lengths in characters
VALUE_MAX = 64  # the default limit for a value
MESSAGE_MAX = 140  # the default limit for a message between nodes
SHORT_MAX = 24  # a value up to this length counts as short
FIELD_MIN = 12
"""A field or an item is omitted rather than shortened below this length."""
COMMA_WIDTH = len(", ")
UNLIMITED = 1 << 30
SUMMARY_MAX = 200
"""With a higher limit than this, ``text`` and ``listed`` spell out every field if they can."""
RECORD_MIN = 48
"""The width at which a shortened message still shows the fields that identify it."""

LEVELS_MAX = 100
"""The deepest level of nesting that is formatted."""
DECIMAL_BITS_MAX = 10_000
"""A larger integer is shown in hexadecimal, because ``repr`` limits the number of digits."""
POSITIONAL_MAX = 2
"""A message with at most this many fields is shown without their names."""
UNNAMED = "__unnamed_fields__"
"""Marks a placeholder message class, whose field names are made up. Its ``short_form`` is always used."""

_BARE = re.compile(r"[\w.:#-]+( [\w.:#-]+)*|\w+: \w+\(.*\)")
"""Matches strings that need no quotes: "n1", "not found", or a formatted operation such as "c1: get(x)"."""
_DIGEST = re.compile("[0-9a-f]{64,}")
"""Matches a hash or a signature in hexadecimal, at least as long as a SHA-256 digest."""


def cut(text: str, limit: int) -> str:
    """Shorten `text` to at most `limit` characters by replacing its middle with an ellipsis."""
    if len(text) <= limit:
        return text
    tail_length = (limit - 1) // 2
    head = text[: limit - 1 - tail_length]
    tail = text[len(text) - tail_length :]
    return f"{head}…{tail}"


def cut_message(message: str, limit: int) -> str:
    """Shorten an error message's first line to `limit` characters, and its further lines to about as many.

    Those are a table, a comparison or a traceback, so whole lines are omitted from their middle, and counted.
    """
    first, *lines = (cut(line, limit) for line in message.split("\n"))

    # Keep lines from each end in turn while they fit, and at least one from each.
    head_count = 0
    tail_count = 0
    room = limit
    while head_count + tail_count < len(lines):
        is_from_head = head_count == tail_count
        line = lines[head_count] if is_from_head else lines[-1 - tail_count]
        room -= len(line) + len("\n")
        if room < 0 and tail_count > 0:
            break
        if is_from_head:
            head_count += 1
        else:
            tail_count += 1

    omitted = len(lines) - head_count - tail_count
    if omitted > 1:
        lines[head_count : head_count + omitted] = [f"… {omitted:,} more lines"]
    return "\n".join([first, *lines])


def brief(value: Any, limit: int | None = None) -> str:
    """Like ``readable``, but without quotes around a simple string, and with a default limit of one line."""
    if not limit:
        limit = _message_limit(value) if is_message(value) else VALUE_MAX
    is_bare = type(value) is str and _BARE.fullmatch(value)
    return cut(_abbreviated(value), limit) if is_bare else readable(value, limit)


def _message_limit(message: Any) -> int:
    """Return MESSAGE_MAX, or more if a field would be omitted otherwise. Any field may be the wrong one."""
    if short_form_of(message):
        return MESSAGE_MAX
    needed = len(type(message).__name__)
    for label, value in _shown_fields(message, is_exact=False):
        value_length = min(FIELD_MIN, len(_format_up_to(value, FIELD_MIN)))
        needed += len(label) + value_length + COMMA_WIDTH
    return min(2 * MESSAGE_MAX, max(MESSAGE_MAX, needed))


def readable(value: Any, limit: int = UNLIMITED, *, is_exact: bool = False) -> str:
    """Format a value in at most `limit` characters. The items that do not fit are not formatted at all.

    If `is_exact`, every field is named, hashes are whole and no ``short_form`` is used, if that text fits.

    >>> readable({"n1": frozenset({2, 1})}), readable(tuple(range(100)), 26)
    ("{'n1': {1, 2}}", '(0, 1, … 96 more, 98, 99)')
    """
    if is_exact:
        text = _format_up_to(value, limit, is_exact=True)
        if len(text) <= limit:
            return text
    text = _format_up_to(value, limit)
    if len(text) <= limit:
        return text

    if short_form_of(value):  # if little of it fits, its beginning says the most
        return cut(text, limit) if limit >= SHORT_MAX else text[: max(0, limit - 1)] + "…"
    group = _group(value)
    if group is None or not group.items or limit < len(group.opening) + len("…)"):
        return cut(text, limit)
    return _shortened(group, limit)


def text(value: Any, limit: int = SUMMARY_MAX) -> str:
    """Like ``readable``, and exact if `limit` leaves room for more than a summary."""
    return readable(value, limit, is_exact=limit > SUMMARY_MAX)


def listed(items: Iterable[Any], limit: int) -> str:
    """Format items with commas between them, and no brackets around them."""
    return readable(list(items), limit + len("[]"), is_exact=limit > SUMMARY_MAX)[1:-1]


def fits(value: Any, limit: int) -> bool:
    """Whether the whole value can be formatted in `limit` characters."""
    return len(_format_up_to(value, limit)) <= limit


def ordered(members: Iterable[Any]) -> list[Any]:
    """Sort the members of a set, whose own order differs between processes."""
    members = list(members)
    if all(type(member) is int for member in members):
        return sorted(members)
    return sorted(members, key=lambda member: _format_up_to(member, UNLIMITED, is_exact=True))


def printable(line: str) -> str:
    """Replace control characters, with which a node could disturb a terminal."""
    if line.isprintable():
        return line
    return "".join(char if char.isprintable() or char == "\N{NO-BREAK SPACE}" else "\ufffd" for char in line)


def short_form_of(message: Any) -> str:
    """Return the message's ``short_form()`` on one line, or "" if that method is missing or raises."""
    try:
        text = message.short_form() if hasattr(message, "short_form") else ""
    except Exception:
        return ""
    return printable(" ".join(text.split())) if isinstance(text, str) else ""


def _shown_fields(message: Any, is_exact: bool) -> list[tuple[str, Any]]:
    """Return a (label, value) pair for each field that is displayed. A label is ``"term="``, or ""."""
    values = [(field, getattr(message, field.name)) for field in fields(message)]
    if is_exact:
        return [(f"{field.name}=", value) for field, value in values]
    if len(values) > POSITIONAL_MAX:
        return [(f"{field.name}=", value) for field, value in values if not _is_default(value, field.default)]

    # Without names, only the defaults at the end can be omitted.
    while values:
        field, value = values[-1]
        if not _is_default(value, field.default):
            break
        values.pop()
    return [("", value) for _, value in values]


def _is_default(value: Any, default: Any) -> bool:
    return type(value) is type(default) and value == default  # False does not stand for a default of 0


class _Group(NamedTuple):
    """A value split for formatting: ``[1, 2]`` has the opening "[", the items 1 and 2, and the closing "]".

    A *record* is a message, a named tuple or an object. Its `labels` are texts such as "term=", one for each
    item. The labels of a dict are its keys.
    """

    opening: str
    items: Sequence[Any]
    closing: str
    labels: Sequence[Any] = ()
    is_record: bool = False

    @property
    def elided(self) -> str:
        return f"{self.opening}…{self.closing[-1]}"

    def label(self, index: int) -> str:
        """Return the text before an item: a field's name, a dict's key, or nothing."""
        if not self.labels:
            return ""
        return self.labels[index] if self.is_record else f"{readable(self.labels[index], VALUE_MAX)}: "


def _group(value: Any, *, is_exact: bool = False) -> _Group | None:
    """Split a value into its parts. Return None if it is displayed as a single word."""
    if is_message(value):
        return _record(type(value).__name__, _shown_fields(value, is_exact))
    if isinstance(value, Instance):  # the snapshot of an object
        return _record(value.class_name, _labelled(value))
    if isinstance(value, Extended):  # the snapshot of a container that also has attributes
        return _record(value.attributes.class_name, [("", contents(value)), *_labelled(value.attributes)])
    if is_named_tuple(value):
        return _record(type(value).__name__, _labelled(value))
    return _container(value)


def _labelled(record: Any) -> list[tuple[str, Any]]:
    return [(f"{name}=", part) for name, part in fields_of(record).items()]


def _container(value: Any) -> _Group | None:
    if isinstance(value, tuple):
        return _Group("(", value, ",)" if len(value) == 1 else ")")
    if isinstance(value, list):
        return _Group("[", value, "]")
    if isinstance(value, dict):
        return _Group("{", list(value.values()), "}", list(value))
    if isinstance(value, set | frozenset):
        return _Group("{", ordered(value), "}") if value else _Group("set(", (), ")")
    return None


def _record(name: str, parts: Sequence[tuple[str, Any]]) -> _Group:
    return _Group(f"{name}(", [part for _, part in parts], ")", [label for label, _ in parts], is_record=True)


def _format_up_to(value: Any, limit: int, *, is_exact: bool = False, depth: int = 0) -> str:
    """Format a value in full, but stop at the first item that ends beyond `limit` characters.

    A result that is longer than `limit` may lack items. Stopping early keeps a huge value cheap to measure.
    """
    text = _atomic_text(value, is_exact)
    if text:
        return text
    group = _group(value, is_exact=is_exact)
    if group is None:
        return printable(_word(value))
    if depth > LEVELS_MAX:
        return group.elided

    parts = []
    length = len(group.opening)
    for index, item in enumerate(group.items):
        part = group.label(index) + _format_up_to(item, limit - length, is_exact=is_exact, depth=depth + 1)
        parts.append(part)
        length += len(part)
        if length > limit:
            break
        length += COMMA_WIDTH
    return group.opening + ", ".join(parts) + group.closing


def _atomic_text(value: Any, is_exact: bool) -> str:
    """Return the text of a common scalar, or a message's short form. Return "" for any other value."""
    if value is None or type(value) is bool:
        return repr(value)
    if type(value) is int:
        return hex(value) if value.bit_length() > DECIMAL_BITS_MAX else repr(value)
    if type(value) is str:
        return repr(value if is_exact else _abbreviated(value))
    if not is_exact and type(value) is bytes and len(value) > SHORT_MAX:
        return f"<{len(value)} bytes: {value[:3].hex()}…{value[-2:].hex()}>"
    is_spelled_out = is_exact and is_message(value) and not hasattr(type(value), UNNAMED)
    return "" if is_spelled_out else short_form_of(value)


def _word(value: Any) -> str:
    if not isinstance(value, Enum):
        return str(as_text(value))
    if isinstance(value._value_, str):
        return value._value_
    return value._name_ or str(value._value_)  # an empty flag has no name


def _abbreviated(text: str) -> str:
    """Shorten a hexadecimal hash or signature, which would otherwise crowd out the other fields."""
    return f"{text[:8]}…" if _DIGEST.fullmatch(text) else text


def _shortened(group: _Group, limit: int) -> str:
    """Shorten a group to `limit` characters. A few messages are all shown, each with its first fields."""
    room = limit - len(group.opening) - len(group.closing)
    item_limit = (room + COMMA_WIDTH) // len(group.items) - COMMA_WIDTH
    if group.is_record:
        body = _fields_within(group, room)
    elif item_limit >= RECORD_MIN and not group.labels and all(map(is_message, group.items)):
        body = ", ".join(readable(item, item_limit) for item in group.items)
    else:
        body = _items_within(group, room)
    return f"{group.opening}{body}{group.closing}" if len(body) <= room else group.elided


def _fields_within(group: _Group, room: int) -> str:
    """Shorten the longest fields first. If that is not enough, omit the last fields."""
    lengths = sorted(len(_format_up_to(item, room)) for item in group.items)
    spare = room - sum(map(len, group.labels)) - COMMA_WIDTH * (len(lengths) - 1)
    # A field that fits in an equal share stays whole. The longer fields share the remaining room.
    while len(lengths) > 1 and lengths[0] * len(lengths) <= spare:
        spare -= lengths.pop(0)
    item_limit = min(room, max(FIELD_MIN, spare // len(lengths)))

    parts = [
        label + readable(item, item_limit) for label, item in zip(group.labels, group.items, strict=True)
    ]
    text = ", ".join(parts)
    while parts and len(text) > room:
        parts.pop()
        text = ", ".join([*parts, "…"])
    return text


def _items_within(group: _Group, room: int) -> str:
    """Show items from both ends, starting with the last because logs differ there, and count the others."""
    count = len(group.items)
    # Reserve room for the number of omitted items. A single item needs neither that nor a comma.
    spare = room - len(f"… {count:,} more") if count > 1 else room + COMMA_WIDTH

    head: list[str] = []
    tail: list[str] = []  # last item first
    while len(head) + len(tail) < count:
        if len(tail) <= len(head):
            side = tail
            index = count - 1 - len(tail)
        else:
            side = head
            index = len(head)

        label = group.label(index)
        text = label + _format_up_to(group.items[index], spare)
        if len(text) + COMMA_WIDTH > spare:
            item_limit = spare - len(label) - COMMA_WIDTH
            if tail or item_limit < FIELD_MIN:  # shorten an item only if nothing else is shown
                break
            text = label + readable(group.items[index], item_limit)
        side.append(text)
        spare -= len(text) + COMMA_WIDTH

    if not tail:
        return f"{count:,} items" if count > 1 else "…"
    omitted = count - len(head) - len(tail)
    if omitted:
        head.append(f"… {omitted:,} more")
    return ", ".join([*head, *reversed(tail)])
