"""Run versions of a student's program in the sandbox, and charge their work to a budget.

Each node's handle is wrapped, to count and record its handler calls::

    loader = Loader(judge, EventBudget(events=100_000))
    with loader.loaded(bundle) as program:
        outcome = program.run(scenario, events_max=10_000)
"""

from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, cast

from grading.oral.changes.probes import MARK
from grading.oral.changes.runs import EventBudget, Scenario, ScenarioResult
from grading.untrusted.affinity import on_one_core
from grading.untrusted.codec import Codec
from grading.untrusted.judge import LabJudge
from grading.untrusted.limits import LimitExceeded
from grading.untrusted.remote import RemoteProgram
from labkit.loading.bundle import Bundle
from labkit.nodes.events import Effect
from labkit.nodes.handles.handle import Handle
from labkit.nodes.handles.program import Program
from labkit.nodes.message import NodeId
from labkit.reports.recording.recorder import RecordingProgram
from labkit.reports.recording.run_step import RunStep
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.trials import Trial

LOAD_EVENTS = 2_000
"""The cost of loading a program, counted in events."""

# The cost of starting a node and of recording its state, counted in events.
START_EVENTS = 5
STATE_EVENTS = 3


class SearchTimeout(Exception):
    """The programs have used up the CPU or elapsed time that the settings allow for a submission."""


@dataclass
class Loader:
    """Loads versions of one program in the judge's sandbox, and charges their events to a budget."""

    judge: LabJudge
    budget: EventBudget
    _classes: Mapping[str, type] | None = None

    @contextmanager
    def loaded(
        self, program: Bundle, state_indexes: Container[int] | None = None
    ) -> Iterator[MeteredProgram]:
        """Load a version. Raises ProgramError if it cannot be loaded.

        Handler calls are recorded only if `state_indexes` is given. The calls at those indexes are recorded
        with the node's state.
        """
        self.budget.spent += min(LOAD_EVENTS, self.budget.left)
        with closing(self.judge.load(program)) as remote:
            # Each load creates new message classes in this process. Use the first load's for all versions,
            # so that their messages can be compared.
            if not self._classes:
                self._classes = remote.classes
            remote.classes = self._classes
            remote.codec = Codec(remote.classes)
            yield MeteredProgram(remote, self.budget, state_indexes)


class MeteredProgram:
    """A sandboxed program whose events are charged to a budget.

    Checks use it like any other program, through ``classes``, ``handle`` and ``call``.
    """

    def __init__(
        self, remote: RemoteProgram, budget: EventBudget, state_indexes: Container[int] | None
    ) -> None:
        self._remote = remote
        self._budget = budget
        self.classes = remote.classes
        self._event_meter = EventMeter(budget)
        self._recorder: MeteredRecorder | None = None
        if state_indexes is not None:
            self._recorder = MeteredRecorder(remote, state_indexes, self._event_meter)
        remote.records_state = False  # checks need not record states: the recorder takes its own snapshots

    @property
    def calls(self) -> list[RunStep]:
        """The recorded handler calls of the latest run."""
        return self._recorder.steps if self._recorder else []

    @contextmanager
    def stopping_at_limit(self, events_max: int) -> Iterator[None]:
        """Allow a block to use `events_max` events, and end it silently at a limit. Raises SearchTimeout."""
        time_meter = self._remote.meter
        if time_meter.is_exhausted:
            raise SearchTimeout
        time_meter.start_check()
        self._event_meter.start_run(events_max)
        if self._recorder:
            self._recorder.steps = []
        try:
            with suppress(OutOfEvents, LimitExceeded), on_one_core(self._remote.process_ids()):
                yield
        finally:
            self._remote.reset()

    def run(self, scenario: Scenario, events_max: int) -> ScenarioResult:
        """Run a scenario up to its first failure. Raises SearchTimeout."""
        spent_before = self._budget.spent
        verdict = None  # stays None if the run stops at its limit
        # A check has many scenarios. Asking it to replay one makes it skip the others.
        trial = Trial(scenario.check, scenario.seed, replaying=scenario.as_replay(), explains=False)
        with self.stopping_at_limit(events_max):
            verdict = run_trial(trial, self)

        outcome = ScenarioResult(scenario, verdict=None, events=self._budget.spent - spent_before)
        if verdict is None or self._remote.meter.exceeded:  # out of events or time: only the cost is known
            return outcome

        # The check finished.
        outcome = replace(
            outcome,
            verdict=verdict,
            probes=self._event_meter.probes,  # how often each print that the search added was reached
            scenario_count=trial.experiments,  # includes the scenarios that the check skipped
        )
        replayed = trial.replayed
        if replayed is None:  # no scenario was replayed, as in a test of one node
            return outcome

        # The check simulated the scenario, so the details of that run are known too.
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
        program = self._recorder or self._remote
        return cast(Handle, MeteredHandle(program.handle(role, id, peers, system, seed), self._event_meter))

    def call(self, function: str, *arguments: Any) -> Any:
        """Call one of the program's top-level functions."""
        self._event_meter.charge(1)
        return self._remote.call(function, *arguments)


# -- Counting and recording handler calls ----------------------------------------------------------


class OutOfEvents(BaseException):
    """Ends a run at its limit. It is not an ``Exception``, because a check would report that as a failure."""


class EventMeter:
    """Charges the events of one run at a time to a budget, and counts that run's probes."""

    def __init__(self, budget: EventBudget) -> None:
        self._budget = budget
        self._spent_max = 0  # the value of ``budget.spent`` at which the current run must end
        self.probes = Counter[str]()

    def start_run(self, events_max: int) -> None:
        """Allow the next run to use `events_max` events."""
        self._spent_max = self._budget.spent + events_max
        self.probes = Counter()

    def charge(self, events: int) -> None:
        """Count `events` that are about to happen. Raises OutOfEvents if they exceed the run's limit."""
        if self._budget.spent + events > min(self._spent_max, self._budget.events):
            raise OutOfEvents
        self._budget.spent += events

    def charge_for_state(self) -> None:
        """Charge for recording a state. Raise the run's limit equally, so that the run gets just as far."""
        self._spent_max += STATE_EVENTS
        self.charge(STATE_EVENTS)

    def run_handler(self, events: int, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        """Charge `events` for a handler call, and return its effects without the prints.

        The probes' prints are counted. Their text is MARK and the probe's name.
        """
        self.charge(events)
        others: list[Effect] = []
        for effect in handler(*arguments):
            if effect[0] != "print":
                others.append(effect)
            elif effect[1].startswith(MARK):
                self.probes[effect[1].removeprefix(MARK).strip()] += 1
        return others


class MeteredRecorder(RecordingProgram):
    """Records the states after the calls at `state_indexes` only, and charges for each."""

    def __init__(self, program: Program, state_indexes: Container[int], meter: EventMeter) -> None:
        super().__init__(program, with_states=True)
        self._state_indexes = state_indexes
        self._meter = meter

    def wants_state(self) -> bool:
        is_wanted = len(self.steps) in self._state_indexes
        if is_wanted:
            self._meter.charge_for_state()
        return is_wanted


class MeteredHandle:
    """Wraps the handle through which a check calls a node, to count the handler calls."""

    def __init__(self, handle: Handle, meter: EventMeter) -> None:
        self._handle = handle
        self.start = partial(meter.run_handler, START_EVENTS, handle.start)
        self.deliver = partial(meter.run_handler, 1, handle.deliver)
        self.fire = partial(meter.run_handler, 1, handle.fire)
        self.invoke = partial(meter.run_handler, 1, handle.invoke)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._handle, name)  # the other methods run no handler
