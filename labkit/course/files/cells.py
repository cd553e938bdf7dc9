"""Select the cells of the learner's program. labkit and the grader share this code.

A cell's id gives its *kind*, such as "ex" for ``ex-01-3``. A cell that the learner added has the kind OWN.

The program consists of the setup, given and exercise cells and every cell that the learner added, in order.
Checks, hints, predictions, runs and charts are excluded. A cell that contains ``@exercise`` is an answer
whatever its id, because some front ends replace ids with new ones or with URIs.
"""

from collections.abc import Iterable, Mapping

from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import OWN, Cell, exercise_of, kind_of
from labkit.loading.sections import Section

PROGRAM_KINDS = ("setup", "given", "ex", OWN)


def is_in_program(cell: Cell) -> bool:
    """Whether a cell is part of the student's program."""
    return cell.cell_type == "code" and (kind_of(cell.id) in PROGRAM_KINDS or bool(answered_in(cell.source)))


def program_cells(cells: Iterable[Cell], released: Mapping[str, str] | None = None) -> list[Section]:
    """Return the program's cells in order, each as a ``Section``: its source, and a name for tracebacks.

    >>> cells = [Cell("ex-01-3", "x = 1"), Cell("check-01-3", 'check("1.3")'), Cell("4b1f0a77", "y = 2")]
    >>> [section.name for section in program_cells(cells)]
    ['exercise 1.3', 'cell 3']

    To ignore a learner's edits of the setup and given cells, pass `released`, which maps cell ids to their
    source as handed out. Any cell that is missing from it then counts as added by the learner.
    """
    sections: list[Section] = []
    names: set[str] = set()
    code_cells = (cell for cell in cells if cell.cell_type == "code")
    for number, cell in enumerate(code_cells, 1):
        kind, source = _kind_and_source(cell, released)
        belongs_to_program = kind in PROGRAM_KINDS or answered_in(cell.source)
        if not belongs_to_program:
            continue

        name = _section_name(kind, cell.id, number)
        if name in names:
            name = f"{name}, cell {number}"
        names.add(name)
        sections.append(Section(name, source))
    return sections


def _kind_and_source(cell: Cell, released: Mapping[str, str] | None) -> tuple[str, str]:
    """Return the kind that a cell counts as, and the source to load for it."""
    kind = kind_of(cell.id)
    if released is None:
        return kind, cell.source
    if cell.id not in released:
        return OWN, cell.source
    is_provided = kind in ("setup", "given")
    return kind, released[cell.id] if is_provided else cell.source


def _section_name(kind: str, cell_id: str, number: int) -> str:
    if cell_id.endswith(".py"):  # a project's file
        return cell_id
    if kind == "ex":
        return f"exercise {exercise_of(cell_id)}"
    return "setup" if kind == "setup" else f"cell {number}"
