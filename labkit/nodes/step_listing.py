"""Lay out the numbered steps of a counterexample as text, with one effect on each line.

A *step* is one call of a node's handler. Its *head* describes the input, and its *results* are the effects
and the state changes::

    1  n1 → n2  Ping(1)  sends n1 Pong(1)
                         state: count 0→1

A counterexample is either a *schedule*, with every step of a short run, or an *excerpt* of a long run.
"""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from typing import NamedTuple

from labkit.nodes import wording
from labkit.nodes.effect_line import EffectLine
from labkit.nodes.effect_lines import EFFECTS_MAX
from labkit.nodes.effect_ranking import shortened
from labkit.nodes.formatted_step import FormattedStep
from labkit.nodes.step_heads import Numbered as Numbered
from labkit.nodes.step_heads import heads as heads
from labkit.state.text import VALUE_MAX, brief

SIDE_BY_SIDE_WIDTH = 109
"""A step's results go beside its head if they fit in this width."""
WRAP_WIDTH = 120
"""The width at which a line is wrapped."""
HEAD_COLUMN_WIDTH = 40
"""The greatest width of the column of heads."""
_SENT_MESSAGE_MAX = VALUE_MAX // 2
"""A sent message with a longer text may be shown by its class alone."""
STATE_LINES_MAX = 3
"""The usual level of *detail*: the number of lines for a step's state changes. It limits its effects too."""
MARGIN = " " * 9


class _EffectLimits(NamedTuple):
    """How many effects a step lists. A schedule gets more: its steps are few, and any effect may matter."""

    in_excerpt: int
    in_schedule: int


_EFFECT_LIMITS = {
    1: _EffectLimits(in_excerpt=1, in_schedule=4),
    2: _EffectLimits(in_excerpt=3, in_schedule=5),
}
"""The limits at the low levels of detail. At any other level, all stored effects are listed."""


def listing(steps: Numbered, state_lines_per_step: int, focus: FormattedStep | None) -> list[str]:
    """Return the lines of `steps`.

    The step in `focus` gets at least ``STATE_LINES_MAX`` lines for its state changes.
    """
    head_texts = heads(steps)
    width = min(HEAD_COLUMN_WIDTH, max(map(len, head_texts), default=0)) + len(MARGIN)
    lines = []
    for position, (number, formatted) in enumerate(steps):
        detail = max(state_lines_per_step, STATE_LINES_MAX) if formatted is focus else state_lines_per_step
        later_steps = steps[position + 1 :]
        results = _effect_texts(formatted, later_steps, detail) + _state_texts(formatted, detail)
        if formatted.note:
            results.append(formatted.note)
        head = f"  {number:>3}  {head_texts[position]}"
        if _fits_beside(head, results, width):
            lines += _results_beside(head, results, width)
        else:
            lines += _results_below(head, results)
        lines += [f"{MARGIN}printed: {line}" for line in formatted.printed]
    return lines


def brief_listing(steps: Numbered) -> list[str]:
    """Like ``listing``, in about two lines for each step: its main effect shares a line with its state."""
    lines = []
    for number, formatted in steps:
        head = formatted.text(brief(formatted.step.message, VALUE_MAX))
        effects = [_without_long_message(line) for line in shortened(formatted.effects, limit=1)]
        results = [formatted.missing_effects_note, *effects, formatted.state_text(limit=1), formatted.note]
        summary = "; ".join(text for text in results if text)
        lines += _results_below(f"  {number:>3}  {head}", [summary])
        lines += [f"{MARGIN}printed: {line}" for line in formatted.printed]
    return lines


def _without_long_message(line: EffectLine) -> str:
    """Return the text of a line, with only the class of a long message."""
    if len(line.message) > _SENT_MESSAGE_MAX:
        return wording.sends(line.peers, f"{line.message_class}(…)")
    return line.text


def _effects_limit(formatted: FormattedStep, detail: int) -> int:
    limits = _EFFECT_LIMITS.get(detail)
    if limits is None:
        return EFFECTS_MAX
    return limits.in_excerpt if formatted.is_in_excerpt else limits.in_schedule


def _one_effect_per_row(lines: Sequence[EffectLine]) -> list[list[EffectLine]]:
    """Let each gap (a count of omitted effects) share a row: "saves term = 2; (3 effects not shown)"."""
    rows: list[list[EffectLine]] = [[]]
    for line in lines:
        shares_row = line.is_gap or all(earlier.is_gap for earlier in rows[-1])
        if shares_row:
            rows[-1].append(line)
        else:
            rows.append([line])
    return rows


def _effect_texts(formatted: FormattedStep, later: Numbered, detail: int) -> list[str]:
    """Return a line for each effect that fits."""
    effects = shortened(formatted.effects, _effects_limit(formatted, detail))
    texts = [formatted.missing_effects_note]
    for row in _one_effect_per_row(effects):
        texts.append("; ".join(_with_reference(line, later) for line in row))
    return [text for text in texts if text]


def _with_reference(line: EffectLine, later: Numbered) -> str:
    """Replace a long sent message by the number of the step that delivers this very message."""
    if len(line.message) > _SENT_MESSAGE_MAX:
        for number, delivery in later:
            if delivery.message_id in line.ids:
                return wording.sends(line.peers, f"{line.message_class} (see {number})")
    return line.text


def _state_texts(formatted: FormattedStep, lines_max: int) -> list[str]:
    """Return as many state changes as fit on `lines_max` lines, but at least one, as one text."""
    if not formatted.change_texts():
        return []
    for limit in range(max(1, len(formatted.changes)), 0, -1):
        text = formatted.state_text(limit)
        if len(_wrapped(MARGIN + text)) <= lines_max:
            break
    return [text]


def _fits_beside(head: str, results: Sequence[str], width: int) -> bool:
    """Whether there are results, and they fit beside a column of heads that has this `width`."""
    if not results or len(head) + 2 > width:
        return False
    return all(width + len(text) <= SIDE_BY_SIDE_WIDTH for text in results)


def _results_beside(head: str, results: Sequence[str], width: int) -> list[str]:
    first, *others = results
    return [head.ljust(width) + first, *(" " * width + text for text in others)]


def _results_below(head: str, results: Sequence[str]) -> list[str]:
    first, *others = head.split("\n")
    lines = _wrapped(first)
    for text in others:
        lines += _wrapped(f"{MARGIN}  {text}")
    for text in results:
        lines += _wrapped(MARGIN + text)
    return lines


def _wrapped(line: str) -> list[str]:
    return textwrap.wrap(line, WRAP_WIDTH, subsequent_indent=MARGIN + "    ", break_on_hyphens=False)
