"""Lab 09, part `membership`: how a node votes when its configuration does not include the candidate."""

from __future__ import annotations

import pytest

from grading.content.course import open_lab
from labkit import node_harness
from labkit.nodes.program import LocalProgram

pytestmark = pytest.mark.lab("09")

FIRST, FEWER = ("n1", "n2", "n3", "n4"), ("n1", "n2", "n3")


@pytest.fixture(scope="module")
def lab():
    """A program with every exercise solved."""
    course = open_lab("09")
    return course.program(course.submitted(), ()).load().namespace


def vote_for(lab, candidate, *log):
    """Return the vote of n3, which has this log, for a `candidate` with a longer log; None for no reply."""
    disk = {"current_term": 5, "log": tuple(lab["LogEntry"](term, command) for term, command in log)}
    node = node_harness(LocalProgram(lab), "MemberRaft", "n3", peers=("n1", "n2", "n4", "s1"), storage=disk)
    replies = node.deliver(candidate, lab["RequestVote"](6, candidate, 9, 5))
    return replies[0].vote_granted if replies else None


def test_a_new_member_gets_a_vote_from_a_node_that_missed_its_addition(lab):
    """Otherwise two of four original members that miss the addition of s1 block elections (section 4.1)."""
    assert vote_for(lab, "s1") is True


def test_a_removed_node_is_ignored(lab):
    assert vote_for(lab, "n4", (4, ("members", *FEWER))) is None


def test_a_node_that_was_added_back_is_a_member_again(lab):
    assert vote_for(lab, "n4", (4, ("members", *FEWER)), (5, ("members", *FIRST))) is True
