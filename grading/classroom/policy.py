"""Apply the course policy (due dates, extensions, slip days and manual points) without rerunning checks.

``ClassRun`` passes every *record*, one student's result for one lab, to `Policy.apply`. Suppose that Ada has
80 points, is 3 days late at 10% a day, and has 2 *slip days* (penalty-free late days) left. The result is::

    {"days_late": 3, "slip_days": 2, "slip_days_left": 0, "penalty": 8.0, ...}

Slip days are shared by all labs, so a `Policy` remembers each submission that it has seen.

An *adjustment* is an entry in ``course.toml`` that changes a student's points manually. A *flag* asks the
instructor to review a record.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import datetime
from typing import NamedTuple

from grading.classroom.fingerprints import digest
from grading.classroom.identity import Directory
from grading.classroom.lateness import Lateness, LatePolicy
from grading.classroom.policy_entries import PER_STUDENT, Entries
from grading.classroom.policy_flags import adjustment_flags, due_in_lms, may_be_late, submitted_at, time_flags
from grading.classroom.record import (
    AdjustmentBasis,
    Record,
    add_policy_flags,
    earned_score,
    has_manual_points,
    lab_of,
    without_policy,
)
from grading.classroom.settings import Adjustment, Settings

__all__ = ["PER_STUDENT", "Policy"]


class _TimedScore(NamedTuple):
    """A submission's time, if it is known, and its score before the late penalty."""

    submitted: datetime | None = None
    score: float = 0.0


class Policy:
    """Applies the settings to grade records, matching each extension and adjustment to one of `students`.

    Raises CourseError if an entry matches several students, or if conflicting entries match the same student.
    """

    def __init__(self, settings: Settings, students: Directory) -> None:
        self._settings = settings
        self._entries = Entries(settings, students)
        self._submissions: dict[str, dict[str, _TimedScore]] = {}
        """The time and the earned score of each submission seen so far, by lab and student."""
        self._has_unknown_slip_days: dict[tuple[str, str], bool] = {}
        """By (lab, student): whether the grader failed, or the submission may be late but has no time."""
        self._due_in_lms: dict[tuple[str, str], datetime | None] = {}
        """By (lab, student): their due date in the learning management system (LMS), such as Canvas."""

    @property
    def notes(self) -> list[str]:
        """The warnings, plus a note for each entry whose name matched a student only approximately."""
        return [*self._entries.respellings, *self.warnings]

    @property
    def warnings(self) -> list[str]:
        """Warnings about settings that have no effect, given the records seen so far."""
        return [*self._entries.warnings, *self._ineffective_setting_warnings()]

    def register(self, record: Record) -> None:
        """Store a submission's time and score for the slip day calculation. `apply` stores them too."""
        self._adjust_and_register(record)

    def apply(self, record: Record, previous: Record | None = None) -> Record:
        """Return the record with its due date, penalty and manual points recomputed.

        `previous` is the submission's last stored record.
        """
        result = self._adjust_and_register(record)
        lab = lab_of(record)
        student = record["student"]
        due = self._due(lab, student)
        extension = self._entries.extension(lab, student)
        lateness, slip_days_left = self._lateness(lab, student)

        if due:
            result["due"] = due.isoformat()
            result["has_extension"] = due != self._settings.due(lab)
        checks_were_run = bool(record["questions"])
        if checks_were_run or lateness.days:
            result["penalty"] = lateness.penalty
        if lateness.days:
            result["days_late"] = lateness.days
        if due and self._settings.late_policy.slip_days:
            result["slip_days"] = lateness.slip_days
            result["slip_days_left"] = slip_days_left
        if has_manual_points(result) and not record.get("failed"):
            result["adjustment_basis"] = _adjustment_basis(
                self._entries.adjustment(lab, student), record, previous
            )

        flags = [
            *time_flags(result, self._settings, due, extension),
            *self._slip_day_flags(lab, student, lateness),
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
            if student not in self._submissions.get(lab, {}):
                record = _add_adjustment(blank | {"student": student}, adjustment)
                add_policy_flags(record, list(adjustment_flags(record)))
                yield record

    def _adjust_and_register(self, record: Record) -> Record:
        """Return a copy of the record with its current manual points, and remember its time and score."""
        lab = lab_of(record)
        student = record["student"]
        result = _add_adjustment(without_policy(record), self._entries.adjustment(lab, student))

        zone = self._settings.timezone
        submission = _TimedScore(submitted_at(result, zone), earned_score(result))
        self._submissions.setdefault(lab, {})[student] = submission
        self._due_in_lms[lab, student] = due_in_lms(record, zone)
        self._has_unknown_slip_days[lab, student] = record.get("failed", False) or may_be_late(record)
        return result

    def _due(self, lab: str, student: str) -> datetime | None:
        """Return the student's deadline. A date of their own never shortens a deadline or creates one."""
        due = self._settings.due(lab)
        if due is None:
            return None
        extension = self._entries.extension(lab, student)
        lms_due = self._due_in_lms.get((lab, student))
        return max(date for date in (due, extension, lms_due) if date)

    def _labs_before(self, lab: str) -> list[str]:
        """Return the labs that allow slip days and are due before `lab`, ordered by due date."""
        dated = []
        for other, _lab_settings in self._settings.labs:
            if due := self._settings.due(other):
                dated.append((due, other))

        by_due_date = [other for _, other in sorted(dated)]
        if lab not in by_due_date:
            return []
        earlier = by_due_date[: by_due_date.index(lab)]
        return [other for other in earlier if self._settings.max_slip_days(other)]

    def _lateness(self, lab: str, student: str) -> tuple[Lateness, int]:
        """Return the submission's lateness, and the number of slip days that remain after this lab."""
        late = self._settings.late_policy
        lateness = Lateness()
        slip_days_left = late.slip_days
        # Spend the slip days in the order of the due dates. The last iteration is for `lab` itself.
        for lab_id in (*self._labs_before(lab), lab):
            submitted, score = self._submissions.get(lab_id, {}).get(student, _TimedScore())
            usable = min(slip_days_left, self._settings.max_slip_days(lab_id))
            lateness = late.assess(self._due(lab_id, student), submitted, score, usable)
            slip_days_left -= lateness.slip_days
        return lateness, slip_days_left

    def _slip_day_flags(self, lab: str, student: str, lateness: Lateness) -> Iterator[str]:
        """Yield flags if this lab used slip days that an earlier lab may already have spent."""
        if not lateness.slip_days:
            return
        earlier = self._labs_before(lab)
        absent = ", ".join(other for other in earlier if other not in self._submissions)
        if absent:
            yield f"there are no grades of lab {absent} here, so its slip days were not counted"
        unknown = ", ".join(other for other in earlier if self._has_unknown_slip_days.get((other, student)))
        if unknown:
            yield f"the slip days that lab {unknown} used are unknown, so none were counted; see its flags"

    def _ineffective_setting_warnings(self) -> Iterator[str]:
        late = self._settings.late_policy
        has_late_table = late != LatePolicy()
        if has_late_table and not late.percent_per_day:
            yield "Warning: [late] has no percent_per_day, so late submissions lose nothing."
        if not late.slip_days and any(self._settings.max_slip_days(lab) for lab, _ in self._settings.labs):
            yield "Warning: [late] has no slip_days, so max_slip_days has no effect."

        for lab, submissions in sorted(self._submissions.items()):
            could_lose_points = any(time and score for time, score in submissions.values())
            if late.percent_per_day and could_lose_points and not self._settings.due(lab):
                yield f"Warning: [labs.{lab}] has no due date, so late submissions lose nothing."
            yield from self._entries.unused(lab, submissions)


def _adjustment_basis(adjustment: Adjustment, record: Record, previous: Record | None) -> AdjustmentBasis:
    """Return the state of the grade when the instructor last edited the adjustment.

    If a regrade changes that state, the manual points may no longer be meant, so the record is flagged.
    """
    entry_digest = digest([json.dumps(adjustment, sort_keys=True)])
    earlier = previous.get("adjustment_basis") if previous else None
    if earlier and earlier["entry"] == entry_digest:
        return earlier

    basis: AdjustmentBasis = {
        "entry": entry_digest,
        "score": record["score"],
        "max_score": record["max_score"],
    }
    if "weights" in record:
        basis["weights"] = record["weights"]
    return basis


def _add_adjustment(record: Record, adjustment: Adjustment) -> Record:
    """Copy an adjustment's points and comment into `record`, and return that same record."""
    if "points" in adjustment:
        record["adjustment"] = float(adjustment["points"])
    if comment := adjustment.get("comment"):
        record["comment"] = comment
    if overrides := adjustment.get("questions"):
        record["overrides"] = overrides
    return record
