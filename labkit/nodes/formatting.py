"""Compact formatting of values, state diffs and sent messages for failure reports.

A diff shows only the changed keys of a map, and only the added and removed items of a long collection. Text
that is still too long is elided in the middle, because values tend to differ at their ends.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import fields
from typing import Any

from labkit.nodes.message import NodeId, is_message
from labkit.nodes.plain import words

Change = tuple[str, str, str]
"""(name, before, after) as text. If `before` is empty, `after` describes added or removed items instead."""

VALUE_MAX, SHORT_MAX, FIELD_MIN = 64, 24, 9


def cut(text: str, limit: int) -> str:
    """Shorten `text` to at most `limit` characters by replacing its middle with an ellipsis."""
    end = (limit - 1) // 2
    return text if len(text) <= limit else f"{text[: limit - 1 - end]}…{text[len(text) - end :]}"


def brief(value: Any, limit: int = VALUE_MAX) -> str:
    """Format a value compactly: messages without field names, and simple strings without quotes."""
    is_bare = isinstance(value, str) and _BARE.fullmatch(value)
    return cut(_abbreviated(value), limit) if is_bare else _within(value, limit)


def _within(value: Any, limit: int) -> str:
    """Format a value in at most `limit` characters. In a message, truncate the longest fields first."""
    text = _words(value)
    if len(text) <= limit or not is_message(value) or short_form_of(value):
        return cut(text, limit)
    name, parts = type(value).__name__, _shown_fields(value)
    lengths = sorted(len(_words(part)) for part in parts)
    room = limit - len(name) - 2 * len(parts)
    while len(lengths) > 1 and lengths[0] * len(lengths) <= room:
        room -= lengths.pop(0)
    each = max(FIELD_MIN, room // max(1, len(lengths)))
    return cut(f"{name}({', '.join(_within(part, each) for part in parts)})", limit)


def short_form_of(message: Any) -> str:
    """Return the message's ``short_form()`` on one line, or "" if that method is missing or raises."""
    try:
        text = message.short_form() if hasattr(message, "short_form") else ""
    except Exception:
        return ""
    return " ".join(text.split()) if isinstance(text, str) else ""


def difference(message: Any, earlier: Any) -> str:
    """Describe the fields in which `message` differs from `earlier`, a message of the same class."""
    old, new = ({f.name: getattr(one, f.name) for f in fields(one)} for one in (earlier, message))
    return ", ".join(map(as_words, changes(old, new)))


def is_long(value: Any) -> bool:
    """Whether `value` is a message that ``brief`` would truncate."""
    return is_message(value) and not short_form_of(value) and len(_words(value)) > VALUE_MAX


_BARE = re.compile(r"[\w.:#-]+( [\w.:#-]+)*|\w+: \w+\(.*\)")
"""Matches strings that need no quotes: a name, a few words, or an already formatted operation."""


_DIGEST = re.compile("[0-9a-f]{64,}")


def _abbreviated(text: str) -> str:
    """Shorten a hexadecimal hash or signature, which would otherwise crowd out the other fields."""
    return f"{text[:8]}…" if _DIGEST.fullmatch(text) else text


def _words(value: Any) -> str:
    if type(value) is str:
        return words(_abbreviated(value))
    if type(value) is bytes and len(value) > SHORT_MAX:
        return f"<{len(value)} bytes: {value[:3].hex()}…{value[-2:].hex()}>"
    if type(value) is tuple:
        return f"({', '.join(map(_words, value))}{',' * (len(value) == 1)})"
    if not is_message(value):
        return words(value)
    return short_form_of(value) or f"{type(value).__name__}({', '.join(map(_words, _shown_fields(value)))})"


def _shown_fields(message: Any) -> list[Any]:
    given = [(getattr(message, f.name), f.default) for f in fields(message)]
    while given and given[-1][0] == given[-1][1]:
        given.pop()  # omit trailing fields that have their default values
    return [part for part, _ in given]


def without_fields(text: str) -> str:
    """Remove the field names from the message reprs in `text`.

    >>> without_fields("n1 sent Vote(slot=1, ballot=(2, 'n2')), and N=3")
    "n1 sent Vote(1, (2, 'n2')), and N=3"
    """
    open_ones, kept = list[str](), list[str]()
    for part in _PARTS.split(text):
        if part == ")" and open_ones:
            open_ones.pop()
        elif part.endswith("("):
            open_ones.append(part)
        elif part.endswith("=") and open_ones and open_ones[-1] != "(":
            continue
        kept.append(part)
    return "".join(kept)


_PARTS = re.compile(r"([A-Z]\w*\(|\(|\)|(?<![\w'])'[^']*'(?!\w)|\b[a-z_]+=(?=\S))")
"""Matches the tokens for ``without_fields``: ``Name(``, parentheses, string literals and ``field=``."""


def changes(
    before: Mapping[str, Any], after: Mapping[str, Any], limit: int = VALUE_MAX
) -> tuple[Change, ...]:
    """Diff two states of a node, formatting each value in up to `limit` characters."""
    found: list[Change] = []
    for name in [*after, *(name for name in before if name not in after)]:
        if before.get(name) != after.get(name):
            found.extend(_differences(name, before.get(name), after.get(name), limit))
    return tuple(found)


def as_words(change: Change) -> str:
    """Format a change as ``term 1→2``, or as ``term = 2`` if the old value is None or the text is long."""
    name, before, after = change
    if not before:
        return f"{name} {after}"
    is_short = before != "None" and len(before) + len(after) <= SHORT_MAX
    return f"{name} {before}→{after}" if is_short else f"{name} = {after}"


class Sending(str):
    """The description of a sent message, with fields for its recipients and the formatted message."""

    peers: tuple[NodeId, ...]
    message: str

    def __new__(cls, text: str, peers: tuple[NodeId, ...] = (), message: str = "") -> Sending:
        sending = super().__new__(cls, text)
        sending.peers, sending.message = peers, message
        return sending


def sendings(sent: Iterable[tuple[NodeId, Any]]) -> tuple[Sending, ...]:
    """Describe sent messages, grouping equal messages, as in "sends n1, n3 RequestVote(1, 'n2')"."""
    groups: dict[Any, list[NodeId]] = {}
    for peer, message in sent:
        groups.setdefault(message, []).append(peer)
    briefs = ((tuple(peers), brief(message)) for message, peers in groups.items())
    return tuple(Sending(f"sends {', '.join(peers)} {message}", peers, message) for peers, message in briefs)


def _differences(name: str, before: Any, after: Any, limit: int) -> Iterator[Change]:
    old, new = as_map(before), as_map(after)

    def whole() -> Change:  # formatting two large states is slow, and most changes do not need it
        return name, brief(before, limit), brief(after, limit)

    if old is not None and new is not None and (old or new):
        keys = [key for key in {**new, **old} if old.get(key) != new.get(key)]
        # Listing the changed keys is shorter than showing the map, unless many of them changed.
        by_key = (
            (f"{name}[{_abbreviated(str(k))}]", brief(old.get(k), limit), brief(new.get(k), limit))
            for k in keys
        )
        yield from by_key if len(keys) <= 3 else [whole()]
    elif _are_short(before, after):
        yield whole()
    elif isinstance(before, frozenset) and isinstance(after, frozenset):
        removed, added = (tuple(sorted(some, key=words)) for some in (before - after, after - before))
        yield from _added_and_removed(name, removed, added, limit)
    elif isinstance(before, tuple) and isinstance(after, tuple):
        first = _common_prefix(before, after)
        last = min(_common_prefix(before[::-1], after[::-1]), len(before) - first, len(after) - first)
        removed, added = before[first : len(before) - last], after[first : len(after) - last]
        yield from _added_and_removed(name, removed, added, limit)
    else:
        yield whole()


def _are_short(*values: Any) -> bool:
    """Whether the values fit on one line. Counting items first avoids formatting large collections."""
    items = sum(len(value) for value in values if isinstance(value, tuple | frozenset))
    return items <= 2 * SHORT_MAX and sum(len(_words(value)) for value in values) <= 2 * SHORT_MAX


def _added_and_removed(
    name: str, removed: tuple[Any, ...], added: tuple[Any, ...], limit: int
) -> Iterator[Change]:
    for sign, items in (("-", removed), ("+", added)):
        if items:
            yield name, "", f"{sign} {cut(', '.join(map(_words, items)), limit)}"


def _common_prefix(one: tuple[Any, ...], other: tuple[Any, ...]) -> int:
    """Return the length of the common prefix."""
    pairs = enumerate(zip(one, other, strict=False))
    return next((place for place, (a, b) in pairs if a != b), min(len(one), len(other)))


def as_map(value: Any) -> dict[Any, Any] | None:
    """Convert a tuple of (key, value) pairs with unique keys back to a dict. Return None for other values."""
    if not isinstance(value, tuple) or not all(isinstance(p, tuple) and len(p) == 2 for p in value):
        return None
    is_map = all(isinstance(key, str | int | tuple) for key, _ in value) and len(dict(value)) == len(value)
    return dict(value) if is_map else None
