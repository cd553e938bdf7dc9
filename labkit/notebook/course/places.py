"""Find each question of a lab in the learner's notebooks, which may have been renamed or copied.

This runs for every lab after every check, so files are searched as text. Parsing them would take seconds.
"""

from __future__ import annotations

import math
import os
import re
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from labkit.notebook.course.lab import Lab
from labkit.notebook.course.lab_files import CHECKS, notebooks_of

DECLARATION = re.compile(rb"""\n[ \t]*(?:@|\w+ = )checks\(\s*["'](\d+)\.(\w+)["']""")
CELL_ID = re.compile(rb'"check-(\d\d)-(\w+)"')
CALL = re.compile(rb'check\(\\"(\d+)\.(\w+)\\"')
"""Matches a call of ``check`` in a notebook's JSON, where quotes are escaped."""


class Place(NamedTuple):
    """The location of a check cell. If no notebook has the cell, `path` is the lab's folder."""

    path: Path
    offset: int = 0


def places_of(lab: Lab, preferred: str = "") -> dict[str, Place]:
    """Map each id, such as "9.1", to its place, in the order in which a learner meets the questions.

    If several notebooks have the cell, use the one named `preferred`, or else the original.
    """
    notebooks = sorted(notebooks_of(lab.id, lab.folder), key=lambda path: path.name != preferred)
    questions = _search(DECLARATION, lab.files(CHECKS))
    found = _search(CELL_ID, notebooks)
    if questions.keys() - found.keys():
        found = _search(CALL, notebooks) | found
    return _in_order({id: found.get(id, Place(lab.folder)) for id in questions})


def running_notebook() -> Path | None:
    """Return the notebook that Jupyter started this kernel for, if it is known and still exists."""
    name = os.environ.get("JPY_SESSION_NAME", "")
    return Path(name).absolute() if os.path.isfile(name) else None


def _in_order(places: dict[str, Place]) -> dict[str, Place]:
    """Order the notebooks by their first exercise, since file names may have changed."""
    first = {place.path: math.inf for place in places.values()}
    for id, place in places.items():
        number = id.partition(".")[2]
        if number.isdecimal():
            first[place.path] = min(first[place.path], int(number))
    ordered = sorted(places, key=lambda id: (first[places[id].path], places[id]))
    return {id: places[id] for id in ordered}


def _search(pattern: re.Pattern[bytes], paths: list[Path]) -> dict[str, Place]:
    """Return the first match for each id."""
    found: dict[str, Place] = {}
    for path in paths:
        with suppress(OSError):  # skip unreadable files, such as an editor's dangling lock symlink
            status = path.stat()
            for id, offset in _matches(pattern, path, (status.st_mtime_ns, status.st_size)):
                found.setdefault(id, Place(path, offset))
    return found


@lru_cache(maxsize=1024)
def _matches(pattern: re.Pattern[bytes], path: Path, _version: tuple[int, int]) -> list[tuple[str, int]]:
    matches = pattern.finditer(path.read_bytes())
    return [(f"{int(match[1])}.{match[2].decode()}", match.start()) for match in matches]
