"""Read a submission's time from ``timestamp.txt``."""

from __future__ import annotations

import re
import stat
from contextlib import suppress
from datetime import UTC, datetime, time, timedelta, timezone, tzinfo
from pathlib import Path
from zoneinfo import ZoneInfo

SUMMER_HOURS = {"WEST": 1, "CEST": 2, "EEST": 3, "EDT": -4, "CDT": -5, "MDT": -6, "PDT": -7, "PST": -8}
"""UTC offsets in hours for abbreviations that ``zoneinfo`` lacks. Despite the name, this includes PST."""
DATES = ("%A %d %B %Y", "%A %B %d %Y", "%d %B %Y", "%d %b %Y", "%B %d %Y", "%b %d %Y", "%d.%m.%Y", "%Y-%m-%d")
"""Moodle's and Canvas's English date formats, and other unambiguous ones. 01/02/2027 is rejected."""
CLOCKS = ("%H:%M", "%H:%M:%S", "%I:%M %p", "%I:%M:%S %p", "%I:%M%p", "%I%p")
NO_PENALTY = "so no late penalty was applied"


def submission_time(folder: Path, zone: tzinfo | None = None) -> tuple[datetime | None, str]:
    """Return the time in a folder's ``timestamp.txt``, and a warning if it is unreadable or uncertain."""
    path = folder / "timestamp.txt"
    try:
        # Read only a regular file: a symlink could expose the instructor's files, and a FIFO would block.
        if not stat.S_ISREG(path.lstat().st_mode):
            raise OSError("not a regular file")
        with path.open(encoding="utf-8-sig") as file:
            return parse_time(file.read(1000).strip()[:100], zone)
    except FileNotFoundError:
        return None, ""
    except (OSError, UnicodeDecodeError):
        return None, f"timestamp.txt cannot be read, {NO_PENALTY}"


def parse_time(text: str, zone: tzinfo | None = None) -> tuple[datetime | None, str]:
    """Parse `text`, and return (time in UTC, warning).

    The time is None if `text` is invalid. The warning is empty unless the time is invalid or its time zone is
    uncertain. `zone` is the default time zone.

    nbgrader writes "%Y-%m-%d %H:%M:%S.%f %Z" in a configurable time zone (nbgrader/exchange/abc/exchange.py),
    so the last word may be UTC, CEST or America/New_York.
    """
    moment, _, name = text.rpartition(" ")
    if not name[:1].isalpha() or name.upper() in ("AM", "PM"):
        moment, name = text, ""
    when = _parsed(moment)
    if when is None or not 1970 < when.year < 9000:
        advice = "; write it as 2027-02-01 23:59" * ("/" in moment)
        return None, f"timestamp.txt says {text!r}, which is not a time, {NO_PENALTY}{advice}"
    known = when.tzinfo or (_zone(name) if name else zone)
    if known:
        doubt = ""
    elif name:
        doubt = f"timestamp.txt names the time zone {name}, which is unknown; {zone or 'UTC'} was assumed"
    else:
        doubt = "timestamp.txt names no time zone, so UTC was assumed; set timezone in course.toml"
    return when.replace(tzinfo=known or zone or UTC).astimezone(UTC), doubt


def _parsed(text: str) -> datetime | None:
    with suppress(ValueError):
        when = datetime.fromisoformat(text)
        return when if len(text) > len("2027-02-01") else datetime.combine(when, time.max)
    words = " ".join(re.sub(r",|\bat\b", " ", text).split())
    for pattern in (f"{date} {clock}" for date in DATES for clock in CLOCKS):
        with suppress(ValueError):
            return datetime.strptime(words, pattern)
    return None


def _zone(name: str) -> tzinfo | None:
    """Return the named time zone, or None if the name is unknown or ambiguous (CST, IST)."""
    if name in SUMMER_HOURS:
        return timezone(timedelta(hours=SUMMER_HOURS[name]))
    try:
        return ZoneInfo("UTC" if name == "Z" else name)
    except (KeyError, ValueError, OSError):
        return None
