"""Lab 24: a check reports missing progress only if the system was stable for the whole time limit."""

from pathlib import Path
from textwrap import indent

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.untrusted.programs import TrustedProgram
from labkit import Simulation
from labkit.loading.sections import Section
from labkit.testing.verdicts.check_types import CheckViolation, NotExercised

LAB = open_project("24", Path(__file__).parents[2])
REFERENCE = read_program(designs(LAB)["reference"]).source
MISSED_GOAL = ("the system is stable whenever progress is required", False)

NO_REPLIES = """
def send(self, node, message):
    if not isinstance(message, Reply):
        Node.send(self, node, message)
"""
NO_ACKNOWLEDGEMENTS = """
def send(self, node, message):
    Node.send(self, node, Ping(message.incarnation, 0) if isinstance(message, Ping) else message)
"""

FAULTS = {
    "paused": lambda driver: [driver.run.pause(id) for id in driver.servers],
    "partitioned": lambda driver: driver.partition(driver.servers),
    "lossy": lambda driver: driver.run.set_link(loss=1),
    "messages dropped": lambda driver: driver.drop(to=driver.servers),
    "messages held": lambda driver: driver.hold(to=driver.servers),
}


def cluster(method="", *, client="StoreClient", milestone=4):
    """Return a driver for two servers that have just started. `method` is added to the reference."""
    source = REFERENCE
    if method:
        start = "    def on_start(self)"
        source = apply_edits(source, [(start, indent(method, "    ") + start)])
    program = TrustedProgram(bundle_of(LAB, Section("primary_backup.py", source)))
    module = LAB.lab.load_checks_modules(program.given)["checks.driver"]
    driver = module.Driver(Simulation(program, module.system_of(2, client)), milestone)
    driver.wait(0)
    return driver


@pytest.mark.parametrize("fault", FAULTS)
def test_a_correct_program_completes_its_operation_after_the_repair(fault):
    driver = cluster()
    driver.recover()
    FAULTS[fault](driver)
    driver.invoke("c1", "put", "x")
    driver.expect_progress()
    assert [operation.outcome for operation in driver.run.history] == ["ok"]
    assert MISSED_GOAL in driver.run.goals


@pytest.mark.parametrize("fault", FAULTS)
def test_a_correct_program_acknowledges_a_view_after_the_repair(fault):
    driver = cluster()
    FAULTS[fault](driver)
    driver.expect_settled()
    assert driver.state.can_fail_over()
    assert MISSED_GOAL in driver.run.goals


@pytest.mark.parametrize("fault", FAULTS)
def test_an_impatient_client_gets_a_second_chance_after_the_repair(fault):
    driver = cluster(client="ImpatientClient")
    driver.recover()
    FAULTS[fault](driver)
    driver.expect_replies(1, ["c1"])
    assert [operation.outcome == "ok" for operation in driver.run.history] == [False, True]


def test_a_server_with_a_slow_clock_is_not_required_to_make_progress():
    driver = cluster()
    driver.recover()
    slow = driver.primary
    driver.run.set_clock(slow, skew_ms=driver.run.now_ms * 0.99, drift_ppm=-990_000)
    driver.drop_views("c1")
    driver.invoke("c1", "put", "x")
    driver.expect_progress()
    assert not driver.run.is_up(slow)
    assert [operation.outcome for operation in driver.run.history] == ["ok"]


@pytest.mark.parametrize("fault", FAULTS)
def test_a_stuck_program_fails_a_full_limit_after_the_repair(fault):
    driver = cluster(NO_REPLIES)
    driver.recover()
    FAULTS[fault](driver)
    start_ms = driver.run.now_ms
    driver.invoke("c1", "put", "x")
    with pytest.raises(CheckViolation, match=r"1\.2 \(progress\)"):
        driver.expect_progress()
    assert driver.run.now_ms - start_ms > 2 * 1_500


@pytest.mark.parametrize("milestone", [2, 3, 4])
def test_a_stuck_program_fails_without_a_repair_if_a_crashed_server_stays_down(milestone):
    driver = cluster(NO_REPLIES, milestone=milestone)
    driver.recover()
    driver.invoke("c1", "put", "x")
    driver.fail_over()
    with pytest.raises(CheckViolation, match=r"1\.2 \(progress\)"):
        driver.expect_progress()
    assert MISSED_GOAL not in driver.run.goals


def test_a_missing_acknowledgement_fails_without_a_repair_in_a_stable_system():
    driver = cluster(NO_ACKNOWLEDGEMENTS)
    with pytest.raises(CheckViolation, match=r"2\.2 \(acknowledgement\)"):
        driver.expect_settled()
    assert driver.run.now_ms == 1_500


def test_the_result_is_inconclusive_if_the_driver_cannot_end_the_fault():
    driver = cluster()
    driver.run.drop(lambda _, to, _message: to == "c1")
    driver.invoke("c1", "put", "x")
    with pytest.raises(NotExercised, match="tell your instructor"):
        driver.expect_progress()


def test_only_the_reply_to_the_pending_operation_is_awaited():
    driver = cluster()
    driver.call("put", "x")
    driver.invoke("c1", "get", "x")
    driver.until(lambda: driver.in_flight("c1"), 100)
    reply = next(type(e.data) for e in driver.run.trace.of_kind("send") if type(e.data).__name__ == "Reply")
    assert [driver.state.is_awaited("c1", reply(sequence, None)) for sequence in (1, 2)] == [False, True]
