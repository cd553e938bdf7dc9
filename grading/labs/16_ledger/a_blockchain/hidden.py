"""Hidden checks for lab 16a: larger trees and longer sequences of blocks."""

from __future__ import annotations

from checks import (
    expect_forgeries_rejected,
    expect_valid_proofs,
    expect_verdict,
    numbered,
    prove,
    random_blocks,
)

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("16.1", "random lists have valid, short proofs", points=2)
def proves_random_lists(program: Program) -> None:
    draw = seeded_random()
    for count in (64, 65, *(draw.randint(34, 300) for _ in range(8))):
        leaves = [draw.choice(("", "a", "b", str(draw.random()))) for _ in range(count)]
        expect_valid_proofs(program, leaves, (0, draw.randrange(count), count - 1))


@checks("16.2", "proofs in large trees are verified", points=2)
def verifies_large_trees(program: Program) -> None:
    draw = seeded_random()
    for _ in range(4):
        leaves = numbered(draw.randint(65, 300))
        index = draw.randrange(len(leaves))
        root, proof = prove(program, leaves, index)
        expect_verdict(program, True, f"index {index} of {len(leaves)} leaves", root, leaves[index], proof)
        expect_forgeries_rejected(program, len(leaves), index, draw)


@checks("16.3", "long random sequences of blocks give the right state", points=2)
def applies_long_sequences(program: Program) -> None:
    for number in range(4):
        random_blocks(seeded_random(number), 50).check(program)
