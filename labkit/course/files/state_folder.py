"""Create the folder ``.labkit``, which holds a learner's saved answers and counterexamples."""

import errno
from pathlib import Path
from tempfile import TemporaryFile

from labkit.course.files.location import (
    folder_in_home,
)
from labkit.support.interpreter.atomic_file import write_gitignore


def create_state_folder(root: Path, *, hide_from_git: bool) -> Path:
    """Create and return ``root/.labkit``. If `root` is read-only, return a path in ``~/.labkit`` instead."""
    folder = root / ".labkit"
    if not _ensure_writable(folder / "answers"):
        name = "-".join(root.resolve().parts[1:])  # "srv-course" for /srv/course
        return folder_in_home(name)
    if hide_from_git:
        write_gitignore(folder)
    return folder


def _ensure_writable(folder: Path) -> bool:
    """Create `folder` if necessary, and return whether the learner has permission to write in it.

    This writes a file, since mode bits are unreliable on network file systems. A full disk does not count as
    a lack of permission.
    """
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with TemporaryFile(dir=folder):
            return True
    except OSError as error:
        return error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS)
