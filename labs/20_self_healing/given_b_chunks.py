"""Given code for exercise 20.4: chunkservers and their replication manager, after GFS (section 4.3).

Chunks are immutable and have no contents here. A server that restarts still has its replicas.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import combinations
from typing import Any

from labkit import Node, NodeId, message, unwritten

MANAGER = "m"
REPLICATION_FACTOR = 3
MAX_CONCURRENT_CLONES = 2
REPORT_MS = 100
SUSPECT_MS = 350
REPAIR_MS = 50
CLONE_MS = 40
CLONE_TIMEOUT_MS = 500
READ_MS = 2
READ_DEADLINE_MS = 150


@message
class Clone:
    """A step of a plan: copy `chunk` from `source` to `target`."""

    chunk: int
    source: NodeId
    target: NodeId


@message
class Delete:
    """A step of a plan: delete the replica of `chunk` on `server`."""

    chunk: int
    server: NodeId


@message
class Heartbeat:
    """A chunkserver's replicas, as (chunk, replica id) pairs."""

    replicas: tuple[tuple[int, int], ...]

    def __label__(self) -> str:
        return f"Heartbeat\nchunks {[chunk for chunk, _ in self.replicas]}"


@message
class CloneChunk:
    """The manager's request to send a chunk to `target`."""

    chunk: int
    target: NodeId
    replica_id: int

    __label__ = "CloneChunk {0.chunk}\nto {0.target}"


@message
class ChunkData:
    """A chunk on its way to a new replica."""

    chunk: int
    replica_id: int

    __label__ = "ChunkData {0.chunk}"


@message
class DeleteChunk:
    """The manager's request to delete a replica. The id protects a newer one from a delayed request."""

    chunk: int
    replica_id: int


@message
class Read:
    """A client's read. The server returns it as the reply."""

    sent_ms: float


def chunkservers(ids: Iterable[NodeId]) -> list[NodeId]:
    """Return the chunkservers among `ids`. Their ids start with "s"."""
    return sorted(id for id in ids if id.startswith("s"))


class ChunkServer(Node):
    """Stores replicas, and serves reads and clones one at a time from a single queue."""

    chunk_count = 60

    def on_start(self) -> None:
        placements = list(combinations(chunkservers((self.id, *self.peers)), REPLICATION_FACTOR))
        initial = [(c, 0) for c in range(self.chunk_count) if self.id in placements[c % len(placements)]]
        self.replicas: dict[int, int] = dict(self.storage.get("replicas", initial))
        self._queue: list[tuple[int, NodeId, Any]] = []  # (service time, destination, message)
        self.on_timer("report")

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Read():
                self.enqueue(READ_MS, source, message)
            case CloneChunk(chunk, target, replica_id):
                if chunk in self.replicas:
                    self.enqueue(CLONE_MS, target, ChunkData(chunk, replica_id))
            case ChunkData(chunk, replica_id):
                self.replicas[chunk] = max(replica_id, self.replicas.get(chunk, 0))
                self.persist()
                self.send(MANAGER, Heartbeat(tuple(self.replicas.items())))
            case DeleteChunk(chunk, replica_id):
                if chunk in self.replicas and self.replicas[chunk] <= replica_id:
                    del self.replicas[chunk]
                    self.persist()
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        if name == "report":
            self.send(MANAGER, Heartbeat(tuple(self.replicas.items())))
            self.set_timer("report", REPORT_MS)
            return
        _, destination, reply = self._queue.pop(0)
        self.send(destination, reply)
        if self._queue:
            self.set_timer("served", self._queue[0][0])

    def enqueue(self, service_ms: int, destination: NodeId, reply: Any) -> None:
        self._queue.append((service_ms, destination, reply))
        if len(self._queue) == 1:
            self.set_timer("served", service_ms)

    def persist(self) -> None:
        self.storage.save(replicas=tuple(self.replicas.items()))


class SmallChunkServer(ChunkServer):
    """A chunkserver of a cluster with only two chunks."""

    chunk_count = 2


class ReplicationManager(Node):
    """Tracks replicas through heartbeats, and carries out `plan_repairs()` every REPAIR_MS."""

    plan_repairs = unwritten("20.4")

    def on_start(self) -> None:
        self.servers = chunkservers(self.peers)
        self.replication_factor: int = self.storage.get("replication_factor", REPLICATION_FACTOR)
        self.max_clones: int = self.storage.get("max_clones", MAX_CONCURRENT_CLONES)
        known = self.storage.get("locations", ())  # only unit tests start with known locations
        self.locations: dict[int, set[NodeId]] = {chunk: set(holders) for chunk, holders in known}
        self.suspected: set[NodeId] = set()
        self.clones: dict[int, Clone] = {}
        self._replica_ids = {(chunk, server): 0 for chunk, holders in known for server in holders}
        self._deleted: dict[tuple[int, NodeId], int] = dict(self.storage.get("deleted", ()))
        for server in self.servers:
            self.set_timer(("suspect", server), SUSPECT_MS)
        self.set_timer("repair", SUSPECT_MS + REPAIR_MS)  # first hear from the servers

    def on_message(self, source: NodeId, message: Any) -> None:
        if not isinstance(message, Heartbeat):
            super().on_message(source, message)
        self.suspected.discard(source)
        self.set_timer(("suspect", source), SUSPECT_MS)
        for chunk, replica_id in message.replicas:
            if replica_id <= self._deleted.get((chunk, source), -1):
                self.send(source, DeleteChunk(chunk, replica_id))  # the first request may have been lost
            elif replica_id > self._replica_ids.get((chunk, source), -1):
                self._replica_ids[chunk, source] = replica_id
                self.locations.setdefault(chunk, set()).add(source)
                if chunk in self.clones and self.clones[chunk].target == source:
                    del self.clones[chunk]
                    self.cancel_timer(("clone", chunk))

    def on_timer(self, name: Any) -> None:
        match name:
            case ("suspect", server):
                self.suspected.add(server)
            case ("clone", chunk):
                self.clones.pop(chunk, None)
            case "repair":
                plan = self.plan_repairs()
                if not isinstance(plan, Iterable):
                    raise TypeError(f"plan_repairs returned {plan!r}; return a list, which may be empty")
                for step in list(plan):
                    self.carry_out(step)
                self.set_timer("repair", REPAIR_MS)

    def carry_out(self, step: Clone | Delete) -> None:
        match step:
            case Clone(chunk, source, target):
                replica_id = self.storage.get("last_replica_id", 0) + 1
                self.storage.save(last_replica_id=replica_id)
                self.clones[chunk] = step
                self.send(source, CloneChunk(chunk, target, replica_id))
                self.set_timer(("clone", chunk), CLONE_TIMEOUT_MS)
            case Delete(chunk, server):
                if (chunk, server) not in self._replica_ids:
                    raise ValueError(f"the plan contains {step}, but {server} has no replica of that chunk")
                self._deleted[chunk, server] = self._replica_ids.pop((chunk, server))
                self.storage.save(deleted=tuple(self._deleted.items()))
                self.locations[chunk].discard(server)
                self.send(server, DeleteChunk(chunk, self._deleted[chunk, server]))
            case _:
                raise TypeError(f"the plan contains {step!r}; each step must be a Clone or a Delete")


class StaticManager(ReplicationManager):
    """The static baseline: it never repairs anything."""

    def plan_repairs(self) -> list[Clone | Delete]:
        return []


class EagerManager(ReplicationManager):
    """Replaces every replica on a suspected server immediately."""

    def plan_repairs(self) -> list[Clone | Delete]:
        plan: list[Clone | Delete] = []
        for chunk, holders in self.locations.items():
            sources = sorted(holders - self.suspected)
            targets = sorted(set(self.servers) - holders - self.suspected)
            if 0 < len(sources) < 3 and targets and chunk not in self.clones:
                plan.append(Clone(chunk, self.random.choice(sources), self.random.choice(targets)))
        return plan


class Reader(Node):
    """Reads from each chunkserver every 50 ms, and counts the replies that miss READ_DEADLINE_MS."""

    def on_start(self) -> None:
        self.late_reads = 0
        self.set_timer("read", 50)

    def on_timer(self, name: str) -> None:
        for server in chunkservers(self.peers):
            self.send(server, Read(self.now_ms))
        self.set_timer("read", 50)

    def on_message(self, source: NodeId, message: Any) -> None:
        self.late_reads += self.now_ms - message.sent_ms > READ_DEADLINE_MS


def storage_cluster(manager: str, servers: int = 6, *, reader: bool = False) -> dict[NodeId, str]:
    """Return the class name for each node: a manager, chunkservers s1, s2, ..., and perhaps a reader."""
    nodes = {MANAGER: manager} | {f"s{number}": "ChunkServer" for number in range(1, servers + 1)}
    return nodes | ({"c1": "Reader"} if reader else {})


def replica_counts(run: Any, servers: int = 6, chunks: int = ChunkServer.chunk_count) -> list[int]:
    """Return how many running servers of a simulation or cluster store each chunk."""
    stored = [dict(run.observe(f"s{number}").get("replicas", ())) for number in range(1, servers + 1)]
    return [sum(chunk in replicas for replicas in stored) for chunk in range(chunks)]
