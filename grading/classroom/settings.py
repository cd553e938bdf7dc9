"""Parse and validate ``course.toml``.

The file configures the secret for random seeds, due dates, the late policy, manual adjustments, items that
are marked by hand, time limits, hints, the roster, and the course's title, optional notebooks and points.
"""

from __future__ import annotations

import difflib
import hashlib
import hmac
import math
import os
import re
import sys
import tomllib
from collections.abc import Collection
from dataclasses import dataclass, field, replace
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from pathlib import Path
from typing import Any, TypedDict
from zoneinfo import ZoneInfo

from grading.classroom.adaptation import Adaptation, parse_adaptation
from grading.classroom.hint_policy import SETTING, HintPolicy
from grading.classroom.lateness import LatePolicy
from grading.classroom.names import words
from grading.classroom.record import Override
from grading.classroom.weights import Weights
from grading.content.course import CourseLab, all_labs, open_lab, sources_of
from grading.untrusted.limits import Limits
from labkit.notebook.course.lab import PACKED, CourseError

NO_SECRET = b"this course has no secret"
MARKS = "marks"
LATE = ("none", "zero")
TOML_ADVICE = "Each [table] and each key may appear only once, and strings need quotes."
PLACES = {
    "title": "the course's title belongs in [course]",
    "optional": "optional notebooks belong in [course]",
    "points": "a question's points belong in [points]",
}
ABOUT_HINTS = re.compile(rb"(?i)hint|handout|with+[eo]ld")
ABOUT_ADAPTATION = re.compile(rb"""(?i)^\W*(cours|title|option|point|\d+\.\w+["']?\s*=(?!\s*{))""")
ASSUMED_UTC = timezone(timedelta(0), "UTC")
"""The default time zone of due dates. Compare with ``is`` to distinguish it from a configured UTC."""


class Adjustment(TypedDict, total=False):
    """A manual change to one student's grade. `points` is added to the score after the late penalty."""

    points: float
    comment: str
    questions: dict[str, Override]


@dataclass(frozen=True, slots=True)
class Item:
    """Something that is marked by hand, such as a design document. `title` names its gradebook column."""

    lab: str
    name: str
    title: str
    maximum: float

    @property
    def id(self) -> str:
        """The item's name in the paths of its mark sheets, and in ``summary.csv``."""
        return f"{self.lab}-{self.name}"


@dataclass(frozen=True, slots=True)
class Settings:
    """The grading settings from ``course.toml``."""

    secret: bytes = NO_SECRET
    late: str = "none"
    labs: tuple[tuple[str, dict[str, Any]], ...] = ()
    limits: Limits = field(default_factory=Limits)
    secret_file: Path | None = field(default=None, compare=False)
    late_policy: LatePolicy = field(default_factory=LatePolicy)
    timezone: tzinfo | None = None
    hints: HintPolicy = field(default_factory=HintPolicy, compare=False)
    marks_folder: Path = field(default=Path(MARKS), compare=False)
    roster: Path | None = field(default=None, compare=False)
    adaptation: Adaptation = field(default_factory=Adaptation, hash=False)

    def __post_init__(self) -> None:
        if self.late == "zero":
            object.__setattr__(self, "late_policy", replace(self.late_policy, percent_per_day=100))

    @property
    def is_secret(self) -> bool:
        """True if the seeds are derived from a secret. Otherwise, a student could compute them."""
        return self.secret != NO_SECRET

    def seed(self, *names: str) -> str:
        """Return a random seed that is derived from the secret and `names`."""
        return hmac.new(self.secret, "/".join(names).encode(), hashlib.sha256).hexdigest()[:16]

    def scale(self, lab: str) -> float:
        """Return the factor by which a lab's points are multiplied."""
        return float(dict(self.labs).get(lab, {}).get("scale", 1))

    def weights(self, lab: str) -> Weights:
        """Return a lab's optional notebooks and reweighted questions."""
        return self.adaptation.weights(lab)

    def maximum(self, lab: CourseLab, *, public_only: bool = False) -> float:
        """Return a lab's maximum score, with its weights and its scale."""
        return self.weights(lab.id).maximum(lab, self.scale(lab.id), public_only=public_only)

    def due(self, lab: str) -> datetime | None:
        """Return a lab's due date, or None."""
        due: datetime | None = dict(self.labs).get(lab, {}).get("due")
        return due

    def max_slip_days(self, lab: str) -> int:
        """Return how many slip days (penalty-free late days) a student may use for one lab."""
        return int(dict(self.labs).get(lab, {}).get("max_slip_days", self.late_policy.slip_days))

    @property
    def all_items(self) -> list[Item]:
        """The items of every lab."""
        return [item for lab, _ in self.labs for item in self.items(lab)]

    def items(self, lab: str) -> list[Item]:
        """Return a lab's items that are marked by hand."""
        return list(dict(self.labs).get(lab, {}).get("items", ()))

    def penalty(self, lab: str, handed_in: datetime | None, score: float) -> float:
        """Return the late penalty in points, assuming that the student has no extension or slip days."""
        return self.late_policy.assess(self.due(lab), handed_in, score).penalty


def read_settings(root: Path, seed_file: Path | None = None, file: Path | None = None) -> Settings:
    """Read the settings from `file` or the default ``course.toml``. `seed_file` overrides the secret file.

    Raises CourseError if the file is unreadable, or contains an invalid value or an unknown key.
    """
    path = file or settings_file(root)
    try:
        raw = tomllib.loads(path.read_text(encoding="utf-8-sig")) if file or path.exists() else {}
        _table("the file", raw, ("grading", "late", "limits", "handout", "labs", "course", "points"))
        grading = _table("[grading]", raw.get("grading", {}), ("secret", "late", "timezone", "roster"))
        late = grading.get("late", "none")
        secret, roster = _file_name(grading, "secret"), _file_name(grading, "roster")
        if late not in LATE:
            raise ValueError(f'late is {late!r}; use "none", "zero", or a [late] table with percent_per_day')
        zone, policy = _timezone(grading.get("timezone")), _late_policy(raw.get("late", {}), grading)
        labs = _labs(raw.get("labs", {}), all_labs(root), zone or ASSUMED_UTC)
        adaptation = _adaptation(root, raw, dict(labs))
        limits = _limits(raw.get("limits", {}))
        handout = _table("[handout]", raw.get("handout", {}), (SETTING,))
        hints = HintPolicy(handout.get(SETTING), {id: one[SETTING] for id, one in labs if SETTING in one})
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}") from error
    except UnicodeDecodeError:
        raise CourseError(f"{path.name} is not UTF-8: save it again with that encoding") from None
    except tomllib.TOMLDecodeError as error:
        raise CourseError(f"{path.name} is not valid TOML: {error}. {TOML_ADVICE}") from error
    except ValueError as error:
        raise CourseError(f"{path.name}: {error}") from None
    secret_path, marks = _beside(root, path, secret), _beside(root, path, MARKS)
    secret_file = seed_file or (secret_path if secret_path.is_file() else None)
    roster_file = _beside(root, path, roster) if roster else None
    return Settings(
        _secret(secret_file),
        late,
        labs,
        limits,
        secret_file,
        policy,
        zone,
        hints,
        marks,
        roster_file,
        adaptation,
    )


def configured_roster(root: Path, file: Path | None = None) -> Path | None:
    """Return the roster that ``course.toml`` names, or None. Raises CourseError if that file is missing.

    Settings that do not mention a roster are not validated, because some commands need none of them.
    """
    path = file or settings_file(root)
    content = path.read_bytes().replace(b"\0", b"") if path.is_file() else b""
    if not re.search(rb"(?mi)^[^#\n]*roster", content):
        return None
    roster = read_settings(root, Path(os.devnull), file).roster
    if roster and not roster.is_file():
        raise CourseError(
            f"{path.name} names the roster {roster}, which is not a file. Correct it, or pass --roster."
        )
    return roster


def read_hint_policy(root: Path, file: Path | None = None) -> HintPolicy:
    """Read the hint policy for a handout, which needs neither the secret nor the grading settings.

    Raises CourseError if an invalid file appears to configure hints. Other invalid files cause a warning.
    """
    try:
        return read_settings(root, Path(os.devnull), file).hints
    except CourseError as error:
        if _mentions(file or settings_file(root), ABOUT_HINTS):
            raise
        print(f"Warning: {error}", file=sys.stderr)
        return HintPolicy()


def read_adaptation(root: Path, file: Path | None = None) -> Adaptation | None:
    """Read the title, optional notebooks and points, for a command that needs no other settings.

    Return None if there is no usable file, or only the clone's default file, without these settings.
    Raises CourseError if an invalid file appears to have them.
    """
    path = file or settings_file(root)
    try:
        adaptation = read_settings(root, Path(os.devnull), file).adaptation
    except CourseError:
        if _mentions(path, ABOUT_ADAPTATION):
            raise
        return None
    is_of_class = bool(file) or (path.exists() and path != sources_of(root) / "course.toml")
    return adaptation if adaptation or is_of_class else None


def _mentions(path: Path, pattern: re.Pattern[bytes]) -> bool:
    try:
        # Drop zero bytes, so that the search below also works on a file saved as UTF-16.
        content = path.read_bytes().replace(b"\0", b"")
    except OSError:
        return True
    lines = (line for line in content.splitlines() if not line.lstrip().startswith(b"#"))
    return any(pattern.search(line) for line in lines)


def settings_file(root: Path) -> Path:
    """Return the path of ``course.toml`` in the current folder.

    If that file does not exist and the grader runs from a source checkout, return ``grading/course.toml``.
    """
    here, own = Path("course.toml"), sources_of(root) / "course.toml"
    return here if root == PACKED or (here.is_file() and here.resolve() != own.resolve()) else own


def named_secret(root: Path, file: Path) -> Path | None:
    """Return the path of the secret file configured in the settings `file`, or None if none is set."""
    read_settings(root, file=file)  # raises CourseError if the file is invalid
    name = tomllib.loads(file.read_text(encoding="utf-8-sig")).get("grading", {}).get("secret")
    return _beside(root, file, name) if name else None


def _beside(root: Path, file: Path, name: str) -> Path:
    return (root if file == root / "grading" / "course.toml" else file.parent) / name


def _table(name: str, table: Any, keys: Collection[str] | None = None) -> dict[str, Any]:
    if not isinstance(table, dict):
        raise ValueError(f"{name} must be a table, but it is {table!r}")
    for key in table:
        if keys and key not in keys:
            similar = difflib.get_close_matches(key.lower(), keys, 1)
            advice = f"did you mean {similar[0]!r}?" if similar else f"its keys are {', '.join(keys)}"
            advice = PLACES.get(key, advice)
            raise ValueError(f"{name} has the unknown key {key!r}; {advice}")
    return table


def _file_name(table: dict[str, Any], key: str) -> str:
    name = table.get(key, "")
    if not isinstance(name, str):
        raise ValueError(f"{key} is {name!r}; it must be a file name in quotes")
    return name


def _number(name: str, value: Any) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float) or not 0 <= value < math.inf:
        raise ValueError(f"{name} is {value!r}; it must be a number that is not negative, such as 0.5")
    return value


def _whole_days(name: str, value: Any) -> None:
    if type(value) is not int or value < 0:
        raise ValueError(f"{name} is {value!r}; it must be a whole number of days, such as 3")


def _limits(table: Any) -> Limits:
    given = _table("[limits]", table, ("check_s", "submission_s"))
    for key, value in given.items():
        if not _number(f"{key} in [limits]", value):
            raise ValueError(f"{key} in [limits] is 0; it must be a positive number of seconds")
    return Limits(**given)


def _late_policy(table: Any, grading: dict[str, Any]) -> LatePolicy:
    given = _table("[late]", table, ("percent_per_day", "grace_minutes", "max_percent", "slip_days"))
    _whole_days("slip_days in [late]", given.get("slip_days", 0))
    for key, value in given.items():
        if _number(f"{key} in [late]", value) > 100 and "percent" in key:
            raise ValueError(f"{key} in [late] is {value}; it cannot be more than 100")
    if "percent_per_day" in given and "late" in grading:
        raise ValueError("[late] has percent_per_day, so remove the key late from [grading]")
    return LatePolicy(**given)


def _timezone(name: Any) -> tzinfo | None:
    try:
        return None if name is None else ZoneInfo(name)
    except (KeyError, ValueError, TypeError, OSError):
        raise ValueError(f'timezone is {name!r}; it must be a name such as "America/Chicago"') from None


def _labs(table: Any, known: Collection[str], zone: tzinfo) -> tuple[tuple[str, dict[str, Any]], ...]:
    """Validate the ``[labs]`` table, and return (two-digit lab number, entry) pairs."""
    labs: dict[str, dict[str, Any]] = {}
    for id, about in _table("[labs]", table).items():
        if not id.isdecimal():
            raise ValueError(f"[labs.{id}] is not a lab; use its number, such as [labs.05]")
        number, about = f"{int(id):02d}", _lab(f"labs.{id}", about, zone)
        if number in labs:
            raise ValueError(f"lab {number} has two entries")
        if known and number not in known:
            raise ValueError(f"[labs.{id}] is not a lab of this course, which has {', '.join(known)}")
        labs[number] = about | ({"items": _items(number, about["items"])} if "items" in about else {})
    titles = [item.title for about in labs.values() for item in about.get("items", ())]
    keys = [words(title) for title in (*titles, *(f"Lab {id}" for id in known))]
    if repeated := [title for title in titles if keys.count(words(title)) > 1]:
        raise ValueError(f"the title {repeated[0]!r} is also that of another item or of a lab")
    return tuple(labs.items())


def _items(lab: str, table: Any) -> list[Item]:
    items = []
    for name, entry in _table(f"[labs.{lab}.items]", table).items():
        where = f"{name!r} in [labs.{lab}.items]"
        if not re.fullmatch(r"[a-z][a-z0-9_]*", name):
            raise ValueError(f"{where} must be named with lowercase letters, digits and underscores")
        title = _table(where, entry, ("max", "title")).get("title", f"Lab {lab} {name}")
        if not _number(f"max of {where}", entry.get("max", 0)):
            raise ValueError(f"{where} needs a maximum above 0, as in {name} = {{ max = 20 }}")
        if not isinstance(title, str) or not words(title):
            raise ValueError(f"{where} has the title {title!r}; it must be a name in quotes")
        items.append(Item(lab, name, title, float(entry["max"])))
    return items


def _lab(name: str, table: Any, zone: tzinfo) -> dict[str, Any]:
    """Validate one lab's entry, and convert its due dates to timezone-aware datetimes."""
    about = _table(
        f"[{name}]", table, ("due", "scale", "max_slip_days", "extensions", "adjustments", "items", SETTING)
    )
    _whole_days(f"max_slip_days in [{name}]", about.get("max_slip_days", 0))
    _number(f"scale in [{name}]", about.get("scale", 1))
    if "due" in about:
        about["due"] = _due_datetime(f"due in [{name}]", about["due"], zone)
    extensions = _table(f"[{name}.extensions]", about.get("extensions", {}))
    for student, due in extensions.items():
        extensions[student] = _due_datetime(f"{student!r} in [{name}.extensions]", due, zone)
    for student, entry in _table(f"[{name}.adjustments]", about.get("adjustments", {})).items():
        where = f"{student!r} in [{name}.adjustments]"
        _validate_manual_points(where, _table(where, entry, ("points", "comment", "questions")))
        for question, override in _table(f"questions of {where}", entry.get("questions", {})).items():
            if "." not in question:
                raise ValueError(f'{where} has the question {question}; write it in quotes, as in "1.3"')
            place = f"question {question} of {where}"
            _validate_manual_points(place, _table(place, override, ("points", "comment")))
    return about


def _validate_manual_points(where: str, entry: dict[str, Any]) -> None:
    """Validate the points and the comment of an adjustment or override."""
    points = entry.get("points", 0)
    if type(points) not in (int, float) or not math.isfinite(points):
        raise ValueError(f"{where} has points = {points!r}; it must be a number, such as 2 or -1.5")
    if not isinstance(entry.get("comment", ""), str):
        raise ValueError(f"{where} has a comment that is not a string; put it in quotes")


def _adaptation(root: Path, raw: dict[str, Any], labs: dict[str, dict[str, Any]]) -> Adaptation:
    """Parse ``[course]`` and ``[points]``, and validate each lab's manual points against them."""
    course = _table("[course]", raw.get("course", {}), ("title", "optional"))
    scales = {id: about.get("scale", 1) for id, about in labs.items()}
    adaptation = parse_adaptation(root, course, _table("[points]", raw.get("points", {})), scales)
    for id, about in labs.items():
        weights = adaptation.weights(id)
        manual = [key for key in ("items", "adjustments") if about.get(key)]
        if weights and manual and not weights.maximum(open_lab(id, root)):
            raise ValueError(
                f"lab {id} has no points left, so it gets no grades, and [labs.{id}.{manual[0]}] would be "
                "ignored; remove that table, or keep the points of one question"
            )
        _require_questions(root, id, about, weights)
    return adaptation


def _require_questions(root: Path, lab: str, about: dict[str, Any], weights: Weights) -> None:
    """Raise ValueError if a manual override names an unknown question or its points are out of range."""
    entries = {
        name: one["questions"] for name, one in about.get("adjustments", {}).items() if "questions" in one
    }
    if not entries:
        return
    original = open_lab(lab, root)
    points = weights.question_points(original)
    for student, overrides in entries.items():
        for question, override in overrides.items():
            where = f"question {question} of {student!r} in [labs.{lab}.adjustments]"
            if question in original.points.keys() - points.keys():
                raise ValueError(f"{where} is in an optional notebook, which is not graded; remove the entry")
            if question not in points:
                raise ValueError(f"{where} does not exist; the lab has {', '.join(points)}")
            maximum = round(points[question] * about.get("scale", 1), 6)
            if not 0 <= override.get("points", 0) <= maximum:
                raise ValueError(
                    f"{where} has points = {override['points']}; it must be from 0 to {maximum:g}"
                )


def _due_datetime(name: str, due: Any, zone: tzinfo) -> datetime:
    """Convert a due date to a timezone-aware datetime.

    `zone` is used if `due` has no time zone. A date without a time means the end of that day.
    """
    if isinstance(due, date) and not isinstance(due, datetime):
        due = datetime.combine(due, time.max)
    if not isinstance(due, datetime):
        raise ValueError(f"{name} is {due!r}; write 2027-02-01T23:59:00+01:00, without quotes")
    return due if due.tzinfo else due.replace(tzinfo=zone)


def _secret(path: Path | None) -> bytes:
    if path is None:
        return NO_SECRET
    try:
        return path.read_bytes().strip() or NO_SECRET
    except OSError as error:
        raise CourseError(f"the seed file {path} cannot be read: {error.strerror}") from error
