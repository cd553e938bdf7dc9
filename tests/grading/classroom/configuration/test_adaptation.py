"""Grades, feedback and exports follow the title, the optional notebooks and the points in course.toml."""

import json
from pathlib import Path

import pytest

from grading.classroom.configuration.settings import read_settings
from grading.classroom.configuration.weights import Weights
from grading.classroom.reading.notebooks import choose
from grading.content.course import ROOT, open_lab
from labkit.support.errors import CourseError
from tests.testkit.instructor import LAB, SOLVED, instructor, write_files  # noqa: F401
from tests.testkit.sample_class import save, with_answers
from tests.testkit.tiny import ADD, DOUBLE

EXPORT = ("export", "nbgrader", "grades", "--to", "export.csv")
ALL_OPTIONAL = '[course]\noptional = ["90"]\n'
ALL_ZERO = "[points]\n90.1 = 0\n90.2 = 0\n90.E = 0\n"


def configure(text):
    write_files(".", {"course.toml": text})


def settings_of(folder, text):
    return read_settings(ROOT, file=write_files(folder, {"course.toml": text}) / "course.toml")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('[points]\n"5.q" = 1', "did you mean '5.Q'"),
        ('[points]\n"05.1" = 1', "did you mean '5.1'"),
        ('[points]\n"55.1" = 1', "unknown question '55.1'; did you mean"),
        ("[points]\nraft = 1", "neither a notebook"),
        ('[points]\n5.1 = 1\n"5.1" = 2', "two entries for 5.1"),
        ("[points]\n5.1 = 1\n5.1 = 2", "not valid TOML"),
        ('[points]\n"0.C" = 1', "none to scale"),
        *((f"[points]\n5.1 = {value}", "from 0 to") for value in ("true", "nan", "inf", "-1", '"2"', "{}")),
        ("points = 3", "must be a table"),
        ("[labs.05.points]\n5.1 = 3", r"belong in \[points\]"),
        ('title = "CS"', r"belongs in \[course\]"),
        ("[course]\ntitle = 425", "name in quotes"),
        ('[course]\ntitle = "\\u001b[2J"', "control characters"),
        (f'[course]\ntitle = "{"x" * 101}"', "limit is 100"),
        ('[course]\noptional = "05c"', "list of names"),
        ("[course]\noptional = [5]", "list of names"),
        ('[course]\noptional = ["05d"]', "did you mean '05c'"),
        ('[course]\noptional = ["1.9"]', r'write "1.9" = 0 in \[points\]'),
        ('[course]\noptional = ["part 05.q"]', 'write "5.Q" = 0'),
        ('[course]\noptional = ["28b"]', "'28', which makes all of lab 28 optional"),
        ('[course]\noptional = ["05c.ipynb"]', "did you mean '05c'[?]"),
        ('[course]\noptional = ["5B"]', "did you mean '05b'"),
        ('[course]\noptional = ["05c"]\n[points]\n5.11 = 2', "which is optional"),
        ('[course]\noptional = ["05c"]\n[labs.05.adjustments.a.questions]\n"5.11" = {}', "optional notebook"),
        ('[points]\n5.1 = 1\n[labs.05.adjustments.a.questions]\n"5.1" = { points = 2 }', "from 0 to 1$"),
        ('[course]\noptional = ["05"]\n[labs.05.items]\noral = { max = 5 }', "no points left"),
    ],
)
def test_an_invalid_setting_is_explained(tmp_path, text, message):
    with pytest.raises(CourseError, match=message):
        settings_of(tmp_path, text)


def test_unquoted_ids_and_file_names_are_read_as_written(tmp_path):
    text = '[course]\noptional = ["05c", "05c_sloppy.ipynb"]\n[points]\n5.10 = 3\n5.1 = 4'
    assert settings_of(tmp_path, text).weights("05") == Weights(["05c_sloppy.ipynb"], {"5.10": 3, "5.1": 4})


@pytest.mark.parametrize("total", [0, 0.1, 1, 3.33, 10])
@pytest.mark.parametrize("scale", [1, 1 / 3])
def test_checks_keep_their_proportions_and_add_up_exactly(total, scale):
    lab = open_lab("05")
    weights = Weights(points=dict.fromkeys(lab.points, total))
    assert set(weights.question_points(lab, scale).values()) == {round(total * scale, 6)}
    shares = {check.name: total * scale * check.points / lab.points[check.exercise] for check in lab.checks}
    assert weights.check_points(lab, scale) == pytest.approx(shares, abs=2e-6)


def test_the_feedback_and_the_exports_agree(instructor):
    configure('[course]\ntitle = "=<b>CS</b>"\n[points]\n90.1 = 0.1\n90.2 = 0\n90.E = 0.2')
    instructor.submit("ada", **SOLVED)
    instructor.grade()
    record = instructor.records()["ada"]
    assert (record["score"], record["max_score"], record["flags"]) == (0.3, 0.3, [])
    instructor.run("feedback", "grades")
    page = Path("grades/feedback/ada.html").read_text()
    assert "0.3 of 0.3 points" in page
    assert "=&lt;b&gt;CS&lt;/b&gt;" in page
    instructor.run(*EXPORT)
    assert Path("export.csv").read_text().strip().endswith(",0.3,0.3")
    instructor.run("export", "gradescope", "grades", "--to", "results")
    results = json.loads(Path(f"results/ada/{LAB}/results.json").read_text())
    assert [test["max_score"] for test in results["tests"]] == [0.066667, 0.033333, 0, 0.2]


def test_a_part_needs_its_exercises_even_if_they_have_no_points(instructor):
    configure("[points]\n90.1 = 0\n90.2 = 0")
    instructor.submit("ada", **SOLVED)
    instructor.submit("bob", ex2=DOUBLE)
    instructor.submit("cat")
    instructor.grade()
    assert instructor.scores() == {"ada": 2, "bob": 0, "cat": 0}
    assert "no exercise is answered" in instructor.table()["cat"]["flags"]


def test_a_title_or_default_points_change_no_record(instructor):
    instructor.submit("ada", **SOLVED)
    instructor.grade()
    before = Path("grades/grades.jsonl").read_text()
    configure('[course]\ntitle = "CS"\noptional = []\n[points]\n90.1 = 3')
    instructor.grade()
    assert Path("grades/grades.jsonl").read_text() == before
    assert "weights" not in before


@pytest.mark.slow
def test_a_change_blocks_exports_and_flags_manual_points_even_with_the_same_total(instructor):
    manual = '[labs.90.adjustments.ada.questions]\n"90.2" = { points = 1 }\n'
    configure(manual)
    instructor.submit("ada", **SOLVED)
    instructor.submit("bob", ex1=ADD)
    instructor.grade()
    configure(f"{manual}[points]\n90.1 = 1\n90.2 = 3")
    assert "course.toml has changed" in instructor.run(*EXPORT, status=2)
    assert "[points] when points were given by hand" in instructor.grade("--student", "ada")
    assert f"bob/{LAB} was graded with other" in instructor.run(*EXPORT, status=2)
    instructor.grade()
    instructor.run(*EXPORT)
    assert f"bob/{LAB}: 3 -> 1 (the settings changed)" in instructor.run("diff", "grades")


@pytest.mark.slow
def test_the_row_of_a_missing_submission_follows_the_settings(instructor):
    instructor.submit("ada", **SOLVED)
    Path("submitted/bob").mkdir()
    instructor.grade("--lab", "90")
    for text, maximum in [("[points]\n90.1 = 10", 13), ("", 6)]:
        configure(text)
        instructor.grade()
        assert instructor.records()["bob"]["max_score"] == maximum
        instructor.run(*EXPORT)
    configure(ALL_OPTIONAL)
    assert "0 flagged" in instructor.grade()
    assert "0 flagged" in instructor.grade("--lab", "90")


@pytest.mark.slow
@pytest.mark.parametrize("text", [ALL_OPTIONAL, ALL_ZERO])
def test_a_lab_without_points_is_not_exported_until_it_has_points_again(instructor, text):
    instructor.submit("ada", **SOLVED)
    instructor.submit("bob")
    instructor.grade()
    configure(text)
    printed = instructor.grade()
    assert "leave lab 90 no points" in printed
    assert "0 flagged" in printed
    for command in (EXPORT, ("feedback", "grades"), ("export", "autograder", "--lab", "90", "--to", "a")):
        assert "leave lab 90 no points" in instructor.run(*command, status=2)
    configure("")
    instructor.grade("--student", "bob")
    assert f"ada/{LAB} was graded with other" in instructor.run(*EXPORT, status=2)
    instructor.grade()
    assert instructor.scores() == {"ada": 6, "bob": 0}


@pytest.mark.slow
def test_only_a_required_notebook_is_flagged_as_missing(tmp_path):
    lab = Weights(["05c_sloppy.ipynb"]).apply(open_lab("05"))
    save({"mine.ipynb": with_answers(lab, lambda cell: cell.solved)["05a_nrw.ipynb"]}, tmp_path)
    assert choose(lab, tmp_path)[1] == ["missing from the submission: 05b_abd.ipynb"]
