"""``namespaces.py USER COMMAND...``: as root, run a student's server in its own namespaces.

In a PID namespace, the server sees only its own processes. When the namespace's first process
exits, the kernel kills all the others, even daemons (pid_namespaces(7)). The temporary folders are
tmpfs mounts in a mount namespace, so they disappear with the last process. No clean-up code has to run,
so even SIGKILL leaves nothing behind.

    hub -> supervisor (root) -> init (root, PID 1) -> server (the student)

This file runs as root under ``python -I -S``, and imports only the standard library and limits.py.
"""

import ctypes
import os
import pwd
import resource
import signal
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NoReturn

if __name__ == "__main__":  # python -I leaves the script's folder off the path
    sys.path.append(os.path.abspath(f"{__file__}/../../.."))

from grading.hub.limits import POLL_S, Limits

# Linux's constants for unshare(2), mount(2) and prctl(2).
CLONE_NEWNS = 0x20000
CLONE_NEWIPC = 0x8000000
CLONE_NEWPID = 0x20000000
MS_NOSUID = 2
MS_NODEV = 4
MS_NOEXEC = 8
MS_REC = 0x4000
MS_SLAVE = 0x80000
PR_SET_PDEATHSIG = 1

PRIVATE_FOLDERS = ("/tmp", "/var/tmp", "/dev/shm", "/run/lock")
TMPFS_OPTIONS = b"mode=1777,size=1g"
TASKS_MAX = 4096
"""The maximum number of processes and threads per student."""
FORWARDED = (signal.SIGINT, signal.SIGTERM)


def main(name: str, command: Sequence[str]) -> int:
    """Run `command` as the user `name`, and return the command's exit status."""
    user = pwd.getpwnam(name)
    if user.pw_uid == 0:
        sys.exit("The hub does not start a server as root. Log in with an ordinary account.")
    _die_with_parent()
    _libc("unshare", CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWPID)
    limits = Limits(name, TASKS_MAX, os.environ)
    try:
        return _supervise(lambda: _init(user, command, limits))
    finally:
        limits.release()


def _init(user: pwd.struct_passwd, command: Sequence[str], limits: Limits) -> int:
    """As PID 1 of the new namespaces, mount the private folders, then start and monitor the server."""
    _die_with_parent()
    # Later mounts on the host, such as automounted home directories, still propagate into this namespace.
    # Mounts made in this namespace do not propagate to the host.
    # The arguments of mount(2) are: source, target, file system type, flags and options.
    _libc("mount", None, b"/", None, ctypes.c_ulong(MS_REC | MS_SLAVE), None)
    _libc("mount", b"proc", b"/proc", b"proc", ctypes.c_ulong(MS_NOSUID | MS_NODEV | MS_NOEXEC), None)
    for folder in filter(os.path.isdir, PRIVATE_FOLDERS):
        flags = ctypes.c_ulong(MS_NOSUID | MS_NODEV)
        _libc("mount", b"tmpfs", folder.encode(), b"tmpfs", flags, TMPFS_OPTIONS)
    limits.prepare()
    return _supervise(lambda: _exec_as_user(user, command, limits), poll=limits.poll)


def _exec_as_user(user: pwd.struct_passwd, command: Sequence[str], limits: Limits) -> NoReturn:
    """Apply the limits, drop root, and replace this process with `command`."""
    limits.apply()
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NPROC)
    tasks = TASKS_MAX if hard_limit == resource.RLIM_INFINITY else min(hard_limit, TASKS_MAX)
    resource.setrlimit(resource.RLIMIT_NPROC, (tasks, tasks))
    os.initgroups(user.pw_name, user.pw_gid)
    os.setgid(user.pw_gid)
    os.setuid(user.pw_uid)
    os.umask(0o077)
    # Start the server even without a home directory, so that the server can report the problem.
    with suppress(OSError):
        os.chdir(user.pw_dir)
    os.execv(command[0], list(command))


def _supervise(run: Callable[[], int], poll: Callable[[int], None] | None = None) -> int:
    """Call `run` in a child process, and return the child's exit status.

    While the child runs, forward signals to it, reap orphans, and periodically call `poll` with its PID.
    """
    child = os.fork()
    if child == 0:
        status = 1
        try:
            status = run()
        except OSError as error:
            print(f"The server could not be started: {error}", file=sys.stderr, flush=True)
        finally:
            os._exit(status)

    def forward(number: int, _frame: object) -> None:
        with suppress(ProcessLookupError):
            os.kill(child, number)

    for number in FORWARDED:
        signal.signal(number, forward)
    while True:
        pid, status = os.waitpid(-1, os.WNOHANG if poll else 0)
        if pid == child:
            code = os.waitstatus_to_exitcode(status)
            return code if code >= 0 else 128 - code  # as in a shell, signal N gives 128 + N
        nothing_exited = pid == 0
        if poll and nothing_exited:
            poll(child)
            time.sleep(POLL_S)


def _die_with_parent() -> None:
    _libc("prctl", PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))


def _libc(function: str, *arguments: object) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments):
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
