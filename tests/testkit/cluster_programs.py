"""Nodes for real-cluster tests: a counter under load, and nodes that misbehave."""

import os
import sys
from typing import Any

from labkit.nodes.message import message
from labkit.nodes.node import Client, Node


@message
class Add:
    number: int


@message
class Copy:
    number: int
    total: int


@message
class Copied:
    number: int


@message
class Done:
    number: int
    total: int


class Counter(Node):
    """A counter that uses storage, broadcasts and random timers, all of which a replay must reproduce."""

    def on_start(self) -> None:
        self.total = self.storage.get("total", 0)
        self.copies = self.storage.get("copies", ())
        self.beats = 0
        self.dice = self.random.random()
        self.set_timer("beat", 5, 15)

    def on_message(self, source: str, message: Any) -> None:
        match message:
            case Add(number):
                self.total += 1
                self.storage.save(total=self.total)
                self.broadcast(Copy(number, self.total))
                self.send(source, Done(number, self.total))
            case Copy(number, _):
                self.copies = (*self.copies[-20:], (source, number))
                self.storage.save(copies=self.copies)
                self.send(source, Copied(number))
            case Copied():
                pass
            case Done():
                self.beats += 1

    def on_timer(self, name: Any) -> None:
        self.beats += 1
        self.dice = self.random.random()
        self.set_timer("beat", 5, 15)
        self.send(self.random.choice(self.peers), Copied(self.beats))


class Asker(Client):
    """Sends requests to the servers in round-robin order, and abandons each request after a timeout."""

    def on_start(self) -> None:
        self.operation: Any = None
        self.tries = 0

    def on_invoke(self, operation: Any) -> None:
        self.operation, self.tries = operation, self.tries + 1
        self.send(self.peers[self.tries % len(self.peers)], Add(self.tries))
        self.set_timer("late", 60)

    def on_message(self, source: str, message: Any) -> None:
        if isinstance(message, Done) and message.number == self.tries and self.operation:
            self.cancel_timer("late")
            self.complete(self.operation, message.total)
            self.operation = None

    def on_timer(self, name: Any) -> None:
        self.give_up(self.operation)
        self.operation = None


class ToFirst(Client):
    """Sends each request to n1, and does not wait for the response."""

    def on_invoke(self, operation: Any) -> None:
        self.send("n1", Add(0))
        self.complete(operation, None)

    def on_message(self, source: str, message: Any) -> None:
        pass


class Beat(Node):
    """Sends its peers a number every 10 ms."""

    def on_start(self) -> None:
        self.sent, self.got, self.at = 0, 0, self.now_ms
        self.set_timer("beat", 10)

    def on_timer(self, name: Any) -> None:
        self.sent += 1
        self.broadcast(Copied(self.sent))
        self.set_timer("beat", 10)

    def on_message(self, source: str, message: Any) -> None:
        self.got += 1


class Looping(Beat):
    """A node that loops forever in its timer handler if its id is n1."""

    def on_timer(self, name: Any) -> None:
        while self.id == "n1":
            pass
        super().on_timer(name)


class Leaving(Beat):
    """A node that exits the process from its timer handler if its id is n1."""

    def on_timer(self, name: Any) -> None:
        if self.id == "n1":
            os._exit(3)
        super().on_timer(name)


class Loud(Beat):
    """Writes to standard output without using print."""

    def on_timer(self, name: Any) -> None:
        sys.stdout.write(f"{self.id} says\nsomething\n")


class Torn(Beat):
    """Claims to be the leader, which violates the invariant that there is only one leader."""

    def facts(self) -> Any:
        yield "leader", self.id


class Alone(Beat):
    """Sends numbers to itself, followed by a message that exceeds the size limit."""

    def on_timer(self, name: Any) -> None:
        self.send(self.id, Copied(self.got))

    def on_message(self, source: str, message: Any) -> None:
        super().on_message(source, message)
        self.send(self.id, Letter("x" * 9_000_000) if self.got == 5 else Copied(self.got))


@message
class Letter:
    text: str
