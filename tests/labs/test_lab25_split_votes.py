"""Lab 25: unlucky split votes do not fail a correct program, and slow failovers still fail."""

from itertools import chain, islice, repeat

import pytest

from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.untrusted.programs import TrustedProgram
from labkit import Simulation
from labkit.testing.verdicts.check_types import CheckViolation

pytestmark = pytest.mark.slow


@pytest.fixture
def cluster():
    """The module of the election checks, and a driver for three new servers."""
    lab = open_project("25")
    program = TrustedProgram(bundle_of(lab, read_program(designs(lab)["reference"])))
    modules = lab.lab.load_checks_modules(program.given)
    driving = modules["checks.driver"]
    run = Simulation(program, driving.system_of(3, []))
    return modules["checks.milestone1_election"], driving.Driver(run, driving.MONITORS[1](run))


def failovers_measured(cluster, monkeypatch, slow):
    """Run the scenario with `slow` slow failovers and then fast ones. Return the size of its sample."""
    election, driver = cluster
    times = chain(repeat(1_200, slow), repeat(400))
    counts = []

    def failover_times(_driver, count, _survivors):
        counts.append(count)
        return list(islice(times, count))

    monkeypatch.setattr(election, "failover_times", failover_times)
    election.repeated_failover(driver)
    return sum(counts)


@pytest.mark.parametrize(("slow", "measured"), [(2, 5), (3, 45), (22, 45)])
def test_only_a_slow_sample_of_failovers_is_enlarged(cluster, monkeypatch, slow, measured):
    assert failovers_measured(cluster, monkeypatch, slow) == measured


def test_a_slow_median_of_the_large_sample_fails(cluster, monkeypatch):
    with pytest.raises(CheckViolation, match="median failover took 1,200 ms"):
        failovers_measured(cluster, monkeypatch, slow=23)


def test_each_term_of_the_first_election_has_its_own_message_limit(cluster):
    election, driver = cluster
    driver.connect()
    driver.wait(5_000)
    driver.run.heal()
    assert len(election.sent_between_servers(driver)) > 90
    election.stable_leader(driver)
