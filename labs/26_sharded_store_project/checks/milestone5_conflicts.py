"""Milestone 5: a transaction meets a lock, so it aborts or waits."""

from __future__ import annotations

from functools import partial
from itertools import product
from operator import itemgetter

from given import CONTROLLER, shard_of

from checks.delayed_messages import deliver_at_each_step, one_of_each_kind
from checks.driver import Driver, checks, drive
from checks.milestone5_attempts import (
    attempt_after_timeout,
    continue_with,
    drop_known_kinds,
    move_ends_attempt,
    send_row,
)
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    STEPS_MAX,
    audit,
    between_groups,
    by_group,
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
from labkit.testing import NODE, PEER, Program, Rule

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


def conflict(
    driver: Driver, *, first: int = 0, then: str = "", most: int = 10, mirrored: bool = False
) -> None:
    """A transaction over three groups meets a lock in one of them. Each of its messages in turn is late.

    Its client stops, and misses the answer. `then` says what happens to the lock:

    - "release": it is released at once, so a repeated prepare may get another vote than the first.
    - "restart": all groups restart from snapshots.
    - "move": its shard is reassigned.
    """
    x, y, *rest = start(driver, mirrored=mirrored)
    z, partner = lockable_first(driver, *rest)
    home, keys = owner_of(driver, z), rotated(by_group(driver, (x, y, f"w{shard_of(z)}", z)), first)
    groups = owner_of(driver, x), owner_of(driver, y), home
    blockers: list[Rule] = []

    def begin() -> None:
        blockers.append(lock(driver, z, partner))
        transact(driver, "c1", each("append", keys))
        driver.run.pause("c1")

    for late in sweep_messages(
        driver, begin, stops="message", groups=groups, most=most, may_be_silent=mirrored
    ):
        with stopped(driver):
            if then == "restart":
                restart_from_snapshots(driver)
            elif then == "move":
                driver.wait(4 * HOP_MS)
                driver.move(shard_of(z), groups[1])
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


def lost_abort(driver: Driver, *, then: str, mirrored: bool = False) -> None:
    """A client misses the answer to a transaction that met a lock. It retries when the lock is gone.

    Before that, all groups "restart" from snapshots, or the shard of the first key has to "move".
    """
    y, *rest = start(driver, mirrored=mirrored)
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


def abort_before_moves(driver: Driver, *, stale: int = 0) -> None:
    """A transaction may abort because a group has missed a move. It is retried at one that took no part."""
    keys = start(driver)[:2]
    x, y = rotated(keys, stale)
    driver.partition(driver.groups[stale], CONTROLLER)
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


def move_while_waiting(driver: Driver, *, mirrored: bool = False) -> None:
    """A transaction meets a lock in one shard of a group, and its other shard there is reassigned."""
    y, *rest = start(driver, mirrored=mirrored)
    x, partner = lockable_first(driver, *rest)
    home = owner_of(driver, x)
    neighbor = keys_of(driver, "y", 1)[driver.groups.index(home)]
    for keys in (y, x, neighbor), (neighbor, x):
        blocker = lock(driver, x, partner)
        transact(driver, "c1", each("append", keys))
        driver.wait(4 * HOP_MS)
        driver.move(shard_of(neighbor), owner_of(driver, y))
        driver.wait(4 * QUIET_MS)
        blocker.release()
        complete(driver, when="after a shard was reassigned while a transaction waited for another one")
        move_and_audit(driver, neighbor, home, keys)
        driver.wait(QUIET_MS)


def messages_of_an_abort(driver: Driver, *, mirrored: bool = False) -> None:
    """c1's transaction meets a lock, and may abort. Its messages arrive during c1's later transactions."""
    x, *rest = start(driver, mirrored=mirrored)
    y, partner = lockable_first(driver, *rest)
    steps = each("append", by_group(driver, (x, y)))
    blocker, since = lock(driver, y, partner), len(driver.run.trace)
    transact(driver, "c1", steps)
    driver.wait(QUIET_MS)
    blocker.release()
    complete(driver)
    driver.wait(QUIET_MS)
    for late in one_of_each_kind(driver, since, (owner_of(driver, x), owner_of(driver, y))):
        transact(driver, "c1", steps)
        when = deliver_at_each_step(driver, late)
        complete(driver, when=when)
        audit(driver, (x, y), when)
        driver.wait(QUIET_MS)


def attempt_after_conflict(driver: Driver, *, mirrored: bool, is_ended: bool) -> None:
    """c1's transaction meets a lock, which is then released. Each of its messages so far in turn is repeated.

    That happens at each further step, or else when the next attempt `is_ended` by a move.
    """
    x, *rest = start(driver, mirrored=mirrored)
    y, partner = lockable_first(driver, *rest)
    keys, groups = by_group(driver, (x, y)), (owner_of(driver, x), owner_of(driver, y))
    for index in range(STEPS_MAX):
        blocker, since = lock(driver, y, partner), len(driver.run.trace)
        transact(driver, "c1", each("append", keys))
        driver.wait(4 * HOP_MS)
        lost = driver.drop(groups, groups)
        blocker.release()
        driver.wait(3 * HOP_MS)
        lost.lift()
        old = one_of_each_kind(driver, since, groups)
        if index >= len(old):
            break
        if is_ended:
            move_ends_attempt(driver, old[index], keys, silent=keys.index(y))
        else:
            continue_with(driver, old[index], keys)
    complete(driver, when="after a lock was released")
    audit(driver, keys)


def yes_in_a_refused_attempt(driver: Driver, *, mirrored: bool) -> None:
    """One of two participants refuses c1's transaction, so the other may have voted yes in vain.

    At first, only one message of each kind arrives, so an immediate second attempt cannot renew that vote.
    When the lock is gone, each of those messages in turn is repeated at each further step.
    """
    *free, one, other = start(driver, mirrored=mirrored)
    y, partner = lockable_first(driver, one, other)
    keys = by_group(driver, (*free, y))
    groups = [owner_of(driver, key) for key in keys]
    for index in range(STEPS_MAX):
        blocker, since = lock(driver, y, partner), len(driver.run.trace)
        repeats = drop_known_kinds(driver)
        transact(driver, "c1", each("append", keys))
        driver.wait(4 * HOP_MS)
        repeats.lift()
        lost = driver.drop(groups, groups)
        blocker.release()
        driver.wait(3 * HOP_MS)
        lost.lift()
        # Sort by link, because the two participants answer in a different order each time.
        old = sorted(one_of_each_kind(driver, since, groups), key=itemgetter(NODE, PEER))
        if index >= len(old):
            break
        continue_with(driver, old[index], keys)
    complete(driver, when="after a lock was released")
    audit(driver, keys)


def overtaken_refusal(driver: Driver, *, first_step: int, mirrored: bool = False) -> None:
    """Each message in turn is delayed until a lock is gone, so a no vote can arrive after a later yes."""
    x, *rest = start(driver, mirrored=mirrored)
    y, partner = lockable_first(driver, *rest)
    groups = owner_of(driver, x), owner_of(driver, y)
    blockers: list[Rule] = []

    def begin() -> None:
        blockers.append(lock(driver, y, partner))
        transact(driver, "c1", each("append", by_group(driver, (x, y))))

    for held in sweep_messages(driver, begin, stops="message", groups=groups, most=4, may_be_silent=mirrored):
        lost = driver.drop(groups, groups)
        blockers.pop().release()
        driver.wait(3 * HOP_MS)
        lost.lift()
        when = ""
        if held.messages:
            when = deliver_at_each_step(driver, send_row(driver, held.messages[0]), first_step=first_step)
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
    mirrored_conflicts(program)
    drive(program, partial(attempt_after_timeout, nth=0, misses_attempts=True), clients="c1 c2 c3")
    for nth in range(4):
        drive(program, partial(attempt_after_timeout, nth=nth), clients="c1 c2 c3")
    for mirrored, is_ended in product((False, True), repeat=2):
        scenario = partial(attempt_after_conflict, mirrored=mirrored, is_ended=is_ended)
        drive(program, scenario, groups=(1, 1, 1), clients="c1 c2 c3")
    for mirrored in False, True:
        scenario = partial(yes_in_a_refused_attempt, mirrored=mirrored)
        drive(program, scenario, groups=(1,) * 4, clients="c1 c2 c3 c4")


def mirrored_conflicts(program: Program) -> None:
    """The lock is in one of the first groups, since a design's coordinator may be in either place."""
    for then, most in ("", 6), ("release", 6), ("restart", 4), ("move", 4):
        scenario = partial(conflict, then=then, most=most, mirrored=True)
        drive(program, scenario, groups=(1,) * 4, clients="c1 c2 c3")
    drive(program, partial(abort_before_moves, stale=1), groups=(1, 1, 1))
    for scenario in (
        *(partial(lost_abort, then=then) for then in ("", "restart", "move")),
        *(partial(overtaken_refusal, first_step=first_step) for first_step in (1, 2, 3)),
        partial(move_while_waiting),
        partial(messages_of_an_abort),
    ):
        drive(program, partial(scenario, mirrored=True), groups=(1, 1, 1), clients="c1 c2 c3")
