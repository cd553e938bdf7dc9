"""Correct answers for lab 19c, with other designs than the reference solutions."""

from dataclasses import replace

from grading.authoring.answers import answer


@answer("19.7", variant="nested hashes, and a nonzero nonce")
def schnorr_prove(self, private_key, context):
    k = 1 + self.randbelow(self.q - 1)
    r = pow(self.g, k, self.p)
    statement = self.hash_to_scalar(self.g, pow(self.g, private_key, self.p), context)
    return Proof(r, (k + private_key * self.hash_to_scalar(r, statement)) % self.q)


@answer("19.7", variant="nested hashes, and a nonzero nonce")
def schnorr_verify(self, public_key, context, proof):
    if proof.response < 0 or proof.response >= self.q:
        return False
    if not self.is_element(public_key) or not self.is_element(proof.commitment):
        return False
    c = self.hash_to_scalar(proof.commitment, self.hash_to_scalar(self.g, public_key, context))
    return proof == simulate_transcript(Group(self.p, self.q, self.g), public_key, c, proof.response)


def next_challenge(self, ring, text, i, challenge, response):
    commitment = pow(self.g, response, self.p) * pow(ring[i], self.q - challenge, self.p) % self.p
    return self.hash_to_scalar(commitment, i, text, list(ring))


@answer("19.8", variant="draws every response first, and hashes the position")
def ring_sign(self, private_key, index, ring, text):
    responses = [self.randbelow(self.q) for _ in ring]
    k, i = self.randbelow(self.q), (index + 1) % len(ring)
    challenges = {i: next_challenge(self, ring, text, index, 0, k)}
    while i != index:
        challenges[(i + 1) % len(ring)] = next_challenge(self, ring, text, i, challenges[i], responses[i])
        i = (i + 1) % len(ring)
    responses[index] = (k + private_key * challenges[index]) % self.q
    return RingSignature(challenges[0], tuple(responses))


@answer("19.8", variant="draws every response first, and hashes the position")
def ring_verify(self, ring, text, signature):
    numbers = (signature.challenge, *signature.responses)
    if len(ring) == 0 or len(numbers) != len(ring) + 1 or min(numbers) < 0 or max(numbers) >= self.q:
        return False
    c = signature.challenge
    for i, response in enumerate(signature.responses):
        c = next_challenge(self, ring, text, i, c, response)
    return c == signature.challenge


def signed(key, unsigned):
    return replace(unsigned, signature=sign(key, unsigned))


def is_signed_by(public_key, value):
    return verify_signature(public_key, value.signature, replace(value, signature=b""))


@answer("19.9", variant="signs whole messages, and spends the nonce on any attempt")
def issue(self, serial, holder_key, claims, expires):
    disclosures = [Disclosure(self.random_bytes(32), name, claims[name]) for name in sorted(claims)]
    digests = tuple(sorted(sha256(d) for d in disclosures))
    return signed(self.signing_key, Credential(serial, holder_key, expires, digests, b"")), disclosures


@answer("19.9", variant="signs whole messages, and spends the nonce on any attempt")
def present(self, names, audience, nonce):
    chosen = tuple(d for name in names for d in self.disclosures if d.name == name)
    return signed(self.signing_key, Presentation(self.credential, chosen, audience, nonce, b""))


@answer("19.9", variant="signs whole messages, and spends the nonce on any attempt")
def verify(self, presentation, now):
    credential = presentation.credential
    if presentation.nonce not in self.nonces or presentation.audience != self.id:
        return None
    self.nonces.discard(presentation.nonce)
    if now >= credential.expires or credential.serial in self.revoked:
        return None
    if not is_signed_by(self.issuer_key, credential) or not is_signed_by(credential.holder_key, presentation):
        return None
    if not set(map(sha256, presentation.disclosures)) <= set(credential.digests):
        return None
    return {d.name: d.value for d in presentation.disclosures}


@answer("19.9", variant="requested order, long salts, asserts")
def issue(self, serial, holder_key, claims, expires):
    ds = tuple(Disclosure(self.random_bytes(32), k, v) for k, v in claims.items())
    digests = tuple(sorted(map(sha256, ds)))
    return Credential(
        serial, holder_key, expires, digests, sign(self.signing_key, serial, holder_key, expires, digests)
    ), ds


@answer("19.9", variant="requested order, long salts, asserts")
def present(self, names, audience, nonce):
    ds = tuple(d for n in dict.fromkeys(names) for d in self.disclosures if d.name == n)
    assert all(sha256(d) in self.credential.digests for d in ds)
    return Presentation(
        self.credential, ds, audience, nonce, sign(self.signing_key, self.credential, ds, audience, nonce)
    )


@answer("19.9", variant="requested order, long salts, asserts")
def verify(self, presentation, now):
    p, c = presentation, presentation.credential
    if not verify_signature(self.issuer_key, c.signature, c.serial, c.holder_key, c.expires, c.digests):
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


@answer("19.7", variant="hashes the statement first, and compares with a simulated transcript")
def schnorr_prove(self, private_key, context):
    statement = self.hash_to_scalar(self.p, self.g, pow(self.g, private_key, self.p), context)
    nonce = self.randbelow(self.q)
    commitment = pow(self.g, nonce, self.p)
    return Proof(commitment, (nonce + private_key * self.hash_to_scalar(statement, commitment)) % self.q)


@answer("19.7", variant="hashes the statement first, and compares with a simulated transcript")
def schnorr_verify(self, public_key, context, proof):
    if not (self.is_element(public_key) and self.is_element(proof.commitment)):
        return False
    statement = self.hash_to_scalar(self.p, self.g, public_key, context)
    challenge = self.hash_to_scalar(statement, proof.commitment)
    group = Group(self.p, self.q, self.g)
    return proof == simulate_transcript(group, public_key, challenge, proof.response % self.q)


@answer("19.7", variant="solves for the commitment, and rejects the public key 1")
def schnorr_prove(self, private_key, context):
    k = self.randbelow(self.q)
    r, y = pow(self.g, k, self.p), pow(self.g, private_key, self.p)
    return Proof(r, (k + self.hash_to_scalar(context, y, r) * private_key) % self.q)


@answer("19.7", variant="solves for the commitment, and rejects the public key 1")
def schnorr_verify(self, public_key, context, proof):
    r, s, y = proof.commitment, proof.response, public_key
    if not (1 < y < self.p and self.is_element(y) and 0 <= s < self.q):
        return False
    return r == pow(self.g, s, self.p) * pow(y, -self.hash_to_scalar(context, y, r), self.p) % self.p
