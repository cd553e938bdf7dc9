"""The simulator: virtual time, ordered effects, crashes between effects, and fault counters."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from labkit import Client, Link, Node, Simulation, System, message, simulate
from labkit.nodes.handles.program import LocalProgram
from tests.testkit.cluster_programs import Beat

ROOT = Path(__file__).resolve().parents[4]


@message
class Ping:
    number: int


@message
class Pong:
    number: int


class Echo(Node):
    """Answers each ping, and saves before and after."""

    def on_start(self):
        self.seen = self.storage.get("seen", ())
        self.lives = self.storage.get("lives", 0) + 1
        self.storage.save(lives=self.lives)

    def on_message(self, source, message):
        match message:
            case Ping(number):
                self.storage.save(seen=(*self.seen, number))
                self.send(source, Pong(number))
                self.storage.save(answered=number)
                self.seen += (number,)
            case _:
                super().on_message(source, message)


class Asker(Client):
    def on_start(self):
        self.open = {}

    def on_invoke(self, operation):
        self.open[operation.value] = operation
        self.send("n1", Ping(operation.value))

    def on_message(self, source, message):
        self.complete(self.open.pop(message.number), message.number)


class Alarm(Node):
    """Sets the timers in `PLAN`, and records which ones fired and when."""

    PLAN = ()

    def on_start(self):
        self.fired = []
        for name, *limits in self.PLAN:
            self.set_timer(name, *limits) if limits else self.cancel_timer(name)

    def on_timer(self, name):
        self.fired.append((name, self.now_ms))


def ping_simulation(*numbers, gap_ms=5, **more):
    system = System.of(
        1, "Echo", client="Asker", workload={"c1": [("ping", None, n) for n in numbers]}, gap_ms=gap_ms
    )
    return Simulation(LocalProgram({"Echo": Echo, "Asker": Asker, "Ping": Ping}), system, **more)


def alarm(*plan, nodes=1, **more):
    return Simulation(
        LocalProgram({"Alarm": type("Alarm", (Alarm,), {"PLAN": plan})}), System.of(nodes, "Alarm"), **more
    )


def fired(run, id="n1"):
    return run.handle(id).node.fired


# -- effects ----------------------------------------------------------------------------------


def test_effects_happen_in_program_order():
    run = ping_simulation(7).run(100)
    kinds = [e.kind for e in run.trace if e.node == "n1" and e.kind in ("save", "send")]
    assert kinds == ["save", "save", "send", "save"]


@pytest.mark.parametrize(
    ("after", "saved", "sent"), [(0, False, 0), (1, True, 0), (2, True, 1), (3, True, 1)]
)
def test_a_crash_can_occur_between_any_two_effects(after, saved, sent):
    run = ping_simulation(7).at(0, lambda: None)
    run.run(0)
    run.crash_within("n1", after)
    run.run(100)
    run.restart("n1")
    run.run(200)
    assert run.handle("n1").node.seen == ((7,) if saved else ())
    assert len([e for e in run.trace.of_kind("send") if e.node == "n1"]) == sent
    assert run.faults["crash within a handler"] == 1


def test_a_crash_within_a_handler_can_be_cancelled():
    run = ping_simulation(7).run(0)
    run.crash_within("n1", 0)
    run.crash_within("n1", None)
    assert not run.run(100).faults


def test_only_storage_survives_a_restart():
    run = ping_simulation(7).run(100)
    run.crash("n1")
    assert run.observe("n1") == {}
    run.restart("n1")
    assert run.observe("n1") == {"seen": (7,), "lives": 2}


# -- timers -----------------------------------------------------------------------------------


def test_a_timer_of_the_same_name_replaces_the_first():
    assert fired(alarm(("a", 10), ("a", 30)).run(100)) == [("a", 30.0)]


def test_a_cancelled_timer_never_fires():
    assert fired(alarm(("a", 10), ("b", 20), ("a",)).run(100)) == [("b", 20.0)]


def test_a_timer_range_is_sampled_differently_for_each_seed():
    times = {alarm(("a", 10, 20), seed=seed).run(50).trace.of_kind("timer")[0].time_us for seed in range(20)}
    assert len(times) > 15
    assert all(10_000 <= time <= 20_000 for time in times)


def test_a_crash_cancels_timers():
    run = alarm(("a", 10)).run(5)
    run.crash("n1")
    assert not run.run(100).trace.of_kind("timer")


def test_a_fast_clock_fires_early_and_shows_a_later_time():
    run = alarm(("a", 100))
    run.set_clock("n1", skew_ms=1000, drift_ppm=250_000)
    run.run(200)
    assert run.trace.of_kind("timer")[0].time_us == 80_000
    assert fired(run) == [("a", 1100.0)]


class Chatter(Node):
    def on_start(self):
        self.count = 0
        self.set_timer("talk", 5)

    def on_timer(self, name):
        self.count += 1
        self.broadcast(Ping(self.count))
        self.set_timer("talk", 5)

    def on_message(self, source, message):
        self.last = source, message.number


# -- time and determinism ---------------------------------------------------------------------


def test_time_jumps_to_the_end_when_nothing_happens():
    run = alarm().run(1234)
    assert run.now_ms == 1234
    with pytest.raises(ValueError, match="is in the past: it is now 1234"):
        run.at(1000, run.heal)


def test_run_until_stops_at_the_condition():
    run = ping_simulation(1, 2, 3, 4, gap_ms=50)
    run.run_until(lambda: len(run.history) == 3, 1000)
    assert len(run.history) == 3
    assert run.now_ms < 200


def test_simultaneous_events_are_ordered_by_node_name():
    run = Simulation(Chatter, System.of(["b", "a", "c"], "Chatter"), link=Link(delay_ms=(10, 10))).run(16)
    first = [(e.peer, e.node) for e in run.trace.of_kind("deliver")]
    assert first == sorted(first) != []


def test_the_suffix_of_a_trace_is_a_trace():
    trace = Simulation(Node, System.of(3, "Node")).run(1).trace
    assert [event.node for event in trace.last(2)] == ["n2", "n3"]
    assert trace.last(2).nodes == trace.nodes
    assert (len(trace.last(0)), trace.text(last=0)) == (0, "")


def test_a_run_is_determined_by_its_seed():
    def digest(seed):
        system = System.of(3, "Chatter")
        return Simulation(Chatter, system, seed=seed, link=Link(loss=0.1, tail=0.1)).run(300).trace.digest()

    assert digest(1) == digest(1) != digest(2)


class Gossip(Node):
    """Sends in the order of a set, which differs between processes."""

    def on_start(self):
        self.set_timer("talk", 10)

    def on_timer(self, name):
        for peer in set(self.peers):
            self.send(peer, Ping(1))
        self.set_timer("talk", 10)

    def on_message(self, source, message):
        self.set_timer(("heard", source), 3, 30)


DELIVERIES = """
import sys; sys.path[:0] = ["tests", "tests/labkit/runs/simulator"]
from test_simulation import *
system = System.of(["alpha", "beta", "gamma", "delta", "epsilon"], "Gossip")
run = Simulation(Gossip, system, seed=5, link=Link(delay_ms=(1, 5), loss=0.1, duplication=0.1)).run(400)
told = sorted((e.time_us, e.node, e.peer, str(e.data)) for e in run.trace.of_kind("deliver"))
print(run.events, hash("x"), __import__("hashlib").sha256(repr(told).encode()).hexdigest())
"""


@pytest.mark.slow
def test_sending_in_set_order_does_not_affect_the_run():
    """Deliveries do not depend on the hash seed, because random streams and tie-breaks are per channel."""
    outcomes = []
    for hash_seed in ("1", "2", "3"):
        environment = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT)}
        done = subprocess.run(
            [sys.executable, "-c", DELIVERIES],
            cwd=ROOT,
            env=environment,
            check=True,
            capture_output=True,
            text=True,
        )
        outcomes.append(done.stdout.split())
    assert len({hashed for _, hashed, _ in outcomes}) == 3, "the hash seeds did differ"
    assert len({(events, digest) for events, _, digest in outcomes}) == 1
    assert int(outcomes[0][0]) > 300


def test_partition_ms_isolates_the_first_node_for_the_given_interval():
    run = simulate(Beat, partition_ms=(300, 800), until_ms=1000)
    lost = [(event.time_us, {event.node, event.peer}) for event in run.trace.of_kind("drop")]
    assert all("n1" in ends for _, ends in lost)
    assert {300, 790} <= {time_us // 1000 for time_us, _ in lost} <= set(range(300, 800))


@pytest.mark.parametrize(
    ("faults", "events"),
    [
        (["crash"], ["start", "crash"]),
        (["pause"], ["start", "pause"]),
        (["restart"], ["start"]),
        (["crash", "restart"], ["start", "crash", "start"]),
    ],
)
def test_a_fault_before_the_run_follows_the_nodes_start(faults, events):
    run = simulate(Echo, 2, script=lambda run: [getattr(run, name)("n1") for name in faults], until_ms=10)
    lifecycle = run.trace.of_kind("start", "crash", "pause")
    assert [event.kind for event in lifecycle if event.node == "n1"] == events
