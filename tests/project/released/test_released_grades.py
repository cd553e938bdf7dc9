"""A class that an earlier release graded keeps its grades, exports and feedback.

The files are described in ``tests/data/released/README.md``.
"""

import csv
import json
import shlex
from pathlib import Path

import pytest

from grading.__main__ import main as grader
from grading.classroom.configuration.settings import read_settings
from grading.classroom.records.record import checks_of, lab_of
from grading.content.course import open_lab
from tests.project.released.folders import class_folder, releases
from tests.project.released.grade_tables import GRADE, expected_summary, points, rows, run, table
from tests.testkit.grader_steps import write_views
from tests.testkit.instructor import lines
from tests.testkit.released_data import copy_released, read_released
from tests.testkit.updates import snapshot

EXPORTS = {
    "canvas.csv": "canvas grades --roster gradebook.csv",
    "moodle.csv": "moodle grades --lab 01 --roster worksheet.csv",
    "nbgrader.csv": "nbgrader grades",
    "gradescope": "gradescope grades",
}

PROSE = ("Feedback comments", "flags")


@pytest.fixture
def graded(release, tmp_path, monkeypatch):
    """Work in the release's class folder."""
    monkeypatch.chdir(class_folder(release, tmp_path / "class"))


def values(path):
    """The contents of a table or of Gradescope's results, without the prose."""
    if path.is_file():
        return [{key: row[key] for key in row if key not in PROSE} for row in csv.DictReader(lines(path))]
    results = {file.relative_to(path): json.loads(file.read_bytes()) for file in path.rglob("results.json")}
    return {
        name: (one["score"], [(test["score"], test["max_score"], test["status"]) for test in one["tests"]])
        for name, one in results.items()
    }


def assert_same_export(name):
    run(f"export {EXPORTS[name]} --to {name}")
    released = values(Path("exports", name))
    if name == "canvas.csv":  # an import no longer repeats a student who has no new grade
        released = [row for row in released if row["Lab 01 (77)"] or row["Lab 16"]]
    assert values(Path(name)) == released
    assert len(values(Path(name))) >= 6


def with_current_headings(released, records):
    """Return the rows of a released ``grades.csv``, with each check's column under its current title."""
    current = {}
    for record in records:
        titles = {check.name: check.title for check in open_lab(lab_of(record)).checks}
        for question, check in checks_of(record):
            heading = check.get("column", f"{question} {check['title']}")
            current[heading] = f"{question} {titles[check['name']]}"
    renamed = [{current.get(column, column): value for column, value in row.items()} for row in released]
    assert len(renamed[0]) == len(released[0])
    return renamed


def assert_same_table(released, current):
    """Every released column of ``grades.csv``, which has one for each check, has the same values."""
    assert [{column: row[column] for column in released[0]} for row in current] == released


def results_by_check(folder):
    """Return Gradescope's results by each check's function, because its title and position may change."""
    records = map(json.loads, lines("grades/grades.jsonl"))
    names = {f"{id} {check['title']}": check["name"] for record in records for id, check in checks_of(record)}
    results = {}
    for path in Path(folder).rglob("results.json"):
        result = json.loads(path.read_bytes())
        tests = [
            (names.get(test["name"], test["name"]), test["score"], test["max_score"], test["status"])
            for test in result["tests"]
        ]
        results[path.relative_to(folder)] = result["score"], sorted(tests)
    return results


def test_settings_and_grades_load_and_export_unchanged(tmp_path: Path) -> None:
    copy_released("course.toml", tmp_path / "grading" / "course.toml")
    settings = read_settings(tmp_path)
    assert (settings.late, settings.is_secret) == ("none", False)
    lines = read_released("graded/grades.jsonl").decode().splitlines()
    records = [json.loads(line) for line in lines]
    write_views(records, tmp_path, settings)
    assert json.loads((tmp_path / "grades.json").read_text()) == records
    old, new = (
        list(csv.DictReader(text.splitlines()))
        for text in (read_released("graded/grades.csv").decode(), (tmp_path / "grades.csv").read_text())
    )
    assert_same_table(with_current_headings(old, records), new)


@releases("142a993")
@pytest.mark.parametrize("name", EXPORTS)
def test_old_grades_export_the_same_values(graded, name):
    assert_same_export(name)


@releases("142a993")
@pytest.mark.parametrize("name", EXPORTS)
def test_old_grades_are_not_exported_after_the_settings_change(graded, name):
    settings = Path("course.toml")
    settings.write_text(settings.read_text().replace("percent_per_day = 10", "percent_per_day = 20"))
    assert grader(shlex.split(f"export {EXPORTS[name]} --to {name}")) == 2
    assert not Path(name).exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "count", "prose"), [("3aba0b96", 8, ("flags", "comment")), ("eff5112a", 9, ())]
)
def test_the_grades_and_marks_of_projects_export_the_same_values(graded, count, prose):
    run("export nbgrader grades --to nbgrader.csv")
    released = [{k: v for k, v in row.items() if k not in prose} for row in rows("exports/nbgrader.csv")]
    assert len(released) == count
    assert [{column: row[column] for column in released[0]} for row in rows("nbgrader.csv")] == released

    def scores(folder):
        results = {name: json.loads(data) for name, data in snapshot(Path(folder)).items()}
        return {name: [one["score"], *(t["score"] for t in one["tests"])] for name, one in results.items()}

    run("export gradescope grades --to gradescope")
    assert scores("gradescope") == scores("exports/gradescope") != {}


@pytest.mark.slow
@releases("3ab2a09b", "0bbb2870", "0e90a72a")
def test_the_grades_are_exported_without_regrading(graded):
    (released,) = Path("exports").glob("nbgrader*")

    run("export nbgrader grades --to new.csv")

    assert table("new.csv") == table(released)


@releases("142a993")
@pytest.mark.slow
def test_old_grades_give_feedback_an_overview_and_a_diff(graded):
    for command in ("feedback grades", "overview grades --roster gradebook.csv", "diff grades"):
        run(command)
    pages = {path.name[:10]: path.read_text() for path in Path("grades", "feedback").glob("*.html")}
    assert len(pages) == 5
    assert "Appeal accepted." in pages["student003"]
    assert "image/svg+xml" in pages["student004"]
    assert "Student 006" in Path("grades", "overview.html").read_text()


@releases("3aba0b96")
@pytest.mark.slow
def test_the_grades_of_projects_give_feedback_and_an_overview(graded):
    run("feedback grades --lab 25")
    run("overview grades --roster roster.csv")
    (page,) = (path.read_text(encoding="utf-8") for path in Path("grades", "feedback").glob("ada*.html"))
    assert "Appeal accepted." in page
    assert "TODO milestone 5" in page  # a comment in the student's raft.py
    assert "already been executed at index 3" in page
    assert "<summary>12 steps and faults</summary>" in page  # a timed run is listed, not drawn
    assert "Bob Example" in Path("grades", "overview.html").read_text(encoding="utf-8")


@releases("142a993")
def test_collecting_the_same_download_again_changes_nothing(graded):
    before = snapshot(Path("submitted"))
    run("collect submissions.zip --lab 01 --times times.csv")
    assert snapshot(Path("submitted")).keys() == before.keys()
    assert_same_export("nbgrader.csv")


@releases("142a993")
@pytest.mark.slow
def test_regrading_gives_the_same_points_and_keeps_the_history(graded):
    released, history = values(Path("grades", "grades.csv")), lines("grades/grades.jsonl")
    run("grade submitted --out grades --budget small --host local --force")
    assert lines("grades/grades.jsonl")[: len(history)] == history
    assert len(lines("grades/grades.jsonl")) >= len(history) + len(released)
    assert_same_table(
        with_current_headings(released, map(json.loads, history)), values(Path("grades/grades.csv"))
    )
    for name in ("canvas.csv", "moodle.csv", "nbgrader.csv"):
        assert_same_export(name)
    run("export gradescope grades --to gradescope")
    assert results_by_check("gradescope") == results_by_check("exports/gradescope") != {}


@releases("3aba0b96")
@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), [("25", "ada")])
def test_a_collected_project_is_regraded_with_the_same_points_and_history(graded, lab, student):
    released, history = points(lab, student), lines("grades/grades.jsonl")
    run(f"{GRADE} --lab {lab} --student {student} --force")
    assert lines("grades/grades.jsonl")[: len(history)] == history
    assert len(lines("grades/grades.jsonl")) > len(history)
    assert points(lab, student) == released


@releases("3ab2a09b", "0bbb2870", "0e90a72a")
@pytest.mark.slow
def test_regrading_gives_the_same_points(graded):
    assert grader(["grade", "submitted", "--out", "new", "--budget", "small", "--host", "local"]) == 0

    assert table("new/summary.csv") == expected_summary()


@releases("0e90a72a")
@pytest.mark.slow
def test_a_partly_regraded_class_has_one_column_with_the_same_points_for_each_check(graded):
    records = list(map(json.loads, lines("grades/grades.jsonl")))
    released = with_current_headings(values(Path("grades/grades.csv")), records)
    Path("grades/grades.csv").unlink()

    run(f"{GRADE} --lab 01 --student ada --force")

    assert values(Path("grades/grades.csv")) == released
