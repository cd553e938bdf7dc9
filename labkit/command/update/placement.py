"""Position the cells that a learner added among the cells of a new release.

Setup, exercise, check and hint cells are *anchors*. A cell that the learner added stays between the same two
anchors and, where possible, next to the same released cell.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence

from labkit.command.update.cells import Known
from labkit.notebook.course.cells import kind_of

ANCHOR_KINDS = ("setup", "ex", "check", "hint")


def place(
    count: int, own: Container[int], positions: Mapping[int, int], new: Sequence[Known]
) -> dict[int, list[int]]:
    """Map positions in `new` to the indexes of the learner's cells to insert before those positions.

    The learner's notebook has `count` cells. `own` holds the indexes of the cells that the learner added, and
    `positions` maps the indexes of released cells to positions in `new`. The remaining indexes are
    cells that the new release has removed.
    """
    anchors = sorted(p for p in positions.values() if kind_of(new[p].id) in ANCHOR_KINDS)
    released = [index for index in range(count) if index not in own]
    slots: dict[int, list[int]] = {}
    seen = 0  # the number of released cells above the current one
    first, last = 0, min(anchors, default=len(new))  # the range of allowed insertion positions
    for index in range(count):
        if index not in own:
            seen += 1
            if (position := positions.get(index)) in anchors:
                first = positions[index] + 1
                last = next((anchor for anchor in anchors if anchor >= first), len(new))
            continue
        above = positions.get(released[seen - 1]) if seen else -1
        below = [positions.get(other) for other in released[seen:]]
        if below and (position := below[0]) is not None and kind_of(new[position].id) == "ex":
            slot = position  # probably a helper function for that exercise
        elif above is not None and above < last:
            slot = first = max(first, above + 1)
        else:  # prefer a later slot: the cell may use variables that the cells above it define
            slot = first = next((p for p in below if p is not None and first <= p <= last), last)
        slots.setdefault(slot, []).append(index)
    return slots
