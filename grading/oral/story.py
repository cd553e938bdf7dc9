"""Build the table of events (the *story*) that shows an examiner how a code change leads to a failure.

Each row is a step (one handler call) or a group of faults::

    step  time  event                           results               mark
    40    210   n1 receives Put('x') from c1                          decisive
          250   crash of n1; restart of n1                            fault
    90    400   n1 receives Get('x') from c2    sends c2 Value(None)

The *decisive* step is the one in which the change causes the failure. ``timeline`` locates such steps,
``relevance`` chooses the events, and this module puts them into words.

In a project that builds on a replicated log, a step may apply log *entries* instead of handling a message.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TypedDict

from grading.oral.cause import DecisiveStep
from grading.oral.faults import FaultGroup, fault_text
from grading.oral.relevance import EventRanking, StepOrFaults
from grading.oral.results import has_states, results_of
from grading.oral.state_contrast import lasting_differences
from grading.oral.switch import RECEIVED_MAX
from grading.oral.timeline import FailureTimeline
from labkit.diagnosis.excerpt_steps import format_step, timing_notes
from labkit.diagnosis.run_step import RunStep
from labkit.nodes.counterexample import FormattedStep
from labkit.nodes.facts import Violation
from labkit.nodes.formatting import state_changes

ROWS_MAX = 25
SERVERS_LISTED_MAX = 6
"""The largest number of servers that an answer lists."""
FINAL_VALUES_MAX = 2
"""The largest number of attributes that describe the end of a run in which a client waits forever."""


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


class Story:
    """The events that explain a failure. `violation` is the first one that the check saw in the same run."""

    def __init__(self, cause: DecisiveStep, violation: Violation | None) -> None:
        timeline = FailureTimeline(cause, violation)
        self._timeline = timeline
        self._ranking = EventRanking(timeline)
        self._chosen = self._ranking.ranked(ROWS_MAX)

        self.violates_at_once = timeline.invariant_violation is timeline.decisive
        """Whether the decisive step itself violates the invariant."""
        self.length = len(set(timeline.outline)) + len(self._ranking.faults)
        """The number of steps and faults that a complete explanation needs."""
        self.rows_min = self._ranking.essential_count()
        """The number of rows that are printed even if they need another page."""

    def rows(self) -> list[TimelineRow]:
        """Return the most relevant events, in the order of the run."""
        rows = {_position(item): self._row(item, rank) for rank, item in enumerate(self._chosen)}
        return [rows[position] for position in sorted(rows)]

    def formatted_steps(self) -> tuple[FormattedStep, ...]:
        """Return the chosen steps and the steps that sent their messages, for a diagram."""
        chosen = {item for item in self._chosen if isinstance(item, RunStep)}
        senders = {step.cause for step in chosen if step.cause and step.event.kind == "deliver"}
        steps = sorted(chosen | senders, key=lambda step: step.number)
        return tuple(_formatted(step) for step in steps)

    def final_state(self) -> str:
        """If a client waits forever, describe the values from the decisive step that last to the end."""
        timeline = self._timeline
        node = timeline.decisive.node
        if not (timeline.is_stalled and timeline.simulation and timeline.simulation.is_up(node)):
            return ""
        final = next(step.state_after for step in reversed(timeline.steps) if step.node == node)
        values = lasting_differences(timeline.cause.submitted_state, timeline.decisive.state_after, final)
        if not values:
            return ""
        listed = " and ".join(values[:FINAL_VALUES_MAX])
        return f"At the end, {node} has {listed}, as after the marked step."

    def cluster(self) -> str:
        """Name the servers of a small system. The rows alone do not show that a server has no peers."""
        servers = self._timeline.servers
        if len(servers) > SERVERS_LISTED_MAX:
            return ""
        return f"Servers in this run: {', '.join(servers)}."

    def _row(self, item: StepOrFaults, rank: int) -> TimelineRow:
        if isinstance(item, FaultGroup):
            time = _milliseconds(item.events[0].time_us)
            return TimelineRow(
                step="", time=time, event=fault_text(item.events), results=[], mark="fault", rank=rank
            )
        return TimelineRow(
            step=str(item.number),
            time=_milliseconds(item.event.time_us),
            event=self._describe_input(item) + self._timing_note(item),
            results=self._results(item),
            mark=self._mark(item),
            rank=rank,
        )

    def _mark(self, step: RunStep) -> str:
        if step is self._timeline.decisive:
            return "decisive"
        if step is self._timeline.invariant_violation:
            return "violation"
        if step is self._timeline.first_affected:
            return "first"
        return ""

    def _describe_input(self, step: RunStep) -> str:
        """Describe the event that a step handles."""
        timeline = self._timeline
        if step is timeline.decisive:
            return self._decisive_input()
        if step.is_restart and step not in timeline.outline:  # a row of faults has the restart itself
            return f"{step.node} runs on_start after its restart"
        return timeline.wording.input(step.visible_event, timeline.background)

    def _decisive_input(self) -> str:
        """Name the message that the changed code received or, on a replicated log, the entries."""
        timeline = self._timeline
        step = timeline.decisive
        wording = replace(timeline.wording, limit=RECEIVED_MAX)
        entries = timeline.entries_of(step)
        if not entries:
            return wording.input(step.event)
        applies_single_entry = len(step.applied) == 1
        if applies_single_entry and not step.is_restart:
            return wording.input(step.visible_event)

        names = ", then ".join(wording.message(applied.entry) for applied in entries)
        omitted = len(timeline.cause.entries) - len(entries)
        if omitted:
            names += f" (and {omitted} more)"
        return f"{wording.input(step.visible_event)}; the changed code runs for {names}"

    def _timing_note(self, step: RunStep) -> str:
        """Note a duplicate or late input only where it does harm. Elsewhere it suggests a wrong cause."""
        timeline = self._timeline
        moves_write_later = step in self._ranking.losses_and_gains and step.number > timeline.decisive.number
        does_harm = step in (timeline.decisive, timeline.invariant_violation) or moves_write_later
        if not does_harm:
            return ""

        entries = timeline.entries_of(step)
        if step is not timeline.decisive and len(entries) > 1:
            entries = [applied for applied in entries if timeline.wording.occurrences_in(applied.entry)]
        notes = "; ".join(timing_notes(replace(step, applied=entries)))
        return f" [{notes}]" if notes else ""

    def _results(self, step: RunStep) -> list[str]:
        """Describe a step's results. Prefer the replies to the affected clients, and the affected value."""
        timeline = self._timeline
        if step is timeline.decisive:  # the sheet compares both versions of the code there instead
            return []
        operations = (timeline.harm.write, timeline.harm.witness) if timeline.harm else ()
        clients = {operation.client for operation in operations if operation}
        attributes = [*timeline.cause.contrast["attributes"], *timeline.unsaved]
        entries = [applied.entry for applied in timeline.entries_of(timeline.decisive)]
        return results_of(step, clients, attributes, timeline.wording.written, entries)


def _position(item: StepOrFaults) -> tuple[int, bool]:
    """Return a key for the order of the trace. A restart is both a fault and a step, in that order."""
    return item.row, isinstance(item, RunStep)


def _milliseconds(time_us: int | None) -> str:
    return "" if time_us is None else f"{time_us // 1000:,}"


def _formatted(step: RunStep) -> FormattedStep:
    state = state_changes(step.state_before, step.state_after) if has_states(step) else None
    return format_step(step, state)
