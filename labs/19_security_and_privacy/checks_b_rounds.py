"""Drives rounds of secure aggregation step by step, for the checks and demonstrations of lab 19b."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from given_b_secure_aggregation import (
    SERVER,
    MaskedInput,
    Share,
    ShareKeys,
    StartRound,
    UnmaskRequest,
    Vector,
)

from labkit import node_harness
from labkit.testing import Program


class Rounds:
    """A server and its clients. `settings` may give the threshold, the modulus and the length."""

    def __init__(
        self, program: Program, ids: Sequence[str], role: str = "AggregationClient", **settings: int
    ) -> None:
        self.ids = tuple(ids)
        self.server = node_harness(
            program, "AggregationServer", SERVER, peers=ids, storage={"rounds": 1_000, **settings}
        )
        self.clients = {
            id: node_harness(program, role, id, peers=(SERVER, *(peer for peer in ids if peer != id)))
            for id in ids
        }
        self.masked: dict[str, MaskedInput] = {}
        self.share_keys: dict[tuple[str, str], ShareKeys] = {}
        self.start: StartRound = self.server.sent_to(ids[0], StartRound)

    def begin(self) -> None:
        """Run a new round until every client has sent its masked input."""
        if self.masked:
            if "deadline" in self.server.timers:
                self.server.fire("deadline")
            self.server.fire("next round")
        self.start = self.server.sent_to(self.ids[0], StartRound)
        for client in self.clients.values():
            client.deliver(SERVER, self.start)
        for receiver, client in self.clients.items():
            for sender in reversed(self.ids):
                if sender != receiver:
                    self.share_keys[sender, receiver] = self.clients[sender].sent_to(receiver, ShareKeys)
                    client.deliver(sender, self.share_keys[sender, receiver])
        self.masked = {id: client.sent_to(SERVER, MaskedInput) for id, client in self.clients.items()}

    def request(self, client: str, survivors: Iterable[str]) -> dict[str, Share]:
        """Tell one client who survived, and return the shares that it reveals."""
        responses = self.clients[client].deliver(SERVER, UnmaskRequest(self.start.round, tuple(survivors)))
        return dict(responses[0].shares) if responses else {}

    def finish(self, survivors: Sequence[str]) -> Vector | None:
        """Let an honest server complete the round with these clients, and return its result."""
        for id in survivors:
            self.server.deliver(id, self.masked[id])
        self.server.fire("deadline")
        for id in survivors:
            for response in self.clients[id].deliver(SERVER, self.server.sent_to(id, UnmaskRequest)):
                self.server.deliver(id, response)
        results = dict(self.server.observe()["results"])
        return results[self.start.round][1] if self.start.round in results else None

    def state(self, client: str, name: str) -> Any:
        """Return an attribute of a client."""
        return self.clients[client].observe()[name]


def vector_sum(vectors: Iterable[Vector], modulus: int) -> Vector:
    """Add vectors element by element."""
    return tuple(sum(column) % modulus for column in zip(*vectors, strict=True))
