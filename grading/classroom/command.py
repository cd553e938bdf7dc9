"""Command-line handling for ``grade``, which grades a class, and ``diff``, which shows changed grades."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path
from typing import Any

from grading.classroom.class_run import ClassRun, Outcome
from grading.classroom.diff import differences
from grading.classroom.grade import Grading
from grading.classroom.report import printable
from grading.classroom.results import NO_POINTS, note_run, one_student
from grading.classroom.settings import read_settings, settings_file
from grading.classroom.store import Store, exclusive_run
from grading.classroom.submissions import locate
from grading.classroom.workers import Worker
from grading.content.course import all_labs, open_lab
from grading.untrusted import sandbox
from grading.untrusted.judge import HOSTS
from grading.untrusted.launch import require_fork
from labkit.judging.verdict import BUDGETS
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

JOBS_MAX = 256


def add_to(commands: Any) -> None:
    """Add ``grade`` and ``diff`` to a parser's subcommands."""
    parser = commands.add_parser("grade", help="grade a class's submissions")
    add = parser.add_argument
    add("submissions", type=Path, metavar="SUBMISSIONS", help="a folder of STUDENT/LAB/NOTEBOOK.ipynb")
    add("--out", type=Path, required=True, metavar="DIR", help="where to write the grades")
    add("--lab", default="", help="grade only this lab; students who did not submit it get a row too")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--seed-file", type=Path, metavar="F", help="a file with the secret from which seeds are derived")
    add("--host", choices=HOSTS, default="sandbox", help='"process" and "local" trust the submitted code')
    add("--budget", choices=tuple(BUDGETS), default="hidden", help="how many runs each check makes")
    add("--nbval", action="store_true", help="also run the notebooks in a kernel, without a sandbox")
    add("--student", action="append", default=[], help="grade only this student: a name, email address or ID")
    add(
        "--forget", action="append", default=[], metavar="STUDENT", help="remove the rows of a deleted folder"
    )
    add("--force", action="store_true", help="regrade even if nothing has changed")
    where = parser.add_mutually_exclusive_group().add_argument
    where("--jobs", "-j", type=job_count, default=1, metavar="N", help="grade N submissions at a time")
    where("--ray", nargs="?", const="", metavar="ADDRESS", help="grade on the Ray cluster at ADDRESS")
    parser.set_defaults(run=_grade)

    parser = commands.add_parser("diff", help="show whose points changed last, and why, and changed marks")
    parser.add_argument("grades", type=Path, metavar="GRADES", help="the --out folder of grade")
    parser.add_argument("--lab", default="", help="only this lab")
    parser.set_defaults(run=_diff)


def job_count(text: str) -> int:
    """Parse the value of ``--jobs``."""
    if not text.isdecimal() or not 1 <= int(text) <= JOBS_MAX:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number from 1 to {JOBS_MAX}")
    return int(text)


def _grade(given: argparse.Namespace) -> int:
    settings = read_settings(given.root, given.seed_file, given.settings)
    labs = [open_lab(id, given.root) for id in ([given.lab] if given.lab else all_labs(given.root))]
    file = given.settings or settings_file(given.root)
    if not settings.is_secret:
        print("These seeds are not secret. Run labkit-grader init to create a secret, or pass --seed-file.")
    if not file.exists():
        print(f"There is no {file}, so no due dates apply.")
    if given.submissions.is_file():
        raise CourseError(
            f"{given.submissions} is not a folder. Unpack a download with labkit-grader collect."
        )
    found = locate(given.submissions, labs, labs[0].id if given.lab else "")
    locations = [one for one in found if given.submissions.resolve() / one.student != given.out.resolve()]
    if given.host == "sandbox" and not given.ray:
        # Validate the settings before the sandbox, so that invalid settings are reported even on a machine
        # that has no sandbox.
        sandbox.require()
    if given.host == "process" and not given.ray:
        require_fork()
        if sys.platform == "darwin":
            print("macOS cannot limit the memory of submitted code, and time limits count elapsed time.")
    private = [given.submissions, given.out, given.root / "grading", given.root / ".labkit"]
    grading = Grading(settings, given.out, given.host, given.budget, given.nbval)
    with exclusive_run(given.out):
        run = ClassRun(
            Worker(given.root, grading, (*private, *filter(None, [settings.secret_file]))), locations
        )
        students = {one_student(run.students, text) for text in given.student}
        run.require_secret()
        for text in given.forget:
            run.forget(one_student(run.students, text))
        note_run(given.out, file, given.submissions, is_complete=False)
        run.grade(students, force=given.force, jobs=given.jobs, ray=given.ray)
        run.write_tables()
        marks = (settings.marks_folder, run.sheets) if settings.all_items else None
        note_run(given.out, file, given.submissions, is_complete=not run.outcome.left, marks=marks)
    waived = map(NO_POINTS.format, sorted(run.outcome.waived_labs))
    for note in (*run.outcome.reports, *run.policy.notes, *waived):
        print(printable(note))
    for problem in run.outcome.unused_marks:
        print(printable(f"! Mark left out: {problem}"))
    return _conclude(run.outcome, given)


def _conclude(outcome: Outcome, given: argparse.Namespace) -> int:
    rescored = f" The settings changed {counted(outcome.rescored, 'score')}." if outcome.rescored else ""
    print(
        f"{outcome.graded} graded, {outcome.unchanged} unchanged{' submissions' * bool(rescored)}.{rescored}"
    )
    print(
        f"{counted(outcome.rows, 'submission')}, {outcome.flagged} flagged; see {given.out / 'summary.csv'}"
    )
    if not outcome.gradable and not outcome.left:
        print(
            f"Nothing in {given.submissions} could be graded. "
            "If it is a download or a folder of notebooks, run labkit-grader collect on it first."
        )
    return int(bool(outcome.left or outcome.failed or outcome.unused_marks or not outcome.gradable))


def _diff(given: argparse.Namespace) -> int:
    store = Store(given.grades)
    if not store.history:
        raise CourseError(f"{given.grades} has no grades. Name the --out folder of grade.")
    print(*differences(store, given.lab), sep="\n")
    return 0
