"""Tell a folder of submissions from an unrelated project, before pytest runs any file in it."""

import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from labkit.course.files.cell_kinds import lab_in
from labkit.course.files.folder import lab_folders
from labkit.course.files.location import installed_course
from labkit.course.files.notebook_file import NOTEBOOK_BYTES_MAX, read_notebook

HAND_IN_NAME = re.compile(r"lab(\d\d)-hand-in")
"""Matches the name of the archive that ``labkit hand-in`` writes, and captures the lab's number."""
PACKED_FILE = re.compile(r"(?i).*\.(?:ipynb\.\w+|zip|tar|tgz|gz|bz2|xz)")
"""Matches the name of an archive, or of a notebook with a second extension."""
GRADING_TABLE = re.compile(rb"(?m)^\s*\[grading\]")
ARCHIVE_SEARCH = "grading.nbval.archive_search"


def holds_submissions(paths: Sequence[Path]) -> bool:
    """Whether the paths are in a class folder, or have a student's work, even if it is damaged or packed."""
    if any(_is_class_folder(folder) for path in paths for folder in (path, *path.parents)):
        return True
    return has_course_file(paths) or _has_packed_course_notebook(paths)


def has_course_file(paths: Iterable[Path]) -> bool:
    """Whether a file at or below these paths is a course notebook, or is named like a submission."""
    lab_names = set()
    for folder in lab_folders(installed_course()):
        lab_names |= {folder.name, *(notebook.name for notebook in folder.glob("*.ipynb"))}

    for file in _files_below(paths):
        is_notebook = file.suffix.lower() == ".ipynb"
        may_be_work = is_notebook or PACKED_FILE.fullmatch(file.name)
        if may_be_work and (HAND_IN_NAME.search(file.name) or lab_names.intersection(file.parts[-2:])):
            return True
        if is_notebook and _is_course_notebook(file):
            return True
    return False


def _is_class_folder(folder: Path) -> bool:
    return bool(GRADING_TABLE.search(_start_of(folder / "course.toml")))


def _is_course_notebook(file: Path) -> bool:
    try:
        return bool(lab_in(read_notebook(file)))
    except ValueError:  # nbval may be able to run a notebook that labkit refuses, such as a very large one
        return b"labkit" in _start_of(file)


def _has_packed_course_notebook(paths: Iterable[Path]) -> bool:
    """Let the grader search the archives, in another process: the project may have a module ``grading``."""
    archives = [os.fsencode(file) for file in _files_below(paths) if PACKED_FILE.fullmatch(file.name)]
    if not archives:
        return False
    command = [sys.executable, "-P", "-m", ARCHIVE_SEARCH]
    search = subprocess.run(command, input=b"\0".join(archives), capture_output=True, check=False)
    return search.returncode != 0  # a search that fails must not leave a submission to plain nbval


def _start_of(file: Path) -> bytes:
    """Read up to a notebook's largest size, without the zero bytes of UTF-16. Return b"" on failure."""
    if not os.path.isfile(file):
        return b""
    try:
        with file.open("rb") as stream:
            return stream.read(NOTEBOOK_BYTES_MAX).replace(b"\0", b"")
    except OSError:
        return b""


def _files_below(paths: Iterable[Path], depth: int = 0) -> Iterator[Path]:
    """Yield the visible files. As in the grader, links inside a student's folder are not followed."""
    for path in paths:
        if os.path.isfile(path):
            yield path
        elif os.path.isdir(path) and path.name != "site-packages" and (depth <= 1 or not path.is_symlink()):
            yield from _files_below(path.glob("[!.]*"), depth + 1)
