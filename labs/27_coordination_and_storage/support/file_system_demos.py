"""The experiments behind the figures and predictions of lab 27c."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Any

from given_c_api import (
    GFS_MASTER,
    RECORD_HEADER_SIZE,
    AppendResult,
    ChunkData,
    ChunkReplica,
    ChunkWritten,
    FindPrimary,
    PrimaryFound,
    RecordAppend,
    WriteChunk,
)
from given_c_chunkserver import Chunkserver
from given_c_client import GfsClient
from given_c_master import CloningMaster, GfsMaster, gfs_nodes

from labkit import Simulation, simulate
from labkit.testing import Trace, scripted

PATH, CHUNK = "sales", "sales#0"


def normal_append() -> Trace:
    """Return the messages of one append under an existing lease."""
    write, written = WriteChunk(CHUNK, 1, 0, b"A"), ChunkWritten(CHUNK, 1, 0)
    return scripted(
        (GFS_MASTER, "c1", "cs1", "cs2", "cs3"),
        [
            (0, "c1", GFS_MASTER, FindPrimary(1, PATH, 0)),
            (5, GFS_MASTER, "c1", PrimaryFound(1, CHUNK, "cs1")),
            (10, "c1", "cs1", RecordAppend(2, CHUNK, b"A")),
            (15, "cs1", "cs2", write),
            (15, "cs1", "cs3", write),
            (20, "cs2", "cs1", written),
            (20, "cs3", "cs1", written),
            (25, "cs1", "c1", AppendResult(2, "ok", 0)),
        ],
    )


def _start(master: type[GfsMaster], role: str, client: type[GfsClient]) -> Simulation:
    """Return a run in which A has been appended."""
    workload = {"c1": [("append", PATH, "A")], "c2": [], "c3": []}
    nodes = gfs_nodes(master.__name__, role=role)
    return simulate(master, nodes, client=client, workload=workload, until_ms=160, delay_ms=(5, 5))


def outage(master: type[GfsMaster], client: type[GfsClient] = GfsClient) -> Simulation:
    """Append B and C while cs3 is down. c3 reads the file before and after the outage."""
    run = _start(master, "NaiveChunkserver", client)
    run.at(170, run.invoke, "c3", "get", PATH).at(250, run.crash, "cs3")
    for payload in "BC":
        run.at(700, run.invoke, "c1", "append", PATH, payload)
    run.at(900, run.restart, "cs3").at(950, run.invoke, "c3", "get", PATH)
    return run.run(1_100)


def failed_append(reader: Callable[[tuple[bytes, ...]], list[bytes]] | None = None) -> Simulation:
    """Lose the write of B to cs3, and append C before the retry. With a `reader`, c1 and c3 then read."""

    class ReadingClient(GfsClient):
        def decode(self, chunks: tuple[bytes, ...]) -> Any:
            return b"".join(reader(chunks)).decode() if reader else chunks

    run = _start(GfsMaster, Chunkserver.__name__, ReadingClient)
    run.at(170, run.cut, "cs1", "cs3").at(170, run.invoke, "c1", "append", PATH, "B")
    run.at(210, run.heal).at(220, run.invoke, "c2", "append", PATH, "C")
    if reader:
        run.at(350, run.invoke, "c1", "get", PATH).at(400, run.invoke, "c3", "get", PATH)
    return run.run(500)


def disks(run: Any, servers: tuple[str, ...] = ("cs1", "cs2", "cs3")) -> dict[str, ChunkReplica]:
    """Return each running chunkserver's replica of the file's first chunk."""
    stored = {one: dict(run.observe(one).get("replicas", ())) for one in servers}
    return {server: replicas[CHUNK] for server, replicas in stored.items() if CHUNK in replicas}


def letters(data: bytes) -> str:
    """Return the payloads of a chunk whose records have one letter each, with "-" for a hole."""
    return data[RECORD_HEADER_SIZE :: RECORD_HEADER_SIZE + 1].replace(b"\0", b"-").decode("latin-1")


def last_read(run: Simulation) -> tuple[str, str]:
    """Return the chunkserver that served the last read, and its records."""
    reads = [one for one in run.trace.of_kind("send") if isinstance(one.data, ChunkData)]
    return (reads[-1].node, letters(reads[-1].data.data)) if reads else ("nobody", "")


class RecoveryExperiment(CloningMaster):
    """Counts the rounds of clones after 2 of 24 chunkservers fail, for several limits."""

    def on_start(self) -> None:
        super().on_start()
        self.rounds = [(limit, *self.recover(limit)) for limit in (1, 2, 3, 4, 6, 8, 11)]

    def recover(self, limit: int) -> tuple[int, int]:
        """Return the numbers of rounds until every chunk has two replicas, and three."""
        random = Random(0)
        racks = {f"cs{number}": f"rack{number % 4}" for number in range(2, 24)}
        replicas = {}
        for index in range(480):
            placed = [f"cs{rack + 4 * random.randrange(6)}" for rack in random.sample(range(4), 3)]
            replicas[f"{PATH}#{index}"] = tuple(server for server in placed if server in racks)
        endangered = rounds = 0
        while rounds < 200 and (replicas := {one: held for one, held in replicas.items() if len(held) < 3}):
            rounds += 1
            endangered += any(len(held) == 1 for held in replicas.values())
            for clone in self.plan_clones(dict(replicas), dict(racks), 3, limit):
                replicas[clone.handle] += (clone.target,)
        return endangered, rounds


def recovery_times() -> list[dict[str, Any]]:
    """Return the results of `RecoveryExperiment` as chart records."""
    run = simulate(RecoveryExperiment, 1, until_ms=1)
    return [
        {"limit (clones per round)": limit, "rounds": count, "until every chunk has": goal}
        for limit, *counts in run.observe("n1").get("rounds", ())
        for goal, count in zip(("2 replicas", "3 replicas"), counts, strict=True)
    ]
