"""The registry of *launchers*, the back ends that start node processes: Ray or plain subprocesses.

Each launcher starts on first use. It runs until this process exits, except that Ray shuts down after an idle
timeout once its last ``hold`` is released.
"""

from __future__ import annotations

import atexit
from collections.abc import Callable

from labkit.cluster.host import windows
from labkit.cluster.idle import IdleTimer
from labkit.cluster.launch_ray import RayLauncher
from labkit.cluster.launch_subprocess import SubprocessLauncher
from labkit.cluster.process import ClusterError, Launcher
from labkit.cluster.session import session
from labkit.cluster.settings import default_address, default_launcher, idle_seconds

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
    if name == "either":
        name = "ray" if address else default_launcher()
        if name not in ("ray", "subprocess"):
            return _ray_or_subprocesses()
    if name not in ("ray", "subprocess"):
        raise ValueError(f'unknown launcher {name!r}; use "ray" or "subprocess"')

    with _idle_timer.lock:
        if name == "subprocess":
            return _reuse_or_start(name, address)

        idle_seconds()  # raises if the idle timeout setting is invalid, before anything starts
        if address is None:
            address = default_address()
        launcher = _reuse_or_start(name, address or None)
        _idle_timer.cancel()
        return launcher


def _reuse_or_start(name: str, address: str | None) -> Launcher:
    """Return the registered launcher if it is alive, or else a new one. The caller holds the timer's lock."""
    existing = _running.get((name, address))
    if existing is not None:
        if existing.is_alive():
            return existing
        existing.close()

    if name == "ray":
        _refuse_a_second_ray()
        _running[name, address] = RayLauncher(session(), address)
    else:
        _running[name, address] = SubprocessLauncher(session())
    return _running[name, address]


def hold(launcher: Launcher) -> Callable[[], None]:
    """Keep `launcher` running until the returned function is called.

    Releasing the last hold starts Ray's idle timeout. Holds have no effect on the subprocess launcher, or on
    a Ray connection that other code opened.
    """
    if isinstance(launcher, RayLauncher) and not launcher.is_borrowed:
        return _idle_timer.hold(idle_seconds())
    return lambda: None


def _close_ray() -> None:
    for name, address in list(_running):
        if name == "ray":
            _running.pop((name, address)).close()


_idle_timer = IdleTimer(_close_ray)
"""Closes Ray after the idle timeout. Its lock also guards changes to ``_running``."""


def _ray_or_subprocesses() -> Launcher:
    """Return the Ray launcher, or the subprocess launcher if Ray cannot start.

    Once subprocesses are in use, Ray is not tried again, because a failed start can take a minute.
    """
    should_try_ray = not windows.IS_WINDOWS or default_address()  # on Windows, only with an address
    are_subprocesses_in_use = ("subprocess", None) in _running
    if should_try_ray and not are_subprocesses_in_use:
        session()  # create the temporary folder first: if that fails, subprocesses cannot run either
        try:
            return launcher_for("ray", address=None)
        except ClusterError as error:
            print(f"{error.problem} Using plain processes instead of Ray.")
    return launcher_for("subprocess", address=None)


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
