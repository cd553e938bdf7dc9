"""List the files in a folder of submissions. Each top-level entry is one of three kinds:

- A *home directory*, as on a JupyterHub. Only its lab files are listed, each with the time of its last save.
- An apparent *copy* of a home directory. All files are listed with that time, and a warning about it.
- Any other file or folder. All files are listed, without times.
"""

import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from itertools import islice
from pathlib import Path

from grading.lms.downloads.files import Download, File, is_ignored, normal, refuse
from grading.lms.downloads.homes import (
    as_if_in_home,
    course_copies,
    has_course_as_child,
    holds_only_homes,
    is_folder,
    is_home,
    is_shared,
    lab_files_in_home,
    subfolders,
    unreadable_folders,
)
from grading.lms.downloads.safe_reading import open_regular_file, read_regular_file
from labkit.support.errors import CourseError

FILES_MAX = 20_000
"""The limit on a download's files. Those in home directories have a limit per home instead."""
HOME_FILES_MAX = 2_000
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
    only: str = ""
    """The number of the only lab to list in home directories, or "" for all labs."""
    all_homes: bool = False
    """True if the instructor declared that every subfolder is a home directory."""

    def files(self, source: Path) -> Iterator[File]:
        """Yield the files in the folder `source`. Raises CourseError if it is unreadable."""
        folders = {path for path in subfolders(source) if path != self.skipped}
        personal = {path for path in folders if not is_shared(path)}
        homes = set(filter(is_home, personal))
        try:
            if self.all_homes or holds_only_homes(source, homes, personal - homes):
                yield from self._list_homes(source)
                return
            children = self._scan(source)
        except OSError as error:
            raise CourseError(f"{source} cannot be read: {error.strerror}.") from error

        # Home directories that were copied here may have lost their owners and login files. The remaining
        # sign is that every folder has the course directly in it.
        may_be_copied_homes = all(has_course_as_child(path, course_copies(path)) for path in personal)
        for path in children:
            if path in homes:
                yield from self._list_home(path)
                continue
            files = self._list_entry(path)
            is_copied_home = may_be_copied_homes and path in personal and _has_one_child(files)
            if is_copied_home:
                files = [as_if_in_home(file, source) for file in files]
            yield from files

    def _list_homes(self, source: Path) -> Iterator[File]:
        """List a folder of home directories. Its hidden folders, such as snapshots, are not entered."""
        for path in sorted(source.iterdir()):
            if path == self.skipped or is_ignored(path.name):
                continue
            if not is_folder(path):
                yield from self._list_entry(path)
            elif not is_shared(path):
                yield from self._list_home(path)

    def _list_home(self, home: Path) -> list[File]:
        unreadable = unreadable_folders(home)
        for folder, reason in unreadable.items():
            name = folder.relative_to(home.parent).as_posix()
            self.download.problems.append(f"{name}/ was not collected: {reason}")
        try:
            files = list(islice(lab_files_in_home(home, self.only), HOME_FILES_MAX + 1))
        except OSError as error:
            self.download.problems.append(f"{home.name}/ was not collected: {error.strerror}")
            return []
        if len(files) > HOME_FILES_MAX:
            problem = f"{home.name}/ was not collected: its labs have more than {HOME_FILES_MAX:,} files"
            self.download.problems.append(problem)
            return []
        if not files and not unreadable:  # an unreadable folder may hold the course
            self.download.skipped_homes.append(home.name)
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
    count = 0
    for file in files:
        accepted.append(file)
        if not file.is_in_home or file.is_home_guessed:
            count += 1
        if count > FILES_MAX:
            advice = " If it holds home directories, pass --homes." if source.is_dir() else ""
            raise CourseError(f"{source} has more than {FILES_MAX:,} files. Nothing was collected.{advice}")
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
