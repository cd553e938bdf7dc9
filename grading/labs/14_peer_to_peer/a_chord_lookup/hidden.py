"""Hidden checks for lab 14a: random rings, routing tables and failures."""

from __future__ import annotations

from checks import Ring, expect_next_hop, expect_result, keys_around, run_lookups, sample_starts, starts_of
from given import RING_SIZE

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("14.1", "the finger starts are valid for any identifier", points=1)
def valid_starts_everywhere(program: Program) -> None:
    powers = [2**bit for bit in range(16)]
    for identifier in (
        *seeded_random().sample(range(RING_SIZE), 50),
        *powers,
        *(RING_SIZE - n for n in powers),
    ):
        starts_of(program)(identifier)


@checks("14.2", "the next hop is correct for random routing tables", points=2)
def random_next_hops(program: Program) -> None:
    draw = seeded_random()
    for _ in range(100):
        ring = Ring(draw.sample(range(RING_SIZE), 12), sample_starts, r=draw.randint(1, 4))
        node = draw.choice(ring.nodes)
        table = {**ring.table(node), "fingers": tuple(draw.choices(ring.nodes, k=draw.randint(0, 8)))}
        failed = draw.sample(ring.nodes, draw.randint(0, 5))
        expect_next_hop(program, node, table, draw.choice(keys_around(ring.identifiers)), failed)


@checks("14.2", "concurrent lookups are correct on random rings with many failures", points=3)
def random_failures(program: Program) -> None:
    draw = seeded_random()
    for _ in range(60):
        ring = Ring(draw.sample(range(RING_SIZE), draw.randint(3, 24)), sample_starts, r=draw.randint(1, 5))
        origin, *crashed = draw.sample(ring.nodes, 1 + draw.randint(0, len(ring.nodes) // 2))
        keys = draw.sample(keys_around(ring.identifiers), 5)
        for trace in run_lookups(program, ring, origin, keys, crashed):
            expect_result(ring, trace, crashed)
