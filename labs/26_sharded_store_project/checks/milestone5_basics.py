"""Milestone 5: results, isolation, deadlocks and independence."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from itertools import permutations
from typing import Any

from given import CONTROLLER, SHARDS, GroupId, shard_of

from checks.driver import ADMIN, Driver, checks, drive
from checks.faults import expect_idle
from checks.limits import CONTENTION_MS, PROGRESS_MS
from checks.milestone5_roles import links_take_turns
from checks.milestone5_steps import (
    BALANCE,
    HOP_MS,
    QUIET_MS,
    RIVALS,
    Steps,
    audit,
    between_groups,
    complete,
    each,
    expect_total,
    keys_of,
    open_accounts,
    restart_from_snapshots,
    reusing_keys,
    rotated,
    separate,
    start,
    sweep_messages,
    transact,
)
from checks.unchanged_writes import unchanged_on_locked_key
from labkit import Link
from labkit.testing import Program

LOCKSTEP = Link(delay_ms=(5, 5))
"""A healthy network in which no random delay breaks a tie."""
FOUR_CLIENTS, FIVE_CLIENTS = "c1 c2 c3 c4", "c1 c2 c3 c4 c5"


def one_at_a_time(driver: Driver) -> None:
    """Transactions of every shape, without contention. The first is invoked before any group has joined."""
    everywhere = [f"e{shard}" for shard in range(SHARDS)]
    transact(driver, "c1", each("append", everywhere))
    keys = start(driver, settle=True)
    x, y, neighbor = keys[0], keys[-1], keys_of(driver, "y", 1)[0]
    a, b, c = keys_of(driver, "a")[0], keys_of(driver, "b")[-1], keys_of(driver, "c", 1)[len(keys) // 2]
    shapes: list[Steps] = [
        each("get", keys),
        [("append", x)],
        [("append", x), ("append", f"w{shard_of(x)}"), ("get", x)],
        [("append", neighbor), ("append", x)],
        [("get", x), ("append", y)],
        [("append", x), ("get", y)],
        [("append", y), ("append", x), ("get", y), ("append", y), ("append", neighbor), ("get", y)],
        [("put", x), ("put", y), ("get", y), ("put", y)],
        [("get", y), ("get", x), ("put", y, ""), ("put", x, "")],
        each("get", keys),
        [("transfer", a, (b, 1))],
        [("put", a, "10"), ("transfer", a, (b, 7)), ("transfer", b, (c, 5)), ("transfer", a, (c, 4))],
        [("transfer", b, (a, 3)), ("append", y)],
        [("transfer", c, (b, 5))],
        each("get", (a, b, c)),
        each("append", reversed(everywhere)),
        each("get", rotated(everywhere, 4)),
    ]
    for steps in shapes:
        transact(driver, "c1", steps)
        complete(driver)
    for server in driver.members(driver.groups):
        driver.call(f"txn@{server}", None, each("append", keys), when=f"after it was first sent to {server}")
    driver.read_back()
    driver.wait(PROGRESS_MS)
    expect_idle(driver)


@checks(
    "26.5",
    "transactions return the right results, and then the groups go idle",
    points=1,
    source="26.5.1 to 26.5.3 and 26.2.7",
)
def transactions(program: Program) -> None:
    for groups in (1, 1, 1), (1,), (3, 1):
        drive(program, one_at_a_time, groups=groups)


Workload = Callable[[Sequence[str]], Sequence[tuple[Any, ...]]]
"""The steps of a transaction, or a client's operations, for the keys in a given order."""


def twice(first: str, second: str, keys: Sequence[str]) -> Steps:
    return [(f, key) for key in keys for f in (first, second)]


TRANSACTIONS: dict[str, Workload] = {
    "append": partial(each, "append"),
    "put": partial(each, "put"),
    "get": partial(each, "get"),
    "write the first": lambda keys: [("append", keys[0]), *each("get", keys[1:])],
    "write the last": lambda keys: [*each("get", keys[:-1]), ("append", keys[-1])],
    "append, get": partial(twice, "append", "get"),
    "get, append": partial(twice, "get", "append"),
    "put, get": partial(twice, "put", "get"),
    "transfer, get": lambda keys: [
        ("put", keys[0], "1"),
        ("transfer", keys[0], (keys[1], 1)),
        *each("get", keys),
    ],
}
RIVAL_OPERATIONS: dict[str, Workload] = {
    "get": partial(each, "get"),
    "put": lambda keys: [("put", keys[0]), ("get", keys[0])],
    "append": lambda keys: [("append", keys[0])],
    "read one": lambda keys: [("txn", None, [("get", key)]) for key in keys],
    "write one": lambda keys: [("txn", None, [("append", f"w{shard_of(keys[0])}"), ("append", keys[0])])],
    "read two": lambda keys: [("txn", None, each("get", keys[:2]))],
    "write two": lambda keys: [("txn", None, each("append", keys[:2]))],
    "write skew": lambda keys: [("txn", None, [("get", keys[0]), ("append", keys[1])])],
    "read, write": lambda keys: [("txn", None, each(f, keys[:2])) for f in ("get", "append")],
    "append, get": lambda keys: [("txn", None, twice("append", "get", keys[:1]))],
    "get, append": lambda keys: [("txn", None, twice("get", "append", keys[:1]))],
}


def interrupted(driver: Driver, *, transaction: str, rivals: str, first: int = 0) -> None:
    """A link fails at each step of a transaction, and other clients use its keys in the meantime."""
    keys = rotated(start(driver), first)
    begin = partial(transact, driver, "c1", TRANSACTIONS[transaction](keys))
    for _ in sweep_messages(driver, begin, stops="link"):
        for number, client in enumerate(RIVALS[: len(keys)]):
            driver.wait(2 * HOP_MS)
            for operation in RIVAL_OPERATIONS[rivals](rotated(keys, number + 1)):
                driver.invoke(client, *operation)
        driver.wait(4 * HOP_MS)
        driver.repair()
        complete(driver, when="after a link between two groups was repaired")
        transact(driver, ADMIN, each("get", keys))
        complete(driver)


def simultaneous_command(driver: Driver, *, f: str, command_first: bool) -> None:
    """A command reaches a leader together with each message of a transaction, before either is applied."""
    keys = start(driver)[:2]
    for held in sweep_messages(
        driver, partial(transact, driver, "c1", each("append", keys)), stops="message"
    ):
        requests = driver.hold(RIVALS[: len(keys)], driver.groups)
        for client, key in zip(RIVALS, keys, strict=False):
            driver.invoke(client, f, key)
        driver.wait(6)
        for rule in (requests, held) if command_first else (held, requests):
            rule.release()
            driver.wait(0.3)
        complete(driver)
        audit(driver, keys)


def undisturbed(driver: Driver) -> None:
    """A sweep ends without a failure if the groups exchange no message, so require one transaction."""
    audit(driver, start(driver))


def in_lockstep(driver: Driver) -> None:
    """Each group gets a transaction at the same time. Their messages cross, one round after another.

    Each reads the key that the next one writes, so they cannot all commit on the values that they first saw.
    """
    keys = start(driver)
    for transaction in "write the first", "write the last":
        for size in 2, 3:
            for number, client in enumerate(driver.clients[:size]):
                driver.invoke(
                    client, "txn", None, TRANSACTIONS[transaction](rotated(keys[:size], number)[:2])
                )
            for _ in range(6):
                held = driver.run.hold(between_groups(driver), "messages between shard groups")
                driver.wait(HOP_MS)
                held.release()
                driver.wait(0)
            complete(driver, when="while transactions contended for the same keys")
            audit(driver, keys)
            driver.wait(QUIET_MS)


@checks(
    "26.5",
    "no operation sees or disturbs a transaction that is half done",
    points=2,
    source="26.5.1",
    look_at="which operations respect locks, which keys are locked, and when they are released",
)
def isolation(program: Program) -> None:
    for rivals in "get", "append", "put", "read one", "write one", "read two":
        scenario = partial(interrupted, transaction="append", rivals=rivals)
        drive(program, scenario, clients="c1 c2 c3")
    drive(program, partial(interrupted, transaction="put", rivals="append", first=1), clients="c1 c2 c3")
    for command_first in False, True:
        drive(
            program,
            partial(simultaneous_command, f="append", command_first=command_first),
            clients="c1 c2 c3",
        )
    for transaction, rivals in (
        ("get", "read, write"),
        ("append", "read two"),
        ("write the last", "write two"),
        ("write the first", "write skew"),
    ):
        scenario = partial(interrupted, transaction=transaction, rivals=rivals)
        drive(program, scenario, groups=(1, 1, 1), clients=FOUR_CLIENTS)
    drive(program, undisturbed)
    drive(program, in_lockstep, groups=(1, 1, 1), clients="c1 c2 c3")
    for f in "put", "append":
        drive(program, partial(unchanged_on_locked_key, f=f, in_transaction=False), clients="c1 c2 c3")
    drive(program, links_take_turns, groups=(1, 1, 1), clients="c1 c2")
    for transaction, rivals in (
        ("append, get", "append, get"),
        ("get, append", "get, append"),
        ("put, get", "get"),
        ("transfer, get", "get"),
    ):
        drive(program, partial(interrupted, transaction=transaction, rivals=rivals), clients="c1 c2 c3")
    for rival in (
        "appends",
        "puts",
        "deposits",
        "one shard",
        "two shards",
        "after a reader",
        "after a timeout",
    ):
        drive(program, partial(links_take_turns, rival=rival), groups=(1, 1, 1), clients="c1 c2 c3")


def collide(driver: Driver, orders: Sequence[Sequence[str]]) -> None:
    """Each client's transaction gets as far as it can within one group, and then they all continue."""
    held = driver.run.hold(between_groups(driver), "messages between shard groups")
    for client, keys in zip(driver.clients, orders, strict=False):
        driver.invoke(client, "txn", None, reusing_keys(driver, each("append", keys)))
    driver.wait(2 * HOP_MS)
    held.release()
    complete(driver, when="while transactions contended for the same keys")


def lock_cycles(driver: Driver) -> None:
    """Transactions lock the same keys in different orders. At first, all have the same sequence number."""
    keys = start(driver, settle=True)
    x, y, z = keys[:3]
    u, v = keys_of(driver, "y", 1)[:2]
    collide(driver, [(f"{client}-{x}", f"{client}-{y}") for client in driver.clients[:3]] + [(z, v), (u, v)])
    collide(driver, [(x, y), (y, x)])
    collide(driver, [(x, y), (y, z), (z, x)])
    collide(driver, [(x, u, y), (u, x, z), (z, y, v), (v, y, u)])
    collide(driver, [(x, y, v), (u, v, y), (z, v), (f"w{shard_of(z)}", y)])
    collide(driver, list(permutations((x, y, z))))
    driver.read_back()


def cycle_during_outage(driver: Driver) -> None:
    """Transactions from g1 and g4 reach g2 and g3 in opposite orders. Then all messages are lost for a while.

    So whatever breaks the cycle has to be sent again, the second time after all groups have restarted.
    """
    x, y, z, w = keys = start(driver, settle=True)
    for restart in False, True:
        late = driver.hold("g1", "g3"), driver.hold("g4", "g2")
        transact(driver, "c1", each("append", (x, y, z)))
        transact(driver, "c2", each("append", (w, z, y)))
        driver.wait(3 * HOP_MS)
        for rule in late:
            rule.release()
        driver.wait(0)
        separate(driver)
        driver.wait(QUIET_MS)
        if restart:
            restart_from_snapshots(driver)
            driver.wait(HOP_MS)
        driver.repair()
        complete(driver, when="after messages were lost while two transactions contended for the same keys")
        audit(driver, keys)
        driver.wait(QUIET_MS)


def queue_banking(driver: Driver, client: str, accounts: Sequence[str]) -> None:
    """Queue a transfer, which may not be covered, or a read of all accounts."""
    random = driver.random
    order = rotated(accounts, random.below(len(accounts)))
    transfer = "transfer", order[0], (random.choice(order[1:]), random.between(1, BALANCE))
    steps = each("get", order) if random.chance(0.3) else reusing_keys(driver, [transfer])
    driver.invoke(client, "txn", None, steps)


def busy_bank(driver: Driver) -> None:
    for server in driver.servers:
        driver.run.set_clock(server, skew_ms=driver.random.below(300))
    start(driver, settle=True)
    accounts = [*keys_of(driver, "a"), keys_of(driver, "b", 1)[0]]
    open_accounts(driver, accounts)
    for client in driver.clients * 6:
        queue_banking(driver, client, accounts)
    complete(driver, when="while transactions contended for the same keys")
    expect_total(driver, accounts)


@checks(
    "26.5",
    "contending transactions neither deadlock nor change a bank's total",
    points=2,
    source="26.5.1 and 26.5.3",
    look_at="what a transaction does when a key is locked, and whether an abort releases all of its locks",
)
def contention(program: Program) -> None:
    drive(program, lock_cycles, groups=(1, 1, 1), clients=FIVE_CLIENTS, link=LOCKSTEP)
    drive(program, busy_bank, groups=(1, 1, 1), clients=FIVE_CLIENTS, runs=2)
    drive(program, busy_bank, groups=(3, 3), clients=FIVE_CLIENTS)
    drive(program, cycle_during_outage, groups=(1,) * 4, clients="c1 c2")


def unrelated_outages(driver: Driver) -> None:
    """The controller is down, and so is each group in turn. The others restart, and still commit."""
    keys = start(driver, settle=True)
    for number, group in enumerate(driver.groups):
        audit(driver, rotated(keys, number))
        driver.wait(PROGRESS_MS)
        driver.crash(CONTROLLER, group)
        others = rotated(keys, number)[1:]
        for order in others, others[::-1]:
            transact(driver, "c1", each("append", order))
            complete(driver, when=f"while {group} and the controller, which it does not need, were down")
            driver.reboot(*(other for other in driver.groups if other != group))
        driver.repair()
    audit(driver, keys)


def blocked_neighbor(driver: Driver, *, down: GroupId) -> None:
    """A group crashes at each step of a transaction. The other shards of the other groups stay usable."""
    keys = start(driver, settle=True)
    free = [key for key, group in zip(keys_of(driver, "y", 1), driver.groups, strict=True) if group != down]
    when = f"while a transaction on other shards was waiting for {down}"
    begin = partial(transact, driver, "c1", each("append", keys))
    for rule in sweep_messages(driver, begin, stops="message"):
        driver.crash(down)
        rule.release()
        driver.wait(2 * HOP_MS)
        for order in free, free[::-1]:
            driver.invoke("c2", "txn", None, each("append", order))
        driver.invoke("c2", "append", free[0])
        driver.finish("c2", within_ms=CONTENTION_MS, when=when)
        driver.repair()
        complete(driver)
    audit(driver, keys + free)


@checks(
    "26.5",
    "a transaction needs only the groups that own its keys",
    points=1,
    source="26.5.6",
    look_at="whom a coordinator contacts, and what else waits while one transaction is blocked",
)
def independent_transactions(program: Program) -> None:
    drive(program, unrelated_outages, groups=(1, 1, 1))
    for down in "g3", "g1":
        scenario = partial(blocked_neighbor, down=down)
        drive(program, scenario, groups=(1, 1, 1), clients="c1 c2")
