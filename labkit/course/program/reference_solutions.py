"""Read a lab's reference solutions, from ``grading/labs/`` in a clone or the package ``labkit_solutions``.

A student in a class usually has neither, and then nothing is found.
"""

import re
from importlib.util import find_spec
from pathlib import Path

from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import files_of
from labkit.course.files.location import SOLUTIONS, course_root
from labkit.course.program.projects.project import project_of
from labkit.support.interpreter.decoding import read_text

REFERENCE_PROGRAM = "programs/reference.py"
"""The path of a project's reference solution, relative to the lab's solution folder."""
_CELL_HEAD = r"\[.+|[\w \t]+=[\w. \t]+|setup|given|predict|run|chart|claim.*"
_CELL_MARKER = re.compile(rf"^# %%.*|^[ \t]*#+[ \t]*%%+[ \t]*(?:{_CELL_HEAD})[ \t]*$", re.MULTILINE)
"""Matches ``# %%``, and spellings such as ``#%% run``, but not a comment such as ``#%%time``."""


def course_answer(lab: Lab, exercise: str) -> str | None:
    """Return the source of an exercise's reference solution, or None if it is not available."""
    if (project := project_of(lab)) and exercise in project.milestones:
        files = (folder / REFERENCE_PROGRAM for folder in _solution_folders(lab))
        return next((read_text(path).strip() for path in files if path.exists()), None)

    # In a lab's source, BEGIN, END and STUB comments mark up the solution.
    decorator = re.compile(rf"""^@exercise\(\s*["']{re.escape(exercise)}["']""", re.MULTILINE)
    for source in course_sources(lab):
        for cell in _CELL_MARKER.split(source):
            if decorator.search(cell):
                lines = cell.strip().splitlines()
                return "\n".join(line for line in lines if not re.match(r"\s*# (BEGIN|END|STUB)\b", line))
    return None


def course_sources(lab: Lab) -> list[str]:
    """Read the lab's sources, including solutions, from a clone or an installed package.

    Return an empty list if the solutions are not available.
    """
    for folder in _solution_folders(lab):
        if paths := files_of(folder, "source"):
            return [read_text(path) for path in paths]
    return []


def _solution_folders(lab: Lab) -> list[Path]:
    """Return the folders that may hold a lab's solutions, in a clone of the course or an installed package.

    A standalone lab is one outside the course folder. It may have been renamed, so it is matched by its id.
    """
    package = find_spec(SOLUTIONS.name)  # it may be installed elsewhere, as with pip install --user
    installed = map(Path, package.submodule_search_locations or ()) if package else ()
    root = course_root(lab.folder) if lab.is_standalone else lab.root
    places = root / "grading" / "labs", *installed, SOLUTIONS
    if lab.is_standalone:
        return [folder for place in places for folder in place.glob(f"{lab.id}_*")]
    return [place / lab.folder.name for place in places]
