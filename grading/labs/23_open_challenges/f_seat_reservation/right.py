"""Correct designs for challenge 23.6. "naive" and "good" are the baselines that learners see."""

from grading.authoring.answers import answer


@message
class Forwarded:
    client: str
    body: object


class Seller(Node):
    def on_start(self):
        self.nodes = sorted([self.id, *self.peers])

    def sell(self, client, request_id, seats):
        sold, reply = self.storage.get("sold", 0), self.storage.get(client, Reply(0, None))
        if request_id > reply.request_id:
            reply = Reply(request_id, seats[sold] if sold < len(seats) else None)
            self.storage.save(sold=sold + 1, **{client: reply})
        return reply


@answer("23.6", variant="naive")
class SeatNode(Seller):
    def on_message(self, source, request):
        quota = range(self.nodes.index(self.id), SEATS, len(self.nodes))
        self.send(source, self.sell(source, request.request_id, quota))


@answer("23.6", variant="good")
class SeatNode(Seller):
    def on_message(self, source, message):
        if isinstance(message, Request):
            self.send(self.nodes[0], Forwarded(source, message))
        elif isinstance(message.body, Request):
            reply = self.sell(message.client, message.body.request_id, range(SEATS))
            self.send(source, Forwarded(message.client, reply))
        else:
            self.send(message.client, message.body)


@answer("23.6", variant="unequal quotas that are never rebalanced")
class SeatNode(Seller):
    def on_message(self, source, request):
        quota = range(120, SEATS) if self.id == "n5" else range(self.nodes.index(self.id), 120, 4)
        self.send(source, self.sell(source, request.request_id, quota))
