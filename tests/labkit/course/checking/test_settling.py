"""A provisional pass is "correct so far" everywhere, and is settled once the missing exercise passes."""

import json

import pytest

from labkit import CheckFailed, hand_in, progress
from labkit.__main__ import main
from labkit.course.files.lab import load_lab
from labkit.course.program import answers
from labkit.course.study.progress_record import read_progress_record
from tests.labkit.course.first_lab import ROOT, course  # noqa: F401
from tests.labkit.course.open_notebooks import opened  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401

pytestmark = pytest.mark.slow
SKIPPED_CASE_FAILS = ("== TRIES_MAX:", "== TRIES_MAX or self.request.key == 'table 7':")
"""An edit of 1.5 that only a case with a reply, which needs 1.6, can find."""


@pytest.fixture
def results(shell, monkeypatch):
    """``results("1.5")`` runs that check, and returns the mark and the exercise of each report shown."""
    shown = []
    monkeypatch.setattr("IPython.display.display", lambda data, **_: shown.append(data["text/plain"]))

    def results(exercise):
        shown.clear()
        shell.run(f'check("{exercise}")', f"check-0{exercise.replace('.', '-')}")
        return [text.partition(":")[0].replace("Exercise ", "") for text in shown]

    return results


@pytest.fixture
def first_lab(opened):
    notebook = opened("01_messages_and_failures.ipynb")
    notebook.write("1.1", "1.2", "1.3", "1.4", "1.5")
    return notebook


def provisional(lab="01"):
    return read_progress_record(load_lab(lab)).provisional


def test_each_pass_settles_those_that_waited_for_it_once(first_lab, results):
    assert results("1.5") == ["◐ 1.5"]
    assert results("1.1") == ["✓ 1.1"]
    assert (provisional(), answers.find(load_lab("01"), "1.5").origin) == ({"1.5"}, answers.OWN)
    first_lab.write("1.6")
    assert results("1.1") == ["✓ 1.1"]  # 1.6 is written, but has not passed
    assert results("1.6") == ["✓ 1.6", "✓ 1.5"]
    assert results("1.6") == ["✓ 1.6"]
    assert provisional() == set()


def test_a_mistake_that_only_a_skipped_case_finds_is_reported(first_lab, results):
    first_lab.write("1.5", edit=SKIPPED_CASE_FAILS)
    assert results("1.5") == ["◐ 1.5"]
    first_lab.write("1.6")
    assert results("1.6") == ["✓ 1.6", "✗ 1.5"]
    assert repr(progress()).startswith("Next: 1.5,")


def test_in_strict_mode_only_a_failed_repeat_raises(first_lab, results, monkeypatch):
    monkeypatch.setenv("LABKIT_STRICT", "1")
    first_lab.write("1.5", edit=SKIPPED_CASE_FAILS)
    first_lab.run_answers()
    assert results("1.5") == ["◐ 1.5"]
    first_lab.write("1.6")
    first_lab.run_answers()
    with pytest.raises(CheckFailed, match="✗ 1.5"):
        results("1.6")


def test_the_terminal_shows_and_settles_a_provisional_pass(first_lab, capsys):
    assert main(["check", "1.5", "--budget", "small"]) == 1
    output = capsys.readouterr().out
    assert "◐ Exercise 1.5: correct so far" in output
    assert "0 of 1 passed (1 correct so far)" in output
    first_lab.write("1.6")
    assert main(["check", "1.6", "--budget", "small"]) == 0
    assert "✓ Exercise 1.5" in capsys.readouterr().out
    assert provisional() == set()


def test_hand_in_shows_a_provisional_pass(first_lab, capsys):
    hand_in(budget="small")
    output = capsys.readouterr().out
    assert "  ✓ 1.3\n  ◐ 1.4: correct so far\n  ◐ 1.5: correct so far\n" in output
    assert "pass the public checks (2 more correct so far). The grader may run further checks." in output


def test_hand_in_does_not_call_waiting_checks_failures(opened, capsys):
    opened("01_messages_and_failures.ipynb").write("1.4", "1.5", "1.6")
    hand_in(budget="small")
    assert "○ 1.R: waits for 1.3" in capsys.readouterr().out


def test_a_later_notebook_settles_a_pass_and_completes_its_cases(opened, results):
    election = opened("09a_election.ipynb")
    election.write("9.1", "9.2", "9.3", "9.4")
    assert [results(f"9.{number}")[0] for number in range(1, 5)] == ["✓ 9.1", "◐ 9.2", "✓ 9.3", "✓ 9.4"]
    opened("09b_log.ipynb").write("9.5", "9.6", "9.7", "9.8", "9.9")
    assert results("9.5") == ["✓ 9.5", "✓ 9.2"]
    opened("09a_election.ipynb")
    assert results("9.2") == ["✓ 9.2"]


def test_an_erased_answer_no_longer_counts_as_passed(first_lab, results):
    stub = json.loads((ROOT / "labs" / first_lab.path.parent.name / first_lab.path.name).read_bytes())
    for erase in lambda: results("1.1"), lambda: main(["check", "1.1"]), lambda: hand_in(budget="small"):
        first_lab.write("1.1")
        assert results("1.1") == ["✓ 1.1"]
        assert " 1 of 12" in repr(progress())
        first_lab.path.write_text(json.dumps(stub))
        erase()
        assert " 0 of 12" in repr(progress())
        assert answers.find(load_lab("01"), "1.1").origin == answers.OWN  # the work is not lost


def test_only_a_later_notebook_does_not_fail_a_command(opened, capsys):
    election = opened("09a_election.ipynb")
    small = ["--budget", "small"]
    election.write("9.1", "9.2", "9.3")
    assert main(["check", "9.2", *small]) == main(["hand-in", *small]) == 1
    election.write("9.4")
    capsys.readouterr()
    assert main(["check", election.path.name, *small]) == 0
    assert "once 9.5 passes, in a later notebook." in capsys.readouterr().out
    assert main(["hand-in", *small]) == 0
    assert "◐ 9.2: correct so far" in capsys.readouterr().out

    log = opened("09b_log.ipynb")
    log.write("9.5")
    assert main(["hand-in", *small]) == 1
    log.path.write_text("damaged")
    assert main(["hand-in", *small]) == 1
