"""The bubblewrap sandbox that a submission's processes run in.

The processes can read Python, labkit and the datasets. They cannot see solutions, hidden checks, other
submissions, grades or other processes, and they can neither write a file nor open a socket. A notebook's
kernel under nbval sees the same files, but also gets a private ``/tmp`` and a private network.

Everything is mounted at its real path, and the symbolic links that lead there are recreated. Mounting a
folder at a link's path would give its secrets a second path, which no mask covers.
"""

import functools
import os
import platform
import shutil
import site
import subprocess
import sys
import tempfile
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

import labkit
from grading.untrusted.sandbox_advice import NO_PYTHON, ON_WINDOWS, advice, read_system
from grading.untrusted.seccomp import FORBIDDEN, MACHINES, filter_for
from labkit.course.files.location import SOLUTIONS
from labkit.support.errors import CourseError

ROOT = Path(__file__).resolve().parents[2]
"""The checkout, or the site-packages folder of an installed grader."""
KIT = (
    "labkit",
    "datasets",
    "grading/__init__.py",
    "grading/untrusted",
)
"""The paths under ``ROOT`` that the sandbox can read: the data sets and the code that ``host.py`` imports."""
HOST = Path(__file__).with_name("host.py")
"""The script that runs inside the sandbox, and forks the submission's processes."""

SYSTEM = ("/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache")
DEVICES = ("/dev/null", "/dev/zero", "/dev/urandom")
NAMESPACES = ("user", "pid", "net", "ipc", "uts", "cgroup-try")
KERNEL_TMP_BYTES = 512 << 20
KERNEL_MOUNTS = (
    *("--proc", "/proc", "--remount-ro", "/proc"),
    *("--dev", "/dev", "--size", str(64 << 20), "--tmpfs", "/dev/shm", "--remount-ro", "/dev"),
    *("--size", str(KERNEL_TMP_BYTES), "--tmpfs", "/tmp"),
)
"""The file systems that only a notebook's kernel gets. None of them is shared with the host."""

_hidden_paths: list[Path] = []
"""The paths of all active ``hiding`` blocks."""


@functools.cache
def lacking() -> str:
    """Return a short reason why this machine cannot run Python in a sandbox, or "" if it can."""
    if sys.platform != "linux" or platform.machine() not in MACHINES:
        return f"there is no sandbox for {sys.platform} on {platform.machine()}"
    if shutil.which("bwrap") is None:
        return "bubblewrap is not installed"

    load_host = "import runpy, sys; runpy.run_path(sys.argv[1])"
    python_error = _error_of([sys.executable, "-s", "-P", "-c", load_host, str(HOST)])
    if not python_error:
        return ""
    if sandbox_error := _error_of(["/bin/true"]):  # not even a trivial program runs
        return sandbox_error
    last_line = python_error.splitlines()[-1]
    return f"{NO_PYTHON}: {last_line}"


def _error_of(argv: Sequence[str], mounts: Sequence[str] = ()) -> str:
    """Run `argv` in a sandbox, without the user's environment. Return its error, or "" if it succeeds."""
    with open_seccomp_filter() as filter_file:
        command = sandboxed(argv, Path("/tmp/labkit"), filter_file.fileno(), mounts)
        result = subprocess.run(
            command,
            env={"LANG": "C.UTF-8"},
            pass_fds=[filter_file.fileno()],
            capture_output=True,
            check=False,
        )
    if result.returncode == 0:
        return ""
    return result.stderr.decode(errors="replace").strip() or f"bwrap exited with status {result.returncode}"


def require(*, for_kernel: bool = False) -> None:
    """Raise CourseError, with the cause and the remedy, if this machine cannot create a sandbox."""
    if sys.platform == "win32":
        raise CourseError(ON_WINDOWS)
    if reason := lacking() or (for_kernel and _error_of(["/bin/true"], KERNEL_MOUNTS)):
        raise CourseError(
            f"Submissions cannot be sandboxed on this machine ({reason}).\n{advice(reason, read_system())}\n"
            "To grade without a sandbox, pass --host process. Submitted code can then read and change "
            "everything that you can, including solutions and grades."
        )


@contextmanager
def hiding(*paths: Path) -> Iterator[None]:
    """Keep these files and folders out of sandboxes, even if they are inside Python's own folders."""
    _hidden_paths.extend(path.resolve() for path in paths)
    try:
        yield
    finally:
        del _hidden_paths[len(_hidden_paths) - len(paths) :]


def sandboxed(argv: Sequence[str], folder: Path, rules: int, mounts: Sequence[str] = ()) -> list[str]:
    """Return the bwrap command that runs `argv` in an empty `folder`.

    `rules` is the descriptor of the file from ``open_seccomp_filter``. `mounts` has further options for
    bubblewrap, which are applied before the usual, read-only mounts.
    """
    command = [shutil.which("bwrap") or "bwrap", "--die-with-parent", "--new-session", "--disable-userns"]
    command += ["--cap-drop", "ALL"]
    command += [f"--unshare-{name}" for name in NAMESPACES]
    for device in DEVICES:
        command += ["--dev-bind", device, device]
    command += [*mounts, *_file_system_options(folder)]
    return [*command, "--seccomp", str(rules), "--", *argv]


def _file_system_options(folder: Path) -> list[str]:
    """Return the options that show Python and the kit, and hide the solutions and the rest of the grader."""
    libraries = _library_folders()
    shown = {Path(path) for path in (*SYSTEM, sys.base_prefix, sys.prefix)}
    shown.update(libraries)
    shown.add(Path(labkit.__file__).parent)
    shown.update(ROOT / name for name in KIT)

    secret = {ROOT, ROOT / "grading", *_hidden_paths}
    secret.update(library / SOLUTIONS.name for library in libraries)

    # A virtual environment finds the standard library through the Python that created it.
    base_python = getattr(sys, "_base_executable", sys.executable)
    entry_points = [Path(sys.executable), Path(base_python), HOST]
    return mount_options(shown, secret, reached=entry_points, folder=folder)


def _library_folders() -> list[Path]:
    """Return the folders of installed packages. The user's own counts only if the grader is in it."""
    folders = [Path(path) for path in sys.path if path.endswith(("site-packages", "dist-packages"))]
    user_site = Path(site.getusersitepackages())
    return [folder for folder in folders if folder != user_site or folder.resolve() == ROOT]


def open_seccomp_filter(socket_families: Iterable[int] = ()) -> IO[bytes]:
    """Return an open file containing the seccomp filter that blocks the ``FORBIDDEN`` system calls."""
    file = tempfile.TemporaryFile()  # noqa: SIM115  the caller closes it
    try:
        file.write(filter_for(FORBIDDEN, socket_families))
        file.seek(0)
    except OSError:
        with suppress(OSError):  # closing tries to write the buffer again
            file.close()
        raise
    return file


# -- Building the file system ----------------------------------------------------------------------


def mount_options(
    shown: Collection[Path], secret: Collection[Path], reached: Collection[Path], folder: Path
) -> list[str]:
    """Return bubblewrap's options for a read-only file system, with the empty `folder` as working directory.

    The paths in `shown` are bind-mounted. Those in `secret` that lie inside one of them are *masked*: covered
    by an empty mount. Of the paths in `reached`, only the links on the way are added, never their targets.
    """
    bound = _real_paths(shown)
    unbound_secrets = _real_paths(secret) - bound
    masked = {path for path in unbound_secrets if any(parent in bound for parent in path.parents)}
    waypoints: set[Path] = set()
    for path in (*shown, *reached, folder):
        if os.path.exists(path):
            waypoints.update(_waypoints(path))

    options = []
    for path in sorted(bound | masked | waypoints):  # sorted so that a folder is mounted before its contents
        options += _options_for(path, bound, masked)
    options += ["--dir", str(folder.resolve()), "--chdir", str(folder.resolve())]

    masked_folders = sorted(filter(Path.is_dir, masked))
    for path in (*masked_folders, Path("/")):
        options += ["--remount-ro", str(path)]
    return options


def _options_for(path: Path, bound: set[Path], masked: set[Path]) -> list[str]:
    """Return the options that mount or mask `path`, or recreate it if it is only on the way to a mount."""
    if path in bound:
        return ["--ro-bind", str(path), str(path)]
    if path in masked:
        if path.is_dir():
            return ["--tmpfs", str(path)]
        return ["--ro-bind", "/dev/null", str(path)]

    mounts = bound | masked
    enclosing_mount = next((parent for parent in path.parents if parent in mounts), None)
    if enclosing_mount in bound:
        return []  # it is already visible
    if path.is_symlink():
        return ["--symlink", str(path.readlink()), str(path)]
    return ["--dir", str(path)]


def _real_paths(paths: Collection[Path]) -> set[Path]:
    return {path.resolve() for path in paths if os.path.exists(path)}


def _waypoints(path: Path) -> Iterator[Path]:
    """Yield each link that is followed to resolve `path`, and each folder that is left through ``..``."""
    current = Path("/")
    for part in path.absolute().parts[1:]:
        if part == "..":
            yield current
            current = current.parent
            continue
        current /= part
        if current.is_symlink():
            yield current
            yield from _waypoints(current.parent / current.readlink())
            current = current.resolve()
