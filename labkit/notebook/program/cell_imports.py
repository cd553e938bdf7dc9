"""Decide which of the student's modules belong to a project whose program is in notebook cells.

Cells also import modules for tests and charts. A module belongs to the program if an answer needs it, or if
it can change the program when it is imported, as a module does that adds entries to another module's table.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from labkit.loading.bundle import Bundle, Section, main_file
from labkit.loading.cell_loading import Omission, left_out, quoted
from labkit.loading.cell_text import lines_of
from labkit.loading.module_calls import changes_on_import, left_out_calls
from labkit.loading.selection import select
from labkit.loading.statements import (
    DEFINITIONS,
    IMPORTS,
    Uses,
    answers_within,
    first_line,
    imported_names,
    parsed,
    rewritten,
)
from labkit.nodes.handle import GIVEN
from labkit.notebook.program.imports import (
    Found,
    Import,
    ReadModule,
    find_modules,
    imports_in,
    is_students,
    why_unsafe,
)
from labkit.notebook.program.project_source import file_syntax_error

RUN_MAGIC = re.compile(r"\s*%run\s+(?:-i\s+)?(\w+)")


def modules_of_cells(cells: Sequence[Section], read: ReadModule) -> tuple[Found, list[Omission]]:
    """Return the program's modules, and a warning for each statement that is left out but may matter."""
    imports, omissions = list(needed_imports(cells, read)), []
    found = find_modules(imports, read, cells=cells)
    if found.over_limit:
        return found, []
    for cell, use, one in _other_imports(cells):
        if f"{one.name}.py" in (module.name for module in found.modules):
            continue
        alone = find_modules([one._replace(is_call=False)], read, cells=cells)
        can_change_program = _can_change(alone, found, is_bare=_is_bare(use, cell, cells))
        if not (can_change_program or _is_used_by_loaded_code(use, cells, alone)):
            continue
        more = find_modules([*imports, one], read, cells=cells)
        if not (reason := why_unsafe(more, found)):
            imports, found = [*imports, one], more
        elif can_change_program:
            omissions.append(left_out(cell.name, cell.source, first_line(use.statement), reason))
    return found, [*omissions, *left_out_calls(cells, found.modules), *_left_out_magics(cells, read, found)]


def without_optional_modules(bundle: Bundle) -> tuple[Bundle, list[str]]:
    """Remove the modules that no answer needs, and their imports. Also return a quotation of each import."""
    if not bundle.modules or main_file(bundle.sections):
        return bundle, []
    sources = {module.name.removesuffix(".py"): module.source for module in bundle.modules}
    needed = find_modules(needed_imports(bundle.sections, sources.get), sources.get, cells=bundle.sections)
    optional = sources.keys() - {module.name.removesuffix(".py") for module in needed.modules}
    sections, quotes = [], list[str]()
    for cell in bundle.sections:
        statements = (use.statement for use in parsed(cell.source).every)
        dropped = [
            one for one in statements if isinstance(one, IMPORTS) and {*imported_names(one)} <= optional
        ]
        quotes += [quoted(cell.name, cell.source, one.lineno) for one in dropped]
        sections.append(Section(cell.name, rewritten(cell.source, dict.fromkeys(dropped, "pass"))))
    return (replace(bundle, sections=tuple(sections), modules=needed.modules) if quotes else bundle), quotes


def needed_imports(sections: Sequence[Section], read: ReadModule) -> Iterator[Import]:
    """Yield the imports that the answers in cells depend on."""
    needed = select(tuple(one.source for one in sections)).needed
    for one in sections:
        used = (use.statement for use in parsed(one.source).every if use.made & needed or answers_within(use))
        for found in imports_in(one.name, one.source, used):
            # A setup cell imports the lab's own modules, but students add their imports to it too.
            if not one.name.startswith("setup") or is_students(found.name, read):
                yield found


def _other_imports(cells: Sequence[Section]) -> Iterator[tuple[Section, Uses, Import]]:
    """Yield each import that runs with the cells: at the top level, or in a function that is called there."""
    called = {name for cell in cells for use in parsed(cell.source).every for name in use.needed}
    for cell in cells:
        for use in parsed(cell.source).every:
            if not isinstance(use.statement, DEFINITIONS) or use.made & called:
                yield from ((cell, use, one) for one in imports_in(cell.name, cell.source, [use.statement]))


def _is_bare(use: Uses, cell: Section, cells: Sequence[Section]) -> bool:
    """Whether this is ``import name`` and no cell uses the name, so that only its side effects can matter."""
    if not isinstance(use.statement, ast.Import) or cell.name.startswith("setup"):
        return False
    return not any(use.made & other.read for one in cells for other in parsed(one.source).every)


def _can_change(imported: Found, program: Found, *, is_bare: bool) -> bool:
    """Whether importing these modules may change the program's. If they cannot be read, it may."""
    new = [module for module in imported.modules if module not in program.modules]
    if any(changes_on_import(one, [*program.modules, Section(GIVEN, "")]) for one in new):
        return True
    is_unreadable = (is_bare and imported.errors) or any(file_syntax_error(one.source) for one in new)
    shares_a_module = not set(imported.modules).isdisjoint(program.modules)
    return bool(program.modules and is_unreadable) or (is_bare and shares_a_module)


def _is_used_by_loaded_code(statement: Uses, cells: Sequence[Section], imported: Found) -> bool:
    """Whether a definition or assignment uses an import, or a statement calls it for its side effects."""
    if not imported.modules:
        return False
    is_read = any(statement.made & use.read for cell in cells for use in parsed(cell.source).kept)
    return is_read or any(left_out_calls(cells, imported.modules))


def _left_out_magics(cells: Sequence[Section], read: ReadModule, program: Found) -> Iterator[Omission]:
    """Yield a warning for each ``%run`` of a file that changes one of the program's modules."""
    for cell in cells:
        for number, line in enumerate(lines_of(cell.source), 1):
            name = found[1] if (found := RUN_MAGIC.match(line)) else ""
            if is_students(name, read) and changes_on_import(
                Section(name, read(name) or ""), program.modules
            ):
                reason = f"IPython magics do not run in a node. Write: import {name}"
                yield left_out(cell.name, cell.source, number, reason)
