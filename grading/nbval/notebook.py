"""A pytest collector that runs a submitted notebook under nbval, in a fresh copy of the course."""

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
    """A pytest collector for one submitted course notebook."""

    cell_class, check_class = LabCell, CheckCell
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
            needed = _students_cells_and_inputs(self.lab, [*self.first, *self.cells])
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
        return bool(self.lab.bases) or super().has_other_answers()

    def setup(self) -> None:
        """Start a kernel in a fresh course copy that includes the solutions to earlier notebooks."""
        name = list(self.lab.cells_by_notebook)[self.submitted.number]
        self._open = ExitStack()
        self.addfinalizer(self._open.close)
        self._folder = self._open.enter_context(course_copy(self.lab, name))
        hide_installed_solutions(self._folder)
        # Extract the project's program from the notebook. The byte order mark (BOM) makes labkit read each
        # file as UTF-8 even if the program declares another encoding.
        if self.lab.project:
            files = embedded_modules(self.cells)  # ``read`` has removed any that the program may not import
            files |= {self.lab.project.file: text} if (text := embedded_in(self.cells)) else {}
            for file, text in files.items():
                (self._folder / file).write_text(text, encoding="utf-8-sig", errors="replace")
        # nbval sends no cell ids to the kernel. Save the demonstration cells in a notebook, so that labkit
        # can recognise them by their source and keep them out of the student's program.
        demonstrations = [cell for cell in self.cells if kind_of(cell.id) not in PROGRAM_KINDS]
        cells = [{"id": c.id, "cell_type": c.cell_type, "source": c.source} for c in demonstrations]
        (self._folder / "submitted.ipynb").write_text(json.dumps({"nbformat": 4, "cells": cells}))
        budget = self.config.option.lab_budget or "small"
        self._open.enter_context(environment(strict=True, cluster="subprocess", budget=budget))
        super().setup()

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
        id = lab_in(read_notebook(path))
        if id is None and not (id := _lab_of_folder(path, course)):
            return None
        lab = adaptation_of(parent.config).weights(id).apply(open_lab(id, course))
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
    released = [Cell(lab.ids[cell], cell.released) for cell in lab.parts[submitted.number].cells]
    notebook.lab, notebook.submitted, notebook.cells = lab, submitted, submitted.content.cells
    notebook.checks = {cell.id: cell.source for cell in released if kind_of(cell.id) == "check"}
    if lab.project:
        first = _recording_of_program(lab, notebook.cells)
        notebook.checks = {id: first + source for id, source in notebook.checks.items()}
    present = {cell.source.strip() for cell in notebook.cells if cell.cell_type == "code"}
    setup = (cell for cell in released if kind_of(cell.id) in ("setup", "given"))
    notebook.first = [cell for cell in setup if cell.source not in present]
    return notebook


def _students_cells_and_inputs(lab: CourseLab, cells: Sequence[Cell]) -> set[Cell]:
    """Return the program, the cells that the student edited, and the demonstrations that those depend on."""
    chosen: set[Cell] = set()
    wanted = {"*"}  # a star import may provide any name
    for cell in reversed(cells):
        if cell.cell_type != "code" or kind_of(cell.id) == "check":
            continue
        is_edited = cell_digest(cell.source) not in lab.ids_by_digest
        is_input = not wanted.isdisjoint(Dataflow(parsed(cell.source).text).assigned)
        is_question = kind_of(cell.id) == "predict"  # a demonstration raises if its question was not asked
        if is_in_program(cell) or is_edited or is_input or is_question:
            chosen.add(cell)
            wanted |= names_read(cell)
    return chosen


def _recording_of_program(lab: CourseLab, cells: Sequence[Cell]) -> str:
    """Return code to prepend to check cells. The code registers a project's program cells with labkit.

    The check then sees the whole program, including cells that have not run yet. The result is "" if the
    program is in a file or has not been written.
    """
    work, milestone = Work(lab, {0: cells}), next(iter(lab.exercises))
    if work.code is None or work.code.file_text or work.code.unwritten:
        return ""
    program = [cell.source for cell in work.order(milestone).as_checked(milestone) if is_in_program(cell)]
    recorder = '__import__("importlib").import_module("labkit.notebook.program.exercise").recorder'
    # Omit the last cell, which is not student code: labkit appends it to mark the classes as answers.
    return "".join(f"{recorder}.note({source!r}, None)\n" for source in program[:-1])


def _lab_of_folder(path: Path, course: Path) -> str:
    """Return the lab number of the submission folder that holds `path`, or "".

    The caller can then report a submitted notebook that contains no course cells, instead of letting the
    notebook pass silently.
    """
    folder = path.resolve().parent.name
    is_lab = folder[:2].isdigit() and (course / "labs" / folder).is_dir()
    return folder[:2] if is_lab and path.resolve().parent.parent.name != "labs" else ""
