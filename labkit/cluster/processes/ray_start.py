"""Start a private Ray on this machine, or connect to an existing Ray cluster.

A local Ray starts with the first cluster and runs until it is idle (``launchers``). It listens only on the
loopback interface, requires a private token, keeps its files in a private folder (``session``), and contacts
no address outside the machine (``EXTRAS``). Some of this depends on Ray's version: see
``tests/labkit/cluster/processes/test_ray_assumptions.py``.
"""

import logging
import os
import secrets
import sys
import time
from typing import Any

from labkit.cluster.processes.interrupts import uninterrupted
from labkit.cluster.processes.leftovers import processes_using
from labkit.cluster.processes.ray_patches import (
    refuse_automatic_start,
    silence_expected_errors,
    without_services,
)
from labkit.cluster.processes.ray_refusals import explain_start_failures, require_membership, shut_down_ray
from labkit.cluster.processes.session import ClusterSession, kill_processes

UV_HOOK = "RAY_ENABLE_UV_RUN_RUNTIME_ENV"
"""The environment variable that controls Ray's uv integration, which labkit turns off.

Under ``uv run``, Ray by default rebuilds the uv project for its workers, and refuses to start in a subfolder
of that project, such as a lab folder (``ray/_private/runtime_env/uv_runtime_env_hook.py``).
"""
LOCAL_SETTINGS = {
    "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",  # listen on loopback only, as on Windows and macOS
    "RAY_worker_niceness": "0",  # at the default niceness of 15, timers fire late under load
    "RAY_DISABLE_FAILURE_SIGNAL_HANDLER": "1",
    "RAY_USAGE_STATS_ENABLED": "0",
    "RAY_AUTH_MODE": "token",  # require a token even if the environment disables authentication
    # disable the monitor, which kills nodes when the machine's memory is 95% full
    "RAY_memory_monitor_refresh_ms": "0",
    "RAY_prestart_worker_first_driver": "0",  # otherwise Ray starts one idle worker per core
    "RAY_num_workers_soft_limit": "2",  # otherwise one idle worker per core remains after a sweep
    # By default, these thread pools grow with the host's cores: by 200 MB and 200 threads on 64 cores.
    "RAY_gcs_server_rpc_server_thread_num": "1",
    "RAY_gcs_server_rpc_client_thread_num": "1",
    "RAY_num_server_call_thread": "1",
    "RAY_core_worker_num_server_call_thread": "1",
    "RAY_object_manager_rpc_threads_num": "2",
    "RAY_num_grpc_internal_threads": "2",
    "RAY_worker_num_grpc_internal_threads": "2",
    UV_HOOK: "0",
}
LOCAL_OPTIONS: dict[str, Any] = {
    "include_dashboard": False,
    "resources": {"TPU": 0},  # if Ray detects a TPU, it queries Google Cloud's metadata endpoint
    "object_store_memory": 80_000_000,
    "log_to_driver": False,
    "logging_level": logging.ERROR,
}
TOKEN = secrets.token_hex(32)
"""The local Ray instance's auth token. Ray reads it once per process, so it must be reused on restart."""
EXTRAS = ("start_api_server", "start_monitor", "start_log_monitor")
"""Methods of Ray's head node that start its dashboard, autoscaler and log processes.

Ray has no public switch for them. ``include_dashboard=False`` still starts the dashboard's usage module,
which queries the metadata endpoints of three cloud providers before it checks whether usage reports are
enabled (``ray/dashboard/modules/usage_stats/usage_stats_head.py``, ``run``).
"""
RAY_FOLDER = "r"
"""Ray's subfolder of the session folder. Its name is short because socket paths have a length limit."""
RETRY_FOLDER = "s"
"""The subfolder for a second attempt to start Ray."""


def start_or_connect(session: ClusterSession, address: str | None, cpus: int, retries: bool = True) -> Any:
    """Start a local Ray with `cpus` or connect to `address`, and print the progress. Return ``ray``."""
    activity = f"connecting to Ray at {address}" if address else "starting Ray (5 to 15 s)"
    print(f"{activity} ...", end="", flush=True)

    began = time.monotonic()
    try:
        ray = _connect(address) if address else _start_local(session, cpus, retries)
    except KeyboardInterrupt:
        print(" interrupted")
        stop_ray_processes(session)
        raise
    except BaseException:
        print(" failed")
        raise

    elapsed_s = time.monotonic() - began
    print(f" ready in {elapsed_s:.1f} s", flush=True)
    return ray


def _start_local(session: ClusterSession, cpus: int, retries: bool) -> Any:
    """Start a private, local Ray, and return the ``ray`` module. With `retries`, a timeout is retried."""
    os.environ.update(LOCAL_SETTINGS)
    os.environ["RAY_AUTH_TOKEN"] = TOKEN
    os.environ.pop("RAY_ADDRESS", None)
    with explain_start_failures():
        ray = _import_ray()
        options = {"num_cpus": cpus, "job_config": _job_config(), **LOCAL_OPTIONS}
        refuse_automatic_start()
        with without_services(EXTRAS):
            try:
                ray.init(address="local", _temp_dir=str(session.folder / RAY_FOLDER), **options)
            except Exception as error:
                if "timed out" not in str(error):  # Ray has no exception type for a startup timeout
                    raise
                stop_ray_processes(session)
                if not retries:
                    raise
                print(" this machine is busy; retrying ...", end="", flush=True)
                ray.init(address="local", _temp_dir=str(session.folder / RETRY_FOLDER), **options)
    return ray


def _connect(address: str) -> Any:
    """Connect to the existing Ray cluster at `address`. Return the ``ray`` module."""
    if "RAY_AUTH_TOKEN" in os.environ or "RAY_AUTH_TOKEN_PATH" in os.environ:
        os.environ.setdefault("RAY_AUTH_MODE", "token")
    os.environ.setdefault(UV_HOOK, "0")
    with explain_start_failures():
        ray = _import_ray()
        if not ray.is_initialized():
            require_membership(address)
            refuse_automatic_start()
            ray.init(address, job_config=_job_config(), log_to_driver=False, logging_level=logging.ERROR)
    return ray


def _job_config() -> Any:
    """Let Ray's workers import from the current folder only if this process does.

    By default, they search it first, so the grader's workers would run a student's ``json.py`` outside the
    sandbox. Ray leaves that folder out for a job of Ray Client (``ray/_private/worker.py``, ``connect``).
    """
    from ray.job_config import JobConfig

    imports_from_here = os.getcwd() in map(os.path.realpath, sys.path)
    return JobConfig(_client_job=not imports_from_here)


def _import_ray() -> Any:
    with uninterrupted():  # after half an import, Ray cannot be imported again in this process
        import ray

        silence_expected_errors()
    return ray


def stop_ray_processes(session: ClusterSession) -> None:
    """Shut down Ray, and kill any processes left by a failed start. Ray would keep them until we exit."""
    shut_down_ray()
    kill_processes(
        [*processes_using(session.folder / RAY_FOLDER), *processes_using(session.folder / RETRY_FOLDER)]
    )
