"""Rebuild the folders that release 3aba0b96 wrote; see ``tests/data/released/README.md``."""

from __future__ import annotations

import shutil
from pathlib import Path

from grading.__main__ import main as grader
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import run_update

PINNED = RELEASED / "3aba0b96"
NEWER = "9999"
PASSED = {
    ("24", "ada"): "24.1 24.2 24.3 24.4",
    ("24", "bob"): "24.1 24.2",
    ("25", "ada"): "25.1 25.2 25.3",
    ("25", "bob"): "25.1 25.2 25.3 25.4 25.5",
    ("26", "ada"): "26.1 26.2 26.3 26.4 26.5",
    ("26", "bob"): "26.1 26.2",
    ("27", "ada"): "27.1 27.2 27.3 27.L 27.4 27.5 27.C 27.6 27.7 27.8 27.9 27.F",
    ("27", "bob"): "27.2",
}
"""The milestones and exercises that passed the release's public checks, by lab and student."""


def released_handout(folder: Path) -> Path:
    """Unpack the instructor's handout into `folder`."""
    shutil.rmtree(unpack(PINNED / "course.tar.xz", folder) / "grading")
    return folder


def student_folder(student: str, folder: Path) -> Path:
    """Unpack a student's course folder: the handout's files, overwritten by the student's own."""
    shutil.rmtree(released_handout(folder) / ".labkit")
    return unpack(PINNED / "students.tar.xz", folder, student)


def update_from_current_handout(folder: Path) -> Path:
    """Update the released handout with the current grader, and `folder` from it. Return the handout."""
    handout = released_handout(folder.with_name("handout"))
    assert grader(["handout", str(handout)]) == 0
    run_update(handout, folder, NEWER)
    return handout


def notebooks(folder: Path, lab: str) -> list[Path]:
    """Return the notebooks of one lab in a course folder."""
    found = sorted(folder.glob(f"labs/{lab}_*/*.ipynb"))
    assert found
    return found
