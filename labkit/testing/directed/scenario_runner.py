"""The three ways in which ``drive`` runs scenarios. A failure raises ``CheckViolation``."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from labkit.nodes.facts import RAISED, STORM
from labkit.nodes.handles.program import Program
from labkit.nodes.system import System
from labkit.runs.network import Link
from labkit.runs.schedules.experiment import Judge
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.directed.series import Series
from labkit.testing.seeded_runs.coverage import requiring_coverage
from labkit.testing.seeded_runs.simulation_testing import numbered_scenarios, scenarios
from labkit.testing.verdicts.check_types import CheckViolation, Requirement
from labkit.testing.verdicts.trials import trial


@dataclass(frozen=True)
class ScenarioRunner:
    """Simulates `system`. `new_driver` creates each run's ``Driver``, and `judge` checks the finished run."""

    program: Program
    system: System
    link: Link | None
    judge: Judge
    new_driver: Callable[[Simulation], Any]

    def run_lab_scenario(self, scenario: Callable[[Any], object], runs: int) -> None:
        """Run a scenario of a lab's check under `runs` seeds."""

        def play(run: Simulation) -> None:
            scenario(self.new_driver(run))

        with titled_by_invariant():
            scenarios(self.program, self.system, play, runs=runs, link=self.link, judge=self.judge)

    def run_series(self, series: Series) -> None:
        """Run a series, such as a ``Sweep``, which has a different scenario for each run."""

        def play(run: Simulation, number: int) -> None:
            series.play(self.new_driver(run), number)

        with titled_by_invariant():
            numbered_scenarios(
                self.program, self.system, play, series.numbers(), link=self.link, judge=self.judge
            )

    def run_learners_scenario(self, scenario: Callable[[Any], object], runs: int, *, has_judge: bool) -> None:
        """Run a scenario that a learner wrote. Unlike a lab's, its result counts."""

        def play(run: Simulation) -> object:
            return scenario(self.new_driver(run))

        with requiring_coverage(self.program, self.system, has_judge=has_judge, has_scenario=True):
            scenarios(self.program, self.system, play, runs=runs, link=self.link, judge=self.judge)


@contextmanager
def titled_by_invariant() -> Iterator[None]:
    """Make a violated invariant the failure's title, since the check's title describes its scenario."""
    try:
        yield
    except CheckViolation as failure:
        check = trial().check
        example = failure.counterexample
        other_failures = (check.title, RAISED, STORM)  # an assertion, an exception, a flood of messages
        if failure.rule is None and example is not None and example.rule not in other_failures:
            failure.rule = Requirement(example.rule, look_at=check.look_at)
        raise
