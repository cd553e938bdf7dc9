"""Find and remove the files in a learner's folder that the course no longer contains.

A file's *name* is its path within the course, such as "labs/09_raft/checks.py". That file, for example, is
obsolete because it has moved to "labs/09_raft/checks/__init__.py". The learner's edits are never lost.

An update copies from `course` to the learner's `folder`. `course` may be a *handout*, a version that an
instructor has prepared for a class, which may omit some labs.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from labkit.command.update import files
from labkit.command.update.course_files import (
    SYSTEM_FILES,
    is_handout,
    must_keep_handout,
)
from labkit.command.update.moves import is_loaded_as_checks
from labkit.command.update.notes import lab_of_notes
from labkit.command.update.notices import Notice
from labkit.command.update.unreleased import lab_of
from labkit.notebook.course.folder import lab_folders


def obsolete_files(course: Path, folder: Path, absent_names: Iterable[str]) -> list[str]:
    """Return the files to remove among `absent_names`, which `folder` once received but `course` lacks."""
    if must_keep_handout(course, folder):  # `folder` came from a handout, but `course` is not one
        return []
    absent = [name for name in sorted(absent_names) if not SYSTEM_FILES.search(name)]
    if not is_handout(course):
        return absent

    # The learner keeps the labs that the handout omits. That includes their notes, such as
    # "labs/notes/09_raft.md", which are outside the lab's folder.
    released = _lab_ids(course) | {""}  # `lab_of` returns "" for a file outside the labs' folders
    omitted = _lab_ids(folder) - released
    notes_to_keep = {name for name in absent if lab_of_notes(name) in omitted}
    return [name for name in absent if lab_of(name) in released and name not in notes_to_keep]


def _lab_ids(course: Path) -> set[str]:
    return {lab_folder.name[:2] for lab_folder in lab_folders(course)}


def files_of_old_layout(folder: Path, moves: Mapping[str, str], received_names: Container[str]) -> list[str]:
    """Return the old names of the moved files that `folder` has not yet received under their new names.

    `moves` maps old names to new ones. The old layout had ``checks.py`` and its helper modules at the top of
    a lab's folder; the new one has them in ``checks/`` and ``support/``. Only labs that still have
    ``checks.py`` count. In any other lab, a file that happens to have an old name is the learner's own.
    """
    return [
        old
        for old, new in moves.items()
        if new not in received_names and (folder / old).with_name("checks.py").is_file()
    ]


def remove_file(
    folder: Path, name: str, new_name: str | None, is_edited: Callable[[str], bool]
) -> Iterator[Notice]:
    """Delete a file, unless it is a notebook or was edited. `new_name` is set if the file has moved.

    An edited file is renamed if it would otherwise shadow or duplicate the code that replaces it.
    """
    target = folder / name
    would_interfere = bool(new_name) or is_loaded_as_checks(name)  # every module in checks/ is loaded
    if would_interfere and is_edited(name):
        copy = files.copy_aside(target)
        reason = f"has moved to {new_name}" if new_name else "is no longer part of the course"
        yield Notice(
            f"{name} {reason}. Yours is saved as {copy.name}; copy over any changes that you still need."
        )
        target.unlink()
    elif name.endswith(".ipynb") or is_edited(name):
        yield Notice(f"{name} is no longer part of the course. It was kept; delete it when you like.")
    else:
        target.unlink()
        with suppress(OSError):  # rmdir fails unless the folder is now empty
            target.parent.rmdir()
