"""Lab 24: a schedule shows that a real system's bug violates the page, and its unedited design does not."""

from pathlib import Path

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.untrusted.programs import TrustedProgram
from labkit import Driver, Simulation

pytestmark = pytest.mark.slow

LAB = open_project("24", Path(__file__).parents[2])


def is_a(name):
    return lambda _source, _destination, message: type(message).__name__ == name


def read_at_a_deposed_primary(section):
    """The successor restarts, and gets late copies of its time as backup. Return the result of a get."""
    program = TrustedProgram(bundle_of(LAB, section))
    module = LAB.lab.load_checks_modules(program.given)["checks.driver"]
    run = Simulation(program, module.system_of(3))
    driver = Driver(run)
    transfers = driver.hold(where=is_a("Transfer"), copy=True)
    forwards = driver.hold(where=is_a("Forward"), copy=True)
    driver.wait(500)
    driver.call("put", "x", "old", client="c1")
    transfers.lift()
    forwards.lift()
    view = run.observe("vs")["view"]
    driver.drop(view.primary.id, "vs")
    driver.wait(1_000)
    driver.call("put", "x", "new", client="c2")
    driver.drop("vs", [view.backup.id, "c1"])
    driver.drop(run.observe("vs")["view"].backup.id, view.backup.id)
    driver.wait(20)
    driver.reboot(view.backup.id)
    for copies in transfers, forwards:
        copies.release()
        driver.wait(20)
    driver.invoke("c1", "get", "x")
    driver.wait(200)
    driver.repair()
    driver.finish()
    return driver.operations("c1")[-1].result


def test_a_transfer_to_an_earlier_incarnation_lets_a_deposed_primary_serve_a_stale_read():
    bug = next(one for one in read_bugs(LAB) if "meant for its earlier incarnation" in one.misconception)
    assert read_at_a_deposed_primary(read_program(designs(LAB)[bug.design])) == "new"
    assert read_at_a_deposed_primary(bug.program(LAB)) == "old"
