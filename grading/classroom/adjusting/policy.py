"""Apply the course policy without rerunning checks.

``ClassRun`` passes every record to `Policy.apply`. Suppose that Ada has 80 points, is 3 days late at 10% a
day, and has 2 slip days left. The result is::

    {"days_late": 3, "slip_days": 2, "slip_days_left": 0, "penalty": 8.0, ...}

Slip days are shared by all labs, so a `Policy` remembers each submission that it has seen.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from grading.classroom.adjusting.adjustments import add_adjustment, adjustment_basis, adjustment_flags
from grading.classroom.adjusting.policy_entries import Entries
from grading.classroom.adjusting.policy_flags import Doubt, time_doubts
from grading.classroom.adjusting.slip_days import SlipDayLedger
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.people.identity import Directory
from grading.classroom.records.record import (
    Record,
    add_policy_flags,
    checks_were_run,
    has_grade,
    has_manual_points,
    lab_of,
    without_policy,
)


class Policy:
    """Applies the settings to grade records, matching each extension and adjustment to one of `students`.

    Raises CourseError if an entry matches several students, or if conflicting entries match the same student.
    """

    def __init__(self, settings: Settings, students: Directory) -> None:
        self._settings = settings
        self._entries = Entries(settings, students)
        self._ledger = SlipDayLedger(settings, self._entries)

    @property
    def notes(self) -> list[str]:
        """The warnings, plus a note for each entry whose name matched a student only approximately."""
        return [*self._entries.respellings, *self.warnings]

    @property
    def warnings(self) -> list[str]:
        """Warnings about settings that have no effect, given the records seen so far."""
        return [*self._entries.warnings, *self._ineffective_setting_warnings()]

    @property
    def unmatched_extensions(self) -> list[tuple[str, str, str]]:
        """The (lab, name, ISO date) of each extension that matches no submission. A gradebook may know it."""
        entries = self._entries.unmatched_extensions
        return [(entry.lab, entry.text, entry.value.isoformat()) for entry in entries]

    def register(self, record: Record) -> None:
        """Store a submission's time and score for the slip day calculation. `apply` stores them too."""
        self._ledger.register(self._adjusted(record))

    def apply(self, record: Record, previous: Record | None = None) -> Record:
        """Return the record with its due date, penalty and manual points recomputed.

        `previous` is the submission's last stored record.
        """
        result = self._adjusted(record)
        self._ledger.register(result)

        lab = lab_of(record)
        student = record["student"]
        due = self._ledger.due(lab, student)
        extension = self._entries.extension(lab, student)
        lateness, slip_days_left = self._ledger.lateness(lab, student)

        if due:
            result["due"] = due.isoformat()
            result["has_extension"] = due != self._settings.due(lab)
        if checks_were_run(record) or lateness.days:
            result["penalty"] = lateness.penalty
        if lateness.days:
            result["days_late"] = lateness.days
        if due and self._settings.late_policy.slip_days:
            result["slip_days"] = lateness.slip_days
            result["slip_days_left"] = slip_days_left
        if has_manual_points(result) and not record.get("failed"):
            result["adjustment_basis"] = adjustment_basis(
                self._entries.adjustment(lab, student), record, previous
            )

        doubts = list(time_doubts(result, self._settings, due, extension))
        is_guess = has_grade(result) and self._ledger.is_guess(lab, student)
        depends_on_earlier_labs = lateness.slip_days or (is_guess and lateness.days)
        slip_day_flags = list(self._ledger.unknown_slip_days(lab, student)) if depends_on_earlier_labs else []
        if is_guess and "adjustment" not in result:
            unmatched = [
                f"{entry} matches nobody; if it is this student's, write {student!r} there"
                for entry in self._entries.possible_extensions(record)
            ]
            result["penalty_guesses"] = [*_guesses(doubts, lateness.days), *unmatched, *slip_day_flags]

        flags = [
            *(doubt.text for doubt in doubts if not doubt.is_flagged),
            *slip_day_flags,
            *self._entries.flags(result),
            *adjustment_flags(result),
        ]
        add_policy_flags(result, flags)
        return result

    def is_adjusted(self, lab: str, student: str) -> bool:
        """Whether the student has an entry in the lab's adjustments."""
        return bool(self._entries.adjustment(lab, student))

    def without_submission(self, model: Record) -> Iterator[Record]:
        """Yield a record for each student who has an adjustment for a lab, but no submission.

        `model` is any record of that lab, and serves as the template.
        """
        lab = lab_of(model)
        blank = without_policy(model)
        blank.update({"timestamp": None, "questions": {}, "score": 0.0, "flags": [], "origin": {}})
        blank.update({"code": [], "prose": [], "figures": [], "failed": False})

        for student, adjustment in self._entries.adjustments(lab):
            if student not in self._ledger.submissions.get(lab, {}):
                record = add_adjustment(blank | {"student": student}, adjustment)
                add_policy_flags(record, list(adjustment_flags(record)))
                yield record

    def _adjusted(self, record: Record) -> Record:
        """Return a copy of the record with its current manual points, and no other effects of the policy."""
        adjustment = self._entries.adjustment(lab_of(record), record["student"])
        return add_adjustment(without_policy(record), adjustment)

    def _ineffective_setting_warnings(self) -> Iterator[str]:
        late = self._settings.late_policy
        has_late_table = late != LatePolicy()
        if has_late_table and not late.percent_per_day:
            yield "Warning: [late] has no percent_per_day, so late submissions lose nothing."
        if not late.slip_days and any(self._settings.max_slip_days(lab) for lab, _ in self._settings.labs):
            yield "Warning: [late] has no slip_days, so max_slip_days has no effect."

        for lab, submissions in sorted(self._ledger.submissions.items()):
            could_lose_points = any(entry.submitted and entry.score for entry in submissions.values())
            if late.percent_per_day and could_lose_points and not self._settings.due(lab):
                yield f"Warning: [labs.{lab}] has no due date, so late submissions lose nothing."
            yield from self._entries.unused(lab, submissions)


def _guesses(doubts: Iterable[Doubt], applied_days: int) -> Iterator[str]:
    """Describe the doubts that allow another number of late days, each with its advice."""
    for doubt in doubts:
        if any(days != applied_days for days in doubt.possible_days):
            yield "; ".join(filter(None, [doubt.text, doubt.advice]))
