"""Leave out the statements of a submitted notebook that need files on the student's machine.

A report tells the student to run ``replay("1.1")``, which reads a saved counterexample. nbval runs the
notebook in a fresh copy of the course, where that call would fail. The rest of the cell still runs::

    debugger = debug("1.1")     left out
    LIMIT = 3                   runs
    debugger.goto(LIMIT)        left out, also in a later cell
"""

import ast
from collections.abc import Iterator, Sequence
from dataclasses import replace

from grading.content.course import CourseLab
from labkit.command.nbval_outputs import IGNORE_OUTPUT
from labkit.course.files.cell_digests import cell_digest
from labkit.course.files.cell_kinds import Cell
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.statement_kinds import DEFINITIONS
from labkit.loading.analysis.statements import parsed, rewritten, statements_in
from labkit.loading.analysis.syntax import find_nodes

NEED_SAVED_STATE = frozenset({"debug", "practice", "replay", "solution"})
"""labkit's functions that can fail without the student's counterexamples, attempts or installed solutions."""


def without_saved_state(lab: CourseLab, cells: Sequence[Cell]) -> Iterator[Cell]:
    """Yield the cells, with ``pass`` in place of the student's calls that need saved state."""
    functions = _function_names(statements_in(cell.source for cell in cells if cell.cell_type == "code"))
    missing_results: set[str] = set()
    for cell in cells:
        is_edited = cell_digest(cell.source) not in lab.ids_by_digest  # the lab's own calls need no state
        left_out = []
        for top_level in parsed(cell.source).statements if cell.cell_type == "code" else ():
            statement = top_level.statement
            needs_state = (is_edited and _calls(statement, functions)) or missing_results & top_level.read
            if not needs_state:
                missing_results -= top_level.defined_names
            elif not isinstance(statement, DEFINITIONS):
                left_out.append(statement)
                missing_results |= top_level.defined_names
            elif not isinstance(statement, ast.ClassDef):
                functions.add(statement.name)

        source = rewritten(cell.source, dict.fromkeys(left_out, "pass"))
        yield replace(cell, source=f"{source}\n{IGNORE_OUTPUT}") if left_out else cell


def _function_names(statements: Sequence[TopLevelStatement]) -> set[str]:
    """Return the notebook's names for those functions, such as "replay" and "labkit.replay"."""
    names = set(NEED_SAVED_STATE)  # ``check`` defines some of them without an import
    for top_level in statements:
        match top_level.statement:
            case ast.ImportFrom(module=str(module), names=aliases) if module.partition(".")[0] == "labkit":
                names |= {alias.asname or alias.name for alias in aliases if alias.name in NEED_SAVED_STATE}
            case ast.Import(names=aliases):
                packages = [alias.asname or alias.name for alias in aliases if alias.name == "labkit"]
                names |= {f"{package}.{name}" for package in packages for name in NEED_SAVED_STATE}
            case _:  # the student may have their own function ``debug``
                names -= top_level.defined_names - top_level.read_immediately
    return names


def _calls(statement: ast.stmt, functions: set[str]) -> bool:
    for call in find_nodes(ast.Call, statement):
        match call.func:
            case ast.Name(name) if name in functions:
                return True
            case ast.Attribute(ast.Name(package), name) if f"{package}.{name}" in functions:
                return True
    return False
