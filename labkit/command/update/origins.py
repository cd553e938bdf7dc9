"""Work out which released cell each cell of a learner's notebook came from.

A cell is identified by the first of these that matches: (1) its id, (2) the copy of that id in its metadata,
(3) its text, (4) its ``@exercise`` decorator. Its position in the notebook is never used.

A *released* cell is one that came with the course. A cell's ``mark`` is the digest of its text.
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
    for cell_id in (cell.nbgrader.get("grade_id"), cell.metadata.get("id")):
        if isinstance(cell_id, str) and RELEASED_ID.fullmatch(cell_id):
            return cell_id
    return ""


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
    new_digests = {cell.id: cell.mark for cell in new}
    known = combined(_as_history(new_digests), _as_history(base), history)
    id_by_index = _released_ids(mine, known)

    def digest_before_edit(cell: Known, cell_id: str) -> str:
        for new_cell in new:
            if was_released_as(cell, new_cell.source):
                return new_cell.mark
        if base.get(cell_id):
            return base[cell_id]
        versions = history.get(cell_id, ())
        return versions[0] if len(versions) == 1 else ""

    origins = []
    for index, cell_id in sorted(id_by_index.items()):
        cell = mine[index]
        if cell.mark in known.get(cell_id, ()) or _matches_checksum(cell):
            origins.append(Origin(cell_id, cell.mark, index))
        else:
            origins.append(Origin(cell_id, digest_before_edit(cell, cell_id), index, edited=True))

    present = set(id_by_index.values())
    deleted = [Origin(cell_id, digest) for cell_id, digest in base.items() if cell_id not in present]
    # Without ids, an edited cell cannot be distinguished from a deleted one. Treat a missing cell as deleted
    # only if the release has not changed it, so that the learner receives all new text.
    if is_stripped(mine):
        deleted = [origin for origin in deleted if origin.digest == new_digests.get(origin.id)]
    return origins + deleted


def _as_history(digests: Mapping[str, str]) -> Digests:
    """Return the digests of one release as a history with one version of each cell."""
    return {cell_id: [digest] for cell_id, digest in digests.items()}


def match(origins: Sequence[Origin], new: Sequence[Known]) -> dict[int, Origin]:
    """Map each cell index in the new release to the earlier version of that cell, if there is one.

    A match by text takes priority over a match by id, because notebooks built with commit 622ba01 or earlier
    used position-based ids for cells of kind "text" or "run". Exercises, checks and hints have always had
    stable ids.
    """
    # If a cell was duplicated, match the edited copy first. Deleted cells come last.
    remaining = sorted(origins, key=lambda origin: (origin.cell_index is None, not origin.edited))
    matched: dict[int, Origin] = {}
    for key in (_by_id_and_text, _by_kind_and_text, _by_id):
        free_positions: dict[Hashable, list[int]] = {}
        for position, cell in enumerate(new):
            if position not in matched:
                free_positions.setdefault(key(cell.id, cell.mark), []).append(position)

        unmatched = []
        for origin in remaining:
            if positions := free_positions.get(key(origin.id, origin.digest)):
                matched[positions.pop(0)] = origin
            else:
                unmatched.append(origin)
        remaining = unmatched
    return matched


def _by_id_and_text(cell_id: str, digest: str) -> Hashable:
    return cell_id if exercise_of(cell_id) else (cell_id, digest)


def _by_kind_and_text(cell_id: str, digest: str) -> Hashable:
    return cell_id if exercise_of(cell_id) else (kind_of(cell_id), digest)


def _by_id(cell_id: str, _digest: str) -> Hashable:
    return cell_id


def _released_ids(mine: Sequence[Known], known: Digests) -> dict[int, str]:
    """Map the index of each recognised cell in `mine` to its released id.

    Two cells get the same id only if both have that id in their ``id`` field. Matching by metadata, text or
    decorator assigns each id once; further matches are treated as copies that the learner made.
    """
    id_by_index = {}
    for index, cell in enumerate(mine):
        if RELEASED_ID.fullmatch(cell.id) or cell.id in known:
            id_by_index[index] = cell.id

    taken = {"", *id_by_index.values()}  # a rule gives "" if it finds no id
    for candidate_ids in _fallback_rules(mine, known):
        for index, cell in enumerate(mine):
            if index in id_by_index:
                continue
            free_ids = [cell_id for cell_id in candidate_ids(cell) if cell_id not in taken]
            if free_ids:
                id_by_index[index] = free_ids[0]
                taken.add(free_ids[0])
    return id_by_index


def _fallback_rules(mine: Sequence[Known], known: Digests) -> list[Callable[[Known], list[str]]]:
    """Return the functions that suggest released ids for a cell without one, the most reliable first."""
    ids_by_digest: dict[str, list[str]] = {}
    if is_stripped(mine):
        for cell_id, digests in known.items():
            for digest in digests:
                ids_by_digest.setdefault(digest, []).append(cell_id)
    id_by_exercise = {exercise_of(cell_id): cell_id for cell_id in known if kind_of(cell_id) == "ex"}

    def from_metadata(cell: Known) -> list[str]:
        return [id_in_metadata(cell)]

    def from_text(cell: Known) -> list[str]:
        return ids_by_digest.get(cell.mark, [])

    def from_decorator(cell: Known) -> list[str]:
        exercises = answers_in(cell)
        return [id_by_exercise.get(exercises[0], "")] if exercises else []

    return [from_metadata, from_text, from_decorator]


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
