"""Grade a class incrementally: grade the changed submissions, then rebuild the tables for everybody.

The ``grade`` command creates a `ClassRun`, and calls its `grade` and then its `write_tables`. Suppose that,
since the last run, Ada has resubmitted and Bo has been given an extension:

1. `grade` runs the checks only for Ada, because only the digest of her inputs has changed. It appends her new
   record to the store under the ``Key`` (student, assignment).
2. `write_tables` reapplies the policy to every stored record, which lifts Bo's late penalty. It also adds the
   marks. Neither runs any checks.
"""

import sys
import threading
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Any, NamedTuple

from tqdm import tqdm

from grading.classroom.adjusting.mark_sheets import Sheets
from grading.classroom.adjusting.marks import Marks
from grading.classroom.adjusting.policy import Policy
from grading.classroom.examining.grade import save_counterexamples
from grading.classroom.last_run import RunDetails
from grading.classroom.outcome import Outcome
from grading.classroom.people.identity import PERSONAL, Directory, identifiers, read_origin
from grading.classroom.ray_workers import on_ray
from grading.classroom.reading import fingerprints
from grading.classroom.reading.submissions import Location, missing_submission
from grading.classroom.reading.versions import versions_to_grade
from grading.classroom.records.page_files import delete_pages
from grading.classroom.records.record import (
    Record,
    checks_were_run,
    has_grade,
    is_waived,
    lab_of,
    versions_of,
    with_versions,
)
from grading.classroom.records.record_text import label, printable, summary
from grading.classroom.records.store import Key, Store
from grading.classroom.records.tables import UndecodedTable
from grading.classroom.regrade import InputDigests, Regrade, input_digests
from grading.classroom.report import open_tables
from grading.classroom.staleness import Staleness, settings_digest
from grading.classroom.workers import Worker, in_processes
from grading.content.course import open_lab
from grading.untrusted.process_pool import WorkerLost
from labkit.course.program.projects.student_files import ascii_outline
from labkit.support.errors import CourseError

BAR = "{n} of {total} |{bar}| {elapsed} elapsed, {remaining} left"


class ClassRun:
    """One run of ``grade``.

    It grades the submissions at `locations`, and writes the results to ``worker.grading.out``.
    A location's ``problem``, if any, says why it cannot be graded, for example because its folder is missing.
    """

    def __init__(self, worker: Worker, locations: Sequence[Location]) -> None:
        settings = worker.grading.settings
        self._worker = worker
        self._settings = settings
        self._locations = {(location.student, location.assignment): location for location in locations}
        self.store = Store(worker.grading.out)
        self.outcome = Outcome()

        # The instructor's entries and the mark sheets name students, who may have submitted in any run.
        self.students = _all_students(self.store, locations)
        self.policy = Policy(settings, self.students)
        has_marked_work = bool(settings.all_items)
        self.sheets = Sheets.read(settings.marks_folder) if has_marked_work else Sheets()
        student_ids = (student for student, _ in (*self.store.history, *self._locations))
        self._marks = Marks(settings, self.sheets, student_ids, self.students)
        self._add_placeholders(locations)

        # Digests of the checks, by lab, show when a record is out of date.
        labs = {location.lab for location in locations if location.lab}
        self._check_digests = {lab: fingerprints.of_checks(open_lab(lab, worker.root)) for lab in labs}
        staleness = Staleness(settings, worker.root, self._check_digests)
        self._rescorer = Rescorer(self.store, self._locations, self.policy, self._marks, staleness)

        self._details = RunDetails.read(worker.grading.out)
        """Information about this run for later commands, such as ``export``."""
        self._regraded: set[Key] = set()

        if settings.late_policy.slip_days:  # penalty-free late days, which earlier labs may have used up
            self._rescorer.register_stored_records()

    def grade(self, students: Collection[str], *, force: bool, jobs: int, ray: str | None) -> None:
        """Grade `students`, or all students if the collection is empty.

        `force` also regrades unchanged submissions. `ray` is the address of a Ray cluster, "" to start Ray
        here, or None to use `jobs` local processes instead.

        An interruption loses only the results of the submissions that are being graded.
        """
        selected = self._locations_of(students)
        self._note_folders(selected.values())
        regrades = {}
        for key, location in selected.items():
            versions = versions_to_grade(location, self._settings)
            digests = [self._digests_of(version.location) for version in versions]
            if self._needs_grading(key, digests, force=force):
                regrades[key] = Regrade(versions, digests)
                if not force and key in self.store.history:
                    regrades[key].reuse(self.store.read(key))
        pending = [location for regrade in regrades.values() for location in regrade.pending()]
        self.outcome.unchanged = len(selected) - len(regrades)
        self.outcome.left = len(regrades)
        for regrade in regrades.values():
            if not regrade.pending():  # as when a later due date makes a version unnecessary
                self._store_new_record(regrade)

        if ray is None or not pending:
            records = in_processes(self._worker, pending, max(1, min(jobs, len(pending))))
        else:
            records = on_ray(self._worker, pending, self._check_digests, ray, tqdm.write)

        try:
            with closing(records), progress_bar(len(pending)) as progress:
                for record in records:
                    key = record["student"], record["assignment"]
                    regrades[key].add(record)
                    if not regrades[key].pending():
                        self._store_new_record(regrades.pop(key))
                    progress.update()
        except (KeyboardInterrupt, WorkerLost) as error:
            done = self.outcome.graded
            total = len(selected) - self.outcome.unchanged
            print(f"{error}\nStopped after {done} of {total}. Run the same command to resume.".strip())

    def require_secret(self) -> None:
        """Raise CourseError if the secret that seeded earlier grading runs is now missing."""
        graded = (self.store.read(key) for key in self._locations if key in self.store.history)
        if not self._settings.is_secret and any(record.get("secret") for record in graded):
            raise CourseError(
                "These submissions were graded with a secret, but none was found now. Nothing was changed. "
                "Restore the secret file, or grade into a new --out folder."
            )

    def require_decoded_sheets(self) -> None:
        """Raise CourseError if a mark sheet is not UTF-8, because its stored marks would be dropped."""
        problems = [
            f"{self._settings.marks_folder / sheet.parent}: {error}"
            for sheet, error in self.sheets.unread.items()
            if isinstance(error, UndecodedTable)
        ]
        if problems:
            raise CourseError("\n".join([*map(printable, problems), "Nothing was changed."]))

    def require_same_budget(self, students: Collection[str]) -> None:
        """Raise CourseError if a lab that `students` submitted already has grades with another budget."""
        budget = self._worker.grading.budget
        labs = {location.lab for location in self._locations_of(students).values()}
        for key, location in self._locations.items():
            if location.problem or location.lab not in labs:
                continue
            record = self.store.last_graded(key)
            if record and checks_were_run(record) and (earlier := record.get("budget", budget)) != budget:
                raise CourseError(
                    f"Lab {location.lab} was graded with the budget {earlier}, but the class's budget is "
                    f"{budget}, which can give other scores. Nothing was changed. To keep {earlier}, write "
                    f'budget = "{earlier}" in the [grading] table of course.toml. To regrade with {budget}, '
                    f"pass --budget {budget} once. To grade only another lab, pass --lab."
                )

    def forget(self, student: str) -> None:
        """Remove a student's rows from the tables, and their pages. The store keeps the earlier records."""
        if self._locations_of([student]):
            raise CourseError(f"{student} still has a folder of submissions. Remove it, then use --forget.")
        for key in self.store.keys_of(student):
            record = versions_of(self.store.read(key))[-1]
            record.pop("version", None)
            record.update({"questions": {}, "score": 0.0, "max_score": 0.0, "inputs": "", "origin": {}})
            record.pop("weights", None)
            self.store.add(record | {"code": [], "flags": ["removed with --forget"]})
        delete_pages(self._worker.grading.out, student)

    def write_tables(self) -> None:
        """Apply the policy to each submission's latest record, and write the grade tables."""
        out = self._worker.grading.out
        template_by_lab: dict[str, Record] = {}  # for the records of students without a submission
        with open_tables(out, self._settings, self._worker.root) as tables:
            for key in sorted(self.store.history):
                refreshed = self._rescorer.refresh(key)
                if refreshed is None:
                    continue
                record = refreshed.new
                if refreshed.has_changed:
                    self.outcome.report_change(refreshed.old, record, was_regraded=key in self._regraded)
                self.outcome.count_row(record, is_in_this_run=key in self._locations)

                record.pop("graded_at", None)  # the same submissions must always give identical files
                if record.pop("other_versions", None):  # their files have the same names
                    save_counterexamples(record, out)
                tables.add(record)
                if record["max_score"]:
                    template_by_lab[lab_of(record)] = record

        details = self._details
        details.title = self._settings.adaptation.title
        details.warnings = self.policy.warnings
        details.unused_marks = list(self._marks.problems())
        self.outcome.unused_marks = [message for _, message in details.unused_marks]
        details.without_submission = list(self._rescorer.without_submission(template_by_lab.values()))
        details.write(out)

    def _digests_of(self, location: Location) -> InputDigests:
        return input_digests(location, self._worker.grading, self._check_digests.get(location.lab, ""))

    def _note_folders(self, locations: Iterable[Location]) -> None:
        for location in locations:
            if not location.problem:
                name = f"{location.student}/{location.assignment}"
                self._details.folders[name] = str(location.folder.resolve())

    def _locations_of(self, students: Collection[str]) -> dict[Key, Location]:
        """Return the submissions of `students`, or all submissions if the collection is empty."""
        if not students:
            return self._locations
        return {key: location for key, location in self._locations.items() if location.student in students}

    def _add_placeholders(self, locations: Sequence[Location]) -> None:
        """Add a placeholder submission wherever a student has manual points or a mark, but no submission."""
        labs = {location.assignment: location.lab for location in locations if location.lab}
        student_folders = {location.student: location.folder.parent for location in locations if location.lab}
        for student, folder in student_folders.items():
            for name, lab in labs.items():
                if self.policy.is_adjusted(lab, student) or self._marks.is_marked(lab, student):
                    self._locations.setdefault((student, name), missing_submission(folder, name, lab))

    def _needs_grading(self, key: Key, digests: Sequence[InputDigests], *, force: bool) -> bool:
        if (
            self._locations[key].problem
            and key in self.store.history
            and checks_were_run(self.store.read(key))
        ):
            return False  # keep the earlier grade if the submission is now missing or cannot be graded
        return force or not self.store.is_current(key, [one.combined for one in digests])

    def _store_new_record(self, regrade: Regrade) -> None:
        """Store and print a new record, with the digests that will show when it is out of date."""
        versions = regrade.records()
        record = versions[-1]
        key = record["student"], record["assignment"]
        location = self._locations[key]
        previous = self.store.last_graded(key)
        self.outcome.left -= 1
        if (
            "undecoded" in record
            and previous
            and _is_graded_version(previous, record, record["files_digest"])
        ):
            self.outcome.unchanged += 1
            self.outcome.failed += 1
            tqdm.write(printable(f"{label(record)}: the stored grade was kept   ! {record['undecoded']}"))
            return

        for version in versions:
            version["scale"] = self._settings.scale(location.lab)
            version["settings_digest"] = settings_digest(self._settings)
        record = self._rescorer.apply_policy_and_marks(with_versions(record, versions), previous)
        self.store.add(record)

        self._regraded.add(key)
        self.outcome.graded += 1
        tqdm.write(summary(record))
        sys.stdout.flush()


def _is_graded_version(stored: Record, undecoded: Record, files_digest: str) -> bool:
    """Whether `stored` is a grade of the same work, from a release that still read legacy encodings."""

    def outline(record: Record) -> list[str]:
        return [ascii_outline(cell["source"]) for cell in record.get("code", ())]

    has_same_files = stored.get("files_digest") in (None, files_digest)  # early releases stored no digest
    if not checks_were_run(stored):  # an unreadable notebook may have been given manual points
        return has_same_files and has_grade(stored)
    return has_same_files or outline(stored) == outline(undecoded)


def _all_students(store: Store, locations: Iterable[Location]) -> Directory:
    """Return a directory of the students who have a stored record or a submission."""
    entries = list(store.identifiers())
    for location in locations:
        entries.append((location.student, identifiers(location.student, read_origin(location.folder))))
    return Directory(entries)


def progress_bar(total: int) -> tqdm:
    """Return a progress bar with the time remaining. It is shown only if stderr is a terminal."""
    # Disable tqdm's monitor thread, because forking a multithreaded process is unsafe.
    tqdm.monitor_interval = 0
    tqdm.set_lock(threading.RLock())  # its default lock starts a Python that imports from the current folder
    disable = None if total else True  # with None, tqdm tests for a terminal
    return tqdm(total=total, bar_format=BAR, smoothing=0, leave=False, disable=disable)


# -- Updating records without running checks -------------------------------------------------------


class Refreshed(NamedTuple):
    """A submission's record before and after the current settings were applied."""

    old: Record
    new: Record
    has_changed: bool


@dataclass(frozen=True)
class Rescorer:
    """Recomputes the parts of the records in `store` that do not come from the checks."""

    store: Store
    locations: Mapping[Key, Location]
    """The submissions that this run found, by (student, assignment)."""
    policy: Policy
    """Applies due dates, extensions and manual points."""
    marks: Marks
    """Adds the grades that staff have entered in CSV sheets, as for an oral check."""
    staleness: Staleness
    """Detects the records that need their checks to be run again."""

    def refresh(self, key: Key) -> Refreshed | None:
        """Update one record, and store it if it changes. Return None if it has no row in the grade tables."""
        stored = self.store.read(key)
        rescaled = self.staleness.rescaled(stored)
        if not self._has_row(rescaled):
            return None

        # A row without a submission has no name or ID ("origin") to match to a roster, so use another lab's.
        is_anonymous = not checks_were_run(rescaled) and not rescaled.get("origin")
        if is_anonymous and (identity := self._identity(rescaled["student"])):
            rescaled = rescaled | {"origin": identity}
        record = self.apply_policy_and_marks(rescaled, stored)
        location = self.locations.get(key)
        self.staleness.mark(record, stored, is_present=bool(location and not location.problem))

        has_changed = record != stored
        if has_changed:
            self.store.add(record)
        return Refreshed(stored, record, has_changed)

    def apply_policy_and_marks(self, record: Record, previous: Record | None) -> Record:
        """Return `record` with its late penalty and manual grades. `previous` is its last stored version."""
        return self.marks.apply(self.policy.apply(record, previous), previous)

    def without_submission(self, templates: Iterable[Record]) -> Iterator[Record]:
        """Yield records for the students who have only manual points. `templates` has a record per lab."""
        for template in templates:
            for record in self.policy.without_submission(template):
                yield record | {"origin": self._identity(record["student"])}

    def register_stored_records(self) -> None:
        """Show the policy all earlier submissions, which may have used slip days."""
        for key in self.store.history:
            record = self.store.read(key)
            if self._has_row(record):
                self.policy.register(record)

    def _has_row(self, record: Record) -> bool:
        """Return True if the record belongs in the tables.

        Some records, such as those for stray files, have no maximum score. Such a record is listed only if
        this run found the corresponding file or folder.
        """
        is_in_this_run = (record["student"], record["assignment"]) in self.locations
        return bool(record["max_score"]) or is_waived(record) or is_in_this_run

    def _identity(self, student: str) -> dict[str, Any]:
        """Return the student's identifiers, from their first record that has submission metadata."""
        for key in self.store.keys_of(student):
            if origin := self.store.read(key).get("origin"):
                return {name: value for name, value in origin.items() if name in PERSONAL}
        return {}
