"""Update one notebook in a learner's folder: merge it, back it up, write it and report the result.

``FolderUpdate`` calls ``update_notebook`` for each of the course's notebooks that the learner has already.
Updating ``NAME.ipynb`` may write these files, in this order:

1. A backup, ``NAME-<digest>.ipynb``.
2. The *changes page*, ``NAME-changes.md``. It has the new text of the *outdated* cells, which could not be
   replaced because the learner has edited them. An earlier page is backed up too.
3. The merged notebook, with a new *stamp*: metadata that records the release that it is now based on.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labkit.command.update import files
from labkit.command.update.cells import DigestedCell, cells_of, digest_of, was_released_as
from labkit.command.update.history import CellHistory, Digests, combined, read_history
from labkit.command.update.merge import Merged, merge
from labkit.command.update.notebook_notices import (
    conflict_notices,
    replaced_stub_notice,
    summary_notice,
    unmatched_cell_notices,
    unreadable_message,
)
from labkit.command.update.notices import Notice, fresh_command
from labkit.command.update.origins import has_lost_ids
from labkit.command.update.outdated import Outdated, find_outdated
from labkit.command.update.record import is_newer
from labkit.command.update.replaced_stubs import answered_elsewhere
from labkit.command.update.stamp import Stamp, read_stamp, stamped
from labkit.notebook.course.cells import kind_of
from labkit.notebook.course.changes import Change, changes_path, changes_text

MINOR_VERSION_WITH_IDS = 5
"""Cell ids need at least notebook format 4.5."""


@dataclass(frozen=True)
class ReleasedNotebook:
    """A notebook in the installed course."""

    path: Path
    version: str
    cells: Sequence[DigestedCell]

    @property
    def digests(self) -> dict[str, str]:
        """The digest of each cell, by id and in order."""
        return {cell.id: cell.digest for cell in self.cells}

    def fresh_copy(self) -> bytes:
        """Return the unedited notebook's bytes, with the release stamp added to its metadata."""
        return stamped(json.loads(self.path.read_bytes()), Stamp(self.version, self.digests))


def update_notebook(
    release: ReleasedNotebook, target: Path, backups: Path, recorded: Digests, *, downgrade: bool
) -> Iterator[Notice]:
    """Merge `release` into the learner's file `target`, after copying that into the folder `backups`.

    `recorded` has the digests of the cell versions that updates may have written to this notebook. With
    `downgrade`, the release may be older than the notebook. `target` is written only if it must change.
    """
    modified_ns = target.stat().st_mtime_ns
    try:
        old_cells = cells_of(target)
    except ValueError as error:
        yield Notice(unreadable_message(target, backups, error))
        return
    content = target.read_bytes()
    notebook = json.loads(content)
    stamp = read_stamp(notebook)

    merged = _merge_release(old_cells, stamp, release, recorded)
    outdated = find_outdated(release.path.parent, release.cells, merged, stamp)
    has_legacy_page = _has_legacy_changes_page(target, stamp, outdated)
    needs_update = outdated.to_report or has_legacy_page or _has_changes(old_cells, stamp, release, merged)
    if not needs_update:
        return
    if refusal := _reason_not_to_write(target, old_cells, stamp, release, merged, downgrade=downgrade):
        yield Notice(refusal)
        return

    _back_up(target, content, backups)
    if outdated.cells or stamp.outdated:
        write_changes(target, backups, outdated.cells, outdated.changes)
    updated = _updated_content(notebook, release, merged, outdated)
    if target.stat().st_mtime_ns != modified_ns or target.read_bytes() != content:
        yield Notice(f"{target.name} was saved during the update and is unchanged. Run labkit lab again.")
        return
    files.write(target, updated)

    yield summary_notice(target, merged, outdated.to_report)
    yield from conflict_notices(target, outdated.to_report)
    yield from unmatched_cell_notices(target.name, old_cells, merged)
    if exercises := answered_elsewhere(release.path.parent, target.parent, release.cells, old_cells, merged):
        yield replaced_stub_notice(target.name, exercises)


def _merge_release(
    old_cells: Sequence[DigestedCell], stamp: Stamp, release: ReleasedNotebook, recorded: Digests
) -> Merged:
    history = read_history(release.path.parent).get(release.path.name, CellHistory())
    base = stamp.cells or _assumed_base(old_cells, history)
    return merge(old_cells, release.cells, base, combined(history.digests, recorded))


def _has_legacy_changes_page(target: Path, stamp: Stamp, outdated: Outdated) -> bool:
    """Whether the changes page is from an older labkit, which reported rewordings as changed requirements."""
    # That labkit did not record in the stamp which starter code each outdated answer was written for.
    return bool(outdated.answered_stubs) and not stamp.answered_stubs and changes_path(target).is_file()


def _back_up(path: Path, content: bytes, backups: Path) -> None:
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


def _assumed_base(old_cells: Sequence[DigestedCell], history: CellHistory) -> dict[str, str]:
    """Infer the merge base of a notebook without a stamp: the first release's ids, with empty digests.

    If an unedited cell's text is not in the history, the notebook came from an unknown build. In that case,
    return an empty base, so that missing cells are added instead of being treated as deleted by the learner.
    """
    for cell in old_cells:
        is_unedited = cell.id in history.digests and was_released_as(cell, cell.source)
        if is_unedited and cell.digest not in history.digests[cell.id] and kind_of(cell.id) != "ex":
            return {}
    return dict.fromkeys(history.first_ids, "")


def _has_changes(
    old_cells: Sequence[DigestedCell], stamp: Stamp, release: ReleasedNotebook, merged: Merged
) -> bool:
    """Whether the release changes this notebook.

    An unaffected notebook must not be rewritten, because that would undo any reordering of its cells.
    """
    if merged.updated or merged.added or merged.removed or merged.orphaned:
        return True
    if _has_changed_points(old_cells, release):
        return True
    if stamp.cells:
        return list(stamp.cells.items()) != list(release.digests.items())  # the order counts too
    return [cell.raw["source"] for cell in old_cells] != [raw["source"] for raw in merged.cells]


def _has_changed_points(old_cells: Sequence[DigestedCell], release: ReleasedNotebook) -> bool:
    """Whether the release changes the points in any cell's nbgrader metadata."""
    points = {cell.id: cell.nbgrader.get("points") for cell in release.cells}
    comparable = [cell for cell in old_cells if cell.id in points and cell.nbgrader]
    return any(cell.nbgrader.get("points") != points[cell.id] for cell in comparable)


def _reason_not_to_write(
    target: Path,
    old_cells: Sequence[DigestedCell],
    stamp: Stamp,
    release: ReleasedNotebook,
    merged: Merged,
    *,
    downgrade: bool,
) -> str:
    """Return the reason why the merged notebook is unsafe to write, or an empty string if it is safe."""
    if is_newer(stamp.version, release.version) and not downgrade:
        return (
            f"{target.name} comes from labkit {stamp.version}, but the older {release.version} is "
            "installed, so it was not changed. Upgrade labkit, or run labkit lab --downgrade."
        )
    is_mostly_unknown = 2 * len(merged.learners_own) > len(old_cells)
    if has_lost_ids(old_cells) and is_mostly_unknown:
        return (
            f"{target.name} was not updated: it has no cell ids from the course, and most of its text is "
            f"unknown. To get a fresh copy and keep yours next to it, run: {fresh_command(target)}"
        )
    return ""


def write_changes(
    target: Path, backups: Path, outdated: Sequence[DigestedCell], changes: Mapping[str, Change] | None = None
) -> None:
    """Back up the changes page of `target`, then rewrite the page, or delete it if no cell is outdated."""
    page = changes_path(target)
    content = changes_text(target.name, {cell.id: cell.source for cell in outdated}, changes).encode()
    old = page.read_bytes() if page.is_file() else None
    if old is not None and old != content:
        _back_up(page, old, backups)
    if not outdated:
        page.unlink(missing_ok=True)
    elif old != content:
        files.write(page, content)
