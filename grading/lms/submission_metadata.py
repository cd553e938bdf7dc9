"""Determine when a submission was made, and save that with its other metadata. This is a step of ``collect``.

The submission time is the first of these that is known:

1. The student's *listing* (a ``Listed``), which is their row in the times file (``--times``).
2. The last save of a graded file, if the files are in a home directory.
3. The time that came with the upload (the submitted file), as in a file name from Blackboard.

The times file has a row for each student, like a class list, so it is read as a ``Roster``.

The other metadata is an ``Origin``: the student's identifiers, and warnings ("doubts") for the instructor.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import tzinfo
from pathlib import Path

from grading.classroom.identity import Origin
from grading.lms.choice import Choice
from grading.lms.delivery import TIME, write_origin
from grading.lms.roster import Roster
from grading.lms.student_folders import StudentFolders
from grading.lms.times import Listed, contradict, look_up
from grading.lms.upload_details import is_from_service
from grading.lms.uploads import Upload, joined


def look_up_listings(
    times_file: Roster, uploads: Sequence[Upload], folders: StudentFolders, assignment: str
) -> tuple[dict[str, Listed], list[str]]:
    """Return each student's listing, and the names in the times file that match nobody.

    Students from earlier runs are matched too, so that their rows are not given to someone else.
    `assignment` is the name of the lab's folder, such as "09_raft".
    """
    listings, unused = look_up(times_file, _origins_by_student(uploads, folders, assignment))
    _share_times_in_groups(listings, uploads)
    return listings, unused


def write_metadata(
    folder: Path, choice: Choice, listing: Listed, times_file: Roster | None, zone: tzinfo | None
) -> None:
    """Write the timestamp and metadata files of the submission in `folder`, made of `choice`'s files."""
    latest_upload = choice.latest
    notebooks = choice.used
    notebooks_and_programs = [*notebooks, *choice.programs]
    uploads = notebooks_and_programs or [latest_upload]
    last_saved = _last_saved(choice.graded() or uploads)
    time = listing.time or last_saved or latest_upload.time
    if time:
        (folder / TIME).write_text(time + "\n", encoding="utf-8", errors="replace")

    # Take the identifiers from the first upload that came from a service such as Canvas, if any did.
    origin = max([latest_upload, *uploads], key=is_from_service).origin
    upload_notes = [upload.origin.notes for upload in uploads]
    origin = replace(
        origin,
        email=origin.email or listing.email,
        notes=joined(upload_notes + choice.notes),
        time_notes=joined([listing.doubt, _time_doubt(latest_upload, listing, times_file, zone)]),
        due=listing.due,
        uncollected=choice.uncollected,
        upload_number=max(upload.origin.upload_number for upload in uploads),
    )
    write_origin(folder, origin)


def _time_doubt(latest: Upload, listing: Listed, times_file: Roster | None, zone: tzinfo | None) -> str:
    """Return a warning if the upload's own time is unreliable or contradicts the times file, else ""."""
    if not listing.time:
        return latest.file.doubt
    if times_file and latest.time and contradict(listing.time, latest.time, zone):
        file_name = times_file.table.name
        return f"the download says {latest.time}, but {file_name} says {listing.time}, which counts"
    return ""


def _last_saved(uploads: Sequence[Upload]) -> str:
    """Return the time of the last save among files in a home directory, or "" if there are none."""
    times = [upload.file.changed for upload in uploads if upload.file.changed]
    return max(times).isoformat() if times else ""


def _origins_by_student(
    uploads: Sequence[Upload], folders: StudentFolders, assignment: str
) -> dict[str, Origin]:
    """Return every known student's identifiers. Prefer those from a service, then those in `uploads`."""
    origins = {student: folders.origin(student, assignment) for student in folders.origins}
    for upload in sorted(uploads, key=is_from_service):
        if is_from_service(upload) or not origins[upload.student].service:
            origins[upload.student] = upload.origin
    return origins


def _share_times_in_groups(listings: dict[str, Listed], uploads: Sequence[Upload]) -> None:
    """Give a group member without a listed time the time of the member who submitted."""
    listing_by_group = {}
    for upload in uploads:
        listing = listings.get(upload.student, Listed())
        if upload.origin.group and listing.time:
            listing_by_group[upload.origin.group] = listing

    for upload in uploads:
        listing = listings.get(upload.student, Listed())
        group_listing = listing_by_group.get(upload.origin.group)
        if group_listing and not listing.time:
            listings[upload.student] = replace(group_listing, email="", due=listing.due or group_listing.due)
