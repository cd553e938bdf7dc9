"""Build a Gradescope autograder for one lab, and run it in Gradescope's container.

The autograder is a zip archive with the grader, the course and two scripts. Gradescope runs ``SETUP`` once to
build its image, and ``RUN`` for each submission. A *budget* sets how many runs each check makes.
"""

from __future__ import annotations

import json
import platform
import shutil
import sys
from dataclasses import replace
from datetime import datetime
from importlib import metadata
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import labkit
from grading.classroom.grade import Grading
from grading.classroom.identity import Directory
from grading.classroom.policy import Policy
from grading.classroom.report import summary
from grading.classroom.settings import Settings, read_settings
from grading.classroom.submissions import Location
from grading.classroom.workers import Worker
from grading.content.course import GRADING, ROOT, CourseLab, all_labs, open_lab
from grading.lms.collect import Collection
from grading.lms.download import files_in
from grading.lms.gradescope import write_results
from grading.lms.layouts import Upload
from grading.lms.times import moment
from grading.untrusted import sandbox
from grading.untrusted.limits import Limits
from labkit.command.update.folder import learners_files
from labkit.notebook.course.lab import PACKED, CourseError
from labkit.notebook.program import libraries

PACKAGES = (*libraries.PACKAGES.values(), "nbformat", "pyyaml", "tzdata")
"""The packages that a program may import, and those that only the grader needs."""
SETUP = """\
#!/usr/bin/env bash
set -euo pipefail
cd "$(dirname "$0")"
python=python3
# To grade with a newer Python than the image has, install it here, with its venv module.
for newer in python3.12 python3.13 python3.14 python3.15; do
  if "$newer" -c 'import ensurepip' 2>/dev/null; then python=$newer; fi
done
if ! "$python" -c 'import sys, ensurepip; sys.exit(sys.version_info < (3, 11))'; then
  apt-get update
  if python3 -c 'import sys; sys.exit(sys.version_info < (3, 11))'; then
    apt-get install --yes python3-venv
  else
    apt-get install --yes python3.11 python3.11-venv
    python=python3.11
  fi
fi
echo "Grading with $("$python" --version)"
"$python" -m venv venv
venv/bin/python -m pip install --requirement requirements.txt
"""
RUN = """\
#!/usr/bin/env bash
set -euo pipefail
cd "$(dirname "$0")/source"
exec venv/bin/python -m grading.lms.autograder {lab} {budget} .. {timeout}
"""
STUDENT = "submission"
"""The placeholder for the student's name. Each run grades only one submission."""
TIMEOUT = 10
TIMEOUT_MAX = 40
"""Gradescope's default and largest timeout, in minutes. When it expires, the submission gets no points."""
CHECKING_SHARE = 0.8
"""The share of the timeout that the checks may use. The rest is for starting, stopping and reporting."""


def write_autograder(
    lab: CourseLab, settings: Settings, file: Path, folder: Path, budget: str, timeout: int = TIMEOUT
) -> Path:
    """Write the autograder to a new folder, zip it as ``FOLDER.zip``, and return the archive's path.

    `file` is the course.toml that `settings` were read from.
    """
    archive = folder.resolve().with_name(f"{folder.resolve().name}.zip")
    if folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise CourseError(f"{folder} already exists. Delete it, or name a new folder.")
    if not settings.is_secret:
        raise CourseError("An autograder needs the course's secret. Create it with: labkit-grader init")

    _copy_course(lab.lab.root, folder)
    (folder / "course.toml").write_bytes(file.read_bytes() if file.exists() else b"")
    (folder / "course-secret").write_bytes(settings.secret)
    (folder / "requirements.txt").write_text("".join(map(_requirement_line, PACKAGES)), encoding="utf-8")
    script = RUN.format(lab=lab.id, budget=budget, timeout=timeout)
    for name, text in {"setup.sh": SETUP, "run_autograder": script}.items():
        (folder / name).write_text(text, encoding="utf-8", newline="\n")
        (folder / name).chmod(0o755)

    shutil.make_archive(str(archive).removesuffix(".zip"), "zip", folder)
    return archive


def _copy_course(root: Path, folder: Path) -> None:
    """Copy labkit, the grader, and the instructor's and students' files of the course at `root`."""
    shutil.copytree(Path(labkit.__file__).parent, folder / "labkit", ignore=_names_to_skip)
    shutil.copytree(GRADING, folder / "grading", ignore=_names_to_skip)
    # Copy every lab, because validating course.toml needs each lab that the file mentions.
    for lab_id in all_labs(root):
        instructor_folder = open_lab(lab_id, root).own
        target = folder / "grading" / instructor_folder.name
        shutil.copytree(instructor_folder, target, ignore=shutil.ignore_patterns("__pycache__"))
    for name, path in learners_files(root).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, folder / name)


def run(id: str, budget: str, base: Path, timeout: float = TIMEOUT) -> int:
    """Grade ``submission/`` in `base` for the lab `id`, and write ``results/results.json``.

    Return the exit status. If the grader fails, write no results.
    """
    lab = open_lab(id)
    submission = json.loads((base / "submission_metadata.json").read_bytes())
    settings = _gradescope_settings(id, submission, timeout)
    host = "process" if sandbox.lacking() else "sandbox"
    print(f"Not sandboxed: {sandbox.lacking()}" if sandbox.lacking() else "Sandboxed.")
    print(f"Python {platform.python_version()}")

    with TemporaryDirectory() as temporary, files_in(base / "submission") as files:
        labs = {lab_id: open_lab(lab_id) for lab_id in all_labs()}
        collection = Collection(Path(temporary, "submitted"), labs, only=id)
        # Only Gradescope's submission time counts, not the time when a file was written.
        uploads = [
            Upload(replace(file, changed=None), STUDENT, time=submission["created_at"]) for file in files
        ]
        collection.add(uploads)
        worker = Worker(ROOT, Grading(settings, Path(temporary, "out"), host, budget), private=(base,))
        record = worker.grade(Location(STUDENT, lab.name, id, collection.target / STUDENT / lab.name))
    if record.get("failed"):  # the grader failed, not the student's code
        return 1

    # Apply the late policy and the instructor's adjustments, which need the student's real identifiers.
    policy = Policy(settings, Directory([(STUDENT, _submitter_identifiers(submission))]))
    record["origin"] = record.get("origin", {}) | {"due": _extended_due_date(submission)}
    record = policy.apply(record)
    print(summary(record))  # only the instructor sees the log
    write_results(record, base / "results" / "results.json")
    return 0


def _gradescope_settings(lab_id: str, submission: dict[str, Any], timeout_minutes: float) -> Settings:
    """Read the course's settings, and adapt them to Gradescope's due date and timeout."""
    settings = read_settings(ROOT, ROOT / "course-secret", ROOT / "course.toml")
    if not settings.due(lab_id) and _assignment_due_date(submission):
        due = datetime.fromisoformat(_assignment_due_date(submission))
        labs = dict(settings.labs)
        labs[lab_id] = labs.get(lab_id, {}) | {"due": due}
        settings = replace(settings, labs=tuple(labs.items()))

    # Disable slip days (penalty-free late days): they are shared across labs, and this run sees only one lab.
    settings = replace(settings, late_policy=replace(settings.late_policy, slip_days=0))

    elapsed_s = 60 * timeout_minutes * CHECKING_SHARE
    limits = Limits(
        check_s=settings.limits.check_s,
        submission_s=min(settings.limits.submission_s, elapsed_s),
        elapsed_s=elapsed_s,
    )
    return replace(settings, limits=limits)


def _submitter_identifiers(submission: dict[str, Any]) -> list[str]:
    identifiers = []
    for user in submission.get("users", ()):
        identifiers += [str(user.get(key) or "") for key in ("name", "email", "sid")]
    return identifiers


def _assignment_due_date(submission: dict[str, Any]) -> str:
    return submission.get("assignment", {}).get("due_date") or ""


def _extended_due_date(submission: dict[str, Any]) -> str:
    """Return the latest due date that Gradescope gives a submitter instead of the assignment's, or ""."""
    assignment_due = moment(_assignment_due_date(submission), zone=None)
    dates = []
    for user in submission.get("users", ()):
        assignment = user.get("assignment") or {}
        dates.append(assignment.get("due_date") or "")
    latest = max(dates, key=lambda date: moment(date, zone=None), default="")
    return latest if moment(latest, zone=None) > assignment_due else ""


def _names_to_skip(folder: str, names: list[str]) -> set[str]:
    """Select the entries of a package's folder that are not copied with it, such as the packed course."""
    lab_folders = "[0-9][0-9]_*"  # such as 09_raft; ``_copy_course`` copies these separately
    ignored = shutil.ignore_patterns("__pycache__", "course.toml", lab_folders, ".*")(folder, names)
    if Path(folder).resolve() == PACKED.parent:
        ignored.add(PACKED.name)
    return ignored


def _requirement_line(package: str) -> str:
    """Require the version that is installed here, or an earlier one if the image's Python needs that."""
    try:
        return f"{package}<={metadata.version(package)}\n"
    except metadata.PackageNotFoundError:
        return f"{package}\n"


if __name__ == "__main__":
    # ``RUN`` passes the lab, the budget, the base folder and the timeout.
    sys.exit(run(sys.argv[1], sys.argv[2], Path(sys.argv[3]).resolve(), *map(float, sys.argv[4:])))
