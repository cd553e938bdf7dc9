"""Given code for lab 27a: the client library, which maintains a session and runs recipes."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from given_a_api import (
    CONNECTION_LOSS,
    ZK_PING_MS,
    ZK_REQUEST_TIMEOUT_MS,
    ZOOKEEPER,
    SessionExpired,
    SessionPing,
    WaitForEvent,
    WatchEvent,
    ZkPacket,
    ZkReply,
    ZkRequest,
)

from labkit import Client, NodeId, Operation, unwritten


class ZkConnection:
    """The library's state for one session."""

    def __init__(self) -> None:
        self.calls = self.xid = self.events_taken = 0
        self.events: list[str] = []
        self.locks: set[str] = set()
        self.running: tuple[Operation, Generator[Any, ZkReply, Any]] | None = None
        self.request: ZkRequest | WaitForEvent | None = None

    def __repr__(self) -> str:
        return "waiting for an event" if isinstance(self.request, WaitForEvent) else "active"


class ZooKeeperClient(Client):
    """Runs the operation (f, path) as the recipe `self.f(path)`, a generator that yields requests."""

    def on_start(self) -> None:
        self.open_session()

    def open_session(self) -> None:
        number = self.storage.get("sessions_opened", 0) + 1
        self.storage.save(sessions_opened=number)
        self.session = f"{self.id}.{number}"
        self.memory: dict[Any, Any] = {}
        self._connection = ZkConnection()
        self.set_timer("ping", ZK_PING_MS)

    @property
    def call_id(self) -> str:
        """A string that identifies the current call of a recipe, among all clients and sessions."""
        return f"{self.session}.{self._connection.calls}"

    def retry(self, request: ZkRequest) -> Generator[Any, ZkReply, Any]:
        """Repeat `request` until a reply arrives. It may be executed more than once."""
        while True:
            reply = yield request
            if reply.error != CONNECTION_LOSS:
                return reply

    def on_invoke(self, operation: Operation) -> None:
        self._connection.calls += 1
        recipe = getattr(self, operation.f)(operation.key)
        if not isinstance(recipe, Generator):
            raise TypeError(f"{operation.f} has no yield. Send each request with `reply = yield request`.")
        self._connection.running = operation, recipe
        self._resume(None)

    def on_message(self, source: NodeId, message: Any) -> None:
        connection = self._connection
        if message.session != self.session:
            return
        match message:
            case ZkPacket() if message.xid == connection.xid and isinstance(connection.request, ZkRequest):
                self.cancel_timer("connection loss")
                self._resume(message.body)
            case WatchEvent() if message.index == len(connection.events):
                connection.events.append(message.path)
                self._take_event()
            case SessionExpired():
                self.cancel_timer("connection loss")
                if connection.running:
                    self.give_up(connection.running[0])
                self.open_session()

    def on_timer(self, name: Any) -> None:
        if name == "ping":
            self.send(ZOOKEEPER, SessionPing(self.session, len(self._connection.events)))
            self.set_timer("ping", ZK_PING_MS)
        else:
            self._resume(ZkReply(CONNECTION_LOSS))

    def _take_event(self) -> None:
        connection = self._connection
        if isinstance(connection.request, WaitForEvent) and connection.events_taken < len(connection.events):
            connection.events_taken += 1
            self._resume(ZkReply(path=connection.events[connection.events_taken - 1]))

    def _resume(self, reply: Any) -> None:
        """Run the recipe up to its next `yield`, and send that request."""
        connection = self._connection
        assert connection.running
        operation, recipe = connection.running
        try:
            request = recipe.send(reply)
        except StopIteration as returned:
            connection.running = connection.request = None
            self.complete(operation, returned.value)
            return
        if not isinstance(request, ZkRequest | WaitForEvent):
            raise TypeError(
                f"{operation.f} yielded a {type(request).__name__}. Yield a request or WaitForEvent(), "
                "and call helpers such as self.retry with `yield from`."
            )
        connection.request = request
        if isinstance(request, WaitForEvent):
            self._take_event()
            return
        if not request.path.startswith("/"):
            raise ValueError(f"{request} needs a full path. Put the parent's path and '/' before a name.")
        connection.xid += 1
        self.send(ZOOKEEPER, ZkPacket(self.session, connection.xid, request))
        self.set_timer("connection loss", ZK_REQUEST_TIMEOUT_MS)


class AtomicCounter(ZooKeeperClient):
    """A client of shared counters."""

    increment = unwritten("27.1")


class FairLock(ZooKeeperClient):
    """A client of exclusive locks.

    A session can expire at any time, and takes its locks with it. A later release then fails, without
    running the recipe.
    """

    acquire = unwritten("27.2")
    release = unwritten("27.2")

    def on_invoke(self, operation: Operation) -> None:
        locks = self._connection.locks
        match operation.f:
            case "acquire":
                locks.add(operation.key)  # the call ends only when it has the lock, or the session expires
            case "release" if operation.key in locks:
                locks.remove(operation.key)
            case "release":
                self.fail(operation)
                return
        super().on_invoke(operation)
