"""Remember when each gradebook column was last exported, so that an old download cannot undo later edits.

A download that is older than an export lacks its grades, and any changes that were made to them since. The
log is a file in the grades folder, with a list of `_Entry`.
"""

import json
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from grading.classroom.reading.fingerprints import digest
from grading.classroom.records.safe_output import replacing
from grading.classroom.records.tables import heading_key
from grading.lms.exporting.export import Column, Export
from labkit.support.errors import CourseError

LOG = ".exports.json"


class _Entry(NamedTuple):
    """The last export of a column. The times are the files' modification times, in nanoseconds."""

    service: str
    title: str
    id: str
    downloaded: int
    exported: int
    result: str
    """A digest of the exported table."""


class ExportLog:
    """The log in the folder `grades`, for an export that fills in the download `gradebook`."""

    def __init__(self, grades: Path, service: str, gradebook: Path) -> None:
        self._path = grades / LOG
        self._service = service
        self._gradebook = gradebook
        self._downloaded = gradebook.stat().st_mtime_ns
        try:
            self._entries = [_Entry(**entry) for entry in json.loads(self._path.read_bytes())]
        except FileNotFoundError:
            self._entries = []
        except ValueError, TypeError:
            raise CourseError(
                f"{self._path} is damaged. Delete it, and download the gradebook again."
            ) from None

    def require_fresh(self, export: Export) -> None:
        """Raise CourseError if the download predates an export of these columns that had another result."""
        for entry in self._of(export.columns):
            # The second test needs no agreement between the clocks that gave the two files their times.
            is_old = self._downloaded < entry.exported or self._downloaded == entry.downloaded
            if is_old and entry.result != _result(export):
                raise CourseError(
                    f"{self._gradebook} is older than the last export of {entry.title}, so an import could "
                    f"undo grades that were entered in {self._service.title()} since. Nothing was written. "
                    "Get a fresh download, and export again."
                )

    def add(self, export: Export, output: Path) -> None:
        """Note that the export's changed columns were written to `output`."""
        changed = export.changed_columns
        if not changed:
            return
        replaced = self._of(changed)
        entries = [entry for entry in self._entries if entry not in replaced]
        times = self._downloaded, output.stat().st_mtime_ns
        entries += [_Entry(self._service, *column, *times, _result(export)) for column in sorted(changed)]
        with replacing(self._path) as file:
            json.dump([entry._asdict() for entry in entries], file)

    def _of(self, columns: Collection[Column]) -> list[_Entry]:
        own = (entry for entry in self._entries if entry.service == self._service)
        return [entry for entry in own if any(_is_of(entry, column) for column in columns)]


def _is_of(entry: _Entry, column: Column) -> bool:
    if entry.id and column.id:
        return entry.id == column.id
    return heading_key(entry.title) == heading_key(column.title)


def _result(export: Export) -> str:
    return digest([json.dumps(export.rows)])
