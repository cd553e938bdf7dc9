"""Say below an edited experiment that the notebook's text describes the original.

Only the folder's own records decide whether a cell is edited, since the installed course may be another
release. They hold hashes, so the original text is shown only if some notebook still has it.
"""

import json
from collections.abc import Iterable, Iterator
from contextlib import suppress
from html import escape
from pathlib import Path
from typing import Any, NamedTuple

from labkit.course.files.cell_digests import HISTORY_FILE, cell_digest, checksum, normalised
from labkit.course.files.cell_kinds import Cell, kind_of, lab_in
from labkit.course.files.location import installed_course
from labkit.course.files.strict import is_strict
from labkit.course.program.pending import RESULT_KINDS
from labkit.course.program.projects.project_source import normalized

NOTICE = "You have changed this cell. The titles, predictions and text describe the original."
UNREADABLE = (OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError)
"""The errors from reading a file that is missing, damaged or being saved."""


class _SavedCell(NamedTuple):
    """A cell in a notebook's file, with the two records of its released text. Either may be empty."""

    source: str
    stamped_digest: str
    nbgrader: dict[str, Any]

    def has_checksum_of(self, text: str) -> bool:
        with suppress(*UNREADABLE):
            return bool(checksum(text, "code", self.nbgrader) == self.nbgrader["checksum"])
        return False

    def was_released_as(self, text: str) -> bool:
        """The stamp takes precedence, because every update renews it."""
        return cell_digest(text) == self.stamped_digest if self.stamped_digest else self.has_checksum_of(text)


def show_if_edited(cell: Cell, file: Path | None) -> None:
    """Display the notice if `cell`, which has just run in the notebook `file`, is an edited experiment."""
    if kind_of(cell.id) not in RESULT_KINDS or is_strict():
        return
    folder = file.parent if file else Path()
    history = _digests_in_history(folder, cell.id)
    if cell_digest(cell.source) in history:
        return

    saved = list(_saved_cells([file] if file else sorted(folder.glob("*.ipynb")), cell.id))
    has_record = history or any(copy.stamped_digest or "checksum" in copy.nbgrader for copy in saved)
    trimmed = "\n".join(line.rstrip() for line in normalised(cell.source).split("\n"))
    for text in (cell.source, trimmed):
        if any(copy.was_released_as(text) or copy.has_checksum_of(text) for copy in saved):
            return
    original = _original(cell, saved, folder)
    has_same_code = original and normalized(original) == normalized(cell.source)
    if has_record and not has_same_code:
        _display(original)


def _digests_in_history(folder: Path, cell_id: str) -> list[str]:
    """Return the digest of every text that the cell has had, according to the lab's cell history."""
    digests = []
    with suppress(*UNREADABLE):
        for notebook in json.loads((folder / HISTORY_FILE).read_bytes()).values():
            digests += notebook["digests"].get(cell_id, "").split()
    return digests


def _saved_cells(notebooks: Iterable[Path], cell_id: str) -> Iterator[_SavedCell]:
    for path in notebooks:
        with suppress(*UNREADABLE):
            notebook = json.loads(path.read_bytes())
            stamp = notebook["metadata"].get("labkit", {}).get("cells", "")
            digest = dict(entry.split(":") for entry in stamp.split()).get(cell_id, "")
            for raw in notebook["cells"]:
                if raw.get("id") == cell_id:
                    nbgrader = dict(raw["metadata"].get("nbgrader", {}))
                    yield _SavedCell("".join(raw["source"]), digest, nbgrader)


def _original(cell: Cell, saved: list[_SavedCell], folder: Path) -> str:
    """Return the released text, or "". It may be in the file, its checkpoint or the installed course."""
    checkpoints = folder.glob(".ipynb_checkpoints/*.ipynb")
    installed = installed_course().glob(f"labs/{lab_in([cell])}_*/*.ipynb")
    for candidate in (*saved, *_saved_cells([*checkpoints, *installed], cell.id)):
        if any(copy.was_released_as(candidate.source) for copy in saved):
            return candidate.source
    return ""


def _display(original: str) -> None:
    from IPython.display import display

    html = f"<p>{NOTICE}</p>"
    if original:
        summary = f'<summary style="cursor:pointer">{NOTICE}</summary>'
        html = f"<details>{summary}<pre>{escape(original)}</pre></details>"
    display({"text/plain": NOTICE, "text/html": html}, raw=True)
