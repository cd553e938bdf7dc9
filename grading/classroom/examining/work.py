"""Combine a student's notebook cells with reference solutions into the program that a question is graded on.

``Examiner`` calls ``Work(lab, notebooks).program("1.2")``, and typically gets these sections:

1. The lab's setup cells, as they were handed out.
2. The student's helper code and their answer to 1.2, without their other answers.
3. The reference solution of 1.1, so that a mistake in 1.1 costs points only once.

A notebook's `number` is its index in ``lab.parts``. A project has only notebook 0, and gets no reference
solutions.
"""

import ast
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from typing import NamedTuple

from grading.classroom.examining.answer_selection import (
    all_answers,
    attempted_exercises,
    called_exercises,
    names_used_while_loading,
    with_only_answers,
)
from grading.classroom.reading.optional import ignored_notebooks
from grading.content.course import CourseLab
from grading.content.roles import roles_in
from grading.content.source_cells import SourceCell, exercise_functions
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.cells import program_cells
from labkit.course.program.projects.embedding import embedded_code
from labkit.course.program.run_order import RunOrder
from labkit.loading.analysis.statement_kinds import IMPORTS
from labkit.loading.analysis.statements import uses
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section

IDLE_NODE = "def on_message(self, *_): pass\ndef on_invoke(self, *_): pass"
"""The body of a node class that ignores all messages and operations."""


class Work:
    """A student's code for one lab.

    `notebooks` has the submitted cells by the notebook's index in ``lab.parts``.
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
            # Sort its cells by their dependencies.
            notebooks = {0: self.code.ordered(vars(lab.given))}

        self._notebooks = StudentNotebooks(lab, notebooks)
        self.sections = self._notebooks.sections
        """The student's code from all notebooks."""

    @property
    def load_error(self) -> str:
        """The reason why a project's program cannot be loaded, or ""."""
        return self.code.problem if self.code else ""

    def is_blank(self, question: str) -> bool:
        """Return True if the student attempted none of the exercises that `question` grades."""
        if self.code:
            return bool(self.code.unwritten)  # set if the project still has only its starter code
        return not attempted_exercises(self.sections) & self.lab.exercises_of(question)

    def order(self, question: str) -> RunOrder:
        """Return the cell-order analysis of the question's notebook."""
        return self._notebooks.order(question)

    def program(
        self,
        question: str,
        also_solved: Collection[str] = (),
        *,
        whole: bool = False,
        own: Set[str] = frozenset(),
    ) -> Bundle:
        """Build the program for a question's checks, adding the reference solutions of `also_solved`.

        Suppose that an answer reads ``LIMIT``, and a cell below its check cell sets ``LIMIT = 0``. Such a
        *later change* is left out, because the check would not see it if the notebook were run from top to
        bottom. With `whole`, later changes are kept.

        The exercises in `own` keep the student's answers, instead of getting their reference solutions.
        """
        lab = self.lab
        solved = [name for name in solutions_to_load(lab, question, also_solved) if name not in own]
        student_code = self._notebooks.sections_for(question, solved, own, keep_later_changes=whole)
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
        return self._notebooks.order_warning(question)

    def _setup_sections(self) -> list[Section]:
        # A project that was submitted as a file has its own imports, so it needs no setup cells.
        if self.code and self.code.file_text:
            return []
        return [
            Section("setup", cell.released) for part in self.lab.parts for cell in setup_cells(part.cells)
        ]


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


# -- Selecting the reference solutions -------------------------------------------------------------


class _ExerciseFunction(NamedTuple):
    """A function that an exercise asks for. `owner` is its class, or None if it is not a method."""

    owner: type | None
    name: str


def solutions_to_load(lab: CourseLab, question: str, also_solved: Collection[str]) -> list[str]:
    """Return the exercises whose reference solutions are loaded for `question`, in the lab's order.

    `also_solved` asks for more exercises. A graded exercise is never included, and an answer that is a whole
    class gets no solutions at all.

    When exercise 1.3 is graded, the solutions of 1.1 and 1.2 are loaded, so that a mistake in those costs
    points only once. The solution of 1.4 is left out, because the answer could simply call it. The exception
    is a later exercise that only adds other methods to a class under test, because the class is incomplete
    without them.
    """
    graded = lab.exercises_of(question)
    if lab.are_classes(graded):
        return []
    wanted = {*_supporting_exercises(lab, question), *also_solved} - graded
    return [exercise for exercise in lab.exercises if exercise in wanted]


def _supporting_exercises(lab: CourseLab, question: str) -> list[str]:
    """Return all earlier exercises, and the later ones that only complete a class under test."""
    graded = lab.exercises_of(question)

    # A class is under test if a check refers to it, or if a graded function is one of its methods.
    checks = (check for check in lab.checks if check.exercise == question)
    tested_classes = roles_in(checks, lab.given)
    graded_names = set()
    for exercise in graded:
        for function in _functions_of(lab, exercise):
            graded_names.add(function.name)
            if function.owner:
                tested_classes |= {function.owner}

    def is_another_method(function: _ExerciseFunction) -> bool:
        """Whether a class under test has this method, and the question does not grade it."""
        if function.owner is None or function.name in graded_names:
            return False
        return any(issubclass(cls, function.owner) for cls in tested_classes)

    exercises = list(lab.exercises)
    first_graded = min(map(exercises.index, graded), default=0)
    supporting = exercises[:first_graded]
    for exercise in exercises[first_graded:]:
        if exercise not in graded and all(map(is_another_method, _functions_of(lab, exercise))):
            supporting.append(exercise)
    return supporting


def _functions_of(lab: CourseLab, exercise: str) -> Iterator[_ExerciseFunction]:
    """Yield an exercise's functions.

    ``@exercise(..., into=Class)`` makes a function a method of a class in ``lab.given``, the module with the
    code that the lab provides.
    """
    for name, function in exercise_functions(lab.exercises[exercise]).items():
        into = re.search(r"into=(\w+)", ast.unparse(function.decorator_list[0]))
        owner = getattr(lab.given, into[1], None) if into else None
        yield _ExerciseFunction(owner, name)


# -- Selecting the student's code ------------------------------------------------------------------


class _CheckCell(NamedTuple):
    """The cell that runs the checks of `question`, in the notebook with the index `notebook`."""

    notebook: int
    question: str


class StudentNotebooks:
    """One student's notebooks for a lab. `notebooks` has the cells of each, by its number.

    Three filters select the code that a question is graded on, in this order:

    1. Drop *later changes*, such as ``LIMIT = 0`` below a check cell whose answer reads ``LIMIT``. The check
       would not see them if the notebook were run from top to bottom.
    2. Drop the notebooks that the question does not build on.
    3. Drop the answers to other exercises, unless the graded answers call them.
    """

    def __init__(self, lab: CourseLab, notebooks: Mapping[int, Sequence[Cell]]) -> None:
        self.lab = lab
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
        """(exercise, function name) for each answer that the student has filled in."""

    def sections_for(
        self, question: str, from_reference: Collection[str], own: Set[str], *, keep_later_changes: bool
    ) -> list[Section]:
        """Apply the three filters.

        `from_reference` has the exercises for which the caller loads reference solutions, so that a mistake
        in them costs points only once. The student's answers to those are dropped even if they are called.
        The answers to the exercises in `own` are kept even if they are not called.
        """
        notebooks = (
            self._sections_by_notebook if keep_later_changes else self._without_later_changes(question)
        )

        graded = self.lab.exercises_of(question)
        number = self._notebook_of(question)
        sections = self._visible_sections(notebooks, number, graded)

        from_student = self.lab.parts[number].of_kind("exercise").keys() - set(from_reference)
        kept = graded | own
        needed = kept | called_exercises(sections, kept, among=from_student)
        # This also drops a leftover stub of a written answer, which would otherwise override that answer.
        return [with_only_answers(section, needed, self._written_answers) for section in sections]

    def order(self, question: str) -> RunOrder:
        """Return the cell-order analysis of the question's notebook. A missing notebook counts as empty."""
        return self._run_orders.get(self._notebook_of(question)) or RunOrder(cells=(), given=())

    def order_warning(self, question: str) -> str:
        """Describe the first later change that affects the question, or return ""."""
        checks = self._checks_with_later_changes(question)
        if not checks:
            return ""
        first = checks[0]
        return self._run_orders[first.notebook].later_change_warning(first.question)

    def _without_later_changes(self, question: str) -> dict[int, list[Section]]:
        notebooks = dict(self._sections_by_notebook)
        for check in self._checks_with_later_changes(question):
            cells = self._run_orders[check.notebook].as_checked(check.question)
            notebooks[check.notebook] = self._to_sections(check.notebook, cells)
        return notebooks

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

    def _notebook_of(self, question: str) -> int:
        return self.lab.parts.index(self.lab.part_of(question))

    def _to_sections(self, number: int, cells: Sequence[Cell]) -> list[Section]:
        """Convert a notebook's cells to sections, omitting unedited setup cells.

        If the lab has several notebooks, names get a suffix such as " of 05b". An exercise's name needs none.
        """
        original_setup = {cell.released for cell in setup_cells(self.lab.parts[number].cells)}
        has_letter = len(self.lab.parts) > 1 and self.lab.parts[number].name
        suffix = f" of {self.lab.id}{chr(ord('a') + number)}" if has_letter else ""

        sections = []
        for section in program_cells(cells):
            if section.source in original_setup:
                continue
            if section.name.startswith("exercise"):
                sections.append(section)
            else:
                sections.append(Section(section.name + suffix, section.source))
        return sections


def setup_cells(cells: Iterable[SourceCell]) -> Iterator[SourceCell]:
    """Yield the cells with the imports and the code that the lab provides."""
    return (cell for cell in cells if cell.kind in ("setup", "given"))
