"""Proxies that let a check drive a student's nodes, whose code runs in other processes.

This code runs in the *judge*, the trusted process that runs the checks. A check gives a node an event, and
gets back its *effects*, the actions that the node's handler took. Each effect starts with its kind::

    handle = program.handle("Server", "n1", peers=["n2"], system=["n1", "n2"], seed="1")
    handle.start(storage={}, life=0, now_us=0)
    handle.deliver("n2", Ping(), now_us=50)  # returns [("send", "n2", Pong())]

- ``RemoteProgram`` owns a pool of processes. It forks them from a *zygote*, which has compiled the program.
- ``RemoteNode`` is the connection to one of these processes.
- ``RemoteHandle`` is a node as a check sees it. It takes another process for each *incarnation*, the time
  from a start to the next simulated crash, so that a crash loses the node's memory.

Nothing is trusted: ``wire`` validates every reply, and a node that dies or sends an invalid reply is treated
like a handler that raised. ``PROTOCOL.md`` lists the requests and replies.
"""

from __future__ import annotations

import os
import signal
import weakref
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any

from grading.untrusted import state_codec, wire
from grading.untrusted.channel import HostFailed, Pipe, ProcessGone, Template, Zygote
from grading.untrusted.codec import Codec
from grading.untrusted.limits import ENDED, NOT_LOADED, LimitExceeded, Meter
from grading.untrusted.log_deltas import Logs, expanded
from grading.untrusted.reply_cache import UNCACHEABLE_KINDS, ReplyCaches
from labkit.judging.evidence import Cause
from labkit.judging.inspector import INSPECTED
from labkit.loading.bundle import Bundle
from labkit.loading.cell_loading import Omission
from labkit.nodes.handle import hashed
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.program import ProgramError, Unwritten
from labkit.state.declaration import Snapshot

LOST_MAX = 20
"""How many times nodes may kill their zygote in one check. This is only possible without a sandbox."""

OPEN_MAX = 32
"""The maximum number of processes that are kept for later checks, or for the incarnations of one node."""

_NOT_REUSABLE = b"\x92\xa4used\xc0"
"""The msgpack encoding of ``["used", None]``, the reply of a process that must not be reused."""


class RemoteProgram:
    """A program that runs in other processes. `given` holds the judge's copies of the lab's classes."""

    def __init__(
        self, host: Template, bundle: Bundle, given: Mapping[str, type], meter: Meter | None = None
    ) -> None:
        self._host = host
        self._bundle = bundle
        self.meter = meter or Meter()
        self.records_state = True
        """Whether step-by-step checks (``node_harness``) record a node's attributes for counterexamples."""
        self.has_ended_process = False
        """Whether a node's process has exited instead of replying. ``judge.py`` reads and resets this."""
        self.reply_caches = ReplyCaches()
        self._zygote = Zygote(host, bundle)
        self._open_nodes: dict[RemoteNode, None] = {}  # the pool, as an ordered set

        # The state of the current check, which ``reset`` clears.
        self._used_nodes: dict[RemoteNode, None] = {}  # the processes that have run code
        self._function_node: RemoteNode | None = None  # the process that serves ``call``
        self._causes: dict[Cause, str] = {}
        self._lost_zygotes = 0

        self.codec = Codec(classes={})  # enough for the first reply, which describes the classes
        student_classes, self.problems = self._ask_for_contents(given)
        self.classes: Mapping[str, type] = {**student_classes, **given}
        self.codec = Codec(self.classes)

    def _ask_for_contents(self, given: Mapping[str, type]) -> tuple[dict[str, type], list[str]]:
        """Load the program in a first process. Return its classes, and messages about what did not load.

        The classes are stand-ins, with the same fields as the student's but none of their code.
        """
        try:
            node = self.node(slot="")
            reply = node.ask(["contents"], now_us=None)
            contents = wire.from_line(node.read(reply, wanted="contents", caller="loading"))
            classes = wire.read_classes(contents.get("classes"), given)
            omissions = map(Omission, wire.read_texts(contents.get("omissions", [])))
            return classes, [*omissions, *wire.read_texts(contents.get("problems"))]
        except (NodeFailed, ProgramError, ValueError, AttributeError) as error:
            self.close()
            reason = str(error) if isinstance(error, ProgramError) else f"it {error}"
            raise ProgramError(f"{NOT_LOADED}: {reason}") from error

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> RemoteHandle:
        """Return a handle on a node of the class `role`, which has not started yet.

        `system` has the ids of all nodes. The node only learns a hash of `seed`.
        """
        identity = {
            "role": role,
            "id": id,
            "peers": list(peers),
            "system": sorted(system),
            "seed": hashed(seed),
        }
        return RemoteHandle(self, identity)

    def call(self, function: str, *arguments: Any) -> Any:
        """Call one of the program's top-level functions. Raises Unwritten or ProgramError."""
        if self._function_node is None:
            self._function_node = self.node(slot="")
        node = self._function_node
        self._used_nodes[node] = None
        node.owner = weakref.ref(self)
        try:
            reply = node.ask(["call", function, arguments], now_us=None)
            return self.codec.checked_view(node.read(reply, wanted="result", caller=function))
        except (NodeFailed, ValueError) as error:
            self._function_node = None
            raise ProgramError(f"{function} gave no readable result: it {error}") from error

    def start(self, slot: str, request: list[Any], now_us: int | None) -> tuple[RemoteNode, bytes | str]:
        """Start a node incarnation. Reuse an idle process if its global state is unchanged, or else fork.

        `slot` is the node's id. Returns the process and its reply, or the reason why there is no reply.
        """
        # Prefer the oldest processes: a small set stays warm, and few must be asked for causes.
        idle_nodes = [node for node in self._open_nodes if node.owner() is None]
        for node in idle_nodes:
            with suppress(NodeFailed):
                reply = node.ask(["start", True, *request], now_us)  # True: the process is reused
                if reply != _NOT_REUSABLE:
                    self._used_nodes[node] = None
                    return node, reply
                # Its leftover state may explain a failure, so ask before closing it.
                if node in self._used_nodes and Cause.SHARED_STATE not in self._causes:
                    self._ask_for_causes(node, has_failed=False)
            node.close()

        node = self.node(slot)
        self._used_nodes[node] = None
        try:
            return node, node.ask(["start", False, *request], now_us)
        except NodeFailed as failed:
            return node, str(failed)

    def causes(self, *, has_failed: bool) -> dict[Cause, str]:
        """Collect possible causes of failure in this check, such as shared state or use of the wall clock."""
        # A process that is told of a failure also analyzes the source code. One that ran a node is enough.
        analyst = next((node for node in self._used_nodes if node is not self._function_node), None)
        for node in list(self._used_nodes):
            self._ask_for_causes(node, has_failed=has_failed and node is analyst)
        return self._causes

    def _ask_for_causes(self, node: RemoteNode, *, has_failed: bool) -> None:
        with suppress(NodeFailed, ProgramError, TypeError, ValueError):  # the verdict stands without them
            reply = node.ask(["causes", has_failed], now_us=None)
            for cause, text in node.read(reply, wanted="causes", caller="the program"):
                may_come_from_node = Cause(cause) in INSPECTED
                if may_come_from_node:
                    self._causes.setdefault(Cause(cause), wire.read_text(text))

    def mark_idle(self, incarnations: Iterable[RemoteNode]) -> None:
        """Mark a finished run's processes as idle, so that a later run can reuse them."""
        for node in incarnations:
            node.owner = _no_owner

    def node(self, slot: str) -> RemoteNode:
        """Fork a new node process. `slot` is the node's id for error messages, or ""."""
        try:
            channel = self._zygote.fork()
        except ProcessGone:
            channel = self._fork_from_new_zygote(slot)
        node = RemoteNode(self, slot, channel)
        self._open_nodes[node] = None
        return node

    def forget(self, node: RemoteNode) -> None:
        """Stop tracking a process whose socket the judge has closed."""
        self._open_nodes.pop(node, None)
        self._used_nodes.pop(node, None)

    def reset(self) -> None:
        """Release all nodes. Called between checks."""
        if self._function_node is not None:
            self._function_node.close()
        for node in list(self._open_nodes)[OPEN_MAX:]:
            node.close()
        self.mark_idle(self._open_nodes)
        self._function_node = None
        self._lost_zygotes = 0
        self._used_nodes = {}
        self._causes = {}

    def process_ids(self) -> list[int]:
        """Return the ids of the zygote and of the nodes' processes."""
        return [self._zygote.pid, *(node.pid for node in self._open_nodes)]

    def close(self) -> None:
        """Kill all processes of this program."""
        for node in list(self._open_nodes):
            node.close()
        self._zygote.kill()

    def _fork_from_new_zygote(self, slot: str) -> Pipe:
        self._zygote.kill()
        self._zygote = Zygote(self._host, self._bundle)
        try:
            channel = self._zygote.fork()
        except ProcessGone as gone:  # not the student's fault: the new zygote has run none of their code
            last_output = self._host.output()[-200:]
            raise HostFailed(f"a process for the submission did not start: {last_output}") from gone

        self._lost_zygotes += 1
        if self._lost_zygotes > LOST_MAX:
            channel.close()
            node_name = slot or "a node"
            raise ProgramError(f"{node_name} cannot start: the program killed its parent process")
        return channel


def _no_owner() -> None:
    """Return None, like a dead weak reference. This is the ``owner`` of an idle process."""


class NodeFailed(Exception):
    """A node's process exited or sent an invalid reply. Callers put the node's id before the message."""


class RemoteNode:
    """A connection to one node process, which sends one reply to each request."""

    def __init__(self, program: RemoteProgram, slot: str, channel: Pipe) -> None:
        self._program = program
        self._slot = slot
        self._channel = channel
        self.pid = channel.pid
        self._failure = ""  # why the process can no longer be asked, or "" while it can
        self.owner: Callable[[], object] = _no_owner
        """A weak reference to the process's user. The process is idle when that no longer exists."""

    def ask(self, request: list[Any], now_us: int | None) -> bytes:
        """Send a request and return the encoded reply. Raises NodeFailed or LimitExceeded."""
        if self._failure:
            raise NodeFailed(self._failure)
        program = self._program
        try:
            body = program.codec.pack(request)
            return self._channel.exchange(body, now_us, program.meter)
        except LimitExceeded:
            with suppress(OSError):
                os.kill(self.pid, signal.SIGKILL)
            self._fail("was killed")
            raise
        except ProcessGone as gone:
            program.has_ended_process = True
            raise self._fail(f"{ENDED}, so it cannot reply") from gone
        except ValueError as error:
            raise self._fail(f"sent an unreadable reply: {error}") from error

    def read(self, reply: bytes, wanted: str, caller: str) -> Any:
        """Return the reply's content if its kind is `wanted`. Raise an exception for any other reply.

        `caller` names the code that ran, for the message about a timeout.
        """
        match self._program.codec.unpack(reply):
            case (kind, content) if kind == wanted:
                return content
            case ("unwritten", text):  # the student has not answered an exercise
                raise Unwritten(wire.read_text(text))
            case ("error", text):
                raise ProgramError(wire.read_text(text))
            case ("late", text):  # the code exceeded its CPU time limit
                raise self._program.meter.exceed(f"{caller} does not return: {wire.read_text(text)}")
        raise self._fail("sent a reply of the wrong kind")

    def close(self) -> None:
        """Close the connection, which makes the process exit."""
        self._failure = self._failure or "was stopped"
        self._channel.close()
        self._program.forget(self)

    def _fail(self, text: str) -> NodeFailed:
        """Close the connection, and return the exception to raise."""
        self._failure = text
        self.close()
        return NodeFailed(text)


class RemoteHandle:
    """An implementation of labkit's ``Handle`` for a node in another process.

    `fixed` holds what all incarnations share: the node's role (its class), id, peers, system (the ids of all
    nodes) and seed.
    """

    def __init__(self, program: RemoteProgram, fixed: dict[str, Any]) -> None:
        self._program = program
        self._id = fixed["id"]
        self._identity = [fixed[name] for name in ("role", "id", "peers", "system", "seed")]
        self._node: RemoteNode  # the process of the current incarnation
        self._incarnations: list[RemoteNode] = []  # one process per incarnation, never reused within a run
        self._invoked: set[int] = set()  # the ids of the client operations that this node was given
        system = frozenset(fixed["system"])
        self._expected = wire.Expected(program.classes, system, self._invoked, program.codec.checked)
        self._replies = program.reply_caches.for_cluster(system)
        self._facts: dict[Any, Any] = {}  # the (key, value) claims that it has made for invariant checking
        self._logs: Logs = {}  # its saved logs, of which an "append" effect has only the new entries

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        """Start incarnation number `life`, with the contents of the node's stable storage."""
        # The processes of crashed incarnations stay reserved, up to this limit.
        if len(self._incarnations) >= OPEN_MAX:
            self._incarnations.pop(0).close()

        stored_pairs = [[name, value] for name, value in storage.items()]
        self._node, reply = self._program.start(self._id, [self._identity, stored_pairs, life], now_us)
        self._node.owner = weakref.ref(self)
        self._logs = {}
        self._incarnations.append(self._node)
        if isinstance(reply, str):  # the reason why there is no reply
            return [("error", f"{self._id} {reply}")]
        return self._read_effects(reply, "on_start")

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
        self._program.mark_idle(node for node in self._incarnations if node.owner() is self)
        self._incarnations = []

    def _handle_event(self, request: list[Any], now_us: int | None, handler: str) -> list[Effect]:
        try:
            reply = self._node.ask(request, now_us)
        except NodeFailed as failed:
            return [("error", f"{self._id} {failed}")]
        cached_effects = self._replies.get(reply)  # most replies repeat, so avoid validating them again
        if cached_effects is not None:
            return [*cached_effects]
        return self._read_effects(reply, handler)

    def _read_effects(self, reply: bytes, handler: str) -> list[Effect]:
        """Validate a reply, cache it if possible, and return its effects without duplicate facts."""
        try:
            raw = self._node.read(reply, "effects", f"{self._id}'s {handler}")
            effects = wire.read_effects(raw, self._expected)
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
            reply = self._node.ask([request], now_us=None)
            raw = self._node.read(reply, wanted="view", caller=f"{self._id}'s {request}")
            return wire.read_pairs(raw, self._program.classes, self._program.codec.checked_view)
        except NodeFailed:
            return {}
        except ValueError as error:
            raise ProgramError(f"{self._id} {error}") from error
