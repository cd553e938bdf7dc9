"""Hidden checks for lab 19b: other fields, thresholds and numbers of clients."""

from __future__ import annotations

from checks_b_rounds import Rounds
from checks_b_secure_aggregation import expect_reconstruction, expect_secrecy, expect_sum

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("19.4", "secret sharing works in other fields and with other thresholds", points=2)
def sharing_in_other_fields(program: Program) -> None:
    expect_reconstruction(program, 13, ((2, 12), (12, 12), (6, 9)))
    expect_reconstruction(program, 2**61 - 1, ((9, 11), (2, 2)))
    expect_secrecy(program, 13, 2, 6)
    expect_secrecy(program, 7, 3, 6)


@checks("19.5", "the sum is exact for other numbers of clients, moduli and thresholds", points=2)
def sum_in_other_configurations(program: Program) -> None:
    draw = seeded_random()
    for ids, threshold in (([f"n{number}" for number in range(6, 13)], 4), (["west", "east"], 2)):
        rounds = Rounds(program, ids, threshold=threshold, modulus=draw.randrange(10**5, 10**6), length=4)
        for size in (threshold, len(ids), threshold, draw.randint(threshold, len(ids))):
            expect_sum(rounds, draw.sample(ids, size))
