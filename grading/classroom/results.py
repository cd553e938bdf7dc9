"""Load the final grades for ``export``, ``feedback`` and ``overview``, and reject them if they are stale.

For example, if the instructor adds an extension to ``course.toml`` and exports without grading again,
`read_results` raises "course.toml has changed since these grades were computed".

`out` is the folder that ``grade`` wrote. Its ``grades.json`` has a record for every submission.
"""

import json
from collections.abc import Sequence
from pathlib import Path

from grading.classroom.last_run import RunDetails, verified_submissions_folder
from grading.classroom.people.identity import Directory, Origin, identifiers
from grading.classroom.records.record import Record, is_waived, lab_of
from grading.classroom.records.record_text import label, printable
from grading.classroom.records.store import STORE
from grading.classroom.staleness import outdated_messages, ungraded_messages
from labkit.support.errors import CourseError

NAMES_SHOWN = 20
NO_POINTS = "The settings leave lab {} no points, so it has no grades, feedback or export."


def read_results(out: Path, lab: str = "", students: Sequence[str] = ()) -> list[Record]:
    """Return the records in ``grades.json`` for all labs of the course, or only for `lab`.

    Raises CourseError if there are no such records, or if any record is out of date. If `students` are named
    as on the command line, only their records have to be up to date.
    """
    submissions_folder = verified_submissions_folder(out)
    all_records = read_grades(out, lab)
    records = _of_lab(all_records, lab)
    chosen = {one_student(students_of(records), text) for text in students}

    chosen_records = [record for record in records if not chosen or record["student"] in chosen]
    problems = list(outdated_messages(chosen_records))
    if submissions_folder:
        # Slip days make a late penalty depend on the submissions for other labs.
        uses_slip_days = any(record.get("days_late") and "slip_days" in record for record in records)
        relevant = all_records if uses_slip_days else records
        problems += ungraded_messages(submissions_folder, RunDetails.read(out), relevant, chosen)
    if problems:
        raise CourseError(_stale_message(problems))
    return records


def read_grades(out: Path, required_lab: str) -> list[Record]:
    """Return the records of all labs. Raises CourseError if there are none, or none of `required_lab`."""
    try:
        stored = json.loads((out / "grades.json").read_bytes())
        records = list(filter(_is_worth_points, stored))
    except FileNotFoundError:
        advice = "Run grade again to finish." if (out / STORE).exists() else "Name the --out folder of grade."
        raise CourseError(f"{out} has no grades.json. {advice}") from None
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise CourseError(f"{out / 'grades.json'} cannot be read ({error}). Run grade again.") from error
    if not _of_lab(records, required_lab):
        raise CourseError(_no_grades_message(out, required_lab, stored))
    return records


def _of_lab(records: Sequence[Record], lab: str) -> list[Record]:
    """Return the records of one lab, such as "9" or "09", or all records if `lab` is empty."""
    return [record for record in records if not lab or lab_of(record) == lab.zfill(2)]


def _stale_message(problems: Sequence[str]) -> str:
    lines = [printable(problem) for problem in problems[:NAMES_SHOWN]]
    if len(problems) > NAMES_SHOWN:
        lines.append(f"... and {len(problems) - NAMES_SHOWN} more.")
    lines.append(
        "Run grade again, without --student. If a student's folder is gone, restore it or use --forget."
    )
    return "\n".join(lines)


def _is_worth_points(record: Record) -> bool:
    """Whether the record has a maximum score, or may get one when it is graded with the current settings.

    A *waived* submission was not graded, because the settings at that time left its lab no points.
    """
    return bool(record["max_score"]) or (is_waived(record) and "outdated" in record)


def _no_grades_message(out: Path, lab: str, records: Sequence[Record]) -> str:
    problem = f"{out} has no grades for lab {lab}." if lab else f"{out} has no grades."
    waived = {lab_of(record) for record in records if is_waived(record)}
    return " ".join([problem, *map(NO_POINTS.format, sorted(waived))])


def students_of(records: list[Record]) -> Directory:
    """Return a searchable directory of the students in these records."""
    entries = []
    for record in records:
        origin = Origin(**record.get("origin", {}))
        entries.append((record["student"], identifiers(record["student"], origin)))
    return Directory(entries)


def one_student(students: Directory, text: str) -> str:
    """Return the student that a command-line argument identifies.

    Raises CourseError unless exactly one student matches.
    """
    matches = students.find(text)
    if not matches:
        raise CourseError(f"No student matches {text!r}.")
    if len(matches) > 1:
        raise CourseError(f"{text!r} could be {' or '.join(matches)}.")
    return matches[0]


def submission_folder(out: Path, record: Record) -> Path:
    """Return the folder of the version that counts. It may have been moved with the grades folder."""
    submissions = verified_submissions_folder(out)
    graded_from = RunDetails.read(out).folders.get(label(record))
    name = Path(graded_from).name if graded_from else record["assignment"]
    student_folders = [submissions / record["student"]] if submissions else []
    student_folders += [Path(graded_from).parent] if graded_from else []
    for student_folder in student_folders:
        folder = student_folder / record.get("backup", name)
        if folder.is_dir():
            return folder
    raise CourseError(f"The submission {printable(label(record))} is gone. Restore it, and run grade again.")
