"""Read events from Jepsen's history.txt or from a Jepsen or Maelstrom log, which use the same event syntax.

A history.txt has one event per line, but the error message of a failed operation may take more lines::

    1 :invoke :write 3
    1 :fail :write 3 ERROR: deadlock detected
      Detail: Process 7 waits for a lock

In a log, each event has a prefix, and the lines of other loggers are skipped::

    INFO [2024-01-01 10:00:00,000] jepsen worker 1 - jepsen.util 1 :ok :read 3

>>> list(jepsen_events("1 :ok :read 3"))
[(1, {'type': 'ok', 'f': 'read', 'process': 1, 'value': 3})]
"""

import re
from collections.abc import Iterator

from labkit.consistency.formats.event_fields import BadInput, Entry
from labkit.consistency.formats.jepsen_event import EVENT, contains_event, parse_event
from labkit.consistency.formats.lines import CLIENT_EVENT, ETCD_LOG_EVENT, read_jepsen

LOG = re.compile(r"\b(?:jepsen|maelstrom)\.[a-z]")
"""Matches the start of a logger's name, which tells a log from a history.txt."""
COLOUR = re.compile(r"\x1b\[[\d;]*m")
"""Matches an ANSI colour code."""
ERROR_LINE = re.compile(r"(?!.*\s:)(?:\s+[A-Za-z]|[A-Za-z]+:? +\S).*")
"""Matches a continuation line of an error, such as PostgreSQL's "  Detail: ...", but never an event."""

LOGGER = re.compile(r"\bjepsen\.(?:util|print)\b[\s:-]*?(?=:nemesis|\w)")
"""Matches the name of a logger that prints events, up to the start of its message."""
EVENT_START = re.compile(r"\d+(\s+:|$)")
"""Matches a log message that starts with a process number, even if the rest of the event is damaged."""


def jepsen_events(text: str) -> Iterator[tuple[int, Entry]]:
    """Yield (line number, event) for each event in `text`."""
    is_log = bool(LOG.search(text)) and not EVENT.match(text.lstrip())
    parse_line = parse_log_line if is_log else parse_event

    after_error = False
    for number, line in enumerate(COLOUR.sub("", text).split("\n"), start=1):
        if after_error and not is_log and _continues_error(line):
            continue
        try:
            event = parse_line(line.strip())
        except BadInput as error:
            advice = "; if this line continues an error message, use history.edn" if after_error else ""
            raise BadInput(f"line {number}: {error}{advice}") from None
        if event is not None:
            after_error = event["type"] in ("fail", "info")
            yield number, event


def _continues_error(line: str) -> bool:
    return bool(ERROR_LINE.fullmatch(line)) and not CLIENT_EVENT.search(line)


def parse_log_line(line: str) -> Entry | None:
    """Parse a line of a log. Return None if it holds no event.

    >>> parse_log_line("INFO [2024-01-01 10:00:00,000] jepsen worker 1 - jepsen.util 1 :ok :read 3")
    {'type': 'ok', 'f': 'read', 'process': 1, 'value': 3}
    >>> parse_log_line("INFO [2024-01-01 10:00:01,000] main - jepsen.core Run complete") is None
    True
    """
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
