"""A student's node as a check sees it, while the node's code runs in another process.

A check gives the node an event, and gets back its effects::

    handle = program.handle("Server", "n1", peers=["n2"], system=["n1", "n2"], seed="1")
    handle.start(storage={}, life=0, now_us=0)
    handle.deliver("n2", Ping(), now_us=50)  # returns [("send", "n2", Pong())]

Each incarnation gets another process, so that a crash loses the node's memory. A process that dies or sends
an invalid reply produces an "error" effect.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, Protocol

from grading.untrusted import reply_validation, state_codec
from grading.untrusted.codec import Codec
from grading.untrusted.log_deltas import Logs, expanded
from grading.untrusted.remote_node import NodeFailed, RemoteNode
from grading.untrusted.reply_cache import UNCACHEABLE_KINDS, ReplyCaches
from labkit.nodes.events import Effect
from labkit.nodes.handles.program import ProgramError
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.support.state.declaration import Snapshot

OPEN_MAX = 32
"""The maximum number of processes that are kept for later checks, or for the incarnations of one node."""


class ProcessProvider(Protocol):
    """The part of ``RemoteProgram`` that a handle uses."""

    classes: Mapping[str, type]
    codec: Codec
    reply_caches: ReplyCaches

    def start_in_idle_process(
        self, arguments: list[Any], now_us: int | None
    ) -> tuple[RemoteNode, bytes] | None:
        """Return a reused process and its reply to "start", or None if there is no such process."""

    def mark_idle(self, processes: Iterable[RemoteNode]) -> None:
        """Release a finished run's processes, so that a later run can reuse them."""

    def fork_for_node(self, node_id: NodeId) -> RemoteNode:
        """Return a new process."""


class RemoteHandle:
    """An implementation of labkit's ``Handle`` for a node in another process.

    `fixed` holds what all incarnations share: the node's role (its class), id, peers, system (the ids of all
    nodes) and seed.
    """

    def __init__(self, program: ProcessProvider, fixed: dict[str, Any]) -> None:
        self._program = program
        self._id = fixed["id"]
        self._identity = [fixed[name] for name in ("role", "id", "peers", "system", "seed")]
        self._process: RemoteNode  # the process of the current incarnation
        self._incarnations: list[RemoteNode] = []  # one process per incarnation, never reused within a run
        self._invoked: set[int] = set()  # the ids of the client operations that this node was given
        system = frozenset(fixed["system"])
        self._expected = reply_validation.Expected(system, self._invoked, program.codec.checked)
        self._replies = program.reply_caches.for_cluster(system)
        self._facts: dict[Any, Any] = {}  # the (key, value) claims that it has made for invariant checking
        self._logs: Logs = {}  # its saved logs, of which an "append" effect has only the new entries

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        """Start incarnation number `life`, with the contents of the node's stable storage."""
        # The processes of crashed incarnations stay reserved, up to this limit.
        if len(self._incarnations) >= OPEN_MAX:
            self._incarnations.pop(0).close()

        stored_pairs = [[name, value] for name, value in storage.items()]
        arguments = [self._identity, stored_pairs, life]
        if reused := self._program.start_in_idle_process(arguments, now_us):
            process, reply = reused
            self._begin_incarnation(process)
        else:
            self._begin_incarnation(self._program.fork_for_node(self._id))
            try:
                reply = self._process.ask(["start", False, *arguments], now_us)  # False: it is not reused
            except NodeFailed as failed:
                return [("error", f"{self._id} {failed}")]
        return self._read_effects(reply, "on_start")

    def _begin_incarnation(self, process: RemoteNode) -> None:
        process.reserve(self)
        self._process = process
        self._logs = {}
        self._incarnations.append(process)

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        return self._handle_event(["deliver", source, message], now_us, "on_message")

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._handle_event(["fire", timer], now_us, "on_timer")

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        self._invoked.add(operation.id)
        fields = [operation.id, operation.client, operation.process, operation.f, operation.key]
        return self._handle_event(["invoke", *fields, operation.value], now_us, "on_invoke")

    def observe(self) -> dict[str, Any]:
        return self._look("observe")

    def attributes(self) -> dict[str, Any]:
        return self._look("attributes")

    def snapshot(self) -> Snapshot:
        with suppress(ProgramError):  # a reply that cannot be displayed must not change a verdict
            return state_codec.decoded(self._look("snapshot"))
        return Snapshot()

    def close(self) -> None:
        # After a reset, another handle may have taken some of the processes.
        self._program.mark_idle(process for process in self._incarnations if process.owner() is self)
        self._incarnations = []

    def _handle_event(self, request: list[Any], now_us: int | None, handler: str) -> list[Effect]:
        try:
            reply = self._process.ask(request, now_us)
        except NodeFailed as failed:
            return [("error", f"{self._id} {failed}")]
        cached_effects = self._replies.get(reply)  # most replies repeat, so avoid validating them again
        if cached_effects is not None:
            return [*cached_effects]
        return self._read_effects(reply, handler)

    def _read_effects(self, reply: bytes, handler: str) -> list[Effect]:
        """Validate a reply, cache it if possible, and return its effects without duplicate facts."""
        try:
            raw = self._process.read(reply, "effects", f"{self._id}'s {handler}")
            effects = reply_validation.read_effects(raw, self._expected)
            kinds = {effect[0] for effect in effects}
            if "append" in kinds:
                effects = expanded(effects, self._logs)
        except (NodeFailed, ValueError) as failed:
            return [("error", f"{self._id} {failed}")]

        if UNCACHEABLE_KINDS.isdisjoint(kinds):
            self._program.reply_caches.make_room_for(reply)
            self._replies[reply] = tuple(effects)
        return self._record_facts(effects) if "fact" in kinds else effects

    def _record_facts(self, effects: list[Effect]) -> list[Effect]:
        """Record the new facts, and return `effects` without the known ones, which a restart can repeat."""
        new_effects = []
        for effect in effects:
            if effect[0] == "fact":
                _, key, value = effect
                if key in self._facts and self._facts[key] == value:
                    continue
                self._facts[key] = value
            new_effects.append(effect)
        return new_effects

    def _look(self, request: str) -> dict[str, Any]:
        """Ask for a view of the node's state, as named values. It is empty if the process has failed."""
        try:
            reply = self._process.ask([request], now_us=None)
            raw = self._process.read(reply, wanted="view", caller=f"{self._id}'s {request}")
            return reply_validation.read_pairs(raw, self._program.codec.checked_view)
        except NodeFailed:
            return {}
        except ValueError as error:
            raise ProgramError(f"{self._id} {error}") from error
