"""Reduce a failed simulation, which can have thousands of steps, to a small counterexample.

The first of these ways that applies is used:

1. If its steps also fail without a clock, that untimed schedule is shrunk (``shrinking.shrink``).
2. A message storm is stopped after the first round of its cycle.
3. Otherwise, the run is minimized (``minimize``).

A minimized run must have the same signature as the original.

The counterexample's ``setup`` dict records the result for a later replay. Its "kind" is "schedule" in the
first case, and "run" in the others. After minimization, "omitted" lists what was left out.

Throughout, `outcome` is a simulation with its violation, and `example` is the report that is built from it.
"""

from contextlib import suppress
from dataclasses import replace

from labkit.nodes.facts import STORM, Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.reports.diagnosis.storm import most_frequent_message, storm_in
from labkit.reports.recording.recorder import TimedRunRecorder
from labkit.reports.shrinking.shrink import STEPS_MAX
from labkit.runs.runtime import Condition, Runtime
from labkit.runs.schedules.experiment import Experiment, schedule_of
from labkit.runs.schedules.timing_feasibility import pace_of
from labkit.runs.schedules.world import duplicates_of
from labkit.runs.simulator.injections import FAULTS, OPERATIONS
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.seeded_runs.minimize import EVENTS, Minimizer
from labkit.testing.seeded_runs.omission_policy import FinishedRun
from labkit.testing.seeded_runs.schedule_failure import shrunk_counterexample
from labkit.testing.seeded_runs.timed_report import with_report
from labkit.testing.seeded_runs.timed_scenario import TimedScenario
from labkit.testing.verdicts.assertions import failure_of
from labkit.testing.verdicts.check_types import CheckViolation

RECORDED_EVENTS_MAX = 15_000
"""Node states are recorded for the report only if the run has at most this many events.

This applies to in-process runs with the notebook's default budget. For other runs, the limit is STEPS_MAX.
"""

BUDGET_FACTOR_MIN = 3
"""A run is minimized only if the event budget exceeds this many times the length of its trace."""


def reduced_failure(
    scenario: TimedScenario, run: Simulation, violation: Violation, signature: object
) -> CheckViolation:
    """Return the exception that reports `violation`, with the smallest counterexample found."""
    schedule = schedule_of(run.trace)
    untimed = _with_network_of(run, scenario.experiment)
    if scenario.current.is_own_test and not violation.safety:
        untimed = replace(untimed, judge=None)  # it may test liveness, which any run fails that stops early
    untimed = replace(untimed, invariant=_untimed_invariant(run))
    # This always returns a counterexample. If way 1 does not apply, its kind is "run" and it is not shrunk.
    example = shrunk_counterexample(scenario.current, untimed, violation, schedule)
    outcome = FinishedRun(run, violation, signature, omitted=())  # type: ignore[arg-type]
    is_storm = violation.rule == STORM
    example = replace(example, is_unsafe=outcome.is_unsafe and not is_storm)

    fails_without_time = example.setup["kind"] != "run"
    is_bare_node_class = isinstance(scenario.experiment.program, type)  # only a ``Program`` can be recorded
    if fails_without_time or is_bare_node_class:
        return failure_of(violation, example)
    if is_storm:
        with suppress(Exception):  # a value that cannot be formatted must not change the verdict
            example = _described_storm(scenario, example, run, violation)
        return failure_of(violation, example)
    example, smallest = _minimized(scenario, example, outcome)
    return described_failure(scenario, example, smallest)


def described_failure(
    scenario: TimedScenario, example: Counterexample, outcome: FinishedRun
) -> CheckViolation:
    """Repeat a failed run to record the node states, and return the exception that reports it."""
    recorder = _recording_program(scenario, outcome.run.events)
    repeated = scenario.attempt(outcome.omitted, recorder)
    violation = repeated.violation
    # If the failure does not recur, the program is nondeterministic.
    if violation is None or repeated.signature != outcome.signature or not recorder.steps:
        return failure_of(outcome.violation or Violation(example.rule, example.what), example)
    if scenario.current.replaying:
        # The debugger does not get `repeated`, whose program records every state.
        scenario.store_for_debugger(outcome.run, outcome.violation, outcome.omitted)
    with suppress(Exception):  # a value that cannot be formatted must not change the verdict
        example = with_report(scenario, example, repeated, violation, recorder)
    return failure_of(violation, example)


def _with_network_of(run: Simulation, experiment: Experiment) -> Experiment:
    """Return `experiment` with the timing, losses and duplicates of `run`, for an untimed replay."""
    pace = pace_of(run.trace, run.network.channels)  # the bounds on message delays and timers
    duplicates = duplicates_of(run.trace)
    gaps = experiment.system.fifo and not pace.lossless  # whether a FIFO link may skip messages
    return replace(experiment, gaps=gaps, pace=pace, duplicates=duplicates)


def _untimed_invariant(run: Simulation) -> Condition | None:
    """Return the invariant for an untimed replay of `run`, or None if that would see different states."""
    invariant = run.invariant
    if invariant is None or any(
        run.trace.of_kind("crash", "pause")
    ):  # without a clock, every node is running
        return None

    def if_applicable(world: Runtime) -> Violation | None:
        with suppress(AttributeError, TypeError):  # it reads the clock
            return invariant(world)
        return None

    return if_applicable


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
    # "omitted" marks the run as minimized. ``with_report`` fills it in later, from ``smallest.omitted``.
    setup = {**example.setup, "omitted": [], "original": original_counts}
    return replace(example, setup=setup), smallest


def _is_known_minimal(saved: Counterexample | None) -> bool:
    """Whether the minimizer has already tried the saved run, and could omit nothing."""
    return saved is not None and "omitted" in saved.setup and not saved.setup["omitted"]


def _is_local(scenario: TimedScenario) -> bool:
    """Whether the nodes run in this process, where events run several times as fast as in the sandbox."""
    # The experiment's program may be a wrapper, such as one that makes nodes Byzantine.
    unwrapped = scenario.current.program  # None outside a check
    return isinstance(unwrapped or scenario.experiment.program, LocalProgram)


def _recording_program(scenario: TimedScenario, events: int) -> TimedRunRecorder:
    """Wrap the program to record a run of `events` events."""
    has_default_budget = scenario.current.budget == "public"
    limit = RECORDED_EVENTS_MAX if has_default_budget and _is_local(scenario) else STEPS_MAX
    return TimedRunRecorder(scenario.experiment.program, with_states=events <= limit)  # type: ignore[arg-type]


def _described_storm(
    scenario: TimedScenario, example: Counterexample, run: Simulation, violation: Violation
) -> Counterexample:
    """Repeat the run up to the first round of the storm's cycle, and describe that part of it."""
    storm = storm_in(run.trace)
    if storm is None:
        return replace(example, what=example.what + most_frequent_message(run.trace))
    violation = storm.described(violation, run.events, run.now_ms)
    last_step_number = storm.round[-1].number

    recorder = _recording_program(scenario, last_step_number)
    repeated = scenario.attempt(omitted=(), program=recorder, stop=(last_step_number, violation))
    if repeated.run.events != last_step_number:  # the program is nondeterministic
        return replace(example, what=violation.what)
    example = with_report(scenario, example, repeated, violation, recorder, storm.numbers)
    return replace(example, events=run.events)
