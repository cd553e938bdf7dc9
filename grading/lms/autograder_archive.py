"""Build a Gradescope autograder for one lab, on the instructor's machine.

The autograder is a zip archive with the grader, the course and two scripts. Gradescope runs ``SETUP`` once to
build its image, and ``RUN`` for each submission.
"""

from __future__ import annotations

import shutil
import zipfile
from importlib import metadata
from pathlib import Path

import labkit
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.records.safe_output import require_replaceable
from grading.content.course import GRADING, CourseLab, all_labs, open_lab
from labkit.command.update.course_files import learners_files
from labkit.notebook.course.errors import CourseError
from labkit.notebook.course.location import PACKED
from labkit.notebook.program.python_versions import libraries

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
TIMEOUT = 10
TIMEOUT_MAX = 40
"""Gradescope's default and largest timeout, in minutes. When it expires, the submission gets no points."""


def write_autograder(
    lab: CourseLab, settings: Settings, file: Path, folder: Path, budget: str, timeout: int = TIMEOUT
) -> Path:
    """Write the autograder to a new folder, zip it as ``FOLDER.zip``, and return the archive's path.

    `file` is the course.toml that `settings` were read from.
    """
    archive = folder.resolve().with_name(f"{folder.resolve().name}.zip")
    if folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise CourseError(f"{folder} already exists. Delete it, or name a new folder.")
    require_replaceable(archive, _is_autograder)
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


def _is_autograder(path: Path) -> bool:
    with zipfile.ZipFile(path) as archive:
        return {"run_autograder", "course-secret"}.issubset(archive.namelist())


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
