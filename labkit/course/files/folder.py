"""Identify copies of this course by their content, since other courses may use the same folder names."""

import json
import os
import re
from contextlib import suppress
from itertools import chain
from pathlib import Path

RECORD = Path(".labkit", "course.json")
"""The file that tracks the copied course files. ``labkit lab`` creates it before copying anything."""
LEGACY_RECORD = Path(".labkit", "laid.json")
"""The file that older versions of labkit use instead of ``RECORD``.

It is never modified, so that running an older labkit does not revert newer updates.
"""
HANDOUT = Path("labs", ".handout")
"""A marker file in an instructor's handout, and in every folder that was copied or updated from one."""
HOME_PAGE = Path("labs", "HOME.md")
"""The generated page with a learner's progress."""
HOME_IGNORE = Path("labs", ".gitignore")
"""The file that keeps the home page out of a learner's own Git repository."""
IMPORTS_LABKIT = re.compile(rb"(?m)^(from|import) labkit\b")


def is_course(folder: Path) -> bool:
    """Whether `folder` was created by ``labkit lab`` or contains a lab that uses labkit."""
    return has_record(folder) or any(map(uses_labkit, lab_folders(folder)))


def has_record(folder: Path) -> bool:
    """Whether ``labkit lab`` has copied the course to this folder."""
    return any(os.path.isfile(folder / record) for record in (RECORD, LEGACY_RECORD))


def released_files(lab: Path) -> dict[str, list[str]]:
    """Map the files that ``labkit lab`` has copied to a lab's folder to the digests of their versions."""
    prefix = f"labs/{lab.name}/"
    try:
        record = json.loads((lab.parent.parent / RECORD).read_bytes())
        files = {}
        for name, versions in record["known"].items():
            if name.startswith(prefix):
                digests = versions.get("", ())  # the key "" stands for the whole file
                files[name.removeprefix(prefix)] = [str(digest) for digest in digests]
        return files
    except OSError, ValueError, LookupError, TypeError, AttributeError:
        return {}


def delivered_digest(path: Path) -> str:
    """Return the digest of the last version of a lab's file that ``labkit lab`` copied, or "" if unknown."""
    try:
        record = json.loads((path.parents[2] / RECORD).read_bytes())
        return str(record["delivered"][f"labs/{path.parent.name}/{path.name}"])
    except OSError, ValueError, LookupError, TypeError:
        return ""


def lab_folders(folder: Path) -> list[Path]:
    """Return the numbered folders in ``labs/``, even if they belong to another course.

    A course's ``grading/`` folder has none: its ``labs/`` contains the labs' sources.
    """
    parent, name = os.path.split(os.path.abspath(folder))
    if name == "grading" and is_course(Path(parent)):
        return []
    try:
        return sorted(path for path in (folder / "labs").glob("[0-9]*_*") if path.is_dir())
    except OSError:
        return []


def uses_labkit(lab: Path) -> bool:
    """Whether the lab's ``given*.py`` or ``checks.py`` imports labkit."""
    for path in chain([lab / "checks.py"], lab.glob("given*.py")):
        with suppress(OSError):
            if IMPORTS_LABKIT.search(path.read_bytes()):
                return True
    return False


def copies_in(parent: Path) -> list[Path]:
    """Return the subfolders of `parent` that ``labkit lab`` created and that the current user owns."""
    try:
        copies = {path.resolve() for path in parent.iterdir() if has_record(path)}
        return sorted(path for path in copies if _is_owned_by_user(path))
    except OSError:
        return []


def _is_owned_by_user(path: Path) -> bool:
    if not hasattr(os, "getuid"):  # Windows
        return True
    return path.stat().st_uid == os.getuid()
