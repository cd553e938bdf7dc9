"""Wrong designs for challenge 23.6, each with the check that rejects it."""

from grading.authoring.answers import answer


@message
class NeedSeats:
    free: int
    requests: int


@message
class Transfer:
    number: int
    seats: tuple


@message
class TransferAck:
    number: int


class Reference(Node):
    """The reference design, which the answers below break in one place each."""

    def on_start(self):
        nodes = sorted([self.id, *self.peers])
        quota = tuple(range(nodes.index(self.id), SEATS, len(nodes)))
        state = self.storage.get("state", (quota, (), (), (), 0, 0))
        self.free, replies, outbox, self.applied = state[:4]
        self.transfers, self.requests = state[4:]
        self.replies, self.outbox = dict(replies), dict(outbox)
        self.on_timer("resend")

    def persist(self):
        self.storage.save(
            state=(
                self.free,
                tuple(self.replies.items()),
                tuple(self.outbox.items()),
                self.applied,
                self.transfers,
                self.requests,
            )
        )

    def on_timer(self, name):
        for peer, transfer in self.outbox.values():
            self.send(peer, transfer)
        if self.outbox:
            self.set_timer("resend", 200)

    def on_message(self, source, message):
        if isinstance(message, Request):
            self.sell(source, message.request_id)
            self.ask_for_seats()
        elif isinstance(message, NeedSeats):
            self.share(source, message)
        elif isinstance(message, Transfer):
            self.accept(source, message)
        elif self.outbox.pop(message.number, None):
            self.persist()

    def sell(self, client, request_id):
        if client not in self.replies or (request_id > self.replies[client].request_id):
            seat = self.free[0] if self.free else None
            self.free, self.requests = self.free[1:], self.requests + 1
            self.replies[client] = Reply(request_id, seat)
            self.persist()
        self.send(client, self.replies[client])

    def ask_for_seats(self):
        """With few seats left per client, ask the next peer now and then."""
        is_low = len(self.free) < 15 * len(self.replies) - 10
        if is_low and self.requests % 2 == 0:
            peer = self.peers[self.requests // 2 % len(self.peers)]
            self.send(peer, NeedSeats(len(self.free), self.requests))

    def share(self, peer, need):
        """Split the two nodes' seats in proportion to their demand."""
        mine = (self.requests + 1) / (self.requests + 1 + need.requests)
        keep = round(mine * (len(self.free) + need.free))
        count = (len(self.free) - keep + 1) // 2
        if count > 0:
            self.transfers += 1
            transfer = Transfer(self.transfers, self.free[:count])
            self.free = self.free[count:]
            self.hand_over(peer, transfer)

    def hand_over(self, peer, transfer):
        self.outbox[transfer.number] = peer, transfer
        self.persist()
        self.send(peer, transfer)
        self.set_timer("resend", 200)

    def accept(self, peer, transfer):
        if (peer, transfer.number) not in self.applied:
            self.applied += ((peer, transfer.number),)
            self.free += transfer.seats
            self.persist()
        self.send(peer, TransferAck(transfer.number))


@answer("23.6", misconception="applies a transfer on every delivery", rejected_by="duplicated_messages")
class SeatNode(Reference):
    def accept(self, peer, transfer):
        self.applied = ()
        super().accept(peer, transfer)


@answer("23.6", misconception="forgets a transfer once it is sent", rejected_by="lost_messages")
class SeatNode(Reference):
    def hand_over(self, peer, transfer):
        self.persist()
        self.send(peer, transfer)


@answer(
    "23.6", misconception="rejections need no deduplication", rejected_by="late_copy_of_a_rejected_request"
)
class SeatNode(Reference):
    def sell(self, client, request_id):
        if self.free or request_id <= self.replies.get(client, Reply(0, None)).request_id:
            super().sell(client, request_id)
        else:
            self.requests += 1
            self.send(client, Reply(request_id, None))


@answer("23.6", misconception="only the latest request can be duplicated", rejected_by="duplicated_messages")
class SeatNode(Reference):
    def sell(self, client, request_id):
        if client in self.replies and self.replies[client].request_id != request_id:
            del self.replies[client]
        super().sell(client, request_id)


@answer("23.6", misconception="sends a transfer before saving it", rejected_by="crashes_in_handlers")
class SeatNode(Reference):
    def hand_over(self, peer, transfer):
        self.send(peer, transfer)
        super().hand_over(peer, transfer)


@answer("23.6", misconception="acknowledges a transfer before saving it", rejected_by="crashes_in_handlers")
class SeatNode(Reference):
    def accept(self, peer, transfer):
        self.send(peer, TransferAck(transfer.number))
        super().accept(peer, transfer)


@answer("23.6", misconception="keeps its state in memory", rejected_by="scored_sales")
class SeatNode(Reference):
    def persist(self):
        pass


@answer("23.6", misconception="the table of replies need not be saved", rejected_by="all_nodes_restart")
class SeatNode(Reference):
    def on_start(self):
        super().on_start()
        self.replies = {}


@answer("23.6", misconception="replies before saving the sale", rejected_by="crashes_in_handlers")
class SeatNode(Reference):
    def sell(self, client, request_id):
        if self.free and request_id > self.replies.get(client, Reply(0, None)).request_id:
            self.send(client, Reply(request_id, self.free[0]))
        super().sell(client, request_id)


@answer("23.6", misconception="takes back a transfer that times out", rejected_by="lost_messages")
class SeatNode(Reference):
    def on_timer(self, name):
        for _, transfer in self.outbox.values():
            self.free += transfer.seats
        self.outbox = {}
        self.persist()


@message
class Referral:
    client: str
    request_id: int


@answer("23.6", misconception="a retry may be referred to another node", rejected_by="duplicated_messages")
class SeatNode(Reference):
    def on_message(self, source, message):
        if isinstance(message, Reply):
            self.send(message.result[0], Reply(message.request_id, message.result[1]))
        elif isinstance(message, Referral):
            self.sell(message.client, message.request_id)
        elif self.free or self.replies.get(source, Reply(0, None)).request_id >= message.request_id:
            self.sell(source, message.request_id)
        else:
            self.send(self.random.choice(self.peers), Referral(source, message.request_id))

    def send(self, peer, message):
        if home_of(peer) not in ("", self.id):
            peer, message = home_of(peer), Reply(message.request_id, (peer, message.result))
        super().send(peer, message)
