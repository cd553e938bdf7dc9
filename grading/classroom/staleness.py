"""Detect records that were graded with outdated settings or checks, for example after a partial regrade.

If the instructor doubles a lab's points and regrades only Ada, ``ClassRun`` uses `Staleness.mark` to set
"outdated" in the other graded records, which blocks their export.

A submission is *waived*, and not graded, if the weights leave its lab no points.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.last_run import RunDetails
from grading.classroom.reading import fingerprints
from grading.classroom.reading.fingerprints import of_files
from grading.classroom.records.record import (
    Record,
    add_policy_flags,
    checks_were_run,
    is_from_home,
    is_waived,
    lab_of,
    saved_at,
    versions_of,
)
from grading.classroom.records.record_text import label
from grading.classroom.records.store import has_other_digest
from grading.content.course import all_labs, open_lab

SCALE = "scale"
SETTINGS = "settings"
CHECKS = "checks"
WEIGHTS = "weights"
DUE = "due"
CAUSES = {
    WEIGHTS: "other optional notebooks or [points]",
    SCALE: "another scale",
    SETTINGS: "another secret, time zone or limits",
    DUE: "a later due date, or none",
    CHECKS: "another version of the checks, of the grader or of Python",
}
"""For each cause of staleness, the end of the sentence "It was graded with ..."."""


def settings_digest(settings: Settings) -> str:
    """Return a digest of the course-wide settings that affect grading. A new digest requires a regrade."""
    return fingerprints.digest([settings.secret, str(settings.timezone), repr(settings.limits)])


@dataclass
class Staleness:
    """Compares grade records with the current settings and checks.

    `checks` maps each lab in this run to a digest of its checks. A lab's scale is the factor by which its
    points are multiplied.
    """

    settings: Settings
    root: Path
    checks: Mapping[str, str]
    _max_scores: dict[str, float | None] = field(default_factory=dict)

    def rescaled(self, record: Record) -> Record:
        """Update the maximum score of a record that has no graded questions. This needs no regrade."""
        lab = lab_of(record)
        if checks_were_run(record) or is_waived(record) or not self._why_points_changed(record):
            return record
        maximum = self._maximum(lab)
        weights = self.settings.weights(lab)
        if maximum is None:  # the course has no such lab
            return record
        if maximum == 0 and not weights:  # the lab has no points of its own, or its scale is 0
            return record

        result = record | {"max_score": maximum, "scale": self.settings.scale(lab)}
        result.pop("weights", None)
        if weights:
            result["weights"] = weights.encoded()
        return result

    def mark(self, record: Record, previous: Record, *, is_present: bool) -> None:
        """If the record is stale, add a warning to it, and usually set "outdated", which blocks its export.

        `previous` is the record's last stored version. `is_present` says whether this run found the
        submission.
        """
        points_cause = self._why_points_changed(record)
        causes = [points_cause] if points_cause else []
        if self._settings_changed(record):
            causes.append(SETTINGS)
        if self._checks_changed(record, previous):
            causes.append(CHECKS)
        if self._lacks_on_time_version(record):
            causes.append(DUE)
        if not causes:
            return

        add_policy_flags(record, [f"it was graded with {CAUSES[causes[0]]}; grade it again"])

        # A changed scale or weight always blocks the export. Other changes only warn if the submission is
        # gone, because it cannot be regraded.
        is_gone = not is_present and lab_of(record) in self.checks  # this run searched only its own labs
        if points_cause or (not is_gone and "settings_digest" in record):
            record["outdated"] = causes

    def _lacks_on_time_version(self, record: Record) -> bool:
        """Whether the due date has moved, so that a version from a home directory must be graded too."""
        oldest = versions_of(record)[0]
        has_ungraded_versions = is_from_home(oldest) and oldest["version"]["position"] > 0
        return has_ungraded_versions and self.settings.is_late(lab_of(record), saved_at(oldest))

    def _settings_changed(self, record: Record) -> bool:
        current = settings_digest(self.settings)
        return checks_were_run(record) and has_other_digest(record, "settings_digest", current)

    def _checks_changed(self, record: Record, previous: Record) -> bool:
        current = self.checks.get(lab_of(record))
        if current is None:  # the lab is not in this run, so keep the last finding
            return CHECKS in previous.get("outdated", ())
        return checks_were_run(record) and has_other_digest(record, "checks_digest", current)

    def _why_points_changed(self, record: Record) -> str | None:
        """Return WEIGHTS or SCALE if the lab's points have changed since the record was graded."""
        if self._weights_changed(record):
            return WEIGHTS
        return SCALE if self._scale_changed(record) else None

    def _weights_changed(self, record: Record) -> bool:
        if not _is_worth_points(record) and "weights" not in record:
            return False
        weights = self.settings.weights(lab_of(record))
        return record.get("weights") != (weights.encoded() if weights else None)

    def _scale_changed(self, record: Record) -> bool:
        lab = lab_of(record)
        if not _is_worth_points(record):
            return False
        if "scale" in record:
            return record["scale"] != self.settings.scale(lab)
        is_from_early_release = "inputs" not in record  # later releases store this digest of what was graded
        if is_from_early_release:  # its labs may have had different points, so "max_score" proves nothing
            return False
        maximum = self._maximum(lab)
        return maximum is not None and maximum != record["max_score"]

    def _maximum(self, lab: str) -> float | None:
        """Return a lab's current maximum score, or None if the course has no such lab."""
        if lab not in self._max_scores:
            is_known = lab in all_labs(self.root)
            self._max_scores[lab] = self.settings.maximum(open_lab(lab, self.root)) if is_known else None
        return self._max_scores[lab]


def _is_worth_points(record: Record) -> bool:
    """Return False for the record of a stray file, or of a lab that was left no points."""
    return bool(record["max_score"])


# -- Messages that name the submissions to regrade -------------------------------------------------


def outdated_messages(records: Sequence[Record]) -> Iterator[str]:
    """Yield a message for each record that was graded with other checks or settings than the current."""
    outdated = [record for record in records if record.get("outdated")]
    for record in outdated:
        first_cause = record["outdated"][0]
        yield f"{label(record)} was graded with {CAUSES[first_cause]}."
    if not outdated:  # earlier releases did not write "outdated", so compare the maximum scores
        for lab, groups in differing(records, lambda record: f"out of {record['max_score']:g}"):
            yield f"Lab {lab} was graded {groups}."


def ungraded_messages(
    submissions: Path, details: RunDetails, records: Sequence[Record], students: Collection[str] = ()
) -> Iterator[str]:
    """Yield a message for each new or changed submission of these `students`, by default of all."""
    digests = {
        label(record): record.get("latest_files_digest", record.get("files_digest")) for record in records
    }
    for folder, name in sorted(_submission_labels(submissions, details, records).items()):
        student, _, assignment = name.partition("/")
        if students and student not in students:
            continue
        if not folder.is_dir() or folder.is_symlink() or folder.parent.is_symlink():
            continue
        # The digest is "" for a new submission, and None if an earlier release recorded none.
        graded_digest = digests.get(name, "")
        if graded_digest not in (None, of_files(folder, assignment)):
            yield f"{folder} is new or has changed since it was graded."


def _submission_labels(submissions: Path, details: RunDetails, records: Sequence[Record]) -> dict[Path, str]:
    """Map the folders of `records`, and any new folders for the same labs, to "student/assignment"."""
    graded = {label(record) for record in records}
    labels = {Path(folder): name for name, folder in details.folders.items() if name in graded}
    for assignment in sorted({record["assignment"] for record in records}):
        for folder in submissions.glob(f"[!.]*/{assignment}"):
            labels[folder] = f"{folder.parent.name}/{assignment}"
    return labels


def differing(records: Sequence[Record], describe: Callable[[Record], str]) -> Iterator[tuple[str, str]]:
    """Find labs whose records disagree on some property, and yield (lab, message) for each.

    `describe` returns a record's property as a string. The message lists each value with its students.
    """
    labs: dict[str, dict[str, list[str]]] = {}
    for record in records:
        groups = labs.setdefault(lab_of(record), {})
        groups.setdefault(describe(record), []).append(record["student"])
    for lab, groups in labs.items():
        if len(groups) > 1:
            yield lab, " and ".join(f"{text} for {', '.join(names)}" for text, names in groups.items())
