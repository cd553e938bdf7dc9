"""Record every handler call of a program as a ``RunStep``, with the node's state.

A trace has a run's events, but not the nodes' attributes. To get those, wrap the program:

    recorder = RecordingProgram(program, with_states=True)
    run = ScriptedSimulation(recorder, system).run(1_000)
    steps = steps_of(run.trace, recorder.steps)

``recorder.steps`` has what the handles saw: times are those of the node's own clock, and messages have no
ids. ``linking.steps_of`` adds what only the runtime knows, such as causes and crashes.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any

from labkit.nodes.capture.instrumentation import report_observer
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.events import Effect
from labkit.nodes.handles.handle import Handle
from labkit.nodes.handles.program import Program
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.reports.background import BACKGROUND_ATTRIBUTE
from labkit.reports.recording.run_step import UNKNOWN_STATE, RunStep
from labkit.support.state.declaration import Snapshot


class RecordingProgram:
    """Wraps a program to record each handler call's effects and, if `with_states`, the node's attributes."""

    def __init__(self, program: Program, *, with_states: bool) -> None:
        self._program = program
        self._with_states = with_states
        self.classes = program.classes
        self.steps: list[RunStep] = []

    def wants_state(self) -> bool:
        """Whether to record the state after the handler that has just returned."""
        return self._with_states

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Handle:
        """Return the node's handle, wrapped so that its handler calls are recorded."""
        return _RecordingHandle(self._program.handle(role, id, peers, system, seed), id, self)

    def call(self, function: str, *arguments: Any) -> Any:
        """Call the named top-level function of the program, without recording it."""
        return self._program.call(function, *arguments)


class _RecordingHandle:
    """A node's handle that adds a step to `recorder` for each handler call."""

    def __init__(self, handle: Handle, node: NodeId, recorder: RecordingProgram) -> None:
        self._handle = handle
        self._node = node
        self._recorder = recorder
        self._latest: RunStep | None = None

    def start(self, storage: Mapping[str, Any], incarnation: int, now_us: int | None) -> list[Effect]:
        event = Event(now_us, "start", self._node, id=incarnation)
        return self._record(event, self._handle.start, storage, incarnation, now_us)

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        event = Event(now_us, "deliver", self._node, source, message)
        return self._record(event, self._handle.deliver, source, message, now_us)

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._record(Event(now_us, "timer", self._node, data=timer), self._handle.fire, timer, now_us)

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        event = Event(now_us, "invoke", self._node, data=(operation.f, operation.key, operation.value))
        return self._record(event, self._handle.invoke, operation, now_us)

    def close(self) -> None:
        self._handle.close()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._handle, name)  # methods that only inspect the node are not recorded

    def _record(self, event: Event, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        effects = handler(*arguments)
        has_state = self._recorder.wants_state()
        state = self._snapshot() if has_state else UNKNOWN_STATE
        steps = self._recorder.steps
        self._latest = RunStep(len(steps) + 1, event, effects, state, has_state, self._latest)
        steps.append(self._latest)
        return effects

    def _snapshot(self) -> Snapshot:
        return snapshot_of(self._handle, self._latest.state_after if self._latest else None)


class TimedRunRecorder(RecordingProgram):
    """Also records the states that only the report of a timed run needs: ``final``, and ``entry_states``."""

    def __init__(self, program: Program, *, with_states: bool) -> None:
        super().__init__(program, with_states=with_states)
        self.final: dict[NodeId, Snapshot] = {}
        """Each node's latest state. Without `with_states`, it is recorded when the run is closed."""

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Handle:
        return _TimedRunHandle(self._program.handle(role, id, peers, system, seed), id, self)


class _TimedRunHandle(_RecordingHandle):
    _recorder: TimedRunRecorder

    def close(self) -> None:
        if self._latest and not self._latest.has_state:
            self._recorder.final[self._node] = self._snapshot()
        super().close()

    def _record(self, event: Event, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        if not self._recorder.wants_state():
            return super()._record(event, handler, *arguments)
        entry_states: list[Snapshot] = []
        token = report_observer.set(partial(self._record_entry_state, entry_states))
        try:
            effects = super()._record(event, handler, *arguments)
        finally:
            report_observer.reset(token)
        step = self._recorder.steps[-1]
        step.entry_states = entry_states
        self._recorder.final[self._node] = step.state_after
        return effects

    def _record_entry_state(self, entry_states: list[Snapshot], report: object) -> None:
        """Take a snapshot inside a handler, when a given log reports that it has applied an entry."""
        is_from_given_log = hasattr(report, BACKGROUND_ATTRIBUTE)
        if is_from_given_log:
            entry_states.append(self._snapshot())
