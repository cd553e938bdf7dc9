"""Decide where the cells that a learner added go when ``merge`` updates their notebook to a new release.

An added cell usually stays below the cell that it followed. Directly above an exercise, it is probably a
helper for that exercise, and stays with the exercise instead. Here the learner added NOTE and HELPER::

    learner's notebook:  intro  NOTE  chart  HELPER  exercise
    new release:         intro  new1  chart  new2  exercise
    result:              intro  NOTE  new1  chart  new2  HELPER  exercise

As with ``list.insert``, a cell that is inserted at a position goes before the cell that is there.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from labkit.course.files.cell_kinds import kind_of
from labkit.course.update.cells import DigestedCell

ANCHOR_KINDS = ("setup", "ex", "check", "hint")
"""The kinds of *anchor* cells ("ex" is an exercise).

If the release moves a cell past an anchor, the added cells below that cell do not move with it.
"""
TOP_OF_NOTEBOOK = -1
"""The position above the first cell."""

NewPositions = Mapping[int, int | None]
"""Maps the index of each cell that came with the course to its new position, or None if it was removed."""


@dataclass
class _AnchorInterval:
    """The cells that the learner added between two anchors, and the positions where they may be inserted."""

    first_position: int
    last_position: int
    added_indexes: list[int] = field(default_factory=list)


class _Neighbours(NamedTuple):
    """The new positions of the course's cells around an added cell, with None for a removed cell."""

    directly_above: int | None
    below: list[int | None]
    """All cells below, nearest first."""


def place_added_cells(
    added_indexes: Collection[int], new_positions: NewPositions, release: Sequence[DigestedCell]
) -> dict[int, list[int]]:
    """Map positions in `release` to the indexes of the added cells to insert there.

    For the example above, the result is ``{1: [1], 4: [3]}``.
    """
    insertions: dict[int, list[int]] = {}
    for interval in _split_at_anchors(added_indexes, new_positions, release):
        earliest = interval.first_position
        for index in interval.added_indexes:
            neighbours = _neighbours_of(index, new_positions)
            position = _exercise_directly_below(neighbours, release)
            if position is None:
                position = _next_to_neighbour(neighbours, earliest, interval.last_position)
                earliest = position  # the learner's next cell must not come before this one
            insertions.setdefault(position, []).append(index)
    return insertions


def _split_at_anchors(
    added_indexes: Collection[int], new_positions: NewPositions, release: Sequence[DigestedCell]
) -> list[_AnchorInterval]:
    """Group the added cells by the anchor above them. Only anchors that are in both notebooks count."""
    anchor_positions = {
        index: position
        for index, position in new_positions.items()
        if position is not None and kind_of(release[position].id) in ANCHOR_KINDS
    }

    def interval_below(position: int) -> _AnchorInterval:
        later_anchors = [anchor for anchor in anchor_positions.values() if anchor > position]
        next_anchor = min(later_anchors, default=len(release))
        return _AnchorInterval(first_position=position + 1, last_position=next_anchor)

    intervals = [interval_below(TOP_OF_NOTEBOOK)]
    for index in sorted([*anchor_positions, *added_indexes]):
        if index in anchor_positions:
            intervals.append(interval_below(anchor_positions[index]))
        else:
            intervals[-1].added_indexes.append(index)
    return intervals


def _neighbours_of(added_index: int, new_positions: NewPositions) -> _Neighbours:
    indexes = sorted(new_positions)
    above = [new_positions[index] for index in indexes if index < added_index]
    below = [new_positions[index] for index in indexes if index > added_index]
    return _Neighbours(directly_above=above[-1] if above else TOP_OF_NOTEBOOK, below=below)


def _exercise_directly_below(neighbours: _Neighbours, release: Sequence[DigestedCell]) -> int | None:
    """Return the position of the nearest neighbour below, if that is an exercise."""
    position = neighbours.below[0] if neighbours.below else None
    if position is not None and kind_of(release[position].id) == "ex":
        return position
    return None


def _next_to_neighbour(neighbours: _Neighbours, earliest: int, latest: int) -> int:
    """Choose a position from `earliest` to `latest` inclusive, if possible right after the cell above."""
    above = neighbours.directly_above
    if above is not None and above < latest:
        return max(earliest, above + 1)

    # The cell above was removed, or has moved past the next anchor. Stay in front of a cell below instead.
    for position in neighbours.below:
        if position is not None and earliest <= position <= latest:
            return position
    return latest  # as late as possible, because the cell may use variables that other cells define
