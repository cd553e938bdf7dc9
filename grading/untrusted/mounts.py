"""Build the sandbox's file system from the paths that it shows and those that it hides.

Everything is mounted at its real path, and the symbolic links that lead there are recreated. Mounting a
folder at a link's path would give its secrets a second path, which no mask covers.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from pathlib import Path


def mount_options(
    shown: Collection[Path], secret: Collection[Path], reached: Collection[Path], folder: Path
) -> list[str]:
    """Return bwrap's options for a read-only file system, with the empty `folder` as working directory.

    Of the paths in `reached`, only the links on the way are added, and never their targets.
    """
    bound = _real(shown)
    masked = {path for path in _real(secret) - bound if not bound.isdisjoint(path.parents)}
    mounts = bound | masked
    steps = {step for path in (*shown, *reached, folder) if os.path.exists(path) for step in _steps(path)}
    options = []
    for path in sorted(mounts | steps):  # sorted so that a folder is mounted before its contents
        enclosing = next((parent for parent in path.parents if parent in mounts), None)
        if path in bound:
            options += ["--ro-bind", str(path), str(path)]
        elif path in masked:
            options += ["--tmpfs", str(path)] if path.is_dir() else ["--ro-bind", "/dev/null", str(path)]
        elif enclosing in bound:
            continue  # it is already visible
        elif path.is_symlink():
            options += ["--symlink", str(path.readlink()), str(path)]
        else:
            options += ["--dir", str(path)]
    options += ["--dir", str(folder.resolve()), "--chdir", str(folder.resolve())]
    for path in (*sorted(filter(Path.is_dir, masked)), Path("/")):
        options += ["--remount-ro", str(path)]
    return options


def _real(paths: Collection[Path]) -> set[Path]:
    return {path.resolve() for path in paths if os.path.exists(path)}


def _steps(path: Path) -> Iterator[Path]:
    """Yield each link that is followed to resolve `path`, and each folder that is left through ``..``."""
    current = Path("/")
    for part in path.absolute().parts[1:]:
        if part == "..":
            yield current
            current = current.parent
            continue
        current /= part
        if current.is_symlink():
            yield current
            yield from _steps(current.parent / current.readlink())
            current = current.resolve()
