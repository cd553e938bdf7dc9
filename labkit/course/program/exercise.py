"""Prepare a notebook's kernel for exercises.

Importing ``exercise`` or ``check`` from labkit calls ``record_cells``, which hooks IPython. From then on:

- Each cell is recorded as it starts, so that a check can collect the program, including its own cell.
- A cell whose output depends on an unwritten exercise shows a notice instead.
- A cell in which a run failed, for example with an exception, says so below its output.
- So does an experiment that the learner has edited.
- A type annotation that would raise, such as an undefined name, becomes a string, as it does in a check.
- Tab and Shift+Tab know the class of ``self`` in an answer.
"""

import sys
from typing import Any

from labkit.course.files.cell_kinds import Cell
from labkit.course.files.lab import current_lab_id, lab_of, load_lab
from labkit.course.program import answers, debug_magic
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.current import current_bundle as current_bundle
from labkit.course.program.edited_experiment import show_if_edited
from labkit.course.program.editor_help import explain_self
from labkit.course.program.given_finder import GivenFinder
from labkit.course.program.not_run import advice_on_undefined, not_run
from labkit.course.program.pending import Pending, replace_output
from labkit.loading.bundle import Bundle
from labkit.nodes.handles import stops
from labkit.support.errors import CourseError
from labkit.support.shell import cell_id, notebook_file, notebook_shell
from labkit.testing.running import running_cluster


def record_cells() -> None:
    """In a notebook, start recording executed cells, including those that ran before labkit was imported."""
    shell = notebook_shell()
    if shell is None or getattr(shell, "_labkit_records", False):
        return
    _require_matching_kit()
    shell._labkit_records = True
    sys.meta_path.append(GivenFinder())
    explain_self(shell)
    running_cluster.given_code = _given_code
    # Use the raw history, because IPython's ``In`` list has magics already translated to Python.
    # Its first entry is an empty placeholder, and its last is the cell that is running now.
    history = shell.history_manager.input_hist_raw[1:]
    for source in history[:-1]:
        recorder.note(source, id=None)
    if history:  # nbval turns it off
        recorder.note(history[-1], cell_id(shell))
    pending = Pending(_is_not_run)
    stops.cell = stops.CellFailures()  # for the cell that is running now
    debug_magic.install(shell)
    shell.events.register("pre_run_cell", lambda info: _before_cell(info, shell, pending))
    shell.events.register("post_run_cell", lambda result: _after_cell(result, shell, pending))


def _require_matching_kit() -> None:
    """Stop the first cell if this kit cannot run the notebook's lab, before it fails in ``given.py``."""
    try:
        lab = load_lab(current_lab_id())
    except CourseError:  # the notebook is not in a lab's folder
        return
    lab.require_matching_kit()


def _given_code() -> Bundle:
    """Return the code that the notebook's lab provides, for recordings. Outside a lab, there is none."""
    try:
        lab = load_lab(current_lab_id())
        return Bundle(lab.given_source, bases=answers.bases(lab.given_source, lab.root)).without_answers()
    except CourseError:
        return Bundle()


def _is_not_run(exercise_id: str) -> bool:
    """Whether the learner has written an answer, but has not run its cell in this kernel."""
    try:
        return exercise_id in not_run(lab_of(exercise_id), recorder.sections())
    except CourseError:  # the exercise does not belong to any lab of this course
        return False


def _as_python(shell: Any, source: str) -> str:
    """Translate a cell's magics to Python. Return "" if its indentation is invalid, which IPython reports."""
    try:
        return str(shell.transform_cell(source))
    except SyntaxError:
        return ""


def _before_cell(info: Any, shell: Any, pending: Pending) -> None:
    recorder.note(info.raw_cell, info.cell_id or cell_id(shell))
    pending.before_cell(_as_python(shell, info.raw_cell))


def _after_cell(result: Any, shell: Any, pending: Pending) -> None:
    """Record the end of a cell. If its output depends on an unwritten exercise, show a notice instead."""
    source = result.info.raw_cell
    editor_id = result.info.cell_id or cell_id(shell)
    original_id = recorder.note(source, editor_id)
    notice = pending.after_cell(_as_python(shell, source), original_id, shell.user_ns)
    if not notice and isinstance(error := result.error_in_exec, NameError):
        notice = advice_on_undefined(error.name or "", source)
    if notice and result.success:
        replace_output(notice)
    elif notice:  # keep the traceback: the error may have another cause
        print(notice)
    if failure := pending.failure_notice(original_id, result.result):
        print(failure)
    stops.cell = None
    show_if_edited(Cell(editor_id, source), notebook_file(shell))
