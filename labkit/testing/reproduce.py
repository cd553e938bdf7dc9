"""Rerun a saved counterexample in full against the current code, for use in the debugger.

A counterexample may show only a few steps, but the debugger needs all of them:

    failing_run = reproduce(check, program, counterexample)
    failing_run.trace      # every event of the run
    failing_run.violation  # None if the learner has fixed the bug

Normally, the check that found the failure repeats it. The learner does not have the grader's hidden checks,
so their runs are rebuilt from the counterexample alone.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import Program
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import History
from labkit.nodes.trace import HANDLERS, KIND, Trace
from labkit.reports.counterexample import Counterexample
from labkit.reports.recording.run_step import RunStep
from labkit.runs.runtime import Runtime
from labkit.runs.schedules.experiment import Experiment, schedule_of
from labkit.testing.node_harness import HarnessTrace
from labkit.testing.saved_runs import NotReproducible, replay_without_check
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.cases import RecordedCall, last_case_calls
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.replayed import Replayed, base_seed_of
from labkit.testing.verdicts.trials import Trial
from labkit.testing.verdicts.watchdog import watched


@dataclass(frozen=True)
class FailingRun:
    """The run that a counterexample describes. If the code has been fixed, ``violation`` is None.

    ``kind`` is "run" (timed), "schedule" (untimed) or "by hand" (a unit test). For a unit test,
    ``experiment``, ``run`` and ``rerun`` are None, and ``harness_steps`` records each handler call.
    ``rerun(program)`` repeats the run on another program. ``focus`` is the trace index to look at first.
    """

    kind: str
    verdict: Verdict | None
    violation: Violation | None
    trace: Trace
    history: History
    focus: int
    experiment: Experiment | None = None
    run: Runtime | None = None
    rerun: Callable[[Program], Runtime] | None = None
    harness_steps: tuple[RunStep, ...] = ()

    @property
    def schedule(self) -> tuple[ScheduleStep, ...]:
        """The steps of the whole run, without their times."""
        return tuple(schedule_of(self.trace))


def reproduce(check: Check | None, program: Program, example: Counterexample) -> FailingRun:
    """Repeat the run of `example` on `program`.

    `check` is None for a hidden check. The run then detects only two kinds of failure: exceptions, and
    violations of the invariants in ``Node.facts``.
    """
    if check is None:
        with watched():  # interrupts a handler that hangs
            return _failing_run(replay_without_check(program, example), verdict=None, example=example)
    # A Trial is one execution of a check. The check leaves what it ran there: a whole system's run in
    # ``replayed``, or the handler calls of a single-node unit test in ``taken``.
    current = Trial(check, base_seed_of(example), replaying=example)
    verdict = run_trial(current, program)
    if current.replayed is not None:
        return _failing_run(current.replayed, verdict, verdict.counterexample or example)
    if calls := last_case_calls(current.taken):
        return _unit_test_run(calls, verdict)
    raise NotReproducible(verdict.what or "no node took a step when this counterexample was replayed")


def reproduce_quickly(check: Check | None, program: Program, example: Counterexample) -> FailingRun:
    """Like ``reproduce``, but do not build a new counterexample if `example` still describes the run.

    That saves most of the time, and leaves ``verdict.counterexample`` None. A new one is still built if the
    run has changed, or if it is a timed run that has yet to be minimized.
    """
    unchanged = _reproduce_if_unchanged(check, program, example) if check else None
    return unchanged or reproduce(check, program, example)


def _reproduce_if_unchanged(check: Check, program: Program, example: Counterexample) -> FailingRun | None:
    """Repeat the run without building a counterexample. Return None if `example` no longer describes it."""
    kind = example.setup.get("kind")
    is_untimed = kind == "schedule"
    # Minimizing a timed run adds "omitted", the list of faults and operations that the failure does not need.
    is_minimized = kind == "run" and "omitted" in example.setup
    if not is_untimed and not is_minimized:
        return None

    current = Trial(check, base_seed_of(example), replaying=example, explains=False)
    verdict = run_trial(current, program)
    replayed = current.replayed
    if not replayed or verdict.what != example.what:
        return None
    # An untimed replay follows the saved steps. A timed one starts from the seed, so its steps may differ.
    if is_minimized and replayed.run.events != example.events:
        return None
    return _failing_run(replayed, verdict, example)


def _failing_run(replayed: Replayed, verdict: Verdict | None, example: Counterexample) -> FailingRun:
    run = replayed.run
    return FailingRun(
        kind="schedule" if run.now_us is None else "run",
        verdict=verdict,
        violation=replayed.violation,
        trace=run.trace,
        history=run.history,
        focus=_focus(run, example),
        experiment=replayed.experiment,
        run=run,
        rerun=replayed.rerun,
    )


def _focus(run: Runtime, example: Counterexample) -> int:
    """Return the trace index of the step that `example` points out, or else of the failing step."""
    step_indexes = [index for index, row in enumerate(run.trace.rows) if row[KIND] in HANDLERS]
    step_number: int = example.setup.get("summary", {}).get("focus", 0)  # steps are numbered from 1
    if 0 < step_number <= len(step_indexes):
        return step_indexes[step_number - 1]
    end = run.violation.at if run.violation else len(run.trace)
    return max((index for index in step_indexes if index <= end), default=0)


def _unit_test_run(calls: Sequence[RecordedCall], verdict: Verdict) -> FailingRun:
    """Build a trace and a history from the recorded steps of a ``node_harness`` unit test."""
    converted = HarnessTrace(calls)
    violation = Violation(verdict.check.title, verdict.what) if verdict.status == "failed" else None
    return FailingRun(
        kind="by hand",
        verdict=verdict,
        violation=violation,
        trace=converted.trace,
        history=converted.history,
        focus=converted.last_step_index,
        harness_steps=tuple(call.step for call in calls),
    )
