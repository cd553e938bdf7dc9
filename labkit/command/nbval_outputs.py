"""Decide which cells' outputs vary by design, so that ``pytest --nbval`` does not compare them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from labkit.loading.statements import IMPORTS, parsed
from labkit.notebook.course.cells import Cell, is_in_program, kind_of

VARYING_KINDS = ("setup", "hint", "predict", "cluster")
SAVED_STATE = frozenset(
    {"hint", "predict", "reveal", "practice", "progress", "solution", "hand_in", "use_answers", "earlier_lab"}
)
"""Functions whose output depends on the learner's saved guesses, attempts and answers."""
INTERACTIVE = frozenset({"check", "check_project", "debug", "replay", "panel"})
REAL_TIME = frozenset({"start_cluster", "Cluster"})


def varying_cells(cells: Sequence[Cell], *, has_other_answers: bool) -> Iterator[Cell]:
    """Yield the cells whose output may rightly differ from the saved one.

    `has_other_answers` says that reference solutions replace the learner's answers to earlier notebooks.
    Every simulation may then take another course.
    """
    varying = {*SAVED_STATE, *INTERACTIVE, *REAL_TIME}
    if has_other_answers:
        varying.add("simulate")
    for cell in cells:
        if cell.cell_type != "code":
            continue
        is_affected_demonstration = has_other_answers and not is_in_program(cell)
        if kind_of(cell.id) in VARYING_KINDS or is_affected_demonstration or varying & names_read(cell):
            yield cell
        for use in parsed(cell.source).every:
            is_from_processes = kind_of(cell.id) == "cluster" and not isinstance(use.statement, IMPORTS)
            if is_from_processes or varying & use.read:
                varying |= use.made


def names_read(cell: Cell) -> set[str]:
    """Return the global names that a cell reads, also inside its functions."""
    return {name for use in parsed(cell.source).every for name in use.read}
