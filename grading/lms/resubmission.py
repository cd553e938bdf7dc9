"""Compare a student's `new` submission with the `old` one that was collected before. Nothing is written.

Answers are compared by a digest of the student's code, because merely running a notebook changes its file.
A submission's ``Origin`` has the student's identifiers, and notes for the instructor.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from grading.classroom.grade import answers_digest
from grading.classroom.identity import Origin
from grading.classroom.optional import ignored_notebooks
from grading.classroom.submissions import Submission
from grading.classroom.submitted_notebook import own_documents
from grading.content.course import CourseLab
from grading.lms.uploads import joined, listed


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


def graded_digest(lab: CourseLab, submission: Submission) -> str:
    """Return a digest of the answers, without the optional notebooks that cannot affect the grade."""
    cells = {notebook.number: notebook.content.cells for notebook in submission.notebooks}
    ignored = ignored_notebooks(lab, cells)
    graded = tuple(notebook for notebook in submission.notebooks if notebook.number not in ignored)
    return answers_digest(replace(submission, notebooks=graded))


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
        due=new.due or old.due,
        uncollected="",
    )


def _answered_exercises(submission: Submission) -> set[str]:
    return {exercise for notebook in submission.notebooks for exercise, _ in notebook.content.written}


def _code_and_prose(lab: CourseLab, submission: Submission) -> tuple[str, set[str]]:
    """Return a digest of the student's code, and their prose, such as a project's design document."""
    prose = {text for notebook in submission.notebooks for text in own_documents(lab, notebook)}
    return answers_digest(submission), prose
