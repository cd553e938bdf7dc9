"""The wire format between a student's node and the judge.

This module defines the framing and its limits. ``codec.py`` encodes the values, and ``PROTOCOL.md`` lists the
requests and replies.
"""

import struct

from grading.untrusted.reply_validation import TEXT_MAX
from labkit.nodes.plain_data.plain import BYTES_MAX

LINE_BYTES_MAX = 2 * BYTES_MAX
"""The size limit for a reply. It is twice labkit's limit for one handler, which uses estimated sizes."""
READ_BYTES = 1 << 14
"""The size of a read. No write to a node's socket may be larger, because a read would truncate it."""
HEADER = struct.Struct("<IIqq")
"""The header of each frame: body size, request number, the node's clock, and its jumps (``JumpedTime``)."""
NO_TIME = -(1 << 63)
"""The clock in a header if the check only orders events, and does not simulate time."""

# Commands for the fork server (``host.py``). Each is sent with a socket, and acknowledged with a pid.
FORK = b"f"
LOAD_GIVEN = b"g"  # load the code that the lab provides
PID_BYTES = 4
FORK_REFUSED = bytes(PID_BYTES)  # sent instead of a pid if the operating system refuses to fork


def encodable(text: str) -> str:
    """Truncate `text` to ``TEXT_MAX + 1`` characters, and escape lone surrogates.

    The extra character makes ``read_text`` append an ellipsis.
    """
    return text[: TEXT_MAX + 1].encode(errors="backslashreplace").decode()
