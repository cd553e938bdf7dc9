"""Decide which of a student's optional notebooks have no bearing on the grade.

The author or the instructor can make a notebook *optional*, so that it earns no points. It still matters if
it contains the answer to a graded exercise, or if a graded notebook loads one of its answers.
"""

from collections.abc import Mapping, Sequence

from grading.content.course import CourseLab
from labkit.course.files.cell_answers import answered_in, written_in
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.cells import is_in_program
from labkit.course.program.earlier_cells import used_answers


def is_ungraded(lab: CourseLab, number: int, cells: Sequence[Cell]) -> bool:
    """Whether the lab's notebook `number` is optional, and the student moved no graded answer into it."""
    if number not in lab.optional:
        return False
    answered: set[str] = set()
    for cell in cells:
        if cell.cell_type == "code":
            found_by_parsing = written_in(cell)
            found_by_text_search = answered_in(cell.source)  # works despite a syntax error
            answered.update(found_by_parsing, found_by_text_search)
    graded_questions = lab.points.keys()
    return answered.isdisjoint(graded_questions)


def ignored_notebooks(lab: CourseLab, notebooks: Mapping[int, Sequence[Cell]]) -> set[int]:
    """Return the indices of the ungraded notebooks that no graded one builds on.

    A notebook builds on an earlier one by calling ``use_answers``. That loads an answer together with its
    helpers, which a graded answer may then call.
    """
    ignored: set[int] = set()
    if not lab.optional:
        return ignored

    # Go backwards, because whether a notebook is needed depends on the notebooks after it.
    loaded_exercises: set[str] = set()
    for number in sorted(notebooks, reverse=True):
        cells = notebooks[number]
        if is_ungraded(lab, number, cells) and loaded_exercises.isdisjoint(lab.parts[number].exercises):
            ignored.add(number)
            continue
        for cell in filter(is_in_program, cells):
            loaded_exercises.update(used_answers(cell.source))
    return ignored
