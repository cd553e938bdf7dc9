"""Choose which of a student's saved files ``labkit hand-in`` submits and ``labkit check`` checks.

Students rename and duplicate notebooks, so files are identified by their content. For example, if
``NAME.ipynb`` has one answer and ``NAME-Copy1.ipynb`` has three, the second file is handed in, under the
name of the first. The student gets a warning if the first file's answer is not in it.
The chosen ``NotebookFile`` then has the `name` ``NAME.ipynb`` and the `path` ``NAME-Copy1.ipynb``.
"""

import os
from collections import Counter
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from labkit.course.files.cell_answers import written_in
from labkit.course.files.cell_digests import cell_digest
from labkit.course.files.cell_kinds import OWN, Cell, exercise_of, kind_of, lab_in
from labkit.course.files.document import Document
from labkit.course.files.lab import load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.location import course_around, installed_course
from labkit.course.files.merge_conflicts import conflict_sides
from labkit.course.files.notebook_file import MergeConflict, cells_in, read_notebook
from labkit.course.files.settings import CourseSettings, is_settings_note, read_course_settings
from labkit.course.program.projects.embedding import is_embedded, with_embedded
from labkit.course.program.projects.project import project_of
from labkit.course.program.projects.project_file import saved_code
from labkit.course.saved_work.notebook_file import NotebookFile
from labkit.course.update.history import CellHistory, read_history
from labkit.support.errors import CourseError


class LabNotebooks:
    """Matches the files in `folder` to a lab's original notebooks. `warnings` collects the problems found.

    `folder` defaults to the lab's folder.
    """

    def __init__(self, lab: Lab, folder: Path | None = None) -> None:
        self.lab = lab
        self.folder = folder or lab.folder
        self.warnings: list[str] = []

        histories = _cell_histories(lab)
        self._identifier = NotebookIdentifier(lab.id, histories)
        self._reader = NotebookReader(lab, self._identifier, self._warn_once)
        lab_questions = lab.questions()
        self.questions = {name: _questions_in(histories[name], lab_questions) for name in sorted(histories)}
        """Maps each notebook's original file name to the ids of its checks, such as "9.1" or "9.E"."""
        self.settings = self._read_settings()

    def choose(self, named: Sequence[Path], current: Path | None) -> list[NotebookFile]:
        """Choose one file for each of the lab's notebooks, and add any problems to `warnings`.

        Prefer a file that the student `named`, then the `current` notebook (which called ``hand_in()``) if it
        has answers, then the file with the most answers.
        """
        named_files = self._read_named(named)
        available, unreadable_names = self._read_available(current)

        chosen = []
        for name in self.questions:
            candidates = [file for file in available if file.name == name]
            if name in named_files:
                chosen.append(named_files[name])
            elif candidates:
                chosen.append(self._choose_and_warn(candidates, current))
            elif self.graded(name):
                self.warnings.append(self._missing_warning(name, is_unreadable=name in unreadable_names))
        if not chosen and not self.warnings:
            self.warnings.append(f"{self.folder} has no notebook of lab {self.lab.id}.")
        return chosen

    def graded(self, name: str) -> list[str]:
        """Return a notebook's questions, except those that the instructor made optional or gave 0 points."""
        if name in self.settings.optional:
            return []
        return [question for question in self.questions[name] if self.settings.points.get(question) != 0]

    def document(self, files: Iterable[NotebookFile]) -> Document:
        """Return the text and figures that the student added to `files`, for grading by hand."""
        cells = []
        for file in files:
            cells += [cell for cell in file.cells if self._is_students_text(cell)]
        return Document(cells)

    def _is_students_text(self, cell: Cell) -> bool:
        if cell.cell_type == "code":
            return False
        is_released = self._identifier.has_released_text(cell)
        return not is_released and not is_embedded(cell) and not is_settings_note(cell.source)

    def _read_named(self, named: Sequence[Path]) -> dict[str, NotebookFile]:
        """Read the files that the student named, and return them by their original names."""
        distinct_paths = dict.fromkeys(path.resolve() for path in named)
        files = [self._reader.read(path) for path in distinct_paths]
        for name, count in Counter(file.name for file in files).items():
            if count > 1:
                raise CourseError(f"You named several copies of {name}. Name only the one to hand in.")
        return {file.name: file for file in files}

    def _read_available(self, current: Path | None) -> tuple[list[NotebookFile], set[str]]:
        """Read the `current` notebook and those in the folder. Also return the names of unreadable ones."""
        paths = sorted(self.folder.glob("[!.]*.ipynb"))
        if current:
            paths.insert(0, current)
        distinct_paths = dict.fromkeys(Path(os.path.realpath(path)) for path in paths)

        files = []
        unreadable_names = set()
        for path in distinct_paths:
            try:
                files.append(self._reader.read(path))
            except (OSError, ValueError) as error:
                if path.parent == self.folder.resolve() and not self._is_unrelated(error):
                    unreadable_names.add(path.name)
                    self.warnings.append(f"Not included: {error}")
        return files, unreadable_names

    def _missing_warning(self, name: str, *, is_unreadable: bool) -> str:
        questions = ", ".join(self.graded(name))
        if is_unreadable:
            return f"Until {name} can be read, {questions} cannot be handed in."
        return (
            f"{name} is missing, so {questions} will earn no points. "
            f"If you moved it, put it back into {self.folder}."
        )

    def _choose_and_warn(self, files: Sequence[NotebookFile], current: Path | None) -> NotebookFile:
        """Choose among versions of one notebook. Warn about each other file with code that would be lost."""

        def rank(file: NotebookFile) -> tuple[bool, int, bool]:
            is_current = current is not None and file.path == current.resolve()
            is_being_worked_on = is_current and bool(file.answers)
            has_original_name = file.path.name == file.name
            return is_being_worked_on, len(file.answers), has_original_name

        best = max(files, key=rank)
        for other in files:
            if other.answers and not other.code.issubset(best.code):
                path = other.path.name if other.path.parent == Path.cwd().resolve() else str(other.path)
                self.warnings.append(
                    f"{other.path.name} has different answers from {best.path.name}, and was not included. "
                    f'To hand it in instead, run hand_in("{path}") or labkit hand-in "{path}".'
                )
        return best

    def _is_unrelated(self, error: Exception) -> bool:
        """Whether a file was skipped as another lab's notebook, in a folder that is not only for this lab."""
        return isinstance(error, OtherNotebook) and self.folder != self.lab.folder

    def _read_settings(self) -> CourseSettings:
        course = course_around(self.lab.folder) if self.lab.is_standalone else None
        try:
            return read_course_settings(course or self.lab.root)
        except CourseError as error:
            self.warnings.append(f"{error} Until then, every notebook is treated as required.")
            return CourseSettings()

    def _warn_once(self, warning: str) -> None:
        if warning not in self.warnings:
            self.warnings.append(warning)


def _cell_histories(lab: Lab) -> dict[str, CellHistory]:
    """Return the ids and digests of the original cells of each of the lab's notebooks, by file name."""
    histories = read_history(lab.folder)
    if not histories and lab.is_standalone:
        # The lab was copied out of the course, perhaps with ``cp *``, which skips the hidden history file.
        histories = read_history(load_lab(lab.id, installed_course()).folder)
    if not histories:
        raise CourseError(f"{lab.folder} has no list of its notebooks. To restore it, {lab.remedy}.")
    return histories


def _questions_in(history: CellHistory, lab_questions: Container[str | None]) -> list[str]:
    """Return those of the lab's questions that have a check cell in a notebook's history."""
    checked = [exercise_of(cell_id) for cell_id in history.digests if kind_of(cell_id) == "check"]
    return [str(question) for question in checked if question in lab_questions]


class OtherNotebook(ValueError):
    """Raised for a valid notebook that does not belong to the lab."""


@dataclass(frozen=True)
class NotebookReader:
    """Reads the notebooks of `lab`. It calls `warn` if it works around a Git merge conflict.

    The result says which of the lab's notebooks the file is, whatever its name. If a project's program is in
    Python files beside the notebook, they are embedded in the result.
    """

    lab: Lab
    identifier: NotebookIdentifier
    warn: Callable[[str], None]

    def read(self, path: Path) -> NotebookFile:
        """Read and identify a notebook. In a project lab, embed the student's Python files in its data."""
        data, cells = self._read_content(path)
        cells = [self.identifier.with_released_id(cell) for cell in cells]
        name = self.identifier.original_name(cells)
        if lab_in(cells) != self.lab.id or name is None:
            raise OtherNotebook(f"{path.name} is not a notebook of lab {self.lab.id}.")

        project = project_of(self.lab)
        if not project:
            return NotebookFile(name, path, data, cells)
        code = saved_code(project, cells, path.parent, self.lab.folder)
        node_class_source = "\n".join(cell.source.strip() for cell in project.defining(cells))
        data = with_embedded(project, data, code.file_text, code.modules)
        return NotebookFile(name, path, data, cells, program=code, classes=node_class_source)

    def _read_content(self, path: Path) -> tuple[bytes, list[Cell]]:
        while True:  # retry if Jupyter saves the file while it is being read
            data = path.read_bytes() if path.is_file() else b""
            try:
                cells = read_notebook(path)
            except MergeConflict as conflict:
                return self._resolve_git_conflict(path, data, conflict)
            if data == path.read_bytes():
                return data, cells

    def _resolve_git_conflict(
        self, path: Path, data: bytes, conflict: MergeConflict
    ) -> tuple[bytes, list[Cell]]:
        """Return the first of the two versions in a notebook with Git conflict markers, and add a warning.

        This is safe only if the versions have the same text, and the project's program is in Python files.
        Otherwise, raise `conflict`.
        """
        project = project_of(self.lab)
        if project is None or not saved_code(project, [], path.parent, self.lab.folder).file_text:
            raise conflict

        first, second = (text.encode() for text in conflict_sides(data.decode(errors="replace")))
        try:
            cells = cells_in(first, path)
        except ValueError:
            raise conflict from None

        if not _has_same_text(cells, second, path):  # either design document may be the one to hand in
            raise conflict
        self.warn(f"{conflict.problem} The program in {project.file} is not affected.")
        return first, cells


def _has_same_text(cells: Sequence[Cell], other: bytes, path: Path) -> bool:
    try:
        return [cell.source for cell in cells] == [cell.source for cell in cells_in(other, path)]
    except ValueError:
        return False


class NotebookIdentifier:
    """An index of one lab's released cells. `histories` has the history of each notebook, by file name.

    It identifies a file such as ``Untitled.ipynb`` by looking up the ids and text digests of its cells.
    """

    def __init__(self, lab_id: str, histories: Mapping[str, CellHistory]) -> None:
        self._lab_id = lab_id
        self._notebook_by_cell_id: dict[str, str] = {}
        self._cell_id_by_digest: dict[str, str] = {}
        for name, history in histories.items():
            for cell_id, digests in history.digests.items():
                self._notebook_by_cell_id[cell_id] = name
                for digest in digests:
                    self._cell_id_by_digest[digest] = cell_id

    def has_released_text(self, cell: Cell) -> bool:
        """Whether the cell has the text of any version of a released cell."""
        return cell_digest(cell.source) in self._cell_id_by_digest

    def original_name(self, cells: Sequence[Cell]) -> str | None:
        """Return the name of the lab's notebook that most of the cells and answers belong to, if any."""
        cell_ids = [cell.id for cell in cells]
        for cell in cells:
            for exercise in sorted(written_in(cell)):
                _, _, number = exercise.partition(".")
                cell_ids.append(f"ex-{self._lab_id}-{number}")  # an answer to 9.2 counts as cell "ex-09-2"

        votes: Counter[str] = Counter()
        for cell_id in cell_ids:
            if cell_id in self._notebook_by_cell_id:
                votes[self._notebook_by_cell_id[cell_id]] += 1
        return max(votes, key=lambda name: votes[name], default=None)

    def with_released_id(self, cell: Cell) -> Cell:
        """Return `cell` with its original id, in case an editor has replaced the id.

        The original cell is identified by its source text, as it is in the grader.
        """
        has_released_id = kind_of(cell.id) != OWN
        if has_released_id:
            return cell
        released_id = self._cell_id_by_digest.get(cell_digest(cell.source), cell.id)
        return replace(cell, id=released_id)
