"""Rosters and gradebooks as other tools and people write them."""

from pathlib import Path

import pytest

from grading.lms.rosters.roster import Roster
from labkit.support.errors import CourseError
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401

WORKSHEET = "ID,B,C,D,E,F\n{0}101,Ada,,,6,\n{0}102,Ben,,,6,\n"


def read(tmp_path, text):
    (tmp_path / "class.csv").write_text(text, encoding="utf-8")
    return Roster(tmp_path / "class.csv")


def names(roster):
    return [roster.name(row) for row in roster.rows]


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("First name,Surname,Email\nAda,Okafor,a@x.edu", "Ada Okafor"),
        ("Vorname,Nachname,Matrikelnummer\nAda,Okafor,1", "Ada Okafor"),
        ("Name,Vorname,Matrikelnummer\nOkafor,Ada,1", "Ada Okafor"),
        ("Name,First name,Email\nAda Okafor,Ada,a@x.edu", "Ada Okafor"),
        ("First name,Efternamn,Email\nAda,Okafor,a@x.edu", "a@x.edu"),
        ("Last name,Email\nOkafor,a@x.edu", "a@x.edu"),
        ("ID,40312,,\nName,ID,Email,Group\nAda Okafor,1,a@x.edu,A", "Ada Okafor"),
        ("Name:,CS 425\nStudent,Time\nAda Okafor,", "Ada Okafor"),
        ('Name,Note\nAda Okafor,27" screen', "Ada Okafor"),
        ('Name,Note\n"Ada Okafor" ,x', "Ada Okafor"),
        ('Name,Note\nAda Okafor,"two\nlines"', "Ada Okafor"),
        pytest.param("Name,Note\nAda Okafor," + "x" * 140_000, "Ada Okafor", id="a long cell"),
        ("Student,ID,SIS User ID,Lab (1)\nPoints Possible,,,6\nAda Okafor,1,,5\nTotal,,,5", "Ada Okafor"),
        ("Name,ID\nAda Okafor,", "Ada Okafor"),
    ],
)
def test_the_one_student_is_read(tmp_path, text, name):
    assert names(read(tmp_path, text)) == [name]


@pytest.mark.parametrize("rows", ['"Ada,1\nBen,2', '"Ada,1\n"Berg, Ben",2', 'Ada,"1'])
def test_a_quotation_mark_that_swallows_a_line_is_refused(tmp_path, rows):
    with pytest.raises(CourseError, match="never closed"):
        read(tmp_path, f"Name,ID\n{rows}")


@pytest.mark.parametrize(("prefix", "is_moodle"), [("参加者", True), ("Participant ", True), ("S", False)])
def test_a_worksheet_is_recognized_in_any_language(tmp_path, prefix, is_moodle):
    assert read(tmp_path, WORKSHEET.format(prefix)).is_moodle == is_moodle


def test_a_total_below_a_worksheet_is_no_student(tmp_path):
    roster = read(tmp_path, WORKSHEET.format("Participant ") + "Total,,,,12,")
    assert (roster.is_moodle, len(roster.rows)) == (True, 2)


@pytest.mark.slow
def test_a_roster_without_names_is_reported_once(instructor):
    folders = (f"{name}_assignsubmission_file" for name in ("Ada Okafor_15", "Ben Berg_16"))
    write_files("in", {f"{folder}/a.ipynb": instructor.notebook(**SOLVED) for folder in folders})
    Path("class.csv").write_text("Etunimi,Sukunimi,Email\nAda,Okafor,a@x.edu\nBen,Berg,b@x.edu")
    printed = instructor.run("collect", "in", "--roster", "class.csv")
    assert (printed.count("class.csv"), "It has: Etunimi, Sukunimi, Email" in printed) == (1, True)


@pytest.mark.slow
def test_gradescopes_metadata_may_list_files_instead_of_folders(instructor):
    metadata = "9001.ipynb:\n  :submitters:\n  - :email: ada@x.edu\n  :created_at: 2027-02-01 22:58:00 Z\n"
    write_files("in", {"submission_metadata.yml": metadata, "9001.ipynb": instructor.notebook(**SOLVED)})
    assert "!" not in instructor.run("collect", "in")
    assert Path("submitted/ada@x.edu/90_tiny/timestamp.txt").read_text().startswith("2027-02-01 22:58")
