"""``python -m grading new 40_name``: scaffold a small working lab for an author to edit."""

import re
from collections.abc import Iterator
from pathlib import Path

from grading.content.course import sources_of
from grading.content.lint import FIRST_OWN_LAB
from grading.content.source import read_source
from labkit.course.files.prerequisites import LISTING_FILE
from labkit.support.errors import CourseError

SKELETON = Path(__file__).parents[1] / "skeleton"
IN_LABS = ("given", "checks", "lab")
"""The templates of the files that students get, in ``labs/``. All other files go to ``grading/labs/``."""


def write_skeleton(name: str, root: Path) -> Iterator[Path]:
    """Write a new lab's files and yield their paths.

    Raises CourseError if the name is invalid or the lab number is already in use.
    """
    if not re.fullmatch(r"\d\d_[a-z][a-z0-9_]*", name):
        raise CourseError(f"{name!r} is not a valid lab name: use two digits and words, such as 40_my_lab")
    number, _, words = name.partition("_")
    labs, sources = root / "labs", sources_of(root)
    taken = [path.name for tree in (labs, sources) for path in tree.glob(f"{number}_*")]
    if taken:
        raise CourseError(
            f"number {number} is taken by {taken[0]}; choose an unused number from {FIRST_OWN_LAB}"
        )

    title = words.replace("_", " ").capitalize()
    for template in sorted(SKELETON.glob("*.txt")):
        file = LISTING_FILE if template.stem == "lab" else f"{template.stem}.py"
        tree = labs if template.stem in IN_LABS else sources
        path = tree / name / file
        path.parent.mkdir(parents=True, exist_ok=True)
        filled = template.read_text(encoding="utf-8").replace("TITLE", title)
        path.write_text(_numbered(filled, number), encoding="utf-8")
        yield path


def skeleton_stub(number: str) -> str:
    """Return the stub of the exercise that a new lab with this number starts with."""
    (part,) = read_source([SKELETON / "source.txt"])
    (exercise,) = part.exercises.values()
    return _numbered(exercise.released, number)


def _numbered(text: str, number: str) -> str:
    """Replace the placeholder "LL" with the lab number: "5" in exercise ids (5.1), and "05" elsewhere."""
    return text.replace("LL.", f"{int(number)}.").replace("LL", number)
