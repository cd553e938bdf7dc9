"""Record each edit of an exercise's stub. The author classifies the edit as reworded, relaxed or changed.

A stub is the exercise's cell as students get it: the signature and docstring, without the solution.

Suppose that the author edits the docstring of exercise 9.1. The build then stops with ``ADVICE`` until it is
given a flag such as ``--reworded 9.1``. It appends a ``Revision`` of that kind to the lab's
``.revisions.json``, from which a course update tells students whether their answers are still valid. A
revision's `cell` field is the digest of the stub.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict

from grading.authoring.new import skeleton_stub
from grading.content.course import CourseLab
from labkit.course.files.changes import CHANGED, Change
from labkit.course.update.revisions import Revision, read_revisions, revision_of
from labkit.support.errors import CourseError

ADVICE = """\
Say what the edit means for an answer that met the old text, so that updates can tell students:
  python -m grading build {lab} --reworded {exercise}          the requirements are the same
  python -m grading build {lab} --relaxed {exercise}           it is still correct, and more is allowed
  python -m grading build {lab} --changed {exercise} "NOTE"    it may now be wrong; the note says why"""
REPLACED_SKELETON = Change(CHANGED, ("The example exercise was rewritten.",))
"""The default for the first edit of a new lab's exercise. It is safe even if students have the example."""


def revisions_text(lab: CourseLab, declared: Mapping[str, Change]) -> str:
    """Return the text of the lab's revisions file, including any new revisions from this build.

    Raises CourseError if a stub was edited and `declared` does not classify the edit.
    """
    revisions = read_revisions(lab.lab.folder)
    edited = edited_exercises(lab)
    for exercise in edited:
        if revisions[exercise][-1].cell == revision_of(skeleton_stub(lab.id)).cell:
            declared = {exercise: REPLACED_SKELETON, **declared}
    if missing := [exercise for exercise in edited if exercise not in declared]:
        advice = ADVICE.format(lab=lab.id, exercise=missing[0])
        raise CourseError(f"These exercises were edited since the last build: {' '.join(missing)}\n{advice}")
    for exercise, stub in _stubs(lab).items():
        if exercise in edited:
            change = declared[exercise]
            revisions[exercise].append(revision_of(stub, change.kind, " ".join(change.notes)))
        elif not revisions.get(exercise):
            revisions[exercise] = [revision_of(stub)]
    return as_text(revisions)


def edited_exercises(lab: CourseLab) -> list[str]:
    """Return the exercises whose stub differs from its last recorded revision."""
    revisions = read_revisions(lab.lab.folder)
    return [
        exercise
        for exercise, stub in _stubs(lab).items()
        if revisions.get(exercise) and revisions[exercise][-1].cell != revision_of(stub).cell
    ]


def declarations(labs: Sequence[CourseLab], stated: Sequence[tuple[str, Change]]) -> dict[str, Change]:
    """Validate the author's classifications of edits, and return them by exercise.

    Raises CourseError if an exercise was not edited in these labs, is named twice, or is given an empty note.
    """
    if not stated:
        return {}

    edited = [exercise for lab in labs for exercise in edited_exercises(lab)]
    declared: dict[str, Change] = {}
    for exercise, change in stated:
        if exercise not in edited:
            listed = " ".join(edited) or "none"
            raise CourseError(f"{exercise!r} is not an edited exercise of these labs. Edited: {listed}")
        if exercise in declared:
            raise CourseError(f"Exercise {exercise} is named twice. Classify each edit only once.")
        if not all(note.strip() for note in change.notes):
            raise CourseError(f"The note for exercise {exercise} is empty. Say which requirement changed.")
        declared[exercise] = change
    return declared


def as_text(revisions: Mapping[str, Sequence[Revision]]) -> str:
    """Format the revisions file as JSON, one revision per line.

    An exercise's first revision is not an edit, so it has only digests: of the cell and of its definitions.
    """
    entries = []
    for exercise, (first, *later) in revisions.items():
        rows = [{"cell": first.cell, "definitions": first.definitions}]
        for revision in later:
            row = asdict(revision)
            if not revision.note:
                del row["note"]
            rows.append(row)
        lines = ",\n".join(f"  {json.dumps(row, ensure_ascii=False)}" for row in rows)
        entries.append(f' "{exercise}": [\n{lines}\n ]')
    return "{\n" + ",\n".join(entries) + "\n}\n"


def _stubs(lab: CourseLab) -> dict[str, str]:
    """Return the stubs by exercise id. A project's starter code is listed under its first milestone's id."""
    return {cell.name: cell.released for cell in lab.exercises.values()}
