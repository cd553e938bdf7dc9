"""Run single simulations of a lab's checks on a sandboxed program, within a budget of events.

A check usually runs many scenarios, each under several seeds. The search needs much less than that, so it
uses the kit's replay mechanism to run one scenario of a check under one seed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from typing import Any

from grading.oral.harm import Harm
from grading.oral.probes import MARK
from grading.untrusted.affinity import on_one_core
from grading.untrusted.codec import Codec
from grading.untrusted.judge import LabJudge
from grading.untrusted.limits import LimitExceeded
from grading.untrusted.remote import RemoteProgram
from labkit.judging.replayed import Replayed
from labkit.judging.verdict import Check, Trial, Verdict, run_trial
from labkit.loading.bundle import Bundle
from labkit.nodes.background import Background, background_of
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.facts import Violation
from labkit.nodes.handle import Handle
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.steps import steps_in
from labkit.nodes.trace import Event
from labkit.runs.runtime import Runtime
from labkit.runs.scripted import FAULTS, FOREVER
from labkit.state.declaration import Snapshot

LOAD_EVENTS, START_EVENTS, STATE_EVENTS = 2_000, 5, 3
"""The cost of loading a program, of starting a node and of recording its state, counted in events."""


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
    has_clients: bool = False
    failed_run: Replayed | None = None

    @property
    def passed(self) -> bool:
        """Whether the run ended without a failure."""
        return self.verdict is not None and self.verdict.passed


@dataclass(slots=True)
class Call:
    """One recorded handler call. The node's state `before` and after it is empty unless it was requested."""

    event: Event
    clock_us: int | None
    effects: list[Effect]
    reports: list[str]
    """The lines that the handler printed. They are not among its `effects`."""
    before: Snapshot
    state: Snapshot
    cut: int | None = None
    """If the node crashed in this call, the number of effects that took place."""
    output: Sequence[Effect] = ()
    """The effects together with the prints, in order."""

    @property
    def done(self) -> list[Effect]:
        """The effects that took place."""
        return self.effects[: self.cut]


@dataclass(frozen=True, slots=True)
class Observation:
    """A recorded run. It neither `fails` nor `passes` if it reached a limit, or failed in another way."""

    calls: list[Call]
    simulation: Runtime | None = None
    fails: bool = False
    passes: bool = False
    harm: Harm | None = None

    def __post_init__(self) -> None:
        if not (self.simulation and self.calls):
            return
        steps = [step for step in steps_in(self.simulation.trace) if step.runs_handler]
        for call, step in zip(self.calls, steps, strict=False):
            call.cut = step.cut

    def background(self) -> Background | None:
        """Return the declaration of the given log on which the program runs, if any."""
        return background_of(self.simulation.trace) if self.simulation else None


class MeteredProgram:
    """A sandboxed program whose events are charged to a budget.

    If `states` is set, ``calls`` records the latest run, with the state after the calls at those places.
    """

    def __init__(self, remote: RemoteProgram, budget: Budget, states: Container[int] | None = None) -> None:
        self._remote, self._budget, self.classes = remote, budget, remote.classes
        self._limit, self._probes, self.states = 0, Counter[str](), states
        self.calls: list[Call] = []
        remote.records_state = False

    @contextmanager
    def metered(self, events_max: int) -> Iterator[None]:
        """Allow a block to use `events_max` events, and end it silently at a limit. Raises OutOfTime."""
        meter = self._remote.meter
        if meter.is_exhausted:
            raise OutOfTime
        meter.start_check()
        self._limit = self._budget.spent + events_max
        self._probes, self.calls = Counter(), []
        try:
            with suppress(OutOfEvents, LimitExceeded), on_one_core(self._remote.process_ids()):
                yield
        finally:
            self._remote.reset()

    def run(self, scenario: Scenario, events_max: int) -> Outcome:
        """Run a scenario up to its first failure. Raises OutOfTime."""
        start, verdict = self._budget.spent, None
        trial = Trial(scenario.check, scenario.seed, replaying=scenario.as_replay(), explains=False)
        with self.metered(events_max):
            verdict = run_trial(trial, self)
        outcome = Outcome(scenario, None, self._budget.spent - start)
        if verdict is None or self._remote.meter.exceeded:
            return outcome
        outcome = replace(outcome, verdict=verdict, probes=self._probes, scenario_count=trial.experiments)
        if (replayed := trial.replayed) is None:
            return outcome
        return replace(
            outcome,
            violation=replayed.violation,
            faults=+replayed.run.faults,
            has_clients=bool(replayed.run.system.clients),
            failed_run=None if verdict.passed else replayed,
        )

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Handle:
        """Return a handle whose calls are counted."""
        return _MeteredHandle(self._remote.handle(role, id, peers, system, seed), id, self)

    def call(self, function: str, *given: Any) -> Any:
        """Call one of the program's top-level functions."""
        self.charge(1)
        return self._remote.call(function, *given)

    def charge(self, events: int) -> None:
        """Count `events` that are about to happen. Raises OutOfEvents if they exceed the run's limit."""
        if self._budget.spent + events > min(self._limit, self._budget.events):
            raise OutOfEvents
        self._budget.spent += events

    def wants_state(self) -> bool:
        """Return whether to record the state after the current call. The run's limit excludes this."""
        if self.states is None or len(self.calls) not in self.states:
            return False
        self._limit += STATE_EVENTS
        self.charge(STATE_EVENTS)
        return True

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
    def __init__(self, handle: Handle, id: NodeId, program: MeteredProgram) -> None:
        self._handle, self._id, self._program = handle, id, program
        self._state = Snapshot()

    def start(self, storage: Mapping[str, Any], incarnation: int, now_us: int | None) -> list[Effect]:
        self._program.charge(START_EVENTS - 1)
        event = Event(now_us, "start", self._id, id=incarnation)
        return self._call(event, self._handle.start, storage, incarnation)

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        event = Event(now_us, "deliver", self._id, source, message)
        return self._call(event, self._handle.deliver, source, message)

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._call(Event(now_us, "timer", self._id, None, timer), self._handle.fire, timer)

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        event = Event(now_us, "invoke", self._id, None, (operation.f, operation.key, operation.value))
        return self._call(event, self._handle.invoke, operation)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._handle, name)  # the other methods run no handler

    def _call(self, event: Event, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        program = self._program
        program.charge(1)
        effects = program.without_probes(handler(*arguments, event.time_us))
        if program.states is None:
            return effects
        reports = [effect[1].strip() for effect in effects if effect[0] == "print"]
        output = effects
        effects = [effect for effect in output if effect[0] != "print"]
        before = self._state
        self._state = snapshot_of(self._handle, before) if program.wants_state() else Snapshot()
        program.calls.append(Call(event, event.time_us, effects, reports, before, self._state, output=output))
        return effects


@dataclass
class Loader:
    """Loads versions of one program in the judge's sandbox, and charges their events to a budget."""

    judge: LabJudge
    budget: Budget
    _classes: Mapping[str, type] | None = None

    @contextmanager
    def loaded(self, program: Bundle, states: Container[int] | None = None) -> Iterator[MeteredProgram]:
        """Load a version; see MeteredProgram for `states`. Raises ProgramError if it cannot be loaded."""
        self.budget.spent += min(LOAD_EVENTS, self.budget.left)
        with closing(self.judge.load(program)) as remote:
            # All versions share the stand-ins for their classes, so that their messages can be compared.
            self._classes = remote.classes = self._classes or remote.classes
            remote.codec = Codec(remote.classes)
            yield MeteredProgram(remote, self.budget, states)
