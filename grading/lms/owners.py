"""Decide whose folder each submitted file goes to. This is a step of ``collect``.

On input, each ``Upload`` (a submitted file) names its submitter as the download does, such as "Group 3". On
output, there is an upload for each person behind that name, and its `student` is that person's folder, such
as "ada" or "ben". Files whose owner is unknown are reported and left out.

A *batch* has the uploads from one *download*, an archive or folder of submissions.
An ``Author`` holds one person's identifiers while their folder is chosen.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from grading.classroom.identity import Origin
from grading.content.course import CourseLab
from grading.lms.author import Author
from grading.lms.author_folders import assign_folders
from grading.lms.authors import ClassList
from grading.lms.batches import UploadBatch
from grading.lms.ledger import Ledger
from grading.lms.roster import Roster
from grading.lms.student_folders import StudentFolders
from grading.lms.unowned_uploads import drop_unowned
from grading.lms.upload_details import content
from grading.lms.uploads import Upload, joined


class _Submitter(NamedTuple):
    """A person or group, as the download names them. It is equal for all of their uploads."""

    name: str
    identifiers: Origin

    @classmethod
    def of(cls, upload: Upload) -> _Submitter:
        without_file_details = replace(
            upload.origin, return_as="", marked_late=False, notes="", upload_number=0
        )
        return cls(upload.student, without_file_details)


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

    def assign(self, batches: Sequence[UploadBatch], folders: StudentFolders) -> list[UploadBatch]:
        """Reserve a folder for each author, and return the uploads with ``student`` set to its name."""
        batches = [
            UploadBatch(drop_unowned(uploads, self.student, self.ledger), lab) for uploads, lab in batches
        ]
        members = self._members_by_submitter(batches)
        self._fill_in_folders([author for group in members.values() for author in group], folders)
        return [UploadBatch(self._credit_members(uploads, members), lab) for uploads, lab in batches]

    def _fill_in_folders(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Update the authors in place, so that each has a `folder`, or a `problem` that says why not."""
        if self.roster:
            self.roster.identify(authors, folders)  # sets `row`, and proposes a folder name
        if self.student:
            self._assign_named_folder(authors, folders)
        assign_folders(authors, folders)  # for those who have none yet

    def _members_by_submitter(self, batches: Sequence[UploadBatch]) -> dict[_Submitter, list[Author]]:
        """Return the people behind each submitter: a group's members, or else just the submitter."""
        members: dict[_Submitter, list[Author]] = {}
        for download, lab in batches:
            # Course notebooks come first, because a submitter's first upload determines their lab.
            for upload in sorted(download, key=lambda upload: not self._is_course_notebook(upload)):
                key = _Submitter.of(upload)
                if key not in members:
                    author = self._author(upload, lab or content(upload).lab)
                    members[key] = self.roster.members(author) if self.roster else [author]
        return members

    def _author(self, upload: Upload, lab: str | None) -> Author:
        student, origin = _Submitter.of(upload)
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
        self, download: Sequence[Upload], members: Mapping[_Submitter, list[Author]]
    ) -> list[Upload]:
        """Return a copy of each upload for each of its authors. Report those whose author got no folder."""
        assigned = []
        rejected: dict[str, list[Upload]] = {}
        for upload in download:
            for author in members[_Submitter.of(upload)]:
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


def _credited_to(upload: Upload, author: Author) -> Upload:
    """Return a copy of the upload with the author's folder, identifiers and warnings."""
    origin = replace(
        author.origin,
        marked_late=upload.origin.marked_late,
        upload_number=upload.origin.upload_number,
        return_as="" if author.group else upload.origin.return_as,
        notes=upload.origin.notes,
    )
    return replace(upload, student=author.folder, origin=origin).with_warning(joined(author.doubts))
