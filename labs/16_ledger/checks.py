"""Public checks for lab 16a. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from itertools import product
from random import Random
from typing import Any

from given import BLOCK_REWARD, GENESIS, Proof, Transaction, make_block, pay, sha, sign

from labkit import Requirement, checks, expect, expect_equal, seeded_random
from labkit.testing import Program

RFC_9162 = "RFC 9162, section 2.1"
SPV = "Nakamoto 2008, section 8"
TRANSACTIONS = "Nakamoto 2008, sections 2 and 5"
OTHER_SIDE = {"left": "right", "right": "left"}

PROOF_FORMAT = Requirement("merkle_proof returns the root and a sequence of (side, hash) pairs")

# -- 16.1 Merkle trees ---------------------------------------------------------------------------------


def numbered(count: int) -> tuple[str, ...]:
    """Return distinct leaves."""
    return tuple(f"tx{number}" for number in range(count))


@PROOF_FORMAT
def prove(program: Program, leaves: Sequence[str], index: int) -> tuple[str, Proof]:
    """Call `merkle_proof`, and check the form of its result."""
    result = program.call("merkle_proof", tuple(leaves), index)
    is_pair = isinstance(result, tuple) and len(result) == 2
    expect(
        is_pair and isinstance(result[0], str) and isinstance(result[1], tuple),
        f"merkle_proof returned {result!r:.80}, but it must return a pair (root, proof)",
    )
    for step in result[1]:
        expect(
            isinstance(step, tuple) and len(step) == 2 and step[0] in OTHER_SIDE and isinstance(step[1], str),
            f'a proof contains {step!r:.80}, but each element must be ("left" or "right", hash)',
        )
    return result


def expect_valid_proofs(program: Program, leaves: Sequence[str], indexes: Sequence[int]) -> None:
    """Check that these leaves have short proofs, which all lead to one root."""
    call = cache(program.call)
    first_root, limit = prove(program, leaves, indexes[0])[0], (len(leaves) - 1).bit_length()
    for index in indexes:
        root, proof = prove(program, leaves, index)
        case = f"for index {index} of {len(leaves)} leaves"
        expect(
            root == first_root,
            f"{case}, the root differs from the root for index {indexes[0]}",
            look_at="merkle_proof",
            rule=Requirement("the root does not depend on which leaf is proved"),
        )
        expect(
            len(proof) <= limit,
            f"{case}, the proof has {len(proof)} elements; the limit is {limit}",
            look_at="merkle_proof: the depth of the tree, and what each level adds to the proof",
            rule=proofs_are_short,
        )
        path = [call("hash_leaf", leaves[index])]
        for side, sibling in proof:
            children = {side: sibling, OTHER_SIDE[side]: path[-1]}
            path.append(call("hash_node", children["left"], children["right"]))
        sides = [side for side, _ in proof]
        expect(
            path[-1] == root,
            f"{case}, the proof (sides: {sides}) does not lead from the leaf to the root",
            look_at="merkle_proof",
            rule=proofs_lead_to_the_root,
        )


@checks("16.1", "every leaf has a proof that leads to the root", points=3, source=RFC_9162)
def proofs_lead_to_the_root(program: Program) -> None:
    for count in range(1, 34):
        expect_valid_proofs(program, numbered(count), range(count))
    expect_valid_proofs(program, ("b", "a", "a", "", "b", "b", ""), range(7))


@checks("16.1", "proofs have logarithmic length", points=1, source=RFC_9162)
def proofs_are_short(program: Program) -> None:
    expect_valid_proofs(program, numbered(1_000), (0, 511, 512, 999))


def expect_distinct_roots(program: Program, lists: Sequence[Sequence[str]]) -> None:
    """Check that no two of these lists have the same root."""
    seen: dict[str, Sequence[str]] = {}
    for leaves in lists:
        other = seen.setdefault(prove(program, leaves, 0)[0], leaves)
        expect(list(other) == list(leaves), f"{list(other)} and {list(leaves)} have the same root")


@checks("16.1", "no leaf has the hash of an internal node", points=2, source=RFC_9162)
def domains_are_separated(program: Program) -> None:
    left, right = (program.call("hash_leaf", leaf) for leaf in "ab")
    pairs = [(left, right)]
    start, end = leaf_affixes(program)
    if set(start + end) <= set("0123456789abcdef") and len(start + end) <= 8:
        # An attacker tries leaves until their hashes begin and end with these digits.
        pairs.append((start + left[len(start) :], right[: len(right) - len(end)] + end))
    for pair in pairs:
        node = program.call("hash_node", *pair)
        for leaf in forged_leaves(program, *pair):
            expect(
                program.call("hash_leaf", leaf) != node,
                f"hash_leaf({leaf[:14]!r}...) equals hash_node({pair[0][:8]!r}..., {pair[1][:8]!r}...), "
                "so an attacker can present that internal node as a leaf",
                look_at="whether hash_leaf and hash_node can pass the same text to sha",
            )


def forged_leaves(program: Program, left: str, right: str) -> Iterator[str]:
    """Yield leaves whose hash may equal that of the internal node with these children."""
    yield left + right
    yield program.call("hash_node", left, right)
    for text in program.call("sha_inputs", "hash_node", left, right):
        start, end = leaf_affixes(program)
        yield text
        yield text.removeprefix(start).removesuffix(end)


def leaf_affixes(program: Program) -> tuple[str, str]:
    """Return what `hash_leaf` puts before and after a leaf."""
    marker = "<the leaf>"
    text = next((text for text in program.call("sha_inputs", "hash_leaf", marker) if marker in text), marker)
    start, _, end = text.partition(marker)
    return start, end


@checks("16.1", "different lists have different roots", points=2, source="CVE-2012-2459")
def roots_are_distinct(program: Program) -> None:
    expect_distinct_roots(program, [("a", "b", "c"), ("a", "b", "c", "c"), ("a", "b", "c", "")])
    lists = [leaves for count in range(1, 5) for leaves in product(("a", "b", ""), repeat=count)]
    lists += [("a",) * count for count in range(5, 18)]
    lists += [tuple("abcdef"), tuple("abcdefef"), ("A",), ("a ",), ("ab",)]
    expect_distinct_roots(program, lists)
    start, end = leaf_affixes(program)
    for text in program.call("sha_inputs", "merkle_proof", ("a", "b", "c"), 0):
        padding = text.removeprefix(start).removesuffix(end)  # any leaf that the tree adds by itself
        expect_distinct_roots(program, [("a", "b", "c"), ("a", "b", "c", padding)])


# -- 16.2 Inclusion proofs -----------------------------------------------------------------------------


def expect_verdict(program: Program, wanted: bool, case: str, root: str, leaf: str, proof: Proof) -> None:
    """Check the result of `verify_proof`."""
    got = program.call("verify_proof", root, leaf, tuple(proof))
    expect(
        got is wanted,
        f"{case}: verify_proof returned {got!r:.40}, but it must return {wanted}\n"
        f"root: {root!r}\nleaf: {leaf!r:.80}\nproof: {proof!r}",
    )


def changed(digest: str, position: int) -> str:
    """Return the hash with another digit at this position."""
    position %= len(digest)
    return digest[:position] + ("1" if digest[position] == "0" else "0") + digest[position + 1 :]


def forgeries(
    program: Program, leaves: Sequence[str], index: int, draw: Random
) -> Iterator[tuple[str, str, str, Proof]]:
    """Yield (description, root, leaf, proof) for small changes to a valid proof."""
    leaf, (root, proof) = leaves[index], prove(program, leaves, index)
    yield "another leaf", root, leaf + "!", proof
    yield "the leaf's hash as the leaf", root, program.call("hash_leaf", leaf), proof
    yield "the root as the leaf, and an empty proof", root, root, ()
    for position in (0, -1, draw.randrange(64)):
        yield "one digit of the root changed", changed(root, position), leaf, proof
    yield "an empty root", "", leaf, proof
    yield "one more element in the proof", root, leaf, (*proof, ("right", sha("extra")))
    yield "the root appended to the proof", root, leaf, (*proof, ("left", root))
    for level, (side, sibling) in enumerate(proof):
        before, after = proof[:level], proof[level + 1 :]
        damaged = side, changed(sibling, draw.randrange(64))
        yield f"one digit of element {level} changed", root, leaf, (*before, damaged, *after)
        flipped = OTHER_SIDE[side], sibling
        yield f"the side of element {level} changed", root, leaf, (*before, flipped, *after)
        yield f"element {level} removed", root, leaf, (*before, *after)
    if proof:
        yield "an empty proof", root, leaf, ()
        yield "its neighbour as the leaf", root, leaves[index - 1], proof
        side, sibling = proof[0]
        children = {side: sibling, OTHER_SIDE[side]: program.call("hash_leaf", leaf)}
        yield "an internal node as the leaf", root, children["left"] + children["right"], proof[1:]


def expect_forgeries_rejected(program: Program, count: int, index: int, draw: Random) -> None:
    """Check that no small change to the proof of one leaf is accepted."""
    for what, root, leaf, proof in forgeries(program, numbered(count), index, draw):
        expect_verdict(program, False, f"index {index} of {count} leaves, with {what}", root, leaf, proof)


@checks("16.2", "valid proofs are accepted", points=2, source=SPV)
def accepts_valid_proofs(program: Program) -> None:
    for leaves in (*map(numbered, range(1, 34)), ("",), ("a", "a", "", "a"), (sha("a"), sha("a") * 2)):
        for index, leaf in enumerate(leaves):
            root, proof = prove(program, leaves, index)
            expect_verdict(program, True, f"index {index} of {len(leaves)} leaves", root, leaf, proof)


@checks("16.2", "a changed leaf, proof or root is rejected", points=3, source=SPV)
def rejects_forged_proofs(program: Program) -> None:
    draw = seeded_random()
    for count in range(1, 34):
        for index in range(count) if count <= 5 else (draw.randrange(count),):
            expect_forgeries_rejected(program, count, index, draw)


@checks("16.2", "verification works with any hash_leaf and hash_node", points=1, source=SPV)
def uses_the_hash_functions(program: Program) -> None:
    proof = (("left", "[a]"), ("right", "[c]"))
    expect(
        program.call("verify_in_a_readable_tree", "(([a] [b]) [c])", "b", proof) is True,
        "with other definitions of hash_leaf and hash_node, verify_proof rejects a valid proof",
    )


# -- 16.3 The ledger -----------------------------------------------------------------------------------

State = tuple[dict[str, int], dict[str, int]]
BALANCES, NONCES = {"alice": 50, "bob": 20}, {"bob": 2}


def nonzero(state: Any) -> State:
    """Return (balances, nonces) as dicts without zeros, which are optional."""
    balances, nonces = ({name: value for name, value in dict(part).items() if value} for part in state)
    return balances, nonces


def after(state: State, transactions: Sequence[Transaction], miner: str) -> State:
    """Return the state after a block that is known to be valid."""
    balances, nonces = Counter(state[0]), Counter(state[1])
    balances.update({miner: BLOCK_REWARD})
    nonces.update(tx.sender for tx in transactions)
    for tx in transactions:
        balances.subtract({tx.sender: tx.amount})
        balances.update({tx.recipient: tx.amount})
    return nonzero((balances, nonces))


class Blocks:
    """A tree of blocks with known outcomes, which is applied to the learner's ledger in one call."""

    def __init__(self, balances: Mapping[str, int] = BALANCES, nonces: Mapping[str, int] = NONCES) -> None:
        self.states = [nonzero((balances, nonces))]
        self.steps: list[tuple[int, Sequence[Transaction], str, str]] = []

    def add(
        self, *transactions: Transaction, invalid: str = "", miner: str = "miner", parent: int = -1
    ) -> Blocks:
        """Add a block to the state with index `parent`. `invalid` says why it must be rejected."""
        parent %= len(self.states)
        self.steps.append((parent, transactions, miner, invalid))
        self.states.append(
            self.states[parent] if invalid else after(self.states[parent], transactions, miner)
        )
        return self

    def check(self, program: Program) -> None:
        blocks = tuple((parent, make_block(GENESIS, miner, txs)) for parent, txs, miner, _ in self.steps)
        start = (tuple(part.items()) for part in self.states[0])
        report = program.call("apply_blocks", *start, blocks)
        for number, (outcome, result, original) in enumerate(report):
            parent, transactions, miner, invalid = self.steps[number]
            before, wanted = self.states[parent], self.states[number + 1]
            listed = "; ".join(tx.payload for tx in transactions)
            case = (
                f"with balances {before[0]} and nonces {before[1]}, the block [{listed}] mined by {miner!r}"
            )
            if invalid:
                expect(
                    outcome == "rejected",
                    f"{case} was accepted, although {invalid}",
                    rule=rejects_invalid_blocks,
                )
            else:
                expect(
                    outcome == "accepted",
                    f"{case} was rejected, although it is valid",
                    rule=Requirement("a valid block is accepted", source=TRANSACTIONS),
                )
            expect_equal(
                nonzero(original),
                before,
                f"{case} was {outcome}, and changed the (balances, nonces) of the original ledger",
                look_at="every line that changes a dict of the original ledger",
                rule=Requirement("applying a block leaves the original ledger unchanged"),
            )
            for name, got, right in zip(("balances", "nonces"), nonzero(result), wanted, strict=True):
                expect_equal(
                    got,
                    right,
                    f"{case} gives the wrong {name}",
                    rule=blocks_are_atomic if invalid else applies_valid_blocks,
                )


@checks(
    "16.3", "valid blocks move shells, advance nonces and reward the miner", points=3, source=TRANSACTIONS
)
def applies_valid_blocks(program: Program) -> None:
    Blocks().add().add(miner="bob").check(program)
    Blocks().add(pay("alice", 0, "bob", 1)).add(pay("alice", 1, "dave", 49)).check(program)
    Blocks().add(pay("bob", 2, "alice", 5), pay("bob", 3, "alice", 5), miner="bob").check(program)
    Blocks().add(pay("bob", 2, "dave", 20), pay("dave", 0, "alice", 15), miner="dave").check(program)
    Blocks().add(pay("alice", 0, "alice", 30)).check(program)
    Blocks().add().add(pay("miner", 0, "bob", BLOCK_REWARD)).check(program)
    Blocks().add(pay("alice", 0, "bob", 50)).add(pay("alice", 0, "dave", 50), parent=0).check(program)


def signed_by(signer: str, transaction: Transaction) -> Transaction:
    """Return the transaction with the signature of `signer`."""
    return replace(transaction, signature=sign(signer, transaction.payload))


def invalid_blocks() -> Iterator[tuple[str, list[Transaction]]]:
    """Yield (reason, transactions) for blocks that are invalid with BALANCES and NONCES."""
    valid = pay("alice", 0, "bob", 30)
    yield "alice has too few shells", [pay("alice", 0, "bob", 51)]
    yield "alice has too few shells", [pay("alice", 0, "alice", 51)]
    yield "alice has too few shells for both payments", [valid, pay("alice", 1, "dave", 30)]
    yield "bob pays before he is paid", [pay("bob", 2, "dave", 40), valid]
    yield "the sender has no shells", [pay("dave", 0, "bob", 1)]
    yield "the reward is paid only after the transactions", [pay("miner", 0, "bob", 1)]
    yield "the amount is zero", [pay("alice", 0, "bob", 0)]
    yield "the amount is negative", [pay("alice", 0, "bob", -5)]
    yield "the recipient signed it, not the sender", [signed_by("bob", valid)]
    yield "it has no signature", [replace(valid, signature="")]
    yield "it has no signature", [Transaction("alice", 0, "alice", 30)]
    yield "the amount was changed after signing", [replace(valid, amount=31)]
    yield "the nonce has been used", [pay("bob", 1, "alice", 1)]
    yield "the nonce has been used", [pay("bob", 0, "alice", 1)]
    yield "a nonce is skipped", [pay("bob", 3, "alice", 1)]
    yield "a nonce is skipped", [pay("alice", 1, "bob", 1)]
    yield "it contains a payment twice", [pay("alice", 0, "bob", 5)] * 2
    yield "two payments have the same nonce", [valid, pay("alice", 0, "dave", 5)]
    yield "the nonces are out of order", [pay("alice", 1, "bob", 1), valid]


@checks("16.3", "a block with an invalid transaction is rejected", points=3, source=TRANSACTIONS)
def rejects_invalid_blocks(program: Program) -> None:
    for reason, transactions in invalid_blocks():
        Blocks().add(*transactions, invalid=reason).check(program)


@checks(
    "16.3",
    "one invalid transaction rejects the whole block and changes nothing",
    points=2,
    source=TRANSACTIONS,
)
def blocks_are_atomic(program: Program) -> None:
    valid = [pay("erin", 0, "frank", 1), pay("erin", 1, "frank", 2)]
    for reason, transactions in invalid_blocks():
        blocks = Blocks(BALANCES | {"erin": 9})
        for position in range(3):
            blocks.add(*valid[:position], *transactions, *valid[position:], invalid=reason)
        blocks.add(*valid).check(program)


def random_blocks(draw: Random, count: int) -> Blocks:
    """Return a random tree of blocks, of which about a third are invalid."""
    names = ["alice", "bob", "carol", "dave"]
    blocks = Blocks({name: draw.randint(1, 40) for name in names[:3]}, {"bob": draw.randrange(300)})
    for _ in range(count):
        parent = draw.choice((-1, -1, draw.randrange(len(blocks.states))))
        transactions: list[Transaction] = []
        invalid = ""
        for _ in range(draw.randrange(5)):
            balances, nonces = after(blocks.states[parent], transactions, "nobody")
            sender, recipient = draw.choice([name for name in names if name in balances]), draw.choice(names)
            nonce, balance = nonces.get(sender, 0), balances[sender]
            valid = pay(sender, nonce, recipient, draw.choice((balance, draw.randint(1, balance))))
            transactions.append(valid)
        if transactions and draw.random() < 0.4:
            invalid, transactions[-1] = draw.choice(
                [
                    ("the last payment is too large", pay(sender, nonce, recipient, balance + 1)),
                    ("the last nonce is wrong", pay(sender, nonce + draw.choice((-1, 1)), recipient, 1)),
                    ("the last signature is forged", signed_by("mallory", valid)),
                ]
            )
        blocks.add(*transactions, invalid=invalid, miner=draw.choice(names), parent=parent)
    return blocks


@checks(
    "16.3",
    "on random blocks, only the reward changes the total of the balances",
    points=2,
    source=TRANSACTIONS,
)
def conserves_shells(program: Program) -> None:
    for number in range(6):
        random_blocks(seeded_random(number), 15).check(program)
