"""Enforce the memory and CPU limits of a student's Jupyter server, with a cgroup or else by polling.

namespaces.py calls the methods of `Limits` as root. This file imports only the standard library and
cgroups.py.
"""

import json
import os
import signal
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from grading.hub import cgroups

POLL_S = 0.25
SERVER_OOM_SCORE = 500
CHILD_OOM_SCORE = 1000
"""The ``oom_score_adj`` values of a student's server and of the processes that it starts.

The out-of-memory (OOM) killer picks the process with the highest score. A process's score is its memory use
plus ``oom_score_adj / 1000`` times the memory limit. The hub's adjustment is 0, so the hub is killed last. A
server is picked only if its memory use exceeds every child process's use by at least half the limit.
"""
NICENESS = 5
"""The nice increment used if there is no CPU cgroup. It gives the hub priority over students' processes."""
OOM_COUNTER = Path("/dev/shm/labkit-oom-kills")
"""The file that counts OOM kills if there is no memory cgroup. It uses the format of memory.events."""


class Limits:
    """The limits of one student's server.

    `name` is the student's user name, and `tasks` is the maximum number of processes and threads.

    The other limits come from the environment. JupyterHub sets MEM_LIMIT and CPU_LIMIT from the spawner's
    ``mem_limit`` and ``cpu_limit``. LABKIT_CGROUPS contains the result of ``cgroups.create_parent`` as JSON.
    """

    def __init__(self, name: str, tasks: int, environment: Mapping[str, str]) -> None:
        self.memory = int(environment.get("MEM_LIMIT", 0))
        cores = float(environment.get("CPU_LIMIT", 0))
        folders = json.loads(environment.get("LABKIT_CGROUPS", "{}"))
        parent = {controller: Path(folder) for controller, folder in folders.items()}

        self.group: cgroups.Cgroups = {}
        try:
            self.group = cgroups.create_student(parent, name, memory=self.memory, cores=cores, tasks=tasks)
        except OSError as error:
            _log(f"Warning: this server has no cgroup ({error}). Its memory is limited by polling.")
        self._polls_memory = bool(self.memory) and "memory" not in self.group
        self._children: set[int] = set()
        self._last_killed_pid: int | None = None
        self._kills = 0

    def prepare(self) -> None:
        """Set LABKIT_OOM_COUNTER to the file that counts out-of-memory kills.

        Call this inside the new namespaces, before the server starts.
        """
        if self._polls_memory:
            OOM_COUNTER.touch()
            OOM_COUNTER.chmod(0o644)
            self._write_counter()
            os.environ["LABKIT_OOM_COUNTER"] = str(OOM_COUNTER)
        elif self.memory:
            os.environ["LABKIT_OOM_COUNTER"] = str(cgroups.oom_counter(self.group["memory"]))

    def apply(self) -> None:
        """Apply the limits to this process and its future children. Call this before dropping root."""
        cgroups.join(self.group)
        Path("/proc/self/oom_score_adj").write_text(str(SERVER_OOM_SCORE))
        if "cpu" not in self.group:
            os.nice(NICENESS)

    def poll(self, server: int) -> None:
        """Raise the OOM score of new processes, and enforce the memory limit if no cgroup does.

        `server` is the Jupyter server's PID. Call this method every POLL_S seconds from PID 1 of the
        student's namespace, where /proc lists only that student's processes.
        """
        if os.getpid() != 1:
            raise RuntimeError("Limits.poll must run in the student's PID namespace")
        children = {int(name) for name in os.listdir("/proc") if name.isdigit()} - {1, server}
        for pid in sorted(children - self._children):
            # The process may have exited since /proc was listed.
            with suppress(OSError):
                Path(f"/proc/{pid}/oom_score_adj").write_text(str(CHILD_OOM_SCORE))
        self._children = children
        if self._polls_memory:
            self._enforce_memory(server)

    def release(self) -> None:
        """Remove the cgroup, after the last process has exited."""
        cgroups.remove(self.group)

    def _enforce_memory(self, server: int) -> None:
        """If memory use exceeds the limit, kill the process that a cgroup's OOM killer would choose."""
        sizes = {pid: _resident_size(pid) for pid in [server, *self._children]}
        if sum(sizes.values()) <= self.memory:
            return
        # The resident set size (RSS) counts a shared page once per process. Confirm the excess with the
        # proportional set size (PSS), which counts each page only once but is slower to read.
        total = sum(_proportional_size(pid, resident) for pid, resident in sizes.items())

        # Give the server the advantage that its lower OOM score would give it.
        sizes[server] -= self.memory * (CHILD_OOM_SCORE - SERVER_OOM_SCORE) // 1000
        victim = max(sizes, key=sizes.__getitem__)
        if total <= self.memory or victim == self._last_killed_pid:  # the last victim may still be exiting
            return

        self._last_killed_pid = victim
        self._kills += 1
        # Update the counter before the kill, so that the server can tell the student why their kernel died.
        with suppress(OSError):
            self._write_counter()
        with suppress(ProcessLookupError):
            os.kill(victim, signal.SIGKILL)
        _log(
            f"Killed process {victim}: {total >> 20} MB were in use, and the limit is {self.memory >> 20} MB."
        )

    def _write_counter(self) -> None:
        # Overwrite the file in place, which works even if /dev/shm is full.
        with OOM_COUNTER.open("r+") as counter:
            counter.write(f"oom_kill {self._kills}\n")


def _resident_size(pid: int) -> int:
    return _sum_proc_fields(pid, "status", b"RssAnon", b"RssShmem", b"VmSwap")


def _proportional_size(pid: int, resident: int) -> int:
    """Return a process's PSS, or its `resident` size if that is smaller or the PSS cannot be read."""
    proportional = _sum_proc_fields(pid, "smaps_rollup", b"Pss", b"SwapPss")
    return min(resident, proportional) if proportional else resident


def _sum_proc_fields(pid: int, file: str, *fields: bytes) -> int:
    """Return the sum of `fields` in /proc/PID/FILE, in bytes, or 0 if the process has exited."""
    try:
        lines = Path(f"/proc/{pid}/{file}").read_bytes().split(b"\n")
    except OSError:
        return 0
    # A line looks like "RssAnon:  1234 kB".
    return 1024 * sum(int(line.split()[1]) for line in lines if line.partition(b":")[0] in fields)


def _log(message: str) -> None:
    with suppress(OSError):  # a full disk must not stop the monitor
        print(message, file=sys.stderr, flush=True)
