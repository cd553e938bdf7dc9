"""Record each check's original title, so that rewording a title does not rename a gradebook column.

A check is identified by its function name, so its title can be reworded. The first title remains the check's
column heading in ``grades.csv``, and stored wrong answers may still use that title to name the check.
``python -m grading build`` adds new checks to the lab's ``check_titles.json``.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from pathlib import Path

from labkit.judging.verdict import Check
from labkit.notebook.course.lab import CourseError

TITLES_FILE = "check_titles.json"


def first_titles(folder: Path, checks: Iterable[Check]) -> dict[str, str]:
    """Return each check's original title by function name, as recorded in the grading folder `folder`.

    A check that has not been recorded yet maps to its current title.
    """
    path = folder / TITLES_FILE
    try:
        recorded = json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}
    except ValueError as error:
        raise CourseError(f"{path} is not valid JSON ({error}); restore it from version control") from None
    if not isinstance(recorded, dict) or not all(isinstance(title, str) for title in recorded.values()):
        raise CourseError(f"{path} must map function names to titles; restore it from version control")
    return {check.name: check.title for check in checks} | recorded


def titles_text(titles: dict[str, str]) -> str:
    """Serialize the checks' original titles as JSON, for ``check_titles.json``."""
    return json.dumps(titles, ensure_ascii=False, indent=1, sort_keys=True) + "\n"
