"""Decide which of the student's modules belong to a project whose program is in notebook cells.

Cells also import modules for tests and charts. A module belongs to the program if an answer needs it, or if
it can change the program when it is imported, as a module does that adds entries to another module's table.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from labkit.loading.bundle import Section
from labkit.loading.cell_loading import Omission, left_out
from labkit.loading.module_calls import left_out_calls
from labkit.loading.selection import select
from labkit.loading.statements import DEFINITIONS, Uses, answers_within, first_line, parsed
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


def modules_of_cells(cells: Sequence[Section], read: ReadModule) -> tuple[Found, list[Omission]]:
    """Return the program's modules, and a warning for each statement that is left out but may matter."""
    imports, omissions = list(needed_imports(cells, read)), []
    found = find_modules(imports, read, cells=cells)
    if found.over_limit:
        return found, []
    every = [use for cell in cells for use in parsed(cell.source).every]
    for cell, use, one in _other_imports(cells, read):
        if f"{one.name}.py" in (module.name for module in found.modules):
            continue
        alone = find_modules([one], read, cells=cells)
        can_change_program = _can_change(alone, found)
        if not (can_change_program or _is_used_by_loaded_code(use, cells, alone)):
            continue
        more = find_modules([*imports, one], read, cells=cells)
        if not (reason := why_unsafe(more, found)):
            imports, found = [*imports, one], more
        elif can_change_program and not any(use.made & other.read for other in every):
            advice = f"{reason}. If your nodes need a part of it, move that part to a module of its own"
            omissions.append(left_out(cell.name, cell.source, first_line(use.statement), advice))
    return found, [*omissions, *left_out_calls(cells, found.modules)]


def needed_imports(sections: Sequence[Section], read: ReadModule) -> Iterator[Import]:
    """Yield the imports that the answers in cells depend on."""
    needed = select(tuple(one.source for one in sections)).needed
    for one in sections:
        used = (use.statement for use in parsed(one.source).every if use.made & needed or answers_within(use))
        for found in imports_in(one.name, one.source, used):
            # A setup cell imports the lab's own modules, but students add their imports to it too.
            if not one.name.startswith("setup") or is_students(found.name, read):
                yield found


def _other_imports(cells: Sequence[Section], read: ReadModule) -> Iterator[tuple[Section, Uses, Import]]:
    """Yield each import of a student's module that runs with its cell."""
    for cell in cells:
        for use in parsed(cell.source).every:
            imports = () if isinstance(use.statement, DEFINITIONS) else [use.statement]
            for one in imports_in(cell.name, cell.source, imports):
                if is_students(one.name, read):
                    yield cell, use, one


def _can_change(imported: Found, program: Found) -> bool:
    """Whether the `imported` modules import one of the program's. One that does not parse might."""
    shares_a_module = not set(imported.modules).isdisjoint(program.modules)
    is_unreadable = any(file_syntax_error(module.source) for module in imported.modules)
    return shares_a_module or (is_unreadable and bool(program.modules))


def _is_used_by_loaded_code(statement: Uses, cells: Sequence[Section], imported: Found) -> bool:
    """Whether a definition or assignment uses an import, or a statement calls it for its side effects."""
    is_read = any(statement.made & use.read for cell in cells for use in parsed(cell.source).kept)
    return is_read or any(left_out_calls(cells, imported.modules))
