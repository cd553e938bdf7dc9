"""Public checks for exercise 27.7: record append at the primary."""

from __future__ import annotations

from itertools import product

from given_c_api import (
    CHUNK_LEASE_MS,
    CHUNK_SIZE,
    GFS_MASTER,
    ChunkReplica,
    ChunkWritten,
    InstallReplica,
    WriteChunk,
)

from checks.c_file_system.driver import CHUNK, EVENTS, OTHER, OTHERS, PADDING, PRIMARY, AppendTest
from labkit import checks, expect, seeded_random
from labkit.testing import Program, trial


def try_random_appends(program: Program, count: int) -> None:
    random = seeded_random()
    for _ in range(trial().count(count)):
        test = AppendTest(program, random.randint(0, 3), random.randint(0, 45)).lease().lease(OTHER)
        test.gives_advice = False
        for _ in range(25):
            handle, draw = random.choice((CHUNK, CHUNK, OTHER)), random.random()
            size, client = random.randint(1, 16), random.choice(("c1", "c2"))
            if draw < 0.3 or not test.appends:
                crash_after = random.randint(1, 3) if draw < 0.04 else 0
                test.append(size, client, handle, crash_after, zeros=random.choice((0, size // 2)))
            elif draw < 0.4:
                test.complete(size, client, handle)
            elif draw < 0.48:
                test.retry(*random.choice(list(test.appends)))
            elif draw < 0.68 and test.writes:
                test.apply([random.choice(test.writes[-8:])], random.randint(0, 2))
            elif draw < 0.76 and test.replies:
                test.step(*random.choice(test.replies[-8:]))
            elif draw < 0.82:
                test.settle()
            elif draw < 0.87:
                test.node.pass_ms(CHUNK_LEASE_MS // 2)
                test.step(GFS_MASTER, test.leases[handle])
            else:
                test.secondaries = tuple(random.sample(OTHERS, random.randint(0, 3)))
                test.disrupt(random.choice(EVENTS), handle)
        test.settle()


def try_unfinished_appends(program: Program, event: str, crash_after: int = 0) -> None:
    """Interrupt a record or the padding with `event`, then send a retry, a short record or a long one."""
    for size, arrived, next_size in product((10, 16), (0, 1, 2), (None, 2, 15)):
        test = AppendTest(program, used=50).lease()
        test.apply(test.append(size, crash_after=crash_after, zeros=3)[:arrived], replies=0)
        test.disrupt(event)
        writes = test.append(next_size, "c2") if next_size else test.retry("c1", 1)
        for reply in test.replies:
            writes += test.step(*reply)
        test.apply(writes[::-1])
        test.expect_answers()
        test.settle()


@checks("27.7", "an acknowledged record is at the same offset on every replica", points=3)
def appends_reach_every_replica(program: Program) -> None:
    for secondaries in (2, 0, 1, 3):
        AppendTest(program, secondaries, used=5).lease().complete()
        for order, replies in ((1, 1), (-1, 2)):
            test = AppendTest(program, secondaries).lease().lease(OTHER)
            writes = test.append() + test.append(7, "c2") + test.append(handle=OTHER) + test.append(3)
            test.apply(writes[::order], replies)
            test.expect_answers(4)
    test = AppendTest(program).lease()  # the network reorders two requests of one client
    test.apply(test.append(request_id=2) + test.append(request_id=1))
    test.expect_answers(2)
    test = AppendTest(program, 1).lease()  # a whole chunk is in flight
    for _ in range(CHUNK_SIZE):
        test.append(1)
    test.settle()


@checks("27.7", "only a chunkserver with a valid lease accepts an append", points=1)
def appends_need_a_chunk_lease(program: Program) -> None:
    test = AppendTest(program)
    test.complete()
    test.lease().complete(handle=OTHER)
    test.complete(handle="unknown#0")
    for wait_ms in (CHUNK_LEASE_MS - 1, 1, 50):
        test.node.pass_ms(wait_ms)
        test.complete()
    for used in (0, CHUNK_SIZE):
        test = AppendTest(program, used=used).lease()
        test.gives_advice = False  # this is the first test of a full chunk
        test.advance_version()
        test.complete()
        test.lease().complete()


@checks("27.7", PADDING.title, points=1)
def full_chunks_are_padded(program: Program) -> None:
    for secondaries, used in ((2, 54), (2, 55), (0, 60), (3, 64)):
        test = AppendTest(program, secondaries, used).lease()
        test.complete()
        wanted = (test.initial + (b"A" * 10 if used + 10 <= CHUNK_SIZE else b"")).ljust(CHUNK_SIZE, b"\0")
        for server in (PRIMARY, *test.secondaries):
            found = test.stored(server, CHUNK)
            expect(
                found == wanted,
                f"from offset {used}, {server} has {found[used:]!r}, expected {wanted[used:]!r}",
            )
        test.apply(test.append(1) + test.append(2, "c2"))
        test.expect_answers(2)
    test = AppendTest(program, used=50).lease()
    test.apply((test.append() + test.append(client="c2"))[::-1])
    test.expect_answers(2)


@checks("27.7", "lost writes, late replies and crashes do not affect other appends", points=2)
def appends_survive_failed_appends(program: Program) -> None:
    test = AppendTest(program).lease()
    late = test.append()
    test.apply(late[:1])
    test.complete(client="c2")
    test.apply(late)

    test = AppendTest(program).lease()  # the client retries the same record
    test.apply(test.append()[:1])
    test.apply(test.retry("c1", 1))
    test.expect_answers()

    test = AppendTest(program).lease()  # the network duplicates a request
    writes = test.append()
    test.appends["c1", 1].offset = None
    writes += test.step("c1", test.appends["c1", 1].request)
    test.apply(writes[::3] + writes)
    test.expect_answers()

    for secondaries in (2, 0):
        test = AppendTest(program, secondaries).lease()
        late = test.append(crash_after=1)
        test.complete(client="c2")
        test.apply(late)

    test = AppendTest(program).lease()  # replies arrive after a restart, when there is no lease
    late = test.append()
    test.node.restart()
    test.apply(late)
    for crash_after in (0, 1):
        try_unfinished_appends(program, "restart", crash_after)


@checks("27.7", "a new lease continues at the end of the local replica", points=1)
def appends_span_chunk_leases(program: Program) -> None:
    test = AppendTest(program).lease()  # cs2 is the primary in between
    test.complete()
    test.advance_version()
    test.node.deliver("cs2", WriteChunk(CHUNK, 2, 10, b"other"))
    test.advance_version()
    test.secondaries = ("cs3",)
    test.lease().complete()

    test = AppendTest(program).lease()  # a clone from cs3, which missed a write, replaces the replica
    late = [write for write in test.append() if write[0] == "cs2"]
    test.apply(late, replies=0)
    test.node.deliver("cs3", InstallReplica(CHUNK, ChunkReplica(2, b"")))
    test.advance_version()
    writes = test.lease().append(client="c2")
    for server, write in late:
        test.step(server, ChunkWritten(CHUNK, write.version, write.offset))
    test.apply(sorted(writes, key=lambda write: write[0] == "cs2"))
    test.expect_answers()

    test = AppendTest(program, used=50).lease()  # a clone from cs3, which missed the padding, has room again
    test.append(16)
    test.node.deliver("cs3", InstallReplica(CHUNK, ChunkReplica(2, test.initial)))
    test.advance_version()
    test.lease().complete()

    test = AppendTest(program).lease().lease(OTHER)  # an append outlasts the lease of another chunk
    writes = test.append()
    test.advance_version(OTHER)
    test.complete(client="c2", handle=OTHER)
    test.lease(OTHER).complete(client="c2", handle=OTHER)
    test.apply(writes)
    test.expect_answers(3)
    for event in ("new lease", "shorter copy", "other primary"):
        try_unfinished_appends(program, event)
    try_random_appends(program, 10)
