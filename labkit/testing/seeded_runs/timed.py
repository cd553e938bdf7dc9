"""Run one scenario of a check with one seed, as a timed run.

``play_one`` returns if the run passes, and otherwise raises ``CheckViolation`` with a small counterexample.

When the learner replays a minimized counterexample, both the original and the minimized run are repeated.
"""

import random
from collections import Counter
from contextlib import closing
from typing import NamedTuple

from labkit.nodes.handles.program import Unwritten
from labkit.reports.counterexample import Counterexample
from labkit.runs.network import Link
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.simulator.injections import FAULTS, OmittedPeriod, group_of
from labkit.runs.simulator.simulation import Simulation
from labkit.support.interpreter.garbage_collection import gc_disabled
from labkit.testing.seeded_runs.omission_policy import FinishedRun
from labkit.testing.seeded_runs.schedule_failure import fail_early
from labkit.testing.seeded_runs.timed_scenario import Play, TimedScenario
from labkit.testing.verdicts.assertions import failure_of
from labkit.testing.verdicts.check_types import NotExercised
from labkit.testing.verdicts.trials import Trial

NO_EVENTS = "the scenario ran no events: advance time with run.run(until_ms)"


class Played(NamedTuple):
    """The size of a run that passed: its number of events, and its fault counts by kind."""

    events: int
    faults: Counter[str]


@gc_disabled()  # skip garbage collection: the trace is freed on return anyway
def play_one(
    current: Trial, experiment: Experiment, play: Play, link: Link | None, *, reducible: bool = False
) -> Played:
    """Run ``play(run)`` on a new simulation, and fail the check if the run contains a violation.

    `experiment` has the program, the system and the seed. `reducible` says that a correct program passes the
    scenario with any subset of its faults.
    """
    scenario = TimedScenario(current, experiment, play, link, reducible, random.getstate())
    run = Simulation(
        experiment.program, experiment.system, seed=experiment.seed, link=link, derive=experiment.derive
    )
    with closing(run):
        violation, signature = scenario.run_and_check(run)

    if saved := current.replaying:  # the check is repeating a saved counterexample
        scenario.store_for_debugger(run, violation)
        if saved.setup.get("omitted"):
            _replay_minimized(scenario, saved, signature)
    if violation:
        fail_early(current, violation)  # raises if no counterexample is needed
        from labkit.testing.seeded_runs.timed_failure import (
            reduced_failure,  # imported late: only a failure needs it
        )

        raise reduced_failure(scenario, run, violation, signature)  # searches for a small counterexample
    current.note_coverage(run)
    current.goals.update(run.goals)
    if not run.events or (run.events == run.early_boots and not run.now_us):
        raise NotExercised(NO_EVENTS)
    return Played(run.events, run.faults)


def _replay_minimized(scenario: TimedScenario, saved: Counterexample, original_signature: object) -> None:
    """Replay the minimized run, and raise if it fails. `original_signature` is None if the original passed.

    The minimized run replaces the original one in the debugger, unless only the original shows a bug. In that
    case, the caller reports the failure.
    """
    omitted = [OmittedPeriod(kind, first_us, last_us) for kind, first_us, last_us in saved.setup["omitted"]]
    outcome = scenario.attempt(omitted)
    violation = outcome.violation
    if not violation or not _shows_bug(scenario, outcome, original_signature):
        original_passed = original_signature is None
        if original_passed:
            scenario.store_for_debugger(outcome.run, violation=None, omitted=omitted)
        return

    if violation.is_unwritten:  # the run needs an exercise that has no answer yet
        raise Unwritten(violation.what)
    if not scenario.current.explains:  # the caller wants no counterexample
        scenario.store_for_debugger(outcome.run, violation, omitted)
        raise failure_of(violation)
    from labkit.testing.seeded_runs.timed_failure import (
        described_failure,  # imported late: only a failure needs it
    )

    # The run is already small, so it only needs a report. This also stores it for the debugger.
    raise described_failure(scenario, saved, outcome)


def _shows_bug(scenario: TimedScenario, minimized: FinishedRun, original_signature: object) -> bool:
    """Whether a minimized run's failure counts. Omissions can make even a correct program fail."""
    if not minimized.signature:  # the scenario itself raised an unexpected exception
        return False
    if minimized.is_unsafe:  # it violates a safety property, which must hold whatever is omitted
        return True
    if minimized.signature == original_signature:
        return True
    return scenario.reducible and all(group_of(kind) == FAULTS for kind, _, _ in minimized.omitted)
