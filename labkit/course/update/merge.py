"""The three-way merge of a learner's notebook with a new release of it, for ``update_notebook``.

- A released cell that the learner has not edited is updated or removed to match the release.
- Cells that the learner edited or added are always kept.
- A released cell that the learner deleted is not restored.

For example::

    the learner received:  intro     exercise     chart
    the learner has:       intro     ANSWER
    the new release has:   intro v2  exercise v2  chart  summary
    the result is:         intro v2  ANSWER              summary
"""

import re
from collections.abc import Container, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.course.files.cell_digests import digest_of
from labkit.course.files.cell_kinds import OUTCOME_SUFFIX, exercise_of, kind_of
from labkit.course.update.cells import DigestedCell
from labkit.course.update.history import Digests
from labkit.course.update.origins import CellOrigin, find_origins
from labkit.course.update.placement import place_added_cells
from labkit.course.update.released_ids import answers_in, id_in_metadata

VALID_ID = re.compile(r"[a-zA-Z0-9_-]{1,64}")
"""The syntax of a cell id in nbformat 4.5."""
GENERATED_ID_LENGTH = 8
RELEASE_METADATA = ("nbgrader", "id", "deletable", "editable")


@dataclass
class Merged:
    """The cells of the merged notebook, and the ids of those that the merge affected."""

    cells: list[dict[str, Any]] = field(default_factory=list)
    updated: list[str] = field(default_factory=list)
    """Unedited cells whose text the release replaced."""
    added: list[str] = field(default_factory=list)
    """Cells that are new in the release."""
    conflicts: list[str] = field(default_factory=list)
    """Cells that both the release and the learner changed. The learner's version was kept."""
    removed: list[str] = field(default_factory=list)
    """Unedited cells that the release removed."""
    orphaned: list[str] = field(default_factory=list)
    """Cells that the learner edited and the release removed. They are kept as if the learner added them."""
    learners_own: list[str] = field(default_factory=list)
    """Cells that the learner added, including the orphaned ones."""


def merge(
    old: Iterable[DigestedCell],
    new: Sequence[DigestedCell],
    base: Mapping[str, str],
    history: Digests | None = None,
) -> Merged:
    """Merge the learner's cells (`old`) with the new release's cells (`new`), in the order of `new`.

    `base` describes the common ancestor: it holds the digests of the cells that the learner received, by id.
    `history` contains the digests of other released versions of the cells.
    """
    learners_cells = list(old)
    origins = find_origins(learners_cells, new, base, history or {})
    entries, dropped = align(learners_cells, new, origins)
    removed = [origin for origin in dropped if not origin.edited]
    answered = _answered_exercises(learners_cells, removed)
    taken_ids = {cell.id for cell in new}

    merged = Merged(
        removed=[origin.id for origin in removed],
        orphaned=[origin.id for origin in dropped if origin.edited and origin.id in base],
    )
    for entry in entries:
        match entry:
            case PairedCell(learners, released, origin):
                _append_common_cell(merged, learners, origin, released)
            case LearnersCell(cell):
                raw = _as_learners_cell(cell, taken_ids)
                taken_ids.add(raw["id"])
                merged.cells.append(raw)
                merged.learners_own.append(raw["id"])
            case NewlyReleasedCell(cell) if _is_wanted(cell.id, answered, merged):
                merged.cells.append(cell.raw)
                merged.added.append(cell.id)
    return merged


def _answered_exercises(cells: Sequence[DigestedCell], removed: Iterable[CellOrigin]) -> set[str]:
    """Return the exercises answered in any remaining cell. New starter code must not override those."""
    removed_indexes = {origin.cell_index for origin in removed}
    answered: set[str] = set()
    for index, cell in enumerate(cells):
        if index not in removed_indexes:
            answered.update(answers_in(cell.raw))
    return answered


def _is_wanted(cell_id: str, answered: Container[str | None], merged: Merged) -> bool:
    """Whether to add a cell that is new in this release.

    Skip the starter code of an exercise that is already answered. Also skip a cell ``X_outcome``, which shows
    the result of the experiment in cell ``X``, if the learner has deleted ``X``: it would fail.
    """
    if cell_id.endswith(OUTCOME_SUFFIX):
        return any(cell["id"] + OUTCOME_SUFFIX == cell_id for cell in merged.cells)
    is_answered_exercise = kind_of(cell_id) == "ex" and exercise_of(cell_id) in answered
    return not is_answered_exercise


def _append_common_cell(merged: Merged, old: DigestedCell, origin: CellOrigin, new: DigestedCell) -> None:
    """Append a cell that is in both notebooks. Its outputs are kept unless its text is replaced."""
    if not origin.edited and old.digest != new.digest:
        merged.updated.append(new.id)
        merged.cells.append(new.raw)
        return
    if origin.edited and origin.digest != new.digest:
        merged.conflicts.append(new.id)

    # "jupyter" says whether the cell is collapsed. Never hide a cell that the learner has edited or expanded.
    released = {key: value for key, value in new.metadata.items() if key != "jupyter"}
    metadata = released | old.metadata
    if "editable" not in released:  # an earlier release may have locked the cell
        metadata.pop("editable", None)
    if new.nbgrader:
        metadata["nbgrader"] = new.nbgrader
    merged.cells.append(old.raw | {"id": new.id, "metadata": metadata})


def _as_learners_cell(cell: DigestedCell, taken: Container[str]) -> dict[str, Any]:
    """Return the JSON for a cell that the learner added, with an id that is not yet in `taken`.

    A copy of a released cell loses the course's metadata, because that metadata could prevent the learner
    from editing or deleting the copy.
    """
    cell_id = cell.id
    while cell_id in taken or not VALID_ID.fullmatch(cell_id):
        cell_id = digest_of(f"{cell_id} {cell.digest}")[:GENERATED_ID_LENGTH]

    is_copy_of_released = bool(id_in_metadata(cell))
    unwanted = RELEASE_METADATA if is_copy_of_released else ()
    metadata = {key: value for key, value in cell.metadata.items() if key not in unwanted}
    return cell.raw | {"id": cell_id, "metadata": metadata}


# -- Aligning the two notebooks --------------------------------------------------------------------


class PairedCell(NamedTuple):
    """A cell that is in both notebooks. `origin` says whether the learner has edited it."""

    learners: DigestedCell
    released: DigestedCell
    origin: CellOrigin


class LearnersCell(NamedTuple):
    """A cell that only the learner has, and keeps."""

    cell: DigestedCell


class NewlyReleasedCell(NamedTuple):
    """A cell of the new release that the learner has never received."""

    cell: DigestedCell


AlignedCell = PairedCell | LearnersCell | NewlyReleasedCell


class CellAlignment(NamedTuple):
    """The cells of the merged notebook in order, and the origins of those that the release has dropped."""

    entries: list[AlignedCell]
    dropped: list[CellOrigin]


def align(
    learners: Sequence[DigestedCell], release: Sequence[DigestedCell], origins: list[CellOrigin]
) -> CellAlignment:
    """Align two notebooks. `origins` says which released cells the learner has kept, edited or deleted.

    For example::

        the learner has:      intro  NOTES  old_chart  ANSWER
        the new release has:  intro  exercise  summary

    The result has four entries: intro paired with intro, the learner's own NOTES, exercise paired with
    ANSWER, and the new summary. The unedited old_chart is removed.
    """
    origin_by_position = match_to_release(origins, release)
    position_by_index = _new_positions(origin_by_position)
    present = [origin for origin in origins if origin.cell_index is not None]
    dropped = [origin for origin in present if origin.cell_index not in position_by_index]
    insertions = _plan_insertions(learners, release, position_by_index, dropped)

    entries: list[AlignedCell] = []
    for position, cell in enumerate(release):
        entries += insertions.get(position, ())
        origin = origin_by_position.get(position)
        if origin is None:
            entries.append(NewlyReleasedCell(cell))
        elif origin.cell_index is not None:  # otherwise the learner has deleted the cell
            entries.append(PairedCell(learners[origin.cell_index], cell, origin))
    entries += insertions.get(len(release), ())
    return CellAlignment(entries, dropped)


def _new_positions(origin_by_position: Mapping[int, CellOrigin]) -> dict[int, int]:
    """Map the index of each cell that is in both notebooks to its position in the new release."""
    return {
        origin.cell_index: position
        for position, origin in origin_by_position.items()
        if origin.cell_index is not None
    }


def _plan_insertions(
    learners: Sequence[DigestedCell],
    release: Sequence[DigestedCell],
    position_by_index: Mapping[int, int],
    dropped: Iterable[CellOrigin],
) -> dict[int, list[LearnersCell]]:
    """Map positions in the new release to the learner's own cells to insert before them."""
    released_positions: dict[int, int | None] = dict(position_by_index)
    for origin in dropped:
        if origin.cell_index is not None and not origin.edited:
            released_positions[origin.cell_index] = None  # the cell is removed
    own_indexes = set(range(len(learners))) - released_positions.keys()

    insertions = {}
    for position, indexes in place_added_cells(own_indexes, released_positions, release).items():
        insertions[position] = [LearnersCell(learners[index]) for index in indexes]
    return insertions


# -- Matching released cells to their new versions -------------------------------------------------


def match_to_release(origins: Sequence[CellOrigin], new: Sequence[DigestedCell]) -> dict[int, CellOrigin]:
    """Map each position in the `new` release to the earlier version of that cell, if there is one.

    There are three rounds. Each pairs up the still unmatched cells that have equal keys.

    Ids alone are not enough. Notebooks built with commit 622ba01 or earlier numbered their "text" and "run"
    cells by position, so inserting one paragraph changed the ids of those below it. A match by text therefore
    takes priority over a match by id. Exercises, checks and hints have always had stable ids, and match only
    by id.
    """
    remaining = sorted(origins, key=_matching_order)
    matched: dict[int, CellOrigin] = {}
    for key in (_by_id_and_text, _by_kind_and_text, _by_id):
        free_positions: dict[Hashable, list[int]] = {}
        for position, cell in enumerate(new):
            if position not in matched:
                free_positions.setdefault(key(cell.id, cell.digest), []).append(position)

        unmatched = []
        for origin in remaining:
            if positions := free_positions.get(key(origin.id, origin.digest)):
                matched[positions.pop(0)] = origin
            else:
                unmatched.append(origin)
        remaining = unmatched
    return matched


def _matching_order(origin: CellOrigin) -> tuple[bool, bool]:
    """If the learner duplicated a cell, match the edited one first. Deleted cells come last."""
    is_deleted = origin.cell_index is None
    return is_deleted, not origin.edited


def _has_stable_id(cell_id: str) -> bool:
    """Whether the cell is an exercise, a check or a hint."""
    return exercise_of(cell_id) is not None


def _by_id_and_text(cell_id: str, digest: str) -> Hashable:
    return cell_id if _has_stable_id(cell_id) else (cell_id, digest)


def _by_kind_and_text(cell_id: str, digest: str) -> Hashable:
    return cell_id if _has_stable_id(cell_id) else (kind_of(cell_id), digest)


def _by_id(cell_id: str, _digest: str) -> Hashable:
    return cell_id
