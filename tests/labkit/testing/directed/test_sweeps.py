"""Sweeps: each kind of fault finds the bug that needs it, and the failure names that fault and replays."""

import pytest

from labkit import Client, Link, Node, Simulation, System, checks, drive, expect, message
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.directed.sweeps import Sweep
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.trials import Trial


@message
class Put:
    value: int


@message
class Copy:
    value: int


@message
class Stored:
    value: int


class Register(Node):
    """n1 copies growing values to n2 until n2 has stored them, and then tells the client."""

    def on_start(self):
        self.value = self.storage.get("value", 0)
        self.set_timer("retry", 20)
        self.waiting = self.id == "n1"

    def on_timer(self, name):
        if self.waiting:
            self.send("n2", Copy(self.value))
        self.set_timer("retry", 20)

    def on_message(self, source, message):
        if isinstance(message, Stored):
            self.waiting = message.value < self.value
            self.send("c1", message)
        elif isinstance(message, Put):
            self.store(message.value)
            self.waiting = True
            self.send("n2", Copy(self.value))
        else:
            self.on_copy(message.value)

    def on_copy(self, value):
        self.store(value)
        self.send("n1", Stored(self.value))

    def store(self, value):
        self.value = max(self.value, value)
        self.storage.save(value=self.value)


class Overwrites(Register):
    def on_copy(self, value):
        self.value = 0
        super().on_copy(value)


class OverwritesItsStorage(Register):
    def on_copy(self, value):
        super().on_copy(value)
        self.storage.save(value=value)


class TrustsTheFirstCopy(Register):
    has_heard = False

    def on_copy(self, value):
        self.value, self.has_heard = self.value if self.has_heard else 0, True
        super().on_copy(value)


class RepliesFirst(Register):
    def on_copy(self, value):
        self.send("n1", Stored(max(self.value, value)))
        self.store(value)


class NeverRetries(Register):
    def on_timer(self, name):
        pass


class GivesUp(Register):
    unanswered = 0

    def on_timer(self, name):
        self.unanswered = self.unanswered + 1 if self.waiting else 0
        if self.unanswered < 30:
            super().on_timer(name)


class Writer(Client):
    def on_invoke(self, operation):
        self.operation = operation
        self.send("n1", Put(operation.value))

    def on_message(self, source, message):
        if self.operation and message.value >= self.operation.value:
            self.complete(self.operation)
            self.operation = None


def put(value):
    def phase(driver):
        driver.invoke("c1", "put", "x", value)
        driver.until(lambda: not driver.pending(), 30)

    return phase


def ending(driver, target):
    driver.repair()
    sent = [event.data.value for event in driver.run.trace.of_kind("send") if event.node == "n2"]
    held = driver.run.observe("n2")["value"]
    expect(held >= max(sent, default=0), f"n2 has gone back to {held}", safety=True)
    if driver.run.storage("n1").get("value", 0) >= len(driver.operations("c1")):
        driver.finish(within_ms=200)


SWEEP = Sweep([put(1), put(2)], ["n1", "n2"], [ending])
EVERYTHING = (
    SWEEP.late_messages().late_kinds().late_at_steps().restarts().late_after_restarts().glitches()
).held_links().outages().combinations(5)  # fmt: skip


def verdict_of(node, sweep, **options):
    system = System.of(2, node.__name__, client="Writer", workload={"c1": []})

    @checks("0.1", "swept")
    def swept(program):
        drive(program, system, sweep, link=Link(delay_ms=(2, 2)))

    return run_trial(Trial(swept, **options), LocalProgram.of(node, Writer))


def runs_of(sweep, **options):
    verdict = verdict_of(Register, sweep, **options)
    assert verdict.passed, verdict.what
    return int(verdict.evidence.split()[3])


@pytest.mark.parametrize(
    ("node", "sweep", "text"),
    [
        (Overwrites, SWEEP.late_messages(), "back to 1. Before that, n1's Copy(1) reached n2 late"),
        (Overwrites, SWEEP.late_kinds(), "n1's Copy(1) reached n2 late"),
        (Overwrites, SWEEP.late_at_steps(), "n1's Copy(1) reached n2 late"),
        (OverwritesItsStorage, SWEEP.late_after_restarts(), "n2 restarted, and n1's Copy(1) reached n2 late"),
        (
            TrustsTheFirstCopy,
            SWEEP.one_late_after_restarts(),
            "n2 restarted, and n1's Copy(1) reached n2 late",
        ),
        (RepliesFirst, SWEEP.restarts(), "back to 0. Before that, n2 restarted"),
        (NeverRetries, SWEEP.glitches(), "did not complete"),
        (GivesUp, SWEEP.outages(), "did not complete"),
    ],
)
def test_a_sweep_finds_the_bug_that_needs_its_fault_and_names_the_fault(node, sweep, text):
    assert verdict_of(node, Sweep([put(1), put(2)], ["n2"], [ending]).glitches()).passed
    failure = verdict_of(node, sweep)
    assert text in failure.what
    assert verdict_of(node, sweep, replaying=failure.counterexample).what == failure.what


@pytest.mark.slow
def test_the_grader_runs_every_case_and_a_small_budget_a_sample():
    every = runs_of(EVERYTHING)
    assert runs_of(EVERYTHING, budget="hidden") == every
    assert 0 < runs_of(EVERYTHING, budget="small") < every


def test_a_late_copy_crosses_a_partition_but_does_not_reach_a_stopped_node():
    system = System.of(2, "Register", client="Writer", workload={"c1": [("put", "x", 1)]})
    run = Simulation(LocalProgram.of(Register, Writer), system).run(15)
    (copy, *_) = (event.id for event in run.trace.of_kind("send") if event.peer == "n2")

    def deliveries():
        run.deliver_copy(copy)
        return sum(event.id == copy for event in run.trace.of_kind("deliver"))

    run.run(40).isolate("n2")
    assert deliveries() == 2
    run.crash("n2")
    assert deliveries() == 2
