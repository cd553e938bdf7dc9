"""Find the files that a learner's program depends on, but that are not handed in.

``open("peers.csv")`` and ``import helpers`` work on the learner's machine, and fail in a grader that has only
the notebook. They matter if an answer depends on them. The grader does have the given modules.
"""

from __future__ import annotations

import ast
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statement_kinds import IMPORTS
from labkit.loading.analysis.statements import statements_in
from labkit.loading.analysis.syntax import find_nodes, last_name, package_of
from labkit.loading.bundle import Bundle
from labkit.nodes.tracebacks import is_given
from labkit.notebook.course.cell_kinds import Cell, kind_of
from labkit.notebook.course.cells import is_in_program
from labkit.notebook.program.python_versions.graded_code import affects_answer, graded_statements

LOCAL_MODULE = "{} is a local module, but only the notebook is graded."
FILE_READERS = frozenset(
    {"load", "loadtxt", "open", "read", "read_bytes", "read_csv", "read_json", "read_text"}
)


def data_file_warnings(bundle: Bundle, folder: Path) -> Iterator[str]:
    """Yield a warning for each file that the program reads from the lab's `folder` or the current one."""
    code = [top_level.statement for top_level in graded_statements(bundle)]
    calls = list(find_nodes(ast.Call, *code))
    if not any(last_name(call.func) in FILE_READERS for call in calls):
        return

    # A path may reach the call through variables, so any string that names an existing file counts.
    strings = (node.value for node in find_nodes(ast.Constant, *code) if isinstance(node.value, str))
    written = set(map(_written_file, calls))
    for name in dict.fromkeys(strings):
        if name in written:
            continue
        if os.path.isfile(folder / name) or os.path.isfile(Path(name)):
            yield (
                f"Your program reads {name}, but data files are not handed in, so it fails in the grader. "
                "Write the data as constants in your code."
            )


def _written_file(call: ast.Call) -> str:
    """Return the file name in a call such as ``open("debug.txt", "a")``, or "" for any other call."""
    match call.func:
        case ast.Name("open"):
            positional = call.args
        case ast.Attribute(ast.Call(args=[path]), "open"):  # as in ``Path("debug.txt").open("a")``
            positional = [path, *call.args]
        case _:
            return ""

    arguments = {keyword.arg: keyword.value for keyword in call.keywords}
    arguments.update(zip(("file", "mode"), positional, strict=False))
    match arguments:
        case {"file": ast.Constant(str(name)), "mode": ast.Constant(str(mode))}:
            return "" if "r" in mode else name
    return ""


def local_imports(cells: Sequence[Cell], folder: Path) -> dict[str, list[ast.stmt]]:
    """Find the answers' dependencies in `folder`. Return the import statements, grouped by module name."""
    imports: dict[str, list[ast.stmt]] = {}
    for statement in _needed_imports(cells):
        for name in _imported_packages(statement):
            if name in ("", "labkit") or is_given(name):  # the name is "" in ``from . import x``
                continue
            is_local = (folder / f"{name}.py").is_file() or (folder / name / "__init__.py").is_file()
            if is_local:
                imports.setdefault(name, []).append(statement)
    return imports


def _needed_imports(cells: Sequence[Cell]) -> Iterator[ast.Import | ast.ImportFrom]:
    """Yield the imports, at any depth, that the answers depend on. The lab's setup cells are ignored."""
    program = list(filter(is_in_program, cells))
    needed = select(tuple(cell.source for cell in program)).needed
    for top_level in statements_in(cell.source for cell in program if kind_of(cell.id) != "setup"):
        if affects_answer(top_level, needed):
            yield from (node for node in ast.walk(top_level.statement) if isinstance(node, IMPORTS))


def _imported_packages(statement: ast.Import | ast.ImportFrom) -> list[str]:
    if isinstance(statement, ast.ImportFrom):
        return [package_of(statement.module or "")]
    return [package_of(alias.name) for alias in statement.names]
