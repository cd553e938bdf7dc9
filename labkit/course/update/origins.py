"""Work out which cells of a learner's notebook are released cells.

This is the first step of ``merge``. A released cell has an id such as ``ex-01-3`` (exercise 1.3). If that is
the fifth cell and the learner has answered it, the result includes::

    CellOrigin(id="ex-01-3", digest=<the starter code's digest>, cell_index=4, edited=True)

Two hashes reveal an edit. A cell's digest is computed from its current text. Its *checksum*, in the format of
the grading tool nbgrader, was stored in its metadata at release, so editing the text does not change it.
``was_released_as(cell, text)`` tests whether `text` matches that checksum.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from labkit.course.update.cells import DigestedCell, was_released_as
from labkit.course.update.history import Digests, combined
from labkit.course.update.released_ids import has_lost_ids, released_ids


class CellOrigin(NamedTuple):
    """A cell of an earlier release, and whether the learner has kept, edited or deleted it."""

    id: str
    digest: str
    """The digest of the released text; empty if it is unknown."""
    cell_index: int | None = None
    """The cell's index in the learner's notebook, or None if the learner deleted the cell."""
    edited: bool = False


def find_origins(
    cells: Sequence[DigestedCell], new: Sequence[DigestedCell], base: Mapping[str, str], history: Digests
) -> list[CellOrigin]:
    """Return an origin for each released cell in the learner's `cells`, then one for each deleted cell.

    `new` is the new release. `base` has the digests of the cells that the learner received, and `history`
    those of other released versions, both by cell id.
    """
    new_digests = {cell.id: cell.digest for cell in new}
    all_versions = combined(_as_history(new_digests), _as_history(base), history)
    id_by_index = released_ids(cells, all_versions)

    origins = []
    for index, cell_id in sorted(id_by_index.items()):
        cell = cells[index]
        is_unedited = cell.digest in all_versions.get(cell_id, ()) or _matches_checksum(cell)
        if is_unedited:
            origins.append(CellOrigin(cell_id, cell.digest, index))
        else:
            digest = _digest_before_edit(cell, new, base.get(cell_id, ""), history.get(cell_id, ()))
            origins.append(CellOrigin(cell_id, digest, index, edited=True))

    present = set(id_by_index.values())
    deleted = [CellOrigin(cell_id, digest) for cell_id, digest in base.items() if cell_id not in present]
    # Some editors discard all cell ids and metadata. `released_ids` then recognizes only unedited cells and
    # exercises, so other edited cells look deleted. Treat a missing cell as deleted only if the release has
    # not changed it, so that the learner receives all new text.
    if has_lost_ids(cells):
        deleted = [origin for origin in deleted if origin.digest == new_digests.get(origin.id)]
    return origins + deleted


def _digest_before_edit(
    cell: DigestedCell, new: Sequence[DigestedCell], received_digest: str, released_digests: Sequence[str]
) -> str:
    """Return the digest of the text that the learner started from, or "" if it is unknown."""
    for new_cell in new:
        if was_released_as(cell, new_cell.source):  # the new release still has that text
            return new_cell.digest
    if received_digest:
        return received_digest
    return released_digests[0] if len(released_digests) == 1 else ""


def _as_history(digests: Mapping[str, str]) -> Digests:
    """Return the digests of one release as a history with one version of each cell."""
    return {cell_id: [digest] for cell_id, digest in digests.items()}


def _matches_checksum(cell: DigestedCell) -> bool:
    """Whether the cell is unedited, according to its nbgrader checksum.

    In a notebook built with solutions, solved cells match their checksums too. They count as edited, so that
    an update does not replace them with stubs.
    """
    is_solved = cell.nbgrader.get("solution") and 'raise NotImplementedError("Exercise' not in cell.source
    return not is_solved and was_released_as(cell, cell.source)
