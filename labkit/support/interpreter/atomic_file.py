"""Atomic file replacement: an interruption leaves either the old content or the new content."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Any

TEMPORARY = ".labkit-tmp"
"""The suffix of a temporary file's name."""


@contextmanager
def open_atomic(path: Path, mode: str = "wb", *, sync: bool = False, **options: Any) -> Iterator[IO[Any]]:
    """Open a temporary file that is renamed to `path` if the block succeeds, and deleted otherwise.

    If `path` exists or `sync` is true, the content is flushed to disk before the rename, so that a power
    failure cannot destroy both versions. A symbolic link at `path` is replaced, not followed. `options` are
    passed to ``open``.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_name(f".{path.name}.{os.getpid()}{TEMPORARY}")
    try:
        with temporary.open(mode, **options) as file:
            yield file
            file.flush()
            if sync or path.exists():
                os.fsync(file.fileno())
        _rename(temporary, path)
    finally:
        with suppress(OSError):
            temporary.unlink()


def _rename(temporary: Path, path: Path) -> None:
    """Rename the file, retrying for a second: Windows cannot replace a file that another program has open."""
    for delay_s in (0.01, 0.03, 0.1, 0.3, 0.6):
        with suppress(PermissionError):
            temporary.replace(path)
            return
        time.sleep(delay_s)
    temporary.replace(path)


def write_gitignore(folder: Path) -> None:
    """Keep `folder` out of a team's repository, where its files would conflict in every merge."""
    with suppress(OSError), (folder / ".gitignore").open("x", encoding="utf-8") as file:
        file.write("*\n")
