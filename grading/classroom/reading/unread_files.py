"""Find the submitted files that the ``grade`` command does not read, so that the instructor can be warned.

``grade`` reads notebooks, zip files and a project's Python files. Two overlapping lists describe the
entries of a submission's folder other than notebooks and zip files:

- `unread_files` may hold a notebook, as a tar file may. The ``collect`` command can unpack some of them.
- `other_files` are in any other format, such as PDF. They explain why a submission has no answers.
"""

import re
from itertools import islice
from pathlib import Path

from labkit.course.program.hand_in_file import MANIFEST

GRADED_SUFFIXES = (".ipynb", ".zip")
SUSPECT = re.compile(r"(?i).*\.(?:ipynb\.\w+|tar|tgz|gz|bz2|xz|rar|7z)")
"""Matches the name of an archive, or of a notebook with a second extension, such as ``lab.ipynb.txt``."""
NOTEBOOK_START = re.compile(rb'\W*"(?:cells|nbformat)"\s*:')
"""Matches the start of a notebook's JSON."""
START_BYTES = 100
ENTRIES_MAX = 1000
"""The maximum number of entries that are examined in one folder."""
NAMES_SHOWN = 10
"""The maximum number of file names in one warning."""
PLACEHOLDER = b'{"cells": []}'
"""A minimal notebook. Ray workers get it in place of a skipped file, so they still report the file's name."""


def unread_files(folder: Path) -> list[Path]:
    """Return the entries that may hold ungraded work: non-zip archives, renamed notebooks and subfolders."""
    try:
        if folder.is_symlink():
            return []
        return [path for path in sorted(_visible_entries(folder)) if _may_hold_unread_work(path)]
    except OSError:
        return []


def unread_flag(folder: Path) -> str:
    """Return a warning that lists the skipped files, or "" if there are none."""
    names = ", ".join(path.name for path in unread_files(folder)[:NAMES_SHOWN])
    if not names:
        return ""
    return f"{names} was not read; run labkit-grader collect on the submissions first"


def other_files(folder: Path) -> list[str]:
    """Return the names of a submission's entries other than notebooks, zip files and metadata."""
    try:
        names = sorted(path.name for path in _visible_entries(folder))
    except OSError:
        return []
    return [name for name in names if not _is_expected(name)]


def wrong_format(count: int) -> str:
    """Return the reason why `count` files, such as a notebook's exports to Python or PDF, are not graded."""
    subject = "it is not" if count == 1 else "none is"
    return f"{subject} a notebook (.ipynb) or a zip file from hand_in(), and no other format can be graded"


def _visible_entries(folder: Path) -> list[Path]:
    """Return the files and subfolders whose names do not start with a dot."""
    return list(islice(folder.glob("[!.]*"), ENTRIES_MAX))


def _is_expected(name: str) -> bool:
    """Whether a name is normal in a submission: that of a graded file, of metadata or of Python's cache."""
    if name in ("timestamp.txt", "__pycache__"):
        return True
    return name.lower().endswith((*GRADED_SUFFIXES, MANIFEST))


def _may_hold_unread_work(path: Path) -> bool:
    if path.suffix.lower() in GRADED_SUFFIXES or path.is_symlink():
        return False
    if path.is_dir():
        return _contains_notebook(path)
    if not path.is_file():
        return False
    if SUSPECT.fullmatch(path.name):
        return True
    with path.open("rb") as file:
        return bool(NOTEBOOK_START.match(file.read(START_BYTES)))


def _contains_notebook(folder: Path) -> bool:
    """Whether there is a notebook at any depth, other than a hidden one such as a Jupyter checkpoint."""
    for path in islice(folder.rglob("*"), ENTRIES_MAX):
        is_hidden = any(part.startswith(".") for part in path.relative_to(folder).parts)
        if path.suffix == ".ipynb" and not is_hidden:
            return True
    return False
