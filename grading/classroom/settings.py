"""Parse and validate ``course.toml``.

The file configures the secret for random seeds, due dates, the late policy, manual adjustments, items that
are marked by hand, time limits, hints, the roster, and the course's title, optional notebooks and points.
``settings_tables`` validates the individual tables.

`read_settings` reads everything. `configured_roster`, `read_hint_policy` and `read_adaptation` serve commands
that need only one setting, and tolerate an invalid file that does not mention it. In every reader, `root` is
the folder of the course's sources.
"""

from __future__ import annotations

import hashlib
import hmac
import os
import re
import sys
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta, timezone, tzinfo
from pathlib import Path
from typing import Any, TypedDict

from grading.classroom.adaptation import Adaptation
from grading.classroom.hint_policy import HintPolicy
from grading.classroom.lateness import LatePolicy
from grading.classroom.record import Override
from grading.classroom.settings_tables import (
    Item,
    parse_course_and_points,
    parse_file_name,
    parse_hints,
    parse_labs,
    parse_late_policy,
    parse_limits,
    parse_timezone,
    require_table,
)
from grading.classroom.weights import Weights
from grading.content.course import CourseLab, all_labs, sources_of
from grading.untrusted.limits import Limits
from labkit.notebook.course.lab import PACKED, CourseError

__all__ = [
    "ASSUMED_UTC",
    "LATE",
    "NO_SECRET",
    "TOML_ADVICE",
    "Adjustment",
    "Item",
    "Settings",
    "configured_roster",
    "named_secret",
    "read_adaptation",
    "read_hint_policy",
    "read_settings",
    "settings_file",
]

NO_SECRET = b"this course has no secret"
MARKS = "marks"
LATE = ("none", "zero")
"""The values of ``late`` in ``[grading]``: late work loses nothing, or gets zero points."""
TOML_ADVICE = "Each [table] and each key may appear only once, and strings need quotes."
ABOUT_HINTS = re.compile(rb"(?i)hint|handout|with+[eo]ld")
"""Matches a line that appears to configure hints, even if it is misspelled, as in ``withold = all``."""
ABOUT_ADAPTATION = re.compile(rb"""(?i)^\W*(cours|title|option|point|\d+\.\w+["']?\s*=(?!\s*{))""")
"""Matches a line that appears to set the title, the optional notebooks or a question's points.

It matches ``[course]`` and ``"9.1" = 5``, but not one student's override, ``"9.1" = { points = 1 }``.
"""
ASSUMED_UTC = timezone(timedelta(0), "UTC")
"""The default time zone of due dates. Compare with ``is`` to distinguish it from a configured UTC."""


class Adjustment(TypedDict, total=False):
    """A manual change to one student's grade. `points` is added to the score after the late penalty."""

    points: float
    comment: str
    questions: dict[str, Override]


@dataclass(frozen=True, slots=True)
class Settings:
    """The grading settings from ``course.toml``."""

    secret: bytes = NO_SECRET
    late: str = "none"
    """The short form of a late policy: "zero" gives late work no points."""
    labs: tuple[tuple[str, dict[str, Any]], ...] = ()
    """A (two-digit lab number, validated table) pair for each table ``[labs.NN]``."""
    limits: Limits = field(default_factory=Limits)
    secret_file: Path | None = field(default=None, compare=False)
    late_policy: LatePolicy = field(default_factory=LatePolicy)
    timezone: tzinfo | None = None
    hints: HintPolicy = field(default_factory=HintPolicy, compare=False)
    marks_folder: Path = field(default=Path(MARKS), compare=False)
    roster: Path | None = field(default=None, compare=False)
    adaptation: Adaptation = field(default_factory=Adaptation, hash=False)
    """The instructor's title, optional notebooks and points."""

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
        return float(self._of_lab(lab).get("scale", 1))

    def weights(self, lab: str) -> Weights:
        """Return a lab's optional notebooks and reweighted questions."""
        return self.adaptation.weights(lab)

    def maximum(self, lab: CourseLab, *, public_only: bool = False) -> float:
        """Return a lab's maximum score, with its weights and its scale."""
        return self.weights(lab.id).maximum(lab, self.scale(lab.id), public_only=public_only)

    def due(self, lab: str) -> datetime | None:
        """Return a lab's due date, or None."""
        due: datetime | None = self._of_lab(lab).get("due")
        return due

    def max_slip_days(self, lab: str) -> int:
        """Return how many slip days (penalty-free late days) a student may use for one lab."""
        return int(self._of_lab(lab).get("max_slip_days", self.late_policy.slip_days))

    @property
    def all_items(self) -> list[Item]:
        """Everything in the course that is marked by hand, such as design documents and oral checks."""
        return [item for lab, _ in self.labs for item in self.items(lab)]

    def items(self, lab: str) -> list[Item]:
        """Return a lab's items that are marked by hand."""
        return list(self._of_lab(lab).get("items", ()))

    def penalty(self, lab: str, handed_in: datetime | None, score: float) -> float:
        """Return the late penalty in points, assuming that the student has no extension or slip days."""
        return self.late_policy.assess(self.due(lab), handed_in, score).penalty

    def _of_lab(self, lab: str) -> dict[str, Any]:
        return dict(self.labs).get(lab, {})


def read_settings(root: Path, seed_file: Path | None = None, file: Path | None = None) -> Settings:
    """Read the settings from `file` or the default ``course.toml``. `seed_file` overrides the secret file.

    Raises CourseError if the file is unreadable, or contains an invalid value or an unknown key.
    """
    path = file or settings_file(root)
    with _explaining_errors(path):
        raw = tomllib.loads(path.read_text(encoding="utf-8-sig")) if file or path.exists() else {}
        require_table("the file", raw, ("grading", "late", "limits", "handout", "labs", "course", "points"))

        grading = require_table("[grading]", raw.get("grading", {}), ("secret", "late", "timezone", "roster"))
        secret_name = parse_file_name(grading, "secret")
        roster_name = parse_file_name(grading, "roster")
        late = grading.get("late", "none")
        if late not in LATE:
            raise ValueError(f'late is {late!r}; use "none", "zero", or a [late] table with percent_per_day')
        zone = parse_timezone(grading.get("timezone"))

        late_policy = parse_late_policy(raw.get("late", {}), grading)
        labs = parse_labs(raw.get("labs", {}), all_labs(root), zone or ASSUMED_UTC)
        adaptation = parse_course_and_points(root, raw, labs)
        limits = parse_limits(raw.get("limits", {}))
        hints = parse_hints(raw.get("handout", {}), labs)

    configured_secret = _resolve_path(root, path, secret_name)
    secret_file = seed_file
    if not secret_file and configured_secret.is_file():
        secret_file = configured_secret
    return Settings(
        secret=_read_secret(secret_file),
        late=late,
        labs=tuple(labs.items()),
        limits=limits,
        secret_file=secret_file,
        late_policy=late_policy,
        timezone=zone,
        hints=hints,
        marks_folder=_resolve_path(root, path, MARKS),
        roster=_resolve_path(root, path, roster_name) if roster_name else None,
        adaptation=adaptation,
    )


@contextmanager
def _explaining_errors(path: Path) -> Iterator[None]:
    """Convert an error in reading or validating the settings to a CourseError that names the file."""
    try:
        yield
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}") from error
    except UnicodeDecodeError:
        raise CourseError(f"{path.name} is not UTF-8: save it again with that encoding") from None
    except tomllib.TOMLDecodeError as error:
        raise CourseError(f"{path.name} is not valid TOML: {error}. {TOML_ADVICE}") from error
    except ValueError as error:
        raise CourseError(f"{path.name}: {error}") from None


def _read_without_secret(root: Path, file: Path | None) -> Settings:
    return read_settings(root, seed_file=Path(os.devnull), file=file)


def configured_roster(root: Path, file: Path | None = None) -> Path | None:
    """Return the roster that ``course.toml`` names, or None. Raises CourseError if that file is missing.

    Settings that do not mention a roster are not validated, because some commands need none of them.
    """
    path = file or settings_file(root)
    # Drop zero bytes, so that the search also works on a file saved as UTF-16.
    content = path.read_bytes().replace(b"\0", b"") if path.is_file() else b""
    roster_outside_comment = re.search(rb"(?mi)^[^#\n]*roster", content)
    if not roster_outside_comment:
        return None
    roster = _read_without_secret(root, file).roster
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
        return _read_without_secret(root, file).hints
    except CourseError as error:
        if _mentions(file or settings_file(root), ABOUT_HINTS):
            raise
        print(f"Warning: {error}", file=sys.stderr)
        return HintPolicy()


def read_adaptation(root: Path, file: Path | None = None) -> Adaptation | None:
    """Read the title, optional notebooks and points, for a command that needs no other settings.

    Return None if there is no usable file, or if it is a checkout's default file and sets none of them.
    Raises CourseError if an invalid file appears to have them.
    """
    path = file or settings_file(root)
    try:
        adaptation = _read_without_secret(root, file).adaptation
    except CourseError:
        if _mentions(path, ABOUT_ADAPTATION):
            raise
        return None
    is_instructors_file = bool(file) or (path.exists() and path != sources_of(root) / "course.toml")
    return adaptation if adaptation or is_instructors_file else None


def _mentions(path: Path, pattern: re.Pattern[bytes]) -> bool:
    """Whether a line that is not a comment matches. An unreadable file could mention anything."""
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
    local = Path("course.toml")
    default = sources_of(root) / "course.toml"
    is_installed = root == PACKED
    if is_installed or (local.is_file() and local.resolve() != default.resolve()):
        return local
    return default


def named_secret(root: Path, file: Path) -> Path | None:
    """Return the path of the secret file configured in the settings `file`, or None if none is set."""
    read_settings(root, file=file)  # raises CourseError if the file is invalid
    name = tomllib.loads(file.read_text(encoding="utf-8-sig")).get("grading", {}).get("secret")
    return _resolve_path(root, file, name) if name else None


def _resolve_path(root: Path, file: Path, name: str) -> Path:
    """Resolve a path in the settings `file`. Those in a checkout's default file start at its `root`."""
    folder = root if file == root / "grading" / "course.toml" else file.parent
    return folder / name


def _read_secret(path: Path | None) -> bytes:
    if path is None:
        return NO_SECRET
    try:
        return path.read_bytes().strip() or NO_SECRET
    except OSError as error:
        raise CourseError(f"the seed file {path} cannot be read: {error.strerror}") from error
