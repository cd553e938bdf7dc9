"""The worked examples in the notes for lab 27."""

from __future__ import annotations

from grading.authoring.notes import Picture, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import Link, Simulation, System
from labkit.testing import Event, LocalProgram

CHUNKSERVERS = ("cs1", "cs2", "cs3")


def _acquire(run: ScriptedRun, client: str) -> None:
    acquire = run.invoke(client, "acquire", "/lock")
    while run.nodes[client].outcome(acquire) is None:
        run.round_trip("ZkPacket", "ZkPacket", client, "zk")


def fencing(program: LocalProgram) -> Picture:
    """Let an expired holder write between its successor's read and write."""
    run = ScriptedRun(
        program,
        {"zk": "ZooKeeper", "store": "FencedStore", "c1": "FileWorker", "c2": "FileWorker"},
        clients="c1 c2",
        labels={
            "FencedRead": "read\ntoken {0.token}",
            "FencedWrite": "write\ntoken {0.token}",
            "FencedReply": lambda reply: "ok" if reply.accepted else "no",
        },
    )
    _acquire(run, "c1")
    run.start_picture("c1 store c2")
    run.invoke("c1", "read", "report")
    run.note("c1", "holds the lock")
    run.round_trip("FencedRead", "FencedReply", "c1", "store")
    run.note("c1", "pauses, and its\nsession expires")
    run.fire("zk", "expire c1.1")
    _acquire(run, "c2")
    run.note("c2", "gets the lock")
    run.invoke("c2", "read", "report")
    run.round_trip("FencedRead", "FencedReply", "c2", "store")
    run.note("store", "highest token: 1")
    run.invoke("c1", "write", "report", "A")
    run.note("c1", "resumes, and believes\nthat it holds the lock")
    (late,) = run.round_trip("FencedWrite", "FencedReply", "c1", "store")
    run.note("store", "0 < 1: rejected")
    run.invoke("c2", "write", "report", "B")
    (current,) = run.round_trip("FencedWrite", "FencedReply", "c2", "store")
    assert (late.accepted, current.accepted) == (False, True)
    return run.picture(
        "Fencing: the storage server rejects a former lock holder",
        "c1 reads with token 0, and pauses until its session expires. c2 gets the lock, and reads with "
        "token 1. The server then rejects the write of c1, and accepts that of c2.",
    )


def _slow_set(program: LocalProgram, cache: str) -> ScriptedRun:
    """Delay a reader's set until a put has completed."""
    run = ScriptedRun(
        program,
        {"c1": "LookAsideClient", "cache": cache, "db": "Database", "c2": "LookAsideClient"},
        clients="c1 c2",
        labels={
            "CacheGet": "get x",
            "CacheMiss": "miss",
            "DbRead": "read x",
            "DbValue": "x = {0.value}",
            "DbWrite": "write\nx = {0.value}",
            "DbWritten": "ok",
            "CacheDelete": "delete x",
            "CacheDeleted": "ok",
            "CacheSet": "set x = {0.value}",
        },
    )
    run.invoke("c1", "get", "x")
    run.round_trip("CacheGet", "CacheMiss", "c1", "cache")
    run.round_trip("DbRead", "DbValue", "c1", "db")
    run.invoke("c2", "put", "x", 1)
    run.round_trip("DbWrite", "DbWritten", "c2", "db")
    run.round_trip("CacheDelete", "CacheDeleted", "c2", "cache")
    run.note("cache", "nothing to delete")
    run.note("c2", "the put is complete")
    run.deliver("CacheSet", "c1", "cache")
    return run


def stale_set(program: LocalProgram) -> Picture:
    """A late set leaves an old value in a cache without lease tokens."""
    run = _slow_set(program, "NaiveCache")
    assert dict(run.state("cache")["values"]) == {"x": 0}
    assert not _slow_set(program, "Memcache").state("cache")["values"]
    run.note("cache", "caches the\nold value", is_violation=True)
    return run.picture(
        "Without tokens, a late set leaves the cache stale",
        "c1 misses, and reads 0 from the database. c2 writes 1 and deletes the key from the cache. "
        "The set of c1 arrives last, and the cache stores 0.",
    )


def read_lease(program: LocalProgram) -> Picture:
    """Write a key whose lease holder is unreachable."""
    run = ScriptedRun(
        program,
        {"c1": "ReadLeaseClient", "db": "ReadLeaseDatabase", "c2": "ReadLeaseClient"},
        clients="c1 c2",
        labels={
            "DbRead": "read x",
            "LeasedValue": "x = {0.value},\nlease",
            "DbWrite": "write\nx = {0.value}",
            "Invalidate": "invalidate",
            "DbWritten": "ok",
        },
    )
    run.wait(1_000)
    run.invoke("c1", "get", "x")
    run.note("c1", "at 1000 ms")
    requested = run.column
    run.wait(10, width=0)
    (grant,) = run.round_trip("DbRead", "LeasedValue", "c1", "db")
    _, copy_expiry_ms = dict(run.state("c1")["entries"])["x"]
    assert copy_expiry_ms < grant.lease
    run.note("db", f"grants a lease\nuntil {grant.lease:.0f}")
    run.note("c1", f"may use its copy\nuntil {copy_expiry_ms:.0f}")
    run.invoke("c2", "put", "x", 1)
    run.deliver("DbWrite", "c2", "db")
    run.fire("db")
    run.note("db", "the write waits")
    run.lose("Invalidate", "db", "c1")
    run.wait(100, width=1)
    assert run.nodes["c1"].outcome(run.invoke("c1", "get", "x")) == ("ok", 0)
    assert not run.state("db")["rows"]
    run.note("c1", "a hit at 1110:\n0 is still current")
    run.wait(100, width=1)
    run.interval("c1", requested, "the lease, as c1 counts it")
    run.fire("db")
    run.interval("db", requested + 1, "the lease, as db counts it")
    run.note("db", "at 1210: expired,\nso it writes")
    run.deliver("DbWritten", "db", "c2")
    return run.picture(
        "Read leases: a write waits until an unreachable reader's lease expires",
        "c1 reads x and gets a lease. A write from c2 arrives, and the invalidation is lost. "
        "The database writes only when the lease expires, after c1 has stopped using its copy.",
    )


def gfs_append(program: LocalProgram) -> Picture:
    """Grant a lease, and append one record."""
    run = ScriptedRun(
        program,
        {"master": "GfsMaster", "c1": "GfsClient"} | dict.fromkeys(CHUNKSERVERS, "Chunkserver"),
        clients="c1",
        labels={
            "FindPrimary": "primary?",
            "SetVersion": "version {0.version}",
            "VersionRecorded": "ok",
            "ChunkLease": "lease",
            "PrimaryFound": "{0.primary}",
            "RecordAppend": "append A",
            "WriteChunk": "A at\noffset {0.offset}",
            "ChunkWritten": "ok",
            "AppendResult": "{0.status}",
        },
    )
    run.deliver("ChunkReport", "cs1 cs2 cs3", "master")
    run.start_picture("c1 master cs1 cs2 cs3")
    append = run.invoke("c1", "append", "sales", "A")
    run.deliver("FindPrimary", "c1", "master")
    run.round_trip("SetVersion", "VersionRecorded", "master", "cs1 cs2 cs3")
    run.note("cs3", "each persists\nthe version")
    run.deliver("ChunkLease", "master", "cs1")
    run.deliver("PrimaryFound", "master", "c1")
    run.deliver("RecordAppend", "c1", "cs1")
    run.note("cs1", "the primary picks\nthe offset")
    run.round_trip("WriteChunk", "ChunkWritten", "cs1", "cs2 cs3")
    run.deliver("AppendResult", "cs1", "c1")
    assert run.nodes["c1"].outcome(append) == ("ok", None)
    return run.picture(
        "GFS: the master appoints a primary, and the data bypasses the master",
        "The master gives three chunkservers a new version, and cs1 the lease. The client sends its record "
        "to cs1, which picks an offset, and replies when cs2 and cs3 have written the record there.",
    )


def record_append(program: LocalProgram) -> str:
    """Show the replicas after a failed append and its retry."""
    run = _start(program, {"master": "GfsMaster"} | dict.fromkeys(CHUNKSERVERS, "Chunkserver"), "GfsClient")
    run.at(20, run.invoke, "c1", "append", "sales", "A")
    run.at(150, run.cut, "cs1", "cs3").at(200, run.heal)
    run.at(150, run.invoke, "c1", "append", "sales", "B")
    run.at(200, run.invoke, "c2", "append", "sales", "C")
    run.run(400)
    chunks = [dict(run.observe(server)["replicas"])["sales#0"].data for server in CHUNKSERVERS]
    assert [_records(program, chunk) for chunk in chunks] == ["ABC", "ABC", "ACB"]
    acknowledged = {reply.data.offset for reply in _sends(run, "AppendResult")}
    size = program.namespace["RECORD_HEADER_SIZE"] + 1
    rows = []
    for offset in range(0, len(chunks[0]), size):
        records = [_records(program, chunk[offset : offset + size]) or "zeros" for chunk in chunks]
        is_acknowledged = offset in acknowledged
        assert is_acknowledged == (len(set(records)) == 1)
        rows.append((offset, *records, "yes" if is_acknowledged else "no"))
    return table(("offset", *CHUNKSERVERS, "acknowledged?"), rows)


def _records(program: LocalProgram, chunk: bytes) -> str:
    return b"".join(program.call("read_records", (chunk,))).decode()


def _start(program: LocalProgram, nodes: dict[str, str], client: str) -> Simulation:
    system = System.of(nodes, client=client, workload={"c1": [], "c2": []})
    return Simulation(program, system, link=Link(delay_ms=(10, 10)))


def _sends(run: Simulation, *kinds: str) -> list[Event]:
    return [send for send in run.trace.of_kind("send") if type(send.data).__name__ in kinds]
