"""A check observes the same node behaviour on the in-process host and on the separate-process host.

Each small system runs on both hosts, in timed runs with faults and in untimed random walks. The traces,
histories, attributes, violations and shrunk counterexamples must be equal.
"""

import asyncio
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager

import pytest

from grading.untrusted.channel import Template, Zygote
from grading.untrusted.programs import TrustedProgram, remote_program
from labkit.cluster.cluster import Cluster
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import Program
from labkit.nodes.inspection.views import view
from labkit.nodes.message import canonical, encode
from labkit.nodes.system import System
from labkit.runs.network import Link
from labkit.runs.schedules.explorer import Walk
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.seeded_runs.random_walks import walks
from labkit.testing.seeded_runs.simulation_testing import scenarios
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check
from tests.conformance_hosts.systems import GIVEN, HEAD, SYSTEMS, Small

LINK = Link(delay_ms=(1, 30), loss=0.1, duplication=0.1, tail=0.1, tail_ms=60)


@pytest.fixture(scope="module")
def host() -> Iterator[Template]:
    with Template() as running:
        yield running


@pytest.fixture(params=SYSTEMS, ids=[small.name for small in SYSTEMS])
def small(request: pytest.FixtureRequest) -> Small:
    return request.param


@contextmanager
def on_both_hosts(small: Small, host: Template) -> Iterator[tuple[Program, Program]]:
    bundle = Bundle(GIVEN, (Section("cell 1", HEAD), Section("cell 2", small.text)))
    here = TrustedProgram(bundle)
    with closing(remote_program(host, bundle, here.given)) as there:
        yield here, there


def fault_schedule(small: Small) -> Callable[[Simulation], None]:
    def faults(run: Simulation) -> None:
        for id in small.crash:
            run.at(15, run.crash, id).at(40, run.restart, id)
        run.run(120)

    return faults


def observations(program: Program, small: Small, seed: int) -> list[object]:
    run = Simulation(program, small.system, seed=seed, link=LINK, events_max=400)
    fault_schedule(small)(run)
    looks = [(id, run.observe(id), run.handle(id).attributes()) for id in small.system.node_ids]
    run.close()
    plain = canonical(encode(view(looks)))  # the order of a set depends on the hash seed
    return [run.trace.encoded(), run.history.to_lines(), run.violation, run.faults, plain]


def test_a_timed_run_with_faults_is_identical_on_both_hosts(small: Small, host: Template) -> None:
    with on_both_hosts(small, host) as (here, there):
        for seed in (1, 2):
            one, other = observations(here, small, seed), observations(there, small, seed)
            assert len(one[0]) > 2, "nothing happened"
            assert one == other


def test_a_check_gives_the_same_verdict_and_counterexample_on_both_hosts(
    small: Small, host: Template
) -> None:
    def whole(program: Program) -> None:
        limits = Walk(steps_max=25, restarts=1, cuts=1, duplicates=True)
        walks(program, small.system, count=3, limits=limits)
        scenarios(program, small.system, fault_schedule(small), runs=2, link=LINK)

    check = Check("1.E", "rules hold", whole)
    with on_both_hosts(small, host) as programs:
        one, other = (run_check(check, program) for program in programs)
    assert (one.status, one.what, one.evidence) == (other.status, other.what, other.evidence)
    assert _encoded(one.counterexample) == _encoded(other.counterexample)
    expected = {
        "facts that contradict",
        "a handler that raises",
        "prints, and a message that nobody handles",
    }
    assert (one.status == "failed") == (small.name in expected)


def _encoded(found: object) -> object:
    return found.encoded() if found is not None else None  # type: ignore[attr-defined]


@pytest.mark.slow
def test_a_run_does_not_depend_on_the_hosts_hash_seed(small: Small) -> None:
    with (
        Template(hash_seed=1) as one,
        Template(hash_seed=2) as other,
        on_both_hosts(small, one) as (_, first),
        on_both_hosts(small, other) as (_, second),
    ):
        assert observations(first, small, 3) == observations(second, small, 3)


COUNTERS = {
    "a global": "seen = 0\ndef count():\n    global seen\n    seen += 1\n    return seen",
    "a list": "seen = []\ndef count():\n    seen.append(0)\n    return len(seen)",
    "a default": "def count(seen=[]):\n    seen.append(0)\n    return len(seen)",
    "a function's attribute": "def count():\n    count.seen += 1\n    return count.seen\ncount.seen = 0",
    "an iterator": "import itertools\nseen = itertools.count(1)\ndef count():\n    return next(seen)",
    "a class": "class Seen:\n    count = 0\ndef count():\n    Seen.count += 1\n    return Seen.count",
    "a closure": "def counter():\n    seen = 0\n    def count():\n        nonlocal seen\n        seen += 1\n"
    "        return seen\n    return count\ncount = counter()",
}
"""Ways to store a counter outside a node."""
COUNTING = "\nclass Server(Server):\n    def on_start(self):\n        self.count = count()"


@pytest.mark.parametrize("text", COUNTERS.values(), ids=COUNTERS)
def test_global_state_does_not_persist_across_runs_or_crashes(text: str, host: Template) -> None:
    bundle = Bundle(GIVEN, (Section("cell 1", HEAD), Section("cell 2", text + COUNTING)))
    with closing(remote_program(host, bundle, TrustedProgram(bundle).given)) as program:
        for _ in range(3):
            run = Simulation(program, System.of(2, "Server"), seed=1)
            run.at(10, run.crash, "n1").at(20, run.restart, "n1")
            run.run(30)
            assert [run.observe(id)["count"] for id in run.system.node_ids] == [1, 1]
            run.close()


@pytest.mark.slow
def test_the_process_of_a_node_without_global_state_is_reused_across_runs(
    host: Template, monkeypatch: pytest.MonkeyPatch
) -> None:
    forks, fork = [], Zygote.fork
    monkeypatch.setattr(Zygote, "fork", lambda zygote: forks.append(zygote) or fork(zygote))
    bundle = Bundle(GIVEN, (Section("cell 1", HEAD),))
    with closing(remote_program(host, bundle, TrustedProgram(bundle).given)) as program:
        for seed in range(5):
            run = Simulation(program, System.of(2, "Server"), seed=seed)
            run.run(30)
            run.close()
    assert len(forks) == 2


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
ONE_SERVER = System.of(1, "Server")


def ticker(line: str) -> Small:
    return Small("ticker", TICKER.format(line=line), ONE_SERVER)


def test_a_clock_that_is_set_back_does_not_set_back_monotonic_time(host: Template) -> None:
    with on_both_hosts(ticker("self.storage.save(at=(time.time(), time.monotonic()))"), host) as programs:
        for program in programs:
            run = Simulation(program, ONE_SERVER)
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
def test_without_a_clock_a_node_may_only_print_the_time(line: str, status: str, host: Template) -> None:
    check = Check("1.E", "a title", lambda program: walks(program, ONE_SERVER, count=2, limits=Walk(10)))
    with on_both_hosts(ticker(line), host) as programs:
        here, there = (run_check(check, program) for program in programs)
    assert (here.status, here.what) == (there.status, there.what)
    assert here.status == status


@pytest.mark.slow
def test_a_real_process_reads_the_real_clock() -> None:
    bundle = Bundle(GIVEN, (Section("cell 1", HEAD), Section("cell 2", ticker("pass").text)))
    before = time.time()
    with Cluster(bundle, ONE_SERVER, launcher="subprocess") as cluster:
        asyncio.run(cluster.until(lambda: cluster.observe("n1")))
        assert before <= cluster.observe("n1")["started"] <= time.time()
