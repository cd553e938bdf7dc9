"""Which nodes may share a process, and on which core the processes run."""

import os
from contextlib import closing

import pytest

from grading.untrusted.affinity import on_one_core
from grading.untrusted.programs import remote_program
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.testing.node_harness import node_harness
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.evidence import Cause
from tests.grading.untrusted.hosts import host  # noqa: F401

pytestmark = pytest.mark.slow
SOURCE = """
import os
from labkit import Node

STARTED = []

class Server(Node):
    def on_start(self):
        self.pid = os.getpid()
        self.storage.save(starts=self.storage.get("starts", 0) + 1)

class Sharing(Server):
    def on_start(self):
        STARTED.append(self.id)
        self.started = len(STARTED)
"""


@pytest.fixture
def program(host):
    with closing(remote_program(host, Bundle("", (Section("cell 1", SOURCE),)), None)) as remote:
        yield remote


def results(program, function):
    """Run a generator function as a check, and return the values that it yields."""
    found = []
    verdict = run_check(Check("90.1", "a test", lambda program: found.extend(function(program))), program)
    assert verdict.passed, verdict.what
    return found


def pid(node):
    return node.observe()["pid"]


def test_the_cases_of_a_step_check_alternate_between_two_processes(program):
    def cases(program):
        for _ in range(6):
            yield pid(node_harness(program, "Server"))

    first, second, *later = results(program, cases)
    assert first != second
    assert later == [first, second] * 2


def test_a_harness_keeps_its_process_while_the_check_refers_to_it(program):
    def cases(program):
        kept = node_harness(program, "Server", storage={"starts": 41})
        for _ in range(4):
            yield pid(node_harness(program, "Server")) != pid(kept)

    assert results(program, cases) == [True] * 4


def test_the_nodes_and_incarnations_of_one_case_have_different_processes(program):
    def case(program):
        for id in ("n1", "n2", "n3"):
            storage = {}
            for _ in range(3):  # a new harness on the same disk is a restart too
                node = node_harness(program, "Server", id, storage=storage)
                yield pid(node)
                node.restart()
                yield pid(node)
                storage = node.storage

    assert len(set(results(program, case))) == 18


def test_shared_state_does_not_reach_a_later_case_and_is_reported(program):
    def cases(program):
        for _ in range(5):
            yield node_harness(program, "Sharing").observe()["started"]

    assert results(program, cases) == [1] * 5
    assert "a node modified STARTED" in program.causes(has_failed=False)[Cause.SHARED_STATE]


def test_closing_a_handle_of_an_earlier_check_does_not_release_a_running_node(program):
    stale, first, second = (program.handle("Server", id, (), [id], "seed") for id in ("n1", "n2", "n3"))
    stale.start({}, 1, 0)
    program.reset()
    first.start({}, 1, 0)
    stale.close()
    second.start({}, 1, 0)
    assert pid(first) != pid(second)


@pytest.mark.skipif(not hasattr(os, "sched_getaffinity"), reason="needs CPU affinity")
def test_a_program_shares_the_judges_core_and_the_judge_is_released_afterwards(program):
    def case(program):
        nodes = [node_harness(program, "Server", id) for id in ("n1", "n2")]  # one is reused, one is forked
        yield from (os.sched_getaffinity(pid(node)) for node in nodes)

    allowed = os.sched_getaffinity(0)
    with on_one_core(program.process_ids()):
        (core,) = os.sched_getaffinity(0)
        assert results(program, case) == [{core}] * 2
    assert os.sched_getaffinity(0) == allowed


def test_a_system_without_cpu_affinity_still_runs_checks(program, monkeypatch):
    monkeypatch.delattr(os, "sched_getaffinity", raising=False)
    monkeypatch.delattr(os, "sched_setaffinity", raising=False)
    with on_one_core(program.process_ids()):
        assert node_harness(program, "Server").storage == {"starts": 1}
