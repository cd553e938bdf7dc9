"""Clusters on an existing Ray cluster of three hosts, with real link and host failures."""

import json
import re
import shutil
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.testkit.ray_hosts import (
    ADDRESSES,
    HEAD,
    RAY_ADDRESS,
    ROOT,
    Kernel,
    RayHosts,
    can_create_hosts,
    kernel_on,
    ray_hosts,
)
from tests.testkit.ray_runs import eventually
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in

pytestmark = [
    pytest.mark.ray,
    pytest.mark.slow,
    pytest.mark.skipif(not can_create_hosts(), reason="needs root, iproute2 and util-linux for test hosts"),
]

SETUP = f"""
import asyncio, os
from labkit import Cluster, System, spacetime, start_cluster
from tests.testkit.cluster_programs import Beat
ADDRESS, HEAD = {RAY_ADDRESS!r}, {HEAD!r}

def until(condition):
    assert asyncio.run(cluster.until(condition, 200)), cluster.violation

def placement():
    return {{id: cluster.host_of(id) for id, _ in cluster.system.members}}
"""
RAFT = """
from grading.content.course import open_lab
lab = open_lab("09")
system = System.of(5, "DurableRaft", client="ShopClient", workload={"c1": []})
cluster = Cluster(lab.program(lab.submitted(), []), system, address=ADDRESS, time_scale=3)
NODES = system.node_ids

def leader(ids):
    '''The one of these nodes that all of them follow, if any.'''
    leaders = {seen.get("leader_id") for seen in cluster.observations(*ids).values()}
    return leaders.pop() if len(leaders) == 1 and leaders <= set(ids) else None

def elect_on_a_worker():
    '''Move the leader off the head, and return its host.'''
    workers = [id for id in NODES if cluster.host_of(id) != HEAD]
    while (found := leader(NODES)) not in workers:
        cluster.partition(workers, [id for id in NODES if id not in workers])
        until(lambda: leader(workers))
        cluster.heal()
        until(lambda: leader(NODES))
    return cluster.host_of(found)

def commit(value):
    '''Submit a value until it is acknowledged.'''
    attempts = lambda: [op.outcome for op in cluster.history if op.value == value]
    while "ok" not in attempts():
        before = len(attempts())
        cluster.invoke("c1", "submit", None, value)
        until(lambda: len(attempts()) > before and attempts()[-1] in ("ok", "fail", "info"))

def applied(ids):
    '''The values that each node has applied, without repeated submissions.'''
    return [[*dict.fromkeys(seen.get("book", ()))] for seen in cluster.observations(*ids).values()]
"""


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RayHosts]:
    """Shared by the tests of this module.  The last one powers off a host."""
    with ray_hosts(tmp_path_factory.mktemp("home")) as running:
        yield running


@pytest.fixture
def kernel(network: RayHosts) -> Iterator[Kernel]:
    with kernel_on(network.hosts[HEAD].prefix()) as running:
        running(SETUP)
        yield running


def test_a_scenario_runs_on_the_hosts_at_an_address(kernel: Kernel) -> None:
    kernel("""
        from labkit import scenarios
        hosts = set()

        def play(run):
            hosts.update(map(run.host_of, run.system.node_ids))
            run.at(100, run.crash, "n2").at(200, run.restart, "n2").run(300)
            run.run_until(lambda: run.observe("n2").get("got", 0) > 5, run.now_ms + 60_000)
            assert run.observe("n2")["got"] > 5

        report = scenarios(Beat, 3, play, runs=1, on="ray", address=ADDRESS)
        """)
    assert kernel("sorted(hosts)") == list(ADDRESSES)
    assert kernel("report.verdicts[0].evidence").startswith("1 run on Ray")


def test_nodes_are_spread_over_the_hosts_and_die_with_their_kernel(network: RayHosts, kernel: Kernel) -> None:
    kernel("cluster = start_cluster(Beat, nodes=3, address=ADDRESS)")
    assert sorted(kernel("placement()").values()) == list(ADDRESSES)
    for host in network.hosts.values():
        assert sum(name.endswith(".log") for name in host.leftovers()) == 1
        assert host.run("stat", "-c", "%a", "/run/labkit-0") == "700\n"
    kernel("""
        cluster.crash("n2")
        cluster.restart("n2")
        until(lambda: all(seen.get("got", 0) > 5 for seen in cluster.observations().values()))
        cluster.pause("n3")
        """)
    receivers = kernel("sorted({event.node for event in cluster.trace.of_kind('deliver')})")
    assert receivers == ["n1", "n2", "n3"], "the trace corrects for clocks that are 1,000 s apart"
    network.hosts[HEAD].run("sh", "-c", f"kill -9 {kernel('os.getpid()')}")
    eventually(lambda: not any(host.leftovers() for host in network.hosts.values()))
    assert [host.leftovers() for host in network.hosts.values()] == [[], [], []]


@pytest.mark.skipif(not shutil.which("bwrap"), reason="needs bubblewrap")
def test_a_class_is_graded_on_all_hosts(network: RayHosts, tmp_path: Path) -> None:
    lab, students = copy_course(tmp_path), [f"s{number:02}" for number in range(12)]
    for number, student in enumerate(students):
        hand_in(lab, tmp_path, student, ex1=ADD, ex2=DOUBLE.replace("2 *", f"{2 + number % 2} *"))
    grader = [sys.executable, "-m", "grading", "--root", lab.lab.root, "grade", tmp_path / "submitted"]
    printed = network.hosts[HEAD].run(*grader, "--out", tmp_path / "out", "--ray", RAY_ADDRESS)
    counts = {host: int(count) for count, host in re.findall(r"(\d+) on (host\d)", printed)}
    assert (sorted(counts), sum(counts.values())) == (["host1", "host2", "host3"], 12), printed
    records = json.loads((tmp_path / "out" / "grades.json").read_text())
    assert {one["student"]: one["score"] for one in records} == dict(zip(students, [6, 3] * 6, strict=True))


def test_another_machine_joins_with_the_commands_in_the_manual(tmp_path: Path) -> None:
    recipe = (ROOT / "docs" / "machines.md").read_text().partition("## Several machines")[2]
    commands = re.findall(r"```sh\n(.*?)```", recipe, re.DOTALL)[0]
    with ray_hosts(tmp_path) as network, network.outsider() as host:
        commands = commands.replace("=TOKEN", f"={network.environment['RAY_AUTH_TOKEN']}")
        *exports, join = commands.replace("HEAD", HEAD).splitlines()
        shell = [*host.prefix(), "sh", "-ec", "\n".join([*exports, 'exec "$@"']), "sh"]
        with kernel_on(shell) as kernel:
            kernel(SETUP)
            kernel("cluster = start_cluster(Beat, nodes=3)")
            assert "This machine has not joined the Ray cluster" in kernel.printed
        host.run("sh", "-ec", "\n".join([*exports, join]))
        with kernel_on(shell) as kernel:
            kernel(SETUP)
            kernel("cluster = start_cluster(Beat, nodes=3)")
            kernel('until(lambda: all(seen.get("got", 0) > 5 for seen in cluster.observations().values()))')
            assert sorted(kernel("placement()").values()) == list(ADDRESSES)


def test_raft_survives_a_link_cut_and_the_loss_of_a_host(network: RayHosts, kernel: Kernel) -> None:
    kernel(RAFT)
    placement = kernel("placement()")
    assert placement.pop("c1") == HEAD
    assert sorted(Counter(placement.values()).values()) == [1, 2, 2]
    kernel("commit('a')")

    cut_off = kernel("elect_on_a_worker()")
    others = [id for id, address in placement.items() if address != cut_off]
    network.cut(cut_off)
    kernel(f"until(lambda: leader({others})); commit('b'); cluster.set_link(delay_ms=(1, 2))")
    assert f"Host {cut_off} is not responding" in kernel.printed
    network.heal(cut_off)
    kernel("until(lambda: applied(NODES) == [['a', 'b']] * 5 and leader(NODES))")
    assert kernel("cluster.faults['crash']") == 0

    lost = kernel("elect_on_a_worker()")
    others = [id for id, address in placement.items() if address != lost]
    network.hosts[lost].power_off()
    kernel(f"until(lambda: leader({others})); commit('c')")
    kernel(f"until(lambda: applied({others}) == [['a', 'b', 'c']] * {len(others)})")
    kernel(f"until(lambda: [id for id in NODES if cluster.is_up(id)] == {others})")
    assert f"crashed unexpectedly: host {lost} was lost." in kernel.printed
    with pytest.raises(RuntimeError, match=f"Host {lost} was lost, and with it the storage of its nodes"):
        kernel(f"cluster.restart({min(placement.keys() - others)!r})")
    assert kernel("cluster.close(); cluster.violation") is None
    assert kernel("bool(spacetime(cluster.trace.last(300))._repr_mimebundle_())")

    kernel("cluster = start_cluster(Beat, nodes=2, address=ADDRESS)")
    assert set(kernel("placement()").values()) == set(ADDRESSES) - {lost}
