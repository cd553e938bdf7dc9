"""List the files in a download of submissions, which is a zip archive or a folder.

To prevent path traversal, archive members are read into memory, never extracted to their stored paths.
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


@contextmanager
def open_download(source: Path, *, without: Path | None = None) -> Iterator[Download]:
    """Open a folder or zip archive and list its files, skipping the subfolder `without`.

    Raises CourseError if the source is unreadable or has too many files.
    """
    download = Download()
    if source.is_dir():
        listing = _Listing(download, without.resolve() if without else None)
        download.files = _limited(source, listing.files(source.resolve()))
        yield download
        return
    if not source.is_file():
        raise CourseError(f"{source} is not a zip archive, a folder or a notebook.")
    try:
        archive = zipfile.ZipFile(source)
    except (zipfile.BadZipFile, OSError, ValueError, NotImplementedError) as error:
        raise CourseError(f"{source} is not a readable zip archive ({error}). Download it again.") from None
    with archive:
        download.files = _limited(source, in_archive(archive, download))
        tops = {parts[0] for entry in archive.infolist() if (parts := split(_entry_name(entry)))}
        empty = sorted(tops - {file.parts[0] for file in download.files})
        download.problems += [_empty(name) for name in empty if not is_ignored(name)]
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
        if not entry.filename.endswith(("/", "\\")):
            file = member(_entry_name(entry), partial(_read_entry, archive, entry))
            download.ignored += file is None
            if file:
                yield replace(file, stream=partial(_open_entry, archive, entry))


def _limited(source: Path, files: Iterable[File]) -> list[File]:
    found = []
    for file in files:
        found.append(file)
        if len(found) > FILES_MAX:
            raise CourseError(f"{source} has more than {FILES_MAX:,} files. Nothing was collected.")
    return sorted(found, key=lambda file: file.parts)


def _empty(name: str) -> str:
    return f"{name}/ was not collected: it is empty, or has only hidden files"


def _entry_name(entry: zipfile.ZipInfo) -> str:
    if not entry.flag_bits & UTF8_NAMES:
        # Many tools write UTF-8 names without setting the flag, and zipfile then decodes them as CP437.
        with suppress(UnicodeError):
            return entry.filename.encode("cp437").decode()
    return entry.filename


def _read_entry(
    archive: zipfile.ZipFile, entry: zipfile.ZipInfo, limit: int = NOTEBOOK_BYTES_MAX, is_start: bool = False
) -> bytes:
    with _open_entry(archive, entry, None if is_start else limit) as file:
        return file.read(limit if is_start else entry.file_size + 1)


@contextmanager
def _open_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo, limit: int | None) -> Iterator[IO[bytes]]:
    if stat.S_ISLNK(entry.external_attr >> 16):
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
        courses = {path: _courses(path) for path in _subfolders(source) if path != self.skipped}
        is_named_home = bool(re.fullmatch(r"(?i)homes?\d*|users", source.name))
        try:
            children = self._children(source)
        except OSError as error:
            raise CourseError(f"{source} cannot be read: {error.strerror}.") from error
        for path in children:
            has_login = path in courses and any(os.path.lexists(path / name) for name in LOGIN_FILES)
            has_owner = path in courses and path.lstat().st_uid != source.lstat().st_uid
            if has_login or (_looks_like_home(path, courses.get(path, [])) and (is_named_home or has_owner)):
                found = list(_in_home(path, courses[path]))
                problem = f"{path.name}/ was not collected: this home directory has no course notebooks"
            else:
                found, problem = _limited(source, self._walk(path, (normal(path.name),))), _empty(path.name)
                is_one_course = len({file.parts[1:2] for file in found if file.parts[1:]}) == 1
                if is_one_course and courses.get(path) and all(map(_is_directly_in, courses.items())):
                    found = [_as_if_in_home(file, source) for file in found]
            self.download.problems += [problem] * (not found)
            yield from found

    def _children(self, folder: Path) -> list[Path]:
        children = sorted(path for path in folder.iterdir() if path != self.skipped)
        for path in (path for path in children if is_ignored(path.name)):
            self.download.ignored += sum(len(names) for *_, names in os.walk(path)) if _is_folder(path) else 1
        return [path for path in children if not is_ignored(path.name)]

    def _walk(self, path: Path, parts: tuple[str, ...]) -> Iterator[File]:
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


def _courses(folder: Path, depth: int = COURSE_DEPTH_MAX) -> list[Path]:
    """Return the copies of the course that are at most `depth` levels below `folder`."""
    if os.path.exists(folder / ".labkit") and _is_folder(folder / "labs") and depth < COURSE_DEPTH_MAX:
        return [folder]
    return [course for inner in _subfolders(folder) for course in _courses(inner, depth - 1)] if depth else []


def _looks_like_home(folder: Path, courses: list[Path]) -> bool:
    """Return True if the folder looks like one user's home directory.

    A folder qualifies if it contains exactly one copy of the course, or has a copy as a direct child. Several
    copies at deeper levels suggest that the folder holds the work of a whole class.
    """
    return len(courses) == 1 or _is_directly_in((folder, courses))


def _is_directly_in(entry: tuple[Path, list[Path]]) -> bool:
    folder, courses = entry
    return any(course.parent == folder for course in courses)


def _in_home(home: Path, courses: Iterable[Path]) -> Iterator[File]:
    """Yield the files ``COURSE/labs/NN_name/*.ipynb`` and a project's ``*.py``, and nothing else."""
    for lab in (lab for course in courses for lab in _subfolders(course / "labs")):
        programs = python_files(lab) if os.path.lexists(lab / PROJECT_FILE) else []
        for path in [*sorted(lab.glob("[!.]*.ipynb")), *programs]:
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


def _subfolders(folder: Path) -> list[Path]:
    try:
        return sorted(path for path in folder.iterdir() if not is_ignored(path.name) and _is_folder(path))
    except OSError:
        return []


def _read_file(
    path: Path, owner: int | None, limit: int = NOTEBOOK_BYTES_MAX, is_start: bool = False
) -> bytes:
    with _open_file(path, owner, None if is_start else limit) as file:
        return file.read(min(os.fstat(file.fileno()).st_size, limit))


@contextmanager
def _open_file(path: Path, owner: int | None, limit: int | None) -> Iterator[IO[bytes]]:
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
