"""Clusters on Ray: what is done to child processes in test_cluster, on the learner's default."""

from __future__ import annotations

import shutil
import socket
import sys
import tempfile
import threading
import time
from pathlib import Path

import pytest

from labkit.cluster import Cluster, load_recording
from labkit.cluster.host.machine import started, strike
from labkit.cluster.launch_ray import LOCAL_SETTINGS
from labkit.cluster.launchers import launcher_for
from labkit.cluster.session import session, users_of
from labkit.cluster.tasks import measure
from labkit.nodes.system import System
from tests import cluster_programs as p
from tests.cluster_runs import heard, hurt_and_heal, wait
from tests.labkit.cluster.test_cluster import PROGRAM
from tests.labkit.cluster.test_cluster_ends import (
    controller,
    interrupt_ends_the_wait,
    killed_kernel_leaves_nothing,
    told,
)
from tests.labkit.judging.test_parallel import PROGRAM as DOUBLED
from tests.labkit.judging.test_parallel import ROWS, SETTINGS
from tests.network_namespace import has_namespaces, isolated
from tests.ray_runs import called, fresh, processes

pytestmark = pytest.mark.ray


def test_nodes_on_ray_crash_pause_are_cut_and_come_back(tmp_path: Path) -> None:
    system = System.of(3, "Counter", client="Asker", workload={"c1": [("add",)] * 20})
    with Cluster(p.Counter, system) as cluster:
        pid = cluster._fleet.members["n1"].pid
        cluster.crash("n1")
        assert started(pid) == ""
        cluster.pause("n2")
        assert cluster.observe("n2") == {} or "total" in cluster.observe("n2")
        cluster.cut("c1", "n3")
        cluster.restart("n1")
        cluster.resume("n2")
        cluster.heal()
        wait(cluster, lambda: cluster.finished)
        assert [e.id for e in cluster.trace if e.kind == "start" and e.node == "n1"] == [1, 2]
        assert len(cluster.history) == 20
        cluster.save_recording(tmp_path / "run.json")
    assert load_recording(tmp_path / "run.json", PROGRAM.classes).system == system


@pytest.mark.slow
def test_a_spare_waits_for_a_restart() -> None:
    with Cluster(p.Beat, System.of(2, "Beat")) as cluster:
        spare = launcher_for("ray", None)._spares._spare
        assert spare is not None
        cluster.crash("n1")
        cluster.restart("n1")
        assert cluster._fleet.members["n1"].process is spare
        wait(cluster, heard(cluster, "n1"))


PAUSED = """
import time
with Cluster(Beat, System.of(3, "Beat")) as cluster:
    cluster.pause("n1")
    cluster.cut("n2", "n3")
    time.sleep(8)
    print("up", cluster.is_up("n1"))
    cluster.resume("n1")
    cluster.set_link("n1", "n2", loss=1)  # which n1 does only after all changes that it was told of before
    lost = lambda: any(e.kind == "drop" and (e.peer, e.node) == ("n1", "n2") for e in cluster.trace)
    print("lost", asyncio.run(cluster.until(lost, 20)))
    cluster.pause("n1")
    time.sleep(8)
    cluster.crash("n1")
    print("up", cluster.is_up("n1"))
"""


@pytest.mark.slow
def test_a_node_may_be_paused_for_longer_than_ray_waits() -> None:
    """Ray gives up a silent connection after seven minutes by default, here after two seconds."""
    patience = {"RAY_grpc_client_keepalive_time_ms": "1000", "RAY_grpc_client_keepalive_timeout_ms": "1000"}
    done = fresh(PAUSED, **patience)
    assert done.stdout.splitlines()[-3:] == ["up True", "lost True", "up False"], done.stderr[-2000:]


BEFALLEN = """
import resource, shutil
from pathlib import Path
from labkit.cluster.session import session
with Cluster(Beat, System.of(2, "Beat")) as cluster:
    member = cluster._fleet.members["n1"]
    limit = Path(member.log).stat().st_size
    resource.prlimit(member.pid, resource.RLIMIT_FSIZE, (limit, limit))
    asyncio.run(cluster.until(lambda: not cluster.is_up("n1")))
    shutil.rmtree(session().folder)
    cluster.is_up("n2")
with Cluster(Beat, System.of(2, "Beat")) as cluster:
    asyncio.run(cluster.until(lambda: cluster.observe("n2").get("got", 0) > 3))
"""


@pytest.mark.slow
def test_what_befalls_a_cluster_on_ray_is_said_and_the_next_one_runs() -> None:
    first, full, removed, again = fresh(BEFALLEN).stdout.splitlines()
    assert full == "n1 crashed unexpectedly: OSError: [Errno 27] File too large."
    assert removed.startswith("This cluster stopped because its temporary files were deleted")
    assert first.startswith("starting Ray")
    assert again.startswith("starting Ray")


def test_a_ray_that_has_no_processor_yet_is_given_a_task(monkeypatch: pytest.MonkeyPatch) -> None:
    """It may add a machine when it is asked."""
    launcher_for("ray", None)
    import ray

    monkeypatch.setattr(ray, "cluster_resources", dict)
    assert measure(DOUBLED, "doubled", SETTINGS[:3]) == ROWS[:3]


@pytest.mark.slow
def test_a_worker_that_just_begins_ends_with_its_kernel() -> None:
    """As Ray starts one: with its folder on the command line.  It would look for a raylet for seconds."""
    body = """
        import subprocess
        make()
        worker = ["/lib/ray/_private/workers/default_worker.py", f"--temp-dir={session().folder / 'r'}"]
        late = [sys.executable, "-c", "import time; time.sleep(99)", *worker]
        say("late", subprocess.Popen(late, start_new_session=True).pid)
        """
    with controller(body, "ray") as process:
        (late,) = told(process, "late")
        assert process.wait() == 0
    assert started(int(late)) == ""


@pytest.mark.slow
def test_a_killed_kernel_leaves_nothing_after_the_next_start() -> None:
    killed_kernel_leaves_nothing("ray")


@pytest.mark.slow
def test_an_interrupt_ends_the_wait_and_not_the_nodes() -> None:
    interrupt_ends_the_wait("ray")


@pytest.mark.slow
def test_twenty_runs_on_ray_leave_no_process_no_file_and_no_thread() -> None:
    hurt_and_heal("ray", 0)
    threads, folders = footprint()
    for turn in range(20):
        hurt_and_heal("ray", turn)
    threads_after, folders_after = footprint()
    assert threads_after - threads == set()
    assert folders_after == folders


def footprint() -> tuple[set[str], list[str]]:
    """Threads of this process, and folders of clusters; and it waits for processes to be gone.

    Ray's own threads in C++, which Python counts as "dummies" once they have run a callback, come when
    they like; they are Ray's, one for the process and not one for a cluster.
    """
    with Cluster(p.Beat, System.of(1, "Beat")):
        pass
    give_up = time.monotonic() + 20
    while hosts() > 1 and time.monotonic() < give_up:
        time.sleep(0.1)
    assert hosts() <= 1, "only the spare"
    folders = sorted(path.name for path in session().folder.iterdir() if path.name.startswith("c"))
    ours = (t for t in threading.enumerate() if not isinstance(t, threading._DummyThread))
    return {f"{thread.name} {thread.ident}" for thread in ours}, folders


def hosts() -> int:
    """How many actors there are."""
    return sum(called(pid).startswith("ray::Host") for pid in processes())


START_FIRST = """
import subprocess
subprocess.run(sys.argv[2:], check=True, capture_output=True)
"""
OTHERS = """
cluster = Cluster(Beat, System.of(3, "Beat"), address=sys.argv[1])
cluster.crash("n1")
cluster.pause("n2")
cluster.restart("n1")
cluster.resume("n2")
got = lambda: cluster.observe("n1").get("got", 0)
asyncio.run(cluster.until(lambda: got() > 5))
print("skew", cluster._fleet.skew_us, "places", len(cluster._fleet._launcher.places()))
cluster.close()
print(len(cluster.trace) > 20)
try:
    Cluster(Beat, System.of(1, "Beat"))
except Exception as error:
    print(error)
"""


@pytest.mark.slow
def test_a_ray_that_somebody_else_started_serves_too(tmp_path: Path) -> None:
    """As on a hub: its own address, its own token, and files read by an actor that lives there."""
    if not has_namespaces():
        pytest.skip("needs unshare and a network namespace")
    port = free_port()
    env = {**LOCAL_SETTINGS, "RAY_AUTH_MODE": "token", "RAY_AUTH_TOKEN": "ab" * 32}
    folder = Path(tempfile.mkdtemp(prefix="ray", dir="/tmp"))
    ray = Path(sys.executable).with_name("ray")
    options = ["--head", "--include-dashboard=false", "--num-cpus=2", f"--port={port}"]
    try:
        start = [str(ray), "start", *options, "--object-store-memory=80000000", f"--temp-dir={folder}"]
        done = fresh(START_FIRST + OTHERS, f"127.0.0.1:{port}", *start, prefix=isolated(tmp_path), **env)
        assert done.returncode == 0, done.stderr[-2000:]
        skew, works, refusal = done.stdout.splitlines()[-3:]
        assert skew == "skew 0 places 1", "all on this machine, where there is one clock"
        assert works == "True"
        assert refusal.startswith("this kernel is already connected to another Ray")
    finally:
        for pid, _ in users_of(folder):
            strike(pid, "SIGKILL")
        shutil.rmtree(folder, ignore_errors=True)


def test_an_address_where_nothing_answers_is_said_at_once() -> None:
    done = fresh(OTHERS, f"127.0.0.1:{free_port()}")
    assert "ClusterError: Cannot connect to 127.0.0.1:" in done.stderr.splitlines()[-1]


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])
