"""A watchdog process that removes a notebook kernel's cluster processes and files if the kernel is killed.

The watchdog is a shell that waits on a pipe from the kernel. If the pipe closes before the kernel has written
a line, the shell runs ``python -m labkit.cluster.processes.session FOLDER``. A shell uses less memory than a
second Python interpreter. Windows has no POSIX shell, so the Windows watchdog is a Python process.
"""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

from labkit.cluster.host import windows
from labkit.cluster.processes.environment import child_environment

CLEANER = "labkit.cluster.processes.session"
SCRIPT = """trap '' HUP INT TERM; exec 3<&0; (read -r goodbye <&3 || exec "$@") &"""
"""The watchdog's shell script: read a line from the pipe, and if there is none, run the cleanup command.

It forks and ignores signals in order to survive: when Ray, Jupyter or systemd stops a process, the children
of that process are signalled too. It copies the pipe to descriptor 3, because the standard input of a
background job is /dev/null.
"""
WINDOWS_SCRIPT = f"import runpy, sys; sys.stdin.read(1) or runpy.run_module({CLEANER!r}, run_name='__main__')"


class Watchdog:
    """Cleans up `folder` and its processes if the current process dies before calling ``dismiss``."""

    def __init__(self, folder: Path) -> None:
        reader, writer = os.pipe()
        self._writer: int | None = writer
        os.register_at_fork(after_in_child=self._close)  # a fork must not keep the pipe open
        # without a shell, cleanup waits until another kernel starts a cluster
        with contextlib.suppress(OSError):
            subprocess.run(
                ["/bin/sh", "-c", SCRIPT, "sh", sys.executable, "-P", "-m", CLEANER, str(folder)],
                stdin=reader,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                cwd="/",
                env=child_environment(),
                start_new_session=True,
            )
        os.close(reader)

    def dismiss(self) -> None:
        """Let the watchdog exit without cleaning up."""
        if self._writer is not None:
            with contextlib.suppress(BrokenPipeError):
                os.write(self._writer, b"\n")
        self._close()

    def _close(self) -> None:
        writer = self._writer
        self._writer = None
        if writer is not None:
            os.close(writer)


class WindowsWatchdog:
    """The Windows version of ``Watchdog``, which waits in a Python process instead of a shell."""

    def __init__(self, folder: Path) -> None:
        self._child = windows.start_python(
            ["-P", "-c", WINDOWS_SCRIPT, str(folder)],
            env=child_environment(),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd=folder.anchor,  # Windows cannot delete a process's current folder
        )

    def dismiss(self) -> None:
        """Let the watchdog exit without cleaning up."""
        self._child.kill()
        self._child.wait()
        if self._child.stdin is not None:
            self._child.stdin.close()
