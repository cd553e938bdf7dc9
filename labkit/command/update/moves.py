"""Find the files that a release has moved from the top of a lab's folder into ``checks/`` or ``support/``.

For example, ``checks.py`` became ``checks/__init__.py``. When ``labkit lab`` updates a learner's folder, it
removes the old file, which could otherwise shadow or duplicate the new one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path, PurePosixPath

from labkit.command.update.notices import Notice
from labkit.loading.moved import moved_modules
from labkit.notebook.course.lab_files import CHECKS, ignored_checks


def moved_files(sources: Mapping[str, Path]) -> dict[str, str]:
    """Map the former path of each moved file to its path in `sources`. Paths are relative to the course."""
    moves = {}
    for name, source in sources.items():
        if not PurePosixPath(name).match("labs/*/lab.toml"):
            continue
        lab = PurePosixPath(name).parent
        modules = moved_modules(source.parent) | {CHECKS: f"{CHECKS}.__init__"}
        for old_module, new_module in modules.items():
            new_path = new_module.replace(".", "/")
            moves[f"{lab}/{old_module}.py"] = f"{lab}/{new_path}.py"
    return {old: new for old, new in moves.items() if new in sources and old not in sources}


def is_loaded_as_checks(name: str) -> bool:
    """Whether a course file is a module in a lab's ``checks/``, all of which are loaded.

    >>> is_loaded_as_checks("labs/25_raft/checks/driver.py"), is_loaded_as_checks("labs/25_raft/given.py")
    (True, False)
    """
    return name.endswith(".py") and PurePosixPath(name).parts[2:3] == (CHECKS,)


def shadowed_file_notices(folder: Path, moved: Iterable[str]) -> Iterator[Notice]:
    """Report the learner's own files that the new packages hide, in the labs of the `moved` files."""
    for lab in sorted({PurePosixPath(name).parent for name in moved}):
        for path in ignored_checks(folder / lab):
            yield Notice(
                f"{lab / path.name} was kept, but the lab's checks are now read from {CHECKS}/. "
                "If it has checks that you want to run, move it there."
            )
        if (folder / lab / "support.py").is_file() and (folder / lab / "support").is_dir():
            yield Notice(f"{lab}/support.py was kept, but the new support/ hides it. Rename it to import it.")
