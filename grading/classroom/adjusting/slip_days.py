"""Decide which version of each submission counts and how late it is, given the slip days that all labs share.

Suppose that Ada has 3 slip days, and uploads both lab 01 and lab 02 two days late. Slip days are spent in the
order of the due dates, so lab 01 uses 2, and lab 02 uses the last one and gets one day's penalty.

A home directory may have several *candidates*: its last on-time version and the later ones. They claim slip
days in the order in which they were saved, but after all other work if the lab has on-time points. A
candidate replaces an earlier one only if it earns more with the days that are left.

If a time is missing or in doubt, the ledger also knows the fewest and the most days that are possible. A
penalty is a *guess* if these two extremes, in this lab and the others, give different grades.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime
from operator import itemgetter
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
from grading.classroom.records.record import Record, earned_score, is_from_home, lab_of, saved_at

_ChooseDays = Callable[[Sequence[int]], int]
_APPLIED: _ChooseDays = itemgetter(0)


class TimedSubmission(NamedTuple):
    """The facts that determine the late penalty of one version. The defaults stand for no submission."""

    submitted: datetime | None = None
    score: float = 0.0
    """The score before the penalty."""
    due: datetime | None = None
    """The student's deadline."""
    possible_days: tuple[int, ...] = (0,)
    """The number of late days that is applied, and then any others that may be the true one."""
    saved: datetime | None = None
    """When it was saved, if it is from a home directory."""
    is_on_time: bool = True
    """Whether it was saved by the student's deadline."""
    missed_extensions: tuple[str, ...] = ()
    """A message for each extension that matches nobody, and that would make this version less late."""

    @property
    def is_maybe_on_time(self) -> bool:
        """Whether it was saved after the deadline, but its work may be from before."""
        return not self.is_on_time and not self.possible_days[0]

    @property
    def is_uncertain(self) -> bool:
        """Whether the submission may have used another number of slip days."""
        return bool(self.score) and len(set(self.possible_days)) > 1


UNGRADED = TimedSubmission(score=1.0, possible_days=ANY_DELAY)
"""Stands for work without a grade, which may have earned points and used slip days."""


class Counted(NamedTuple):
    """The candidate that counts for a lab."""

    candidate: int = 0
    """Its index."""
    lateness: Lateness = Lateness()
    points: float = 0.0
    """Its score after the penalty."""


class Assessment(NamedTuple):
    """The outcome for one student and lab."""

    counted: Counted
    slip_days_left: int
    """The slip days that remain after this lab and those that are due before it."""
    usable_slip_days: int
    """The most slip days that this lab can use without taking any from another lab."""


class SlipDayLedger:
    """The submissions registered so far. `entries` has the students' extensions."""

    def __init__(self, settings: Settings, entries: Entries) -> None:
        self._settings = settings
        self._entries = entries
        self.submissions: dict[str, dict[str, list[TimedSubmission]]] = {}
        """The candidates, oldest first, by lab and then by student."""

    def register(self, candidates: Sequence[Record]) -> None:
        """Remember a submission. Do this before asking about it, or about the student's other labs."""
        lab, student = lab_of(candidates[0]), candidates[0]["student"]
        self.submissions.setdefault(lab, {})[student] = list(map(self.timed, candidates))

    def timed(self, record: Record) -> TimedSubmission:
        """Return the deadline and the possible late days of one version."""
        settings = self._settings
        lab, student = lab_of(record), record["student"]
        extension = self._entries.extension(lab, student)
        due = settings.due(lab)
        if due:  # a student's own date never shortens a deadline or creates one
            due = max(date for date in (due, extension, due_in_lms(record, settings.timezone)) if date)
        if record.get("failed"):
            return UNGRADED._replace(due=due)

        days = [days_late(record, settings, due)]
        if "adjustment" not in record:  # with an adjustment, the instructor has decided on the grade
            doubts = time_doubts(record, settings, due, extension)
            days += [other for doubt in doubts for other in doubt.possible_days]

        # An unmatched extension may be anybody's, as under an ID that only the gradebook knows. It would
        # return slip days to other labs, even if this lab has an adjustment.
        missed = []
        for entry in self._entries.unmatched_extensions(lab):
            if due and (fewer := days_late(record, settings, max(due, entry.value))) < days[0]:
                days.append(fewer)
                missed.append(
                    f"{entry} was not applied, because it matches nobody who has submitted; "
                    f"if it is this student's, write {student!r} there"
                )

        saved = saved_at(record) if is_from_home(record) else None
        return TimedSubmission(
            submitted=submitted_at(record, settings.timezone),
            score=earned_score(record),
            due=due,
            possible_days=tuple(days),
            saved=saved,
            is_on_time=not (due and saved and settings.late_policy.days(due, saved)),
            missed_extensions=tuple(missed),
        )

    def assess(self, lab: str, student: str, choose_days: _ChooseDays = _APPLIED) -> Assessment:
        """Spend the student's slip days on all labs, and return the outcome for `lab`."""
        so_far = [*self._labs_before(lab), lab]
        counted = self._spend([*so_far, *self._graded_labs_after(lab)], student, choose_days)
        left = self._settings.late_policy.slip_days - sum(counted[one].lateness.slip_days for one in so_far)
        return Assessment(counted[lab], left, self._usable(lab, counted))

    def later_labs_with_its_days(self, lab: str, student: str) -> list[str]:
        """Return the labs due after `lab` that use slip days, if it would earn more without them."""
        so_far, later = [*self._labs_before(lab), lab], self._graded_labs_after(lab)
        counted = self._spend([*so_far, *later], student, _APPLIED)
        would_earn_more = self._spend(so_far, student, _APPLIED)[lab].points > counted[lab].points
        return [other for other in later if would_earn_more and counted[other].lateness.slip_days]

    def _spend(self, labs: Sequence[str], student: str, choose_days: _ChooseDays) -> dict[str, Counted]:
        """Let the candidates claim slip days in turn, and return the one that counts for each lab."""
        late = self._settings.late_policy
        counted: dict[str, Counted] = {}
        for lab_id, index in self._claims(labs, student):
            candidate = self._find(lab_id, student)[index]
            days = choose_days(candidate.possible_days)
            lateness = late.assess_days(days, candidate.score, self._usable(lab_id, counted))
            # Nobody chooses to submit from a home directory, so slip days that gain nothing stay unspent.
            if candidate.saved and lateness.penalty == late.penalty(days, candidate.score):
                lateness = lateness._replace(slip_days=0)
            new = Counted(index, lateness, round(candidate.score - lateness.penalty, 6))
            old = counted.setdefault(lab_id, new)
            # Within an extension, work that earns no points itself, such as a design document, still counts.
            if new.points > old.points or (new.points == old.points and candidate.is_on_time):
                counted[lab_id] = new
        return counted

    def _usable(self, lab: str, counted: Mapping[str, Counted]) -> int:
        spent = sum(one.lateness.slip_days for other, one in counted.items() if other != lab)
        return min(self._settings.late_policy.slip_days - spent, self._settings.max_slip_days(lab))

    def is_guess(self, lab: str, student: str) -> bool:
        """Whether the grade depends on a missing or doubtful time or extension, in this lab or another."""
        return len({self.assess(lab, student, days).counted.points for days in (_APPLIED, min, max)}) > 1

    def unknown_slip_days(self, lab: str, student: str) -> Iterator[str]:
        """Yield warnings about the labs that may have spent another number of slip days before this one."""
        earlier = self._labs_before(lab)
        if absent := ", ".join(other for other in earlier if other not in self.submissions):
            yield (
                f"there are no grades of lab {absent} here, so its slip days were not counted; "
                "grade it into this folder, or set its max_slip_days to 0"
            )

        graded = [other for other in earlier if other in self.submissions]
        claims = self._claims([*graded, lab, *self._graded_labs_after(lab)], student)
        own_last = max(position for position, (other, _) in enumerate(claims) if other == lab)
        rivals = [(other, self._find(other, student)[index]) for other, index in claims[:own_last]]
        uncertain = [(other, rival) for other, rival in rivals if other != lab and rival.is_uncertain]
        if unknown := ", ".join(dict.fromkeys(other for other, _ in uncertain)):
            yield f"the slip days that lab {unknown} used are unknown; settle its flags"
        yield from dict.fromkeys(text for _, rival in uncertain for text in rival.missed_extensions)

    def _claims(self, labs: Sequence[str], student: str) -> list[tuple[str, int]]:
        """Return the (lab, index) of each candidate, in the order in which they claim slip days."""
        claims = []
        for lab in labs:
            candidates = self._find(lab, student)
            has_on_time_points = any(one.saved and one.is_on_time and one.score for one in candidates)
            may_have_on_time_points = len(candidates) > 1 and not candidates[0].saved
            due = self._settings.due(lab)
            time = due.timestamp() if due else 0.0
            for index, candidate in enumerate(candidates):
                time = max(time, candidate.saved.timestamp()) if candidate.saved else time
                is_improvement = index > 0 and (has_on_time_points or may_have_on_time_points)
                claims.append(((is_improvement, time), lab, index))
        return [(lab, index) for _, lab, index in sorted(claims)]

    def _labs_by_due_date(self) -> list[str]:
        dated = [(due, lab) for lab, _ in self._settings.labs if (due := self._settings.due(lab))]
        return [lab for _, lab in sorted(dated)]

    def _labs_before(self, lab: str) -> list[str]:
        """Return the labs that allow slip days and are due before `lab`, ordered by due date."""
        labs = self._labs_by_due_date()
        earlier = labs[: labs.index(lab)] if lab in labs else []
        return list(filter(self._settings.max_slip_days, earlier))

    def _graded_labs_after(self, lab: str) -> list[str]:
        labs = self._labs_by_due_date()
        later = labs[labs.index(lab) + 1 :] if lab in labs else []
        return [other for other in later if other in self.submissions and self._settings.max_slip_days(other)]

    def _find(self, lab: str, student: str) -> list[TimedSubmission]:
        if lab not in self.submissions:
            return [UNGRADED]
        return self.submissions[lab].get(student, [TimedSubmission()])
