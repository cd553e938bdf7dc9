"""The exhaustive search reaches the same states as a search without optimizations."""

from dataclasses import replace

import pytest
from bugs import bank, raft, two_phase
from bugs.bank import PAXOS, RAFT, TWO_PHASE, within

from labkit import System
from labkit.runs.model_checker.breadth_first import Search
from labkit.runs.model_checker.search import Bounds, Stage, search, stuck
from labkit.runs.model_checker.states import Space
from labkit.runs.schedules.experiment import Experiment


def experiment(protocol, bug="", system=None):
    return Experiment(
        protocol.program(bug), system or protocol.more["small"].system, protocol.more.get("derive", ())
    )


# -- against brute force ----------------------------------------------------------------------


def every_state(space, restarts):
    """Enumerate all (local states, network, restarts left), without subsumption or eager self-loops."""
    (locals_, emitted), _ = space.start()
    seen, ahead = {(locals_, emitted, restarts)}, [(locals_, emitted, restarts)]
    while ahead:
        locals_, emitted, left = ahead.pop()
        for place, local in enumerate(locals_):
            edges, loops = space.enabled_edges(place, local, emitted)
            for edge in [*edges, *loops]:
                if edge.restarts_used <= left and edge.after.is_in_bounds:
                    after = (*locals_[:place], edge.after, *locals_[place + 1 :])
                    state = after, emitted | edge.emitted, left - edge.restarts_used
                    if state not in seen:
                        seen.add(state)
                        ahead.append(state)
    return seen


@pytest.mark.parametrize(
    ("protocol", "restarts", "bounds"),
    [
        (TWO_PHASE, 1, {}), (TWO_PHASE, 2, {}),
        (RAFT, 1, {"term": 1, "log": 0}),
    ],
)  # fmt: skip
def test_the_optimized_search_reaches_the_same_combinations_of_local_states(protocol, restarts, bounds):
    one = experiment(protocol, system=System.of(3, "Raft") if protocol is RAFT else None)
    space = Space(one, restarts=restarts, cuts=True, within=within(**bounds))
    slow = every_state(space, restarts)
    fast = Search(space, space.start()[0])
    fast.run(1_000_000)
    assert fast.is_complete
    assert {state[0] for state in fast.states} == {state[0] for state in slow}
    assert len(fast.states) < len(slow)


@pytest.mark.slow
def test_a_violation_found_by_the_search_replays_step_by_step():
    for bug in ("vote_not_saved", "counts_stale_votes", "votes_twice"):
        one = experiment(RAFT, bug)
        found = search(one, Bounds(restarts=1, within=within(term=3, log=2)))
        _, taken, violation = one.replay(found.schedule)
        assert violation.rule == found.violation.rule
        assert tuple(taken) == found.schedule


# -- complete searches ------------------------------------------------------------------------


def test_the_search_of_two_phase_commit_with_crashes_inside_handlers_is_complete():
    system = TWO_PHASE.system
    found = search(experiment(TWO_PHASE, system=system), Bounds(restarts=2, cuts=True))
    assert found.is_complete
    assert found.violation is None
    assert found.states < 20_000


def test_the_search_of_paxos_with_one_ballot_per_node_is_complete():
    found = search(experiment(PAXOS), Bounds(restarts=1, cuts=True, within=within(round=1)))
    assert found.is_complete
    assert found.violation is None


@pytest.mark.slow
def test_the_search_of_a_three_node_election_up_to_term_two_is_complete():
    found = search(experiment(RAFT, system=System.of(3, "Raft")), Bounds(within=within(term=2)))
    assert found.is_complete
    assert found.bounded > 0
    assert found.states > 5_000
    assert "search complete within the bounds" in str(found)


def test_a_search_that_ends_early_does_not_claim_to_be_complete():
    found = search(experiment(RAFT), Bounds(states_max=500))
    assert not found.is_complete
    assert "search incomplete" in str(found)


@pytest.mark.slow
def test_handlers_run_once_for_many_global_states():
    found = search(experiment(RAFT), Bounds(within=within(term=2, log=2), states_max=30_000))
    assert found.handlers * 5 < found.states


# -- stages -----------------------------------------------------------------------------------


@pytest.mark.slow
def test_figure_8_is_found_in_stages():
    """Raft, section 5.4.2: an entry of an older term that is on a majority may still be overwritten."""
    system = System.of(
        3, "Raft", client="Appender", workload={"c1": [("append", None, "x"), ("append", None, "y")]}
    )
    bounds = Bounds(within=within(term=4, log=1), states_max=40_000)
    found = search(experiment(RAFT, "commits_older_terms", system), bounds, bank.FIGURE_8)
    assert found.violation.rule == "there is one entry committed at"
    right = search(experiment(RAFT, "", system), bounds, bank.FIGURE_8)
    assert right.violation is None


@pytest.mark.slow
def test_an_unreached_stage_goal_is_an_error():
    stages = (Stage(lambda v: v["n1"]["term"] == 9),)
    with pytest.raises(LookupError, match="stage 1 did not reach its goal"):
        search(experiment(RAFT), Bounds(within=within(term=1, log=1)), stages)


# -- stuck states -----------------------------------------------------------------------------


def voters_know_outcome(views):
    return all(v.get("outcome") is not None for id, v in views.items() if id != "c" and v["vote"] is not None)


@pytest.mark.parametrize("bug", ["never_asks"])
def test_a_participant_that_never_asks_is_stuck(bug):
    schedule = stuck(experiment(TWO_PHASE, bug), voters_know_outcome, Bounds(restarts=1))
    assert schedule is not None
    assert any(isinstance(step.data, two_phase.VoteRequest) for step in schedule)


def test_correct_two_phase_commit_is_never_stuck():
    assert stuck(experiment(TWO_PHASE), voters_know_outcome, Bounds(restarts=1, cuts=True)) is None


def test_stuck_rejects_a_state_space_above_its_limit():
    with pytest.raises(LookupError, match="more than 100 states"):
        stuck(experiment(RAFT), lambda _: True, Bounds(states_max=100))


def test_restarts_and_cuts_are_bounded():
    none = search(experiment(TWO_PHASE, "vote_not_saved"), Bounds(restarts=0))
    assert none.violation is None
    assert none.is_complete
    assert search(experiment(TWO_PHASE, "vote_not_saved"), Bounds(restarts=1)).violation is not None
    whole = replace(TWO_PHASE.more["small"].bounds, cuts=False)
    assert search(experiment(TWO_PHASE, "votes_before_saving"), whole).violation is None
    assert (
        search(experiment(TWO_PHASE, "votes_before_saving"), replace(whole, cuts=True)).violation is not None
    )


def test_seeded_bug_names_are_unique():
    assert len({(p.name, b) for p, b in bank.BUGS}) == len(bank.BUGS) >= 40
    assert raft.Raft.BUG == ""
