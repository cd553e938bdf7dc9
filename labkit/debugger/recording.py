"""Deterministic replay: re-execute a run to capture node states, reach a branch point or try edited code."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from statistics import median_low
from typing import Any, NamedTuple

from labkit.debugger.stepper import Setup, Stepper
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
        steps, owners = split(trace, getattr(source, "fault_details", {}))
        found = getattr(source, "violation", None)
        failed_at = owners[min(found.at, len(owners) - 1)] if found and owners else None
        history = getattr(source, "history", None) or History()
        if isinstance(source, Runtime):
            setup = _setup_of(source, steps, judge)
            steps, note = _with_states(source, setup, steps)
        else:
            setup, steps, note = None, with_logged_states(steps, {}), READ_ONLY
        setup = None if note else setup
        return Timeline(trace.nodes, steps, history, setup, found or violation, failed_at, note)


def _setup_of(run: Runtime, steps: list[Step], judge: Judge | None) -> Setup:
    sends = numbered_sends(steps)
    delays: dict[Ends, list[int]] = {}
    invoked: dict[NodeId, list[Any]] = {id: [] for id, _ in run.system.members}
    for event in (step.event for step in steps):
        if event.kind == "deliver" and event.time_us is not None:
            delays.setdefault((event.peer or "", event.node), []).append(
                event.time_us - sends[event.id].time_us
            )
        elif event.kind == "invoke":
            invoked[event.node].append((event.data, event.time_us or 0))
    for id, calls in invoked.items():
        planned = run.system.calls(id)
        if tuple(call for call, _ in calls) == planned[: len(calls)]:
            calls += [(call, 0) for call in planned[len(calls) :]]
    return Setup(
        run.program, run.system, run.seed, run.derive, judge, run.now_us is not None,
        {id: tuple(calls) for id, calls in invoked.items()},
        {ends: median_low(seen) for ends, seen in delays.items()},
    )  # fmt: skip


def _with_states(run: Runtime, setup: Setup, steps: list[Step]) -> tuple[list[Step], str]:
    """Re-execute the steps to capture node states. Also return a note if the run is not reproducible."""
    stepper, sends = Stepper(setup), numbered_sends(steps)
    for index, step in enumerate(steps):
        known = dict(stepper.states)
        taken = stepper.follow(step, sends)
        if taken is None or _outputs(taken) != _outputs(step):
            note = f"{NOT_REPEATABLE.format(step.number)} From there on, attributes are unknown."
            return steps[:index] + with_logged_states(steps[index:], known), note
        step.before, step.after = taken.before, taken.after
        if not step.printed:
            step.effects += [event for event in taken.effects if event.kind == "print"]
    for id, state in stepper.states.items():
        if run.is_up(id) and not _same(
            dict(snapshot_of(run.handle(id)).attributes), _own(state.snapshot.attributes)
        ):
            return steps, (
                f"Replaying the run left {id} in a different state than the original run, so the attributes "
                "shown may be wrong. If you have changed the code, run the simulation again."
            )
    return steps, ""


def _own(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Leave out the changes to a class's containers, which a single snapshot does not have."""
    return {name: value for name, value in attributes.items() if not isinstance(value, LastChange)}


def _same(one: Any, other: Any) -> bool:
    """Whether two snapshots are equal, by value or else as text (for values such as NaN)."""
    return is_same(one, other) or text(one, UNLIMITED) == text(other, UNLIMITED)


def _outputs(step: Step) -> list[Any]:
    """Return the effects that a replay must reproduce. Message losses and prints are not compared."""
    return [event for event in step.effects if event.kind not in ("drop", "print")]


def stepper_at(timeline: Timeline, setup: Setup, index: int) -> Stepper:
    """Replay `timeline` up to and including step `index`, and return the resulting ``Stepper``.

    Raise DebuggerError if the replay diverges from the recording.
    """
    stepper, steps = Stepper(setup), timeline.steps[: index + 1]
    stepper.records_state, sends = False, numbered_sends(steps)
    changed = " Use rerun() to run this schedule on the current code, and branch from there."
    with without_collection():
        for step in steps:
            taken = stepper.follow(step, sends)
            if taken is None or _outputs(taken) != _outputs(step):
                raise DebuggerError(NOT_REPEATABLE.format(step.number) + changed)
    stepper.records_state = True
    for id in timeline.nodes:
        known = stepper.states[id] = timeline.state(id, index)
        if known.status == "not started":
            raise DebuggerError(f"{id} has not booted yet; go forward until all nodes have")
        if not _same(stepper.capture(id).attributes, known.attributes):
            raise DebuggerError(f"The code of {id} has changed since this run.{changed}")
    return stepper


def timeline_of(stepper: Stepper, steps: list[Step], prefix: Timeline | None = None) -> Timeline:
    """Build a timeline from the `steps` that `stepper` has executed.

    If no invariant was violated, also run the check's assertions on the final state (``setup.judge``).
    """
    violation, note = stepper.violation, ""
    failed_at = len(steps) - 1 if violation else None
    if violation is None and stepper.setup.judge:
        try:
            violation = stepper.setup.judge(stepper)
        except Exception as error:  # the assertions may crash on a run that is incomplete
            note = f"The check's final test could not be applied here ({type(error).__name__}: {error})."
    history = replace(stepper.history, operations=list(stepper.history.operations))
    nodes, rows = stepper.trace.nodes, list(stepper.step_rows)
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
    stepper, sends = Stepper(setup), numbered_sends(timeline.steps)
    steps: list[Step] = []
    difference, skipped = None, 0
    with without_collection():
        for old in timeline.steps:
            new = stepper.follow(old, sends)
            if new is None:
                skipped += 1
                continue
            steps.append(new)
            if difference is None and (lines := _different_lines(old, new)):
                difference = Difference(len(steps) - 1, new.number, *lines)
            if stepper.violation:
                break
    found = timeline_of(stepper, steps)
    if skipped:
        found.note = (
            f"Recorded steps that were no longer possible and were skipped: {skipped:,}. {found.note}"
        )
    return found, difference


def _different_lines(old: Step, new: Step) -> tuple[list[str], list[str]] | None:
    """Diff the descriptions of two steps: return (lines only in `old`, lines only in `new`), or None.

    Attributes that exist in only one version of the code are ignored.
    """
    shared = set(old.after.attributes or ()) & set(new.after.attributes or ())
    before, after = list(_behavior(old, shared)), list(_behavior(new, shared))
    if before == after:
        return None
    only = [line for line in before if line not in after], [line for line in after if line not in before]
    return only if any(only) else (before, after)  # the same effects in another order


def _behavior(step: Step, attributes: set[str]) -> Iterator[str]:
    yield from sorted(change.describe(UNLIMITED) for change in step.changes if change.path[0] in attributes)
    yield from sorted(f"storage {change.describe(UNLIMITED)}" for change in step.storage_changes)
    yield from (step.describe_effect(event, UNLIMITED) for event in _outputs(step))
