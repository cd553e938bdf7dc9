"""Copy submitted notebooks to ``STUDENT/LAB/``, the layout that ``grade`` reads.

The ``collect`` command passes each download as a list of uploads. For example, Canvas's
``ada_48215_9034421_09a_election.ipynb`` ends up as ``ada_48215/09_raft/09a_election.ipynb``.

``Collection.add`` has these steps:

1. Identify the notebooks by their content. Each download becomes a batch.
2. Decide which student's folder each file belongs in.
3. Look up each student's *listing*: their row in the times file (``--times``).
4. Choose the files to grade: one ``Choice`` for each student and lab in a batch.
5. Move the chosen files into the student's folder, and compare them with the earlier attempts.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import tzinfo
from pathlib import Path
from tempfile import TemporaryDirectory

from grading.classroom.people.identity import FILE_TIME, UNCERTAIN_TIME, Origin, read_origin
from grading.classroom.reading.timestamps import submission_time
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import Upload, joined
from grading.lms.collecting.authors import ClassList
from grading.lms.collecting.batches import UploadBatch, read_batches
from grading.lms.collecting.choice import Choice
from grading.lms.collecting.delivery import Delivery
from grading.lms.collecting.history import TIME, History, write_origin
from grading.lms.collecting.home_log import HomeLog
from grading.lms.collecting.interruptions import STAGE_PREFIX, exclusive_collection
from grading.lms.collecting.ledger import Fate, Ledger
from grading.lms.collecting.owners import OwnerAssignment
from grading.lms.collecting.staging import Chooser
from grading.lms.collecting.student_folders import StudentFolders
from grading.lms.collecting.upload_details import is_from_service
from grading.lms.downloads.files import Download
from grading.lms.rosters.roster import Roster
from grading.lms.rosters.times import Listed, contradict, look_up


@dataclass
class Collection:
    """One run of ``collect``. If `only` is a lab number, notebooks of other labs are skipped."""

    target: Path
    labs: Mapping[str, CourseLab]
    only: str = ""
    times: Roster | None = None
    """The file of submission times (``--times``). ``Roster`` reads any table with a row per student."""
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
    """The students and groups of the class (``--roster``)."""
    zone: tzinfo | None = None
    """The time zone assumed for timestamps that do not specify a zone."""

    def __post_init__(self) -> None:
        self.ledger = Ledger(self.problems)
        """Records what happens to each file, and adds its messages to `problems`."""
        self.delivered: list[Path] = []
        """The folders of the collected submissions, for the report in ``collect_command``."""
        self.histories: dict[Path, History] = {}
        """The history of each submission that this run has touched, by its folder."""
        self.skipped_homes: list[str] = []
        """The home directories that have no files of the wanted labs, such as those of other users."""
        self.home_log = HomeLog(self.target)
        self._unused_times: list[str] | None = None

    def add(self, uploads: Sequence[Upload], *more: Sequence[Upload]) -> None:
        """Collect one or more downloads, in order. An unusable file is reported and skipped."""
        with TemporaryDirectory() as scratch:
            batches = read_batches((uploads, *more), self.labs, self.only, Path(scratch))
            with exclusive_collection(self.target):
                self.home_log.load()
                folders = StudentFolders(self.target)
                batches = self._assign_owners(batches, folders)
                time_rows = self._match_times(batches, folders)
                for choice in self._choose_files(batches, time_rows):
                    self._deliver(choice, time_rows.get(choice.latest.student, Listed()))
                self.home_log.save()

    def record_skipped(self, download: Download) -> None:
        """Add a download's hidden files and empty folders to the report."""
        self.ledger.hidden += download.ignored
        self.problems += download.problems
        self.skipped_homes += download.skipped_homes

    def unused_times(self) -> list[str]:
        """Return the students who are listed in the times file but have no submission."""
        return self._unused_times or []

    def _assign_owners(self, batches: Sequence[UploadBatch], folders: StudentFolders) -> list[UploadBatch]:
        """Return the uploads whose owner is known, with ``student`` set to the owner's folder."""
        owners = OwnerAssignment(
            self.target, self.labs, self.ledger, roster=self.roster, times=self.times, student=self.student
        )
        assigned = owners.assign(batches, folders)
        self.notebooks += owners.rejected_notebooks
        return assigned

    def _match_times(self, batches: Sequence[UploadBatch], folders: StudentFolders) -> dict[str, Listed]:
        """Return each student's entry in the times file, and record the other rows for ``unused_times``."""
        if not self.times:
            return {}

        assignment = next((self.labs[batch.lab_id].name for batch in batches if batch.lab_id), "")
        uploads = [upload for batch in batches for upload in batch.uploads]
        time_rows, unused = look_up_listings(self.times, uploads, folders, assignment)

        if self._unused_times is not None:  # an earlier call of ``add`` may have used some of these rows
            unused = [name for name in unused if name in self._unused_times]
        self._unused_times = unused
        return time_rows

    def _choose_files(self, batches: Sequence[UploadBatch], time_rows: Mapping[str, Listed]) -> list[Choice]:
        choices = []
        for batch in batches:
            chooser = Chooser(self.labs, batch.lab_id, self.ledger, self.zone)
            for uploads in batch.by_student().values():
                choices += chooser.choices(uploads)
        _warn_if_ambiguous(choices, time_rows)
        return choices

    def _deliver(self, choice: Choice, time_row: Listed) -> None:
        """Move a submission and its earlier attempts into the student's folder."""
        self.notebooks += len(choice.used)
        with self._staged(choice, time_row) as delivery:
            if delivery.folder.exists() and not choice.used:
                delivery.note_unreadable()  # an upload with no usable notebook never replaces a submission
                return
            try:
                outcome = delivery.run()
            except ValueError as error:
                self.ledger.reject(choice.used, str(error))
            else:
                self.outcomes[outcome].append(choice.latest.student)
                self._record_delivered(choice, delivery.folder)

        if self._trusts_earlier_times(choice, time_row):
            for earlier in choice.earlier:
                with self._staged(earlier, Listed()) as earlier_delivery:
                    earlier_delivery.store_as_earlier()
        delivery.history.record()
        self.histories[delivery.folder] = delivery.history

    @contextmanager
    def _staged(self, choice: Choice, time_row: Listed) -> Iterator[Delivery]:
        """Assemble a submission in a temporary folder."""
        # Moodle writes its worksheet itself, so another time there is another attempt.
        is_from_moodle = bool(self.times and self.times.is_moodle)
        folder = self.target / choice.latest.student / choice.lab.name
        file = choice.latest.file
        # Files from students' home directories, as on a JupyterHub, have no upload time. Their last save
        # counts, unless the times file has a time.
        is_home = file.is_in_home and not time_row.time
        last_collected = (
            self.home_log.last_collected(choice.lab.id, file.parts[0], folder) if is_home else None
        )
        with TemporaryDirectory(prefix=STAGE_PREFIX, dir=self.target) as stage:
            staged = Path(stage, choice.lab.name)
            choice.write(staged)
            write_metadata(staged, choice, time_row, self.times, self.zone)
            yield Delivery(
                choice.lab,
                staged,
                folder,
                is_home=is_home,
                # With --student, as after an appeal, the instructor may replace even a newer submission.
                is_correction=bool(self.student),
                has_times=bool(self.times),
                is_time_listed=self._is_overridden(choice, time_row) and not is_from_moodle,
                is_listed_home=file.is_in_home and not is_home,
                last_collected=last_collected,
                zone=self.zone,
            )

    def _is_overridden(self, choice: Choice, time_row: Listed) -> bool:
        """Return True if the times file has a time that the download lacks or contradicts."""
        return bool(time_row.time) and contradict(time_row.time, choice.latest.time, self.zone)

    def _trusts_earlier_times(self, choice: Choice, time_row: Listed) -> bool:
        """Return False if the times file overrules the download's times, or the student may have set them."""
        if choice.latest.time and self._is_overridden(choice, time_row):
            return False
        return not time_row.time or not any(_is_named_in_archive(one.latest) for one in choice.earlier)

    def _record_delivered(self, choice: Choice, folder: Path) -> None:
        self.ledger.enter([*choice.used, *choice.programs], Fate.COLLECTED)
        self.delivered.append(folder)
        if choice.latest.file.is_in_home:
            self.home_log.add_submission(choice.lab.id, choice.latest.file.parts[0], folder)
        if choice.used:
            _, time_warning = submission_time(folder, self.zone)
            origin = read_origin(folder)
            condition = " if this version counts" if origin.is_from_home and origin.history_notes else ""
            for warning in filter(None, [*origin.doubts, time_warning]):
                self.ledger.say(f"{folder.parent.name} will be flagged{condition}: {warning}")


def _is_named_in_archive(upload: Upload) -> bool:
    """Return True if a name that seems to be from an LMS is inside an archive within the download."""
    archive = upload.file.outer or upload.file
    return bool(upload.origin.service) and f"{upload.entry}/".startswith(f"{archive.path}/")


def _warn_if_ambiguous(choices: Sequence[Choice], time_rows: Mapping[str, Listed]) -> None:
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
        if lab_counts[student] > 1 and time_rows.get(student, Listed()).time:
            choice.notes.append("one time was applied to several labs; collect each of them with --lab")


# -- Saving a submission's time and origin ---------------------------------------------------------


def write_metadata(
    folder: Path, choice: Choice, listing: Listed, times_file: Roster | None, zone: tzinfo | None
) -> None:
    """Write the timestamp and metadata files of the submission in `folder`, made of `choice`'s files.

    The submission time is the first of these that is known:

    1. The time in the student's listing.
    2. The last save of a graded file, if the files are in a home directory.
    3. The time that came with the upload, as in a file name from Blackboard.
    """
    if time := _submission_time(choice, listing):
        (folder / TIME).write_text(time + "\n", encoding="utf-8", errors="replace")

    origin = _combined_origin(choice)
    time_notes = joined([listing.doubt, _time_doubt(choice.latest, listing, times_file, zone)])
    origin = replace(origin, email=origin.email or listing.email, due=listing.due, time_notes=time_notes)
    if choice.latest.file.is_in_home and not listing.time:
        origin = replace(origin, untimed=tuple(sorted(choice.lab.optional)), time_source=FILE_TIME)
    elif listing.time and listing.doubt:  # the row may be another student's
        origin = replace(origin, time_source=UNCERTAIN_TIME)
    origin = replace(origin, is_listed_home=choice.latest.file.is_in_home and bool(listing.time))
    write_origin(folder, origin)


def _submission_time(choice: Choice, listing: Listed) -> str:
    last_saved = _last_saved(choice.graded() or _chosen_uploads(choice))
    return listing.time or last_saved or choice.latest.time


def _combined_origin(choice: Choice) -> Origin:
    """Merge the metadata of the submission's files."""
    uploads = _chosen_uploads(choice)
    # Take the identifiers from the first upload that came from a service such as Canvas, if any did.
    identified = max([choice.latest, *uploads], key=is_from_service)
    return replace(
        identified.origin,
        notes=joined([upload.origin.notes for upload in uploads] + choice.notes),
        uncollected=choice.uncollected,
        upload_number=max(upload.origin.upload_number for upload in uploads),
    )


def _chosen_uploads(choice: Choice) -> list[Upload]:
    """Return the notebooks and programs. If none was usable, the student's latest upload stands in."""
    return [*choice.used, *choice.programs] or [choice.latest]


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


# -- Looking up students in the times file ---------------------------------------------------------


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
