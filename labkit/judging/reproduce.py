"""Rerun a saved counterexample in full against the current code, for use in the debugger."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass, replace

from labkit.judging.cases import HarnessStep, last_case_steps
from labkit.judging.replayed import Replayed, base_seed_of
from labkit.judging.verdict import Check, Trial, Verdict, run_trial
from labkit.judging.watchdog import watched
from labkit.nodes.counterexample import Counterexample, Step
from labkit.nodes.events import row_of
from labkit.nodes.facts import STORM, Violation
from labkit.nodes.history import History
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
    def schedule(self) -> tuple[Step, ...]:
        """The steps of the whole run, without their times."""
        return tuple(schedule_of(self.trace))


def reproduce(check: Check | None, program: Program, example: Counterexample) -> FailingRun:
    """Repeat the run of `example` on `program`.

    `check` is None for a hidden check. The run then detects only two kinds of failure: exceptions, and
    violations of the invariants in ``Node.facts``.
    """
    if check is None:
        with watched():
            return _failing_run(_from_file(program, example), None, example)
    current = Trial(check, base_seed_of(example), replaying=example)
    verdict = run_trial(current, program)
    if current.replayed is not None:
        return _failing_run(current.replayed, verdict, verdict.counterexample or example)
    if steps := last_case_steps(current.taken):
        return _step_check(steps, verdict)
    raise NotReproducible(verdict.what or "no node took a step when this counterexample was replayed")


def reproduce_quickly(check: Check | None, program: Program, example: Counterexample) -> FailingRun:
    """Like ``reproduce``, but if the run fails as it did before, its verdict has no counterexample.

    A new counterexample takes most of the time. It is needed only to minimize a timed run, or to find the
    step to look at first in a run that has changed.
    """
    kind = example.setup.get("kind")
    if check is not None and (kind == "schedule" or (kind == "run" and "omitted" in example.setup)):
        current = Trial(check, base_seed_of(example), replaying=example, explains=False)
        verdict = run_trial(current, program)
        replayed, is_same = current.replayed, verdict.what == example.what
        if replayed and is_same and (kind == "schedule" or replayed.run.events == example.events):
            return _failing_run(replayed, verdict, example)
    return reproduce(check, program, example)


def _failing_run(replayed: Replayed, verdict: Verdict | None, found: Counterexample) -> FailingRun:
    run, violation = replayed.run, replayed.violation
    steps = [index for index, row in enumerate(run.trace.rows) if row[KIND] in HANDLERS]
    number = found.setup.get("summary", {}).get("focus", 0)
    end = run.violation.at if run.violation else len(run.trace)
    focus = steps[number - 1] if 0 < number <= len(steps) else max((i for i in steps if i <= end), default=0)
    kind = "schedule" if run.now_us is None else "run"
    return FailingRun(
        kind, verdict, violation, run.trace, run.history, focus, replayed.experiment, run, replayed.rerun
    )


def _from_file(program: Program, example: Counterexample) -> Replayed:
    """Repeat a run from the schedule or script saved in `example`, without the check that found it."""
    setup = example.setup
    if "script" not in setup and setup.get("kind", "schedule") != "schedule":
        raise NotReproducible(
            "this counterexample comes from a hidden check, and its file holds only the steps that are shown"
        )
    try:
        experiment = Experiment(program, System.from_encoded(setup, program.classes), seed=example.seed)
        if "script" not in setup:
            is_lossless = Pace(*setup["pace"]).lossless if setup.get("pace") else True
            experiment = replace(experiment, duplicates=saved_duplicates(setup), gaps=not is_lossless)
            return Replayed.of_schedule(experiment, example.schedule)

        def rerun(other: Program) -> Runtime:
            script, omitted = setup["script"], setup.get("omitted", ())
            run = ScriptedSimulation(
                other, experiment.system, seed=example.seed, link=link_of(script), omitted=omitted
            )
            if example.rule != STORM:  # the scenario may have raised the limit
                run.events_max += example.events
            with closing(run):
                run.follow(script, program.classes)
            return run

        run = rerun(program)
    except (AttributeError, IndexError, KeyError, TypeError, ValueError) as error:
        raise NotReproducible(f"this counterexample is damaged, or from another lab: {error!r}") from error
    return Replayed(experiment, run, run.violation, rerun)


def _step_check(steps: Sequence[HarnessStep], verdict: Verdict) -> FailingRun:
    """Build a trace and a history from the recorded steps of a ``node_harness`` unit test."""
    trace = Trace(dict.fromkeys(id for one in steps for id in one.system))
    history, rows, focus = History(), trace.rows, 0
    in_flight: dict[tuple[str, int], int] = {}
    invoked = dict.fromkeys(trace.nodes, 0)
    for one in steps:
        step, now_us, focus = one.step, one.now_us, len(rows)
        if step.kind == "start":
            if step.data is None:
                rows.append((now_us, "crash", step.node, None, None, 0))
            rows.append((now_us, "start", step.node, None, None, one.incarnation))
        elif step.kind == "invoke":
            id = history.invoke(step.node, *step.data, time_us=now_us).id
            in_flight[step.node, invoked[step.node]] = id
            invoked[step.node] += 1
            rows.append((now_us, "invoke", step.node, None, step.data, id))
        else:
            rows.append((now_us, step.kind, step.node, step.source, step.data, 0))
        for effect in one.effects:
            event = event_of(row_of(effect, step.node, now_us, message_id=len(rows)))
            if event.kind in ENDS and (step.node, event.id) in in_flight:
                event = event._replace(id=in_flight.pop((step.node, event.id)))
                getattr(history, event.kind)(event.id, *effect[2:], time_us=now_us)
            rows.append(event)
    violation = Violation(verdict.check.title, verdict.what) if verdict.status == "failed" else None
    return FailingRun("by hand", verdict, violation, trace, history, focus, harness_steps=tuple(steps))
