"""Decide which cells' outputs vary by design, so that ``pytest --nbval`` does not compare them."""

from __future__ import annotations

import ast
from collections.abc import Iterator, Sequence

from labkit.loading.statements import IMPORTS, parsed
from labkit.notebook.course.cells import Cell, is_in_program, kind_of

VARYING_KINDS = ("setup", "hint", "predict")
SAVED_STATE = frozenset(
    {"hint", "predict", "reveal", "practice", "progress", "solution", "hand_in", "use_answers", "earlier_lab"}
)
"""Functions whose output depends on the learner's saved guesses, attempts and answers."""
INTERACTIVE = frozenset({"check", "check_project", "debug", "replay", "panel"})
REAL_TIME = frozenset({"start_cluster", "Cluster"})
IGNORE_OUTPUT = "# NBVAL_IGNORE_OUTPUT"
"""nbval's own marker. A lab puts it in a cell whose results depend on the machine in some other way."""


def varying_cells(cells: Sequence[Cell], *, has_other_answers: bool) -> Iterator[Cell]:
    """Yield the cells whose output may rightly differ from the saved one.

    `has_other_answers` says that reference solutions may replace the learner's answers to earlier notebooks.
    Every simulation may then have another result.
    """
    varying = {*SAVED_STATE, *INTERACTIVE, *REAL_TIME}
    if has_other_answers:
        varying.add("simulate")
    keys = set(_prediction_keys(cells))
    for cell in cells:
        if cell.cell_type != "code":
            continue
        is_real_time = _is_real_time(cell)
        shows_guess = _mentions(cell, keys)
        uses_other_answers = has_other_answers and not is_in_program(cell)
        uses_varying = kind_of(cell.id) in VARYING_KINDS or not varying.isdisjoint(names_read(cell))
        if is_real_time or shows_guess or uses_other_answers or uses_varying:
            yield cell
        for use in parsed(cell.source).every:
            if not isinstance(use.statement, IMPORTS) and (is_real_time or varying & use.read):
                varying |= use.made


def _is_real_time(cell: Cell) -> bool:
    is_declared = kind_of(cell.id) == "cluster" or IGNORE_OUTPUT in cell.source
    return is_declared or any(isinstance(node, ast.Await) for node in _nodes(cell))


def _mentions(cell: Cell, constants: set[object]) -> bool:
    return any(isinstance(node, ast.Constant) and node.value in constants for node in _nodes(cell))


def _prediction_keys(cells: Sequence[Cell]) -> Iterator[object]:
    """Yield the key of each prediction. A lab's own functions take such a key to show the learner's guess."""
    for cell in cells:
        if cell.cell_type == "code" and "predict" in names_read(cell):
            for node in _nodes(cell):
                if (
                    isinstance(node, ast.keyword)
                    and node.arg == "key"
                    and isinstance(node.value, ast.Constant)
                ):
                    yield node.value.value


def _nodes(cell: Cell) -> Iterator[ast.AST]:
    for use in parsed(cell.source).every:
        yield from ast.walk(use.statement)


def names_read(cell: Cell) -> set[str]:
    """Return the global names that a cell reads, also inside its functions."""
    return {name for use in parsed(cell.source).every for name in use.read}
