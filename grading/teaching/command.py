"""The ``labkit-grader`` subcommands that an instructor uses before and after grading.

``add_to`` declares them, and each runs the function of its name: ``labkit-grader init`` runs ``_init``, which
returns the exit status. The main parser supplies ``arguments.root``, the folder of the complete course.
"""

import argparse
import shlex
from collections.abc import Sequence
from pathlib import Path

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import (
    read_adaptation,
    read_hint_policy,
    read_scales,
    read_settings,
)
from grading.classroom.configuration.settings_labs import Item
from grading.classroom.last_run import RunDetails
from grading.classroom.records.page_files import FEEDBACK, OVERVIEW, OVERVIEW_PAGES
from grading.classroom.records.record import Record, lab_of
from grading.classroom.records.record_text import printable
from grading.classroom.records.safe_output import replacing
from grading.classroom.results import one_student, read_results, students_of
from grading.content.course import open_lab
from grading.content.source import source_text
from grading.lms.rosters.roster import Roster
from grading.teaching import feedback, marker_folders
from grading.teaching.class_folder import initialise, initialise_here
from grading.teaching.handouts.handout import hand_out
from grading.teaching.handouts.handout_solutions import release_solutions
from grading.teaching.marker_listing import folders_of
from grading.teaching.marker_oral_sheets import copy_oral_sheets
from grading.teaching.marker_roster import markers_in
from grading.teaching.marking import add_sheets
from grading.teaching.sample import write_sample
from grading.teaching.sample_project import sample_project_for
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError

SAMPLE_STEPS = """\
Created a sample class of {students} students. Try:

  cd {folder}
  labkit-grader handout handout --labs {lab}
  labkit-grader collect submissions.zip --lab {lab} --times times.csv
  labkit-grader grade submitted --out grades --jobs 2
  labkit-grader overview grades --roster gradebook.csv
  labkit-grader feedback grades --roster gradebook.csv
  labkit-grader export canvas grades --roster gradebook.csv --to import.csv"""
PROJECT_STEPS = """
Four of them also handed in a project. Its design document and oral check are marked by hand:

  labkit-grader collect project.zip --lab 24
  labkit-grader grade submitted --out grades --jobs 2
  labkit-grader export similarity grades --lab 24 --to similarity
  labkit-grader oral grades --lab 24 --roster gradebook.csv --jobs 2
  labkit-grader marks grades --lab 24 --markers Ann Ben --roster gradebook.csv
  cp -R filled-in/. marks
  labkit-grader grade submitted --out grades
  labkit-grader feedback grades --lab 24 --roster gradebook.csv
  labkit-grader export canvas grades --lab 24 --roster gradebook.csv --to import.csv

The oral command needs the sandbox, and takes several minutes.
The cp command stands in for the markers, who fill in the sheets in marks/."""


def add_to(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add this module's commands to a parser's subcommands."""
    parser = commands.add_parser("init", help="create course.toml and the course's secret")
    parser.add_argument("--settings", type=Path, metavar="FILE", help="the course.toml to use or create")
    parser.set_defaults(run=_init)

    parser = commands.add_parser("handout", help="create or update the folder that students get")
    add = parser.add_argument
    add("folder", type=Path, metavar="DIR")
    add(
        "--labs",
        nargs="+",
        default=[],
        metavar="LABS",
        help="labs to add, as in 01-05; a new handout has all",
    )
    add(
        "--solutions",
        nargs="+",
        default=[],
        metavar="LAB",
        help="solutions to add: a lab or notebook, as in 04a",
    )
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--replace", action="store_true", help="also replace edited files, and labs from another source")
    parser.set_defaults(run=_handout)

    parser = commands.add_parser("release", help="add solutions to any copy of the course")
    parser.add_argument("labs", metavar="LAB", nargs="+", help="a lab or a notebook, as in 04a")
    parser.add_argument("--to", metavar="COURSE", type=Path, help="the students' copy of the course")
    parser.set_defaults(run=_release)

    parser = commands.add_parser("marks", help="write a folder for each marker, with the work and the sheets")
    add = parser.add_argument
    add("grades", type=Path, metavar="GRADES", help="the --out folder of grade")
    add("--lab", required=True)
    add("--item", default="", metavar="NAME", help="only this item of the lab")
    add("--markers", nargs="+", default=[], metavar="NAME", help="divide the students among these")
    add(
        "--marker-column", metavar="HEADING", help="take each student's marker from this column of the roster"
    )
    add("--roster", type=Path, metavar="CSV", help="a class list, for the students' full names")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use; sheets go to marks/ beside it")
    parser.set_defaults(run=_marks)

    parser = commands.add_parser("feedback", help="write a feedback page for each student")
    add = parser.add_argument
    add("grades", type=Path, metavar="GRADES", help="the --out folder of grade; pages go to GRADES/feedback")
    add("--lab", default="", help="only this lab")
    add("--student", action="append", default=[], help="only this student: a name, email address or ID")
    add("--roster", type=Path, metavar="CSV", help="a class list, for the students' full names")
    add("--zip", type=Path, metavar="FILE", help="also write an archive to upload to Canvas or Moodle")
    parser.set_defaults(run=_feedback)

    parser = commands.add_parser("overview", help="write a page with the class's scores, flags and charts")
    add = parser.add_argument
    add("grades", type=Path, metavar="GRADES", help="the --out folder of grade; the page goes there")
    add("--lab", default="", help="only this lab")
    add("--roster", type=Path, metavar="CSV", help="a class list, for full names and missing submissions")
    parser.set_defaults(run=_overview)

    parser = commands.add_parser("sample", help="create a synthetic class to try these commands on")
    add = parser.add_argument
    add("folder", type=Path, metavar="DIR")
    add("--students", type=int, default=12, metavar="N", help="the size of the class (12)")
    add("--lab", default="01", help="the lab that they submit (01)")
    parser.set_defaults(run=_sample)


def _init(arguments: argparse.Namespace) -> int:
    if arguments.settings:
        lines = initialise(arguments.root, arguments.settings)
    else:
        lines = initialise_here(arguments.root)
    for line in lines:
        print(line)
    return 0


def _handout(arguments: argparse.Namespace) -> int:
    adaptation = read_adaptation(arguments.root, arguments.settings)
    hints = read_hint_policy(arguments.root, arguments.settings)
    lines = hand_out(
        arguments.root,
        arguments.folder,
        arguments.labs,
        arguments.solutions,
        hints,
        replace=arguments.replace,
        adaptation=adaptation,
        scales=read_scales(arguments.root, arguments.settings),
    )
    for line in lines:
        print(line)
    return 0


def _release(arguments: argparse.Namespace) -> int:
    for name in arguments.labs:
        print(release_solutions(arguments.root, name, arguments.to or arguments.root))
    return 0


def _marks(arguments: argparse.Namespace) -> int:
    """Prepare grading by hand: give each marker a folder with their students' work and CSV mark sheets."""
    lab = open_lab(arguments.lab, arguments.root)
    settings = read_settings(arguments.root, file=arguments.settings)
    items = _items_to_mark(settings, lab.id, arguments.item)
    records = read_results(arguments.grades, lab.id)
    roster = _read_roster(arguments)

    if not arguments.marker_column:
        markers = arguments.markers or ["marks"]  # by default, a single folder with this name
        assigned_markers = {}
    elif roster:
        markers = arguments.markers
        assigned_markers = markers_in(roster, arguments.marker_column, records)
    else:
        raise CourseError("--marker-column needs a roster. Pass --roster, or set roster in course.toml.")

    names = feedback.display_names(records, roster)
    for line in add_sheets(settings, items, records, names, markers, assigned_markers):
        print(printable(line))

    rubric_file = lab.own / "rubric.md"
    rubric = source_text(rubric_file) if rubric_file.is_file() else ""
    marker_folders.write_pages(settings, lab.id, records, names, rubric)
    for line in copy_oral_sheets(settings, lab.id, arguments.grades):
        print(printable(line))

    if folders := folders_of(settings, lab.id):
        folder_list = ", ".join(map(str, folders))
        print(f"Send each marker their folder, in which they open index.html: {folder_list}")
    print("Fill in the columns mark and comment, save each sheet as CSV UTF-8, put it back, and run grade.")
    return 0


def _items_to_mark(settings: Settings, lab_id: str, name: str) -> list[Item]:
    """Return the lab's hand-marked item with this name, or all of them if `name` is empty."""
    items = [item for item in settings.items(lab_id) if not name or item.name == name]
    if items:
        return items
    description = repr(name) if name else "to mark"
    example = name or "design"
    raise CourseError(
        f"Lab {lab_id} has no item {description}. Declare it in course.toml, and run grade:\n"
        f"[labs.{lab_id}.items]\n{example} = {{ max = 20 }}"
    )


def _read_roster(arguments: argparse.Namespace) -> Roster | None:
    return Roster(arguments.roster) if arguments.roster else None


def _feedback(arguments: argparse.Namespace) -> int:
    records = read_results(arguments.grades, arguments.lab)
    names = feedback.display_names(records, _read_roster(arguments))
    if arguments.student:
        students = {one_student(students_of(records), text) for text in arguments.student}
        records = [record for record in records if record["student"] in students]

    folder = arguments.grades / FEEDBACK
    details = RunDetails.read(arguments.grades)
    pages = feedback.write_pages(records, folder, names, details.title)
    print(f"Wrote {counted(len(pages), 'page')} to {folder}")
    _warn_of_unused_marks(records, details)

    if arguments.zip:
        feedback.write_archive(records, pages, arguments.zip)
        print(f"Wrote {arguments.zip}")
    return 0


def _warn_of_unused_marks(records: Sequence[Record], details: RunDetails) -> None:
    """Print the marks that grading left out, if they may belong to a hand-marked item of these records."""
    item_ids = {f"{lab_of(record)}-{name}" for record in records for name in record.get("items", ())}
    if not item_ids:
        return
    for item_id, message in details.unused_marks:
        is_item_unknown = not item_id
        if is_item_unknown or item_id in item_ids:
            print(printable(f"! Mark left out: {message}"))


def _overview(arguments: argparse.Namespace) -> int:
    from grading.teaching import overview  # pandas takes a second to import

    records = read_results(arguments.grades, arguments.lab)
    roster = _read_roster(arguments)
    details = RunDetails.read(arguments.grades)
    names = feedback.display_names(records, roster)
    # Write the linked pages to their own folder, so that they do not overwrite the pages in feedback/ that
    # the instructor is about to send to students.
    linked = feedback.write_pages(records, arguments.grades / OVERVIEW_PAGES, names, details.title)

    warnings = list(details.warnings)
    warnings += [f"Mark left out: {message}" for _, message in details.unused_marks]
    page = overview.page(records, roster, warnings, linked, details.title)
    path = arguments.grades / OVERVIEW
    with replacing(path) as file:
        file.write(page)
    print(f"Wrote {path}")
    return 0


def _sample(arguments: argparse.Namespace) -> int:
    lab = open_lab(arguments.lab, arguments.root)
    write_sample(lab, arguments.folder, arguments.students)
    print(
        SAMPLE_STEPS.format(
            students=arguments.students, folder=shlex.quote(str(arguments.folder)), lab=lab.id
        )
    )
    sample_has_project = sample_project_for(lab) is not None
    if sample_has_project:
        print(PROJECT_STEPS)
    return 0
