"""Entry points through which the checks of lab 19 call your methods. You do not need to read them.

Only plain data crosses between a check and your code, so these functions create the objects.
"""

from __future__ import annotations

from random import Random
from typing import Any

from given import Identity, enumerate_outcomes
from given_a_secure_channels import Handshake, PolicyDecisionPoint, Record, SecureChannel, SessionStorage
from given_b_secure_aggregation import SERVER, AggregationClient, Shamir, Vector
from given_c_zero_knowledge import Group, Holder, Issuer, Schnorr, Verifier, forge_proof

from labkit import Node, NodeId, message
from labkit.testing import make_node

APPLICATION = "app"


@message
class Party:
    """The settings of one side of a handshake. `overrides` replaces key shares by field name."""

    identity: Identity
    peer: str
    seed: bytes
    now: int
    overrides: tuple[tuple[str, bytes], ...] = ()


class _ConfiguredHandshake(Handshake):
    def __init__(self, party: Party) -> None:
        super().__init__(party.identity, party.peer, party.seed, party.now)
        self._overrides = dict(party.overrides)
        self.x25519_key = self._overrides.get("x25519_key", self.x25519_key)
        self.mlkem_key = self._overrides.get("mlkem_key", self.mlkem_key)

    def encapsulate(self, mlkem_key: bytes) -> tuple[bytes, bytes]:
        secret, ciphertext = super().encapsulate(mlkem_key)
        return secret, self._overrides.get("mlkem_ciphertext", ciphertext)


def probe_handshake(party: Party, method: str, *arguments: Any) -> Any:
    """Call one method of a new handshake. A client sends its hello before it finishes."""
    handshake = _ConfiguredHandshake(party)
    if method == "client_finish":
        arguments = handshake.client_hello(), *arguments
    return getattr(handshake, method)(*arguments)


@message
class Plaintext:
    """Data that the application passes to its channel, or receives from it."""

    data: bytes


@message
class Burst:
    """Asks for `count` records in a row, all of which the network loses."""

    count: int


class ChannelEndpoint(Node):
    """Encrypts the application's plaintexts for its one peer, and decrypts the peer's records."""

    def on_start(self) -> None:
        storage = SessionStorage(self.storage, "channel")
        self._channel = SecureChannel(self.id, self.peers[0], self.storage.get("key"), storage)

    def on_message(self, source: NodeId, message: Plaintext | Burst | Record) -> None:
        if isinstance(message, Burst):
            for _ in range(message.count):
                self._channel.encrypt(b"")
        elif isinstance(message, Plaintext):
            self.send(self.peers[0], self._channel.encrypt(message.data))
        elif (plaintext := self._channel.decrypt(message)) is not None:
            self.send(APPLICATION, Plaintext(plaintext))


def probe_authorize(*cases: tuple[Any, ...]) -> list[Any]:
    """Ask one decision point about each (policies, revoked, request, certificate, now)."""
    point, decisions = PolicyDecisionPoint(), []
    for point.policies, point.revoked, *arguments in cases:
        decisions.append(point.authorize(*arguments))
    return decisions


def probe_split(prime: int, seed: int, *cases: tuple[int, int, int]) -> list[Any]:
    """Split each (secret, threshold, num_shares) with one object."""
    shamir, randbelow = Shamir(prime), Random(seed).randrange
    return [shamir.split_secret(*case, randbelow) for case in cases]


def probe_reconstruct(prime: int, *subsets: tuple[tuple[int, int], ...]) -> list[Any]:
    """Reconstruct from each subset of shares with one object."""
    shamir = Shamir(prime)
    return [shamir.reconstruct(subset) for subset in subsets]


def probe_all_splits(prime: int, secret: int, threshold: int, num_shares: int) -> list[Any]:
    """Enumerate every way in which a secret can be split."""
    return enumerate_outcomes(lambda draw: Shamir(prime).split_secret(secret, threshold, num_shares, draw))


class _IdealClient(AggregationClient):
    """A client whose masks are looked up in a table, so that they can be enumerated."""

    masks: tuple[int, ...]

    def prg(self, seed: int) -> Vector:
        return (self.masks[seed],) if seed < len(self.masks) else super().prg(seed)


def probe_masked_inputs(modulus: int, inputs: Vector, *tables: tuple[int, ...]) -> list[Any]:
    """Mask the inputs of three clients with each table of masks.

    Entry i of a table is the self-mask of client i. Entry 3 + i is the mask of the other two clients.
    """
    ids, views = ("n1", "n2", "n3"), []
    for table in tables:
        view = []
        for i, id in enumerate(ids):
            client: Any = make_node(_IdealClient, id, (*ids, SERVER), system=(), storage={}, seed="")
            client.on_start()
            client.modulus, client.length, client.masks, client.revealed = modulus, 1, table, {}
            client.self_seed = i
            client.pairwise_seeds = {peer: 6 - i - j for j, peer in enumerate(ids) if j != i}
            view.append(client.mask_input((inputs[i],))[0])
        views.append(view)
    return views


def probe_schnorr(group: Group, seed: int, oracle: int | None, *calls: tuple[Any, ...]) -> list[Any]:
    """Make each call (method, *arguments) on one object. Returns (result, last hash) for each."""
    schnorr = Schnorr(group, Random(seed).randrange, oracle)
    return [(getattr(schnorr, method)(*arguments), schnorr.last_hash) for method, *arguments in calls]


class _RecordingSchnorr(Schnorr):
    hashes: tuple[int, ...] = ()

    def hash_to_scalar(self, *values: object) -> int:
        self.hashes += (super().hash_to_scalar(*values),)
        return self.hashes[-1]


def probe_ring_challenges(group: Group, *arguments: Any) -> tuple[int, ...]:
    """Return every hash that `ring_verify` computes, as anyone who has the signature can."""
    schnorr = _RecordingSchnorr(group, Random(0).randrange)
    schnorr.ring_verify(*arguments)
    return schnorr.hashes


def probe_forgery(group: Group, seed: int, public_key: int, context: str) -> Any:
    """Run `forge_proof` against your verifier."""
    return forge_proof(Schnorr(group, Random(seed).randrange), public_key, context)


def probe_all_signatures(group: Group, *arguments: Any) -> list[Any]:
    """Enumerate every ring signature that one member can produce."""
    return enumerate_outcomes(lambda draw: Schnorr(group, draw).ring_sign(*arguments))


def probe_issue(signing_key: bytes, seed: int, *requests: tuple[Any, ...]) -> list[Any]:
    """Have one issuer answer each (serial, holder key, claims as pairs, expires)."""
    issuer = Issuer(signing_key, seed)
    return [issuer.issue(serial, key, dict(claims), expires) for serial, key, claims, expires in requests]


def probe_present(wallet: tuple[Any, ...], *requests: tuple[Any, ...]) -> list[Any]:
    """Have one holder answer each (names, audience, nonce)."""
    holder = Holder(*wallet)
    return [holder.present(*request) for request in requests]


def probe_verify(id: str, issuer_key: bytes, nonces: frozenset[bytes], *cases: tuple[Any, ...]) -> list[Any]:
    """Ask one verifier about each (revoked, presentation, now)."""
    verifier, results = Verifier(id, issuer_key), []
    verifier.nonces.update(nonces)
    for verifier.revoked, presentation, now in cases:
        results.append(verifier.verify(presentation, now))
    return results
