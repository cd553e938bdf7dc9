"""Read a submission's ``timestamp.txt``, and parse the times that learning management systems write.

They write times in many formats and languages. A misread time could cause a late penalty, so an ambiguous
one is rejected:

>>> print(written_time("13/02/2027 8:15 PM"), written_time("01/02/2027 8:15 PM"))
2027-02-13 20:15:00 None
"""

import re
import stat
import unicodedata
from contextlib import suppress
from datetime import UTC, datetime, time, timedelta, timezone, tzinfo
from functools import lru_cache
from pathlib import Path
from zoneinfo import ZoneInfo

from labkit.support.interpreter.decoding import NotUnicode, decode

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
"""Matches what a written time can do without: commas, words such as "at", and the "st" of "1st"."""
DATE_AND_CLOCK = re.compile(
    r"(?P<date>\d{4}[-/]\d\d?[-/]\d\d?|.*?\d{4})"  # 2027-02-01, or anything that ends in a year
    r"(?: (?P<hour>\d\d??)"
    r"(?:(?:[:._]| ?h ?)?(?P<minute>\d\d(?::\d\d)?))?"  # :15, .15, h15 or 15, perhaps with seconds
    r" ?(?:(?P<half>[ap])\.? ?m\.?)?)?"  # am or p.m.
)
"""Matches a date with an optional time of day. In file names, Brightspace writes 8:15 PM as "815 PM"."""
OFFSET = re.compile(r"(?:GMT|UTC)(?P<sign>[+-])(?P<hours>1[0-4]|0?\d)(?::?(?P<minutes>[0-5]\d))?")
"""Matches a zone that is written as an offset, such as GMT+1 or UTC-05:00."""
NUMERIC_DATE = re.compile(r"\d\d?[-/.]\d\d?[-/.](?P<year>\d{4}|\d\d)\b")
NO_PENALTY = "so no late penalty was applied"
PLAUSIBLE_YEARS = range(1971, 9000)


def submission_time(folder: Path, zone: tzinfo | None = None) -> tuple[datetime | None, str]:
    """Return the time in a folder's ``timestamp.txt``, and a warning if it is unreadable or uncertain.

    A missing time zone gets no warning here, because ``grade`` reports it once for the whole class.
    """
    try:
        return parse_time(timestamp_text(folder), zone or UTC)
    except FileNotFoundError:
        return None, ""
    except NotUnicode:
        return None, f"timestamp.txt cannot be read, {NO_PENALTY}; save it as UTF-8"
    except OSError:
        return None, f"timestamp.txt cannot be read, {NO_PENALTY}"


def lacks_time_zone(folder: Path) -> bool:
    """Whether a folder's ``timestamp.txt`` has a time with neither a zone nor an offset."""
    try:
        when = written_time(timestamp_text(folder))
    except OSError, NotUnicode:
        return False
    return when is not None and when.tzinfo is None


def timestamp_text(folder: Path) -> str:
    """Return the start of a folder's ``timestamp.txt``. Raises OSError or NotUnicode."""
    path = folder / "timestamp.txt"
    # Read only a regular file: a symlink could expose the instructor's files, and a FIFO would block.
    if not stat.S_ISREG(path.lstat().st_mode):
        raise OSError("not a regular file")
    with path.open("rb") as file:
        # Limit the text, because the file may be huge and a warning may quote it.
        return decode(file.read(1000), path.name).strip()[:100]


def parse_time(text: str, zone: tzinfo | None = None) -> tuple[datetime | None, str]:
    """Parse `text`, and return (time in UTC, warning).

    The time is None if `text` is invalid or ambiguous, and the warning then says why. `zone` is the default
    time zone. For a date without a time, see ``is_whole_day``.

    nbgrader writes "%Y-%m-%d %H:%M:%S.%f %Z" in a configurable time zone (nbgrader/exchange/abc/exchange.py),
    so the last word may be UTC, CEST or America/New_York.
    """
    time_text, zone_name = _split_zone_name(text)
    when = written_time(time_text)
    if when is None or when.year not in PLAUSIBLE_YEARS:
        return None, _unreadable(text, _cause(time_text))
    if when.tzinfo:
        return when.astimezone(UTC), ""

    if not zone_name and not zone:
        warning = "the submission time names no time zone, so UTC was assumed; set timezone in course.toml"
        return when.replace(tzinfo=UTC), warning
    chosen_zone = _zone(zone_name) if zone_name else zone
    if not chosen_zone and zone and zone.tzname(when) == zone_name:  # CST in a course in Chicago
        chosen_zone = zone
    if not chosen_zone:
        return None, _unreadable(text, f"has the unknown time zone {zone_name}")
    return when.replace(tzinfo=chosen_zone).astimezone(UTC), ""


def _unreadable(text: str, cause: str) -> str:
    return f"the submission time is {text!r}, which {cause}, {NO_PENALTY}; write it as 2027-02-01 23:59"


def _cause(text: str) -> str:
    """Say why `text` has no single reading as a time."""
    date = NUMERIC_DATE.match(text)
    if date and len(date["year"]) == 2:
        return "has a two-digit year"
    if date and len(_readings(date[0], EITHER_ORDER)) > 1:
        return "could start with the day or with the month"
    return "is not a time"


def _split_zone_name(text: str) -> tuple[str, str]:
    """Split `text` into the time and the name of its zone, which is "" if there is none."""
    time_text, _, last_word = text.rpartition(" ")
    if written_time(text) or not last_word[:1].isalpha():
        return text, ""
    return time_text, last_word


def is_whole_day(when: datetime) -> bool:
    """Return True if `when` was parsed from a date without a time, which gives the day's last microsecond."""
    return (when.second, when.microsecond) == (time.max.second, time.max.microsecond)


@lru_cache(maxsize=4096)
def written_time(text: str) -> datetime | None:
    """Parse a time without a zone name. Return None if it is invalid or ambiguous.

    >>> print(written_time("Montag, 1. März 2027, 20:15"), written_time("01 February 2027 815 PM"))
    2027-03-01 20:15:00 2027-02-01 20:15:00
    """
    match = DATE_AND_CLOCK.fullmatch(_simplified(text))
    day = _day(match["date"]) if match else None
    if match and day:
        clock = _time_of_day(match["hour"], match["minute"], match["half"])
        return None if clock is None else datetime.combine(day, clock)

    try:
        when = datetime.fromisoformat(text)
    except ValueError:
        return None
    has_time_of_day = len(text) > len("2027-02-01")
    return when if has_time_of_day else datetime.combine(when, time.max)


def _simplified(text: str) -> str:
    """Return `text` in lower case, without accents, filler words or repeated spaces."""
    decomposed = unicodedata.normalize("NFKD", text.casefold())
    unaccented = "".join(character for character in decomposed if not unicodedata.combining(character))
    return " ".join(FILLER.sub(" ", unaccented).split())


def _time_of_day(hour: str | None, minute: str | None, half: str | None) -> time | None:
    """Return the time, or None if it is invalid. No hour means the end of the day.

    `half` is "a" for a.m., "p" for p.m., or None for a 24-hour clock.
    """
    if not hour:
        return time.max
    clock = f"{hour}:{minute}" if minute else hour
    if half:
        clock += f" {half}m" if minute else f"{half}m"
    readings = _readings(clock, CLOCKS)
    return readings.pop().time() if readings else None


def _day(text: str) -> datetime | None:
    """Parse a simplified date. Return None unless it has exactly one reading."""
    if re.search("[a-z]", text):
        words = re.findall(r"[a-z]+(?:-feira)?|\d+", text)  # Portuguese weekdays end in "-feira"
        text = " ".join(map(_english_month, words))
    without_weekday = re.sub(r"^[a-z-]+ ", "", text)
    days = _readings(text, DATES + EITHER_ORDER) or _readings(without_weekday, DATES)
    return days.pop() if len(days) == 1 else None


def _english_month(word: str) -> str:
    """Translate a month's name or abbreviation. Return any other word unchanged."""
    # The leading spaces make `word` match only at the start of a name.
    months = [names.split()[0] for names in MONTHS if f" {word}" in f" {names}"]
    return months[0] if len(months) == 1 and len(word) >= len("jan") else word


def _readings(text: str, formats: tuple[str, ...]) -> set[datetime]:
    """Return every time that `text` can mean in one of the formats."""
    readings = set()
    for format in formats:
        with suppress(ValueError):
            readings.add(datetime.strptime(text, format))
    return readings


def _zone(name: str) -> tzinfo | None:
    """Return the named time zone, or None if the name is unknown or ambiguous (CST, IST)."""
    if name in SUMMER_HOURS:
        return timezone(timedelta(hours=SUMMER_HOURS[name]))
    if offset := OFFSET.fullmatch(name):
        distance = timedelta(hours=int(offset["hours"]), minutes=int(offset["minutes"] or 0))
        return timezone(distance if offset["sign"] == "+" else -distance)
    try:
        return ZoneInfo("UTC" if name == "Z" else name)
    except KeyError, ValueError, OSError:
        return None
