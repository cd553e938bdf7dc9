"""Lab 25: a check reports missing progress only if a majority was up and connected for the whole limit."""

from pathlib import Path

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.untrusted.programs import TrustedProgram
from labkit import Simulation
from labkit.loading.sections import Section
from labkit.testing.verdicts.check_types import CheckViolation, NotExercised
from labkit.testing.verdicts.goals import GoalMissed

pytestmark = pytest.mark.slow

LAB = open_project("25", Path(__file__).parents[2])
REFERENCE = read_program(designs(LAB)["reference"])
NO_REPLIES = [("self.send(command.client, ClientReply(sequence, result))", "pass")]

FAULTS = {
    "crashed": lambda run: [run.crash(id) for id in ("n1", "n2")],
    "paused": lambda run: [run.pause(id) for id in ("n1", "n2")],
    "partitioned": lambda run: run.partition(["n1"], ["n2"], ["n3"]),
    "client cut off": lambda run: run.isolate("c1"),
    "lossy": lambda run: run.set_link(loss=1),
    "messages dropped": lambda run: run.drop(lambda *_: True),
    "messages held": lambda run: run.hold(lambda *_: True),
}


def cluster(edits=(), *, restarts=True):
    """Return a driver for three servers that have elected a leader."""
    section = Section(REFERENCE.name, apply_edits(REFERENCE.source, edits)) if edits else REFERENCE
    program = TrustedProgram(bundle_of(LAB, section))
    module = LAB.lab.load_checks_modules(program.given)["checks.driver"]
    run = Simulation(program, module.system_of(3, ["c1"]))
    driver = module.Driver(run, module.MONITORS[3](run), restarts=restarts)
    driver.require_leader()
    return driver


@pytest.mark.parametrize("fault", FAULTS)
def test_a_correct_program_completes_its_command_after_the_repair(fault):
    driver = cluster()
    FAULTS[fault](driver.run)
    with pytest.raises(GoalMissed, match="before the faults are repaired"):
        driver.call()
    assert [operation.outcome for operation in driver.run.history] == ["ok"]


@pytest.mark.parametrize("fault", FAULTS)
def test_a_stuck_program_fails_a_full_limit_after_the_repair(fault):
    driver = cluster(NO_REPLIES)
    FAULTS[fault](driver.run)
    start_ms = driver.run.now_ms
    with pytest.raises(CheckViolation, match="did not complete"):
        driver.call()
    assert driver.run.now_ms - start_ms == pytest.approx(10_000)


def test_a_stuck_program_fails_without_a_repair_if_only_a_minority_is_down():
    driver = cluster(NO_REPLIES)
    driver.run.crash("n1")
    start_ms = driver.run.now_ms
    with pytest.raises(CheckViolation, match="did not complete"):
        driver.call()
    assert driver.run.now_ms - start_ms == pytest.approx(5_000)


def test_a_missing_leader_is_not_blamed_on_partitioned_servers():
    driver = cluster()
    driver.connect()
    with pytest.raises(GoalMissed):
        driver.require_leader()
    assert driver.leader_of(driver.servers)


def test_the_result_is_inconclusive_if_the_milestone_does_not_allow_the_repair():
    driver = cluster(restarts=False)
    FAULTS["crashed"](driver.run)
    with pytest.raises(NotExercised, match="tell your instructor"):
        driver.call()
