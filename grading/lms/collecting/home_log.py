"""Remember when home directories were collected, and what each of them held.

A file's time cannot prove that work is late, but a difference from a collection made after the deadline can.
The log is one file in the folder of submissions, so that collecting unchanged work leaves each submission as
it is. It has the last collection of each lab from each folder of home directories::

    {"09": {"/home": {"time": "2027-03-02T00:05:00+00:00", "homes": {"ada": "<digest>", "ben": ""}}}}

The digest identifies the submission that was stored. It is empty if the home could not be collected. A home
that is not listed had no files of the lab.
"""

import json
from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path
from typing import TypedDict

from grading.classroom.reading import fingerprints
from grading.classroom.reading.notebooks import notebook_files
from grading.classroom.records.safe_output import replacing
from grading.lms.downloads.files import Download
from labkit.support.errors import CourseError

LOG = ".homes.json"


class _Entry(TypedDict):
    time: str
    homes: dict[str, str]


_Entries = dict[str, dict[str, _Entry]]
"""By lab number, and then by the folder of home directories."""


class HomeLog:
    """The log in the folder of submissions `target`. Create it before reading any home directory."""

    def __init__(self, target: Path) -> None:
        self._path = target / LOG
        self._now = datetime.now(UTC).isoformat()
        self._earlier: _Entries = {}
        self._current: _Entries = {}
        self._source_by_home: dict[str, str] = {}

    def add_source(self, source: Path, download: Download, labs: Iterable[str]) -> None:
        """Note that this run looks for `labs` in `source`, if that folder holds home directories."""
        homes = {file.parts[0] for file in download.files if file.is_in_home}
        if not homes and not download.skipped_homes:
            return
        folder = str(source.resolve())
        self._source_by_home |= dict.fromkeys(homes, folder)
        unread = {problem.partition("/")[0] for problem in download.problems}
        for lab in labs:
            with_lab = {file.parts[0] for file in download.files if f"/{lab}_" in file.path}
            entry = _Entry(time=self._now, homes=dict.fromkeys(sorted(with_lab | unread), ""))
            self._current.setdefault(lab, {})[folder] = entry

    def load(self) -> None:
        """Read the earlier collections. Raises CourseError if the log is damaged."""
        if self._current and self._path.exists():
            try:
                self._earlier = json.loads(self._path.read_bytes())
            except ValueError:
                raise CourseError(f"{self._path} is damaged. Restore or delete it.") from None

    def last_collected(self, lab: str, home: str, folder: Path) -> datetime | None:
        """Return the last time when `home` held the submission in `folder`, or nothing if that is missing."""
        entries = self._earlier.get(lab, {})
        if folder.exists():
            digest = _digest(folder)
            times = [entry["time"] for entry in entries.values() if entry["homes"].get(home) == digest]
        else:
            entry = entries.get(self._source_by_home.get(home, ""))
            times = [entry["time"]] if entry and home not in entry["homes"] else []
        return max(map(datetime.fromisoformat, times), default=None)

    def add_submission(self, lab: str, home: str, folder: Path) -> None:
        """Note that `folder` has the work that is in `home` now."""
        if entry := self._current.get(lab, {}).get(self._source_by_home.get(home, "")):
            entry["homes"][home] = _digest(folder)

    def save(self) -> None:
        """Store this run's collections. Call it only when the run is complete."""
        if self._current:
            merged = {lab: self._earlier.get(lab, {}) | entries for lab, entries in self._current.items()}
            with replacing(self._path) as file:
                json.dump(self._earlier | merged, file)


def _digest(folder: Path) -> str:
    return fingerprints.digest(sorted(map(fingerprints.content_of, notebook_files(folder))))
