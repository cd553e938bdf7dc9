"""Embed a project's Python files in its notebook, since only notebooks are handed in, and read them back.

Each file becomes a raw cell at the end of the notebook. The modules precede the main file::

    # Module embedded by hand_in(): log.py
    class Log: ...

    # Embedded by hand_in(): raft.py
    class Raft(Node): ...
"""

import json
from collections.abc import Iterable, Iterator, Sequence

from labkit.course.files.cell_kinds import Cell
from labkit.course.program.projects.project import Project
from labkit.course.program.projects.project_code import ProjectCode
from labkit.loading.sections import Section

MAIN_FILE_PREFIX = "# Embedded by hand_in(): "
"""The prefix of the raw cell that embeds the file. A raw cell never runs or overrides newer code."""
MODULE_PREFIX = "# Module embedded by hand_in(): "
"""The prefix of a raw cell that embeds one of the modules that the program imports."""


def with_embedded(project: Project, notebook: bytes, text: str, modules: Iterable[Section] = ()) -> bytes:
    """Return the notebook with the main file's `text` and `modules` in place of any embedded files."""
    content = json.loads(notebook)
    added = embedded_cells(project, text, modules)
    cells = [
        cell
        for cell in content["cells"]
        if not is_embedded(Cell("", "".join(cell["source"]), cell.get("cell_type")))
    ]
    if not added and cells == content["cells"]:
        return notebook

    has_ids = any("id" in cell for cell in cells)  # format 4.4 has no cell ids
    for cell in added:
        fields = {"cell_type": "raw", "metadata": {}, "source": cell.source.splitlines(keepends=True)}
        cells.append({"id": cell.id, **fields} if has_ids else fields)
    return json.dumps(content | {"cells": cells}, indent=1).encode()


def embedded_cells(project: Project, text: str, modules: Iterable[Section]) -> list[Cell]:
    """Create a raw cell for each module, followed by one for the main file's `text` unless it is empty."""
    cells = [
        Cell(f"embedded-module-{number}", f"{MODULE_PREFIX}{module.name}\n{module.source}", "raw")
        for number, module in enumerate(modules, 1)
    ]
    return [*cells, embedded_cell(project, text)] if text else cells


def embedded_cell(project: Project, text: str) -> Cell:
    """Create a raw cell that embeds `text`, the content of a student's source file."""
    return Cell("embedded-file", f"{MAIN_FILE_PREFIX}{project.file}\n{text}", "raw")


def embedded_code(project: Project, cells: Sequence[Cell]) -> ProjectCode:
    """Return the project code from a notebook's cells and embedded files, without reading any folder."""
    modules = embedded_modules(cells)
    return project.code(cells, embedded_in(cells), lambda name: modules.get(f"{name}.py"))


def is_embedded(cell: Cell) -> bool:
    """Whether a cell holds an embedded file."""
    return cell.cell_type == "raw" and cell.source.startswith((MAIN_FILE_PREFIX, MODULE_PREFIX))


def embedded_in(cells: Iterable[Cell]) -> str:
    """The text of the main file that is embedded in a notebook, or ""."""
    texts = [text for _, text in _files_with_prefix(cells, MAIN_FILE_PREFIX)]
    return texts[-1] if texts else ""


def embedded_modules(cells: Iterable[Cell]) -> dict[str, str]:
    """Map the file name of each module that is embedded in a notebook to its text."""
    return dict(_files_with_prefix(cells, MODULE_PREFIX))


def _files_with_prefix(cells: Iterable[Cell], prefix: str) -> Iterator[tuple[str, str]]:
    for cell in cells:
        if is_embedded(cell) and cell.source.startswith(prefix):
            name, _, text = cell.source.removeprefix(prefix).partition("\n")
            yield name.strip(), text
