"""Hidden checks for lab 14c: other parameters, and longer sequences of events."""

from __future__ import annotations

from checks_c_churn import SMALL
from checks_c_handoff import expect_handoff, expect_republishing
from checks_c_kademlia import RandomContacts, expect_lookups

from labkit import checks, model_based_test, seeded_random
from labkit.testing import Program


@checks("14.7", "the buckets are correct after long sequences of events", points=2)
def long_bucket_sequences(program: Program) -> None:
    model_based_test(program, RandomContacts, nodes=30, longest=100)


@checks("14.8", "lookups are correct for random networks, parameters and failures", points=3)
def random_node_lookups(program: Program) -> None:
    draw = seeded_random()
    for _ in range(15):
        size, k, alpha = draw.randint(2, 120), draw.randint(1, 10), draw.randint(1, 5)
        failures, concurrent = draw.randint(0, size // 2), draw.randint(1, 2)
        expect_lookups(program, draw, size, k, alpha, failures=failures, concurrent=concurrent)


@checks("14.9", "handoff and republishing are correct for random contacts and Stores", points=2)
def random_replication(program: Program) -> None:
    draw = seeded_random()
    others = [node for node in SMALL if node != "n5"]
    for _ in range(20):
        expect_handoff(program, draw.randint(1, 5), (), draw.sample(others, 12))
    expect_republishing(program, [draw.sample((3, 9, 20, 31), draw.randint(0, 3)) for _ in range(20)])
