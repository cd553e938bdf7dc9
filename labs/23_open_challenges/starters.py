"""The flawed designs that open challenges 23.2 to 23.7. Each works until something goes wrong."""

from __future__ import annotations

from typing import Any

from given import Reply, Request
from given_f_seat_reservation import SEATS

from labkit import Node, NodeId, message


@message
class Update:
    key: Any
    value: Any

    def __label__(self) -> str:
        value = set(self.value) if isinstance(self.value, frozenset) else self.value
        return f"Update\n{value}" if self.key is None else f"Update\n{self.key}: {value}"


class ClockIds(Node):
    """Combines the local clock with the node's number."""

    def on_message(self, source: NodeId, message: Any) -> None:
        new_id = int(self.now_ms) * 10 + int(self.id[1:])
        self.send(source, Reply(message.request_id, new_id))


class SendOnce(Node):
    """Sends each value to every other node."""

    def on_message(self, source: NodeId, message: Any) -> None:
        values = self.storage.get("values", ())
        if isinstance(message, Update):
            self.storage.save(values=(*values, message.value))
        elif message.f == "broadcast":
            self.storage.save(values=(*values, message.value))
            self.broadcast(Update(None, message.value))
            self.send(source, Reply(message.request_id, None))
        else:
            self.send(source, Reply(message.request_id, values))


class CopyEverywhere(Node):
    """Saves each value on every disk, and reads from the local one."""

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Update):
            self.storage.save(**{message.key: message.value})
        elif message.f == "put":
            self.storage.save(**{message.key: message.value})
            self.broadcast(Update(message.key, message.value))
            self.send(source, Reply(message.request_id, None))
        else:
            value = self.storage.get(message.key)
            self.send(source, Reply(message.request_id, value))


class SwapSets(Node):
    """Sends its whole set, and asks for the other node's in return."""

    def on_start(self) -> None:
        self.elements: frozenset[int] = frozenset()

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Update):
            if message.key == "swap":
                self.send(source, Update("mine", self.elements))
            self.elements |= message.value
            return
        if message.f == "add":
            self.elements |= frozenset(message.value)
        elif message.f == "reconcile":
            self.broadcast(Update("swap", self.elements))
        result = self.elements if message.f == "read" else None
        self.send(source, Reply(message.request_id, result))


class OptimisticSeller(Node):
    """Sells the lowest free seat, and then tells the other nodes."""

    def on_start(self) -> None:
        self.free = set(range(SEATS))

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Request):
            seat = min(self.free, default=None)
            self.free -= {seat}
            self.broadcast(Update("sold", seat))
            self.send(source, Reply(message.request_id, seat))
        else:
            self.free -= {message.value}


class LocalReads(Node):
    """Replies from its own copy, and replicates writes in the background."""

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Update):
            self.storage.save(**{message.key: message.value})
        elif message.f == "write":
            self.storage.save(**{message.key: message.value})
            self.broadcast(Update(message.key, message.value))
            self.send(source, Reply(message.request_id, None))
        else:
            value = self.storage.get(message.key)
            self.send(source, Reply(message.request_id, value))
