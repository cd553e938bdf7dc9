"""Given code for lab 19: cryptographic primitives and certificates.

The certificate format is for teaching only; real systems use X.509.

Every primitive is a thin wrapper around the `cryptography` package, with keys as bytes so that they
are plain data. Keys are derived from public seeds to make runs reproducible. A real system must
draw them from the operating system, for example with `secrets.token_bytes`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cryptography.exceptions import InvalidSignature, InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from labkit import message
from labkit.testing import canonical, encode

RandBelow = Callable[[int], int]
"""Returns a uniformly random integer from 0 to n - 1."""

TODAY = 1_000
"""Times in certificates, policies and credentials are day numbers."""


def serialize(*values: Any) -> bytes:
    """Encode plain data, including messages. Different values give different bytes."""
    return canonical(encode(_lists_as_tuples(values))).encode()


def _lists_as_tuples(value: Any) -> Any:
    return tuple(map(_lists_as_tuples, value)) if isinstance(value, list | tuple) else value


def sha256(*values: Any) -> bytes:
    """Return the 32-byte hash of any plain data."""
    digest = hashes.Hash(hashes.SHA256())
    digest.update(serialize(*values))
    return digest.finalize()


def hkdf(secret: bytes, *info: Any) -> bytes:
    """Derive a 32-byte key from `secret`. Each `info` gives an independent key."""
    return HKDF(hashes.SHA256(), length=32, salt=None, info=sha256(*info)).derive(secret)


def ed25519_public_key(signing_key: bytes) -> bytes:
    """Return the public key that verifies the signatures of `signing_key`."""
    return Ed25519PrivateKey.from_private_bytes(signing_key).public_key().public_bytes_raw()


def sign(signing_key: bytes, *values: Any) -> bytes:
    """Return an Ed25519 signature over any plain data."""
    return Ed25519PrivateKey.from_private_bytes(signing_key).sign(serialize(*values))


def verify_signature(public_key: bytes, signature: bytes, *values: Any) -> bool:
    """Return whether the owner of `public_key` signed exactly these values."""
    try:
        Ed25519PublicKey.from_public_bytes(public_key).verify(signature, serialize(*values))
    except InvalidSignature, ValueError:
        return False
    return True


def x25519_public_key(private_key: bytes) -> bytes:
    """Return the Diffie-Hellman public key for a 32-byte private key."""
    return X25519PrivateKey.from_private_bytes(private_key).public_key().public_bytes_raw()


def x25519_exchange(private_key: bytes, peer_public_key: bytes) -> bytes:
    """Return the Diffie-Hellman shared secret. Raises ValueError for a malformed key."""
    peer = X25519PublicKey.from_public_bytes(peer_public_key)
    return X25519PrivateKey.from_private_bytes(private_key).exchange(peer)


def aead_encrypt(key: bytes, nonce: int, plaintext: bytes, *associated_data: Any) -> bytes:
    """Encrypt with ChaCha20-Poly1305, and append a 16-byte authentication tag.

    The tag also covers `associated_data`, which is not encrypted or included.
    """
    if not 0 <= nonce < 1 << 96:
        raise ValueError(f"the nonce must be from 0 to 2**96 - 1, but it is {nonce}")
    return ChaCha20Poly1305(key).encrypt(nonce.to_bytes(12), plaintext, serialize(*associated_data))


def aead_decrypt(key: bytes, nonce: int, ciphertext: bytes, *associated_data: Any) -> bytes | None:
    """Return the plaintext, or None unless every argument matches the encryption."""
    if not 0 <= nonce < 1 << 96:
        return None
    try:
        return ChaCha20Poly1305(key).decrypt(nonce.to_bytes(12), ciphertext, serialize(*associated_data))
    except InvalidTag:
        return None


def flip_bit(data: bytes, position: int = 0) -> bytes:
    """Return `data` with the lowest bit of one byte inverted."""
    changed = bytearray(data)
    changed[position] ^= 1
    return bytes(changed)


# -- Certificates ------------------------------------------------------------------------------------

_CA_SIGNING_KEY = sha256("certificate authority")
CA_PUBLIC_KEY = ed25519_public_key(_CA_SIGNING_KEY)


@message
class Certificate:
    """The CA's signed statement that `public_key` belongs to `subject`."""

    subject: str
    serial: int
    expires: int
    public_key: bytes
    signature: bytes


@message
class Identity:
    """A node's name, its private signing key and its certificate."""

    id: str
    signing_key: bytes
    certificate: Certificate


def enroll(subject: str, serial: int = 1, expires: int = TODAY + 90, ca_key: bytes = b"") -> Identity:
    """Create an identity, with a certificate from the lab's CA or from `ca_key`."""
    signing_key = sha256("signing key", subject)
    body = subject, serial, expires, ed25519_public_key(signing_key)
    return Identity(subject, signing_key, Certificate(*body, sign(ca_key or _CA_SIGNING_KEY, *body)))


def verify_certificate(certificate: Certificate, now: int) -> bool:
    """Return whether the CA signed `certificate` and it has not expired."""
    c = certificate
    body = c.subject, c.serial, c.expires, c.public_key
    is_genuine = verify_signature(CA_PUBLIC_KEY, c.signature, *body)
    return is_genuine and now < c.expires


# -- Exhaustive enumeration --------------------------------------------------------------------------

OUTCOMES_MAX = 4_000
DRAWS_MAX = 20


def enumerate_outcomes(experiment: Callable[[RandBelow], Any]) -> list[tuple[Any, int]]:
    """Run `experiment(randbelow)` once for every sequence of values that `randbelow` can return.

    Returns (result, d) for each run, where 1 / d is the probability of that run.
    """
    outcomes: list[tuple[Any, int]] = []
    pending: list[tuple[int, ...]] = [()]
    while pending:
        tape = _Tape(pending.pop(), pending, OUTCOMES_MAX - len(outcomes))
        outcomes.append((experiment(tape.randbelow), tape.denominator))
    return outcomes


class _Tape:
    """Replays a prefix of draws. After that it draws 0, and queues the other values for later runs."""

    def __init__(self, prefix: tuple[int, ...], pending: list[tuple[int, ...]], runs_left: int) -> None:
        self.prefix, self.pending, self.runs_left = prefix, pending, runs_left
        self.drawn: tuple[int, ...] = ()
        self.denominator = 1

    def randbelow(self, n: int) -> int:
        if n < 1:
            raise ValueError(f"randbelow({n}) has no possible value; pass a positive number")
        is_new = len(self.drawn) >= len(self.prefix)
        if is_new and (len(self.pending) + n > self.runs_left or len(self.drawn) >= DRAWS_MAX):
            raise ValueError(
                "there are too many random outcomes to enumerate; draw only the values that you need, "
                "from the range that you need, and never redraw one"
            )
        if is_new:
            self.pending.extend((*self.drawn, value) for value in range(1, n))
        self.drawn += (0 if is_new else self.prefix[len(self.drawn)],)
        self.denominator *= n
        return self.drawn[-1]
