"""The test driver for exercise 27.7, which compares a primary with a model of record append."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from given_c_api import (
    CHUNK_LEASE_MS,
    CHUNK_SIZE,
    GFS_MASTER,
    AppendResult,
    ChunkLease,
    ChunkReplica,
    ChunkWritten,
    InstallReplica,
    RecordAppend,
    SetVersion,
    WriteChunk,
    write_at,
)

from checks.c_file_system.crashes import deliver
from labkit import Requirement, expect, node_harness
from labkit.testing import Program

PRIMARY, OTHERS = "cs1", ("cs2", "cs3", "cs4")
CHUNK, OTHER = "sales#0", "views#0"
EVENTS = ("restart", "new lease", "shorter copy", "other primary")
Writes = list[tuple[str, WriteChunk]]
SOURCE = "Ghemawat et al. 2003, sections 3.1 and 3.3"
AUTHORITY = Requirement(
    "a request gets 'not primary', and changes no replica, exactly when there is no valid lease",
    "the ways in which a chunkserver can lack a valid lease",
)
DURABILITY = Requirement(
    "an acknowledged record is at its offset on every replica, and is never overwritten", source=SOURCE
)
PADDING = Requirement(
    "a record gets 'full', and every replica is padded, exactly when it does not fit", source=SOURCE
)
CONSECUTIVE = Requirement("records take consecutive ranges of a chunk, in order of arrival")
ANSWERED = Requirement(
    "a request is answered unless one of its messages is lost, its lease ends or the primary crashes"
)
RECEIVERS = Requirement("a write goes to the secondaries of its lease, and a result to the client that asked")


@dataclass
class Append:
    """A client's request, with the status that it should get and the lease under which it arrived."""

    request: RecordAppend
    status: str
    reason: str
    lease: ChunkLease | None
    offset: int | None = None  # None if several offsets are correct
    answered: bool = False
    is_retry: bool = False  # may be acknowledged at its earlier offset, even in a full chunk
    interrupted: bool = False  # the primary has crashed since it arrived


class AppendTest:
    """Acts as the master, the clients and the secondaries of one primary."""

    def __init__(self, program: Program, secondaries: int = 2, used: int = 0) -> None:
        self.initial = b"." * used
        disk = {"replicas": tuple((one, ChunkReplica(1, self.initial)) for one in (CHUNK, OTHER))}
        self.node = node_harness(
            program, "Chunkserver", PRIMARY, peers=(GFS_MASTER, *OTHERS), clients=("c1", "c2"), storage=disk
        )
        self.data = {(server, one): self.initial for server in OTHERS for one in (CHUNK, OTHER)}
        self.secondaries = OTHERS[:secondaries]
        self.leases: dict[str, ChunkLease] = {}
        self.appends: dict[tuple[str, int], Append] = {}
        self.acknowledged: list[tuple[Append, int]] = []
        self.writes: Writes = []
        self.in_flight: Writes = []  # writes whose reply has not reached the primary
        self.replies: list[tuple[str, ChunkWritten]] = []
        self.granted: dict[tuple[str, int], ChunkLease] = {}  # by (handle, version)
        self.reserved: dict[tuple[str, int], int] = {}  # where the writes of each lease end
        self.note = ""
        self.gives_advice = True  # False if the scenario's faults may be unrelated to a failure
        self.suspect = ""  # where to look, given the latest fault

    def advice(self) -> str:
        return self.suspect if self.gives_advice else ""

    def replica(self, handle: str) -> ChunkReplica:
        return dict[str, ChunkReplica](self.node.storage["replicas"])[handle]

    def stored(self, server: str, handle: str) -> bytes:
        return self.replica(handle).data if server == PRIMARY else self.data[server, handle]

    def lease(self, handle: str = CHUNK) -> AppendTest:
        expires_ms = self.node.now_us / 1000 + CHUNK_LEASE_MS
        self.leases[handle] = ChunkLease(handle, self.replica(handle).version, self.secondaries, expires_ms)
        self.granted[handle, self.leases[handle].version] = self.leases[handle]
        self.step(GFS_MASTER, self.leases[handle])
        return self

    def advance_version(self, handle: str = CHUNK) -> None:
        self.suspect = "what you remember from an earlier lease, or forget when one ends"
        self.node.deliver(GFS_MASTER, SetVersion(handle, self.replica(handle).version + 1))

    def disrupt(self, event: str, handle: str = CHUNK) -> None:
        """Restart the primary with the same leases, or give it a new lease after one of the other EVENTS."""
        if event == "restart":
            self.node.restart()
            self.recover()
            return
        previous, data = self.leases[handle].secondaries, self.replica(handle).data
        version = self.replica(handle).version + 1
        if event == "shorter copy":
            data = min((self.stored(server, handle) for server in (PRIMARY, *previous)), key=len)
            self.node.deliver(OTHERS[0], InstallReplica(handle, ChunkReplica(version, data)))
        elif event == "other primary" and len(data) < CHUNK_SIZE:
            self.advance_version(handle)
            self.node.deliver(OTHERS[0], WriteChunk(handle, version, len(data), b"+"))
        for server in self.secondaries:
            if server not in previous:  # a new secondary starts with a clone
                self.data[server, handle] = data
        self.advance_version(handle)
        self.lease(handle)

    def recover(self) -> None:
        """Send the same leases again after a crash, which excuses the primary from all earlier requests."""
        self.suspect = "what a crash leaves of an unfinished append, on this replica and on the secondaries"
        for append in self.appends.values():
            append.interrupted = True
        for lease in self.leases.values():
            self.step(GFS_MASTER, lease)

    def lease_problem(self, handle: str) -> str:
        if (lease := self.leases.get(handle)) is None:
            return "it has no lease on this chunk"
        if self.node.now_us / 1000 >= lease.expires_ms:
            return (
                f"the time is {self.node.now_us / 1000:g} ms and its lease expired at {lease.expires_ms:g} ms"
            )
        return "" if lease.version == self.replica(handle).version else "its lease is for an old version"

    def step(self, source: str, message: Any, crash_after: int = 0) -> Writes:
        before = len(self.writes)
        for receiver, sent in deliver(self.node, source, message, crash_after):
            if isinstance(sent, WriteChunk):
                key = sent.handle, sent.version
                lease = self.granted.get(key)
                expect(
                    lease and receiver in lease.secondaries,
                    f"{sent} went to {receiver}, which is not a secondary of that version",
                    rule=RECEIVERS,
                )
                self.writes.append((receiver, sent))
                self.in_flight.append((receiver, sent))
                if sent.data or not crash_after:  # an empty write overwrites nothing, so it may be forgotten
                    self.reserved[key] = max(self.reserved.get(key, 0), sent.offset + len(sent.data))
            else:
                self.answered(receiver, sent)
        self.audit()
        return self.writes[before:]

    def answered(self, client: str, result: Any) -> None:
        expect(
            isinstance(result, AppendResult) and (client, result.request_id) in self.appends,
            f"{client} got {result}, which answers none of its requests",
            rule=RECEIVERS,
        )
        append = self.appends[client, result.request_id]
        append.answered, handle = True, append.request.handle
        if result.status == "not primary" and (
            self.lease_problem(handle) or self.leases[handle] != append.lease
        ):
            return
        if append.is_retry and result.status == "ok":
            append.status, append.offset = "ok", None
        wanted = append.status
        is_about_lease = "not primary" in (result.status, wanted)
        expect(
            result.status == wanted,
            f"{PRIMARY} replied {result.status!r} to {client}, expected {wanted!r}: "
            f"{append.reason}{self.note}",
            look_at="" if is_about_lease else self.advice(),
            rule=AUTHORITY if is_about_lease else PADDING,
        )
        if result.status == "ok":
            expect(
                result.offset is not None,
                f"{result} has no offset; say where in {handle} the record starts",
                rule=DURABILITY,
            )
            expect(
                append.offset in (None, result.offset),
                f"the offset is {result.offset}, expected {append.offset}: {append.reason}{self.note}",
                look_at=self.advice(),
                rule=CONSECUTIVE,
            )
            self.acknowledged.append((append, result.offset))

    def audit(self) -> None:
        for handle in (CHUNK, OTHER):
            for server in (PRIMARY, *OTHERS):
                data = self.stored(server, handle)
                expect(
                    len(data) <= CHUNK_SIZE,
                    f"{server}'s replica has {len(data)} bytes, expected at most {CHUNK_SIZE}",
                    rule=PADDING,
                )
                expect(
                    data.startswith(self.initial),
                    f"records from an earlier lease were overwritten on {server}",
                    rule=DURABILITY,
                )
        for append, offset in self.acknowledged:
            record = append.request.data
            for server in (PRIMARY, *self.leases[append.request.handle].secondaries):
                found = self.stored(server, append.request.handle)[offset : offset + len(record)]
                is_unconfirmed = any(receiver == server for receiver, _ in self.in_flight)
                replies = "which append a ChunkWritten belongs to, and who has yet to send one"
                expect(
                    found == record,
                    f"{record!r} was acknowledged at offset {offset}, where {server} has "
                    f"{found!r}{self.note}",
                    look_at=self.advice() or (replies if is_unconfirmed and self.gives_advice else ""),
                    rule=DURABILITY,
                )

    def append(
        self,
        size: int = 10,
        client: str = "c1",
        handle: str = CHUNK,
        crash_after: int = 0,
        request_id: int = 0,
        zeros: int = 0,
    ) -> Writes:
        """Send a new record that ends in `zeros` zero bytes, and return the primary's writes for it."""
        request_id = request_id or 1 + sum(sender == client for sender, _ in self.appends)
        letter = bytes([ord("A") + len(self.appends)])
        record = (letter * (size - zeros)).ljust(size, b"\0")
        return self.submit(client, RecordAppend(request_id, handle, record), crash_after)

    def retry(self, client: str, request_id: int) -> Writes:
        """Send the record of an earlier request with a new request id."""
        new_id = 1 + sum(sender == client for sender, _ in self.appends)
        return self.submit(client, replace(self.appends[client, request_id].request, request_id=new_id))

    def submit(self, client: str, request: RecordAppend, crash_after: int = 0) -> Writes:
        request_id, handle, size = request.request_id, request.handle, len(request.data)
        if problem := self.lease_problem(handle):
            self.appends[client, request_id] = Append(request, "not primary", problem, None)
            disk = self.node.storage["replicas"]
            writes = self.step(client, request)
            expect(
                not writes and disk == self.node.storage["replicas"],
                f"{PRIMARY} started a write, although {problem}",
                rule=AUTHORITY,
            )
            return []
        lease = self.leases[handle]
        used = max(len(self.replica(handle).data), self.reserved.get((handle, lease.version), 0))
        is_retry = any(one.request.data == request.data for one in self.appends.values())
        reason = (
            f"its lease is valid, and a {size}-byte record arrived with {used} of {CHUNK_SIZE} bytes in use"
        )
        self.appends[client, request_id] = Append(
            request, "ok" if used + size <= CHUNK_SIZE else "full", reason, lease, used, is_retry=is_retry
        )
        writes = self.step(client, request, crash_after)
        if crash_after:
            self.note = f" ({PRIMARY} crashed right after a send, and lost the rest of that handler)"
            self.recover()
        return writes

    def apply(self, writes: Writes, replies: int = 1) -> None:
        """Let these writes, and any that they cause, arrive. Each reply is delivered this many times."""
        queue = list(writes)
        for index, (server, write) in enumerate(queue):
            expect(
                index < len(writes) + 200,
                "the primary keeps sending writes; expected a reply to the client",
                rule=ANSWERED,
            )
            if write.version == self.replica(write.handle).version:
                key = server, write.handle
                self.data[key] = write_at(self.data[key], write.offset, write.data)
                reply = ChunkWritten(write.handle, write.version, write.offset)
                self.replies.append((server, reply))
                if replies and (server, write) in self.in_flight:
                    self.in_flight.remove((server, write))
                for _ in range(replies):
                    queue.extend(self.step(server, reply))
        self.audit()

    def expect_answers(self, last: int = 1) -> None:
        for (client, _), append in list(self.appends.items())[-last:]:
            self.expect_answer(client, append)

    def expect_answer(self, client: str, append: Append) -> None:
        expect(
            append.answered,
            f"none of its messages was lost, but {client}'s {append.request} got no reply; "
            f"expected {append.status!r}: {append.reason}",
            rule=ANSWERED,
        )

    def settle(self) -> None:
        """Deliver all writes in flight, and check the replies and the padding under each valid lease."""
        self.apply(self.in_flight[::-1])
        for (client, _), append in self.appends.items():
            handle = append.request.handle
            if append.interrupted or self.lease_problem(handle) or append.lease != self.leases[handle]:
                continue
            self.expect_answer(client, append)
            if append.status == "full" and append.offset != CHUNK_SIZE:
                for server in (PRIMARY, *self.leases[handle].secondaries):
                    size = len(self.stored(server, handle))
                    expect(
                        size == CHUNK_SIZE,
                        f"{client}'s {append.request} got 'full' and all writes have arrived, but "
                        f"{server}'s replica has {size} of {CHUNK_SIZE} bytes; expected padding to its end",
                        look_at=self.advice(),
                        rule=PADDING,
                    )

    def complete(self, size: int = 10, client: str = "c1", handle: str = CHUNK) -> None:
        self.apply(self.append(size, client, handle))
        self.expect_answers()
