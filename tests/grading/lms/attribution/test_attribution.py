"""Attributing a file to a student by its path, and flagging guesses. All names are invented."""

from pathlib import Path

import pytest

from grading.classroom.people.identity import read_origin
from tests.grading.lms.untidy_class import Class, write
from tests.testkit.instructor import LAB, instructor  # noqa: F401

pytestmark = pytest.mark.slow


@pytest.fixture
def c(instructor):
    return Class(instructor)


def collected():
    """Return the attribution warnings for each collected student."""
    return {
        path.parent.name: " ".join(read_origin(path).doubts) for path in Path("submitted").glob(f"*/{LAB}")
    }


@pytest.mark.parametrize(
    ("paths", "students", "flagged"),
    [
        ("red/ada/a blue/ben/a", "", "red blue"),
        ("monday/1/a monday/2/a tuesday/103", "1 2 103", ""),
        ("cs/101/a cs/102/a", "101 102", ""),
        ("ada/2027/a ada/20270201/a ben/ds/labs/90_tiny/a", "ada ben", ""),
        ("cs/ada/a cs/ben/a 90_tiny", "ada ben", ""),
        ("ada/echo cem/good/a cem/bad/a", "ada", ""),
        ("Monday_Okafor/echo ben/a", "Monday_Okafor ben", ""),
        ("Monday_9am/ben/a blue/cem", "ben", "blue"),
        ("monday/morning/ann/a friday/morning/ann/a", "", "ann_monday+morning ann_friday+morning"),
        ("ada/notes_2027_101_a", "ada", ""),
        ("ada/lab_1_20270201_final ben/lab_1_20270201_final cem/a", "ada ben cem", ""),
        ("ada/lab_1_2027_a ada/lab_2_2027_a cem/a", "cem", "ada"),
        ("extra/leeann_48001_9001_a ben/a cem/a", "leeann_48001 ben cem", ""),
        ("ada_1_2027_a ben_1_2027_a", "", "ada_1 ben_1"),
        ("ann ann(1) ben ben/a cem_12a cem_13b late/dee week1/dee", "", "ann ben cem dee"),
        ("Bo_16_assignsubmission_file/a ada/Bo_16_assignsubmission_file/a", "", "Bo"),
    ],
)
def test_each_path_is_attributed_independently_and_a_guess_is_flagged(c, paths, students, flagged):
    c.collect({f"{path}.ipynb": c.full for path in paths.split()})
    found = {student.replace(" ", "+"): bool(doubt) for student, doubt in collected().items()}
    assert found == dict.fromkeys(students.split(), False) | dict.fromkeys(flagged.split(), True)


def test_a_pattern_that_merges_namesakes_is_flagged(c):
    files = {"Übung_ann_1.ipynb": c.full, "Übung_ann_2.ipynb": c.blank}
    c.collect(files, "--pattern", "U\u0308bung_{name}_*")
    assert "may be from different people" in collected()["ann"]


def test_a_section_with_the_name_of_a_group_is_flagged(c):
    write({"roster.csv": "Login,Group\nada,red\nben,red"})
    c.collect({"red/ada/a.ipynb": c.full, "red/ben/a.ipynb": c.blank}, "--roster", "roster.csv")
    assert "may be the folder of ada, ben" in collected()["ben"]


def test_a_login_from_an_earlier_roster_is_not_silently_a_new_student(c):
    write({"roster.csv": "Student ID,Login\nU1,aok"})
    c.collect({"aok.ipynb": c.half}, "--roster", "roster.csv")
    c.collect({"aok.ipynb": c.full})
    assert "same person as U1" in collected()["aok"]


def test_a_student_keeps_a_folder_whose_accents_are_decomposed(c):
    write({f"Zoe\u0308/{LAB}/a.ipynb": c.half}, "submitted")
    c.collect({"Zoe\u0308/a.ipynb": c.full})
    assert collected() == {"Zoe\u0308": ""}


@pytest.mark.parametrize("time", ["February 1, 2027 815 PM", "Feb. 1, 2027 815 PM", "Feb 1, 2027 815 PM.zip"])
def test_brightspace_times_in_other_spellings(c, time):
    c.collect({f"1-5 - Bo - {time}/a.ipynb": c.full})
    assert Path("submitted/Bo_1", LAB, "timestamp.txt").read_text() == "2027-02-01 20:15\n"
