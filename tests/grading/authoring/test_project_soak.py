"""The soak test of a project: which seeds each program gets, what is found, and what is resumed."""

import re
import shlex
import subprocess
import sys
from collections import Counter

import psutil
import pytest

import labkit
from tests.testkit.counter_project import CounterProject

UNLUCKY = "@checks('92.2', 'unlucky')\ndef unlucky(_): expect(trial().seed != 'soak 2', trial().budget)"


@pytest.fixture
def project(tmp_path, capsys):
    return CounterProject(tmp_path, capsys)


def soak(project, *options):
    """Return the exit status, the (design, seed number, status) of each unit that ran, and the output."""
    status, output = project.run("soak", "92", *options)
    return status, re.findall(r"(?m)^\d+/\d+ (\w+), seed 'soak (\d+)': (\w+)", output), output


@pytest.mark.slow
def test_the_reference_gets_50_seeds_and_other_programs_10(project):
    status, units, _ = soak(project)
    assert (status, Counter(design for design, _, _ in set(units))) == (0, {"reference": 50, "log": 10})


@pytest.mark.slow
def test_a_soak_resumes_and_repeats_only_what_has_changed(project, monkeypatch):
    kit = project.root / "kit" / "__init__.py"
    kit.parent.mkdir()
    kit.touch()
    monkeypatch.setattr(labkit, "__file__", str(kit))
    soak(project, "--seeds", "2")
    assert soak(project, "--seeds", "3")[1] == [("reference", "3", "passed")]
    for path, repeated in (
        (project.own / "programs" / "log.py", 1),
        (project.own / "hidden.py", 4),
        (project.public / "given_replies.py", 4),
        (project.public / "checks_persistence.py", 4),
        (kit, 4),
    ):
        path.write_text(path.read_text() + "CHANGED = True\n")
        assert len(soak(project, "--seeds", "3")[1]) == repeated
    assert len(soak(project, "--seeds", "3", "--budget", "small")[1]) == 4


@pytest.mark.parametrize("jobs", ["1", pytest.param("2", marks=pytest.mark.slow)])
def test_a_false_rejection_is_found_every_time_with_a_command_that_repeats_it(project, jobs):
    project.add_check(UNLUCKY)
    assert soak(project, "--seeds", "3", "--jobs", jobs)[0] == 1
    status, units, output = soak(project, "--seeds", "3", "--jobs", jobs)
    assert (status, units) == (1, [("reference", "2", "FAILED")])
    assert "92.2 failed: public" in output
    status, output = project.run(*shlex.split(re.search("python -m grading (.*)", output)[1]))
    assert (status, "seed 'soak 2': public" in output) == (1, True)


def test_a_soak_of_one_milestone_runs_only_its_checks_and_does_not_count_for_the_others(project):
    project.add_check(UNLUCKY)
    assert soak(project, "--seeds", "2", "--jobs", "1", "--milestone", "1")[0] == 0
    assert soak(project, "--seeds", "2", "--jobs", "1", "--milestone", "92.1")[:2] == (0, [])
    assert soak(project, "--seeds", "2", "--jobs", "1", "--milestone", "2")[0] == 1
    assert soak(project, "--seeds", "2", "--jobs", "1")[0] == 1


def test_a_soak_refuses_an_unknown_milestone(project):
    status, units, output = soak(project, "--milestone", "9")
    assert (status, units) == (2, [])
    assert "has no milestone 92.9" in output


def test_the_hidden_checks_are_included(project):
    path = project.own / "programs" / "reference.py"
    path.write_text(path.read_text().replace(", last=self.last", ""))
    assert "--check remembers_requests" in soak(project, "--seeds", "1")[2]


def test_a_soak_with_zero_seeds_is_an_error(project):
    assert soak(project, "--seeds", "0")[0] == 2


@pytest.mark.slow
def test_the_workers_stop_when_the_soak_is_killed(project):
    command = [sys.executable, "-m", "grading", "--root", project.root, "soak", "92", "--jobs", "2"]
    with subprocess.Popen([*command, "--seeds", "2000"], stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        children = psutil.Process(process.pid).children()
        process.kill()
        process.communicate(timeout=30)  # the workers hold the pipe open while they live
    assert len(children) >= 2
