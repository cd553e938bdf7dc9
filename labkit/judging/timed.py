"""Run one scenario of a check in the simulator, and turn a failure into a small counterexample.

A failure's *cause* identifies the violated invariant or assertion, so that two runs can be compared. A check
is *reducible* if a correct program passes it with any subset of its faults.
"""

from __future__ import annotations

import random
import traceback
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from itertools import chain
from pathlib import PurePath
from types import FrameType
from typing import Any, NamedTuple, NoReturn

from labkit.diagnosis.conditions import Traced
from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.excerpt_steps import formatted_step
from labkit.diagnosis.fault_list import fault_lines
from labkit.diagnosis.ignored import Evaluated
from labkit.diagnosis.stall import Stall
from labkit.diagnosis.step_recorder import Watched, steps_of
from labkit.diagnosis.storm import storm_in
from labkit.diagnosis.subjects import Subjects
from labkit.diagnosis.summary import storm_state_lines, whereabouts
from labkit.judging.goals import GoalMissed
from labkit.judging.minimize import EVENTS, Minimizer, Outcome
from labkit.judging.replayed import Replayed
from labkit.judging.verdict import CheckViolation, NotExercised, Trial, failure_of
from labkit.nodes import printing, stops
from labkit.nodes.counterexample import AT_THE_END, STATE_THEN, Counterexample, Step
from labkit.nodes.facts import STORM, Violation
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.handle import explain, origin
from labkit.nodes.legacy_text import read_exception
from labkit.nodes.node_state import is_given_class
from labkit.nodes.plain import NotPlainData, counted
from labkit.nodes.program import LocalProgram, Program, Unwritten
from labkit.runs.duplicates import duplicates_of
from labkit.runs.explorer import Experiment, schedule_of
from labkit.runs.network import Link
from labkit.runs.replica_state import final_comparison
from labkit.runs.scripted import FAULTS, OPERATIONS, Omission, ScriptedSimulation, group_of
from labkit.runs.shrink import STEPS_MAX, counterexample
from labkit.runs.simulation import Simulation
from labkit.runs.timing_feasibility import pace_of
from labkit.state.conflicts import Moment

Play = Callable[[Simulation], None]
"""A scenario: a function that advances a simulation, injects faults, and makes assertions with ``expect``."""

WATCHED_MAX = 15_000
"""Node states are recorded for the report only if the run has at most this many events.

This applies to in-process runs with the notebook's default budget. For other runs, the limit is STEPS_MAX.
"""
CALLS_MAX = 5_000
"""A scenario's calls to the simulator are saved for replay only if there are at most this many."""


class Played(NamedTuple):
    """The size of a run that passed: its number of events, and its fault counts by kind."""

    events: int
    faults: Counter[str]


@dataclass(frozen=True)
class _Scenario:
    """Everything that is needed to repeat a timed run."""

    current: Trial
    experiment: Experiment
    play: Play
    link: Link | None
    reducible: bool
    random_state: tuple[Any, ...]
    """The state of the ``random`` module before the run, in case a handler uses it."""

    def attempt(
        self,
        omitted: Sequence[Omission],
        program: Program | None = None,
        stop: tuple[int, Violation] | None = None,
    ) -> Outcome:
        """Repeat the run without the `omitted` faults and operations. ``ScriptedSimulation`` explains `stop`.

        If the scenario raises an unexpected exception, the outcome's ``cause`` is None.
        """
        experiment = self.experiment
        random.setstate(self.random_state)
        run = ScriptedSimulation(
            program or experiment.program,
            experiment.system,
            seed=experiment.seed,
            link=self.link,
            derive=experiment.derive,
            omitted=omitted,
            stop=stop,
        )
        token = printing.sample.set(None)
        try:
            with closing(run), stops.ignored():
                violation, cause = self.judge(run)
        except Exception as error:
            violation, cause = Violation(self.current.check.title, str(error)), None
        finally:
            printing.sample.reset(token)
        return Outcome(run, violation, cause, tuple(omitted))

    def judge(self, run: Simulation) -> tuple[Violation | None, Any]:
        """Run the scenario and return (violation, cause). Both values are None if the run passes."""
        try:
            self.play(run)
        except GoalMissed:  # the run is incomplete, so only safety violations count
            found = self.experiment.verdict(run)
            if not (found and (run.violation or found.safety)):
                return None, None
        except Exception as error:  # an earlier invariant violation takes precedence over this error
            if run.violation is None:
                if not isinstance(error, AssertionError if self.current.is_own_test else CheckViolation):
                    raise
                frames = traceback.walk_tb(error.__traceback__)
                lines = [(frame.f_code, line) for frame, line in frames if not _is_simulator(frame)]
                return self._violation(error), lines
        violation = self._hidden_by_storm(run) or self.experiment.verdict(run)
        return violation, violation and (violation.rule, origin(violation.what))

    def _hidden_by_storm(self, run: Simulation) -> Violation | None:
        """If a message storm ended the run, return a safety violation that the judge finds in it."""
        if run.violation and run.violation.rule == STORM and self.experiment.judge:
            with suppress(Exception):  # a judge may expect a complete run
                found = self.experiment.judge(run)
                return found if found and found.safety else None
        return None

    def _violation(self, error: AssertionError) -> Violation:
        """Convert a failed assertion. In a learner's own test, the message also shows the failing line."""
        what = assertion_text(error) if self.current.is_own_test else str(error)
        if not isinstance(error, CheckViolation):
            return Violation(self.current.check.title, what)
        violation = Violation(
            (error.rule or self.current.check).title,
            what,
            about=error.about,
            remarks=error.remarks,
        )
        return replace(violation, safety=error.safety, look_at=error.look_at, stated=error.rule)


def assertion_text(error: AssertionError) -> str:
    """Return the message of a failed assertion, followed by its traceback without the kit's frames."""
    frames = explain(error).removeprefix(f"{type(error).__name__}: {error}")
    for file, _ in read_exception(frames).frames:
        frames = frames.replace(file, PurePath(file).name)
    return (str(error) or "an assertion failed") + frames


def _is_simulator(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).startswith("labkit.runs.")


@without_collection()  # skip garbage collection: the trace is freed on return anyway
def play_one(
    current: Trial, experiment: Experiment, play: Play, link: Link | None, *, reducible: bool = False
) -> Played:
    """Run one scenario, and fail the check if the run contains a violation."""
    scenario = _Scenario(current, experiment, play, link, reducible, random.getstate())
    program, system, seed = experiment.program, experiment.system, experiment.seed
    with closing(Simulation(program, system, seed=seed, link=link, derive=experiment.derive)) as run:
        violation, cause = scenario.judge(run)
    if saved := current.replaying:
        current.replayed = Replayed(experiment, run, violation, lambda other: scenario.attempt((), other).run)
        if saved.setup.get("omitted"):
            _replay_minimized(scenario, saved, cause)
    if violation:
        _shrink_and_fail(scenario, run, violation, cause)
    current.goals.update(run.goals)
    if not run.events:
        raise NotExercised("the scenario ran no events: advance time with run.run(until_ms)")
    return Played(run.events, run.faults)


def _replay_minimized(scenario: _Scenario, saved: Counterexample, cause: Any) -> None:
    """Replay the minimized run, and raise if it fails. `cause` is None if the original run passed.

    If only the original run fails, the caller reports the failure. Omitting faults or operations can make
    even a correct program fail, so a failure of the minimized run counts only in these cases:

    - It violates a safety property.
    - It has the same `cause` as the original run's failure.
    - The check is reducible, and only faults were omitted.
    """
    outcome = scenario.attempt([(kind, first, last) for kind, first, last in saved.setup["omitted"]])
    is_valid = scenario.reducible and all(group_of(kind) == FAULTS for kind, _, _ in outcome.omitted)
    if outcome.violation and outcome.cause and (outcome.is_unsafe or is_valid or outcome.cause == cause):
        if outcome.violation.is_unwritten:
            raise Unwritten(outcome.violation.what)
        if not scenario.current.explains:
            _keep_replayed(scenario, outcome)
            raise failure_of(outcome.violation)
        _record_and_fail(scenario, saved, outcome)
    if cause is None:
        _keep_replayed(scenario, outcome._replace(violation=None))


def _keep_replayed(scenario: _Scenario, outcome: Outcome) -> None:
    def rerun(program: Program) -> Simulation:
        return scenario.attempt(outcome.omitted, program).run

    scenario.current.replayed = Replayed(scenario.experiment, outcome.run, outcome.violation, rerun)


def _shrink_and_fail(scenario: _Scenario, run: Simulation, violation: Violation, cause: Any) -> NoReturn:
    """Fail with a short untimed schedule or, if the failure depends on time, a minimized timed run."""
    current, experiment, schedule = scenario.current, scenario.experiment, schedule_of(run.trace)
    pace, duplicates = pace_of(run.trace, run.network.channels), duplicates_of(run.trace)
    gaps = experiment.system.fifo and not pace.lossless
    found = _shrunk(
        current, replace(experiment, gaps=gaps, pace=pace, duplicates=duplicates), violation, schedule
    )
    outcome = Outcome(run, violation, cause, ())  # type: ignore[arg-type]
    found = replace(found, is_unsafe=outcome.is_unsafe and violation.rule != STORM)
    if found.setup["kind"] != "run" or isinstance(experiment.program, type):
        raise failure_of(violation, found)
    if violation.rule == STORM:
        with suppress(Exception):  # a value that cannot be formatted must not change the verdict
            found = _described_storm(scenario, found, run, violation)
        raise failure_of(violation, found)
    is_done = current.replaying is not None and "omitted" in current.replaying.setup
    events = EVENTS[current.budget] if current.minimizes and _is_local(scenario) else 0
    if events > 3 * len(run.trace) and (first := scenario.attempt(())).cause == cause:
        minimizer = Minimizer(scenario.attempt, first, events, scenario.reducible)
        is_same = is_done and not current.replaying.setup["omitted"]  # type: ignore[union-attr]
        outcome = first if is_same else minimizer.minimize()
        original = {group: len(first.run.injected_of(group)) for group in (FAULTS, OPERATIONS)}
        found = replace(found, setup={**found.setup, "omitted": [], "original": original})
    _record_and_fail(scenario, found, outcome)


def _is_local(scenario: _Scenario) -> bool:
    """Whether the nodes run in this process, where events run several times as fast as in the sandbox."""
    return isinstance(scenario.current.program or scenario.experiment.program, LocalProgram)


def _watched(scenario: _Scenario, events: int) -> Watched:
    """Wrap the program to record a run of `events` events."""
    limit = WATCHED_MAX if scenario.current.budget == "public" and _is_local(scenario) else STEPS_MAX
    return Watched(scenario.experiment.program, with_states=events <= limit)  # type: ignore[arg-type]


def _described_storm(
    scenario: _Scenario, found: Counterexample, run: Simulation, violation: Violation
) -> Counterexample:
    """Repeat the run up to the first round of the storm's cycle, and describe that part of it."""
    if (storm := storm_in(run.trace)) is None:
        return found
    violation, last = storm.described(violation, run.events, run.now_ms), storm.round[-1]
    watched = _watched(scenario, last.number)
    again = scenario.attempt((), watched, (last.number, violation))
    if again.run.events != last.number:  # the program is nondeterministic
        return replace(found, what=violation.what)
    return replace(_described(scenario, found, again, violation, watched, storm.numbers), events=run.events)


def _record_and_fail(scenario: _Scenario, found: Counterexample, outcome: Outcome) -> NoReturn:
    """Repeat the run to record the node states, and raise CheckViolation with the counterexample."""
    current, watched = scenario.current, _watched(scenario, outcome.run.events)
    again = scenario.attempt(outcome.omitted, watched)
    violation = again.violation
    # If the failure does not recur, the program is nondeterministic.
    if violation is None or again.cause != outcome.cause or not watched.calls:
        raise failure_of(outcome.violation or Violation(found.rule, found.what), found)
    if current.replaying:
        _keep_replayed(scenario, outcome)  # not `again`, whose program records every state
    with suppress(Exception):  # a value that cannot be formatted must not change the verdict
        found = _described(scenario, found, again, violation, watched)
    raise failure_of(violation, found)


def _described(
    scenario: _Scenario,
    found: Counterexample,
    outcome: Outcome,
    violation: Violation,
    watched: Watched,
    cycle: Sequence[int] = (),
) -> Counterexample:
    """Return `found` with an excerpt of the recorded run, a summary, and a script that repeats the run.

    The recorded run of a storm ends with the steps of its `cycle`, so its script would not repeat the storm.
    """
    run = outcome.run
    excerpt = Excerpt(run, steps_of(run.trace, watched), Subjects(run, violation), cycle)
    evidence = _evidence(scenario, outcome, excerpt)
    setup = {key: value for key, value in found.setup.items() if key != "script"}
    setup["broke"] = excerpt.steps[-1:] == [excerpt.violating]
    setup["summary"] = _summary(run, excerpt, watched, setup.get("original", {}))
    if outcome.omitted:
        setup["omitted"] = [list(omission) for omission in outcome.omitted]
    # A script cannot recreate a wrapper around the program, such as Byzantine.
    is_wrapped = scenario.experiment.program is not scenario.current.program
    if not (is_wrapped or cycle) and run.calls <= CALLS_MAX:
        with suppress(NotPlainData):
            setup["script"] = run.script()
    steps = tuple(formatted_step(step, excerpt) for step in excerpt.steps)
    found = replace(
        found, rule=violation.rule, what=violation.what, steps=steps, events=run.events, setup=setup
    )
    # Without a script, the servers' state could reveal operations of a hidden check that no step shows.
    if "script" not in setup and scenario.current.budget != "public":
        return found
    last = (steps[-1].step, excerpt.all[-1].state_before) if excerpt.all[-1] is excerpt.violating else None
    moments = (Moment(step.number, step.row, step.node, step.state) for step in excerpt.all)
    replicas = final_comparison(run, scenario.experiment.judge, violation, watched.final, moments, last)
    if replicas and cycle:
        replicas = replicas._replace(title="Replicas after the first round of the cycle")
    return replace(found, replicas=replicas, evidence=evidence)


def _summary(
    run: ScriptedSimulation, excerpt: Excerpt, watched: Watched, original: dict[str, int]
) -> dict[str, Any]:
    summary = {
        "minimized": _reduction(original, run),
        "faults": fault_lines(run, excerpt),
        AT_THE_END: "" if excerpt.cycle else whereabouts(run, excerpt, watched.final),
        "key steps": [step.number for step in excerpt.key_steps],
        "focus": excerpt.focus.number,
        "ranking": [step.number for step in excerpt.ranked],
    }
    if excerpt.cycle:
        summary[STATE_THEN] = storm_state_lines(excerpt, watched.final)
    return summary


def _evidence(scenario: _Scenario, outcome: Outcome, excerpt: Excerpt) -> tuple[tuple[str, str], ...]:
    """Describe a stall, and add the origin of what was left over to the excerpt's key steps."""
    if not excerpt.has_stalled:
        return ()
    program = scenario.experiment.program
    given = []
    if isinstance(program, LocalProgram):
        given = [id for id, role in outcome.run.system.members if is_given_class(program.role(role))]
    stall = Stall(outcome.run, excerpt, given)
    excerpt.add_key_steps(stall.origins)
    return tuple(stall.rows(_conditions(scenario, outcome, stall)))


def _conditions(scenario: _Scenario, outcome: Outcome, stall: Stall) -> Evaluated:
    """If the nodes run in this process, repeat the run to see the conditions in the ignored steps."""
    program = scenario.experiment.program
    if not (stall.ignored and isinstance(program, LocalProgram)):
        return {}
    traced = Traced(program, chain.from_iterable(ignored.numbers for ignored in stall.ignored))
    again = scenario.attempt(outcome.omitted, traced)
    return traced.conditions if again.run.events == outcome.run.events else {}


def _reduction(original: dict[str, int], run: ScriptedSimulation) -> str:
    parts = [
        f"from {counted(original[group], noun)} to {left:,}"
        for group, noun in ((FAULTS, "fault"), (OPERATIONS, "operation"))
        if (left := len(run.injected_of(group))) < original.get(group, 0)
    ]
    return f"{', and '.join(parts)}; the same check still fails" if parts else ""


def fail(current: Trial, experiment: Experiment, violation: Violation, schedule: Sequence[Step]) -> None:
    """Fail the check with the shortest schedule found."""
    raise failure_of(violation, _shrunk(current, experiment, violation, schedule))


def _shrunk(
    current: Trial, experiment: Experiment, violation: Violation, schedule: Sequence[Step]
) -> Counterexample:
    if violation.is_unwritten:
        raise Unwritten(violation.what)
    if not current.explains:
        raise failure_of(violation)
    found = counterexample(
        experiment, schedule, violation, check=current.check.exercise, seed=experiment.seed
    )
    label = {"name": current.check.name, "experiment": current.experiments}
    return replace(found, setup={**label, **found.setup})
