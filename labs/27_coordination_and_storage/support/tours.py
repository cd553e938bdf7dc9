"""The guided tours of lab 27: a paused lock holder, a paused lease holder, and a chunkserver failure."""

from __future__ import annotations

from itertools import dropwhile, pairwise

from given_a_api import ZOOKEEPER
from given_a_files import FILE_STORE
from given_b_database import DATABASE
from given_c_api import GFS_MASTER, REPLICATION_GOAL
from given_c_master import gfs_nodes

from labkit import KeyValue, Link, NodeId, Operation, System, Tour, check_linearizable
from labkit.figures import counted, duration, listed
from labkit.testing import Mark, Run, one_per_link
from support import tour_monitors as monitors
from support import tour_pictures as pictures
from support.file_system_demos import PATH, letters
from support.tour_monitors import (
    CHUNKSERVERS,
    FILE,
    KEY,
    LOCK,
    TERM_MS,
    chunk_states,
    current_replicas,
    lease_left_ms,
)

# -- part a: locks ---------------------------------------------------------------------------------

SECOND_TOKEN = (Mark("c2", "token"),)

fencing = Tour(
    "fencing_tour",
    "Fencing tokens on real processes",
    "Two workers edit a file under a lock, with all timers at a fifth of normal speed. "
    "You will freeze the holder between its read and its write.",
    System.of(
        {ZOOKEEPER: "ZooKeeper", FILE_STORE: "FencedStore"},
        client="FileWorker",
        workload={"c1": [], "c2": []},
    ),
    needs=("27.2", "27.3"),
    time_scale=5,
    shown=(ZOOKEEPER, FILE_STORE, "c1", "c2"),
    monitor=monitors.lock_states,
    card=pictures.lock_card,
    request=pictures.lock_request,
    display=monitors.show_locks,
    heading="Servers and workers",
    example=("read", FILE, None),
    operations={
        "acquire": ({LOCK}, None),
        "read": (str, None),
        "write": (str, str),
        "release": ({LOCK}, None),
    },
)


@fencing.step("Acquire the lock", checks=["27.2"])
async def acquire(run: Run) -> str:
    def is_watching() -> bool:
        requests = [getattr(one.data, "body", None) for one in run.events("deliver") if one.peer == "c2"]
        return any(getattr(request, "watch", False) for request in requests)

    lock, read = await run.finish(run.submit("c1", [("acquire", LOCK), ("read", FILE)]))
    run.expect(lock.outcome == "ok", "c1's session expired before it had the lock. Restart the tour.")
    run.expect(
        read.result != "rejected",
        "The storage server rejected the read of the lock's holder.",
        checks=["27.3"],
    )
    run.token, run.waiter = lock.result, run.submit("c2", [("acquire", LOCK)])
    await run.until(lambda: is_watching() or run.waiter.is_done, "c2 to set a watch")
    run.expect(
        not run.waiter.is_done,
        "c2's acquire ended, although c1 has not released the lock.",
        marks=SECOND_TOKEN,
    )
    pictures.draw_queue(run)
    return (
        f"c1 acquired the lock with token {run.token}, and read the file in order to add a line. "
        "c2 has set a watch, and waits for its turn."
    )


@fencing.step("Pause the holder", checks=["27.2"])
async def pause_holder(run: Run) -> str:
    run.cluster.pause("c1")
    (lock,) = await run.finish(run.waiter)
    run.expect(lock.outcome == "ok", "c2's session expired while it waited. Restart the tour.")
    run.expect(
        lock.result > run.token,
        f"c2 got token {lock.result}, which is not higher than c1's {run.token}.",
        marks=SECOND_TOKEN,
    )
    run.new_token = lock.result
    pictures.draw_expiry(run)
    return (
        f"c1 (process {run.pid('c1')}) was stopped with SIGSTOP, so its pings stopped and its session "
        f"expired. After {duration(run.ms_until(lock))}, c2 had the lock with token {lock.result}, "
        f"while c1 still has token {run.token}."
    )


@fencing.step("Let c2 read the file", checks=["27.3"])
async def raise_fence(run: Run) -> str:
    read = await run.call("c2", "read", FILE)
    run.expect(read.result != "rejected", "The storage server rejected the read of the new holder, c2.")
    run.lines = read.result
    pictures.draw_file_access(run, "FencedRead", f"the highest token is now {run.new_token}")
    return (
        f"c2 read the file, so the highest token that the storage server has accepted is {run.new_token}. "
        "Both workers now have a copy, and each is about to add a line and write it back."
    )


async def write_with_stale_token(run: Run, subject: str) -> None:
    """Let c1 write, and fail unless the storage server, which `subject` describes, rejects the write."""
    write = await run.call("c1", "write", FILE, "A")
    blamed = [run.blame(reply, "accepts a stale token") for reply in run.sent("FencedReply")[-1:]]
    run.expect(
        write.result != "accepted",
        f"{subject} accepted c1's write with the stale token {run.token}, although c2 had already read the "
        f"file with token {run.new_token}. The copy that c2 has read lacks line A.",
        marks=[Mark(FILE_STORE, "lines"), *blamed],
        continues=True,
    )
    pictures.draw_file_access(run, "FencedWrite", f"token {run.token} < {run.new_token}: stale")


@fencing.step("Resume the old holder", checks=["27.3"])
async def resume_holder(run: Run) -> str:
    run.cluster.resume("c1")
    await write_with_stale_token(run, "The storage server")
    return (
        "c1 continued where it had stopped, and tried to write its copy with line A. The storage server "
        f"rejected the write, because token {run.token} is lower than {run.new_token}."
    )


@fencing.step("Restart the store, and retry", checks=["27.3"])
async def restart_store(run: Run) -> str:
    run.cluster.crash(FILE_STORE)
    run.cluster.restart(FILE_STORE)
    await write_with_stale_token(run, "After its restart, the storage server")
    return (
        f"The storage server was killed and restarted as process {run.pid(FILE_STORE)}. "
        f"c1 tried again with token {run.token}, and the new process rejected the write."
    )


async def expect_file(run: Run, lines: tuple[str, ...]) -> None:
    """Let c2 read the file, and fail unless it has exactly the `lines` of the accepted writes."""
    read = await run.call("c2", "read", FILE)
    run.expect(
        read.result == lines,
        f"The accepted writes should have left {lines!r} in the file, but c2 read {read.result!r}.",
        marks=[Mark(FILE_STORE, "lines")],
    )


@fencing.step("Let c2 write, and check", checks=["27.3"])
async def check_file(run: Run) -> str:
    writes = [call for call in run.cluster.history if (call.client, call.value) == ("c1", "A")]
    is_fenced = all(write.result != "accepted" for write in writes)
    if is_fenced:
        await expect_file(run, run.lines)  # a rejected write must have no effect
    write = await run.call("c2", "write", FILE, "B")
    run.expect(
        write.result == "accepted",
        "The storage server rejected the write of the lock's holder, c2.",
        marks=[Mark("c2", "write")],
    )
    run.expect(
        is_fenced,
        "c2 added line B to its copy, and replaced the file with it. Line A is not in that copy, although "
        "c1 was told that its write was accepted: this is a lost update.",
        marks=[Mark(FILE_STORE, "lines"), Mark("c1", "write")],
    )
    await expect_file(run, (*run.lines, "B"))
    pictures.draw_file_access(run, "FencedWrite", f"token {run.new_token} is current: stores B")
    return (
        f"The storage server accepted c2's write with token {run.new_token}, and c2 read line B back. "
        "The rejected writes of c1 had no effect, and no accepted write was lost."
    )


# -- part b: caching -------------------------------------------------------------------------------

GETS = 5
STALE_READ = (Mark("reader", "last_get"),)
CACHED_TERMS_MIN, CACHED_TERMS_MAX = 0.75, 1.5
"""By exercise 27.5, a client uses its copy for at least and at most this many terms."""
POLLS_MAX = 10
"""A write that the database still delays this many polls after an acknowledgement is waiting for expiry."""

read_leases = Tour(
    "read_lease_tour",
    "Read leases on real processes",
    "A database and two clients run with their clocks at a third of normal speed, so a lease lasts three "
    "seconds. The writer will change x twice: while the reader is running, and while it is frozen.",
    System.of({DATABASE: "LongTermDatabase"}, client="LongTermClient", workload={"reader": [], "writer": []}),
    needs=("27.5",),
    link=Link(delay_ms=(2, 5)),
    time_scale=3,
    shown=(DATABASE, "reader", "writer"),
    monitor=monitors.cache_states,
    card=pictures.cache_card,
    request=pictures.cache_request,
    display=monitors.show_caches,
    heading="Database and clients",
    monitor_reads_disks=True,
    example=("get", KEY, None),
    operations={"get": (str, None), "put": (str, int)},
)


async def get(run: Run) -> Operation:
    """Let the reader get the key."""
    read = await run.call("reader", "get", KEY)
    run.expect(read.outcome == "ok", "The reader's get timed out.")
    return read


async def put(run: Run, value: int) -> Operation:
    """Let the writer put a value."""
    (write,) = await run.finish(run.submit("writer", [("put", KEY, value)]), timeout_s=30)
    run.expect(write.outcome == "ok", f"The put of {value} timed out: the database never allowed the write.")
    return write


async def outwait_leases(run: Run) -> None:
    """Wait until every lease has expired, including any that the database must assume when it starts."""

    def have_expired() -> bool:
        recent = run.cluster.events_since(run.cluster.now_ms - CACHED_TERMS_MAX * TERM_MS)
        return not any(
            event.kind == "start" or type(event.data).__name__ == "LeasedValue" for event in recent
        )

    await run.until(have_expired, "any earlier lease to expire")


async def take_new_lease(run: Run) -> Operation:
    """Return a get that has just earned the reader a lease. Try again if the kernel was paused meanwhile."""
    while True:
        await outwait_leases(run)
        requests, leases = len(run.sent("DbRead")), len(run.sent("LeasedValue"))
        read = await get(run)
        run.expect(
            len(run.sent("DbRead")) > requests,
            "The reader answered a get from its cache after its lease had expired. "
            "By then, the database may change x without telling it.",
            marks=[Mark("reader", "lease_left"), Mark("reader", "last_get")],
        )
        run.expect(len(run.sent("LeasedValue")) > leases, "The database granted the reader no new lease.")
        if lease_left_ms(run.cluster, "reader") > CACHED_TERMS_MIN * TERM_MS * run.cluster.time_scale:
            return read


def polls_after_ack(run: Run) -> int:
    """Count how often the database has considered a write since this step's first InvalidateAck."""
    events = [event for event in run.events("deliver", "timer") if event.node == DATABASE]
    later = dropwhile(lambda event: type(event.data).__name__ != "InvalidateAck", events)
    return sum(event.kind == "timer" for event in later)


@read_leases.step("Get x five times")
async def fill_cache(run: Run) -> str:
    await outwait_leases(run)
    gets = await run.finish(run.submit("reader", [("get", KEY)] * GETS))
    requests, times = len(run.sent("DbRead")), sorted(map(run.latency_ms, gets))
    run.expect(requests < GETS, f"The {GETS} gets sent {requests} requests to the database: none was a hit.")
    pictures.draw_leases(run)
    run.draw(lanes=("reader", DATABASE))
    for call, result in pairwise(one for one in run.events("invoke", "send", "ok") if one.node == "reader"):
        if (call.kind, result.kind) == ("invoke", "ok"):
            run.note(result, "cache\nhit")
    return (
        f"The reader's {GETS} gets sent {counted(requests, 'request')} to the database, and its cache "
        f"answered the rest under a lease. The slowest get took {duration(times[-1])}, and the fastest "
        f"{duration(times[0])}."
    )


@read_leases.step("Put while the reader runs")
async def invalidate(run: Run) -> str:
    await take_new_lease(run)
    write = await put(run, 1)
    read = await get(run)
    run.expect(
        read.result == 1,
        f"The put of 1 had completed, but the reader then got {read.result} from its cache: a stale read.",
        marks=[*STALE_READ, run.blame(run.events("ok")[-1], f"gets {read.result} from its cache")],
    )
    run.expect(run.sent("Invalidate"), "The database applied the put without asking for the reader's lease.")
    run.expect(run.sent("InvalidateAck"), "The reader did not acknowledge the invalidation of its lease.")
    run.expect(polls_after_ack(run) <= POLLS_MAX, "The put kept waiting after the reader gave up its lease.")
    pictures.draw_leases(run)
    run.note(run.first("send", "InvalidateAck"), "gives up its lease")
    run.note(run.first("ok", at="writer"), f"done after {duration(run.latency_ms(write))}")
    return (
        "The reader took a new lease, and acknowledged an invalidation when the writer put 1. "
        f"The put took {duration(run.latency_ms(write))}, and the reader's next get returned 1."
    )


@read_leases.step("Pause the reader, and put")
async def wait_for_expiry(run: Run) -> str:
    read = await take_new_lease(run)
    run.cluster.pause("reader")
    left_ms = lease_left_ms(run.cluster, "reader")
    write = await put(run, 2)
    lease_age_ms = ((write.returned_us or 0) - (read.invoked_us or 0)) / 1000
    run.expect(
        lease_age_ms >= CACHED_TERMS_MIN * TERM_MS * run.cluster.time_scale,
        f"The put of 2 completed after {duration(run.latency_ms(write))}, while the paused reader still had "
        "a valid lease on the old value. A reader that is only cut off would still return it.",
        marks=[
            Mark(DATABASE, "stored"),
            *(run.blame(one, "writes during the lease") for one in run.sent("DbWritten")[:1]),
        ],
    )
    pictures.draw_leases(run)
    run.note(run.first("send", "DbWritten"), "no ack: writes\nafter the lease\nhas expired")
    run.note(run.first("ok", at="writer"), f"done after {duration(run.latency_ms(write))}")
    return (
        f"The reader (process {run.pid('reader')}) was stopped with SIGSTOP, with {duration(left_ms)} left "
        f"on a new lease, so it could not acknowledge an invalidation. The put of 2 took "
        f"{duration(run.latency_ms(write))}."
    )


@read_leases.step("Resume, and check the history")
async def check_history(run: Run) -> str:
    run.cluster.resume("reader")
    read, history = await get(run), run.cluster.history
    result = f"The reader continued, and its get returned {read.result}."
    run.expect(
        check_linearizable(history, KeyValue(initial=0)),
        f"{result} The history is not linearizable.",
        marks=STALE_READ,
    )
    pictures.draw_leases(run)
    run.note(run.first("send", "DbRead"), "its lease has expired:\nasks the database")
    return (
        f"{result} The history of {counted(len(history), 'operation')} is linearizable, so the cache "
        "never returned a stale value."
    )


# -- part c: the file system -----------------------------------------------------------------------

CLONE_ROUNDS_MAX = 10

chunk_failure = Tour(
    "chunk_failure_tour",
    "A chunkserver failure on real processes",
    "A master, four chunkservers and a client run with their timers at a quarter of normal speed. "
    "You will kill a chunk's primary, and later bring back its stale replica.",
    System.of(gfs_nodes("CloningMaster", len(CHUNKSERVERS)), client="GfsClient", workload={"c1": []}),
    needs=("27.6", "27.7", "27.9"),
    link=Link(delay_ms=(2, 5)),
    time_scale=4,
    monitor=chunk_states,
    card=pictures.chunk_card,
    request=pictures.chunk_request,
    display=monitors.show_chunks,
    shown=(GFS_MASTER, *CHUNKSERVERS, "c1"),
    heading="Master and chunkservers",
    monitor_reads_disks=True,
    example=("append", PATH, "C"),
    operations={"get": (str, None), "append": (str, str)},
    field_labels=("path", "text"),
)


async def listed_replicas(run: Run, count: int) -> tuple[NodeId, ...]:
    """Wait until the master lists this many replicas, all of them running and of one version."""

    def replicas() -> tuple[NodeId, ...]:
        ids = current_replicas(run.cluster)
        is_agreed = len({version_at(run, id) for id in ids}) == 1
        return ids if len(ids) == count and is_agreed and all(map(run.cluster.is_up, ids)) else ()

    return await run.until(replicas, f"the master to list {count} current replicas")


def version_at(run: Run, id: NodeId) -> object:
    """Return the version of the chunk on a chunkserver's disk."""
    return chunk_states(run.cluster)[id]["chunk_version"]


def expect_records(run: Run, ids: tuple[NodeId, ...], records: str) -> None:
    """End the tour unless these chunkservers have all of these acknowledged records."""
    states = chunk_states(run.cluster)
    lacking = [id for id in ids if not set(records) <= set(states[id]["records"])]
    run.expect(
        not lacking,
        f"An acknowledged record is missing from the replica on {listed(lacking)}.",
        marks=[Mark(id, "records") for id in lacking],
        checks=["27.6", "27.7"],
    )


def expect_confirmed_appends(run: Run) -> None:
    """Fail if a primary acknowledged an append in this step before its secondaries had confirmed a write."""
    secondaries: dict[NodeId, tuple[NodeId, ...]] = {}
    confirmed: set[tuple[NodeId, NodeId | None]] = set()
    for event in run.events("deliver", "send"):
        primary = event.node
        match event.kind, type(event.data).__name__:
            case "deliver", "ChunkLease":
                secondaries[primary] = event.data.secondaries
            case "deliver", "ChunkWritten":
                confirmed.add((primary, event.peer))
            case "send", "AppendResult" if event.data.status == "ok":
                missing = [id for id in secondaries.get(primary, ()) if (primary, id) not in confirmed]
                run.expect(
                    not missing,
                    f"{primary} acknowledged the record before {listed(missing)} had confirmed writing it.",
                    marks=[Mark(id, "records") for id in missing],
                    checks=["27.7"],
                )


@chunk_failure.step("Append a record", checks=["27.6", "27.7"])
async def append(run: Run) -> str:
    await run.until(
        lambda: {send.node for send in run.sent("ChunkReport")} == set(CHUNKSERVERS), "four heartbeats"
    )
    operation = await run.call("c1", "append", PATH, "A")
    expect_confirmed_appends(run)
    run.primary = run.sent("ChunkLease")[-1].peer
    holders = run.holders = await listed_replicas(run, REPLICATION_GOAL)
    expect_records(run, holders, "A")
    pictures.draw_append(run, "A")
    run.draw(lanes=(GFS_MASTER, "c1", run.primary, *holders))
    for result in run.sent("AppendResult")[-1:]:
        run.note(result, "all 3 replicas have A")
    return (
        f"The master placed a new chunk on {listed(holders)}, and gave {run.primary} a lease as its primary. "
        f"After {duration(run.latency_ms(operation))}, c1's record A was on all three replicas."
    )


@chunk_failure.step("Kill the primary", checks=["27.6", "27.7"])
async def kill_primary(run: Run) -> str:
    run.spare = next(id for id in CHUNKSERVERS if id not in run.holders)
    run.cluster.isolate(run.spare)
    run.cluster.crash(run.primary)
    operation = await run.call("c1", "append", PATH, "B")
    holders = await listed_replicas(run, REPLICATION_GOAL - 1)
    expect_records(run, holders, "AB")
    run.expect(
        version_at(run, holders[0]) != version_at(run, run.primary),
        f"{run.primary} was killed and missed B, but it has the same version as {listed(holders)}. "
        "The master cannot tell that its replica is stale.",
        marks=[Mark(id, "chunk_version") for id in holders],
        checks=["27.6"],
        continues=True,
    )
    pictures.draw_append(run, "B")
    versions = [send for send in pictures.latest(run, "SetVersion") if send.peer in holders]
    run.draw(versions, lanes=(run.primary, GFS_MASTER, "c1", *holders))
    run.draw(pictures.latest(run, "VersionRecorded"))
    run.note(run.first("send", "SetVersion"), "lease\nexpired")
    for send in versions[:1]:
        run.note(send, f"a new version,\nwithout {run.primary}")
    run.draw(one_per_link(run.sent("SetVersion", "VersionRecorded")))  # the first attempt
    return (
        f"{run.primary} (process {run.pid(run.primary)}) was killed with SIGKILL, and the spare, "
        f"{run.spare}, is cut off for now. The append of B took {duration(run.latency_ms(operation))}, and "
        f"is on {listed(holders)}, which the master raised to version {version_at(run, holders[0])} once "
        f"{run.primary}'s lease had expired."
    )


@chunk_failure.step("Reconnect the spare", checks=["27.6", "27.9"])
async def clone(run: Run) -> str:
    def is_cloning() -> bool:
        rounds = sum(event.node == GFS_MASTER for event in run.events("timer"))
        is_ordered = any(sent.data.target == run.spare for sent in run.sent("CloneChunk"))
        run.expect(
            is_ordered or rounds <= CLONE_ROUNDS_MAX,
            f"The chunk has only two live replicas and {run.spare} is reachable, but the master ordered no "
            f"clone to it in {rounds} rounds.",
            marks=[Mark(run.spare, "records")],
        )
        return is_ordered

    run.cluster.heal()
    await run.until(is_cloning, "the master to order a clone")
    holders = await listed_replicas(run, REPLICATION_GOAL)
    expect_records(run, holders, "AB")
    pictures.draw_heartbeat(run, run.spare, "only 2 replicas, and a spare is reachable")
    sends = pictures.latest(run, "SetVersion", "VersionRecorded", "CloneChunk", "InstallReplica")
    run.draw(sends, lanes=(run.primary, GFS_MASTER, *holders))
    run.note(run.first("deliver", "InstallReplica", at=run.spare), "the third replica")
    return (
        f"The master heard from {run.spare}, and had the chunk cloned to it. "
        f"Three running chunkservers again have both A and B, at version {version_at(run, run.spare)}."
    )


@chunk_failure.step("Restart the killed server", checks=["27.6"])
async def check_read(run: Run) -> str:
    def reports() -> int:
        return sum(event.peer == run.primary for event in run.events("deliver"))

    run.cluster.restart(run.primary)
    await run.until(lambda: reports() > 3, f"{run.primary}'s heartbeats to reach the master")
    read = await run.call("c1", "get", PATH)
    server, records = run.sent("ChunkData")[-1].node, "".join(map(letters, read.result)).replace("-", "")
    run.expect(
        run.primary not in current_replicas(run.cluster),
        f"The master lists {run.primary} as current, although its replica missed the acknowledged record B. "
        f"c1 read {listed(records)} from {server}.",
        marks=[Mark(GFS_MASTER, "current")],
    )
    run.expect(
        {"A", "B"} <= set(records),
        f"c1 read {listed(records)} from {server}, but both A and B had been acknowledged.",
        marks=[Mark(server, "records")],
    )
    pictures.draw_heartbeat(run, run.primary, f"an old version: {run.primary} is stale")
    run.draw(
        pictures.latest(run, "FindChunks", "ChunksFound", "ReadChunk", "ChunkData"),
        lanes=(run.primary, GFS_MASTER, "c1", server),
        labels={"ChunkData": lambda reply: " ".join(letters(reply.data))},
    )
    return (
        f"{run.primary} restarted with version {version_at(run, run.primary)}, which lacks B, so the master "
        f"does not list it. c1 read the chunk's raw bytes from {server}, and they contain the records "
        f"{listed(records)}: no acknowledged record was lost."
    )
