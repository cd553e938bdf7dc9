"""Find the versions of a submission that ``grade`` compares. ``collect`` keeps them in ``.previous/``.

Nobody chooses to resubmit from a home directory, so its last on-time version competes with all later ones.
An upload always counts, and is compared with earlier attempts only to flag a lower grade.
"""

from dataclasses import replace
from datetime import datetime
from typing import NamedTuple

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.people.identity import read_origin
from grading.classroom.reading.submissions import Location
from grading.classroom.reading.timestamps import submission_time
from grading.classroom.records.record import Version


class LocatedVersion(NamedTuple):
    """A version to grade. `version` is None for an upload without earlier attempts."""

    location: Location
    version: Version | None


class _Stored(NamedTuple):
    location: Location
    saved: datetime | None
    is_from_home: bool


def versions_to_grade(latest: Location, settings: Settings) -> list[LocatedVersion]:
    """Return the versions that can affect a grade or its flags, oldest first and ending with `latest`."""
    if latest.problem:
        return [LocatedVersion(latest, None)]
    stored = _stored_versions(latest, settings)
    is_from_home = stored[-1].is_from_home
    if len(stored) == 1 and not is_from_home:
        return [LocatedVersion(latest, None)]

    first = settings.last_on_time(latest.lab, (one.saved for one in stored))
    if not is_from_home:
        first = min(first, len(stored) - 2)

    located = []
    for position, one in enumerate(stored[first:], start=first):
        saved = one.saved.isoformat() if one.saved else None
        version = Version(position=position, saved=saved, is_from_home=one.is_from_home)
        located.append(LocatedVersion(one.location, version))
    return located


def _stored_versions(latest: Location, settings: Settings) -> list[_Stored]:
    """Return the distinct versions, oldest first. Those of a home directory go back to the last upload."""

    def read(location: Location) -> _Stored:
        saved, _warning = submission_time(location.folder, settings.timezone)
        return _Stored(location, saved, read_origin(location.folder).is_from_home)

    versions = [read(latest)]
    is_from_home = versions[0].is_from_home
    for attempt in reversed(read_origin(latest.folder).earlier_attempts):
        if is_from_home and not versions[-1].is_from_home:
            break
        folder = latest.folder.parent / attempt.folder
        if attempt.is_superseded or not folder.is_dir():
            continue
        backup = read(replace(latest, folder=folder, backup=attempt.folder))
        # Unchanged work keeps its time when it is saved again, and so does the instructor's correction.
        is_replaced = backup.saved is not None and backup.saved == versions[-1].saved
        if not is_replaced and (is_from_home or attempt.changed):
            versions.append(backup)
    return versions[::-1]
