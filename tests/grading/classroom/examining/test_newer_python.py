"""Work that may need a newer Python than the grader's has no total, and its flag names that version."""

import csv
import json
import sys
from pathlib import Path

import pytest

from grading.classroom.examining import newer_python
from grading.classroom.examining.newer_python import no_total_flag
from tests.grading.classroom.examining.hand_in_files import NOTEBOOK, all_passed, graded, hand_in_file
from tests.grading.classroom.project_submissions import teacher  # noqa: F401
from tests.grading.nbval.class_runs import run as run_nbval
from tests.testkit.instructor import LAB, SOLVED, instructor, lines, write_files  # noqa: F401
from tests.testkit.mirror import FILE, NAME, REFERENCE
from tests.testkit.mirror import notebook as project_notebook
from tests.testkit.tiny import ADD, DOUBLE

OLDER, SAME, NEWER = (f"3.{sys.version_info.minor + step}" for step in (-1, 0, 1))
NO_TOTAL = no_total_flag(NEWER)
ZIP = f"submitted/ada/{LAB}/a.zip"

NEW_SYNTAX = DOUBLE.replace("2 * number", "2 ?* number")
NEW_METHOD = DOUBLE.replace("2 * number", "number.doubled()")
NEEDS_NEWER = {
    "syntax": NEW_SYNTAX,
    "a method": NEW_METHOD,
    "a module": "import newlib\n" + DOUBLE.replace("2 *", "newlib.TWO *"),
    "a name in a module": "from math import two\n" + DOUBLE.replace("2 *", "two *"),
    "an argument": DOUBLE.replace("2 * number", "abs(number, double=True)"),
}


def hand_in(instructor, answer, python=NEWER, results=None):
    hand_in_file(instructor, ZIP, {"ex1": ADD, "ex2": answer}, results, python=f"{python}.2")


def total(instructor):
    return instructor.table()["ada"]["score"]


@pytest.mark.parametrize("name", NEEDS_NEWER)
@pytest.mark.parametrize("python", [OLDER, SAME, NEWER])
def test_only_a_newer_python_withholds_the_total(instructor, name, python):
    hand_in(instructor, NEEDS_NEWER[name], python)
    flags = graded(instructor)["flags"]
    assert (total(instructor), NO_TOTAL in flags) == (("", True) if python == NEWER else ("3.0", False))


@pytest.mark.parametrize(
    ("answer", "expected"),
    [(DOUBLE, "6.0"), (DOUBLE.replace("2 *", "3 *"), "3.0")],
    ids=["right", "a wrong result"],
)
def test_work_that_runs_keeps_its_total(instructor, answer, expected):
    hand_in(instructor, answer)
    instructor.grade()
    assert total(instructor) == expected


def test_an_exception_that_the_student_saw_costs_its_points(instructor):
    results = {id: dict.fromkeys(checks, "failed") for id, checks in all_passed(instructor.lab).items()}
    hand_in(instructor, NEW_METHOD, results=results)
    instructor.grade()
    assert total(instructor) == "3.0"


@pytest.mark.parametrize(
    ("answer", "scratch", "expected"),
    [
        (NEW_SYNTAX, "", ""),
        (DOUBLE.replace("2 * number", "twice(number)"), "def twice(x): return 2 ?* x", ""),
        (DOUBLE, "x = 2 ?* 3", "6.0"),
        (DOUBLE.replace("2 *", "3 *"), "%time pass", "3.0"),
        (NEW_METHOD, "", ""),
    ],
    ids=["in an answer", "in a helper", "in a cell that costs nothing", "none", "an exception"],
)
def test_an_error_in_a_plain_notebook(instructor, answer, scratch, expected):
    notebook = json.loads(instructor.notebook(ex1=ADD, ex2=answer))
    notebook["metadata"]["language_info"] = {"version": f"{NEWER}.0"}
    notebook["cells"].append({"cell_type": "code", "id": "mine", "metadata": {}, "source": scratch})
    write_files(f"submitted/ada/{LAB}", {NOTEBOOK: json.dumps(notebook)})
    instructor.grade()
    assert total(instructor) == expected


@pytest.mark.parametrize(
    "files",
    [{FILE: REFERENCE + "x = 2 ?* 3\n"}, {FILE: "import log\n" + REFERENCE, "log.py": "x = 2 ?* 3\n"}],
    ids=["in the main file", "in a module"],
)
@pytest.mark.parametrize(("python", "expected"), [(NEWER, ""), (SAME, "0.0")])
def test_a_syntax_error_in_a_project(teacher, files, python, expected):
    content = json.loads(project_notebook(teacher.lab))
    content["metadata"]["language_info"] = {"version": f"{python}.0"}
    write_files(f"submitted/ada/{NAME}", {"a.ipynb": json.dumps(content), **files})
    teacher.grade()
    assert total(teacher) == expected


def test_no_table_page_or_export_shows_a_total(instructor):
    hand_in(instructor, NEW_SYNTAX)
    instructor.submit("bob", **SOLVED)
    assert f"ada/{LAB}: no grade" in instructor.grade()
    assert instructor.table()["ada"]["raw_score"] == ""
    assert [row["score"] for row in csv.DictReader(lines("grades/summary.csv"))] == ["", "6.0"]

    instructor.run("feedback", "grades")
    page = Path("grades/feedback/ada.html").read_text()
    assert ("no grade" in page, f"graded with Python {NEWER}" in page, "3 of 6" in page) == (
        True,
        True,
        False,
    )
    instructor.run("overview", "grades")
    page = Path("grades/overview.html").read_text()
    assert ("no grade" in page, ">4.5<" in page) == (True, False)  # the mean leaves her out

    printed = instructor.run("export", "nbgrader", "grades", "--to", "out.csv", status=1)
    assert f"ada/{LAB}: no total; grade it with Python {NEWER}" in printed
    assert [row["student_id"] for row in csv.DictReader(lines("out.csv"))] == ["bob"]


def test_the_named_python_gives_a_total(instructor, monkeypatch):
    hand_in(instructor, NEW_SYNTAX)
    instructor.grade()
    monkeypatch.setattr(newer_python.platform, "python_version", lambda: f"{NEWER}.0")
    instructor.grade("--force")
    assert total(instructor) == "3.0"


def test_manual_points_give_a_total(instructor):
    hand_in(instructor, NEW_SYNTAX)
    write_files(".", {"course.toml": '[labs.90.adjustments]\n"ada" = { points = 0 }\n'})
    instructor.grade()
    assert total(instructor) == "3.0"


@pytest.mark.slow
def test_nbval_gives_no_total(instructor):
    hand_in(instructor, NEW_SYNTAX)
    run = run_nbval(Path.cwd(), "--course", str(instructor.lab.lab.root), "--lab-host", "process")
    assert (run.totals, NO_TOTAL in run.rows["ada"]["flags"]) == ({"ada": ""}, True), run.text
