"""Primary-backup replication with cumulative state deltas, in which the backup answers the clients.

The primary executes a request at once, and marks its key and its client's session as changed. A batch timer
ships the current value of everything that the backup has not confirmed, so each update supersedes all
earlier ones and there is no operation log. Until the first confirmation in a view, every update carries the
whole state. Updates also carry the view, so a backup can learn of its role from the primary.

The backup replies to the client of every session in an update that it accepts, and confirms updates after a
delay. Gets and retries take the same path, which fences a deposed primary. A primary without a backup
replies from its batch timer. Pings are sent at random intervals, and are never brought forward.
"""

from typing import Any

from given import (
    INITIAL_VIEW,
    VIEW_SERVICE,
    KeyValueStore,
    Ping,
    Reply,
    Request,
    Server,
    Snapshot,
    View,
    ViewReply,
)

from labkit import Node, NodeId, message

PING_MIN_MS, PING_MAX_MS = 100, 145
BATCH_MS = 50
CONFIRM_MS = 20


@message
class Update:
    """Current values and sessions. `serial` counts the updates of a view from 1."""

    view: View
    serial: int
    is_complete: bool
    data: Snapshot
    sessions: tuple[tuple[str, Reply], ...]


@message
class Confirm:
    view_number: int
    serial: int


class Replica(Node):
    def on_start(self) -> None:
        incarnation: int = self.storage.get("incarnation", 0) + self.random.randint(1, 1000)
        self.storage.save(incarnation=incarnation)
        self.me = Server(self.id, incarnation)
        self.view = INITIAL_VIEW
        self.store = KeyValueStore()
        self.sessions: dict[str, Reply] = {}
        self.shipped = self.received = 0
        self.in_sync = False
        # Each maps a name to the serial of the first update that carries its latest change.
        self.changed_keys: dict[str, int] = {}
        self.changed_sessions: dict[str, int] = {}
        self.armed: set[str] = set()
        self.set_timer("ping", PING_MIN_MS, PING_MAX_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply():
                self.learn(message.view)
            case Request() if self.view.primary == self.me:
                self.on_request(message)
            case Update():
                self.learn(message.view)
                if message.view == self.view and self.view.backup == self.me:
                    self.on_update(message)
            case Confirm() if self.view.primary == self.me and message.view_number == self.view.number:
                self.on_confirm(message.serial)

    def on_timer(self, name: str) -> None:
        self.armed.discard(name)
        primary = self.view.primary
        if name == "ping":
            acknowledged = self.view.number if primary == self.me and self.in_sync else 0
            self.send(VIEW_SERVICE, Ping(self.me.incarnation, acknowledged))
            self.set_timer("ping", PING_MIN_MS, PING_MAX_MS)
        elif name == "batch" and primary == self.me:
            self.ship()
        elif name == "confirm" and primary is not None and self.view.backup == self.me and self.received:
            self.send(primary.id, Confirm(self.view.number, self.received))

    def arm(self, name: str, delay_ms: float) -> None:
        if name not in self.armed:
            self.armed.add(name)
            self.set_timer(name, delay_ms)

    def learn(self, view: View) -> None:
        if view.number <= self.view.number:
            return
        self.in_sync = view.backup is None
        self.view = view
        self.shipped = 0
        self.received = 0
        self.changed_keys.clear()
        self.changed_sessions.clear()
        if view.primary == self.me:
            self.arm("batch", BATCH_MS)

    # -- the primary

    def on_request(self, request: Request) -> None:
        latest = self.sessions.get(request.client)
        if latest is not None and request.sequence < latest.sequence:
            return
        if latest is None or request.sequence > latest.sequence:
            self.sessions[request.client] = Reply(request.sequence, self.store.apply(request.command))
            if request.command.f != "get":
                self.changed_keys[request.command.key] = self.shipped + 1
        self.changed_sessions[request.client] = self.shipped + 1
        self.arm("batch", BATCH_MS)

    def ship(self) -> None:
        if self.view.backup is None:
            for client in self.changed_sessions:
                self.send(client, self.sessions[client])
            self.on_confirm(self.shipped + 1)
            return
        if self.in_sync and not self.changed_sessions:
            return
        keys = sorted(self.changed_keys if self.in_sync else self.store.data)
        clients = sorted(self.changed_sessions if self.in_sync else self.sessions)
        data = tuple((key, self.store.data[key]) for key in keys)
        sessions = tuple((client, self.sessions[client]) for client in clients)
        self.shipped += 1
        self.send(self.view.backup.id, Update(self.view, self.shipped, not self.in_sync, data, sessions))
        self.arm("batch", BATCH_MS)

    def on_confirm(self, serial: int) -> None:
        self.in_sync = True
        self.changed_keys = {key: first for key, first in self.changed_keys.items() if first > serial}
        self.changed_sessions = {id: first for id, first in self.changed_sessions.items() if first > serial}

    # -- the backup

    def on_update(self, update: Update) -> None:
        self.arm("confirm", CONFIRM_MS)
        if update.serial <= self.received:
            return
        self.received = update.serial
        if update.is_complete:
            self.store.data.clear()
            self.sessions.clear()
        self.store.data.update(update.data)
        for client, reply in update.sessions:
            self.sessions[client] = reply
            self.send(client, reply)
