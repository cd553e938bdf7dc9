"""Read each student's work as ``grade`` does, from a temporary copy of their files for each lab.

``session.make_plan`` calls ``read_work`` for each student. The grader expects one folder for each lab, so a
file such as ``ada/final/x.ipynb`` is first copied to a temporary ``09_raft/x.ipynb``.

A student submits notebooks, or a *hand-in file*: the zip archive that ``labkit hand-in`` writes. A *flag* is
a warning that the instructor sees next to the student's points.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import mkdtemp

from grading.classroom.identity import read_origin
from grading.classroom.local_results import manifests_in
from grading.classroom.notebooks import Notebook
from grading.classroom.project_files import python_files
from grading.classroom.submissions import Location, Submission, read_submission
from grading.classroom.unread_files import wrong_format
from grading.content.course import CourseLab
from grading.lms.strays import path_rank
from grading.lms.upload_details import content
from grading.lms.uploads import Upload, listed
from grading.nbval.files import NO_FILE, is_regular
from grading.nbval.students import ClassFolder, Student, lab_of
from labkit.notebook.course.cells import NOTEBOOK_BYTES_MAX
from labkit.notebook.program.project_file import may_be_program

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
    """Everything that one student handed in. Both `problems` and `notes` become flags."""

    student: str
    full_name: str = ""
    labs: list[LabWork] = field(default_factory=list)
    lab_ids: set[str] = field(default_factory=set)
    """The labs for which the student handed in a file, even an unreadable one."""
    problems: list[str] = field(default_factory=list)
    """The reasons why files could not be graded."""
    notes: list[str] = field(default_factory=list)


def read_work(
    folder: ClassFolder, student: Student, labs: Mapping[str, CourseLab], only: str, scratch: Path
) -> StudentWork:
    """Read a student's submissions. If `only` is a lab number, the other labs are left out."""
    work = StudentWork(student.name, notes=list(student.doubts))
    by_lab = _triage_notebooks(work, student, labs, only)
    for lab_id, paths in sorted(by_lab.items()):
        lab_work = _read_lab(folder, student, labs[lab_id], paths, Path(mkdtemp(dir=scratch)))
        work.labs.append(lab_work)
        if lab_work.submission.problem:
            work.problems.append(lab_work.submission.problem)

    _add_metadata(work, student, labs.get(only))
    if not work.labs and not work.problems:
        work.problems.append(_why_nothing_is_graded(student, only))
    return work


def _triage_notebooks(
    work: StudentWork, student: Student, labs: Mapping[str, CourseLab], only: str
) -> dict[str, list[Path]]:
    """Group the gradable notebooks by lab. Record in `work` the labs seen, and why files were left out."""
    by_lab: dict[str, list[Path]] = {}
    for path, upload in student.notebooks().items():
        lab = lab_of(upload, labs)
        if only and lab and lab.id != only:
            continue
        if lab:
            work.lab_ids.add(lab.id)

        if content(upload).problem:
            work.problems.append(content(upload).problem)
        elif lab is None:
            work.notes.append(f"{path.name} was not graded: it is not a notebook of this course")
        else:
            by_lab.setdefault(lab.id, []).append(path)
    return by_lab


def _add_metadata(work: StudentWork, student: Student, only_lab: CourseLab | None) -> None:
    """Add the name and the warnings that ``collect`` recorded, if it wrote the student's folder."""
    for parent in sorted({path.parent for path in student.uploads}):
        origin = read_origin(parent)
        work.full_name = work.full_name or origin.name
        if only_lab is None or parent.name == only_lab.name:
            work.notes += filter(None, [origin.notes, origin.history_notes, origin.uncollected])


def _why_nothing_is_graded(student: Student, only: str) -> str:
    if student.notebooks():
        return f"nothing handed in for lab {only}" if only else "no notebook of this course was handed in"
    names = [path.name for path in student.uploads if path.name not in (NO_FILE, "timestamp.txt")]
    if names:
        return f"{listed(names)} could not be graded: {wrong_format(len(names))}"
    return "nothing handed in: the folder is empty or cannot be read"


def _read_lab(
    folder: ClassFolder, student: Student, lab: CourseLab, notebooks: Sequence[Path], scratch: Path
) -> LabWork:
    target = scratch / lab.name
    target.mkdir()
    # ``path_rank`` ranks paths, with drafts and backups lowest. The best file comes first, and keeps its
    # name. It is the one that is graded if several have equally many answers.
    ranked = sorted(notebooks, key=lambda path: path_rank(lab, student.uploads[path]), reverse=True)
    originals = {}
    for path in [*ranked, *_accompanying_files(folder, student, ranked)]:
        copy = _unused_path(target, path, student.uploads.get(path))
        if is_regular(path) and path.stat().st_size <= NOTEBOOK_BYTES_MAX:
            shutil.copyfile(path, copy)
        else:
            copy.mkdir()  # grading then reports that it is not a regular file
        originals[copy] = path
    location = Location(student.name, lab.name, lab.id, target)
    return LabWork(lab, read_submission(location, lab), originals)


def _accompanying_files(folder: ClassFolder, student: Student, notebooks: Sequence[Path]) -> Iterator[Path]:
    """Yield the student's Python files and hand-in manifests that are next to these notebooks."""
    unshared_paths = folder.own_paths(student)
    for parent in dict.fromkeys(path.parent for path in notebooks):
        if parent in unshared_paths:
            yield from python_files(parent)
            yield from manifests_in(parent)
        else:
            yield from (
                path for path in student.uploads if path.parent == parent and may_be_program(path.name)
            )


def _unused_path(target: Path, path: Path, upload: Upload | None) -> Path:
    """Return an unused path in `target` for a copy. If the file's name is taken, add that of its folder."""
    copy = target / (upload.name if upload and upload.name else path.name)
    number = 1
    while copy.exists():
        number += 1
        name = f"{path.parent.name}-{path.stem}"[:NAME_CHARS_MAX]
        copy = target / f"{name} ({number}){path.suffix}"
    return copy
