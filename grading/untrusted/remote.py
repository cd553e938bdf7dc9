"""Proxies for programs and nodes whose code runs in other processes.

``RemoteProgram`` and ``RemoteHandle`` have the same interfaces as their local counterparts, but trust
nothing: ``wire`` validates every reply. A node that dies or sends an invalid reply is treated like a handler
that raised. The judge (this process) never loads a student's classes; it builds stubs with the same fields.
Nodes are forked from a *zygote*, a process that has compiled the program.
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
from grading.untrusted.codec import CACHE_BYTES_MAX, Codec
from grading.untrusted.limits import ENDED, NOT_LOADED, LimitExceeded, Meter
from grading.untrusted.log_deltas import Logs, expanded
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

_USED = b"\x92\xa4used\xc0"
"""The msgpack encoding of ``["used", None]``, the reply of a process that must not be reused."""
_REVIEWED = frozenset({"append", "fact", "ok", "fail", "info"})
"""Kinds of effects whose handling depends on earlier events. Replies that contain them are not cached."""


class RemoteProgram:
    """A program that runs in other processes. `given` holds the judge's copies of the lab's classes."""

    def __init__(
        self, host: Template, bundle: Bundle, given: Mapping[str, type], meter: Meter | None = None
    ) -> None:
        self._host, self._bundle, self.meter = host, bundle, meter or Meter()
        self.records_state = True
        """Whether step-by-step checks (``node_harness``) record a node's attributes for counterexamples."""
        self._zygote = Zygote(host, bundle)
        self._open: dict[RemoteNode, None] = {}
        self._functions: RemoteNode | None = None
        self._ran: dict[RemoteNode, None] = {}  # the processes that have run code during this check
        self._causes: dict[Cause, str] = {}
        self._replies: dict[frozenset[str], dict[bytes, Any]] = {}
        self._lost = self._cached_bytes = 0
        self.has_ended_process = False  # whether a node's process has exited instead of replying
        self.codec = Codec({})
        try:
            first = self.node("")
            contents = wire.from_line(first.read(first.ask(["contents"], None), "contents", "loading"))
            classes = wire.read_classes(contents.get("classes"), given)
            omissions = map(Omission, wire.read_texts(contents.get("omissions", [])))
            self.problems = [*omissions, *wire.read_texts(contents.get("problems"))]
        except (NodeFailed, ProgramError, ValueError, AttributeError) as error:
            self.close()
            reason = str(error) if isinstance(error, ProgramError) else f"it {error}"
            raise ProgramError(f"{NOT_LOADED}: {reason}") from error
        self.classes: Mapping[str, type] = {**classes, **given}
        self.codec = Codec(self.classes)

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> RemoteHandle:
        """Return a handle on a node that has not started yet. The node only learns a hash of `seed`."""
        fixed = {"role": role, "id": id, "peers": list(peers), "system": sorted(system)}
        return RemoteHandle(self, fixed | {"seed": hashed(seed)})

    def call(self, function: str, *given: Any) -> Any:
        """Call one of the program's top-level functions. Raises Unwritten or ProgramError."""
        node = self._functions = self._functions or self.node("")
        self._ran[node], node.owner = None, weakref.ref(self)
        try:
            return self.codec.checked_view(
                node.read(node.ask(["call", function, given], None), "result", function)
            )
        except (NodeFailed, ValueError) as error:
            self._functions = None
            raise ProgramError(f"{function} gave no readable result: it {error}") from error

    def start(self, slot: str, request: list[Any], now_us: int | None) -> tuple[RemoteNode, bytes | str]:
        """Start a node incarnation. Reuse an idle process if its global state is unchanged, or else fork.

        Returns the process and its reply, or the reason why there is no reply.
        """
        # Prefer the oldest processes: a small set stays warm, and few must be asked for causes.
        for node in [one for one in self._open if one.owner() is None]:
            with suppress(NodeFailed):
                if (reply := node.ask(["start", True, *request], now_us)) != _USED:
                    self._ran[node] = None
                    return node, reply
                if node in self._ran and Cause.SHARED_STATE not in self._causes:
                    self._ask_for_causes(node, has_failed=False)
            node.close()
        node = self.node(slot)
        self._ran[node] = None
        try:
            return node, node.ask(["start", False, *request], now_us)
        except NodeFailed as failed:
            return node, str(failed)

    def causes(self, *, has_failed: bool) -> dict[Cause, str]:
        """Return the misuse of Python that the nodes' processes have observed during this check."""
        # One process that has run a node is enough to analyze the source code.
        analyst = next((node for node in self._ran if node is not self._functions), None)
        for node in list(self._ran):
            self._ask_for_causes(node, has_failed=has_failed and node is analyst)
        return self._causes

    def _ask_for_causes(self, node: RemoteNode, *, has_failed: bool) -> None:
        with suppress(NodeFailed, ProgramError, TypeError, ValueError):  # the verdict stands without them
            for cause, text in node.read(node.ask(["causes", has_failed], None), "causes", "the program"):
                if Cause(cause) in INSPECTED:
                    self._causes.setdefault(Cause(cause), wire.read_text(text))

    def rest(self, incarnations: Iterable[RemoteNode]) -> None:
        """Mark a finished run's processes as idle, so that a later run can reuse them."""
        for node in incarnations:
            node.owner = _nobody

    def node(self, slot: str) -> RemoteNode:
        """Fork a new node process. `slot` is the node's id for error messages, or ""."""
        try:
            channel = self._zygote.fork()
        except ProcessGone:
            channel = self._fork_from_new_zygote(slot)
        node = RemoteNode(self, slot, channel)
        self._open[node] = None
        return node

    def forget(self, node: RemoteNode) -> None:
        """Stop tracking a process whose socket the judge has closed."""
        self._open.pop(node, None)
        self._ran.pop(node, None)

    def replies(self, system: frozenset[str]) -> dict[bytes, Any]:
        """Return the cache for the cluster with these node ids. It maps raw replies to validated effects."""
        return self._replies.setdefault(system, {})

    def count_cached(self, reply: bytes) -> None:
        """Add the size of a newly cached reply to the total, and clear the reply caches if they are full."""
        self._cached_bytes += len(reply) + 100
        if self._cached_bytes > CACHE_BYTES_MAX:
            self._cached_bytes = 0
            for cache in self._replies.values():
                cache.clear()

    def reset(self) -> None:
        """Release all nodes. Called between checks."""
        if self._functions is not None:
            self._functions.close()
        for node in list(self._open)[OPEN_MAX:]:
            node.close()
        self.rest(self._open)
        self._functions, self._lost = None, 0
        self._ran, self._causes = {}, {}

    def process_ids(self) -> list[int]:
        """Return the ids of the zygote and of the nodes' processes."""
        return [self._zygote.pid, *(node.pid for node in self._open)]

    def close(self) -> None:
        """Kill all processes of this program."""
        for node in list(self._open):
            node.close()
        self._zygote.kill()

    def _fork_from_new_zygote(self, slot: str) -> Pipe:
        self._zygote.kill()
        self._zygote = Zygote(self._host, self._bundle)
        try:
            channel = self._zygote.fork()
        except ProcessGone as gone:  # not the student's fault: the new zygote has run none of their code
            raise HostFailed(
                f"a process for the submission did not start: {self._host.output()[-200:]}"
            ) from gone
        self._lost += 1
        if self._lost > LOST_MAX:
            channel.close()
            raise ProgramError(f"{slot or 'a node'} cannot start: the program killed its parent process")
        return channel


def _nobody() -> None:
    """The owner of an idle process."""


class NodeFailed(Exception):
    """A node's process exited or sent an invalid reply. Callers put the node's id before the message."""


class RemoteNode:
    """A connection to one node process, which sends one reply to each request."""

    def __init__(self, program: RemoteProgram, slot: str, channel: Pipe) -> None:
        self._program, self._slot, self._channel, self.pid = program, slot, channel, channel.pid
        self._failed = ""
        self.owner: Callable[[], object] = _nobody
        """A weak reference to the process's user. The process is idle when that no longer exists."""

    def ask(self, request: list[Any], now_us: int | None) -> bytes:
        """Send a request and return the encoded reply. Raises NodeFailed or LimitExceeded."""
        if self._failed:
            raise NodeFailed(self._failed)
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
        """Return the reply's content if its kind is `wanted`. Raise an exception for any other reply."""
        match self._program.codec.unpack(reply):
            case (kind, content) if kind == wanted:
                return content
            case ("unwritten", text):
                raise Unwritten(wire.read_text(text))
            case ("error", text):
                raise ProgramError(wire.read_text(text))
            case ("late", text):
                raise self._program.meter.exceed(f"{caller} does not return: {wire.read_text(text)}")
        raise self._fail("sent a reply of the wrong kind")

    def close(self) -> None:
        """Close the connection, which makes the process exit."""
        self._failed = self._failed or "was stopped"
        self._channel.close()
        self._program.forget(self)

    def _fail(self, text: str) -> NodeFailed:
        self._failed = text
        self.close()
        return NodeFailed(text)


class RemoteHandle:
    """An implementation of labkit's ``Handle`` for a node in another process."""

    def __init__(self, program: RemoteProgram, fixed: dict[str, Any]) -> None:
        self._program, self._id = program, fixed["id"]
        self._fixed = [fixed[name] for name in ("role", "id", "peers", "system", "seed")]
        self._node: RemoteNode
        self._incarnations: list[RemoteNode] = []  # one process per incarnation, never reused within a run
        self._invoked: set[int] = set()
        system = frozenset(fixed["system"])
        self._expected = wire.Expected(program.classes, system, self._invoked, program.codec.checked)
        self._replies = program.replies(system)
        self._stated: dict[Any, Any] = {}
        self._logs: Logs = {}

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        if (
            len(self._incarnations) >= OPEN_MAX
        ):  # crashed incarnations' processes stay reserved, up to this limit
            self._incarnations.pop(0).close()
        request = [self._fixed, [[*pair] for pair in storage.items()], life]
        self._node, reply = self._program.start(self._id, request, now_us)
        self._node.owner, self._logs = weakref.ref(self), {}
        self._incarnations.append(self._node)
        return [("error", f"{self._id} {reply}")] if isinstance(reply, str) else self._read(reply, "on_start")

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
        self._program.rest(node for node in self._incarnations if node.owner() is self)
        self._incarnations = []

    def _handle_event(self, request: list[Any], now_us: int | None, handler: str) -> list[Effect]:
        try:
            reply = self._node.ask(request, now_us)
        except NodeFailed as failed:
            return [("error", f"{self._id} {failed}")]
        known = self._replies.get(reply)  # most replies repeat, so avoid validating them again
        return [*known] if known is not None else self._read(reply, handler)

    def _read(self, reply: bytes, handler: str) -> list[Effect]:
        try:
            raw = self._node.read(reply, "effects", f"{self._id}'s {handler}")
            effects = wire.read_effects(raw, self._expected)
            kinds = {effect[0] for effect in effects}
            if "append" in kinds:
                effects = expanded(effects, self._logs)
        except (NodeFailed, ValueError) as failed:
            return [("error", f"{self._id} {failed}")]
        if _REVIEWED.isdisjoint(kinds):
            self._program.count_cached(reply)
            self._replies[reply] = (*effects,)
        if "fact" not in kinds:
            return effects
        return [effect for effect in effects if effect[0] != "fact" or self._is_new(effect[1], effect[2])]

    def _is_new(self, key: Any, value: Any) -> bool:
        """Record a fact for invariant checking. Return False for a duplicate, which a restart can cause."""
        if key in self._stated and self._stated[key] == value:
            return False
        self._stated[key] = value
        return True

    def _look(self, request: str) -> dict[str, Any]:
        try:
            raw = self._node.read(self._node.ask([request], None), "view", f"{self._id}'s {request}")
            return wire.read_pairs(raw, self._program.classes, self._program.codec.checked_view)
        except NodeFailed:
            return {}
        except ValueError as error:
            raise ProgramError(f"{self._id} {error}") from error
