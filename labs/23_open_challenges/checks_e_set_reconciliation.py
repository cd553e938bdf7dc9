"""Public checks for challenge 23.5, set reconciliation."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from random import Random

from checks import (
    Costs,
    Samples,
    brief,
    call,
    connect_clients,
    peer_messages,
    random_for,
    run_scenario,
    size_of,
    system_of,
)
from given import home_of

from labkit import Link, NodeId, Requirement, Simulation, checks, expect
from labkit.testing import Program

SET_SYSTEM = system_of(("n1", "n2"), "SetNode", "PersistentClient", ("n1", "n2"))
SET_LINK = Link(delay_ms=(5, 50), loss=0.1, duplication=0.1)
HEADER_BYTES = 20
SET_SIZE, DIFFERENCES = 3_000, (0, 10, 100)
LARGEST = 2**32 - 1
TRIAL_RUNS, TRIALS_PER_RUN = 40, 25
"""1,000 trials expose a failure chance of 1 in 256, as with a one-byte hash, 98% of the time."""

UNION = Requirement("after reconcile returns, both replicas hold exactly the union of their sets")


class Replicas:
    """The workload of one run, and the union of everything that it has added."""

    def __init__(self, run: Simulation) -> None:
        self.run, self.rng = run, random_for(run)
        self.union: set[int] = set()
        connect_clients(run)

    def reconcile(self, first: Iterable[int], second: Iterable[int], caller: NodeId = "") -> float:
        """Add elements to the two nodes, reconcile them and check the result. Returns the duration in ms."""
        run, clients = self.run, self.run.system.client_ids[:2]
        for client, elements in zip(clients, (set(first), set(second)), strict=True):
            call(run, client, "add", None, tuple(sorted(elements)))
            self.union |= elements
        start = run.now_ms
        call(run, caller or self.rng.choice(clients), "reconcile")
        operation = run.history.operations[-1]
        duration_ms = run.now_ms - start
        run.partition("n1", "n2")  # so that a message in flight cannot finish the job
        for client in clients:
            node, result = home_of(client), call(run, client, "read")
            if not isinstance(result, tuple | frozenset):
                expect(
                    False,
                    f"a read at {node} returned {brief(result)}, not a tuple or frozenset",
                    rule=Requirement("a read returns a tuple or a frozenset"),
                )
            if missing := self.union.difference(result):
                what = f"reconcile returned, but {node} lacks {min(missing)} ({len(missing)} missing)"
                expect(False, what, about=[operation, node, min(missing)], rule=UNION)
            if extra := set(result) - self.union:
                what = f"{node} holds {brief(value := min(extra, key=repr))}, which nobody has added"
                expect(False, what, about=[operation, node, value], rule=UNION)
        run.heal()
        return duration_ms


def random_sets(rng: Random, common: int, only_first: int, only_second: int) -> tuple[list[int], list[int]]:
    """Return two sets of random elements with the given overlap."""
    elements = rng.sample(range(LARGEST + 1), only_first + common + only_second)
    return elements[: only_first + common], elements[only_first:]


def equal_checksums(step: int) -> tuple[list[int], list[int]]:
    """Return disjoint sets of multiples of `step` with equal sizes, sums and sums of squares.

    If `step` is a power of two, their XORs are equal too, as are the XORs of their CRCs.
    """
    even, odd = ([step * n for n in range(16) if n.bit_count() % 2 == parity] for parity in (0, 1))
    return even, odd


def reconcile_near_misses(run: Simulation) -> None:
    """Reconcile sets of equal size that differ in one element each, so that a hash collision shows."""
    replicas = Replicas(run)
    for _ in range(TRIALS_PER_RUN):
        replicas.reconcile(*random_sets(replicas.rng, 0, 1, 1))


def reconcile_once(run: Simulation, first: Iterable[int], second: Iterable[int]) -> None:
    Replicas(run).reconcile(first, second)


@checks(
    "23.5",
    "repeated reconciliations succeed despite lost, duplicated and late messages",
    points=3,
    not_shown="a failure chance of one in a million: 1,000 trials rule out only about 1 in 300",
)
def repeated_reconciliations(program: Program) -> None:
    def play(run: Simulation) -> None:
        replicas = Replicas(run)
        rng = replicas.rng
        for caller in (run.system.client_ids[2:] or ("",) * 4) * 5:
            sets = random_sets(rng, rng.randrange(3), rng.randrange(4), rng.randrange(4))
            replicas.reconcile(*sets, caller)

    link = Link(delay_ms=(5, 50), loss=0.1, duplication=0.5, tail=0.2, tail_ms=300)
    run_scenario(program, SET_SYSTEM, play, runs=4, link=link)
    # These callers take turns, so consecutive reconciliations have the same request ID.
    shared = system_of(
        ("n1", "n2"), "SetNode", "PersistentClient", ("n1", "n2", "n1", "n1", "n1", "n2", "n2")
    )
    run_scenario(program, shared, play, runs=4, link=link)
    run_scenario(program, SET_SYSTEM, reconcile_near_misses, runs=TRIAL_RUNS, link=Link(delay_ms=(5, 50)))


@checks("23.5", "empty, disjoint and deceptively similar sets are reconciled", points=3)
def unusual_sets(program: Program) -> None:
    cases: list[tuple[Iterable[int], Iterable[int]]] = [
        ((), ()),
        ((0,), ()),
        ((7,), (7, LARGEST)),
        ((0, 3), (1, 2)),
        ((8, 11, 13, 14), (9, 10, 12, 15)),
        *map(equal_checksums, (1, 2**12, 2**16, 2**28, 3 * 7 * 10**6)),
        (range(200), range(3, 203)),
        ((), range(0, LARGEST, LARGEST // 300)),
        (range(0, 2 * SET_SIZE, 2), range(1, 2 * SET_SIZE, 20)),
    ]
    for first, second in cases:
        play = partial(reconcile_once, first=first, second=second)
        run_scenario(program, SET_SYSTEM, play, runs=1, link=SET_LINK)


@checks("23.5", "sets of 3,000 that differ by 0, 10 and 100 are reconciled (the scored runs)", points=2)
def scored_reconciliations(program: Program) -> Samples:
    def play(run: Simulation, difference: int) -> Costs:
        replicas, half = Replicas(run), difference // 2
        duration_ms = replicas.reconcile(*random_sets(replicas.rng, SET_SIZE - half, half, half))
        sent = sum(HEADER_BYTES + size_of(send.data) for send in peer_messages(run))
        return sent * len(DIFFERENCES) / sum(DIFFERENCES), duration_ms

    plays = [partial(play, difference=difference) for difference in DIFFERENCES]
    return [[costs for one in plays for costs in run_scenario(program, SET_SYSTEM, one, 3, SET_LINK)]]
