"""Lab 01, given code: the messages, and the servers and clients that your exercises complete.

The naive server at the end neither detects duplicate requests nor survives a crash.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

RETRY_MS = 60
TRIES_MAX = 5


@message
class Echo:
    """Asks the server to send `text` back."""

    text: str

    __label__ = "echo\n{0.text}"


@message
class EchoReply:
    """The reply to an Echo, with the same text."""

    text: str

    __label__ = "reply\n{0.text}"


@message
class NewId:
    """Asks the server for a globally unique id."""

    __label__ = "new id?"


@message
class NewIdReply:
    """The reply to a NewId."""

    id: str

    __label__ = "id {0.id}"


@message
class Request:
    """A client's operation: `f` is "get", "put" or "append".

    `session` identifies the client. `number` is the request's sequence number
    within that session, starting at 1.
    """

    session: str
    number: int
    f: str
    key: str
    value: str | None = None

    def __label__(self) -> str:
        return f"#{self.number} {self.f}\n{self.value or self.key}"


@message
class Reply:
    """The result of request `number` of `session`."""

    session: str
    number: int
    result: str | None

    def __label__(self) -> str:
        return f"reply #{self.number}\n{self.result or ''}".strip()


class EchoServer(Node):
    """Replies to each Echo."""

    on_echo = unwritten("1.1")

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Echo():
                self.on_echo(source, message)
            case _:
                super().on_message(source, message)


class IdServer(Node):
    """Generates unique ids. `self.boots` counts how often this node has started."""

    new_id = unwritten("1.2")

    def on_start(self) -> None:
        self.boots = self.storage.get("boots", 0) + 1
        self.storage.save(boots=self.boots)
        self.made = 0

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case NewId():
                self.made += 1
                self.send(source, NewIdReply(self.new_id()))
            case _:
                super().on_message(source, message)

    def __display__(self, show: Any) -> None:
        show.field("boots")
        show.field("made", "ids made")


class BusyIdServer(IdServer):
    """For the checks: `self.made` skips ahead, as if many ids had been generated in between."""

    stops = tuple(sorted({*(10**k for k in range(10)), *(2**k for k in range(33))}))

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.made not in self.stops:
            self.made = min((stop - 1 for stop in self.stops if stop > self.made), default=self.made)
        super().on_message(source, message)


class IdClient(Client):
    """Requests an id from the node that the operation's key names."""

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        self.send(operation.key, NewId())

    def on_message(self, source: NodeId, message: Any) -> None:
        self.complete(self.pending, message.id)


class KeyValueServer(Node):
    """An in-memory key-value store that executes every request, even a duplicate."""

    apply = unwritten("1.3")

    def on_start(self) -> None:
        self.tabs: dict[str, str] = {}

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Request():
                self.on_request(source, message)
            case _:
                super().on_message(source, message)

    def on_request(self, source: NodeId, request: Request) -> None:
        self.send(source, Reply(request.session, request.number, self.apply(request)))

    def __display__(self, show: Any) -> None:
        show.table("tabs", "store")


class RetryingClient(Client):
    """Sends one operation at a time to the server, and retries after a timeout."""

    on_invoke = unwritten("1.4")
    on_timer = unwritten("1.5")
    on_reply = unwritten("1.6")

    def on_start(self) -> None:
        self.server = self.peers[0]
        self.number = 0
        self.tries = 0
        self.pending: Operation | None = None
        self.request: Request | None = None

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Reply():
                self.on_reply(message)
            case _:
                super().on_message(source, message)


class AtMostOnceServer(KeyValueServer):
    """Executes each request at most once."""

    on_request = unwritten("1.7")

    def on_start(self) -> None:
        super().on_start()
        self.answered: dict[str, Reply] = {}

    def __display__(self, show: Any) -> None:
        super().__display__(show)
        show.table("answered", "last replies")


class RecoveringServer(AtMostOnceServer):
    """Restores its state from stable storage whenever it starts."""

    recover = unwritten("1.8")

    def on_start(self) -> None:
        super().on_start()
        self.recover()


class DurableServer(RecoveringServer):
    """Executes each request at most once, even across crashes."""

    on_request = unwritten("1.9")


def pairs(mapping: Mapping[str, Any]) -> tuple[tuple[str, Any], ...]:
    """Convert a dict to an immutable value that can be saved: `dict(pairs(d)) == d`."""
    return tuple(sorted(mapping.items()))


class NaiveServer(Node):
    """Adds every order to the tab as soon as it arrives, even a duplicate."""

    def on_start(self) -> None:
        self.tabs: dict[str, str] = {}

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Request(f="get"):
                result = self.tabs.get(message.key)
            case Request():
                result = self.tabs.get(message.key, "") + str(message.value)
                self.tabs[message.key] = result
            case _:
                return super().on_message(source, message)
        self.send(source, Reply(message.session, message.number, result))

    def __display__(self, show: Any) -> None:
        show.table("tabs", "store")


class NaiveClient(Client):
    """Sends a request, and retries until it gets a reply."""

    def on_start(self) -> None:
        self.number = 0
        self.pending: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        self.number, self.pending = self.number + 1, operation
        self.ask()

    def on_timer(self, name: str) -> None:
        self.ask()

    def ask(self) -> None:
        order = self.pending
        self.send(self.peers[0], Request(self.id, self.number, order.f, order.key, order.value))
        self.set_timer("no reply", RETRY_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.pending is not None and message.number == self.number:
            self.cancel_timer("no reply")
            self.complete(self.pending, message.result)
            self.pending = None


class SaveThenReply(Node):
    """Stores a single value. It saves each put and then acknowledges it."""

    def on_start(self) -> None:
        self.tab = self.storage.get("tab", None)

    def on_message(self, source: NodeId, message: Any) -> None:
        self.tab = message.value
        self.storage.save(tab=self.tab)
        self.send(source, Reply(message.session, message.number, None))

    def __display__(self, show: Any) -> None:
        show.field("tab", "value")


class ReplyThenSave(SaveThenReply):
    """The same server, with its two effects in the opposite order."""

    def on_message(self, source: NodeId, message: Any) -> None:
        self.tab = message.value
        self.send(source, Reply(message.session, message.number, None))
        self.storage.save(tab=self.tab)
