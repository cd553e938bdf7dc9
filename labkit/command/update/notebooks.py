"""Update one notebook in a learner's folder: merge it, back it up, write it and report the result.

The *stamp* in a notebook's metadata records the release that the notebook is based on. A cell is *outdated*
if both the learner and a release have changed it. The learner's version stays in the notebook, and the new
text goes to the *changes page*, a Markdown file next to the notebook.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from labkit.command.update import files
from labkit.command.update.cells import Known, cells_of, mark, was_released_as
from labkit.command.update.history import CellHistory, Digests, combined, read_history
from labkit.command.update.merge import Merged, merge
from labkit.command.update.notices import Notice, fresh_command
from labkit.command.update.origins import is_stripped
from labkit.command.update.outdated import answered_elsewhere, find_outdated
from labkit.command.update.record import is_newer
from labkit.command.update.stamp import Stamp, read_stamp, stamped
from labkit.nodes.plain import counted
from labkit.notebook.course.cells import NotANotebook, exercise_of, kind_of
from labkit.notebook.course.changes import CHANGED, RELAXED, REWORDED, Change, changes_path, changes_text

SENTENCES = {
    CHANGED: "the requirements of {} have changed.",
    RELAXED: "more answers are now allowed for {}; a correct answer is still correct.",
}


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
    modified = target.stat().st_mtime_ns
    try:
        mine = cells_of(target)
    except ValueError as error:
        yield Notice(_unreadable(target, backups, error))
        return
    content = target.read_bytes()
    notebook = json.loads(content)
    stamp = read_stamp(notebook)
    history = read_history(release.path.parent).get(release.path.name, CellHistory())
    base = stamp.cells or _assumed_base(mine, history)
    merged = merge(mine, release.cells, base, combined(history.digests, known))
    outdated = find_outdated(release.path.parent, release.cells, merged, stamp)
    # Older labkit versions reported rewordings as changed requirements, so regenerate their changes pages.
    relabel = bool(outdated.written) and not stamp.written and changes_path(target).is_file()
    if not (outdated.news or relabel or _has_changes(mine, stamp, release, merged)):
        return
    if refusal := _refusal(target, mine, stamp, release, merged, downgrade=downgrade):
        yield Notice(refusal)
        return

    files.write(backups / f"{target.stem}-{mark(content)[:8]}.ipynb", content, like=target)
    if outdated.cells or stamp.outdated:
        write_changes(target, backups, outdated.cells, outdated.changes)
    notebook |= {"cells": merged.cells, "nbformat_minor": _minor_version(notebook.get("nbformat_minor"))}
    ids = [cell.id for cell in outdated.cells]
    updated = stamped(notebook, Stamp(release.version, release.digests, ids, outdated.written))
    if target.stat().st_mtime_ns != modified or target.read_bytes() != content:
        yield Notice(f"{target.name} was saved during the update and is unchanged. Run labkit lab again.")
        return
    files.write(target, updated)
    yield from _report(target, mine, merged, outdated.news)
    if exercises := answered_elsewhere(release.path.parent, target.parent, release.cells, mine, merged):
        yield Notice(
            f"{target.name}: the requirements of {_named(exercises)} have changed. "
            "Your code was kept; the new text is in the notebook."
        )


def _assumed_base(mine: Sequence[Known], history: CellHistory) -> dict[str, str]:
    """Infer the merge base of a notebook without a stamp: the first release's ids, with empty digests.

    If an unedited cell's text is not in the history, the notebook came from an unknown build. In that case,
    return an empty base, so that missing cells are added instead of being treated as deleted by the learner.
    """
    unedited = (cell for cell in mine if cell.id in history.digests and was_released_as(cell, cell.source))
    if any(cell.mark not in history.digests[cell.id] and kind_of(cell.id) != "ex" for cell in unedited):
        return {}
    return dict.fromkeys(history.first_ids, "")


def _has_changes(mine: Sequence[Known], stamp: Stamp, release: ReleasedNotebook, merged: Merged) -> bool:
    """Whether the release changes this notebook.

    An unaffected notebook must not be rewritten, because that would undo any reordering of its cells.
    """
    if merged.corrected or merged.added or merged.removed or merged.orphaned:
        return True
    points = {cell.id: cell.nbgrader.get("points") for cell in release.cells}
    if any(
        cell.nbgrader and cell.nbgrader.get("points") != points[cell.id] for cell in mine if cell.id in points
    ):
        return True
    if stamp.cells:
        return list(stamp.cells.items()) != list(release.digests.items())
    return [cell.raw["source"] for cell in mine] != [raw["source"] for raw in merged.cells]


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
    if is_stripped(mine) and 2 * len(merged.own) > len(mine):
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
        files.write(backups / f"{page.stem}-{mark(old)[:8]}.md", old, like=page)
    if not outdated:
        page.unlink(missing_ok=True)
    elif old != content:
        files.write(page, content)


def _minor_version(minor: object) -> int:
    """Return the notebook format's minor version. Cell ids need at least format 4.5."""
    return max(minor, 5) if isinstance(minor, int) else 5


def _report(target: Path, mine: Sequence[Known], merged: Merged, news: Mapping[str, str]) -> Iterator[Notice]:
    name, page = target.name, changes_path(target).name
    counts = {"updated": merged.corrected, "added": merged.added, "removed": merged.removed}
    summary = ", ".join(f"{counted(len(ids), 'cell')} {what}" for what, ids in counts.items() if ids)
    exercises = [id for id in news if kind_of(id) == "ex"]
    reworded = [id for id in exercises if news[id] == REWORDED]
    wording = f"; only the wording of {_named(reworded)} is new (see {page})" if reworded else ""
    yield Notice(f"{name}: {summary or 'updated'}{wording}", routine=True, backed_up=True)
    for kind, sentence in SENTENCES.items():
        if ids := [id for id in exercises if news[id] == kind]:
            yield Notice(
                f"{name}: {sentence.format(_named(ids))} Your code was kept; the new text is in {page}."
            )
    if others := len(news) - len(exercises):
        yield Notice(f"{name}: kept your version of {counted(others, 'cell')}; the new text is in {page}.")
    if merged.orphaned:
        cells = counted(len(merged.orphaned), "edited cell")
        yield Notice(f"{name}: kept {cells} that the course no longer has. Delete what you do not need.")
    if is_stripped(mine) and merged.own:
        yield Notice(
            f"{name} had lost its cell ids, so cells were matched by their text. "
            f"{counted(len(merged.own), 'unrecognised cell')} kept as your own."
        )


def _named(ids: Sequence[str]) -> str:
    """Format exercise cell ids as a phrase such as "exercises 1.1, 1.2"."""
    return f"exercise{'s' * (len(ids) > 1)} {', '.join(exercise_of(id) or '' for id in ids)}"


def _unreadable(target: Path, backups: Path, error: ValueError) -> str:
    """Return a message that explains why the notebook is unreadable and how to get a working copy."""
    copies = [
        *backups.glob(f"{target.stem}-*.ipynb"),
        *target.parent.glob(f".ipynb_checkpoints/{target.stem}-checkpoint.ipynb"),
    ]
    latest = max((p for p in copies if p.stat().st_size), key=lambda p: p.stat().st_mtime, default=None)
    cause = error.problem if isinstance(error, NotANotebook) else str(error)
    restore = f" The latest backup is {latest}." if latest else ""
    return f"{cause} It was not updated.{restore} For a fresh copy, run: {fresh_command(target)}"
