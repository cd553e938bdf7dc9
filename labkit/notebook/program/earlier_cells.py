"""Complete a notebook's cells with the code that it uses from the lab's other notebooks, without running it.

Notebook 09b calls ``use_answers("9.1")`` for an exercise of notebook 09a. ``with_earlier`` inserts the stored
answer after that call. If none was stored, it is taken from the cells of 09a.

An answer is stored with its helpers, but the grader gets only the notebooks. Suppose that the student deletes
the helper ``majority`` from 09a, and calls it in 09b. The stored copy is then left out, so that the check
fails as it does in the grader.
"""

from __future__ import annotations

import ast
from collections.abc import Container, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path

from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statements import names_defined_by, parsed, rewritten, statements_in
from labkit.loading.analysis.syntax import find_nodes
from labkit.notebook.course.cell_answers import answered_in, written_in
from labkit.notebook.course.cell_kinds import Cell, lab_in
from labkit.notebook.course.cells import is_in_program
from labkit.notebook.course.lab import lab_of
from labkit.notebook.course.lab_contents import Lab
from labkit.notebook.course.lab_files import notebooks_of
from labkit.notebook.course.notebook_file import read_notebook
from labkit.notebook.program import answers


def notebooks_in(lab: Lab, *folders: Path) -> Iterator[list[Cell]]:
    """Yield the cells of each readable notebook of a lab in these folders."""
    for folder in dict.fromkeys(folders):
        for path in notebooks_of(lab.id, folder):
            with suppress(ValueError):
                cells = read_notebook(path)
                if lab_in(cells) == lab.id:
                    yield cells


class OtherNotebooks:
    """The code in a lab's `notebooks` before and after the one with these `cells`, read on demand."""

    def __init__(self, lab: Lab, cells: Sequence[Cell], notebooks: Iterable[Sequence[Cell]]) -> None:
        self._lab = lab
        self._cells = cells
        self._notebooks = notebooks

    def with_earlier_answers(self, cells: Sequence[Cell]) -> Sequence[Cell]:
        """Add to a version of the notebook's cells the answers and helpers that ``use_answers`` loads."""
        if not _used_by(cells):
            return cells
        own = [cell.source for cell in cells if is_in_program(cell)]
        earlier = [cell for other in self._programs(later=False) for cell in other]
        defined = names_defined_by(statements_in([*own, *(cell.source for cell in earlier)]))
        deleted = select(tuple(own)).needed - defined

        completed = []
        for cell in with_earlier(cells, self._lab.root):
            is_stored_helper = cell not in cells and not answered_in(cell.source)
            completed.append(_without_definitions(cell, deleted) if is_stored_helper else cell)
        # An answer is stored when its check passes in a notebook, which may be on a partner's machine.
        missing = _used_by(cells) - _written_in(completed)
        return [*earlier, *completed] if missing & _written_in(earlier) else completed

    def later(self, exercises: Container[str]) -> list[Cell]:
        """Return the code of the later notebooks, up to the last that has an answer to one of `exercises`."""
        notebooks = self._programs(later=True)
        while notebooks and not any(exercise in exercises for exercise in _written_in(notebooks[-1])):
            notebooks.pop()
        return [cell for cells in notebooks for cell in cells]

    def _programs(self, *, later: bool) -> list[list[Cell]]:
        own = _exercise_numbers(self._cells)
        return [
            cells
            for first, cells in sorted(self._by_first_exercise.items())
            if first not in own and (first > min(own, default=float("inf"))) == later
        ]

    @cached_property
    def _by_first_exercise(self) -> dict[int, list[Cell]]:
        """The program cells of each notebook. Among copies, the one with the most answers counts."""
        programs = [list(filter(is_in_program, cells)) for cells in self._notebooks]
        chosen: dict[int, list[Cell]] = {}
        for cells in sorted(programs, key=lambda cells: -len(_written_in(cells))):
            if numbers := _exercise_numbers(cells):
                chosen.setdefault(min(numbers), cells)
        return chosen


def _exercise_numbers(cells: Sequence[Cell]) -> set[int]:
    """Return 5 for "9.5", and so on, for the exercises that a notebook has and does not load from another."""
    exercises = {exercise for cell in filter(is_in_program, cells) for exercise in answered_in(cell.source)}
    return {int(exercise.partition(".")[2]) for exercise in exercises - _used_by(cells)}


def _written_in(cells: Iterable[Cell]) -> set[str]:
    return {exercise for cell in cells for exercise in written_in(cell)}


def _used_by(cells: Iterable[Cell]) -> set[str]:
    calling = (cell for cell in cells if cell.cell_type == "code" and "use_answers(" in cell.source)
    return {exercise for cell in calling for exercise in used_answers(cell.source)}


def _without_definitions(cell: Cell, names: frozenset[str]) -> Cell:
    """Return `cell` without the top-level statements that define any of `names`."""
    definitions = [item.statement for item in parsed(cell.source).statements if item.defined_names & names]
    return replace(cell, source=rewritten(cell.source, dict.fromkeys(definitions, "pass")))


def with_earlier(cells: Iterable[Cell], root: Path | None = None) -> list[Cell]:
    """Return a saved notebook's cells, with the answers inserted after each ``use_answers`` call."""
    expanded = []
    for cell in cells:
        expanded.append(cell)
        if cell.cell_type == "code" and "use_answers(" in cell.source:
            for exercise in used_answers(cell.source):
                expanded += answers.find(lab_of(exercise, root), exercise).cells
    return expanded


def used_answers(source: str) -> list[str]:
    """The exercises that a cell passes to ``use_answers``."""
    arguments = []
    for top_level in parsed(source).statements:
        for call in find_nodes(ast.Call, top_level.statement):
            if isinstance(call.func, ast.Name) and call.func.id == "use_answers":
                arguments += call.args
    return [str(argument.value) for argument in arguments if isinstance(argument, ast.Constant)]
