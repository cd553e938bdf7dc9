"""Give each cell of a lab an id that survives insertions, removals, moves and edits.

Exercises, checks and hints get ids from their numbers: ``ex-01-3``. Every other cell inherits its id
from the previous build, so authors never write ids. The cell history (``.cell_history.json``) records
each id with the hashes of its texts, so rebuilding unchanged sources reproduces the same ids.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import suppress
from difflib import SequenceMatcher
from itertools import count, pairwise
from pathlib import Path

from grading.content.source import SourceCell
from labkit.command.update.cells import cell_digest
from labkit.command.update.history import CellHistory, combined, read_history
from labkit.notebook.course.cells import OUTCOME_SUFFIX, Cell, exercise_of, kind_of, read_notebook
from labkit.notebook.course.links import LINKS_ID

KINDS = {"markdown": "text", "exercise": "ex", "hints": "hint"}
SIMILARITY_MIN = 0.5
"""The minimum word-level ``SequenceMatcher`` ratio at which two texts count as versions of one cell."""

Notebooks = Mapping[str, Sequence[SourceCell]]
"""The cells of each notebook of a lab, by file name."""
Ids = dict[SourceCell, str]


def assign_ids(lab: str, notebooks: Notebooks, folder: Path | None = None) -> Ids:
    """Return an id for each cell, reusing the ids of the lab's previous build in `folder`, if any."""
    written = {name: _written(cells) for name, cells in notebooks.items()}
    ids = _inherited_ids(lab, written, folder)
    cells = [cell for notebook in notebooks.values() for cell in notebook]
    ids |= {cell: ids[above] + OUTCOME_SUFFIX for above, cell in pairwise(cells) if cell.is_outcome}
    ids |= {cell: f"text-{lab}-{cell.name}" for cell in cells if cell.is_navigation}
    return {cell: ids[cell] for cell in cells}


def _inherited_ids(lab: str, notebooks: Notebooks, folder: Path | None) -> Ids:
    cells = [cell for notebook in notebooks.values() for cell in notebook]
    ids = {cell: id for cell in cells if (id := _named_id(lab, cell))}
    built = previous_history(folder) if folder else {}
    history = {name: _without_derived(one) for name, one in built.items()}
    for name, notebook in notebooks.items():
        _match_unchanged(notebook, history.get(name, CellHistory()), ids)
    known = combined(*(one.digests for one in history.values()))
    _match_moved(cells, known, ids)
    for name, notebook in notebooks.items():
        if folder and any(cell not in ids for cell in notebook):
            previous = [old for old in _built_cells(folder / name) if not _is_derived(old.id)]
            _match_similar(notebook, previous, ids)
            _match_rewritten(notebook, previous, ids)
    for cell in cells:
        if cell not in ids:
            ids[cell] = _unused_id(lab, _kind(cell), {*known, *ids.values()})
    return ids


def _written(cells: Sequence[SourceCell]) -> list[SourceCell]:
    return [cell for cell in cells if not (cell.is_outcome or cell.is_navigation)]


def _is_derived(id: str) -> bool:
    """Whether `id` belongs to a cell that the build adds. No other cell may inherit it."""
    return id.endswith(OUTCOME_SUFFIX) or bool(LINKS_ID.fullmatch(id))


def _without_derived(history: CellHistory) -> CellHistory:
    digests = {id: known for id, known in history.digests.items() if not _is_derived(id)}
    return CellHistory(history.first_ids, digests)


def previous_history(folder: Path) -> dict[str, CellHistory]:
    """Read a lab's cell history. If there is none, derive it from the existing notebooks."""
    if history := read_history(folder):
        return history
    built = {path.name: _built_cells(path) for path in sorted(folder.glob("*.ipynb"))}
    return {
        name: CellHistory(
            [cell.id for cell in cells], {cell.id: [cell_digest(cell.source)] for cell in cells}
        )
        for name, cells in built.items()
        if cells
    }


def extended_history(notebooks: Notebooks, ids: Ids, folder: Path) -> dict[str, CellHistory]:
    """Return the lab's cell history, extended with the cells of the current build."""
    history = previous_history(folder)
    for name, cells in notebooks.items():
        old = history.get(name, CellHistory([ids[cell] for cell in cells]))
        digests = {}
        for cell in cells:
            digest = cell_digest(cell.released)
            digests[ids[cell]] = [*(one for one in old.digests.get(ids[cell], ()) if one != digest), digest]
        history[name] = CellHistory(old.first_ids, combined(digests, old.digests))
    return history


def _match_unchanged(cells: Sequence[SourceCell], history: CellHistory, ids: Ids) -> None:
    """Match runs of unchanged cells by diffing. Context distinguishes cells with identical text."""
    old_ids = list(history.digests)
    old = [id if exercise_of(id) else (kind_of(id), history.digests[id][-1]) for id in old_ids]
    new = [ids.get(cell) or (_kind(cell), cell_digest(cell.released)) for cell in cells]
    taken = set(ids.values())
    for start, new_start, size in SequenceMatcher(None, old, new, autojunk=False).get_matching_blocks():
        for offset in range(size):
            if old_ids[start + offset] not in taken:
                ids[cells[new_start + offset]] = old_ids[start + offset]


def _match_moved(cells: Sequence[SourceCell], known: Mapping[str, Sequence[str]], ids: Ids) -> None:
    """Match cells whose text has occurred anywhere in an earlier build of the lab."""
    for cell in cells:
        if cell not in ids:
            digest = cell_digest(cell.released)
            same = (id for id, digests in known.items() if digest in digests and kind_of(id) == _kind(cell))
            if id := next((id for id in same if id not in ids.values()), None):
                ids[cell] = id


def _match_similar(cells: Sequence[SourceCell], previous: Sequence[Cell], ids: Ids) -> None:
    """Match edited cells to their previous versions, starting with the most similar pair.

    A notebook's setup cell always keeps its id.
    """
    taken = set(ids.values())
    pairs = [
        (SequenceMatcher(None, old.source.split(), cell.released.split(), autojunk=False).ratio(), cell, old)
        for cell in cells
        if cell not in ids
        for old in previous
        if old.id not in taken and kind_of(old.id) == _kind(cell)
    ]
    for similarity, cell, old in sorted(pairs, key=lambda pair: -pair[0]):
        if (similarity >= SIMILARITY_MIN or cell.kind == "setup") and cell not in ids and old.id not in taken:
            ids[cell] = old.id
            taken.add(old.id)


def _match_rewritten(cells: Sequence[SourceCell], previous: Sequence[Cell], ids: Ids) -> None:
    """Match completely rewritten cells by their position.

    A gap is a run of unmatched cells below a matched one. Within a gap, each kind of cell is counted
    separately. If the count is the same as in the previous build, those cells inherit the old ids in order.
    """
    taken = set(ids.values())
    old_gaps = _gaps([(old.id, kind_of(old.id)) for old in previous], taken.__contains__)
    new_gaps = _gaps([(ids.get(cell, ""), _kind(cell)) for cell in cells], bool)
    for gap, indexes in new_gaps.items():
        if len(old_gaps.get(gap, ())) == len(indexes):
            ids.update(
                {cells[new]: previous[old].id for old, new in zip(old_gaps[gap], indexes, strict=True)}
            )


def _gaps(cells: Sequence[tuple[str, str]], is_matched: Callable[[str], bool]) -> dict[str, list[int]]:
    """Return the indexes of the unmatched cells, grouped by the preceding matched cell and by kind.

    `cells` contains (id, kind) pairs.
    """
    gaps: dict[str, list[int]] = {}
    above = ""
    for index, (id, kind) in enumerate(cells):
        if is_matched(id):
            above = id
        else:
            gaps.setdefault(f"{above} {kind}", []).append(index)
    return gaps


def _built_cells(path: Path) -> list[Cell]:
    """Read a generated notebook's cells, omitting any that were added manually.

    Return [] if the notebook is missing or damaged.
    """
    with suppress(ValueError):
        return [cell for cell in read_notebook(path) if kind_of(cell.id) != "own"]
    return []


def _kind(cell: SourceCell) -> str:
    return KINDS.get(cell.kind, cell.kind)


def _named_id(lab: str, cell: SourceCell) -> str:
    is_named = cell.name and _kind(cell) in ("ex", "check", "hint")
    return f"{_kind(cell)}-{lab}-{cell.name.partition('.')[2]}" if is_named else ""


def _unused_id(lab: str, kind: str, used: Container[str]) -> str:
    """Return the first cell id of the given kind that is not in `used`."""
    digests = (hashlib.sha256(f"{lab}/{kind}/{number}".encode()).hexdigest() for number in count(1))
    return next(id for digest in digests if (id := f"{kind}-{lab}-{digest[:8]}") not in used)
