"""``labkit check 26 --own-raft``: the reference store on the Rafts of lab 25."""

import re
import shlex

import pytest

from grading.authoring.programs import designs, open_project
from labkit import Link, Simulation, System
from labkit.course.saved_work.check_targets import targets_of
from labkit.course.saved_work.own_raft import stacked
from tests.testkit.project_folders import program_of, python, student_folder
from tests.testkit.served_stores import solved

RAFT = open_project("25")
CHECK = "-m", "labkit", "check", "26.2", "--own-raft", "--budget", "small", "-x", "--jobs", "1"
pytestmark = pytest.mark.slow


@pytest.mark.parametrize("design", designs(RAFT))
def test_transactions_survive_a_migration_and_a_restart_of_all_servers(design, tmp_path):
    student_folder(RAFT, tmp_path, program_of(RAFT, design))
    (target,) = stacked(targets_of([str(solved(tmp_path, "26")), "26.5"]))
    nodes = {group + letter: "ShardServer" for group in ("g1", "g2") for letter in "abc"}
    transactions = [("txn", None, (("append", "x0", "."), ("append", "x9", ".")))] * 20
    operations = [("join", None, "g1"), *transactions, ("join", None, "g2"), *transactions]
    system = System.of(nodes | {"ctla": "Controller"}, client="StoreClient", workload={"c1": operations})
    run = Simulation(target.load(), system, link=Link(delay_ms=(1, 5)))
    run.run_until(lambda: len(run.history) > 30, 10_000)
    for action in run.crash, run.restart:
        for server in system.node_ids:
            action(server)
    run.run_until(lambda: len(run.history) == 42 and run.history.operations[-1].outcome == "ok", 20_000)
    assert run.violation is None
    assert [one.result for one in run.history if one.f == "txn"] == [(n, n) for n in range(1, 41)]
    assert "RaftFromLeader" in {type(send.data).__name__ for send in run.trace.of_kind("send")}


def test_a_pass_is_not_progress_and_an_unchecked_raft_gets_a_warning(tmp_path):
    raft = solved(tmp_path, "25")
    assert python(raft, "-m", "labkit", "check", "25.1", "--budget", "small", "--jobs", "1").returncode == 0
    result = python(solved(tmp_path, "26"), *CHECK)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "Checking 26.2, 1 of " in result.stdout
    assert "has not passed 25.2, 25.3, 25.4, 25.5." in result.stdout
    assert [path.name for path in tmp_path.glob(".labkit/answers/*.json")] == ["25.json"]


@pytest.mark.parametrize(("lab", "call"), [("25", "self.machine.apply("), ("26", "self.store.execute(")])
def test_a_report_and_its_replay_name_the_program_that_raised(lab, call, tmp_path):
    for each in ("25", "26"):
        folder = solved(tmp_path, each, *([(call, f"1 / 0 or {call}")] if each == lab else []))
    result = python(folder, *CHECK)
    print(result.stdout, result.stderr)
    replay = shlex.split(re.search("Show all its steps: (.*)", result.stdout)[1])
    for failure in (result, python(folder, "-m", *replay)):
        assert (failure.returncode, failure.stderr) == (1, "")
        assert "debug(" not in failure.stdout
        assert re.search(rf"ZeroDivisionError arose in your \w+ \(lab {lab}\)", failure.stdout)
