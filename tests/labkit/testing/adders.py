"""A counter and its client, for the tests of the driver."""

from labkit import Client, Node, System, message


@message
class Add:
    amount: int


@message
class Total:
    total: int


class Counter(Node):
    def on_start(self):
        self.total = self.storage.get("total", 0)

    def on_message(self, source, message):
        self.total += message.amount
        self.storage.save(total=self.total)
        self.send(source, Total(self.total))


class Adder(Client):
    """Sends each operation once, to the server that its key names."""

    def on_invoke(self, operation):
        self.operation = operation
        self.send(operation.key, Add(operation.value))

    def on_message(self, source, message):
        if self.operation:
            self.complete(self.operation, message.total)
        self.operation = None


SYSTEM = System.of(2, "Counter", client="Adder", workload={"c1": [], "c2": []})
