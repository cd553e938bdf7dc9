"""Milestone 5: runs with an `adversary`, and then a recovery.

To shorten a failure, the kit repeats its run with omissions. Those runs follow the plan that the adversary
made in the first one, since it would react to each omission with other faults.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from checks.adversary import LINK, Adversary
from checks.adversary_workload import PROBERS, WORKERS, Workload
from checks.driver import ADMIN, Driver, drive
from checks.fault_plan import Action, Stage
from checks.milestone5_steps import audit, complete, start
from checks.traffic import Packet
from labkit.testing import Program, trial

SETUPS = (
    ((1, 1, 1), 1_200, 6),
    ((1, 1, 1), 3_000, 54),
    ((3, 1, 1), 3_000, 5),
    ((1, 1, 3), 3_000, 5),
)
"""The groups' sizes, the duration of the faults, and the number of runs. Short runs give short reports."""


def face_adversary(program: Program, seed: str = "public") -> None:
    """These runs have the notebook's base seed even in the grader, so that nobody fails there by chance."""
    clients = " ".join(WORKERS + PROBERS)
    with base_seed(seed):
        for sizes, faults_ms, runs in SETUPS:
            drive(program, AdversarialRuns(faults_ms), groups=sizes, clients=clients, runs=runs, link=LINK)


@contextmanager
def base_seed(seed: str) -> Iterator[None]:
    """Derive the seeds of this block's runs from `seed`. A replay still uses the seed that it has saved."""
    current = trial()
    original, current.base_seed = current.base_seed, seed
    try:
        yield
    finally:
        current.base_seed = original


class AdversarialRuns:
    """A scenario. The first run of a seed has an adversary, and its repetitions follow that one's plan."""

    def __init__(self, faults_ms: int) -> None:
        self._faults_ms = faults_ms
        self._seed: object = None
        self._plan: list[Action] = []

    def __call__(self, driver: Driver) -> None:
        driver.run.is_directed = False  # a correct program passes with any subset of the faults
        start(driver)
        workload, stage = Workload(driver), Stage(driver)
        end_us = driver.run.now_us + self._faults_ms * 1000
        if driver.run.seed == self._seed:
            follow(stage, sorted(self._plan), end_us, lambda _: None)
        else:
            adversary = Adversary(stage, workload)
            self._seed, self._plan = driver.run.seed, adversary.plan
            follow(stage, adversary.agenda, end_us, adversary.react)
        recover(driver, workload.keys)


def follow(stage: Stage, agenda: list[Action], end_us: int, react: Callable[[list[Packet]], None]) -> None:
    """Carry out the actions in the heap `agenda`, to which `react` may add after each event."""

    def next_us() -> int:
        return min(agenda[0].time_us, end_us) if agenda else end_us

    def has_earlier_action() -> bool:
        react(stage.traffic.read())
        return next_us() < due_us

    while True:
        due_us = next_us()
        if stage.driver.until(has_earlier_action, (due_us - stage.run.now_us) / 1000):
            continue
        if due_us == end_us:
            return
        action = heapq.heappop(agenda)
        action.method(stage, *action.arguments)


def recover(driver: Driver, keys: Sequence[str]) -> None:
    """End the faults. No lock may remain even if clients have stopped, and then their retries must end."""
    when = "after all faults had ended"
    driver.repair()
    driver.finish(ADMIN, when=when)
    audit(driver, keys, when)
    for client in driver.clients:
        driver.run.resume(client)
    complete(driver, when=when)
    audit(driver, keys, when)
