"""The linter for lab sources. Each finding has a file, a line and a one-sentence message."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from pathlib import Path

from grading.content.source import BEGIN, END, HEADS, Claim, Part, SourceCell, is_mark, read_source
from labkit.notebook.course.cells import Definition, answered_in, is_stub
from labkit.notebook.program.answers import REFERENCE_PROGRAM
from labkit.notebook.program.project import Project

MARKERS = re.compile(r"(BEGIN|END) (SOLUTION|HIDDEN TESTS|MARK SCHEME)|AUTOTEST")
EXERCISE_ID = re.compile(r"\d{1,2}\.\d{1,2}")
PART_ID = re.compile(r"\d{1,2}\.[A-Z]\w*")
LINES_MAX = 25
CODE_CELLS_IN_A_ROW = 3
HINTS = 3

Finding = tuple[tuple[str, int], str]
"""A lint error, as ((file, line number of the cell's ``# %%`` marker), message)."""


class SourceError(Exception):
    """The source cannot be built. The message lists one finding per line."""


def read_checked(paths: Iterable[Path]) -> list[Part]:
    """Parse and lint a lab's source files. Raises SourceError with all findings."""
    files = list(paths)
    parts = read_source(files)
    lab = next((part.name[:2] for part in files[0].parents if part.name[:1].isdigit()), "") if files else ""
    if found := sorted(_all_findings(tuple(parts), lab)):
        raise SourceError("\n".join(f"{file}:{line}: {what}" for (file, line), what in found))
    return parts


@lru_cache(maxsize=64)
def _all_findings(source: tuple[Part, ...], lab: str) -> frozenset[Finding]:
    """Lint a parsed source. The result is cached, because one command may open a lab many times."""
    parts = list(source)
    findings = {*_id_findings(parts, lab), *_key_findings(parts), *_findings(parts)}
    return frozenset({*findings, *_project_findings(parts)})


def _id_findings(parts: list[Part], lab: str) -> Iterator[Finding]:
    seen: set[tuple[str, str]] = set()
    named = (c for part in parts for c in part.cells if c.kind in ("exercise", "check", "hints"))
    for cell in named:
        head = f"{cell.kind}={cell.name}"
        if (cell.kind, cell.name) in seen:
            yield cell.place, f"duplicate cell {head}; give each cell a unique id"
        seen.add((cell.kind, cell.name))
        if lab.isdigit() and cell.name.split(".")[0] != str(int(lab)):
            yield (
                cell.place,
                f"{head} is in lab {lab}, so its id must begin with '{int(lab)}.'",
            )


def _key_findings(parts: list[Part]) -> Iterator[Finding]:
    seen: set[str] = set()
    for cell in (cell for part in parts for cell in part.cells if cell.kind == "predict"):
        for key in re.findall(r"""\bkey=["'](\w+)["']""", cell.text):
            if key in seen:
                yield cell.place, f"a second question has key={key!r}; keys must be unique within a lab"
            seen.add(key)


def _project_findings(parts: list[Part]) -> Iterator[Finding]:
    exercises = [cell for part in parts for cell in part.cells if cell.kind == "exercise"]
    for cell in (cell for cell in exercises if cell.project):
        if len(parts) > 1 or len(exercises) > 1:
            yield cell.place, "a project must be the only exercise of a lab with one notebook"
        yield from ((cell.place, what) for what in _lint_project(cell, list(parts[0].exercises)))


def _lint_project(cell: SourceCell, milestones: list[str]) -> Iterator[str]:
    try:
        classes = [one for one in ast.parse(cell.text).body if isinstance(one, ast.ClassDef)]
    except SyntaxError as error:
        yield f"the starter code is not plain Python ({error.msg}); avoid magics and top-level await"
        return
    if not (classes and milestones):
        yield "a project needs a node class in its starter code, and a check cell for each milestone"
        return
    if answered_in(cell.text) or any(map(is_mark, cell.text.splitlines())):
        yield "the starter code is handed out as it is; remove @exercise and solution markers"
    for one in classes:
        raised = re.search(r"def on_start.*?NotImplementedError\(.Exercise ([\d.]+):", ast.unparse(one), re.S)
        if not (ast.get_docstring(one) and is_stub(one) and raised and raised[1] in milestones):
            yield (
                f"class {one.name} needs a docstring and on_start, and each of its methods must only "
                f'raise NotImplementedError("Exercise {milestones[0]}: ...")'
            )
    project = Project("reference.py", [one.name for one in classes], milestones, cell.text)
    code = project.code([], cell.reference)
    if code.problem or code.unwritten:
        yield f"{REFERENCE_PROGRAM} must hold the reference solution: {code.problem or 'it is missing'}"


def _findings(parts: list[Part]) -> Iterator[Finding]:
    for part in parts:
        for cell in part.cells:
            yield from ((cell.place, what) for what in _lint_cell(cell))
            yield from ((cell.place, what) for what in _lint_related_cells(cell, part))
        for claim in part.claims:
            yield from ((claim.cell.place, what) for what in _lint_claim(claim))
        yield from _lint_title(part)
        yield from _lint_consecutive_code(part)


def _lint_cell(cell: SourceCell) -> Iterator[str]:
    if cell.kind.startswith("?"):
        yield f"unknown cell marker {cell.kind[1:]!r}; use one of: {', '.join(HEADS)}"
    elif cell.kind == "markdown":
        yield from _lint_prose(cell)
    elif cell.kind == "hints":
        if len(cell.hints) != HINTS:
            yield f"found {len(cell.hints)} hints; write {HINTS}: a nudge, the main idea, and almost the code"
    elif cell.is_code and not cell.project:
        yield from _lint_code(cell)


def _lint_prose(cell: SourceCell) -> Iterator[str]:
    if MARKERS.search(cell.text):
        yield "this markdown cell contains an nbgrader marker, such as BEGIN SOLUTION; reword it"
    if any(line and not line.startswith("#") for line in cell.text.splitlines()):
        yield "a line of this markdown cell does not begin with #; add one"


def _lint_code(cell: SourceCell) -> Iterator[str]:
    text = cell.released if cell.is_class else cell.text  # a class's solution has no line limit
    lines = text.splitlines()
    most = LINES_MAX * max(1, sum(line.strip() == BEGIN for line in lines))  # the limit is per function
    if (length := len(lines) - _docstring_lines(text)) > most:
        yield f"this code cell has {length} lines, but the limit is {most}; move some code into given.py"
    if cell.kind == "exercise":
        yield from _lint_exercise(cell)
    elif any(is_mark(line) for line in lines):
        yield f"this {cell.kind} cell contains a solution marker; solutions belong in exercise cells"


def _docstring_lines(source: str) -> int:
    try:
        nodes = ast.walk(ast.parse(source))
    except SyntaxError:  # a cell with IPython magics
        return 0
    definitions = (n for n in nodes if isinstance(n, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef))
    docstrings = [node.body[0] for node in definitions if ast.get_docstring(node)]
    return sum((one.end_lineno or one.lineno) - one.lineno + 1 for one in docstrings)


def _lint_claim(claim: Claim) -> Iterator[str]:
    if claim.about is None:
        yield "a claim has no code cell above it; move it below the cell whose output it tests"
    if answered_in(claim.cell.text):
        yield "a claim contains @exercise; solutions belong in exercise cells"
    try:
        compile(claim.cell.text, claim.cell.file, "exec", dont_inherit=True)
    except SyntaxError as error:
        yield f"a claim is not plain Python ({error.msg}); avoid magics and top-level await"
        return
    if not any(isinstance(node, ast.Assert) for node in ast.walk(ast.parse(claim.cell.text))):
        yield "a claim has no assert statement, so it cannot fail; add one"


def _lint_exercise(cell: SourceCell) -> Iterator[str]:
    marks = [line.strip() for line in cell.text.splitlines() if line.strip() in (BEGIN, END)]
    if not marks or marks != [BEGIN, END] * (len(marks) // 2):
        found = " ".join(marks) or "neither"
        yield f"exercise {cell.name} needs one {BEGIN} and then one {END}; it has {found}"
        return
    try:
        ast.parse(cell.released)
        body = ast.parse(cell.text).body
    except SyntaxError as error:
        yield f"exercise {cell.name} is not plain Python ({error.msg}); avoid magics and top-level await"
        return
    if cell.is_class:
        body = ast.parse(cell.released).body
    functions = [s for s in body if isinstance(s, Definition) and len(s.decorator_list) == 1]
    if cell.is_class and not len(body) == len(functions) == 1:
        yield f"exercise {cell.name} must hand out only one class; put the rest between {BEGIN} and {END}"
        return
    if not cell.is_class and not len(body) == len(functions) == len(marks) // 2:
        yield f"exercise {cell.name} must contain only @exercise functions, each with one solution block"
        return
    for function in functions:
        decorator = ast.unparse(function.decorator_list[0])
        if not decorator.startswith(f"exercise('{cell.name}'"):
            yield f"exercise {cell.name} is decorated with @{decorator}; use the same id in both places"
        if not ast.get_docstring(function):
            yield f"exercise {cell.name} has no docstring; add one that states the requirements"


def _lint_related_cells(cell: SourceCell, part: Part) -> Iterator[str]:
    exercises, name = part.exercises, cell.name
    is_milestone = cell.kind == "check" and name in exercises and exercises[name].project
    if is_milestone or (cell.kind == "exercise" and not cell.project):
        if not EXERCISE_ID.fullmatch(name):
            yield f"{name!r} is not a valid exercise id; use a number such as 1.3"
        for kind in ("check", "hints"):
            if name not in part.of_kind(kind):
                yield f"exercise {name} has no {kind}; add a cell # %% {kind}={name}"
    elif cell.kind == "check" and name not in exercises and not PART_ID.fullmatch(name):
        yield f"check {name} matches no exercise in this notebook; to check a whole part, use an id like 1.E"
    elif cell.kind == "hints" and name not in exercises:
        yield f"hints={name} matches no exercise in this notebook; correct the id"


def _lint_title(part: Part) -> Iterator[Finding]:
    titles = [c.place for c in part.cells if c.kind == "markdown" and "\n# # " in f"\n{c.text}"]
    first = part.cells[0].place if part.cells else ("source.py", 1)
    if titles != [first]:
        yield first, f"a notebook needs exactly one title (# # ...), in its first cell; found {len(titles)}"


def _lint_consecutive_code(part: Part) -> Iterator[Finding]:
    row = 0
    for cell in part.cells:
        row = row + 1 if cell.is_code else 0
        if row == CODE_CELLS_IN_A_ROW + 1:
            yield cell.place, f"{row} code cells in a row; add a markdown cell that says what to look at"
