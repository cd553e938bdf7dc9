"""Find the learner's current program in a running notebook.

A check judges the notebook that the grader will get. In JupyterLab, it saves the notebook first. In other
editors, that is the saved file, with the cells that have run since the last save. If the front end reports no
file or no cell ids, or a grading tool runs the notebook from top to bottom, the program is the executed
cells. In a project, it may instead be in a file next to the notebook.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from labkit.course.files.cell_digests import cell_digest, released_ids
from labkit.course.files.cell_kinds import OWN, Cell, kind_of
from labkit.course.files.lab_contents import Lab
from labkit.course.files.strict import is_strict
from labkit.course.program import answers
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.earlier_cells import notebooks_in
from labkit.course.program.executed_cells import SavedCells
from labkit.course.program.notebook_program import NotebookProgram
from labkit.course.program.projects.embedding import is_embedded
from labkit.course.program.projects.project import project_of
from labkit.course.program.projects.project_file import saved_code
from labkit.loading.bundle import Bundle
from labkit.loading.loaded import loading
from labkit.notebook.front_end import NotSaved, save_notebook
from labkit.support.errors import CourseError
from labkit.support.interpreter.loading_guard import refuse_while_loading
from labkit.support.shell import notebook_file, notebook_shell

SAVE_AND_CHECK = "Save it with Ctrl+S (Cmd+S on a Mac), and check again."


def program_to_check(lab: Lab, question: str) -> tuple[NotebookProgram, list[str]]:
    """Save the notebook if possible. Return its program, and a warning if the grader may get another."""
    _require_notebook()
    try:
        is_saved = not is_strict() and save_notebook()
    except NotSaved as problem:
        return current_program(lab, question), [f"{problem} This result may not hold. {SAVE_AND_CHECK}"]
    program = current_program(lab, question, is_saved=is_saved)
    shell = notebook_shell()
    may_be_unreadable = shell is not None and program.is_execution_order and not is_strict()
    if may_be_unreadable and (reason := SavedCells.read(notebook_file(shell)).problem):
        return program, [f"The grader cannot read this notebook, so this result will not count. {reason}"]
    if program.order.needs_unsaved_cell():
        return program, [
            f"This result depends on a new cell, and the notebook is not saved. {SAVE_AND_CHECK}"
        ]
    return program, []


def current_program(lab: Lab, question: str = "", *, is_saved: bool = False) -> NotebookProgram:
    """Return the program that this kernel's checks judge. If the notebook `is_saved`, that is its file.

    The position of a new cell is unknown until it is saved, so it is placed above the check of `question`.
    """
    _require_notebook()
    project = project_of(lab)
    shell = notebook_shell()
    file = notebook_file(shell) if shell else None
    saved = SavedCells.read(file)
    executed = recorder.executed()

    is_execution_order = is_strict() or not saved.cells or not any(ran.has_id for ran in executed)
    if is_execution_order:
        cells = [*recorder.cells(), *filter(is_embedded, saved.cells)]
    elif is_saved:
        cells = _with_released_ids(lab, saved.cells)
    else:
        edited = saved.with_edits(executed, project.milestones[-1] if project else question)
        cells = _with_released_ids(lab, edited)

    # Look next to the notebook, or in the working directory if a tool runs it.
    # ``is_strict`` detects such tools: nbgrader, nbval, or any that sets LABKIT_STRICT=1.
    folder = file.resolve().parent if file and not is_strict() else Path.cwd()
    code = saved_code(project, cells, folder, lab.folder, folder.parent, lab.root) if project else None
    notebooks = notebooks_in(lab, folder, lab.folder)
    return NotebookProgram(lab, cells, notebooks, code, is_execution_order=is_execution_order)


def checked_bundle(lab: Lab, question: str) -> Bundle:
    """Bundle the program that ``check(question)`` judges. Raise ProjectError if a project's cannot run."""
    return current_program(lab, question).runnable().program_for(question)


def current_bundle(lab: Lab) -> Bundle:
    """Bundle the learner's program for an experiment: the executed cells, or a project's whole program."""
    if project_of(lab):
        return current_program(lab).runnable().whole_program()
    _require_notebook()
    return Bundle(lab.given_source, recorder.sections(), answers.bases(lab.given_source, lab.root))


def _require_notebook() -> None:
    """Raise CourseError if the caller is not a notebook's cell."""
    refuse_while_loading()
    if loading():  # a statement such as ``result = score("23.1")`` would load itself forever
        raise CourseError("this line runs your program, so call it without assigning its result")
    if notebook_shell() is None and not recorder.sections():
        raise CourseError(
            "check() only works inside a lab notebook; from a terminal, run: labkit check NOTEBOOK"
        )


def _with_released_ids(lab: Lab, cells: Sequence[Cell]) -> list[Cell]:
    """Give each unedited cell its original id, as the grader does, in case an editor has replaced it."""
    ids = released_ids(lab.folder)
    return [
        replace(cell, id=ids.get(cell_digest(cell.source), cell.id)) if kind_of(cell.id) == OWN else cell
        for cell in cells
    ]
