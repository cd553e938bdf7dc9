"""Resolve the names in the extensions and adjustments of ``course.toml`` to students, for ``Policy``.

For example::

    [labs.09.extensions]
    "Okafor, Ada" = 2027-03-08

    [labs.09.adjustments]
    "bo@uni.edu" = { points = 2 }

The first entry also matches a student called Ada Okafor. A match that needs the words in another order, as
with Li Wei and Wei Li, is only a *guess*: it is applied, but the instructor is asked to confirm it.
"""

import difflib
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from grading.classroom.configuration.course_settings import Adjustment, Settings
from grading.classroom.people.identity import Directory
from grading.classroom.people.names import keys
from grading.classroom.records.record import Record, lab_of
from labkit.support.errors import CourseError

EXTENSIONS = "extensions"
ADJUSTMENTS = "adjustments"
PER_STUDENT = (EXTENSIONS, ADJUSTMENTS)
"""The tables of a lab whose keys name students."""
SIMILARITY_MIN = 0.7
"""The lowest ``difflib`` ratio at which an unmatched name may be a misspelling of a student's name."""
ROSTER_ONLY = " It is not in the tables or the feedback; only export canvas and export moodle can apply it."
"""Ends the warning about an adjustment for a student without a submission, whom only a roster lists."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One student's line in a lab's extensions or adjustments. `text` is the name as it was written."""

    lab: str
    kind: str
    text: str
    value: Any
    """A datetime if `kind` is ``EXTENSIONS``, or an ``Adjustment`` if it is ``ADJUSTMENTS``."""

    def __str__(self) -> str:
        return f"{self.text!r} in [labs.{self.lab}.{self.kind}]"


class Entries:
    """All extensions and adjustments, by student.

    Raises CourseError if an entry matches several students, or if two different entries match the same
    student.
    """

    def __init__(self, settings: Settings, students: Directory) -> None:
        self._resolved: dict[tuple[str, str, str], Entry] = {}
        """The entries that match a student, by (lab, kind, student)."""
        self._unmatched: list[Entry] = []
        self._students = students
        self.warnings: list[str] = []
        self.respellings: list[str] = []
        """A note for each entry whose name matched a student only approximately."""

        for lab, lab_settings in settings.labs:
            for kind in PER_STUDENT:
                # Resolve uncertain name matches last, so that they cannot displace a certain match.
                for text in sorted(lab_settings.get(kind, {}), key=students.is_guess):
                    self._add(Entry(lab, kind, text, lab_settings[kind][text]), settings.due(lab))

    def extension(self, lab: str, student: str) -> datetime | None:
        """Return the student's extended due date for a lab, or None."""
        entry = self._resolved.get((lab, EXTENSIONS, student))
        return entry.value if entry else None

    def unmatched_extensions(self, lab: str) -> list[Entry]:
        """Return the lab's extensions that match no student who has submitted anything."""
        return [entry for entry in self._unmatched if (entry.lab, entry.kind) == (lab, EXTENSIONS)]

    def adjustment(self, lab: str, student: str) -> Adjustment:
        """Return the student's adjustment for a lab, or an empty dict if there is none."""
        entry = self._resolved.get((lab, ADJUSTMENTS, student))
        return entry.value if entry else {}

    def adjustments(self, lab: str) -> Iterator[tuple[str, Adjustment]]:
        """Yield a lab's (student, adjustment) pairs.

        If an entry matches no student, the name written in the entry is yielded as the student.
        """
        resolved = [(student, entry) for (_, _, student), entry in self._resolved.items()]
        unmatched = [(entry.text, entry) for entry in self._unmatched]
        for student, entry in resolved + unmatched:
            if (entry.lab, entry.kind) == (lab, ADJUSTMENTS):
                yield student, entry.value

    def unused(self, lab: str, graded: Collection[str]) -> Iterator[str]:
        """Yield a warning for each of the lab's adjustments that matches a student who is not in `graded`."""
        for (entry_lab, kind, student), entry in self._resolved.items():
            if (entry_lab, kind) == (lab, ADJUSTMENTS) and student not in graded:
                yield f"Warning: {entry} is for {student}, who has no record of this lab.{ROSTER_ONLY}"

    def flags(self, record: Record) -> Iterator[str]:
        """Yield warnings about entries that are uncertain matches for this record's student.

        This covers entries that were applied after an uncertain name match, and unmatched adjustments
        that resemble the student's name.
        """
        lab = lab_of(record)
        for kind in PER_STUDENT:
            entry = self._resolved.get((lab, kind, record["student"]))
            if entry and self._students.is_guess(entry.text):
                yield (
                    f"{entry} was applied, but has the names in another order; "
                    f"if it is this student, write {record['student']!r} there"
                )

        if (lab, ADJUSTMENTS, record["student"]) in self._resolved:
            return
        for entry in self._unmatched:
            if (entry.lab, entry.kind) == (lab, ADJUSTMENTS) and _resembles(entry.text, _names_of(record)):
                yield f"{entry} matches nobody and was not applied; is it meant for this student?"

    def _add(self, entry: Entry, due: datetime | None) -> None:
        student = self._student_of(entry)
        if student is None:
            self._unmatched.append(entry)
            effect = ROSTER_ONLY if entry.kind == ADJUSTMENTS else ""
            self.warnings.append(f"Warning: {entry} matches no student who has submitted anything.{effect}")
        else:
            first_entry = self._resolved.setdefault((entry.lab, entry.kind, student), entry)
            if first_entry.value != entry.value:
                raise CourseError(f"{entry} is the second entry for {student}. Combine the two.")
            if not self._students.is_exact(entry.text):
                self.respellings.append(f"{entry} was taken to mean {student}.")

        if entry.kind == EXTENSIONS and due and entry.value < due:
            self.warnings.append(f"Warning: {entry} is before the lab's due date, so it has no effect.")

    def _student_of(self, entry: Entry) -> str | None:
        """Return the student whom an entry names. A guess is rejected if that student has an entry."""
        matches = self._students.find(entry.text)
        if len(matches) > 1:
            raise CourseError(f"{entry} could be {' or '.join(matches)}. Write one of those, or an ID.")
        if not matches:
            return None
        student = matches[0]
        if self._students.is_guess(entry.text) and (entry.lab, entry.kind, student) in self._resolved:
            return None
        return student


def _names_of(record: Record) -> list[str]:
    origin = record.get("origin", {})
    return [record["student"], origin.get("name", ""), origin.get("email", "")]


def _resembles(text: str, names: list[str]) -> bool:
    """Return True if `text` closely resembles one of the names. Email domains are ignored.

    Numbered names, such as u101 and u108, are alike throughout a class, so their numbers must agree.
    """
    text = text.partition("@")[0]
    local_names = (name.partition("@")[0] for name in names)
    known = sorted(keys(name for name in local_names if _numbers_agree(text, name)))
    spellings = sorted(keys([text]))
    return any(
        difflib.get_close_matches(spelling, known, n=1, cutoff=SIMILARITY_MIN) for spelling in spellings
    )


def _numbers_agree(one: str, other: str) -> bool:
    """Whether one of the texts has every number that the other has, ignoring leading zeros."""
    first, second = ({number.lstrip("0") for number in re.findall(r"\d+", text)} for text in (one, other))
    return first <= second or second <= first
