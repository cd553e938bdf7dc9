"""Lab 26: a short schedule, independent of the sweeps, shows that a real system's bug violates the page."""

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.programs import bundle_of, designs, read_program
from labkit import Simulation
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdicts.check_types import CheckViolation
from tests.labs.projects import project_of

pytestmark = pytest.mark.slow


def late_prepare_after_two_aborts(section):
    """Two transactions abort at a lock, and their clients stop. The first one's Prepare arrives again."""
    lab = project_of("26")
    loaded = bundle_of(lab, section).load()
    modules = lab.lab.load_checks_modules(loaded.given)
    checks, steps = modules["checks.driver"], modules["checks.milestone5_steps"]
    system = checks.system_of((1, 1, 1), 1, ["c1", "c2", "c3"])
    run = Simulation(LocalProgram(loaded.namespace), system, link=checks.HEALTHY)
    driver = checks.Driver(run, checks.Monitor(run))
    x, y, z = steps.start(driver, settle=True)
    votes = driver.drop("g2", "g3")
    steps.transact(driver, "c3", steps.each("append", (z, y)))
    driver.wait(50)
    prepares = driver.hold("g1", "g2", kinds=loaded.namespace["Prepare"], copy=True)
    for client in "c1", "c2":
        steps.transact(driver, client, steps.each("append", (x, y)))
        run.pause(client)
        driver.wait(50)
        prepares.lift()
    votes.lift()
    driver.finish("c3")
    driver.wait(200)
    prepares.release()
    driver.wait(50)
    return driver.call("get", y, client="c3")


def test_a_late_prepare_after_two_aborts_locks_a_key_forever():
    lab = project_of("26")
    (bug,) = (one for one in read_bugs(lab) if one.known_from and "7364" in one.known_from[0])
    assert late_prepare_after_two_aborts(read_program(designs(lab)[bug.design])).outcome == "ok"
    with pytest.raises(CheckViolation, match="progress: .*get"):
        late_prepare_after_two_aborts(bug.program(lab))
