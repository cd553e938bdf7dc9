"""Load the final grades for ``export``, ``feedback`` and ``overview``, and reject them if they are stale.

For example, if the instructor adds an extension to ``course.toml`` and exports without grading again,
`read_results` raises "course.toml has changed since these grades were computed". It reads three files that
the ``grade`` command leaves in the grades folder, called `out` here:

- ``grades.json`` has a *record*, the result of one student for one lab, for every submission.
- ``LAST_RUN``, written by `note_run`, has the paths of the run's inputs, and digests of the settings and of
  the *mark sheets*, the CSV files in which staff enter points by hand.
- ``DETAILS`` has the `RunDetails`.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path

from grading.classroom.fingerprints import content_of, digest, of_files
from grading.classroom.identity import Directory, Origin, identifiers
from grading.classroom.mark_sheets import Sheets
from grading.classroom.record import Record, is_waived, lab_of
from grading.classroom.report import STORE, label, printable, replacing
from grading.classroom.staleness import CAUSES
from labkit.notebook.course.lab import CourseError

LAST_RUN = ".last_run.json"
DETAILS = ".last_run_details.json"
NAMES_SHOWN = 20
NO_POINTS = "The settings leave lab {} no points, so it has no grades, feedback or export."


@dataclass
class RunDetails:
    """Information from the last ``grade`` run that is not stored in the records."""

    folders: dict[str, str] = field(default_factory=dict)
    """The folder of each graded submission, keyed by "student/assignment"."""
    warnings: list[str] = field(default_factory=list)
    without_submission: list[Record] = field(default_factory=list)
    """Records of students who have manual points but no submission. They can still be exported."""
    unused_marks: list[tuple[str, str]] = field(default_factory=list)
    """An (item id, message) pair for each entry in the mark sheets that was left out."""
    title: str = ""
    """The course's title, if ``course.toml`` sets one."""

    @classmethod
    def read(cls, out: Path) -> RunDetails:
        """Read the run details from a grades folder.

        Return empty details if the file is missing, as it is in folders written by earlier releases.
        """
        try:
            details = cls(**json.loads((out / DETAILS).read_bytes()))
        except FileNotFoundError:
            return cls()
        except (OSError, ValueError, TypeError) as error:
            raise CourseError(
                f"{out / DETAILS} cannot be read ({error}). Delete it, and run grade again."
            ) from error
        # In a copy of a class folder, refer to the copied submissions.
        with suppress(OSError, ValueError, KeyError, TypeError):
            old_out = json.loads((out / LAST_RUN).read_bytes())["out"]
            details.folders = {
                key: str(_current_path(path, old_out, out)) for key, path in details.folders.items()
            }
        return details

    def write(self, out: Path) -> None:
        """Save the details in a grades folder."""
        details = asdict(self)
        if not self.title:  # earlier releases reject a file that has this key
            del details["title"]
        with replacing(out / DETAILS) as file:
            json.dump(details, file)


def note_run(
    out: Path,
    settings: Path,
    submissions: Path,
    *,
    is_complete: bool,
    marks: tuple[Path, Sheets] | None = None,
) -> None:
    """Record the inputs of this run, so that stale grades are detected before they reach students.

    `marks` is the marks folder, and the sheets that this run read from it.
    """
    run = {"settings": str(settings.resolve()), "digest": _settings_digest(settings), "complete": is_complete}
    if marks:
        folder, sheets = marks
        run |= {"marks": str(folder.resolve()), "marks_digest": sheets.digest()}
    with replacing(out / LAST_RUN) as file:
        json.dump(run | {"submissions": str(submissions.resolve()), "out": str(out.resolve())}, file)


def read_results(out: Path, lab: str = "", students: Sequence[str] = ()) -> list[Record]:
    """Return the records in ``grades.json`` for all labs of the course, or only for `lab`.

    Raises CourseError if there are no such records, or if any record is out of date. If `students` are named
    as on the command line, only their records have to be up to date.
    """
    submissions_folder = _require_current(out)
    all_records = _read_grades(out, lab)
    records = _of_lab(all_records, lab)
    chosen = {one_student(students_of(records), text) for text in students}

    chosen_records = [record for record in records if not chosen or record["student"] in chosen]
    problems = list(_outdated_messages(chosen_records))
    if submissions_folder:
        # Slip days (penalty-free late days) make a late penalty depend on the submissions for other labs.
        uses_slip_days = any(record.get("days_late") and "slip_days" in record for record in records)
        relevant = all_records if uses_slip_days else records
        problems += _ungraded_messages(submissions_folder, RunDetails.read(out), relevant, chosen)
    if problems:
        raise CourseError(_stale_message(problems))
    return records


def _read_grades(out: Path, required_lab: str) -> list[Record]:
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


def differing(records: Sequence[Record], describe: Callable[[Record], str]) -> Iterator[tuple[str, str]]:
    """Find labs whose records disagree on some property, and yield (lab, message) for each.

    `describe` returns a record's property as a string. The message lists each value with its students.
    """
    labs: dict[str, dict[str, list[str]]] = {}
    for record in records:
        groups = labs.setdefault(lab_of(record), {})
        groups.setdefault(describe(record), []).append(record["student"])
    for lab, groups in labs.items():
        if len(groups) > 1:
            yield lab, " and ".join(f"{text} for {', '.join(names)}" for text, names in groups.items())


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
    """Return the folder that a record was graded from. It may have been moved with the grades folder."""
    submissions = _require_current(out)
    graded_from = RunDetails.read(out).folders.get(label(record))
    name = Path(graded_from).name if graded_from else record["assignment"]
    if submissions:
        folder = submissions / record["student"] / name
        if folder.is_dir():
            return folder
    if graded_from and Path(graded_from).is_dir():
        return Path(graded_from)
    raise CourseError(f"The submission {printable(label(record))} is gone. Restore it, and run grade again.")


def _require_current(out: Path) -> Path | None:
    """Return the submissions folder of the last ``grade`` run, or None if it is unknown.

    Raises CourseError if that run did not finish, or if the settings or the marks have changed since.
    """
    try:
        run = json.loads((out / LAST_RUN).read_bytes())
        settings = _current_path(run["settings"], run.get("out"), out)
        submissions = _current_path(run["submissions"], run.get("out"), out)
        is_complete = run["complete"]
    except (OSError, ValueError, KeyError, TypeError):  # earlier releases wrote no such file
        return None

    if not is_complete:
        raise CourseError(f"The last run of grade in {out} did not finish. Run it again to resume.")
    if settings.exists() and _settings_digest(settings) != run.get("digest"):
        raise CourseError(
            f"{settings.name} has changed since these grades were computed. "
            "Run grade again; it does not regrade unchanged submissions."
        )
    marks = _current_path(run["marks"], run.get("out"), out) if "marks" in run else None
    if marks and marks.exists() and Sheets.read(marks).digest() != run["marks_digest"]:
        raise CourseError(
            f"The sheets in {marks} have changed since these grades were computed. "
            "Run grade again; it does not regrade unchanged submissions."
        )
    # In nbgrader's layout, the students' folders are one level down.
    return submissions / "submitted" if (submissions / "submitted").is_dir() else submissions


def _current_path(path: str, old_out: str | None, out: Path) -> Path:
    """Return the current location of `path`, which may have been moved or copied with the grades folder.

    If the grades were in ``/old/grades`` and are now in ``/new/grades``, then ``/old/course.toml`` becomes
    ``/new/course.toml``, provided that it exists.
    """
    moved = (out.resolve() / os.path.relpath(path, old_out)).resolve() if old_out else Path(path)
    return moved if moved.exists() else Path(path)


def _outdated_messages(records: Sequence[Record]) -> Iterator[str]:
    """Yield a message for each record that was graded with other checks or settings than the current."""
    outdated = [record for record in records if record.get("outdated")]
    for record in outdated:
        first_cause = record["outdated"][0]
        yield f"{label(record)} was graded with {CAUSES[first_cause]}."
    if not outdated:  # earlier releases did not write "outdated", so compare the maximum scores
        for lab, groups in differing(records, lambda record: f"out of {record['max_score']:g}"):
            yield f"Lab {lab} was graded {groups}."


def _ungraded_messages(
    submissions: Path, details: RunDetails, records: Sequence[Record], students: Collection[str] = ()
) -> Iterator[str]:
    """Yield a message for each new or changed submission of these `students`, by default of all."""
    digests = {label(record): record.get("files_digest") for record in records}
    for folder, name in sorted(_submission_labels(submissions, details, records).items()):
        student, _, assignment = name.partition("/")
        if students and student not in students:
            continue
        if not folder.is_dir() or folder.is_symlink() or folder.parent.is_symlink():
            continue
        # The digest is "" for a new submission, and None if an earlier release recorded none.
        graded_digest = digests.get(name, "")
        if graded_digest not in (None, of_files(folder, assignment)):
            yield f"{folder} is new or has changed since it was graded."


def _submission_labels(submissions: Path, details: RunDetails, records: Sequence[Record]) -> dict[Path, str]:
    """Map the folders of `records`, and any new folders for the same labs, to "student/assignment"."""
    graded = {label(record) for record in records}
    labels = {Path(folder): name for name, folder in details.folders.items() if name in graded}
    for assignment in sorted({record["assignment"] for record in records}):
        for folder in submissions.glob(f"[!.]*/{assignment}"):
            labels[folder] = f"{folder.parent.name}/{assignment}"
    return labels


def _settings_digest(path: Path) -> str:
    return digest([content_of(path.resolve())])
