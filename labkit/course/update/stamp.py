"""The release stamp: notebook metadata that identifies the common ancestor for the next three-way merge.

The stamp is in the same file as the cells, so the two agree even after an interrupted update or after an old
browser tab overwrites the file. It is stored under ``metadata.labkit``, where "written" holds
`Stamp.answered_stubs`::

    {"version": "2026.12.24.955", "cells": "ex-01-1:<digest> ex-01-2:<digest>",
     "outdated": "ex-01-2", "written": "ex-01-2:<digest>"}
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from labkit.course.update.cells import mapping_at


@dataclass(frozen=True)
class Stamp:
    """The release that a notebook was last copied from or merged with."""

    version: str = ""
    cells: Mapping[str, str] = field(default_factory=dict)
    """The digest of each released cell, by id and in order."""
    outdated: Sequence[str] = ()
    """Ids of edited cells whose released text has changed since the learner edited them."""
    answered_stubs: Mapping[str, str] = field(default_factory=dict)
    """For each outdated exercise cell, the digest of the stub that the learner answered."""

    def stub_digest(self, cell_id: str) -> str:
        """Return the digest of the stub that the answer in a cell is based on, or "" if it is unknown."""
        digests = self.answered_stubs if cell_id in self.outdated else self.cells
        return digests.get(cell_id, "")


def read_stamp(notebook: Mapping[str, Any]) -> Stamp:
    """Return the notebook's stamp, or an empty ``Stamp`` if the stamp is missing or damaged."""
    stored = mapping_at(mapping_at(notebook, "metadata"), "labkit")
    try:
        cells = dict(entry.split(":") for entry in stored["cells"].split())
        answered_stubs = dict(entry.split(":") for entry in stored.get("written", "").split())
        return Stamp(str(stored["version"]), cells, stored["outdated"].split(), answered_stubs)
    except KeyError, AttributeError, ValueError:
        return Stamp()


def stamped(notebook: Mapping[str, Any], stamp: Stamp) -> bytes:
    """Serialize the notebook in Jupyter's JSON layout, with `stamp` in its metadata."""
    stored = {
        "version": stamp.version,
        "cells": _format_digests(stamp.cells),
        "outdated": " ".join(stamp.outdated),
    }
    if stamp.answered_stubs:
        stored["written"] = _format_digests(stamp.answered_stubs)
    content = {**notebook, "metadata": mapping_at(notebook, "metadata") | {"labkit": stored}}
    text = json.dumps(content, ensure_ascii=False, indent=1, sort_keys=True) + "\n"
    return text.encode(errors="backslashreplace")  # a lone surrogate becomes a JSON escape again


def _format_digests(digests: Mapping[str, str]) -> str:
    return " ".join(f"{cell_id}:{digest}" for cell_id, digest in digests.items())
