"""A cluster that serves requests from outside: untraced servers, and a pool of clients in this process."""

import asyncio
import secrets
import socket
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from labkit.cluster.fleet import Fleet
from labkit.cluster.host.codec import unpack
from labkit.cluster.host.config import IncarnationConfig, PrepareRequest
from labkit.cluster.host.untraced import CLIENT_IDS, GATEWAY, UntracedProcess
from labkit.cluster.host.wire import Frame, Incoming
from labkit.cluster.members import LiveMember
from labkit.cluster.processes.process import KILLED, LOOPBACK, ClusterError
from labkit.loading.bundle import Bundle
from labkit.nodes.events import Effect
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.system import System
from labkit.nodes.trace import DATA, KIND
from labkit.runs.network import Link, Network

POOL_SIZE = 16


class Response(NamedTuple):
    """How a client ended an operation."""

    outcome: str  # "ok", "fail" or "info"
    result: Any = None
    server: NodeId | None = None  # the sender of the message that ended it, unless a timer did


class Servers(Fleet):
    """The servers of `system`, on this machine. `program` is the loaded `bundle`."""

    def __init__(self, bundle: Bundle, program: LocalProgram, system: System, launcher: str) -> None:
        self.program = program
        self.system = system
        self.gateway_socket = socket.create_server((LOOPBACK, 0))
        seed = secrets.token_hex(8)
        super().__init__(
            bundle, system, launcher, "", seed=seed, link=Link(), time_scale=1, classes=program.classes
        )
        self.start()

    def _prepare_request(self, member: LiveMember, machine: str) -> PrepareRequest:
        request = super()._prepare_request(member, machine)
        request["gateway"] = self.gateway_socket.getsockname()
        return request

    def gateway_settings(self) -> IncarnationConfig:
        gateway = LiveMember(GATEWAY, place="", log="")
        return IncarnationConfig(
            **self._settings.request_for(gateway, self.clock.epoch_us, [])["incarnation"]
        )

    def new_crashes(self) -> Iterator[tuple[NodeId, str]]:
        """Read the logs, and yield each server that has died, except by ``kill``, with the reason."""
        for member in self.members.values():
            member.read()
            if member.up and member.process.dead.is_set():
                reason = member.process.exit_reason.replace(KILLED, f"process {member.pid} was killed")
                self._reap(member, self.clock.now_us())
                yield member.id, reason

    def errors(self) -> dict[NodeId, str]:
        """Return the exceptions in the logs that have been read."""
        return {
            member.id: unpack(row[DATA], {})
            for member in self.members.values()
            for row in member.rows
            if row[KIND] == "error"
        }

    def last_sent(self) -> dict[NodeId, tuple[Any, ...]]:
        """Return, for each server that responds, its latest message of each class, the most recent first."""
        return {
            server: state["sent"][::-1]
            for server, state in self.observe(self.members).items()
            if state and self.members[server].state_request is None
        }


class ClientPool(UntracedProcess):
    """Clients of the class `class_name`, which take turns. Create and use it in one event loop."""

    def __init__(self, servers: Servers, class_name: str) -> None:
        super().__init__(servers.program, servers.system, servers.gateway_settings(), Network())
        self.errors: dict[NodeId, str] = {}
        self._fleet = servers
        self._class_name = class_name
        self._unused = deque(self.client_ids)
        self._idle: deque[NodeId] = deque()
        self._results: dict[NodeId, asyncio.Future[Response]] = {}
        self._sender: NodeId | None = None  # of the messages that are being handled

    async def connect(self) -> None:
        await self._loop.create_server(lambda: Incoming(self), sock=self._fleet.gateway_socket)
        self.locate_servers()

    def locate_servers(self) -> None:
        """Connect to the servers' current addresses, which change at a restart."""
        for member in self._fleet.members.values():
            self.locate(member.id, member.address)

    @contextmanager
    def client(self) -> Iterator[NodeId]:
        """Borrow a client. One that is still retrying afterwards is stopped, and its id is never reused."""
        if self._unused and (len(self.handles) < POOL_SIZE or not self._idle):
            client = self._unused.popleft()
            self.add_node(client, self._class_name, storage={})
        elif self._idle:
            client = self._idle.popleft()
        else:
            raise ClusterError(f"the limit of {CLIENT_IDS:,} timed-out requests is reached; use SHUTDOWN")
        try:
            yield client
        finally:
            if self._results.pop(client, None):
                del self.handles[client]
            else:
                self._idle.append(client)

    def invoke(self, operation: Operation) -> asyncio.Future[Response]:
        """Start an operation of a borrowed client."""
        client = operation.client
        future = self._results[client] = self._loop.create_future()
        self.apply(client, self.handles[client].invoke(operation, self.clock.now_us()))
        return future

    def arrived(self, source: NodeId, frames: list[Frame]) -> None:
        self._sender = source
        super().arrived(source, frames)
        self._sender = None

    def on_effect(self, node: NodeId, effect: Effect) -> None:
        match effect:
            case ("ok" | "fail" | "info", *_) if node not in self._results:
                self.errors.setdefault(node, "The client ended an operation twice.")
            case ("ok" | "fail" | "info" as outcome, _, *result):
                response = Response(outcome, result[0] if result else None, self._sender)
                with suppress(asyncio.InvalidStateError):  # it has just timed out
                    self._results.pop(node).set_result(response)
            case ("error" | "unwritten", text):
                self.errors.setdefault(node, text)
