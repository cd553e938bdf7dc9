"""Save a file that a command is about to replace, if it may hold the instructor's edits."""

from itertools import count
from pathlib import Path

from labkit.support.interpreter.atomic_file import open_atomic


def keep_backup(path: Path, content: bytes) -> Path:
    """Write `content` to the first unused name of the form ``STEM.old-1.SUFFIX``, and return that path."""
    names = (path.with_stem(f"{path.stem}.old-{number}") for number in count(1))
    backup = next(name for name in names if not name.exists())
    with open_atomic(backup) as file:
        file.write(content)
    return backup
