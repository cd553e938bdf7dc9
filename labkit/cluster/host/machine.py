"""Operating-system utilities for clusters: machine and process identity, signals, and output capture."""

from __future__ import annotations

import contextlib
import io
import os
import platform
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path

from labkit.cluster.host import windows
from labkit.cluster.host.record import read
from labkit.nodes import running

PROC = Path("/proc")


def machine_name() -> str:
    """Identify this machine and boot, to tell whether two processes share a monotonic clock."""
    if windows.IS_WINDOWS:
        return socket.gethostname()
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    except OSError:
        boot = ""
    return f"{platform.node()} {boot}"


def has_proc() -> bool:
    """Whether the system describes its processes in /proc.  macOS and Windows do not."""
    return not windows.IS_WINDOWS and (PROC / "self" / "stat").exists()


def has_numeric_start_times() -> bool:
    """Whether ``started`` returns a number. On macOS, it returns a date."""
    return windows.IS_WINDOWS or has_proc()


def output_of(*command: str) -> list[str]:
    """Run a system tool in the C locale and UTC. Return its output lines, or [] if it cannot be run."""
    environment = os.environ | {"LC_ALL": "C", "TZ": "UTC"}
    try:
        done = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True)
    except OSError:
        return []
    return os.fsdecode(done.stdout).splitlines()


def started(pid: int) -> str:
    """Return the start time of process `pid` in a system-specific format, or "" if it is gone or unknown.

    Pids are reused, so it takes both the pid and the start time to identify a process.
    """
    if windows.IS_WINDOWS:
        return windows.started(pid)
    if not has_proc():
        fields = " ".join(output_of("ps", "-o", "stat=", "-o", "lstart=", "-p", str(pid))).split()
        return "" if not fields or fields[0][0] in "ZX" else "-".join(fields[1:])
    try:
        fields = (PROC / str(pid) / "stat").read_text().rpartition(")")[2].split()
    except OSError:
        return ""
    return "" if fields[0] in "ZX" else fields[19]


def is_alive(pid: int, since: str) -> bool:
    """Whether the process with this pid and start time is running. On macOS, only the pid is checked."""
    if has_numeric_start_times():
        return started(pid) == since
    try:
        os.kill(pid, 0)
    except OSError as error:
        return isinstance(error, PermissionError)
    return True


def strike(pid: int, signal_name: str) -> None:
    """Send the named signal to a process. Do nothing if the process has exited."""
    if windows.IS_WINDOWS:
        windows.strike(pid, signal_name)
        return
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.Signals[signal_name])


def remove(folder: str) -> None:
    """Delete a cluster's files on this machine."""
    shutil.rmtree(folder, ignore_errors=True)


SERVICES = {"read": read, "strike": strike, "remove": remove}
"""The operations that a ``Cluster`` can request on another machine (see ``cluster.agent``)."""


class TaggedOutput(io.TextIOBase):
    """A replacement for stdout that records printed lines in the trace.

    A line printed by a node's handler is recorded with that handler's effects. Any other line goes to
    `outside`.
    """

    def __init__(self, outside: Callable[[str], None]) -> None:
        self._outside, self._line = outside, ""

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        *lines, self._line = (self._line + text).split("\n")
        for line in lines:
            if running.node is not None:
                running.node._effects.append(("print", line))
            else:
                self._outside(line)
        return len(text)
