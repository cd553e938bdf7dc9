"""Scenarios for exercise 27.5 in which a model says which gets must be hits, and which puts must be fast."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from given_b_database import DATABASE

from checks.b_caching.lease_driver import MANY_KEYS, MANY_READERS, READERS, LeaseTest


class LeaseModel:
    """Runs one operation at a time, and tracks the leases that each client must have and may have."""

    def __init__(self, test: LeaseTest) -> None:
        self.test, self.run, self.term_ms = test, test.run, test.term_ms
        self.recovered_ms = 0.0
        self.must_hit_until_ms: dict[tuple[str, str], float] = {}
        self.may_hold_until_ms: dict[tuple[str, str], float] = {}

    def get(self, client: str, key: str = "x") -> None:
        start_ms = self.run.now_ms
        if start_ms < self.must_hit_until_ms.get((client, key), 0):
            self.test.expect_hit(client, key, "less than 0.75 terms after its last miss")
        elif not self.test.get(client, key) and start_ms > self.recovered_ms:
            self.must_hit_until_ms[client, key] = start_ms + 0.74 * self.term_ms
        self.may_hold_until_ms[client, key] = self.run.now_ms + 1.5 * self.term_ms

    def put(self, key: str = "x", writer: str = "writer", unreachable: Sequence[str] = ()) -> None:
        ends_ms = [self.may_hold_until_ms.get((client, key), 0) for client in unreachable]
        is_fast = self.run.now_ms > max([self.recovered_ms, *ends_ms])
        for client in unreachable:
            self.run.isolate(client)
        self.test.put(key, writer, "every client with an unexpired lease was reachable" if is_fast else "")
        if unreachable:
            self.run.heal()
        self.test.wait(1)
        for client in MANY_READERS:
            self.must_hit_until_ms.pop((client, key), None)
            self.may_hold_until_ms.pop((client, key), None)

    def restart(self, id: str = DATABASE) -> None:
        self.test.restart(id)
        if id == DATABASE:
            self.recovered_ms = self.run.now_ms + 1.5 * self.term_ms
            self.must_hit_until_ms.clear()
        for key in MANY_KEYS:
            self.must_hit_until_ms.pop((id, key), None)


def many_leases(test: LeaseTest) -> None:
    """Six clients read x, and c1 reads six keys, before and after a write of x."""
    model = LeaseModel(test)
    for writes in (False, True, False):
        for client in MANY_READERS:
            model.get(client)
        for key in MANY_KEYS:
            model.get("c1", key)
        if writes:
            model.put()


def expired_holder(test: LeaseTest, restarts: bool) -> None:
    """Two leases on x expire. c1 reads the same value again, and c2 is cut off during the next write."""
    model = LeaseModel(test)
    model.get("c1")
    model.get("c2")
    if restarts:
        model.restart()
    test.wait(1.5 * test.term_ms + 1)
    model.get("c1")
    model.put(unreachable=["c2"])
    model.get("c1")


def random_operations(test: LeaseTest, seed: int) -> None:
    """Clients read and write at random. Nodes restart, and some clients are cut off during a write."""
    model, draw = LeaseModel(test), Random(seed)
    for action in draw.choices(("get", "put", "wait", "restart"), (8, 3, 3, 1), k=50):
        key = draw.choice("xxy")
        if action == "put":
            writer, *unreachable = draw.sample((*READERS, "writer"), draw.randint(1, 3))
            model.put(key, writer, unreachable)
        elif action == "wait":
            test.wait(draw.choice((0.2, 0.5, 0.9, 1.6)) * test.term_ms)
        elif action == "restart":
            model.restart(draw.choice((DATABASE, DATABASE, *READERS)))
        model.get(draw.choice(READERS), key)
