"""Format a value within a limit on its length.

``readable`` first tries the whole text. If that is too long, a record (such as a message) shortens its
longest fields, a container loses its middle items, and anything else is cut in the middle:

>>> print(readable(list(range(100)), 26))
[0, 1, … 96 more, 98, 99]
>>> print(readable("abcdefghijklmnop", 9))
'abc…nop'
"""

from collections.abc import Iterable
from typing import Any

from labkit.support.state.text.atoms import atomic_text, opaque_text, short_form_of
from labkit.support.state.text.groups import ItemGroup, group_of
from labkit.support.state.text.limits import (
    COMMA_WIDTH,
    FIELD_MIN,
    LEVELS_MAX,
    SHORT_MAX,
    UNLIMITED,
    VALUE_MAX,
)
from labkit.support.state.text.strings import cut, printable
from labkit.support.state.values import is_message

RECORD_MIN = 48
"""The width at which a shortened message still shows the fields that identify it."""


def readable(value: Any, limit: int = UNLIMITED, *, is_exact: bool = False) -> str:
    """Format a value in at most `limit` characters. The items that do not fit are not formatted at all.

    If `is_exact`, every field is named, hashes are whole and no ``short_form`` is used, if that text fits.

    >>> readable({"n1": frozenset({2, 1})}), readable(tuple(range(100)), 26)
    ("{'n1': {1, 2}}", '(0, 1, … 96 more, 98, 99)')
    """
    if is_exact:
        text = format_up_to(value, limit, is_exact=True)
        if len(text) <= limit:
            return text
    text = format_up_to(value, limit)
    if len(text) <= limit:
        return text

    if short_form_of(value):  # if little of it fits, its beginning says the most
        return cut(text, limit) if limit >= SHORT_MAX else text[: max(0, limit - 1)] + "…"
    group = group_of(value, sort_set=ordered)
    if group is None or not group.items or limit < len(group.opening) + len("…)"):
        return cut(text, limit)
    return _shortened(group, limit)


def fits(value: Any, limit: int) -> bool:
    """Whether the whole value can be formatted in `limit` characters."""
    return len(format_up_to(value, limit)) <= limit


def ordered(members: Iterable[Any]) -> list[Any]:
    """Sort the members of a set, whose own order differs between processes."""
    members = list(members)
    if all(type(member) is int for member in members):
        return sorted(members)
    return sorted(members, key=_sort_key)


def _sort_key(value: Any, depth: int = 0) -> str:
    """Return the exact text of a value. It sorts a set's texts, so that each member is formatted once."""
    group = None if atomic_text(value, True) else group_of(value, sort_set=list, is_exact=True)
    if group is None or depth > LEVELS_MAX:
        return format_up_to(value, UNLIMITED, is_exact=True, depth=depth)
    parts = [_label(group, index) + _sort_key(item, depth + 1) for index, item in enumerate(group.items)]
    if isinstance(value, set | frozenset) and not group.is_record:
        are_ints = all(type(member) is int for member in value)
        parts.sort(key=int if are_ints else None)
    return group.opening + ", ".join(parts) + group.closing


def format_up_to(value: Any, limit: int, *, is_exact: bool = False, depth: int = 0) -> str:
    """Format a value in full, but stop at the first item that ends beyond `limit` characters.

    A result that is longer than `limit` may lack items. Stopping early keeps a huge value cheap to measure.
    """
    text = atomic_text(value, is_exact)
    if text:
        return text
    group = group_of(value, sort_set=ordered, is_exact=is_exact)
    if group is None:
        return printable(opaque_text(value))
    if depth > LEVELS_MAX:
        return group.elided

    parts = []
    length = len(group.opening)
    for index, item in enumerate(group.items):
        part = _label(group, index) + format_up_to(item, limit - length, is_exact=is_exact, depth=depth + 1)
        parts.append(part)
        length += len(part)
        if length > limit:
            break
        length += COMMA_WIDTH
    return group.opening + ", ".join(parts) + group.closing


def _label(group: ItemGroup, index: int) -> str:
    """Return the text before an item: a field's name, a dict's key, or nothing."""
    if not group.labels:
        return ""
    return group.labels[index] if group.is_record else f"{readable(group.labels[index], VALUE_MAX)}: "


def _shortened(group: ItemGroup, limit: int) -> str:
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


def _fields_within(group: ItemGroup, room: int) -> str:
    """Shorten the longest fields first. If that is not enough, omit the last fields."""
    lengths = sorted(len(format_up_to(item, room)) for item in group.items)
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


def _items_within(group: ItemGroup, room: int) -> str:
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

        label = _label(group, index)
        text = label + format_up_to(group.items[index], spare)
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
