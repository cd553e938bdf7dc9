"""Apply the course policy (due dates, extensions, slip days and manual points) without rerunning checks.

Slip days are a student's allowance of penalty-free late days. An adjustment is an entry in ``course.toml``
with which the instructor changes a student's points manually.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import datetime

from grading.classroom.fingerprints import digest
from grading.classroom.identity import Directory
from grading.classroom.lateness import Lateness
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


class Policy:
    """Applies the settings to grade records, matching each extension and adjustment to one of `students`.

    Raises CourseError if an entry matches several students, or if conflicting entries match the same student.
    """

    def __init__(self, settings: Settings, students: Directory) -> None:
        self._settings, self._entries = settings, Entries(settings, students)
        self._submissions: dict[str, dict[str, tuple[datetime | None, float]]] = {}
        """The time and the earned score of each submission seen so far, by lab and student."""
        self._has_unknown_slip_days: dict[tuple[str, str], bool] = {}
        self._due_in_lms: dict[tuple[str, str], datetime | None] = {}

    @property
    def notes(self) -> list[str]:
        """The warnings, plus a note for each entry whose name matched a student only approximately."""
        return [*self._entries.respellings, *self.warnings]

    @property
    def warnings(self) -> list[str]:
        """Warnings about settings that have no effect, given the records seen so far."""
        return [*self._entries.warnings, *self._incomplete_settings()]

    def register(self, record: Record) -> None:
        """Store a submission's time and score for the slip day calculation. `apply` stores them too."""
        self._adjusted(record)

    def apply(self, record: Record, previous: Record | None = None) -> Record:
        """Return the record with its due date, penalty and manual points recomputed.

        `previous` is the submission's last stored record.
        """
        result, lab, student = self._adjusted(record), lab_of(record), record["student"]
        due, extension = self._due(lab, student), self._entries.extension(lab, student)
        lateness, slip_days_left = self._lateness(lab, student)
        if due:
            result["due"], result["has_extension"] = due.isoformat(), due != self._settings.due(lab)
        if record["questions"] or lateness.days:
            result["penalty"] = lateness.penalty
        if lateness.days:
            result["days_late"] = lateness.days
        if due and self._settings.late_policy.slip_days:
            result["slip_days"], result["slip_days_left"] = lateness.slip_days, slip_days_left
        if has_manual_points(result) and not record.get("failed"):
            entry = digest([json.dumps(self._entries.adjustment(lab, student), sort_keys=True)])
            basis = previous.get("adjustment_basis") if previous else None
            if not basis or basis["entry"] != entry:
                basis = _basis(entry, record)
            result["adjustment_basis"] = basis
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
        lab, blank = lab_of(model), without_policy(model)
        blank.update({"timestamp": None, "questions": {}, "score": 0.0, "flags": [], "origin": {}})
        blank.update({"code": [], "failed": False})
        for student, adjustment in self._entries.adjustments(lab):
            if student not in self._submissions.get(lab, {}):
                record = _with_adjustment(blank | {"student": student}, adjustment)
                add_policy_flags(record, list(adjustment_flags(record)))
                yield record

    def _adjusted(self, record: Record) -> Record:
        lab, student = lab_of(record), record["student"]
        result = _with_adjustment(without_policy(record), self._entries.adjustment(lab, student))
        zone = self._settings.timezone
        self._submissions.setdefault(lab, {})[student] = submitted_at(result, zone), earned_score(result)
        self._due_in_lms[lab, student] = due_in_lms(record, zone)
        self._has_unknown_slip_days[lab, student] = record.get("failed", False) or may_be_late(record)
        return result

    def _due(self, lab: str, student: str) -> datetime | None:
        """Return the student's deadline. A date of their own never shortens a deadline or creates one."""
        due = self._settings.due(lab)
        own = (self._entries.extension(lab, student), self._due_in_lms.get((lab, student)))
        return max([due, *filter(None, own)]) if due else None

    def _labs_before(self, lab: str) -> list[str]:
        """Return the labs that allow slip days and are due before `lab`, ordered by due date."""
        dated = sorted((due, id) for id, _ in self._settings.labs if (due := self._settings.due(id)))
        order = [id for _, id in dated]
        earlier = order[: order.index(lab)] if lab in order else []
        return [id for id in earlier if self._settings.max_slip_days(id)]

    def _lateness(self, lab: str, student: str) -> tuple[Lateness, int]:
        """Return the submission's lateness, and the number of slip days that remain after this lab."""
        late, lateness = self._settings.late_policy, Lateness()
        left = late.slip_days
        for id in (*self._labs_before(lab), lab):
            submitted, score = self._submissions.get(id, {}).get(student, (None, 0.0))
            usable = min(left, self._settings.max_slip_days(id))
            lateness = late.assess(self._due(id, student), submitted, score, usable)
            left -= lateness.slip_days
        return lateness, left

    def _slip_day_flags(self, lab: str, student: str, lateness: Lateness) -> Iterator[str]:
        earlier = self._labs_before(lab) if lateness.slip_days else []
        if absent := ", ".join(id for id in earlier if id not in self._submissions):
            yield f"there are no grades of lab {absent} here, so its slip days were not counted"
        if unknown := ", ".join(id for id in earlier if self._has_unknown_slip_days.get((id, student))):
            yield f"the slip days that lab {unknown} used are unknown, so none were counted; see its flags"

    def _incomplete_settings(self) -> Iterator[str]:
        late = self._settings.late_policy
        if not late.percent_per_day and late != type(late)():
            yield "Warning: [late] has no percent_per_day, so late submissions lose nothing."
        if not late.slip_days and any(self._settings.max_slip_days(lab) for lab, _ in self._settings.labs):
            yield "Warning: [late] has no slip_days, so max_slip_days has no effect."
        for lab, submissions in sorted(self._submissions.items()):
            could_lose = any(time and score for time, score in submissions.values())
            if late.percent_per_day and could_lose and not self._settings.due(lab):
                yield f"Warning: [labs.{lab}] has no due date, so late submissions lose nothing."
            yield from self._entries.unused(lab, submissions)


def _basis(entry: str, record: Record) -> AdjustmentBasis:
    basis: AdjustmentBasis = {"entry": entry, "score": record["score"], "max_score": record["max_score"]}
    if "weights" in record:
        basis["weights"] = record["weights"]
    return basis


def _with_adjustment(record: Record, adjustment: Adjustment) -> Record:
    if "points" in adjustment:
        record["adjustment"] = float(adjustment["points"])
    if comment := adjustment.get("comment"):
        record["comment"] = comment
    if overrides := adjustment.get("questions"):
        record["overrides"] = overrides
    return record
