"""Flag late penalties that are based on missing or contradictory times."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, tzinfo
from typing import NamedTuple

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.configuration.settings import ASSUMED_UTC
from grading.classroom.reading.timestamps import is_whole_day, parse_time
from grading.classroom.records.record import Record, has_grade, lab_of

PLAUSIBLE = timedelta(days=180)
"""The largest plausible gap between submission time and due date. A larger gap suggests a mistyped year."""
UTC_OFFSETS = (timedelta(hours=-12), timedelta(hours=14))
"""The offsets of the westernmost and the easternmost time zone."""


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


def time_flags(
    record: Record, settings: Settings, due: datetime | None, extension: datetime | None
) -> Iterator[str]:
    """Yield flags for a late penalty that may be wrong.

    `due` is the deadline that was applied: the latest of the class's due date, the student's `extension` in
    ``course.toml``, and their date in the LMS. It is None if the lab has no due date.
    """
    late = settings.late_policy
    submitted = submitted_at(record, settings.timezone)
    if not late.percent_per_day or not has_grade(record) or record.get("has_unreadable_time"):
        return
    if submitted is None:
        yield from _unknown_time(record, due)
        return
    if record.get("days_late") and (notes := record.get("origin", {}).get("late_notes")):
        yield notes

    class_due = settings.due(lab_of(record))
    if extension and late.days(extension, submitted) > 0:
        yield from _ignored_extension(extension, due, class_due)
    if due is None or class_due is None:
        if _canvas_says_late(record):
            yield "Canvas marked it late, but the lab has no due date, so no penalty was applied"
        return

    timing = _Timing(
        class_due=class_due,
        configured_due=max(class_due, extension or class_due),
        applied_due=due,
        earliest=submitted,
        latest=_latest_possible_time(record),
    )
    yield from _uncertain_dates(record, settings, timing)
    yield from _contradicted_by_canvas(record, late, timing)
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


def may_be_late(record: Record) -> bool:
    """Return True if graded work has no timestamp and no other evidence that it was on time."""
    return bool(record["questions"]) and not record["timestamp"] and not _canvas_says_on_time(record)


def _canvas_says_late(record: Record) -> bool:
    return bool(record.get("origin", {}).get("marked_late"))


def _canvas_says_on_time(record: Record) -> bool:
    return record.get("origin", {}).get("service") == "canvas" and not _canvas_says_late(record)


def _unknown_time(record: Record, due: datetime | None) -> Iterator[str]:
    if _canvas_says_late(record):
        yield "Canvas marked it late but gives no time, so no penalty was applied; use collect --times"
    elif due and may_be_late(record):
        yield "the submission time is unknown, so no late penalty was applied"


def _ignored_extension(
    extension: datetime, due: datetime | None, class_due: datetime | None
) -> Iterator[str]:
    if not class_due or extension < class_due:
        reason = "is before the lab's due date" if due else "is for a lab without a due date"
        yield f"the extension to {extension:%Y-%m-%d %H:%M} {reason}, so it was ignored"


def _contradicted_by_canvas(record: Record, late: LatePolicy, timing: _Timing) -> Iterator[str]:
    if _canvas_says_late(record) and timing.latest < timing.class_due:
        yield "Canvas marked it late, but its time is before the due date; is the times file current?"
    if _canvas_says_on_time(record) and late.days(timing.applied_due, timing.earliest):
        yield "its time is after the due date, but Canvas did not mark it late"


def _wrong_year_or_zone(
    record: Record, late: LatePolicy, due: datetime, submitted: datetime
) -> Iterator[str]:
    """Flag a probably mistyped year, and a penalty that depends on a time zone that was never set."""
    if abs(submitted - due) > PLAUSIBLE:
        yield f"its time ({submitted:%Y-%m-%d}) is far from the due date ({due:%Y-%m-%d}); check both years"

    # A time zone would move the times that have none. If it moves both, the delay stays the same.
    due_moves = due.tzinfo is ASSUMED_UTC
    if due_moves == record.get("has_assumed_zone", False):
        return
    shifts = [offset if due_moves else -offset for offset in UTC_OFFSETS]
    if len({late.days(due, submitted + shift) for shift in shifts}) > 1:
        subject = "the due date" if due_moves else "the submission time"
        yield f"{subject} has no time zone and UTC was assumed; set timezone in course.toml"


def _uncertain_dates(record: Record, settings: Settings, timing: _Timing) -> Iterator[str]:
    """Flag a penalty that depends on an unknown time of day, or on a date that only the LMS gives."""
    late = settings.late_policy
    due = timing.applied_due
    days_late = late.days(due, timing.latest)
    lms_due_text = record.get("origin", {}).get("due")

    if days_late != late.days(due, timing.earliest):
        yield "only the day of the submission is known, and the penalty depends on the time; 00:00 was used"
    if days_late != late.days(timing.configured_due, timing.latest):
        yield (
            f"this student's due date in the LMS, {due:%Y-%m-%d %H:%M}, was used instead of "
            f"{timing.configured_due:%Y-%m-%d %H:%M}; to confirm it, add an extension to course.toml"
        )
    if days_late and lms_due_text and not due_in_lms(record, settings.timezone):
        yield f"this student's due date in the LMS, {lms_due_text!r}, is not a time and was ignored"


def _latest_possible_time(record: Record) -> datetime:
    """Return the submission time, or 23:59 if only the day is known. That is how deadlines end a day."""
    when = datetime.fromisoformat(str(record["timestamp"]))
    return when.replace(second=0, microsecond=0) if is_whole_day(when) else when
