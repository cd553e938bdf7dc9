"""Explain why the grader lacks a name that exists in the student's kernel. There are three known causes::

LIMIT = 3            # in a cell that is not graded, such as a check cell
%store -r LIMIT      # an IPython magic
exec("LIMIT = 3")    # a definition that static analysis cannot trace
"""

import re
from collections.abc import Sequence

from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.cells import is_in_program
from labkit.loading.analysis.cell_text import lines_of
from labkit.loading.analysis.statement_kinds import LOADED_BY_DEFAULT, first_line
from labkit.loading.analysis.statements import parsed
from labkit.loading.cell_loading import omission_warning

DEFINING_MAGIC = r"\s*(%run\b|%store\s+-r|%load\s|[\w, ]*\b{name}\b[\w, ]*=\s*[%!])"
"""A pattern for a line of IPython syntax that may define the variable `name`, such as ``name = !ls``."""
UNGRADED_CELL_WORDS = {"check": "check", "hint": "hint", "predict": "prediction", "text": "text"}
"""The word that a warning uses for each kind of ungraded cell."""


def why_undefined(name: str, cells: Sequence[Cell]) -> str | None:
    """Return a warning that quotes the line that probably defines `name`, or None if there is none."""
    code = [cell for cell in cells if cell.cell_type == "code"]
    return _ungraded_cell_warning(name, code) or _magic_warning(name, code) or _exec_warning(name, code)


def _ungraded_cell_warning(name: str, cells: Sequence[Cell]) -> str | None:
    """Return a warning if a cell that is not part of the program defines `name`."""
    for cell in cells:
        if is_in_program(cell):
            continue
        for use in parsed(cell.source).statements:
            if name in use.defined_names:
                kind = UNGRADED_CELL_WORDS.get(kind_of(cell.id), "demonstration")
                reason = f"a {kind} cell is not graded. Define {name} in a new cell above your answer"
                return omission_warning(f"a {kind} cell", cell.source, first_line(use.statement), reason)
    return None


def _magic_warning(name: str, cells: Sequence[Cell]) -> str | None:
    """Return a warning if an IPython magic may define `name`."""
    for cell_number, cell in enumerate(cells, 1):
        for number, line in enumerate(lines_of(cell.source), 1):
            if re.match(DEFINING_MAGIC.format(name=name), line):
                reason = f"IPython magics do not run in a node. Define {name} in plain Python"
                return omission_warning(f"cell {cell_number}", cell.source, number, reason)
    return None


def _exec_warning(name: str, cells: Sequence[Cell]) -> str | None:
    """Return a warning if a skipped statement may define `name` through ``exec`` or ``globals``."""
    for cell_number, cell in enumerate(cells, 1):
        if not is_in_program(cell):
            continue
        for use in parsed(cell.source).statements:
            runs_by_default = isinstance(use.statement, LOADED_BY_DEFAULT)
            if use.read_immediately & {"exec", "globals"} and not runs_by_default:
                reason = f"names that it creates cannot be traced. Define {name} with a plain assignment"
                return omission_warning(f"cell {cell_number}", cell.source, use.statement.lineno, reason)
    return None
