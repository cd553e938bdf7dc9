"""Work out how late each submission is, given the slip days that all labs share.

Suppose that Ada has 3 slip days, and is 2 days late for both lab 01 and lab 02. Slip days are spent in the
order of the due dates, so lab 01 uses 2, and lab 02 uses the last one and gets one day's penalty.

If a time is missing or in doubt, the ledger also knows the fewest and the most days that are possible. A
penalty is a *guess* if these two extremes, in this lab and the earlier ones, give different penalties.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from datetime import datetime
from typing import NamedTuple

from grading.classroom.adjusting.policy_entries import Entries
from grading.classroom.adjusting.policy_flags import (
    ANY_DELAY,
    days_late,
    due_in_lms,
    submitted_at,
    time_doubts,
)
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import Lateness
from grading.classroom.records.record import Record, earned_score, lab_of


class TimedSubmission(NamedTuple):
    """The facts that determine a submission's late penalty. The defaults stand for no submission."""

    submitted: datetime | None = None
    score: float = 0.0
    """The score before the penalty."""
    due: datetime | None = None
    """The student's deadline."""
    possible_days: tuple[int, ...] = (0,)
    """The number of late days that is applied, and then any others that may be the true one."""

    @property
    def is_uncertain(self) -> bool:
        """Whether the submission may have used another number of slip days."""
        return bool(self.score) and len(set(self.possible_days)) > 1


UNGRADED = TimedSubmission(score=1.0, possible_days=ANY_DELAY)
"""Stands for work without a grade, which may have earned points and used slip days."""


class SlipDayLedger:
    """The submissions registered so far. `entries` has the students' extensions."""

    def __init__(self, settings: Settings, entries: Entries) -> None:
        self._settings = settings
        self._entries = entries
        self.submissions: dict[str, dict[str, TimedSubmission]] = {}
        """By lab, and then by student."""

    def register(self, record: Record) -> None:
        """Remember a record. Do this before asking about it, or about a later lab."""
        settings = self._settings
        lab, student = lab_of(record), record["student"]
        extension = self._entries.extension(lab, student)
        due = settings.due(lab)
        if due:  # a student's own date never shortens a deadline or creates one
            due = max(date for date in (due, extension, due_in_lms(record, settings.timezone)) if date)

        days = [days_late(record, settings, due)]
        if "adjustment" not in record:  # with an adjustment, the instructor has decided on the grade
            doubts = time_doubts(record, settings, due, extension)
            days += [other for doubt in doubts for other in doubt.possible_days]
        if due:  # a missed extension would return slip days to later labs, whatever this lab's grade is
            extensions = self._entries.possible_extensions(record)
            days += [days_late(record, settings, max(due, entry.value)) for entry in extensions]
        submitted = submitted_at(record, settings.timezone)
        submission = TimedSubmission(submitted, earned_score(record), due, tuple(days))
        self.submissions.setdefault(lab, {})[student] = (
            UNGRADED._replace(due=due) if record.get("failed") else submission
        )

    def due(self, lab: str, student: str) -> datetime | None:
        """Return the deadline of a registered submission."""
        return self._find(lab, student).due

    def lateness(self, lab: str, student: str) -> tuple[Lateness, int]:
        """Return the submission's lateness, and the number of slip days that remain after this lab."""
        return self._assess(lab, student, lambda days: days[0])

    def is_guess(self, lab: str, student: str) -> bool:
        """Whether the penalty depends on a missing or doubtful time, in this lab or an earlier one."""
        (lowest, _), (highest, _) = (self._assess(lab, student, extreme) for extreme in (min, max))
        return lowest.penalty != highest.penalty

    def unknown_slip_days(self, lab: str, student: str) -> Iterator[str]:
        """Yield a warning about the earlier labs that may have spent another number of slip days."""
        earlier = self._labs_before(lab)
        if absent := ", ".join(other for other in earlier if other not in self.submissions):
            yield (
                f"there are no grades of lab {absent} here, so its slip days were not counted; "
                "grade it into this folder, or set its max_slip_days to 0"
            )
        graded = (other for other in earlier if other in self.submissions)
        if unknown := ", ".join(other for other in graded if self._find(other, student).is_uncertain):
            yield f"the slip days that lab {unknown} used are unknown; settle its flags"

    def _assess(
        self, lab: str, student: str, choose_days: Callable[[Sequence[int]], int]
    ) -> tuple[Lateness, int]:
        late = self._settings.late_policy
        lateness = Lateness()
        slip_days_left = late.slip_days
        # Spend the slip days in the order of the due dates. The last iteration is for `lab` itself.
        for lab_id in (*self._labs_before(lab), lab):
            submission = self._find(lab_id, student)
            usable = min(slip_days_left, self._settings.max_slip_days(lab_id))
            lateness = late.assess_days(choose_days(submission.possible_days), submission.score, usable)
            slip_days_left -= lateness.slip_days
        return lateness, slip_days_left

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

    def _find(self, lab: str, student: str) -> TimedSubmission:
        return self.submissions[lab].get(student, TimedSubmission()) if lab in self.submissions else UNGRADED
