"""Identify a student's saved notebooks for one lab by their content, and choose among duplicates."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from labkit.command.update.cells import cell_digest
from labkit.command.update.history import read_history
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
        found = {id: cell.source.strip() for cell in self.cells for id in sorted(written_in(cell))}
        return found | ({"project": self.classes} if self.classes else {})

    @property
    def code(self) -> set[str]:
        """The text of each answer and of each cell that the student added."""
        own = (cell for cell in self.cells if is_in_program(cell) and kind_of(cell.id) == OWN)
        return {*self.answers.values(), *(cell.source.strip() for cell in own)} - {""}

    def cells_before(self, copies: Iterable[Copy]) -> list[Cell]:
        """Return the program's cells in those `copies` that are earlier notebooks of the lab."""
        return [cell for one in copies if one.name < self.name for cell in one.cells if is_in_program(cell)]


class OtherNotebook(ValueError):
    """Raised for a valid notebook that does not belong to the lab."""


def _has_same_text(cells: Sequence[Cell], other: bytes, path: Path) -> bool:
    try:
        return [cell.source for cell in cells] == [cell.source for cell in cells_in(other, path)]
    except ValueError:
        return False


class LabNotebooks:
    """Matches the files in `folder` to a lab's original notebooks. `warnings` collects the problems found.

    `folder` defaults to the lab's folder.
    """

    def __init__(self, lab: Lab, folder: Path | None = None) -> None:
        self.lab, self.folder, self.warnings = lab, folder or lab.folder, list[str]()
        self._unreadable: set[str] = set()
        history = read_history(lab.folder)
        if not history and lab.is_standalone:  # copying with * leaves out hidden files
            history = read_history(load_lab(lab.id, installed_course()).folder)
        if not history:
            raise CourseError(f"{lab.folder} has no list of its notebooks. To restore it, {lab.remedy}.")
        self._names = {id: name for name, one in history.items() for id in one.digests}
        self._ids = {
            mark: id for one in history.values() for id, marks in one.digests.items() for mark in marks
        }
        judged = lab.questions()
        self.questions = {
            name: [
                str(exercise_of(id))
                for id in one.digests
                if kind_of(id) == "check" and exercise_of(id) in judged
            ]
            for name, one in sorted(history.items())
        }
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
        return [id for id in self.questions[name] if self.settings.points.get(id) != 0]

    def choose(self, named: Sequence[Path], current: Path | None) -> list[Copy]:
        """Choose one file for each of the lab's notebooks.

        Prefer a file in `named`, then the `current` notebook if it has answers, then the copy with the most
        answers.
        """
        wanted = [self._read(path) for path in dict.fromkeys(path.resolve() for path in named)]
        if twice := [name for name, count in Counter(one.name for one in wanted).items() if count > 1]:
            raise CourseError(f"You named several copies of {twice[0]}. Name only the one to hand in.")
        paths = [*filter(None, [current]), *sorted(self.folder.glob("[!.]*.ipynb"))]
        found = list(self._readable(dict.fromkeys(Path(os.path.realpath(path)) for path in paths)))
        chosen = []
        for name in self.questions:
            copies = [one for one in found if one.name == name]
            if best := next((one for one in wanted if one.name == name), None) or self._best(copies, current):
                chosen.append(best)
            elif questions := self.graded(name):
                self.warnings.append(self._absence(name, ", ".join(questions)))
        if not (chosen or self.warnings):
            self.warnings.append(f"{self.folder} has no notebook of lab {self.lab.id}.")
        return chosen

    def document(self, copies: Iterable[Copy]) -> Document:
        """Return the text and figures that the student added to `copies`, as the marker will get them."""
        texts = (cell for copy in copies for cell in copy.cells if cell.cell_type != "code")
        own = (cell for cell in texts if cell_digest(cell.source) not in self._ids)
        return Document(cell for cell in own if not (is_embedded(cell) or is_settings_note(cell.source)))

    def _absence(self, name: str, questions: str) -> str:
        if name in self._unreadable:
            return f"Until {name} can be read, {questions} cannot be handed in."
        return (
            f"{name} is missing, so {questions} will earn no points. "
            f"If you moved it, put it back into {self.folder}."
        )

    def _best(self, copies: Sequence[Copy], current: Path | None) -> Copy | None:
        def rank(one: Copy) -> tuple[bool, int, bool]:
            is_current = current is not None and one.path == current.resolve()
            return is_current and bool(one.answers), len(one.answers), one.path.name == one.name

        best = max(copies, key=rank, default=None)
        for other in copies:
            if best and other.answers and not other.code <= best.code:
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
        ids = [cell.id for cell in cells]
        ids += [
            f"ex-{self.lab.id}-{id.partition('.')[2]}" for cell in cells for id in sorted(written_in(cell))
        ]
        votes = Counter(self._names[id] for id in ids if id in self._names)
        if lab_in(cells) != self.lab.id or not votes:
            raise OtherNotebook(f"{path.name} is not a notebook of lab {self.lab.id}.")
        copy = Copy(votes.most_common(1)[0][0], path, data, cells)
        if project := project_of(self.lab):
            code = saved_code(project, cells, path.parent, self.lab.folder)
            classes = "\n".join(cell.source.strip() for cell in project.defining(cells))
            data = with_embedded(project, data, code.file_text, code.modules)
            return Copy(copy.name, path, data, cells, code, classes)
        return copy

    def _with_released_id(self, cell: Cell) -> Cell:
        """Return `cell` with its original id, in case an editor has replaced the id.

        The original cell is identified by its source text, as it is in the grader.
        """
        return (
            replace(cell, id=self._ids.get(cell_digest(cell.source), cell.id))
            if kind_of(cell.id) == OWN
            else cell
        )
