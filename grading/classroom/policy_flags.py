"""Flag late penalties and adjustments that are based on missing or contradictory inputs.

A flag asks the instructor to review a record, which is one student's result for one lab. The record's
"origin" is its metadata from the learning management system (LMS), such as Canvas. An adjustment is an entry
in ``course.toml`` that changes a student's points manually.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, tzinfo

from grading.classroom.lateness import LatePolicy
from grading.classroom.record import (
    AdjustmentBasis,
    Record,
    earned_score,
    final_score,
    has_grade,
    has_manual_points,
    lab_of,
)
from grading.classroom.settings import ASSUMED_UTC, Settings
from grading.classroom.timestamps import is_whole_day, parse_time

PLAUSIBLE = timedelta(days=180)
"""The largest plausible gap between submission time and due date. A larger gap suggests a mistyped year."""
UTC_OFFSETS = (timedelta(hours=-12), timedelta(hours=14))
"""The offsets of the westernmost and the easternmost time zone."""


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
    """Return the due date that the learning management system (LMS) lists for this student, or None."""
    due, _warning = parse_time(record.get("origin", {}).get("due", ""), zone)
    return due.astimezone(zone or UTC) if due else None


def may_be_late(record: Record) -> bool:
    """Return True if graded work has no timestamp and no other evidence that it was on time."""
    return bool(record["questions"]) and not record["timestamp"] and not _canvas_says_on_time(record)


def _canvas_says_late(record: Record) -> bool:
    return bool(record.get("origin", {}).get("marked_late"))


def _canvas_says_on_time(record: Record) -> bool:
    return record.get("origin", {}).get("service") == "canvas" and not _canvas_says_late(record)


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

    class_due = settings.due(lab_of(record))
    if extension and late.days(extension, submitted) > 0:
        yield from _ignored_extension(extension, due, class_due)
    if due is None or class_due is None:
        if _canvas_says_late(record):
            yield "Canvas marked it late, but the lab has no due date, so no penalty was applied"
        return

    configured_due = max(class_due, extension or class_due)
    yield from _uncertain_dates(record, settings, due, configured_due)
    yield from _contradicted_by_canvas(record, class_due, days_late=late.days(due, submitted))
    yield from _wrong_year_or_zone(late, due, submitted)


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


def _contradicted_by_canvas(record: Record, class_due: datetime, days_late: int) -> Iterator[str]:
    if _canvas_says_late(record) and _latest_possible_time(record) < class_due:
        yield "Canvas marked it late, but its time is before the due date; is the times file current?"
    if _canvas_says_on_time(record) and days_late:
        yield "its time is after the due date, but Canvas did not mark it late"


def _wrong_year_or_zone(late: LatePolicy, due: datetime, submitted: datetime) -> Iterator[str]:
    """Flag a probably mistyped year, and a penalty that depends on a time zone that was never set."""
    if abs(submitted - due) > PLAUSIBLE:
        yield f"its time ({submitted:%Y-%m-%d}) is far from the due date ({due:%Y-%m-%d}); check both years"
    if due.tzinfo is ASSUMED_UTC:
        possible_days_late = {late.days(due - offset, submitted) for offset in UTC_OFFSETS}
        if len(possible_days_late) > 1:
            yield "the due date has no time zone and UTC was assumed; set timezone in course.toml"


def _uncertain_dates(
    record: Record, settings: Settings, due: datetime, configured_due: datetime
) -> Iterator[str]:
    """Flag a penalty that depends on a time of day that is unknown, or on a date that only the LMS gives.

    `configured_due` is the student's deadline according to ``course.toml``.
    """
    late = settings.late_policy
    latest = _latest_possible_time(record)
    days_late = late.days(due, latest)
    lms_due_text = record.get("origin", {}).get("due")
    earliest = submitted_at(record, settings.timezone) or latest

    if days_late != late.days(due, earliest):
        yield "only the day of the submission is known, and the penalty depends on the time; 00:00 was used"
    if days_late != late.days(configured_due, latest):
        yield (
            f"this student's due date in the LMS, {due:%Y-%m-%d %H:%M}, was used instead of "
            f"{configured_due:%Y-%m-%d %H:%M}; to confirm it, add an extension to course.toml"
        )
    if days_late and lms_due_text and not due_in_lms(record, settings.timezone):
        yield f"this student's due date in the LMS, {lms_due_text!r}, is not a time and was ignored"


def _latest_possible_time(record: Record) -> datetime:
    """Return the submission time, or 23:59 if only the day is known. That is how deadlines end a day."""
    when = datetime.fromisoformat(str(record["timestamp"]))
    return when.replace(second=0, microsecond=0) if is_whole_day(when) else when


def adjustment_flags(record: Record) -> Iterator[str]:
    """Yield flags for manual points that may not have the intended effect."""
    if not has_manual_points(record):
        return
    if final_score(record) > record["max_score"]:
        yield f"points given by hand raise the score above the maximum of {record['max_score']:g}"
    unclamped_score = earned_score(record) - record.get("penalty", 0) + record.get("adjustment", 0)
    if round(unclamped_score, 6) < 0:
        yield "the adjustment is larger than the score, which was set to 0"
    checks_were_run = bool(record["questions"])
    if not checks_were_run and record.get("adjustment") and record.get("days_late"):
        yield "it is late, but no penalty is taken from an adjustment"
    if basis := record.get("adjustment_basis"):
        yield from _changed_since_adjustment(record, basis)


def _changed_since_adjustment(record: Record, basis: AdjustmentBasis) -> Iterator[str]:
    """Flag a difference from `basis`, the state of the grade when the manual points were first applied."""
    when = "when points were given by hand"
    maximum = record["max_score"]
    advice = "to confirm the entry in course.toml, edit its points or its comment"
    if basis.get("max_score", maximum) != maximum:
        yield f"the lab had {basis['max_score']:g} points {when}, and now has {maximum:g}; {advice}"
    elif basis.get("weights") != record.get("weights"):
        yield f"the lab had other optional notebooks or [points] {when}; {advice}"
    elif basis["score"] != record["score"]:
        yield f"the checks gave {basis['score']:g} {when}, and now give {record['score']:g}; {advice}"
