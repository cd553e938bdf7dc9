"""Clusters that fail to start, misbehave or shut down leave nothing behind."""

import gc
import os
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest

from labkit.cluster import Cluster, ClusterError
from labkit.cluster.fleet import Fleet
from labkit.cluster.host.machine import start_time
from labkit.cluster.processes.process import Spares
from labkit.cluster.processes.session import session
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import ProgramError
from labkit.nodes.node import Node
from labkit.nodes.system import System
from tests.labkit.cluster.controllers import interrupt_ends_the_wait, killed_kernel_leaves_nothing
from tests.testkit import cluster_programs as p
from tests.testkit.cluster_runs import heard, hurt_and_heal, make, wait

pytestmark = pytest.mark.slow


@pytest.fixture
def beats() -> Iterator[Cluster]:
    """A cluster of three nodes that send heartbeats."""
    with make(p.Beat, 3) as cluster:
        yield cluster


# -- processes that misbehave ---------------------------------------------------------------------


def test_an_unresponsive_node_does_not_block_the_others() -> None:
    with make(p.Looping, 3) as cluster:
        wait(cluster, lambda: cluster.observe("n2").get("got", 0) > 3)
        assert cluster.observe("n1") == {}, "nothing was ever seen of it"
        with pytest.raises(ClusterError, match="n1 did not respond to 'change_links' within 2 s"):
            cluster.cut("n2", "n3")
        cluster.crash("n1")
        assert not cluster.is_up("n1")


def test_a_slow_start_gets_more_time_and_then_names_the_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("labkit.cluster.fleet.RESPONSE_TIMEOUT_S", 0)
    with make(p.Beat, 2) as cluster:
        assert cluster.is_up("n2")
    monkeypatch.setattr("labkit.cluster.fleet.BOOT_TIMEOUT_S", 0)
    with pytest.raises(ClusterError, match="too busy to start processes") as raised:
        make(p.Beat, 2)
    assert "handler" not in str(raised.value)


def test_a_process_that_exits_counts_as_a_crash() -> None:
    with make(p.Leaving) as cluster:
        wait(cluster, lambda: not cluster.is_up("n1"))
        happened = [e.kind for e in cluster.trace if e.node == "n1" and e.kind != "drop"]  # skip lost sends
        assert happened[-1] == "crash"
        assert cluster.observe("n1") == {}


def test_a_closed_cluster_is_read_only(beats: Cluster) -> None:
    wait(beats, heard(beats, "n2"))
    pids = [member.pid for member in beats._fleet.members.values()]
    beats.pause("n3")
    beats.close()
    assert [pid for pid in pids if start_time(pid)] == []
    assert beats.observe("n2")["got"] >= 3
    assert len(beats.trace) > 10
    assert beats.trace.of_kind("crash") == [], "the end of a cluster is no crash"
    with pytest.raises(ClusterError, match="this cluster is closed"):
        beats.restart("n1")
    beats.close()


def test_a_garbage_collected_cluster_shuts_down() -> None:
    cluster = make(p.Beat)
    pids = [member.pid for member in cluster._fleet.members.values()]
    del cluster
    gc.collect()
    assert [pid for pid in pids if start_time(pid)] == []


# -- startup errors -------------------------------------------------------------------------------


def test_a_program_without_the_role_is_rejected_before_anything_starts() -> None:
    bundle = Bundle(
        sections=(Section("cell 3", "from labkit.nodes.node import Node\nclass Hub(Nod): pass\n"),)
    )
    with pytest.raises(
        ProgramError, match=r"there is no node class 'Hub'.*NameError: name 'Nod' is not defined"
    ):
        Cluster(bundle, System.of(1, "Hub"), launcher="subprocess")


@pytest.mark.slow
def test_a_class_without_source_code_runs() -> None:
    role = type("Typed", (Node,), {"__module__": "nowhere", "on_start": lambda self: setattr(self, "x", 1)})
    with Cluster(role, System.of(1, "Typed"), launcher="subprocess") as cluster:
        assert cluster.observe("n1") == {"x": 1}


def test_an_unknown_launcher_is_rejected() -> None:
    with pytest.raises(ValueError, match="unknown launcher 'docker'; use"):
        Cluster(p.Beat, System.of(1, "Beat"), launcher="docker")


def test_a_spare_that_died_is_not_used() -> None:
    class Made:
        place, count = "", 0

        def __init__(self) -> None:
            self.dead = threading.Event()

    spares = Spares(lambda _place: Made())
    spares.warm("")
    spares._spare.dead.set()
    assert not spares.take("").dead.is_set()


# -- cleanup --------------------------------------------------------------------------------------


def test_a_killed_controller_leaves_nothing_after_the_next_start() -> None:
    killed_kernel_leaves_nothing("subprocess")


def test_an_interrupt_ends_the_wait_and_not_the_nodes() -> None:
    interrupt_ends_the_wait("subprocess")


@pytest.mark.parametrize("runs", [3, 20])
def test_runs_leak_no_processes_files_or_threads(runs: int) -> None:
    before = footprint()
    for turn in range(runs):
        hurt_and_heal("subprocess", turn)
    assert footprint() == before


def footprint() -> tuple[int, int, list[str]]:
    """Return this process's open file count, thread count and cluster folders, with one spare host."""
    with make(p.Beat, 1):
        pass
    folders = sorted(path.name for path in session().folder.iterdir() if path.name.startswith("c"))
    return psutil.Process().num_fds(), threading.active_count(), folders


# -- a second user --------------------------------------------------------------------------------

SYSTEM_PYTHON = "/usr/bin/python3"
INTRUDER = """
import os, socket, sys
folder, port = sys.argv[1], int(sys.argv[2])
try:
    print("listed", os.listdir(folder))
except PermissionError:
    print("no folder")
stranger = socket.create_connection(("127.0.0.1", port), timeout=5)
nonce = stranger.recv(32)
import struct
stranger.sendall(b"\\x93\\xa2n1\\xc4\\x20" + bytes(32) + b"\\xc4\\x20" + bytes(32))
print("answer", stranger.recv(100))
"""


@pytest.mark.skipif(os.getuid() != 0, reason="needs root, to become a second user")
@pytest.mark.skipif(not Path(SYSTEM_PYTHON).exists(), reason="needs a Python that a second user can run")
def test_a_second_user_cannot_read_from_or_send_to_a_node(beats: Cluster) -> None:
    member = beats._fleet.members["n2"]
    done = subprocess.run(
        [SYSTEM_PYTHON, "-I", "-c", INTRUDER, str(session().folder), str(member.address[1])],
        user="nobody", group="nogroup", env={}, cwd="/",
        capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert done.stdout.splitlines() == ["no folder", "answer b''"], done.stderr


def test_a_failed_first_start_closes_the_fleet_but_a_failed_restart_does_not(
    beats: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    call_starting = Fleet._call_starting
    pids: list[int] = []

    def fail_at_start(fleet: Fleet, members: Any, command: str, *arguments: Any, **options: Any) -> Any:
        if command == "start":
            pids.extend(member.pid for member in members.values())
            raise ClusterError("too slow")
        return call_starting(fleet, members, command, *arguments, **options)

    monkeypatch.setattr(Fleet, "_call_starting", fail_at_start)
    with pytest.raises(ClusterError, match="too slow") as raised:  # its traceback keeps the fleet alive
        make(p.Beat, 2)
    assert raised.traceback
    assert [psutil.pid_exists(pid) for pid in pids] == [False, False]

    beats.crash("n1")
    with pytest.raises(ClusterError, match="too slow"):
        beats.restart("n1")
    wait(beats, heard(beats, "n2"))
