"""Order a student's files by submission time, so that ``collect`` can choose the latest work.

If Ada submits a.ipynb and b.ipynb on Monday, and a.ipynb again on Tuesday, she has three uploads in two
attempts.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, tzinfo
from typing import NamedTuple

from grading.classroom.reading.timestamps import parse_time
from grading.lms.attribution.uploads import Upload
from grading.lms.collecting.upload_details import file_names, is_in_home
from grading.lms.rosters.times import moment


class AttemptKey(NamedTuple):
    """Identifies an attempt. A later attempt has a greater key."""

    time: datetime
    marked_late: bool
    """Canvas gives no times, but a file that it marks as late is newer than one that it does not."""


@dataclass(frozen=True)
class AttemptOrder:
    """Compares uploads by attempt. `zone` is assumed for submission times that name no time zone."""

    zone: tzinfo | None

    def attempt_of(self, upload: Upload) -> AttemptKey:
        """Return the key of the upload's attempt. A missing or unreadable time is the earliest possible."""
        return AttemptKey(moment(upload.time, self.zone), upload.origin.marked_late)

    def is_later(self, upload: Upload, *, than: Upload) -> bool:
        """Return True if `upload` is from a later attempt than the other upload."""
        return self.attempt_of(upload) > self.attempt_of(than)

    def is_superseded(self, upload: Upload, *, by: Upload) -> bool:
        """Return True if `by` is from a later attempt. A file in a home directory is never superseded."""
        return self.is_later(by, than=upload) and not is_in_home(upload)

    def latest_first(self, uploads: Sequence[Upload]) -> list[Upload]:
        """Sort uploads by attempt. Those of one attempt keep their order."""
        return sorted(uploads, key=self.attempt_of, reverse=True)

    def group_by_attempt(self, uploads: Sequence[Upload], latest: Upload) -> list[list[Upload]]:
        """Return the attempts, latest first. A file without a submission time joins that of `latest`."""
        attempts: dict[AttemptKey, list[Upload]] = {}
        for upload in uploads:
            key = self.attempt_of(upload if is_dated(upload) else latest)
            attempts.setdefault(key, []).append(upload)
        return [attempts[key] for key in sorted(attempts, reverse=True)]


def earlier_attempt_note(names: str) -> str:
    """Return the warning that these files are graded although they are not from the latest attempt."""
    return f"{names} was taken from an earlier attempt, as the latest lacks it"


def later_attempt_note(uploads: Sequence[Upload]) -> str:
    """Return the warning that these files are newer than the notebook that is graded."""
    return f"a later attempt has no notebook ({file_names(uploads)}), so an earlier one counts"


def is_dated(upload: Upload) -> bool:
    """Return True if the upload's attempt is known, from a time or from Canvas's late mark."""
    if upload.origin.service == "canvas":
        return True
    time, _ = parse_time(upload.time)
    return time is not None
