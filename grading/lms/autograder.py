"""Grade one submission inside Gradescope's container. ``autograder_archive`` builds the zip for it."""

import json
import platform
import sys
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from grading.classroom.adjusting.policy import Policy
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import read_settings
from grading.classroom.examining.grade import Grading
from grading.classroom.people.identity import Directory
from grading.classroom.reading.submissions import Location
from grading.classroom.records.record import Record, awaits_python
from grading.classroom.records.record_text import summary
from grading.classroom.workers import Worker
from grading.content.course import ROOT, CourseLab, all_labs, open_lab
from grading.lms.attribution.uploads import Upload
from grading.lms.autograder_archive import PYTHON_FOLDERS, TIMEOUT
from grading.lms.collecting.collect import Collection
from grading.lms.downloads.download import files_in
from grading.lms.exporting.gradescope import write_results
from grading.lms.rosters.times import moment
from grading.untrusted import sandbox, unprivileged
from grading.untrusted.judge import UNPRIVILEGED
from grading.untrusted.limits import Limits
from labkit.support.errors import CourseError

STUDENT = "submission"
"""The placeholder for the student's name. Each run grades only one submission."""
CHECKING_SHARE = 0.8
"""The share of the timeout that the checks may use. The rest is for starting, stopping and reporting."""


def run(id: str, base: Path, timeout: float = TIMEOUT) -> int:
    """Grade ``submission/`` in `base` for the lab `id`, and write ``results/results.json``.

    Return the exit status. Write no results if the submission cannot be confined, the grader fails, or the
    work has no total.
    """
    try:
        host = _confining_host(base)
    except CourseError as error:
        print(f"Nothing was graded, because submissions cannot be confined here: {error}.")
        print("Correct this, or export the submissions and grade them with labkit-grader grade.")
        return 1
    print(f"Python {platform.python_version()}, host: {host}")

    lab = open_lab(id)
    info = _SubmissionInfo(json.loads((base / "submission_metadata.json").read_bytes()))
    settings = _gradescope_settings(id, info, timeout)
    record = _grade(lab, settings, base, host, submitted_at=info.raw["created_at"])
    if record.get("failed"):  # the student's code was not judged
        print(summary(record))
        return 1

    policy = Policy(settings, Directory([(STUDENT, [])]))
    record["origin"] = record.get("origin", {}) | {"due": info.extended_due_date}
    record = policy.apply(record)
    print(summary(record))  # only the instructor sees the log
    if awaits_python(record):  # a results file cannot leave the score open
        return 1
    write_results(record, base / "results" / "results.json")
    return 0


def _confining_host(base: Path) -> str:
    """Return the host that confines the submission. Raises CourseError if this machine has none."""
    if not sandbox.lacking():
        return "sandbox"
    (base / "results").mkdir(exist_ok=True)
    readable = [base / "source" / name for name in (*sandbox.KIT, *PYTHON_FOLDERS)]
    unprivileged.prepare(base, readable)
    return UNPRIVILEGED


def _grade(lab: CourseLab, settings: Settings, base: Path, host: str, submitted_at: str) -> Record:
    """Copy the submitted files into the usual layout, ``STUDENT/LAB/``, and run the checks on them."""
    with TemporaryDirectory() as temporary, files_in(base / "submission") as files:
        labs = {lab_id: open_lab(lab_id) for lab_id in all_labs()}
        collection = Collection(Path(temporary, "submitted"), labs, only=lab.id)
        # Only Gradescope's submission time counts, not the time when a file was written.
        uploads = [Upload(replace(file, changed=None), STUDENT, time=submitted_at) for file in files]
        collection.add(uploads)

        grading = Grading(settings, out=Path(temporary, "out"), host=host, budget=settings.budget)
        worker = Worker(ROOT, grading, private=(base,))
        folder = collection.target / STUDENT / lab.name
        return worker.grade(Location(STUDENT, assignment=lab.name, lab=lab.id, folder=folder))


@dataclass(frozen=True)
class _SubmissionInfo:
    """The contents of Gradescope's ``submission_metadata.json``."""

    raw: dict[str, Any]

    @property
    def assignment_due_date(self) -> str:
        return self.raw.get("assignment", {}).get("due_date") or ""

    @property
    def extended_due_date(self) -> str:
        """The latest due date that Gradescope gives a submitter instead of the assignment's, or ""."""
        assignment_due = moment(self.assignment_due_date, zone=None)
        dates = []
        for user in self.raw.get("users", ()):
            assignment = user.get("assignment") or {}
            dates.append(assignment.get("due_date") or "")
        latest = max(dates, key=lambda date: moment(date, zone=None), default="")
        return latest if moment(latest, zone=None) > assignment_due else ""


def _gradescope_settings(lab_id: str, info: _SubmissionInfo, timeout_minutes: float) -> Settings:
    """Read the course's settings, and adapt them to Gradescope's due date and timeout."""
    settings = read_settings(ROOT, ROOT / "course-secret", ROOT / "course.toml")
    if not settings.due(lab_id) and info.assignment_due_date:
        due = datetime.fromisoformat(info.assignment_due_date)
        labs = dict(settings.labs)
        labs[lab_id] = labs.get(lab_id, {}) | {"due": due}
        settings = replace(settings, labs=tuple(labs.items()))

    # Disable slip days: they are shared across labs, and this run sees only one lab.
    settings = replace(settings, late_policy=replace(settings.late_policy, slip_days=0))

    elapsed_s = 60 * timeout_minutes * CHECKING_SHARE
    limits = Limits(
        check_s=settings.limits.check_s,
        submission_s=min(settings.limits.submission_s, elapsed_s),
        elapsed_s=elapsed_s,
    )
    return replace(settings, limits=limits)


if __name__ == "__main__":
    # ``RUN`` passes the lab, the base folder and the timeout.
    sys.exit(run(sys.argv[1], Path(sys.argv[2]).resolve(), *map(float, sys.argv[3:])))
