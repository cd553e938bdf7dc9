"""The parser for a lab's source.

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

The cell with a project's starter code is handed out unchanged, and its solution is a separate file.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

from grading.content.source_cells import Claim, Part, SourceCell, milestone_ids
from labkit.course.program.reference_solutions import REFERENCE_PROGRAM
from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import NotUnicode, read_text

CELL_MARKER = "# %%"
LOOSE_MARKER = re.compile(r"\s*#+\s*%%+(?P<head>.*)")
"""Also matches other spellings, such as ``#%%``. They start a cell only if the head is valid."""
PLAIN_KINDS = ("setup", "given", "predict", "run", "chart")
"""The kinds of cell without a name: imports, provided code, a prediction question, an experiment, a chart."""
NAMED_KINDS = ("exercise", "check", "hints", "part")
"""The kinds whose head is ``kind=NAME``. A "part" marker starts a new notebook."""
CLAIM_HEADS = ("claim", "claim solved")
"""The heads of a ``Claim``. The second is for assertions that need the reference solutions."""
HEADS = (
    "[markdown]",
    *PLAIN_KINDS,
    "cluster recorded=NAME",
    *(f"{kind}=NAME" for kind in NAMED_KINDS),
    "part=NAME optional",
    *CLAIM_HEADS,
    "project=FILE.py",
    "[markdown] editable",
)
"""The valid cell markers, as the linter lists them."""


def read_source(paths: Iterable[Path]) -> list[Part]:
    """Parse source files into notebooks, without validation (see ``lint``)."""
    return [part for path in paths for part in _split_into_parts(_read_cells(path))]


def source_text(path: Path) -> str:
    """Read an author's file, without any byte-order mark. Raises CourseError if it is not UTF-8."""
    try:
        return read_text(path)
    except NotUnicode as error:
        raise CourseError(f"{path.parent}: {error}") from None


def numbered_lines(path: Path) -> Iterator[tuple[SourceCell, int, str]]:
    """Yield (cell, line number, line) for each line below a cell marker."""
    cells = {cell.line: cell for cell in _read_cells(path)}
    cell = None
    for number, line in enumerate(source_text(path).splitlines(), 1):
        if number in cells:
            cell = cells[number]
        elif cell:
            yield cell, number, line


def _read_cells(path: Path) -> list[SourceCell]:
    """Parse one file. A project's cell gets the id of the first milestone, and the reference solution."""
    cells = [replace(cell, file=_label(path)) for cell in _split_into_cells(source_text(path))]

    milestones = milestone_ids(cells)
    first_milestone = milestones[0] if milestones else ""
    reference_file = path.parent / REFERENCE_PROGRAM
    reference = source_text(reference_file).strip() if reference_file.exists() else ""
    for index, cell in enumerate(cells):
        if cell.project:
            cells[index] = replace(cell, name=first_milestone, reference=reference)
    return cells


def _label(path: Path) -> str:
    """Return the file's name for messages: ``source.py``, or ``b_log/source.py`` if it is in a subfolder."""
    folder = path.parent.name
    is_lab_folder = folder[:1].isdigit()  # such as 09_raft
    return path.name if is_lab_folder else f"{folder}/{path.name}"


def _split_into_cells(text: str) -> Iterator[SourceCell]:
    """Split a file's text at its cell markers."""
    head = ""  # the text above the first marker has no head
    head_line = 1
    body = []
    lines = [*text.splitlines(), CELL_MARKER]  # the extra marker ends the last cell
    for number, line in enumerate(lines, 1):
        next_head = _head_of(line)
        if not next_head:
            body.append(line)
            continue

        cell_text = "\n".join(body)
        if head or cell_text.strip():
            yield _parse_cell(head, cell_text, head_line)
        head = next_head
        head_line = number
        body = []


def _head_of(line: str) -> str:
    """Return a cell marker's head in its standard spelling, or "" if the line is not a marker."""
    marker = LOOSE_MARKER.match(line)
    if not marker:
        return ""
    head = re.sub(" ?= ?", "=", " ".join(marker["head"].split()))
    head = re.sub(r"(?i)^\[(md|markdown)\]", "[markdown]", head)
    if line.startswith(CELL_MARKER):
        return head or "(none)"
    is_unknown = _parse_cell(head, "", 0).kind.startswith("?")
    return "" if is_unknown else head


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
    if kind == "part" and re.fullmatch(r"[\w.]+ optional", name):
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
        name, _, option = marker.name.partition(" ")
        parts.append(_part(name, body, is_optional=option == "optional"))
    return parts


def _part(name: str, cells_and_claims: list[SourceCell], *, is_optional: bool = False) -> Part:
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
    return Part(name, tuple(cells), tuple(claims), is_optional)
