"""Format an expected and an actual value as three aligned rows, the third with carets under the differences.

``mismatch`` puts them in a check's failure message. There are three layouts, for longer and longer values:

    full_rows            elided_rows       around_first_difference
    {'a': 1, 'b': 20}    {..., 'b': 20}    ...the lazy dog and...
    {'a': 1, 'b': 3 }    {..., 'b': 3 }    ...the lazy cat and...
                  ^^               ^^                  ^^^

A ``ValuePair`` holds the two values, and a ``PairGroup`` holds the pairs of their corresponding items. Each
pair's rows are padded to the same width, so that joining them keeps the items aligned.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import NamedTuple

from labkit.state.text import LEVELS_MAX
from labkit.state.value_pairs import PairGroup, ValuePair, common_length, differing_group, exact_text
from labkit.state.values import MISSING

WIDTH = 68
"""The columns for a value. With its label, it fits on one line of a report."""
CONTEXT = 24
"""The columns that are kept before the first difference in a long text."""
GAP = "..."  # ASCII, so that it has the same width in every terminal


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
