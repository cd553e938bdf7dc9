"""Given code for lab 19a: a handshake, a record layer and a policy decision point.

The handshake borrows ideas from TLS 1.3 (RFC 9846), and the anti-replay window is that of IPsec
(RFC 4303). For teaching only: the primitives are fit for production, but this protocol has had no
security analysis.
"""

from __future__ import annotations

from typing import Any

from cryptography.hazmat.primitives.asymmetric.mlkem import MLKEM768PrivateKey, MLKEM768PublicKey
from given import TODAY, Certificate, Identity, enroll, hkdf, x25519_exchange, x25519_public_key

from labkit import Storage, message, unwritten

WINDOW_SIZE = 64


@message
class ClientHello:
    """The client's key shares, for a handshake with the node `server`."""

    server: str
    certificate: Certificate
    x25519_key: bytes
    mlkem_key: bytes
    signature: bytes


@message
class ServerHello:
    """The server's key shares, in reply to one ClientHello."""

    certificate: Certificate
    x25519_key: bytes
    mlkem_ciphertext: bytes
    signature: bytes


class Handshake:
    """One side of one handshake with `peer`. Its ephemeral keys are derived from `seed`."""

    client_hello = unwritten("19.1")
    server_hello = unwritten("19.1")
    client_finish = unwritten("19.1")
    derive_session_key = unwritten("19.1")

    def __init__(self, identity: Identity, peer: str, seed: bytes, now: int = TODAY) -> None:
        self.id, self.peer, self.now = identity.id, peer, now
        self.signing_key, self.certificate = identity.signing_key, identity.certificate
        self._seed = seed
        self.x25519_key = x25519_public_key(hkdf(seed, "x25519"))
        self.mlkem_key = self._encapsulation_key()

    def __repr__(self) -> str:
        return f"Handshake({self.id}, {self.peer})"

    def exchange(self, x25519_key: bytes) -> bytes:
        """Return the X25519 secret, given the peer's public key."""
        return x25519_exchange(hkdf(self._seed, "x25519"), x25519_key)

    def encapsulate(self, mlkem_key: bytes) -> tuple[bytes, bytes]:
        """Return a new (ML-KEM secret, ciphertext) for the peer's key."""
        return MLKEM768PublicKey.from_public_bytes(mlkem_key).encapsulate()

    def decapsulate(self, mlkem_ciphertext: bytes) -> bytes:
        """Return the ML-KEM secret in a ciphertext for `self.mlkem_key`."""
        return self._decapsulation_key().decapsulate(mlkem_ciphertext)

    def _decapsulation_key(self) -> MLKEM768PrivateKey:
        return MLKEM768PrivateKey.from_seed_bytes(hkdf(self._seed, "d") + hkdf(self._seed, "z"))

    def _encapsulation_key(self) -> bytes:
        return self._decapsulation_key().public_key().public_bytes_raw()


class SeededHandshake(Handshake):
    """For simulations only: a second X25519 exchange substitutes for ML-KEM.

    ML-KEM encapsulation uses the operating system's randomness, so its runs cannot be replayed.
    The substitute has the same interface, but it is not post-quantum.
    """

    def encapsulate(self, mlkem_key: bytes) -> tuple[bytes, bytes]:
        return self.decapsulate(mlkem_key), self._encapsulation_key()

    def decapsulate(self, mlkem_ciphertext: bytes) -> bytes:
        return x25519_exchange(hkdf(self._seed, "substitute"), mlkem_ciphertext)

    def _encapsulation_key(self) -> bytes:
        return x25519_public_key(hkdf(self._seed, "substitute"))


def agree_on_key(client: str, server: str, seed: bytes) -> bytes | None:
    """Run an undisturbed handshake, and return the server's session key."""
    hello = SeededHandshake(enroll(client), server, hkdf(seed, client)).client_hello()
    accepted = SeededHandshake(enroll(server), client, hkdf(seed, server)).server_hello(hello)
    return accepted[1] if accepted else None


@message
class Record:
    """One encrypted message. The sequence number travels in the clear."""

    sequence_number: int
    ciphertext: bytes


@message
class ReplayWindow:
    """The sequence numbers accepted so far. Immutable, so it can be saved."""

    highest: int = -1
    bitmap: int = 0  # bit i is set if highest - i has been accepted

    def is_fresh(self, number: int) -> bool:
        """Return whether `number` is neither a duplicate nor too old."""
        age = self.highest - number
        return age < 0 or (age < WINDOW_SIZE and not self.bitmap >> age & 1)

    def mark(self, number: int) -> ReplayWindow:
        """Return a new window in which `number` has been accepted."""
        highest = max(self.highest, number)
        bitmap = self.bitmap << min(highest - self.highest, WINDOW_SIZE)
        bitmap |= 1 << min(highest - number, WINDOW_SIZE)
        return ReplayWindow(highest, bitmap % (1 << WINDOW_SIZE))


class SessionStorage:
    """The part of a node's stable storage that belongs to one session."""

    def __init__(self, storage: Storage, session_id: str) -> None:
        self._storage, self._prefix = storage, f"{session_id}."

    def save(self, **fields: Any) -> None:
        """Persist plain data atomically."""
        self._storage.save(**{self._prefix + name: value for name, value in fields.items()})

    def get(self, name: str, default: Any = None) -> Any:
        """Return the value last saved under `name`, or `default`."""
        return self._storage.get(self._prefix + name, default)


class SecureChannel:
    """One end of a session. Both ends have the same `key`, and keep it across restarts."""

    restore = unwritten("19.2")
    encrypt = unwritten("19.2")
    decrypt = unwritten("19.2")

    def __init__(self, id: str, peer: str, key: bytes, storage: SessionStorage | None = None) -> None:
        self.id, self.peer, self.key = id, peer, key
        self.storage = storage or SessionStorage(Storage({}, []), "in memory")
        self.restore()

    def __repr__(self) -> str:
        return f"SecureChannel({self.id}, {self.peer})"


@message
class Request:
    """`subject` asks to perform `action` on `resource`."""

    subject: str
    action: str
    resource: str
    origin: str  # "cluster" or "internet"


@message
class Policy:
    """`subject` may perform `action` on `resource` before day `expires`."""

    subject: str
    action: str
    resource: str
    expires: int


class PolicyDecisionPoint:
    """Decides whether to grant a request. `revoked` holds the serial numbers of revoked certificates."""

    authorize = unwritten("19.3")

    def __init__(self, policies: tuple[Policy, ...] = (), revoked: frozenset[int] = frozenset()) -> None:
        self.policies, self.revoked = policies, revoked
