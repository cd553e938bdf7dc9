"""A node reads the same simulated time, and gets the same verdict on its use, in a separate process."""

from __future__ import annotations

import asyncio
import time

import pytest

from labkit.cluster.cluster import Cluster
from labkit.judging.seeded_runs.random_walks import walks
from labkit.judging.verdict import run_check
from labkit.judging.verdicts.check_types import Check
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.system import System
from labkit.runs.schedules.explorer import Walk
from labkit.runs.simulator.simulation import Simulation
from tests.conformance_hosts.systems import GIVEN, HEAD, Small
from tests.conformance_hosts.test_hosts import host as host
from tests.conformance_hosts.test_hosts import on_both_hosts

TICKER = """
import time
class Server(Server):
    def on_start(self):
        self.started = time.time()
        self.set_timer("tick", 100)
    def on_timer(self, name):
        {line}
        self.set_timer("tick", 100)
"""
SYSTEM = System.of(1, "Server")


def ticker(line: str) -> Small:
    return Small("ticker", TICKER.format(line=line), SYSTEM)


def test_a_clock_that_is_set_back_does_not_set_back_monotonic_time(host) -> None:
    with on_both_hosts(ticker("self.storage.save(at=(time.time(), time.monotonic()))"), host) as programs:
        for program in programs:
            run = Simulation(program, SYSTEM)
            run.at(150, lambda run=run: run.set_clock("n1", skew_ms=-1_000)).run(350)
            saved = [event.data["at"] for event in run.trace.of_kind("save")]
            assert saved == [(0.1, 0.1), (-0.8, 0.2), (-0.7, 0.3)]
            run.close()


@pytest.mark.parametrize(
    ("line", "status"),
    [
        ("print(time.time() - self.started)", "passed"),
        ("time.time() - self.started > 5 and self.storage.save(expired=True)", "failed"),
    ],
)
def test_without_a_clock_a_node_may_only_print_the_time(line: str, status: str, host) -> None:
    check = Check("1.E", "a title", lambda program: walks(program, SYSTEM, count=2, limits=Walk(10)))
    with on_both_hosts(ticker(line), host) as programs:
        here, there = (run_check(check, program) for program in programs)
    assert (here.status, here.what) == (there.status, there.what)
    assert here.status == status


@pytest.mark.slow
def test_a_real_process_reads_the_real_clock() -> None:
    bundle = Bundle(GIVEN, (Section("cell 1", HEAD), Section("cell 2", ticker("pass").text)))
    before = time.time()
    with Cluster(bundle, SYSTEM, launcher="subprocess") as cluster:
        asyncio.run(cluster.until(lambda: cluster.observe("n1")))
        assert before <= cluster.observe("n1")["started"] <= time.time()
