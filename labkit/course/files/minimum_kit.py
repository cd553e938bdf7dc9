"""Decide whether this kit can run a copy of the labs, and say what to do if it cannot.

A course *declares* the interface version that its labs were written for. A handout declares that of the kit
that built it. The kit runs the versions from ``OLDEST_INTERFACE`` to ``INTERFACE_VERSION``.

A declaration says nothing about a lab that was copied out of its course or into it, or that an update could
not replace. So a lab also runs only if the kit has everything that its code imports.
"""

import os
import re
import shlex
import tomllib
from collections.abc import Iterable
from contextlib import suppress
from functools import cache, lru_cache
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

from labkit.course.files.folder import HANDOUT, has_record, lab_folders
from labkit.course.files.lab_files import CHECKS, files_of
from labkit.course.files.location import installed_course
from labkit.loading.renamed import kit_imports, only_code
from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import read_text

INTERFACE_VERSION = "2027.01.09.2157"
"""The version of the interface that this kit offers to labs. docs/releasing.md says when to raise it.

The package's version cannot replace it. That version is stale in a clone after ``git pull``, and too high in
a fork with later commits or in a copy without Git history.
"""
OLDEST_INTERFACE = "2027.01.05.1312"
"""The oldest interface that this kit supports. Earlier labs use names that the kit no longer has."""
DECLARATION = Path("labs", ".minimum_kit.toml")
VERSION = re.compile(r"[0-9]{4}\.[0-9]{2}\.[0-9]{2}\.[0-9]{4}")
"""Every part has a fixed width, so that versions can be compared as strings. Installed kits require this."""


class DamagedDeclaration(CourseError):
    """Raised if a course's declaration cannot be read."""


class KitMismatch(CourseError):
    """Raised if a lab is too old or too new for this kit."""


def declaration_text() -> str:
    """Return the content of the file ``DECLARATION`` for labs that this kit has built."""
    return f'all = "{INTERFACE_VERSION}"\n'


def minimum_kit(course: Path) -> str:
    """Return the interface version that `course` declares, or "" if it has no declaration."""
    path = course / DECLARATION
    if not os.path.exists(path):
        return ""
    try:
        version = str(tomllib.loads(read_text(path)).get("all"))
    except (OSError, ValueError, RecursionError) as error:
        raise DamagedDeclaration(f"{path} is damaged or unreadable ({error}).") from error
    if not VERSION.fullmatch(version):
        raise DamagedDeclaration(f'{path} is damaged: expected the line all = "YYYY.MM.DD.HHMM".')
    return version


def has_old_labs(course: Path) -> bool:
    """Whether the labs in `course` were written before ``OLDEST_INTERFACE``."""
    try:
        declared = minimum_kit(course)
    except DamagedDeclaration:
        return False
    if declared:
        return declared < OLDEST_INTERFACE
    if os.path.exists(course / HANDOUT):  # every later handout has a declaration
        return True
    return any(map(missing_import, lab_folders(course)))


def kit_problem(course: Path) -> str:
    """Return why this kit cannot run the labs in `course` and what to do, or "" if it can."""
    try:
        return _version_problem(course)
    except DamagedDeclaration as error:
        return (
            f"{error} It says which labkit the labs need. If it is in a handout, ask your instructor for a "
            "new one. If it is in your own course folder, an update restores it."
        )


def lab_problem(folder: Path, course: Path | None) -> str:
    """Like ``kit_problem``, for the lab in `folder`. `course` is None if the lab is standalone."""
    if course:
        with suppress(DamagedDeclaration):  # ``labkit lab`` reports it, and the checks may still work
            if problem := _version_problem(course):
                return problem
    missing = missing_import(folder)
    if not missing:
        return ""
    problem = f"The lab in {folder} was written for another version of labkit ({missing}). Your work is safe."
    if course:
        is_installed = (installed_course() / "labs" / folder.name).is_dir()  # so an update can replace it
        return f"{problem} {_how_to_repair(course) if is_installed else _how_to_get_a_handout()}"
    return (
        f"{problem} Run labkit lab outside this folder, with --from HANDOUT if your class has a handout. "
        "Copy your notebooks and own files to this lab's folder in that course, and repeat the command."
    )


def _version_problem(course: Path) -> str:
    if has_old_labs(course):
        problem = f"The labs in {course} were written for an older labkit, and cannot run on this one."
        return f"{problem} Your work is safe. {_how_to_update(course)}"
    minimum = minimum_kit(course)
    if minimum > INTERFACE_VERSION:
        problem = f"The labs in {course} need labkit {minimum} or newer, and your labkit has older code."
        return f"{problem} {_how_to_upgrade()}"
    return ""


# -- What to do ------------------------------------------------------------------------------------


def _how_to_update(course: Path) -> str:
    if os.path.exists(course / HANDOUT):
        return _how_to_get_a_handout()
    if os.path.exists(course / "grading" / "__main__.py") and not has_record(course):
        return "To update them, run git pull in that folder."
    return f"To update them, run: labkit lab {shlex.quote(str(course))}"


def _how_to_repair(course: Path) -> str:
    """Say how to replace an old lab's files in a course whose other labs are current."""
    if not os.path.exists(course / HANDOUT):
        return _how_to_update(course)
    return (
        "To update it, restart your server."
        if _is_on_hub()
        else "To update it, run: labkit lab --from HANDOUT"
    )


def _how_to_get_a_handout() -> str:
    if _is_on_hub():
        return "Ask your instructor for a new handout on this hub, then restart your server."
    return "Ask your instructor for a new handout, then run: labkit lab --from HANDOUT"


def _how_to_upgrade() -> str:
    if _is_on_hub():
        return "Ask your instructor to upgrade labkit on this hub, then restart your server."
    clone = Path(__file__).resolve().parents[3]
    if (clone / ".git").exists():
        return f"To upgrade, run git pull and make lab in {clone}, then repeat this command."
    return (
        "To upgrade, get the course's Git URL or wheel file from your instructor (labkit on PyPI is "
        "unrelated). Run pip install SOURCE, uv tool install --reinstall SOURCE or "
        "pipx install --force SOURCE, whichever you used before. Then repeat this command."
    )


def _is_on_hub() -> bool:
    return "JUPYTERHUB_API_URL" in os.environ


# -- Code that no declaration covers ---------------------------------------------------------------


def missing_import(lab_folder: Path) -> str:
    """Describe the first import from the kit that fails in a lab's given code or checks, or return ""."""
    return missing_import_in([*files_of(lab_folder, "given"), *files_of(lab_folder, CHECKS)], lab_folder)


def missing_import_in(paths: Iterable[Path], lab_folder: Path) -> str:
    """Like ``missing_import``, for these Python files of the lab."""
    for path in paths:
        with suppress(OSError):  # loading the lab reports an unreadable file
            source = path.read_text(encoding="utf-8", errors="replace")
            # Blanking the strings is slow, so it only confirms what the quick scan has found.
            if _first_missing(source) and (missing := _first_missing(only_code(source))):
                return f"{path.relative_to(lab_folder).as_posix()} imports {missing}"
    return ""


@lru_cache(maxsize=64)  # each check asks several times about each of the lab's files
def _first_missing(source: str) -> str:
    return next(
        (f"{module}.{name}" for module, name in kit_imports(source) if not _kit_has(module, name)), ""
    )


@cache
def _kit_has(module_name: str, name: str) -> bool:
    try:
        module = import_module(module_name)
        # ``dir`` lists a package's lazy exports without importing them.
        is_defined = name == "*" or name in dir(module) or hasattr(module, name)
        return is_defined or find_spec(f"{module_name}.{name}") is not None
    except ModuleNotFoundError as error:
        return not (error.name or "").startswith("labkit")  # a missing dependency is another problem
