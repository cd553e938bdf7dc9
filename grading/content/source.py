"""The parser for a lab's source: the Python files from which the build generates the lab's notebooks.

Each line that starts with ``# %%`` is a *cell marker*. The rest of that line, its *head*, describes the cell:

    # %% exercise=1.3
    @exercise("1.3")
    def majority(n):
        # BEGIN SOLUTION
        return n // 2 + 1
        # END SOLUTION

``read_source`` turns this into a ``SourceCell`` of the kind "exercise" with the name "1.3". Its ``solved``
text has the solution. Its ``released`` text, which students get, raises NotImplementedError instead.

This is jupytext's percent format with custom heads, so the source can be linted and reviewed as Python. We do
not parse it with jupytext, which would read ``1.10`` as the number 1.1.

In a *project*, the student writes one whole program, graded in stages called *milestones*. The cell with its
starter code is handed out unchanged, and its solution is a separate file.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path

from labkit.notebook.course.cells import Definition
from labkit.notebook.program.answers import REFERENCE_PROGRAM

CELL_MARKER = "# %%"
BEGIN = "# BEGIN SOLUTION"
END = "# END SOLUTION"
STUB = "# STUB:"
"""Starts a line with the message for the NotImplementedError that replaces the next solution."""
DEFAULT_STUB_MESSAGE = "write it here"
PLAIN_KINDS = ("setup", "given", "predict", "run", "chart")
"""The kinds of cell without a name: imports, provided code, a prediction question, an experiment, a chart."""
NAMED_KINDS = ("exercise", "check", "hints", "part")
"""The kinds whose head is ``kind=NAME``. A "part" marker starts a new notebook."""
CLASS_EXERCISE = re.compile(r"^@exercise\(.*\nclass ", re.MULTILINE)
"""Matches ``@exercise("21.1")`` if the next line starts a class."""
CLAIM_HEADS = ("claim", "claim solved")
"""The heads of a ``Claim``. The second is for assertions that need the reference solutions."""
HEADS = (
    "[markdown]",
    *PLAIN_KINDS,
    "cluster recorded=NAME",
    *(f"{kind}=NAME" for kind in NAMED_KINDS),
    *CLAIM_HEADS,
    "project=FILE.py",
    "[markdown] editable",
)
"""The valid cell markers, as the linter lists them."""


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
    def released(self) -> str:
        """The text that a learner gets: solutions become stubs, and prose loses its leading ``#``."""
        if self.kind == "exercise" and not self.project:
            return _without_solution(self.text, self.name, self.is_class)
        if self.kind == "hints":
            return f'hint("{self.name}")'
        if self.caption:
            return f"{self.caption}\n{self.text}"
        return _uncommented(self.text) if self.kind == "markdown" else self.text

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

    def of_kind(self, kind: str) -> dict[str, SourceCell]:
        """Return the cells of one kind, by the name in their marker."""
        return {cell.name: cell for cell in self.cells if cell.kind == kind}

    @property
    def exercises(self) -> dict[str, SourceCell]:
        """The cell that answers each exercise. In a project, one cell answers all milestones."""
        for cell in self.cells:
            if cell.project:
                return dict.fromkeys(_milestones(self.cells), cell)
        return self.of_kind("exercise")


def read_source(paths: Iterable[Path]) -> list[Part]:
    """Parse source files into notebooks, without validation (see ``lint``)."""
    return [part for path in paths for part in _split_into_parts(_read_cells(path))]


def _read_cells(path: Path) -> list[SourceCell]:
    """Parse one file. A project's cell gets the id of the first milestone, and the reference solution."""
    cells = [replace(cell, file=_label(path)) for cell in _split_into_cells(path.read_text(encoding="utf-8"))]

    milestones = _milestones(cells)
    first_milestone = milestones[0] if milestones else ""
    reference_file = path.parent / REFERENCE_PROGRAM
    reference = reference_file.read_text(encoding="utf-8").strip() if reference_file.exists() else ""
    for index, cell in enumerate(cells):
        if cell.project:
            cells[index] = replace(cell, name=first_milestone, reference=reference)
    return cells


def _milestones(cells: Iterable[SourceCell]) -> list[str]:
    """Return the ids of the numbered check cells: "25.3" is a milestone, but "25.E" is not."""
    return [cell.name for cell in cells if cell.kind == "check" and cell.name[-1].isdigit()]


def _label(path: Path) -> str:
    """Return the file's name for messages: ``source.py``, or ``b_log/source.py`` if it is in a subfolder."""
    folder = path.parent.name
    is_lab_folder = folder[:1].isdigit()  # such as 09_raft
    return path.name if is_lab_folder else f"{folder}/{path.name}"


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


# -- reading ----------------------------------------------------------------------------------


def _split_into_cells(text: str) -> Iterator[SourceCell]:
    """Split a file's text at its cell markers."""
    head = ""  # the text above the first marker has no head
    head_line = 1
    body = []
    lines = [*text.splitlines(), CELL_MARKER]  # the extra marker ends the last cell
    for number, line in enumerate(lines, 1):
        if not line.startswith(CELL_MARKER):
            body.append(line)
            continue

        cell_text = "\n".join(body)
        if head or cell_text.strip():
            yield _parse_cell(head, cell_text, head_line)
        head = line.removeprefix(CELL_MARKER).strip() or "(none)"
        head_line = number
        body = []


def _parse_cell(head: str, text: str, line: int) -> SourceCell:
    """Return the cell with this marker. An unknown marker gives the kind "?MARKER", for the linter."""
    if head in CLAIM_HEADS:
        name = head.removeprefix("claim").strip()
        # Keep leading blank lines, so that failures have the right line number.
        return SourceCell(kind="claim", name=name, text=text.rstrip("\n"), line=line)

    text = text.strip("\n")
    if head in ("[markdown]", "[markdown] editable"):
        return SourceCell(kind="markdown", name="", text=text, line=line, editable=head != "[markdown]")

    kind, _, name = head.partition("=")
    if kind == "project" and re.fullmatch(r"[a-z]\w*\.py", name):
        return SourceCell(kind="exercise", name="", text=text, line=line, project=name)
    if head in PLAIN_KINDS or (kind in NAMED_KINDS and re.fullmatch(r"[\w.]+", name)):
        return SourceCell(kind=kind, name=name, text=text, line=line)
    if cluster := re.fullmatch(r"cluster recorded=(?P<name>\w+)", head):
        return SourceCell(kind="cluster", name=cluster["name"], text=text, line=line)
    return SourceCell(kind=f"?{head}", name="", text=text, line=line)


def _split_into_parts(cells: list[SourceCell]) -> list[Part]:
    """Split a file's cells into notebooks at the ``part=NAME`` markers."""
    starts = [index for index, cell in enumerate(cells) if cell.kind == "part"]
    if not starts:
        return [_part("", cells)]

    parts = []
    if leading_cells := cells[: starts[0]]:
        parts.append(_part("", leading_cells))
    for start, end in pairwise([*starts, len(cells)]):
        marker, *body = cells[start:end]
        parts.append(_part(marker.name, body))
    return parts


def _part(name: str, cells_and_claims: list[SourceCell]) -> Part:
    """Build one notebook. Take the claims out of its cells, and attach each to the code cell above it."""
    cells = []
    claims = []
    last_code_cell = None
    for cell in cells_and_claims:
        if cell.kind == "claim":
            claims.append(Claim(cell, about=last_code_cell))
            continue
        cells.append(cell)
        if cell.is_code:
            last_code_cell = cell
    return Part(name, tuple(cells), tuple(claims))


def _uncommented(text: str) -> str:
    return "\n".join(re.sub(r"^# ?", "", line) for line in text.splitlines())


def is_mark(line: str) -> bool:
    """Whether the line begins or ends a solution, or sets a stub's message."""
    return line.strip() in (BEGIN, END) or line.strip().startswith(STUB)


def _without_solution(text: str, exercise: str, is_class: bool) -> str:
    """Replace each solution block of an exercise with a stub, which raises NotImplementedError.

    If the answer is a whole class, a block outside that class holds its helpers, and becomes a comment.
    """
    lines: list[str] = []
    message = DEFAULT_STUB_MESSAGE
    in_solution = False
    for line in text.splitlines():
        stripped = line.strip()
        if stripped.startswith(STUB):
            message = stripped.removeprefix(STUB).strip()
        elif stripped == BEGIN:
            in_solution = True
            indent = line[: line.index("#")]
            if is_class and not indent:
                # This block raises no NotImplementedError, so keep the message for the next block.
                lines.append("# Define your message classes and helper functions here.")
            else:
                lines += _stub_lines(f"Exercise {exercise}: {message}", indent, is_class)
                message = DEFAULT_STUB_MESSAGE
        elif stripped == END:
            in_solution = False
        elif not in_solution:
            lines.append(line)
    return "\n".join(lines)


def _stub_lines(message: str, indent: str, is_class: bool) -> list[str]:
    """Return the body of a function or node class that only raises NotImplementedError."""
    escaped = message.replace("\\", "\\\\").replace('"', "'")
    statement = f'raise NotImplementedError("{escaped}")'
    if is_class:
        return [f"{indent}def on_start(self):", f"{indent}    {statement}"]
    return [indent + statement]
