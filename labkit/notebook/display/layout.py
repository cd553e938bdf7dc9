"""Format a report as text for a terminal."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator

from labkit.judging.explanation import broken_rule
from labkit.nodes.counterexample import DETAILS_MAX, FAULTS, FINAL_STATE, MINIMIZED, Counterexample
from labkit.nodes.counterexample_summary import SHOWN
from labkit.notebook.display.excerpt_layout import first_steps, height, other_steps
from labkit.notebook.display.outline import MARKS, WHAT_MAX, Outline, evidence_of
from labkit.state.text import cut_message

TEXT_COLUMNS, LABEL_COLUMNS = 96, 16
LINES_MAX = 60
"""A longer report omits the details of steps, and then whole steps."""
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
        return "\n".join([*above, example.steps_text(None, WHOLE_DETAILS_MAX), *below])
    if key_steps:
        room = LINES_MAX - height(above) - height(below)
        return "\n".join([*above, *other_steps(example, key_steps, room), *below])
    for last, details in _sizes(example):
        text = "\n".join([*above, example.steps_text(last, details), *below])
        if text.count("\n") < LINES_MAX:
            break
    return text


def _sizes(example: Counterexample) -> Iterator[tuple[int, int]]:
    """Yield (number of steps, lines for each step's results), from the longest listing to the shortest."""
    # Any step of an excerpt may be the cause, so show as many of them as fit.
    yield from ((last, DETAILS_MAX) for last in range(len(example.ranking), SHOWN, -1))
    yield from ((SHOWN, details) for details in range(DETAILS_MAX, 0, -1))
    yield from ((last, 1) for last in range(SHOWN - 1, 2, -1))


def _explanation(report: Outline) -> Iterator[str]:
    yield from (f"! {warning}" for warning in report.first_warnings)
    yield f"{report.mark} {report.result}"
    for label, text in report.explanation:
        yield _wrapped(_head(label), text if report.whole else cut_message(text, WHAT_MAX))
    for label, text in report.example.evidence if report.example else ():
        yield _listed(label, text)


def _above_steps(report: Outline) -> Iterator[str]:
    yield from (_wrapped(_head(label), text) for label, text in report.commands)
    if example := report.example:
        yield from _summary(example, is_before_steps=True)
        yield from _replicas(example, brief=not report.whole and len(example.ranking) > SHOWN)


def _below_steps(report: Outline) -> Iterator[str]:
    if report.example:
        yield from _summary(report.example, is_before_steps=False)
    for verdict in report.passes if report.whole else ():
        yield from (_wrapped("  ", line) for line in evidence_of(verdict))
    for verdict in report.further:
        option = f"  (-k {verdict.check.name})" if verdict.check.name in report.collapsed else ""
        yield f"  {MARKS[verdict.status]} {broken_rule(verdict)}{option}"
        if verdict.status != "failed":
            yield _wrapped("    ", cut_message(verdict.what, WHAT_MAX))
    yield from (_wrapped("  ", note) for note in report.footnotes)
    yield from (f"! {warning}" for warning in report.other_warnings)
    if printed := report.printed:
        yield printed.heading
        for step, lines in printed.steps:
            yield _wrapped("  ", step)
            yield from (_wrapped("    ", f"printed: {line}") for line in lines)


def _summary(example: Counterexample, *, is_before_steps: bool) -> Iterator[str]:
    for label, text in example.summary:
        if (label in (MINIMIZED, FAULTS)) != is_before_steps:
            continue
        yield _listed(label, text) if label in (FAULTS, FINAL_STATE) else _wrapped(_head(label), text)


def _listed(label: str, text: str) -> str:
    """Format a list, whose items are never wrapped."""
    head = _head(label)
    return head + text.replace("\n", "\n" + " " * len(head))


def _replicas(example: Counterexample, *, brief: bool) -> Iterator[str]:
    """Yield the replicas' essential state. `brief` leaves more lines for a long excerpt."""
    if example.replicas is None:
        return
    if essentials := example.replicas.essentials():
        yield from (f"  {line}" for line in essentials.text(brief=brief).splitlines())
    yield from (_wrapped(f"    {one.when}: ", one.text) for one in example.replicas.origins)


def _head(label: str) -> str:
    return f"  {label:<{LABEL_COLUMNS}}"


def _wrapped(head: str, text: str) -> str:
    first, *rest = text.splitlines() or [""]
    lines = [*(textwrap.wrap(first, TEXT_COLUMNS - len(head), break_long_words=False) or [""]), *rest]
    return "\n".join([head + lines[0], *(" " * len(head) + line for line in lines[1:])])
