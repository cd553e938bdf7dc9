"""Build the debugger's panel that shows the servers' states side by side, after the current step.

Once an invariant is violated, the panel highlights the offending values, such as the roles of two leaders.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain, islice

from labkit.debugger.session import Session
from labkit.debugger.timeline import Timeline
from labkit.figures.replicas import Element, elements
from labkit.runs.replica_state import protocol_tables
from labkit.state.conflicts import ConflictEvidence
from labkit.state.replicas import titled_comparison
from labkit.state.tables import Table


def replica_panel(debugger: Session) -> Element | None:
    """Return the tables that compare the servers' states, if there is anything to compare."""
    timeline = debugger.timeline
    step = debugger.step
    failure_message = timeline.violation.what if timeline.violation else ""

    def lab_tables() -> Sequence[Table]:
        """A lab may add its own tables, through the check's test of the final state (its judge)."""
        if timeline.setup is None:
            return []
        steps_so_far = islice(timeline.steps, debugger.position + 1)
        events = chain.from_iterable(earlier.events for earlier in steps_so_far)
        return protocol_tables(timeline.setup.judge, timeline.setup.system, events, failure_message)

    title = f"Replicas after step {step.number}"
    about = f"{step.node} {failure_message}"  # the tables give priority to what this text names
    tables = titled_comparison(
        title, debugger.replicas(), about, lab_tables, _evidence(timeline, debugger.position)
    )
    return elements(tables) if tables else None


def _evidence(timeline: Timeline, position: int) -> ConflictEvidence:
    """Return the values to highlight as violating the invariant. Before the violation, there are none."""
    if position < _violation_position(timeline):
        return ConflictEvidence()
    return timeline.evidence


def _violation_position(timeline: Timeline) -> int:
    """Return the index of the step from which the invariant is violated or, if unknown, of the last step."""
    if timeline.failed_at is not None:
        return timeline.failed_at
    # The violation was found after the run. If possible, date it to when its last offending value was set.
    offending_values = timeline.violation.marks if timeline.violation else ()
    are_all_in_trace = all(value.row is not None for value in offending_values)
    if offending_values and are_all_in_trace:
        return max((timeline.index(origin.step) for origin in timeline.evidence.origins), default=0)
    return len(timeline.steps) - 1
