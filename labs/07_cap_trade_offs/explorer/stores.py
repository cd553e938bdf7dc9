"""The demonstration stores: one replicated register, in three configurations.

The replica in the client's region coordinates each request, as in Dynamo and Cassandra.

- AP: R = W = 1. The replica answers on its own, and the write with the latest timestamp wins.
- CP: R = W = 3, with the two phases of Attiya, Bar-Noy and Dolev (ABD). A write first asks a quorum
  for the latest version, and a read writes its result back to a quorum.
- Tunable: any R, W and timeout, with or without the two phases.

These classes share no messages or methods with the exercises, and they do not survive crashes.
This file imports only labkit, because its text is what the Ray processes receive.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar, NamedTuple, Protocol

from labkit import Client, Node, NodeId, Operation, message

REPLICAS = ("n1", "n2", "n3", "n4", "n5")
TIMEOUT_MS = 1000
RETRANSMIT_MS = 400
ANTI_ENTROPY_MS = 500

Version = tuple[int, str, str | None]
"""(timestamp, coordinator, value). Of two versions, the greater tuple is the newer."""

EMPTY: Version = (0, "", None)


@message
class Submit:
    """Client to coordinator: write `value`, or read if it is None. Give up after `timeout_ms`."""

    request: int
    value: str | None
    timeout_ms: int


@message
class Result:
    """Coordinator to client: the request succeeded."""

    request: int
    value: str | None


@message
class Offer:
    """Replica to replica: adopt `version` if it is newer. Round 0 is anti-entropy."""

    round: int
    version: tuple[int, str, str | None]

    def __label__(self) -> str:
        return self.version[2] or "price?"


@message
class Holding:
    """The reply to an Offer: the version that the replica holds now."""

    round: int
    version: tuple[int, str, str | None]

    __label__ = "I have {0.version[2]}"


@dataclass
class Round:
    """One phase of a request: an Offer to all replicas that waits for `quorum` replies."""

    client: NodeId
    submit: Submit
    deadline_ms: float
    offered: Version
    quorum: int
    replies: dict[NodeId, Version] = field(default_factory=dict)


class DemoReplica(Node):
    """Holds one version of the register and coordinates the requests of its region."""

    read_quorum: ClassVar[int] = 1
    write_quorum: ClassVar[int] = 1
    two_phase: ClassVar[bool] = False

    @classmethod
    def quorum_sizes(cls, kind: str) -> tuple[int, ...]:
        """How many replies each phase of a "read" or a "write" needs. The map counts them."""
        if cls.two_phase:
            return cls.read_quorum, cls.write_quorum
        return (cls.read_quorum if kind == "read" else cls.write_quorum,)

    def on_start(self) -> None:
        self.version = EMPTY
        self.confirmed = dict.fromkeys(self.peers, EMPTY)
        self.rounds: dict[int, Round] = {}
        self.last_round = 0
        self.set_timer(0, 0, ANTI_ENTROPY_MS)

    def observe(self) -> Mapping[str, Any]:
        return {"value": self.version[2]}

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Submit():
                self._coordinate(source, message)
            case Offer():
                self.version = max(self.version, message.version)
                self.send(source, Holding(message.round, self.version))
            case Holding():
                self.confirmed[source] = max(self.confirmed[source], message.version)
                self._count(message.round, source, message.version)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: int) -> None:
        """Timer 0 runs anti-entropy. Any other timer retransmits the round with that number."""
        if name == 0:
            for peer in self.peers:
                if self.confirmed[peer] < self.version:
                    self.send(peer, Offer(0, self.version))
            self.set_timer(0, ANTI_ENTROPY_MS)
        elif self.now_ms < self.rounds[name].deadline_ms:
            self._transmit(name)
        else:
            del self.rounds[name]

    def _coordinate(self, client: NodeId, submit: Submit) -> None:
        deadline_ms = self.now_ms + submit.timeout_ms
        if submit.value is None or self.two_phase:
            self._open(Round(client, submit, deadline_ms, EMPTY, self.read_quorum))
        else:
            timestamp = max(round(self.now_ms * 1000), self.version[0] + 1)
            version = (timestamp, self.id, submit.value)
            self._open(Round(client, submit, deadline_ms, version, self.write_quorum))

    def _open(self, phase: Round) -> None:
        self.version = max(self.version, phase.offered)
        self.last_round = number = self.last_round + 1
        self.rounds[number] = phase
        phase.replies[self.id] = self.version
        if phase.quorum > 1 or phase.offered != EMPTY:
            self._transmit(number)
        self._count(number, self.id, self.version)

    def _transmit(self, number: int) -> None:
        phase = self.rounds[number]
        for peer in self.peers:
            if peer not in phase.replies:
                self.send(peer, Offer(number, phase.offered))
        self.set_timer(number, RETRANSMIT_MS)

    def _count(self, number: int, replica: NodeId, version: Version) -> None:
        if phase := self.rounds.get(number):
            phase.replies[replica] = version
            if len(phase.replies) >= phase.quorum:
                del self.rounds[number]
                self.cancel_timer(number)
                self._conclude(phase)

    def _conclude(self, phase: Round) -> None:
        """A quorum has replied: start the second phase, or answer the client."""
        submit, is_query = phase.submit, phase.offered == EMPTY
        version = max(phase.replies.values()) if is_query else phase.offered
        if is_query and self.two_phase:
            if submit.value is not None:
                version = (max(version, self.version)[0] + 1, self.id, submit.value)
            if version != EMPTY and list(phase.replies.values()).count(version) < self.write_quorum:
                self._open(Round(phase.client, submit, phase.deadline_ms, version, self.write_quorum))
                return
        self.send(phase.client, Result(submit.request, version[2]))


class APReplica(DemoReplica):
    """Answers without waiting for any other replica."""


class CPReplica(DemoReplica):
    """Answers only after a majority has confirmed."""

    read_quorum = 3
    write_quorum = 3
    two_phase = True


class DemoClient(Client):
    """Sends each request to the replica in its own region, and gives up after `timeout_ms`."""

    timeout_ms: ClassVar[int] = TIMEOUT_MS

    def on_start(self) -> None:
        self.in_flight: dict[int, Operation] = {}
        self.last_request = 0  # an operation's id would reveal how many operations other clients have begun

    def on_invoke(self, operation: Operation) -> None:
        self.last_request = request = self.last_request + 1
        self.in_flight[request] = operation
        local = self.peers[(int(self.id[1:]) - 1) % len(self.peers)]
        self.send(local, Submit(request, operation.value, self.timeout_ms))
        self.set_timer(request, self.timeout_ms)

    def on_message(self, source: NodeId, message: Result) -> None:
        if operation := self.in_flight.pop(message.request, None):
            self.cancel_timer(message.request)
            self.complete(operation, message.value if operation.f == "read" else None)

    def on_timer(self, name: int) -> None:
        self.give_up(self.in_flight.pop(name))


class StoreLike(Protocol):
    """What the explorer needs of a store. The entries of lab 07's ``STORES`` qualify."""

    @property
    def nodes(self) -> Mapping[NodeId, type[Node]]:
        """The class of each replica, n1 to n5, and of any other server."""

    @property
    def client(self) -> type[Client]:
        """A client that handles the operations "read" and "write"."""


class Store(NamedTuple):
    """A store: the class of each server, and the class of its clients."""

    nodes: Mapping[NodeId, type[Node]]
    client: type[Client]


CP_STORE = Store(dict.fromkeys(REPLICAS, CPReplica), DemoClient)
AP_STORE = Store(dict.fromkeys(REPLICAS, APReplica), DemoClient)


def tunable_store(r: int, w: int, timeout_ms: int, two_phase: bool) -> Store:
    """The demonstration store with the given quorum sizes and client timeout."""
    settings = {"read_quorum": r, "write_quorum": w, "two_phase": two_phase}
    replica = type("TunedReplica", (DemoReplica,), settings)
    client = type("TunedClient", (DemoClient,), {"timeout_ms": timeout_ms})
    return Store(dict.fromkeys(REPLICAS, replica), client)
