"""Build the debugger's steps from a trace alone.

``split`` groups and numbers the events. ``with_logged_states`` then adds as much of each node's state as the
events reveal: a "save" shows its storage, for example, but no event shows its attributes.
"""

from collections import deque
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from labkit.debugger.numbering import Numbering
from labkit.debugger.steps import NodeState, Step
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import LinkEnds, NetworkChange
from labkit.nodes.trace import Event, Trace
from labkit.reports.steps import steps_in

_STATUS_AFTER = {"start": "up", "resume": "up", "pause": "paused", "crash": "down"}


def split(trace: Trace, fault_details: Mapping[int, Any]) -> tuple[list[Step], list[int]]:
    """Split `trace` into steps without node states. Also return the step index of each trace event.

    `fault_details` has the ``Step.detail`` of each fault, by row. For a crash, that is the disk damage.
    For a network change ("net"), it is the tuple (cut links, clock settings). Unrecorded details are None.
    """
    steps: list[Step] = []
    step_of_row = [0] * len(trace)
    numbering = Numbering()
    for index, grouped in enumerate(steps_in(trace)):
        step = Step(
            number=0,
            event=grouped.event,
            effects=grouped.effects,
            detail=fault_details.get(grouped.row),
            row=grouped.row,
        )
        step.number = numbering.next(step)
        steps.append(step)
        for row in grouped.rows:
            step_of_row[row] = index
    _add_cuts(steps, trace.unlogged_heals)
    return steps, step_of_row


def _add_cuts(steps: list[Step], unlogged_heals: Mapping[int, list[Event]]) -> None:
    """Set ``Step.cuts`` wherever the set of cut links may have changed.

    A direct call of ``network.heal`` logs no event, so it has no step. `unlogged_heals` has those calls by
    row, and each one shows in the step that follows it.
    """
    heal_rows = deque(sorted(unlogged_heals))
    cuts: frozenset[LinkEnds] = frozenset()
    for step in steps:
        while heal_rows and heal_rows[0] <= step.row:
            for heal_event in unlogged_heals[heal_rows.popleft()]:
                cuts = _still_cut(cuts, heal=heal_event.data)
                step.cuts = cuts
        if step.event.kind == "net" and isinstance(step.detail, tuple):
            cuts, _clocks = step.detail
            step.cuts = cuts


def _still_cut(cuts: frozenset[LinkEnds], heal: NetworkChange) -> frozenset[LinkEnds]:
    """Return the `cuts` that `heal` does not repair."""
    # ``NetworkChange.after`` knows which links a heal covers, so express all the cuts as one change.
    remaining = NetworkChange(text="", action="cut", links=cuts).after(heal)
    return frozenset() if remaining is None else remaining.links


def with_logged_states(steps: list[Step], initial_states: Mapping[NodeId, NodeState]) -> list[Step]:
    """Return `steps` with the node states that can be derived from events: status, storage and timers."""
    states = dict(initial_states)
    new_steps = []
    for step in steps:
        before = states.get(step.node, NodeState())
        after = _logged_state_after(step, before)
        states[step.node] = after
        new_steps.append(replace(step, before=before, after=after))
    return new_steps


def _logged_state_after(step: Step, before: NodeState) -> NodeState:
    status = before.status
    storage = before.storage
    timers = dict(before.timers)
    for event in step.events:
        status = _STATUS_AFTER.get(event.kind, status)
        if event.kind == "save":
            storage = {**storage, **event.data}
        elif event.kind == "set_timer":
            timer_name = event.data[0]
            timers[timer_name] = None  # its due time, which the event does not reveal
        elif event.kind in ("timer", "cancel_timer"):
            timers.pop(event.data, None)
        elif event.kind in ("crash", "start"):
            timers = {}
    return NodeState(status, attributes=None, storage=storage, timers=timers)
