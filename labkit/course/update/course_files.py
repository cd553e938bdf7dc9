"""List the files of a course that learners receive, such as ``labs/09_raft/given.py``.

A course is a folder with ``labs/`` and ``datasets/``. It may be a handout. Caches, and the personal files of
anyone who has worked in the folder, are left out.
"""

import os
import re
from collections.abc import Iterable
from pathlib import Path

from labkit.course.files.folder import HANDOUT, HOME_IGNORE, HOME_PAGE, lab_folders
from labkit.course.files.lab_contents import Lab
from labkit.course.program.projects.project import project_of
from labkit.course.program.projects.project_file import saved_files
from labkit.course.update.record import TREES
from labkit.support.errors import CourseError

UNWANTED = {"__pycache__", ".ipynb_checkpoints", "answers.json"}
SYSTEM_FILES = re.compile(r"(?i)(^|/)(\._[^/]*|\.DS_Store|__MACOSX|Thumbs\.db|desktop\.ini)(/|$)")
"""Files that macOS and Windows create automatically."""


def learners_files(course: Path) -> dict[str, Path]:
    """Return the files to distribute to learners, keyed by their path relative to `course`.

    Released solutions (``answers.json``) are included only if the course is an instructor's handout.
    Raises CourseError if a file cannot be read, because the course would seem not to have it.
    """
    unwanted = UNWANTED - {"answers.json"} if is_handout(course) else UNWANTED
    paths = []
    for tree in TREES:
        paths += [course / tree, *sorted((course / tree).rglob("*"))]
    wanted = {}
    for path in paths:
        relative = path.relative_to(course)
        name = relative.as_posix()
        if unwanted.isdisjoint(relative.parts) and not SYSTEM_FILES.search(name):
            wanted[name] = path
    _require_access(filter(os.path.isdir, wanted.values()), os.R_OK | os.X_OK)
    personal = _personal_files(course)

    distributed = {}
    for name, path in wanted.items():
        is_someones_work = path.match("lab??-hand-in.zip") or path in personal
        if path.is_file() and not is_someones_work:
            distributed[name] = path
    _require_access(distributed.values(), os.R_OK)
    return distributed


def _require_access(paths: Iterable[Path], mode: int) -> None:
    for path in paths:
        if not os.access(path, mode):
            raise CourseError(
                f"You have no permission to read {path}, so nothing was copied or changed. "
                "Ask its owner to make it readable, and then try again."
            )


def _personal_files(course: Path) -> set[Path]:
    """Return the home page and the project solutions of anyone who has worked in `course`."""
    personal = {course / HOME_PAGE, course / HOME_IGNORE}
    for lab_folder in lab_folders(course):
        lab = Lab(lab_folder.name[:2], lab_folder)
        if project := project_of(lab):
            personal.update(saved_files(project, lab.folder))
    return personal


def is_handout(course: Path) -> bool:
    """Whether `course` is an instructor's handout, or a copy of one."""
    return (course / HANDOUT).exists()


def must_keep_handout(course: Path, folder: Path) -> bool:
    """Whether `folder` comes from a handout and `course` is not one, so that it must not replace the labs."""
    return is_handout(folder) and not is_handout(course)
