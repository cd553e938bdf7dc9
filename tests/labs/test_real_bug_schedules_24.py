"""Lab 24: a short schedule, independent of the sweeps, shows that a real system's bug violates the page."""

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.programs import bundle_of, designs, read_program
from grading.untrusted.programs import TrustedProgram
from labkit import Simulation
from tests.labs.projects import project_of

pytestmark = pytest.mark.slow


def update_that_is_a_minute_late(section):
    """Return the violation, if any, after a late copy of an update and a failover."""
    lab = project_of("24")
    program = TrustedProgram(bundle_of(lab, section))
    checks = lab.lab.load_checks_modules(program.given)["checks.driver"]
    driver = checks.Driver(Simulation(program, checks.system_of(2)), milestone=4)
    driver.reach_settled()
    copies = driver.hold(driver.primary, driver.backup, copy=True)
    driver.call("append", "x")
    copies.lift()
    driver.call("append", "x")
    driver.wait(61_000)
    copies.release()
    driver.wait(20)
    driver.fail_over()
    driver.recover_and_audit()
    return checks.judge_history(driver.run)


def test_an_update_that_is_a_minute_late_loses_a_write():
    lab = project_of("24")
    (bug,) = (one for one in read_bugs(lab) if one.known_from and "28790" in one.known_from[0])
    assert update_that_is_a_minute_late(read_program(designs(lab)[bug.design])) is None
    assert "had completed, but is missing" in update_that_is_a_minute_late(bug.program(lab)).what
