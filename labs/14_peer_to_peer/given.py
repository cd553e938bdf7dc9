"""Given code for lab 14a: the identifier space, and a Chord node that performs iterative lookups.

Follows Stoica et al. 2001, sections 4.3 and 5.2. A node's name contains its identifier, as in "n42";
a real node hashes its address instead. Not implemented: storing values, and refreshing fingers.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from labkit import Client, NodeId, Operation, message, unwritten

ID_BITS = 16
RING_SIZE = 2**ID_BITS
FINGER_COUNT = 12
SUCCESSOR_LIST_LENGTH = 4
TIMEOUT_MS = 200

finger_starts = unwritten("14.1")


def identifier_of(node: NodeId | int) -> int:
    """Return a node's identifier: 42 for "n42". Keys are returned as is."""
    return node if isinstance(node, int) else int(node[1:])


def clockwise_distance(a: NodeId | int, b: NodeId | int) -> int:
    """Return the distance from `a` to `b`, going clockwise."""
    return (identifier_of(b) - identifier_of(a)) % RING_SIZE


def between(a: NodeId | int, x: NodeId | int, b: NodeId | int) -> bool:
    """Is `x` strictly between `a` and `b`, going clockwise from `a`?

    If `a` equals `b`, the interval is the whole ring except that point.
    """
    return 0 < clockwise_distance(a, x) < (clockwise_distance(a, b) or RING_SIZE)


@message
class FindSuccessor:
    """Asks for the next hop towards `key`, avoiding the nodes in `failed`."""

    lookup_id: int
    key: int
    failed: frozenset[NodeId]

    __label__ = "FindSuccessor\nkey {0.key}"


@message
class FindSuccessorReply:
    lookup_id: int
    next_hop: NodeId | None  # the sender's closest_preceding_node(key, failed)
    successors: tuple[NodeId, ...]  # its whole successor list, nearest first

    def __label__(self) -> str:
        return f"next hop: {self.next_hop}" if self.next_hop else f"successor: {self.successors[0]}"


@dataclass
class Lookup:
    """The state of one lookup, kept by the node that started it."""

    operation: Operation = field(repr=False)
    key: int
    failed: set[NodeId] = field(default_factory=set, repr=False)
    path: list[NodeId] = field(default_factory=list)
    waiting_for: NodeId | None = field(default=None, repr=False)


class LookupNode(Client):
    """A Chord node with fixed routing state, which it reads from its storage."""

    closest_preceding_node = unwritten("14.2")
    on_lookup_reply = unwritten("14.2")
    on_lookup_timeout = unwritten("14.2")

    def on_start(self) -> None:
        self.identifier = identifier_of(self.id)
        self.successors: tuple[NodeId, ...] = self.storage.get("successors", ())
        self.fingers: tuple[NodeId, ...] = self.storage.get("fingers", ())
        self.lookups: dict[int, Lookup] = {}

    def on_invoke(self, operation: Operation) -> None:
        if operation.f != "lookup":
            raise ValueError(f"a Chord node has no operation {operation.f!r}; use 'lookup'")
        lookup = self.lookups[operation.id] = Lookup(operation, operation.key)
        self.query(lookup, self.id)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case FindSuccessor():
                self.send(source, self.answer(message))
            case FindSuccessorReply(lookup_id):
                if lookup := self.end_request(lookup_id, source):
                    self.on_lookup_reply(lookup, source, message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case (peer, "lookup", lookup_id):
                if lookup := self.end_request(lookup_id, peer):
                    self.on_lookup_timeout(lookup, peer)
            case _:
                super().on_timer(name)

    def answer(self, request: FindSuccessor) -> FindSuccessorReply:
        """Tell the asking node where to look next."""
        hop = self.closest_preceding_node(request.key, request.failed)
        return FindSuccessorReply(request.lookup_id, hop, tuple(self.successors))

    def query(self, lookup: Lookup, peer: NodeId) -> None:
        """Send `peer` a FindSuccessor, and set its timeout. This node answers itself without a message."""
        self.require_idle(lookup, "query")
        request = FindSuccessor(lookup.operation.id, lookup.key, frozenset(lookup.failed))
        if peer == self.id:
            self.on_lookup_reply(lookup, peer, self.answer(request))
            return
        lookup.waiting_for = peer
        self.send(peer, request)
        self.set_timer((peer, "lookup", request.lookup_id), TIMEOUT_MS)

    def finish(self, lookup: Lookup, node: NodeId | None) -> None:
        """End the lookup with the responsible node, or with None if it cannot be found."""
        self.require_idle(lookup, "finish")
        del self.lookups[lookup.operation.id]
        self.complete(lookup.operation, node)

    def require_idle(self, lookup: Lookup, method: str) -> None:
        """Raise an error if the lookup has ended or has a request in flight."""
        if lookup.operation.id not in self.lookups or lookup.waiting_for is not None:
            raise RuntimeError(f"{method}() follows another query() or finish(); call only one of them")

    def end_request(self, lookup_id: int, peer: NodeId) -> Lookup | None:
        """Return the lookup that was waiting for `peer`, or None if the event is stale."""
        lookup = self.lookups.get(lookup_id)
        if lookup is None or lookup.waiting_for != peer:
            return None
        lookup.waiting_for = None
        self.cancel_timer((peer, "lookup", lookup_id))
        return lookup
