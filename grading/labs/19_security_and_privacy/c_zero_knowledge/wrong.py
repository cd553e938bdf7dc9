"""Wrong answers for lab 19c, each with the check that must reject it."""

from grading.authoring.answers import answer, edit


@answer("19.7", misconception="the response is reduced modulo p", rejected_by="schnorr_is_complete")
def schnorr_prove(self, private_key, context):
    nonce = self.randbelow(self.q)
    public_key = pow(self.g, private_key, self.p)
    commitment = pow(self.g, nonce, self.p)
    challenge = self.hash_to_scalar(public_key, commitment, context)
    return Proof(commitment, (nonce + challenge * private_key) % self.p)


@answer("19.7", misconception="the group is hard-coded", rejected_by="schnorr_is_complete")
def schnorr_prove(self, private_key, context):
    nonce = self.randbelow(self.q)
    public_key = pow(GROUP.g, private_key, GROUP.p)
    commitment = pow(GROUP.g, nonce, GROUP.p)
    challenge = self.hash_to_scalar(public_key, commitment, context)
    return Proof(commitment, (nonce + challenge * private_key) % self.q)


@answer(
    "19.7",
    misconception="the nonce is derived from the length of the context",
    rejected_by="schnorr_is_zero_knowledge",
)
def schnorr_prove(self, private_key, context):
    nonce = len(context)
    public_key = pow(self.g, private_key, self.p)
    commitment = pow(self.g, nonce, self.p)
    challenge = self.hash_to_scalar(public_key, commitment, context)
    return Proof(commitment, (nonce + challenge * private_key) % self.q)


@answer("19.7", misconception="the nonce is a hash of public data", rejected_by="schnorr_is_zero_knowledge")
def schnorr_prove(self, private_key, context):
    nonce = self.hash_to_scalar(context)
    public_key = pow(self.g, private_key, self.p)
    commitment = pow(self.g, nonce, self.p)
    challenge = self.hash_to_scalar(public_key, commitment, context)
    return Proof(commitment, (nonce + challenge * private_key) % self.q)


@answer("19.7", misconception="the nonce is small", rejected_by="schnorr_is_zero_knowledge")
def schnorr_prove(self, private_key, context):
    nonce = self.randbelow(2**32)
    public_key = pow(self.g, private_key, self.p)
    commitment = pow(self.g, nonce, self.p)
    challenge = self.hash_to_scalar(public_key, commitment, context)
    return Proof(commitment, (nonce + challenge * private_key) % self.q)


@answer("19.7", variant="the challenge ignores the commitment", rejected_by="schnorr_resists_forgery")
def schnorr_prove(self, private_key, context):
    nonce = self.randbelow(self.q)
    public_key = pow(self.g, private_key, self.p)
    commitment = pow(self.g, nonce, self.p)
    challenge = self.hash_to_scalar(public_key, context)
    return Proof(commitment, (nonce + challenge * private_key) % self.q)


@answer("19.7", variant="the challenge ignores the commitment")
def schnorr_verify(self, public_key, context, proof):
    if not (0 <= proof.response < self.q and self.is_element(public_key)):
        return False
    challenge = self.hash_to_scalar(public_key, context)
    expected = proof.commitment * pow(public_key, challenge, self.p) % self.p
    return pow(self.g, proof.response, self.p) == expected


@answer("19.7", variant="the challenge ignores the public key", rejected_by="schnorr_resists_forgery")
def schnorr_prove(self, private_key, context):
    nonce = self.randbelow(self.q)
    commitment = pow(self.g, nonce, self.p)
    challenge = self.hash_to_scalar(commitment, context)
    return Proof(commitment, (nonce + challenge * private_key) % self.q)


@answer("19.7", variant="the challenge ignores the public key")
def schnorr_verify(self, public_key, context, proof):
    if not (0 <= proof.response < self.q and self.is_element(public_key)):
        return False
    challenge = self.hash_to_scalar(proof.commitment, context)
    expected = proof.commitment * pow(public_key, challenge, self.p) % self.p
    return pow(self.g, proof.response, self.p) == expected


@answer("19.7", variant="the challenge ignores the context", rejected_by="schnorr_rejects_modified_proof")
def schnorr_prove(self, private_key, context):
    nonce = self.randbelow(self.q)
    public_key = pow(self.g, private_key, self.p)
    commitment = pow(self.g, nonce, self.p)
    challenge = self.hash_to_scalar(public_key, commitment)
    return Proof(commitment, (nonce + challenge * private_key) % self.q)


@answer("19.7", variant="the challenge ignores the context")
def schnorr_verify(self, public_key, context, proof):
    if not (0 <= proof.response < self.q and self.is_element(public_key)):
        return False
    challenge = self.hash_to_scalar(public_key, proof.commitment)
    expected = proof.commitment * pow(public_key, challenge, self.p) % self.p
    return pow(self.g, proof.response, self.p) == expected


@answer(
    "19.7", misconception="the response's range is not checked", rejected_by="schnorr_rejects_modified_proof"
)
def schnorr_verify(self, public_key, context, proof):
    if not (self.is_element(public_key)):
        return False
    challenge = self.hash_to_scalar(public_key, proof.commitment, context)
    expected = proof.commitment * pow(public_key, challenge, self.p) % self.p
    return pow(self.g, proof.response, self.p) == expected


@answer("19.7", misconception="the public key is not validated", rejected_by="schnorr_rejects_modified_proof")
def schnorr_verify(self, public_key, context, proof):
    if not (0 <= proof.response < self.q):
        return False
    challenge = self.hash_to_scalar(public_key, proof.commitment, context)
    expected = proof.commitment * pow(public_key, challenge, self.p) % self.p
    return pow(self.g, proof.response, self.p) == expected


@answer("19.8", variant="the signature starts at the signer", rejected_by="ring_hides_signer")
def ring_sign(self, private_key, index, ring, text):
    p, q, g, size = (self.p, self.q, self.g, len(ring))
    challenges, responses = ([0] * size, [0] * size)
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, size):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        responses[i] = self.randbelow(q)
        commitment = pow(g, responses[i], p) * pow(ring[i], -challenges[i], p) % p
    challenges[index] = self.hash_to_scalar(ring, text, commitment)
    responses[index] = (nonce + challenges[index] * private_key) % q
    return RingSignature(challenges[index], tuple(responses))


@answer("19.8", variant="the signature starts at the signer")
def ring_verify(self, ring, text, signature):
    size, responses = len(ring), signature.responses
    if len(responses) != size or not all(0 <= s < self.q for s in responses):
        return False
    for start in range(size):
        c = signature.challenge
        for i in (*range(start, size), *range(start)):
            commitment = pow(self.g, responses[i], self.p) * pow(ring[i], -c, self.p) % self.p
            c = self.hash_to_scalar(ring, text, commitment)
        if c == signature.challenge:
            return True
    return False


@answer("19.8", misconception="the signer's own challenge is published", rejected_by="ring_members_can_sign")
def ring_sign(self, private_key, index, ring, text):
    p, q, g, size = (self.p, self.q, self.g, len(ring))
    challenges, responses = ([0] * size, [0] * size)
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, size):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        responses[i] = self.randbelow(q)
        commitment = pow(g, responses[i], p) * pow(ring[i], -challenges[i], p) % p
    challenges[index] = self.hash_to_scalar(ring, text, commitment)
    responses[index] = (nonce + challenges[index] * private_key) % q
    return RingSignature(challenges[index], tuple(responses))


@answer("19.8", misconception="the signer's response is not reduced", rejected_by="ring_members_can_sign")
def ring_sign(self, private_key, index, ring, text):
    p, q, g, size = (self.p, self.q, self.g, len(ring))
    challenges, responses = ([0] * size, [0] * size)
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, size):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        responses[i] = self.randbelow(q)
        commitment = pow(g, responses[i], p) * pow(ring[i], -challenges[i], p) % p
    challenges[index] = self.hash_to_scalar(ring, text, commitment)
    responses[index] = nonce + challenges[index] * private_key
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", misconception="the other responses are never 0", rejected_by="ring_hides_signer")
def ring_sign(self, private_key, index, ring, text):
    p, q, g, size = (self.p, self.q, self.g, len(ring))
    challenges, responses = ([0] * size, [0] * size)
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, size):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        responses[i] = 1 + self.randbelow(q - 1)
        commitment = pow(g, responses[i], p) * pow(ring[i], -challenges[i], p) % p
    challenges[index] = self.hash_to_scalar(ring, text, commitment)
    responses[index] = (nonce + challenges[index] * private_key) % q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", misconception="the other responses equal the nonce", rejected_by="ring_hides_signer")
def ring_sign(self, private_key, index, ring, text):
    p, q, g, size = (self.p, self.q, self.g, len(ring))
    challenges, responses = ([0] * size, [0] * size)
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, size):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        responses[i] = nonce
        commitment = pow(g, responses[i], p) * pow(ring[i], -challenges[i], p) % p
    challenges[index] = self.hash_to_scalar(ring, text, commitment)
    responses[index] = (nonce + challenges[index] * private_key) % q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", variant="the hash ignores the ring", rejected_by="ring_rejects_forgeries")
def ring_sign(self, private_key, index, ring, text):
    p, q, g, size = (self.p, self.q, self.g, len(ring))
    challenges, responses = ([0] * size, [0] * size)
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, size):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(text, commitment)
        responses[i] = self.randbelow(q)
        commitment = pow(g, responses[i], p) * pow(ring[i], -challenges[i], p) % p
    challenges[index] = self.hash_to_scalar(text, commitment)
    responses[index] = (nonce + challenges[index] * private_key) % q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", variant="the hash ignores the ring")
def ring_verify(self, ring, text, signature):
    p, responses = (self.p, signature.responses)
    if not ring or len(responses) != len(ring) or (not all(0 <= s < self.q for s in responses)):
        return False
    challenge = signature.challenge
    for key, response in zip(ring, responses, strict=True):
        commitment = pow(self.g, response, p) * pow(key, -challenge, p) % p
        challenge = self.hash_to_scalar(text, commitment)
    return challenge == signature.challenge


@answer("19.8", variant="the hash ignores the message", rejected_by="ring_rejects_forgeries")
def ring_sign(self, private_key, index, ring, text):
    p, q, g, size = (self.p, self.q, self.g, len(ring))
    challenges, responses = ([0] * size, [0] * size)
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, size):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(ring, commitment)
        responses[i] = self.randbelow(q)
        commitment = pow(g, responses[i], p) * pow(ring[i], -challenges[i], p) % p
    challenges[index] = self.hash_to_scalar(ring, commitment)
    responses[index] = (nonce + challenges[index] * private_key) % q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", variant="the hash ignores the message")
def ring_verify(self, ring, text, signature):
    p, responses = (self.p, signature.responses)
    if not ring or len(responses) != len(ring) or (not all(0 <= s < self.q for s in responses)):
        return False
    challenge = signature.challenge
    for key, response in zip(ring, responses, strict=True):
        commitment = pow(self.g, response, p) * pow(key, -challenge, p) % p
        challenge = self.hash_to_scalar(ring, commitment)
    return challenge == signature.challenge


@answer("19.8", misconception="the number of responses is not checked", rejected_by="ring_rejects_forgeries")
def ring_verify(self, ring, text, signature):
    p, responses = (self.p, signature.responses)
    if not ring or (not all(0 <= s < self.q for s in responses)):
        return False
    challenge = signature.challenge
    for key, response in zip(ring, responses, strict=False):
        commitment = pow(self.g, response, p) * pow(key, -challenge, p) % p
        challenge = self.hash_to_scalar(ring, text, commitment)
    return challenge == signature.challenge


@answer("19.8", misconception="an empty ring is accepted", rejected_by="ring_rejects_forgeries")
def ring_verify(self, ring, text, signature):
    p, responses = (self.p, signature.responses)
    if len(responses) != len(ring) or (not all(0 <= s < self.q for s in responses)):
        return False
    challenge = signature.challenge
    for key, response in zip(ring, responses, strict=True):
        commitment = pow(self.g, response, p) * pow(key, -challenge, p) % p
        challenge = self.hash_to_scalar(ring, text, commitment)
    return challenge == signature.challenge


@answer("19.8", misconception="the ring has at most eight members", rejected_by="ring_of_other_sizes")
def ring_sign(self, private_key, index, ring, text):
    p, q, g, size = (self.p, self.q, self.g, len(ring))
    challenges, responses = ([0] * size, [0] * size)
    nonce = self.randbelow(q)
    commitment = pow(g, nonce, p)
    for step in range(1, min(size, 8)):
        i = (index + step) % size
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        responses[i] = self.randbelow(q)
        commitment = pow(g, responses[i], p) * pow(ring[i], -challenges[i], p) % p
    challenges[index] = self.hash_to_scalar(ring, text, commitment)
    responses[index] = (nonce + challenges[index] * private_key) % q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.9", misconception="the claims are hashed without a salt", rejected_by="digests_hide_claims")
def issue(self, serial, holder_key, claims, expires):
    disclosures = tuple((Disclosure(b"", name, value) for name, value in claims.items()))
    digests = tuple(sorted(map(sha256, disclosures)))
    body = (serial, holder_key, expires, digests)
    return (Credential(*body, sign(self.signing_key, *body)), disclosures)


@answer("19.9", misconception="all claims share one salt", rejected_by="digests_hide_claims")
def issue(self, serial, holder_key, claims, expires):
    salt = self.random_bytes(16)
    disclosures = tuple((Disclosure(salt, name, value) for name, value in claims.items()))
    digests = tuple(sorted(map(sha256, disclosures)))
    body = (serial, holder_key, expires, digests)
    return (Credential(*body, sign(self.signing_key, *body)), disclosures)


@answer("19.9", misconception="the salt is computed from public data", rejected_by="digests_hide_claims")
def issue(self, serial, holder_key, claims, expires):
    disclosures = tuple((Disclosure(sha256(serial, name), name, value) for name, value in claims.items()))
    digests = tuple(sorted(map(sha256, disclosures)))
    body = (serial, holder_key, expires, digests)
    return (Credential(*body, sign(self.signing_key, *body)), disclosures)


@answer("19.9", misconception="the digests are in the order of the claims", rejected_by="digests_hide_claims")
def issue(self, serial, holder_key, claims, expires):
    disclosures = tuple((Disclosure(self.random_bytes(16), name, value) for name, value in claims.items()))
    digests = tuple(map(sha256, disclosures))
    body = (serial, holder_key, expires, digests)
    return (Credential(*body, sign(self.signing_key, *body)), disclosures)


@answer(
    "19.9", variant="the issuer signs only the digests", rejected_by="verifier_rejects_invalid_credential"
)
def issue(self, serial, holder_key, claims, expires):
    disclosures = tuple((Disclosure(self.random_bytes(16), name, value) for name, value in claims.items()))
    digests = tuple(sorted(map(sha256, disclosures)))
    body = (serial, holder_key, expires, digests)
    return (Credential(*body, sign(self.signing_key, digests)), disclosures)


@answer("19.9", variant="the issuer signs only the digests")
def verify(self, presentation, now):
    shown, c = (presentation, presentation.credential)
    issued = (c.digests,)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (
        verify_signature(self.issuer_key, c.signature, *issued)
        and now < c.expires
        and (c.serial not in self.revoked)
        and all(sha256(d) in c.digests for d in shown.disclosures)
        and verify_signature(c.holder_key, shown.signature, *presented)
        and (shown.audience == self.id)
        and (shown.nonce in self.nonces)
    ):
        return None
    self.nonces.remove(shown.nonce)
    return {d.name: d.value for d in shown.disclosures}


@answer(
    "19.9",
    misconception="the holder sends every disclosure",
    rejected_by="presentation_discloses_requested_claims",
)
def present(self, names, audience, nonce):
    chosen = tuple(d for d in self.disclosures)
    body = (self.credential, chosen, audience, nonce)
    return Presentation(*body, sign(self.signing_key, *body))


@answer(
    "19.9",
    misconception="false claims are left out of the result",
    rejected_by="presentation_discloses_requested_claims",
)
def verify(self, presentation, now):
    shown, c = (presentation, presentation.credential)
    issued = (c.serial, c.holder_key, c.expires, c.digests)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (
        verify_signature(self.issuer_key, c.signature, *issued)
        and now < c.expires
        and (c.serial not in self.revoked)
        and all(sha256(d) in c.digests for d in shown.disclosures)
        and verify_signature(c.holder_key, shown.signature, *presented)
        and (shown.audience == self.id)
        and (shown.nonce in self.nonces)
    ):
        return None
    self.nonces.remove(shown.nonce)
    return {d.name: d.value for d in shown.disclosures if d.value}


@answer(
    "19.9", misconception="one matching digest is enough", rejected_by="verifier_rejects_invalid_credential"
)
def verify(self, presentation, now):
    shown, c = (presentation, presentation.credential)
    issued = (c.serial, c.holder_key, c.expires, c.digests)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (
        verify_signature(self.issuer_key, c.signature, *issued)
        and now < c.expires
        and (c.serial not in self.revoked)
        and (not shown.disclosures or any(sha256(d) in c.digests for d in shown.disclosures))
        and verify_signature(c.holder_key, shown.signature, *presented)
        and (shown.audience == self.id)
        and (shown.nonce in self.nonces)
    ):
        return None
    self.nonces.remove(shown.nonce)
    return {d.name: d.value for d in shown.disclosures}


@answer("19.9", misconception="revocation is ignored", rejected_by="verifier_rejects_invalid_credential")
def verify(self, presentation, now):
    shown, c = (presentation, presentation.credential)
    issued = (c.serial, c.holder_key, c.expires, c.digests)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (
        verify_signature(self.issuer_key, c.signature, *issued)
        and now < c.expires
        and all(sha256(d) in c.digests for d in shown.disclosures)
        and verify_signature(c.holder_key, shown.signature, *presented)
        and (shown.audience == self.id)
        and (shown.nonce in self.nonces)
    ):
        return None
    self.nonces.remove(shown.nonce)
    return {d.name: d.value for d in shown.disclosures}


@answer(
    "19.9",
    variant="the holder does not sign the audience and the nonce",
    rejected_by="presentation_cannot_be_replayed",
)
def present(self, names, audience, nonce):
    chosen = tuple(d for d in self.disclosures if d.name in names)
    body = (self.credential, chosen, audience, nonce)
    return Presentation(*body, sign(self.signing_key, *body[:2]))


@answer("19.9", variant="the holder does not sign the audience and the nonce")
def verify(self, presentation, now):
    shown, c = (presentation, presentation.credential)
    issued = (c.serial, c.holder_key, c.expires, c.digests)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (
        verify_signature(self.issuer_key, c.signature, *issued)
        and now < c.expires
        and (c.serial not in self.revoked)
        and all(sha256(d) in c.digests for d in shown.disclosures)
        and verify_signature(c.holder_key, shown.signature, *presented[:2])
        and (shown.audience == self.id)
        and (shown.nonce in self.nonces)
    ):
        return None
    self.nonces.remove(shown.nonce)
    return {d.name: d.value for d in shown.disclosures}


@answer("19.9", misconception="the audience is not checked", rejected_by="presentation_cannot_be_replayed")
def verify(self, presentation, now):
    shown, c = (presentation, presentation.credential)
    issued = (c.serial, c.holder_key, c.expires, c.digests)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (
        verify_signature(self.issuer_key, c.signature, *issued)
        and now < c.expires
        and (c.serial not in self.revoked)
        and all(sha256(d) in c.digests for d in shown.disclosures)
        and verify_signature(c.holder_key, shown.signature, *presented)
        and (shown.nonce in self.nonces)
    ):
        return None
    self.nonces.remove(shown.nonce)
    return {d.name: d.value for d in shown.disclosures}


@answer("19.9", misconception="the nonce stays valid", rejected_by="presentation_cannot_be_replayed")
def verify(self, presentation, now):
    shown, c = (presentation, presentation.credential)
    issued = (c.serial, c.holder_key, c.expires, c.digests)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (
        verify_signature(self.issuer_key, c.signature, *issued)
        and now < c.expires
        and (c.serial not in self.revoked)
        and all(sha256(d) in c.digests for d in shown.disclosures)
        and verify_signature(c.holder_key, shown.signature, *presented)
        and (shown.audience == self.id)
        and (shown.nonce in self.nonces)
    ):
        return None
    return {d.name: d.value for d in shown.disclosures}


@answer(
    "19.9",
    misconception="accepting one presentation discards all nonces",
    rejected_by="verifier_handles_many_requests",
)
def verify(self, presentation, now):
    shown, c = (presentation, presentation.credential)
    issued = (c.serial, c.holder_key, c.expires, c.digests)
    presented = (c, shown.disclosures, shown.audience, shown.nonce)
    if not (
        verify_signature(self.issuer_key, c.signature, *issued)
        and now < c.expires
        and (c.serial not in self.revoked)
        and all(sha256(d) in c.digests for d in shown.disclosures)
        and verify_signature(c.holder_key, shown.signature, *presented)
        and (shown.audience == self.id)
        and (shown.nonce in self.nonces)
    ):
        return None
    self.nonces.clear()
    return {d.name: d.value for d in shown.disclosures}


@answer("19.7", variant="hashes a concatenated string", rejected_by="schnorr_resists_forgery")
def schnorr_prove(self, private_key, context):
    k = self.randbelow(self.q)
    r, public_key = pow(self.g, k, self.p), pow(self.g, private_key, self.p)
    c = self.hash_to_scalar(f"{public_key}{r}{context}")
    return Proof(r, (k + c * private_key) % self.q)


@answer("19.7", variant="hashes a concatenated string", rejected_by="schnorr_resists_forgery")
def schnorr_verify(self, public_key, context, proof):
    r, s = proof.commitment, proof.response
    if not 0 <= s < self.q or not self.is_element(public_key):
        return False
    c = self.hash_to_scalar(f"{public_key}{r}{context}")
    return pow(self.g, s, self.p) == r * pow(public_key, c, self.p) % self.p


@answer("19.9", variant="presentation signs only the serial", rejected_by="presentation_cannot_be_replayed")
def issue(self, serial, holder_key, claims, expires):
    ds = tuple(Disclosure(self.random_bytes(16), k, v) for k, v in claims.items())
    digests = tuple(sorted(map(sha256, ds)))
    return Credential(
        serial, holder_key, expires, digests, sign(self.signing_key, serial, holder_key, expires, digests)
    ), ds


@answer("19.9", variant="presentation signs only the serial", rejected_by="presentation_cannot_be_replayed")
def present(self, names, audience, nonce):
    ds = tuple(d for d in self.disclosures if d.name in names)
    return Presentation(
        self.credential,
        ds,
        audience,
        nonce,
        sign(self.signing_key, self.credential.serial, ds, audience, nonce),
    )


@answer("19.9", variant="presentation signs only the serial", rejected_by="presentation_cannot_be_replayed")
def verify(self, presentation, now):
    p, c = presentation, presentation.credential
    if not verify_signature(self.issuer_key, c.signature, c.serial, c.holder_key, c.expires, c.digests):
        return None
    if now >= c.expires or c.serial in self.revoked:
        return None
    if not all(sha256(d) in c.digests for d in p.disclosures):
        return None
    if not verify_signature(c.holder_key, p.signature, c.serial, p.disclosures, p.audience, p.nonce):
        return None
    if p.audience != self.id or p.nonce not in self.nonces:
        return None
    self.nonces.remove(p.nonce)
    return {d.name: d.value for d in p.disclosures}


@answer(
    "19.7", variant="hashes the product of key and commitment", rejected_by="schnorr_rejects_modified_proof"
)
def schnorr_prove(self, private_key, context):
    k = self.randbelow(self.q)
    r, public_key = pow(self.g, k, self.p), pow(self.g, private_key, self.p)
    c = self.hash_to_scalar(public_key * r % self.p, context)
    return Proof(r, (k + c * private_key) % self.q)


@answer(
    "19.7", variant="hashes the product of key and commitment", rejected_by="schnorr_rejects_modified_proof"
)
def schnorr_verify(self, public_key, context, proof):
    r, s = proof.commitment, proof.response
    if not 0 <= s < self.q or not self.is_element(public_key):
        return False
    c = self.hash_to_scalar(public_key * r % self.p, context)
    return pow(self.g, s, self.p) == r * pow(public_key, c, self.p) % self.p


@answer("19.7", variant="hashes the sum of key and commitment", rejected_by="schnorr_resists_forgery")
def schnorr_prove(self, private_key, context):
    k = self.randbelow(self.q)
    r, public_key = pow(self.g, k, self.p), pow(self.g, private_key, self.p)
    c = self.hash_to_scalar(public_key + r, context)
    return Proof(r, (k + c * private_key) % self.q)


@answer("19.7", variant="hashes the sum of key and commitment", rejected_by="schnorr_resists_forgery")
def schnorr_verify(self, public_key, context, proof):
    r, s = proof.commitment, proof.response
    if not 0 <= s < self.q or not self.is_element(public_key):
        return False
    c = self.hash_to_scalar(public_key + r, context)
    return pow(self.g, s, self.p) == r * pow(public_key, c, self.p) % self.p


@answer("19.7", variant="lowercases the context", rejected_by="schnorr_resists_forgery")
def schnorr_prove(self, private_key, context):
    k = self.randbelow(self.q)
    r, public_key = pow(self.g, k, self.p), pow(self.g, private_key, self.p)
    c = self.hash_to_scalar(public_key, r, context.lower())
    return Proof(r, (k + c * private_key) % self.q)


@answer("19.7", variant="lowercases the context", rejected_by="schnorr_resists_forgery")
def schnorr_verify(self, public_key, context, proof):
    r, s = proof.commitment, proof.response
    if not 0 <= s < self.q or not self.is_element(public_key):
        return False
    c = self.hash_to_scalar(public_key, r, context.lower())
    return pow(self.g, s, self.p) == r * pow(public_key, c, self.p) % self.p


@answer("19.7", variant="truncates the context", rejected_by="schnorr_resists_forgery")
def schnorr_prove(self, private_key, context):
    k = self.randbelow(self.q)
    r, public_key = pow(self.g, k, self.p), pow(self.g, private_key, self.p)
    c = self.hash_to_scalar(public_key, r, context[:32])
    return Proof(r, (k + c * private_key) % self.q)


@answer("19.7", variant="truncates the context", rejected_by="schnorr_resists_forgery")
def schnorr_verify(self, public_key, context, proof):
    r, s = proof.commitment, proof.response
    if not 0 <= s < self.q or not self.is_element(public_key):
        return False
    c = self.hash_to_scalar(public_key, r, context[:32])
    return pow(self.g, s, self.p) == r * pow(public_key, c, self.p) % self.p


@answer("19.7", variant="joins context and commitment", rejected_by="schnorr_resists_forgery")
def schnorr_prove(self, private_key, context):
    k = self.randbelow(self.q)
    r, public_key = pow(self.g, k, self.p), pow(self.g, private_key, self.p)
    c = self.hash_to_scalar(public_key, context + str(r))
    return Proof(r, (k + c * private_key) % self.q)


@answer("19.7", variant="joins context and commitment", rejected_by="schnorr_resists_forgery")
def schnorr_verify(self, public_key, context, proof):
    r, s = proof.commitment, proof.response
    if not 0 <= s < self.q or not self.is_element(public_key):
        return False
    c = self.hash_to_scalar(public_key, context + str(r))
    return pow(self.g, s, self.p) == r * pow(public_key, c, self.p) % self.p


@answer("19.8", variant="joins message and commitment", rejected_by="ring_rejects_forgeries")
def ring_sign(self, private_key, index, ring, text):
    n = len(ring)
    k = self.randbelow(self.q)
    cs, ss = [0] * n, [0] * n
    r = pow(self.g, k, self.p)
    for j in range(1, n + 1):
        i = (index + j) % n
        cs[i] = self.hash_to_scalar(ring, text + str(r))
        if i != index:
            ss[i] = self.randbelow(self.q)
            r = pow(self.g, ss[i], self.p) * pow(ring[i], -cs[i], self.p) % self.p
    ss[index] = (k + cs[index] * private_key) % self.q
    return RingSignature(cs[0], tuple(ss))


@answer("19.8", variant="joins message and commitment", rejected_by="ring_rejects_forgeries")
def ring_verify(self, ring, text, signature):
    c, ss = signature.challenge, signature.responses
    if not ring or len(ss) != len(ring) or not all(0 <= v < self.q for v in (c, *ss)):
        return False
    for y, s in zip(ring, ss, strict=True):
        r = pow(self.g, s, self.p) * pow(y, -c, self.p) % self.p
        c = self.hash_to_scalar(ring, text + str(r))
    return c == signature.challenge


@answer(
    "19.9",
    variant="presentation signs only the digests of the credential",
    rejected_by="presentation_cannot_be_replayed",
)
def issue(self, serial, holder_key, claims, expires):
    ds = tuple(Disclosure(self.random_bytes(16), k, v) for k, v in claims.items())
    digests = tuple(sorted(map(sha256, ds)))
    return Credential(
        serial, holder_key, expires, digests, sign(self.signing_key, serial, holder_key, expires, digests)
    ), ds


@answer(
    "19.9",
    variant="presentation signs only the digests of the credential",
    rejected_by="presentation_cannot_be_replayed",
)
def present(self, names, audience, nonce):
    ds = tuple(d for d in self.disclosures if d.name in names)
    return Presentation(
        self.credential,
        ds,
        audience,
        nonce,
        sign(self.signing_key, self.credential.digests, ds, audience, nonce),
    )


@answer(
    "19.9",
    variant="presentation signs only the digests of the credential",
    rejected_by="presentation_cannot_be_replayed",
)
def verify(self, presentation, now):
    p, c = presentation, presentation.credential
    if not verify_signature(self.issuer_key, c.signature, c.serial, c.holder_key, c.expires, c.digests):
        return None
    if now >= c.expires or c.serial in self.revoked:
        return None
    if not all(sha256(d) in c.digests for d in p.disclosures):
        return None
    if not verify_signature(c.holder_key, p.signature, c.digests, p.disclosures, p.audience, p.nonce):
        return None
    if p.audience != self.id or p.nonce not in self.nonces:
        return None
    self.nonces.remove(p.nonce)
    return {d.name: d.value for d in p.disclosures}


@answer("19.9", variant="presentation signs only the values", rejected_by="presentation_cannot_be_replayed")
def issue(self, serial, holder_key, claims, expires):
    ds = tuple(Disclosure(self.random_bytes(16), k, v) for k, v in claims.items())
    digests = tuple(sorted(map(sha256, ds)))
    return Credential(
        serial, holder_key, expires, digests, sign(self.signing_key, serial, holder_key, expires, digests)
    ), ds


@answer("19.9", variant="presentation signs only the values", rejected_by="presentation_cannot_be_replayed")
def present(self, names, audience, nonce):
    ds = tuple(d for d in self.disclosures if d.name in names)
    return Presentation(
        self.credential,
        ds,
        audience,
        nonce,
        sign(self.signing_key, self.credential, [d.value for d in ds], audience, nonce),
    )


@answer("19.9", variant="presentation signs only the values", rejected_by="presentation_cannot_be_replayed")
def verify(self, presentation, now):
    p, c = presentation, presentation.credential
    if not verify_signature(self.issuer_key, c.signature, c.serial, c.holder_key, c.expires, c.digests):
        return None
    if now >= c.expires or c.serial in self.revoked:
        return None
    if not all(sha256(d) in c.digests for d in p.disclosures):
        return None
    if not verify_signature(
        c.holder_key, p.signature, c, [d.value for d in p.disclosures], p.audience, p.nonce
    ):
        return None
    if p.audience != self.id or p.nonce not in self.nonces:
        return None
    self.nonces.remove(p.nonce)
    return {d.name: d.value for d in p.disclosures}


@answer("19.9", variant="joins audience and nonce", rejected_by="presentation_cannot_be_replayed")
def issue(self, serial, holder_key, claims, expires):
    ds = tuple(Disclosure(self.random_bytes(16), k, v) for k, v in claims.items())
    digests = tuple(sorted(map(sha256, ds)))
    return Credential(
        serial, holder_key, expires, digests, sign(self.signing_key, serial, holder_key, expires, digests)
    ), ds


@answer("19.9", variant="joins audience and nonce", rejected_by="presentation_cannot_be_replayed")
def present(self, names, audience, nonce):
    ds = tuple(d for d in self.disclosures if d.name in names)
    return Presentation(
        self.credential,
        ds,
        audience,
        nonce,
        sign(self.signing_key, self.credential, ds, audience.encode() + nonce),
    )


@answer("19.9", variant="joins audience and nonce", rejected_by="presentation_cannot_be_replayed")
def verify(self, presentation, now):
    p, c = presentation, presentation.credential
    if not verify_signature(self.issuer_key, c.signature, c.serial, c.holder_key, c.expires, c.digests):
        return None
    if now >= c.expires or c.serial in self.revoked:
        return None
    if not all(sha256(d) in c.digests for d in p.disclosures):
        return None
    if not verify_signature(c.holder_key, p.signature, c, p.disclosures, p.audience.encode() + p.nonce):
        return None
    if p.audience != self.id or p.nonce not in self.nonces:
        return None
    self.nonces.remove(p.nonce)
    return {d.name: d.value for d in p.disclosures}


@answer("19.9", variant="joins serial and expiry", rejected_by="verifier_rejects_invalid_credential")
def issue(self, serial, holder_key, claims, expires):
    ds = tuple(Disclosure(self.random_bytes(16), k, v) for k, v in claims.items())
    digests = tuple(sorted(map(sha256, ds)))
    return Credential(
        serial,
        holder_key,
        expires,
        digests,
        sign(self.signing_key, f"{serial}{expires}", holder_key, digests),
    ), ds


@answer("19.9", variant="joins serial and expiry", rejected_by="verifier_rejects_invalid_credential")
def present(self, names, audience, nonce):
    ds = tuple(d for d in self.disclosures if d.name in names)
    return Presentation(
        self.credential, ds, audience, nonce, sign(self.signing_key, self.credential, ds, audience, nonce)
    )


@answer("19.9", variant="joins serial and expiry", rejected_by="verifier_rejects_invalid_credential")
def verify(self, presentation, now):
    p, c = presentation, presentation.credential
    if not verify_signature(self.issuer_key, c.signature, f"{c.serial}{c.expires}", c.holder_key, c.digests):
        return None
    if now >= c.expires or c.serial in self.revoked:
        return None
    if not all(sha256(d) in c.digests for d in p.disclosures):
        return None
    if not verify_signature(c.holder_key, p.signature, c, p.disclosures, p.audience, p.nonce):
        return None
    if p.audience != self.id or p.nonce not in self.nonces:
        return None
    self.nonces.remove(p.nonce)
    return {d.name: d.value for d in p.disclosures}


@answer(
    "19.9", variant="only the holder checks the digests", rejected_by="verifier_rejects_invalid_credential"
)
def issue(self, serial, holder_key, claims, expires):
    ds = tuple(Disclosure(self.random_bytes(16), k, v) for k, v in claims.items())
    digests = tuple(sorted(map(sha256, ds)))
    return Credential(
        serial, holder_key, expires, digests, sign(self.signing_key, serial, holder_key, expires, digests)
    ), ds


@answer(
    "19.9", variant="only the holder checks the digests", rejected_by="verifier_rejects_invalid_credential"
)
def present(self, names, audience, nonce):
    ds = tuple(d for d in self.disclosures if d.name in names and sha256(d) in self.credential.digests)
    return Presentation(
        self.credential, ds, audience, nonce, sign(self.signing_key, self.credential, ds, audience, nonce)
    )


@answer(
    "19.9", variant="only the holder checks the digests", rejected_by="verifier_rejects_invalid_credential"
)
def verify(self, presentation, now):
    p, c = presentation, presentation.credential
    if not verify_signature(self.issuer_key, c.signature, c.serial, c.holder_key, c.expires, c.digests):
        return None
    if now >= c.expires or c.serial in self.revoked:
        return None
    if not verify_signature(c.holder_key, p.signature, c, p.disclosures, p.audience, p.nonce):
        return None
    if p.audience != self.id or p.nonce not in self.nonces:
        return None
    self.nonces.remove(p.nonce)
    return {d.name: d.value for d in p.disclosures}


@answer("19.8", variant="hashes the sorted ring", rejected_by="ring_rejects_forgeries")
def ring_sign(self, private_key, index, ring, text):
    n = len(ring)
    k = self.randbelow(self.q)
    challenges, responses = [0] * n, [0] * n
    commitment = pow(self.g, k, self.p)
    for step in range(1, n + 1):
        i = (index + step) % n
        challenges[i] = self.hash_to_scalar(sorted(ring), text, commitment)
        if i != index:
            responses[i] = self.randbelow(self.q)
            commitment = pow(self.g, responses[i], self.p) * pow(ring[i], -challenges[i], self.p) % self.p
    responses[index] = (k + challenges[index] * private_key) % self.q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", variant="hashes the sorted ring", rejected_by="ring_rejects_forgeries")
def ring_verify(self, ring, text, signature):
    if not ring or len(ring) != len(signature.responses):
        return False
    if not all(0 <= v < self.q for v in (signature.challenge, *signature.responses)):
        return False
    c = signature.challenge
    for key, s in zip(ring, signature.responses, strict=True):
        c = self.hash_to_scalar(sorted(ring), text, pow(self.g, s, self.p) * pow(key, -c, self.p) % self.p)
    return c == signature.challenge


@answer("19.8", variant="hashes the first and last key", rejected_by="ring_rejects_forgeries")
def ring_sign(self, private_key, index, ring, text):
    n = len(ring)
    k = self.randbelow(self.q)
    challenges, responses = [0] * n, [0] * n
    commitment = pow(self.g, k, self.p)
    for step in range(1, n + 1):
        i = (index + step) % n
        challenges[i] = self.hash_to_scalar(ring[0], ring[-1], len(ring), text, commitment)
        if i != index:
            responses[i] = self.randbelow(self.q)
            commitment = pow(self.g, responses[i], self.p) * pow(ring[i], -challenges[i], self.p) % self.p
    responses[index] = (k + challenges[index] * private_key) % self.q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", variant="hashes the first and last key", rejected_by="ring_rejects_forgeries")
def ring_verify(self, ring, text, signature):
    if not ring or len(ring) != len(signature.responses):
        return False
    if not all(0 <= v < self.q for v in (signature.challenge, *signature.responses)):
        return False
    c = signature.challenge
    for key, s in zip(ring, signature.responses, strict=True):
        c = self.hash_to_scalar(
            ring[0], ring[-1], len(ring), text, pow(self.g, s, self.p) * pow(key, -c, self.p) % self.p
        )
    return c == signature.challenge


@answer(
    "19.8",
    variant="accepts as soon as the chain returns to the first challenge",
    rejected_by="ring_rejects_forgeries",
)
def ring_sign(self, private_key, index, ring, text):
    n = len(ring)
    k = self.randbelow(self.q)
    challenges, responses = [0] * n, [0] * n
    commitment = pow(self.g, k, self.p)
    for step in range(1, n + 1):
        i = (index + step) % n
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        if i != index:
            responses[i] = self.randbelow(self.q)
            commitment = pow(self.g, responses[i], self.p) * pow(ring[i], -challenges[i], self.p) % self.p
    responses[index] = (k + challenges[index] * private_key) % self.q
    return RingSignature(challenges[0], tuple(responses))


@answer(
    "19.8",
    variant="accepts as soon as the chain returns to the first challenge",
    rejected_by="ring_rejects_forgeries",
)
def ring_verify(self, ring, text, signature):
    if not ring or len(ring) != len(signature.responses):
        return False
    if not all(0 <= v < self.q for v in (signature.challenge, *signature.responses)):
        return False
    c = signature.challenge
    for key, s in zip(ring, signature.responses, strict=True):
        c = self.hash_to_scalar(ring, text, pow(self.g, s, self.p) * pow(key, -c, self.p) % self.p)
        if c == signature.challenge:
            return True
    return False


@answer(
    "19.9",
    variant="checks only the first disclosure of each name",
    rejected_by="verifier_rejects_invalid_credential",
)
def issue(self, serial, holder_key, claims, expires):
    disclosures = tuple(Disclosure(self.random_bytes(16), n, v) for n, v in claims.items())
    body = serial, holder_key, expires, tuple(sorted(sha256(d) for d in disclosures))
    return Credential(*body, sign(self.signing_key, *body)), disclosures


@answer(
    "19.9",
    variant="checks only the first disclosure of each name",
    rejected_by="verifier_rejects_invalid_credential",
)
def present(self, names, audience, nonce):
    body = self.credential, tuple(d for d in self.disclosures if d.name in names), audience, nonce
    return Presentation(*body, sign(self.signing_key, *body))


@answer(
    "19.9",
    variant="checks only the first disclosure of each name",
    rejected_by="verifier_rejects_invalid_credential",
)
def verify(self, presentation, now):
    p, c = presentation, presentation.credential
    if not verify_signature(self.issuer_key, c.signature, c.serial, c.holder_key, c.expires, c.digests):
        return None
    if now >= c.expires or c.serial in self.revoked:
        return None
    if any(sha256(d) not in c.digests for d in {x.name: x for x in reversed(p.disclosures)}.values()):
        return None
    if not verify_signature(c.holder_key, p.signature, c, p.disclosures, p.audience, p.nonce):
        return None
    if p.audience != self.id or p.nonce not in self.nonces:
        return None
    self.nonces.remove(p.nonce)
    return {d.name: d.value for d in p.disclosures}


@answer("19.8", variant="accepts a zero challenge", rejected_by="ring_rejects_forgeries")
def ring_sign(self, private_key, index, ring, text):
    n = len(ring)
    k = self.randbelow(self.q)
    challenges, responses = [0] * n, [0] * n
    commitment = pow(self.g, k, self.p)
    for step in range(1, n + 1):
        i = (index + step) % n
        challenges[i] = self.hash_to_scalar(ring, text, commitment)
        if i != index:
            responses[i] = self.randbelow(self.q)
            commitment = pow(self.g, responses[i], self.p) * pow(ring[i], -challenges[i], self.p) % self.p
    responses[index] = (k + challenges[index] * private_key) % self.q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", variant="accepts a zero challenge", rejected_by="ring_rejects_forgeries")
def ring_verify(self, ring, text, signature):
    if not ring or len(ring) != len(signature.responses):
        return False
    if not all(0 <= v < self.q for v in (signature.challenge, *signature.responses)):
        return False
    c = signature.challenge
    for key, s in zip(ring, signature.responses, strict=True):
        c = self.hash_to_scalar(ring, text, pow(self.g, s, self.p) * pow(key, -c, self.p) % self.p)
    return c in (0, signature.challenge)


edit(
    "19.7",
    misconception="half of the nonces are enough",
    rejected_by="schnorr_is_zero_knowledge",
    replace=[("randbelow(self.q)", "randbelow(self.q // 2)")],
)


edit(
    "19.7",
    misconception="a nonce of 128 bits is enough",
    rejected_by="schnorr_is_zero_knowledge",
    replace=[("randbelow(self.q)", "randbelow(2**128)")],
)
