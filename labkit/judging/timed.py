"""Run one scenario of a check in the simulator, and turn a failure into a small counterexample.

``randomized_testing`` calls ``play_one`` for each seed. It returns if the run passes, and otherwise raises
``CheckViolation``. A failing run can have thousands of steps, so it is reduced in the first way that applies:

1. If its steps also fail without a clock, that untimed *schedule* is shrunk (``runs.shrink``).
2. A *message storm*, in which messages multiply without end, is stopped after the first round of its cycle.
3. Otherwise, the run is *minimized*: repeated without some of its faults and operations (``minimize``).

A minimized run must have the same *signature* as the original: it violates the same invariant or assertion.

The counterexample's ``setup`` dict records the result for a later replay. Its "kind" is "schedule" in the
first case, and "run" in the others. After minimization, "omitted" lists what was left out.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from typing import NamedTuple, NoReturn

from labkit.diagnosis.step_recorder import Watched
from labkit.diagnosis.storm import storm_in
from labkit.judging.minimize import EVENTS, FinishedRun, Minimizer
from labkit.judging.replayed import Replayed
from labkit.judging.timed_report import with_report
from labkit.judging.timed_scenario import Play as Play
from labkit.judging.timed_scenario import TimedScenario
from labkit.judging.timed_scenario import assertion_text as assertion_text
from labkit.judging.verdict import NotExercised, Trial, failure_of
from labkit.nodes.counterexample import Counterexample, ScheduleStep
from labkit.nodes.facts import STORM, Violation
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.program import LocalProgram, Program, Unwritten
from labkit.runs.duplicates import duplicates_of
from labkit.runs.explorer import Experiment, schedule_of
from labkit.runs.injections import FAULTS, OPERATIONS, group_of
from labkit.runs.network import Link
from labkit.runs.shrink import STEPS_MAX, counterexample
from labkit.runs.simulation import Simulation
from labkit.runs.timing_feasibility import pace_of

RECORDED_EVENTS_MAX = 15_000
"""Node states are recorded for the report only if the run has at most this many events.

This applies to in-process runs with the notebook's default budget. For other runs, the limit is STEPS_MAX.
"""
BUDGET_FACTOR_MIN = 3
"""A run is minimized only if the event budget exceeds this many times the length of its trace."""


class Played(NamedTuple):
    """The size of a run that passed: its number of events, and its fault counts by kind."""

    events: int
    faults: Counter[str]


@without_collection()  # skip garbage collection: the trace is freed on return anyway
def play_one(
    current: Trial, experiment: Experiment, play: Play, link: Link | None, *, reducible: bool = False
) -> Played:
    """Run ``play(run)`` on a new simulation, and fail the check if the run contains a violation.

    `current` is the state of the running check, and `experiment` has the program, the system and the seed.
    `reducible` says that a correct program passes the scenario with any subset of its faults.
    """
    scenario = TimedScenario(current, experiment, play, link, reducible, random.getstate())
    run = Simulation(
        experiment.program, experiment.system, seed=experiment.seed, link=link, derive=experiment.derive
    )
    with closing(run):
        violation, signature = scenario.judge(run)

    def rerun(program: Program) -> Simulation:
        return scenario.attempt(omitted=(), program=program).run

    if saved := current.replaying:  # the check is repeating a saved counterexample
        current.replayed = Replayed(experiment, run, violation, rerun)
        if saved.setup.get("omitted"):
            _replay_minimized(scenario, saved, signature)
    if violation:
        _shrink_and_fail(scenario, run, violation, signature)
    current.goals.update(run.goals)
    if not run.events:
        raise NotExercised("the scenario ran no events: advance time with run.run(until_ms)")
    return Played(run.events, run.faults)


def _replay_minimized(scenario: TimedScenario, saved: Counterexample, original_signature: object) -> None:
    """Replay the minimized run, and raise if it fails. `original_signature` is None if the original passed.

    If only the original run fails, the caller reports the failure.
    """
    outcome = scenario.attempt(
        [(kind, first_us, last_us) for kind, first_us, last_us in saved.setup["omitted"]]
    )
    if outcome.violation and _shows_bug(scenario, outcome, original_signature):
        if outcome.violation.is_unwritten:  # the run needs an exercise that has no answer yet
            raise Unwritten(outcome.violation.what)
        if not scenario.current.explains:  # the caller wants no counterexample
            _store_for_debugger(scenario, outcome)
            raise failure_of(outcome.violation)
        _record_and_fail(scenario, saved, outcome)
    if original_signature is None:
        _store_for_debugger(scenario, outcome._replace(violation=None))


def _shows_bug(scenario: TimedScenario, minimized: FinishedRun, original_signature: object) -> bool:
    """Whether a minimized run's failure counts. Omissions can make even a correct program fail."""
    if not minimized.signature:  # the scenario itself raised an unexpected exception
        return False
    if minimized.is_unsafe or minimized.signature == original_signature:
        return True
    return scenario.reducible and all(group_of(kind) == FAULTS for kind, _, _ in minimized.omitted)


def _store_for_debugger(scenario: TimedScenario, outcome: FinishedRun) -> None:
    """Store the run as the result of the check's replay, for the debugger."""

    def rerun(program: Program) -> Simulation:
        return scenario.attempt(outcome.omitted, program).run

    scenario.current.replayed = Replayed(scenario.experiment, outcome.run, outcome.violation, rerun)


def _shrink_and_fail(
    scenario: TimedScenario, run: Simulation, violation: Violation, signature: object
) -> NoReturn:
    """Fail with a short untimed schedule or, if the failure depends on time, a minimized timed run."""
    schedule = schedule_of(run.trace)
    untimed = _with_network_of(run, scenario.experiment)
    example = _shrunk_counterexample(scenario.current, untimed, violation, schedule)
    outcome = FinishedRun(run, violation, signature, omitted=())  # type: ignore[arg-type]
    is_storm = violation.rule == STORM
    example = replace(example, is_unsafe=outcome.is_unsafe and not is_storm)

    fails_without_time = example.setup["kind"] != "run"
    is_bare_node_class = isinstance(scenario.experiment.program, type)  # only a ``Program`` can be recorded
    if fails_without_time or is_bare_node_class:
        raise failure_of(violation, example)
    if is_storm:
        with suppress(Exception):  # a value that cannot be formatted must not change the verdict
            example = _described_storm(scenario, example, run, violation)
        raise failure_of(violation, example)
    example, outcome = _minimized(scenario, example, outcome)
    _record_and_fail(scenario, example, outcome)


def _with_network_of(run: Simulation, experiment: Experiment) -> Experiment:
    """Return `experiment` with the timing, losses and duplicates of `run`, for an untimed replay."""
    pace = pace_of(run.trace, run.network.channels)  # the bounds on message delays and timers
    duplicates = duplicates_of(run.trace)
    gaps = experiment.system.fifo and not pace.lossless  # whether a FIFO link may skip messages
    return replace(experiment, gaps=gaps, pace=pace, duplicates=duplicates)


def _minimized(
    scenario: TimedScenario, example: Counterexample, outcome: FinishedRun
) -> tuple[Counterexample, FinishedRun]:
    """Return `example` with the run's original size, and the smallest run found that fails in the same way.

    Both are unchanged if the budget is too small, or if the failure does not recur.
    """
    current = scenario.current
    event_budget = EVENTS[current.budget] if current.minimizes and _is_local(scenario) else 0
    if event_budget <= BUDGET_FACTOR_MIN * len(outcome.run.trace):
        return example, outcome
    original = scenario.attempt(omitted=())  # unlike the first run, this one lists what it injects
    if original.signature != outcome.signature:
        return example, outcome

    if _is_known_minimal(current.replaying):
        smallest = original
    else:
        smallest = Minimizer(scenario.attempt, original, event_budget, scenario.reducible).minimize()
    original_counts = {group: len(original.run.injected_of(group)) for group in (FAULTS, OPERATIONS)}
    setup = {**example.setup, "omitted": [], "original": original_counts}
    return replace(example, setup=setup), smallest


def _is_known_minimal(saved: Counterexample | None) -> bool:
    """Whether the minimizer has already tried the saved run, and could omit nothing."""
    return saved is not None and "omitted" in saved.setup and not saved.setup["omitted"]


def _is_local(scenario: TimedScenario) -> bool:
    """Whether the nodes run in this process, where events run several times as fast as in the sandbox."""
    return isinstance(scenario.current.program or scenario.experiment.program, LocalProgram)


def _recording_program(scenario: TimedScenario, events: int) -> Watched:
    """Wrap the program to record a run of `events` events."""
    has_default_budget = scenario.current.budget == "public"
    limit = RECORDED_EVENTS_MAX if has_default_budget and _is_local(scenario) else STEPS_MAX
    return Watched(scenario.experiment.program, with_states=events <= limit)  # type: ignore[arg-type]


def _described_storm(
    scenario: TimedScenario, example: Counterexample, run: Simulation, violation: Violation
) -> Counterexample:
    """Repeat the run up to the first round of the storm's cycle, and describe that part of it."""
    storm = storm_in(run.trace)
    if storm is None:
        return example
    violation = storm.described(violation, run.events, run.now_ms)
    last_step_number = storm.round[-1].number

    recorder = _recording_program(scenario, last_step_number)
    repeated = scenario.attempt(omitted=(), program=recorder, stop=(last_step_number, violation))
    if repeated.run.events != last_step_number:  # the program is nondeterministic
        return replace(example, what=violation.what)
    example = with_report(scenario, example, repeated, violation, recorder, storm.numbers)
    return replace(example, events=run.events)


def _record_and_fail(scenario: TimedScenario, example: Counterexample, outcome: FinishedRun) -> NoReturn:
    """Repeat the run to record the node states, and raise CheckViolation with the counterexample."""
    current = scenario.current
    recorder = _recording_program(scenario, outcome.run.events)
    repeated = scenario.attempt(outcome.omitted, recorder)
    violation = repeated.violation
    # If the failure does not recur, the program is nondeterministic.
    if violation is None or repeated.signature != outcome.signature or not recorder.calls:
        raise failure_of(outcome.violation or Violation(example.rule, example.what), example)
    if current.replaying:
        _store_for_debugger(scenario, outcome)  # not `repeated`, whose program records every state
    with suppress(Exception):  # a value that cannot be formatted must not change the verdict
        example = with_report(scenario, example, repeated, violation, recorder)
    raise failure_of(violation, example)


def fail(
    current: Trial, experiment: Experiment, violation: Violation, schedule: Sequence[ScheduleStep]
) -> None:
    """Fail the check with the shortest schedule found."""
    raise failure_of(violation, _shrunk_counterexample(current, experiment, violation, schedule))


def _shrunk_counterexample(
    current: Trial, experiment: Experiment, violation: Violation, schedule: Sequence[ScheduleStep]
) -> Counterexample:
    """Shrink a failing schedule, and label it for replay. If no counterexample is needed, end the check."""
    if violation.is_unwritten:
        raise Unwritten(violation.what)
    wants_counterexample = current.explains
    if not wants_counterexample:
        raise failure_of(violation)
    example = counterexample(
        experiment, schedule, violation, check=current.check.exercise, seed=experiment.seed
    )
    label = {"name": current.check.name, "experiment": current.experiments}
    return replace(example, setup={**label, **example.setup})
