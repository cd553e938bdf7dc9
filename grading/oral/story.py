"""Assemble the *story* that shows an examiner how a change to a student's program leads to a failure.

The story is a table with a row for each chosen *step* (handler call) or group of faults::

    n1 skips the save of 'x'         the *decisive* step, which causes the failure
    crash of n1                      a fault
    n1 restarts without 'x'
    n1 answers a read without 'x'    a client sees that its write is lost

A ``FailureTimeline`` locates such steps. An ``EventRanking`` chooses the rows, starting with the *outline*:
the steps that are always shown.
"""

from __future__ import annotations

from grading.oral.cause import DecisiveStep
from grading.oral.faults import FaultGroup
from grading.oral.observed_steps import has_states
from grading.oral.relevance import EventRanking, StepOrFaults
from grading.oral.state_contrast import lasting_differences
from grading.oral.story_rows import TimelineRow, decisive_row, fault_row, step_row
from grading.oral.timeline import FailureTimeline
from labkit.diagnosis.excerpt_steps import format_step
from labkit.diagnosis.run_step import RunStep
from labkit.nodes.counterexample import FormattedStep
from labkit.nodes.facts import Violation
from labkit.nodes.formatting import state_changes

ROWS_MAX = 25
SERVERS_LISTED_MAX = 6
"""The largest number of servers that ``describe_servers`` names."""
FINAL_VALUES_MAX = 2
"""The largest number of attributes that describe the end of a run in which a client waits forever."""


class Story:
    """The events that explain a failure. `violation` is the first one that the check saw in the same run."""

    def __init__(self, cause: DecisiveStep, violation: Violation | None) -> None:
        timeline = FailureTimeline(cause, violation)
        self._cause = cause
        self._timeline = timeline
        self._ranking = EventRanking(timeline)
        self._chosen = self._ranking.ranked(ROWS_MAX)

        self.violates_at_once = timeline.invariant_violation is timeline.decisive
        """Whether the decisive step itself violates the invariant."""
        self.length = len(set(self._ranking.outline)) + len(self._ranking.faults)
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

    def describe_final_state(self) -> str:
        """If a client waits forever, describe the values from the decisive step that last to the end."""
        timeline = self._timeline
        node = timeline.decisive.node
        if not (timeline.is_stalled and timeline.simulation and timeline.simulation.is_up(node)):
            return ""
        final = next(step.state_after for step in reversed(timeline.steps) if step.node == node)
        values = lasting_differences(timeline.decisive.state_after, self._cause.submitted_state, final)
        if not values:
            return ""
        listed = " and ".join(values[:FINAL_VALUES_MAX])
        return f"At the end, {node} has {listed}, as after the marked step."

    def describe_servers(self) -> str:
        """Name the servers of a small system. The rows alone do not show that a server has no peers."""
        servers = self._timeline.servers
        if len(servers) > SERVERS_LISTED_MAX:
            return ""
        return f"Servers in this run: {', '.join(servers)}."

    def _row(self, item: StepOrFaults, rank: int) -> TimelineRow:
        if isinstance(item, FaultGroup):
            return fault_row(item, rank)
        if item is self._timeline.decisive:
            affected_log_entries = self._cause.entries  # empty unless the program runs on a replicated log
            return decisive_row(self._timeline, rank, affected_entry_count=len(affected_log_entries))
        # The ranking lists a restart among the faults too, unless the outline already shows it.
        has_fault_row = item.is_restart and item not in self._ranking.outline
        # A note on a late or duplicate input would suggest a wrong cause where that input is harmless.
        return step_row(
            self._timeline, item, rank, has_fault_row=has_fault_row, shows_timing=self._does_harm(item)
        )

    def _does_harm(self, step: RunStep) -> bool:
        """Whether a step violates the invariant, or helps to lose or repeat a client's write.

        The latter means that a server's state loses or gains the written value after the decisive step.
        """
        if step is self._timeline.invariant_violation:
            return True
        return step in self._ranking.losses_and_gains and step.number > self._timeline.decisive.number


def _position(item: StepOrFaults) -> tuple[int, bool]:
    """Return a key for the order of the trace. A restart is both a fault and a step, in that order."""
    trace_index = item.row
    return trace_index, isinstance(item, RunStep)


def _formatted(step: RunStep) -> FormattedStep:
    state = state_changes(step.state_before, step.state_after) if has_states(step) else None
    return format_step(step, state)
