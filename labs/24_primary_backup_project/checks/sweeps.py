"""Lab 24: the runs in `phases`, with a late message, a restart or an outage at each moment in turn.

Each run ends with failovers, which reveal what a backup lacks, and requires progress (property 1.2).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import product

from given import VIEW_SERVICE

import labkit
from checks.consistency import judge_history
from checks.driver import AUDITOR, WRITERS, Driver, system_of
from checks.incarnations import restart_among_old_messages
from checks.phases import CRASHES, LEARN_MS, OLD_AGE, PARTITIONS, ROTATION, VIEW_MS, probe
from labkit import Link, NodeId
from labkit.testing import Case, Phase, Program, Sweep, SweepRun

STEADY = Link(delay_ms=(2, 2))
OUTAGE_MS = 6_000


class SweepDriver(Driver):
    """A driver whose waits are not rounded to milliseconds, because late copies follow each other closely."""

    def wait(self, duration_ms: float, most_ms: int | None = None) -> None:
        labkit.Driver.wait(self, duration_ms)


def fail_over_at_once(driver: Driver, target: NodeId) -> None:
    """Promote the backup before anything repairs its state, and read that before any client retries."""
    if target != driver.backup:
        probe(driver)
    driver.until(lambda: driver.state.can_fail_over(), LEARN_MS)
    if driver.state.can_fail_over():
        driver.reboot(driver.primary)
    driver.run.heal()
    driver.mute(*WRITERS)
    driver.audit()
    driver.until(lambda: not driver.pending(AUDITOR), VIEW_MS)
    driver.recover_and_audit()


def serve_then_fail_over(driver: Driver, _target: NodeId) -> None:
    """Require that the view's servers go on without the others, and that the backup can then go on alone."""
    probe(driver)
    view = driver.state.view
    members = [server.id for server in (view.primary, view.backup) if server]
    for id in driver.servers:
        if members and id not in members:
            driver.crash(id)
    driver.run.heal()
    driver.invoke("c1", "append", "x")
    driver.recover()
    if driver.state.can_fail_over():
        driver.crash(*(id for id in driver.servers if id != driver.backup))
    driver.recover_and_audit()


def sweep_of(phases: Sequence[Phase], servers: int) -> Sweep:
    targets = [f"n{number}" for number in range(1, servers + 1)]
    return Sweep(phases, targets, (fail_over_at_once, serve_then_fail_over), outage_ms=OUTAGE_MS)


def run_sweep(program: Program, sweep: Sweep, *, milestone: int) -> None:
    labkit.drive(
        program,
        system_of(len(set(sweep.targets) - {VIEW_SERVICE})),
        sweep,
        link=STEADY,
        judge=judge_history,
        driver=lambda run, _monitor: SweepDriver(run, milestone),
    )


def sweep_crashes(program: Program) -> None:
    run_sweep(program, sweep_of(CRASHES, 2).restarts().glitches(), milestone=3)


def sweep_old_messages(program: Program) -> None:
    for sweep in (
        sweep_of(PARTITIONS, 2).late_messages().late_kinds().late_after_restarts().combinations(30),
        sweep_of(PARTITIONS, 3).late_messages(),
        sweep_of(ROTATION, 2).late_messages(),
        sweep_of(ROTATION, 3).late_messages(),
        sweep_of(OLD_AGE, 2).late_messages(),
    ):
        run_sweep(program, sweep, milestone=4)


def sweep_earlier_incarnations(program: Program) -> None:
    """After each phase, restart a server, and deliver the messages for and from its earlier incarnations."""

    def fault(run: SweepRun) -> None:
        assert isinstance(run.driver, Driver)
        restart_among_old_messages(run.driver, run.case.target)

    for sweep in sweep_of(PARTITIONS, 2), sweep_of(ROTATION, 3):
        places = product(range(len(sweep.phases)), sweep.targets)
        cases = tuple(Case(fault, target, phase, fail_over_at_once) for phase, target in places)
        run_sweep(program, replace(sweep, cases=cases), milestone=4)


def sweep_partitions(program: Program) -> None:
    """The view service is a target only here, where no target restarts."""
    sweep = sweep_of(PARTITIONS, 2)
    sweep = replace(sweep, targets=[*sweep.targets, VIEW_SERVICE])
    run_sweep(program, sweep.held_links().outages(), milestone=4)
