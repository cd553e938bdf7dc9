"""Decide which files in a student's folder to grade, by their content rather than their names.

``submissions.read_submission`` calls `choose`. Suppose that the folder has two *copies* of the lab's first
notebook: an untouched ``05a.ipynb``, and ``final (2).ipynb`` with three answers. `choose` recognizes both by
their cell ids, and selects the second. If the lab has another notebook with points, it also returns the flag
"missing from the submission: ...".

Notebooks may also come in a hand-in archive.
"""

import stat
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from grading.classroom.reading.answer_cells import syntax_errors
from grading.classroom.reading.hand_in_archives import CandidateNotebook, InvalidArchive, extract_archives
from grading.classroom.reading.optional import is_ungraded
from grading.classroom.reading.program_files import copy_python_files, python_files
from grading.classroom.reading.submitted_notebook import Notebook, handout_name, is_edited, own_work, read
from grading.classroom.reading.unread_files import NAMES_SHOWN, other_files, unread_files, wrong_format
from grading.content.course import CourseLab
from labkit.course.files.cell_answers import written_in
from labkit.course.files.cell_kinds import lab_in
from labkit.course.files.notebook_file import read_notebook

NOTEBOOKS_MAX = 50
"""The maximum number of files read from one submission."""

UNANSWERED = "no exercise is answered in {}; was an untouched copy handed in by mistake?"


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
        flags += wrong_format_flags(lab, folder)
        raise ValueError("; ".join(flags) or f"nothing handed in: there is no notebook in {folder.name}")

    chosen = []
    for number in sorted(copies):
        best = _best_copy(copies[number], handout_name(lab, number))
        chosen.append(best)
        flags += _notebook_flags(lab, best, copies[number])

    if not lab.project:  # ``with_project_file`` flags a project that has only the starter code
        if not any(notebook.content.written for notebook in chosen):
            flags += wrong_format_flags(lab, folder, only_scripts=True)  # the answers may be in an export
        flags += unanswered_flags(lab, chosen)
    return chosen, flags


def _read_copies(lab: CourseLab, folder: Path) -> tuple[dict[int, list[Notebook]], list[str]]:
    """Return the submitted copies of each notebook by its index, and flags for the unusable files."""
    paths = gradable_files(folder)
    flags = []
    if len(paths) > NOTEBOOKS_MAX:
        flags.append(f"only the first {NOTEBOOKS_MAX} of {len(paths)} notebooks were read")

    copies: dict[int, list[Notebook]] = {}
    for file in extract_archives(paths[:NOTEBOOKS_MAX]):
        if isinstance(file, InvalidArchive):
            flags.append(file.reason)
            continue
        path, storage = file
        try:
            if storage and lab.project:
                copy_python_files(folder, storage.folder)
            notebook = replace(read(lab, path), storage=storage)
            copies.setdefault(notebook.number, []).append(notebook)
        except ValueError as error:
            flags.append(str(error))
    return copies, flags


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
    has_released_name = other.path.name == handout_name(lab, best.number)
    return has_released_name and len(answers) < len(best_answers)


def notebook_files(folder: Path, suffixes: Container[str] = (".ipynb",)) -> list[Path]:
    """Return the non-hidden files in `folder` whose extension is in `suffixes`, sorted by name."""
    return sorted(
        path for path in folder.iterdir() if path.suffix.lower() in suffixes and path.name[0] != "."
    )


def gradable_files(folder: Path) -> list[Path]:
    """Return a submission's notebooks and its zip files, which may be hand-in archives."""
    return notebook_files(folder, (".ipynb", ".zip"))


def lab_of_folder(folder: Path) -> str | None:
    """Return the id of the lab that a folder's notebooks belong to, or None if there is no unique lab."""
    if not folder.is_dir() or folder.is_symlink():
        return None

    labs = set()
    for file in extract_archives(gradable_files(folder)[:NOTEBOOKS_MAX]):
        try:
            if isinstance(file, CandidateNotebook) and stat.S_ISREG(file.path.lstat().st_mode):
                labs.add(lab_in(read_notebook(file.path)))
        except ValueError:
            continue
    labs.discard(None)
    return labs.pop() if len(labs) == 1 else None


# -- Explaining why a submission lacks answers -----------------------------------------------------


def unanswered_flags(lab: CourseLab, chosen: Sequence[Notebook]) -> Iterator[str]:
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


def _answered_exercises(lab: CourseLab, notebooks: Iterable[Notebook]) -> set[str]:
    """Return the exercises that an edited cell answers with more than the handout's stub."""
    answered: set[str] = set()
    for notebook in notebooks:
        for cell in notebook.content.cells:
            if is_edited(lab, cell):
                answered.update(written_in(cell))
    return answered


def wrong_format_flags(lab: CourseLab, folder: Path, *, only_scripts: bool = False) -> Iterator[str]:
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
