"""List the files below pytest's arguments, and find out which lab each of them is for.

This is the first step of grading a class with ``pytest --nbval-lax class/``. The gradable files are notebooks
and *hand-in files*, the zip archives that ``labkit hand-in`` writes.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from grading.classroom.unread_files import SUSPECT
from grading.lms.download import DEPTH_MAX, notebook_file
from grading.lms.files import Content, File, is_ignored, normal
from labkit.notebook.course.cells import Cell, cells_in, exercise_of, lab_in, read_notebook
from labkit.notebook.program.hand_in_file import notebooks_in

GRADABLE_SUFFIXES = (".ipynb", ".zip")
NO_FILE = "*"
"""The name of an empty folder's only entry. It lets a student who handed in nothing appear in the table."""


def paths_below(path: Path, is_excluded: Callable[[Path], bool], depth: int = 0) -> Iterator[Path]:
    """Yield the visible files at or below `path`. Links inside a student's folder are not followed."""
    # Depth 0 is pytest's argument, such as class/, and depth 1 is class/ada/.
    is_students_link = depth > 1 and os.path.islink(path)
    if not os.path.isdir(path) or is_students_link or depth > DEPTH_MAX:
        yield path
        return

    children = _visible_children(path)
    if not children:
        yield path / NO_FILE
    for child in children:
        if not is_excluded(child):
            yield from paths_below(child, is_excluded, depth + 1)


def _visible_children(folder: Path) -> list[Path]:
    try:
        return sorted(child for child in folder.iterdir() if not is_ignored(child.name))
    except OSError:
        return []


def describe_file(path: Path, root: Path) -> File:
    """Describe a file as ``collect`` does, but read only the formats that ``grade`` reads."""
    parts = tuple(map(normal, path.relative_to(root).parts))
    return replace(notebook_file(path), parts=parts, content=_content(path))


def is_regular(path: Path) -> bool:
    """Whether `path` is a readable file, and not a link, a folder or a named pipe."""
    return os.path.isfile(path) and not os.path.islink(path) and os.access(path, os.R_OK)


def _content(path: Path) -> Content:
    may_hold_notebook = SUSPECT.fullmatch(path.name)  # such as "lab.tar" or "lab.ipynb.txt"
    if may_hold_notebook and path.suffix.lower() not in GRADABLE_SUFFIXES:
        return Content(problem=f"{path.name} was not read; run labkit-grader collect first")
    if path.suffix.lower() not in GRADABLE_SUFFIXES:
        return Content()
    try:
        cells = _cells(path)
    except ValueError as error:
        return Content(problem=str(error))
    exercises = frozenset(filter(None, (exercise_of(cell.id) for cell in cells)))
    return Content(path, lab_in(cells), exercises)


def _cells(path: Path) -> list[Cell]:
    """Return the cells of a notebook, or of a hand-in file's notebooks. Raises ValueError."""
    if not is_regular(path):
        raise ValueError(f"{path.name} was not read: it is a link, or not a readable file")
    if path.suffix.lower() == ".ipynb":
        return read_notebook(path)
    cells: list[Cell] = []
    problem = f"{path.name} contains no notebook"
    for name, data in notebooks_in(path).items():
        try:
            cells += cells_in(data, Path(name))
        except ValueError as error:
            problem = f"in {path.name}, {error}"
    if not cells:
        raise ValueError(problem)
    return cells
