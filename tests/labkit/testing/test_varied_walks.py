"""A learner's own ``walks`` varies its schedules within the caller's limits, and finds deep bugs."""

from collections import Counter
from dataclasses import replace

import pytest
from bugs import multi_paxos
from bugs.multi_paxos import Paxos, PaxosClient

from labkit import (
    CheckViolation,
    Node,
    Register,
    System,
    Walk,
    linearizable,
    reads_and_writes,
    simulate,
    walks,
)
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.explorer import ORDERS, SHORT, varied_walk
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder

WORKLOAD = {f"c{n}": [("write", "x", n), ("read", "x")] * 2 for n in (1, 2)}
SYSTEM = System.of(3, "Paxos", client="PaxosClient", workload=WORKLOAD)
EXPERIMENT = Experiment(LocalProgram.of(Paxos, PaxosClient), SYSTEM)
FAULTS = Walk(restarts=2, duplicates=True)
SETUP = {"client": PaxosClient, "limits": FAULTS, "judge": linearizable(Register())}


def one_of_each_order(limits, experiment=EXPERIMENT):
    return [varied_walk(experiment, n, limits, SHORT, n, len(ORDERS)) for n in range(len(ORDERS))]


@pytest.mark.parametrize("fifo", [False, True])
def test_no_fault_is_injected_by_default(fifo):
    for world, _ in one_of_each_order(Walk(), replace(EXPERIMENT, system=replace(SYSTEM, fifo=fifo))):
        assert not +world.faults
        assert not list(world.trace.of_kind("drop"))


@pytest.mark.parametrize("steps_max", [0, 1, 90])
def test_the_callers_limits_hold_in_every_order(steps_max):
    for _, schedule in one_of_each_order(Walk(steps_max, restarts=1, cuts=1, timers=5)):
        kinds = Counter(step.kind for step in schedule)
        assert len(schedule) <= steps_max
        assert kinds["start"] <= 1
        assert kinds["timer"] <= 5
        assert sum(step.cut is not None for step in schedule) <= 1


@pytest.mark.slow
@pytest.mark.parametrize("fifo", [False, True])
def test_every_order_gives_a_schedule_that_replays(fifo):
    experiment = replace(EXPERIMENT, system=replace(SYSTEM, fifo=fifo))
    for world, schedule in one_of_each_order(replace(FAULTS, cuts=1), experiment):
        replayed, _, _ = experiment.seeded(world.seed).replay(schedule)
        assert replayed.trace.rows == world.trace.rows


def test_short_walks_come_first():
    lengths = [len(schedule) for _, schedule in one_of_each_order(Walk(timers=10**9))]
    assert lengths == sorted(set(lengths))
    assert lengths[0] < 100
    assert lengths[-1] == 240


class Silent(Node):
    def facts(self):
        return [("nothing", 0)]


class BacksOff(Node):
    timeout_ms = 100

    def on_start(self):
        self.on_timer("retry")

    def on_timer(self, name):
        self.timeout_ms *= 2
        self.set_timer("retry", self.timeout_ms, 2 * self.timeout_ms)


def test_exponential_backoff_is_not_accused_however_often_its_timer_fires():
    assert walks({"n1": Silent, "n2": BacksOff}, count=7, limits=Walk(timers=10**9))


def test_a_run_with_a_clock_still_limits_the_delay():
    class TooLong(BacksOff):
        timeout_ms = 10**8

    assert "not a valid delay" in simulate(TooLong, 1).violation.what


@pytest.mark.slow
class TestMultiPaxos:
    @pytest.mark.parametrize("workload", [reads_and_writes(2, 3), reads_and_writes(3, 4)], ids=["2x3", "3x4"])
    @pytest.mark.parametrize("bug", ["AnyVote", "NoDedup", "VolatilePromise"])
    def test_a_deep_bug_is_found(self, bug, workload):
        with pytest.raises(CheckViolation):
            walks(getattr(multi_paxos, bug), workload=workload, **SETUP)

    def test_the_correct_protocol_passes(self):
        assert walks(Paxos, workload=reads_and_writes(2, 3), **SETUP)

    def test_the_correct_protocol_finishes_after_every_order(self):
        def has_finished(run):
            return [op.outcome for op in run.history] == ["ok"] * 8

        assert walks(Paxos, workload=WORKLOAD, at_rest=has_finished, count=21, **SETUP)
