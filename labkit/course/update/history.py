"""A lab's cell history: the digests of all past and current versions of each cell.

``python -m grading build`` maintains the history in ``labs/NN_name/.cell_history.json`` and uses it to keep
cell ids stable. The updater uses it to recognise released cells that have lost their metadata.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labkit.course.files.cell_digests import HISTORY_FILE
from labkit.support.errors import CourseError

Digests = Mapping[str, Sequence[str]]
"""A mapping from each cell id to the digests of the cell's released versions, oldest first."""


@dataclass(frozen=True)
class CellHistory:
    """The history of one notebook."""

    first_ids: Sequence[str] = ()
    """The cell ids in the first release. If a learner's copy lacks one, the learner deleted that cell."""
    digests: Digests = field(default_factory=dict)
    """The digests by cell id: first the current cells in order, then cells removed from the course."""


def combined(*sources: Digests) -> dict[str, list[str]]:
    """Merge several digest tables by cell id, keeping their order and removing duplicates.

    >>> combined({"a": ["1"]}, {"a": ["1", "2"], "b": ["3"]})
    {'a': ['1', '2'], 'b': ['3']}
    """
    result: dict[str, list[str]] = {}
    for source in sources:
        for cell_id, digests in source.items():
            result[cell_id] = list(dict.fromkeys([*result.get(cell_id, ()), *digests]))
    return result


def read_history(lab_folder: Path) -> dict[str, CellHistory]:
    """Return the cell histories of a lab's notebooks by file name, or {} if there is no history file."""
    path = lab_folder / HISTORY_FILE
    try:
        histories = {}
        for name, entry in json.loads(path.read_bytes()).items():
            first_ids = entry["first_ids"].split()
            digests = {cell_id: text.split() for cell_id, text in entry["digests"].items()}
            histories[name] = CellHistory(first_ids, digests)
        return histories
    except FileNotFoundError:
        return {}
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise CourseError(f"{path} is damaged. Restore it from version control.") from error


def history_text(histories: Mapping[str, CellHistory]) -> str:
    """Serialize `histories` in the history file's JSON format, with one line per cell."""
    entries = {}
    for name, history in sorted(histories.items()):
        entries[name] = {
            "first_ids": " ".join(history.first_ids),
            "digests": {cell_id: " ".join(digests) for cell_id, digests in history.digests.items()},
        }
    return json.dumps(entries, indent=1) + "\n"
