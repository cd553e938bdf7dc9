"""A check passes by returning. Every other outcome has its own verdict and message."""

import random

import pytest

from labkit.nodes.handles.program import LocalProgram, ProgramError, Unwritten
from labkit.nodes.message import message
from labkit.nodes.node import Client, Node
from labkit.nodes.system import System
from labkit.runs.network import Link
from labkit.testing.node_harness import node_harness
from labkit.testing.seeded_runs.random_walks import walks
from labkit.testing.seeded_runs.simulation_testing import scenarios
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.assertions import checks, expect
from labkit.testing.verdicts.check_types import Check, Undecided


@message
class Add:
    n: int


@message
class Total:
    n: int


class Adder(Node):
    """Keeps a total, which a crash loses, and states as a fact that the total is never negative."""

    def on_start(self):
        self.total = 0

    def on_message(self, source, message):
        match message:
            case Add():
                self.total += message.n
                self.send(source, Total(self.total))
            case _:
                super().on_message(source, message)

    def facts(self):
        yield ("total of", self.id, "at least"), 0 if self.total >= 0 else -1


class Asker(Client):
    def on_start(self):
        self.pending = None

    def on_invoke(self, operation):
        self.pending = operation
        self.send(self.peers[0], Add(operation.value))

    def on_message(self, source, message):
        if self.pending:
            self.complete(self.pending, message.n)
            self.pending = None


PROGRAM = LocalProgram.of(Adder, Asker)
SYSTEM = System.of(1, "Adder", client="Asker", workload={"c1": [("add", None, 2), ("add", None, -5)]})


def verdict_of(function, **how):
    return run_check(checks("1.2", "the title", source="the paper")(function), PROGRAM, **how)


def test_a_check_that_returns_passes():
    assert verdict_of(lambda program: None).passed


@pytest.mark.parametrize(
    ("raised", "status", "what"),
    [
        (Unwritten("Exercise 1.2: write it"), "unwritten", "not written yet"),
        (Unwritten("Exercise 1.1: write it"), "waits", "waits for 1.1"),
        (ProgramError("there is no function"), "failed", "there is no function"),
        (Undecided("too concurrent to judge"), "unknown", "too concurrent to judge"),
        (StopIteration(), "failed", "a value that this check cannot interpret"),
        (TypeError("int and str"), "failed", "a value that this check cannot interpret"),
    ],
)
def test_each_exception_maps_to_a_verdict(raised, status, what):
    def function(program):
        raise raised

    verdict = verdict_of(function)
    assert verdict.status == status
    assert what in verdict.what
    assert not verdict.passed


def missing_name(program):
    return undefined  # noqa: F821


BROKEN_CHECKS = [
    missing_name,
    lambda program: random.dice(),
    lambda program: node_harness(program, "Adder").delivers,
    lambda program: node_harness(program, "Adder", client="c1"),
    lambda program: node_harness(program),
    lambda program: Add(),
]


@pytest.mark.parametrize("broken", BROKEN_CHECKS)
def test_a_bug_in_the_check_does_not_reject_the_answer(broken):
    verdict = verdict_of(broken)
    assert (verdict.status, verdict.rejects) == ("unknown", False)
    assert "the check itself crashed in test_verdict.py, line " in verdict.what
    assert verdict.what.endswith("this is not a bug in your code")


MALFORMED_ANSWERS = {
    "got None, expected an object with the attribute 'text'": lambda answer: answer.text,
    "TypeError: cannot unpack": lambda answer: [left for left, right in answer or [None]],
    "missing 1 required positional argument": lambda answer: Add(*(answer or ())),
}


@pytest.mark.parametrize("told", MALFORMED_ANSWERS)
def test_a_malformed_answer_fails_but_does_not_count_as_a_rejection(told):
    verdict = verdict_of(lambda program: MALFORMED_ANSWERS[told](None))
    assert (verdict.status, verdict.rejects) == ("failed", False)
    assert told in verdict.what


def test_expect_fails_with_its_message_and_the_steps_so_far():
    def function(program):
        node = node_harness(program, "Adder", clients=("c1",))
        node.deliver("c1", Add(3))
        expect(node.sent_to("c1", Total).n == 4, "3 is not 4")

    verdict = verdict_of(function)
    assert (verdict.status, verdict.what) == ("failed", "3 is not 4")
    (told,) = verdict.counterexample.steps
    assert told.changes == (("total", "0", "3"),)
    assert told.sent == ("sends c1 Total(3)",)


def counterexample_of(function):
    return verdict_of(function).counterexample


@pytest.mark.slow
def test_repeated_steps_are_collapsed():
    def add_up(program):
        node = node_harness(program, "Adder", clients=("c1",))
        for _ in range(1_000):
            node.deliver("c1", Add(1))
        expect(False, "that was enough")

    found = counterexample_of(add_up)
    assert (len(found.steps), found.events) == (2, 1_000)
    first, last = found.steps
    assert first.details == ["total 0→1", "sends c1 Total(1)", "then 998 more steps of this kind, not shown"]
    assert last.details == ["total 999→1000", "sends c1 Total(1000)"]


def test_only_the_failing_case_is_shown():
    def cases(program):
        for add in (3, 4, 5):
            node = node_harness(program, "Adder", clients=("c1",))
            node.deliver("c1", Add(add))
            expect(node.sent_to("c1", Total).n < 5, "too much")

    assert [told.changes for told in counterexample_of(cases).steps] == [(("total", "0", "5"),)]


def test_communicating_nodes_form_one_case_and_reused_storage_counts_as_a_restart():
    def together(program):
        for _ in range(2):
            one, other = (node_harness(program, "Adder", id, clients=("c1", "n2")) for id in ("n1", "n2"))
            other.deliver("c1", Add(1))
            one.deliver("n2", Add(2))
        one.storage["kept"] = 1
        node_harness(program, "Adder", "n1", clients=("c1",), storage=one.storage).deliver("c1", Add(9))
        expect(False, "no")

    assert [str(told.step) for told in counterexample_of(together).steps] == [
        "c1 → n2  Add(1)", "n2 → n1  Add(2)", "n1 crashes and restarts", "c1 → n1  Add(9)"
    ]  # fmt: skip


def test_the_harness_names_the_missing_message():
    def function(program):
        node_harness(program, "Adder", clients=("c1",)).sent_to("c1", Total)

    assert verdict_of(function).what == "n1 sent no Total to c1"


def test_an_operation_that_ends_twice_fails_the_check():
    class Hasty(Client):
        def on_invoke(self, operation):
            self.complete(operation, 1)
            self.complete(operation, 2)

    def function(_program):
        node_harness(LocalProgram.of(Hasty), "Hasty", "c1").invoke("add", None, 2)

    verdict = verdict_of(function)
    assert verdict.status == "failed"
    assert "end each operation only once" in verdict.what


def test_the_harness_lists_the_pending_timers():
    assert (
        "the check cannot fire n1's timer 'x'; pending timers: none"
        in verdict_of(lambda p: node_harness(p, "Adder").fire("x")).what
    )


def test_an_exception_in_a_handler_is_a_failure_with_its_traceback():
    def function(program):
        node_harness(program, "Adder", clients=("c1",)).deliver("c1", Total(1))

    assert "its on_message has no case for Total" in verdict_of(function).what


def test_a_random_walk_finds_a_violated_fact_and_a_short_counterexample():
    verdict = verdict_of(lambda program: walks(program, SYSTEM, count=20))
    assert verdict.status == "failed"
    assert verdict.what == "total of n1 at least is first 0 and then -1, according to n1"
    assert len(verdict.counterexample.steps) == 2, "the first call is not needed"


def test_a_scenario_finds_the_same_counterexample_each_time():
    def function(program):
        scenarios(program, SYSTEM, lambda run: run.run(1000), runs=3)

    first, second = verdict_of(function), verdict_of(function)
    assert first.counterexample.name == second.counterexample.name


def test_a_check_whose_required_faults_never_occur_is_not_exercised():
    system = System.of(1, "Adder", client="Asker", workload={"c1": [("add", None, 2)]})

    def function(program):
        scenarios(program, system, lambda run: run.run(1000), runs=3, needs=("loss", "crash"))

    verdict = verdict_of(function)
    assert (verdict.status, verdict.passed) == ("not exercised", False)
    assert "never occurred: lost messages, crashes" in verdict.what


def test_budgets_scale_the_number_of_schedules():
    system = System.of(1, "Adder", client="Asker", workload={"c1": [("add", None, 2)]})

    def function(program):
        scenarios(program, system, lambda run: run.run(1000), runs=40, link=Link(loss=0.1))

    assert verdict_of(function, budget="small").evidence.startswith("10 runs")
    assert verdict_of(function, budget="public").evidence.startswith("40 runs")


def test_a_different_seed_runs_different_schedules():
    def function(program):
        scenarios(program, SYSTEM, lambda run: expect(False, f"{run.run(20).trace.digest()}"), runs=1)

    assert verdict_of(function, seed="a").what != verdict_of(function, seed="b").what
    assert verdict_of(function, seed="a").what == verdict_of(function, seed="a").what


class Late(Node):
    """Violates its invariant based on the clock alone, so no untimed schedule can expose it."""

    def on_start(self):
        self.set_timer("t", 10)

    def on_timer(self, name):
        assert self.now_ms < 250, "late"
        self.set_timer("t", 10)


def test_a_timing_dependent_failure_is_shown_as_an_excerpt_and_replays_in_full():
    program = LocalProgram({"Late": Late})
    check = Check("1.1", "never late", lambda p: scenarios(p, System.of(1, "Late"), lambda run: run.run(500)))
    found = run_check(check, program).counterexample
    assert "1 step (an excerpt of 26)" in found.text()
    assert run_check(check, program, replaying=found).status == "failed", "nothing has been mended"


def test_the_global_random_generator_is_seeded_for_a_check_and_restored_afterwards():
    def function(_):
        expect(False, str(random.random()))

    random.seed(1)
    first = verdict_of(function).what
    after = random.random()
    random.seed(1)
    assert random.random() == after, "a check leaves the notebook's dice alone"
    assert verdict_of(function).what == first


def test_a_scenario_that_does_not_advance_time_is_not_exercised():
    verdict = verdict_of(lambda p: scenarios(p, SYSTEM, lambda run: None, runs=2))
    assert verdict.status == "not exercised"
    assert "run.run(until_ms)" in verdict.what
