"""Hidden checks for lab 19c: larger rings, and long sequences at one verifier."""

from __future__ import annotations

from checks_c_proofs import Keys
from checks_c_selective_disclosure import CLAIMS, Parties
from given import ed25519_public_key
from given_c_zero_knowledge import GROUP, SMALL_GROUP

from labkit import checks, expect
from labkit.testing import Program


@checks("19.8", "ring signatures work in larger rings and groups", points=2)
def ring_of_other_sizes(program: Program) -> None:
    for group, count in ((SMALL_GROUP, 12), (GROUP, 3)):
        keys = Keys(program, group, count)
        keys.sign(keys.draw.randrange(count))
        signature = keys.sign(count - 1, "")
        call = "ring_verify", keys.public[::-1], "", signature
        keys.expect_verdict(call, False, "a signature whose ring was reversed")


@checks("19.9", "one verifier handles many requests, replays and revocations", points=2)
def verifier_handles_many_requests(program: Program) -> None:
    parties = Parties(program)
    draw, wallets = parties.draw, parties.issue(parties.issuer_key, CLAIMS, CLAIMS, CLAIMS)
    nonces = [draw.randbytes(16) for _ in range(24)]
    cases, expected = [], []
    for nonce in nonces:
        wallet, names = draw.choice(wallets), tuple(draw.sample(list(dict(CLAIMS)), draw.randrange(4)))
        revoked = frozenset({parties.serial + draw.randrange(5)})
        cases.append((revoked, parties.present(wallet, names, nonce=nonce), parties.now))
        expected.append(None if wallet[1].serial in revoked else {n: dict(CLAIMS)[n] for n in names})
    replays = draw.sample(cases, len(cases))
    issuer = ed25519_public_key(parties.issuer_key)
    results = program.call("probe_verify", parties.audience, issuer, frozenset(nonces), *cases, *replays)
    for number, (result, wanted) in enumerate(zip(results, expected + [None] * len(replays), strict=True), 1):
        got = dict(result) if isinstance(result, tuple) else result
        kind = "a replay" if number > len(cases) else "revoked" if wanted is None else "genuine"
        expect(got == wanted, f"presentation {number} is {kind}; verify returned {got}, expected {wanted}")
