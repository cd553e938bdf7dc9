"""Times as services and people write them, dates without a time, and students' own due dates."""

import json
from datetime import UTC, datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from grading.classroom.reading.timestamps import parse_time
from tests.grading.lms.collect_runs import SETTINGS, full  # noqa: F401
from tests.testkit.instructor import instructor, write_files  # noqa: F401

pytestmark = pytest.mark.slow

WORKSHEET = (
    "Identifier,Full name,Status,Grade,Maximum grade,Due date,Last modified (submission)\n"
    'Participant 71,Ada,"{status}",,6.00,"{due}","Wednesday, 3 February 2027, 9:00 AM"\n'
)
MOODLE_FILE = "Ada_71_assignsubmission_file/a.ipynb"
FRIDAY, MONDAY = "Friday, 5 February 2027, 11:59 PM", "Monday, 1 February 2027, 11:59 PM"


def result(instructor):
    """Grade the only student, and return their score and flags."""
    instructor.grade()
    (row,) = instructor.table().values()
    return float(row["score"]), row["flags"]


def collect(instructor, files, times):
    write_files(".", {"times": times})
    instructor.run("collect", write_files("in", files), "--times", "times")
    return result(instructor)


@pytest.mark.parametrize(
    "text",
    [
        "Feb 13, 2027 815 PM",
        "13 February 2027 815 PM",
        "13 February 2027 2015",
        "13 Feb. 2027 20_15",
        "February 13th, 2027 at 8:15\u202fp.m.",
        "Sat, 13 Feb 2027 20:15:00 GMT",
        "Samstag, 13. Februar 2027 um 20:15 Uhr",
        "samedi 13 février 2027 à 20 h 15",
        "13 de febrero de 2027 815 p. m.",
        "terça-feira, 13 de fevereiro de 2027 às 20:15",
        "13-Feb-2027 20:15",
        "13.02.2027 20.15",
        "13/02/2027 20:15",
        "2/13/2027 8:15 PM",
        "2027/02/13 20:15",
        "2027-02-13 20.15",
        "2027/02/13 9:15:00 PM GMT+1",
        "13 Feb 2027 14:45 UTC-05:30",
        "2027-02-13 12:15:00 -0800",
    ],
)
def test_a_time_with_one_reading_is_read(text):
    assert parse_time(text, UTC) == (datetime(2027, 2, 13, 20, 15, tzinfo=UTC), "")


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("01/02/2027 20:15", "could start with the day or with the month"),
        ("1-2-2027", "could start with the day or with the month"),
        ("13/02/27 20:15", "has a two-digit year"),
        ("2027-02-13 20:15 CST", "has the unknown time zone CST"),
        ("1 jui 2027 20:15", "is not a time"),
        ("1 lutego 2027 20:15", "is not a time"),
        ("46419.5", "is not a time"),
    ],
)
def test_an_ambiguous_or_unknown_time_is_not_guessed(text, cause):
    when, warning = parse_time(text, UTC)
    assert when is None
    assert cause in warning


def test_an_abbreviation_of_the_courses_own_zone_is_read():
    expected = datetime(2027, 2, 13, 20, 15, tzinfo=UTC)
    assert parse_time("2027-02-13 14:15 CST", ZoneInfo("America/Chicago")) == (expected, "")


@pytest.mark.parametrize("time", ["02 February 2027 815 PM", "2 février 2027 2015"])
def test_brightspace_times_need_not_be_american(instructor, full, time):
    instructor.run("collect", write_files("in", {f"101-77 - Ada Lee - {time}/a.ipynb": full}))
    assert result(instructor) == (3, "")


@pytest.mark.parametrize(
    ("day", "due", "score", "is_flagged"),
    [
        ("2027-02-01", "23:59", 6, False),
        ("1 February 2027", "23:59", 6, False),
        ("2027-01-31", "17:00", 6, False),
        ("2027-02-01", "17:00", 6, True),
        ("2027-02-02", "23:59", 3, False),
        ("02.02.2027", "17:00", 3, True),
    ],
)
def test_a_date_without_a_time_is_flagged_only_if_the_time_matters(
    instructor, full, day, due, score, is_flagged
):
    Path("course.toml").write_text(SETTINGS.replace("23:59", due))
    found, flags = collect(instructor, {"ada.ipynb": full}, f"Student,Time\nada,{day}")
    assert (found, "only the day" in flags, bool(flags)) == (score, is_flagged, is_flagged)


@pytest.mark.parametrize(
    ("status", "due", "score", "flag"),
    [
        ("Submitted", FRIDAY, 6, "2027-02-05 23:59, was used instead of 2027-02-01 23:59"),
        (f"Submitted - Extension granted until: {FRIDAY} - Graded", MONDAY, 6, "was used instead"),
        ("Submitted", "2027-02-02", 3, "was used instead"),
        ("Submitted", "05/02/2027", 0, "'05/02/2027', is not a time"),
        ("Submitted", MONDAY, 0, ""),
        ("Submitted", "2027-01-01", 0, ""),
    ],
)
def test_a_due_date_in_the_worksheet_is_an_extension(instructor, full, status, due, score, flag):
    found, flags = collect(instructor, {MOODLE_FILE: full}, WORKSHEET.format(status=status, due=due))
    assert (found, bool(flags)) == (score, bool(flag))
    assert flag in flags


@pytest.mark.parametrize(
    ("heading", "cell", "score", "flag"),
    [
        ("Due Date (local time)", "2027-02-05 23:59", 6, "was used instead"),
        ("new_deadline", "2027-02-05", 6, "was used instead"),
        ("Extension granted until", "5 Feb 2027", 6, "was used instead"),
        ("Extension (days)", "4", 0, "'4', is not a time"),
        ("Extension?", "No", 0, ""),
        ("Overdue", "yes", 0, ""),
    ],
)
def test_an_extension_is_noticed_under_other_headings(instructor, full, heading, cell, score, flag):
    times = f"Student,Time,{heading}\nada,2027-02-03 09:00,{cell}"
    found, flags = collect(instructor, {"ada.ipynb": full}, times)
    assert (found, bool(flags)) == (score, bool(flag))
    assert flag in flags


def test_an_own_due_date_is_noticed_at_export_then_kept_and_confirmed(instructor, full):
    assert collect(instructor, {MOODLE_FILE: full}, WORKSHEET.format(status="", due=MONDAY)) == (0, "")
    export = ["export", "moodle", "grades", "--roster", "times", "--to", "upload.csv"]
    assert "later due date" not in instructor.run(*export)
    Path("times").write_text(WORKSHEET.format(status="", due=FRIDAY))
    assert "a guess: Ada was graded as late, but has a later due date" in instructor.run(*export, status=1)
    instructor.run("collect", "in", "--times", "times")
    instructor.run("collect", "in")
    Path("course.toml").write_text(SETTINGS + "[labs.90.extensions]\nAda = 2027-02-05")
    assert result(instructor) == (6, "")


def test_canvas_lists_each_students_due_date(instructor, full):
    row = {"user_id": 481, "submitted_at": "2027-02-03T08:00:00Z", "cached_due_date": "2027-02-05T22:59:00Z"}
    score, flags = collect(instructor, {"leeada_481_9001_a.ipynb": full}, json.dumps([row]))
    assert score == 6
    assert "2027-02-05 23:59, was used instead" in flags
