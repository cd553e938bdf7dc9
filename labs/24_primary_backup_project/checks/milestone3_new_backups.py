"""Lab 24, milestone 3: state transfer, restarts and repeated failures."""

from __future__ import annotations

from functools import partial
from itertools import product

from given import Ping

from checks.driver import WRITERS, Driver, checks, run_scenario
from checks.limits import busy_figures, expect_within_limits, idle_figures
from checks.milestone2_backup import audit_before_retries, warm_up
from checks.sweeps import sweep_crashes
from labkit.testing import Program, Rule

with_restarts = partial(run_scenario, milestone=3)
CAUSES = ("backup crashes", "primary crashes", "backup restarts", "primary restarts")


def replace_server(driver: Driver, cause: str) -> None:
    """Start a view with a new backup. For a crash without a restart, the system needs an idle server."""
    role, event = cause.split()
    victim, number = getattr(driver, role), driver.state.view.number
    driver.run.crash(victim)
    if event == "restarts":
        driver.wait(0, driver.random.choice((1, 30)))
        driver.run.restart(victim)
    driver.reach_view(after=number)


def crash_on_acknowledgement(driver: Driver) -> Rule:
    """Crash the primary right after the ping that acknowledges the current view."""
    number = driver.state.view.number
    return driver.crash_after_sending(
        driver.primary, lambda _a, _b, m: isinstance(m, Ping) and m.acknowledged == number
    )


def late_join(driver: Driver) -> None:
    """A lone primary is in use when a second server starts for the first time."""
    for id in driver.servers[1:]:
        driver.run.crash_within(id, 0)
    warm_up(driver)
    driver.fill(driver.random.choice((3, 18)))
    driver.strand("c1")
    driver.load(8, WRITERS[1:])
    driver.run.restart(driver.servers[1])
    driver.reach("the new backup is acknowledged", lambda: driver.state.can_fail_over())
    driver.wait(0, 40)
    driver.fail_over()


def new_backup(driver: Driver, cause: str) -> None:
    """Replace a server, and fail over to the new backup. A client's retry spans both view changes."""
    warm_up(driver)
    driver.fill(driver.random.choice((3, 18)))
    driver.strand("c1")
    driver.load(driver.random.choice((0, 6)), WRITERS[1:])
    driver.wait(0, 40)
    replace_server(driver, cause)
    driver.reach_settled()
    driver.wait(0, driver.random.choice((1, 200)))
    driver.fail_over()


def put_retried_at_new_backup(driver: Driver, cause: str) -> None:
    """A put is retried at a server that knows it only from a state transfer."""
    warm_up(driver)
    driver.strand_put("c1", "c2")
    replace_server(driver, cause)
    driver.reach_settled()
    driver.fail_over()


def interrupted_transfer(driver: Driver, cause: str, *losses: str) -> None:
    """Lose parts of a state transfer under load, and crash the primary as soon as it acknowledges."""
    warm_up(driver)
    driver.fill(driver.random.choice((3, 12)))
    driver.load(5)
    driver.wait(0, 40)
    replace_server(driver, cause)
    primary, backup = driver.primary, driver.backup
    crash = crash_on_acknowledgement(driver)
    for part in losses:
        if part == "some of the state":
            lost = driver.drop_some(primary, backup)
        else:
            lost = driver.drop_link(*((primary, backup) if part == "the state" else (backup, primary)))
        driver.load(1)
        driver.wait(150, 450)
        if crash.node is None:
            lost.lift()
    driver.reach("the primary crashes right after it acknowledges", lambda: crash.node)
    driver.drop_link(primary, backup)
    driver.wait(20)
    audit_before_retries(driver)


def idle_transfer(driver: Driver, cause: str) -> None:
    """Lose the new backup's messages for a while. No operation follows that could stand in for them."""
    warm_up(driver)
    replace_server(driver, cause)
    driver.drop_link(driver.backup, driver.primary)
    driver.wait(300, 450)
    driver.recover()
    driver.fail_over()


def long_outage(driver: Driver, outage_ms: int) -> None:
    """A state transfer fails for many seconds. It must still be retried soon after the network recovers."""
    warm_up(driver)
    replace_server(driver, "backup restarts")
    driver.drop_link(driver.primary, driver.backup)
    driver.wait(outage_ms)
    driver.load(1)
    driver.recover()
    driver.fail_over()


def abandoned_transfer(driver: Driver) -> None:
    """A new backup crashes before it has the state. The next one also needs the operations since then."""
    warm_up(driver)
    replace_server(driver, "backup restarts")
    backup, number = driver.backup, driver.state.view.number
    driver.drop_link(driver.primary, backup)
    driver.wait(300)
    driver.run.crash(backup)
    driver.reach_view(after=number)
    driver.load(2)
    driver.recover()
    driver.run.restart(backup)
    driver.reach("the new backup is acknowledged", lambda: driver.state.can_fail_over())
    driver.fail_over()


def operations_behind_transfer(driver: Driver, cause: str) -> None:
    """The new backup gets the state, but no later operation. Its confirmation arrives after those."""
    warm_up(driver)
    replace_server(driver, cause)
    primary, backup = driver.primary, driver.backup
    crash = crash_on_acknowledgement(driver)
    late = driver.hold(backup, primary, what=f"{backup} → {primary}")
    driver.wait(300)
    lost = driver.drop_link(primary, backup)
    for client in WRITERS[:2]:
        driver.invoke(client, "append", "x")
    driver.wait(200)
    late.release()
    driver.wait(200)
    if crash.node is None:
        lost.lift()
    driver.reach("the primary crashes right after it acknowledges", lambda: crash.node)
    driver.wait(20)
    audit_before_retries(driver)


def silence_after_acknowledgement(driver: Driver, cause: str) -> None:
    """Operations span a view change. The new backup hears nothing once the primary has acknowledged."""
    warm_up(driver)
    driver.load(5)
    driver.wait(0, 40)
    driver.drop_link(driver.primary, driver.backup)
    driver.wait(30)
    replace_server(driver, cause)
    driver.calm()
    primary, backup, number = driver.primary, driver.backup, driver.state.view.number
    driver.drop(
        where=lambda a, b, _: (
            (a, b) == (primary, backup) and driver.state.acknowledgements[primary] == number
        ),
        what=f"{primary} → {backup}, once view {number} is acknowledged",
    )
    driver.reach_settled()
    driver.wait(0, 150)
    driver.fail_over()
    driver.wait(20)
    audit_before_retries(driver)


def lossy_transfer(driver: Driver, cause: str) -> None:
    """Lose and reorder parts of the state transfer, and deliver copies of them after later operations."""
    warm_up(driver)
    driver.fill(12)
    driver.load(4)
    driver.wait(0, 40)
    replace_server(driver, cause)
    copies = driver.hold(where=driver.between_replicas, what="messages between replicas", copy=True)
    driver.degrade(0.25)
    driver.load(2)
    driver.until(lambda: driver.state.is_settled(), 1_000)
    driver.recover()
    driver.load(2)
    driver.expect_progress()
    driver.replay(copies)
    driver.load(driver.random.below(2))
    driver.recover()
    driver.fail_over()


def duplicate_transfer(driver: Driver, cause: str) -> None:
    """Deliver only the first messages of a view again, after later operations."""
    warm_up(driver)
    replace_server(driver, cause)
    copies = driver.hold(where=driver.between_replicas, what="messages between replicas", copy=True)
    driver.reach_settled()
    driver.recover()
    driver.load(2)
    driver.expect_progress()
    driver.replay(copies)
    driver.wait(0, 30)
    driver.fail_over()


def crash_during_transfer(driver: Driver, role: str) -> None:
    """A server restarts before the view is acknowledged. If it is the primary, the system may be stuck."""
    warm_up(driver)
    driver.load(4)
    driver.wait(0, 40)
    replace_server(driver, driver.random.choice(CAUSES))
    lost = driver.drop_link(driver.backup, driver.primary)
    driver.wait(0, 300)
    victim = getattr(driver, role)
    driver.run.crash(victim)
    driver.wait(15)
    lost.lift()
    driver.run.restart(victim)
    driver.load(1)
    driver.recover()
    driver.fail_over()


def all_data_lost(driver: Driver) -> None:
    """Both the primary and the backup restart. Any reply after that would come from an empty store."""
    warm_up(driver)
    victims = driver.primary, driver.backup
    for id in victims:
        driver.run.crash(id)
    for id in victims:
        driver.wait(0, 60)
        driver.run.restart(id)
    driver.invoke("c1", "get", "x")
    driver.invoke("c2", "append", "x")


def rolling_restarts(driver: Driver) -> None:
    """Restart servers faster than the view service could suspect them."""
    warm_up(driver)
    for role in "backup", "primary", "primary", "backup", "primary":
        driver.load(2)
        driver.wait(0, 40)
        victim = getattr(driver, role)
        driver.run.crash(victim)
        if driver.random.chance(0.4):  # crash again, right after the first ping
            driver.crash_after_sending(victim, lambda _a, _b, m: isinstance(m, Ping))
            driver.run.restart(victim)
            driver.wait(150)
        driver.run.restart(victim)
        driver.recover()


def random_crashes(driver: Driver, rounds: int, loss: float) -> None:
    """Crash random servers, but the primary only if the system can survive that."""
    warm_up(driver)
    driver.fill(3)
    if loss:
        driver.degrade(loss)
    for _ in range(rounds):
        driver.load(2)
        driver.wait(0, 120)
        victim = driver.random.choice((driver.primary, driver.primary, driver.backup, *driver.servers))
        state = driver.state
        if victim == driver.primary:
            driver.fail_over()
        elif state.is_running(state.view.primary):
            driver.run.crash(victim)
        driver.wait(0, driver.random.choice((1, 100, 700)))
        for id in driver.servers:
            if driver.random.chance(0.8):
                driver.run.restart(id)
        driver.until(lambda: driver.state.is_settled(), driver.random.choice((150, 1_000, 1_000)))
    driver.recover()
    driver.fail_over()


def promotion_with_gaps(driver: Driver) -> None:
    """A backup that has missed some operations in progress is promoted, serves, and is replaced in turn."""
    warm_up(driver)
    for _ in range(2):
        driver.load(3)
        driver.wait(0, 30)
        driver.drop_some(driver.primary, driver.backup)
        driver.wait(30, 150)
        replace_server(driver, "primary restarts")
        driver.load(3)
        driver.recover()
    driver.fail_over()


def costs_after_transfer(driver: Driver) -> None:
    warm_up(driver)
    replace_server(driver, "primary restarts")
    driver.recover()
    driver.wait(1_000)
    expect_within_limits(busy_figures(driver))
    replace_server(driver, "backup restarts")
    driver.recover()
    expect_within_limits(idle_figures(driver))
    driver.fail_over()


@checks(
    "24.3",
    "a new backup gets everything that it needs to take over",
    points=6,
    look_at="what the state transfer contains besides the data, and which views start one",
)
def state_transfer(program: Program) -> None:
    with_restarts(program, late_join, servers=2, runs=12)
    for cause in CAUSES:
        with_restarts(program, new_backup, cause, servers=2 if "restarts" in cause else 3, runs=9)
    with_restarts(program, costs_after_transfer, servers=3, runs=1)
    for cause in CAUSES:
        servers = 2 if "restarts" in cause else 3
        with_restarts(program, put_retried_at_new_backup, cause, servers=servers, runs=1)


@checks(
    "24.3",
    "a state transfer under load survives lost, late and duplicated messages",
    points=6,
    look_at="when the primary acknowledges the view, and the operations that arrive during the transfer",
)
def disturbed_state_transfer(program: Program) -> None:
    for cause in CAUSES:
        servers = 2 if "restarts" in cause else 3
        for losses in ("the state", "the confirmation"), ("some of the state",):
            with_restarts(program, interrupted_transfer, cause, *losses, servers=servers, runs=6)
        with_restarts(program, silence_after_acknowledgement, cause, servers=servers, runs=3)
        with_restarts(program, lossy_transfer, cause, servers=servers, runs=6)
        with_restarts(program, duplicate_transfer, cause, servers=servers, runs=3)
    for cause, scenario in product(CAUSES, (idle_transfer, operations_behind_transfer)):
        with_restarts(program, scenario, cause, servers=2 if "restarts" in cause else 3, runs=1)
    for outage_ms in 7_000, 10_000:  # a backoff without a cap may happen to expire soon after one of them
        with_restarts(program, long_outage, outage_ms, servers=2, runs=1)
    with_restarts(program, abandoned_transfer, servers=2, runs=2)


@checks(
    "24.3",
    "a restarted server is a new server",
    points=4,
    look_at="how a server decides that a view means it, and that its backup has changed",
)
def restarts(program: Program) -> None:
    for servers in 2, 3:
        with_restarts(program, all_data_lost, servers=servers, runs=3)
        with_restarts(program, rolling_restarts, servers=servers, runs=9)
    with_restarts(program, crash_during_transfer, "backup", servers=3, runs=12)
    with_restarts(program, crash_during_transfer, "primary", servers=3, runs=6)


@checks(
    "24.3",
    "the store survives repeated crashes",
    points=5,
    look_at="counters, queues and timers that are left over from an earlier view or role",
)
def repeated_crashes(program: Program) -> None:
    with_restarts(program, promotion_with_gaps, servers=2, runs=12)
    with_restarts(program, random_crashes, 7, 0, servers=3, runs=12)
    with_restarts(program, random_crashes, 6, 0.1, servers=2, runs=12)
    with_restarts(program, random_crashes, 6, 0.1, servers=4, runs=9)
    sweep_crashes(program)
