"""A class's ``course.toml`` applies wherever a command is run, and an invalid one stops the command."""

from pathlib import Path

import pytest

from grading.classroom.configuration.settings import settings_above
from tests.grading.classroom.late_settings import settings
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401


@pytest.mark.parametrize(
    ("current", "folders", "expected"),
    [
        (".", ["a/grades", "a/submitted"], "a"),
        (".", ["grades", "a/submitted"], "a"),
        (".", ["grades", "a"], "a"),
        ("a/submitted", ["../grades", "."], "a"),
        ("b", ["../a/grades", "../a/submitted"], "a"),
        ("b", ["grades", "../a/submitted"], None),
        ("a", ["grades", "submitted"], None),
        ("a/next", ["../grades"], None),
        (".", ["grades", "b"], None),
    ],
)
def test_the_settings_of_the_class_that_holds_the_folders_apply(
    tmp_path, monkeypatch, current, folders, expected
):
    write_files(
        tmp_path, dict.fromkeys(["a/course.toml", "a/submitted/x", "a/next/course.toml", "b/course.toml"], "")
    )
    monkeypatch.chdir(tmp_path / current)
    found = settings_above([Path(folder) for folder in folders])
    assert found == (tmp_path.resolve() / expected / "course.toml" if expected else None)


@pytest.mark.slow
def test_a_class_is_graded_with_its_settings_from_the_folder_above(instructor, monkeypatch):
    settings()
    instructor.submit("ada", "2027-02-02 12:00", **SOLVED)
    monkeypatch.chdir("..")
    printed = instructor.run("grade", "class/submitted", "--out", "class/grades", "--host", "local")
    assert "54 of 60 (1 day late: -6)" in printed


@pytest.mark.parametrize(
    "command", ["collect in", "handout handout", "overview grades", "export canvas grades --to x"]
)
def test_invalid_settings_stop_a_command(instructor, command):
    write_files(
        ".", {"course.toml": "[grading]\ntimezone = America/Chicago", "in/ada.ipynb": instructor.notebook()}
    )
    assert "course.toml is not valid TOML" in instructor.run(*command.split(), status=2)
