"""Parsers and patterns for single lines of JSON Lines, Jepsen's etcd logs and Porcupine's key-value logs."""

import re
from contextlib import suppress
from typing import Any

from labkit.consistency.formats.event_fields import BadInput, Entry
from labkit.consistency.formats.json_events import INSIDE_STRING, decode

# For example: {:process 1, :type :ok, :f :get, :key "x", :value "a"}
PORCUPINE = re.compile(
    r"\{:process (?P<process>\d+), :type :(?P<type>\w+), :f :(?P<f>\w+), "
    rf':key "(?P<key>{INSIDE_STRING})", :value (?:nil|"(?P<value>{INSIDE_STRING})")\}}'
)
# For example: INFO  jepsen.util - 1 :ok :cas [2 3]
# The value is nil, a number, the pair of a compare-and-set (cas), or a keyword such as :timed-out.
ETCD_LOG_EVENT = re.compile(
    r"INFO\s+jepsen\.util\s+-\s+(?P<process>\d+)\s+:(?P<type>\w+)\s+:(?P<f>\w+)\s+"
    r"(?:nil|(?P<number>-?\d+)|\[(?P<old>-?\d+) +(?P<new>-?\d+)\]|(?P<keyword>:[\w-]+))(?:\s+:hint\s+\d+)?"
)
# A log line whose message does not start with a process number.
OTHER_LOG_LINE = re.compile(r"(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\s+\S+\s+-\s+(?!\d)\S")
# The start of an event such as "1 :ok :read", anywhere in a line.
CLIENT_EVENT = re.compile(r"(?<!\S)\w\S*\s+:(?:invoke|ok|fail|info)\s+:\w")
SEVERAL_EVENTS = "the line continues after its first event; write one event per line"
MAX_DIGITS = 4000  # by default, int() refuses more than 4300


def parse_json(text: str) -> Any:
    """Parse a JSON value from the command line, with the same rules as for files."""
    with suppress(BadInput):
        value, end = decode(text.strip())
        if end == len(text.strip()):
            return value
    raise BadInput(f"{text[:60]!r} is not a JSON value; a string needs double quotes")


def _int(text: str) -> int:
    if len(text) > MAX_DIGITS:
        raise BadInput(f"a number of {len(text)} digits is too large")
    return int(text)


def read_jepsen(line: str) -> Entry | None:
    """Parse an event from Jepsen's etcd logs. Return None for a line that is not a client event."""
    match = ETCD_LOG_EVENT.fullmatch(line)
    if match is None:
        _require_unrelated_line(line)
        return None

    process, kind, f, number, old, new, keyword = match.groups()
    if keyword and kind in ("invoke", "ok"):
        raise BadInput(f"the value is {keyword[:40]}, but it must be nil, an integer or a pair of integers")
    value: Any = None if number is None else _int(number)
    if old is not None:
        value = [_int(old), _int(new)]
    if f == "cas" and kind == "fail" and value is not None:
        # In these logs, a failed cas did run, and found a value other than the expected one.
        kind = "ok"
        value = [*value, False]  # [expected, new, succeeded]
    return {"process": _int(process), "type": kind, "f": f, "value": value}


def _require_unrelated_line(line: str) -> None:
    """Raise `BadInput` unless `line` is a well-formed log line that holds no client event."""
    if not OTHER_LOG_LINE.match(line) or CLIENT_EVENT.search(line):
        raise BadInput("expected a Jepsen log line such as 'INFO  jepsen.util - 1 :ok :read 3'")
