"""Command-line handling for ``export``, which writes grades for other systems. Also registers ``collect``."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from grading.classroom.record import Record, has_grade, item_record, lab_of
from grading.classroom.report import printable
from grading.classroom.results import NO_POINTS, RunDetails, read_results
from grading.classroom.settings import read_settings, settings_file
from grading.classroom.tables import write_table
from grading.content.course import open_lab
from grading.lms import collect_command, gradebooks
from grading.lms.autograder import CHECKING_SHARE, TIMEOUT, TIMEOUT_MAX, write_autograder
from grading.lms.export import Export
from grading.lms.gradescope import write_results
from grading.lms.roster import Roster
from grading.lms.similarity import write_code
from labkit.judging.verdict import BUDGETS
from labkit.notebook.course.lab import CourseError


def add_to(commands: Any) -> None:
    """Add ``collect`` and ``export`` to a parser's subcommands."""
    collect_command.add_to(commands)

    parser = commands.add_parser("export", help="write grades for Canvas, Moodle, Gradescope or nbgrader")
    formats = parser.add_subparsers(required=True, metavar="FORMAT")
    for name, roster, text, run in (
        ("canvas", "the gradebook that Canvas exports", "a gradebook to import", _gradebook),
        ("moodle", "the assignment's grading worksheet", "a grading worksheet to upload", _gradebook),
        ("nbgrader", "", "the CSV file that nbgrader exports", _gradebook),
        ("gradescope", "", "a folder with each submission's results.json", _gradescope),
    ):
        parser = formats.add_parser(name, help=text)
        add = parser.add_argument
        add("grades", type=Path, metavar="GRADES", help="the --out folder of grade")
        add("--to", type=Path, required=True, metavar="PATH", help=text)
        add("--lab", default="", help="only this lab")
        add("--item", default="", metavar="NAME", help="only this item that is marked by hand")
        if roster:
            add("--roster", type=Path, metavar="CSV", help=f"{roster} (default: roster in course.toml)")
            add("--column", default="", metavar="NAME", help="the column to fill in, if it is not found")
            add("--keep-existing", action="store_true", help="fill in only the grades that are empty")
        parser.set_defaults(run=run, format=name)

    parser = formats.add_parser("autograder", help="a Gradescope autograder for one lab")
    add = parser.add_argument
    add("--lab", required=True)
    add("--to", type=Path, required=True, metavar="DIR", help="a new folder; DIR.zip is the file to upload")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--budget", choices=tuple(BUDGETS), default="hidden", help="how many runs each check makes")
    add("--timeout", type=int, default=TIMEOUT, metavar="MINUTES", help=f"Gradescope's timeout ({TIMEOUT})")
    parser.set_defaults(run=_autograder)

    parser = formats.add_parser("similarity", help="each student's own code, for JPlag, MOSS or Dolos")
    add = parser.add_argument
    add("grades", type=Path, metavar="GRADES", help="the --out folder of grade")
    add("--lab", required=True)
    add("--to", type=Path, required=True, metavar="DIR", help="a new folder")
    parser.set_defaults(run=_similarity)


def _gradebook(given: argparse.Namespace) -> int:
    if "roster" in given and not given.roster:
        raise CourseError(
            f"This export fills in a file from {given.format.title()}. Pass it as --roster, "
            "or set roster under [grading] in course.toml."
        )
    records, export = _start_export(given)
    if given.format == "moodle" and "is_default_roster" in given:
        export.notes.append(
            f"! A worksheet is for one assignment. Check that {given.roster} is for this one, "
            "or pass --roster."
        )
    elif "is_default_roster" in given:
        export.notes.append(
            f"! Check that {given.roster} is a fresh download. With an old one, the import can undo grades "
            "and excuses that were entered in Canvas since then."
        )
    inputs = [*given.grades.glob("grades.*"), *([given.roster] if "roster" in given else [])]
    if given.to.is_dir() or given.to.resolve() in map(Path.resolve, inputs):
        raise CourseError(f"{given.to} is a folder, or an input of this command. Name a new file with --to.")
    if given.format == "nbgrader":
        gradebooks.nbgrader(records, export)
    else:
        fill = gradebooks.canvas if given.format == "canvas" else gradebooks.moodle
        fill(records, Roster(given.roster), given.column, export)
    write_table(given.to, export.rows)
    return _report(export, given.to)


def _gradescope(given: argparse.Namespace) -> int:
    records, export = _start_export(given)
    for record in export.without_roster(records):
        write_results(record, given.to / record["student"] / record["assignment"] / "results.json")
    return _report(export, given.to)


def _similarity(given: argparse.Namespace) -> int:
    lab = open_lab(given.lab, given.root)
    for line in write_code(lab, read_results(given.grades, lab.id), given.to):
        print(printable(line))
    return 0


def _start_export(given: argparse.Namespace) -> tuple[list[Record], Export]:
    """Return the records to export, with one more record for each item that is marked by hand."""
    records = read_results(given.grades, given.lab)
    details, keep_existing = RunDetails.read(given.grades), "keep_existing" in given and given.keep_existing
    export = Export(
        notes=details.warnings, without_submission=details.without_submission, keep_existing=keep_existing
    )
    items: dict[tuple[str, str], list[Record]] = {}
    for record in records:
        for name in record.get("items", ()):
            if given.item in ("", name):
                items.setdefault((lab_of(record), name), []).append(item_record(record, name))
    if given.item and not items:
        raise CourseError(
            f"These grades have no item {given.item!r}. Declare it in course.toml, and run grade."
        )
    export.problems += [message for id, message in details.unused_marks if items and not id]
    has_one_column = given.format == "moodle" or ("column" in given and given.column)
    selected = [] if given.item else records
    for (lab, name), own in items.items():
        if has_one_column and not given.item:
            export.notes.append(f"{own[0]['item']} is exported separately, with --item {name}.")
            continue
        export.problems += [message for id, message in details.unused_marks if id == f"{lab}-{name}"]
        if given.item or any(has_grade(one) or "excused" in one for one in own):
            selected += own
        else:
            export.notes.append(f"{own[0]['item']} has no marks yet, and was left out.")
    return selected, export


def _report(export: Export, path: Path) -> int:
    for line in (*export.notes, *(f"! Not exported: {problem}" for problem in export.problems)):
        print(printable(line))
    print(f"Wrote {path}")
    return int(bool(export.problems))


def _autograder(given: argparse.Namespace) -> int:
    if not 1 <= given.timeout <= TIMEOUT_MAX:
        raise CourseError(f"--timeout is {given.timeout}, but Gradescope allows 1 to {TIMEOUT_MAX} minutes.")
    lab, settings = open_lab(given.lab, given.root), read_settings(given.root, file=given.settings)
    points = settings.maximum(lab)
    if settings.weights(lab.id) and not points:
        raise CourseError(NO_POINTS.format(lab.id))
    archive = write_autograder(
        lab, settings, given.settings or settings_file(given.root), given.to, given.budget, given.timeout
    )
    print(f"Upload {archive.name}, and set the autograder points to {points:g}.")
    print(
        f"In Gradescope's autograder settings, choose a timeout of {given.timeout} minutes or more, "
        "and a container with at least 1 CPU and 1.5 GB of memory."
    )
    print(
        f"The autograder stops after {given.timeout * CHECKING_SHARE:g} minutes, and keeps the points earned "
        f"so far. For slower programs, export it with a larger --timeout (up to {TIMEOUT_MAX})."
    )
    print("It uses the newest Python in Gradescope's image, which may be 3.11. See setup.sh to change that.")
    if settings.late_policy.slip_days:
        print("Warning: the autograder sees only one lab, so it applies no slip days.")
    print("It contains the solutions and the secret, and Gradescope usually cannot sandbox submissions.")
    return 0
