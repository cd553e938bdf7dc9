"""Read events from Jepsen's history.txt or from Jepsen's logs, which use the same event syntax.

An event has the form ``process :type :f value``, followed by an error message if the operation failed. In a
log, each event is prefixed with a timestamp and a logger name, and is interleaved with other loggers' lines.

>>> list(jepsen_events("1 :ok :read 3"))
[(1, {'type': 'ok', 'f': 'read', 'process': 1, 'value': 3})]

``f`` names the operation. The type is "invoke", "ok", "fail" (no effect) or "info" (outcome unknown).
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from labkit.consistency.formats import edn
from labkit.consistency.formats.json_events import STRING
from labkit.consistency.formats.lines import CLIENT_EVENT, JEPSEN, SEVERAL_EVENTS, read_jepsen
from labkit.consistency.formats.recording import BadInput, Entry

LOG = re.compile(r"\b(?:jepsen|maelstrom)\.[a-z]")
"""Matches the start of a logger's name, which tells a log from a history.txt."""
LOGGER = re.compile(r"\bjepsen\.(?:util|print)\b[\s:-]*?(?=:nemesis|\w)")
"""Matches the name of a logger that prints events, up to the start of its message."""
EVENT = re.compile(r"(\S+)\s+:(invoke|ok|fail|info)\s+:(\S+)(?:\s+(.*))?")
"""Matches "1 :ok :read 3". The groups are the process, the type, f and the rest of the line."""
COLOUR = re.compile(r"\x1b\[[\d;]*m")
"""Matches an ANSI colour code."""
ERROR_LINE = re.compile(r"(?!.*\s:)(?:\s+[A-Za-z]|[A-Za-z]+:? +\S).*")
"""Matches a continuation line of an error, such as PostgreSQL's "  Detail: ...", but never an event."""
EVENT_START = re.compile(r"\d+(\s+:|$)")
"""Matches a log message that starts with a process number, even if the rest of the event is damaged."""
PROCESS_NUMBER = re.compile(r"[0-9]{1,18}")
TRAILING_HINT = re.compile(r"(?<!\s)\s+:hint\s+\d+$")
"""Matches a suffix such as " :hint 7", which is not part of the value."""
EXPECTED = "expected an event such as '1 :ok :read 3'"


def jepsen_events(text: str) -> Iterator[tuple[int, Entry]]:
    """Yield (line number, event) for each event in `text`."""
    is_log = bool(LOG.search(text)) and not EVENT.match(text.lstrip())
    parse_line = _parse_log_line if is_log else _parse_event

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


def _parse_log_line(line: str) -> Entry | None:
    """Parse a line of a log. Return None if it holds no event."""
    etcd_event = JEPSEN.fullmatch(line)  # the older syntax of Jepsen's etcd logs
    if etcd_event and not etcd_event["keyword"]:  # a value such as :timed-out is handled below
        return read_jepsen(line)

    logger = LOGGER.search(line)
    prefix = line[: logger.start()] if logger else line
    if CLIENT_EVENT.search(STRING.sub("", prefix)):
        raise BadInput("an event that was not logged by jepsen.util or jepsen.print; use history.edn instead")
    if logger is None:
        return None

    message = line[logger.end() :]
    if CLIENT_EVENT.search(message) or EVENT_START.match(message):
        return _parse_event(message)
    return None


def _parse_event(text: str) -> Entry | None:
    if not text:
        return None
    match = EVENT.fullmatch(text)
    if match is None:
        raise BadInput(EXPECTED)
    process, kind, f, rest = match.groups(default="")
    if CLIENT_EVENT.search(STRING.sub("", rest)):
        raise BadInput(SEVERAL_EVENTS)

    event: Entry = {"type": kind, "f": f}
    event["process"] = int(process) if PROCESS_NUMBER.fullmatch(process) else process.removeprefix(":")
    if kind in ("invoke", "ok") and event["process"] != "nemesis":  # the nemesis injects faults
        if not rest:
            raise BadInput(f"the event has no value; {EXPECTED}")
        value, _, _ = rest.partition("\t")
        event["value"] = edn.parse(TRAILING_HINT.sub("", value))
    return event
