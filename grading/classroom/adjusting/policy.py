"""Apply the course policy without rerunning checks.

``ClassRun`` passes every record to `Policy.apply`. Suppose that Ada has 80 points, is 3 days late at 10% a
day, and has 2 slip days left. The result is::

    {"days_late": 3, "slip_days": 2, "slip_days_left": 0, "penalty": 8.0, ...}

Slip days are shared by all labs, so a `Policy` remembers each submission that it has seen.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain

from grading.classroom.adjusting.adjustments import add_adjustment, adjustment_basis, adjustment_flags
from grading.classroom.adjusting.policy_entries import Entries
from grading.classroom.adjusting.policy_flags import Doubt, time_doubts
from grading.classroom.adjusting.slip_days import Assessment, SlipDayLedger
from grading.classroom.adjusting.version_choice import (
    Alternative,
    candidates_of,
    home_flags,
    upload_flags,
    version_note,
)
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.people.identity import Directory
from grading.classroom.records.record import (
    Record,
    add_policy_flags,
    checks_were_run,
    has_grade,
    has_manual_points,
    is_from_home,
    lab_of,
    versions_of,
    with_versions,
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

    def register(self, record: Record) -> None:
        """Store a submission's times and scores for the slip day calculation. `apply` stores them too."""
        self._ledger.register(candidates_of(self._adjusted_versions(record), self._settings))

    def apply(self, record: Record, previous: Record | None = None) -> Record:
        """Return the record of the version that counts, with its due date, penalty and manual points.

        `previous` is the submission's last stored record.
        """
        versions = self._adjusted_versions(record)
        candidates = candidates_of(versions, self._settings)
        self._ledger.register(candidates)

        lab = lab_of(record)
        student = record["student"]
        assessment = self._ledger.assess(lab, student)
        counted = candidates[assessment.counted.candidate]
        lateness = assessment.counted.lateness
        due = self._ledger.timed(counted).due
        result = with_versions(counted, versions)
        if "graded_at" in record:
            result["graded_at"] = record["graded_at"]

        if due:
            result["due"] = due.isoformat()
            result["has_extension"] = due != self._settings.due(lab)
        if checks_were_run(result) or lateness.days:
            result["penalty"] = lateness.penalty
        if lateness.days:
            result["days_late"] = lateness.days
        if due and self._settings.late_policy.slip_days:
            result["slip_days"] = lateness.slip_days
            result["slip_days_left"] = assessment.slip_days_left
        if has_manual_points(result) and not result.get("failed"):
            result["adjustment_basis"] = adjustment_basis(
                self._entries.adjustment(lab, student), result, previous
            )

        self._note_doubts(result, candidates, counted)
        if len(versions) > 1:
            self._explain_choice(result, versions, counted, assessment)
        add_policy_flags(result, [*self._entries.flags(result), *adjustment_flags(result)])
        return result

    def _note_doubts(self, result: Record, candidates: Sequence[Record], counted: Record) -> None:
        """Flag the reasons why the penalty in `result` may be wrong, and note if they make it a guess."""
        lab, student = lab_of(result), result["student"]
        extension = self._entries.extension(lab, student)
        is_guess = has_grade(result) and self._ledger.is_guess(lab, student)
        uses_slip_days = bool(result.get("slip_days"))
        flags: list[str] = []
        guesses: list[str] = []
        is_late = False
        for version in candidates if is_guess else [counted]:
            timed = self._ledger.timed(version)
            doubts = list(time_doubts(version, self._settings, timed.due, extension))
            missed = timed.missed_extensions if is_guess or uses_slip_days else ()
            flags += [*(doubt.text for doubt in doubts if not doubt.is_flagged), *missed]
            guesses += [*_guesses(doubts, timed.possible_days[0]), *missed]
            is_late |= bool(timed.possible_days[0])

        depends_on_other_labs = uses_slip_days or (is_guess and is_late)
        slip_day_flags = list(self._ledger.unknown_slip_days(lab, student)) if depends_on_other_labs else []
        if is_guess and "adjustment" not in result:
            result["penalty_guesses"] = list(dict.fromkeys([*guesses, *slip_day_flags]))
        add_policy_flags(result, list(dict.fromkeys([*flags, *slip_day_flags])))

    def _explain_choice(
        self, result: Record, versions: Sequence[Record], counted: Record, assessment: Assessment
    ) -> None:
        """Compare the version that counts with the others, in a note or in flags of `result`."""
        chosen = Alternative(counted, self._ledger.timed(counted), assessment.counted.points)
        others = []
        for version in versions:
            if version is not counted:
                timed = self._ledger.timed(version)
                lateness = self._settings.late_policy.assess_days(
                    timed.possible_days[0], timed.score, assessment.usable_slip_days
                )
                others.append(Alternative(version, timed, round(timed.score - lateness.penalty, 6)))

        if is_from_home(versions[-1]):
            if checks_were_run(counted):
                later_labs = self._ledger.later_labs_with_its_days(lab_of(result), result["student"])
                result["version_note"] = version_note(chosen, others, later_labs)
            add_policy_flags(result, list(home_flags(chosen, others, self._settings)))
        else:
            add_policy_flags(result, list(upload_flags(chosen, others)))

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

    def _adjusted_versions(self, record: Record) -> list[Record]:
        """Return each version with the current manual points, and no other effects of the policy."""
        adjustment = self._entries.adjustment(lab_of(record), record["student"])
        return [add_adjustment(version, adjustment) for version in versions_of(record)]

    def _ineffective_setting_warnings(self) -> Iterator[str]:
        late = self._settings.late_policy
        has_late_table = late != LatePolicy()
        if has_late_table and not late.percent_per_day:
            yield "Warning: [late] has no percent_per_day, so late submissions lose nothing."
        if not late.slip_days and any(self._settings.max_slip_days(lab) for lab, _ in self._settings.labs):
            yield "Warning: [late] has no slip_days, so max_slip_days has no effect."

        for lab, submissions in sorted(self._ledger.submissions.items()):
            versions = chain.from_iterable(submissions.values())
            could_lose_points = any(version.submitted and version.score for version in versions)
            if late.percent_per_day and could_lose_points and not self._settings.due(lab):
                yield f"Warning: [labs.{lab}] has no due date, so late submissions lose nothing."
            yield from self._entries.unused(lab, submissions)


def _guesses(doubts: Iterable[Doubt], applied_days: int) -> Iterator[str]:
    """Describe the doubts that allow another number of late days, each with its advice."""
    for doubt in doubts:
        if any(days != applied_days for days in doubt.possible_days):
            yield "; ".join(filter(None, [doubt.text, doubt.advice]))
