"""Show an expected value above the actual one, with carets under the parts that differ.

Checks put the result of ``mismatch`` in their failure messages. If a value is too long for a line, its equal
items are elided, or only the part with the first difference is shown:

>>> print(mismatch([0] * 40 + [7], [0] * 40 + [8]))
expected: 8
actual:   7
          ^
(at [40])

There are three layouts, for longer and longer values:

    full_rows            elided_rows       around_first_difference
    {'a': 1, 'b': 20}    {..., 'b': 20}    ...the lazy dog and...
    {'a': 1, 'b': 3 }    {..., 'b': 3 }    ...the lazy cat and...
                  ^^               ^^                  ^^^

A ``ValuePair`` holds the two values, and a ``PairGroup`` holds the pairs of their corresponding items. Each
pair's rows are padded to the same width, so that joining them keeps the items aligned.
"""

import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum
from itertools import groupby, zip_longest
from typing import Any, NamedTuple

from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.text import LEVELS_MAX, cut, ordered, readable
from labkit.support.state.values import MISSING, Text, fields_of, is_same

WIDTH = 68
"""The columns for a value. With its label, it fits on one line of a report."""
CONTEXT = 24
"""The columns that are kept before the first difference in a long text."""
GAP = "..."  # ASCII, so that it has the same width in every terminal

ABSENT = "(missing)"


def mismatch(actual: Any, expected: Any) -> str:
    """Return lines that show `expected` above `actual`. Put them after the first line of a message.

    Long values are narrowed to their first difference, and a further line says where that is.

    >>> print(mismatch({"seat": 12, "owner": "Ana"}, {"seat": 12, "owner": "Ben"}))
    expected: {'seat': 12, 'owner': 'Ben'}
    actual:   {'seat': 12, 'owner': 'Ana'}
                                    ^^^^^
    """
    whole = ValuePair(expected, actual)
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


def _lengths_differ(pair: ValuePair) -> bool:
    return isinstance(pair.expected, list | tuple) and len(pair.expected) != len(pair.actual)


def _narrow_to_fit(pair: ValuePair) -> tuple[str, ValuePair, CaretRows]:
    """Follow the first difference until a part fits. Return the path to it, the part and its rows."""
    path = ""
    for _ in range(LEVELS_MAX):
        group = differing_group(pair)
        if group is None:
            break  # the values have no differing parts to descend into
        # `rows` has the three lines to print: the expected value, the actual one and the carets.
        rows = full_rows(pair)
        has_positions = group.opening in ("[", "(")  # eliding items would hide the difference's index
        if len(rows.carets) > WIDTH and not has_positions:
            rows = elided_rows(group)
        if len(rows.carets) <= WIDTH:
            return path, pair, rows
        pair = next(part for part in group.pairs if part.differs)
        path += pair.subscript
    return path, pair, around_first_difference(pair)


def _count_differences(pair: ValuePair, depth: int = 0) -> int:
    """Count the innermost parts that differ."""
    group = differing_group(pair) if depth < LEVELS_MAX else None
    if group is None:
        return int(pair.differs)
    return sum(_count_differences(part, depth + 1) for part in group.pairs)


# -- The three layouts ---------------------------------------------------------------------------------------


class CaretRows(NamedTuple):
    """Three texts of the same length."""

    expected: str
    actual: str
    carets: str


def full_rows(pair: ValuePair, depth: int = 0) -> CaretRows:
    """Format both values in full, with corresponding parts in the same columns."""
    group = differing_group(pair) if depth < LEVELS_MAX else None
    if group is None:
        return _padded(*_distinct_texts(pair), is_marked=pair.differs)
    return _in_brackets(group, (_item_rows(part, depth + 1) for part in group.pairs))


def elided_rows(group: PairGroup) -> CaretRows:
    """Format two containers without their equal items."""
    return _in_brackets(group, _without_equal_parts(group))


def around_first_difference(pair: ValuePair) -> CaretRows:
    """Mark two short texts whole. Of long texts, show the columns around the first difference."""
    expected, actual = _distinct_texts(pair)
    rows = _padded(expected, actual, is_marked=expected != actual)
    if len(rows.carets) <= WIDTH:
        return rows
    difference_start = common_length(expected, actual)
    difference_end = len(rows.carets) - common_length(rows.expected[::-1], rows.actual[::-1])
    start = max(0, difference_start - CONTEXT)
    carets = " " * (difference_start - start) + "^" * (difference_end - difference_start)
    return CaretRows(_excerpt(expected, start), _excerpt(actual, start), carets[:WIDTH])


def _excerpt(text: str, start: int) -> str:
    """Return up to WIDTH characters of `text` from `start` on, with a GAP at each end that is cut."""
    shown = GAP + text[start + len(GAP) :] if start else text
    return shown if len(shown) <= WIDTH else shown[: WIDTH - len(GAP)] + GAP


def _distinct_texts(pair: ValuePair) -> tuple[str, str]:
    """Format both values. If they differ but look the same, add their types."""
    expected = exact_text(pair.expected)
    actual = exact_text(pair.actual)
    if expected == actual and pair.differs:
        return (
            f"{expected} ({type(pair.expected).__name__})",
            f"{actual} (unequal {type(pair.actual).__name__})",
        )
    return expected, actual


def _item_rows(pair: ValuePair, depth: int = 0) -> CaretRows:
    """Format one item of a group with its label. A value that lacks the item gets blanks."""
    if pair.actual is MISSING:
        return _padded(pair.label + exact_text(pair.expected), "", is_marked=True)
    if pair.expected is MISSING:
        return _padded("", pair.label + exact_text(pair.actual), is_marked=True)
    return _joined([_padded(pair.label, pair.label), full_rows(pair, depth)])


def _without_equal_parts(group: PairGroup) -> Iterator[CaretRows]:
    """Format the items that differ, and a GAP for each run of equal ones."""
    for differs, pairs in groupby(group.pairs, key=lambda pair: pair.differs):
        if differs:
            yield from map(_item_rows, pairs)
        else:
            yield _padded(GAP, GAP)


def _in_brackets(group: PairGroup, items: Iterable[CaretRows]) -> CaretRows:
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


def _joined(parts: Iterable[CaretRows]) -> CaretRows:
    expected, actual, carets = zip(*parts, strict=True)
    return CaretRows("".join(expected), "".join(actual), "".join(carets))


def _padded(expected: str, actual: str, *, is_marked: bool = False) -> CaretRows:
    width = max(len(expected), len(actual))
    marker = "^" if is_marked else " "
    return CaretRows(expected.ljust(width), actual.ljust(width), marker * width)


# -- Pairing the parts of two values -------------------------------------------------------------------------


class ValuePair(NamedTuple):
    """Corresponding parts of the two values. A part that one value lacks is MISSING.

    For a field ``term``, the `label` that is printed before it is "term=", and its `subscript` is ".term".
    """

    expected: Any
    actual: Any
    label: str = ""
    subscript: str = ""

    @property
    def differs(self) -> bool:
        """Whether the two parts are unequal."""
        return not is_same(self.expected, self.actual)


class PairGroup(NamedTuple):
    """The pairs in two containers or records of the same type."""

    opening: str
    pairs: Sequence[ValuePair]
    closing: str
    commas: tuple[str, str] = ("", "")
    """The trailing comma of the expected and of the actual value, if it is a tuple of one item."""


def differing_group(pair: ValuePair) -> PairGroup | None:
    """Split two values into pairs of their parts. Return None unless one of those pairs differs.

    >>> group = differing_group(ValuePair(expected=[1, 2, 3], actual=[1, 3]))
    >>> [(exact_text(pair.expected), exact_text(pair.actual)) for pair in group.pairs]
    [('1', '1'), ('2', '(missing)'), ('3', '3')]
    """
    if not pair.differs:
        return None
    group = _pair_parts(pair.expected, pair.actual)
    if group and any(part.differs for part in group.pairs):
        return group
    return None


def _pair_parts(expected: Any, actual: Any) -> PairGroup | None:
    def both_are(*kinds: type) -> bool:
        return isinstance(expected, kinds) and isinstance(actual, kinds)

    if type(expected) is type(actual) and fields_of(expected):
        pairs = _by_field(expected, actual)
        return PairGroup(f"{type(expected).__name__}(", list(pairs), ")")
    if both_are(dict, FrozenDict):
        return PairGroup("{", list(_by_key(expected, actual)), "}")
    if both_are(list):
        return PairGroup("[", _by_position(expected, actual), "]")
    if both_are(tuple):
        return PairGroup(
            "(", _by_position(expected, actual), ")", (_trailing_comma(expected), _trailing_comma(actual))
        )
    if both_are(set, frozenset) and expected and actual:  # an empty set has no braces
        return PairGroup("{", list(_by_member(expected, actual)), "}")
    return None


def _trailing_comma(items: tuple[Any, ...]) -> str:
    return "," if len(items) == 1 else ""


def _by_field(expected: Any, actual: Any) -> Iterator[ValuePair]:
    for name, value in fields_of(expected).items():
        yield ValuePair(value, fields_of(actual).get(name, MISSING), f"{name}=", f".{name}")


def _by_key(expected: Mapping[Any, Any], actual: Mapping[Any, Any]) -> Iterator[ValuePair]:
    """Pair the values of common keys, and then the missing items with the extra ones."""
    for key, value in expected.items():
        if key in actual:
            yield ValuePair(value, actual[key], f"{exact_text(key)}: ", f"[{exact_text(key)}]")
    yield from _unmatched(_items_outside(expected, actual), _items_outside(actual, expected))


def _items_outside(items: Mapping[Any, Any], other: Mapping[Any, Any]) -> list[str]:
    return [f"{exact_text(key)}: {exact_text(value)}" for key, value in items.items() if key not in other]


def _by_member(expected: Any, actual: Any) -> Iterator[ValuePair]:
    for member in ordered(expected & actual):
        yield ValuePair(member, member)
    yield from _unmatched(
        map(exact_text, ordered(expected - actual)), map(exact_text, ordered(actual - expected))
    )


def _unmatched(missing: Iterable[str], extra: Iterable[str]) -> Iterator[ValuePair]:
    """Pair the texts of items that only one value has. ``Text`` keeps them from being quoted again."""
    for expected, actual in zip_longest(map(Text, missing), map(Text, extra), fillvalue=MISSING):
        yield ValuePair(expected, actual)


def _by_position(expected: Sequence[Any], actual: Sequence[Any]) -> list[ValuePair]:
    """Pair the items. A common end is paired from the end, so that one missing item is one difference."""
    prefix_length = common_length(expected, actual)
    suffix_length = common_length(expected[prefix_length:][::-1], actual[prefix_length:][::-1])
    expected_end = len(expected) - suffix_length
    actual_end = len(actual) - suffix_length
    items = list(zip_longest(expected[:expected_end], actual[:actual_end], fillvalue=MISSING))
    items += zip(expected[expected_end:], actual[actual_end:], strict=True)
    return [ValuePair(*item, subscript=f"[{index}]") for index, item in enumerate(items)]


def common_length(first: Sequence[Any], second: Sequence[Any]) -> int:
    """Return the length of the common prefix."""
    shorter = min(len(first), len(second))
    return next((index for index in range(shorter) if not is_same(first[index], second[index])), shorter)


def exact_text(value: Any) -> str:
    """Format a value without abbreviations, in characters that are one column wide."""
    if value is MISSING:
        return ABSENT
    is_enum = isinstance(value, Enum)
    text = f"{type(value).__name__}.{value.name}" if is_enum else readable(value, is_exact=True)
    return text if text.isascii() else "".join(map(_in_single_columns, text))


def _in_single_columns(character: str) -> str:
    """Escape a character that is not one column wide, because it would shift the carets."""
    is_wide = unicodedata.east_asian_width(character) in ("W", "F")  # wide or fullwidth
    return ascii(character)[1:-1] if is_wide or unicodedata.combining(character) else character
