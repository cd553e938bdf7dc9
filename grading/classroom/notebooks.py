"""Decide which files in a student's folder to grade, by their content rather than their names.

``submissions.read_submission`` calls `choose`. Suppose that the folder has two *copies* of the lab's first
notebook: an untouched ``05a.ipynb``, and ``final (2).ipynb`` with three answers. `choose` recognizes both by
their cell ids, and selects the second. If the lab has another notebook with points, it also returns the
*flag* "missing from the submission: ...", a message that asks the instructor to review the grade.

Notebooks may also come in a *hand-in archive*, the zip file that a student creates with ``hand_in()``.
A *project* is a lab in which the student writes one whole program, possibly in separate Python files.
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
from grading.classroom.check_cells import changed_checks
from grading.classroom.local_results import save_manifest
from grading.classroom.optional import is_ungraded
from grading.classroom.project_files import copy_python_files, python_files, with_project_file
from grading.classroom.unread_files import NAMES_SHOWN, other_files, unread_files, wrong_format
from grading.content.course import CourseLab
from labkit.command.update.cells import cell_digest
from labkit.notebook.course.cells import Cell, lab_in, read_notebook, written_in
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
    """Its cells, with editing mistakes repaired. ``content.written`` has the student's answers."""
    storage: _ExtractionFolder | None = field(default=None, compare=False)
    """Keeps the temporary file `path` alive if the notebook was extracted from a hand-in archive."""

    @property
    def archive(self) -> Path | None:
        """The hand-in archive that the notebook was extracted from, if any."""
        return self.storage.archive if self.storage else None


class _ExtractionFolder:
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
    lab_id = lab_in(cells)
    if lab_id not in (lab.id, None):
        raise ValueError(f"{path.name} is a notebook of lab {lab_id}, not of lab {lab.id}")

    try:
        content = repaired(lab, cells)
    except (ValueError, RecursionError) as error:
        raise ValueError(f"{path.name} was not graded: {error}") from error
    number = _notebook_number(lab, content)
    if number is None:
        raise ValueError(f"{path.name} has none of the cells or exercises of lab {lab.id}")

    if changed := changed_checks(lab, path, _released_name(lab, number), content.cells):
        flag = f"check cells were edited or deleted ({', '.join(changed)}); the originals were used"
        content = Repaired(content.cells, (*content.flags, flag))
    if lab.project:
        content = with_project_file(lab.project, content, path.parent, lab.lab.folder)
    return Notebook(path, number, content)


def choose(lab: CourseLab, folder: Path, uncollected: str = "") -> tuple[list[Notebook], list[str]]:
    """Select one submitted file for each of the lab's notebooks, and return (notebooks, flags).

    If there are several copies of a notebook, the one with the most answers is graded. Raises ValueError if
    the folder contains no usable notebook. Its message then includes `uncollected`, which is the reason
    why the ``collect`` command found no file.
    """
    copies, flags = _read_copies(lab, folder)
    if not copies:
        if uncollected:
            flags.append(uncollected)
        flags += _wrong_format_flags(lab, folder)
        raise ValueError("; ".join(flags) or f"nothing handed in: there is no notebook in {folder.name}")

    chosen = []
    for number in sorted(copies):
        best = _best_copy(copies[number], _released_name(lab, number))
        chosen.append(best)
        flags += _notebook_flags(lab, best, copies[number])

    if not lab.project:  # ``with_project_file`` flags a project that has only the starter code
        if not any(notebook.content.written for notebook in chosen):
            flags += _wrong_format_flags(lab, folder, only_scripts=True)  # the answers may be in an export
        flags += _unanswered_flags(lab, chosen)
    return chosen, flags


def _read_copies(lab: CourseLab, folder: Path) -> tuple[dict[int, list[Notebook]], list[str]]:
    """Return the submitted copies of each notebook by its index, and flags for the unusable files."""
    paths = gradable_files(folder)
    flags = []
    if len(paths) > NOTEBOOKS_MAX:
        flags.append(f"only the first {NOTEBOOKS_MAX} of {len(paths)} notebooks were read")

    copies: dict[int, list[Notebook]] = {}
    for path, storage in _extract_archives(paths[:NOTEBOOKS_MAX], flags):
        try:
            if storage and lab.project:
                copy_python_files(folder, storage.folder)
            notebook = replace(read(lab, path), storage=storage)
            copies.setdefault(notebook.number, []).append(notebook)
        except ValueError as error:
            flags.append(str(error))
    return copies, flags


def _released_name(lab: CourseLab, number: int) -> str:
    """Return the file name under which a notebook was handed out."""
    return list(lab.cells_by_notebook)[number]


def _best_copy(copies: Sequence[Notebook], released_name: str) -> Notebook:
    """Return the copy with the most answers. In a tie, prefer the one that was not renamed."""
    return max(copies, key=lambda copy: (len(copy.content.written), copy.path.name == released_name))


def _notebook_flags(lab: CourseLab, best: Notebook, copies: Sequence[Notebook]) -> Iterator[str]:
    """Yield the flags of the chosen copy of a notebook, and name the `copies` that have other answers."""
    if all(is_ungraded(lab, copy.number, copy.content.cells) for copy in copies):
        return  # an optional notebook needs no review
    yield from best.content.flags
    for other in copies:
        if _may_be_intended(lab, other, best):
            difference = f"{other.path.name} is the same notebook with different answers"
            yield f"{best.path.name} was graded; {difference}"


def _may_be_intended(lab: CourseLab, other: Notebook, best: Notebook) -> bool:
    """Whether the student may have meant the `other` copy to be graded, rather than `best`."""
    answers = other.content.written
    if not answers:
        return False
    best_answers = best.content.written
    has_other_answers = not answers.items() <= best_answers.items()
    if has_other_answers or not own_work(lab, other).issubset(own_work(lab, best)):
        return True

    # `other` has nothing that `best` lacks, but its file name suggests that it is the student's main copy.
    has_released_name = other.path.name == _released_name(lab, best.number)
    return has_released_name and len(answers) < len(best_answers)


def _is_edited(lab: CourseLab, cell: Cell) -> bool:
    """Whether the cell's text is in no version of the lab that was ever handed out."""
    return cell_digest(cell.source) not in lab.ids_by_digest


def _answered_exercises(lab: CourseLab, notebooks: Iterable[Notebook]) -> set[str]:
    """Return the exercises that an edited cell answers with more than the handout's stub."""
    answered: set[str] = set()
    for notebook in notebooks:
        for cell in notebook.content.cells:
            if _is_edited(lab, cell):
                answered.update(written_in(cell))
    return answered


def _unanswered_flags(lab: CourseLab, chosen: Sequence[Notebook]) -> Iterator[str]:
    """Yield flags that name the notebooks with points that are missing, or that have no answers."""
    submitted = {notebook.number: notebook for notebook in chosen}
    answered = _answered_exercises(lab, chosen)

    missing = []
    blank = []
    for number, name in enumerate(lab.cells_by_notebook):
        exercises = lab.parts[number].exercises
        is_answered = not answered.isdisjoint(exercises)  # perhaps in another notebook
        checked_questions = lab.parts[number].of_kind("check")
        has_points = any(lab.points.get(question) for question in checked_questions)
        needs_answers = bool(exercises) and has_points
        if is_answered or not needs_answers:
            continue
        if number not in submitted:
            missing.append(name)
        elif not any(syntax_errors(submitted[number].content.cells)):  # those have their own flag
            blank.append(submitted[number].path.name)

    if missing:
        yield f"missing from the submission: {', '.join(missing)}"
    if blank:
        yield UNANSWERED.format(", ".join(blank))


def _wrong_format_flags(lab: CourseLab, folder: Path, *, only_scripts: bool = False) -> Iterator[str]:
    """Yield flags that name the other files of a submission. `only_scripts` keeps only Python files."""
    programs = [path.name for path in python_files(folder)] if lab.project else []
    if programs:
        yield f"{programs[0]} was not graded; add the lab's notebook to its folder"

    def is_lab_file(name: str) -> bool:
        return (lab.lab.folder / name).exists()

    flagged = {path.name for path in unread_files(folder)}  # by ``unread_flag``
    flagged.update(programs)
    names = [name for name in other_files(folder) if name not in flagged]
    names.sort(key=is_lab_file)  # the student's own files come first
    if only_scripts:
        names = [name for name in names if name.endswith(".py") and not is_lab_file(name)]
    if names:
        verb = "was" if len(names) == 1 else "were"
        yield f"{', '.join(names[:NAMES_SHOWN])} {verb} not read: {wrong_format(len(names))}"


def own_work(lab: CourseLab, notebook: Notebook) -> set[str]:
    """Return what the student contributed, as a set, to test whether one copy has all the work of another.

    It has the edited code cells, a project's design document, and the names of the written answers.
    """
    code_cells = (cell for cell in notebook.content.cells if cell.cell_type == "code")
    work = {cell.source.strip() for cell in code_cells if _is_edited(lab, cell)}
    work.update(own_documents(lab, notebook))
    work.update(repr(answer_key) for answer_key in notebook.content.written)
    return work - {""}


def own_documents(lab: CourseLab, notebook: Notebook) -> set[str]:
    """Return the text and pasted pictures of the student's Markdown cells: a project's design document."""
    if not lab.project:
        return set()
    markdown_cells = (cell for cell in notebook.content.cells if cell.cell_type == "markdown")
    edited = [cell for cell in markdown_cells if _is_edited(lab, cell)]
    pictures = {data for cell in edited for _, data in cell.attachments}
    texts = {without_links(cell.source) for cell in edited if not is_settings_note(cell.source)}
    return (texts - {""}) | pictures


def notebook_files(folder: Path, suffixes: Container[str] = (".ipynb",)) -> list[Path]:
    """Return the non-hidden files in `folder` whose extension is in `suffixes`, sorted by name."""
    return sorted(
        path for path in folder.iterdir() if path.suffix.lower() in suffixes and path.name[0] != "."
    )


def gradable_files(folder: Path) -> list[Path]:
    """Return a submission's notebooks and its zip files, which may be hand-in archives."""
    return notebook_files(folder, (".ipynb", ".zip"))


def _extract_archives(
    paths: Iterable[Path], problems: list[str]
) -> Iterator[tuple[Path, _ExtractionFolder | None]]:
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
            storage = _ExtractionFolder(path)
            # The student chose both names, so limit their characters and their length.
            safe_name = re.sub(r"[^\w.-]", "_", f"{path.stem[:60]}-{name[-80:]}", flags=re.ASCII)
            copy = storage.folder / safe_name
            copy.write_bytes(data)
            save_manifest([manifest], copy)
            yield copy, storage


def lab_of_folder(folder: Path) -> str | None:
    """Return the id of the lab that a folder's notebooks belong to, or None if there is no unique lab."""
    if not folder.is_dir() or folder.is_symlink():
        return None

    labs = set()
    for path, _storage in _extract_archives(gradable_files(folder)[:NOTEBOOKS_MAX], problems=[]):
        try:
            if stat.S_ISREG(path.lstat().st_mode):
                labs.add(lab_in(read_notebook(path)))
        except ValueError:
            continue
    labs.discard(None)
    return labs.pop() if len(labs) == 1 else None


def _notebook_number(lab: CourseLab, content: Repaired) -> int | None:
    """Return the index of the lab notebook that shares the most cells and answers with `content`."""
    cell_ids = [cell.id for cell in content.cells]
    for exercise, _ in content.written:
        exercise_number = exercise.partition(".")[2]
        cell_ids.append(f"ex-{lab.id}-{exercise_number}")  # the cell in which this answer belongs

    votes = Counter(lab.notebook_numbers[cell_id] for cell_id in cell_ids if cell_id in lab.notebook_numbers)
    if not votes:
        return None
    number, _count = votes.most_common(1)[0]
    return number
