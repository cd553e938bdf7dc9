"""Replace and back up the files in a learner's folder, preserving their permissions and owners."""

import os
import shutil
from contextlib import suppress
from glob import escape
from itertools import count
from pathlib import Path

from labkit.support.interpreter.atomic_file import TEMPORARY, open_atomic


def write(path: Path, content: bytes, *, like: Path | None = None) -> None:
    """Replace a file atomically, following symbolic links.

    The file keeps its permissions, owner and extended attributes. If `like` is given, these properties are
    copied from `like` instead.
    """
    path = Path(os.path.realpath(path))
    like = like or path
    with open_atomic(path, sync=like.exists()) as file:
        if like.exists():  # set permissions before writing, so that private content is never exposed
            _copy_properties(like, Path(file.name))
        file.write(content)


def remove_leftovers(path: Path) -> None:
    """Delete temporary files left by a process that was killed while writing `path` or its backup."""
    for target in dict.fromkeys([path, Path(os.path.realpath(path))]):
        with suppress(OSError):
            for leftover in target.parent.glob(f".{escape(target.stem)}*{TEMPORARY}"):
                leftover.unlink()


def copy_aside(path: Path) -> Path:
    """Back up a file in the same folder, and return the backup's path.

    Backups have names such as ``01_x-old.ipynb`` or ``checks.py.old``.
    """
    content = path.read_bytes()
    for number in count(1):
        copy = _backup_path(path, number)
        if not os.path.lexists(copy):
            write(copy, content, like=path)
            break
        if not copy.is_symlink() and copy.is_file() and copy.read_bytes() == content:
            break  # an identical backup exists, for example from an interrupted update
    return copy


def _backup_path(path: Path, number: int) -> Path:
    label = "old" if number == 1 else f"old{number}"
    if path.suffix == ".ipynb":
        return path.with_name(f"{path.stem}-{label}.ipynb")
    return path.with_name(f"{path.name}.{label}")


def _copy_properties(source: Path, target: Path) -> None:
    """Copy permissions and ownership, as far as the file system and the user's privileges allow."""
    status = source.stat()
    if hasattr(os, "chown"):
        # Set the group alone first, since only root may change the owner.
        unchanged_owner = -1
        for owner in (unchanged_owner, status.st_uid):
            with suppress(OSError):
                os.chown(target, owner, status.st_gid)
    with suppress(OSError):
        shutil.copystat(source, target)
