"""Lab 29: its checks fit several designs, its points follow the order of work, and its reports are clear."""

import re
from dataclasses import replace

import pytest

from grading.authoring.answers import read_answers
from grading.authoring.edits import apply_edits
from grading.untrusted.judge import judging
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.card import as_html
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check, run_trial
from labkit.testing.verdicts.trials import Trial
from tests.labs.lab29_mistakes import MISTAKES, PAXOS, RAFT, ROLES, ROTATING
from tests.labs.loaded_labs import lab_of, unloading_programs

pytestmark = pytest.mark.slow

LAB = lab_of("29")


@pytest.fixture(autouse=True)
def _unloaded():
    with unloading_programs():
        yield


def stored(file, name):
    return next(answer for answer in read_answers(LAB, LAB.own / file) if answer.name == name)


def edited(design, edits):
    """Return a design of right.py with edits, in its class or else in the shared code."""
    answer = stored("right.py", design)
    shared, own = answer.sections
    for old, new in edits:
        if old in own.source:
            own = replace(own, source=apply_edits(own.source, [(old, new)]))
        else:
            shared = replace(shared, source=apply_edits(shared.source, [(old, new)]))
    return replace(answer, sections=(shared, own))


def load(answer):
    loaded = answer.bundle(LAB).load()
    return LocalProgram(loaded.namespace), {check.name: check for check in LAB.checks_over(loaded.given)}


def verdicts(answer, budget="small"):
    program, checks = load(answer)
    return (run_trial(Trial(check, budget=budget, explains=False), program) for check in checks.values())


def points(name):
    return sum(verdict.check.points for verdict in verdicts(stored("wrong.py", name)) if verdict.passed)


@pytest.mark.parametrize(("name", "design", "edits"), MISTAKES, ids=[name for name, _, _ in MISTAKES])
def test_a_mistake_in_another_design_violates_a_stated_property(name, design, edits):
    failure = next((verdict for verdict in verdicts(edited(design, edits)) if not verdict.passed), None)
    assert failure is not None, name
    assert "and later" in failure.what or "did not complete within 5,000 ms" in failure.what


THIRD_ROUND_TRIP = [
    ("self.to_all(Prepare(self.ballot))", "self.pongs = set()\n        self.to_all(Ping(self.ballot))"),
    (
        "case Prepare(ballot) if",
        """case Ping(ballot):
                self.send(source, Pong(ballot))
            case Pong(ballot) if ballot == self.ballot and not self.is_majority(self.pongs):
                self.pongs.add(source)
                if self.is_majority(self.pongs):
                    self.to_all(Prepare(ballot))
            case Prepare(ballot) if""",
    ),
    (
        "class Vote:",
        "class Ping:\n    ballot: tuple\n@message\nclass Pong:\n    ballot: tuple\n@message\nclass Vote:",
    ),
]


def test_the_schedules_adapt_to_a_design_with_three_round_trips():
    assert all(verdict.passed for verdict in verdicts(edited(PAXOS, THIRD_ROUND_TRIP)))
    (mistake,) = (edits for name, _, edits in MISTAKES if name == "accepts before saving")
    found = verdicts(edited(PAXOS, THIRD_ROUND_TRIP + mistake))
    assert next(one for one in found if not one.passed).check.name == "agrees_despite_crashes"


def test_a_promise_to_itself_needs_no_save_if_a_server_calls_its_own_acceptor_first():
    # That acceptor then saves the ballot before the proposer sends any Accept.
    answer = stored("wrong.py", "calls its own acceptor last, and does not save its promise to itself")
    last, first = "(*self.peers, self.id)", "(self.id, *self.peers)"
    sections = tuple(replace(one, source=one.source.replace(last, first)) for one in answer.sections)
    assert all(verdict.passed for verdict in verdicts(replace(answer, sections=sections)))


def test_a_safe_design_that_stalls_earns_more_than_one_that_loses_a_promise():
    names = ("never answers", "does not save the promise", "never retries", "waits for all servers")
    assert [points(name) for name in names] == [0, 11, 13, 14]


def test_a_bug_that_needs_no_crash_loses_the_points_of_both_agreement_checks():
    found = verdicts(stored("wrong.py", "counts acceptances of an earlier ballot"))
    failed = {verdict.check.name for verdict in found if not verdict.passed}
    assert {"agrees_despite_lost_messages", "agrees_despite_crashes"} <= failed


def test_the_grader_repeats_exactly_the_runs_of_the_notebook():
    assert {check.name for check in LAB.checks if check.fixed_seed} == LAB.public
    assert len(LAB.checks) == len(LAB.public)
    answer = stored("right.py", "a rotating coordinator")
    notebook, grader = ([one.evidence for one in verdicts(answer, budget)] for budget in ("public", "hidden"))
    assert notebook == grader
    assert "a search with a budget of 250,000 calls" in notebook[4]
    assert "1,600 schedules with crashes" in notebook[4]


@pytest.mark.parametrize(
    "name",
    [
        "does not save the promise",
        "accepts before saving",
        "calls its own acceptor last, and does not save its promise to itself",  # its diagram is crowded
    ],
)
def test_the_first_screen_of_a_report_has_both_decisions_and_the_crash(name):
    program, checks = load(stored("wrong.py", name))
    verdict = run_check(checks["agrees_despite_crashes"], program)
    example = verdict.counterexample
    assert len(example.named_steps) == 2
    assert all("sent Decided(" in claim for claim in example.named_steps.values())
    assert "had crashed" in verdict.what

    (crash,) = (n for n, one in example.numbered() if one.step.kind == "start" or one.step.cut is not None)
    first_screen = as_html(Report("29.1", (verdict,))).partition('<div class="lk-next"')[0]
    for number in crash, *example.named_steps:
        assert f"Step {number}<" in first_screen


def test_a_report_without_a_crash_mentions_none():
    program, checks = load(stored("wrong.py", "adopts the value of the lowest ballot"))
    verdict = run_check(checks["agrees_despite_lost_messages"], program)
    assert "and later" in verdict.what
    assert "crash" not in verdict.what


# -- Termination ----------------------------------------------------------------------------------

IGNORES_LOW_BALLOTS = [("self.send(source, TooLow(self.promised[0]))", "pass")]
STALLS = {
    "Paxos ignores low ballots": (PAXOS, IGNORES_LOW_BALLOTS),
    "Paxos without timers ignores low ballots": ("Paxos without timers", IGNORES_LOW_BALLOTS),
    "an acceptor object ignores low ballots": (
        ROLES,
        [("self.node.send(source, Refusal(self.number))", "pass")],
    ),
    "Raft ignores a vote request of an old term": (
        RAFT,
        [("AskVote):\n            self.reject_if_stale(source, message)", "AskVote):")],
    ),
    "a coordinator ignores old views": (
        ROTATING,
        [("self.send(source, Estimate(self.view, self.stamp, self.value))", "pass")],
    ),
    "a view's timeout grows slowly, but without limit": (
        ROTATING,
        [('"view", 200', '"view", 200 + 10 * view')],
    ),
}


@pytest.mark.parametrize("name", STALLS)
def test_a_design_that_stalls_after_long_faults_fails_termination(name):
    program, checks = load(edited(*STALLS[name]))
    verdict = run_trial(Trial(checks["terminates_after_crashes"], explains=False), program)
    assert "did not complete within 5,000 ms" in verdict.what


def test_an_era_with_two_halves_exposes_a_quorum_that_is_too_small_for_four_servers():
    program, checks = load(edited(PAXOS, [("> (len(self.peers) + 1) // 2", "> len(self.peers) // 2")]))
    assert "and later" in run_trial(Trial(checks["terminates_after_crashes"], explains=False), program).what


def test_the_report_of_a_stall_shows_the_rounds_that_climb_in_vain():
    program, checks = load(edited(PAXOS, IGNORES_LOW_BALLOTS))
    verdict = run_check(checks["terminates_after_lost_messages"], program)
    first, second, last = map(int, re.findall(r"Prepare\(\((\d+),", verdict.what))
    assert first + 1 == second < last - 20
    assert "It received nothing from them." in verdict.what

    replayed = run_check(checks["terminates_after_lost_messages"], program, replaying=verdict.counterexample)
    assert replayed.what == verdict.what


CRASH_AT_START = ['[0,6,"crash",["n3"],[]]', '[0,6,"invoke",["c1","propose",null,"Ana"],[]]']
PARTITION = ['[0,0,"partition",[["n3","c3"],["n1","n2","c1","c2"]],[]]']
PARTITION += [f'[0,0,"invoke",["{client}","propose",null,"Ana"],[]]' for client in ("c3", "c1")]
LOST_DECISION = ['[0,0,"invoke",["c1","propose",null,"Ana"],[]]', '[100000,0,"heal",[],[]]']


@pytest.mark.parametrize(
    ("name", "script"),
    [
        ("waits for all servers", {"calls": CRASH_AT_START}),
        ("waits for all servers", {"calls": PARTITION}),
        ("sends the decision only once", {"calls": LOST_DECISION, "fates": '[["n1","c1",1,"drop"]]'}),
    ],
    ids=["crash", "partition", "lost decision"],
)
def test_a_stall_of_a_scenario_that_the_check_does_not_have_replays_from_its_faults(name, script):
    program, checks = load(stored("wrong.py", name))
    check = checks["terminates_after_lost_messages"]
    example = run_check(check, program, minimize=False).counterexample
    script = {**script, "calls": [*script["calls"], '[5100000,0,"end",[],[]]']}
    saved = replace(example, seed="public/1/0", setup={**example.setup, "experiment": 1, "script": script})
    assert run_check(check, program, replaying=saved).what.startswith("c1: propose('Ana') did not complete")

    program, checks = load(stored("right.py", "Paxos with random backoff"))
    assert run_check(checks[check.name], program, replaying=saved).passed


# -- The search -----------------------------------------------------------------------------------

HEARTBEATS = "Raft with heartbeats and forwarding"
SAVE_AND_ACKNOWLEDGE = "self.persist()", "self.send(source, EntryAppended(self.term))"
MISSED_BY_SCRIPTS = {
    "a fast vote after a promise": ("Fast Paxos", [(" and self.promised == 0", "")]),
    "a leader does not save its own entry": (
        HEARTBEATS,
        [("self.entry[1] or value)\n        self.persist()", "self.entry[1] or value)")],
    ),
    "a follower acknowledges before saving": (
        HEARTBEATS,
        [(f"\n{' ' * 20}".join(SAVE_AND_ACKNOWLEDGE), "; ".join(reversed(SAVE_AND_ACKNOWLEDGE)))],
    ),
}
SEARCHING = "agrees_despite_crashes"


@pytest.mark.parametrize("name", MISSED_BY_SCRIPTS)
def test_the_search_finds_a_disagreement_that_replays(name):
    design, edits = MISSED_BY_SCRIPTS[name]
    program, checks = load(edited(design, edits))
    verdict = run_check(checks[SEARCHING], program)
    example = verdict.counterexample
    assert "/search-" in example.seed
    assert all("sent Decided(" in claim for claim in example.named_steps.values())
    assert len(example.named_steps) == 2
    assert run_check(checks[SEARCHING], program, replaying=example).what == verdict.what

    program, checks = load(stored("right.py", design))
    assert run_check(checks[SEARCHING], program, replaying=example).passed


def test_a_coordinator_that_counts_an_estimate_of_an_earlier_view_is_rejected():
    counts_old_estimates = [(">= self.view:", ">= self.view or isinstance(message, Estimate):")]
    program, checks = load(edited(ROTATING, counts_old_estimates))
    assert "and later" in run_trial(Trial(checks[SEARCHING], explains=False), program).what


def test_the_search_finds_the_same_counterexample_in_the_graders_processes():
    # Those have another hash seed, and the check sees only stand-ins for their message classes.
    bundle = edited(*MISSED_BY_SCRIPTS["a follower acknowledges before saving"]).bundle(LAB)
    examples = []
    for host, budget in ("local", "public"), ("process", "hidden"):
        with judging(LAB, host) as judge:
            (verdict,) = judge.verdicts(bundle, {SEARCHING}, lambda _: "public", budget)
        examples.append(verdict.counterexample)
    notebook, grader = examples
    assert "/search-" in notebook.seed
    assert (grader.name, grader.events) == (notebook.name, notebook.events)
