"""Build a Gradescope autograder for one lab, on the instructor's machine.

The autograder is a zip archive with the grader, the lab and two scripts. Gradescope runs ``SETUP`` once to
build its image, and ``RUN`` for each submission.

The archive is stored on another party's servers, so it has only what this lab needs, and neither the course's
secret nor any student's entries.
"""

import hashlib
import hmac
import json
import shutil
import sysconfig
import tomllib
import zipfile
from collections.abc import Iterator, Mapping
from datetime import date
from importlib import metadata
from pathlib import Path
from typing import Any

import labkit
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.reading.check_data import data_files
from grading.classroom.records.safe_output import require_replaceable
from grading.content.course import GRADING, CourseLab, open_lab
from labkit.course.files.location import PACKED
from labkit.course.program.answers import earlier_labs
from labkit.course.program.reference_solutions import REFERENCE_PROGRAM
from labkit.course.update.course_files import learners_files
from labkit.loading.environment import sandbox_rules
from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import read_text

PACKAGES = (*sandbox_rules.PACKAGES.values(), "markdown-it-py", "nbformat", "psutil", "pyyaml", "tzdata")
"""The packages that a program may import, and those that only the grader needs."""
GRADER_PACKAGES = ("classroom", "content", "lms", "untrusted")
"""The parts of ``grading`` that the autograder imports. Others have the exam bank, or are tools."""
PYTHON_FOLDERS = ("python", "venv")
"""The folders in which ``SETUP`` installs Python and the packages."""
SETUP = """\
#!/usr/bin/env bash
set -euo pipefail
cd "$(dirname "$0")"
umask 022
if ! python3 -c 'import ensurepip' 2>/dev/null; then
  apt-get update
  apt-get install --yes python3-venv
fi
python3 -m venv installer
installer/bin/python -m pip install uv
# uv downloads this version of Python if the image lacks it. Submissions cannot read root's home directory.
export UV_PYTHON_INSTALL_DIR="$PWD/python"
installer/bin/uv venv --python {python} --seed venv
venv/bin/python -m pip install --requirement requirements.txt
"""
RUN = """\
#!/usr/bin/env bash
set -euo pipefail
cd "$(dirname "$0")/source"
exec venv/bin/python -m grading.lms.autograder {lab} .. {timeout}
"""
TIMEOUT = 10
TIMEOUT_MAX = 40
"""Gradescope's default and largest timeout, in minutes. When it expires, the submission gets no points."""


def write_autograder(
    lab: CourseLab, settings: Settings, file: Path, folder: Path, timeout: int = TIMEOUT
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

    _copy_programs(folder)
    _copy_lab(lab, folder)
    (folder / "course.toml").write_text(_lab_settings(lab.id, settings, file), encoding="utf-8")
    lab_secret = hmac.new(settings.secret, f"autograder/{lab.id}".encode(), hashlib.sha256).hexdigest()
    (folder / "course-secret").write_text(lab_secret, encoding="utf-8")
    (folder / "requirements.txt").write_text("".join(map(_requirement_line, PACKAGES)), encoding="utf-8")
    setup = SETUP.format(python=sysconfig.get_python_version())
    script = RUN.format(lab=lab.id, timeout=timeout)
    for name, text in {"setup.sh": setup, "run_autograder": script}.items():
        (folder / name).write_text(text, encoding="utf-8", newline="\n")
        (folder / name).chmod(0o755)

    shutil.make_archive(str(archive).removesuffix(".zip"), "zip", folder)
    return archive


def _is_autograder(path: Path) -> bool:
    with zipfile.ZipFile(path) as archive:
        return {"run_autograder", "course-secret"}.issubset(archive.namelist())


def _copy_programs(folder: Path) -> None:
    """Copy labkit without its packed course, and the parts of the grader that grade a submission."""
    shutil.copytree(Path(labkit.__file__).parent, folder / "labkit", ignore=_names_to_skip)
    for name in GRADER_PACKAGES:
        shutil.copytree(GRADING / name, folder / "grading" / name, ignore=_names_to_skip)
    shutil.copyfile(GRADING / "__init__.py", folder / "grading" / "__init__.py")


def _names_to_skip(folder: str, names: list[str]) -> set[str]:
    """Select the entries of a package's folder that are not copied with it, such as the packed course."""
    ignored = shutil.ignore_patterns("__pycache__", ".*")(folder, names)
    if Path(folder).resolve() == PACKED.parent:
        ignored.add(PACKED.name)
    return ignored


def _copy_lab(lab: CourseLab, folder: Path) -> None:
    """Copy the data sets, the lab with its hidden checks, and the labs whose solutions it runs on."""
    labs = list(_with_bases(lab))
    wanted = ("datasets/", *(f"labs/{needed.name}/" for needed in labs))
    files = {name: path for name, path in learners_files(lab.lab.root).items() if name.startswith(wanted)}
    for needed in labs:
        paths = [*needed.files("source"), *(_hidden_files(lab) if needed is lab else ())]
        project_solutions = (source.parent / REFERENCE_PROGRAM for source in needed.files("source"))
        paths += filter(Path.is_file, project_solutions)
        files |= {f"grading/labs/{path.relative_to(needed.own.parent).as_posix()}": path for path in paths}

    for name, path in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, folder / name)


def _hidden_files(lab: CourseLab) -> list[Path]:
    """Return the hidden checks, and the data beside them that they may read."""
    checks = lab.files("hidden")
    code = "\n".join(map(read_text, checks))
    return [*checks, *(path for path in data_files(lab, code).values() if path.is_relative_to(lab.own))]


def _with_bases(lab: CourseLab) -> Iterator[CourseLab]:
    """Yield the lab, and all labs that its given code builds on."""
    yield lab
    for lab_id in earlier_labs(lab.lab.given_source):
        yield from _with_bases(open_lab(lab_id, lab.lab.root))


def _lab_settings(lab_id: str, settings: Settings, file: Path) -> str:
    """Return a ``course.toml`` with the settings that apply to every student in this lab."""
    raw = tomllib.loads(read_text(file)) if file.exists() else {}
    lab_table = {int(key): table for key, table in raw.get("labs", {}).items()}.get(int(lab_id), {})
    weights = settings.weights(lab_id)
    tables = {
        "grading": _only(raw.get("grading", {}), "late", "timezone") | {"budget": settings.budget},
        "late": raw.get("late", {}),
        "limits": raw.get("limits", {}),
        "course": {"optional": list(weights.optional)},
        "points": weights.points,
        f"labs.{lab_id}": _only(lab_table, "due", "scale"),
    }
    lines = []
    for name, table in tables.items():
        lines += [f"[{name}]", *(f'"{key}" = {_toml(value)}' for key, value in table.items()), ""]
    return "\n".join(lines)


def _only(table: Mapping[str, Any], *keys: str) -> dict[str, Any]:
    return {key: table[key] for key in keys if key in table}


def _toml(value: object) -> str:
    """Format a date, a number, a string or a list of strings. JSON's notation for the last three is valid."""
    return value.isoformat() if isinstance(value, date) else json.dumps(value, ensure_ascii=False)


def _requirement_line(package: str) -> str:
    """Require the version that is installed here, or an earlier one if the image's system needs that."""
    try:
        return f"{package}<={metadata.version(package)}\n"
    except metadata.PackageNotFoundError:
        return f"{package}\n"
