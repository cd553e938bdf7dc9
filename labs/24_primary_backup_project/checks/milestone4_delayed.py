"""Lab 24, milestone 4: one message is delayed until a later view of the same two servers.

Its receiver has never seen it, and its sender may have the same role again, so only its view shows that it is
old. It may do harm only when its sequence number is the next one, so a copy arrives at every step.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from itertools import product
from typing import Any

from checks.driver import Driver
from checks.phases import LEARN_MS, ROUND_MS, VIEW_MS, ask, await_view
from checks.sweeps import fail_over_at_once, run_sweep
from labkit import NodeId
from labkit.testing import DATA, ID, KIND, NODE, PEER, Case, Program, Sweep, SweepRun

CLASSES_MAX = 4
"""How many classes of message the sweep covers in an operation, and in a state transfer."""
APPENDS = 4
"""Enough for a view that numbers its operations from 1 to pass the number of the delayed message."""
COPIES_MAX = 3
"""The most lost messages to replace in one step, since a copy may cause a further message."""
FIRST, LAST = 0, -1

Activity = Callable[[Driver], None]


def first_write(driver: Driver) -> None:
    driver.until(lambda: driver.state.can_fail_over(), VIEW_MS)
    ask(driver, "c1", "append")


def two_appends(driver: Driver) -> None:
    for client in "c2", "c3":
        driver.invoke(client, "append", "x")
    driver.until(lambda: not driver.pending(), LEARN_MS)
    driver.wait(ROUND_MS)


def one_get(driver: Driver) -> None:
    ask(driver, "c2", "get")


def state_transfer(driver: Driver) -> None:
    driver.until(lambda: driver.state.is_acknowledged, 2 * LEARN_MS)


def stop_at_class(driver: Driver, activity: Activity, nth: int) -> list[int]:
    """Run `activity`. When its `nth` class of message appears on a link, lose everything on that link.

    Return the ids of that class's distinct messages.
    """
    classes: list[tuple[NodeId, NodeId, type]] = []

    def is_stopped(source: NodeId, to: NodeId, message: Any) -> bool:
        if (source, to, type(message)) not in classes:
            classes.append((source, to, type(message)))
        return len(classes) > nth and classes[nth][:2] == (source, to)

    lost = driver.drop(driver.servers, driver.servers, where=is_stopped, what="one replica's later messages")
    start = len(driver.run.trace)
    activity(driver)
    if not lost.messages:
        return []
    dropped = (row for row in driver.run.trace.rows[start:] if row[KIND] == "drop")
    ids = {row[DATA]: row[ID] for row in dropped if (row[PEER], row[NODE], type(row[DATA])) == classes[nth]}
    return list(ids.values())


# -- view changes ----------------------------------------------------------------------------------


def remove(driver: Driver, id: NodeId, writes: bool) -> None:
    """Suspect a server. If the other one `writes`, it then completes an append alone."""
    driver.drop_pings(id)
    await_view(driver)
    driver.until(lambda: driver.state.is_acknowledged, VIEW_MS)
    if writes:
        ask(driver, "c1", "append")


def rejoin(driver: Driver, writes: bool = True) -> None:
    remove(driver, driver.backup, writes)
    driver.calm()
    await_view(driver)


def restart(driver: Driver, writes: bool) -> None:
    backup = driver.backup
    remove(driver, backup, writes)
    driver.reboot(backup)
    driver.calm()
    await_view(driver)


def swap(driver: Driver, writes: bool) -> None:
    driver.until(lambda: driver.state.can_fail_over(), VIEW_MS)
    remove(driver, driver.primary, writes)
    driver.calm()
    await_view(driver)


# -- the arrival -----------------------------------------------------------------------------------


def completes_without_backup(
    driver: Driver, late: int, is_complete: Callable[[], bool], wait_ms: int
) -> bool:
    """For a while, deliver the `late` message in place of each one that the primary sends to the backup."""
    lost, end_ms = driver.drop_link(driver.primary, driver.backup), driver.run.now_ms + wait_ms
    for count in range(COPIES_MAX):
        left_ms = max(0, end_ms - driver.run.now_ms)
        if not driver.until(lambda: len(lost.messages) > count, left_ms):  # noqa: B023
            break
        driver.deliver_copies([late])
    driver.wait(max(0, end_ms - driver.run.now_ms))
    driver.deliver_copies([late])
    if driver.until(is_complete, wait_ms):
        return True
    lost.lift()
    return False


def during_appends(driver: Driver, late: int) -> None:
    """Stop as soon as the backup may lack an append. Each has its own key, so that none repairs another."""
    driver.until(lambda: driver.state.can_fail_over(), VIEW_MS)
    for number in range(APPENDS):
        driver.invoke("c4", "append", f"k{number}")
        if completes_without_backup(driver, late, lambda: not driver.pending("c4"), 2 * ROUND_MS):
            return
        driver.until(lambda: not driver.pending("c4"), VIEW_MS)


def during_transfer(driver: Driver, late: int) -> None:
    if not completes_without_backup(driver, late, lambda: driver.state.is_acknowledged, LEARN_MS):
        during_appends(driver, late)


def during_stale_read(driver: Driver, late: int) -> None:
    """The view starts like the first one, but its primary is deposed before the get."""
    driver.until(lambda: driver.state.can_fail_over(), VIEW_MS)
    ask(driver, "c4", "append")
    driver.drop("c1", driver.primary)
    driver.drop_views("c4")
    remove(driver, driver.primary, writes=True)
    driver.invoke("c4", "get", "x")
    for _ in range(2):
        driver.wait(ROUND_MS)
        driver.deliver_copies([late])
    driver.wait(ROUND_MS)


def delay_message(
    activity: Activity,
    changes: Sequence[Callable[[Driver, bool], None]],
    nth: int,
    writes: bool,
    position: int,
    arrive: Callable[[Driver, int], None],
    run: SweepRun,
) -> None:
    """Delay the message at `position` in the `nth` class of `activity` until after these view `changes`."""
    driver = run.driver
    assert isinstance(driver, Driver)
    delayed = stop_at_class(driver, activity, nth)
    if not delayed:
        return
    driver.run.partition(["c2", "c3"], driver.servers)  # their retries would use up sequence numbers
    for number, change in enumerate(changes):
        change(driver, writes and number == 0)
    arrive(driver, delayed[position])
    fail_over_at_once(driver, driver.backup)


def sweep_delayed_messages(program: Program) -> None:
    # Each arrival says whether a write comes in between, which message is late, and when it arrives.
    early = [(False, LAST, during_transfer), (True, FIRST, during_transfer)]
    later = [(False, FIRST, during_appends), (True, LAST, during_appends)]
    stale = [(False, FIRST, during_stale_read)]
    cases = []
    for activity, changes, arrivals in (
        (two_appends, [rejoin], early + later),
        (two_appends, [restart], early),
        (two_appends, [swap], later),
        (two_appends, [swap, swap], early + later),
        (state_transfer, [rejoin], early + later),
        (state_transfer, [restart], early),
        (one_get, [rejoin], stale),
        (one_get, [swap, swap], stale),
        (one_get, [swap, swap], [(False, FIRST, during_appends)]),
    ):
        phase = 1 if activity is state_transfer else 0
        for nth, arrival in product(range(CLASSES_MAX), arrivals):
            fault = partial(delay_message, activity, changes, nth, *arrival)
            cases.append(Case(fault, "n1", phase, ending=lambda _driver, _target: None))
    sweep = Sweep([first_write, rejoin], ["n1", "n2"], endings=(), cases=tuple(cases))
    run_sweep(program, sweep, milestone=4)
