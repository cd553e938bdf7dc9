"""The Ray launcher: runs nodes as Ray actors, on this machine or on the Ray cluster at `address`.

Ray places, starts and kills processes, and carries commands from the ``Cluster`` object. Messages between
nodes do not go through Ray. Each node or client is one actor in its own process. Ray's restarts and retries
are disabled, and nodes never see its failure detection.

A local Ray starts with the first cluster and runs until it is idle (``launchers``). It listens only on the
loopback interface, requires a private token, keeps its files in a private folder (``session``), and contacts
no address outside the machine (``EXTRAS``). Some of this depends on Ray's version: see
``tests/labkit/cluster/test_ray_assumptions.py``.
"""

from __future__ import annotations

import atexit
import logging
import os
import secrets
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from labkit.cluster.host import Host
from labkit.cluster.host.machine import remove
from labkit.cluster.interrupts import uninterrupted
from labkit.cluster.leftovers import users_of
from labkit.cluster.limits import cores
from labkit.cluster.process import LOCAL_PLACE, LOOPBACK, Spares, Unreachable
from labkit.cluster.ray_actors import ACTOR_OPTIONS, RayProcess, RemoteMachine, live_nodes
from labkit.cluster.ray_patches import silence_expected_errors, without_services
from labkit.cluster.ray_refusals import (
    WITHOUT,
    explain_start_failures,
    require_membership,
    run_preflight_checks,
    shut_down_ray,
)
from labkit.cluster.session import ClusterSession, kill_processes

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
    UV_HOOK: "0",
}
LOCAL_OPTIONS: dict[str, Any] = {
    "include_dashboard": False,
    "num_cpus": cores(),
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


class RayLauncher:
    """Implements ``process.Launcher`` with actors in a local Ray, or in the Ray cluster at `address`.

    A *place* identifies a machine. It is ``LOCAL_PLACE`` for a local Ray, or else "0", "1", ... in order of
    discovery. Each machine of an existing cluster gets an *agent*, an actor that manages files and signals.
    """

    def __init__(self, session: ClusterSession, address: str | None) -> None:
        run_preflight_checks(address)
        self.is_borrowed = "ray" in sys.modules and sys.modules["ray"].is_initialized()
        """Whether other code had already connected this process to Ray."""

        ray = _start_or_connect(session, address)
        atexit.register(self.close)  # atexit is last in, first out, so this runs before Ray's own handler

        self._actor_class = ray.remote(Host)
        self._session = session
        self._is_local = not address
        # ``is_alive`` checks this path. For a local Ray it is Ray's subfolder, because a deleted session
        # folder can be recreated under the same name without Ray's files.
        self._required_folder = session.folder if address else session.folder / RAY_FOLDER
        self._machines: dict[str, RemoteMachine] = {}
        self._is_closed = False

        self._spares = Spares(self._spawn)
        self.take = self._spares.take
        self.warm = self._spares.warm

    def places(self) -> list[str]:
        """Return the reachable machines in the Ray cluster, with the head node first."""
        if self._is_local:
            return [LOCAL_PLACE]

        places = [self._place_of(node_id, address) for node_id, address in live_nodes().items()]
        reachable = [place for place in places if self._machines[place].is_reachable()]
        if not reachable:
            raise Unreachable("No host of the Ray cluster responds. Check the network.", alternative=WITHOUT)
        return reachable

    def _place_of(self, node_id: str, address: str) -> str:
        """Return the place of a Ray node. A machine that is new, or whose agent was lost, gets a new one."""
        for place, machine in self._machines.items():
            if machine.node_id == node_id and not machine.is_lost:
                return place

        new_place = str(len(self._machines))
        self._machines[new_place] = RemoteMachine(node_id, address)
        return new_place

    def address_of(self, place: str) -> str:
        return LOOPBACK if place == LOCAL_PLACE else self._machines[place].address

    def folder_on(self, place: str, folder: str) -> str:
        if place == LOCAL_PLACE:
            return folder
        remote_session_folder = self._machines[place].start()
        return f"{remote_session_folder}/{Path(folder).name}"

    def register_process(self, place: str, pid: int, started_at: str) -> None:
        if place == LOCAL_PLACE:
            self._session.register_process(pid, started_at)
        else:
            self._machines[place].request("adopt", pid, started_at)

    def preload(self, bundle: Mapping[str, Any]) -> None:
        """Do nothing: each Ray worker is a fresh interpreter, and cannot inherit a loaded program."""

    def is_alive(self) -> bool:
        import ray

        return not self._is_closed and self._required_folder.is_dir() and bool(ray.is_initialized())

    def remove_folder(self, folder: str) -> None:
        remove(folder)
        if self.is_alive():
            for machine in self._machines.values():
                machine.remove(Path(folder).name)

    def close(self) -> None:
        if self._is_closed:
            return  # closing again could shut down a Ray instance that a later launcher started
        self._is_closed = True
        atexit.unregister(self.close)
        self._spares.close()
        _shut_down(self._session)
        for name in (RAY_FOLDER, RETRY_FOLDER):
            remove(str(self._session.folder / name))

    def _spawn(self, place: str) -> RayProcess:
        machine = self._machines.get(place)
        if machine is None:
            actor = self._actor_class.options(**ACTOR_OPTIONS).remote(LOOPBACK)
        else:
            machine.request("ping")  # raises if the machine is unreachable
            actor = self._actor_class.options(**machine.actor_options).remote(machine.address)
        return RayProcess(actor, place, machine)


def _start_or_connect(session: ClusterSession, address: str | None) -> Any:
    """Start a local Ray or connect to `address`, and print the progress. Return the ``ray`` module."""
    activity = f"connecting to Ray at {address}" if address else "starting Ray (5 to 15 s)"
    print(f"{activity} ...", end="", flush=True)

    began = time.monotonic()
    try:
        ray = _connect(address) if address else _start_local(session)
    except KeyboardInterrupt:
        print(" interrupted")
        _shut_down(session)
        raise
    except BaseException:
        print(" failed")
        raise

    elapsed_s = time.monotonic() - began
    print(f" ready in {elapsed_s:.1f} s", flush=True)
    return ray


def _import_ray() -> Any:
    with uninterrupted():  # after half an import, Ray cannot be imported again in this process
        import ray

        silence_expected_errors()
    return ray


def _start_local(session: ClusterSession) -> Any:
    """Start a private, local Ray instance, retrying once after a timeout. Return the ``ray`` module."""
    os.environ.update(LOCAL_SETTINGS)
    os.environ["RAY_AUTH_TOKEN"] = TOKEN
    os.environ.pop("RAY_ADDRESS", None)
    with explain_start_failures():
        ray = _import_ray()
        with without_services(EXTRAS):
            try:
                ray.init(address="local", _temp_dir=str(session.folder / RAY_FOLDER), **LOCAL_OPTIONS)
            except Exception as error:
                if "timed out" not in str(error):  # Ray has no exception type for a startup timeout
                    raise
                print(" this machine is busy; retrying ...", end="", flush=True)
                _shut_down(session)
                ray.init(address="local", _temp_dir=str(session.folder / RETRY_FOLDER), **LOCAL_OPTIONS)
    return ray


def _shut_down(session: ClusterSession) -> None:
    """Shut down Ray, and kill any processes left by a failed start. Ray would keep them until we exit."""
    shut_down_ray()
    kill_processes([*users_of(session.folder / RAY_FOLDER), *users_of(session.folder / RETRY_FOLDER)])


def _connect(address: str) -> Any:
    """Connect to the existing Ray cluster at `address`. Return the ``ray`` module."""
    if "RAY_AUTH_TOKEN" in os.environ or "RAY_AUTH_TOKEN_PATH" in os.environ:
        os.environ.setdefault("RAY_AUTH_MODE", "token")
    os.environ.setdefault(UV_HOOK, "0")
    with explain_start_failures():
        ray = _import_ray()
        if not ray.is_initialized():
            require_membership(address)
            ray.init(address=address, log_to_driver=False, logging_level=logging.ERROR)
    return ray
