"""Collapse the cells that students run but need not read: predictions, outcomes and charts.

JupyterLab shows only the first line of a collapsed cell, so each collapsed cell starts with a caption that
tells the student to run it.

An experiment often ends with a call to ``reveal``, which compares the student's prediction with the outcome.
Only whole cells can collapse, so that call moves to a separate cell and the experiment stays visible:

    run = simulate(...)              stays in the visible cell
    reveal("winner", run.history)    moves to a collapsed cell, with the caption OUTCOME
"""

import ast
import io
import tokenize
from dataclasses import replace
from functools import lru_cache

from grading.content.source_cells import Part, SourceCell
from labkit.course.files.cell_answers import Definition

QUESTION = "# Run this cell (Shift+Enter) to make a prediction."
OUTCOME = "# Run this cell to compare your prediction with the outcome."
CHART = "# Run this cell to show the results."
REVEALS = ("reveal", "reveal_from")
SHORT_CHART_LINES = 3
"""A chart cell with at most this many lines stays expanded, as an example of how to call labkit."""


@lru_cache(maxsize=128)
def collapsed(part: Part) -> Part:
    """Return a copy of the notebook in which each cell to be collapsed has a caption.

    A trailing ``reveal`` call may be moved to a separate cell. If a cell is split in this way, the author's
    assertions about its output (claims) run after the second half.
    """
    pieces = {cell: _pieces(cell) for cell in part.cells}
    cells = [piece for cell in part.cells for piece in pieces[cell]]

    claims = []
    for claim in part.claims:
        last_piece = pieces[claim.about][-1] if claim.about else None
        claims.append(replace(claim, about=last_piece))
    return replace(part, cells=tuple(cells), claims=tuple(claims))


def _pieces(cell: SourceCell) -> list[SourceCell]:
    """Return the cell as it is, the cell with a caption, or its two halves.

    A "predict" cell asks for a prediction, a "run" cell runs an experiment, and a "chart" cell draws results.
    """
    if cell.kind == "predict":
        return [replace(cell, caption=QUESTION)]
    if cell.kind not in ("run", "chart"):
        return [cell]
    statements = _statements(cell.text)
    if not statements:
        return [cell]

    # A definition or a comment shows that the author wants this code to be read, so it must stay visible.
    is_for_reading = _has_definition_to_read(statements) or _has_comment(cell.text)
    if (cell.kind == "run" or is_for_reading) and _can_split(statements):
        return _split(cell, statements)
    if is_for_reading:
        return [cell]
    if any(map(_calls_reveal, statements)):
        return [replace(cell, caption=OUTCOME)]
    if _is_long_chart(cell):
        return [replace(cell, caption=CHART)]
    return [cell]


def _is_long_chart(cell: SourceCell) -> bool:
    return cell.kind == "chart" and len(cell.text.splitlines()) > SHORT_CHART_LINES


def _has_definition_to_read(statements: list[ast.stmt]) -> bool:
    """Whether the code defines a function or class that does not reveal a prediction's outcome."""
    nodes = (node for statement in statements for node in ast.walk(statement))
    return any(isinstance(node, Definition) and not _calls_reveal(node) for node in nodes)


def _statements(text: str) -> list[ast.stmt]:
    try:
        return ast.parse(text).body
    except SyntaxError:  # the cell uses IPython magics, so leave it expanded
        return []


def _has_comment(text: str) -> bool:
    tokens = tokenize.generate_tokens(io.StringIO(text).readline)
    return any(token.type == tokenize.COMMENT for token in tokens)


def _called_name(node: ast.AST) -> str:
    """Return the name of the function or method that an AST node calls, or "" if it is not a call."""
    call = node.value if isinstance(node, ast.Expr) else node
    if not isinstance(call, ast.Call):
        return ""
    return ast.unparse(call.func).split(".")[-1]


def _calls_reveal(statement: ast.stmt) -> bool:
    return any(_called_name(node) in REVEALS for node in ast.walk(statement))


def _can_split(statements: list[ast.stmt]) -> bool:
    """Return True if the cell's last statement is a ``reveal`` call that can move to a separate cell.

    The call must start its line and be preceded by at least one statement that is not an import.
    """
    *experiment, last = statements
    only_imports = all(isinstance(statement, ast.Import | ast.ImportFrom) for statement in experiment)
    return _called_name(last) in REVEALS and last.col_offset == 0 and not only_imports


def _split(cell: SourceCell, statements: list[ast.stmt]) -> list[SourceCell]:
    """Split a cell into the experiment and its final ``reveal`` call."""
    lines = cell.text.split("\n")
    before_reveal, reveal = statements[-2:]
    if isinstance(before_reveal, ast.Expr) and _called_name(before_reveal) not in ("print", "display"):
        # After the split, this expression ends the cell, so IPython would display its value.
        _add_semicolon(lines, before_reveal)

    reveal_row = reveal.lineno - 1
    experiment = replace(cell, text="\n".join(lines[:reveal_row]).rstrip())
    outcome = replace(cell, text="\n".join(lines[reveal_row:]), caption=OUTCOME, is_outcome=True)
    return [experiment, outcome]


def _add_semicolon(lines: list[str], statement: ast.stmt) -> None:
    """Edit `lines` so that the statement ends with a semicolon."""
    row = (statement.end_lineno or 0) - 1
    column = statement.end_col_offset
    line = lines[row].encode()  # the ast module's column offsets count UTF-8 bytes
    lines[row] = (line[:column] + b";" + line[column:].removeprefix(b";")).decode()
