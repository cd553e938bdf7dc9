"""Install JupyterHub under one folder, the prefix. Every step is safe to repeat after an interruption.

ROOT is the course's folder. It equals PACKED, the copy of the labs inside labkit, if the grader was installed
as a package. Otherwise it is a Git clone.
"""

import hashlib
import os
import shutil
import stat
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from grading.classroom.configuration.hint_policy import HintPolicy
from grading.content.course import GRADING, ROOT
from grading.hub.accounts import students_can
from grading.hub.namespaces import PRIVATE_FOLDERS
from grading.hub.wheel import write_wheel
from labkit.course.files.location import KIT_FOLDER, PACKED
from labkit.support.errors import CourseError

HERE = Path(__file__).parent
PACKAGES = ("jupyterhub", "jupyterhub-idle-culler")
PROXY = "configurable-http-proxy"
PROXY_VERSION = "5.4.0"
NODE_MIN = 26
COPIED = ("jupyterhub_config.py", "namespaces.py", "limits.py", "cgroups.py")
"""The files copied into the installation: JupyterHub's configuration file, then its helper modules."""
EXTRAS = "[databases]"
"""The labkit extras to install. Lab 22b needs database clients, and students cannot install packages."""


@dataclass(frozen=True)
class Layout:
    """The paths within a hub installation. All of them are owned by root."""

    prefix: Path

    @property
    def environment(self) -> Path:
        """The Python environment of the hub and of all students."""
        return self.prefix / "env"

    @property
    def python(self) -> Path:
        """The Python interpreter of the shared environment."""
        return self.environment / "bin" / "python"

    @property
    def course(self) -> Path:
        """The folder with the labs that have been released to students."""
        return self.prefix / "course"

    @property
    def state(self) -> Path:
        """The folder for the configuration, database, cookie secret and logs. Only root can read it."""
        return self.prefix / "hub"


def require_private_grader() -> None:
    """Raise CourseError if students could read the solutions in the grader or in a clone's .git folder."""
    folder = GRADING if _is_packaged_grader() else ROOT
    if _students_can_enter(folder):
        raise CourseError(f"Students could read the solutions in {folder}. Run: chmod 700 {folder}")


def check_private_course(hints: HintPolicy) -> None:
    """Raise CourseError if students could read withheld hints in the grader's own copy of the labs.

    If that copy is readable but no hints are withheld, only print a warning. The instructor may still
    withhold hints later, by running ``handout`` while the hub is up.
    """
    if _students_can_enter(ROOT):
        problem = f"Students could read every lab and hint in {ROOT}. Run: chmod 700 {ROOT}"
        withholds_hints = any(level not in (None, "none") for level in (hints.course, *hints.labs.values()))
        if withholds_hints:
            raise CourseError(problem)
        print(f"Warning: {problem}", file=sys.stderr, flush=True)


def create_folders(layout: Layout) -> None:
    """Create the installation folder, after checking that students can read it and only root can write."""
    prefix = layout.prefix
    if any(prefix.is_relative_to(folder) for folder in PRIVATE_FOLDERS):
        raise CourseError(
            f"Students get their own temporary folders, so they cannot see {prefix}. Use another --prefix."
        )
    for folder in filter(Path.exists, [prefix, *prefix.parents]):
        status = folder.stat()
        if status.st_uid != 0 or status.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
            raise CourseError(
                f"The hub runs as root, but other users can change {folder}. Use another --prefix."
            )
        if not _students_can_enter(folder):
            raise CourseError(f"Students cannot enter {folder}. Use another --prefix.")
    if prefix.exists() and not layout.state.is_dir() and any(prefix.iterdir()):
        raise CourseError(f"{prefix} already contains other files. Use a new or empty folder as --prefix.")
    layout.state.mkdir(mode=0o700, parents=True, exist_ok=True)
    (layout.state / "logs").mkdir(exist_ok=True)


def install_packages(layout: Layout, python: str | None) -> None:
    """Set up the shared packages. If they are up to date, neither pip nor the network is used."""
    copy_configuration(layout.state)
    constraints = (HERE if _is_packaged_grader() else ROOT) / "constraints.txt"
    stamp = layout.environment / "labkit-installed"  # the digest of the last complete installation
    with tempfile.TemporaryDirectory() as folder:
        wheel = write_wheel(Path(folder))
        inputs = [path.read_bytes() for path in (wheel, constraints, HERE / "oom_notice.py")]
        digest = hashlib.sha256(b"".join([*inputs, EXTRAS.encode()])).hexdigest()
        if stamp.exists() and stamp.read_text() == digest:
            return

        print(f"Installing labkit and JupyterHub in {layout.environment} ...", flush=True)
        if not ((layout.environment / "bin" / "pip").exists() and _is_recent_python(layout.python)):
            advice = "On Debian and Ubuntu: apt install python3-venv"
            _run([_shared_python(python), "-I", "-m", "venv", "--clear", layout.environment], advice)
        stamp.unlink(missing_ok=True)
        # In a hub of an earlier release, this is a link to the handout, into which pip would install code.
        for old_link in layout.environment.glob("lib/python*/site-packages/labkit/course"):
            if old_link.is_symlink():
                old_link.unlink()
        # Force the reinstall: edits in a Git clone do not change the version, so pip would skip the wheel.
        _pip_install(layout, "--no-deps", "--force-reinstall", wheel)
        _pip_install(layout, "--constraint", constraints, f"{wheel}{EXTRAS}", *PACKAGES)

    (package,) = layout.environment.glob("lib/python*/site-packages/labkit")
    # Point labkit's bundled course at the released labs, so that ``labkit lab`` copies only those.
    bundled_course = package / PACKED.relative_to(KIT_FOLDER)
    bundled_course.unlink(missing_ok=True)
    bundled_course.symlink_to(layout.course)
    shutil.copyfile(HERE / "oom_notice.py", package.parent / "labkit_oom_notice.py")
    stamp.write_text(digest)


def copy_configuration(state: Path) -> None:
    """Copy the files listed in COPIED into the hub's private folder."""
    configuration, *modules = COPIED
    shutil.copyfile(HERE / configuration, state / configuration)
    (state / "grading" / "hub").mkdir(parents=True, exist_ok=True)
    for name in modules:
        shutil.copyfile(HERE / name, state / "grading" / "hub" / name)
        # Remove the copy that earlier releases installed directly in `state`.
        (state / name).unlink(missing_ok=True)


def install_proxy(layout: Layout) -> str:
    """Return the path of JupyterHub's HTTP proxy. If the system has none, install it with npm first."""
    if system_proxy := shutil.which(PROXY):
        return system_proxy
    folder = layout.state / f"proxy-{PROXY_VERSION}"
    if not folder.exists():
        advice = f"On Debian and Ubuntu: apt install node-{PROXY}"
        if not (shutil.which("npm") and _has_recent_node()):
            raise CourseError(
                f"The hub needs {PROXY}, or npm with Node.js {NODE_MIN} to install it. {advice}"
            )
        print(f"Installing {PROXY} ...", flush=True)
        partial = layout.state / "proxy-partial"
        options = ["--loglevel=error", "--no-save", "--no-audit", "--no-fund", "--ignore-scripts"]
        _run(["npm", "install", *options, "--prefix", partial, f"{PROXY}@{PROXY_VERSION}"], advice)
        partial.rename(folder)
    return str(folder / "node_modules" / ".bin" / PROXY)


def _is_packaged_grader() -> bool:
    return ROOT == PACKED


def _students_can_enter(folder: Path) -> bool:
    return students_can("-x", folder)


def _shared_python(named: str | None) -> str:
    """Return the path of a Python interpreter that students can run.

    An interpreter in root's home directory, such as one installed by pyenv or uv, does not qualify.
    """
    choices = [shutil.which(named) or named] if named else [sys.executable, "/usr/bin/python3"]
    for python in map(os.path.realpath, choices):
        if students_can("-x", Path(python)) and _is_recent_python(python):
            return python
    raise CourseError(
        f"The hub needs a Python 3.14 or newer that every user can run; it tried {', '.join(choices)}. "
        "Name one with --python."
    )


def _is_recent_python(python: str | Path) -> bool:
    version_test = "import sys; sys.exit(sys.version_info < (3, 14))"
    return os.path.isfile(python) and subprocess.run([python, "-I", "-c", version_test]).returncode == 0


def _has_recent_node() -> bool:
    if not shutil.which("node"):
        return False
    version_test = f"process.exit(+(parseInt(process.versions.node) < {NODE_MIN}))"
    return subprocess.run(["node", "-e", version_test]).returncode == 0


def _pip_install(layout: Layout, *arguments: str | Path) -> None:
    _run(
        [layout.python, "-I", "-m", "pip", "install", "--quiet", "--disable-pip-version-check", *arguments],
        advice="Fix the cause that pip reports above, then run this command again.",
    )


def _run(command: list[str | Path], advice: str) -> None:
    if subprocess.run(command, stdin=subprocess.DEVNULL).returncode:
        raise CourseError(f"This command failed: {' '.join(map(str, command))}\n{advice}")
