"""Give each cell of a lab an id that survives insertions, removals, moves and edits.

Course updates and the grader recognize the cells of a student's notebook by their ids, but authors never
write ids. ``assign_ids`` gives each cell the id from the first of these rules that applies:

1. An exercise, check or hint is named after its number: ``ex-01-3`` for exercise 1.3.
2. An *unchanged* cell keeps its id, as found by a diff with the previous build.
3. A *moved* cell gets the id under which its text appeared in any earlier build.
4. An edited cell gets the id of the most *similar* cell of the previous build.
5. A completely *rewritten* cell gets the id of the cell that was in its position.
6. A new cell gets an id that was never used, such as ``text-01-5f0c2a91``.

Earlier builds are known from the *cell history* (``.cell_history.json``), which lists for each id the digests
of all texts that it has had. Texts are compared as students get them (``cell.released``).

The rules do not apply to the *derived* cells that the build adds, whose ids are computed. Those are the
navigation links, and the "outcome" cells, each of which is split from the end of the cell above it.
"""

import hashlib
from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from difflib import SequenceMatcher
from itertools import count, pairwise
from pathlib import Path
from typing import NamedTuple

from grading.content.source_cells import SourceCell
from labkit.course.files.cell_digests import cell_digest
from labkit.course.files.cell_kinds import OUTCOME_SUFFIX, Cell, exercise_of, kind_of
from labkit.course.files.links import LINKS_ID
from labkit.course.files.notebook_file import read_notebook
from labkit.course.update.history import CellHistory, combined, read_history

KINDS = {"markdown": "text", "exercise": "ex", "hints": "hint"}
"""The prefix of a cell's id, for each kind of source cell whose prefix is not simply its kind."""
SIMILARITY_MIN = 0.5
"""The minimum word-level ``SequenceMatcher`` ratio at which two texts count as versions of one cell."""

Notebooks = Mapping[str, Sequence[SourceCell]]
"""The cells of each notebook of a lab, by file name."""
Ids = dict[SourceCell, str]
"""The id of each cell. Each ``_assign_*`` function applies a rule, and adds its results to this dict."""


class _CandidateMatch(NamedTuple):
    """A cell without an id, and how similar it is to the previous build's cell `old_id`."""

    similarity: float
    cell: SourceCell
    old_id: str


class _CellGap(NamedTuple):
    """Identifies the unmatched cells of one kind that lie between a matched cell and the next one."""

    id_above: str
    kind: str


def assign_ids(lab: str, notebooks: Notebooks, folder: Path | None = None) -> Ids:
    """Return an id for each cell, reusing the ids of the lab's previous build in `folder`, if any."""
    authored = {name: _authored_cells(cells) for name, cells in notebooks.items()}
    ids = _authored_ids(lab, authored, folder)

    cells = _all_cells(notebooks)
    for above, cell in pairwise(cells):
        if cell.is_outcome:
            ids[cell] = ids[above] + OUTCOME_SUFFIX
    for cell in cells:
        if cell.is_navigation:
            ids[cell] = f"text-{lab}-{cell.name}"
    return {cell: ids[cell] for cell in cells}


def _authored_ids(lab: str, notebooks: Notebooks, folder: Path | None) -> Ids:
    """Return ids for the cells that the author wrote. The most reliable ways to find an id come first."""
    cells = _all_cells(notebooks)
    ids = {cell: _numbered_id(lab, cell) for cell in cells if _is_numbered(cell)}

    recorded = previous_history(folder) if folder else {}
    histories = {name: _without_derived(history) for name, history in recorded.items()}
    for name, notebook in notebooks.items():
        _assign_unchanged(notebook, histories.get(name, CellHistory()), ids)

    digests_by_id = combined(*(history.digests for history in histories.values()))
    _assign_moved(cells, digests_by_id, ids)
    if folder:
        _assign_edited(notebooks, folder, ids)

    for cell in cells:
        if cell not in ids:
            ids[cell] = _unused_id(lab, _id_prefix(cell), used={*digests_by_id, *ids.values()})
    return ids


def _all_cells(notebooks: Notebooks) -> list[SourceCell]:
    return [cell for notebook in notebooks.values() for cell in notebook]


def _authored_cells(cells: Sequence[SourceCell]) -> list[SourceCell]:
    return [cell for cell in cells if not cell.is_outcome and not cell.is_navigation]


def _is_derived(cell_id: str) -> bool:
    """Whether the id belongs to a cell that the build adds. No other cell may inherit it."""
    return cell_id.endswith(OUTCOME_SUFFIX) or bool(LINKS_ID.fullmatch(cell_id))


def _without_derived(history: CellHistory) -> CellHistory:
    digests = {cell_id: versions for cell_id, versions in history.digests.items() if not _is_derived(cell_id)}
    return CellHistory(history.first_ids, digests)


def previous_history(folder: Path) -> dict[str, CellHistory]:
    """Read a lab's cell history. If there is none, derive it from the existing notebooks."""
    if history := read_history(folder):
        return history

    history = {}
    for path in sorted(folder.glob("*.ipynb")):
        if cells := _built_cells(path):
            digests = {cell.id: [cell_digest(cell.source)] for cell in cells}
            history[path.name] = CellHistory([cell.id for cell in cells], digests)
    return history


def extended_history(notebooks: Notebooks, ids: Ids, folder: Path) -> dict[str, CellHistory]:
    """Return the lab's cell history, extended with the cells of the current build."""
    history = read_history(folder)
    if not history:  # any other notebook in the folder is the instructor's own
        history = {name: old for name, old in previous_history(folder).items() if name in notebooks}
    for name, cells in notebooks.items():
        old = history.get(name, CellHistory(first_ids=[ids[cell] for cell in cells]))
        digests = {}
        for cell in cells:
            current = cell_digest(cell.released)
            earlier = [digest for digest in old.digests.get(ids[cell], ()) if digest != current]
            digests[ids[cell]] = [*earlier, current]  # the current text is always last, even after a revert
        history[name] = CellHistory(old.first_ids, combined(digests, old.digests))
    return history


def _assign_unchanged(cells: Sequence[SourceCell], history: CellHistory, ids: Ids) -> None:
    """Match runs of unchanged cells by diffing. Context distinguishes cells with identical text."""
    # The diff compares numbered cells by id, and all others by kind and latest text.
    old_keys = [
        old_id if exercise_of(old_id) else (kind_of(old_id), digests[-1])
        for old_id, digests in history.digests.items()
    ]
    new_keys = [ids.get(cell) or (_id_prefix(cell), cell_digest(cell.released)) for cell in cells]
    diff = SequenceMatcher(a=old_keys, b=new_keys, autojunk=False)

    old_ids = list(history.digests)
    taken = set(ids.values())
    for old_start, new_start, size in diff.get_matching_blocks():
        for offset in range(size):
            old_id = old_ids[old_start + offset]
            if old_id not in taken:
                ids[cells[new_start + offset]] = old_id


def _assign_moved(cells: Sequence[SourceCell], digests_by_id: Mapping[str, Sequence[str]], ids: Ids) -> None:
    """Match cells whose text has occurred anywhere in an earlier build of the lab."""
    for cell in cells:
        if cell in ids:
            continue
        digest = cell_digest(cell.released)
        for old_id, old_digests in digests_by_id.items():
            is_same_cell = digest in old_digests and kind_of(old_id) == _id_prefix(cell)
            if is_same_cell and old_id not in ids.values():
                ids[cell] = old_id
                break


def _assign_edited(notebooks: Notebooks, folder: Path, ids: Ids) -> None:
    """Match cells with a new text to the cells of the previous build's notebooks, which are in `folder`."""
    for name, cells in notebooks.items():
        if any(cell not in ids for cell in cells):
            previous = [old for old in _built_cells(folder / name) if not _is_derived(old.id)]
            _assign_similar(cells, previous, ids)
            _assign_rewritten(cells, previous, ids)


def _assign_similar(cells: Sequence[SourceCell], previous: Sequence[Cell], ids: Ids) -> None:
    """Match edited cells to their previous versions, starting with the most similar pair.

    A notebook's setup cell always keeps its id.
    """
    taken = set(ids.values())
    unmatched = [cell for cell in cells if cell not in ids]
    available = [old for old in previous if old.id not in taken]
    for similarity, cell, old_id in _ranked_matches(unmatched, available):
        is_match = similarity >= SIMILARITY_MIN or cell.kind == "setup"
        if is_match and cell not in ids and old_id not in taken:
            ids[cell] = old_id
            taken.add(old_id)


def _ranked_matches(cells: Sequence[SourceCell], previous: Sequence[Cell]) -> list[_CandidateMatch]:
    """Pair each cell with each previous cell of its kind. The most similar pair comes first."""
    candidates = []
    for cell in cells:
        for old in previous:
            if kind_of(old.id) == _id_prefix(cell):
                diff = SequenceMatcher(a=old.source.split(), b=cell.released.split(), autojunk=False)
                candidates.append(_CandidateMatch(diff.ratio(), cell, old.id))
    return sorted(candidates, key=lambda candidate: -candidate.similarity)


def _assign_rewritten(cells: Sequence[SourceCell], previous: Sequence[Cell], ids: Ids) -> None:
    """Match completely rewritten cells by their position.

    Suppose that two text cells below exercise 1.3 are still unmatched. If the previous build also has exactly
    two unmatched text cells there, they pass on their ids in order. If the counts differ, nothing is matched.
    """
    taken = set(ids.values())
    old_gaps = _gaps([(old.id, kind_of(old.id)) for old in previous], taken)
    new_gaps = _gaps([(ids.get(cell, ""), _id_prefix(cell)) for cell in cells], taken)
    for gap, new_indexes in new_gaps.items():
        old_indexes = old_gaps.get(gap, [])
        if len(old_indexes) == len(new_indexes):
            for old_index, new_index in zip(old_indexes, new_indexes, strict=True):
                ids[cells[new_index]] = previous[old_index].id


def _gaps(cells: Sequence[tuple[str, str]], matched_ids: Container[str]) -> dict[_CellGap, list[int]]:
    """Return the indexes of the unmatched cells, grouped by the preceding matched cell and by kind.

    `cells` contains (id, kind) pairs. The id is "" for a cell that has none yet.
    """
    gaps: dict[_CellGap, list[int]] = {}
    id_above = ""
    for index, (cell_id, kind) in enumerate(cells):
        if cell_id in matched_ids:
            id_above = cell_id
        else:
            gaps.setdefault(_CellGap(id_above, kind), []).append(index)
    return gaps


def _built_cells(path: Path) -> list[Cell]:
    """Read a generated notebook's cells, omitting any that were added manually (of the kind "own").

    Return [] if the notebook is missing or damaged.
    """
    with suppress(ValueError):
        return [cell for cell in read_notebook(path) if kind_of(cell.id) != "own"]
    return []


def _id_prefix(cell: SourceCell) -> str:
    return KINDS.get(cell.kind, cell.kind)


def _is_numbered(cell: SourceCell) -> bool:
    return bool(cell.name) and _id_prefix(cell) in ("ex", "check", "hint")


def _numbered_id(lab: str, cell: SourceCell) -> str:
    """Return the id of an exercise, check or hint: ``ex-01-3`` for exercise 1.3."""
    _, _, number = cell.name.partition(".")
    return f"{_id_prefix(cell)}-{lab}-{number}"


def _unused_id(lab: str, kind: str, used: Container[str]) -> str:
    """Return the first cell id of the given kind that is not in `used`."""
    digests = (hashlib.sha256(f"{lab}/{kind}/{number}".encode()).hexdigest() for number in count(1))
    candidates = (f"{kind}-{lab}-{digest[:8]}" for digest in digests)
    return next(cell_id for cell_id in candidates if cell_id not in used)
