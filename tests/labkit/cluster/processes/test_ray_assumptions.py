"""The kit's assumptions about Ray, with one test for each that a new version could break."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from importlib.metadata import version
from pathlib import Path

import psutil
import pytest

from labkit.cluster import Cluster
from labkit.cluster.processes import ray_refusals
from labkit.cluster.processes.leftovers import processes_using
from labkit.cluster.processes.session import SESSION_BYTES_MAX, SOCKET_BYTES, session
from labkit.nodes.system import System
from tests.testkit import cluster_programs as p
from tests.testkit.ray_runs import called, fresh, processes

pytestmark = pytest.mark.ray


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(p.Beat, System.of(2, "Beat")) as running:
        yield running


def listening_addresses() -> set[str]:
    """Return the IP addresses on which our processes listen."""
    sockets = []
    for pid in processes():
        with suppress(psutil.NoSuchProcess):
            sockets += psutil.Process(pid).net_connections("tcp")
    return {socket.laddr.ip for socket in sockets if socket.status == psutil.CONN_LISTEN}


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_ray_and_hosts_listen_on_the_loopback_only() -> None:
    """Ray honours RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER=0 if it is set before the import."""
    found = listening_addresses()
    assert found
    assert found <= {"127.0.0.1", "::ffff:127.0.0.1", "::1"}


def test_hosts_run_at_our_own_priority(cluster: Cluster) -> None:
    """RAY_worker_niceness=0; Ray's default of 15 starves timers."""
    found = {os.getpriority(os.PRIO_PROCESS, m.pid) for m in cluster._fleet.members.values()}
    assert found == {os.getpriority(os.PRIO_PROCESS, 0)}


@pytest.mark.usefixtures("cluster")
def test_the_files_of_ray_are_in_a_private_folder() -> None:
    folder = session().folder
    assert (folder / "r" / "session_latest").exists()
    assert folder.stat().st_mode & 0o077 == 0
    assert folder.parent.stat().st_mode & 0o077 == 0
    assert len(os.fsencode(folder)) <= SESSION_BYTES_MAX


@pytest.mark.usefixtures("cluster")
def test_rays_servers_name_our_folder_on_their_command_lines() -> None:
    """Cleanup relies on this to find the servers of a killed kernel."""
    found = " ".join(called(pid) for pid, _ in processes_using(session().folder))
    for name in ("gcs_server", "raylet", "agent"):
        assert name in found
    for name in ("dashboard.py", "monitor.py"):
        assert name not in found


@pytest.mark.usefixtures("cluster")
def test_the_socket_paths_of_ray_have_the_expected_length() -> None:
    """The length assumes a seven-digit pid."""
    (folder,) = (session().folder / "r").glob("session_2*/sockets")
    longest = max(len(str(path)) for path in folder.iterdir()) - len(str(session().folder))
    assert longest + 7 - len(str(os.getpid())) == SOCKET_BYTES


INHERITED = """
import os, subprocess, time
from labkit.cluster.processes import ray_start
from labkit.cluster.processes.launchers import launcher_for
from tests.testkit.ray_runs import called, processes
ray_start.LOCAL_OPTIONS["num_cpus"] = os.cpu_count()
launcher_for("ray", None)
import ray
time.sleep(3)
print("idle", sum(called(pid).startswith("ray::IDLE") for pid in processes()))
env = {k: v for k, v in os.environ.items() if not k.startswith("RAY_")}
ask = [sys.executable, "-c", sys.argv[1], ray.get_runtime_context().gcs_address, "me"]
print("a stranger", subprocess.run(ask, env=env, capture_output=True, text=True).stdout.strip())
with Cluster(Beat, System.of(2, "Beat")) as cluster:
    time.sleep(3)
    print("up", cluster.is_up("n1") and cluster.is_up("n2"))
"""


@pytest.mark.slow
def test_inherited_settings_do_not_override_ours() -> None:
    """Nodes survive memory pressure, clients need the token, and no idle workers are prestarted."""
    inherited = {
        "RAY_AUTH_MODE": "disabled",
        "RAY_memory_usage_threshold": "0.001",  # more is always in use
        "RAY_memory_monitor_refresh_ms": "250",
        "RAY_prestart_worker_first_driver": "1",
    }
    done = fresh(INHERITED, ASK, **inherited)
    assert done.stdout.splitlines()[-3:] == ["idle 0", "a stranger refused", "up True"], done.stderr[-2000:]


IMPORTS = """
import os
from importlib.util import find_spec
from labkit.cluster.processes.launchers import launcher_for
folder, *entries = sys.argv[1:]
os.chdir(folder)
sys.path[:] = [*entries, *filter(None, sys.path)]
launcher_for("ray", "")
import ray
print(ray.get(ray.remote(lambda: find_spec("beside") is not None).remote()))
"""


@pytest.mark.slow
@pytest.mark.parametrize(("entries", "is_found"), [([], False), ([""], True)])
def test_workers_import_from_the_current_folder_only_if_the_driver_does(entries, is_found, tmp_path) -> None:
    """Ray adds that folder to the workers' path, unless the job has ``_client_job``."""
    (tmp_path / "beside.py").touch()
    done = fresh(IMPORTS, str(tmp_path), *entries)
    assert done.stdout.splitlines()[-1] == str(is_found), done.stderr[-2000:]


ERRORS = """
import time
with Cluster(Beat, System.of(1, "Beat")):
    from ray._private import utils, worker
    for kind in ("worker_died", "worker_pool_large", "raylet_died"):
        utils.publish_error_to_driver(kind, f"({kind})", worker.global_worker.gcs_client)
    time.sleep(2)
"""


@pytest.mark.slow
def test_only_the_ray_errors_that_injected_faults_cause_are_hidden() -> None:
    result = fresh(ERRORS)
    assert "(raylet_died)" in result.stdout
    assert "(worker" not in result.stdout + result.stderr


def test_the_ray_version_is_supported() -> None:
    assert (2, 61) <= tuple(map(int, version("ray").split(".")[:2])) < (3, 0)


@pytest.mark.usefixtures("cluster")
def test_rays_error_for_a_missing_token_is_explained() -> None:
    from ray._private.authentication.authentication_constants import TOKEN_AUTH_ERROR_MESSAGE

    assert "Set RAY_AUTH_TOKEN to its token" in ray_refusals._explain_failure(
        ConnectionError(TOKEN_AUTH_ERROR_MESSAGE)
    )


WITH_A_TPU = """
import os
from labkit.cluster.processes import ray_start
os.environ.update(ray_start.LOCAL_SETTINGS, RAY_AUTH_TOKEN=ray_start.TOKEN)
from ray._private.accelerators import tpu
queries = []
tpu._get_tpu_metadata = lambda key: queries.append(key)
tpu.TPUAcceleratorManager.get_current_node_num_accelerators = staticmethod(lambda: 4)
with Cluster(Beat, System.of(1, "Beat"), launcher="ray"):
    print("queries:", queries, "jsonschema:", "jsonschema" in sys.modules)
"""


@pytest.mark.slow
def test_ray_starts_without_a_tpus_metadata_and_without_the_slow_import_of_jsonschema() -> None:
    done = fresh(WITH_A_TPU)
    assert done.stdout.endswith("queries: [] jsonschema: False\n"), done.stdout + done.stderr[-2000:]


@pytest.mark.usefixtures("cluster")  # the kit starts no cluster if other code has imported Ray first
def test_the_private_ray_attributes_that_we_use_exist() -> None:
    from ray._private import ray_constants, worker

    assert isinstance(ray_constants.ENABLE_RAY_CLUSTER, bool)
    assert callable(worker.listen_error_messages)


ASK = """
import os, sys
os.environ.setdefault("RAY_AUTH_MODE", "disabled")  # or a client without a token would not even ask
from ray._raylet import GcsClient
if sys.argv[2] == "nobody":
    os.setgid(65534), os.setuid(65534)
try:
    GcsClient(address=sys.argv[1]).internal_kv_put(b"k", b"v", True, None)
    print("wrote")
except Exception as error:
    print("refused" if "auth" in repr(error).lower() else repr(error))
"""


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
@pytest.mark.parametrize(
    ("who", "token", "answer"),
    [
        ("me", "ours", "wrote"),
        ("me", "0" * 64, "refused"),
        ("nobody", None, "refused"),
        ("nobody", "0" * 64, "refused"),
    ],
)
def test_only_a_process_with_the_token_reaches_rays_store(who: str, token: str | None, answer: str) -> None:
    """The store holds pickled code. Token authentication is on by default for a new local Ray."""
    import ray

    if who == "nobody" and os.getuid() != 0:
        pytest.skip("needs root, to become a second user")
    env = {k: v for k, v in os.environ.items() if not k.startswith("RAY_")} | {"HOME": "/nowhere"}
    if token:
        env |= {
            "RAY_AUTH_MODE": "token",
            "RAY_AUTH_TOKEN": os.environ["RAY_AUTH_TOKEN"] if token == "ours" else token,
        }
    address = ray.get_runtime_context().gcs_address
    done = subprocess.run(
        [sys.executable, "-c", ASK, address, who],
        env=env,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.stdout.strip() == answer, done.stderr[-2000:]


@pytest.mark.slow
def test_a_killed_node_is_not_reported_and_nothing_is_written_to_the_home_folder(tmp_path: Path) -> None:
    done = fresh(
        """
        with Cluster(Beat, System.of(2, "Beat")) as cluster:
            cluster.crash("n1")
            cluster.restart("n1")
            asyncio.run(cluster.until(lambda: cluster.observe("n1").get("got", 0) > 3))
        print("end")
        """,
        HOME=str(tmp_path),
    )
    first, last = done.stdout.splitlines()
    assert first.startswith("starting Ray (5 to 15 s) ... ready in ")
    assert (last, done.stderr) == ("end", "")
    assert list(tmp_path.iterdir()) == []
