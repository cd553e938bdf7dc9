"""Select the versions of a submission that may count, and explain the choice that ``slip_days`` makes."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from grading.classroom.adjusting.slip_days import TimedSubmission
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.records.record import (
    Record,
    awaits_python,
    checks_were_run,
    has_grade,
    is_from_home,
    lab_of,
    saved_at,
)
from grading.classroom.records.tables import points_text


class Alternative(NamedTuple):
    """A version, and its points after the late penalty if it counted."""

    record: Record
    timed: TimedSubmission
    points: float


def candidates_of(versions: Sequence[Record], settings: Settings) -> list[Record]:
    """Return the versions that may count: an upload, or a home's last on-time version and the later ones."""
    latest = versions[-1]
    if not is_from_home(latest):
        return [latest]
    last_on_time = settings.last_on_time(lab_of(latest), map(saved_at, versions))
    first, *later = versions[last_on_time:]
    if _lacks_total(first):  # the grade to beat is unknown
        return [first]
    graded = [one for one in (first, *later) if checks_were_run(one) and has_grade(one)]
    return graded or [latest]


def version_note(counted: Alternative, others: Sequence[Alternative], later_labs: Sequence[str]) -> str:
    """Say which version from a home directory counts, and what the others would earn.

    `later_labs` use slip days with which this lab would earn more.
    """
    parts = [f"{_name(counted)} counts"]
    for other in others:
        if has_grade(other.record):
            penalty = " after its penalty" if other.points < other.timed.score else ""
            parts.append(f"{_name(other)} would earn {points_text(other.points)}{penalty}")
        elif _lacks_total(other.record):
            parts.append(f"{_name(other)} could not be graded")
    if later_labs:
        parts.append(f"slip days went to lab {', '.join(later_labs)} instead")
    return "; ".join(parts)


def home_flags(counted: Alternative, others: Sequence[Alternative], settings: Settings) -> Iterator[str]:
    """Yield flags for the versions from a home directory that the instructor may have to look at."""
    if _lacks_total(counted.record) and "backup" in counted.record:
        yield f"{_name(counted)} is in {counted.record['backup']}"
    for other in others:
        is_later = other.record["version"]["position"] > counted.record["version"]["position"]
        if not is_later:
            continue
        if _lacks_total(other.record):
            causes = "; ".join(other.record["flags"])
            yield f"{_name(other)} may earn more, but could not be graded: {causes}"
        elif other.timed.is_maybe_on_time and other.timed.score < counted.timed.score:
            yield f"{_name(other)} earns less, and no collection shows the work at the deadline"
        elif settings.items(lab_of(counted.record)) and _document(other.record) != _document(counted.record):
            yield f"{_name(other)} has another document, which the markers do not see"


def upload_flags(counted: Alternative, others: Sequence[Alternative]) -> Iterator[str]:
    """Yield a flag if the latest upload earns less than an attempt that it replaced."""
    graded = [other for other in others if has_grade(other.record)]
    best = max(graded, key=lambda other: other.points, default=None)
    if best and has_grade(counted.record) and best.points > counted.points:
        yield (
            f"the latest attempt counts, and lowers the grade from {points_text(best.points)} to "
            f"{points_text(counted.points)}; the earlier one is in {best.record['backup']}"
        )


def _lacks_total(record: Record) -> bool:
    return bool(record.get("failed")) or awaits_python(record)


def _document(record: Record) -> tuple[object, object]:
    return record.get("prose"), record.get("figures")


def _name(version: Alternative) -> str:
    """Return a name such as "the on-time version of 2027-02-01 20:15 CET"."""
    saved, due = saved_at(version.record), version.timed.due
    if not saved or not due:
        return "the uploaded version"
    kind = "on-time" if version.timed.is_on_time else "late"
    return f"the {kind} version of {saved.astimezone(due.tzinfo):%Y-%m-%d %H:%M %Z}"
