"""Format the report of ``check(...)`` as text for a terminal. ``Outline`` decides what the report says.

From the top, a report has its result and explanation, the key steps (handler calls) of a long run, the
commands and the replicas' state, the counterexample's steps, and notes on the other checks. A *whole* report
shows every step. Any other is shortened to fit LINES_MAX.
"""

from __future__ import annotations

import textwrap
from collections.abc import Iterator

from labkit.judging.explanation import broken_rule
from labkit.nodes.counterexample import FAULTS, FINAL_STATE, MINIMIZED, STATE_LINES_MAX, Counterexample
from labkit.nodes.counterexample_summary import SHOWN
from labkit.notebook.display.excerpt_layout import first_steps, height, other_steps
from labkit.notebook.display.outline import MARKS, WHAT_MAX, Outline, evidence_of
from labkit.state.text import cut_message

TEXT_COLUMNS = 96
LABEL_COLUMNS = 16
LINES_MAX = 60
"""A longer report omits the details of steps, and then whole steps."""
STEPS_MIN = 3
WHOLE_DETAILS_MAX = 100
"""The number of lines for the results of one step, in a report that shows every step."""


def as_text(report: Outline) -> str:
    """Return the report, with as many of the counterexample's steps as fit."""
    example = report.example
    top = list(_explanation(report))
    middle = list(_above_steps(report))
    below = list(_below_steps(report))
    if example is None:
        return "\n".join([*top, *middle, *below])
    key_steps, key_lines = first_steps(example, top)
    above = [*top, *key_lines, *middle]
    if report.whole:
        return "\n".join([*above, example.steps_text(last=None, details=WHOLE_DETAILS_MAX), *below])
    if key_steps:  # a long run: its other steps get the remaining lines
        room = LINES_MAX - height(above) - height(below)
        return "\n".join([*above, *other_steps(example, key_steps, room), *below])
    # Take the first listing that fits or, if none does, the shortest.
    for step_count, detail_lines in _listing_sizes(example):
        text = "\n".join([*above, example.steps_text(step_count, detail_lines), *below])
        if text.count("\n") < LINES_MAX:
            break
    return text


def _listing_sizes(example: Counterexample) -> Iterator[tuple[int, int]]:
    """Yield (number of steps, lines for each step's results), from the longest listing to the shortest."""
    # A long run has a ``ranking`` of its relevant steps. Any may be the cause, so try more than the default.
    for step_count in range(len(example.ranking), SHOWN, -1):
        yield step_count, STATE_LINES_MAX
    # Then shorten each step, and only then show fewer steps.
    for detail_lines in range(STATE_LINES_MAX, 0, -1):
        yield SHOWN, detail_lines
    for step_count in reversed(range(STEPS_MIN, SHOWN)):
        yield step_count, 1


def _explanation(report: Outline) -> Iterator[str]:
    yield from (f"! {warning}" for warning in report.first_warnings)
    yield f"{report.mark} {report.result}"
    for label, text in report.explanation:
        yield _wrapped(_label_column(label), text if report.whole else cut_message(text, WHAT_MAX))
    if report.example:
        for label, text in report.example.evidence:
            yield _unwrapped(label, text)


def _above_steps(report: Outline) -> Iterator[str]:
    yield from (_wrapped(_label_column(label), text) for label, text in report.commands)
    if example := report.example:
        yield from _summary(example, is_before_steps=True)
        steps_need_room = not report.whole and len(example.ranking) > SHOWN
        yield from _replicas(example, brief=steps_need_room)


def _below_steps(report: Outline) -> Iterator[str]:
    if report.example:
        yield from _summary(report.example, is_before_steps=False)
    if report.whole:
        for verdict in report.passes:
            yield from (_wrapped("  ", line) for line in evidence_of(verdict))
    yield from _further_failures(report)
    yield from (_wrapped("  ", note) for note in report.footnotes)
    yield from (f"! {warning}" for warning in report.other_warnings)
    yield from _handler_output(report)


def _further_failures(report: Outline) -> Iterator[str]:
    """List the failures that the report does not explain. A collapsed one gets the option that selects it."""
    for verdict in report.further:
        option = f"  (-k {verdict.check.name})" if verdict.check.name in report.collapsed else ""
        yield f"  {MARKS[verdict.status]} {broken_rule(verdict)}{option}"
        is_inconclusive = verdict.status != "failed"
        if is_inconclusive:
            yield _wrapped("    ", cut_message(verdict.what, WHAT_MAX))


def _handler_output(report: Outline) -> Iterator[str]:
    if printed := report.printed:
        yield printed.heading
        for step, lines in printed.steps:
            yield _wrapped("  ", step)
            yield from (_wrapped("    ", f"printed: {line}") for line in lines)


def _summary(example: Counterexample, *, is_before_steps: bool) -> Iterator[str]:
    """Yield the facts that go before the steps (faults and minimization), or the others, which go after."""
    for label, text in example.summary:
        belongs_before_steps = label in (MINIMIZED, FAULTS)
        if belongs_before_steps != is_before_steps:
            continue
        is_list = label in (FAULTS, FINAL_STATE)
        yield _unwrapped(label, text) if is_list else _wrapped(_label_column(label), text)


def _unwrapped(label: str, text: str) -> str:
    """Format a list, whose items are never wrapped."""
    head = _label_column(label)
    return head + text.replace("\n", "\n" + " " * len(head))


def _replicas(example: Counterexample, *, brief: bool) -> Iterator[str]:
    """Yield the replicas' essential state. `brief` leaves more lines for the steps."""
    if example.replicas is None:
        return
    if essentials := example.replicas.essentials():
        yield from (f"  {line}" for line in essentials.text(brief=brief).splitlines())
    yield from (_wrapped(f"    {origin.when}: ", origin.text) for origin in example.replicas.origins)


def _label_column(label: str) -> str:
    return f"  {label:<{LABEL_COLUMNS}}"


def _wrapped(head: str, text: str) -> str:
    """Put `text` after `head`, with a hanging indent. Only its first line is wrapped."""
    first, *rest = text.splitlines() or [""]
    wrapped = textwrap.wrap(first, TEXT_COLUMNS - len(head), break_long_words=False) or [""]
    line_break = "\n" + " " * len(head)
    return head + line_break.join(wrapped + rest)
