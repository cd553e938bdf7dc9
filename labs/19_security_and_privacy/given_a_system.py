"""Given code for lab 19a: a leader that replicates payments, and an adversary on every link.

The replication protocol is a fragment of Raft: it has terms, but no elections and no retries.
"""

from __future__ import annotations

import json
from dataclasses import fields, replace
from typing import Any

from given import enroll, flip_bit, serialize, sha256
from given_a_secure_channels import (
    ClientHello,
    Handshake,
    Record,
    SecureChannel,
    SeededHandshake,
    ServerHello,
    SessionStorage,
    agree_on_key,
)

from labkit import Node, NodeId, message
from labkit.testing import decode

LEADER, MALLORY = "n1", "mallory"
PAYMENTS = (("c1", 20), ("c2", 35), ("c3", 50))
PAYMENT_INTERVAL_MS = 60


@message
class Packet:
    """What travels on the network. As in IP, nothing guarantees that `source` is true."""

    source: str
    destination: str
    payload: Any


@message
class Payment:
    """The leader's instruction to pay `payee`."""

    term: int
    number: int
    payee: str
    euros: int


@message
class Ack:
    """A follower's acknowledgement, with its current term."""

    term: int
    number: int

    __label__ = "Ack({0.term}, {0.number})"


@message
class Encrypted:
    """A record of one session."""

    session_id: str
    record: Record


FORGED_PAYMENT = Payment(1, 2, "c4", 900)


class Replica(Node):
    """The leader sends three payments. It steps down if it sees a higher term."""

    def on_start(self) -> None:
        self.term, self.is_leader = 1, self.id == LEADER
        self.paid: tuple[tuple[str, int], ...] = self.storage.get("paid", ())
        if self.is_leader:
            self.on_timer("pay")

    def on_timer(self, name: Any) -> None:
        if self.is_leader and len(self.paid) < len(PAYMENTS):
            self.pay(*PAYMENTS[len(self.paid)])
            for peer in self.peers:
                if peer != MALLORY:
                    self.send(peer, Payment(self.term, len(self.paid), *self.paid[-1]))
            self.set_timer("pay", PAYMENT_INTERVAL_MS)

    def pay(self, payee: str, euros: int) -> None:
        self.paid += ((payee, euros),)
        self.storage.save(paid=self.paid)

    def send(self, peer: NodeId, message: Any) -> None:
        super().send(MALLORY, Packet(self.id, peer, message))

    def on_message(self, source: NodeId, message: Packet) -> None:
        self.receive(message.source, message.payload)

    def receive(self, peer: NodeId, message: Any) -> None:
        if message.term > self.term:
            self.term, self.is_leader = message.term, False
        if isinstance(message, Payment) and peer == LEADER:
            self.pay(message.payee, message.euros)
            self.send(peer, Ack(self.term, message.number))


class SecureReplica(Replica):
    """The same replica, with `send` and `receive` running over your handshake and channel."""

    handshake_class: type[Handshake] = SeededHandshake

    def on_start(self) -> None:
        self._identity = enroll(self.id)
        self._handshakes: dict[NodeId, tuple[Handshake, ClientHello]] = {}
        self._queued: dict[NodeId, list[Any]] = {}
        self._channels: dict[str, SecureChannel] = {}
        self._current: dict[NodeId, str] = dict(self.storage.get("current", ()))
        self.rejected = 0
        for session_id, peer, key in self.storage.get("sessions", ()):
            self._open(session_id, peer, key)
        super().on_start()

    def send(self, peer: NodeId, message: Any) -> None:
        if session_id := self._current.get(peer):
            record = self._channels[session_id].encrypt(serialize(message))
            self._audit("sent", peer, message)
            super().send(peer, Encrypted(session_id, record))
            return
        self._queued.setdefault(peer, []).append(message)
        if peer not in self._handshakes:
            handshake = self._new_handshake(peer)
            self._handshakes[peer] = handshake, handshake.client_hello()
        self._send_hello(peer, self._handshakes[peer][1])

    def receive(self, peer: NodeId, message: Any) -> None:
        match message:
            case ClientHello():
                is_accepted = self._on_client_hello(peer, message)
            case ServerHello():
                is_accepted = self._on_server_hello(peer, message)
            case _:
                is_accepted = isinstance(message, Encrypted) and self._on_encrypted(peer, message)
        self.rejected += not is_accepted

    def _on_client_hello(self, peer: NodeId, hello: ClientHello) -> bool:
        accepted = self._new_handshake(peer).server_hello(hello)
        if accepted is None:
            return False
        reply, key = accepted
        self._audit("accepted", peer, hello)
        self._add_session(peer, key, hello, reply)
        self._send_hello(peer, reply)
        return True

    def _on_server_hello(self, peer: NodeId, reply: ServerHello) -> bool:
        if peer not in self._handshakes:
            return False
        handshake, hello = self._handshakes[peer]
        key = handshake.client_finish(hello, reply)
        if key is None:
            return False
        del self._handshakes[peer]
        self._audit("accepted", peer, reply)
        self._current[peer] = self._add_session(peer, key, hello, reply)
        self.storage.save(current=tuple(self._current.items()))
        for queued in self._queued.pop(peer):
            self.send(peer, queued)
        return True

    def _on_encrypted(self, peer: NodeId, encrypted: Encrypted) -> bool:
        channel = self._channels.get(encrypted.session_id)
        plaintext = channel.decrypt(encrypted.record) if channel and channel.peer == peer else None
        if plaintext is None:
            return False
        (inner,) = decode(json.loads(plaintext), {"Payment": Payment, "Ack": Ack})
        self._audit("accepted", peer, inner)
        # A ClientHello can be replayed, so a server uses a session only after the client has.
        self._current[peer] = encrypted.session_id
        super().receive(peer, inner)
        return True

    def _new_handshake(self, peer: NodeId) -> Handshake:
        return self.handshake_class(self._identity, peer, self.random.randbytes(32))

    def _send_hello(self, peer: NodeId, hello: ClientHello | ServerHello) -> None:
        self._audit("sent", peer, hello)
        super().send(peer, hello)

    def _add_session(self, peer: NodeId, key: bytes, hello: ClientHello, reply: ServerHello) -> str:
        session_id = sha256(hello, reply)[:6].hex()
        self.storage.save(sessions=(*self.storage.get("sessions", ()), (session_id, peer, key)))
        self._open(session_id, peer, key)
        return session_id

    def _open(self, session_id: str, peer: NodeId, key: bytes) -> None:
        storage = SessionStorage(self.storage, session_id)
        self._channels[session_id] = SecureChannel(self.id, peer, key, storage)

    def _audit(self, event: str, peer: NodeId, message: Any) -> None:
        """Record an event in the trace, where checks and diagrams find it."""
        self.storage.save(audit=(event, peer, message))


class PostQuantumReplica(SecureReplica):
    """Uses real ML-KEM, so its runs cannot be replayed byte for byte."""

    handshake_class = Handshake


class Forger(Node):
    """Relays all packets, but alters the second message in each direction after any handshake."""

    def on_start(self) -> None:
        self.relayed: dict[NodeId, int] = {}

    def on_message(self, source: NodeId, message: Packet) -> None:
        payload = message.payload
        if not isinstance(payload, ClientHello | ServerHello):
            self.relayed[source] = self.relayed.get(source, 0) + 1
            if self.relayed[source] == 2:
                payload = self.alter(payload)
        self.send(message.destination, replace(message, payload=payload))

    def alter(self, payload: Payment | Ack | Encrypted) -> Any:
        if isinstance(payload, Payment):
            return FORGED_PAYMENT
        if isinstance(payload, Ack):
            return replace(payload, term=payload.term + 1)
        record = payload.record
        return replace(payload, record=replace(record, ciphertext=flip_bit(record.ciphertext)))


class Mallory(Node):
    """Relays every packet, and injects one attack with it. The network adds loss and reordering."""

    def on_message(self, source: NodeId, message: Packet) -> None:
        attacks = self.replay, self.reflect, self.redirect, self.tamper, self.downgrade, self.impersonate
        forged = self.random.choice(attacks)(message)
        if forged is not None:
            self.send(forged.destination, forged)
        self.send(message.destination, message)

    def replay(self, packet: Packet) -> Packet:
        return packet

    def reflect(self, packet: Packet) -> Packet:
        return Packet(packet.destination, packet.source, packet.payload)

    def redirect(self, packet: Packet) -> Packet:
        return replace(packet, destination=self.random.choice(self.peers))

    def tamper(self, packet: Packet) -> Packet:
        payload = packet.payload
        if isinstance(payload, Encrypted):
            record = replace(payload.record, sequence_number=payload.record.sequence_number + 1_000)
            return replace(packet, payload=replace(payload, record=record))
        name = self.random.choice(fields(payload)[-3:]).name  # a key share or the signature
        return replace(packet, payload=replace(payload, **{name: flip_bit(getattr(payload, name))}))

    def downgrade(self, packet: Packet) -> Packet | None:
        if isinstance(packet.payload, ClientHello):
            return replace(packet, payload=replace(packet.payload, mlkem_key=b""))
        return None

    def impersonate(self, packet: Packet) -> Packet | None:
        """Pose as another node, with her own valid certificate or with last year's session key."""
        source, destination, payload = packet.source, packet.destination, packet.payload
        if isinstance(payload, Encrypted):
            old_key = agree_on_key(source, destination, b"last year") or bytes(32)
            record = SecureChannel(source, destination, old_key).encrypt(serialize(FORGED_PAYMENT))
            return replace(packet, payload=replace(payload, record=record))
        identity = replace(enroll(MALLORY), id=destination)
        handshake = SeededHandshake(identity, source, self.random.randbytes(32))
        if isinstance(payload, ServerHello):
            return Packet(destination, source, handshake.client_hello())
        accepted = handshake.server_hello(payload)
        return Packet(destination, source, accepted[0]) if accepted else None


def with_adversary(replica: str, adversary: str, replicas: int = 2) -> dict[NodeId, str]:
    """Return the nodes of a system, with the adversary drawn between n1 and the others."""
    followers = {f"n{number}": replica for number in range(2, replicas + 1)}
    return {LEADER: replica, MALLORY: adversary, **followers}
