"""Ray alongside the user's other tools: interrupts, ``uv run``, and programs that read its logs."""

import subprocess
import sys
from pathlib import Path

import pytest

from labkit.cluster.processes.launchers import launcher_for
from labkit.cluster.processes.leftovers import processes_using
from labkit.cluster.processes.session import session
from tests.testkit.ray_runs import FRESH, ROOT, called, fresh, processes

pytestmark = [pytest.mark.ray, pytest.mark.slow]

UNFINISHED = """
import os, signal, time
from pathlib import Path
from labkit.cluster.processes import ray_start
from labkit.cluster.host.machine import start_time
from labkit.cluster.tasks import on_ray
signal.signal(signal.SIGINT, signal.default_int_handler)
ray_start.LOCAL_OPTIONS["num_cpus"] = 2
ending, marker, kernel = sys.argv[1], Path(sys.argv[2]), os.getpid()

def task(is_last):
    if not is_last:
        marker.with_suffix(".new").write_text(str(os.getpid()))
        marker.with_suffix(".new").rename(marker)
        time.sleep(1000)
    while not marker.exists():
        time.sleep(0.05)
    if ending == "interrupt":
        os.kill(kernel, signal.SIGINT)
        time.sleep(1000)
    if ending == "exit":
        os._exit(1)
    raise ZeroDivisionError

try:
    list(on_ray(task, [(False,), (True,)], 2, "runs"))
except (KeyboardInterrupt, ClusterError, ZeroDivisionError) as error:
    print("raised", repr(error))
while start_time(int(marker.read_text())):
    time.sleep(0.05)
print("then", sorted(on_ray(lambda x: -x, [(1,), (2,)], 2, "runs")))
"""


@pytest.mark.parametrize(
    ("ending", "raised"),
    [
        ("interrupt", "KeyboardInterrupt"),
        ("error", "ZeroDivisionError"),
        ("exit", "ClusterError('A Ray worker died"),
    ],
)
def test_unfinished_tasks_are_killed_and_the_next_call_runs(ending: str, raised: str, tmp_path: Path) -> None:
    done = fresh(UNFINISHED, ending, str(tmp_path / "pid"))
    lines = done.stdout.splitlines()
    assert lines[-1] == "then [(0, -1), (1, -2)]", done.stderr[-2000:]
    assert raised in lines[1]
    assert done.stderr == ""


def test_ray_starts_under_uv_run_in_a_subfolder_of_the_project(tmp_path: Path) -> None:
    """Ray recognises uv by an ancestor whose command line begins with ``uv run``."""
    (tmp_path / "pyproject.toml").write_text('[project]\nname = "mine"\nversion = "1"\n')
    (tmp_path / "lab").mkdir()
    body = 'with Cluster(Beat, System.of(1, "Beat"), launcher="ray") as cluster: print(cluster.is_up("n1"))'
    (tmp_path / "lab" / "cell.py").write_text(FRESH.format(root=str(ROOT), body=body))
    (tmp_path / "lab" / "run").write_text('"$@"\nexit $?\n')
    done = subprocess.run(
        ["uv", "run", sys.executable, "cell.py"],
        executable="/bin/sh",
        cwd=tmp_path / "lab",
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.stdout.splitlines()[-1] == "True", done.stderr[-2000:]


TAIL = """
import subprocess
from labkit.cluster.processes.launchers import close_all
from labkit.cluster.processes.session import session
Cluster(Beat, System.of(1, "Beat"), launcher="ray").close()
log = session().folder / "r" / "session_latest" / "logs" / "raylet.out"
tail = subprocess.Popen(["tail", "-f", log], stdout=subprocess.DEVNULL)
close_all()
tail.terminate()
print(tail.wait())
"""


def test_closing_ray_spares_a_tail_on_its_log() -> None:
    done = fresh(TAIL)
    assert done.stdout.splitlines()[-1] == "-15", f"not ended by the test's SIGTERM: {done.stderr[-2000:]}"


def test_the_servers_and_agents_of_a_real_ray_are_found() -> None:
    launcher_for("ray", None)
    found = dict(processes_using(session().folder))
    programs = {Path(called(pid).partition("\0")[0]).name: pid for pid in processes()}
    servers = [programs["gcs_server"], programs["raylet"]]
    agents = [pid for pid in processes()[1:] if "agent" in called(pid).lower() and pid not in servers]
    assert len(agents) == 2
    assert all(found.get(pid) for pid in [*servers, *agents])


RECREATED = """
import shutil
from labkit.cluster.processes.launchers import launcher_for
from labkit.cluster.processes.session import session
launcher = launcher_for("ray", None)
before = launcher.is_alive()
shutil.rmtree(session().folder)
session()
print(before, launcher.is_alive())
"""


def test_a_ray_whose_files_were_removed_is_not_reused_when_the_folder_is_recreated() -> None:
    done = fresh(RECREATED)
    assert done.stdout.splitlines()[-1] == "True False", done.stderr[-2000:]
