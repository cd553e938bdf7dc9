"""The components of a real node's host: its clock, log, connections and client operations."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import msgpack
import pytest

from labkit.cluster.host.clients import Calls
from labkit.cluster.host.clock import Clock
from labkit.cluster.host.codec import TAGGED, pack, unpack
from labkit.cluster.host.log_writer import IncarnationLog
from labkit.cluster.host.machine import start_time
from labkit.cluster.host.record import parse
from labkit.cluster.host.wire import FRAME_BYTES_MAX, Incoming, Outgoing, proof
from labkit.nodes.history import Operation
from labkit.nodes.message import encode
from tests.conformance.programs import EVERYTHING, Colour, Got, Put

CLASSES = {"Put": Put, "Got": Got, "Colour": Colour}
SECRET = b"between the two of us"


@pytest.mark.parametrize("value", [*EVERYTHING, EVERYTHING], ids=lambda value: type(value).__name__)
def test_pack_and_unpack_round_trip(value: Any) -> None:
    for whole in (value, Put(value), (value, Put(value))):
        back = unpack(pack(whole), CLASSES)
        assert back == whole
        assert encode(back) == encode(whole), "the types too, and the sign of zero"


@pytest.mark.parametrize(
    "encoded",
    [b"\xc1", {TAGGED: ["message", "Node"]}, {TAGGED: ["message", "Put"]}, {TAGGED: ["message"]},
     {TAGGED: ["message", "Colour", "RED"]}, {TAGGED: ["message", "Put", 1], "more": 1}, {TAGGED: "Put"},
     {TAGGED: ["message", "Put", float("nan")]}, {TAGGED: ["message", "Put", {TAGGED: []}]},
     {TAGGED: ["enum", ["Put", "RED"]]}, msgpack.Timestamp(1), [1, msgpack.ExtType(1, b"raw")],
     {TAGGED: ["set", {TAGGED: ["float", "nan"]}]}],
    ids=repr,
)  # fmt: skip
def test_malformed_bytes_are_rejected(encoded: Any) -> None:
    data = encoded if isinstance(encoded, bytes) else msgpack.packb(encoded)
    with pytest.raises(ValueError, match=r"no|not"):
        unpack(data, CLASSES)


def test_the_clock_is_strictly_increasing_and_respects_causality() -> None:
    clock = Clock(0)
    far = clock.now_us() + 10**9
    times = [clock.tick(), clock.tick(), clock.tick(far), clock.tick(), clock.tick(5)]
    assert times == sorted(set(times))
    assert times[2] == far + 1


def test_a_torn_tail_is_truncated_and_earlier_storage_is_recovered(tmp_path: Path) -> None:
    log = IncarnationLog(tmp_path / "n1.log")
    for term in (1, 2):
        log.add((term, "save", "n1", None, pack({"term": term, "vote": f"n{term}"}), 0))
    log.write()
    whole = log.path.read_bytes()
    log.path.write_bytes(whole + msgpack.packb([3, "save", "n1", None, pack({"term": 3}), 0])[:-4])
    reopened = IncarnationLog(log.path)
    assert reopened.recover(CLASSES) == {"term": 2, "vote": "n2"}
    reopened.add((4, "save", "n1", None, pack({"term": 4}), 0))
    reopened.write()
    assert [row[0] for row in parse(log.path.read_bytes())[0]] == [1, 2, 4]


class Member:
    """A connection endpoint without a node."""

    def __init__(self, id: str, secret: bytes = SECRET) -> None:
        self.id, self.secret = id, secret
        self.got: asyncio.Queue[Any] = asyncio.Queue()
        self.lost: asyncio.Queue[Any] = asyncio.Queue()

    def knows(self, peer: Any) -> bool:
        return peer in ("n1", "n2")

    def arrived(self, source: str, frames: list[Any]) -> None:
        for frame in frames:
            self.got.put_nowait((source, frame))


@asynccontextmanager
async def listening(member: Member) -> AsyncIterator[tuple[str, int]]:
    """Run a server for `member`, and close all of its connections afterwards."""
    loop, made = asyncio.get_running_loop(), list[Incoming]()

    def incoming() -> Incoming:
        made.append(Incoming(member))
        return made[-1]

    server = await loop.create_server(incoming, "127.0.0.1", 0)
    yield server.sockets[0].getsockname()
    server.close()
    for connection in made:
        connection._transport.abort()


def run(main: Callable[[], Coroutine[Any, Any, None]]) -> None:
    """Run `main`, then a few more event loop iterations so that pending closes complete."""

    async def whole() -> None:
        await main()
        for _ in range(10):
            await asyncio.sleep(0)

    asyncio.run(whole())


def channel(sender: Member, address: tuple[str, int]) -> Outgoing:
    made = Outgoing(sender, "n2", lambda _peer, frames: sender.lost.put_nowait([n for _, n, _ in frames]))
    for number in (1, 2):
        made.send((0, number, b"x"))
    made.set_address(address)
    return made


def test_members_that_share_the_secret_exchange_frames_in_order() -> None:
    async def main() -> None:
        receiver = Member("n2")
        async with listening(receiver) as address:
            made = channel(Member("n1"), address)
            got = [await receiver.got.get() for _ in range(2)]
            assert got == [("n1", (0, 1, b"x")), ("n1", (0, 2, b"x"))]
            made.close()

    run(main)


@pytest.mark.parametrize("sender", [Member("n1", b"a guess"), Member("n7")], ids=["secret", "name"])
def test_an_unauthenticated_sender_delivers_nothing_and_is_notified_of_the_loss(sender: Member) -> None:
    async def main() -> None:
        sender.lost, receiver = asyncio.Queue(), Member("n2")
        async with listening(receiver) as address:
            channel(sender, address)
            assert await sender.lost.get() == [1, 2]
            assert receiver.got.empty()

    run(main)


def test_nothing_is_sent_to_an_unauthenticated_listener() -> None:
    """The listener cannot prove that it knows the secret, even by reflecting the caller's proof."""

    async def main() -> None:
        sender = Member("n1")

        async def parrot(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            writer.write(bytes(32))
            _, _, proven = msgpack.unpackb(await reader.read(1024))
            writer.write(proven)
            assert await reader.read() == b""
            writer.close()

        async with await asyncio.start_server(parrot, "127.0.0.1", 0) as server:
            channel(sender, server.sockets[0].getsockname())
            assert await sender.lost.get() == [1, 2]

    run(main)


@pytest.mark.parametrize(
    "garbage", [b"\xc1" * 9, msgpack.packb([1, 2]), msgpack.packb([0, "1", b""]),
                msgpack.packb([0, 1, bytes(FRAME_BYTES_MAX + (1 << 20))])],
    ids=["no msgpack", "no frame", "wrong types", "too big"],
)  # fmt: skip
def test_a_member_that_sends_invalid_frames_is_disconnected(garbage: bytes) -> None:
    async def main() -> None:
        receiver = Member("n2")
        async with listening(receiver) as address:
            reader, writer = await asyncio.open_connection(*address)
            nonce = await reader.readexactly(32)
            writer.write(msgpack.packb(["n1", b"mine", proof(SECRET, b"to n2", nonce, b"mine")]))
            await reader.readexactly(32)
            writer.write(garbage)
            with contextlib.suppress(ConnectionError):  # disconnected before everything was sent
                assert await reader.read() == b""
            assert receiver.got.empty()
            writer.close()

    run(main)


def test_an_oversized_handshake_is_disconnected() -> None:
    async def main() -> None:
        async with listening(Member("n2")) as address:
            reader, writer = await asyncio.open_connection(*address)
            writer.write(msgpack.packb(["n1", bytes(1 << 20), b""]))
            await reader.readexactly(32)
            with pytest.raises((asyncio.IncompleteReadError, ConnectionError)):
                await reader.readexactly(1)
            writer.close()

    run(main)


def test_an_operation_starts_after_the_previous_one_has_ended() -> None:
    calls = Calls("c2", (("put", "x", 1), ("get", "x", None)), first=1, step=2)
    seen: list[tuple[Operation, int, int | None]] = []
    calls.begin(lambda *given: seen.append(given))
    ended_ns = calls.end("info", seen[0][0].id)
    calls.begin(lambda *given: seen.append(given))
    (one, began_ns, _), (two, again_ns, _) = seen
    assert began_ns < ended_ns < again_ns
    assert (one.id, two.id) == (1, 3), "the other client has 0 and 2"
    assert (one.process, two.process) == ("c2", "c2/2"), "after an unknown end it goes on as another process"
    assert not calls.has_next
    calls.end("ok", two.id)
    with pytest.raises(ValueError, match="already ended"):
        calls.end("ok", two.id)


def test_a_process_is_identified_by_its_pid_and_start_time() -> None:
    me = os.getpid()
    assert start_time(me) == start_time(me) != ""
    assert start_time(me) != start_time(1)
