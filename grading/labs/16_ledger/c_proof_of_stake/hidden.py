"""Hidden checks for lab 16c: longer sequences of votes, and other Byzantine validators."""

from __future__ import annotations

from checks_c_casper import audit_randomly, count_randomly, sign_randomly
from checks_c_safety import CASPER_INVARIANTS, attack_with_a_minority, attack_with_a_third

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("16.8", "long sequences of requests and crashes leave a validator unslashable", points=3)
def signs_safely_for_long(program: Program) -> None:
    for number in range(12):
        sign_randomly(program, seeded_random(number), 70)


@checks("16.9", "large random trees of links give the right checkpoints", points=3)
def counts_many_votes(program: Program) -> None:
    for number in range(12):
        count_randomly(program, seeded_random(number), 12)


@checks("16.10", "exactly the offenders are found in long histories", points=3)
def audits_long_histories(program: Program) -> None:
    for number in range(12):
        audit_randomly(program, seeded_random(number), 16)


@checks(
    "16.F", "accountable safety holds for other Byzantine validators", points=3, invariants=CASPER_INVARIANTS
)
def accountable_for_other_attackers(program: Program) -> None:
    attack_with_a_minority(program, (), runs=8)
    attack_with_a_third(program, ("v2", "v3"), ("v1",), ("v4", "v5"), runs=12)
    attack_with_a_third(program, ("v1", "v5"), ("v2",), ("v3",), runs=12)
