"""Find *outdated* cells, which both the learner and a release have changed, and classify each change."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labkit.command.update.cells import Known
from labkit.command.update.merge import Merged
from labkit.command.update.origins import answers_in
from labkit.command.update.revisions import change_since, read_revisions, written_for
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
    kept = {raw["id"]: Known(raw["id"], "", raw).source for raw in merged.cells}
    candidates = [cell for cell in release if cell.id in stamp.outdated or cell.id in merged.left]
    found, revisions = Outdated(), read_revisions(lab_folder) if candidates else {}
    for cell in candidates:
        answer, kind = kept.get(cell.id, cell.source), CHANGED
        if answer == cell.source:
            continue
        if kind_of(cell.id) == "ex":
            own = revisions.get(exercise_of(cell.id) or "", [])
            written = written_for(own, answer, stamp.received(cell.id))
            if not (change := change_since(own, written, answer, cell.source)):
                continue
            found.written[cell.id], found.changes[cell.id] = written, change
            if cell.id in stamp.outdated:  # report only the changes since the previous update
                change = change_since(own, stamp.cells.get(cell.id, ""), answer, cell.source) or change
            kind = change.kind
        found.cells.append(cell)
        if cell.id in merged.left:
            found.news[cell.id] = kind
    return found


def answered_elsewhere(
    lab_folder: Path, learners_folder: Path, release: Sequence[Known], mine: Sequence[Known], merged: Merged
) -> list[str]:
    """Return the cell ids of exercises that were answered outside the stub and have changed requirements.

    Such an answer is in a cell that the learner added, or in a project's Python file. The merge replaces the
    unedited stub without a conflict, so the learner needs a separate notice.
    """
    replaced = [cell for cell in release if cell.id in merged.corrected and kind_of(cell.id) == "ex"]
    if not replaced:
        return []
    project, revisions = project_of(Lab(lab_folder.name[:2], lab_folder)), read_revisions(lab_folder)
    has_file = project is not None and (learners_folder / project.file).exists()
    own = (Known(raw["id"], "", raw) for raw in merged.cells if raw["id"] in merged.own)
    answered = {exercise for cell in own for exercise in answers_in(cell)}
    found = []
    for cell in replaced:
        exercise = exercise_of(cell.id) or ""
        if has_file or exercise in answered:
            history = revisions.get(exercise, [])
            old = next((one for one in mine if one.id == cell.id), Known("", "", {"source": ""}))
            change = change_since(
                history, written_for(history, old.source, old.mark), old.source, cell.source
            )
            found += [cell.id] if change and change.kind == CHANGED else []
    return found
