"""Read the oldest kit that a copy of the course declares that it needs, and compare it with this kit.

A student may receive newer labs without having upgraded the kit.
"""

from __future__ import annotations

import os
import re
import tomllib
from pathlib import Path

from labkit.notebook.course.folder import lab_folders

DECLARATION = Path("labs", ".minimum_kit.toml")
ALL_LABS = "all"
SUPPORTED = "2027.01.03.0922"
"""The highest minimum that this kit meets. docs/releasing.md says when to raise it.

The package's version cannot replace it. That version is stale in a clone after ``git pull``, and too high in
a fork with later commits or in a copy without Git history.
"""
VERSION = re.compile(r"[0-9]{4}\.[0-9]{2}\.[0-9]{2}\.[0-9]{4}")
"""Every part has a fixed width, so that versions can be compared as strings."""


def minimum_kit(course: Path, lab: str = "") -> str:
    """Return the minimum kit of one lab, or of all the labs in `course`, or "" if none is declared.

    Raise ValueError if the declaration is damaged.
    """
    path = course / DECLARATION
    if not os.path.exists(path):
        return ""
    try:
        declared = tomllib.loads(path.read_text(encoding="utf-8-sig"))
    except (OSError, ValueError, RecursionError) as error:
        raise ValueError(f"{path} is damaged or unreadable ({error}).") from error

    labs = [lab] if lab else [folder.name[:2] for folder in lab_folders(course)]
    versions = [str(declared.get(ALL_LABS))]
    versions += [str(declared[lab_id]) for lab_id in labs if lab_id in declared]
    if not all(map(VERSION.fullmatch, versions)):
        raise ValueError(f'{path} is damaged: expected lines of the form {ALL_LABS} = "YYYY.MM.DD.HHMM".')
    return max(versions)


def kit_problem(course: Path) -> str:
    """Return why this kit may not run the labs in `course` and what to do, or "" if it runs them."""
    try:
        return upgrade_message(course)
    except ValueError as error:
        return (
            f"{error} It says which labkit the labs need. If it is in a handout, ask your instructor for a "
            "new one. If it is in your own course folder, delete it."
        )


def upgrade_message(course: Path, lab: str = "") -> str:
    """Return how to upgrade if this kit is older than ``minimum_kit(course, lab)``, or else ""."""
    minimum = minimum_kit(course, lab)
    if minimum <= SUPPORTED:
        return ""
    problem = f"The labs in {course} need labkit {minimum} or newer, and your labkit has older code."
    return f"{problem} {_how_to_upgrade()}"


def _how_to_upgrade() -> str:
    if "JUPYTERHUB_API_URL" in os.environ:
        return "Ask your instructor to upgrade labkit on this hub, then restart your server."
    clone = Path(__file__).resolve().parents[3]
    if (clone / ".git").exists():
        return f"To upgrade, run git pull and make lab in {clone}, then repeat this command."
    return (
        "To upgrade, get the course's Git URL or wheel file from your instructor (labkit on PyPI is "
        "unrelated). Run pip install SOURCE, uv tool install --reinstall SOURCE or "
        "pipx install --force SOURCE, whichever you used before. Then repeat this command."
    )
