"""Milestone 5: one stalled transaction in each run, with every circumstance drawn independently.

The other scenarios vary a transaction's steps, the stall, a move and the rivals mostly one at a time. Some
bugs need a combination, such as a key that is only read, a move of its shard, and a rival that writes it.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import nullcontext
from typing import Any

from given import GroupId, ShardData, shard_of

from checks.driver import Driver
from checks.milestone5_steps import (
    BALANCE,
    HOP_MS,
    QUIET_MS,
    RIVALS,
    Steps,
    audit,
    between_groups,
    complete,
    keys_of,
    open_accounts,
    owner_of,
    restart_from_snapshots,
    start,
    stopped,
)
from checks.monitor import mentions
from checks.slow_commits import TIMEOUT_MS
from labkit.testing import Rule

WRITES = (
    ("append",),
    ("append",),
    ("put",),
    ("append", "get"),
    ("get", "append"),
    ("append", "append"),
    ("put", "get"),
)
"""The steps of a transaction on a key that it writes."""
READ_RATES = 0.2, 0.6, 0.9
"""The share of keys that a transaction only reads."""
RIVAL_STYLES = "write", "write", "write", "write", "read", "imitate"
MESSAGES_BEFORE_STALL = 0, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6
STALLS_MS = 2 * HOP_MS, QUIET_MS, 4 * QUIET_MS, TIMEOUT_MS
"""How long the rivals may try. The stall ends earlier if one succeeds."""


def crossing(driver: Driver) -> None:
    """Draw the steps, the stall, a move, a restart and the rivals. A copy of the request arrives late."""
    random = driver.random
    start(driver)
    keys = choose_keys(driver)
    steps = choose_steps(driver, keys)
    late_key = random.choice([keys[0], *keys[1:] * 3])
    moved_key = random.choice([late_key, *[key for key in keys if key != late_key] * 2])
    late_group = owner_of(driver, late_key)
    new_owner = random.choice([group for group in driver.groups if group != owner_of(driver, moved_key)])
    move_time = random.choice(("never", "before the rivals", "before the rivals", "after the rivals"))

    requests = driver.hold("c1", driver.groups, copy=True)
    first_asked = new_owner if random.chance(0.3) else owner_of(driver, keys[0])
    driver.invoke("c1", f"txn@{driver.leader(first_asked)}", None, steps)
    stall = begin_stall(driver, late_group)
    requests.lift()
    with stopped(driver) if random.chance(0.3) else nullcontext():
        if move_time == "before the rivals":
            move(driver, moved_key, new_owner)
        if random.chance(0.15):
            restart_from_snapshots(driver, random.choice(driver.groups))
        compete(driver, steps, keys, late_key)
        if move_time == "after the rivals":
            move(driver, moved_key, new_owner)
        if random.chance(0.5):
            requests.release()
            driver.wait(HOP_MS)
        random.choice((stall.release, stall.release, stall.lift))()
        driver.wait(HOP_MS)
    when = f"after the messages of {late_group} had been delayed or lost"
    complete(driver, when=when)
    requests.release()
    driver.wait(2 * HOP_MS)
    audit(driver, keys, when)


def choose_keys(driver: Driver) -> list[str]:
    """Return keys of two or three groups, in any order. One group may have two, in one shard or in two."""
    random, rest = driver.random, keys_of(driver)
    keys = [rest.pop(random.below(len(rest))) for _ in range(random.choice((2, 3, 3, 3)))]
    if random.chance(0.3):
        shards = driver.shards_of(owner_of(driver, random.choice(keys)))
        keys.insert(random.below(len(keys) + 1), f"y{random.choice(shards[:2])}")
    return keys


def choose_steps(driver: Driver, keys: Sequence[str]) -> Steps:
    """Return steps that use all `keys`. These may get values first, so a transfer may be covered or not."""
    random = driver.random
    has_values = random.chance(0.5)
    if random.chance(0.75):
        if has_values:
            audit(driver, keys)
        read_rate = random.choice(READ_RATES)
        uses = {key: ("get",) if random.chance(read_rate) else random.choice(WRITES) for key in keys}
        return [(f, key) for key in keys for f in uses[key]]
    if has_values:
        open_accounts(driver, keys)
    source = random.choice(keys)
    target = random.choice([key for key in keys if key != source])
    steps: list[tuple[Any, ...]] = [
        ("get", key) for key in keys if key not in (source, target) or random.chance(0.3)
    ]
    steps.insert(random.below(len(steps) + 1), ("transfer", source, (target, BALANCE)))
    return steps


def begin_stall(driver: Driver, group: GroupId) -> Rule:
    """After a few messages, hold back those between `group` and the others, in one direction.

    A shard's data still gets through, so a design whose locks move with a shard can move it.
    """
    random = driver.random
    count = random.choice(MESSAGES_BEFORE_STALL)
    seen = driver.watch(where=between_groups(driver))
    driver.until(lambda: len(set(seen.messages)) >= count, QUIET_MS)
    seen.lift()
    others = [other for other in driver.groups if other != group]
    source, to, direction = (others, [group], "to") if random.chance(0.7) else ([group], others, "from")
    stall = driver.hold(
        source,
        to,
        where=lambda _source, _to, message: not mentions(message, ShardData.__name__),
        what=f"messages between groups {direction} {group}, except a shard's data",
    )
    driver.until(lambda: stall.messages, QUIET_MS)
    driver.wait(HOP_MS)
    return stall


def move(driver: Driver, key: str, group: GroupId) -> None:
    """Reassign the shard of `key`, and give it time to arrive, if its locks let it."""
    driver.move(shard_of(key), group)
    driver.until(lambda: shard_of(key) in driver.monitor.holdings[group], 2 * QUIET_MS)


def compete(driver: Driver, steps: Steps, keys: Sequence[str], late_key: str) -> None:
    """Each rival uses a key that may be locked, and then one that may not be locked yet.

    c1's next operation may follow the transaction at once, and overtake its last messages.
    """
    random = driver.random
    if random.chance(0.4):
        use(driver, "c1", random.choice(keys), random.choice(RIVAL_STYLES), steps)
    rivals = dict(zip(RIVALS, (key for key in keys if key != late_key), strict=False))
    for client, key in rivals.items():
        style = random.choice(RIVAL_STYLES)
        use(driver, client, key, style, steps)
        use(driver, client, late_key, style, steps)
    driver.until(lambda: not all(map(driver.pending, rivals)), random.choice(STALLS_MS))
    driver.wait(HOP_MS)


def use(driver: Driver, client: str, key: str, style: str, steps: Steps) -> None:
    """Queue an operation to "write" or "read" `key`, or to "imitate" what `steps` do with it.

    It is a command or a transaction, which may have another key in any group.
    """
    random = driver.random
    is_account = any(step[0] == "transfer" for step in steps)
    write = ("put", key, str(random.between(2, 99) * BALANCE)) if is_account else ("append", key)
    alike = [step for step in steps if step[1] == key and step[0] != "transfer"]
    by_style: dict[str, Steps] = {"write": [write], "read": [("get", key)], "imitate": alike or [write]}
    own = by_style[style]
    other = "append", random.choice(keys_of(driver, f"{client}-w"))
    if len(own) == 1 and random.chance(0.4):
        f, *arguments = own[0]
        driver.invoke(client, f"{f}@{driver.leader(owner_of(driver, key))}", *arguments)
    else:
        driver.invoke(client, "txn", None, random.choice((own, own, own, [other, *own], [*own, other])))
