"""The report of a message storm shows its cycle, and a violated safety property takes precedence."""

import json
from dataclasses import replace

import pytest

from labkit import Node, System, Violation, checks, message, scenarios
from labkit.nodes.facts import STORM
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.reports.run_summary import FAULTS, STATE_THEN
from labkit.testing.display.card import as_html
from labkit.testing.display.report import Report
from labkit.testing.reproduce import reproduce
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.storm_ordering import safety_first, seeks_cause_of_storm


@message
class Probe:
    index: int
    request_id: int


@message
class Answer:
    index: int
    success: bool


class Replica(Node):
    """n2 forgets its log in a crash. n1 then backs off to the index that it counts as matched, forever."""

    def on_start(self):
        self.length, self.requests, self.match = 0, 0, {}
        if self.id == "n1":
            self.set_timer("write", 50)

    def on_timer(self, name):
        self.set_timer("write", 50)
        self.length += 1
        self.probe(self.length + 2 * (self.length > 3))

    def probe(self, index):
        self.requests += 1
        self.send("n2", Probe(index, self.requests))

    def on_message(self, source, message):
        if isinstance(message, Probe):
            success = message.index == self.length + 1
            self.length += success
            self.send(source, Answer(message.index, success))
        elif message.success:
            self.match[source] = message.index
        else:
            self.probe(max(self.match[source], message.index - 1))


def play(run):
    run.events_max = 2_000
    run.at(180, run.crash, "n2").at(190, run.restart, "n2").at(500, run.set_clock, "n1").run(60_000)
    run.crash("n1")


def storm(judge=None, node=Replica, **options):
    check = checks("1.1", "replicates")(
        lambda program: scenarios(program, System.of(2, node.__name__), play, runs=1, judge=judge)
    )
    return run_check(check, LocalProgram.of(node), **options)


@pytest.mark.parametrize("budget", ["public", "hidden"])
def test_a_storm_shows_its_cycle_once_with_the_faults_before_it_and_the_state_then(budget):
    verdict = storm(budget=budget)
    summary, *cycle = verdict.what.splitlines()
    example, rows = verdict.counterexample, dict(verdict.counterexample.summary)
    assert cycle == ["n1 → n2  Probe(3, 7)", "n2 → n1  Answer(3, False)"]
    first, last = (step for step in example.steps if step.note.startswith("CYCLE"))
    assert "stopped after 2,000 events" in summary
    assert f"began at step {first.number}, at {first.at_ms:.0f} ms" in summary
    assert (last, example.events) == (example.steps[-1], 2_000)
    assert rows[FAULTS] == "180 ms: crash of n2, until 190 ms"
    assert "n1: match['n2'] = 3" in rows[STATE_THEN]
    assert "n2: requests = 0; length = 0; match = {}" in rows[STATE_THEN]
    assert "match['n2'] 2→3" in example.text()
    for shown in str(report := Report("1.1", (verdict,))), as_html(report):
        assert all(part in shown for part in (cycle[1], "handlers in the cycle", "length = 0"))


@pytest.mark.slow
def test_a_saved_storm_replays_and_opens_at_its_cycle():
    verdict, program = storm(), LocalProgram.of(Replica)
    saved = Counterexample.from_encoded(
        json.loads(json.dumps(verdict.counterexample.encoded())), program.classes
    )
    again = reproduce(verdict.check, program, saved)
    assert (again.violation.rule, again.verdict.counterexample.name) == (STORM, saved.name)
    assert again.trace[again.focus].data == Probe(3, 7)


class Spinner(Node):
    def on_start(self):
        self.set_timer("poll", 0.01)

    def on_timer(self, name):
        self.on_start()


def test_a_storm_of_timers_shows_the_timer():
    (cycle,) = storm(node=Spinner).what.splitlines()[1:]
    assert cycle.endswith("timer 'poll' fires")


class Bouncer(Node):
    """n1 and n2 forward a probe to each other forever, and report it to their peers each time."""

    reports = 2

    def on_start(self):
        if self.id == "n1":
            self.send("n2", Probe(0, 0))

    def on_message(self, source, message):
        if isinstance(message, Probe):
            self.send(source, message)
            for index in range(self.reports):
                self.broadcast(Answer(index, success=True))


@pytest.mark.parametrize("reports", [2, 9])
def test_a_message_loop_that_also_broadcasts_shows_its_cycle(reports):
    def until_the_limit(run):
        run.events_max = 2_000
        run.run(60_000)

    node = type("Bouncer", (Bouncer,), {"reports": reports})
    check = checks("1.1", "forwards")(
        lambda program: scenarios(program, System.of(2, "Bouncer"), until_the_limit, runs=1)
    )

    what = run_check(check, LocalProgram.of(node)).what

    assert [line.count("Probe(") for line in what.splitlines()[1:]] == [1, 1]
    assert "Answer" not in what


@pytest.mark.slow
@pytest.mark.parametrize(("safety", "rule"), [(True, "no lost write"), (False, STORM)])
def test_a_storm_does_not_hide_a_safety_violation_in_the_same_run(safety, rule):
    def judge(run):
        is_lost = run.now_us and run.faults["restart"]
        return Violation("no lost write", "n2 lost a write", safety=safety) if is_lost else None

    assert storm(judge, minimize=False).counterexample.rule == rule


def test_a_safety_violation_is_shown_before_a_storm_and_other_failures_keep_their_order():
    stormy = storm()
    passed = Verdict(stormy.check, "passed")
    stalled = replace(stormy, counterexample=replace(stormy.counterexample, rule="progress"))
    unsafe = replace(stormy, counterexample=replace(stormy.counterexample, rule="agreement", is_unsafe=True))
    assert safety_first([passed, stormy, stalled, unsafe]) == [passed, unsafe, stormy, stalled]
    assert safety_first([stalled, stormy, unsafe]) == [stalled, stormy, unsafe]
    assert safety_first([stormy, stalled]) == [stormy, stalled]
    assert seeks_cause_of_storm([passed, stormy, stalled])
    assert not any(map(seeks_cause_of_storm, ([passed], [stalled, stormy], [stormy, unsafe])))


@message
class Copy:
    index: int


class Resender(Node):
    """n2 probes n1 at a healthy rate, while n1 resends its whole log for each write."""

    uses_timer = True

    def on_start(self):
        if self.id == "n2":
            self.on_timer("probe")
        else:
            for length in range(1, 100):
                self.set_timer(("write", length), 10 * length)

    def on_timer(self, name):
        if name == "probe":
            self.send("n1", Probe(0, 0))
        else:
            for index in range(name[1]):
                self.send("n2", Copy(index))

    def on_message(self, source, message):
        if isinstance(message, Probe):
            self.send(source, Answer(0, success=True))
        elif isinstance(message, Answer) and self.uses_timer:
            self.set_timer("probe", 10)
        elif isinstance(message, Answer):
            self.on_timer("probe")


@pytest.mark.parametrize("uses_timer", [True, False])
def test_a_healthy_heartbeat_is_not_named_as_the_cause_of_a_storm(uses_timer):
    what = storm(node=type("Resender", (Resender,), {"uses_timer": uses_timer})).what
    assert "are Copy" in what
    assert "cycle" not in what
