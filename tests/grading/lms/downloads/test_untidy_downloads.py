"""Every file of a download is accounted for, and identity rests on evidence. All names are invented."""

import gzip
import json
from pathlib import Path

import pytest

from grading.classroom.people.identity import read_origin
from grading.classroom.reading.notebooks import UNANSWERED
from tests.grading.lms.collect_runs import SETTINGS
from tests.grading.lms.untidy_class import COURSE, c, tarred, write, zipped  # noqa: F401
from tests.testkit.instructor import LAB, SOLVED, instructor, write_zip  # noqa: F401

pytestmark = pytest.mark.slow


def test_a_copy_of_the_course_hides_no_other_student(c):
    files = {"ada/lab.ipynb": c.full, "ben/lab.ipynb": c.half, f"cem/{COURSE}": c.full}
    printed = c.collect(files | {"cem/course/.labkit/course.json": "{}", "cem/course/README.md": ""})
    assert printed.endswith("5 files: 3 collected, 1 attributed but not needed, 1 ignored, 0 named above.\n")
    assert (c.scores(), c.flags()) == ({"ada": 6, "ben": 3, "cem": 6}, {})
    assert not list(Path("submitted").glob("*/*/timestamp.txt")), "an unpacked file's time means nothing"


@pytest.mark.parametrize("course", ["cem/course", "cem"])
def test_a_folder_around_the_class_is_not_a_home_directory(c, course):
    files = {"ada/a.ipynb": c.half, f"{course}/labs/{LAB}/a.ipynb": c.full, f"{course}/.labkit/x": ""}
    c.collect({f"all/{path}": text for path, text in files.items()})
    assert (c.scores(), c.flags()) == ({"ada": 3, "cem": 6}, {})


def test_a_home_directory_is_searched_for_the_course_or_named(c):
    files = {f"ada/uni/{COURSE}": c.full, "ada/uni/course/.labkit/x": "", "ada/diary.ipynb": c.blank}
    printed = c.collect(files | {"ben/.bashrc": "", "ben/x.ipynb": c.full, "cem/.keep": ""}, source="home")
    assert "\nSkipped 2 homes without notebooks of lab 90 in the course's labs/ folder: ben, cem" in printed
    assert "!" not in printed
    assert (c.scores(), c.flags()) == ({"ada": 6}, {})
    assert Path("submitted/ada", LAB, "timestamp.txt").exists()


def test_the_timestamp_of_an_uncertain_home_directory_is_flagged(c):
    c.collect({f"cem/{COURSE}": c.full, "cem/course/.labkit/x": ""})
    assert "last written here" in c.flags()["cem"]


def test_notebooks_are_recognized_by_content_and_inside_archives(c):
    hand_in = zipped({"hand-in.json": '{"format": "labkit-hand-in"}', f"{LAB}.ipynb": c.full})
    files = {
        "ada.ipynb.json": c.full,
        "ben.zip": zipped({"work/a.ipynb": c.full, "__MACOSX/work/._a.ipynb": "x"}),
        "cem.tar.gz": tarred({"./a.txt": c.full}),
        "dee/all.zip": zipped({"inner.zip": zipped({"a": c.full})}),
        "dee/report.docx": zipped({"word/document.xml": ""}),
        "eve.ipynb.gz": gzip.compress(c.full.encode("utf-16")),
        "fay/lab90-hand-in (1).zip": hand_in,
        "okaforada_48001_9001_lab.ipynb": c.blank,
        "okaforada_48001_9002_lab.ipynb.json": c.full,
        "bergben_48002_9003_lab90-hand-in.zip": hand_in,
    }
    assert "!" not in c.collect(files)
    students = ["ada", "ben", "cem", "dee", "eve", "fay", "okaforada_48001", "bergben_48002"]
    assert (c.scores(), c.flags()) == (dict.fromkeys(students, 6), {})
    write({"lab90-hand-in.zip": hand_in, "gus.zip": hand_in})
    assert "does not identify" in c.instructor.run("collect", "lab90-hand-in.zip", "gus.zip")
    assert Path("submitted/gus", LAB, f"{LAB}.ipynb").read_text() == c.full


def test_an_unusable_archive_is_named_and_affects_nobody_else(c, monkeypatch):
    monkeypatch.setattr("grading.lms.downloads.archives.ARCHIVE_FILES_MAX", 5)
    monkeypatch.setattr("grading.lms.downloads.archives.ARCHIVE_BYTES_MAX", 100_000)
    good = zipped({"a.ipynb": c.full})
    archives = {
        "cut.zip": (good[:-30], "damaged"),
        "cut2.tgz": (tarred({"a.ipynb": c.full})[:-30], "damaged"),
        "bomb.zip": (zipped({"a.ipynb": "{" + " " * 200_000}), "unpacks to more than"),
        "bomb2.tgz": (tarred({"a": " " * 200_000}), "unpacks to more than"),
        "many.zip": (zipped(dict.fromkeys("abcdef", "")), "more than 5 files"),
        "deep.zip": (zipped({"a": zipped({"b": zipped({"c": good})})}), "inside 3 others"),
        "up.zip": (zipped({"../../a.ipynb": c.full}), "leads outside"),
        "up2.tgz": (tarred({"/a.ipynb": c.full}), "leads outside"),
        "other.rar": (b"Rar!\x1a\x07", "RAR archives are not supported"),
    }
    printed = c.collect({"ada.ipynb": c.full} | {name: data for name, (data, _) in archives.items()})
    for name, (_, cause) in archives.items():
        assert any(line.startswith(f"! {name}") and cause in line for line in printed.splitlines()), name
    assert printed.endswith("10 files: 1 collected, 0 attributed but not needed, 0 ignored, 9 named above.\n")
    assert {name for name, score in c.scores().items() if score} == {"ada"}
    assert len(c.flags()) == 9


def test_section_and_version_folders_are_not_mistaken_for_students(c):
    files = {"monday/ada/lab.ipynb": c.full, "monday/ben/lab.ipynb": c.blank, "tuesday/cem/lab.ipynb": c.full}
    files |= {"dee/final/lab.ipynb": c.full, "dee/old/lab.ipynb": c.half, "Section B/eve.ipynb": c.half}
    assert "!" not in c.collect(files)
    assert c.scores() == {"ada": 6, "ben": 0, "cem": 6, "dee": 6, "eve": 3}
    assert c.flags() == {"ben": UNANSWERED.format("lab.ipynb")}


def test_namesakes_in_two_sections_stay_apart(c):
    c.collect({"monday/ada/lab.ipynb": c.full})
    c.collect({"tuesday/ada/lab.ipynb": c.half})
    assert c.scores() == {"ada": 6, "ada_tuesday": 3}
    assert "same person as ada" in c.flags()["ada_tuesday"]


@pytest.mark.parametrize("remedy", [("--pattern", "{section}/{student}/*"), ("--roster", "roster.csv")])
def test_a_folder_that_may_hold_several_students_needs_a_pattern_or_a_roster(c, remedy):
    files = {"red/ada/a.ipynb": c.full, "red/ben/a.ipynb": c.blank, "blue/cem/a.ipynb": c.half}
    write({"roster.csv": "Login\nada\nben\ncem"})
    printed = c.instructor.run("collect", write(files, "in"), "--to", "unaided")
    assert "red seems to hold several students (ada, ben)" in printed
    assert "blue was taken to be one student, but may be the folder of cem" in printed
    assert "!" not in c.collect(files, *remedy)
    assert c.scores() == {"ada": 6, "ben": 0, "cem": 3}


def test_a_row_of_the_times_file_belongs_to_one_student(c):
    times = "Student,Time\nLi Wei,2027-02-02 12:00\nLee Ann,2027-02-02 12:00\nBo Chen,2027-02-02 12:00"
    write({"course.toml": SETTINGS, "times.csv": times})
    names = ["Li Wei", "Wei Li", "Ann Lee", "chenbo_LATE_1_901_a", "chenbo_2_902_a"]
    c.collect({f"{name}.ipynb": c.full for name in names}, "--times", "times.csv")
    assert c.scores() == {"Li Wei": 3, "Wei Li": 6, "Ann Lee": 3, "chenbo_1": 6, "chenbo_2": 6}
    flags = c.flags()
    assert "Li Wei" not in flags
    assert "matches Lee Ann only with its words reordered" in flags["Ann Lee"]
    assert "fits several students" in flags["chenbo_2"]
    c.collect({})
    assert c.flags() == flags, "a doubt lasts as long as the time does"


def test_the_latest_attempt_counts_in_blackboard_and_brightspace(c):
    write({"course.toml": SETTINGS})
    files = {
        "Lab 1_aokafor_attempt_2027-02-01-20-15-00_lab.ipynb": c.blank,
        "Lab 1_aokafor_attempt_2027-02-02-10-00-00_lab.ipynb": c.full,
        "Lab 1_c_li_attempt_2027-02-01-10-00-00_lab.ipynb": c.full,
        "Lab 1_c_li_attempt_2027-02-01-10-00-00.txt": "Name: Cem Li (c_li)\nAssignment: Lab 1",
        "1002-555 - Ben Berg - Feb 1, 2027 815 PM/lab.ipynb": c.blank,
        "1002-555 - Ben Berg - Feb 1, 2027 1115 PM/lab.ipynb": c.full,
        "1003-555 - Ben Berg - Feb 2, 2027 115 AM - lab.ipynb": c.full,
        "index.html": "",
    }
    assert "!" not in c.collect(files)
    assert c.scores() == {"aokafor": 3, "c_li": 6, "Ben Berg_1002": 6, "Ben Berg_1003": 3}
    assert c.flags() == {}
    assert c.instructor.records()["Ben Berg_1003"]["timestamp"] == "2027-02-02T00:15:00+00:00"
    write({"times.csv": "Username,Time\naokafor,2027-02-01 10:00"})
    later = {"Lab 1_c_li_attempt_2027-02-01-11-00-00_lab.pdf": ""}
    later["1002-555 - Ben Berg - Feb 1, 2027 1130 PM/lab.ipynb"] = c.half
    c.collect(later, "--times", "times.csv")
    flags = c.flags()
    assert "the download says 2027-02-02 10:00:00" in flags["aokafor"]
    assert "a later attempt has no notebook" in flags["c_li"]
    assert "an earlier attempt answers 90.2" in flags["Ben Berg_1002"]


def test_a_student_who_matches_nobody_is_reported_and_a_roster_finds_them(c):
    c.collect({"okaforada_48001_9001_lab.ipynb": c.blank})
    write({"right.ipynb": c.full, "roster.csv": "Name,Login\nAda Okafor,aokafor\nBen Berg,bberg"})
    command = ["collect", "right.ipynb", "--student", "aokafor"]
    assert "!" not in c.instructor.run(*command, "--roster", "roster.csv")
    assert c.scores() == {"okaforada_48001": 6}
    assert "ada9 matches nobody" in c.instructor.run(*command[:-1], "ada9")


def test_a_roster_joins_aliases_and_expands_groups(c):
    roster = (
        "Name,Student ID,github_username,Aliases,Group\nAda Okafor,U1,ada99,Ada Smith,\n"
        "Ben Berg,U2,,,Team Red\nCem Li,U3,,,Team Red\nDee Roy,U4,,,Team Blue\nEve Fox,U5,,,\nLi Wei,U6,,,"
    )
    write({"roster.csv": roster})
    files = {f"lab-1-ada99/labs/{LAB}/a.ipynb": c.half, "lab-1-team-red/a.ipynb": c.full}
    printed = c.collect(files, "--roster", "roster.csv", source="lab-1-submissions")
    assert "No submission so far from: Dee Roy; Eve Fox; Li Wei" in printed
    files = {"Ada Smith.ipynb": c.full, "Team Blue_17_assignsubmission_file/a.ipynb": c.half}
    c.collect(files | {"Wei Li.ipynb": c.full, "gus.ipynb": c.full}, "--roster", "roster.csv")
    assert c.scores() == {"U1": 6, "U2": 6, "U3": 6, "U4": 3, "Wei Li": 6, "gus": 6}
    assert c.flags() == {
        "Wei Li": "it may be Li Wei in roster.csv; if so, add an alias",
        "gus": "this student is not in roster.csv",
    }
    assert read_origin(Path("submitted/U2", LAB)).name == "Ben Berg"


def test_a_student_id_that_two_people_typed_does_not_merge_them(c):
    entry = "submission_30{0}:\n  :submitters:\n  - {{':name': {1}, ':sid': '7', ':email': {1}@x.edu}}\n"
    files = {"submission_301/a.ipynb": c.full, "submission_302/a.ipynb": c.half}
    write({"roster.csv": "Name,SID\nada,7"})
    files["submission_metadata.yml"] = entry.format(1, "ada") + entry.format(2, "ben")
    c.collect(files, "--roster", "roster.csv")
    assert c.scores() == {"ada@x.edu": 6, "ben@x.edu": 3}
    assert len(c.flags()) == 2


def test_a_pattern_reads_an_unknown_layout(c):
    write({"course.toml": SETTINGS})
    files = {"ann_lee_s12_20270201-1200.ipynb": c.blank, "ann_lee_s12_20270202-1200.ipynb": c.full}
    files |= {"ann_lee_s13_20270201-1200/x/a.ipynb": c.full, "stray.ipynb": c.full}
    printed = c.collect(files, "--pattern", "{name}_{id}_{time}")
    assert "stray.ipynb was not collected: it does not match the pattern" in printed
    assert (c.scores(), c.flags()) == ({"s12": 3, "s13": 6}, {})
    for pattern in ("{nmae}", "{section}/*", "{id}{name}", "{id}_{id}", "{id"):
        assert "The pattern" in c.instructor.run("collect", "in", "--pattern", pattern, status=2)


def test_a_late_student_who_is_missing_from_the_times_file_is_named(c):
    write(
        {"course.toml": SETTINGS, "t.json": json.dumps([{"user_id": 1, "submitted_at": "2027-02-02T09:00Z"}])}
    )
    files = {"leeann_LATE_1_901_a.ipynb": c.full, "kimbo_LATE_2_902_a.ipynb": c.half}
    printed = c.collect(files, "--times", "t.json")
    assert "t.json has no usable time for: kimbo_2." in printed
    assert "--times" not in printed


def test_canvas_times_come_from_its_list_of_submissions(c):
    pages = [[{"user_id": 1, "submitted_at": "2027-02-02T09:00:00Z"}], [{"user_id": 2, "submitted_at": None}]]
    write({"course.toml": SETTINGS, "t.json": "\n".join(f"while(1);{json.dumps(page)}" for page in pages)})
    assert "Canvas marked these late" in c.collect({"leeann_LATE_1_901_a.ipynb": c.full})
    assert "!" not in c.collect({}, "--times", "t.json")
    assert (c.scores(), c.flags()) == ({"leeann_1": 3}, {})
    c.collect({"leeann_LATE_1_902_a.ipynb": c.half}, "--times", "t.json", source="later")
    assert "its time has not" in c.flags()["leeann_1"]
    write({"t.json": '{"errors": []}'})
    assert "not Canvas's list" in c.instructor.run("collect", "in", "--times", "t.json", status=2)


def test_other_collection_warnings_become_flags(c):
    c.collect({"bo_1_901_a.ipynb": c.full}, source="first")
    files = {"bo_1_902_a.pdf": "", "cy/a.ipynb": c.blank, "cy/a.py": "", "di.ipynb": c.full}
    c.collect(files | {"di_final.ipynb": c.full, "ed_2027-02-01.ipynb": c.full})
    write({"one/fay.ipynb": c.full, "two/fay.ipynb": c.full})
    c.instructor.run("collect", "one", "two")
    flags = c.flags()
    assert "this earlier submission counts" in flags["bo_1"]
    assert "also submitted a.py" in flags["cy"]
    assert "same person as di_final" in flags["di"]
    assert "seems to name an attempt" in flags["ed_2027-02-01"]
    assert "several downloads" in flags["fay"]


def test_grade_flags_unread_files_in_a_folder_that_was_not_collected(c):
    files = {f"ada/{LAB}/a.ipynb": c.blank, f"ada/{LAB}/a.ipynb.json": c.full, f"ada/{LAB}/data.json": "{}"}
    files |= {f"ben/{LAB}/a.ipynb": c.blank, f"ben/{LAB}/final/a.ipynb": c.full, f"cem/{LAB}/a.ipynb": c.full}
    write(files, "submitted")
    flags = c.flags()
    assert (list(flags), "data.json" in flags["ada"]) == (["ada", "ben"], False)
    assert "a.ipynb.json was not read" in flags["ada"]
    assert "final was not read" in flags["ben"]
    write({f"cem/{LAB}/b.tar.gz": tarred({"a.ipynb": c.full})}, "submitted")
    assert "b.tar.gz was not read" in c.flags()["cem"]
