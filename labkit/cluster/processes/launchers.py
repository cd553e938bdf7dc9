"""The registry of launchers.

Each launcher starts on first use. It runs until this process exits, except that Ray shuts down after an idle
timeout once its last ``hold`` is released.
"""

import atexit
from collections.abc import Callable

from labkit.cluster.host import windows
from labkit.cluster.processes.footprint import HEADROOM, MARGIN, PLAIN_NODE, RAY_NODE, RAY_TASK, Footprint
from labkit.cluster.processes.idle import IdleTimer
from labkit.cluster.processes.launch_ray import RayLauncher
from labkit.cluster.processes.launch_subprocess import SubprocessLauncher
from labkit.cluster.processes.process import ClusterError, Launcher
from labkit.cluster.processes.ray_refusals import WITHOUT
from labkit.cluster.processes.session import session
from labkit.cluster.processes.settings import default_address, default_launcher, idle_seconds

_running: dict[tuple[str, str | None], Launcher] = {}
"""The launchers that have been started, by (name, Ray address)."""


def launcher_for(name: str, address: str | None) -> Launcher:
    """Return the launcher called `name`, starting it if necessary.

    `name` is "ray", "subprocess" or "either". "either" means Ray if there is an `address`, or else the
    launcher that LABKIT_CLUSTER names. Without that setting, it tries Ray and falls back to subprocesses.

    `address` says which Ray instance to use:

    - "host:port": the instance at that address.
    - "": a local instance.
    - None: the instance at LABKIT_RAY_ADDRESS if that is set, or else a local one.
    """
    return launcher_with_room(name, address, nodes=0)


def launcher_with_room(name: str, address: str | None, nodes: int) -> Launcher:
    """Like ``launcher_for``, for a cluster of `nodes` processes. Raises ClusterError if they do not fit."""
    if name == "either":
        name = "ray" if address else default_launcher()
        if name not in ("ray", "subprocess"):
            return _ray_or_subprocesses(nodes)
    if name == "ray":
        return _ray(address, nodes, margin=MARGIN)
    if name == "subprocess":
        return _subprocesses(nodes)
    raise ValueError(f'unknown launcher {name!r}; use "ray" or "subprocess"')


def _ray(address: str | None, nodes: int, margin: Footprint, *, retries: bool = True) -> Launcher:
    idle_seconds()  # raises if the idle timeout setting is invalid, before anything starts
    address = default_address() if address is None else address or None
    needed = RAY_NODE * nodes + margin
    with _idle_timer.lock:
        if not _is_running("ray", address):
            _refuse_a_second_ray()
            with_spare = needed + RAY_NODE
            _running["ray", address] = RayLauncher(session(), address, with_spare, retries)
        elif address is None:
            (needed if nodes else RAY_TASK).require("Running this on Ray", alternative=WITHOUT)
        _idle_timer.cancel()
        return _running["ray", address]


def _subprocesses(nodes: int) -> Launcher:
    needed = PLAIN_NODE * (nodes + 1)  # and one spare
    with _idle_timer.lock:
        if not (needed + HEADROOM).fits():
            _idle_timer.expire_early()  # an unused Ray makes room
        (needed + MARGIN).require(f"A cluster of {nodes} processes")
        if not _is_running("subprocess", None):
            _running["subprocess", None] = SubprocessLauncher(session())
        return _running["subprocess", None]


def _is_running(name: str, address: str | None) -> bool:
    """Whether that launcher is alive. One that has died is closed. The caller holds the timer's lock."""
    existing = _running.get((name, address))
    if existing is None:
        return False
    if existing.is_alive():
        return True
    existing.close()
    return False


def is_local_ray(launcher: Launcher) -> bool:
    """Whether `launcher` is a Ray that this process started, and that therefore shares its limits."""
    return launcher is _running.get(("ray", None))


def hold(launcher: Launcher) -> Callable[[], None]:
    """Keep `launcher` running until the returned function is called.

    Releasing the last hold starts Ray's idle timeout. Holds have no effect on the subprocess launcher, or on
    a Ray connection that other code opened.
    """
    if isinstance(launcher, RayLauncher) and not launcher.is_borrowed:
        return _idle_timer.hold(idle_seconds())
    return lambda: None


def close_unused() -> None:
    """Stop the processes that only make the next cluster start sooner: the spare one, and an unused Ray."""
    with _idle_timer.lock:
        _idle_timer.expire_early()
        if subprocesses := _running.get(("subprocess", None)):
            subprocesses.close()


def _close_ray() -> None:
    for name, address in list(_running):
        if name == "ray":
            _running.pop((name, address)).close()


_idle_timer = IdleTimer(_close_ray)
"""Closes Ray after the idle timeout. Its lock also guards changes to ``_running``."""


def _ray_or_subprocesses(nodes: int) -> Launcher:
    """Return the Ray launcher, or the subprocess launcher if Ray cannot start or would be a tight fit.

    Ray gets one attempt, and none once subprocesses are in use, because a failed start can take a minute.
    """
    should_try_ray = not windows.IS_WINDOWS or default_address()  # on Windows, only with an address
    are_subprocesses_in_use = ("subprocess", None) in _running
    if should_try_ray and not are_subprocesses_in_use:
        session()  # create the temporary folder first: if that fails, subprocesses cannot run either
        try:
            return _ray(None, nodes, margin=HEADROOM, retries=False)
        except ClusterError as error:
            print(f"{error.problem} Using plain processes instead of Ray.")
    return _subprocesses(nodes)


def _refuse_a_second_ray() -> None:
    if any(name == "ray" and launcher.is_alive() for (name, _), launcher in _running.items()):
        raise ClusterError(
            "this kernel is already connected to another Ray instance, and can use only one. "
            "Restart the kernel, and pass the address when you start the first cluster."
        )


@atexit.register
def close_all() -> None:
    """Close every launcher and stop its processes."""
    with _idle_timer.lock:
        while _running:
            _, launcher = _running.popitem()
            launcher.close()
