"""Determine which definitions a check sees when its notebook is run from top to bottom.

In that order, a cell below a check cannot affect the check. A saved notebook is therefore graded first
without the changes that later cells make. If the check fails, it is repeated with those changes.

A *question* is the id that a check cell passes to ``check``, such as "9.1" (one exercise) or "9.E" (all
answers above it). An *answer* is a definition marked ``@exercise``, and a name is *needed* if an answer
depends on it. A cell's *place* is its index in the notebook. A ``Uses`` is a top-level statement, with the
global names that it defines and reads.
"""

from __future__ import annotations

import ast
import builtins
import re
from collections.abc import Collection, Iterator, Sequence, Set
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from labkit.loading.bundle import Bundle, Section, own_sources
from labkit.loading.cell_loading import left_out, quoted
from labkit.loading.cell_text import lines_of
from labkit.loading.mutations import ANSWER, Mutations
from labkit.loading.selection import is_method, select
from labkit.loading.statements import (
    DEFINITIONS,
    IMPORTS,
    KEPT,
    Uses,
    answers_within,
    first_line,
    names_defined_by,
    parsed,
    rewritten,
    statements_in,
)
from labkit.notebook.course.cells import Cell, answered_in, exercise_of, is_in_program, kind_of, written_in
from labkit.notebook.program.cell_imports import without_optional_modules

DEFINING_MAGIC = r"\s*(%run\b|%store\s+-r|%load\s|[\w, ]*\b{name}\b[\w, ]*=\s*[%!])"
"""A pattern for a line of IPython syntax that may define the variable `name`."""
KINDS = {"check": "check", "hint": "hint", "predict": "prediction", "text": "text"}
"""The word that a warning uses for each kind of ungraded cell."""
QUOTES_MAX = 3
"""The maximum number of statements that a warning quotes."""


class Change(NamedTuple):
    """A statement that changes `name`. `place` is the index of the statement's cell."""

    place: int
    use: Uses
    name: str


class _PlacedStatement(NamedTuple):
    """A statement of the program, with the place of its cell."""

    place: int
    use: Uses
    affected: frozenset[str]
    """The names that it defines or mutates. They include the marker ANSWER if it defines an answer."""


def without_scratch_code(bundle: Bundle) -> tuple[Bundle, str] | None:
    """Remove top-level scratch code, such as loops, calls and imports, that changes what the answers use.

    A student may experiment after an answer has passed, and break the answer by accident. Return (cleaned
    bundle, warning), or None if there is nothing to remove. The warning applies when the cleaned bundle
    passes but the original fails.
    """
    bundle, quotes = without_optional_modules(bundle)
    sources = own_sources(bundle.sections)
    selection = select(sources)
    mutations = Mutations(statements_in(sources))

    sections = []
    for section, source, choices in zip(bundle.sections, sources, selection.choices, strict=True):
        cell = parsed(source)
        scratch = []
        for index, choice in choices.items():  # loops, calls and others that do not run by default
            if choice.run and ANSWER not in choice.changed:
                scratch.append(cell.statements[index].statement)
        for use in cell.always_loaded:
            if _is_scratch_assignment(use, selection.needed, mutations):
                scratch.append(use.statement)
        quotes += [quoted(section.name, source, statement.lineno) for statement in scratch]
        sections.append(Section(section.name, rewritten(section.source, dict.fromkeys(scratch, "pass"))))

    if not quotes:
        return None
    listed = ", ".join(quotes[:QUOTES_MAX])
    warning = (
        "the answer passes only without top-level code that changes a name it uses "
        f"({listed}). Delete that code, or use other names in it."
    )
    return replace(bundle, sections=tuple(sections)), warning


def _is_scratch_assignment(use: Uses, needed: Set[str], mutations: Mutations) -> bool:
    """Whether an assignment to an unused variable mutates a needed one, as in ``last = table.pop()``."""
    assigns_variable = isinstance(use.statement, ast.Assign) and use.defined_names
    if not assigns_variable or use.defined_names & needed:
        return False
    changed = mutations.changed(use)
    marks_an_answer = ANSWER in changed
    return bool(changed & needed) and not marks_an_answer


class RunOrder:
    """Static analysis of how a notebook's cell order affects its checks.

    `given` contains the names that the lab's provided code defines. `milestones` lists the questions of a
    project lab. All milestones grade the same program, so they share the position of the last milestone's
    check cell.
    """

    def __init__(self, cells: Sequence[Cell], given: Collection[str], milestones: Sequence[str] = ()) -> None:
        self.cells = cells
        self._given_names = given
        self._milestones = milestones
        self._program_cells = {place: cell for place, cell in enumerate(cells) if is_in_program(cell)}
        self._changes: dict[str, list[Change]] = {}

    def last_question(self) -> str:
        """Return the question id of the notebook's last check cell, or "" if there is none."""
        checks = (exercise_of(cell.id) for cell in reversed(self.cells) if kind_of(cell.id) == "check")
        return next(filter(None, checks), "")

    def as_checked(self, question: str) -> Sequence[Cell]:
        """Return the cells without ``later_changes``. If nothing is removed, return `self.cells` itself."""
        changes = self.later_changes(question)
        if not changes:
            return self.cells
        cells = list(self.cells)
        for place in dict.fromkeys(change.place for change in changes):
            dropped = {change.use.statement: "pass" for change in changes if change.place == place}
            cells[place] = replace(cells[place], source=rewritten(cells[place].source, dropped))
        return cells

    def later_changes(self, question: str) -> list[Change]:
        """Return the statements below a question's check cell that change a name needed by an answer."""
        if question not in self._changes:
            self._changes[question] = list(self._changes_below(self._check_place(question)))
        return self._changes[question]

    def relies_on_later_change(self, question: str) -> str:
        """Return the warning for an answer that depends on code below its check cell."""
        changes = self.later_changes(question)
        listed = ", ".join(self._quote(change) for change in changes[:QUOTES_MAX])
        return (
            f"the answer relies on a change to {changes[0].name} below its check ({listed}), so it fails "
            "when the notebook is run from top to bottom. Move that code above the answer."
        )

    def replaced_helpers(self, question: str) -> Iterator[str]:
        """Yield a warning for each helper that is redefined between an answer that uses it and the check."""
        check_place = self._check_place(question)
        helpers: dict[str, ast.stmt] = {}
        used_by_answers: set[str] = set()
        for place, use, _ in self._statements:
            if place > check_place:
                break
            if answers_within(use):
                reachable = names_defined_by(self._mutations.reached(use.read))
                used_by_answers |= reachable & helpers.keys()
            elif isinstance(use.statement, DEFINITIONS):
                name = use.statement.name
                if name in used_by_answers and ast.dump(use.statement) != ast.dump(helpers[name]):
                    location = self._quote(Change(place, use, name))
                    yield f"{name} is defined twice, and only the last one counts ({location}). Rename one."
                helpers[name] = use.statement

    def misplaced(self) -> Iterator[str]:
        """Yield a warning if an answer needs a name defined only by an IPython magic or an ungraded cell."""
        defined = names_defined_by(statement.use for statement in self._statements)
        predefined = {ANSWER, "*", *self._given_names, *vars(builtins)}
        for name in sorted(self._needed - defined - predefined):
            warning = (
                self._ungraded_cell_warning(name) or self._magic_warning(name) or self._exec_warning(name)
            )
            if warning:
                yield warning

    def _ungraded_cell_warning(self, name: str) -> str | None:
        """Return a warning if a cell that is not part of the program defines `name`."""
        for place, cell in self._code_cells().items():
            if place in self._program_cells:
                continue
            for use in parsed(cell.source).statements:
                if name in use.defined_names:
                    kind = KINDS.get(kind_of(cell.id), "demonstration")
                    reason = f"a {kind} cell is not graded. Define {name} in a new cell above your answer"
                    return left_out(f"a {kind} cell", cell.source, first_line(use.statement), reason)
        return None

    def _magic_warning(self, name: str) -> str | None:
        """Return a warning if an IPython magic may define `name`."""
        for place, cell in self._code_cells().items():
            for number, line in enumerate(lines_of(cell.source), 1):
                if re.match(DEFINING_MAGIC.format(name=name), line):
                    reason = f"IPython magics do not run in a node. Define {name} in plain Python"
                    return left_out(self._cell_name(place), cell.source, number, reason)
        return None

    def _exec_warning(self, name: str) -> str | None:
        """Return a warning if a skipped statement may define `name` through ``exec`` or ``globals``."""
        for place, use, _ in self._statements:
            runs_by_default = isinstance(use.statement, KEPT)
            if use.read_immediately & {"exec", "globals"} and not runs_by_default:
                reason = f"names that it creates cannot be traced. Define {name} with a plain assignment"
                return left_out(
                    self._cell_name(place), self.cells[place].source, use.statement.lineno, reason
                )
        return None

    def _code_cells(self) -> dict[int, Cell]:
        return {place: cell for place, cell in enumerate(self.cells) if cell.cell_type == "code"}

    @cached_property
    def _mutations(self) -> Mutations:
        return Mutations(statements_in(cell.source for cell in self._program_cells.values()))

    @cached_property
    def _statements(self) -> list[_PlacedStatement]:
        statements = []
        for place, cell in self._program_cells.items():
            for use in parsed(cell.source).statements:
                affected = use.defined_names | self._mutations.changed(use)
                statements.append(_PlacedStatement(place, use, affected))
        return statements

    @cached_property
    def _needed(self) -> frozenset[str]:
        return select(tuple(cell.source for cell in self._program_cells.values())).needed

    def _check_place(self, question: str) -> int:
        """Return the index of the last cell that counts toward a question's check.

        This is the check cell, unless a later cell redefines one of the answers under test. Without a check
        cell, all cells count.
        """
        if question in self._milestones:
            question = self._milestones[-1]
        check_place = self._find_check_cell(question)
        if check_place is None:
            return len(self.cells)

        under_test: set[str] = set()
        is_single_exercise = question[-1].isdigit()
        if is_single_exercise:
            under_test.add(question)
        else:
            for cell in self.cells[:check_place]:
                under_test.update(answered_in(cell.source))

        last_place = check_place
        for place, cell in self._program_cells.items():
            if place > check_place and under_test & written_in(cell):
                last_place = place
        return last_place

    def _find_check_cell(self, question: str) -> int | None:
        """Return the place of the first cell that calls ``check(question)``, preferring the lab's cells."""
        call = re.compile(rf"""(?m)^[^#\n]*\bcheck\(\s*["']{re.escape(question)}["']""")
        places = [place for place, cell in self._code_cells().items() if call.search(cell.source)]
        for place in places:
            if kind_of(self.cells[place].id) == "check":
                return place
        return places[0] if places else None

    def _changes_below(self, check_place: int) -> Iterator[Change]:
        if check_place >= len(self.cells):
            return

        defined_above: set[str] = set()  # by the student's code, not by imports
        visible_above = {*self._given_names, *vars(builtins)}
        for statement in self._statements:
            use = statement.use
            if statement.place > check_place:
                names = _overridden_names(statement, defined_above, visible_above)
                if names and names & self._needed:
                    yield Change(statement.place, use, min(names & self._needed))
            elif not is_method(use.statement):
                visible_above |= use.defined_names
                if not isinstance(use.statement, IMPORTS):
                    defined_above |= use.defined_names

    def _quote(self, change: Change) -> str:
        line = first_line(change.use.statement)
        return quoted(self._cell_name(change.place), self.cells[change.place].source, line)

    def _cell_name(self, place: int) -> str:
        number = sum(cell.cell_type == "code" for cell in self.cells[: place + 1])
        return f"cell {number}"


def _overridden_names(
    later: _PlacedStatement, defined_above: set[str], visible_above: set[str]
) -> frozenset[str]:
    """Return the names from above a check that a statement below the check changes.

    An answer or an import counts only if it replaces a name that the student has defined above.
    """
    statement = later.use.statement
    redefined = later.use.defined_names & defined_above
    if ANSWER in later.affected:
        is_global_definition = isinstance(statement, DEFINITIONS) and not is_method(statement)
        return redefined if is_global_definition else frozenset()
    if isinstance(statement, IMPORTS):
        return redefined
    return later.affected & visible_above
