"""Public checks for challenge 23.1, leader election on a ring."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from itertools import pairwise

from checks import Costs, Samples, brief, end_ms, has_ended, random_for, run_scenario, wait

from labkit import Link, NodeId, Requirement, Simulation, System, checks, expect, seeded_random
from labkit.testing import NodeRandom, Program, hashed, trial

DEADLINE_MS = 60_000
START_WINDOW_MS = 200
ORDERS = ("random", "ascending", "descending")
UNUSUAL_IDS = (
    "alice",
    "Alice",
    "bob",
    "n7",
    "m7",
    "n07",
    "n10",
    "node-with-a-long-name-1",
    "node-with-a-long-name-2",
)
RANDOM_DELAYS = Link(delay_ms=(1, 100))


def ring_of(ids: Iterable[NodeId]) -> System:
    """Return a system of ring nodes with these IDs."""
    return System.of(["idle"], "IdleNode", client="RingNode", workload=dict.fromkeys(ids, ()))


def ring_system(size: int) -> System:
    """Return a system of `size` ring nodes with random IDs."""
    ids = [f"n{number}" for number in seeded_random(size).sample(range(100, 1000), size)]
    return ring_of(ids)


def ids_with_equal_draws() -> tuple[NodeId, NodeId]:
    """Return two IDs whose first random numbers in the check's first run agree in about 20 leading bits.

    A tie between random ranks is too rare to wait for, so this searches for a ring in which it happens.
    """
    seed = hashed(f"{trial().seed}/1/0")
    ids = (f"n{number}" for number in range(4_000))
    draws = sorted((NodeRandom(f"{seed}/{node}/1").getrandbits(64), node) for node in ids)
    accepted = [draw for draw in draws if draw[0] < 2**63]  # randrange may discard a higher draw
    first, second = min(pairwise(accepted), key=lambda pair: pair[0][0] ^ pair[1][0])
    return first[1], second[1]


def election(
    run: Simulation, order: str = "random", *, extreme_starts: bool = False, starts: tuple[int, ...] = ()
) -> Costs:
    """Run one election and check it. Returns the messages per node and the elapsed seconds.

    `starts`, if given, is a pattern of start times that repeats around the ring.
    """
    rng = random_for(run)
    ring = sorted(run.system.client_ids, reverse=order == "descending")
    if order == "random":
        rng.shuffle(ring)
    successors = dict(zip(ring, [*ring[1:], ring[0]], strict=True))
    for index, (node, successor) in enumerate(successors.items()):
        start = rng.choice((0, START_WINDOW_MS)) if extreme_starts else rng.uniform(0, START_WINDOW_MS)
        run.at(starts[index % len(starts)] if starts else start, run.invoke, node, "elect", None, successor)
    wait(run, START_WINDOW_MS)
    while run.now_ms < DEADLINE_MS and not all(map(has_ended, run.history)):
        wait(run, 200)
    wait(run, 200)

    sends = run.trace.of_kind("send")
    for send in sends:
        expect(
            send.peer == successors[send.node],
            f"{send.node} sent a message to {send.peer}, but its successor is {successors[send.node]}",
            about=[send.node],
            rule=Requirement("a node sends messages only to its successor"),
        )
    first = run.history.operations[0]
    for operation in run.history:
        node, leader = operation.client, operation.result
        expect(
            operation.outcome == "ok",
            f"in a ring of {len(ring)}, {node} did not complete elect in 60 s",
            about=[operation],
            rule=Requirement("every node completes the election within 60 s"),
        )
        expect(
            leader in ring,
            f"{node} elected {brief(leader)}, which is not the ID of a node in the ring",
            rule=Requirement("the leader is a node of the ring"),
        )
        expect(
            leader == first.result,
            f"in a ring of {len(ring)}, {first.client} elected {first.result}, but {node} elected {leader}",
            about=[operation, first],
        )
    return len(sends) / len(ring), max(map(end_ms, run.history)) / 1000


@checks("23.1", "small rings agree on a leader when messages are reordered and nodes start late", points=3)
def small_rings(program: Program) -> None:
    for size in 2, 3, 5:
        run_scenario(program, ring_system(size), election, 12, RANDOM_DELAYS)
        run_scenario(program, ring_system(size), partial(election, extreme_starts=True), 12, RANDOM_DELAYS)
    run_scenario(program, ring_of(UNUSUAL_IDS), election, 4, RANDOM_DELAYS)
    for pair in ("n7", "m7"), ("n12", "n21"), ("n7", "n07"), ("alice", "Alice"), UNUSUAL_IDS[-2:]:
        run_scenario(program, ring_of(pair), election, 2, RANDOM_DELAYS)


@checks("23.1", "a ring agrees on a leader when all links are as slow, or as fast, as possible", points=2)
def extreme_delays(program: Program) -> None:
    for size, delay_ms in (32, 100), (8, 1):
        play = partial(election, extreme_starts=True)
        run_scenario(program, ring_system(size), play, 2, Link(delay_ms=(delay_ms, delay_ms)))
    # The winner starts last, and the node that is farthest from it starts first.
    for starts in (0, START_WINDOW_MS), (START_WINDOW_MS, 0):
        play = partial(election, order="ascending", starts=starts)
        run_scenario(program, ring_system(32), play, 1, Link(delay_ms=(100, 100)))


@checks("23.1", "two nodes agree on a leader when their first random numbers are nearly equal", points=1)
def equal_random_numbers(program: Program) -> None:
    run_scenario(program, ring_of(ids_with_equal_draws()), election, 1, RANDOM_DELAYS)


@checks("23.1", "rings of 32 agree on a leader, in any order of IDs (the scored runs)", points=2)
def scored_elections(program: Program) -> Samples:
    return [
        run_scenario(program, ring_system(32), partial(election, order=one), 5, RANDOM_DELAYS)
        for one in ORDERS
    ]
