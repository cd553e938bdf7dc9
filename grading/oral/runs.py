"""Run single simulations of a lab's checks on a sandboxed program, within a budget of events.

A check usually runs many scenarios, each under several seeds. The search needs much less than that, so it
uses the kit's replay mechanism to run one scenario of a check under one seed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import Any

from grading.oral.probes import MARK, TAKES_EFFECT
from grading.untrusted.judge import LabJudge
from grading.untrusted.remote import RemoteProgram
from labkit.judging.verdict import Check, Trial, Verdict, run_trial
from labkit.loading.bundle import Bundle
from labkit.nodes.counterexample import Counterexample, FormattedStep, Step
from labkit.nodes.facts import Violation
from labkit.nodes.handle import Handle
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.trace import HANDLERS, Trace, event_of
from labkit.runs.scripted import FAULTS, FOREVER

LOAD_EVENTS, START_EVENTS = 2_000, 5
"""The cost of loading a program and of starting a node, counted in events."""


class OutOfEvents(BaseException):
    """Ends a run at its limit. It is not an ``Exception``, because a check would report that as a failure."""


class OutOfTime(Exception):
    """The programs have used up the CPU time that the course's settings allow for a submission."""


@dataclass
class Budget:
    """The number of events that a student's programs may use, and have used."""

    events: int
    spent: int = 0

    @property
    def left(self) -> int:
        """The number of events that remain."""
        return max(0, self.events - self.spent)


@dataclass(frozen=True, slots=True)
class Scenario:
    """One run of a check. `number` counts the check's scenarios from 1; 0 stands for a check without any."""

    check: Check
    number: int
    seed: str
    tries_without_faults: bool = False
    """Whether to repeat the run without its faults, and report that run if it fails too."""

    def as_replay(self) -> Counterexample | None:
        """Return an empty counterexample, whose replay runs just this scenario."""
        seed = f"{self.seed}/{self.number}/0"
        setup: dict[str, Any] = {"experiment": self.number, "kind": "run"}
        if self.tries_without_faults:
            setup["omitted"] = [[FAULTS, 0, FOREVER]]
        return Counterexample(self.check.exercise, "", "", (), 0, seed, setup) if self.number else None


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of a scenario. `verdict` is None if the run reached a limit."""

    scenario: Scenario
    verdict: Verdict | None
    events: int
    violation: Violation | None = None
    faults: Counter[str] = field(default_factory=Counter)
    probes: Counter[str] = field(default_factory=Counter)
    """How often each probe reported."""
    scenario_count: int = 0
    """How many of the check's scenarios were run or skipped."""
    affected_steps: tuple[FormattedStep, ...] = ()
    """The steps of an explained scenario in which the program reported that its change took effect."""

    @property
    def passed(self) -> bool:
        """Whether the run ended without a failure."""
        return self.verdict is not None and self.verdict.passed


class MeteredProgram:
    """A sandboxed program whose events are charged to a budget."""

    def __init__(self, remote: RemoteProgram, budget: Budget) -> None:
        self._remote, self._budget, self.classes = remote, budget, remote.classes
        self._limit, self._probes = 0, Counter[str]()
        self.allows_shrinking = True

    def run(
        self,
        scenario: Scenario,
        events_max: int,
        *,
        explains: bool = False,
        replaying: Counterexample | None = None,
    ) -> Outcome:
        """Run a scenario, or replay a counterexample of it. With `explains`, a failure is shrunk.

        Raises OutOfTime.
        """
        meter, start = self._remote.meter, self._budget.spent
        if meter.is_exhausted:
            raise OutOfTime
        meter.start_check()
        self._limit, self._probes = start + min(events_max, self._budget.left), Counter()
        self._remote.records_state = explains
        trial = Trial(scenario.check, scenario.seed, replaying=replaying or scenario.as_replay())
        trial.explains = explains
        try:
            verdict = run_trial(trial, self)
        except OutOfEvents:
            verdict = None
        finally:
            self._remote.reset()
        events = self._budget.spent - start
        if verdict is None or meter.exceeded:
            return Outcome(scenario, None, events)
        replayed = trial.replayed
        violation, faults = (replayed.violation, +replayed.run.faults) if replayed else (None, Counter[str]())
        affected = _affected_steps(replayed.run.trace) if replayed and explains else ()
        return Outcome(
            scenario, verdict, events, violation, faults, self._probes, trial.experiments, affected
        )

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Handle:
        """Return a handle whose calls are counted."""
        return _MeteredHandle(self._remote.handle(role, id, peers, system, seed), self)

    def call(self, function: str, *given: Any) -> Any:
        """Call one of the program's top-level functions."""
        self.charge(1)
        return self._remote.call(function, *given)

    def charge(self, events: int) -> None:
        """Count `events` that are about to happen. Raises OutOfEvents if they exceed the run's limit."""
        if self._budget.spent + events > self._limit:
            raise OutOfEvents
        self._budget.spent += events

    def without_probes(self, effects: list[Effect]) -> list[Effect]:
        """Count the probes' reports, and return the other effects."""
        others = []
        for effect in effects:
            if effect[0] == "print" and effect[1].startswith(MARK):
                self._probes[effect[1].removeprefix(MARK).strip()] += 1
            else:
                others.append(effect)
        return others


class _MeteredHandle:
    def __init__(self, handle: Handle, program: MeteredProgram) -> None:
        self._handle, self._program = handle, program

    def start(self, storage: Mapping[str, Any], incarnation: int, now_us: int | None) -> list[Effect]:
        effects = self._event(START_EVENTS, self._handle.start, storage, incarnation, now_us)
        # Shrinking replays a run without a clock. If that replay does not reproduce the failure, the kit
        # reports an excerpt of the timed run instead.
        is_refused = now_us is None and not self._program.allows_shrinking
        return [("error", "untimed replays are disabled")] if is_refused else effects

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        return self._event(1, self._handle.deliver, source, message, now_us)

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._event(1, self._handle.fire, timer, now_us)

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        return self._event(1, self._handle.invoke, operation, now_us)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._handle, name)  # the other methods run no handler

    def _event(self, cost: int, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        self._program.charge(cost)
        return self._program.without_probes(handler(*arguments))


def _affected_steps(trace: Trace) -> tuple[FormattedStep, ...]:
    """Return the steps that printed TAKES_EFFECT, numbered as in an excerpt of the run."""
    handlers, affected = [], {}
    for event in map(event_of, trace.rows):
        if event.kind in HANDLERS:
            handlers.append(event)
        elif event.kind == "print" and event.data.strip() == TAKES_EFFECT:
            affected[len(handlers)] = handlers[-1]
    return tuple(
        FormattedStep(
            Step(
                event.kind,
                event.node,
                event.peer,
                () if event.kind == "start" and event.id == 1 else event.data,
            ),
            at_ms=round((event.time_us or 0) / 1000, 1),
            number=number,
        )
        for number, event in affected.items()
    )


@contextmanager
def loaded(judge: LabJudge, program: Bundle, budget: Budget) -> Iterator[MeteredProgram]:
    """Load a program in the judge's sandbox. Raises ProgramError if it cannot be loaded."""
    budget.spent += min(LOAD_EVENTS, budget.left)
    with closing(judge.load(program)) as remote:
        yield MeteredProgram(remote, budget)
