"""Estimate how long a notebook takes a student, and write the estimate into the notebook's first cell.

The rates are judgements, and have not been measured with students. ``docs/syllabus.md`` states them.
"""

import ast
import re
from dataclasses import replace
from functools import lru_cache

from grading.content.source_cells import Part, SourceCell

PLACEHOLDER = "{estimate}"
WORDS_PER_MINUTE = 100
MINUTES_PER_CELL = 1
MINUTES_PER_STATEMENT = {"guided": 2, "open design": 3, "project": 5}
"""The rate by what the student writes: single functions, a whole node class, or a whole program."""


def with_estimate(part: Part) -> Part:
    """Return the notebook with its estimated duration in place of PLACEHOLDER in the first cell."""
    first, *rest = part.cells
    if PLACEHOLDER not in first.text:
        return part
    text = first.text.replace(PLACEHOLDER, duration_text(minutes(part)))
    return replace(part, cells=(replace(first, text=text), *rest))


def minutes(part: Part) -> float:
    """Return the time to read the prose and the stubs, run the given cells, and write the solutions."""
    texts = (cell.released for cell in part.cells if cell.kind in ("markdown", "exercise"))
    words = sum(len(re.findall(r"\w\S*", text)) for text in texts)
    provided_cells = [cell for cell in part.cells if cell.is_code and cell.kind not in ("exercise", "hints")]
    # To hide a prediction's answer, the build splits off an outcome cell. The two halves count as one.
    cells_to_run = sum(not cell.is_outcome for cell in provided_cells)
    writing_minutes = sum(_minutes_to_write(cell) for cell in part.cells if cell.kind == "exercise")
    return words / WORDS_PER_MINUTE + cells_to_run * MINUTES_PER_CELL + writing_minutes


def duration_text(minutes: float) -> str:
    """Format a duration: to the nearest 5 minutes below two hours, and then to the nearest half hour.

    >>> [duration_text(minutes) for minutes in (1, 93, 118, 140)]
    ['5 min', '95 min', '2 hours', '2.5 hours']
    """
    rounded = max(5, 5 * round(minutes / 5))
    if rounded < 120:
        return f"{rounded} min"
    hours = round(minutes / 30) / 2
    return f"{hours:g} hours"


def _minutes_to_write(cell: SourceCell) -> int:
    """Return the time to write the statements that an exercise's solution adds to its stub."""
    if cell.project:
        kind = "project"
    elif cell.is_class:
        kind = "open design"
    else:
        kind = "guided"
    added_statements = _statement_count(cell.solved) - _statement_count(cell.released)
    return MINUTES_PER_STATEMENT[kind] * added_statements


@lru_cache(maxsize=1024)
def _statement_count(code: str) -> int:
    """Count statements, which unlike lines do not depend on formatting.

    Imports, docstrings and the `raise` of a stub do not count.
    """
    return sum(_is_counted(node) for node in ast.walk(ast.parse(code)))


def _is_counted(node: ast.AST) -> bool:
    match node:
        case ast.Import() | ast.ImportFrom() | ast.Expr(value=ast.Constant()):
            return False
        case ast.Raise():
            return "NotImplementedError" not in ast.unparse(node)
    return isinstance(node, ast.stmt)
