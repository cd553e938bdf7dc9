"""Single steps of the grader's commands, for tests that need only that step."""

from collections.abc import Iterable
from pathlib import Path

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.reading.submissions import Submission, locate, read_submission
from grading.classroom.records.record import Record
from grading.classroom.report import open_tables
from grading.content.course import ROOT, CourseLab, open_lab


def find_submissions(folder: Path, labs: Iterable[CourseLab], only: str = "") -> list[Submission]:
    """Read every submission under `folder`, sorted by student and lab.

    With `only` (a lab number), return that lab's submission for every student, even if it is missing.
    """
    by_id = {lab.id: lab for lab in labs}
    locations = locate(folder, by_id.values(), only)
    return [read_submission(location, by_id.get(location.lab)) for location in locations]


def write_views(records: Iterable[Record], out: Path, settings: Settings, root: Path = ROOT) -> None:
    """Write ``grades.json`` and the CSV tables of `records` to `out`."""
    with open_tables(out, settings, root) as tables:
        for record in records:
            tables.add(record)


def solved_notebook(id: str, root: Path = ROOT) -> list[Path]:
    """Write a lab's notebooks with the reference solutions to ``build/solved/``, and return their paths."""
    lab = open_lab(id, root)
    folder = root / "build" / "solved" / lab.name
    folder.mkdir(parents=True, exist_ok=True)
    paths = []
    for name, text in lab.notebooks(solved=True).items():
        path = folder / name
        path.write_text(text, encoding="utf-8")
        paths.append(path)
    return paths
