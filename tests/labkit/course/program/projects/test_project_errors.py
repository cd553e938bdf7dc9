"""A project's reports on an exception, and on code that never returns."""

import re
import shutil

import pytest

from labkit import check_project
from labkit.__main__ import main
from labkit.course.checking import workers
from labkit.course.checking.check import CheckFailed, check
from labkit.testing.display.report import Report
from labkit.testing.verdicts import watchdog
from labkit.testing.verdicts.check_types import Check, Verdict
from tests.labkit.course.project_kernel import file, lab  # noqa: F401 (fixtures)
from tests.testkit.course_files import ROOT
from tests.testkit.mirror import FILE, RAISING, REFERENCE, line_of

LOOPING = REFERENCE.replace("    return Account(account.total + amount)", "    while True:\n        pass")
SKIPPED = "○ 91.2: skipped, because your code does not return in 91.1"


@pytest.fixture
def interrupts(monkeypatch):
    """Make the watchdog fast, and return a list with an item for each call that it interrupts."""
    found, location = [], watchdog._location
    monkeypatch.setattr(watchdog, "CPU_S", 0.2)
    monkeypatch.setattr(watchdog, "SAMPLE_PERIOD_S", 0.05)
    monkeypatch.setattr(watchdog, "_location", lambda stuck: found.append(stuck) or location(stuck))
    return found


@pytest.mark.parametrize(
    ("place", "advice"),
    [
        ("raft.py", "raft.py, line 7, and"),
        ("cell 4", "cell 4, line 7, and"),
        ("given.py", "your answer's parameters, and the values that it produces for given.py, line 7"),
    ],
)
def test_an_exception_replaces_the_advice_of_the_check(place, advice):
    failed = Check("25.2", "logs agree", print, look_at="when a follower truncates its log")
    what = f"n1 raised KeyError: 3\n  {place}, line 7, in on_timer: self.log[3]"
    text = str(Report("25.2", (Verdict(failed, "failed", what),)))
    assert f"look at {advice}" in " ".join(text.split())
    assert "truncates" not in text
    assert "truncates" in str(Report("25.2", (Verdict(failed, "failed", "the logs differ"),)))


def test_the_advice_names_the_line_that_raised(file):
    file.write_text(RAISING)
    assert f"look at         {FILE}, line {line_of(RAISING, 'account.sum')}, and" in str(check("91.1"))


@pytest.mark.slow
def test_labkit_check_skips_the_other_checks_of_the_milestone(file, interrupts, capsys):
    file.write_text(LOOPING)
    assert main(["check", "91.2"]) == 1
    printed = capsys.readouterr().out
    assert len(interrupts) == 1
    assert "1 more check skipped, because your code does not return" in printed
    assert "0 of 1 passed" in printed


@pytest.mark.slow
@pytest.mark.parametrize(
    ("run", "total"),
    [
        (lambda: main(["check", "91"]), "0 of 2 passed (1 not run)"),
        (lambda: main(["hand-in", "91"]), "0 of 2 pass the public checks"),
        (check_project, "0 of 2 milestones pass"),
    ],
    ids=["check", "hand-in", "check_project"],
)
def test_the_later_milestones_are_skipped_and_do_not_pass(file, interrupts, capsys, run, total):
    file.write_text(LOOPING)
    assert run() != 0
    printed = capsys.readouterr().out
    assert len(interrupts) == 1
    assert SKIPPED in printed
    assert total in printed


@pytest.mark.slow
@pytest.mark.lab("25")
def test_a_loop_in_a_real_project_is_interrupted_only_once(tmp_path, monkeypatch, interrupts, capsys):
    folder = shutil.copytree(ROOT / "labs" / "25_raft_project", tmp_path / "labs" / "25_raft_project")
    raft = (ROOT / "grading" / "labs" / folder.name / "programs" / "reference.py").read_text(encoding="utf-8")
    looping = re.sub(r"(    def on_timer\(.*\n)", r"\1        while True:\n            pass\n", raft)
    (folder / "raft.py").write_text(looping, encoding="utf-8")
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    assert main(["check", "25", "--jobs", "1"]) == 1  # interrupts are counted in this process
    assert len(interrupts) == 1
    assert "0 of 5 passed (4 not run)" in capsys.readouterr().out


@pytest.mark.slow
def test_a_worker_process_reports_that_the_code_did_not_return(file, monkeypatch, capsys):
    monkeypatch.setattr(workers, "PROCESSES", 1)
    file.write_text(LOOPING)
    check_project()
    assert SKIPPED in capsys.readouterr().out


@pytest.mark.slow
def test_an_exception_skips_nothing(file, capsys):
    file.write_text(RAISING)
    assert main(["check", "91"]) == 1
    printed = capsys.readouterr().out
    assert "✗ Exercise 91.2" in printed
    assert "skipped" not in printed


@pytest.mark.slow
def test_under_a_grader_a_loop_fails_only_the_milestone_that_reaches_it(file, interrupts, monkeypatch):
    monkeypatch.setenv("LABKIT_STRICT", "1")
    file.write_text(f"{REFERENCE}\n    def on_start(self):\n        while True:\n            pass\n")
    with pytest.raises(CheckFailed):
        check("91.2")
    assert len(interrupts) == 1
    assert check("91.1").passed
