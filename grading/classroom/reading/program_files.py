"""Read the Python files submitted for a project."""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from labkit.course.program.projects.missing_program import CANDIDATES_MAX, may_be_program, programs_in
from labkit.course.program.projects.project import Project
from labkit.course.program.projects.student_files import FILE_BYTES_MAX, read_for_comparison


class ProgramFile(NamedTuple):
    """A file that may be the project's program."""

    name: str
    source: str = ""
    """Empty if the file is unreadable, or has only the starter code."""
    error: str = ""


def read_programs(project: Project, folder: Path) -> Iterator[ProgramFile]:
    """Yield each possible program in a folder, starting with the file named ``project.file``."""
    named = folder / project.file
    paths = [named] if os.path.lexists(named) else []
    paths += programs_in(project, folder)
    for path in dict.fromkeys(paths):
        yield _read_program(project, path)


def named_program(project: Project, folder: Path) -> str:
    """Return the program in the file named ``project.file``, or "" if there is none."""
    path = folder / project.file
    return _read_program(project, path).source if os.path.lexists(path) else ""


def _read_program(project: Project, path: Path) -> ProgramFile:
    if path.is_symlink():
        return ProgramFile(path.name, error=f"{path.name} is not a regular file")
    try:
        source = read_for_comparison(path)
        return ProgramFile(path.name, source if project.is_started(source) else "")
    except ValueError as error:
        return ProgramFile(path.name, error=str(error))


def python_files(folder: Path) -> list[Path]:
    """Return the files in a submission folder that may contain a project's program."""
    return sorted(path for path in folder.glob("[!.]*") if may_be_program(path.name))[:CANDIDATES_MAX]


def copy_python_files(folder: Path, target: Path) -> None:
    """Copy the Python files in `folder` to `target`, where a hand-in archive's notebook was unpacked."""
    for path in python_files(folder):
        if path.is_symlink() or not path.is_file() or not os.access(path, os.R_OK):
            # Substitute a folder for the unusable file, so that grading reports "not a regular file".
            (target / path.name).mkdir()
        else:
            # The extra byte keeps an oversized file over the limit.
            with path.open("rb") as file:
                (target / path.name).write_bytes(file.read(FILE_BYTES_MAX + 1))
