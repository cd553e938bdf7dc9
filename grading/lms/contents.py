"""Detect notebooks by content, regardless of file name, including inside nested archives."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import re
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial
from itertools import islice
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

from grading.lms import download
from grading.lms.download import in_archive
from grading.lms.files import Content, Download, File, member, refuse, require_size
from labkit.notebook.course.cells import NOTEBOOK_BYTES_MAX, answered_in, exercise_of, lab_in, read_notebook
from labkit.notebook.course.lab import CourseError
from labkit.notebook.program.hand_in_file import MANIFEST, is_manifest
from labkit.notebook.program.project_file import FILE_BYTES_MAX, may_be_program

ARCHIVE_BYTES_MAX = 200_000_000
ARCHIVE_FILES_MAX = 5_000
ARCHIVE_DEPTH_MAX = 3
"""Limits on each archive inside a download. Nested archives count towards the outer archive's limits."""
START_BYTES = 1024
DECOMPRESSORS: dict[bytes, Callable[..., Any]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ": lzma.open,
}
UNSUPPORTED = {b"Rar!": "RAR", b"7z\xbc\xaf": "7-Zip", b"\x28\xb5\x2f\xfd": "Zstandard"}
ARCHIVE_SUFFIX = re.compile(r"(?i)(?:\.(?:zip|tar|tgz|gz|bz2|xz|zst|rar|7z))+$")
DAMAGE = (zipfile.BadZipFile, tarfile.TarError, zlib.error, lzma.LZMAError, EOFError, OSError, RuntimeError)


class _OverLimit(Exception):
    """Rejects a whole archive for exceeding a limit. In contrast, a ValueError rejects only one member."""


class Examiner:
    """Examines the files of downloads, and keeps a copy of each notebook in the folder `scratch`."""

    def __init__(self, scratch: Path) -> None:
        self._scratch = scratch
        self._total = self._unpacked = self._members = 0

    def examine(self, files: Iterable[File]) -> list[File]:
        """Return the files with ``content`` set. Archives that contain notebooks are expanded into members.

        Raises CourseError if the notebooks' total size exceeds ``download.TOTAL_BYTES_MAX``.
        """
        found, self._total = [], 0
        for file in files:
            self._unpacked = self._members = 0
            try:
                inner = self._examined(file, 0)
            except _OverLimit as error:
                inner = [replace(file, content=Content(problem=f"{error}; unpack it and collect the folder"))]
            found += [replace(one, outer=file) for one in inner]
        return found

    def _examined(self, file: File, depth: int) -> list[File]:
        name = file.parts[-1]
        try:
            start = file.read(START_BYTES, True)
            if _is_archive(start):
                return self._members_of(file, depth) or [replace(file, content=Content())]
            if kind := next((kind for magic, kind in UNSUPPORTED.items() if start.startswith(magic)), ""):
                raise ValueError(f"{kind} archives are not supported; unpack it and collect the folder")
            if ARCHIVE_SUFFIX.search(name) and not _is_json(start):
                raise ValueError("it is not a readable archive")
            if may_be_program(name):
                return [replace(file, content=self._program(file, depth))]
            is_named = bool(re.search(r"(?i)\.ipynb(?:\.json|\.txt)?$", name))
            content = self._notebook(file, is_named, depth) if is_named or _is_json(start) else Content()
        except ValueError as error:
            content = Content(problem=str(error).rstrip("."))
        return [replace(file, content=content)]

    def _program(self, file: File, depth: int) -> Content:
        """Copy a Python file to the scratch folder.

        An oversized file is truncated to one byte over the limit, so that grading still reports it as too
        large.
        """
        data = file.read(FILE_BYTES_MAX + 1, True)
        if _is_json(data):  # a notebook that was saved under the wrong name
            return self._notebook(file, False, depth)
        self._count(len(data) * bool(depth))
        copy = Path(mkdtemp(dir=self._scratch), "the file")
        copy.write_bytes(data)
        self._add_to_total(len(data))
        return Content(program=copy)

    def _add_to_total(self, size: int) -> None:
        self._total += size
        if self._total > download.TOTAL_BYTES_MAX:
            raise CourseError(
                f"The notebooks of the download unpack to more than {download.TOTAL_BYTES_MAX:,} bytes. "
                "Nothing was collected."
            )

    def _notebook(self, file: File, is_named: bool, depth: int) -> Content:
        data = file.read()
        self._count(len(data) * bool(depth))
        if not is_named and is_manifest(data):
            self._add_to_total(len(data))
            return Content(manifest=data)
        if not is_named and not re.search(rb'"(?:cell_type|nbformat)"\s*:', data.replace(b"\0", b"")):
            return Content()
        self._add_to_total(len(data))
        copy = Path(mkdtemp(dir=self._scratch), "the file")
        copy.write_bytes(data)
        cells = read_notebook(copy)
        exercises = {id for cell in cells for id in (exercise_of(cell.id), *answered_in(cell.source)) if id}
        return Content(copy, lab_in(cells), frozenset(exercises))

    def _members_of(self, file: File, depth: int) -> list[File]:
        """Examine an archive's members. Return [] if none is a notebook, as in a Word document."""
        if depth >= ARCHIVE_DEPTH_MAX:
            raise ValueError(f"it is an archive inside {ARCHIVE_DEPTH_MAX} others")
        data = file.read(ARCHIVE_BYTES_MAX)
        self._count(len(data) * bool(depth))
        try:
            members = list(islice(self._listed(data), ARCHIVE_FILES_MAX + 1))
        except DAMAGE as error:
            raise ValueError("it is a damaged archive") from error
        self._members += len(members)
        if self._members > ARCHIVE_FILES_MAX:
            raise _OverLimit(f"it is an archive of more than {ARCHIVE_FILES_MAX:,} files")
        found = [
            inner
            for one in filter(None, members)
            for inner in self._examined(
                replace(file, parts=file.parts + one.parts, read=one.read, stream=None), depth + 1
            )
        ]
        return [_detached(one) for one in found] if any(one.is_notebook for one in found) else []

    def _listed(self, data: bytes) -> Iterator[File | None]:
        if data.startswith(b"PK"):
            yield from in_archive(zipfile.ZipFile(io.BytesIO(data)), Download())
            return
        if opener := next(
            (opener for magic, opener in DECOMPRESSORS.items() if data.startswith(magic)), None
        ):
            with opener(io.BytesIO(data)) as stream:
                data = stream.read(ARCHIVE_BYTES_MAX + 1)
            self._count(len(data))
        if not _is_tar(data):
            yield File((), partial(_read_bytes, memoryview(data)))
            return
        with tarfile.open(fileobj=io.BytesIO(data), mode="r:") as archive:
            for entry in archive:
                if entry.isreg() and not entry.issparse():
                    view = memoryview(data)[entry.offset_data : entry.offset_data + entry.size]
                    yield member(entry.name, partial(_read_bytes, view))
                else:
                    yield None if entry.isdir() else member(entry.name, partial(refuse, "it is a link"))

    def _count(self, size: int) -> None:
        self._unpacked += size
        if self._unpacked > ARCHIVE_BYTES_MAX:
            raise _OverLimit(f"it is an archive that unpacks to more than {ARCHIVE_BYTES_MAX:,} bytes")


def is_one_students(path: Path) -> bool:
    """Return True if a source is a single student's file, rather than a folder or a class's zip archive."""
    if path.is_dir():
        return False
    if path.suffix.lower() == ".ipynb":
        return True
    try:
        with zipfile.ZipFile(path) as archive:
            return MANIFEST in archive.namelist()
    except (*DAMAGE, ValueError):
        return path.is_file() and path.suffix.lower() != ".zip"


def _detached(file: File) -> File:
    """Return a copy of `file` that holds no reference to its archive. Small metadata files stay readable."""
    if file.is_notebook or not file.parts[-1].endswith((".txt", ".yml")):
        return replace(file, read=partial(refuse, "it has been examined"))
    try:
        return replace(file, read=partial(_read_bytes, memoryview(file.read(4 * START_BYTES))))
    except ValueError as error:
        return replace(file, read=partial(refuse, f"{error} inside another archive"))


def _read_bytes(data: memoryview, limit: int = NOTEBOOK_BYTES_MAX, is_start: bool = False) -> bytes:
    require_size(0 if is_start else len(data), limit)
    return bytes(data[:limit])


def _is_archive(start: bytes) -> bool:
    return start.startswith((b"PK\3\4", b"PK\5\6", *DECOMPRESSORS)) or _is_tar(start)


def _is_tar(start: bytes) -> bool:
    return start[257:262] == b"ustar" and not _is_json(start[:START_BYTES])


def _is_json(start: bytes) -> bool:
    """Return True if the bytes look like the start of a JSON object, in UTF-8 or UTF-16."""
    return start.lstrip(b"\xef\xbb\xbf\xff\xfe\0 \t\r\n").startswith(b"{")
