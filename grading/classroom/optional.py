"""Decide which of a student's optional notebooks have no bearing on the grade."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from grading.content.course import CourseLab
from labkit.notebook.course.cells import Cell, answered_in, is_in_program, written_in
from labkit.notebook.program.earlier import used_answers


def is_ungraded(lab: CourseLab, number: int, cells: Sequence[Cell]) -> bool:
    """Whether the lab's notebook `number` is optional, and the student moved no graded answer into it."""
    if number not in lab.optional:
        return False
    answered: set[str] = set()
    for cell in cells:
        if cell.cell_type == "code":
            answered.update(written_in(cell), answered_in(cell.source))
    return answered.isdisjoint(lab.points)


def ignored_notebooks(lab: CourseLab, notebooks: Mapping[int, Sequence[Cell]]) -> set[int]:
    """Return the indices of the ungraded notebooks that no graded one builds on.

    ``use_answers`` loads an answer together with its helpers, which a graded answer may then call.
    """
    ignored: set[int] = set()
    if not lab.optional:
        return ignored

    used: set[str] = set()
    for number in sorted(notebooks, reverse=True):
        cells = notebooks[number]
        if is_ungraded(lab, number, cells) and used.isdisjoint(lab.parts[number].exercises):
            ignored.add(number)
            continue
        for cell in filter(is_in_program, cells):
            used.update(used_answers(cell.source))
    return ignored
