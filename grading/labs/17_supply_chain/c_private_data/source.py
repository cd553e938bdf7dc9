# %% part=private_data

# %% [markdown]
# # Lab 17c: Private data, selective disclosure and range proofs
# > The farm's rivals read the same ledger as its customers. Can it prove what it sold without telling them?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the idea of a shared ledger (part a), and hashes and signatures (lab 16); no earlier code |
# | You will be able to | commit to a secret with a salted hash; disclose some fields of a signed certificate; prove a lower bound without revealing the value |
# | Read first | Hyperledger Fabric documentation, "Private data" |

# %% setup
import secrets

from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution
from labkit import hand_in
from given import *
from given_c_private import *

# %% [markdown]
# ## 1. Private data collections
# Every peer stores every block, so anything on the ledger is visible to all members.
# A **private data collection** keeps a record on the peers of selected organizations, and puts only its hash on the ledger.
# In a dispute, either party can show the record to a third party, who compares it with the hash.
#
# The farm and the retailer want to keep the variety of a lot secret.
# This notebook needs no network, so `SerialLedger` runs the chaincode directly.

# %% run
import demos

record = PrivateRecord("H1", "Kesar, class I")
ledger = SerialLedger(PublicRecords)
ledger.submit("farm", "put_commitment", "H1", sha(serialize(record)))
print(ledger.state.get("commitment/H1"))

# %% predict
predict("17.7", "About how many SHA-256 hashes must a rival compute to learn "
                "the variety?", key="attack_cost",
        options={"hundred": "up to 100", "million": "up to a million",
                 "more": "more than a million"})

# %% run
variety, hashes = demos.find_variety("H1", ledger.state.get("commitment/H1"))
reveal("attack_cost", "hundred" if hashes <= 100 else
       "million" if hashes <= 10**6 else "more",
       f"The rival finds {variety!r} after {hashes} hashes.")

# %% [markdown]
# The rival did not invert the hash; it tried the 40 plausible records, 20 varieties in two classes, until one matched.
# This **dictionary attack** works on any value that is easy to guess, such as a price, a date or a name.
#
# ## 2. Salted hash commitments
# A **commitment** fixes a value now, to be revealed later.
# It must be **binding** (it cannot be opened to another value) and **hiding** (it reveals nothing about the value).
# A plain hash is only binding.
# A **salted hash commitment** also hashes a long random string, the **salt**, which is kept secret along with the record.
# (A password salt is different: it is stored next to the hash, and does not stop guessing.)
#
# Chaincode must be deterministic, so the client draws the salt.

# %% claim
assert variety == record.variety
assert hashes <= 40
assert len(set(VARIETIES)) == 40

# %% run
show_source(PrivateRecord, sha, serialize)

# %% [markdown]
# ### Exercise 17.7: commit to a record
# The format of the commitment is up to you.

# %% exercise=17.7
@exercise("17.7", into=Commitments)             # about 2 lines
def hash_private_data(record: PrivateRecord) -> tuple[str, str]:
    """Return (commitment, salt). Only the commitment goes on the ledger.

    - The commitment is one SHA-256 hash, as 64 lowercase hexadecimal digits.
    - Without the salt, nobody can test a guess of the record against it.
    - The salt is new for every call, and has at least 128 random bits from
      the `secrets` module, written as at least 32 characters.

    `secrets.token_hex(n)` returns n random bytes as 2n hexadecimal digits.
    """
    # STUB: draw a salt, and hash it together with the record
    # BEGIN SOLUTION
    salt = secrets.token_hex(16)
    return sha(serialize((salt, record))), salt
    # END SOLUTION

@exercise("17.7", into=Commitments)             # 1 line
def verify_private_data(commitment: str, record: PrivateRecord,
                        salt: str) -> bool:
    """Return True if `record` and `salt` open the commitment, else False.

    - No other record may open it, whatever string is passed as the salt.
      A record's fields may hold any characters. Beware that `sha("ab", "c")`
      equals `sha("a", "bc")`.
    - Use only the arguments: this runs at another organization.
    """
    # STUB: recompute the commitment
    # BEGIN SOLUTION
    return commitment == sha(serialize((salt, record)))
    # END SOLUTION

# %% check=17.7
check("17.7")

# %% hints=17.7
# - The attack worked because the rival could compute the same hash as the farm. What could the farm include that the rival cannot guess?
# - Hash the salt and the whole record together, in an encoding that shows where each part ends. The verifier repeats that computation.
# - Draw 16 random bytes as the salt. Serialize the salt and the record as one pair, and hash that string. To verify, hash the given pair in the same way and compare.

# %% [markdown]
# We repeat the attack on a second lot, and then let the retailer open the commitment.
# Finally, both members purge their copies.

# %% run
collection = PrivateDataCollection("farm", "retailer")
record = PrivateRecord("H2", "Kent, class I")
ledger = SerialLedger(PublicRecords)
with demos.your_code():
    commitment, salt = hash_private_data(record)
    collection.put(record, salt)
    ledger.submit("farm", "put_commitment", "H2", commitment)
    found = [guess for guess in candidate_records("H2")
             if verify_private_data(commitment, guess, "")]
    opened = verify_private_data(commitment, *collection.get("retailer", "H2"))
    print("The dictionary attack finds:", found)
    print("The retailer can open the commitment:", opened)
    collection.purge("H2")
    print("After the purge, it has:", collection.get("retailer", "H2"))

# %% [markdown]
# The attack finds nothing, because it would also have to guess the salt.
# After the purge, the hash is still on the ledger, but without a copy of the salt, nobody can link it to a record.

# %% claim solved
assert found == []
assert opened
assert collection.get("farm", "H2") is None
assert ledger.state.get("commitment/H2") == commitment

# %% [markdown]
# ## 3. Selective disclosure
# A commitment is opened completely or not at all.
# Now consider a diamond, whose certificate from the grading lab lists its weight, origin and wholesale price.
# A jeweller wants to show a customer the first two, but not the third.
#
# For **selective disclosure**, the issuer commits to each field separately, with its own salt, and signs the set of digests.
# This signed **credential** is public.
# The holder discloses a field by handing over its name, value and salt.
# SD-JWT (RFC 9901) uses the same idea.
# With many fields, the issuer could sign the root of a Merkle tree of the digests instead, as in lab 16.

# %% run
show_source(Disclosure, Credential, Certificate, field_digest,
            credential_digest)

# %% [markdown]
# ## 4. Hash chains
# Even the exact weight may reveal too much, since it helps to identify the stone.
# So the issuer also encodes the weight in a **hash chain**: a value that is hashed repeatedly.
# For a weight of w points (hundredths of a carat), the issuer hashes a secret seed w times, and signs the result, the **anchor**.
# The holder gets the seed.
# Anyone can walk along the chain towards the anchor, but nobody can walk back.
#
# `seed → sha(seed) → sha(sha(seed)) → ... → anchor`

# %% run
show_source(hash_chain)

# %% predict
predict("17.8", "You are shown a value that gives the anchor after exactly "
                "100 hashes. What do you know about the weight?",
        key="chain_link", options={"exact": "it is 100 points",
                                   "least": "it is at least 100 points",
                                   "most": "it is at most 100 points"})

# %% run
def has_link_at_distance_100(weight):
    chain = [hash_chain("seed", n) for n in range(weight + 1)]
    return any(hash_chain(link, 100) == chain[-1] for link in chain)

weights = [w for w in (98, 99, 100, 101, 102) if has_link_at_distance_100(w)]
reveal("chain_link",
       "most" if 99 in weights else "least" if 101 in weights else "exact",
       f"Of the weights 98 to 102, the holder has such a value for {weights}.")

# %% claim
assert weights == [100, 101, 102]

# %% [markdown]
# A chain has a link at that distance from the anchor only if the weight is at least 100 points.
# All links look random, so the verifier cannot tell how many more come before it.
# The link is a **range proof**: it shows that a hidden value lies in a range, here "at least one carat".
# The figure shows the same idea with smaller numbers.

# %% run
from figures import HashChainFigure

HashChainFigure(weight=7, threshold=4)

# %% [markdown]
# ### Exercise 17.8: disclose fields and prove a lower bound
# The holder runs `disclose` and `prove_at_least`, and the customer runs the two `verify` functions.
# A credential is *authentic* if `verify_signature(ISSUER, credential_digest(credential), credential.signature)` is true, where `ISSUER` is `"lab"`, the grading lab.

# %% exercise=17.8
@exercise("17.8")                               # 1 line
def disclose(certificate: Certificate,
             fields: tuple[str, ...]) -> tuple[Disclosure, ...]:
    """Return the disclosures for exactly these field names, in any order.

    - You may assume that the certificate has a field with each name.
    """
    # STUB: select from certificate.fields
    # BEGIN SOLUTION
    return tuple(field for field in certificate.fields if field.name in fields)
    # END SOLUTION

@exercise("17.8")                               # about 6 lines
def verify_disclosure(credential: Credential,
                      disclosures: tuple[Disclosure, ...]) -> dict | None:
    """Return the disclosed fields as a dict from name to value.

    - Return None if the credential is not authentic, or if any of the
      disclosures does not belong to it.
    - An authentic credential with no disclosures gives an empty dict.
    """
    # STUB: the holder may have altered anything
    # BEGIN SOLUTION
    digest = credential_digest(credential)
    if not verify_signature(ISSUER, digest, credential.signature):
        return None
    if any(field_digest(d) not in credential.digests for d in disclosures):
        return None
    return {field.name: field.value for field in disclosures}
    # END SOLUTION

@exercise("17.8")                               # about 3 lines
def prove_at_least(certificate: Certificate, threshold: int) -> str | None:
    """Return one hash that proves weight >= threshold, for threshold >= 0.

    - Return None if the weight is below the threshold.
    - The proof must reveal nothing else about the weight.
    """
    # STUB: which link of the chain?
    # BEGIN SOLUTION
    if threshold > certificate.weight:
        return None
    return hash_chain(certificate.seed, certificate.weight - threshold)
    # END SOLUTION

@exercise("17.8")                               # about 3 lines
def verify_at_least(credential: Credential, threshold: int,
                    proof: str) -> bool:
    """Return True if `proof` shows that weight >= threshold, else False.

    - Accept what `prove_at_least` returns for this threshold.
    - Return False if the credential is not authentic.
    """
    # STUB: walk to the anchor
    # BEGIN SOLUTION
    digest = credential_digest(credential)
    return (verify_signature(ISSUER, digest, credential.signature)
            and hash_chain(proof, threshold) == credential.weight_anchor)
    # END SOLUTION

# %% check=17.8
check("17.8")

# %% hints=17.8
# - A verifier trusts only the issuer's signature. How does each disclosure, and each proof, connect to something that the issuer signed?
# - A disclosure belongs to a credential if its `field_digest` is in `credential.digests`. A proof is the link that is exactly `threshold` hashes before the anchor; an earlier link would reveal a higher bound.
# - Both verifiers first check the issuer's signature. The prover hashes the seed once for each point by which the weight exceeds the threshold. The verifier hashes the proof once for each point of the threshold, and compares the result with the anchor.

# %% [markdown]
# The jeweller shows the weight and origin to one customer, and proves "at least one carat" to another.

# %% run
details = {"origin": "Botswana", "price": 9400}
certificate = issue_certificate("D1", 112, details)
credential = certificate.credential
with demos.your_code():
    shown = disclose(certificate, ("weight", "origin"))
    print("Disclosed:", verify_disclosure(credential, shown))
    accepted = {}
    for threshold in (100, 112, 113):
        proof = prove_at_least(certificate, threshold)
        accepted[threshold] = (proof is not None and
                               verify_at_least(credential, threshold, proof))
        print(f"At least {threshold} points:", accepted[threshold])

# %% [markdown]
# The price stays hidden, and the jeweller can prove any bound up to the true weight, but not one point more.

# %% claim solved
assert "9400" not in output
assert accepted == {100: True, 112: True, 113: False}

# %% [markdown]
# ## 5. Break it: one certificate, two stones
# A dishonest jeweller shows the same credential and proof with a second, smaller stone.
# Your verifier accepts them, because it gets exactly the same arguments as before.
# A proof shows that a certificate exists, but not that it is used only once.
# That requires shared state, so the ledger records which stone each certificate belongs to.

# %% run
show_source(PublicRecords.attach)

# %% run
ledger = SerialLedger(PublicRecords)
diamond = issue_certificate("D1", 112, {"origin": "Botswana"})
for stone in ("stone 1", "stone 2"):
    try:
        ledger.submit("retailer", "attach", stone, diamond.credential)
        print(f"{stone}: attached")
    except ChaincodeError as error:
        print(f"{stone}: rejected, because {error}")

# %% [markdown]
# The second registration fails, in the same way that a ledger prevents double spending.
# Whether the stone on the counter really is "stone 1" is the oracle problem once more, and needs physical evidence such as a laser inscription.

# %% claim
assert "stone 1: attached" in output
assert "stone 2: rejected" in output

# %% [markdown]
# ## 6. Summary
# A hash hides a value only if the value cannot be guessed, so a commitment needs a secret salt.
# One commitment per field allows selective disclosure, and a hash chain proves a lower bound.
# The ledger contributes what the proofs cannot: a single record of which commitments exist and what they belong to.
#
# ### Questions
# 1. A record names a farm worker, who invokes the right to erasure (GDPR, Article 17). Blocks cannot be changed. What can the members do, and what remains uncertain?
# 2. What goes wrong if all fields of a certificate share one salt?
# 3. Why can this hash chain not prove that a stone weighs *at most* 120 points? What would you add?
# 4. A customer has seen a valid range proof. What can they do with it?
# 5. What would it cost to prove a bank balance in cents in this way?
#
# <details><summary>Answers</summary>
#
# 1. They can delete the record and its salt from the collection, after which nobody can test a guess against the hash. But the ledger cannot show that every copy is gone, and the transaction's creator, key and position remain visible. Whether that counts as erasure is a legal question, so keep personal data out of keys and arguments.
# 2. Disclosing one field reveals the salt, which allows a dictionary attack on all the others.
# 3. The holder can always hand over a later link, and so understate the weight. Add a second chain of length M − w, for a public maximum M: a lower bound on M − w is an upper bound on w.
# 4. Replay it to someone else, or hash it further to prove any lower threshold. The proof is not bound to a holder or a verifier. The credential also lets two verifiers recognize that they saw the same certificate.
# 5. One hash for every cent, so a hundred million hashes for a million euros. HashWires uses one short chain per digit instead.
#
# </details>

# %% [markdown]
# ### In production
# - Fabric's documentation warns that members can find predictable private data, such as an amount of money, by hashing every possible value. Since version 2.5, `PurgePrivateData` deletes a private record and its history from the peers, while its hash stays on the ledger.
# - De Beers registers diamonds on its Tracr platform, where each participant has its own instance and decides who may see its data.
#
# ### Going further
# - 30 min: implement the upper bound from question 3, and prove that a weight lies between 100 and 120 points.
# - 1 h: replace `Credential.digests` with the root of your Merkle tree from lab 16. How many fields does it take before disclosing one of them needs fewer bytes than it does now?
#
# ### Reading
# - Hyperledger Fabric documentation, "Private data".
# - RFC 9901, on selective disclosure for JSON Web Tokens (SD-JWT).
# - Chalkias et al., *HashWires: Hyperefficient Credential-Based Range Proofs* (2021).
