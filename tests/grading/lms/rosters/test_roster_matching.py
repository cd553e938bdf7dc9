"""Matching students to the rows of a roster, a gradebook or a times file."""

import pytest

from grading.classroom.people.identity import Directory, Origin
from grading.lms.rosters.roster import Roster

pytestmark = pytest.mark.slow


def canvas(name, id):
    return f"{name}_{id}", Origin(name, id=str(id), service="canvas")


def moodle(name, id):
    return name, Origin(name, id=str(id), service="moodle")


def gradescope(name, email, id=""):
    return email, Origin(name, email, id, "gradescope")


def plain(name):
    return name, Origin()


WORKSHEET = "Identifier,Full name,Status,Grade,Maximum grade,Feedback\nParticipant 7,Ada Okafor,,,6,"
CASES = {
    "an exact name takes the row": ("Name\nLi Wei", [plain("Li Wei"), plain("Wei Li")], [0, None]),
    "another order is a guess": ("Name\nLi Wei", [plain("Wei Li")], ["0?"]),
    "a comma shows the order": ('Name\n"Wei, Li"', [canvas("weili", 1), canvas("liwei", 2)], [0, None]),
    "no comma, two candidates": ("Name\nLi Wei", [canvas("weili", 1), canvas("liwei", 2)], ["?", "?"]),
    "no comma, one candidate": ("Name\nAda Okafor", [canvas("okaforada", 1)], [0]),
    "namesakes share no row": ("Name\nAnn Lee", [canvas("leeann", 1), canvas("leeann", 2)], ["?", "?"]),
    "a repeated row": ("Name\nAnn Lee\nAnn Lee", [plain("ann lee")], [0]),
    "no row by elimination": (
        "Name,Login\nAnn Lee,al1\nAnn Lee,al2",
        [plain("al1"), plain("Ann Lee")],
        [0, "?"],
    ),
    "a Canvas ID is no student ID": ("Name,Student ID\nBen Berg,11", [canvas("okaforada", 11)], [None]),
    "a student ID is no Canvas ID": (
        "Student,ID,SIS User ID\nBen Berg,11,22\nAda O.,33,11",
        [gradescope("Ada", "a@x.edu", "11")],
        [1],
    ),
    "another address": ("Name,Email\nAnn Lee,a@x.edu", [gradescope("Ann Lee", "b@x.edu")], ["?"]),
    "another Canvas ID": ("Name,Canvas ID\nAnn Lee,13", [canvas("leeann", 12)], ["?"]),
    "an address and an ID disagree": ("Email,SID\na@x.edu,1", [gradescope("A", "a@x.edu", "2")], ["0?"]),
    "they point to two rows": ("Email,SID\na@x.edu,1\nb@x.edu,2", [gradescope("A", "a@x.edu", "2")], ["?"]),
    "lost leading zeros": ("SID\n123", [gradescope("A", "a@x.edu", "0123")], [0]),
    "ID holds Canvas IDs": (
        "Name,ID\nBen Berg,11\nAnn Lee,13",
        [canvas("bergben", 11), canvas("leeann", 12)],
        [0, "?"],
    ),
    "ID holds other numbers": (
        "Name,ID\nBen Berg,12\nAnn Lee,11",
        [canvas("bergben", 11), canvas("leeann", 12)],
        [0, 1],
    ),
    "ID may hold either": ("Name,ID\nAnn Lee,13", [canvas("leeann", 12)], ["0?"]),
    "aliases": (
        "Name,Aliases\nAda Okafor,ada99; Ada Smith; ada@home.org",
        [plain("ADA99"), plain("Ada Smith"), gradescope("A", "ada@home.org")],
        [0, 0, 0],
    ),
    "a participant": (WORKSHEET, [moodle("Ada Okafor", 7)], [0]),
    "a group with a participant's number": (WORKSHEET, [moodle("Team Red", 7)], ["?"]),
    "a folder with a participant's number": (WORKSHEET, [plain("7")], [None]),
}


@pytest.mark.parametrize(("table", "students", "expected"), CASES.values(), ids=CASES)
def test_each_student_gets_the_row_that_the_evidence_supports(tmp_path, table, students, expected):
    """A question mark marks an uncertain match."""
    (tmp_path / "roster.csv").write_text(table)
    roster = Roster(tmp_path / "roster.csv")
    for order in (1, -1):
        found = roster.match(students[::order])[::order]
        assert [f"{'' if m.row is None else m.row}?" if m.doubt else m.row for m in found] == expected


def test_the_test_student_is_recognized_by_its_canvas_id(tmp_path):
    (tmp_path / "roster.csv").write_text("LastName,FirstName,ID,SIS User ID\nStudent,Test,9,\nLee,Ann,1,U1")
    roster = Roster(tmp_path / "roster.csv")
    assert list(map(roster.name, roster.rows)) == ["Ann Lee"]
    assert [roster.is_test_student(*canvas("studenttest", id)) for id in (9, 1)] == [True, False]


def test_a_typed_name_prefers_the_closest_spelling():
    students = Directory([("a", ["Li Wei"]), ("b", ["Wei Li"]), ("c", ["Ada Okafor"])])
    assert [students.find(text) for text in ("li-wei", "Li, Wei", "Okafor Ada")] == [["a"], ["b"], ["c"]]
    assert [students.is_guess(text) for text in ("li-wei", "Okafor Ada")] == [False, True]
