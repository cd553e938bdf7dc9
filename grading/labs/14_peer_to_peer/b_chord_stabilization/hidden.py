"""Hidden checks for lab 14b: random rings, and longer sequences of events."""

from __future__ import annotations

from checks_b_node import NODES, Member, RandomEvents
from checks_b_stabilization import expect_join
from given_b_stabilization import Reply, ideal_pointers

from labkit import checks, model_based_test, seeded_random
from labkit.testing import Program


@checks("14.3", "joining is correct in random rings, including small ones", points=1)
def random_joins(program: Program) -> None:
    draw = seeded_random()
    for _ in range(30):
        node, *members = draw.sample(NODES, draw.randint(3, len(NODES)))
        expect_join(program, node, members, draw.randint(1, 5))


@checks("14.4", "stabilization is correct for random replies", points=2)
def random_replies(program: Program) -> None:
    draw = seeded_random()
    for node in draw.sample(NODES, 5):
        r = draw.randint(1, 5)
        member = Member(program, node, r=r, **ideal_pointers(node, draw.sample(NODES, 3), r))
        for _ in range(20):
            successor = member.stabilize()
            theirs = ideal_pointers(successor, draw.sample(NODES, draw.randint(2, 6)), r)
            member.reply(successor, "stabilize", theirs["predecessor"], *theirs["successors"])


@checks("14.5", "the predecessor is correct after random notifications", points=2)
def random_notifications(program: Program) -> None:
    draw = seeded_random()
    for node in NODES * 2:
        others = [other for other in NODES if other != node]
        member = Member(program, node, None, ideal_pointers(node, NODES, 2)["successors"], 2)
        for _ in range(12):
            member.notify(draw.choice(others))
            if draw.random() < 0.5:
                member.node.deliver(
                    member.pointers().predecessor or node, Reply("check_predecessor", None, ())
                )


@checks("14.6", "the pointers are correct after long sequences of events", points=2)
def long_maintenance_sequences(program: Program) -> None:
    model_based_test(program, RandomEvents, nodes=40, longest=100)
