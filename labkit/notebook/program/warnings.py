"""Warnings for code that works in this kernel, but that the grader would see differently.

A check uses the code that the kernel has executed, whereas the grader reads only the saved notebook. A cell
may have been deleted or edited since it ran, two cells may define the same name, or a cell may import a file
that is not submitted.

An *answer* is a definition marked ``@exercise``, and a name is *needed* if an answer depends on it.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Container, Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from labkit.loading.bundle import Section
from labkit.loading.cell_text import lines_of
from labkit.loading.mutations import Mutations
from labkit.loading.selection import is_method, select
from labkit.loading.statements import (
    ASSIGNMENTS,
    IMPORTS,
    answers_within,
    names_defined_by,
    names_read_by,
    parsed,
    statements_in,
    uses,
)
from labkit.loading.syntax import find_nodes
from labkit.nodes.handle import is_given
from labkit.notebook.course.cells import (
    Cell,
    answered_in,
    is_in_program,
    kind_of,
    program_cells,
    read_notebook,
)
from labkit.notebook.program.local_files import (
    LOCAL_MODULE,
    data_file_warnings,
    local_imports,
)
from labkit.notebook.program.run_order import RunOrder

__all__ = [
    "LOCAL_MODULE", "Ran", "data_file_warnings", "doubts", "local_imports", "program_warnings", "unsaved",
    "unused_return_value",
]  # fmt: skip

CLOCK_SKEW_S = 10
"""The tolerance for clock skew: a file on a network disk gets its timestamp from another machine."""


class Ran(NamedTuple):
    """An executed cell. `when` is the Unix time of execution, or None if it has no id in this notebook."""

    cell: Cell
    when: float | None


def program_warnings(
    executed: Iterable[Ran], file: Path | None, classes: Iterable[str] = ()
) -> Iterator[str]:
    """Yield a warning for each name or answer that the grader would see differently from this kernel.

    `file` is the saved notebook. `classes` names a project's required classes, which count as answers
    although they have no ``@exercise`` decorator.
    """
    executed = list(executed)
    classes = list(classes)
    program = [ran for ran in executed if program_cells([ran.cell])]
    cells = [ran.cell for ran in program]
    used = _used_names(cells).union(classes)

    # Warn of needed names that only an IPython magic or an ungraded cell defines.
    yield from RunOrder([ran.cell for ran in executed], _given_names()).misplaced()

    # Ignore cells that ran without an id, because two versions of such a cell look like separate cells.
    identified = [ran for ran in program if ran.when is not None]
    for name in sorted(_defined_twice(identified) & used):
        yield f"{name} is defined in two cells, and only the last one counts. Remove or rename one."

    is_project = bool(classes)
    if not is_project:  # only a project's modules are handed in
        for name in local_imports(cells, Path()):
            yield LOCAL_MODULE.format(name)

    yield from _changed_cell_warnings(_changed_since_run(identified, file), used)


def _used_names(cells: Iterable[Cell]) -> set[str]:
    """Return the global names that the functions, classes and answers of the cells read."""
    names: set[str] = set()
    for cell in cells:
        names |= names_read_by(use for use in uses(cell.source) if not isinstance(use.statement, ASSIGNMENTS))
        names |= names_read_by(use for use in parsed(cell.source).statements if answers_within(use))
    return names


def _given_names() -> set[str]:
    """Return the names in the lab's provided modules that this kernel has imported."""
    names: set[str] = set()
    for module_name, module in list(sys.modules.items()):
        if is_given(module_name):
            names.update(vars(module))
    return names


def _changed_cell_warnings(changed_cells: Iterable[Cell], used: set[str]) -> Iterator[str]:
    for cell in changed_cells:
        defined = names_defined_by(parsed(cell.source).statements)
        if answered := answered_in(cell.source):
            yield f"exercise {answered[0]} has changed since it ran. Run its cell again."
        elif lost := sorted(defined & used):
            yield f"the cell that defines {lost[0]} was deleted or edited after it ran. Restore or run it."


def unused_return_value(sections: Iterable[Section], exercise: str, messages: Container[str]) -> str:
    """Return advice if the exercise's handler returns a message instead of sending it, or else ""."""
    sources = (section.source for section in sections if exercise in answered_in(section.source))
    code = [use.statement for use in statements_in(sources)]
    handlers = [
        function for function in find_nodes(ast.FunctionDef, *code) if function.name.startswith("on_")
    ]
    for statement in find_nodes(ast.Return, *handlers):
        if isinstance(statement.value, ast.Call):
            name = ast.unparse(statement.value.func)
            if name in messages:
                return f"return {name}(...): a handler's return value is ignored; use self.send"
    return ""


def unsaved(executed: Sequence[Ran], files: Sequence[Path]) -> str:
    """Detect unsaved work: code that ran after the last save and is missing from `files`.

    Return the name of the first affected exercise or variable, or "" if there is none. A variable counts only
    if an answer needs it.
    """
    saved_at = max(file.stat().st_mtime for file in files)
    saved_sources = [_source_lines(cell) for file in files for cell in read_notebook(file)]
    program = [ran for ran in executed if is_in_program(ran.cell) and kind_of(ran.cell.id) != "setup"]
    sources = tuple(ran.cell.source for ran in program)
    needed = select(sources).needed - {"*"}  # "*" stands for wildcard imports, and is no variable
    mutations = Mutations(statements_in(sources))

    for cell, ran_at in program:
        ran_after_save = ran_at and ran_at > saved_at
        if not ran_after_save or _source_lines(cell) in saved_sources:
            continue
        if answered := answered_in(cell.source):
            return f"exercise {answered[0]}"
        if names := needed & _affected_names(cell, mutations):
            return min(names)
    return ""


def _affected_names(cell: Cell, mutations: Mutations) -> set[str]:
    """Return the names that a cell defines or mutates."""
    names: set[str] = set()
    for use in parsed(cell.source).statements:
        names |= use.defined_names | mutations.changed(use)
    return names


def _source_lines(cell: Cell) -> list[str]:
    return lines_of(cell.source.strip())


def _defined_twice(program: Iterable[Ran]) -> set[str]:
    """Return the names that two cells define with different code."""
    versions: dict[str, set[str]] = {}
    for ran in program:
        for name, statement in _last_definitions(ran.cell).items():
            versions.setdefault(name, set()).add(ast.unparse(statement))
    return {name for name, texts in versions.items() if len(texts) > 1}


def _last_definitions(cell: Cell) -> dict[str, ast.stmt]:
    """Map each name to its last definition. Updates such as ``n += 1`` or ``f = cache(f)`` do not count."""
    definitions = {}
    for use in uses(cell.source):
        if isinstance(use.statement, IMPORTS) or is_method(use.statement):
            continue
        for name in use.defined_names - use.read_immediately:
            definitions[name] = use.statement
    return definitions


def _changed_since_run(program: Iterable[Ran], file: Path | None) -> Iterator[Cell]:
    """Yield the cells that were deleted or edited after they ran, according to the saved notebook."""
    if file is None:
        return
    try:
        saved_at = file.stat().st_mtime
        saved_sources = {cell.source.strip() for cell in read_notebook(file)}
    except (OSError, ValueError):  # the file is being saved, or is too large
        return
    for cell, ran_at in program:
        ran_before_save = (ran_at or 0) + CLOCK_SKEW_S < saved_at
        if ran_before_save and cell.source.strip() not in saved_sources:
            yield cell


doubts = program_warnings  # the name in earlier releases
