"""Remember the cells that this kernel has executed, so that a check can build the program from them.

A cell has two ids, which are usually equal:

- The *original id* is the one that it had when the lab was released. It starts with the cell's kind:
  ``ex-01-3`` holds exercise 1.3, and "setup" and "given" cells hold code that the lab provides.
- The *editor's id* arrives with each execution. Some notebook editors make up their own ids, or send none.

``kind_of`` returns ``OWN`` for any id that is not an original one, as for a cell that the learner added.
"""

import time
from contextlib import suppress
from pathlib import Path

from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import OWN, Cell, kind_of
from labkit.course.files.cells import program_cells
from labkit.course.files.notebook_file import read_notebook
from labkit.course.program.executed_cells import ExecutedCell
from labkit.loading.renamed import with_current_imports
from labkit.loading.sections import Section
from labkit.support.shell import notebook_file, notebook_shell


class Recorder:
    """Records the latest execution of each cell in this kernel."""

    def __init__(self) -> None:
        self._cells: dict[str, ExecutedCell] = {}
        """The executions, oldest first. The key is the editor's id, or else the original id or the source."""
        self._released: dict[str, str] = {}
        """Maps the source of each cell that came with the lab to its original id. Filled on first use."""

    def note(self, source: str, id: str | None, *, is_in_notebook: bool = True) -> str:
        """Record a cell's latest execution, and return its original id (see ``_identify``).

        `id` is the editor's id. `is_in_notebook` is False for code that was loaded from another notebook.
        """
        cell_id = self._identify(source, editor_id=id or "")
        key = id or cell_id or f"executed {source}"
        self._cells.pop(key, None)  # a cell that runs again moves to the end

        # The time is compared with the notebook's last save, to detect unsaved work. None turns that off.
        ran_at = time.time() if id and is_in_notebook else None
        self._cells[key] = ExecutedCell(Cell(cell_id, source), ran_at, id or "", _file_time())
        return cell_id

    def sections(self) -> tuple[Section, ...]:
        """Return the executed cells of the learner's program, as sections of code for the loader."""
        return tuple(program_cells(self.cells()))

    def cells(self) -> list[Cell]:
        """Return the cells in execution order, except that the lab's setup and provided code come first."""
        cells = [execution.cell for execution in self._cells.values()]
        return sorted(cells, key=lambda cell: kind_of(cell.id) not in ("setup", "given"))

    def executed(self) -> list[ExecutedCell]:
        """Return all executed cells, ordered by their most recent execution."""
        return list(self._cells.values())

    def _identify(self, source: str, editor_id: str) -> str:
        """Return a cell's original id. If it has none, return `editor_id`, which is "" if none was sent."""
        is_original = kind_of(editor_id) != OWN
        if is_original:
            return editor_id
        return self._id_by_source(source) or _exercise_cell_id(source) or editor_id

    def _id_by_source(self, source: str) -> str | None:
        """Find the original id of the cell with this source. Search the working directory's notebooks."""
        if not self._released:
            for path in Path.cwd().glob("*.ipynb"):
                self._released |= _original_ids_in(path)
        return self._released.get(_comparable(source))


def _file_time() -> float:
    """Return the notebook's modification time, or 0 if it is unknown."""
    shell = notebook_shell()
    with suppress(OSError):
        if shell and (file := notebook_file(shell)):
            return file.stat().st_mtime
    return 0


def _exercise_cell_id(source: str) -> str:
    """If `source` answers an exercise, return that exercise's cell id, such as ``ex-01-3``, or else ""."""
    answered = answered_in(source)  # ["1.3"] for a cell with @exercise("1.3")
    if not answered:
        return ""
    lab, _, number = answered[0].partition(".")
    return f"ex-{int(lab):02d}-{number}"


def _comparable(source: str) -> str:
    """Return a cell's text as nbval executes it, which is with current imports."""
    return with_current_imports(source).strip()


def _original_ids_in(path: Path) -> dict[str, str]:
    """Map the source of each cell that came with a notebook to the cell's id."""
    try:
        return {_comparable(cell.source): cell.id for cell in read_notebook(path) if kind_of(cell.id) != OWN}
    except OSError, ValueError:
        return {}


recorder = Recorder()
