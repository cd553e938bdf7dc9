"""Hidden checks for lab 18a: more placements, drawn from the submission's seed."""

from __future__ import annotations

from checks import expect_optimal, expect_random_optimum, expect_random_predictions
from given import REGIONS, Constraint

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("18.1", "the prediction matches a simulated write for random placements", points=2)
def random_placements(program: Program) -> None:
    expect_random_predictions(program, 72)


@checks("18.2", "the placement is optimal for random clients, regions and constraints", points=3)
def random_constraints(program: Program) -> None:
    rng = seeded_random()
    for _ in range(80):
        expect_random_optimum(program, rng)
    # Even an answer that tries every permutation has no more work here than in a public case.
    expect_optimal(program, rng.choices(REGIONS, k=2), rng.sample(REGIONS, 8), 7, Constraint())
