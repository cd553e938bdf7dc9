"""The three-way merge of a learner's notebook with a new release of it.

A *released* cell is one that came with the course, as opposed to one that the learner added.

- A released cell that the learner has not edited is updated or removed to match the release.
- Cells that the learner edited or added are always kept.
- A released cell that the learner deleted is not restored.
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
    added: list[str] = field(default_factory=list)
    left: list[str] = field(default_factory=list)
    """Conflicts: cells that both the release and the learner changed. The learner's version was kept."""
    removed: list[str] = field(default_factory=list)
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
    matched = match(origins, new)
    positions = {origin.cell_index: p for p, origin in matched.items() if origin.cell_index is not None}
    retired = {o.cell_index: o for o in origins if o.cell_index is not None and o.cell_index not in positions}
    merged = Merged(removed=[origin.id for origin in retired.values() if not origin.edited])
    merged.orphaned = [o.id for o in retired.values() if o.edited and o.id in laid]
    own = {i for i in range(len(cells)) if i not in positions and (i not in retired or retired[i].edited)}
    slots = place(len(cells), own, positions, new)
    # A stub must not override an answer that the learner wrote in another exercise's cell.
    answered = {name for index in [*own, *positions] for name in answers_in(cells[index])}
    taken = {cell.id for cell in new}
    for position in range(len(new) + 1):
        for index in slots.get(position, ()):
            merged.cells.append(_as_own(cells[index], taken))
            merged.own.append(merged.cells[-1]["id"])
        if position == len(new):
            break
        cell, origin = new[position], matched.get(position)
        if origin is not None and origin.cell_index is not None:
            merged.cells.append(_successor(cells[origin.cell_index], origin, cell, merged))
        elif origin is None and _is_wanted(cell.id, answered, merged):
            merged.cells.append(cell.raw)
            merged.added.append(cell.id)
    return merged


def _is_wanted(id: str, answered: Container[str | None], merged: Merged) -> bool:
    """Whether to add a cell that is new in this release.

    Skip the stub of an exercise that is already answered. Also skip an experiment's outcome cell if the
    learner has deleted the experiment, because the outcome cell would fail.
    """
    if id.endswith(OUTCOME_SUFFIX):
        return any(cell["id"] + OUTCOME_SUFFIX == id for cell in merged.cells)
    return not (kind_of(id) == "ex" and exercise_of(id) in answered)


def _successor(old: Known, origin: Origin, new: Known, merged: Merged) -> dict[str, Any]:
    """Merge a cell that is in both notebooks. Its outputs are kept unless its text is replaced."""
    if not origin.edited and old.mark != new.mark:
        merged.corrected.append(new.id)
        return new.raw
    if origin.edited and origin.digest != new.mark:
        merged.left.append(new.id)
    # "jupyter" says whether the cell is collapsed. Never hide a cell that the learner has edited or expanded.
    released = {key: value for key, value in new.metadata.items() if key != "jupyter"}
    metadata = released | old.metadata | ({"nbgrader": new.nbgrader} if new.nbgrader else {})
    return old.raw | {"id": new.id, "metadata": metadata}


def _as_own(cell: Known, taken: set[str]) -> dict[str, Any]:
    """Return the JSON for a cell that the learner added, with an id that is not yet in `taken`.

    A copy of a released cell loses the course's metadata, because that metadata could prevent the learner
    from editing or deleting the copy.
    """
    id = cell.id
    while id in taken or not VALID_ID.fullmatch(id):
        id = mark(f"{id} {cell.mark}")[:8]
    taken.add(id)
    unwanted = RELEASE_METADATA if id_in_metadata(cell) else ()
    metadata = {key: value for key, value in cell.metadata.items() if key not in unwanted}
    return cell.raw | {"id": id, "metadata": metadata}
