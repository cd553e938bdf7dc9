"""How runs are evaluated: which state a judge can inspect, and when."""

import pytest
from bugs.bank import TWO_PHASE

from labkit.consistency.linearizability.judgement import Judgement
from labkit.consistency.models import Register
from labkit.nodes.handles.handle import LocalHandle
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.runs.model_checker.search import Bounds, Stage
from labkit.testing import rules
from labkit.testing.model_checking import model_check
from labkit.testing.seeded_runs.random_walks import walks
from labkit.testing.seeded_runs.simulation_testing import scenarios
from labkit.testing.verdict import run_check, run_trial
from labkit.testing.verdicts.assertions import checks
from labkit.testing.verdicts.trials import Trial


class Counter(Node):
    def on_start(self):
        self.boots = 1


class ClosableHandle(LocalHandle):
    """A handle that cannot be observed after it is closed, like that of a node in another process."""

    __slots__ = ("_is_closed",)

    def observe(self):
        return {} if getattr(self, "_is_closed", False) else super().observe()

    def close(self):
        self._is_closed = True


class ClosableProgram(LocalProgram):
    def handle(self, role, id, peers, system, seed):
        return ClosableHandle(self.role(role), id, peers, system, seed)


def test_a_judge_observes_nodes_before_they_are_closed():
    seen = []
    program, system = ClosableProgram({"Counter": Counter}), System.of(1, "Counter")

    def judge(run):
        seen.append(run.observe("n1"))

    scenarios(program, system, lambda run: run.run(5), runs=1, judge=judge)
    walks(program, system, count=1, judge=judge)
    assert seen == [{"boots": 1}, {"boots": 1}]


def test_an_undecided_history_does_not_pass(monkeypatch):
    unknown = Judgement("unknown", "too many operations at once")
    monkeypatch.setattr(rules, "check_linearizable", lambda _history, _model: unknown)

    def function(program):
        judge = rules.linearizable(Register(), "one order explains all")
        scenarios(program, System.of(1, "Counter"), lambda run: run.run(5), runs=1, judge=judge)

    verdict = run_check(checks("1.2", "the title")(function), LocalProgram.of(Counter))
    assert (verdict.status, verdict.what) == ("unknown", "too many operations at once")


def model_check_verdict(bug, stages=(), unreached="", role=None):
    """Return the verdict of model checking two-phase commit, or a single node of class `role`."""
    system = System.of(1, "Role") if role else TWO_PHASE.more["small"].system
    program = LocalProgram({"Role": role}) if role else TWO_PHASE.program(bug)

    def function(_program):
        how = {"derive": TWO_PHASE.more.get("derive", ()), "stages": stages, "unreached": unreached}
        model_check(program, system, Bounds(restarts=1), "a round", **how)

    return run_check(checks("1.2", "the title")(function), program)


NEVER = (Stage(lambda _views: False),)


def test_model_checking_gives_evidence_or_a_counterexample():
    assert "a round: " in model_check_verdict("").evidence
    found = model_check_verdict(next(iter(TWO_PHASE.bugs)))
    assert found.status == "failed"
    assert found.counterexample.steps


def test_an_unreachable_stage_fails_only_if_it_is_required():
    assert model_check_verdict("", NEVER, "nobody can get there").evidence == "nobody can get there"
    assert "model checking skipped: " in model_check_verdict("", NEVER).evidence
    assert model_check_verdict("", NEVER, None).what.startswith("the scenario cannot make progress: ")


@pytest.mark.parametrize("unreached", ["", "nobody can get there", None])
def test_a_goal_that_raises_is_named(unreached):
    verdict = model_check_verdict("", [Stage(bool), Stage(lambda views: views["typo"])], unreached)
    assert verdict.passed == (unreached is not None)
    assert (verdict.evidence or verdict.what).endswith(": the goal of stage 2 raised KeyError: 'typo'")


def test_model_checking_is_skipped_for_states_that_cannot_be_compared():
    class Odd(Node):
        def on_start(self):
            self.asked = (n for n in range(3))

    verdict = model_check_verdict("", role=Odd)
    assert verdict.passed
    assert verdict.evidence.startswith("model checking skipped: ")


def test_a_check_adds_runs_until_the_required_faults_have_occurred():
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
