"""Each marker gets a folder that can be sent as it is, and the roster can say who marks whom."""

import csv
import json
import re
import shutil
from pathlib import Path
from urllib.parse import unquote

import pytest

from grading.classroom.configuration.settings import read_settings
from grading.teaching.marker_folders import write_pages
from grading.teaching.marker_oral_sheets import copy_oral_sheets
from grading.teaching.marking import add_sheets
from tests.testkit.instructor import LAB, SOLVED, instructor, lines, write_files  # noqa: F401
from tests.testkit.updates import snapshot

pytestmark = pytest.mark.slow

SETTINGS = '[grading]\nroster = "class.csv"\n[labs.90.items]\ndesign = { max = 20 }\noral = { max = 5 }\n'
ROSTER = "Name,Username,TA\nAda Okafor,ada,Ann\nAdam Novak,adam,Ben\nCem Kaya,cem, ann \n"
MARKS = ("marks", "grades", "--lab", "90")
BY_COLUMN = (*MARKS, "--marker-column", "TA")
ANN, BEN = Path("marks/lab90-Ann"), Path("marks/lab90-Ben")


@pytest.fixture
def teacher(instructor):
    write_files(".", {"course.toml": SETTINGS, "class.csv": ROSTER})
    write_files(
        instructor.lab.own, {"rubric.md": "# Rubric\n\n| Part | Points |\n|---|---|\n| Safety | 6 |\n"}
    )
    for student in ("ada", "adam", "cem"):
        instructor.submit(student, **SOLVED)
    instructor.grade()
    return instructor


def prepare_oral(teacher, *stems):
    """Write oral sheets, and distribute them as the oral command does."""
    files = {f"{to}/{stem}.html": f"{to} {stem}" for stem in stems for to in ("student", "examiner")}
    write_files("grades/oral/90", files)
    return list(copy_oral_sheets(read_settings(teacher.lab.lab.root), "90", Path("grades")))


def students_in(folder):
    return [row[0] for row in csv.reader(lines(next(folder.glob("90-oral-*.csv"))))][1:]


def reachable(page, seen):
    seen.add(page)
    for link in re.findall(r'href="([^#"]+)"', page.read_text(encoding="utf-8")):
        if (target := (page.parent / unquote(link)).resolve()) not in seen:
            reachable(target, seen)
    return seen


@pytest.mark.parametrize("is_oral_first", [True, False])
def test_a_folder_has_everything_about_its_students_and_nothing_about_others(
    teacher, is_oral_first, tmp_path
):
    if not is_oral_first:
        teacher.run(*BY_COLUMN)
    prepare_oral(teacher, "ada", "ada.attempt-2", "adam")
    if is_oral_first:
        assert "has oral sheets for 1 of 2 students" in teacher.run(*BY_COLUMN)
    sent = Path(shutil.move(ANN, tmp_path / "sent")).resolve()
    content = snapshot(sent)
    oral = {
        f"oral/{to}/ada{attempt}.html" for to in ("student", "examiner") for attempt in ("", ".attempt-2")
    }
    pages = {"index.html", "rubric.html", "oral/index.html"}
    assert content.keys() == {*pages, *oral, "90-design-Ann.csv", "90-oral-Ann.csv"}
    assert reachable(sent / "index.html", set()) == {sent / name for name in (*pages, *oral)}
    assert not [name for name, data in content.items() if b"adam" in data.lower()]
    assert (b"<td>Safety</td>" in content["rubric.html"], b"Cem Kaya" in content["index.html"]) == (
        True,
        True,
    )


def test_a_marker_sees_flags_about_marks_but_not_those_that_name_other_students(teacher):
    write_files("submitted", {f"ada/.{LAB}.json": json.dumps({"notes": "this may be the work of adam"})})
    write_files(ANN, {"90-oral-Ann.csv": "student_id,mark,comment\nada,,Later.\n"})
    assert "the work of adam" in teacher.grade()
    teacher.run(*BY_COLUMN)
    page = (ANN / "index.html").read_text()
    assert ("a comment, but no mark" in page, "adam" in page) == (True, False)


def test_a_returned_folder_counts_and_is_never_overwritten(teacher):
    teacher.run(*BY_COLUMN)
    prepare_oral(teacher, "ada")
    filled = (ANN / "90-oral-Ann.csv").read_bytes().replace(b"Okafor,,", b"Okafor,4,")
    (ANN / "90-oral-Ann - 90-oral-Ann.csv").write_bytes(filled)  # as Google Sheets names a download
    assert "(oral: 4 of 5)" in teacher.grade()
    before = snapshot(ANN).items()
    teacher.run(*BY_COLUMN)
    assert {one for one in before if one[0].endswith(".csv")} <= snapshot(ANN).items()
    assert len(before) == len(snapshot(ANN))


def test_a_student_who_gets_another_marker_leaves_the_first_folder(teacher):
    prepare_oral(teacher, "adam")
    teacher.run(*BY_COLUMN)
    write_files(".", {"class.csv": ROSTER.replace("Ben", "Ann")})
    assert "! The roster names Ann, but adam stays on" in teacher.run(*BY_COLUMN)
    for sheet in BEN.glob("*.csv"):
        sheet.unlink()
    teacher.run(*BY_COLUMN)
    assert not [name for name, data in snapshot(BEN).items() if b"adam" in data.lower()]
    assert (ANN / "oral/examiner/adam.html").read_text() == "examiner adam"


def test_a_group_has_one_marker_and_shares_its_oral_sheets(teacher):
    write_files("submitted", {f"{id}/.{LAB}.json": json.dumps({"group": "Team 1"}) for id in ("ada", "adam")})
    teacher.grade()
    assert "ada, adam are one group" in teacher.run(*BY_COLUMN, status=2)
    write_files(".", {"class.csv": ROSTER.replace("Ben", "")})
    teacher.run(*BY_COLUMN)
    assert prepare_oral(teacher, "ada") == [f"{ANN / 'oral'} has oral sheets for 2 of 3 students."]


@pytest.mark.parametrize("command", [BY_COLUMN, (*MARKS, "--markers", "Ben")])
def test_a_late_member_of_a_group_goes_to_its_marker(teacher, command):
    teacher.run(*BY_COLUMN)
    teacher.submit("dee", **SOLVED)
    write_files("submitted", {f"{id}/.{LAB}.json": json.dumps({"group": "Team 1"}) for id in ("ada", "dee")})
    teacher.grade()
    teacher.run(*command)
    assert lines(ANN / "90-oral-Ann-2.csv")[1].startswith("dee,")
    assert len(list(BEN.glob("*.csv"))) == 2


def test_a_sheet_in_another_markers_folder_counts_but_gets_a_warning(teacher):
    assert "list the same students" not in teacher.run(*BY_COLUMN) + teacher.run(*BY_COLUMN)
    write_files(ANN, {"90-oral-Ben.csv": "student_id,mark\nadam,3\n"})
    assert "(oral: 3 of 5)" in teacher.grade()
    assert "90-oral in lab90-Ann and lab90-Ben list the same students" in teacher.run(*BY_COLUMN)


def test_a_file_beside_the_folders_is_reported_and_gives_no_mark(teacher):
    teacher.run(*BY_COLUMN)
    design = "student_id,mark,grade_item\nada,4,Lab 90 design\n"
    write_files("marks", {"lab90-oral.csv": design, "lab90-Ann.zip": "PK"})
    printed = teacher.grade(status=1)
    assert "lab90-oral.csv: it is not in the folder of an item or of a marker" in printed
    assert "lab90-Ann.zip is an archive" in printed
    assert "points" not in teacher.records()["ada"]["items"]["oral"]
    assert "has oral sheets for 1 of 2 students" in prepare_oral(teacher, "ada")[0]


def test_the_sheets_and_pages_of_one_item_can_be_written_without_the_command(teacher):
    settings, records = read_settings(teacher.lab.lab.root), list(teacher.records().values())
    names = {record["student"]: record["student"].title() for record in records}
    assert len(list(add_sheets(settings, [settings.items("90")[1]], records, names, ["Ann", "Ben"], {}))) == 2
    write_pages(settings, "90", records, names)
    assert (students_in(BEN), "Adam" in (BEN / "index.html").read_text()) == (["adam"], True)


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("Ben", "", "no marker for adam"),
        ("Ben", "-", "no marker for adam"),
        ("Ben", "#N/A", "no marker for adam"),
        ("Ben", "#REF!", "no marker for adam"),
        ("Adam Novak,adam,Ben\n", "", "no marker for adam"),
        ("Ben\n", "Ben\nAdam Novak,adam,Ann\n", "no marker for adam"),
        ("Ben", "Ann?", "would share a folder"),
        (",TA", ",Tutor", "has no column 'TA'"),
        (",TA", ",TA,ta", "two columns 'TA'"),
    ],
)
def test_a_marker_is_never_guessed(teacher, old, new, said):
    write_files(".", {"class.csv": ROSTER.replace(old, new)})
    assert said in teacher.run(*BY_COLUMN, status=2)
    assert not Path("marks").exists()


def test_an_accent_may_be_typed_in_either_unicode_form(teacher):
    write_files(".", {"class.csv": ROSTER.replace("Ann", "Jo\u0308rg").replace("ann", "Jörg")})
    teacher.run(*BY_COLUMN)
    assert students_in(Path("marks/lab90-Jörg")) == ["ada", "cem"]
    Path("marks/lab90-Jörg").rename("marks/lab90-Jo\u0308rg")  # as it may come back from macOS
    assert "! The roster names" not in teacher.run(*BY_COLUMN)


def test_markers_take_the_students_that_the_column_leaves_and_a_value_is_no_path(teacher):
    write_files(".", {"class.csv": ROSTER.replace("Ben", "").replace(" ann ", "../CS 425: A/B")})
    teacher.run(*BY_COLUMN, "--markers", "Dee")
    assert {folder.name: students_in(folder) for folder in Path("marks").iterdir()} == {
        "lab90-Ann": ["ada"],
        "lab90-Dee": ["adam"],
        "lab90-CS 425 A B": ["cem"],
    }


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("90-design-Ann.csv", "has rows for 90-oral, but is named after 90-design"),
        ("25-oral-Ann.csv", "is not named after one of its items"),
        ("done.csv", "is not named after one of its items"),
        ("done.xlsx", "is not a CSV file"),
    ],
)
def test_a_sheet_that_is_saved_under_another_name_is_left_out(teacher, name, said):
    teacher.run(*BY_COLUMN)
    (ANN / name).write_bytes((ANN / "90-oral-Ann.csv").read_bytes().replace(b"Okafor,,", b"Okafor,4,"))
    assert said in teacher.grade(status=1)
    assert not any("points" in item for item in teacher.records()["ada"]["items"].values())
    assert said in teacher.run(*BY_COLUMN, status=2)
    assert said in prepare_oral(teacher, "ada")[0]


def test_every_command_uses_the_roster_in_the_settings_unless_another_is_passed(teacher):
    write_files(".", {"class.csv": "Student,ID,SIS Login ID\nAda Okafor,1,ada\nAdam,2,adam\nCem,3,cem\n"})
    write_files(
        ".", {"other.csv": "Name,Username\nAda Other,ada\n", "new/cem.ipynb": teacher.notebook(**SOLVED)}
    )
    for command, written in (
        ("feedback grades", "grades/feedback/ada.html"),
        ("overview grades", "grades/overview.html"),
        ("export canvas grades --to out.csv", "out.csv"),
    ):
        assert "Using the roster class.csv" in teacher.run(*command.split())
        assert "Ada Okafor" in Path(written).read_text()
    assert "No submission so far from: Ada Okafor" in teacher.run("collect", "new", "--to", "more")
    assert "an input of this command" in teacher.run(
        "export", "canvas", "grades", "--to", "class.csv", status=2
    )
    Path("class.csv").unlink()
    for command in (("feedback", "grades"), ("oral", "grades", "--lab", "90")):
        assert "course.toml names the roster class.csv" in teacher.run(*command, status=2)
    teacher.run("feedback", "grades", "--roster", "other.csv")
    assert "Ada Other" in Path("grades/feedback/ada.html").read_text()


def test_a_worksheet_from_the_settings_gets_a_warning(teacher):
    rows = "".join(f"Participant {n},{id},,,6.00,-\n" for n, id in enumerate(("ada", "adam", "cem"), 1))
    write_files(".", {"class.csv": f"Identifier,Full name,Status,Grade,Maximum grade,Modified\n{rows}"})
    command = ("export", "moodle", "grades", "--to", "out.csv")
    assert "! A worksheet is for one assignment" in teacher.run(*command)
    assert "for one assignment" not in teacher.run(*command, "--roster", "class.csv")


def test_a_missing_or_invalid_roster_setting_is_explained(teacher):
    write_files(".", {"course.toml": SETTINGS.replace('"class.csv"', "1")})
    assert "roster is 1; it must be a file name" in teacher.run("feedback", "grades", status=2)
    write_files(".", {"course.toml": SETTINGS.replace("roster", "# roster")})
    teacher.grade()
    assert "Pass it as --roster" in teacher.run("export", "canvas", "grades", "--to", "out.csv", status=2)
    assert "needs a roster" in teacher.run(*BY_COLUMN, status=2)


@pytest.mark.parametrize(
    "names", [("शिक्षक", "शिक्षिका"), ("น้ำฝน", "ஆசிரியர்"), ("حَسَن", "حُسْن"), ("علی\u200cرضا", "ශ්\u200dරී")]
)
@pytest.mark.parametrize("is_by_column", [True, False])
def test_a_markers_name_keeps_its_combining_marks(teacher, names, is_by_column):
    write_files(".", {"class.csv": re.sub("[Aa]nn", names[0], ROSTER).replace("Ben", names[1])})
    command = BY_COLUMN if is_by_column else (*MARKS, "--markers", *names)
    teacher.run(*command)
    assert [students_in(Path(f"marks/lab90-{name}")) for name in names] == [["ada", "cem"], ["adam"]]


def test_a_marker_keeps_the_folder_that_an_earlier_release_named(teacher):
    legacy = write_files(Path("marks/lab90-श क षक"), {"90-oral-श क षक.csv": "student_id,mark\nada,4\n"})
    write_files(".", {"class.csv": re.sub("[Aa]nn", "शिक्षक", ROSTER).replace("Ben", "शिक्षकी")})
    assert "(oral: 4 of 5)" in teacher.grade()
    assert "! " not in teacher.run(*BY_COLUMN)
    assert set(Path("marks").iterdir()) == {legacy, Path("marks/lab90-शिक्षकी")}
    assert [row.split(",")[0] for row in lines(legacy / "90-oral-श क षक-2.csv")[1:]] == ["cem"]
