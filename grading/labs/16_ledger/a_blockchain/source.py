# %% part=blockchain

# %% [markdown]
# # Lab 16a: Hash chains, Merkle proofs and signed transactions
# > On Monday, the account book says that you were paid. On Tuesday, it says that you were not. How can you tell that it was changed?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 06c: Merkle trees (helpful, but not required) |
# | You will be able to | explain why a hash chain is tamper-evident; build and verify Merkle inclusion proofs; validate signed transactions; say which problem cryptography alone does not solve |
# | Read first | Nakamoto 2008, *Bitcoin: A Peer-to-Peer Electronic Cash System*, sections 2, 7 and 8 |

# %% setup
from labkit import check, exercise, hint, predict, reveal, show_source
from labkit import solution, your_code
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. A hash chain
# On Monday, Bob sells his boat to Alice for 50 shells, the currency of their island.
# The payment is written in an account book, and every household keeps a copy.
# On Tuesday, the book says that the 50 shells went to Carol, and the boat is gone.
# The book is a replicated **ledger**, the households are nodes, and Alice has succeeded in **double spending**.
#
# Unlike the replicas of earlier labs, these nodes belong to people who do not trust each other.
# This notebook builds a ledger that each node can verify for itself.
# Parts b and c make the nodes agree on one.
#
# A **transaction** is one payment, and a **block** is a batch of transactions.
# Its **block header** contains a hash of those transactions and the hash of the previous header.
# The headers therefore form a **hash chain** that leads back to a fixed **genesis block** (`GENESIS`), and the whole structure is a **blockchain**.
# The given function `sha` concatenates its arguments, which are strings, and returns their SHA-256 hash in hexadecimal.

# %% run
show_source(BlockHeader, Block)

# %% [markdown]
# The default `target`, `MAX_TARGET` = $2^{256}$, turns proof of work off until part b.
#
# We build a chain of three blocks.
# Then Alice replaces block 1 with one that pays Carol, and gives it a correct header.

# %% predict
predict("16.1", "Which block now contains a hash that does not match?",
        key="broken_link",
        options={"none": "none", "1": "block 1", "2": "block 2",
                 "3": "block 3"})

# %% run
def build_chain(payments):
    chain = [GENESIS]
    for payment in payments:
        chain.append(make_block(chain[-1], "miner", [payment]))
    return chain

later = [pay("carol", 0, "dave", 5), pay("bob", 0, "dave", 5)]
original = build_chain([pay("alice", 0, "bob", 50), *later])
rewritten = build_chain([pay("alice", 0, "carol", 50), *later])
edited = [GENESIS, rewritten[1], *original[2:]]

for name, chain in (("original", original), ("edited", edited),
                    ("rewritten", rewritten)):
    print(f"{name:10}", " <- ".join(block.hash[:6] for block in chain),
          " ", first_broken_link(chain) or "consistent")
reveal("broken_link", (first_broken_link(edited) or "at none").split()[1])

# %% [markdown]
# Block 2 still names the old block 1 as its parent, so anyone can detect the edit.
# To hide it, Alice has to rewrite every later block, as in the last row.
# That chain is consistent, but it ends in a different hash.
#
# A hash chain is thus **tamper-evident**: anyone who knows the hash of the last block can detect any change to the history.
# This relies on SHA-256 being *collision resistant*, which means that nobody can find two inputs with the same hash.

# %% claim
assert first_broken_link(edited) == "block 2 has the wrong parent hash"
assert first_broken_link(original) is None
assert first_broken_link(rewritten) is None
assert original[-1].hash != rewritten[-1].hash

# %% [markdown]
# ## 2. Merkle trees and inclusion proofs
# Bob's phone cannot store every block.
# It is a **light client**, which stores only the headers.
# How can an untrusted node convince it that a payment is in a block?
# So far, `transactions_root` is one hash of the whole list, so Bob would have to download every transaction of the block.
#
# A **Merkle tree** hashes each transaction as a leaf, and then hashes pairs of hashes until one **root** remains.
# An **inclusion proof** lists the sibling of each node on the path from a leaf to the root, and says on which side that sibling is.

# %% run
import diagrams

diagrams.proof_schematic(index=5)

# %% [markdown]
# The proof for tx5 has three hashes: tx4 on the left, the parent of tx6 and tx7 on the right, and the root of the subtree for tx0 to tx3 on the left.
#
# In lab 06, cooperating replicas used Merkle trees to find their differences.
# Here, the node that supplies a proof may be lying, which adds two requirements.
# The root must identify exactly one list, even when the number of leaves is not a power of two.
# And it must be impossible to pass off an internal node as a leaf.
# Hashing different kinds of data so that their hashes can never be confused is called **domain separation**.
#
# ### Exercise 16.1: build a Merkle tree
# You get the requirements. The shape of the tree and the input of each hash are up to you.

# %% claim
assert [side for side, _ in diagrams.proof_schematic(5).proof] == ["left", "right", "left"]

# %% exercise=16.1
@exercise("16.1", into=MerkleTree)              # 1 line
def hash_leaf(leaf: str) -> str:
    """Return the hash of a leaf, which can be any string. Use `sha`."""
    # STUB: what do you pass to sha?
    # BEGIN SOLUTION
    return sha("leaf:", leaf)
    # END SOLUTION

@exercise("16.1", into=MerkleTree)              # 1 line
def hash_node(left: str, right: str) -> str:
    """Return the hash of an internal node, given its children's hashes.

    - Use `sha`, which concatenates its arguments.
    - Nobody may be able to find a leaf that has the hash of an internal node.
    """
    # STUB: how is it unlike a leaf?
    # BEGIN SOLUTION
    return sha("node:", left, right)
    # END SOLUTION

@exercise("16.1", into=MerkleTree)              # about 10 lines
def merkle_proof(leaves: Sequence[str], index: int) -> tuple[str, Proof]:
    """Return (root, proof): the tree's root, and the proof for one leaf.

    - The proof is a list or tuple of (side, hash), from `leaves[index]`
      upwards. `side` is "left" or "right": the side of the *sibling*.
    - Starting from `hash_leaf(leaves[index])`, and combining it with each
      sibling in turn by `hash_node`, must give the root.
    - The root does not depend on `index`.
    - Different lists have different roots, even if they differ only in their
      order or length. Leaves may be repeated, or be empty strings.
    - For n leaves, a proof has at most ceil(log2(n)) elements.

    There is at least one leaf, and `index` is valid. `leaves` may be a tuple.
    """
    # STUB: mind unpaired nodes
    # BEGIN SOLUTION
    level, proof = [hash_leaf(leaf) for leaf in leaves], []
    while len(level) > 1:
        if index % 2 == 1:
            proof.append(("left", level[index - 1]))
        elif index + 1 < len(level):
            proof.append(("right", level[index + 1]))
        parents = list(map(hash_node, level[0::2], level[1::2]))
        unpaired = level[-1:] if len(level) % 2 == 1 else []
        level, index = parents + unpaired, index // 2
    return level[0], proof
    # END SOLUTION

# %% check=16.1
check("16.1")

# %% hints=16.1
# - If `hash_leaf` and `hash_node` can pass the same text to `sha`, an internal node is also a leaf. And if you pad a list by repeating its last leaf, which other list gets the same root?
# - Give leaves and internal nodes different prefixes, neither of which is the start of the other. Build the tree level by level, and move a node without a sibling up unchanged. Alternatively, split the list in half and recurse.
# - Start with the hashes of the leaves. While the level has more than one hash, add the sibling of your node to the proof if it has one: on the left for an odd index, and on the right for an even one. Then hash each pair to form the next level, and halve the index.

# %% [markdown]
# This is your tree for seven transactions, with the proof for the last one.

# %% run
with your_code():
    leaves = [f"tx{number}" for number in range(7)]
    proofs = [merkle_proof(leaves, index)[1] for index in range(7)]
    display(diagrams.ProofDiagram(leaves, proofs, index=6))

# %% [markdown]
# ## 3. A light client
# Bob's phone takes the root from a header that it already has.
# The leaf and the proof come from a node that it does not trust.
# Nakamoto calls this *simplified payment verification*.
#
# ### Exercise 16.2: verify an inclusion proof

# %% exercise=16.2
@exercise("16.2", into=MerkleTree)              # about 5 lines
def verify_proof(root: str, leaf: str, proof: Proof) -> bool:
    """Return True if `proof` shows that `leaf` is in the tree with `root`.

    - Accept every proof that `merkle_proof` returns for that leaf and root.
    - Return False if the leaf, the proof or the root has been changed, or if
      the proof is too short or too long.
    - Compute hashes only with `hash_leaf` and `hash_node`, so that this works
      with any solution to exercise 16.1.

    `leaf` is the data, not its hash. Every side is "left" or "right".
    """
    # STUB: recompute the root
    # BEGIN SOLUTION
    node = hash_leaf(leaf)
    for side, sibling in proof:
        children = (sibling, node) if side == "left" else (node, sibling)
        node = hash_node(*children)
    return node == root
    # END SOLUTION

# %% check=16.2
check("16.2")

# %% hints=16.2
# - In the first diagram, you know tx5 and the three hashes of the proof. Which hashes can you compute from them?
# - Hash the leaf, and combine the result with each sibling in turn. The side tells you which argument of `hash_node` the sibling is. Compare with the root only at the end.
# - Start with `node = hash_leaf(leaf)`. For each `(side, sibling)`, set `node = hash_node(sibling, node)` if the side is "left", and `hash_node(node, sibling)` otherwise. Return `node == root`.

# %% [markdown]
# Now we put a Merkle root into the header of a block with 1,000 payments.

# %% predict
predict("16.2", "Bob has the proof for payment 417. If payment 3 were "
                "different, how many hashes in his proof would change?",
        key="changed_hashes",
        options={"0": "none",
                 "1": "one",
                 "2": "several"})

# %% run
with your_code():
    payments = [pay("alice", nonce, "bob", 1) for nonce in range(1_000)]
    leaves = [tx.payload + tx.signature for tx in payments]
    root, proof = merkle_proof(leaves, 417)
    header = make_block(GENESIS, "miner", payments,
                        transactions_root=root).header
    for name, leaf in (("real", leaves[417]),
                       ("inflated", leaves[417].replace(" 1 ", " 9 "))):
        print(f"{name} payment:",
              verify_proof(header.transactions_root, leaf, proof))
    _, other = merkle_proof([*leaves[:3], "different", *leaves[4:]], 417)
    changed = sum(step not in other for step in proof)
    display(reveal("changed_hashes", str(min(changed, 2)),
                   f"The proof has {len(proof)} hashes."))

# %% claim solved
assert len(proof) == 10
assert changed == 1
assert "real payment: True" in output
assert "inflated payment: False" in output

# %% [markdown]
# Each of the other 999 payments lies below exactly one hash of Bob's proof.
#
# The chart compares the download for one proof, at 32 bytes per hash, with that for a whole block, assuming 100 bytes per transaction.

# %% chart
from labkit.figures import charts

with your_code():
    rows = []
    for count in (1, 4, 16, 32, 64, 128):
        proof = merkle_proof([str(n) for n in range(count)], 0)[1]
        for name, size in (("whole block", 100 * count),
                           ("one proof", 100 + 32 * len(proof))):
            rows.append({"transactions": count, "bytes": size,
                         "download": name})
    display(charts.sweep(rows, "transactions", "bytes", by="download",
                         title="The cost of verifying one payment"))

# %% [markdown]
# Doubling the block adds one hash to the proof.
# In exchange, the light client learns less than a node that stores everything.
# It knows that the payment is in the block, but not that the block's transactions are valid.

# %% claim solved
assert [row["bytes"] for row in rows if row["download"] == "one proof"][-3:] == [260, 292, 324]

# %% [markdown]
# ## 4. Signed transactions
# What makes a transaction valid?
# First, its sender must have authorized it.
# A **digital signature** is computed with a private key that only the sender has, and anyone can verify it with the matching public key.
# We use real Ed25519 signatures, but derive each key from its owner's name to keep the runs reproducible.
#
# A signature does not stop Bob from submitting Alice's signed payment a second time, which is a **replay attack**.
# Each transaction therefore has a **nonce**: the number of payments that its sender has made before.
# It plays the same role as the sequence number of a request in lab 01.
#
# Finally, the sender must own the shells.
# New shells come only from the **block reward** (`BLOCK_REWARD`, 10 shells), which goes to the block's creator, its **miner**.

# %% run
show_source(Transaction, Ledger)

# %% [markdown]
# ### Exercise 16.3: apply a block

# %% exercise=16.3
@exercise("16.3", into=Ledger)                  # about 14 lines
def apply(self, block: Block) -> Ledger:
    """Return the account state after `block`, as a new Ledger.

    The block's transactions take effect in order, and then its miner earns
    `BLOCK_REWARD`. Raise `InvalidBlock(reason)` if and only if a transaction
    has an amount below 1 or would violate one of these properties:

    - Authorization: only a payment that its sender signed takes effect.
    - No replay: each sender's payments take effect once each, in the order of
      their nonces and without gaps.
    - Solvency: nobody pays with shells that they do not own at that moment.

    A sender may pay itself, under the same rules.
    `self` never changes, because another block may be applied to it later.
    `self.nonces` counts each account's payments. An account that is missing
    there or from `self.balances` has 0. Use `Ledger(balances, nonces)` and
    `verify_signature(signer, text, signature)`, which returns a bool. The
    caller checks the hashes in the header.
    """
    # STUB: how could a sender cheat?
    # BEGIN SOLUTION
    balances, nonces = dict(self.balances), dict(self.nonces)
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce != nonces.get(tx.sender, 0):
            raise InvalidBlock(f"wrong nonce: {tx.payload}")
        if not 0 < tx.amount <= balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = balances.get(tx.recipient, 0) + tx.amount
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)
    # END SOLUTION

# %% check=16.3
check("16.3")

# %% hints=16.3
# - Can two payments be valid separately, but not together? If the third transaction is invalid, what have the first two changed by then?
# - Work on copies of both dicts, and validate each transaction against the state that the previous one left. The recipient may be new, or may be the sender.
# - For each transaction, require the sender's signature on its payload, a nonce equal to the sender's count, and an amount that is positive and at most the sender's balance. Then move the shells and advance the count. Pay the miner last.

# %% [markdown]
# ## 5. Break it
# ### A tree without domain separation
# The next cell uses plain `sha` for leaves and for internal nodes.
# An attacker concatenates the hashes of two real leaves, and calls the result a transaction.

# %% run
naive_root = sha(sha("tx0"), sha("tx1"))
fake_leaf = sha("tx0") + sha("tx1")
print("the fake leaf hashes to the root:", sha(fake_leaf) == naive_root)

# %% [markdown]
# With an empty proof, a light client would accept a leaf that was never in the list.
# This is a *second-preimage attack* on the tree, and it needs no weakness in SHA-256.
# Check 16.1 tries it on your functions.
#
# ### Two conflicting payments
# Alice owns 50 shells, and signs two payments of 50 with the same nonce.

# %% claim
assert sha(fake_leaf) == naive_root

# %% predict
predict("16.3", "Each payment is put into its own child of the genesis block. "
                "How many of the two blocks does your ledger accept?",
        key="valid_forks", options={"0": "neither", "1": "one", "2": "both"})

# %% run
def is_valid(*payments):
    try:
        genesis_ledger().apply(make_block(GENESIS, "miner", payments))
    except InvalidBlock:
        return False
    return True

to_bob, to_carol = pay("alice", 0, "bob", 50), pay("alice", 0, "carol", 50)
with your_code():
    print("one block with both payments is valid:", is_valid(to_bob, to_carol))
    display(reveal("valid_forks", str(is_valid(to_bob) + is_valid(to_carol))))

# %% [markdown]
# No single chain can contain both payments, but each is valid in a chain of its own.
# Alice can show one chain to Bob and the other to Carol, and every hash and signature will be correct.
# Cryptography tells us whether a history is valid.
# Choosing *one* valid history is a consensus problem, and it is the subject of part b.

# %% claim solved
assert is_valid(to_bob)
assert is_valid(to_carol)
assert BLOCK_REWARD == 10
assert not is_valid(to_bob, to_carol)

# %% [markdown]
# ## 6. Summary
# | term | meaning |
# |---|---|
# | hash chain | A sequence in which each element contains the hash of the previous one. |
# | block header | A block's metadata, including its parent's hash and the root of its transactions. |
# | inclusion proof | The sibling hashes on the path from a leaf to the root of a Merkle tree. |
# | domain separation | Hashing different kinds of data with different prefixes. |
# | light client | A node that stores headers, and verifies transactions by inclusion proofs. |
# | digital signature | A value that only the holder of a private key can compute, and that anyone can verify. |
# | nonce (of an account) | The number of transactions that the account has sent. It prevents replays. |

# %% [markdown]
# ### Questions
# 1. A node tells Bob's phone that a payment is *not* in a block. Can it prove that with your tree?
# 2. What could a miner do if the signature did not cover the nonce?
# 3. Why must `apply` reject a negative amount, although the sender has signed it?
# 4. Alice sends transactions with nonces 0, 1 and 2, and the first is lost. What happens to the others?
#
# <details><summary>Answers</summary>
#
# 1. Only by sending all the leaves. If the leaves were sorted, and the client could rely on that, proofs for two adjacent leaves would show that nothing lies between them.
# 2. It could copy one of Alice's payments, increase the nonce, and charge her again.
# 3. A negative payment takes shells from the recipient, who has signed nothing.
# 4. No block can include them until a transaction with nonce 0 has been applied. Alice must send it again, or sign another one with that nonce.
#
# </details>

# %% [markdown]
# ### In production
# - Bitcoin's Merkle tree duplicates the last hash of a level of odd length, so two different transaction lists can have the same root. An attacker could repeat the last transactions of a valid block, and so create an invalid block with the same hash. A node that marked this hash as invalid would then reject the real block too (CVE-2012-2459, described in Bitcoin Core's `merkle.cpp`).
# - Certificate Transparency logs TLS certificates in a Merkle tree, without any blockchain. Its tree duplicates nothing, and prefixes leaves with the byte 0 and internal nodes with the byte 1 (RFC 9162, section 2.1).
# - Our accounts and nonces follow Ethereum. Bitcoin has no balances: a transaction consumes *unspent transaction outputs* (UTXOs) of earlier ones, and each output can be consumed only once.

# %% [markdown]
# ### Going further
# - 15 min: change your tree to pair an unpaired node with itself, and read the failure of check 16.1.
# - 1 h: add a Merkle root of the balances to the header, so that a light client can verify its balance.
# - An evening: implement RFC 9162's consistency proofs, which show that one list is a prefix of another.
#
# ### Reading
# - Nakamoto, *Bitcoin: A Peer-to-Peer Electronic Cash System* (2008), sections 2, 7 and 8.
# - RFC 9162, *Certificate Transparency Version 2.0* (2021), section 2.1.
