"""A cluster runs on Ray, runs as plain processes or is refused, depending on its size and on the limits."""

import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from labkit.cluster import Cluster, ClusterError
from labkit.cluster.processes import footprint, launch_ray, launchers, limits, ray_refusals
from labkit.cluster.processes.idle import IdleTimer
from labkit.loading.bundle import Bundle
from labkit.nodes.system import System
from tests.testkit.cluster_programs import Beat


@pytest.fixture
def free(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """The free memory and threads of a machine with 64 cores, which a test can change."""
    free = SimpleNamespace(megabytes=100_000, threads=10_000)
    for module in (limits, footprint):
        monkeypatch.setattr(module, "free_bytes", lambda **_: free.megabytes << 20)
        monkeypatch.setattr(module, "free_threads", lambda: free.threads)
    monkeypatch.setattr(limits, "cores", lambda: 64)
    return free


@pytest.fixture
def start_ray(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Replace the start of Ray with a mock, in a process that has no launchers yet."""
    start = Mock()
    monkeypatch.setattr(launch_ray, "start_or_connect", start)
    monkeypatch.setattr(launch_ray, "atexit", Mock())
    monkeypatch.setattr(launch_ray, "sys", SimpleNamespace(modules={}))
    for name in ("is_alive", "close"):
        monkeypatch.setattr(launch_ray.RayLauncher, name, Mock())
    for name in ("importlib", "_refuse_foreign_ray", "_require_reachable"):
        monkeypatch.setattr(ray_refusals, name, Mock())
    monkeypatch.setattr(launchers, "_running", {})
    monkeypatch.setattr(launchers, "_idle_timer", IdleTimer(launchers._close_ray))
    for name in ("LABKIT_CLUSTER", "LABKIT_RAY_ADDRESS", "LABKIT_RAY_IDLE_SECONDS"):
        monkeypatch.delenv(name, raising=False)
    return start


@pytest.mark.parametrize(
    ("name", "megabytes", "threads", "nodes", "is_on_ray"),
    [
        ("either", 820, 9999, 5, True),
        ("either", 820, 9999, 20, False),
        ("either", 1800, 9999, 20, True),
        ("either", 9999, 230, 5, False),
        ("either", 550, 9999, 5, False),
        ("ray", 550, 9999, 5, True),
    ],
)
def test_the_launcher_depends_on_nodes_memory_and_threads(
    free, start_ray, name, megabytes, threads, nodes, is_on_ray
):
    free.megabytes, free.threads = megabytes, threads
    assert launchers.is_local_ray(launchers.launcher_with_room(name, None, nodes)) == is_on_ray
    assert start_ray.called == is_on_ray


@pytest.mark.parametrize("name", ["either", "ray", "subprocess"])
@pytest.mark.parametrize(("resource", "cause"), [("megabytes", "only 30 MB"), ("threads", "ulimit -u.* 30")])
def test_a_cluster_that_cannot_fit_is_refused_with_the_cause(free, start_ray, name, resource, cause):
    setattr(free, resource, 30)
    with pytest.raises(ClusterError, match=cause):
        Cluster(Beat, System.of(20, "Beat"), launcher=name)
    assert not launchers._running


@pytest.mark.parametrize("is_in_use", [True, False])
def test_a_second_cluster_falls_back_and_stops_only_an_unused_ray(free, start_ray, is_in_use):
    ray = launchers.launcher_with_room("either", None, 10)
    release = launchers.hold(ray)
    if not is_in_use:
        release()
    free.megabytes = footprint.HEADROOM.megabytes
    assert launchers.launcher_with_room("either", None, 10) is not ray
    assert ray.close.called != is_in_use


@pytest.mark.parametrize(("megabytes", "nodes", "cpus"), [(100_000, 5, 64), (800, 0, 4), (800, 5, 1)])
def test_ray_offers_tasks_only_the_remaining_room(free, start_ray, megabytes, nodes, cpus):
    free.megabytes = megabytes
    launchers.launcher_with_room("ray", None, nodes)
    assert start_ray.call_args.kwargs["cpus"] == cpus


def test_nodes_on_an_existing_ray_cluster_need_no_room_here(free, start_ray):
    free.megabytes = 100
    first = launchers.launcher_with_room("ray", "127.0.0.1:1", 50)
    assert launchers.launcher_with_room("ray", "127.0.0.1:1", 50) is first


@pytest.mark.slow
def test_a_refused_restart_can_be_repeated(free):
    with Cluster(Beat, System.of(1, "Beat"), launcher="subprocess") as cluster:
        cluster.crash("n1")
        free.megabytes = 5
        with pytest.raises(ClusterError, match="Restarting n1 needs"):
            cluster.restart("n1")
        free.megabytes = 50
        cluster.restart("n1")
        assert (cluster.is_up("n1"), cluster.faults["restart"]) == (True, 1)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
def test_the_size_of_the_program_counts(free):
    large = Bundle(given="from labkit import Node\nTABLE = b'x' * (60 << 20)\nclass Large(Node): pass")
    free.megabytes = 140
    with pytest.raises(ClusterError, match="Loading your program and its imports in 3 processes needs"):
        Cluster(large, System.of(3, "Large"), launcher="subprocess")
    with Cluster(large, System.of(2, "Large"), launcher="subprocess") as cluster:
        assert cluster.is_up("n2")
