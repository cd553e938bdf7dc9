"""Convert between a recorded run (a ``Timeline``) and live nodes (a ``Stepper``), for what-if branches.

For example:

    stepper = stepper_at(timeline, setup, index=40)  # replay the recording, which recreates the nodes
    crash = stepper.take("crash", "n1")              # continue differently
    branch = timeline_of(stepper, [*timeline.steps[:41], crash])
"""

from dataclasses import replace
from typing import Any

from labkit.debugger.run_setup import Setup
from labkit.debugger.stepper import Stepper
from labkit.debugger.steps import DebuggerError, Step
from labkit.debugger.timeline import Timeline, numbered_sends
from labkit.nodes.history import judging_first_steps
from labkit.nodes.trace import Event
from labkit.support.interpreter.garbage_collection import gc_disabled
from labkit.support.state.text import UNLIMITED, text
from labkit.support.state.values import is_same

NOT_REPEATABLE = (
    "Step {} behaves differently when it is executed again. Either the code has changed since the run, "
    "or a handler uses something other than its node's own state, such as a global variable or the "
    "random module."
)


def stepper_at(timeline: Timeline, setup: Setup, index: int) -> Stepper:
    """Replay `timeline` up to and including step `index`, and return the resulting ``Stepper``.

    Raise DebuggerError if the replay diverges from the recording.
    """
    stepper = Stepper(setup)
    steps = timeline.steps[: index + 1]
    sends = numbered_sends(steps)
    advice = " Use rerun() to run this schedule on the current code, and branch from there."
    with gc_disabled():
        for step in steps:
            replayed = stepper.replay(step, sends, with_state=False)
            if replayed is None or outputs_of(replayed) != outputs_of(step):
                raise DebuggerError(NOT_REPEATABLE.format(step.number) + advice)

    # Edited code may have the same effects but another state, so compare the states too.
    for node in timeline.nodes:
        recorded = timeline.state(node, index)
        stepper.states[node] = recorded
        if recorded.status == "not started":
            raise DebuggerError(f"{node} has not booted yet; go forward until all nodes have")
        if not is_same_state(stepper.update_state(node).attributes, recorded.attributes):
            raise DebuggerError(f"The code of {node} has changed since this run.{advice}")
    return stepper


def timeline_of(stepper: Stepper, steps: list[Step], prefix: Timeline | None = None) -> Timeline:
    """Build a timeline from the `steps` that `stepper` has executed.

    If no invariant was violated, also run the check's assertions on the final state (``setup.judge``),
    and ``setup.at_rest`` if nothing more can happen.
    `prefix` is a timeline that `steps` extends, whose lookup tables can be reused.
    """
    runtime = stepper.runtime
    violation = runtime.violation
    note = ""
    is_judged = False
    failed_at = len(steps) - 1 if violation else None
    at_rest = stepper.setup.at_rest if stepper.setup.at_rest and runtime.is_at_rest else None
    for final_test in filter(None, (at_rest, stepper.setup.judge)):
        try:
            with judging_first_steps():
                violation = violation or final_test(runtime)
            is_judged = True
        except Exception as error:  # the assertions may crash on a run that is incomplete
            note = f"The check's final test could not be applied here ({type(error).__name__}: {error})."
    return Timeline(
        runtime.trace.nodes,
        steps,
        history=replace(runtime.history, operations=list(runtime.history.operations)),
        setup=stepper.setup,
        violation=violation,
        failed_at=failed_at,
        note=note,
        prefix=prefix,
        rows=list(stepper.step_rows),
        is_judged=is_judged,
        is_at_rest=at_rest is not None,
    )


def is_same_state(first: Any, second: Any) -> bool:
    """Whether two snapshots are equal, by value or else as text (for values such as NaN)."""
    return is_same(first, second) or text(first, UNLIMITED) == text(second, UNLIMITED)


def outputs_of(step: Step) -> list[Any]:
    """Return the effects that a replay must reproduce. Message losses and prints are not compared."""
    return outputs_in(step.effects)


def outputs_in(effects: list[Event]) -> list[Event]:
    """Like ``outputs_of``, for effects without a step."""
    return [event for event in effects if event.kind not in ("drop", "print")]
