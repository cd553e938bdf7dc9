"""The budget comes from ``course.toml``, and never changes stored grades unasked."""

import json

import pytest

from grading.__main__ import main
from tests.testkit.tiny import DOUBLE, copy_course, hand_in


@pytest.mark.slow
def test_another_budget_regrades_only_if_it_is_passed(tmp_path, monkeypatch):
    hand_in(copy_course(tmp_path), tmp_path, "ada", ex2=DOUBLE)
    monkeypatch.chdir(tmp_path)

    def grade(settings, *options):
        (tmp_path / "course.toml").write_text(f"[grading]\n{settings}")
        command = ["grade", "submitted", "--out", "grades", "--host", "local", *options]
        status = main(["--root", str(tmp_path / "course"), *command])
        return status, json.loads((tmp_path / "grades/grades.json").read_bytes())[0]["budget"]

    assert grade('budget = "small"') == (0, "small")
    assert grade("") == (2, "small")
    assert grade('budget = "small"', "--budget", "hidden") == (0, "hidden")
    assert grade("") == (0, "hidden")
