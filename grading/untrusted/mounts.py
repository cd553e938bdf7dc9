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
    """Return bubblewrap's options for a read-only file system, with the empty `folder` as working directory.

    The paths in `shown` are bind-mounted. Those in `secret` that lie inside one of them are *masked*: covered
    by an empty mount. Of the paths in `reached`, only the links on the way are added, never their targets.
    """
    bound = _real_paths(shown)
    unbound_secrets = _real_paths(secret) - bound
    masked = {path for path in unbound_secrets if any(parent in bound for parent in path.parents)}
    waypoints: set[Path] = set()
    for path in (*shown, *reached, folder):
        if os.path.exists(path):
            waypoints.update(_waypoints(path))

    options = []
    for path in sorted(bound | masked | waypoints):  # sorted so that a folder is mounted before its contents
        options += _options_for(path, bound, masked)
    options += ["--dir", str(folder.resolve()), "--chdir", str(folder.resolve())]

    masked_folders = sorted(filter(Path.is_dir, masked))
    for path in (*masked_folders, Path("/")):
        options += ["--remount-ro", str(path)]
    return options


def _options_for(path: Path, bound: set[Path], masked: set[Path]) -> list[str]:
    """Return the options that mount or mask `path`, or recreate it if it is only on the way to a mount."""
    if path in bound:
        return ["--ro-bind", str(path), str(path)]
    if path in masked:
        if path.is_dir():
            return ["--tmpfs", str(path)]
        return ["--ro-bind", "/dev/null", str(path)]

    mounts = bound | masked
    enclosing_mount = next((parent for parent in path.parents if parent in mounts), None)
    if enclosing_mount in bound:
        return []  # it is already visible
    if path.is_symlink():
        return ["--symlink", str(path.readlink()), str(path)]
    return ["--dir", str(path)]


def _real_paths(paths: Collection[Path]) -> set[Path]:
    return {path.resolve() for path in paths if os.path.exists(path)}


def _waypoints(path: Path) -> Iterator[Path]:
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
            yield from _waypoints(current.parent / current.readlink())
            current = current.resolve()
