"""A timed failure is minimized, and its report shows the cause."""

import json
import random
from dataclasses import replace

import pytest

from labkit import Link, Node, System, checks, drive, expect, message, scenarios
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.testing.display.report import Report
from labkit.testing.reproduce import reproduce
from labkit.testing.seeded_runs import minimize
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.watchdog import NeverReturned
from tests.labkit.testing.tickets import DURABLE, FORGETFUL, system


@message
class Transfer:
    seat: int


@message
class Ack:
    seat: int


class Office(Node):
    """n1 hands its seats to n2 one by one. After a restart, it does not resend an unacknowledged one."""

    resends = False

    def on_start(self):
        self.free, self.outbox = self.storage.get("state", ((700, 701, 702) if self.id == "n1" else (), ()))
        self.set_timer("tick", 100)
        if self.resends:
            self.on_timer("resend")

    def on_timer(self, name):
        if name == "tick":
            self.set_timer("tick", 100)
            if self.id != "n1" or not self.free or self.outbox:
                return
            self.free, self.outbox = self.free[1:], self.free[:1]
            self.storage.save(state=(self.free, self.outbox))
        for seat in self.outbox:
            self.send("n2", Transfer(seat))
            self.set_timer("resend", 30)

    def on_message(self, source, message):
        if isinstance(message, Transfer):
            self.free = tuple(sorted({*self.free, message.seat}))
        elif self.outbox == (message.seat,):
            self.outbox = ()
        self.storage.save(state=(self.free, self.outbox))
        if isinstance(message, Transfer):
            self.send(source, Ack(message.seat))


WRONG = LocalProgram.of(Office)
RIGHT = LocalProgram({**WRONG.namespace, "Office": type("Office", (Office,), {"resends": True})})


@checks("1.1", "every seat arrives")
def transfers(program):
    def play(run):
        for at_ms in range(1_000, 2_000, 100):
            run.at(at_ms, run.crash, "n2").at(at_ms + 5, run.restart, "n2")
        run.at(10, run.partition, "n1", "n2").at(20, run.heal).at(199, run.crash_within, "n1", 2)
        run.at(210, run.restart, "n1").run(5_000)
        missing = sorted({700, 701, 702}.difference(run.observe("n2")["free"]))
        expect(not missing, f"n2 lacks {missing}", about=missing[:1])

    scenarios(program, System.of(2, "Office"), play, runs=1, link=Link(duplication=0.5))


def stored(verdict):
    raw = json.loads(json.dumps(verdict.counterexample.encoded()))
    return Counterexample.from_encoded(raw, WRONG.classes)


def test_the_report_shows_the_one_fault_its_steps_and_what_was_left_over():
    verdict = run_check(transfers, WRONG)
    summary, text = dict(verdict.counterexample.summary), " ".join(str(Report("1.1", (verdict,))).split())
    assert summary["faults"] == "200 ms: crash of n1 while handling a timer, until 210 ms"
    assert summary["at the end"] == "701: in the memory of n1, in the storage of n1"
    assert "n1: outbox = (701,), since step" in dict(verdict.counterexample.evidence)["left over"]
    assert "NOT DONE: sends n2 Transfer(701)" in text
    assert "n1 restarts, at 210 ms" in text
    assert "an excerpt of" in text


def test_the_same_seed_gives_the_same_counterexample_and_it_replays_as_minimized():
    example = stored(run_check(transfers, WRONG, seed="grader"))
    assert example.name == run_check(transfers, WRONG, seed="grader").counterexample.name
    assert run_check(transfers, WRONG, replaying=example).counterexample.name == example.name
    assert run_check(transfers, RIGHT, replaying=example).passed
    with_check, from_file = (reproduce(check, WRONG, example) for check in (transfers, None))
    assert len(with_check.trace.of_kind("crash")) == 1
    assert from_file.trace.rows == with_check.trace.rows
    assert with_check.trace[with_check.focus].time_us == from_file.trace[from_file.focus].time_us == 200_000


def test_a_replay_fails_if_only_the_original_run_does():
    example = stored(run_check(transfers, WRONG))
    harmless = replace(example, setup={**example.setup, "omitted": [["faults", 0, 10**9]]})
    assert run_check(transfers, WRONG, replaying=harmless).counterexample.name == example.name


@pytest.mark.parametrize("options", [{"budget": "hidden"}, {"minimize": False}])
def test_a_failure_that_was_not_minimized_is_minimized_by_its_replay(options):
    example = stored(run_check(transfers, WRONG, **options))
    assert "omitted" not in example.setup
    assert "not listed: " in dict(example.summary)["faults"]
    again = run_check(transfers, WRONG, replaying=example)
    assert again.counterexample.name == run_check(transfers, WRONG).counterexample.name


def test_nodes_in_other_processes_are_not_minimized():
    class Remote:
        classes, handle, call = WRONG.classes, WRONG.handle, WRONG.call

    assert "omitted" not in run_check(transfers, Remote()).counterexample.setup


def test_the_budget_limits_the_attempts_and_progress_is_reported(monkeypatch):
    def percentages():
        seen = []
        token = minimize.progress.set(seen.append)
        assert run_check(transfers, WRONG).status == "failed"
        minimize.progress.reset(token)
        return seen

    complete = percentages()
    monkeypatch.setitem(minimize.EVENTS, "public", 5_000)
    limited = percentages()
    assert 0 < len(limited) < len(complete)
    assert limited == sorted(limited)
    assert limited[-1] < 100


def test_a_fault_that_the_scenario_depends_on_is_kept():
    @checks("1.1", "a restarted node has every seat")
    def needs_its_crash(program):
        def play(run):
            run.at(50, run.crash, "n2").at(60, run.restart, "n2").run(80)
            expect(run.faults["restart"] and run.observe("n2")["free"], "n2 has not recovered")

        scenarios(program, System.of(2, "Office"), play, runs=1)

    assert "crash of n2" in dict(run_check(needs_its_crash, WRONG).counterexample.summary)["faults"]


@pytest.mark.parametrize(("safety", "operations"), [(True, 2), (False, 60)])
def test_operations_are_only_omitted_for_a_safety_property(safety, operations):
    @checks("1.1", "tickets are unique")
    def unique(program):
        def play(run):
            run.at(90, run.crash, "n1").at(95, run.restart, "n1").run(1_000)
            tickets = [operation.result for operation in run.history]
            expect(len(set(tickets)) == len(tickets), "a ticket was issued twice", safety=safety)

        scenarios(program, system(20), play, runs=1)

    example = run_check(unique, FORGETFUL).counterexample
    assert len(reproduce(unique, FORGETFUL, example).history.operations) == operations


def test_a_correct_program_does_not_fail_a_replay_for_lack_of_the_omitted_operations():
    @checks("1.1", "all tickets are issued once")
    def complete(program):
        def play(run):
            run.at(90, run.crash, "n1").at(95, run.restart, "n1").run(1_000)
            tickets = [operation.result for operation in run.history]
            expect(len(set(tickets)) == len(tickets), "a ticket was issued twice", safety=True)
            expect(len(tickets) == 60, "some tickets were not issued")

        scenarios(program, system(20), play, runs=1, reducible=True)

    example = run_check(complete, FORGETFUL).counterexample
    assert "operations to 2" in dict(example.summary)["minimized"]
    assert run_check(complete, DURABLE, replaying=example).passed


def test_a_scenario_that_cannot_be_repeated_still_fails_with_its_own_message():
    @checks("1.1", "only the first run fails")
    def once(program):
        runs = []

        def play(run):
            runs.append(run.run(300))
            expect(len(runs) > 1, "the first run")

        scenarios(program, System.of(2, "Office"), play, runs=1)

    verdict = run_check(once, WRONG)
    assert (verdict.status, verdict.what, verdict.counterexample.summary) == ("failed", "the first run", [])


def office_with(**methods):
    return LocalProgram({**WRONG.namespace, "Office": type("Office", (Office,), methods)})


def test_slow_handlers_end_the_search_and_keep_the_failure(monkeypatch):
    monkeypatch.setattr(minimize, "CPU_S_MAX", 0)
    verdict = run_check(transfers, WRONG)
    assert (verdict.what, verdict.counterexample.setup["omitted"]) == ("n2 lacks [701, 702]", [])


def test_a_handler_that_hangs_only_in_a_reduced_run_does_not_replace_the_failure():
    @checks("1.1", "a title")
    def check(program):
        def play(run):
            run.at(50, run.crash, "n2").at(60, run.restart, "n2").run(55)
            if run.is_up("n2"):
                raise NeverReturned  # as the watchdog does
            expect(False, "the first failure")

        scenarios(program, System.of(2, "Office"), play, runs=1, reducible=True)

    verdict = run_check(check, WRONG)
    assert verdict.what == "the first failure"
    assert "crash of n2" in dict(verdict.counterexample.summary)["faults"]


def test_a_program_that_uses_the_random_module_is_shown_in_the_run_that_failed():
    drawn = []

    def on_start(self):
        if self.id == "n1" and not self.storage.get("state"):
            drawn.append(random.random())
        Office.on_start(self)

    @checks("1.1", "a title")
    def check(program):
        def play(run):
            drawn.clear()
            run.run(50)
            seen.append(drawn[0])
            expect(False, "no")

        scenarios(program, System.of(2, "Office"), play, runs=1)

    seen = []
    run_check(check, office_with(on_start=on_start))
    assert len(seen) > 1
    assert len(set(seen)) == 1


def test_a_value_that_cannot_be_formatted_does_not_change_the_verdict():
    def on_start(self):
        Office.on_start(self)
        self.large = (701, 10**5000)  # Python refuses to convert it to a string

    verdict = run_check(transfers, office_with(on_start=on_start))
    assert (verdict.status, verdict.what) == ("failed", "n2 lacks [701, 702]")


def test_an_attribute_that_contains_itself_does_not_hide_the_failure():
    def on_start(self):
        Office.on_start(self)
        self._ring = []
        self._ring.append(self._ring)

    verdict = run_check(transfers, office_with(on_start=on_start))
    assert verdict.what == "n2 lacks [701, 702]"
    assert "crash of n1" in dict(verdict.counterexample.summary)["faults"]


@pytest.mark.parametrize(("is_directed", "faults"), [(True, 2), (False, 1)])
def test_a_directed_run_keeps_the_faults_that_its_message_presupposes(is_directed, faults):
    def scenario(driver):
        driver.run.is_directed &= is_directed
        driver.reboot("n1")
        driver.partition("n1")
        driver.require("a seat arrives after n1 has restarted", lambda: driver.run.observe("n2")["free"])

    check = checks("1.1", "seats arrive")(lambda program: drive(program, System.of(2, "Office"), scenario))
    example = run_check(check, WRONG).counterexample
    assert len(example.setup["summary"]["faults"]) == faults


def test_a_directed_run_loses_the_random_faults_that_it_does_not_need():
    def scenario(driver):
        driver.reboot("n2")
        driver.require("all seats arrive", lambda: len(driver.run.observe("n2")["free"]) == 3, 400)

    def arrive(program):
        drive(program, System.of(2, "Office"), scenario, link=Link(loss=0.7, duplication=0.5))

    summary = run_check(checks("1.1", "seats arrive")(arrive), RIGHT).counterexample.setup["summary"]
    assert summary["faults"][0] == "0 ms: crash of n2, until 0 ms"
    assert summary["minimized"].startswith("from ")
