"""A pytest collector that runs a submitted notebook under nbval, in a fresh copy of the course.

``lab_notebook`` builds the collector, which turns each code cell into a test item. For example, the cell
``check("1.3")`` becomes the item "check 1.3", which earns that question's points if it passes.

A cell's id gives its kind. The student's *program* is made of the answer cells and the code that supports
them, whereas a *demonstration* cell only shows something. The *handout* is the notebook as students got it.
In a *project* lab, the program may be in Python files, which the submitted notebook embeds.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

import pytest

from grading.authoring.execute import course_copy, environment, hide_installed_solutions
from grading.classroom.adaptation import Adaptation
from grading.classroom.notebooks import Notebook, read
from grading.classroom.settings import read_adaptation
from grading.classroom.work import Work
from grading.content.course import CourseLab, open_lab
from labkit.command.nbval_notebook import (
    CourseCell,
    CourseCheck,
    CourseNotebook,
    Unreadable,
    UnreadableNotebook,
)
from labkit.command.nbval_outputs import names_read
from labkit.command.update.cells import cell_digest
from labkit.loading.statements import parsed
from labkit.notebook.course.cells import PROGRAM_KINDS, Cell, is_in_program, kind_of, lab_in, read_notebook
from labkit.notebook.course.lab import CourseError
from labkit.notebook.program.dataflow import Dataflow
from labkit.notebook.program.project_file import embedded_in, embedded_modules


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
            needed = _cells_worth_running(self.lab, [*self.first, *self.cells])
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

    def has_other_answers(self) -> bool:
        """Whether reference solutions may replace earlier answers, as when the lab builds on other labs."""
        return bool(self.lab.bases) or super().has_other_answers()

    def setup(self) -> None:
        """Start a kernel in a fresh course copy that includes the solutions to earlier notebooks."""
        handout_name = list(self.lab.cells_by_notebook)[self.submitted.number]
        self._cleanup = ExitStack()
        self.addfinalizer(self._cleanup.close)
        self._folder = self._cleanup.enter_context(course_copy(self.lab, handout_name))
        hide_installed_solutions(self._folder)
        if self.lab.project:
            self._extract_project_files(self.lab.project.file)
        self._save_demonstrations()

        budget = self.config.option.lab_budget or "small"
        self._cleanup.enter_context(environment(strict=True, cluster="subprocess", budget=budget))
        super().setup()

    def _extract_project_files(self, main_file: str) -> None:
        """Write the Python files that are embedded in the notebook to the working folder."""
        files = embedded_modules(self.cells)  # ``read`` has removed any that the program may not import
        if program := embedded_in(self.cells):
            files[main_file] = program
        # The byte order mark makes labkit read each file as UTF-8 even if it declares another encoding.
        for name, text in files.items():
            (self._folder / name).write_text(text, encoding="utf-8-sig", errors="replace")

    def _save_demonstrations(self) -> None:
        """Save the demonstration cells in a notebook, so that labkit keeps them out of the student's program.

        nbval sends no cell ids to the kernel, so labkit has to recognise these cells by their source.
        """
        cells = [
            {"id": cell.id, "cell_type": cell.cell_type, "source": cell.source}
            for cell in self.cells
            if kind_of(cell.id) not in PROGRAM_KINDS
        ]
        (self._folder / "submitted.ipynb").write_text(json.dumps({"nbformat": 4, "cells": cells}))

    def working_folder(self) -> Path:
        return self._folder


def settings_path(config: pytest.Config) -> Path | None:
    """Return the file that ``--lab-settings`` names, if any."""
    return Path(config.option.lab_settings) if config.option.lab_settings else None


def adaptation_of(config: pytest.Config) -> Adaptation:
    """Read the optional notebooks and points that apply to this run. Raises CourseError."""
    return read_adaptation(Path(config.option.course).absolute(), settings_path(config)) or Adaptation()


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
        lab = adaptation_of(parent.config).weights(lab_id).apply(open_lab(lab_id, course))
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
    notebook.cells = submitted.content.cells

    # The checks come from the handout, because the student may have edited or deleted them.
    handout = [Cell(lab.ids[cell], cell.released) for cell in lab.parts[submitted.number].cells]
    preamble = _code_to_register_program(lab, notebook.cells) if lab.project else ""
    notebook.checks = {cell.id: preamble + cell.source for cell in handout if kind_of(cell.id) == "check"}
    notebook.first = _missing_setup_cells(handout, notebook.cells)
    return notebook


def _missing_setup_cells(handout: Sequence[Cell], submitted: Sequence[Cell]) -> list[Cell]:
    """Return the handout's setup cells and provided ("given") code that the student changed or deleted."""
    submitted_sources = {cell.source.strip() for cell in submitted if cell.cell_type == "code"}
    setup_cells = [cell for cell in handout if kind_of(cell.id) in ("setup", "given")]
    return [cell for cell in setup_cells if cell.source not in submitted_sources]


def _cells_worth_running(lab: CourseLab, cells: Sequence[Cell]) -> set[Cell]:
    """Return the program, the cells that the student edited, and the demonstrations that those depend on."""
    chosen: set[Cell] = set()
    needed_names = {"*"}  # a star import may provide any name
    for cell in reversed(cells):  # backwards, so that the use of a name is seen before its definition
        if cell.cell_type != "code" or kind_of(cell.id) == "check":
            continue
        is_edited = cell_digest(cell.source) not in lab.ids_by_digest
        defines_needed_name = not needed_names.isdisjoint(Dataflow(parsed(cell.source).text).assigned)
        # A "predict" cell asks the student to guess a result. The cell that reveals it raises without it.
        asks_for_prediction = kind_of(cell.id) == "predict"
        if is_in_program(cell) or is_edited or defines_needed_name or asks_for_prediction:
            chosen.add(cell)
            needed_names |= names_read(cell)
    return chosen


def _code_to_register_program(lab: CourseLab, cells: Sequence[Cell]) -> str:
    """Return code to prepend to check cells. The code registers a project's program cells with labkit.

    The check then sees the whole program, including cells that have not run yet. The result is "" if the
    program is in a file or has not been written.
    """
    work = Work(lab, {0: cells})  # a project has a single notebook
    milestone = next(iter(lab.exercises))  # a project's exercises are called milestones
    if work.code is None or work.code.file_text or work.code.unwritten:
        return ""
    checked_cells = work.order(milestone).as_checked(milestone)
    program = [cell.source for cell in checked_cells if is_in_program(cell)]
    # labkit's recorder tracks the cells that have run. This expression reaches it without defining a name.
    recorder = '__import__("importlib").import_module("labkit.notebook.program.exercise").recorder'
    # Omit the last cell, which is not student code: labkit appends it to mark the classes as answers.
    return "".join(f"{recorder}.note({source!r}, None)\n" for source in program[:-1])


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
