"""Run a submitted notebook's kernel in the sandbox, and limit its memory and processes.

The kernel sees what a node sees, and a copy of the course. Unlike a node, it can start processes, write to a
private ``/tmp``, and use a private network, all of which a notebook's tours need.

pytest connects to it through Unix sockets in a shared folder. That folder is deleted before any submitted
code runs, so that the code can write nothing outside the sandbox.
"""

import os
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import psutil
from jupyter_client.manager import KernelManager
from nbval.kernel import CURRENT_ENV_KERNEL_NAME, NbvalKernelspecManager

from grading.untrusted import sandbox
from grading.untrusted.launch import THREADS_OF_OTHER_PROGRAMS, clean_environment, processes_allowed
from labkit.command.nbval_kernel import WatchedKernel

MEMORY_BYTES = 2 << 30
"""The limit for each of the kernel's processes, and for all of them together."""
THREADS_MAX = 512
"""The limit on the threads of the kernel and its descendants. Each process has at least one."""

KERNEL_HOST = sandbox.HOST.with_name("kernel_host.py")
HOME = Path("/tmp/labkit-kernel-home")
SOCKET_FAMILIES = ("AF_UNIX", "AF_INET", "AF_INET6", "AF_NETLINK")  # ZeroMQ lists the interfaces with netlink
"""The sandbox's namespaces confine these. Others, such as AF_VSOCK, can reach beyond the machine."""
INHERITED = ("LABKIT_STRICT", "LABKIT_BUDGET", "LABKIT_CLUSTER", "LABKIT_DATABASES")
"""The variables that ``kernel_setup.environment`` sets, and that the kernel needs."""


class SandboxedKernel(WatchedKernel):
    """A kernel that works on a private copy of `folder`, which is a lab's folder in a copy of the course."""

    def __init__(self, folder: Path, timeout_s: float) -> None:  # the base class would start a plain kernel
        with TemporaryDirectory(prefix="labkit-", dir="/tmp") as sockets:  # a socket needs a short path
            self._launch(folder.resolve(), Path(sockets).resolve())
            try:
                self.connect(timeout_s)  # no channel can be connected later
            except RuntimeError as error:
                raise RuntimeError(f"The kernel did not start in the sandbox. {error}") from None

    def _launch(self, folder: Path, sockets: Path) -> None:
        self.km = KernelManager(
            kernel_name=CURRENT_ENV_KERNEL_NAME,
            kernel_spec_manager=NbvalKernelspecManager(),
            transport="ipc",
            ip=str(sockets / "kernel"),
            connection_file=str(sockets / "kernel.json"),
        )
        processes = processes_allowed() + THREADS_OF_OTHER_PROGRAMS
        arguments = (KERNEL_HOST, folder, MEMORY_BYTES, processes, self.km.connection_file)
        argv = [sys.executable, "-s", "-P", *map(str, arguments)]
        course = str(folder.parents[1])
        mounts = [*sandbox.KERNEL_MOUNTS, "--ro-bind", course, course, "--bind", str(sockets), str(sockets)]
        variables = clean_environment(HOME) | {name: os.environ[name] for name in INHERITED}

        with sandbox.open_seccomp_filter(getattr(socket, name) for name in SOCKET_FAMILIES) as rules:
            assert self.km.kernel_spec
            self.km.kernel_spec.argv = sandbox.sandboxed(argv, HOME, rules.fileno(), mounts)
            self.km.start_kernel(
                env=variables | {"PYTHONPATH": str(sandbox.ROOT), "TMPDIR": "/tmp"},
                pass_fds=[rules.fileno()],
                independent=True,  # the kernel cannot see its parent; bubblewrap ends it with the parent
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )

    def excess_usage(self) -> str:
        """Describe the limits on memory and processes, if the kernel exceeds one.

        Resource limits are not enough: that on memory is for each process, and root has none on processes.
        """
        memory_bytes = threads = 0
        with suppress(psutil.Error):
            for process in psutil.Process(self._pid()).children(recursive=True):
                with suppress(psutil.Error):  # it has just exited
                    memory = process.memory_info()
                    memory_bytes += memory.rss - memory.shared
                    threads += process.num_threads()
        if memory_bytes > MEMORY_BYTES or threads > THREADS_MAX:
            return (
                f"The kernel was stopped, because it used more than {MEMORY_BYTES >> 20} MiB of memory "
                f"or {THREADS_MAX} processes and threads"
            )
        return ""

    def _pid(self) -> int:
        provisioner: Any = self.km.provisioner
        return int(provisioner.pid)
