"""Given code for lab 23: the client protocol, which all challenges except the first share."""

from __future__ import annotations

from typing import Any

from labkit import Client, Node, NodeId, Operation, message


@message
class Request:
    """An operation. Each client numbers its own requests 1, 2, 3, and so on."""

    request_id: int
    f: str
    key: Any
    value: Any

    __label__ = "{0.f}"


@message
class Reply:
    """The result of the request with this ID."""

    request_id: int
    result: Any


def home_of(client: NodeId) -> NodeId:
    """Return the node that a client sends its requests to: "n3" for the client "c1@n3"."""
    return client.partition("@")[2]


class RetryingClient(Client):
    """Sends one request at a time to its home node, and retries with the same request ID."""

    timeout_ms = 400
    max_attempts = 3

    def on_start(self) -> None:
        self._request_id = self._attempts = 0
        self._operation: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        self._request_id += 1
        self._operation, self._attempts = operation, 0
        self.on_timer("retry")

    def on_timer(self, name: Any) -> None:
        operation = self._operation
        assert operation is not None
        if self._attempts == self.max_attempts:
            self._operation = None
            self.give_up(operation)
            return
        self._attempts += 1
        self.send(home_of(self.id), Request(self._request_id, operation.f, operation.key, operation.value))
        self.set_timer("retry", self.timeout_ms)

    def on_message(self, source: NodeId, message: Any) -> None:
        if not isinstance(message, Reply):
            raise TypeError(f"{source} sent {type(message).__name__} to a client, which accepts only Reply.")
        if source != home_of(self.id):
            raise ValueError(f"{source} replied to {self.id}. Only a client's home node may reply to it.")
        if self._operation is not None and message.request_id == self._request_id:
            self.cancel_timer("retry")
            self.complete(self._operation, message.result)
            self._operation = None


class PersistentClient(RetryingClient):
    """Keeps retrying for 8 s."""

    max_attempts = 20


class SingleAttemptClient(RetryingClient):
    """Sends each request once and waits 2.5 s, because a retried write could be applied twice."""

    timeout_ms = 2_500
    max_attempts = 1


class IdleNode(Node):
    """Does nothing. The ring nodes of 23.1 are its clients, so their `peers` do not reveal the ring."""
