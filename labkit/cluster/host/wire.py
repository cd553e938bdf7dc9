"""The transport between nodes: TCP with a challenge-response handshake, then msgpack frames.

Each node opens one connection to each peer, and messages flow one way on it. After the handshake, it carries
*frames*, ``[time_us, number, message]``. The message is already serialized, and has a size limit.

There is no encryption, retransmission or acknowledgment: messages in flight are lost if a connection breaks.

In the handshake, both nodes prove that they know the cluster's secret:

1. The listening end (``Incoming``) sends its nonce.
2. The connecting end (``Outgoing``) sends a *greeting*: its node id, its nonce and its proof.
3. The listening end sends its proof.

A proof is an HMAC of both nonces. Each direction uses its own label, to prevent reflection attacks.
"""

import asyncio
import hmac
import secrets
from collections.abc import Callable
from typing import Any, Protocol

from labkit.nodes.message import NodeId

FRAME_BYTES_MAX = 8 * 1024 * 1024
BUFFER_BYTES_MAX = 64 * 1024 * 1024
GREETING_BYTES_MAX = 1024
STRING_BYTES_MAX = 1024
SOCKET_READ_BYTES = 256 * 1024
"""The most data that asyncio passes to ``data_received`` at once."""

HANDSHAKE_TIMEOUT_S = 5
RETRY_DELAY_S = 0.1

Frame = tuple[int, int, bytes]
"""A message in transit, as (send time in microseconds, message number, packed message)."""

NONCE_BYTES = 32
PROOF_BYTES = 32
GREETING_LABEL_PREFIX = b"to "
"""The greeting's proof is labelled with this prefix and the listening end's id, as in ``b"to n2"``."""
RESPONSE_LABEL = b"back"
"""The label of the listening end's proof."""


class Receiver(Protocol):
    """The node or client at the local end of a connection."""

    secret: bytes
    id: NodeId

    def knows(self, peer: Any) -> bool:
        """Whether `peer` is another member of the cluster."""

    def arrived(self, source: NodeId, frames: list[Frame]) -> None:
        """Handle frames from `source`, in order."""


class Incoming(asyncio.Protocol):
    """A connection that a peer opened to us."""

    def __init__(self, receiver: Receiver) -> None:
        self._receiver = receiver
        self._source = ""  # the peer's id, once it is authenticated
        self._nonce = secrets.token_bytes(NONCE_BYTES)
        self._unpacker = _new_unpacker(GREETING_BYTES_MAX)

    def connection_made(self, transport: Any) -> None:
        self._transport = transport
        self._handshake_timer = asyncio.get_running_loop().call_later(HANDSHAKE_TIMEOUT_S, transport.abort)
        transport.write(self._nonce)

    def connection_lost(self, error: Exception | None) -> None:
        self._handshake_timer.cancel()

    def data_received(self, data: bytes) -> None:
        try:
            frames = _feed(self._unpacker, data)
            awaits_greeting = not self._source
            if frames and awaits_greeting:
                self._accept_greeting(frames.pop(0))
            if frames:
                _validate_frames(frames)
        except ValueError, TypeError:
            self._transport.abort()
            return
        if frames:
            self._receiver.arrived(self._source, frames)

    def _accept_greeting(self, greeting: Any) -> None:
        """Authenticate the peer and send our own proof. Raises ValueError if authentication fails."""
        source, peer_nonce, peer_proof = greeting
        expected = proof(
            self._receiver.secret, GREETING_LABEL_PREFIX + self._receiver.id.encode(), self._nonce, peer_nonce
        )
        if not hmac.compare_digest(peer_proof, expected) or not self._receiver.knows(source):
            raise ValueError("the peer failed authentication")

        self._source = source
        self._unpacker = _new_unpacker(FRAME_BYTES_MAX)
        self._handshake_timer.cancel()
        self._transport.write(proof(self._receiver.secret, RESPONSE_LABEL, peer_nonce, self._nonce))


class Outgoing(asyncio.Protocol):
    """A connection to one peer. ``send(frame)`` queues a frame, and ``flush`` writes the queue to the socket.

    The effect of ``flush`` depends on the connection's state:

    - Disconnected: it starts connecting. Within ``RETRY_DELAY_S`` of a failed attempt, it drops the frames.
    - Connecting (``_connecting`` is set): the frames wait, and are dropped if the attempt fails.
    - Authenticated (``_ready``): it writes the frames.

    Dropped frames are reported by calling ``lost(peer, frames)``.
    """

    def __init__(self, sender: Receiver, peer: NodeId, lost: Callable[[NodeId, list[Frame]], None]) -> None:
        import msgpack

        self._sender = sender
        self._peer = peer
        self._on_lost = lost
        self._pack = msgpack.Packer().pack
        self._address: tuple[str, int] | None = None
        self._queue: list[Frame] = []
        self.send = self._queue.append

        self._transport: Any = None
        self._connecting: asyncio.Task[None] | None = None
        self._ready = False
        self._retry_at = 0.0

        # The state of the handshake, which ``_establish`` sets for each attempt.
        self._handshake: ConnectingHandshake
        self._authenticated: asyncio.Future[bool]

    def set_address(self, address: tuple[str, int]) -> asyncio.Task[None] | None:
        """Connect to `address` if necessary, and return the attempt that is in progress, if there is one.

        Messages in flight to an earlier address are lost.
        """
        if self._address not in (None, address):
            self.close()
            self._drop_queue()
        self._address = address
        if not self._ready:
            self._retry_at = 0.0
            self._connect()
        return self._connecting

    def close(self) -> None:
        """Abort the connection, if there is one."""
        if self._connecting:
            self._connecting.cancel()
        if self._transport:
            self._transport.abort()
        self._transport = None
        self._connecting = None
        self._ready = False

    def flush(self) -> None:
        """Write the queued frames, or start connecting. Drop the frames if the send buffer is full."""
        if not self._ready:
            self._connect()
        elif self._transport.get_write_buffer_size() > BUFFER_BYTES_MAX:
            self._drop_queue()
        else:
            self._transport.write(b"".join(map(self._pack, self._queue)))
            self._queue.clear()

    def _drop_queue(self) -> None:
        frames = self._queue[:]
        self._queue.clear()
        if frames:
            self._on_lost(self._peer, frames)

    def _connect(self) -> None:
        """Start connecting. Drop the queue instead if the address is unknown, or it is too soon to retry."""
        if self._connecting:
            return
        loop = asyncio.get_running_loop()
        if self._address is None or loop.time() < self._retry_at:
            self._drop_queue()
        else:
            self._connecting = loop.create_task(self._establish(self._address))

    async def _establish(self, address: tuple[str, int]) -> None:
        """Connect and complete the handshake, then write the queued frames."""
        self._authenticated = asyncio.get_running_loop().create_future()
        self._handshake = ConnectingHandshake(self._sender.secret, self._sender.id, self._peer)
        try:
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_S):
                await asyncio.get_running_loop().create_connection(lambda: self, *address)
                self._ready = await self._authenticated
        except OSError:  # includes TimeoutError
            self._ready = False

        self._connecting = None
        if self._ready:
            self.flush()
        else:
            self._back_off()

    def _back_off(self) -> None:
        if self._transport:
            self._transport.abort()
        self._transport = None
        self._ready = False
        self._retry_at = asyncio.get_running_loop().time() + RETRY_DELAY_S
        self._drop_queue()

    def connection_made(self, transport: Any) -> None:
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        """Receive the peer's handshake: its nonce, then its proof. The peer sends no other data."""
        self._handshake.receive(data)
        if self._handshake.is_greeting_due():
            self._transport.write(self._handshake.greeting())
        elif self._handshake.is_complete() and not self._authenticated.done():
            self._authenticated.set_result(self._handshake.is_peer_authentic())

    def connection_lost(self, error: Exception | None) -> None:
        if not self._authenticated.done():
            self._authenticated.set_result(False)
        elif self._ready:
            self._transport = None
            self._ready = False
            self._drop_queue()


def _new_unpacker(bytes_max: int) -> Any:
    """Return a streaming msgpack decoder that rejects payloads of more than `bytes_max` bytes."""
    import msgpack

    return msgpack.Unpacker(
        use_list=False,
        max_buffer_size=bytes_max + SOCKET_READ_BYTES,
        max_bin_len=bytes_max,
        max_str_len=STRING_BYTES_MAX,
    )


def _feed(unpacker: Any, data: bytes) -> list[Any]:
    """Feed `data` to a streaming decoder, and return the values that are now complete."""
    import msgpack

    try:
        unpacker.feed(data)
        return list(unpacker)
    except msgpack.UnpackException as error:
        raise ValueError(f"not msgpack, or too much of it: {error}") from error


def _validate_frames(frames: list[Any]) -> None:
    """Raise ValueError or TypeError unless each item is a ``Frame``. For speed, this checks whole columns."""
    times, numbers, messages = zip(*frames, strict=True)
    header_types = {*map(type, times), *map(type, numbers)}
    message_types = {*map(type, messages)}
    if header_types != {int} or message_types != {bytes}:
        raise ValueError("not frames")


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
