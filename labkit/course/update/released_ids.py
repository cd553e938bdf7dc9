"""Recover the ids, such as ``ex-01-3``, with which the cells of a learner's notebook were released.

Some editors replace ids, so a cell is identified by the first of these that matches: (1) its id, (2) the copy
of that id in its metadata, (3) its text, if the notebook has lost all ids, (4) its ``@exercise`` decorator.
Its position in the notebook is never used.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import RELEASED_ID, exercise_of, kind_of
from labkit.course.update.cells import DigestedCell, source_of
from labkit.course.update.history import Digests


def released_ids(cells: Sequence[DigestedCell], all_versions: Digests) -> dict[int, str]:
    """Map the index of each recognised cell in `cells` to its released id.

    `all_versions` has the digests of every released version of each cell, by id.

    Two cells get the same id only if both have that id in their ``id`` field. Matching by metadata, text or
    decorator assigns each id once; further matches are treated as copies that the learner made.
    """
    id_by_index = {}
    for index, cell in enumerate(cells):
        if RELEASED_ID.fullmatch(cell.id) or cell.id in all_versions:
            id_by_index[index] = cell.id

    _assign_free_ids(id_by_index, cells, _ids_by_metadata)
    if has_lost_ids(cells):
        _assign_free_ids(id_by_index, cells, lambda cell: _ids_by_text(cell, all_versions))
    _assign_free_ids(id_by_index, cells, lambda cell: _ids_by_decorator(cell, all_versions))
    return id_by_index


def _assign_free_ids(
    id_by_index: dict[int, str],
    cells: Sequence[DigestedCell],
    candidates: Callable[[DigestedCell], list[str]],
) -> None:
    """Give each cell that has no id yet the first of its candidates that no other cell has."""
    taken = set(id_by_index.values())
    for index, cell in enumerate(cells):
        if index in id_by_index:
            continue
        free_ids = [cell_id for cell_id in candidates(cell) if cell_id and cell_id not in taken]
        if free_ids:
            id_by_index[index] = free_ids[0]
            taken.add(free_ids[0])


def _ids_by_metadata(cell: DigestedCell) -> list[str]:
    cell_id = id_in_metadata(cell)
    return [cell_id] if cell_id else []


def _ids_by_text(cell: DigestedCell, all_versions: Digests) -> list[str]:
    return [cell_id for cell_id, digests in all_versions.items() if cell.digest in digests]


def _ids_by_decorator(cell: DigestedCell, all_versions: Digests) -> list[str]:
    exercises = answers_in(cell.raw)
    if not exercises:
        return []
    id_by_exercise = {exercise_of(cell_id): cell_id for cell_id in all_versions if kind_of(cell_id) == "ex"}
    cell_id = id_by_exercise.get(exercises[0])
    return [cell_id] if cell_id else []


def id_in_metadata(cell: DigestedCell) -> str:
    """Return the released id stored in the cell's nbgrader or Colab metadata, or ""."""
    for cell_id in (cell.nbgrader.get("grade_id"), cell.metadata.get("id")):
        if isinstance(cell_id, str) and RELEASED_ID.fullmatch(cell_id):
            return cell_id
    return ""


def has_lost_ids(cells: Sequence[DigestedCell]) -> bool:
    """Whether a tool has removed all released cell ids, including their copies in the metadata."""
    return not any(RELEASED_ID.fullmatch(cell.id) or id_in_metadata(cell) for cell in cells)


def answers_in(raw: Mapping[str, Any]) -> list[str]:
    """Return the ids of the exercises that a cell answers, given its JSON object."""
    return answered_in(source_of(raw)) if raw.get("cell_type") == "code" else []
