"""List the files in a download of submissions, which is a zip archive or a folder.

To prevent path traversal, archive members are read into memory, never extracted to their stored paths.

A folder may hold the students' home directories, as on a JupyterHub. Then only the lab files in each copy of
the course are listed, and the time when a file was last written serves as its submission time.
"""

from __future__ import annotations

import io
import os
import re
import stat
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import IO, cast

from grading.classroom.project_files import python_files
from grading.lms.files import Download, File, is_ignored, member, normal, refuse, require_size, split
from labkit.notebook.course.cells import NOTEBOOK_BYTES_MAX
from labkit.notebook.course.lab import CourseError
from labkit.notebook.program.project import PROJECT_FILE

FILES_MAX = 20_000
TOTAL_BYTES_MAX = 2_000_000_000
DEPTH_MAX = 12
COURSE_DEPTH_MAX = 3
"""The maximum depth of the course folder below a home directory."""
UTF8_NAMES = 0x800
"""The flag bit indicating that a zip entry's name is encoded in UTF-8 (APPNOTE.TXT, 4.4.4)."""
LOGIN_FILES = (".bashrc", ".bash_profile", ".profile", ".zshrc")
HOMES_FOLDER = re.compile(r"(?i)homes?\d*|users")
"""Matches the usual names of a folder that contains home directories."""


@contextmanager
def open_download(source: Path, *, without: Path | None = None) -> Iterator[Download]:
    """Open a folder or zip archive and list its files, skipping the subfolder `without`.

    Raises CourseError if the source is unreadable or has too many files.
    """
    download = Download()
    if source.is_dir():
        listing = _Listing(download, without.resolve() if without else None)
        download.files = _sorted_within_limit(source, listing.files(source.resolve()))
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
        paths = (split(_entry_name(entry)) for entry in archive.infolist())
        top_level_names = {parts[0] for parts in paths if parts}
        empty = sorted(top_level_names - {file.parts[0] for file in download.files})
        download.problems += [_empty_folder_problem(name) for name in empty if not is_ignored(name)]
        yield download


@contextmanager
def files_in(source: Path, *, without: Path | None = None) -> Iterator[list[File]]:
    """Like `open_download`, but yield only the files, sorted by path."""
    with open_download(source, without=without) as download:
        yield download.files


def notebook_file(path: Path) -> File:
    """Return a `File` for a path that was passed directly on the command line."""
    return File((normal(path.name),), partial(_read_file, path.resolve(), None))


def in_archive(archive: zipfile.ZipFile, download: Download) -> Iterator[File]:
    """Yield the files in a zip archive.

    Hidden and tool-generated files are skipped and counted in ``download.ignored``.
    """
    for entry in archive.infolist():
        if entry.filename.endswith(("/", "\\")):
            continue
        file = member(_entry_name(entry), partial(_read_entry, archive, entry))
        if file is None:
            download.ignored += 1
        else:
            yield replace(file, stream=partial(_open_entry, archive, entry))


def _sorted_within_limit(source: Path, files: Iterable[File]) -> list[File]:
    accepted = []
    for file in files:
        accepted.append(file)
        if len(accepted) > FILES_MAX:
            raise CourseError(f"{source} has more than {FILES_MAX:,} files. Nothing was collected.")
    return sorted(accepted, key=lambda file: file.parts)


def _empty_folder_problem(name: str) -> str:
    return f"{name}/ was not collected: it is empty, or has only hidden files"


def _entry_name(entry: zipfile.ZipInfo) -> str:
    if not entry.flag_bits & UTF8_NAMES:
        # Many tools write UTF-8 names without setting the flag, and zipfile then decodes them as CP437.
        with suppress(UnicodeError):
            return entry.filename.encode("cp437").decode()
    return entry.filename


def _read_entry(
    archive: zipfile.ZipFile, entry: zipfile.ZipInfo, limit: int = NOTEBOOK_BYTES_MAX, truncate: bool = False
) -> bytes:
    with _open_entry(archive, entry, None if truncate else limit) as file:
        return file.read(limit if truncate else entry.file_size + 1)


@contextmanager
def _open_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo, limit: int | None) -> Iterator[IO[bytes]]:
    unix_mode = entry.external_attr >> 16
    if stat.S_ISLNK(unix_mode):
        raise ValueError("it is a link")
    # Guard against zip bombs: zipfile limits the output of each read only for these two compression methods.
    if entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
        raise ValueError(
            "it uses an unsupported compression method; unpack the archive and collect the folder"
        )
    if limit is not None:
        require_size(entry.file_size, limit)
    try:
        with io.BufferedReader(cast(io.RawIOBase, archive.open(entry))) as file:  # reads lines much faster
            yield file
    except (zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError) as error:
        raise ValueError("it is encrypted or damaged") from error


@dataclass
class _Listing:
    """Lists a folder recursively. In subfolders that look like home directories, it lists only lab files."""

    download: Download
    skipped: Path | None

    def files(self, source: Path) -> Iterator[File]:
        courses = {path: _course_copies(path) for path in _subfolders(source) if path != self.skipped}
        may_be_copied_homes = all(_has_course_as_child(path, copies) for path, copies in courses.items())
        try:
            children = self._children(source)
        except OSError as error:
            raise CourseError(f"{source} cannot be read: {error.strerror}.") from error

        for path in children:
            if path in courses and _is_home(path, courses[path]):
                yield from self._home_files(path, courses[path])
            else:
                yield from self._all_files(path, may_be_copied_homes and path in courses)

    def _home_files(self, home: Path, courses: list[Path]) -> list[File]:
        files = list(_in_home(home, courses))
        if not files:
            problem = f"{home.name}/ was not collected: this home directory has no course notebooks"
            self.download.problems.append(problem)
        return files

    def _all_files(self, path: Path, may_be_copied_home: bool) -> list[File]:
        """List a top-level file or folder of the download."""
        source = path.parent
        files = _sorted_within_limit(source, self._walk(path, (normal(path.name),)))
        if not files:
            self.download.problems.append(_empty_folder_problem(path.name))

        child_names = {file.parts[1] for file in files if len(file.parts) > 1}
        if may_be_copied_home and len(child_names) == 1:  # the folder holds nothing but the course
            return [_as_if_in_home(file, source) for file in files]
        return files

    def _children(self, folder: Path) -> list[Path]:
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
        if not _is_folder(path):
            yield File(parts, partial(_read_file, path, None), stream=partial(_open_file, path, None))
        elif len(parts) >= DEPTH_MAX:
            yield File((*parts, "*"), partial(refuse, f"it is more than {DEPTH_MAX} levels deep"))
        else:
            try:
                children = self._children(path)
            except OSError as error:
                yield File((*parts, "*"), partial(refuse, error.strerror or "its folder cannot be read"))
                return
            for child in children:
                yield from self._walk(child, (*parts, normal(child.name)))


def _course_copies(folder: Path, depth: int = COURSE_DEPTH_MAX) -> list[Path]:
    """Return the copies of the course that are at most `depth` levels below `folder`."""
    is_course = os.path.exists(folder / ".labkit") and _is_folder(folder / "labs")
    is_starting_folder = depth == COURSE_DEPTH_MAX
    if is_course and not is_starting_folder:
        return [folder]
    if depth == 0:
        return []
    return [course for inner in _subfolders(folder) for course in _course_copies(inner, depth - 1)]


def _is_home(folder: Path, courses: list[Path]) -> bool:
    """Return True if a folder with these copies of the course is a user's home directory."""
    has_login_files = any(os.path.lexists(folder / name) for name in LOGIN_FILES)
    has_own_user = folder.lstat().st_uid != folder.parent.lstat().st_uid
    is_among_homes = bool(HOMES_FOLDER.fullmatch(folder.parent.name))
    if has_login_files:
        return True
    return _looks_like_home(folder, courses) and (is_among_homes or has_own_user)


def _looks_like_home(folder: Path, courses: list[Path]) -> bool:
    """Return True if the folder looks like one user's home directory.

    A folder qualifies if it contains exactly one copy of the course, or has a copy as a direct child. Several
    copies at deeper levels suggest that the folder holds the work of a whole class.
    """
    return len(courses) == 1 or _has_course_as_child(folder, courses)


def _has_course_as_child(folder: Path, courses: list[Path]) -> bool:
    return any(course.parent == folder for course in courses)


def _in_home(home: Path, courses: Iterable[Path]) -> Iterator[File]:
    """Yield the files ``COURSE/labs/NN_name/*.ipynb`` and a project's ``*.py``, and nothing else."""
    for course in courses:
        for lab in _subfolders(course / "labs"):
            programs = python_files(lab) if os.path.lexists(lab / PROJECT_FILE) else []
            notebooks = sorted(lab.glob("[!.]*.ipynb"))
            for path in [*notebooks, *programs]:
                read = partial(_read_file, path, home.lstat().st_uid)
                yield File(path.relative_to(home.parent).parts, read, _changed(path))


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


def _is_folder(path: Path) -> bool:
    return os.path.isdir(path) and not os.path.islink(path)


def _file_count(path: Path) -> int:
    if not _is_folder(path):
        return 1
    return sum(len(file_names) for _, _, file_names in os.walk(path))


def _subfolders(folder: Path) -> list[Path]:
    try:
        return sorted(path for path in folder.iterdir() if not is_ignored(path.name) and _is_folder(path))
    except OSError:
        return []


def _read_file(
    path: Path, owner: int | None, limit: int = NOTEBOOK_BYTES_MAX, truncate: bool = False
) -> bytes:
    with _open_file(path, owner, None if truncate else limit) as file:
        return file.read(min(os.fstat(file.fileno()).st_size, limit))


@contextmanager
def _open_file(path: Path, owner: int | None, limit: int | None) -> Iterator[IO[bytes]]:
    """Open a regular file, or raise ValueError. `owner` is the required user ID, and `limit` is in bytes."""
    # The file may be replaced with a link or a named pipe at any moment. Windows lacks these flags.
    no_race = getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_NONBLOCK", 0)
    try:
        if path.is_symlink():
            raise ValueError("it is a link")
        with open(path, "rb", opener=lambda name, flags: os.open(name, flags | no_race)) as file:
            status = os.fstat(file.fileno())
            if not stat.S_ISREG(status.st_mode):
                raise ValueError("it is not a regular file")
            if owner not in (None, status.st_uid):
                raise ValueError("it does not belong to the owner of this home directory")
            if limit is not None:
                require_size(status.st_size, limit)
            yield file
    except OSError as error:
        raise ValueError("it is a link" if path.is_symlink() else error.strerror) from error
