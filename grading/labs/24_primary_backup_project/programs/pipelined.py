"""Primary-backup replication with a pipelined log of numbered operations.

In each view, the primary's state is number 0 and its operations, gets included, are numbered from 1. The
primary forwards an operation at once, without waiting for earlier ones. The backup buffers operations that
arrive out of order, applies them in order, and acknowledges cumulatively. The primary applies an operation
and replies only after that acknowledgement, so it can drop its unacknowledged log when the view changes.
If the acknowledgements make no progress, it sends the whole unacknowledged log again in one message.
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
    Result,
    Server,
    Snapshot,
    View,
    ViewReply,
)

from labkit import Node, NodeId, message

RESEND_MS = 60
NO_STATE = -1


@message
class Transfer:
    """Primary to backup: the state at the start of `view`, with each client's latest result."""

    view: View
    data: Snapshot
    sessions: tuple[tuple[str, int, Result], ...]


@message
class Forward:
    """Primary to backup: consecutive operations, numbered from `first`."""

    view: int
    first: int
    requests: tuple[Request, ...]


@message
class Ack:
    """Backup to primary: it has installed the state of `view` and applied the operations up to `number`."""

    view: int
    number: int


class Replica(Node):
    def on_start(self) -> None:
        self.me = Server(self.id, self.storage.get("incarnation", 0) + 1)
        self.storage.save(incarnation=self.me.incarnation)
        self.view = INITIAL_VIEW
        self.acknowledged = 0
        self.store = KeyValueStore()
        self.sessions: dict[str, tuple[int, Result]] = {}
        self.applied = NO_STATE
        self.log: list[Request] = []
        self.buffer: dict[int, Request] = {}
        self.ping()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply(view):
                self.enter(view)
            case Request() if self.view.primary == self.me:
                self.on_request(message)
            case Ack(view, number) if view == self.view.number and self.view.primary == self.me:
                self.on_ack(number)
            case Transfer(view):
                self.enter(view)
                if view == self.view and view.backup == self.me:
                    self.on_transfer(source, message)
            case Forward(view) if view == self.view.number and self.view.backup == self.me:
                self.on_forward(source, message)

    def on_timer(self, name: str) -> None:
        if name == "ping":
            self.ping()
        else:
            self.resend()

    def ping(self) -> None:
        self.send(VIEW_SERVICE, Ping(self.me.incarnation, self.acknowledged))
        self.set_timer("ping", PING_MS)

    def enter(self, view: View) -> None:
        if view.number <= self.view.number:
            return
        self.view = view
        self.applied, self.log, self.buffer = NO_STATE, [], {}
        self.cancel_timer("resend")
        if view.primary == self.me:
            if view.backup is None:
                self.on_ack(0)
            else:
                self.resend()

    def execute(self, request: Request) -> Result:
        """Apply an operation. The primary never logs one that is a duplicate or has been superseded."""
        result = self.store.apply(request.command)
        self.sessions[request.client] = (request.sequence, result)
        return result

    # -- the primary --

    def on_request(self, request: Request) -> None:
        sequence, result = self.sessions.get(request.client, (-1, None))
        if request.sequence == sequence:
            self.send(request.client, Reply(sequence, result))
        if request.sequence <= sequence:
            return
        if any(r.client == request.client and r.sequence >= request.sequence for r in self.log):
            return
        if self.view.backup is None:
            self.send(request.client, Reply(request.sequence, self.execute(request)))
            return
        self.log.append(request)
        number = max(self.applied, 0) + len(self.log)
        self.send(self.view.backup.id, Forward(self.view.number, number, (request,)))
        if len(self.log) == 1 and self.applied != NO_STATE:
            self.set_timer("resend", RESEND_MS)

    def on_ack(self, number: int) -> None:
        if number <= self.applied:
            return
        if self.applied == NO_STATE:
            self.applied, self.acknowledged = 0, self.view.number
            self.ping()
        while self.applied < number:
            request = self.log.pop(0)
            self.applied += 1
            self.send(request.client, Reply(request.sequence, self.execute(request)))
        if self.log:
            self.set_timer("resend", RESEND_MS)
        else:
            self.cancel_timer("resend")

    def resend(self) -> None:
        assert self.view.backup is not None
        if self.applied == NO_STATE:
            sessions = tuple((client, *session) for client, session in sorted(self.sessions.items()))
            self.send(self.view.backup.id, Transfer(self.view, self.store.snapshot(), sessions))
        if self.log:
            first = max(self.applied, 0) + 1
            self.send(self.view.backup.id, Forward(self.view.number, first, tuple(self.log)))
        self.set_timer("resend", RESEND_MS)

    # -- the backup --

    def on_transfer(self, primary: NodeId, transfer: Transfer) -> None:
        if self.applied == NO_STATE:
            self.store.restore(transfer.data)
            self.sessions = {client: (sequence, result) for client, sequence, result in transfer.sessions}
            self.applied = 0
        self.drain(primary)

    def on_forward(self, primary: NodeId, forward: Forward) -> None:
        for number, request in enumerate(forward.requests, forward.first):
            if number > self.applied:
                self.buffer[number] = request
        if self.applied != NO_STATE:
            self.drain(primary)

    def drain(self, primary: NodeId) -> None:
        while self.applied + 1 in self.buffer:
            self.applied += 1
            self.execute(self.buffer.pop(self.applied))
        self.send(primary, Ack(self.view.number, self.applied))
