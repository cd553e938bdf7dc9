"""Parse one event in Jepsen's text syntax, ``process :type :f value``.

>>> parse_event("1 :ok :read 3")
{'type': 'ok', 'f': 'read', 'process': 1, 'value': 3}

The types "fail" and "info" may be followed by an error message, so their values are ignored.
"""

import re

from labkit.consistency.formats import edn
from labkit.consistency.formats.event_fields import NEW_LENGTH, BadInput, Entry
from labkit.consistency.formats.json_events import STRING
from labkit.consistency.formats.lines import CLIENT_EVENT, SEVERAL_EVENTS

EVENT = re.compile(r"(\S+)\s+:(invoke|ok|fail|info)\s+:(\S+)(?:\s+(.*))?")
"""Matches "1 :ok :read 3". The groups are the process, the type, f and the rest of the line."""
PROCESS_NUMBER = re.compile(r"[0-9]{1,18}")
TRAILING_HINT = re.compile(r"(?<!\s)\s+:hint\s+\d+$")
"""Matches a suffix such as " :hint 7", which is not part of the value."""
TRAILING_LENGTH = re.compile(rf'(?<!\s)\s+:{NEW_LENGTH}\s+("[^"]*"|[^\s"]+)$')
"""Matches a suffix such as " :new_length 7", which gives the length that an append returned."""
EXPECTED = "expected an event such as '1 :ok :read 3'"


def parse_event(text: str) -> Entry | None:
    """Return the event, or None for an empty string. Raise `BadInput` if it is malformed."""
    if not text:
        return None
    match = EVENT.fullmatch(text)
    if match is None:
        raise BadInput(EXPECTED)
    process, kind, f, rest = match.groups(default="")
    if contains_event(rest):
        raise BadInput(SEVERAL_EVENTS)

    event: Entry = {"type": kind, "f": f}
    event["process"] = int(process) if PROCESS_NUMBER.fullmatch(process) else process.removeprefix(":")
    if kind in ("invoke", "ok") and event["process"] != "nemesis":  # the nemesis injects faults
        if not rest:
            raise BadInput(f"the event has no value; {EXPECTED}")
        if f == "append" and (length := TRAILING_LENGTH.search(rest)):
            event[NEW_LENGTH] = edn.parse(length[1])
            rest = rest[: length.start()]
        value, _, _ = rest.partition("\t")
        event["value"] = edn.parse(TRAILING_HINT.sub("", value))
    return event


def contains_event(text: str) -> bool:
    """Whether an event such as "1 :ok :read" starts anywhere in `text`, outside quoted strings."""
    return bool(CLIENT_EVENT.search(STRING.sub("", text)))
