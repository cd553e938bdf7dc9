"""Store a student's earlier attempts at a lab, and compare them with the current submission.

Each *backup* is a folder such as ``ada/.previous/09_raft-1/``, with its time and origin. Not every backup is
an attempt: it is *superseded* if the same upload was collected again, as with a corrected time.
``classroom.reading.earlier_attempts`` uses the comparison to choose the time that counts.
"""

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime, tzinfo
from itertools import count, pairwise
from pathlib import Path

from grading.classroom.people.identity import EarlierAttempt, Origin, origin_path, read_origin
from grading.classroom.reading.submissions import Location, Submission, read_attempt
from grading.classroom.reading.submitted_notebook import Notebook
from grading.classroom.reading.timestamps import timestamp_text
from grading.classroom.records.safe_output import replacing
from grading.content.course import CourseLab
from grading.lms.collecting.resubmission import changed_notebooks, uploaded_files
from labkit.support.interpreter.decoding import NotUnicode

PREVIOUS = ".previous"
"""The subfolder of a student's folder that holds the backups."""
TIME = "timestamp.txt"
EARLIEST = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class History:
    """The backups of the submission in `folder`. `zone` is assumed for times that name no time zone."""

    lab: CourseLab
    folder: Path
    zone: tzinfo | None

    def read(self, folder: Path) -> Submission:
        """Read any version of the submission, with its own time."""
        location = Location(student="", assignment=self.lab.name, lab=self.lab.id, folder=folder)
        return read_attempt(location, self.lab, self.zone)

    def backups(self) -> list[Path]:
        """Return the backups in the order in which they were stored."""
        paths = (self.folder.parent / PREVIOUS).glob(f"{self.lab.name}-*")
        return sorted(paths, key=lambda path: (len(path.name), path.name))

    def next_backup(self) -> Path:
        """Return the folder to which `store` will move the next version."""
        paths = (self.folder.parent / PREVIOUS / f"{self.lab.name}-{number}" for number in count(1))
        return next(path for path in paths if not path.exists())

    def store(self, folder: Path, origin: Origin) -> None:
        """Move `folder` to a new backup, whose metadata is `origin`."""
        backup = self.next_backup()
        backup.parent.mkdir(exist_ok=True)
        # A version from a home directory may still count, with the time of an attempt before it.
        write_origin(backup, origin if origin.is_from_home else replace(origin, earlier_attempts=()))
        folder.rename(backup)

    def versions(self) -> list[Submission]:
        """Read the backups that have notebooks, in the order in which they were submitted."""
        versions = []
        for version, successor in pairwise(map(self.read, [*self.backups(), self.folder])):
            # Earlier releases stored no metadata with a backup.
            if not origin_path(version.folder).exists():
                is_superseded = uploaded_files(version) == uploaded_files(successor)
                versions.append(replace(version, origin=Origin(is_superseded=is_superseded)))
            else:
                versions.append(version)

        versions = [version for version in versions if version.notebooks]
        times: dict[Path, datetime] = {}
        for version in versions:  # one without a time follows those that were collected before it
            times[version.folder] = version.handed_in or max(times.values(), default=EARLIEST)
        versions.sort(key=lambda version: times[version.folder])
        if all(version.origin.upload_number for version in versions):
            versions.sort(key=lambda version: version.origin.upload_number)
        return versions

    def record(self) -> None:
        """List the earlier attempts in the current submission's metadata."""
        origin = read_origin(self.folder)
        attempts = tuple(self._attempts()) if self.backups() else ()
        if attempts != origin.earlier_attempts:
            write_origin(self.folder, replace(origin, earlier_attempts=attempts))

    def _attempts(self) -> Iterator[EarlierAttempt]:
        current = self.read(self.folder)
        submitted: dict[int, Notebook] = {}  # an attempt includes the notebooks that it does not replace
        for version in self.versions():
            origin = version.origin
            if origin.is_superseded and not _may_be_attempt(version):
                continue
            stored = {notebook.number: notebook for notebook in version.notebooks}
            work = stored | submitted | uploaded_notebooks(version)
            has_known_order = version.handed_in or origin.upload_number
            if not origin.is_superseded:
                submitted = work if has_known_order else {}

            changed = changed_notebooks(self.lab, work.values(), current.notebooks).union(origin.untimed)
            yield EarlierAttempt(
                folder=f"{PREVIOUS}/{version.folder.name}",
                time=_written_time(version.folder),
                changed=tuple(sorted(changed)),
                marked_late=origin.marked_late if origin.service == "canvas" else None,
                time_notes=origin.time_notes,
                is_superseded=origin.is_superseded,
                time_source=origin.time_source,
                changed_after=origin.changed_after,
            )


def _written_time(folder: Path) -> str:
    try:
        return timestamp_text(folder)
    except OSError, NotUnicode:
        return ""


def _may_be_attempt(superseded: Submission) -> bool:
    """Return False if Canvas's file ID, or a missing or doubtful time, shows that a backup was corrected."""
    origin = superseded.origin
    return bool(superseded.handed_in) and not (
        origin.upload_number or origin.time_notes or origin.history_notes
    )


def uploaded_notebooks(version: Submission) -> dict[int, Notebook]:
    """Return a version's notebooks by index, without those that it inherited from an earlier one."""
    inherited = version.origin.inherited
    return {notebook.number: notebook for notebook in version.notebooks if notebook.number not in inherited}


def write_origin(folder: Path, origin: Origin) -> None:
    """Save `origin` as the metadata of the submission in `folder`."""
    with replacing(origin_path(folder)) as file:
        json.dump(origin.encoded(), file)
