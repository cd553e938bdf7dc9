"""Wrong answers for lab 16a, each with the check that must reject it."""

from grading.authoring.answers import answer


@answer("16.1", misconception="pairs an unpaired node with itself", rejected_by="roots_are_distinct")
def merkle_proof(leaves, index):
    level, proof = ([hash_leaf(leaf) for leaf in leaves], [])
    while len(level) > 1:
        if len(level) % 2:
            level.append(level[-1])
        if index % 2 == 1:
            proof.append(("left", level[index - 1]))
        elif index + 1 < len(level):
            proof.append(("right", level[index + 1]))
        parents = list(map(hash_node, level[0::2], level[1::2]))
        unpaired = level[-1:] if len(level) % 2 == 1 else []
        level, index = (parents + unpaired, index // 2)
    return (level[0], proof)


@answer("16.1", misconception="pads with empty leaves", rejected_by="roots_are_distinct")
def merkle_proof(leaves, index):
    level, proof = ([hash_leaf(leaf) for leaf in leaves], [])
    while len(level) > 1:
        if len(level) % 2:
            level.append(hash_leaf(""))
        if index % 2 == 1:
            proof.append(("left", level[index - 1]))
        elif index + 1 < len(level):
            proof.append(("right", level[index + 1]))
        parents = list(map(hash_node, level[0::2], level[1::2]))
        unpaired = level[-1:] if len(level) % 2 == 1 else []
        level, index = (parents + unpaired, index // 2)
    return (level[0], proof)


@answer("16.1", misconception="pads with a special leaf", rejected_by="roots_are_distinct")
def merkle_proof(leaves, index):
    level, proof = ([hash_leaf(leaf) for leaf in leaves], [])
    while len(level) > 1:
        if len(level) % 2:
            level.append(hash_leaf("PADDING"))
        if index % 2 == 1:
            proof.append(("left", level[index - 1]))
        elif index + 1 < len(level):
            proof.append(("right", level[index + 1]))
        parents = list(map(hash_node, level[0::2], level[1::2]))
        unpaired = level[-1:] if len(level) % 2 == 1 else []
        level, index = (parents + unpaired, index // 2)
    return (level[0], proof)


@answer("16.1", misconception="does not hash leaves", rejected_by="domains_are_separated")
def hash_leaf(leaf):
    return leaf


@answer("16.1", misconception="drops an unpaired node", rejected_by="proofs_lead_to_the_root")
def merkle_proof(leaves, index):
    level, proof = ([hash_leaf(leaf) for leaf in leaves], [])
    while len(level) > 1:
        if index % 2 == 1:
            proof.append(("left", level[index - 1]))
        elif index + 1 < len(level):
            proof.append(("right", level[index + 1]))
        parents = list(map(hash_node, level[0::2], level[1::2]))
        level, index = (parents, index // 2)
    return (level[0], proof)


@answer(
    "16.1",
    misconception="gives the side of the node, not of its sibling",
    rejected_by="proofs_lead_to_the_root",
)
def merkle_proof(leaves, index):
    level, proof = ([hash_leaf(leaf) for leaf in leaves], [])
    while len(level) > 1:
        if index % 2 == 1:
            proof.append(("right", level[index - 1]))
        elif index + 1 < len(level):
            proof.append(("left", level[index + 1]))
        parents = list(map(hash_node, level[0::2], level[1::2]))
        unpaired = level[-1:] if len(level) % 2 == 1 else []
        level, index = (parents + unpaired, index // 2)
    return (level[0], proof)


@answer(
    "16.1", misconception="lists the proof from the root downwards", rejected_by="proofs_lead_to_the_root"
)
def merkle_proof(leaves, index):
    level, proof = ([hash_leaf(leaf) for leaf in leaves], [])
    while len(level) > 1:
        if index % 2 == 1:
            proof.append(("left", level[index - 1]))
        elif index + 1 < len(level):
            proof.append(("right", level[index + 1]))
        parents = list(map(hash_node, level[0::2], level[1::2]))
        unpaired = level[-1:] if len(level) % 2 == 1 else []
        level, index = (parents + unpaired, index // 2)
    return (level[0], proof[::-1])


@answer("16.1", misconception="builds a hash chain, not a balanced tree", rejected_by="proofs_are_short")
def merkle_proof(leaves, index):
    root, proof = hash_leaf(leaves[0]), []
    for position, leaf in enumerate(leaves[1:], 1):
        if position == index:
            proof.append(("left", root))
        elif position > index:
            proof.append(("right", hash_leaf(leaf)))
        root = hash_node(root, hash_leaf(leaf))
    return root, proof


@answer("16.1", misconception="removes repeated leaves", rejected_by="proves_random_lists")
def merkle_proof(leaves, index):
    level, proof = ([hash_leaf(leaf) for leaf in dict.fromkeys(leaves)], [])
    while len(level) > 1:
        if index % 2 == 1:
            proof.append(("left", level[index - 1]))
        elif index + 1 < len(level):
            proof.append(("right", level[index + 1]))
        parents = list(map(hash_node, level[0::2], level[1::2]))
        unpaired = level[-1:] if len(level) % 2 == 1 else []
        level, index = (parents + unpaired, index // 2)
    return (level[0], proof)


@answer("16.1", misconception="sorts the two children", rejected_by="roots_are_distinct")
def hash_node(left, right):
    return sha("node:", *sorted([left, right]))


@answer(
    "16.1",
    misconception="no domain separation",
    rejected_by="domains_are_separated",
    variant="no domain separation",
)
def hash_leaf(leaf):
    return sha(leaf)


@answer(
    "16.1",
    misconception="no domain separation",
    rejected_by="domains_are_separated",
    variant="no domain separation",
)
def hash_node(left, right):
    return sha(left, right)


@answer(
    "16.1",
    misconception="only internal nodes have a prefix",
    rejected_by="domains_are_separated",
    variant="only internal nodes have a prefix",
)
def hash_leaf(leaf):
    return sha(leaf)


@answer(
    "16.1",
    misconception="only internal nodes have a prefix",
    rejected_by="domains_are_separated",
    variant="only internal nodes have a prefix",
)
def hash_node(left, right):
    return sha("node", left, right)


@answer(
    "16.1",
    misconception="only leaves have a prefix, which a hash can start with",
    rejected_by="domains_are_separated",
    variant="only leaves have a prefix, which a hash can start with",
)
def hash_leaf(leaf):
    return sha("0", leaf)


@answer(
    "16.1",
    misconception="only leaves have a prefix, which a hash can start with",
    rejected_by="domains_are_separated",
    variant="only leaves have a prefix, which a hash can start with",
)
def hash_node(left, right):
    return sha(left, right)


@answer(
    "16.1",
    misconception="one prefix is the start of the other",
    rejected_by="domains_are_separated",
    variant="one prefix is the start of the other",
)
def hash_leaf(leaf):
    return sha("#", leaf)


@answer(
    "16.1",
    misconception="one prefix is the start of the other",
    rejected_by="domains_are_separated",
    variant="one prefix is the start of the other",
)
def hash_node(left, right):
    return sha("##", left, right)


@answer("16.2", misconception="ignores the side", rejected_by="accepts_valid_proofs")
def verify_proof(root, leaf, proof):
    node = hash_leaf(leaf)
    for _, sibling in proof:
        node = hash_node(node, sibling)
    return node == root


@answer("16.2", misconception="repeats the prefixes of exercise 16.1", rejected_by="uses_the_hash_functions")
def verify_proof(root, leaf, proof):
    node = sha("leaf:", leaf)
    for side, sibling in proof:
        children = (sibling, node) if side == "left" else (node, sibling)
        node = sha("node:", *children)
    return node == root


@answer("16.2", misconception="does not hash the leaf", rejected_by="verifies_large_trees")
def verify_proof(root, leaf, proof):
    node = leaf
    for side, sibling in proof:
        children = (sibling, node) if side == "left" else (node, sibling)
        node = hash_node(*children)
    return node == root


@answer("16.2", misconception="rejects an empty proof", rejected_by="accepts_valid_proofs")
def verify_proof(root, leaf, proof):
    node = hash_leaf(leaf)
    for side, sibling in proof:
        children = (sibling, node) if side == "left" else (node, sibling)
        node = hash_node(*children)
    return bool(proof) and node == root


@answer("16.2", misconception="stops as soon as it reaches the root", rejected_by="rejects_forged_proofs")
def verify_proof(root, leaf, proof):
    node = hash_leaf(leaf)
    for side, sibling in proof:
        if node == root:
            return True
        children = (sibling, node) if side == "left" else (node, sibling)
        node = hash_node(*children)
    return node == root


@answer("16.2", misconception="compares a prefix of the root", rejected_by="rejects_forged_proofs")
def verify_proof(root, leaf, proof):
    node = hash_leaf(leaf)
    for side, sibling in proof:
        children = (sibling, node) if side == "left" else (node, sibling)
        node = hash_node(*children)
    return node[:8] == root[:8]


@answer("16.2", misconception="accepts a leaf that is the root", rejected_by="rejects_forged_proofs")
def verify_proof(root, leaf, proof):
    node = hash_leaf(leaf)
    for side, sibling in proof:
        children = (sibling, node) if side == "left" else (node, sibling)
        node = hash_node(*children)
    return root in (node, leaf)


@answer("16.3", misconception="changes the ledger until a transaction fails", rejected_by="blocks_are_atomic")
def apply(self, block):
    balances, nonces = self.balances, self.nonces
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


@answer("16.3", misconception="copies the balances but not the nonces", rejected_by="applies_valid_blocks")
def apply(self, block):
    balances, nonces = (dict(self.balances), self.nonces)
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


@answer(
    "16.3",
    misconception="checks each balance against the state before the block",
    rejected_by="rejects_invalid_blocks",
)
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce != nonces.get(tx.sender, 0):
            raise InvalidBlock(f"wrong nonce: {tx.payload}")
        if not 0 < tx.amount <= self.balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = balances.get(tx.recipient, 0) + tx.amount
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)


@answer(
    "16.3",
    misconception="checks each nonce against the state before the block",
    rejected_by="applies_valid_blocks",
)
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce != self.nonces.get(tx.sender, 0):
            raise InvalidBlock(f"wrong nonce: {tx.payload}")
        if not 0 < tx.amount <= balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = balances.get(tx.recipient, 0) + tx.amount
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)


@answer("16.3", misconception="allows gaps between nonces", rejected_by="rejects_invalid_blocks")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce < nonces.get(tx.sender, 0):
            raise InvalidBlock(f"wrong nonce: {tx.payload}")
        if not 0 < tx.amount <= balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = balances.get(tx.recipient, 0) + tx.amount
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)


@answer("16.3", misconception="allows an amount of zero", rejected_by="rejects_invalid_blocks")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce != nonces.get(tx.sender, 0):
            raise InvalidBlock(f"wrong nonce: {tx.payload}")
        if not 0 <= tx.amount <= balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = balances.get(tx.recipient, 0) + tx.amount
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)


@answer("16.3", misconception="allows negative amounts", rejected_by="rejects_invalid_blocks")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce != nonces.get(tx.sender, 0):
            raise InvalidBlock(f"wrong nonce: {tx.payload}")
        if tx.amount == 0 or not tx.amount <= balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = balances.get(tx.recipient, 0) + tx.amount
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)


@answer("16.3", misconception="only requires some signature", rejected_by="rejects_invalid_blocks")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not tx.signature:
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


@answer("16.3", misconception="cannot spend a whole balance", rejected_by="applies_long_sequences")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce != nonces.get(tx.sender, 0):
            raise InvalidBlock(f"wrong nonce: {tx.payload}")
        if not 0 < tx.amount < balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = balances.get(tx.recipient, 0) + tx.amount
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)


@answer("16.3", misconception="pays the reward first", rejected_by="rejects_invalid_blocks")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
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
    return Ledger(balances, nonces)


@answer("16.3", misconception="the reward overwrites the miner's payments", rejected_by="conserves_shells")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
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
    balances[miner] = self.balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)


@answer("16.3", misconception="a payment to oneself creates shells", rejected_by="applies_valid_blocks")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce != nonces.get(tx.sender, 0):
            raise InvalidBlock(f"wrong nonce: {tx.payload}")
        if not 0 < tx.amount <= balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        credited = balances.get(tx.recipient, 0) + tx.amount
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = credited
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)


@answer("16.3", misconception="skips invalid transactions", rejected_by="blocks_are_atomic")
def apply(self, block):
    balances, nonces = (dict(self.balances), dict(self.nonces))
    for tx in block.transactions:
        if not verify_signature(tx.sender, tx.payload, tx.signature):
            raise InvalidBlock(f"bad signature: {tx.payload}")
        if tx.nonce != nonces.get(tx.sender, 0):
            continue
        if not 0 < tx.amount <= balances.get(tx.sender, 0):
            raise InvalidBlock(f"invalid amount: {tx.payload}")
        balances[tx.sender] -= tx.amount
        balances[tx.recipient] = balances.get(tx.recipient, 0) + tx.amount
        nonces[tx.sender] = tx.nonce + 1
    miner = block.header.miner
    balances[miner] = balances.get(miner, 0) + BLOCK_REWARD
    return Ledger(balances, nonces)
