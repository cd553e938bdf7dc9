"""Compare a student's `new` submission with the `old` one that was collected before. Nothing is written.

Only the student's own work is compared, because running or updating a notebook also changes its file.
"""

import ast
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from grading.classroom.examining.grade import answers_digest
from grading.classroom.examining.work import Work
from grading.classroom.people.identity import Origin
from grading.classroom.reading import fingerprints
from grading.classroom.reading.optional import ignored_notebooks
from grading.classroom.reading.playing import without_play
from grading.classroom.reading.program_files import python_files
from grading.classroom.reading.submissions import Submission
from grading.classroom.reading.submitted_notebook import Notebook, is_edited, own_documents
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import joined, listed
from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_digests import cell_digest, normalised
from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.cells import is_in_program
from labkit.course.files.links import without_links
from labkit.course.files.settings import is_settings_note
from labkit.course.program.projects.embedding import is_embedded
from labkit.course.program.run_order import RunOrder
from labkit.course.update.old_imports import RENAMED_IN_LABS
from labkit.loading.renamed import RENAMED, with_renames

Notebooks = Mapping[int, Sequence[Cell]]
"""The cells of each notebook, by its index."""
ALL_RENAMES = RENAMED | RENAMED_IN_LABS
"""Every import that an update may rewrite. Both versions are compared in the rewritten form."""


def is_earlier(new: Submission, old: Submission) -> bool:
    """Return True if Canvas's file IDs, or else the times, show that `new` was submitted before `old`."""
    if new.origin.upload_number and new.origin.upload_number != old.origin.upload_number:
        return new.origin.upload_number < old.origin.upload_number
    return bool(new.handed_in and old.handed_in and new.handed_in < old.handed_in)


def uploaded_files(submission: Submission) -> list[bytes]:
    """Return the contents of the graded notebooks and Python files, without any that were inherited."""
    inherited = submission.origin.inherited
    paths = [notebook.path for notebook in submission.notebooks if notebook.number not in inherited]
    return sorted(map(fingerprints.content_of, [*paths, *python_files(submission.folder)]))


def changed_notebooks(lab: CourseLab, old: Collection[Notebook], new: Collection[Notebook]) -> set[int]:
    """Return the indices of the notebooks in which a cell, module or picture differs, except for playing."""
    old_cells, new_cells = _cells_by_number(old), _cells_by_number(new)
    changed = new_cells.keys() - old_cells.keys()
    for notebook in old:
        if notebook.number in new_cells and _has_same_work(lab, old_cells, new_cells, notebook.number):
            continue
        changed.add(notebook.number)
        # It may have held an answer that belongs in another notebook, and was graded for that one.
        code_cells = (cell for cell in notebook.content.cells if cell.cell_type == "code")
        answered = {exercise for cell in code_cells for exercise in answered_in(cell.source)}
        changed.update(number for number, part in enumerate(lab.parts) if answered & set(part.exercises))
    return changed


def _cells_by_number(notebooks: Iterable[Notebook]) -> Notebooks:
    return {notebook.number: notebook.content.cells for notebook in notebooks}


def _has_same_work(lab: CourseLab, old: Notebooks, new: Notebooks, number: int) -> bool:
    """Whether the notebook `number` is the same in both versions, or differs only by playing."""
    if list(_work_in(lab, old[number])) == list(_work_in(lab, new[number])):
        return True
    old_work, new_work = (list(_work_in(lab, without_play(lab, cells, number))) for cells in (old, new))
    # An update adds and removes unedited cells. Those are the values that are strings.
    unshared = {one for one in set(old_work) ^ set(new_work) if isinstance(one, str)}
    old_work, new_work = ([one for one in work if one not in unshared] for work in (old_work, new_work))
    return old_work == new_work and _below_checks(lab, old[number]) == _below_checks(lab, new[number])


def _below_checks(lab: CourseLab, cells: Sequence[Cell]) -> list[tuple[str, str]]:
    """Return each question with the statements that the grader leaves out because they follow its check.

    Only through these can a check cell that was added, moved or edited change a grade.
    """
    order = RunOrder(cells, vars(lab.given), lab.project.milestones if lab.project else ())
    changes = ((question, change) for question in lab.points for change in order.later_changes(question))
    return [(question, ast.dump(change.top_level.statement)) for question, change in changes]


def _work_in(lab: CourseLab, cells: Iterable[Cell]) -> Iterator[object]:
    """Yield a comparable value for each cell that can affect the grade or that the student wrote.

    Running, saving or updating a notebook changes none of them. A project's files are among the cells.
    """
    for cell in cells:
        text = normalised(cell.source)
        if cell.cell_type != "code" and not is_embedded(cell):
            text = "" if is_settings_note(text) else without_links(text)
        else:
            text = with_renames(text, ALL_RENAMES)
        if not text:
            continue
        released_id = lab.ids_by_digest.get(cell_digest(cell.source))
        if released_id is None:
            yield cell.cell_type, is_in_program(cell), text, tuple(sorted(cell.attachments))
        elif is_in_program(cell) or kind_of(cell.id) == "check":  # their order matters
            yield released_id


def is_outdated(lab: CourseLab, old: Submission, new: Submission, backups: Iterable[Submission]) -> bool:
    """Return True if `new` was really submitted before `old`. `backups` are the versions replaced so far."""
    # Canvas numbers its uploads in increasing order.
    if new.origin.upload_number and new.origin.upload_number != old.origin.upload_number:
        return new.origin.upload_number < old.origin.upload_number

    # Without different work in `old`, replacing it loses nothing.
    if not old.notebooks:
        return False
    new_work = _code_and_prose(lab, new)
    if new.notebooks and new_work == _code_and_prose(lab, old):
        return False

    if new.handed_in and old.handed_in and new.handed_in != old.handed_in:
        return new.handed_in < old.handed_in
    return new_work in [_code_and_prose(lab, backup) for backup in backups]


class Comparison(NamedTuple):
    """How the graded work of two submissions compares, apart from playing and what an update changed."""

    is_same: bool
    is_edited: bool
    """False if at most the order of the cells differs, which the student or an update may have changed."""


def compare_work(lab: CourseLab, old: Submission, new: Submission) -> Comparison:
    """Compare the answers, and a project's modules and document. Ignored notebooks do not count."""
    (old_texts, old_modules), (new_texts, new_modules) = _graded_work(lab, old), _graded_work(lab, new)
    # A file that an update has moved within the lab looks like the student's own module in the old version.
    moved = {f"{module}.py" for module in RENAMED_IN_LABS} - new_modules.keys()
    old_modules = {name: source for name, source in old_modules.items() if name not in moved}
    has_same_modules = old_modules == new_modules
    return Comparison(
        is_same=has_same_modules and old_texts == new_texts,
        is_edited=not has_same_modules or sorted(old_texts) != sorted(new_texts),
    )


def _graded_work(lab: CourseLab, submission: Submission) -> tuple[list[str], dict[str, str]]:
    """Return the student's own code and prose in order, and their modules by file name."""
    cells = _cells_by_number(submission.notebooks)
    graded = sorted(cells.keys() - ignored_notebooks(lab, cells))
    own_cells = {
        number: [cell for cell in without_play(lab, cells, number) if is_edited(lab, cell)]
        for number in graded
    }
    work = Work(lab, own_cells)
    # A section's name has its cell's number, which changes when a cell is added above it.
    code = [with_renames(section.source, ALL_RENAMES) for section in work.sections]
    modules = {module.name: with_renames(module.source, ALL_RENAMES) for module in work.modules}
    documents = [notebook for notebook in submission.notebooks if notebook.number in graded]
    prose = {text for notebook in documents for text in own_documents(lab, notebook)}
    return [*code, *sorted(prose)], modules


def replacement_warnings(old: Submission, new: Submission) -> str:
    """Return the warnings about replacing `old` with `new`, which has different answers."""
    notes = []
    if lost := sorted(_answered_exercises(old) - _answered_exercises(new)):
        notes.append(f"the submission that it replaced answers {listed(lost)}, and this one does not")
    if old.notebooks and new.handed_in and new.handed_in == old.handed_in:
        notes.append("its answers have changed, but its time has not; is the times file current?")
    return joined(notes)


def merged_origin(old: Origin, new: Origin) -> Origin:
    """Return the `new` metadata, with any identifiers that only the `old` submission has."""
    # A name that comes with further identifiers, as from a roster, is preferred.
    identified = new if new.known_as else old
    preferred_name = identified.name if identified.known_as else ""
    return replace(
        new if new.service else old,  # only a service such as Canvas supplies a new user ID
        name=preferred_name or new.name or old.name,
        email=new.email or old.email,
        known_as=identified.known_as,
        section=new.section or old.section,
        notes=new.notes,
        time_notes=new.time_notes,
        time_source=new.time_source,
        changed_after="",
        due=new.due or old.due,
        uncollected="",
        inherited=new.inherited,
        untimed=new.untimed,
        earlier_attempts=old.earlier_attempts,
    )


def _answered_exercises(submission: Submission) -> set[str]:
    return {exercise for notebook in submission.notebooks for exercise, _ in notebook.content.written}


def _code_and_prose(lab: CourseLab, submission: Submission) -> tuple[str, set[str]]:
    """Return a digest of the student's code, and their prose, such as a project's design document."""
    prose = {text for notebook in submission.notebooks for text in own_documents(lab, notebook)}
    return answers_digest(submission), prose
