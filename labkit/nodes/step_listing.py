"""Lay out the numbered steps of a counterexample as text, with one effect on each line."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from typing import Any

from labkit.nodes import wording
from labkit.nodes.effect_lines import EFFECTS_MAX, EffectLine, shortened
from labkit.nodes.formatted_step import FormattedStep
from labkit.nodes.formatting import difference, is_long
from labkit.state.text import VALUE_MAX, brief, cut

Numbered = Sequence[tuple[int, FormattedStep]]

LINE_MAX = 109
"""A step's results go beside its input if they fit in this width."""
HEAD_MAX = 120
"""The width at which a line is wrapped."""
INPUT_COLUMNS = 40
DETAILS_MAX = 3
"""The usual number of lines for a step's state changes. With fewer, its effects are shortened too."""
EXCERPT_EFFECTS = {1: 1, 2: 3}
SCHEDULE_EFFECTS = {1: 4, 2: 5}
"""The number of effects that a step lists, by its number of lines for state changes."""
MARGIN = " " * 9


def heads(steps: Numbered) -> list[str]:
    """Describe each step's input.

    A long message is shown as a diff against the previous long message of the same class.
    """
    texts = []
    latest: dict[type, tuple[int, Any]] = {}
    for number, formatted in steps:
        step = formatted.step
        if len(step.stored_values) > 1 and len(str(formatted)) > VALUE_MAX:
            texts.append(wording.starts(step.node, step.stored_values, one_per_line=True))
        elif step.kind == "deliver" and is_long(step.data) and not formatted.application:
            earlier = latest.get(type(step.data))
            texts.append(formatted.text(_compared(step.data, *earlier) if earlier else ""))
            latest[type(step.data)] = number, step.data
        else:
            texts.append(str(formatted))
    return texts


def _compared(message: Any, number: int, earlier: Any) -> str:
    """Describe `message` by how it differs from that of step `number`. Return "" if that is no shorter."""
    same = f"{type(message).__name__} as in {number}"
    if message == earlier:
        return same
    changed = difference(message, earlier)
    is_clearer = len(changed) <= VALUE_MAX or brief(message) == brief(earlier)
    return cut(f"{same}, but {changed}", 2 * VALUE_MAX) if changed and is_clearer else ""


def listing(steps: Numbered, details: int, focus: FormattedStep | None) -> list[str]:
    """Return the lines of `steps`. `details` is the room for each step except the `focus`."""
    inputs = heads(steps)
    width = min(INPUT_COLUMNS, max(map(len, inputs), default=0)) + len(MARGIN)
    lines = []
    for place, (number, formatted) in enumerate(steps):
        room = max(details, DETAILS_MAX) if formatted is focus else details
        results = _effects(formatted, steps[place + 1 :], room) + _state(formatted, room)
        if formatted.note:
            results.append(formatted.note)
        lines += _arranged(f"  {number:>3}  {inputs[place]}", results, width)
        lines += [f"{MARGIN}printed: {line}" for line in formatted.printed]
    return lines


def index(steps: Numbered) -> list[str]:
    """Like ``listing``, in about two lines for each step: its main effect shares a line with its state."""
    lines = []
    for number, formatted in steps:
        head = formatted.text(brief(formatted.step.message, VALUE_MAX))
        effects = [_by_class(line) for line in shortened(formatted.effects, 1)]
        results = [formatted.preface, *effects, formatted.state_text(1), formatted.note]
        lines += _arranged(f"  {number:>3}  {head}", ["; ".join(filter(None, results))], 0)
        lines += [f"{MARGIN}printed: {line}" for line in formatted.printed]
    return lines


def _by_class(line: EffectLine) -> str:
    is_long_message = len(line.message) > VALUE_MAX // 2
    return wording.sends(line.peers, f"{line.message_class}(…)") if is_long_message else line.text


def _effects(formatted: FormattedStep, later: Numbered, details: int) -> list[str]:
    """Return a line for each effect that fits. A gap shares the line of the effect beside it."""
    is_excerpt = formatted.number is not None  # otherwise the steps are few, and any effect may matter
    limits = EXCERPT_EFFECTS if is_excerpt else SCHEDULE_EFFECTS
    limit = limits.get(details, EFFECTS_MAX)
    rows: list[list[str]] = [[]]
    has_effect = False
    for line in shortened(formatted.effects, limit):
        if has_effect and not line.is_gap:
            rows.append([])
        has_effect = has_effect or not line.is_gap
        rows[-1].append(_with_reference(line, later))
    texts = [formatted.preface, *map("; ".join, rows)]
    return [text for text in texts if text]


def _with_reference(line: EffectLine, later: Numbered) -> str:
    """Replace a long sent message by the number of the step that delivers this very message."""
    if len(line.message) > VALUE_MAX // 2:
        for number, delivery in later:
            if delivery.message_id in line.ids:
                return wording.sends(line.peers, f"{line.message_class} (see {number})")
    return line.text


def _state(formatted: FormattedStep, lines_max: int) -> list[str]:
    """Return as many state changes as fit on `lines_max` lines, but at least one, as one text."""
    if not formatted.change_texts():
        return []
    for limit in range(max(1, len(formatted.changes)), 0, -1):
        text = formatted.state_text(limit)
        if len(_wrapped(MARGIN + text)) <= lines_max:
            break
    return [text]


def _arranged(head: str, results: Sequence[str], width: int) -> list[str]:
    """Put the results in a column beside the head if they fit there, and otherwise below it."""
    fits_beside = len(head) + 2 <= width and all(width + len(text) <= LINE_MAX for text in results)
    if results and fits_beside:
        return [head.ljust(width) + results[0], *(" " * width + text for text in results[1:])]
    first, *others = head.split("\n")
    lines = _wrapped(first)
    for text in others:
        lines += _wrapped(f"{MARGIN}  {text}")
    for text in results:
        lines += _wrapped(MARGIN + text)
    return lines


def _wrapped(line: str) -> list[str]:
    return textwrap.wrap(line, HEAD_MAX, subsequent_indent=MARGIN + "    ", break_on_hyphens=False)
