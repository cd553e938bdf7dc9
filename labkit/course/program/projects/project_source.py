"""Prepare a project's source text for loading: order its cells, find syntax errors, disable main blocks."""

import ast
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple

from labkit.course.files.cell_kinds import Cell
from labkit.course.files.cells import is_in_program
from labkit.course.files.merge_conflicts import first_marker
from labkit.course.program.projects.unused_functions import MAIN_GUARDS
from labkit.loading.analysis.statements import names_defined_by, parsed, rewritten, statements, uses


class _CellDependencies(NamedTuple):
    """A cell, the global names that it defines, and those that must exist before it runs."""

    cell: Cell
    defines: set[str]
    requires: set[str]


def in_dependency_order(cells: Iterable[Cell], known: Iterable[str] = ()) -> list[Cell]:
    """Sort cells topologically, so that definitions precede their uses.

    `known` lists the names that are already defined. Execution order is not enough, because the cell that
    defines a base class may have been rerun after the cell that defines its subclass.
    """
    defined = set(known)
    waiting = [_dependencies_of(cell) for cell in cells]
    ordered = []
    while waiting:
        defined_later = {name for entry in waiting for name in entry.defines} - defined
        ready = (index for index, entry in enumerate(waiting) if not entry.requires & defined_later)
        chosen = waiting.pop(next(ready, 0))  # in a cycle, no cell is ready: take the first
        ordered.append(chosen.cell)
        defined |= chosen.defines
    return ordered


def _dependencies_of(cell: Cell) -> _CellDependencies:
    code = uses(cell.source) if is_in_program(cell) else ()
    defines = names_defined_by(code)
    reads = {name for use in code for name in use.read_immediately}
    return _CellDependencies(cell, defines, reads - defines)


@lru_cache(maxsize=64)
def file_syntax_error(source: str) -> str:
    """Like ``syntax_error``, for a file that runs as a whole, and so cannot contain IPython syntax."""
    return syntax_error(source, is_whole=True)


def syntax_error(source: str, *, is_whole: bool = False) -> str:
    """Return the line number and description of the first syntax error, or "" if there is none.

    `source` is a cell, which may use IPython syntax. With `is_whole`, it is a file of plain Python.
    """
    try:
        if is_whole:
            compile(source, "program", "exec", dont_inherit=True)
        elif not parsed(source).statements:  # ``parsed`` hides errors, so parse again to raise them
            compile(statements(source), "program", "exec", dont_inherit=True)
    except SyntaxError as error:
        if line := first_marker(source):
            return (
                f"line {line}: this is an unresolved git merge conflict. Resolve it and delete its markers."
            )
        return f"line {error.lineno or 1}: {type(error).__name__}: {error.msg}"
    except ValueError, RecursionError, MemoryError:
        return "line 1: the code cannot be compiled"
    return ""


def normalized(source: str) -> list[str]:
    """Return a form of `source` for comparisons, which ignores comments and layout."""
    return [ast.dump(use.statement) for use in parsed(source).statements] or [source.strip()]


def without_main(source: str) -> str:
    """Disable a file's ``if __name__ == "__main__"`` blocks, because the file is loaded as a module."""
    replacements: dict[ast.stmt | ast.expr, str] = {}
    for use in parsed(source).statements:
        statement = use.statement
        if isinstance(statement, ast.If) and ast.unparse(statement.test) in MAIN_GUARDS:
            if statement.orelse:
                replacements[statement.test] = "False"
            else:
                replacements[statement] = "pass"
    return rewritten(source, replacements)
