"""Copy submitted notebooks to ``STUDENT/LAB/``, the layout that ``grade`` reads.

The ``collect`` command passes each *download* (an archive or folder, usually from a learning management
system, LMS) as a list of ``Upload``s, one for each file. For example, Canvas's
``ada_48215_9034421_09a_election.ipynb`` ends up as ``ada_48215/09_raft/09a_election.ipynb``.

``Collection.add`` has these steps:

1. Identify the notebooks by their content.
2. Decide which student's folder each file belongs in.
3. Look up each student's *listing* (``Listed``): their entry in the table of submission times.
4. Choose the files to grade: one ``Choice`` for each student and lab in a download. Its `used` lists the
   notebooks, and its `latest` is the upload that gives the submission its student and time.
5. Deliver each choice, which moves its files into the student's folder.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import tzinfo
from pathlib import Path
from tempfile import TemporaryDirectory

from grading.classroom.identity import read_origin
from grading.content.course import CourseLab
from grading.lms.authors import ClassList
from grading.lms.choice import Choice
from grading.lms.contents import Examiner
from grading.lms.delivery import Delivery
from grading.lms.ledger import Fate, Ledger
from grading.lms.owners import UNOWNED, OwnerAssignment
from grading.lms.roster import Roster
from grading.lms.staging import Chooser
from grading.lms.strays import is_in_course_copy
from grading.lms.student_folders import StudentFolders
from grading.lms.submission_metadata import look_up_listings, write_metadata
from grading.lms.times import TIME_COLUMNS, Listed
from grading.lms.upload_details import content, is_from_service
from grading.lms.uploads import Upload
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

__all__ = ["TIME_COLUMNS", "UNOWNED", "Collection"]


@dataclass
class Collection:
    """One run of ``collect``. If `only` is a lab number, notebooks of other labs are skipped."""

    target: Path
    labs: Mapping[str, CourseLab]
    only: str = ""
    times: Roster | None = None
    """The times file (``--times``): a table with each student's submission time."""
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
        """Records what happens to each file, and adds its messages to `problems`."""
        self.delivered: list[Path] = []
        """The folders of the collected submissions, for the report in ``collect_command``."""
        self._unused_times: list[str] | None = None

    def add(self, uploads: Sequence[Upload], *more: Sequence[Upload]) -> None:
        """Collect one or more downloads, in order. An unusable file is reported and skipped."""
        with TemporaryDirectory() as scratch:
            downloads = [_examined(download, Examiner(Path(scratch))) for download in (uploads, *more)]
            lab_ids = [self.only or _inferred_lab(download, self.labs) for download in downloads]
            folders = StudentFolders(self.target)
            downloads = self._assign_owners(downloads, lab_ids, folders)
            listings = self._match_times(downloads, lab_ids, folders)
            self.target.mkdir(parents=True, exist_ok=True)

            choices = []
            for download, lab_id in zip(downloads, lab_ids, strict=True):
                chooser = Chooser(self.labs, lab_id, self.ledger, self.zone)
                for student_uploads in _by_student(download).values():
                    choices += chooser.choices(student_uploads)
            _warn_if_ambiguous(choices, listings)

            for choice in choices:
                self._deliver(choice, listings.get(choice.latest.student, Listed()))

    def unused_times(self) -> list[str]:
        """Return the students who are listed in the times file but have no submission."""
        return self._unused_times or []

    def _assign_owners(
        self, downloads: list[list[Upload]], lab_ids: list[str], folders: StudentFolders
    ) -> list[list[Upload]]:
        """Return the uploads whose owner is known, with ``student`` set to the owner's folder."""
        owners = OwnerAssignment(
            self.target, self.labs, self.ledger, roster=self.roster, times=self.times, student=self.student
        )
        assigned = owners.assign(downloads, lab_ids, folders)
        self.notebooks += owners.rejected_notebooks
        return assigned

    def _match_times(
        self, downloads: list[list[Upload]], lab_ids: list[str], folders: StudentFolders
    ) -> dict[str, Listed]:
        """Return each student's entry in the times file, and record the other rows for ``unused_times``."""
        if not self.times:
            return {}

        assignment = next((self.labs[lab_id].name for lab_id in lab_ids if lab_id), "")
        uploads = [upload for download in downloads for upload in download]
        listings, unused = look_up_listings(self.times, uploads, folders, assignment)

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
            write_metadata(staged, choice, listing, self.times, self.zone)
            # Only a file in a home directory has `changed`. A time from the times file overrides it.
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


def _examined(uploads: Sequence[Upload], examiner: Examiner) -> list[Upload]:
    """Read the files whose content is not known yet. An archive of notebooks gives an upload per member."""
    examined = []
    for upload in uploads:
        files = [upload.file] if upload.file.content else examiner.examine([upload.file])
        examined += [replace(upload, file=file) for file in files]
    return examined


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
    download_counts = Counter((choice.latest.student, choice.lab.id) for choice in choices if choice.used)
    lab_counts = Counter(student for student, _ in download_counts)
    for choice in choices:
        student = choice.latest.student
        has_known_order = choice.latest.origin.upload_number or choice.latest.time
        if download_counts[student, choice.lab.id] > 1 and not has_known_order:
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
        if is_from_service(upload) and content(upload).lab in labs:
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
