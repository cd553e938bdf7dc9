"""Show an expected value above the actual one, with carets under the parts that differ.

Checks put the result of ``mismatch`` in their failure messages; its docstring has an example.

The two values are split recursively into *pairs* of corresponding parts. Each pair is formatted as three
*rows* of equal width (expected, actual and carets), so that joining them keeps the parts aligned.
"""

from __future__ import annotations

import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum
from itertools import groupby, zip_longest
from typing import Any, NamedTuple

from labkit.state.text import LEVELS_MAX, cut, ordered, readable
from labkit.state.values import MISSING, Text, fields_of, is_same

WIDTH = 68
"""The columns for a value. With its label, it fits on one line of a report."""
CONTEXT = 24
"""The columns that are kept before the first difference in a long text."""
GAP = "..."  # ASCII, so that it has the same width in every terminal
ABSENT = "(missing)"


class _Pair(NamedTuple):
    """Corresponding parts of the two values. A part that one value lacks is MISSING.

    For a field ``term``, the `label` that is printed before it is "term=", and its `subscript` is ".term".
    """

    expected: Any
    actual: Any
    label: str = ""
    subscript: str = ""

    @property
    def differs(self) -> bool:
        return not is_same(self.expected, self.actual)


class _PairGroup(NamedTuple):
    """The pairs in two containers or records of the same type."""

    opening: str
    pairs: Sequence[_Pair]
    closing: str
    commas: tuple[str, str] = ("", "")
    """The trailing comma of the expected and of the actual value, if it is a tuple of one item."""


class _Rows(NamedTuple):
    """Three texts of the same length."""

    expected: str
    actual: str
    carets: str


def mismatch(actual: Any, expected: Any) -> str:
    """Return lines that show `expected` above `actual`. Put them after the first line of a message.

    Long values are narrowed to their first difference, and a further line says where that is.

    >>> print(mismatch({"seat": 12, "owner": "Ana"}, {"seat": 12, "owner": "Ben"}))
    expected: {'seat': 12, 'owner': 'Ben'}
    actual:   {'seat': 12, 'owner': 'Ana'}
                                    ^^^^^
    """
    whole = _Pair(expected, actual)
    path, part, rows = _narrow_to_fit(whole)
    lines = [f"expected: {rows.expected}", f"actual:   {rows.actual}", f"          {rows.carets}"]

    notes = [f"at {cut(path, WIDTH)}"] if path else []
    if part is not whole and _lengths_differ(whole):
        notes.append(f"the length is {len(actual):,}, expected {len(expected):,}")
    hidden = _count_differences(whole) - _count_differences(part)
    if hidden:
        noun = "difference" if hidden == 1 else "differences"
        notes.append(f"{hidden:,} more {noun}")
    if notes:
        lines.append("(" + "; ".join(notes) + ")")
    return "\n".join(line.rstrip() for line in lines)


def _lengths_differ(pair: _Pair) -> bool:
    return isinstance(pair.expected, list | tuple) and len(pair.expected) != len(pair.actual)


def _narrow_to_fit(pair: _Pair) -> tuple[str, _Pair, _Rows]:
    """Follow the first difference until a part fits. Return the path to it, the part and its rows."""
    path = ""
    for _ in range(LEVELS_MAX):
        group = _group(pair)
        if group is None:
            break
        rows = _aligned(pair)
        has_positions = group.opening in ("[", "(")  # a gap would hide the position of the difference
        if len(rows.carets) > WIDTH and not has_positions:
            rows = _in_brackets(group, _without_equal_parts(group))
        if len(rows.carets) <= WIDTH:
            return path, pair, rows
        pair = next(part for part in group.pairs if part.differs)
        path += pair.subscript
    return path, pair, _around_first_difference(*_texts(pair))


def _count_differences(pair: _Pair, depth: int = 0) -> int:
    """Count the innermost parts that differ."""
    group = _group(pair) if depth < LEVELS_MAX else None
    if group is None:
        return int(pair.differs)
    return sum(_count_differences(part, depth + 1) for part in group.pairs)


def _group(pair: _Pair) -> _PairGroup | None:
    """Split two values into pairs, unless no difference lies in their parts."""
    if not pair.differs:
        return None
    group = _split(pair.expected, pair.actual)
    if group and any(part.differs for part in group.pairs):
        return group
    return None


def _split(expected: Any, actual: Any) -> _PairGroup | None:
    def both_are(*kinds: type) -> bool:
        return isinstance(expected, kinds) and isinstance(actual, kinds)

    if type(expected) is type(actual) and fields_of(expected):
        pairs = _by_field(expected, actual)
        return _PairGroup(f"{type(expected).__name__}(", list(pairs), ")")
    if both_are(dict):
        return _PairGroup("{", list(_by_key(expected, actual)), "}")
    if both_are(list):
        return _PairGroup("[", _by_position(expected, actual), "]")
    if both_are(tuple):
        return _PairGroup(
            "(", _by_position(expected, actual), ")", (_trailing_comma(expected), _trailing_comma(actual))
        )
    if both_are(set, frozenset) and expected and actual:  # an empty set has no braces
        return _PairGroup("{", list(_by_member(expected, actual)), "}")
    return None


def _trailing_comma(items: tuple[Any, ...]) -> str:
    return "," if len(items) == 1 else ""


def _by_field(expected: Any, actual: Any) -> Iterator[_Pair]:
    for name, value in fields_of(expected).items():
        yield _Pair(value, fields_of(actual).get(name, MISSING), f"{name}=", f".{name}")


def _by_key(expected: Mapping[Any, Any], actual: Mapping[Any, Any]) -> Iterator[_Pair]:
    """Pair the values of common keys, and then the missing items with the extra ones."""
    for key, value in expected.items():
        if key in actual:
            yield _Pair(value, actual[key], f"{_text(key)}: ", f"[{_text(key)}]")
    yield from _unmatched(_items_outside(expected, actual), _items_outside(actual, expected))


def _items_outside(items: Mapping[Any, Any], other: Mapping[Any, Any]) -> list[str]:
    return [f"{_text(key)}: {_text(value)}" for key, value in items.items() if key not in other]


def _by_member(expected: Any, actual: Any) -> Iterator[_Pair]:
    for member in ordered(expected & actual):
        yield _Pair(member, member)
    yield from _unmatched(map(_text, ordered(expected - actual)), map(_text, ordered(actual - expected)))


def _unmatched(missing: Iterable[str], extra: Iterable[str]) -> Iterator[_Pair]:
    """Pair the texts of items that only one value has. ``Text`` keeps them from being quoted again."""
    for expected, actual in zip_longest(map(Text, missing), map(Text, extra), fillvalue=MISSING):
        yield _Pair(expected, actual)


def _by_position(expected: Sequence[Any], actual: Sequence[Any]) -> list[_Pair]:
    """Pair the items. A common end is paired from the end, so that one missing item is one difference."""
    prefix_length = _common_length(expected, actual)
    suffix_length = _common_length(expected[prefix_length:][::-1], actual[prefix_length:][::-1])
    expected_end = len(expected) - suffix_length
    actual_end = len(actual) - suffix_length
    items = list(zip_longest(expected[:expected_end], actual[:actual_end], fillvalue=MISSING))
    items += zip(expected[expected_end:], actual[actual_end:], strict=True)
    return [_Pair(*item, subscript=f"[{index}]") for index, item in enumerate(items)]


def _common_length(first: Sequence[Any], second: Sequence[Any]) -> int:
    shorter = min(len(first), len(second))
    return next((index for index in range(shorter) if not is_same(first[index], second[index])), shorter)


def _aligned(pair: _Pair, depth: int = 0) -> _Rows:
    """Format both values in full, with corresponding parts in the same columns."""
    group = _group(pair) if depth < LEVELS_MAX else None
    if group is None:
        return _padded(*_texts(pair), is_marked=pair.differs)
    return _in_brackets(group, (_item_rows(part, depth + 1) for part in group.pairs))


def _item_rows(pair: _Pair, depth: int = 0) -> _Rows:
    """Format one item of a group with its label. A value that lacks the item gets blanks."""
    if pair.actual is MISSING:
        return _padded(pair.label + _text(pair.expected), "", is_marked=True)
    if pair.expected is MISSING:
        return _padded("", pair.label + _text(pair.actual), is_marked=True)
    return _joined([_padded(pair.label, pair.label), _aligned(pair, depth)])


def _without_equal_parts(group: _PairGroup) -> Iterator[_Rows]:
    """Format the items that differ, and a GAP for each run of equal ones."""
    for differs, pairs in groupby(group.pairs, key=lambda pair: pair.differs):
        if differs:
            yield from map(_item_rows, pairs)
        else:
            yield _padded(GAP, GAP)


def _in_brackets(group: _PairGroup, items: Iterable[_Rows]) -> _Rows:
    """Join items with commas, in brackets. Items beyond WIDTH are not formatted."""
    body = _padded("", "")
    for item in items:
        comma = _padded(_comma(body.expected, item.expected), _comma(body.actual, item.actual))
        body = _joined([body, comma, item])
        if len(body.carets) > WIDTH:
            break
    body = _joined([body, _padded(*group.commas)])
    return _joined([_padded(group.opening, group.opening), body, _padded(group.closing, group.closing)])


def _comma(before: str, after: str) -> str:
    return ", " if before.strip() and after.strip() else ""


def _joined(parts: Iterable[_Rows]) -> _Rows:
    expected, actual, carets = zip(*parts, strict=True)
    return _Rows("".join(expected), "".join(actual), "".join(carets))


def _padded(expected: str, actual: str, *, is_marked: bool = False) -> _Rows:
    width = max(len(expected), len(actual))
    marker = "^" if is_marked else " "
    return _Rows(expected.ljust(width), actual.ljust(width), marker * width)


def _around_first_difference(expected: str, actual: str) -> _Rows:
    """Mark two short texts whole. Of long texts, show the columns around the first difference."""
    rows = _padded(expected, actual, is_marked=expected != actual)
    if len(rows.carets) <= WIDTH:
        return rows
    difference_start = _common_length(expected, actual)
    difference_end = len(rows.carets) - _common_length(rows.expected[::-1], rows.actual[::-1])
    start = max(0, difference_start - CONTEXT)
    carets = " " * (difference_start - start) + "^" * (difference_end - difference_start)
    return _Rows(_excerpt(expected, start), _excerpt(actual, start), carets[:WIDTH])


def _excerpt(text: str, start: int) -> str:
    """Return up to WIDTH characters of `text` from `start` on, with a GAP at each end that is cut."""
    shown = GAP + text[start + len(GAP) :] if start else text
    return shown if len(shown) <= WIDTH else shown[: WIDTH - len(GAP)] + GAP


def _texts(pair: _Pair) -> tuple[str, str]:
    """Format both values. If they differ but look the same, add their types."""
    expected = _text(pair.expected)
    actual = _text(pair.actual)
    if expected == actual and pair.differs:
        return (
            f"{expected} ({type(pair.expected).__name__})",
            f"{actual} (unequal {type(pair.actual).__name__})",
        )
    return expected, actual


def _text(value: Any) -> str:
    if value is MISSING:
        return ABSENT
    is_enum = isinstance(value, Enum)
    text = f"{type(value).__name__}.{value.name}" if is_enum else readable(value, is_exact=True)
    return text if text.isascii() else "".join(map(_in_single_columns, text))


def _in_single_columns(character: str) -> str:
    """Escape a character that is not one column wide, because it would shift the carets."""
    is_wide = unicodedata.east_asian_width(character) in ("W", "F")  # wide or fullwidth
    return ascii(character)[1:-1] if is_wide or unicodedata.combining(character) else character
