"""The updater's representation of a notebook cell: an id, a digest of the text, and the cell's JSON."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from labkit.course.files.cell_digests import cell_digest, checksum, normalised
from labkit.course.files.notebook_file import read_notebook


class DigestedCell(NamedTuple):
    """A notebook cell with the digest of its text. `raw` is the cell's JSON object."""

    id: str
    digest: str
    raw: dict[str, Any]

    @property
    def source(self) -> str:
        """The cell's text, normalised."""
        return source_of(self.raw)

    @property
    def metadata(self) -> dict[str, Any]:
        return mapping_at(self.raw, "metadata")

    @property
    def nbgrader(self) -> dict[str, Any]:
        """The nbgrader metadata, which holds a checksum of the cell's text as it was released."""
        return mapping_at(self.metadata, "nbgrader")


def source_of(raw: Mapping[str, Any]) -> str:
    """Return the normalised text in a cell's JSON object."""
    return normalised("".join(raw["source"]))


def mapping_at(parent: Mapping[str, Any], key: str) -> dict[str, Any]:
    """Return the JSON object under `key`, or an empty dict if the value is missing or is not an object."""
    value = parent.get(key)
    return value if isinstance(value, dict) else {}


def cells_of(path: Path) -> list[DigestedCell]:
    """The cells of a notebook. Raises ValueError if the file is not a notebook."""
    cells = read_notebook(path)
    raw_cells = json.loads(path.read_bytes())["cells"]
    return [
        DigestedCell(cell.id, cell_digest(cell.source), raw)
        for cell, raw in zip(cells, raw_cells, strict=True)
    ]


def was_released_as(cell: DigestedCell, source: str) -> bool:
    """Whether `source` was the cell's original text, according to the nbgrader checksum in its metadata."""
    try:
        return bool(checksum(source, cell.nbgrader["cell_type"], cell.nbgrader) == cell.nbgrader["checksum"])
    except KeyError, TypeError, ValueError:  # the nbgrader metadata is missing or malformed
        return False
