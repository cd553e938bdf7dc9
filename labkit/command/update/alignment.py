"""Line up the cells of a learner's notebook with those of a new release, as the second step of ``merge``.

For example::

    the learner has:      intro  NOTES  old_chart  ANSWER
    the new release has:  intro  exercise  summary

The result has four entries: intro paired with intro, the learner's own NOTES, exercise paired with ANSWER,
and the new summary. The unedited old_chart is removed.

An *index* counts cells in the learner's notebook, and a *position* counts cells in the new release.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from labkit.command.update.cells import DigestedCell
from labkit.command.update.matching import match_to_release
from labkit.command.update.origins import CellOrigin
from labkit.command.update.placement import place_added_cells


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
    """Align two notebooks. `origins` says which released cells the learner has kept, edited or deleted."""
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
