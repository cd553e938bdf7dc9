"""Decide which grades to write to an LMS gradebook, for ``export``.

The Canvas and Moodle exporters call ``Export.match`` to find each record's row, and ``Export.grade`` for
the number to write there. For example, 15 of 20 points become 75 in an assignment that is out of 100, and the
instructor gets a note that the lab was scaled.

A lab's record lists its items under "items". To export one (``--item``), the caller turns it into a separate
record, in which "item" is its title.

A student can have an adjustment even without a submission.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from grading.classroom.records.record import (
    Record,
    awaits_python,
    final_score,
    has_grade,
    is_item,
    lab_of,
    subject_of,
)
from grading.classroom.records.record_text import label
from grading.classroom.records.tables import Table, number, points_text
from grading.classroom.staleness import differing
from grading.lms.exporting.gradebook_rows import RowMatcher
from grading.lms.rosters.roster import Roster
from labkit.support.errors import CourseError

THOUSANDS_SEPARATOR = re.compile(r"(?<=\d)[., ](?=\d{3}[.,]\d)")
"""Matches the first separator in "1,000.00" or "1.000,00"."""


class Column(NamedTuple):
    """An assignment in a gradebook. `id` is Canvas's number for it, or "" if it has none yet."""

    title: str
    id: str = ""


@dataclass
class Export:
    """The rows of a file for an LMS to import, and the messages to print about it.

    Each method that decides about a grade also explains its decision, by adding to `notes` or `problems`.
    """

    rows: list[list[str]] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    """Information for the instructor. A note that starts with "!" needs their attention."""
    problems: list[str] = field(default_factory=list)
    """The grades that could not be exported, each with the reason."""
    without_submission: list[Record] = field(default_factory=list)
    """Records of manually awarded points for students who have no submission for the lab."""
    columns: set[Column] = field(default_factory=set)
    """The gradebook's columns for the exported subjects."""
    changed_columns: set[Column] = field(default_factory=set)
    may_replace: bool = False
    """True if a grade may replace a different one in the gradebook (``--replace``)."""

    def match(self, records: Sequence[Record], roster: Roster) -> dict[int, Record]:
        """Map roster row indexes to one lab's records. Each has a grade, a comment or an excuse."""
        matcher = RowMatcher(roster)
        matched = matcher.match(
            records,
            usable=self._exportable(records),
            manual=list(self._adjustments_without_submission(records)),
        )
        self.notes += matcher.notes
        self.problems += matcher.problems
        return matched

    def grade(self, record: Record, maximum: float | None) -> float | None:
        """Return the grade for an assignment with this `maximum`, or None if there is none to export."""
        if not has_grade(record) or not self._check_item_maximum(record, maximum):
            return None
        return self._scale_and_note(record, maximum)

    def replaces(self, record: Record, student_name: str, existing: str, new: str) -> bool:
        """Return True if the `new` grade is to be written. Report if it differs from the `existing` one."""
        if existing in ("", "-") or is_same_grade(existing, new):
            return True

        student_and_subject = f"{student_name}, {subject_of(record)}"
        old = number(existing)
        old_text = existing if old is None else f"{old:g}"
        if not self.may_replace:
            self.problems.append(
                f"{student_and_subject}: the gradebook has {old_text}, and the grader gives {new}. "
                "To overwrite it, pass --replace with a fresh download."
            )
            return False
        self.notes.append(f"Changed the existing grade of {student_and_subject}: {old_text} -> {new}")
        return True

    def note_missing(self, roster: Roster, matched: dict[int, Record], lab: str, item: str = "") -> None:
        """Add a note that lists the students who have no new grade for a lab, or for one of its items."""
        graded = {index for index, record in matched.items() if has_grade(record) or "excused" in record}
        names = [roster.name(row) for index, row in enumerate(roster.rows) if index not in graded]
        if names:
            subject = item or f"lab {lab}"
            self.notes.append(f"No grade for {subject}, so left unchanged: {'; '.join(names)}")

    def without_roster(self, records: Sequence[Record]) -> list[Record]:
        """Return the records to export in a format that has no roster, and report those left out.

        An adjustment that matches no submission is left out, because its student's name may be a typo, and
        there is no roster to check it against. Creating the student's folder confirms the name.
        """
        for record in self._adjustments_without_submission(records):
            self.problems.append(
                f"the adjustment of {label(record)}: there is no submission; "
                "correct the name, or create the student's folder and run grade --lab"
            )

        excused = [record for record in records if "excused" in record]
        for record in excused:
            self.notes.append(
                f"! {record['student']} is excused from {record['item']}. This format cannot say so, and has "
                "no grade for it. Excuse the student in your gradebook."
            )

        usable = self._exportable(records)
        if ungraded := [label(record) for record in usable if not is_item(record) and not has_grade(record)]:
            self.notes.append(f"No grade, so left out: {'; '.join(ungraded)}")
        return list(filter(has_grade, usable))

    def leave_out_guess(self, record: Record, causes: Iterable[str]) -> None:
        """Report a grade that is not exported, because its late penalty would be a guess."""
        self.problems.append(
            f"{label(record)}: its late penalty would be a guess: {'; '.join(causes)}. "
            f'Or accept its score of {final_score(record):g} with "{record["student"]}" = {{ points = 0 }} '
            f"in [labs.{lab_of(record)}.adjustments]. Then run grade."
        )

    def _exportable(self, records: Iterable[Record]) -> list[Record]:
        """Return the records that can be exported, and report the others."""
        usable = []
        for record in records:
            if "undecoded" in record:
                self.problems.append(f"{label(record)}: no total; {record['undecoded']}")
            elif record.get("failed"):
                self.problems.append(f"{label(record)}: the grader failed; run grade again")
            elif awaits_python(record):
                self.problems.append(
                    f"{label(record)}: no total; grade it with Python {record['needs_python']}"
                )
            elif "penalty_guesses" in record:
                self.leave_out_guess(record, record["penalty_guesses"])
            else:
                usable.append(record)

        flagged = [label(record) for record in usable if record["flags"]]
        if flagged:
            self.notes.append(f"Review the flags before you release these grades: {'; '.join(flagged)}")

        # The budget sets how many runs each check makes, so it can affect a grade.
        autograded = [record for record in usable if record["questions"]]
        for lab, groups in differing(autograded, lambda record: record["budget"]):
            self.notes.append(f"Warning: lab {lab} was graded with different budgets: {groups}.")
        return usable

    def _scale_and_note(self, record: Record, maximum: float | None) -> float:
        """Return the final score, scaled to `maximum`, the assignment's maximum points in the LMS."""
        if not maximum or maximum == record["max_score"]:
            return final_score(record)

        self._note_once(
            f"Lab {lab_of(record)} was scaled from {record['max_score']:g} to {maximum:g} points."
        )
        for name, item in record.get("items", {}).items():
            if item["max"] == maximum:
                self._note_once(
                    f"! {item['title']} is also out of {maximum:g}. If you meant it, add --item {name}."
                )
        return final_score(record) * maximum / record["max_score"]

    def _check_item_maximum(self, record: Record, maximum: float | None) -> bool:
        """Return False, and report it, if an item has another maximum in the LMS. Items are never scaled."""
        if not is_item(record) or not maximum or maximum == record["max_score"]:
            return True
        problem = (
            f"{record['item']}: its maximum is {record['max_score']:g}, but {maximum:g} in the gradebook; "
            "change it there, and download the file again"
        )
        if problem not in self.problems:
            self.problems.append(problem)
        return False

    def _note_once(self, note: str) -> None:
        if note not in self.notes:
            self.notes.append(note)

    def _adjustments_without_submission(self, records: Sequence[Record]) -> Iterator[Record]:
        """Yield the manually awarded points of students without a submission, for the labs in `records`."""
        labs = {lab_of(record) for record in records if not is_item(record)}
        return (record for record in self.without_submission if lab_of(record) in labs and has_grade(record))


def is_same_grade(existing: str, new: str) -> bool:
    """Whether a gradebook's cell has the grade `new`, to the two decimal places that are exported."""
    old = number(THOUSANDS_SEPARATOR.sub("", existing))
    return old is not None and points_text(old) == new


def parse_maximum(table: Table, text: str) -> float:
    """Parse an assignment's maximum points, which may have a thousands separator."""
    maximum = number(THOUSANDS_SEPARATOR.sub("", text))
    if maximum is None or maximum < 0:
        raise CourseError(
            f"{table.name} gives the assignment's maximum points as {text!r}, which is not a number. "
            "Set the points in the service, and download the file again."
        )
    return maximum
