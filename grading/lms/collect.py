"""Copy the notebooks of a download to ``STUDENT/LAB/``, the layout that ``grade`` reads.

A download is a class's submissions, usually exported from a learning management system (LMS). An upload is
one file in a download, and an ``Origin`` holds a submission's metadata. The optional times file (``--times``)
lists each student's submission time; a student's entry in it is a *listing*. An *author* is a submitter as
the download names them, which may be a group. A *doubt* is a warning that flags a grade for review.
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


_AuthorKey = tuple[str, Origin]
"""A submitter's name and identifiers, as returned by ``_identity``."""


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
    """The students whose submissions were collected, by outcome."""
    notebooks: int = 0
    """The number of students' notebooks found, including those that could not be put in a folder."""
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
            labs = [self.only or _inferred_lab(download, self.labs) for download in downloads]
            folders = StudentFolders(self.target)
            downloads = self._in_folders(downloads, labs, folders)
            listings = self._listed_times(downloads, labs, folders)
            self.target.mkdir(parents=True, exist_ok=True)

            choices = []
            for download, lab in zip(downloads, labs, strict=True):
                chooser = Chooser(self.labs, lab, self.ledger, self.zone)
                for student_uploads in _by_student(download).values():
                    choices += chooser.choices(student_uploads)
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
        downloads = [self._with_known_student(download) for download in downloads]
        members = self._members_by_author(downloads, labs)

        everyone = [author for group in members.values() for author in group]
        if self.roster:
            self.roster.identify(everyone, folders)
        if self.student:
            self._assign_named_folder(everyone, folders)
        assign_folders(everyone, folders)

        return [self._for_each_member(download, members) for download in downloads]

    def _members_by_author(
        self, downloads: list[list[Upload]], labs: list[str]
    ) -> dict[_AuthorKey, list[Author]]:
        """Return the people behind each submitter: a group's members, or else just the submitter."""
        members: dict[_AuthorKey, list[Author]] = {}
        for download, lab in zip(downloads, labs, strict=True):
            # Course notebooks come first, because an author's first upload determines their lab.
            for upload in sorted(download, key=lambda upload: not self._is_course_notebook(upload)):
                key = _identity(upload)
                if key not in members:
                    author = self._author(upload, lab or content(upload).lab)
                    members[key] = self.roster.members(author) if self.roster else [author]
        return members

    def _for_each_member(
        self, download: Sequence[Upload], members: Mapping[_AuthorKey, list[Author]]
    ) -> list[Upload]:
        """Return a copy of each upload for each of its authors. Report those whose author got no folder."""
        assigned = []
        rejected: dict[str, list[Upload]] = {}
        for upload in download:
            for author in members[_identity(upload)]:
                if author.problem:
                    rejected.setdefault(author.problem, []).append(upload)
                if author.folder:
                    assigned.append(_credited_to(upload, author))

        for problem, uploads in rejected.items():
            self.notebooks += sum(map(self._is_course_notebook, uploads))
            self.ledger.reject(uploads, problem)
        return assigned

    def _is_course_notebook(self, upload: Upload) -> bool:
        return content(upload).lab in self.labs

    def _with_known_student(self, download: Sequence[Upload]) -> list[Upload]:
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
            top_level = (upload.file.outer or upload.file).parts[:1]
            groups.setdefault((reason, top_level), []).append(upload)
        for (reason, _), group in groups.items():
            self.ledger.reject(group, reason)

    def _author(self, upload: Upload, lab: str | None) -> Author:
        student, origin = _identity(upload)
        if self.times and origin.service == "moodle" and self.times.has_namesakes(student):
            # Moodle's worksheet lists several students with this name. Append the participant number to keep
            # their folders distinct, even if only one of them has submitted so far.
            student = f"{student}_{origin.id}"
        assignment = self.labs[lab].name if lab and lab in self.labs else ""
        return Author(student, origin, assignment)

    def _assign_named_folder(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Assign unmatched authors to the ``--student`` folder. Warn if the name is new (a likely typo)."""
        for author in authors:
            if author.row is not None:
                continue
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
        uploads = [upload for download in downloads for upload in download]
        listings, unused = look_up(self.times, _origins_by_student(uploads, folders, assignment))
        _share_times_in_groups(listings, uploads)

        if self._unused_times is not None:  # an earlier call of ``add`` may have used some of these rows
            unused = [name for name in unused if name in self._unused_times]
        self._unused_times = unused
        return listings

    def _deliver(self, choice: Choice, listing: Listed) -> None:
        """Assemble a submission in a temporary folder, then move it into the student's folder."""
        folder = self.target / choice.latest.student / choice.lab.name
        with TemporaryDirectory(prefix=".collecting-", dir=self.target) as stage:
            staged = Path(stage, choice.lab.name)
            choice.write(staged)
            self._write_metadata(staged, choice, listing)
            is_home = bool(choice.latest.file.changed) and not listing.time
            delivery = Delivery(
                choice.lab,
                staged,
                folder,
                is_home=is_home,
                is_correction=bool(self.student),
                has_times=bool(self.times),
            )

            self.notebooks += len(choice.used)
            if folder.exists() and not choice.used:
                delivery.note_unreadable()  # an upload with no usable notebook never replaces a submission
                return
            try:
                outcome = delivery.run()
            except ValueError as error:
                self.ledger.reject(choice.used, str(error))
                return
            self.outcomes[outcome].append(folder.parent.name)

        self.ledger.enter([*choice.used, *choice.programs], Fate.COLLECTED)
        self.delivered.append(folder)
        if choice.used:
            for doubt in read_origin(folder).doubts:
                self.ledger.say(f"{folder.parent.name} will be flagged: {doubt}")

    def _write_metadata(self, folder: Path, choice: Choice, listing: Listed) -> None:
        """Write the timestamp and metadata files of the submission in `folder`."""
        uploads = [*choice.used, *choice.programs] or [choice.latest]
        last_saved = _last_saved(choice.graded() or uploads)
        time = listing.time or last_saved or choice.latest.time
        if time:
            (folder / TIME).write_text(time + "\n", encoding="utf-8", errors="replace")

        origin = max([choice.latest, *uploads], key=_is_from_service).origin
        upload_notes = [upload.origin.notes for upload in uploads]
        origin = replace(
            origin,
            email=origin.email or listing.email,
            notes=joined(upload_notes + choice.notes),
            time_notes=joined([listing.doubt, self._time_doubt(choice.latest, listing)]),
            due=listing.due,
            uncollected=choice.uncollected,
            upload_number=max(upload.origin.upload_number for upload in uploads),
        )
        write_origin(folder, origin)

    def _time_doubt(self, latest: Upload, listing: Listed) -> str:
        """Return a warning if the upload's own time is unreliable or contradicts the times file, else ""."""
        if not listing.time:
            return latest.file.doubt
        if self.times and latest.time and contradict(listing.time, latest.time, self.zone):
            times_file = self.times.table.name
            return f"the download says {latest.time}, but {times_file} says {listing.time}, which counts"
        return ""


def _examined(uploads: Sequence[Upload], examiner: Examiner) -> list[Upload]:
    """Read the files whose content is not known yet. An archive of notebooks gives an upload per member."""
    examined = []
    for upload in uploads:
        files = [upload.file] if upload.file.content else examiner.examine([upload.file])
        examined += [replace(upload, file=file) for file in files]
    return examined


def _is_from_service(upload: Upload) -> bool:
    """Return True if an LMS identified the student, which is more reliable than a name in a path."""
    return bool(upload.origin.service)


def _all_owned_by(student: str, uploads: Sequence[Upload]) -> list[Upload]:
    """Give all uploads to `student`. Raises CourseError if an LMS says that they are several people's."""
    submitters = {upload.student for upload in uploads if _is_from_service(upload) and upload.student}
    distinct_files = {id(upload.file) for upload in uploads}
    is_group_work = len(distinct_files) < len(uploads)  # a group's file has an upload for each member
    if len(submitters) > 1 and not is_group_work:
        raise CourseError(
            f"--student is for one student's files, but these are from {listed(sorted(submitters))}."
        )
    return [Upload(upload.file, student, name=upload.name) for upload in uploads]


def _origins_by_student(
    uploads: Sequence[Upload], folders: StudentFolders, assignment: str
) -> dict[str, Origin]:
    """Return every known student's identifiers. Prefer those from an LMS, and then those in `uploads`."""
    origins = {student: folders.origin(student, assignment) for student in folders.origins}
    for upload in sorted(uploads, key=_is_from_service):
        if _is_from_service(upload) or not origins[upload.student].service:
            origins[upload.student] = upload.origin
    return origins


def _share_times_in_groups(listings: dict[str, Listed], uploads: Sequence[Upload]) -> None:
    """Give a group member without a listed time the time of the member who submitted."""
    submitter_by_group = {}
    for upload in uploads:
        listing = listings.get(upload.student, Listed())
        if upload.origin.group and listing.time:
            submitter_by_group[upload.origin.group] = listing

    for upload in uploads:
        listing = listings.get(upload.student, Listed())
        submitter = submitter_by_group.get(upload.origin.group)
        if submitter and not listing.time:
            listings[upload.student] = replace(submitter, email="", due=listing.due or submitter.due)


def _last_saved(uploads: Sequence[Upload]) -> str:
    """Return the time of the last save among files in a home directory, or "" if there are none."""
    times = [upload.file.changed for upload in uploads if upload.file.changed]
    return max(times).isoformat() if times else ""


def _identity(upload: Upload) -> _AuthorKey:
    """Return a key that is equal for all uploads of one author."""
    return upload.student, replace(upload.origin, return_as="", marked_late=False, notes="", upload_number=0)


def _credited_to(upload: Upload, author: Author) -> Upload:
    """Return a copy of the upload with the author's folder, identifiers and doubts."""
    origin = replace(
        author.origin,
        marked_late=upload.origin.marked_late,
        upload_number=upload.origin.upload_number,
        return_as="" if author.group else upload.origin.return_as,
        notes=upload.origin.notes,
    )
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
    copies = Counter((choice.latest.student, choice.lab.id) for choice in choices if choice.used)
    lab_counts = Counter(student for student, _ in copies)
    for choice in choices:
        student = choice.latest.student
        has_known_order = choice.latest.origin.upload_number or choice.latest.time
        if copies[student, choice.lab.id] > 1 and not has_known_order:
            choice.notes.append(
                "several downloads have a submission under this name, and the last one counts"
            )
        if lab_counts[student] > 1 and listings.get(student, Listed()).time:
            choice.notes.append("one time was applied to several labs; collect each of them with --lab")


def _inferred_lab(uploads: Sequence[Upload], labs: Mapping[str, CourseLab]) -> str:
    """Return the lab that an LMS download is for, or "" if it cannot be inferred.

    Raises CourseError if the download contains notebooks from several labs. Without this check, a student who
    uploaded an earlier lab's notebook by mistake would overwrite their real submission for that lab.
    """
    by_file = {}  # a group's file counts once
    for upload in uploads:
        if _is_from_service(upload) and content(upload).lab in labs:
            by_file[id(upload.file)] = upload
    notebooks = list(by_file.values())

    # A copy of the course has notebooks of every lab, so separate notebooks are better evidence.
    separate = [upload for upload in notebooks if not is_in_course_copy(upload)]
    counts = Counter(str(content(upload).lab) for upload in separate or notebooks)
    if len(counts) > 1:
        summary = ", ".join(
            f"{counted(count, 'notebook')} of lab {lab}" for lab, count in counts.most_common()
        )
        raise CourseError(f"The download has {summary}. Choose the assignment's lab with --lab.")
    return next(iter(counts), "")
