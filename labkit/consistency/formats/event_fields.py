"""Read and validate the fields of one event of a history file, whatever the file's format."""

import json
from datetime import UTC, datetime, timedelta
from typing import Any

from labkit.consistency.formats.calls import is_number
from labkit.consistency.models import canonical

Entry = dict[str, Any]
"""One event, as parsed from the file and not yet validated."""
NEW_LENGTH = "new_length"
"""The optional field in which the response to a key-value store's append has the length that it returned."""
MAX_TIME = 10**300  # keeps times within the range of a float
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class BadInput(ValueError):
    """Raised if the input is not a valid history. The message gives the reason and any line number."""


def required_field(event: Entry, name: str) -> Any:
    if name not in event:
        raise BadInput(f"the event has no {name!r}")
    return event[name]


def keyword(name: Any) -> Any:
    """Normalise a keyword, so that both ":ok" and "OK" become "ok"."""
    return name.removeprefix(":").lower() if isinstance(name, str) else name


def process_key(process: Any) -> Any:
    """Return a dictionary key for the process, such that true and 1 are different processes."""
    if isinstance(process, list | dict):
        raise BadInput(
            f"process is {short_json(process)}, but it must be a string, number, true, false or null"
        )
    return canonical(process)


def parse_time(time: Any, ticks_per_us: int) -> float:
    """Convert a number or an ISO 8601 string to the file's time unit."""
    if is_number(time):
        if abs(time) >= MAX_TIME:
            raise BadInput(f"the time {short_json(time)} is too large")
        return float(time)
    try:
        moment = datetime.fromisoformat(time)
    except TypeError, ValueError:
        raise BadInput(f"time is {short_json(time)}, but it must be a number or an ISO 8601 time") from None
    since_epoch = moment.replace(tzinfo=moment.tzinfo or UTC) - EPOCH
    return since_epoch // timedelta(microseconds=1) * ticks_per_us


def short_json(value: Any) -> str:
    """Format a value as JSON, truncated if it is long."""
    text = json.dumps(value)
    return text if len(text) <= 60 else f"{text[:40]}..."
