"""Update one notebook in a learner's folder: merge it, back it up, write it and report the result.

``FolderUpdate`` calls ``update_notebook`` for each of the course's notebooks that the learner has already.
Updating ``NAME.ipynb`` may write these files, in this order:

1. A backup, ``NAME-<digest>.ipynb``.
2. The *changes page*, ``NAME-changes.md``. It has the new text of the outdated cells.
   An earlier page is backed up too.
3. The merged notebook, with a new stamp.

The learner's file is `target`. A typical notice is "09a_election.ipynb: 2 cells updated, 1 cell added".

A *conflict* is a cell that both the learner and the new release changed. `conflicts` maps the id of each to
the kind of change: "reworded", "relaxed" or "changed".
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from labkit.course.files.cell_digests import digest_of
from labkit.course.files.cell_kinds import exercise_of, kind_of
from labkit.course.files.changes import CHANGED, RELAXED, REWORDED, Change, changes_path, changes_text
from labkit.course.files.lab_contents import Lab
from labkit.course.files.notebook_file import NotANotebook
from labkit.course.program.projects.project import project_of
from labkit.course.update import files
from labkit.course.update.cells import DigestedCell, cells_of
from labkit.course.update.history import Digests
from labkit.course.update.merge import Merged
from labkit.course.update.notebook_plan import NotebookPlan, ReleasedNotebook, plan_update
from labkit.course.update.notices import Notice, fresh_command
from labkit.course.update.outdated import Outdated
from labkit.course.update.released_ids import answers_in, has_lost_ids
from labkit.course.update.revisions import (
    Revision,
    read_revisions,
    requirements_changed,
)
from labkit.course.update.stamp import Stamp, read_stamp, stamped
from labkit.nodes.plain_data.plain_text import counted

MINOR_VERSION_WITH_IDS = 5
"""Cell ids need at least notebook format 4.5."""

SENTENCES = {
    CHANGED: "the requirements of {} have changed.",
    RELAXED: "more answers are now allowed for {}; a correct answer is still correct.",
}
"""The message for each kind of change to an exercise that needs the learner's attention."""


def update_notebook(
    release: ReleasedNotebook,
    target: Path,
    backups: Path,
    recorded: Digests,
    renames: Mapping[str, str],
    *,
    downgrade: bool,
) -> Iterator[Notice]:
    """Merge `release` into the learner's file `target`, after copying that into the folder `backups`.

    `recorded` has the digests of the cell versions that updates may have written to this notebook.
    `renames` has the old imports to migrate. With `downgrade`, the release may be older than the notebook.
    `target` is written only if it must change.
    """
    modified_ns = target.stat().st_mtime_ns
    try:
        old_cells = cells_of(target)
    except ValueError as error:
        yield Notice(unreadable_message(target, backups, error))
        return
    content = target.read_bytes()
    notebook = json.loads(content)

    plan = plan_update(target, old_cells, read_stamp(notebook), release, recorded, renames)
    if not plan.is_needed():
        return
    if refusal := plan.reason_not_to_write(downgrade=downgrade):
        yield Notice(refusal)
        return

    back_up(target, content, backups)
    if plan.outdated.cells or plan.stamp.outdated:  # outdated now, or after the previous update
        write_changes(target, backups, plan.outdated.cells, plan.outdated.changes)
    updated = _updated_content(notebook, release, plan.merged, plan.outdated)
    if target.stat().st_mtime_ns != modified_ns or target.read_bytes() != content:
        yield Notice(f"{target.name} was saved during the update and is unchanged. Run labkit lab again.")
        return
    files.write(target, updated)
    yield from _describe_update(plan)


def _describe_update(plan: NotebookPlan) -> Iterator[Notice]:
    target = plan.target
    release = plan.release
    yield summary_notice(target, plan.merged, plan.outdated.to_report, plan.migrated_count)
    yield from conflict_notices(target, plan.outdated.to_report)
    yield from unmatched_cell_notices(target.name, plan.old_cells, plan.merged)
    exercises = answered_elsewhere(
        release.path.parent, target.parent, release.cells, plan.old_cells, plan.merged
    )
    if exercises:
        yield replaced_stub_notice(target.name, exercises)


def back_up(path: Path, content: bytes, backups: Path) -> None:
    """Save a file's `content` in the folder `backups`, under a name that depends on the content."""
    short_digest = digest_of(content)[:8]
    files.write(backups / f"{path.stem}-{short_digest}{path.suffix}", content, like=path)


def _updated_content(
    notebook: Mapping[str, Any], release: ReleasedNotebook, merged: Merged, outdated: Outdated
) -> bytes:
    """Serialize the learner's `notebook` with the merged cells and the new release's stamp."""
    minor_version = notebook.get("nbformat_minor")
    if not isinstance(minor_version, int) or minor_version < MINOR_VERSION_WITH_IDS:
        minor_version = MINOR_VERSION_WITH_IDS
    outdated_ids = [cell.id for cell in outdated.cells]
    stamp = Stamp(release.version, release.digests, outdated_ids, outdated.answered_stubs)
    return stamped({**notebook, "cells": merged.cells, "nbformat_minor": minor_version}, stamp)


def write_changes(
    target: Path, backups: Path, outdated: Sequence[DigestedCell], changes: Mapping[str, Change] | None = None
) -> None:
    """Back up the changes page of `target`, then rewrite the page, or delete it if no cell is outdated."""
    page = changes_path(target)
    content = changes_text(target.name, {cell.id: cell.source for cell in outdated}, changes).encode()
    old = page.read_bytes() if page.is_file() else None
    if old is not None and old != content:
        back_up(page, old, backups)
    if not outdated:
        page.unlink(missing_ok=True)
    elif old != content:
        files.write(page, content)


# -- Notices for the learner -----------------------------------------------------------------------


def summary_notice(target: Path, merged: Merged, conflicts: Mapping[str, str], migrated_count: int) -> Notice:
    """Count the changed cells, and name the exercises that were only reworded."""
    ids_by_action = {"updated": merged.updated, "added": merged.added, "removed": merged.removed}
    counts = [f"{counted(len(ids), 'cell')} {action}" for action, ids in ids_by_action.items() if ids]
    if migrated_count:
        counts.append(f"old imports replaced in {counted(migrated_count, 'cell')}")
    summary = ", ".join(counts) or "updated"
    if reworded := _exercises_with_change(conflicts, REWORDED):
        summary += (
            f"; only the wording of {_exercise_phrase(reworded)} is new (see {changes_path(target).name})"
        )
    return Notice(f"{target.name}: {summary}", routine=True, backed_up=True)


def conflict_notices(target: Path, conflicts: Mapping[str, str]) -> Iterator[Notice]:
    """Point to the changes page for each kind of conflict that needs the learner's attention."""
    page = changes_path(target).name
    for kind, template in SENTENCES.items():
        if cell_ids := _exercises_with_change(conflicts, kind):
            sentence = template.format(_exercise_phrase(cell_ids))
            yield Notice(f"{target.name}: {sentence} Your code was kept; the new text is in {page}.")

    other_ids = [cell_id for cell_id in conflicts if kind_of(cell_id) != "ex"]
    if other_ids:
        cells = counted(len(other_ids), "cell")
        yield Notice(f"{target.name}: kept your version of {cells}; the new text is in {page}.")


def unmatched_cell_notices(name: str, old_cells: Sequence[DigestedCell], merged: Merged) -> Iterator[Notice]:
    """Report the cells that were kept although the course has removed them, or does not recognise them."""
    if merged.orphaned:
        cells = counted(len(merged.orphaned), "edited cell")
        yield Notice(f"{name}: kept {cells} that the course no longer has. Delete what you do not need.")
    if has_lost_ids(old_cells) and merged.learners_own:
        yield Notice(
            f"{name} had lost its cell ids, so cells were matched by their text. "
            f"{counted(len(merged.learners_own), 'unrecognised cell')} kept as your own."
        )


def replaced_stub_notice(name: str, cell_ids: Sequence[str]) -> Notice:
    """Report new requirements of exercises that the learner answered outside their cells."""
    return Notice(
        f"{name}: the requirements of {_exercise_phrase(cell_ids)} have changed. "
        "Your code was kept; the new text is in the notebook."
    )


def _exercises_with_change(conflicts: Mapping[str, str], kind: str) -> list[str]:
    return [cell_id for cell_id in conflicts if kind_of(cell_id) == "ex" and conflicts[cell_id] == kind]


def _exercise_phrase(ids: Sequence[str]) -> str:
    """Format exercise cell ids as a phrase such as "exercises 1.1, 1.2"."""
    noun = "exercises" if len(ids) > 1 else "exercise"
    numbers = ", ".join(exercise_of(cell_id) or "" for cell_id in ids)
    return f"{noun} {numbers}"


def unreadable_message(target: Path, backups: Path, error: ValueError) -> str:
    """Return a message that explains why the notebook is unreadable and how to get a working copy."""
    copies = [
        *backups.glob(f"{target.stem}-*.ipynb"),
        *target.parent.glob(f".ipynb_checkpoints/{target.stem}-checkpoint.ipynb"),
    ]
    nonempty = (copy for copy in copies if copy.stat().st_size)
    latest = max(nonempty, key=lambda copy: copy.stat().st_mtime, default=None)
    cause = error.problem if isinstance(error, NotANotebook) else f"{str(error).rstrip('.')}."
    restore = f" The latest backup is {latest}." if latest else ""
    return f"{cause} It was not updated.{restore} For a fresh copy, run: {fresh_command(target)}"


# -- Changed exercises that were answered outside their stubs --------------------------------------


def answered_elsewhere(
    lab_folder: Path,
    learners_folder: Path,
    release: Sequence[DigestedCell],
    old_cells: Sequence[DigestedCell],
    merged: Merged,
) -> list[str]:
    """Return the cell ids of exercises that were answered outside the stub and have changed requirements.

    `release` holds the cells of the new notebook, and `lab_folder` is its folder in the new course.
    `old_cells` is the learner's notebook before the merge, and `learners_folder` is its folder.

    A learner may leave an exercise's stub unedited, and write the answer in a new cell or, in a project lab,
    in a Python file. The merge then simply replaces the stub, although the answer may no longer meet its
    requirements. ``update_notebook`` warns about these exercises.
    """
    new_stubs = [cell for cell in release if cell.id in merged.updated and kind_of(cell.id) == "ex"]
    if not new_stubs:
        return []
    lab_id = lab_folder.name[:2]  # "09" for 09_raft
    project = project_of(Lab(lab_id, lab_folder))
    revisions_by_exercise = read_revisions(lab_folder)
    has_project_file = project is not None and (learners_folder / project.file).exists()
    answered = _answered_in_added_cells(merged)

    cell_ids = []
    for stub in new_stubs:
        exercise = exercise_of(stub.id) or ""  # "9.2" for the cell "ex-09-2"
        is_answered = has_project_file or exercise in answered
        if is_answered and _has_new_requirements(stub, old_cells, revisions_by_exercise.get(exercise, [])):
            cell_ids.append(stub.id)
    return cell_ids


def _answered_in_added_cells(merged: Merged) -> set[str]:
    exercises: set[str] = set()
    for raw in merged.cells:
        if raw["id"] in merged.learners_own:
            exercises.update(answers_in(raw))
    return exercises


def _has_new_requirements(
    stub: DigestedCell, old_cells: Sequence[DigestedCell], revisions: Sequence[Revision]
) -> bool:
    """Whether `stub` changes the requirements of the stub that it replaces among `old_cells`."""
    for old_stub in old_cells:
        if old_stub.id == stub.id:
            return requirements_changed(revisions, old_stub.source, old_stub.digest, stub.source)
    return requirements_changed(revisions, old_stub="", old_digest="", new_stub=stub.source)
