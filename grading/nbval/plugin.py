"""A pytest plugin that runs submissions under nbval and awards points.

    pytest --nbval-lax SUBMISSIONS [--points-csv FILE] [--junitxml FILE]

Each notebook runs from top to bottom in a real kernel, in a copy of the course. Every cell is a
test item, and the run ends with a table of points. Only public checks are run.

The submitted code runs with your permissions. For grades that count, use ``grading grade``.
"""

from __future__ import annotations

import csv
from collections.abc import Generator, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from nbval.plugin import IPyNbFile

from grading.classroom.report import as_text
from grading.content.course import ROOT
from grading.content.installation import require_matching_kit
from grading.nbval.notebook import CheckCell, LabCell, LabNotebook, collector
from labkit.command.nbval_notebook import Unreadable
from labkit.command.nbval_plugin import CELL_TIMEOUT_S, NBVAL_TIMEOUT_S
from labkit.judging.verdict import BUDGETS
from labkit.notebook.course.lab import CourseError

__all__ = ["CELL_TIMEOUT_S", "NBVAL_TIMEOUT_S", "CheckCell", "LabCell", "LabNotebook", "Unreadable"]

TRUST = "labkit: submitted code runs with your permissions; for grades that count, use the grade command"


@dataclass(frozen=True, slots=True)
class Points:
    """The result of one check cell."""

    notebook: str
    question: str
    points: float
    most: float
    outcome: str


TABLE = pytest.StashKey[list[Points]]()
FLAGS = pytest.StashKey[dict[str, tuple[str, ...]]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("labkit", "course notebooks under nbval")
    group.addoption("--points-csv", metavar="FILE", help="write the table of points to this file")
    group.addoption("--course", default=str(ROOT), metavar="DIR", help="the folder that contains labs/")
    group.addoption(
        "--lab-budget", default="small", choices=tuple(BUDGETS), help="how many runs a check makes"
    )


def pytest_configure(config: pytest.Config) -> None:
    config.stash[TABLE], config.stash[FLAGS] = [], {}
    if not _is_active(config):
        return
    if config.getoption("numprocesses", None):
        raise pytest.UsageError("the cells of a notebook must run in order, so nbval cannot be used with -n")
    try:
        require_matching_kit()
    except CourseError as error:
        raise pytest.UsageError(str(error)) from None
    if config.option.nbval_cell_timeout == NBVAL_TIMEOUT_S:
        config.option.nbval_cell_timeout = CELL_TIMEOUT_S


def pytest_report_header(config: pytest.Config) -> str | None:
    return TRUST if _is_active(config) else None


@pytest.hookimpl(wrapper=True)
def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> Generator[None, Any, Any]:
    """Replace nbval's collector with the grader's collector for course notebooks."""
    collected = yield
    course = Path(parent.config.option.course)
    return [
        collector(file_path, parent, course) or one if isinstance(one, IPyNbFile) else one
        for one in collected
    ]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, Any]:
    """Record a check cell's result in the table of points and in the JUnit report."""
    report = yield
    notebook = "/".join(item.path.parts[-3:])  # student/lab/notebook
    if isinstance(item, Unreadable):
        item.config.stash[FLAGS][notebook] = (item.problem,)
    if isinstance(item, CheckCell) and (report.when == "call" or (report.when == "setup" and report.failed)):
        passed = report.passed and not hasattr(report, "wasxfail")
        points = item.points if passed else 0.0
        item.user_properties += [("points", points), ("max_points", item.points)]
        outcome = "passed" if passed else "failed" if report.when == "call" else "error"
        item.config.stash[TABLE].append(Points(notebook, item.question, points, item.points, outcome))
        item.config.stash[FLAGS][notebook] = item.parent.submitted.content.flags
    return report


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    """Print the points table, and also write it as CSV if ``--points-csv`` was given."""
    rows, flags = config.stash[TABLE], config.stash[FLAGS]
    if path := config.option.points_csv:
        with Path(path).open("w", encoding="utf-8", errors="backslashreplace", newline="") as file:
            out = csv.writer(file)
            out.writerow(["notebook", "question", "points", "max_points", "outcome"])
            out.writerows([as_text(r.notebook), r.question, r.points, r.most, r.outcome] for r in rows)
    if flags:
        terminalreporter.section("points, from the public checks only")
        for line in _table(rows, flags):
            terminalreporter.line("".join(c if c.isprintable() else "?" for c in line))


def _is_active(config: pytest.Config) -> bool:
    return bool(config.getoption("nbval", False) or config.getoption("nbval_lax", False))


def _table(rows: list[Points], flags: dict[str, tuple[str, ...]]) -> Iterator[str]:
    for notebook, notes in flags.items():
        mine = [row for row in rows if row.notebook == notebook]
        yield f"{sum(row.points for row in mine):5g} of {sum(row.most for row in mine):3g}  {notebook}"
        yield from (f"{row.points:5g} of {row.most:3g}    {row.question}" for row in mine)
        yield from (f"              ! {note}" for note in notes)
