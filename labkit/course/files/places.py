"""Find each question of a lab in the learner's notebooks, which may have been renamed or copied.

A question's *place* is the cell that calls ``check`` for it.

This runs for every lab after every check, so files are searched as text. Parsing them would take seconds.
"""

import math
import os
import re
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import CHECKS, notebooks_of

DECLARATION = re.compile(rb"""\n[ \t]*(?:@|\w+ = )checks\(\s*["'](\d+)\.(\w+)["']""")
"""Matches ``@checks("9.1"`` in a file of checks. Like the next two, it captures both halves of the id."""
CELL_ID = re.compile(rb'"check-(\d\d)-(\w+)"')
"""Matches the id of a check cell in a notebook's JSON."""
CALL = re.compile(rb'check\(\\"(\d+)\.(\w+)\\"')
"""Matches a call of ``check`` in a notebook's JSON, where quotes are escaped."""


class Place(NamedTuple):
    """The location of a check cell. If no notebook has the cell, `path` is the lab's folder."""

    path: Path
    offset: int = 0
    """The position in the file, in bytes."""


def places_of(lab: Lab, preferred: str = "") -> dict[str, Place]:
    """Map each id, such as "9.1", to its place, in the order in which a learner meets the questions.

    If several notebooks have the cell, use the one named `preferred`, or else the original.
    """
    notebooks = sorted(notebooks_of(lab.id, lab.folder), key=lambda path: path.name != preferred)
    questions = _search(DECLARATION, lab.files(CHECKS))
    places = _search(CELL_ID, notebooks)
    not_found = questions.keys() - places.keys()
    if not_found:  # some editors replace cell ids
        places = _search(CALL, notebooks) | places
    return _in_order({question: places.get(question, Place(lab.folder)) for question in questions})


def running_notebook() -> Path | None:
    """Return the notebook that Jupyter started this kernel for, if it is known and still exists."""
    name = os.environ.get("JPY_SESSION_NAME", "")
    return Path(name).absolute() if os.path.isfile(name) else None


def _in_order(places: dict[str, Place]) -> dict[str, Place]:
    """Order the notebooks by their first exercise, since file names may have changed."""
    first_exercise = {place.path: math.inf for place in places.values()}
    for question, place in places.items():
        number = question.partition(".")[2]
        if number.isdecimal():
            first_exercise[place.path] = min(first_exercise[place.path], int(number))

    def position(question: str) -> tuple[float, Place]:
        place = places[question]
        return first_exercise[place.path], place

    return {question: places[question] for question in sorted(places, key=position)}


def _search(pattern: re.Pattern[bytes], paths: list[Path]) -> dict[str, Place]:
    """Return the first match for each id."""
    places: dict[str, Place] = {}
    for path in paths:
        with suppress(OSError):  # skip unreadable files, such as an editor's dangling lock symlink
            status = path.stat()
            file_version = (status.st_mtime_ns, status.st_size)
            for question, offset in _matches(pattern, path, file_version):
                places.setdefault(question, Place(path, offset))
    return places


@lru_cache(maxsize=1024)
def _matches(pattern: re.Pattern[bytes], path: Path, _version: tuple[int, int]) -> list[tuple[str, int]]:
    """Return the question id and offset of each match. `_version` only invalidates the cache."""
    matches = []
    for match in pattern.finditer(path.read_bytes()):
        lab_number, suffix = match.groups()
        question = f"{int(lab_number)}.{suffix.decode()}"
        matches.append((question, match.start()))
    return matches
