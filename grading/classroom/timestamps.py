"""Read a submission's time from ``timestamp.txt``, and parse the times that an LMS writes."""

from __future__ import annotations

import re
import stat
import unicodedata
from contextlib import suppress
from datetime import UTC, datetime, time, timedelta, timezone, tzinfo
from functools import lru_cache
from pathlib import Path
from zoneinfo import ZoneInfo

SUMMER_HOURS = {"WEST": 1, "CEST": 2, "EEST": 3, "EDT": -4, "CDT": -5, "MDT": -6, "PDT": -7, "PST": -8}
"""UTC offsets in hours for abbreviations that ``zoneinfo`` lacks. Despite the name, this includes PST."""
DATES = ("%A %d %B %Y", "%A %B %d %Y", "%d %B %Y", "%d %b %Y", "%B %d %Y", "%b %d %Y", "%d.%m.%Y", "%Y-%m-%d")
"""Date formats with only one reading."""
EITHER_ORDER = ("%d/%m/%Y", "%m/%d/%Y", "%d-%m-%Y", "%m-%d-%Y", "%Y/%m/%d")
"""Date formats that may conflict. 13/02/2027 is accepted, but 01/02/2027 has two readings and is rejected."""
CLOCKS = ("%H:%M", "%H:%M:%S", "%I:%M %p", "%I:%M:%S %p", "%I:%M%p", "%I%p")
MONTHS = (
    "january januar janvier enero janeiro gennaio januari",
    "february februar fevrier febrero fevereiro febbraio februari",
    "march marz mrz mars marzo marco maart mrt",
    "april avril abril aprile",
    "may mai mayo maio maggio mei",
    "june juni juin junio junho giugno",
    "july juli juillet julio julho luglio",
    "august aout agosto augustus",
    "september septembre septiembre setembro settembre",
    "october oktober octobre octubre outubro ottobre",
    "november novembre noviembre novembro",
    "december dezember decembre diciembre dezembro dicembre",
)
"""Each month in English, then in German, French, Spanish, Portuguese, Italian and Dutch, without accents."""
FILLER = re.compile(r",|\b(?:at|um|uhr|de|a las?|as|alle|om)\b| a (?=\d)|(?<=\d)(?:st|nd|rd|th|er)\b")
DATE_AND_CLOCK = re.compile(
    r"(?P<date>\d{4}[-/]\d\d?[-/]\d\d?|.*?\d{4})"
    r"(?: (?P<hour>\d\d??)(?:(?:[:._]| ?h ?)?(?P<minute>\d\d(?::\d\d)?))? ?(?:(?P<half>[ap])\.? ?m\.?)?)?"
)
"""Matches a date with an optional time of day. In file names, Brightspace writes 8:15 PM as "815 PM"."""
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
    uncertain. `zone` is the default time zone. For a date without a time, see ``is_whole_day``.

    nbgrader writes "%Y-%m-%d %H:%M:%S.%f %Z" in a configurable time zone (nbgrader/exchange/abc/exchange.py),
    so the last word may be UTC, CEST or America/New_York.
    """
    moment, _, name = text.rpartition(" ")
    if written_time(text) or not name[:1].isalpha():
        moment, name = text, ""
    when = written_time(moment)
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


def is_whole_day(when: datetime) -> bool:
    """Return True if `when` was parsed from a date without a time, which gives the day's last microsecond."""
    return (when.second, when.microsecond) == (time.max.second, time.max.microsecond)


@lru_cache(maxsize=4096)
def written_time(text: str) -> datetime | None:
    """Parse a time without a zone name. Return None if it is invalid or ambiguous.

    >>> print(written_time("Montag, 1. März 2027, 20:15"), written_time("01 February 2027 815 PM"))
    2027-03-01 20:15:00 2027-02-01 20:15:00
    """
    letters = (c for c in unicodedata.normalize("NFKD", text.casefold()) if not unicodedata.combining(c))
    found = DATE_AND_CLOCK.fullmatch(" ".join(FILLER.sub(" ", "".join(letters)).split()))
    if found and (day := _day(found["date"])):
        if not found["hour"]:
            return datetime.combine(day, time.max)
        clock = f"{found['hour']}:{found['minute']}" if found["minute"] else found["hour"]
        half = f"{' ' * bool(found['minute'])}{found['half']}m" if found["half"] else ""
        return next((datetime.combine(day, one.time()) for one in _readings(clock + half, CLOCKS)), None)
    with suppress(ValueError):
        when = datetime.fromisoformat(text)
        return when if len(text) > len("2027-02-01") else datetime.combine(when, time.max)
    return None


def _day(text: str) -> datetime | None:
    if re.search("[a-z]", text):
        text = " ".join(map(_english_month, re.findall(r"[a-z]+(?:-feira)?|\d+", text)))
    without_weekday = re.sub(r"^[a-z-]+ ", "", text)
    days = _readings(text, DATES + EITHER_ORDER) or _readings(without_weekday, DATES)
    return days.pop() if len(days) == 1 else None


def _english_month(word: str) -> str:
    """Translate a month's name or abbreviation. Return any other word unchanged."""
    months = [names.split()[0] for names in MONTHS if f" {word}" in f" {names}"]
    return months[0] if len(months) == 1 and len(word) >= len("jan") else word


def _readings(text: str, formats: tuple[str, ...]) -> set[datetime]:
    readings = set()
    for format in formats:
        with suppress(ValueError):
            readings.add(datetime.strptime(text, format))
    return readings


def _zone(name: str) -> tzinfo | None:
    """Return the named time zone, or None if the name is unknown or ambiguous (CST, IST)."""
    if name in SUMMER_HOURS:
        return timezone(timedelta(hours=SUMMER_HOURS[name]))
    try:
        return ZoneInfo("UTC" if name == "Z" else name)
    except (KeyError, ValueError, OSError):
        return None
