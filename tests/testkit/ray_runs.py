"""Helpers for Ray tests: drive a cluster from a new Python process, and inspect Ray's processes."""

import os
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import psutil

from labkit.cluster.processes.watchdog import CLEANER

ROOT = Path(__file__).resolve().parents[2]


def called(pid: int) -> str:
    """Return the command line of a process, with NUL after each argument, or "" if it cannot be read."""
    try:
        return "".join(f"{argument}\0" for argument in psutil.Process(pid).cmdline())
    except psutil.Error:
        return ""


def processes() -> list[int]:
    """Return the pids of this process and its descendants, including Ray's daemons and the nodes."""
    return [os.getpid(), *(child.pid for child in psutil.Process().children(recursive=True))]


def watchdog_of(folder: Path | str) -> int:
    """Return the pid of the watchdog process that cleans up the cluster session stored in `folder`."""
    pids = psutil.pids()
    (pid,) = (pid for pid in pids if called(pid).endswith(f"\0{CLEANER}\0{folder}\0"))
    return pid


def eventually(condition: Callable[[], object], timeout_s: float = 120) -> bool:
    """Poll until the condition holds, and return whether it did. Only a failing test reaches the timeout."""
    deadline = time.monotonic() + timeout_s
    while not (holds := bool(condition())) and time.monotonic() < deadline:
        time.sleep(0.1)
    return holds


FRESH = """
import asyncio, sys
sys.path.insert(0, {root!r})
from labkit.cluster import Cluster, ClusterError
from labkit.cluster.processes import ray_refusals
from labkit.nodes.system import System
from tests.testkit.cluster_programs import Beat
{body}
"""


def fresh(body: str, *given: str, prefix: Sequence[str] = (), **env: str) -> subprocess.CompletedProcess[str]:
    """Run the code `body` in a new Python process, after the imports in FRESH. `given` is its argv."""
    text = FRESH.format(root=str(ROOT), body=textwrap.dedent(body))
    env = {k: v for k, v in os.environ.items() if not k.startswith("RAY_")} | env
    return subprocess.run(
        [*prefix, sys.executable, "-c", text, *given],
        env=env,
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
