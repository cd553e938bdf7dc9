"""Read each student's work for grading with pytest, in the same way as the ``grade`` command does.

``session.make_plan`` calls ``read_work`` for each student. The grader expects one folder for each lab, so a
file such as ``ada/final/x.ipynb`` is first copied to a temporary ``09_raft/x.ipynb``.
"""

import os
import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import mkdtemp
from typing import NamedTuple

from grading.classroom.people.identity import read_origin
from grading.classroom.reading.local_results import manifests_in, save_manifest
from grading.classroom.reading.program_files import python_files
from grading.classroom.reading.submissions import Location, Submission, read_submission
from grading.classroom.reading.submitted_notebook import Notebook
from grading.classroom.reading.unread_files import wrong_format
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import listed
from grading.lms.collecting.strays import path_rank
from grading.lms.collecting.upload_details import content
from grading.lms.downloads.files import Content
from grading.nbval.files import NO_FILE, is_regular, on_disk
from grading.nbval.student_files import ClassFolder, Student
from grading.nbval.students import lab_of_upload
from labkit.course.files.notebook_file import NOTEBOOK_BYTES_MAX
from labkit.course.program.projects.missing_program import may_be_program

ANY_LAB = ""
COURSE_ADVICE = "If the lab is in your fork, pass --course FORK"
PLACEHOLDERS = (NO_FILE, "timestamp.txt")
PYTEST_FILES = ("conftest.py", "pytest.ini", "test_*.py")

NAME_CHARS_MAX = 60


@dataclass
class LabWork:
    """One student's submission for one lab. `originals` maps each temporary copy to the submitted file."""

    lab: CourseLab
    submission: Submission
    originals: dict[Path, Path]

    def path_of(self, notebook: Notebook) -> Path:
        """Return the path under which a notebook is reported. A hand-in file appears as a folder."""
        if notebook.archive:
            return self.originals[notebook.archive] / self._handout_name(notebook.number)
        return self.originals[notebook.path]

    def notebook_for(self, question: str) -> Notebook | None:
        """Return the submitted notebook that has the question's check, or None if it is missing."""
        number = self._notebook_number(question)
        return next((notebook for notebook in self.submission.notebooks if notebook.number == number), None)

    def file_name_for(self, question: str) -> str:
        """Return the name of the question's notebook: as it was submitted, or else as it was handed out."""
        if notebook := self.notebook_for(question):
            return self.path_of(notebook).name
        return self._handout_name(self._notebook_number(question))

    def label(self, file_name: str) -> str:
        """Return "student/lab/notebook", which identifies a notebook in the tables."""
        return f"{self.submission.student}/{self.lab.name}/{file_name}"

    def _notebook_number(self, question: str) -> int:
        return self.lab.parts.index(self.lab.part_of(question))

    def _handout_name(self, notebook_number: int) -> str:
        return list(self.lab.cells_by_notebook)[notebook_number]


@dataclass
class StudentWork:
    """Everything that one student handed in. The instructor sees `problems` and `notes` with the points."""

    student: str
    full_name: str = ""
    labs: list[LabWork] = field(default_factory=list)
    lab_ids: set[str] = field(default_factory=set)
    """The labs for which the student handed in a file, even an unreadable one."""
    problems: list[str] = field(default_factory=list)
    """The reasons why files could not be graded."""
    notes: list[str] = field(default_factory=list)
    unread_labs: set[str] = field(default_factory=set)
    """The labs of the files that could not be read. ``ANY_LAB`` stands for a file whose lab is unknown."""
    has_unknown_lab: bool = False
    """Whether a notebook is for a lab that this grader lacks, such as a lab of the instructor's fork."""


def read_work(
    folder: ClassFolder, student: Student, labs: Mapping[str, CourseLab], only: str, scratch: Path
) -> StudentWork:
    """Read a student's submissions. If `only` is a lab number, the other labs are left out."""
    triage = _triage_notebooks(student, labs, only)
    submitted = [
        _read_lab(folder, student, labs[lab_id], paths, Path(mkdtemp(dir=scratch)))
        for lab_id, paths in sorted(triage.gradable_by_lab.items())
    ]
    problems = triage.problems + [work.submission.problem for work in submitted if work.submission.problem]
    unread_labs = triage.unread_labs | {work.lab.id for work in submitted if work.submission.problem}
    if not student.notebooks() and any(map(_may_be_work, student.uploads)):
        unread_labs.add(ANY_LAB)
    if not submitted and not problems:
        problems.append(_why_nothing_is_graded(student, only))

    full_name, recorded_notes = _read_metadata(student, labs.get(only))
    notes = [*student.doubts, *triage.notes, *recorded_notes]
    if namesakes := folder.namesakes(student):
        notes.append(f"it may be from the same person as {listed(namesakes)}")
    has_unknown_lab = not triage.lab_ids.issubset(labs)
    return StudentWork(
        student.name, full_name, submitted, triage.lab_ids, problems, notes, unread_labs, has_unknown_lab
    )


def _may_be_work(path: Path) -> bool:
    """Whether a file other than a notebook may have answers, or stands for files that could not be read."""
    if path.name in PLACEHOLDERS:
        return not os.access(path.parent, os.R_OK) or bool(read_origin(path.parent).uncollected)
    return not any(map(path.match, PYTEST_FILES))


class _NotebookTriage(NamedTuple):
    """A student's gradable notebooks. The other fields are as in ``StudentWork``."""

    gradable_by_lab: dict[str, list[Path]]
    lab_ids: set[str]
    problems: list[str]
    notes: list[str]
    unread_labs: set[str]


def _triage_notebooks(student: Student, labs: Mapping[str, CourseLab], only: str) -> _NotebookTriage:
    triage = _NotebookTriage(gradable_by_lab={}, lab_ids=set(), problems=[], notes=[], unread_labs=set())
    for path, upload in student.notebooks().items():
        lab = lab_of_upload(upload, labs)
        if only and lab and lab.id != only:
            continue
        if lab:
            triage.lab_ids.add(lab.id)

        if content(upload).problem:
            triage.problems.append(content(upload).problem)
            triage.unread_labs.add(lab.id if lab else ANY_LAB)
        elif lab is None and (lab_id := content(upload).lab):
            reason = f"{path.name} was not graded: this grader has no lab {lab_id}. {COURSE_ADVICE}"
            if only:
                triage.notes.append(reason)
            else:
                triage.problems.append(reason)
                triage.lab_ids.add(lab_id)
        elif lab is None:
            triage.notes.append(f"{path.name} was not graded: it is not a notebook of this course")
        else:
            triage.gradable_by_lab.setdefault(lab.id, []).append(path)
    return triage


def _read_metadata(student: Student, only_lab: CourseLab | None) -> tuple[str, list[str]]:
    """Return the full name and the notes that ``collect`` recorded, if it wrote the student's folder."""
    full_name = ""
    notes: list[str] = []
    for parent in sorted({path.parent for path in student.uploads}):
        origin = read_origin(parent)
        full_name = full_name or origin.name
        if only_lab is None or parent.name == only_lab.name:
            notes += filter(None, [origin.notes, origin.history_notes, origin.uncollected])
            if origin.is_from_home and any(attempt.changed for attempt in origin.earlier_attempts):
                notes.append("this is the latest version; labkit-grader grade may count an earlier one")
    return full_name, notes


def _why_nothing_is_graded(student: Student, only: str) -> str:
    if student.notebooks():
        return f"nothing handed in for lab {only}" if only else "no notebook of this course was handed in"
    names = [path.name for path in student.uploads if path.name not in PLACEHOLDERS]
    if names:
        return f"{listed(names)} could not be graded: {wrong_format(len(names))}"
    return "nothing handed in: the folder is empty or cannot be read"


def _read_lab(
    folder: ClassFolder, student: Student, lab: CourseLab, notebooks: Sequence[Path], scratch: Path
) -> LabWork:
    target = scratch / lab.name
    target.mkdir()
    originals = stage_files(folder, student, lab, notebooks, target)
    location = Location(student.name, lab.name, lab.id, target)
    return LabWork(lab, read_submission(location, lab), originals)


# -- Copying a lab's files into one folder ---------------------------------------------------------


def stage_files(
    folder: ClassFolder, student: Student, lab: CourseLab, notebooks: Sequence[Path], target: Path
) -> dict[Path, Path]:
    """Copy the notebooks and the files that accompany them to `target`. Return {copy: original}.

    For example, ``ada/x.ipynb`` and ``ada/backup/x.ipynb`` become ``x.ipynb`` and ``backup-x (2).ipynb``.
    """
    # ``path_rank`` ranks paths, with drafts and backups lowest. The best file comes first, and keeps its
    # name. It is the one that is graded if several have equally many answers.
    ranked = sorted(notebooks, key=lambda path: path_rank(lab, student.uploads[path]), reverse=True)
    manifests = [content(upload).manifest for upload in student.uploads.values() if content(upload).manifest]
    originals = {}
    for path in dict.fromkeys([*ranked, *_accompanying_files(folder, student, ranked)]):
        upload = student.uploads.get(path)
        found = content(upload) if upload else Content()
        source = found.notebook or found.program or path
        is_unpacked_notebook = found.notebook not in (None, path)

        name = upload.name if upload and upload.name and on_disk(path) == path else path.name
        if is_unpacked_notebook and not name.lower().endswith(".ipynb"):
            name += ".ipynb"
        copy = _unused_path(target / name, path)
        if is_regular(source) and source.stat().st_size <= NOTEBOOK_BYTES_MAX:
            shutil.copyfile(source, copy)
            if is_unpacked_notebook:
                save_manifest(manifests, copy)
        else:
            copy.mkdir()  # grading then reports that it is not a regular file
        originals[copy] = path
    return originals


def _accompanying_files(folder: ClassFolder, student: Student, notebooks: Sequence[Path]) -> Iterator[Path]:
    """Yield the student's Python files and manifests that are next to these notebooks or their archives."""
    unshared_paths = folder.own_paths(student)
    for parent in dict.fromkeys(path.parent for path in [*notebooks, *map(on_disk, notebooks)]):
        if parent in unshared_paths and parent.is_dir():
            yield from python_files(parent)
            yield from manifests_in(parent)
        else:  # the folder is in an archive, or also holds other students' files
            yield from (
                path for path in student.uploads if path.parent == parent and may_be_program(path.name)
            )


def _unused_path(copy: Path, path: Path) -> Path:
    """Return `copy`. If that name is taken, add that of the folder of the original, `path`."""
    number = 1
    while copy.exists():
        number += 1
        name = f"{path.parent.name}-{path.stem}"[:NAME_CHARS_MAX]
        copy = copy.with_name(f"{name} ({number}){copy.suffix}")
    return copy
