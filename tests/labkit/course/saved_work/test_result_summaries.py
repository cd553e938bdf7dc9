"""How ``labkit check`` and ``labkit hand-in`` count, summarize and record their results."""

import json
import zipfile

import pytest

from labkit.__main__ import main
from labkit.course.files.cell_digests import HISTORY_FILE
from labkit.course.files.settings import SETTINGS_FILE
from labkit.course.program.hand_in_file import MANIFEST
from labkit.course.saved_work.hand_in import write_and_check
from labkit.course.saved_work.saved import SavedNotebook
from labkit.course.update.history import CellHistory, history_text
from labkit.testing.display.report import Report

NOTEBOOK = "93_counter.ipynb"
CHECKS = """
from labkit import checks, expect, node_harness

@checks("93.1", "the counter starts at zero")
def starts_at_zero(program):
    expect(node_harness(program, "Counter").observe()["count"] == 0, "the count is not 0")

@checks("93.2", "the counter is not negative")
def not_negative(program):
    expect(node_harness(program, "Counter").observe()["count"] >= 0, "the count is negative")
"""
PROGRAM = """
from labkit import Node

class Counter(Node):
    def on_start(self):
        self.count = {count}
"""


def save_work(folder, count, first_check='check("93.1")'):
    (folder / "counter.py").write_text(PROGRAM.format(count=count))
    sources = {"check-93-1": first_check, "check-93-2": 'check("93.2")'}
    cells = [
        {"id": cell_id, "cell_type": "code", "metadata": {}, "source": source, "outputs": []}
        for cell_id, source in sources.items()
    ]
    (folder / NOTEBOOK).write_text(json.dumps({"nbformat": 4, "metadata": {}, "cells": cells}))


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The folder of a small project with a correct program."""
    folder = tmp_path / "labs" / "93_counter"
    folder.mkdir(parents=True)
    (folder / "checks.py").write_text(CHECKS)
    (folder / "given.py").write_text("")
    project = {"file": "counter.py", "classes": ["Counter"], "milestones": ["93.1", "93.2"]}
    (folder / "project.json").write_text(json.dumps(project))
    history = CellHistory(digests={"check-93-1": [], "check-93-2": []})
    (folder / HISTORY_FILE).write_text(history_text({NOTEBOOK: history}))
    save_work(folder, count=0)
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})  # other tests have run cells
    monkeypatch.chdir(folder)
    return folder


@pytest.mark.parametrize(
    ("command", "count", "status", "message"),
    [
        ("check", 1, 0, "wrong on purpose, so the failure above counts as a pass"),
        ("check", 0, 1, "1 of 2 passed\n"),
        ("hand-in", 1, 0, "2 of 2 pass"),
        ("hand-in", 0, 1, "93.1: passes, but it should fail"),
    ],
)
def test_a_system_that_is_wrong_on_purpose_must_fail(folder, capsys, command, count, status, message):
    save_work(folder, count, first_check='check("93.1", should="fail")')
    assert main([command]) == status
    assert message in capsys.readouterr().out


@pytest.mark.parametrize(
    ("command", "message"),
    [("check", "0 of 2 passed (1 not run)"), ("hand-in", "The skipped milestones are in the file")],
)
def test_a_hanging_project_skips_its_later_milestones(folder, capsys, monkeypatch, command, message):
    save_work(folder, count=1)
    monkeypatch.setattr(Report, "never_returned", property(lambda report: True))
    assert main([command]) == 1
    assert message in capsys.readouterr().out


@pytest.mark.parametrize(
    ("settings", "heading", "summary"),
    [
        ({"optional": {NOTEBOOK: ["93.1", "93.2"]}}, "(optional, so not checked", "Nothing in this lab"),
        ({"points": {"93.1": 0}}, "(worth 0 points, so not checked: 93.1)", "1 of 1 pass"),
    ],
)
def test_ungraded_questions_do_not_count(folder, tmp_path, capsys, settings, heading, summary):
    save_work(folder, count=1)
    (tmp_path / SETTINGS_FILE).write_text(json.dumps({"title": "", "optional": {}, "points": {}} | settings))
    assert main(["hand-in"]) == 0
    output = capsys.readouterr().out
    assert heading in output
    assert summary in output


def test_an_interrupted_hand_in_keeps_the_results_so_far(folder, monkeypatch):
    report = SavedNotebook.report

    def interrupt_second_milestone(notebook, question, budget, executor):
        if question == "93.2":
            raise KeyboardInterrupt
        return report(notebook, question, budget, executor)

    monkeypatch.setattr(SavedNotebook, "report", interrupt_second_milestone)
    with pytest.raises(KeyboardInterrupt):
        write_and_check([], None, "small")
    with zipfile.ZipFile(folder / "lab93-hand-in.zip") as archive:
        manifest = archive.read(MANIFEST).decode()
    assert "starts_at_zero" in manifest
    assert "not_negative" not in manifest


def test_an_unknown_budget_writes_nothing(folder):
    with pytest.raises(ValueError, match="is not valid"):
        write_and_check([], None, "huge")
    assert not list(folder.glob("*.zip"))


@pytest.mark.parametrize("command", ["check", "hand-in"])
def test_unwritten_code_is_not_the_expected_failure(folder, capsys, command):
    save_work(folder, "0; raise NotImplementedError", first_check='check("93.1", should="fail")')
    assert main([command]) == 1
    assert "0 of 2 pass" in capsys.readouterr().out
