"""Find and read submissions in nbgrader's layout: ``submitted/<student>/<lab>/<notebook>.ipynb``.

Stray files and unknown folders are also returned as submissions, so that they get reported. Their ``problem``
field says why they cannot be graded.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from datetime import datetime, tzinfo
from pathlib import Path

from grading.classroom.people.identity import Origin, read_origin
from grading.classroom.reading.earlier_attempts import Timing, counted_timing
from grading.classroom.reading.notebooks import choose, lab_of_folder, unanswered_flags
from grading.classroom.reading.submitted_notebook import Notebook
from grading.classroom.reading.timestamps import submission_time
from grading.classroom.reading.unread_files import NAMES_SHOWN, unread_flag
from grading.content.course import FORK_ADVICE, CourseLab
from labkit.course.files.cell_kinds import Cell
from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import NOT_UTF8


@dataclass(frozen=True, slots=True)
class Submission:
    """One student's work on one lab.

    ``problem`` is the reason why it cannot be graded, if any. ``doubt`` holds warnings for the instructor.
    """

    student: str
    assignment: str
    lab: CourseLab | None
    folder: Path
    cells: tuple[Cell, ...] = ()
    problem: str = ""
    handed_in: datetime | None = None
    doubt: str = ""
    notebooks: tuple[Notebook, ...] = ()
    origin: Origin = field(default_factory=Origin)

    @property
    def undecoded(self) -> str:
        """The message about the files that may have answers but are not UTF-8, or ""."""
        programs = "; ".join(filter(None, (notebook.content.undecoded for notebook in self.notebooks)))
        if programs or not self.lab:
            return programs
        # Such a notebook was rejected here or by ``collect``, so only its message is left.
        rejection = next((text for text in (self.problem, self.doubt) if NOT_UTF8 in text), "")
        if not rejection or self.problem:
            return rejection
        if self.lab.project:
            lacks_answers = not any(notebook.content.written for notebook in self.notebooks)
        else:
            lacks_answers = any(unanswered_flags(self.lab, self.notebooks))
        return rejection if lacks_answers else ""


@dataclass(frozen=True, slots=True)
class Location:
    """The location of a submission that has not been read yet. `lab` is the lab number, or "" if unknown."""

    student: str
    assignment: str
    lab: str
    folder: Path
    problem: str = ""
    backup: str = ""
    """For an earlier version, the path of `folder` below the student's folder."""


def locate(folder: Path, labs: Iterable[CourseLab], only: str = "") -> list[Location]:
    """Return the location of each submission under `folder`, sorted by student and lab.

    With `only` (a lab number), return that lab's location for every student, even if it is missing.
    """
    folder = folder / "submitted" if (folder / "submitted").is_dir() else folder
    if not folder.is_dir():
        raise CourseError(f"there are no submissions: {folder} is not a folder")
    by_name = {lab.name: lab for lab in labs if not only or lab.id == only}
    students = sorted(path for path in folder.iterdir() if not path.name.startswith("."))
    return [location for student in students for location in _of_student(student, by_name, only)]


def _of_student(student: Path, labs: dict[str, CourseLab], only: str) -> Iterator[Location]:
    """Yield the submissions in one student's folder. `labs` is keyed by the name of a lab's folder."""
    if student.is_symlink() or not student.is_dir():
        problem = "is not a folder: submissions are submitted/<student>/<lab>/<notebook>.ipynb"
        yield Location(
            student.name, assignment="", lab="", folder=student, problem=f"{student.name} {problem}"
        )
        return
    try:
        names = sorted(path.name for path in student.iterdir() if not path.name.startswith("."))
    except OSError as error:
        yield Location(
            student.name,
            assignment="",
            lab="",
            folder=student,
            problem=f"it cannot be read: {error.strerror}",
        )
        return

    for name, folder in sorted(_assignment_folders(student, names, labs, only).items()):
        if name not in labs:
            problem = f"no lab of this course is called {name}"
            if lab_of_folder(folder) not in (None, *(lab.id for lab in labs.values())):
                problem += f". {FORK_ADVICE}"
            yield Location(student.name, name, lab="", folder=folder, problem=problem)
        elif folder.is_symlink() or not folder.is_dir():
            yield missing_submission(student, name, labs[name].id)
        else:
            yield Location(student.name, name, labs[name].id, folder)


def _assignment_folders(
    student: Path, names: list[str], labs: dict[str, CourseLab], only: str
) -> dict[str, Path]:
    """Map each assignment to its folder, which may not exist. `names` lists the entries of `student`.

    A folder with the wrong name is identified by its notebooks, unless their lab already has a folder.
    """
    assignments = list(labs) if only else names
    folders = {name: student / name for name in assignments}
    missing_labs = [lab for lab in labs.values() if lab.name not in names]
    for name in names:
        if name in labs:
            continue
        lab_id = lab_of_folder(student / name)
        lab = next((lab for lab in missing_labs if lab.id == lab_id), None)
        if lab is None:
            continue
        current_folder = folders.get(lab.name, student / lab.name)
        if not current_folder.exists():
            folders.pop(name, None)
            folders[lab.name] = student / name
    return folders


def missing_submission(student: Path, assignment: str, lab: str) -> Location:
    """Return a placeholder location for a lab that is missing from the folder `student`."""
    problem = f"nothing handed in: there is no folder {assignment}"
    if loose := sorted(path.name for path in student.glob("[!.]*") if path.is_file()):
        names = ", ".join(loose[:NAMES_SHOWN])
        problem = f"there is no folder {assignment}, and files outside it are not read: {names}"
    return Location(student.name, assignment, lab, student / assignment, problem)


def read_submission(location: Location, lab: CourseLab | None, zone: tzinfo | None = None) -> Submission:
    """Read a submission. A timestamp without a time zone is interpreted in `zone`, or else in UTC.

    If an earlier attempt has the same required work, the submission gets that attempt's time.
    """
    own = read_attempt(location, lab, zone)
    if lab is None or not own.notebooks:
        return own
    time, origin = counted_timing(lab, own.notebooks, Timing(own.handed_in, own.origin), zone)
    other_warnings = own.doubt.removeprefix("; ".join(own.origin.doubts)).removeprefix("; ")
    doubt = "; ".join(filter(None, [*origin.doubts, other_warnings]))
    return replace(own, handed_in=time, origin=origin, doubt=doubt)


def read_attempt(location: Location, lab: CourseLab | None, zone: tzinfo | None = None) -> Submission:
    """Like `read_submission`, but with the folder's own time, whatever was submitted before."""
    student = location.student
    name = location.assignment
    folder = location.folder
    if lab is None or location.problem:
        return Submission(student, name, lab, folder, problem=location.problem)

    origin = read_origin(folder)
    handed_in, time_warning = submission_time(folder, zone)
    folder_warnings = "; ".join(filter(None, [*origin.doubts, time_warning, unread_flag(folder)]))
    submission = Submission(
        student, name, lab, folder, handed_in=handed_in, doubt=folder_warnings, origin=origin
    )
    try:
        notebooks, notebook_warnings = choose(lab, folder, origin.uncollected)
    except (ValueError, OSError) as error:
        return replace(submission, problem=str(error))

    if folder.name != name and not location.backup:
        notebook_warnings.insert(
            0, f"the folder {folder.name} has notebooks of {name}, and was graded as that lab"
        )
    cells = tuple(cell for notebook in notebooks for cell in notebook.content.cells)
    all_warnings = "; ".join(filter(None, [folder_warnings, *notebook_warnings]))
    return replace(submission, cells=cells, doubt=all_warnings, notebooks=tuple(notebooks))
