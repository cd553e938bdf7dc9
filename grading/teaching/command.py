"""The commands used before and after grading: init, handout, release, marks, feedback, overview, sample."""

from __future__ import annotations

import argparse
import shlex
from pathlib import Path
from typing import Any

from grading.classroom.record import lab_of
from grading.classroom.report import printable, replacing
from grading.classroom.results import RunDetails, one_student, read_results, students_of
from grading.classroom.settings import read_adaptation, read_hint_policy, read_settings
from grading.content.course import open_lab
from grading.lms.roster import Roster
from grading.teaching import feedback, marker_folders
from grading.teaching.class_folder import initialise, initialise_here
from grading.teaching.handout import hand_out, release_solutions
from grading.teaching.marking import add_sheets, markers_in
from grading.teaching.sample import write_sample
from grading.teaching.sample_project import project_beside
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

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


def add_to(commands: Any) -> None:
    """Add this module's commands to a parser's subcommands."""
    parser = commands.add_parser("init", help="create course.toml and the course's secret")
    parser.add_argument("--settings", type=Path, metavar="FILE", help="the course.toml to use or create")
    parser.add_argument("--new-secret", action="store_true", help="do not copy the secret of the clone")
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


def _init(given: argparse.Namespace) -> int:
    root, file = given.root, given.settings
    for line in initialise(root, file) if file else initialise_here(root, new_secret=given.new_secret):
        print(line)
    return 0


def _handout(given: argparse.Namespace) -> int:
    adaptation = read_adaptation(given.root, given.settings)
    hints = read_hint_policy(given.root, given.settings)
    for line in hand_out(
        given.root,
        given.folder,
        given.labs,
        given.solutions,
        hints,
        replace=given.replace,
        adaptation=adaptation,
    ):
        print(line)
    return 0


def _release(given: argparse.Namespace) -> int:
    for name in given.labs:
        print(release_solutions(given.root, name, given.to or given.root))
    return 0


def _marks(given: argparse.Namespace) -> int:
    lab, settings = open_lab(given.lab, given.root), read_settings(given.root, file=given.settings)
    items = [item for item in settings.items(lab.id) if given.item in ("", item.name)]
    if not items:
        raise CourseError(
            f"Lab {lab.id} has no item {f'{given.item!r}' if given.item else 'to mark'}. Declare it in "
            f"course.toml, and run grade:\n[labs.{lab.id}.items]\n{given.item or 'design'} = {{ max = 20 }}"
        )
    records = read_results(given.grades, lab.id)
    roster = Roster(given.roster) if given.roster else None
    if not given.marker_column:
        markers, assigned = given.markers or ["marks"], {}
    elif roster:
        markers, assigned = given.markers, markers_in(roster, given.marker_column, records)
    else:
        raise CourseError("--marker-column needs a roster. Pass --roster, or set roster in course.toml.")
    names = feedback.display_names(records, roster)
    for line in add_sheets(settings, items, records, names, markers, assigned):
        print(printable(line))
    rubric_file = lab.own / "rubric.md"
    rubric = rubric_file.read_text(encoding="utf-8") if rubric_file.is_file() else ""
    marker_folders.write_pages(settings, lab.id, records, names, rubric)
    for line in marker_folders.copy_oral_sheets(settings, lab.id, given.grades):
        print(printable(line))
    if folders := marker_folders.folders_of(settings, lab.id):
        print(f"Send each marker their folder, in which they open index.html: {', '.join(map(str, folders))}")
    print("Fill in the columns mark and comment, save each sheet as CSV UTF-8, put it back, and run grade.")
    return 0


def _feedback(given: argparse.Namespace) -> int:
    records, folder = read_results(given.grades, given.lab), given.grades / "feedback"
    names = feedback.display_names(records, Roster(given.roster) if given.roster else None)
    if chosen := {one_student(students_of(records), text) for text in given.student}:
        records = [record for record in records if record["student"] in chosen]
    details = RunDetails.read(given.grades)
    pages = feedback.write_pages(records, folder, names, details.title)
    print(f"Wrote {counted(len(pages), 'page')} to {folder}")
    items = {f"{lab_of(record)}-{name}" for record in records for name in record.get("items", ())}
    for id, message in details.unused_marks:
        if id in items or (items and not id):
            print(printable(f"! Mark left out: {message}"))
    if given.zip:
        feedback.write_archive(records, pages, given.zip)
        print(f"Wrote {given.zip}")
    return 0


def _overview(given: argparse.Namespace) -> int:
    from grading.teaching import overview  # pandas takes a second to import

    records, roster = read_results(given.grades, given.lab), Roster(given.roster) if given.roster else None
    details = RunDetails.read(given.grades)
    # Write the linked pages to their own folder, so that they do not overwrite the pages in feedback/ that
    # the instructor is about to send to students.
    linked = feedback.write_pages(
        records, given.grades / overview.PAGES, feedback.display_names(records, roster), details.title
    )
    warnings = [*details.warnings, *(f"Mark left out: {message}" for _, message in details.unused_marks)]
    page = overview.page(records, roster, warnings, linked, details.title)
    with replacing(given.grades / "overview.html") as file:
        file.write(page)
    print(f"Wrote {given.grades / 'overview.html'}")
    return 0


def _sample(given: argparse.Namespace) -> int:
    lab = open_lab(given.lab, given.root)
    write_sample(lab, given.folder, given.students)
    print(SAMPLE_STEPS.format(students=given.students, folder=shlex.quote(str(given.folder)), lab=lab.id))
    if project_beside(lab):
        print(PROJECT_STEPS)
    return 0
