"""Lab 09, part `membership`: how a node votes when its configuration does not include the candidate."""

import pytest

from grading.content.course import open_lab
from labkit import node_harness, simulate
from labkit.nodes.handles.program import LocalProgram

pytestmark = pytest.mark.lab("09")

FIRST, FEWER = ("n1", "n2", "n3", "n4"), ("n1", "n2", "n3")


@pytest.fixture(scope="module")
def lab():
    """A program with every exercise solved."""
    course = open_lab("09")
    return course.program(course.submitted(), ()).load().namespace


def vote_for(lab, candidate, *log, last=(9, 5)):
    """Return the vote of n3, which has this log, or None. The candidate's log ends at `last`."""
    disk = {"current_term": 5, "log": tuple(lab["LogEntry"](term, command) for term, command in log)}
    node = node_harness(LocalProgram(lab), "MemberRaft", "n3", peers=("n1", "n2", "n4", "s1"), storage=disk)
    replies = node.deliver(candidate, lab["RequestVote"](6, candidate, *last))
    return replies[0].vote_granted if replies else None


def test_a_new_member_gets_a_vote_from_a_node_that_missed_its_addition(lab):
    """Otherwise two of four original members that miss the addition of s1 block elections (section 4.1)."""
    assert vote_for(lab, "s1") is True


def test_a_removed_node_that_lacks_its_removal_is_ignored(lab):
    assert vote_for(lab, "n4", (4, "tea"), (4, ("members", *FEWER)), last=(1, 4)) is None


def test_a_node_whose_addition_was_overwritten_is_ignored(lab):
    assert vote_for(lab, "s1", (5, "tea"), last=(1, 4)) is None


def test_a_removed_node_with_a_better_log_gets_a_vote(lab):
    assert vote_for(lab, "n4", (4, ("members", *FEWER))) is True


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["crash", "isolate"])
def test_a_majority_elects_a_leader_after_an_uncommitted_removal(lab, fault):
    """n1 alone stores the removal of n3. n2 leads a term with n3 and fails, and then n1 returns."""

    class InTurn(lab["MemberRaft"]):
        def restart_election_timer(self):
            if self.current_term < 2:
                self.set_timer("election", {"n1": 150, "n2": 200, "n3": 280}[self.id])
            else:
                super().restart_election_timer()

    def script(run):
        run.isolate("owner")  # it retries at n1 after 300 ms
        run.at(290, run.heal).at(291, run.partition, ("n1", "owner"), ("n2", "n3"))
        run.at(320, run.crash, "owner").at(320, getattr(run, fault), "n1")

    work = {"owner": [("submit", "n3", ("members", "n1", "n2"))]}
    run = simulate(InTurn, client=lab["ShopClient"], workload=work, script=script, until_ms=1_000)
    assert run.observe("n2")["role"] is lab["Role"].LEADER
    run.crash("n2")
    run.restart("n1")
    run.heal()
    assert run.observe("n1")["log"][-1].command == ("members", "n1", "n2")
    run.run(4_000)
    n1, n3 = run.observe("n1"), run.observe("n3")
    assert (n3["role"], n3["commit_index"], n1["log"]) == (lab["Role"].LEADER, 3, n3["log"])


@pytest.mark.slow
def test_a_removed_node_does_not_keep_taking_the_vote_that_a_member_needs(lab):
    """n1 is down. Only n2 can win, with the vote of s1, which has not heard that n3 was removed."""
    log = tuple(lab["LogEntry"](1, ("members", *ids)) for ids in ((*FEWER, "s1"), ("n1", "n2", "s1")))

    class Restarted(lab["MemberRaft"]):
        def on_start(self):
            self.storage.save(current_term=1, log={"n2": log, "n3": log[:1]}.get(self.id, ()))
            super().on_start()

    for seed in range(30):
        run = simulate(Restarted, (*FEWER, "s1"), seed=seed, until_ms=1)
        run.crash("n1")
        assert run.run(1_500).observe("n2")["role"] is lab["Role"].LEADER, seed


def test_a_node_that_was_added_back_is_a_member_again(lab):
    assert vote_for(lab, "n4", (4, ("members", *FEWER)), (5, ("members", *FIRST))) is True
