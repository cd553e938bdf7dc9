"""Milestone 1: a replicated controller whose configurations are balanced and move the fewest shards.

The monitor checks each configuration against its predecessor, so most scenarios only supply commands.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from given import CONTROLLER, SHARDS, Config

from checks.deposed_leaders import LEASE_SCHEDULES, Schedule
from checks.driver import ADMIN, Driver, checks, drive
from checks.faults import random_faults
from checks.limits import PROGRESS_MS
from checks.lost_entries import retry_lost_command
from checks.retries import EVENTS, SNAPSHOT_DUE_MS, Call, old_requests, retry_after
from checks.unchanged_writes import invalid_at_deposed_controller
from labkit import Link, expect
from labkit.testing import Program

NAMES = tuple(f"g{number}" for number in range(1, 14))
DUPLICATING = Link(delay_ms=(1, 5), duplication=0.9)
SESSIONS = "the sessions: apply() must record each client's last result, and the snapshot must include them"


def query_all(driver: Driver) -> None:
    """Query every configuration, and numbers that stand for the latest one."""
    latest = driver.admin("query").number
    for number in *range(latest + 2), -1, -2, latest + 100:
        driver.admin("query", None, number)


def random_command(driver: Driver, names: Sequence[str]) -> Call:
    """Return a join, leave or move that is usually valid in the latest known configuration."""
    random, members = driver.random, driver.config.groups
    others = [name for name in names if name not in members]
    f = random.choice(("join", "join", "leave", "leave", "move", "move", "move")) if members else "join"
    candidates = names if random.chance(0.1) else (others if f == "join" else members) or names
    if f == "move":
        return f, random.below(SHARDS), random.choice(candidates[: random.between(1, len(candidates))])
    return f, None, tuple(random.some(candidates)[: random.choice((1, 1, 2, 5))])


def valid_commands(driver: Driver) -> None:
    driver.admin("query")
    for name in NAMES[:4]:
        driver.join(name)
    driver.leave("g1")
    driver.join("g1")
    driver.move(3, driver.config.shards[3] or "g1")
    for name in "g4", "g1":  # rebalancing starts from an unbalanced configuration
        for shard in range(7):
            driver.move(shard, name)
        driver.join("g5")
        driver.leave("g5")
    driver.join(*reversed(NAMES[4:]))
    driver.leave(next(name for name in NAMES if not driver.shards_of(name)))
    driver.leave(driver.config.shards[0] or "g1")
    driver.leave(*driver.config.groups[1:])
    query_all(driver)


def invalid_commands(driver: Driver) -> None:
    driver.leave("g1")
    driver.move(0, "g1")
    driver.join()
    driver.join("g1", "g1")
    driver.join("g1", "g2", "g3")
    for groups in ("g1",), ("g4", "g2"), ("g4", "g5", "g4"), ():
        driver.join(*groups)
    for groups in ("g4",), ("g1", "g4"), ("g1", "g1"), ("g3", "g1", "g2"), ():
        driver.leave(*groups)
    for shard, group in (-1, "g1"), (SHARDS, "g1"), (0, "g4"):
        driver.move(shard, group)
    driver.leave("g2", "g3")
    driver.move(0, "g2")
    driver.leave("g1")
    driver.join("g4")
    query_all(driver)


def random_commands(driver: Driver, *, count: int, groups: int) -> None:
    for _ in range(count):
        driver.admin(*random_command(driver, NAMES[:groups]))
    query_all(driver)


@checks(
    "26.1", "configurations are balanced, and move the fewest shards", points=4, source="26.1.1 and 26.1.2"
)
def configurations(program: Program) -> None:
    drive(program, valid_commands, groups=())
    drive(program, invalid_commands, groups=())
    for groups in 4, 7, 13:
        drive(program, partial(random_commands, count=40, groups=groups), groups=())


def tied_commands(driver: Driver, *, configs: list[Config], restarts: bool) -> None:
    """Every rebalancing has ties to break. Replicas lag and restart between the commands."""
    steps = [("join", ("g3", "g1", "g2")), ("join", ("g4",)), ("leave", ("g1",)), ("join", NAMES[4:])]
    steps += [("leave", NAMES[5:11]), ("join", ("g1",)), ("leave", ("g2", "g13")), ("join", ("g7", "g6"))]
    for number, (f, groups) in enumerate(steps):
        driver.admin(f, None, groups, when="after a restart" if restarts else "")
        if restarts and number % 2:
            driver.wait(SNAPSHOT_DUE_MS if number % 4 == 1 else 0)
            driver.reboot(driver.random.choice((CONTROLLER, driver.leader(CONTROLLER))))
    driver.wait(SNAPSHOT_DUE_MS)
    driver.reboot(CONTROLLER)
    query_all(driver)
    configs[:] = driver.monitor.configs


@checks(
    "26.1",
    "the controller is deterministic, and survives restarts",
    points=2,
    source="26.1.3 and 26.1.4",
    look_at="how ties are broken, and what the snapshot includes",
    order=None,  # it compares two experiments, so one call must run both
)
def deterministic_controller(program: Program) -> None:
    first: list[Config] = []
    second: list[Config] = []
    drive(program, partial(tied_commands, configs=first, restarts=False), groups=())
    drive(program, partial(tied_commands, configs=second, restarts=True), groups=(), controller=3)
    for one, other in zip(first, second, strict=False):
        expect(
            one == other,
            f"determinism: the same commands gave {one.short_form()} in one run, and "
            f"{other.short_form()} in another run, which had three replicas and restarts",
        )


def lost_replies(driver: Driver, *, event: str) -> None:
    """Executing a retry again would create a configuration, or change an invalid command's result."""
    driver.join("g1", "g2")
    retry_after(driver, CONTROLLER, event, ("move", 0, "g2"), lambda: driver.move(0, "g1"))
    retry_after(driver, CONTROLLER, event, ("leave", None, ("g3",)), lambda: driver.join("g3"))
    driver.admin("query")


def late_commands(driver: Driver) -> None:
    calls: list[Call] = [("join", None, ("g1", "g2")), ("move", 1, "g1"), ("query", None, None)]
    old_requests(driver, CONTROLLER, [*calls, ("move", 2, "g1")], lambda: driver.move(2, "g2"))
    driver.admin("query")


@checks("26.1", "a retried command takes effect once", points=3, source="26.1.5", look_at=SESSIONS)
def controller_exactly_once(program: Program) -> None:
    drive(program, partial(random_commands, count=8, groups=4), groups=(), link=DUPLICATING)
    drive(program, late_commands, groups=())
    for event in EVENTS:
        drive(program, partial(lost_replies, event=event), groups=(), controller=3)


def deposed_controller(driver: Driver) -> None:
    """The old leader does not know configuration 2. Each client's first request goes to it."""
    driver.join("g1")
    old = driver.depose(CONTROLLER)
    driver.admin(f"join@{driver.leader(CONTROLLER)}", None, ("g2",))
    driver.invoke("c1", f"query@{old}")
    driver.invoke("c2", f"query@{old}", None, 2)
    driver.invoke("c3", f"move@{old}", 0, "g2")
    driver.finish(within_ms=PROGRESS_MS, when="although a majority of the controller was connected")
    driver.repair()
    driver.wait(150)
    query_all(driver)


def query_under_lease(driver: Driver, *, schedule: Schedule) -> None:
    driver.join("g1")
    schedule(driver, CONTROLLER, ("move", 0, "g1"), ("query", None, None))


@checks(
    "26.1",
    "a deposed leader gives no stale answer",
    points=1,
    source="26.1.5",
    look_at="answers that bypass the log: neither is_leader nor a lease proves that a replica is up to date",
)
def stale_controller(program: Program) -> None:
    drive(program, deposed_controller, groups=(), controller=3, clients="c1 c2 c3")
    for schedule in LEASE_SCHEDULES:
        scenario = partial(query_under_lease, schedule=schedule)
        drive(program, scenario, groups=(), controller=3, clients="c1 c2 c3")


def lost_move(driver: Driver) -> None:
    driver.join("g1")
    retry_lost_command(driver, CONTROLLER, ("move", 0, "g1"))
    query_all(driver)


def commands_under_faults(driver: Driver, *, rounds: int) -> None:
    def queue_commands() -> None:
        for client in ADMIN, *driver.clients:
            for _ in range(5 - driver.pending(client)):
                is_query = driver.random.chance(0.4)
                driver.invoke(client, *(("query",) if is_query else random_command(driver, NAMES[:6])))

    random_faults(driver, queue_commands, rounds)
    driver.finish(within_ms=PROGRESS_MS, when="after all faults were repaired")
    query_all(driver)


@checks("26.1", "the controller is linearizable under random faults", points=2, source="26.1.5 and 26.1.6")
def controller_under_faults(program: Program) -> None:
    scenario = partial(commands_under_faults, rounds=6)
    drive(program, scenario, groups=(), controller=3, clients="c1 c2", runs=4)
    drive(program, lost_move, groups=(), controller=3)
    drive(program, invalid_at_deposed_controller, groups=(), controller=3, clients="c1 c2")
