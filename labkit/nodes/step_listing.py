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
from typing import Any, NamedTuple

from labkit.nodes import wording
from labkit.nodes.effect_lines import EFFECTS_MAX, EffectLine, shortened
from labkit.nodes.formatted_step import FormattedStep
from labkit.nodes.formatting import difference, is_long
from labkit.state.text import VALUE_MAX, brief, cut

Numbered = Sequence[tuple[int, FormattedStep]]

SIDE_BY_SIDE_WIDTH = 109
"""A step's results go beside its head if they fit in this width."""
WRAP_WIDTH = 120
"""The width at which a line is wrapped."""
HEAD_COLUMN_WIDTH = 40
"""The greatest width of the column of heads."""
_SENT_MESSAGE_MAX = VALUE_MAX // 2
"""A sent message with a longer text may be shown by its class alone."""
STATE_LINES_MAX = 3
"""The usual number of lines for a step's state changes. With fewer, its effects are shortened too."""
MARGIN = " " * 9


class _NumberedMessage(NamedTuple):
    """A message, and the number of the step that delivers it."""

    number: int
    message: Any


def heads(steps: Numbered) -> list[str]:
    """Describe each step's input.

    A long message is compared with the previous long one of its class: "Append as in 3, but term 1→2".
    A step that applies log entries is described by that ``application`` instead of by its message.
    """
    texts = []
    latest_by_class: dict[type, _NumberedMessage] = {}
    for number, formatted in steps:
        step = formatted.step
        starts_with_long_storage = len(step.stored_values) > 1 and len(str(formatted)) > VALUE_MAX
        if starts_with_long_storage:
            texts.append(wording.starts(step.node, step.stored_values, one_per_line=True))
        elif step.kind == "deliver" and is_long(step.data) and not formatted.application:
            earlier = latest_by_class.get(type(step.data))
            comparison = _compared_with_earlier(step.data, earlier) if earlier else ""
            texts.append(formatted.text(comparison))
            latest_by_class[type(step.data)] = _NumberedMessage(number, step.data)
        else:
            texts.append(str(formatted))
    return texts


def _compared_with_earlier(message: Any, earlier: _NumberedMessage) -> str:
    """Describe `message` by how it differs from an earlier one. Return "" if that is no clearer."""
    reference = f"{type(message).__name__} as in {earlier.number}"
    if message == earlier.message:
        return reference
    changed = difference(message, earlier.message)
    is_clearer = len(changed) <= VALUE_MAX or brief(message) == brief(earlier.message)
    if changed and is_clearer:
        return cut(f"{reference}, but {changed}", 2 * VALUE_MAX)
    return ""


def listing(steps: Numbered, state_lines_per_step: int, focus: FormattedStep | None) -> list[str]:
    """Return the lines of `steps`.

    The step in `focus` gets at least ``STATE_LINES_MAX`` lines for its state changes.
    """
    head_texts = heads(steps)
    width = min(HEAD_COLUMN_WIDTH, max(map(len, head_texts), default=0)) + len(MARGIN)
    lines = []
    for position, (number, formatted) in enumerate(steps):
        state_lines = (
            max(state_lines_per_step, STATE_LINES_MAX) if formatted is focus else state_lines_per_step
        )
        later_steps = steps[position + 1 :]
        results = _effect_texts(formatted, later_steps, state_lines) + _state_texts(formatted, state_lines)
        if formatted.note:
            results.append(formatted.note)
        lines += _lay_out_step(f"  {number:>3}  {head_texts[position]}", results, width)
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
        lines += _lay_out_step(f"  {number:>3}  {head}", [summary], width=0)
        lines += [f"{MARGIN}printed: {line}" for line in formatted.printed]
    return lines


def _without_long_message(line: EffectLine) -> str:
    """Return the text of a line, with only the class of a long message."""
    if len(line.message) > _SENT_MESSAGE_MAX:
        return wording.sends(line.peers, f"{line.message_class}(…)")
    return line.text


def _effects_limit(formatted: FormattedStep, state_lines: int) -> int:
    """Return how many effects to list. A schedule gets more: its steps are few, and any effect may matter."""
    is_excerpt = formatted.number is not None
    if state_lines == 1:
        return 1 if is_excerpt else 4
    if state_lines == 2:
        return 3 if is_excerpt else 5
    return EFFECTS_MAX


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


def _effect_texts(formatted: FormattedStep, later: Numbered, state_lines: int) -> list[str]:
    """Return a line for each effect that fits."""
    effects = shortened(formatted.effects, _effects_limit(formatted, state_lines))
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


def _lay_out_step(head: str, results: Sequence[str], width: int) -> list[str]:
    """Put the results in a column beside the head if they fit there, and otherwise below it."""
    fits_beside = len(head) + 2 <= width and all(width + len(text) <= SIDE_BY_SIDE_WIDTH for text in results)
    if results and fits_beside:
        lines = [head.ljust(width) + results[0]]
        lines += [" " * width + text for text in results[1:]]
        return lines

    first, *others = head.split("\n")
    lines = _wrapped(first)
    for text in others:
        lines += _wrapped(f"{MARGIN}  {text}")
    for text in results:
        lines += _wrapped(MARGIN + text)
    return lines


def _wrapped(line: str) -> list[str]:
    return textwrap.wrap(line, WRAP_WIDTH, subsequent_indent=MARGIN + "    ", break_on_hyphens=False)
