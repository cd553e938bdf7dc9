"""Find solutions and hidden checks in the files that students get. ``build`` and ``handout`` refuse them.

This is separate from ``lint``, whose findings also stop ``grade``.
"""

import os
import re
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path

from grading.content.lint import MARKERS
from grading.content.solution_stubs import BEGIN, END
from grading.content.source import numbered_lines
from labkit.support.errors import CourseError

MISTYPED_MARKER = re.compile(
    r"#[ \t]*(begin|end)[ \t_-]*(solutions?|hidden[ \t_-]*tests?|mark[ \t_-]*scheme)\W*$", re.IGNORECASE
)
HIDDEN_FILE = re.compile(r"[.#]?hidden.*\.py", re.IGNORECASE)
"""Matches the start of ``hidden_b.py``, and of an editor's backup such as ``hidden.py~``."""
ADVICE = (
    f"Only the lines between exactly '{BEGIN}' and '{END}' in an exercise cell are removed. "
    "Hidden checks belong in the lab's hidden.py under grading/."
)


def secrets_in_sources(paths: Iterable[Path]) -> Iterator[str]:
    """Yield a message for each marker that the build would copy into a notebook or a hint."""
    for path in paths:
        in_solution = False
        for cell, number, line in numbered_lines(path):
            is_exercise = cell.kind == "exercise" and not cell.project
            if is_exercise and line.strip() in (BEGIN, END):
                in_solution = line.strip() == BEGIN
            elif cell.kind != "claim" and not (is_exercise and in_solution):
                yield from _marker_in(path, number, line)


def secrets_in_file(path: Path) -> Iterator[str]:
    """Yield a message for each reason why students must not get this file."""
    if HIDDEN_FILE.match(path.name) or HIDDEN_FILE.match(path.resolve().name):
        yield f"{path}: students would get these hidden checks"
        return
    text = path.read_text(encoding="utf-8", errors="replace").replace("\0", "")  # UTF-16 has zero bytes
    for number, line in enumerate(text.split("\n"), 1):
        yield from _marker_in(path, number, line)


def _marker_in(path: Path, number: int, line: str) -> Iterator[str]:
    if marker := MARKERS.search(line) or MISTYPED_MARKER.search(line):
        yield f"{path}:{number}: students would get the text that is marked {marker[0].strip()!r}"


def tracked_files(root: Path) -> set[str] | None:
    """Return the paths in Git's index, or None if the course is not a Git clone."""
    if not (root / ".git").exists():
        return None
    try:
        listing = subprocess.run(["git", "ls-files", "-z"], cwd=root, capture_output=True, check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        cause = os.fsdecode(getattr(error, "stderr", b"")).strip() or error
        raise CourseError(
            f"Git is needed to tell the course's files from your own in {root}, but it failed: {cause}"
        ) from error
    return set(os.fsdecode(listing.stdout).split("\0"))
