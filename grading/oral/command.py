"""The ``oral`` command: write the sheets for an oral check of each student's project."""

from __future__ import annotations

import argparse
import html
import json
import sys
from collections.abc import Iterable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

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
from grading.oral.bank import SHEET_QUESTIONS, Bank, Question, read_bank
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


def add_to(commands: Any) -> None:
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
    names: dict[str, str]
    attempt: int = 1
    written: int = 0
    short: int = 0
    """The number of teams with too few changes."""

    def tasks(self, grades: Path) -> list[Task]:
        """Return a task for each team."""
        code = [*sorted(Path(__file__).parent.glob("*.py")), Path(mutants.__file__)]
        options = (
            self.bank.budget,
            self.bank.skipped_checks,
            self.bank.synonyms,
            self.bank.clients,
            self.settings.limits,
        )
        shared = fingerprints.digest(
            [fingerprints.of_checks(self.lab), *map(Path.read_bytes, code), repr(options)]
        )
        tasks = []
        for student, (record, *_) in self.teams.items():
            location = Location(student, record["assignment"], self.lab.id, submission_folder(grades, record))
            passed = tuple(check["name"] for _, check in checks_of(record) if check["status"] == "passed")
            avoided = self._earlier_lines(student)
            inputs = fingerprints.digest(
                [shared, self._seed(student), record["digest"], repr(avoided), *passed]
            )
            problems = (one["what"] for _, one in checks_of(record) if one["public"] and one["what"])
            tasks.append(
                Task(location, record["digest"], passed, next(problems, ""), inputs, self.attempt, avoided)
            )
        return tasks

    def has_sheet(self, student: str, attempt: int) -> bool:
        """Whether a team has an examiner's sheet for that attempt."""
        return sheet_paths(self.folder, student, attempt)[1].exists()

    def saved(self, task: Task) -> Prepared | None:
        """Return the result of an earlier search with the same inputs, if there is one."""
        with suppress(OSError, ValueError, LookupError, TypeError):
            prepared: Prepared = json.loads(self._result_path(task.location.student).read_bytes())
            if prepared["inputs"] == task.inputs:
                return prepared
        return None

    def searched(self) -> set[str]:
        """Return the teams for which an earlier run saved a result."""
        return {path.stem for path in self._result_path("any").parent.glob("*.json")}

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
        student, changes = task.location.student, len(prepared["changes"])
        team = self.teams[student]
        started = {id for id, check in checks_of(team[0]) if check["points"]}
        questions = self.bank.draw(
            SHEET_QUESTIONS - changes, started, self._seed(student), self._earlier_questions(student)
        )
        name = ", ".join(self.names[record["student"]] for record in team)
        paths, title = sheet_paths(self.folder, student, self.attempt), lab_title(self.lab.name)
        write_sheets(paths, name, title, prepared, questions, self.attempt)
        self.written += 1
        self.short += bool(prepared["shortfall"])
        members = ", ".join(record["student"] for record in team)
        line = f"{members}: {counted(changes, 'change')}, {counted(len(questions), 'question')} from the bank"
        return printable(line + (f"   ! {prepared['shortfall']}" if prepared["shortfall"] else ""))

    def _earlier_lines(self, student: str) -> tuple[tuple[str, str], ...]:
        """Return the lines that earlier attempts changed. Their numbers can differ in a new submission."""
        lines: list[tuple[str, str]] = []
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

    def _earlier_questions(self, student: str) -> list[Question]:
        paths = (sheet_paths(self.folder, student, attempt)[1] for attempt in range(1, self.attempt))
        text = "".join(html.unescape(path.read_text(encoding="utf-8", errors="replace")) for path in paths)
        return [question for question in self.bank.questions if question.text in text]

    def _seed(self, student: str) -> str:
        return self.settings.seed("oral", self.lab.id, student, *attempt_names(self.attempt))

    def _result_path(self, student: str, attempt: int | None = None) -> Path:
        return self.folder.joinpath(SEARCHES, *attempt_names(attempt or self.attempt), f"{student}.json")


def _oral(given: argparse.Namespace) -> int:
    lab = open_lab(given.lab, given.root)
    bank, settings = read_bank(lab), read_settings(given.root, given.seed_file, given.settings)
    if not settings.is_secret:
        raise CourseError(
            "Oral checks need the course's secret, or students could compute their questions. Run this "
            "command in the class folder, pass --seed-file, or create a secret with: labkit-grader init"
        )
    records = read_results(given.grades, lab.id, given.student)
    names = display_names(records, Roster(given.roster) if given.roster else None)
    chosen = {one_student(students_of(records), text) for text in given.student} or names.keys()
    _require_sandbox()
    every_team = {team[0]["student"]: team for team in _teams([one for one in records if "digest" in one])}
    teams = {
        first: team for first, team in every_team.items() if any(one["student"] in chosen for one in team)
    }
    run = OralRun(lab, bank, settings, given.grades / "oral" / lab.id, dict(teams), names, given.attempt)
    # A class can take hours, so lock only the sheets' folder. The grader can run in the meantime.
    with exclusive_run(run.folder):
        run.discard(run.searched() - every_team.keys())
        for record in records:
            if "digest" not in record and record["student"] in chosen:
                print(printable(f"{record['student']}: no sheets, because no program was graded"))
        kept = _set_aside(run)
        _write_all(run, given)
    short = f" {run.short} of them had too few changes, and got more bank questions." if run.short else ""
    print(f"Wrote sheets for {run.written} of {counted(len(teams), 'submission')}.{short}")
    if run.written:
        print(f"Show those in {run.folder / 'student'}. The answers are in {run.folder / 'examiner'}.")
    for line in copy_oral_sheets(settings, lab.id, given.grades):
        print(printable(line))
    return int(not teams or run.written + kept < len(teams))


def _set_aside(run: OralRun) -> int:
    """Remove the teams that get no new sheets from `run`, and return how many of them keep their old ones."""
    kept = 0
    for student in list(run.teams):
        if missing := [attempt for attempt in range(1, run.attempt) if not run.has_sheet(student, attempt)]:
            print(
                printable(f"{student}: no sheets, because attempt {missing[0]} has none. Write those first.")
            )
        elif run.has_sheet(student, run.attempt) and run.has_sheet(student, run.attempt + 1):
            print(printable(f"{student}: the sheets are kept, because there is a later attempt"))
            kept += 1
        else:
            continue
        del run.teams[student]
    return kept


def _write_all(run: OralRun, given: argparse.Namespace) -> None:
    pending = []
    for task in run.tasks(given.grades):
        if not given.force and (saved := run.saved(task)):
            print(f"{run.write(task, saved)} (unchanged)")
        else:
            run.discard([task.location.student])
            pending.append(task)
    if pending:
        print(f"Searching {counted(len(pending), 'program')}. Each can take a few minutes.", flush=True)
    submissions = dict.fromkeys(task.location.folder.parent.parent for task in pending)
    private = [*submissions, given.grades, given.root / "grading", given.root / ".labkit"]
    private += filter(None, [run.settings.secret_file])
    preparer = Preparer(given.root, run.lab.id, run.bank, run.settings, tuple(private))
    results = map_in_processes(preparer.prepare, pending, max(1, min(given.jobs, len(pending))))
    try:
        with closing(results), progress_bar(len(pending)) as progress:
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


def _require_sandbox() -> None:
    if why := sandbox.lacking():
        raise CourseError(
            "Oral checks run changed versions of the students' programs, and do so only in the sandbox. "
            f"This machine cannot create one ({why}).\n{advice(why, read_system())}"
        )
