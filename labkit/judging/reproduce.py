"""Rerun a saved counterexample in full against the current code, for use in the debugger.

A counterexample may show only a few steps, but the debugger needs all of them:

    failing_run = reproduce(check, program, counterexample)
    failing_run.trace      # every event of the run
    failing_run.violation  # None if the learner has fixed the bug

Normally, the check that found the failure repeats it. The learner does not have the grader's *hidden* checks,
so their runs are rebuilt from the counterexample's ``setup`` dict, depending on its "kind":

- "schedule": a run without a clock (*untimed*). The counterexample lists all of its steps.
- "run": a timed simulation. "script", if present, has the check's calls to the simulator, and "omitted" has
  the faults and operations that were left out to minimize the run.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass, replace

from labkit.judging.cases import HarnessStep, last_case_steps
from labkit.judging.replayed import Replayed, base_seed_of
from labkit.judging.verdict import Check, Trial, Verdict, run_trial
from labkit.judging.watchdog import watched
from labkit.nodes.counterexample import Counterexample, ScheduleStep
from labkit.nodes.events import row_of
from labkit.nodes.facts import STORM, Violation
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.program import Program
from labkit.nodes.system import System
from labkit.nodes.trace import ENDS, HANDLERS, KIND, Trace, event_of
from labkit.runs.duplicates import saved_duplicates
from labkit.runs.explorer import Experiment, schedule_of
from labkit.runs.runtime import Runtime
from labkit.runs.scripted import ScriptedSimulation, link_of
from labkit.runs.timing_feasibility import Pace


class NotReproducible(ValueError):
    """Raised when a counterexample's run cannot be reproduced."""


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
    harness_steps: tuple[HarnessStep, ...] = ()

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
        with watched():
            return _failing_run(_replay_without_check(program, example), verdict=None, example=example)
    current = Trial(check, base_seed_of(example), replaying=example)
    verdict = run_trial(current, program)
    if current.replayed is not None:
        return _failing_run(current.replayed, verdict, verdict.counterexample or example)
    if steps := last_case_steps(current.taken):  # the check is a unit test of single nodes
        return _unit_test_run(steps, verdict)
    raise NotReproducible(verdict.what or "no node took a step when this counterexample was replayed")


def reproduce_quickly(check: Check | None, program: Program, example: Counterexample) -> FailingRun:
    """Like ``reproduce``, but if the run fails as it did before, its verdict has no counterexample.

    A new counterexample takes most of the time. It is needed only to minimize a timed run, or to find the
    step to look at first in a run that has changed.
    """
    kind = example.setup.get("kind")
    is_untimed = kind == "schedule"
    is_minimized = kind == "run" and "omitted" in example.setup
    if check is not None and (is_untimed or is_minimized):
        current = Trial(check, base_seed_of(example), replaying=example, explains=False)
        verdict = run_trial(current, program)
        replayed = current.replayed
        has_same_message = verdict.what == example.what
        if replayed and has_same_message and (is_untimed or replayed.run.events == example.events):
            return _failing_run(replayed, verdict, example)
    return reproduce(check, program, example)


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


def _replay_without_check(program: Program, example: Counterexample) -> Replayed:
    """Repeat a run from the schedule or script saved in `example`, without the check that found it."""
    setup = example.setup
    has_all_steps = "script" in setup or setup.get("kind", "schedule") == "schedule"
    if not has_all_steps:
        raise NotReproducible(
            "this counterexample comes from a hidden check, and its file holds only the steps that are shown"
        )
    try:
        experiment = Experiment(program, System.from_encoded(setup, program.classes), seed=example.seed)
        if "script" in setup:
            return _replay_script(program, experiment, example)
        return _replay_schedule(experiment, example)
    except (AttributeError, IndexError, KeyError, TypeError, ValueError) as error:
        raise NotReproducible(f"this counterexample is damaged, or from another lab: {error!r}") from error


def _replay_schedule(experiment: Experiment, example: Counterexample) -> Replayed:
    """Run the saved steps, on a network that may lose and duplicate messages as the original one did."""
    setup = example.setup
    is_lossless = Pace(*setup["pace"]).lossless if setup.get("pace") else True
    experiment = replace(experiment, duplicates=saved_duplicates(setup), gaps=not is_lossless)
    return Replayed.of_schedule(experiment, example.schedule)


def _replay_script(program: Program, experiment: Experiment, example: Counterexample) -> Replayed:
    """Repeat the check's saved calls on a new simulation."""
    script = example.setup["script"]
    omitted = example.setup.get("omitted", ())

    def rerun(other_program: Program) -> Runtime:
        run = ScriptedSimulation(
            other_program, experiment.system, seed=example.seed, link=link_of(script), omitted=omitted
        )
        # The check may have raised the limit on events. A message storm, though, fails by exceeding it.
        if example.rule != STORM:
            run.events_max += example.events
        with closing(run):
            run.follow(script, program.classes)
        return run

    run = rerun(program)
    return Replayed(experiment, run, run.violation, rerun)


def _unit_test_run(steps: Sequence[HarnessStep], verdict: Verdict) -> FailingRun:
    """Build a trace and a history from the recorded steps of a ``node_harness`` unit test."""
    node_ids: list[NodeId] = []
    for record in steps:
        node_ids.extend(record.system)
    builder = _HarnessTraceBuilder(node_ids)

    last_step_index = 0
    for record in steps:
        last_step_index = len(builder.trace.rows)
        builder.add_event(record)
        builder.add_effects(record)

    violation = Violation(verdict.check.title, verdict.what) if verdict.status == "failed" else None
    return FailingRun(
        kind="by hand",
        verdict=verdict,
        violation=violation,
        trace=builder.trace,
        history=builder.history,
        focus=last_step_index,
        harness_steps=tuple(steps),
    )


class _HarnessTraceBuilder:
    """Converts a unit test's steps to a history, and to trace rows: (time_us, kind, node, peer, data, id)."""

    def __init__(self, node_ids: Sequence[NodeId]) -> None:
        self.trace = Trace(dict.fromkeys(node_ids))
        self.history = History()
        # Each harness numbers its own operations from 0, but the history numbers them all together.
        self._invocation_counts = dict.fromkeys(self.trace.nodes, 0)
        self._history_ids: dict[tuple[NodeId, int], int] = {}  # of the operations in flight

    def add_event(self, record: HarnessStep) -> None:
        """Add the event that the step handled."""
        step = record.step
        now_us = record.now_us
        rows = self.trace.rows
        if step.kind == "start":
            is_restart = step.data is None
            if is_restart:
                rows.append((now_us, "crash", step.node, None, None, 0))
            rows.append((now_us, "start", step.node, None, None, record.incarnation))
        elif step.kind == "invoke":
            operation = self.history.invoke(step.node, *step.data, time_us=now_us)
            self._history_ids[step.node, self._invocation_counts[step.node]] = operation.id
            self._invocation_counts[step.node] += 1
            rows.append((now_us, "invoke", step.node, None, step.data, operation.id))
        else:
            rows.append((now_us, step.kind, step.node, step.source, step.data, 0))

    def add_effects(self, record: HarnessStep) -> None:
        """Add the step's effects, and end the operations that they complete."""
        node_id = record.step.node
        rows = self.trace.rows
        for effect in record.effects:
            event = event_of(row_of(effect, node_id, record.now_us, message_id=len(rows)))
            if event.kind in ENDS and (node_id, event.id) in self._history_ids:
                event = event._replace(id=self._history_ids.pop((node_id, event.id)))
                end_operation = getattr(self.history, event.kind)  # ``ok``, ``fail`` or ``info`` (unknown)
                result_if_any = effect[2:]  # after the kind and the id, as in ("ok", id, result)
                end_operation(event.id, *result_if_any, time_us=record.now_us)
            rows.append(event)
