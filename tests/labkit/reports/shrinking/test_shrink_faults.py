"""Shrinking and replay add no fault that the original run did not have."""

from dataclasses import replace
from typing import Any

import pytest

from labkit import Link, Node, Simulation, System, Walk, message, scenarios, walks
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample import Counterexample
from labkit.reports.shrinking.shrink import counterexample, shrink
from labkit.runs.schedules.experiment import Experiment, schedule_of
from labkit.runs.schedules.world import duplicates_of
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, Verdict


@message
class Charge:
    pass


@message
class Hello:
    pass


class Retries(Node):
    """n1 sends Charge, and again on a timer. n2 fails when it is charged twice."""

    def on_start(self) -> None:
        self.charges = 0
        if self.id == "n1":
            self.send("n2", Hello())
            self.send("n2", Charge())
            self.set_timer("retry", 20)

    def on_timer(self, name: Any) -> None:
        self.send("n2", Charge())

    def on_message(self, source: str, message: Any) -> None:
        self.charges += isinstance(message, Charge)
        assert self.charges < 2, "charged twice"


class SendsOnce(Retries):
    def on_timer(self, name: Any) -> None:
        pass


def program(node: type[Node]) -> LocalProgram:
    return LocalProgram({"Shop": node, "Charge": Charge, "Hello": Hello})


SYSTEM = System.of(2, "Shop")
CHARGE, HELLO = (ScheduleStep("deliver", "n2", "n1", content) for content in (Charge(), Hello()))
RETRY = ScheduleStep("timer", "n1", None, "retry")


def verdict(function: Any, node: type[Node], saved: Counterexample | None = None) -> Verdict:
    return run_check(Check("1.1", "it works", function), program(node), replaying=saved)


@pytest.mark.parametrize("prefix", [[], [HELLO, HELLO]], ids=["no duplicate", "another duplicate"])
def test_a_retry_is_not_replaced_by_a_duplicate(prefix: list[ScheduleStep]) -> None:
    experiment, schedule = Experiment(program(Retries), SYSTEM), [*prefix, CHARGE, RETRY, CHARGE]
    violation = experiment.replay(schedule)[2]
    assert violation is not None
    found = counterexample(experiment, schedule, violation, check="1.1", seed=0)
    for short in (shrink(experiment, schedule, violation.rule), found.schedule):
        assert sorted(short or (), key=str) == sorted([CHARGE, RETRY, CHARGE], key=str)


def test_a_duplicate_of_the_original_run_is_kept() -> None:
    run = Simulation(program(SendsOnce), SYSTEM, link=Link(duplication=1)).run(100)
    assert run.violation is not None
    assert ("n1", "n2", "Charge", 1) in duplicates_of(run.trace)
    experiment = Experiment(program(SendsOnce), SYSTEM)
    assert shrink(experiment, schedule_of(run.trace), run.violation.rule) == [CHARGE, CHARGE]


def test_a_replay_on_fixed_code_duplicates_nothing() -> None:
    def check(program: LocalProgram) -> None:
        walks(program, SYSTEM, count=5)

    saved = verdict(check, Retries).counterexample
    assert saved is not None
    assert verdict(check, Retries, saved).status == "failed"
    assert verdict(check, SendsOnce, saved).passed
    older = replace(saved, setup={key: value for key, value in saved.setup.items() if key != "duplicates"})
    assert verdict(check, Retries, older).status == "failed"


def test_a_replay_keeps_the_saved_duplicates() -> None:
    def check(program: LocalProgram) -> None:
        walks(program, SYSTEM, count=200, limits=Walk(duplicates=True))

    saved = verdict(check, SendsOnce).counterexample
    assert saved is not None
    assert verdict(check, SendsOnce, saved).status == "failed"


class RetriesByClock(Retries):
    """Without a clock it does not retry, so an untimed replay has only one Charge to deliver."""

    def on_timer(self, name: Any) -> None:
        try:
            is_due = self.now_ms >= 20
        except Exception:
            is_due = False
        if is_due:
            super().on_timer(name)


def test_a_replay_that_diverges_from_the_timed_run_duplicates_nothing() -> None:
    found = verdict(lambda p: scenarios(p, SYSTEM, lambda run: run.run(100)), RetriesByClock).counterexample
    assert found is not None
    assert found.setup["kind"] == "run"


class Impatient(Node):
    """n1 fails at its timeout unless n2 has replied with Charge. The bug: n2 replies with Hello."""

    def on_start(self) -> None:
        self.is_paid = False
        if self.id == "n1":
            self.send("n2", Hello())
            self.set_timer("timeout", 100)

    def on_message(self, source: str, message: Any) -> None:
        self.is_paid = isinstance(message, Charge)
        if self.id == "n2":
            self.send(source, Hello())

    def on_timer(self, name: Any) -> None:
        assert self.is_paid, "not paid"


@pytest.mark.parametrize(("loss", "kinds"), [(0, ["deliver", "deliver", "timer"]), (1, ["timer"])])
def test_a_message_is_lost_only_if_the_timed_run_lost_one(loss: int, kinds: list[str]) -> None:
    def check(program: LocalProgram) -> None:
        scenarios(program, SYSTEM, lambda run: run.run(200), link=Link(loss=loss))

    found = verdict(check, Impatient).counterexample
    assert found is not None
    assert [step.kind for step in found.schedule] == kinds
    assert verdict(check, Impatient, found).status == "failed"
