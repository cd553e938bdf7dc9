"""Recognize students' home directories, as on a JupyterHub, and find the course in them.

For example, ``/home/ada`` is a home directory, and ``/home/ada/distributed-systems`` is a copy of the course
if it contains ``.labkit`` and ``labs/``. ``folder_listing`` then lists only Ada's lab files.
"""

from __future__ import annotations

import os
import re
from pathlib import Path

from grading.lms.files import is_ignored

COURSE_DEPTH_MAX = 3
"""The maximum depth of the course folder below a home directory."""
LOGIN_FILES = (".bashrc", ".bash_profile", ".profile", ".zshrc")
HOMES_FOLDER = re.compile(r"(?i)homes?\d*|users")
"""Matches the usual names of a folder that contains home directories."""


def course_copies(folder: Path, depth: int = COURSE_DEPTH_MAX) -> list[Path]:
    """Return the copies of the course that are at most `depth` levels below `folder`."""
    is_course = os.path.exists(folder / ".labkit") and is_folder(folder / "labs")
    is_starting_folder = depth == COURSE_DEPTH_MAX
    if is_course and not is_starting_folder:
        return [folder]
    if depth == 0:
        return []
    return [course for inner in subfolders(folder) for course in course_copies(inner, depth - 1)]


def is_home(folder: Path, courses: list[Path]) -> bool:
    """Return True if a folder with these copies of the course is a user's home directory."""
    has_login_files = any(os.path.lexists(folder / name) for name in LOGIN_FILES)
    has_own_user = folder.lstat().st_uid != folder.parent.lstat().st_uid
    is_among_homes = bool(HOMES_FOLDER.fullmatch(folder.parent.name))
    if has_login_files:
        return True
    return _looks_like_home(folder, courses) and (is_among_homes or has_own_user)


def _looks_like_home(folder: Path, courses: list[Path]) -> bool:
    """Return True if the folder looks like one user's home directory.

    A folder qualifies if it contains exactly one copy of the course, or has a copy as a direct child. Several
    copies at deeper levels suggest that the folder holds the work of a whole class.
    """
    return len(courses) == 1 or has_course_as_child(folder, courses)


def has_course_as_child(folder: Path, courses: list[Path]) -> bool:
    """Return True if one of these copies of the course is directly in `folder`."""
    return any(course.parent == folder for course in courses)


def is_folder(path: Path) -> bool:
    """Return True for a real folder, but not for a link to one."""
    return os.path.isdir(path) and not os.path.islink(path)


def subfolders(folder: Path) -> list[Path]:
    """Return the subfolders that are not hidden or tool-generated, or [] if `folder` cannot be read."""
    try:
        return sorted(path for path in folder.iterdir() if not is_ignored(path.name) and is_folder(path))
    except OSError:
        return []
