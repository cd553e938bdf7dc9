"""Compact formatting of state diffs and sent messages for failure reports.

A diff names each change by its path, such as ``books[6].locks['x6']``, and shows only the added and removed
items of a long collection. ``value_text`` formats the values.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import fields
from itertools import chain
from typing import Any, NamedTuple

from labkit.nodes.message import NodeId, is_message
from labkit.nodes.plain import counted, words
from labkit.nodes.reprs import Record, Source, as_source, parse
from labkit.nodes.value_text import MESSAGE_MAX, SHORT_MAX, readable
from labkit.nodes.value_text import VALUE_MAX as VALUE_MAX
from labkit.nodes.value_text import brief as brief
from labkit.nodes.value_text import cut as cut
from labkit.nodes.value_text import short_form_of as short_form_of

Change = tuple[str, str, str]
"""(path, before, after) as text. If `before` is empty, `after` describes added or removed items instead."""

PATHS_MAX, DEPTH_MAX = 3, 12
"""How many changes a diff lists for an attribute that has many, and how many levels it descends."""
REMOVED = "(removed)"
"""The new value in the change for a key that was deleted from a map."""
_ABSENT = Source("None")
"""The value of a key that is not in a map."""


def difference(message: Any, earlier: Any) -> str:
    """Describe the fields in which `message` differs from `earlier`, a message of the same class."""
    old, new = ({f.name: getattr(one, f.name) for f in fields(one)} for one in (earlier, message))
    return ", ".join(map(as_words, changes(old, new)))


def is_long(value: Any) -> bool:
    """Whether `value` is a message that ``brief`` would truncate."""
    return is_message(value) and not short_form_of(value) and len(readable(value)) > MESSAGE_MAX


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
    before: Mapping[str, Any], after: Mapping[str, Any], limit: int = VALUE_MAX, about: Iterable[Any] = ()
) -> tuple[Change, ...]:
    """Diff two states of a node, formatting each value in up to `limit` characters, or more for a message.

    If an attribute has too many changes to list, those that mention a value in `about` are listed first.

    >>> changes({"term": 1, "book": "Book(locks={})"}, {"term": 2, "book": "Book(locks={'x': 7})"})
    (('term', '1', '2'), ("book.locks['x']", 'None', '7'))
    """
    # A bare number would match too much text, so a value other than a string counts only as a key.
    wanted = [readable(value) if isinstance(value, str) else f"[{readable(value)}]" for value in about]
    found: list[Change] = []
    for name in {**after, **before}:
        if before.get(name) == after.get(name):
            continue
        paths = _differences(name, before.get(name), after.get(name), limit, 0)
        if len(paths) > PATHS_MAX + 1:
            paths.sort(key=lambda change: not any(text in part for text in wanted for part in change))
            paths[PATHS_MAX:] = [(name, "", f"has {counted(len(paths) - PATHS_MAX, 'more change')}")]
        found += ((path, str(old), str(new)) for path, old, new in paths)  # plain strings, not ``Source``
    return tuple(found)


def attribute_of(path: str) -> str:
    """Return the attribute at which a change's path starts: ``books`` for ``books[6].locks``."""
    return path.partition("[")[0].partition(".")[0]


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
    """Describe sent messages, grouping equal messages, as in "sends n1, n3 Vote(1, 'n2')"."""
    groups: dict[Any, list[NodeId]] = {}
    for peer, message in sent:
        groups.setdefault(message, []).append(peer)
    briefs = ((tuple(peers), brief(message)) for message, peers in groups.items())
    return tuple(Sending(f"sends {', '.join(peers)} {message}", peers, message) for peers, message in briefs)


class _Edits(NamedTuple):
    """The parts in which two values differ, as (path suffix, before, after), and any other changes.

    If more than `listed_max` parts differ and the new value is short, it is clearer to show that value.
    """

    parts: list[tuple[str, Any, Any]]
    listed_max: int
    others: Sequence[Change] = ()


def _differences(path: str, before: Any, after: Any, limit: int, depth: int) -> list[Change]:
    """Return the innermost changes between two values at `path`, or one change if that hides nothing."""
    before, after = as_source(before), as_source(after)
    if after is _ABSENT:
        return [(path, _brief(before, limit), REMOVED)]
    edits = _edits(path, before, after, limit, is_nested=depth > 0) if depth < DEPTH_MAX else None
    if edits is None or (len(edits.parts) > edits.listed_max and _is_visible(before, after, limit)):
        return [(path, _brief(before, limit), _brief(after, limit))]
    nested = (_differences(path + suffix, old, new, limit, depth + 1) for suffix, old, new in edits.parts)
    return [*chain.from_iterable(nested), *edits.others]


def _brief(value: Any, limit: int) -> str:
    return brief(value, _room_for([value], limit))


def _room_for(values: Iterable[Any], limit: int) -> int:
    """Allow for the names of a message's fields, in addition to `limit` characters."""
    return limit + (MESSAGE_MAX - VALUE_MAX) * any(map(is_message, values))


def _edits(path: str, before: Any, after: Any, limit: int, *, is_nested: bool) -> _Edits | None:
    """Compare the outermost level of two values. Return None if they should be shown whole."""
    old, new = _opened(before), _opened(after)
    if isinstance(old, Record) and isinstance(new, Record) and old.name == new.name:
        # A message is immutable, so it was replaced. Name a field only if it is hard to find otherwise.
        listed_max = (0 if _are_short(before, after) else 1) if is_message(after) else PATHS_MAX
        return _Edits(_differing(old.parts, new.parts, str), listed_max)
    if maps := _as_maps(old, new, is_nested=is_nested):
        return _Edits(_differing(*maps, _subscript), PATHS_MAX)
    if type(old) not in (tuple, frozenset) or type(new) is not type(old) or _are_short(before, after):
        return None
    if isinstance(old, frozenset):
        removed, added = (tuple(sorted(some, key=words)) for some in (old - new, new - old))
        return _Edits([], 0, _added_and_removed(path, removed, added, limit))
    return _tuple_edits(path, old, new, limit)


def _tuple_edits(path: str, old: tuple[Any, ...], new: tuple[Any, ...], limit: int) -> _Edits:
    """Compare two tuples. If their lengths differ, prefer to list the removed and added items."""
    first = _common_prefix(old, new)
    last = min(_common_prefix(old[::-1], new[::-1]), len(old) - first, len(new) - first)
    removed, added = old[first : len(old) - last], new[first : len(new) - last]
    pairs = enumerate(zip(removed, added, strict=False), first)
    in_place = [(f"[{index}]", one, other) for index, (one, other) in pairs if one != other]
    if len(old) != len(new) and (not 0 < len(in_place) <= PATHS_MAX or _fit([removed], limit)):
        return _Edits([], 0, _added_and_removed(path, removed, added, limit))
    return _Edits(in_place, 1, _added_and_removed(path, removed[len(added) :], added[len(removed) :], limit))


def _differing(
    old: Mapping[Any, Any], new: Mapping[Any, Any], suffix: Callable[[Any], str]
) -> list[tuple[str, Any, Any]]:
    """Return (path suffix, before, after) for each key that was added, changed or removed."""
    keys = (key for key in {**new, **old} if key not in old or key not in new or old[key] != new[key])
    return [(suffix(key), old.get(key, _ABSENT), new.get(key, _ABSENT)) for key in keys]


def _opened(value: Any) -> Any:
    """Split a message or the ``repr`` of an object into its parts. Return other values unchanged."""
    if is_message(value):
        return Record(type(value).__name__, {f".{f.name}": getattr(value, f.name) for f in fields(value)})
    return parse(value) if isinstance(value, Source) else value


def _as_maps(old: Any, new: Any, *, is_nested: bool) -> tuple[dict[Any, Any], dict[Any, Any]] | None:
    """Return two opened values as dicts, or None unless both are maps.

    A snapshot does not distinguish a dict from a tuple of pairs. Nested pairs are often something else, such
    as (ballot, command), so they count as a map only if all their keys have the same type.
    """
    if isinstance(old, dict) and isinstance(new, dict):
        return old, new
    if type(old) is not tuple or type(new) is not tuple:
        return None
    one, other = (
        as_map(tuple(parse(item) if isinstance(item, Source) else item for item in items))
        for items in (old, new)
    )
    if one is None or other is None or (is_nested and len(set(map(_type_of, {**one, **other}))) > 1):
        return None
    return one, other


def _type_of(key: Any) -> type:
    return int if isinstance(key, Source) and key.lstrip("-").isdecimal() else type(key)


def _subscript(key: Any) -> str:
    return f"[{readable(key, VALUE_MAX)}]"


def _is_visible(before: Any, after: Any, limit: int) -> bool:
    """Whether the new value fits, and looks different from the old one, which a short form may not."""
    return _fit([after], limit) and readable(before) != readable(after)


def _are_short(*values: Any) -> bool:
    """Whether the values fit on one line together."""
    return _fit(values, 2 * SHORT_MAX)


def _fit(values: Sequence[Any], limit: int) -> bool:
    """Whether the values fit in `limit` characters. Counting items first avoids formatting large ones."""
    items = sum(len(value) for value in values if isinstance(value, tuple | frozenset | dict))
    return items <= limit and sum(len(readable(value)) for value in values) <= limit


def _added_and_removed(
    path: str, removed: tuple[Any, ...], added: tuple[Any, ...], limit: int
) -> list[Change]:
    return [
        (path, "", f"{sign} {_listed(items, _room_for(items[-1:], limit))}")
        for sign, items in (("-", removed), ("+", added))
        if items
    ]


def _listed(items: tuple[Any, ...], limit: int) -> str:
    return readable(list(map(as_source, items)), limit + 2)[1:-1]


def _common_prefix(one: tuple[Any, ...], other: tuple[Any, ...]) -> int:
    """Return the length of the common prefix."""
    pairs = enumerate(zip(one, other, strict=False))
    return next((place for place, (a, b) in pairs if a != b), min(len(one), len(other)))


def as_map(value: Any) -> dict[Any, Any] | None:
    """Convert a tuple of (key, value) pairs with unique keys back to a dict. Return None for other values."""
    if isinstance(value, dict):
        return value
    if not isinstance(value, tuple) or not all(type(p) is tuple and len(p) == 2 for p in value):
        return None
    is_map = all(isinstance(key, str | int | tuple) for key, _ in value) and len(dict(value)) == len(value)
    return dict(value) if is_map else None


def observed(value: Any, limit: int) -> str:
    """Format a value from ``Node.observe``, which has no layout. Pairs sorted by a name count as a dict."""
    pairs = as_map(value) or {}
    is_dict = bool(pairs) and all(type(key) is str for key in pairs) and list(pairs) == sorted(pairs)
    return readable(pairs if is_dict else value, limit)
