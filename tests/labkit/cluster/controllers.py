"""Kill or interrupt a process that controls a cluster, with either launcher."""

import os
import signal
import subprocess
import sys
import textwrap
from pathlib import Path

from labkit.cluster.host.machine import start_time
from labkit.cluster.processes.leftovers import processes_using
from tests.testkit.ray_runs import watchdog_of

ROOT = Path(__file__).resolve().parents[3]
SCRIPT = """
import asyncio, signal, sys
signal.signal(signal.SIGINT, signal.default_int_handler)  # also where the tests' starter ignores it
sys.path.insert(0, {root!r})
from labkit.cluster import Cluster
from labkit.cluster.processes.session import processes_using, session
from labkit.nodes.system import System
from tests.testkit.cluster_programs import Beat

def say(*words):
    print(*words, flush=True)

def make():
    cluster = Cluster(Beat, System.of(3, "Beat"), launcher={launcher!r})
    say("folder", session().folder)
    say("pids", *[member.pid for member in cluster._fleet.members.values()])
    return cluster
"""


def controller(body: str, launcher: str = "subprocess") -> subprocess.Popen[str]:
    """Start another process with its own cluster."""
    text = SCRIPT.format(root=str(ROOT), launcher=launcher) + textwrap.dedent(body)
    return subprocess.Popen([sys.executable, "-c", text], stdout=subprocess.PIPE, text=True, cwd=ROOT)


def told(process: subprocess.Popen[str], word: str) -> list[str]:
    """Return the remaining words of the next output line that starts with `word`."""
    assert process.stdout is not None
    for line in process.stdout:
        if line.startswith(word):
            return line.split()[1:]
    raise AssertionError(f"it never said {word!r}")


def killed_kernel_leaves_nothing(launcher: str) -> None:
    body = """
        cluster = make()
        cluster.pause("n1")
        say("ready")
        asyncio.run(cluster.run(1e9))
        """
    with controller(body, launcher) as victim:
        (folder,) = told(victim, "folder")
        pids = [int(pid) for pid in told(victim, "pids")]
        told(victim, "ready")
        os.kill(watchdog_of(folder), signal.SIGKILL)  # as when a whole container or service is killed
        victim.kill()
        victim.wait()
    if launcher == "subprocess":
        assert start_time(pids[0]), "a stopped process does not notice"
    with controller("make()", launcher) as next_one:
        told(next_one, "pids")
        assert [pid for pid in pids if start_time(pid)] == []
        assert not Path(folder).exists()
        assert list(processes_using(Path(folder))) == []
        next_one.wait()


def interrupt_ends_the_wait(launcher: str) -> None:
    body = """
        cluster = make()
        cluster.pause("n1")
        try:  # say it in the wait: asyncio loses the name of an interrupt that comes as it starts
            asyncio.run(cluster.until(lambda: say("waiting", cluster.observe("n1")), 1000))
        except KeyboardInterrupt:
            cluster.restart("n2")
            cluster.crash("n2")
            say("interrupted", all(cluster.is_up(id) for id in ("n1", "n3")))
        """
    with controller(body, launcher) as process:
        told(process, "waiting")
        process.send_signal(signal.SIGINT)
        assert told(process, "interrupted") == ["True"]
        assert process.wait() == 0
