"""The Windows branches of clusters. ``make windows-test`` runs these tests under Wine.

Elsewhere, a ``sitecustomize`` module turns those branches on in the controller and in all of its children.
"""

import json
import os
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
from jupyter_client.manager import start_new_kernel

from labkit.cluster import ClusterError
from labkit.cluster.host import machine, windows
from labkit.cluster.host.codec import pack
from labkit.cluster.members import LiveMember
from labkit.cluster.processes import launchers, session
from labkit.cluster.processes.launch_subprocess import SubprocessLauncher

ROOT = Path(__file__).resolve().parents[4]
AS_WINDOWS = "from labkit.cluster.host import windows; windows.IS_WINDOWS = True"
START = """
import asyncio, json, psutil
from labkit import panel
from labkit.cluster import Cluster
from labkit.nodes.system import System
from tests.testkit import cluster_programs as p
"""
CHILDREN = "print(json.dumps([child.pid for child in psutil.Process().children()]), flush=True)"
FAULTS = """
async def main():
    def total():
        return cluster.observe("n1").get("total")

    def beats():
        return cluster.observe("n2").get("beats", 0)

    for _ in range(10):  # 10 is also the byte of a newline, which must reach the log unchanged
        cluster.invoke("c1", "add")
    await cluster.until(lambda: total() == 10)
    cluster.crash("n1")
    cluster.restart("n1")
    await cluster.until(lambda: total() is not None)
    assert total() == 10
    cluster.crash_within("n1", 1)
    await cluster.until(lambda: not cluster.is_up("n1"))
    cluster.pause("n2")
    await asyncio.sleep(0.3)
    before = [event for event in cluster.trace.of_kind("timer") if event.node == "n2"]
    await asyncio.sleep(0.3)
    assert [event for event in cluster.trace.of_kind("timer") if event.node == "n2"] == before
    cluster.resume("n2")
    await cluster.until(lambda: beats() > len(before) + 20)
    cluster.pause("n2")

system = System.of(["n1", "n2"], "Counter", client="ToFirst", workload={"c1": []})
cluster = Cluster(p.Counter, system, launcher="either")
asyncio.run(main())
"""
PANEL = """
cluster = Cluster(p.Beat, System.of(3, "Beat"), launcher="either")
live = panel(cluster).start()

def shown():
    return [node["status"] for node in live._widget.state.get("nodes", ())]

live.apply({"do": "node", "given": ["crash", "n1"]})
live.apply({"do": "node", "given": ["pause", "n2"]})
await cluster.until(lambda: shown() == ["down", "paused", "up"])
"""


@pytest.fixture
def environment(tmp_path):
    (tmp_path / "sitecustomize.py").write_text("" if windows.IS_WINDOWS else AS_WINDOWS)
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("LABKIT_")}
    return inherited | {"PYTHONPATH": os.pathsep.join([str(tmp_path), str(ROOT)]), "TMPDIR": str(tmp_path)}


def assert_nothing_is_left(processes, tmp_path):
    def is_running(process):
        with suppress(psutil.NoSuchProcess):
            return process.is_running() and (windows.IS_WINDOWS or process.status() != psutil.STATUS_ZOMBIE)

    def left():
        return [*filter(is_running, processes), *(tmp_path / "labkit-clusters").iterdir()]

    deadline = time.monotonic() + 30
    while left() and time.monotonic() < deadline:
        time.sleep(0.1)
    assert left() == []


@pytest.mark.slow
def test_nodes_crash_recover_and_pause_and_an_open_cluster_ends_with_its_script(environment, tmp_path):
    command = [sys.executable, "-c", f"{START}{FAULTS}{CHILDREN}\ninput()"]
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as script:
        children = [psutil.Process(pid) for pid in json.loads(script.stdout.readline())]
        script.communicate(b"\n", timeout=60)
    assert script.returncode == 0
    assert len(children) == 4, "n2, the client, a spare and the watchdog"
    assert_nothing_is_left(children, tmp_path)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:Proactor event loop:RuntimeWarning")  # from pyzmq, in this process
@pytest.mark.parametrize("is_killed", [True, False], ids=["killed", "shut down"])
def test_the_panel_controls_a_cluster_that_ends_with_its_kernel(environment, tmp_path, is_killed):
    manager, client = start_new_kernel(env=environment, cwd=tmp_path, startup_timeout=120)
    output = []
    try:
        reply = client.execute_interactive(START + PANEL + CHILDREN, output_hook=output.append, timeout=120)
        assert reply["content"]["status"] == "ok", reply["content"]
        printed = "".join(one["content"]["text"] for one in output if one["content"].get("name") == "stdout")
        children = [psutil.Process(pid) for pid in json.loads(printed)]
        assert len(children) == 4, "n2, n3, a spare and the watchdog"
        if is_killed:
            children[0].parent().kill()
            assert_nothing_is_left(children, tmp_path)
    finally:
        client.stop_channels()
        manager.shutdown_kernel(now=is_killed)
    assert_nothing_is_left(children, tmp_path)


@pytest.fixture
def on_windows(monkeypatch, tmp_path):
    monkeypatch.setattr(windows, "IS_WINDOWS", True)
    monkeypatch.setattr(session.tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(launchers, "_running", {})
    monkeypatch.setattr(launchers, "session", lambda: SimpleNamespace(folder=tmp_path))
    monkeypatch.delenv("LABKIT_CLUSTER", raising=False)
    monkeypatch.delenv("LABKIT_RAY_ADDRESS", raising=False)


def test_plain_processes_are_the_default_and_ray_is_refused(on_windows, capsys):
    with pytest.raises(ClusterError, match='only inside WSL2.*launcher="subprocess"'):
        launchers.launcher_for("ray", None)
    assert isinstance(launchers.launcher_for("either", None), SubprocessLauncher)
    assert capsys.readouterr().out == ""


def test_a_session_is_abandoned_even_if_its_pid_has_been_reused(on_windows):
    root = session._root()
    earlier = session._name(os.getpid(), str(int(machine.start_time(os.getpid())) - 1))
    for name in (earlier, session._own_name()):
        (root / name).mkdir()
    session.clean_up(root)
    assert [folder.name for folder in root.iterdir()] == [session._own_name()]


def test_signalling_a_process_that_has_exited_does_nothing():
    with subprocess.Popen([sys.executable, "-S", "-c", ""]) as process:
        process.wait()
        for name in windows.ACTIONS:
            windows.send_signal(process.pid, name)
        assert machine.start_time(process.pid) == ""


def test_reading_ends_although_the_log_grows_between_any_two_reads():
    rows = iter([pack((time_us, "note", "n1", None, b"", 0)) for time_us in range(100)])
    member = LiveMember("n1", "", "n1.log")
    member.process = SimpleNamespace(read=lambda _path, _offset: next(rows))
    assert [row[0] for row in member.read()] == [0]
