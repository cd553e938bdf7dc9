"""Update one notebook in a learner's folder: merge it, back it up, write it and report the result.

The *stamp* in a notebook's metadata records the release that the notebook is based on. A cell is *outdated*
if both the learner and a release have changed it. The learner's version stays in the notebook, and the new
text goes to the *changes page*, a Markdown file next to the notebook.

In this module, `target` is the learner's file, and `mine` holds its cells before the merge.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labkit.command.update import files
from labkit.command.update.cells import Known, cells_of, mark, was_released_as
from labkit.command.update.history import CellHistory, Digests, combined, read_history
from labkit.command.update.merge import Merged, merge
from labkit.command.update.notices import Notice, fresh_command
from labkit.command.update.origins import is_stripped
from labkit.command.update.outdated import Outdated, answered_elsewhere, find_outdated
from labkit.command.update.record import is_newer
from labkit.command.update.stamp import Stamp, read_stamp, stamped
from labkit.nodes.plain import counted
from labkit.notebook.course.cells import NotANotebook, exercise_of, kind_of
from labkit.notebook.course.changes import CHANGED, RELAXED, REWORDED, Change, changes_path, changes_text

SENTENCES = {
    CHANGED: "the requirements of {} have changed.",
    RELAXED: "more answers are now allowed for {}; a correct answer is still correct.",
}
"""The message for each kind of change to an exercise that needs the learner's attention."""
MINOR_VERSION_WITH_IDS = 5
"""Cell ids need at least notebook format 4.5."""


@dataclass(frozen=True)
class ReleasedNotebook:
    """A notebook in the installed course."""

    path: Path
    version: str
    cells: Sequence[Known]

    @property
    def digests(self) -> dict[str, str]:
        """The digest of each cell, by id and in order."""
        return {cell.id: cell.mark for cell in self.cells}

    def fresh_copy(self) -> bytes:
        """Return the unedited notebook's bytes, with the release stamp added to its metadata."""
        return stamped(json.loads(self.path.read_bytes()), Stamp(self.version, self.digests))


def update_notebook(
    release: ReleasedNotebook, target: Path, backups: Path, known: Digests, *, downgrade: bool
) -> Iterator[Notice]:
    """Merge `release` into `target`, after copying `target` into the folder `backups`.

    `known` holds cell digests from the folder's update record. `target` is written only if it must change.
    """
    modified_ns = target.stat().st_mtime_ns
    try:
        mine = cells_of(target)
    except ValueError as error:
        yield Notice(_unreadable_message(target, backups, error))
        return
    content = target.read_bytes()
    notebook = json.loads(content)
    stamp = read_stamp(notebook)

    merged = _merge_release(mine, stamp, release, known)
    outdated = find_outdated(release.path.parent, release.cells, merged, stamp)
    has_old_page = _has_unclassified_page(target, stamp, outdated)
    if not (outdated.news or has_old_page or _has_changes(mine, stamp, release, merged)):
        return
    if refusal := _refusal(target, mine, stamp, release, merged, downgrade=downgrade):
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

    yield _summary_notice(target, merged, outdated.news)
    yield from _conflict_notices(target, outdated.news)
    yield from _unmatched_cell_notices(target.name, mine, merged)
    if exercises := answered_elsewhere(release.path.parent, target.parent, release.cells, mine, merged):
        yield Notice(
            f"{target.name}: the requirements of {_exercise_phrase(exercises)} have changed. "
            "Your code was kept; the new text is in the notebook."
        )


def _merge_release(mine: Sequence[Known], stamp: Stamp, release: ReleasedNotebook, known: Digests) -> Merged:
    history = read_history(release.path.parent).get(release.path.name, CellHistory())
    base = stamp.cells or _assumed_base(mine, history)
    return merge(mine, release.cells, base, combined(history.digests, known))


def _has_unclassified_page(target: Path, stamp: Stamp, outdated: Outdated) -> bool:
    """Whether the changes page is from an older labkit, which reported rewordings as changed requirements."""
    return bool(outdated.written) and not stamp.written and changes_path(target).is_file()


def _back_up(path: Path, content: bytes, backups: Path) -> None:
    """Save a file's `content` in the folder `backups`, under a name that depends on the content."""
    short_digest = mark(content)[:8]
    files.write(backups / f"{path.stem}-{short_digest}{path.suffix}", content, like=path)


def _updated_content(
    notebook: Mapping[str, Any], release: ReleasedNotebook, merged: Merged, outdated: Outdated
) -> bytes:
    """Serialize the learner's `notebook` with the merged cells and the new release's stamp."""
    minor_version = notebook.get("nbformat_minor")
    if not isinstance(minor_version, int) or minor_version < MINOR_VERSION_WITH_IDS:
        minor_version = MINOR_VERSION_WITH_IDS
    outdated_ids = [cell.id for cell in outdated.cells]
    stamp = Stamp(release.version, release.digests, outdated_ids, outdated.written)
    return stamped({**notebook, "cells": merged.cells, "nbformat_minor": minor_version}, stamp)


def _assumed_base(mine: Sequence[Known], history: CellHistory) -> dict[str, str]:
    """Infer the merge base of a notebook without a stamp: the first release's ids, with empty digests.

    If an unedited cell's text is not in the history, the notebook came from an unknown build. In that case,
    return an empty base, so that missing cells are added instead of being treated as deleted by the learner.
    """
    for cell in mine:
        is_unedited = cell.id in history.digests and was_released_as(cell, cell.source)
        if is_unedited and cell.mark not in history.digests[cell.id] and kind_of(cell.id) != "ex":
            return {}
    return dict.fromkeys(history.first_ids, "")


def _has_changes(mine: Sequence[Known], stamp: Stamp, release: ReleasedNotebook, merged: Merged) -> bool:
    """Whether the release changes this notebook.

    An unaffected notebook must not be rewritten, because that would undo any reordering of its cells.
    """
    if merged.corrected or merged.added or merged.removed or merged.orphaned:
        return True
    if _has_other_points(mine, release):
        return True
    if stamp.cells:
        return list(stamp.cells.items()) != list(release.digests.items())  # the order counts too
    return [cell.raw["source"] for cell in mine] != [raw["source"] for raw in merged.cells]


def _has_other_points(mine: Sequence[Known], release: ReleasedNotebook) -> bool:
    """Whether the release changes the points in any cell's nbgrader metadata."""
    points = {cell.id: cell.nbgrader.get("points") for cell in release.cells}
    comparable = [cell for cell in mine if cell.id in points and cell.nbgrader]
    return any(cell.nbgrader.get("points") != points[cell.id] for cell in comparable)


def _refusal(
    target: Path,
    mine: Sequence[Known],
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
    is_mostly_unknown = 2 * len(merged.own) > len(mine)
    if is_stripped(mine) and is_mostly_unknown:
        return (
            f"{target.name} was not updated: it has no cell ids from the course, and most of its text is "
            f"unknown. To get a fresh copy and keep yours next to it, run: {fresh_command(target)}"
        )
    return ""


def write_changes(
    target: Path, backups: Path, outdated: Sequence[Known], changes: Mapping[str, Change] | None = None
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


def _summary_notice(target: Path, merged: Merged, news: Mapping[str, str]) -> Notice:
    """Count the changed cells. `news` has the kind of change of each newly outdated cell, by id."""
    ids_by_action = {"updated": merged.corrected, "added": merged.added, "removed": merged.removed}
    counts = [f"{counted(len(ids), 'cell')} {action}" for action, ids in ids_by_action.items() if ids]
    summary = ", ".join(counts) or "updated"
    if reworded := _exercises_with_change(news, REWORDED):
        summary += (
            f"; only the wording of {_exercise_phrase(reworded)} is new (see {changes_path(target).name})"
        )
    return Notice(f"{target.name}: {summary}", routine=True, backed_up=True)


def _conflict_notices(target: Path, news: Mapping[str, str]) -> Iterator[Notice]:
    """Point to the changes page for the newly outdated cells."""
    page = changes_path(target).name
    for kind, template in SENTENCES.items():
        if cell_ids := _exercises_with_change(news, kind):
            sentence = template.format(_exercise_phrase(cell_ids))
            yield Notice(f"{target.name}: {sentence} Your code was kept; the new text is in {page}.")

    other_ids = [cell_id for cell_id in news if kind_of(cell_id) != "ex"]
    if other_ids:
        cells = counted(len(other_ids), "cell")
        yield Notice(f"{target.name}: kept your version of {cells}; the new text is in {page}.")


def _unmatched_cell_notices(name: str, mine: Sequence[Known], merged: Merged) -> Iterator[Notice]:
    if merged.orphaned:
        cells = counted(len(merged.orphaned), "edited cell")
        yield Notice(f"{name}: kept {cells} that the course no longer has. Delete what you do not need.")
    if is_stripped(mine) and merged.own:
        yield Notice(
            f"{name} had lost its cell ids, so cells were matched by their text. "
            f"{counted(len(merged.own), 'unrecognised cell')} kept as your own."
        )


def _exercises_with_change(news: Mapping[str, str], kind: str) -> list[str]:
    return [cell_id for cell_id in news if kind_of(cell_id) == "ex" and news[cell_id] == kind]


def _exercise_phrase(ids: Sequence[str]) -> str:
    """Format exercise cell ids as a phrase such as "exercises 1.1, 1.2"."""
    noun = "exercises" if len(ids) > 1 else "exercise"
    numbers = ", ".join(exercise_of(cell_id) or "" for cell_id in ids)
    return f"{noun} {numbers}"


def _unreadable_message(target: Path, backups: Path, error: ValueError) -> str:
    """Return a message that explains why the notebook is unreadable and how to get a working copy."""
    copies = [
        *backups.glob(f"{target.stem}-*.ipynb"),
        *target.parent.glob(f".ipynb_checkpoints/{target.stem}-checkpoint.ipynb"),
    ]
    nonempty = (copy for copy in copies if copy.stat().st_size)
    latest = max(nonempty, key=lambda copy: copy.stat().st_mtime, default=None)
    cause = error.problem if isinstance(error, NotANotebook) else str(error)
    restore = f" The latest backup is {latest}." if latest else ""
    return f"{cause} It was not updated.{restore} For a fresh copy, run: {fresh_command(target)}"
