"""Find the students among pytest's arguments, before the nbval plugin grades their notebooks.

For example, ``pytest --nbval-lax class/`` with ``class/ada/lab.ipynb`` and ``class/ben.ipynb`` has the
students "ada" and "ben". The names come from ``attribute``, as in ``labkit-grader collect``. It returns an
``Upload`` for each file: the file with the student that its path suggests. Three corrections follow:

1. If the whole folder is one person's work, the student is named after that folder.
2. A subfolder that seems to hold several people's copies of a notebook does not count as one student.
3. A notebook that still has no student is graded under a name made from its path.

A *doubt* is a warning to the instructor that such a guess may be wrong.
"""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path

from grading.content.course import CourseLab
from grading.lms.files import File
from grading.lms.folder_names import without_versions
from grading.lms.layouts import attribute
from grading.lms.named_folders import ADVICE
from grading.lms.upload_details import content
from grading.lms.uploads import Upload, has_copies, listed
from grading.nbval.files import NO_FILE, examined, paths_below
from labkit.notebook.course.lab import COURSE

COURSE_FOLDERS = ("labs", COURSE)
HAND_IN_NAME = re.compile(r"lab(\d\d)-hand-in")
"""Matches the name of the archive that ``labkit hand-in`` writes, and captures the lab's number."""
DOWNLOAD_NUMBER = re.compile(r"(?:\(\d+\)|-\d+)\.\w+$")
"""Matches the ending that a browser gives to a repeated file name, as in "lab (1).zip" or "lab-1.zip"."""
COLLECT_FIRST = "sort the files with labkit-grader collect first"
MERGED_DOUBT = "{} were taken to be one student's work"
UNNAMED_DOUBT = "the path does not identify a student"


@dataclass
class Student:
    """One student's files, and the doubts about whose they are."""

    name: str
    uploads: dict[Path, Upload] = field(default_factory=dict)

    @property
    def doubts(self) -> list[str]:
        """The reasons why the files may not all be this student's."""
        # ``ADVICE`` suggests options of ``collect``, which pytest does not have.
        doubts = [upload.origin.notes.replace(ADVICE, COLLECT_FIRST) for upload in self.uploads.values()]

        # An entry is the path that named the student. If two, such as ada/ and ada.zip, have the same
        # notebook, they may be from different people.
        entries: dict[str, list[File]] = {}
        for upload in self.notebooks().values():
            entries.setdefault(upload.entry, []).append(upload.file)
        if has_copies(entries.values()):
            doubts.append(MERGED_DOUBT.format(listed(entries)))
        return list(dict.fromkeys(filter(None, doubts)))

    def notebooks(self) -> dict[Path, Upload]:
        """Return the notebooks and archives, including those that cannot be read."""
        return {path: upload for path, upload in self.uploads.items() if upload.file.is_notebook}


@dataclass
class ClassFolder:
    """The students in the folder `root`, sorted by name, and the files that belong to none of them."""

    root: Path
    students: list[Student] = field(default_factory=list)
    unowned: list[str] = field(default_factory=list)

    def own_paths(self, student: Student) -> set[Path]:
        """Return the student's files, and the folders that hold no other student's file."""
        folders = {
            folder for folder in _ancestor_folders(student) if self._student_counts_by_folder[folder] == 1
        }
        return folders.union(student.uploads)

    @cached_property
    def _student_counts_by_folder(self) -> Counter[Path]:
        return Counter(folder for student in self.students for folder in _ancestor_folders(student))


def find_students(
    arguments: Sequence[Path], labs: Mapping[str, CourseLab], is_excluded: Callable[[Path], bool]
) -> ClassFolder:
    """Assign each file at or below the absolute paths `arguments` to a student."""
    course_folders = {*COURSE_FOLDERS, *(lab.name for lab in labs.values())}
    notebook_names = {path.stem for lab in labs.values() for path in lab.lab.folder.glob("*.ipynb")}
    root = _root(arguments, course_folders)
    paths = sorted({path for argument in arguments for path in paths_below(argument, is_excluded)})
    files = [examined(path, root) for path in paths]
    # ``attribute`` returns copies of the files, and normalizes their paths. Only `read` stays the same.
    path_by_reader = {file.read: path for file, path in zip(files, paths, strict=True)}

    _, uploads = attribute(files, course_folders | notebook_names, source=root.name)
    if _belongs_to_one_student(uploads, course_folders):
        uploads = _as_one_student(uploads, root.name)

    located = [(path_by_reader[upload.file.read], upload) for upload in _unassign_shared_folders(uploads)]
    return _group_by_student(located, root, course_folders)


def _group_by_student(
    uploads: Sequence[tuple[Path, Upload]], root: Path, course_folders: Collection[str]
) -> ClassFolder:
    """Group (path on disk, upload) pairs by student. Every notebook gets a student, if only a placeholder.

    A file named ``NO_FILE`` stands for an empty folder, so it is not reported as unowned.
    """
    students: dict[str, Student] = {}
    unowned = []
    for path, upload in uploads:
        if upload.file.is_notebook and not upload.student:
            upload = _named_by_path(upload, root, course_folders)
        if upload.student:
            student = students.setdefault(upload.student, Student(upload.student))
            student.uploads[path] = upload
        elif not upload.is_metadata and upload.file.parts[-1] != NO_FILE:
            unowned.append(upload.file.path)
    by_name = sorted(students.values(), key=lambda student: student.name.casefold())
    return ClassFolder(root, by_name, unowned)


def lab_of(upload: Upload, labs: Mapping[str, CourseLab]) -> CourseLab | None:
    """Return the lab that a notebook or archive is for. An unreadable file is identified by its path."""
    if not content(upload).problem:
        return labs.get(content(upload).lab or "")
    if named := HAND_IN_NAME.search(upload.file.path):
        return labs.get(named[1])
    return next((lab for lab in labs.values() if lab.name in upload.file.path), None)


def _root(arguments: Sequence[Path], course_folders: Collection[str]) -> Path:
    """Return the innermost folder that holds all arguments, and is not part of the course."""
    root = Path(os.path.commonpath([path if path.is_dir() else path.parent for path in arguments]))
    while root.name in course_folders:
        root = root.parent
    return root


def _belongs_to_one_student(uploads: Sequence[Upload], course_folders: Collection[str]) -> bool:
    """Whether the folder holds one person's work, rather than that of a class."""
    work = [upload for upload in uploads if content(upload).lab or content(upload).problem]
    has_unclear_layout = any(upload.problem for upload in work)
    if not work or has_unclear_layout:
        return False
    if _names_nobody(work):
        return not _has_repeated_downloads(work)
    return _are_renamed_notebooks(work, course_folders)


def _names_nobody(work: Sequence[Upload]) -> bool:
    """Whether the paths give no student's name, or only one generic name such as "backup"."""
    names = {upload.student for upload in work if upload.student}
    personal_names = map(without_versions, names)  # a generic name becomes ""
    return len(names) <= 1 and not any(personal_names)


def _are_renamed_notebooks(work: Sequence[Upload], course_folders: Collection[str]) -> bool:
    """Whether the apparent students are just names that one person gave to the notebooks in a lab's folder.

    If a notebook is there twice, the layout is LAB/STUDENT.ipynb instead.
    """
    is_in_course = all(_is_in_course(upload, course_folders) for upload in work)
    renamed_labs = {content(upload).lab for upload in work if upload.student}
    return is_in_course and len(renamed_labs) == 1 and not _repeats_a_notebook(work)


def _has_repeated_downloads(work: Sequence[Upload]) -> bool:
    """Whether a browser has numbered several students' files of the same name, as in ``lab (1).zip``."""
    numbered = any(DOWNLOAD_NUMBER.search(upload.file.path) for upload in work)
    return numbered and _repeats_a_notebook(work)


def _repeats_a_notebook(uploads: Sequence[Upload]) -> bool:
    return has_copies([upload.file] for upload in uploads)


def _as_one_student(uploads: Sequence[Upload], student: str) -> list[Upload]:
    named = {upload.student: upload.file.path for upload in uploads if upload.student and content(upload).lab}
    doubt = MERGED_DOUBT.format(listed(named.values())) if len(named) > 1 else ""
    return [Upload(upload.file, student).doubted(doubt) for upload in uploads]


def _unassign_shared_folders(uploads: Sequence[Upload]) -> list[Upload]:
    """Clear the student of a folder that may be shared, if it directly holds the same notebook twice.

    Otherwise ``x/ada.ipynb`` and ``x/ben.ipynb`` would both belong to "x", and only one would be graded.
    """
    doubted: dict[str, list[Upload]] = {}
    for upload in uploads:
        is_directly_inside = "/".join(upload.file.parts[:-1]) == upload.entry
        may_be_shared = ADVICE in upload.origin.notes  # the warning about such a folder ends with this advice
        if is_directly_inside and may_be_shared:
            doubted.setdefault(upload.student, []).append(upload)

    shared = {student for student, group in doubted.items() if _repeats_a_notebook(group)}
    return [Upload(upload.file) if upload.student in shared else upload for upload in uploads]


def _is_in_course(upload: Upload, course_folders: Collection[str]) -> bool:
    """Whether a file is in a subfolder, and its path has only the course's own folders."""
    folders = set(upload.file.parts[:-1])
    return bool(folders) and folders.issubset(course_folders)


def _named_by_path(upload: Upload, root: Path, course_folders: Collection[str]) -> Upload:
    """Name a file's unknown author after its path, so that it is never added to another student's points."""
    folders = [name for name in upload.file.parts[:-1] if name not in course_folders]
    if upload.problem and folders:  # an unclear layout: x/ada/lab.ipynb gives "x/ada"
        name = "/".join(folders)
    elif _is_in_course(upload, course_folders) and not DOWNLOAD_NUMBER.search(upload.file.path):
        name = f"{root.name}/{upload.file.parts[0]}"  # keeps the notebooks of one course folder together
    else:
        name = upload.file.path
    return replace(upload, student=name).doubted(upload.problem or UNNAMED_DOUBT)


def _ancestor_folders(student: Student) -> set[Path]:
    return {folder for path in student.uploads for folder in path.parents}
