"""Identify a student's saved notebooks for one lab by their content, and choose among duplicates.

Students rename and duplicate notebooks, so a file's name proves nothing. Its cells are compared with the
lab's *cell history*, which has the id and text digests of every *released* cell: one that came with the lab.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from labkit.command.update.cells import cell_digest
from labkit.command.update.history import CellHistory, read_history
from labkit.notebook.course.cells import (
    OWN,
    Cell,
    MergeConflict,
    cells_in,
    exercise_of,
    is_in_program,
    kind_of,
    lab_in,
    read_notebook,
    written_in,
)
from labkit.notebook.course.document import Document
from labkit.notebook.course.lab import CourseError, Lab, course_around, installed_course, load_lab
from labkit.notebook.course.merge_conflicts import versions
from labkit.notebook.course.settings import CourseSettings, is_settings_note, read_course_settings
from labkit.notebook.program.project import Code, project_of
from labkit.notebook.program.project_file import is_embedded, saved_code, with_embedded


@dataclass(frozen=True)
class Copy:
    """A student's copy of a lab notebook. `name` is its original file name, even if it was renamed."""

    name: str
    path: Path
    data: bytes
    cells: Sequence[Cell]
    program: Code | None = None
    """The project's code, if the lab is a project. Code from separate files is embedded in `data`."""
    classes: str = ""
    """The source of the cells that define a project lab's required node classes."""

    @property
    def answers(self) -> dict[str, str]:
        """A mapping from each exercise id to the source of the last cell that answers the exercise."""
        answers = {}
        for cell in self.cells:
            for exercise in sorted(written_in(cell)):
                answers[exercise] = cell.source.strip()
        if self.classes:
            answers["project"] = self.classes
        return answers

    @property
    def code(self) -> set[str]:
        """The text of each answer and of each cell that the student added."""
        texts = set(self.answers.values())
        for cell in self.cells:
            if is_in_program(cell) and kind_of(cell.id) == OWN:
                texts.add(cell.source.strip())
        return texts - {""}

    def cells_before(self, copies: Iterable[Copy]) -> list[Cell]:
        """Return the program's cells in those `copies` that are earlier notebooks of the lab."""
        cells = []
        for copy in copies:
            if copy.name < self.name:
                cells += [cell for cell in copy.cells if is_in_program(cell)]
        return cells


class OtherNotebook(ValueError):
    """Raised for a valid notebook that does not belong to the lab."""


def _has_same_text(cells: Sequence[Cell], other: bytes, path: Path) -> bool:
    try:
        return [cell.source for cell in cells] == [cell.source for cell in cells_in(other, path)]
    except ValueError:
        return False


def _cell_histories(lab: Lab) -> dict[str, CellHistory]:
    """Return the cell history of each of the lab's notebooks, by file name."""
    histories = read_history(lab.folder)
    if not histories and lab.is_standalone:  # copying with * leaves out hidden files
        histories = read_history(load_lab(lab.id, installed_course()).folder)
    if not histories:
        raise CourseError(f"{lab.folder} has no list of its notebooks. To restore it, {lab.remedy}.")
    return histories


def _questions_in(history: CellHistory, lab_questions: Container[str | None]) -> list[str]:
    """Return those of the lab's questions that have a check cell in a notebook's history."""
    checked = [exercise_of(cell_id) for cell_id in history.digests if kind_of(cell_id) == "check"]
    return [str(question) for question in checked if question in lab_questions]


class LabNotebooks:
    """Matches the files in `folder` to a lab's original notebooks. `warnings` collects the problems found.

    `folder` defaults to the lab's folder.
    """

    def __init__(self, lab: Lab, folder: Path | None = None) -> None:
        self.lab = lab
        self.folder = folder or lab.folder
        self.warnings: list[str] = []
        self._unreadable: set[str] = set()

        histories = _cell_histories(lab)
        self._notebook_by_cell_id: dict[str, str] = {}
        self._cell_id_by_digest: dict[str, str] = {}
        for name, history in histories.items():
            for cell_id, digests in history.digests.items():
                self._notebook_by_cell_id[cell_id] = name
                for digest in digests:
                    self._cell_id_by_digest[digest] = cell_id

        lab_questions = lab.questions()
        self.questions = {name: _questions_in(histories[name], lab_questions) for name in sorted(histories)}
        """Maps each notebook's original file name to the ids of its checks, such as "9.1" or "9.E"."""
        self.settings = self._read_settings()

    def _read_settings(self) -> CourseSettings:
        course = course_around(self.lab.folder) if self.lab.is_standalone else None
        try:
            return read_course_settings(course or self.lab.root)
        except CourseError as error:
            self.warnings.append(f"{error} Until then, every notebook is treated as required.")
            return CourseSettings()

    def graded(self, name: str) -> list[str]:
        """Return a notebook's questions, except those that the instructor made optional or gave 0 points."""
        if name in self.settings.optional:
            return []
        return [question for question in self.questions[name] if self.settings.points.get(question) != 0]

    def choose(self, named: Sequence[Path], current: Path | None) -> list[Copy]:
        """Choose one file for each of the lab's notebooks.

        Prefer a file in `named`, then the `current` notebook if it has answers, then the copy with the most
        answers.
        """
        named_copies = self._named_copies(named)
        available = self._available_copies(current)

        chosen = []
        for name in self.questions:
            candidates = [copy for copy in available if copy.name == name]
            if name in named_copies:
                chosen.append(named_copies[name])
            elif candidates:
                chosen.append(self._best(candidates, current))
            elif questions := self.graded(name):
                self.warnings.append(self._missing_warning(name, ", ".join(questions)))
        if not (chosen or self.warnings):
            self.warnings.append(f"{self.folder} has no notebook of lab {self.lab.id}.")
        return chosen

    def document(self, copies: Iterable[Copy]) -> Document:
        """Return the text and figures that the student added to `copies`, as the marker will get them."""
        cells = []
        for copy in copies:
            cells += [cell for cell in copy.cells if self._is_students_text(cell)]
        return Document(cells)

    def _is_students_text(self, cell: Cell) -> bool:
        if cell.cell_type == "code":
            return False
        is_released = cell_digest(cell.source) in self._cell_id_by_digest
        return not (is_released or is_embedded(cell) or is_settings_note(cell.source))

    def _named_copies(self, named: Sequence[Path]) -> dict[str, Copy]:
        """Read the files that the student named, and return them by their original names."""
        distinct_paths = dict.fromkeys(path.resolve() for path in named)
        copies = [self._read(path) for path in distinct_paths]
        for name, count in Counter(copy.name for copy in copies).items():
            if count > 1:
                raise CourseError(f"You named several copies of {name}. Name only the one to hand in.")
        return {copy.name: copy for copy in copies}

    def _available_copies(self, current: Path | None) -> list[Copy]:
        """Read the `current` notebook and those in the folder."""
        paths = sorted(self.folder.glob("[!.]*.ipynb"))
        if current:
            paths.insert(0, current)
        distinct_paths = dict.fromkeys(Path(os.path.realpath(path)) for path in paths)
        return list(self._readable(distinct_paths))

    def _missing_warning(self, name: str, questions: str) -> str:
        if name in self._unreadable:
            return f"Until {name} can be read, {questions} cannot be handed in."
        return (
            f"{name} is missing, so {questions} will earn no points. "
            f"If you moved it, put it back into {self.folder}."
        )

    def _best(self, copies: Sequence[Copy], current: Path | None) -> Copy:
        """Choose among copies of one notebook. Warn about each other copy with code that would be lost."""

        def rank(copy: Copy) -> tuple[bool, int, bool]:
            is_current = current is not None and copy.path == current.resolve()
            is_being_worked_on = is_current and bool(copy.answers)
            has_original_name = copy.path.name == copy.name
            return is_being_worked_on, len(copy.answers), has_original_name

        best = max(copies, key=rank)
        for other in copies:
            if other.answers and not other.code.issubset(best.code):
                path = other.path.name if other.path.parent == Path.cwd().resolve() else str(other.path)
                self.warnings.append(
                    f"{other.path.name} has different answers from {best.path.name}, and was not included. "
                    f'To hand it in instead, run hand_in("{path}") or labkit hand-in "{path}".'
                )
        return best

    def _readable(self, paths: Iterable[Path]) -> Iterator[Copy]:
        for path in paths:
            try:
                yield self._read(path)
            except (OSError, ValueError) as error:
                if path.parent == self.folder.resolve() and not self._is_unrelated(error):
                    self._unreadable.add(path.name)
                    self.warnings.append(f"Not included: {error}")

    def _is_unrelated(self, error: Exception) -> bool:
        """Whether a file was skipped as another lab's notebook, in a folder that is not only for this lab."""
        return isinstance(error, OtherNotebook) and self.folder != self.lab.folder

    def _content(self, path: Path) -> tuple[bytes, list[Cell]]:
        while True:  # retry if Jupyter saves the file while it is being read
            data = path.read_bytes() if path.is_file() else b""
            try:
                cells = read_notebook(path)
            except MergeConflict as conflict:
                return self._first_version(path, data, conflict)
            if data == path.read_bytes():
                return data, cells

    def _first_version(self, path: Path, data: bytes, conflict: MergeConflict) -> tuple[bytes, list[Cell]]:
        """Return the first version in a merge conflict if the program is in files, or else raise."""
        project = project_of(self.lab)
        if project is None or not saved_code(project, [], path.parent, self.lab.folder).file_text:
            raise conflict

        first, second = (text.encode() for text in versions(data.decode(errors="replace")))
        try:
            cells = cells_in(first, path)
        except ValueError:
            raise conflict from None

        warning = f"{conflict.problem} The program in {project.file} is not affected."
        if not _has_same_text(cells, second, path):
            warning += (
                " The notebook's two versions differ in their text, and only the first, after <<<<<<<, is "
                "used. That may be your partner's, so resolve the conflict before you hand in."
            )
        if warning not in self.warnings:
            self.warnings.append(warning)
        return first, cells

    def _read(self, path: Path) -> Copy:
        data, cells = self._content(path)
        cells = [self._with_released_id(cell) for cell in cells]
        name = self._original_name(cells)
        if lab_in(cells) != self.lab.id or name is None:
            raise OtherNotebook(f"{path.name} is not a notebook of lab {self.lab.id}.")

        project = project_of(self.lab)
        if not project:
            return Copy(name, path, data, cells)
        code = saved_code(project, cells, path.parent, self.lab.folder)
        classes = "\n".join(cell.source.strip() for cell in project.defining(cells))
        data = with_embedded(project, data, code.file_text, code.modules)
        return Copy(name, path, data, cells, code, classes)

    def _original_name(self, cells: Sequence[Cell]) -> str | None:
        """Return the name of the lab's notebook that most of the cells and answers belong to, if any."""
        cell_ids = [cell.id for cell in cells]
        for cell in cells:
            for exercise in sorted(written_in(cell)):
                _, _, number = exercise.partition(".")
                cell_ids.append(f"ex-{self.lab.id}-{number}")  # the id of the exercise's released cell

        votes: Counter[str] = Counter()
        for cell_id in cell_ids:
            if cell_id in self._notebook_by_cell_id:
                votes[self._notebook_by_cell_id[cell_id]] += 1
        return max(votes, key=lambda name: votes[name], default=None)

    def _with_released_id(self, cell: Cell) -> Cell:
        """Return `cell` with its original id, in case an editor has replaced the id.

        The original cell is identified by its source text, as it is in the grader.
        """
        if kind_of(cell.id) != OWN:
            return cell
        released_id = self._cell_id_by_digest.get(cell_digest(cell.source), cell.id)
        return replace(cell, id=released_id)
