"""Public checks for exercise 19.9. The grader runs them with other seeds."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from given import TODAY, ed25519_public_key, flip_bit, sha256
from given_c_zero_knowledge import Credential, Disclosure, Presentation

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program, brief

SD_JWT = "RFC 9901"
CLAIMS = (
    ("name", "pupil 7"),
    ("birth_date", "2009-04-17"),
    ("over_16", True),
    ("over_18", False),
    ("over_1", True),
    ("fines", 0),
)
NOT_REVOKED: frozenset[int] = frozenset({3})

Wallet = tuple[bytes, Credential, tuple[Disclosure, ...]]

ACCEPTS_GENUINE = Requirement(
    "a genuine presentation verifies, and yields exactly the requested claims", source=SD_JWT
)
DIGESTS = Requirement("a credential has the digests of its disclosures, in sorted order", source=SD_JWT)


class Parties:
    """An issuer, a holder with one credential, and a verifier with two unused nonces."""

    def __init__(self, program: Program) -> None:
        self.program, self.draw = program, seeded_random()
        self.issuer_key, self.holder_key, self.mallory_key = (self.draw.randbytes(32) for _ in range(3))
        self.nonce, self.second_nonce = self.draw.randbytes(16), self.draw.randbytes(16)
        self.now, self.serial = self.draw.randrange(10, 2 * TODAY), self.draw.randrange(41, 49)
        self.audience = self.draw.choice(("cinema", "library", "museum"))
        (self.wallet,) = self.issue(self.issuer_key, CLAIMS)
        self.genuine = self.present(self.wallet, ("over_16", "name"))
        self.expect_results((self.genuine, ("over_16", "name"), "a genuine presentation"))

    def issue(self, issuer_key: bytes, *claims: tuple[tuple[str, Any], ...]) -> list[Wallet]:
        """Have one issuer create a credential for the holder from each set of claims."""
        holder = ed25519_public_key(self.holder_key)
        requests = [(self.serial + i, holder, pairs, self.now + 1) for i, pairs in enumerate(claims)]
        wallets = []
        for result in self.program.call("probe_issue", issuer_key, self.draw.getrandbits(32), *requests):
            is_pair = isinstance(result, tuple) and len(result) == 2 and isinstance(result[0], Credential)
            expect(
                is_pair,
                f"issue returned {brief(result)}, not (credential, disclosures)",
                rule=Requirement("issue returns a credential and its disclosures"),
            )
            credential, disclosures = result
            wallets.append((self.holder_key, credential, disclosures))
        return wallets

    def present(self, wallet: Wallet, names: tuple[str, ...], audience: str = "", nonce: bytes = b"") -> Any:
        request = names, audience or self.audience, nonce or self.nonce
        (result,) = self.program.call("probe_present", wallet, request)
        expect(
            isinstance(result, Presentation),
            f"present returned {brief(result)}, not a Presentation",
            rule=Requirement("present returns a Presentation"),
        )
        return result

    def forge(self, wallet: Wallet, nonce: bytes = b"") -> Any:
        """Present every disclosure of an altered wallet, even if the answer's holder refuses to."""
        request = self.audience, nonce or self.nonce
        return self.program.call("probe_forged_presentation", self.wallet, wallet, *request)

    def similar_credentials(self) -> list[Credential]:
        """Return genuine credentials of the holder: one, then three that differ from it in one field each."""
        holder, expires = ed25519_public_key(self.holder_key), self.now + 1
        requests = (
            (self.serial, holder, CLAIMS, expires),
            (self.serial + 1, holder, CLAIMS, expires),
            (self.serial, holder, CLAIMS[1:], expires),
            (self.serial, holder, CLAIMS, expires + 1),
        )
        return [self.program.call("probe_issue", self.issuer_key, 0, request)[0][0] for request in requests]

    def verify(self, *cases: tuple[frozenset[int], Presentation, int]) -> Any:
        issuer, nonces = ed25519_public_key(self.issuer_key), frozenset({self.nonce, self.second_nonce})
        return self.program.call("probe_verify", self.audience, issuer, nonces, *cases)

    def expect_results(self, *cases: tuple[Presentation, tuple[str, ...] | None, str]) -> None:
        """Show one verifier each (presentation, names that it must return or None, description)."""
        results = self.verify(*((NOT_REVOKED, presentation, self.now) for presentation, _, _ in cases))
        for (_, names, what), result in zip(cases, results, strict=True):
            expected = None if names is None else {name: dict(CLAIMS)[name] for name in names}
            got = dict(result) if isinstance(result, tuple) else result
            expect(
                got == expected,
                f"verify returned {got}, expected {expected}, for {what}",
                look_at="verify, and what issue and present put into the presentation",
                rule=None if names is None else ACCEPTS_GENUINE,
            )

    def must_reject(self, presentation: Presentation, what: str) -> None:
        self.expect_results((presentation, None, what))


@checks("19.9", "exactly the requested claims are disclosed", points=2, source=SD_JWT)
def presentation_discloses_requested_claims(program: Program) -> None:
    parties = Parties(program)
    subsets = (("over_18",), tuple(dict(CLAIMS)), (), ("fines", "birth_date"))
    requests = [(names, parties.audience, parties.nonce) for names in subsets]
    for names, shown in zip(subsets, program.call("probe_present", parties.wallet, *requests), strict=True):
        disclosed = sorted(disclosure.name for disclosure in shown.disclosures)
        expect(
            disclosed == sorted(names),
            f"asked for {sorted(names)}, the holder disclosed {disclosed}",
            look_at="present, and the disclosures that issue returns",
        )
        parties.expect_results((shown, names, f"a presentation of {sorted(names)}"))


@checks("19.9", "a hidden claim cannot be guessed from its digest", points=2, source=SD_JWT)
def digests_hide_claims(program: Program) -> None:
    parties = Parties(program)
    many = tuple((f"claim_{number:02}", True) for number in range(24))
    salts = []
    for claims, (_, credential, disclosures) in zip(
        (CLAIMS, CLAIMS, many), parties.issue(parties.issuer_key, CLAIMS, CLAIMS, many), strict=True
    ):
        expect(
            len(disclosures) == len(claims) and {d.name: d.value for d in disclosures} == dict(claims),
            "issue did not return one disclosure for each claim",
            rule=Requirement("issue returns one disclosure for each claim", source=SD_JWT),
        )
        digests = sorted(sha256(disclosure) for disclosure in disclosures)
        expect(
            sorted(credential.digests) == digests,
            "the digests are not sha256(d) for each disclosure d",
            look_at="issue",
            rule=DIGESTS,
        )
        expect(
            list(credential.digests) == digests,
            "the digests are not sorted, so their order is a hint",
            look_at="issue",
            rule=DIGESTS,
        )
        salts += [disclosure.salt for disclosure in disclosures]
    shortest = min(map(len, salts))
    expect(
        shortest >= 16,
        f"a salt has {shortest} bytes, so a dictionary attack may find the claim",
        look_at="issue",
    )
    expect(
        len(set(salts)) == len(salts),
        "two claims have the same salt, so disclosing one exposes the other",
        look_at="issue",
    )
    ((_, _, again),) = parties.issue(parties.issuer_key, CLAIMS)
    expect(
        not {disclosure.salt for disclosure in again} & set(salts),
        "the salts do not come from self.random_bytes, so a verifier may be able to compute them",
        look_at="issue",
    )


@checks("19.9", "forged, transplanted, expired and revoked claims are rejected", points=3, source=SD_JWT)
def verifier_rejects_invalid_credential(program: Program) -> None:
    parties = Parties(program)
    key, credential, disclosures = parties.wallet
    ((_, _, (adult,)),) = parties.issue(parties.issuer_key, (("over_18", True),))
    own = next(d for d in disclosures if d.name == "over_18")
    name = next(d for d in disclosures if d.name == "name")
    for forged, what in (
        (adult, "a claim transplanted from another credential"),
        (replace(own, value=True), "a claim whose value the holder changed"),
        (replace(own, salt=flip_bit(own.salt)), "a claim whose salt the holder changed"),
    ):
        for held in ((forged,), (name, forged), (forged, name)):
            parties.must_reject(parties.forge((key, credential, held)), what)
        for held in ((own, forged), (forged, own)):
            shown = parties.forge((key, credential, held))
            if forged in shown.disclosures:  # a holder may present only one disclosure for each name
                parties.must_reject(shown, f"{what}, next to the genuine claim with the same name")
    mallory = ed25519_public_key(parties.mallory_key)
    for index in range(len(credential.digests)):
        digests = list(credential.digests)
        digests[index] = flip_bit(digests[index], -1)
        shown = parties.forge((key, replace(credential, digests=tuple(digests)), ()))
        parties.must_reject(shown, f"a credential in which digests[{index}] was changed")
    serial, digit = divmod(credential.serial, 10)
    shifted = replace(credential, serial=serial, expires=int(f"{digit}{credential.expires}"))
    what = "a credential in which a digit was moved from serial to expires"
    parties.must_reject(parties.forge((key, shifted, ())), what)
    for signer, forgery, what in (
        (key, replace(credential, serial=credential.serial + 1), "serial"),
        (key, replace(credential, expires=credential.expires + 1), "expires"),
        (key, replace(credential, digests=tuple(sorted((*credential.digests, sha256(adult))))), "digests"),
        (key, replace(credential, signature=flip_bit(credential.signature)), "signature"),
        (parties.mallory_key, replace(credential, holder_key=mallory), "holder_key"),
    ):
        shown = parties.forge((signer, forgery, (name,)), parties.second_nonce)
        parties.must_reject(shown, f"a credential whose field {what} was changed")
        genuine = parties.genuine, ("over_16", "name"), "a genuine presentation"
        parties.expect_results(genuine, (shown, None, f"a later copy whose field {what} was changed"))
    (self_issued,) = parties.issue(parties.mallory_key, CLAIMS)
    parties.must_reject(parties.present(self_issued, ("name",)), "a credential from another issuer")
    second = parties.present(parties.wallet, ("name",), nonce=parties.second_nonce)
    for revoked, now, what in (
        (NOT_REVOKED, parties.now + 1, "expires today"),
        (NOT_REVOKED, parties.now + 50, "has expired"),
        (NOT_REVOKED | {parties.serial}, parties.now, "has been revoked"),
    ):
        _, result = parties.verify((NOT_REVOKED, parties.genuine, parties.now), (revoked, second, now))
        expect(result is None, f"verify did not return None for a credential that {what}")


@checks("19.9", "a presentation is valid once, for one verifier, from its holder", points=3, source=SD_JWT)
def presentation_cannot_be_replayed(program: Program) -> None:
    parties = Parties(program)
    genuine, wallet, names = parties.genuine, parties.wallet, ("over_16", "name")
    elsewhere = parties.present(wallet, names, audience="shop")
    old = parties.present(wallet, names, nonce=b"an earlier nonce")
    empty = parties.present(wallet, ())
    first, *others = parties.similar_credentials()
    for other, field in zip(others, ("serial", "digests", "expires"), strict=True):
        swapped = replace(parties.forge((wallet[0], first, ())), credential=other)
        what = f"a presentation whose credential Mallory replaced by one that differs in {field}"
        parties.must_reject(swapped, what)
    same_value = tuple(d for d in wallet[2] if d.name == "over_1")
    relayed = parties.present(
        wallet, names, parties.audience[:-1], parties.audience[-1].encode() + parties.nonce
    )
    for shown, what in (
        (elsewhere, "a presentation for another verifier"),
        (replace(elsewhere, audience=parties.audience), "a presentation whose audience Mallory changed"),
        (old, "a nonce that this verifier never sent"),
        (replace(old, nonce=parties.nonce), "an old presentation whose nonce Mallory replaced"),
        (replace(genuine, disclosures=genuine.disclosures[:1]), "a presentation with a disclosure removed"),
        (replace(genuine, disclosures=wallet[2]), "a presentation with disclosures added"),
        (
            replace(parties.present(wallet, ("over_16",)), disclosures=same_value),
            "a presentation whose disclosure Mallory replaced by another of the same credential",
        ),
        (
            replace(relayed, audience=parties.audience, nonce=parties.nonce),
            "a presentation in which a letter was moved from nonce to audience",
        ),
        (
            parties.forge((parties.mallory_key, *wallet[1:])),
            "a copied credential, signed by Mallory",
        ),
    ):
        parties.must_reject(shown, what)
    second = parties.present(wallet, (), nonce=parties.second_nonce)
    parties.expect_results(
        (genuine, names, "a genuine presentation"),
        (genuine, None, "the same presentation a second time"),
        (empty, None, "another presentation with a nonce that was already used"),
        (second, (), "the holder's answer to a second request"),
        (second, None, "the second presentation a second time"),
        (genuine, None, "the first presentation, replayed after the second"),
    )
