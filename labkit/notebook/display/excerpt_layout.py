"""Format the report of a timed run for a terminal, so that its first lines are enough to act on.

A *timed run* is a simulation in virtual time. If it fails a check, it is too long to list, so its
counterexample is an *excerpt*: a selection of its steps (handler calls). The *key steps* are the few most
relevant ones. They come first, and the others follow further down.
"""

from __future__ import annotations

from collections.abc import Sequence

from labkit.nodes.counterexample import Counterexample
from labkit.nodes.step_listing import STATE_LINES_MAX, Numbered, brief_listing, listing

FIRST_LINES = 30
"""The key steps end within this many lines of a report, if two of them can."""
KEY_SIZES = (5, 2), (4, STATE_LINES_MAX), (4, 2), (4, 1), (3, STATE_LINES_MAX), (3, 2), (3, 1), (2, 2), (2, 1)
"""(number of key steps, lines for each step's state changes). The first that fits is used, or the last."""


def first_steps(example: Counterexample, top: Sequence[str]) -> tuple[Numbered, list[str]]:
    """Return the key steps that fit below the `top` of a report, and their lines. Only excerpts have any."""
    for count, detail_lines in KEY_SIZES:
        steps = example.key_steps(count)
        lines = [f"  {example.key_heading}", *listing(steps, detail_lines, focus=None)] if steps else []
        if height(top) + len(lines) <= FIRST_LINES:
            break
    return steps, lines


def other_steps(example: Counterexample, key_steps: Numbered, room: int) -> list[str]:
    """List as many of the remaining steps as fit in `room` lines, with the most relevant ones preferred."""
    for count in range(len(example.steps), 0, -1):
        others = [numbered for numbered in example.numbered(count) if numbered not in key_steps]
        detailed = listing(others, state_lines_per_step=STATE_LINES_MAX, focus=None)
        compact = listing(others, state_lines_per_step=1, focus=None)
        summarized = brief_listing(others)
        for body in (detailed, compact, summarized):
            lines = [_heading(example, above=len(key_steps), below=len(others)), *body]
            if len(lines) <= room:
                return lines
    return [_heading(example, above=len(key_steps), below=0)]


def _heading(example: Counterexample, above: int, below: int) -> str:
    return f"  {example.heading()}, showing {above} above and {below} below"


def height(texts: Sequence[str]) -> int:
    """Count the lines of these texts."""
    return sum(text.count("\n") + 1 for text in texts)
