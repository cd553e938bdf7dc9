"""Build the debugger's read-only timeline of a *step check*, a unit test that calls handlers directly."""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import replace

from labkit.debugger.numbering import Numbering
from labkit.debugger.steps import NodeState, Step
from labkit.debugger.timeline import Timeline
from labkit.debugger.trace_steps import split, with_logged_states
from labkit.nodes.facts import Violation
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.trace import HANDLERS, Trace
from labkit.reports.recording.run_step import RunStep

READ_ONLY = "This check injects the messages itself, so you cannot branch off this run."


def record_step_check(
    trace: Trace, history: History, taken: Sequence[RunStep], violation: Violation | None
) -> Timeline:
    """Build the timeline of a step check's `trace`. `taken` has its handler calls, in order."""
    bare_steps, _ = split(trace, fault_details={})
    logged_steps = with_logged_states(bare_steps, initial_states={})
    steps = list(_with_recorded_states(logged_steps, taken))
    return Timeline(trace.nodes, steps, history, violation=violation, note=READ_ONLY)


def _with_recorded_states(steps: Sequence[Step], calls: Sequence[RunStep]) -> Iterator[Step]:
    """Add the attributes, which a trace lacks, and number the steps as the check's report does."""
    remaining_calls = deque(calls)
    numbering = Numbering()
    states: dict[NodeId, NodeState] = {}
    for step in steps:
        before = states.get(step.node, NodeState())
        if step.event.kind in HANDLERS:
            call = remaining_calls.popleft()
            attributes, display = call.state_after
            after = step.after._replace(attributes=attributes, storage=call.storage_after, display=display)
            is_numbered = not call.is_blank_boot
        else:  # a crash
            after = before._replace(status="down", timers={})
            is_numbered = False
        states[step.node] = after
        yield replace(step, number=numbering.count(is_numbered), before=before, after=after)
