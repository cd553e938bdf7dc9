"""Format a value for display, in reports, diagrams, the debugger and the cluster panel.

Unlike ``repr``, which checks measure and compare, this text is only for reading. A message with more than two
fields names them and omits those that have their defaults. A value that is too long loses whole items, and
only a single long string is cut in the middle.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import fields
from enum import Enum
from typing import Any, NamedTuple

from labkit.state.values import Extended, Instance, as_text, contents, fields_of, is_message, is_named_tuple

VALUE_MAX, MESSAGE_MAX, SHORT_MAX, FIELD_MIN = 64, 140, 24, 12
UNLIMITED, LEVELS_MAX = 1 << 30, 100
SUMMARY_MAX = 200
"""``text`` uses short forms up to this limit."""
RECORD_MIN = 48
"""The width at which a shortened message still shows the fields that identify it."""
POSITIONAL_MAX = 2
"""A message with at most this many fields is shown without their names."""
UNNAMED = "__unnamed_fields__"
"""Marks a placeholder message class, whose field names are made up. Its ``short_form`` is always used."""

_BARE = re.compile(r"[\w.:#-]+( [\w.:#-]+)*|\w+: \w+\(.*\)")
"""Matches strings that need no quotes: a name, a few words, or an already formatted operation."""
_DIGEST = re.compile("[0-9a-f]{64,}")


def cut(text: str, limit: int) -> str:
    """Shorten `text` to at most `limit` characters by replacing its middle with an ellipsis."""
    end = (limit - 1) // 2
    return text if len(text) <= limit else f"{text[: limit - 1 - end]}…{text[len(text) - end :]}"


def cut_message(message: str, limit: int) -> str:
    """Shorten a message's first line to `limit` characters, and its further lines to about as many.

    Those are a table, a comparison or a traceback, so whole lines are omitted from their middle, and counted.
    """
    first, *rows = (cut(line, limit) for line in message.split("\n"))
    kept = 0
    room = limit
    while kept < len(rows):
        room -= len(rows[-1 - kept // 2] if kept % 2 else rows[kept // 2]) + 1  # from each end in turn
        if room < 0 and kept >= 2:
            break
        kept += 1
    omitted = len(rows) - kept
    if omitted > 1:
        start = kept - kept // 2
        rows[start : start + omitted] = [f"… {omitted:,} more lines"]
    return "\n".join([first, *rows])


def brief(value: Any, limit: int | None = None) -> str:
    """Like ``readable``, but without quotes around a simple string, and with a default limit of one line."""
    limit = limit or (_message_limit(value) if is_message(value) else VALUE_MAX)
    is_bare = type(value) is str and _BARE.fullmatch(value)
    return cut(_abbreviated(value), limit) if is_bare else readable(value, limit)


def _message_limit(message: Any) -> int:
    """Return MESSAGE_MAX, or more if a field would be omitted otherwise. Any field may be the wrong one."""
    if short_form_of(message):
        return MESSAGE_MAX
    shown = _shown_fields(message, is_exact=False)
    lengths = (len(label) + min(FIELD_MIN, len(_prefix(part, FIELD_MIN))) + 2 for label, part in shown)
    return min(2 * MESSAGE_MAX, max(MESSAGE_MAX, len(type(message).__name__) + sum(lengths)))


def readable(value: Any, limit: int = UNLIMITED, *, is_exact: bool = False) -> str:
    """Format a value in at most `limit` characters. The items that do not fit are not formatted at all.

    If `is_exact`, every field is named, hashes are whole and no ``short_form`` is used, if that text fits.

    >>> readable({"n1": frozenset({2, 1})}), readable(tuple(range(100)), 26)
    ("{'n1': {1, 2}}", '(0, 1, … 96 more, 98, 99)')
    """
    if is_exact and len(text := _prefix(value, limit, is_exact=True)) <= limit:
        return text
    text = _prefix(value, limit)
    if len(text) <= limit:
        return text
    if short_form_of(value):  # if little of it fits, its beginning says the most
        return cut(text, limit) if limit >= SHORT_MAX else f"{text[: max(0, limit - 1)]}…"
    group = _group(value)
    if group is None or not group.items or limit < len(group.opening) + 2:
        return cut(text, limit)
    return _within(group, limit)


def text(value: Any, limit: int = SUMMARY_MAX) -> str:
    """Like ``readable``, and exact if `limit` leaves room for more than a summary."""
    return readable(value, limit, is_exact=limit > SUMMARY_MAX)


def listed(items: Iterable[Any], limit: int) -> str:
    """Format items with commas between them, and no brackets around them."""
    return readable(list(items), limit + 2, is_exact=limit > SUMMARY_MAX)[1:-1]


def fits(value: Any, limit: int) -> bool:
    """Whether the whole value can be formatted in `limit` characters."""
    return len(_prefix(value, limit)) <= limit


def ordered(members: Iterable[Any]) -> list[Any]:
    """Sort the members of a set, whose own order differs between processes."""
    members = list(members)
    if all(type(one) is int for one in members):
        return sorted(members)
    return sorted(members, key=lambda member: _prefix(member, UNLIMITED, is_exact=True))


def printable(line: str) -> str:
    """Replace control characters, with which a node could disturb a terminal."""
    if line.isprintable():
        return line
    return "".join(c if c.isprintable() or c == "\N{NO-BREAK SPACE}" else "\ufffd" for c in line)


def short_form_of(message: Any) -> str:
    """Return the message's ``short_form()`` on one line, or "" if that method is missing or raises."""
    try:
        text = message.short_form() if hasattr(message, "short_form") else ""
    except Exception:
        return ""
    return printable(" ".join(text.split())) if isinstance(text, str) else ""


def _shown_fields(message: Any, is_exact: bool) -> list[tuple[str, Any]]:
    """Return a (label, value) pair for each field that is displayed. A label is ``"term="``, or ""."""
    given = [(field.name, getattr(message, field.name), field.default) for field in fields(message)]
    if is_exact:
        return [(f"{name}=", value) for name, value, _ in given]
    if len(given) > POSITIONAL_MAX:
        return [(f"{name}=", value) for name, value, default in given if not _is_same(value, default)]
    while given and _is_same(*given[-1][1:]):
        given.pop()
    return [("", value) for _, value, _ in given]


def _is_same(value: Any, default: Any) -> bool:
    return type(value) is type(default) and value == default  # False does not stand for a default of 0


class _Group(NamedTuple):
    """A container, a message or an object. If it has `labels`, there is one for each item."""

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
    if isinstance(value, Instance):
        return _record(value.class_name, _labelled(value))
    if isinstance(value, Extended):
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


def _prefix(value: Any, limit: int, *, is_exact: bool = False, depth: int = 0) -> str:
    """Format a value in full, but stop at the first item that ends beyond `limit` characters."""
    if value is None or type(value) in (int, bool):
        return hex(value) if value and value.bit_length() > 10_000 else repr(value)  # repr limits the digits
    if type(value) is str:
        return repr(value if is_exact else _abbreviated(value))
    if not is_exact and type(value) is bytes and len(value) > SHORT_MAX:
        return f"<{len(value)} bytes: {value[:3].hex()}…{value[-2:].hex()}>"
    is_spelled_out = is_exact and is_message(value) and not hasattr(type(value), UNNAMED)
    if not is_spelled_out and (text := short_form_of(value)):
        return text
    group = _group(value, is_exact=is_exact)
    if group is None:
        return printable(_word(value))
    if depth > LEVELS_MAX:
        return group.elided
    parts, length = [], len(group.opening)
    for index, item in enumerate(group.items):
        parts.append(group.label(index) + _prefix(item, limit - length, is_exact=is_exact, depth=depth + 1))
        length += len(parts[-1]) + 2
        if length > limit + 2:
            break
    return f"{group.opening}{', '.join(parts)}{group.closing}"


def _word(value: Any) -> str:
    if isinstance(value, Enum):  # an empty flag has no name
        return value._value_ if isinstance(value._value_, str) else value._name_ or str(value._value_)
    return str(as_text(value))


def _abbreviated(text: str) -> str:
    """Shorten a hexadecimal hash or signature, which would otherwise crowd out the other fields."""
    return f"{text[:8]}…" if _DIGEST.fullmatch(text) else text


def _within(group: _Group, limit: int) -> str:
    """Shorten a group to `limit` characters. A few messages are all shown, each with its first fields."""
    room = limit - len(group.opening) - len(group.closing)
    each = (room + 2) // len(group.items) - 2
    if group.is_record:
        body = _fields_within(group, room)
    elif each >= RECORD_MIN and not group.labels and all(map(is_message, group.items)):
        body = ", ".join(readable(item, each) for item in group.items)
    else:
        body = _items_within(group, room)
    return f"{group.opening}{body}{group.closing}" if len(body) <= room else group.elided


def _fields_within(group: _Group, room: int) -> str:
    """Shorten the longest fields first. If that is not enough, omit the last fields."""
    lengths = sorted(len(_prefix(item, room)) for item in group.items)
    spare = room - sum(map(len, group.labels)) - 2 * (len(lengths) - 1)
    while len(lengths) > 1 and lengths[0] * len(lengths) <= spare:
        spare -= lengths.pop(0)
    each = min(room, max(FIELD_MIN, spare // len(lengths)))
    parts = [label + readable(item, each) for label, item in zip(group.labels, group.items, strict=True)]
    text = ", ".join(parts)
    while parts and len(text) > room:
        parts.pop()
        text = ", ".join([*parts, "…"])
    return text


def _items_within(group: _Group, room: int) -> str:
    """Show items from both ends, starting with the last because logs differ there, and count the others."""
    count = len(group.items)
    spare = room - (len(f"… {count:,} more") if count > 1 else -2)
    first, last = list[str](), list[str]()
    while len(first) + len(last) < count:
        side, index = (last, count - 1 - len(last)) if len(last) <= len(first) else (first, len(first))
        label = group.label(index)
        text = label + _prefix(group.items[index], spare)
        if len(text) + 2 > spare:
            if last or spare - len(label) - 2 < FIELD_MIN:
                break
            text = label + readable(group.items[index], spare - len(label) - 2)
        side.append(text)
        spare -= len(text) + 2
    omitted = count - len(first) - len(last)
    if not last:
        return f"{count:,} items" if count > 1 else "…"
    return ", ".join([*first, *[f"… {omitted:,} more"] * (omitted > 0), *reversed(last)])
