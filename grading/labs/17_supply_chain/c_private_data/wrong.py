"""Lab 17c: wrong answers, each named after its misconception."""

from grading.authoring.answers import answer


@answer("17.7", variant="hashes without the salt", rejected_by="resists_dictionary_attack")
def hash_private_data(record):
    salt = secrets.token_hex(16)
    return (sha(serialize(record)), salt)


@answer("17.7", variant="hashes without the salt")
def verify_private_data(commitment, record, salt):
    return commitment == sha(serialize(record))


@answer("17.7", misconception="uses a fixed salt", rejected_by="resists_dictionary_attack")
def hash_private_data(record):
    salt = sha("pepper")
    return (sha(serialize((salt, record))), salt)


@answer("17.7", misconception="derives the salt from the record", rejected_by="salts_are_secret")
def hash_private_data(record):
    salt = sha(serialize(record))
    return (sha(serialize((salt, record))), salt)


@answer("17.7", misconception="uses a short salt", rejected_by="salts_are_secret")
def hash_private_data(record):
    salt = secrets.token_hex(2)
    return (sha(serialize((salt, record))), salt)


@answer(
    "17.7", misconception="hashes a small random number to get a long salt", rejected_by="salts_are_secret"
)
def hash_private_data(record):
    salt = sha(str(secrets.randbelow(10)))
    return (sha(serialize((salt, record))), salt)


@answer("17.7", variant="stores the salt with the hash", rejected_by="salts_are_secret")
def hash_private_data(record):
    salt = secrets.token_hex(16)
    return (salt + sha(serialize((salt, record))), salt)


@answer("17.7", variant="stores the salt with the hash")
def verify_private_data(commitment, record, salt):
    return commitment == salt + sha(serialize((salt, record)))


@answer("17.7", variant="commits to the variety only", rejected_by="commitment_is_binding")
def hash_private_data(record):
    salt = secrets.token_hex(16)
    return (sha(serialize((salt, record.variety))), salt)


@answer("17.7", variant="commits to the variety only")
def verify_private_data(commitment, record, salt):
    return commitment == sha(serialize((salt, record.variety)))


@answer("17.7", variant="concatenates the salt and the fields", rejected_by="commitment_is_binding")
def hash_private_data(record):
    salt = secrets.token_hex(16)
    return (sha(salt, record.lot_id, ":", record.variety), salt)


@answer("17.7", variant="concatenates the salt and the fields")
def verify_private_data(commitment, record, salt):
    return commitment == sha(salt, record.lot_id, ":", record.variety)


@answer("17.7", variant="commits to the lot id only", rejected_by="random_commitments_are_binding")
def hash_private_data(record):
    salt = secrets.token_hex(16)
    return (sha(serialize((salt, record.lot_id))), salt)


@answer("17.7", variant="commits to the lot id only")
def verify_private_data(commitment, record, salt):
    return commitment == sha(serialize((salt, record.lot_id)))


@answer("17.8", misconception="discloses everything", rejected_by="discloses_requested_fields")
def disclose(certificate, fields):
    return certificate.fields


@answer("17.8", misconception="treats no disclosures as a failure", rejected_by="discloses_requested_fields")
def verify_disclosure(credential, disclosures):
    digest = credential_digest(credential)
    if not verify_signature(ISSUER, digest, credential.signature):
        return None
    if any(field_digest(d) not in credential.digests for d in disclosures):
        return None
    return {field.name: field.value for field in disclosures} or None


@answer(
    "17.8", misconception="does not check who signed the digests", rejected_by="rejects_false_disclosures"
)
def verify_disclosure(credential, disclosures):
    if any(field_digest(d) not in credential.digests for d in disclosures):
        return None
    return {d.name: d.value for d in disclosures}


@answer("17.8", misconception="accepts if one disclosure is genuine", rejected_by="rejects_false_disclosures")
def verify_disclosure(credential, disclosures):
    digest = credential_digest(credential)
    if not verify_signature(ISSUER, digest, credential.signature):
        return None
    if disclosures and all(field_digest(d) not in credential.digests for d in disclosures):
        return None
    return {field.name: field.value for field in disclosures}


@answer("17.8", misconception="reveals the seed", rejected_by="proves_lower_bounds")
def prove_at_least(certificate, threshold):
    if threshold > certificate.weight:
        return None
    return certificate.seed


@answer("17.8", misconception="cannot prove the exact weight", rejected_by="proves_lower_bounds")
def prove_at_least(certificate, threshold):
    if threshold >= certificate.weight:
        return None
    return hash_chain(certificate.seed, certificate.weight - threshold)


@answer("17.8", misconception="cannot prove a threshold of zero", rejected_by="random_certificates")
def verify_at_least(credential, threshold, proof):
    digest = credential_digest(credential)
    return (
        threshold > 0
        and verify_signature(ISSUER, digest, credential.signature)
        and hash_chain(proof, threshold) == credential.weight_anchor
    )


@answer("17.8", misconception="does not check who signed the anchor", rejected_by="rejects_false_bounds")
def verify_at_least(credential, threshold, proof):
    return hash_chain(proof, threshold) == credential.weight_anchor


@answer("17.8", misconception="accepts any link near the anchor", rejected_by="rejects_false_bounds")
def verify_at_least(credential, threshold, proof):
    digest = credential_digest(credential)
    return verify_signature(ISSUER, digest, credential.signature) and any(
        hash_chain(proof, n) == credential.weight_anchor for n in (threshold, max(0, threshold - 1))
    )


@answer("17.7", variant="joins fields with a separator", rejected_by="commitment_is_binding")
def hash_private_data(record):
    salt = secrets.token_hex(16)
    return sha(record.lot_id, "|", record.variety, "|", salt), salt


@answer("17.7", variant="joins fields with a separator")
def verify_private_data(commitment, record, salt):
    return commitment == sha(record.lot_id, "|", record.variety, "|", salt)


@answer("17.7", variant="64 random bits stretched by a hash", rejected_by="salts_are_secret")
def hash_private_data(record):
    salt = sha(secrets.token_hex(8))
    return sha(serialize((record, salt))), salt


@answer("17.7", variant="64 random bits stretched by a hash")
def verify_private_data(commitment, record, salt):
    return commitment == sha(serialize((record, salt)))


@answer("17.8", misconception="threshold 0 accepted without authenticity", rejected_by="rejects_false_bounds")
def verify_at_least(credential, threshold, proof):
    if threshold == 0:
        return True
    good = verify_signature(ISSUER, credential_digest(credential), credential.signature)
    return good and hash_chain(proof, threshold) == credential.weight_anchor


@answer("17.7", variant="does not pad the hexadecimal salt", rejected_by="salts_are_secret")
def hash_private_data(record):
    salt = f"{secrets.randbits(128):x}"
    return sha(serialize((record, salt))), salt


@answer("17.7", variant="does not pad the hexadecimal salt")
def verify_private_data(commitment, record, salt):
    return commitment == sha(serialize((record, salt)))


@answer(
    "17.8", variant="verifies only the first disclosure of each name", rejected_by="rejects_false_disclosures"
)
def disclose(certificate, fields):
    return tuple(f for f in certificate.fields if f.name in fields)


@answer("17.8", variant="verifies only the first disclosure of each name")
def verify_disclosure(credential, disclosures):
    if not verify_signature(ISSUER, credential_digest(credential), credential.signature):
        return None
    if any(
        field_digest(d) not in credential.digests for d in {d.name: d for d in reversed(disclosures)}.values()
    ):
        return None
    return {d.name: d.value for d in disclosures}


@answer("17.8", variant="verifies only the first disclosure of each name")
def prove_at_least(certificate, threshold):
    if threshold > certificate.weight:
        return None
    return hash_chain(certificate.seed, certificate.weight - threshold)


@answer("17.8", variant="verifies only the first disclosure of each name")
def verify_at_least(credential, threshold, proof):
    return (
        verify_signature(ISSUER, credential_digest(credential), credential.signature)
        and hash_chain(proof, threshold) == credential.weight_anchor
    )


@answer("17.8", variant="matches field names as substrings", rejected_by="discloses_requested_fields")
def disclose(certificate, fields):
    return tuple(f for f in certificate.fields if any(n in f.name for n in fields))


@answer("17.8", variant="matches field names as substrings")
def verify_disclosure(credential, disclosures):
    if not verify_signature(ISSUER, credential_digest(credential), credential.signature):
        return None
    if any(field_digest(d) not in credential.digests for d in disclosures):
        return None
    return {d.name: d.value for d in disclosures}


@answer("17.8", variant="matches field names as substrings")
def prove_at_least(certificate, threshold):
    if threshold > certificate.weight:
        return None
    return hash_chain(certificate.seed, certificate.weight - threshold)


@answer("17.8", variant="matches field names as substrings")
def verify_at_least(credential, threshold, proof):
    return (
        verify_signature(ISSUER, credential_digest(credential), credential.signature)
        and hash_chain(proof, threshold) == credential.weight_anchor
    )
