"""Save and read the facts about the last run of ``grade``, in two files in the grades folder `out`.

``DETAILS`` has the `RunDetails`. ``LAST_RUN`` identifies the run's inputs, to detect later changes::

    {"settings": "/class/course.toml", "digest": "<of that file>", "complete": true,
     "marks": "/class/marks", "marks_digest": "<of the mark sheets>",
     "submissions": "/class/submitted", "out": "/class/grades"}
"""

import json
import os
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path

from grading.classroom.adjusting.mark_sheets import Sheets
from grading.classroom.reading.fingerprints import content_of, digest
from grading.classroom.records.record import Record
from grading.classroom.records.safe_output import replacing
from labkit.support.errors import CourseError

LAST_RUN = ".last_run.json"
DETAILS = ".last_run_details.json"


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
            fields = dict(json.loads((out / DETAILS).read_bytes()))
            fields.pop("unmatched_extensions", None)  # from earlier releases
            details = cls(**fields)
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
        with replacing(out / DETAILS) as file:
            json.dump(asdict(self), file)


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


def verified_submissions_folder(out: Path) -> Path | None:
    """Return the submissions folder of the last ``grade`` run, or None if it is unknown.

    Raises CourseError if that run did not finish, or if the settings or the marks have changed since.
    """
    try:
        run = json.loads((out / LAST_RUN).read_bytes())
        settings = _current_path(run["settings"], run.get("out"), out)
        submissions = _current_path(run["submissions"], run.get("out"), out)
        is_complete = run["complete"]
    except OSError, ValueError, KeyError, TypeError:  # earlier releases wrote no such file
        return None

    if not is_complete:
        raise CourseError(f"The last run of grade in {out} did not finish. Run it again to resume.")
    if settings.exists() and _settings_digest(settings) != run.get("digest"):
        raise CourseError(
            f"{settings.name} has changed since these grades were computed. "
            "Run grade again. It reruns a lab's checks if you changed its points, scale or optional "
            "notebooks, and all checks if you changed the time zone, the limits or the secret."
        )
    marks = _current_path(run["marks"], run.get("out"), out) if "marks" in run else None
    if marks and marks.exists() and Sheets.read(marks).digest() != run["marks_digest"]:
        raise CourseError(
            f"The sheets in {marks} have changed since these grades were computed. "
            "Run grade again; new marks do not make it rerun any checks."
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


def _settings_digest(path: Path) -> str:
    return digest([content_of(path.resolve())])
