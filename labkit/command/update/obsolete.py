"""Find and remove the files in a learner's folder that the course no longer contains.

An update copies the new release, in the directory `course`, to the learner's directory, `folder`. The release
is either the full course or a *handout*: an instructor's version for one class, which may omit some labs.

A file's *name* is its path relative to either directory, such as "labs/09_raft/checks.py". A file becomes
obsolete when the course drops it or moves it. The learner's edits to such a file are never lost.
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

_NO_LAB = ""
"""The result of ``lab_of`` for a file outside the labs' folders, such as "labs/README.md"."""


def obsolete_files(course: Path, folder: Path, absent_names: Iterable[str]) -> list[str]:
    """Return the files to remove among `absent_names`, which `folder` once received but `course` lacks."""
    if must_keep_handout(course, folder):  # the full course must not replace a class's handout
        return []
    absent = [name for name in sorted(absent_names) if not SYSTEM_FILES.search(name)]
    return _without_omitted_labs(absent, course, folder) if is_handout(course) else absent


def _without_omitted_labs(names: list[str], handout: Path, folder: Path) -> list[str]:
    """Filter out the files of the labs that the handout omits, so that the learner keeps those labs."""
    handout_labs = _lab_ids(handout)
    omitted_labs = _lab_ids(folder) - handout_labs
    updated = [name for name in names if lab_of(name) in handout_labs or lab_of(name) == _NO_LAB]
    # A lab's notes, such as "labs/notes/09_raft.md", are outside its folder, so they need their own test.
    return [name for name in updated if lab_of_notes(name) not in omitted_labs]


def _lab_ids(directory: Path) -> set[str]:
    return {lab_folder.name[:2] for lab_folder in lab_folders(directory)}  # "09" for "09_raft"


def files_of_old_layout(folder: Path, moves: Mapping[str, str], received_names: Container[str]) -> list[str]:
    """Return the old names of the moved files that `folder` has not yet received under their new names.

    An update removes only files that it has on record, in `received_names`. An early release may have copied
    these files without recording them, so the caller adds them to the record.

    `moves` maps old names to new ones: "labs/09_raft/checks.py" to "labs/09_raft/checks/__init__.py".
    A lab has the old layout as long as it has ``checks.py``. In any other lab, a file that happens to have an
    old name is the learner's own.
    """
    return [
        old
        for old, new in moves.items()
        if new not in received_names and (folder / old).with_name("checks.py").is_file()
    ]


def remove_file(
    folder: Path, name: str, new_name: str | None, is_edited: Callable[[str], bool]
) -> Iterator[Notice]:
    """Remove an obsolete file without losing the learner's work, and yield any notice for the learner.

    - An edited file that would shadow or duplicate the new code is saved under another name.
    - Any other edited file, and any notebook, stays in place.
    - Everything else is deleted.

    `new_name` is None unless the file has moved. ``is_edited(name)`` says whether the learner changed it.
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
