"""List the files below pytest's arguments, and find out which lab each of them is for.

This is the first step of grading a class with ``pytest --nbval-lax class/``. The gradable files are notebooks
and hand-in archives. Any other archive is unpacked as in ``collect``, and its members get paths such as
``class/ada.zip/lab.ipynb``.
"""

import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from grading.classroom.reading.unread_files import SUSPECT
from grading.lms.collecting.safe_names import safe_name
from grading.lms.downloads.contents import Examiner
from grading.lms.downloads.download import notebook_file
from grading.lms.downloads.files import Content, File, is_ignored, normal
from grading.lms.downloads.folder_listing import DEPTH_MAX
from labkit.course.files.cell_kinds import Cell, exercise_of, lab_in
from labkit.course.files.notebook_file import cells_in, read_notebook
from labkit.course.program.hand_in_file import notebooks_in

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


def describe_files(path: Path, root: Path, examiner: Examiner) -> Iterator[tuple[Path, File]]:
    """Describe a file, or the members of an archive other than a hand-in file. Yield (path, description)."""
    parts = tuple(map(normal, path.relative_to(root).parts))
    file = replace(notebook_file(path), parts=parts)
    if content := _content(path):
        yield path, replace(file, content=content)
        return

    for member in examiner.examine([file]):
        member_path = path.joinpath(*map(safe_name, member.parts[len(parts) :]))
        content = member.content or Content()
        if content.problem:
            name = member_path.relative_to(path.parent).as_posix()
            content = Content(problem=f"{name} was not read: {content.problem}")
        yield member_path, replace(member, content=content)


def may_hold_notebook(path: Path) -> bool:
    """Whether a file is named like a notebook or an archive, such as "lab.tar" or "lab.ipynb.txt"."""
    return path.suffix.lower() in GRADABLE_SUFFIXES or bool(SUSPECT.fullmatch(path.name))


def on_disk(path: Path) -> Path:
    """Return the archive that `path` is a member of, or else `path` itself."""
    return next(filter(os.path.lexists, (path, *path.parents)))


def is_regular(path: Path) -> bool:
    """Whether `path` is a readable file, and not a link, a folder or a named pipe."""
    return os.path.isfile(path) and not os.path.islink(path) and os.access(path, os.R_OK)


def _content(path: Path) -> Content | None:
    """Read a notebook or an intact hand-in file. Return None for a file that only ``collect`` can read."""
    if not may_hold_notebook(path):
        return Content()
    if not is_regular(path):
        return Content(problem=f"{path.name} was not read: it is a link, or not a readable file")
    if path.suffix.lower() == ".ipynb":
        try:
            return _content_of_cells(path, read_notebook(path))
        except ValueError as error:
            return Content(problem=str(error))
    with suppress(ValueError):
        if path.suffix.lower() == ".zip" and (notebooks := notebooks_in(path)):
            cells = [cell for name, data in notebooks.items() for cell in cells_in(data, Path(name))]
            return _content_of_cells(path, cells)
    return None


def _content_of_cells(path: Path, cells: list[Cell]) -> Content:
    exercises = frozenset(filter(None, (exercise_of(cell.id) for cell in cells)))
    return Content(path, lab_in(cells), exercises)
