"""Remember the cells that this kernel has executed, so that a check can build the program from them.

A cell that came with the notebook has an *original id* that starts with its kind: ``ex-01-3`` holds exercise
1.3, and "setup" and "given" cells hold code that the lab provides. A cell without such an id has the
kind ``OWN``: the learner added the cell, or the front end replaced its id.
"""

from __future__ import annotations

import time
from collections.abc import Iterable
from pathlib import Path

from labkit.loading.bundle import Section
from labkit.notebook.course.cells import OWN, Cell, answered_in, kind_of, program_cells, read_notebook
from labkit.notebook.display.shell import notebook_file, notebook_shell
from labkit.notebook.program.executed_cells import ExecutedCell
from labkit.notebook.program.warnings import program_warnings


class Recorder:
    """Records the latest execution of each cell in this kernel."""

    def __init__(self) -> None:
        self._cells: dict[str, ExecutedCell] = {}
        self._released: dict[str, str] = {}  # maps the source of a cell to its original id

    def note(self, source: str, id: str | None, *, is_in_notebook: bool = True) -> str:
        """Record a cell's latest execution, and return the cell's id in the original notebook.

        `id` comes from the front end, which may have replaced the original id (such as ``ex-01-3``). The cell
        is then identified by its source. If the source is not recognized either, return `id` unchanged (""
        for None). A cell that ``use_answers`` loaded is not in the notebook, so it is never compared with it.
        """
        original_id = id or ""
        if kind_of(original_id) == OWN:
            original_id = self._original_id(source) or _answer_id(source) or original_id
        key = id or original_id or f"executed {source}"
        self._cells.pop(key, None)  # a cell that runs again moves to the end
        ran_at = time.time() if id and is_in_notebook else None
        self._cells[key] = ExecutedCell(Cell(original_id, source), when=ran_at)
        return original_id

    def sections(self) -> tuple[Section, ...]:
        """Return the executed cells that belong to the learner's program, as bundle sections."""
        return tuple(program_cells(self.cells()))

    def cells(self) -> list[Cell]:
        """Return the cells in execution order, except that the lab's setup and provided code come first."""
        cells = [execution.cell for execution in self._cells.values()]
        return sorted(cells, key=lambda cell: kind_of(cell.id) not in ("setup", "given"))

    def executed(self) -> list[ExecutedCell]:
        """Return all executed cells, ordered by their most recent execution."""
        return list(self._cells.values())

    def program_warnings(self, classes: Iterable[str] = ()) -> tuple[str, ...]:
        """Return a warning for each difference between the saved notebook and the executed cells.

        `classes` names the classes that a project lab requires the learner to write.
        """
        shell = notebook_shell()
        return tuple(program_warnings(self._cells.values(), notebook_file(shell) if shell else None, classes))

    def _original_id(self, source: str) -> str | None:
        """Find the original id of the cell with this source. Search the working directory's notebooks."""
        if not self._released:
            for path in Path.cwd().glob("*.ipynb"):
                self._released |= _original_ids_in(path)
        return self._released.get(source.strip())


def _answer_id(source: str) -> str:
    """If `source` answers an exercise, return that exercise's cell id, such as ``ex-01-3``, or else ""."""
    answered = answered_in(source)
    if not answered:
        return ""
    lab, _, number = answered[0].partition(".")
    return f"ex-{int(lab):02d}-{number}" if lab else ""


def _original_ids_in(path: Path) -> dict[str, str]:
    """Map the source of each cell that came with a notebook to the cell's id."""
    try:
        return {cell.source.strip(): cell.id for cell in read_notebook(path) if kind_of(cell.id) != OWN}
    except (OSError, ValueError):
        return {}


recorder = Recorder()
