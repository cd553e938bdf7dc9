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

from grading.classroom.answer_cells import answers_in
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


class Work:
    """A student's code for one lab. `notebooks` maps each notebook's zero-based index to its cells."""

    def __init__(self, lab: CourseLab, notebooks: Mapping[int, Sequence[Cell]]) -> None:
        self.lab, first = lab, notebooks.get(0, ())
        self.code = embedded_code(lab.project, first) if lab.project else None
        """The student's program if the lab is a project, or else None."""
        self.modules = self.code.modules if self.code else ()
        notebooks = {0: self.code.ordered(vars(lab.given))} if self.code else notebooks
        self._own = {number: self._sections(number, cells) for number, cells in notebooks.items()}
        self._ignored = ignored_notebooks(lab, notebooks)
        milestones = lab.project.milestones if lab.project else ()
        self._orders = {n: RunOrder(cells, vars(lab.given), milestones) for n, cells in notebooks.items()}
        self.flags: list[str] = []
        """Warnings from the ``Examiner``. For example, an answer may depend on the cell execution order."""
        self.sections = [section for sections in self._own.values() for section in sections]
        self._written = {
            (one.exercise, one.function.name)
            for section in self.sections
            for one in answers_in(section.source)
            if not one.is_stub
        }

    def is_blank(self, question: str) -> bool:
        """Return True if the student attempted none of the exercises that `question` grades."""
        if self.code:
            return bool(self.code.unwritten)
        return not _attempted(self.sections) & self.lab.exercises_of(question)

    def order(self, question: str) -> RunOrder:
        """Return the cell-order analysis of the question's notebook. A missing notebook counts as empty."""
        return self._orders.get(self.lab.parts.index(self.lab.part_of(question))) or RunOrder((), ())

    def program(self, question: str, also_solved: Collection[str] = (), *, whole: bool = False) -> Bundle:
        """Build the program for a question's checks, adding the reference solutions of `also_solved`.

        Unless `whole` is set, cells below the check cell cannot change the names that the check uses.
        """
        lab, mine = self.lab, self.lab.exercises_of(question)
        number = lab.parts.index(lab.part_of(question))
        wanted = set() if lab.are_classes(mine) else {*_solved_for(lab, question), *also_solved} - mine
        solved = [id for id in lab.exercises if id in wanted]
        setup = [Section("setup", c.released) for part in lab.parts for c in _setup(part.cells)]
        # A project that was submitted as a file has its own imports, so it needs no setup cells.
        setup = [] if self.code and self.code.file_text else setup
        notebooks = dict(self._own)
        for n, checked in () if whole else self._changed_after_check(question):
            notebooks[n] = self._sections(n, self._orders[n].as_checked(checked))
        own = self._visible(notebooks, number, mine)
        kept = mine | self._called(own, mine, lab.parts[number].of_kind("exercise").keys() - set(solved))
        own = [self._only(section, kept) for section in own]
        solutions, early = list(map(lab.solution, solved)), _used_while_loading(own)
        is_needed_early = any(a.function.name in early for one in solutions for a in answers_in(one.source))
        sections = (*setup, *(solutions if is_needed_early else ()), *own, *solutions)
        return Bundle(
            lab.lab.given_source, tuple(one for one in sections if one.source), lab.bases, self.modules
        )

    def relies_on_later_change(self, question: str) -> str:
        """Return a warning if a later cell changes a definition that the check uses. Otherwise, return "".

        The caller reports the warning only if the program built with ``whole=True`` scores higher.
        """
        changed = self._changed_after_check(question)
        return next((self._orders[n].relies_on_later_change(checked) for n, checked in changed), "")

    def _changed_after_check(self, question: str) -> list[tuple[int, str]]:
        """Return (notebook index, question) for each check that uses a definition changed by a later cell.

        This covers the check of `question` and the last check of each earlier notebook.
        """
        number = self.lab.parts.index(self.lab.part_of(question))
        earlier = [(n, order.last_question()) for n, order in self._orders.items() if n < number]
        checks = [(number, question), *earlier]
        return [(n, id) for n, id in checks if id and n in self._orders and self._orders[n].later_changes(id)]

    def _sections(self, number: int, cells: Sequence[Cell]) -> list[Section]:
        """Return a notebook's program sections, omitting setup cells that match the current release."""
        current = {cell.released for cell in _setup(self.lab.parts[number].cells)}
        suffix = f" of {self.lab.id}{chr(97 + number)}" if len(self.lab.parts) > 1 else ""
        return [
            one if one.name.startswith("exercise") else Section(one.name + suffix, one.source)
            for one in program_cells(cells)
            if one.source not in current
        ]

    def _visible(self, notebooks: Mapping[int, list[Section]], number: int, mine: set[str]) -> list[Section]:
        """Return the student's sections to load when grading the exercises `mine` of notebook `number`.

        The sections come from that notebook and earlier ones. Earlier notebooks are skipped if the answers
        are whole node classes. If the student moved an answer to some other notebook, all sections are
        returned.
        """
        first = number if self.lab.are_classes(mine) else 0
        earlier = [n for n in range(first, number) if n not in self._ignored]
        sections = [section for n in (*earlier, number) for section in notebooks.get(n, ())]
        return self.sections if (_attempted(self.sections) & mine) - _attempted(sections) else sections

    def _called(self, sections: Sequence[Section], mine: set[str], later: Collection[str]) -> set[str]:
        """Return the exercises in `later` whose answers the graded code calls, directly or indirectly."""
        answers = [one for section in sections for one in answers_in(section.source)]
        others = {one.function for one in answers if one.exercise not in mine}
        code = [use.statement for one in sections for use in uses(one.source) if use.statement not in others]
        # Add the graded answers explicitly, because they may be nested in another statement.
        code += [one.function for one in answers if one.exercise in mine]
        names = _used_while_loading(sections).union(*map(_names, code))
        called: set[str] = set()
        waiting = set(later) - mine
        while found := [a for a in answers if a.exercise in waiting - called and a.function.name in names]:
            called |= {one.exercise for one in found}
            names = set().union(*(_names(one.function) for one in found))
        return called

    def _only(self, section: Section, exercises: set[str]) -> Section:
        """Return a copy of `section` that keeps only the answers to `exercises`.

        A stub is also removed if the student wrote that answer elsewhere.
        """
        # Keep a cell that does not parse, so that its syntax error is reported. Drop the cell only if it
        # belongs entirely to other exercises.
        if not parsed(section.source).every:
            named = _named(section)
            return section if named & exercises or not named else Section(section.name, "")
        dropped = [
            one.function
            for one in answers_in(section.source)
            if one.exercise not in exercises
            or (one.is_stub and (one.exercise, one.function.name) in self._written)
        ]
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
    exercises = (part.of_kind("exercise").values() for part in lab.parts)
    return Work(lab, {n: [Cell(lab.ids[c], c.solved) for c in cells] for n, cells in enumerate(exercises)})


def _solved_for(lab: CourseLab, question: str) -> list[str]:
    """Return the exercises whose reference solutions are loaded when `question` is graded."""
    order, mine = list(lab.exercises), lab.exercises_of(question)
    first = min(map(order.index, mine), default=0)
    graded = [method for id in mine for method in _methods(lab, id)]
    classes = roles_in((check for check in lab.checks if check.exercise == question), lab.given)
    classes |= {cls for cls, _ in graded if cls}

    def is_another_method(owner: type | None, name: str) -> bool:
        is_used = owner is not None and any(issubclass(cls, owner) for cls in classes)
        return is_used and all(name != own for _, own in graded)

    later = (id for id in order[first:] if id not in mine)
    return [*order[:first], *(id for id in later if all(is_another_method(*m) for m in _methods(lab, id)))]


def _methods(lab: CourseLab, exercise: str) -> Iterator[tuple[type | None, str]]:
    """Yield (class, name) for each function in an exercise. The class is None for a standalone function."""
    for name, function in exercise_functions(lab.exercises[exercise]).items():
        into = re.search(r"into=(\w+)", ast.unparse(function.decorator_list[0]))
        yield getattr(lab.given, into[1], None) if into else None, name


def _setup(cells: Iterable[SourceCell]) -> Iterator[SourceCell]:
    return (cell for cell in cells if cell.kind in ("setup", "given"))


def _attempted(sections: Iterable[Section]) -> set[str]:
    """Return the exercises that the student attempted, including those whose cell has a syntax error."""
    found = set()
    for section in sections:
        answers = answers_in(section.source)
        found |= {one.exercise for one in answers if not one.is_stub}
        found |= set() if answers or uses(section.source) else _named(section)
    return found


def _named(section: Section) -> set[str]:
    return {*answered_in(section.source), *re.findall(r"^exercise (\d+\.\d+)", section.name)}


@lru_cache(maxsize=1024)
def _names(statement: ast.stmt) -> frozenset[str]:
    nodes = (node for node in ast.walk(statement) if isinstance(node, ast.Name | ast.Attribute))
    return frozenset(node.id if isinstance(node, ast.Name) else node.attr for node in nodes)


def _used_while_loading(sections: Iterable[Section]) -> set[str]:
    """Return the global names that top-level code reads, directly or through the functions it calls."""
    every = [use for section in sections for use in parsed(section.source).every]
    names = set().union(*(use.needed for use in every))
    functions = (use for use in every if isinstance(use.statement, ast.FunctionDef))
    return closure(functions, names, lambda use, needed: use.made & needed)
