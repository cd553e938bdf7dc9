"""Match the parts of an expected value with those of the actual value, for a failure message.

>>> group = differing_group(ValuePair(expected=[1, 2, 3], actual=[1, 3]))
>>> [(exact_text(pair.expected), exact_text(pair.actual)) for pair in group.pairs]
[('1', '1'), ('2', '(missing)'), ('3', '3')]
"""

from __future__ import annotations

import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum
from itertools import zip_longest
from typing import Any, NamedTuple

from labkit.state.text import ordered, readable
from labkit.state.values import MISSING, Text, fields_of, is_same

ABSENT = "(missing)"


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
    """Split two values into pairs of their parts. Return None unless one of those pairs differs."""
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
    if both_are(dict):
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
