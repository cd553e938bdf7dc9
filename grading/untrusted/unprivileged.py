"""Confine a submission without namespaces, for a container in which the grader is root, as on Gradescope.

The submission's processes run as the user *nobody*. File permissions keep them from the solutions and the
results, and the sandbox's seccomp filters keep them from the network and from other processes.

The judge calls ``prepare`` once. The template then calls ``drop_root``, and each node ``forbid_writing``.
"""

import ctypes
import os
import platform
import stat
import struct
import subprocess
import sys
import sysconfig
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from grading.untrusted import seccomp
from labkit.support.errors import CourseError

NOBODY = 65534
"""The user id and the group id of the submission's processes."""

_CAP_KILL = 1 << 5
_PR_SET_NO_NEW_PRIVS = 38

# From linux/landlock.h. The system calls have the same numbers on every architecture.
_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_RULE_PATH_BENEATH = 1
_WRITE_FILE = 1 << 1
_CREATE_OR_REMOVE = (1 << 13) - (1 << 4)

_libc = ctypes.CDLL(None, use_errno=True) if sys.platform == "linux" else None


def prepare(folder: Path, readable: Collection[Path]) -> None:
    """Close everything in `folder` to other users, except for reading the paths in `readable`.

    Raises CourseError unless a trial process is then confined, and can still load Python's libraries.
    """
    if sys.platform != "linux" or platform.machine() not in seccomp.MACHINES:
        raise CourseError(f"there is no system call filter for {sys.platform} on {platform.machine()}")
    if os.geteuid() != 0:
        raise CourseError("the grader is not root, so it cannot run them as another user")
    os.umask(0o022)  # the judge imports from the ``__pycache__`` folders that it creates later
    try:
        closed = list(_set_permissions(folder, readable))
    except OSError as error:
        raise CourseError(f"the permissions of {error.filename} cannot be set ({error.strerror})") from error

    trial = subprocess.run([sys.executable, "-m", __name__, *closed], capture_output=True, text=True)
    if trial.returncode != 0:
        last_line = trial.stderr.strip().rpartition("\n")[2]
        raise CourseError(last_line or f"a trial process ended with status {trial.returncode}")


def _set_permissions(path: Path, readable: Collection[Path]) -> Iterator[Path]:
    """Set the permissions at and below `path`, and yield the paths that are now closed."""
    if path in readable:
        _make_tree_read_only(path)
    elif any(shown.is_relative_to(path) for shown in readable):
        _make_read_only(path)
        for child in sorted(path.iterdir()):
            yield from _set_permissions(child, readable)
    elif path.exists():
        path.chmod(path.stat().st_mode & stat.S_IRWXU)
        yield path


def _make_tree_read_only(top: Path) -> None:
    _make_read_only(top)
    if top.is_symlink():
        return
    for folder, subfolders, files in top.walk():
        for name in (*subfolders, *files):
            _make_read_only(folder / name)


def _make_read_only(path: Path) -> None:
    """Let other users read a file or folder, but not write it. An archive may bring any permissions."""
    mode = path.lstat().st_mode
    wanted = 0o755 if mode & stat.S_IXUSR else 0o644
    if not stat.S_ISLNK(mode) and stat.S_IMODE(mode) != wanted:  # a container copies each file that changes
        path.chmod(wanted)


def drop_root() -> None:
    """Become the user nobody for good, and block the system calls that the sandbox blocks."""
    assert _libc
    _resolve_import_paths()
    os.setgroups([])
    os.setgid(NOBODY)
    os.setuid(NOBODY)
    if _libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "no_new_privs could not be set")
    seccomp.installer(seccomp.FORBIDDEN)()


def _resolve_import_paths() -> None:
    """Import from real paths. A link to Python may be in root's home directory, as with pyenv."""
    package_paths = [vars(module).get("__path__") for module in list(sys.modules.values()) if module]
    for paths in (sys.path, *package_paths):
        if isinstance(paths, list):
            paths[:] = map(os.path.realpath, paths)


def forbid_writing() -> None:
    """If Linux has Landlock, forbid writing even in ``/tmp``, where nodes could share state."""
    assert _libc
    handled = struct.pack("=Q", _WRITE_FILE | _CREATE_OR_REMOVE)
    ruleset = _libc.syscall(_CREATE_RULESET, handled, ctypes.c_size_t(len(handled)), 0)
    if ruleset < 0:
        return
    null_device = os.open(os.devnull, os.O_RDONLY)
    _libc.syscall(_ADD_RULE, ruleset, _RULE_PATH_BENEATH, struct.pack("=Qi", _WRITE_FILE, null_device), 0)
    _libc.syscall(_RESTRICT_SELF, ruleset, 0)
    os.close(null_device)
    os.close(ruleset)


# -- The trial process -----------------------------------------------------------------------------


def _trial_problem(closed: Sequence[str]) -> str:
    """Drop root as the template does. Return what is wrong with this process's access, or ""."""
    libraries = [sysconfig.get_path("stdlib"), sysconfig.get_path("purelib"), os.path.dirname(__file__)]
    libraries = [os.path.realpath(path) for path in libraries]
    if not _capabilities() & _CAP_KILL:
        return "the grader lacks the capability CAP_KILL, so it could not stop them"
    try:
        drop_root()
    except OSError as error:
        return f"the grader cannot switch to another user with a seccomp filter ({error.strerror})"

    if _capabilities():
        return "they would keep root's capabilities"
    for path in closed:
        if any(os.access(path, mode) for mode in (os.R_OK, os.W_OK, os.X_OK)):
            return f"the user nobody can access {path}, which must belong to root"
        if os.access(folder := os.path.dirname(path), os.W_OK):
            return f"the user nobody can write in {folder}, which must belong to root"
    for path in libraries:
        if not os.access(path, os.R_OK | os.X_OK):
            return f"the user nobody cannot read {path}, which they need"
    return ""


def _capabilities() -> int:
    """Return this process's permitted capabilities, as a bit set."""
    fields = Path("/proc/self/status").read_bytes().split()
    return int(fields[fields.index(b"CapPrm:") + 1], 16)


if __name__ == "__main__":
    sys.exit(_trial_problem(sys.argv[1:]) or 0)
