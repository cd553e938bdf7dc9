"""Release reference solutions to the students' copy of the course.

The instructor names a lab ("04") or one of its notebooks ("04a"). The solutions go to ``answers.json`` in the
lab's folder, which maps exercise ids to source code. Those that were released earlier stay. `course` is the
students' copy.
"""

import json
import re
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from grading.content.course import CourseLab, open_lab
from labkit.support.errors import CourseError


def solved_by(root: Path, name: str) -> tuple[CourseLab, set[str]]:
    """Return the lab and the exercise ids for a lab name ("04") or a notebook name ("04a")."""
    match = re.fullmatch(r"(\d\d?)([a-z]?)", name.strip().lower())
    if not match:
        raise CourseError(f"{name!r} is neither a lab, such as 04, nor a notebook, such as 04a.")
    number, letter = match.groups()
    lab = open_lab(number, root)
    notebooks = [file for file in lab.cells_by_notebook if file.startswith(lab.id + letter)]
    if not notebooks:
        raise CourseError(f"Lab {lab.id} has no notebook {name}; it has {', '.join(lab.cells_by_notebook)}.")
    cells = (cell for file in notebooks for cell in lab.cells_by_notebook[file])
    # A check cell is named after the id that it checks.
    checked_ids = (cell.name for cell in cells if cell.kind == "check")
    return lab, {exercise for exercise in checked_ids if exercise in lab.exercises}


def release_solutions(root: Path, name: str, course: Path) -> Path:
    """Add a lab's or notebook's solutions to the folder `course`. Return the path of the solutions file."""
    lab, exercises = solved_by(root, name)
    if not (course / "labs" / lab.name).is_dir():
        raise CourseError(f"{course} has no folder labs/{lab.name}. Name the students' copy of the course.")
    return write_solutions(lab, exercises | _released_exercises(lab, course), course)


def solutions_to_release(
    root: Path, course: Path, labs: Mapping[str, CourseLab], requested: Sequence[str]
) -> dict[str, set[str]]:
    """Map each lab's id to the exercises whose solutions are already released or are now requested.

    `labs` has the labs that are handed out, by id. `requested` is a list such as ``["04,05a", "06"]``.
    """
    to_release = {lab_id: _released_exercises(lab, course) for lab_id, lab in labs.items()}
    for text in requested:
        for name in text.split(","):
            lab, exercises = solved_by(root, name)
            if lab.id not in labs:
                raise CourseError(f"Lab {lab.id} has not been handed out. Add --labs {lab.id}.")
            to_release[lab.id] |= exercises
    return to_release


def _released_exercises(lab: CourseLab, course: Path) -> set[str]:
    path = course / "labs" / lab.name / "answers.json"
    try:
        return set(json.loads(path.read_bytes())) if path.exists() else set()
    except (OSError, ValueError, TypeError) as error:
        raise CourseError(f"{path} is damaged. Delete it, and release its solutions again.") from error


def write_solutions(lab: CourseLab, exercises: Collection[str], course: Path) -> Path:
    """Write the lab's solutions file in `course`, with exactly these exercises, and return its path."""
    path = course / "labs" / lab.name / "answers.json"
    solutions = {exercise: cell.solved for exercise, cell in lab.exercises.items() if exercise in exercises}
    path.write_text(json.dumps(solutions, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
    return path
