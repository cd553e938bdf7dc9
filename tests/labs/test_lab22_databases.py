"""Lab 22b on real etcd, Redis and PostgreSQL servers. A database that is not installed is skipped.

No assertion depends on the speed of the machine: the experiments wait for progress, not for time.
"""

import importlib
import os
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from grading.content.course import open_lab
from labkit import check_isolation

ROOT = Path(__file__).resolve().parents[2]
LAB = ROOT / "labs" / "22_capstone"
MODULES = ("given", "given_b_faults", "servers", "stores", "workload", "figures_b")
STORES = ("etcd", "redis", "postgresql")


@pytest.fixture
def lab(monkeypatch):
    """The lab's modules, which share their names with those of other labs."""
    names = [path.stem for path in LAB.glob("*.py")]
    for name in names:
        monkeypatch.delitem(sys.modules, name, raising=False)
    monkeypatch.syspath_prepend(LAB)
    yield SimpleNamespace(**{name: importlib.import_module(name) for name in MODULES})
    for name in names:
        sys.modules.pop(name, None)


@pytest.fixture(scope="module")
def classify():
    course = open_lab("22")
    return course.program(course.submitted(), []).load().namespace["classify_outcome"]


def require(lab, *stores):
    for store in stores:
        if reason := lab.servers.why_unavailable(store):
            pytest.skip(reason)


def is_alive(process):
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


@pytest.fixture
def started(lab, monkeypatch):
    """Records the processes and folders of an experiment, and checks afterwards that all are gone."""
    seen = SimpleNamespace(processes=set(), folders=set(), users=set())
    older = set(psutil.Process().children(recursive=True))
    wait_for_log = lab.servers.Servers.wait_for_log

    def watched(servers, name, text):
        wait_for_log(servers, name, text)
        seen.folders.add(servers.folder)
        for process in set(psutil.Process().children(recursive=True)) - older:
            with suppress(psutil.NoSuchProcess):
                seen.users.update(process.uids())
                seen.processes.add(process)

    monkeypatch.setattr(lab.servers.Servers, "wait_for_log", watched)
    yield seen
    assert [folder for folder in seen.folders if folder.exists()] == []
    assert list(filter(is_alive, seen.processes)) == []
    assert 0 not in seen.users


@pytest.mark.slow
def test_postgresql_allows_write_skew_below_serializable_and_survives_a_crash(lab, started, classify):
    require(lab, "postgresql")
    run = lab.stores.run_postgresql()
    skewed, serial = (lab.figures_b.doctors_history(run.details[one]) for one in lab.stores.ISOLATION_LEVELS)
    assert check_isolation(skewed, "serializable").verdict == "violation"
    assert check_isolation(serial, "serializable").verdict == "ok"
    assert run.details["SERIALIZABLE"]["errors"] == {"alice": None, "bob": "40001"}
    assert any(attempt.response.network_error or attempt.response.code for attempt in run.attempts)
    assert lab.given.check_orders(run.history(classify)).verdict == "ok"
    assert len(started.processes) > 2


@pytest.mark.slow
def test_only_the_serializable_reads_of_etcd_are_stale(lab, started, classify):
    require(lab, "etcd")
    run = lab.stores.run_etcd()
    assert lab.given.check_orders(run.history(classify, without="serializable")).verdict == "ok"
    assert lab.given.check_orders(run.history(classify, without="default")).verdict == "violation"
    _, start_ms, end_ms = run.faults[0]
    during = [op for op in run.history(classify) if start_ms + 500 < op.start_ms and op.end_ms < end_ms]
    isolated = {
        op.client.split()[1] for op in during if op.outcome == "ok" and run.details["isolated"] in op.client
    }
    assert isolated == {"serializable"}
    assert len(started.processes) >= 5


@pytest.mark.slow
@pytest.mark.parametrize(("setting", "loses_writes"), [(None, True), ("WAIT 1", False)])
def test_a_redis_failover_loses_acknowledged_writes_without_wait(
    lab, started, classify, setting, loses_writes
):
    require(lab, "redis")
    faults = lab.given_b_faults
    run = lab.stores.run_redis([faults.partition(1_000), faults.promote(2_000), faults.heal(3_500)], setting)
    history = run.history(classify)
    assert bool(faults.lost_writes(history)) == loses_writes
    assert lab.given.check_orders(history).verdict == ("violation" if loses_writes else "ok")
    assert faults.surviving_keys(history)
    assert len(started.processes) >= 3


@pytest.mark.slow
@pytest.mark.parametrize("error", [ZeroDivisionError, KeyboardInterrupt])
def test_an_error_during_an_experiment_stops_even_a_paused_server(lab, started, monkeypatch, error):
    require(lab, "redis")
    faults = lab.given_b_faults

    def fail(_schedule):
        raise error

    monkeypatch.setattr(lab.stores, "duration_ms", fail)  # called after the last fault
    with pytest.raises(error):
        lab.stores.run_redis([faults.partition(0), faults.pause(50, "r1")])
    assert len(started.processes) >= 3


ALL_SERVERS = """
import time, proxy, servers, stores
with proxy.ProxyNetwork() as network, servers.Servers() as running:
    stores.EtcdCluster(running, network).start(*stores.ETCD_MEMBERS)
    stores.RealRedisPair(running, network, None)
    stores.PostgresServer(running)
    running.pause("e1")
    print(running.folder, flush=True)
    time.sleep(600)
"""


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL], ids=["interrupt", "kill"])
def test_no_server_outlives_its_kernel(lab, number):
    require(lab, *STORES)
    handler = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)"  # it may be ignored
    command = [sys.executable, "-c", handler + ALL_SERVERS]
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    with subprocess.Popen(command, cwd=LAB, env=environment, stdout=subprocess.PIPE, text=True) as kernel:
        try:
            folder = Path(kernel.stdout.readline().strip())
            assert (folder / "postgres.log").exists()
            processes = psutil.Process(kernel.pid).children(recursive=True)
            users = set()
            for process in processes:
                with suppress(psutil.NoSuchProcess):
                    users.update(process.uids())
            kernel.send_signal(number)
            kernel.wait(120)
        finally:
            kernel.kill()
    assert len(processes) >= 7
    assert 0 not in users
    lab.servers.wait_until(lambda: not any(map(is_alive, processes)), "the servers to stop")
    assert not folder.exists()


@pytest.fixture
def programs(lab, monkeypatch):
    """A folder that every user can read, as the only place where the lab finds servers."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)
        monkeypatch.setattr(
            lab.servers, "find_program", lambda program: next(map(str, folder.glob(program)), None)
        )
        yield folder


def test_a_server_that_cannot_start_is_reported_with_its_output(lab, programs):
    (programs / "etcd").write_text("#!/bin/sh\necho out of cheese\nexit 1\n")
    (programs / "etcd").chmod(0o644)
    with pytest.raises(lab.servers.ServerError, match="can run them"):
        lab.stores.run_etcd()
    (programs / "etcd").chmod(0o755)
    with pytest.raises(lab.servers.ServerError, match="out of cheese|can run them"):  # TMPDIR may be private
        lab.stores.run_etcd()


def test_without_a_server_the_recording_is_used_and_the_installation_explained(
    lab, programs, monkeypatch, capsys
):
    monkeypatch.delenv("LABKIT_DATABASES")
    assert lab.stores.etcd_experiment().attempts
    output = capsys.readouterr().out
    assert "recorded run" in output
    assert "conda install -c conda-forge etcd" in output


def test_a_bad_mode_or_schedule_is_refused_before_anything_starts(lab, monkeypatch):
    monkeypatch.setattr(lab.stores, "Servers", None)
    with pytest.raises(ValueError, match="no server 'r3'"):
        lab.stores.run_redis([lab.given_b_faults.kill(0, "r3")])
    monkeypatch.setenv("LABKIT_DATABASES", "live")
    with pytest.raises(ValueError, match="LABKIT_DATABASES"):
        lab.stores.etcd_experiment()


def test_homebrews_postgresql_is_found_and_macos_is_told_to_use_it(lab, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    folders = [f"{tmp_path}{pattern}" for pattern in lab.servers.POSTGRESQL_FOLDERS]
    monkeypatch.setattr(lab.servers, "POSTGRESQL_FOLDERS", folders)
    monkeypatch.setattr(lab.servers, "sys", SimpleNamespace(**vars(sys) | {"platform": "darwin"}))
    assert "brew install postgresql@18" in lab.servers.why_unavailable("postgresql")
    program = tmp_path / "opt/homebrew/opt/postgresql@18/bin/initdb"
    program.parent.mkdir(parents=True)
    program.touch(0o755)
    assert lab.servers.find_program("initdb") == str(program)


def test_an_environment_without_pip_is_told_to_use_uv(lab, monkeypatch):
    monkeypatch.setitem(sys.modules, "pip", None)
    monkeypatch.setitem(sys.modules, "redis", None)
    assert "uv pip install" in lab.servers.why_unavailable("redis")


@pytest.mark.parametrize("product", ["Redis", "Valkey"])
def test_valkey_is_not_labelled_redis(lab, product):
    servers = SimpleNamespace(run=lambda *_: f"{product} server v=9.1.0 sha=00000000:0 bits=64")
    assert lab.servers.Servers.redis_product(servers) == product
