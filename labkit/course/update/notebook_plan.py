"""Work out how a new release changes one of the learner's notebooks, without writing anything."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from labkit.course.files.cell_kinds import kind_of
from labkit.course.files.changes import changes_path
from labkit.course.update.cells import DigestedCell, source_of, was_released_as
from labkit.course.update.history import CellHistory, Digests, combined, read_history
from labkit.course.update.merge import Merged, merge
from labkit.course.update.notices import fresh_command
from labkit.course.update.old_imports import migrated_cell
from labkit.course.update.outdated import Outdated, find_outdated
from labkit.course.update.record import is_newer
from labkit.course.update.released_ids import has_lost_ids, id_in_metadata
from labkit.course.update.stamp import Stamp, stamped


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


def plan_update(
    target: Path,
    old_cells: Sequence[DigestedCell],
    stamp: Stamp,
    release: ReleasedNotebook,
    recorded: Digests,
    renames: Mapping[str, str],
) -> NotebookPlan:
    """Merge `release` into the cells of the learner's file `target`.

    A cell counts as unedited if it matches any released version: one in the course's history file, or one
    that earlier updates have `recorded` in the learner's folder. The imports in all other cells are migrated
    according to `renames`.
    """
    history = read_history(release.path.parent).get(release.path.name, CellHistory())
    received = stamp.cells or _assumed_base(old_cells, history)
    released_versions = combined(history.digests, recorded)
    merged = merge(old_cells, release.cells, received, released_versions)
    outdated = find_outdated(release.path.parent, release.cells, merged, stamp)
    plan = NotebookPlan(target, old_cells, stamp, release, merged, outdated)
    if plan.is_needed():
        return _with_current_imports(plan, renames)

    unlocked = _unlocked(old_cells, release)
    # Keep the learner's order of the cells. If a tool has removed their ids, only the merge restores them.
    has_ids = all("id" in raw for raw in unlocked)
    unlocks_cells = unlocked != [cell.raw for cell in old_cells]
    in_place = replace(plan, merged=Merged(unlocked) if has_ids else merged, unlocks_cells=unlocks_cells)
    in_place = _with_current_imports(in_place, renames)
    return in_place if unlocks_cells or in_place.migrated_count else plan


def _with_current_imports(plan: NotebookPlan, renames: Mapping[str, str]) -> NotebookPlan:
    """Migrate the merged cells, except those with a released text, which would then look edited."""
    released = {cell.source for cell in plan.release.cells}
    cells = [raw if source_of(raw) in released else migrated_cell(raw, renames) for raw in plan.merged.cells]
    count = sum(new != old for new, old in zip(cells, plan.merged.cells, strict=True))
    return replace(plan, merged=replace(plan.merged, cells=cells), migrated_count=count)


def _unlocked(cells: Sequence[DigestedCell], release: ReleasedNotebook) -> list[dict[str, Any]]:
    """Return the cells' JSON, without the lock on those that `release` makes editable, or on their copies."""
    editable_ids = {cell.id for cell in release.cells if "editable" not in cell.metadata}
    raw_cells = []
    for cell in cells:
        if cell.metadata.get("editable") is False and (id_in_metadata(cell) or cell.id) in editable_ids:
            metadata = {key: value for key, value in cell.metadata.items() if key != "editable"}
            raw_cells.append(cell.raw | {"metadata": metadata})
        else:
            raw_cells.append(cell.raw)
    return raw_cells


@dataclass(frozen=True)
class NotebookPlan:
    """The learner's file `target` as it is (`old_cells`, `stamp`), and as `release` would leave it."""

    target: Path
    old_cells: Sequence[DigestedCell]
    stamp: Stamp
    release: ReleasedNotebook
    merged: Merged
    outdated: Outdated
    unlocks_cells: bool = False
    """Whether the release's only change is that read-only cells become editable."""
    migrated_count: int = 0
    """The number of the learner's cells whose old imports are replaced."""

    def is_needed(self) -> bool:
        """Whether there is anything to write or to report."""
        return bool(self.outdated.to_report) or self._has_legacy_changes_page() or self._has_changes()

    def reason_not_to_write(self, *, downgrade: bool) -> str:
        """Return the reason why the merged notebook is unsafe to write, or an empty string if it is safe."""
        if is_newer(self.stamp.version, self.release.version) and not downgrade:
            return (
                f"{self.target.name} comes from labkit {self.stamp.version}, "
                f"but the older {self.release.version} is installed, so it was not changed. "
                "Upgrade labkit, or run labkit lab --downgrade."
            )
        is_mostly_unknown = 2 * len(self.merged.learners_own) > len(self.old_cells)
        if has_lost_ids(self.old_cells) and is_mostly_unknown:
            return (
                f"{self.target.name} was not updated: it has no cell ids from the course, "
                "and most of its text is unknown. "
                f"To get a fresh copy and keep yours next to it, run: {fresh_command(self.target)}"
            )
        return ""

    def _has_changes(self) -> bool:
        """Whether the release changes this notebook.

        An unaffected notebook must not be rewritten, because that would undo any reordering of its cells.
        """
        if self.merged.updated or self.merged.added or self.merged.removed or self.merged.orphaned:
            return True
        if self.unlocks_cells or self.migrated_count or self._has_changed_points():
            return True
        if self.stamp.cells:
            # The order of the cells counts too.
            return list(self.stamp.cells.items()) != list(self.release.digests.items())
        return [cell.raw["source"] for cell in self.old_cells] != [raw["source"] for raw in self.merged.cells]

    def _has_changed_points(self) -> bool:
        """Whether the release changes the points in any cell's nbgrader metadata."""
        points = {cell.id: cell.nbgrader.get("points") for cell in self.release.cells}
        comparable = [cell for cell in self.old_cells if cell.id in points and cell.nbgrader]
        return any(cell.nbgrader.get("points") != points[cell.id] for cell in comparable)

    def _has_legacy_changes_page(self) -> bool:
        """Whether NAME-changes.md is from an older labkit, which took rewordings for new requirements."""
        # That labkit did not record in the stamp which starter code each outdated answer was written for.
        return (
            bool(self.outdated.answered_stubs)
            and not self.stamp.answered_stubs
            and changes_path(self.target).is_file()
        )


def _assumed_base(old_cells: Sequence[DigestedCell], history: CellHistory) -> dict[str, str]:
    """Infer the merge base of a notebook without a stamp: the first release's ids, with empty digests.

    If an unedited cell's text is not in the history, the notebook came from an unknown build. In that case,
    return an empty base, so that missing cells are added instead of being treated as deleted by the learner.
    """
    for cell in old_cells:
        # The nbgrader checksum in the cell tells whether its text is the original.
        is_unedited = cell.id in history.digests and was_released_as(cell, cell.source)
        if is_unedited and cell.digest not in history.digests[cell.id] and kind_of(cell.id) != "ex":
            return {}
    return dict.fromkeys(history.first_ids, "")
