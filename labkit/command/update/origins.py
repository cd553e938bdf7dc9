"""Work out which cells of a learner's notebook are *released* cells, which came with the course.

This is the first step of ``merge``. A released cell has an id such as ``ex-01-3`` (exercise 1.3). If that is
the fifth cell and the learner has answered it, the result includes::

    CellOrigin(id="ex-01-3", digest=<the starter code's digest>, cell_index=4, edited=True)

Some editors replace ids, so a cell is identified by the first of these that matches: (1) its id, (2) the copy
of that id in its metadata, (3) its text, if the notebook has lost all ids, (4) its ``@exercise`` decorator.
Its position in the notebook is never used.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from labkit.command.update.cells import DigestedCell, was_released_as
from labkit.command.update.history import Digests, combined
from labkit.notebook.course.cells import RELEASED_ID, answered_in, exercise_of, kind_of


class CellOrigin(NamedTuple):
    """A cell of an earlier release, and whether the learner has kept, edited or deleted it."""

    id: str
    digest: str
    """The digest of the released text; empty if it is unknown."""
    cell_index: int | None = None
    """The cell's index in the learner's notebook, or None if the learner deleted the cell."""
    edited: bool = False


def id_in_metadata(cell: DigestedCell) -> str:
    """Return the released id stored in the cell's nbgrader or Colab metadata, or ""."""
    for cell_id in (cell.nbgrader.get("grade_id"), cell.metadata.get("id")):
        if isinstance(cell_id, str) and RELEASED_ID.fullmatch(cell_id):
            return cell_id
    return ""


def has_lost_ids(cells: Sequence[DigestedCell]) -> bool:
    """Whether a tool has removed all released cell ids, including their copies in the metadata."""
    return not any(RELEASED_ID.fullmatch(cell.id) or id_in_metadata(cell) for cell in cells)


def find_origins(
    cells: Sequence[DigestedCell], new: Sequence[DigestedCell], base: Mapping[str, str], history: Digests
) -> list[CellOrigin]:
    """Return an origin for each released cell in the learner's `cells`, then one for each deleted cell.

    `new` is the new release. `base` has the digests of the cells that the learner received, and `history`
    those of other released versions, both by cell id.
    """
    new_digests = {cell.id: cell.digest for cell in new}
    all_versions = combined(_as_history(new_digests), _as_history(base), history)
    id_by_index = _released_ids(cells, all_versions)

    def digest_before_edit(cell: DigestedCell, cell_id: str) -> str:
        """Return the digest of the text that the learner started from, or "" if it is unknown."""
        for new_cell in new:
            if was_released_as(cell, new_cell.source):  # the cell still has its original checksum
                return new_cell.digest
        if base.get(cell_id):
            return base[cell_id]
        versions = history.get(cell_id, ())
        return versions[0] if len(versions) == 1 else ""

    origins = []
    for index, cell_id in sorted(id_by_index.items()):
        cell = cells[index]
        is_unedited = cell.digest in all_versions.get(cell_id, ()) or _matches_checksum(cell)
        if is_unedited:
            origins.append(CellOrigin(cell_id, cell.digest, index))
        else:
            origins.append(CellOrigin(cell_id, digest_before_edit(cell, cell_id), index, edited=True))

    present = set(id_by_index.values())
    deleted = [CellOrigin(cell_id, digest) for cell_id, digest in base.items() if cell_id not in present]
    # Without ids, an edited cell cannot be distinguished from a deleted one. Treat a missing cell as deleted
    # only if the release has not changed it, so that the learner receives all new text.
    if has_lost_ids(cells):
        deleted = [origin for origin in deleted if origin.digest == new_digests.get(origin.id)]
    return origins + deleted


def _as_history(digests: Mapping[str, str]) -> Digests:
    """Return the digests of one release as a history with one version of each cell."""
    return {cell_id: [digest] for cell_id, digest in digests.items()}


def _released_ids(cells: Sequence[DigestedCell], all_versions: Digests) -> dict[int, str]:
    """Map the index of each recognised cell in `cells` to its released id.

    Two cells get the same id only if both have that id in their ``id`` field. Matching by metadata, text or
    decorator assigns each id once; further matches are treated as copies that the learner made.
    """
    id_by_index = {}
    for index, cell in enumerate(cells):
        if RELEASED_ID.fullmatch(cell.id) or cell.id in all_versions:
            id_by_index[index] = cell.id

    taken = set(id_by_index.values())
    for guess_ids in _id_guessers(cells, all_versions):
        for index, cell in enumerate(cells):
            if index in id_by_index:
                continue
            free_ids = [cell_id for cell_id in guess_ids(cell) if cell_id and cell_id not in taken]
            if free_ids:
                id_by_index[index] = free_ids[0]
                taken.add(free_ids[0])
    return id_by_index


def _id_guessers(
    cells: Sequence[DigestedCell], all_versions: Digests
) -> list[Callable[[DigestedCell], list[str]]]:
    """Return the functions that suggest released ids for a cell without one, the most reliable first.

    A function that finds no id returns [] or [""].
    """
    ids_by_digest: dict[str, list[str]] = {}
    if has_lost_ids(cells):
        for cell_id, digests in all_versions.items():
            for digest in digests:
                ids_by_digest.setdefault(digest, []).append(cell_id)
    id_by_exercise = {exercise_of(cell_id): cell_id for cell_id in all_versions if kind_of(cell_id) == "ex"}

    def from_metadata(cell: DigestedCell) -> list[str]:
        return [id_in_metadata(cell)]

    def from_text(cell: DigestedCell) -> list[str]:
        return ids_by_digest.get(cell.digest, [])

    def from_decorator(cell: DigestedCell) -> list[str]:
        exercises = answers_in(cell)
        return [id_by_exercise.get(exercises[0], "")] if exercises else []

    return [from_metadata, from_text, from_decorator]


def answers_in(cell: DigestedCell) -> list[str]:
    """Return the ids of the exercises that are answered in `cell`."""
    return answered_in(cell.source) if cell.raw.get("cell_type") == "code" else []


def _matches_checksum(cell: DigestedCell) -> bool:
    """Whether the cell is unedited, according to its nbgrader checksum.

    In a notebook built with solutions, solved cells match their checksums too. They count as edited, so that
    an update does not replace them with stubs.
    """
    is_solved = cell.nbgrader.get("solution") and 'raise NotImplementedError("Exercise' not in cell.source
    return not is_solved and was_released_as(cell, cell.source)
