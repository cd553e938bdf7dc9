"""Rebuild the folders that release eff5112a wrote; see ``tests/data/released/README.md``."""

from __future__ import annotations

import shutil
from pathlib import Path

from tests.testkit.released_data import RELEASED, unpack

PINNED = RELEASED / "eff5112a"
PASSED = {
    ("24", "ada"): "24.1 24.2 24.3 24.4",
    ("24", "bob"): "24.1 24.2",
    ("25", "ada"): "25.1 25.2 25.3 25.4 25.5",
    ("25", "bob"): "25.1 25.2 25.3 25.4 25.5",
}
"""The milestones that passed the release's public checks, by lab and student."""
FILES = {
    ("24", "ada"): ["messages.py", "primary_backup.py", "server.py"],
    ("24", "bob"): ["messages.py"],
    ("25", "ada"): ["raft.py", "state.py", "timing.py"],
    ("25", "bob"): ["state.py", "timing.py"],
}
"""The Python files of each program. Ada has a main file, and Bob imports his modules in a cell."""


def student_folder(student: str, folder: Path) -> Path:
    """Unpack a student's course folder: the handout's files, overwritten by the student's own."""
    shutil.rmtree(unpack(PINNED / "course.tar.xz", folder) / ".labkit")
    unpack(PINNED / "students.tar.xz", folder, student)
    _restore_paths(folder, ".labkit/counterexamples/*.json", "COURSE")
    return folder


def class_folder(folder: Path) -> Path:
    """Unpack the instructor's class folder."""
    _restore_paths(unpack(PINNED / "class.tar.xz", folder), "grades/.last_run*.json", "CLASS")
    return folder


def lab_folder(course: Path, lab: str) -> Path:
    """Return a lab's folder in a course folder."""
    (folder,) = course.glob(f"labs/{lab}_*")
    return folder


def _restore_paths(folder: Path, pattern: str, placeholder: str) -> None:
    for path in folder.glob(pattern):
        path.write_bytes(
            path.read_bytes().replace(placeholder.encode(), folder.resolve().as_posix().encode())
        )
