"""Grade a class incrementally: grade the changed submissions, then rebuild the tables for everybody.

The ``grade`` command creates a `ClassRun`, and calls its `grade` and then its `write_tables`. Suppose that,
since the last run, Ada has resubmitted and Bo has been given an extension:

1. `grade` runs the checks only for Ada, because only the digest of her inputs has changed. It appends her new
   *record*, one student's result for one lab, to the store under the ``Key`` (student, assignment).
2. `write_tables` reapplies the *policy* (due dates, extensions and manual points) to every stored record,
   which lifts Bo's late penalty. It also adds the *marks*, the grades that staff have entered in CSV sheets
   for work such as an oral check.

A record's *flags* are messages that ask the instructor to review it.
"""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

from tqdm import tqdm

from grading.classroom import fingerprints
from grading.classroom.identity import Directory, identifiers, read_origin
from grading.classroom.mark_sheets import Sheets
from grading.classroom.marks import Marks
from grading.classroom.policy import Policy
from grading.classroom.ray_workers import on_ray
from grading.classroom.record import Record, final_score, has_manual_points, is_waived, lab_of, without_policy
from grading.classroom.report import mark_notes, summary, write_views
from grading.classroom.results import RunDetails
from grading.classroom.staleness import Staleness, settings_digest
from grading.classroom.store import Key, Store
from grading.classroom.submissions import Location, missing_submission
from grading.classroom.unread_files import other_files
from grading.classroom.workers import Worker, WorkerLost, in_processes
from grading.content.course import open_lab
from labkit.notebook.course.lab import CourseError

BAR = "{n} of {total} |{bar}| {elapsed} elapsed, {remaining} left"
PERSONAL = ("name", "email", "id", "service", "known_as")
"""The ``Origin`` fields that describe the student rather than one submission."""


@dataclass
class Outcome:
    """The counts that ``grade`` reports. They also determine its exit status."""

    graded: int = 0
    unchanged: int = 0
    left: int = 0
    """The number of submissions that still need grading. It stays above 0 if the run is interrupted."""
    gradable: int = 0
    """The number of submissions that have a readable notebook."""
    failed: int = 0
    """The number of submissions on which the grader itself failed."""
    rows: int = 0
    """The number of rows in ``summary.csv``."""
    flagged: int = 0
    rescored: int = 0
    """The number of submissions whose score changed because of the policy, without a regrade."""
    reports: list[str] = field(default_factory=list)
    """A summary line for each submission whose score or flags changed when the policy was reapplied."""
    unused_marks: list[str] = field(default_factory=list)
    """A message for each entry in the mark sheets that was left out."""
    waived_labs: set[str] = field(default_factory=set)
    """The submitted labs that are worth no points under the instructor's settings."""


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

        # Digests of the checks, by lab, and of the submitted files show when a record is out of date.
        labs = {location.lab for location in locations if location.lab}
        self._check_digests = {lab: fingerprints.of_checks(open_lab(lab, worker.root)) for lab in labs}
        self._file_digests: dict[Key, str] = {}
        self._staleness = Staleness(settings, worker.root, self._check_digests)

        self._details = RunDetails.read(worker.grading.out)
        """What later commands, such as ``export``, need to know about this run."""
        self._regraded: set[Key] = set()

        if settings.late_policy.slip_days:
            self._register_stored_records()

    def grade(self, students: Collection[str], *, force: bool, jobs: int, ray: str | None) -> None:
        """Grade `students`, or all students if the collection is empty.

        `force` also regrades unchanged submissions. `ray` is the address of a Ray cluster, "" to start Ray
        here, or None to use `jobs` local processes instead.

        An interruption loses only the results of the submissions that are being graded.
        """
        selected = self._locations_of(students)
        input_digests = {}
        for key, location in selected.items():
            self._file_digests[key] = location.problem or fingerprints.of_files(
                location.folder, location.assignment
            )
            input_digests[key] = self._input_digest(location, self._file_digests[key])

        pending = []
        for key, location in selected.items():
            if not location.problem:
                label = f"{location.student}/{location.assignment}"
                self._details.folders[label] = str(location.folder.resolve())
            if self._needs_grading(key, input_digests[key], force=force):
                pending.append(location)
        self.outcome.unchanged = len(selected) - len(pending)
        self.outcome.left = len(pending)

        if ray is None or not pending:
            records = in_processes(self._worker, pending, max(1, min(jobs, len(pending))))
        else:
            records = on_ray(self._worker, pending, self._check_digests, ray, tqdm.write)

        try:
            with closing(records), progress_bar(len(pending)) as progress:
                for record in records:
                    self._store_new_record(record, input_digests[record["student"], record["assignment"]])
                    progress.update()
        except (KeyboardInterrupt, WorkerLost) as error:
            done = self.outcome.graded
            print(f"{error}\nStopped after {done} of {len(pending)}. Run the same command to resume.".strip())

    def require_secret(self) -> None:
        """Raise CourseError if the secret that seeded earlier grading runs is now missing."""
        graded = (self.store.read(key) for key in self._locations if key in self.store.history)
        if not self._settings.is_secret and any(record.get("secret") for record in graded):
            raise CourseError(
                "These submissions were graded with a secret, but none was found now. Nothing was changed. "
                "Restore the secret file, or grade into a new --out folder."
            )

    def forget(self, student: str) -> None:
        """Remove a student's rows from the tables. The store keeps the earlier records."""
        if self._locations_of([student]):
            raise CourseError(f"{student} still has a folder of submissions. Remove it, then use --forget.")
        for key in self._stored_keys(student):
            record = without_policy(self.store.read(key))
            record.update({"questions": {}, "score": 0.0, "max_score": 0.0, "inputs": "", "origin": {}})
            record.pop("weights", None)
            self.store.add(record | {"code": [], "flags": ["removed with --forget"]})

    def write_tables(self) -> None:
        """Apply the policy to each submission's latest record, and write the grade tables."""
        grading = self._worker.grading
        details = self._details
        # One record of each lab, as a template for students who have manual points but no submission.
        templates: dict[str, Record] = {}

        def rows() -> Iterator[Record]:
            """Stream the records, so that they are not all in memory at once."""
            for record in self._refresh_records():
                if record["max_score"]:
                    templates[lab_of(record)] = record
                self._count_row(record)
                yield record

        write_views(rows(), grading.out, grading.settings)

        details.title = grading.settings.adaptation.title
        details.warnings = self.policy.warnings
        details.unused_marks = list(self._marks.problems())
        self.outcome.unused_marks = [message for _, message in details.unused_marks]
        details.without_submission = []
        for template in templates.values():
            for record in self.policy.without_submission(template):
                details.without_submission.append(record | {"origin": self._identity(record["student"])})
        details.write(grading.out)

    def _register_stored_records(self) -> None:
        """Show the policy all earlier submissions, which may have used slip days (penalty-free late days)."""
        for key in self.store.history:
            record = self.store.read(key)
            if self._has_row(record):
                self.policy.register(record)

    def _locations_of(self, students: Collection[str]) -> dict[Key, Location]:
        """Return the submissions of `students`, or all submissions if the collection is empty."""
        if not students:
            return self._locations
        return {key: location for key, location in self._locations.items() if location.student in students}

    def _stored_keys(self, student: str) -> list[Key]:
        return [(owner, assignment) for owner, assignment in self.store.history if owner == student]

    def _add_placeholders(self, locations: Sequence[Location]) -> None:
        """Add a placeholder submission wherever a student has manual points or a mark, but no submission."""
        labs = {location.assignment: location.lab for location in locations if location.lab}
        student_folders = {location.student: location.folder.parent for location in locations if location.lab}
        for student, folder in student_folders.items():
            for name, lab in labs.items():
                if self.policy.is_adjusted(lab, student) or self._marks.is_marked(lab, student):
                    self._locations.setdefault((student, name), missing_submission(folder, name, lab))

    def _identity(self, student: str) -> dict[str, Any]:
        """Return the student's identifiers, from their first record that has submission metadata."""
        for key in self._stored_keys(student):
            if origin := self.store.read(key).get("origin"):
                return {name: value for name, value in origin.items() if name in PERSONAL}
        return {}

    def _input_digest(self, location: Location, files_digest: str) -> str:
        """Return a digest of the submitted files, checks and settings. A new digest triggers a regrade."""
        grading = self._worker.grading
        settings = self._settings
        options = (grading.host, grading.budget, grading.nbval, settings.limits, settings.scale(location.lab))

        parts = [
            self._check_digests.get(location.lab, ""),
            files_digest,
            location.folder.name,
            str(settings.timezone),
        ]
        if not location.problem:
            parts += other_files(location.folder)  # a flag may name them
        if weights := settings.weights(location.lab):
            parts.append(repr(weights.encoded()))
        return fingerprints.digest([*parts, settings.secret, repr(options)])

    def _needs_grading(self, key: Key, input_digest: str, *, force: bool) -> bool:
        """Whether the submission needs to be graded in this run."""
        if self._locations[key].problem and key in self.store.history and self.store.read(key)["questions"]:
            return False  # keep the earlier grade if the submission is now missing or cannot be graded
        return force or not self.store.is_current(key, input_digest)

    def _store_new_record(self, record: Record, input_digest: str) -> None:
        """Store and print a new record, with the digests that will show when it is out of date."""
        key = record["student"], record["assignment"]
        location = self._locations[key]
        record["inputs"] = input_digest
        record["files_digest"] = "" if location.problem else self._file_digests[key]
        record["scale"] = self._settings.scale(location.lab)
        record["checks_digest"] = self._check_digests.get(location.lab, "")
        record["settings_digest"] = settings_digest(self._settings)
        record = self._apply_policy_and_marks(record, self._last_graded(key))
        self.store.add(record)

        self._regraded.add(key)
        self.outcome.graded += 1
        self.outcome.left -= 1
        tqdm.write(summary(record))
        sys.stdout.flush()

    def _apply_policy_and_marks(self, record: Record, previous: Record | None) -> Record:
        return self._marks.apply(self.policy.apply(record, previous), previous)

    def _last_graded(self, key: Key) -> Record | None:
        """Return the submission's latest record that is not a failure of the grader."""
        versions = len(self.store.history.get(key, ()))
        for version in reversed(range(versions)):
            record = self.store.read(key, version)
            if not record.get("failed"):
                return record
        return None

    def _has_row(self, record: Record) -> bool:
        """Return True if the record belongs in the tables.

        Some records, such as those for stray files, have no maximum score. Such a record is listed only if
        this run found the corresponding file or folder.
        """
        is_in_this_run = (record["student"], record["assignment"]) in self._locations
        return bool(record["max_score"]) or is_waived(record) or is_in_this_run

    def _refresh_records(self) -> Iterator[Record]:
        """Yield each row's record under the current settings. If that changes the record, store it too."""
        for key in sorted(self.store.history):
            stored = self.store.read(key)
            rescaled = self._staleness.rescaled(stored)
            if not self._has_row(rescaled):
                continue

            record = self._apply_policy_and_marks(rescaled, stored)
            # A grade without a submission has no name or ID ("origin") for the export, so use another lab's.
            is_by_hand = has_manual_points(record) or self._marks.is_marked(lab_of(record), record["student"])
            if is_by_hand and not record["questions"] and not record.get("origin"):
                record["origin"] = self._identity(record["student"])

            location = self._locations.get(key)
            self._staleness.mark(record, stored, is_present=bool(location and not location.problem))

            if record != stored:
                self.store.add(record)
                self._report_change(key, stored, record)
            # Omit the grading time, so that the same submissions always produce identical output files.
            record.pop("graded_at", None)
            yield record

    def _report_change(self, key: Key, old: Record, new: Record) -> None:
        """Add a summary line to the outcome if the score or a mark changed, or there are new flags.

        Scores are not compared if `old` is from an earlier release, which did not store the policy's effects.
        """
        is_comparable = "policy_flags" in old
        is_rescored = is_comparable and final_score(old) != final_score(new)
        if is_rescored and key not in self._regraded:
            self.outcome.rescored += 1

        has_new_flags = not set(new["flags"]).issubset(old["flags"])
        if is_rescored or mark_notes(old) != mark_notes(new) or has_new_flags:
            line = summary(new)
            if is_rescored:
                line += f"   (was {final_score(old):g})"
            for note in mark_notes(old):
                if note not in mark_notes(new):
                    line += f"   (was {note})"
            self.outcome.reports.append(line)

    def _count_row(self, record: Record) -> None:
        """Add one row of the tables to the totals in ``self.outcome``."""
        self.outcome.rows += 1
        if record["flags"]:
            self.outcome.flagged += 1

        is_in_this_run = (record["student"], record["assignment"]) in self._locations
        if not is_in_this_run:
            return
        if is_waived(record) and "outdated" not in record:
            self.outcome.waived_labs.add(lab_of(record))
        if record.get("failed"):
            self.outcome.failed += 1
        if record.get("digest") or record.get("failed"):  # only readable code has a digest
            self.outcome.gradable += 1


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
    disable = None if total else True  # with None, tqdm tests for a terminal
    return tqdm(total=total, bar_format=BAR, smoothing=0, leave=False, disable=disable)
