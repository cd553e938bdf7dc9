"""Find and read a student's Python file for a project lab, and embed it in the notebook for submission."""

from __future__ import annotations

import codecs
import json
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from importlib.util import decode_source
from itertools import islice
from pathlib import Path

from labkit.loading.cell_text import lines_of
from labkit.nodes.handle import is_given
from labkit.notebook.course.cells import Cell
from labkit.notebook.program.project import Code, Project
from labkit.notebook.program.warnings import local_imports

FILE_BYTES_MAX = 200_000
CANDIDATES_MAX = 100
"""The maximum number of files per folder to examine when searching for a misnamed program."""
EMBEDDED = "# Embedded by hand_in(): "
"""The prefix of the raw cell that embeds the file. A raw cell never runs or overrides newer code."""


def saved_code(project: Project, cells: Sequence[Cell], folder: Path, *elsewhere: Path) -> Code:
    """Return the project code from the student's file in `folder`, the `cells`, or an embedded file.

    If no code is found, search `folder` and the folders in `elsewhere` for a misnamed or misplaced file, and
    mention that file in the result's message.
    """
    path = folder / project.file
    try:
        text = read_file(path) if path.exists() or path.is_symlink() else ""
    except ValueError as error:
        return Code(problem=f"{error}.")
    if not (project.is_started(text) or project.defining(cells)):
        text = embedded_in(cells)
    code = project.code(cells, text)
    if code.unwritten:
        others = (one for place in (folder, *elsewhere) for one in programs_in(project, place))
        if other := next(others, None):
            return replace(
                code, unwritten=f"{code.unwritten}. If {other} is your program, save it as {path}."
            )
    elif not code.problem:
        for module, found in local_imports(code.cells, folder, also_unused=bool(code.file_text)).items():
            place = f"{project.file}, line {found[0].lineno}," if code.file_text else "a cell"
            problem = f"{place} imports {module}, which is not handed in. Move that code into your program."
            return replace(code, problem=problem)
    return code


def programs_in(project: Project, folder: Path) -> Iterator[Path]:
    """Yield the Python files in `folder` that look like the student's program, regardless of their names."""
    for path in sorted(islice(folder.glob("[!.]*.[pP][yY]*"), CANDIDATES_MAX)):
        with suppress(ValueError):
            text = read_file(path) if may_be_program(path.name) and not path.is_symlink() else ""
            if project.is_named_in(text) and project.is_started(text):
                yield path


def may_be_program(name: str) -> bool:
    """Whether this is the name of a Python file other than a lab's provided code and checks.

    >>> [may_be_program(name) for name in ("raft (1).py", "raft.py.txt", "given.py", "checks_b_log.py")]
    [True, True, False, False]
    """
    is_released = is_given(name.partition(".")[0]) or name.startswith("checks")
    return name.lower().endswith((".py", ".py.txt")) and not is_released


def read_file(path: Path) -> str:
    """Read a student's source file. Raise ValueError, with an explanation, if the file is unusable."""
    try:
        if not path.is_file():
            raise ValueError(f"{path.name} is not a regular file")
        if path.stat().st_size > FILE_BYTES_MAX:
            raise ValueError(f"{path.name} is too large: the limit is {FILE_BYTES_MAX:,} bytes")
        return "\n".join(lines_of(_decoded(path.read_bytes())))
    except OSError as error:
        raise ValueError(f"{path.name} cannot be read: {error.strerror}") from error
    except UnicodeError as error:
        raise ValueError(f"{path.name} has an unknown text encoding; save it as UTF-8") from error


def _decoded(data: bytes) -> str:
    """Decode source code as Python does. Also accept UTF-16 and cp1252, which Windows editors may use."""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return data.decode("utf-16")
    with suppress(SyntaxError, UnicodeError, LookupError):
        return decode_source(data)
    with suppress(UnicodeError):  # the file's encoding declaration (PEP 263) may be wrong
        return data.decode("utf-8-sig")
    return data.decode("cp1252")


def is_embedded(cell: Cell) -> bool:
    """Whether a cell holds an embedded file."""
    return cell.cell_type == "raw" and cell.source.startswith(EMBEDDED)


def embedded_in(cells: Iterable[Cell]) -> str:
    """The text of the file that is embedded in a notebook, or ""."""
    texts = ["", *(cell.source.partition("\n")[2] for cell in cells if is_embedded(cell))]
    return texts[-1]


def embedded_cell(project: Project, text: str) -> Cell:
    """Create a raw cell that embeds `text`, the content of a student's source file."""
    return Cell("embedded-file", f"{EMBEDDED}{project.file}\n{text}", "raw")


def with_embedded(project: Project, notebook: bytes, text: str) -> bytes:
    """Return the notebook with `text` as its embedded file. An empty `text` removes the embedded file."""
    content, new = json.loads(notebook), embedded_cell(project, text)
    cells = [
        cell
        for cell in content["cells"]
        if not is_embedded(Cell("", "".join(cell["source"]), cell.get("cell_type")))
    ]
    if not text and cells == content["cells"]:
        return notebook
    if text:
        id = {"id": new.id} if any("id" in cell for cell in cells) else {}  # format 4.4 has no cell ids
        cells.append(
            id | {"cell_type": "raw", "metadata": {}, "source": new.source.splitlines(keepends=True)}
        )
    return json.dumps(content | {"cells": cells}, indent=1).encode()
