"""Milestone 5: a transaction needs several attempts, and the messages of an earlier one arrive late.

An attempt may end at a lock, a timeout or a move. The client starts the next one, or else a coordinator does.
These scenarios do not know who coordinates, so the checks run them with each group in each role.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Sequence
from functools import partial
from typing import Any

from given import CONTROLLER, GroupId, shard_of

from checks.delayed_messages import Row, deliver_at_each_step, one_of_each_kind
from checks.driver import Driver
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    append_to_each,
    audit,
    between_groups,
    complete,
    each,
    move_and_audit,
    owner_of,
    restart_from_snapshots,
    separate,
    start,
    stopped,
    sweep_messages,
    transact,
    try_to_append,
)
from checks.slow_commits import TIMEOUT_MS
from labkit import NodeId
from labkit.testing import DATA, ID, KIND, NODE, PEER, Rule, kind_of


def send_row(driver: Driver, selected: tuple[NodeId, NodeId, Any]) -> Row:
    """Return the last row of the trace that sent one of a rule's `messages`."""
    rows = reversed(driver.run.trace.rows)
    return next(row for row in rows if (row[KIND], row[NODE], row[PEER], row[DATA]) == ("send", *selected))


def continue_with(driver: Driver, late: Row, keys: Sequence[str]) -> None:
    """Let c1's transaction continue. At each step, `late` arrives, and rivals write the keys if they can."""
    when = deliver_at_each_step(driver, late, meanwhile=partial(try_to_append, driver, keys))
    complete(driver, when=when)
    audit(driver, keys, when)
    driver.wait(QUIET_MS)


def drop_known_kinds(driver: Driver) -> Rule:
    """Deliver only the first message of each kind on a link: a prepare and its abort, but no next prepare."""
    is_between_groups, seen = between_groups(driver), Counter[Hashable]()

    def is_known(source: NodeId, to: NodeId, message: Any) -> object:
        kind = source, to, kind_of(message)
        seen[kind] += 1
        return seen[kind] > 1 and is_between_groups(source, to, message)

    return driver.drop(where=is_known, what="all but the first message of each kind between groups")


def attempt_after_timeout(driver: Driver, *, nth: int, misses_attempts: bool = False) -> None:
    """A link fails at each step until any timeout has expired. The `nth` kind of message since then is late.

    If the other link `misses_attempts`, a group may have no locks while its coordinator waits for its vote.
    """
    keys = start(driver)

    def begin() -> None:
        if misses_attempts:
            drop_known_kinds(driver)
        transact(driver, "c1", each("append", keys))

    for stuck in sweep_messages(driver, begin, stops="link", most=3):
        old = []
        if stuck.messages:
            since = driver.run.trace.rows.index(send_row(driver, stuck.messages[0]))
            driver.wait(TIMEOUT_MS)
            old = one_of_each_kind(driver, since, driver.groups)
        driver.repair()
        if nth < len(old):
            continue_with(driver, old[nth], keys)
        complete(driver, when="after a link between two groups was repaired")
    audit(driver, keys)


def move_ends_attempt(driver: Driver, old: Row, keys: Sequence[str], *, silent: int) -> None:
    """c1's transaction gets as far as it can without one group's messages. Then a move may end it for good.

    Its client has stopped, so no later attempt releases a lock whose abort the `old` message has suppressed.
    """
    home = owner_of(driver, keys[silent])
    lost = driver.drop(home, owner_of(driver, keys[1 - silent]))
    driver.wait(2 * QUIET_MS)
    with stopped(driver):
        cut = separate(driver)
        driver.move(shard_of(keys[silent]), owner_of(driver, keys[1 - silent]))
        driver.wait(2 * QUIET_MS)
        driver.deliver_copies([old[ID]])
        driver.wait(HOP_MS)
        lost.lift()
        cut.lift()
        when = f"after a move during a transaction, and an old {type(old[DATA]).__name__}"
        audit(driver, keys, when)
    complete(driver, when=when)
    move_and_audit(driver, keys[silent], home, keys)
    driver.wait(QUIET_MS)


def message_after_abort(driver: Driver, *, moved: int, restart: bool) -> None:
    """Two groups are cut off at each step, and a move may end the last attempt. The client has stopped.

    The group whose key stays does not hear of the move. The groups `restart` before and after the link works
    again, or else the oldest messages are repeated. Last comes the newest of the kind that was lost first.
    """
    keys = start(driver)[:2]
    home, other = driver.groups[moved], driver.groups[1 - moved]
    begin = partial(transact, driver, "c1", each("append", keys))
    when = "after a move, when a message of an earlier attempt arrived"
    for stuck in sweep_messages(driver, begin, stops="link", groups=(home, other), most=3):
        with stopped(driver):
            since, cut = len(driver.run.trace), driver.drop((home, other), (home, other))
            driver.wait(TIMEOUT_MS)
            oldest = one_of_each_kind(driver, since, (home, other))
            driver.drop(CONTROLLER, other)
            driver.move(shard_of(keys[moved]), "g3")
            driver.wait(2 * QUIET_MS)
            if restart:
                restart_from_snapshots(driver)
            stuck.lift()
            cut.lift()
            driver.wait(QUIET_MS)
            if restart:
                restart_from_snapshots(driver)
            else:
                driver.deliver_copies(row[ID] for row in oldest)
            driver.wait(HOP_MS)
            kinds = [kind_of(message) for _, _, message in stuck.messages]
            alike = [one for one, kind in zip(stuck.messages, kinds, strict=True) if kind == kinds[0]]
            driver.deliver_copies(send_row(driver, one)[ID] for one in alike[-1:])
            driver.wait(HOP_MS)
            driver.repair()
            audit(driver, keys, when)
        complete(driver, when=when)
        move_and_audit(driver, keys[moved], home, keys)


def missed_abort(driver: Driver, *, source: GroupId, to: GroupId) -> None:
    """A link fails until any timeout has expired, so only one group may know of an abort.

    The client has stopped, and misses the answer. It retries when one shard or both have moved.
    """
    keys = start(driver)[:2]
    homes = dict(zip(keys, driver.groups, strict=False))
    for moved in keys[:1], keys[1:], keys:
        driver.drop(source, to)
        transact(driver, "c1", each("append", keys))
        with stopped(driver):
            driver.wait(TIMEOUT_MS)
            driver.repair()
            for key in moved:
                driver.move(shard_of(key), "g3")
            driver.wait(4 * QUIET_MS)
        complete(driver, when="when it was retried after a timeout and a move")
        for key in moved:
            move_and_audit(driver, key, homes[key], keys)


def former_coordinator(driver: Driver, *, moved: int, times_out: bool = False) -> None:
    """A group cannot reach the other one, and its shard moves to g3, where a new attempt may begin.

    At each step of that attempt, the former owner's messages get through again. If the former owner
    `times_out` before the move, it may send no more, so the first of each kind that it has sent arrives late.
    """
    keys = start(driver)[:2]
    home, other = driver.groups[moved], driver.groups[1 - moved]
    cuts: list[Rule] = []
    old: list[Row] = []

    def begin() -> None:
        since = len(driver.run.trace)
        cuts.append(driver.drop(home, other))
        transact(driver, "c1", each("append", keys))
        driver.wait(TIMEOUT_MS if times_out else 2 * HOP_MS)
        if times_out:
            old[:] = one_of_each_kind(driver, since, (home, other))
        driver.move(shard_of(keys[moved]), "g3")
        if times_out:  # the move may wait for the end of the current attempt
            driver.until(lambda: shard_of(keys[moved]) in driver.monitor.holdings["g3"], TIMEOUT_MS)

    for _ in sweep_messages(driver, begin, stops="link", groups=(other, "g3"), most=4, may_be_silent=True):
        cuts.pop().lift()
        for late in old:
            driver.deliver_copies([late[ID]])
            try_to_append(driver, keys)
        driver.wait(QUIET_MS)
        append_to_each(driver, keys)
        driver.repair()
        when = "after a shard's former owner sent late messages about a transaction"
        complete(driver, when=when)
        move_and_audit(driver, keys[moved], home, keys)


def retry_at_new_coordinator(driver: Driver, *, moved: int, to: GroupId) -> None:
    """A message and its repeats are lost at each step, and so are the replies. Then a shard moves.

    The retry may reach a coordinator that still has locks from the first attempt.
    """
    keys = [key for key in start(driver) if owner_of(driver, key) != to]
    home = owner_of(driver, keys[moved])

    def begin() -> None:
        driver.drop_replies("c1")
        transact(driver, "c1", each("append", keys))

    for _ in sweep_messages(driver, begin, stops="repeats", most=4):
        driver.move(shard_of(keys[moved]), to)
        driver.wait(4 * QUIET_MS)
        append_to_each(driver, keys)
        driver.repair()
        complete(driver, when="when it was retried after one of its shards had been reassigned")
        move_and_audit(driver, keys[moved], home, keys)
