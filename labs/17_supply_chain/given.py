"""Lab 17: the data of a permissioned ledger. Most names follow Hyperledger Fabric."""

from __future__ import annotations

import hashlib
from bisect import bisect_left, insort
from collections.abc import Iterable
from typing import Any

from labkit import message, unwritten
from labkit.testing import canonical, encode

ORGANIZATIONS = ("farm", "lab", "inspector", "retailer")

VALID = "VALID"
DUPLICATE_TXID = "DUPLICATE_TXID"
ENDORSEMENT_POLICY_FAILURE = "ENDORSEMENT_POLICY_FAILURE"
MVCC_READ_CONFLICT = "MVCC_READ_CONFLICT"
PHANTOM_READ_CONFLICT = "PHANTOM_READ_CONFLICT"

Version = tuple[int, int]
"""The block number and the index in that block of the transaction that last wrote a key."""
Entry = tuple[str, Any, Version]
"""A key, its value and its version."""
Policy = str | tuple[Any, ...]


def organization_of(node_id: str) -> str:
    """Return the organization of a peer such as "farm1", or of a client such as "farm_app2"."""
    return node_id.partition("_")[0].rstrip("0123456789")


def orderers_among(node_ids: Iterable[str]) -> list[str]:
    """Return the ids that belong to the ordering service, sorted."""
    return sorted(node_id for node_id in node_ids if organization_of(node_id) == "orderer")


def peers_among(node_ids: Iterable[str]) -> list[str]:
    """Return the ids of the organizations' peers, sorted."""
    return sorted(node_id for node_id in node_ids if organization_of(node_id) in ORGANIZATIONS)


# -- Hashes and signatures -----------------------------------------------------------------------


def serialize(value: Any) -> str:
    """Encode plain data or a message as a string. Different values have different encodings."""
    return canonical(encode(value))


def sha(*parts: str) -> str:
    """Concatenate the strings, and return their SHA-256 hash as 64 hexadecimal digits."""
    return hashlib.sha256("".join(parts).encode()).hexdigest()


def sign(signer: str, text: str) -> str:
    """Return a simulated signature. It uses no private key, so nodes must only sign in their own name."""
    return sha("signature:", signer, ":", text)


def verify_signature(signer: str, text: str, signature: str) -> bool:
    """Return whether `signature` is the signature of `signer` over `text`."""
    return signature == sign(signer, text)


# -- Transactions and blocks ---------------------------------------------------------------------


@message
class Proposal:
    """A request by the organization `creator` to run a chaincode function."""

    tx_id: str
    creator: str
    function: str
    args: tuple[Any, ...]


@message
class RangeQuery:
    """A query for start <= key < end, and the (key, version) pairs it found."""

    start: str
    end: str
    results: frozenset[tuple[str, Version]]


@message
class ReadWriteSet:
    """What a simulation read, and what it would write."""

    reads: frozenset[tuple[str, Version | None]]  # (key, version)
    range_queries: frozenset[RangeQuery]
    writes: frozenset[tuple[str, Any]]  # (key, value); None deletes the key


@message
class Endorsement:
    """An organization's signature over the digest of a result."""

    organization: str
    digest: str
    signature: str


@message
class ProposalResponse:
    """An endorsing peer's result."""

    tx_id: str
    rwset: ReadWriteSet
    endorsement: Endorsement


@message
class Transaction:
    """A result and its endorsements, which a client submits for ordering."""

    proposal: Proposal
    rwset: ReadWriteSet
    endorsements: tuple[Endorsement, ...]


@message
class Block:
    """A batch of ordered transactions. Blocks are numbered from 1."""

    number: int
    previous_hash: str
    transactions: tuple[Transaction, ...]


EMPTY_RWSET = ReadWriteSet(frozenset(), frozenset(), frozenset())
GENESIS_HASH = "0" * 64


def result_digest(proposal: Proposal, rwset: ReadWriteSet) -> str:
    """Return the digest that an endorser signs."""
    return sha(serialize((proposal, rwset)))


def block_hash(block: Block) -> str:
    """Return the hash that the next block stores as its `previous_hash`."""
    return sha(serialize(block))


# -- Other messages between clients, peers and orderers --------------------------------------------


@message
class SignedProposal:
    """Asks for an endorsement. A peer with fewer than `min_height` blocks does not respond."""

    proposal: Proposal
    signature: str
    min_height: int = 0


@message
class ProposalRejected:
    """The chaincode raised ChaincodeError, or the proposal's signature was invalid."""

    tx_id: str
    reason: str


@message
class Seek:
    """A peer that has `height` blocks asks an orderer for the following ones."""

    height: int


@message
class Deliver:
    """Consecutive blocks whose order is final."""

    blocks: tuple[Block, ...]


@message
class StatusRequest:
    """Asks a peer to report a transaction's validation code as soon as it has one."""

    tx_id: str


@message
class CommitStatus:
    """A transaction's validation code, and the number of blocks that the peer has."""

    tx_id: str
    code: str
    height: int

    __label__ = "CommitStatus\n{0.code}"


def signed_proposal(proposal: Proposal, min_height: int = 0) -> SignedProposal:
    """Sign a proposal in the name of its creator."""
    return SignedProposal(proposal, sign(proposal.creator, sha(serialize(proposal))), min_height)


# -- World state and chaincode interface -----------------------------------------------------------


class WorldState:
    """The current value and version of every key."""

    def __init__(self, entries: Iterable[Entry] = ()) -> None:
        self._entries = {key: (value, version) for key, value, version in entries}
        self._keys = sorted(self._entries)

    def get(self, key: str) -> Any:
        """Return the value of a key, or None if the key is absent."""
        return self._entries[key][0] if key in self._entries else None

    def version(self, key: str) -> Version | None:
        """Return the version of a key, or None if the key is absent."""
        return self._entries[key][1] if key in self._entries else None

    def keys_in_range(self, start: str, end: str) -> list[str]:
        """Return the keys with start <= key < end, in order."""
        return self._keys[bisect_left(self._keys, start) : bisect_left(self._keys, end)]

    def put(self, key: str, value: Any, version: Version) -> None:
        """Set the value and version of a key. The value None deletes the key."""
        if value is not None:
            if key not in self._entries:
                insort(self._keys, key)
            self._entries[key] = (value, version)
        elif self._entries.pop(key, None):
            self._keys.remove(key)

    def entries(self) -> tuple[Entry, ...]:
        """Return all (key, value, version) triples, in key order."""
        return tuple((key, *self._entries[key]) for key in self._keys)

    def __repr__(self) -> str:
        return ", ".join(f"{key}={value!r}@{version}" for key, value, version in self.entries()) or "empty"


class ChaincodeError(Exception):
    """Raised by chaincode to reject a proposal."""


def require(condition: object, reason: str) -> None:
    """Reject the proposal unless `condition` is true."""
    if not condition:
        raise ChaincodeError(reason)


class ChaincodeStub:
    """The chaincode's only access to the ledger. It logs every call."""

    def __init__(self, state: WorldState, proposal: Proposal) -> None:
        self._state, self.proposal = state, proposal
        self.tx_id, self.creator = proposal.tx_id, proposal.creator
        self.keys_read: list[str] = []
        self.ranges_read: list[tuple[str, str]] = []
        self.writes: list[tuple[str, Any]] = []

    def get_state(self, key: str) -> Any:
        """Return the committed value of a key, or None if it is absent."""
        self.keys_read.append(key)
        return self._state.get(key)

    def get_state_by_range(self, start: str, end: str) -> dict[str, Any]:
        """Return the committed keys and values with start <= key < end."""
        self.ranges_read.append((start, end))
        keys = self._state.keys_in_range(start, end)
        return {key: self._state.get(key) for key in keys}

    def put_state(self, key: str, value: Any) -> None:
        """Propose a write. The value None deletes the key."""
        self.writes.append((key, value))


def prefix_range(prefix: str) -> tuple[str, str]:
    """Return the (start, end) of the keys that begin with `prefix`."""
    return prefix, prefix + "\U0010ffff"


class Policies:
    """Holds the functions of exercise 17.2, so that peers and clients can call them."""

    evaluate_policy = unwritten("17.2")
    certification_policy = unwritten("17.2")
