"""Find the students among pytest's arguments. They get their names by the rules of ``collect``."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path

from grading.content.course import CourseLab
from grading.lms.layouts import attribute
from grading.lms.named_folders import ADVICE
from grading.lms.staging import content
from grading.lms.uploads import Upload
from grading.nbval.files import NO_FILE, examined, paths_below
from labkit.notebook.course.lab import COURSE

COURSE_FOLDERS = ("labs", COURSE)
HAND_IN_NAME = re.compile(r"lab(\d\d)-hand-in")
COLLECT_FIRST = "sort the files with labkit-grader collect first"
UNNAMED = "the path does not identify a student"


@dataclass
class Student:
    """One student's files, and the doubts about whose they are."""

    name: str
    uploads: dict[Path, Upload] = field(default_factory=dict)
    doubts: list[str] = field(default_factory=list)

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
        folders = {folder for folder in _folders(student) if self._students_below[folder] == 1}
        return folders.union(student.uploads)

    @cached_property
    def _students_below(self) -> Counter[Path]:
        return Counter(folder for student in self.students for folder in _folders(student))


def find_students(
    arguments: Sequence[Path], labs: Mapping[str, CourseLab], is_excluded: Callable[[Path], bool]
) -> ClassFolder:
    """Assign each file at or below the absolute paths `arguments` to a student."""
    course_folders = {*COURSE_FOLDERS, *(lab.name for lab in labs.values())}
    notebook_names = {path.stem for lab in labs.values() for path in lab.lab.folder.glob("*.ipynb")}
    root = _root(arguments, course_folders)
    paths = sorted({path for argument in arguments for path in paths_below(argument, is_excluded)})
    files = [examined(path, root) for path in paths]
    path_by_reader = {file.read: path for file, path in zip(files, paths, strict=True)}

    _, uploads = attribute(files, course_folders | notebook_names, source=root.name)
    if _is_one_students(uploads, course_folders):
        uploads = [Upload(file, root.name) for file in files]

    students: dict[str, Student] = {}
    unowned = []
    for upload in uploads:
        if upload.file.is_notebook and not upload.student:
            upload = _named_by_path(upload, root, course_folders)
        if upload.student:
            student = students.setdefault(upload.student, Student(upload.student))
            student.uploads[path_by_reader[upload.file.read]] = upload
            doubt = upload.origin.notes.replace(ADVICE, COLLECT_FIRST)
            if doubt and doubt not in student.doubts:
                student.doubts.append(doubt)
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


def _is_one_students(uploads: Sequence[Upload], course_folders: Collection[str]) -> bool:
    """Whether the folder holds one person's work, rather than that of a class."""
    work = [upload for upload in uploads if content(upload).lab or content(upload).problem]
    if not work or any(upload.problem for upload in work):
        return False
    names = {upload.student for upload in work if upload.student}
    # In a lab's folder, one other name is a renamed notebook. Several are the layout LAB/STUDENT.ipynb.
    is_renamed = len(names) == 1 and all(_is_in_course(upload, course_folders) for upload in work)
    return is_renamed or not names


def _is_in_course(upload: Upload, course_folders: Collection[str]) -> bool:
    """Whether a file is in a subfolder, and its path has only the course's own folders."""
    folders = set(upload.file.parts[:-1])
    return bool(folders) and folders.issubset(course_folders)


def _named_by_path(upload: Upload, root: Path, course_folders: Collection[str]) -> Upload:
    """Name a file's unknown author after its path, so that it is never added to another student's points."""
    folders = [name for name in upload.file.parts[:-1] if name not in course_folders]
    if upload.problem and folders:
        name = "/".join(folders)
    elif _is_in_course(upload, course_folders):
        name = f"{root.name}/{upload.file.parts[0]}"
    else:
        name = upload.file.path
    return replace(upload, student=name).doubted(upload.problem or UNNAMED)


def _folders(student: Student) -> set[Path]:
    return {folder for path in student.uploads for folder in path.parents}
