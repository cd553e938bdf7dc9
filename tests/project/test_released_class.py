"""A class that release 142a993 collected and graded keeps its grades under the current grader.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import csv
import json
import shlex
from pathlib import Path

import pytest

from grading.__main__ import main
from tests.testkit.instructor import lines
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import snapshot

EXPORTS = {
    "canvas.csv": "canvas grades --roster gradebook.csv",
    "moodle.csv": "moodle grades --lab 01 --roster worksheet.csv",
    "nbgrader.csv": "nbgrader grades",
    "gradescope": "gradescope grades",
}
PROSE = ("Feedback comments", "flags")


@pytest.fixture(autouse=True)
def class_folder(tmp_path, monkeypatch):
    """Work in the class folder, with the absolute paths that the archive leaves out."""
    monkeypatch.chdir(unpack(RELEASED / "142a993" / "class.tar.xz", tmp_path))
    last_run = Path("grades", ".last_run.json")
    last_run.write_text(last_run.read_text().replace("CLASS", tmp_path.resolve().as_posix()))


def run(command):
    return main(shlex.split(command))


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
    assert run(f"export {EXPORTS[name]} --to {name}") == 0
    assert values(Path(name)) == values(Path("exports", name))
    assert len(values(Path(name))) >= 6


def assert_same_table(released):
    """Every released column of ``grades.csv``, which has one for each check, has the same values."""
    current = values(Path("grades", "grades.csv"))
    assert [{column: row[column] for column in released[0]} for row in current] == released


@pytest.mark.parametrize("name", EXPORTS)
def test_old_grades_export_the_same_values(name):
    assert_same_export(name)


@pytest.mark.parametrize("name", EXPORTS)
def test_old_grades_are_not_exported_after_the_settings_change(name):
    settings = Path("course.toml")
    settings.write_text(settings.read_text().replace("percent_per_day = 10", "percent_per_day = 20"))
    assert run(f"export {EXPORTS[name]} --to {name}") == 2
    assert not Path(name).exists()


@pytest.mark.slow
def test_old_grades_give_feedback_an_overview_and_a_diff():
    for command in ("feedback grades", "overview grades --roster gradebook.csv", "diff grades"):
        assert run(command) == 0, command
    pages = {path.name[:10]: path.read_text() for path in Path("grades", "feedback").glob("*.html")}
    assert len(pages) == 5
    assert "Appeal accepted." in pages["student003"]
    assert "image/svg+xml" in pages["student004"]
    assert "Student 006" in Path("grades", "overview.html").read_text()


def test_collecting_the_same_download_again_changes_nothing():
    before = snapshot(Path("submitted"))
    assert run("collect submissions.zip --lab 01 --times times.csv") == 0
    assert snapshot(Path("submitted")).keys() == before.keys()
    assert_same_export("nbgrader.csv")


@pytest.mark.slow
def test_regrading_gives_the_same_points_and_keeps_the_history():
    table, history = values(Path("grades", "grades.csv")), lines("grades/grades.jsonl")
    assert run("grade submitted --out grades --budget small --host local --force") == 0
    assert lines("grades/grades.jsonl")[: len(history)] == history
    assert len(lines("grades/grades.jsonl")) >= len(history) + len(table)
    assert_same_table(table)
    for name in EXPORTS:
        assert_same_export(name)
