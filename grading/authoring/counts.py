"""Keep the counts of labs, notebooks and exercises in the repository's README up to date."""

import re
from pathlib import Path

from grading.content.course import all_labs, open_lab
from grading.content.source import read_source

COUNTS = re.compile(r"(?m)^\| \d+ labs, \d+ notebooks, \d+ exercises \|")


def write_counts(root: Path) -> None:
    """Rewrite the table cell that has the counts, if the README has one.

    The sources are not linted, so a mistake in one lab does not stop the build of another.
    """
    path = root / "README.md"
    page = path.read_text(encoding="utf-8") if path.exists() else ""
    if not COUNTS.search(page):
        return
    labs = all_labs(root)
    notebooks = []
    for lab_id in labs:
        notebooks += read_source(open_lab(lab_id, root).files("source"))
    exercises = sum(len(notebook.exercises) for notebook in notebooks)
    counts = f"| {len(labs)} labs, {len(notebooks)} notebooks, {exercises} exercises |"
    path.write_text(COUNTS.sub(counts, page), encoding="utf-8")
