"""Read events from Jepsen's history.txt or from Jepsen's logs, which use the same event syntax.

An event has the form ``process :type :f value``, followed by an error message if the operation failed. In a
log, each event is prefixed with a timestamp and a logger name, and is interleaved with other loggers' lines.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from labkit.consistency.formats import edn
from labkit.consistency.formats.json_events import STRING
from labkit.consistency.formats.lines import CLIENT_EVENT, JEPSEN, SEVERAL_EVENTS, read_jepsen
from labkit.consistency.formats.recording import BadInput, Entry

LOG = re.compile(r"\b(?:jepsen|maelstrom)\.[a-z]")
LOGGER = re.compile(r"\bjepsen\.(?:util|print)\b[\s:-]*?(?=:nemesis|\w)")
EVENT = re.compile(r"(\S+)\s+:(invoke|ok|fail|info)\s+:(\S+)(?:\s+(.*))?")
COLOUR = re.compile(r"\x1b\[[\d;]*m")
ERROR_LINE = re.compile(r"(?!.*\s:)(?:\s+[A-Za-z]|[A-Za-z]+:? +\S).*")
"""Matches a continuation line of an error, such as PostgreSQL's "  Detail: ...", but never an event."""
EXPECTED = "expected an event such as '1 :ok :read 3'"


def jepsen_events(text: str) -> Iterator[tuple[int, Entry]]:
    """Yield (line number, event) for each event in `text`."""
    is_log = bool(LOG.search(text)) and not EVENT.match(text.lstrip())
    after_error = False
    for number, line in enumerate(COLOUR.sub("", text).split("\n"), 1):
        if after_error and not is_log and ERROR_LINE.fullmatch(line) and not CLIENT_EVENT.search(line):
            continue
        try:
            event = _log_line(line.strip()) if is_log else _event(line.strip())
        except BadInput as error:
            advice = "; if this line continues an error message, use history.edn" if after_error else ""
            raise BadInput(f"line {number}: {error}{advice}") from None
        if event is not None:
            after_error = event["type"] in ("fail", "info")
            yield number, event


def _log_line(line: str) -> Entry | None:
    if (old := JEPSEN.fullmatch(line)) and not old["keyword"]:
        return read_jepsen(line)
    logger = LOGGER.search(line)
    before, message = (line[: logger.start()], line[logger.end() :]) if logger else (line, "")
    if CLIENT_EVENT.search(STRING.sub("", before)):
        raise BadInput("an event that was not logged by jepsen.util or jepsen.print; use history.edn instead")
    return _event(message) if CLIENT_EVENT.search(message) or re.match(r"\d+(\s+:|$)", message) else None


def _event(text: str) -> Entry | None:
    if not text:
        return None
    match = EVENT.fullmatch(text)
    if match is None:
        raise BadInput(EXPECTED)
    process, kind, f, rest = match.groups("")
    if CLIENT_EVENT.search(STRING.sub("", rest)):
        raise BadInput(SEVERAL_EVENTS)
    event: Entry = {"type": kind, "f": f}
    event["process"] = int(process) if re.fullmatch(r"[0-9]{1,18}", process) else process.removeprefix(":")
    if kind in ("invoke", "ok") and event["process"] != "nemesis":
        if not rest:
            raise BadInput(f"the event has no value; {EXPECTED}")
        event["value"] = edn.parse(re.sub(r"(?<!\s)\s+:hint\s+\d+$", "", rest.partition("\t")[0]))
    return event
