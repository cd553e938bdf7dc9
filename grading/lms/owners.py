"""Decide whose folder each submitted file goes to. This is a step of ``collect``.

On input, each ``Upload`` (a submitted file) names its submitter as the download does, such as "Group 3". On
output, there is an upload for each person behind that name, and its `student` is that person's folder, such
as "ada" or "ben". Files whose owner is unknown are reported and left out.

A *download* is the list of uploads from one archive or folder, usually from a learning management system
(LMS). An ``Author`` holds one person's identifiers while their folder is chosen.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from grading.classroom.identity import Origin
from grading.content.course import CourseLab
from grading.lms.authors import Author, ClassList, assign_folders
from grading.lms.ledger import Fate, Ledger
from grading.lms.roster import Roster
from grading.lms.student_folders import StudentFolders
from grading.lms.upload_details import content, is_from_service
from grading.lms.uploads import Upload, joined, listed
from labkit.notebook.course.lab import CourseError

UNOWNED = "its path does not identify a student; collect it separately with --student NAME"


_SubmitterKey = tuple[str, Origin]
"""A submitter's name and identifiers, as returned by ``_submitter_key``."""


@dataclass
class OwnerAssignment:
    """Assigns uploads to student folders in `target`."""

    target: Path
    labs: Mapping[str, CourseLab]
    ledger: Ledger
    """Records the files that are left out, for the report that ``collect`` prints."""
    roster: ClassList | None
    times: Roster | None
    """The table of submission times (``--times``). Here it only shows which students share a name."""
    student: str
    """The student who owns all the files (``--student``), or ""."""
    rejected_notebooks: int = 0
    """The number of course notebooks so far whose author could not be given a folder."""

    def assign(
        self, downloads: list[list[Upload]], lab_ids: list[str], folders: StudentFolders
    ) -> list[list[Upload]]:
        """Reserve a folder for each author, and return the uploads with ``student`` set to its name.

        `lab_ids` has the lab that each download is for, or "" if that is unknown.
        """
        downloads = [self._drop_unowned(download) for download in downloads]
        members = self._members_by_submitter(downloads, lab_ids)

        everyone = [author for group in members.values() for author in group]
        if self.roster:
            self.roster.identify(everyone, folders)
        if self.student:
            self._assign_named_folder(everyone, folders)
        assign_folders(everyone, folders)

        return [self._credit_members(download, members) for download in downloads]

    def _drop_unowned(self, download: Sequence[Upload]) -> list[Upload]:
        """Return the uploads whose student is known, and report the others as not collected."""
        self.ledger.enter((upload for upload in download if upload.is_metadata), Fate.IGNORED)
        uploads = [upload for upload in download if not upload.is_metadata]
        if self.student:
            return _all_owned_by(self.student, uploads)
        self._reject_unowned([upload for upload in uploads if not upload.student])
        return [upload for upload in uploads if upload.student]

    def _reject_unowned(self, uploads: Sequence[Upload]) -> None:
        """Report uploads without a student, with one message for each reason and top-level file or folder."""
        groups: dict[tuple[str, tuple[str, ...]], list[Upload]] = {}
        for upload in uploads:
            reason = upload.problem or UNOWNED
            archive_or_file = upload.file.outer or upload.file
            top_level = archive_or_file.parts[:1]
            groups.setdefault((reason, top_level), []).append(upload)
        for (reason, _), group in groups.items():
            self.ledger.reject(group, reason)

    def _members_by_submitter(
        self, downloads: list[list[Upload]], lab_ids: list[str]
    ) -> dict[_SubmitterKey, list[Author]]:
        """Return the people behind each submitter: a group's members, or else just the submitter."""
        members: dict[_SubmitterKey, list[Author]] = {}
        for download, lab in zip(downloads, lab_ids, strict=True):
            # Course notebooks come first, because a submitter's first upload determines their lab.
            for upload in sorted(download, key=lambda upload: not self._is_course_notebook(upload)):
                key = _submitter_key(upload)
                if key not in members:
                    author = self._author(upload, lab or content(upload).lab)
                    members[key] = self.roster.members(author) if self.roster else [author]
        return members

    def _author(self, upload: Upload, lab: str | None) -> Author:
        student, origin = _submitter_key(upload)
        if self.times and origin.service == "moodle" and self.times.has_namesakes(student):
            # Moodle's worksheet lists several students with this name. Append the participant number to keep
            # their folders distinct, even if only one of them has submitted so far.
            student = f"{student}_{origin.id}"
        assignment = self.labs[lab].name if lab and lab in self.labs else ""
        return Author(student, origin, assignment)

    def _assign_named_folder(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Give authors without a roster row the ``--student`` folder. Warn if it is new (a likely typo)."""
        for author in authors:
            is_on_roster = author.row is not None
            if is_on_roster:
                continue
            author.folder = folders.named(self.student)
            if folders.is_known(self.student):
                author.doubts.clear()
            elif folders.origins:  # other students were collected before
                self.ledger.say(
                    f"{self.student} matches nobody in {self.target} so far, so a new student was added. "
                    f"If that is wrong, delete {self.target / author.folder} and use the name of an existing "
                    "folder, or pass --roster."
                )

    def _credit_members(
        self, download: Sequence[Upload], members: Mapping[_SubmitterKey, list[Author]]
    ) -> list[Upload]:
        """Return a copy of each upload for each of its authors. Report those whose author got no folder."""
        assigned = []
        rejected: dict[str, list[Upload]] = {}
        for upload in download:
            for author in members[_submitter_key(upload)]:
                if author.problem:
                    rejected.setdefault(author.problem, []).append(upload)
                if author.folder:
                    assigned.append(_credited_to(upload, author))

        for problem, uploads in rejected.items():
            self.rejected_notebooks += sum(map(self._is_course_notebook, uploads))
            self.ledger.reject(uploads, problem)
        return assigned

    def _is_course_notebook(self, upload: Upload) -> bool:
        return content(upload).lab in self.labs


def _all_owned_by(student: str, uploads: Sequence[Upload]) -> list[Upload]:
    """Give all uploads to `student`. Raises CourseError if an LMS says that they are several people's."""
    submitters = {upload.student for upload in uploads if is_from_service(upload) and upload.student}
    distinct_files = {id(upload.file) for upload in uploads}
    is_group_work = len(distinct_files) < len(uploads)  # a group's file has an upload for each member
    if len(submitters) > 1 and not is_group_work:
        raise CourseError(
            f"--student is for one student's files, but these are from {listed(sorted(submitters))}."
        )
    return [Upload(upload.file, student, name=upload.name) for upload in uploads]


def _submitter_key(upload: Upload) -> _SubmitterKey:
    """Return a key that is equal for all uploads of one submitter, by clearing the per-file metadata."""
    return upload.student, replace(upload.origin, return_as="", marked_late=False, notes="", upload_number=0)


def _credited_to(upload: Upload, author: Author) -> Upload:
    """Return a copy of the upload with the author's folder, identifiers and warnings."""
    origin = replace(
        author.origin,
        marked_late=upload.origin.marked_late,
        upload_number=upload.origin.upload_number,
        return_as="" if author.group else upload.origin.return_as,
        notes=upload.origin.notes,
    )
    return replace(upload, student=author.folder, origin=origin).doubted(joined(author.doubts))
