"""The ``oral`` command: write the sheets for an oral check of each student's project.

The search for changes takes minutes, so its results are saved.
"""

import argparse
import sys
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

from tqdm import tqdm

from grading.classroom.class_run import progress_bar
from grading.classroom.command import job_count
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import read_settings
from grading.classroom.records.record import Record, authors_of
from grading.classroom.records.record_text import printable
from grading.classroom.records.store import exclusive_run
from grading.classroom.results import one_student, read_results, students_of
from grading.content.course import open_lab
from grading.lms.rosters.roster import Roster
from grading.oral.changes.bank import read_bank
from grading.oral.preparation import Preparer, SearchFailure, Task
from grading.oral.sheet_folder import SheetFolder
from grading.oral.team_sheets import Teams, TeamSheets
from grading.teaching.feedback import display_names
from grading.teaching.marker_oral_sheets import copy_oral_sheets
from grading.untrusted import sandbox
from grading.untrusted.process_pool import DEFAULT_JOBS_HELP, WorkerLost, default_jobs, map_in_processes
from grading.untrusted.sandbox_advice import advice, read_system
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError


def add_to(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add ``oral`` to a parser's subcommands."""
    parser = commands.add_parser("oral", help="write questions about each student's project, with answers")
    add = parser.add_argument
    add("grades", type=Path, metavar="GRADES", help="the --out folder of grade; sheets go to GRADES/oral/LAB")
    add("--lab", required=True, help="the project: 24, 25 or 26")
    add("--student", action="append", default=[], help="only this student: a name, email address or ID")
    add(
        "--attempt",
        type=_attempt,
        default=1,
        metavar="N",
        help="2 writes new questions beside the first sheets",
    )
    add("--roster", type=Path, metavar="CSV", help="a class list, for the students' full names")
    add("--jobs", "-j", type=job_count, metavar="N", help=f"work on N programs at a time {DEFAULT_JOBS_HELP}")
    add("--force", action="store_true", help="search again even if nothing has changed")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--seed-file", type=Path, metavar="F", help="a file with the secret from which seeds are derived")
    parser.set_defaults(run=_oral)


def _attempt(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a number from 1, but got {text!r}")
    return int(text)


def _oral(args: argparse.Namespace) -> int:
    lab = open_lab(args.lab, args.root)
    bank = read_bank(lab)
    settings = read_settings(args.root, args.seed_file, args.settings)
    _require_secret(settings)
    records = read_results(args.grades, lab.id, args.student)
    names = display_names(records, Roster(args.roster) if args.roster else None)
    requested = {one_student(students_of(records), text) for text in args.student}
    students = requested or set(names)
    _require_sandbox()

    graded = [record for record in records if _has_program(record)]
    all_teams = {team[0]["student"]: team for team in _teams(graded)}
    teams = _teams_with(students, all_teams)
    folder = SheetFolder(args.grades / "oral" / lab.id, args.attempt)

    # A class can take hours, so lock only the sheets' folder. The grader can run in the meantime.
    with exclusive_run(folder.path):
        folder.discard(folder.teams_with_results() - all_teams.keys())
        _report_ungraded(records, students)
        due_teams, kept_count = _teams_due(teams, folder)
        sheets = TeamSheets(lab, bank, settings, folder, due_teams, names)
        pending = _write_unchanged(sheets, args)
        _search_and_write(sheets, pending, args)

    _print_summary(sheets, len(teams))
    for line in copy_oral_sheets(settings, lab.id, args.grades):
        print(printable(line))
    all_have_sheets = sheets.written + kept_count >= len(teams)
    return 0 if teams and all_have_sheets else 1


def _has_program(record: Record) -> bool:
    """Whether a program was graded. Only then does the record have a digest of the code."""
    return "digest" in record


def _teams_with(students: set[str], teams: Teams) -> Teams:
    """Return the teams that include one of `students`. A team is the authors of one submission."""
    selected = {}
    for name, team in teams.items():
        if any(record["student"] in students for record in team):
            selected[name] = team
    return selected


def _report_ungraded(records: Sequence[Record], students: set[str]) -> None:
    for record in records:
        if not _has_program(record) and record["student"] in students:
            print(printable(f"{record['student']}: no sheets, because no program was graded"))


def _print_summary(sheets: TeamSheets, team_count: int) -> None:
    summary = f"Wrote sheets for {sheets.written} of {counted(team_count, 'submission')}."
    if sheets.shortfalls:
        summary += f" {sheets.shortfalls} of them had too few changes, and got more bank questions."
    print(summary)
    if sheets.written:
        folder = sheets.folder.path
        print(f"Show those in {folder / 'student'}. The answers are in {folder / 'examiner'}.")


def _teams_due(teams: Teams, folder: SheetFolder) -> tuple[Teams, int]:
    """Return the teams that get new sheets, and the number that keep their old ones. Report each skip."""
    due = {}
    kept_count = 0
    for name, members in teams.items():
        missing = [attempt for attempt in range(1, folder.attempt) if not folder.has_sheet(name, attempt)]
        if missing:
            print(printable(f"{name}: no sheets, because attempt {missing[0]} has none. Write those first."))
        elif folder.has_sheet(name, folder.attempt) and folder.has_sheet(name, folder.attempt + 1):
            print(printable(f"{name}: the sheets are kept, because there is a later attempt"))
            kept_count += 1
        else:
            due[name] = members
    return due, kept_count


def _write_unchanged(sheets: TeamSheets, args: argparse.Namespace) -> list[Task]:
    """Write the sheets whose saved search is still valid. Discard the others, and return their tasks."""
    pending = []
    for task in sheets.tasks(args.grades):
        saved = None if args.force else sheets.folder.saved(task)
        if saved:
            summary = sheets.write(task, saved)
            print(f"{summary} (unchanged)")
        else:
            sheets.folder.discard([task.location.student])
            pending.append(task)
    return pending


def _search_and_write(sheets: TeamSheets, tasks: list[Task], args: argparse.Namespace) -> None:
    if tasks:
        print(f"Searching {counted(len(tasks), 'program')}. Each can take a few minutes.", flush=True)

    submission_roots = dict.fromkeys(task.location.folder.parent.parent for task in tasks)
    hidden_paths = [*submission_roots, args.grades, args.root / "grading", args.root / ".labkit"]
    if sheets.settings.secret_file:
        hidden_paths.append(sheets.settings.secret_file)
    preparer = Preparer(args.root, sheets.lab.id, sheets.bank, sheets.settings, tuple(hidden_paths))

    jobs = max(1, min(args.jobs or default_jobs(), len(tasks)))
    results = map_in_processes(preparer.prepare, tasks, jobs)
    try:
        with closing(results), progress_bar(len(tasks)) as progress:
            for task, result in results:
                if isinstance(result, SearchFailure):
                    tqdm.write(printable(f"{task.location.student}: no sheets, because {result.reason}"))
                else:
                    sheets.folder.save(task, result)
                    tqdm.write(sheets.write(task, result))
                sys.stdout.flush()
                progress.update()
    except (KeyboardInterrupt, WorkerLost) as error:
        print(f"{error}\nStopped. Run the same command to resume.".strip())


def _teams(records: Sequence[Record]) -> list[list[Record]]:
    """Combine the records of each group. ``collect`` gives every member a copy of the group's submission."""
    teams: dict[tuple[str, ...], list[Record]] = {}
    for record in sorted(records, key=lambda record: record["student"]):
        teams.setdefault((*authors_of(record), record["digest"]), []).append(record)
    return list(teams.values())


def _require_secret(settings: Settings) -> None:
    if not settings.is_secret:
        raise CourseError(
            "Oral checks need the course's secret, or students could compute their questions. Run this "
            "command in the class folder, pass --seed-file, or create a secret with: labkit-grader init"
        )


def _require_sandbox() -> None:
    if reason := sandbox.lacking():
        raise CourseError(
            "Oral checks run changed versions of the students' programs, and do so only in the sandbox. "
            f"This machine cannot create one ({reason}).\n{advice(reason, read_system())}"
        )
