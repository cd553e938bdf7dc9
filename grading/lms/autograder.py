"""Build a Gradescope autograder for one lab, and run it in Gradescope's container."""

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
TIMEOUT, TIMEOUT_MAX = 10, 40
"""Gradescope's default and largest timeout, in minutes. When it expires, the submission gets no points."""
CHECKING_SHARE = 0.8
"""The share of the timeout that the checks may use. The rest is for starting, stopping and reporting."""


def write_autograder(
    lab: CourseLab, settings: Settings, file: Path, folder: Path, budget: str, timeout: int = TIMEOUT
) -> Path:
    """Write the autograder to a new folder, zip it as ``FOLDER.zip``, and return the archive's path."""
    archive = folder.resolve().with_name(f"{folder.resolve().name}.zip")
    if folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise CourseError(f"{folder} already exists. Delete it, or name a new folder.")
    if not settings.is_secret:
        raise CourseError("An autograder needs the course's secret. Create it with: labkit-grader init")
    shutil.copytree(Path(labkit.__file__).parent, folder / "labkit", ignore=_unwanted)
    shutil.copytree(GRADING, folder / "grading", ignore=_unwanted)
    # Copy every lab, because validating course.toml needs each lab that the file mentions.
    for id in all_labs(lab.lab.root):
        own = open_lab(id, lab.lab.root).own
        shutil.copytree(own, folder / "grading" / own.name, ignore=shutil.ignore_patterns("__pycache__"))
    for name, path in learners_files(lab.lab.root).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, folder / name)
    (folder / "course.toml").write_bytes(file.read_bytes() if file.exists() else b"")
    (folder / "course-secret").write_bytes(settings.secret)
    (folder / "requirements.txt").write_text("".join(map(_pinned, PACKAGES)), encoding="utf-8")
    script = RUN.format(lab=lab.id, budget=budget, timeout=timeout)
    for name, text in {"setup.sh": SETUP, "run_autograder": script}.items():
        (folder / name).write_text(text, encoding="utf-8", newline="\n")
        (folder / name).chmod(0o755)
    shutil.make_archive(str(archive)[: -len(".zip")], "zip", folder)
    return archive


def run(id: str, budget: str, base: Path, timeout: float = TIMEOUT) -> int:
    """Grade ``submission/`` and write ``results/results.json``. If the grader fails, write no results."""
    lab, about = open_lab(id), json.loads((base / "submission_metadata.json").read_bytes())
    settings = read_settings(ROOT, ROOT / "course-secret", ROOT / "course.toml")
    if not settings.due(id) and (due := about.get("assignment", {}).get("due_date")):
        labs = dict(settings.labs)
        labs[id] = labs.get(id, {}) | {"due": datetime.fromisoformat(due)}
        settings = replace(settings, labs=tuple(labs.items()))
    # Disable slip days (penalty-free late days): they are shared across labs, and this run sees only one lab.
    settings = replace(settings, late_policy=replace(settings.late_policy, slip_days=0))
    elapsed_s = 60 * timeout * CHECKING_SHARE
    limits = Limits(settings.limits.check_s, min(settings.limits.submission_s, elapsed_s), elapsed_s)
    settings = replace(settings, limits=limits)
    host = "process" if sandbox.lacking() else "sandbox"
    print(f"Not sandboxed: {sandbox.lacking()}" if sandbox.lacking() else "Sandboxed.")
    print(f"Python {platform.python_version()}")
    with TemporaryDirectory() as temporary, files_in(base / "submission") as files:
        collection = Collection(Path(temporary, "submitted"), {one: open_lab(one) for one in all_labs()}, id)
        collection.add(
            [Upload(replace(file, changed=None), STUDENT, time=about["created_at"]) for file in files]
        )
        worker = Worker(ROOT, Grading(settings, Path(temporary, "out"), host, budget), (base,))
        record = worker.grade(Location(STUDENT, lab.name, id, collection.target / STUDENT / lab.name))
    if record.get("failed"):
        return 1
    names = [str(user.get(key) or "") for user in about.get("users", ()) for key in ("name", "email", "sid")]
    policy = Policy(settings, Directory([(STUDENT, names)]))
    record["origin"] = record.get("origin", {}) | {"due": _own_due_date(about)}
    record = policy.apply(record)
    print(summary(record))  # only the instructor sees the log
    write_results(record, base / "results" / "results.json")
    return 0


def _own_due_date(about: dict[str, Any]) -> str:
    """Return the latest due date that Gradescope gives a submitter instead of the assignment's, or ""."""
    usual = moment(about.get("assignment", {}).get("due_date") or "", None)
    dates = ((user.get("assignment") or {}).get("due_date") or "" for user in about.get("users", ()))
    latest = max(dates, key=lambda date: moment(date, None), default="")
    return latest if moment(latest, None) > usual else ""


def _unwanted(folder: str, names: list[str]) -> set[str]:
    """Select the entries of a package's folder that are not copied with it, such as the packed course."""
    ignored = shutil.ignore_patterns("__pycache__", "course.toml", "[0-9][0-9]_*", ".*")(folder, names)
    return ignored | {PACKED.name} if Path(folder).resolve() == PACKED.parent else ignored


def _pinned(package: str) -> str:
    """Require the version that is installed here, or an earlier one if the image's Python needs that."""
    try:
        return f"{package}<={metadata.version(package)}\n"
    except metadata.PackageNotFoundError:
        return f"{package}\n"


if __name__ == "__main__":
    sys.exit(run(sys.argv[1], sys.argv[2], Path(sys.argv[3]).resolve(), *map(float, sys.argv[4:])))
