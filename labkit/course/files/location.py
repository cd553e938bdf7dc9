"""Find the course's root folder, the one that contains ``labs/``.

A learner normally works in a copy that ``labkit lab`` made, or in a Git clone. The kit has a copy too, which
is used if no other is found.
"""

import os
from pathlib import Path

from labkit.course.files.folder import (
    copies_in,
    is_course,
    lab_folders,
)
from labkit.support.errors import CourseError

COURSE = "distributed-systems"
"""The default name of the folder that ``labkit lab`` creates."""
KIT_FOLDER = Path(__file__).resolve().parents[2]
"""The labkit package. Its parent is a Git checkout, or the folder of the installed packages."""
PACKED = KIT_FOLDER / "course" / "bundled"
"""The labs and data sets that come with the installed package. A Git checkout has them at its root."""
SOLUTIONS = KIT_FOLDER.parent / "labkit_solutions"  # next to the labkit package
"""The reference solutions, if a self-study learner has installed them (grading/pyproject.toml)."""


def course_root(*places: Path) -> Path:
    """Return the folder that contains ``labs/``.

    Search near `places` first, then near the working directory. If no course is found, use the copy that
    comes with the kit.
    """
    if nearby := course_around(*places, Path.cwd()):
        return nearby
    copies = copies_in(Path.cwd())  # the subfolders that ``labkit lab`` created, under any name
    if len(copies) == 1:
        return copies[0]
    if lab_folders(PACKED):
        return PACKED
    checkout = KIT_FOLDER.parent
    if is_course(checkout):
        return checkout
    raise CourseError("no course was found: change to the folder that contains labs/, or set LABKIT_ROOT")


def course_around(*places: Path) -> Path | None:
    """Return the course folder near `places`, or None. If LABKIT_ROOT is set, return that path instead.

    For each place, try the folder itself, then its ancestors, then its ``distributed-systems`` subfolder.
    """
    if "LABKIT_ROOT" in os.environ:
        return Path(os.environ["LABKIT_ROOT"])
    for place in map(Path.resolve, places):
        for folder in (place, *place.parents, place / COURSE):
            if is_course(folder):
                return folder
    return None


def renamed_course(parent: Path) -> Path | None:
    """Return the subfolder of `parent` that ``labkit lab`` created, whatever its name is now, or None.

    Raise CourseError if there are several.
    """
    copies = copies_in(parent)
    if len(copies) > 1:
        raise CourseError(
            f"There are several copies of the course here: {', '.join(path.name for path in copies)}. "
            "Change into the one that you want to use, then run the command again."
        )
    return copies[0] if copies else None


def installed_course() -> Path:
    """Return the course folder inside the installed package, or the repository root in a source checkout."""
    return PACKED if PACKED.exists() else KIT_FOLDER.parent


def is_in_package(path: Path) -> bool:
    """Whether `path` is in the course that is bundled with the installed package."""
    return path.resolve().is_relative_to(PACKED.resolve())


def folder_in_home(name: str = "course") -> Path:
    """Return ``~/.labkit/<name>``. The default, ``~/.labkit/course``, is for work with the bundled labs."""
    return Path(os.path.expanduser("~"), ".labkit", name)
