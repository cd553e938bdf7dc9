"""A pytest collector that runs a submitted notebook under nbval, in a fresh copy of the course.

``lab_notebook`` builds the collector, which turns each code cell into a test item. The cells earn no
points: ``judge`` awards them.

A cell's id starts with its kind, as in "check-01-3":

    setup, given    imports, and code that the lab provides
    ex              the student's answer to an exercise
    check           tests an answer
    predict         asks the student to guess a result
    run             a *demonstration*, which only shows something and is not part of the student's program
"""

import json
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

import pytest

from grading.authoring.kernel_setup import course_copy, environment, hide_installed_solutions
from grading.classroom.reading.submitted_notebook import Notebook
from grading.content.course import CourseLab
from grading.nbval.kernel import SandboxedKernel
from grading.nbval.saved_state import without_saved_state
from grading.untrusted import sandbox
from labkit.command.nbval_items import CourseCell, Unreadable
from labkit.command.nbval_kernel import WatchedKernel, slowdown
from labkit.command.nbval_notebook import CourseNotebook
from labkit.command.nbval_outputs import names_read
from labkit.course.files.cell_digests import cell_digest
from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.cells import PROGRAM_KINDS, is_in_program
from labkit.course.program.dataflow import Dataflow
from labkit.course.program.projects.embedding import embedded_in, embedded_modules
from labkit.loading.analysis.statements import parsed
from labkit.loading.renamed import with_current_imports

TIMEOUTS_PER_NOTEBOOK = 5
STARTING_S = 60
"""A notebook's time limit is ``TIMEOUTS_PER_NOTEBOOK`` times a cell's, plus this for starting kernels."""


def lab_notebook(
    lab: CourseLab, submitted: Notebook, parent: pytest.Collector, path: Path, nodeid: str
) -> LabNotebook:
    """Return the collector of a notebook that has been read. pytest reports it as `path`."""
    notebook: LabNotebook = LabNotebook.from_parent(parent, path=path, name=nodeid, nodeid=nodeid)
    notebook.lab = lab
    notebook.submitted = submitted
    notebook.cells = list(without_saved_state(lab, submitted.content.cells))
    notebook.checks = {}
    notebook.first = missing_setup_cells(lab, submitted.number, notebook.cells)
    return notebook


class LabCell(CourseCell):
    """One cell of a submitted notebook."""


class LabNotebook(CourseNotebook):
    """A pytest collector for one submitted course notebook. ``lab_notebook`` sets its attributes.

    The base class runs the extra cells in `first`, and then the notebook's `cells`.
    """

    cell_class = LabCell
    runs_in_place = False
    lab: CourseLab
    submitted: Notebook
    student: str
    private: Sequence[Path]
    """The paths to hide from the kernel, even if they are inside Python's own folders."""

    def collect(self) -> Iterator[pytest.Item]:
        """Yield the cells, without the checks and the demonstrations that nothing needs."""
        try:
            items = list(super().collect())
            needed = cells_worth_running(self.lab, [*self.first, *self.cells])
        except (TypeError, ValueError, RecursionError) as error:  # malformed tags, or code nested too deeply
            problem = f"{self.path.name} cannot be run in the kernel: {error}"
            yield Unreadable.from_parent(self, name="the notebook", problem=problem)
            return
        if self.compare_outputs:  # ``--nbval`` asks for every saved output to be compared
            needed = {cell for cell in [*self.first, *self.cells] if kind_of(cell.id) != "check"}
        yield from (item for item in items if isinstance(item, LabCell) and item.content in needed)

    def saved_file(self) -> Path:
        return self.submitted.path

    def may_use_reference_solutions(self) -> bool:
        """Whether reference solutions may replace earlier answers, as when the lab builds on other labs."""
        return bool(self.lab.bases) or super().may_use_reference_solutions()

    def setup(self) -> None:
        """Start a kernel in a fresh course copy that includes the solutions to earlier notebooks."""
        handout_name = list(self.lab.cells_by_notebook)[self.submitted.number]
        self._cleanup = ExitStack()
        self.addfinalizer(self._cleanup.close)
        self._folder = self._cleanup.enter_context(course_copy(self.lab, handout_name))
        prepare_folder(self._folder, self.lab, self.cells)

        budget = "small"  # it applies only to the student's own calls of ``check``, which earn no points
        self._cleanup.enter_context(environment(strict=True, cluster="subprocess", budget=budget))
        cells_s = TIMEOUTS_PER_NOTEBOOK * self.config.option.nbval_cell_timeout
        self._expires_at = time.monotonic() + cells_s + STARTING_S * slowdown(self.config)
        super().setup()

    def working_folder(self) -> Path:
        return self._folder

    def launch_kernel(self, timeout_s: float) -> WatchedKernel:
        self._skip_if_expired()
        if self.config.option.lab_host == "sandbox":
            with sandbox.hiding(*self.private):
                kernel: WatchedKernel = SandboxedKernel(self._folder, timeout_s)
        else:
            kernel = super().launch_kernel(timeout_s)
        kernel.expires_at = self._expires_at
        return kernel

    def prepare_kernel_for(self, item: CourseCell) -> None:
        self._skip_if_expired()
        super().prepare_kernel_for(item)

    def _skip_if_expired(self) -> None:
        if time.monotonic() > self._expires_at:
            pytest.skip("the notebook has used up its time")


# -- Selecting the cells to run --------------------------------------------------------------------


def missing_setup_cells(lab: CourseLab, number: int, submitted: Sequence[Cell]) -> list[Cell]:
    """Return the setup cells and provided code of the notebook `number` that were changed or deleted."""
    # ``released`` is a cell's text as students get it.
    handout = [Cell(lab.ids[cell], cell.released) for cell in lab.parts[number].cells]
    submitted_sources = {cell.source.strip() for cell in submitted if cell.cell_type == "code"}
    setup_cells = [cell for cell in handout if kind_of(cell.id) in ("setup", "given")]
    return [cell for cell in setup_cells if cell.source not in submitted_sources]


def cells_worth_running(lab: CourseLab, cells: Sequence[Cell]) -> set[Cell]:
    """Return the program, the cells that the student edited, and the demonstrations that those depend on."""
    chosen: set[Cell] = set()
    needed_names = {"*"}  # ``from m import *`` counts as assigning "*", and may provide any name
    for cell in reversed(cells):  # backwards, so that the use of a name is seen before its definition
        if cell.cell_type != "code" or kind_of(cell.id) == "check":
            continue
        is_edited = cell_digest(cell.source) not in lab.ids_by_digest  # no release had this text
        assigned_names = Dataflow(parsed(cell.source).text).assigned
        defines_needed_name = not needed_names.isdisjoint(assigned_names)
        # The later cell that reveals the result raises an error unless the "predict" cell has run.
        asks_for_prediction = kind_of(cell.id) == "predict"
        if is_in_program(cell) or is_edited or defines_needed_name or asks_for_prediction:
            chosen.add(cell)
            needed_names |= names_read(cell)
    return chosen


# -- Preparing the kernel's folder -----------------------------------------------------------------


def prepare_folder(folder: Path, lab: CourseLab, cells: Sequence[Cell]) -> None:
    """Prepare `folder`, a fresh copy of the lab, for running the submitted `cells`."""
    hide_installed_solutions(folder)
    if lab.project:  # its program may be in files instead of cells
        _extract_project_files(folder, cells, lab.project.file)
    _save_demonstrations(folder, cells)


def _extract_project_files(folder: Path, cells: Sequence[Cell], main_file: str) -> None:
    """Write the Python files that are embedded in the notebook to the working folder."""
    # ``submitted_notebook.read`` has kept only the modules that the program imports.
    files = embedded_modules(cells)
    if program := embedded_in(cells):
        files[main_file] = program
    # The byte order mark makes labkit read each file as UTF-8 even if it declares another encoding.
    for name, text in files.items():
        (folder / name).write_text(with_current_imports(text), encoding="utf-8-sig", errors="replace")


def _save_demonstrations(folder: Path, cells: Sequence[Cell]) -> None:
    """Save the demonstration cells in a notebook, so that labkit keeps them out of the student's program.

    nbval sends no cell ids to the kernel, so labkit has to recognise these cells by their source.
    """
    demonstrations = [
        {"id": cell.id, "cell_type": cell.cell_type, "source": cell.source}
        for cell in cells
        if kind_of(cell.id) not in PROGRAM_KINDS
    ]
    (folder / "submitted.ipynb").write_text(json.dumps({"nbformat": 4, "cells": demonstrations}))
