"""Milestone 3: random configuration changes under load, on an unreliable network and with random faults."""

from __future__ import annotations

from given import SHARDS

from checks.driver import ADMIN, Driver, checks, drive
from checks.faults import queue_operations, random_faults
from checks.milestone3_handover import read_at_owners, require_arrival
from labkit.testing import Program

KEYS = ("x0", "x3", "x6", "x9")


def request_change(driver: Driver) -> None:
    """Queue a random Join, Leave or Move. It may be invalid by the time that it is executed."""
    random, members = driver.random, driver.config.groups
    group = random.choice(driver.groups)
    if group not in members:
        driver.invoke(ADMIN, "join", None, (group,))
    elif len(members) > 1 and random.chance(0.5):
        driver.invoke(ADMIN, "leave", None, (group,))
    else:
        driver.invoke(ADMIN, "move", random.choice(range(0, SHARDS, 3)), group)


def _start(driver: Driver) -> None:
    for server in driver.servers:
        driver.run.set_clock(server, skew_ms=driver.random.below(60_000))
    if not driver.config.number:
        driver.join("g1", "g2")


def _end(driver: Driver) -> None:
    when = "after all faults were repaired"
    driver.finish(when=when)
    require_arrival(driver, when)
    read_at_owners(driver, when=when)


def unreliable_network(driver: Driver, rounds: int = 10) -> None:
    _start(driver)
    driver.run.set_link(loss=0.1, duplication=0.15, tail=0.1, tail_ms=900)
    for _ in range(rounds):
        request_change(driver)
        for _ in range(3):
            queue_operations(driver, KEYS, each=2)
            driver.wait(driver.random.between(20, 250))
    driver.repair()
    _end(driver)


def changes_under_faults(driver: Driver, rounds: int = 8) -> None:
    def each_round() -> None:
        request_change(driver)
        driver.wait(driver.random.below(120))
        queue_operations(driver, KEYS)

    _start(driver)
    random_faults(driver, each_round, rounds)
    _end(driver)


@checks(
    "26.3",
    "histories are linearizable under random changes, crashes and network faults",
    points=2,
    look_at="the first step of the counterexample at which two groups disagree about a shard",
)
def migration_under_faults(program: Program) -> None:
    drive(program, unreliable_network, groups=(1, 1, 1), clients="c1 c2 c3", runs=2)
    drive(program, changes_under_faults, groups=(3, 3, 1), controller=3, clients="c1 c2 c3", runs=2)
