"""The update record of a course folder, ``.labkit/course.json``.

A course update must not overwrite the learner's edits, so it compares each file with the digests of the
released versions in this record. Losing the record is safe: a file that matches no known release counts as
edited.
"""

import json
import re
from dataclasses import asdict, dataclass, field
from pathlib import Path, PurePosixPath
from typing import Any

from labkit.course.files.folder import LEGACY_RECORD, RECORD
from labkit.course.update import files
from labkit.course.update.history import combined

TREES = ("labs", "datasets")
"""The top-level folders that hold the course files."""
WHOLE_FILE = ""
"""The key of a whole file's digest. Notebooks have one key per cell instead."""
EARLY_RELEASES = Path(__file__).with_name("early_releases.json")
"""File digests for folders without a record.

They cover the first two releases (commits 8140140 and 622ba01), and the files of 3aba0b96 that have moved.
"""


@dataclass
class UpdateRecord:
    """A record of the file versions that updates have written to a course folder, identified by digest."""

    version: str = ""
    """The version of the kit that last started an update."""
    delivered: dict[str, str] = field(default_factory=dict)
    """The digest of the most recently delivered version of each file."""
    known: dict[str, dict[str, list[str]]] = field(default_factory=dict)
    """For each file, the digests of all released versions that may have been written.

    ``known[file name][cell id or WHOLE_FILE]`` is a list of digests.
    """

    def add_known(self, name: str, digests: dict[str, str]) -> None:
        """Remember one released version of a file."""
        new_version = {cell_id: [digest] for cell_id, digest in digests.items()}
        self.known[name] = combined(self.known.get(name, {}), new_version)

    def save(self, folder: Path) -> None:
        """Write the record if it has changed."""
        path = folder / RECORD
        content = json.dumps(asdict(self), sort_keys=True).encode()
        if not path.is_file() or path.read_bytes() != content:
            files.write(path, content)


def read_record(folder: Path) -> UpdateRecord:
    """Read the folder's record, falling back on the legacy ``laid.json``. A damaged record is ignored."""
    stored = _read_json_object(folder / RECORD)
    try:
        record = _parse_record(stored) if stored else _read_legacy_record(folder)
    except KeyError, TypeError, ValueError, AttributeError:
        return UpdateRecord()
    record.known = {name: digests for name, digests in record.known.items() if _is_course_path(name)}
    return record


def _parse_record(stored: dict[str, Any]) -> UpdateRecord:
    known = {name: combined(digests) for name, digests in stored["known"].items()}
    return UpdateRecord(str(stored["version"]), dict(stored["delivered"]), known)


def _read_legacy_record(folder: Path) -> UpdateRecord:
    record = UpdateRecord()
    for name, digests in _read_json_object(folder / LEGACY_RECORD).items():
        record.add_known(name, digests)
        record.delivered[name] = digests.get(WHOLE_FILE, "")
    return record


def early_digests() -> dict[str, list[str]]:
    """The digests in ``EARLY_RELEASES``, by file name."""
    return {name: digests.split() for name, digests in _read_json_object(EARLY_RELEASES).items()}


def is_newer(version: str, other: str) -> bool:
    """Whether `version` is later than `other`. False if either is unknown.

    >>> is_newer("2026.12.24.1000", "2026.12.24.955"), is_newer("2026.12.24.955", "")
    (True, False)
    """
    numbers = _version_numbers(version)
    other_numbers = _version_numbers(other)
    return bool(other_numbers) and numbers > other_numbers


def _version_numbers(version: str) -> list[int]:
    return [int(digits) for digits in re.findall(r"\d{1,9}", version)]


def _is_course_path(name: str) -> bool:
    parts = PurePosixPath(name).parts
    return len(parts) > 1 and parts[0] in TREES and ".." not in parts


def _read_json_object(path: Path) -> dict[str, Any]:
    try:
        content = json.loads(path.read_bytes())
    except OSError, ValueError, RecursionError:
        return {}
    return content if isinstance(content, dict) else {}
