"""The ``oral`` command: write the sheets for an oral check of each student's project.

A student's sheet shows small *changes* to their own program and asks what can go wrong. Questions from the
project's *bank* fill it up, and the examiner's sheet has the answers. The search for changes takes minutes,
so its results are saved. A student who repeats the check gets new questions for that *attempt*.
"""

from __future__ import annotations

import argparse
import html
import json
import sys
from collections.abc import Iterable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path

from tqdm import tqdm

from grading.authoring import mutants
from grading.classroom import fingerprints
from grading.classroom.class_run import progress_bar
from grading.classroom.command import job_count
from grading.classroom.record import Record, authors_of, checks_of
from grading.classroom.report import printable, replacing
from grading.classroom.results import one_student, read_results, students_of, submission_folder
from grading.classroom.settings import Settings, read_settings
from grading.classroom.store import exclusive_run
from grading.classroom.submissions import Location
from grading.classroom.workers import WorkerLost, map_in_processes
from grading.content.course import CourseLab, open_lab
from grading.lms.roster import Roster
from grading.oral.bank import SHEET_QUESTIONS, Bank, BankQuestion, read_bank
from grading.oral.candidates import FunctionLine
from grading.oral.preparation import Prepared, Preparer, Task, attempt_names
from grading.oral.sheets import sheet_paths, write_sheets
from grading.teaching.feedback import display_names, lab_title
from grading.teaching.marker_folders import copy_oral_sheets
from grading.untrusted import sandbox
from grading.untrusted.sandbox_advice import advice, read_system
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

SEARCHES = Path("examiner", ".searches")
"""Where the results are saved. They contain the answers."""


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
    add("--jobs", "-j", type=job_count, default=1, metavar="N", help="work on N programs at a time")
    add("--force", action="store_true", help="search again even if nothing has changed")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--seed-file", type=Path, metavar="F", help="a file with the secret from which seeds are derived")
    parser.set_defaults(run=_oral)


def _attempt(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a number from 1, but got {text!r}")
    return int(text)


@dataclass
class OralRun:
    """One run of ``oral``. A team is a student or a group, and is known by its first member's name."""

    lab: CourseLab
    bank: Bank
    settings: Settings
    folder: Path
    teams: dict[str, list[Record]]
    """The grading record of each member, for the teams that are to get sheets."""
    names: dict[str, str]
    """Each student's name as it is printed."""
    attempt: int = 1
    written: int = 0
    """The number of teams whose sheets have been written."""
    shortfalls: int = 0
    """The number of teams with too few changes."""

    def tasks(self, grades: Path) -> list[Task]:
        """Return a task for each team."""
        fingerprint = self._fingerprint()
        return [self._task(student, grades, fingerprint) for student in self.teams]

    def _fingerprint(self) -> str:
        """Return a digest of the inputs that all searches share: the checks, this code, and the options.

        A saved result is reused only while these inputs stay the same.
        """
        code = [*sorted(Path(__file__).parent.glob("*.py")), Path(mutants.__file__)]
        bank = self.bank
        options = (bank.budget, bank.skipped_checks, bank.synonyms, bank.clients, self.settings.limits)
        return fingerprints.digest(
            [fingerprints.of_checks(self.lab), *map(Path.read_bytes, code), repr(options)]
        )

    def _task(self, student: str, grades: Path, fingerprint: str) -> Task:
        record = self.teams[student][0]
        location = Location(student, record["assignment"], self.lab.id, submission_folder(grades, record))
        checks = [check for _, check in checks_of(record)]
        passed = tuple(check["name"] for check in checks if check["status"] == "passed")
        problems = (check["what"] for check in checks if check["public"] and check["what"])
        avoided = self._earlier_lines(student)
        inputs = [fingerprint, self._seed(student), record["digest"], repr(avoided), *passed]
        return Task(
            location=location,
            digest=record["digest"],
            passed_checks=passed,
            problem=next(problems, ""),
            inputs=fingerprints.digest(inputs),
            attempt=self.attempt,
            avoided=avoided,
        )

    def has_sheet(self, student: str, attempt: int) -> bool:
        """Whether a team has an examiner's sheet for that attempt."""
        return self._examiner_sheet(student, attempt).exists()

    def saved(self, task: Task) -> Prepared | None:
        """Return the result of an earlier search with the same inputs, if there is one."""
        with suppress(OSError, ValueError, LookupError, TypeError):
            prepared: Prepared = json.loads(self._result_path(task.location.student).read_bytes())
            if prepared["inputs"] == task.inputs:
                return prepared
        return None

    def teams_with_results(self) -> set[str]:
        """Return the teams for which an earlier run saved a result."""
        folder = self.folder.joinpath(SEARCHES, *attempt_names(self.attempt))
        return {path.stem for path in folder.glob("*.json")}

    def discard(self, teams: Iterable[str]) -> None:
        """Delete the outdated results and sheets of these teams."""
        for student in teams:
            for path in (self._result_path(student), *sheet_paths(self.folder, student, self.attempt)):
                path.unlink(missing_ok=True)

    def save(self, task: Task, prepared: Prepared) -> None:
        """Keep the result of a search for later runs."""
        with replacing(self._result_path(task.location.student)) as file:
            json.dump(prepared, file)

    def write(self, task: Task, prepared: Prepared) -> str:
        """Write a team's sheets, and return a line that describes them."""
        student = task.location.student
        team = self.teams[student]
        change_count = len(prepared["changes"])
        milestones_with_points = {milestone for milestone, check in checks_of(team[0]) if check["points"]}
        questions = self.bank.draw(
            SHEET_QUESTIONS - change_count,
            milestones_with_points,
            self._seed(student),
            self._earlier_questions(student),
        )

        name = ", ".join(self.names[record["student"]] for record in team)
        paths = sheet_paths(self.folder, student, self.attempt)
        write_sheets(paths, name, lab_title(self.lab.name), prepared, questions, self.attempt)
        self.written += 1

        members = ", ".join(record["student"] for record in team)
        contents = f"{counted(change_count, 'change')}, {counted(len(questions), 'question')} from the bank"
        if prepared["shortfall"]:
            self.shortfalls += 1
            contents += f"   ! {prepared['shortfall']}"
        return printable(f"{members}: {contents}")

    def _earlier_lines(self, student: str) -> tuple[FunctionLine, ...]:
        """Return the lines that earlier attempts changed. Their numbers can differ in a new submission."""
        lines: list[FunctionLine] = []
        for attempt in range(1, self.attempt):
            path = self._result_path(student, attempt)
            try:
                for change in json.loads(path.read_bytes())["changes"]:
                    lines += [
                        (change["function"], text.strip()) for sign, _, text in change["diff"] if sign == "-"
                    ]
            except (OSError, ValueError, LookupError, TypeError) as error:
                raise CourseError(
                    f"{path} cannot be read ({error}), so the lines of attempt {attempt} cannot be avoided. "
                    "Restore that file."
                ) from error
        return tuple(lines)

    def _earlier_questions(self, student: str) -> list[BankQuestion]:
        """Return the bank's questions that appear on the sheets of earlier attempts."""
        paths = (self._examiner_sheet(student, attempt) for attempt in range(1, self.attempt))
        text = "".join(html.unescape(path.read_text(encoding="utf-8", errors="replace")) for path in paths)
        return [question for question in self.bank.questions if question.text in text]

    def _examiner_sheet(self, student: str, attempt: int) -> Path:
        _, examiner_sheet = sheet_paths(self.folder, student, attempt)
        return examiner_sheet

    def _seed(self, student: str) -> str:
        return self.settings.seed("oral", self.lab.id, student, *attempt_names(self.attempt))

    def _result_path(self, student: str, attempt: int | None = None) -> Path:
        return self.folder.joinpath(SEARCHES, *attempt_names(attempt or self.attempt), f"{student}.json")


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
    # The run gets a copy of `teams`, because the skipped teams are removed from it.
    run = OralRun(lab, bank, settings, args.grades / "oral" / lab.id, dict(teams), names, args.attempt)

    # A class can take hours, so lock only the sheets' folder. The grader can run in the meantime.
    with exclusive_run(run.folder):
        run.discard(run.teams_with_results() - all_teams.keys())
        _report_ungraded(records, students)
        kept_count = _remove_skipped_teams(run)
        pending = _write_unchanged(run, args)
        _search_and_write(run, pending, args)

    _print_summary(run, len(teams))
    for line in copy_oral_sheets(settings, lab.id, args.grades):
        print(printable(line))
    all_have_sheets = run.written + kept_count >= len(teams)
    return 0 if teams and all_have_sheets else 1


def _has_program(record: Record) -> bool:
    """Whether a program was graded. Only then does the record have a digest of the code."""
    return "digest" in record


def _teams_with(students: set[str], teams: dict[str, list[Record]]) -> dict[str, list[Record]]:
    """Return the teams that have one of `students` as a member."""
    selected = {}
    for name, team in teams.items():
        if any(record["student"] in students for record in team):
            selected[name] = team
    return selected


def _report_ungraded(records: Sequence[Record], students: set[str]) -> None:
    for record in records:
        if not _has_program(record) and record["student"] in students:
            print(printable(f"{record['student']}: no sheets, because no program was graded"))


def _print_summary(run: OralRun, team_count: int) -> None:
    summary = f"Wrote sheets for {run.written} of {counted(team_count, 'submission')}."
    if run.shortfalls:
        summary += f" {run.shortfalls} of them had too few changes, and got more bank questions."
    print(summary)
    if run.written:
        print(f"Show those in {run.folder / 'student'}. The answers are in {run.folder / 'examiner'}.")


def _remove_skipped_teams(run: OralRun) -> int:
    """Remove the teams that get no new sheets from `run`, and return how many of them keep their old ones."""
    kept_count = 0
    for student in list(run.teams):
        missing = [attempt for attempt in range(1, run.attempt) if not run.has_sheet(student, attempt)]
        if missing:
            print(
                printable(f"{student}: no sheets, because attempt {missing[0]} has none. Write those first.")
            )
            del run.teams[student]
        elif run.has_sheet(student, run.attempt) and run.has_sheet(student, run.attempt + 1):
            print(printable(f"{student}: the sheets are kept, because there is a later attempt"))
            kept_count += 1
            del run.teams[student]
    return kept_count


def _write_unchanged(run: OralRun, args: argparse.Namespace) -> list[Task]:
    """Write the sheets whose saved search is still valid. Discard the others, and return their tasks."""
    pending = []
    for task in run.tasks(args.grades):
        saved = None if args.force else run.saved(task)
        if saved:
            summary = run.write(task, saved)
            print(f"{summary} (unchanged)")
        else:
            run.discard([task.location.student])
            pending.append(task)
    return pending


def _search_and_write(run: OralRun, tasks: list[Task], args: argparse.Namespace) -> None:
    if tasks:
        print(f"Searching {counted(len(tasks), 'program')}. Each can take a few minutes.", flush=True)

    submission_roots = dict.fromkeys(task.location.folder.parent.parent for task in tasks)
    hidden_paths = [*submission_roots, args.grades, args.root / "grading", args.root / ".labkit"]
    if run.settings.secret_file:
        hidden_paths.append(run.settings.secret_file)
    preparer = Preparer(args.root, run.lab.id, run.bank, run.settings, tuple(hidden_paths))

    jobs = max(1, min(args.jobs, len(tasks)))
    results = map_in_processes(preparer.prepare, tasks, jobs)
    try:
        with closing(results), progress_bar(len(tasks)) as progress:
            for task, result in results:
                if isinstance(result, str):
                    tqdm.write(printable(f"{task.location.student}: no sheets, because {result}"))
                else:
                    run.save(task, result)
                    tqdm.write(run.write(task, result))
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
