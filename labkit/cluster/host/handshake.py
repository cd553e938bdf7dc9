"""The challenge-response handshake with which two nodes prove that they know the cluster's secret.

The handshake has three steps:

1. The listening end (``Incoming``) sends its nonce.
2. The connecting end (``Outgoing``) sends a *greeting*: its node id, its nonce and its proof.
3. The listening end sends its proof.

A proof is an HMAC of both nonces. Each direction uses its own label, to prevent reflection attacks.
"""

from __future__ import annotations

import hmac
import secrets

from labkit.nodes.message import NodeId

NONCE_BYTES = 32
PROOF_BYTES = 32
GREETING_LABEL_PREFIX = b"to "
"""The proof in step 2 is labelled with this prefix and the listening end's id, as in ``b"to n2"``."""
RESPONSE_LABEL = b"back"
"""The label of the proof in step 3."""


def proof(secret: bytes, label: bytes, *parts: bytes) -> bytes:
    """Return the HMAC-SHA256 of `label` and the nonces, which proves knowledge of `secret`."""
    return hmac.digest(secret, b"|".join([label, *parts]), "sha256")


class ConnectingHandshake:
    """The connecting end's state during one attempt. It does no I/O."""

    def __init__(self, secret: bytes, own_id: NodeId, peer: NodeId) -> None:
        self._secret = secret
        self._own_id = own_id
        self._peer = peer
        self._nonce = secrets.token_bytes(NONCE_BYTES)
        self._peer_nonce = b""
        self._peer_proof = b""

    def receive(self, data: bytes) -> None:
        """Add bytes from the peer, which sends its nonce and then its proof, in pieces of any size."""
        missing = NONCE_BYTES - len(self._peer_nonce)
        self._peer_nonce += data[:missing]
        self._peer_proof += data[missing:]

    def is_greeting_due(self) -> bool:
        """Whether step 1 has just finished."""
        return len(self._peer_nonce) == NONCE_BYTES and not self._peer_proof

    def greeting(self) -> bytes:
        """Return the bytes to send in step 2."""
        import msgpack

        label = GREETING_LABEL_PREFIX + self._peer.encode()
        own_proof = proof(self._secret, label, self._peer_nonce, self._nonce)
        return bytes(msgpack.packb([self._own_id, self._nonce, own_proof]))

    def is_complete(self) -> bool:
        """Whether step 3 has finished."""
        return len(self._peer_proof) >= PROOF_BYTES

    def is_peer_authentic(self) -> bool:
        """Whether the peer's proof is correct."""
        expected = proof(self._secret, RESPONSE_LABEL, self._nonce, self._peer_nonce)
        return hmac.compare_digest(self._peer_proof, expected)
