"""Identify submitted notebooks by their content, regardless of their file names.

A hand-in archive is the zip file of notebooks that a student creates with ``hand_in()``. A flag is a message
that asks the instructor to review a grade.
"""

from __future__ import annotations

import re
import shutil
import stat
import weakref
from collections import Counter
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from tempfile import mkdtemp

from grading.classroom.answer_cells import Repaired, repaired, syntax_errors
from grading.classroom.local_results import save_manifest
from grading.classroom.optional import is_ungraded
from grading.classroom.project_files import copy_python_files, python_files, with_project_file
from grading.classroom.unread_files import NAMES_SHOWN, other_files, unread_files, wrong_format
from grading.content.course import CourseLab
from labkit.command.update.cells import cell_digest, cells_of, was_released_as
from labkit.notebook.course.cells import Cell, exercise_of, kind_of, lab_in, read_notebook, written_in
from labkit.notebook.course.links import without_links
from labkit.notebook.course.settings import is_settings_note
from labkit.notebook.program.hand_in_file import unpacked

NOTEBOOKS_MAX = 50
"""The maximum number of files read from one submission."""
UNANSWERED = "no exercise is answered in {}; was an untouched copy handed in by mistake?"


@dataclass(frozen=True, slots=True)
class Notebook:
    """A submitted notebook. `number` is its zero-based index among the lab's notebooks."""

    path: Path
    number: int
    content: Repaired
    storage: _Storage | None = field(default=None, compare=False)
    """Keeps the temporary file `path` alive if the notebook was extracted from a hand-in archive."""

    @property
    def archive(self) -> Path | None:
        """The hand-in archive that the notebook was extracted from, if any."""
        return self.storage.archive if self.storage else None


class _Storage:
    """A temporary folder that is deleted when this object is garbage-collected."""

    def __init__(self, archive: Path) -> None:
        self.archive = archive
        self.folder = Path(mkdtemp(prefix="labkit-hand-in-"))
        weakref.finalize(self, shutil.rmtree, self.folder, ignore_errors=True)


def read(lab: CourseLab, path: Path) -> Notebook:
    """Read and identify one notebook. Raises ValueError if it is unusable or belongs to another lab."""
    if not stat.S_ISREG(path.lstat().st_mode):
        raise ValueError(f"{path.name} is not a regular file; hand in the notebook itself")
    cells = read_notebook(path)
    if (other := lab_in(cells)) not in (lab.id, None):
        raise ValueError(f"{path.name} is a notebook of lab {other}, not of lab {lab.id}")
    try:
        content = repaired(lab, cells)
    except (ValueError, RecursionError) as error:
        raise ValueError(f"{path.name} was not graded: {error}") from error
    number = _number(lab, content)
    if number is None:
        raise ValueError(f"{path.name} has none of the cells or exercises of lab {lab.id}")
    changed = _changed_checks(lab, path, number, content.cells)
    flags = [f"check cells were edited or deleted ({', '.join(changed)}); the originals were used"]
    content = Repaired(content.cells, (*content.flags, *flags[: bool(changed)]))
    if lab.project:
        content = with_project_file(lab.project, content, path.parent, lab.lab.folder)
    return Notebook(path, number, content)


def choose(lab: CourseLab, folder: Path, uncollected: str = "") -> tuple[list[Notebook], list[str]]:
    """Select one submitted file for each of the lab's notebooks, and return (notebooks, flags).

    If there are several copies of a notebook, the one with the most answers is graded. Raises ValueError if
    the folder contains no usable notebook. Its message then includes `uncollected`, from the ``Origin``.
    """
    paths = gradable_files(folder)
    flags = [f"only the first {NOTEBOOKS_MAX} of {len(paths)} notebooks were read"] * (
        len(paths) > NOTEBOOKS_MAX
    )
    copies: dict[int, list[Notebook]] = {}
    for path, storage in _unpacked(paths[:NOTEBOOKS_MAX], flags):
        try:
            if storage and lab.project:
                copy_python_files(folder, storage.folder)
            notebook = replace(read(lab, path), storage=storage)
            copies.setdefault(notebook.number, []).append(notebook)
        except ValueError as error:
            flags.append(str(error))
    if not copies:
        flags += filter(None, [uncollected, *_other_formats(lab, folder)])
        raise ValueError("; ".join(flags) or f"nothing handed in: there is no notebook in {folder.name}")
    names, chosen = list(lab.cells_by_notebook), []
    for _, found in sorted(copies.items()):
        best = max(found, key=lambda one: (len(one.content.written), one.path.name == names[one.number]))
        chosen.append(best)
        flags += _notebook_flags(lab, best, found)
    if not lab.project and not any(one.content.written for one in chosen):
        flags += _other_formats(lab, folder, only_scripts=True)  # the answers may be in an export
    if not lab.project:  # ``with_project_file`` flags a project that has only the starter code
        flags += _unanswered(lab, chosen)
    return chosen, flags


def _notebook_flags(lab: CourseLab, best: Notebook, copies: Sequence[Notebook]) -> Iterator[str]:
    """Yield the flags of the chosen copy of a notebook, and name the `copies` that have other answers."""
    if all(is_ungraded(lab, copy.number, copy.content.cells) for copy in copies):
        return
    yield from best.content.flags
    name = list(lab.cells_by_notebook)[best.number]
    for other in copies:
        if (
            not other.content.written.items() <= best.content.written.items()
            or (other.content.written and not own_work(lab, other) <= own_work(lab, best))
            or (other.path.name == name and _is_displaced(other, best))
        ):
            difference = f"{other.path.name} is the same notebook with different answers"
            yield f"{best.path.name} was graded; {difference}"


def _unanswered(lab: CourseLab, chosen: Sequence[Notebook]) -> Iterator[str]:
    """Yield flags that name the notebooks with points that are missing, or that have no answers."""
    submitted = {notebook.number: notebook for notebook in chosen}
    cells = (cell for notebook in chosen for cell in notebook.content.cells)
    edited = (cell for cell in cells if cell_digest(cell.source) not in lab.ids_by_digest)
    answered = {exercise for cell in edited for exercise in written_in(cell)}
    missing, blank = [], []
    for number, name in enumerate(lab.cells_by_notebook):
        exercises = lab.parts[number].exercises
        is_answered = not answered.isdisjoint(exercises)  # perhaps in another notebook
        has_points = any(map(lab.points.get, lab.parts[number].of_kind("check")))
        if is_answered or not (exercises and has_points):
            continue
        if number not in submitted:
            missing.append(name)
        elif not any(syntax_errors(submitted[number].content.cells)):
            blank.append(submitted[number].path.name)
    if missing:
        yield f"missing from the submission: {', '.join(missing)}"
    if blank:
        yield UNANSWERED.format(", ".join(blank))


def _other_formats(lab: CourseLab, folder: Path, *, only_scripts: bool = False) -> Iterator[str]:
    """Yield flags that name the other files of a submission. `only_scripts` keeps only Python files."""
    programs = [path.name for path in python_files(folder)] if lab.project else []
    if programs:
        yield f"{programs[0]} was not graded; add the lab's notebook to its folder"
    flagged = {*programs, *(path.name for path in unread_files(folder))}  # ``unread_flag`` names the latter
    names = [name for name in other_files(folder) if name not in flagged]
    names.sort(key=lambda name: (lab.lab.folder / name).exists())  # the student's own files come first
    if only_scripts:
        names = [name for name in names if name.endswith(".py") and not (lab.lab.folder / name).exists()]
    if names:
        verb = "was" if len(names) == 1 else "were"
        yield f"{', '.join(names[:NAMES_SHOWN])} {verb} not read: {wrong_format(len(names))}"


def own_work(lab: CourseLab, notebook: Notebook) -> set[str]:
    """Return a notebook's answers, its documents, and the other code cells that the student changed."""
    cells = (cell.source for cell in notebook.content.cells if cell.cell_type == "code")
    own = {source.strip() for source in cells if cell_digest(source) not in lab.ids_by_digest}
    return {*own, *own_documents(lab, notebook), *map(repr, notebook.content.written)} - {""}


def own_documents(lab: CourseLab, notebook: Notebook) -> set[str]:
    """Return the text and pasted pictures of the student's Markdown cells: a project's design document."""
    cells = (cell for cell in notebook.content.cells if lab.project and cell.cell_type == "markdown")
    own = [cell for cell in cells if cell_digest(cell.source) not in lab.ids_by_digest]
    pictures = {data for cell in own for _, data in cell.attachments}
    texts = {without_links(cell.source) for cell in own if not is_settings_note(cell.source)}
    return (texts - {""}) | pictures


def _is_displaced(notebook: Notebook, best: Notebook) -> bool:
    """Return True if a notebook has answers, but lost to a copy that has more."""
    return 0 < len(notebook.content.written) < len(best.content.written)


def notebook_files(folder: Path, suffixes: Container[str] = (".ipynb",)) -> list[Path]:
    """Return the non-hidden files in `folder` whose extension is in `suffixes`, sorted by name."""
    return sorted(
        path for path in folder.iterdir() if path.suffix.lower() in suffixes and path.name[0] != "."
    )


def gradable_files(folder: Path) -> list[Path]:
    """Return a submission's notebooks and its zip files, which may be hand-in archives."""
    return notebook_files(folder, (".ipynb", ".zip"))


def _unpacked(paths: Iterable[Path], problems: list[str]) -> Iterator[tuple[Path, _Storage | None]]:
    """Yield (path, temporary storage) for each file, replacing hand-in archives with their notebooks.

    An error message is appended to `problems` for each invalid archive.
    """
    for path in paths:
        if path.suffix.lower() != ".zip" or not stat.S_ISREG(path.lstat().st_mode):
            yield path, None
            continue
        try:
            manifest, notebooks = unpacked(path)
        except ValueError as error:
            problems.append(str(error))
            continue
        for name, data in notebooks.items():
            storage = _Storage(path)
            copy = storage.folder / re.sub(r"[^\w.-]", "_", f"{path.stem[:60]}-{name[-80:]}", flags=re.ASCII)
            copy.write_bytes(data)
            save_manifest([manifest], copy)
            yield copy, storage


def lab_of_folder(folder: Path) -> str | None:
    """Return the id of the lab that a folder's notebooks belong to, or None if there is no unique lab."""
    labs = set()
    paths = gradable_files(folder)[:NOTEBOOKS_MAX] if folder.is_dir() and not folder.is_symlink() else ()
    for path, _storage in _unpacked(paths, []):
        try:
            labs.add(lab_in(read_notebook(path)) if stat.S_ISREG(path.lstat().st_mode) else None)
        except ValueError:
            continue
    labs.discard(None)
    return labs.pop() if len(labs) == 1 else None


def _number(lab: CourseLab, content: Repaired) -> int | None:
    """Return the index of the lab notebook that shares the most cells and answers with `content`."""
    ids = [cell.id for cell in content.cells]
    ids += [f"ex-{lab.id}-{exercise.partition('.')[2]}" for exercise, _ in content.written]
    votes = Counter(lab.notebook_numbers[id] for id in ids if id in lab.notebook_numbers)
    return votes.most_common(1)[0][0] if votes else None


def _changed_checks(lab: CourseLab, path: Path, number: int, cells: Sequence[Cell]) -> list[str]:
    """Return the ids of the questions whose check cell was edited or deleted.

    A missing cell counts as deleted only if it was in the notebook's first release. A cell that was added
    later may never have been in the student's copy.
    """
    history = lab.history.get(list(lab.cells_by_notebook)[number])
    intact = {
        c.id for c in cells if c.cell_type == "code" and lab.ids_by_digest.get(cell_digest(c.source)) == c.id
    }
    expected: Iterable[str] = dict.fromkeys([*(history.first_ids if history else ()), *(c.id for c in cells)])
    checks = [id for id in expected if kind_of(id) == "check" and id in lab.released]
    tampered = set(_with_changed_metadata(path))
    return [str(exercise_of(id)) for id in checks if id not in intact or id in tampered]


def _with_changed_metadata(path: Path) -> Iterator[str]:
    """Yield the ids of check cells with an invalid nbgrader checksum. The checksum also covers the points."""
    for cell in cells_of(path):
        if (
            kind_of(cell.id) == "check"
            and "checksum" in cell.nbgrader
            and not was_released_as(cell, cell.source)
        ):
            yield cell.id
