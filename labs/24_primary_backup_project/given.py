"""Lab 24, given code: the state machine, the client and the view service of a primary-backup store.

The replicas, and all messages between them, are yours to design.
"""

from __future__ import annotations

from typing import Any, ClassVar

from labkit import Client, Model, Node, NodeId, Operation, message

VIEW_SERVICE = "vs"
"""The id of the view service."""
PING_MS = 100
"""The interval between a server's pings, and between the ticks of the view service."""
DEAD_TICKS = 5
"""A server is suspected on this many ticks without a ping: after 400 to 500 ms of silence."""
RETRY_MS = 100
"""How long a client waits for a reply before it retries."""


# -- the state machine -----------------------------------------------------------------------------


@message
class Command:
    """An operation on the store: `f` is "get", "put" or "append". A get has no `value`."""

    f: str
    key: str
    value: str | None = None


Result = str | int | None
"""A get returns the value (None for a missing key), a put None, and an append the value's new length."""

Snapshot = tuple[tuple[str, str], ...]
"""The whole store as (key, value) pairs. It is plain data, so it can be a field of a message."""


class KeyValueStore:
    """A deterministic state machine that maps strings to strings. It does not detect duplicates."""

    def __init__(self) -> None:
        self.data: dict[str, str] = {}

    def apply(self, command: Command) -> Result:
        """Execute `command` and return its result."""
        if command.f == "get":
            return self.data.get(command.key)
        if command.f not in ("put", "append") or command.value is None:
            raise ValueError(f"cannot apply {command}: use get, or put or append with a value")
        if command.f == "put":
            self.data[command.key] = command.value
            return None
        self.data[command.key] = self.data.get(command.key, "") + command.value
        return len(self.data[command.key])

    def snapshot(self) -> Snapshot:
        """Return an immutable copy of the store."""
        return tuple(sorted(self.data.items()))

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the whole store with `snapshot`."""
        self.data = dict(snapshot)

    def __repr__(self) -> str:
        return f"KeyValueStore({self.data})"


class StoreModel(Model):
    """The sequential specification of the store: ``check_linearizable(run.history, StoreModel())``."""

    reads = frozenset({"get"})
    per_key = True

    def apply(self, state: str | None, f: str, value: Any) -> tuple[str | None, Result]:
        if f == "get":
            return state, state
        if f == "put":
            return value, None
        appended = (state or "") + value
        return appended, len(appended)


# -- messages between clients and servers ----------------------------------------------------------


@message
class Request:
    """Client to primary: execute `command`. A retry has the same `client` and `sequence`.

    `client` is the client's node id, and `sequence` numbers its operations from 1.
    """

    client: str
    sequence: int
    command: Command

    __label__ = "Request {0.sequence}\n{0.command.f} {0.command.key}"


@message
class Reply:
    """Server to client: the result of its request with this `sequence`."""

    sequence: int
    result: str | int | None

    __label__ = "Reply {0.sequence}\nresult {0.result!r}"


# -- messages of the view service ------------------------------------------------------------------


@message
class Server:
    """One incarnation of a server. After a restart, it has the same `id` and a higher `incarnation`."""

    id: str
    incarnation: int

    def short_form(self) -> str:
        return f"{self.id}#{self.incarnation}"


@message
class View:
    """The primary and the backup of view `number`. Only view 0 has no primary."""

    number: int
    primary: Server | None
    backup: Server | None


INITIAL_VIEW = View(0, None, None)


@message
class Ping:
    """Server to view service: a heartbeat. From a view's primary, it acknowledges view `acknowledged`."""

    incarnation: int
    acknowledged: int

    __label__ = "ping\nack view {0.acknowledged}"


@message
class GetView:
    """Client to view service: a request for the current view."""


@message
class ViewReply:
    """The current view, in response to a Ping or a GetView."""

    view: View

    __label__ = "view {0.view.number}"


# -- the view service ------------------------------------------------------------------------------


class ViewService(Node):
    """Appoints the primary and the backup. It promotes a backup only in an acknowledged view.

    `latest` has each server's highest incarnation, and `silence` counts the ticks since its last ping.
    """

    def on_start(self) -> None:
        self.view: View = self.storage.get("view", INITIAL_VIEW)
        self.is_acknowledged: bool = self.storage.get("is_acknowledged", False)
        self.latest = {server.id: server for server in (self.view.primary, self.view.backup) if server}
        self.silence = dict.fromkeys(self.latest, 0)
        self.set_timer("tick", PING_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Ping():
                self.on_ping(Server(source, message.incarnation), message.acknowledged)
            case GetView():
                pass
            case _:
                raise TypeError(
                    f"{source} sent {type(message).__name__} to the view service, which only handles Ping "
                    "and GetView. Note that self.peers and self.broadcast include the view service."
                )
        self.send(source, ViewReply(self.view))

    def on_ping(self, server: Server, acknowledged: int) -> None:
        """Record a heartbeat. A late ping from an earlier incarnation can only acknowledge a view."""
        if server.incarnation >= self.latest.get(server.id, server).incarnation:
            self.latest[server.id], self.silence[server.id] = server, 0
        if not self.is_acknowledged and acknowledged == self.view.number and server == self.view.primary:
            self.is_acknowledged = True
            self.storage.save(is_acknowledged=True)
        self.update_view()

    def on_timer(self, name: str) -> None:
        self.silence = {id: min(ticks + 1, DEAD_TICKS) for id, ticks in self.silence.items()}
        self.update_view()
        self.set_timer("tick", PING_MS)

    def update_view(self) -> None:
        """Start the next view if a role has to change, and it is safe to change it."""
        live = [server for id, server in self.latest.items() if self.silence[id] < DEAD_TICKS]
        primary, backup = self.view.primary, self.view.backup
        if primary is None and live:
            primary = live[0]
        elif primary not in live:
            if not (self.is_acknowledged and backup in live):
                return  # no other server is known to have the data
            primary, backup = backup, None
        if backup not in live:
            backup = next((server for server in live if server != primary), None)
        if (primary, backup) != (self.view.primary, self.view.backup):
            self.view, self.is_acknowledged = View(self.view.number + 1, primary, backup), False
            self.storage.save(view=self.view, is_acknowledged=False)

    def __display__(self, show: Any) -> None:
        show.field("view.number", "view")
        show.field("view.primary", "primary")
        show.field("view.backup", "backup")
        show.field("is_acknowledged", "acknowledged")


# -- the client ------------------------------------------------------------------------------------


class StoreClient(Client):
    """Sends one operation at a time to the primary. Every `RETRY_MS`, it asks for the view and retries.

    It gives up on an operation after `timeout_ms`, unless that is None.
    """

    timeout_ms: ClassVar[int | None] = None

    def on_start(self) -> None:
        self.view = INITIAL_VIEW
        self.pending: tuple[Operation, Request] | None = None

    def on_invoke(self, operation: Operation) -> None:
        f = {"read": "get", "write": "put"}.get(operation.f, operation.f)  # the CAP explorer's names
        sequence = self.storage.get("sequence", 0) + 1
        self.storage.save(sequence=sequence)
        self.pending = operation, Request(self.id, sequence, Command(f, operation.key, operation.value))
        if self.timeout_ms is not None:
            self.set_timer("give up", self.timeout_ms)
        if self.view.primary is None:
            self.send(VIEW_SERVICE, GetView())
        self.send_request()

    def send_request(self) -> None:
        """Send the pending request, if there is one, to the latest primary that this client knows."""
        if self.pending is not None:
            if self.view.primary is not None:
                self.send(self.view.primary.id, self.pending[1])
            self.set_timer("retry", RETRY_MS)

    def on_timer(self, name: str) -> None:
        if name == "retry":
            self.send(VIEW_SERVICE, GetView())
            self.send_request()
        elif self.pending is not None:
            self.give_up(self.pending[0])
            self.finish()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply(view):
                if view.number > self.view.number:
                    self.view = view
                    self.send_request()
            case Reply(sequence, result):
                if self.pending is not None and sequence == self.pending[1].sequence:
                    self.complete(self.pending[0], result)
                    self.finish()
            case _:
                raise TypeError(f"{source} sent {type(message).__name__} to a client. Send it a Reply.")

    def finish(self) -> None:
        """Forget the pending operation and its timers."""
        self.pending = None
        self.cancel_timer("retry")
        if self.timeout_ms is not None:
            self.cancel_timer("give up")


class ImpatientClient(StoreClient):
    """A client that gives up on an operation after one second, and continues with its next one."""

    timeout_ms = 1000


def roles(servers: int = 3) -> dict[NodeId, str]:
    """The view service and the servers n1, n2, ...: ``System.of(roles(3), client="StoreClient", ...)``."""
    return {VIEW_SERVICE: "ViewService"} | {f"n{number}": "Replica" for number in range(1, servers + 1)}
