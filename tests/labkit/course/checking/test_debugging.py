"""``debug`` and ``replay`` on the failures of checks, in lab 01."""

import json
import shutil

import pytest

from grading.authoring.answers import read_answers
from grading.content.course import open_lab
from labkit import debug
from labkit.course.checking.check import check, replay
from labkit.course.checking.debugging import debug_failure
from labkit.course.checking.failures import checks_of
from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab import load_lab
from labkit.debugger.debugger import Debugger
from labkit.debugger.steps import DebuggerError
from labkit.nodes.handles.program import LocalProgram
from labkit.support.errors import CourseError
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check
from tests.labkit.course.first_lab import course, notebook, solutions, wrong  # noqa: F401


@pytest.fixture
def failed(notebook):
    for id, cell in solutions().items():
        notebook(f"ex-01-{id[2:]}", cell)
    notebook("ex-01-7", f'@exercise("1.7", into=AtMostOnceServer)\n{wrong("one client at a time")[1]}')
    return check("1.A")


def example_of(report):
    return next(verdict.counterexample for verdict in report.verdicts if verdict.counterexample)


@pytest.mark.slow
def test_replay_defaults_to_the_latest_failure_and_is_still_a_report(failed):
    again, example = replay("1.A"), example_of(failed)
    assert isinstance(again, Report)
    assert not again.passed
    assert str(again) == str(replay("1.A", example.name))
    assert f'debug("1.A", "{example.name}")' in str(failed)
    assert again.violation.what == example.what
    assert len(again.history) > 0
    assert len(again.trace) > len(example.steps)
    for number, told in example.numbered():
        assert again.goto(number).step.node == told.step.node
    assert again.state(example.steps[-1].step.node)


@pytest.mark.slow
def test_failures_saved_by_an_earlier_release_count_as_the_latest(failed):
    shutil.rmtree(load_lab("01").own_folder / "latest_failures")
    assert not replay("1.A").passed
    with pytest.raises(CourseError, match=r'no failure of 1.2 has been saved; run check\("1.2"\) first'):
        replay("1.2")


@pytest.mark.slow
def test_rerun_applies_the_same_schedule_to_edited_code(failed, notebook):
    debugger = debug("1.A")
    unchanged = debugger.rerun()
    assert unchanged.difference is None
    assert "the check fails this scenario" in unchanged.notes[1]
    notebook("ex-01-7", solutions()["1.7"])
    assert failed.violation is not None, "a report keeps the code that failed"
    fixed = debugger.rerun()
    assert fixed.difference.position == fixed.position
    assert fixed.violation is None


@pytest.mark.slow
def test_a_counterexample_file_from_a_hidden_check_can_be_replayed(failed, tmp_path):
    raw = example_of(failed).encoded()
    raw["setup"]["name"] = "some_hidden_check"
    file = tmp_path / 'the "feedback".json'
    file.write_text(json.dumps(raw))
    again = replay("1.A", file=file)
    assert again.trace.digest() == failed.trace.digest()
    assert "hidden check" in again.notes[0]
    assert again.violation or "does not mean that it passes" in again.verdict
    assert eval(again.back().line).step.number == again.step.number


@pytest.mark.slow
def test_unusable_counterexample_files_are_rejected_with_the_reason(failed, tmp_path):
    raw, file = example_of(failed).encoded(), tmp_path / "feedback.json"
    file.write_text(json.dumps(raw), encoding="utf-8-sig")
    assert debug("1.A", file=file).violation
    for opened in (debug, replay):
        with pytest.raises(CourseError, match=r"a failure of 1\.A, not of 1\.2"):
            opened("1.2", file=file)
        with pytest.raises(CourseError, match="pass it as file="):
            opened("1.A", str(file))
        with pytest.raises(CourseError, match="cannot be read"):
            opened("1.A", file=tmp_path)
    for damage in ({"setup": 3}, {"seed": None}):
        file.write_text(json.dumps(raw | damage))
        with pytest.raises(CourseError, match="is damaged"):
            debug("1.A", file=file)


@pytest.mark.slow
@pytest.mark.lab("23")
def test_a_graders_timed_failure_is_minimized_even_if_a_message_class_has_changed(tmp_path):
    lab = open_lab("23")
    answers = (answer for path in lab.files("wrong") for answer in read_answers(lab, path))
    wrong_code = next(one for one in answers if "crashes_in_handlers" in one.rejecting).bundle(lab)
    loaded = wrong_code.load()
    (scenario,) = (one for one in checks_of(lab.lab, loaded, "23.6") if one.name == "crashes_in_handlers")
    example = run_check(scenario, LocalProgram(loaded.namespace), minimize=False).counterexample
    raw = example.encoded()
    delivered = next(told for told in example.steps if told.step.kind == "deliver")
    raw["steps"] = json.loads(json.dumps(raw["steps"]).replace(type(delivered.step.data).__name__, "Renamed"))
    file = tmp_path / "feedback.json"
    file.write_text(json.dumps(raw))
    debugger = debug_failure(lab.lab, wrong_code, "23.6", file)
    minimized = example_of(check_bundle(lab.lab, wrong_code, "23.6", file=file))
    assert debugger.violation.what == minimized.what != example.what
    assert f'those of replay("23.6", file={str(file)!r})' in debugger.notes[0]
    for told in minimized.steps:
        assert debugger.goto(told.number).step.node == told.step.node
    assert debug_failure(lab.lab, wrong_code, "23.6", minimized.save(tmp_path)).notes == []
    raw = example.encoded()
    raw["setup"]["name"] = "some_hidden_check"
    file.write_text(json.dumps(raw))
    (retold,) = check_bundle(lab.lab, wrong_code, "23.6", file=file).verdicts
    assert "the steps of your submitted code" in retold.what
    assert "does not mean that it passes" in debug_failure(lab.lab, wrong_code, "23.6", file).verdict


@pytest.mark.slow
def test_a_step_check_opens_read_only(notebook):
    notebook("ex-01-1", f'@exercise("1.1", into=EchoServer)\n{wrong("the message itself can go back")[1]}')
    example = example_of(check("1.1"))
    debugger = debug("1.1")
    assert debugger.step.number == len(example.steps)
    assert debugger.step.sent[0].data == debugger.step.event.data
    assert "pairs" not in debugger.notes[0]
    with pytest.raises(DebuggerError, match="cannot branch"):
        debugger.run()


def test_a_report_hides_no_attribute_of_its_debugger():
    assert [name for name in dir(Report) if not name.startswith("_") and hasattr(Debugger, name)] == []
