"""A primary-backup store with passive replication, driven by one periodic tick.

In each view, the primary sends its backup a stream of numbered records. The stream starts with the state
transfer: the store in chunks, and then the client sessions. After that, each operation adds one record with
its result and the value that it changed. The backup never executes a command. It installs the records in
order, buffers early ones, and acknowledges cumulatively.

The primary executes a request at once, even during a state transfer, and holds the reply until the backup has
acknowledged its record. Gets have records too, so a deposed primary cannot answer them. The tick sends the
pings and retransmits overdue records.
"""

from dataclasses import dataclass
from enum import Enum
from typing import Any

from given import (
    INITIAL_VIEW,
    PING_MS,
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

TICK_MS = 25
PING_TICKS = PING_MS // TICK_MS
RETRANSMIT_TICKS = 2
CHUNK_KEYS = 4
WINDOW = 16

Sessions = tuple[tuple[str, Reply], ...]


@message
class Record:
    view: int
    position: int
    values: Snapshot
    sessions: Sessions


@message
class Ack:
    """The backup of `view` has installed every record up to `position`."""

    view: int
    position: int


class Role(Enum):
    IDLE = "idle"
    BACKUP = "backup"
    PRIMARY = "primary"


@dataclass
class Pending:
    record: Record
    due_tick: int = 0


class Sender:
    """The primary's end of the stream of one view."""

    def __init__(self, view: int) -> None:
        self.view = view
        self.last = 0
        self.acknowledged = 0
        self.pending: list[Pending] = []

    def add(self, values: Snapshot, sessions: Sessions) -> int:
        self.last += 1
        self.pending.append(Pending(Record(self.view, self.last, values, sessions)))
        return self.last

    def acknowledge(self, position: int) -> None:
        self.acknowledged = max(self.acknowledged, position)
        self.pending = [item for item in self.pending if item.record.position > position]

    def take_due(self, tick: int) -> list[Record]:
        due = [item for item in self.pending[:WINDOW] if item.due_tick <= tick]
        for item in due:
            item.due_tick = tick + RETRANSMIT_TICKS
        return [item.record for item in due]


class Receiver:
    """The backup's end of the stream of one view."""

    def __init__(self) -> None:
        self.position = 0
        self.early: dict[int, Record] = {}

    def accept(self, record: Record) -> list[Record]:
        """Return the records that can now be installed, in order."""
        if record.position > self.position:
            self.early[record.position] = record
        ready = []
        while self.position + 1 in self.early:
            self.position += 1
            ready.append(self.early.pop(self.position))
        return ready


class Replica(Node):
    def on_start(self) -> None:
        self._server = Server(self.id, self.storage.get("incarnation", 0) + 1)
        self.storage.save(incarnation=self._server.incarnation)
        self._store = KeyValueStore()
        self._sessions: dict[str, Reply] = {}
        self._view = INITIAL_VIEW
        self._role = Role.IDLE
        self._sender = Sender(0)
        self._receiver = Receiver()
        self._transfer_end = 0
        self._held: dict[str, int] = {}  # client -> the position that its reply waits for
        self._ticks = 0
        self._ping()
        self.set_timer("tick", TICK_MS)

    def on_timer(self, name: str) -> None:
        self.set_timer("tick", TICK_MS)
        self._ticks += 1
        if self._ticks % PING_TICKS == 0:
            self._ping()
        self._flush()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply(view) if view.number > self._view.number:
                self._enter(view)
            case Request() if self._role is Role.PRIMARY:
                self._execute(message)
            case Record() if self._role is Role.BACKUP and message.view == self._view.number:
                for record in self._receiver.accept(message):
                    self._install(record)
                self.send(source, Ack(message.view, self._receiver.position))
            case Ack() if self._role is Role.PRIMARY and message.view == self._view.number:
                self._sender.acknowledge(message.position)
        self._flush()

    def _ping(self) -> None:
        is_ready = self._role is Role.PRIMARY and self._sender.acknowledged >= self._transfer_end
        self.send(VIEW_SERVICE, Ping(self._server.incarnation, self._view.number if is_ready else 0))

    def _enter(self, view: View) -> None:
        self._view = view
        self._sender, self._receiver = Sender(view.number), Receiver()
        if view.primary == self._server:
            self._role = Role.PRIMARY
            self._start_transfer()
        else:
            self._role = Role.BACKUP if view.backup == self._server else Role.IDLE
            self._held.clear()

    def _start_transfer(self) -> None:
        values = self._store.snapshot()
        for start in range(0, len(values), CHUNK_KEYS):
            self._sender.add(values[start : start + CHUNK_KEYS], ())
        self._transfer_end = self._sender.add((), tuple(sorted(self._sessions.items())))
        self._held = dict.fromkeys(self._held, self._transfer_end)

    def _execute(self, request: Request) -> None:
        client, command = request.client, request.command
        latest = self._sessions.get(client)
        if latest is None or request.sequence > latest.sequence:
            reply = self._sessions[client] = Reply(request.sequence, self._store.apply(command))
            changed = () if command.f == "get" else ((command.key, self._store.data[command.key]),)
            self._held[client] = self._sender.add(changed, ((client, reply),))
        elif request.sequence == latest.sequence:
            self._held.setdefault(client, self._transfer_end)

    def _install(self, record: Record) -> None:
        if record.position == 1:
            self._store.restore(())
            self._sessions.clear()
        self._store.data.update(record.values)
        self._sessions.update(record.sessions)

    def _flush(self) -> None:
        """As primary, send the records that are due and the replies that are safe."""
        if self._role is not Role.PRIMARY:
            return
        if self._view.backup is None:
            self._sender.acknowledge(self._sender.last)
        else:
            for record in self._sender.take_due(self._ticks):
                self.send(self._view.backup.id, record)
        for client, position in list(self._held.items()):
            if position <= self._sender.acknowledged:
                del self._held[client]
                self.send(client, self._sessions[client])
