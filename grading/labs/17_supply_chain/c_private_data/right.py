"""Lab 17c: correct answers that differ from the reference solution."""

import hmac
import os

from grading.authoring.answers import answer


@answer("17.7", variant="HMAC, loops")
def hash_private_data(record):
    salt = secrets.token_urlsafe(32)
    return hmac.new(salt.encode(), serialize(record).encode(), "sha256").hexdigest(), salt


@answer("17.7", variant="HMAC, loops")
def verify_private_data(commitment, record, salt):
    expected = hmac.new(salt.encode(), serialize(record).encode(), "sha256").hexdigest()
    return hmac.compare_digest(commitment, expected)


@answer("17.8", variant="HMAC, loops")
def disclose(certificate, fields):
    by_name = {field.name: field for field in certificate.fields}
    return [by_name[name] for name in fields]


@answer("17.8", variant="HMAC, loops")
def verify_at_least(credential, threshold, proof):
    if verify_disclosure(credential, ()) is None:
        return False
    for _ in range(threshold):
        proof = sha(proof)
    return proof == credential.weight_anchor


@answer("17.7", variant="salt last, sets")
def hash_private_data(record):
    salt = secrets.token_hex(32)
    return sha(serialize(record), salt), salt


@answer("17.7", variant="salt last, sets")
def verify_private_data(commitment, record, salt):
    return sha(serialize(record), salt) == commitment


@answer("17.8", variant="salt last, sets")
def verify_disclosure(credential, disclosures):
    is_authentic = verify_signature(ISSUER, credential_digest(credential), credential.signature)
    if is_authentic and set(map(field_digest, disclosures)) <= credential.digests:
        return {field.name: field.value for field in disclosures}
    return None


@answer("17.8", variant="salt last, sets")
def prove_at_least(certificate, threshold):
    try:
        return hash_chain(certificate.seed, certificate.weight - threshold)
    except ValueError:
        return None


@answer("17.7", variant="salt from os.urandom")
def hash_private_data(record):
    salt = os.urandom(16).hex()
    return sha(serialize((record, salt))), salt


@answer("17.7", variant="salt from os.urandom")
def verify_private_data(commitment, record, salt):
    return commitment == sha(serialize((record, salt)))


@answer("17.8", variant="follows the hash chain recursively")
def verify_at_least(credential, threshold, proof):
    if threshold > 0:
        return verify_at_least(credential, threshold - 1, sha(proof))
    is_authentic = verify_signature(ISSUER, credential_digest(credential), credential.signature)
    return is_authentic and proof == credential.weight_anchor
