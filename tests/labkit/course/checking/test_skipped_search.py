"""A check whose search is skipped still passes, and every form of its report says so."""

import json

import pytest

from grading.content.course import open_lab
from grading.teaching.feedback import page
from labkit.__main__ import main
from labkit.course.checking.runner import in_process
from labkit.course.files.notebook_file import read_notebook
from labkit.course.saved_work.saved import SavedNotebook
from labkit.testing.verdicts.verdict_encoding import decoded, encoded
from tests.grading.classroom.graded_records import grade
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in

pytestmark = pytest.mark.slow

CHECK = """
from labkit import Bounds, System, model_check
from labkit.testing import trial


@checks("90.E", "every state is safe", points=0)
def searches(program):
    trial().evidence += [f"run {number}" for number in range(20)]  # more than a report lists
    model_check(program, System.of(1, "Own"), Bounds())
"""
OWN = "from labkit import Node\nclass Own(Node):\n    def on_start(self):\n        self.ids = {}"
GENERATOR = "(n for n in range(3))"
REASON = "model checking skipped: "


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    built = copy_course(tmp_path_factory.mktemp("tiny"))
    checks = built.lab.folder / "checks.py"
    checks.write_text(checks.read_text() + CHECK)
    return open_lab("90", built.lab.root)


def submit(lab, folder, state=GENERATOR):
    return hand_in(lab, folder, "ada", OWN.format(state), ex1=ADD, ex2=DOUBLE)


def report_on(lab, path):
    return SavedNotebook(lab.lab, read_notebook(path)).report("90.E", "small", in_process)


def test_the_text_the_card_and_the_summary_name_it(lab, tmp_path):
    report = report_on(lab, submit(lab, tmp_path))
    assert report.passed
    assert report.summary == "✓ 90.E · search skipped"
    for text in report._repr_mimebundle_().values():
        visible = text.rpartition("</details>")[2]
        assert "passed · search skipped in 1 check" in text
        assert REASON in visible
        assert "generator" in visible


def test_a_search_that_ran_gets_no_such_note(lab, tmp_path):
    report = report_on(lab, submit(lab, tmp_path, "[1]"))
    assert (report.summary, report.warnings) == ("✓ 90.E", ())


def test_a_worker_returns_the_reason(lab, tmp_path):
    verdict = report_on(lab, submit(lab, tmp_path)).verdicts[-1]
    returned = decoded(verdict.check, json.loads(json.dumps(encoded(verdict))), {})
    assert returned.skipped_searches == verdict.skipped_searches != ()


@pytest.mark.parametrize("command", ["check 90.E", "check 90.E -x", "check 90.E --seeds 2", "hand-in 90"])
def test_the_commands_name_it(lab, tmp_path, monkeypatch, capsys, command):
    path = submit(lab, tmp_path)
    (lab.lab.folder / path.name).write_bytes(path.read_bytes())
    monkeypatch.chdir(lab.lab.folder)
    assert main(command.split()) == 0
    output = capsys.readouterr().out
    assert "· search skipped" in output
    assert REASON in output


@pytest.mark.parametrize("host", ["local", "process"])
def test_the_graders_feedback_names_it(lab, tmp_path, host):
    submit(lab, tmp_path)
    record = grade(lab, tmp_path, "--host", host)["ada"]
    assert (record["score"], record["flags"]) == (record["max_score"], [])
    assert f"all checks passed; {REASON}" in page([record])
