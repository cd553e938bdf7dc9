"""A pytest collector that runs a submitted notebook under nbval, in a fresh copy of the course.

``lab_notebook`` builds the collector, which turns each code cell into a test item. For example, the cell
``check("1.3")`` becomes the item "check 1.3", which earns that question's points if it passes.

A cell's id starts with its kind, as in "check-01-3":

    setup, given    imports, and code that the lab provides
    ex              the student's answer to an exercise
    check           tests an answer
    predict         asks the student to guess a result
    run             a *demonstration*, which only shows something and is not part of the student's program
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import pytest

from grading.authoring.kernel_setup import course_copy, environment, hide_installed_solutions
from grading.classroom.examining.work import Work
from grading.classroom.reading.submitted_notebook import Notebook, read
from grading.content.course import CourseLab, open_lab
from grading.nbval.saved_state import without_saved_state
from grading.nbval.settings import with_points
from labkit.command.nbval_items import CourseCell, CourseCheck, Unreadable, UnreadableNotebook
from labkit.command.nbval_notebook import CourseNotebook
from labkit.command.nbval_outputs import names_read
from labkit.loading.analysis.statements import parsed
from labkit.loading.renamed import with_current_imports
from labkit.notebook.course.cell_digests import cell_digest
from labkit.notebook.course.cell_kinds import Cell, kind_of, lab_in
from labkit.notebook.course.cells import PROGRAM_KINDS, is_in_program
from labkit.notebook.course.errors import CourseError
from labkit.notebook.course.notebook_file import read_notebook
from labkit.notebook.program.dataflow import Dataflow
from labkit.notebook.program.projects.embedding import embedded_in, embedded_modules


def collector(path: Path, parent: pytest.Collector, course: Path) -> pytest.File | None:
    """Return a collector if the notebook contains course cells or is in a submission folder, else None.

    An unreadable notebook gets a collector that reports the problem.
    """
    try:
        lab_id = lab_in(read_notebook(path))
        if lab_id is None:
            lab_id = _lab_of_folder(path, course)
            if not lab_id:
                return None
        (lab,) = with_points(parent.config, [open_lab(lab_id, course)])
        submitted = read(lab, path.resolve())
    except (ValueError, CourseError) as error:
        unreadable: UnreadableNotebook = UnreadableNotebook.from_parent(parent, path=path)
        unreadable.problem = str(error)
        return unreadable
    return lab_notebook(lab, submitted, parent, path)


def lab_notebook(
    lab: CourseLab, submitted: Notebook, parent: pytest.Collector, path: Path, nodeid: str | None = None
) -> LabNotebook:
    """Return the collector of a notebook that has been read. pytest reports it as `path`."""
    notebook: LabNotebook = LabNotebook.from_parent(parent, path=path, name=nodeid, nodeid=nodeid)
    notebook.label = "/".join(path.parts[-3:])
    notebook.lab = lab
    notebook.submitted = submitted
    notebook.cells = list(without_saved_state(lab, submitted.content.cells))
    trusted = cells_from_handout(lab, submitted.number, notebook.cells)
    notebook.checks = trusted.check_sources
    notebook.first = trusted.missing_setup
    return notebook


class LabCell(CourseCell):
    """One cell of a submitted notebook."""


class CheckCell(CourseCheck, LabCell):
    """A cell that runs the public checks of one graded question."""

    @property
    def points(self) -> float:
        """The total points of this question's public checks."""
        return float(self.parent.lab.public_points.get(self.question, 0))


class LabNotebook(CourseNotebook):
    """A pytest collector for one submitted course notebook. ``lab_notebook`` sets its attributes.

    The base class runs the extra cells in `first`, and then the notebook's `cells`. It takes the source of
    each check cell from `checks`.
    """

    cell_class = LabCell
    check_class = CheckCell
    runs_in_place = False
    lab: CourseLab
    submitted: Notebook
    label: str
    """The notebook's name in the tables: "student/lab/notebook"."""
    student = ""

    def collect(self) -> Iterator[pytest.Item]:
        """Yield the cells. With ``--lab-judge``, leave out the checks and unneeded demonstrations."""
        try:
            items = list(super().collect())
            needed = cells_worth_running(self.lab, [*self.first, *self.cells])
        except (TypeError, ValueError, RecursionError) as error:  # malformed tags, or code nested too deeply
            problem = f"{self.path.name} cannot be run in the kernel: {error}"
            yield Unreadable.from_parent(self, name="the notebook", problem=problem)
            return
        if not self.config.option.lab_judge:
            yield from items
            return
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

        budget = self.config.option.lab_budget or "small"
        self._cleanup.enter_context(environment(strict=True, cluster="subprocess", budget=budget))
        super().setup()

    def working_folder(self) -> Path:
        return self._folder


def _lab_of_folder(path: Path, course: Path) -> str:
    """Return the lab number of the submission folder that holds `path`, or "".

    The caller can then report a submitted notebook that contains no course cells, instead of letting the
    notebook pass silently.
    """
    folder = path.resolve().parent
    lab_id = folder.name[:2]
    is_named_after_lab = lab_id.isdigit() and (course / "labs" / folder.name).is_dir()
    is_in_course_copy = folder.parent.name == "labs"
    return lab_id if is_named_after_lab and not is_in_course_copy else ""


# -- Selecting the cells to run --------------------------------------------------------------------


class HandoutCells(NamedTuple):
    """The cells that come from the handout, because the student may have edited or deleted them."""

    missing_setup: list[Cell]
    """These run before the submitted cells."""
    check_sources: dict[str, str]
    """The code to run for each check cell, by the cell's id."""


def cells_from_handout(lab: CourseLab, number: int, cells: Sequence[Cell]) -> HandoutCells:
    """Return the original setup and check cells for the submitted `cells` of the notebook `number`."""
    authors_notebook = lab.parts[number]  # a lab may have several notebooks
    # ``released`` is a cell's text as students get it.
    handout = [Cell(lab.ids[cell], cell.released) for cell in authors_notebook.cells]
    preamble = _code_to_register_program(lab, cells) if lab.project else ""
    check_sources = {cell.id: preamble + cell.source for cell in handout if kind_of(cell.id) == "check"}
    return HandoutCells(_missing_setup_cells(handout, cells), check_sources)


def _missing_setup_cells(handout: Sequence[Cell], submitted: Sequence[Cell]) -> list[Cell]:
    """Return the handout's setup cells and provided ("given") code that the student changed or deleted."""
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


def _code_to_register_program(lab: CourseLab, cells: Sequence[Cell]) -> str:
    """Return code to prepend to check cells. The code registers a project's program cells with labkit.

    A check must see all of a project's program, including cells that have not run yet. So each cell gets a
    line such as ``recorder.note("class Server(Node): ...", None)``, where None means that the cell's id is
    not known.
    """
    # labkit's recorder tracks the cells that have run. This expression reaches it without defining a name.
    recorder = '__import__("importlib").import_module("labkit.notebook.program.exercise").recorder'
    return "".join(f"{recorder}.note({source!r}, None)\n" for source in _project_sources(lab, cells))


def _project_sources(lab: CourseLab, cells: Sequence[Cell]) -> list[str]:
    """Return the source of each cell of a project's program, in dependency order."""
    # ``Work`` extracts the program as the grader does. A project has a single notebook, with the index 0.
    work = Work(lab, notebooks={0: cells})
    any_exercise = next(iter(lab.exercises))  # all exercises of a project share the program
    if work.code is None or work.code.file_text or work.code.unwritten:
        return []  # the program is missing, is in a .py file, or has not been written yet
    sorted_notebook = work.order(any_exercise)
    # Leave out the redefinitions below the exercise's check cell.
    cells_seen_by_check = sorted_notebook.as_checked(any_exercise)
    sources = [cell.source for cell in cells_seen_by_check if is_in_program(cell)]
    return sources[:-1]  # the last cell is not the student's: labkit adds it to mark the classes as answers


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
