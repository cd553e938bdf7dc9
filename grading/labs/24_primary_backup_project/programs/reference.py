"""A primary-backup store with a pipelined log.

The primary numbers the requests of each view from 1 and forwards each one at once, reads included. The
backup executes them in that order. The primary executes a request, and replies, only after the backup has.
Each view starts with a state transfer, which carries the session table as well as the data.
"""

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


@message
class Transfer:
    """Primary to backup: the state at the start of `view`."""

    view: int
    data: Snapshot
    sessions: tuple[tuple[str, Reply], ...]


@message
class Forward:
    """Primary to backup: the request at position `index` in the log of `view`."""

    view: int
    index: int
    request: Request


@message
class Ack:
    """Backup to primary: it has the state of `view`, and has executed the log up to `index`."""

    view: int
    index: int


class Replica(Node):
    """A server that is the primary, the backup or idle, as the view service decides."""

    def on_start(self) -> None:
        self.me = Server(self.id, self.storage.get("incarnation", 0) + 1)
        self.storage.save(incarnation=self.me.incarnation)
        self.view = INITIAL_VIEW
        self.store = KeyValueStore()
        self.sessions: dict[str, Reply] = {}  # the latest reply to each client
        self.synced_view = 0  # the latest view whose state transfer is complete
        self.executed = 0  # the index of the last executed entry of this view
        self.log: dict[int, Request] = {}  # the entries after that one
        self.on_timer("tick")

    def on_timer(self, name: str) -> None:
        self.ping()
        if self.view.primary == self.me:
            self.retransmit()
        self.set_timer("tick", PING_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply(view):
                if view.number > self.view.number:
                    self.enter(view)
            case Request():
                if self.view.primary == self.me:
                    self.on_request(message)
            case Transfer() | Forward() | Ack() if message.view != self.view.number:
                pass  # fencing
            case Transfer():
                self.on_transfer(source, message)
            case Forward():
                self.on_forward(source, message)
            case Ack():
                self.on_ack(message)
            case _:
                super().on_message(source, message)

    # -- every role ---------------------------------------------------------------------------

    def ping(self) -> None:
        self.send(VIEW_SERVICE, Ping(self.me.incarnation, self.synced_view))

    def enter(self, view: View) -> None:
        """Start a newer view. Requests that were not executed are dropped, and their clients retry."""
        self.view, self.executed, self.log = view, 0, {}
        if view.primary == self.me:
            if view.backup is None:
                self.synced_view = view.number
            self.retransmit()

    def is_new(self, request: Request) -> bool:
        latest = self.sessions.get(request.client)
        return latest is None or request.sequence > latest.sequence

    def execute(self, request: Request) -> Reply:
        """Apply `request` unless it is a duplicate, and return the latest reply to its client."""
        if self.is_new(request):
            self.sessions[request.client] = Reply(request.sequence, self.store.apply(request.command))
        return self.sessions[request.client]

    # -- the primary --------------------------------------------------------------------------

    def on_request(self, request: Request) -> None:
        if self.view.backup is None or not self.is_new(request):
            self.send(request.client, self.execute(request))
        elif request not in self.log.values():
            index = self.executed + len(self.log) + 1
            self.log[index] = request
            if self.synced_view == self.view.number:
                self.send(self.view.backup.id, Forward(self.view.number, index, request))

    def retransmit(self) -> None:
        """Send the backup whatever it has not acknowledged: first the state, then the log."""
        if self.view.backup is None:
            return
        if self.synced_view < self.view.number:
            sessions = tuple(sorted(self.sessions.items()))
            self.send(self.view.backup.id, Transfer(self.view.number, self.store.snapshot(), sessions))
            return
        for index, request in self.log.items():
            self.send(self.view.backup.id, Forward(self.view.number, index, request))

    def on_ack(self, ack: Ack) -> None:
        if self.synced_view < self.view.number:
            self.synced_view = self.view.number
            self.ping()
            self.retransmit()
        while self.executed < ack.index and self.log:
            self.executed += 1
            request = self.log.pop(self.executed)
            self.send(request.client, self.execute(request))

    # -- the backup ---------------------------------------------------------------------------

    def on_transfer(self, source: NodeId, transfer: Transfer) -> None:
        if self.view.backup != self.me:
            return  # it is meant for an earlier incarnation
        if self.synced_view < transfer.view:  # a duplicate must not undo later entries
            self.store.restore(transfer.data)
            self.sessions = dict(transfer.sessions)
            self.synced_view = transfer.view
        self.send(source, Ack(self.view.number, self.executed))

    def on_forward(self, source: NodeId, forward: Forward) -> None:
        if self.view.backup != self.me:
            return
        if forward.index > self.executed:
            self.log[forward.index] = forward.request
        while self.executed + 1 in self.log:
            self.executed += 1
            self.execute(self.log.pop(self.executed))
        self.send(source, Ack(self.view.number, self.executed))
