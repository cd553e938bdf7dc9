"""Identify a single run of a student's program, and record its result and cost.

A check usually simulates many systems and workloads, each under several seeds. The search for oral questions
runs only one at a time: ``Scenario(check, number=3, seed="a")`` is the third.
"""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from labkit.nodes.facts import Violation
from labkit.reports.counterexample import Counterexample
from labkit.runs.simulator.injections import FAULTS, FOREVER
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.replayed import Replayed

WHOLE_CHECK = 0
"""The scenario number for a check that has no scenarios, such as a test of one node."""


@dataclass
class EventBudget:
    """The number of events that a student's programs may use, and have used."""

    events: int
    spent: int = 0

    @property
    def left(self) -> int:
        """The number of events that remain."""
        return max(0, self.events - self.spent)


@dataclass(frozen=True, slots=True)
class Scenario:
    """One run of a check. `number` counts the check's scenarios from 1, or is WHOLE_CHECK."""

    check: Check
    number: int
    seed: str
    tries_without_faults: bool = False
    """Whether to repeat the run without its faults, and report that run if it fails too."""

    @property
    def is_whole_check(self) -> bool:
        """Whether the check has no scenarios, and therefore runs as a whole."""
        return self.number == WHOLE_CHECK

    def as_replay(self) -> Counterexample | None:
        """Return a counterexample without steps: a check runs a single scenario only when it replays one."""
        if self.is_whole_check:
            return None
        seed = f"{self.seed}/{self.number}/0"
        # A check calls its scenarios "experiments". The kind "run" selects a timed simulation.
        setup: dict[str, Any] = {"experiment": self.number, "kind": "run"}
        if self.tries_without_faults:
            setup["omitted"] = [[FAULTS, 0, FOREVER]]  # all faults, from time 0 on
        return Counterexample(
            self.check.exercise, rule="", what="", steps=(), events=0, seed=seed, setup=setup
        )


@dataclass(frozen=True, slots=True)
class ScenarioResult:
    """The result of a scenario. `verdict` is None if the run reached a limit."""

    scenario: Scenario
    verdict: Verdict | None
    events: int
    violation: Violation | None = None
    faults: Counter[str] = field(default_factory=Counter)
    """How often each kind of fault occurred."""
    probes: Counter[str] = field(default_factory=Counter)
    """How often each probe fired. A probe is an added print that shows when a change would matter."""
    scenario_count: int = 0
    """How many of the check's scenarios were run or skipped."""
    has_clients: bool = False
    failed_run: Replayed | None = None

    @property
    def passed(self) -> bool:
        """Whether the run ended without a failure."""
        return self.verdict is not None and self.verdict.passed
