"""Links between real processes can be cut, delayed or made lossy, in one or both directions."""

import asyncio
from concurrent import futures
from typing import Any

import pytest

from labkit.cluster import Cluster, fleet
from labkit.cluster.processes import process
from labkit.nodes.system import System
from tests.labkit.cluster.heartbeats import beats  # noqa: F401
from tests.testkit import cluster_programs as p
from tests.testkit.cluster_runs import heard, make, wait

pytestmark = pytest.mark.slow


def test_no_message_crosses_a_cut_until_it_is_healed(beats: Cluster) -> None:
    wait(beats, heard(beats, "n2"))
    beats.cut("n1", "n2")
    wait(beats, heard(beats, "n3", 10))
    beats.heal()
    wait(beats, lambda: len(beats.trace.of_kind("net")) == 2)
    cut, healed = beats.trace.of_kind("net")
    wait(beats, lambda: arrivals(beats, "n1", "n2")[-1].time_us > healed.time_us)
    cut_us = cut.time_us
    assert [e for e in arrivals(beats, "n1", "n2") if cut_us < e.time_us < healed.time_us] == []
    assert arrivals(beats, "n2", "n1")[-1].time_us > cut_us, "the other direction is untouched"
    assert beats.faults["drop"] > 0


def arrivals(cluster: Cluster, source: str, to: str) -> list[Any]:
    return [e for e in cluster.trace if e.kind == "deliver" and (e.peer, e.node) == (source, to)]


def test_a_partition_separates_groups_and_survives_a_restart(beats: Cluster) -> None:
    beats.isolate("n1")
    beats.crash("n1")
    beats.restart("n1")
    wait(beats, lambda: beats.observe("n1").get("sent", 0) > 5)
    assert beats.observe("n1")["got"] == 0
    assert beats.network.is_cut("n1", "n2")
    assert beats.network.is_cut("n3", "n1")
    beats.heal("n1")
    wait(beats, heard(beats, "n1"))


@pytest.mark.parametrize("launcher", ["subprocess", pytest.param("ray", marks=pytest.mark.ray)])
def test_a_paused_node_delays_no_command_and_catches_up_when_it_resumes(
    launcher: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def wait_for_all(asked: Any, _timeout_s: float) -> None:
        assert not futures.wait(asked, 60).not_done, "the cluster waited for the paused node"

    with Cluster(p.Beat, System.of(3, "Beat"), launcher=launcher) as cluster:
        cluster.isolate("n1")
        cluster.pause("n1")
        with monkeypatch.context() as patch:
            patch.setattr(fleet, "wait", wait_for_all)
            patch.setattr(process, "wait", wait_for_all)
            cluster.heal()
            cluster.crash("n2")
            cluster.restart("n2")
            cluster.set_clock("n1", skew_ms=5)
        before = len(arrivals(cluster, "n1", "n2"))
        cluster.resume("n1")
        # This needs both the healed link and the new address of n2.
        wait(cluster, lambda: len(arrivals(cluster, "n1", "n2")) > before)


def test_links_can_delay_or_drop_all_messages(beats: Cluster) -> None:
    beats.set_link("n1", "n2", delay_ms=(30, 40))
    beats.set_link("n1", "n3", loss=1)
    since = beats.trace.of_kind("net")[-1].time_us
    wait(beats, heard(beats, "n2", 20))
    sent = {e.id: e for e in beats.trace if e.kind == "send" and e.time_us > since}
    late = [e.time_us - sent[e.id].time_us for e in arrivals(beats, "n1", "n2") if e.id in sent]
    assert late
    assert min(late) >= 30_000
    assert not [e for e in arrivals(beats, "n1", "n3") if e.id in sent]


def test_all_messages_to_and_from_a_slow_node_are_delayed(beats: Cluster) -> None:
    beats.slow("n1", (60, 70))
    wait(beats, lambda: beats.trace.of_kind("net"))
    since = beats.trace.of_kind("net")[-1].time_us
    wait(beats, heard(beats, "n1", 20))
    sent = {e.id: e.time_us for e in beats.trace if e.kind == "send" and e.time_us > since}
    for ends in (("n1", "n2"), ("n3", "n1")):
        late = [e.time_us - sent[e.id] for e in arrivals(beats, *ends) if e.id in sent]
        assert min(late) >= 60_000
    assert beats.faults["slow"] == 1


def test_a_message_in_flight_does_not_cross_a_new_cut() -> None:
    with make(p.Beat, link=None) as cluster:
        cluster.set_link(delay_ms=(200, 200))
        cluster.cut("n1", "n2")
        cut_us = cluster.trace.of_kind("net")[-1].time_us
        wait(cluster, lambda: cluster.now_ms * 1000 > cut_us + 300_000)
        assert not [e for e in arrivals(cluster, "n1", "n2") if e.time_us > cut_us]


def test_a_message_to_self_arrives_and_an_oversized_one_is_rejected_with_the_limit() -> None:
    with make(p.Alone, 1) as cluster:
        assert not asyncio.run(cluster.until(lambda: False)), "a broken rule ends the wait"
        assert cluster.violation is not None
        assert "n1 sent n1 a message of 9000" in cluster.violation.what
        assert cluster.violation.what.endswith("the limit is 8388608. Split it into smaller messages.")
        assert [e.data.number for e in cluster.trace.of_kind("deliver")] == [0, 1, 2, 3, 4]
