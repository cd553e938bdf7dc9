"""Infer who submitted each file from names that people chose, rather than a system such as Canvas.

``layouts.attribute`` calls this module, and gets an ``Upload`` for each file:

    submissions/monday/ada/lab.ipynb    student "ada", in the class section "monday"
    submissions/ben_04a_views.ipynb     student "ben"

The search goes down from the top until it reaches a student. On the way, it enters sections, and *wrappers*
such as ``submissions/``, which only add a level. `FolderClassifier` decides which folder is which.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from grading.classroom.people.identity import Origin
from grading.classroom.people.names import words
from grading.lms.attribution.folder_names import SECTION, is_class_folder, may_identify, student_name_in
from grading.lms.attribution.submitted_folder import Parts, SubmittedFolder, folders_at, group_by_part
from grading.lms.attribution.uploads import Upload, has_copies, listed
from grading.lms.downloads.archives import ARCHIVE_SUFFIX
from grading.lms.downloads.files import File
from labkit.support.interpreter.decoding import decode

LAYOUT = "files and folders named after students"
"""The name of this naming scheme in the output of ``collect``."""
ADVICE = "describe the layout with --pattern, as in '{section}/{student}', or pass --roster"
TIMESTAMP = re.compile(r"20\d\d-\d\d-\d\d|20\d{6}[ T_-]\d{4}")
"""Matches a date in a name, such as "2027-02-01" or "20270201-2359"."""
TIMESTAMP_BYTES_MAX = 1000


class _FolderLevel:
    """The entries of one folder, by name. `depth` is the index of those names in the paths of `files`."""

    def __init__(self, files: Sequence[File], depth: int, section: str) -> None:
        self.depth = depth
        self.section = section
        self.folders = folders_at(files, depth)
        self.loose_files = group_by_part([file for file in files if len(file.parts) == depth + 1], depth)
        self.notebook_entries = {file.parts[depth] for file in files if file.is_notebook}
        """The names of the entries that are a notebook or contain one."""
        self.has_sections = any(SECTION.fullmatch(folder.stem) for folder in self.folders.values())


@dataclass(frozen=True)
class NamedFolders:
    """Attributes files to students by file and folder names.

    `course_names` are the names of the labs and notebooks. `containers` are the paths of folders that are
    already known to be wrappers.
    """

    course_names: Collection[str]
    containers: Collection[Parts]
    is_on_roster: Callable[[str], bool]

    def uploads(self, files: Sequence[File], depth: int = 0, section: str = "") -> Iterator[Upload]:
        """Yield an ``Upload`` for each file.

        The method calls itself for each wrapper and section. `files` are then those below that folder,
        `depth` is the number of folders entered so far, and `section` names the sections among them.
        """
        level = _FolderLevel(files, depth, section)
        yield from self._attribute_loose_files(level)

        # A loose notebook whose name identifies nobody, such as lab.ipynb, is not a submission.
        submissions = {name for name in level.notebook_entries if name in level.folders or self.name_in(name)}
        for folder in level.folders.values():
            kind = self._classifier.kind_of(folder, is_alone=submissions == {folder.name})
            if kind is FolderKind.STUDENT:
                yield from self._attribute_student_folder(folder, level)
            elif kind is FolderKind.SECTION:
                yield from self.uploads(folder.files, depth + 1, f"{section} {folder.stem}".strip())
            elif kind is FolderKind.WRAPPER:
                yield from self.uploads(folder.files, depth + 1, section.strip())
            else:
                yield from self._leave_unattributed(folder)

    def name_in(self, name: str) -> str:
        """Extract the student's name from a file or folder name: "ada" from ``ada_04a_views.ipynb``."""
        return student_name_in(name, self.course_names)

    @property
    def _classifier(self) -> FolderClassifier:
        return FolderClassifier(self.course_names, self.containers, self.is_on_roster)

    def _attribute_loose_files(self, level: _FolderLevel) -> Iterator[Upload]:
        students_with_notebooks = {self.name_in(name) for name in level.notebook_entries}
        for name, files in level.loose_files.items():
            if name in level.notebook_entries:
                student = self.name_in(name)
            else:
                student = self._owner_of_attachment(name, students_with_notebooks)
            for file in files:
                yield _upload(file, level.depth, student, level.section)

    def _owner_of_attachment(self, name: str, students_with_notebooks: set[str]) -> str:
        """Return "ada" for a file such as ada.pdf if she has a notebook or is on the roster, or else ""."""
        without_suffix, _, _ = name.rpartition(".")
        student = self.name_in(without_suffix)
        if student and (student in students_with_notebooks or self.is_on_roster(student)):
            return student
        return ""

    def _leave_unattributed(self, folder: SubmittedFolder) -> Iterator[Upload]:
        """Yield uploads without a student, with a message that asks the instructor for the layout."""
        students = listed(self._classifier.possible_students(folder))
        problem = f"{folder.name} seems to hold several students ({students}); {ADVICE}"
        for file in folder.files:
            yield Upload(file, layout=LAYOUT, problem=problem)

    def _attribute_student_folder(self, folder: SubmittedFolder, level: _FolderLevel) -> Iterator[Upload]:
        """Give all of a folder's files to one student, with a warning if they may be several people's."""
        student = self.name_in(folder.name) if folder.is_archive else folder.name
        doubt = ""
        if may_be_shared(self._classifier, folder, student, is_among_sections=level.has_sections):
            others = listed(self._classifier.possible_students(folder))
            doubt = f"{folder.name} was taken to be one student, but may be the folder of {others}; {ADVICE}"

        times = {} if folder.is_archive else _nbgrader_times(folder)
        for file in folder.files:
            upload = _upload(file, folder.depth, student, level.section)
            upload = replace(upload, time=times.get(file.parts[:-1], ""))
            yield upload.with_warning(doubt) if doubt else upload


def _upload(file: File, depth: int, student: str, section: str) -> Upload:
    """Attribute a file to `student`, whose name was found in the path component at `depth`."""
    entry = "/".join(file.parts[: depth + 1])
    upload = Upload(file, student, Origin(section=section), layout=LAYOUT, entry=entry)
    if TIMESTAMP.search(student):
        doubt = f"{student} seems to name an attempt, not a student; use --pattern with {{time}}"
        return upload.with_warning(doubt)
    return upload


def _nbgrader_times(folder: SubmittedFolder) -> dict[Parts, str]:
    """Read each ``LAB/timestamp.txt`` in a student's folder. Return the times by the path of LAB."""
    times = {}
    for file in folder.files:
        _, *path_in_lab = folder.relative_path(file)
        if path_in_lab == ["timestamp.txt"]:
            times[file.parts[:-1]] = _time_in(file)
    return times


def _time_in(file: File) -> str:
    """Return the text of a timestamp file. An empty or unreadable one gives "?", which ``grade`` flags."""
    truncate = True  # not every reader takes keywords
    try:
        return decode(file.read(TIMESTAMP_BYTES_MAX, truncate), file.path).strip() or "?"
    except ValueError:
        return "?"


def may_be_shared(
    classifier: FolderClassifier, folder: SubmittedFolder, student: str, is_among_sections: bool
) -> bool:
    """Return True if a folder that was taken to be `student`'s may hold other people's work.

    For example, ``x/`` is suspicious in these cases:

    - ``x/ada.ipynb`` and ``x/ben.ipynb`` are copies of the same course notebook (``has_copies``).
    - It holds ``ada.ipynb``, and is next to sections of the class such as ``monday/``. Then x is probably a
      section too, and Ada is its student.
    - All its notebooks are in ``x/ada/``, so it may be a section with one student.
    """
    # ``x/ada.ipynb`` and ``x/ben/lab.ipynb`` give "ada" and "ben", each with a list of their notebooks.
    students = classifier.possible_students(folder)
    # The roster confirms that x is a student or a group, even if it looks like a section. Only strong
    # evidence outweighs that: copies of a notebook under two names that are on the roster as well.
    if classifier.is_on_roster(student):
        return has_copies(files for name, files in students.items() if classifier.is_on_roster(name))
    if is_among_sections and students:
        return True
    return has_copies(students.values()) or _has_one_named_subfolder(folder, students.values())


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


# -- Telling wrappers, sections and students apart -------------------------------------------------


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
    """Classifies the folders of one download.

    In ``submissions/monday/ada/lab.ipynb``, the folders are a wrapper, a section of the class and a student.

    The evidence is the roster, the names, and repeated notebooks. A student normally submits each notebook
    once, so two folders with the same notebook (``has_copies``) probably belong to two people.
    """

    course_names: Collection[str]
    """The names of the course's labs and notebooks, which are not the names of students."""
    known_wrappers: Collection[Parts]
    """The paths of folders that are known to hold many students' submissions."""
    is_on_roster: Callable[[str], bool]

    def kind_of(self, folder: SubmittedFolder, is_alone: bool) -> FolderKind:
        """Classify a folder. `is_alone` means that none of its siblings holds a student's notebook.

        The first rule that applies decides. For example:

            09_raft/...                                             WRAPPER
            ada/...                 with Ada on the roster          STUDENT
            Tutorial 3/ada.ipynb                                    SECTION
            submissions/ada.ipynb                                   WRAPPER
            x/ada.ipynb             with Ada on the roster          WRAPPER if x is alone, else SECTION
            x/{ada,ben}.ipynb       if x is alone                   WRAPPER
            x/{ada,ben}/lab.ipynb                                   UNCLEAR
            x/lab.ipynb                                             STUDENT
        """
        if folder.parts in self.known_wrappers or folder.stem in self.course_names:
            return FolderKind.WRAPPER
        if self.is_on_roster(folder.stem):
            return FolderKind.STUDENT

        students = self.possible_students(folder)
        if students and is_class_folder(folder.stem):  # a name such as "Tutorial 3" or "submissions"
            return FolderKind.SECTION if SECTION.fullmatch(folder.stem) else FolderKind.WRAPPER
        if any(map(self.is_on_roster, students)):
            return FolderKind.WRAPPER if is_alone else FolderKind.SECTION
        if is_alone and self._has_several_students(folder):
            return FolderKind.WRAPPER

        # With x/ada/lab.ipynb and x/ben/lab.ipynb, nothing says what x is.
        student_subfolders = [files for files in students.values() if folder.any_in_subfolder(files)]
        return FolderKind.UNCLEAR if has_copies(student_subfolders) else FolderKind.STUDENT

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

    def _has_several_students(self, folder: SubmittedFolder) -> bool:
        """Return True if the only folder with notebooks at its level holds several students' work."""
        students = self.possible_students(folder)
        if len(students) > 1:
            # An archive needs more evidence, since it may be one student's freely named notebooks.
            return not folder.is_archive or has_copies(students.values())
        return self._only_subfolder_has_several_students(folder)

    def _only_subfolder_has_several_students(self, folder: SubmittedFolder) -> bool:
        """Return True if the students are one level further down, as in ``COURSE/submitted/STUDENT/``."""
        subfolders = folders_at(folder.notebooks, folder.depth + 1)
        if len(subfolders) != 1:
            return False
        [subfolder] = subfolders.values()
        students = self.possible_students(subfolder)
        has_student_folders = any(map(subfolder.any_in_subfolder, students.values()))
        is_nbgrader_layout = subfolder.name == "submitted"
        return has_student_folders and (is_nbgrader_layout or has_copies(students.values()))
