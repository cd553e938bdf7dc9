"""The work that an earlier release collected from home directories keeps its times and its versions.

The files are described in ``tests/data/released/README.md``.
"""

import json
from pathlib import Path

import pytest

from tests.project.released.folders import NEWER, class_folder, releases, student_folder
from tests.project.released.grade_tables import GRADE, rows, run
from tests.testkit.updates import editing, index_of, run_update

pytestmark = pytest.mark.slow


def times():
    return {path.parent.name: path.read_text() for path in Path("submitted").glob("*/*/timestamp.txt")}


@releases("0e90a72a")
@pytest.mark.parametrize("student", ["ada", "bob"])
def test_an_update_keeps_the_time_of_every_lab(release, student, updated_handout, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    course = student_folder(release, student, tmp_path / "home" / student / "course")
    run("collect home --homes")
    before = times()

    run_update(updated_handout, course, NEWER)
    run("collect home --homes")

    assert list(Path("submitted").glob("*/.previous/*")), "the update must change some notebooks"
    assert {lab: time for lab, time in times().items() if lab in before} == before


def scores():
    summary = rows("grades/summary.csv")
    return {(row["student_id"], row["assignment"][:2]): row["score"] for row in summary}


@releases("4b602fab")
def test_a_regrade_removes_only_the_penalty_of_a_late_edit_that_gained_nothing(
    release, tmp_path, monkeypatch
):
    """After the deadline, Bob solved two more exercises, and Cat added a ``print``."""
    monkeypatch.chdir(class_folder(release, tmp_path))
    released = scores()
    assert (released["bob", "01"], released["cat", "01"]) == ("21.6", "72.0")

    run(f"{GRADE} --lab 01")

    assert scores() == released | {("cat", "01"): "80.0"}


@releases("4b602fab")
def test_a_collection_after_the_upgrade_keeps_all_times(release, updated_handout, tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(release, tmp_path))
    before = times()
    for student in ("ada", "bob", "cat"):
        run_update(updated_handout, student_folder(release, student, Path("home", student, "course")), NEWER)

    run("collect home --homes --lab 01")

    assert times() == before


@releases("4b602fab")
def test_the_log_of_collections_proves_that_an_edit_is_late(release, tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(release, tmp_path))
    (collection,) = json.loads(Path("submitted/.homes.json").read_bytes())["01"].values()
    (path,) = student_folder(release, "ada", Path("home/ada/course")).glob("labs/01_*/01_*.ipynb")
    with editing(path) as notebook:
        notebook["cells"][index_of(notebook, "ex-01-1")]["source"].append("\n    print(source)")

    run("collect home --homes --lab 01")

    origin = json.loads(Path("submitted/ada/.01_messages_and_failures.json").read_bytes())
    assert origin["changed_after"] == collection["time"]


@releases("4b602fab")
def test_diff_lists_an_untouched_lab_that_no_longer_has_a_grade(release, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(class_folder(release, tmp_path))
    run(f"{GRADE} --lab 24 --student bob")
    capsys.readouterr()

    run("diff grades")

    assert capsys.readouterr().out.splitlines() == [
        "bob/24_primary_backup_project: 0 -> no grade",
        "  nothing handed in: the lab in the home directory is untouched",
        "Points changed in 1 of 1 regraded submission.",
    ]


@releases("4b602fab")
@pytest.mark.parametrize(
    ("settings", "student", "lines"),
    [
        (
            "[labs.24.adjustments]\nbob = { points = 0 }",
            "bob",
            ["bob/24_primary_backup_project: no grade -> 0"],
        ),
        (
            '[points]\n"24.1" = 0\n"24.2" = 0\n"24.3" = 0\n"24.4" = 0',
            "ada",
            ["ada/24_primary_backup_project: 100 -> no grade", "  the settings make this lab worth 0 points"],
        ),
    ],
    ids=["an adjustment", "a waived lab"],
)
def test_diff_lists_a_grade_that_the_settings_give_or_withdraw(
    release, settings, student, lines, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(class_folder(release, tmp_path))
    run(f"{GRADE} --lab 24 --student bob")
    Path("course.toml").write_text(f"{Path('course.toml').read_text()}\n{settings}\n")
    run(f"{GRADE} --lab 24 --student {student}")
    capsys.readouterr()

    run("diff grades")

    assert "\n".join(lines) in capsys.readouterr().out
