"""Assemble a notebook's page from the student's cells and the outputs of the reference run."""

import ast
import re
from pathlib import Path

import nbformat
from nbformat import NotebookNode
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from docs.website.notebooks.execution import PageError, executed
from docs.website.notebooks.given_code import BODIES_WITHHELD, redacted, with_redacted_listings
from docs.website.notebooks.outputs import Output, converted, note
from docs.website.notebooks.projects import Reference
from grading.content.course import CourseLab, open_lab
from grading.content.notebook import METADATA
from grading.content.source_cells import exercise_functions
from labkit.course.files.cell_kinds import OUTCOME_SUFFIX, kind_of

WIDGET_STATE = "application/vnd.jupyter.widget-state+json"
NO_GUESS = "Your guess: none yet\n"
"""A line that ``reveal`` shows. The cell's source may not mention ``reveal``, if a lab's module calls it."""
QUESTION_KEY = re.compile(r'\bkey=("\w+")')
SHOWS_ANSWER = "This output is not published, because it could show the answer to an exercise."
REVEALING = {"23": ["score"]}
"""By lab, the given functions that describe the reference solution once a student has solved the exercise."""
HARMLESS = re.compile(r"\b(?:placement_chart|leaderboard\.table|reveal|score)\(")
"""These functions draw no part of an answer. Others can: 22a's timelines show where the replicas are."""
MISSING_CONTROLS = ('Under "Break things yourself", click', "Click **Continue**")
"""Instructions for controls that only a running notebook has. A page leaves out the cells that give them."""


def published(notebook: Path, cache: Path) -> NotebookNode:
    """Return the page for a notebook in ``labs/``: the student's cells, with the reference run's outputs.

    The notebook is executed unless it is in the folder `cache`. Raises PageError if it differs from its
    source, if its execution fails, or if it has an output that needs a kernel.
    """
    lab = open_lab(notebook.parent.name[:2], notebook.resolve().parents[2])
    student = nbformat.read(notebook, as_version=4)
    # Never publish a notebook that someone has solved in place.
    built = lab.notebooks().get(notebook.name)
    if built is None or _sources(student) != _sources(nbformat.reads(built, as_version=4)):
        raise PageError(
            f"{notebook.name} differs from its source. If you have worked in it, build the website in a "
            f"fresh clone. Otherwise, run `python -m grading build {lab.id}`, which overwrites the lab's "
            "notebooks and deletes any copies of them."
        )
    run = executed(lab, notebook.name, cache)
    try:
        return page_of(lab, student, run)
    except PageError as error:
        raise PageError(f"{notebook.name}: {error}") from None


def page_of(lab: CourseLab, student: NotebookNode, run: NotebookNode) -> NotebookNode:
    """Copy the text of the cells from `student`, and only the converted outputs from `run`.

    Hints, instructions for missing controls, and given code that is close to an answer are left out.
    """
    widgets = run.metadata.get("widgets", {}).get(WIDGET_STATE, {}).get("state", {})
    reference = Reference(lab.project.classes) if lab.project else None
    ids = {cell.id for cell in student.cells}
    questions = [cell.source for cell in student.cells if kind_of(cell.id) == "predict"]
    free_form = [key for text in questions if "options" not in text for key in QUESTION_KEY.findall(text)]
    revealing = [*_constant_answers(lab), *REVEALING.get(lab.id, ())]
    # Cells are matched by position, because an edit of the prose may have changed their ids since the run.
    results = (cell for cell in run.cells if cell.cell_type == "code")
    imports = next((cell.id for cell in student.cells if kind_of(cell.id) == "setup"), None)
    cells = []
    for cell in student.cells:
        if cell.cell_type == "markdown":
            if not any(instruction in cell.source for instruction in MISSING_CONTROLS):
                cells.append(new_markdown_cell(cell.source, id=cell.id))
            continue
        result = next(results)
        if kind_of(cell.id) == "hint":
            continue
        source, public = redacted(lab.id, cell.source), with_redacted_listings(lab.id, result)
        outputs = [] if kind_of(cell.id) == "ex" else converted(public, widgets)
        if reference:
            outputs = reference.restricted(cell.source, outputs)
        if any(f"{name}(" in cell.source for name in revealing):
            outputs = _without_answers(cell.source, outputs)
        is_revealed = any(NO_GUESS in output.content for output in outputs)
        if is_revealed or any(key in cell.source for key in free_form):  # a lab may compare these itself
            outputs = _folded(outputs, "Show the answer")
        elif cell.id + OUTCOME_SUFFIX in ids:  # the experiment that the next cell evaluates
            outputs = _folded(outputs, "Show the experiment's output")
        if source != cell.source or public != result:
            outputs = [*outputs, note(BODIES_WITHHELD)]
        cells.append(_code_cell(cell, source, outputs, is_folded=cell.id == imports))
    published: NotebookNode = new_notebook(cells=cells, metadata=METADATA)
    return published


def _sources(notebook: NotebookNode) -> list[tuple[str, str]]:
    return [(cell.id, cell.source) for cell in notebook.cells]


def _constant_answers(lab: CourseLab) -> list[str]:
    """Return the exercises' functions that have no parameters. Such a function's result is the solution."""
    functions = (one for cell in lab.exercises.values() for one in exercise_functions(cell).values())
    return [one.name for one in functions if isinstance(one, ast.FunctionDef) and not ast.unparse(one.args)]


def _without_answers(source: str, outputs: list[Output]) -> list[Output]:
    """Withhold a cell's outputs, except for its only chart or table, if a harmless function drew it."""
    drawn = [output for output in outputs if output.kind in ("chart", "html")]
    kept = drawn if len(drawn) == 1 and HARMLESS.search(source) else []
    return kept if kept == outputs else [*kept, note(SHOWS_ANSWER)]


def _folded(outputs: list[Output], label: str) -> list[Output]:
    """Fold the text that answers a prediction. Pictures stay visible, as evidence for the reader to judge."""
    answer = [output for output in outputs if output.kind in ("text", "html")]
    if not answer:
        return outputs
    body = "".join(output.html for output in answer).replace(NO_GUESS, "")
    fold = Output("html", f'<details class="lk-answer"><summary>{label}</summary>{body}</details>')
    return [*(output for output in outputs if output not in answer), fold]


def _code_cell(cell: NotebookNode, source: str, outputs: list[Output], *, is_folded: bool) -> NotebookNode:
    """Return a cell of the page. Its source is folded on request, or if JupyterLab collapses it."""
    is_collapsed = is_folded or cell.metadata.get("jupyter", {}).get("source_hidden", False)
    tags = list(cell.metadata.get("tags", ()))
    if is_collapsed:
        tags.append("hide-input")
    metadata = {"tags": tags} if tags else {}
    nodes = [output.node() for output in outputs]
    published: NotebookNode = new_code_cell(source, id=cell.id, metadata=metadata, outputs=nodes)
    return published
