"""A client whose handler has one effect of every kind, with a print before each."""

from labkit.nodes.message import message
from labkit.nodes.node import Client, Node


@message
class Hello:
    number: int


class Server(Node):
    def on_message(self, source, message):
        pass


class Busy(Client):
    def on_start(self):
        self.calls = 0

    def on_invoke(self, operation):
        self.calls += 1
        actions = (
            lambda: self.send("n1", Hello(1)),
            lambda: self.storage.save(calls=self.calls),
            self.storage.sync,
            lambda: self.set_timer("late", 60_000),
            lambda: self.cancel_timer("late"),
            lambda: getattr(self, operation.f)(operation),
        )
        for action in actions:
            print("before")
            action()
        print("after")

    def facts(self):
        return [("called", True)] if self.calls else []
