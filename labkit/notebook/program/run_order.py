"""Determine which definitions a check sees when its notebook is run from top to bottom.

In that order, a cell below a check cannot affect the check. A saved notebook is therefore graded first
without the changes that later cells make. If the check fails, it is repeated with those changes.

A *question* is the id that a check cell passes to ``check``, such as "9.1" or "9.E".
"""

from __future__ import annotations

import ast
import builtins
import re
from collections.abc import Collection, Iterator, Sequence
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
    parsed,
    rewritten,
)
from labkit.notebook.course.cells import Cell, answered_in, exercise_of, is_in_program, kind_of, written_in
from labkit.notebook.program.cell_imports import without_optional_modules

DEFINING_MAGIC = r"\s*(%run\b|%store\s+-r|%load\s|[\w, ]*\b{name}\b[\w, ]*=\s*[%!])"
KINDS = {"check": "check", "hint": "hint", "predict": "prediction", "text": "text"}


class Change(NamedTuple):
    """A statement that changes `name`. `place` is the index of the statement's cell."""

    place: int
    use: Uses
    name: str


def without_scratch_code(bundle: Bundle) -> tuple[Bundle, str] | None:
    """Remove top-level scratch code, such as loops, calls and imports, that changes what the answers use.

    A student may experiment after an answer has passed, and break the answer by accident. Return (cleaned
    bundle, warning), or None if there is nothing to remove. The warning applies when the cleaned bundle
    passes but the original fails.
    """
    bundle, quotes = without_optional_modules(bundle)
    sources = own_sources(bundle.sections)
    selection = select(sources)
    mutations = Mutations(use for source in sources for use in parsed(source).every)
    sections = []
    for section, source, choices in zip(bundle.sections, sources, selection.choices, strict=True):
        cell = parsed(source)
        dropped = [cell.every[n] for n, one in choices.items() if one.run and ANSWER not in one.changed]
        for use in cell.kept:  # also drop unused assignments with side effects: ``last = table.pop()``
            is_unused = isinstance(use.statement, ast.Assign) and use.made and not use.made & selection.needed
            changed = mutations.changed(use) if is_unused else frozenset()
            if changed & selection.needed and ANSWER not in changed:  # keep a statement that marks an answer
                dropped.append(use)
        quotes += [quoted(section.name, source, use.statement.lineno) for use in dropped]
        replacements = {use.statement: "pass" for use in dropped}
        sections.append(Section(section.name, rewritten(section.source, replacements)))
    message = (
        "the answer passes only without top-level code that changes a name it uses "
        f"({', '.join(quotes[:3])}). Delete that code, or use other names in it."
    )
    return (replace(bundle, sections=tuple(sections)), message) if quotes else None


class RunOrder:
    """Static analysis of how a notebook's cell order affects its checks.

    `given` contains the names that the lab's provided code defines. `milestones` lists the questions of a
    project lab. All milestones grade the same program, so they share the position of the last milestone's
    check cell.
    """

    def __init__(self, cells: Sequence[Cell], given: Collection[str], milestones: Sequence[str] = ()) -> None:
        self.cells, self._given, self._milestones = cells, given, milestones
        self._program = {place: cell for place, cell in enumerate(cells) if is_in_program(cell)}
        self._changes: dict[str, list[Change]] = {}

    def last_question(self) -> str:
        """Return the question id of the notebook's last check cell, or "" if there is none."""
        checks = (exercise_of(cell.id) for cell in reversed(self.cells) if kind_of(cell.id) == "check")
        return next(filter(None, checks), "")

    def as_checked(self, question: str) -> Sequence[Cell]:
        """Return the cells without ``later_changes``. If nothing is removed, return `self.cells` itself."""
        if not (changes := self.later_changes(question)):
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
        listed = ", ".join(self._located(change) for change in changes[:3])
        return (
            f"the answer relies on a change to {changes[0].name} below its check ({listed}), so it fails "
            "when the notebook is run from top to bottom. Move that code above the answer."
        )

    def replaced_helpers(self, question: str) -> Iterator[str]:
        """Yield a warning for each helper that is redefined between an answer that uses it and the check."""
        last = self._check_place(question)
        defined: dict[str, Uses] = {}
        used: set[str] = set()
        for place, use, _ in self._statements:
            if place > last:
                break
            if answers_within(use):
                used |= {name for one in self._mutations.reached(use.read) for name in one.made} & set(
                    defined
                )
            elif isinstance(use.statement, DEFINITIONS):
                name = use.statement.name
                if name in used and ast.dump(use.statement) != ast.dump(defined[name].statement):
                    where = self._located(Change(place, use, name))
                    yield f"{name} is defined twice, and only the last one counts ({where}). Rename one."
                defined[name] = use

    def misplaced(self) -> Iterator[str]:
        """Yield a warning if an answer needs a name defined only by an IPython magic or an ungraded cell."""
        defined = {name for _, use, _ in self._statements for name in use.made}
        for name in sorted(self._needed - defined - {ANSWER, "*", *self._given, *vars(builtins)}):
            if found := next(self._definitions_outside(name), ""):
                yield found

    def _definitions_outside(self, name: str) -> Iterator[str]:
        code = [(place, cell) for place, cell in enumerate(self.cells) if cell.cell_type == "code"]
        for place, cell in code:
            label = f"{KINDS.get(kind_of(cell.id), 'demonstration')} cell"
            for use in () if place in self._program else parsed(cell.source).every:
                if name in use.made:
                    reason = f"a {label} is not graded. Define {name} in a new cell above your answer"
                    yield left_out(f"a {label}", cell.source, first_line(use.statement), reason)
        for place, cell in code:
            for number, line in enumerate(lines_of(cell.source), 1):
                if re.match(DEFINING_MAGIC.format(name=name), line):
                    reason = f"IPython magics do not run in a node. Define {name} in plain Python"
                    yield left_out(self._cell_name(place), cell.source, number, reason)
        for place, use, _ in self._statements:
            if use.needed & {"exec", "globals"} and not isinstance(use.statement, KEPT):
                reason = f"names that it creates cannot be traced. Define {name} with a plain assignment"
                yield left_out(self._cell_name(place), self.cells[place].source, use.statement.lineno, reason)

    @cached_property
    def _mutations(self) -> Mutations:
        return Mutations(use for cell in self._program.values() for use in parsed(cell.source).every)

    @cached_property
    def _statements(self) -> list[tuple[int, Uses, frozenset[str]]]:
        """Each statement of the program, with its cell's index and the names that it defines or changes."""
        every = ((place, use) for place, cell in self._program.items() for use in parsed(cell.source).every)
        return [(place, use, use.made | self._mutations.changed(use)) for place, use in every]

    @cached_property
    def _needed(self) -> frozenset[str]:
        return select(tuple(cell.source for cell in self._program.values())).needed

    def _check_place(self, question: str) -> int:
        """Return the index of the last cell that counts toward a question's check.

        This is the check cell, unless a later cell redefines one of the answers under test. Without a check
        cell, all cells count.
        """
        question = self._milestones[-1] if question in self._milestones else question
        call = re.compile(rf"""(?m)^[^#\n]*\bcheck\(\s*["']{re.escape(question)}["']""")
        checks = [n for n, c in enumerate(self.cells) if c.cell_type == "code" and call.search(c.source)]
        if not checks:
            return len(self.cells)
        place = next((n for n in checks if kind_of(self.cells[n].id) == "check"), checks[0])
        above = {id for cell in self.cells[:place] for id in answered_in(cell.source)}
        answers = {question} if question[-1].isdigit() else above
        return max([place, *(n for n, c in self._program.items() if n > place and answers & written_in(c))])

    def _changes_below(self, check: int) -> Iterator[Change]:
        own: set[str] = set()  # names defined above the check, excluding imports
        imported: set[str] = set()
        for place, use, affected in self._statements if check < len(self.cells) else ():
            is_import = isinstance(use.statement, IMPORTS)
            if place <= check:
                (imported if is_import else own).update(() if is_method(use.statement) else use.made)
                continue
            if ANSWER in affected:
                is_plain = isinstance(use.statement, DEFINITIONS) and not is_method(use.statement)
                names = use.made & own if is_plain else frozenset()
            elif is_import:
                names = use.made & own
            else:
                names = frozenset(
                    n
                    for n in affected
                    if n in own or n in imported or n in self._given or n in vars(builtins)
                )
            if names and (needed := names & self._needed):
                yield Change(place, use, min(needed))

    def _located(self, change: Change) -> str:
        line = first_line(change.use.statement)
        return quoted(self._cell_name(change.place), self.cells[change.place].source, line)

    def _cell_name(self, place: int) -> str:
        return f"cell {sum(cell.cell_type == 'code' for cell in self.cells[: place + 1])}"
