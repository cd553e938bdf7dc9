"""Public checks for lab 17c."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from itertools import permutations
from string import punctuation
from typing import Any

from given import serialize, sha
from given_c_private import (
    VARIETIES,
    Certificate,
    Credential,
    Disclosure,
    PrivateRecord,
    candidate_records,
    field_digest,
    hash_chain,
    issue_certificate,
)

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program

PRIVATE_DATA = 'Fabric documentation, "Protecting private data content"'
SD_JWT = "RFC 9901"
HASHWIRES = "Chalkias et al. 2021"

# -- 17.7 Salted hash commitments ------------------------------------------------------------------


def commit_to(program: Program, record: PrivateRecord, attempt: int = 0) -> tuple[str, str, int]:
    """Return the commitment, the salt, and the number of random bytes that were drawn."""
    seed = seeded_random(f"{record} {attempt}").getrandbits(48)
    result, random_bytes = program.call("commit_with_seed", record, seed)
    expect(
        isinstance(result, tuple) and len(result) == 2 and all(isinstance(part, str) for part in result),
        f"hash_private_data returned {result!r}, expected two strings: (commitment, salt)",
        rule=Requirement("hash_private_data returns a commitment and a salt, both strings"),
    )
    return result[0], result[1], random_bytes


def expect_binding(program: Program, record: PrivateRecord, others: Iterable[PrivateRecord]) -> None:
    commitment, salt, _ = commit_to(program, record)
    got = program.call("verify_private_data", commitment, record, salt)
    expect(
        got is True,
        f"verify_private_data returned {got!r} for {record} and its own salt, expected True",
        look_at="both hash_private_data and verify_private_data",
        rule=Requirement("a commitment opens to its own record and salt", source=PRIVATE_DATA),
    )
    for other in others:
        got = program.call("verify_private_data", commitment, other, salt)
        expect(got is False, f"the commitment to {record} gives {got!r} for {other}, expected False")
    # Moving characters between the salt and the record must not open the commitment to another record.
    for lot_id, variety, shifted in (
        (record.lot_id[1:], record.variety, salt + record.lot_id[:1]),
        (record.lot_id, record.variety[:-1], record.variety[-1:] + salt),
    ):
        other = PrivateRecord(lot_id, variety)
        expect(
            not program.call("verify_private_data", commitment, other, shifted),
            f"the commitment to {record} also opens to {other}, if the salt gets the missing character",
            look_at="how you combine the record and the salt into the text that you hash",
        )


@checks("17.7", "a commitment opens only to its own record", points=3, source=PRIVATE_DATA)
def commitment_is_binding(program: Program) -> None:
    record = PrivateRecord("H12", "Kent, class II")
    others = [
        replace(record, lot_id="H13"),
        replace(record, variety="Kent, class I"),
        PrivateRecord("H1", "2Kent, class II"),
    ]
    expect_binding(program, record, others)
    # Joining the fields is ambiguous if a field contains the separator.
    for separator in (*punctuation, " ", "\n", "\t", "\0", ", ", "::", "||", "--"):
        record = PrivateRecord(f"H1{separator}2", "Kent")
        others = [PrivateRecord("H1", f"2{separator}Kent"), PrivateRecord("2", f"Kent{separator}H1")]
        expect_binding(program, record, others)


@checks("17.7", "every salt is long, new and absent from the commitment", points=2, source=PRIVATE_DATA)
def salts_are_secret(program: Program) -> None:
    results = [commit_to(program, PrivateRecord("H12", VARIETIES[0]), attempt) for attempt in range(200)]
    salts = [salt for _, salt, _ in results]
    for commitment, salt, random_bytes in results:
        expect(
            random_bytes >= 16,
            f"hash_private_data drew {8 * random_bytes} bits from `secrets`, expected at least 128. Hashing "
            "or padding a short random value does not make it harder to guess",
            rule=Requirement("a salt has at least 128 random bits from `secrets`", source=PRIVATE_DATA),
        )
        expect(
            len(salt) >= 32,
            f"a salt has {len(salt)} characters, but 128 bits need 32 hexadecimal digits",
            look_at="hash_private_data",
        )
        expect(
            not any(salt[start : start + 16] in commitment for start in range(len(salt) - 15)),
            "the commitment contains the salt, so everyone who reads the ledger can run a dictionary attack",
            look_at="hash_private_data",
        )
        expect(
            len(commitment) == 64 and set(commitment) <= set("0123456789abcdef"),
            f"the commitment {commitment!r} is not a single hash of 64 hexadecimal digits",
            look_at="hash_private_data",
            rule=Requirement("a commitment is a single hash"),
        )
    varying = sum(len(set(column)) > 1 for column in zip(*salts, strict=False))
    expect(
        len(set(salts)) == len(salts) and varying >= 30,
        f"in 200 commitments to one record, the salts repeat or vary too little ({varying} characters vary)",
        look_at="hash_private_data",
    )


@checks("17.7", "a dictionary attack does not recover the variety", points=3, source=PRIVATE_DATA)
def resists_dictionary_attack(program: Program) -> None:
    commitment, _, _ = commit_to(program, PrivateRecord("H12", seeded_random().choice(VARIETIES)))
    for number, guess in enumerate(candidate_records("H12"), 1):
        guessed, salt, _ = commit_to(program, guess, attempt=1)
        tried = ("", salt, commitment, commitment[:32], commitment[32:])
        expect(
            guessed != commitment
            and sha(serialize(guess))[:16] not in commitment
            and not any(program.call("verify_private_data", commitment, guess, one) for one in tried),
            f"without being given the salt, an attacker recovered {guess.variety!r} from the commitment "
            f"at guess {number} of {len(VARIETIES)}",
        )


# -- 17.8 Selective disclosure and range proofs ----------------------------------------------------

DETAILS: dict[str, str | int] = {"origin": "Botswana", "price": 9400, "price_list": "2024", "flaws": 0}


def certificate_for(serial: str, weight: int = 112, issuer: str = "lab") -> Certificate:
    return issue_certificate(
        serial, weight, DETAILS, issuer=issuer, secret=str(seeded_random(serial).getrandbits(128))
    )


def field_of(certificate: Certificate, name: str) -> Disclosure:
    return next(field for field in certificate.fields if field.name == name)


def shown(result: Any) -> str:
    """Format a result of verify_disclosure. A dict reaches the checks as a tuple of pairs."""
    try:
        return repr(dict(result))
    except TypeError, ValueError:
        return repr(result)


def expect_disclosure(program: Program, certificate: Certificate, names: tuple[str, ...]) -> None:
    got, wanted = program.call("disclose", certificate, names), {field_of(certificate, n) for n in names}
    expect(
        isinstance(got, tuple | frozenset) and all(isinstance(field, Disclosure) for field in got),
        f"disclose returned {got!r}, expected a tuple of Disclosure objects",
        rule=Requirement("disclose returns a tuple of Disclosure objects"),
    )
    expect(
        set(got) == wanted,
        f"asked for {list(names)}, disclose returned the fields {sorted(field.name for field in got)}; it "
        "must return exactly the requested fields, with their values and salts",
        rule=discloses_requested_fields,
    )
    values = {field.name: field.value for field in wanted}
    result = program.call("verify_disclosure", certificate.credential, tuple(got))
    expect(
        isinstance(result, tuple) and result == tuple(sorted(values.items())),
        f"verify_disclosure returned {shown(result)} for genuine fields, expected the dict {values}",
        rule=discloses_requested_fields,
    )


@checks("17.8", "exactly the requested fields are disclosed and accepted", points=2, source=SD_JWT)
def discloses_requested_fields(program: Program) -> None:
    certificate = certificate_for("D1")
    for names in (("weight", "origin"), *((name,) for name in DETAILS), (), (*DETAILS, "weight")):
        expect_disclosure(program, certificate, names)


def forged_credentials(credential: Credential, **changes: Any) -> dict[str, Credential]:
    return {
        "the credential was changed after it was signed": replace(credential, **changes),
        "the credential's serial number was changed": replace(credential, serial="D9"),
        "the credential's anchor was changed": replace(
            credential, weight_anchor=sha(credential.weight_anchor)
        ),
        "a digest was added to the credential": replace(credential, digests=credential.digests | {sha("")}),
        "the credential has no signature": replace(credential, signature=""),
        "the credential's signature was rewritten in upper case": replace(
            credential, signature=credential.signature.upper()
        ),
    }


@checks("17.8", "altered, transplanted and self-signed fields are rejected", points=3, source=SD_JWT)
def rejects_false_disclosures(program: Program) -> None:
    own, other, fake = certificate_for("D1"), certificate_for("D2", 300), certificate_for("D3", 300, "farm")
    origin, weight = field_of(own, "origin"), field_of(own, "weight")
    heavier = replace(weight, value=300)
    cases: list[tuple[str, Credential, tuple[Disclosure, ...]]] = [
        ("the farm signed the credential", fake.credential, fake.fields),
        ("the farm signed the credential, and no field is disclosed", fake.credential, ()),
    ]
    for about, field in (
        ("a value was changed", heavier),
        ("the price was relabelled as the weight", replace(field_of(own, "price"), name="weight")),
        ("a field comes from another certificate", field_of(other, "weight")),
        ("the price was guessed correctly, but without its salt", Disclosure("price", 9400, weight.salt)),
    ):
        orders = [(field,), (origin, field), *permutations((field, origin, weight)), (*own.fields, field)]
        cases += [(about, own.credential, fields) for fields in orders]
    forged = forged_credentials(own.credential, digests=own.credential.digests | {field_digest(heavier)})
    cases += [(about, one, fields) for about, one in forged.items() for fields in ((), (origin,), own.fields)]
    expect_disclosure(program, own, ("origin", "weight"))
    for about, credential, fields in cases:
        got = program.call("verify_disclosure", credential, fields)
        expect(got is None, f"{about}, but verify_disclosure returned {shown(got)}, expected None")


def expect_range_proofs(program: Program, certificate: Certificate, thresholds: Iterable[int]) -> None:
    weight, credential = certificate.weight, certificate.credential
    for threshold in thresholds:
        proof = program.call("prove_at_least", certificate, threshold)
        about = f"a weight of {weight} and a threshold of {threshold}"
        if threshold > weight:
            expect(
                proof is None,
                f"for {about}, prove_at_least returned {proof!r}, expected None",
                rule=Requirement("a false lower bound has no proof"),
            )
            continue
        expect(
            isinstance(proof, str),
            f"for {about}, prove_at_least returned {proof!r}, expected one hash",
            rule=proves_lower_bounds,
        )
        distances = [n for n, link in enumerate(links(proof, weight)) if link == credential.weight_anchor]
        expect(
            distances,
            f"for {about}, the proof is not a link of the certificate's hash chain",
            look_at="prove_at_least",
            rule=proves_lower_bounds,
        )
        expect(
            distances == [threshold],
            f"for {about}, the proof is {distances[0]} hashes from the anchor, so it tells the verifier "
            f"that the weight is at least {distances[0]}",
            look_at="prove_at_least",
            rule=proves_lower_bounds,
        )
        got = program.call("verify_at_least", credential, threshold, proof)
        expect(
            got is True,
            f"for {about}, verify_at_least returned {got!r} for a genuine proof",
            rule=proves_lower_bounds,
        )


def links(start: str, length: int) -> list[str]:
    chain = [start]
    for _ in range(length):
        chain.append(sha(chain[-1]))
    return chain


@checks("17.8", "every true lower bound can be proved, and reveals nothing more", points=3, source=HASHWIRES)
def proves_lower_bounds(program: Program) -> None:
    expect_range_proofs(program, certificate_for("D1", 7), range(10))
    expect_range_proofs(program, certificate_for("D2", 112), (100, 1, 111, 112, 113, 500))


@checks("17.8", "no false lower bound is accepted", points=3, source=HASHWIRES)
def rejects_false_bounds(program: Program) -> None:
    own, other, fake = certificate_for("D1", 7), certificate_for("D2", 9), certificate_for("D3", 9, "farm")
    cases = [("the weight is 7", own.credential, 8, link) for link in links(own.seed, 9)]
    cases += [
        ("the proof belongs to another certificate", own.credential, 9, other.seed),
        ("the proof only shows a weight of at least 2", own.credential, 3, hash_chain(own.seed, 5)),
        ("the farm signed the credential", fake.credential, 9, fake.seed),
    ]
    forged = forged_credentials(own.credential, weight_anchor=hash_chain(own.seed, 9))
    # Each of these proofs leads to the credential's anchor, so only the signature gives it away.
    for about, credential in (forged | {"the farm signed the credential": fake.credential}).items():
        chain = links(fake.seed if credential == fake.credential else own.seed, 9)
        weight = chain.index(credential.weight_anchor)
        cases += [(about, credential, threshold, chain[weight - threshold]) for threshold in (0, 1, weight)]
    cases += [("the proof is the anchor", own.credential, n, own.credential.weight_anchor) for n in (1, 7)]
    expect_range_proofs(program, own, (7,))
    for about, credential, threshold, proof in cases:
        got = program.call("verify_at_least", credential, threshold, proof)
        expect(got is False, f"{about}, but verify_at_least returned {got!r} for a threshold of {threshold}")
