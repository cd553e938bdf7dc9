"""Hidden checks for lab 16b: larger block trees, other hash rates, and the exact probability."""

from __future__ import annotations

import math

from checks_b_chain import follow_random_tree, reorg_randomly
from checks_b_models import expect_convergence, expect_probability
from checks_b_network import run_partitions

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("16.4", "large random block trees give the best tip", points=3)
def follows_large_trees(program: Program) -> None:
    for number in range(12):
        follow_random_tree(program, seeded_random(number), 30)


@checks("16.5", "long sequences of reorgs keep the mempool correct", points=3)
def survives_many_reorgs(program: Program) -> None:
    for number in range(10):
        reorg_randomly(program, seeded_random(number), 30)


@checks("16.6", "the block interval recovers from other changes of the hash rate", points=2)
def restores_other_rates(program: Program) -> None:
    expect_convergence(program, seeded_random().choice((2, 3, 1 / 2, 1 / 3)))


@checks("16.7", "the probability is exact", points=3)
def matches_the_exact_formula(program: Program) -> None:
    draw = seeded_random()
    for n in (2, 6, 32, 100, *(draw.randint(2, 100) for _ in range(12))):
        for q in (draw.randint(1, 49) / 100, 0.47):
            # Twice the probability that the attacker finds at least n of the first 2n - 1 blocks.
            blocks = 2 * n - 1
            exact = 2 * sum(
                math.comb(blocks, k) * q**k * (1 - q) ** (blocks - k) for k in range(n, blocks + 1)
            )
            expect_probability(program, q, n, exact, 1e-6, f"the exact value is {exact:.7f}")


@checks("16.W", "five and six miners recover from partitions", points=3)
def recovers_at_other_sizes(program: Program) -> None:
    run_partitions(program, (5, 6), runs=4)
