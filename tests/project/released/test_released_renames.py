"""Exports and members that were renamed after a release still work under their released names.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import asyncio
import json
import os
import sys
from pkgutil import resolve_name

import pytest

from grading.content.course import open_lab
from labkit import Driver, History, Link, Register, System, check_linearizable, history_figure, simulate
from labkit.cluster.host import CHANGES, Host, started
from labkit.cluster.host.incarnation import Incarnation, IncarnationConfig
from labkit.cluster.launchers import launcher_for
from labkit.cluster.session import session
from labkit.command.saved import check_notebook
from labkit.judging.sweep_runs import Case, SweepRun
from labkit.nodes import handle
from labkit.nodes.program import LocalProgram
from labkit.runs.network import Network
from tests.project.released.folders import handout_folder
from tests.testkit import cluster_programs
from tests.testkit.released_data import copy_released

RELEASE = "cc777ccb"


def test_the_hosts_exports_and_keyword():
    hello = asyncio.run(Host().ask(command="hello", given=[]))
    assert len(asyncio.run(Host().ask(command="hello", args=[]))) == len(hello)  # its name in 3ab2a09b

    assert hello["started"] == started(pid=os.getpid()) != ""
    assert CHANGES == ("cut", "partition", "heal", "set_link", "slow")


def test_not_theirs_matches_the_kit_and_libraries():
    assert "NOT_THEIRS" in handle.__all__
    assert handle.__file__.startswith(handle.NOT_THEIRS)
    assert json.__file__.startswith(handle.NOT_THEIRS)
    assert not "raft.py".startswith(handle.NOT_THEIRS)


def test_a_history_figure_has_short_labels_and_captioned_operations():
    history = History()
    history.ok(history.invoke("c1", "write", None, 1).id)
    history.ok(history.invoke("c2", "read").id, 2)
    write, read = history.operations

    figure = history_figure(history, check_linearizable(history, Register()))

    assert [figure.gist(write), figure.gist(operation=read)] == ["1", "2"]
    assert figure.caption(read)
    figure.captioned.remove(read.id)
    assert not figure.caption(read)


@pytest.mark.parametrize(("kind", "is_last"), [(0, False), (99, True)])
def test_a_sweep_run_knows_whether_it_is_the_last_variant(kind, is_last):
    driver = Driver(simulate(cluster_programs.Counter, 2, until_ms=1))
    case = Case(SweepRun.restart, "n1", 0, lambda *_: None, each="step")
    run = SweepRun(driver, case, kind)

    run.disturb([lambda driver: driver.wait(50)])

    assert run.is_last_kind == is_last
    run.is_last_kind = not is_last
    assert run.is_last_kind != is_last


def test_a_channel_is_tuned_and_its_thresholds_take_effect():
    network = Network()
    channel = network.channel("n1", "n2")

    channel.tune(link=Link(loss=1, duplication=1 / 2, corruption=1 / 4, tail=1 / 8))

    thresholds = [channel.loss, channel.duplication, channel.corruption, channel.tail]
    assert thresholds == [2**53, 2**52, 2**51, 2**50]
    assert not network.arrivals(channel, "ping")
    channel.loss = channel.duplication = channel.corruption = 0
    assert [message for _, message in network.arrivals(channel, "ping")] == ["ping"]


def test_an_incarnation_takes_calls_and_clock_faults(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "stdout", sys.stdout)  # ``start`` replaces it
    system = System.of(1, "Counter", client="Asker", workload={"c1": []})
    settings = IncarnationConfig("c1", 2, "seed", b"secret", str(tmp_path), 0, (5, 7), 1.0, 0)

    async def invoke():
        client = Incarnation(LocalProgram(vars(cluster_programs)), system, settings, Network())
        assert (client.number, client.skew_us, client.drift_ppm) == (2, 5, 7)
        invoked = asyncio.Queue()
        monkeypatch.setattr(
            cluster_programs.Asker, "on_invoke", lambda node, op: invoked.put_nowait((op.f, node.now_ms))
        )
        client.start()
        client.skew_us = 3_000
        client.drift_ppm = -1_000_000  # stops the clock, so that only the skew remains
        client.ask_for(call=("add", None, None))
        return await asyncio.wait_for(invoked.get(), 10)

    assert asyncio.run(invoke()) == ("add", 3)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["subprocess", pytest.param("ray", marks=pytest.mark.ray)])
def test_a_launcher_and_its_process(name, tmp_path):
    launcher = launcher_for(name, "")
    (place,) = launcher.places()
    assert launcher.name_of(place=place) == "127.0.0.1"

    process = launcher.take(place)
    try:
        pid = process.ask("hello").result(60)["pid"]
        launcher.adopt(place=place, pid=pid, since=started(pid))
        assert f"{pid} {started(pid)}" in (session().folder / "processes").read_text()
        assert process.why == ""
        process.strike(pid=pid, signal_name="SIGKILL")
        assert process.dead.wait(60)
        assert "killed" in process.why
    finally:
        process.end()

    folder = tmp_path / "cluster"
    folder.mkdir()
    launcher.forget(folder=str(folder))
    assert not folder.exists()


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "status"), [("solved", 0), ("handed_out", 1)])
def test_check_notebook_returns_the_exit_status(kind, status, tmp_path):
    path = handout_folder(RELEASE, tmp_path) / "01_messages_and_failures.ipynb"
    copy_released(f"notebooks/{kind}/{path.name}", path)

    assert check_notebook(path=path, budget="small") == status


@pytest.mark.slow
def test_an_opened_lab_finds_its_checks_and_required_classes():
    lab = open_lab("24")
    check = lab.checks[0]

    assert lab.checks_called(key=check.title) == {check.name}
    assert lab.project.is_named_in(source="class Replica(Node):")
    assert not lab.project.is_named_in("class Other(Node):")


@pytest.mark.parametrize(
    ("name", "released", "current"),
    [
        ("Status", "judging.verdict", "judging.verdicts.check_types"),
        ("NoLongerFails", "judging.verdict", "judging.verdicts.check_types"),
        ("brief", "nodes.counterexample", "state.text"),
        ("NotAnOption", "notebook.study.predictions", "notebook.study.guesses"),
    ],
)
def test_a_name_is_still_in_the_module_that_exported_it(name, released, current):
    assert resolve_name(f"labkit.{released}:{name}") is resolve_name(f"labkit.{current}:{name}")


def test_progress_is_still_in_the_module_that_defined_it():
    released = resolve_name("labkit.notebook.study.progress_report:progress")
    assert repr(released()) == repr(resolve_name("labkit:progress")())
