"""Run a check's scenario in the simulator, and repeat it without some of its faults and operations.

``timed_failure`` uses this to minimize a failure:

    violation, signature = scenario.run_and_check(run)     # the first run fails
    outcome = scenario.attempt([OmittedPeriod("crash")])   # repeat it without its crashes
    outcome.signature == signature                         # if so, the failure does not need those crashes

For a failed assertion, the signature is the call stack. For any other violation, it is the invariant's name
and the location of its exception, if any.

Apart from the scenario's assertions, violations come from:

    run.violation            an invariant that was violated during the run
    experiment.judge(run)    the check's test of the finished run, for example for linearizability
    experiment.verdict(run)  the former if there is one, and otherwise the latter
"""

import random
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.nodes.capture import printing
from labkit.nodes.facts import STORM, Violation
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import Program
from labkit.nodes.inspection.tracebacks import origin
from labkit.runs.network import Link
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.simulator.injections import OmittedPeriod
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.seeded_runs.omission_policy import FinishedRun
from labkit.testing.verdicts.check_types import CheckViolation
from labkit.testing.verdicts.failed_assertions import assertion_text, call_stack, violation_of_assertion
from labkit.testing.verdicts.goals import GoalMissed
from labkit.testing.verdicts.replayed import Replayed
from labkit.testing.verdicts.trials import Trial

Play = Callable[[Simulation], object]
"""A scenario: a function that advances a simulation, injects faults, and makes assertions with ``expect``."""


class JudgedRun(NamedTuple):
    """The violation in a run and its signature, if the run failed."""

    violation: Violation | None
    signature: object


_PASSED = JudgedRun(violation=None, signature=None)


@dataclass(frozen=True)
class TimedScenario:
    """Everything that is needed to repeat a timed run.

    ``experiment`` has the program, system, seed and judge.
    ``reducible`` is true if a correct program passes ``play`` with any subset of its faults.
    """

    current: Trial
    experiment: Experiment
    play: Play
    link: Link | None
    reducible: bool
    random_state: tuple[Any, ...]
    """The state of the ``random`` module before the run, in case a handler uses it."""

    def attempt(
        self,
        omitted: Sequence[OmittedPeriod],
        program: Program | None = None,
        stop: tuple[int, Violation] | None = None,
    ) -> FinishedRun:
        """Repeat the run without the `omitted` faults and operations.

        `program` replaces the scenario's own. `stop` ends the run after that many events with that violation.
        If the scenario raises an unexpected exception, the outcome's ``signature`` is None.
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
        # Only the first run reports what handlers print (``printing.sample``) and which unanswered exercises
        # they reach (``stops``), so turn both off.
        token = printing.sample.set(None)
        try:
            with closing(run), stops.ignored():
                violation, signature = self.run_and_check(run)
        except Exception as error:
            violation = Violation(self.current.check.title, str(error))
            signature = None
        finally:
            printing.sample.reset(token)
        return FinishedRun(run, violation, signature, tuple(omitted))

    def run_and_check(self, run: Simulation) -> JudgedRun:
        """Run the scenario, and then check the run."""
        run.invariant = self.experiment.invariant
        try:
            self.play(run)
        except GoalMissed:  # the scenario gave up waiting for a state, so only safety violations count
            if not self._is_unsafe(run):
                return _PASSED
        except Exception as error:
            if run.violation is None:  # an earlier invariant violation takes precedence over this error
                assertion_type = AssertionError if self.current.is_own_test else CheckViolation
                if not isinstance(error, assertion_type):
                    raise
                message = assertion_text(error) if self.current.is_own_test else str(error)
                violation = violation_of_assertion(error, self.current.check.title, message)
                return JudgedRun(violation, signature=call_stack(error))
        return self._check_finished(run)

    def store_for_debugger(
        self, run: Simulation, violation: Violation | None, omitted: Sequence[OmittedPeriod] = ()
    ) -> None:
        """Make `run` the result of the check's replay, which the debugger opens."""

        def rerun(program: Program) -> Simulation:
            return self.attempt(omitted, program).run

        self.current.replayed = Replayed(self.experiment, run, violation, rerun)

    def _check_finished(self, run: Simulation) -> JudgedRun:
        violation = self._safety_violation_in_storm(run) or self.experiment.verdict(run)
        if not violation:
            return _PASSED
        return JudgedRun(violation, signature=(violation.rule, origin(violation.what)))

    def _is_unsafe(self, run: Simulation) -> bool:
        """Whether the run violated an invariant, or the judge finds a safety violation in it."""
        violation = self.experiment.verdict(run)
        return bool(violation and (run.violation or violation.safety))

    def _safety_violation_in_storm(self, run: Simulation) -> Violation | None:
        """If the run was stopped for sending too many messages, return a safety violation in it, if any."""
        if run.violation and run.violation.rule == STORM and self.experiment.judge:
            with suppress(Exception):  # a judge may expect a complete run
                violation = self.experiment.judge(run)
                return violation if violation and violation.safety else None
        return None
