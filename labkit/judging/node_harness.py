"""A unit-test harness for one node: send it events and inspect its effects, without a network.

A lab's check plays the role of the network and the clock, and may deliver any message from any peer:

    node = node_harness(program, "Server", "n1", peers=["n2"])
    node.deliver("n2", Ping())
    expect(node.sent_to("n2") == Pong(), "n1 must answer a ping")

The harness applies each step's effects. It also records the step in the trial, so that a failure can show
what led to it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import Any

from labkit.judging.verdicts.cases import HarnessStep, RecordedCall
from labkit.judging.verdicts.check_types import CheckViolation, Requirement
from labkit.judging.verdicts.trials import trial
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.capture.printing import printed_by
from labkit.nodes.events import Effect, row_of
from labkit.nodes.history import History, Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.observation import Observation
from labkit.nodes.program import LocalProgram, Program, Unwritten
from labkit.nodes.schedule_step import ScheduleStep
from labkit.nodes.system import Call
from labkit.nodes.trace import ENDS, Trace, event_of, events_of
from labkit.reports.effect_lines import Describer, effect_lines
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import ChangeSummary, as_words, changes, first_state, state_changes
from labkit.state.declaration import Snapshot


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
        self._role = role
        self._peers = tuple(peers)
        self.system = (id, *self._peers, *clients)  # the ids of all members
        # The handle calls the node, which may be in another process. "by hand" is the node's random seed.
        self._handle = program.handle(role, id, self._peers, self.system, "by hand")
        # Attribute snapshots are only needed to explain a failure, so the grader's first run skips them.
        self._records_state = getattr(program, "records_state", True) and trial().explains

        self.storage: dict[str, Any] = dict(storage)
        self.timers: dict[Any, tuple[int, int]] = {}  # by name, the least and most microseconds
        self.sent: list[tuple[NodeId, Any]] = []  # every (destination, message) so far
        self.effects: list[Effect] = []  # of the last step only
        self.ended: dict[int, tuple[str, Any]] = {}  # each operation's ``outcome``, by its id
        self.now_us = 0

        self._incarnation = 0
        self._next_operation_id = 0
        self._snapshot = Snapshot()
        self._transcript = HarnessTranscript(id, self.storage, self._records_state)

        # Besides calling ``restart``, a check can simulate a crash by creating a new harness with the id and
        # the storage of an earlier one.
        is_restart = self._transcript.continues_earlier_node()
        # The step of a first boot has the initial storage as its data, and that of a restart has None.
        initial_storage = None if is_restart else tuple(sorted(storage.items()))
        self._boot(ScheduleStep("start", id, data=initial_storage))

        # The grader reuses the process of a handle that nothing refers to. Keep the handles alive, so that
        # such a new harness cannot inherit memory, such as globals, that the crash should have erased.
        reserved = trial().reserved
        earlier_incarnations = reserved.get(id, []) if is_restart else []
        reserved[id] = [*earlier_incarnations, self._handle]

    def deliver(self, source: NodeId, message: Any) -> list[Any]:
        """Deliver `message` from `source`. Return the messages that the node sends, in order."""
        step = ScheduleStep("deliver", self.id, source, message)
        return self._run_step(step, lambda: self._handle.deliver(source, message, self.now_us))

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
        step = ScheduleStep("timer", self.id, data=timer)
        return self._run_step(step, lambda: self._handle.fire(timer, self.now_us))

    def invoke(self, f: str, key: Any = None, value: Any = None) -> Operation:
        """Invoke an operation on a client node, and return the ``Operation`` for use with ``outcome``."""
        operation = Operation(self._next_operation_id, self.id, self.id, f, key, value)
        self._next_operation_id += 1
        self._transcript.calls[operation.id] = f, key, value
        step = ScheduleStep("invoke", self.id, data=(f, key, value))
        self._run_step(step, lambda: self._handle.invoke(operation, self.now_us))
        return operation

    def restart(self) -> list[Any]:
        """Crash and restart the node. It loses its attributes and timers, and keeps its storage."""
        return self._boot(ScheduleStep("start", self.id))

    def _boot(self, step: ScheduleStep) -> list[Any]:
        self._incarnation += 1
        self.timers = {}
        return self._run_step(
            step, lambda: self._handle.start(dict(self.storage), self._incarnation, self.now_us)
        )

    def pass_ms(self, time_ms: float) -> None:
        """Advance the node's clock, without firing any timer."""
        self.now_us += round(time_ms * 1000)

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

    def _run_step(self, step: ScheduleStep, handler: Callable[[], list[Effect]]) -> list[Any]:
        """Run one handler, record the step and apply its effects. Return the messages that it sent."""
        storage_before = self.storage.copy()
        self._transcript.storage = self.storage  # the check may have replaced it
        self.effects = handler()
        if self._records_state:
            self._snapshot = snapshot_of(self._handle, self._snapshot)

        record = HarnessStep(
            step,
            self._role,
            self._peers,
            self.system,
            self._incarnation,
            self.now_us,
            storage_before,
            self._snapshot,
            self.effects,
        )
        self._transcript.add(record)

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


# -- Recording the steps, for reports and the debugger ---------------------------------------------


class HarnessTrace:
    """Converts a unit test's steps to a history, and to trace rows: (time_us, kind, node, peer, data, id).

    The debugger can then show a unit test like a simulation.
    """

    def __init__(self, steps: Sequence[HarnessStep]) -> None:
        node_ids = chain.from_iterable(record.system for record in steps)
        self.trace = Trace(dict.fromkeys(node_ids))
        self.history = History()
        # Each harness numbers its own operations from 0, but the history numbers them all together.
        self._invocation_counts = dict.fromkeys(self.trace.nodes, 0)
        self._history_ids: dict[tuple[NodeId, int], int] = {}  # of the operations in flight

        self.last_step_index = 0  # in the trace
        for record in steps:
            self.last_step_index = len(self.trace.rows)
            self._add_event(record)
            self._add_effects(record)

    def _add_event(self, record: HarnessStep) -> None:
        """Add the event that the step handled."""
        step = record.step
        now_us = record.now_us
        rows = self.trace.rows
        if step.kind == "start":
            if record.is_restart:
                rows.append((now_us, "crash", step.node, None, None, 0))
            rows.append((now_us, "start", step.node, None, None, record.incarnation))
        elif step.kind == "invoke":
            operation = self.history.invoke(step.node, *step.data, time_us=now_us)
            self._history_ids[step.node, self._invocation_counts[step.node]] = operation.id
            self._invocation_counts[step.node] += 1
            rows.append((now_us, "invoke", step.node, None, step.data, operation.id))
        else:
            rows.append((now_us, step.kind, step.node, step.source, step.data, 0))

    def _add_effects(self, record: HarnessStep) -> None:
        """Add the step's effects, and end the operations that they complete."""
        node_id = record.step.node
        rows = self.trace.rows
        for effect in record.effects:
            event = event_of(row_of(effect, node_id, record.now_us, message_id=len(rows)))
            if event.kind in ENDS and (node_id, event.id) in self._history_ids:
                event = event._replace(id=self._history_ids.pop((node_id, event.id)))
                end_operation = getattr(self.history, event.kind)  # ``ok``, ``fail`` or ``info`` (unknown)
                result_if_any = effect[2:]  # after the kind and the id, as in ("ok", id, result)
                end_operation(event.id, *result_if_any, time_us=record.now_us)
            rows.append(event)


class HarnessTranscript:
    """The record of one harness. Unlike the harness, it does not keep the node alive.

    The steps of all transcripts go to ``trial().taken``.
    """

    def __init__(self, id: NodeId, storage: dict[str, Any], records_state: bool) -> None:
        self.id = id
        self.storage = storage  # the harness's own dict, so it stays current
        self.records_state = records_state
        self.calls: dict[int, Call] = {}  # each operation's (function, key, value), by its id
        self._previous_step: HarnessStep | None = None

    def add(self, record: HarnessStep) -> None:
        """Record a step."""
        describe = partial(self._describe, record, self._previous_step)
        self._previous_step = record
        creates_node = record.step.kind == "start" and not record.is_restart
        trial().taken.append(RecordedCall(self, creates_node, describe, record))

    def continues_earlier_node(self) -> bool:
        """Return whether to report this node's first boot as a restart.

        A check may simulate a crash by creating a new harness with the old one's storage.
        The boot counts as a restart if the node starts with nonempty storage that equals its predecessor's.
        The predecessor is the last node that ran with the same id.
        """
        with_same_id = (call.node for call in reversed(trial().taken) if call.node.id == self.id)
        predecessor = next(with_same_id, None)
        return bool(self.storage) and predecessor is not None and predecessor.storage == self.storage

    def _describe(self, record: HarnessStep, previous: HarnessStep | None) -> FormattedStep:
        """Describe a step for a counterexample. This is only called if the check fails."""
        before = previous.state if previous else Snapshot()
        after = record.state
        describer = Describer(record.storage, after.attributes, self.calls)
        effects = effect_lines(events_of(record.effects, self.id), describer)
        return replace(
            FormattedStep.of(record.step, effects, self._changes(record, before)),
            note=_edits_of_check(previous, record),
            printed=printed_by(record.effects),
            leaders_before=(self.id,) if before.display.leads else (),
            leaders_after=(self.id,) if after.display.leads else (),
        )

    def _changes(self, record: HarnessStep, before: Snapshot) -> ChangeSummary | None:
        """Return how the step changed the node's attributes, or None if they were not recorded."""
        if not self.records_state:
            return None
        if record.step.kind == "start" and record.incarnation == 1:
            return first_state(record.state)
        return state_changes(before, record.state, received=record.step.message)


def _edits_of_check(previous: HarnessStep | None, record: HarnessStep) -> str:
    """Describe what the check itself did to the node's storage between two steps."""
    if previous is None:
        return ""
    storage_edits = changes(Snapshot(previous.storage_after), Snapshot(record.storage))
    if not storage_edits:
        return ""
    return "before this step, the check changed its disk: " + "; ".join(map(as_words, storage_edits))
