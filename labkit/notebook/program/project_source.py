"""Prepare a project's source text for loading: order its cells, find syntax errors, disable main blocks."""

from __future__ import annotations

import ast
from collections.abc import Iterable
from functools import lru_cache

from labkit.loading.statements import parsed, rewritten, statements, uses
from labkit.notebook.course.cells import Cell, is_in_program
from labkit.notebook.course.merge_conflicts import first_marker
from labkit.notebook.program.unused_functions import MAIN_GUARDS


def in_dependency_order(cells: Iterable[Cell], known: Iterable[str] = ()) -> list[Cell]:
    """Sort cells topologically, so that definitions precede their uses.

    `known` lists the names that are already defined. Execution order is not enough, because the cell that
    defines a base class may have been rerun after the cell that defines its subclass.
    """
    waiting, ordered, defined = [], [], set(known)
    for cell in cells:
        every = uses(cell.source) if is_in_program(cell) else ()
        made = {name for use in every for name in use.made}
        waiting.append((cell, made, {name for use in every for name in use.needed} - made))
    while waiting:
        undefined = set[str]().union(*(made for _, made, _ in waiting)) - defined
        cell, made, _ = waiting.pop(next((n for n, one in enumerate(waiting) if not one[2] & undefined), 0))
        ordered.append(cell)
        defined |= made
    return ordered


@lru_cache(maxsize=64)
def file_syntax_error(source: str) -> str:
    """Like ``syntax_error``, for a file that runs as a whole, and so cannot contain IPython syntax."""
    return syntax_error(source, is_whole=True)


def syntax_error(source: str, *, is_whole: bool = False) -> str:
    """Return the line number and description of the first syntax error, or "" if there is none."""
    try:
        if is_whole:
            compile(source, "program", "exec", dont_inherit=True)
        elif not parsed(source).every:
            compile(statements(source), "program", "exec", dont_inherit=True)
    except SyntaxError as error:
        if line := first_marker(source):
            return (
                f"line {line}: this is an unresolved git merge conflict. Resolve it and delete its markers."
            )
        return f"line {error.lineno or 1}: {type(error).__name__}: {error.msg}"
    except (ValueError, RecursionError, MemoryError):
        return "line 1: the code cannot be compiled"
    return ""


def normalized(source: str) -> list[str]:
    """Return a form of `source` for comparisons, which ignores comments and layout."""
    return [ast.dump(use.statement) for use in parsed(source).every] or [source.strip()]


def without_main(source: str) -> str:
    """Disable a file's ``if __name__ == "__main__"`` blocks, because the file is loaded as a module."""
    replacements: dict[ast.stmt | ast.expr, str] = {}
    for one in (use.statement for use in parsed(source).every):
        if isinstance(one, ast.If) and ast.unparse(one.test) in MAIN_GUARDS:
            replacements |= {one.test: "False"} if one.orelse else {one: "pass"}
    return rewritten(source, replacements)
