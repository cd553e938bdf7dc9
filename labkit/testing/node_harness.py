"""A unit-test harness for one node: send it events and inspect its effects, without a network.

A lab's check plays the role of the network and the clock, and may deliver any message from any peer:

    node = node_harness(program, "Server", "n1", peers=["n2"])
    node.deliver("n2", Ping())
    expect(node.sent_to("n2") == Pong(), "n1 must answer a ping")

The harness applies each step's effects. It also records the step in the trial, so that a failure can show
what led to it.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from typing import Any

from labkit.nodes.events import Effect, row_of
from labkit.nodes.handles.program import LocalProgram, Program, Unwritten
from labkit.nodes.history import History, Operation
from labkit.nodes.inspection.observation import Observation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.trace import ENDS, Trace, event_of
from labkit.reports.recording.recorder import RecordingProgram
from labkit.reports.recording.run_step import RunStep
from labkit.support.interpreter.simulated_time import JumpedTime, jumps_of
from labkit.testing.verdicts.cases import HarnessIdentity, RecordedCall
from labkit.testing.verdicts.check_types import CheckViolation, Requirement
from labkit.testing.verdicts.trials import trial


def node_harness(
    program: Program | type[Node],
    role: str = "",
    id: NodeId = "n1",
    *,
    peers: Iterable[NodeId] = (),
    clients: Iterable[NodeId] = (),
    storage: Mapping[str, Any] | None = None,
) -> NodeHarness:
    """Start one node of class `role` for a unit test, with no network and no running clock.

    After ``node = node_harness(program, "Raft", "n1", peers=("n2", "n3"))``, drive it with ``deliver``,
    ``fire``, ``invoke`` and ``restart``, and inspect it with ``sent_to``, ``observe`` and ``storage``.
    `storage` provides the node's initial stored values, as if they had been saved before a crash.
    A class can replace `program` and `role`: ``node_harness(Raft, id="n1", peers=("n2", "n3"))``.
    """
    if isinstance(program, type):
        role = role or program.__name__
        program = LocalProgram.of(program).with_own_values(part_of=trial().program)
    if not role:
        raise TypeError("node_harness() missing 1 required argument: role, the name of the node's class")
    return NodeHarness(program, role, id, tuple(peers), tuple(clients), storage or {})


class NodeHarness:
    """A running node under test, with its storage, pending timers and sent messages."""

    def __init__(
        self,
        program: Program,
        role: str,
        id: NodeId,
        peers: Iterable[NodeId],
        clients: Iterable[NodeId],
        storage: Mapping[str, Any],
    ):
        self.id = id
        peers = tuple(peers)
        self.system = (id, *peers, *clients)  # the ids of all members
        # Attribute snapshots are only needed to explain a failure, so the grader's first run skips them.
        records_state = getattr(program, "records_state", True) and trial().explains
        self._recorder = RecordingProgram(program, with_states=records_state)
        # The handle calls the node, which may be in another process. "by hand" is the node's random seed.
        self._handle = self._recorder.handle(role, id, peers, self.system, "by hand")

        self.storage: dict[str, Any] = dict(storage)
        self.timers: dict[Any, tuple[int, int]] = {}  # by name, the least and most microseconds
        self.sent: list[tuple[NodeId, Any]] = []  # every (destination, message) so far
        self.effects: list[Effect] = []  # of the last step only
        self.ended: dict[int, tuple[str, Any]] = {}  # each operation's ``outcome``, by its id
        self.now_us = 0

        self._incarnation = 0
        self._next_operation_id = 0
        self._identity = HarnessIdentity(id, self.system, self.storage)

        is_restart = self._continues_earlier_node()
        self._boot(is_restart=is_restart)

        # The grader reuses the process of a handle that nothing refers to. Keep the handles alive, so that
        # such a new harness cannot inherit memory, such as globals, that the crash should have erased.
        reserved = trial().reserved
        earlier_incarnations = reserved.get(id, []) if is_restart else []
        reserved[id] = [*earlier_incarnations, self._handle]

    def deliver(self, source: NodeId, message: Any) -> list[Any]:
        """Deliver `message` from `source`. Return the messages that the node sends, in order."""
        return self._apply_step(self._handle.deliver(source, message, self.now_us))

    def fire(self, timer: Any = None) -> list[Any]:
        """Fire `timer`, which defaults to the only pending timer. Return the messages that the node sends."""
        if timer is None and len(self.timers) == 1:
            timer = next(iter(self.timers))
        if timer not in self.timers:
            timer_name = "timer" if timer is None else f"timer {timer!r}"
            pending = ", ".join(map(str, self.timers)) or "none"
            problem = f"the check cannot fire {self.id}'s {timer_name}; pending timers: {pending}"
            raise CheckViolation(problem, rule=Requirement(f"the {timer_name} is pending when it is needed"))
        del self.timers[timer]
        return self._apply_step(self._handle.fire(timer, self.now_us))

    def invoke(self, f: str, key: Any = None, value: Any = None) -> Operation:
        """Invoke an operation on a client node, and return the ``Operation`` for use with ``outcome``."""
        operation = Operation(self._next_operation_id, self.id, self.id, f, key, value)
        self._next_operation_id += 1
        self._identity.calls[operation.id] = f, key, value
        self._apply_step(self._handle.invoke(operation, self.now_us))
        return operation

    def restart(self) -> list[Any]:
        """Crash and restart the node. It loses its attributes and timers, and keeps its storage."""
        return self._boot(is_restart=True)

    def _boot(self, *, is_restart: bool) -> list[Any]:
        self._incarnation += 1
        self.timers = {}
        effects = self._handle.start(dict(self.storage), self._incarnation, self.now_us)
        self._recorder.steps[-1].is_restart = is_restart
        return self._apply_step(effects)

    def _continues_earlier_node(self) -> bool:
        """Return whether to report this node's first boot as a restart.

        Besides calling ``restart``, a check may simulate a crash by creating a new harness. The boot counts
        as a restart if the node starts with nonempty storage that equals that of the last node with its id.
        """
        with_same_id = (call.node for call in reversed(trial().taken) if call.node.id == self.id)
        predecessor = next(with_same_id, None)
        return bool(self.storage) and predecessor is not None and predecessor.storage == self.storage

    def pass_ms(self, time_ms: float) -> None:
        """Advance the node's clock, without firing any timer."""
        step_us = round(time_ms * 1000)
        self.now_us = JumpedTime.of(self.now_us + step_us, jumps_of(self.now_us) + min(step_us, 0))

    def outcome(self, operation: Operation) -> tuple[str, Any] | None:
        """Return ("ok", result), ("fail", None) or ("info", None), or None if the operation is pending.

        "info" means that the client gave up, so the operation may or may not have taken effect.
        """
        return self.ended.get(operation.id)

    def all_sent_to(self, peer: NodeId, kind: type | None = None) -> list[Any]:
        """Return all messages sent to `peer` so far, in order, optionally filtered by the class `kind`."""
        messages = [message for destination, message in self.sent if destination == peer]
        if kind is None:
            return messages
        return [message for message in messages if isinstance(message, kind)]

    def sent_to(self, peer: NodeId, kind: type | None = None) -> Any:
        """Return the last message sent to `peer`, optionally filtered by the class `kind`.

        The check fails if there is no such message.
        """
        if messages := self.all_sent_to(peer, kind):
            return messages[-1]

        expected = kind.__name__ if kind else "message"
        problem = f"{self.id} sent no {expected} to {peer}"
        if other_messages := self.all_sent_to(peer):
            problem += f"; its last message to {peer} was {other_messages[-1]}"
        raise CheckViolation(problem)

    def observe(self) -> dict[str, Any]:
        """Return the node's observable state, as shown in panels."""
        observation = self._handle.observe()
        if isinstance(observation, Observation):
            observation.now_us = self.now_us
        return observation

    def attributes(self) -> dict[str, Any]:
        """Return all of the node's attributes, including private attributes."""
        return self._handle.attributes()

    def _apply_step(self, effects: list[Effect]) -> list[Any]:
        """Add the latest step to the trial, and apply its `effects`. Return the messages that it sent."""
        step = self._recorder.steps[-1]
        step.storage_before = self.storage.copy()
        self._identity.storage = self.storage  # the check may have replaced it
        trial().taken.append(RecordedCall(self._identity, step))

        self.effects = effects
        sent_before = len(self.sent)
        for effect in self.effects:
            self._apply_effect(effect)
        return [message for _, message in self.sent[sent_before:]]

    def _apply_effect(self, effect: Effect) -> None:
        match effect:
            case "send", peer, message:
                self.sent.append((peer, message))
            case "save", fields:
                self.storage.update(fields)
            case "set_timer", name, least_us, most_us:
                self.timers[name] = least_us, most_us
            case "cancel_timer", name:
                self.timers.pop(name, None)
            case "ok" | "fail" | "info" as kind, *id_and_result:
                self._end_operation(kind, *id_and_result)
            case "unwritten", exercise:  # the handler needs an exercise that has no answer yet
                raise Unwritten(exercise)
            case "error", text:
                raise CheckViolation(f"{self.id} raised {text}")

    def _end_operation(self, kind: str, operation: int, result: Any = None) -> None:
        if operation in self.ended:
            raise CheckViolation(f"{self.id} ended operation {operation} twice; end each operation only once")
        self.ended[operation] = (kind, result)


class HarnessTrace:
    """Converts a unit test's steps to a history, and to trace rows: (time_us, kind, node, peer, data, id).

    The debugger can then show a unit test like a simulation.
    """

    def __init__(self, calls: Sequence[RecordedCall]) -> None:
        node_ids = chain.from_iterable(call.node.system for call in calls)
        self.trace = Trace(dict.fromkeys(node_ids))
        self.history = History()
        # Each harness numbers its own operations from 0, but the history numbers them all together.
        self._invocation_counts = dict.fromkeys(self.trace.nodes, 0)
        self._history_ids: dict[tuple[NodeId, int], int] = {}  # of the operations in flight

        self.last_step_index = 0  # in the trace
        for _, step in calls:
            self.last_step_index = len(self.trace.rows)
            self._add_event(step)
            self._add_effects(step)

    def _add_event(self, step: RunStep) -> None:
        """Add the event that the step handled."""
        event = step.event
        if step.is_restart:
            self.trace.rows.append((step.time_us, "crash", step.node, None, None, 0))
        elif event.kind == "invoke":
            operation = self.history.invoke(step.node, *event.data, time_us=step.time_us)
            self._history_ids[step.node, self._invocation_counts[step.node]] = operation.id
            self._invocation_counts[step.node] += 1
            event = event._replace(id=operation.id)
        self.trace.rows.append(event)

    def _add_effects(self, step: RunStep) -> None:
        """Add the step's effects, and end the operations that they complete."""
        rows = self.trace.rows
        for effect in step.requested_effects:
            event = event_of(row_of(effect, step.node, step.time_us, message_id=len(rows)))
            if event.kind in ENDS and (step.node, event.id) in self._history_ids:
                event = event._replace(id=self._history_ids.pop((step.node, event.id)))
                end_operation = getattr(self.history, event.kind)  # ``ok``, ``fail`` or ``info`` (unknown)
                result_if_any = effect[2:]  # after the kind and the id, as in ("ok", id, result)
                end_operation(event.id, *result_if_any, time_us=step.time_us)
            rows.append(event)
