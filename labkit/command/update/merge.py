"""The three-way merge of a learner's notebook with a new release of it.

A *released* cell is one that came with the course, as opposed to one that the learner added.

- A released cell that the learner has not edited is updated or removed to match the release.
- Cells that the learner edited or added are always kept.
- A released cell that the learner deleted is not restored.

An *index* counts cells in the learner's notebook, and a *position* counts cells in the new release. A cell's
``mark`` is the digest of its text, and its ``Origin`` says which released cell it came from.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from labkit.command.update.cells import Known, mark
from labkit.command.update.history import Digests
from labkit.command.update.origins import Origin, answers_in, find_origins, id_in_metadata, match
from labkit.command.update.placement import place
from labkit.notebook.course.cells import OUTCOME_SUFFIX, exercise_of, kind_of

VALID_ID = re.compile(r"[a-zA-Z0-9_-]{1,64}")
"""The syntax of a cell id in nbformat 4.5."""
RELEASE_METADATA = ("nbgrader", "id", "deletable", "editable")


@dataclass
class Merged:
    """The cells of the merged notebook, and the ids of those that the merge affected."""

    cells: list[dict[str, Any]] = field(default_factory=list)
    corrected: list[str] = field(default_factory=list)
    """Unedited cells whose text the release replaced."""
    added: list[str] = field(default_factory=list)
    """Cells that are new in the release."""
    left: list[str] = field(default_factory=list)
    """Conflicts: cells that both the release and the learner changed. The learner's version was kept."""
    removed: list[str] = field(default_factory=list)
    """Unedited cells that the release removed."""
    orphaned: list[str] = field(default_factory=list)
    """Cells that the learner edited and the release removed. They are kept as if the learner added them."""
    own: list[str] = field(default_factory=list)
    """Cells that the learner added, including the orphaned ones."""


def merge(
    mine: Iterable[Known], new: Sequence[Known], laid: Mapping[str, str], history: Digests | None = None
) -> Merged:
    """Merge the learner's cells (`mine`) with the new release's cells (`new`), in the order of `new`.

    `laid` describes the common ancestor: it holds the digests of the cells that the learner received, by id.
    `history` contains the digests of other released versions of the cells.
    """
    cells = list(mine)
    origins = find_origins(cells, new, laid, history or {})
    origin_by_position = match(origins, new)
    position_by_index = _new_positions(origin_by_position)

    merged = Merged()
    removed_indexes = _retire_unmatched(origins, position_by_index, laid, merged)
    surviving_indexes = set(range(len(cells))) - removed_indexes
    learners_indexes = surviving_indexes - position_by_index.keys()
    insertions = place(len(cells), learners_indexes, position_by_index, new)

    # A stub must not override an answer that the learner wrote in another exercise's cell.
    answered: set[str] = set()
    for index in surviving_indexes:
        answered.update(answers_in(cells[index]))
    taken_ids = {cell.id for cell in new}

    def insert_learners_cells(position: int) -> None:
        for index in insertions.get(position, ()):
            raw = _as_learners_cell(cells[index], taken_ids)
            merged.cells.append(raw)
            merged.own.append(raw["id"])

    for position, cell in enumerate(new):
        insert_learners_cells(position)
        origin = origin_by_position.get(position)
        if origin is None:
            if _is_wanted(cell.id, answered, merged):
                merged.cells.append(cell.raw)
                merged.added.append(cell.id)
        elif origin.cell_index is not None:  # otherwise the learner has deleted the cell
            merged.cells.append(_merge_cell(cells[origin.cell_index], origin, cell, merged))
    insert_learners_cells(len(new))
    return merged


def _new_positions(origin_by_position: Mapping[int, Origin]) -> dict[int, int]:
    """Map the index of each cell that is in both notebooks to its position in the new release."""
    return {
        origin.cell_index: position
        for position, origin in origin_by_position.items()
        if origin.cell_index is not None
    }


def _retire_unmatched(
    origins: Iterable[Origin], matched_indexes: Container[int], ancestor_ids: Container[str], merged: Merged
) -> set[int]:
    """Note in `merged` the released cells that the new release lacks. Return the indexes to remove."""
    removed_indexes = set()
    for origin in origins:
        if origin.cell_index is None or origin.cell_index in matched_indexes:
            continue
        if not origin.edited:
            merged.removed.append(origin.id)
            removed_indexes.add(origin.cell_index)
        elif origin.id in ancestor_ids:
            merged.orphaned.append(origin.id)
    return removed_indexes


def _is_wanted(cell_id: str, answered: Container[str | None], merged: Merged) -> bool:
    """Whether to add a cell that is new in this release.

    Skip the stub of an exercise that is already answered. Also skip an experiment's outcome cell if the
    learner has deleted the experiment, because the outcome cell would fail.
    """
    if cell_id.endswith(OUTCOME_SUFFIX):
        return any(cell["id"] + OUTCOME_SUFFIX == cell_id for cell in merged.cells)
    return not (kind_of(cell_id) == "ex" and exercise_of(cell_id) in answered)


def _merge_cell(old: Known, origin: Origin, new: Known, merged: Merged) -> dict[str, Any]:
    """Merge a cell that is in both notebooks. Its outputs are kept unless its text is replaced."""
    if not origin.edited and old.mark != new.mark:
        merged.corrected.append(new.id)
        return new.raw
    if origin.edited and origin.digest != new.mark:
        merged.left.append(new.id)

    # "jupyter" says whether the cell is collapsed. Never hide a cell that the learner has edited or expanded.
    released = {key: value for key, value in new.metadata.items() if key != "jupyter"}
    metadata = released | old.metadata
    if new.nbgrader:
        metadata["nbgrader"] = new.nbgrader
    return old.raw | {"id": new.id, "metadata": metadata}


def _as_learners_cell(cell: Known, taken: set[str]) -> dict[str, Any]:
    """Return the JSON for a cell that the learner added, with an id that is not yet in `taken`.

    A copy of a released cell loses the course's metadata, because that metadata could prevent the learner
    from editing or deleting the copy.
    """
    cell_id = cell.id
    while cell_id in taken or not VALID_ID.fullmatch(cell_id):
        cell_id = mark(f"{cell_id} {cell.mark}")[:8]
    taken.add(cell_id)
    unwanted = RELEASE_METADATA if id_in_metadata(cell) else ()
    metadata = {key: value for key, value in cell.metadata.items() if key not in unwanted}
    return cell.raw | {"id": cell_id, "metadata": metadata}
