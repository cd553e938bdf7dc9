"""Pick the events out of a Jepsen or Maelstrom log, in which they are mixed with other loggers' lines.

>>> parse_log_line("INFO [2024-01-01 10:00:00,000] jepsen worker 1 - jepsen.util 1 :ok :read 3")
{'type': 'ok', 'f': 'read', 'process': 1, 'value': 3}
>>> parse_log_line("INFO [2024-01-01 10:00:01,000] main - jepsen.core Run complete") is None
True
"""

from __future__ import annotations

import re

from labkit.consistency.formats.event_fields import BadInput, Entry
from labkit.consistency.formats.jepsen_event import contains_event, parse_event
from labkit.consistency.formats.lines import CLIENT_EVENT, ETCD_LOG_EVENT, read_jepsen

LOGGER = re.compile(r"\bjepsen\.(?:util|print)\b[\s:-]*?(?=:nemesis|\w)")
"""Matches the name of a logger that prints events, up to the start of its message."""
EVENT_START = re.compile(r"\d+(\s+:|$)")
"""Matches a log message that starts with a process number, even if the rest of the event is damaged."""


def parse_log_line(line: str) -> Entry | None:
    """Parse a line of a log. Return None if it holds no event."""
    etcd_event = ETCD_LOG_EVENT.fullmatch(line)  # the older syntax of Jepsen's etcd logs
    if etcd_event and not etcd_event["keyword"]:  # a value such as :timed-out is handled below
        return read_jepsen(line)

    logger = LOGGER.search(line)
    prefix = line[: logger.start()] if logger else line
    if contains_event(prefix):
        raise BadInput("an event that was not logged by jepsen.util or jepsen.print; use history.edn instead")
    if logger is None:
        return None

    message = line[logger.end() :]
    if CLIENT_EVENT.search(message) or EVENT_START.match(message):  # as in "1 :ok :read"
        return parse_event(message)
    return None
