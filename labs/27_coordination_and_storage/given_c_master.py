"""Given code for lab 27c: the master, which keeps the namespace, locates replicas and grants leases."""

from __future__ import annotations

from typing import Any

from given_c_api import (
    CHUNK_LEASE_MS,
    CHUNKSERVER_TIMEOUT_MS,
    GFS_MASTER,
    GFS_RETRY_MS,
    REPLICATION_GOAL,
    ChunkLease,
    ChunkReport,
    ChunksFound,
    Clone,
    CloneChunk,
    FindChunks,
    FindPrimary,
    PrimaryFound,
    SetVersion,
    VersionRecorded,
)

from labkit import Node, NodeId, unwritten

CLONE_ROUND_MS = 200
CLONES_PER_ROUND = 2


class GfsMaster(Node):
    """The master, without re-replication. Chunk `index` of a file has the handle "path#index"."""

    prepare_lease = unwritten("27.6")
    on_version_recorded = unwritten("27.6")
    is_current = unwritten("27.6")

    def on_start(self) -> None:
        self.durable: dict[Any, Any] = dict(self.storage.get("durable", ()))
        self.volatile: dict[Any, Any] = {}
        self.namespace: dict[str, int] = dict(self.storage.get("namespace", ()))  # path: number of chunks
        self._versions: dict[str, dict[str, int]] = {}
        self._heard: dict[str, tuple[str, float]] = {}
        self._leases: dict[str, tuple[str, ChunkLease]] = {}
        self._waiting: dict[str, dict[str, int]] = {}
        self._busy_until_ms: dict[str, float] = {}
        # A lease from before a crash may still be valid.
        self._ready_ms = self.now_ms + (CHUNK_LEASE_MS if self.namespace else 0)

    def persist(self) -> None:
        """Save `self.durable`, whose keys and values must be plain data."""
        self.storage.save(durable=tuple(self.durable.items()))

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ChunkReport(rack, versions):
                self._heard[source] = rack, self.now_ms
                for handle, version in versions:
                    self._note_version(source, handle, version)
            case VersionRecorded(handle, version):
                self._note_version(source, handle, version)
                self.on_version_recorded(source, message)
            case FindChunks(request_id, path):
                locations = tuple((handle, self._locate(handle)) for handle in self._handles(path))
                if all(servers for _, servers in locations):
                    self.send(source, ChunksFound(request_id, locations))
            case FindPrimary(request_id, path, index):
                handle = f"{path}#{max(index, self.namespace.get(path, 0) - 1)}"
                self._waiting.setdefault(handle, {})[source] = request_id
                if handle in self._leases and self.now_ms < self._leases[handle][1].expires_ms:
                    self._announce(handle)
                else:
                    self._try_lease(
                        handle, self._locate(handle) if handle in self._handles(path) else self._place()
                    )
            case _:
                super().on_message(source, message)

    def grant_lease(self, handle: str, version: int, servers: tuple[str, ...]) -> None:
        """Make one of `servers` the primary and the others its secondaries, and tell the waiting clients."""
        path, _, index = handle.rpartition("#")
        if handle not in self._handles(path):
            self.namespace[path] = int(index) + 1
            self.storage.save(namespace=tuple(self.namespace.items()))
        primary, *secondaries = sorted(servers)
        lease = ChunkLease(handle, version, tuple(secondaries), self.now_ms + CHUNK_LEASE_MS)
        self._leases[handle], self._busy_until_ms[handle] = (primary, lease), lease.expires_ms
        self._announce(handle)

    def _announce(self, handle: str) -> None:
        primary, lease = self._leases[handle]
        self.send(primary, lease)
        for client, request_id in self._waiting.pop(handle, {}).items():
            self.send(client, PrimaryFound(request_id, handle, primary))

    def _try_lease(self, handle: str, servers: tuple[str, ...]) -> None:
        if servers and self.now_ms >= self._busy_until_ms.get(handle, self._ready_ms):
            self._busy_until_ms[handle] = self.now_ms + GFS_RETRY_MS
            self.prepare_lease(handle, servers)

    def _note_version(self, server: str, handle: str, version: int) -> None:
        versions = self._versions.setdefault(handle, {})
        versions[server] = max(version, versions.get(server, 0))

    def _handles(self, path: str) -> list[str]:
        return [f"{path}#{index}" for index in range(self.namespace.get(path, 0))]

    def _live_racks(self) -> dict[str, str]:
        since_ms = self.now_ms - CHUNKSERVER_TIMEOUT_MS
        return {server: rack for server, (rack, at_ms) in sorted(self._heard.items()) if at_ms > since_ms}

    def _locate(self, handle: str) -> tuple[str, ...]:
        """Return the live chunkservers that have a current replica."""
        versions = self._versions.get(handle, {})
        return tuple(
            one for one in self._live_racks() if one in versions and self.is_current(handle, versions[one])
        )

    def _place(self) -> tuple[str, ...]:
        """Place a new chunk on as many racks as possible, or none if too few are live."""
        racks = self._live_racks()
        first_in_rack = {rack: server for server, rack in reversed(racks.items())}
        servers = sorted(racks, key=lambda server: server not in first_in_rack.values())
        return tuple(servers[:REPLICATION_GOAL]) if len(servers) >= REPLICATION_GOAL else ()

    def __display__(self, show: Any) -> None:
        show.table("namespace")
        show.table("durable", "persistent chunk metadata")
        show.table("volatile", "volatile chunk metadata")


class VersionlessMaster(GfsMaster):
    """Leaves every chunk at version 1, and trusts every replica."""

    def prepare_lease(self, handle: str, servers: tuple[str, ...]) -> None:
        for server in servers:
            self.send(server, SetVersion(handle, 1))
        self.grant_lease(handle, 1, servers)

    def on_version_recorded(self, server: str, reply: VersionRecorded) -> None:
        pass

    def is_current(self, _handle: str, _version: int) -> bool:
        return True


class CloningMaster(GfsMaster):
    """Adds re-replication. A chunk is cloned at a version that has no primary, so no write is missed."""

    plan_clones = unwritten("27.9")

    def on_start(self) -> None:
        super().on_start()
        self._clones: dict[str, Clone] = {}
        self.locations: dict[str, tuple[str, ...]] = {}
        self.set_timer("clone", CLONE_ROUND_MS)

    def on_timer(self, name: Any) -> None:
        self.set_timer(name, CLONE_ROUND_MS)
        self.locations = {one: self._locate(one) for path in self.namespace for one in self._handles(path)}
        plan = self.plan_clones(dict(self.locations), self._live_racks(), REPLICATION_GOAL, CLONES_PER_ROUND)
        self._clones = {clone.handle: clone for clone in plan}
        for handle in self._clones:
            self._try_lease(handle, self.locations[handle])

    def grant_lease(self, handle: str, version: int, servers: tuple[str, ...]) -> None:
        if clone := self._clones.pop(handle, None):
            self.send(clone.source, CloneChunk(handle, version, clone.target))
        else:
            super().grant_lease(handle, version, servers)


def gfs_nodes(master: str, chunkservers: int = 3, role: str = "Chunkserver") -> dict[str, str]:
    """Return the ids and class names of a master and its chunkservers cs1, cs2, ..."""
    return {GFS_MASTER: master} | {f"cs{number}": role for number in range(1, chunkservers + 1)}
