"""``labkit check``: selecting checks, stopping early, seeds and replay."""

import json
import os
import shlex
import shutil
import subprocess
import sys

import pytest

from labkit import debug, replay
from labkit.__main__ import main
from labkit.course.checking import attempts, workers
from tests.testkit.course_files import ROOT

CHECKS = """
from labkit import System, checks, expect, node_harness, scenarios
from labkit.testing.verdict import trial

@checks("93.1", "the counter starts at zero")
def starts(program):
    expect(node_harness(program, "Counter").observe()["count"] == 0, "the count is not 0")

@checks("93.1", "crashes and restarts are harmless")
def starts_again(program):
    def play(run):
        run.run(5)
        expect(run.observe("n1")["unlucky"] != trial().seed, "this seed is unlucky")

    scenarios(program, System.of(1, "Counter"), play, runs=2)

@checks("93.2", "the counter is not negative")
def sign(program):
    expect(node_harness(program, "Counter").observe()["count"] >= 0, "the count is negative")
"""
PROGRAM = """
from labkit import Node

class Counter(Node):
    def on_start(self):
        self.count, self.unlucky = {count}, {unlucky!r}
"""


class Terminal:
    """A student's terminal in the folder of a small project lab."""

    def __init__(self, folder, capsys):
        self.folder, self._capsys = folder, capsys

    def write(self, count=0, unlucky=""):
        (self.folder / "counter.py").write_text(PROGRAM.format(count=count, unlucky=unlucky))

    def run(self, line):
        try:
            status = main(shlex.split(line)[1:])
        except SystemExit as stop:
            status = stop.code
        self.out, self.err = self._capsys.readouterr()
        return status

    def suggested(self, label):
        return (
            next(line for line in self.out.splitlines() if line.startswith(label)).partition(":")[2].strip()
        )


@pytest.fixture
def terminal(tmp_path, monkeypatch, capsys):
    folder = tmp_path / "labs" / "93_counter"
    folder.mkdir(parents=True)
    (folder / "checks.py").write_text(CHECKS)
    (folder / "given.py").write_text("")
    project = {"file": "counter.py", "classes": ["Counter"], "milestones": ["93.1", "93.2"]}
    (folder / "project.json").write_text(json.dumps(project))
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.setattr(workers, "PROCESSES", 0)
    monkeypatch.chdir(folder)
    result = Terminal(folder, capsys)
    result.write()
    return result


@pytest.mark.parametrize(
    ("arguments", "names"),
    [
        ("", ["starts", "starts_again", "sign"]),
        ("93.2", ["sign"]),
        ("93.2 93.1", ["starts", "starts_again", "sign"]),
        ("-k starts", ["starts"]),
        ("-k START", ["starts", "starts_again"]),
        ("-k 'starts again'", ["starts_again"]),
        ("-k 'crashes and restarts'", ["starts_again"]),
        ("-k 'zero or sign'", ["starts", "sign"]),
        ("-k 'counter and not zero'", ["sign"]),
        ("-k 'not negative'", ["starts", "starts_again"]),
        ("-k counter 93.1", ["starts"]),
    ],
)
def test_list_shows_the_selected_checks(terminal, arguments, names):
    assert terminal.run(f"labkit check counter.py --list {arguments}") == 0
    assert [line.split()[1].rstrip(":") for line in terminal.out.splitlines()] == names


def test_only_the_selected_checks_run_and_the_summary_says_so(terminal):
    terminal.write(count=1)
    assert terminal.run("labkit check counter.py -k 'not zero'") == 0
    assert terminal.out.endswith("2 of 2 passed (only the checks that match 'not zero')\n")
    assert terminal.run("labkit check counter.py") == 1


def test_exitfirst_stops_at_the_first_failure(terminal):
    terminal.write(count=-1)
    assert terminal.run("labkit check counter.py -x") == 1
    assert terminal.out.count("✗") == 1
    assert terminal.out.endswith("0 of 2 passed (1 not run)\n")


@pytest.mark.slow
@pytest.mark.parametrize("jobs", [1, 3])
def test_many_seeds_find_a_rare_bug_and_the_printed_commands_repeat_it(terminal, jobs):
    terminal.write(unlucky="7")
    assert terminal.run("labkit check counter.py") == 0
    assert terminal.run(f"labkit check counter.py --seeds 6 -j {jobs}") == 0
    assert "12/12" in terminal.err
    assert terminal.run(f"labkit check counter.py --seeds 20 -j {jobs}") == 1
    assert "failed with seed 7, after it passed with 6 other seeds" in terminal.out
    repeat, show = terminal.suggested("Repeat"), terminal.suggested("Show all")
    assert repeat == "labkit check counter.py 93.1 -k starts_again --seed=7"
    for command in (repeat, show, "labkit check counter.py 93.1 --replay"):
        assert terminal.run(command) == 1
        assert "this seed is unlucky" in terminal.out
    assert terminal.run("labkit check counter.py --seed 8 --seeds 3") == 0
    terminal.write()
    assert [terminal.run(repeat), terminal.run(show)] == [0, 0]


def test_the_printed_debug_and_replay_lines_work_outside_a_notebook(terminal):
    terminal.write(count=1, unlucky="public")
    assert terminal.run("labkit check counter.py -k starts_again") == 1
    lines = [
        line.split(None, 1)[1]
        for line in terminal.out.splitlines()
        if line.startswith(("  replay", "  debug"))
    ]
    report, debugger = (eval(line, {"replay": replay, "debug": debug}) for line in lines)
    assert "this seed is unlucky" in str(report)
    assert debugger.state("n1")["count"] == 1
    terminal.write()
    assert replay("93.1").passed


def test_replay_of_an_own_tests_run_points_to_the_debugger(terminal):
    (terminal.folder / "own.json").write_text('{"check": ""}')
    assert terminal.run("labkit check counter.py 93.1 --replay own.json") == 2
    assert "open it with debug(file='own.json')" in terminal.err


def test_a_failing_milestone_runs_once(terminal, monkeypatch):
    jobs, run_job = [], attempts.run_job
    monkeypatch.setattr(attempts, "run_job", lambda job, *rest: jobs.append(job) or run_job(job, *rest))
    terminal.write(count=-1)
    assert terminal.run("labkit check counter.py 93.2") == 1
    assert len(jobs) == 1


def test_the_seed_of_one_run_selects_the_seed_of_its_check(terminal):
    terminal.write(unlucky="7")
    assert terminal.run("labkit check counter.py --seed 7/1/0") == 1


def test_a_load_error_is_repeated_without_a_check_name(terminal):
    (terminal.folder / "counter.py").write_text("class Counter(Node:\n")
    assert terminal.run("labkit check counter.py 93.2 --seeds 5") == 1
    assert "SyntaxError" in terminal.out
    assert terminal.suggested("Repeat").startswith("labkit check counter.py 93.2")
    assert "-k" not in terminal.suggested("Repeat")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("counter.py 93.7", "Choose from 93.1, 93.2"),
        ("counter.py -k nothing", "No check matches 'nothing'"),
        ("counter.py --replay", "needs one exercise or milestone"),
        ("counter.py 93.1 --replay", "no failure of 93.1 has been saved"),
        ("counter.py --seeds 0", "from 1 to 100,000"),
        ("counter.py --seeds 3 --seed abc", "must be a number"),
        ("counter.py --seed 'a b'", "is not a seed"),
        ("other.py", "or its file counter.py"),
        ("94", "there is no lab '94'"),
    ],
)
def test_bad_arguments_are_explained(terminal, arguments, message):
    assert terminal.run(f"labkit check {arguments}") == 2
    assert message in terminal.err


@pytest.fixture
def raft_lab(terminal, tmp_path, monkeypatch):
    folder = shutil.copytree(ROOT / "labs" / "25_raft_project", tmp_path / "labs" / "25_raft_project")
    shutil.copy(
        ROOT / "grading" / "labs" / "25_raft_project" / "programs" / "reference.py", folder / "raft.py"
    )
    monkeypatch.chdir(folder)
    return folder


@pytest.mark.slow
def test_a_lab_is_found_by_its_number_or_the_current_folder(terminal, raft_lab, monkeypatch):
    assert terminal.run("labkit check --list") == 0
    listed = terminal.out
    assert {line.split()[0] for line in listed.splitlines()} == {f"25.{n}" for n in range(1, 6)}
    monkeypatch.chdir(raft_lab.parents[1])
    assert terminal.run("labkit check --list") == 2
    for arguments in ("25", "labs/25_raft_project"):
        assert terminal.run(f"labkit check {arguments} --list") == 0
        assert terminal.out == listed
    first = listed.split()[1].rstrip(":")
    assert terminal.run(f"labkit check 25.1 -k {first} --budget small") == 0
    (raft_lab / "25_raft_project.ipynb").unlink()
    assert terminal.run(f"labkit check 25.1 -k {first} --budget small") == 0
    assert terminal.run("labkit check 25 93") == 2
    assert "one lab at a time" in terminal.err


@pytest.mark.slow
def test_a_guided_lab_is_checked_in_all_of_its_notebooks(terminal, tmp_path):
    shutil.copytree(ROOT / "labs" / "04_primary_backup", tmp_path / "labs" / "04_primary_backup")
    assert terminal.run("labkit check 4 --budget small") == 1
    listed = [line for line in terminal.out.splitlines() if line.startswith("○ Exercise")]
    assert len(listed) == len(set(listed)) > 5
    assert terminal.run("labkit check 04.2") == 1
    assert terminal.out == "○ Exercise 4.2: not written yet\n\n0 of 1 passed\n"


@pytest.mark.parametrize(
    "arguments", ["93.1 --replay -j 2", "93.1 --replay --seed 3", "93.1 --replay -k starts"]
)
def test_an_option_that_would_be_ignored_is_refused(terminal, arguments):
    terminal.write(count=1)
    assert terminal.run("labkit check counter.py") == 1
    assert terminal.run(f"labkit check counter.py {arguments}") == 2
    assert "error:" in terminal.err


@pytest.mark.slow
def test_the_printed_seed_belongs_to_the_reported_version_of_the_program(terminal):
    """The program is also tried without its top-level loop, and then fails with another seed."""
    source = PROGRAM.format(count=0, unlucky="?").replace("'?'", "SEEDS[-1]")
    (terminal.folder / "counter.py").write_text(f"{source}SEEDS = ['3']\nfor n in '2': SEEDS.append(n)\n")
    assert terminal.run("labkit check counter.py 93.1 --seeds 4 -j 1") == 1
    assert "failed with seed 2" in terminal.out
    assert terminal.suggested("Repeat").endswith("--seed=2")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows reports a closed pipe differently")
def test_a_closed_pipe_ends_the_command_quietly(terminal):
    reader, writer = os.pipe()
    os.close(reader)
    command = [sys.executable, "-m", "labkit", "check", "counter.py", "lab93", "--list"]
    done = subprocess.run(command, stdout=writer, stderr=subprocess.PIPE, text=True, check=False)
    os.close(writer)
    assert (done.returncode, done.stderr) == (141, "")


def test_a_project_shows_its_first_failure_in_full_and_later_ones_in_one_line(terminal):
    terminal.write(count=-1, unlucky="public")
    assert terminal.run("labkit check counter.py") == 1
    assert terminal.out.count("what happened") == terminal.out.count("Repeat this failure") == 1
    assert "the count is not 0" in terminal.out
    assert "  ✗ this seed is unlucky  (-k starts_again)\n" in terminal.out
    assert "93.2: the check failed\n  ✗ the count is negative  (-k sign)\n" in terminal.out
    assert terminal.run(terminal.suggested("To see a later failure in full")) == 1
    assert "this seed is unlucky" in terminal.out
    assert terminal.run("labkit check counter.py 93.2 -k sign") == 1
    assert "the count is negative" in terminal.out
