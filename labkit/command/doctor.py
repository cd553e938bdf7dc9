"""``labkit doctor``: diagnose installation problems, and print one line with a fix for each."""

import os
import shutil
import sys
import webbrowser
from collections.abc import Iterator
from importlib.metadata import version
from importlib.util import find_spec
from pathlib import Path

from labkit.cluster.processes.process import ClusterError
from labkit.cluster.processes.ray_refusals import run_preflight_checks
from labkit.cluster.processes.session import session
from labkit.cluster.processes.settings import default_address, default_launcher, idle_seconds
from labkit.command.machines import MACHINES, PROCESSES, RAY, Machine, this_machine
from labkit.course.files.location import KIT_FOLDER, course_around

PACKAGES = (
    "altair",
    "anywidget",
    "ipywidgets",
    "jupyterlab",
    "markdown_it",
    "msgpack",
    "pandas",
    "psutil",
    "vl_convert",
)
OPTIONAL_TOOLS = {
    "bwrap": "the grader's sandbox needs bubblewrap 0.8 or newer",
    "chromium": "the browser tests are skipped without it",
    "node": "the JavaScript tests of the figures are skipped without it",
}
LINUX_ONLY = ("bwrap",)
DISK_BYTES_MIN = 200 * 1024 * 1024


def main() -> int:
    """Print this machine's platform and any problems. Return 0 if there are none, else 1."""
    machine = this_machine()
    python_version = ".".join(map(str, sys.version_info[:3]))
    print(f"labkit {version('labkit')}, Python {python_version} ({sys.executable}), {machine.name}")
    print(f"clusters: {machine.clusters} ({machine.test_status})")

    problems = [
        *_package_problems(),
        *_cluster_problems(machine),
        *_disk_problems(),
    ]
    for problem in problems:
        print(f"- {problem}")
    if not problems:
        print("- no problems found")
    if _lacks_browser(machine):  # normal in a container or on a server
        print("note: no browser was found. Open the URL that labkit lab prints in your own browser.")
    for tool in _missing_optional_tools():
        print(f"optional: {tool} is not on PATH. The labs do not need it, but {OPTIONAL_TOOLS[tool]}.")
    return 1 if problems else 0


def _package_problems() -> Iterator[str]:
    missing = [name for name in PACKAGES if find_spec(name) is None]
    if missing:
        yield (
            f"{', '.join(missing)}: not installed. Install the course again from the same Git URL, "
            "wheel file or checkout, without --no-deps."
        )


def _cluster_problems(machine: Machine) -> Iterator[str]:
    """Yield the problems with running nodes as real processes."""
    try:
        if machine.clusters in (RAY, PROCESSES):
            session()  # raises if the folder for a cluster's files cannot be set up
    except ClusterError as refusal:
        yield str(refusal)

    try:
        launcher = default_launcher()
        idle_seconds()  # raises if the setting is invalid
    except ClusterError as refusal:
        yield str(refusal)
        return
    if machine.clusters == RAY and launcher not in ("subprocess", "recorded"):
        yield from _ray_problems(launcher)


def _ray_problems(launcher: str) -> Iterator[str]:
    """Yield the reason why Ray would not start."""
    try:
        run_preflight_checks(default_address())
    except ClusterError as refusal:
        outcome = "cannot start" if launcher == "ray" else "run as plain processes"
        yield f"{refusal.problem} Until then, clusters {outcome}."


def _disk_problems() -> Iterator[str]:
    root = course_around(Path.cwd()) or Path.cwd()
    if shutil.disk_usage(root).free < DISK_BYTES_MIN:
        yield f"The disk that holds {root} is nearly full, so saving may fail. Free a few hundred MB."
    home = os.path.expanduser("~")
    if not os.access(home, os.W_OK):
        yield f"Your home folder {home} is not writable, which JupyterLab needs. Set HOME to one that is."
    elif not os.access(root, os.W_OK):
        yield f"{root} is read-only. A course there still opens, and your answers are saved in ~/.labkit."


def _lacks_browser(machine: Machine) -> bool:
    if machine == MACHINES["hub"]:
        return False  # a hub user is already in a browser
    try:
        webbrowser.get()
    except webbrowser.Error:
        return True
    return False


def _missing_optional_tools() -> list[str]:
    """In a clone of the repository, return the missing tools that only the grader and the tests need."""
    labkit_parent = KIT_FOLDER.parent
    has_grader = (labkit_parent / "grading" / "__main__.py").exists()
    if not has_grader:
        return []
    applicable = [tool for tool in OPTIONAL_TOOLS if sys.platform == "linux" or tool not in LINUX_ONLY]
    return [tool for tool in applicable if shutil.which(tool) is None]
