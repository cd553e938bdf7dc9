"""Replay the steps of a shrunk counterexample, and describe each of them for the failure report.

A *step* is one delivery, timeout, client invocation or restart. Its description lists the changes to the
node's state and the handler's *effects*, such as sends and saves. A *row* is an index in the run's trace.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import chain
from typing import Any, NamedTuple

from labkit.nodes.counterexample import FormattedStep, ScheduleStep
from labkit.nodes.effect_lines import Describer, effect_lines, skipped_effects, skipped_note
from labkit.nodes.facts import Violation
from labkit.nodes.formatting import state_changes
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.printing import bounded
from labkit.nodes.steps import steps_in
from labkit.runs.explorer import Experiment
from labkit.runs.replica_state import final_comparison
from labkit.runs.world import World
from labkit.state.conflicts import Moment
from labkit.state.declaration import Snapshot
from labkit.state.diff import StateChange
from labkit.state.tables import Comparison
from labkit.state.values import MISSING


class AnnotatedReplay(NamedTuple):
    """The described steps of a replay, its violation, and the replicas side by side after its last step."""

    steps: list[FormattedStep]
    violation: Violation | None
    replicas: Comparison | None


def annotated_replay(experiment: Experiment, schedule: Sequence[ScheduleStep]) -> AnnotatedReplay:
    """Replay `schedule`, and annotate each step with its state changes, messages and output."""
    world = experiment.world()
    states = {node: _state(world, node, Snapshot()) for node in world.trace.nodes}
    # The history of all states, in which the report looks up where conflicting values came from.
    moments = [Moment(step=0, row=0, node=node, state=state) for node, state in states.items()]
    formatted: list[FormattedStep] = []
    last = None  # the latest step, and its node's state before it

    for step in schedule:
        if world.violation:
            break
        before = states[step.node]
        leaders = _leaders(states)
        first_row = len(world.trace)
        storage_before = world.storage(step.node)

        taken = world.perform(step)
        if not taken:
            continue

        after = _state(world, step.node, before)
        states[step.node] = after
        described = _formatted_step(world, taken, first_row, storage_before, before, after)
        formatted.append(replace(described, leaders_before=leaders, leaders_after=_leaders(states)))
        moments.append(Moment(step=len(formatted), row=first_row, node=step.node, state=after))
        last = (taken, before)

    violation = experiment.verdict(world)
    replicas = final_comparison(world, experiment.judge, violation, states, moments, last)
    world.close()
    return AnnotatedReplay(formatted, violation, replicas)


def _state(world: World, member_id: str, previous: Snapshot) -> Snapshot:
    """Return the current state of a node or client, or its `previous` state if it is down."""
    return snapshot_of(world.handle(member_id), previous) if world.is_up(member_id) else previous


def _leaders(states: Mapping[str, Snapshot]) -> tuple[str, ...]:
    return tuple(member_id for member_id, state in states.items() if state.display.leads)


def _formatted_step(
    world: World,
    step: ScheduleStep,
    first_row: int,
    storage_before: Mapping[str, Any],
    before: Snapshot,
    after: Snapshot,
) -> FormattedStep:
    """Describe the step that begins at `first_row`. After a crash in the handler, it includes the restart."""
    step_trace = world.trace.last(len(world.trace) - first_row)
    handler_calls = [call for call in steps_in(step_trace) if call.runs_handler]
    events = chain.from_iterable(call.effects for call in handler_calls)
    effects = [event for event in events if event.kind != "drop"]

    if step.node in world.system.client_ids:
        changes = state_changes(before, after, is_hidden=_is_bookkeeping, received=step.message)
    else:
        changes = state_changes(before, after, received=step.message)

    lines = effect_lines(effects, Describer(storage_before, after.attributes))
    message_id = handler_calls[0].event.id if step.kind == "deliver" else 0
    printed = bounded(effect.data for effect in effects if effect.kind == "print")
    lost_in_crash = skipped_effects(intended=world.interrupted, cut=handler_calls[0].cut, node=step.node)
    note = skipped_note(lost_in_crash)
    return replace(FormattedStep.of(step, lines, changes, message_id), note=note, printed=printed)


def _is_bookkeeping(change: StateChange) -> bool:
    """Whether a change to a client's state only updates a counter or clears a field."""
    return type(change.new) is int or change.new is None or change.new is MISSING
