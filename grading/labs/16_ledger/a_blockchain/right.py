"""Correct answers for lab 16a that differ from the reference solutions."""

from collections import Counter
from copy import deepcopy

from grading.authoring.answers import answer


@answer("16.1", variant="recursive halves")
def hash_leaf(leaf):
    return sha("\x00", leaf)


@answer("16.1", variant="recursive halves")
def hash_node(left, right):
    return sha("\x01", left, right)


@answer("16.1", variant="recursive halves")
def merkle_proof(leaves, index):
    if len(leaves) == 1:
        return hash_leaf(leaves[0]), ()
    half = len(leaves) // 2
    left, left_proof = merkle_proof(leaves[:half], index)
    right, right_proof = merkle_proof(leaves[half:], index - half)
    proof = (*left_proof, ("right", right)) if index < half else (*right_proof, ("left", left))
    return hash_node(left, right), proof


@answer("16.1", variant="padded to a power of two")
def hash_leaf(leaf):
    return sha(sha(leaf))


@answer("16.1", variant="padded to a power of two")
def hash_node(left, right):
    return sha(left, right)


@answer("16.1", variant="padded to a power of two")
def merkle_proof(leaves, index):
    width = 2 ** (len(leaves) - 1).bit_length()
    heap = [""] * width + [hash_leaf(leaf) for leaf in leaves] + ["0" * 64] * (width - len(leaves))
    for node in range(width - 1, 0, -1):
        heap[node] = hash_node(heap[2 * node], heap[2 * node + 1])
    node, proof = width + index, []
    while node > 1:
        proof.append(["left" if node % 2 else "right", heap[node ^ 1]])
        node //= 2
    return heap[1], proof


@answer("16.1", variant="only leaves have a prefix, which no hash starts with")
def hash_node(left, right):
    return sha(left, right)


@answer("16.2", variant="recursive verification")
def verify_proof(root, leaf, proof):
    def top(steps):
        if not steps:
            return hash_leaf(leaf)
        side, sibling = steps[-1]
        pair = [sibling, top(steps[:-1])]
        return hash_node(*(pair if side == "left" else pair[::-1]))

    return top(proof) == root


@answer("16.3", variant="counters without zeros")
def apply(self, block):
    balances, nonces = Counter(self.balances), Counter(self.nonces)
    for tx in block.transactions:
        balances[tx.sender] -= tx.amount
        signed = verify_signature(tx.sender, tx.payload, tx.signature)
        if balances[tx.sender] < 0 or tx.amount < 1 or tx.nonce != nonces[tx.sender] or not signed:
            raise InvalidBlock
        balances[tx.recipient] += tx.amount
        nonces[tx.sender] += 1
    balances[block.header.miner] += BLOCK_REWARD
    return Ledger(dict(+balances), dict(nonces))


@answer("16.3", variant="a deep copy with explicit zeros")
def apply(self, block):
    new = deepcopy(self)
    for tx in block.transactions:
        for name in (tx.sender, tx.recipient):
            new.balances.setdefault(name, 0)
            new.nonces.setdefault(name, 0)
        if tx.amount <= 0 or tx.amount > new.balances[tx.sender] or tx.nonce != new.nonces[tx.sender]:
            raise InvalidBlock("invalid transaction")
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock("forged transaction")
        new.balances[tx.recipient] += tx.amount
        new.balances[tx.sender] -= tx.amount
        new.nonces[tx.sender] += 1
    new.balances[block.header.miner] = new.balances.get(block.header.miner, 0) + BLOCK_REWARD
    return new
