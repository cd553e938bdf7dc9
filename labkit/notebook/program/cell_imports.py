"""Decide which of the student's modules belong to a project whose program is in notebook cells.

A *project* is a lab in which the student writes one whole program, which may import the student's own files.
The modules that belong are handed in and loaded with the *answers*, the classes that the project asks for::

    from log import Log    # belongs, if an answer uses Log
    import extra_entries   # belongs, if importing it changes log.py, say by adding to a table there
    import my_charts       # does not belong, if it only draws results

A ``Section`` is a cell or file with its name, and a ``Uses`` is a top-level statement with the global
names that it defines and reads. `read` returns the source of a student's module by name.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from labkit.loading.bundle import Bundle, Section, main_file
from labkit.loading.cell_loading import Omission, left_out, quote_line
from labkit.loading.cell_text import lines_of
from labkit.loading.module_calls import changes_on_import, left_out_calls, sources_by_module
from labkit.loading.selection import select
from labkit.loading.statements import (
    DEFINITIONS,
    IMPORTS,
    Uses,
    answers_within,
    first_line,
    imported_names,
    names_read_by,
    parsed,
    rewritten,
    statements_in,
)
from labkit.nodes.handle import GIVEN
from labkit.notebook.program.import_statements import Import
from labkit.notebook.program.imports import (
    ImportedModules,
    ReadModule,
    added_modules,
    find_modules,
    imports_in,
    is_students,
    why_unsafe,
)
from labkit.notebook.program.project_source import file_syntax_error

RUN_MAGIC = re.compile(r"\s*%run\s+(?:-i\s+)?(\w+)")
"""Matches ``%run helpers.py`` or ``%run -i helpers.py``, and captures the module's name."""


def modules_of_cells(cells: Sequence[Section], read: ReadModule) -> tuple[ImportedModules, list[Omission]]:
    """Return the program's modules, and a warning for each statement that is left out but may matter."""
    imports = list(needed_imports(cells, read))
    program = find_modules(imports, read, cells=cells)
    if program.over_limit:
        return program, []

    # No answer needs the remaining imports. Add those that may matter anyway, if they are safe to load.
    omissions = []
    for cell, use, candidate in _executed_imports(cells):
        is_included = any(module.name == f"{candidate.name}.py" for module in program.modules)
        if is_included:
            continue
        # Treat import_module("x") as ``import x`` here: the call would be rejected without reading x.
        imported = find_modules([candidate._replace(is_call=False)], read, cells=cells)
        can_change_program = _can_change(
            imported, program, for_side_effects=_is_for_side_effects(use, cell, cells)
        )
        may_matter = can_change_program or _is_used_by_loaded_code(use, cells, imported)
        if not may_matter:
            continue

        extended = find_modules([*imports, candidate], read, cells=cells)
        reason = why_unsafe(extended, program)
        if not reason:
            imports.append(candidate)
            program = extended
        elif can_change_program:
            omissions.append(left_out(cell.name, cell.source, first_line(use.statement), reason))

    omissions += left_out_calls(cells, program.modules)
    omissions += _left_out_magics(cells, read, program)
    return program, omissions


def without_optional_modules(bundle: Bundle) -> tuple[Bundle, list[str]]:
    """Remove the modules that no answer needs, and their imports. Also return a quotation of each import."""
    has_cells_with_modules = bundle.modules and main_file(bundle.sections) is None
    if not has_cells_with_modules:
        return bundle, []
    sources = sources_by_module(bundle.modules)
    needed = find_modules(needed_imports(bundle.sections, sources.get), sources.get, cells=bundle.sections)
    optional = sources.keys() - sources_by_module(needed.modules).keys()

    sections = []
    quotes = []
    for cell in bundle.sections:
        replacements = {}
        for use in parsed(cell.source).statements:
            if isinstance(use.statement, IMPORTS) and optional.issuperset(imported_names(use.statement)):
                replacements[use.statement] = "pass"
                quotes.append(quote_line(cell.name, cell.source, use.statement.lineno))
        sections.append(Section(cell.name, rewritten(cell.source, replacements)))

    if not quotes:
        return bundle, []
    return replace(bundle, sections=tuple(sections), modules=needed.modules), quotes


def needed_imports(sections: Sequence[Section], read: ReadModule) -> Iterator[Import]:
    """Yield the imports that the answers in cells depend on."""
    needed_names = select(tuple(cell.source for cell in sections)).needed
    for cell in sections:
        needed_statements = (
            use.statement
            for use in parsed(cell.source).statements
            if use.defined_names & needed_names or answers_within(use)
        )
        for import_ in imports_in(cell.name, cell.source, needed_statements):
            # A setup cell imports the lab's own modules, but students add their imports to it too.
            if not cell.name.startswith("setup") or is_students(import_.name, read):
                yield import_


def _executed_imports(cells: Sequence[Section]) -> Iterator[tuple[Section, Uses, Import]]:
    """Yield each import that runs with the cells: at the top level, or in a function that is called there."""
    called: set[str] = set()
    for use in statements_in(cell.source for cell in cells):
        called |= use.read_immediately

    for cell in cells:
        for use in parsed(cell.source).statements:
            is_uncalled_definition = isinstance(use.statement, DEFINITIONS) and not use.defined_names & called
            if is_uncalled_definition:
                continue
            for import_ in imports_in(cell.name, cell.source, [use.statement]):
                yield cell, use, import_


def _is_for_side_effects(use: Uses, cell: Section, cells: Sequence[Section]) -> bool:
    """Whether this is ``import name`` and no cell uses the name, so that only its side effects can matter."""
    if not isinstance(use.statement, ast.Import) or cell.name.startswith("setup"):
        return False
    names_read = names_read_by(statements_in(other.source for other in cells))
    return use.defined_names.isdisjoint(names_read)


def _can_change(imported: ImportedModules, program: ImportedModules, *, for_side_effects: bool) -> bool:
    """Whether importing these modules may change the program's.

    It may if a new module changes one on import, or has a syntax error and so cannot be analyzed. An import
    that is only `for_side_effects` also counts if it has any error, or imports one of the program's modules.
    Errors count only if the program has modules.
    """
    added = added_modules(imported, program)
    changeable = [*program.modules, Section(GIVEN, "")]  # the lab's given.py can be changed too
    if any(changes_on_import(module, changeable) for module in added):
        return True

    is_unreadable = (for_side_effects and imported.errors) or any(
        file_syntax_error(module.source) for module in added
    )
    if program.modules and is_unreadable:
        return True
    shares_a_module = not set(imported.modules).isdisjoint(program.modules)
    return for_side_effects and shares_a_module


def _is_used_by_loaded_code(import_use: Uses, cells: Sequence[Section], imported: ImportedModules) -> bool:
    """Whether a definition or assignment uses an import, or a statement calls it for its side effects."""
    if not imported.modules:
        return False
    is_read = any(
        import_use.defined_names & use.read for cell in cells for use in parsed(cell.source).always_loaded
    )
    return is_read or any(left_out_calls(cells, imported.modules))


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
            if not is_students(name, read):
                continue
            if changes_on_import(Section(name, read(name) or ""), program.modules):
                reason = f"IPython magics do not run in a node. Write: import {name}"
                yield left_out(cell.name, cell.source, number, reason)
