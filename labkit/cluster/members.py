"""The state that a ``Cluster`` tracks for each node or client: its current process and its event log."""

from __future__ import annotations

from concurrent.futures import Future
from typing import Any

from labkit.cluster.host.record import EFFECT_COUNT, EFFECTS, READ_BYTES, Row, pack, parse, saved_names
from labkit.cluster.process import Process
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.message import NodeId
from labkit.nodes.trace import DATA, KIND, TIME


class LiveMember:
    """A node or client, with its current process and its log.

    The log is parsed lazily. ``read`` returns the rows in the last ``latest`` bytes of each chunk. It also
    returns all *urgent* rows, such as crashes and errors (``record.URGENT``). The remaining rows are parsed
    when ``rows`` is accessed.
    """

    latest = 8_000

    def __init__(self, id: NodeId, place: str, log: str) -> None:
        self.id, self.place, self.log = id, place, log
        self.process: Process
        self.pid, self.address = 0, ("", 0)
        self.incarnation, self.up, self.paused, self.clock = 0, False, False, (0, 0)
        self.asked: Future[Any] | None = None
        self.seen: dict[str, Any] = {}
        self._offset, self._rows, self._unparsed = 0, list[Row](), list[bytes]()
        self._saves, self._scanned = dict[str, bytes](), 0

    def read(self) -> list[Row]:
        """Read the new part of the log. Return its most recent rows and all of its urgent rows."""
        found, has_more = list[Row](), True
        while has_more:
            data = self.process.read(self.log, self._offset)
            rows, size = parse(data, len(data) - self.latest)
            found += rows
            self._offset += size
            self._unparsed.append(data[:size])
            # Stop at a short read. Waiting for an empty one could take forever if the node is busy.
            has_more = size > 0 and len(data) == READ_BYTES
        self.up = self.up and all(row[KIND] != "crash" for row in found)
        return found

    @property
    def rows(self) -> list[Row]:
        """All rows read from the log so far."""
        with without_collection():  # garbage collection would double the parsing time and free nothing
            self._rows += [row for data in self._unparsed for row in parse(data)[0]]
            self._unparsed.clear()
        return self._rows

    def latest_saves(self) -> dict[str, bytes]:
        """Return, for each name in the node's storage, the payload of the last row that saved it."""
        rows = self.rows
        for row in rows[self._scanned :]:
            if row[KIND] == "save":
                self._saves.update((name, row[DATA]) for name in saved_names(row[DATA]))
        self._scanned = len(rows)
        return self._saves

    def reap(self, now_us: int) -> list[Row]:
        """Clean up a dead process. Return its unread rows, plus a crash row if the log has none."""
        self.process.end()
        found = self.read()
        if self.up:
            within, done = self._interrupted()
            last_us = self.rows[-1][TIME] if self.rows else 0  # there may be no rows if the machine was lost
            found.append([max(now_us, last_us + 1), "crash", self.id, None, pack(within), done])
            self.rows.append(found[-1])
        self.up = self.paused = False
        return found

    def _interrupted(self) -> tuple[str | None, int]:
        """Determine from the log whether the process died partway through its last handler.

        If so, return ("within", the number of sends, saves and other effects applied). Otherwise, return
        (None, 0).
        """
        if not self.rows:
            return None, 0
        last = max(
            at
            for at, row in enumerate(self.rows)
            if len(row) > EFFECT_COUNT and row[EFFECT_COUNT] is not None
        )
        done = sum(row[KIND] in EFFECTS for row in self.rows[last:])
        return ("within", done) if done < self.rows[last][EFFECT_COUNT] else (None, 0)
