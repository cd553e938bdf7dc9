"""Assemble the story that shows an examiner how a change to a student's program leads to a failure.

The story is a table with a row for each chosen step or group of faults::

    n1 skips the save of 'x'         the decisive step
    crash of n1                      a fault
    n1 restarts without 'x'
    n1 answers a read without 'x'    a client sees that its write is lost

This module names the outline. The kit's ``Excerpt`` adds other steps, as in a student's failure report.
"""

from collections.abc import Iterator
from itertools import chain, zip_longest

from grading.oral.changes.harm import NO_PROGRESS, Harm
from grading.oral.changes.observed_steps import observed_steps
from grading.oral.explaining.cause import DecisiveStep
from grading.oral.explaining.faults import FaultGroup, ranked_faults
from grading.oral.explaining.state_contrast import lasting_differences
from grading.oral.explaining.story_rows import TimelineRow, decisive_row, fault_row, step_row
from grading.oral.explaining.wording import SheetWording
from labkit.nodes.facts import Violation
from labkit.nodes.history import Operation
from labkit.reports.diagnosis.ranking.excerpt import Excerpt
from labkit.reports.diagnosis.ranking.excerpt_steps import format_step, format_with_notes
from labkit.reports.diagnosis.ranking.operation_paths import ends_operation
from labkit.reports.diagnosis.ranking.subjects import Subjects
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import state_changes
from labkit.reports.recording.run_step import Applied, RunStep, in_order, step_at_row
from labkit.runs.simulator.simulation import Simulation

ROWS_MAX = 25
ENTRIES_MAX = 3
"""How many of its log entries the decisive step names."""
SERVERS_LISTED_MAX = 6
"""The largest number of servers that ``describe_servers`` names."""
FINAL_VALUES_MAX = 2
"""The largest number of attributes that describe the end of a run in which a client waits forever."""


class Story:
    """The steps and faults that explain a failure.

    `cause` compares the changed program with the submitted one in the decisive step, and holds the failed
    run. `violation` is the first violation that the check saw in that run, if any.
    """

    def __init__(self, cause: DecisiveStep, violation: Violation | None) -> None:
        self._cause = cause
        self._run = run = cause.run.simulation  # None for a test of one node
        self._harm = harm = cause.run.harm
        self._wording = SheetWording(written=harm.value if harm else "")
        self._steps = observed_steps(cause.run)
        self._decisive = self._steps[cause.place]
        self._violating = step_at_row(self._steps, violation.at) if violation and violation.at else None

        # The run may continue past the step in which the failure shows.
        witness = self._end_of(harm.witness) if harm else self._violating
        self._last = in_order([witness or self._steps[-1], self._decisive])[-1]
        until_failure = self._steps[: self._last.number]
        outline = list(
            dict.fromkeys(step for step in self._outline() if step and step.number <= self._last.number)
        )

        self._excerpt = None
        others = until_failure[cause.place :]  # without a simulation, there are few steps
        failure = _as_violation(harm) if harm else violation
        if isinstance(run, Simulation) and failure:
            self._excerpt = Excerpt(run, until_failure, Subjects(run, failure), required=outline)
            others = list(filter(self._may_matter, self._excerpt.ranked))
        others = [step for step in others if step not in outline]
        faults = ranked_faults(run.trace, outline, self._end_row()) if run else []
        in_turn = filter(None, chain.from_iterable(zip_longest(faults, others)))
        self._by_relevance: list[RunStep | FaultGroup] = [*outline, *in_turn][:ROWS_MAX]

        self.violates_at_once = self._violating is self._decisive
        """Whether the decisive step itself violates the invariant."""
        self.length = len(outline) + len(faults)
        """The number of steps and faults that a complete explanation needs."""
        self.rows_min = len(outline) + len(faults[:1]) + len(others[:1])
        """The number of rows that are printed even if they need another page."""

    def _outline(self) -> Iterator[RunStep | None]:
        """Yield the decisive step, and those that an explanation of it must mention."""
        decisive = self._decisive
        yield decisive
        yield self._violating
        if self._harm:  # the replies to the wrong read, and to the write that is lost or repeated
            ends = map(self._end_of, (self._harm.witness, self._harm.write))
            yield from (end.cause for end in ends if end)
        else:
            yield self._last
        if self._cause.contrast["unsaved"]:  # a missing save shows only after a restart
            later = self._steps[decisive.number :]
            yield next((step for step in later if step.is_restart and step.node == decisive.node), None)
        yield self._first_arrival()
        if self._harm and self._harm.kind == NO_PROGRESS and self._harm.witness:
            client = self._harm.witness.client  # show what becomes of its last retry
            yield next((step for step in reversed(self._steps) if step.event.peer == client), None)

    def _may_matter(self, step: RunStep) -> bool:
        """Whether a step follows the decisive one, leads to it, or is a restart."""
        decisive = self._decisive
        return step.number > decisive.number or step in decisive.causal_chain() or step.is_restart

    def _first_arrival(self) -> RunStep | None:
        """If the decisive step handles an entry or a message again, return the step that had it first."""
        decisive = self._decisive
        if decisive.applied:
            return next((applied.earlier for applied in self._affected_entries() if applied.earlier), None)
        if decisive.event.kind != "deliver":
            return None
        earlier = self._steps[: self._cause.place]
        return next((step for step in earlier if _input(step) == _input(decisive)), None)

    def _affected_entries(self) -> list[Applied]:
        """Return a few of the decisive step's log entries in which the change takes effect."""
        applied = self._decisive.applied
        # A crash within the step can keep its last entries from being applied.
        indexes = [index for index in self._cause.entries if index < len(applied)]
        # Prefer the entries that contain the lost or repeated write.
        indexes.sort(key=lambda index: not self._wording.occurrences_in(applied[index].entry))
        return [applied[index] for index in sorted(indexes[:ENTRIES_MAX])]

    def _end_of(self, operation: Operation | None) -> RunStep | None:
        """Return the client's step in which an operation ends."""
        return next(
            (step for step in self._steps if operation and ends_operation(step, [operation.id])), None
        )

    def _end_row(self) -> int | None:
        """Return the row of the trace at which the story ends, or None if it covers the whole run."""
        return None if self._last is self._steps[-1] else self._last.row

    def rows(self) -> list[TimelineRow]:
        """Return the table's rows in chronological order. Each has a rank, 0 for the most relevant."""
        # If a restart appears both as a fault and as a step, the fault comes first.
        in_time = sorted(self._by_relevance, key=lambda item: (item.row, isinstance(item, RunStep)))
        return [self._row(item, rank=self._by_relevance.index(item)) for item in in_time]

    def _row(self, item: RunStep | FaultGroup, rank: int) -> TimelineRow:
        if isinstance(item, FaultGroup):
            return fault_row(item, rank)
        if item is self._decisive:
            return decisive_row(item, rank, self._wording, self._affected_entries(), len(self._cause.entries))
        marks = {self._steps[self._cause.first_affected_index]: "first", self._violating: "violation"}
        return step_row(item, self._formatted(item), rank, self._wording, marks.get(item, ""))

    def _formatted(self, step: RunStep) -> FormattedStep:
        if self._excerpt:
            return format_with_notes(step, self._excerpt)
        return format_step(
            step, state_changes(step.state_before, step.state_after) if step.has_changes_recorded else None
        )

    def formatted_steps(self) -> tuple[FormattedStep, ...]:
        """Return the chosen steps and the steps that sent their messages, for a diagram."""
        chosen = {step for step in self._by_relevance if isinstance(step, RunStep)}
        senders = {step.cause for step in chosen if step.cause and step.event.kind == "deliver"}
        return tuple(map(self._formatted, in_order(chosen | senders)))

    def describe_final_state(self) -> str:
        """If a client waits forever, name the wrong values that the decisive step left behind, or return "".

        A value is wrong if the submitted program has a different one after that step. The sentence calls
        the step "marked", because the table highlights it.
        """
        node = self._decisive.node
        is_stalled = self._harm is not None and self._harm.kind == NO_PROGRESS
        if not (is_stalled and self._run and self._run.is_up(node)):
            return ""
        final_state = next(step.state_after for step in reversed(self._steps) if step.node == node)
        values = lasting_differences(self._decisive.state_after, self._cause.submitted_state, final_state)
        if not values:
            return ""
        listed = " and ".join(values[:FINAL_VALUES_MAX])
        return f"At the end, {node} has {listed}, as after the marked step."

    def describe_servers(self) -> str:
        """Name the servers, or return "" if there are too many.

        The rows alone would not show that a server has no peers.
        """
        servers = self._run.system.node_ids if self._run else (self._decisive.node,)
        if len(servers) > SERVERS_LISTED_MAX:
            return ""
        return f"Servers in this run: {', '.join(servers)}."


def _input(step: RunStep) -> tuple[object, ...]:
    return step.node, step.event.peer, step.event.data


def _as_violation(harm: Harm) -> Violation:
    """Tell the excerpt which operations to follow."""
    about = tuple(filter(None, [harm.witness, harm.write]))
    return Violation(harm.kind, harm.text, about=about, safety=harm.kind != NO_PROGRESS)
