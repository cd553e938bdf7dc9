"""Lab 24, milestone 4: servers that rejoin, and random combinations of all faults."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from itertools import product

from given import VIEW_SERVICE

from checks.driver import AUDITOR, WRITERS, Driver, checks
from checks.milestone2_backup import audit_before_retries, warm_up
from checks.milestone4_diverged import SEQUELS, rejoin_diverged, rejoin_under_spare
from checks.milestone4_fencing import BELIEVERS, suspect, with_partitions
from checks.milestone4_leftovers import rejoin_after_gap
from checks.sweeps import sweep_partitions
from labkit import NodeId
from labkit.testing import Program, Rule


def after_role_swaps(driver: Driver, swaps: int, scenario: Callable[..., None], *arguments: str) -> None:
    """Run a scenario after the two servers have swapped their roles this many times."""
    for _ in range(swaps):
        warm_up(driver)
        suspect(driver, driver.primary).lift()
        driver.recover()
    scenario(driver, *arguments)


def rejoin_with_leftovers(driver: Driver, role: str, lost_from: str) -> None:
    """A server leaves with unfinished operations, and is backup and then primary before their retries."""
    warm_up(driver)
    victim, pair = getattr(driver, role), (driver.primary, driver.backup)
    lost = driver.drop_link(*(pair if lost_from == "primary" else pair[::-1]))
    driver.invoke("c1", "append", "new")
    driver.invoke("c2", "append", "x")
    driver.wait(40)
    driver.mute("c1", "c2")
    lost_pings = suspect(driver, victim)
    driver.strand("c3")
    driver.invoke("c4", "append", "x")
    driver.load(driver.random.below(3), ["c4"])
    driver.reach_idle("c4")
    driver.audit()  # the auditor tries the old primary first
    driver.reach_idle(AUDITOR)
    lost.lift()
    lost_pings.lift()
    driver.reach("the server returns as backup", lambda: driver.state.can_fail_over())
    driver.load(driver.random.below(3), ["c4"])
    driver.reach_idle("c4")
    suspect(driver, driver.primary).lift()
    driver.audit()
    driver.reach_idle(AUDITOR)
    driver.recover()
    driver.fail_over()


def rejoin_ahead(driver: Driver) -> None:
    """A deposed primary has started more operations than its successor, and returns as its backup."""
    warm_up(driver)
    old = driver.primary
    lost = driver.drop_link(old, driver.backup)
    for client in BELIEVERS:
        driver.invoke(client, "append", "x")
    driver.wait(40)
    driver.mute(*BELIEVERS)
    lost_pings = suspect(driver, old)
    driver.invoke("c4", "append", "x")
    driver.reach_idle("c4")
    lost.lift()
    lost_pings.lift()
    driver.reach("the server returns as backup", lambda: driver.state.can_fail_over())
    driver.load(driver.random.below(2), ["c4"])
    driver.reach_idle("c4")
    driver.fail_over()
    audit_before_retries(driver)


def rejoin_behind(driver: Driver, misses_view: bool) -> None:
    """A deposed primary lacks operations that its successor has, returns as backup, and hears nothing.

    If the successor `misses_view`, it sees the two servers swap their roles in one step.
    """
    warm_up(driver)
    old, successor = driver.primary, driver.backup
    lost = driver.drop_link(successor, old)
    driver.load(1, ["c1"])
    driver.invoke("c2", "append", "x")
    lost_views = driver.drop_views(successor)
    lost_pings = suspect(driver, old)
    if not misses_view:
        lost_views.lift()
        driver.reach_idle("c1", "c2")
    lost_pings.lift()
    driver.reach("the server is made backup", lambda: driver.state.view.backup is not None)
    driver.wait(15)
    lost_views.lift()
    driver.wait(450)
    if not driver.state.is_acknowledged:
        lost.lift()
        driver.reach_settled()
    driver.fail_over()
    driver.wait(20)
    audit_before_retries(driver)


def rejoin_while_busy(driver: Driver) -> None:
    """A deposed primary accepts requests just before it learns that it is backup, so timers are pending."""
    warm_up(driver)
    old, successor = driver.primary, driver.backup
    views = driver.hold(where=lambda a, b, _: (a, b) == (VIEW_SERVICE, old), what=f"views to {old}")
    lost = driver.drop_link(successor, old)
    driver.drop_link("c4", old)
    lost_pings = suspect(driver, old)
    driver.invoke("c4", "append", "x")
    driver.reach_idle("c4")
    lost_pings.lift()
    driver.reach("the server is made backup", lambda: driver.state.view.backup is not None)
    driver.wait(15)
    requests = driver.hold(where=lambda a, b, _: a in BELIEVERS and b == old, what=f"requests to {old}")
    driver.invoke("c1", "append", "x")
    driver.invoke("c2", "get", "x")
    driver.wait(15)
    driver.replay(requests)
    driver.wait(0)
    driver.replay(views)
    driver.wait(50, 250)
    lost.lift()
    driver.recover()
    driver.fail_over()


def record_some(driver: Driver) -> Rule:
    """Copy all or half of the messages to servers. A complete replay could repair the damage that it does."""
    share = driver.random.choice((0.5, 1))
    return driver.hold(
        where=lambda _, b, _m: b in driver.servers and driver.random.chance(share),
        what="messages to servers",
        copy=True,
    )


def rejoin(driver: Driver, rounds: int) -> None:
    """Remove the primary or the backup in the middle of its work, again and again, without any crash."""
    recordings = [record_some(driver)]
    driver.reach_settled()
    warm_up(driver)
    for _ in range(rounds):
        recordings.append(record_some(driver))
        primary, backup = driver.primary, driver.backup
        victim = driver.random.choice((primary, primary, backup))
        driver.load(3, WRITERS[1:])
        if driver.random.chance(0.4):
            driver.strand("c1")
        driver.wait(0, 40)
        if driver.random.chance(0.7):
            driver.drop_link(*driver.random.choice(((primary, backup), (primary, backup), (backup, primary))))
        if victim == backup and driver.random.chance(0.4):
            driver.drop_views(primary)  # it misses the view without this backup
        suspect(driver, victim)
        driver.wait(0, 300)
        driver.calm()
        driver.wait(0, 200)
        if driver.random.chance(0.5):
            driver.replay(driver.random.choice(recordings))
        driver.recover()
        driver.replay(driver.random.choice(recordings))
        driver.wait(0, 20)
    driver.fail_over()


def random_fault(driver: Driver) -> Callable[[], None]:
    """Inject one fault of any kind, and return the function that ends it."""
    run, random = driver.run, driver.random
    id = random.choice((driver.primary, driver.primary, driver.backup, random.choice(driver.servers)))
    other = random.choice([server for server in driver.servers if server != id])
    side = (id, *WRITERS[: random.below(3)])

    def pause() -> Callable[[], None]:
        run.pause(id)
        return partial(run.resume, id)

    def crash() -> Callable[[], None]:
        state = driver.state
        if state.is_settled() and (id != driver.primary or state.can_fail_over()):
            run.crash(id)
        return partial(run.restart, id)

    def partition() -> Callable[[], None]:
        return driver.drop(
            where=lambda a, b, _: (a in side) != (b in side), what=f"all links of {'+'.join(side)}"
        ).lift

    def delay(what: str, ends: Callable[[NodeId, NodeId], bool]) -> Callable[[], None]:
        return driver.hold(where=lambda a, b, _: ends(a, b), what=what, copy=random.chance(0.5)).release

    faults: list[Callable[[], Callable[[], None]]] = [
        pause,
        crash,
        partition,
        partition,
        lambda: driver.drop_pings(id).lift,
        lambda: driver.drop_views(id, *side[1:]).lift,
        lambda: driver.drop_link(id, other).lift,
        lambda: delay(f"messages from {id}", lambda a, _: a == id),
        lambda: delay(f"messages to {id}", lambda _, b: b == id),
        lambda: delay("messages from the view service", lambda a, _: a == VIEW_SERVICE),
    ]
    return random.choice(faults)()


def chaos(driver: Driver, rounds: int, loss: float) -> None:
    """Overlap random faults. The first always deposes the primary while some clients believe in it."""
    warm_up(driver)
    believing = driver.drop_views(*BELIEVERS[:2])
    endings = [believing.lift, suspect(driver, driver.primary).lift]
    driver.invoke("c4", "append", "x")
    driver.wait(300)
    driver.invoke("c1", "get", "x")
    if loss:
        driver.degrade(loss)
    for _ in range(rounds):
        driver.load(1)
        driver.invoke(AUDITOR, "get", "x")
        driver.wait(0, 40)
        endings.append(random_fault(driver))
        driver.wait(100, 700)
        while len(endings) > driver.random.below(3):
            endings.pop(driver.random.below(len(endings)))()
        driver.wait(0, 300)
    for end in endings:
        end()
    driver.recover()
    driver.fail_over()


@checks(
    "24.4",
    "a former primary or backup can rejoin, and take over again",
    points=4,
    look_at="what a server still holds from its earlier role, and views that it never saw",
)
def rejoining(program: Program) -> None:
    for swaps in 0, 1:
        for case in product(("primary", "backup"), repeat=2):
            with_partitions(program, after_role_swaps, swaps, rejoin_with_leftovers, *case, servers=2, runs=3)
        for scenario in rejoin_ahead, rejoin_while_busy:
            with_partitions(program, after_role_swaps, swaps, scenario, servers=2, runs=3)
    for misses_view in False, True:
        with_partitions(program, rejoin_behind, misses_view, servers=2, runs=2)
    for role in "backup", "primary":
        with_partitions(program, rejoin_after_gap, role, "primary", servers=2, runs=4)
        with_partitions(program, rejoin_after_gap, role, "backup", servers=2, runs=3)
    with_partitions(program, rejoin, 5, servers=2, runs=24)
    with_partitions(program, rejoin, 5, servers=3, runs=9)
    for first, sequel in product(("c1", "c2"), SEQUELS):
        for role, misses_view, servers in product(("backup", "primary"), (True, False), (2, 3)):
            with_partitions(
                program, rejoin_diverged, role, first, misses_view, sequel, servers=servers, runs=1
            )
        with_partitions(program, rejoin_under_spare, first, sequel, servers=3, runs=2)


@checks(
    "24.4",
    "the store is linearizable under partitions, pauses, crashes and lost messages together",
    points=4,
    look_at="the view changes just before the first wrong result",
)
def all_faults(program: Program) -> None:
    for servers, loss in (2, 0), (3, 0), (3, 0.1), (4, 0.05):
        with_partitions(program, chaos, 8, loss, servers=servers, runs=9)
    sweep_partitions(program)
