"""Copy the notebooks of a download to ``STUDENT/LAB/``, the layout that ``grade`` reads.

A download is a class's submissions, usually exported from a learning management system (LMS). An upload is
one file in a download, and an ``Origin`` holds a submission's metadata. The optional times file (``--times``)
lists each student's submission time.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import tzinfo
from pathlib import Path
from tempfile import TemporaryDirectory

from grading.classroom.identity import Origin, read_origin
from grading.content.course import CourseLab
from grading.lms.authors import Author, ClassList, assign_folders
from grading.lms.contents import Examiner
from grading.lms.delivery import TIME, Delivery, write_origin
from grading.lms.ledger import Fate, Ledger
from grading.lms.roster import Roster
from grading.lms.staging import Choice, Chooser, content, is_in_course_copy
from grading.lms.student_folders import StudentFolders
from grading.lms.times import TIME_COLUMNS, Listed, contradict, look_up
from grading.lms.uploads import Upload, joined, listed
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

__all__ = ["TIME_COLUMNS", "Collection"]

UNOWNED = "its path does not identify a student; collect it separately with --student NAME"


@dataclass
class Collection:
    """One run of ``collect``. If `only` is a lab number, notebooks of other labs are skipped."""

    target: Path
    labs: Mapping[str, CourseLab]
    only: str = ""
    times: Roster | None = None
    student: str = ""
    """The student who owns all the files, if the instructor passed ``--student``."""
    problems: list[str] = field(default_factory=list)
    outcomes: dict[str, list[str]] = field(
        default_factory=lambda: {"new": [], "replaced": [], "unchanged": []}
    )
    notebooks: int = 0
    roster: ClassList | None = None
    zone: tzinfo | None = None
    """The time zone assumed for timestamps that do not specify a zone."""

    def __post_init__(self) -> None:
        self.ledger = Ledger(self.problems)
        self.delivered: list[Path] = []
        self._unused_times: list[str] | None = None

    def add(self, uploads: Sequence[Upload], *more: Sequence[Upload]) -> None:
        """Collect one or more downloads, in order. An unusable file is reported and skipped."""
        with TemporaryDirectory() as scratch:
            downloads = [_examined(download, Examiner(Path(scratch))) for download in (uploads, *more)]
            labs = [self.only or _only_lab(download, self.labs) for download in downloads]
            folders = StudentFolders(self.target)
            downloads = self._in_folders(downloads, labs, folders)
            listings = self._listed_times(downloads, labs, folders)
            self.target.mkdir(parents=True, exist_ok=True)
            choices = [
                choice
                for download, lab in zip(downloads, labs, strict=True)
                for own in _by_student(download).values()
                for choice in Chooser(self.labs, lab, self.ledger, self.zone).choices(own)
            ]
            _warn_if_ambiguous(choices, listings)
            for choice in choices:
                self._deliver(choice, listings.get(choice.latest.student, Listed()))

    def unused_times(self) -> list[str]:
        """Return the students who are listed in the times file but have no submission."""
        return self._unused_times or []

    def _in_folders(
        self, downloads: list[list[Upload]], labs: list[str], folders: StudentFolders
    ) -> list[list[Upload]]:
        """Assign authors to folders, and return the uploads with ``student`` set to the folder's name."""
        authors: dict[tuple[str, Origin], Author] = {}
        downloads = [self._with_known_student(download) for download in downloads]
        for download, lab in zip(downloads, labs, strict=True):
            for upload in sorted(download, key=lambda one: content(one).lab not in self.labs):
                if _identity(upload) not in authors:
                    authors[_identity(upload)] = self._author(upload, lab or content(upload).lab)
        members = {key: self.roster.members(one) if self.roster else [one] for key, one in authors.items()}
        everyone = [author for group in members.values() for author in group]
        if self.roster:
            self.roster.identify(everyone, folders)
        if self.student:
            self._find_named(everyone, folders)
        assign_folders(everyone, folders)
        found: list[list[Upload]] = []
        for download in downloads:
            pairs = [(upload, author) for upload in download for author in members[_identity(upload)]]
            self.notebooks += sum(content(one).lab in self.labs for one, author in pairs if author.problem)
            for problem in dict.fromkeys(author.problem for _, author in pairs if author.problem):
                self.ledger.reject([upload for upload, author in pairs if author.problem == problem], problem)
            found.append([_by_author(upload, author) for upload, author in pairs if author.folder])
        return found

    def _with_known_student(self, download: Sequence[Upload]) -> list[Upload]:
        """Return the uploads whose student is known, and report the others as not collected."""
        self.ledger.enter((one for one in download if one.is_metadata), Fate.IGNORED)
        download = [one for one in download if not one.is_metadata]
        if self.student:
            students = {one.student for one in download if one.origin.service and one.student}
            if len(students) > 1 and len({id(one.file) for one in download}) == len(download):
                raise CourseError(
                    f"--student is for one student's files, but these are from {listed(sorted(students))}."
                )
            return [Upload(one.file, self.student, name=one.name) for one in download]
        unowned: dict[tuple[str, tuple[str, ...]], list[Upload]] = {}
        for upload in (one for one in download if not one.student):
            key = (upload.problem or UNOWNED, (upload.file.outer or upload.file).parts[:1])
            unowned.setdefault(key, []).append(upload)
        for (reason, _), uploads in unowned.items():
            self.ledger.reject(uploads, reason)
        return [one for one in download if one.student]

    def _author(self, upload: Upload, lab: str | None) -> Author:
        student, origin = _identity(upload)
        if self.times and origin.service == "moodle" and self.times.has_namesakes(student):
            # Moodle's worksheet lists several students with this name. Append the participant number to keep
            # their folders distinct, even if only one of them has submitted so far.
            student = f"{student}_{origin.id}"
        return Author(student, origin, self.labs[lab].name if lab and lab in self.labs else "")

    def _find_named(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Assign unmatched authors to the ``--student`` folder. Warn if the name is new (a likely typo)."""
        for author in (one for one in authors if one.row is None):
            author.folder = folders.named(self.student)
            if folders.is_known(self.student):
                author.doubts.clear()
            elif folders.origins:
                self.ledger.say(
                    f"{self.student} matches nobody in {self.target} so far, so a new student was added. "
                    f"If that is wrong, delete {self.target / author.folder} and use the name of an existing "
                    "folder, or pass --roster."
                )

    def _listed_times(
        self, downloads: list[list[Upload]], labs: list[str], folders: StudentFolders
    ) -> dict[str, Listed]:
        """Look up each student in the times file.

        Students from earlier runs are matched too, so that their rows are not given to someone else.
        """
        if not self.times:
            return {}
        assignment = next((self.labs[lab].name for lab in labs if lab), "")
        students = {student: folders.origin(student, assignment) for student in folders.origins}
        uploads = [upload for download in downloads for upload in download]
        for upload in sorted(uploads, key=lambda one: bool(one.origin.service)):
            if upload.origin.service or not students[upload.student].service:
                students[upload.student] = upload.origin
        found, unused = look_up(self.times, students)
        earlier = self._unused_times
        self._unused_times = unused if earlier is None else [name for name in unused if name in earlier]
        timed = {
            one.origin.group: found[one.student] for one in uploads if found.get(one.student, Listed()).time
        }
        for upload in (one for one in uploads if one.origin.group and one.origin.group in timed):
            # A group member without a listed time gets the time of the member who submitted.
            own, submitter = found.get(upload.student, Listed()), timed[upload.origin.group]
            if not own.time:
                found[upload.student] = replace(submitter, email="", due=own.due or submitter.due)
        return found

    def _deliver(self, choice: Choice, listing: Listed) -> None:
        """Assemble a submission in a temporary folder, then move it into the student's folder."""
        folder = self.target / choice.latest.student / choice.lab.name
        with TemporaryDirectory(prefix=".collecting-", dir=self.target) as stage:
            staged = Path(stage, choice.lab.name)
            choice.write(staged)
            self._write_metadata(staged, choice, listing)
            is_home = bool(choice.latest.file.changed) and not listing.time
            delivery = Delivery(choice.lab, staged, folder, is_home, bool(self.student), bool(self.times))
            self.notebooks += len(choice.used)
            if folder.exists() and not choice.used:
                delivery.note_unreadable()  # an upload with no usable notebook never replaces a submission
                return
            try:
                self.outcomes[delivery.run()].append(folder.parent.name)
            except ValueError as error:
                self.ledger.reject(choice.used, str(error))
                return
        self.ledger.enter([*choice.used, *choice.programs], Fate.COLLECTED)
        self.delivered.append(folder)
        for doubt in read_origin(folder).doubts if choice.used else ():
            self.ledger.say(f"{folder.parent.name} will be flagged: {doubt}")

    def _write_metadata(self, folder: Path, choice: Choice, listing: Listed) -> None:
        """Write the timestamp and metadata files of the submission in `folder`."""
        latest, uploads = choice.latest, [*choice.used, *choice.programs] or [choice.latest]
        changes = [upload.file.changed for upload in choice.graded() or uploads if upload.file.changed]
        time = listing.time or (max(changes).isoformat() if changes else latest.time)
        doubts = [listing.doubt, "" if listing.time else latest.file.doubt]
        if self.times and listing.time and latest.time and contradict(listing.time, latest.time, self.zone):
            doubts.append(
                f"the download says {latest.time}, but {self.times.table.name} says {time}, which counts"
            )
        if time:
            (folder / TIME).write_text(time + "\n", encoding="utf-8", errors="replace")
        origin = max((one.origin for one in (latest, *uploads)), key=lambda origin: bool(origin.service))
        origin = replace(
            origin,
            email=origin.email or listing.email,
            notes=joined([*(one.origin.notes for one in uploads), *choice.notes]),
            time_notes=joined(doubts),
            due=listing.due,
            uncollected=choice.uncollected,
            upload_number=max(one.origin.upload_number for one in uploads),
        )
        write_origin(folder, origin)


def _examined(uploads: Sequence[Upload], examiner: Examiner) -> list[Upload]:
    return [
        replace(upload, file=file)
        for upload in uploads
        for file in ([upload.file] if upload.file.content else examiner.examine([upload.file]))
    ]


def _identity(upload: Upload) -> tuple[str, Origin]:
    """Return a key that is equal for all uploads of one author."""
    return upload.student, replace(upload.origin, return_as="", marked_late=False, notes="", upload_number=0)


def _by_author(upload: Upload, author: Author) -> Upload:
    own = upload.origin
    origin = replace(author.origin, marked_late=own.marked_late, upload_number=own.upload_number)
    origin = replace(origin, return_as="" if author.group else own.return_as, notes=own.notes)
    return replace(upload, student=author.folder, origin=origin).doubted(joined(author.doubts))


def _by_student(uploads: Sequence[Upload]) -> dict[str, list[Upload]]:
    students: dict[str, list[Upload]] = {}
    for upload in uploads:
        students.setdefault(upload.student, []).append(upload)
    return students


def _warn_if_ambiguous(choices: Sequence[Choice], listings: Mapping[str, Listed]) -> None:
    """Add a warning to each submission whose version or time is ambiguous.

    The version is ambiguous if several downloads contain the submission and nothing shows which is newest.
    The times file has only one time per student, so that time is ambiguous if the student submitted several
    labs.
    """
    copies = Counter((one.latest.student, one.lab.id) for one in choices if one.used)
    labs = Counter(student for student, _ in copies)
    for choice in choices:
        student, latest = choice.latest.student, choice.latest
        if copies[student, choice.lab.id] > 1 and not latest.origin.upload_number and not latest.time:
            choice.notes.append(
                "several downloads have a submission under this name, and the last one counts"
            )
        if labs[student] > 1 and listings.get(student, Listed()).time:
            choice.notes.append("one time was applied to several labs; collect each of them with --lab")


def _only_lab(uploads: Sequence[Upload], labs: Mapping[str, CourseLab]) -> str:
    """Return the lab that an LMS download is for, or "" if it cannot be inferred.

    Raises CourseError if the download contains notebooks from several labs. Without this check, a student who
    uploaded an earlier lab's notebook by mistake would overwrite their real submission for that lab.
    """
    submitted = {id(one.file): one for one in uploads if one.origin.service and content(one).lab in labs}
    chosen = [one for one in submitted.values() if not is_in_course_copy(one)] or submitted.values()
    found = Counter(str(content(one).lab) for one in chosen)
    if len(found) > 1:
        counts = ", ".join(f"{counted(number, 'notebook')} of lab {id}" for id, number in found.most_common())
        raise CourseError(f"The download has {counts}. Choose the assignment's lab with --lab.")
    return next(iter(found), "")
