"""Guess whether a downloaded folder holds the work of one student or of several. ``named_folders`` asks this.

In ``submissions/monday/ada/lab.ipynb``, the folders are a wrapper, a section of the class and a student.

The evidence is the roster, the names, and repeated notebooks. A student normally submits each notebook once,
so two folders with the same notebook (``has_copies``) probably belong to two people.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from enum import Enum, auto

from grading.classroom.names import words
from grading.lms.contents import ARCHIVE_SUFFIX
from grading.lms.files import File
from grading.lms.folder_names import SECTION, is_class_folder, may_identify, student_name_in
from grading.lms.submitted_folder import Parts, SubmittedFolder, folders_at
from grading.lms.uploads import has_copies


class FolderKind(Enum):
    """The role of a folder in a download."""

    STUDENT = auto()
    SECTION = auto()
    """A part of the class, such as ``monday/``. Its name tells students with the same name apart."""
    WRAPPER = auto()
    """A folder such as ``submissions/``, which only adds a level above the students or sections."""
    UNCLEAR = auto()
    """A folder that seems to hold several students, but is not recognizable as a section."""


@dataclass(frozen=True)
class FolderClassifier:
    """Classifies the folders of one download."""

    course_names: Collection[str]
    """The names of the course's labs and notebooks, which are not the names of students."""
    known_wrappers: Collection[Parts]
    """The paths of folders that are known to hold many students' submissions."""
    is_on_roster: Callable[[str], bool]

    def possible_students(self, folder: SubmittedFolder) -> dict[str, list[File]]:
        """Return the people that the folder's direct entries may be named after, each with their notebooks.

        ``monday/`` with ``ada.ipynb`` and ``ben/lab.ipynb`` gives "ada" and "ben". In contrast, ``ada/``
        with ``ada_v2.ipynb`` and ``final/lab.ipynb`` gives nobody: those names add only generic words.
        """
        students: dict[str, list[File]] = {}
        folder_words = set(words(student_name_in(folder.name, self.course_names)))
        for file in folder.notebooks:
            name = student_name_in(folder.relative_path(file)[0], self.course_names)
            is_student_number = name.isdecimal() and is_class_folder(folder.name)  # as in students/7/
            new_words = set(words(name)) - folder_words
            if is_student_number or any(map(may_identify, new_words)):
                students.setdefault(name, []).append(file)
        return students

    def kind_of(self, folder: SubmittedFolder, is_alone: bool) -> FolderKind:
        """Classify a folder. `is_alone` means that none of its siblings holds a student's notebook."""
        if folder.parts in self.known_wrappers or folder.stem in self.course_names:
            return FolderKind.WRAPPER
        if self.is_on_roster(folder.stem):
            return FolderKind.STUDENT

        students = self.possible_students(folder)
        if students and is_class_folder(folder.stem):  # a name such as "Tutorial 3" or "submissions"
            return FolderKind.SECTION if SECTION.fullmatch(folder.stem) else FolderKind.WRAPPER
        if any(map(self.is_on_roster, students)):
            return FolderKind.WRAPPER if is_alone else FolderKind.SECTION
        if is_alone and self._holds_a_class(folder):
            return FolderKind.WRAPPER

        # With x/ada/lab.ipynb and x/ben/lab.ipynb, nothing says what x is.
        student_subfolders = [files for files in students.values() if folder.any_in_subfolder(files)]
        return FolderKind.UNCLEAR if has_copies(student_subfolders) else FolderKind.STUDENT

    def may_be_shared(self, folder: SubmittedFolder, student: str, is_among_sections: bool) -> bool:
        """Return True if a folder that was taken to be `student`'s may hold other people's work."""
        students = self.possible_students(folder)
        # Check the roster first, because a student group may have a name that looks like a section name.
        if self.is_on_roster(student):
            return has_copies(files for name, files in students.items() if self.is_on_roster(name))
        if is_among_sections and students:
            return True
        return has_copies(students.values()) or _has_one_named_subfolder(folder, students.values())

    def _holds_a_class(self, folder: SubmittedFolder) -> bool:
        """Return True if the only folder with notebooks at its level holds several students' work."""
        students = self.possible_students(folder)
        if len(students) > 1:
            # An archive needs more evidence, since it may be one student's freely named notebooks.
            return not folder.is_archive or has_copies(students.values())
        return self._only_subfolder_holds_a_class(folder)

    def _only_subfolder_holds_a_class(self, folder: SubmittedFolder) -> bool:
        """Return True if the students are one level further down, as in ``COURSE/submitted/STUDENT/``."""
        subfolders = folders_at(folder.notebooks, folder.depth + 1)
        if len(subfolders) != 1:
            return False
        [subfolder] = subfolders.values()
        students = self.possible_students(subfolder)
        has_student_folders = any(map(subfolder.any_in_subfolder, students.values()))
        is_nbgrader_layout = subfolder.name == "submitted"
        return has_student_folders and (is_nbgrader_layout or has_copies(students.values()))


def _has_one_named_subfolder(folder: SubmittedFolder, notebooks_per_student: Iterable[list[File]]) -> bool:
    """Return True if all notebooks are in one subfolder that could be named after a person.

    The outer folder may then be a section with a single student. Course copies, archives and folders inside
    archives do not count, because students can give them any name.
    """
    notebooks = folder.notebooks
    one_student_has_all = any(len(files) == len(notebooks) for files in notebooks_per_student)
    if folder.is_archive or not one_student_has_all:
        return False

    for file in notebooks:
        child, *below = folder.relative_path(file)
        is_file = not below
        is_course_copy = below[:1] == ["labs"]
        if is_file or is_course_copy or ARCHIVE_SUFFIX.search(child):
            return False
    return True
