"""Temporary files and process cleanup for clusters.

A *session* is the private folder and the processes of one *owner*: a process that starts clusters, usually a
notebook kernel.

All cluster files, including Ray's sockets, are under one folder with mode 0700, because Ray makes its own
folders world-readable and world-writable. The path is short because socket paths have a length limit. The
folder's name identifies its owner, and a file in the folder lists the session's processes by pid and start
time. If the owner is killed, a watchdog kills those processes. If the watchdog is killed too, a later session
cleans them up.
"""

from __future__ import annotations

import atexit
import os
import shutil
import stat
import sys
import tempfile
import time
from collections.abc import Iterable
from itertools import count
from pathlib import Path

from labkit.cluster.host import windows
from labkit.cluster.host.machine import has_numeric_start_times, has_proc, is_alive, started, strike
from labkit.cluster.leftovers import users_of
from labkit.cluster.process import ClusterError
from labkit.cluster.watchdog import Watchdog, WindowsWatchdog

SOCKET_BYTES = 66
"""The number of bytes that Ray's longest socket path adds to the session folder's path.

The added suffix is ``/r/session_DATE_PID/sockets/plasma_store``.
"""
SESSION_BYTES_MAX = (103 if sys.platform == "darwin" else 107) - SOCKET_BYTES
KILL_ROUNDS = 20


class Session:
    """The owner's temporary folder and process list. They last from the first cluster until exit."""

    def __init__(self) -> None:
        root = _root()
        clean_up(root)
        self._owner = os.getpid()
        self.folder = root / _own_name()
        self.folder.mkdir(mode=0o700)
        self._watchdog = WindowsWatchdog(self.folder) if windows.IS_WINDOWS else Watchdog(self.folder)
        atexit.register(self.close)

    def cluster_folder(self) -> Path:
        """Create a folder for the logs of one cluster."""
        folder = self.folder / f"c{next(_clusters)}"
        folder.mkdir(mode=0o700)
        return folder

    def belongs(self, pid: int, since: str) -> None:
        """Register a process to be killed when the session is cleaned up."""
        with (self.folder / "processes").open("a") as file:
            file.write(f"{pid} {since}\n")

    def close(self) -> None:
        """Remove the folder. Do nothing if called in a forked child of the owner."""
        if os.getpid() == self._owner:
            if windows.IS_WINDOWS:  # kill the nodes first, because Windows cannot delete open files
                remove_session(self.folder)
            else:
                shutil.rmtree(self.folder, ignore_errors=True)
            self._watchdog.dismiss()


_clusters = count(1)
_last: list[Session] = []


def session() -> Session:
    """Return this process's session. It is created on first use, and again if its folder was deleted."""
    if not _last or not _last[-1].folder.is_dir():
        _last.append(Session())
    return _last[-1]


def clean_up(root: Path) -> None:
    """Kill the processes and delete the folders of sessions whose owner has exited."""
    for folder in root.iterdir():
        if _is_abandoned(folder.name):
            remove_session(folder)


def remove_session(folder: Path) -> None:
    """Kill a session's processes, then delete its folder.

    The processes are listed and killed repeatedly, because Ray may start another worker in the meantime.
    """
    for _ in range(KILL_ROUNDS):
        found = [*_recorded(folder), *users_of(folder)]
        running = [(pid, since) for pid, since in found if since and started(pid) == since]
        if not running:
            break
        end(running)
        time.sleep(0.1)
    shutil.rmtree(folder, ignore_errors=True)


def end(processes: Iterable[tuple[int, str]]) -> None:
    """Kill these processes, given by pid and start time. A pid that has been reused is left alone."""
    for pid, since in processes:
        if since and started(pid) == since:
            strike(pid, "SIGKILL")


def _name(pid: int, since: str) -> str:
    """Return a folder name that encodes its owner's pid, start time and pid namespace.

    If `since` (the start time) is empty, the name encodes only the pid. This is the case on macOS, where the
    socket path limit is shorter.
    """
    return f"{pid:06x}" + (f"{int(since):08x}{_pid_space():04x}" if since else "")


def _own_name() -> str:
    return _name(os.getpid(), started(os.getpid()) if has_numeric_start_times() else "")


def _pid_space() -> int:
    try:
        return os.stat("/proc/self/ns/pid").st_ino & 0xFFFF if has_proc() else 0
    except OSError:
        return 0


def _is_abandoned(name: str) -> bool:
    rest = name[6:].zfill(12)
    try:
        pid, since, space = int(name[:6], 16), int(rest[:-4], 16), int(rest[-4:], 16)
    except ValueError:
        return False
    return space == _pid_space() and not is_alive(pid, str(since))


def _root() -> Path:
    """Return the parent folder of all sessions.

    XDG_RUNTIME_DIR is the last choice, because logging out deletes it while kernels may still be running.
    """
    if windows.IS_WINDOWS:
        return _windows_root()
    name, mine = f"labkit-{os.getuid()}", _own_name()
    choices = [Path(tempfile.gettempdir(), name), Path("/tmp", name)]
    choices += [Path(runtime, "labkit") for runtime in [os.environ.get("XDG_RUNTIME_DIR")] if runtime]
    for root in choices:
        path = str(root / mine)  # Ray cannot handle non-ASCII characters in this path
        if path.isascii() and len(path) <= SESSION_BYTES_MAX and _private(root):
            return root
    tried = ", ".join(map(str, choices))
    raise ClusterError(
        f"labkit needs a temporary folder with a short path that only you can write to; it tried {tried}. "
        "Set XDG_RUNTIME_DIR to such a folder."
    )


def _windows_root() -> Path:
    """Return the parent folder of all sessions on Windows.

    The folder needs no validation: each user has a separate temporary folder, and Ray's path limits do not
    apply.
    """
    root = Path(tempfile.gettempdir(), "labkit-clusters")
    try:
        root.mkdir(mode=0o700, exist_ok=True)
    except OSError as error:
        raise ClusterError(
            f"labkit cannot create {root} ({error.strerror}). Set TMPDIR to a folder that you can write to."
        ) from None
    return root


def _private(root: Path) -> bool:
    """Create `root` if necessary, and return whether it is safe to use.

    It must be a writable folder, not a symlink. The current user must own it, and be the only user with
    access.
    """
    try:
        root.mkdir(mode=0o700, exist_ok=True)
        found = root.lstat()
        return (
            stat.S_ISDIR(found.st_mode)
            and found.st_uid == os.getuid()
            and not found.st_mode & 0o077
            and os.access(root, os.W_OK)
        )
    except OSError:
        return False


def _recorded(folder: Path) -> list[tuple[int, str]]:
    try:
        lines = (folder / "processes").read_text().splitlines()
    except OSError:
        return []
    pairs = (line.partition(" ") for line in lines)
    return [(int(pid), since) for pid, _, since in pairs if pid.isdecimal()]


if __name__ == "__main__":  # run by the watchdog
    remove_session(Path(sys.argv[1]))
