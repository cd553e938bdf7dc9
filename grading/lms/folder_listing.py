"""List the files in a folder of submissions. Each top-level entry is one of three kinds:

- A *home directory*, as on a JupyterHub. Only its lab files are listed, each with the time of its last save.
- An apparent *copy* of a home directory. All files are listed with that time, and a warning about it.
- Any other file or folder. All files are listed, without times.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from grading.lms.files import Download, File, is_ignored, normal, refuse
from grading.lms.home_files import as_if_in_home, lab_files_in_home
from grading.lms.homes import course_copies, has_course_as_child, is_folder, is_home, subfolders
from grading.lms.safe_reading import open_regular_file, read_regular_file
from labkit.notebook.course.lab import CourseError

FILES_MAX = 20_000
DEPTH_MAX = 12
"""The number of folder levels that are listed."""
ANY_OWNER = None
"""In place of a user ID, this lets a file be read regardless of who owns it."""


@dataclass
class FolderLister:
    """Lists a folder recursively. In subfolders that look like home directories, it lists only lab files."""

    download: Download
    """Receives the number of ignored files, and the messages about empty folders."""
    skipped: Path | None
    """A subfolder to leave out, such as the one that ``collect`` writes to."""

    def files(self, source: Path) -> Iterator[File]:
        """Yield the files in the folder `source`. Raises CourseError if it is unreadable."""
        courses = {path: course_copies(path) for path in subfolders(source) if path != self.skipped}
        # Home directories that were copied here may have lost their owners and login files. The remaining
        # sign is that every folder has the course directly in it.
        may_be_copied_homes = all(has_course_as_child(path, copies) for path, copies in courses.items())
        try:
            children = self._scan(source)
        except OSError as error:
            raise CourseError(f"{source} cannot be read: {error.strerror}.") from error

        for path in children:
            if path in courses and is_home(path, courses[path]):
                yield from self._list_home(path, courses[path])
                continue
            files = self._list_entry(path)
            is_copied_home = may_be_copied_homes and path in courses and _has_one_child(files)
            if is_copied_home:
                files = [as_if_in_home(file, source) for file in files]
            yield from files

    def _list_home(self, home: Path, courses: list[Path]) -> list[File]:
        files = list(lab_files_in_home(home, courses))
        if not files:
            problem = f"{home.name}/ was not collected: this home directory has no course notebooks"
            self.download.problems.append(problem)
        return files

    def _list_entry(self, path: Path) -> list[File]:
        """List a top-level file or folder of the download."""
        source = path.parent
        files = sorted_within_limit(source, self._walk(path, (normal(path.name),)))
        if not files:
            self.download.problems.append(empty_folder_problem(path.name))
        return files

    def _scan(self, folder: Path) -> list[Path]:
        """Return a folder's visible entries, and count the files in the ignored ones."""
        visible = []
        for path in sorted(folder.iterdir()):
            if path == self.skipped:
                continue
            if is_ignored(path.name):
                self.download.ignored += _file_count(path)
            else:
                visible.append(path)
        return visible

    def _walk(self, path: Path, parts: tuple[str, ...]) -> Iterator[File]:
        """Yield the files at or below `path`. A folder that cannot be listed gives an unreadable "*"."""
        if not is_folder(path):
            yield File(
                parts,
                partial(read_regular_file, path, ANY_OWNER),
                stream=partial(open_regular_file, path, ANY_OWNER),
            )
        elif len(parts) >= DEPTH_MAX:
            yield File((*parts, "*"), partial(refuse, f"it is more than {DEPTH_MAX} levels deep"))
        else:
            try:
                children = self._scan(path)
            except OSError as error:
                yield File((*parts, "*"), partial(refuse, error.strerror or "its folder cannot be read"))
                return
            for child in children:
                yield from self._walk(child, (*parts, normal(child.name)))


def sorted_within_limit(source: Path, files: Iterable[File]) -> list[File]:
    """Sort the files of `source` by path. Raises CourseError as soon as there are too many."""
    accepted = []
    for file in files:
        accepted.append(file)
        if len(accepted) > FILES_MAX:
            raise CourseError(f"{source} has more than {FILES_MAX:,} files. Nothing was collected.")
    return sorted(accepted, key=lambda file: file.parts)


def empty_folder_problem(name: str) -> str:
    """Return the message about a top-level folder that has no files to collect."""
    return f"{name}/ was not collected: it is empty, or has only hidden files"


def _file_count(path: Path) -> int:
    if not is_folder(path):
        return 1
    return sum(len(file_names) for _, _, file_names in os.walk(path))


def _has_one_child(files: Iterable[File]) -> bool:
    """Return True if a top-level folder's files are all in one entry, such as ``ada/COURSE/``."""
    return len({file.parts[1] for file in files if len(file.parts) > 1}) == 1
