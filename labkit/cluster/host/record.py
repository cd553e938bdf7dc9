"""The format of a node's log, an append-only file with one msgpack row per event, and how to read it.

The node's process writes the log, and the ``Cluster`` reads the file, even if the node is paused or dead. For
example, n1 receives message 7 from n2, and its handler has two effects, a save and a send::

    time_us  kind       node  peer  data               id  effect count
    1500     "deliver"  "n1"  "n2"  pack(Ping())       7   2
    1510     "save"     "n1"  None  pack({"seen": 1})  0
    1520     "send"     "n1"  "n2"  pack(Pong())       9
"""

import hashlib
import os
import re
from collections.abc import Sequence
from typing import Any

from labkit.nodes.trace import KIND

Row = Sequence[Any]

TRACE_FIELDS = 6
"""Every row has six fields, ``time_us`` to ``id``, as in ``nodes.trace``. Up to three more may follow."""
EFFECT_COUNT = 6
"""The index of a handler's number of effects. If fewer effects follow, the node was killed partway."""
MACHINE_NS = 7
"""The index of the machine's monotonic time, in a row that starts or ends a client's operation."""
ARRIVED_US = 8
"""The index of the request's time, in a row that starts an operation from ``Cluster.invoke``."""

MEGABYTE = 1024 * 1024
READ_BYTES = 16 * MEGABYTE
EFFECT_KINDS = frozenset(
    (
        "send", "save", "sync", "set_timer", "cancel_timer",
        "ok", "fail", "info",  # a client's operation succeeded, failed, or has an unknown outcome
        "fact",  # a claim to check against those of other nodes, such as who leads a term
        "error",  # the handler raised an exception
        "unwritten",  # the handler reached an exercise that the student has not written yet
    )
)  # fmt: skip
"""The kinds of rows that record a handler's effects, one row per effect. Prints do not count."""

URGENT_KINDS = frozenset(("start", "crash", "drop", "fact", "error", "unwritten", "storm"))
"""The kinds of rows that ``parse`` never skips, because a ``Cluster`` must notice them immediately.

A "drop" is a lost message. A "storm" means that the node halted because its log grew too large.
"""

WINDOWS_RESERVED_NAME = r"con|prn|aux|nul|com\d|lpt\d"


def log_name(node_id: str) -> str:
    """Return the log file name for a node or client. Hash `node_id` if it is not a portable file name.

    Windows forbids ``a:1`` and ``aux``. Like macOS, it also treats ``A`` and ``a`` as the same file.
    """
    name = str(node_id)
    is_portable = re.fullmatch(r"[a-z0-9_-]{1,32}", name) and not re.fullmatch(WINDOWS_RESERVED_NAME, name)
    if not is_portable:
        # The digest is 40 characters long, so it cannot collide with an unhashed id.
        name = hashlib.sha256(ascii(node_id).encode()).hexdigest()[:40]
    return f"{name}.log"


def parse(data: bytes, urgent_only_until: int = 0) -> tuple[list[Row], int]:
    """Return the complete rows at the start of `data`, and the offset at which they end.

    Up to the offset `urgent_only_until`, only rows of the ``URGENT_KINDS`` are returned. This lets a reader
    keep up with a busy node, because skipping a row takes about half as long as keeping it.
    """
    import msgpack

    unpacker = msgpack.Unpacker(max_buffer_size=0, use_list=False)
    rows = []
    end = 0
    unpacker.feed(data)
    for row in unpacker:
        end = unpacker.tell()
        if end > urgent_only_until or row[KIND] in URGENT_KINDS:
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
