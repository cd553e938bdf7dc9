"""Format the report of ``check(...)`` as text for a terminal. ``Outline`` decides what the report says.

A whole report shows every step of its counterexample. Any other is cut to fit LINES_MAX::

    ✗ Exercise 9.8: 3 of 5 checks passed                _explanation
      broken rule     at most one leader per term
      left over       ...                               example.evidence: why a run made no progress
      key steps of a run of 2,400 ...                   first_steps, only for a timed run
      debug           debug("9.8", ...)                 _context
      faults          n1 crashes ...                    example.summary: facts about the whole run
      (tables that compare the servers' state)          _replicas
      counterexample: 20 steps ...                      the steps, in the lines that remain
      ✗ n3 lacks the committed entry 2                  _closing_notes

A timed run that fails a check is too long to list, so its counterexample is a shrunk schedule, or an
*excerpt*: a selection of its steps. The *key steps* are the few most relevant ones. They come first, so that
the first lines are enough to act on. The others follow further down::

    (the result and its explanation)
      key steps of a run of 2,400                                                    first_steps
      (4 steps)
    (the commands, and the replicas' state)
      counterexample: 20 steps (an excerpt of 2,400), showing 4 above and 9 below    other_steps
      (9 steps)
"""

import textwrap
from collections.abc import Container, Iterator, Sequence
from typing import NamedTuple

from labkit.reports.counterexample import Counterexample
from labkit.reports.counterexample_summary import SHOWN as DEFAULT_STEP_COUNT
from labkit.reports.run_summary import FAULTS, FINAL_STATE, MINIMIZED
from labkit.reports.step_listing import STATE_LINES_MAX, Numbered, brief_listing, listing
from labkit.support.state.text import cut, cut_message
from labkit.testing.display.outline import MARKS, Outline
from labkit.testing.display.verdict_fields import (
    CHECK_HEADING,
    WHAT_MAX,
    also_broken,
    evidence_of,
    listed_as,
    scenario_fields,
)

TEXT_COLUMNS = 96
LABEL_COLUMNS = 16
LINES_MAX = 60
"""A longer report omits the details of steps, and then whole steps."""
CONTEXT_FACTS = (MINIMIZED, FAULTS)
"""The entries of a counterexample's summary that precede its steps. The others follow them."""
LISTED_MAX = 240
"""The length at which the line for a further failure is cut."""
STEPS_MIN = 3
WHOLE_DETAILS_MAX = 100
"""The number of lines for the results of one step, in a report that shows every step."""
FIRST_LINES = 30
"""The key steps should end within this many lines from the start of a report."""


def as_text(report: Outline) -> str:
    """Return the report, with as many of the counterexample's steps as fit."""
    example = report.example
    explanation = list(_explanation(report))
    context = list(_context(report))
    notes = list(_closing_notes(report))
    if example is None:
        return "\n".join([*explanation, *context, *notes])

    key_steps, key_lines = first_steps(example, explanation)
    room = LINES_MAX - height([*explanation, *key_lines, *context, *notes])
    if report.whole:
        steps = [example.steps_text(last=None, details=WHOLE_DETAILS_MAX)]
        if not example.ranking:  # a schedule is listed only once
            key_lines = []
    elif report.broken_rules:
        steps = []
    elif key_steps:
        steps = other_steps(example, key_steps, room)
    else:
        steps = [_fitted_steps(example, room)]
    return "\n".join([*explanation, *key_lines, *context, *steps, *notes])


def _fitted_steps(example: Counterexample, room: int) -> str:
    """Return the longest listing that fits in `room` lines or, if none does, the shortest."""
    text = ""
    for step_count, detail_lines in _listing_sizes(example):
        text = example.steps_text(step_count, detail_lines)
        if height([text]) <= room:
            break
    return text


def _listing_sizes(example: Counterexample) -> Iterator[tuple[int, int]]:
    """Yield (number of steps, lines for each step's results), from the longest listing to the shortest.

    A step normally gets STATE_LINES_MAX lines.
    """
    # This loop is usually empty. It is for a long run that has ranked its relevant steps, but has no key
    # steps. Any ranked step may be the cause, so try to show them all.
    for step_count in range(len(example.ranking), DEFAULT_STEP_COUNT, -1):
        yield step_count, STATE_LINES_MAX
    # Then shorten each step, and only then show fewer steps.
    for detail_lines in range(STATE_LINES_MAX, 0, -1):
        yield DEFAULT_STEP_COUNT, detail_lines
    for step_count in reversed(range(STEPS_MIN, DEFAULT_STEP_COUNT)):
        yield step_count, 1


def _explanation(report: Outline) -> Iterator[str]:
    yield from (f"! {warning}" for warning in report.first_warnings)
    yield f"{report.mark} {report.result}"
    yield from _scenario(report)
    for label, text in report.explanation:
        yield _wrapped(_label_column(label), text if report.whole else cut_message(text, WHAT_MAX))
    if report.example:
        for label, text in report.example.evidence:
            yield _unwrapped(label, text)


def _scenario(report: Outline) -> Iterator[str]:
    """Yield the first rule that the lab's explainer found broken, with its steps, and name the others."""
    if not report.broken_rules:
        return
    first, *others = report.broken_rules
    for label, text in scenario_fields(first):
        yield _wrapped(_label_column(label), cut_message(text, WHAT_MAX))
    yield from (f"    {line}" for line in first.steps)
    yield from (_wrapped(_label_column(label), text) for label, text in map(also_broken, others))
    yield f"\n  {CHECK_HEADING}"


def _context(report: Outline) -> Iterator[str]:
    yield from (_wrapped(_label_column(label), text) for label, text in report.commands)
    if not (example := report.example):
        return
    yield from (_fact(label, text) for label, text in example.summary if label in CONTEXT_FACTS)
    if not report.broken_rules:
        steps_need_room = not report.whole and len(example.ranking) > DEFAULT_STEP_COUNT
        yield from _replicas(example, brief=steps_need_room)
        yield from _origins(example, skipped={} if report.whole else dict(example.key_steps(1)))


def _closing_notes(report: Outline) -> Iterator[str]:
    if report.example and not report.broken_rules:
        yield from (
            _fact(label, text) for label, text in report.example.summary if label not in CONTEXT_FACTS
        )
    if report.whole:
        for verdict in report.passes:
            yield from (_wrapped("  ", line) for line in evidence_of(verdict))
    yield from _further_failures(report)
    yield from (_wrapped("  ", note) for note in report.footnotes)
    yield from (f"! {warning}" for warning in report.other_warnings)
    yield from _handler_output(report)


def _further_failures(report: Outline) -> Iterator[str]:
    """List the failures that the report does not explain.

    ``labkit check`` *collapses* a project's failures after the first to one line. ``-k`` shows one in full.
    """
    for verdict in report.further:
        option = f"  (-k {verdict.check.name})" if verdict.check.name in report.collapsed else ""
        yield f"  {MARKS[verdict.status]} {cut(listed_as(verdict), LISTED_MAX)}{option}"
        is_inconclusive = verdict.status != "failed"
        if is_inconclusive:
            yield _wrapped("    ", cut_message(verdict.what, WHAT_MAX))


def _handler_output(report: Outline) -> Iterator[str]:
    if printed := report.printed:
        yield printed.heading
        for step, lines in printed.steps:
            yield _wrapped("  ", step)
            yield from (_wrapped("    ", f"printed: {line}") for line in lines)


def _fact(label: str, text: str) -> str:
    """Format one entry of a counterexample's summary."""
    is_list = label in (FAULTS, FINAL_STATE)
    return _unwrapped(label, text) if is_list else _wrapped(_label_column(label), text)


def _unwrapped(label: str, text: str) -> str:
    """Format a list, whose items are never wrapped."""
    head = _label_column(label)
    return head + text.replace("\n", "\n" + " " * len(head))


def _replicas(example: Counterexample, *, brief: bool) -> Iterator[str]:
    """Yield the first few tables of the servers' state. `brief` leaves more lines for the steps."""
    if example.replicas is None:
        return
    if essentials := example.replicas.essentials():
        yield from (f"  {line}" for line in essentials.text(brief=brief).splitlines())


def _origins(example: Counterexample, skipped: Container[object]) -> Iterator[str]:
    """Yield the steps that set the offending values ("n2 set role = leader"), except the `skipped` ones."""
    for origin in example.replicas.origins if example.replicas else ():
        if origin.step not in skipped:
            yield _wrapped(f"    {origin.when}: ", origin.text)


def _label_column(label: str) -> str:
    return f"  {label:<{LABEL_COLUMNS}}"


def _wrapped(head: str, text: str) -> str:
    """Put `text` after `head`, with a hanging indent. Only its first line is wrapped."""
    first, *rest = text.splitlines() or [""]
    wrapped = textwrap.wrap(first, TEXT_COLUMNS - len(head), break_long_words=False) or [""]
    line_break = "\n" + " " * len(head)
    return head + line_break.join(wrapped + rest)


# -- Listing a timed run, with its key steps first -------------------------------------------------


class ListingSize(NamedTuple):
    """The number of steps to list, and of lines for the state changes of each."""

    steps: int
    state_lines: int


KEY_SIZES = (
    ListingSize(steps=5, state_lines=2),
    ListingSize(steps=4, state_lines=STATE_LINES_MAX),
    ListingSize(steps=4, state_lines=2),
    ListingSize(steps=4, state_lines=1),
    ListingSize(steps=3, state_lines=STATE_LINES_MAX),
    ListingSize(steps=3, state_lines=2),
    ListingSize(steps=3, state_lines=1),
    ListingSize(steps=2, state_lines=2),
    ListingSize(steps=2, state_lines=1),
)
"""The sizes to try for the key steps, best first. The last is used even if it does not fit."""


def first_steps(example: Counterexample, top: Sequence[str]) -> tuple[Numbered, list[str]]:
    """Return the key steps that fit below the `top` of a report, and their lines. Untimed runs have none."""
    if not example.ranking:  # a short schedule is easier to follow in one piece
        steps, lines = _key_listing(example, ListingSize(len(example.steps), STATE_LINES_MAX))
        if height(top) + len(lines) <= FIRST_LINES:
            return steps, lines
    for size in KEY_SIZES[:-1]:
        steps, lines = _key_listing(example, size)
        if height(top) + len(lines) <= FIRST_LINES:
            return steps, lines
    return _key_listing(example, KEY_SIZES[-1])


def _key_listing(example: Counterexample, size: ListingSize) -> tuple[Numbered, list[str]]:
    steps = example.key_steps(size.steps)
    if not steps:
        return steps, []
    heading = example.heading() if len(steps) == len(example.steps) else example.key_heading
    return steps, [f"  {heading}", *listing(steps, size.state_lines, focus=None)]


def other_steps(example: Counterexample, key_steps: Numbered, room: int) -> list[str]:
    """List as many of the remaining steps as fit in `room` lines, with the most relevant ones preferred."""
    above = dict(key_steps)
    if len(above) == len(example.steps):
        return []
    most = min(len(example.steps), room + len(above))  # a step takes at least one line
    for count in range(most, 0, -1):
        others = [(number, step) for number, step in example.numbered(count) if number not in above]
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
