"""The table of supported platforms in ``docs/machines.md``, and detection of the current platform.

This module only identifies the platform. The ``doctor`` module tests whether the installation works.
"""

import os
import platform
import sys
from typing import NamedTuple


class Machine(NamedTuple):
    """A platform, its Python versions, how it runs clusters, and how far it has been tested."""

    name: str
    python: str
    clusters: str
    test_status: str


FIRST_PYTHON_WITHOUT_RAY = (3, 15)
RAY = "Ray, one process per node"
PROCESSES = "plain processes, without Ray"
UNTESTED = "not tested"

MACHINES = {
    "linux": Machine("Linux", "3.14", RAY, "tested on x86_64, not on ARM"),
    "linux new": Machine("Linux", "3.15", PROCESSES, "quick tests only, on x86_64"),
    "darwin": Machine("macOS, Apple silicon", "3.14", RAY, UNTESTED),
    "darwin new": Machine("macOS, Apple silicon", "3.15", PROCESSES, UNTESTED),
    "darwin intel": Machine("macOS, Intel", "3.14 or 3.15", PROCESSES, UNTESTED),
    "wsl": Machine("Windows with WSL2", "3.14", RAY, UNTESTED),
    "wsl new": Machine("Windows with WSL2", "3.15", PROCESSES, UNTESTED),
    "win32": Machine("Windows without WSL2", "3.14 or 3.15", PROCESSES, "tested under Wine"),
    "hub": Machine("JupyterHub, Binder or a container", "as for Linux", RAY, "only JupyterHub is tested"),
    "emscripten": Machine("Browser (Pyodide)", "none", "none", "not supported"),
}
"""The known platforms. The supported ones differ only in how they run clusters.

A key that ends in "new" applies from ``FIRST_PYTHON_WITHOUT_RAY`` on.
"""


def this_machine() -> Machine:
    """Return the table row for the current platform, or a placeholder if the table has none."""
    kind = "wsl" if "microsoft" in platform.release().lower() else sys.platform
    if "JUPYTERHUB_API_URL" in os.environ:
        return MACHINES["hub"]
    if (kind, platform.machine()) == ("darwin", "x86_64"):
        return MACHINES["darwin intel"]
    if kind not in MACHINES:
        return Machine(kind, "unknown", PROCESSES, "not a supported platform")
    if sys.version_info >= FIRST_PYTHON_WITHOUT_RAY:
        return MACHINES.get(f"{kind} new", MACHINES[kind])
    return MACHINES[kind]


def table() -> str:
    """Return the platform table as Markdown."""
    head = "| machine | Python | clusters | status |\n|---|---|---|---|\n"
    return head + "".join(f"| {' | '.join(machine)} |\n" for machine in MACHINES.values())
