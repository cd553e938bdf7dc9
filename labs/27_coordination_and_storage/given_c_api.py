"""Given code for lab 27c: the constants, messages and record format of the file system."""

from __future__ import annotations

import zlib

from labkit import message

GFS_MASTER = "master"
CHUNK_SIZE = 64
REPLICATION_GOAL = 3
CHUNK_LEASE_MS = 400
CHUNK_REPORT_MS = 100
CHUNKSERVER_TIMEOUT_MS = 300
GFS_RETRY_MS = 100
RECORD_MAGIC = b"\xfe"
RECORD_HEADER_SIZE = 8


def encode_record(record_id: int, payload: bytes) -> bytes:
    """Magic (1 byte), checksum (4), id (2), length (1), payload (0 to 255)."""
    body = record_id.to_bytes(2, "big") + bytes([len(payload)]) + payload
    return RECORD_MAGIC + zlib.crc32(body).to_bytes(4, "big") + body


def write_at(chunk: bytes, offset: int, data: bytes) -> bytes:
    """Return `chunk` with `data` at `offset`. A gap is filled with zeros."""
    return chunk[:offset].ljust(offset, b"\0") + data + chunk[offset + len(data) :]


@message
class ChunkReplica:
    """One chunkserver's copy of a chunk."""

    version: int
    data: bytes


@message
class ChunkReport:
    """A chunkserver's heartbeat, with the (handle, version) of each of its replicas."""

    rack: str
    versions: tuple[tuple[str, int], ...]

    def __label__(self) -> str:
        return "heartbeat\n" + ", ".join(f"version {version}" for _, version in self.versions)


@message
class SetVersion:
    """Master to chunkserver: record this chunk version."""

    handle: str
    version: int

    __label__ = "set\nversion {0.version}"


@message
class VersionRecorded:
    """Chunkserver to master: this version is on my disk."""

    handle: str
    version: int

    __label__ = "recorded\nversion {0.version}"


@message
class ChunkLease:
    """Master to chunkserver: you are the primary of this chunk version."""

    handle: str
    version: int
    secondaries: tuple[str, ...]
    expires_ms: float

    __label__ = "lease\nversion {0.version}"


@message
class FindPrimary:
    """Client to master: who is the primary of the last chunk? Chunks before `index` are full."""

    request_id: int
    path: str
    index: int

    __label__ = "who is\nprimary?"


@message
class PrimaryFound:
    """The master's reply to FindPrimary."""

    request_id: int
    handle: str
    primary: str

    __label__ = "primary\nis {0.primary}"


@message
class RecordAppend:
    """Client to primary: append `data`, which is one encoded record."""

    request_id: int  # unique for this client, and new for each retry
    handle: str
    data: bytes  # 1 to CHUNK_SIZE / 4 bytes

    __label__ = "append\nrecord"


@message
class AppendResult:
    """The primary's reply to RecordAppend."""

    request_id: int
    status: str  # "ok", "full" or "not primary"
    offset: int | None = None  # where the record starts, if "ok"

    def __label__(self) -> str:
        return self.status if self.offset is None else f"{self.status},\noffset {self.offset}"


@message
class WriteChunk:
    """Primary to secondary: write `data` at `offset`."""

    handle: str
    version: int
    offset: int
    data: bytes

    __label__ = "write at\noffset {0.offset}"


@message
class ChunkWritten:
    """Secondary to primary: that write is on my disk."""

    handle: str
    version: int
    offset: int

    __label__ = "written\nat {0.offset}"


@message
class FindChunks:
    """Client to master: where are the chunks of this file?"""

    request_id: int
    path: str

    __label__ = "where is\n{0.path}?"


@message
class ChunksFound:
    """The master's reply to FindChunks: (handle, chunkservers) pairs in file order."""

    request_id: int
    locations: tuple[tuple[str, tuple[str, ...]], ...]

    def __label__(self) -> str:
        return "\n".join(f"on {', '.join(servers)}" for _, servers in self.locations) or "no chunks"


@message
class ReadChunk:
    """Client to chunkserver: send me your replica."""

    request_id: int
    handle: str

    __label__ = "read\n{0.handle}"


@message
class ChunkData:
    """A chunkserver's reply to ReadChunk."""

    request_id: int
    data: bytes

    def __label__(self) -> str:
        return f"{len(self.data)} bytes"


@message
class Clone:
    """A plan to copy a chunk from one chunkserver to another."""

    handle: str
    source: str
    target: str


@message
class CloneChunk:
    """Master to chunkserver: copy this version of the chunk to `target`."""

    handle: str
    version: int
    target: str

    __label__ = "clone\nto {0.target}"


@message
class InstallReplica:
    """The source of a clone to its target: store this replica, unless yours is at least as new."""

    handle: str
    replica: ChunkReplica

    __label__ = "replica\nversion {0.replica.version}"
