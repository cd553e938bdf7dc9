"""The files of a class, grouped by student, as ``students.find_students`` returns them."""

from collections import Counter
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from grading.classroom.reading.hand_in_archives import ExtractionFolder
from grading.lms.attribution.folder_names import without_versions
from grading.lms.attribution.named_folders import ADVICE
from grading.lms.attribution.uploads import Upload, has_copies, listed
from grading.lms.downloads.files import File

COLLECT_FIRST = "sort the files with labkit-grader collect first"
MERGED_DOUBT = "{} were taken to be one student's work"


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
    storage: ExtractionFolder | None = None
    """Holds the unpacked members of archives for as long as this object exists."""
    skipped_homes: list[str] = field(default_factory=list)
    """The names of the home directories that have nothing of the course."""

    def namesakes(self, student: Student) -> list[str]:
        """Return the other students whose names differ only in words such as "final" or "part2"."""
        names = self._names_by_plain_name.get(without_versions(student.name), ())
        return [name for name in names if name != student.name]

    @cached_property
    def _names_by_plain_name(self) -> dict[str, list[str]]:
        names: dict[str, list[str]] = {}
        for student in self.students:
            if plain_name := without_versions(student.name):
                names.setdefault(plain_name, []).append(student.name)
        return names

    def own_paths(self, student: Student) -> set[Path]:
        """Return the student's files, and the folders that hold no other student's file."""
        folders = {
            folder for folder in _ancestor_folders(student) if self._student_counts_by_folder[folder] == 1
        }
        return folders.union(student.uploads)

    @cached_property
    def _student_counts_by_folder(self) -> Counter[Path]:
        return Counter(folder for student in self.students for folder in _ancestor_folders(student))


def _ancestor_folders(student: Student) -> set[Path]:
    return {folder for path in student.uploads for folder in path.parents}
