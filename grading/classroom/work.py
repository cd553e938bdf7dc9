"""Combine a student's notebook cells with reference solutions into the program that a question is graded on.

A *question* is what gets points: one exercise (1.2), or all the exercises of a notebook together (1.A).
``Examiner`` calls ``Work(lab, notebooks).program("1.2")``, and typically gets these *sections*, each of which
is the name and source of one cell:

1. The lab's setup cells, as they were handed out.
2. The student's helper code and their answer to 1.2, without their other answers.
3. The reference solution of 1.1, so that a mistake in 1.1 costs points only once.

A *project* is a lab in which the student writes one whole program. It has only one notebook, with the index
0, and gets no reference solutions.
"""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from grading.classroom.answer_selection import (
    all_answers,
    attempted_exercises,
    called_exercises,
    names_used_while_loading,
    with_only_answers,
)
from grading.classroom.optional import ignored_notebooks
from grading.classroom.solution_selection import solutions_to_load
from grading.content.course import CourseLab
from grading.content.source import SourceCell, exercise_functions
from labkit.loading.bundle import Bundle, Section
from labkit.loading.statements import IMPORTS, uses
from labkit.notebook.course.cells import Cell, program_cells
from labkit.notebook.program.project_file import embedded_code
from labkit.notebook.program.run_order import RunOrder

IDLE_NODE = "def on_message(self, *_): pass\ndef on_invoke(self, *_): pass"
"""The body of a node class that ignores all messages and operations."""


class _CheckCell(NamedTuple):
    """The cell that runs the checks of `question`, in the notebook with the index `notebook`."""

    notebook: int
    question: str


class Work:
    """A student's code for one lab.

    `notebooks` has the submitted cells by the notebook's index in ``lab.parts``, the lab's list of notebooks.
    """

    def __init__(self, lab: CourseLab, notebooks: Mapping[int, Sequence[Cell]]) -> None:
        self.lab = lab
        self.flags: list[str] = []
        """Warnings for the instructor. ``Examiner`` appends them, and ``Grading`` reports them."""

        self.code = embedded_code(lab.project, notebooks.get(0, ())) if lab.project else None
        """The student's program if the lab is a project, or else None."""
        self.modules = self.code.modules if self.code else ()
        """The student's own Python files that a project's program imports."""
        if self.code:
            # Sort its cells by their dependencies. ``lab.given`` is the module that the lab provides.
            notebooks = {0: self.code.ordered(vars(lab.given))}

        self._sections_by_notebook = {
            number: self._to_sections(number, cells) for number, cells in notebooks.items()
        }
        self.sections = [section for sections in self._sections_by_notebook.values() for section in sections]
        """The student's code from all notebooks."""

        self._unused_optional_notebooks = ignored_notebooks(lab, notebooks)
        project_questions = lab.project.milestones if lab.project else ()
        self._run_orders = {
            number: RunOrder(cells, vars(lab.given), project_questions) for number, cells in notebooks.items()
        }
        """For each notebook, the analysis of what its checks see when it is run from top to bottom."""
        self._written_answers = {answer.key for answer in all_answers(self.sections) if not answer.is_stub}

    def is_blank(self, question: str) -> bool:
        """Return True if the student attempted none of the exercises that `question` grades."""
        if self.code:
            return bool(self.code.unwritten)  # set if the project still has only its starter code
        return not attempted_exercises(self.sections) & self.lab.exercises_of(question)

    def order(self, question: str) -> RunOrder:
        """Return the cell-order analysis of the question's notebook. A missing notebook counts as empty."""
        return self._run_orders.get(self._notebook_of(question)) or RunOrder(cells=(), given=())

    def program(self, question: str, also_solved: Collection[str] = (), *, whole: bool = False) -> Bundle:
        """Build the program for a question's checks, adding the reference solutions of `also_solved`.

        Suppose that an answer reads ``LIMIT``, and a cell below its check cell sets ``LIMIT = 0``. Such a
        *later change* is left out, because the check would not see it if the notebook were run from top to
        bottom. With `whole`, later changes are kept.
        """
        lab = self.lab
        solved = solutions_to_load(lab, question, also_solved)
        student_code = self._student_sections(question, solved, whole=whole)
        solutions = [lab.solution(exercise) for exercise in solved]

        # The solutions load last, so that the student cannot override them. If the student's top-level code
        # calls one, they must load before that code as well.
        sections = self._setup_sections()
        needed_early = names_used_while_loading(student_code)
        if any(answer.function.name in needed_early for answer in all_answers(solutions)):
            sections += solutions
        sections += student_code
        sections += solutions

        non_empty = tuple(section for section in sections if section.source)
        return Bundle(given=lab.lab.given_source, sections=non_empty, bases=lab.bases, modules=self.modules)

    def relies_on_later_change(self, question: str) -> str:
        """Return a warning if a later cell changes a definition that the check uses. Otherwise, return "".

        The caller reports the warning only if the program built with ``whole=True`` scores higher.
        """
        checks = self._checks_with_later_changes(question)
        if not checks:
            return ""
        first = checks[0]
        return self._run_orders[first.notebook].relies_on_later_change(first.question)

    def _notebook_of(self, question: str) -> int:
        return self.lab.parts.index(self.lab.part_of(question))

    def _setup_sections(self) -> list[Section]:
        # A project that was submitted as a file has its own imports, so it needs no setup cells.
        if self.code and self.code.file_text:
            return []
        return [
            Section("setup", cell.released) for part in self.lab.parts for cell in _setup_cells(part.cells)
        ]

    def _student_sections(self, question: str, solved: Collection[str], *, whole: bool) -> list[Section]:
        """Return the student's code without the answers that `question` does not need.

        It needs the graded answers, and those of the same notebook that they call, except for the `solved`
        exercises, whose reference solutions are used instead.
        """
        notebooks = dict(self._sections_by_notebook)
        if not whole:
            for check in self._checks_with_later_changes(question):
                without_changes = self._run_orders[check.notebook].as_checked(check.question)
                notebooks[check.notebook] = self._to_sections(check.notebook, without_changes)

        graded = self.lab.exercises_of(question)
        number = self._notebook_of(question)
        sections = self._visible_sections(notebooks, number, graded)
        without_solution = self.lab.parts[number].of_kind("exercise").keys() - set(solved)
        needed = graded | called_exercises(sections, graded, among=without_solution)
        return [with_only_answers(section, needed, self._written_answers) for section in sections]

    def _checks_with_later_changes(self, question: str) -> list[_CheckCell]:
        """Return the check cells that use a definition which a cell below them changes.

        This covers the check of `question` and the last check of each earlier notebook.
        """
        current = self._notebook_of(question)
        checks = [_CheckCell(current, question)]
        for number, order in self._run_orders.items():
            if number < current:
                checks.append(_CheckCell(number, order.last_question()))
        return [check for check in checks if self._has_later_changes(check)]

    def _has_later_changes(self, check: _CheckCell) -> bool:
        if not check.question or check.notebook not in self._run_orders:
            return False  # the notebook has no check cell, or was not submitted
        return bool(self._run_orders[check.notebook].later_changes(check.question))

    def _to_sections(self, number: int, cells: Sequence[Cell]) -> list[Section]:
        """Convert a notebook's cells to sections, omitting unedited setup cells, which `program` adds.

        If the lab has several notebooks, names get a suffix such as " of 05b". An exercise's name needs none.
        """
        original_setup = {cell.released for cell in _setup_cells(self.lab.parts[number].cells)}
        letter = chr(ord("a") + number)
        suffix = f" of {self.lab.id}{letter}" if len(self.lab.parts) > 1 else ""

        sections = []
        for section in program_cells(cells):
            if section.source in original_setup:
                continue
            if section.name.startswith("exercise"):
                sections.append(section)
            else:
                sections.append(Section(section.name + suffix, section.source))
        return sections

    def _visible_sections(
        self, notebooks: Mapping[int, list[Section]], number: int, graded: set[str]
    ) -> list[Section]:
        """Return the student's sections to load for the `graded` exercises of notebook `number`.

        Normally, these are the sections of that notebook and of the earlier ones.
        """
        # An answer that is a whole class needs no earlier notebook, whose message classes may have the same
        # names as its own.
        first = number if self.lab.are_classes(graded) else 0
        earlier = [index for index in range(first, number) if index not in self._unused_optional_notebooks]
        sections = [section for index in (*earlier, number) for section in notebooks.get(index, ())]

        # If the student moved a graded answer to some other notebook, load everything.
        answered_elsewhere = (attempted_exercises(self.sections) & graded) - attempted_exercises(sections)
        return self.sections if answered_elsewhere else sections


def do_nothing(lab: CourseLab) -> Work:
    """Return a submission whose answers do nothing. It shows which checks pass without any effort."""
    notebooks: dict[int, list[Cell]] = {}
    for number, part in enumerate(lab.parts):
        for cell in part.of_kind("exercise").values():
            notebooks.setdefault(number, []).append(Cell(lab.ids[cell], _idle_answer(cell)))
    return Work(lab, notebooks)


def _idle_answer(cell: SourceCell) -> str:
    """Return an exercise cell's imports, and its functions or classes with bodies that do nothing."""
    definitions = list(exercise_functions(cell).values())
    for definition in definitions:
        definition.body = ast.parse(IDLE_NODE).body if cell.is_class else [ast.Return(value=None)]
    imports = [use.statement for use in uses(cell.released) if isinstance(use.statement, IMPORTS)]
    return "\n".join(map(ast.unparse, [*imports, *definitions]))


def reference_work(lab: CourseLab) -> Work:
    """Return a submission that consists of the reference solutions."""
    notebooks = {}
    for number, part in enumerate(lab.parts):
        notebooks[number] = [Cell(lab.ids[cell], cell.solved) for cell in part.of_kind("exercise").values()]
    return Work(lab, notebooks)


def _setup_cells(cells: Iterable[SourceCell]) -> Iterator[SourceCell]:
    return (cell for cell in cells if cell.kind in ("setup", "given"))
