"""Format the report of a timed run for a terminal, so that its first lines are enough to act on."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.nodes.counterexample import Counterexample
from labkit.nodes.step_listing import DETAILS_MAX, listing

FIRST_LINES = 30
"""The key steps end within this many lines of a report, if two of them can."""
KEY_SIZES = (5, 2), (4, DETAILS_MAX), (4, 2), (3, DETAILS_MAX), (3, 2), (3, 1), (2, 2), (2, 1)
"""The numbers of key steps to try, each with the room for its details."""


def with_steps(
    example: Counterexample, top: Sequence[str], middle: Sequence[str], lines_max: int
) -> list[str]:
    """Return the `top` of a report, the key steps, its `middle`, and as many other steps as fit."""
    for count, details in KEY_SIZES:
        key_steps = example.key_steps(count)
        lines = [*top, f"  {example.key_heading}", *listing(key_steps, details, None)]
        if height(lines) <= FIRST_LINES:
            break
    lines += middle
    for last in range(len(example.steps), 0, -1):
        others = [numbered for numbered in example.numbered(last) if numbered not in key_steps]
        rest = [f"  {_heading(example, len(key_steps), len(others))}", *listing(others, 1, None)]
        if height(lines + rest) <= lines_max:
            return lines + rest
    return [*lines, f"  {_heading(example, len(key_steps), 0)}"]


def _heading(example: Counterexample, above: int, below: int) -> str:
    return f"{example.heading()}, showing {above} above and {below} below"


def height(texts: Sequence[str]) -> int:
    """Count the lines of these texts."""
    return sum(text.count("\n") + 1 for text in texts)
