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
from pathlib import Path
from typing import Any

from labkit.command.update import files
from labkit.command.update.cells import DigestedCell, cells_of, digest_of
from labkit.command.update.history import Digests
from labkit.command.update.merge import Merged
from labkit.command.update.notebook_notices import (
    conflict_notices,
    replaced_stub_notice,
    summary_notice,
    unmatched_cell_notices,
    unreadable_message,
)
from labkit.command.update.notebook_plan import NotebookPlan, ReleasedNotebook, plan_update
from labkit.command.update.notices import Notice
from labkit.command.update.outdated import Outdated
from labkit.command.update.replaced_stubs import answered_elsewhere
from labkit.command.update.stamp import Stamp, read_stamp, stamped
from labkit.notebook.course.changes import Change, changes_path, changes_text

MINOR_VERSION_WITH_IDS = 5
"""Cell ids need at least notebook format 4.5."""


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

    plan = plan_update(target, old_cells, read_stamp(notebook), release, recorded)
    if not plan.is_needed():
        return
    if refusal := plan.reason_not_to_write(downgrade=downgrade):
        yield Notice(refusal)
        return

    _back_up(target, content, backups)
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
    yield summary_notice(target, plan.merged, plan.outdated.to_report)
    yield from conflict_notices(target, plan.outdated.to_report)
    yield from unmatched_cell_notices(target.name, plan.old_cells, plan.merged)
    exercises = answered_elsewhere(
        release.path.parent, target.parent, release.cells, plan.old_cells, plan.merged
    )
    if exercises:
        yield replaced_stub_notice(target.name, exercises)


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
