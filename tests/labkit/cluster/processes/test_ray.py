"""The fault injection of test_cluster.py on Ray, which is the students' default launcher."""

import shutil
import socket
import sys
import tempfile
import threading
import time
from pathlib import Path

import pytest

from labkit.cluster import Cluster, load_recording
from labkit.cluster.host.machine import send_signal, start_time
from labkit.cluster.processes.launchers import launcher_for
from labkit.cluster.processes.leftovers import processes_using
from labkit.cluster.processes.ray_start import LOCAL_SETTINGS
from labkit.cluster.processes.session import session
from labkit.cluster.tasks import measure
from labkit.nodes.system import System
from tests.labkit.cluster.controllers import (
    controller,
    interrupt_ends_the_wait,
    killed_kernel_leaves_nothing,
    told,
)
from tests.labkit.cluster.heartbeats import PROGRAM
from tests.labkit.testing.doubling import PROGRAM as DOUBLED
from tests.labkit.testing.doubling import ROWS, SETTINGS
from tests.testkit import cluster_programs as p
from tests.testkit.cluster_runs import heard, hurt_and_heal, wait
from tests.testkit.network_namespace import has_namespaces, isolated
from tests.testkit.ray_runs import called, fresh, processes

pytestmark = pytest.mark.ray


@pytest.mark.slow
def test_nodes_on_ray_recover_from_crashes_pauses_and_cuts(tmp_path: Path) -> None:
    system = System.of(3, "Counter", client="Asker", workload={"c1": [("add",)] * 20})
    with Cluster(p.Counter, system) as cluster:
        pid = cluster._fleet.members["n1"].pid
        cluster.crash("n1")
        assert start_time(pid) == ""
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
def test_a_restart_uses_the_spare_process() -> None:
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
def test_a_node_can_be_paused_for_longer_than_the_keepalive_timeout_of_ray() -> None:
    """Ray drops a silent connection after seven minutes by default, and after two seconds here."""
    keepalive = {"RAY_grpc_client_keepalive_time_ms": "1000", "RAY_grpc_client_keepalive_timeout_ms": "1000"}
    done = fresh(PAUSED, **keepalive)
    assert done.stdout.splitlines()[-3:] == ["up True", "lost True", "up False"], done.stderr[-2000:]


EXTERNAL_FAILURES = """
import resource, shutil
from pathlib import Path
from labkit.cluster.processes.session import session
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
def test_external_failures_on_ray_are_reported_and_the_next_cluster_runs() -> None:
    first, full, removed, again = fresh(EXTERNAL_FAILURES).stdout.splitlines()
    assert full == "n1 crashed unexpectedly: OSError: [Errno 27] File too large."
    assert removed.startswith("This cluster stopped because its temporary files were deleted")
    assert first.startswith("starting Ray")
    assert again.startswith("starting Ray")


def test_a_task_is_submitted_even_if_ray_has_no_cpus_yet(monkeypatch: pytest.MonkeyPatch) -> None:
    """An autoscaling cluster may add a machine on demand."""
    launcher_for("ray", None)
    import ray

    monkeypatch.setattr(ray, "cluster_resources", dict)
    assert measure(DOUBLED, "doubled", SETTINGS[:3]) == ROWS[:3]


@pytest.mark.slow
def test_a_worker_that_is_still_starting_exits_with_its_kernel() -> None:
    """Like a real worker, it has the folder on its command line. A real one seeks a raylet for seconds."""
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
    assert start_time(int(late)) == ""


@pytest.mark.slow
def test_a_killed_kernel_leaves_nothing_after_the_next_start() -> None:
    killed_kernel_leaves_nothing("ray")


@pytest.mark.slow
def test_an_interrupt_ends_the_wait_and_not_the_nodes() -> None:
    interrupt_ends_the_wait("ray")


@pytest.mark.slow
def test_twenty_runs_on_ray_leak_no_processes_files_or_threads() -> None:
    hurt_and_heal("ray", 0)
    threads, folders = footprint()
    for turn in range(20):
        hurt_and_heal("ray", turn)
    threads_after, folders_after = footprint()
    assert threads_after - threads == set()
    assert folders_after == folders


def footprint() -> tuple[set[str], list[str]]:
    """Wait for the hosts to exit, then return this process's threads and cluster folders.

    Ray's C++ threads are excluded. Python lists them as dummy threads once they have run a callback, which
    can happen at any time, and they exist per process, not per cluster.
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
    """Return the number of host actors."""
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
def test_an_externally_started_ray_can_be_used(tmp_path: Path) -> None:
    """As on a hub, Ray has its own address and token, and an actor on its machine reads the files."""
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
        for pid, _ in processes_using(folder):
            send_signal(pid, "SIGKILL")
        shutil.rmtree(folder, ignore_errors=True)


@pytest.mark.slow
def test_an_unreachable_address_is_reported_immediately() -> None:
    done = fresh(OTHERS, f"127.0.0.1:{free_port()}")
    assert "ClusterError: Cannot connect to 127.0.0.1:" in done.stderr.splitlines()[-1]


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])
