"""Find *outdated* cells, which both the learner and a release have changed, and classify each change.

An exercise's cell (of kind "ex") is released with a *stub*, the starter code that states the requirements.
Each *revision* of a stub rewords, relaxes or changes them. The notebook's *stamp* records its state after
the previous update.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from labkit.command.update.cells import Known
from labkit.command.update.merge import Merged
from labkit.command.update.origins import answers_in
from labkit.command.update.revisions import Revision, change_since, read_revisions, written_for
from labkit.command.update.stamp import Stamp
from labkit.notebook.course.cells import exercise_of, kind_of
from labkit.notebook.course.changes import CHANGED, Change
from labkit.notebook.course.lab import Lab
from labkit.notebook.program.project import project_of


@dataclass
class Outdated:
    """A notebook's outdated cells, to be listed in ``NOTEBOOK-changes.md``. All mappings are by cell id."""

    cells: list[Known] = field(default_factory=list)
    """The released version of each outdated cell."""
    written: dict[str, str] = field(default_factory=dict)
    """For each exercise cell, the digest of the stub that the learner's answer was written for."""
    changes: dict[str, Change] = field(default_factory=dict)
    """For each exercise cell, the difference between the current stub and the stub in `written`."""
    news: dict[str, str] = field(default_factory=dict)
    """The kind of each change that the learner has not been told about yet."""


def find_outdated(lab_folder: Path, release: Sequence[Known], merged: Merged, stamp: Stamp) -> Outdated:
    """Find the cells whose released text has changed since the learner edited them.

    `release` holds the cells of the new notebook, and `lab_folder` is its folder in the new course.
    """
    outdated = Outdated()
    merged_sources = {raw["id"]: _parse_cell(raw).source for raw in merged.cells}
    new_conflicts = merged.left
    candidates = [cell for cell in release if cell.id in stamp.outdated or cell.id in new_conflicts]
    if not candidates:
        return outdated

    revisions_by_exercise = read_revisions(lab_folder)
    for cell in candidates:
        answer = merged_sources.get(cell.id, cell.source)
        if answer == cell.source:
            continue

        kind = CHANGED
        if kind_of(cell.id) == "ex":
            revisions = revisions_by_exercise.get(_exercise(cell), [])
            answered_stub = written_for(revisions, answer, stamp.received(cell.id))
            change = change_since(revisions, answered_stub, answer, cell.source)
            if not change:
                continue
            outdated.written[cell.id] = answered_stub
            outdated.changes[cell.id] = change
            unreported = _change_since_last_notice(revisions, stamp, answer, cell) or change
            kind = unreported.kind

        outdated.cells.append(cell)
        if cell.id in new_conflicts:
            outdated.news[cell.id] = kind
    return outdated


def _change_since_last_notice(
    revisions: Sequence[Revision], stamp: Stamp, answer: str, stub: Known
) -> Change | None:
    """For an exercise that was already outdated, return the stub's change since the previous update."""
    if stub.id not in stamp.outdated:
        return None
    return change_since(revisions, stamp.cells.get(stub.id, ""), answer, stub.source)


def answered_elsewhere(
    lab_folder: Path, learners_folder: Path, release: Sequence[Known], mine: Sequence[Known], merged: Merged
) -> list[str]:
    """Return the cell ids of exercises that were answered outside the stub and have changed requirements.

    Such an answer is in a cell that the learner added, or in a project's Python file. The merge replaces the
    unedited stub without a conflict, so the learner needs a separate notice.
    """
    new_stubs = [cell for cell in release if cell.id in merged.corrected and kind_of(cell.id) == "ex"]
    if not new_stubs:
        return []
    project = project_of(Lab(lab_folder.name[:2], lab_folder))
    revisions_by_exercise = read_revisions(lab_folder)
    has_project_file = project is not None and (learners_folder / project.file).exists()
    answered = _answered_in_added_cells(merged)

    cell_ids = []
    for stub in new_stubs:
        exercise = _exercise(stub)
        is_answered = has_project_file or exercise in answered
        if is_answered and _has_new_requirements(stub, mine, revisions_by_exercise.get(exercise, [])):
            cell_ids.append(stub.id)
    return cell_ids


def _answered_in_added_cells(merged: Merged) -> set[str]:
    exercises: set[str] = set()
    for raw in merged.cells:
        if raw["id"] in merged.own:
            exercises.update(answers_in(_parse_cell(raw)))
    return exercises


def _has_new_requirements(stub: Known, old_cells: Sequence[Known], revisions: Sequence[Revision]) -> bool:
    """Whether `stub` changes the requirements of the stub that it replaces among `old_cells`."""
    empty_cell = Known(id="", mark="", raw={"source": ""})
    old_stub = next((cell for cell in old_cells if cell.id == stub.id), empty_cell)
    old_digest = written_for(revisions, old_stub.source, old_stub.mark)
    change = change_since(revisions, old_digest, old_stub.source, stub.source)
    return change is not None and change.kind == CHANGED


def _exercise(stub: Known) -> str:
    return exercise_of(stub.id) or ""


def _parse_cell(raw: dict[str, Any]) -> Known:
    """Wrap a cell's JSON, without computing its digest."""
    return Known(id=raw["id"], mark="", raw=raw)
