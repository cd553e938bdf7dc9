"""Decide whose folder each submitted file goes to. This is a step of ``collect``.

For a file from a group of two:

1. On input, ``upload.student`` is the submitter, "Group 3".
2. The roster expands the submitter into its authors, Ada and Ben. An individual is their own only author.
3. On output, each author has a copy of the upload. ``upload.student`` is now a folder, "ada" or "ben".

Files without a known submitter are reported and left out, unless the instructor names their owner with
``--student``. Files that the LMS generated are ignored.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from grading.classroom.people.identity import Origin
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import Upload, joined, listed
from grading.lms.collecting.authors import Author, ClassList, assign_folders
from grading.lms.collecting.batches import UploadBatch
from grading.lms.collecting.ledger import Fate, Ledger
from grading.lms.collecting.student_folders import StudentFolders
from grading.lms.collecting.upload_details import content, is_from_service
from grading.lms.rosters.roster import Roster
from labkit.support.errors import CourseError

UNOWNED = "its path does not identify a student; collect it separately with --student NAME"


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
    """The students and groups of the class (``--roster``)."""
    times: Roster | None
    """The ``--times`` file, which also has a row per student. Here it only shows who shares a name."""
    student: str
    """The student who owns all the files (``--student``), or ""."""
    rejected_notebooks: int = 0
    """The number of course notebooks so far whose author could not be given a folder."""

    def assign(self, batches: Sequence[UploadBatch], folders: StudentFolders) -> list[UploadBatch]:
        """Reserve a folder for each author, and return the uploads with ``student`` set to its name."""
        batches = [
            UploadBatch(drop_unowned(uploads, self.student, self.ledger), lab) for uploads, lab in batches
        ]
        authors = self._authors_by_submitter(batches)
        self._fill_in_folders([author for group in authors.values() for author in group], folders)
        return [UploadBatch(self._credit_authors(uploads, authors), lab) for uploads, lab in batches]

    def _fill_in_folders(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Update the authors in place, so that each has a `folder`, or a `problem` that says why not."""
        if self.roster:
            self.roster.identify(authors, folders)  # sets `row`, and proposes a folder name
            if self.roster.problem:
                self.ledger.say(self.roster.problem)
        if self.student:
            self._assign_named_folder(authors, folders)
        assign_folders(authors, folders)  # for those who have none yet

    def _authors_by_submitter(self, batches: Sequence[UploadBatch]) -> dict[_Submitter, list[Author]]:
        """Return the people behind each submitter: a group's members, or else just the submitter."""
        authors: dict[_Submitter, list[Author]] = {}
        for uploads, lab in batches:
            # Course notebooks come first, because a submitter's first upload determines their lab.
            for upload in sorted(uploads, key=lambda upload: not self._is_course_notebook(upload)):
                key = _Submitter.of(upload)
                if key not in authors:
                    author = self._author(upload, lab or content(upload).lab)
                    authors[key] = self.roster.members(author) if self.roster else [author]
        return authors

    def _author(self, upload: Upload, lab: str | None) -> Author:
        name, origin = _Submitter.of(upload)
        if self.times and origin.service == "moodle" and self.times.has_namesakes(name):
            # Moodle's worksheet lists several students with this name. Append the participant number to keep
            # their folders distinct, even if only one of them has submitted so far.
            name = f"{name}_{origin.id}"
        assignment = self.labs[lab].name if lab and lab in self.labs else ""
        return Author(name, origin, assignment)

    def _assign_named_folder(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Give authors without a roster row the ``--student`` folder. Warn if it is new (a likely typo)."""
        for author in authors:
            is_on_roster = author.row is not None
            if is_on_roster:
                continue
            author.folder = folders.named(self.student)
            if folders.is_known(self.student):
                author.doubts.clear()  # the instructor named a known student, so drop the roster warnings
            elif folders.origins:  # other students were collected before
                self.ledger.say(
                    f"{self.student} matches nobody in {self.target} so far, so a new student was added. "
                    f"If that is wrong, delete {self.target / author.folder} and use the name of an existing "
                    "folder, or pass --roster."
                )

    def _credit_authors(
        self, uploads: Sequence[Upload], authors: Mapping[_Submitter, list[Author]]
    ) -> list[Upload]:
        """Return a copy of each upload for each of its authors. Report those whose author got no folder."""
        assigned = []
        rejected: dict[str, list[Upload]] = {}
        for upload in uploads:
            for author in authors[_Submitter.of(upload)]:
                if author.problem:
                    rejected.setdefault(author.problem, []).append(upload)
                if author.folder:
                    assigned.append(_credited_to(upload, author))

        for problem, left_out in rejected.items():
            self.rejected_notebooks += sum(map(self._is_course_notebook, left_out))
            self.ledger.reject(left_out, problem)
        return assigned

    def _is_course_notebook(self, upload: Upload) -> bool:
        return content(upload).lab in self.labs


def _credited_to(upload: Upload, author: Author) -> Upload:
    """Return a copy of the upload with the author's folder, identifiers and warnings."""
    origin = replace(
        author.origin,
        marked_late=upload.origin.marked_late,
        upload_number=upload.origin.upload_number,
        # The file name for returning feedback identifies the submitter, so it does not fit a group's member.
        return_as="" if author.group else upload.origin.return_as,
        notes=upload.origin.notes,
    )
    return replace(upload, student=author.folder, origin=origin).with_warning(joined(author.doubts))


def drop_unowned(download: Sequence[Upload], student: str, ledger: Ledger) -> list[Upload]:
    """Return the uploads whose student is known. `student` is the value of ``--student``, or ""."""
    ledger.enter((upload for upload in download if upload.is_metadata), Fate.IGNORED)
    uploads = [upload for upload in download if not upload.is_metadata]
    if student:
        return _all_owned_by(student, uploads)
    _reject_unowned([upload for upload in uploads if not upload.student], ledger)
    return [upload for upload in uploads if upload.student]


def _reject_unowned(uploads: Sequence[Upload], ledger: Ledger) -> None:
    """Report uploads without a student, with one message for each reason and top-level file or folder."""
    groups: dict[tuple[str, tuple[str, ...]], list[Upload]] = {}
    for upload in uploads:
        reason = upload.problem or UNOWNED
        archive_or_file = upload.file.outer or upload.file
        top_level = archive_or_file.parts[:1]
        groups.setdefault((reason, top_level), []).append(upload)
    for (reason, _), group in groups.items():
        ledger.reject(group, reason)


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
