"""List the files in a download of submissions, which is a zip archive or a folder.

``collect`` calls ``open_download``, and gets a ``File`` for each path, such as ("ada", "lab.ipynb"), with a
function that reads it later.

To prevent path traversal, archive members are read into memory, never extracted to their stored paths.

A folder may hold the students' home directories, as on a JupyterHub. Then only the lab files in each copy of
the course are listed, and the time when a file was last written serves as its submission time.
"""

from __future__ import annotations

import os
import zipfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from grading.classroom.project_files import python_files
from grading.lms.files import Download, File, is_ignored, member, normal, refuse, split
from grading.lms.homes import (
    COURSE_DEPTH_MAX,
    HOMES_FOLDER,
    LOGIN_FILES,
    course_copies,
    has_course_as_child,
    is_folder,
    is_home,
    subfolders,
)
from grading.lms.safe_reading import (
    UTF8_NAMES,
    entry_name,
    open_entry,
    open_regular_file,
    read_entry,
    read_regular_file,
)
from labkit.notebook.course.lab import CourseError
from labkit.notebook.program.project import PROJECT_FILE

__all__ = [
    "COURSE_DEPTH_MAX",
    "DEPTH_MAX",
    "FILES_MAX",
    "HOMES_FOLDER",
    "LOGIN_FILES",
    "TOTAL_BYTES_MAX",
    "UTF8_NAMES",
    "File",
    "files_in",
    "in_archive",
    "notebook_file",
    "open_download",
]

FILES_MAX = 20_000
TOTAL_BYTES_MAX = 2_000_000_000
"""The limit on a download's notebooks and programs. ``contents.Examiner`` enforces it as it reads them."""
DEPTH_MAX = 12
"""The number of folder levels that are listed."""
_ANY_OWNER = None
"""In place of a user ID, this lets a file be read regardless of who owns it."""


@contextmanager
def open_download(source: Path, *, without: Path | None = None) -> Iterator[Download]:
    """Open a folder or zip archive and list its files, skipping the subfolder `without`.

    Raises CourseError if the source is unreadable or has too many files.
    """
    download = Download()
    if source.is_dir():
        lister = _FolderLister(download, without.resolve() if without else None)
        download.files = _sorted_within_limit(source, lister.files(source.resolve()))
        yield download
        return

    if not source.is_file():
        raise CourseError(f"{source} is not a zip archive, a folder or a notebook.")
    try:
        archive = zipfile.ZipFile(source)
    except (zipfile.BadZipFile, OSError, ValueError, NotImplementedError) as error:
        raise CourseError(f"{source} is not a readable zip archive ({error}). Download it again.") from None
    with archive:
        download.files = _sorted_within_limit(source, in_archive(archive, download))
        download.problems += _empty_folders_in(archive, download.files)
        yield download


@contextmanager
def files_in(source: Path, *, without: Path | None = None) -> Iterator[list[File]]:
    """Like `open_download`, but yield only the files, sorted by path."""
    with open_download(source, without=without) as download:
        yield download.files


def notebook_file(path: Path) -> File:
    """Return a `File` for a path that was passed directly on the command line."""
    return File((normal(path.name),), partial(read_regular_file, path.resolve(), _ANY_OWNER))


def in_archive(archive: zipfile.ZipFile, download: Download) -> Iterator[File]:
    """Yield the files in a zip archive.

    Hidden and tool-generated files are skipped and counted in ``download.ignored``.
    """
    for entry in archive.infolist():
        if entry.filename.endswith(("/", "\\")):
            continue
        file = member(entry_name(entry), partial(read_entry, archive, entry))
        if file is None:
            download.ignored += 1
        else:
            yield replace(file, stream=partial(open_entry, archive, entry))


def _sorted_within_limit(source: Path, files: Iterable[File]) -> list[File]:
    accepted = []
    for file in files:
        accepted.append(file)
        if len(accepted) > FILES_MAX:
            raise CourseError(f"{source} has more than {FILES_MAX:,} files. Nothing was collected.")
    return sorted(accepted, key=lambda file: file.parts)


def _empty_folders_in(archive: zipfile.ZipFile, files: Iterable[File]) -> list[str]:
    """Return a message for each top-level folder of the archive that has none of the listed `files`."""
    paths = (split(entry_name(entry)) for entry in archive.infolist())
    top_level_names = {parts[0] for parts in paths if parts}
    empty = sorted(top_level_names - {file.parts[0] for file in files})
    return [_empty_folder_problem(name) for name in empty if not is_ignored(name)]


def _empty_folder_problem(name: str) -> str:
    return f"{name}/ was not collected: it is empty, or has only hidden files"


@dataclass
class _FolderLister:
    """Lists a folder recursively. In subfolders that look like home directories, it lists only lab files."""

    download: Download
    """Receives the number of ignored files, and the messages about empty folders."""
    skipped: Path | None
    """A subfolder to leave out, such as the one that ``collect`` writes to."""

    def files(self, source: Path) -> Iterator[File]:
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
            else:
                yield from self._list_entry(path, may_be_copied_home=may_be_copied_homes and path in courses)

    def _list_home(self, home: Path, courses: list[Path]) -> list[File]:
        files = list(_lab_files_in_home(home, courses))
        if not files:
            problem = f"{home.name}/ was not collected: this home directory has no course notebooks"
            self.download.problems.append(problem)
        return files

    def _list_entry(self, path: Path, may_be_copied_home: bool) -> list[File]:
        """List a top-level file or folder of the download."""
        source = path.parent
        files = _sorted_within_limit(source, self._walk(path, (normal(path.name),)))
        if not files:
            self.download.problems.append(_empty_folder_problem(path.name))

        child_names = {file.parts[1] for file in files if len(file.parts) > 1}
        if may_be_copied_home and len(child_names) == 1:  # the folder holds nothing but the course
            return [_as_if_in_home(file, source) for file in files]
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
                partial(read_regular_file, path, _ANY_OWNER),
                stream=partial(open_regular_file, path, _ANY_OWNER),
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


def _lab_files_in_home(home: Path, courses: Iterable[Path]) -> Iterator[File]:
    """Yield the files ``COURSE/labs/NN_name/*.ipynb`` and a project's ``*.py``, and nothing else."""
    for course in courses:
        for lab in subfolders(course / "labs"):
            programs = python_files(lab) if os.path.lexists(lab / PROJECT_FILE) else []
            notebooks = sorted(lab.glob("[!.]*.ipynb"))
            for path in [*notebooks, *programs]:
                required_owner = home.lstat().st_uid
                read = partial(read_regular_file, path, required_owner)
                yield File(path.relative_to(home.parent).parts, read, changed=_changed(path))


def _as_if_in_home(file: File, source: Path) -> File:
    """Use the file's ctime as its submission time, and warn that this time is wrong for a copied file."""
    doubt = "its time is when the file was last written here, which is wrong for a copy; list it in --times"
    try:
        return replace(file, changed=_changed(source.joinpath(*file.parts)), doubt=doubt)
    except OSError:
        return file


def _changed(path: Path) -> datetime:
    """Return the file's ctime. A student can set the modification time, but not the ctime."""
    return datetime.fromtimestamp(path.lstat().st_ctime, UTC)


def _file_count(path: Path) -> int:
    if not is_folder(path):
        return 1
    return sum(len(file_names) for _, _, file_names in os.walk(path))
