"""Lab 24, hidden checks: the public scenarios in other combinations, under other seeds."""

from __future__ import annotations

from collections.abc import Callable

from checks.driver import WRITERS, Driver, checks
from checks.milestone1_one_server import late_requests, lossy_clients, lost_replies, on_one_server
from checks.milestone2_backup import (
    backup_with_gaps,
    long_workload_after_a_crash,
    lossy_replication,
    on_two_servers,
    retry_after_crash,
    unreachable_backup,
    warm_up,
)
from checks.milestone3_new_backups import (
    CAUSES,
    interrupted_transfer,
    random_crashes,
    replace_server,
    with_restarts,
)
from checks.milestone4_fencing import deposed_primary, with_partitions
from checks.milestone4_rejoining import chaos, rejoin, rejoin_with_leftovers

from labkit.testing import Program


def after(driver: Driver, *scenarios: Callable[[Driver], None]) -> None:
    """Run scenarios one after another on the same system, so that each starts from a used state."""
    for scenario in scenarios:
        scenario(driver)
        driver.recover()
        if driver.state.is_stuck():
            return
        for id in driver.servers:
            driver.run.restart(id)
        driver.recover()


def all_client_faults(driver: Driver) -> None:
    after(driver, lambda _: lossy_clients(driver, 0.4), lost_replies, lambda _: late_requests(driver, 5, 0))


def after_restarts(driver: Driver, scenario: Callable[[Driver], None]) -> None:
    """Run a scenario in a late view, whose servers have had other roles."""
    warm_up(driver)
    for _ in range(2):
        driver.load(2, WRITERS[1:])
        replace_server(driver, driver.random.choice(CAUSES[2:]))
        driver.recover()
    scenario(driver)


def after_rejoining(driver: Driver, scenario: Callable[[Driver], None]) -> None:
    """Run a scenario with servers that have been suspected and have returned."""
    after(driver, lambda _: rejoin(driver, 2), scenario)


@checks("24.1", "exactly-once under all client faults in one run", points=3)
def client_faults_combined(program: Program) -> None:
    on_one_server(program, all_client_faults, runs=8)


@checks("24.2", "failover under heavier loss, and bounded memory afterwards", points=4)
def failover_under_heavy_loss(program: Program) -> None:
    on_two_servers(program, lossy_replication, "primary", 0.35, runs=12)
    on_two_servers(program, lossy_replication, "backup", 0.35, runs=4)
    on_two_servers(program, unreachable_backup, 700, runs=6)
    on_two_servers(program, long_workload_after_a_crash, "primary", runs=1)


@checks("24.3", "failovers and state transfers in later views", points=4)
def faults_in_later_views(program: Program) -> None:
    for scenario in (
        backup_with_gaps,
        lambda driver: unreachable_backup(driver, 150),
        lambda driver: retry_after_crash(driver, "primary"),
        lambda driver: interrupted_transfer(driver, "primary restarts", "some of the state", "the state"),
    ):
        with_restarts(program, after_restarts, scenario, servers=3, runs=4)
    with_restarts(program, random_crashes, 8, 0.25, servers=3, runs=8)


@checks("24.4", "partitions after earlier partitions", points=4)
def repeated_partitions(program: Program) -> None:
    for scenario in (
        lambda driver: deposed_primary(driver, "view service", True),
        lambda driver: deposed_primary(driver, "pause", False),
        lambda driver: rejoin_with_leftovers(driver, "primary", "primary"),
    ):
        with_partitions(program, after_rejoining, scenario, servers=2, runs=4)
    with_partitions(program, rejoin, 6, servers=4, runs=4)
    with_partitions(program, chaos, 10, 0.15, servers=2, runs=8)
