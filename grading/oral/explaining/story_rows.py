"""Put one event of a failed run into words, as a row of the table on an examiner's sheet.

Each row is a step or a group of faults::

    step  time  event                           results               mark
    40    210   n1 receives Put('x') from c1                          decisive
          250   crash of n1; restart of n1                            fault
    90    400   n1 receives Get('x') from c2    sends c2 Value(None)

A step's results have the words of a student's failure report.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import TypedDict

from grading.oral.changes.announcements import RECEIVED_MAX
from grading.oral.explaining.faults import FaultGroup, fault_text
from grading.oral.explaining.wording import SheetWording
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import as_words
from labkit.reports.recording.run_step import Applied, RunStep
from labkit.reports.recording.step_notes import timing_notes
from labkit.reports.step_listing import brief_texts

CHANGES_MAX = 2
"""A row lists this many of a step's changes, and counts the others."""


class TimelineRow(TypedDict):
    """One row of the table: a step, or simultaneous faults."""

    step: str
    """The step's number, or "" for faults."""
    time: str
    """In milliseconds, or "" if the test has no clock."""
    event: str
    results: list[str]
    mark: str
    """One of "decisive", "violation", "first" (the change first takes effect), "fault" and ""."""
    rank: int
    """0 for the most relevant row. If space is short, the rows with the highest rank are left out."""


def fault_row(faults: FaultGroup, rank: int) -> TimelineRow:
    """Describe simultaneous faults."""
    time = _milliseconds(faults.events[0].time_us)
    return TimelineRow(
        step="", time=time, event=fault_text(faults.events), results=[], mark="fault", rank=rank
    )


def step_row(
    step: RunStep, formatted: FormattedStep, rank: int, wording: SheetWording, mark: str
) -> TimelineRow:
    """Describe any step but the decisive one. Changes that show the lost or repeated write come first."""
    changes = sorted(formatted.changes, key=lambda change: not wording.occurrences_in_text(as_words(change)))
    event, results = brief_texts(replace(formatted, changes=tuple(changes), at_ms=None), CHANGES_MAX)
    time = _milliseconds(step.event.time_us)
    return TimelineRow(step=str(step.number), time=time, event=event, results=results, mark=mark, rank=rank)


def decisive_row(
    step: RunStep, rank: int, wording: SheetWording, entries: list[Applied], affected_count: int
) -> TimelineRow:
    """Describe the decisive step. It has no results, because the sheet compares both programs there.

    On a given log, the changed code ran for `affected_count` entries, of which the row names `entries`.
    """
    event = _decisive_input(step, replace(wording, limit=RECEIVED_MAX), entries, affected_count)
    if notes := "; ".join(timing_notes(replace(step, applied=entries))):
        event += f" [{notes}]"
    time = _milliseconds(step.event.time_us)
    return TimelineRow(step=str(step.number), time=time, event=event, results=[], mark="decisive", rank=rank)


def _decisive_input(
    step: RunStep, wording: SheetWording, entries: Sequence[Applied], affected_count: int
) -> str:
    """Describe the input that the changed code received, in one of three forms::

    a message            n1 receives Put('x') from c1
    a single entry       n1 applies A
    some of several      n1 applies 9 log entries; the changed code runs for A, then D
    """
    if not entries:
        return wording.input(step.event)
    applies_single_entry = len(step.applied) == 1
    if applies_single_entry and not step.is_restart:
        return wording.input(step.visible_event)

    names = ", then ".join(wording.message(applied.entry) for applied in entries)
    if omitted := affected_count - len(entries):
        names += f" (and {omitted} more)"
    return f"{wording.input(step.visible_event)}; the changed code runs for {names}"


def _milliseconds(time_us: int | None) -> str:
    return "" if time_us is None else f"{time_us // 1000:,}"
