"""Given code for lab 16a: hashes, digital signatures, transactions, blocks and the account state.

Blocks follow Nakamoto 2008. Accounts and their nonces follow Ethereum.

Not implemented: transaction fees, a limit on the size of a block, and key management. Every key is
derived from its owner's name, so that runs are reproducible. Never do that outside a simulation.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from hashlib import sha256
from itertools import pairwise
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from labkit import message, unwritten

BLOCK_REWARD = 10
GENESIS_BALANCES = {"alice": 50, "bob": 20, "carol": 30}
MAX_TARGET = 2**256
"""The target that every hash meets."""

Proof = Sequence[tuple[str, str]]
"""An inclusion proof: ("left" or "right", a sibling's hash) for each level, from the leaf upwards."""

# -- Hashes and signatures -----------------------------------------------------------------------------

_sha_recorders: list[list[str]] = []


def sha(*parts: str) -> str:
    """Concatenate the strings, and return their SHA-256 hash as 64 hexadecimal digits."""
    text = "".join(parts)
    for recorder in _sha_recorders:
        recorder.append(text)
    return sha256(text.encode()).hexdigest()


@lru_cache(maxsize=256)
def _private_key(owner: str) -> Ed25519PrivateKey:
    return Ed25519PrivateKey.from_private_bytes(bytes.fromhex(sha("private key of ", owner)))


@lru_cache(maxsize=4096)
def sign(signer: str, text: str) -> str:
    """Return the Ed25519 signature of `text` under the private key of `signer`, in hexadecimal."""
    return _private_key(signer).sign(text.encode()).hex()


@lru_cache(maxsize=4096)
def verify_signature(signer: str, text: str, signature: str) -> bool:
    """Return whether `signature` is valid for `text` under the public key of `signer`.

    Only the encoding that `sign` returns is valid. Otherwise, anyone could turn one signed message
    into two distinct ones, for example by writing the signature in upper case.
    """
    try:
        raw = bytes.fromhex(signature)
        _private_key(signer).public_key().verify(raw, text.encode())
    except InvalidSignature, ValueError:
        return False
    return raw.hex() == signature


# -- Transactions and blocks ---------------------------------------------------------------------------


@message
class Transaction:
    """A payment. `nonce` counts the sender's earlier payments."""

    sender: str
    nonce: int
    recipient: str
    amount: int
    signature: str = ""

    @property
    def payload(self) -> str:
        """The text that the sender signs: every field except the signature."""
        return f"{self.sender!r} pays {self.recipient!r} {self.amount} (nonce {self.nonce})"

    def short_form(self) -> str:
        """How reports show a transaction."""
        return f"Transaction({self.payload})"


def pay(sender: str, nonce: int, recipient: str, amount: int) -> Transaction:
    """Return a transaction that is signed by its sender."""
    unsigned = Transaction(sender, nonce, recipient, amount)
    return replace(unsigned, signature=sign(sender, unsigned.payload))


@message
class BlockHeader:
    """A block's metadata. The last three fields are for proof of work (part b)."""

    height: int
    miner: str
    parent_hash: str
    transactions_root: str
    timestamp_ms: int = 0
    target: int = MAX_TARGET
    nonce: int = 0


def header_prefix(header: BlockHeader) -> str:
    """Serialize every field of a header except its nonce."""
    position = header.height, header.miner, header.parent_hash
    return repr((*position, header.transactions_root, header.timestamp_ms, header.target))


@message
class Block:
    """A header and the transactions that it commits to."""

    header: BlockHeader
    transactions: tuple[Transaction, ...] = ()

    __label__ = "block {0.header.height}"

    @property
    def hash(self) -> str:
        """The block's identifier, which is the hash of its header."""
        return sha(header_prefix(self.header), str(self.header.nonce))

    def short_form(self) -> str:
        """How reports show a block."""
        height, miner = self.header.height, self.header.miner
        return f"Block({self.hash[:6]}, height {height}, by {miner}, {len(self.transactions)} txs)"


def flat_root(transactions: Iterable[Transaction]) -> str:
    """Hash a whole list of transactions at once, without a tree."""
    return sha(repr([(tx.payload, tx.signature) for tx in transactions]))


GENESIS = Block(BlockHeader(0, "genesis", "", flat_root(())))


def make_block(parent: Block, miner: str, transactions: Iterable[Transaction] = (), **fields: Any) -> Block:
    """Return a child of `parent`. `fields` overrides fields of its header."""
    body = tuple(transactions)
    header = BlockHeader(parent.header.height + 1, miner, parent.hash, flat_root(body))
    return Block(replace(header, **fields), body)


def first_broken_link(chain: Sequence[Block]) -> str | None:
    """Describe the first hash in the chain that does not match, or return None."""
    for parent, block in pairwise(chain):
        height = block.header.height
        if block.header.parent_hash != parent.hash:
            return f"block {height} has the wrong parent hash"
        if block.header.transactions_root != flat_root(block.transactions):
            return f"block {height} has the wrong transactions root"
    return None


# -- Exercises -----------------------------------------------------------------------------------------


class MerkleTree:
    """Holds the functions of exercises 16.1 and 16.2, so that given code can call them."""

    hash_leaf = unwritten("16.1")
    hash_node = unwritten("16.1")
    merkle_proof = unwritten("16.1")
    verify_proof = unwritten("16.2")


class InvalidBlock(Exception):
    """A block contains an invalid transaction."""


@dataclass
class Ledger:
    """The balance and nonce of each account after some block."""

    balances: dict[str, int]
    nonces: dict[str, int]

    apply = unwritten("16.3")


def genesis_ledger() -> Ledger:
    """Return the account state before the first block."""
    return Ledger(dict(GENESIS_BALANCES), {})


# -- Entry points for the checks, which can exchange only plain data with your code --------------------

Accounts = tuple[tuple[str, int], ...]


def sha_inputs(function: str, *arguments: Any) -> list[str]:
    """Call a function of exercise 16.1, and return the texts that it passed to `sha`."""
    texts: list[str] = []
    _sha_recorders.append(texts)
    try:
        getattr(MerkleTree, function)(*arguments)
    finally:
        _sha_recorders.pop()
    return texts


def verify_in_a_readable_tree(root: str, leaf: str, proof: Proof) -> Any:
    """Call `verify_proof` while `hash_leaf` and `hash_node` only put brackets around their arguments."""
    namespace = MerkleTree.verify_proof.__globals__
    original = {name: namespace[name] for name in ("hash_leaf", "hash_node") if name in namespace}
    readable = {"hash_leaf": "[{}]".format, "hash_node": "({} {})".format}
    namespace.update({name: readable[name] for name in original})
    try:
        return MerkleTree.verify_proof(root, leaf, proof)
    finally:
        namespace.update(original)


def apply_blocks(balances: Accounts, nonces: Accounts, steps: Sequence[tuple[int, Block]]) -> list[Any]:
    """For each (index, block), apply the block to the ledger with that index.

    Ledger 0 has the given accounts. Each step adds one: its result, or its input if it was rejected.
    Returns (outcome, resulting state, state of the input afterwards) for each step.
    """

    def state(ledger: Ledger) -> tuple[Mapping[str, int], Mapping[str, int]]:
        return dict(ledger.balances), dict(ledger.nonces)

    ledgers, report = [Ledger(dict(balances), dict(nonces))], []
    for index, block in steps:
        try:
            result, outcome = ledgers[index].apply(block), "accepted"
        except InvalidBlock:
            result, outcome = ledgers[index], "rejected"
        if not isinstance(result, Ledger):
            raise TypeError(f"apply returned {result!r}; return a Ledger, or raise InvalidBlock")
        ledgers.append(result)
        report.append((outcome, state(result), state(ledgers[index])))
    return report
