"""Write a node's write-ahead log. Each event is a row, which is a plain tuple for speed::

    (time_us, kind, node, peer, data, id[, effect count[, machine_ns[, arrived_us]]])

The ``id`` numbers the incarnation, the message or the client's operation. Only a row that starts or ends such
an operation has ``machine_ns``, the time on the clock that all clients share. ``arrived_us`` is the time
at which ``Cluster.invoke`` requested the operation.

The log is also the node's stable storage: a restart rebuilds the storage from the "save" rows. The recorded
events and the storage therefore cannot disagree. A row is written before its effect leaves the process.

The log survives SIGKILL, but there is no fsync, so a machine failure can lose the last rows. Only the
simulator models the loss of unsynced writes in a node crash.
"""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from labkit.cluster.host.clock import Clock
from labkit.cluster.host.codec import pack, unpack
from labkit.cluster.host.record import MEGABYTE, Row, parse
from labkit.nodes.events import Effect
from labkit.nodes.message import NodeId
from labkit.nodes.trace import DATA, KIND
from labkit.runs.crashes import count_effects

LOG_BYTES_MAX = 256 * MEGABYTE


class IncarnationLog:
    """The node's log, opened by one incarnation.

    ``add(row)`` buffers a row in memory until ``write``.
    """

    def __init__(self, path: Path) -> None:
        import msgpack

        self.path = path
        self._file_size = 0
        self._buffer = msgpack.Packer(autoreset=False)
        self.add = self._buffer.pack
        binary = getattr(os, "O_BINARY", 0)  # otherwise Windows translates newlines
        self._file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_APPEND | binary, 0o600)

    def recover(self, classes: Mapping[str, type]) -> dict[str, Any]:
        """Return the storage saved by earlier incarnations, and truncate any partly written last row."""
        rows, complete_bytes = parse(self.path.read_bytes())
        os.ftruncate(self._file, complete_bytes)
        self._file_size = complete_bytes
        saved: dict[str, Any] = {}
        for row in rows:
            if row[KIND] == "save":
                saved.update(unpack(row[DATA], classes))
        return saved

    def write(self) -> None:
        """Write the buffered rows to the OS, where they survive a crash of this process."""
        remaining = memoryview(self._buffer.bytes())
        self._buffer.reset()
        self._file_size += len(remaining)
        while remaining:
            written = os.write(self._file, remaining)
            remaining = remaining[written:]

    @property
    def is_full(self) -> bool:
        """Whether the log exceeds its size limit, which indicates a message storm."""
        return self._file_size > LOG_BYTES_MAX


class EventLogger:
    """Builds a node's rows, and adds them to `log`."""

    def __init__(self, node_id: NodeId, log: IncarnationLog, clock: Clock) -> None:
        self._node_id = node_id
        self.log = log
        self.clock = clock

    def add(self, kind: str, data: Any, event_id: int = 0, machine_ns: int | None = None) -> None:
        """Log an event that happens now, and has no peer."""
        peer = None
        row: Row = (self.clock.tick(), kind, self._node_id, peer, pack(data), event_id)
        if machine_ns is not None:
            row = (*row, None, machine_ns)  # None fills the place of the effect count
        self.log.add(row)

    def add_handled(
        self,
        time_us: int,
        kind: str,
        effects: list[Effect],
        *,
        data: bytes,
        peer: NodeId | None = None,
        event_id: int = 0,
        times: tuple[int, ...] = (),
    ) -> None:
        """Log an event that ran a handler, with the number of `effects` whose rows will follow."""
        self.log.add((time_us, kind, self._node_id, peer, data, event_id, count_effects(effects), *times))
