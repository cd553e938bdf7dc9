"""Edited, broken and endless experiments cost no points, in ``grade`` and under nbval."""

import json

import pytest

from grading.__main__ import main
from grading.content.course import open_lab
from labkit.course.files.cell_kinds import kind_of
from tests.grading.nbval.class_runs import run
from tests.testkit.sample_class import cells_of, save, with_answers

pytestmark = [pytest.mark.slow, pytest.mark.lab("01")]
NAME = "01_messages_and_failures.ipynb"
EDITS = {
    "plain": "",
    "edited": "EchoServer.on_echo = None\ncheck = EchoReply = None",
    "broken": "def (",
    "endless": "while True: pass",
}


@pytest.fixture
def played(tmp_path):
    """A class whose students have the same answers, and each changed the first experiment differently."""
    lab = open_lab("01")
    for student, edit in EDITS.items():
        notebooks = with_answers(lab, lambda cell: cell.released if cell.name == "1.9" else cell.solved)
        experiment = next(cell for cell in cells_of(notebooks) if kind_of(cell["id"]) == "run")
        experiment["source"] += f"\n{edit}"
        save({NAME: notebooks[NAME]}, tmp_path / "submitted" / student / lab.name)
    return tmp_path


def test_grade_gives_the_same_points_without_a_flag(played, monkeypatch):
    monkeypatch.chdir(played)
    assert main(["grade", "submitted", "--out", "grades", "--host", "local", "--budget", "small"]) == 0
    records = json.loads((played / "grades/grades.json").read_bytes())
    ((score, flags),) = {(record["score"], tuple(record["flags"])) for record in records}
    assert (len(records), flags) == (len(EDITS), ())
    assert 0 < score < records[0]["max_score"]


def test_nbval_gives_the_same_points(played):
    result = run(played, "--nbval-cell-timeout", "20", "--lab-budget=small")
    assert result.totals == dict.fromkeys(EDITS, result.totals["plain"]), result.text
    assert float(result.totals["plain"]) > 0
