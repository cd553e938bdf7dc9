"""Command-line handling for ``grade``, which grades a class, and ``diff``, which shows changed grades."""

import argparse
import sys
from pathlib import Path

from grading.classroom.class_run import ClassRun
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import ASSUMED_UTC, read_settings, settings_file
from grading.classroom.diff import differences
from grading.classroom.examining.grade import Grading
from grading.classroom.last_run import note_run
from grading.classroom.outcome import Outcome
from grading.classroom.reading.submissions import Location, locate
from grading.classroom.reading.timestamps import lacks_time_zone
from grading.classroom.records.record_text import printable
from grading.classroom.records.store import LOCK, STORE, Store, exclusive_run
from grading.classroom.results import NO_POINTS, one_student
from grading.classroom.workers import Worker
from grading.content.course import CourseLab, all_labs, open_lab
from grading.untrusted import sandbox
from grading.untrusted.judge import HOSTS
from grading.untrusted.launch import require_fork
from grading.untrusted.process_pool import DEFAULT_JOBS_HELP, default_jobs
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError
from labkit.testing.verdicts.trials import BUDGETS

JOBS_MAX = 256


def add_to(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add ``grade`` and ``diff`` to a parser's subcommands."""
    parser = commands.add_parser("grade", help="grade a class's submissions")
    add = parser.add_argument
    add("submissions", type=Path, metavar="SUBMISSIONS", help="a folder of STUDENT/LAB/NOTEBOOK.ipynb")
    add("--out", type=Path, required=True, metavar="DIR", help="where to write the grades")
    add("--lab", default="", help="grade only this lab; students who did not submit it get a row too")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--seed-file", type=Path, metavar="F", help="a file with the secret from which seeds are derived")
    add("--host", choices=HOSTS, default="sandbox", help='"process" and "local" trust the submitted code')
    add("--budget", choices=tuple(BUDGETS), help="how many runs each check makes; overrides course.toml")
    add("--student", action="append", default=[], help="grade only this student: a name, email address or ID")
    add(
        "--forget", action="append", default=[], metavar="STUDENT", help="remove the rows of a deleted folder"
    )
    add("--force", action="store_true", help="regrade even if nothing has changed")
    add_exclusive = parser.add_mutually_exclusive_group().add_argument
    add_exclusive(
        "--jobs", "-j", type=job_count, metavar="N", help=f"grade N submissions at a time {DEFAULT_JOBS_HELP}"
    )
    add_exclusive("--ray", nargs="?", const="", metavar="ADDRESS", help="grade on the Ray cluster at ADDRESS")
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


def _grade(args: argparse.Namespace) -> int:
    settings = read_settings(args.root, args.seed_file, args.settings)
    lab_ids = [args.lab] if args.lab else all_labs(args.root)
    labs = [open_lab(lab_id, args.root) for lab_id in lab_ids]
    settings_path = args.settings or settings_file(args.root)
    if not settings.is_secret:
        print("These seeds are not secret. Run labkit-grader init to create a secret, or pass --seed-file.")
    if not settings_path.exists():
        print(f"There is no {settings_path}, so no due dates apply.")

    locations = _locations(args, labs)
    if _assumes_utc(settings, locations):
        print(
            "Warning: due dates and submission times without a time zone are read as UTC. "
            f"Set timezone in the [grading] table of {settings_path.name}; changing it reruns all checks.",
            flush=True,
        )
    # Validate the settings before the sandbox, so that invalid settings are reported even on a machine
    # that has no sandbox.
    grades_on_this_machine = not args.ray  # also for --ray without an address
    if grades_on_this_machine:
        _require_host(args.host)

    _require_no_other_tables(args.out)
    with exclusive_run(args.out):
        run = ClassRun(_worker(args, settings), locations)
        students = {one_student(run.students, text) for text in args.student}
        run.require_secret()
        run.require_decoded_sheets()
        if not args.budget:
            run.require_same_budget(students)
        for text in args.forget:
            run.forget(one_student(run.students, text))

        note_run(args.out, settings_path, args.submissions, is_complete=False)
        run.grade(students, force=args.force, jobs=args.jobs or default_jobs(), ray=args.ray)
        run.write_tables()
        marks = (settings.marks_folder, run.sheets) if settings.all_items else None
        note_run(args.out, settings_path, args.submissions, is_complete=not run.outcome.left, marks=marks)

    _print_notes(run)
    return _conclude(run.outcome, args)


def _require_no_other_tables(out: Path) -> None:
    """Raise CourseError if the first run in `out` would replace a file of the instructor's."""
    if (out / STORE).exists() or (out / LOCK).exists():
        return
    for name in ("grades.csv", "grades.json", "summary.csv", "checks.csv"):
        if (out / name).is_file():
            raise CourseError(
                f"Grading would replace {out / name}, but that folder has no record of an earlier run. "
                "Move the file, or name a new folder with --out."
            )


def _locations(args: argparse.Namespace, labs: list[CourseLab]) -> list[Location]:
    """Find the submissions. If the output folder is among the students' folders, skip it."""
    if args.submissions.is_file():
        raise CourseError(
            f"{args.submissions} is not a folder. Unpack a download with labkit-grader collect."
        )
    locations = locate(args.submissions, labs, only=labs[0].id if args.lab else "")
    folder = args.submissions.resolve()
    return [location for location in locations if folder / location.student != args.out.resolve()]


def _assumes_utc(settings: Settings, locations: list[Location]) -> bool:
    """Whether a submission's time or due date needs the course's time zone, which is not set."""
    if settings.timezone:
        return False
    gradable = [location for location in locations if not location.problem]
    due_dates = (settings.due(location.lab) for location in gradable)
    if any(due and due.tzinfo is ASSUMED_UTC for due in due_dates):
        return True
    return any(lacks_time_zone(location.folder) for location in gradable)


def _require_host(host: str) -> None:
    """Raise an error unless this machine can run submitted code in the way that ``--host`` names."""
    if host == "sandbox":
        sandbox.require()
    elif host == "process":
        require_fork()
        if sys.platform == "darwin":
            print("macOS cannot limit the memory of submitted code, and time limits count elapsed time.")


def _worker(args: argparse.Namespace, settings: Settings) -> Worker:
    hidden_paths = [args.submissions, args.out, args.root / "grading", args.root / ".labkit"]
    if settings.secret_file:
        hidden_paths.append(settings.secret_file)
    grading = Grading(settings, args.out, args.host, args.budget or settings.budget)
    return Worker(args.root, grading, tuple(hidden_paths))


def _print_notes(run: ClassRun) -> None:
    notes = run.outcome.reports + run.policy.notes
    notes += [NO_POINTS.format(lab) for lab in sorted(run.outcome.waived_labs)]
    notes += [f"! Mark left out: {problem}" for problem in run.outcome.unused_marks]
    for note in notes:
        print(printable(note))


def _conclude(outcome: Outcome, args: argparse.Namespace) -> int:
    """Print the run's totals, and return the exit status. ``outcome.left`` counts ungraded submissions."""
    totals = f"{outcome.graded} graded, {outcome.unchanged} unchanged"
    if outcome.rescored:
        print(f"{totals} submissions. The settings changed {counted(outcome.rescored, 'score')}.")
    else:
        print(f"{totals}.")
    print(f"{counted(outcome.rows, 'submission')}, {outcome.flagged} flagged; see {args.out / 'summary.csv'}")
    if not outcome.gradable and not outcome.left:
        print(
            f"Nothing in {args.submissions} could be graded. "
            "If it is a download or a folder of notebooks, run labkit-grader collect on it first."
        )

    needs_attention = outcome.left or outcome.failed or outcome.unused_marks or not outcome.gradable
    return 1 if needs_attention else 0


def _diff(args: argparse.Namespace) -> int:
    store = Store(args.grades)
    if not store.history:
        raise CourseError(f"{args.grades} has no grades. Name the --out folder of grade.")
    print(*differences(store, args.lab), sep="\n")
    return 0
