"""A pytest plugin that runs a class's notebooks under nbval, and awards the points of ``grade``.

    pytest --nbval-lax SUBMISSIONS --students-csv FILE

Each notebook runs in a real kernel inside the sandbox, and every cell is a test item. The points come from
the judge of ``labkit-grader grade``, which runs the checks outside the kernel. Each question is an item too.

The hooks below find the submissions, add them to pytest's collection, attach points to each item's report,
and finally print the tables.
"""

import os
import shlex
import sys
import warnings
from collections.abc import Generator, Iterable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from grading.classroom.records.record_text import printable
from grading.classroom.records.safe_output import has_headings, private_output, require_replaceable
from grading.content.course import FORK_ADVICE, ROOT
from grading.content.installation import require_matching_kit
from grading.lms.attribution.uploads import listed
from grading.nbval import tables
from grading.nbval.results import AwardedPoints, Points, result_of
from grading.nbval.session import Collectors, Plan, make_plan
from grading.nbval.submissions import COURSE_ADVICE
from grading.untrusted.judge import HOSTS
from labkit.command.nbval_plugin import PARALLEL_PLUGIN, set_cell_timeout
from labkit.support.errors import CourseError
from labkit.testing.verdicts.trials import BUDGETS


class Scoreboard:
    """A pytest plugin that collects the results of one run.

    Each result arrives as the attribute ``labkit_result`` of a test report, possibly from a worker of
    pytest-xdist.
    """

    def __init__(self) -> None:
        self.points: list[Points] = []  # an entry for each question that has run
        self.flags: dict[str, tuple[str, ...]] = {}  # warnings for the instructor, by student
        self._reached: set[tuple[str, str]] = set()  # (student, question), even if there is no result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not hasattr(report, "labkit_result"):
            return
        result = AwardedPoints.from_encoded(report.labkit_result)
        if result.points:
            self.points.append(result.points)
        self._reached.add((result.student, result.points.question if result.points else result.unjudged))
        earlier = self.flags.get(result.student, ())
        self.flags[result.student] = tuple(sorted({*earlier, *result.flags}))

    def publish(self, plan: Plan, reporter: pytest.TerminalReporter, config: pytest.Config) -> None:
        """Print the tables for the submissions in `plan`, and write the CSV files that were requested."""
        results = tables.in_order(self.points)
        rows = tables.student_rows(plan, results, self.flags)
        if results:
            _print_section(reporter, "points", tables.notebook_lines(results))
        if rows:
            lines = [_settings_note(plan), *_notes(plan), *tables.student_lines(rows, plan.labs)]
            _print_section(reporter, "students, before late penalties and manual points", lines)

        is_partial = self._is_partial(plan)
        notes = []
        if name := config.option.points_csv:
            notes.append(tables.write_points(Path(name), results, is_partial=is_partial))
        has_run = bool(self._reached) or "failed" in reporter.stats  # else the command was mistyped
        if (name := config.option.students_csv) and has_run:
            notes.append(tables.write_students(Path(name), rows, plan.labs, is_partial=is_partial))
        for note in filter(None, notes):
            reporter.line(printable(note))

    def _is_partial(self, plan: Plan) -> bool:
        """Whether the run stopped early or left questions out, as with ``-x``, ``-k`` or Ctrl+C."""
        graded_labs = {lab.id for lab in plan.labs}
        return any(
            (student.student, question) not in self._reached
            for student in plan.students
            for work in student.labs
            for question in work.lab.points
            if work.lab.id in graded_labs and work.notebook_for(question)
        )


def _print_section(reporter: pytest.TerminalReporter, title: str, lines: Iterable[str]) -> None:
    reporter.section(title)
    for line in lines:
        reporter.line(printable(line))


def _settings_note(plan: Plan) -> str:
    return f"Settings: {plan.settings_path or 'none, so the defaults apply'} (budget {plan.settings.budget})"


def _notes(plan: Plan) -> Iterator[str]:
    if plan.unowned:
        yield f"These files were not read, and are in no student's folder: {listed(plan.unowned)}"
    if plan.skipped_homes:
        yield f"Skipped these home directories, which have no lab: {listed(plan.skipped_homes)}"
    submitted_labs = {lab_id for student in plan.students for lab_id in student.lab_ids}
    for lab_id in sorted(submitted_labs):
        weights = plan.settings.weights(lab_id)
        if weights.optional:
            yield f"Optional, and not run: {', '.join(weights.optional)}"
    if not plan.settings.is_secret:
        yield "These seeds are not secret. Run labkit-grader init to create a secret."


# -- pytest's hooks --------------------------------------------------------------------------------

PLAN = pytest.StashKey[Plan]()
"""The submissions that this run grades."""
SCOREBOARD = pytest.StashKey[Scoreboard]()

# Under these keys, other plugins can read the scoreboard's points and flags.
TABLE = pytest.StashKey[list[Points]]()
FLAGS = pytest.StashKey[dict[str, tuple[str, ...]]]()
"""The flags from the test items, by student."""


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("labkit", "course notebooks under nbval")
    group.addoption(
        "--lab-host", default="sandbox", choices=HOSTS, help="where submitted code runs (sandbox)"
    )
    group.addoption("--lab-settings", metavar="FILE", help="the course.toml to use")
    group.addoption(
        "--only-lab",
        default="",
        metavar="LAB",
        help="grade only this lab, such as 01, or some of its notebooks, such as 09a,09b",
    )
    group.addoption("--students-csv", metavar="FILE", help="write a table with a row for each student")
    group.addoption(
        "--points-csv", metavar="FILE", help="write a table with a row for each student's question"
    )
    group.addoption(
        "--course", default=str(ROOT), metavar="DIR", help="your fork of the course, with labs/ and grading/"
    )
    group.addoption(
        "--lab-budget",
        choices=tuple(BUDGETS),
        help="how many runs each check makes; overrides course.toml",
    )


def pytest_configure(config: pytest.Config) -> None:
    config.stash[PLAN] = Plan()
    scoreboard = config.stash[SCOREBOARD] = Scoreboard()
    config.stash[TABLE] = scoreboard.points
    config.stash[FLAGS] = scoreboard.flags
    if not _is_active(config):
        if config.option.points_csv or config.option.students_csv:
            raise pytest.UsageError("--points-csv and --students-csv need --nbval-lax or --nbval.")
        return

    for name in filter(None, [config.option.points_csv, config.option.students_csv]):
        _require_writable(Path(name))
        try:
            require_replaceable(Path(name), _is_table_of_points)
        except CourseError as error:
            raise pytest.UsageError(str(error)) from None
    session = ExitStack()
    session.enter_context(private_output())  # the tables, and the reports of pytest and its other plugins
    config.add_cleanup(session.close)
    set_cell_timeout(config)
    config.pluginmanager.import_plugin(PARALLEL_PLUGIN)
    config.pluginmanager.register(scoreboard)


def _is_table_of_points(path: Path) -> bool:
    """Whether the file is from ``--points-csv`` or ``--students-csv``."""
    has_maximum = b"max_points" in path.read_bytes()
    return has_maximum and (has_headings(path, ["notebook"]) or has_headings(path, ["student"]))


def _require_writable(path: Path) -> None:
    """Refuse an output file now, rather than after the whole class has run."""
    if path.is_dir() or not os.access(path if path.exists() else path.parent, os.W_OK):
        raise pytest.UsageError(f"{path} cannot be written. Name a file in an existing, writable folder.")


@pytest.hookimpl(tryfirst=True)
def pytest_sessionstart(session: pytest.Session) -> None:
    """Find the submissions, and take them out of pytest's own search for tests."""
    config = session.config
    if not _is_active(config):
        return
    try:
        require_matching_kit()
        with warnings.catch_warnings(action="ignore"):  # parsing a student's code can warn
            config.stash[PLAN] = make_plan(config)
    except CourseError as error:
        raise pytest.UsageError(str(error).replace(FORK_ADVICE, COURSE_ADVICE)) from None
    config.args = []


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes(specs: Iterable[Any]) -> None:
    """Start xdist's workers with ``-P``, or they would import a student's file in the current folder."""
    for spec in specs:
        if spec.popen:
            spec.python = f"{spec.python or shlex.quote(sys.executable)} -P"


def pytest_report_header(config: pytest.Config) -> str | None:
    if not _is_active(config):
        return None
    host = config.option.lab_host
    place = "in the sandbox" if host == "sandbox" else f"with your permissions (--lab-host {host})"
    return f"labkit: submitted code runs {place}\n{_settings_note(config.stash[PLAN])}"


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """Give the session the collectors of the submissions."""
    report = yield
    if isinstance(collector, pytest.Session):
        report.result += Collectors(collector.config.stash[PLAN], collector)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, Any]:
    """Attach an item's result to its report, and its points to the JUnit report."""
    report = yield
    if result := result_of(item, report):
        report.labkit_result = result.encoded()
        if points := result.points:
            item.user_properties += [("points", points.points), ("max_points", points.most)]
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> Generator[None]:
    """Print the tables below pytest's list of failures, and write the CSV files."""
    yield
    is_xdist_worker = hasattr(config, "workerinput")
    if is_xdist_worker or config.option.collectonly:
        return

    config.stash[SCOREBOARD].publish(config.stash[PLAN], terminalreporter, config)


def _is_active(config: pytest.Config) -> bool:
    return bool(config.getoption("nbval", default=False) or config.getoption("nbval_lax", default=False))
