"""Build the read-only timeline of a step check, a unit test that sends events directly to nodes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Any

from labkit.debugger.stepper import attributes_of
from labkit.debugger.steps import NodeState, Numbering, split, with_logged_states
from labkit.debugger.timeline import Timeline
from labkit.nodes.facts import Violation
from labkit.nodes.handle import Handle
from labkit.nodes.history import History, Operation
from labkit.nodes.message import NodeId
from labkit.nodes.program import Program, ProgramError
from labkit.nodes.trace import HANDLERS, Trace

READ_ONLY = "This check injects the messages itself, so you cannot branch off this run."
AS_PAIRS = " Dicts are shown as (key, value) pairs."


def record_step_check(
    program: Program, trace: Trace, history: History, taken: Sequence[Any], violation: Violation | None
) -> Timeline:
    """Build the timeline of a step check's `trace`.

    `taken` contains one ``HarnessStep`` per handler call. Each ``HarnessStep`` records the event and the
    node's resulting state.
    """
    snapshots = _snapshots(program, taken)
    handlers = zip(taken, snapshots or [one.attributes for one in taken], strict=True)
    steps, numbering = with_logged_states(split(trace, {})[0], {}), Numbering()
    states: dict[NodeId, NodeState] = {}
    for step in steps:
        step.before = states.get(step.node, NodeState())
        if step.event.kind in HANDLERS:
            one, attributes = next(handlers)
            saved = {name: value for e in step.effects if e.kind == "save" for name, value in e.data.items()}
            step.after = step.after._replace(attributes=attributes, storage={**one.storage, **saved})
            step.number = numbering.count(one.step.kind != "start" or one.step.data != ())
        else:
            step.after, step.number = step.before._replace(status="down", timers={}), numbering.count(False)
        states[step.node] = step.after
    note = READ_ONLY + AS_PAIRS * (snapshots is None)
    return Timeline(trace.nodes, steps, history, None, violation, None, note)


def _snapshots(program: Program, taken: Sequence[Any]) -> list[dict[str, Any]] | None:
    """Re-execute the steps to capture node attributes with their original types.

    Return None if the steps cannot be re-executed, or if the attributes differ from the recorded values.
    """
    handles: dict[NodeId, Handle] = {}
    invoked: Counter[NodeId] = Counter()
    latest: dict[NodeId, Any] = {}
    found = []
    for one in taken:
        step, id = one.step, one.step.node
        if step.kind == "start":
            try:
                handles[id] = program.handle(one.role, id, one.peers, one.system, "by hand")
            except ProgramError:  # the check ran a wrapper around the program, which is not available here
                return None
            invoked[id] *= one.incarnation > 1
            handles[id].start(dict(one.storage), one.incarnation, one.now_us)
        elif id not in handles:  # a long test case records only its last steps, so the boot is missing
            return None
        elif step.kind == "deliver":
            handles[id].deliver(step.source, step.data, one.now_us)
        elif step.kind == "timer":
            handles[id].fire(step.data, one.now_us)
        else:
            handles[id].invoke(Operation(invoked[id], id, id, *step.data), one.now_us)
            invoked[id] += 1
        if handles[id].attributes() != one.attributes:
            return None
        latest[id] = attributes_of(handles[id], latest.get(id))
        found.append(latest[id])
    return found
