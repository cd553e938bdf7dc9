"""Incremental grading of a class: grade the changed submissions, then rebuild the tables from all records.

A record is one student's result for one lab. The policy (due dates, extensions and manual points) is
reapplied to every record on each run, without rerunning the checks.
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
    gradable: int = 0
    failed: int = 0
    rows: int = 0
    flagged: int = 0
    rescored: int = 0
    """The number of submissions whose score changed because of the policy, without a regrade."""
    reports: list[str] = field(default_factory=list)
    """A summary line for each submission whose score or flags changed when the policy was reapplied."""
    unused_marks: list[str] = field(default_factory=list)
    waived_labs: set[str] = field(default_factory=set)
    """The submitted labs that the settings leave no points."""


class ClassRun:
    """One run of ``grade``.

    It grades the submissions at `locations`, and writes the results to ``worker.grading.out``.
    """

    def __init__(self, worker: Worker, locations: Sequence[Location]) -> None:
        self._worker, self._locations = worker, {(one.student, one.assignment): one for one in locations}
        self.store, self.outcome = Store(worker.grading.out), Outcome()
        present = ((one.student, identifiers(one.student, read_origin(one.folder))) for one in locations)
        self.students = Directory([*self.store.identifiers(), *present])
        self.policy = Policy(worker.grading.settings, self.students)
        settings = worker.grading.settings
        self.sheets = Sheets.read(settings.marks_folder) if settings.all_items else Sheets()
        ids = (student for student, _ in (*self.store.history, *self._locations))
        self._marks = Marks(settings, self.sheets, ids, self.students)
        self._locate_adjusted(locations)
        self._files: dict[Key, str] = {}
        labs = {one.lab for one in locations if one.lab}
        self._checks = {id: fingerprints.of_checks(open_lab(id, worker.root)) for id in labs}
        self._staleness = Staleness(worker.grading.settings, worker.root, self._checks)
        self._details = RunDetails.read(worker.grading.out)
        self._regraded: set[Key] = set()
        if worker.grading.settings.late_policy.slip_days:
            for record in filter(self._has_row, map(self.store.read, self.store.history)):
                self.policy.register(record)

    def grade(self, students: Collection[str], *, force: bool, jobs: int, ray: str | None) -> None:
        """Grade `students`, or all students if the collection is empty.

        An interruption loses only the results of the submissions that are being graded.
        """
        keys = [key for key in self._locations if not students or key[0] in students]
        inputs = {key: self._inputs(self._locations[key]) for key in keys}
        for one in (self._locations[key] for key in keys if not self._locations[key].problem):
            self._details.folders[f"{one.student}/{one.assignment}"] = str(one.folder.resolve())
        pending = [self._locations[key] for key in keys if self._needs_grading(key, inputs[key], force)]
        self.outcome.unchanged, self.outcome.left = len(keys) - len(pending), len(pending)
        if ray is None or not pending:
            records = in_processes(self._worker, pending, max(1, min(jobs, len(pending))))
        else:
            records = on_ray(self._worker, pending, self._checks, ray, tqdm.write)
        try:
            with closing(records), progress_bar(len(pending)) as progress:
                for record in records:
                    self._add(record, inputs[record["student"], record["assignment"]])
                    progress.update()
        except (KeyboardInterrupt, WorkerLost) as error:
            done = self.outcome.graded
            print(f"{error}\nStopped after {done} of {len(pending)}. Run the same command to resume.".strip())

    def require_secret(self) -> None:
        """Raise CourseError if the secret that seeded earlier grading runs is now missing."""
        graded = (self.store.read(key) for key in self._locations if key in self.store.history)
        if not self._worker.grading.settings.is_secret and any(record.get("secret") for record in graded):
            raise CourseError(
                "These submissions were graded with a secret, but none was found now. Nothing was changed. "
                "Restore the secret file, or grade into a new --out folder."
            )

    def forget(self, student: str) -> None:
        """Remove a student's rows from the tables. The store keeps the earlier records."""
        if any(key[0] == student for key in self._locations):
            raise CourseError(f"{student} still has a folder of submissions. Remove it, then use --forget.")
        for key in [key for key in self.store.history if key[0] == student]:
            record = without_policy(self.store.read(key))
            record.update({"questions": {}, "score": 0.0, "max_score": 0.0, "inputs": "", "origin": {}})
            record.pop("weights", None)
            self.store.add(record | {"code": [], "flags": ["removed with --forget"]})

    def write_tables(self) -> None:
        """Apply the policy to each submission's latest record, and write the grade tables."""
        grading, details = self._worker.grading, self._details
        templates: dict[str, Record] = {}
        write_views(self._counted(self._final_records(), templates), grading.out, grading.settings)
        details.title = grading.settings.adaptation.title
        details.warnings = self.policy.warnings
        details.unused_marks = list(self._marks.problems())
        self.outcome.unused_marks = [message for _, message in details.unused_marks]
        details.without_submission = [
            record | {"origin": self._identity(record["student"])}
            for model in templates.values()
            for record in self.policy.without_submission(model)
        ]
        details.write(grading.out)

    def _locate_adjusted(self, locations: Sequence[Location]) -> None:
        """Add a placeholder submission wherever a student has manual points or a mark, but no submission."""
        labs = {one.assignment: one.lab for one in locations if one.lab}
        for student, folder in {one.student: one.folder.parent for one in locations if one.lab}.items():
            for name, lab in labs.items():
                if self.policy.is_adjusted(lab, student) or self._marks.is_marked(lab, student):
                    self._locations.setdefault((student, name), missing_submission(folder, name, lab))

    def _identity(self, student: str) -> dict[str, Any]:
        """Return the student's identifiers, from their first record that has submission metadata."""
        origins = (self.store.read(key).get("origin", {}) for key in self.store.history if key[0] == student)
        return {key: value for key, value in next(filter(None, origins), {}).items() if key in PERSONAL}

    def _inputs(self, location: Location) -> str:
        """Return a digest of the submitted files, checks and settings. A new digest triggers a regrade."""
        grading, settings = self._worker.grading, self._worker.grading.settings
        options = (grading.host, grading.budget, grading.nbval, settings.limits, settings.scale(location.lab))
        files = location.problem or fingerprints.of_files(location.folder)
        self._files[location.student, location.assignment] = files
        parts = [self._checks.get(location.lab, ""), files, location.folder.name, str(settings.timezone)]
        parts += [] if location.problem else other_files(location.folder)  # a flag may name them
        if weights := settings.weights(location.lab):
            parts.append(repr(weights.encoded()))
        return fingerprints.digest([*parts, settings.secret, repr(options)])

    def _needs_grading(self, key: Key, inputs: str, force: bool) -> bool:
        """Whether the submission needs to be graded in this run."""
        if self._locations[key].problem and key in self.store.history and self.store.read(key)["questions"]:
            return False  # keep the earlier grade if the submission is now missing or cannot be graded
        return force or not self.store.is_current(key, inputs)

    def _add(self, record: Record, inputs: str) -> None:
        key = record["student"], record["assignment"]
        files = "" if self._locations[key].problem else self._files[key]
        location, settings = self._locations[key], self._worker.grading.settings
        record.update({"inputs": inputs, "files_digest": files, "scale": settings.scale(location.lab)})
        record["checks_digest"] = self._checks.get(location.lab, "")
        record["settings_digest"] = settings_digest(settings)
        record = self._with_policy(record, self._last_graded(key))
        self.store.add(record)
        self._regraded.add(key)
        self.outcome.graded += 1
        self.outcome.left -= 1
        tqdm.write(summary(record))
        sys.stdout.flush()

    def _with_policy(self, record: Record, previous: Record | None) -> Record:
        return self._marks.apply(self.policy.apply(record, previous), previous)

    def _last_graded(self, key: Key) -> Record | None:
        versions = reversed(range(len(self.store.history.get(key, ()))))
        return next((one for at in versions if not (one := self.store.read(key, at)).get("failed")), None)

    def _has_row(self, record: Record) -> bool:
        """Return True if the record belongs in the tables.

        Some records, such as those for stray files, have no maximum score. Such a record is listed only if
        this run found the corresponding file or folder.
        """
        is_here = (record["student"], record["assignment"]) in self._locations
        return bool(record["max_score"]) or is_waived(record) or is_here

    def _final_records(self) -> Iterator[Record]:
        for key in sorted(self.store.history):
            stored = self.store.read(key)
            rescaled = self._staleness.rescaled(stored)
            if not self._has_row(rescaled):
                continue
            record = self._with_policy(rescaled, stored)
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
        is_rescored = "policy_flags" in old and final_score(old) != final_score(new)
        if is_rescored or mark_notes(old) != mark_notes(new) or set(new["flags"]) - set(old["flags"]):
            before = [f"{final_score(old):g}"] * is_rescored
            before += [note for note in mark_notes(old) if note not in mark_notes(new)]
            self.outcome.reports.append(summary(new) + "".join(f"   (was {text})" for text in before))
        self.outcome.rescored += is_rescored and key not in self._regraded

    def _counted(self, records: Iterable[Record], templates: dict[str, Record]) -> Iterator[Record]:
        """Yield the records, and count them in ``self.outcome``.

        Also save one record per lab in `templates`, as a template for students who have no submission.
        """
        for record in records:
            if record["max_score"]:
                templates[lab_of(record)] = record
            is_here = (record["student"], record["assignment"]) in self._locations
            if is_here and is_waived(record) and "outdated" not in record:
                self.outcome.waived_labs.add(lab_of(record))
            self.outcome.rows += 1
            self.outcome.flagged += bool(record["flags"])
            self.outcome.failed += bool(is_here and record.get("failed"))
            self.outcome.gradable += bool(is_here and (record.get("digest") or record.get("failed")))
            yield record


def progress_bar(total: int) -> tqdm:
    """Return a progress bar with the time remaining. It is shown only if stderr is a terminal."""
    # Disable tqdm's monitor thread, because forking a multithreaded process is unsafe.
    tqdm.monitor_interval = 0
    return tqdm(total=total, bar_format=BAR, smoothing=0, leave=False, disable=None if total else True)
