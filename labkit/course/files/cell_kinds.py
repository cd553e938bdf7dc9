"""A notebook cell, and the meaning of its id.

A released cell's id has the form ``<kind>-<lab>-<rest>``: ``ex-01-3`` holds exercise 1.3, and ``check-09-E``
checks part 9.E. Cells of the kind ``given`` hold given code.
"""

import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

OWN = "own"
"""The kind of a cell that the learner added."""
RELEASED_ID = re.compile(
    r"(?P<kind>setup|given|ex|check|hint|predict|run|cluster|chart|text)-(?P<lab>\d\d)-(?P<rest>\w+)"
)
OUTCOME_SUFFIX = "_outcome"
"""A cell that reveals an experiment's outcome has the id of the experiment's cell, plus this suffix."""
LAB_REFERENCE = re.compile(r"""^[ \t]*(?:@exercise|check)\(\s*["'](\d{1,2})\.\w+["']""", re.MULTILINE)
"""Matches ``@exercise("1.3"`` or ``check("1.3"``, and captures the lab's number."""


@dataclass(frozen=True, slots=True)
class Cell:
    """One cell of a notebook, without its outputs."""

    id: str
    source: str
    cell_type: str = "code"
    attachments: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    """The name and Base64 data of each pasted file. The data is "" unless it is declared as PNG or JPEG."""
    is_new: bool = field(default=False, repr=False, compare=False)
    """Whether the cell has run but is not in the saved file yet, so that its position is unknown."""


def kind_of(cell_id: str) -> str:
    """Return the kind of a released cell from its id, or "own" for a cell that the learner added.

    >>> kind_of("ex-01-3"), kind_of("run-01-ab12cd34"), kind_of("4b1f0a77")
    ('ex', 'run', 'own')
    """
    match = RELEASED_ID.fullmatch(cell_id)
    return match["kind"] if match else OWN


def exercise_of(cell_id: str) -> str | None:
    """Return the exercise or part that a cell id refers to, or None for other kinds of cell.

    >>> exercise_of("ex-01-3"), exercise_of("check-09-E"), exercise_of("run-01-ab12cd34")
    ('1.3', '9.E', None)
    """
    match = RELEASED_ID.fullmatch(cell_id)
    if match is None or match["kind"] not in ("ex", "check", "hint"):
        return None
    return f"{int(match['lab'])}.{match['rest']}"


def is_part(exercise: str) -> bool:
    """Whether the id names a part, such as "9.E", and not an exercise or a project's milestone."""
    return not exercise[-1].isdigit()


def lab_in(cells: Iterable[Cell]) -> str | None:
    """Infer a notebook's lab id from its cell ids and exercise ids. Return None if there are none.

    >>> lab_in([Cell("run-09-ab12cd34", "")]), lab_in([Cell("", 'check("1.3")')]), lab_in([Cell("", "x")])
    ('09', '01', None)
    """
    votes: Counter[str] = Counter()
    for cell in cells:
        if match := RELEASED_ID.fullmatch(cell.id):
            votes[match["lab"]] += 1
        else:
            votes.update(number.zfill(2) for number in LAB_REFERENCE.findall(cell.source))
    return max(votes, key=lambda lab_id: votes[lab_id], default=None)
