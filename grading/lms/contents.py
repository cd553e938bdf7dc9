"""Detect notebooks by content, regardless of file name, including inside nested archives.

``collect`` passes the files of a *download* (a class's submissions) to ``Examiner.examine``. For example,
``ada.zip`` is replaced by its members. Of those, ``ada.zip/lab.ipynb.txt`` gets a ``Content`` with its lab
and exercises, and ``ada.zip/report.pdf`` gets an empty one.

Two size limits guard against zip bombs. An archive that unpacks to more than ``ARCHIVE_BYTES_MAX`` is
rejected alone. If all notebooks and programs together exceed ``download.TOTAL_BYTES_MAX``, the command stops.

A file's `depth` is the number of archives around it, not counting the download itself.
"""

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
"""How much of a file is read to detect its format."""
METADATA_BYTES_MAX = 4 * START_BYTES
ZIP_MAGIC = (b"PK\3\4", b"PK\5\6")
TAR_MAGIC = b"ustar"
TAR_MAGIC_OFFSET = 257
NOTEBOOK_SUFFIX = re.compile(r"(?i)\.ipynb(?:\.json|\.txt)?$")
NOTEBOOK_KEY = re.compile(rb'"(?:cell_type|nbformat)"\s*:')
DECOMPRESSORS: dict[bytes, Callable[..., Any]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ": lzma.open,
}
UNSUPPORTED = {b"Rar!": "RAR", b"7z\xbc\xaf": "7-Zip", b"\x28\xb5\x2f\xfd": "Zstandard"}
"""The archive formats that cannot be unpacked, by their first bytes."""
ARCHIVE_SUFFIX = re.compile(r"(?i)(?:\.(?:zip|tar|tgz|gz|bz2|xz|zst|rar|7z))+$")
DAMAGE = (zipfile.BadZipFile, tarfile.TarError, zlib.error, lzma.LZMAError, EOFError, OSError, RuntimeError)
"""The exceptions that reading a damaged archive can raise."""


class _OverLimit(Exception):
    """Rejects a whole archive for exceeding a limit. In contrast, a ValueError rejects only one member."""


class Examiner:
    """Examines the files of downloads, and keeps a copy of each notebook in the folder `scratch`."""

    def __init__(self, scratch: Path) -> None:
        self._scratch = scratch
        self._download_bytes = 0
        # These two start again from 0 for each top-level file.
        self._archive_bytes = 0
        self._member_count = 0

    def examine(self, files: Iterable[File]) -> list[File]:
        """Return the files with ``content`` set. Archives that contain notebooks are expanded into members.

        Raises CourseError if the notebooks' total size exceeds ``download.TOTAL_BYTES_MAX``.
        """
        self._download_bytes = 0
        examined = []
        for file in files:
            self._archive_bytes = self._member_count = 0
            try:
                inner_files = self._examine_file(file, depth=0)
            except _OverLimit as error:
                inner_files = [
                    replace(file, content=Content(problem=f"{error}; unpack it and collect the folder"))
                ]
            examined += [replace(inner, outer=file) for inner in inner_files]
        return examined

    def _examine_file(self, file: File, depth: int) -> list[File]:
        """Return the file with its content, or else its members if it is an archive of notebooks."""
        try:
            start = _read_at_most(file, START_BYTES)
            if _is_archive(start):
                return self._examine_archive(file, depth) or [replace(file, content=Content())]
            content = self._identify(file, start, depth)
        except ValueError as error:
            content = Content(problem=str(error).rstrip("."))
        return [replace(file, content=content)]

    def _identify(self, file: File, start: bytes, depth: int) -> Content:
        """Identify a file that is not a supported archive. Raises ValueError if it is unusable."""
        name = file.parts[-1]
        for magic, kind in UNSUPPORTED.items():
            if start.startswith(magic):
                raise ValueError(f"{kind} archives are not supported; unpack it and collect the folder")
        if ARCHIVE_SUFFIX.search(name) and not _is_json(start):
            raise ValueError("it is not a readable archive")

        if may_be_program(name):
            return self._copy_program(file, depth)
        has_notebook_name = bool(NOTEBOOK_SUFFIX.search(name))
        if has_notebook_name or _is_json(start):
            return self._copy_if_notebook(file, depth, has_notebook_name=has_notebook_name)
        return Content()

    def _copy_program(self, file: File, depth: int) -> Content:
        """Copy a Python file to the scratch folder.

        An oversized file is truncated to one byte over the limit, so that grading still reports it as too
        large.
        """
        data = _read_at_most(file, FILE_BYTES_MAX + 1)
        if _is_json(data):  # a notebook that was saved under the wrong name
            return self._copy_if_notebook(file, depth, has_notebook_name=False)
        if depth > 0:
            self._count_towards_archive_limit(len(data))
        copy = self._save_copy(data)
        self._count_towards_download_limit(len(data))
        return Content(program=copy)

    def _save_copy(self, data: bytes) -> Path:
        copy = Path(mkdtemp(dir=self._scratch), "the file")  # error messages quote this name
        copy.write_bytes(data)
        return copy

    def _count_towards_download_limit(self, size: int) -> None:
        self._download_bytes += size
        if self._download_bytes > download.TOTAL_BYTES_MAX:
            raise CourseError(
                f"The notebooks of the download unpack to more than {download.TOTAL_BYTES_MAX:,} bytes. "
                "Nothing was collected."
            )

    def _copy_if_notebook(self, file: File, depth: int, *, has_notebook_name: bool) -> Content:
        """Read a possible notebook. Without a notebook's name, it may also be a manifest or other JSON."""
        data = file.read()
        if depth > 0:
            self._count_towards_archive_limit(len(data))
        if not has_notebook_name:
            if is_manifest(data):  # the JSON file that ``labkit hand-in`` adds to a student's archive
                self._count_towards_download_limit(len(data))
                return Content(manifest=data)
            if not NOTEBOOK_KEY.search(data.replace(b"\0", b"")):  # UTF-16 has zeros between the letters
                return Content()

        self._count_towards_download_limit(len(data))
        copy = self._save_copy(data)
        cells = read_notebook(copy)
        # A cell names an exercise in its id, or in an ``@exercise`` decorator.
        exercises: set[str | None] = set()
        for cell in cells:
            exercises.add(exercise_of(cell.id))
            exercises.update(answered_in(cell.source))
        return Content(notebook=copy, lab=lab_in(cells), exercises=frozenset(filter(None, exercises)))

    def _examine_archive(self, file: File, depth: int) -> list[File]:
        """Examine an archive's members. Return [] if none is a notebook, as in a Word document."""
        if depth >= ARCHIVE_DEPTH_MAX:
            raise ValueError(f"it is an archive inside {ARCHIVE_DEPTH_MAX} others")
        data = file.read(ARCHIVE_BYTES_MAX)
        if depth > 0:
            self._count_towards_archive_limit(len(data))
        try:
            members = list(islice(self._archive_entries(data), ARCHIVE_FILES_MAX + 1))
        except DAMAGE as error:
            raise ValueError("it is a damaged archive") from error
        self._member_count += len(members)
        if self._member_count > ARCHIVE_FILES_MAX:
            raise _OverLimit(f"it is an archive of more than {ARCHIVE_FILES_MAX:,} files")

        examined = []
        for entry in filter(None, members):
            inner = replace(file, parts=file.parts + entry.parts, read=entry.read, stream=None)
            examined += self._examine_file(inner, depth + 1)
        if not any(inner.is_notebook for inner in examined):
            return []
        return [_detached(inner) for inner in examined]

    def _archive_entries(self, data: bytes) -> Iterator[File | None]:
        """Yield an archive's members. None is a skipped entry, which still counts towards the limit."""
        if data.startswith(b"PK"):
            yield from in_archive(zipfile.ZipFile(io.BytesIO(data)), Download())
            return

        data = self._decompress(data)
        if _is_tar(data):
            yield from _tar_entries(data)
        else:  # a single compressed file, which has no name of its own
            yield File(parts=(), read=partial(_read_bytes, memoryview(data)))

    def _decompress(self, data: bytes) -> bytes:
        for magic, opener in DECOMPRESSORS.items():
            if data.startswith(magic):
                with opener(io.BytesIO(data)) as stream:
                    unpacked: bytes = stream.read(ARCHIVE_BYTES_MAX + 1)
                self._count_towards_archive_limit(len(unpacked))
                return unpacked
        return data

    def _count_towards_archive_limit(self, size: int) -> None:
        self._archive_bytes += size
        if self._archive_bytes > ARCHIVE_BYTES_MAX:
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


def _tar_entries(data: bytes) -> Iterator[File | None]:
    with tarfile.open(fileobj=io.BytesIO(data), mode="r:") as archive:
        for entry in archive:
            if entry.isreg() and not entry.issparse():
                view = memoryview(data)[entry.offset_data : entry.offset_data + entry.size]
                yield member(entry.name, partial(_read_bytes, view))
            elif entry.isdir():
                yield None
            else:
                yield member(entry.name, partial(refuse, "it is a link"))


def _detached(file: File) -> File:
    """Return a copy of `file` that holds no reference to its archive, so that the memory can be freed.

    Small metadata files, such as timestamp.txt, stay readable, because later steps need them.
    """
    if file.is_notebook or not file.parts[-1].endswith((".txt", ".yml")):
        return replace(file, read=partial(refuse, "it has been examined"))
    try:
        data = memoryview(file.read(METADATA_BYTES_MAX))
        return replace(file, read=partial(_read_bytes, data))
    except ValueError as error:
        return replace(file, read=partial(refuse, f"{error} inside another archive"))


def _read_at_most(file: File, limit: int) -> bytes:
    truncate = True  # passed by position, because `read` may be ``refuse``, which takes no such keyword
    return file.read(limit, truncate)


def _read_bytes(data: memoryview, limit: int = NOTEBOOK_BYTES_MAX, truncate: bool = False) -> bytes:
    if not truncate:
        require_size(len(data), limit)
    return bytes(data[:limit])


def _is_archive(start: bytes) -> bool:
    return start.startswith((*ZIP_MAGIC, *DECOMPRESSORS)) or _is_tar(start)


def _is_tar(start: bytes) -> bool:
    return start.startswith(TAR_MAGIC, TAR_MAGIC_OFFSET) and not _is_json(start[:START_BYTES])


def _is_json(start: bytes) -> bool:
    """Return True if the bytes look like the start of a JSON object, in UTF-8 or UTF-16."""
    # Skip byte order marks, the zero bytes of UTF-16, and whitespace.
    return start.lstrip(b"\xef\xbb\xbf\xff\xfe\0 \t\r\n").startswith(b"{")
