"""Every seeded bug is found, even without the nodes' own facts, and correct versions pass."""

import os
from functools import cache
from statistics import median

import pytest
from bugs.bank import BUGS, PAXOS, PRIMARY_BACKUP, PROTOCOLS, QUORUM, RAFT, RPC, TWO_PHASE

from labkit.runs.model_checker.frozen import NotComparable
from labkit.runs.model_checker.search import search
from labkit.testing import randomized_testing
from labkit.testing.verdict import run_check, run_trial
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.trials import Trial

SEEDS = int(os.environ.get("LABKIT_BASE_SEEDS") or 6)
"""The number of base seeds for each bug in the slow tests. Each seed adds about 30 CPU seconds."""

QUICK = [
    (RAFT, "votes_twice"),
    (RAFT, "vote_not_saved"),
    (RAFT, "log_not_saved"),
    (RAFT, "leader_keeps_leading"),
    (PAXOS, "half_is_a_majority"),
    (PAXOS, "forgets_in_its_promise"),
    (PAXOS, "accepted_not_saved"),
    (TWO_PHASE, "outcome_not_saved"),
    (TWO_PHASE, "aborts_after_yes"),
    (TWO_PHASE, "vote_not_saved"),
    (PRIMARY_BACKUP, "answers_before_the_backup"),
    (PRIMARY_BACKUP, "log_not_saved"),
    (QUORUM, "value_not_saved"),
    (QUORUM, "takes_older_values"),
    (RPC, "executes_every_copy"),
    (RPC, "saves_in_two_steps"),
]


@cache  # the same arguments and seed always give the same verdict
def verdict(protocol, bug="", seed="public", budget="public", explains=True, **changes):
    check = Check("9.E", "the protocol keeps its promises", protocol.check(bug, **changes))
    return run_trial(Trial(check, seed, budget, explains=explains), None)


def named(case):
    return case.name if hasattr(case, "bugs") else case


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "bug"), QUICK, ids=named)
def test_a_bug_is_found_with_a_short_counterexample(protocol, bug):
    found = verdict(protocol, bug)
    assert found.status == "failed"
    assert found.counterexample.setup["kind"] == "schedule"
    assert len(found.counterexample.steps) <= 60


@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS, ids=lambda p: f"{p.name} {p.bugs[0]}")
def test_a_correct_version_passes_and_reports_its_evidence(protocol):
    found = verdict(protocol, budget="small", events=200_000)
    assert found.status == "passed", found.what
    assert "with mixed faults" in found.evidence


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "bug"),
    [
        (RAFT, "votes_twice"),
        (RAFT, "answers_before_replicating"),
        (RAFT, "log_not_saved"),
        (PAXOS, "promise_not_saved"),
        (PRIMARY_BACKUP, "answers_before_the_backup"),
        (RPC, "nothing_saved"),
    ],
    ids=named,
)
@pytest.mark.parametrize("claims", ["none", "false"])
def test_bugs_are_found_from_messages_and_responses_when_facts_are_missing_or_false(protocol, bug, claims):
    assert verdict(protocol, bug, facts=claims).status == "failed"


def test_a_found_bug_replays_from_its_counterexample():
    found = verdict(RAFT, "votes_twice")
    check = found.check
    again = run_check(check, None, replaying=found.counterexample)
    assert again.status == "failed"
    assert again.counterexample.rule == found.counterexample.rule
    right = Check("9.E", check.title, RAFT.check())
    repaired = run_check(right, None, replaying=found.counterexample)
    assert repaired.passed
    assert "no longer fails" in repaired.evidence


def test_equivalent_mutants_are_listed_with_reasons():
    for protocol in PROTOCOLS:
        assert not set(protocol.bugs) & set(protocol.equivalent)
        assert all(len(reason.split()) > 4 for reason in protocol.equivalent.values())


@pytest.fixture
def one_search(monkeypatch):
    """Cache the exhaustive search. It does not depend on the seed, so all base seeds of a bug share it."""
    known = {}

    def once(experiment, bounds, stages=()):
        if (bounds, stages) not in known:
            try:
                known[bounds, stages] = search(experiment, bounds, stages)
            except (NotComparable, LookupError) as reason:
                known[bounds, stages] = reason
        if isinstance(known[bounds, stages], Exception):
            raise known[bounds, stages]
        return known[bounds, stages]

    monkeypatch.setattr(randomized_testing, "search", once)


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "bug"), BUGS, ids=named)
def test_every_bug_is_found(protocol, bug):
    assert verdict(protocol, bug, seed="base 0").status == "failed"


@pytest.mark.slow
@pytest.mark.repeat
@pytest.mark.usefixtures("one_search")
@pytest.mark.parametrize(("protocol", "bug"), BUGS, ids=named)
def test_every_bug_is_found_on_every_base_seed(protocol, bug):
    """Shrinking costs more than finding, so later seeds are shrunk only if their lengths are needed."""
    missed, lengths = [], []
    needs_lengths = SEEDS >= 20  # with fewer seeds, the median is too noisy
    for seed in range(SEEDS):
        explains = needs_lengths or seed == 0
        found = verdict(protocol, bug, seed=f"base {seed}", explains=explains)
        if found.status != "failed":
            missed.append(seed)
        elif explains and found.counterexample.setup["kind"] == "schedule":
            lengths.append(len(found.counterexample.steps))
    assert not missed
    if needs_lengths:
        assert not lengths or median(lengths) <= 30


def test_half_of_the_counterexamples_have_at_most_20_steps():
    assert median(len(verdict(*case).counterexample.steps) for case in QUICK) <= 20


@pytest.mark.slow
@pytest.mark.usefixtures("one_search")
@pytest.mark.parametrize("protocol", PROTOCOLS, ids=lambda p: f"{p.name} {p.bugs[0]}")
def test_correct_versions_pass_with_the_public_budget(protocol):
    """The budget is divided evenly among the base seeds."""
    for seed in range(SEEDS):
        found = verdict(protocol, seed=f"base {seed}", events=randomized_testing.EVENTS // SEEDS)
        assert found.status == "passed", found.what
