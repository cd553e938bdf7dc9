"""Read notebooks, and select the cells of the learner's program. labkit and the grader share this code.

A *released* cell is one that came with the notebook. Its id has the form ``<kind>-<lab>-<rest>``: ``ex-01-3``
holds exercise 1.3, and ``check-09-E`` checks *part* 9.E, the system that several answers form together. Cells
of the kind ``given`` hold code that the lab provides.

The program consists of the setup, given and exercise cells and every cell that the learner added, in order.
Checks, hints, predictions, runs and charts are excluded. A cell that contains ``@exercise`` is an answer
whatever its id, because some front ends replace ids with new ones or with URIs.

Notebooks are parsed as plain JSON, so nbformat is not needed. They are never executed, repaired or written.
"""

from __future__ import annotations

import ast
import json
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from labkit.loading.bundle import Section
from labkit.loading.statements import answers_within, marked_exercise, parsed
from labkit.notebook.course.merge_conflicts import first_marker

OWN = "own"
"""The kind of a cell that the learner added."""
PROGRAM_KINDS = ("setup", "given", "ex", OWN)
RELEASED_ID = re.compile(
    r"(?P<kind>setup|given|ex|check|hint|predict|run|cluster|chart|text)-(?P<lab>\d\d)-(?P<rest>\w+)"
)
OUTCOME_SUFFIX = "_outcome"
"""A cell that reveals an experiment's outcome has the id of the experiment's cell, plus this suffix."""
EXERCISE_DECORATOR = re.compile(
    r"""^[ \t]*(?:>>> |In \[\d+\]: )?@exercise\(\s*["'](\d{1,2}\.\d{1,2})["']""", re.MULTILINE
)
"""Matches ``@exercise("1.3"``, even after a pasted prompt, and captures the exercise id."""
LAB_REFERENCE = re.compile(r"""^[ \t]*(?:@exercise|check)\(\s*["'](\d{1,2})\.\w+["']""", re.MULTILINE)
"""Matches ``@exercise("1.3"`` or ``check("1.3"``, and captures the lab's number."""
NOTEBOOK_BYTES_MAX = 20_000_000
HOW_TO_SHRINK = (
    "Clear its outputs, remove large pasted pictures, and save it. If it stays too large, it holds old "
    "widget state: turn on Settings > Save Widget State Automatically, restart the kernel, and save again."
)
Definition = ast.FunctionDef | ast.ClassDef
"""The syntax nodes that ``@exercise`` can decorate."""


@dataclass(frozen=True, slots=True)
class Cell:
    """One cell of a notebook, without its outputs."""

    id: str
    source: str
    cell_type: str = "code"
    attachments: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    """The name and Base64 data of each pasted file. The data is "" unless it is declared as PNG or JPEG."""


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


def answered_in(source: str) -> list[str]:
    """Return the exercise ids in a cell's ``@exercise`` decorators, without parsing the cell.

    Unlike ``written_in``, this includes exercises that are still stubs.

    >>> answered_in('@exercise("1.3", into=Echo)\\ndef on_echo(self): ...'), answered_in("x = 1")
    (['1.3'], [])
    """
    return EXERCISE_DECORATOR.findall(source)


def written_in(cell: Cell) -> set[str]:
    """Return the ids of the exercises that a code cell answers with more than a stub."""
    if cell.cell_type != "code" or "exercise" not in cell.source:
        return set()

    written = set()
    for statement in parsed(cell.source).statements:
        for answer in answers_within(statement):
            if not is_stub(answer):
                written.add(marked_exercise(answer))
    return written


def is_stub(answer: Definition) -> bool:
    """Whether an answer is still the stub that was handed out, which raises NotImplementedError."""
    body = answer.body[1:] if ast.get_docstring(answer) else answer.body
    if isinstance(answer, ast.ClassDef):
        return all(isinstance(member, ast.FunctionDef) and is_stub(member) for member in body)
    if not body or not isinstance(body[0], ast.Raise):
        return False

    raised = body[0].exc
    if isinstance(raised, ast.Call):
        raised = raised.func
    return isinstance(raised, ast.Name) and raised.id == "NotImplementedError"


def is_in_program(cell: Cell) -> bool:
    """Whether a cell is part of the student's program."""
    return cell.cell_type == "code" and (kind_of(cell.id) in PROGRAM_KINDS or bool(answered_in(cell.source)))


def parameters(definition: Definition) -> list[str]:
    """Return a function's parameter names, or an empty list for a class."""
    if not isinstance(definition, ast.FunctionDef):
        return []
    return [parameter.arg for parameter in definition.args.args]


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


def program_cells(cells: Iterable[Cell], released: Mapping[str, str] | None = None) -> list[Section]:
    """Return the program's cells in order, each as a ``Section``: its source, and a name for tracebacks.

    >>> cells = [Cell("ex-01-3", "x = 1"), Cell("check-01-3", 'check("1.3")'), Cell("4b1f0a77", "y = 2")]
    >>> [section.name for section in program_cells(cells)]
    ['exercise 1.3', 'cell 3']

    To ignore a learner's edits of the setup and given cells, pass `released`, which maps cell ids to their
    source as handed out. Any cell that is missing from it then counts as added by the learner.
    """
    sections: list[Section] = []
    names: set[str] = set()
    code_cells = (cell for cell in cells if cell.cell_type == "code")
    for number, cell in enumerate(code_cells, 1):
        kind = kind_of(cell.id)
        source = cell.source
        if released is not None:
            if cell.id not in released:
                kind = OWN
            elif kind in ("setup", "given"):
                source = released[cell.id]
        belongs_to_program = kind in PROGRAM_KINDS or answered_in(cell.source)
        if not belongs_to_program:
            continue

        name = _section_name(kind, cell.id, number)
        if name in names:
            name = f"{name}, cell {number}"
        names.add(name)
        sections.append(Section(name, source))
    return sections


class NotANotebook(ValueError):
    """Raised if a file is not a usable notebook. The message is `problem` followed by `advice`."""

    def __init__(self, problem: str, advice: str = "Save it again with JupyterLab.") -> None:
        super().__init__(problem, advice)
        self.problem = problem

    def __str__(self) -> str:
        return " ".join(self.args)


class MergeConflict(NotANotebook):
    """Raised if a notebook has git's conflict markers."""


def read_notebook(path: Path) -> list[Cell]:
    """Read a notebook's cells. Raises ValueError, with a message for the user, if the file is unusable."""
    return cells_in(_read(path), path)


def cells_in(data: bytes, path: Path) -> list[Cell]:
    """Like ``read_notebook``, for the content `data` of the file `path`."""
    notebook = _parse(data, path)
    is_version_4 = isinstance(notebook, dict) and notebook.get("nbformat") == 4
    if not is_version_4 or not isinstance(notebook.get("cells"), list):
        raise NotANotebook(f"{path.name} is not a notebook in Jupyter format version 4.")
    raw_cells = notebook["cells"]
    if not raw_cells:
        raise NotANotebook(f"{path.name} has no cells.", "Hand in the notebook that you worked in.")

    with_ids = zip(raw_cells, _cell_ids(raw_cells), strict=True)
    return [_parse_cell(raw, cell_id, number, path) for number, (raw, cell_id) in enumerate(with_ids, 1)]


def _cell_ids(raw_cells: list[Any]) -> list[str]:
    ids = [_text_at(raw, "id") for raw in raw_cells]
    if any(RELEASED_ID.fullmatch(cell_id) for cell_id in ids):
        return ids
    # Some tools drop or regenerate cell ids on save. Recover the original ids from the cell metadata.
    return [_id_in_metadata(raw) or _text_at(raw, "id") for raw in raw_cells]


def _section_name(kind: str, cell_id: str, number: int) -> str:
    if cell_id.endswith(".py"):  # a project's file
        return cell_id
    if kind == "ex":
        return f"exercise {exercise_of(cell_id)}"
    return "setup" if kind == "setup" else f"cell {number}"


def _read(path: Path) -> bytes:
    try:
        size = path.stat().st_size
        if size > NOTEBOOK_BYTES_MAX:
            raise ValueError(
                f"{path.name} has {size:,} bytes; the limit is {NOTEBOOK_BYTES_MAX:,}. {HOW_TO_SHRINK}"
            )
        return path.read_bytes()
    except OSError as error:
        raise ValueError(f"{path.name} cannot be read: {error.strerror}.") from error


def _parse(data: bytes, path: Path) -> Any:
    try:
        return json.loads(data)
    except (json.JSONDecodeError, UnicodeDecodeError, RecursionError) as error:
        conflict_line = first_marker(data.decode(errors="replace"))
        if conflict_line:
            raise MergeConflict(
                f"{path.name} has an unresolved git merge conflict.",
                "Resolve it in a text editor, or keep one version with git checkout --ours or --theirs.",
            ) from error
        reason = "it is not JSON" if data else "it is empty"
        raise NotANotebook(f"{path.name} is not a notebook: {reason}.") from error


def _parse_cell(raw: Any, cell_id: str, number: int, path: Path) -> Cell:
    source = raw.get("source") if isinstance(raw, dict) else None
    if isinstance(source, list) and all(isinstance(line, str) for line in source):
        source = "".join(source)
    if not isinstance(source, str):
        raise NotANotebook(f"{path.name}, cell {number} has no source.")
    return Cell(cell_id, source, _text_at(raw, "cell_type"), tuple(_attachments(raw.get("attachments"))))


def _attachments(raw: Any) -> Iterator[tuple[str, str]]:
    if not isinstance(raw, dict):
        return
    for name, formats in raw.items():
        if isinstance(formats, dict):
            data = formats.get("image/png") or formats.get("image/jpeg") or formats.get("image/jpg") or ""
            lines = data if isinstance(data, list) else [data]
            yield name, "".join(map(str, lines))


def _id_in_metadata(raw: Any) -> str:
    """Return the cell id that nbgrader or Colab stored in the cell's metadata, or ""."""
    metadata = raw.get("metadata") if isinstance(raw, dict) else None
    nbgrader = metadata.get("nbgrader") if isinstance(metadata, dict) else None
    return _text_at(nbgrader, "grade_id") or _text_at(metadata, "id")


def _text_at(raw: Any, key: str) -> str:
    value = raw.get(key) if isinstance(raw, dict) else None
    return value if isinstance(value, str) else ""
