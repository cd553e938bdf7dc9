"""Work out which released cell each cell of a learner's notebook came from.

A cell is identified by the first of these that matches: (1) its id, (2) the copy of that id in its metadata,
(3) its text, (4) its ``@exercise`` decorator. Its position in the notebook is never used.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import NamedTuple

from labkit.command.update.cells import Known, was_released_as
from labkit.command.update.history import Digests, combined
from labkit.notebook.course.cells import RELEASED_ID, answered_in, exercise_of, kind_of


class Origin(NamedTuple):
    """A cell of an earlier release, and whether the learner has kept, edited or deleted it."""

    id: str
    digest: str
    """The digest of the released text; empty if it is unknown."""
    cell_index: int | None = None
    """The cell's index in the learner's notebook, or None if the learner deleted the cell."""
    edited: bool = False


def id_in_metadata(cell: Known) -> str:
    """Return the released id stored in the cell's nbgrader or Colab metadata, or ""."""
    ids = (cell.nbgrader.get("grade_id"), cell.metadata.get("id"))
    return next((id for id in ids if isinstance(id, str) and RELEASED_ID.fullmatch(id)), "")


def is_stripped(cells: Sequence[Known]) -> bool:
    """Whether a tool has removed all released cell ids, including their copies in the metadata."""
    return not any(RELEASED_ID.fullmatch(cell.id) or id_in_metadata(cell) for cell in cells)


def find_origins(
    mine: Sequence[Known], new: Sequence[Known], base: Mapping[str, str], history: Digests
) -> list[Origin]:
    """Return an ``Origin`` for each released cell in `mine`, followed by one for each deleted cell.

    `mine` is the learner's notebook, `new` is the new release, and `base` contains the cell digests of their
    common ancestor, by id.
    """
    current = {cell.id: cell.mark for cell in new}
    known = combined(
        {id: [digest] for id, digest in current.items()},
        {id: [digest] for id, digest in base.items()},
        history,
    )
    origins = []
    ids = _released_ids(mine, known)
    for index, id in sorted(ids.items()):
        cell = mine[index]
        if cell.mark in known.get(id, ()) or _matches_checksum(cell):
            origins.append(Origin(id, cell.mark, index))
            continue
        by_checksum = (other.mark for other in new if was_released_as(cell, other.source))
        only_text = history[id][0] if len(history.get(id, ())) == 1 else ""
        origins.append(Origin(id, next(by_checksum, base.get(id) or only_text), index, edited=True))
    present = set(ids.values())
    deleted = [Origin(id, digest) for id, digest in base.items() if id not in present]
    # Without ids, an edited cell cannot be distinguished from a deleted one. Treat a missing cell as deleted
    # only if the release has not changed it, so that the learner receives all new text.
    if is_stripped(mine):
        deleted = [origin for origin in deleted if origin.digest == current.get(origin.id)]
    return origins + deleted


def match(origins: Sequence[Origin], new: Sequence[Known]) -> dict[int, Origin]:
    """Map each cell index in the new release to the earlier version of that cell, if there is one.

    A match by text takes priority over a match by id, because notebooks built with commit 622ba01 or earlier
    used position-based ids for cells of kind "text" or "run". Exercises, checks and hints have always had
    stable ids.
    """
    keys: list[Callable[[str, str], Hashable]] = [
        lambda id, digest: id if exercise_of(id) else (id, digest),
        lambda id, digest: id if exercise_of(id) else (kind_of(id), digest),
        lambda id, _digest: id,
    ]
    # If a cell was duplicated, match the edited copy first.
    remaining = sorted(origins, key=lambda origin: (origin.cell_index is None, not origin.edited))
    matched: dict[int, Origin] = {}
    for key in keys:
        free: dict[Hashable, list[int]] = {}
        for position, cell in enumerate(new):
            if position not in matched:
                free.setdefault(key(cell.id, cell.mark), []).append(position)
        unmatched = []
        for origin in remaining:
            if positions := free.get(key(origin.id, origin.digest)):
                matched[positions.pop(0)] = origin
            else:
                unmatched.append(origin)
        remaining = unmatched
    return matched


def _released_ids(mine: Sequence[Known], known: Digests) -> dict[int, str]:
    """Map the index of each recognised cell in `mine` to its released id.

    Two cells get the same id only if both have that id in their ``id`` field. Matching by metadata, text or
    decorator assigns each id once; further matches are treated as copies that the learner made.
    """
    by_text: dict[str, list[str]] = {}
    if is_stripped(mine):
        for id, digests in known.items():
            for digest in digests:
                by_text.setdefault(digest, []).append(id)
    exercises = {exercise_of(id): id for id in known if kind_of(id) == "ex"}
    evidence: list[Callable[[Known], Sequence[str]]] = [
        lambda cell: [id_in_metadata(cell)],
        lambda cell: by_text.get(cell.mark, []),
        lambda cell: [exercises.get(name, "") for name in answers_in(cell)[:1]],
    ]
    ids = {i: cell.id for i, cell in enumerate(mine) if RELEASED_ID.fullmatch(cell.id) or cell.id in known}
    taken = {"", *ids.values()}
    for candidates in evidence:
        for index, cell in enumerate(mine):
            if index not in ids and (free := [id for id in candidates(cell) if id not in taken]):
                ids[index] = free[0]
                taken.add(free[0])
    return ids


def answers_in(cell: Known) -> list[str]:
    """Return the ids of the exercises that are answered in `cell`."""
    return answered_in(cell.source) if cell.raw.get("cell_type") == "code" else []


def _matches_checksum(cell: Known) -> bool:
    """Whether the cell is unedited, according to its nbgrader checksum.

    In a notebook built with solutions, solved cells match their checksums too. They count as edited, so that
    an update does not replace them with stubs.
    """
    is_solved = cell.nbgrader.get("solution") and 'raise NotImplementedError("Exercise' not in cell.source
    return not is_solved and was_released_as(cell, cell.source)
