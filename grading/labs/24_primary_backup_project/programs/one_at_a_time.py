"""A primary-backup store that replicates one operation at a time, with state transfer driven by the backup.

The primary forwards an operation (gets included), waits for the backup's acknowledgement, and only then
executes it and replies. Meanwhile, it queues one request per client in arrival order, because ignoring them
could starve a client. It ignores all requests until its backup has the state.

On every tick, the backup reports to the primary: it pulls the state if it has none for this view, and
otherwise repeats its latest acknowledgement. The first acknowledgement of a view lets the primary acknowledge
that view. Operations are numbered from 1 in each view, and messages of any other view are ignored.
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
    View,
    ViewReply,
)

from labkit import Node, NodeId, message

RESEND_MS = 45


@message
class Pull:
    """Backup to primary: a request for the state."""

    view: int


@message
class State:
    """Primary to backup: the store and each client's latest reply, at the start of `view`."""

    view: int
    data: tuple[tuple[str, str], ...]
    replies: tuple[tuple[str, Reply], ...]


@message
class Forward:
    """Primary to backup: operation `number` of `view`."""

    view: int
    number: int
    request: Request


@message
class Ack:
    """Backup to primary: the backup holds the state of `view` and its first `number` operations."""

    view: int
    number: int


class Replica(Node):
    def on_start(self) -> None:
        incarnation = self.storage.get("incarnation", 0) + 1
        self.storage.save(incarnation=incarnation)
        self.me = Server(self.id, incarnation)
        self.view = INITIAL_VIEW
        self.store = KeyValueStore()
        self.replies: dict[str, Reply] = {}
        self.synchronized = False
        self.executed = 0
        self.in_flight: Request | None = None
        self.queue: dict[str, Request] = {}
        self.on_timer("tick")

    def on_timer(self, name: str) -> None:
        if name == "tick":
            self.ping()
            self.report()
            self.set_timer("tick", PING_MS)
        else:
            self.forward()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply(view):
                if view.number > self.view.number:
                    self.enter_view(view)
            case Request():
                if self.is_serving():
                    self.enqueue(message)
            case _ if message.view != self.view.number:
                pass
            case Pull() if self.view.primary == self.me and not self.synchronized:
                self.send(source, State(self.view.number, self.store.snapshot(), tuple(self.replies.items())))
            case Ack() if self.view.primary == self.me:
                self.on_ack(message)
            case State() if self.view.backup == self.me and not self.synchronized:
                self.store.restore(message.data)
                self.replies = dict(message.replies)
                self.synchronized = True
                self.report()
            case Forward() if self.view.backup == self.me and self.synchronized:
                if message.number == self.executed + 1:
                    self.execute(message.request)
                self.report()

    def is_serving(self) -> bool:
        return self.view.primary == self.me and self.synchronized

    def ping(self) -> None:
        self.send(VIEW_SERVICE, Ping(self.me.incarnation, self.view.number if self.is_serving() else 0))

    def enter_view(self, view: View) -> None:
        self.view = view
        self.synchronized = view.backup is None
        self.executed = 0
        self.in_flight, self.queue = None, {}
        self.report()

    def execute(self, request: Request) -> Reply:
        self.executed += 1
        self.replies[request.client] = Reply(request.sequence, self.store.apply(request.command))
        return self.replies[request.client]

    def report(self) -> None:
        """As the backup, pull the state or acknowledge the operations executed so far."""
        if self.view.backup == self.me and self.view.primary is not None:
            status = Ack(self.view.number, self.executed) if self.synchronized else Pull(self.view.number)
            self.send(self.view.primary.id, status)

    def enqueue(self, request: Request) -> None:
        if request.sequence >= self.queue.get(request.client, request).sequence:
            self.queue[request.client] = request
        self.start_next()

    def start_next(self) -> None:
        while self.queue and self.in_flight is None:
            request = self.queue.pop(next(iter(self.queue)))
            latest = self.replies.get(request.client)
            if latest is not None and request.sequence <= latest.sequence:
                self.send(request.client, latest)
            elif self.view.backup is None:
                self.send(request.client, self.execute(request))
            else:
                self.in_flight = request
                self.forward()

    def forward(self) -> None:
        if self.in_flight is not None and self.view.backup is not None:
            self.send(self.view.backup.id, Forward(self.view.number, self.executed + 1, self.in_flight))
            self.set_timer("resend", RESEND_MS)

    def on_ack(self, ack: Ack) -> None:
        if not self.synchronized:
            self.synchronized = True
            self.ping()
        if self.in_flight is not None and ack.number == self.executed + 1:
            request, self.in_flight = self.in_flight, None
            self.cancel_timer("resend")
            self.send(request.client, self.execute(request))
            self.start_next()
