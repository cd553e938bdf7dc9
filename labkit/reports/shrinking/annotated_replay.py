"""Replay the steps of a shrunk counterexample, and describe each of them for the failure report.

A description lists the changes to the node's state and the handler's effects.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice
from typing import NamedTuple

from labkit.nodes.capture.printing import printed_by
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.trace import Event
from labkit.reports.effect_lines import Describer, effect_lines, skipped_note
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import state_changes
from labkit.reports.recording.linking import linked_steps
from labkit.reports.recording.recorder import RecordingProgram
from labkit.reports.recording.run_step import RunStep
from labkit.reports.shrinking.replica_state import FailingStep, final_comparison
from labkit.runs.crashes import before_crash
from labkit.runs.schedules.experiment import Experiment
from labkit.support.state.conflicts import Moment
from labkit.support.state.declaration import Snapshot
from labkit.support.state.state_change import StateChange
from labkit.support.state.tables import Comparison
from labkit.support.state.values import MISSING


class AnnotatedReplay(NamedTuple):
    """The described steps of a replay, its violation, and the replicas side by side after its last step."""

    steps: list[FormattedStep]
    violation: Violation | None
    replicas: Comparison | None


def annotated_replay(experiment: Experiment, schedule: Sequence[ScheduleStep]) -> AnnotatedReplay:
    """Replay `schedule`, and annotate each step with its state changes, messages and output."""
    program = experiment.program
    recorder = RecordingProgram(
        LocalProgram.of(program) if isinstance(program, type) else program, with_states=True
    )
    world, taken, violation = replace(experiment, program=recorder).replay(schedule)
    calls = _with_storage(linked_steps(world.trace, recorder.steps))

    states = {boot.node: boot.state_after for boot in islice(calls, len(world.trace.nodes))}
    # Every state in order, so that the report can look up where conflicting values came from.
    history = [Moment(step=0, row=0, node=node, state=state) for node, state in states.items()]
    steps = []
    failing_step = None
    for number, step in enumerate(taken, start=1):
        call = next(calls)
        last = next(calls) if call.crashes else call  # without a clock, a crash includes the restart
        leaders_before = _leaders(states)
        states[step.node] = last.state_after
        formatted = _formatted_step(step, call, last, is_client=step.node in world.system.client_ids)
        steps.append(replace(formatted, leaders_before=leaders_before, leaders_after=_leaders(states)))
        history.append(Moment(number, call.row, step.node, last.state_after))
        failing_step = FailingStep(step, call.state_before)

    replicas = final_comparison(world, experiment.judge, violation, states, history, failing_step)
    return AnnotatedReplay(steps, violation, replicas)


def _with_storage(calls: Iterable[RunStep]) -> Iterator[RunStep]:
    for call in calls:
        if call.previous:
            call.storage_before = call.previous.storage_after
        yield call


def _leaders(states: Mapping[str, Snapshot]) -> tuple[str, ...]:
    return tuple(member_id for member_id, state in states.items() if state.display.leads)


def _formatted_step(step: ScheduleStep, call: RunStep, last: RunStep, *, is_client: bool) -> FormattedStep:
    """Describe a step, which is a `call` of a handler. If that crashed, `last` is the restart."""
    effects = call.effects
    output = call.requested_effects
    if call.crash_after_effects is not None:
        effects = [*effects, Event(None, "crash", step.node), *last.effects]
        output = before_crash(output, call.crash_after_effects) + last.requested_effects

    # If the node stores the message that it `received`, the change does not spell that message out again.
    before, after = call.state_before, last.state_after
    if is_client:
        changes = state_changes(before, after, is_hidden=_is_bookkeeping, received=step.message)
    else:
        changes = state_changes(before, after, received=step.message)

    lines = effect_lines(effects, Describer(call.storage_before, after.attributes))
    formatted = FormattedStep.of(step, lines, changes, call.message_id)
    return replace(formatted, note=skipped_note(call.effects_lost_in_crash), printed=printed_by(output))


def _is_bookkeeping(change: StateChange) -> bool:
    """Whether a change to a client's state clears a field or sets an int, which is taken for a counter."""
    return type(change.new) is int or change.new is None or change.new is MISSING
