"""Build the read-only timeline of a step check, a unit test that sends events directly to nodes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from labkit.debugger.steps import NodeState, Numbering, split, with_logged_states
from labkit.debugger.timeline import Timeline
from labkit.nodes.facts import Violation
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.trace import HANDLERS, Trace

READ_ONLY = "This check injects the messages itself, so you cannot branch off this run."


def record_step_check(
    trace: Trace, history: History, taken: Sequence[Any], violation: Violation | None
) -> Timeline:
    """Build the timeline of a step check's `trace`.

    `taken` contains one ``HarnessStep`` per handler call. Each ``HarnessStep`` records the event and the
    node's resulting state. The class belongs to ``labkit.judging``, which this package may not import.
    """
    steps, _ = split(trace, details={})
    steps = with_logged_states(steps, known={})

    handler_calls = iter(taken)
    numbering = Numbering()
    states: dict[NodeId, NodeState] = {}
    for step in steps:
        step.before = states.get(step.node, NodeState())
        if step.event.kind in HANDLERS:
            call = next(handler_calls)
            attributes, display = call.state
            step.after = step.after._replace(
                attributes=attributes, storage=call.storage_after, display=display
            )
            # The data of a "start" is the initial storage: () if that is empty, and None for a restart.
            is_boot_from_scratch = call.step.kind == "start" and call.step.data == ()
            step.number = numbering.count(is_numbered=not is_boot_from_scratch)
        else:  # a crash
            step.after = step.before._replace(status="down", timers={})
            step.number = numbering.count(is_numbered=False)
        states[step.node] = step.after
    return Timeline(trace.nodes, steps, history, violation=violation, note=READ_ONLY)
