"""Rules that drop or hold chosen messages, and goals that a scenario drives a run to."""

import json
import random

import pytest

from labkit import Link, Node, Simulation, System, checks, expect, message, reach, scenarios
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.runs.simulator.script import link_of
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.testing.reproduce import reproduce
from labkit.testing.verdict import run_check, run_trial
from labkit.testing.verdicts.trials import Trial


@message
class Count:
    value: int


class Counter(Node):
    """n1 announces a counter every 20 ms and saves it too late. The others keep the last value to arrive."""

    def on_start(self):
        self.value, self.seen = self.storage.get("value", 0), []
        if self.id == "n1":
            self.set_timer("tick", 20)

    def on_timer(self, name):
        self.value += 1
        print("a print is not an effect")
        self.broadcast(Count(self.value))
        self.storage.save(value=self.value)
        self.set_timer("tick", 20)

    def on_message(self, source, message):
        self.value = message.value
        self.seen.append(message.value)


PROGRAM, SYSTEM = LocalProgram.of(Counter), System.of(3, "Counter")


def second_to_n2(source, destination, message):
    return destination == "n2" and message.value == 2


def seen(run, id):
    return list(run.observe(id)["seen"])


def test_a_drop_rule_loses_only_the_selected_messages_until_it_is_lifted():
    run = Simulation(PROGRAM, SYSTEM).run(40)  # the second count is already in flight
    rule = run.drop(lambda source, destination, message: destination == "n2")
    run.run(75)
    rule.release()
    run.run(95)
    assert (seen(run, "n2"), seen(run, "n3")) == ([1, 4], [1, 2, 3, 4])
    assert rule.messages == [("n1", "n2", Count(2)), ("n1", "n2", Count(3))]


@pytest.mark.parametrize(("copy", "expected"), [(False, [1, 3, 2, 4]), (True, [1, 2, 3, 2, 4])])
def test_a_held_message_arrives_once_when_it_is_released(copy, expected):
    run = Simulation(PROGRAM, SYSTEM)
    rule = run.hold(second_to_n2, copy=copy)
    run.at(75, rule.release).at(76, rule.release).run(95)
    assert seen(run, "n2") == expected


def test_a_released_message_is_still_subject_to_cut_links_and_other_rules():
    run = Simulation(PROGRAM, SYSTEM)
    first = run.hold(lambda source, destination, message: message.value == 2)
    run.run(55).cut("n1", "n3")
    second = run.hold(second_to_n2)
    first.release()
    run.run(56).heal()
    assert (seen(run, "n2"), seen(run, "n3")) == ([1], [1])
    second.release()
    assert seen(run.run(57), "n2") == [1, 2]


def test_a_rule_does_not_change_when_other_messages_arrive():
    def arrivals(run):
        return [
            event.time_us for event in run.run(200).trace if event.kind == "deliver" and event.data.value > 2
        ]

    directed = Simulation(PROGRAM, SYSTEM, seed=3)
    directed.at(55, directed.hold(second_to_n2).release)
    assert arrivals(directed) == arrivals(Simulation(PROGRAM, SYSTEM, seed=3))


def test_a_crash_after_a_send_loses_the_later_effects_and_happens_once():
    run = Simulation(PROGRAM, SYSTEM)
    rule = run.crash_after_sending(None, second_to_n2)
    run.run(60).restart("n1")
    run.run(95)
    assert rule.node == "n1"
    assert (seen(run, "n2"), seen(run, "n3")) == ([1, 2, 2], [1, 2])
    assert run.is_up("n1")


class Ledger(Node):
    """Saves once at its first tick, and three times at each later one."""

    def on_start(self):
        self.set_timer("tick", 20)

    def on_timer(self, name):
        tick = self.storage.get("a", 0) + 1
        for field in "a" if tick == 1 else "abc":
            self.storage.save(**{field: tick})
        self.set_timer("tick", 20)


@pytest.mark.parametrize(
    ("saves", "stored"), [(1, {"a": 2}), (2, {"a": 2, "b": 2}), (3, {"a": 3, "b": 3, "c": 3})]
)
def test_a_crash_between_saves_waits_for_a_handler_with_more_saves(saves, stored):
    run = ScriptedSimulation(Ledger, System.of(2, "Ledger"))
    rule = run.crash_between_saves("n2", saves)
    run.run(70)
    assert run.storage("n2") == stored
    assert rule.node == (None if saves == 3 else "n2")
    assert run.is_up("n1")


def test_invalid_rules_are_rejected():
    with pytest.raises(ValueError, match="pass 1 or more"):
        Simulation(PROGRAM, SYSTEM).crash_between_saves("n1", 0)
    with pytest.raises(ValueError, match="FIFO"):
        Simulation(PROGRAM, System.of(3, "Counter", fifo=True)).hold(second_to_n2)
    with pytest.raises(ValueError, match="no node 'n9'"):
        Simulation(PROGRAM, SYSTEM).crash_after_sending("n9", second_to_n2)


@pytest.mark.parametrize("seed", range(30))
def test_a_script_repeats_a_run_with_rules_without_their_predicates(seed):
    chance, link = random.Random(seed), Link(loss=0.1, duplication=0.1)
    run, rules = ScriptedSimulation(PROGRAM, SYSTEM, seed=seed, link=link), []
    for _ in range(12):
        step = chance.randint(1, 3)

        def selects(source, destination, message, step=step):
            return message.value % step == 0

        match chance.randrange(6):
            case 0:
                rules.append(run.drop(selects))
            case 1 | 2:
                rules.append(run.hold(selects, copy=chance.random() < 0.5))
            case 3:
                run.crash_after_sending("n1", selects)
            case _ if rules:
                rules.pop(chance.randrange(len(rules))).release()
        run.run(run.now_ms + chance.choice([0, 20, 50])).restart("n1")
    script = json.loads(json.dumps(run.script()))
    again = ScriptedSimulation(PROGRAM, SYSTEM, seed=seed, link=link_of(script))
    again.follow(script, PROGRAM.classes)
    assert again.trace.rows == run.trace.rows


def check_of(play, **options):
    @checks("1.1", "the counter never decreases")
    def never_decreases(program):
        scenarios(program, SYSTEM, play, runs=2, **options)

    return never_decreases


def late_count(run):
    run.drop(lambda source, destination, message: destination == "n3", "counts for n3")
    rule = run.run(5).hold(second_to_n2, "the second count")
    reach(run, "n2 has count 3", lambda: run.observe("n2").get("value") == 3, within_ms=100)
    rule.release()
    run.run(run.now_ms + 1)
    expect(run.observe("n2")["value"] >= 3, "n2's counter decreased", safety=True)


def test_a_failure_lists_only_the_rules_that_it_needs_and_can_be_reproduced_without_its_check():
    found = run_check(check_of(late_count), PROGRAM).counterexample
    (fault,) = found.setup["summary"]["faults"]
    assert fault.startswith("5 ms: holding back the second count (1 Count), until 6")
    saved = Counterexample.from_encoded(json.loads(json.dumps(found.encoded())), PROGRAM.classes)
    trace = reproduce(None, PROGRAM, saved).trace
    assert [e.data.value for e in trace if (e.kind, e.node) == ("deliver", "n2")] == [1, 3, 2]
    assert [e.data.value for e in trace if (e.kind, e.node) == ("deliver", "n3")][:2] == [1, 2]


def out_of_reach(run):
    reach(run, "a first count", lambda: run.observe("n2").get("value"), within_ms=100)
    reach(run, "count 99", lambda: run.observe("n2").get("value") == 99, within_ms=100)
    expect(False, "this is not reached")


def test_a_missed_goal_is_reported_but_is_no_failure():
    current = Trial(check_of(out_of_reach))
    verdict = run_trial(current, PROGRAM)
    assert verdict.passed
    assert verdict.evidence.endswith("2 of 4 goals reached; some goals not exercised: count 99")
    assert current.goals == {("a first count", True): 2, ("count 99", False): 2}


@pytest.mark.parametrize(("safety", "status"), [(True, "failed"), (False, "passed")])
def test_after_a_missed_goal_only_safety_is_checked(safety, status):
    check = check_of(out_of_reach, judge=lambda run: Violation("a rule", "it is violated", safety=safety))
    assert run_check(check, PROGRAM).status == status


def test_a_violation_before_a_goal_is_reached_fails_the_check():
    def one_value(event):
        return [("count", event.data.value)] if event.kind == "send" else []

    assert run_check(check_of(out_of_reach, derive=[one_value]), PROGRAM).status == "failed"
