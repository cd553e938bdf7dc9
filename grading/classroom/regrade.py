"""Track the versions of one submission while they are graded, and the digests of what each depends on."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from grading.classroom.examining.grade import Grading
from grading.classroom.people.identity import PERSONAL
from grading.classroom.reading import fingerprints
from grading.classroom.reading.submissions import Location
from grading.classroom.reading.unread_files import other_files
from grading.classroom.reading.versions import LocatedVersion
from grading.classroom.records.record import Record, versions_of

SHARED = (*PERSONAL, "return_as", "section", "group", "due")
"""The ``Origin`` fields that all versions take from the latest, for example after a roster was added."""


class InputDigests(NamedTuple):
    """Digests of everything that a grade depends on, stored with it to show when it is out of date."""

    files: str
    """Covers the submitted files. It is "" if the submission cannot be graded, as when it is missing."""
    checks: str
    """Covers the lab's checks and the grader's code."""
    combined: str
    """Covers the files, the checks and the settings. A new value triggers a regrade."""


def input_digests(location: Location, grading: Grading, checks_digest: str) -> InputDigests:
    """Return the digests for grading the submission at `location` with the options in `grading`."""
    settings = grading.settings
    is_gradable = not location.problem  # `problem` is a message that says why it is not
    files_digest = fingerprints.of_files(location.folder, location.assignment) if is_gradable else ""

    parts = [checks_digest, location.problem or files_digest, location.folder.name, str(settings.timezone)]
    if is_gradable:
        parts += other_files(location.folder)  # they are not graded, but a warning may name them
    if weights := settings.weights(location.lab):
        parts.append(repr(weights.encoded()))
    options = (grading.host, grading.budget, settings.limits, settings.scale(location.lab))
    combined = fingerprints.digest([*parts, settings.secret, repr(options)])
    return InputDigests(files_digest, checks_digest, combined)


@dataclass
class Regrade:
    """The `versions` of a submission, oldest first, with their `digests` and the records so far."""

    versions: Sequence[LocatedVersion]
    digests: Sequence[InputDigests]
    _by_backup: dict[str, Record] = field(default_factory=dict)

    def reuse(self, stored: Record) -> None:
        """Take the results that are still current from the submission's last record."""
        current = {one.combined for one in self.digests}
        for record in versions_of(stored):
            if record.get("inputs") in current and not record.get("failed"):
                self.add(record)

    def add(self, record: Record) -> None:
        """Note the result for one version."""
        self._by_backup[record.get("backup", "")] = record

    def pending(self) -> list[Location]:
        """Return the versions that have no result yet."""
        return [location for location, _ in self.versions if location.backup not in self._by_backup]

    def records(self) -> list[Record]:
        """Return every version's record, with its digests and its place in the history."""
        latest_origin = self._by_backup[""].get("origin", {})
        shared = {name: value for name, value in latest_origin.items() if name in SHARED}
        records = []
        for (location, version), digests in zip(self.versions, self.digests, strict=True):
            record = self._by_backup[location.backup].copy()
            record["inputs"] = digests.combined
            record["files_digest"] = digests.files
            record["checks_digest"] = digests.checks
            record.pop("version", None)
            if version:
                record["version"] = version
            if location.backup:
                record["origin"] = record.get("origin", {}) | shared
            records.append(record)
        return records
