"""Decide which of the student's modules belong to a project whose program is in notebook cells.

The modules that belong are handed in and loaded with the answers::

    from log import Log    # belongs, if an answer uses Log
    import extra_entries   # belongs, if importing it changes log.py, say by adding to a table there
    import my_charts       # does not belong, if it only draws results
"""

import ast
import re
from collections.abc import Iterator, Sequence
from enum import Enum, auto
from typing import NamedTuple

from labkit.course.program.projects.import_statements import Import, imports_in_cell
from labkit.course.program.projects.imports import added_modules, find_modules, why_unsafe
from labkit.course.program.projects.module_origin import ReadModule, is_student_module
from labkit.course.program.projects.module_search import ImportedModules
from labkit.course.program.projects.project_source import file_syntax_error
from labkit.loading.analysis.cell_text import lines_of
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.exercise_markers import answers_within
from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statement_kinds import DEFINITIONS, first_line
from labkit.loading.analysis.statements import names_read_by, parsed, statements_in
from labkit.loading.cell_loading import Omission, omission_warning
from labkit.loading.module_calls import changes_on_import, left_out_calls
from labkit.loading.sections import Section
from labkit.nodes.inspection.tracebacks import GIVEN

RUN_MAGIC = re.compile(r"\s*%run\s+(?:-i\s+)?(\w+)")
"""Matches ``%run helpers.py`` or ``%run -i helpers.py``, and captures the module's name."""


def modules_of_cells(cells: Sequence[Section], read: ReadModule) -> tuple[ImportedModules, list[Omission]]:
    """Return the program's modules, and a warning for each statement that is left out but may matter."""
    accepted = list(needed_imports(cells, read))
    program = find_modules(accepted, read, cells=cells)
    if program.over_limit:
        return program, []

    # No answer needs the remaining imports. Add those that may matter anyway, if they are safe to load.
    omissions = []
    for candidate in executed_imports(cells):
        import_, use, cell = candidate
        is_included = any(module.name == f"{import_.name}.py" for module in program.modules)
        if is_included:
            continue
        relevance = relevance_of(candidate, program, cells, read)
        if relevance is ImportRelevance.IRRELEVANT:
            continue

        with_candidate = find_modules([*accepted, import_], read, cells=cells)
        objection = why_unsafe(with_candidate, program)
        if not objection:
            accepted.append(import_)
            program = with_candidate
        elif relevance is ImportRelevance.MAY_CHANGE_PROGRAM:
            omissions.append(omission_warning(cell.name, cell.source, first_line(use.statement), objection))

    omissions += left_out_calls(cells, program.modules)
    omissions += _left_out_magics(cells, read, program)
    return program, omissions


def needed_imports(sections: Sequence[Section], read: ReadModule) -> Iterator[Import]:
    """Yield the imports that the answers in cells depend on."""
    needed_names = select(tuple(cell.source for cell in sections)).needed
    for cell in sections:
        needed_statements = (
            use.statement
            for use in parsed(cell.source).statements
            if use.defined_names & needed_names or answers_within(use)
        )
        for import_ in imports_in_cell(cell, needed_statements):
            # A setup cell imports the lab's own modules, but students add their imports to it too.
            if not cell.name.startswith("setup") or is_student_module(import_.name, read):
                yield import_


def _left_out_magics(
    cells: Sequence[Section], read: ReadModule, program: ImportedModules
) -> Iterator[Omission]:
    """Yield a warning for each ``%run`` of a file that changes one of the program's modules."""
    for cell in cells:
        for number, line in enumerate(lines_of(cell.source), 1):
            magic = RUN_MAGIC.match(line)
            if magic is None:
                continue
            name = magic[1]
            if not is_student_module(name, read):
                continue
            if changes_on_import(Section(name, read(name) or ""), program.modules):
                reason = f"IPython magics do not run in a node. Write: import {name}"
                yield omission_warning(cell.name, cell.source, number, reason)


# -- Whether an import matters although no answer refers to it -------------------------------------


class ImportRelevance(Enum):
    """How an imported module bears on the program.

    A module is handed in unless it is IRRELEVANT, or unsafe to load in a node. If an unsafe one
    MAY_CHANGE_PROGRAM, the student gets a warning.
    """

    MAY_CHANGE_PROGRAM = auto()  # for example, it adds entries to a table in the program's log.py
    USED = auto()  # a helper function or a constant in a cell refers to it
    IRRELEVANT = auto()  # for example, it only draws results


class CellImport(NamedTuple):
    """An import, with the top-level statement and the cell that contain it."""

    import_: Import
    top_level: TopLevelStatement
    cell: Section


def executed_imports(cells: Sequence[Section]) -> Iterator[CellImport]:
    """Yield each import that runs with the cells: at the top level, or in a function that is called there."""
    called: set[str] = set()
    for top_level in statements_in(cell.source for cell in cells):
        called |= top_level.read_immediately

    for cell in cells:
        for top_level in parsed(cell.source).statements:
            is_uncalled_definition = (
                isinstance(top_level.statement, DEFINITIONS) and not top_level.defined_names & called
            )
            if is_uncalled_definition:
                continue
            for import_ in imports_in_cell(cell, [top_level.statement]):
                yield CellImport(import_, top_level, cell)


def relevance_of(
    candidate: CellImport, program: ImportedModules, cells: Sequence[Section], read: ReadModule
) -> ImportRelevance:
    """Classify an import by the modules that it would load. `read` returns a module's source."""
    # Treat import_module("x") as ``import x``. For the call, ``find_modules`` returns an error instead of x.
    loaded = find_modules([candidate.import_._replace(is_call=False)], read, cells=cells)
    if any(_may_change(module, program) for module in added_modules(loaded, program)):
        return ImportRelevance.MAY_CHANGE_PROGRAM
    if _is_for_side_effects(candidate, cells) and _may_overlap(loaded, program):
        return ImportRelevance.MAY_CHANGE_PROGRAM
    if loaded.modules and _is_used(candidate, loaded, cells):
        return ImportRelevance.USED
    return ImportRelevance.IRRELEVANT


def _may_change(module: Section, program: ImportedModules) -> bool:
    """Whether loading `module` may change one of the program's modules, or the lab's given.py."""
    given_file = Section(GIVEN, source="")  # stands for given.py, by name alone
    if changes_on_import(module, [*program.modules, given_file]):
        return True
    cannot_be_analyzed = file_syntax_error(module.source)
    return bool(program.modules and cannot_be_analyzed)


def _is_for_side_effects(candidate: CellImport, cells: Sequence[Section]) -> bool:
    """Whether this is an ``import name`` outside the setup cell, and no cell uses the name."""
    if not isinstance(candidate.top_level.statement, ast.Import) or candidate.cell.name.startswith("setup"):
        return False
    names_read = names_read_by(statements_in(cell.source for cell in cells))
    return candidate.top_level.defined_names.isdisjoint(names_read)


def _may_overlap(loaded: ImportedModules, program: ImportedModules) -> bool:
    """Whether one of the program's modules may be among the `loaded` ones."""
    if loaded.errors:  # an import could not be followed, so it may lead to any module
        return bool(program.modules)
    return not set(loaded.modules).isdisjoint(program.modules)


def _is_used(candidate: CellImport, loaded: ImportedModules, cells: Sequence[Section]) -> bool:
    """Whether a definition or assignment uses an import, or a statement calls it for its side effects."""
    definitions_and_assignments = (
        top_level for cell in cells for top_level in parsed(cell.source).always_loaded
    )
    if candidate.top_level.defined_names & names_read_by(definitions_and_assignments):
        return True
    # Look for a call such as ``handlers.install()``, which changes a module but which the loader skips.
    return any(left_out_calls(cells, loaded.modules))
