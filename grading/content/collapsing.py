"""Collapse the cells that students run but need not read: predictions, outcomes and charts.

JupyterLab shows only the first line of a collapsed cell, so each collapsed cell starts with a caption that
tells the student to run it.

An experiment often ends with a call to ``reveal``, which compares the student's prediction with the outcome.
Only whole cells can collapse, so that call moves to a separate cell and the experiment stays visible.
"""

from __future__ import annotations

import ast
import io
import tokenize
from dataclasses import replace
from functools import lru_cache

from grading.content.source import Part, SourceCell
from labkit.notebook.course.cells import Definition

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
    claims = (replace(claim, about=claim.about and pieces[claim.about][-1]) for claim in part.claims)
    return Part(part.name, tuple(piece for cell in part.cells for piece in pieces[cell]), tuple(claims))


def _pieces(cell: SourceCell) -> list[SourceCell]:
    if cell.kind == "predict":
        return [replace(cell, caption=QUESTION)]
    statements = _statements(cell.text) if cell.kind in ("run", "chart") else []
    nodes = [node for statement in statements for node in ast.walk(statement)]
    if not nodes:
        return [cell]
    definitions = (node for node in nodes if isinstance(node, Definition))
    is_for_reading = any(not _reveals(one) for one in definitions) or _has_comment(cell.text)
    if (cell.kind == "run" or is_for_reading) and _can_split(statements):
        return _split(cell, statements)
    if is_for_reading:
        return [cell]
    if any(map(_reveals, statements)):
        return [replace(cell, caption=OUTCOME)]
    is_long_chart = cell.kind == "chart" and len(cell.text.splitlines()) > SHORT_CHART_LINES
    return [replace(cell, caption=CHART) if is_long_chart else cell]


def _statements(text: str) -> list[ast.stmt]:
    try:
        return ast.parse(text).body
    except SyntaxError:  # the cell uses IPython magics, so leave it expanded
        return []


def _has_comment(text: str) -> bool:
    return any(one.type == tokenize.COMMENT for one in tokenize.generate_tokens(io.StringIO(text).readline))


def _called(node: ast.AST) -> str:
    """Return the name of the function or method that an AST node calls, or "" if it is not a call."""
    call = node.value if isinstance(node, ast.Expr) else node
    return ast.unparse(call.func).rpartition(".")[2] if isinstance(call, ast.Call) else ""


def _reveals(statement: ast.stmt) -> bool:
    return any(_called(node) in REVEALS for node in ast.walk(statement))


def _can_split(statements: list[ast.stmt]) -> bool:
    """Return True if the cell's last statement is a ``reveal`` call that can move to a separate cell.

    The call must start its line and be preceded by at least one statement that is not an import.
    """
    *experiment, last = statements
    only_imports = all(isinstance(one, ast.Import | ast.ImportFrom) for one in experiment)
    return _called(last) in REVEALS and last.col_offset == 0 and not only_imports


def _split(cell: SourceCell, statements: list[ast.stmt]) -> list[SourceCell]:
    lines, before, start = cell.text.split("\n"), statements[-2], statements[-1].lineno - 1
    if isinstance(before, ast.Expr) and _called(before) not in ("print", "display"):
        # After the split, this expression ends the cell, so add a semicolon to stop IPython from
        # displaying its value. The ast module's column offsets count UTF-8 bytes.
        row, column = (before.end_lineno or 0) - 1, before.end_col_offset
        line = lines[row].encode()
        lines[row] = (line[:column] + b";" + line[column:].removeprefix(b";")).decode()
    experiment = replace(cell, text="\n".join(lines[:start]).rstrip())
    return [experiment, replace(cell, text="\n".join(lines[start:]), caption=OUTCOME, is_outcome=True)]
