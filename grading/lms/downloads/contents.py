"""Detect notebooks by content, regardless of file name, including inside nested archives.

``collect`` passes the files of a download to ``Examiner.examine``. For example, ``ada.zip`` is replaced by
its members. Of those, ``ada.zip/lab.ipynb.txt`` gets a ``Content`` with its lab and exercises, and
``ada.zip/report.pdf`` gets an empty one.

Two size limits guard against zip bombs. An archive that unpacks to more than ``ARCHIVE_BYTES_MAX`` is
rejected alone. If all notebooks and programs together exceed ``download.TOTAL_BYTES_MAX``, the command stops.

A file's `depth` is the number of archives around it, not counting the download itself.
"""

import re
import zipfile
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import mkdtemp

from grading.lms.downloads import download
from grading.lms.downloads.archives import (
    ARCHIVE_SUFFIX,
    DAMAGE,
    START_BYTES,
    UNSUPPORTED,
    ArchiveTooLarge,
    Unpacker,
    detached,
    is_archive,
    is_json,
)
from grading.lms.downloads.files import Content, File
from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import exercise_of, lab_in
from labkit.course.files.notebook_file import read_notebook
from labkit.course.program.hand_in_file import MANIFEST, is_manifest
from labkit.course.program.projects.missing_program import may_be_program
from labkit.course.program.projects.student_files import FILE_BYTES_MAX
from labkit.support.errors import CourseError

NOTEBOOK_SUFFIX = re.compile(r"(?i)\.ipynb(?:\.json|\.txt)?$")
NOTEBOOK_KEY = re.compile(rb'"(?:cell_type|nbformat)"\s*:')


class Examiner:
    """Examines the files of downloads, and keeps a copy of each notebook in the folder `scratch`."""

    def __init__(self, scratch: Path) -> None:
        self._scratch = scratch

    def examine(self, files: Iterable[File]) -> list[File]:
        """Return the files with ``content`` set. Archives that contain notebooks are expanded into members.

        Raises CourseError if the notebooks' total size exceeds ``download.TOTAL_BYTES_MAX``.
        """
        quota = _DownloadQuota()
        examined = []
        for file in files:
            try:
                inner_files = _FileExaminer(self._scratch, quota, Unpacker()).examine(file, depth=0)
            except ArchiveTooLarge as error:
                inner_files = [
                    replace(file, content=Content(problem=f"{error}; unpack it and collect the folder"))
                ]
            examined += [replace(inner, outer=file) for inner in inner_files]
        return examined


@dataclass
class _DownloadQuota:
    used_bytes: int = 0

    def spend(self, size: int) -> None:
        self.used_bytes += size
        if self.used_bytes > download.TOTAL_BYTES_MAX:
            raise CourseError(
                f"The notebooks of the download unpack to more than {download.TOTAL_BYTES_MAX:,} bytes. "
                "Nothing was collected."
            )


@dataclass(frozen=True)
class _FileExaminer:
    """Examines one file of a download and, if it is an archive, everything in it."""

    scratch: Path
    quota: _DownloadQuota
    unpacker: Unpacker

    def examine(self, file: File, depth: int) -> list[File]:
        """Return the file with its content, or else its members if it is an archive of notebooks."""
        try:
            start = _read_at_most(file, START_BYTES)
            if is_archive(start):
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
        if ARCHIVE_SUFFIX.search(name) and not is_json(start):
            raise ValueError("it is not a readable archive")

        if may_be_program(name):
            return self._copy_program(file, depth)
        has_notebook_name = bool(NOTEBOOK_SUFFIX.search(name))
        if has_notebook_name or is_json(start):
            return self._copy_if_notebook(file, depth, has_notebook_name=has_notebook_name)
        return Content()

    def _copy_program(self, file: File, depth: int) -> Content:
        """Copy a Python file to the scratch folder.

        An oversized file is truncated to one byte over the limit, so that grading still reports it as too
        large.
        """
        data = _read_at_most(file, FILE_BYTES_MAX + 1)
        if is_json(data):  # a notebook that was saved under the wrong name
            return self._copy_if_notebook(file, depth, has_notebook_name=False)
        self.unpacker.count_read(data, depth)
        copy = self._save_copy(data)
        self.quota.spend(len(data))
        return Content(program=copy)

    def _save_copy(self, data: bytes) -> Path:
        copy = Path(mkdtemp(dir=self.scratch), "the file")  # error messages quote this name
        copy.write_bytes(data)
        return copy

    def _copy_if_notebook(self, file: File, depth: int, *, has_notebook_name: bool) -> Content:
        """Read a possible notebook. Without a notebook's name, it may also be a manifest or other JSON."""
        data = file.read()
        self.unpacker.count_read(data, depth)
        if not has_notebook_name:
            if is_manifest(data):  # the JSON file that ``labkit hand-in`` adds to a student's archive
                self.quota.spend(len(data))
                return Content(manifest=data)
            if not NOTEBOOK_KEY.search(data.replace(b"\0", b"")):  # UTF-16 has zeros between the letters
                return Content()

        self.quota.spend(len(data))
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
        examined = []
        for inner in self.unpacker.members(file, depth):
            examined += self.examine(inner, depth + 1)
        if not any(inner.is_notebook for inner in examined):
            return []
        return [detached(inner) for inner in examined]  # so that the archive's memory can be freed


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


def _read_at_most(file: File, limit: int) -> bytes:
    truncate = True  # passed by position, because `read` may be ``refuse``, which takes no such keyword
    return file.read(limit, truncate)
