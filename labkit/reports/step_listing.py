"""Select the steps of a counterexample that fit in a report, and lay them out as text.

A step's *head* describes the input, and its *results* are the effects and the state changes::

    1  n1 → n2  Ping(1)  sends n1 Pong(1)
                         state: count 0→1

A step has the same number in every view and in the debugger: its position in the run, counted from 1. The
numbers in an excerpt of a long run therefore have gaps.
"""

import textwrap
from collections import Counter
from collections.abc import Sequence
from typing import Any, NamedTuple

from labkit.nodes.text import wording
from labkit.reports.effect_lines import EFFECTS_MAX, EffectLine, shortened
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import difference, is_long
from labkit.support.state.text import VALUE_MAX, brief, cut

SIDE_BY_SIDE_WIDTH = 109
"""A step's results go beside its head if they fit in this width."""
WRAP_WIDTH = 120
"""The width at which a line is wrapped."""
HEAD_COLUMN_WIDTH = 40
"""The greatest width of the column of heads."""
_SENT_MESSAGE_MAX = VALUE_MAX // 2
"""A sent message with a longer text may be shown by its class alone."""
STATE_LINES_MAX = 3
"""The number of lines for a step's state changes, unless the caller asks for a more compact listing."""
MARGIN = " " * 9
"""The indentation of the lines below a head."""

# A compact listing also shows fewer effects. These map the lines for a step's state to its number of effects.
_EFFECTS_IN_EXCERPT = {1: 1, 2: 3}
"""For steps that were selected from a long run."""
_EFFECTS_IN_WHOLE_RUN = {1: 4, 2: 5}
"""For a short run that is listed in full. Its steps are few, and any effect may matter."""

Numbered = Sequence[tuple[int, FormattedStep]]
"""Steps, each with the number under which a report lists it."""


def listing(steps: Numbered, state_lines_per_step: int, focus: FormattedStep | None) -> list[str]:
    """Return the lines of `steps`.

    A `state_lines_per_step` below ``STATE_LINES_MAX`` makes the listing compact. `focus` is the most relevant
    step, if there is one, and is never made compact.
    """
    head_texts = heads(steps)
    width = min(HEAD_COLUMN_WIDTH, max(map(len, head_texts), default=0)) + len(MARGIN)
    lines = []
    for position, (number, formatted) in enumerate(steps):
        state_lines = state_lines_per_step
        if formatted is focus:
            state_lines = max(state_lines, STATE_LINES_MAX)
        results = _result_texts(formatted, steps[position + 1 :], state_lines)
        head = f"{number:>5}  {head_texts[position]}"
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
        head, results = brief_texts(formatted)
        lines += _results_below(f"{number:>5}  {head}", ["; ".join(results)])
        lines += [f"{MARGIN}printed: {line}" for line in formatted.printed]
    return lines


def brief_texts(formatted: FormattedStep, changes: int = 1) -> tuple[str, list[str]]:
    """Return a step's input, and its results: its main effect, its first `changes` and its note."""
    head = formatted.text(brief(formatted.step.message, VALUE_MAX))
    effects = [_without_long_message(effect) for effect in shortened(formatted.effects, limit=1)]
    results = [formatted.missing_effects_note, *effects, formatted.state_text(changes), formatted.note]
    return head, [text for text in results if text]


def _without_long_message(effect: EffectLine) -> str:
    """Return an effect's text, with a long message abbreviated: "sends n1 Pong(…)"."""
    if len(effect.message) > _SENT_MESSAGE_MAX:
        return wording.sends(effect.peers, f"{effect.message_class}(…)")
    return effect.text


def _result_texts(formatted: FormattedStep, later_steps: Numbered, state_lines: int) -> list[str]:
    results = _effect_texts(formatted, later_steps, state_lines) + _state_texts(formatted, state_lines)
    if formatted.note:
        results.append(formatted.note)
    return results


def _effect_texts(formatted: FormattedStep, later_steps: Numbered, state_lines: int) -> list[str]:
    """Return a line for each effect that fits."""
    effects = shortened(formatted.effects, _effects_limit(formatted, state_lines))
    if [effect.kind for effect in formatted.effects if effect not in effects] == ["set_timer"]:
        effects = list(formatted.effects)  # hiding just one timer saves little room, and it may be the bug
    texts = [formatted.missing_effects_note]  # says that there are no effects, or unknown ones; often ""
    for group in _grouped_with_gaps(effects):
        texts.append("; ".join(_with_reference(effect, later_steps) for effect in group))
    return [text for text in texts if text]


def _effects_limit(formatted: FormattedStep, state_lines: int) -> int:
    limits = _EFFECTS_IN_EXCERPT if formatted.is_in_excerpt else _EFFECTS_IN_WHOLE_RUN
    return limits.get(state_lines, EFFECTS_MAX)


def _grouped_with_gaps(effects: Sequence[EffectLine]) -> list[list[EffectLine]]:
    """Group the effects by output line. A gap joins a neighbour: [gap, a, b, gap] -> [[gap, a], [b, gap]]."""
    groups: list[list[EffectLine]] = [[]]
    for effect in effects:
        joins_last_group = effect.is_gap or all(earlier.is_gap for earlier in groups[-1])
        if joins_last_group:
            groups[-1].append(effect)
        else:
            groups.append([effect])
    return groups


def _with_reference(effect: EffectLine, later_steps: Numbered) -> str:
    """Return an effect's text. A long message refers to the step that delivers it: "Pong (see 7)"."""
    if len(effect.message) > _SENT_MESSAGE_MAX:
        for number, delivery in later_steps:
            if delivery.message_id in effect.ids:  # a broadcast has one message id for each recipient
                return wording.sends(effect.peers, f"{effect.message_class} (see {number})")
    return effect.text


def _state_texts(formatted: FormattedStep, lines_max: int) -> list[str]:
    """Return one text with as many state changes as fit on `lines_max` lines, or [] if nothing changed.

    The text has at least one change, even if that is too long.
    """
    if not formatted.change_texts():
        return []
    for change_count in range(max(1, len(formatted.changes)), 0, -1):
        text = formatted.state_text(limit=change_count)
        if len(_wrapped(MARGIN + text)) <= lines_max:
            break
    return [text]


def _fits_beside(head: str, results: Sequence[str], width: int) -> bool:
    """Whether there are results, and they fit beside a column of heads that has this `width`."""
    if not results or len(head) + 2 > width:  # two spaces separate the columns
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
        if starts_with_long_storage:  # a unit test starts the node with these values on its disk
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


# -- Choosing the steps to show --------------------------------------------------------------------


class ShownSteps(NamedTuple):
    """The (number, step) pairs to show, in order, and a description such as "the last 5"."""

    steps: list[tuple[int, FormattedStep]]
    description: str


def select_steps(steps: Sequence[FormattedStep], ranking: Sequence[int], limit: int | None) -> ShownSteps:
    """Select up to `limit` steps: the most relevant ones if there is a `ranking`, and else the final ones.

    `ranking` holds positions, with the most relevant step first. A `limit` of None or 0 means no limit.
    """
    numbered = [(step.number or place, step) for place, step in enumerate(steps, start=1)]
    if ranking:
        positions = ranking[:limit] if limit else ranking
        relevant = [(number, step) for number, step in numbered if step.number in positions]
        return ShownSteps(relevant, f"the {limit or len(ranking)} most relevant")
    if not limit or limit >= len(steps):
        return ShownSteps(numbered, "all")

    ticks = _tick_numbers(steps)
    without_ticks = [(number, step) for number, step in numbered if number not in ticks]
    final = without_ticks[-limit:]
    if not ticks:
        return ShownSteps(final, f"the last {limit}")
    omitted = "1 tick that only counts" if len(ticks) == 1 else f"{len(ticks)} ticks that only count"
    return ShownSteps(final, f"the last {len(final)}, without {omitted}")


def key_numbers(steps: Sequence[FormattedStep], named: Sequence[int]) -> list[int]:
    """Order the numbers of a shrunk run's steps for the top of a report.

    The last step and the `named` ones come first, and then the latest changes to the last node's state.
    """
    ticks = _tick_numbers(steps)
    latest_first = [number for number in range(len(steps), 0, -1) if number not in ticks]
    changing = [number for number in latest_first if steps[number - 1].changes]
    at_last_node = [number for number in changing if steps[number - 1].step.node == steps[-1].step.node]
    return list(dict.fromkeys([*latest_first[:1], *named, *at_last_node, *changing, *latest_first]))


def _tick_numbers(steps: Sequence[FormattedStep]) -> set[int]:
    """Return the numbers of the timeouts that only count and set timers."""
    firings = Counter(formatted.step for formatted in steps if formatted.step.kind == "timer")
    ticks = set()
    for number, formatted in enumerate(steps[:-1], start=1):  # the final step is always shown
        is_periodic = formatted.step.kind == "timer" and firings[formatted.step] > 1
        if is_periodic and formatted.only_counts:
            ticks.add(formatted.number or number)
    return ticks
