"""A node's write-ahead log: an append-only file of the node's events. The log survives SIGKILL.

The same file is both the trace and the stable storage, so the two cannot disagree. A row is written before
its effect leaves the process, and a restart rebuilds the storage from the ``save`` rows, truncating any
partly written last row. The ``Cluster`` reads the file directly, which works even if the node is paused or
dead.

A row is ``[time_us, kind, node, peer, data, id, effects, machine_ns]`` in msgpack; see ``labkit.nodes.trace``
for the first six fields. ``data`` is the output of ``pack``, because messages are already in that form.
``effects`` is the number of sends, saves and other effects that a handler returned, not counting prints; if
fewer rows follow, the node was killed partway. ``machine_ns`` is the monotonic clock, for client events. A
row may omit the last two fields if they do not apply.

There is no fsync: a machine failure can lose the tail of the log. Only the simulator models the loss of
unsynced writes in a node crash.
"""

from __future__ import annotations

import hashlib
import os
import re
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache, partial
from pathlib import Path
from threading import get_ident
from typing import Any

from labkit.cluster.host.windows import IS_WINDOWS
from labkit.nodes.classes import name_of
from labkit.nodes.message import decode, encode, is_message
from labkit.nodes.trace import DATA, KIND

Row = Sequence[Any]

TRACE_FIELDS = 6
"""The number of fields that a log row has in common with a trace row."""

# The positions of the two fields that follow them.
EFFECT_COUNT = 6
MACHINE_NS = 7

monotonic_ns = time.perf_counter_ns if IS_WINDOWS else time.monotonic_ns
"""A monotonic clock shared by all processes. On Windows, ``time.monotonic`` is too coarse (16 ms)."""

MEGABYTE = 1024 * 1024
LOG_BYTES_MAX = 256 * MEGABYTE
READ_BYTES = 16 * MEGABYTE
SURROGATES = "surrogatepass"
"""The error handler that lets strings with lone surrogates through."""

EFFECTS = frozenset(
    (
        "send", "save", "sync", "set_timer", "cancel_timer", "ok", "fail", "info",
        "fact", "error", "unwritten",
    )
)  # fmt: skip
"""The kinds of rows that record a handler's effects, one row per effect. Prints do not count."""

URGENT = frozenset(("start", "crash", "drop", "fact", "error", "unwritten", "storm"))
"""The kinds of rows that ``parse`` never skips, because a ``Cluster`` must notice them immediately."""


class Clock:
    """A hybrid logical clock, in microseconds since `epoch_us`.

    It is never behind the machine's monotonic clock, and runs ahead only as far as causality requires. See
    Kulkarni et al., "Logical Physical Clocks" (2014); here the physical and logical parts share one integer.
    """

    __slots__ = ("_last_us", "epoch_us", "read_us")

    def __init__(self, epoch_us: int) -> None:
        self.epoch_us = epoch_us
        self.read_us = 0  # the physical time at the last tick
        self._last_us = -1  # the timestamp of the last tick

    def now_us(self) -> int:
        """Return the physical time since the epoch."""
        return monotonic_ns() // 1000 - self.epoch_us

    def tick(self, seen: int = 0) -> int:
        """Return a timestamp that is later than both the previous event and the received time `seen`."""
        # This runs for every row, so it avoids calling ``now_us`` and ``max``.
        now_us = monotonic_ns() // 1000 - self.epoch_us
        self.read_us = now_us
        last_us = self._last_us if self._last_us > seen else seen
        self._last_us = now_us if now_us > last_us else last_us + 1
        return self._last_us


def log_name(id: str) -> str:
    """Return the log file name for a node or client. Hash `id` if it is not a portable file name.

    Windows forbids ``a:1`` and ``aux``. Like macOS, it also treats ``A`` and ``a`` as the same file.
    """
    name = str(id)
    if not re.fullmatch(r"(?!(con|prn|aux|nul|com\d|lpt\d)$)[a-z0-9_-]{1,32}", name):
        # The digest is 40 characters long, so it cannot collide with an unhashed id.
        name = hashlib.sha256(ascii(id).encode()).hexdigest()[:40]
    return f"{name}.log"


class IncarnationLog:
    """The node's log, opened by one *incarnation*: the node's process from a start to the next crash.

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
        rows, end = parse(self.path.read_bytes())
        os.ftruncate(self._file, end)
        self._file_size = end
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
    def full(self) -> bool:
        """Whether the log exceeds its size limit, which indicates a message storm."""
        return self._file_size > LOG_BYTES_MAX


def parse(data: bytes, latest: int = 0) -> tuple[list[Row], int]:
    """Return the complete rows at the start of `data`, and their size in bytes.

    Rows that end at or before offset `latest` are left out, unless their kind is in ``URGENT``. Skipping a
    row takes about half as long as keeping it.
    """
    import msgpack

    unpacker = msgpack.Unpacker(max_buffer_size=0, use_list=False)
    rows = []
    end = 0
    unpacker.feed(data)
    for row in unpacker:
        end = unpacker.tell()
        if end > latest or row[KIND] in URGENT:
            rows.append(row)
    return rows, end


def read(path: str, offset: int) -> bytes:
    """Read up to 16 MB of a log, starting at `offset`. Return ``b""`` if the log does not exist yet."""
    try:
        with open(path, "rb") as file:
            size = file.seek(0, os.SEEK_END) - offset  # a larger buffer than needed is slow on Windows
            file.seek(offset)
            return file.read(max(0, min(size, READ_BYTES)))
    except FileNotFoundError:
        return b""


def pack(value: Any) -> bytes:
    """Serialize a message or other immutable data. A top-level dict becomes sorted (key, value) pairs."""
    if isinstance(value, dict):
        plain_keys = map(str.__str__, value)  # a key may be an instance of a subclass of str
        value = tuple(sorted(zip(plain_keys, value.values(), strict=True)))
    packed: bytes = _packer(get_ident())(value)
    return packed


def unpack(data: bytes, classes: Mapping[str, type]) -> Any:
    """Deserialize the output of ``pack``. Raises ValueError for malformed data."""
    import msgpack

    try:
        hook = partial(_from_msgpack, classes)
        return msgpack.unpackb(
            data, use_list=False, object_hook=hook, max_ext_len=0, unicode_errors=SURROGATES
        )
    except (ValueError, TypeError, LookupError) as error:
        raise ValueError(f"not packed plain data: {error}") from error


def saved_names(data: bytes) -> Iterator[str]:
    """Yield the names in the payload of a ``save`` row, without decoding the values."""
    import msgpack

    unpacker = msgpack.Unpacker(max_buffer_size=0)
    unpacker.feed(data)
    for _ in range(unpacker.read_array_header()):
        unpacker.read_array_header()  # a (name, value) pair
        yield unpacker.unpack()
        unpacker.skip()


@cache
def _packer(_thread_id: int) -> Any:
    """Return this thread's pack function. Sharing one is unsafe: threads can switch in ``_to_msgpack``."""
    import msgpack

    return msgpack.Packer(strict_types=True, default=_to_msgpack, unicode_errors=SURROGATES).pack


def _to_msgpack(value: Any) -> Any:
    """Convert the outermost level of an unsupported value to types that msgpack can serialize."""
    if value.__class__ is tuple:
        return [*value]
    if is_message(value):
        encode_message = _message_encoder(value.__class__)
        return encode_message(value)
    return encode(value)


@cache
def _message_encoder(cls: Any) -> Callable[[Any], Any]:
    """Compile a function that encodes a message, which is faster than looping over its field names.

    For a class ``Vote`` with a field ``term``, it is ``lambda message: {'message': ['Vote', message.term]}``.
    """
    values = "".join(f", message.{name}" for name in cls.__message_fields__)
    encoder: Callable[[Any], Any] = eval(f"lambda message: {{'message': [{name_of(cls)!r}{values}]}}")
    return encoder


def _from_msgpack(classes: Mapping[str, type], tagged: dict[str, Any]) -> Any:
    """Rebuild a value from the ``{tag: body}`` of ``_to_msgpack``. Nested values are already decoded."""
    ((tag, body),) = tagged.items()
    if tag != "message":
        return frozenset(body) if tag == "set" else decode(tagged, classes)

    class_name = body[0]
    cls: Any = classes[class_name]
    if not hasattr(cls, "__message_checks__"):
        raise ValueError(f"{class_name} is not a message class")
    field_values = body[1:]
    return cls.__message_restore__(*field_values)
