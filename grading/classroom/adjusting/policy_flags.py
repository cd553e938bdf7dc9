"""Count a submission's late days, and find the missing or contradictory times that make the count a guess."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, tzinfo
from typing import NamedTuple

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.configuration.settings import ASSUMED_UTC
from grading.classroom.people.identity import FILE_TIME, UNCERTAIN_TIME
from grading.classroom.reading.timestamps import NO_PENALTY, is_whole_day, parse_time
from grading.classroom.records.record import Record, checks_were_run, earned_score, has_grade, lab_of

PLAUSIBLE = timedelta(days=180)
"""The largest plausible gap between submission time and due date. A larger gap suggests a mistyped year."""
UTC_OFFSETS = (timedelta(hours=-12), timedelta(hours=14))
"""The offsets of the westernmost and the easternmost time zone."""
ANY_DELAY = (0, 100_000)
"""The fewest and the most late days of a submission whose time is unknown."""
USE_TIMES = "collect again with its time in --times"


class Doubt(NamedTuple):
    """A reason to review a submission's lateness."""

    text: str
    possible_days: tuple[int, ...] = ()
    """Other numbers of late days that may be the true one. If there are none, nothing was guessed."""
    advice: str = ""
    """How to settle the guess, unless `text` says so."""
    is_flagged: bool = False
    """True if the record has a flag about it already, whatever the late policy is."""


class _Timing(NamedTuple):
    """The three deadlines of one submission, and the interval in which it was made."""

    class_due: datetime
    configured_due: datetime
    """The later of `class_due` and the student's extension in ``course.toml``."""
    applied_due: datetime
    """The later of `configured_due` and the student's date in the LMS. The penalty is based on this."""
    earliest: datetime
    latest: datetime
    """The same as `earliest`, unless only the day is known. Then the two are 00:00 and 23:59."""


def days_late(record: Record, settings: Settings, due: datetime | None) -> int:
    """Return the number of late days on which the penalty is based."""
    submitted = submitted_at(record, settings.timezone)
    if due is None or submitted is None or _is_only_upper_bound(record, due):
        return 0
    return settings.late_policy.days(due, submitted)


def time_doubts(
    record: Record, settings: Settings, due: datetime | None, extension: datetime | None
) -> Iterator[Doubt]:
    """Yield the reasons why a late penalty, or the lack of one, may be wrong.

    `due` is the deadline that was applied: the latest of the class's due date, the student's `extension` in
    ``course.toml``, and their date in the LMS. It is None if the lab has no due date.
    """
    late = settings.late_policy
    submitted = submitted_at(record, settings.timezone)
    if not late.percent_per_day or not has_grade(record):
        return
    if submitted is None:
        yield from _unknown_time(record, due)
        return

    class_due = settings.due(lab_of(record))
    if extension and late.days(extension, submitted) > 0:
        yield from _ignored_extension(extension, due, class_due)
    if due is None or class_due is None:
        if _canvas_says_late(record):
            yield Doubt("Canvas marked it late, but the lab has no due date, so no penalty was applied")
        return

    timing = _Timing(
        class_due=class_due,
        configured_due=max(class_due, extension or class_due),
        applied_due=due,
        earliest=submitted,
        latest=_latest_possible_time(record),
    )
    yield from _doubts_of_collect(record, late, timing)
    yield from _uncertain_dates(record, settings, timing)
    yield from _contradicted_by_canvas(record, settings, timing)
    yield from _wrong_year_or_zone(record, late, due, submitted)


def submitted_at(record: Record, zone: tzinfo | None = None) -> datetime | None:
    """Return the submission time, or None if it is unknown.

    If only the day is known, return its start in `zone`, so that no penalty rests on a guess.
    """
    when = datetime.fromisoformat(record["timestamp"]) if record["timestamp"] else None
    if when and is_whole_day(when):
        # A date without a time is stored as the last microsecond of that day.
        return when.astimezone(zone or UTC) - timedelta(days=1, microseconds=-1)
    return when


def due_in_lms(record: Record, zone: tzinfo | None) -> datetime | None:
    """Return the due date that the LMS lists for this student, or None."""
    due, _warning = parse_time(record.get("origin", {}).get("due", ""), zone)
    return due.astimezone(zone or UTC) if due else None


def _is_only_upper_bound(record: Record, due: datetime) -> bool:
    """Return True for a file's time, unless the work differs from a collection made at or after `due`.

    Running or updating a notebook also saves it, so its time alone can prove only that it was on time.
    """
    origin = record.get("origin", {})
    changed_after = origin.get("changed_after", "")
    has_changed_late = bool(changed_after) and datetime.fromisoformat(changed_after) >= due
    return origin.get("time_source") == FILE_TIME and not has_changed_late


def _canvas_says_late(record: Record) -> bool:
    return bool(record.get("origin", {}).get("marked_late"))


def _canvas_says_on_time(record: Record) -> bool:
    return record.get("origin", {}).get("service") == "canvas" and not _canvas_says_late(record)


def _unknown_time(record: Record, due: datetime | None) -> Iterator[Doubt]:
    may_be_late = due and checks_were_run(record) and not _canvas_says_on_time(record)
    days = ANY_DELAY if may_be_late else ()
    if record.get("has_unreadable_time"):
        cause = next((flag for flag in record["flags"] if NO_PENALTY in flag), "its time cannot be read")
        yield Doubt(cause, days, USE_TIMES, is_flagged=True)
    elif _canvas_says_late(record):
        text = "Canvas marked it late but gives no time, so no penalty was applied; use collect --times"
        yield Doubt(text, days)
    elif may_be_late:
        yield Doubt(f"the submission time is unknown, {NO_PENALTY}", days, USE_TIMES)


def _ignored_extension(
    extension: datetime, due: datetime | None, class_due: datetime | None
) -> Iterator[Doubt]:
    if not class_due or extension < class_due:
        reason = "is before the lab's due date" if due else "is for a lab without a due date"
        text = f"the extension to {extension:%Y-%m-%d %H:%M} {reason}, so it was ignored"
        has_wrong_year = class_due is not None and class_due - extension > PLAUSIBLE
        yield Doubt(text, (0,) if has_wrong_year else (), "check its year")


def _doubts_of_collect(record: Record, late: LatePolicy, timing: _Timing) -> Iterator[Doubt]:
    """Yield the doubts that follow from how ``collect`` found the time."""
    origin = record.get("origin", {})
    if origin.get("time_source") == UNCERTAIN_TIME:
        notes = "; ".join(filter(None, [origin.get("time_notes"), origin.get("history_notes")]))
        yield Doubt(notes, ANY_DELAY, "correct the input, and collect again", is_flagged=True)

    days = late.days(timing.applied_due, timing.earliest)
    if not days:
        return
    if not _is_only_upper_bound(record, timing.applied_due):
        if late_notes := origin.get("late_notes"):
            yield Doubt(late_notes, (0,))
    elif earned_score(record):
        text = (
            "it was last saved after the due date, but no collection shows that the work changed since then, "
            f"{NO_PENALTY}"
        )
        yield Doubt(text, (days,), USE_TIMES)


def _contradicted_by_canvas(record: Record, settings: Settings, timing: _Timing) -> Iterator[Doubt]:
    if _canvas_says_late(record) and timing.latest < timing.class_due:
        canvas_due = due_in_lms(record, settings.timezone)
        is_explained = canvas_due is not None and canvas_due < timing.latest
        text = "Canvas marked it late, but its time is before the due date; is the times file current?"
        yield Doubt(text, () if is_explained else ANY_DELAY, USE_TIMES)
    if _canvas_says_on_time(record) and settings.late_policy.days(timing.applied_due, timing.earliest):
        yield Doubt("its time is after the due date, but Canvas did not mark it late")


def _wrong_year_or_zone(
    record: Record, late: LatePolicy, due: datetime, submitted: datetime
) -> Iterator[Doubt]:
    """Flag a probably mistyped year, and a penalty that depends on a time zone that was never set."""
    if abs(submitted - due) > PLAUSIBLE:
        text = f"its time ({submitted:%Y-%m-%d}) is far from the due date ({due:%Y-%m-%d}); check both years"
        yield Doubt(text, (0,))

    # A time zone would move the times that have none. If it moves both, the delay stays the same.
    due_moves = due.tzinfo is ASSUMED_UTC
    if due_moves == record.get("has_assumed_zone", False):
        return
    days = tuple(late.days(due, submitted + (offset if due_moves else -offset)) for offset in UTC_OFFSETS)
    if len(set(days)) > 1:
        subject = "the due date" if due_moves else "the submission time"
        yield Doubt(f"{subject} has no time zone and UTC was assumed; set timezone in course.toml", days)


def _uncertain_dates(record: Record, settings: Settings, timing: _Timing) -> Iterator[Doubt]:
    """Flag a penalty that depends on an unknown time of day, or on a date that only the LMS gives."""
    late = settings.late_policy
    due = timing.applied_due
    most_days = late.days(due, timing.latest)
    lms_due_text = record.get("origin", {}).get("due")

    if most_days != late.days(due, timing.earliest):
        text = "only the day of the submission is known, and the penalty depends on the time; 00:00 was used"
        yield Doubt(text, (most_days,), USE_TIMES)
    if most_days != late.days(timing.configured_due, timing.latest):
        yield Doubt(
            f"this student's due date in the LMS, {due:%Y-%m-%d %H:%M}, was used instead of "
            f"{timing.configured_due:%Y-%m-%d %H:%M}; to confirm it, add an extension to course.toml"
        )
    if most_days and lms_due_text and not due_in_lms(record, settings.timezone):
        has_extension = timing.configured_due != timing.class_due
        text = f"this student's due date in the LMS, {lms_due_text!r}, is not a time and was ignored"
        yield Doubt(text, () if has_extension else (0,), "add the extension to course.toml")


def _latest_possible_time(record: Record) -> datetime:
    """Return the submission time, or 23:59 if only the day is known. That is how deadlines end a day."""
    when = datetime.fromisoformat(str(record["timestamp"]))
    return when.replace(second=0, microsecond=0) if is_whole_day(when) else when
