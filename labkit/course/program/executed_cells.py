"""Compare the cells that the kernel has executed with the saved notebook, which is all that the grader gets.

A cell that ran after the last save is newer than the file. For any other cell, the file is right: the cell
may have been edited or deleted since it ran.
"""

import time
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.cells import is_in_program
from labkit.course.files.notebook_file import NotANotebook, read_notebook
from labkit.course.program.projects.project_source import in_dependency_order
from labkit.course.program.run_order import last_counted_cell
from labkit.loading.analysis.cell_text import lines_of
from labkit.loading.analysis.mutations import Mutations
from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statements import names_defined_by, parsed, statements_in

READ_ATTEMPTS = 10
READ_RETRY_S = 0.05


class ExecutedCell(NamedTuple):
    """An executed cell. `when` is the Unix time of execution.

    It is None if the cell's id is unknown, or if the code did not come from this notebook.
    """

    cell: Cell
    when: float | None
    editor_id: str = ""
    file_time: float = 0
    """The notebook's modification time when the cell ran. A network disk's clock may differ from `when`."""

    @property
    def has_id(self) -> bool:
        return self.when is not None

    @property
    def is_from_another_notebook(self) -> bool:
        return bool(self.editor_id) and self.when is None


class SavedCells(NamedTuple):
    """The cells in the notebook's file, and its modification time. Both are empty if it cannot be read."""

    cells: Sequence[Cell] = ()
    file_time: float = 0
    problem: str = ""
    """Why the grader could not read the file either, such as its size."""

    @classmethod
    def read(cls, file: Path | None) -> SavedCells:
        """Read the file. Jupyter writes it in place, so wait briefly if it is incomplete."""
        if file is None:
            return cls()
        for _ in range(READ_ATTEMPTS):
            try:
                return cls(file_time=file.stat().st_mtime, cells=read_notebook(file))
            except NotANotebook:
                time.sleep(READ_RETRY_S)
            except ValueError as error:
                return cls(problem=str(error))
            except OSError:  # the file is gone
                break
        return cls()

    def with_edits(self, executed: Sequence[ExecutedCell], question: str) -> list[Cell]:
        """Return the cells as they would be saved now, as far as the executions since the save show.

        New cells go above the check of `question`, in the order in which they ran.
        """
        cells = list(self.cells)
        positions = {cell.id: index for index, cell in enumerate(cells)}
        # Some editors make up their own ids. Then only a cell's original id can find it in the file.
        has_saved_ids = any(ran.has_id and ran.editor_id in positions for ran in executed)

        added = []
        for ran in executed:
            if ran.file_time != self.file_time or ran.is_from_another_notebook:
                continue
            is_identified = has_saved_ids and ran.has_id
            if not is_identified and _has_code(self.cells, ran.cell):
                continue
            cell = replace(ran.cell, id=ran.editor_id) if is_identified else ran.cell
            if cell.id and cell.id in positions:
                cells[positions[cell.id]] = cell
            else:
                added.append(replace(cell, is_new=True))

        index = last_counted_cell(cells, question)
        if index < len(cells) and kind_of(cells[index].id) != "check":
            index += 1  # an answer that was rewritten below its check
        for cell in reversed(in_dependency_order(added)):
            position = _first_use(cells[:index], cell)
            cells.insert(position, cell)
            index += position < index
        return cells


def _has_code(cells: Iterable[Cell], wanted: Cell) -> bool:
    return any(cell.cell_type == "code" and _source_lines(cell) == _source_lines(wanted) for cell in cells)


def _first_use(cells: Sequence[Cell], added: Cell) -> int:
    """Return the index of the first cell that cannot load without the `added` one, or else ``len(cells)``."""
    provided = names_defined_by(parsed(added.source).statements)
    for index, cell in enumerate(cells):
        for statement in parsed(cell.source).statements if is_in_program(cell) else ():
            if provided & statement.read_immediately:
                return index
            provided -= statement.defined_names
    return len(cells)


def unsaved(executed: Sequence[ExecutedCell], files: Sequence[Path]) -> str:
    """Detect unsaved work: code that ran after the last save and is missing from `files`.

    Return the name of the first affected exercise or variable, or "" if there is none. A variable counts only
    if an answer needs it.
    """
    saved_at = max(file.stat().st_mtime for file in files)
    saved = [cell for file in files for cell in read_notebook(file)]
    saved_sources = [_source_lines(cell) for cell in saved]
    program = [ran for ran in executed if is_in_program(ran.cell) and kind_of(ran.cell.id) != "setup"]
    # A check also judges the saved answers that have not run.
    sources = tuple(cell.source for cell in (*filter(is_in_program, saved), *(ran.cell for ran in program)))
    needed = select(sources).needed - {"*"}  # "*" stands for wildcard imports, and is no variable
    mutations = Mutations(statements_in(sources))

    for ran in program:
        cell = ran.cell
        ran_after_save = ran.when and ran.when > saved_at
        if not ran_after_save or _source_lines(cell) in saved_sources:
            continue
        if answered := answered_in(cell.source):
            return f"exercise {answered[0]}"
        if names := needed & _affected_names(cell, mutations):
            return min(names)
    return ""


def _affected_names(cell: Cell, mutations: Mutations) -> set[str]:
    """Return the names that a cell defines or mutates."""
    names: set[str] = set()
    for use in parsed(cell.source).statements:
        names |= use.defined_names | mutations.changed(use)
    return names


def _source_lines(cell: Cell) -> list[str]:
    return lines_of(cell.source.strip())
