"""Word the report that ``collect`` prints once it has sorted the submissions into folders."""

from collections.abc import Iterator, Mapping
from pathlib import Path

from grading.classroom.people.identity import read_origin
from grading.classroom.reading.earlier_attempts import Timing, counted_timing
from grading.lms.collecting.collect import Collection
from grading.lms.collecting.history import TIME
from grading.lms.collecting.student_folders import StudentFolders
from labkit.nodes.plain_data.plain_text import counted

SKIPPED_HOMES_SHOWN = 20


def report_lines(collection: Collection, times_file: Path | None) -> Iterator[str]:
    """Yield the lines to print: warnings, which start with "!", and then a summary."""
    yield from (f"! {problem}" for problem in collection.problems)
    timings = dict(_resubmission_timings(collection))
    yield from _time_warnings(collection, times_file, timings)

    if collection.skipped_homes:
        yield _skipped_homes(collection)
    if absent := _absent_students(collection):
        yield f"No submission so far from: {'; '.join(absent)}"
    if replaced := collection.outcomes["replaced"]:
        yield f"Replaced the submissions of: {', '.join(replaced)}"
    yield from _kept_times(timings)
    if not collection.notebooks:
        for_lab = f" for lab {collection.only}" if collection.only else ""
        yield f"Nothing can be graded: no student's notebook{for_lab} was found."

    total = sum(len(students) for students in collection.outcomes.values())
    counts = ", ".join(f"{len(students)} {outcome}" for outcome, students in collection.outcomes.items())
    yield f"{counted(total, 'submission')} in {collection.target}: {counts}."
    yield collection.ledger.totals()


def _skipped_homes(collection: Collection) -> str:
    homes = collection.skipped_homes
    wanted = f"notebooks of lab {collection.only}" if collection.only else "notebooks"
    line = f"Skipped {counted(len(homes), 'home')} without {wanted} in the course's labs/ folder"
    if len(homes) <= SKIPPED_HOMES_SHOWN:
        return f"{line}: {', '.join(homes)}"
    return f"{line}." if collection.roster else f"{line}; pass --roster to list your students among them."


def _resubmission_timings(collection: Collection) -> Iterator[tuple[Path, Timing]]:
    """Yield the folder of each submission that has earlier attempts, with the time that counts for it."""
    for folder, history in collection.histories.items():
        if read_origin(folder).earlier_attempts:
            current = history.read(folder)
            own = Timing(current.handed_in, current.origin)
            yield folder, counted_timing(history.lab, current.notebooks, own, collection.zone)


def _kept_times(timings: Mapping[Path, Timing]) -> Iterator[str]:
    for folder, (time, origin) in timings.items():
        label = f"{folder.parent.name}/{folder.name}"
        if origin.time_from:
            when = f"{time:%Y-%m-%d %H:%M} UTC" if time else "not marked late by Canvas"
            yield f"{label} keeps the time of {origin.time_from} ({when}): its required work is unchanged."
        if origin.late_notes and time:
            yield f"{label} will be flagged if it is late: {origin.late_notes}"


def _time_warnings(
    collection: Collection, times_file: Path | None, timings: Mapping[Path, Timing]
) -> Iterator[str]:
    if unused := collection.unused_times():
        yield f"! {times_file} has times that match no submission: {'; '.join(unused)}"

    kept = {folder for folder, timing in timings.items() if timing.origin.time_from}
    without_time = (path for path in collection.delivered if path not in kept and not (path / TIME).exists())
    late = [path.parent.name for path in without_time if read_origin(path).marked_late]
    if not late:
        return
    if times_file:
        yield (
            f"! Canvas marked these late, but {times_file} has no usable time for: {', '.join(late)}. "
            "Add or correct their entries, and collect again. Canvas lists 100 submissions per page."
        )
    else:
        yield (
            f"! Canvas marked these late, but gives no times: {', '.join(late)}. In your browser, save "
            "/api/v1/courses/COURSE/assignments/ASSIGNMENT/submissions?per_page=100 from Canvas, "
            "and pass that file as --times."
        )


def _absent_students(collection: Collection) -> list[str]:
    """Return the roster's students without a submission, if this run collected one lab of a whole class."""
    assignments = {path.name for path in collection.delivered}
    if not collection.roster or collection.student or len(assignments) != 1:
        return []
    return collection.roster.absent(StudentFolders(collection.target), assignments.pop())
