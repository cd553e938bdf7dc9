"""Real processes: injected faults take effect, and the trace records them."""

import asyncio
import random
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from labkit.cluster import Cluster, load_recording
from labkit.cluster.host.codec import pack
from labkit.cluster.host.machine import start_time
from labkit.cluster.members import LiveMember
from labkit.cluster.merge import Decoder, client_events_in, history_of
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.system import System
from labkit.runs.schedules.experiment import Experiment, schedule_of
from tests.labkit.cluster.heartbeats import PROGRAM, beats  # noqa: F401
from tests.testkit import cluster_programs as p
from tests.testkit.cluster_runs import heard, make, wait

# -- fault injection ------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_crash_ends_the_process_and_loses_no_event(beats: Cluster) -> None:
    member = beats._fleet.members["n1"]
    wait(beats, heard(beats, "n2"))
    beats.crash("n1")
    assert start_time(member.pid) == ""
    assert not beats.is_up("n1")
    sent = {e.id for e in beats.trace if e.kind == "send" and e.node == "n1"}
    arrived = {e.id for e in beats.trace if e.kind == "deliver" and e.peer == "n1"}
    assert arrived <= sent, "a row is on the disk before its message leaves"
    assert [e.node for e in beats.trace.of_kind("crash")] == ["n1"]
    beats.crash("n1")
    assert beats.faults["crash"] == 1, "a dead node does not die again"


@pytest.mark.slow
def test_the_clock_outlasts_the_last_event_and_stops_at_close(beats: Cluster) -> None:
    for node in beats.system.node_ids:
        beats.crash(node)
    last_event_us = beats.trace[-1].time_us
    asyncio.run(beats.run(last_event_us / 1000 + 200))
    beats.close()
    closed_us = beats.now_us
    assert closed_us >= last_event_us + 200_000
    time.sleep(0.01)
    assert (beats.now_us, beats.now_ms) == (closed_us, closed_us / 1000)


@pytest.mark.slow
def test_a_crash_has_the_time_of_its_signal(beats: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    dead = beats._fleet.members["n1"].process.dead
    wait_for_death = dead.wait
    noticed_us = []

    def notice_late(timeout: float) -> bool:
        is_dead = wait_for_death(timeout)
        noticed_us.append(beats._fleet.clock.now_us())
        return is_dead

    monkeypatch.setattr(dead, "wait", notice_late)
    beats.crash("n1")
    (crash,) = beats.trace.of_kind("crash")
    assert crash.time_us <= noticed_us[0]


@pytest.mark.slow
def test_since_with_a_limit_of_zero_returns_only_lifecycle_events(beats: Cluster) -> None:
    wait(beats, heard(beats, "n2"))
    events, place = beats.since(0, 0)
    assert {event.kind for event in events} == {"start"}
    assert place > len(events)
    with pytest.raises(ValueError, match="must not be negative"):
        beats.since(0, -1)


@pytest.mark.slow
def test_each_event_is_unread_exactly_once(beats: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(LiveMember, "eager_bytes", 0)
    positions: dict[str, int] = {}
    events = beats.unread_events(positions)
    wait(beats, heard(beats, "n2"))
    beats.close()
    events += beats.unread_events(positions)
    delivered = sorted(event.id for event in events if event.kind == "deliver")
    assert delivered == sorted(event.id for event in beats.trace.of_kind("deliver")) != []


@pytest.mark.slow
def test_rows_omitted_from_the_live_view_are_still_in_the_trace(
    beats: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LiveMember, "eager_bytes", 0)
    wait(beats, heard(beats, "n2"))
    assert "deliver" not in {event.kind for event in beats.since(0, 99)[0]}
    beats.close()
    got = [event for event in beats.trace.of_kind("deliver") if event.node == "n2"]
    assert len(got) >= beats.observe("n2")["got"] >= 3


@pytest.mark.slow
def test_a_restarted_node_is_a_new_process_that_its_peers_can_reach(beats: Cluster) -> None:
    pid = beats._fleet.members["n1"].pid
    beats.crash("n1")
    beats.restart("n1")
    assert beats._fleet.members["n1"].pid != pid
    wait(beats, heard(beats, "n1"))
    wait(beats, heard(beats, "n2"))
    assert [e.id for e in beats.trace if e.kind == "start" and e.node == "n1"] == [1, 2]
    numbers = [e.id for e in beats.trace if e.kind == "send"]
    assert len(numbers) == len(set(numbers)), "no two messages of two lives share a number"


@pytest.mark.slow
def test_a_paused_node_stays_observable_and_continues_after_resume(beats: Cluster) -> None:
    wait(beats, heard(beats, "n1"))
    before = beats.observe("n1")
    beats.pause("n1")
    assert beats.is_up("n1")
    wait(beats, heard(beats, "n2", 30))
    assert beats.observe("n1")["got"] >= before["got"]
    beats.resume("n1")
    wait(beats, heard(beats, "n1", 30))
    rows = [e for e in beats.trace if e.node == "n1"]
    stop, go = (next(i for i, e in enumerate(rows) if e.kind == kind) for kind in ("pause", "resume"))
    assert go == stop + 1, "it did nothing in between"
    assert beats.lag_ms < 1000, "being paused is not being starved"


@pytest.mark.slow
def test_clock_skew_persists_across_a_crash_as_in_a_simulation(beats: Cluster) -> None:
    beats.set_clock("n1", skew_ms=1e6)
    beats.crash("n1")
    beats.crash("n2")
    beats.set_clock("n2", skew_ms=-1e6)
    for id in ("n1", "n2"):
        beats.restart(id)
    assert beats.observe("n1")["at"] > 900_000
    assert beats.observe("n2")["at"] < -900_000
    assert beats.faults["clock"] == 2


@pytest.mark.slow
def test_a_finished_client_accepts_more_operations() -> None:
    system = System.of(2, "Counter", client="Asker", workload={"c1": [("add", None, 1)]})
    with Cluster(p.Counter, system, launcher="subprocess") as cluster:
        wait(cluster, lambda: cluster.finished)
        cluster.invoke("c1", "add", None, 2)
        wait(cluster, lambda: [op.outcome for op in cluster.history] == ["ok"] * 2)
        assert [op.value for op in cluster.history] == [1, 2]


@pytest.mark.slow
def test_latency_counts_the_wait_for_a_busy_client(tmp_path: Path) -> None:
    source = """
from labkit import Client, Node
class Idle(Node):
    def on_start(self): pass
class Slow(Client):
    def on_invoke(self, operation):
        self.operation = operation
        if operation.f != "hang":
            self.set_timer("done", 100)
    def on_timer(self, name): self.complete(self.operation, None)
"""
    system = System.of(1, "Idle", client="Slow", workload={"c1": [("planned",)]})
    with Cluster(Bundle(sections=(Section("slow", source),)), system, launcher="subprocess") as run:
        for f in ("first", "second", "hang", "never"):
            run.invoke("c1", f)
        requested_us = run.now_us
        wait(run, lambda: len(run.history) == 4)
    run.save_recording(tmp_path / "run.json")
    for history in (run.history, load_recording(tmp_path / "run.json").history):
        planned, _, second, _ = history
        assert planned.arrived_us is None
        assert second.latency_us >= second.returned_us - requested_us
        assert second.invoked_us >= planned.returned_us + 100_000
        assert list(history.to_frame().outcome) == ["ok", "ok", "ok", "info", "waiting"]


@pytest.mark.slow
def test_an_invoked_operation_reaches_the_client_with_its_tuples() -> None:
    source = """
from labkit import Client, Node
class Idle(Node):
    def on_start(self): pass
class Echo(Client):
    def on_invoke(self, operation): self.complete(operation, repr((operation.key, operation.value)))
"""
    system = System.of(1, "Idle", client="Echo", workload={"c1": []})
    with Cluster(Bundle(sections=(Section("echo", source),)), system, launcher="subprocess") as run:
        run.invoke("c1", "txn", ("x", 1), (("append", "y", frozenset({2})),))
        wait(run, lambda: [op.outcome for op in run.history] == ["ok"])
        assert run.history.operations[0].result == "(('x', 1), (('append', 'y', frozenset({2})),))"


@pytest.mark.slow
def test_the_time_scale_slows_both_timers_and_clocks() -> None:
    with make(p.Beat, time_scale=3) as cluster:
        wait(cluster, heard(cluster, "n1"))
        times = [e.time_us for e in cluster.trace if e.kind == "timer" and e.node == "n1"]
        assert times[1] - times[0] >= 30_000
        assert cluster.now_ms < times[-1] / 1000


@pytest.mark.slow
def test_scheduled_actions_run_during_a_wait() -> None:
    with make(p.Beat) as cluster:
        soon = cluster.now_ms + 20
        cluster.at(soon + 60, cluster.restart, "n1").at(soon, cluster.crash, "n1")
        asyncio.run(cluster.run(soon + 200))
        told = [e for e in cluster.trace.of_kind("crash", "start") if e.node == "n1"]
        assert [e.kind for e in told] == ["start", "crash", "start"]
        with pytest.raises(ValueError, match="is in the past"):
            cluster.at(1, cluster.heal)


# -- observation ----------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_run_with_crashes_and_cuts_replays_to_the_same_states(tmp_path: Path) -> None:
    """The replay uses only the ordered events that each node received in the real run."""
    chance = random.Random(7)
    calls = {f"c{n}": [("add",)] * 40 for n in (1, 2)}
    system = System.of(3, "Counter", client="Asker", workload=calls)
    with Cluster(p.Counter, system, launcher="subprocess") as cluster:
        for turn in range(6):
            id = chance.choice(system.node_ids)
            cluster.crash(id)
            if turn % 3 == 1:
                cluster.isolate(chance.choice(system.node_ids))
            cluster.restart(id)
            asyncio.run(cluster.run(cluster.now_ms + 50))
            cluster.heal()
        wait(cluster, lambda: cluster.finished)
        for id in system.node_ids:
            cluster.pause(id)  # so that all are seen at one moment
        cluster.save_recording(tmp_path / "run.json")
        told = {id: [e for e in cluster.trace if e.node == id] for id in system.node_ids}
        cluster.close()
    recording = load_recording(tmp_path / "run.json", PROGRAM.classes)
    schedule = schedule_of(recording.trace)
    world, taken, violation = Experiment(PROGRAM, system).replay(schedule)
    assert violation is None
    assert taken == schedule
    assert len(recording.history) == 80
    kinds = ("send", "save", "set_timer", "ok", "info")
    for id in system.node_ids:
        wanted = [(e.kind, e.peer, e.data) for e in told[id] if e.kind in kinds]
        assert [(e.kind, e.peer, e.data) for e in world.trace if e.node == id and e.kind in kinds] == wanted
    assert {op.outcome for op in recording.history} <= {"ok", "info"}


def test_operations_that_may_have_overlapped_are_recorded_as_overlapping() -> None:
    def row(ns: int, kind: str, client: str, id: int, data: Any = None) -> list[Any]:
        return [ns // 1000, kind, client, None, pack(data), id, None, ns]

    call = ("put", "x", 1)
    rows = [
        row(10, "invoke", "c1", 0, call), row(20, "invoke", "c2", 1, call),
        row(20, "ok", "c1", 0, 5), row(21, "invoke", "c3", 2, call),
        row(30, "ok", "c2", 1), row(31, "info", "c3", 2),
    ]  # fmt: skip
    random.Random(1).shuffle(rows)
    one, two, three = history_of(client_events_in(rows, Decoder({})))
    assert (one.client, two.client, three.client) == ("c1", "c2", "c3")
    assert one.returned > two.invoked, "the same instant is not before"
    assert one.returned < three.invoked, "a nanosecond is"
    assert (one.result, three.returned, three.outcome) == (5, None, "info")


@pytest.mark.slow
def test_a_wait_ends_at_the_first_violation() -> None:
    with make(p.Torn) as cluster:
        assert asyncio.run(cluster.until(lambda: False, 20)) is False
        assert cluster.violation is not None
        assert cluster.violation.rule == "there is one leader"
        assert cluster.trace[cluster.violation.at].kind == "fact"


@pytest.mark.slow
def test_facts_can_be_derived_from_sent_messages() -> None:
    def one_first_beat(event: Any) -> Any:
        if event.kind == "send" and event.data == p.Copied(1):
            yield "first", event.node

    with make(p.Beat, derive=[one_first_beat]) as cluster:
        assert asyncio.run(cluster.until(lambda: False, 20)) is False
        assert cluster.violation is not None


@pytest.mark.slow
def test_time_asleep_does_not_count_towards_a_timeout(beats: Cluster, monkeypatch) -> None:
    polls = []
    clock = SimpleNamespace(monotonic=lambda: time.monotonic() + (35 if polls else 0))
    monkeypatch.setattr("labkit.cluster.cluster.time", clock)
    assert asyncio.run(beats.until(lambda: polls.append(None) or len(polls) == 3, 30))


@pytest.mark.slow
def test_a_timeout_names_the_awaited_condition(beats: Cluster) -> None:
    with pytest.raises(
        TimeoutError, match=r'timed out after 0.1 s .*observe\("n1"\)\["got"\] < 0.*timeout_s'
    ):
        asyncio.run(beats.until(lambda: beats.observe("n1")["got"] < 0, 0.1))


@pytest.mark.slow
def test_output_that_is_not_printed_is_traced_too() -> None:
    with make(p.Loud) as cluster:
        wait(cluster, lambda: len(cluster.trace.of_kind("print")) == 4)
        said = [e.data for e in cluster.trace if e.kind == "print" and e.node == "n1"]
        assert said == ["n1 says", "something"]
