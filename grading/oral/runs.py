"""The records with which the search for oral questions describes runs of a student's program.

A *check* is one of a lab's tests, and a *scenario* is a simulated system with its workload and faults.
A check usually runs many scenarios, each under several seeds. The search needs much less, so it runs one
``Scenario`` under one seed, and gets a ``ScenarioResult``. To explain a failure, it repeats that run and
records an ``Observation``, with a ``HandlerCall`` for each handler call. ``metering`` does the running.

Cost is counted in *events*: one for each handler call.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from grading.oral.harm import Harm
from labkit.judging.replayed import Replayed
from labkit.judging.verdict import Check, Verdict
from labkit.nodes.background import Background, background_of
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.facts import Violation
from labkit.nodes.node import Effect
from labkit.nodes.steps import steps_in
from labkit.nodes.trace import Event
from labkit.runs.runtime import Runtime
from labkit.runs.scripted import FAULTS, FOREVER
from labkit.state.declaration import Snapshot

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
        """Return a counterexample without steps. Replaying it makes the check run just this scenario."""
        if self.is_whole_check:
            return None
        seed = f"{self.seed}/{self.number}/0"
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


@dataclass(slots=True)
class HandlerCall:
    """One recorded handler call."""

    event: Event
    clock_us: int | None
    effects: list[Effect]
    """The sends, saves and so on that the handler requested, even those that a crash prevented."""
    reports: list[str]
    """The lines that the handler printed. They are not among its `effects`."""
    before: Snapshot
    state: Snapshot
    """The node's state after the call. Like the one `before`, it is empty unless it was requested."""
    cut: int | None = None
    """If the node crashed in this call, the number of effects that took place."""
    output: Sequence[Effect] = ()
    """The effects together with the prints, in order."""

    @property
    def crashes(self) -> bool:
        """Whether the node crashed in this call."""
        return self.cut is not None

    @property
    def done(self) -> list[Effect]:
        """The effects that took place."""
        return self.effects[: self.cut]


@dataclass(frozen=True, slots=True)
class Observation:
    """A recorded repetition of a failed run, with some version of the program.

    It `fails` if the failure recurs. It neither `fails` nor `passes` if it reached a limit, or failed in
    another way. A test of one node has no `simulation`.
    """

    calls: list[HandlerCall]
    simulation: Runtime | None = None
    fails: bool = False
    passes: bool = False
    harm: Harm | None = None
    """What a client saw go wrong, such as a lost write."""

    def __post_init__(self) -> None:
        """Copy the crashes within handlers from the trace to the calls."""
        if not (self.simulation and self.calls):
            return
        steps = [step for step in steps_in(self.simulation.trace) if step.runs_handler]
        for call, step in zip(self.calls, steps, strict=False):
            call.cut = step.cut

    def background(self) -> Background | None:
        """If the program runs on a replicated log that the lab provides, return that log's declaration."""
        return background_of(self.simulation.trace) if self.simulation else None
