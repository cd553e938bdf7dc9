"""Lab 25: a schedule shows that a real system's bug violates the page, and its unedited design does not."""

from pathlib import Path

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.untrusted.programs import TrustedProgram
from labkit import Simulation
from labkit.testing.verdicts.check_types import CheckViolation

pytestmark = pytest.mark.slow

LAB = open_project("25", Path(__file__).parents[2])


def is_a(name):
    return lambda _source, _destination, message: type(message).__name__ == name


def strand_a_candidate_with_a_shorter_log(section):
    """A server wins a pre-vote, its voter then gets one more entry, and the leader stops."""
    program = TrustedProgram(bundle_of(LAB, section))
    module = LAB.lab.load_checks_modules(program.given)["checks.driver"]
    run = Simulation(program, module.system_of(3, ["c1"]))
    driver = module.Driver(run, module.MONITORS[2](run))
    driver.call()
    leader = driver.require_leader()
    candidate, voter = driver.others(leader)
    driver.drop(leader, candidate)
    driver.drop(candidate, leader)
    driver.drop(voter, where=is_a("PreVote"))
    silence = driver.drop(leader, voter)
    requests = driver.drop(candidate, voter, where=is_a("RequestVote"))
    driver.require("the pre-vote succeeds", lambda: requests.messages)
    silence.lift()
    driver.call()
    driver.repair()
    driver.crash(leader)
    return driver.require_leader([candidate, voter], after="the leader stopped"), voter


def test_a_candidate_that_ignores_pre_votes_prevents_every_election():
    bug = next(one for one in read_bugs(LAB) if one.misconception.startswith("a candidate keeps campaigning"))
    leader, voter = strand_a_candidate_with_a_shorter_log(read_program(designs(LAB)[bug.design]))
    assert leader == voter
    with pytest.raises(CheckViolation, match="have no leader .* after the leader stopped"):
        strand_a_candidate_with_a_shorter_log(bug.program(LAB))
