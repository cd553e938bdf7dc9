"""Flag late penalties and adjustments that are based on missing or contradictory inputs."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, tzinfo

from grading.classroom.record import Record, earned_score, final_score, has_grade, has_manual_points, lab_of
from grading.classroom.settings import ASSUMED_UTC, Settings
from grading.classroom.timestamps import is_whole_day, parse_time

PLAUSIBLE = timedelta(days=180)
"""The largest plausible gap between submission time and due date. A larger gap suggests a mistyped year."""
UTC_OFFSETS = (timedelta(hours=-12), timedelta(hours=14))


def submitted_at(record: Record, zone: tzinfo | None = None) -> datetime | None:
    """Return the submission time, or None if it is unknown.

    If only the day is known, return its start in `zone`, so that no penalty rests on a guess.
    """
    when = datetime.fromisoformat(record["timestamp"]) if record["timestamp"] else None
    if when and is_whole_day(when):
        return when.astimezone(zone or UTC) - timedelta(days=1, microseconds=-1)
    return when


def due_in_lms(record: Record, zone: tzinfo | None) -> datetime | None:
    """Return the due date that the learning management system (LMS) lists for this student, or None."""
    due = parse_time(record.get("origin", {}).get("due", ""), zone)[0]
    return due and due.astimezone(zone or UTC)


def may_be_late(record: Record) -> bool:
    """Return True if graded work has no timestamp and no other evidence that it was on time."""
    origin = record.get("origin", {})
    is_on_time = origin.get("service") == "canvas" and not origin.get("marked_late")
    return bool(record["questions"]) and not record["timestamp"] and not is_on_time


def time_flags(
    record: Record, settings: Settings, due: datetime | None, extension: datetime | None
) -> Iterator[str]:
    """Yield flags for a late penalty that may be wrong. `due` is the student's own deadline."""
    origin, late = record.get("origin", {}), settings.late_policy
    submitted = submitted_at(record, settings.timezone)
    is_canvas, is_marked = origin.get("service") == "canvas", origin.get("marked_late", False)
    if not late.percent_per_day or not has_grade(record) or record.get("has_unreadable_time"):
        return
    if submitted is None:
        if is_marked:
            yield "Canvas marked it late but gives no time, so no penalty was applied; use collect --times"
        elif due and may_be_late(record):
            yield "the submission time is unknown, so no late penalty was applied"
        return
    class_due = settings.due(lab_of(record))
    if extension and (not class_due or extension < class_due) and late.days(extension, submitted):
        reason = "is before the lab's due date" if due else "is for a lab without a due date"
        yield f"the extension to {extension:%Y-%m-%d %H:%M} {reason}, so it was ignored"
    if due is None or class_due is None:
        if is_marked:
            yield "Canvas marked it late, but the lab has no due date, so no penalty was applied"
        return
    yield from _uncertain_dates(record, settings, due, max(class_due, extension or class_due))
    if is_marked and _latest(record) < class_due:
        yield "Canvas marked it late, but its time is before the due date; is the times file current?"
    if is_canvas and not is_marked and late.days(due, submitted):
        yield "its time is after the due date, but Canvas did not mark it late"
    if abs(submitted - due) > PLAUSIBLE:
        yield f"its time ({submitted:%Y-%m-%d}) is far from the due date ({due:%Y-%m-%d}); check both years"
    if due.tzinfo is ASSUMED_UTC and len({late.days(due - offset, submitted) for offset in UTC_OFFSETS}) > 1:
        yield "the due date has no time zone and UTC was assumed; set timezone in course.toml"


def _uncertain_dates(
    record: Record, settings: Settings, due: datetime, configured: datetime
) -> Iterator[str]:
    """Flag a penalty that depends on a time of day that is unknown, or on a date that only the LMS gives.

    `configured` is the student's deadline according to ``course.toml``.
    """
    late, latest = settings.late_policy, _latest(record)
    days, written = late.days(due, latest), record.get("origin", {}).get("due")
    if days != late.days(due, submitted_at(record, settings.timezone) or latest):
        yield "only the day of the submission is known, and the penalty depends on the time; 00:00 was used"
    if days != late.days(configured, latest):
        yield (
            f"this student's due date in the LMS, {due:%Y-%m-%d %H:%M}, was used instead of "
            f"{configured:%Y-%m-%d %H:%M}; to confirm it, add an extension to course.toml"
        )
    if days and written and not due_in_lms(record, settings.timezone):
        yield f"this student's due date in the LMS, {written!r}, is not a time and was ignored"


def _latest(record: Record) -> datetime:
    """Return the submission time, or 23:59 if only the day is known. That is how deadlines end a day."""
    when = datetime.fromisoformat(str(record["timestamp"]))
    return when.replace(second=0, microsecond=0) if is_whole_day(when) else when


def adjustment_flags(record: Record) -> Iterator[str]:
    """Yield flags for manual points that may not have the intended effect."""
    if not has_manual_points(record):
        return
    if final_score(record) > record["max_score"]:
        yield f"points given by hand raise the score above the maximum of {record['max_score']:g}"
    if round(earned_score(record) - record.get("penalty", 0) + record.get("adjustment", 0), 6) < 0:
        yield "the adjustment is larger than the score, which was set to 0"
    if not record["questions"] and record.get("adjustment") and record.get("days_late"):
        yield "it is late, but no penalty is taken from an adjustment"
    if basis := record.get("adjustment_basis"):
        when, maximum = "when points were given by hand", record["max_score"]
        advice = "to confirm the entry in course.toml, edit its points or its comment"
        if basis.get("max_score", maximum) != maximum:
            yield f"the lab had {basis['max_score']:g} points {when}, and now has {maximum:g}; {advice}"
        elif basis.get("weights") != record.get("weights"):
            yield f"the lab had other optional notebooks or [points] {when}; {advice}"
        elif basis["score"] != record["score"]:
            yield f"the checks gave {basis['score']:g} {when}, and now give {record['score']:g}; {advice}"
