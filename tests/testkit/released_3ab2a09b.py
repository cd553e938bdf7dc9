"""Rebuild the folders that release 3ab2a09b wrote; see ``tests/data/released/README.md``."""

from __future__ import annotations

import shutil
from pathlib import Path

from tests.testkit.released_data import RELEASED, unpack

PINNED = RELEASED / "3ab2a09b"


def handout_folder(folder: Path) -> Path:
    """Unpack the handout."""
    return unpack(PINNED / "course.tar.xz", folder)


def student_folder(student: str, folder: Path) -> Path:
    """Unpack a student's course folder: the handout's files, overwritten by the student's own."""
    handout_folder(folder)
    shutil.rmtree(folder / ".labkit")
    return unpack(PINNED / "students.tar.xz", folder, student)


def class_folder(folder: Path) -> Path:
    """Unpack the instructor's class folder."""
    unpack(PINNED / "class.tar.xz", folder)
    location = folder.resolve().as_posix().encode()
    for path in folder.glob("grades/.last_run*.json"):
        path.write_bytes(path.read_bytes().replace(b"CLASS", location))
    return folder
