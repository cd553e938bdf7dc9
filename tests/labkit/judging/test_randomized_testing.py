"""How runs are judged: what a judge may look at, and when."""

from __future__ import annotations

from bugs.bank import TWO_PHASE

from labkit.consistency.linearizability.judgement import Judgement
from labkit.consistency.models import Register
from labkit.judging import rules
from labkit.judging.model_checking import model_check
from labkit.judging.randomized_testing import scenarios, walks
from labkit.judging.verdict import Trial, checks, run_check, run_trial
from labkit.nodes.handle import LocalHandle
from labkit.nodes.node import Node
from labkit.nodes.program import LocalProgram
from labkit.nodes.system import System
from labkit.runs.search import Bounds, Stage


class Counter(Node):
    def on_start(self):
        self.boots = 1


class Mortal(LocalHandle):
    """A node that can be asked nothing once it was let go, like one in another process."""

    __slots__ = ("_is_closed",)

    def observe(self):
        return {} if getattr(self, "_is_closed", False) else super().observe()

    def close(self):
        self._is_closed = True


class MortalProgram(LocalProgram):
    def handle(self, role, id, peers, system, seed):
        return Mortal(self.role(role), id, peers, system, seed)


def test_a_judge_looks_at_nodes_before_they_are_let_go():
    seen = []
    program, system = MortalProgram({"Counter": Counter}), System.of(1, "Counter")

    def judge(run):
        seen.append(run.observe("n1"))

    scenarios(program, system, lambda run: run.run(5), runs=1, judge=judge)
    walks(program, system, count=1, judge=judge)
    assert seen == [{"boots": 1}, {"boots": 1}]


def test_a_history_that_nobody_could_judge_is_no_pass(monkeypatch):
    unknown = Judgement("unknown", "too many operations at once")
    monkeypatch.setattr(rules, "check_linearizable", lambda _history, _model: unknown)

    def function(program):
        judge = rules.linearizable(Register(), "one order explains all")
        scenarios(program, System.of(1, "Counter"), lambda run: run.run(5), runs=1, judge=judge)

    verdict = run_check(checks("1.2", "the title")(function), LocalProgram.of(Counter))
    assert (verdict.status, verdict.what) == ("unknown", "too many operations at once")


def orders_of(bug, stages=(), unreached="", role=None):
    """What a check comes to that goes through all orders of a two-phase commit, or of one `role`."""
    system = System.of(1, "Role") if role else TWO_PHASE.more["small"].system
    program = LocalProgram({"Role": role}) if role else TWO_PHASE.program(bug)

    def function(_program):
        how = {"derive": TWO_PHASE.more.get("derive", ()), "stages": stages, "unreached": unreached}
        model_check(program, system, Bounds(restarts=1), "a round", **how)

    return run_check(checks("1.2", "the title")(function), program)


NEVER = (Stage(lambda _views: False),)


def test_all_orders_are_evidence_or_a_counterexample():
    assert "a round: " in orders_of("").evidence
    found = orders_of(next(iter(TWO_PHASE.bugs)))
    assert found.status == "failed"
    assert found.counterexample.steps


def test_a_story_that_does_not_get_so_far_fails_only_where_it_has_to():
    assert orders_of("", NEVER, "nobody can get there").evidence == "nobody can get there"
    assert "model checking skipped: " in orders_of("", NEVER).evidence
    assert orders_of("", NEVER, None).what.startswith("the scenario cannot make progress: ")


def test_nodes_that_cannot_be_compared_are_left_to_other_checks():
    class Odd(Node):
        def on_start(self):
            self.asked = (n for n in range(3))

    verdict = orders_of("", role=Odd)
    assert verdict.passed
    assert verdict.evidence.startswith("model checking skipped: ")


def test_a_check_plays_on_until_the_faults_that_it_needs_have_happened():
    def play(run):
        run.run(10)
        if run.seed.endswith("/5"):
            run.crash("n1")

    @checks("1.1", "survives")
    def survives(program):
        scenarios(program, System.of(1, "Counter"), play, runs=3, needs=("crash",))

    verdict = run_check(survives, LocalProgram.of(Counter))
    assert verdict.evidence == "6 runs with faults (1 crash)"


def test_a_trial_that_needs_only_the_status_fails_without_a_counterexample():
    class Disagreeing(Node):
        def facts(self):
            yield "leader", self.id

    @checks("1.1", "one leader")
    def one_leader(program):
        scenarios(program, System.of(2, "Disagreeing"), lambda run: run.run(5), runs=1)

    program = LocalProgram({"Disagreeing": Disagreeing})
    full, quick = (run_trial(Trial(one_leader, explains=explains), program) for explains in (True, False))
    assert (full.status, quick.status) == ("failed", "failed")
    assert full.counterexample is not None
    assert quick.counterexample is None
