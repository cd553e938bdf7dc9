"""Find the submitted files that ``grade`` does not read. ``collect`` can unpack some, such as tar files."""

from __future__ import annotations

import re
from itertools import islice
from pathlib import Path

from labkit.notebook.program.hand_in_file import MANIFEST

SUSPECT = re.compile(r"(?i).*\.(?:ipynb\.\w+|tar|tgz|gz|bz2|xz|rar|7z)")
ENTRIES_MAX = 1000
NAMES_SHOWN = 10
PLACEHOLDER = b'{"cells": []}'
"""A minimal notebook. Ray workers get it in place of a skipped file, so they still report the file's name."""


def unread_files(folder: Path) -> list[Path]:
    """Return the entries that may hold ungraded work: non-zip archives, renamed notebooks and subfolders."""
    try:
        paths = [] if folder.is_symlink() else sorted(islice(folder.glob("[!.]*"), ENTRIES_MAX))
        return [path for path in paths if path.suffix.lower() not in (".ipynb", ".zip") and _holds_work(path)]
    except OSError:
        return []


def unread_flag(folder: Path) -> str:
    """Return a warning that lists the skipped files, or "" if there are none."""
    names = ", ".join(path.name for path in unread_files(folder)[:NAMES_SHOWN])
    return f"{names} was not read; run labkit-grader collect on the submissions first" * bool(names)


def other_files(folder: Path) -> list[str]:
    """Return the names of a submission's entries other than notebooks, zip files and metadata."""
    try:
        names = sorted(path.name for path in islice(folder.glob("[!.]*"), ENTRIES_MAX))
    except OSError:
        return []
    return [
        name
        for name in names
        if name not in ("timestamp.txt", "__pycache__")
        and not name.lower().endswith((".ipynb", ".zip", MANIFEST))
    ]


def wrong_format(count: int) -> str:
    """Return the reason why `count` files, such as a notebook's exports to Python or PDF, are not graded."""
    subject = "it is not" if count == 1 else "none is"
    return f"{subject} a notebook (.ipynb) or a zip file from hand_in(), and no other format can be graded"


def _holds_work(path: Path) -> bool:
    if path.is_symlink():
        return False
    if path.is_dir():
        inner = (one.relative_to(path) for one in islice(path.rglob("*"), ENTRIES_MAX))
        return any(one.suffix == ".ipynb" and not any(p[0] == "." for p in one.parts) for one in inner)
    if not path.is_file() or SUSPECT.fullmatch(path.name):
        return path.is_file()
    with path.open("rb") as file:
        return bool(re.match(rb'\W*"(?:cells|nbformat)"\s*:', file.read(100)))
