"""Public checks for exercises 19.7 and 19.8. The grader runs them with other seeds."""

from __future__ import annotations

from dataclasses import replace
from itertools import product
from typing import Any

from checks_b_secure_aggregation import distribution
from given_c_zero_knowledge import (
    GROUP,
    SMALL_GROUP,
    TINY_GROUP,
    TOY_GROUP,
    Group,
    Proof,
    RingSignature,
    simulate_transcript,
)

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program, brief

SCHNORR = "Schnorr 1991"
FIAT_SHAMIR = "Fiat & Shamir 1986; Bernhard, Pereira & Warinschi 2012"
AOS = "Abe, Ohkubo & Suzuki 2002"
CONTEXT = "login 17 at n2"
SQUARES = Group(0x1000000000000000000000B47, 0x8000000000000000000005A3, 4)
"""Here p = 2q + 1, so every square is in the group, including small ones whose digits can run together."""
SIMILAR_TEXTS = ("x", "X", "x ", "x4", "x6", "9x", "x" * 70, "x" * 71)

PROOF_FORMAT = Requirement("schnorr_prove returns a Proof whose response is from 0 to q - 1")
COMPLETENESS = Requirement("an honest proof verifies", source=SCHNORR)
SIGNATURE_FORMAT = Requirement(
    "a RingSignature has a challenge and one response per key, all from 0 to q - 1"
)
MEMBER_SIGNS = Requirement("a ring member's signature verifies")
RANDOM_RESPONSES = Requirement("responses are uniformly random modulo q", source=AOS)


class Keys:
    """Key pairs in one group, and calls of the answer in that group."""

    def __init__(self, program: Program, group: Group = SMALL_GROUP, count: int = 2) -> None:
        self.program, self.group, self.draw = program, group, seeded_random(group.q, count)
        self.private: list[int] = []
        while len(self.private) < count:
            if (key := self.draw.randrange(1, group.q)) not in self.private:
                self.private.append(key)
        self.public = tuple(pow(group.g, key, group.p) for key in self.private)

    def calls(self, *calls: tuple[Any, ...], oracle: int | None = None) -> Any:
        """Return (result, last hash) for each call, all made on one object."""
        return self.program.call("probe_schnorr", self.group, self.draw.getrandbits(32), oracle, *calls)

    def expect_verdict(
        self, call: tuple[Any, ...], verdict: bool, what: str, oracle: int | None = None, look_at: str = ""
    ) -> None:
        ((result, _),) = self.calls(call, oracle=oracle)
        expect(
            result is verdict,
            f"{call[0]} returned {brief(result)}, expected {verdict}, for {what}",
            look_at=look_at,
        )

    @COMPLETENESS
    def prove(self, context: str = CONTEXT) -> Proof:
        """Return a proof for the first key, which must verify."""
        ((proof, _),) = self.calls(("schnorr_prove", self.private[0], context))
        expect(
            isinstance(proof, Proof), f"schnorr_prove returned {brief(proof)}, not a Proof", rule=PROOF_FORMAT
        )
        expect(
            0 <= proof.response < self.group.q,
            "the response is not from 0 to q - 1",
            look_at="schnorr_prove",
            rule=PROOF_FORMAT,
        )
        what = f"an honest proof in a group with a {self.group.p.bit_length()}-bit modulus"
        both = "both schnorr_prove and schnorr_verify"
        self.expect_verdict(("schnorr_verify", self.public[0], context, proof), True, what, look_at=both)
        return proof

    @MEMBER_SIGNS
    def sign(self, index: int, text: str = CONTEXT) -> RingSignature:
        """Return a ring signature by one member, which must verify."""
        ((signature, _),) = self.calls(("ring_sign", self.private[index], index, self.public, text))
        expect(
            isinstance(signature, RingSignature),
            f"ring_sign returned {brief(signature)}",
            rule=SIGNATURE_FORMAT,
        )
        expect(
            len(signature.responses) == len(self.public),
            "there is not one response for each key",
            look_at="ring_sign",
            rule=SIGNATURE_FORMAT,
        )
        expect(
            all(0 <= value < self.group.q for value in (signature.challenge, *signature.responses)),
            "the signature contains a number that is not from 0 to q - 1",
            look_at="ring_sign",
            rule=SIGNATURE_FORMAT,
        )
        what = f"a signature by ring[{index}] in a ring of {len(self.public)}"
        both = "both ring_sign and ring_verify"
        self.expect_verdict(("ring_verify", self.public, text, signature), True, what, look_at=both)
        return signature


def expect_distinct_challenges(program: Program, calls: list[tuple[Any, ...]]) -> None:
    """The verifier's hash differs for any two of these calls."""
    seen: dict[int, tuple[Any, ...]] = {}
    for call, (_, challenge) in zip(calls, Keys(program, SQUARES).calls(*calls), strict=True):
        other = seen.setdefault(challenge, call)
        expect(
            other == call,
            f"{call[0]} computes the same challenge for {other[1:]} and {call[1:]}",
            look_at="which values reach self.hash_to_scalar, and whether each is a whole, separate argument",
            rule=Requirement("different inputs give different challenges"),
        )


# -- 19.7 Schnorr proofs -----------------------------------------------------------------------------


@checks("19.7", "honest proofs verify in every group", points=1, source=SCHNORR)
def schnorr_is_complete(program: Program) -> None:
    for group, count in ((SMALL_GROUP, 2), (TOY_GROUP, 100), (GROUP, 1)):
        keys = Keys(program, group)
        for number in range(count):
            keys.prove(f"login {number}")


@checks("19.7", "a proof is valid only unmodified, for its key and its context", points=2, source=SCHNORR)
def schnorr_rejects_modified_proof(program: Program) -> None:
    keys = Keys(program)
    proof, key, (p, q) = keys.prove(), keys.public[0], (keys.group.p, keys.group.q)
    for *arguments, what in (
        (keys.public[1], CONTEXT, proof, "another public key"),
        (key, "login 17 at n3", proof, "another context"),
        (key, CONTEXT, replace(proof, response=(proof.response + 1) % q), "the response s + 1"),
        (key, CONTEXT, replace(proof, response=proof.response + q), "the response s + q"),
        (key, CONTEXT, replace(proof, response=proof.response - q), "the response s - q"),
        (key, CONTEXT, replace(proof, commitment=proof.commitment * keys.group.g % p), "another commitment"),
        (key, CONTEXT, replace(proof, commitment=proof.commitment + p), "the commitment R + p"),
        (key, CONTEXT, Proof(0, 0), "the commitment 0"),
    ):
        keys.expect_verdict(("schnorr_verify", *arguments), False, f"a proof with {what}")
    # With an even challenge, -y satisfies the same equation as y, but it has no private key.
    outside = simulate_transcript(keys.group, key, 2, 5)
    what = "a public key that is not in the group"
    keys.expect_verdict(("schnorr_verify", p - key, CONTEXT, outside), False, what, oracle=2)
    for response, what in ((q, "the response q"), (-1, "the response -1")):
        at_bound = simulate_transcript(keys.group, key, 2, response)
        keys.expect_verdict(("schnorr_verify", key, CONTEXT, at_bound), False, what, oracle=2)


@checks("19.7", "a proof cannot be forged by computing the challenge first", points=3, source=FIAT_SHAMIR)
def schnorr_resists_forgery(program: Program) -> None:
    keys = Keys(program)
    proof, key, (p, q, g) = keys.prove(), keys.public[0], (keys.group.p, keys.group.q, keys.group.g)
    forged = program.call("probe_forgery", keys.group, keys.draw.getrandbits(32), key, CONTEXT)
    keys.expect_verdict(("schnorr_verify", key, CONTEXT, forged), False, "the output of forge_proof")
    ((_, challenge),) = keys.calls(("schnorr_verify", key, CONTEXT, proof))
    adapted = replace(proof, response=(proof.response + challenge) % q)
    what = "Mallory's proof for the key y * g, which she derived from a proof for y without any private key"
    keys.expect_verdict(("schnorr_verify", key * g % p, CONTEXT, adapted), False, what)
    squares = 4, 9, 49, 144, 1444
    inputs = product(squares, SIMILAR_TEXTS, squares)
    expect_distinct_challenges(program, [("schnorr_verify", y, text, Proof(r, 1)) for y, text, r in inputs])


@checks(
    "19.7",
    "proofs reveal nothing about the private key",
    points=3,
    source=SCHNORR,
    not_shown="resistance to timing attacks and other side channels",
)
def schnorr_is_zero_knowledge(program: Program) -> None:
    keys = Keys(program)
    keys.prove()
    q, key = keys.group.q, keys.public[0]
    for challenge, response in ((keys.draw.randrange(q), keys.draw.randrange(q)), (7, 0), (q - 1, q - 1)):
        simulated = simulate_transcript(keys.group, key, challenge, response)
        what = "a simulated transcript with g^s = R * y^c, when self.hash_to_scalar returns c"
        with Requirement("a proof that satisfies g^s = R * y^c verifies"):
            keys.expect_verdict(("schnorr_verify", key, CONTEXT, simulated), True, what, oracle=challenge)
    contexts = ("login 1", "login 2", "login 1", "login 33", "login 4", "login 5")
    results = keys.calls(*(("schnorr_prove", keys.private[0], context) for context in contexts))
    nonces = sorted((proof.response - challenge * keys.private[0]) % q for proof, challenge in results)
    expect(
        len({proof.commitment for proof, _ in results}) == len(results),
        "two proofs used the same nonce; with different challenges, extract_key recovers the private key",
        look_at="schnorr_prove: where the nonce comes from",
    )
    expect(
        nonces[-1] - nonces[0] > q >> 24,
        "the nonces come from a small range, so they can be guessed",
        look_at="schnorr_prove",
    )
    expect_full_nonce_range(program)


def nonces_of(keys: Keys, count: int) -> set[int]:
    """Return the nonces of `count` proofs, which the private key reveals."""
    key = keys.private[0]
    results = keys.calls(*(("schnorr_prove", key, f"login {number}") for number in range(count)))
    return {(proof.response - challenge * key) % keys.group.q for proof, challenge in results}


def expect_full_nonce_range(program: Program) -> None:
    """Nonces cover a small group, and grow with a large one. Uniform ones fail with probability < 1e-11."""
    missing = sorted(set(range(1, TOY_GROUP.q)) - nonces_of(Keys(program, TOY_GROUP), 300))
    expect(
        not missing,
        f"with q = {TOY_GROUP.q}, none of 300 proofs used a nonce in {missing}; biased nonces leak the key",
        look_at="schnorr_prove",
    )
    bits, wanted = max(nonces_of(Keys(program, GROUP), 2)).bit_length(), GROUP.q.bit_length()
    expect(
        bits > wanted - 24,
        f"q has {wanted} bits, but the nonces have only {bits}; short nonces leak the key",
        look_at="schnorr_prove",
    )


# -- 19.8 Ring signatures ----------------------------------------------------------------------------


@checks("19.8", "every member of a ring can sign", points=2, source=AOS)
def ring_members_can_sign(program: Program) -> None:
    for group, count in ((SMALL_GROUP, 5), (SMALL_GROUP, 1), (SMALL_GROUP, 2), (TOY_GROUP, 7)):
        keys = Keys(program, group, count)
        for index in range(count):
            keys.sign(index, f"report {index}")
    keys = Keys(program, TINY_GROUP, 3)
    for number in range(40):  # in so small a group, many responses and challenges are 0
        keys.sign(number % 3, f"report {number}")


def expect_bound_to_ring(keys: Keys, signature: RingSignature) -> None:
    """Knowing every member's challenge does not let Mallory move a signature to another ring."""
    ring, s, (p, q, g) = keys.public, signature.responses, (keys.group.p, keys.group.q, keys.group.g)
    challenges = keys.program.call("probe_ring_challenges", keys.group, ring, CONTEXT, signature)
    for i, c in product(range(len(ring)), challenges):
        changed = (*ring[:i], ring[i] * g % p, *ring[i + 1 :])
        adjusted = replace(signature, responses=(*s[:i], (s[i] + c) % q, *s[i + 1 :]))
        what = f"a signature with ring[{i}] replaced by ring[{i}] * g, and its response adjusted to match"
        keys.expect_verdict(("ring_verify", changed, CONTEXT, adjusted), False, what)
        if i > 0:
            rotated = RingSignature(c, (*s[i:], *s[:i]))
            what = f"a signature that Mallory rotated, along with its ring, to start at ring[{i}]"
            keys.expect_verdict(("ring_verify", ring[i:] + ring[:i], CONTEXT, rotated), False, what)


def expect_only_members_signatures(program: Program) -> None:
    """Try every signature in a tiny group. One that verifies must be one that a member can produce."""
    keys = Keys(program, TINY_GROUP, 3)
    genuine = {
        (signature.challenge, *signature.responses)
        for index, key in enumerate(keys.private)
        for signature, _ in program.call("probe_all_signatures", keys.group, key, index, keys.public, CONTEXT)
    }
    others = [RingSignature(v[0], v[1:]) for v in product(range(keys.group.q), repeat=4) if v not in genuine]
    results = keys.calls(*(("ring_verify", keys.public, CONTEXT, other) for other in others))
    for other, (result, _) in zip(others, results, strict=True):
        expect(
            result is False,
            f"in a group of order {keys.group.q}, ring_verify returned {brief(result)} for {other}, "
            "which ring_sign never produces for any member",
            look_at="which signatures ring_verify accepts, and the range of ring_sign's draws",
            rule=Requirement("ring_verify accepts only signatures that a member can produce", source=AOS),
        )


@checks("19.8", "all members' signatures are identically distributed", points=3, source=AOS)
def ring_hides_signer(program: Program) -> None:
    expect_anonymity(program, TINY_GROUP, 3)
    expect_anonymity(program, TOY_GROUP, 2)
    keys = Keys(program, count=3)
    results = keys.calls(*[("ring_sign", keys.private[1], 1, keys.public, CONTEXT)] * 3)
    responses = [response for signature, _ in results for response in signature.responses]
    expect(
        len(set(responses)) == len(responses),
        "a response occurs twice in three signatures",
        look_at="ring_sign",
        rule=RANDOM_RESPONSES,
    )
    expect(
        min(responses) > keys.group.q >> 64,
        "some responses are small, so the signer's stands out",
        look_at="ring_sign",
        rule=RANDOM_RESPONSES,
    )


def expect_anonymity(program: Program, group: Group, count: int) -> None:
    """Enumerate every member's signatures, and compare their distributions."""
    keys = Keys(program, group, count)
    keys.sign(0)
    first, *others = (
        distribution(program.call("probe_all_signatures", group, key, index, keys.public, CONTEXT))
        for index, key in enumerate(keys.private)
    )
    for index, other in enumerate(others, 1):
        for seen in sorted(first.keys() | other.keys(), key=repr) if first != other else ():
            expect(
                first.get(seen) == other.get(seen),
                f"in a group of order {group.q}, ring[0] produces {seen} with probability "
                f"{first.get(seen, 0)}, but ring[{index}] with probability {other.get(seen, 0)}",
                look_at="ring_sign",
            )


@checks("19.8", "an outsider cannot sign, or adapt a signature", points=3, source=AOS)
def ring_rejects_forgeries(program: Program) -> None:
    keys = Keys(program, count=5)
    ring, q = keys.public, keys.group.q
    signature = keys.sign(2)
    c, s = signature.challenge, signature.responses
    outsider = Keys(program, count=1).public
    cases = [
        (ring, "another text", signature, "another message"),
        (ring, CONTEXT, RingSignature((c + 1) % q, s), "the challenge c + 1"),
        (ring, CONTEXT, RingSignature(c + q, s), "the challenge c + q"),
        (ring, CONTEXT, RingSignature(c, ()), "no responses"),
        (ring, CONTEXT, RingSignature(c, s[:-1]), "one response too few"),
        (ring, CONTEXT, RingSignature(c, (*s, 1)), "one response too many"),
        ((), CONTEXT, RingSignature(c, ()), "an empty ring"),
        (ring + outsider, CONTEXT, signature, "a sixth key appended to the ring"),
        (ring[:2] + outsider + ring[3:], CONTEXT, signature, "a ring that does not contain the signer"),
    ]
    for i in range(len(ring)):
        for value, name in (((s[i] + 1) % q, "+ 1"), (s[i] + q, "+ q"), (s[i] - q, "- q")):
            changed = RingSignature(c, (*s[:i], value, *s[i + 1 :]))
            cases.append((ring, CONTEXT, changed, f"responses[{i}] {name}"))
    for *arguments, what in cases:
        keys.expect_verdict(("ring_verify", *arguments), False, f"a signature with {what}")
    # With a constant hash, the ring always closes, so only the range check can reject these.
    for response, what in ((q, "the response q"), (-1, "the response -1")):
        at_bound = RingSignature(2, (response, *s[1:]))
        keys.expect_verdict(("ring_verify", ring, CONTEXT, at_bound), False, what, oracle=2)
    for first, last in ((2, 0), (0, 2), (2, 3), (3, 2)):
        what = f"a ring that starts with the challenge {first} and ends with {last}"
        keys.expect_verdict(("ring_verify", ring, CONTEXT, RingSignature(first, s)), False, what, oracle=last)
    inputs = product((4, 9, 49), SIMILAR_TEXTS, (RingSignature(0, (1,)), RingSignature(0, (3,))))
    expect_distinct_challenges(program, [("ring_verify", (y,), text, one) for y, text, one in inputs])
    expect_bound_to_ring(keys, signature)
    expect_only_members_signatures(program)
