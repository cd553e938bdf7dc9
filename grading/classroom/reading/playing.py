"""Find the code cells with which a student only plays. They cannot change a grade, so they are not work.

These are the cells outside the program, such as experiments, and the added cells of which the loader runs
nothing except imports from labkit that no answer needs::

    from labkit import replay      # playing
    replay("1.2")                  # playing
    PEERS.append("n4")             # work, if an answer reads PEERS
    import math                    # work, since it can repair an answer
"""

import ast
from collections.abc import Mapping, Sequence, Set

from grading.classroom.reading.optional import ignored_notebooks
from grading.content.course import CourseLab
from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import OWN, Cell, kind_of
from labkit.course.files.cells import is_in_program
from labkit.course.program.projects.embedding import embedded_code
from labkit.loading.analysis.selection import SKIP_SILENTLY, Choice, select
from labkit.loading.analysis.statements import names_read_by, parsed, uses
from labkit.loading.analysis.syntax import package_of


def without_play(lab: CourseLab, notebooks: Mapping[int, Sequence[Cell]], number: int) -> list[Cell]:
    """Return the cells of the notebook `number` that are work. `notebooks` has the cells of each notebook."""
    unloaded = _unloaded_sources(lab, notebooks, number)

    def is_play(cell: Cell) -> bool:
        if not is_in_program(cell):
            return cell.cell_type == "code"
        return kind_of(cell.id) == OWN and cell.source in unloaded and not _may_be_answer(lab, cell)

    return [cell for cell in notebooks[number] if not is_play(cell)]


def _may_be_answer(lab: CourseLab, cell: Cell) -> bool:
    """Whether a cell looks like an answer. That affects the grade even if the cell has a syntax error."""
    return lab.project.has_class_header(cell.source) if lab.project else bool(answered_in(cell.source))


def _unloaded_sources(lab: CourseLab, notebooks: Mapping[int, Sequence[Cell]], number: int) -> set[str]:
    """Return the sources of the cells that add nothing to the program when the grader loads it."""
    if lab.project:
        code = embedded_code(lab.project, notebooks[number])
        if code.file_text:  # a main file is loaded without the notebook's cells
            return {cell.source for cell in notebooks[number]}
        cells = code.cells
    else:
        loaded = notebooks.keys() - ignored_notebooks(lab, notebooks) | {number}
        cells = [cell for index in sorted(loaded) for cell in notebooks[index]]

    sources = tuple(cell.source for cell in cells if is_in_program(cell))
    selection = select(sources)
    needed = selection.needed
    if lab.project:  # its cells do not mark the answers, so any definition may be one
        needed |= names_read_by(top_level for source in sources for top_level in uses(source))
    choices_by_cell = zip(sources, selection.choices, strict=True)
    return set(sources) - {
        source for source, choices in choices_by_cell if _is_loaded(source, choices, needed)
    }


def _is_loaded(source: str, choices: Mapping[int, Choice], needed: Set[str]) -> bool:
    """Whether the loader runs a statement of a cell, or warns that it has left one out."""
    cell = parsed(source)
    for index, top_level in enumerate(cell.statements):
        if index in choices:
            if choices[index] != SKIP_SILENTLY:
                return True
        elif top_level in cell.always_loaded:
            is_harmless = _imports_from_labkit(top_level.statement) and not top_level.defined_names & needed
            if not is_harmless:
                return True
    return False


def _imports_from_labkit(statement: ast.stmt) -> bool:
    """Whether a statement imports only labkit or names from it. A star import may define any name."""
    if isinstance(statement, ast.Import):
        return all(package_of(alias.name) == "labkit" for alias in statement.names)
    if isinstance(statement, ast.ImportFrom):
        return package_of(statement.module or "") == "labkit" and statement.names[0].name != "*"
    return False
