"""A ticket dispenser that may forget its counter in a crash."""

from labkit import (
    Client,
    Node,
    System,
    message,
)
from labkit.nodes.handles.program import LocalProgram


@message
class Take:
    operation: int


@message
class Ticket:
    operation: int
    number: int


class Dispenser(Node):
    saves = False

    def on_start(self):
        self.issued = self.storage.get("issued", 0)

    def on_message(self, source, message):
        self.issued += 1
        if self.saves:
            self.storage.save(issued=self.issued)
        self.send(source, Ticket(message.operation, self.issued))


class Customer(Client):
    operation = None

    def on_invoke(self, operation):
        self.operation = operation
        self.on_timer("retry")

    def on_timer(self, name):
        self.send("n1", Take(self.operation.id))
        self.set_timer("retry", 50)

    def on_message(self, source, message):
        if self.operation and message.operation == self.operation.id:
            self.cancel_timer("retry")
            self.complete(self.operation, message.number)
            self.operation = None


FORGETFUL = LocalProgram.of(Dispenser, Customer)
DURABLE = LocalProgram({**FORGETFUL.namespace, "Dispenser": type("Dispenser", (Dispenser,), {"saves": True})})


def system(each, fifo=False):
    workload = {client: [("take",)] * each for client in ("c1", "c2", "c3")}
    return System.of(3, "Dispenser", client="Customer", workload=workload, fifo=fifo)
