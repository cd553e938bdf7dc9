"""The state that a ``Cluster`` tracks for each member: its process, and its log as read so far.

A live display shows only recent events, so the log is parsed lazily. ``read_new`` returns only the newest
rows and the *urgent* ones, such as crashes and errors. ``all_rows`` parses the rest on demand.
"""

from collections.abc import Mapping
from concurrent.futures import Future
from typing import Any

from labkit.cluster.host.codec import pack, saved_names, unpack
from labkit.cluster.host.record import EFFECT_COUNT, EFFECT_KINDS, READ_BYTES, Row, parse
from labkit.cluster.processes.process import Process
from labkit.nodes.inspection.containers import rebuild_state
from labkit.nodes.message import NodeId
from labkit.nodes.trace import DATA, KIND, TIME
from labkit.support.interpreter.garbage_collection import gc_disabled


class LiveMember:
    """A node or client, with its current process and its log. The ``Fleet`` sets the process's attributes."""

    eager_bytes = 8_000
    """``read`` fully parses only this many bytes at the end of each chunk of the log.

    From the rest, it returns just the urgent rows.
    """

    def __init__(self, id: NodeId, place: str, log: str) -> None:
        self.id = id
        self.machine_id = place  # the launcher's id for the member's machine
        self.log = log  # the log's path on that machine

        self.process: Process  # set by the ``Fleet`` at each start
        self.pid = 0
        self.address = ("", 0)  # (IP address, port)
        self.incarnation = 0  # how many times the member has been started
        self.up = False
        self.paused = False
        self.hold_request: Future[None]  # the "hold" command of the latest pause
        self.clock = (0, 0)  # the injected (skew in microseconds, drift in parts per million)

        self.state_request: Future[bytes] | None = None  # an "observe" command whose response is unread
        self._flat_state: tuple[Any, Any] = ((), ())  # its latest response: see ``flatten_state``

        self.log_reader = MemberLogReader(log)

    @property
    def was_ever_started(self) -> bool:
        """Whether the member has had a process, and can therefore have a log."""
        return self.incarnation > 0

    @property
    def is_held(self) -> bool:
        """Whether the member is paused, and would run no handler if its process continued."""
        return self.paused and self.hold_request.done()

    def request_state(self) -> None:
        """Ask a running member for its public state, unless such a request is already in flight."""
        if self.up and (self.state_request is None or self.state_request.done()):
            self.state_request = self.process.ask("observe")

    def receive_state(self, classes: Mapping[str, type]) -> None:
        """Update ``last_state`` if the member has responded. `classes` are the program's message classes."""
        request = self.state_request
        if request is None or not request.done():
            return

        self.state_request = None
        if not request.exception():
            self._flat_state = unpack(request.result(), classes)

    @property
    def last_state(self) -> dict[str, Any]:
        """A new copy of the member's last known public state."""
        return rebuild_state(*self._flat_state)

    def read(self) -> list[Row]:
        """Read the new part of the log, and return its newest and urgent rows. A crash row clears ``up``."""
        new_rows = self.log_reader.read_new(self.process, self.eager_bytes)
        if self.up and any(row[KIND] == "crash" for row in new_rows):
            self.up = False
        return new_rows

    @property
    def rows(self) -> list[Row]:
        """All rows read from the log so far."""
        return self.log_reader.all_rows()

    def reap(self, now_us: int) -> list[Row]:
        """Clean up a dead process. Return its unread rows, plus a crash row if the log has none."""
        self.process.end()
        new_rows = self.read()
        if self.up:
            new_rows.append(self.log_reader.append_crash(self.id, now_us))

        self.up = False
        self.paused = False
        return new_rows


class MemberLogReader:
    """The part of the log at `path` that has been read so far."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._log_offset = 0
        self._rows: list[Row] = []
        self._unparsed_chunks: list[bytes] = []
        self._saves: dict[str, bytes] = {}
        self._rows_scanned_for_saves = 0

    def read_new(self, process: Process, eager_bytes: int) -> list[Row]:
        """Fetch the new chunks. Return their urgent rows, and all rows in the last `eager_bytes` of each."""
        new_rows: list[Row] = []
        has_more = True
        while has_more:
            chunk = process.read(self._path, self._log_offset)
            rows, complete_bytes = parse(chunk, urgent_only_until=len(chunk) - eager_bytes)
            new_rows += rows
            self._log_offset += complete_bytes
            self._unparsed_chunks.append(chunk[:complete_bytes])
            # Stop at a short read. Waiting for an empty one could take forever if the node is busy.
            has_more = complete_bytes > 0 and len(chunk) == READ_BYTES

        return new_rows

    def all_rows(self) -> list[Row]:
        """Return all rows that ``read_new`` has fetched."""
        with gc_disabled():  # garbage collection would double the parsing time and free nothing
            new_rows: list[Row] = []
            for chunk in self._unparsed_chunks:
                rows, _ = parse(chunk)
                new_rows += rows
            self._rows += new_rows  # all at once, so that an interrupt during parsing duplicates no rows
            self._unparsed_chunks.clear()
        return self._rows

    def latest_saves(self) -> dict[str, bytes]:
        """Return, for each name in the node's storage, the payload of the last row that saved it."""
        rows = self.all_rows()
        for row in rows[self._rows_scanned_for_saves :]:
            if row[KIND] == "save":
                self._saves.update((name, row[DATA]) for name in saved_names(row[DATA]))
        self._rows_scanned_for_saves = len(rows)
        return self._saves

    def append_crash(self, member_id: NodeId, now_us: int) -> Row:
        """Add and return the row for a crash that the process could not log."""
        effects_applied = self._effects_of_interrupted_handler()
        rows = self.all_rows()
        last_us = rows[-1][TIME] if rows else 0  # there may be no rows if the machine was lost
        time_us = max(now_us, last_us + 1)

        peer = None
        data = None if effects_applied is None else "within"  # that is, inside a handler
        event_id = effects_applied or 0
        crash_row = [time_us, "crash", member_id, peer, pack(data), event_id]
        rows.append(crash_row)
        return crash_row

    def _effects_of_interrupted_handler(self) -> int | None:
        """Count the sends, saves and other effects that the last handler applied before the process died.

        Returns None if the process did not die partway through a handler.
        """
        rows = self.all_rows()
        if not rows:
            return None

        last_handler = max(index for index, row in enumerate(rows) if _ran_handler(row))
        expected = rows[last_handler][EFFECT_COUNT]
        applied = sum(row[KIND] in EFFECT_KINDS for row in rows[last_handler:])
        return applied if applied < expected else None


def _ran_handler(row: Row) -> bool:
    """Whether the row's event ran a handler. Only such a row has a count of effects."""
    return len(row) > EFFECT_COUNT and row[EFFECT_COUNT] is not None
