"""With ``fifo=True``, every runtime delivers each link's messages in order and at most once."""

import asyncio
from dataclasses import replace
from functools import partial

import pytest

from labkit import (
    Bounds,
    Link,
    Node,
    Simulation,
    System,
    Walk,
    message,
    model_check,
    scenarios,
    simulate,
    verify,
    walks,
)
from labkit.cluster import Cluster
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.inspection.views import view
from labkit.runs.model_checker.fifo import FifoSearch, FifoSpace
from labkit.runs.model_checker.search import search, stuck
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.simulator.nemesis import swarm


@message
class Number:
    incarnation: int
    number: int


class Ordered(Node):
    """Sends numbered messages to everyone, itself included, and raises if it gets one out of order."""

    bursts, burst_size = 1, 2

    def on_start(self):
        self.incarnation = self.storage.get("incarnation", 0) + 1
        self.storage.save(incarnation=self.incarnation)
        self.sent, self.last, self.received = 0, {}, 0
        self.set_timer("send", 1)

    def on_timer(self, name):
        for _ in range(self.burst_size):
            self.sent += 1
            for peer in (*self.peers, self.id):
                self.send(peer, Number(self.incarnation, self.sent))
        if self.sent < self.bursts * self.burst_size:
            self.set_timer("send", 5)

    def on_message(self, source, message):
        position = message.incarnation, message.number
        assert position > self.last.get(source, (0, 0)), "out of order"
        self.last[source], self.received = position, self.received + 1


class Chatty(Ordered):
    bursts, burst_size = 20, 3


class Gapless(Ordered):
    """Also assumes that no message is lost."""

    def on_message(self, source, message):
        assert message.number == self.last.get(source, (0, 0))[1] + 1, "a gap"
        super().on_message(source, message)


class Forgetful(Node):
    """Announces an id before it has saved it."""

    def on_start(self):
        self.set_timer("announce", 1)

    def on_timer(self, name):
        number = self.storage.get("number", 0) + 1
        if self.id == "n1" and number == 1:
            self.send("n2", Number(0, number))
            self.storage.save(number=number)

    def on_message(self, source, message):
        assert not self.storage.get("seen", False), "the same id twice"
        self.storage.save(seen=True)


def with_faults(run):
    swarm(run, 150)
    run.run(400)


def with_condition(explore):
    """Give a test the condition that it needs for a verdict. These handlers make their own assertions."""
    return partial(explore, invariant=lambda run: True)


asserting_walks, asserting_search = with_condition(walks), with_condition(model_check)
ENGINES = {
    "walks": lambda p, system: asserting_walks(
        p, system, count=60, limits=Walk(restarts=2, cuts=1, duplicates=True)
    ),
    "priorities": lambda p, system: asserting_walks(
        p, system, count=60, limits=Walk(duplicates=True, demotions=2)
    ),
    "search": lambda p, system: asserting_search(
        p, system, Bounds(restarts=1, cuts=True, states_max=5_000), "all"
    ),
    "simulation": lambda p, system: scenarios(p, system, with_faults, runs=40),
}


@pytest.mark.parametrize("engine", ENGINES)
def test_a_protocol_that_needs_order_passes_only_on_fifo_links(engine):
    role = Chatty if engine == "simulation" else Ordered
    system = System.of(2, role.__name__, fifo=True)
    assert verify(lambda program: ENGINES[engine](program, system), role)
    with pytest.raises(AssertionError, match="out of order"):
        verify(lambda program: ENGINES[engine](program, replace(system, fifo=False)), role)


def test_only_faults_lose_messages():
    system = System.of(2, "Gapless", fifo=True)
    verify(lambda program: asserting_walks(program, system, count=60), Gapless)
    assert "search complete" in verify(
        lambda program: asserting_search(program, system, Bounds(), "all"), Gapless
    )
    with pytest.raises(AssertionError, match=r"(?s)a gap.*crashes and restarts"):
        verify(lambda program: model_check(program, system, Bounds(restarts=1), "all"), Gapless)
    with pytest.raises(AssertionError, match=r"(?s)a gap.*counterexample: 3 steps"):
        verify(lambda p: scenarios(p, system, lambda run: run.run(50), link=Link(loss=0.5)), Gapless)


def test_a_crash_between_send_and_save_is_found():
    experiment = Experiment(Forgetful, System.of(2, "Forgetful", fifo=True))
    assert search(experiment, Bounds(restarts=1)).violation is None
    found = search(experiment, Bounds(restarts=1, cuts=True))
    assert "the same id twice" in experiment.replay(found.schedule)[2].what


def test_the_search_reaches_exactly_the_states_that_schedules_reach():
    class Single(Ordered):
        burst_size = 1

    experiment = Experiment(LocalProgram.of(Single), System.of(2, "Single", fifo=True))
    reached, seen, schedules = set(), set(), [[]]
    for schedule in schedules:
        world = experiment.replay(schedule)[0]
        views = tuple(view(dict(world.observe(id))) for id in ("n1", "n2"))
        has_restarted = any(step.kind == "start" for step in schedule)
        if (state := (views, tuple(world.steps()), has_restarted)) not in seen:
            seen.add(state)
            reached.add(views)
            restarts = [] if has_restarted else [ScheduleStep("start", "n1"), ScheduleStep("start", "n2")]
            schedules += [[*schedule, step] for step in (*world.steps(), *restarts)]
    space = FifoSpace(experiment, restarts=1, queue_max=8)
    everything = FifoSearch(space, space.start()[0])
    everything.run(100_000)
    searched = {tuple(view(dict(one.view)) for one in state[0][:2]) for state in everything.states}
    assert len(reached) > 50
    assert searched == reached


def test_a_full_queue_bounds_the_search_and_is_reported():
    class Repeating(Node):
        def on_start(self):
            self.set_timer("send", 1)

        def on_timer(self, name):
            self.send(self.id, Number(0, 0))
            self.on_start()

        def on_message(self, source, message):
            pass

    found = search(Experiment(Repeating, System.of(1, "Repeating", fifo=True)), Bounds(queue_max=3))
    assert (found.states, found.bounded) == (5, 1)  # queues of 0 to 3, and the first state once more


def test_a_burst_fits_on_any_link_that_is_not_full():
    experiment = Experiment(Ordered, System.of(2, "Ordered", fifo=True))
    assert search(experiment, Bounds(queue_max=1)) == search(experiment, Bounds(queue_max=8))


@pytest.mark.slow
def test_messages_in_flight_count_towards_reaching_a_goal():
    def all_received(views):
        return all(view["received"] == 4 for view in views.values())

    experiment = Experiment(Ordered, System.of(2, "Ordered", fifo=True))
    assert stuck(experiment, all_received) is None
    assert stuck(experiment, all_received, Bounds(restarts=1))[-1].kind == "start"


def test_a_crash_loses_the_messages_in_flight_in_both_directions():
    def script(run):
        run.at(2, run.crash, "n1").at(3, run.restart, "n1").at(3.5, run.pause, "n1")

    received = [
        simulate(Ordered, 2, fifo=fifo, script=script, delay_ms=(5, 5)).observe("n2")["received"]
        for fifo in (True, False)
    ]
    assert received == [2, 4]


def test_duplication_is_rejected_on_fifo_links():
    system, link = System.of(2, "Ordered", fifo=True), Link(duplication=0.1)
    for runtime in (Simulation, Cluster):
        with pytest.raises(ValueError, match="never duplicate"):
            runtime(Ordered, system, link=link)


def test_the_option_is_saved_with_a_system_and_older_files_lack_it():
    system = System.of(2, "Ordered", fifo=True)
    assert System.from_encoded(system.encoded(), {}) == system
    assert "fifo" not in replace(system, fifo=False).encoded()


@pytest.mark.slow
@pytest.mark.parametrize("fifo", [True, False])
def test_real_processes_keep_the_order_of_delayed_messages(fifo):
    async def run():
        system, link = System.of(2, "Chatty", fifo=fifo), Link(delay_ms=(0, 40))
        with Cluster(Chatty, system, link=link, launcher="subprocess") as cluster:
            await cluster.until(lambda: cluster.violation or cluster.observe("n1").get("received") == 120)
            return cluster.violation, cluster.observe("n1").get("received")

    violation, received = asyncio.run(run())
    assert (violation, received) == (None, 120) if fifo else "out of order" in violation.what
