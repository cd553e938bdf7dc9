"""Link, node and disk faults in the simulator: their effects and their counters."""

import pytest

from labkit import Link, Node, Simulation, System, message
from labkit.nodes.facts import RAISED, STORM
from labkit.reports.shrinking.shrink import counterexample
from labkit.runs.schedules.experiment import Experiment, schedule_of


@message
class Ping:
    number: int


# -- disks ------------------------------------------------------------------------------------


class Writer(Node):
    """Saves 1 to 5, and syncs after 2."""

    def on_start(self):
        self.was = self.storage.get("value"), self.storage.get("pair"), self.storage.get("text")
        if self.was == (None, None, None):
            for value in range(1, 6):
                self.storage.save(value=value, pair=value)
                if value == 2:
                    self.storage.sync()


def written(disk, seed):
    run = Simulation(Writer, System.of(1, "Writer"), seed=seed).run(1)
    run.crash("n1", disk=disk)
    run.restart("n1")
    return run.handle("n1").node.was[:2], run.faults


def test_a_crash_with_an_intact_disk_loses_nothing():
    assert written("kept", 0) == ((5, 5), {"crash": 1, "restart": 1})


def test_a_lost_tail_is_a_suffix_of_the_unsynced_writes():
    found = {written("lost", seed)[0] for seed in range(40)}
    assert found == {(2, 2), (3, 3), (4, 4)}


def test_a_torn_write_is_partially_applied():
    found = {written("torn", seed)[0] for seed in range(40)}
    assert found == {(3, 2), (4, 3), (5, 4)}


def test_only_one_save_is_described_as_torn_and_the_stored_note_is_unchanged():
    texts = {
        3: ("3 unsynced saves are torn", "3 unsynced saves, the first is torn and the other 2 are lost"),
        4: ("2 unsynced saves are torn", "2 unsynced saves, the first is torn and the second is lost"),
        5: ("unsynced save is torn", "unsynced save is torn"),
    }
    for seed in range(40):
        run = Simulation(Writer, System.of(1, "Writer"), seed=seed).run(1)
        run.crash("n1", disk="torn")
        run.restart("n1")
        stored, shown = texts[run.handle("n1").node.was[0]]
        assert [event.data for event in run.trace if event.kind == "note"] == [f"its last {stored}"]
        assert f"its last {shown}" in run.trace.text()


def test_a_wiped_disk_is_empty_and_counted():
    was, faults = written("wiped", 0)
    assert was == (None, None)
    assert faults["disk wiped"] == 1


# -- links ------------------------------------------------------------------------------------


def test_each_channel_has_its_own_random_stream():
    """Extra nodes or messages on other channels do not affect a channel's delivery times."""

    def times(nodes):
        run = Simulation(Chatter, System.of(nodes, "Chatter"), seed=3).run(200)
        return [e.time_us for e in run.trace.of_kind("deliver") if (e.peer, e.node) == ("n1", "n2")]

    assert times(2) == times(4) != []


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


def chatter(nodes=2, until_ms=500, **link):
    return Simulation(Chatter, System.of(nodes, "Chatter"), seed=1, link=Link(**link)).run(until_ms)


@pytest.mark.parametrize(
    ("fault", "link"),
    [
        ("loss", {"loss": 0.3}), ("duplication", {"duplication": 0.3}),
        ("late", {"tail": 0.3}), ("corruption", {"corruption": 0.3}),
    ],
)  # fmt: skip
def test_every_link_fault_is_counted(fault, link):
    assert 30 < chatter(**link).faults[fault] < 90
    assert not chatter().faults


def test_a_dropped_message_is_never_delivered():
    run = chatter(loss=0.5)
    dropped = {e.id for e in run.trace.of_kind("drop")}
    assert dropped
    assert not dropped & {e.id for e in run.trace.of_kind("deliver")}


def test_a_duplicate_arrives_twice():
    numbers = [e.id for e in chatter(duplication=0.5).trace.of_kind("deliver")]
    assert len(numbers) > len(set(numbers))


def test_messages_can_be_reordered():
    numbers = [e.id for e in chatter(delay_ms=(1, 50)).trace.of_kind("deliver") if e.node == "n2"]
    assert numbers != sorted(numbers)


def test_a_single_name_is_accepted_as_a_side_of_a_partition():
    run = Simulation(Chatter, System.of(12, "Chatter"))
    run.partition("n1", ("n11", "n12"))
    assert run.network.cuts == {("n1", "n11"), ("n11", "n1"), ("n1", "n12"), ("n12", "n1")}


def test_crashing_an_unknown_node_lists_the_existing_nodes():
    run = Simulation(Chatter, System.of(2, "Chatter"))
    with pytest.raises(ValueError, match="there is no node 'n3'; the nodes are n1, n2"):
        run.crash("n3")


def test_a_cut_drops_messages_in_flight_and_healing_does_not_restore_them():
    run = Simulation(Chatter, System.of(2, "Chatter"), link=Link(delay_ms=(50, 50))).run(20)
    run.cut("n1", "n2")
    run.run(100)
    assert {e.node for e in run.trace.of_kind("deliver")} == {"n1"}
    run.heal()
    sent = {e.id: e.time_us for e in run.trace.of_kind("send")}
    late = [e for e in run.run(400).trace.of_kind("deliver") if e.node == "n2"]
    assert late
    assert all(sent.get(e.id, 100_000) >= 50_000 for e in late)  # no dropped message arrives
    assert run.faults["cut"] > 0


def test_a_slow_node_is_slow_until_healed():
    run = chatter(until_ms=100)
    run.slow("n1", (300, 300))
    mark = len(run.trace)
    run.run(200)
    run.heal()
    run.run(700)
    sent = {e.id: e.time_us for e in run.trace.of_kind("send")}
    waits = {
        e.time_us - sent[e.id]
        for e in list(run.trace)[mark:]
        if e.kind == "deliver" and 100_000 < sent[e.id] < 200_000
    }
    assert waits == {300_000}
    assert max(e.time_us - sent[e.id] for e in run.trace.of_kind("deliver") if sent[e.id] > 200_000) <= 10_000


def test_a_slow_link_affects_one_direction_and_is_counted():
    run = Simulation(Chatter, System.of(2, "Chatter"), link=Link(delay_ms=(1, 1)))
    run.set_link("n1", "n2", delay_ms=(90, 90))
    run.run(300)
    sent = {e.id: e.time_us for e in run.trace.of_kind("send")}
    waits = {(e.node, e.time_us - sent[e.id]) for e in run.trace.of_kind("deliver")}
    assert waits == {("n1", 1_000), ("n2", 90_000)}
    assert run.faults["link"] == 1
    assert run.trace.of_kind("net")[0].data == "n1 → n2: delay_ms=(90, 90)"


def test_one_node_can_be_healed_alone():
    run = chatter(nodes=3, until_ms=1)
    run.partition(("n1",), ("n2",), ("n3",))
    run.heal("n1")
    assert run.network.cuts == {("n2", "n3"), ("n3", "n2")}


# -- nodes ------------------------------------------------------------------------------------


def test_a_resumed_node_handles_all_queued_events():
    run = chatter(until_ms=50)
    run.pause("n2")
    run.run(150)
    waiting = len(run.trace)
    run.resume("n2")
    fresh = [e for e in list(run.trace)[waiting:] if e.node == "n2" and e.kind in ("deliver", "timer")]
    assert len(fresh) > 10
    assert {e.time_us for e in fresh} == {150_000}
    assert run.faults["pause"] == 1


def test_a_message_to_a_crashed_node_is_lost():
    run = chatter(until_ms=50)
    run.crash("n2")
    run.run(100)
    run.restart("n2")
    run.run(200)
    assert run.faults["sent to a crashed node"] > 3


class Raises(Node):
    def on_start(self):
        self.set_timer("soon", 5)

    def on_timer(self, name):
        self.storage.save(done=True)
        raise ZeroDivisionError("of all things")


def test_an_exception_in_a_handler_is_a_violation_with_its_location():
    run = Simulation(Raises, System.of(1, "Raises")).run(100)
    assert run.violation.rule == RAISED
    assert "ZeroDivisionError: of all things" in run.violation.what
    assert "on_timer" in run.violation.what
    assert run.now_ms == 5, "nothing is played after a violation"


class Storms(Node):
    def on_start(self):
        self.broadcast(Ping(0))

    def on_message(self, source, message):
        self.broadcast(message)


def test_a_message_storm_stops_at_the_event_limit():
    run = Simulation(Storms, System.of(3, "Storms"), events_max=500).run(10_000)
    assert run.violation.rule == STORM
    assert run.events == 500


class StormsLater(Storms):
    def on_start(self):
        self.ticks = 0
        self.set_timer("tick", 1)

    def on_timer(self, name):
        self.ticks += 1
        if self.ticks < 20:
            self.set_timer("tick", 1)
        else:
            self.broadcast(Ping(0))


@pytest.mark.slow
def test_the_counterexample_of_a_storm_that_starts_late_shows_its_messages():
    run = Simulation(StormsLater, System.of(3, "StormsLater"), events_max=5_000).run(10_000)
    experiment = Experiment(StormsLater, run.system)
    found = counterexample(experiment, schedule_of(run.trace), run.violation, check="storm", seed=0)
    assert {formatted.step.kind for formatted in found.steps} == {"deliver"}
