"""Primary-backup replication with batched forwarding.

The primary collects requests for 10 ms and forwards their writes to the backup as one numbered batch. At
most one batch is in flight, and it is retransmitted until the backup confirms it. The primary then executes
the batch and replies. Batch 0 of each view is the state transfer; once it is confirmed, the primary
acknowledges the view.

Gets are neither forwarded nor cached. A get waits for the confirmation of a batch, possibly empty, that was
formed after the get arrived. This proves that the backup had not taken over. A retried get reads again.
The session table holds the sequence number and result of each client's latest write.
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

BATCH_MS = 10
RETRANSMIT_MS = 50


@message
class Transfer:
    view: View
    store: Snapshot
    sessions: tuple[tuple[str, tuple[int, Result]], ...]


@message
class Batch:
    view_number: int
    number: int
    writes: tuple[Request, ...]


@message
class Confirm:
    view_number: int
    number: int


class Replica(Node):
    def on_start(self) -> None:
        self.me = Server(self.id, self.storage.get("incarnation", 0) + 1)
        self.storage.save(incarnation=self.me.incarnation)
        self.view = INITIAL_VIEW
        self.acknowledged = 0
        self.store = KeyValueStore()
        self.sessions: dict[str, tuple[int, Result]] = {}
        self.queue: dict[str, Request] = {}
        self.batch: tuple[Request, ...] = ()
        self.in_flight: Transfer | Batch | None = None
        self.next_number = 0  # the next batch to be confirmed (primary) or applied (backup) in this view
        self.is_collecting = False
        self.ping()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply(view):
                self.learn_view(view)
            case Request():
                if self.view.primary == self.me:
                    self.on_request(message)
            case Transfer():
                self.on_transfer(source, message)
            case Batch():
                self.on_batch(source, message)
            case Confirm(view_number, number):
                is_expected = (view_number, number) == (self.view.number, self.next_number)
                if is_expected and self.in_flight is not None:
                    self.finish_batch()

    def on_timer(self, name: str) -> None:
        if name == "ping":
            self.ping()
        elif name == "retransmit":
            self.transmit()
        else:
            self.is_collecting = False
            self.start_batch()

    # -- views

    def ping(self) -> None:
        self.send(VIEW_SERVICE, Ping(self.me.incarnation, self.acknowledged))
        self.set_timer("ping", PING_MS)

    def learn_view(self, view: View) -> None:
        if view.number <= self.view.number:
            return
        self.view = view
        self.next_number = 0
        unconfirmed = {request.client: request for request in self.batch}
        self.batch, self.in_flight = (), None
        if view.primary == self.me:
            self.queue = unconfirmed | self.queue
            self.in_flight = Transfer(view, self.store.snapshot(), tuple(self.sessions.items()))
            self.transmit()
        else:
            self.queue = {}

    # -- the primary

    def on_request(self, request: Request) -> None:
        sequence, result = self.sessions.get(request.client, (0, None))
        if request.sequence == sequence:
            self.send(request.client, Reply(sequence, result))
        elif request.sequence > sequence and not self.is_pending(request):
            self.queue[request.client] = request
            if not self.is_collecting:
                self.is_collecting = True
                self.set_timer("batch", BATCH_MS)

    def is_pending(self, request: Request) -> bool:
        """Return whether this request, or a later one of its client, is queued or in flight."""
        pending = (*self.batch, *self.queue.values())
        return any(other.client == request.client and other.sequence >= request.sequence for other in pending)

    def start_batch(self) -> None:
        if self.in_flight is None and self.queue:
            self.batch, self.queue = tuple(self.queue.values()), {}
            writes = tuple(request for request in self.batch if request.command.f != "get")
            self.in_flight = Batch(self.view.number, self.next_number, writes)
            self.transmit()

    def transmit(self) -> None:
        if self.in_flight is None:
            return
        if self.view.backup is None:
            self.finish_batch()
        else:
            self.send(self.view.backup.id, self.in_flight)
            self.set_timer("retransmit", RETRANSMIT_MS)

    def finish_batch(self) -> None:
        self.cancel_timer("retransmit")
        if self.next_number == 0:
            self.acknowledged = self.view.number
            self.ping()
        for request in self.batch:
            if request.command.f == "get":
                self.send(request.client, Reply(request.sequence, self.store.apply(request.command)))
            else:
                self.execute(request)
                self.send(request.client, Reply(*self.sessions[request.client]))
        self.batch, self.in_flight = (), None
        self.next_number += 1
        if not self.is_collecting:
            self.start_batch()

    # -- the backup

    def on_transfer(self, source: NodeId, transfer: Transfer) -> None:
        self.learn_view(transfer.view)
        if transfer.view != self.view or self.view.backup != self.me:
            return
        if self.next_number == 0:
            self.store.restore(transfer.store)
            self.sessions = dict(transfer.sessions)
            self.next_number = 1
        self.send(source, Confirm(self.view.number, 0))

    def on_batch(self, source: NodeId, batch: Batch) -> None:
        if batch.view_number != self.view.number or self.view.backup != self.me:
            return
        if batch.number == self.next_number:
            for request in batch.writes:
                self.execute(request)
            self.next_number += 1
        if batch.number < self.next_number:
            self.send(source, Confirm(batch.view_number, batch.number))

    def execute(self, write: Request) -> None:
        if write.sequence > self.sessions.get(write.client, (0, None))[0]:
            self.sessions[write.client] = (write.sequence, self.store.apply(write.command))
