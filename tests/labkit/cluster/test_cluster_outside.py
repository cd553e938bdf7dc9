"""A cluster clearly reports problems caused by the OS, other programs or a missing ``await``."""

import asyncio
import gc
import os
import resource
import shutil
import signal
import sys
import tempfile
import threading
import warnings
from collections.abc import Iterator
from pathlib import Path

import pytest

from labkit import panel
from labkit.cluster import Cluster, ClusterError
from labkit.cluster.host.machine import start_time
from labkit.cluster.processes.process import ProcessDied
from labkit.cluster.processes.session import _is_abandoned, _name, _root, session
from labkit.testing.running.recorded_cluster import Recorded
from tests.testkit import cluster_programs as p
from tests.testkit.cluster_runs import heard, make, wait

pytestmark = pytest.mark.slow


@pytest.fixture
def beats() -> Iterator[Cluster]:
    """A cluster of three nodes that send heartbeats."""
    with make(p.Beat, 3) as cluster:
        wait(cluster, heard(cluster, "n1"))
        yield cluster


# -- unexpected crashes ---------------------------------------------------------------------------


def test_unexpected_crashes_are_reported_once(beats: Cluster, capsys: pytest.CaptureFixture[str]) -> None:
    beats.crash("n3")
    for id in ("n1", "n2"):
        os.kill(beats._fleet.members[id].pid, signal.SIGKILL)
        assert beats._fleet.members[id].process.dead.wait(5)
    assert not beats.is_up("n1")
    assert beats.faults["crash"] == 3
    output = capsys.readouterr().out
    assert output.startswith("n1, n2 crashed unexpectedly: the process exited or was killed")
    assert output.count("\n") == 1


def test_an_injected_crash_within_a_handler_is_not_reported_as_unexpected(
    beats: Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    beats.crash_within("n1", 0)
    wait(beats, lambda: not beats.is_up("n1") and beats._fleet.members["n1"].process.dead.is_set())
    beats.crash_within("n1", None)  # as in a simulation, where a node may be down
    beats.restart("n1")
    wait(beats, heard(beats, "n1"))
    assert capsys.readouterr().out == ""


@pytest.mark.skipif(not hasattr(resource, "prlimit"), reason="needs Linux, to limit another process")
def test_a_node_that_cannot_write_its_log_exits_and_reports_the_cause(
    beats: Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    """This simulates a full disk. No message may be sent before its row is written."""
    member = beats._fleet.members["n1"]
    limit = Path(member.log).stat().st_size + 100
    resource.prlimit(member.pid, resource.RLIMIT_FSIZE, (limit, limit))
    wait(beats, lambda: not beats.is_up("n1"))
    assert capsys.readouterr().out == ("n1 crashed unexpectedly: OSError: [Errno 27] File too large.\n")
    sent = {e.id for e in beats.trace if e.kind == "send" and e.node == "n1"}
    assert {e.id for e in beats.trace if e.kind == "deliver" and e.peer == "n1"} <= sent
    beats.restart("n1")
    wait(beats, heard(beats, "n1"))


@pytest.mark.skipif(not hasattr(resource, "prlimit"), reason="needs Linux, to limit another process")
def test_a_response_from_a_failed_host_is_ignored(beats: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """A host that cannot write its log counts as dead, but its process still responds to commands."""
    thread_errors = []
    monkeypatch.setattr(threading, "excepthook", lambda failure: thread_errors.append(failure.exc_value))
    member = beats._fleet.members["n1"]
    resource.prlimit(member.pid, resource.RLIMIT_FSIZE, (1, 1))
    assert member.process.dead.wait(5)

    os.kill(member.pid, signal.SIGSTOP)  # so that the response arrives after the request has failed
    assert isinstance(member.process.ask("hello").exception(5), ProcessDied)
    os.kill(member.pid, signal.SIGCONT)

    member.process._child.stdin.close()  # the host responds, and then exits
    member.process._reader.join(5)
    assert thread_errors == []


# -- deleted files --------------------------------------------------------------------------------


def test_a_cluster_whose_files_were_removed_stops_and_the_next_one_runs(
    beats: Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    """A logout removes XDG_RUNTIME_DIR, and cleanup jobs remove old files in /tmp."""
    seen = len(beats.trace)
    shutil.rmtree(session().folder)
    assert len(beats.trace) >= seen, "what was read can still be looked at"
    assert beats.is_closed
    assert capsys.readouterr().out == (
        "This cluster stopped because its temporary files were deleted. Start a new one.\n"
    )
    with pytest.raises(ClusterError, match="this cluster is closed"):
        beats.restart("n1")
    with make(p.Beat) as next_one:
        next_one.crash("n1")
        next_one.restart("n1")
        wait(next_one, heard(next_one, "n1"))


@pytest.mark.parametrize(("name", "is_taken"), [("t", True), ("ü", False), ("long" * 50, False)])
def test_the_session_folder_has_a_path_that_ray_accepts_and_survives_a_logout(
    name: str, is_taken: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "labkit.cluster.processes.session.SESSION_BYTES_MAX", 200
    )  # for the path of this test
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / name))
    (tmp_path / name).mkdir()
    assert _root().parent == (tmp_path / name if is_taken else Path("/tmp"))


def test_a_session_name_identifies_its_owner_even_without_process_start_times() -> None:
    mine, dead = os.getpid(), 4_194_305  # larger than any pid
    assert not _is_abandoned(_name(mine, start_time(mine)))
    assert _is_abandoned(_name(dead, "12"))
    assert len(_name(dead, "")) == 6


# -- calls that could silently do nothing ---------------------------------------------------------


def test_links_can_be_changed_through_the_same_api_as_in_a_simulation(beats: Cluster) -> None:
    """A fault injected with ``run.network.cut(...)`` must take effect on the real processes."""
    beats.network.cut("n1", "n2")
    beats.network.set_link("n3", "n2", loss=1)
    assert beats.network.cuts == {("n1", "n2")}
    cut_us = beats.now_ms * 1000

    def losing() -> set[str]:
        return {e.peer for e in beats.trace.of_kind("drop") if e.node == "n2" and e.time_us > cut_us}

    wait(beats, lambda: losing() == {"n1", "n3"})
    wait(beats, heard(beats, "n1", 10))
    late = [e for e in beats.trace.of_kind("deliver") if e.node == "n2" and e.time_us > cut_us]
    # A cut also drops the messages in flight, but loss applies when a message is sent.
    sent_before = {e.id for e in beats.trace.of_kind("send") if e.node == "n3" and e.time_us <= cut_us}
    assert {e.id for e in late} <= sent_before
    beats.network.heal("n1", "n2")
    assert not beats.network.is_cut("n1", "n2")
    wait(beats, heard(beats, "n2"))


def test_a_missing_await_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    text = "until(...) was not awaited: put await in front of it."
    with warnings.catch_warnings(), make(p.Beat) as cluster:
        warnings.simplefilter("error")
        shown = cluster.until(lambda: True)
        assert repr(shown) == text
        cluster.until(lambda: True)  # in the middle of a cell, where nothing is shown
        del shown
        gc.collect()
        assert capsys.readouterr() == (f"{text}\n", "")
        assert repr(Recorded.run(None, 5)).startswith("run(...) was not awaited")  # type: ignore[arg-type]


def test_a_wait_can_be_awaited_run_cancelled_and_wrapped_in_a_task() -> None:
    async def main(cluster: Cluster) -> None:
        endless = asyncio.create_task(cluster.until(lambda: False))
        assert await asyncio.gather(cluster.until(lambda: True), cluster.run(1)) == [True, cluster]
        endless.cancel()
        with pytest.raises(asyncio.CancelledError):
            await endless

    with make(p.Beat) as cluster:
        assert asyncio.run(cluster.until(heard(cluster, "n1")))
        asyncio.run(main(cluster))
    with pytest.raises(ClusterError, match="this cluster is closed"):
        asyncio.run(cluster.until(lambda: False))


def test_every_line_that_the_panel_shows_runs_in_its_notebook(
    beats: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    main = sys.modules["__main__"]
    live = panel(beats)
    live.apply({"do": "heal"})
    live.apply({"do": "node", "given": ["pause", "n1"]})
    assert live.actions[0].startswith("cluster.pause('n1')"), "as the labs call it"
    monkeypatch.setattr(main, "shop", beats, raising=False)
    for do, *given in (
        ("node", "resume", "n1"), ("node", "crash", "n2"), ("node", "restart", "n2"),
        ("link", "n1", "n2"), ("link", "n1", "n2"), ("heal",), ("preset", "isolate"), ("preset", "ring"),
        ("tune", "delay_ms", 10), ("tune", "loss", 0.1),
    ):  # fmt: skip
        live.apply({"do": do, "given": given})
    lines = live.actions[1:]
    assert len(lines) >= 12
    cuts = beats.network.cuts
    beats.heal()
    for line in lines:
        exec(line, vars(main))
    assert beats.network.cuts == cuts
    assert beats.is_up("n2")
