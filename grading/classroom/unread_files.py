"""Find submitted files, such as tar archives, that ``grade`` can read only after ``collect`` unpacks them."""

from __future__ import annotations

import re
from itertools import islice
from pathlib import Path

SUSPECT = re.compile(r"(?i).*\.(?:ipynb\.\w+|tar|tgz|gz|bz2|xz|rar|7z)")
ENTRIES_MAX = 1000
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
    names = ", ".join(path.name for path in unread_files(folder)[:10])
    return f"{names} was not read; run labkit-grader collect on the submissions first" * bool(names)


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
