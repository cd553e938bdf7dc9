"""Assemble the program that one question is graded on.

A question is an exercise (1.2) or a part (1.A), which tests all the answers of a notebook together. A program
is a sequence of sections, each holding the source of one cell.

An exercise runs with the reference solutions of earlier exercises, so one mistake costs points only once. A
part runs with the student's own answers to its whole notebook.

Reference solutions of later exercises are left out, because an answer could simply call them. The exception
is a later exercise that defines other methods of a node class under test.

Reference solutions load after the student's code, so that the student cannot override them. If the student's
top-level code calls a reference solution, the solutions are also loaded before the student's code.

An answer that is a whole node class runs with the cells of its own notebook only, because other notebooks may
define message classes with the same names. A project runs with the student's program and no reference
solution. An optional notebook's code is left out, unless graded work builds on it.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from grading.classroom.answer_cells import Answer, answers_in
from grading.classroom.optional import ignored_notebooks
from grading.content.course import CourseLab
from grading.content.roles import roles_in
from grading.content.source import SourceCell, exercise_functions
from labkit.loading.bundle import Bundle, Section
from labkit.loading.selection import closure
from labkit.loading.statements import IMPORTS, parsed, rewritten, uses
from labkit.notebook.course.cells import Cell, answered_in, program_cells
from labkit.notebook.program.project_file import embedded_code
from labkit.notebook.program.run_order import RunOrder

IDLE_NODE = "def on_message(self, *_): pass\ndef on_invoke(self, *_): pass"
"""The body of a node class that ignores all messages and operations."""


class _ExerciseFunction(NamedTuple):
    """A function that an exercise asks for. `owner` is its class, or None if it is not a method."""

    owner: type | None
    name: str


class Work:
    """A student's code for one lab. `notebooks` maps each notebook's zero-based index to its cells."""

    def __init__(self, lab: CourseLab, notebooks: Mapping[int, Sequence[Cell]]) -> None:
        self.lab = lab
        self.flags: list[str] = []
        """Warnings from the ``Examiner``. For example, an answer may depend on the cell execution order."""
        self.code = embedded_code(lab.project, notebooks.get(0, ())) if lab.project else None
        """The student's program if the lab is a project, or else None."""
        self.modules = self.code.modules if self.code else ()
        if self.code:
            notebooks = {0: self.code.ordered(vars(lab.given))}

        self._sections_by_notebook = {
            number: self._sections(number, cells) for number, cells in notebooks.items()
        }
        self._ignored = ignored_notebooks(lab, notebooks)
        milestones = lab.project.milestones if lab.project else ()
        self._orders = {
            number: RunOrder(cells, vars(lab.given), milestones) for number, cells in notebooks.items()
        }

        self.sections = [section for sections in self._sections_by_notebook.values() for section in sections]
        self._written = {answer.key for answer in _answers(self.sections) if not answer.is_stub}

    def is_blank(self, question: str) -> bool:
        """Return True if the student attempted none of the exercises that `question` grades."""
        if self.code:
            return bool(self.code.unwritten)
        return not _attempted(self.sections) & self.lab.exercises_of(question)

    def order(self, question: str) -> RunOrder:
        """Return the cell-order analysis of the question's notebook. A missing notebook counts as empty."""
        return self._orders.get(self._notebook_of(question)) or RunOrder((), ())

    def program(self, question: str, also_solved: Collection[str] = (), *, whole: bool = False) -> Bundle:
        """Build the program for a question's checks, adding the reference solutions of `also_solved`.

        Unless `whole` is set, cells below the check cell cannot change the names that the check uses.
        """
        lab = self.lab
        solved = self._solved_exercises(question, also_solved)
        student_code = self._student_sections(question, solved, whole=whole)
        solutions = [lab.solution(exercise) for exercise in solved]

        sections = self._setup_sections()
        needed_early = _used_while_loading(student_code)
        if any(answer.function.name in needed_early for answer in _answers(solutions)):
            sections += solutions
        sections += student_code
        sections += solutions

        non_empty = tuple(section for section in sections if section.source)
        return Bundle(lab.lab.given_source, non_empty, lab.bases, self.modules)

    def relies_on_later_change(self, question: str) -> str:
        """Return a warning if a later cell changes a definition that the check uses. Otherwise, return "".

        The caller reports the warning only if the program built with ``whole=True`` scores higher.
        """
        changed = self._changed_after_check(question)
        if not changed:
            return ""
        number, checked = changed[0]
        return self._orders[number].relies_on_later_change(checked)

    def _notebook_of(self, question: str) -> int:
        return self.lab.parts.index(self.lab.part_of(question))

    def _solved_exercises(self, question: str, also_solved: Collection[str]) -> list[str]:
        """Return the exercises whose reference solutions belong in the program, in the lab's order."""
        graded = self.lab.exercises_of(question)
        if self.lab.are_classes(graded):
            return []
        wanted = {*_solved_for(self.lab, question), *also_solved} - graded
        return [exercise for exercise in self.lab.exercises if exercise in wanted]

    def _setup_sections(self) -> list[Section]:
        # A project that was submitted as a file has its own imports, so it needs no setup cells.
        if self.code and self.code.file_text:
            return []
        return [
            Section("setup", cell.released) for part in self.lab.parts for cell in _setup_cells(part.cells)
        ]

    def _student_sections(self, question: str, solved: Collection[str], *, whole: bool) -> list[Section]:
        """Return the student's code, with only the graded answers and the later answers that it calls."""
        notebooks = dict(self._sections_by_notebook)
        if not whole:
            for changed, checked in self._changed_after_check(question):
                notebooks[changed] = self._sections(changed, self._orders[changed].as_checked(checked))

        graded = self.lab.exercises_of(question)
        number = self._notebook_of(question)
        sections = self._visible_sections(notebooks, number, graded)
        unsolved = self.lab.parts[number].of_kind("exercise").keys() - set(solved)
        needed = graded | self._called_exercises(sections, graded, unsolved)
        return [self._with_only_answers(section, needed) for section in sections]

    def _changed_after_check(self, question: str) -> list[tuple[int, str]]:
        """Return (notebook index, question) for each check that uses a definition changed by a later cell.

        This covers the check of `question` and the last check of each earlier notebook.
        """
        current = self._notebook_of(question)
        checks = [(current, question)]
        for number, order in self._orders.items():
            if number < current:
                checks.append((number, order.last_question()))
        return [
            (number, checked)
            for number, checked in checks
            if checked and number in self._orders and self._orders[number].later_changes(checked)
        ]

    def _sections(self, number: int, cells: Sequence[Cell]) -> list[Section]:
        """Return a notebook's program sections, omitting setup cells that match the current release."""
        current = {cell.released for cell in _setup_cells(self.lab.parts[number].cells)}
        letter = chr(ord("a") + number)
        suffix = f" of {self.lab.id}{letter}" if len(self.lab.parts) > 1 else ""

        sections = []
        for section in program_cells(cells):
            if section.source in current:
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

        The sections come from that notebook and earlier ones. Earlier notebooks are skipped if the answers
        are whole node classes. If the student moved an answer to some other notebook, all sections are
        returned.
        """
        first = number if self.lab.are_classes(graded) else 0
        earlier = [index for index in range(first, number) if index not in self._ignored]
        sections = [section for index in (*earlier, number) for section in notebooks.get(index, ())]
        answered_elsewhere = (_attempted(self.sections) & graded) - _attempted(sections)
        return self.sections if answered_elsewhere else sections

    def _called_exercises(
        self, sections: Sequence[Section], graded: set[str], later: Collection[str]
    ) -> set[str]:
        """Return the exercises in `later` whose answers the graded code calls, directly or indirectly."""
        answers = list(_answers(sections))
        names = _used_by_graded_code(sections, answers, graded)
        candidates = set(later) - graded
        called: set[str] = set()
        while True:
            remaining = candidates - called
            reached = [
                answer for answer in answers if answer.exercise in remaining and answer.function.name in names
            ]
            if not reached:
                return called

            names = set()
            for answer in reached:
                called.add(answer.exercise)
                names |= _names(answer.function)

    def _with_only_answers(self, section: Section, exercises: set[str]) -> Section:
        """Return a copy of `section` that keeps only the answers to `exercises`.

        A stub is also removed if the student wrote that answer elsewhere.
        """
        # Keep a cell that does not parse, so that its syntax error is reported. Drop the cell only if it
        # belongs entirely to other exercises.
        if not parsed(section.source).every:
            named = _mentioned_exercises(section)
            if named and named.isdisjoint(exercises):
                return Section(section.name, "")
            return section

        dropped = []
        for answer in answers_in(section.source):
            is_superseded = answer.is_stub and answer.key in self._written
            if answer.exercise not in exercises or is_superseded:
                dropped.append(answer.function)
        return Section(section.name, rewritten(section.source, dict.fromkeys(dropped, "pass")))


def do_nothing(lab: CourseLab) -> Work:
    """Return a baseline submission in which every function and node handler does nothing."""
    notebooks: dict[int, list[Cell]] = {}
    for number, part in enumerate(lab.parts):
        for cell in part.of_kind("exercise").values():
            functions = list(exercise_functions(cell).values())
            for function in functions:
                function.body = ast.parse(IDLE_NODE).body if cell.is_class else [ast.Return(None)]
            imports = [use.statement for use in uses(cell.released) if isinstance(use.statement, IMPORTS)]
            source = "\n".join(map(ast.unparse, [*imports, *functions]))
            notebooks.setdefault(number, []).append(Cell(lab.ids[cell], source))
    return Work(lab, notebooks)


def reference_work(lab: CourseLab) -> Work:
    """Return a submission that consists of the reference solutions."""
    notebooks = {}
    for number, part in enumerate(lab.parts):
        notebooks[number] = [Cell(lab.ids[cell], cell.solved) for cell in part.of_kind("exercise").values()]
    return Work(lab, notebooks)


def _solved_for(lab: CourseLab, question: str) -> list[str]:
    """Return the exercises whose reference solutions are loaded when `question` is graded."""
    graded = lab.exercises_of(question)
    graded_names = set()
    checks = (check for check in lab.checks if check.exercise == question)
    tested_classes = roles_in(checks, lab.given)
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
    solved = exercises[:first_graded]
    for exercise in exercises[first_graded:]:
        if exercise not in graded and all(map(is_another_method, _functions_of(lab, exercise))):
            solved.append(exercise)
    return solved


def _functions_of(lab: CourseLab, exercise: str) -> Iterator[_ExerciseFunction]:
    """Yield an exercise's functions. ``@exercise(..., into=Class)`` makes a function a method."""
    for name, function in exercise_functions(lab.exercises[exercise]).items():
        into = re.search(r"into=(\w+)", ast.unparse(function.decorator_list[0]))
        owner = getattr(lab.given, into[1], None) if into else None
        yield _ExerciseFunction(owner, name)


def _answers(sections: Iterable[Section]) -> Iterator[Answer]:
    for section in sections:
        yield from answers_in(section.source)


def _setup_cells(cells: Iterable[SourceCell]) -> Iterator[SourceCell]:
    return (cell for cell in cells if cell.kind in ("setup", "given"))


def _attempted(sections: Iterable[Section]) -> set[str]:
    """Return the exercises that the student attempted, including those whose cell has a syntax error."""
    attempted = set()
    for section in sections:
        answers = answers_in(section.source)
        attempted |= {answer.exercise for answer in answers if not answer.is_stub}
        if not answers and not uses(section.source):
            attempted |= _mentioned_exercises(section)
    return attempted


def _mentioned_exercises(section: Section) -> set[str]:
    """Return the exercises that a section's text or name mentions. The section need not be valid Python."""
    return {*answered_in(section.source), *re.findall(r"^exercise (\d+\.\d+)", section.name)}


@lru_cache(maxsize=1024)
def _names(statement: ast.stmt) -> frozenset[str]:
    """Return the names of all variables and attributes in a statement."""
    nodes = (node for node in ast.walk(statement) if isinstance(node, ast.Name | ast.Attribute))
    return frozenset(node.id if isinstance(node, ast.Name) else node.attr for node in nodes)


def _used_by_graded_code(
    sections: Sequence[Section], answers: Sequence[Answer], graded: set[str]
) -> set[str]:
    """Return the names that `sections` use outside the `answers` to exercises that are not `graded`."""
    names = _used_while_loading(sections)
    other_answers = {answer.function for answer in answers if answer.exercise not in graded}
    for section in sections:
        for use in uses(section.source):
            if use.statement not in other_answers:
                names |= _names(use.statement)

    # Add the graded answers explicitly, because they may be nested in another statement.
    for answer in answers:
        if answer.exercise in graded:
            names |= _names(answer.function)
    return names


def _used_while_loading(sections: Iterable[Section]) -> set[str]:
    """Return the global names that top-level code reads, directly or through the functions it calls."""
    top_level = [use for section in sections for use in parsed(section.source).every]
    names = set().union(*(use.needed for use in top_level))
    functions = (use for use in top_level if isinstance(use.statement, ast.FunctionDef))
    # A function is reached when the name that it defines (`made`) is needed.
    return closure(functions, names, lambda use, needed: use.made & needed)
