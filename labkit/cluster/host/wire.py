"""The transport between nodes: TCP with a challenge-response handshake, then msgpack frames.

Each node opens one connection to each peer, and messages flow one way on it. Before any frame is read, the
two ends exchange nonces. Each end then sends an HMAC of both nonces to prove that it knows the cluster's
secret. Each direction uses its own label, to prevent reflection attacks. A frame is ``[time_us, number,
message]``. The message has a size limit, and decodes only to plain data and the program's own message
classes.

There is no encryption, retransmission or acknowledgment: messages in flight are lost if a connection breaks.
"""

from __future__ import annotations

import asyncio
import hmac
import secrets
from collections.abc import Callable
from typing import Any, Protocol

from labkit.nodes.message import NodeId

FRAME_BYTES_MAX = 8 << 20
BUFFER_BYTES_MAX = 64 << 20
GREETING_BYTES_MAX = 1024
HANDSHAKE_S = 5
RETRY_S = 0.1
NONCE_BYTES = 32

Frame = tuple[int, int, bytes]
"""A message in transit, as (send time in microseconds, message number, packed message)."""


class Receiver(Protocol):
    """The node or client at the local end of a connection."""

    secret: bytes
    id: NodeId

    def knows(self, peer: Any) -> bool:
        """Whether `peer` is another member of the cluster."""

    def arrived(self, source: NodeId, frames: list[Frame]) -> None:
        """Handle frames from `source`, in order."""


def proof(secret: bytes, label: bytes, *parts: bytes) -> bytes:
    """Return the HMAC-SHA256 of `label` and the nonces, which proves knowledge of `secret`."""
    return hmac.digest(secret, b"|".join([label, *parts]), "sha256")


class Incoming(asyncio.Protocol):
    """A connection that a peer opened to us."""

    def __init__(self, receiver: Receiver) -> None:
        self._receiver, self._source, self._nonce = receiver, "", secrets.token_bytes(NONCE_BYTES)
        self._unpacker = _unpacker(GREETING_BYTES_MAX)

    def connection_made(self, transport: Any) -> None:
        self._transport = transport
        self._deadline = asyncio.get_running_loop().call_later(HANDSHAKE_S, transport.abort)
        transport.write(self._nonce)

    def connection_lost(self, error: Exception | None) -> None:
        self._deadline.cancel()

    def data_received(self, data: bytes) -> None:
        try:
            frames = _unpacked(self._unpacker, data)
            if frames and not self._source:
                self._greet(frames.pop(0))
            if frames:
                _check(*zip(*frames, strict=True))
        except (ValueError, TypeError):
            self._transport.abort()
            return
        if frames:
            self._receiver.arrived(self._source, frames)

    def _greet(self, greeting: Any) -> None:
        """Authenticate the peer and send our own proof. Raises ValueError if authentication fails."""
        source, nonce, proven = greeting
        expected = proof(self._receiver.secret, b"to " + self._receiver.id.encode(), self._nonce, nonce)
        if not hmac.compare_digest(proven, expected) or not self._receiver.knows(source):
            raise ValueError("the peer failed authentication")
        self._source, self._unpacker = source, _unpacker(FRAME_BYTES_MAX)
        self._deadline.cancel()
        self._transport.write(proof(self._receiver.secret, b"back", nonce, self._nonce))


class Outgoing(asyncio.Protocol):
    """A connection to one peer. Frames are queued while connecting, and dropped if connecting fails."""

    def __init__(self, sender: Receiver, peer: NodeId, lost: Callable[[NodeId, list[Frame]], None]) -> None:
        import msgpack

        self._sender, self._peer, self._lost = sender, peer, lost
        self._pack = msgpack.Packer().pack
        self._address: tuple[str, int] | None = None
        self._waiting: list[Frame] = []
        self.send = self._waiting.append
        self._transport: Any = None
        self._connecting: asyncio.Task[None] | None = None
        self._ready, self._retry_at = False, 0.0

    def locate(self, address: tuple[str, int]) -> None:
        """Reconnect if the peer's address has changed. Messages in flight to the old address are lost."""
        if address != self._address:
            self.close()
            self._address, self._retry_at = address, 0.0
            self._connect()

    def close(self) -> None:
        """Abort the connection, if there is one."""
        if self._connecting:
            self._connecting.cancel()
        if self._transport:
            self._transport.abort()
        self._transport, self._connecting, self._ready = None, None, False

    def push(self) -> None:
        """Write the queued frames, or start connecting. Drop the frames if the send buffer is full."""
        if not self._ready:
            self._connect()
        elif self._transport.get_write_buffer_size() > BUFFER_BYTES_MAX:
            self._drop()
        else:
            self._transport.write(b"".join(map(self._pack, self._waiting)))
            self._waiting.clear()

    def _drop(self) -> None:
        frames = self._waiting[:]
        self._waiting.clear()
        if frames:
            self._lost(self._peer, frames)

    def _connect(self) -> None:
        if self._connecting:
            return
        loop = asyncio.get_running_loop()
        if self._address is None or loop.time() < self._retry_at:
            self._drop()
        else:
            self._connecting = loop.create_task(self._make(self._address))

    async def _make(self, address: tuple[str, int]) -> None:
        self._greeted: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._received, self._nonce = b"", secrets.token_bytes(NONCE_BYTES)
        try:
            async with asyncio.timeout(HANDSHAKE_S):
                await asyncio.get_running_loop().create_connection(lambda: self, *address)
                self._ready = await self._greeted
        except OSError:  # includes TimeoutError
            self._ready = False
        self._connecting = None
        if self._ready:
            self.push()
        else:
            self._fail()

    def _fail(self) -> None:
        if self._transport:
            self._transport.abort()
        self._transport, self._ready = None, False
        self._retry_at = asyncio.get_running_loop().time() + RETRY_S
        self._drop()

    def connection_made(self, transport: Any) -> None:
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        """Receive the peer's handshake: its nonce, then its proof. The peer sends no other data."""
        import msgpack

        self._received += data
        theirs, proven = self._received[:NONCE_BYTES], self._received[NONCE_BYTES:]
        if len(self._received) == NONCE_BYTES:
            mine = proof(self._sender.secret, b"to " + self._peer.encode(), theirs, self._nonce)
            self._transport.write(msgpack.packb([self._sender.id, self._nonce, mine]))
        elif len(self._received) >= 2 * NONCE_BYTES and not self._greeted.done():
            expected = proof(self._sender.secret, b"back", self._nonce, theirs)
            self._greeted.set_result(hmac.compare_digest(proven, expected))

    def connection_lost(self, error: Exception | None) -> None:
        if not self._greeted.done():
            self._greeted.set_result(False)
        elif self._ready:
            self._transport, self._ready = None, False
            self._drop()


def _unpacker(bytes_max: int) -> Any:
    import msgpack

    limits = {"max_buffer_size": bytes_max + (256 << 10), "max_bin_len": bytes_max, "max_str_len": 1024}
    return msgpack.Unpacker(use_list=False, **limits)


def _unpacked(unpacker: Any, data: bytes) -> list[Any]:
    import msgpack

    try:
        unpacker.feed(data)
        return list(unpacker)
    except msgpack.UnpackException as error:
        raise ValueError(f"not msgpack, or too much of it: {error}") from error


def _check(times: tuple[Any, ...], numbers: tuple[Any, ...], messages: tuple[Any, ...]) -> None:
    if {*map(type, times), *map(type, numbers)} != {int} or {*map(type, messages)} != {bytes}:
        raise ValueError("not frames")
