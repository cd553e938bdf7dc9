"""Milestone 5: a transaction meets a lock, so it aborts or waits."""

from __future__ import annotations

from functools import partial

from given import CONTROLLER, shard_of

from checks.delayed_messages import deliver_at_each_step, one_of_each_kind
from checks.driver import Driver, checks, drive
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    STEPS_MAX,
    audit,
    between_groups,
    complete,
    each,
    keys_of,
    move_and_audit,
    owner_of,
    restart_from_snapshots,
    rotated,
    start,
    stopped,
    sweep_messages,
    transact,
)
from labkit.nodes.program import Program
from labkit.nodes.trace import DATA, KIND, NODE, PEER
from labkit.runs.simulator.interception import Rule

WHEN = "after a transaction met a lock, and its client stopped"


def try_to_lock(driver: Driver, key: str, partner: str, f: str = "append") -> Rule:
    """Stop a transaction of c2 at a step where it blocks c3's `f` of `key`. Return the rule that does."""
    groups = owner_of(driver, key), owner_of(driver, partner)
    hold = partial(
        driver.run.hold, between_groups(driver, groups), f"messages between {' and '.join(groups)}"
    )
    held = hold()
    transact(driver, "c2", each("append", sorted((key, partner))))
    for _ in range(STEPS_MAX):
        if not driver.until(lambda: held.messages, QUIET_MS):  # noqa: B023
            break
        driver.invoke("c3", f, key)
        if not driver.until(lambda: not driver.pending("c3"), 3 * HOP_MS):
            break
        held.release()
        driver.wait(0)
        held = hold()
    return held


def lock(driver: Driver, key: str, partner: str) -> Rule:
    held = try_to_lock(driver, key, partner)
    if not driver.pending("c3"):  # the appends make an optimistic transaction fail its validation
        held.release()
        complete(driver, "c2")
        driver.wait(QUIET_MS)
        held = try_to_lock(driver, key, partner, "get")
    driver.reach("a transaction holds a lock", lambda: driver.pending("c3"), 0)
    return held


def lockable_first(driver: Driver, one: str, other: str) -> tuple[str, str]:
    """Order two keys so that the first can be kept locked. A coordinator may lock its own key last."""
    held, is_locked = try_to_lock(driver, one, other), driver.pending("c3")
    held.release()
    complete(driver)
    driver.wait(QUIET_MS)
    return (one, other) if is_locked else (other, one)


def conflict(driver: Driver, *, first: int = 0, then: str = "", most: int = 10) -> None:
    """A transaction over three groups meets a lock in one of them. Each of its messages in turn is late.

    Its client stops, and misses the answer. `then` says what happens to the lock:

    - "release": it is released at once, so a repeated prepare may get another vote than the first.
    - "restart": all groups restart from snapshots.
    - "move": its shard is reassigned.
    """
    x, y, *rest = start(driver)
    z, partner = lockable_first(driver, *rest)
    home, keys = owner_of(driver, z), rotated((x, y, f"w{shard_of(z)}", z), first)
    blockers: list[Rule] = []

    def begin() -> None:
        blockers.append(lock(driver, z, partner))
        transact(driver, "c1", each("append", keys))
        driver.run.pause("c1")

    for late in sweep_messages(driver, begin, stops="message", groups=("g1", "g2", home), most=most):
        with stopped(driver):
            if then == "restart":
                restart_from_snapshots(driver)
            elif then == "move":
                driver.wait(4 * HOP_MS)
                driver.move(shard_of(z), "g2")
            driver.wait(0 if then == "release" else QUIET_MS)
            blockers.pop().release()
            complete(driver, "c2", "c3", when=WHEN)
            driver.wait(QUIET_MS)
            late.release()
            driver.wait(2 * HOP_MS)
            audit(driver, keys, WHEN)
        complete(driver, when="when its client retried it")
        if then == "move":
            move_and_audit(driver, z, home, keys)
    driver.read_back()


def lost_abort(driver: Driver, *, then: str) -> None:
    """A client misses the answer to a transaction that met a lock. It retries when the lock is gone.

    Before that, all groups "restart" from snapshots, or the shard of the first key has to "move".
    """
    y, *rest = start(driver)
    x, partner = lockable_first(driver, *rest)
    for keys in (x, y), (y, x), (x,):
        home, blocker = owner_of(driver, keys[0]), lock(driver, x, partner)
        transact(driver, "c1", each("append", keys))
        with stopped(driver):
            driver.wait(QUIET_MS)
            blocker.release()
            complete(driver, "c2", "c3", when=WHEN)
            if then == "restart":
                restart_from_snapshots(driver)
            elif then == "move":
                driver.move(shard_of(keys[0]), owner_of(driver, partner))
            driver.wait(2 * QUIET_MS)
        complete(driver, when="when its client retried it")
        move_and_audit(driver, keys[0], home, keys)
        driver.wait(QUIET_MS)


def abort_before_moves(driver: Driver) -> None:
    """A transaction may abort because g1 has missed a move. It is retried at a group that took no part."""
    keys = x, y = start(driver)[:2]
    driver.partition("g1", CONTROLLER)
    driver.move(shard_of(y), "g3")
    driver.wait(4 * QUIET_MS)
    transact(driver, "c1", each("append", keys))
    with stopped(driver):
        driver.wait(2 * QUIET_MS)
        driver.repair()
        driver.move(shard_of(x), "g3")
        driver.wait(4 * QUIET_MS)
    complete(driver, when="when it was retried after all of its shards had moved")
    audit(driver, keys)


def move_while_waiting(driver: Driver) -> None:
    """A transaction meets a lock in one shard of a group, and its other shard there is reassigned."""
    y, *rest = start(driver)
    x, partner = lockable_first(driver, *rest)
    home = owner_of(driver, x)
    neighbor = keys_of(driver, "y", 1)[driver.groups.index(home)]
    for keys in (y, x, neighbor), (neighbor, x):
        blocker = lock(driver, x, partner)
        transact(driver, "c1", each("append", keys))
        driver.wait(4 * HOP_MS)
        driver.move(shard_of(neighbor), "g1")
        driver.wait(4 * QUIET_MS)
        blocker.release()
        complete(driver, when="after a shard was reassigned while a transaction waited for another one")
        move_and_audit(driver, neighbor, home, keys)
        driver.wait(QUIET_MS)


def messages_of_an_abort(driver: Driver) -> None:
    """c1's transaction meets a lock, and may abort. Its messages arrive during c1's later transactions."""
    x, *rest = start(driver)
    y, partner = lockable_first(driver, *rest)
    blocker, since = lock(driver, y, partner), len(driver.run.trace)
    transact(driver, "c1", each("append", (x, y)))
    driver.wait(QUIET_MS)
    blocker.release()
    complete(driver)
    driver.wait(QUIET_MS)
    for late in one_of_each_kind(driver, since, ("g1", owner_of(driver, y))):
        transact(driver, "c1", each("append", (x, y)))
        when = deliver_at_each_step(driver, late)
        complete(driver, when=when)
        audit(driver, (x, y), when)
        driver.wait(QUIET_MS)


def overtaken_refusal(driver: Driver, *, first_step: int) -> None:
    """Each message in turn is delayed until a lock is gone, so a no vote can arrive after a later yes."""
    x, *rest = start(driver)
    y, partner = lockable_first(driver, *rest)
    groups = "g1", owner_of(driver, y)
    blockers: list[Rule] = []

    def begin() -> None:
        blockers.append(lock(driver, y, partner))
        transact(driver, "c1", each("append", (x, y)))

    for held in sweep_messages(driver, begin, stops="message", groups=groups, most=4):
        lost = driver.drop(groups, groups)
        blockers.pop().release()
        driver.wait(3 * HOP_MS)
        lost.lift()
        when = ""
        if held.messages:
            rows = reversed(driver.run.trace.rows)
            late = next(
                r for r in rows if (r[KIND], r[NODE], r[PEER], r[DATA]) == ("send", *held.messages[0])
            )
            when = deliver_at_each_step(driver, late, first_step=first_step)
        driver.repair()
        complete(driver, when=when)
        audit(driver, (x, y), when)


@checks(
    "26.5",
    "a transaction that meets a lock aborts for good, or waits and commits",
    points=2,
    source="26.5.2 and 26.5.4",
    look_at="who learns of an abort, what records it, and what happens to a request that waits for a lock",
)
def conflicts(program: Program) -> None:
    for then in "", "restart", "move":
        drive(program, partial(lost_abort, then=then), groups=(1, 1, 1), clients="c1 c2 c3")
    for then, most in ("", 10), ("release", 6), ("restart", 6), ("move", 4):
        drive(program, partial(conflict, then=then, most=most), groups=(1,) * 4, clients="c1 c2 c3")
    drive(program, abort_before_moves, groups=(1, 1, 1))
    drive(program, move_while_waiting, groups=(1, 1, 1), clients="c1 c2 c3")
    drive(program, messages_of_an_abort, groups=(1, 1, 1), clients="c1 c2 c3")
    for first_step in 1, 2, 3:
        drive(
            program, partial(overtaken_refusal, first_step=first_step), groups=(1, 1, 1), clients="c1 c2 c3"
        )
