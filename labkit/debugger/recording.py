"""Deterministic replay for the debugger. A finished run is executed again for three purposes:

- ``record`` captures the node's state after each *step* (an event with its effects), which a trace lacks.
- ``stepper_at`` recreates the live nodes at one step, so that the user can continue differently from there.
- ``rerun`` gives the same events to edited code, and finds the first step that behaves differently.

A ``Timeline`` holds the steps, and a ``Stepper`` executes them from a ``Setup``: the program and its
settings. A *judge* is a check's test of the final state.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from statistics import median_low
from typing import Any, NamedTuple

from labkit.debugger.run_setup import ScheduledCall, Setup
from labkit.debugger.stepper import Stepper
from labkit.debugger.steps import (
    DebuggerError,
    Step,
    split,
    with_logged_states,
)
from labkit.debugger.timeline import Timeline, numbered_sends
from labkit.nodes.facts import Violation
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.trace import Trace
from labkit.runs.explorer import Judge
from labkit.runs.runtime import Ends, Runtime
from labkit.state.text import UNLIMITED, text
from labkit.state.values import LastChange, is_same

READ_ONLY = "This trace is read-only. It records messages, storage and output, but not the nodes' attributes."
NOT_REPEATABLE = (
    "Step {} behaves differently when it is executed again. Either the code has changed since the run, "
    "or a handler uses something other than its node's own state, such as a global variable or the "
    "random module."
)


def record(source: Any, judge: Judge | None = None, violation: Violation | None = None) -> Timeline:
    """Build the timeline of a run. It is read-only if `source` is a bare trace or a real cluster."""
    trace = source if isinstance(source, Trace) else getattr(source, "trace", None)
    if not isinstance(trace, Trace):
        raise TypeError(
            f'cannot debug a {type(source).__name__}; pass an exercise such as "9.1", a simulated run, '
            "a cluster or a trace"
        )
    with without_collection():
        steps, step_index_by_event = split(trace, getattr(source, "fault_details", {}))
        history = getattr(source, "history", None) or History()

        run_violation = getattr(source, "violation", None)
        failed_at = None
        if run_violation and step_index_by_event:
            last_event = len(step_index_by_event) - 1
            failed_at = step_index_by_event[min(run_violation.at, last_event)]

        setup = None
        if isinstance(source, Runtime):
            setup = _setup_of(source, steps, judge)
            steps, note = _add_states(source, setup, steps)
            if note:  # the run is not reproducible, so nobody can branch off it
                setup = None
        else:
            steps = with_logged_states(steps, known={})
            note = READ_ONLY
        return Timeline(trace.nodes, steps, history, setup, run_violation or violation, failed_at, note)


def _setup_of(run: Runtime, steps: list[Step], judge: Judge | None) -> Setup:
    return Setup(
        run.program,
        run.system,
        run.seed,
        run.derive,
        judge,
        is_timed=run.now_us is not None,
        delays_us=_median_delays_us(steps),
        calls=_scheduled_calls(run, steps),
    )


def _median_delays_us(steps: list[Step]) -> dict[Ends, int]:
    """Return the median latency of each link on which a message arrived."""
    sends = numbered_sends(steps)
    delays_us: dict[Ends, list[int]] = {}
    for step in steps:
        event = step.event
        if event.kind == "deliver" and event.time_us is not None:
            link = (event.peer or "", event.node)
            sent_us = sends[event.id].time_us or 0
            delays_us.setdefault(link, []).append(event.time_us - sent_us)
    return {link: median_low(delays) for link, delays in delays_us.items()}


def _scheduled_calls(run: Runtime, steps: list[Step]) -> dict[NodeId, tuple[ScheduledCall, ...]]:
    """Return the operations that each client invoked and, if it followed its workload, the remaining ones."""
    schedules: dict[NodeId, list[ScheduledCall]] = {node: [] for node, _ in run.system.members}
    for step in steps:
        if step.event.kind == "invoke":
            schedules[step.node].append(ScheduledCall(step.event.data, step.event.time_us or 0))

    for node, schedule in schedules.items():
        workload = run.system.calls(node)
        invoked = tuple(scheduled.call for scheduled in schedule)
        if invoked == workload[: len(invoked)]:
            schedule.extend(ScheduledCall(call, earliest_us=0) for call in workload[len(invoked) :])
    return {node: tuple(schedule) for node, schedule in schedules.items()}


def _add_states(run: Runtime, setup: Setup, steps: list[Step]) -> tuple[list[Step], str]:
    """Re-execute the steps to capture node states. Return the steps and a note for the user.

    The note says why the run is not reproducible, and is empty if it is reproducible.
    """
    stepper = Stepper(setup)
    sends = numbered_sends(steps)
    for index, step in enumerate(steps):
        states_before = dict(stepper.states)
        replayed = stepper.replay(step, sends)
        if replayed is None or _outputs(replayed) != _outputs(step):
            note = f"{NOT_REPEATABLE.format(step.number)} From there on, attributes are unknown."
            return steps[:index] + with_logged_states(steps[index:], states_before), note
        step.before = replayed.before
        step.after = replayed.after
        if not step.printed:
            step.effects += [event for event in replayed.effects if event.kind == "print"]

    for node, state in stepper.states.items():
        if not run.is_up(node):
            continue
        original = dict(snapshot_of(run.handle(node)).attributes)
        if not _is_same_state(original, _without_class_changes(state.snapshot.attributes)):
            return steps, (
                f"Replaying the run left {node} in a different state than the original run, so the "
                "attributes shown may be wrong. If you have changed the code, run the simulation again."
            )
    return steps, ""


def _without_class_changes(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Leave out the ``LastChange`` records, which describe changes to class-level containers.

    They come from comparing consecutive snapshots, so the one snapshot of the original run has none.
    """
    return {name: value for name, value in attributes.items() if not isinstance(value, LastChange)}


def _is_same_state(first: Any, second: Any) -> bool:
    """Whether two snapshots are equal, by value or else as text (for values such as NaN)."""
    return is_same(first, second) or text(first, UNLIMITED) == text(second, UNLIMITED)


def _outputs(step: Step) -> list[Any]:
    """Return the effects that a replay must reproduce. Message losses and prints are not compared."""
    return [event for event in step.effects if event.kind not in ("drop", "print")]


def stepper_at(timeline: Timeline, setup: Setup, index: int) -> Stepper:
    """Replay `timeline` up to and including step `index`, and return the resulting ``Stepper``.

    Raise DebuggerError if the replay diverges from the recording.
    """
    stepper = Stepper(setup)
    steps = timeline.steps[: index + 1]
    sends = numbered_sends(steps)
    advice = " Use rerun() to run this schedule on the current code, and branch from there."
    with without_collection():
        for step in steps:
            replayed = stepper.replay(step, sends, with_state=False)
            if replayed is None or _outputs(replayed) != _outputs(step):
                raise DebuggerError(NOT_REPEATABLE.format(step.number) + advice)

    # Edited code may have the same effects but another state, so compare the states too.
    for node in timeline.nodes:
        recorded = timeline.state(node, index)
        stepper.states[node] = recorded
        if recorded.status == "not started":
            raise DebuggerError(f"{node} has not booted yet; go forward until all nodes have")
        if not _is_same_state(stepper.update_state(node).attributes, recorded.attributes):
            raise DebuggerError(f"The code of {node} has changed since this run.{advice}")
    return stepper


def timeline_of(stepper: Stepper, steps: list[Step], prefix: Timeline | None = None) -> Timeline:
    """Build a timeline from the `steps` that `stepper` has executed.

    If no invariant was violated, also run the check's assertions on the final state (``setup.judge``).
    `prefix` is a timeline that `steps` extends, whose lookup tables can be reused.
    """
    violation = stepper.violation
    note = ""
    failed_at = len(steps) - 1 if violation else None
    if violation is None and stepper.setup.judge:
        try:
            violation = stepper.setup.judge(stepper)
        except Exception as error:  # the assertions may crash on a run that is incomplete
            note = f"The check's final test could not be applied here ({type(error).__name__}: {error})."
    history = replace(stepper.history, operations=list(stepper.history.operations))
    nodes = stepper.trace.nodes
    rows = list(stepper.step_rows)
    return Timeline(nodes, steps, history, stepper.setup, violation, failed_at, note, prefix, rows)


class Difference(NamedTuple):
    """The first step at which edited code behaves differently, with the old and the new behavior."""

    position: int
    number: int | str
    before: list[str]
    after: list[str]


def rerun(timeline: Timeline, setup: Setup) -> tuple[Timeline, Difference | None]:
    """Replay `timeline` on the code in `setup`, and return the new timeline and the first difference.

    Steps that are no longer possible are skipped.
    """
    stepper = Stepper(setup)
    sends = numbered_sends(timeline.steps)
    steps: list[Step] = []
    difference = None
    skipped = 0
    with without_collection():
        for old in timeline.steps:
            new = stepper.replay(old, sends)
            if new is None:
                skipped += 1
                continue
            steps.append(new)
            if difference is None and (lines := _different_lines(old, new)):
                difference = Difference(len(steps) - 1, new.number, *lines)
            if stepper.violation:
                break
    new_timeline = timeline_of(stepper, steps)
    if skipped:
        new_timeline.note = (
            f"Recorded steps that were no longer possible and were skipped: {skipped:,}. {new_timeline.note}"
        )
    return new_timeline, difference


def _different_lines(old: Step, new: Step) -> tuple[list[str], list[str]] | None:
    """Diff the descriptions of two steps: return (lines only in `old`, lines only in `new`), or None.

    Attributes that exist in only one version of the code are ignored.
    """
    shared = set(old.after.attributes or ()) & set(new.after.attributes or ())
    before = list(_behavior_lines(old, shared))
    after = list(_behavior_lines(new, shared))
    if before == after:
        return None
    only_old = [line for line in before if line not in after]
    only_new = [line for line in after if line not in before]
    if only_old or only_new:
        return only_old, only_new
    return before, after  # the same effects in another order


def _behavior_lines(step: Step, attributes: set[str]) -> Iterator[str]:
    """Yield a line for each change to one of `attributes`, each change to storage, and each output."""
    yield from sorted(change.describe(UNLIMITED) for change in step.changes if change.path[0] in attributes)
    yield from sorted(f"storage {change.describe(UNLIMITED)}" for change in step.storage_changes)
    yield from (step.describe_effect(event, UNLIMITED) for event in _outputs(step))
