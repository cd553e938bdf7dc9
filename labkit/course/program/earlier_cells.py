"""Complete a notebook's cells with the code that it uses from the lab's other notebooks, without running it.

Notebook 09b calls ``use_answers("9.1")`` for an exercise of notebook 09a. The grader gets only the saved
notebooks, so the student's answer and all helpers are taken from the saved 09a, even if they were edited
after they passed. ``answers.find`` supplies an answer that 09a lacks, or a solution if none has passed.

A stored answer comes with its helpers. Suppose that the student deletes the helper ``majority`` from 09a, and
calls it in 09b. The stored copy is then left out, so that the check fails as it does in the grader.
"""

import ast
from collections.abc import Collection, Container, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path

from labkit.course.files.cell_answers import answered_in, written_in
from labkit.course.files.cell_kinds import Cell, kind_of, lab_in
from labkit.course.files.cells import is_in_program
from labkit.course.files.lab import lab_of
from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import notebooks_of
from labkit.course.files.notebook_file import read_notebook
from labkit.course.program import answers
from labkit.course.program.run_order import RunOrder
from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statements import names_defined_by, parsed, rewritten, statements_in
from labkit.loading.analysis.syntax import find_nodes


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

    def __init__(
        self, lab: Lab, cells: Sequence[Cell], notebooks: Iterable[Sequence[Cell]], given: Collection[str]
    ) -> None:
        self._lab = lab
        self._cells = cells
        self._notebooks = notebooks
        self._given_names = given
        self.used = _used_by(cells)
        """The exercises that the notebook passes to ``use_answers``."""

    @cached_property
    def earlier(self) -> list[RunOrder]:
        """The earlier notebooks that the student has started, and whose exercises this notebook uses."""
        notebooks = self._programs(later=False) if self.used else []
        return [
            RunOrder(cells, self._given_names)
            for cells in notebooks
            if _written_in(cells) and self.used & _exercises_in(cells)
        ]

    def with_earlier_answers(self, cells: Sequence[Cell], *, whole: bool = False) -> Sequence[Cell]:
        """Add to a version of the notebook's cells the answers and helpers that ``use_answers`` loads.

        Unless `whole`, the changes below each earlier notebook's last check are left out.
        """
        calling = [index for index, cell in enumerate(cells) if _used_by([cell])]
        if not calling:
            return cells
        saved = [
            cell
            for order in self.earlier
            for cell in (order.cells if whole else order.as_checked(order.last_question()))
            if is_in_program(cell)
        ]
        own = {name for name in self.used & _written_in(saved) if not answers.is_supplied(self._lab, name)}
        others = [name for index in calling for name in used_answers(cells[index].source) if name not in own]
        found = [cell for name in others for cell in answers.find(lab_of(name, self._lab.root), name).cells]

        sources = [cell.source for cell in cells if is_in_program(cell)]
        earlier = (cell for other in self._programs(later=False) for cell in other)
        everywhere = [*sources, *(cell.source for cell in earlier if is_in_program(cell))]
        deleted = select(tuple(sources)).needed - names_defined_by(statements_in(everywhere))
        loaded = [
            *(cell for cell in saved if kind_of(cell.id) == "setup"),  # its ``import *`` must replace nothing
            *(_without_definitions(cell, deleted) for cell in found if not answered_in(cell.source)),
            *_with_answers(saved, own, [cell for cell in found if answered_in(cell.source)]),
        ]
        return [*cells[: calling[0] + 1], *loaded, *cells[calling[0] + 1 :]]

    def later(self, exercises: Container[str]) -> list[Cell]:
        """Return the code of the later notebooks, up to the last that has an answer to one of `exercises`."""
        notebooks = self._programs(later=True)
        while notebooks and not any(exercise in exercises for exercise in _written_in(notebooks[-1])):
            notebooks.pop()
        return [cell for cells in notebooks for cell in cells if is_in_program(cell)]

    def _programs(self, *, later: bool) -> list[list[Cell]]:
        own = _exercise_numbers(self._cells)
        return [
            cells
            for first, cells in sorted(self._by_first_exercise.items())
            if first not in own and (first > min(own, default=float("inf"))) == later
        ]

    @cached_property
    def _by_first_exercise(self) -> dict[int, list[Cell]]:
        """The cells of each notebook. Among copies, the one with the most answers counts."""
        programs = [list(cells) for cells in self._notebooks]
        chosen: dict[int, list[Cell]] = {}
        for cells in sorted(programs, key=lambda cells: -len(_written_in(cells))):
            if numbers := _exercise_numbers(cells):
                chosen.setdefault(min(numbers), cells)
        return chosen


def _exercise_numbers(cells: Sequence[Cell]) -> set[int]:
    """Return 5 for "9.5", and so on, for the exercises that a notebook has and does not load from another."""
    return {int(exercise.partition(".")[2]) for exercise in _exercises_in(cells) - _used_by(cells)}


def _exercises_in(cells: Iterable[Cell]) -> set[str]:
    return {exercise for cell in filter(is_in_program, cells) for exercise in answered_in(cell.source)}


def _written_in(cells: Iterable[Cell]) -> set[str]:
    return {exercise for cell in cells for exercise in written_in(cell)}


def _used_by(cells: Iterable[Cell]) -> set[str]:
    calling = (cell for cell in cells if cell.cell_type == "code" and "use_answers(" in cell.source)
    return {exercise for cell in calling for exercise in used_answers(cell.source)}


def _without_definitions(cell: Cell, names: frozenset[str]) -> Cell:
    """Return `cell` without the top-level statements that define any of `names`."""
    definitions = [item.statement for item in parsed(cell.source).statements if item.defined_names & names]
    return replace(cell, source=rewritten(cell.source, dict.fromkeys(definitions, "pass")))


def _with_answers(saved: Sequence[Cell], own: set[str], others: Sequence[Cell]) -> Iterator[Cell]:
    """Yield the `saved` cells with only the answers to `own`. Each of `others` takes its exercise's place."""
    waiting = {cell.id: cell for cell in others}
    for cell in saved:
        if written_in(cell) or (kind_of(cell.id) != "setup" and not answered_in(cell.source)):
            found = (answer for item in parsed(cell.source).statements for answer in answers_within(item))
            dropped = [answer for answer in found if marked_exercise(answer) not in own]
            id = f"before {cell.id}" if dropped and not written_in(cell) & own else cell.id
            yield Cell(id, rewritten(cell.source, dict.fromkeys(dropped, "pass")))
        if cell.id in waiting:
            yield waiting.pop(cell.id)
    yield from waiting.values()


def used_answers(source: str) -> list[str]:
    """The exercises that a cell passes to ``use_answers``."""
    arguments = []
    for top_level in parsed(source).statements:
        for call in find_nodes(ast.Call, top_level.statement):
            if isinstance(call.func, ast.Name) and call.func.id == "use_answers":
                arguments += call.args
    return [str(argument.value) for argument in arguments if isinstance(argument, ast.Constant)]
