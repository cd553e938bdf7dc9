"""The guided tours of lab 27: a paused lock holder, a paused lease holder, and a chunkserver failure."""

from __future__ import annotations

from given_a_api import ZOOKEEPER
from given_a_files import FILE_STORE
from given_b_database import DATABASE
from given_c_api import REPLICATION_GOAL
from given_c_master import gfs_nodes

from labkit import KeyValue, Link, NodeId, Operation, System, Tour, check_linearizable
from labkit.notebook.tour import Run, counted, duration, listed
from support import tour_monitors as monitors
from support.file_system_demos import PATH, letters
from support.tour_monitors import FILE, KEY, LOCK, TERM_MS, chunk_states, current_replicas, lease_left_ms

# -- part a: locks ---------------------------------------------------------------------------------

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
    display=monitors.show_locks,
    example=("read", FILE, None),
)


@fencing.step("Acquire the lock")
async def acquire(run: Run) -> str:
    def is_watching() -> bool:
        requests = [send.data.body for send in run.sent("ZkPacket") if send.node == "c2"]
        return any(getattr(request, "watch", False) for request in requests)

    lock, read = await run.finish(run.submit("c1", [("acquire", LOCK), ("read", FILE)]))
    run.expect(lock.outcome == "ok", "c1's session expired before it had the lock. Restart the tour.")
    run.expect(read.result != "rejected", "The storage server rejected the read of the lock's holder.")
    run.token, run.waiter = lock.result, run.submit("c2", [("acquire", LOCK)])
    await run.until(lambda: is_watching() or run.waiter.is_done, "c2 to set a watch")
    run.expect(not run.waiter.is_done, "c2's acquire ended, although c1 has not released the lock.")
    return (
        f"c1 acquired the lock with token {run.token}, and read the file in order to add a line. "
        "c2 has set a watch, and waits for its turn."
    )


@fencing.step("Pause the holder")
async def pause_holder(run: Run) -> str:
    run.cluster.pause("c1")
    (lock,) = await run.finish(run.waiter)
    run.expect(lock.outcome == "ok", "c2's session expired while it waited. Restart the tour.")
    run.expect(
        lock.result > run.token, f"c2 got token {lock.result}, which is not higher than c1's {run.token}."
    )
    return (
        f"c1 (process {run.pid('c1')}) was stopped with SIGSTOP, so its pings stopped and its session "
        f"expired. After {duration(run.elapsed_ms)}, c2 had the lock with token {lock.result}, while c1 "
        f"still has token {run.token}."
    )


@fencing.step("Let c2 add a line")
async def edit(run: Run) -> str:
    read, write = await run.finish(run.submit("c2", [("read", FILE), ("write", FILE, "B")]))
    run.expect(write.result == "accepted", "The storage server rejected a request of the new holder, c2.")
    run.lines = (*read.result, "B")
    return (
        "c2 read the file and added line B, and the storage server accepted both requests. "
        "The copy that c1 has read is now out of date."
    )


@fencing.step("Resume the old holder")
async def resume_holder(run: Run) -> str:
    run.cluster.resume("c1")
    write = await run.call("c1", "write", FILE, "A")
    run.expect(
        write.result != "accepted", "The storage server accepted c1's write, although its token is stale."
    )
    return (
        f"c1 continued where it had stopped, and tried to replace the file, using token {run.token}. "
        "The storage server rejected the write, because a later holder has accessed the file."
    )


@fencing.step("Restart the store, and check")
async def check_file(run: Run) -> str:
    run.cluster.crash(FILE_STORE)
    run.cluster.restart(FILE_STORE)
    write = await run.call("c1", "write", FILE, "A")
    run.expect(write.result != "accepted", "After its restart, the storage server accepted c1's stale write.")
    read = await run.call("c2", "read", FILE)
    run.expect(read.result == run.lines, f"c2 wrote {run.lines!r}, but its read returned {read.result!r}.")
    return (
        f"The storage server was killed and restarted as process {run.pid(FILE_STORE)}, and it rejected c1's "
        f"write again. c2 read {read.result!r}, so no accepted write was lost."
    )


# -- part b: caching -------------------------------------------------------------------------------

GETS = 5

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
    display=monitors.show_caches,
    example=("get", KEY, None),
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


async def take_new_lease(run: Run) -> None:
    """Let the reader's lease run out, so that its next get starts a whole term."""
    await run.until(lambda: not lease_left_ms(run.cluster, "reader"), "the reader's earlier lease to expire")
    await get(run)
    await run.until(lambda: run.sent("LeasedValue"), "the database to grant the reader a lease")


@read_leases.step("Get x five times")
async def fill_cache(run: Run) -> str:
    await run.until(lambda: run.cluster.now_ms > 1.5 * TERM_MS, "the database to have been up for 1.5 terms")
    gets = await run.finish(run.submit("reader", [("get", KEY)] * GETS))
    requests, times = len(run.sent("DbRead")), sorted(map(run.latency_ms, gets))
    run.expect(requests < GETS, f"The {GETS} gets sent {requests} requests to the database: none was a hit.")
    return (
        f"The reader's {GETS} gets sent {counted(requests, 'request')} to the database, and its cache "
        f"answered the rest under a lease. The slowest get took {duration(times[-1])}, and the fastest "
        f"{duration(times[0])}."
    )


@read_leases.step("Put while the reader runs")
async def invalidate(run: Run) -> str:
    await take_new_lease(run)
    write = await put(run, 1)
    cause = "acknowledged an invalidation" if run.sent("InvalidateAck") else "acknowledged no invalidation"
    read = await get(run)
    run.expect(read.result == 1, f"The put of 1 had completed, but the reader then got {read.result}.")
    return (
        f"The reader took a new lease, and {cause} when the writer put 1. "
        f"The put took {duration(run.latency_ms(write))}, and the reader's next get returned 1."
    )


@read_leases.step("Pause the reader, and put")
async def wait_for_expiry(run: Run) -> str:
    await take_new_lease(run)
    run.cluster.pause("reader")
    left_ms = lease_left_ms(run.cluster, "reader")
    write = await put(run, 2)
    run.expect(
        lease_left_ms(run.cluster, "reader") < TERM_MS * run.cluster.time_scale / 2,
        f"The put of 2 completed after {duration(run.latency_ms(write))}, while the paused reader still had "
        "a valid lease on the old value.",
    )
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
    run.expect(check_linearizable(history, KeyValue(initial=0)), f"{result} The history is not linearizable.")
    return (
        f"{result} The history of {counted(len(history), 'operation')} is linearizable, so the cache "
        "never returned a stale value."
    )


# -- part c: the file system -----------------------------------------------------------------------

CHUNKSERVERS = ("cs1", "cs2", "cs3", "cs4")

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
    display=monitors.show_chunks,
    example=("append", PATH, "C"),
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
    run.expect(not lacking, f"An acknowledged record is missing from the replica on {listed(lacking)}.")


@chunk_failure.step("Append a record")
async def append(run: Run) -> str:
    await run.until(
        lambda: {send.node for send in run.sent("ChunkReport")} == set(CHUNKSERVERS), "four heartbeats"
    )
    operation = await run.call("c1", "append", PATH, "A")
    run.primary = run.sent("ChunkLease")[-1].peer
    holders = run.holders = await listed_replicas(run, REPLICATION_GOAL)
    expect_records(run, holders, "A")
    return (
        f"The master placed a new chunk on {listed(holders)}, and gave {run.primary} a lease as its primary. "
        f"After {duration(run.latency_ms(operation))}, c1's record A was on all three replicas."
    )


@chunk_failure.step("Kill the primary")
async def kill_primary(run: Run) -> str:
    run.spare = next(id for id in CHUNKSERVERS if id not in run.holders)
    run.cluster.isolate(run.spare)
    run.cluster.crash(run.primary)
    operation = await run.call("c1", "append", PATH, "B")
    holders = await listed_replicas(run, REPLICATION_GOAL - 1)
    expect_records(run, holders, "AB")
    return (
        f"{run.primary} (process {run.pid(run.primary)}) was killed with SIGKILL, and the spare, "
        f"{run.spare}, is cut off for now. The append of B took {duration(run.latency_ms(operation))}, and "
        f"is on {listed(holders)}, which the master raised to version {version_at(run, holders[0])}."
    )


@chunk_failure.step("Reconnect the spare")
async def clone(run: Run) -> str:
    run.cluster.heal()
    holders = await listed_replicas(run, REPLICATION_GOAL)
    expect_records(run, holders, "AB")
    return (
        f"The master heard from {run.spare}, and had the chunk cloned to it. After "
        f"{duration(run.elapsed_ms)}, three running chunkservers again had both A and B, at version "
        f"{version_at(run, run.spare)}."
    )


@chunk_failure.step("Restart the killed server")
async def check_read(run: Run) -> str:
    def reports() -> int:
        return sum(event.peer == run.primary for event in run.events("deliver"))

    run.cluster.restart(run.primary)
    await run.until(lambda: reports() > 3, f"{run.primary}'s heartbeats to reach the master")
    read = await run.call("c1", "get", PATH)
    server, records = run.sent("ChunkData")[-1].node, "".join(map(letters, read.result)).replace("-", "")
    run.expect(
        {"A", "B"} <= set(records),
        f"c1 read {listed(records)} from {server}, but both A and B had been acknowledged.",
    )
    run.expect(
        run.primary not in current_replicas(run.cluster), f"The master lists {run.primary} as current."
    )
    return (
        f"{run.primary} restarted with version {version_at(run, run.primary)}, which lacks B, so the master "
        f"does not list it. c1 read {listed(records)} from {server}: no acknowledged record was lost."
    )
