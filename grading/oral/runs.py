"""Run single simulations of a lab's checks on a sandboxed program, within a budget of events.

A check usually runs many scenarios, each under several seeds. The search needs much less than that, so it
uses the kit's replay mechanism to run one scenario of a check under one seed.

An *event* is one handler call. A *probe* is a print that ``probes`` adds to the program, to report that a run
reaches some line with certain values.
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

# The cost of loading a program, of starting a node and of recording its state, counted in events.
LOAD_EVENTS = 2_000
START_EVENTS = 5
STATE_EVENTS = 3

WHOLE_CHECK = 0
"""The scenario number for a check that has no scenarios, such as a test of one node."""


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
        """Return an empty counterexample, whose replay runs just this scenario."""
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
class Outcome:
    """The result of a scenario. `verdict` is None if the run reached a limit."""

    scenario: Scenario
    verdict: Verdict | None
    events: int
    violation: Violation | None = None
    faults: Counter[str] = field(default_factory=Counter)
    """How often each kind of fault occurred."""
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
    """A recorded repetition of a failed run, with some version of the program.

    It `fails` if the failure recurs. It neither `fails` nor `passes` if it reached a limit, or failed in
    another way. A test of one node has no `simulation`.
    """

    calls: list[Call]
    simulation: Runtime | None = None
    fails: bool = False
    passes: bool = False
    harm: Harm | None = None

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


class MeteredProgram:
    """A sandboxed program whose events are charged to a budget.

    If `states` is set, ``calls`` records the latest run, with the state after the calls at those indexes.
    """

    def __init__(self, remote: RemoteProgram, budget: Budget, states: Container[int] | None = None) -> None:
        self._remote = remote
        self._budget = budget
        self.classes = remote.classes
        self._spent_max = 0
        self._probes = Counter[str]()
        self.states = states
        self.calls: list[Call] = []
        remote.records_state = False

    @contextmanager
    def metered(self, events_max: int) -> Iterator[None]:
        """Allow a block to use `events_max` events, and end it silently at a limit. Raises OutOfTime."""
        meter = self._remote.meter
        if meter.is_exhausted:
            raise OutOfTime
        meter.start_check()
        self._spent_max = self._budget.spent + events_max
        self._probes = Counter()
        self.calls = []
        try:
            with suppress(OutOfEvents, LimitExceeded), on_one_core(self._remote.process_ids()):
                yield
        finally:
            self._remote.reset()

    def run(self, scenario: Scenario, events_max: int) -> Outcome:
        """Run a scenario up to its first failure. Raises OutOfTime."""
        spent_before = self._budget.spent
        verdict = None
        trial = Trial(scenario.check, scenario.seed, replaying=scenario.as_replay(), explains=False)
        with self.metered(events_max):
            verdict = run_trial(trial, self)

        outcome = Outcome(scenario, verdict=None, events=self._budget.spent - spent_before)
        if verdict is None or self._remote.meter.exceeded:
            return outcome
        outcome = replace(outcome, verdict=verdict, probes=self._probes, scenario_count=trial.experiments)

        replayed = trial.replayed
        if replayed is None:
            return outcome
        return replace(
            outcome,
            violation=replayed.violation,
            faults=+replayed.run.faults,  # unary plus drops a Counter's zero counts
            has_clients=bool(replayed.run.system.clients),
            failed_run=None if verdict.passed else replayed,
        )

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Handle:
        """Return a handle whose calls are counted."""
        return _MeteredHandle(self._remote.handle(role, id, peers, system, seed), id, self)

    def call(self, function: str, *arguments: Any) -> Any:
        """Call one of the program's top-level functions."""
        self.charge(1)
        return self._remote.call(function, *arguments)

    def charge(self, events: int) -> None:
        """Count `events` that are about to happen. Raises OutOfEvents if they exceed the run's limit."""
        if self._budget.spent + events > min(self._spent_max, self._budget.events):
            raise OutOfEvents
        self._budget.spent += events

    def wants_state(self) -> bool:
        """Return whether to record the state after the current call. The run's limit excludes this."""
        if self.states is None or len(self.calls) not in self.states:
            return False
        self._spent_max += STATE_EVENTS
        self.charge(STATE_EVENTS)
        return True

    def without_probes(self, effects: list[Effect]) -> list[Effect]:
        """Count the probes' reports, which are effects ("print", MARK + name), and return the others."""
        others = []
        for effect in effects:
            if effect[0] == "print" and effect[1].startswith(MARK):
                self._probes[effect[1].removeprefix(MARK).strip()] += 1
            else:
                others.append(effect)
        return others


class _MeteredHandle:
    """Wraps the handle through which a check calls a node, to count and record the handler calls."""

    def __init__(self, handle: Handle, node_id: NodeId, program: MeteredProgram) -> None:
        self._handle = handle
        self._node_id = node_id
        self._program = program
        self._state = Snapshot()

    def start(self, storage: Mapping[str, Any], incarnation: int, now_us: int | None) -> list[Effect]:
        self._program.charge(START_EVENTS - 1)  # ``_call`` charges the last one
        event = Event(now_us, "start", self._node_id, id=incarnation)
        return self._call(event, self._handle.start, storage, incarnation)

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        event = Event(now_us, "deliver", self._node_id, source, message)
        return self._call(event, self._handle.deliver, source, message)

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._call(Event(now_us, "timer", self._node_id, None, timer), self._handle.fire, timer)

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        event = Event(now_us, "invoke", self._node_id, None, (operation.f, operation.key, operation.value))
        return self._call(event, self._handle.invoke, operation)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._handle, name)  # the other methods run no handler

    def _call(self, event: Event, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        program = self._program
        program.charge(1)
        output = program.without_probes(handler(*arguments, event.time_us))
        if program.states is None:
            return output

        # An effect is a tuple that starts with its kind, such as ("print", text).
        reports = [effect[1].strip() for effect in output if effect[0] == "print"]
        effects: list[Effect] = [effect for effect in output if effect[0] != "print"]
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
            if not self._classes:
                self._classes = remote.classes
            remote.classes = self._classes
            remote.codec = Codec(remote.classes)
            yield MeteredProgram(remote, self.budget, states)
