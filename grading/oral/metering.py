"""Run versions of a student's program in the sandbox, and charge their work to a budget.

The search for oral questions counts *events* (handler calls) instead of seconds, so that its result does not
depend on the machine's speed::

    loader = Loader(judge, EventBudget(events=100_000))
    with loader.loaded(bundle) as program:
        outcome = program.run(scenario, events_max=10_000)

A handler returns its *effects* as tuples that start with their kind, such as ``("print", text)``. A *probe*
is a print that the search has added to the program, to learn whether a run reaches some line.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from typing import Any

from grading.oral.probes import MARK
from grading.oral.runs import EventBudget, HandlerCall, Scenario, ScenarioResult
from grading.untrusted.affinity import on_one_core
from grading.untrusted.codec import Codec
from grading.untrusted.judge import LabJudge
from grading.untrusted.limits import LimitExceeded
from grading.untrusted.remote import RemoteProgram
from labkit.judging.verdict import Trial, run_trial
from labkit.loading.bundle import Bundle
from labkit.nodes.handle import Handle
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.trace import Event
from labkit.state.declaration import Snapshot

# The cost of loading a program, of starting a node and of recording its state, counted in events.
LOAD_EVENTS = 2_000
START_EVENTS = 5
STATE_EVENTS = 3


class OutOfEvents(BaseException):
    """Ends a run at its limit. It is not an ``Exception``, because a check would report that as a failure."""


class SearchTimeout(Exception):
    """The programs have used up the CPU or elapsed time that the settings allow for a submission."""


class MeteredProgram:
    """A sandboxed program whose events are charged to a budget.

    Checks use it like any other program, through ``classes``, ``handle`` and ``call``. Its nodes' handles
    report back through ``charge``, ``charge_for_state`` and ``count_and_remove_probes``.

    Unless `states` is None, the handles also record the latest run in ``calls``. `states` then has the
    indexes of the calls after which they record the node's state as well.
    """

    def __init__(
        self, remote: RemoteProgram, budget: EventBudget, states: Container[int] | None = None
    ) -> None:
        self._remote = remote
        self._budget = budget
        self.classes = remote.classes
        self._spent_max = 0  # the value of ``budget.spent`` at which the current run must end
        self._probes = Counter[str]()
        self.states = states
        self.calls: list[HandlerCall] = []
        remote.records_state = False

    @contextmanager
    def metered(self, events_max: int) -> Iterator[None]:
        """Allow a block to use `events_max` events, and end it silently at a limit. Raises SearchTimeout."""
        time_meter = self._remote.meter
        if time_meter.is_exhausted:
            raise SearchTimeout
        time_meter.start_check()
        self._spent_max = self._budget.spent + events_max
        self._probes = Counter()
        self.calls = []
        try:
            with suppress(OutOfEvents, LimitExceeded), on_one_core(self._remote.process_ids()):
                yield
        finally:
            self._remote.reset()

    def run(self, scenario: Scenario, events_max: int) -> ScenarioResult:
        """Run a scenario up to its first failure. Raises SearchTimeout."""
        spent_before = self._budget.spent
        verdict = None
        trial = Trial(scenario.check, scenario.seed, replaying=scenario.as_replay(), explains=False)
        with self.metered(events_max):
            verdict = run_trial(trial, self)

        outcome = ScenarioResult(scenario, verdict=None, events=self._budget.spent - spent_before)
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
        """Return whether to record the state after the current call."""
        return self.states is not None and len(self.calls) in self.states

    def charge_for_state(self) -> None:
        """Charge for recording a state. Raise the run's limit equally, so that the run gets just as far."""
        self._spent_max += STATE_EVENTS
        self.charge(STATE_EVENTS)

    def count_and_remove_probes(self, effects: list[Effect]) -> list[Effect]:
        """Count the probes' prints, whose text is MARK and the probe's name. Return the other effects."""
        others = []
        for effect in effects:
            match effect:
                case ("print", text) if text.startswith(MARK):
                    self._probes[text.removeprefix(MARK).strip()] += 1
                case _:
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
        event = Event(now_us, "deliver", self._node_id, peer=source, data=message)
        return self._call(event, self._handle.deliver, source, message)

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._call(Event(now_us, "timer", self._node_id, data=timer), self._handle.fire, timer)

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        event = Event(now_us, "invoke", self._node_id, data=(operation.f, operation.key, operation.value))
        return self._call(event, self._handle.invoke, operation)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._handle, name)  # the other methods run no handler

    def _call(self, event: Event, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        program = self._program
        program.charge(1)
        output = program.count_and_remove_probes(handler(*arguments, event.time_us))
        is_recording = program.states is not None
        if not is_recording:
            return output

        printed_lines = []
        effects: list[Effect] = []
        for effect in output:
            match effect:
                case ("print", text):
                    printed_lines.append(text.strip())
                case _:
                    effects.append(effect)

        before = self._state
        if program.wants_state():
            program.charge_for_state()
            self._state = snapshot_of(self._handle, before)
        else:
            self._state = Snapshot()
        program.calls.append(
            HandlerCall(event, event.time_us, effects, printed_lines, before, self._state, output=output)
        )
        return effects


@dataclass
class Loader:
    """Loads versions of one program in the judge's sandbox, and charges their events to a budget."""

    judge: LabJudge
    budget: EventBudget
    _classes: Mapping[str, type] | None = None

    @contextmanager
    def loaded(self, program: Bundle, states: Container[int] | None = None) -> Iterator[MeteredProgram]:
        """Load a version; see MeteredProgram for `states`. Raises ProgramError if it cannot be loaded."""
        self.budget.spent += min(LOAD_EVENTS, self.budget.left)
        with closing(self.judge.load(program)) as remote:
            # Each load creates new message classes in this process. Use the first load's for all versions,
            # so that their messages can be compared.
            if not self._classes:
                self._classes = remote.classes
            remote.classes = self._classes
            remote.codec = Codec(remote.classes)
            yield MeteredProgram(remote, self.budget, states)
