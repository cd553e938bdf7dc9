"""Position the cells that a learner added among the cells of a new release.

Setup, exercise, check and hint cells are *anchors*. A cell that the learner added stays between the same two
anchors and, where possible, next to the same released cell.

An *index* counts cells in the learner's notebook, and a *position* counts cells in the new release. *Slot* n
is the gap before position n.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass

from labkit.command.update.cells import Known
from labkit.notebook.course.cells import kind_of

ANCHOR_KINDS = ("setup", "ex", "check", "hint")
TOP_OF_NOTEBOOK = -1
"""The position above the first cell."""


@dataclass
class _SlotRange:
    """The slots in which a learner's cell may be placed, from `first` to `last` inclusive."""

    first: int
    last: int

    def nearest_to(self, above: int | None, below: Sequence[int | None]) -> int:
        """Choose a cell's slot, given the new positions of the released cells above and below it."""
        if above is not None and above < self.last:
            return max(self.first, above + 1)
        # Prefer a later slot: the cell may use variables that the cells above it define.
        for position in below:
            if position is not None and self.first <= position <= self.last:
                return position
        return self.last


def place(
    count: int, own: Container[int], positions: Mapping[int, int], new: Sequence[Known]
) -> dict[int, list[int]]:
    """Map positions in `new` to the indexes of the learner's cells to insert before those positions.

    The learner's notebook has `count` cells. `own` holds the indexes of the cells that the learner added, and
    `positions` maps the indexes of released cells to positions in `new`. The remaining indexes are
    cells that the new release has removed.
    """
    anchors = sorted(position for position in positions.values() if kind_of(new[position].id) in ANCHOR_KINDS)
    # The new position of each released cell, in the learner's order. It is None if the cell was removed.
    released = [positions.get(index) for index in range(count) if index not in own]

    def slots_up_to_anchor(first: int) -> _SlotRange:
        next_anchor = next((anchor for anchor in anchors if anchor >= first), len(new))
        return _SlotRange(first, next_anchor)

    slots: dict[int, list[int]] = {}
    allowed = slots_up_to_anchor(0)
    released_above = 0
    for index in range(count):
        if index not in own:
            released_above += 1
            if positions.get(index) in anchors:
                allowed = slots_up_to_anchor(positions[index] + 1)
            continue

        above = released[released_above - 1] if released_above else TOP_OF_NOTEBOOK
        below = released[released_above:]
        slot = _exercise_directly_below(below, new)  # the cell is probably a helper for that exercise
        if slot is None:
            slot = allowed.nearest_to(above, below)
            allowed.first = slot  # the learner's next cell must not come before this one
        slots.setdefault(slot, []).append(index)
    return slots


def _exercise_directly_below(below: Sequence[int | None], new: Sequence[Known]) -> int | None:
    """Return the first of the positions `below`, if that cell is an exercise."""
    position = below[0] if below else None
    if position is not None and kind_of(new[position].id) == "ex":
        return position
    return None
