"""The output of ``check``, ``replay``, ``hint``, ``predict`` and ``solution``, tested on lab 01."""

import io
import json
import re
import shutil
from contextlib import redirect_stdout
from types import SimpleNamespace

import pytest

from labkit.course.checking.check import CheckFailed, check, replay
from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab import lab_of, load_lab
from labkit.course.program import answers
from labkit.course.program.cell_recorder import Recorder
from labkit.course.study.help import hint, progress, solution
from labkit.course.study.predictions import predict
from labkit.support.errors import CourseError
from labkit.testing.display.report import Report, say
from tests.labkit.course.first_lab import LAB, bundle_with, course, notebook, solutions, wrong  # noqa: F401


@pytest.mark.slow
def test_a_correct_answer_passes_and_reports_its_evidence_and_limits(notebook):
    for id, cell in solutions().items():
        notebook(f"ex-01-{id[2:]}", cell)
    report = check("1.A")
    assert report.passed
    assert str(report) == "✓ Part 1.A: all 2 checks passed"
    html = report._repr_mimebundle_()["text/html"]
    assert "random schedules" in html
    assert "This check does not show: that an order survives a crash" in html


@pytest.mark.slow
def test_an_unwritten_exercise_says_so_in_one_line(notebook):
    notebook(
        "ex-01-1",
        '@exercise("1.1", into=EchoServer)\ndef on_echo(self, s, r):\n'
        '    raise NotImplementedError("Exercise 1.1")',
    )
    assert str(check("1.1")) == "○ Exercise 1.1: not written yet"
    assert str(check("1.5")) == "○ Exercise 1.5: waits for 1.4"


@pytest.mark.slow
def test_a_failure_shows_the_invariant_counterexample_and_replay_command(course):
    verdict = check_bundle(
        load_lab("01"), bundle_with("one client at a time", "AtMostOnceServer"), "1.A"
    ).verdicts[0]
    text = str(Report("1.A", (verdict,)))
    assert "replay" not in say(verdict)  # it already shows every step
    for line in (
        "✗ Part 1.A: the check failed",
        "broken rule",
        "what happened",
        "reference",
        "shrunk from",
        "look at",
        'replay("1.A", "',
    ):
        assert line in text
    assert len(verdict.counterexample.steps) <= 15


@pytest.mark.slow
def test_replay_reproduces_the_failure_and_detects_the_fix(notebook, course):
    for id, cell in solutions().items():
        notebook(f"ex-01-{id[2:]}", cell)
    _, text = wrong("one client at a time")
    notebook("ex-01-7", f'@exercise("1.7", into=AtMostOnceServer)\n{text}')
    failed = next(v for v in check("1.A").verdicts if not v.passed)
    name = failed.counterexample.name
    again = replay("1.A", name)
    assert not again.passed
    assert again.verdicts[0].what == failed.what
    notebook("ex-01-7", solutions()["1.7"])
    mended = replay("1.A", name)
    assert mended.passed
    assert "no longer fails" in str(mended)


@pytest.mark.slow
def test_a_step_check_can_be_replayed(notebook):
    _, text = wrong("the message itself can go back")
    notebook("ex-01-1", f'@exercise("1.1", into=EchoServer)\n{text}')
    failed = next(v for v in check("1.1").verdicts if not v.passed)
    assert not replay("1.1", failed.counterexample.name).passed


@pytest.mark.slow
def test_an_unknown_counterexample_or_exercise_gives_a_clear_error(notebook):
    with pytest.raises(
        CourseError, match=r"counterexample 'beef.json' was not found in .+ upload it to that folder"
    ):
        replay("1.1", "beef")
    with pytest.raises(CourseError, match="has no check for '1.77'"):
        check("1.77")
    with pytest.raises(CourseError, match="is not an exercise number"):
        check(1.1)
    with pytest.raises(CourseError, match="there is no lab '77'"):
        check("77.1")


@pytest.mark.slow
def test_an_invalid_counterexample_file_gives_a_clear_error(notebook, tmp_path):
    (tmp_path / "mine.json").write_text("{")
    with pytest.raises(CourseError, match=r"mine.json is not a counterexample file: it is not valid JSON"):
        replay("1.A", file=tmp_path / "mine.json")


@pytest.mark.slow
def test_strict_mode_raises_after_showing_the_report(notebook, monkeypatch, capsys):
    monkeypatch.setenv("LABKIT_STRICT", "1")
    notebook("ex-01-1", '@exercise("1.1", into=EchoServer)\ndef on_echo(self, s, r):\n    self.send(s, r)')
    with pytest.raises(CheckFailed):
        check("1.1")
    assert "what happened" in capsys.readouterr().out


@pytest.mark.slow
def test_a_report_renders_as_text_and_as_escaped_html(course):
    report = check_bundle(load_lab("01"), bundle_with("the message itself can go back", "EchoServer"), "1.1")
    shown = report._repr_mimebundle_()
    assert shown["text/plain"] == str(report)
    assert "Echo(" in shown["text/html"]
    assert "&#x27;" in shown["text/html"]


@pytest.mark.slow
def test_an_undefined_helper_gives_a_warning(notebook):
    notebook(
        "ex-01-1",
        '@exercise("1.1", into=EchoServer)\ndef on_echo(self, s, r):\n    self.send(s, reply_to(r))',
    )
    assert "Not defined in your program: reply_to (in on_echo)" in str(check("1.1"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cell", "error"),
    [
        ("class Mine:\n    x = 1 / 0", "ZeroDivisionError"),
        ("pip list", "invalid syntax"),
        ("ls -l given.py", "invalid"),
    ],
)
def test_a_cell_that_does_not_load_is_named_only_below_a_failure(notebook, cell, error):
    notebook("mine", cell)
    notebook("ex-01-1", solutions()["1.1"])
    assert str(check("1.1")) == "✓ Exercise 1.1: all 2 checks passed"
    notebook("ex-01-1", '@exercise("1.1", into=EchoServer)\ndef on_echo(self, source, request):\n    return')
    (warning,) = check("1.1").warnings
    assert warning.startswith("A cell failed to load")
    assert error in warning


def test_the_setup_cell_comes_first_regardless_of_execution_order():
    cells = Recorder()
    cells.note("import a", "setup-01-1")
    cells.note("def f(): ...", "ex-01-1")
    cells.note("import a, b", "setup-01-1")
    assert [section.source for section in cells.sections()] == ["import a, b", "def f(): ..."]


def test_the_last_execution_of_a_cell_counts():
    mine = Recorder()
    mine.note("x = 1", "a")
    mine.note("x = 2", "a")
    assert [section.source for section in mine.sections()] == ["x = 2"]


def test_rerunning_a_hint_cell_reveals_no_hints(notebook):
    for _ in range(4):
        shown = hint("1.1")
        assert repr(shown) == 'Exercise 1.1 has 3 hints. To see the first, run hint("1.1", 1).'
        parts = re.findall(r"</?details[^>]*>|(?<=>)(?:one|two|three)(?=<)", shown._repr_html_())
        assert parts == ["<details>", "one", "<details>", "two", "<details>", "three", *["</details>"] * 3]


def test_hints_can_be_read_as_text_one_at_a_time(notebook):
    words = [re.findall(r"(?m)^  (\w+)$", repr(hint("1.1", number))) for number in (1, 2, 3)]
    assert words == [["one"], ["one", "two"], ["one", "two", "three"]]
    assert 'hint("1.1", 3)' in repr(hint("1.1", 2))
    assert "next" not in repr(hint("1.1", 3))
    for number in (0, 4, "1"):
        with pytest.raises(ValueError, match="has hints 1 to 3"):
            hint("1.1", number)
    with pytest.raises(CourseError, match="no hints"):
        hint("1.99")


def test_a_prediction_is_saved(notebook):
    assert "no guess yet" in repr(predict("1.1", "Which?", options=["a", "b"]))
    predict("1.1", "Which?", options=["a", "b"]).keep("b")
    assert "your guess: b" in repr(predict("1.1", "Which?", options=["a", "b"]))
    assert "your guess: a" in repr(predict("1.1", "Which?", answer="a"))


@pytest.mark.slow
def test_a_solution_is_shown_after_one_attempt(notebook):
    with pytest.raises(CourseError, match="try exercise 1.1 first"):
        solution("1.1")
    notebook("ex-01-1", '@exercise("1.1", into=EchoServer)\ndef on_echo(self, s, r):\n    pass')
    check("1.1")
    assert "self.send(source, EchoReply(request.text))" in repr(solution("1.1"))
    assert "BEGIN SOLUTION" not in repr(solution("1.1"))


@pytest.mark.slow
def test_solution_fails_if_the_reference_solutions_are_not_installed(notebook, course):
    shutil.rmtree(course / "grading")
    with pytest.raises(CourseError, match="are not installed"):
        solution("1.1")


@pytest.mark.slow
def test_progress_counts_passed_checks(notebook):
    notebook("ex-01-1", solutions()["1.1"])
    check("1.1")
    assert "●○○" in repr(progress())


@pytest.mark.slow
def test_unwritten_code_does_not_complete_a_check_that_is_expected_to_fail(notebook):
    notebook(
        "ex-01-1",
        '@exercise("1.1", into=EchoServer)\ndef on_echo(self, s, r):\n'
        '    raise NotImplementedError("Exercise 1.1")',
    )
    check("1.1", should="fail")
    assert "●○○" not in repr(progress())


@pytest.mark.slow
def test_a_check_that_is_expected_to_fail_is_complete_once_it_fails(notebook):
    notebook("ex-01-1", '@exercise("1.1", into=EchoServer)\ndef on_echo(self, s, r):\n    pass')
    for _ in range(3):
        assert "hint(" not in str(check("1.1", should="fail"))
    assert "●○○" in repr(progress())
    assert not answers.kept(lab_of("1.1"))["answers"], "what failed is no answer to build on"


@pytest.mark.slow
@pytest.mark.parametrize("text", ["{broken", "[]", '{"answers": null}', '{"answers": "x", "passed": 3}'])
def test_a_damaged_answers_file_is_reported_and_copied(notebook, course, text, capsys):
    folder = course / ".labkit" / "answers"
    folder.mkdir(parents=True)
    notebook("ex-01-1", solutions()["1.1"])
    copies = {"01.damaged": text, "01.2.damaged": "", "01.3.damaged": text + " "}
    for name, content in copies.items():
        (folder / "01.json").write_text(content)
        assert check("1.1").passed
        printed = capsys.readouterr().out
        assert printed.count("Lab 01's progress file is damaged") == 1
        assert f"damaged progress file is kept as {folder / name}." in printed
        assert "not affected" not in printed
    assert {file.name: file.read_text() for file in folder.glob("*.damaged")} == copies


def test_a_byte_order_mark_is_no_damage(course, capsys):
    folder = course / ".labkit" / "answers"
    folder.mkdir(parents=True)
    (folder / "01.json").write_text('{"predictions": {"lost": "no"}}', encoding="utf-8-sig")
    assert answers.kept(lab_of("1.1"))["predictions"] == {"lost": "no"}
    assert capsys.readouterr().out == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    "section",
    [
        "attempts",
        "passed",
        "hints",
        "practice",
        "position",
        "failed_check",
        "latest_failed",
        "passed_code",
        "skipped_for",
    ],
)
def test_a_damaged_section_is_reported_and_the_others_are_kept(notebook, course, section, capsys):
    folder = course / ".labkit" / "answers"
    folder.mkdir(parents=True)
    (folder / "01.json").write_text(f'{{"{section}": null, "predictions": {{"lost": "no"}}}}')
    notebook("ex-01-1", solutions()["1.1"])
    assert check("1.1").passed
    assert answers.kept(lab_of("1.1"))["predictions"] == {"lost": "no"}
    assert capsys.readouterr().out.count(f'The section "{section}" of {folder / "01.json"} is damaged') == 1


def test_a_notice_that_the_output_cannot_encode_loses_no_answers(tmp_path):
    lab = SimpleNamespace(id="01", is_standalone=False, root=tmp_path, own_folder=tmp_path / "Łukasz")
    file = lab.own_folder / "answers" / "01.json"
    file.parent.mkdir(parents=True)
    file.write_text('{"predictions": null, "answers": {"1.1": {"source": "pass"}}}')
    with io.TextIOWrapper(io.BytesIO(), encoding="cp1252") as output, redirect_stdout(output):
        assert answers.kept(lab)["answers"] == {"1.1": {"source": "pass"}}
        output.seek(0)
        assert r"\u0141ukasz" in output.read()
    assert file.exists()


def test_an_exercise_number_identifies_its_lab(course):
    assert lab_of("1.3").folder.name == LAB
    assert lab_of("1.A").id == "01"


@pytest.mark.slow
def test_a_counterexample_from_a_hidden_check_is_shown_without_a_verdict(course, tmp_path):
    bundle = bundle_with("one client at a time", "AtMostOnceServer")
    found = check_bundle(load_lab("01"), bundle, "1.A").verdicts[0].counterexample
    raw = {**found.encoded(), "setup": {**found.setup, "name": "a_hidden_check"}}
    (tmp_path / "feedback.json").write_text(json.dumps(raw))
    report = check_bundle(load_lab("01"), bundle, "1.A", file=tmp_path / "feedback.json")
    assert [v.status for v in report.verdicts] == ["unknown"]
    assert "cannot tell whether it now passes" in " ".join(str(report).split())
    assert len(report.verdicts[0].counterexample.steps) == len(found.steps)
