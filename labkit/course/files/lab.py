"""Find a lab on disk, by its number or by a path.

Each of these returns the ``Lab`` for ``labs/09_raft``::

    load_lab("09")                                       # by number
    lab_of("9.1")                                        # by one of its exercises
    lab_at(Path("labs/09_raft"))                         # exactly this folder, or None
    lab_around(Path("labs/09_raft/given.py"))            # this path or one of its ancestors, or None
    lab_containing("09", Path("labs/09_raft/given.py"))  # the same, but only if it is lab 09
"""

import os
import re
from pathlib import Path

from labkit.course.files.folder import (
    lab_folders,
    released_files,
    uses_labkit,
)
from labkit.course.files.lab_contents import PROJECT_FILE
from labkit.course.files.lab_contents import Lab as Lab
from labkit.course.files.location import course_root, installed_course
from labkit.course.files.strict import is_strict as is_strict
from labkit.support.errors import CourseError as CourseError


def load_lab(id: str | int, root: Path | None = None) -> Lab:
    """Load a lab by number, as in ``load_lab("01")``. Raises CourseError if there is no such lab.

    `root` is a course folder or a standalone lab. By default, the search starts in the working directory.
    """
    if root is None:
        return _load_nearby_lab(id)
    return _load_from(root, id)


def lab_of(exercise: str, root: Path | None = None) -> Lab:
    """Return the lab that an id such as "9.1" or "9.E" belongs to."""
    match = re.fullmatch(r"(\d{1,2})\.\w+", exercise) if isinstance(exercise, str) else None
    if not match:
        raise CourseError(f'{exercise!r} is not an exercise number; pass a string such as "1.3"')
    return load_lab(match[1], root)


def _load_nearby_lab(lab_id: str | int) -> Lab:
    """Load a lab from the folder around the working directory, or else from the nearest course."""
    # Strict mode is the default under nbgrader and nbval. There, the working directory may be a submission,
    # whose copy of the checks must not count.
    current = None if is_strict() else lab_around(Path.cwd())
    if current:
        if current.is_standalone:
            return _load_from(current.folder, lab_id)
        if lab := lab_containing(_two_digits(lab_id), current.folder):
            return lab
    return _load_from(course_root(), lab_id)


def _load_from(root: Path, id: str | int) -> Lab:
    """Load a lab from a course folder, or from a standalone lab or the course near it."""
    number = _two_digits(id)
    if standalone := lab_at(root):
        if standalone.id == number:
            return standalone
        root = course_root(root, root.parent)  # the course may be beside it

    folders = [folder for folder in lab_folders(root) if folder.name.startswith(f"{number}_")]
    if not folders:
        available = ", ".join(sorted({folder.name[:2] for folder in lab_folders(root)})) or "none"
        raise CourseError(f"there is no lab {id!r} under {root / 'labs'}; available labs: {available}")
    if len(folders) == 1:
        return Lab(number, folders[0])
    return Lab(number, max(folders, key=_rank_as_original))


def _two_digits(lab_id: str | int) -> str:
    return f"{int(lab_id):02d}" if str(lab_id).isdecimal() else str(lab_id)


def _rank_as_original(folder: Path) -> tuple[bool, bool]:
    """Return a sort key that ranks ``labs/09_raft`` above a learner's ``labs/09_backup``.

    The original has the lab's code, and a name that the course's file list, grader or installed copy knows.
    """
    root = folder.parent.parent
    installed = installed_course()
    namesakes = [root / "grading" / "labs" / folder.name]
    if root != installed:
        namesakes.append(installed / "labs" / folder.name)
    has_released_name = bool(released_files(folder)) or any(path.is_dir() for path in namesakes)
    return uses_labkit(folder), has_released_name


def lab_at(folder: Path) -> Lab | None:
    """Return the lab whose given code and checks are in `folder`, whatever its name, or None."""
    lab = Lab(folder.name[:2], folder)
    if not lab.id.isdecimal() or lab.is_standalone:  # the path is not of the form labs/NN_name
        return _standalone_lab_at(folder)
    belongs_to_course = uses_labkit(folder) or released_files(folder)
    return lab if belongs_to_course else None


def _standalone_lab_at(folder: Path) -> Lab | None:
    """Recognize a lab by its files, and take its number from the id of its first check."""
    if not (os.path.isfile(folder / "given.py") and uses_labkit(folder)):
        return None
    questions = Lab(folder.name[:2], folder).questions()
    number = questions[0].partition(".")[0] if questions else ""
    if not number.isdecimal():
        return None

    lab = Lab(number.zfill(2), folder)
    is_project = any(installed_course().glob(f"labs/{lab.id}_*/{PROJECT_FILE}"))
    if is_project and not (folder / PROJECT_FILE).exists():
        return None
    return lab


def lab_around(path: Path) -> Lab | None:
    """Return the lab whose folder is or contains `path`."""
    path = path.resolve()
    for folder in (path, *path.parents):
        if lab := lab_at(folder):
            return lab
    return None


def lab_containing(id: str, path: Path) -> Lab | None:
    """Return lab `id` if `path` is in its folder, or else None.

    If LABKIT_ROOT is set, it selects the course instead of `path`, so only a standalone lab is returned.
    """
    lab = lab_around(path)
    if lab is None or lab.id != id:
        return None
    is_overridden = "LABKIT_ROOT" in os.environ and not lab.is_standalone
    return None if is_overridden else lab


def current_lab_id() -> str:
    """Return the number of the lab in the working directory, from its files or else its name, or ""."""
    if lab := lab_around(Path.cwd()):
        return lab.id
    leading_number = re.match(r"\d\d(?!\d)", Path.cwd().name)  # "09" in "09_raft", but not in "0930"
    return leading_number[0] if leading_number else ""
