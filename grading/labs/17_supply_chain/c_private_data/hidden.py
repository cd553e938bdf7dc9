"""Hidden checks for lab 17c: other records, fields and weights."""

from __future__ import annotations

from checks_c_private import DETAILS, certificate_for, expect_binding, expect_disclosure, expect_range_proofs
from given_c_private import VARIETIES, PrivateRecord, candidate_records

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("17.7", "commitments to random records are binding", points=2)
def random_commitments_are_binding(program: Program) -> None:
    draw = seeded_random()
    for _ in range(4):
        record = PrivateRecord(f"B{draw.randrange(1000)}", draw.choice(VARIETIES))
        others = [other for other in candidate_records(record.lot_id) if other != record]
        expect_binding(program, record, [*others, PrivateRecord(f"{record.lot_id}0", record.variety)])


@checks("17.8", "disclosures and range proofs work for random certificates", points=2)
def random_certificates(program: Program) -> None:
    draw = seeded_random()
    # The weights stay well below the recursion limit, since an answer may follow the hash chain recursively.
    for number, weight in enumerate((0, 1, draw.randint(2, 99), draw.randint(200, 500))):
        certificate = certificate_for(f"D{number}", weight)
        expect_disclosure(program, certificate, tuple(draw.sample([*DETAILS, "weight"], number + 1)))
        expect_range_proofs(program, certificate, (0, draw.randint(0, weight), weight, weight + 1))
