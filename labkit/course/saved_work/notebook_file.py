"""A student's saved notebook, as ``labkit hand-in`` and ``labkit check`` have read and identified it."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from labkit.course.files.cell_answers import written_in
from labkit.course.files.cell_kinds import OWN, Cell, kind_of
from labkit.course.files.cells import is_in_program
from labkit.course.program.projects.project_code import ProjectCode


@dataclass(frozen=True)
class NotebookFile:
    """A file that holds the student's version of one of a lab's notebooks."""

    name: str
    """The notebook's file name in the course. It differs from ``path.name`` if the student renamed it."""
    path: Path
    data: bytes
    """The content to hand in."""
    cells: Sequence[Cell]
    program: ProjectCode | None = None
    """The code of a project. Its files are embedded in `data`."""
    classes: str = ""
    """The source of the cells that define a project lab's required node classes."""

    @property
    def answers(self) -> dict[str, str]:
        """A mapping from each exercise id to the source of the last cell that answers the exercise.

        Unchanged starter code is not an answer. A project's `classes` count as one, with the id "project".
        """
        answers = {}
        for cell in self.cells:
            for exercise in sorted(written_in(cell)):
                answers[exercise] = cell.source.strip()
        if self.classes:
            answers["project"] = self.classes
        return answers

    @property
    def code(self) -> set[str]:
        """The text of each answer and of each cell that the student added."""
        texts = set(self.answers.values())
        for cell in self.cells:
            if is_in_program(cell) and kind_of(cell.id) == OWN:
                texts.add(cell.source.strip())
        return texts - {""}
