"""Decide which cells' outputs vary by design, so that ``pytest --nbval`` does not compare them.

For example, a cell with ``cluster = start_cluster(...)`` starts real processes, so its output differs from
run to run. The name ``cluster`` then counts as varying too, and so does each later cell that reads it.
"""

import ast
from collections.abc import Container, Iterator, Sequence

from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.cells import is_in_program
from labkit.loading.analysis.statement_kinds import IMPORTS
from labkit.loading.analysis.statements import parsed

VARYING_KINDS = ("setup", "hint", "predict")
"""A cell's kind is the start of its id, as in ``hint-09-1``."""
STATEFUL_FUNCTIONS = frozenset(
    {"hint", "predict", "reveal", "practice", "progress", "solution", "hand_in", "use_answers", "earlier_lab"}
)
"""Functions whose output depends on the learner's saved guesses, attempts and answers."""
INTERACTIVE_FUNCTIONS = frozenset({"check", "check_project", "debug", "replay", "panel"})
REAL_TIME_FUNCTIONS = frozenset({"start_cluster", "Cluster"})
IGNORE_OUTPUT = "# NBVAL_IGNORE_OUTPUT"
"""nbval's own marker. A lab puts it in a cell whose results depend on the machine in some other way."""
IGNORE_OUTPUT_TAG = "nbval-ignore-output"
"""The cell tag with the same meaning."""


def varying_cells(
    cells: Sequence[Cell], *, has_other_answers: bool, tagged: Container[Cell] = ()
) -> Iterator[Cell]:
    """Yield the cells whose output may rightly differ from the saved one.

    `has_other_answers` says that reference solutions may replace the learner's answers to earlier notebooks.
    Every simulation may then have another result. `tagged` has the cells with ``IGNORE_OUTPUT_TAG``.
    """
    varying_names = {*STATEFUL_FUNCTIONS, *INTERACTIVE_FUNCTIONS, *REAL_TIME_FUNCTIONS}
    if has_other_answers:
        varying_names.add("simulate")
    prediction_keys = set(_prediction_keys(cells))

    for cell in cells:
        if cell.cell_type != "code":
            continue
        is_real_time = cell in tagged or _is_real_time(cell)
        shows_guess = _mentions(cell, prediction_keys)
        # Any cell that does not define the learner's program may run it.
        uses_other_answers = has_other_answers and not is_in_program(cell)
        uses_varying = kind_of(cell.id) in VARYING_KINDS or not varying_names.isdisjoint(names_read(cell))
        if is_real_time or shows_guess or uses_other_answers or uses_varying:
            yield cell
        _add_derived_names(varying_names, cell, is_real_time=is_real_time)


def _add_derived_names(varying_names: set[str], cell: Cell, *, is_real_time: bool) -> None:
    """Add the names that `cell` defines from varying ones. All results of a real-time cell vary."""
    for top_level in parsed(cell.source).statements:
        if isinstance(top_level.statement, IMPORTS):
            continue
        if is_real_time or varying_names & top_level.read:
            varying_names.update(top_level.defined_names)


def _is_real_time(cell: Cell) -> bool:
    """Whether a cell's results depend on the machine or the real clock, unlike those of a simulation."""
    is_declared = kind_of(cell.id) == "cluster" or IGNORE_OUTPUT in cell.source
    return is_declared or any(isinstance(node, ast.Await) for node in _syntax_nodes(cell))


def _mentions(cell: Cell, constants: set[object]) -> bool:
    return any(isinstance(node, ast.Constant) and node.value in constants for node in _syntax_nodes(cell))


def _prediction_keys(cells: Sequence[Cell]) -> Iterator[object]:
    """Yield the key of each ``predict(..., key=...)``, which asks the learner to guess a result.

    A lab's own functions take such a key to show the guess.
    """
    for cell in cells:
        if cell.cell_type != "code" or "predict" not in names_read(cell):
            continue
        for node in _syntax_nodes(cell):
            if isinstance(node, ast.keyword) and node.arg == "key" and isinstance(node.value, ast.Constant):
                yield node.value.value


def _syntax_nodes(cell: Cell) -> Iterator[ast.AST]:
    for top_level in parsed(cell.source).statements:
        yield from ast.walk(top_level.statement)


def names_read(cell: Cell) -> set[str]:
    """Return the global names that a cell reads, also inside its functions."""
    return {name for top_level in parsed(cell.source).statements for name in top_level.read}
