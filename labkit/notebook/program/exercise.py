"""Find the learner's current program in a running notebook.

``record_cells`` hooks into IPython to record each cell that runs. A check then calls ``current_bundle(lab)``
for a *bundle*: the program's source code, together with the *given* code that the lab provides.

In a *guided* lab, the program is the executed cells. In a *project* lab, the learner writes a whole program,
either in cells or in a file next to the notebook.
"""

from __future__ import annotations
import __future__

import ast
import sys
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from labkit.loading.annotations import with_safe_annotations
from labkit.loading.bundle import Bundle
from labkit.nodes import stops
from labkit.nodes.loading_guard import refuse_while_loading
from labkit.notebook.course.cells import read_notebook
from labkit.notebook.course.lab import CourseError, Lab, is_strict, lab_of
from labkit.notebook.display.report import Report
from labkit.notebook.display.shell import GivenFinder, cell_id, notebook_file, notebook_shell
from labkit.notebook.program import answers
from labkit.notebook.program.cell_recorder import Recorder, recorder
from labkit.notebook.program.decorator import (
    exercise,
    unwritten,
)
from labkit.notebook.program.not_run import NOT_RUN_ADVICE, not_run
from labkit.notebook.program.pending import Pending, replace_output
from labkit.notebook.program.project import Project, ProjectCode, in_dependency_order, project_of
from labkit.notebook.program.project_file import is_embedded, saved_code
from labkit.notebook.program.source_listing import show_source

__all__ = [
    "CurrentProgram", "Recorder", "current_bundle", "current_code", "current_program", "exercise",
    "record_cells", "recorder", "show_source", "unwritten",
]  # fmt: skip


@dataclass(frozen=True, slots=True)
class CurrentProgram:
    """The learner's program for `lab` in this kernel. `project` and `code` are None in a guided lab."""

    lab: Lab
    project: Project | None
    code: ProjectCode | None

    def cannot_run(self, milestone: str) -> Report | None:
        """Return a report that explains why a project's program is missing or unusable, if it is."""
        return self.code.report(milestone) if self.code else None

    def bundle(self) -> Bundle:
        """Bundle the program with the lab's given code, and with the earlier labs that it builds on."""
        refuse_while_loading()
        sections = recorder.sections()
        given = self.lab.given_source
        if not sections and notebook_shell() is None:
            raise CourseError(
                "check() only works inside a lab notebook; from a terminal, run: labkit check NOTEBOOK"
            )
        bases = answers.bases(given, self.lab.root)
        return self.code.bundle(given, bases) if self.code else Bundle(given, sections, bases)

    def warnings(self) -> tuple[str, ...]:
        """Return a warning for each difference between the saved notebook and the executed cells."""
        is_in_file = bool(self.code and self.code.file_text)
        if is_in_file:
            return ()
        return recorder.program_warnings(self.project.classes if self.project else ())


def current_program(lab: Lab) -> CurrentProgram:
    """Find the learner's program: the executed cells or, in a project, possibly a source file."""
    project = project_of(lab)
    return CurrentProgram(lab, project, _project_code(lab, project) if project else None)


def current_bundle(lab: Lab) -> Bundle:
    """Bundle the learner's program for `lab`, from the executed cells or a project's source file."""
    return current_program(lab).bundle()


def current_code(lab: Lab) -> ProjectCode | None:
    """Return a project's code from the learner's file or executed cells, or None for a non-project lab."""
    return current_program(lab).code


def _project_code(lab: Lab, project: Project) -> ProjectCode:
    """Find a project's program in the learner's file, the executed cells, or files embedded by a hand-in."""
    shell = notebook_shell()
    saved_cells = []
    file = notebook_file(shell) if shell else None
    with suppress(ValueError):  # the notebook is being saved, or is too large
        saved_cells = read_notebook(file) if file else []
    cells = [*in_dependency_order(recorder.cells()), *filter(is_embedded, saved_cells)]
    folder = file.resolve().parent if file and not is_strict() else Path.cwd()
    code = saved_code(project, cells, folder, lab.folder, folder.parent, lab.root)
    if code.unwritten and project.defining(saved_cells):  # written, but not run in this kernel
        return replace(code, unwritten=NOT_RUN_ADVICE)
    return code


class _SafeAnnotations(ast.NodeTransformer):
    """Makes the kernel treat a cell's annotations as a check does."""

    def __init__(self, shell: Any) -> None:
        self._shell = shell

    def visit_Module(self, node: ast.Module) -> ast.Module:
        is_postponed = self._shell.compile.flags & __future__.annotations.compiler_flag  # by an earlier cell
        return node if is_postponed else ast.Module(with_safe_annotations(node.body), [])


def record_cells() -> None:
    """In a notebook, start recording executed cells, including those that ran before labkit was imported."""
    shell = notebook_shell()
    if shell is None or getattr(shell, "_labkit_records", False):
        return
    shell._labkit_records = True
    sys.meta_path.append(GivenFinder())
    shell.ast_transformers.append(_SafeAnnotations(shell))
    # Use the raw history, because IPython's ``In`` list has magics already translated to Python.
    # Its first entry is an empty placeholder, and its last is the cell that is running now.
    for source in shell.history_manager.input_hist_raw[1:-1]:
        recorder.note(source, id=None)
    pending = Pending(_is_not_run)
    # ``stops`` collects the unwritten exercises that runs have reached. Empty it before each cell, so that
    # the cell is not blamed for one that a widget's callback reached.
    shell.events.register("pre_run_cell", lambda _info: stops.take())
    shell.events.register("post_run_cell", lambda result: _after_cell(result, shell, pending))


def _is_not_run(exercise_id: str) -> bool:
    """Whether the learner has written an answer, but has not run its cell in this kernel."""
    try:
        lab = lab_of(exercise_id)
        if project_code := current_code(lab):
            return project_code.unwritten == NOT_RUN_ADVICE
        return exercise_id in not_run(lab, recorder.sections())
    except CourseError:  # the exercise does not belong to any lab of this course
        return False


def _after_cell(result: Any, shell: Any, pending: Pending) -> None:
    """Record an executed cell. If its output depends on an unwritten exercise, show a notice instead."""
    source = result.info.raw_cell
    original_id = recorder.note(source, getattr(result.info, "cell_id", None) or cell_id(shell))
    notice = pending.after_cell(shell.transform_cell(source), original_id, shell.user_ns)
    if notice and result.success:
        replace_output(notice)
    elif notice:  # keep the traceback: the error may have another cause
        print(notice)
