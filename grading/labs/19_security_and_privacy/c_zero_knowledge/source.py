# %% part=zero_knowledge

# %% [markdown]
# # Lab 19c: Zero-knowledge proofs, ring signatures and verifiable credentials
# > The cinema needs to know that you are over 18. Why should it learn your name and your date of birth?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 19a: signatures and replay attacks (but none of its answers); arithmetic modulo a prime |
# | You will be able to | prove knowledge of a key without revealing it; explain soundness with an extractor and zero knowledge with a simulator; sign as an anonymous member of a group; disclose one claim of a credential |
# | Read first | RFC 9901, *Selective Disclosure for JSON Web Tokens*, the introduction |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution
from labkit import hand_in
from given import *
from given_c_zero_knowledge import *

# %% [markdown]
# ## 1. Hashed identity cards
# A school issues digital identity cards to a class of 24 pupils, whose data we generate here.
# To protect their privacy, it stores each date of birth like a password: the card has 16 random bytes (a salt), and the SHA-256 hash of the salt and the date.
# Mallory works at the cinema and sees the cards. She cannot invert SHA-256.

# %% predict
predict("19.7", "How many of the 24 dates of birth can Mallory find?",
        key="public_salt",
        options={"none": "none", "some": "only those that two pupils share",
                 "all": "all"})

# %% run
from datetime import date, timedelta
from random import Random
from labkit import your_code
import demos
import diagrams

rng = Random(19)
dates = [str(date(2007, 1, 1) + timedelta(days)) for days in range(731)]
pupils = {f"pupil {number}": rng.choice(dates) for number in range(1, 25)}
salts = {name: rng.randbytes(16) for name in pupils}
cards = {name: (salt, sha256(salt, pupils[name]))
         for name, salt in salts.items()}

found = sum(demos.attack_card(*cards[name], dates) == pupils[name]
            for name in pupils)
reveal("public_salt", {0: "none", 24: "all"}.get(found, "some"),
       f"She finds {found}.")

# %% [markdown]
# The pupils were born within two years, so she tries all 731 dates. This is a **dictionary attack**.
# A salt that she can read only makes her repeat the search for each card.
# A value that looks random can still reveal a secret, so we need a precise meaning for "reveals nothing".
# We develop one for the simplest secret, a private key, and return to the cards in section 5.

# %% claim
assert found == 24

# %% [markdown]
# ## 2. The Schnorr protocol
# A **zero-knowledge proof** convinces a verifier of a statement, and reveals nothing else.
# Our statement is "I know the private key for this public key".
#
# We compute with the powers of a number *g* modulo a prime *p*.
# They form a group with a prime number *q* of elements, so **group elements are reduced modulo *p*, and exponents modulo *q***.
# A private key is an exponent *x*, and its public key is $y = g^x$.
# In a large group, nobody knows an efficient classical algorithm that computes *x* from *y*; this is the discrete logarithm problem.
#
# The **Schnorr protocol** has three messages:
#
# 1. The prover draws a secret random nonce *k*, and sends the **commitment** $R = g^k$.
# 2. The verifier sends a random **challenge** *c*.
# 3. The prover sends the **response** $s = k + c x \bmod q$.
#
# The verifier accepts if $g^s = R \cdot y^c \pmod p$.
# Here is a run in a toy group with *p* = 23, *q* = 11 and *g* = 4, for *x* = 7 and *y* = 8.
# The nonce is 3, and both sides of the equation come to 2.

# %% run
diagrams.schnorr_protocol(commitment=18, challenge=2, response=6)

# %% claim
assert (pow(4, 7, 23), pow(4, 3, 23), (3 + 2 * 7) % 11) == (8, 18, 6)
assert pow(4, 6, 23) == 18 * 8**2 % 23 == 2

# %% [markdown]
# The protocol has three properties.
#
# - **Completeness:** an honest prover is always accepted, because $g^{k + cx} = g^k (g^x)^c$.
# - **Soundness:** a prover who can answer two challenges for one commitment knows the key, because an **extractor** computes it from the two responses. This form of the property is called *special soundness*.
# - **Zero knowledge:** a **simulator** that does not know the key produces transcripts (*R*, *c*, *s*) with the same distribution as real ones. So a verifier who picks its challenge at random learns nothing that it could not have generated alone. This is called *honest-verifier* zero knowledge.
#
# The simulator's trick is to choose the challenge first and the commitment last.
# A real prover cannot do that, because it must commit before it sees the challenge.

# %% run
show_source(Proof, extract_key, simulate_transcript)

# %% [markdown]
# The **Fiat-Shamir transform** removes the interaction: the prover computes the challenge itself, as a hash.
# The security argument treats the hash as a **random oracle**, a function whose every new output is random.
# Everything that must be fixed before the challenge has to go into that hash.
# We also bind each proof to a `context`, such as "login 17 at n2", so that it cannot be replayed elsewhere.
#
# ### Exercise 19.7: a non-interactive Schnorr proof
# > **Teaching only.** A real implementation also needs constant-time arithmetic, secure randomness and an audit.

# %% exercise=19.7
@exercise("19.7", into=Schnorr)                 # about 5 lines
def schnorr_prove(self, private_key: int, context: str) -> Proof:
    """Prove knowledge of `private_key`, for use in `context` only.

    - Completeness: `schnorr_verify` accepts the proof.
    - Zero knowledge: proofs are distributed like independent transcripts of
      the simulator, even if the key and the context are the same. (You may
      exclude the nonce 0.)
    - Soundness: without a private key, nobody can produce a new valid proof,
      or adapt one that they have seen to another public key or context.

    A Proof is a transcript of the protocol above, with R reduced modulo
    `self.p` and s modulo `self.q`. The generator is `self.g`. The challenge is
    the result of `self.hash_to_scalar(*values)`, which encodes separate
    arguments unambiguously. `self.randbelow(n)` is your source of randomness.
    """
    # STUB: what must be fixed before the challenge is known?
    # BEGIN SOLUTION
    nonce = self.randbelow(self.q)
    public_key = pow(self.g, private_key, self.p)
    commitment = pow(self.g, nonce, self.p)
    challenge = self.hash_to_scalar(public_key, commitment, context)
    return Proof(commitment, (nonce + challenge * private_key) % self.q)
    # END SOLUTION

@exercise("19.7", into=Schnorr)                 # about 6 lines
def schnorr_verify(self, public_key: int, context: str, proof: Proof) -> bool:
    """Return True if the proof is valid for this public key and context.

    Mallory chooses all the arguments, and her numbers may be any integers.

    - Completeness: an honest proof for this public key and context gives True.
      (You may reject the public key 1, whose private key everyone knows.)
    - Soundness: a proof that fails the verifier's equation gives False. So
      does every proof for a number that has no private key.
    - Non-malleability: Mallory cannot turn someone else's proof into a
      different pair of integers that is also accepted.

    `self.is_element(value)` returns whether `value` is a power of g modulo p.
    """
    # STUB: is the verifier's equation enough?
    # BEGIN SOLUTION
    if not (0 <= proof.response < self.q and self.is_element(public_key)):
        return False
    challenge = self.hash_to_scalar(public_key, proof.commitment, context)
    expected = proof.commitment * pow(public_key, challenge, self.p) % self.p
    return pow(self.g, proof.response, self.p) == expected
    # END SOLUTION

# %% check=19.7
check("19.7")

# %% hints=19.7
# - If Mallory could learn the challenge before choosing the commitment, she could run `simulate_transcript`. What if she could learn it before choosing the public key?
# - The challenge must depend on the public key, the commitment and the context. The equation alone also accepts s + q in place of s, and sometimes a public key outside the group.
# - The prover draws a new nonce below q, computes its public key and the commitment, hashes both with the context as separate arguments, and responds. The verifier rejects a response outside 0 to q − 1 and a public key outside the group, computes the same hash, and tests the equation. Use the three-argument `pow` for every power.

# %% [markdown]
# ### Break it
# The next cell makes two mistakes on purpose, in `GROUP`, where *p* has 2,048 bits and *q* has 256.
# First, your prover gets its nonces from a counter, like the records of part a. The counter starts at a secret random number, and never repeats.
# Second, a verifier's hash ignores its inputs, so `forge_proof` can learn the challenge before it commits.

# %% predict
predict("19.7", "What do two proofs with consecutive nonces reveal?",
        key="counter_nonce",
        options={"nothing": "nothing",
                 "link": "only that they are consecutive",
                 "key": "the private key"})

# %% run
private_key = rng.randrange(GROUP.q)
public_key = pow(GROUP.g, private_key, GROUP.p)
with your_code():
    learned = demos.attack_counter(private_key, start=rng.randrange(GROUP.q))
    display(reveal("counter_nonce", learned))
    for name, oracle in (("real", None), ("predictable", 42)):
        verifier = Schnorr(GROUP, rng.randrange, oracle)
        forged = forge_proof(verifier, public_key, "login 3")
        print(f"a {name} hash accepts the forgery:",
              verifier.schnorr_verify(public_key, "login 3", forged))

# %% [markdown]
# The two arguments for the protocol's security have turned into attacks.
# Subtracting 1 from the second response gives a second answer for the first commitment, so anyone can run the extractor, just as with a repeated nonce.
# A Schnorr nonce must be unpredictable as well as unique.
# Likewise, a predictable challenge lets anyone run the simulator.

# %% claim solved
assert learned == "key"
assert (GROUP.p.bit_length(), GROUP.q.bit_length()) == (2048, 256)
assert "real hash accepts the forgery: False" in output
assert "predictable hash accepts the forgery: True" in output

# %% [markdown]
# ## 3. Pedersen commitments
# The same group can hide amounts of money.
# A **Pedersen commitment** to a value *v* is $g^v h^r$, where *r* is a random blinding factor and nobody knows the logarithm of *h*.
# It reveals nothing about *v*, and its creator, who can later *open* it by revealing *v* and *r*, cannot open it to another value.
# Multiplying commitments adds their values.
#
# > **Teaching only.** Like the Schnorr code, `pedersen_commit` is hand-written, unaudited and not constant-time.
#
# In a confidential transaction, the payer chooses blinding factors that have the same sum on both sides.
# Anyone can then check that the inputs equal the outputs, without learning any amount.

# %% run
r1, r2, r3 = (rng.randrange(GROUP.q) for _ in range(3))
inputs = pedersen_commit(70, r1) * pedersen_commit(30, r2) % GROUP.p
for paid, change in ((85, 15), (85, 16), (1000, -900)):
    outputs = pedersen_commit(paid, r3) * pedersen_commit(change, r1 + r2 - r3)
    print(f"(70, 30) -> ({paid}, {change}): {outputs % GROUP.p == inputs}")

# %% [markdown]
# The first transaction balances, and the second does not. The third balances too: question 1 asks what to do about that.

# %% claim
assert [line.split()[-1] for line in output.strip().splitlines()] == ["True", "False", "True"]

# %% [markdown]
# ## 4. Ring signatures
# One of five teachers wants to report a safety problem. The report must provably come from a teacher, without revealing which one.
# A **ring signature** proves knowledge of the private key for *one of* a list of public keys, called the ring.
# The other members need not cooperate, or even know.
#
# The construction of Abe, Ohkubo and Suzuki chains one Schnorr transcript for each key.
# Each member's commitment determines the next member's challenge, and the last member's determines the first one's:
#
# $$R_i = g^{s_i} \cdot y_i^{-c_i} \bmod p \qquad\qquad c_{i+1} = H(\text{ring}, \text{message}, R_i)$$
#
# The signature consists of $c_0$ and all responses $s_i$.
# The verifier computes its way around the ring, and accepts if it arrives at $c_0$ again.
#
# The signer starts at its own position with a real commitment $g^k$, which gives the next member's challenge.
# For each other member, it draws a random response and simulates the transcript.
# That finally yields its own challenge, which it answers with its private key, as in exercise 19.7.

# %% run
show_source(RingSignature)

# %% [markdown]
# ### Exercise 19.8: sign as one of a ring
# > **Teaching only.** A real implementation also needs constant-time arithmetic, secure randomness, validation of the ring's keys and an audit.

# %% exercise=19.8
@exercise("19.8", into=Schnorr)                 # about 13 lines
def ring_sign(self, private_key: int, index: int, ring: tuple[int, ...],
              text: str) -> RingSignature:
    """Sign the message `text` with the private key for `ring[index]`.

    - Follow the equations above, with `self.hash_to_scalar` as H. The order
      of its inputs is up to you, but pass them as separate arguments.
    - A ring has one or more keys.
    - Return the challenge of `ring[0]`, and the responses in the order of
      `ring`. Each is an integer from 0 to q - 1.
    - Signatures must have exactly the same distribution for every signer.
    - Draw each random value anew with `self.randbelow(self.q)`. The check
      enumerates all draws, so make at most `len(ring) + 1` of them.

    `pow(y, -c, self.p)` computes y^(-c) modulo p.
    """
    # STUB: start after the signer, and go around the ring
    # BEGIN SOLUTION
    p, q, g, size = self.p, self.q, self.g, len(ring)
    challenges, responses = [0] * size, [0] * size
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, size):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        responses[i] = self.randbelow(q)
        commitment = (pow(g, responses[i], p)
                      * pow(ring[i], -challenges[i], p) % p)
    challenges[index] = self.hash_to_scalar(ring, text, commitment)
    responses[index] = (nonce + challenges[index] * private_key) % q
    return RingSignature(challenges[0], tuple(responses))
    # END SOLUTION

@exercise("19.8", into=Schnorr)                 # about 9 lines
def ring_verify(self, ring: tuple[int, ...], text: str,
                signature: RingSignature) -> bool:
    """Return True if a member of exactly this ring signed `text`.

    - Return False if the ring is empty, if there is not exactly one response
      for each key, or if a number in the signature is not from 0 to q - 1.
    - The same keys in another order are a different ring.
    - You may assume that the keys in `ring` are in the group.
    """
    # STUB: does the ring close?
    # BEGIN SOLUTION
    p, responses = self.p, signature.responses
    if (not ring or len(responses) != len(ring)
            or not all(0 <= s < self.q for s in responses)):
        return False
    challenge = signature.challenge
    for key, response in zip(ring, responses, strict=True):
        commitment = pow(self.g, response, p) * pow(key, -challenge, p) % p
        challenge = self.hash_to_scalar(ring, text, commitment)
    return challenge == signature.challenge
    # END SOLUTION

# %% check=19.8
check("19.8")

# %% hints=19.8
# - Write `ring_verify` first. Then work through a ring of three on paper, with the signer in the middle: in which order do the challenges become known?
# - Keep lists of challenges and responses, indexed like the ring. Visit the positions `(index + 1) % size`, `(index + 2) % size` and so on, until you are back at the signer. Always publish `challenges[0]`.
# - At each other position `i`, set `challenges[i] = self.hash_to_scalar(ring, text, commitment)`, draw `responses[i]`, and compute the next commitment as the verifier does. Hash once more to get the signer's challenge `c`, whose response is `(nonce + c * private_key) % q`.

# %% [markdown]
# In `TINY_GROUP` (*p* = 11, *q* = 5, *g* = 3), which has only five elements, we can list every signature that each member of a ring of three can produce.

# %% run
keys = (1, 2, 4)
ring = tuple(pow(TINY_GROUP.g, key, TINY_GROUP.p) for key in keys)

def all_signatures(index):
    def sign_once(randbelow):
        signer = Schnorr(TINY_GROUP, randbelow)
        return signer.ring_sign(keys[index], index, ring, "The roof leaks.")
    return {signature for signature, _ in enumerate_outcomes(sign_once)}

with your_code():
    possible = [all_signatures(index) for index in range(3)]
    print("signatures of each member:", *map(len, possible))
    print("common to all three:", len(set.intersection(*possible)))

# %% [markdown]
# With a correct solution, all three members produce the same 125 signatures, and the check has confirmed that the probabilities are equal too.
# No amount of computation can identify the signer.

# %% claim solved
assert [len(signatures) for signatures in possible] == [125] * 3
assert len(set.intersection(*possible)) == 125

# %% [markdown]
# ## 5. Verifiable credentials
# A **verifiable credential** is a set of claims that an **issuer** (the school) has signed.
# Its **holder** (a pupil) presents it to a **verifier** (the cinema), which need not contact the issuer.
# With **selective disclosure**, the holder reveals only some of the claims.
#
# We follow the design of SD-JWT (Selective Disclosure for JSON Web Tokens), which needs only hashes and ordinary signatures:
#
# 1. The issuer combines each claim with a random **salt** into a *disclosure*, and signs only the digests of the disclosures. Unlike in section 1, the salt stays secret until the claim is disclosed, which defeats the dictionary attack.
# 2. The verifier asks for some claims, and sends a fresh nonce.
# 3. The holder sends the credential and the requested disclosures. It signs this *presentation* with the key that the credential names, so a copied credential is useless. This is called **key binding**.
#
# This is not a zero-knowledge proof about the date of birth. The issuer simply includes `over_18` as a claim of its own.

# %% run
show_source(Disclosure, Credential, Presentation)

# %% [markdown]
# ### Exercise 19.9: issue, present and verify
# > **Production pattern.** The design is used in practice, but this implementation is **for teaching only**. For a real system, use a library that implements RFC 9901, and secure randomness.
#
# You get the requirements, and decide what each party signs.
# Use `sign(signing_key, *values)`, `verify_signature(public_key, signature, *values)` and `sha256(*values)`, which accept any plain data.

# %% exercise=19.9
@exercise("19.9", into=Issuer)                  # about 5 lines
def issue(self, serial: int, holder_key: bytes, claims: dict,
          expires: int) -> tuple[Credential, tuple[Disclosure, ...]]:
    """Return a credential, and one disclosure for each name: value claim.

    - Give every disclosure its own salt of at least 16 bytes, from
      `self.random_bytes(n)`.
    - The credential holds `sha256(disclosure)` for each one. Sort the digests,
      so that their order says nothing about the claims.
    - Sign with `self.signing_key`, so that no field can be changed.
    """
    # STUB: salt, hash, sign
    # BEGIN SOLUTION
    disclosures = tuple(Disclosure(self.random_bytes(16), name, value)
                        for name, value in claims.items())
    digests = tuple(sorted(map(sha256, disclosures)))
    body = (serial, holder_key, expires, digests)
    return Credential(*body, sign(self.signing_key, *body)), disclosures
    # END SOLUTION

@exercise("19.9", into=Holder)                  # about 3 lines
def present(self, names: tuple[str, ...], audience: str,
            nonce: bytes) -> Presentation:
    """Present `self.credential` to the verifier `audience`, who sent `nonce`.

    - Include exactly those of `self.disclosures` whose name is in `names`.
    - Sign with `self.signing_key`, so that no field can be changed.
    """
    # STUB: select, then sign
    # BEGIN SOLUTION
    chosen = tuple(d for d in self.disclosures if d.name in names)
    body = (self.credential, chosen, audience, nonce)
    return Presentation(*body, sign(self.signing_key, *body))
    # END SOLUTION

@exercise("19.9", into=Verifier)                # about 14 lines
def verify(self, presentation: Presentation, now: int) -> dict | None:
    """Return the disclosed claims as a dict, which may be empty, or None.

    Return None unless all of the following hold:

    - The owner of the public key `self.issuer_key` signed the credential.
    - `now` is before its day `expires`, and its serial number is not in
      `self.revoked`, which can change between calls.
    - Every disclosure belongs to this credential.
    - The owner of the credential's `holder_key` signed the presentation.
    - The audience is `self.id`, and the nonce is in the set `self.nonces`.

    Accept each nonce only once. Other nonces in the set remain valid. A
    rejected presentation may or may not use up its nonce.
    """
    # STUB: two signatures, the digests, and freshness
    # BEGIN SOLUTION
    shown, c = presentation, presentation.credential
    issued = (c.serial, c.holder_key, c.expires, c.digests)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (verify_signature(self.issuer_key, c.signature, *issued)
            and now < c.expires and c.serial not in self.revoked
            and all(sha256(d) in c.digests for d in shown.disclosures)
            and verify_signature(c.holder_key, shown.signature, *presented)
            and shown.audience == self.id and shown.nonce in self.nonces):
        return None
    self.nonces.remove(shown.nonce)
    return {d.name: d.value for d in shown.disclosures}
    # END SOLUTION

# %% check=19.9
check("19.9")

# %% hints=19.9
# - There are two adversaries. The holder may lie about its claims, and Mallory may reuse a presentation that she has seen. Which signature stops which?
# - Each party signs all the other fields of its message. A disclosure belongs to the credential if its hash is among the signed digests. Remove the nonce from `self.nonces` when you accept.
# - In `present`, build `body = (self.credential, chosen, audience, nonce)` and return `Presentation(*body, sign(self.signing_key, *body))`. In `verify`, rebuild both bodies and test `all(sha256(d) in credential.digests for d in presentation.disclosures)`.

# %% [markdown]
# On day 1,000 (`TODAY`), a pupil proves their age at the cinema and at a shop, disclosing nothing else. Afterwards, the two verifiers compare their records.

# %% predict
predict("19.9", "Can they tell that they served the same person?",
        key="linkable", options={"no": "no", "yes": "yes"})

# %% run
school, wallet_key = Issuer(sha256("school")), sha256("wallet 1")
claims = {"name": "pupil 1", "birth_date": pupils["pupil 1"], "over_18": True}
with your_code():
    issued = school.issue(1, ed25519_public_key(wallet_key), claims, TODAY + 9)
    wallet, records = Holder(wallet_key, *issued), []
    for name in ("cinema", "shop"):
        verifier = Verifier(name, school.public_key)
        shown = wallet.present(("over_18",), name, verifier.new_nonce())
        print(f"the {name} learns", verifier.verify(shown, TODAY),
              "and a replay gives", verifier.verify(shown, TODAY))
        records.append(shown.credential.signature)
        print("  issuer's signature:", records[-1][:12].hex(), "...")
    display(reveal("linkable", "yes" if records[0] == records[1] else "no"))

# %% [markdown]
# Each verifier learns only `over_18`, but both see the same issuer signature, serial number and holder key.
# The scheme lacks **unlinkability**, the property that two presentations cannot be attributed to the same holder.
# One remedy is to issue a batch of single-use credentials.
# Another is BBS signatures: the holder never shows the signature, and instead gives a fresh zero-knowledge proof that it has one.

# %% claim solved
assert output.count("learns {'over_18': True} and a replay gives None") == 2
assert records[0] == records[1]

# %% [markdown]
# ## 6. Summary
# | construction | the verifier learns | what stays hidden |
# |---|---|---|
# | Schnorr proof | The prover knows the private key. | the key |
# | Pedersen commitments | The inputs and the outputs have the same sum. | the amounts |
# | ring signature | One member of the ring signed. | which member |
# | selective disclosure | The issuer vouches for these claims. | the other claims, but not that two presentations belong together |

# %% [markdown]
# ### Questions
# 1. The transaction with outputs of 1000 and −900 balances. What has gone wrong, and what must the payer also prove?
# 2. The five teachers use ring signatures to vote. What goes wrong?
# 3. A simulator can produce Schnorr transcripts without the key. Why does a non-interactive proof still convince anyone?
# 4. A pupil lends their wallet key to a younger friend. Which check fails?
#
# <details><summary>Answers</summary>
#
# 1. The payer has created money: it spends the output of 1000 and abandons the negative one. Each output needs a range proof, a zero-knowledge proof that its value is not negative and too small to wrap around modulo *q*.
# 2. Nobody can tell whether one teacher signed twice. A linkable ring signature adds a tag that is derived from the private key. Two signatures by the same member have the same tag, but the tag does not identify the member.
# 3. The simulator must choose the challenge, which in the non-interactive protocol means programming the hash function. The check of exercise 19.7 can do that, by replacing `hash_to_scalar`. A real adversary cannot.
# 4. None. Key binding proves possession of a key, not who is standing at the door. Wallets make lending harder by keeping the key in secure hardware, or by including a photograph as a claim.
#
# </details>

# %% [markdown]
# ### In production
# - Leaving the statement out of the Fiat-Shamir hash is a recurring bug. It allowed attacks on the Helios voting system (Bernhard, Pereira and Warinschi 2012), and forged proofs in several implementations of Bulletproofs and PlonK (Trail of Bits, "Frozen Heart", 2022).
# - ECDSA signatures have the same weakness to repeated nonces as Schnorr proofs. In 2013, a faulty random number generator on Android exposed the keys of Bitcoin wallets (bitcoin.org, alert of 11 August 2013).
# - Hash inputs must be unambiguous, which our `sha256` ensures by encoding types and boundaries. In Bitcoin, a transaction of exactly 64 bytes can pass for an internal node of the Merkle tree, which allows a forged inclusion proof (CVE-2017-12842).
# - SD-JWT was standardized in November 2025 as RFC 9901, and is a credential format of the EU Digital Identity Wallet. Verifiable Credentials 2.0 became a W3C Recommendation in May 2025.
#
# ### Going further
# - 15 min: the number of digests reveals how many claims a credential has. Hide it by adding decoy digests.
# - 1 h: prove that a Pedersen commitment *C* contains 0 or 1, the kind of proof that the election in part b lacks. Use a ring signature with the generator *h* and the ring (*C*, *C*/*g*).
#
# ### Reading
# - Schnorr, *Efficient Signature Generation by Smart Cards* (1991).
# - Bernhard, Pereira and Warinschi, *How Not to Prove Yourself* (2012), for the pitfalls of the Fiat-Shamir transform.
# - Abe, Ohkubo and Suzuki, *1-out-of-n Signatures from a Variety of Keys* (2002).
# - Fett, Yasuda and Campbell, RFC 9901, *Selective Disclosure for JSON Web Tokens* (2025).
