"""Save a learner's passing answers, and find them again for the notebooks and labs that build on them.

When exercise 9.1 passes, ``keep_answers`` saves its cell in the lab's progress file. In the next notebook,
``find(lab, "9.1")`` returns that cell or, if there is none, the instructor's or the reference solution.
"""

import re
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

from labkit.course.files.cell_answers import answered_in, written_in
from labkit.course.files.cell_kinds import Cell, is_part
from labkit.course.files.cells import program_cells
from labkit.course.files.lab import load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.places import places_of
from labkit.course.program.progress_file import kept as kept
from labkit.course.program.progress_file import remember_all
from labkit.course.program.reference_solutions import course_answer
from labkit.loading.bundle import Bundle

SETUP = "from labkit import exercise\nfrom given import *"

OWN = "your answer"
RELEASED = "instructor's solution"
COURSE = "reference solution"
NOBODY = "not solved yet"
"""Labels for the possible origins of an answer. ``find`` returns one, and it is shown to the learner."""


class FoundAnswer(NamedTuple):
    """The label of an answer's origin, and its cells: the learner's helpers, and then the answer itself."""

    origin: str
    cells: list[Cell]


def keep_answers(lab: Lab, bundle: Bundle, exercise: str) -> None:
    """Save the answer to `exercise`, which has passed its checks, for use in later notebooks.

    If `exercise` is a part, all answers above its check are saved.

    The cells that the learner added are saved with each answer, because an answer may call helpers in those
    cells.
    """
    helper_cells = []
    answer_cells: dict[str, str] = {}
    for section in bundle.sections:
        if answered_in(section.source):
            answer_cells |= dict.fromkeys(sorted(written_in(Cell("", section.source))), section.source)
        elif not section.name.startswith("setup"):
            helper_cells.append(section.source)

    covered = set(takewhile(exercise.__ne__, places_of(lab))) if is_part(exercise) else {exercise}
    passed = {
        answered_id: {"source": source, "own": helper_cells}
        for answered_id, source in answer_cells.items()
        if answered_id in covered
    }

    remember_all(lab, "answers", passed)


def find(lab: Lab, exercise: str) -> FoundAnswer:
    """Return the best available answer: the learner's, the instructor's, or the reference solution."""
    number = exercise.split(".")[1]
    cell_id = f"ex-{lab.id}-{number}"
    if saved := kept(lab)["answers"].get(exercise):  # from the progress file
        sources = saved.get("own", ())
        helpers = [Cell(f"before {exercise}, {n}", source) for n, source in enumerate(sources, 1)]
        return FoundAnswer(OWN, [*helpers, Cell(cell_id, saved["source"])])

    released = lab.released_answers()
    if exercise in released:
        return FoundAnswer(RELEASED, [Cell(cell_id, released[exercise])])
    if reference := course_answer(lab, exercise):
        return FoundAnswer(COURSE, [Cell(cell_id, reference)])
    return FoundAnswer(NOBODY, [])


def is_supplied(lab: Lab, exercise: str) -> bool:
    """Whether ``find`` returns the instructor's or the reference solution, which a part may have stored."""
    cells = find(lab, exercise).cells
    solutions = lab.released_answers().get(exercise), course_answer(lab, exercise)
    return bool(cells) and cells[-1].source in solutions


def program(lab: Lab) -> Bundle:
    """Bundle a lab's provided code with the answers that ``find`` selects, for later labs to build on."""
    cells = []
    for question in lab.questions():
        if not is_part(question):  # a part such as "9.E" has no answer of its own
            cells += find(lab, question).cells
    sections = program_cells([Cell(f"setup-{lab.id}-0", SETUP), *cells])
    return Bundle(lab.given_source, tuple(sections), bases(lab.given_source, lab.root))


def bases(given: str, root: Path) -> tuple[tuple[str, Bundle], ...]:
    """Return (lab id, program) for each ``earlier_lab("09")`` call in `given`, a lab's provided source."""
    return tuple((lab_id, program(load_lab(lab_id, root))) for lab_id in earlier_labs(given))


def earlier_labs(given: str) -> list[str]:
    """Return the lab ids in the ``earlier_lab`` calls in the given code.

    >>> earlier_labs('raft = earlier_lab("09")'), earlier_labs('raft = earlier_lab("09", quiet=True)')
    (['09'], ['09'])
    """
    return list(dict.fromkeys(re.findall(r'^\w+ = earlier_lab\("(\d\d)"[,)]', given, flags=re.MULTILINE)))
