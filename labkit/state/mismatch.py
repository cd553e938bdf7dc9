"""Show an expected value above the actual one, with carets under the parts that differ.

Checks put the result of ``mismatch`` in their failure messages. If a value is too long for a line, its equal
items are elided, or only the part with the first difference is shown:

>>> print(mismatch([0] * 40 + [7], [0] * 40 + [8]))
expected: 8
actual:   7
          ^
(at [40])
"""

from __future__ import annotations

from typing import Any

from labkit.state.caret_rows import WIDTH, CaretRows, around_first_difference, elided_rows, full_rows
from labkit.state.text import LEVELS_MAX, cut
from labkit.state.value_pairs import ValuePair, differing_group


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
