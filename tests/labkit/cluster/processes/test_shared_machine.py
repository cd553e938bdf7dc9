"""Ray on a machine that a class shares: other users, killed kernels, and a container's restrictions."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from labkit.cluster.host.machine import start_time
from labkit.cluster.processes.leftovers import processes_using
from tests.testkit.network_namespace import loopback_only
from tests.testkit.ray_hosts import can_create_hosts, kernel_on
from tests.testkit.ray_runs import ROOT, called, eventually, watchdog_of
from tests.testkit.students import Student

START = """
import asyncio, os
from labkit import start_cluster
from labkit.cluster.processes.session import session
from tests.testkit.cluster_programs import Beat
from tests.testkit.ray_runs import processes
from tests.testkit.students import Student
cluster = start_cluster(Beat, nodes=2, launcher={launcher!r})
asyncio.run(cluster.until(lambda: cluster.observe("n1").get("got", 0) > 3, 60))
dict(
    folder=str(session().folder),
    log=cluster._fleet.members["n1"].log,
    node_ports=[member.address[1] for member in cluster._fleet.members.values()],
    token=os.environ.get("RAY_AUTH_TOKEN"),
    pids=processes(),
)
"""
CONTAINER = """
mount -t tmpfs -o size=64m tmpfs /dev/shm && mount -t tmpfs -o ro tmpfs "$HOME" && exec "$@" 2>"$ERRORS"
"""
GRPC_METHODS = (
    "NodeInfoGcsService/GetAllNodeInfo",
    "NodeManagerService/GetSystemConfig",
    "ObjectManagerService/Pull",
    "CoreWorkerService/GetCoreWorkerStats",
)
UNAUTHENTICATED = "grpc-status: 16"
SERVED = re.compile(r"grpc-status: (?!12\b)")
"""A port that lacks a method answers with status 12, or resets the stream."""


def needs_root(test: Any) -> Any:
    reason = "needs root, iproute2 and util-linux"
    return pytest.mark.skipif(not can_create_hosts(), reason=reason)(pytest.mark.ray(pytest.mark.slow(test)))


@pytest.fixture(scope="module")
def student(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Any]]:
    """A kernel with a cluster on Ray, in a container with 64 MB of /dev/shm and a read-only home."""
    home, errors = tmp_path_factory.mktemp("home"), tmp_path_factory.mktemp("output") / "errors"
    variables = [f"HOME={home}", f"ERRORS={errors}", f"PYTHONPATH={ROOT}", f"PATH={os.environ['PATH']}"]
    prefix = ["env", "-i", *variables, "unshare", "--mount", "sh", "-c", CONTAINER, "sh"]
    with loopback_only() as is_isolated, kernel_on(prefix) as kernel:
        assert is_isolated
        yield kernel(START.format(launcher="ray")) | {"kernel": kernel, "errors": errors}


def as_another_user(*command: str, sent: bytes = b"") -> str:
    done = subprocess.run(
        command,
        input=sent,
        user="nobody",
        group="nogroup",
        extra_groups=[],
        env={"PATH": os.defpath},
        cwd="/",
        capture_output=True,
        timeout=60,
    )
    return (done.stdout + done.stderr).decode(errors="replace")


def call(port: int, method: str, token: str = "") -> str:
    """Another user's empty gRPC request to a port of the test's own Ray; the response with its headers."""
    headers = ["content-type: application/grpc", "te: trailers"]
    headers += [f"authorization: Bearer {token}"] if token else []
    options = ["--http2-prior-knowledge", "--data-binary", "@-", *(f"-H{header}" for header in headers)]
    url = f"http://127.0.0.1:{port}/ray.rpc.{method}"
    return as_another_user("curl", "-sS", "-D-", "-m30", *options, url, sent=bytes(5))


@needs_root
def test_ray_runs_quietly_with_a_small_dev_shm_and_a_read_only_home(student: dict[str, Any]) -> None:
    kernel = student["kernel"]
    assert kernel("import shutil; shutil.disk_usage('/dev/shm').total") == 64 << 20
    assert not kernel("os.access(os.environ['HOME'], os.W_OK)")
    assert kernel("from labkit.cluster.tasks import on_ray; list(on_ray(lambda: 7, [()], 1, 'runs'))") == [
        [0, 7]
    ]
    assert student["errors"].read_text() == ""


@needs_root
def test_labkit_lab_and_the_doctor_explain_a_read_only_home(student: dict[str, Any], tmp_path: Path) -> None:
    kernel = student["kernel"]
    kernel("""
        import subprocess, sys
        def labkit(*arguments):
            command = [sys.executable, "-m", "labkit", *arguments]
            done = subprocess.run(command, input="", capture_output=True, text=True, timeout=99)
            return done.returncode, done.stdout, done.stderr.splitlines()
        """)
    status, _, (error,) = kernel(f"labkit('lab', {str(tmp_path / 'course')!r}, '--no-browser')")
    assert status == 2
    assert error.endswith("(Read-only file system). Give it a writable home folder: HOME=FOLDER labkit lab")
    assert "is not writable, which JupyterLab needs" in kernel("labkit('doctor')")[1]


@needs_root
def test_another_user_cannot_read_the_trace_or_the_token(student: dict[str, Any]) -> None:
    assert Path(student["log"]).stat().st_size
    assert "Permission denied" in as_another_user("cat", student["log"])
    pids = [pid for pid in [*student["pids"], watchdog_of(student["folder"])] if start_time(pid)]
    assert len(pids) >= 8
    for pid in pids:
        assert student["token"] not in called(pid), "command lines are public"
        assert student["token"] not in as_another_user("cat", f"/proc/{pid}/environ")
    assert student["kernel"]("os.listdir('/dev/shm')") == []


@needs_root
@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
def test_every_port_of_ray_demands_the_token(student: dict[str, Any]) -> None:
    """The namespace holds nothing but this student's processes."""
    listening = subprocess.run(["ss", "-Hltn"], capture_output=True, text=True, check=True).stdout
    ports = {int(line.split()[3].rpartition(":")[2]) for line in listening.splitlines()}
    refusals = {}
    for port in sorted(ports - set(student["node_ports"])):  # test_cluster_ends.py covers the nodes' ports
        responses = {method: call(port, method) for method in GRPC_METHODS}
        served = [method for method, response in responses.items() if SERVED.search(response)]
        for method in served:
            assert UNAUTHENTICATED in responses[method], method
            refusals[method] = port
        if not served:  # the runtime environment agent speaks HTTP/1.1
            url = f"http://127.0.0.1:{port}/get_runtime_envs_info"
            assert as_another_user("curl", "-si", "-m30", "-XPOST", url).startswith("HTTP/1.1 401"), responses
    assert refusals.keys() == set(GRPC_METHODS)
    assert "grpc-status: 0" in call(refusals[GRPC_METHODS[1]], GRPC_METHODS[1], student["token"])


def assert_nothing_is_left_after_sigkill(found: dict[str, Any]) -> None:
    folder = Path(found["folder"])
    pids = {pid: start_time(pid) for pid in [*found["pids"], watchdog_of(folder)]}

    def running() -> list[str]:
        return [called(pid) for pid, since in pids.items() if since and start_time(pid) == since]

    os.kill(found["pids"][0], 9)
    eventually(lambda: not running(), 45)  # left alone, Ray's agents would exit after 60 s
    assert (running(), list(processes_using(folder)), folder.exists()) == ([], [], False)


@needs_root
def test_a_killed_kernel_leaves_nothing_of_ray(student: dict[str, Any]) -> None:
    """Runs last, because it kills the module's kernel."""
    student["kernel"]("cluster.pause('n1')")
    assert_nothing_is_left_after_sigkill(student)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_a_killed_kernel_leaves_no_plain_process() -> None:
    with kernel_on(["env", f"PYTHONPATH={ROOT}"]) as kernel:
        found = kernel(START.format(launcher="subprocess"))
        kernel("cluster.pause('n1')")
        assert_nothing_is_left_after_sigkill(found)


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_the_watchdog_exits_with_a_kernel_that_ends_normally() -> None:
    with kernel_on(["env", f"PYTHONPATH={ROOT}"]) as kernel:
        folder = kernel("from labkit.cluster.processes.session import session; str(session().folder)")
        watchdog = watchdog_of(folder)
    assert eventually(lambda: not start_time(watchdog))
    assert not Path(folder).exists()


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_a_killed_jupyter_server_leaves_no_process_and_no_temporary_file(tmp_path: Path) -> None:
    with closing(Student(tmp_path / "home", LABKIT_CLUSTER="subprocess")) as ada:
        setup, *cells = ada.open_notebook()
        start = next(cell for cell in cells if "start_cluster(" in cell)
        ada.run(f"{setup}\n{start}\ncluster.pause('n1')")
        folder = Path(
            ada.run("from labkit.cluster.processes.session import session; print(session().folder, end='')")
        )
        assert list(folder.rglob("n1.log"))
        assert len(ada.processes()) >= 8, "the server, the kernel, the watchdog and five nodes"
        ada.server.kill()
        eventually(lambda: not ada.processes())
        assert (ada.processes(), folder.exists()) == ([], False)
