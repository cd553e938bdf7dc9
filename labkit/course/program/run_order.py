"""Determine which definitions a check sees when its notebook is run from top to bottom.

The grader loads a saved notebook all at once, but a cell below a check should not break that check::

    TIMEOUT = 100    # cell 1
    ...              # cell 2: the answer, which reads TIMEOUT
    check("9.1")     # cell 3
    TIMEOUT = 1      # cell 4: a later experiment

``RunOrder.as_checked("9.1")`` returns these cells with ``pass`` in cell 4. The grader checks that version
first. If it fails, the grader tries again with cell 4. ``RunOrder`` also words the warnings about such cells.
"""

import ast
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from labkit.course.files.cell_answers import answered_in, is_stub, written_in
from labkit.course.files.cell_kinds import Cell, exercise_of, is_part, kind_of
from labkit.course.files.cells import is_in_program
from labkit.course.program.scratch_code import QUOTES_MAX
from labkit.course.program.ungraded_definitions import why_undefined
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import ANSWER
from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.mutations import Mutations
from labkit.loading.analysis.needed_names import is_method
from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statement_kinds import ASSIGNMENTS, DEFINITIONS, IMPORTS, first_line
from labkit.loading.analysis.statements import names_defined_by, parsed, rewritten, statements_in
from labkit.loading.cell_loading import quote_line
from labkit.support.interpreter.standard_builtins import BUILTIN_NAMES


class NameChange(NamedTuple):
    """A top-level statement that changes `name`."""

    cell_index: int
    top_level: TopLevelStatement
    name: str


class _CellStatement(NamedTuple):
    """A top-level statement of the program, with its cell. ``top_level.statement`` is its syntax tree."""

    cell_index: int
    top_level: TopLevelStatement
    affected: frozenset[str]
    """The names that it defines or mutates."""

    @property
    def applies_exercise(self) -> bool:
        """Whether it applies ``exercise``, as a decorator or in a call. The marker ANSWER records that."""
        return ANSWER in self.affected


class RunOrder:
    """Static analysis of how a notebook's cell order affects its checks.

    `given` contains the names that the lab's provided code defines. `milestones` lists the questions of a
    project lab. All milestones grade the same program, so they share the position of the last milestone's
    check cell. Without `has_positions`, the cells are in their order of execution, so none is below a check.
    """

    def __init__(
        self,
        cells: Sequence[Cell],
        given: Collection[str],
        milestones: Sequence[str] = (),
        *,
        has_positions: bool = True,
    ) -> None:
        self._has_positions = has_positions
        self.cells = cells
        self._given_names = given
        self._milestones = milestones
        self._program_cells = {
            cell_index: cell for cell_index, cell in enumerate(cells) if is_in_program(cell)
        }
        self._changes: dict[str, list[NameChange]] = {}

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
        for cell_index in dict.fromkeys(change.cell_index for change in changes):
            dropped = {
                change.top_level.statement: "pass" for change in changes if change.cell_index == cell_index
            }
            cells[cell_index] = replace(
                cells[cell_index], source=rewritten(cells[cell_index].source, dropped)
            )
        return cells

    def later_changes(self, question: str) -> list[NameChange]:
        """Return the statements below a question's check cell that change a name needed by an answer."""
        if question not in self._changes:
            self._changes[question] = list(self._changes_below(self._cutoff(question)))
        return self._changes[question]

    def later_change_warning(self, question: str) -> str:
        """Return the warning for an answer that depends on code below its check cell."""
        changes = self.later_changes(question)
        listed = ", ".join(self._quote(change) for change in changes[:QUOTES_MAX])
        return (
            f"the answer relies on a change to {changes[0].name} below its check ({listed}), so it fails "
            "when the notebook is run from top to bottom. Move that code above the answer."
        )

    def needs_unsaved_cell(self) -> bool:
        """Whether an answer, or a name that one needs, comes from a cell that is not in the saved file."""
        if not any(cell.is_new for cell in self._program_cells.values()):
            return False
        unsaved = (one for one in self._statements if self.cells[one.cell_index].is_new)
        return any(one.applies_exercise or one.affected & (self._needed - {"*"}) for one in unsaved)

    def replaced_answers(self, question: str) -> Iterator[str]:
        """Describe each answer that has a different copy in a lower cell."""
        latest: dict[tuple[str, str], tuple[int, ast.stmt]] = {}
        for cell_index, top_level, _ in self._counted_statements(question):
            for answer in answers_within(top_level):
                if is_stub(answer):
                    continue
                exercise = marked_exercise(answer)
                upper_index, upper = latest.get((exercise, answer.name), (cell_index, answer))
                if upper_index != cell_index and ast.dump(upper) != ast.dump(answer):
                    location = self._locate(cell_index, answer)
                    yield f"exercise {exercise} has two copies, and only the last one counts ({location})."
                latest[exercise, answer.name] = cell_index, answer

    def replaced_helpers(self, question: str) -> Iterator[str]:
        """Describe each needed name, or answer, that code without ``@exercise`` replaces."""
        latest: dict[str, _CellStatement] = {}
        for current in self._counted_statements(question):
            cell_index, top_level, _ = current
            statement = top_level.statement
            if not isinstance(statement, (*ASSIGNMENTS, *DEFINITIONS)) or is_method(statement):
                continue
            if any(map(is_stub, answers_within(top_level))):
                continue
            for name in sorted(top_level.defined_names - top_level.read_immediately):  # not ``n += 1``
                upper = latest.get(name, current)
                latest[name] = current
                is_separate = upper.cell_index != cell_index or isinstance(statement, DEFINITIONS)
                if not is_separate or ast.dump(upper.top_level.statement) == ast.dump(statement):
                    continue
                if (upper.applies_exercise or name in self._needed) and not current.applies_exercise:
                    location = self._locate(cell_index, statement)
                    yield f"{name} is defined twice, and only the last one counts ({location})."

    def _counted_statements(self, question: str) -> list[_CellStatement]:
        dropped = {change.top_level.statement for change in self.later_changes(question)}
        return [one for one in self._statements if one.top_level.statement not in dropped]

    def _locate(self, cell_index: int, statement: ast.stmt) -> str:
        return quote_line(self._cell_name(cell_index), self.cells[cell_index].source, statement.lineno)

    def ungraded_definition_warnings(self) -> Iterator[str]:
        """Yield a warning if an answer needs a name defined only by an IPython magic or an ungraded cell."""
        defined = names_defined_by(statement.top_level for statement in self._statements)
        predefined = {ANSWER, "*", *self._given_names, *BUILTIN_NAMES}  # "*" marks a wildcard import
        for name in sorted(self._needed - defined - predefined):
            if warning := why_undefined(name, self.cells):
                yield warning

    @cached_property
    def _mutations(self) -> Mutations:
        return Mutations(statements_in(cell.source for cell in self._program_cells.values()))

    @cached_property
    def _statements(self) -> list[_CellStatement]:
        statements = []
        for cell_index, cell in self._program_cells.items():
            for top_level in parsed(cell.source).statements:
                affected = top_level.defined_names | self._mutations.changed(top_level)
                statements.append(_CellStatement(cell_index, top_level, affected))
        return statements

    @cached_property
    def _needed(self) -> frozenset[str]:
        """The global names that the answers depend on."""
        return select(tuple(cell.source for cell in self._program_cells.values())).needed

    def _cutoff(self, question: str) -> int:
        """Return the index of the last cell that counts toward a question's check."""
        if not self._has_positions:
            return len(self.cells)
        if question in self._milestones:
            question = self._milestones[-1]
        return last_counted_cell(self.cells, question)

    def _changes_below(self, cutoff: int) -> Iterator[NameChange]:
        """Yield the statements below the cell at `cutoff` that override a needed name from above."""
        if cutoff >= len(self.cells):
            return

        own_names_above: set[str] = set()  # the student's definitions and variables
        all_names_above = {*self._given_names, *BUILTIN_NAMES}  # will also have those, and the imports
        for statement in self._statements:
            top_level = statement.top_level
            if statement.cell_index > cutoff:
                names = _overridden_names(statement, own_names_above, all_names_above)
                if names and names & self._needed:
                    yield NameChange(statement.cell_index, top_level, min(names & self._needed))
            elif not is_method(top_level.statement):  # a method is an answer with ``into=Class``
                all_names_above |= top_level.defined_names
                if not isinstance(top_level.statement, IMPORTS):
                    own_names_above |= top_level.defined_names

    def _quote(self, change: NameChange) -> str:
        line = first_line(change.top_level.statement)
        return quote_line(self._cell_name(change.cell_index), self.cells[change.cell_index].source, line)

    def _cell_name(self, cell_index: int) -> str:
        """Name a cell by the nearest exercise, because the number that Jupyter shows is not its position."""
        cell = self.cells[cell_index]
        if cell.id.endswith(".py"):
            return cell.id
        if kind_of(cell.id) == "ex":
            return f"the cell of exercise {exercise_of(cell.id)}"
        if not self._has_positions:
            return "a cell that you ran"
        if cell.is_new:
            return "a cell that you added since the last save"
        above = [exercise_of(one.id) for one in self.cells[:cell_index] if kind_of(one.id) == "ex"]
        return f"a cell below exercise {above[-1]}" if above else "a cell above the first exercise"


def _overridden_names(
    later: _CellStatement, own_names_above: set[str], all_names_above: set[str]
) -> frozenset[str]:
    """Return the names from above a check that a statement below the check changes.

    A later answer may replace a function that the lab provides, and a later import may repeat an earlier one.
    So these two kinds of statement count only if they replace one of the student's own names.
    """
    statement = later.top_level.statement
    redefined = later.top_level.defined_names & own_names_above
    if later.applies_exercise:
        is_global_definition = isinstance(statement, DEFINITIONS) and not is_method(statement)
        return redefined if is_global_definition else frozenset()
    if isinstance(statement, IMPORTS):
        return redefined
    return later.affected & all_names_above


# -- The last cell that counts toward a check ------------------------------------------------------


def last_counted_cell(cells: Sequence[Cell], question: str) -> int:
    """Return the last index that counts for ``check(question)``, or ``len(cells)`` if no cell calls it.

    The last cell that counts is the check's own, unless the student has rewritten an answer further down:

    >>> answer = Cell("", '@exercise("9.1")\\ndef quorum(): return 2')
    >>> check = Cell("", 'check("9.1")')
    >>> last_counted_cell([answer, check, Cell("", "x = 1")], "9.1")
    1
    >>> last_counted_cell([answer, check, answer], "9.1")
    2
    """
    check_index = _find_check_cell(cells, question)
    if check_index is None:
        return len(cells)

    if is_part(question):  # such as "9.E", which tests all exercises above it, even unwritten ones
        under_test = {exercise for cell in cells[:check_index] for exercise in answered_in(cell.source)}
    else:
        under_test = {question}

    for index in reversed(range(check_index + 1, len(cells))):
        if is_in_program(cells[index]) and under_test & written_in(cells[index]):
            return index
    return check_index


def _find_check_cell(cells: Sequence[Cell], question: str) -> int | None:
    """Return the index of the first cell that calls ``check(question)``, preferring the lab's cells."""
    # Matches ``check("9.1"``, except in a comment.
    call = re.compile(rf"""(?m)^[^#\n]*\bcheck\(\s*["']{re.escape(question)}["']""")
    indices = [
        index for index, cell in enumerate(cells) if cell.cell_type == "code" and call.search(cell.source)
    ]
    for index in indices:
        if kind_of(cells[index].id) == "check":
            return index
    return indices[0] if indices else None
