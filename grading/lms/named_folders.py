"""Infer who submitted each file from file and folder names. Submissions may be grouped by class section.

For example, in ``submissions/monday/ada/lab.ipynb`` the folders are a wrapper, a section and a student. The
search goes down from the top until it reaches a student. An ``Upload`` is a file together with its student.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from grading.classroom.identity import Origin
from grading.classroom.names import words
from grading.lms.contents import ARCHIVE_SUFFIX
from grading.lms.files import File
from grading.lms.folder_names import SECTION, is_class_folder, may_identify
from grading.lms.uploads import Upload, has_copies, listed

LAYOUT = "files and folders named after students"
COPY_SUFFIX = r"(?: ?\(\d+\)|-Copy\d+)*"
ADVICE = "describe the layout with --pattern, as in '{section}/{student}', or pass --roster"
NOTEBOOK_ENDING = re.compile(rf"(?i){COPY_SUFFIX}(?:\.ipynb{COPY_SUFFIX})*(?:\.json|\.txt)?$")
"""Matches endings such as ".ipynb", " (2).ipynb" and "-Copy1.ipynb.json"."""
GENERIC_NAME = re.compile(r"(?i)lab\d\d-hand-in(?:-\d+)?|^(?:lab[ _-]?\d?\d?[a-g]??|untitled\d*)$")
"""Matches names that identify nobody, such as "lab04-hand-in", "Lab 4a" and "Untitled1"."""
LAB_ENDING = re.compile(r"(?i)[ _-]+(?:lab[ _-]?\d\d?[a-g]?|\d\d[a-g])$")
"""Matches endings such as "_lab4" and "-04a"."""
TIMESTAMP = re.compile(r"20\d\d-\d\d-\d\d|20\d{6}[ T_-]\d{4}")
TIMESTAMP_BYTES_MAX = 1000

Parts = tuple[str, ...]
"""The components of a path."""


class _FolderKind(Enum):
    STUDENT = auto()
    SECTION = auto()
    WRAPPER = auto()
    """A folder such as ``submissions/``, which only adds a level above the students or sections."""
    UNCLEAR = auto()
    """A folder that seems to hold several students, but is not recognizable as a section."""


@dataclass(frozen=True)
class _SubmittedFolder:
    """A folder or archive, with all the files below it. `depth` is the index of its name in their paths."""

    files: Sequence[File]
    depth: int

    @property
    def parts(self) -> Parts:
        return self.files[0].parts[: self.depth + 1]

    @property
    def name(self) -> str:
        return self.parts[-1]

    @property
    def stem(self) -> str:
        """The name without an archive's suffix."""
        return ARCHIVE_SUFFIX.sub("", self.name)

    @property
    def is_archive(self) -> bool:
        return bool(ARCHIVE_SUFFIX.search(self.name))

    @property
    def notebooks(self) -> list[File]:
        return [file for file in self.files if file.is_notebook]

    def relative_path(self, file: File) -> Parts:
        return file.parts[self.depth + 1 :]

    def any_in_subfolder(self, files: Iterable[File]) -> bool:
        return any(len(self.relative_path(file)) > 1 for file in files)


@dataclass(frozen=True)
class NamedFolders:
    """Attributes files to students by file and folder names.

    `course_names` are the names of the labs and notebooks. `containers` are the paths of folders that are
    known to hold many students' submissions.
    """

    course_names: Collection[str]
    containers: Collection[Parts]
    is_on_roster: Callable[[str], bool]

    def uploads(self, files: Sequence[File], depth: int = 0, section: str = "") -> Iterator[Upload]:
        """Yield an ``Upload`` for each file. All files must share their first `depth` path components."""
        with_notebooks = {file.parts[depth] for file in files if file.is_notebook}
        yield from self._of_loose_files(files, depth, section, with_notebooks)

        folders = _folders_at(files, depth)
        submissions = {name for name in with_notebooks if name in folders or self.name_in(name)}
        has_sections = any(SECTION.fullmatch(folder.stem) for folder in folders.values())
        for folder in folders.values():
            kind = self._kind(folder, is_alone=submissions == {folder.name})
            if kind is _FolderKind.STUDENT:
                yield from self._of_student(folder, section, has_sections)
            elif kind is _FolderKind.SECTION:
                yield from self.uploads(folder.files, depth + 1, f"{section} {folder.stem}".strip())
            elif kind is _FolderKind.WRAPPER:
                yield from self.uploads(folder.files, depth + 1, section.strip())
            else:
                yield from self._of_unclear_folder(folder)

    def name_in(self, name: str) -> str:
        """Extract the student's name from a file or folder name: "ada" from ``ada_04a_views.ipynb``."""
        stem = ARCHIVE_SUFFIX.sub("", name)
        stem = NOTEBOOK_ENDING.sub("", stem)
        for course_name in sorted(self.course_names, key=len, reverse=True):
            if stem == course_name:
                return ""
            if course_name != "labs":  # short enough to be part of a person's name
                stem = stem.replace(course_name, "")
        stem = GENERIC_NAME.sub("", stem)
        return LAB_ENDING.sub("", stem).strip(" _-")

    def _kind(self, folder: _SubmittedFolder, is_alone: bool) -> _FolderKind:
        """Classify a folder. `is_alone` means that none of its siblings holds a student's notebook."""
        if folder.parts in self.containers or folder.stem in self.course_names:
            return _FolderKind.WRAPPER
        if self.is_on_roster(folder.stem):
            return _FolderKind.STUDENT

        children = self._named_children(folder)
        if children and is_class_folder(folder.stem):
            return _FolderKind.SECTION if SECTION.fullmatch(folder.stem) else _FolderKind.WRAPPER
        if any(map(self.is_on_roster, children)):
            return _FolderKind.WRAPPER if is_alone else _FolderKind.SECTION
        if is_alone and self._holds_a_class(folder):
            return _FolderKind.WRAPPER

        subfolders = filter(folder.any_in_subfolder, children.values())
        return _FolderKind.UNCLEAR if has_copies(subfolders) else _FolderKind.STUDENT

    def _holds_a_class(self, folder: _SubmittedFolder) -> bool:
        """Return True if a download's only folder holds the work of several students rather than one."""
        children = self._named_children(folder)
        if len(children) > 1:
            return not folder.is_archive or has_copies(children.values())

        # The students may be one level further down, as in nbgrader's COURSE/submitted/STUDENT/.
        subfolders = _folders_at(folder.notebooks, folder.depth + 1)
        if len(subfolders) != 1:
            return False
        [subfolder] = subfolders.values()
        students = self._named_children(subfolder)
        has_student_folders = any(map(subfolder.any_in_subfolder, students.values()))
        return has_student_folders and (subfolder.name == "submitted" or has_copies(students.values()))

    def _named_children(self, folder: _SubmittedFolder) -> dict[str, list[File]]:
        """Group a folder's notebooks by the first path component below that folder.

        Keep a component only if it could name a person who is not already identified by the folder's name.
        """
        children: dict[str, list[File]] = {}
        folder_words = set(words(self.name_in(folder.name)))
        for file in folder.notebooks:
            name = self.name_in(folder.relative_path(file)[0])
            is_student_number = name.isdecimal() and is_class_folder(folder.name)
            new_words = set(words(name)) - folder_words
            if is_student_number or any(map(may_identify, new_words)):
                children.setdefault(name, []).append(file)
        return children

    def _of_loose_files(
        self, files: Sequence[File], depth: int, section: str, with_notebooks: set[str]
    ) -> Iterator[Upload]:
        """Attribute the files that are not in a folder at this depth.

        `with_notebooks` has the names at this depth that are notebooks or contain one. Another file, such as
        ada.pdf, is attributed only if its student has a notebook here or is on the roster.
        """
        students = {self.name_in(name) for name in with_notebooks}
        loose_files = [file for file in files if len(file.parts) == depth + 1]
        for name, same_name in _group_by_part(loose_files, depth).items():
            without_suffix, _, _ = name.rpartition(".")
            student = self.name_in(name if name in with_notebooks else without_suffix)
            if student and student not in students and not self.is_on_roster(student):
                student = ""
            for file in same_name:
                yield _upload(file, depth, student, section)

    def _of_unclear_folder(self, folder: _SubmittedFolder) -> Iterator[Upload]:
        students = listed(self._named_children(folder))
        problem = f"{folder.name} seems to hold several students ({students}); {ADVICE}"
        for file in folder.files:
            yield Upload(file, layout=LAYOUT, problem=problem)

    def _of_student(self, folder: _SubmittedFolder, section: str, has_sections: bool) -> Iterator[Upload]:
        """Attribute a folder to one student. `has_sections` means that its level of the tree has sections."""
        student = self.name_in(folder.name) if folder.is_archive else folder.name
        doubt = ""
        if self._may_be_shared(folder, student, has_sections):
            others = listed(self._named_children(folder))
            doubt = f"{folder.name} was taken to be one student, but may be the folder of {others}; {ADVICE}"

        times = {} if folder.is_archive else _nbgrader_times(folder)
        for file in folder.files:
            upload = _upload(file, folder.depth, student, section)
            upload = replace(upload, time=times.get(file.parts[:-1], ""))
            yield upload.doubted(doubt) if doubt else upload

    def _may_be_shared(self, folder: _SubmittedFolder, student: str, has_sections: bool) -> bool:
        """Return True if a folder that was taken to be `student`'s may hold other people's work."""
        children = self._named_children(folder)
        # Check the roster first, because a student group may have a name that looks like a section name.
        if self.is_on_roster(student):
            return has_copies(files for name, files in children.items() if self.is_on_roster(name))
        if has_sections and children:
            return True
        return has_copies(children.values()) or _has_one_named_subfolder(folder, children.values())


def _upload(file: File, depth: int, student: str, section: str) -> Upload:
    entry = "/".join(file.parts[: depth + 1])
    upload = Upload(file, student, Origin(section=section), layout=LAYOUT, entry=entry)
    if TIMESTAMP.search(student):
        doubt = f"{student} seems to name an attempt, not a student; use --pattern with {{time}}"
        return upload.doubted(doubt)
    return upload


def _has_one_named_subfolder(folder: _SubmittedFolder, children: Iterable[list[File]]) -> bool:
    """Return True if all notebooks are in one subfolder that could be named after a person.

    The outer folder may then be a section with a single student. Course copies, archives and folders inside
    archives do not count, because students can give them any name.
    """
    notebooks = folder.notebooks
    one_child_has_all = any(len(files) == len(notebooks) for files in children)
    if folder.is_archive or not one_child_has_all:
        return False

    for file in notebooks:
        child, *below = folder.relative_path(file)
        if not below or below[0] == "labs" or ARCHIVE_SUFFIX.search(child):
            return False
    return True


def _folders_at(files: Sequence[File], depth: int) -> dict[str, _SubmittedFolder]:
    nested = [file for file in files if len(file.parts) > depth + 1]
    return {name: _SubmittedFolder(group, depth) for name, group in _group_by_part(nested, depth).items()}


def _group_by_part(files: Sequence[File], depth: int) -> dict[str, list[File]]:
    groups: dict[str, list[File]] = {}
    for file in files:
        groups.setdefault(file.parts[depth], []).append(file)
    return groups


def _nbgrader_times(folder: _SubmittedFolder) -> dict[Parts, str]:
    """Read each ``LAB/timestamp.txt`` in a student's folder. Return the times by the path of LAB."""
    times = {}
    for file in folder.files:
        _, *path_in_lab = folder.relative_path(file)
        if path_in_lab == ["timestamp.txt"]:
            times[file.parts[:-1]] = _time_in(file)
    return times


def _time_in(file: File) -> str:
    """Return the text of a timestamp file. An empty or unreadable one gives "?", which ``grade`` flags."""
    try:
        return file.read(TIMESTAMP_BYTES_MAX, True).decode("utf-8-sig").strip() or "?"
    except ValueError:
        return "?"
