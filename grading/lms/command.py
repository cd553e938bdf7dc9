"""Command-line handling for ``export``, which writes grades for other systems. Also registers ``collect``.

Each command's function returns the exit status.
"""

import argparse
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from grading.classroom.configuration.settings import read_settings, settings_file
from grading.classroom.last_run import RunDetails
from grading.classroom.records.record import Record
from grading.classroom.records.record_text import printable
from grading.classroom.records.safe_output import has_headings, require_replaceable
from grading.classroom.records.tables import write_table
from grading.classroom.results import NO_POINTS, read_results
from grading.content.backups import keep_backup
from grading.content.course import open_lab
from grading.lms import collect_command
from grading.lms.autograder import CHECKING_SHARE
from grading.lms.autograder_archive import TIMEOUT, TIMEOUT_MAX, write_autograder
from grading.lms.exporting import gradebooks
from grading.lms.exporting.export import Export
from grading.lms.exporting.export_log import ExportLog
from grading.lms.exporting.export_selection import select_item, select_labs
from grading.lms.exporting.gradescope import is_results_file, write_results
from grading.lms.exporting.similarity import write_code
from grading.lms.rosters.roster import Roster
from labkit.support.errors import CourseError
from labkit.testing.verdicts.trials import BUDGETS


def add_to(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add ``collect`` and ``export`` to a parser's subcommands."""
    collect_command.add_to(commands)

    parser = commands.add_parser("export", help="write grades for Canvas, Moodle, Gradescope or nbgrader")
    formats = parser.add_subparsers(required=True, metavar="FORMAT")
    canvas = _add_grade_format(formats, "canvas", _export_gradebook, "a gradebook to import")
    _add_roster_options(canvas, "the gradebook that Canvas exports")
    moodle = _add_grade_format(formats, "moodle", _export_gradebook, "a grading worksheet to upload")
    _add_roster_options(moodle, "the assignment's grading worksheet")
    _add_grade_format(formats, "nbgrader", _export_gradebook, "the CSV file that nbgrader exports")
    _add_grade_format(
        formats, "gradescope", _export_gradescope, "a folder with each submission's results.json"
    )

    parser = formats.add_parser("autograder", help="a Gradescope autograder for one lab")
    add = parser.add_argument
    add("--lab", required=True)
    add("--to", type=Path, required=True, metavar="DIR", help="a new folder; DIR.zip is the file to upload")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--budget", choices=tuple(BUDGETS), help="how many runs each check makes; overrides course.toml")
    add("--timeout", type=int, default=TIMEOUT, metavar="MINUTES", help=f"Gradescope's timeout ({TIMEOUT})")
    parser.set_defaults(run=_export_autograder)

    parser = formats.add_parser("similarity", help="each student's own code, for JPlag, MOSS or Dolos")
    add = parser.add_argument
    add("grades", type=Path, metavar="GRADES", help="the --out folder of grade")
    add("--lab", required=True)
    add("--to", type=Path, required=True, metavar="DIR", help="a new folder")
    parser.set_defaults(run=_export_similarity)


def _add_grade_format(
    formats: argparse._SubParsersAction[argparse.ArgumentParser],
    name: str,
    run: Callable[[argparse.Namespace], int],
    output_help: str,
) -> argparse.ArgumentParser:
    """Add ``export NAME``, and return its parser."""
    parser = formats.add_parser(name, help=output_help)
    add = parser.add_argument
    add("grades", type=Path, metavar="GRADES", help="the --out folder of grade")
    add("--to", type=Path, required=True, metavar="PATH", help=output_help)
    add("--lab", default="", help="only this lab")
    add("--item", default="", metavar="NAME", help="only this item that is marked by hand")
    parser.set_defaults(run=run, format=name, column="", replace=False)
    return parser


def _add_roster_options(parser: argparse.ArgumentParser, roster_help: str) -> None:
    """Add the options of a format that fills in a roster downloaded from the other system."""
    add = parser.add_argument
    add("--roster", type=Path, metavar="CSV", help=f"{roster_help} (default: roster in course.toml)")
    add("--column", default="", metavar="NAME", help="the column to fill in, if it is not found")
    add("--replace", action="store_true", help="also overwrite the grades that differ in the gradebook")


def _export_gradebook(args: argparse.Namespace) -> int:
    needs_roster = args.format != "nbgrader"
    if needs_roster and not args.roster:
        raise CourseError(
            f"This export fills in a file from {args.format.title()}. Pass it as --roster, "
            "or set roster under [grading] in course.toml."
        )
    records, export = _start_export(args)
    has_default_roster = "is_default_roster" in args  # set by ``grading.__main__``
    if has_default_roster and args.format == "moodle":
        export.notes.append(
            f"! A worksheet is for one assignment. Check that {args.roster} is for this one, "
            "or pass --roster."
        )

    inputs = list(args.grades.glob("grades.*"))
    if needs_roster:
        inputs.append(args.roster)
    if args.to.is_dir() or args.to.resolve() in map(Path.resolve, inputs):
        raise CourseError(f"{args.to} is a folder, or an input of this command. Name a new file with --to.")

    if args.format == "nbgrader":
        gradebooks.nbgrader(records, export)
        _write_gradebook(export, args.to)
    else:
        fill = gradebooks.canvas if args.format == "canvas" else gradebooks.moodle
        fill(records, Roster(args.roster), args.column, export)
        log = ExportLog(args.grades, args.format, args.roster)
        log.require_fresh(export)
        _write_gradebook(export, args.to)
        log.add(export, args.to)
    return _report(export, args.to)


def _write_gradebook(export: Export, path: Path) -> None:
    """Write the export. An earlier gradebook may be a download or have edits, so it is backed up."""
    require_replaceable(
        path, lambda old: has_headings(old, export.rows[0][:2]) or gradebooks.is_gradebook(old)
    )
    previous = path.read_bytes() if path.is_file() else b""
    backup = keep_backup(path, previous) if previous else None
    write_table(path, export.rows)
    if backup and previous == path.read_bytes():
        backup.unlink()
    elif backup:
        export.notes.append(f"The previous {path.name} is now {backup}")


def _export_gradescope(args: argparse.Namespace) -> int:
    records, export = _start_export(args)
    by_path = {
        args.to / record["student"] / record["assignment"] / "results.json": record
        for record in export.without_roster(records)
    }
    for path in by_path:
        require_replaceable(path, is_results_file)
    for path, record in by_path.items():
        write_results(record, path)
    return _report(export, args.to)


def _export_similarity(args: argparse.Namespace) -> int:
    lab = open_lab(args.lab, args.root)
    for line in write_code(lab, read_results(args.grades, lab.id), args.to):
        print(printable(line))
    return 0


def _start_export(args: argparse.Namespace) -> tuple[list[Record], Export]:
    """Return the records to export, and an ``Export`` that holds the messages for the instructor so far."""
    records = read_results(args.grades, args.lab)
    details = RunDetails.read(args.grades)
    export = Export(
        notes=details.warnings,
        without_submission=details.without_submission,
        may_replace=args.replace,
    )

    if args.item:
        return select_item(records, args.item, details, export), export
    has_one_column = args.format == "moodle" or bool(args.column)
    return select_labs(records, details, export, has_one_column=has_one_column), export


def _report(export: Export, path: Path) -> int:
    for note in export.notes:
        print(printable(note))
    for problem in export.problems:
        print(printable(f"! Not exported: {problem}"))
    print(f"Wrote {path}")
    return 1 if export.problems else 0


def _export_autograder(args: argparse.Namespace) -> int:
    if not 1 <= args.timeout <= TIMEOUT_MAX:
        raise CourseError(f"--timeout is {args.timeout}, but Gradescope allows 1 to {TIMEOUT_MAX} minutes.")
    lab = open_lab(args.lab, args.root)
    settings = read_settings(args.root, file=args.settings)
    points = settings.maximum(lab)
    is_reweighted = bool(settings.weights(lab.id))
    if is_reweighted and not points:
        raise CourseError(NO_POINTS.format(lab.id))

    settings_path = args.settings or settings_file(args.root)
    settings = replace(settings, budget=args.budget or settings.budget)
    archive = write_autograder(lab, settings, settings_path, args.to, args.timeout)

    print(f"Upload {archive.name}, and set the autograder points to {points:g}.")
    print(
        f"In Gradescope's autograder settings, choose a timeout of {args.timeout} minutes or more, "
        "and a container with at least 1 CPU and 1.5 GB of memory."
    )
    print(
        f"The autograder stops after {args.timeout * CHECKING_SHARE:g} minutes, and keeps the points earned "
        f"so far. For slower programs, export it with a larger --timeout (up to {TIMEOUT_MAX})."
    )
    if settings.late_policy.slip_days:
        print("Warning: the autograder sees only one lab, so it applies no slip days.")
    print("It has no extensions or adjustments from course.toml. Grant those in Gradescope.")
    return 0
