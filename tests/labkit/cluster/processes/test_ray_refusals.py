"""When Ray cannot start, a one-line error says what to do."""

import pytest

from labkit.cluster import ClusterError
from labkit.cluster.processes import ray_refusals
from tests.testkit.ray_runs import fresh

pytestmark = pytest.mark.ray


@pytest.mark.slow
def test_a_ray_version_with_unknown_internals_is_not_started() -> None:
    """EXTRAS names Ray internals. If they cannot be disabled, Ray would contact external addresses."""
    done = fresh(
        "import labkit.cluster.processes.ray_start as launch; launch.EXTRAS = ('start_nothing',)\n"
        "with Cluster(Beat, System.of(1, 'Beat'), launcher='either') as cluster:\n"
        "    print(cluster.is_up('n1'))"
    )
    assert "cannot stop this version of Ray from contacting addresses outside this machine" in done.stdout
    assert done.stdout.splitlines()[-1] == "True"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "sentence"),
    [
        (
            "import ray",
            "ray was imported before labkit configured it, so it would listen on all network interfaces.",
        ),
        ("import ray; ray.is_initialized = lambda: True", "already started Ray in this kernel"),
        (
            "import sys, importlib.util; importlib.util.find_spec = lambda name: None",
            "Ray is not installed here.",
        ),
        (
            "import labkit.cluster.processes.footprint as f; f.free_bytes = lambda **_: 200 << 20",
            "but only 200 MB are free",
        ),
    ],
    ids=["imported before", "started before", "not installed", "no memory"],
)
def test_a_failed_precondition_gives_a_one_line_error(before: str, sentence: str) -> None:
    done = fresh(f"{before}\nCluster(Beat, System.of(1, 'Beat'))")
    last_line = done.stderr.splitlines()[-1]
    assert last_line.startswith("labkit.cluster.processes.process.ClusterError: ")
    assert sentence in last_line
    assert last_line.endswith('To run without Ray, pass launcher="subprocess".')


@pytest.mark.slow
def test_startup_is_retried_on_a_busy_machine() -> None:
    done = fresh(
        "import labkit.cluster.processes.ray_start as launch\n"
        "started = launch._start_local\n"
        "def patched(*given):\n"
        "    import os; os.environ.update(launch.LOCAL_SETTINGS)\n"
        "    import ray; real, tries = ray.init, []\n"
        "    def late(**given):\n"
        "        tries.append(given)\n"
        "        if len(tries) == 1: raise Exception('The current node timed out during startup.')\n"
        "        return real(**given)\n"
        "    ray.init = late\n"
        "    return started(*given)\n"
        "launch._start_local = patched\n"
        "with Cluster(Beat, System.of(1, 'Beat')) as cluster: print(cluster.is_up('n1'))"
    )
    assert "this machine is busy; retrying ... ready in" in done.stdout
    assert done.stdout.splitlines()[-1] == "True"


@pytest.mark.slow
def test_startup_is_not_retried_if_plain_processes_may_be_used() -> None:
    done = fresh(
        "import os, labkit.cluster.processes.ray_start as launch\n"
        "imported = launch._import_ray\n"
        "def late(**_):\n"
        "    print('attempt'); raise Exception('The current node timed out during startup.')\n"
        "def patched():\n"
        "    ray = imported(); ray.init = late; return ray\n"
        "launch._import_ray = patched\n"
        "with Cluster(Beat, System.of(1, 'Beat'), launcher='either') as cluster: print(cluster.is_on_ray)"
    )
    assert done.stdout.count("attempt") == 1
    assert done.stdout.splitlines()[-1] == "False"


@pytest.mark.parametrize(
    ("error", "sentence"),
    [
        ("Version mismatch: The cluster was started with:\n    Ray: 2.50.0\n    Python: 3.12.1\n"
         "This process on node 1.2.3.4 was started with:\n", "Ray at that address runs different versions "
         "(The cluster was started with: Ray: 2.50.0 Python: 3.12.1). Install the same versions"),
        ("[Errno 30] Read-only file system: '/run/x'", "cannot write its files ([Errno"),
        ("Could not find any running Ray instance.", "Ray is not running here."),
        ("Failed to connect to Ray cluster at 1.2.3.4:6379", "Set RAY_AUTH_TOKEN to its token"),
        ("The current node timed out during startup.", "this machine is busy."),
        ("[Errno 28] No space left on device: '/tmp/x'", "ran out of disk space ([Errno 28]"),
        ("InvalidAuthToken: bad auth token", "Set RAY_AUTH_TOKEN to its token"),
        ("something new", "could not start (RuntimeError: something new)."),
    ],
)  # fmt: skip
def test_a_ray_exception_becomes_a_one_line_error(
    error: str, sentence: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ray_refusals, "shut_down_ray", lambda: None)  # the other tests need their Ray
    with pytest.raises(ClusterError) as found, ray_refusals.explain_start_failures():
        raise RuntimeError(error)
    assert sentence in str(found.value)
    assert "\n" not in str(found.value)
