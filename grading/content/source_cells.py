"""The parsed source of a lab: each notebook is a ``Part``, which consists of ``SourceCell`` records.

A cell's marker in the source determines its kind and its name::

    marker                      kind        name
    # %% [markdown]             markdown
    # %% setup                  setup                   likewise given, predict, run and chart
    # %% exercise=1.3           exercise    1.3         likewise check and hints
    # %% project=raft.py        exercise    24.1        the first milestone
    # %% cluster recorded=vote  cluster     vote        the name of the recorded run
    # %% claim solved           claim       solved      becomes a ``Claim``
    # %% typo                   ?typo                   reported by the linter
"""

import ast
import re
from collections.abc import Iterable
from dataclasses import dataclass

from grading.content.solution_stubs import is_mark, without_solution
from labkit.command.nbval_outputs import IGNORE_OUTPUT
from labkit.course.files.cell_answers import Definition

CLASS_EXERCISE = re.compile(r"^@exercise\(.*\nclass ", re.MULTILINE)
"""Matches ``@exercise("21.1")`` if the next line starts a class."""


@dataclass(frozen=True, slots=True)
class SourceCell:
    """One source cell: its kind, the exercise or name in its marker, its text, and its location."""

    kind: str
    name: str
    text: str
    line: int
    file: str = ""
    project: str = ""
    """The name of the student's program file, if this cell holds a project's starter code.

    Such a cell has the kind "exercise", and its `name` is the id of the first milestone.
    """
    reference: str = ""
    """The reference solution of a project."""
    editable: bool = False
    """Whether this is a Markdown cell that the student can edit."""
    caption: str = ""
    """An optional comment to prepend to the cell. JupyterLab then collapses the source to that line."""
    is_outcome: bool = False
    """Whether the build split this cell from the preceding cell to hide a prediction's answer."""

    @property
    def place(self) -> tuple[str, int]:
        """The file and line of the cell's marker."""
        return self.file, self.line

    @property
    def is_code(self) -> bool:
        """Whether this cell becomes a code cell in the notebook."""
        return self.kind not in ("markdown", "part")

    @property
    def is_navigation(self) -> bool:
        """Whether this cell holds the generated navigation links. No other Markdown cell has a name."""
        return self.kind == "markdown" and bool(self.name)

    @property
    def is_class(self) -> bool:
        """Whether this cell is an exercise whose answer is a whole node class and its message classes."""
        return self.kind == "exercise" and bool(self.project or CLASS_EXERCISE.search(self.text))

    @property
    def has_varying_output(self) -> bool:
        """Whether the cell begins with nbval's marker, which the notebook has as a tag instead."""
        return self.kind in ("run", "chart") and self.text.startswith(f"{IGNORE_OUTPUT}\n")

    @property
    def released(self) -> str:
        """The text that a learner gets: solutions become stubs, and prose loses its leading ``#``."""
        if self.kind == "exercise" and not self.project:
            return without_solution(self.text, self.name, self.is_class)
        if self.kind == "hints":
            return f'hint("{self.name}")'
        if self.kind == "markdown":
            return _uncommented(self.text)
        code = self.text.removeprefix(f"{IGNORE_OUTPUT}\n") if self.has_varying_output else self.text
        return f"{self.caption}\n{code}" if self.caption else code

    @property
    def solved(self) -> str:
        """The text with the solution included and the solution markers removed."""
        if self.project:
            return self.reference
        if self.kind != "exercise":
            return self.released
        return "\n".join(line for line in self.text.splitlines() if not is_mark(line))

    @property
    def hints(self) -> list[str]:
        """The hints in a hints cell, each joined into a single line."""
        text = _uncommented(self.text)
        items = re.split(r"^- ", text, flags=re.MULTILINE)[1:]
        return [" ".join(item.split()) for item in items]


@dataclass(frozen=True, slots=True)
class Claim:
    """An author's assertions about a cell's output.

    `cell` contains the assertions. `about` is the cell that they test: the nearest code cell above `cell`.

    Claims exist only in the source; they are left out of the notebook.
    """

    cell: SourceCell
    about: SourceCell | None

    @property
    def needs_solutions(self) -> bool:
        """Whether the claim holds only when the exercises are solved."""
        return self.cell.name == "solved"


@dataclass(frozen=True, slots=True)
class Part:
    """One notebook of a lab. `name` is empty if the lab has only one notebook."""

    name: str
    cells: tuple[SourceCell, ...]
    claims: tuple[Claim, ...] = ()
    is_optional: bool = False
    """Whether its author declared that it has nothing to grade."""

    def of_kind(self, kind: str) -> dict[str, SourceCell]:
        """Return the cells of one kind, by the name in their marker."""
        return {cell.name: cell for cell in self.cells if cell.kind == kind}

    @property
    def exercises(self) -> dict[str, SourceCell]:
        """The cell that answers each exercise. In a project, one cell answers all milestones."""
        for cell in self.cells:
            if cell.project:
                return dict.fromkeys(milestone_ids(self.cells), cell)
        return self.of_kind("exercise")


def milestone_ids(cells: Iterable[SourceCell]) -> list[str]:
    """Return the ids of the numbered check cells: "25.3" is a milestone, but "25.E" is not."""
    return [cell.name for cell in cells if cell.kind == "check" and cell.name[-1].isdigit()]


def exercise_functions(cell: SourceCell) -> dict[str, Definition]:
    """Return the functions or node class that an exercise cell decorates with ``@exercise``, by name.

    For a project, these are the classes of its starter code.
    """
    if cell.project:
        return {node.name: node for node in ast.parse(cell.text).body if isinstance(node, ast.ClassDef)}
    definitions = (node for node in ast.parse(cell.solved).body if isinstance(node, Definition))
    return {node.name: node for node in definitions if _has_exercise_decorator(node)}


def _has_exercise_decorator(definition: Definition) -> bool:
    return any("exercise(" in ast.unparse(decorator) for decorator in definition.decorator_list)


def _uncommented(text: str) -> str:
    return "\n".join(re.sub(r"^# ?", "", line) for line in text.splitlines())
