"""Give a resubmission the time of an earlier attempt that has the same required work.

``collect`` lists the earlier attempts in the submission's ``Origin``, each with the notebooks that have
changed since. The choice among them is made whenever the submission is read, because the instructor may
make other notebooks optional after collecting.
"""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, tzinfo
from typing import NamedTuple

from grading.classroom.people.identity import UNCERTAIN_TIME, EarlierAttempt, Origin
from grading.classroom.reading.optional import ignored_notebooks
from grading.classroom.reading.submitted_notebook import Notebook, handout_name
from grading.classroom.reading.timestamps import parse_time
from grading.content.course import CourseLab


class Timing(NamedTuple):
    """The time that counts for a submission, and its metadata with the notes that explain that time."""

    time: datetime | None
    origin: Origin


def counted_timing(lab: CourseLab, notebooks: Sequence[Notebook], own: Timing, zone: tzinfo | None) -> Timing:
    """Return the timing of the first attempt with the same required work, or else the submission's `own`."""
    attempts = own.origin.earlier_attempts
    if not attempts and not own.origin.untimed:
        return own

    cells = {notebook.number: notebook.content.cells for notebook in notebooks}
    ignored = ignored_notebooks(lab, cells) | lab.optional.difference(cells)
    origin = replace(own.origin, earlier_attempts=())
    no_longer_optional = set(origin.untimed) - lab.optional
    for number in sorted(cells.keys() & no_longer_optional):
        note = f"its time ignores {handout_name(lab, number)}, which is no longer optional; collect it again"
        origin = replace(_with_time_notes(origin, note), time_source=UNCERTAIN_TIME)

    for attempt in attempts:
        has_same_required_work = ignored.issuperset(attempt.changed)
        if not has_same_required_work:
            continue
        time, warning = parse_time(attempt.time, zone) if attempt.time else (None, "")
        is_earlier = time is not None and (time < own.time if own.time else origin.marked_late)
        is_earlier_by_late_mark = origin.marked_late and attempt.marked_late is False
        if attempt.is_superseded:
            if is_earlier:
                origin = replace(origin, late_notes=_correction_note(attempt))
        elif is_earlier:
            return Timing(time, _kept(_with_time_notes(origin, attempt.time_notes, warning), attempt, own))
        elif is_earlier_by_late_mark:
            return Timing(None, _kept(origin, attempt, own))
        elif time is None:
            note = (
                f"the attempt in {attempt.folder} has the same required work, but no time; "
                "if it was on time, add an extension"
            )
            origin = replace(origin, late_notes=note)
    return Timing(own.time, origin)


def _kept(origin: Origin, attempt: EarlierAttempt, own: Timing) -> Origin:
    uploaded = own.time.isoformat() if own.time else ""
    return replace(
        origin,
        marked_late=bool(attempt.marked_late),
        time_source=attempt.time_source,
        changed_after=attempt.changed_after,
        time_from=attempt.folder,
        uploaded=uploaded,
    )


def _with_time_notes(origin: Origin, *notes: str) -> Origin:
    distinct = dict.fromkeys(filter(None, [origin.time_notes, *notes]))
    return replace(origin, time_notes="; ".join(distinct))


def _correction_note(attempt: EarlierAttempt) -> str:
    return (
        f"the same files were first collected with the time {attempt.time}, and the later time was taken "
        f"as a correction; to confirm, delete {attempt.folder} and collect again, or else add an extension"
    )
