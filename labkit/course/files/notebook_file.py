"""Read the cells of a notebook file, and explain why a file is unusable.

Notebooks are parsed as plain JSON, so nbformat is not needed. They are never executed, repaired or written.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from labkit.course.files.cell_kinds import (
    RELEASED_ID,
    Cell,
)
from labkit.course.files.merge_conflicts import first_marker
from labkit.support.interpreter.decoding import NotUnicode, decode

NOTEBOOK_BYTES_MAX = 20_000_000
HOW_TO_SHRINK = (
    "Clear its outputs, remove large pasted pictures, and save it. If it stays too large, it holds old "
    "widget state: turn on Settings > Save Widget State Automatically, restart the kernel, and save again."
)
OBJECT_START = re.compile(rb"[\xef\xbb\xbf\xff\xfe\0\s]*+\{")
"""Matches the start of a JSON object in any encoding, after byte order marks and white space."""


class NotANotebook(ValueError):
    """Raised if a file is not a usable notebook. The message is `problem` followed by `advice`."""

    def __init__(self, problem: str, advice: str = "Save it again with JupyterLab.") -> None:
        super().__init__(problem, advice)
        self.problem = problem

    def __str__(self) -> str:
        return " ".join(self.args)


class MergeConflict(NotANotebook):
    """Raised if a notebook has git's conflict markers."""


def read_notebook(path: Path) -> list[Cell]:
    """Read a notebook's cells. Raises ValueError, with a message for the user, if the file is unusable."""
    return cells_in(_read(path), path)


def cells_in(data: bytes, path: Path) -> list[Cell]:
    """Like ``read_notebook``, for the content `data` of the file `path`."""
    notebook = _parse(data, path)
    is_version_4 = isinstance(notebook, dict) and notebook.get("nbformat") == 4
    if not is_version_4 or not isinstance(notebook.get("cells"), list):
        raise NotANotebook(f"{path.name} is not a notebook in Jupyter format version 4.")
    raw_cells = notebook["cells"]
    if not raw_cells:
        raise NotANotebook(f"{path.name} has no cells.", "Hand in the notebook that you worked in.")

    with_ids = zip(raw_cells, _cell_ids(raw_cells), strict=True)
    return [_parse_cell(raw, cell_id, number, path) for number, (raw, cell_id) in enumerate(with_ids, 1)]


def _read(path: Path) -> bytes:
    try:
        size = path.stat().st_size
        if size > NOTEBOOK_BYTES_MAX:
            raise ValueError(
                f"{path.name} has {size:,} bytes; the limit is {NOTEBOOK_BYTES_MAX:,}. {HOW_TO_SHRINK}"
            )
        return path.read_bytes()
    except OSError as error:
        raise ValueError(f"{path.name} cannot be read: {error.strerror}.") from error


def _parse(data: bytes, path: Path) -> Any:
    try:
        text = decode(data, path.name)
    except NotUnicode:
        if OBJECT_START.match(data):
            raise
        text = ""  # another kind of file, such as a PDF, which no conversion would make a notebook
    try:
        return json.loads(text)
    except (json.JSONDecodeError, RecursionError) as error:
        if first_marker(text):
            raise MergeConflict(
                f"{path.name} has an unresolved git merge conflict.",
                "Resolve it in a text editor, or keep one version with git checkout --ours or --theirs.",
            ) from error
        reason = "it is not JSON" if data else "it is empty"
        raise NotANotebook(f"{path.name} is not a notebook: {reason}.") from error


def _cell_ids(raw_cells: list[Any]) -> list[str]:
    """Return each cell's id. A cell that the course released has an id such as "ex-01-3"."""
    ids = [_text_at(raw, "id") for raw in raw_cells]
    if any(RELEASED_ID.fullmatch(cell_id) for cell_id in ids):
        return ids
    # Some tools drop or regenerate cell ids on save. Recover the original ids from the cell metadata.
    return [_id_in_metadata(raw) or _text_at(raw, "id") for raw in raw_cells]


def _parse_cell(raw: Any, cell_id: str, number: int, path: Path) -> Cell:
    source = raw.get("source") if isinstance(raw, dict) else None
    if isinstance(source, list) and all(isinstance(line, str) for line in source):
        source = "".join(source)
    if not isinstance(source, str):
        raise NotANotebook(f"{path.name}, cell {number} has no source.")
    return Cell(cell_id, source, _text_at(raw, "cell_type"), tuple(_attachments(raw.get("attachments"))))


def _attachments(raw: Any) -> Iterator[tuple[str, str]]:
    """Yield (name, base64 data) for each picture pasted into a cell. Only PNG and JPEG data is kept."""
    if not isinstance(raw, dict):
        return
    for name, formats in raw.items():
        if isinstance(formats, dict):
            data = formats.get("image/png") or formats.get("image/jpeg") or formats.get("image/jpg") or ""
            lines = data if isinstance(data, list) else [data]
            yield name, "".join(map(str, lines))


def _id_in_metadata(raw: Any) -> str:
    """Return the cell id that nbgrader or Colab stored in the cell's metadata, or ""."""
    metadata = raw.get("metadata") if isinstance(raw, dict) else None
    nbgrader = metadata.get("nbgrader") if isinstance(metadata, dict) else None
    return _text_at(nbgrader, "grade_id") or _text_at(metadata, "id")


def _text_at(raw: Any, key: str) -> str:
    value = raw.get(key) if isinstance(raw, dict) else None
    return value if isinstance(value, str) else ""
