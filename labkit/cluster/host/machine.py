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
from labkit.interpreter import running

PROC = Path("/proc")

# Positions in /proc/PID/stat, counted from the first field after the command name. See proc(5).
STATE_FIELD = 0
START_TIME_FIELD = 19

EXITED_STATES = "ZX"
"""The state letters of a process that has exited: zombie and dead."""


def machine_name() -> str:
    """Identify this machine and boot, to tell whether two processes share a monotonic clock."""
    if windows.IS_WINDOWS:
        return socket.gethostname()
    try:
        boot_id = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    except OSError:
        boot_id = ""
    return f"{platform.node()} {boot_id}"


def has_proc() -> bool:
    """Whether the system describes its processes in /proc.  macOS and Windows do not."""
    return not windows.IS_WINDOWS and (PROC / "self" / "stat").exists()


def has_numeric_start_times() -> bool:
    """Whether ``start_time`` returns a number. On macOS, it returns a date."""
    return windows.IS_WINDOWS or has_proc()


def output_of(*command: str) -> list[str]:
    """Run a system tool in the C locale and UTC. Return its output lines, or [] if it cannot be run."""
    environment = os.environ | {"LC_ALL": "C", "TZ": "UTC"}
    try:
        result = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True)
    except OSError:
        return []
    return os.fsdecode(result.stdout).splitlines()


def start_time(pid: int) -> str:
    """Return the start time of process `pid` in a system-specific format, or "" if it is gone or unknown.

    Pids are reused, so it takes both the pid and the start time to identify a process.
    """
    if windows.IS_WINDOWS:
        return windows.start_time(pid)
    if has_proc():
        return _start_time_from_proc(pid)
    return _start_time_from_ps(pid)


def _start_time_from_proc(pid: int) -> str:
    try:
        stat = (PROC / str(pid) / "stat").read_text()
    except OSError:
        return ""

    _, _, after_command = stat.rpartition(")")  # the command name may contain spaces and parentheses
    fields = after_command.split()
    return "" if fields[STATE_FIELD] in EXITED_STATES else fields[START_TIME_FIELD]


def _start_time_from_ps(pid: int) -> str:
    lines = output_of("ps", "-o", "stat=", "-o", "lstart=", "-p", str(pid))
    fields = " ".join(lines).split()
    if not fields:
        return ""

    state, *date = fields  # from a line such as "Ss Mon Jan 5 09:30:00 2026"
    return "" if state[0] in EXITED_STATES else "-".join(date)


def is_alive(pid: int, started_at: str) -> bool:
    """Whether the process with this pid and start time is running. On macOS, only the pid is checked."""
    if has_numeric_start_times():
        return start_time(pid) == started_at
    try:
        os.kill(pid, 0)  # signal 0 only tests whether the process exists
    except OSError as error:
        return isinstance(error, PermissionError)
    return True


def send_signal(pid: int, signal_name: str) -> None:
    """Send the named signal to a process. Do nothing if the process has exited."""
    if windows.IS_WINDOWS:
        windows.send_signal(pid, signal_name)
        return
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.Signals[signal_name])


def remove(folder: str) -> None:
    """Delete a cluster's files on this machine."""
    shutil.rmtree(folder, ignore_errors=True)


SERVICES: dict[str, Callable[..., object]] = {"read": read, "send_signal": send_signal, "remove": remove}
"""The operations that a ``Cluster`` can request on another machine (see ``cluster.processes.agent``)."""


class TaggedOutput(io.TextIOBase):
    """A replacement for stdout that records printed lines in the trace.

    A line printed by a node's handler is recorded with that handler's effects. Any other line goes to
    `outside`.
    """

    def __init__(self, outside: Callable[[str], None]) -> None:
        self._outside = outside
        self._partial_line = ""

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        *lines, self._partial_line = (self._partial_line + text).split("\n")
        for line in lines:
            node_in_handler = running.node
            if node_in_handler is not None:
                node_in_handler._effects.append(("print", line))
            else:
                self._outside(line)
        return len(text)
