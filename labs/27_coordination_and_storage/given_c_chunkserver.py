"""Given code for lab 27c: a chunkserver's disk, its heartbeats and its work as a secondary."""

from __future__ import annotations

from typing import Any

from given_c_api import (
    CHUNK_REPORT_MS,
    GFS_MASTER,
    AppendResult,
    ChunkData,
    ChunkLease,
    ChunkReplica,
    ChunkReport,
    ChunkWritten,
    CloneChunk,
    InstallReplica,
    ReadChunk,
    RecordAppend,
    SetVersion,
    VersionRecorded,
    WriteChunk,
    write_at,
)

from labkit import Node, NodeId, unwritten


class Chunkserver(Node):
    """Stores replicas. cs1, cs2 and cs3 are in different racks, cs4 is with cs1, and so on."""

    on_record_append = unwritten("27.7")
    on_chunk_written = unwritten("27.7")

    def on_start(self) -> None:
        self.replicas: dict[str, ChunkReplica] = dict(self.storage.get("replicas", ()))
        self.leases: dict[str, ChunkLease] = {}
        self.volatile: dict[Any, Any] = {}
        self.on_timer("report")

    def on_timer(self, name: Any) -> None:
        versions = tuple((handle, replica.version) for handle, replica in self.replicas.items())
        self.send(GFS_MASTER, ChunkReport(f"rack{(int(self.id[2:]) - 1) % 3 + 1}", versions))
        self.set_timer(name, CHUNK_REPORT_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        replica = self.replicas.get(message.handle)
        match message:
            case SetVersion():
                self.on_set_version(source, message)
            case ChunkLease(handle, version) if replica and replica.version == version:
                self.leases[handle] = message
            case RecordAppend():
                self.on_record_append(source, message)
            case WriteChunk():
                self.on_write_chunk(source, message)
            case ChunkWritten():
                self.on_chunk_written(source, message)
            case ReadChunk(request_id) if replica:
                self.send(source, ChunkData(request_id, replica.data))
            case CloneChunk(handle, version, target) if replica and replica.version == version:
                self.send(target, InstallReplica(handle, replica))
            case InstallReplica(handle, copy):
                if not replica or replica.version < copy.version:
                    self._store(handle, copy)
                    self.on_timer("report")

    def on_set_version(self, master: str, request: SetVersion) -> None:
        handle, version = request.handle, request.version
        replica = self.replicas.get(handle, ChunkReplica(0, b""))
        if version >= replica.version:
            self._store(handle, ChunkReplica(version, replica.data))
            self.send(master, VersionRecorded(handle, version))

    def on_write_chunk(self, primary: str, request: WriteChunk) -> None:
        handle, version = request.handle, request.version
        if handle in self.replicas and self.replicas[handle].version == version:
            self.write(handle, request.offset, request.data)
            self.send(primary, ChunkWritten(handle, version, request.offset))

    def write(self, handle: str, offset: int, data: bytes) -> None:
        """Write to the local replica, durably. A gap is filled with zeros."""
        replica = self.replicas[handle]
        chunk = write_at(replica.data, offset, data)
        self._store(handle, ChunkReplica(replica.version, chunk))

    def _store(self, handle: str, replica: ChunkReplica) -> None:
        self.replicas[handle] = replica
        self.storage.save(replicas=tuple(self.replicas.items()))

    def __display__(self, show: Any) -> None:
        show.table("replicas", "chunk replicas", agrees=True)
        show.table("leases")


class NaiveChunkserver(Chunkserver):
    """A primary that assumes that its lease is valid, the record fits and every write arrives."""

    def on_record_append(self, client: str, request: RecordAppend) -> None:
        lease, offset = self.leases[request.handle], len(self.replicas[request.handle].data)
        for server in lease.secondaries:
            self.send(server, WriteChunk(request.handle, lease.version, offset, request.data))
        self.write(request.handle, offset, request.data)
        self.send(client, AppendResult(request.request_id, "ok", offset))

    def on_chunk_written(self, secondary: str, reply: ChunkWritten) -> None:
        pass
